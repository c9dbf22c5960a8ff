//! The rules for guards whose boundary or lock is deleted (docs/development/design.md, Deleting a boundary or a lock). Pure.

use fencedlock_core::api::{
    BoundaryVerdict, DeletionPolicy, FencedLock, GuardMode, Reason, WriteBoundary,
    WriteBoundarySpec, WriteBoundaryStatus,
    conditions::{boundary as on_boundary, find},
};
use fencedlock_rules::installation::record::Missing;

/// Whether the boundary has `deletionPolicy: Open`.
pub(crate) fn opens(boundary: &WriteBoundary) -> bool {
    boundary.spec.deletion_policy == Some(DeletionPolicy::Open)
}

pub(crate) fn enforces(spec: &WriteBoundarySpec) -> bool {
    spec.mode == Some(GuardMode::Enforce)
}

/// A key that is equal for boundaries of one namespace whose guards are certainly in the same store.
pub(crate) fn store_of(spec: &WriteBoundarySpec) -> String {
    let database = spec.sql_tables().map(|_| spec.store_id());
    let account = spec.fenced_account().map(str::to_owned);
    format!(
        "{}\0{}",
        spec.type_,
        database.or(account).unwrap_or_default()
    )
}

/// Whether the status shows that the guard refuses writes without a claim. `None` if it shows neither.
pub(crate) fn is_closed(boundary: &WriteBoundary, status: &WriteBoundaryStatus) -> Option<bool> {
    if status.reason() == Some(Reason::NotEnrolled) {
        return Some(false);
    }

    let spec = &boundary.spec;
    let generation = boundary.metadata.generation;
    let is_activated = status
        .fence
        .as_ref()
        .is_some_and(|fence| fence.generation == generation);
    let is_installed =
        find(&status.conditions, on_boundary::GUARD_INSTALLED).is_some_and(|condition| {
            condition.status == "True" && condition.observed_generation == generation
        });

    let needs_no_owner = spec.declares(|kind| {
        if enforces(spec) {
            kind.enforces_without_activation
        } else {
            kind.observes_without_activation
        }
    });

    (is_activated || (is_installed && needs_no_owner))
        .then(|| enforces(spec) && !spec.only_checks_transactions())
}

/// The boundary without its proof and without the conditions that vouch for its guard.
pub(crate) fn without_evidence(boundary: &WriteBoundary) -> WriteBoundary {
    const ABOUT_THE_GUARD: [&str; 4] = [
        on_boundary::GUARD_INSTALLED,
        on_boundary::ACTIVATED,
        on_boundary::BYPASS_FREE,
        on_boundary::FENCE_DURABLE,
    ];

    let mut boundary = boundary.clone();
    if let Some(status) = &mut boundary.status {
        status.proof = None;
        status.conditions.retain(|condition| {
            condition.status != "True" || !ABOUT_THE_GUARD.contains(&&*condition.type_)
        });
    }
    boundary
}

/// The objects that now have the names of a boundary and of its lock, read without the cache.
#[derive(Debug, Default)]
pub(crate) struct LiveObjects {
    pub(crate) boundary: Option<WriteBoundary>,
    pub(crate) lock: Option<FencedLock>,
}

/// What to do about a guard after a deletion.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DeletionStep {
    Open,
    /// The deletion was undone, or a new boundary adopts the guard.
    Keep,
    /// A status still relies on the guard.
    AwaitStatus,
}

