//! Gathers the inputs to `status.problems`.

use std::time::Duration;

use fencedlock_core::api::{FencedLockStatus, Problem};
use fencedlock_rules::{SetupFault, problems, problems::LOCK_BOUNDS};
use fencedlock_store::OperatorIdentity;

use crate::{
    decide::{
        BoundaryEntry, LockSnapshot,
        boundary::BoundarySnapshot,
        problems::{ProblemFacts, dated},
    },
    objects::key::ObjectKey,
    shard::Shard,
};

/// The timeout for asking the API server who the operator is.
const IDENTITY_TIMEOUT: Duration = Duration::from_secs(2);

pub(crate) async fn of_boundary(shard: &Shard, observed: &BoundarySnapshot<'_>) -> ProblemFacts {
    let fault = observed.evidence.seen().and_then(|seen| seen.findings.unproven()?.0.fault);
    let needs_name = fault == Some(SetupFault::SecretForbidden);
    ProblemFacts {
        has_result: shard.jobs.proofs.has_result(observed.boundary),
        gaps: shard.jobs.coverage.gaps(observed.boundary),
        operator: if needs_name { operator_name(shard).await.map(str::to_owned) } else { None },
    }
}

/// The problems that go with a lock's next `status`.
pub(crate) fn of_lock(
    shard: &Shard,
    key: &ObjectKey,
    observed: &LockSnapshot,
    status: &FencedLockStatus,
) -> Vec<Problem> {
    let present = observed.boundaries.iter().filter_map(BoundaryEntry::present);
    let inherited = present.flat_map(|(name, boundary, _)| {
        let generation = boundary.status.as_ref().and_then(|status| status.observed_generation);
        if generation != boundary.metadata.generation {
            return Vec::new();
        }
        // Most boundaries have no problems, and need not be decompressed again.
        let key = key.sibling(name);
        let has_problems = shard.caches.boundaries.matches(&key, |summary| summary.has_problems);
        let recorded = has_problems.then(|| shard.caches.boundaries.get(&key)).flatten();
        problems::current(boundary, recorded.as_ref().map_or(&[], |cached| &cached.additions.status.problems))
    });
    let problems = problems::of_lock(&observed.lock, status, inherited.collect());
    dated(problems::bounded(problems, LOCK_BOUNDS), observed.now)
}

async fn operator_name(shard: &Shard) -> Option<&str> {
    let read = shard.caches.own_identity.get_or_try_init(|| OperatorIdentity::read(&shard.client));
    Some(&tokio::time::timeout(IDENTITY_TIMEOUT, read).await.ok()?.ok()?.user)
}
