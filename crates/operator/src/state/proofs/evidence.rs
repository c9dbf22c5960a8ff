//! What is known about a boundary's guard, and whether its proof still counts. Pure.
//!
//! A transition that voids a proof returns the message of the Event that reports it.

use std::{sync::Arc, time::Duration};

use fencedlock_core::{
    api::{KeyFences, Problem, Reason, WriteBoundary},
    epoch::Epoch,
};
use fencedlock_rules::findings::{
    evidence::BoundaryEvidence,
    finding::{Finding, FindingReason, Findings},
    recorded_findings::from_status,
};
use fencedlock_store::{
    Examination, Fence, MovedBy,
    proof::{ProbeResults, Proven, conclude},
};
use k8s_openapi::jiff::Timestamp;
use tokio::time::Instant;

use super::{
    examination::Examined,
    publication::proof_to_publish,
    schedule::{DRAIN_POLL, REPAIR_DELAY},
};
use crate::decide::boundary_snapshot::KnownFence;

/// When this process set a fence or found it lost, and the result. It overrides proof attempts that began earlier.
pub(super) type FenceChange = (Instant, KnownFence);

/// The fence, if it was moved after `instant`.
pub(super) fn moved_after(
    moved: Option<FenceChange>,
    instant: Option<Instant>,
) -> Option<KnownFence> {
    moved
        .filter(|(at, _)| instant < Some(*at))
        .map(|(_, fence)| fence)
}

#[derive(Default)]
pub(super) struct ProofEvidence {
    pub(super) last: Option<Examined>,
    pub(super) seen: BoundaryEvidence,
    /// The last complete proof, until it is voided.
    pub(super) proven: Option<Proven>,
    /// The error of the last proof attempt, if it failed.
    pub(super) failure: Option<Finding>,
    /// What the backend found after that failure.
    pub(super) diagnosis: Vec<Problem>,
    /// Whether the proof was voided. The status must then drop it, even if no attempt has succeeded yet.
    pub(super) was_voided: bool,
    /// Set while the contract is withdrawn. Only a proof attempt that starts after this time restores it.
    pub(super) withdrawn_until: Option<Instant>,
    /// When an activation last found the fence closed and draining, and for which owner.
    pub(super) draining: Option<FenceChange>,
    /// Whether the evidence is about a guard whose database issues the lock's epochs.
    pub(super) is_keyed: bool,
    /// The last reading of that guard's fences per key.
    pub(super) keys: Option<KeyFences>,
}

impl ProofEvidence {
    /// Restores the evidence from the boundary's status. Also returns whether its verdict was good. With
    /// `is_outdated`, that status is about a guard of an earlier release.
    pub(super) fn recorded(boundary: &WriteBoundary, is_outdated: bool) -> (Self, bool) {
        let keys = boundary.status.as_ref().and_then(|status| status.keys);
        let status = boundary.status.as_ref().filter(|_| !is_outdated);
        let proven = status
            .and_then(|status| status.proof.as_ref())
            .map(Proven::recorded);
        let current =
            status.filter(|status| status.observed_generation == boundary.metadata.generation);
        let (seen, is_good) = current.map_or_else(Default::default, from_status);

        let evidence = Self {
            seen,
            proven,
            is_keyed: keys.is_some(),
            keys,
            ..Self::default()
        };
        (evidence, is_good)
    }

    /// Discards the proof, because the store is not the one that was proven.
    #[must_use]
    pub(super) fn void(&mut self, cause: &str) -> Option<String> {
        self.seen.proof = None;
        self.was_voided = true;
        self.proven
            .take()
            .map(|_| format!("the last proof no longer counts: {cause}"))
    }

    /// Discards the proof, and any proof from an attempt that starts before `until`.
    #[must_use]
    pub(super) fn withdraw(&mut self, cause: &str, until: Instant) -> Option<String> {
        let was_valid = self
            .seen
            .proof
            .as_ref()
            .is_some_and(|proof| proof.void.is_none());

        if was_valid {
            self.seen.findings.push(Finding::failed_check(cause, None));
        }

        self.withdrawn_until = self.withdrawn_until.max(Some(until));
        self.void(cause).filter(|_| was_valid)
    }

    /// Records a proof attempt. A rolled-back fence means that this is not the store that was proven, even if
    /// everything else matches.
    #[must_use]
    pub(super) fn examined(
        &mut self,
        mut examined: Examined,
        is_rolled_back: bool,
        generation: Option<i64>,
        date: Timestamp,
    ) -> Option<String> {
        let found = &examined.examination;
        let void = self.void_if_outdated(found, generation);

        let (mut seen, proven) = conclude(
            found,
            self.proven.as_ref().filter(|_| !is_rolled_back),
            generation,
            date,
        );

        if proven.is_some() && seen.findings.unproven().is_some() {
            seen.findings = with_earlier_risks(&seen.findings, &self.seen.findings);
        }

        self.seen = seen;
        self.proven = proven;
        self.failure = None;
        self.diagnosis = Vec::new();
        self.keys = found.keys.or(self.keys).filter(|_| self.is_keyed);

        if self.proof_delay(&examined).is_some() {
            self.proven = None;
            self.seen.proof = None;
        } else if self.proven.is_some() {
            self.withdrawn_until = None;
        }

        let answers = &mut Arc::make_mut(&mut examined.examination).answers;
        answers.iter_mut().for_each(ProbeResults::forget_refusals);
        self.last = Some(examined);
        void
    }

