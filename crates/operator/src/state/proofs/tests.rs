//! The transitions of a boundary's proof, as tables. Each row has a list of events and the resulting state.

use std::{sync::Arc, time::Duration};

use fencedlock_core::{
    api::{DRILL_ANNOTATION, KeyFences, LimitName, Reason, ShortDuration, WriteBoundary},
    epoch::Epoch,
};
use fencedlock_memory::Memory;
use fencedlock_rules::{
    findings::{
        evidence::{Evidence, LockState},
        finding::{Finding, FindingReason, Obstacle},
    },
    observe::counts_reset::COUNTS_RESET_ANNOTATION,
    verdict::boundary::{BoundaryVerdictInput, evaluate},
};
use fencedlock_store::{
    Backend, Examination, ExamineError, ExamineRequest, Fence, Handover, MovedBy, Observation,
    Owner, QueuedExamination, StoreError, Urgency,
};
use futures::future::BoxFuture;
use k8s_openapi::jiff::Timestamp;
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::{sync::oneshot, time::Instant};

use crate::{
    objects::key::key_of,
    state::proofs::{ExaminationJob, Proofs},
};

type Reply = oneshot::Sender<Result<Examination, ExamineError>>;

/// A backend whose proof attempts run until the test replies. It holds the description of the running one.
#[derive(Debug, Default)]
struct Scripted(Mutex<Option<(String, Reply)>>);

impl Backend for Scripted {
    fn observe(&self) -> BoxFuture<'_, Result<Observation, StoreError>> {
        unreachable!()
    }

    fn activate<'a>(
        &'a self,
        _: &'a Owner,
        _: bool,
    ) -> BoxFuture<'a, Result<Handover, StoreError>> {
        unreachable!()
    }

    fn examine<'a>(
        &'a self,
        request: &'a ExamineRequest,
        urgency: Urgency,
    ) -> BoxFuture<'a, QueuedExamination<'a>> {
        let report: QueuedExamination<'a> = Box::pin(async move {
            let (reply, result) = oneshot::channel();
            let description = format!("{urgency:?}{}", if request.repair { " repair" } else { "" });
            assert!(
                self.0.lock().replace((description, reply)).is_none(),
                "two examinations run at once"
            );
            result.await.unwrap()
        });
        Box::pin(std::future::ready(report))
    }
}

/// One boundary, on a paused clock.
struct Scenario {
    proofs: Proofs,
    backend: Arc<Scripted>,
    boundary: WriteBoundary,
    moved_by: MovedBy,
    is_keyed: bool,
    expect_claims_every: Option<ShortDuration>,
    began: Instant,
}

impl Scenario {
    fn new() -> Self {
        let boundary = json!({"metadata": {"name": "db", "namespace": "n", "uid": "u", "generation": 1},
            "spec": {"lockRef": {"name": "a"}, "type": "Postgres", "mode": "Enforce"}, "status": {"observedGeneration": 1}});
        Self {
            proofs: Proofs::default(),
            backend: Arc::default(),
            boundary: serde_json::from_value(boundary).unwrap(),
            moved_by: MovedBy::Operator,
            is_keyed: false,
            expect_claims_every: None,
            began: Instant::now(),
        }
    }

    fn now(&self) -> Timestamp {
        Timestamp::from_second(1_800_000_000).unwrap() + self.began.elapsed()
    }

    /// Reconciles, and lets background tasks run. Returns the requeue delay.
    async fn drive(&self) -> Duration {
        let job = ExaminationJob {
            backend: self.backend.clone(),
            claims_poll: Duration::from_mins(1),
            request: ExamineRequest {
                moved_by: self.moved_by,
                ..ExamineRequest::default()
            },
            is_keyed: Some(self.is_keyed),
            expect_claims_every: self.expect_claims_every,
            timeout: Duration::from_hours(24),
            gate: Arc::default(),
            is_current: Box::new(|| true),
        };
        let wait = self.proofs.drive(&self.boundary, job, self.now()).unwrap();
        tick().await;
        wait
    }

