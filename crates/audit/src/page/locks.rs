//! Renders the overview page: the headline and the counts, the problems, then each lock.

use std::collections::BTreeSet;

use fencedlock_catalog::findings::object::LocatedFinding;
use fencedlock_core::{api::Verdict, util::text::plural};
use k8s_openapi::jiff::Timestamp;
use maud::{Markup, html};

use super::{
    counts,
    document::{self, PageMode},
    filter::Filter,
    findings::{self, Subjects},
    form,
    html::{isolated, text, utc},
    lock::{self, PageContext},
    overview::{PageSection, Tone, headline},
    view::{self, LockView},
};
use crate::{assess::assessment::Assessment, inventory::is_undeclared};

/// Up to this number of locks, their timelines start expanded.
const SHORT_PAGE: usize = 5;

/// The maximum number of locks, and of findings per category, on one served page.
const PAGE_SIZE: usize = 200;

/// Renders the page for an audit result. Ages are relative to `now`.
pub fn render(assessment: &Assessment, now: Timestamp, filter: &Filter, mode: PageMode) -> String {
    let (mut locks, mut other_findings) = view::join(assessment);

    let (summary, tone) = headline(assessment, &locks);
    // Put the scope first, so that narrow browser tabs for different clusters can be distinguished.
    let title = assessment
        .scope
        .as_ref()
        .map_or_else(|| summary.clone(), |scope| format!("{scope}: {summary}"));

    let header = html! {
        div id="said" data-stale[assessment.is_old] {
            @match tone {
                Tone::Bad => { h1.icon.unprotected { (summary) } }
                Tone::Neutral => { h1 { (summary) } }
                Tone::Good => { h1.icon.protected { (summary) } }
            }
            p {
                @if let Some(scope) = &assessment.scope { (isolated(scope)) ": " }
                (plural(assessment.locks.len(), "declared lock")) ", "
                (undeclared_count(assessment)) " undeclared. As of " (utc(now)) " UTC"
            }
            @for warning in &assessment.unread { p.notice dir="auto" { (text(warning)) } }
            (counts::render(&locks, mode))
        }
        (form::render(filter, &namespaces(assessment)))
    };

    locks.retain(|view| filter.matches_lock(view));
    locks.sort_by_cached_key(|view| {
        let lock = view.lock;
        (
            PageSection::for_lock(view),
            view.protection,
            lock.judged.verdict != Verdict::Violated,
            &lock.id,
        )
    });

    other_findings
        .retain(|located| filter.matches_finding(&located.object, &located.finding.message));

    let context = PageContext {
        now,
        mode,
        is_short: locks.len() <= SHORT_PAGE,
    };
    let body = content(&locks, &other_findings, assessment, filter, &context);
    document::render(&title, mode, &header, &body).into_string()
}

/// Locks in source code appear only as findings, and a lock whose rule is turned off has none.
fn undeclared_count(assessment: &Assessment) -> usize {
    let reported = assessment
        .findings
        .iter()
        .filter(|located| is_undeclared(located.finding.rule));
    reported.count().max(assessment.unclassified.len())
}

fn namespaces(assessment: &Assessment) -> BTreeSet<&str> {
    let locks = assessment.locks.iter().map(|lock| &*lock.id.namespace);
    locks
        .chain(
            assessment
                .findings
                .iter()
                .map(|finding| &*finding.object.namespace),
        )
        .collect()
}

fn content(
    locks: &[LockView<'_>],
    other_findings: &[&LocatedFinding],
    assessment: &Assessment,
    filter: &Filter,
    context: &PageContext,
) -> Markup {
    let (offset, limit) = match context.mode {
        PageMode::Served => (filter.page.saturating_mul(PAGE_SIZE), PAGE_SIZE),
        PageMode::File => (0, usize::MAX),
    };

    html! {
        @for section in PageSection::ALL {
            @if section == PageSection::Other && offset == 0 {
                (findings::render(other_findings, &Subjects::of(assessment), limit, context.now))
            }
            @let in_section = |view: &&LockView<'_>| PageSection::for_lock(view) == section;
            @let count = locks.iter().filter(in_section).count();
            @let visible = locks.iter().skip(offset).take(limit).filter(in_section).collect::<Vec<_>>();
            @if !visible.is_empty() {
                section {
                    h2 { (section_title(section, count == locks.len())) " " span.count { (count) } }
                    @if section == PageSection::Other {
                        (lock::column_headings(visible.iter().any(|view| view.lock.ownership.is_some())))
                        @for view in visible { (lock::row(view, context)) "\n" }
                    } @else {
                        @for view in visible { (lock::card(view, context)) "\n" }
                    }
                }
            }
        }
        (super::possible::render(&assessment.source.possible))
        @if locks.is_empty() && filter.is_set() { p { "No lock matches this filter." } }
        @if locks.len() > limit { (pagination(filter, locks.len(), offset)) }
    }
}

const fn section_title(section: PageSection, is_only_section: bool) -> &'static str {
    match section {
        PageSection::Stopped => "Blocked or locked-out work",
        PageSection::Unprotected => "Unprotected critical locks",
        PageSection::Unproven => "Unproven critical locks",
        PageSection::Faulty => "Locks with other problems",
        PageSection::Other if is_only_section => "Locks",
        PageSection::Other => "Other locks",
    }
}

fn pagination(filter: &Filter, total: usize, offset: usize) -> Markup {
    let link = |page| {
        format!(
            "?{}",
            Filter {
                page,
                ..filter.clone()
            }
            .to_query()
        )
    };

    let last = offset.saturating_add(PAGE_SIZE).min(total);
    html! {
        nav aria-label="Pagination" {
            @if offset > 0 { a href=(link(filter.page - 1)) { "Previous" } " " }
            "Locks " (offset.saturating_add(1).min(last)) " to " (last) " of " (total)
            @if last < total { " " a href=(link(filter.page + 1)) { "Next" } }
        }
    }
}
