//! The custom resources of `fencedlock.dev/v1alpha1`.
//!
//! Start with [`FencedLock`]; a [`WriteBoundary`] describes a store that it protects. These types only hold
//! data, which the operator and the audit evaluate. `kubectl explain` shows their doc comments.

mod boundary_status;
pub mod conditions;
mod connection;
mod coverage;
#[cfg(feature = "yaml")]
pub mod crd;
mod deletion_policy;
mod duration;
mod external;
mod fenced_lock;
mod guard_mode;
pub mod kinds;
mod kubernetes;
mod lease;
pub mod lease_expiry;
mod mysql;
pub mod names;
mod postgres;
mod problem;
mod reason;
mod redis;
mod refusals;
mod replication;
mod service_account;
pub mod subject;
mod write_boundary;

pub use boundary_status::{
    BoundaryVerdict, Contract, Drill, DrillProbe, Fence, KeyFences, Limit, LimitName, Observed,
    ObservedWriter, ProbeOutcome, ProbeResult, Proof, RefusedWrites, UnlistedWriters,
    WriteBoundaryStatus,
};
pub use connection::{ConnectionSpec, ConnectionTls, DeclaredConnection, TlsMode};
pub use coverage::{Coverage, HarmlessWrite, NameList};
pub use deletion_policy::DeletionPolicy;
pub use duration::{DurationError, ShortDuration};

pub use external::{ExternalBoundary, IdempotencyKey, Ledger, ReceiverCheck};
pub use fenced_lock::{
    BoundaryStatus, Coordinator, DeletedLock, EpochSource, ExternalCoordinator, Fenced, FencedLock,
    FencedLockSpec, FencedLockStatus, Identity, Lapse, LeaseCoordinator, LockClass, OwnerGrant,
    OwnerStatus, OwnerTerm, RECOVERED_FLOOR_ANNOTATION, Replay, Rollout, TokenKind, Verdict,
};
pub use guard_mode::GuardMode;
pub use kubernetes::{
    ClaimKind, KubernetesBoundary, KubernetesTarget, Reacquire, RequestExemption, SubjectExemption,
};
pub use lease::{LenientLease, parse_lease_time};
pub use mysql::MySqlBoundary;
pub use names::{GROUP, MAX_BOUNDARIES, OPERATOR_ELECTION_LABEL, VERSION};
pub use postgres::{
    CheckedTransactions, ConditionalUpdate, Connection, ExemptFunction, ExemptRole, Parameters,
    PostgresBoundary, PostgresTable, SecretKeyRef, SharedTable, SqlTables, TableEntry,
};
pub use problem::{Fix, Problem, REASON_TO_WRITE};
pub use reason::Reason;
pub use redis::{ExemptUser, RedisBoundary, RedisSentinel};
pub use refusals::{RefusalCause, RefusalGroup};
pub use replication::{
    FORGET_STANDBY_ANNOTATION, ReplicationStatus, RequiredRecovery, Standby, StandbyState,
};
pub use service_account::{InFlight, Refuse, ServiceAccountBoundary, WriteException};
pub use write_boundary::{
    BoundaryType, DRILL_ANNOTATION, LockRef, ProofSchedule, RiskAcceptance, SHUT_OUT_ANNOTATION,
    WriteBoundary, WriteBoundarySpec, WritesPerEpoch, named_lock,
};
