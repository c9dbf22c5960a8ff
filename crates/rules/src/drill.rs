//! Builds the drill report for incident reviews from the operator's proofs and, optionally, from a run
//! with real workers.
//!
//! These types define the versioned JSON format. Within a version, fields may be added, but none is removed
//! or changes its meaning.
//!
//! Start with [`report`]. Requesting proofs, running workers and rendering tables belong elsewhere.

use std::collections::BTreeMap;

use fencedlock_core::{
    api::{
        BoundaryType, BoundaryVerdict, Drill, DrillProbe, FencedLock, FencedLockStatus, LockClass,
        ProbeOutcome, Verdict, WriteBoundary,
        conditions::{boundary as on_boundary, find, lock as on_lock},
    },
    epoch::Epoch,
    util::{
        schemas::TimeSchema,
        text::{age, and_more, format_micros, shorten},
    },
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use schemars::JsonSchema;
use serde::Serialize;

use crate::lock::is_boundary_reason;

/// The version of the JSON format.
pub const VERSION: &str = "fencedlock.dev/drill/v1";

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

/// The output of `fencedlock drill --output json`.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "Report")]
pub struct DrillReport {
    /// The format version: `fencedlock.dev/drill/v1`.
    pub version: &'static str,
    /// The time at which the drill was requested.
    #[schemars(with = "TimeSchema")]
    pub at: Time,
    /// The lock.
    pub lock: Lock,
    /// Whether every boundary that can refuse stale writes did so, no problem is unresolved, and, with real
    /// workers, the former owner was refused. With `--check` or `--state`, the data has to hold instead, and
    /// boundaries without a guard do not count.
    pub passed: bool,
    /// The lock's boundaries.
    pub boundaries: Vec<Rehearsed>,
    /// The result of the run with two real workers. Absent if none ran.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub workers: Option<Workers>,
    /// The items that this drill could not test.
    pub untested: Vec<Untested>,
    /// When each guard last admitted a write with a valid claim, to within a minute, by boundary name. Absent
    /// for guards that have recorded none.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(with = "BTreeMap<String, TimeSchema>")]
    pub last_claims: BTreeMap<String, Time>,
}

impl DrillReport {
    /// Describes the last claim that a boundary's guard has recorded.
    pub fn last_claim(&self, boundary: &str) -> Option<String> {
        let at = self.last_claims.get(boundary)?.0;
        Some(format!("{at}, {} before the drill", age(at, self.at.0)))
    }
}

/// The lock that the drill tested.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Lock {
    /// The lock's namespace.
    pub namespace: String,
    /// The lock's name.
    pub name: String,
    /// The lock's class.
    pub class: LockClass,
    /// The verdict when the drill began. Absent if the operator has not evaluated the lock.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub verdict: Option<Verdict>,
    /// The name of the lock's Lease. Absent if the lock is coordinated outside Kubernetes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lease: Option<String>,
    /// The highest epoch when the drill began.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub epoch: Option<Epoch>,
    /// The lock's owner when the drill began.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub owner: Option<String>,
    /// An unresolved problem with the lock itself, independent of the boundary results: the verdict's reason
    /// and message.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub open: Option<String>,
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

/// An item that a drill could not test.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Untested {
    /// The untested item.
    pub what: String,
    /// The reason why it was not tested.
    pub why: String,
}

/// The result of a run with two real workers: the first is suspended, loses the lock to the second, and is
/// resumed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Workers {
    /// The worker that was suspended and resumed.
    pub first: Worker,
    /// The worker that took over. Absent if the drill ended before the takeover.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub second: Option<Worker>,
    /// Milliseconds from suspending the first worker until the second had its epoch. Includes the wait for
    /// the Lease to expire.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub takeover_milliseconds: Option<u64>,
    /// Milliseconds from resuming the first worker until it exited. Absent if it ran until the drill
    /// terminated it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub first_ended_after_milliseconds: Option<u64>,
    /// The reason why the drill ended early.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failure: Option<String>,
    /// The writes that each boundary refused between resuming the first worker and the end of the drill.
    pub refusals: Vec<RealRefusals>,
}

