//! Verifies that a lock's boundaries refuse former owners, after a revocation or a recovery.

use fencedlock_core::{
    api::{BoundaryType, BoundaryVerdict, FencedLock, FencedLockSpec},
    epoch::Epoch,
};

use super::{
    boundary_result::{ExaminedBoundary, boundary_result},
    error::Result,
    examinations::examine_settled,
    lock::LockHandle,
};

/// Whether a boundary refuses former owners.
#[derive(Debug, PartialEq, Eq)]
pub enum FencingState {
    Proven,
    /// Proven, except for the limits that its risk acceptance covers.
    RiskAccepted,
    /// The proof did not pass, for this reason.
    Unproven(String),
    /// It is known to accept a former owner, for this reason.
    NotFenced(String),
}

impl FencingState {
    /// The reason why a former owner's writes may take effect.
    pub fn problem(&self) -> Option<&str> {
        match self {
            Self::Proven | Self::RiskAccepted => None,
            Self::Unproven(reason) | Self::NotFenced(reason) => Some(reason),
        }
    }
}

/// The result for one boundary.
#[derive(Debug)]
pub struct BoundaryOutcome {
    pub name: String,
    /// `None` if the boundary does not exist.
    pub type_: Option<BoundaryType>,
    pub fence: Option<Epoch>,
    pub state: FencingState,
    /// Whether the boundary is declared to refuse former owners as soon as its fence has moved.
    must_refuse: bool,
}

/// The results for all boundaries of a lock.
pub struct FencingReport {
    pub boundaries: Vec<BoundaryOutcome>,
}

impl FencingReport {
    /// Whether every boundary that must refuse former owners was proven to do so.
    pub fn is_complete(&self) -> bool {
        self.boundaries
            .iter()
            .all(|boundary| !boundary.must_refuse || boundary.state.problem().is_none())
    }

    /// Withdraws the result of the boundaries whose fence was unknown when the floor was chosen. Their owner may be
    /// above that floor, where it looks like a later one.
    pub fn doubt_unread(&mut self, unread: &[String]) {
        for boundary in &mut self.boundaries {
            if unread.contains(&boundary.name) && boundary.state.problem().is_none() {
                let reason =
                    "its fence could not be read before the revocation: repeat the command";
                boundary.state = FencingState::Unproven(reason.to_owned());
            }
        }
    }

    /// Whether the lock has a boundary, and every boundary was proven to refuse former owners.
    pub fn is_fenced(&self) -> bool {
        !self.boundaries.is_empty()
            && self
                .boundaries
                .iter()
                .all(|boundary| boundary.state.problem().is_none())
    }
}

/// Tests each boundary, and reports whether it refuses all owners from before `epoch`. Earlier proofs do
/// not count, because a restore may have removed a guard.
pub async fn verify(handle: &LockHandle, lock: &FencedLock, epoch: Epoch) -> Result<FencingReport> {
    let examined = examine_settled(handle, lock).await?;
    Ok(FencingReport {
        boundaries: examined
            .iter()
            .map(|examined| evaluate(examined, &lock.spec, epoch))
            .collect(),
    })
}

