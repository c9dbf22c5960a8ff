//! Constants for condition types and reasons, and the only function that sets conditions.
//!
//! This module evaluates nothing: `verdict` and `audit` choose among these names.

use k8s_openapi::{
    apimachinery::pkg::apis::meta::v1::{Condition, Time},
    jiff::Timestamp,
};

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

/// Reason strings, shared by statuses, Events and the audit's output.
pub mod reason {
    macro_rules! reasons {
        ($($(#[$doc:meta])* $name:ident = $text:literal;)*) => {
            $($(#[$doc])* pub const $name: &str = $text;)*
            /// Returns the constant that equals `text`, or `None` if this version has no such reason.
            pub fn known(text: &str) -> Option<&'static str> {
                [$($text),*].into_iter().find(|known| *known == text)
            }
        };
    }
    reasons! {
        /// This generation has been evaluated.
        EVALUATED = "Evaluated";
        /// The object has not been evaluated yet.
        PENDING = "Pending";
        /// `rollout: Block` waits for the first proof.
        PROVING = "Proving";
        /// The object could not be deserialized.
        MALFORMED = "Malformed";
        /// A field violates the API's validation rules. Only an outdated or edited CRD admits such an object.
        FIELD_INVALID = "FieldInvalid";
        /// An external coordinator has a boundary that needs activation.
        COORDINATOR_GETS_NO_GRANTS = "CoordinatorGetsNoGrants";
        /// Another lock guards the same table or object.
        TARGET_SHARED = "TargetShared";
        /// The guard cannot work on the boundary's server or on one of its tables.
        NOT_SUPPORTED = "NotSupported";
        /// An older lock is declared on the same Lease.
        LEASE_SHARED = "LeaseShared";
        /// A required boundary is invalid.
        BOUNDARY_INVALID = "BoundaryInvalid";
        /// The class needs no boundary.
        NOT_REQUIRED = "NotRequired";
        /// A required boundary is violated.
        BOUNDARY_VIOLATED = "BoundaryViolated";
        /// Two running processes appear as one owner. Never reported: no cluster object distinguishes
        /// processes that share an identity.
        IDENTITY_REUSED = "IdentityReused";
        /// A critical lock lists no boundary.
        NO_BOUNDARY_REGISTERED = "NoBoundaryRegistered";
        /// A listed boundary does not exist, or refers to another lock.
        BOUNDARY_MISSING = "BoundaryMissing";
        /// A boundary refers to the lock and the lock does not list it.
        BOUNDARY_NOT_LISTED = "BoundaryNotListed";
        /// The operator can neither guard nor test the receiver, and no risk acceptance covers that.
        CANNOT_ENFORCE = "CannotEnforce";
        /// The coordinator's token has no order.
        TOKEN_NOT_ORDERED = "TokenNotOrdered";
        /// A boundary's contract is weaker than the lock requires.
        CONTRACT_TOO_WEAK = "ContractTooWeak";
        /// A risk acceptance has expired.
        RISK_ACCEPTANCE_EXPIRED = "RiskAcceptanceExpired";
        /// Risk acceptances cover everything that is not enforced.
        RISK_ACCEPTED = "RiskAccepted";
        /// No proof was made yet.
        PROOF_PENDING = "ProofPending";
        /// The guard is in mode Observe and refuses nothing.
        OBSERVING = "Observing";
        /// The last proof is older than maxAge.
        PROOF_EXPIRED = "ProofExpired";
        /// Boundary, guard or server changed since the last proof.
        PROOF_VOID = "ProofVoid";
        /// A probe neither passed nor failed.
        INCONCLUSIVE = "Inconclusive";
        /// A write that must be refused was accepted, or one that must be accepted was refused.
        PROBE_FAILED = "ProbeFailed";
        /// The guard that was installed is missing, disabled or altered.
        GUARD_ALTERED = "GuardAltered";
        /// The fence is not at the active grant.
        NOT_ACTIVATED = "NotActivated";
        /// The guard can be bypassed.
        BYPASS_FOUND = "BypassFound";
        /// The fence may be lost.
        FENCE_NOT_DURABLE = "FenceNotDurable";
        /// The store may have lost commits, and the lock was not recovered since.
        RECOVERY_REQUIRED = "RecoveryRequired";
        /// A limit blocks the verdict, and no risk acceptance covers it.
        LIMIT_NOT_ACCEPTED = "LimitNotAccepted";
        /// The lock that a boundary refers to does not exist.
        LOCK_NOT_FOUND = "LockNotFound";
        /// This version cannot prove boundaries of this type yet.
        BACKEND_NOT_IMPLEMENTED = "BackendNotImplemented";
        /// The stored epoch state was rolled back.
        STATE_ROLLED_BACK = "StateRolledBack";
        /// Every required boundary is proven.
        ALL_BOUNDARIES_PROVEN = "AllBoundariesProven";
        /// Every probe passed.
        ALL_PROBES_PASSED = "AllProbesPassed";
        /// A boundary is registered.
        REGISTERED = "Registered";
        /// The grant is active.
        ACTIVE = "Active";
        /// The Lease has no owner.
        RELEASED = "Released";
        /// The Lease does not exist.
        LEASE_MISSING = "LeaseMissing";
        /// The Lease could not be read or parsed.
        LEASE_UNREADABLE = "LeaseUnreadable";
        /// The WriteBoundaries could not be read, although no permission is missing.
        BOUNDARY_UNREADABLE = "BoundaryUnreadable";
        /// The owner's pod could not be read, although no permission is missing.
        POD_UNREADABLE = "PodUnreadable";
        /// The owner of a lock outside Kubernetes has taken the fence.
        TAKEN_BY_OWNER = "TakenByOwner";
        /// No owner of a lock outside Kubernetes has taken the fence.
        NOT_TAKEN = "NotTaken";
        /// The owner of a lock outside Kubernetes has not taken the fence everywhere.
        TAKEN_IN_PART = "TakenInPart";
        /// Successive owners of a lock outside Kubernetes are refused when they try to take the fence.
        TAKES_REFUSED = "TakesRefused";
        /// The grant waits for boundaries.
        ACTIVATION_PENDING = "ActivationPending";
        /// A boundary could not be activated.
        ACTIVATION_FAILED = "ActivationFailed";
        /// The holder identity is too long or contains control characters.
        HOLDER_UNUSABLE = "HolderUnusable";
        /// Every epoch was issued.
        EPOCH_EXHAUSTED = "EpochExhausted";
        /// A boundary's fence could not be read.
        FENCE_UNREADABLE = "FenceUnreadable";
        /// A fence is implausibly far ahead.
        FENCE_IMPLAUSIBLE = "FenceImplausible";
        /// The reservation could not be read or written.
        RESERVATION_UNREADABLE = "ReservationUnreadable";
        /// The coordinator is external.
        NO_COORDINATOR = "NoCoordinator";
        /// A permission is missing. The message names the verb, resource and namespace.
        FORBIDDEN = "Forbidden";
        /// No rollback of the epochs was detected.
        NEVER_WENT_BACK = "NeverWentBack";
        /// The owner is one pod.
        ONE_PROCESS = "OneProcess";
        /// The identity names no pod.
        NOT_A_POD = "NotAPod";
        /// The owner's pod is gone, and its Lease has not expired or has not been taken over.
        HOLDER_GONE = "HolderGone";
        /// The owner's pod was not known when its epoch was granted.
        POD_NOT_RECORDED = "PodNotRecorded";
        /// The identity is declared opaque.
        OPAQUE = "Opaque";
        /// A container of the pod was started after the lock was acquired.
        CONTAINER_RESTARTED = "ContainerRestarted";
        /// The owner's pod mounts no token that is bound to it.
        TOKEN_NOT_BOUND = "TokenNotBound";
        /// A boundary recognises owners by their pods, and the owner's is not known.
        HOLDER_POD_UNKNOWN = "HolderPodUnknown";
        /// The owner may be a process that had an epoch before, with another owner in between.
        PROCESS_REUSED = "ProcessReused";
        /// The risk acceptance ends soon.
        RISK_ACCEPTANCE_EXPIRES_SOON = "RiskAcceptanceExpiresSoon";
        /// The ledger has no operation whose outcome was unknown for too long.
        RECONCILED = "Reconciled";
        /// Operations in the ledger have an unknown outcome for longer than declared.
        OUTCOMES_UNKNOWN = "OutcomesUnknown";
        /// Work items in the ledger may have taken effect more than once.
        SENT_MORE_THAN_ONCE = "SentMoreThanOnce";
        /// The ledger's table is not behind a guard of the lock.
        LEDGER_NOT_FENCED = "LedgerNotFenced";
        /// The ledger has not been read yet, or is unreadable.
        LEDGER_UNREAD = "LedgerUnread";
        /// A user revoked the term. Only a new term gets a grant.
        REVOKED = "Revoked";
        /// The client's renewals rewrite the Lease fields that distinguish terms.
        COUNTER_UNRELIABLE = "CounterUnreliable";
        /// There is no owner.
        NOBODY = "Nobody";
        /// The findings are too recent for `rollout: Block` to fail the rollout.
        WAITING = "Waiting";
        /// The guard is installed.
        INSTALLED = "Installed";
        /// No bypass of the guard was found.
        NO_WAY_AROUND = "NoWayAround";
        /// The fence survives a crash.
        DURABLE = "Durable";
        /// The lock's grant is not active.
        NO_ACTIVE_GRANT = "NoActiveGrant";
        /// The chart's `guard.writers` does not list the ServiceAccount with this lock.
        NOT_ENROLLED = "NotEnrolled";
        /// Several workloads use the ServiceAccount, or its pods hold several Leases.
        ACCOUNT_SHARED = "AccountShared";
        /// Every login that may write is a writer, in `sharedWith`, or an exempt administrator.
        WRITERS_LISTED = "WritersListed";
        /// A login may write, and mode Enforce would refuse it.
        WRITER_NOT_LISTED = "WriterNotListed";
        /// Requests that were admitted earlier may still be in flight.
        DRAINING = "Draining";
        /// The tables are shared, and no writer role has written with a valid claim yet.
        NO_CLAIM_SEEN = "NoClaimSeen";
        /// The guarded databases issue the lock's epochs to its workers.
        DATABASE_EPOCHS = "DatabaseEpochs";
        /// A database has not applied `spec.epochFloor` yet, so earlier claims are still valid there.
        FLOOR_NOT_APPLIED = "FloorNotApplied";
        /// A boundary is proven, but some stale writes pass in ordinary operation.
        PARTLY_FENCED = "PartlyFenced";
        /// A receiver is declared to refuse former owners itself, and the lock has no other gap.
        RECEIVER_NOT_TESTED = "ReceiverNotTested";
        /// The store answers the operator.
        STORE_ANSWERS = "StoreAnswers";
        /// The store does not answer the operator.
        STORE_UNREACHABLE = "StoreUnreachable";
        /// The owner renews its Lease.
        RENEWING = "Renewing";
        /// The owner has not renewed its Lease within the Lease's duration.
        RENEWALS_STOPPED = "RenewalsStopped";
        /// The operator lacks a privilege or a server setting that it needs to terminate a stalled owner.
        TERMINATION_UNAVAILABLE = "TerminationUnavailable";
        /// A guard has recently refused writes that had no claim, so an application may be locked out.
        WRITES_WITHOUT_CLAIM = "WritesWithoutClaim";
        /// The operator stopped because its installation is being deleted, and withdrew the verdict.
        OPERATOR_UNINSTALLED = "OperatorUninstalled";
        /// The admission policy that guards the boundary is no longer in force.
        GUARD_NOT_IN_FORCE = "GuardNotInForce";
        /// The guard is not installed, because it would have a side effect that `spec.acceptSideEffects` lacks.
        SIDE_EFFECT_NOT_ACCEPTED = "SideEffectNotAccepted";
        /// The operator may not read the Secret of a boundary's connection.
        SECRET_FORBIDDEN = "SecretForbidden";
        /// The Secret of a boundary's connection does not exist.
        SECRET_MISSING = "SecretMissing";
        /// A key that a boundary's connection names is missing from its Secret, or is empty.
        SECRET_KEY_MISSING = "SecretKeyMissing";
        /// The connection settings cannot be parsed, or lead to a pooler or a read-only server.
        CONNECTION_INVALID = "ConnectionInvalid";
        /// The operator cannot set up TLS with the store, or does not trust its certificate.
        TLS_FAILED = "TlsFailed";
        /// The store rejects the operator's user, password or database.
        LOGIN_FAILED = "LoginFailed";
        /// The operator's user lacks a privilege in the store.
        PRIVILEGE_MISSING = "PrivilegeMissing";
        /// A database role or user that the boundary names does not exist.
        ROLE_MISSING = "RoleMissing";
        /// A table that the boundary names does not exist.
        TABLE_MISSING = "TableMissing";
        /// An exemption or a risk acceptance still has a placeholder, so it accepts nothing.
        PLACEHOLDER_FOUND = "PlaceholderFound";
        /// An entry of the spec matches nothing, so it has no effect.
        NOTHING_MATCHED = "NothingMatched";
        /// No operator is running, so the status may be out of date, and a new owner of a Lease gets no epoch.
        OPERATOR_STOPPED = "OperatorStopped";
        /// A status has no room for all problems.
        MORE_PROBLEMS = "MoreProblems";
    }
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
    /// Its reason, one of [`reason`].
    pub reason: &'static str,
    /// Describes the problem, its location and the next step.
    pub message: String,
}

impl ConditionDraft {
    /// Creates a condition.
    pub fn new(
        type_: &'static str,
        status: impl Into<Truth>,
        reason: &'static str,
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
                reason: finding.reason.to_owned(),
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
                reason::EVALUATED,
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