/// Decides whether to open the guard of `seen`, which has `deletionPolicy: Open`, after a watch has reported the
/// deletion of that boundary or of its lock.
pub(crate) fn next_step(
    deleted: Missing,
    seen: &WriteBoundary,
    live: &LiveObjects,
) -> DeletionStep {
    let uid = &seen.metadata.uid;
    let is_relied_on = match &live.boundary {
        Some(same) if same.metadata.uid == *uid => {
            if deleted == Missing::Boundary || live.lock.is_some() || !opens(same) {
                return DeletionStep::Keep;
            }
            // The proof would count again for a new lock of this name.
            same.status
                .as_ref()
                .is_some_and(|status| status.proof.is_some())
        }
        Some(new) if live.lock.is_some() && store_of(&new.spec) == store_of(&seen.spec) => {
            return DeletionStep::Keep;
        }
        _ => {
            let status = live.lock.as_ref().and_then(|lock| lock.status.as_ref());
            status
                .into_iter()
                .flat_map(|status| &status.boundaries)
                .any(|entry| {
                    entry.uid == *uid
                        && matches!(
                            entry.verdict,
                            Some(BoundaryVerdict::Proven | BoundaryVerdict::RiskAccepted)
                        )
                })
        }
    };

    if is_relied_on {
        DeletionStep::AwaitStatus
    } else {
        DeletionStep::Open
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn boundary(uid: &str, secret: &str) -> Value {
        json!({"metadata": {"name": "db", "uid": uid, "generation": 2}, "spec": {
            "lockRef": {"name": "a"}, "type": "Postgres", "mode": "Enforce", "deletionPolicy": "Open",
            "postgres": {"connection": {"secretKeyRef": {"name": secret, "key": "url"}}, "writerRoles": ["w"],
                "tables": [{"schema": "s", "name": "t"}]}}})
    }

    fn lock(boundaries: &Value) -> Value {
        json!({"metadata": {"name": "a"}, "status": {"boundaries": boundaries},
            "spec": {"class": "CorrectnessCritical", "coordinator": {"lease": {"name": "a"}}}})
    }

    #[test]
    fn a_guard_opens_only_if_the_deletion_lasts_and_no_status_relies_on_it() {
        use Missing::{Boundary, Lock};
        let (same, none) = (boundary("1", "db"), Value::Null);
        let (mut proven, mut unset) = (same.clone(), same.clone());
        proven["status"] =
            json!({"proof": {"provenAt": "2026-01-01T00:00:00Z", "server": "", "guard": ""}});
        unset["spec"]["deletionPolicy"].take();
        let (successor, elsewhere) = (boundary("2", "db"), boundary("2", "other"));
        let plain = lock(&json!([]));
        let relying = |uid: &str| lock(&json!([{"name": "db", "uid": uid, "verdict": "Proven"}]));
        for (case, deleted, boundary, lock, expected) in [
            ("both are gone", Boundary, &none, &none, DeletionStep::Open),
            ("both are gone", Lock, &none, &none, DeletionStep::Open),
            (
                "the lock stays",
                Boundary,
                &none,
                &plain,
                DeletionStep::Open,
            ),
            (
                "the lock is still green",
                Boundary,
                &none,
                &relying("1"),
                DeletionStep::AwaitStatus,
            ),
            (
                "the cluster was restored",
                Boundary,
                &same,
                &none,
                DeletionStep::Keep,
            ),
            ("replaced", Boundary, &successor, &plain, DeletionStep::Keep),
            (
                "replaced without a lock",
                Boundary,
                &successor,
                &none,
                DeletionStep::Open,
            ),
            (
                "replaced in another database",
                Boundary,
                &elsewhere,
                &relying("2"),
                DeletionStep::Open,
            ),
            ("the boundary stays", Lock, &same, &none, DeletionStep::Open),
            (
                "it still has a proof",
                Lock,
                &proven,
                &none,
                DeletionStep::AwaitStatus,
            ),
            ("the lock is back", Lock, &same, &plain, DeletionStep::Keep),
            (
                "the policy was unset",
                Lock,
                &unset,
                &none,
                DeletionStep::Keep,
            ),
        ] {
            let live = LiveObjects {
                boundary: serde_json::from_value(boundary.clone()).unwrap(),
                lock: serde_json::from_value(lock.clone()).unwrap(),
            };
            let seen = serde_json::from_value(same.clone()).unwrap();
            assert_eq!(next_step(deleted, &seen, &live), expected, "{case}");
        }
    }

    #[test]
    fn only_a_status_of_the_current_generation_shows_the_mode_of_a_guard() {
        for (mode, generation, expected) in [
            ("Enforce", 2, Some(true)),
            ("Observe", 2, Some(false)),
            ("Enforce", 1, None),
            ("Observe", 1, None),
        ] {
            let mut boundary = boundary("1", "db");
            boundary["spec"]["mode"] = mode.into();
            let status = json!({"fence": {"epoch": 1, "holder": "x", "generation": generation}});
            let (boundary, status) = (
                serde_json::from_value(boundary).unwrap(),
                serde_json::from_value(status).unwrap(),
            );
            assert_eq!(
                is_closed(&boundary, &status),
                expected,
                "{mode} {generation}"
            );
        }
    }
}
