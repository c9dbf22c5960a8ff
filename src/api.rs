//! The custom resources of `fencedlock.dev/v1alpha1`.
//!
//! Start with [`FencedLock`]; a [`WriteBoundary`] describes a store that it protects. These types only hold
//! data, which the operator and the audit evaluate. `kubectl explain` shows their doc comments.
//!
//! # Example
//!
//! ```no_run
//! use fencedlock::api::{FencedLock, Verdict};
//!
//! # async fn example() -> Result<(), kube::Error> {
//! let locks = kube::Api::<FencedLock>::namespaced(kube::Client::try_default().await?, "shop");
//! let status = locks.get("import").await?.status.unwrap_or_default();
//! if status.verdict != Some(Verdict::Enforced) {
//!     println!("not enforced: {}", status.reason.unwrap_or_default());
//! }
//! # Ok(())
//! # }
//! ```

pub use fencedlock_core::api::{
    BoundaryStatus, BoundaryType, BoundaryVerdict, CheckedTransactions, ClaimKind,
    ConditionalUpdate, Connection, ConnectionSpec, ConnectionTls, Contract, Coordinator, Coverage,
    DRILL_ANNOTATION, DeletionPolicy, Drill, DrillProbe, DurationError, EpochSource,
    ExemptFunction, ExemptRole, ExemptUser, ExternalBoundary, ExternalCoordinator, Fence, Fenced,
    FencedLock, FencedLockSpec, FencedLockStatus, Fix, GROUP, GuardMode, HarmlessWrite,
    IdempotencyKey, Identity, InFlight, KeyFences, KubernetesBoundary, KubernetesTarget,
    LeaseCoordinator, Ledger, Limit, LimitName, LockClass, LockRef, MAX_BOUNDARIES, MySqlBoundary,
    NameList, OPERATOR_ELECTION_LABEL, Observed, ObservedWriter, OwnerGrant, OwnerStatus,
    OwnerTerm, Parameters, PostgresBoundary, PostgresTable, ProbeOutcome, ProbeResult, Problem,
    Proof, ProofSchedule, Reacquire, ReceiverCheck, RedisBoundary, RedisSentinel, RefusalCause,
    RefusalGroup, Refuse, RefusedWrites, Replay, ReplicationStatus, RequestExemption,
    RequiredRecovery, RiskAcceptance, Rollout, SHUT_OUT_ANNOTATION, SecretKeyRef,
    ServiceAccountBoundary, SharedTable, ShortDuration, Standby, StandbyState, SubjectExemption,
    TlsMode, TokenKind, UnlistedWriters, VERSION, Verdict, WriteBoundary, WriteBoundarySpec,
    WriteBoundaryStatus, WriteException, WritesPerEpoch, named_lock,
};

pub mod conditions {
    //! Constants for condition types and reasons, and the only function that sets conditions.
    //!
    //! This module evaluates nothing: `verdict` and `audit` choose among these names.

    pub use fencedlock_core::api::conditions::{
        ConditionDraft as Finding, MAX_MESSAGE, Truth, find, merge, printable, shorten,
        truncate_to_seconds,
    };

    pub mod boundary {
        //! Condition types of a WriteBoundary; `True` is good.

        pub use fencedlock_core::api::conditions::boundary::{
            ACCEPTANCE_LASTS, ACTIVATED, BYPASS_FREE, CAN_TERMINATE_OWNER, FENCE_DURABLE,
            GUARD_INSTALLED, PROVEN, REACHABLE, READY, RECONCILED, WARNINGS_ACTIVE, WRITERS_LISTED,
        };
    }

    pub mod lock {
        //! Condition types of a FencedLock.

        pub use fencedlock_core::api::conditions::lock::{
            BOUNDARY_ENFORCED, BOUNDARY_REGISTERED, CAN_TERMINATE_OWNER, COMPLIANT, EPOCH_ACTIVE,
            EPOCH_MONOTONIC, FENCED, LEASE_RENEWED, OWNER_UNIQUE, REACHABLE, READY, STALLED,
        };
    }

    pub mod reason {
        //! Reason strings, shared by statuses, Events and the audit's output.