    /// Compares the last proof with a new report, and discards it if the report demands that. Returns the message of
    /// the Event if the proof no longer counts.
    fn void_if_outdated(&mut self, found: &Examination, generation: Option<i64>) -> Option<String> {
        let unfinished = found.findings.unproven_cause();

        if matches!(unfinished, Some((Reason::Draining, _))) {
            // A drain is expected after a change of the spec, and must not cause a warning.
            self.proven = None;
            None
        } else if found.voids_proof {
            self.void(unfinished.map_or("the proof is incomplete", |(_, cause)| cause))
        } else {
            let proven = self.proven.as_ref();
            let proven =
                proven.filter(|proven| proven.generation == generation && !found.server.is_empty());
            proven.and_then(|proven| proven.void(generation, &found.guard, &found.server))
        }
    }

    /// The time until the next attempt, if the backend or a withdrawal keeps one from giving a proof.
    pub(super) fn proof_delay(&self, examined: &Examined) -> Option<Duration> {
        match examined.examination.findings.unproven_cause() {
            Some((Reason::Draining, _)) => Some(DRAIN_POLL),
            None | Some((Reason::Inconclusive, _)) => {
                (Some(examined.started) <= self.withdrawn_until).then_some(DRAIN_POLL)
            }
            Some(_) => Some(REPAIR_DELAY),
        }
    }

    /// Whether this process has ended a proof attempt, with or without a result.
    pub(super) const fn has_result(&self) -> bool {
        self.last.is_some() || self.failure.is_some()
    }

    pub(super) fn last_started(&self) -> Option<Instant> {
        self.last.as_ref().map(|last| last.started)
    }

    /// The fence that the last proof attempt read.
    pub(super) fn last_fence(&self) -> Option<KnownFence> {
        let last = self.last.as_ref()?;
        Some(last.examination.fence.as_ref().map(Fence::owner))
    }

    /// Whether a boundary with this fence has yet to reach the lock's floor or its newest owner.
    pub(super) fn is_behind(&self, moved_by: MovedBy, fence: Option<Epoch>) -> bool {
        if self.is_keyed {
            // The epochs may pass the floor's value before the floor is applied.
            return self.keys.map_or(0, |keys| keys.applied_floor)
                < moved_by.floor().unwrap_or_default();
        }
        fence < moved_by.newest()
    }

    /// The evidence for the verdict.
    pub(super) fn for_verdict(
        &self,
        boundary: &WriteBoundary,
        moved: Option<FenceChange>,
        date: Timestamp,
    ) -> BoundaryEvidence {
        let mut seen = self.seen.clone();
        if let Some(cause) = &self.failure {
            // Report the failed proof attempt. Earlier evidence still counts until it expires.
            seen.findings.push(cause.clone());
            seen.examined = false;
            if !self.diagnosis.is_empty() {
                seen.findings
                    .retain(|finding| !matches!(finding.reason, FindingReason::Advisory(_)));
                seen.findings.advise(self.diagnosis.iter().cloned());
            }
        }

        if let Some(proof) = &mut seen.proof {
            proof.at = proof_to_publish(boundary, self.proven.as_ref(), date)
                .map_or(proof.at, |published| published.proven_at.0);
        }

        // Another replica may finish the drain first. An older reading must not contradict its active grant.
        let latest = [moved, self.draining.clone()]
            .into_iter()
            .flatten()
            .max_by_key(|(at, _)| *at);
        if let Some(fence) = moved_after(latest, self.last_started()) {
            seen.is_unfenced = fence.is_none();
            seen.fence = fence;
        }

        seen
    }
}

/// Adds the limits and the durability risk of an earlier proof that still counts, because the steps that found them
/// may not have run this time. The limits keep their order.
fn with_earlier_risks(new: &Findings, earlier: &Findings) -> Findings {
    let is_risk = |finding: &&Finding| {
        matches!(
            finding.reason,
            FindingReason::Limit(_) | FindingReason::NotDurable
        )
    };
    let mut all: Findings = earlier.iter().filter(is_risk).cloned().collect();

    for finding in new.iter() {
        if is_risk(&finding) {
            all.replace(finding.clone());
        } else {
            all.push(finding.clone());
        }
    }

    all
}