/// One of the two real workers in a drill.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Worker {
    /// The worker's holder identity in the Lease. Empty if the coordinator is external.
    pub holder: String,
    /// The worker's epoch.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub epoch: Option<Epoch>,
    /// A description of how the worker exited.
    pub end: String,
}

/// The writes that a boundary refused after the former owner was resumed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RealRefusals {
    /// The boundary's name.
    pub boundary: String,
    /// The number of refused writes. Absent if the boundary does not count them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub refused: Option<u64>,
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

/// Builds the drill report, without last claims. `workers` is the result of the run with real workers, if there
/// was one.
pub fn report(
    lock: &FencedLock,
    examined: &[ExaminedBoundary],
    workers: Option<Workers>,
    at: Time,
) -> DrillReport {
    let boundaries: Vec<_> = examined.iter().map(boundary_result).collect();

    let mut untested: Vec<_> = examined
        .iter()
        .zip(&boundaries)
        .flat_map(|(examined, result)| untested_items(examined, result))
        .collect();
    match &workers {
        None => untested.push(untested_workers()),
        Some(workers) => {
            untested.extend(workers.failure.iter().map(|why| Untested {
                what: "the workers".into(),
                why: why.clone(),
            }));
            untested.extend(workers.refusals.iter().filter_map(missing_refusals));
        }
    }

    let status = lock.status.as_ref();
    let open = status.and_then(lock_problem);
    let refused = boundaries
        .iter()
        .any(|result| result.conduct == Conduct::Refused);

    DrillReport {
        version: VERSION,
        at,
        lock: Lock {
            namespace: lock.metadata.namespace.clone().unwrap_or_default(),
            name: lock.metadata.name.clone().unwrap_or_default(),
            class: lock.spec.class,
            verdict: status.and_then(|status| status.verdict),
            lease: lock
                .spec
                .coordinator
                .lease
                .as_ref()
                .map(|lease| lease.name.clone()),
            epoch: status.and_then(|status| status.epoch),
            owner: status
                .and_then(|status| status.grant.as_ref())
                .map(|grant| grant.holder.as_str().to_owned()),
            open: open.clone(),
        },
        passed: refused
            && open.is_none()
            && boundaries.iter().all(|result| result.doubt().is_none())
            && workers.as_ref().is_none_or(Workers::were_fenced),
        boundaries,
        workers,
        untested,
        last_claims: BTreeMap::new(),
    }
}

/// The item that a report has if no real worker ran.
pub fn untested_workers() -> Untested {
    Untested {
        what: "the workers".into(),
        why: "no real worker ran, so this drill does not show how yours handles a refusal or the loss of the lock".into(),
    }
}