    /// The reason of the verdict. The lock's state does not affect it.
    fn reason(&self) -> Reason {
        let findings = self.proofs.evidence(&self.boundary, self.now());
        let facts = BoundaryVerdictInput {
            spec: &self.boundary.spec,
            field_errors: &[],
            target_shared: None,
            lock: &LockState::Taken,
            evidence: &Evidence::Seen(Box::new(findings)),
            now: self.now(),
        };
        evaluate(&facts).reason
    }

    /// Replaces fields of the status.
    fn set_status(&mut self, fields: &Value) {
        let mut status = json!(self.boundary.status);
        status
            .as_object_mut()
            .unwrap()
            .extend(fields.as_object().unwrap().clone());
        self.boundary.status = serde_json::from_value(status).unwrap();
    }

    /// Applies an event, which is a name with an optional number.
    async fn apply(&mut self, event: &str) {
        let (name, number) = event
            .split_once('=')
            .map_or((event, 7), |(name, n)| (name, n.parse().unwrap()));
        let (key, seconds) = (key_of(&self.boundary), Duration::from_secs(number));
        let owner = || Owner::nobody(Epoch::new(number).unwrap());
        match name {
            "wait" => tokio::time::advance(seconds).await,
            "drive" => drop(self.drive().await),
            "change" => self.proofs.examine_now(&key),
            "activated" => self.proofs.fence_activated(&key, &owner(), Instant::now()),
            "activation-failed" => self.proofs.activation_failed(&key),
            "closed" => self.proofs.fence_draining(&key, &owner()),
            "fence-lost" => self.proofs.fence_moved(&key, None),
            "withdraw" => self
                .proofs
                .withdraw(&key, "a server did not confirm", seconds),
            "hold" => drop(self.proofs.hold_withdrawal(&key, seconds)),
            "new-leader" => self.proofs.reset_caches(),
            "deleted" => self.proofs.forget(&key),
            "new-spec" => {
                self.boundary.metadata.generation =
                    self.boundary.metadata.generation.map(|n| n + 1);
            }
            "account" => {
                self.boundary.spec.service_account =
                    serde_json::from_value(json!({"name": "c"})).ok();
            }
            "drill" => {
                self.boundary.metadata.annotations =
                    Some([(DRILL_ANNOTATION.into(), event.into())].into());
            }
            "keyed" => self.is_keyed = !self.is_keyed,
            "floor" => {
                self.moved_by = MovedBy::Owners {
                    floor: number,
                    newest: None,
                }
            }
            "no-lock" => self.moved_by = MovedBy::Unknown,
            "claims" => self.expect_claims_every = Some(ShortDuration::from_secs(30)),
            "status-fence" => self.set_status(&json!({"fence": {"epoch": number, "holder": ""}})),
            "status-unproven" => self.set_status(&json!({"proof": null, "verdict": "Unproven"})),
            "publish" => {
                let verdict = if self.reason() == Reason::AllProbesPassed {
                    "Proven"
                } else {
                    "Unproven"
                };
                self.set_status(&json!({"verdict": verdict, "reason": self.reason(),
                    "observedGeneration": self.boundary.metadata.generation,
                    "proof": self.proofs.proof(&self.boundary, self.now())}));
                self.proofs
                    .mark_reported(&key, self.boundary.status.as_ref().unwrap());
            }
            _ => self.examine(result(name, number).await).await,
        }
        tick().await;
    }

    /// Ends the running proof attempt, or else a new one, and collects its result.
    async fn examine(&self, result: Result<Examination, ExamineError>) {
        if self.backend.0.lock().is_none() {
            self.proofs.examine_now(&key_of(&self.boundary));
            self.drive().await;
        }
        self.backend
            .0
            .lock()
            .take()
            .unwrap()
            .1
            .send(result)
            .unwrap();
        tick().await;
        self.drive().await;
    }

