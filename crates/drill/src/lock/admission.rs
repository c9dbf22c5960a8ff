//! Decides whether real workers may run against a lock. Pure.

use fencedlock_admin::{
    LockHandle,
    boundary_result::{Conduct, ExaminedBoundary, Rehearsed},
};
use fencedlock_core::api::FencedLock;

use super::{error::DrillError, evaluation::DrillReport};

/// Checks that the lock's status records no grant.
pub(super) fn check_no_owner(handle: &LockHandle, lock: &FencedLock) -> Result<(), DrillError> {
    match lock
        .status
        .as_ref()
        .and_then(|status| status.grant.as_ref())
    {
        None => Ok(()),
        Some(grant) => Err(DrillError::Owned {
            lock: handle.lock_name(),
            holder: grant.holder.clone(),
            epoch: grant.epoch,
        }),
    }
}

/// Returns the reason why running real workers would be unsafe or show nothing.
pub(super) fn reason_not_to_start(
    examined: &[ExaminedBoundary],
    canary: &DrillReport,
) -> Option<String> {
    if let Some(examined) = examined.iter().find(|examined| identifies_pods(examined)) {
        return Some(format!(
            "write boundary {:?} identifies owners by their pods, and a local command has none",
            examined.name
        ));
    }

    let failed = canary
        .boundaries
        .iter()
        .find(|boundary| boundary.conduct == Conduct::Failed)?;
    Some(format!(
        "write boundary {:?} would admit a former owner",
        failed.name
    ))
}

fn identifies_pods(examined: &ExaminedBoundary) -> bool {
    let boundary = examined.found.as_ref();
    boundary.is_some_and(|boundary| boundary.spec.pod_identity().is_some())
}

/// The first problem that keeps a drill with real workers from passing. Their data test stands in for the
/// boundaries without a guard.
pub(super) fn unresolved_problem(report: &DrillReport) -> Option<String> {
    let relevant: Vec<_> = report
        .boundaries
        .iter()
        .filter(|boundary| !has_no_guard(boundary))
        .collect();
    if relevant.is_empty() {
        return None;
    }

    relevant
        .iter()
        .find_map(|boundary| Some(format!("{:?}: {}", boundary.name, boundary.doubt()?)))
        .or_else(|| report.lock.open.clone())
}

pub(super) fn has_no_guard(boundary: &Rehearsed) -> bool {
    boundary.type_.is_some_and(|type_| !type_.kind().can_refuse)
}
