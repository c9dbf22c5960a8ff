//! Decides how a workload is fenced: by a lock in its code, by its own election, or by `fencedlock run`.

use fencedlock_store::catalogue::Catalogue;

use super::{
    application,
    choices::Choices,
    command, controller,
    error::{Flag, InitError},
    facts::WorkloadFacts,
    migrated,
    output::GeneratedFiles,
    redis,
};

/// Returns the files to write, or the next question.
pub fn plan(
    facts: &WorkloadFacts,
    catalogue: Option<&Catalogue>,
    choices: &Choices,
) -> Result<GeneratedFiles, InitError> {
    redis::require_command(facts, choices)?;
    let mut output = if let Some(source) = &facts.source {
        application::plan(facts, source, catalogue, choices)?
    } else if let Some((namespace, lease)) = election(facts, choices)? {
        controller::plan(facts, choices, namespace, lease)?
    } else {
        let mut output = command::plan(facts, catalogue, choices)?;
        output.notes.extend(migrated::other_locks_note(catalogue));
        output
    };

    for note in &mut output.notes {
        *note = choices.target.apply(note);
    }

    output.notes.extend(
        facts
            .unread
            .iter()
            .map(|unread| format!("Not considered: {unread}.")),
    );
    Ok(output)
}

/// The namespace and name of the Lease on which the workload elects a leader.
fn election<'a>(
    facts: &'a WorkloadFacts,
    choices: &'a Choices,
) -> Result<Option<(&'a str, &'a str)>, InitError> {
    if let Some(lease) = &choices.lease {
        return Ok(Some((
            lease.namespace.as_deref().unwrap_or(&facts.id.namespace),
            &lease.name,
        )));
    }

    if choices.wrap || !facts.summary.run_locks.is_empty() {
        return Ok(None);
    }

    // A Lease that a pod holds is better evidence than the manifest.
    let mut leases: Vec<_> = if facts.held_leases.is_empty() {
        facts
            .summary
            .elections
            .iter()
            .map(|(namespace, name)| (namespace.as_str(), name.as_deref()))
            .collect()
    } else {
        facts
            .held_leases
            .iter()
            .map(|(namespace, name)| (namespace.as_str(), Some(name.as_str())))
            .collect()
    };
    leases.dedup();

    match leases[..] {
        [] => Ok(None),
        [(namespace, Some(name))] => Ok(Some((namespace, name))),
        [(namespace, None)] if let Some(lease) = declared_lease(facts, choices, namespace) => Ok(Some((namespace, lease))),
        [(namespace, None)] => Err(Flag::Lease.ask(format!(
            "{} appears to elect a leader (if it does not, pass --wrap). On which Lease, as [NAMESPACE/]NAME? \
             Find it with kubectl get leases --namespace {namespace}",
            facts.id
        ))),
        _ => Err(InitError::Invalid(format!(
            "{} has {} elections, and a fenced ServiceAccount has one owner: give each election its own \
             workload and account, or name the only active Lease with --lease",
            facts.id,
            leases.len()
        ))),
    }
}

/// The Lease of the lock that `--lock` names, or else of the only lock that names the workload.
fn declared_lease<'a>(
    facts: &'a WorkloadFacts,
    choices: &Choices,
    namespace: &str,
) -> Option<&'a str> {
    if let Some(name) = &choices.lock {
        return facts.existing.lock(namespace, name)?.lease();
    }

    let mut leases = facts
        .existing
        .declarations()
        .filter(|lock| *lock.id.namespace == *namespace && lock.names(&facts.id))
        // `audit --scaffold` proposes a Lease with the lock's own name for a singleton, which does not elect on it.
        .filter_map(|lock| lock.lease().filter(|lease| **lease != *lock.id.name));
    leases.next().filter(|_| leases.next().is_none())
}