    /// The verdict's reason, what the next status would report, and the next or running proof attempt.
    async fn state(&self) -> String {
        let wait = self.drive().await;
        let unreported = self.proofs.unreported(&key_of(&self.boundary));
        let fence = self.proofs.evidence(&self.boundary, self.now()).fence;
        let next = match &*self.backend.0.lock() {
            Some((description, _)) => description.clone(),
            None if wait > Duration::from_mins(1) => "later".to_owned(),
            None => format!("in {}s", wait.as_millis().div_ceil(1000)),
        };
        let drill = self.proofs.drill(&self.boundary);
        let parts = [
            Some(self.reason().to_string()),
            self.proofs
                .proof(&self.boundary, self.now())
                .map(|_| "proof".to_owned()),
            fence.map(|(epoch, _)| format!("fence={epoch}")),
            unreported.fence.map(|_| "read".to_owned()),
            unreported.void.map(|_| "void".to_owned()),
            (unreported.refused > 0).then(|| format!("refused={}", unreported.refused)),
            drill.map(|drill| {
                if drill.failure.is_some() {
                    "drill-failed"
                } else {
                    "drilled"
                }
                .to_owned()
            }),
        ];
        format!(
            "{}; {next}",
            parts.into_iter().flatten().collect::<Vec<_>>().join(" ")
        )
    }
}

/// Advances the paused clock, which happens only once all tasks are idle.
async fn tick() {
    tokio::time::sleep(Duration::from_millis(1)).await;
}

/// The result of a proof attempt. `number` is the epoch of the fence and the counter of refused writes.
async fn result(name: &str, number: u64) -> Result<Examination, ExamineError> {
    let mut found = Memory::default()
        .examine(&ExamineRequest::default(), Urgency::Routine)
        .await
        .await
        .unwrap();

    found.fence = Epoch::new(number).ok().map(|epoch| Fence {
        epoch,
        holder: None,
    });
    found.refused = Some(number);
    if matches!(
        name,
        "incomplete" | "voiding" | "failover" | "draining" | "unenrolled"
    ) {
        let reason = match name {
            "draining" => Reason::Draining,
            "unenrolled" => Reason::NotEnrolled,
            _ => Reason::Inconclusive,
        };
        found.answers = None;
        found
            .findings
            .end_early(Obstacle::named(reason), "interrupted");
    }
    let error = StoreError::unreachable("down");
    match name {
        "pass" | "incomplete" => {}
        "timeout" => return Err(ExamineError::Inconclusive(error)),
        "rejected" => return Err(ExamineError::VoidsProof(error)),
        "bypass" => found.findings.push(Finding::bypass(true, "a bypass")),
        "altered" => found
            .findings
            .push(Finding::new(FindingReason::GuardAltered, "disabled")),
        "limited" => found
            .findings
            .push(Finding::limit(LimitName::FailoverMayForget, "x")),
        "failover" => found.server = "another".into(),
        "voiding" | "draining" | "unenrolled" => found.voids_proof = true,
        "keys" => {
            found.keys = Some(KeyFences {
                estimated_count: 1,
                applied_floor: number,
            });
        }
        _ => panic!("unknown event {name}"),
    }
    Ok(found)
}

async fn check(rows: &[(&str, &str)]) {
    let mut failures = Vec::new();
    for (events, expected) in rows {
        let mut scenario = Scenario::new();
        for event in events.split_whitespace() {
            scenario.apply(event).await;
        }
        let actual = scenario.state().await;
        if actual != *expected {
            failures.push(format!(
                "after {events:?}: expected {expected:?}, found {actual:?}"
            ));
        }
    }
    assert!(failures.is_empty(), "\n{}", failures.join("\n"));
}

