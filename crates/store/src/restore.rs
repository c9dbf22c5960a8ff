//! The rules for a SQL database that is being restored, or was restarted (docs/development/design.md, Restores). Pure.

use fencedlock_core::api::{FencedLock, WriteBoundary};
use fencedlock_rules::SetupFault;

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

        let requested = lock.and_then(FencedLock::recovered_floor);
        match status.installed_at_floor {
            Some(followed) if requested.is_some_and(|floor| floor > followed) => Self::Recovering,
            None if status.fence.is_none() && status.proof.is_none() => Self::New,
            _ => Self::Installed,
        }
    }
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
    use fencedlock_core::api::RECOVERED_FLOOR_ANNOTATION;
    use serde_json::{Value, json};

    use super::*;

    fn history(status: &Value, floor: u64, recovered_floor: &str) -> GuardHistory {
        let boundary = json!({"metadata": {}, "spec": {"lockRef": {"name": "a"}, "type": "Postgres"}, "status": status});
        let lock = json!({"metadata": {"annotations": {RECOVERED_FLOOR_ANNOTATION: recovered_floor}}, "spec": {
            "class": "CorrectnessCritical", "purpose": "p", "coordinator": {"lease": {"name": "a"}}, "epochFloor": floor}});

        GuardHistory::of(
            &serde_json::from_value(boundary).unwrap(),
            Some(&serde_json::from_value(lock).unwrap()),
        )
    }

    #[test]
    fn only_a_new_recovery_ends_the_wait() {
        let installed = json!({"installedAtFloor": 5});
        assert_eq!(history(&installed, 5, "5"), GuardHistory::Installed);
        assert_eq!(history(&installed, 9, "9"), GuardHistory::Recovering);

        // A revocation or a commit in Git has raised the floor.
        assert_eq!(history(&installed, 9, ""), GuardHistory::Installed);
        assert_eq!(history(&installed, 9, "5"), GuardHistory::Installed);

        // An older copy of the lock was put back.
        assert_eq!(history(&installed, 3, "3"), GuardHistory::Installed);

        // Git has undone the recovery's floor.
        assert_eq!(history(&installed, 0, "9"), GuardHistory::Recovering);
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
