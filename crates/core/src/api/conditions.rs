//! Constants for condition types, and the only function that sets conditions.
//!
//! This module evaluates nothing: `verdict` and `audit` choose among these names.

use k8s_openapi::{
    apimachinery::pkg::apis::meta::v1::{Condition, Time},
    jiff::Timestamp,
};

use super::reason::Reason;
pub use crate::util::text::{printable, shorten, truncate_to_seconds};

/// Condition types of a FencedLock.
pub mod lock {
    /// This generation has been evaluated. A finding is never `Ready=False`, unless `rollout: Block` asks for
    /// it.
    pub const READY: &str = "Ready";
    /// The verdict satisfies the lock's class.
    pub const COMPLIANT: &str = "Compliant";
    /// A correctness-critical lock lists boundaries, and each one exists and refers back to it.
    pub const BOUNDARY_REGISTERED: &str = "BoundaryRegistered";
    /// Every required boundary is proven.
    pub const BOUNDARY_ENFORCED: &str = "BoundaryEnforced";
    /// Former owners are refused in ordinary operation, whatever risks are accepted.
    pub const FENCED: &str = "Fenced";
    /// The current owner's grant is active.
    pub const EPOCH_ACTIVE: &str = "EpochActive";
    /// The lock's epoch was not found to be behind a fence or the operator's in-memory state.
    pub const EPOCH_MONOTONIC: &str = "EpochMonotonic";
    /// The holder identity denotes a single run of one process.
    pub const OWNER_UNIQUE: &str = "OwnerUnique";
    /// Every database and Redis server of the lock answers the operator. Set only if the lock has one.
    pub const REACHABLE: &str = super::boundary::REACHABLE;
    /// Set only when false: the operator cannot terminate a stalled owner at one of the lock's boundaries.
    pub const CAN_TERMINATE_OWNER: &str = super::boundary::CAN_TERMINATE_OWNER;
    /// The owner renews its Lease. Set only while the Lease has an owner.
    pub const LEASE_RENEWED: &str = "LeaseRenewed";
    /// Only with `rollout: Block`: the finding has held for 60 s.
    pub const STALLED: &str = "Stalled";
}

/// Condition types of a WriteBoundary; `True` is good.
pub mod boundary {
    /// This generation has been evaluated.
    pub const READY: &str = "Ready";
    /// The guard is installed.
    pub const GUARD_INSTALLED: &str = "GuardInstalled";
    /// The fence is at the lock's active grant.
    pub const ACTIVATED: &str = "Activated";
    /// A complete proof is fresh.
    pub const PROVEN: &str = "Proven";
    /// No bypass of the guard was found.
    pub const BYPASS_FREE: &str = "BypassFree";
    /// The fence survives failures of the store.
    pub const FENCE_DURABLE: &str = "FenceDurable";
    /// The risk acceptance has not expired and does not expire soon. Set only if there is one.
    pub const ACCEPTANCE_LASTS: &str = "AcceptanceLasts";
    /// The ledger of an external receiver has no operation whose outcome was unknown for too long. Only where
    /// one is declared.
    pub const RECONCILED: &str = "Reconciled";
    /// The store answers the operator. Set only for databases and Redis servers.
    pub const REACHABLE: &str = "Reachable";
    /// Set only when false: the operator cannot terminate an owner that stalls in a transaction, so that owner
    /// delays its successor. The verdict does not depend on it.
    pub const CAN_TERMINATE_OWNER: &str = "CanTerminateOwner";
    /// The spec accounts for every login that may write. Set only for SQL tables in mode Observe.
    pub const WRITERS_LISTED: &str = "WritersListed";
    /// The API server warns the pods that mode Enforce would refuse. Set only for a ServiceAccount in mode
    /// Observe, and only when true.
    pub const WARNINGS_ACTIVE: &str = "WarningsActive";
}

/// A condition's status.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Truth {
    /// The condition holds.
    True,
    /// The condition does not hold.
    False,
    /// The condition cannot be determined.
    Unknown,
}

impl Truth {
    /// Parses a condition's `status` field. Unrecognised values are `Unknown`.
    pub fn of(status: &str) -> Self {
        match status {
            "True" => Self::True,
            "False" => Self::False,
            _ => Self::Unknown,
        }
    }

    /// Returns the value for a condition's `status` field.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::True => "True",
            Self::False => "False",
            Self::Unknown => "Unknown",
        }
    }
}

