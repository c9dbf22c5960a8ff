//! The spec and status of the `FencedLock` resource.

use std::fmt;

use k8s_openapi::{
    apimachinery::pkg::apis::meta::v1::{Condition, Time},
    jiff::Timestamp,
};
use kube::CustomResource;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    boundary_status::{BoundaryVerdict, Contract},
    deletion_policy::DeletionPolicy,
    guard_mode::GuardMode,
    problem::Problem,
    reason::Reason,
    write_boundary::BoundaryType,
};
use crate::epoch::{
    Epoch, EpochFloor,
    recent::RecentOwner,
    recorded::{Grant, OwnerRecord, RevocationStatus},
    revoke::Revocation,
};
use crate::util::schemas::{ConditionSchema, TimeSchema};

/// The consequence of two concurrent owners. Required, so that no lock is efficiency-only by default.
#[derive(
    Clone,
    Copy,
    Debug,
    Default,
    PartialEq,
    Eq,
    Hash,
    PartialOrd,
    Ord,
    Serialize,
    Deserialize,
    JsonSchema,
)]
pub enum LockClass {
    /// Two owners corrupt data: every store that is written under the lock must refuse a former owner.
    CorrectnessCritical,
    /// Two owners waste work and nothing else.
    EfficiencyOnly,
    /// No class was chosen. Only a lock that the operator has discovered can be stored without one.
    #[default]
    #[serde(skip)]
    Unclassified,
}

impl LockClass {
    #[expect(
        clippy::trivially_copy_pass_by_ref,
        reason = "serde passes a reference"
    )]
    fn is_unclassified(&self) -> bool {
        *self == Self::Unclassified
    }
}

/// How the application makes a repeated write under one epoch safe: `Transactional` (its own transactions),
/// `IdempotencyKey` (the receiver deduplicates) or `Ledger` (a ledger of operations). It is only recorded. None
/// by default, which the audit reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
pub enum Replay {
    /// The owner's own transactions handle repeated writes.
    Transactional,
    /// The receiver deduplicates requests by key.
    IdempotencyKey,
    /// A durable ledger of operations detects repeated writes.
    Ledger,
}

/// The effect of findings on a rollout that waits for this object.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
pub enum Rollout {
    /// Findings are reported and block nothing.
    #[default]
    Report,
    /// A release waits for the first proof, and fails when the lock stayed Violated, Invalid or Unenforced
    /// for 60 s.
    Block,
}

/// How the holder identity is interpreted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
pub enum Identity {
    /// The identity is a pod's name, or `<pod>_<suffix>` as client-go writes it. It is resolved if exactly one
    /// pod matches.
    #[default]
    Auto,
    /// The identity is free text and never resolved to a pod.
    Opaque,
}

/// The kind of token that an external coordinator issues.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema,
)]
pub enum TokenKind {
    /// A number that grows with each ownership. The only kind that can fence.
    Ordered,
    /// A random ID that distinguishes owners but has no order.
    RandomOwnerId,
    /// A timestamp from the client's clock.
    ClientTimestamp,
    /// No token.
    None,
}

