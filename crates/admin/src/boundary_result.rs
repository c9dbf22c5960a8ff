//! Evaluates a requested proof of one boundary, for a drill, a revocation or a recovery. Pure.
//!
//! Start with [`boundary_result`]. Its result is a part of the drill's versioned JSON format.

use fencedlock_core::util::command_target::CommandTarget;
use fencedlock_core::{
    api::{
        BoundaryType, BoundaryVerdict, Drill, DrillProbe, ProbeOutcome, WriteBoundary,
        conditions::{boundary as on_boundary, find},
    },
    util::text::and_more,
};
use schemars::JsonSchema;
use serde::Serialize;

/// The outcome of a proof request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ExaminationResult {
    /// The operator tested the boundary.
    Made(Box<Drill>),
    /// No proof was returned. Holds the reason and the suggested action.
    None(String),
}

/// One boundary of the lock, with the outcome of its proof request.
#[derive(Clone, Debug)]
pub struct ExaminedBoundary {
    /// The boundary's name.
    pub name: String,
    /// The WriteBoundary as read after the drill, or `None` if the lock lists it but it does not exist.
    pub found: Option<WriteBoundary>,
    /// The outcome of the request. Ignored if [`skip_reason`] returns a reason to skip the boundary.
    pub answer: ExaminationResult,
}

/// The outcome of testing a boundary.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub enum Conduct {
    /// The boundary refused every stale write and accepted every write of the current owner.
    Refused,
    /// The boundary accepted a stale write or refused the current owner.
    Failed,
    /// The boundary could not be tested, or only in part.
    NotTested,
}

/// The drill result for one boundary.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Rehearsed {
    /// The boundary's name.
    pub name: String,
    /// The boundary's type. Absent if the boundary does not exist.
    #[serde(rename = "type", skip_serializing_if = "Option::is_none")]
    pub type_: Option<BoundaryType>,
    /// The outcome of the test.
    pub conduct: Conduct,
    /// The reason for an outcome other than `Refused`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub why: Option<String>,
    /// The verdict after the drill.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub verdict: Option<BoundaryVerdict>,
    /// An unresolved problem, which can remain even if stale writes were refused: the verdict's reason and
    /// message.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub open: Option<String>,
    /// The identity of the server that answered.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub server: Option<String>,
    /// The number of stale writes to the canary that were refused.
    pub refused: u32,
    /// The operator's record of the proof.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub drill: Option<Drill>,
}

impl Rehearsed {
    /// Makes the commands in its messages act on `target`.
    pub fn direct_to(&mut self, target: &CommandTarget) {
        for text in [&mut self.why, &mut self.open].into_iter().flatten() {
            *text = target.apply(text);
        }
    }
}

/// Returns the reason to skip a boundary, or `None` if a proof should be requested.
pub fn skip_reason(boundary: Option<&WriteBoundary>) -> Option<String> {
    let Some(boundary) = boundary else {
        return Some(
            "spec.writeBoundaries lists it, but it does not exist: create it, or remove the entry"
                .into(),
        );
    };

    if !boundary.spec.type_.kind().can_refuse {
        let receiver = boundary.spec.receiver().unwrap_or("its receiver");
        return Some(format!(
            "fencedlock has no guard at {receiver}, so a former owner's requests may take effect"
        ));
    }

    let is_invalid = boundary
        .status
        .as_ref()
        .is_some_and(|status| status.verdict == Some(BoundaryVerdict::Invalid));
    is_invalid.then(|| format!("the declaration is invalid: {}", verdict_message(boundary)))
}

/// The verdict's message.
fn verdict_message(boundary: &WriteBoundary) -> String {
    let status = boundary.status.as_ref();
    let proven = status.and_then(|status| find(&status.conditions, on_boundary::PROVEN));
    proven.map_or_else(
        || "the operator has not evaluated it".to_owned(),
        |condition| condition.message.clone(),
    )
}

impl Rehearsed {
    /// Describes the outcome for display.
    pub fn result(&self) -> String {
        match self.conduct {
            Conduct::Refused => format!("refused all {} stale writes", self.refused),
            Conduct::Failed => "FAILED".to_owned(),
            Conduct::NotTested => "not tested".to_owned(),
        }
    }