#[tokio::test(start_paused = true)]
async fn an_examination_renews_keeps_or_voids_the_proof() {
    check(&[
        ("", "ProofPending; Routine"),
        ("pass", "AllProbesPassed proof fence=7 read; later"),
        ("incomplete", "Inconclusive fence=7 read; later"),
        (
            "pass incomplete",
            "AllProbesPassed proof fence=7 read; in 10s",
        ),
        (
            "limited incomplete",
            "LimitNotAccepted proof fence=7 read; in 10s",
        ),
        ("limited pass", "AllProbesPassed proof fence=7 read; later"),
        ("pass voiding", "Inconclusive fence=7 read void; in 10s"),
        (
            "pass voiding publish incomplete",
            "Inconclusive fence=7 read; in 10s",
        ),
        (
            "pass failover",
            "Inconclusive proof fence=7 read void; in 10s",
        ),
        ("pass bypass", "BypassFound fence=7 read; later"),
        ("pass altered", "GuardAltered fence=7 read; in 10s"),
        (
            "pass altered wait=10",
            "GuardAltered fence=7 read; Urgent repair",
        ),
        ("pass draining", "Draining fence=7 read; in 2s"),
        ("pass unenrolled", "NotEnrolled fence=7 read void; in 10s"),
        (
            "pass wait=300",
            "AllProbesPassed proof fence=7 read; Routine",
        ),
        ("pass wait=901", "ProofExpired proof fence=7 read; Routine"),
    ])
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_failed_examination_is_retried_with_backoff() {
    check(&[
        ("timeout", "Inconclusive; in 1s"),
        ("timeout wait=1", "Inconclusive; Routine"),
        (
            "timeout wait=1 drive timeout wait=1 drive timeout",
            "Inconclusive; in 2s",
        ),
        ("timeout change", "Inconclusive; Urgent"),
        ("pass timeout", "AllProbesPassed proof fence=7 read; in 1s"),
        (
            "pass timeout wait=901",
            "Inconclusive proof fence=7 read; Urgent",
        ),
        ("pass rejected", "Inconclusive fence=7 read void; in 1s"),
        (
            "pass rejected pass",
            "AllProbesPassed proof fence=7 read void; later",
        ),
        (
            "pass publish deleted drive wait=300 drive rejected",
            "Inconclusive void; in 1s",
        ),
        ("unenrolled timeout", "Inconclusive fence=7 read; in 1s"),
    ])
    .await;
}

#[tokio::test(start_paused = true)]
async fn events_bring_the_next_examination_forward() {
    check(&[
        ("pass change", "AllProbesPassed proof fence=7 read; Urgent"),
        (
            "drive change pass",
            "AllProbesPassed proof fence=7 read; in 1s",
        ),
        (
            "pass activation-failed",
            "AllProbesPassed proof fence=7 read; in 5s",
        ),
        (
            "bypass activation-failed",
            "BypassFound fence=7 read; later",
        ),
        ("pass=0 activated", "AllProbesPassed proof fence=7; in 5s"),
        (
            "drive activated pass=0",
            "AllProbesPassed proof fence=7; in 1s",
        ),
        ("pass floor=9", "AllProbesPassed proof fence=7 read; Urgent"),
        ("floor=9 pass", "AllProbesPassed proof fence=7 read; in 10s"),
        (
            "floor=5 pass no-lock drive floor=5",
            "AllProbesPassed proof fence=7 read; later",
        ),
        (
            "keyed floor=9 keys=8",
            "AllProbesPassed proof fence=8; in 10s",
        ),
        (
            "keyed floor=9 keys=9",
            "AllProbesPassed proof fence=9; later",
        ),
        ("claims pass", "NoClaimSeen proof fence=7 read; in 60s"),
        (
            "pass publish deleted claims",
            "AllProbesPassed proof; Routine",
        ),
        ("pass drill", "AllProbesPassed proof fence=7 read; Urgent"),
        (
            "pass drill pass",
            "AllProbesPassed proof fence=7 read drilled; later",
        ),
        (
            "drive drill pass",
            "AllProbesPassed proof fence=7 read; Urgent",
        ),
        ("timeout drill", "Inconclusive; Urgent"),
        ("drill timeout", "Inconclusive drill-failed; in 1s"),
    ])
    .await;
}

#[tokio::test(start_paused = true)]
async fn only_an_examination_that_starts_after_a_withdrawal_restores_the_proof() {
    check(&[
        ("pass withdraw=20", "Inconclusive fence=7 read void; in 20s"),
        ("bypass withdraw=20", "BypassFound fence=7 read; in 20s"),
        (
            "pass withdraw=20 pass",
            "ProofPending fence=7 read void; in 2s",
        ),
        (
            "pass withdraw=20 wait=21 pass",
            "AllProbesPassed proof fence=7 read void; later",
        ),
        (
            "pass withdraw=20 withdraw=1 wait=2 pass",
            "ProofPending fence=7 read void; in 2s",
        ),
        (
            "pass withdraw=20 hold=0 pass",
            "AllProbesPassed proof fence=7 read void; later",
        ),
        (
            "pass withdraw=20 change drive hold=0 pass",
            "ProofPending fence=7 read void; in 2s",
        ),
        (
            "pass withdraw=0 pass hold=20 pass",
            "AllProbesPassed proof fence=7 read void; later",
        ),
        (
            "account pass publish status-unproven",
            "Inconclusive fence=7 void; Routine",
        ),
        (
            "account pass status-unproven",
            "AllProbesPassed proof fence=7 read; Routine",
        ),
        (
            "pass publish status-unproven",
            "AllProbesPassed proof fence=7; Routine",
        ),
    ])
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_new_spec_leader_or_source_of_epochs_discards_the_evidence() {
    check(&[
        ("pass publish new-spec", "ProofPending proof; Routine"),
        (
            "pass publish new-spec incomplete",
            "Inconclusive proof fence=7 read; in 10s",
        ),
        ("drive new-spec pass", "ProofPending; Routine"),
        ("drill pass new-spec", "ProofPending read drilled; Routine"),
        ("pass new-leader", "ProofPending; Routine"),
        ("pass publish new-leader", "AllProbesPassed proof; later"),
        ("drive new-leader pass", "ProofPending; Routine"),
        ("pass pass=9 new-leader", "ProofPending refused=2; Routine"),
        ("drive deleted pass", "ProofPending; Routine"),
        ("pass publish keyed", "ProofPending fence=7 void; Urgent"),
        ("drive keyed pass", "ProofPending; Urgent"),
    ])
    .await;
}

#[tokio::test(start_paused = true)]
async fn the_latest_knowledge_of_the_fence_counts() {
    check(&[
        ("pass activated=8", "AllProbesPassed proof fence=8; later"),
        (
            "drive activated=8 pass",
            "AllProbesPassed proof fence=8; later",
        ),
        (
            "pass activated=8 pass",
            "AllProbesPassed proof fence=7 read; later",
        ),
        ("pass fence-lost", "AllProbesPassed proof; later"),
        ("pass closed=8", "AllProbesPassed proof fence=8 read; later"),
        (
            "pass closed=8 pass",
            "AllProbesPassed proof fence=7 read; later",
        ),
        (
            "pass status-fence=8",
            "AllProbesPassed proof fence=7; Routine",
        ),
        (
            "pass status-fence=8 pass",
            "AllProbesPassed proof fence=7 read; later",
        ),
        (
            "pass status-fence=8 incomplete",
            "Inconclusive fence=7 read; in 10s",
        ),
        (
            "pass pass=9 pass=10",
            "AllProbesPassed proof fence=10 read refused=3; later",
        ),
        (
            "pass failover=9",
            "Inconclusive proof fence=9 read void; in 10s",
        ),
    ])
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_reset_is_examined_at_once_and_then_each_minute_until_a_worker_has_used_its_claim() {
    async fn assert_next(scenario: &Scenario, next: &str, count: Option<u64>) {
        let state = scenario.state().await;
        assert!(state.ends_with(next), "{state}");
        let observed = scenario.proofs.observed(&scenario.boundary);
        assert_eq!(
            observed.and_then(|observed| observed.would_refuse),
            count,
            "{state}"
        );
    }
    let mut scenario = Scenario::new();
    scenario.boundary.spec.mode = serde_json::from_value(json!("Observe")).unwrap();
    scenario.apply("pass").await;
    assert_next(&scenario, "; later", Some(7)).await;

    let reset = format!("7@{}", scenario.now());
    scenario.boundary.metadata.annotations = Some([(COUNTS_RESET_ANNOTATION.into(), reset)].into());
    assert_next(&scenario, "; Routine", None).await;
    scenario.apply("pass").await;
    assert_next(&scenario, "; in 60s", Some(0)).await;
    scenario.apply("wait=60").await;
    assert_next(&scenario, "; Routine", Some(0)).await;
    let found = result("pass", 7).await.unwrap();
    scenario
        .examine(Ok(Examination {
            last_claim_at: Some(scenario.now()),
            ..found
        }))
        .await;
    assert_next(&scenario, "; later", Some(0)).await;

    scenario.boundary.metadata.annotations = None;
    assert_next(&scenario, "; Routine", None).await;
}
