//! Combines the operator's results with what real workers did to the data. Pure.

use schemars::JsonSchema;
use serde::Serialize;

use super::{
    admission::unresolved_problem,
    evaluation::{DrillReport, untested_workers},
};
use crate::{data::DataResult, stall::StallReport, untested::Untested};

/// The output of `fencedlock drill LOCK --output json`.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[schemars(rename = "Report")]
pub struct LockReport {
    #[serde(flatten)]
    pub drill: DrillReport,
    /// What `--check` or `--state` found after the single stall. Absent without them, and with `--via`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub data: Option<DataResult>,
    /// The result of stalling the worker at each message. Absent without `--via`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stalls: Option<StallReport>,
}

impl LockReport {
    /// The report of a drill in which the data was not checked.
    pub(super) fn without_data(mut drill: DrillReport) -> Self {
        if drill
            .workers
            .as_ref()
            .is_some_and(|workers| workers.failure.is_none())
        {
            drill.untested.push(Untested {
                what: "the data".into(),
                why: "the data was not checked, so the former owner may have changed it with another write: pass \
                      --check or --state"
                    .into(),
            });
        }

        Self {
            drill,
            data: None,
            stalls: None,
        }
    }

    /// The report of a single stall. The data decides, and no boundary has to count a refusal.
    pub(super) fn with_data(mut drill: DrillReport, data: DataResult) -> Self {
        let is_complete = drill
            .workers
            .as_ref()
            .is_some_and(|workers| workers.failure.is_none());
        drill.passed = is_complete && data.held && unresolved_problem(&drill, true).is_none();
        drill.untested.push(Untested {
            what: "other moments".into(),
            why: "the first copy was stalled once: pass --via to stall it at each message".into(),
        });
        Self {
            drill,
            data: Some(data),
            stalls: None,
        }
    }

    pub(super) fn with_stalls(mut drill: DrillReport, stalls: StallReport) -> Self {
        drill.passed = stalls.passed && unresolved_problem(&drill, true).is_none();
        drill.untested.retain(|item| *item != untested_workers());
        drill.untested.extend(stalls.untested.iter().cloned());
        Self {
            drill,
            data: None,
            stalls: Some(stalls),
        }
    }

    /// Whether the drill passed.
    pub const fn passed(&self) -> bool {
        self.drill.passed
    }
}