/// Declares a lock: its class, its coordinator, and the boundaries that guard its writes.
#[derive(CustomResource, Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[kube(
    group = "fencedlock.dev",
    version = "v1alpha1",
    kind = "FencedLock",
    plural = "fencedlocks",
    singular = "fencedlock",
    shortname = "fl",
    category = "fencing",
    namespaced,
    status = "FencedLockStatus",
    derive = "PartialEq",
    selectable = ".spec.class",
    selectable = ".status.verdict",
    doc = "Declares a lock: its class, its coordinator, and the boundaries that guard its writes.",
    printcolumn(name = "Class", type_ = "string", json_path = ".spec.class"),
    printcolumn(name = "Verdict", type_ = "string", json_path = ".status.verdict"),
    // A column shows the first match.
    printcolumn(
        name = "Fenced",
        type_ = "string",
        json_path = ".status['fencedAs','fenced']"
    ),
    printcolumn(name = "Epoch", type_ = "integer", json_path = ".status.epoch"),
    printcolumn(
        name = "Reason",
        type_ = "string",
        json_path = ".status.problems[0].reason"
    ),
    printcolumn(name = "Holder", type_ = "string", json_path = ".status.holderName", priority = 1),
    printcolumn(name = "Grant", type_ = "string", json_path = ".status.owner.grant", priority = 1),
    printcolumn(name = "Proven", type_ = "date", json_path = ".status.provenAt", priority = 1),
    printcolumn(
        name = "Age",
        type_ = "date",
        json_path = ".metadata.creationTimestamp"
    ),
    printcolumn(
        name = "Boundaries",
        type_ = "string",
        json_path = ".status.boundarySummary",
        priority = 1
    ),
    printcolumn(
        name = "Since",
        type_ = "date",
        json_path = ".status.owner.since",
        priority = 1
    ),
    printcolumn(
        name = "Waits For",
        type_ = "string",
        json_path = ".status.owner.waitsFor",
        priority = 1
    ),
    printcolumn(
        name = "Valid Until",
        type_ = "string",
        json_path = ".status.validUntil",
        priority = 1
    ),
    printcolumn(name = "Workload", type_ = "string", json_path = ".status.workload", priority = 1),
    printcolumn(
        name = "Message",
        type_ = "string",
        json_path = ".status.problems[0].message",
        priority = 1
    )
)]
#[serde(rename_all = "camelCase")]
pub struct FencedLockSpec {
    /// `CorrectnessCritical` if two concurrent owners would corrupt data, or `EfficiencyOnly` if they would
    /// only duplicate work. There is no default, and it cannot be removed. Only a lock that the operator has discovered lacks it.
    #[serde(default, skip_serializing_if = "LockClass::is_unclassified")]
    pub class: LockClass,
    /// A sentence for the on-call engineer that describes the damage that two concurrent owners would do. None
    /// by default, which the audit reports for a critical lock.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 1024))]
    pub purpose: Option<String>,
    /// The mechanism that elects the lock's owner. Set exactly one of `lease` and `external`.
    pub coordinator: Coordinator,
    /// The names of the WriteBoundaries in this namespace that must refuse a former owner of this lock. None by
    /// default, which leaves a critical lock `Unenforced`. `fencedlock init` generates them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32), inner(length(min = 1, max = 253)))]
    pub write_boundaries: Vec<String>,
    /// The moment from which every boundary must refuse a former owner. With `AfterActivation`, the default,
    /// that is before the new owner's first write. Write `AfterAcceptance` if a former owner may safely write
    /// until then, as a `conditionalUpdate` requires.
    #[serde(default)]
    pub contract: Contract,
    /// How a repeated write under the same epoch is handled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replay: Option<Replay>,
    /// The next epoch is greater than this value. After a restore, `fencedlock recover` raises it. It never needs
    /// lowering. At most 2^52. Defaults to 0.
    #[serde(default)]
    #[schemars(range(min = 0, max = 4_503_599_627_370_496_u64))]
    pub epoch_floor: EpochFloor,
    /// What a tool that waits for the condition `Ready` sees. With `Report`, the default, no verdict delays it.
    /// With `Block`, it waits until the lock is compliant, and fails once the lock has been `Violated`,
    /// `Invalid` or `Unenforced` for 60 s.
    #[serde(default)]
    pub rollout: Rollout,
    /// A request to fence a term without waiting for its Lease to expire. `fencedlock revoke` writes it. None
    /// by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub revoke: Option<Revocation>,
    /// Set by the operator when it lists an undeclared lock: the Lease or the workload that shows it, as `KIND/NAME`.
    /// None by default. It has no effect once the lock has a class.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 320))]
    pub discovered: Option<String>,
}

impl FencedLockSpec {
    /// The spec of a lock that the operator has found in `object`.
    pub fn discovered(object: &str, coordinator: Coordinator) -> Self {
        Self {
            class: LockClass::Unclassified,
            purpose: None,
            coordinator,
            write_boundaries: Vec::new(),
            contract: Contract::default(),
            replay: None,
            epoch_floor: EpochFloor::default(),
            rollout: Rollout::default(),
            revoke: None,
            discovered: Some(object.to_owned()),
        }
    }

    /// Whether this is the operator's entry for an undeclared lock. It declares nothing, and gets no epoch.
    pub fn is_unclassified(&self) -> bool {
        self.class == LockClass::Unclassified && self.discovered.is_some()
    }
}

