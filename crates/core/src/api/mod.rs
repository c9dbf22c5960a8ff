//! The custom resources of `fencedlock.dev/v1alpha1`.
//!
//! Start with [`FencedLock`]; a [`WriteBoundary`] describes a store that it protects. These types only hold
//! data, which the operator and the audit evaluate. `kubectl explain` shows their doc comments.
//!
//! These types never gain a field or a variant. [`Extended`] has the fields that later versions added.

mod additions;
mod boundary_status;
pub mod conditions;
mod connection;
mod coverage;
#[cfg(feature = "yaml")]
pub mod crd;
mod duration;
mod extended;
mod external;
mod fenced_lock;
pub mod kinds;
mod kubernetes;
mod lease;
pub mod lease_expiry;
mod mysql;
pub mod names;
mod postgres;
mod problem;
mod redis;
mod refusals;
mod replication;
mod service_account;
pub mod subject;
mod write_boundary;

pub use additions::{
    BoundaryAdditions, BoundarySpecAdditions, BoundaryStatusAdditions, DeletionPolicy,
    ExternalAdditions, HasAdditions, LockAdditions, LockStatusAdditions, PostgresAdditions,
    ReceiverCheck, UnlistedWriters,
};
pub use boundary_status::{
    BoundaryVerdict, Contract, Drill, DrillProbe, Fence, KeyFences, Limit, LimitName, LimitNameExt,
    Observed, ObservedWriter, ProbeOutcome, ProbeResult, Proof, RefusedWrites, WriteBoundaryStatus,
};
pub use connection::{ConnectionSpec, ConnectionSpecExt, ConnectionTls, TlsMode};
pub use coverage::{Coverage, CoverageExt, HarmlessWrite, NameList, NameListExt};
pub use duration::{DurationError, ShortDuration};
pub use extended::{Extended, merge_additions};
pub use external::{ExternalBoundary, IdempotencyKey, Ledger};
pub use fenced_lock::{
    BoundaryStatus, Coordinator, EpochSource, ExternalCoordinator, Fenced, FencedLock,
    FencedLockSpec, FencedLockStatus, Identity, LeaseCoordinator, LockClass, OwnerGrant,
    OwnerStatus, OwnerTerm, Replay, Rollout, TokenKind, Verdict,
};
pub use kubernetes::{
    ClaimKind, KubernetesBoundary, KubernetesTarget, Reacquire, RequestExemption, SubjectExemption,
};
pub use lease::{LenientLease, parse_lease_time};
pub use mysql::{MySqlBoundary, MySqlBoundaryExt};
pub use names::{GROUP, MAX_BOUNDARIES, OPERATOR_ELECTION_LABEL, VERSION};
pub use postgres::{
    CheckedTransactions, ConditionalUpdate, Connection, ExemptFunction, ExemptRole, Parameters,
    PostgresBoundary, PostgresBoundaryExt, PostgresTable, SecretKeyRef, SharedTable, SqlTables,
};
pub use problem::{Fix, FixExt, Problem, ProblemExt, REASON_TO_WRITE};
pub use redis::{ExemptUser, RedisBoundary, RedisSentinel};
pub use refusals::{RefusalCause, RefusalGroup};
pub use replication::{
    FORGET_STANDBY_ANNOTATION, ReplicationStatus, RequiredRecovery, Standby, StandbyState,
};
pub use service_account::{InFlight, Refuse, ServiceAccountBoundary, WriteException};
pub use write_boundary::{
    BoundaryType, DRILL_ANNOTATION, GuardMode, LockRef, ProofSchedule, RiskAcceptance,
    SHUT_OUT_ANNOTATION, StoreIdExt, WriteBoundary, WriteBoundarySpec, WritesPerEpoch, named_lock,
};
