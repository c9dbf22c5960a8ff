//! Prevents a guard from starting to enforce while its lock can have no owner: it would refuse every writer.

use fencedlock_core::{
    api::{
        FencedLock, Problem, Reason, WriteBoundary,
        conditions::{boundary::GUARD_INSTALLED, find},
    },
    util::text::with_sentence,
};
use fencedlock_rules::{findings::evidence::LockState, problems::predicted::has_database_guard};

/// Returns the reason to leave the boundary's store untouched, if any. `older_lock` is the lock that gets the
/// epochs of a shared Lease.
///
/// Leaving a store untouched never removes a guard, so a guard that enforces an earlier generation stays
/// closed.
pub(crate) fn postponement_reason(
    boundary: &WriteBoundary,
    lock: Option<&FencedLock>,
    older_lock: Option<&str>,
) -> Option<String> {
    let spec = &boundary.spec;
    if !spec.type_.kind().can_refuse
        || spec.is_conditional()
        || spec.observes()
        || is_installed(boundary)
    {
        return None;
    }

    let cause = match (lock, older_lock) {
        (None, _) => "is missing or malformed".to_owned(),
        (_, Some(older)) => format!("shares its Lease with FencedLock {older:?}"),
        (Some(lock), None)
            if lock.spec.coordinator.lease.is_none() && lock.spec.waits_for(spec) =>
        {
            "has an external coordinator whose owners cannot move this fence".to_owned()
        }
        (Some(_), None) => return None,
    };

    Some(format!(
        "the operator does not switch the guard to Enforce, because it would refuse every writer: \
         FencedLock {:?} {cause}. Fix the lock, or set spec.mode to Observe",
        spec.lock_ref.name
    ))
}

/// Whether the operator reads the store of a postponed boundary, to report its other problems in advance. A boundary
/// with a fence gets no preview: it once had its lock, so the lock's name is not mistyped.
pub(crate) fn gets_preview(boundary: &WriteBoundary, lock: &LockState) -> bool {
    let has_fence = boundary
        .status
        .as_ref()
        .is_some_and(|status| status.fence.is_some());
    *lock == LockState::NotFound && has_database_guard(boundary) && !has_fence
}

/// Adds a note to the problem `LockNotFound` that other problems may be hidden, if the boundary's type has no preview.
pub(crate) fn note_hidden_problems(boundary: &WriteBoundary, problem: &mut Problem) {
    const NOTE: &str =
        "Until the boundary has its lock, its permissions, bypasses and coverage are not checked";
    let is_unchecked =
        || !has_database_guard(boundary) && postponement_reason(boundary, None, None).is_some();
    if problem.reason == Reason::LockNotFound && is_unchecked() {
        problem.message = with_sentence(&problem.message, NOTE);
    }
}

/// Whether the status shows that the guard of the current generation was installed.
fn is_installed(boundary: &WriteBoundary) -> bool {
    let Some(status) = &boundary.status else {
        return false;
    };

    let generation = boundary.metadata.generation;
    let has_condition = find(&status.conditions, GUARD_INSTALLED).is_some_and(|condition| {
        condition.status == "True" && condition.observed_generation == generation
    });
    let has_proof = status
        .proof
        .as_ref()
        .is_some_and(|proof| proof.generation == generation);
    let has_fence = status
        .fence
        .as_ref()
        .is_some_and(|fence| fence.generation == generation);

    has_condition || has_proof || has_fence
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_missing_lock_says_that_it_hides_other_problems_only_where_it_does() {
        for (type_, mode, cause, has_note) in [
            ("Kubernetes", "Enforce", Reason::LockNotFound, true),
            ("ServiceAccount", "Enforce", Reason::LockNotFound, true),
            ("ServiceAccount", "Enforce", Reason::PlaceholderFound, false),
            ("ServiceAccount", "Observe", Reason::LockNotFound, false),
            ("Redis", "Enforce", Reason::LockNotFound, false),
        ] {
            let spec = json!({"lockRef": {"name": "a"}, "type": type_, "mode": mode});
            let boundary = WriteBoundary::new("b", serde_json::from_value(spec).unwrap());
            let mut problem = Problem::new(cause, "m");
            note_hidden_problems(&boundary, &mut problem);
            assert_eq!(
                problem.message.starts_with("m. Until"),
                has_note,
                "{type_} {mode} {cause}"
            );
        }
    }
}
