//! Lists and renders the locks without a class: those that the audit finds, and the operator's entries. A lock
//! that both know appears once.

use std::collections::{HashMap, HashSet};

use fencedlock_catalog::findings::object::{LocatedFinding, SourceLocation};
use fencedlock_core::api::{LockClass, Reason, Verdict};
use maud::{Markup, html};

use super::{
    filter::Facets,
    findings::copyable_command,
    html::{isolated, text},
    lock::PageContext,
    problems,
    protection::Protection,
};
use crate::{
    assess::{assessment::Assessment, discovered::DiscoveredLock},
    inventory::{UndeclaredLock, is_undeclared},
    next_step,
};

/// A lock that no declaration covers.
#[derive(Default)]
pub(crate) struct UnclassifiedLock<'a> {
    /// Empty for a lock in source code.
    pub(super) namespace: &'a str,
    name: String,
    team: Option<&'a str>,
    /// The store, the library or the kind of object that shows the lock.
    kind: String,
    /// The workloads and the calls.
    users: Vec<String>,
    /// The reason why its findings do not count.
    excuse: Option<&'static str>,
    pub(super) findings: Vec<&'a LocatedFinding>,
    pub(super) entry: Option<&'a DiscoveredLock>,
}

/// The findings about undeclared locks, by place, name of the object and subject. A call has no object.
type Findings<'a> = HashMap<(&'a SourceLocation, Option<&'a str>, String), Vec<&'a LocatedFinding>>;

impl<'a> UnclassifiedLock<'a> {
    /// Merges the audit's undeclared locks, each with its excuse, and the operator's entries.
    pub(crate) fn all(
        assessment: &'a Assessment,
        undeclared: impl Iterator<Item = (UndeclaredLock<'a>, Option<&'static str>)>,
    ) -> Vec<Self> {
        let mut findings = Findings::new();
        for found in assessment
            .findings
            .iter()
            .filter(|found| is_undeclared(found.finding.rule))
        {
            let object = (!found.object.kind.is_empty()).then_some(&*found.object.name);
            findings
                .entry((&found.place, object, found.finding.about.clone()))
                .or_default()
                .push(found);
        }
        let entries: HashMap<_, _> = assessment
            .discovered
            .iter()
            .map(|entry| (format!("{}/{}", entry.id.namespace, entry.shown_by), entry))
            .collect();

        let mut locks: Vec<_> = undeclared
            .map(|(lock, excuse)| Self {
                excuse,
                findings: findings_of(&lock, &findings),
                entry: entry_keys(&lock).find_map(|key| entries.get(&key).copied()),
                ..Self::detected(&lock, &assessment.team_label)
            })
            .collect();

        let merged: HashSet<_> = locks
            .iter()
            .filter_map(|lock| Some(&lock.entry?.id))
            .collect();
        let others = assessment
            .discovered
            .iter()
            .filter(|entry| !merged.contains(&entry.id));
        locks.extend(others.map(Self::discovered));

        locks.sort_by_key(|lock| !lock.was_critical());
        locks
    }

    fn detected(lock: &UndeclaredLock<'a>, team_label: &str) -> Self {
        let namespace = lock
            .detected
            .first()
            .map_or("", |found| &*found.object.namespace);
        let objects = lock
            .detected
            .iter()
            .map(|found| format!("{}/{}", found.object.kind, found.object.name));
        let calls = lock
            .sites
            .iter()
            .map(|site| format!("{}:{}", site.place.file, site.place.line));
        let mut users: Vec<_> = objects.chain(calls).collect();
        users.dedup();

        let of_object = || {
            lock.detected
                .first()
                .map(|found| format!("{namespace}/{}", found.object.name))
        };
        Self {
            namespace,
            name: lock
                .name()
                .or_else(of_object)
                .unwrap_or_else(|| "unnamed lock".to_owned()),
            team: lock.label(team_label),
            kind: lock.kind(),
            users,
            ..Self::default()
        }
    }

    fn discovered(entry: &'a DiscoveredLock) -> Self {
        let (kind, name) = entry
            .shown_by
            .split_once('/')
            .unwrap_or(("", &entry.shown_by));
        Self {
            namespace: &entry.id.namespace,
            name: format!("{}/{name}", entry.id.namespace),
            kind: kind.to_owned(),
            users: vec![entry.shown_by.clone()],
            entry: Some(entry),
            ..Self::default()
        }
    }

