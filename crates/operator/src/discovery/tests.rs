//! The cases of the plan and of a row's status that a cluster test cannot reach in time.

use std::collections::BTreeMap;

use fencedlock_audit::inventory::Declarations;
use fencedlock_catalog::findings::object::ObjectId;
use fencedlock_core::api::{FencedLock, Reason};
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use kube::ResourceExt;
use serde_json::json;

use super::{
    plan::{Facts, MAX_ROWS, Plan, plan},
    row_status::{LeaseUse, next_status},
    scan::{Existing, Scan},
    source::{Found, Source},
};
use crate::{objects::key::ObjectKey, state::discovery::Deletion};

const START: Timestamp = Timestamp::UNIX_EPOCH;
const NONE: [&str; 0] = [];

/// The inputs to a plan, which each test changes.
struct World {
    leases: Vec<ObjectKey>,
    scan: Option<Scan>,
    declared: Declarations,
    deletions: Vec<Deletion>,
    rows: Vec<FencedLock>,
    free_quota: BTreeMap<String, usize>,
    hours: i64,
}

impl World {
    /// The critical lock `shop/payouts` was deleted. A later scan has found a Deployment of that name in two namespaces.
    fn after_deletion() -> Self {
        let lock = json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "FencedLock",
            "metadata": {"name": "payouts", "namespace": "shop",
                "labels": {"team": "books", "app.kubernetes.io/instance": "shop", "app.kubernetes.io/managed-by": "Helm"},
                "annotations": {"fencedlock.dev/workloads": "Deployment/payouts, web/Deployment/payouts"}},
            "spec": {"class": "CorrectnessCritical", "coordinator": {"lease": {"name": "payouts"}}}});
        let deletion = Deletion::of(&serde_json::from_value(lock).unwrap(), START).unwrap();

        let mut scan = Scan::begin();
        scan.began += std::time::Duration::from_secs(1);
        for namespace in ["shop", "web"] {
            let id = ObjectId {
                kind: "Deployment".into(),
                namespace: namespace.into(),
                name: "payouts".into(),
            };
            scan.sought.insert(
                Declarations::workload_key(&id),
                Some(Existing {
                    id,
                    is_stopped: false,
                }),
            );
        }

        Self {
            leases: Vec::new(),
            scan: Some(scan),
            declared: Declarations::default(),
            deletions: vec![deletion],
            rows: Vec::new(),
            free_quota: BTreeMap::new(),
            hours: 0,
        }
    }

    fn now(&self) -> Timestamp {
        START + SignedDuration::from_hours(self.hours)
    }

    fn plan(&self) -> Plan {
        plan(&Facts {
            leases: &self.leases,
            scan: self.scan.as_ref(),
            is_scan_current: true,
            declared: &self.declared,
            is_replaced: &|_, _| false,
            deletions: &self.deletions,
            rows: &self.rows,
            free_quota: &self.free_quota,
            chosen_labels: &["team", "app.kubernetes.io/instance"].map(str::to_owned),
            now: self.now(),
        })
    }

    /// Stores the rows that the plan creates, which record the deletions.
    fn create_rows(&mut self) {
        for (mut row, found) in self.plan().create {
            row.metadata.name = Some(row.name_any() + "abcde");
            row.status = Some(next_status(
                &row,
                &found,
                &LeaseUse::default(),
                self.scan.as_ref(),
                self.now(),
            ));
            self.rows.push(row);
        }
        self.deletions.clear();
    }

    fn add_leases(&mut self, count: usize) {
        self.leases
            .extend((0..count).map(|number| ObjectKey::new("shop", &format!("a-{number}"))));
    }
}

fn describe(row: &FencedLock) -> String {
    let source = Source::of_row(row);
    format!("{}/{}", source.namespace, source.object)
}

fn described(rows: &[(FencedLock, Found)]) -> Vec<String> {
    rows.iter().map(|(row, _)| describe(row)).collect()
}

#[test]
fn the_name_of_a_row_stays_valid_when_it_is_shortened() {
    let name = format!("{}.{}", "a".repeat(39), "b".repeat(200));
    let row = Source::of_lease(&ObjectKey::new("shop", &name)).new_row(&Found::default());

    assert_eq!(
        row.metadata.generate_name,
        Some(format!("{}-", "a".repeat(39)))
    );
}

#[test]
fn a_deleted_lock_returns_only_in_its_namespace_with_the_labels_that_route_its_alert() {
    let plan = World::after_deletion().plan();

    assert_eq!(described(&plan.create), ["shop/Deployment/payouts"]);
    assert_eq!(json!(plan.create[0].0.labels()), json!({"team": "books"}));
}

