//! Checks whether the statuses in a cluster can still be trusted, and dates the findings that come from them.

use std::collections::{BTreeMap, HashMap};

use fencedlock_catalog::findings::{
    Rule, catalogue as rule,
    object::{LocatedFinding, ObjectId},
};
use fencedlock_core::util::text::truncate_to_seconds;
use fencedlock_rules::installation::{Installation, Note, guard::AdmissionGuard};
use k8s_openapi::{apimachinery::pkg::apis::meta::v1::Time, jiff::Timestamp};

use super::{accounts::Boundaries, read::AuditItem};

/// The rules that report the result of the operator's check of a boundary.
const FROM_CHECKS: [&Rule; 7] = [
    &rule::BOUNDARY_VIOLATED,
    &rule::BOUNDARY_NOT_PROVEN,
    &rule::BOUNDARY_INVALID,
    &rule::PROOF_EXPIRED,
    &rule::RECEIVER_CANNOT_ENFORCE,
    &rule::SERVICE_ACCOUNT_NOT_ENROLLED,
    &rule::SERVICE_ACCOUNT_SHARED,
];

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

/// Withdraws the verdicts of the boundaries whose guards are not in force. That counts as a check at `now`.
pub(super) fn withdraw_verdicts(
    items: &mut [AuditItem],
    installation: &Installation,
    now: Timestamp,
) {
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
            status.checked_at = Some(Time(truncate_to_seconds(now)));
        }
    }
}

/// The notes on the operators that serve the namespaces of the locks and boundaries.
pub(super) fn notes(items: &[AuditItem], installation: &Installation) -> Vec<Note> {
    let mut namespaces = BTreeMap::<_, Option<_>>::new();
    for item in items {
        let (id, written_at) = match item {
            AuditItem::Lock(lock) => (&lock.id, lock.status_written_at),
            AuditItem::Boundary(boundary) => (&boundary.id, boundary.status_written_at),
            AuditItem::Fact(_) | AuditItem::Wrong(_) => continue,
        };
        let latest = namespaces.entry(&*id.namespace).or_default();
        *latest = written_at.max(*latest);
    }

    installation.notes(&namespaces)
}

/// Gives each finding that comes from a boundary's status the time of that boundary's last check.
pub(super) fn date_findings(findings: &mut [LocatedFinding], boundaries: &Boundaries) {
    for LocatedFinding {
        object, finding, ..
    } in findings
    {
        if FROM_CHECKS.contains(&finding.rule) {
            let boundary =
                boundaries.get(&(object.namespace.clone(), finding.about.as_str().into()));
            let status = boundary.and_then(|boundary| boundary.object.as_ref()?.status.as_ref());
            finding.checked_at = status.and_then(|status| Some(status.checked_at.as_ref()?.0));
        }
    }
}