impl From<bool> for Truth {
    fn from(holds: bool) -> Self {
        if holds { Self::True } else { Self::False }
    }
}

/// A condition without its time, as the pure rules produce it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConditionDraft {
    /// The condition's type.
    pub type_: &'static str,
    /// Its status.
    pub status: Truth,
    /// Its reason.
    pub reason: Reason,
    /// Describes the problem, its location and the next step.
    pub message: String,
}

impl ConditionDraft {
    /// Creates a condition.
    pub fn new(
        type_: &'static str,
        status: impl Into<Truth>,
        reason: Reason,
        message: impl Into<String>,
    ) -> Self {
        Self {
            type_,
            status: status.into(),
            reason,
            message: message.into(),
        }
    }
}

/// The maximum length of a condition's message in bytes, which keeps a status under 8 KiB. Longer messages
/// are truncated with an ellipsis.
pub const MAX_MESSAGE: usize = 512;

/// Converts findings to conditions, in the findings' order. `lastTransitionTime` is kept from `before` unless
/// the status changed, and has whole seconds. Types without a finding are dropped.
pub fn merge(
    before: &[Condition],
    findings: Vec<ConditionDraft>,
    generation: Option<i64>,
    now: Timestamp,
) -> Vec<Condition> {
    let now = truncate_to_seconds(now);

    findings
        .into_iter()
        .map(|finding| {
            let status = finding.status.as_str();
            let since = before
                .iter()
                .find(|c| c.type_ == finding.type_ && c.status == status);
            Condition {
                type_: finding.type_.to_owned(),
                status: status.to_owned(),
                reason: finding.reason.into(),
                message: shorten(&printable(&finding.message), MAX_MESSAGE),
                last_transition_time: since
                    .map_or_else(|| Time(now), |c| c.last_transition_time.clone()),
                observed_generation: generation,
            }
        })
        .collect()
}

/// Returns the condition of the given type.
pub fn find<'a>(conditions: &'a [Condition], type_: &str) -> Option<&'a Condition> {
    conditions.iter().find(|c| c.type_ == type_)
}

/// Whether the condition of the given type exists and is `False`.
pub fn is_false(conditions: &[Condition], type_: &str) -> bool {
    find(conditions, type_).is_some_and(|condition| Truth::of(&condition.status) == Truth::False)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::util::text::{printable, shorten};

    fn at(second: i64) -> Timestamp {
        Timestamp::new(second, 123_456_789).unwrap()
    }

    /// A transition time moves only when the status flips.
    #[test]
    fn a_transition_time_moves_only_when_the_status_flips() {
        let finding = |status: bool, message: &str| {
            vec![ConditionDraft::new(
                lock::READY,
                status,
                Reason::Evaluated,
                message,
            )]
        };
        let first = merge(&[], finding(true, "one"), Some(1), at(100));
        assert_eq!(
            first[0].last_transition_time,
            Time(Timestamp::from_second(100).unwrap()),
            "whole seconds"
        );
        let same = merge(&first, finding(true, "one"), Some(1), at(200));
        assert_eq!(same, first, "nothing changed, so nothing would be written");
        let other_message = merge(&first, finding(true, "two"), Some(2), at(300));
        assert_eq!(
            other_message[0].last_transition_time,
            first[0].last_transition_time
        );
        let flipped = merge(&first, finding(false, "two"), Some(2), at(400));
        assert_eq!(
            flipped[0].last_transition_time,
            Time(Timestamp::from_second(400).unwrap())
        );
    }

    #[test]
    fn printable_escapes_control_and_bidi_characters() {
        assert_eq!(
            printable("a\nVerdict: Enforced\u{1b}[31m\u{202e}"),
            "a\\u{a}Verdict: Enforced\\u{1b}[31m\\u{202e}"
        );
        assert_eq!(printable("ü💥 plain"), "ü💥 plain");
    }

    /// A message must fit the limit for any holder name, including multi-byte ones.
    #[test]
    fn long_message_is_truncated_at_a_char_boundary() {
        let cut = shorten(&"ü💥".repeat(100_000), MAX_MESSAGE);
        assert!(cut.len() <= MAX_MESSAGE && cut.ends_with('…'));
        assert_eq!(shorten("short", MAX_MESSAGE), "short");
    }
}
