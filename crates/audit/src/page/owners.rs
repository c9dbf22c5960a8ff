//! Renders a lock's timeline: as a strip in its summary, and as a table with one row per term on a shared time
//! axis. Each graphic has a text equivalent beside it.

use fencedlock_core::util::text::{age, plural};
use k8s_openapi::jiff::Timestamp;
use maud::{Markup, html};

use super::{
    html::{owner_name, utc},
    refusals::{Refusal, write_count},
    timeline::{Lane, Position, RefusalsInTerm, Span, Timeline},
};

/// Renders all terms in one line, with a mark for each refusal, and the totals.
pub(super) fn strip(timeline: Option<&Timeline<'_>>, refusals: &[Refusal]) -> Markup {
    let lanes = timeline.map_or(&[][..], |timeline| timeline.lanes.as_slice());
    let in_terms = lanes.iter().filter_map(|lane| lane.refused);
    let outside_terms = refusals
        .iter()
        .filter(|refusal| lanes.iter().all(|lane| lane.term.epoch != refusal.epoch));
    let refused = in_terms
        .clone()
        .map(|refused| refused.count)
        .chain(outside_terms.map(|refusal| refusal.count))
        .fold(0, u64::saturating_add);
    let earlier = in_terms.filter(|kept| kept.last.is_none());

    html! {
        @if let Some(timeline) = timeline {
            svg aria-hidden="true" {
                @for lane in lanes { (bar(owner_class(lane), lane.worked)) }
                @for at in earlier.map(middle).chain(timeline.refusals.iter().copied()) { circle cx=(percent(at)) {} }
            }
            small { (plural(lanes.len(), "term")) }
        }
        @if refused > 0 { " " small.refused { (refused) " refused" } }
    }
}

/// Renders the timeline, preceded by a summary of the last takeover.
pub(crate) fn render(timeline: &Timeline<'_>, now: Timestamp) -> Markup {
    html! {
        @if let [.., previous, last] = timeline.lanes.as_slice() { (takeover_summary(previous, last, now)) }
        table.time {
            thead {
                tr {
                    th { "Epoch" }
                    th { "Owner" }
                    th.axis {
                        span { (utc(timeline.from)) } " "
                        span { @if timeline.to == now { "now" } @else { (utc(timeline.to)) } }
                    }
                    th { "Start (UTC)" }
                    th { "Duration" }
                    th { "Refused meanwhile" }
                }
            }
            tbody { @for lane in &timeline.lanes { (row(lane)) } }
        }
        p.key {
            span { i.o {} " owned the lock" } " "
            span { i.w {} " waited for its grant" } " "
            span { i.a {} " a fence moved" } " "
            span { i.r {} " writes refused during the term, such as a former owner's" } " "
            span { "Long intervals are compressed." }
        }
    }
}

/// Summarises the last takeover.
fn takeover_summary(previous: &Lane<'_>, last: &Lane<'_>, now: Timestamp) -> Markup {
    html! {
        p {
            @match (&previous.term.owner, &last.term.owner) {
                (Some(former), Some(owner)) => { (owner_name(owner)) " took over from " (owner_name(former)) }
                (Some(former), None) => { (owner_name(former)) " was revoked" }
                (None, Some(owner)) => { (owner_name(owner)) " took over" }
                (None, None) => { "All owners were fenced" }
            }
            " " (age(last.term.began.0, now)) " ago."
        }
    }
}

fn row(lane: &Lane<'_>) -> Markup {
    let term = lane.term;
    let start = term.began.0;

    html! {
        tr {
            td { (term.epoch) }
            td { @if let Some(owner) = &term.owner { (owner_name(owner)) } @else { "no owner" } }
            td.axis { (graphic(lane)) }
            td {
                (utc(start))
                @match &term.active {
                    Some(active) if active.0 > start => { " " small { "admitted " (age(start, active.0)) " later" } }
                    Some(_) => {}
                    None => { " " small { "never admitted" } }
                }
            }
            td {
                @match lane.until {
                    Some(end) if end < start => { "unknown: the clock went backwards" }
                    Some(end) => { (age(start, end)) @if lane.is_current { " so far" } }
                    None => { "unknown: the end was not observed" }
                }
            }
            // Without a count the cell stays empty, because the latest writes may not have been counted.
            td { @if let Some(refused) = lane.refused { b.refused { (write_count(refused.count)) } } }
        }
    }
}

fn graphic(lane: &Lane<'_>) -> Markup {
    html! {
        svg aria-hidden="true" {
            (bar("w", lane.waited))
            (bar(owner_class(lane), lane.worked))
            @for position in &lane.admitted { rect.a x=(percent(*position)) {} }
            @if let Some(refused) = lane.refused {
                circle cx=(percent(refused.last.unwrap_or_else(|| middle(refused)))) {}
            }
        }
    }
}

const fn owner_class(lane: &Lane<'_>) -> &'static str {
    if lane.is_current { "p" } else { "o" }
}

fn bar(class: &'static str, span: Option<Span>) -> Markup {
    html! {
        @if let Some(Span { from, to }) = span { rect class=(class) x=(percent(from)) width=(percent(to - from)) {} }
    }
}

/// The position for refusals whose time is no longer known.
fn middle(refused: RefusalsInTerm) -> Position {
    f64::midpoint(refused.within.from, refused.within.to)
}

fn percent(position: Position) -> String {
    format!("{position:.1}%")
}
