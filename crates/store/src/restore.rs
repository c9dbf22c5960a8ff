//! The rules for a SQL database that is being restored, or was restarted (docs/development/design.md, Restores). Pure.

use fencedlock_core::api::{FencedLock, REVOKED_FLOOR_ANNOTATION, WriteBoundary};
use fencedlock_rules::SetupFault;
use kube::ResourceExt;

use crate::{Owner, StoreError, fence};

/// What the cluster knows about a boundary's guard. A guard that is installed in the middle of a load refuses the
/// dump's rows, and collides with the objects that the dump creates.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum GuardHistory {
    /// It was never installed.
    #[default]
    New,
    /// It was installed. If it is gone, a restore may be under way.
    Installed,
    /// It was installed, and a user has asked for a recovery since. So any restore has ended.
    Recovering,
}

impl GuardHistory {
    /// Reads the history from a boundary's status. `lock` is `None` if it is missing or malformed.
    pub fn of(boundary: &WriteBoundary, lock: Option<&FencedLock>) -> Self {
        let Some(status) = &boundary.status else {
            return Self::New;
        };

        match status.installed_at_floor {
            Some(floor) if lock.is_some_and(|lock| is_recovered_above(lock, floor)) => {
                Self::Recovering
            }
            None if status.fence.is_none() && status.proof.is_none() => Self::New,
            _ => Self::Installed,
        }
    }
}

/// Whether anything but a revocation has raised the lock's floor above `floor`.
fn is_recovered_above(lock: &FencedLock, floor: u64) -> bool {
    let revoked = lock.annotations().get(REVOKED_FLOOR_ANNOTATION);
    lock.spec.epoch_floor > floor
        && revoked.is_none_or(|revoked| revoked.parse() != Ok(lock.spec.epoch_floor))
}

/// The refusal to change a database that lacks `awaited`. `lock` is `namespace/name`.
pub fn awaiting_restore(awaited: &str, lock: &str) -> StoreError {
    let (namespace, name) = lock.split_once('/').unwrap_or(("", lock));
    StoreError::setup(
        SetupFault::AwaitingRestore,
        format!(
            "waiting for a restore to bring {awaited}. If none is running, stop the writers, and run: fencedlock \
             recover {name} -n {namespace}"
        ),
    )
}

/// Whether an activation for `owner` may be the first in a new incarnation of a server. The fence may have gone back, so
/// only the lock can tell that no later owner exists.
pub fn is_latest_owner(lock: &FencedLock, owner: &Owner) -> bool {
    let Some(status) = &lock.status else {
        return false;
    };

    if owner.holder.is_none() {
        // A fence that is closed for a pending grant is one epoch below that grant.
        return status
            .epoch
            .is_none_or(|latest| latest.get() <= owner.epoch.get() + 1);
    }

    let request = lock.spec.revoke.as_ref().zip(status.grant.as_ref());
    let is_revoked = request.is_some_and(|(request, grant)| request.names(grant));
    let recorded = fence::owner(status);
    !is_revoked
        && recorded.is_some_and(|recorded| {
            (recorded.epoch, &recorded.holder) == (owner.epoch, &owner.holder)
        })
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn history(status: &Value, floor: u64, revoked_floor: &str) -> GuardHistory {
        let boundary = json!({"metadata": {}, "spec": {"lockRef": {"name": "a"}, "type": "Postgres"}, "status": status});
        let lock = json!({"metadata": {"annotations": {REVOKED_FLOOR_ANNOTATION: revoked_floor}}, "spec": {
            "class": "CorrectnessCritical", "purpose": "p", "coordinator": {"lease": {"name": "a"}}, "epochFloor": floor}});

        GuardHistory::of(
            &serde_json::from_value(boundary).unwrap(),
            Some(&serde_json::from_value(lock).unwrap()),
        )
    }

    #[test]
    fn only_a_floor_that_no_revocation_has_set_ends_the_wait() {
        let installed = json!({"installedAtFloor": 5});
        assert_eq!(history(&installed, 5, ""), GuardHistory::Installed);
        assert_eq!(history(&installed, 9, "9"), GuardHistory::Installed);
        assert_eq!(history(&installed, 10, "9"), GuardHistory::Recovering);
    }

    #[test]
    fn a_stored_status_shows_an_installation_by_its_fence() {
        assert_eq!(history(&json!({}), 9, ""), GuardHistory::New);
        assert_eq!(
            history(&json!({"fence": {"epoch": 1}}), 9, ""),
            GuardHistory::Installed
        );
    }
}