        pub use fencedlock_core::api::conditions::reason::{
            ACCOUNT_SHARED, ACTIVATION_FAILED, ACTIVATION_PENDING, ACTIVE, ALL_BOUNDARIES_PROVEN,
            ALL_PROBES_PASSED, BACKEND_NOT_IMPLEMENTED, BOUNDARY_INVALID, BOUNDARY_MISSING,
            BOUNDARY_NOT_LISTED, BOUNDARY_VIOLATED, BYPASS_FOUND, CANNOT_ENFORCE,
            CONNECTION_INVALID, CONTAINER_RESTARTED, CONTRACT_TOO_WEAK, COORDINATOR_GETS_NO_GRANTS,
            COUNTER_UNRELIABLE, DATABASE_EPOCHS, DRAINING, DURABLE, EPOCH_EXHAUSTED, EVALUATED,
            FENCE_IMPLAUSIBLE, FENCE_NOT_DURABLE, FENCE_UNREADABLE, FIELD_INVALID,
            FLOOR_NOT_APPLIED, FORBIDDEN, GUARD_ALTERED, GUARD_NOT_IN_FORCE, HOLDER_GONE,
            HOLDER_POD_UNKNOWN, HOLDER_UNUSABLE, IDENTITY_REUSED, INCONCLUSIVE, INSTALLED,
            LEASE_MISSING, LEASE_SHARED, LEASE_UNREADABLE, LEDGER_NOT_FENCED, LEDGER_UNREAD,
            LIMIT_NOT_ACCEPTED, LOCK_NOT_FOUND, LOGIN_FAILED, MALFORMED, MORE_PROBLEMS,
            NEVER_WENT_BACK, NO_ACTIVE_GRANT, NO_BOUNDARY_REGISTERED, NO_CLAIM_SEEN,
            NO_COORDINATOR, NO_WAY_AROUND, NOBODY, NOT_A_POD, NOT_ACTIVATED, NOT_ENROLLED,
            NOT_REQUIRED, NOT_SUPPORTED, NOT_TAKEN, NOTHING_MATCHED, OBSERVING, ONE_PROCESS,
            OPAQUE, OPERATOR_STOPPED, OPERATOR_UNINSTALLED, OUTCOMES_UNKNOWN, PARTLY_FENCED,
            PENDING, POD_NOT_RECORDED, PRIVILEGE_MISSING, PROBE_FAILED, PROCESS_REUSED,
            PROOF_EXPIRED, PROOF_PENDING, PROOF_VOID, PROVING, RECEIVER_NOT_TESTED, RECONCILED,
            RECOVERY_REQUIRED, REGISTERED, RELEASED, RENEWALS_STOPPED, RENEWING,
            RESERVATION_UNREADABLE, REVOKED, RISK_ACCEPTANCE_EXPIRED, RISK_ACCEPTANCE_EXPIRES_SOON,
            RISK_ACCEPTED, ROLE_MISSING, SECRET_FORBIDDEN, SECRET_KEY_MISSING, SECRET_MISSING,
            SENT_MORE_THAN_ONCE, SIDE_EFFECT_NOT_ACCEPTED, STATE_ROLLED_BACK, STORE_ANSWERS,
            STORE_UNREACHABLE, TABLE_MISSING, TAKEN_BY_OWNER, TAKEN_IN_PART, TAKES_REFUSED,
            TARGET_SHARED, TERMINATION_UNAVAILABLE, TLS_FAILED, TOKEN_NOT_BOUND, TOKEN_NOT_ORDERED,
            WAITING, WRITER_NOT_LISTED, WRITERS_LISTED, WRITES_WITHOUT_CLAIM, known,
        };
    }
}

#[cfg(feature = "audit")]
pub mod crd {
    //! Generates the CRDs from the Rust types, and adds the schema features that the derive macro cannot express.
    //!
    //! Start with [`all`]. Each validation rule is one row of [`RULES`]; the tests on a real API server walk the
    //! same table, so a rule without an accepted and a refused object fails them.

    pub use fencedlock_core::api::crd::{CrdError, RULES, Rule, all, file_name, to_yaml};
}
