//! The effects of a guard that others would notice, and their acceptance in `spec.acceptSideEffects`.
//!
//! A backend does not install a guard with a [`SideEffect`] that is not accepted. If the guard is installed already,
//! the backend only reports the effect.

use fencedlock_core::api::{Fix, Reason};
use fencedlock_rules::findings::finding::{Finding, FindingReason, Obstacle};
use serde_json::json;

/// An effect of a guard beyond counting or refusing writes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SideEffect {
    /// The entry of `spec.acceptSideEffects` that accepts it.
    pub name: &'static str,
    /// What happens to whom, and how to avoid it.
    pub consequence: String,
}

impl SideEffect {
    pub fn is_accepted(&self, accepted: &[String]) -> bool {
        accepted.iter().any(|name| name == self.name)
    }

    /// Explains why the guard is not installed. The field comes first, because conditions truncate long causes.
    pub fn refusal(&self) -> String {
        let Self { name, consequence } = self;
        format!(
            "the declared guard is not installed until spec.acceptSideEffects lists {name}: {consequence}"
        )
    }

    /// The finding that ends a proof attempt.
    pub fn finding(&self) -> Finding {
        let fix = Fix::spec(&json!({"acceptSideEffects": [self.name]})).map(Fix::accepting_risk);
        Finding::new(
            FindingReason::Unfinished(Obstacle::named(Reason::SideEffectNotAccepted)),
            self.refusal(),
        )
        .with_fix(fix)
    }

    /// Describes the effect of a guard that is installed already.
    pub fn note(&self) -> String {
        format!(
            "spec.acceptSideEffects does not list {}: {}",
            self.name, self.consequence
        )
    }
}
