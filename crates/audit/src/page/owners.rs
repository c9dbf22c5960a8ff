//! Renders a lock's timeline as a table with one row per term on a shared time axis. Each graphic has a text
//! equivalent beside it.

use fencedlock_core::util::text::age;
use k8s_openapi::jiff::Timestamp;
use maud::{Markup, html};

use super::{
    html::{isolated, utc},
    timeline::{Lane, Position, RefusalsInTerm, Span, Timeline},
};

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
                    th { "Refused afterwards" }
                }
            }
            tbody { @for lane in &timeline.lanes { (row(lane)) } }
        }
        p.key {
            span { i.o {} " owned the lock" } " "
            span { i.w {} " waited for its grant" } " "
            span { i.a {} " a fence moved" } " "
            span { i.r { "✕" } " writes of any client refused during the next term" } " "
            span { "Long intervals are compressed." }
        }
    }
}

/// Summarises the last takeover and the writes refused since.
fn takeover_summary(previous: &Lane<'_>, last: &Lane<'_>, now: Timestamp) -> Markup {
    html! {
        p {
            @match (&previous.term.owner, &last.term.owner) {
                (Some(former), Some(owner)) => { (isolated(owner)) " took over from " (isolated(former)) }
                (Some(former), None) => { (isolated(former)) " was revoked" }
                (None, Some(owner)) => { (isolated(owner)) " took over" }
                (None, None) => { "All owners were fenced" }
            }
            " " (age(last.term.began.0, now)) " ago."
            @if let Some(refused) = previous.refused.filter(|refused| refused.count > 0) {
                " Since then, the boundaries refused " (write_count(refused.count)) " from all clients."
            }
        }
    }
}

pub(super) fn write_count(count: u64) -> String {
    if count == 1 { "1 write".to_owned() } else { format!("{count} writes") }
}

fn row(lane: &Lane<'_>) -> Markup {
    let term = lane.term;
    let start = term.began.0;
    html! {
        tr {
            td { (term.epoch) }
            td { @if let Some(owner) = &term.owner { (isolated(owner)) } @else { "no owner" } }
            td.axis { (graphic(lane)) }
            td {
                (utc(start))
                @match &term.active {
                    Some(active) if active.0 > start => { ", admitted " (age(start, active.0)) " later" }
                    Some(_) => {}
                    None => { ", never admitted" }
                }
            }
            td {
                @match lane.until {
                    Some(end) if end < start => { "unknown: the clock went backwards" }
                    Some(end) => { (age(start, end)) @if lane.is_current { " so far" } }
                    None => { "unknown: the end was not observed" }
                }
            }
            td {
                @match lane.refused {
                    Some(refused) if refused.count > 0 => { (write_count(refused.count)) }
                    Some(_) => { "none" }
                    None if lane.taken_over.is_some() => { "unknown" }
                    // Leave the cell empty, so that it gets no label in the mobile layout.
                    None => {}
                }
            }
        }
    }
}

fn graphic(lane: &Lane<'_>) -> Markup {
    let percent = |position: Position| format!("{position:.1}%");
    let refused = lane.refused.filter(|refused| refused.count > 0);
    let bars = [
        ("w", lane.waited),
        (if lane.is_current { "p" } else { "o" }, lane.worked),
        ("r", refused.map(|refused| refused.within)),
    ];
    html! {
        svg aria-hidden="true" {
            @for (class, span) in bars {
                @if let Some(Span { from, to }) = span {
                    rect class=(class) x=(percent(from)) width=(percent(to - from)) {}
                }
            }
            @for position in &lane.admitted { rect.a x=(percent(*position)) {} }
            @if let Some(position) = lane.taken_over { rect.t x=(percent(position)) {} }
            @if let Some(refused) = refused {
                text x=(percent(label_position(refused))) y="14" { "✕ " (refused.count) " refused" }
            }
        }
    }
}

/// Places the count after the owner's bar and away from the edges, so that it is neither covered nor cut off.
fn label_position(RefusalsInTerm { within, last, .. }: RefusalsInTerm) -> Position {
    last.unwrap_or_else(|| f64::midpoint(within.from, within.to)).max(within.from + 11.0).clamp(8.0, 92.0)
}
