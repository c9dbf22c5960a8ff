//! The report of a drill that stalls a worker at its messages.
//!
//! These types define the versioned JSON format. Within a version, fields may be added, but none is removed or
//! changes its meaning.

use fencedlock_core::{api::LockClass, util::schemas::TimeSchema};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use schemars::JsonSchema;
use serde::Serialize;

use super::plan::{Plan, Selection};
use crate::{
    data::DataResult, inconclusive::Inconclusive, passwords::Passwords, untested::Untested,
};

const VERSION: &str = "fencedlock.dev/stall-drill/v1";

/// The output of `fencedlock drill --via VARIABLE --output json`.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[expect(clippy::struct_excessive_bools, reason = "a JSON format")]
pub struct StallReport {
    /// The format version: `fencedlock.dev/stall-drill/v1`.
    pub version: &'static str,
    /// The time at which the drill began.
    #[schemars(with = "TimeSchema")]
    pub at: Time,
    /// The worker's executable, without its arguments.
    pub worker: String,
    /// The variables whose addresses were relayed.
    pub via: Vec<String>,
    /// Whether the outcome is `Passed`.
    pub passed: bool,
    /// The result.
    pub outcome: Outcome,
    /// The class that the lock is shown to have. A pass shows none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub class: Option<LockClass>,
    /// The number of messages that an undisturbed run sends. Absent if the calibration failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub messages: Option<usize>,
    /// The seed that chose the points. Absent with `--point`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub seed: Option<u64>,
    /// The points that were tried, in the order of the messages.
    pub points: Vec<PointReport>,
    /// The point at which the data was damaged. The drill ends there.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failure: Option<Failure>,
    /// The reason why the drill ended early, or says nothing about the worker.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub inconclusive: Option<Inconclusive>,
    /// What a pass lacks besides that.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(default)]
    pub also_missing: Vec<Inconclusive>,
    /// Whether the user chose the points, with `--sample` or `--point`.
    pub is_sample: bool,
    /// Whether the second copy was another job, that of `--successor`.
    pub has_successor: bool,
    /// Whether `--change` changed the input between the copies.
    pub changes_input: bool,
    /// What this drill did not test.
    pub untested: Vec<Untested>,
}

/// The result of the drill.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub enum Outcome {
    /// The data held at every tried point, and the drill could have shown a defect.
    Passed,
    /// A stall damaged the data.
    Failed,
    /// The drill could not have found a defect.
    Inconclusive,
}

/// The result of stalling the first copy at one message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct PointReport {
    /// The number of the message, from 1. One above `messages` is of a message that only later runs sent.
    pub point: usize,
    /// What the second copy achieved. Absent if the first copy ended before this message.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub takeover: Option<Takeover>,
    /// The data after both copies had ended.
    pub data: Data,
    /// Whether the first copy was also resumed while the second was suspended.
    pub overlapped: bool,
}

/// What the second copy achieved while the first was suspended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub enum Takeover {
    /// It did the work.
    Complete,
    /// It changed nothing, and neither did the first copy afterwards.
    NothingLeft,
    /// The store made it wait until the first copy went on.
    Waited,
    /// It ended without doing the work, or did not end.
    Missing,
}

/// The data after a stall.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub enum Data {
    /// `--check` succeeded, or the output of `--state` stayed the same.
    Intact,
    /// `--check` failed, or a former owner changed the output of `--state`.
    Damaged,
    /// The point was not reached, the work was left undone, or the first copy was entitled to change the output of `--state`.
    NotJudged,
}

/// One point at which a stall damaged the data.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Failure {
    /// The number of the message.
    pub point: usize,
    /// What both copies did, in order.
    pub timeline: Vec<Event>,
    /// What `--check` or `--state` found.
    pub data: DataResult,
    /// The last output of the first copy.
    pub first_output: String,
    /// The last output of the second copy.
    pub second_output: String,
    /// The options that make the same drill repeat only this point.
    pub repeat: String,
    /// The ways to prevent the damage, the simplest first.
    pub remedies: Vec<String>,
}

