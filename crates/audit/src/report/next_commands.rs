//! Chooses the commands with which the text report ends.

use fencedlock_catalog::findings::{Severity, catalogue, object::LocatedFinding};
use fencedlock_source::{Fenceable, GuardedDatabase};

use super::{counts::unexcused, undeclared::Listed, unread};
use crate::{
    assess::assessment::Assessment,
    init_command::{self, InitInput},
    inventory::{LockMechanism, is_undeclared},
    next_step,
};

const MAX_COMMANDS: usize = 3;

/// The audit cannot know how a worker is started, or how its data is checked.
const DRILL: &str = "fencedlock drill --help";

/// The options that would add something to a report.
#[derive(Clone, Copy)]
pub(super) struct Omitted {
    pub(super) sites: bool,
    pub(super) unread: bool,
}

/// The most useful commands, each with its purpose. `audit` is the command that repeats this audit.
pub(super) fn choose(
    result: &Assessment,
    locks: &[Listed<'_>],
    audit: &str,
    omitted: Omitted,
) -> Vec<(String, &'static str)> {
    let Some(worst) = unexcused(result).next() else {
        let list = omitted
            .unread
            .then(|| (format!("{audit} --list-unread"), "list what was not read"));
        return list.into_iter().collect();
    };

    let about = |found: &LocatedFinding| fix_command(result, found);
    let problem = unexcused(result)
        .find(|found| !is_undeclared(found.finding.rule) && !unread::is_summarized(found));
    let is_error = |found: &&LocatedFinding| found.finding.severity == Severity::Error;

    let mut open = locks
        .iter()
        .filter(|listed| listed.excuse.is_none())
        .peekable();
    let has_open = open.peek().is_some();
    let may_expire = open.clone().any(can_be_drilled);
    let write_baseline = format!("{audit} --write-baseline known.json");

    let candidates = [
        problem
            .filter(|found| {
                is_error(found) || *found.finding.rule == catalogue::LOCK_EXCLUDES_NOBODY
            })
            .map(about),
        may_expire.then(|| {
            (
                DRILL.to_owned(),
                "stall a worker, and see whether its data survives; any language or store",
            )
        }),
        open.find_map(|listed| Some((init(listed, &result.init_input)?, purpose_of_init(listed)))),
        has_open.then(|| {
            (
                format!("{audit} --scaffold"),
                "declare each lock, and choose its class",
            )
        }),
        problem.map(about),
        omitted
            .unread
            .then(|| (format!("{audit} --list-unread"), "list what was not read")),
        (has_open && omitted.sites)
            .then(|| (format!("{audit} --verbose"), "list every site and finding")),
        Some((
            format!("fencedlock audit --explain {}", worst.finding.rule.id),
            "explain the rule",
        )),
        Some((write_baseline.clone(), "accept these findings")),
        Some((
            format!("{audit} -o html=audit.html"),
            "write a page to share",
        )),
    ];

    // The drill is listed in addition to the usual number of commands.
    let limit = MAX_COMMANDS + usize::from(may_expire);
    let mut commands = first_distinct(candidates.into_iter().flatten(), limit);
    add_gate(&mut commands, &write_baseline, audit);

    commands
}

/// The command that shows how to fix a finding, with its purpose.
fn fix_command(result: &Assessment, found: &LocatedFinding) -> (String, &'static str) {
    let reason = result
        .locks
        .iter()
        .find(|lock| lock.id == found.object)
        .map(|lock| lock.judged.reason);

    (
        next_step::command(found, reason),
        "see how to fix the most severe finding",
    )
}

/// The first `limit` candidates with different commands.
fn first_distinct(
    candidates: impl Iterator<Item = (String, &'static str)>,
    limit: usize,
) -> Vec<(String, &'static str)> {
    let mut commands: Vec<(String, _)> = Vec::new();
    for candidate in candidates {
        if commands.len() < limit && commands.iter().all(|(command, _)| *command != candidate.0) {
            commands.push(candidate);
        }
    }
    commands
}

/// Adds the command that uses a baseline after the one that writes it.
fn add_gate(commands: &mut Vec<(String, &'static str)>, write_baseline: &str, audit: &str) {
    if let Some(index) = commands
        .iter()
        .position(|(command, _)| command == write_baseline)
    {
        let gate = format!("{audit} --baseline known.json");
        commands.insert(index + 1, (gate, "then fail only on new ones"));
    }
}

/// Whether the user's own code takes the lock, and a stall can lose it.
fn can_be_drilled(listed: &Listed<'_>) -> bool {
    !listed.lock.sites.is_empty()
        && !matches!(
            listed.fenceable,
            Fenceable::NotNeeded | Fenceable::ByApiServer
        )
}

/// A fence can harm a worker that is safe without one, and does less than a conditional update on a lock's row.
fn purpose_of_init(listed: &Listed<'_>) -> &'static str {
    if listed
        .lock
        .detected
        .first()
        .is_some_and(|found| &*found.place.file == "-")
    {
        "with the same standard input, fence the first lock that init supports"
    } else if listed.lock.sites.iter().any(|site| site.api.is_row()) {
        "if the drill fails and no conditional update fits, fence the first lock that init supports"
    } else if can_be_drilled(listed) {
        "if the drill fails, fence the first lock that init supports"
    } else {
        "fence the first lock that init supports"
    }
}

/// The command that generates the files which fence a lock.
fn init(
    Listed {
        lock,
        fenceable,
        controller,
        ..
    }: &Listed<'_>,
    input: &InitInput,
) -> Option<String> {
    if !matches!(fenceable, Fenceable::Yes(_) | Fenceable::ByApiServer) || controller.is_some() {
        return None;
    }

    let workload = lock
        .detected
        .first()
        .map(|found| (&found.object, &found.place));
    let mut sites = lock.sites.iter();
    if let Some(command) = sites.find_map(|site| input.for_site(site, workload)) {
        return Some(command);
    }

    let found = lock.detected.first()?;
    let is_supported = init_command::accepts(&found.object)
        && matches!(
            found.form,
            LockMechanism::Election { .. } | LockMechanism::Single(_)
        );

    let database = if *fenceable == Fenceable::Yes(GuardedDatabase::MySql) {
        " --database-type MySQL"
    } else {
        ""
    };
    is_supported.then(|| input.for_workload(&found.object, &found.place) + database)
}
