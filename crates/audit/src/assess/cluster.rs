//! The facts about a cluster that an [`AuditItem`] has no field for: the state of its installation, and the
//! times and problems of its statuses.

use std::collections::{BTreeMap, HashMap};

use fencedlock_catalog::findings::object::ObjectId;
use fencedlock_core::{
    api::{Problem, RefusalGroup},
    util::text::truncate_to_seconds,
};
use fencedlock_rules::installation::{
    Installation, Note, guard::AdmissionGuard, heartbeat::status_written_at,
};
use k8s_openapi::{apimachinery::pkg::apis::meta::v1::ManagedFieldsEntry, jiff::Timestamp};
use serde::Deserialize;
use serde_json::Value;

use super::{accounts::ByName, read::AuditItem};

/// The times and the problems in the status of a lock or boundary.
#[derive(Clone, Debug)]
pub struct StatusTimes {
    /// A boundary's `status.checkedAt`.
    checked_at: Option<Timestamp>,
    written_at: Option<Timestamp>,
    /// A lock's `status.problems`.
    problems: Vec<Problem>,
    /// A boundary's `status.refusals`.
    refusals: Vec<RefusalGroup>,
}

impl StatusTimes {
    pub fn of(object: &Value) -> Self {
        let entries = Vec::<ManagedFieldsEntry>::deserialize(&object["metadata"]["managedFields"]);
        let status = &object["status"];

        let is_lock = object["spec"].get("lockRef").is_none();

        Self {
            problems: if is_lock {
                Vec::deserialize(&status["problems"]).unwrap_or_default()
            } else {
                Vec::new()
            },
            refusals: Vec::deserialize(&status["refusals"]).unwrap_or_default(),
            checked_at: Timestamp::deserialize(&status["checkedAt"]).ok(),
            written_at: status_written_at(&entries.unwrap_or_default()),
        }
    }
}

/// The admission guard that each boundary's status relies on.
pub fn admission_guards<'a>(
    items: impl Iterator<Item = &'a AuditItem> + Clone,
) -> HashMap<ObjectId, AdmissionGuard> {
    let locks: HashMap<_, _> = items
        .clone()
        .filter_map(|item| {
            let AuditItem::Lock(lock) = item else {
                return None;
            };
            Some(((&*lock.id.namespace, &*lock.id.name), lock.object.as_ref()?))
        })
        .collect();

    let guards = items.filter_map(|item| {
        let AuditItem::Boundary(declared) = item else {
            return None;
        };
        let (boundary, namespace) = (declared.object.as_ref()?, &*declared.id.namespace);
        let lock = locks.get(&(namespace, boundary.spec.lock_ref.name.as_str()))?;

        let guard = AdmissionGuard::of(
            (namespace, &declared.id.name),
            &boundary.spec,
            boundary.status.as_ref()?,
            &lock.spec,
            lock.status.as_deref(),
        )?;
        Some((declared.id.clone(), guard))
    });

    guards.collect()
}

/// What a cluster audit reports in addition to its objects.
#[derive(Debug, Default)]
pub(super) struct ClusterFacts {
    pub(super) notes: Vec<Note>,
    /// When each boundary was checked.
    pub(super) checked_at: ByName<Timestamp>,
    /// The recorded problems of each lock that has any.
    pub(super) problems: ByName<Vec<Problem>>,
    /// The history of refusals of each boundary that has one.
    pub(super) refusals: ByName<Vec<RefusalGroup>>,
}

impl ClusterFacts {
    /// Collects the facts, and withdraws the verdicts of the boundaries in `items` whose guards are not in
    /// force.
    pub(super) fn reconcile(
        items: &mut [AuditItem],
        times: &HashMap<ObjectId, StatusTimes>,
        installation: &Installation,
        now: Timestamp,
    ) -> Self {
        let name = |id: &ObjectId| (id.namespace.clone(), id.name.clone());
        let mut checked_at: ByName<_> = times
            .iter()
            .filter_map(|(id, times)| Some((name(id), times.checked_at?)))
            .collect();

        let guards = admission_guards(items.iter());
        for item in items {
            if let AuditItem::Boundary(declared) = item
                && let Some(guard) = guards.get(&declared.id)
                && let Some(status) = declared
                    .object
                    .as_mut()
                    .and_then(|object| object.status.as_mut())
                && installation.correct(guard, status)
            {
                checked_at.insert(name(&declared.id), truncate_to_seconds(now));
            }
        }

        let mut namespaces = BTreeMap::<_, Option<_>>::new();
        for (id, times) in times {
            let latest = namespaces.entry(&*id.namespace).or_default();
            *latest = times.written_at.max(*latest);
        }

        let problems = times.iter().filter(|(_, times)| !times.problems.is_empty());
        let problems = problems
            .map(|(id, times)| (name(id), times.problems.clone()))
            .collect();

        let refusals = times.iter().filter(|(_, times)| !times.refusals.is_empty());
        let refusals = refusals
            .map(|(id, times)| (name(id), times.refusals.clone()))
            .collect();

        Self {
            notes: installation.notes(&namespaces),
            checked_at,
            problems,
            refusals,
        }
    }
}