#[test]
fn a_lease_that_outlives_its_workload_says_so() {
    let mut world = World::after_deletion();
    world.leases.push(ObjectKey::new("shop", "payouts"));
    world.create_rows();
    let is_abandoned = |world: &World, is_renewed| {
        let (row, found) = &world.plan().keep[0];
        let lease = LeaseUse {
            workload: None,
            is_renewed,
        };
        let status = next_status(row, found, &lease, world.scan.as_ref(), START);
        status
            .problems
            .last()
            .unwrap()
            .message
            .contains("has outlived")
    };

    assert!(!is_abandoned(&world, false));
    for workload in world.scan.as_mut().unwrap().sought.values_mut() {
        *workload = None;
    }
    assert!(is_abandoned(&world, false) && !is_abandoned(&world, true));
}

#[test]
fn a_scan_from_before_a_deletion_does_not_bring_the_lock_back() {
    let mut world = World::after_deletion();
    world.deletions[0].seen = world.scan.as_ref().unwrap().began;

    assert_eq!(described(&world.plan().create), NONE);
}

#[test]
fn another_lock_of_the_workload_hides_a_deleted_critical_one_only_after_a_day() {
    let mut world = World::after_deletion();
    world
        .declared
        .add(&"shop".into(), Some("cache"), Some("Deployment/payouts"));
    world.create_rows();

    world.hours = 23;
    assert_eq!(described(&world.plan().keep), ["shop/Deployment/payouts"]);
    world.hours = 24;
    assert_eq!(world.plan().delete, world.rows);
}

#[test]
fn the_deletion_is_a_problem_for_a_day_and_only_while_the_workload_runs() {
    let mut world = World::after_deletion();
    world.create_rows();
    let first_problem = |world: &World| {
        let (row, found) = &world.plan().keep[0];
        let status = next_status(
            row,
            found,
            &LeaseUse::default(),
            world.scan.as_ref(),
            world.now(),
        );
        status.problems[0].reason().unwrap()
    };

    world.hours = 24;
    assert_eq!(first_problem(&world), Reason::UnclassifiedWorkload);
    assert!(Deletion::of(&world.rows[0], world.now()).is_none());

    world.hours = 23;
    assert_eq!(first_problem(&world), Reason::CriticalLockDeleted);
    assert!(Deletion::of(&world.rows[0], world.now()).is_some());

    for workload in world.scan.as_mut().unwrap().sought.values_mut().flatten() {
        workload.is_stopped = true;
    }
    assert_eq!(first_problem(&world), Reason::UnclassifiedWorkload);
}

#[test]
fn the_row_of_a_workload_goes_only_after_a_complete_scan_of_its_namespace() {
    let mut world = World::after_deletion();
    world.create_rows();
    world.rows[0].status = None;
    let mut deleted_after = |incomplete: Option<&str>| {
        world.scan = incomplete.map(|namespace| Scan {
            incomplete: [(namespace.to_owned(), None)].into(),
            ..Scan::begin()
        });
        world.plan().delete.len()
    };

    assert_eq!(
        [None, Some("shop"), Some("web")].map(&mut deleted_after),
        [0, 0, 1]
    );
}

#[test]
fn a_flood_of_leases_hides_neither_a_deletion_nor_another_namespace() {
    let mut world = World::after_deletion();
    world.add_leases(MAX_ROWS);
    world.leases.push(ObjectKey::new("web", "deploy"));

    let plan = world.plan();
    let created = described(&plan.create);
    assert_eq!(
        [&created[0], &created[MAX_ROWS]],
        ["shop/Deployment/payouts", "web/Lease/deploy"]
    );
    assert_eq!(Vec::from_iter(plan.omitted.keys()), ["shop"]);
}

#[test]
fn rows_give_way_as_declarations_fill_a_quota() {
    let mut world = World::after_deletion();
    world.add_leases(2);
    world.free_quota.insert("shop".into(), 6);
    assert_eq!(world.plan().omitted.len(), 0);
    world.create_rows();

    world.free_quota.insert("shop".into(), 3);
    let plan = world.plan();
    assert_eq!(described(&plan.keep), ["shop/Deployment/payouts"]);
    assert_eq!(
        Vec::from_iter(plan.delete.iter().map(describe)),
        ["shop/Lease/a-0", "shop/Lease/a-1"]
    );
}
