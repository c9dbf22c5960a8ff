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
    DeletedLock, DeletionPolicy, Drill, DrillProbe, DurationError, EpochSource, ExemptFunction,
    ExemptRole, ExemptUser, ExternalBoundary, ExternalCoordinator, Fence, Fenced, FencedLock,
    FencedLockSpec, FencedLockStatus, Fix, GuardMode, HarmlessWrite, IdempotencyKey, Identity,
    InFlight, KeyFences, KubernetesBoundary, KubernetesTarget, Lapse, LeaseCoordinator, Ledger,
    Limit, LimitName, LockClass, LockRef, MySqlBoundary, NameList, Observed, ObservedWriter,
    OwnerGrant, OwnerStatus, OwnerTerm, Parameters, PostgresBoundary, PostgresTable, ProbeOutcome,
    ProbeResult, Problem, Proof, ProofSchedule, Reacquire, ReceiverCheck, RedisBoundary,
    RedisSentinel, RefusalCause, RefusalGroup, Refuse, RefusedWrites, Replay, ReplicationStatus,
    RequestExemption, RequiredRecovery, RiskAcceptance, Rollout, SecretKeyRef,
    ServiceAccountBoundary, SharedTable, ShortDuration, Standby, StandbyState, SubjectExemption,
    TlsMode, TokenKind, UnlistedWriters, Verdict, WriteBoundary, WriteBoundarySpec,
    WriteBoundaryStatus, WriteException, WritesPerEpoch,
};