/// The mechanism that elects a lock's owner. Exactly one field is set.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Coordinator {
    /// A Kubernetes Lease in the lock's namespace, written by any leader-election client. Set exactly one of
    /// `lease` and `external`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lease: Option<LeaseCoordinator>,
    /// A lock service outside Kubernetes, such as Redis or ShedLock. Its owners get their epochs from the database, or
    /// use its own token. Set exactly one of `lease` and `external`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub external: Option<ExternalCoordinator>,
}

impl Coordinator {
    /// The Lease of this name, with the default settings.
    pub fn of_lease(name: &str) -> Self {
        let lease = LeaseCoordinator {
            name: name.to_owned(),
            identity: Identity::default(),
            pod_namespace: None,
        };
        Self {
            lease: Some(lease),
            external: None,
        }
    }
}

impl From<ExternalCoordinator> for Coordinator {
    fn from(external: ExternalCoordinator) -> Self {
        Self {
            lease: None,
            external: Some(external),
        }
    }
}

/// A Lease as coordinator.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct LeaseCoordinator {
    /// The name of the Lease that the workers hold. It need not exist yet.
    #[schemars(length(min = 1, max = 253))]
    pub name: String,
    /// How the Lease's holder identity is read. `Auto`, the default, finds the owner's pod if the identity is
    /// `<pod>` or `<pod>_<suffix>`. Write `Opaque` if the identity is free text that must not be matched with a
    /// pod.
    #[serde(default)]
    pub identity: Identity,
    /// The namespace that the owners' pods run in. Defaults to the lock's own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 63))]
    pub pod_namespace: Option<String>,
}

/// A coordinator outside Kubernetes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ExternalCoordinator {
    /// The name of the lock service as free text, such as Redlock, ZooKeeper or pg_advisory_lock.
    #[schemars(length(min = 1, max = 128))]
    pub system: String,
    /// What the service gives to an owner: `Ordered` (a number that rises with each owner), `RandomOwnerId`,
    /// `ClientTimestamp` or `None`. Only `Ordered` can serve as the epoch. With any other, a SQL boundary
    /// needs `epochs: Database`. Defaults to `None`.
    #[serde(default = "no_token")]
    pub token: TokenKind,
    /// The source of the epochs, if it is not the service's token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub epochs: Option<EpochSource>,
    /// For a lock per key, the pattern of its names, such as `report:{id}`. It is only displayed. Requires
    /// `epochs: Database`. None by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 256))]
    pub key: Option<String>,
}

const fn no_token() -> TokenKind {
    TokenKind::None
}

/// The source of the epochs for a lock outside Kubernetes. With `Database`, the guarded database issues them.
/// By default, they come from the service's token.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
pub enum EpochSource {
    /// The guarded database issues them: workers call `fencedlock.ticket` and `fencedlock.take_checked`.
    Database,
}

/// The result of evaluating a lock's fencing. The first value that applies is used, in this order.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
pub enum Verdict {
    /// The operator has discovered the lock, and nobody has chosen its class.
    Unclassified,
    /// The declaration contradicts itself.
    Invalid,
    /// An efficiency-only lock needs no boundary.
    NotRequired,
    /// A write that must be refused was accepted, or can be.
    Violated,
    /// No registered boundary enforces the lock.
    Unenforced,
    /// Boundaries are registered, but there is no recent proof that they refuse a former owner.
    Unproven,
    /// Unexpired risk acceptances cover everything that is not enforced.
    RiskAccepted,
    /// Every required boundary was recently proven to refuse former owners.
    Enforced,
}

/// Whether a lock's former owners are refused. Risk acceptances do not affect it.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
pub enum Fenced {
    /// No boundary has a current proof that it refuses former owners.
    No,
    /// A boundary is proven, but some stale writes pass in ordinary operation.
    Partly,
    /// Every boundary has a current proof, and no limit admits stale writes in ordinary operation.
    Yes,
}

