//! The list of the locks that no FencedLock declares, and the advice for them.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use fencedlock_catalog::{
    findings::object::{FindingExemption, SourceLocation},
    systems::Risk,
};
use fencedlock_core::{
    api::TokenKind,
    util::text::{and_more, plural, shorten},
};

use crate::{
    assess::{coverage::Coverages, survey::Survey, verdicts::Assessment},
    inventory::{LockMechanism, UndeclaredLock, is_undeclared},
};

pub(super) const HEADER: [&str; 5] = ["UNDECLARED LOCK", "TYPE", "RISK", "USED BY", "AT"];

/// The maximum length of a lock's name. The finding has all of it.
const MAX_NAME_LEN: usize = 60;

/// An undeclared lock in the report.
pub(super) struct Listed<'a> {
    pub(super) lock: UndeclaredLock<'a>,
    /// The reason why none of its findings counts.
    pub(super) excuse: Option<&'static str>,
}

/// The undeclared locks by danger, with the suppressed ones and those in the baseline last.
pub(super) fn list<'a>(result: &'a Assessment, coverages: &Coverages, survey: &'a Survey) -> Vec<Listed<'a>> {
    let mut excuses: HashMap<_, Option<&str>> = HashMap::new();
    for found in result.findings.iter().filter(|found| is_undeclared(found.finding.rule)) {
        let excuse = found.excused.as_ref().map(|excuse| match excuse {
            FindingExemption::Suppressed { .. } => "suppressed",
            FindingExemption::Known => "baseline",
        });
        let entry = excuses
            .entry((&found.place, Some(&found.object).filter(|id| !id.kind.is_empty())))
            .or_insert(excuse);
        *entry = entry.and(excuse);
    }
    let listed = |lock: UndeclaredLock<'a>| {
        let sites = lock.sites.iter().map(|site| (&site.place, None));
        let keys = sites.chain(lock.detected.iter().map(|found| (&found.place, Some(&found.object))));
        let excuse = keys.map(|key| excuses.get(&key).copied().unwrap_or(Some("rule off"))).min().flatten();
        Listed { lock, excuse }
    };
    let mut locks: Vec<_> = UndeclaredLock::all(&result.unclassified, &survey.sites, &coverages.transitions)
        .into_iter()
        .map(listed)
        .collect();
    locks.sort_by_key(|listed| listed.excuse.is_some());
    locks
}

/// The word for a risk in the table, and its explanation.
pub(super) const fn describe(risk: Risk) -> (&'static str, &'static str) {
    match risk {
        Risk::Expires => {
            ("expires", "the lock can expire while its holder still writes, and the next holder then starts")
        }
        Risk::Renewed => {
            ("pause", "a holder that pauses for too long loses the lock, and writes again when it resumes")
        }
        Risk::Unknown => {
            ("unknown", "the input does not show how the lock ends, so assume that it can expire")
        }
        Risk::Session => {
            ("session", "the lock ends with its connection, while the holder can still write on another one")
        }
        Risk::NoExpiry => (
            "no expiry",
            "the lock outlives a crashed holder, and is lost in a failover or when it is deleted",
        ),
        Risk::Singleton => (
            "one pod",
            "Kubernetes can run a second pod after an eviction, a forced deletion or a node failure",
        ),
        Risk::Transaction => {
            ("transaction", "the lock ends with its transaction, whose writes need no fence")
        }
    }
}

/// One row for a lock and, with `verbose`, one for each of its other sites and workloads.
pub(super) fn rows(Listed { lock, excuse }: &Listed<'_>, verbose: bool) -> Vec<Vec<String>> {
    let at = |place: &SourceLocation| {
        if place.line == 0 { String::new() } else { format!("{}:{}", place.file, place.line) }
    };
    let mut uses: Vec<_> =
        lock.sites.iter().map(|site| (site.function.clone().unwrap_or_default(), at(&site.place))).collect();
    uses.extend(lock.detected.iter().map(|found| (found.object.to_string(), at(&found.place))));
    uses.dedup();
    let name = lock.name().unwrap_or_else(|| if lock.store().is_some() { "?" } else { "-" }.to_owned());
    let notes =
        lock.transitions.map(|count| plural(usize::try_from(count).unwrap_or(usize::MAX), "handover"));
    let risk: Vec<_> =
        [Some(describe(lock.risk()).0), notes.as_deref(), *excuse].into_iter().flatten().collect();
    let mut head = [shorten(&name, MAX_NAME_LEN), lock.kind(), risk.join(", ")];
    if !verbose {
        let workload = lock.detected.first().map(|found| found.object.to_string());
        let more = and_more(uses.len() - 1);
        uses.truncate(1);
        uses[0] = (workload.unwrap_or_else(|| uses[0].0.clone()), format!("{}{more}", uses[0].1));
    }
    uses.into_iter()
        .map(|(user, at)| std::mem::take(&mut head).into_iter().chain([user, at]).collect())
        .collect()
}

/// The explanation of each risk and each way to fence that the open locks need, once each.
pub(super) fn advice(locks: &[Listed<'_>], survey: &Survey) -> Vec<String> {
    let open: Vec<_> =
        locks.iter().filter(|listed| listed.excuse.is_none()).map(|listed| &listed.lock).collect();
    let risks: BTreeSet<_> = open.iter().map(|lock| lock.risk()).collect();
    let mut lines: Vec<_> =
        risks.into_iter().map(describe).map(|(word, why)| format!("{word}: {why}")).collect();
    let mut fixes: BTreeMap<String, (usize, BTreeSet<String>)> = BTreeMap::new();
    for (rank, lock) in open.iter().enumerate().filter(|(_, lock)| lock.risk() != Risk::Transaction) {
        let token =
            lock.sites.first().map(|site| site.api.token).or_else(|| match lock.detected.first()?.form {
                LockMechanism::Elsewhere { token, .. } => Some(token),
                _ => None,
            });
        let (fix, kind) = match lock.store() {
            Some(store) => {
                (survey.stores.how_to_fence(store, token.unwrap_or(TokenKind::None), lock.risk()), store)
            }
            None => {
                ("run the command under a Lease (fencedlock init generates the files)".to_owned(), "one pod")
            }
        };
        fixes.entry(fix).or_insert_with(|| (rank, BTreeSet::new())).1.insert(kind.to_owned());
    }
    let has_fixes = !fixes.is_empty();
    let mut fixes: Vec<_> = fixes.into_iter().collect();
    fixes.sort_by_key(|(_, (rank, _))| *rank);
    lines.extend(fixes.into_iter().map(|(fix, (_, kinds))| {
        format!("To fence a critical lock ({}), {fix}", Vec::from_iter(kinds).join(", "))
    }));
    lines.extend(survey.stores.external_advice().filter(|_| has_fixes).map(str::to_owned));
    let helpers = open.iter().flat_map(|lock| &lock.sites).filter_map(|site| {
        Some(format!("{{call: {}, lock: {}}}", site.helper_without_callers.as_ref()?, site.api.store))
    });
    let helpers = Vec::from_iter(helpers.collect::<BTreeSet<_>>());
    if !helpers.is_empty() {
        lines.push(format!(
            "No caller of a lock helper was found. Add the name under which it is called to .fencedlock.yaml, as in \
             wrappers: [{}]",
            helpers.join(", ")
        ));
    }
    lines
}