    /// Whether it had a critical declaration, which was deleted while its workload runs.
    pub(super) fn was_critical(&self) -> bool {
        let mut problems = self.entry.iter().flat_map(|entry| &entry.problems);
        problems.any(|problem| problem.reason == Reason::CriticalLockDeleted)
    }

    pub(super) const fn facets(&self) -> Facets<'_> {
        Facets {
            namespace: self.namespace,
            protection: Some(Protection::Unclassified),
            class: Some(LockClass::Unclassified),
            verdict: Some(Verdict::Unclassified),
        }
    }

    /// Renders the lock as an expandable row.
    pub(super) fn row(&self, context: &PageContext) -> Markup {
        let first_user = self.users.first().map_or("", String::as_str);
        let id = text(format_args!("unclassified:{}:{first_user}", self.name));
        let protection = Protection::Unclassified;

        html! {
            details class={ "lock row " (protection.key()) } id=(id) open[context.is_short || self.was_critical()]
                data-n=(text(self.namespace)) data-c="Unclassified" data-v="Unclassified" data-p=(protection.key()) {
                summary.facts { (self.summary()) }
                (self.description(context))
            }
        }
    }

    fn summary(&self) -> Markup {
        let team = self.team.or_else(|| self.entry?.team.as_deref());
        let workload = self.entry.and_then(|entry| entry.workload.as_ref());
        let users = self
            .users
            .iter()
            .chain(workload.filter(|workload| !self.users.contains(workload)));

        html! {
            span.badge.icon { (Protection::Unclassified.label()) } " "
            span.name {
                b { (isolated(&self.name)) } " "
                small {
                    @if let Some(team) = team { "Team " (isolated(team)) " · " }
                    (isolated(&self.kind))
                    @if let Some(excuse) = self.excuse { " · " (excuse) }
                }
            }
            " "
            span { @for user in users { span.b { (isolated(user)) } " " } }
            span { @if let Some(entry) = self.entry { (isolated(&entry.id.name)) } } " "
        }
    }

    fn description(&self, context: &PageContext) -> Markup {
        html! {
            @for LocatedFinding { finding, object, place, .. } in &self.findings {
                p dir="auto" {
                    b class=(finding.severity) { (finding.severity) } " "
                    @if !object.kind.is_empty() { (isolated(object)) ": " }
                    (text(&finding.message)) " "
                    @if !place.file.is_empty() { small { (isolated(&place.file)) ":" (place.line) } " " }
                }
            }
            @if let Some(entry) = self.entry {
                (problems::list(&entry.id, &entry.problems, context.now))
            } @else if let Some(first) = self.findings.first() {
                (problems::labelled("Next step", &copyable_command(&next_step::command(first, None))))
            }
        }
    }
}

fn findings_of<'a>(lock: &UndeclaredLock<'a>, findings: &Findings<'a>) -> Vec<&'a LocatedFinding> {
    let objects = lock
        .detected
        .iter()
        .map(|found| (found, Some(&*found.object.name)));
    let of_objects = objects.flat_map(|(found, name)| {
        let same = findings.get(&(&found.place, name, found.finding().about));
        same.into_iter()
            .flatten()
            .filter(|located| located.object == found.object)
    });
    let of_calls = lock
        .sites
        .iter()
        .filter_map(|site| findings.get(&(&site.place, None, site.id.clone())));

    of_objects.chain(of_calls.flatten()).copied().collect()
}

/// The objects for which the operator may list a lock, as `NAMESPACE/KIND/NAME`. It lists an election as its Lease.
fn entry_keys(lock: &UndeclaredLock<'_>) -> impl Iterator<Item = String> {
    let lease = lock.name().filter(|_| lock.store() == Some("Lease"));
    let objects = lock.detected.iter().map(|found| {
        format!(
            "{}/{}/{}",
            found.object.namespace, found.object.kind, found.object.name
        )
    });
    lease
        .map(|name| name.replacen('/', "/Lease/", 1))
        .into_iter()
        .chain(objects)
}

/// Renders the explanation and the column headings that precede the rows.
pub(super) fn introduction(has_entries: bool) -> Markup {
    html! {
        p.why {
            "These locks are undeclared: no FencedLock says what two owners would do, so nothing fences them. "
            "Give each a class: " code { "CorrectnessCritical" } " if two owners could corrupt data, or else "
            code { "EfficiencyOnly" } "."
            @if has_entries { " The operator lists them as FencedLocks without a class." }
        }
        p.head aria-hidden="true" {
            @for heading in ["Protection", "Lock", "Found in"] { span { (heading) } }
            @if has_entries { span { "FencedLock" } }
        }
    }
}