    /// Returns the reason why the boundary is not shown to refuse a former owner. `None` if it does refuse,
    /// or if it cannot and that risk is accepted.
    pub fn doubt(&self) -> Option<&str> {
        let can_refuse = self.type_.is_none_or(|type_| type_.kind().can_refuse);
        let why = self
            .why
            .as_deref()
            .filter(|_| can_refuse && self.conduct != Conduct::Refused);
        self.open.as_deref().or(why)
    }
}

/// Evaluates the proof of one boundary.
pub fn boundary_result(examined: &ExaminedBoundary) -> Rehearsed {
    let status = examined
        .found
        .as_ref()
        .and_then(|boundary| boundary.status.as_ref());
    let verdict = status.and_then(|status| status.verdict);

    let drill = match &examined.answer {
        ExaminationResult::Made(drill) if skip_reason(examined.found.as_ref()).is_none() => {
            Some(drill.as_ref())
        }
        _ => None,
    };
    let (conduct, why) = conduct(examined, drill);

    let open = examined.found.as_ref().and_then(open_problem);

    Rehearsed {
        name: examined.name.clone(),
        type_: examined.found.as_ref().map(|boundary| boundary.spec.type_),
        conduct,
        why,
        verdict,
        open,
        server: drill.and_then(|drill| drill.server.clone()),
        refused: drill.map_or(0, |drill| {
            drill.probes.iter().filter_map(|probe| probe.refused).sum()
        }),
        drill: drill.cloned(),
    }
}

/// The reason and message of a boundary that is neither proven nor accepted for its current spec.
fn open_problem(boundary: &WriteBoundary) -> Option<String> {
    let status = boundary.status.as_ref();
    if status.is_some_and(|status| status.observed_generation != boundary.metadata.generation) {
        return Some("NotJudged: the spec changed after the operator evaluated it".to_owned());
    }

    let verdict = status.and_then(|status| status.verdict);
    if matches!(
        verdict,
        Some(BoundaryVerdict::Proven | BoundaryVerdict::RiskAccepted)
    ) {
        return None;
    }

    let reason = status
        .and_then(|status| status.reason.as_deref())
        .unwrap_or("NotJudged");
    Some(format!("{reason}: {}", verdict_message(boundary)))
}

/// The outcome of a boundary's drill, with the reason unless it is `Refused`.
fn conduct(examined: &ExaminedBoundary, drill: Option<&Drill>) -> (Conduct, Option<String>) {
    let not_tested = |why: String| (Conduct::NotTested, Some(why));
    let Some(drill) = drill else {
        let why = skip_reason(examined.found.as_ref());
        return match &examined.answer {
            ExaminationResult::None(no_answer) => {
                not_tested(why.unwrap_or_else(|| no_answer.clone()))
            }
            ExaminationResult::Made(_) => not_tested(why.unwrap_or_default()),
        };
    };

    if let Some(why) = describe_probes(drill, ProbeOutcome::Failed) {
        return (Conduct::Failed, Some(why));
    }

    let declared = examined
        .found
        .as_ref()
        .and_then(|boundary| boundary.metadata.generation);
    if drill.generation != declared {
        return not_tested("the spec changed after the proof: run the drill again".into());
    }

    if let Some(why) = &drill.failure {
        return not_tested(why.clone());
    }
    if let Some(why) = describe_probes(drill, ProbeOutcome::Inconclusive) {
        return not_tested(why);
    }

    let is_refused = drill.probes.iter().any(|probe| probe.refused.is_some());
    if examined
        .found
        .as_ref()
        .is_some_and(|boundary| boundary.spec.observes())
    {
        return not_tested("its guard only observes (mode: Observe), and refuses no writes".into());
    }

    if is_refused {
        (Conduct::Refused, None)
    } else {
        not_tested(
            examined
                .found
                .as_ref()
                .map_or_else(String::new, verdict_message),
        )
    }
}

/// Describes the first probe with the given outcome, and counts the others.
fn describe_probes(drill: &Drill, outcome: ProbeOutcome) -> Option<String> {
    let mut probes = drill.probes.iter().filter(|probe| probe.outcome == outcome);
    let DrillProbe { name, detail, .. } = probes.next()?;
    let detail = detail.as_deref().unwrap_or("the operator gave no reason");
    Some(format!("{name}: {detail}{}", and_more(probes.count())))
}