impl fmt::Display for Fenced {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

/// The observed state of a lock, written by the operator.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct FencedLockStatus {
    /// The generation of the spec that this status is about.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// The result of evaluating the lock's fencing, as of `provenAt`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verdict: Option<Verdict>,
    /// The time at which the operator first recorded this verdict, or renewed it after it had expired. An earlier version may have had it for longer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<TimeSchema>")]
    pub verdict_since: Option<Time>,
    /// The machine-readable reason for the verdict.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 128))]
    pub reason: Option<String>,
    /// Whether former owners are refused. The condition `Fenced` has the reason.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fenced: Option<Fenced>,
    /// The highest epoch (fencing token) ever issued for this lock. Never decreases.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub epoch: Option<Epoch>,
    /// The current owner's grant. Absent if the lock is not held or the owner has no epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub grant: Option<Grant>,
    /// The last revocation, until another term begins.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub revoked: Option<RevocationStatus>,
    /// The current owner and whether it may work, as `kubectl get` shows it. Absent if the lock has no owner.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<OwnerStatus>,
    /// The pods that were granted epochs before and still exist.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    pub recent_owners: Vec<RecentOwner>,
    /// The most recent terms of ownership, newest first. Informational only.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 10))]
    pub terms: Vec<OwnerTerm>,
    /// The fraction of the required boundaries that are proven or accepted and at the current owner's epoch,
    /// such as `1/2`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 16))]
    pub boundary_summary: Option<String>,
    /// The boundaries of this lock, whether or not `spec.writeBoundaries` lists them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32))]
    pub boundaries: Vec<BoundaryStatus>,
    /// The time of the oldest required proof. The verdict applies as of that time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<TimeSchema>")]
    pub proven_at: Option<Time>,
    /// The conditions, one per type.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    #[schemars(with = "Vec<ConditionSchema>")]
    pub conditions: Vec<Condition>,
    /// The time at which the first proof or risk acceptance behind the verdict expires. A running operator
    /// renews proofs before then, so treat the verdict as `Unproven` once this time has passed. Set only for
    /// the verdicts `Enforced` and `RiskAccepted`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<TimeSchema>")]
    pub valid_until: Option<Time>,
    /// `Open` if every enforcing boundary of the lock has `deletionPolicy: Open`, so that deleting the lock opens
    /// all of its guards.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>", extend("enum" = ["Open"]))]
    pub deletion_policy: Option<DeletionPolicy>,
    /// What needs attention at the lock and its boundaries, most urgent first. A good verdict can have problems too.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    pub problems: Vec<Problem>,
    /// `owner.holder` for display, without the random suffix that follows a pod's name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 512))]
    pub holder_name: Option<String>,
    /// `Declared` if the lock relies on a receiver's own check, which the operator does not test, and has no
    /// other gap. The column FENCED then shows this instead of `fenced`, which counts only proofs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 16))]
    pub fenced_as: Option<String>,
    /// True if the lock is not fenced only because a guard that enforces has no current proof.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub may_still_refuse: bool,
    /// The owner that has stopped renewing its Lease. Set only while the condition `LeaseRenewed` is false.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lapse: Option<Lapse>,
    /// The time since which neither the lock's Lease nor any of its workloads exists.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<TimeSchema>")]
    pub unused_since: Option<Time>,
    /// The workload of an `Unclassified` lock, as `KIND/NAME`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 512))]
    pub workload: Option<String>,
    /// The declaration that an `Unclassified` lock had, if the operator saw its deletion.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deleted_lock: Option<DeletedLock>,
}

/// A FencedLock that was deleted while its lock remained.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DeletedLock {
    /// Its name.
    #[schemars(length(max = 253))]
    pub name: String,
    /// Its class.
    pub class: LockClass,
    /// The time at which the operator saw the deletion.
    #[schemars(with = "TimeSchema")]
    pub at: Time,
    /// The name of its Lease.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253))]
    pub lease: Option<String>,
    /// The system of its external coordinator.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253))]
    pub system: Option<String>,
    /// Its workloads, in the form of the annotation `fencedlock.dev/workloads`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 1024))]
    pub workloads: Option<String>,
}

impl DeletedLock {
    /// The length to which `workloads` is shortened. It leaves room for the mark of that.
    pub const MAX_WORKLOADS_CHARS: usize = 1_000;

    /// Whether a critical lock was deleted within the last day. Only that is a problem, and so an alert.
    pub fn is_recent_and_critical(&self, now: Timestamp) -> bool {
        self.class == LockClass::CorrectnessCritical
            && now.duration_since(self.at.0).as_hours() < 24
    }
}

/// An owner that has stopped renewing its Lease.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Lapse {
    /// The owner's identity.
    #[schemars(length(max = 512))]
    pub holder: String,
    /// The last renewal or the acquisition, by the owner's clock. Absent if the Lease has neither time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<TimeSchema>")]
    pub renewed_at: Option<Time>,
}