fn evaluate(examined: &ExaminedBoundary, lock: &FencedLockSpec, epoch: Epoch) -> BoundaryOutcome {
    let result = boundary_result(examined);
    let boundary = examined.found.as_ref();
    let fence = boundary.and_then(|boundary| Some(boundary.status.as_ref()?.fence.as_ref()?.epoch));
    let can_refuse = result.type_.is_none_or(|type_| type_.kind().can_refuse);
    let is_conditional = boundary.is_some_and(|boundary| boundary.spec.is_conditional());
    let observes = boundary.is_some_and(|boundary| boundary.spec.observes());

    // Workers can raise the fences of keys above the floor before the database has applied it. So only the
    // applied floor shows that earlier claims are invalid.
    let is_keyed = boundary.is_some_and(|boundary| lock.is_keyed_at(&boundary.spec));
    let applied_floor =
        boundary.and_then(|boundary| Some(boundary.status.as_ref()?.keys?.applied_floor));

    let state = if !can_refuse {
        FencingState::NotFenced(result.why.clone().unwrap_or_default())
    } else if is_conditional {
        FencingState::NotFenced(
            "it refuses a former owner only after the new owner's first write".into(),
        )
    } else if let Some(problem) = result.doubt() {
        FencingState::Unproven(problem.into())
    } else if is_keyed && applied_floor < Some(epoch.get()) {
        FencingState::NotFenced(format!("it has not applied the floor {epoch} yet"))
    } else if !is_keyed && fence < Some(epoch) {
        FencingState::NotFenced(format!("its fence has not reached epoch {epoch} yet"))
    } else if result.verdict == Some(BoundaryVerdict::RiskAccepted) {
        FencingState::RiskAccepted
    } else {
        FencingState::Proven
    };

    let must_refuse = can_refuse && !observes && !is_conditional;
    BoundaryOutcome {
        name: result.name,
        type_: result.type_,
        fence,
        state,
        must_refuse,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::boundary_result::ExaminationResult;

    /// Evaluates one boundary for epoch 7. Null `probes` mean that the operator did not respond.
    fn report(spec: &Value, verdict: &str, fence: u64, probes: &Value) -> FencingReport {
        report_for(
            &json!({"lease": {"name": "a"}}),
            &examined(spec, verdict, fence, probes),
        )
    }

    fn report_for(coordinator: &Value, examined: &ExaminedBoundary) -> FencingReport {
        let lock = json!({"class": "CorrectnessCritical", "coordinator": coordinator});
        let lock = serde_json::from_value(lock).unwrap();
        FencingReport {
            boundaries: vec![evaluate(examined, &lock, Epoch::new(7).unwrap())],
        }
    }

    fn examined(spec: &Value, verdict: &str, fence: u64, probes: &Value) -> ExaminedBoundary {
        let mut boundary = json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "WriteBoundary",
            "metadata": {"name": "b"}, "spec": spec,
            "status": {"verdict": verdict, "reason": "R", "fence": {"epoch": fence, "holder": ""}}});
        boundary["spec"]["lockRef"] = json!({"name": "a"});
        let answer = if probes.is_null() {
            ExaminationResult::None("no result".into())
        } else {
            let drill = json!({"request": "r", "beganAt": "2026-12-04T00:00:00Z", "tookMicroseconds": 1,
                "probes": probes});
            ExaminationResult::Made(serde_json::from_value(drill).unwrap())
        };
        ExaminedBoundary {
            name: "b".into(),
            found: serde_json::from_value(boundary).unwrap(),
            answer,
        }
    }

    fn refused() -> Value {
        json!([{"name": "StaleRefused", "outcome": "Passed", "refused": 2}])
    }

    #[test]
    fn proven_boundary_at_or_above_the_epoch_is_fenced() {
        for (verdict, fence, expected) in [
            ("Proven", 7, FencingState::Proven),
            ("Proven", 8, FencingState::Proven),
            ("RiskAccepted", 7, FencingState::RiskAccepted),
        ] {
            let report = report(
                &json!({"type": "Postgres", "mode": "Enforce"}),
                verdict,
                fence,
                &refused(),
            );
            assert_eq!(report.boundaries[0].state, expected);
            assert!(report.is_fenced());
        }
    }

    #[test]
    fn a_fence_that_was_not_read_before_the_revocation_is_unproven() {
        for (unread, is_fenced) in [("b", false), ("another", true)] {
            let spec = json!({"type": "Postgres", "mode": "Enforce"});
            let mut report = report(&spec, "Proven", 7, &refused());

            report.doubt_unread(&[unread.to_owned()]);
            assert_eq!(report.is_fenced(), is_fenced, "{unread}");
        }
    }

    #[test]
    fn keys_are_fenced_only_once_the_floor_is_applied() {
        let keyed = json!({"external": {"system": "Redis", "token": "None", "epochs": "Database"}});
        for (fence, applied_floor, is_fenced) in [
            (900, None, false),
            (900, Some(6), false),
            (3, Some(7), true),
        ] {
            let mut examined = examined(
                &json!({"type": "Postgres", "mode": "Enforce"}),
                "Proven",
                fence,
                &refused(),
            );
            let status = examined.found.as_mut().unwrap().status.as_mut().unwrap();
            status.keys = applied_floor.map(|applied_floor| fencedlock_core::api::KeyFences {
                estimated_count: 1,
                applied_floor,
            });
            assert_eq!(
                report_for(&keyed, &examined).is_fenced(),
                is_fenced,
                "{applied_floor:?}"
            );
        }
    }

    /// Each is reported with a reason, and makes the report incomplete if it should have refused.
    #[test]
    fn other_boundaries_are_never_reported_as_fenced() {
        let accepted =
            json!([{"name": "StaleRefused", "outcome": "Failed", "detail": "it was accepted"}]);
        let enforcing = json!({"type": "Postgres", "mode": "Enforce"});
        let observing = json!({"type": "Postgres", "mode": "Observe"});
        let external = json!({"type": "External", "external": {"receiver": "mail"}});
        let conditional = json!({"type": "Postgres", "postgres": {
            "connection": {"secretKeyRef": {"name": "s", "key": "k"}},
            "tables": [{"schema": "p", "name": "t"}],
            "conditionalUpdate": {"statement": "s", "fenceColumn": "f",
                "parameters": {"key": 1, "payload": 2, "epoch": 3}}}});
        for (spec, verdict, fence, probes, problem, is_complete) in [
            (
                &enforcing,
                "Proven",
                6,
                refused(),
                "has not reached epoch 7",
                false,
            ),
            (&enforcing, "Violated", 7, refused(), "R: ", false),
            (&enforcing, "Proven", 7, accepted, "it was accepted", false),
            (&enforcing, "Proven", 7, Value::Null, "no result", false),
            (&observing, "Unproven", 7, refused(), "R: ", true),
            (
                &external,
                "RiskAccepted",
                7,
                refused(),
                "no guard at mail",
                true,
            ),
            (
                &conditional,
                "Proven",
                7,
                refused(),
                "only after the new owner's first write",
                true,
            ),
        ] {
            let mut beside = report(&enforcing, "Proven", 7, &refused());
            beside
                .boundaries
                .extend(report(spec, verdict, fence, &probes).boundaries);
            assert_eq!(
                (beside.is_complete(), beside.is_fenced()),
                (is_complete, false)
            );

            let report = report(spec, verdict, fence, &probes);
            let boundary = &report.boundaries[0];
            assert!(
                boundary
                    .state
                    .problem()
                    .is_some_and(|text| text.contains(problem)),
                "{boundary:?}"
            );
            assert_eq!(
                (report.is_complete(), report.is_fenced()),
                (is_complete, false),
                "{boundary:?}"
            );
        }
    }
}
