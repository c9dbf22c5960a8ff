//! Builds the drill report for incident reviews from the operator's proofs.
//!
//! These types define the versioned JSON format. Within a version, fields may be added, but none is removed
//! or changes its meaning.
//!
//! Start with [`report`]. Requesting proofs, running workers and rendering tables belong elsewhere.

use std::collections::BTreeMap;

use fencedlock_admin::boundary_result::{Conduct, ExaminedBoundary, Rehearsed, boundary_result};
use fencedlock_core::{
    api::{
        FencedLock, FencedLockStatus, LockClass, Reason, Verdict,
        conditions::{find, lock as on_lock},
    },
    epoch::Epoch,
    util::{schemas::TimeSchema, text::age},
};
use fencedlock_rules::verdict::lock::is_boundary_reason;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use schemars::JsonSchema;
use serde::Serialize;

use crate::untested::Untested;

/// The version of the JSON format.
const VERSION: &str = "fencedlock.dev/drill/v1";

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
    /// Whether every boundary that can refuse stale writes did so, and no problem is unresolved. With real workers, their
    /// drill has to pass too, and boundaries without a guard do not count.
    pub passed: bool,
    /// The lock's boundaries.
    pub boundaries: Vec<Rehearsed>,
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

/// Builds the drill report, without last claims.
pub(super) fn report(lock: &FencedLock, examined: &[ExaminedBoundary], at: Time) -> DrillReport {
    let boundaries: Vec<_> = examined.iter().map(boundary_result).collect();

    let mut untested: Vec<_> = examined
        .iter()
        .zip(&boundaries)
        .flat_map(|(examined, result)| untested_items(examined, result))
        .collect();
    untested.push(untested_workers());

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
            && boundaries.iter().all(|result| result.doubt().is_none()),
        boundaries,
        untested,
        last_claims: BTreeMap::new(),
    }
}

/// The item that a report has if no real worker ran.
pub(super) fn untested_workers() -> Untested {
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
        .filter(|reason| is_bad && !Reason::named(reason).is_some_and(is_boundary_reason))?;

    let message = find(&status.conditions, on_lock::COMPLIANT)
        .map_or("", |condition| condition.message.as_str());
    Some(format!("{reason}: {message}"))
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

#[cfg(test)]
mod tests {
    use fencedlock_admin::boundary_result::ExaminationResult;
    use fencedlock_core::api::WriteBoundary;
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
            !report(&lock(), &[], bypassed.at.clone()).passed,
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
        let weak = report(&weak, &examined, bypassed.at);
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
                Time("2026-12-04T00:00:00Z".parse().unwrap()),
            );
            assert_eq!(both.passed, passed, "{both:?}");
            assert!(
                both.untested.iter().any(
                    |u| u.what.contains("mail") && u.why.contains("no guard at the mail relay")
                ),
                "{both:?}"
            );
            assert!(!report(&lock(), &[mail], both.at).passed, "nothing refused");
        }
    }
}