impl FencedLockStatus {
    /// The reason for the verdict. `None` without one, and for a reason that this version does not have.
    pub fn reason(&self) -> Option<Reason> {
        Reason::named(self.reason.as_deref()?)
    }

    /// Returns the recorded grant or revocation.
    pub fn recorded(&self) -> Option<OwnerRecord<'_>> {
        OwnerRecord::of(self.grant.as_ref(), self.revoked.as_ref())
    }
}

/// Whether a lock's owner may work.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
pub enum OwnerGrant {
    /// The owner may work: every enforcing boundary is at its epoch.
    Active,
    /// The owner is waiting for its epoch, as every new owner does briefly.
    Pending,
    /// The owner cannot work until a problem is fixed.
    Blocked,
    /// The owner's term was permanently revoked. Only a new term gets an epoch.
    Revoked,
    /// The owner is waiting for a former owner's requests in flight to end. This needs no intervention.
    Draining,
}

/// A summary of the owner and its grant, for table output.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct OwnerStatus {
    /// The holder identity, truncated for display; `grant.holder` has the full value. Absent if the identity
    /// is too long or contains control characters.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub holder: Option<String>,
    /// Whether the owner may work.
    pub grant: OwnerGrant,
    /// The time since which the grant has been active, the lock's owners have been waiting continuously, or
    /// the term has been revoked.
    #[schemars(with = "TimeSchema")]
    pub since: Time,
    /// The write boundary that the owner is waiting for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253))]
    pub waits_for: Option<String>,
}

/// A term of ownership, timed by the operator's clock. Values that the operator did not observe are absent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct OwnerTerm {
    /// The term's epoch.
    pub epoch: Epoch,
    /// The owner's identity, truncated for display. Absent for the epoch of a revocation, which admits no
    /// holder.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub owner: Option<String>,
    /// The time at which the term got its epoch. For a term that predates this list, its activation time.
    #[schemars(with = "TimeSchema")]
    pub began: Time,
    /// The time from which every enforcing boundary was at this epoch, so that the owner could work.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<TimeSchema>")]
    pub active: Option<Time>,
    /// The time at which the operator observed the end of the term.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<TimeSchema>")]
    pub ended: Option<Time>,
    /// The number of refused writes that had been counted in the following term when that term ended. Absent
    /// does not mean zero: the latest writes may not have been counted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 9_007_199_254_740_991_u64))]
    pub refused: Option<u64>,
}

/// A summary of one boundary in its lock's status.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct BoundaryStatus {
    /// The WriteBoundary's name.
    #[schemars(length(min = 1, max = 253))]
    pub name: String,
    /// The WriteBoundary's UID. A boundary that is recreated under the same name is a different one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub uid: Option<String>,
    /// The boundary's type. Absent if the WriteBoundary does not exist.
    #[serde(default, skip_serializing_if = "Option::is_none", rename = "type")]
    pub type_: Option<BoundaryType>,
    /// Whether the guard refuses stale writes or only counts them. Absent if the operator installs no guard
    /// for the boundary.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>", extend("enum" = ["Observe", "Enforce"]))]
    pub mode: Option<GuardMode>,
    /// `Open` if the boundary enforces, and deleting the lock opens its guard.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>", extend("enum" = ["Open"]))]
    pub deletion_policy: Option<DeletionPolicy>,
    /// The boundary's verdict. Absent if the WriteBoundary does not exist.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verdict: Option<BoundaryVerdict>,
    /// The epoch that the boundary is known to accept.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fence: Option<Epoch>,
    /// The contract that the boundary was proven to provide.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub contract: Option<Contract>,
    /// The generation of the WriteBoundary that this entry is about.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
}

/// The annotation with the last `spec.epochFloor` that `fencedlock recover` has set. A higher value states that
/// any restore has ended.
pub const RECOVERED_FLOOR_ANNOTATION: &str = "fencedlock.dev/recovered-floor";

impl FencedLock {
    /// The floor of the last `fencedlock recover`.
    pub fn recovered_floor(&self) -> Option<u64> {
        let annotations = self.metadata.annotations.as_ref()?;
        annotations.get(RECOVERED_FLOOR_ANNOTATION)?.parse().ok()
    }
}
