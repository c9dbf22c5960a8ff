//! Renders the overview page: the headline and the counts, the problems, then each lock.

use std::{
    collections::{BTreeSet, HashSet},
    ptr,
};

use fencedlock_catalog::findings::object::LocatedFinding;
use fencedlock_core::api::Verdict;
use k8s_openapi::jiff::Timestamp;
use maud::{Markup, html};

use super::{
    counts,
    document::{self, PageMode},
    filter::{Facets, Filter},
    findings::{self, Subjects},
    form,
    header::{self, Summary},
    lock::{self, PageContext},
    overview::{PageSection, headline},
    possible,
    unclassified::{self, UnclassifiedLock},
    view::{self, LockView},
};
use crate::assess::assessment::Assessment;

/// Up to this number of locks, their timelines start expanded.
const SHORT_PAGE: usize = 5;

/// The maximum number of locks, and of findings per category, on one served page.
const PAGE_SIZE: usize = 200;

/// A lock of either kind in the page's list.
#[derive(Clone, Copy)]
enum Listed<'a> {
    Declared(&'a LockView<'a>),
    Unclassified(&'a UnclassifiedLock<'a>),
}

impl<'a> Listed<'a> {
    fn section(self) -> PageSection {
        match self {
            Self::Declared(view) => PageSection::for_lock(view),
            Self::Unclassified(_) => PageSection::Unclassified,
        }
    }

    fn facets(self) -> Facets<'a> {
        match self {
            Self::Declared(view) => lock::facets(view),
            Self::Unclassified(lock) => lock.facets(),
        }
    }

    fn searched(self, context: &PageContext) -> Markup {
        match self {
            Self::Declared(view) => lock::searched(view, context),
            Self::Unclassified(lock) => lock.row(context),
        }
    }

    fn render(self, context: &PageContext) -> Markup {
        match self {
            Self::Declared(view) if self.section() == PageSection::Other => {
                lock::row(view, context)
            }
            Self::Declared(view) => lock::card(view, context),
            Self::Unclassified(lock) => lock.row(context),
        }
    }
}

/// Renders the page for an audit result. Ages are relative to `now`.
pub(crate) fn render(
    assessment: &Assessment,
    summary: &Summary<'_>,
    now: Timestamp,
    filter: &Filter,
    mode: PageMode,
) -> String {
    let (mut views, mut other_findings) = view::join(assessment);
    views.sort_by_key(|view| {
        (
            view.protection,
            view.lock.judged.verdict != Verdict::Violated,
            &view.lock.id,
        )
    });
    let declared = views.iter().map(Listed::Declared);
    let mut locks: Vec<_> = declared
        .chain(summary.unclassified.iter().map(Listed::Unclassified))
        .collect();
    locks.sort_by_cached_key(|lock| lock.section());

    let headline = headline(assessment, &views, &summary.unclassified);
    // Put the scope first, so that narrow browser tabs for different clusters can be distinguished.
    let title = assessment.scope.as_ref().map_or_else(
        || headline.text.clone(),
        |scope| format!("{scope}: {}", headline.text),
    );

    let badges = locks
        .iter()
        .filter_map(|lock| lock.facets().protection.zip(lock.facets().verdict));
    let tiles = counts::render(badges, filter, mode);
    let header = html! {
        (header::render(assessment, summary, &headline, &tiles, now, mode))
        (form::render(filter, &namespaces(&locks, &other_findings)))
    };

    let mut context = PageContext {
        now,
        mode,
        is_short: false,
    };
    locks.retain(|lock| filter.matches(lock.facets(), || lock.searched(&context)));
    context.is_short = locks.len() <= SHORT_PAGE;

    let subjects = Subjects::of(assessment);
    let of_unclassified = summary.unclassified.iter().flat_map(|lock| &lock.findings);
    let shown: HashSet<_> = of_unclassified.map(|found| ptr::from_ref(*found)).collect();
    other_findings.retain(|found| {
        let facets = Facets {
            namespace: &found.object.namespace,
            ..Facets::default()
        };
        !shown.contains(&ptr::from_ref(*found))
            && filter.matches(facets, || findings::content(found, &subjects, now))
    });

    let body = html! {
        (content(&locks, &other_findings, &subjects, filter, &context))
        (possible::render(&assessment.source.possible))
    };
    document::render(&title, mode, &header, &body).into_string()
}

fn namespaces<'a>(locks: &[Listed<'a>], findings: &[&'a LocatedFinding]) -> BTreeSet<&'a str> {
    let of_locks = locks.iter().map(|lock| lock.facets().namespace);
    of_locks
        .chain(findings.iter().map(|finding| &*finding.object.namespace))
        .collect()
}

fn content(
    locks: &[Listed<'_>],
    other_findings: &[&LocatedFinding],
    subjects: &Subjects<'_>,
    filter: &Filter,
    context: &PageContext,
) -> Markup {
    let limit = match context.mode {
        PageMode::Served => PAGE_SIZE,
        PageMode::File => usize::MAX,
    };
    // The list may have shrunk since the user turned to this page.
    let page = filter.page.min(locks.len().saturating_sub(1) / limit);

    html! {
        @for section in PageSection::ALL {
            @if section == PageSection::Unclassified && page == 0 {
                (findings::render(other_findings, subjects, limit, context.now))
            }
            @let in_section = |lock: &&Listed<'_>| lock.section() == section;
            @let count = locks.iter().filter(in_section).count();
            @let visible = locks.iter().skip(page * limit).take(limit).filter(in_section).collect::<Vec<_>>();
            @if !visible.is_empty() {
                section {
                    h2 { (section_title(section, count == locks.len())) " " span.count { (count) } }
                    (introduction(section, &visible))
                    @for lock in visible { (lock.render(context)) "\n" }
                }
            }
        }
        @if locks.is_empty() && filter.is_set() { p { "No lock matches this filter." } }
        @if locks.len() > limit { (pagination(filter, page, locks.len())) }
    }
}

/// Renders what precedes the rows of a section. Its last column needs data from an operator.
fn introduction(section: PageSection, locks: &[&Listed<'_>]) -> Markup {
    let has_status = locks.iter().any(|lock| match lock {
        Listed::Declared(view) => view.lock.ownership.is_some(),
        Listed::Unclassified(lock) => lock.entry.is_some(),
    });

    match section {
        PageSection::Unclassified => unclassified::introduction(has_status),
        PageSection::Other => lock::column_headings(has_status),
        _ => Markup::default(),
    }
}

const fn section_title(section: PageSection, is_only_section: bool) -> &'static str {
    match section {
        PageSection::Stopped => "Blocked or locked-out work",
        PageSection::Unprotected => "Unprotected critical locks",
        PageSection::Unproven => "Unproven critical locks",
        PageSection::Faulty => "Locks with other problems",
        PageSection::Unclassified => "Unclassified locks",
        PageSection::Other if is_only_section => "Locks",
        PageSection::Other => "Other locks",
    }
}

fn pagination(filter: &Filter, page: usize, total: usize) -> Markup {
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

    let offset = page * PAGE_SIZE;
    let last = (offset + PAGE_SIZE).min(total);
    html! {
        nav aria-label="Pagination" {
            @if offset > 0 { a href=(link(page - 1)) { "Previous" } " " }
            "Locks " (offset + 1) " to " (last) " of " (total)
            @if last < total { " " a href=(link(page + 1)) { "Next" } }
        }
    }
}
