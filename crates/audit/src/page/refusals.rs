//! Lists and renders the writes that a lock's boundaries refused.

use std::cmp::Reverse;

use fencedlock_core::{
    api::{RefusalCause, RefusedWrites},
    epoch::Epoch,
    util::text::age,
};
use fencedlock_rules::findings::refusals::history;
use k8s_openapi::jiff::Timestamp;
use maud::{Markup, html};

use super::html::{isolated, utc};
use crate::assess::{assessment::EvaluatedLock, details::EvaluatedBoundary};

/// All writes that one boundary refused at one epoch.
#[derive(Clone, Copy, Debug)]
pub(super) struct Refusal {
    pub(super) epoch: Epoch,
    /// The time of the last one.
    pub(super) at: Timestamp,
    pub(super) count: u64,
}

/// An entry in a lock's history of refusals.
#[derive(Clone, Copy, Debug)]
pub(super) struct Entry<'a> {
    boundary: &'a str,
    epoch: Option<Epoch>,
    /// The time of the last write.
    at: Option<Timestamp>,
    count: u64,
    cause: RefusalCause,
    logins: &'a [String],
    /// The store's description of the last write.
    detail: Option<&'a str>,
}

fn total(boundary: &EvaluatedBoundary) -> Option<&RefusedWrites> {
    boundary.seen.as_ref()?.refused.as_ref()
}

/// Each boundary's total, which the timeline adds to the counts of earlier terms. It cannot use [`recorded`],
/// because writes without a claim have no epoch there, and would be counted twice.
pub(super) fn totals(boundaries: &[EvaluatedBoundary]) -> Vec<Refusal> {
    let totals = boundaries.iter().filter_map(total);
    totals
        .map(|total| Refusal {
            epoch: total.epoch,
            at: total.at.0,
            count: total.count,
        })
        .collect()
}

/// A lock's history of refusals, latest first. A boundary without a history, as in Redis, gives its total.
pub(super) fn recorded(lock: &EvaluatedLock) -> Vec<Entry<'_>> {
    let mut entries = Vec::new();
    for boundary in lock
        .boundaries
        .iter()
        .filter(|boundary| boundary.judged.is_ok())
    {
        let (name, refused) = (&*boundary.name, total(boundary));
        let groups = boundary.refusals.as_slice();
        for entry in history([(name, groups)]) {
            let group = entry.group;
            let at = group.last_at.as_ref().map(|time| time.0);
            let latest = refused.filter(|refused| Some(refused.at.0) == at);
            entries.push(Entry {
                boundary: name,
                epoch: group.epoch,
                at,
                count: group.count,
                cause: group.cause,
                logins: &group.logins,
                detail: latest.and_then(|refused| refused.last.as_deref()),
            });
        }

        entries.extend(refused.filter(|_| groups.is_empty()).map(|refused| Entry {
            boundary: name,
            epoch: Some(refused.epoch),
            at: Some(refused.at.0),
            count: refused.count,
            cause: RefusalCause::Unknown,
            logins: &[],
            detail: refused.last.as_deref(),
        }));
    }

    entries.sort_by_key(|entry| Reverse(entry.at));
    entries
}

pub(super) fn write_count(count: u64) -> String {
    if count == 1 {
        "1 write".to_owned()
    } else {
        format!("{count} writes")
    }
}

pub(super) fn render(refusals: &[Entry<'_>], now: Timestamp) -> Markup {
    html! {
        @if !refusals.is_empty() {
            ul.refusals aria-label="Refused writes" { @for refusal in refusals { (item(refusal, now)) } }
        }
    }
}

fn item(refusal: &Entry<'_>, now: Timestamp) -> Markup {
    // Refusing a former owner is intended. Refusing a client without a claim is highlighted, because that
    // client cannot write at all.
    let lacks_claim = refusal.cause == RefusalCause::NoClaim;

    html! {
        li class=[lacks_claim.then_some("bad")] {
            b { (write_count(refusal.count)) " refused" }
            @if refusal.cause == RefusalCause::FormerOwner { " from a former owner" }
            @if lacks_claim { " without a claim" }
            @for login in refusal.logins { ", login " (isolated(login)) }
            @if !refusal.logins.is_empty() { "," }
            " at " (isolated(refusal.boundary)) " "
            small {
                @if let Some(epoch) = refusal.epoch { "epoch " (epoch) ", " }
                @if let Some(at) = refusal.at { (age(at, now)) " ago, " (utc(at)) " UTC" }
            }
            @if let Some(detail) = refusal.detail { p { "Latest: " (isolated(detail)) } }
        }
    }
}
