//! Renders one lock: a summary line, its problems, and expandable details of its owners and boundaries.

use std::collections::BTreeSet;

use fencedlock_core::{
    api::{BoundaryVerdict, Fenced, LockClass, OwnerGrant, Verdict},
    util::text::age,
};
use k8s_openapi::jiff::Timestamp;
use maud::{Markup, html};

use super::{
    boundaries,
    document::PageMode,
    filter::Facets,
    html::{isolated, owner_name, text},
    owners, problems,
    refusals::{self, Entry, Refusal},
    timeline::Timeline,
    view::LockView,
};
use crate::assess::{assessment::EvaluatedLock, details::EvaluatedBoundary};

/// Returns the display label of a lock class.
pub(super) const fn class_label(class: Option<LockClass>) -> &'static str {
    match class {
        Some(LockClass::CorrectnessCritical) => "Critical",
        Some(LockClass::EfficiencyOnly) => "Efficiency only",
        None | Some(LockClass::Unclassified) => "Unclassified",
    }
}

/// The inputs that all locks on a page share.
pub(super) struct PageContext {
    pub(super) now: Timestamp,
    pub(super) mode: PageMode,
    /// Whether the page has so few locks that their timelines start expanded.
    pub(super) is_short: bool,
}

/// What happened to a lock.
struct History<'a> {
    /// `None` without a recorded term, or if each key has an owner of its own.
    timeline: Option<Timeline<'a>>,
    totals: Vec<Refusal>,
    refusals: Vec<Entry<'a>>,
}

impl<'a> History<'a> {
    fn of(lock: &'a EvaluatedLock, context: &PageContext) -> Self {
        let totals = refusals::totals(&lock.boundaries);
        let ownership = lock.ownership.as_deref().filter(|_| !is_keyed(lock));
        let timeline = ownership
            .and_then(|ownership| Timeline::new(ownership, &lock.boundaries, &totals, context.now));
        Self {
            timeline,
            totals,
            refusals: refusals::recorded(lock),
        }
    }

    fn is_empty(&self) -> bool {
        self.timeline.is_none() && self.refusals.is_empty()
    }
}

/// The column headings of the lock rows. Cells are self-explanatory in layouts without columns.
pub(super) fn column_headings(has_owners: bool) -> Markup {
    html! {
        p.head aria-hidden="true" {
            @for heading in ["Protection", "Lock", "Write boundaries"] { span { (heading) } }
            @if has_owners { span { "Owner" } span { "Timeline" } }
        }
    }
}

/// The namespace, class and verdict, for the data attributes that the script filters by.
fn filter_keys(lock: &EvaluatedLock) -> [String; 3] {
    let class = lock.class.map_or_default(|class| format!("{class:?}"));
    [
        text(&lock.id.namespace),
        class,
        format!("{:?}", lock.judged.verdict),
    ]
}

pub(super) fn facets<'a>(view: &LockView<'a>) -> Facets<'a> {
    Facets {
        namespace: &view.lock.id.namespace,
        protection: Some(view.protection),
        class: view.lock.class,
        verdict: Some(view.lock.judged.verdict),
    }
}

/// The content that the search covers.
pub(super) fn searched(view: &LockView<'_>, context: &PageContext) -> Markup {
    let history = History::of(view.lock, context);
    html! { (summary(view, &history, context)) " " (description(view, context)) " " (search_terms(view.lock)) }
}

/// The names in a lock's details. The search skips the rest, whose labels are the same for every lock.
fn search_terms(lock: &EvaluatedLock) -> String {
    let mut terms = BTreeSet::from([lock.judged.reason.as_str().to_owned()]);
    if let Some(ownership) = &lock.ownership {
        terms.extend(
            ownership
                .owner
                .iter()
                .filter_map(|owner| owner.holder.clone()),
        );
        terms.extend(ownership.terms.iter().filter_map(|term| term.owner.clone()));
    }

    for boundary in &lock.boundaries {
        let coverage = boundary
            .coverage
            .iter()
            .flat_map(|coverage| coverage.rows());
        terms.extend(coverage.map(|(_, value)| value));
        terms.extend(boundary.store());
        terms.extend(
            boundary
                .refusals
                .iter()
                .flat_map(|group| group.logins.clone()),
        );
    }

    text(Vec::from_iter(terms).join(" "))
}

/// The attribute from which the script reads [`search_terms`].
fn search_attribute(lock: &EvaluatedLock, context: &PageContext) -> Option<String> {
    (context.mode == PageMode::File).then(|| search_terms(lock))
}

fn element_id(lock: &EvaluatedLock) -> String {
    text(format_args!("{}/{}", lock.id.namespace, lock.id.name))
}

/// Renders a lock as a card, whose problems are always visible.
pub(super) fn card(view: &LockView<'_>, context: &PageContext) -> Markup {
    let (lock, protection) = (view.lock, view.protection.key());
    let [namespace, class, verdict] = filter_keys(lock);
    let history = History::of(lock, context);

    html! {
        article class={ "lock " (protection) } id={ "lock:" (element_id(lock)) }
            data-n=(namespace) data-c=(class) data-v=(verdict) data-p=(protection)
            data-q=[search_attribute(lock, context)] {
            h3.facts { (summary(view, &history, context)) }
            (description(view, context))
            @if !history.is_empty() || !lock.boundaries.is_empty() {
                details id=(element_id(lock)) open[context.is_short && !history.is_empty()] {
                    summary { @if history.is_empty() { "Write boundaries" } @else { "Timeline and write boundaries" } }
                    (details(lock, &history, context))
                }
            }
        }
    }
}

