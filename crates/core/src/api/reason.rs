//! The reasons that statuses, Events and the audit's output share.

use std::fmt;

use serde::Serialize;
use strum::{EnumString, IntoStaticStr, VariantNames};

/// Why a verdict or a condition is what it is. A status stores the variant's name as a string, so that a reader can
/// still parse a status that has a newer reason.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, EnumString, IntoStaticStr, VariantNames,
)]
pub enum Reason {
    /// This generation has been evaluated.
    Evaluated,
    /// The object has not been evaluated yet.
    Pending,
    /// `rollout: Block` waits for the first proof.
    Proving,
    /// The object could not be deserialized.
    Malformed,
    /// A field violates the API's validation rules. Only an outdated or edited CRD admits such an object.
    FieldInvalid,
    /// An external coordinator has a boundary that needs activation.
    CoordinatorGetsNoGrants,
    /// Another lock guards the same table or object.
    TargetShared,
    /// The guard cannot work on the boundary's server or on one of its tables.
    NotSupported,
    /// An older lock is declared on the same Lease.
    LeaseShared,
    /// A required boundary is invalid.
    BoundaryInvalid,
    /// No FencedLock with a class declares a Lease.
    UnclassifiedLease,
    /// No FencedLock with a class declares the lock of a workload.
    UnclassifiedWorkload,
    /// A critical lock's declaration was deleted while its workload runs.
    CriticalLockDeleted,
    /// Neither the lock's Lease nor any of its workloads has existed for a day.
    Unused,
    /// The class needs no boundary.
    NotRequired,
    /// A required boundary is violated.
    BoundaryViolated,
    /// Two running processes appear as one owner. Never reported: no cluster object distinguishes
    /// processes that share an identity.
    IdentityReused,
    /// A critical lock lists no boundary.
    NoBoundaryRegistered,
    /// A listed boundary does not exist, or refers to another lock.
    BoundaryMissing,
    /// A boundary refers to the lock and the lock does not list it.
    BoundaryNotListed,
    /// The operator can neither guard nor test the receiver, and no risk acceptance covers that.
    CannotEnforce,
    /// The coordinator's token has no order.
    TokenNotOrdered,
    /// A boundary's contract is weaker than the lock requires.
    ContractTooWeak,
    /// A risk acceptance has expired.
    RiskAcceptanceExpired,
    /// Risk acceptances cover everything that is not enforced.
    RiskAccepted,
    /// No proof was made yet.
    ProofPending,
    /// The guard is in mode Observe and refuses nothing.
    Observing,
    /// The last proof is older than maxAge.
    ProofExpired,
    /// Boundary, guard or server changed since the last proof.
    ProofVoid,
    /// A probe neither passed nor failed.
    Inconclusive,
    /// A write that must be refused was accepted, or one that must be accepted was refused.
    ProbeFailed,
    /// The guard that was installed is missing, disabled or altered.
    GuardAltered,
    /// The fence is not at the active grant.
    NotActivated,
    /// The guard can be bypassed.
    BypassFound,
    /// The fence may be lost.
    FenceNotDurable,
    /// The store may have lost commits, and the lock was not recovered since.
    RecoveryRequired,
    /// The guard is missing or incomplete, as during the load of a dump, and the operator leaves the database alone.
    AwaitingRestore,
    /// A limit blocks the verdict, and no risk acceptance covers it.
    LimitNotAccepted,
    /// The lock that a boundary refers to does not exist.
    LockNotFound,
    /// This version cannot prove boundaries of this type yet.
    BackendNotImplemented,
    /// The stored epoch state was rolled back.
    StateRolledBack,
    /// Every required boundary is proven.
    AllBoundariesProven,
    /// Every probe passed.
    AllProbesPassed,
    /// A boundary is registered.
    Registered,
    /// The grant is active.
    Active,
    /// The Lease has no owner.
    Released,
    /// The Lease does not exist.
    LeaseMissing,
    /// The Lease could not be read or parsed.
    LeaseUnreadable,
    /// The WriteBoundaries could not be read, although no permission is missing.
    BoundaryUnreadable,
    /// The owner's pod could not be read, although no permission is missing.
    PodUnreadable,
    /// The owner of a lock outside Kubernetes has taken the fence.
    TakenByOwner,
    /// No owner of a lock outside Kubernetes has taken the fence.
    NotTaken,
    /// The owner of a lock outside Kubernetes has not taken the fence everywhere.
    TakenInPart,
    /// Successive owners of a lock outside Kubernetes are refused when they try to take the fence.
    TakesRefused,
    /// The grant waits for boundaries.
    ActivationPending,
    /// A boundary could not be activated.
    ActivationFailed,
    /// The holder identity is too long or contains control characters.
    HolderUnusable,
    /// Every epoch was issued.
    EpochExhausted,
    /// A boundary's fence could not be read.
    FenceUnreadable,
    /// A fence is implausibly far ahead.
    FenceImplausible,
    /// The reservation could not be read or written.
    ReservationUnreadable,
    /// The coordinator is external.
    NoCoordinator,
    /// A permission is missing. The message names the verb, resource and namespace.
    Forbidden,
    /// No rollback of the epochs was detected.
    NeverWentBack,
    /// The owner is one pod.
    OneProcess,
    /// The identity names no pod.
    NotAPod,
    /// The owner's pod is gone, and its Lease has not expired or has not been taken over.
    HolderGone,
    /// The owner's pod was not known when its epoch was granted.
    PodNotRecorded,
    /// The identity is declared opaque.
    Opaque,
    /// A container of the pod was started after the lock was acquired.
    ContainerRestarted,
    /// The owner's pod mounts no token that is bound to it.
    TokenNotBound,
    /// A boundary recognises owners by their pods, and the owner's is not known.
    HolderPodUnknown,
    /// The owner may be a process that had an epoch before, with another owner in between.
    ProcessReused,
    /// The risk acceptance ends soon.
    RiskAcceptanceExpiresSoon,
    /// The ledger has no operation whose outcome was unknown for too long.
    Reconciled,
    /// Operations in the ledger have an unknown outcome for longer than declared.
    OutcomesUnknown,
    /// Work items in the ledger may have taken effect more than once.
    SentMoreThanOnce,
    /// The ledger's table is not behind a guard of the lock.
    LedgerNotFenced,
    /// The ledger has not been read yet, or is unreadable.
    LedgerUnread,
    /// A user revoked the term. Only a new term gets a grant.
    Revoked,
    /// The client's renewals rewrite the Lease fields that distinguish terms.
    CounterUnreliable,
    /// There is no owner.
    Nobody,
    /// The findings are too recent for `rollout: Block` to fail the rollout.
    Waiting,
    /// The guard is installed.
    Installed,
    /// No bypass of the guard was found.
    NoWayAround,
    /// The fence survives a crash.
    Durable,
    /// The lock's grant is not active.
    NoActiveGrant,
    /// The chart's `guard.writers` does not list the ServiceAccount with this lock.
    NotEnrolled,
    /// Several workloads use the ServiceAccount, or its pods hold several Leases.
    AccountShared,
    /// Every login that may write is a writer, in `sharedWith`, or an exempt administrator.
    WritersListed,
    /// A login may write, and mode Enforce would refuse it.
    WriterNotListed,
    /// Requests that were admitted earlier may still be in flight.
    Draining,
    /// The tables are shared, and no writer role has written with a valid claim yet.
    NoClaimSeen,
    /// The guarded databases issue the lock's epochs to its workers.
    DatabaseEpochs,
    /// A database has not applied `spec.epochFloor` yet, so earlier claims are still valid there.
    FloorNotApplied,
    /// A boundary is proven, but some stale writes pass in ordinary operation.
    PartlyFenced,
    /// A receiver is declared to refuse former owners itself, and the lock has no other gap.
    ReceiverNotTested,
    /// The store answers the operator.
    StoreAnswers,
    /// The store does not answer the operator.
    StoreUnreachable,
    /// The owner renews its Lease.
    Renewing,
    /// The owner has not renewed its Lease within the Lease's duration.
    RenewalsStopped,
    /// The operator lacks a privilege or a server setting that it needs to terminate a stalled owner.
    TerminationUnavailable,
    /// A boundary of another namespace uses the same login on the same server.
    LoginShared,
    /// A guard has recently refused writes that had no claim, so an application may be locked out.
    WritesWithoutClaim,
    /// The operator stopped because its installation is being deleted, and withdrew the verdict.
    OperatorUninstalled,
    /// The admission policy that guards the boundary is no longer in force.
    GuardNotInForce,
    /// The guard is not installed, because it would have a side effect that `spec.acceptSideEffects` lacks.
    SideEffectNotAccepted,
    /// The operator may not read the Secret of a boundary's connection.
    SecretForbidden,
    /// The Secret of a boundary's connection does not exist.
    SecretMissing,
    /// A key that a boundary's connection names is missing from its Secret, or is empty.
    SecretKeyMissing,
    /// The connection settings cannot be parsed, or lead to a pooler or a read-only server.
    ConnectionInvalid,
    /// The operator cannot set up TLS with the store, or does not trust its certificate.
    TlsFailed,
    /// The store rejects the operator's user, password or database.
    LoginFailed,
    /// The operator's user lacks a privilege in the store.
    PrivilegeMissing,
    /// A database role or user that the boundary names does not exist.
    RoleMissing,
    /// A table that the boundary names does not exist.
    TableMissing,
    /// An exemption or a risk acceptance still has a placeholder, so it accepts nothing.
    PlaceholderFound,
    /// An entry of the spec matches nothing, so it has no effect.
    NothingMatched,
    /// No operator is running, so the status may be out of date, and a new owner of a Lease gets no epoch.
    OperatorStopped,
    /// A status has no room for all problems.
    MoreProblems,
}

impl Reason {
    /// The names of all reasons.
    pub const NAMES: &[&str] = Self::VARIANTS;

    /// The reason with this name. `None` for the name of a limit, and for a reason that this version does not have.
    pub fn named(name: &str) -> Option<Self> {
        name.parse().ok()
    }

    /// The name that a status stores.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

impl From<Reason> for String {
    fn from(reason: Reason) -> Self {
        reason.as_str().to_owned()
    }
}

/// Compares a stored reason, such as that of a condition or a problem.
impl PartialEq<Reason> for String {
    fn eq(&self, reason: &Reason) -> bool {
        self == reason.as_str()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reason_is_stored_by_its_exact_name() {
        assert_eq!(String::from(Reason::NotAPod), "NotAPod");
        assert_eq!(serde_json::json!(Reason::NotAPod), "NotAPod");

        assert_eq!(Reason::named("NotAPod"), Some(Reason::NotAPod));
        assert_eq!(Reason::named("notapod"), None);
        assert_eq!(Reason::named("FailoverMayForget"), None);
    }
}
