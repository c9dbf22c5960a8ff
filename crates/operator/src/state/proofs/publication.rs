//! Which results a boundary's status and Events have yet to report. Pure.

use fencedlock_core::{
    api,
    api::{WriteBoundary, WriteBoundaryStatus},
    epoch::Epoch,
    util::text::truncate_to_seconds,
};
use fencedlock_rules::{
    access::service_account::gives_contract, verdict::boundary::MAX_CLOCK_SKEW,
};
use fencedlock_store::proof::Proven;
use k8s_openapi::{
    apimachinery::pkg::apis::meta::v1::Time,
    jiff::{SignedDuration, Timestamp},
};

use super::{counter_reading::CounterReading, schedule::ExaminationStart};
use crate::{
    decide::{
        boundary::is_rolled_back,
        boundary_snapshot::{KnownFence, UnreportedResults},
    },
    state::schedule::refresh_interval,
};

#[derive(Default)]
pub(super) struct ProofPublication {
    pub(super) unreported: UnreportedResults,
    /// Whether the last proof attempt read a fence below the one that the status showed at its start.
    pub(super) found_rollback: bool,
    /// The last reading of the guard's refused-write counter.
    pub(super) refused: Option<u64>,
    /// The same reading, until the status includes it.
    pub(super) counter: Option<CounterReading>,
    /// The start of the last proof attempt that ended, with or without a report.
    pub(super) checked_at: Option<Timestamp>,
    /// Whether the status had a proof when this process last saw it.
    pub(super) has_proof: bool,
}

impl ProofPublication {
    /// Adds the message about a void proof, if there is one.
    pub(super) fn report_void(&mut self, message: Option<String>) {
        self.unreported.void = message.or_else(|| self.unreported.void.take());
    }

    /// Records a reading of the refused-write counter. The counter jumps ahead on a promoted standby, so only
    /// readings from the same server are compared.
    pub(super) fn count_refusals(
        &mut self,
        reading: Option<u64>,
        is_same_server: bool,
        start: ExaminationStart,
    ) {
        if let Some((before, after)) = self.refused.zip(reading).filter(|_| is_same_server) {
            self.unreported.refused += after.saturating_sub(before);
        }

        self.refused = reading.or(self.refused);
        self.counter = reading.map(|value| CounterReading {
            value: value.min(Epoch::MAX_VALUE),
            recorded_at_start: start.counter,
        });
    }

    /// Discards an unreported reading of the fence if another replica has recorded a higher fence since that
    /// proof attempt began. Returns whether it did.
    pub(super) fn discard_overtaken_fence(&mut self, boundary: &WriteBoundary) -> bool {
        let is_overtaken = |fence: &mut KnownFence| {
            is_rolled_back(boundary, fence.as_ref().map(|(epoch, _)| *epoch))
        };
        !self.found_rollback && self.unreported.fence.take_if(is_overtaken).is_some()
    }

    /// Marks all results as reported in `status`.
    pub(super) fn reported(&mut self, status: &WriteBoundaryStatus) {
        self.unreported = UnreportedResults::default();
        self.has_proof = status.proof.is_some();
        let recorded = status.guard_counter;
        self.counter
            .take_if(|reading| recorded == Some(reading.value) || !reading.supersedes(recorded));
    }
}

/// The proof to publish: the recorded one if it is equivalent and either recent or at least as new, otherwise
/// this process's latest.
pub(super) fn proof_to_publish(
    boundary: &WriteBoundary,
    proven: Option<&Proven>,
    now: Timestamp,
) -> Option<api::Proof> {
    let proven = proven?;
    let recorded = boundary
        .status
        .as_ref()
        .and_then(|status| status.proof.clone());
    let contract = gives_contract(&boundary.spec).then_some(proven.contract);

    recorded
        .filter(|recorded| is_same_proof(recorded, proven, contract))
        .filter(|recorded| is_recent(recorded, proven, boundary, now))
        .or_else(|| {
            Some(api::Proof {
                proven_at: Time(truncate_to_seconds(proven.at)),
                server: proven.server.clone(),
                guard: proven.guard.clone(),
                generation: proven.generation,
                contract,
                probes: proven.probes.clone(),
            })
        })
}

/// Whether a recorded proof equals this process's, apart from its time. `None` ignores the contract too.
fn is_same_proof(recorded: &api::Proof, proven: &Proven, contract: Option<api::Contract>) -> bool {
    let recorded = Proven::recorded(recorded);
    contract.is_none_or(|contract| contract == recorded.contract)
        && Proven {
            at: proven.at,
            contract: proven.contract,
            ..recorded
        } == *proven
}

/// Whether a recorded proof needs no new time. Another replica may have a newer proof than this process. One that is
/// dated in the future has no valid age.
fn is_recent(
    recorded: &api::Proof,
    proven: &Proven,
    boundary: &WriteBoundary,
    now: Timestamp,
) -> bool {
    let refresh_interval =
        SignedDuration::try_from(refresh_interval(&boundary.spec)).unwrap_or(SignedDuration::MAX);
    let age = now.duration_since(recorded.proven_at.0);

    age >= -MAX_CLOCK_SKEW && (age < refresh_interval || recorded.proven_at.0 >= proven.at)
}
