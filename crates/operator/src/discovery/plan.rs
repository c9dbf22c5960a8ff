//! Decides which rows should exist. Pure.

use std::collections::{BTreeMap, HashSet};

use fencedlock_audit::inventory::{Declarations, DetectedLock, WorkloadKey};
use fencedlock_core::api::{DeletedLock, FencedLock};
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;

use super::{
    scan::Scan,
    source::{Found, Source, own_workloads, recorded_deletion},
};
use crate::{objects::key::ObjectKey, state::discovery::Deletion};

/// The most rows of one namespace. It keeps one tenant from filling etcd through the operator.
pub(super) const MAX_ROWS: usize = 1_000;
/// Argo CD takes an object with this label for a part of an application, and prunes it.
const TRACKING_LABEL: &str = "app.kubernetes.io/instance";

/// The inputs to a plan for one shard.
pub(super) struct Facts<'a> {
    /// The Leases that no FencedLock declares.
    pub(super) leases: &'a [ObjectKey],
    /// The last scan. Without one, the rows of workloads stay as they are.
    pub(super) scan: Option<&'a Scan>,
    /// Whether the scan is from this round. An older one may list a workload that was uninstalled with its lock.
    pub(super) is_scan_current: bool,
    pub(super) declared: &'a Declarations,
    /// Whether a declaration in this namespace has taken the place of a deleted one.
    pub(super) is_replaced: &'a (dyn Fn(&str, &DeletedLock) -> bool + Sync),
    pub(super) deletions: &'a [Deletion],
    pub(super) rows: &'a [FencedLock],
    /// For each namespace with a quota of FencedLocks, the number that its declarations leave.
    pub(super) free_quota: &'a BTreeMap<String, usize>,
    /// The labels that metrics show.
    pub(super) chosen_labels: &'a [String],
    pub(super) now: Timestamp,
}

#[derive(Debug, Default)]
pub(super) struct Plan {
    pub(super) delete: Vec<FencedLock>,
    pub(super) keep: Vec<(FencedLock, Found)>,
    pub(super) create: Vec<(FencedLock, Found)>,
    /// For each namespace with too many undeclared locks, the first row that it has no room for, and its limit.
    pub(super) omitted: BTreeMap<String, (FencedLock, usize)>,
}

impl Plan {
    /// The names of the deleted declarations that a row should record, and does not yet.
    pub(super) fn unrecorded_deletions(&self) -> HashSet<String> {
        let rows = self.keep.iter().chain(&self.create);

        rows.filter(|(row, found)| recorded_deletion(row) != found.deleted.as_ref())
            .filter_map(|(_, found)| Some(found.deleted.as_ref()?.name.clone()))
            .collect()
    }
}

pub(super) fn plan(facts: &Facts<'_>) -> Plan {
    let mut undeclared = undeclared_locks(facts);
    let mut plan = Plan::default();
    let mut wanted = Vec::new();

    for row in facts.rows {
        let source = Source::of_row(row);
        let recorded = recorded_deletion(row)
            .filter(|deleted| !(facts.is_replaced)(&source.namespace, deleted));
        let stays = |deleted| outlives_its_declaration(&source, deleted, facts);
        let found = undeclared
            .remove(&source)
            .or_else(|| recorded.is_some_and(stays).then(Found::default));

        let is_scanned = facts
            .scan
            .is_some_and(|scan| scan.is_complete(&source.namespace));
        match found {
            Some(found) => {
                let deleted = found.deleted.clone().or_else(|| recorded.cloned());
                wanted.push((row.clone(), Found { deleted, ..found }));
            }
            None if source.lease().is_none() && !is_scanned => {}
            None => plan.delete.push(row.clone()),
        }
    }

    undeclared.retain(|source, _| source.lease().is_some() || facts.is_scan_current);
    wanted.extend(
        undeclared
            .into_iter()
            .map(|(source, found)| (source.new_row(&found), found)),
    );

    merge_singletons(&mut wanted, &mut plan);
    fit_into_limits(wanted, facts, &mut plan);
    plan
}

fn undeclared_locks(facts: &Facts<'_>) -> BTreeMap<Source, Found> {
    let leases = facts.leases.iter().map(Source::of_lease);
    let mut undeclared: BTreeMap<_, _> = leases.map(|source| (source, Found::default())).collect();

    let detected = facts.scan.iter().flat_map(|scan| &scan.locks);
    for lock in detected.filter(|lock| !facts.declared.declares(lock)) {
        add_detected(lock, &mut undeclared);
    }

    for deletion in facts.deletions {
        if !(facts.is_replaced)(deletion.key.namespace(), &deletion.record) {
            add_deleted(deletion, facts, &mut undeclared);
        }
    }

    undeclared
}

fn add_detected(lock: &DetectedLock, undeclared: &mut BTreeMap<Source, Found>) {
    let external = lock.external_coordinator();
    let found = undeclared
        .entry(Source::new(&lock.object, external.as_ref()))
        .or_default();

    found.external = external;
    found.evidence.insert(lock.evidence());
}

