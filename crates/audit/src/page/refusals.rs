//! Lists and renders the writes that a lock's boundaries refused.

use fencedlock_core::{epoch::Epoch, util::text::age};
use k8s_openapi::jiff::Timestamp;
use maud::{Markup, html};

use super::html::{isolated, utc};
use crate::assess::details::EvaluatedBoundary;

/// Writes that one boundary refused.
#[derive(Clone, Copy, Debug)]
pub(super) struct Refusal<'a> {
    pub(super) boundary: &'a str,
    /// The epoch that the boundary was at.
    pub(super) epoch: Epoch,
    /// The time of the last one.
    pub(super) at: Timestamp,
    pub(super) count: u64,
    /// True for a former owner, and false for a client without a claim. `None` if the status does not tell.
    pub(super) had_claim: Option<bool>,
    pub(super) login: Option<&'a str>,
    /// The store's description of the last one.
    pub(super) detail: Option<&'a str>,
}

/// The refusals in the statuses of a lock's boundaries. The page reads them nowhere else.
pub(super) fn recorded(boundaries: &[EvaluatedBoundary]) -> Vec<Refusal<'_>> {
    let refusals = boundaries.iter().filter_map(|boundary| {
        let refused = boundary.seen.as_ref()?.refused.as_ref()?;
        Some(Refusal {
            boundary: &boundary.name,
            epoch: refused.epoch,
            at: refused.at.0,
            count: refused.count,
            had_claim: None,
            login: None,
            detail: refused.last.as_deref(),
        })
    });
    refusals.collect()
}

pub(super) fn write_count(count: u64) -> String {
    if count == 1 { "1 write".to_owned() } else { format!("{count} writes") }
}

pub(super) fn render(refusals: &[Refusal<'_>], now: Timestamp) -> Markup {
    html! {
        @if !refusals.is_empty() {
            ul.refusals aria-label="Refused writes" { @for refusal in refusals { (item(refusal, now)) } }
        }
    }
}

fn item(refusal: &Refusal<'_>, now: Timestamp) -> Markup {
    html! {
        // A refused former owner is the product at work. A client without a claim is locked out.
        li class=[(refusal.had_claim == Some(false)).then_some("bad")] {
            b { (write_count(refusal.count)) " refused" }
            @match refusal.had_claim {
                Some(true) => { " from a former owner" }
                Some(false) => { " without a claim" }
                None => {}
            }
            @if let Some(login) = refusal.login { ", login " (isolated(login)) "," }
            " at " (isolated(refusal.boundary)) " "
            small { "epoch " (refusal.epoch) ", " (age(refusal.at, now)) " ago, " (utc(refusal.at)) " UTC" }
            @if let Some(detail) = refusal.detail { p { "Latest: " (isolated(detail)) } }
        }
    }
}