/// One entry of a timeline.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Event {
    /// The time since the first copy started.
    pub at_milliseconds: u64,
    /// Who acted.
    pub actor: Actor,
    /// What happened.
    pub what: String,
}

/// A participant of a timeline.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub enum Actor {
    /// The copy that is suspended.
    First,
    /// The copy that takes over.
    Second,
    /// The drill itself.
    Drill,
}

impl StallReport {
    /// The report of a drill that has tried nothing yet.
    pub(crate) fn new(plan: &Plan, at: Time) -> Self {
        let program = plan.setup.command.first().cloned().unwrap_or_default();
        let mut via: Vec<_> = plan
            .routes
            .iter()
            .map(|route| route.variable().to_owned())
            .collect();
        via.dedup();

        Self {
            version: VERSION,
            at,
            worker: program.display().to_string(),
            via,
            passed: false,
            outcome: Outcome::Inconclusive,
            class: None,
            messages: None,
            seed: match plan.selection {
                Selection::One { .. } => None,
                Selection::Sample { seed, .. } | Selection::All { seed } => Some(seed),
            },
            points: Vec::new(),
            failure: None,
            inconclusive: None,
            also_missing: Vec::new(),
            is_sample: !matches!(plan.selection, Selection::All { .. }),
            has_successor: plan.setup.successor.is_some(),
            changes_input: plan.setup.change_command().is_some(),
            untested: Vec::new(),
        }
    }

    /// Everything that keeps the drill from a result.
    pub fn causes(&self) -> impl Iterator<Item = &Inconclusive> {
        self.inconclusive.iter().chain(&self.also_missing)
    }

    /// Masks passwords in all output of the user's programs.
    pub(super) fn mask(&mut self, passwords: &Passwords) {
        let causes = self.inconclusive.iter_mut().chain(&mut self.also_missing);
        let of_failure = self.failure.iter_mut().flat_map(|failure| {
            [
                &mut failure.data.output,
                &mut failure.first_output,
                &mut failure.second_output,
            ]
        });

        for output in causes.map(|cause| &mut cause.output).chain(of_failure) {
            passwords.mask(output);
        }
    }
}

impl Event {
    /// The time, the actor and the description, as a report shows them.
    pub(super) fn columns(&self) -> [String; 3] {
        let actor = match self.actor {
            Actor::First => "first copy",
            Actor::Second => "second copy",
            Actor::Drill => "drill",
        };
        let seconds = self.at_milliseconds / 1_000;
        let milliseconds = self.at_milliseconds % 1_000;

        [
            format!("{seconds}.{milliseconds:03} s"),
            actor.to_owned(),
            self.what.clone(),
        ]
    }
}

impl PointReport {
    /// The result in a few words.
    pub const fn describe(&self) -> &'static str {
        match (self.data, self.takeover) {
            (Data::Damaged, _) => "FAILED",
            (_, None) => "not reached",
            (_, Some(Takeover::Missing)) => "the second copy did not take over",
            (Data::NotJudged, Some(Takeover::Waited)) => {
                "not judged; the second copy waited for the first"
            }
            (Data::NotJudged, _) => "not judged",
            (Data::Intact, Some(Takeover::Waited)) => "held; the second copy waited for the first",
            (Data::Intact, Some(Takeover::NothingLeft)) => "held; no work was left",
            (Data::Intact, Some(Takeover::Complete)) => "held",
        }
    }
}

#[cfg(test)]
mod tests {
    use fencedlock_testkit::published::published_schema;

    use super::*;

    /// Run with `GENERATE=1` to regenerate the schema.
    #[test]
    fn published_json_schema_is_current() {
        let generator = schemars::generate::SchemaSettings::default()
            .for_serialize()
            .into_generator();
        published_schema(
            "stall-drill.schema.json",
            &generator.into_root_schema_for::<StallReport>(),
        );
    }
}
