//! The released conditions of a lock, which lack `Fenced`.

use fencedlock_core::api::conditions::{lock::FENCED, reason};
use fencedlock_rules::{conditions, conditions::LockFacts, fenced::Fencing};
use k8s_openapi::{apimachinery::pkg::apis::meta::v1::Condition, jiff::Timestamp};

/// Merges a lock's current conditions, except `Fenced`, into `before`. Also returns the time at which
/// `Stalled` becomes true.
pub fn lock(
    facts: &LockFacts<'_>,
    before: &[Condition],
    now: Timestamp,
) -> (Vec<Condition>, Option<Timestamp>) {
    let (mut merged, stalls_at) =
        conditions::lock(facts, &Fencing::no(reason::INCONCLUSIVE, ""), before, now);
    merged.retain(|condition| condition.type_ != FENCED);
    (merged, stalls_at)
}