/// Marks the locks that a deleted declaration covered. If none is found, its workloads still show that the lock exists:
/// a lock in an application's code leaves no trace in a cluster.
fn add_deleted(deletion: &Deletion, facts: &Facts<'_>, undeclared: &mut BTreeMap<Source, Found>) {
    let (namespace, deleted) = (deletion.key.namespace(), &deletion.record);
    let external = deletion.external.as_ref();

    let workloads: Vec<_> = own_workloads(namespace, deleted)
        .map(|(_, key)| key)
        .collect();
    let was_covered = |source: &&Source| {
        source.namespace == namespace
            && match source.workload() {
                Some(workload) => workloads.contains(&workload),
                None => source.lease() == deleted.lease.as_deref(),
            }
    };
    let mut sources: Vec<_> = undeclared.keys().filter(was_covered).cloned().collect();

    // Only a scan that began after the deletion shows that a workload has outlived it.
    if let Some(scan) = facts
        .scan
        .filter(|scan| sources.is_empty() && scan.began > deletion.seen)
    {
        let uncovered = workloads
            .iter()
            .filter(|workload| is_uncovered(workload, deleted, facts));
        let existing = uncovered.filter_map(|workload| scan.find(workload));
        sources.extend(existing.map(|workload| Source::new(&workload.id, external)));
    }

    for source in sources {
        let found = undeclared.entry(source).or_insert_with(|| Found {
            external: external.cloned(),
            ..Found::default()
        });

        if !is_alarming(found, facts) {
            found.deleted = Some(deleted.clone());
            found.labels.clone_from(&deletion.labels);
            found
                .labels
                .retain(|name, _| name != TRACKING_LABEL && facts.chosen_labels.contains(name));
        }
    }
}

/// Whether the row of a deleted declaration stays, although no rule finds its lock.
fn outlives_its_declaration(source: &Source, deleted: &DeletedLock, facts: &Facts<'_>) -> bool {
    source
        .workload()
        .zip(facts.scan)
        .is_some_and(|(workload, scan)| {
            !scan.lacks(&workload) && is_uncovered(&workload, deleted, facts)
        })
}

/// Whether the workload of a deleted declaration needs a row. Its other locks do not hide the loss of a critical one.
fn is_uncovered(workload: &WorkloadKey, deleted: &DeletedLock, facts: &Facts<'_>) -> bool {
    deleted.is_recent_and_critical(facts.now) || !facts.declared.names(workload)
}

fn is_alarming(found: &Found, facts: &Facts<'_>) -> bool {
    let deleted = found.deleted.as_ref();
    deleted.is_some_and(|deleted| deleted.is_recent_and_critical(facts.now))
}

/// A deleted declaration has shown that a singleton and a Lease are one lock, so only the Lease keeps a row.
fn merge_singletons(wanted: &mut Vec<(FencedLock, Found)>, plan: &mut Plan) {
    let mut on_leases = HashSet::new();
    for (row, found) in wanted.iter() {
        let source = Source::of_row(row);
        if let (Some(_), Some(deleted)) = (source.lease(), &found.deleted) {
            on_leases.extend(own_workloads(&source.namespace, deleted).map(|(_, key)| key));
        }
    }

    let merged = wanted.extract_if(.., |(row, _)| {
        let workload = Source::of_row(row).workload();
        row.spec.coordinator.lease.is_some() && workload.is_some_and(|key| on_leases.contains(&key))
    });
    plan.delete.extend(
        merged
            .map(|(row, _)| row)
            .filter(|row| row.metadata.name.is_some()),
    );
}

/// Rows take at most half of what the declarations leave of a quota, so that there is room for the next one.
/// A flood of Leases hides neither a deleted critical lock nor an existing row.
fn fit_into_limits(mut wanted: Vec<(FencedLock, Found)>, facts: &Facts<'_>, plan: &mut Plan) {
    // The sort is stable, and the existing rows come first.
    wanted.sort_by_key(|(_, found)| !is_alarming(found, facts));

    let mut counts = BTreeMap::<_, usize>::new();
    for (row, found) in wanted {
        let namespace = row.namespace().unwrap_or_default();
        let limit = facts
            .free_quota
            .get(&namespace)
            .map_or(MAX_ROWS, |free| MAX_ROWS.min(free / 2));
        let count = counts.entry(namespace.clone()).or_default();
        *count += 1;

        match (*count <= limit, row.metadata.name.is_some()) {
            (true, true) => plan.keep.push((row, found)),
            (true, false) => plan.create.push((row, found)),
            (false, exists) => {
                plan.omitted
                    .entry(namespace)
                    .or_insert_with(|| (row.clone(), limit));
                plan.delete.extend(exists.then_some(row));
            }
        }
    }
}
