//! Renders a lock's write boundaries: their proofs, their fences and what they cover.

use fencedlock_core::{
    api::{BoundaryVerdict, Reason},
    util::text::age,
};
use k8s_openapi::jiff::Timestamp;
use maud::{Markup, html};

use super::html::{isolated, text, utc};
use crate::assess::{assessment::EvaluatedLock, details::EvaluatedBoundary};

/// Describes a boundary's verdict and the age of its last proof.
pub(super) fn proof_summary(boundary: &EvaluatedBoundary, now: Timestamp) -> String {
    let label = match boundary.judged {
        None => return "missing".to_owned(),
        Some((_, BoundaryVerdict::RiskAccepted, _)) => return "risk accepted".to_owned(),
        Some((_, _, Reason::Observing)) => return "observing".to_owned(),
        Some((_, BoundaryVerdict::Proven, _)) => {
            let proven = |at| format!("proven {} ago", age(at, now));
            return boundary
                .proven_at
                .map_or_else(|| "proven".to_owned(), proven);
        }
        Some((_, BoundaryVerdict::Invalid, _)) => "invalid",
        Some((_, BoundaryVerdict::CannotEnforce, _)) => "not guarded",
        Some((_, BoundaryVerdict::Violated, _)) => "violated",
        Some((_, BoundaryVerdict::Unproven, _)) => "unproven",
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

fn panel(boundary: &EvaluatedBoundary, now: Timestamp) -> Markup {
    let name = &*boundary.name;
    let Some(store) = boundary.store() else {
        return html! { p { "Write boundary " b { (isolated(name)) } " does not exist, or refers to another lock" } };
    };

    html! {
        p {
            "Write boundary " b { (isolated(name)) } " (" (text(store)) "): " (proof_summary(boundary, now))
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
            @if let Some(acceptance) = &boundary.acceptance {
                @for (label, value) in acceptance.rows() { dt { (label) } dd { (isolated(value)) } }
            }
            @if let Some(coverage) = &boundary.coverage {
                @for (label, value) in coverage.rows() { dt { (label) } dd { (isolated(value)) } }
            }
        }
    }
}
