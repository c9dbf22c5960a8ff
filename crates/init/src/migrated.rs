//! Hands the guard that a worker library's migration has installed to the operator.

use fencedlock_store::catalogue::Catalogue;

use super::{choices::Choices, error::InitError, lock::PlannedLock, output::GeneratedFiles};

/// Whether a migration has installed the guard of a lock, and the operator has not adopted it yet.
pub(super) fn has_guard(catalogue: Option<&Catalogue>, namespace: &str, name: &str) -> bool {
    let lock = format!("{namespace}/{name}");
    catalogue.is_some_and(|catalogue| catalogue.migrated_locks.contains(&lock))
}

/// Fails for such a lock, whose guard does not fit a Lease.
pub(super) fn refuse_without_source(
    catalogue: Option<&Catalogue>,
    namespace: &str,
    name: &str,
) -> Result<(), InitError> {
    if !has_guard(catalogue, namespace, name) {
        return Ok(());
    }
    Err(InitError::Invalid(format!(
        "a migration has installed the guard of {namespace}/{name}, so the application's code takes that lock: pass \
         --source with the line of a hold. For another lock, pass --lock with another name"
    )))
}

/// Fails if the guard has the workload's name, which the code then holds, and the lock is declared under another.
pub(super) fn refuse_other_name(
    catalogue: Option<&Catalogue>,
    namespace: &str,
    workload: &str,
    declared: &str,
) -> Result<(), InitError> {
    if workload == declared || !has_guard(catalogue, namespace, workload) {
        return Ok(());
    }
    Err(InitError::Invalid(format!(
        "a migration has installed the guard of {namespace}/{workload}, but the workload's FencedLock is named {declared}. \
         If they are one lock, delete that FencedLock, and run init again with its class and purpose. Otherwise pass \
         --lock {declared}"
    )))
}

/// The note for a lock that has no such guard, if other locks have one. It may be one of them under another name.
pub(super) fn other_locks_note(catalogue: Option<&Catalogue>) -> Option<String> {
    let locks = &catalogue?.migrated_locks;
    (!locks.is_empty()).then(|| {
        format!(
            "A migration has installed a guard for {}, and none for this lock. If the code holds one of those, delete \
             these files, and run init again with its namespace and name in --namespace and --lock. \
             Otherwise do that first, because the operator installs no guard while the application owns schema fencedlock.",
            locks.join(", ")
        )
    })
}

/// Adds the notes and the step for the hand-over. It follows database.sh, which creates the operator's role.
pub(super) fn add_hand_over(
    lock: &PlannedLock<'_>,
    boundary: &str,
    choices: &Choices,
    output: &mut GeneratedFiles,
) {
    output.notes.extend([
        format!(
            "A migration has installed the guard of {}/{}, so the code needs no further change. Keep the migration: it \
             leaves the operator's guard alone. Do not rename the boundary {boundary}, after which the guard's objects \
             are named.",
            lock.namespace, lock.name
        ),
        "Before the hand-over, add every other role that takes this lock to writerRoles. Afterwards, only those roles \
         may take its keys."
            .to_owned(),
    ]);
    output.notes.extend(choices.triggers.then(|| {
        "--triggers has no effect, because the migration's guard has none. Add tables to the boundary after the \
         hand-over, and keep its field transactions."
            .to_owned()
    }));

    output.step(
        "As the administrator, hand the migration's guard to the operator. That changes its owner, and keeps its keys.",
        format!(
            "fencedlock guard print manifests/lock.yaml --namespace {} --database-epochs --operator-role {} > hand-over.sql \
             && sh database.sh --apply hand-over.sql",
            lock.namespace, choices.operator_login(lock.namespace)
        ),
    );
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_declaration_must_have_the_name_that_the_code_holds() {
        let catalogue = Catalogue {
            migrated_locks: vec!["shop/web".to_owned()],
            ..Catalogue::default()
        };
        let check = |workload, declared| {
            refuse_other_name(Some(&catalogue), "shop", workload, declared).is_ok()
        };

        assert!(!check("web", "web.deployment-b9w4d"));
        assert!(check("web", "web"));
        assert!(check("import", "import.cronjob-b9w4d"));
    }
}
