//! Proofs: the probes, their required outcomes, the rules for complete and void proofs, and the resulting
//! evidence for a verdict (docs/development/design.md, Proofs). The rules are pure; [`run`] executes a [`script`] on a
//! backend's canary.
//!
//! Start with [`requirement`], which defines the required outcome of every probe.

pub mod answers;
pub mod conclude;
pub mod examination;
mod limits;
pub mod probe;
pub mod run;
pub mod script;

pub use answers::{ProbeResults, Refusal};
pub use conclude::{Proven, conclude, drill_probes, micros, outcomes, results};
pub use examination::OtherGuard;
pub use limits::{default_limit, limit_detail, profile_limits};
pub use probe::{
    ClaimForm, GuardScope, Outcome, Probe, ProbeFailure, ProbeRequirement, Profile, requirement,
};