/// Renders a lock as an expandable row.
pub(super) fn row(view: &LockView<'_>, context: &PageContext) -> Markup {
    let (lock, protection) = (view.lock, view.protection.key());
    let [namespace, class, verdict] = filter_keys(lock);
    let history = History::of(lock, context);
    html! {
        details class={ "lock row " (protection) } id=(element_id(lock)) open[context.is_short]
            data-n=(namespace) data-c=(class) data-v=(verdict) data-p=(protection)
            data-q=[search_attribute(lock, context)] {
            summary.facts { (summary(view, &history, context)) }
            (description(view, context))
            (details(lock, &history, context))
        }
    }
}

/// Renders a lock's badge, name, boundaries, owner and timeline in one line.
fn summary(view: &LockView<'_>, history: &History<'_>, context: &PageContext) -> Markup {
    let lock = view.lock;
    html! {
        span.badge.icon { (view.protection.label()) } " "
        span.name {
            (isolated(&lock.id.namespace)) "/" b { (isolated(&lock.id.name)) } " "
            small {
                @if let Some(team) = &lock.team { "Team " (isolated(team)) " · " }
                (class_label(lock.class)) " · " (format!("{:?}", lock.judged.verdict))
                @if let Some(since) = lock.verdict_since { " for " (age(since, context.now)) }
            }
        }
        " "
        span {
            @if lock.boundaries.is_empty() && lock.judged.verdict != Verdict::NotRequired {
                small { "no write boundary" }
            }
            @for boundary in &lock.boundaries {
                span.b { (isolated(&boundary.name)) " " small { (boundaries::proof_summary(boundary, context.now)) } }
                " "
            }
        }
        " "
        span { (owner_summary(lock, context)) } " "
        span.strip { (owners::strip(history.timeline.as_ref(), &history.totals)) }
    }
}

/// Whether a database issues the lock's epochs, so that it has no single owner.
fn is_keyed(lock: &EvaluatedLock) -> bool {
    lock.boundaries
        .iter()
        .any(|boundary| boundary.keys.is_some())
}

fn owner_summary(lock: &EvaluatedLock, context: &PageContext) -> Markup {
    let Some(ownership) = &lock.ownership else {
        return Markup::default();
    };

    html! {
        @if let Some(owner) = &ownership.owner {
            (owner_name(owner.holder.as_deref().unwrap_or("invalid holder identity")))
        } @else if is_keyed(lock) {
            "one owner per key"
        } @else {
            small { "no owner" }
        }
        @if let Some(epoch) = ownership.epoch { " " small { "epoch " (epoch) } }
        @if let Some(owner) = ownership.owner.as_ref().filter(|owner| owner.grant != OwnerGrant::Active) {
            // A drain is part of a normal takeover.
            " " small class=[(owner.grant != OwnerGrant::Draining).then_some("bad")] {
                (format!("{:?}", owner.grant)) " for " (age(owner.since.0, context.now))
            }
        }
    }
}

/// Renders `spec.purpose`, with its line breaks collapsed, the accepted risks and the problems.
fn description(view: &LockView<'_>, context: &PageContext) -> Markup {
    let lock = view.lock;
    let purpose: Vec<_> = lock
        .purpose
        .iter()
        .flat_map(|purpose| purpose.split_whitespace())
        .collect();

    html! {
        @if !purpose.is_empty() { p.why dir="auto" { (text(purpose.join(" "))) } }
        @if has_accepted_limit(lock) {
            p.said dir="auto" { "Accepted risk: " (text(&lock.judged.message)) }
        }
        @if let Some(gap) = unstated_gap(lock) {
            p.said dir="auto" { "Partly fenced: " (text(gap)) }
        }
        (problems::render(view, context.now))
        @for boundary in &lock.boundaries { (boundaries::acceptance(boundary, context.now)) }
        @if !lock.place.file.is_empty() {
            p { small { "Declared in " (isolated(&lock.place.file)) ", line " (lock.place.line) } }
        }
    }
}

/// Whether the verdict's message says more than the acceptances do. It names the accepted limits of a guard.
fn has_accepted_limit(lock: &EvaluatedLock) -> bool {
    let is_accepted_guard = |boundary: &EvaluatedBoundary| {
        boundary.judged.is_ok_and(|(type_, verdict, _)| {
            verdict == BoundaryVerdict::RiskAccepted && type_.kind().can_refuse
        })
    };
    lock.judged.verdict == Verdict::RiskAccepted && lock.boundaries.iter().any(is_accepted_guard)
}

/// The stale writes that pass a partly fenced lock. A problem, or the acceptance of a receiver that cannot
/// refuse, states them already.
fn unstated_gap(lock: &EvaluatedLock) -> Option<&str> {
    let mut types = lock
        .boundaries
        .iter()
        .filter_map(|boundary| Some(boundary.judged.ok()?.0));
    let is_unstated =
        lock.judged.verdict >= Verdict::RiskAccepted && types.all(|type_| type_.kind().can_refuse);
    let fencing = lock.fencing.as_ref()?;
    (is_unstated && fencing.fenced == Fenced::Partly).then_some(fencing.message.as_str())
}

/// Renders a lock's details. A self-contained file may hold ten thousand locks, so it wraps the details in
/// `<noscript>`: with scripting enabled, they remain unparsed text until the user expands them.
fn details(lock: &EvaluatedLock, history: &History<'_>, context: &PageContext) -> Markup {
    let details = html! {
        @if let Some(timeline) = &history.timeline { (owners::render(timeline, context.now)) }
        (refusals::render(&history.refusals, context.now))
        (boundaries::render(lock, context.now))
    };
    match context.mode {
        PageMode::File => html! { noscript { (details) } },
        PageMode::Served => details,
    }
}
