//! Renders the overview page: the headline, the problems, then each lock.

use std::collections::{BTreeSet, HashMap};

use fencedlock_catalog::findings::{
    AuditFinding,
    object::{LocatedFinding, ObjectId},
};
use fencedlock_core::{
    api::{OwnerGrant, Verdict},
    util::text::plural,
};
use k8s_openapi::jiff::Timestamp;
use maud::{Markup, html};

use super::{
    document::{self, PageMode},
    filter::Filter,
    findings, form,
    html::{isolated, text, utc},
    lock::{self, PageContext},
    overview::{PageSection, headline},
};
use crate::{
    assess::{
        coverage::Coverages,
        input::{Assessment, EvaluatedLock},
    },
    rules::lock::is_verdict_rule,
};

/// The maximum number of locks, and of findings per category, on one served page.
const PAGE_SIZE: usize = 200;

/// Renders the page for an audit result. Ages are relative to `now`.
pub fn render(
    assessment: &Assessment,
    coverages: &Coverages,
    now: Timestamp,
    filter: &Filter,
    mode: PageMode,
) -> String {
    let (summary, is_problem) = headline(assessment);
    // Put the scope first, so that narrow browser tabs for different clusters can be distinguished.
    let title =
        assessment.scope.as_ref().map_or_else(|| summary.clone(), |scope| format!("{scope}: {summary}"));
    let header = html! {
        div id="said" {
            @if is_problem { h1.bad { "✕ " (summary) } } @else { h1 { (summary) } }
            p {
                @if let Some(scope) = &assessment.scope { (isolated(scope)) ": " }
                (plural(assessment.locks.len(), "declared lock")) ", "
                (assessment.unclassified.len()) " undeclared. As of " (utc(now)) " UTC"
            }
            @for warning in &assessment.unread { p.bad dir="auto" { (text(warning)) } }
        }
        (form::render(filter, &namespaces(assessment)))
    };
    let content = content(assessment, filter, &PageContext { coverages, now, mode });
    document::render(&title, mode, &header, &content).into_string()
}

fn namespaces(assessment: &Assessment) -> BTreeSet<&str> {
    let locks = assessment.locks.iter().map(|lock| &*lock.id.namespace);
    locks.chain(assessment.findings.iter().map(|finding| &*finding.object.namespace)).collect()
}

fn content(assessment: &Assessment, filter: &Filter, context: &PageContext<'_>) -> Markup {
    let mut locks: Vec<_> = assessment.locks.iter().filter(|lock| filter.matches_lock(lock)).collect();
    locks.sort_unstable_by_key(|&lock| {
        (PageSection::for_lock(lock), lock.judged.verdict != Verdict::Violated, &lock.id)
    });
    let (offset, limit) = match context.mode {
        PageMode::Served => (filter.page.saturating_mul(PAGE_SIZE), PAGE_SIZE),
        PageMode::File => (0, usize::MAX),
    };
    let (verdict_findings, other_findings) = partition_findings(assessment, filter);
    html! {
        @for section in [PageSection::Unprotected, PageSection::Unproven, PageSection::Other] {
            @if section == PageSection::Other && offset == 0 {
                (findings::render(&other_findings, limit, context.coverages, context.now))
            }
            @let in_section = |lock: &&&EvaluatedLock| PageSection::for_lock(lock) == section;
            @let count = locks.iter().filter(in_section).count();
            @let visible = locks.iter().skip(offset).take(limit).filter(in_section).collect::<Vec<_>>();
            @if !visible.is_empty() {
                section {
                    h2 { (section_title(section, count == locks.len())) " " span.count { (count) } }
                    @if section == PageSection::Other {
                        (lock::column_headings())
                        @for lock in visible { (lock::row(lock, context)) "\n" }
                    } @else {
                        @for lock in visible {
                            (lock::card(lock, verdict_findings.get(&lock.id).copied(), context)) "\n"
                        }
                    }
                }
            }
        }
        (super::possible::render(&context.coverages.possible_locks))
        @if locks.is_empty() && filter.is_set() { p { "No lock matches this filter." } }
        @if locks.len() > limit { (pagination(filter, locks.len(), offset)) }
    }
}

const fn section_title(section: PageSection, is_only_section: bool) -> &'static str {
    match section {
        PageSection::Unprotected => "Unprotected critical locks",
        PageSection::Unproven => "Unproven critical locks",
        PageSection::Other if is_only_section => "Locks",
        PageSection::Other => "Other locks",
    }
}

/// Splits the findings into those that repeat a non-compliant lock's verdict, keyed by lock, and the other
/// unsuppressed ones that match the filter.
fn partition_findings<'a>(
    assessment: &'a Assessment,
    filter: &Filter,
) -> (HashMap<&'a ObjectId, &'a LocatedFinding>, Vec<&'a LocatedFinding>) {
    let mut unmatched: HashMap<_, _> = assessment
        .locks
        .iter()
        .filter(|lock| PageSection::for_lock(lock) != PageSection::Other)
        .map(|lock| (&lock.id, lock))
        .collect();
    let mut by_lock = HashMap::new();
    let mut others = Vec::new();
    for located in &assessment.findings {
        let LocatedFinding { object, finding, .. } = located;
        let is_cause = unmatched.get(object).is_some_and(|lock| is_cause_of_verdict(lock, finding));
        // A verdict describes only its first cause.
        let lock = if is_cause { unmatched.remove(object) } else { None };
        // A card shows the verdict's message, so a finding that adds advice or an environment stays in the list.
        if lock.is_some_and(|lock| finding.message.len() <= lock.judged.message.len()) {
            by_lock.insert(object, located);
        } else if located.excused.is_none() && filter.matches_finding(object, &finding.message) {
            others.push(located);
        }
    }
    (by_lock, others)
}

fn is_cause_of_verdict(lock: &EvaluatedLock, finding: &AuditFinding) -> bool {
    if !is_verdict_rule(&lock.judged, finding.rule) {
        return false;
    }
    let boundary = lock.boundaries.iter().find(|boundary| *boundary.name == *finding.about);
    match boundary.and_then(|boundary| boundary.judged) {
        // One rule covers most reasons for a missing proof. A stopped owner takes precedence over all of them.
        Some((_, _, reason)) if lock.judged.verdict == Verdict::Unproven => {
            let owner = lock.ownership.as_ref().and_then(|ownership| ownership.owner.as_ref());
            let is_stopped =
                owner.is_some_and(|owner| matches!(owner.grant, OwnerGrant::Blocked | OwnerGrant::Revoked));
            reason == lock.judged.reason && !is_stopped
        }
        // A missing class takes precedence over other invalid fields, and has a rule of its own.
        _ => lock.class.is_some() || matches!(finding.about.as_str(), "spec" | "spec.class"),
    }
}

fn pagination(filter: &Filter, total: usize, offset: usize) -> Markup {
    let link = |page| format!("?{}", Filter { page, ..filter.clone() }.to_query());
    let last = offset.saturating_add(PAGE_SIZE).min(total);
    html! {
        nav aria-label="Pagination" {
            @if offset > 0 { a href=(link(filter.page - 1)) { "Previous" } " " }
            "Locks " (offset.saturating_add(1).min(last)) " to " (last) " of " (total)
            @if last < total { " " a href=(link(filter.page + 1)) { "Next" } }
        }
    }
}