/// Returns a lock-level problem from the status: the boundaries refuse too late, refuse the wrong writers, or
/// do not count.
///
/// Reasons that concern one boundary are skipped: they may predate the drill, which reports each boundary
/// separately.
fn lock_problem(status: &FencedLockStatus) -> Option<String> {
    let is_bad = matches!(
        status.verdict,
        Some(Verdict::Invalid | Verdict::Violated | Verdict::Unenforced | Verdict::Unproven)
    );

    let reason = status
        .reason
        .as_deref()
        .filter(|reason| is_bad && !is_boundary_reason(reason))?;

    let message = find(&status.conditions, on_lock::COMPLIANT)
        .map_or("", |condition| condition.message.as_str());
    Some(format!("{reason}: {message}"))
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

/// Lists the untested items of a boundary.
fn untested_items(examined: &ExaminedBoundary, result: &Rehearsed) -> Vec<Untested> {
    let describe = |why: &String| Untested {
        what: format!("write boundary {:?}", examined.name),
        why: why.clone(),
    };
    let untested_boundary = result
        .why
        .iter()
        .filter(|_| result.conduct == Conduct::NotTested)
        .map(describe);

    let limits = examined
        .found
        .iter()
        .filter_map(|boundary| boundary.status.as_ref())
        .flat_map(|status| &status.limits);
    let limits = limits.map(|limit| Untested {
        what: format!("write boundary {:?}, {}", examined.name, limit.name),
        why: limit.detail.clone(),
    });

    untested_boundary.chain(limits).collect()
}

/// The untested item for a boundary that refused no write of the resumed worker, or does not count them.
fn missing_refusals(refusals: &RealRefusals) -> Option<Untested> {
    let why = match refusals.refused {
        None => {
            "this boundary does not count refused writes: check the first worker's output for errors"
        }
        Some(0) => {
            "it refused nothing after the first worker resumed; the worker may not have written to it"
        }
        Some(_) => return None,
    };

    Some(Untested {
        what: format!("write boundary {:?}, with real workers", refusals.boundary),
        why: why.into(),
    })
}

impl Workers {
    /// Describes the run in chronological order, one sentence per entry.
    pub fn story(&self) -> Vec<String> {
        let mut lines = Vec::new();
        let describe = |worker: &Worker| format!("{:?}", shorten(&worker.holder, 80));
        let took = |milliseconds: u64| format_micros(milliseconds.saturating_mul(1_000));

        if let Some(epoch) = self.first.epoch {
            lines.push(format!(
                "the first copy got epoch {epoch} as {}",
                describe(&self.first)
            ));
        }

        if let (Some(second), Some(takeover)) = (&self.second, self.takeover_milliseconds) {
            let takeover = took(takeover);
            lines.push(match second.epoch {
                Some(epoch) => format!(
                    "it was suspended; {takeover} later the second copy had epoch {epoch} as {}",
                    describe(second)
                ),
                None => format!(
                    "the first copy was suspended; {takeover} later the second copy was started"
                ),
            });

            let after = self
                .first_ended_after_milliseconds
                .map_or_else(String::new, |after| format!(", {} later", took(after)));
            lines.push(format!(
                "the first copy was resumed and {}{after}",
                self.first.end
            ));
            lines.push(format!("the second copy {}", second.end));
        }

        for RealRefusals { boundary, refused } in &self.refusals {
            let refused =
                refused.map_or_else(|| "not counted".to_owned(), |refused| refused.to_string());
            lines.push(format!(
                "writes that {boundary:?} refused meanwhile: {refused}"
            ));
        }

        lines.extend(
            self.failure
                .iter()
                .map(|failure| format!("INCOMPLETE: {failure}")),
        );

        lines
    }

    /// Whether the run completed and at least one boundary refused a write after the former owner was
    /// resumed.
    fn were_fenced(&self) -> bool {
        self.failure.is_none()
            && self.second.is_some()
            && self
                .refusals
                .iter()
                .any(|r| r.refused.is_some_and(|refused| refused > 0))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn lock() -> FencedLock {
        serde_json::from_value(
            json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "FencedLock", "metadata": {"name": "a",
                "namespace": "n"},
            "spec": {"class": "CorrectnessCritical", "coordinator": {"lease": {"name": "a"}}}}),
        )
        .unwrap()
    }

    fn boundary(type_: &str, verdict: &str, more: Value) -> WriteBoundary {
        let mut object = json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "WriteBoundary",
            "metadata": {"name": "b"},
            "spec": {"lockRef": {"name": "a"}, "type": type_}, "status": {"verdict": verdict, "reason": "R",
            "conditions": [{"type": "Proven", "status": "False", "reason": "R", "message": "why",
            "lastTransitionTime": "2026-12-04T00:00:00Z"}]}});
        if let Value::Object(more) = more {
            object["spec"].as_object_mut().unwrap().extend(more);
        }
        serde_json::from_value(object).unwrap()
    }

    fn drill(probes: &Value, failure: Option<&str>) -> ExaminationResult {
        let drill = json!({"request": "r", "beganAt": "2026-12-04T00:00:00Z", "tookMicroseconds": 7,
            "probes": probes, "failure": failure});
        ExaminationResult::Made(serde_json::from_value(drill).unwrap())
    }

    fn report_for(found: Option<WriteBoundary>, answer: ExaminationResult) -> DrillReport {
        report(
            &lock(),
            &[ExaminedBoundary {
                name: "b".into(),
                found,
                answer,
            }],
            None,
            Time("2026-12-04T00:00:00Z".parse().unwrap()),
        )
    }

    fn refused() -> Value {
        json!([{"name": "StaleRefused", "outcome": "Passed", "refused": 2, "words": "no"},
               {"name": "CleanConnection", "outcome": "NotApplicable", "detail": "one request"}])
    }

    #[test]
    fn drill_passes_only_with_refusals_and_no_unresolved_problem() {
        let proven = || Some(boundary("Postgres", "Proven", json!({"mode": "Enforce"})));
        let good = report_for(proven(), drill(&refused(), None));
        assert!(
            good.passed && good.boundaries[0].refused == 2 && good.boundaries[0].open.is_none(),
            "{good:?}"
        );
        // Negative cases: each violates one condition.
        let failed = json!([{"name": "StaleRefused", "outcome": "Failed", "detail": "was accepted"},
            {"name": "X", "outcome": "Passed", "refused": 1}]);
        let inconclusive = json!([{"name": "StaleRefused", "outcome": "Inconclusive",
            "detail": "a time-out"}, {"name": "X", "outcome": "Passed", "refused": 1}]);
        let accepted = json!([{"name": "CurrentAccepted", "outcome": "Passed"}]);
        let cases = vec![
            (
                proven(),
                drill(&failed, Some("connection lost")),
                Conduct::Failed,
                "StaleRefused: was accepted",
            ),
            (
                proven(),
                drill(&inconclusive, None),
                Conduct::NotTested,
                "StaleRefused: a time-out",
            ),
            (
                proven(),
                drill(&refused(), Some("the database is gone")),
                Conduct::NotTested,
                "the database is gone",
            ),
            (proven(), drill(&accepted, None), Conduct::NotTested, "why"),
            (
                proven(),
                ExaminationResult::None("no answer".into()),
                Conduct::NotTested,
                "no answer",
            ),
            (
                Some(boundary("Postgres", "Proven", json!({"mode": "Observe"}))),
                drill(&json!([]), None),
                Conduct::NotTested,
                "only observes",
            ),
            (
                Some(boundary("Postgres", "Invalid", json!({}))),
                drill(&refused(), None),
                Conduct::NotTested,
                "is invalid: why",
            ),
            (
                None,
                ExaminationResult::None(String::new()),
                Conduct::NotTested,
                "does not exist",
            ),
        ];
        for (found, answer, conduct, why) in cases {
            let report = report_for(found, answer);
            let result = &report.boundaries[0];
            assert!(
                !report.passed && result.conduct == conduct,
                "{why}: {report:?}"
            );
            assert!(
                result.why.as_ref().is_some_and(|text| text.contains(why)),
                "{why}: {report:?}"
            );
            assert_eq!(
                report.untested.len(),
                if conduct == Conduct::NotTested { 2 } else { 1 },
                "{report:?}"
            );
        }
        // The boundary refused the probes, but a bypass is known.
        let bypassed = report_for(
            Some(boundary("Postgres", "Violated", json!({"mode": "Enforce"}))),
            drill(&refused(), None),
        );
        assert!(
            !bypassed.passed && bypassed.boundaries[0].conduct == Conduct::Refused,
            "{bypassed:?}"
        );
        assert_eq!(bypassed.boundaries[0].open.as_deref(), Some("R: why"));
        // The proof or the verdict refers to an earlier generation.
        let evaluated_at = |generation: i64| {
            let mut found = boundary("Postgres", "Proven", json!({"mode": "Enforce"}));
            found.metadata.generation = Some(2);
            found.status.as_mut().unwrap().observed_generation = Some(generation);
            Some(found)
        };
        let examined_at = |generation: i64| {
            let ExaminationResult::Made(mut drill) = drill(&refused(), None) else {
                unreachable!()
            };
            drill.generation = Some(generation);
            ExaminationResult::Made(drill)
        };
        assert!(report_for(evaluated_at(2), examined_at(2)).passed);
        let changed = report_for(evaluated_at(2), examined_at(1));
        assert!(
            !changed.passed && changed.boundaries[0].conduct == Conduct::NotTested,
            "{changed:?}"
        );
        assert!(
            changed.boundaries[0]
                .why
                .as_ref()
                .is_some_and(|why| why.contains("drill again")),
            "{changed:?}"
        );
        let unevaluated = report_for(evaluated_at(1), examined_at(2));
        assert!(
            !unevaluated.passed
                && unevaluated.boundaries[0]
                    .open
                    .as_ref()
                    .is_some_and(|open| open.starts_with("NotJudged")),
            "{unevaluated:?}"
        );
        assert!(
            !report(&lock(), &[], None, bypassed.at.clone()).passed,
            "nothing was tested"
        );
        // The boundaries refuse, but later than the lock's contract requires.
        let mut weak = lock();
        weak.status = Some(
            serde_json::from_value(json!({"verdict": "Unenforced", "reason": "ContractTooWeak"}))
                .unwrap(),
        );
        let examined = [ExaminedBoundary {
            name: "b".into(),
            found: proven(),
            answer: drill(&refused(), None),
        }];
        let weak = report(&weak, &examined, None, bypassed.at);
        assert!(
            !weak.passed
                && weak
                    .lock
                    .open
                    .as_ref()
                    .is_some_and(|open| open.starts_with("ContractTooWeak")),
            "{weak:?}"
        );
    }

    /// A receiver that cannot refuse is never tested, and fails the drill unless that risk is accepted.
    #[test]
    fn external_receiver_is_reported_as_untested() {
        let db = || ExaminedBoundary {
            name: "db".into(),
            found: Some(boundary("Postgres", "Proven", json!({"mode": "Enforce"}))),
            answer: drill(&refused(), None),
        };
        for (verdict, passed) in [("RiskAccepted", true), ("CannotEnforce", false)] {
            let mail = boundary(
                "External",
                verdict,
                json!({"external": {"receiver": "the mail relay"}}),
            );
            let mail = ExaminedBoundary {
                name: "mail".into(),
                found: Some(mail),
                answer: drill(&refused(), None),
            };
            let both = report(
                &lock(),
                &[db(), mail.clone()],
                None,
                Time("2026-12-04T00:00:00Z".parse().unwrap()),
            );
            assert_eq!(both.passed, passed, "{both:?}");
            assert!(
                both.untested.iter().any(
                    |u| u.what.contains("mail") && u.why.contains("no guard at the mail relay")
                ),
                "{both:?}"
            );
            assert!(
                !report(&lock(), &[mail], None, both.at).passed,
                "nothing refused"
            );
        }
    }

    #[test]
    fn real_workers_pass_only_when_the_former_owner_was_refused() {
        let examined = [ExaminedBoundary {
            name: "b".into(),
            found: Some(boundary("Postgres", "Proven", json!({"mode": "Enforce"}))),
            answer: drill(&refused(), None),
        }];
        let completed_run = |refused: Option<u64>| Workers {
            second: Some(Worker::default()),
            refusals: vec![RealRefusals {
                boundary: "b".into(),
                refused,
            }],
            ..Workers::default()
        };
        let at = Time("2026-12-04T00:00:00Z".parse().unwrap());
        let report_for = |workers: Workers| report(&lock(), &examined, Some(workers), at.clone());
        assert!(
            report_for(completed_run(Some(3))).passed
                && report_for(completed_run(Some(3))).untested.is_empty()
        );
        for workers in [
            completed_run(Some(0)),
            completed_run(None),
            Workers {
                failure: Some("x".into()),
                ..completed_run(Some(3))
            },
            Workers {
                second: None,
                ..completed_run(Some(3))
            },
        ] {
            assert!(!report_for(workers.clone()).passed, "{workers:?}");
        }
        assert!(
            report_for(completed_run(None)).untested[0]
                .why
                .contains("does not count")
        );
    }
}
