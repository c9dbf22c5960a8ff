//! Renders a lock's write boundaries: their proofs, their fences and what they cover.

use fencedlock_core::{
    api::{BoundaryVerdict, Reason},
    util::text::age,
};
use k8s_openapi::jiff::Timestamp;
use maud::{Markup, html};

use super::html::{isolated, text, utc};
use crate::assess::{
    assessment::EvaluatedLock,
    details::{EvaluatedBoundary, Unevaluated},
};

/// Describes a boundary's verdict and the age of its last proof.
pub(super) fn proof_summary(boundary: &EvaluatedBoundary, now: Timestamp) -> String {
    let label = match boundary.judged {
        Err(Unevaluated::Missing) => "missing",
        Err(Unevaluated::OfAnotherLock) => "of another lock",
        Ok((_, BoundaryVerdict::RiskAccepted, _)) => return "risk accepted".to_owned(),
        Ok((_, _, Reason::Observing)) => return "observing".to_owned(),
        Ok((_, BoundaryVerdict::Proven, _)) => {
            let proven = |at| format!("proven {} ago", age(at, now));
            return boundary
                .proven_at
                .map_or_else(|| "proven".to_owned(), proven);
        }
        Ok((_, BoundaryVerdict::Invalid, _)) | Err(Unevaluated::Invalid) => "invalid",
        Ok((_, BoundaryVerdict::CannotEnforce, _)) => "not guarded",
        Ok((_, BoundaryVerdict::Violated, _)) => "violated",
        Ok((_, BoundaryVerdict::Unproven, _)) => "unproven",
    };

    boundary.proven_at.map_or_else(
        || label.to_owned(),
        |at| format!("{label}, last proof {} ago", age(at, now)),
    )
}

pub(super) fn render(lock: &EvaluatedLock, now: Timestamp) -> Markup {
    html! {
        @if !lock.boundaries.is_empty() {
            div.boundaries {
                @for boundary in &lock.boundaries { div { (panel(boundary, now)) } }
            }
        }
    }
}

/// Renders who accepted a boundary's risk, until when and why, and what makes up for it.
pub(super) fn acceptance(boundary: &EvaluatedBoundary, now: Timestamp) -> Markup {
    let Some(risk) = &boundary.acceptance else {
        return Markup::default();
    };
    let expires = risk.expires.0;

    html! {
        dl.acceptance {
            dt { "Risk accepted at" }
            dd {
                b { (isolated(&boundary.name)) }
                @if let Some(store) = boundary.store() { " (" (isolated(store)) ")" }
            }
            dt { "Accepted by" } dd { (isolated(&risk.accepted_by)) }
            dt { @if expires > now { "Expires" } @else { b.bad { "Expired" } } }
            dd { (utc(expires)) " UTC" }
            dt { "Reason" } dd { (paragraph(&risk.reason)) }
            @if let Some(compensation) = &risk.compensation {
                dt { "Compensation" } dd { (paragraph(compensation)) }
            }
        }
    }
}

/// Isolates a user's text, with its line breaks collapsed.
fn paragraph(text: &str) -> Markup {
    isolated(text.split_whitespace().collect::<Vec<_>>().join(" "))
}

fn panel(boundary: &EvaluatedBoundary, now: Timestamp) -> Markup {
    html! {
        p {
            "Write boundary " b { (isolated(&boundary.name)) }
            @if let Some(store) = boundary.store() { " (" (text(store)) ")" }
            ": " (proof_summary(boundary, now))
            @if let Some(at) = boundary.checked_at {
                " " small { "checked " (age(at, now)) " ago" }
            }
        }
        dl {
            @if let Some(fence) = boundary.seen.as_ref().and_then(|seen| seen.fence.as_ref()) {
                dt { "Fence" }
                dd {
                    @if let Some(keys) = boundary.keys {
                        "Keys: about " (keys.estimated_count) ". Highest epoch "
                    } @else {
                        "at epoch "
                    }
                    (fence.epoch)
                    @if let Some(at) = &fence.activated_at { " since " (utc(at.0)) " UTC" }
                }
            }
            @if let Some(coverage) = &boundary.coverage {
                @for (label, value) in coverage.rows() { dt { (label) } dd { (isolated(value)) } }
            }
        }
    }
}
