//! Finds the existing declaration of the lock that is to be fenced. A name alone is no evidence.

use fencedlock_source::SiteDeclaration;

use super::{
    choices::Choices,
    declaration::Declaration,
    error::{Flag, InitError},
    facts::WorkloadFacts,
    source::SourceLock,
};

/// The lock that is to be fenced.
#[derive(Clone, Copy)]
pub(crate) enum Wanted<'a> {
    /// The lock of `fencedlock run`, with its name if the workload runs under it already.
    Command(Option<&'a str>),
    Election {
        namespace: &'a str,
        lease: &'a str,
    },
    Source(&'a SourceLock),
}

/// How well a declaration fits the wanted lock.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Fit {
    /// It could also be another lock, so `--lock` may name a new one.
    Likely,
    Certain,
}

pub(crate) struct Found<'a> {
    pub namespace: &'a str,
    /// The name of the declaration, or else the name for a new one.
    pub name: &'a str,
    pub declaration: Option<&'a Declaration>,
    /// The further declarations that fit.
    pub others: Vec<&'a Declaration>,
}

/// Asks if several declarations fit equally well.
pub(crate) fn find<'a>(
    facts: &'a WorkloadFacts,
    choices: &'a Choices,
    wanted: Wanted<'a>,
) -> Result<Found<'a>, InitError> {
    let (namespace, default_name, running) = match wanted {
        Wanted::Election { namespace, lease } => (namespace, lease, None),
        Wanted::Command(running) => (&*facts.id.namespace, &*facts.id.name, running),
        Wanted::Source(_) => (&*facts.id.namespace, &*facts.id.name, None),
    };
    let fitting: Vec<_> = facts
        .existing
        .declarations()
        .filter_map(|lock| Some((fit(lock, facts, wanted)?, lock)))
        .collect();

    let named = running.or(choices.lock.as_deref());
    let declaration = match named {
        Some(name) => by_name(facts, namespace, name, &fitting)?,
        None => best(&fitting)?,
    };
    declaration.map_or(Ok(()), require_one_version)?;

    let is_other = |lock: &&Declaration| declaration.is_none_or(|own| own.id != lock.id);
    Ok(Found {
        namespace: declaration.map_or(namespace, |lock| &lock.id.namespace),
        name: declaration.map_or_else(|| named.unwrap_or(default_name), |lock| &lock.id.name),
        declaration,
        others: fitting
            .iter()
            .map(|(_, lock)| *lock)
            .filter(is_other)
            .collect(),
    })
}

fn fit(lock: &Declaration, facts: &WorkloadFacts, wanted: Wanted<'_>) -> Option<Fit> {
    let is_local = lock.id.namespace == facts.id.namespace;
    let names_workload = lock.names(&facts.id);
    let names_only_others = !names_workload && lock.names_other_than(&facts.id);

    match wanted {
        Wanted::Election { namespace, lease } => {
            let lacks_lease = names_workload && lock.lease().is_none() && !lock.is_external();
            (*lock.id.namespace == *namespace && (lock.lease() == Some(lease) || lacks_lease))
                .then_some(Fit::Certain)
        }

        // `fencedlock run` must not compete with the workload's own election.
        Wanted::Command(_) if !is_local || names_only_others || facts.elects_on(lock) => None,
        // It is another lock, which the code takes.
        Wanted::Command(_) if lock.is_service_of_source() => None,
        Wanted::Command(_) if names_workload => {
            let awaits_fence = !lock.is_external() && facts.existing.guard_of(lock).is_none();
            Some(if awaits_fence {
                Fit::Certain
            } else {
                Fit::Likely
            })
        }
        Wanted::Command(_) => (lock.lease() == Some(&facts.id.name)).then_some(Fit::Likely),

        Wanted::Source(source) if source.calls_declared_by(lock).is_empty() => {
            let is_other_lock = lock.annotation(SiteDeclaration::ANNOTATION).is_some()
                || facts.lease_user(lock).is_some();
            (is_local && names_workload && !is_other_lock).then_some(Fit::Likely)
        }
        Wanted::Source(_) if is_local => Some(Fit::Certain),
        // `audit --scaffold` does not know the namespace of a lock in the code.
        Wanted::Source(_) => (!names_only_others).then_some(Fit::Likely),
    }
}

/// Fails if a new lock of this name would be a second declaration.
fn by_name<'a>(
    facts: &'a WorkloadFacts,
    namespace: &str,
    name: &str,
    fitting: &[(Fit, &'a Declaration)],
) -> Result<Option<&'a Declaration>, InitError> {
    if let Some(lock) = facts.existing.lock(namespace, name) {
        return Ok(Some(lock));
    }

    if let Some((_, other)) = fitting.iter().find(|(fit, _)| *fit == Fit::Certain) {
        return Err(InitError::Invalid(format!(
            "{} already declares this lock, so {name} would be a second declaration: use --lock {}. To rename the \
             lock, delete that declaration first",
            other.id, other.id.name
        )));
    }

    let elsewhere: Vec<_> = fitting
        .iter()
        .map(|(_, lock)| *lock)
        .filter(|lock| *lock.id.name == *name)
        .collect();
    match elsewhere[..] {
        [] => Ok(None),
        [only] => Ok(Some(only)),
        _ => Err(InitError::Invalid(format!(
            "{} declare this lock, and none is in namespace {namespace}: put the right one there, or add the \
             workload to the annotation fencedlock.dev/workloads of each",
            listed(&elsewhere)
        ))),
    }
}

fn best<'a>(fitting: &[(Fit, &'a Declaration)]) -> Result<Option<&'a Declaration>, InitError> {
    let highest = fitting.iter().map(|(fit, _)| *fit).max();
    let best: Vec<_> = fitting
        .iter()
        .filter(|(fit, _)| Some(*fit) == highest)
        .map(|(_, lock)| *lock)
        .collect();

    match best[..] {
        [] => Ok(None),
        [only] => Ok(Some(only)),
        _ => Err(Flag::Lock.ask(format!(
            "Several declarations fit: {}. What is the name of the one to extend?",
            listed(&best)
        ))),
    }
}

/// Fails if several files have the declaration, and the cluster does not show which of them counts.
fn require_one_version(lock: &Declaration) -> Result<(), InitError> {
    if lock.is_in_cluster() || lock.origins.len() == 1 {
        return Ok(());
    }
    Err(InitError::Invalid(format!(
        "{} is in the input {} times: pass only the files of one environment with --filename",
        lock.id,
        lock.origins.len()
    )))
}

fn listed(locks: &[&Declaration]) -> String {
    let names: Vec<_> = locks.iter().map(|lock| lock.id.to_string()).collect();
    names.join(", ")
}
