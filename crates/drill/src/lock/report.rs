//! Combines the operator's results with what real workers did to the data. Pure.

use schemars::JsonSchema;
use serde::Serialize;

use super::{
    admission::unresolved_problem,
    evaluation::{DrillReport, untested_workers},
};
use crate::stall::{Outcome, StallReport};

/// The output of `fencedlock drill LOCK --output json`.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[schemars(rename = "Report")]
pub struct LockReport {
    #[serde(flatten)]
    pub drill: DrillReport,
    /// The result of stalling the worker at each message. Absent without `--real`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stalls: Option<StallReport>,
}

impl LockReport {
    pub(super) const fn without_stalls(drill: DrillReport) -> Self {
        Self {
            drill,
            stalls: None,
        }
    }

    pub(super) fn with_stalls(mut drill: DrillReport, stalls: StallReport) -> Self {
        drill.passed = stalls.passed && unresolved_problem(&drill).is_none();
        drill.untested.retain(|item| *item != untested_workers());
        drill.untested.extend(stalls.untested.iter().cloned());
        Self {
            drill,
            stalls: Some(stalls),
        }
    }

    /// A problem of a boundary is a failure, whatever the workers showed.
    pub fn outcome(&self) -> Outcome {
        match &self.stalls {
            _ if self.drill.passed => Outcome::Passed,
            Some(stalls) if unresolved_problem(&self.drill).is_none() => stalls.outcome,
            _ => Outcome::Failed,
        }
    }
}
