//! The status of a WriteBoundary: verdict, fence, proof, limits and drill.

use std::fmt;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    coverage::{Coverage, NameList},
    guard_mode::GuardMode,
    problem::Problem,
    reason::Reason,
    refusals::RefusalGroup,
    replication::ReplicationStatus,
};
use crate::{
    epoch::Epoch,
    util::schemas::{ConditionSchema, TimeSchema},
};

/// The point from which a former owner is refused.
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
pub enum Contract {
    /// A former owner is refused from the moment that a new grant is active, before the new owner's first
    /// write.
    #[default]
    AfterActivation,
    /// A former owner is refused once the boundary has accepted a newer epoch.
    AfterAcceptance,
}

impl Contract {
    /// Whether a boundary that was proven to give `self` is enough for a lock that needs `needed`.
    pub fn satisfies(self, needed: Self) -> bool {
        self == Self::AfterActivation || needed == Self::AfterAcceptance
    }
}

/// The name of a risk that a proof cannot rule out. `riskAcceptance.covers` uses the same names.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
pub enum LimitName {
    /// The operator can neither guard nor test the receiver.
    CannotEnforce,
    /// A failover may lose the fence.
    FailoverMayForget,
    /// A writer may choose an enormous epoch and lock the owner out.
    EpochNotBounded,
    /// The guard compares the epoch and not the holder.
    EpochNotBoundToHolder,
    /// The guard still admits the last owner when the lock has no owner.
    NobodyNotRefused,
    /// Creating the object is not fenced.
    CreateNotFenced,
    /// `/scale` is not fenced.
    ScaleNotFenced,
    /// The owner is refused when it writes objects built from scratch. Informational: it does not block the
    /// verdict.
    WholeObjectWritersRefused,
    /// The worker has permission to write something that no boundary guards.
    WritesNotCovered,
    /// No session of a writer role has been seen, and an exempt role is connected: the application may use
    /// the exempt role.
    WriterNotSeen,
    /// Redis' `default` user is exempt, so a worker that keeps that login is not fenced.
    DefaultUserExempt,
    /// A former owner's request that has already passed admission may be stored after the takeover.
    InFlightNotFenced,
    /// Only recorded former owners are refused, so a takeover that the operator misses is not fenced.
    FailsOpen,
    /// The controller may act as other users, whose writes are not fenced.
    OtherIdentitiesNotFenced,
    /// The controller is known to act outside the API server, and the lock declares no boundary for that.
    ExternalEffectsNotFenced,
    /// A writer role can write without a claim, because it is in `sharedWith` or owns a guarded table, or
    /// because the boundary has `transactions` and no tables.
    UnclaimedWritesPass,
    /// Writes may pass without a claim, and no writer role has used a valid one yet, or for longer than
    /// `spec.expectClaimsEvery`. It cannot be accepted.
    NoClaimSeen,
    /// A worker that reads its ticket too late can displace the lock's owner. Informational: it does not
    /// block the verdict.
    TicketOrderNotChecked,
}

impl LimitName {
    /// Whether the limit blocks the verdict. The others are informational.
    pub fn blocks(self) -> bool {
        !matches!(
            self,
            Self::WholeObjectWritersRefused | Self::TicketOrderNotChecked
        )
    }
}

impl fmt::Display for LimitName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

/// The result of evaluating a boundary. The first value that applies is used, in this order.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
pub enum BoundaryVerdict {
    /// The spec contradicts itself or refers to something that is not allowed.
    Invalid,
    /// An external receiver without an unexpired acceptance.
    CannotEnforce,
    /// A write that must be refused was accepted, or can be.
    Violated,
    /// There is no recent proof that the boundary refuses former owners.
    Unproven,
    /// An unexpired risk acceptance covers everything that is not enforced.
    RiskAccepted,
    /// The boundary was recently proven to refuse former owners and to accept the current one.
    Proven,
}

/// The observed state of a boundary, written by the operator.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct WriteBoundaryStatus {
    /// The generation of the spec that this status is about.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    /// The result of evaluating the boundary.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verdict: Option<BoundaryVerdict>,
    /// The machine-readable reason for the verdict.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 128))]
    pub reason: Option<String>,
    /// The contract that was proven.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub contract: Option<Contract>,
    /// The epoch and holder that the boundary currently accepts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fence: Option<Fence>,
    /// The fences of a lock with `epochs: Database`. `fence` then has their highest epoch, and no holder.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keys: Option<KeyFences>,
    /// In mode Observe, the writes that mode Enforce would have refused.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed: Option<Observed>,
    /// The writes that were refused at the fence's current epoch. Absent if none is known, if the guard does
    /// not count them, and in mode Observe.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refused: Option<RefusedWrites>,
    /// The value of the guard's counter of refused writes when this status was written. The next operator
    /// replica to read the counter continues from it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 9_007_199_254_740_991_u64))]
    pub guard_counter: Option<u64>,
    /// The risks that the proof cannot rule out.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    pub limits: Vec<Limit>,
    /// The targets that the worker may write in this store, and what protects them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub coverage: Option<Coverage>,
    /// The last complete proof.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proof: Option<Proof>,
    /// The result of the last requested drill.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drill: Option<Drill>,
    /// The conditions, one per type.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    #[schemars(with = "Vec<ConditionSchema>")]
    pub conditions: Vec<Condition>,
    /// `spec.mode`, or `Observe` if that is unset. Absent if the operator installs no guard for the boundary.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>", extend("enum" = ["Observe", "Enforce"]))]
    pub mode: Option<GuardMode>,
    /// When the check that this status describes began. A later check with the same result does not update
    /// it, unless it also renews the proof.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<TimeSchema>")]
    pub checked_at: Option<Time>,
    /// When the guard last admitted a write with a valid claim, as of `checkedAt` and to within a minute.
    /// Without tables, when a worker last took a key. Absent if the guard has recorded none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<TimeSchema>")]
    pub last_claim_at: Option<Time>,
    /// The logins that `spec.postgres.exemptMembersOf` exempts, as of `checkedAt`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exempt_logins: Option<NameList>,
    /// In mode Observe, the logins that may write a guarded SQL table and that mode Enforce would refuse, as of
    /// `checkedAt`. The condition `WritersListed` says whether they were checked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unlisted_writers: Option<UnlistedWriters>,
    /// What the operator remembers about the replicas of a Redis server, and a pending recovery of any database.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replication: Option<ReplicationStatus>,
    /// The writes that a SQL guard in mode Enforce has refused, in groups by cause. The latest come first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 8))]
    pub refusals: Vec<RefusalGroup>,
    /// The part of `guardCounter` that had no claim, if the guard counts that separately and it is not zero.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 9_007_199_254_740_991_u64))]
    pub unclaimed_counter: Option<u64>,
    /// What needs attention, most urgent first. A good verdict can have problems too.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64))]
    pub problems: Vec<Problem>,
    /// The first guards in the same store whose boundaries were deleted, each as `namespace/name`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 6), inner(length(max = 317)))]
    pub orphaned_guards: Vec<String>,
    /// The floor of the lock's last `fencedlock recover`, or 0, when the guard in a SQL database was last found installed.
    /// If that guard is lost, the operator waits for a restore to bring it back, or for another recovery.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 9_007_199_254_740_991_u64))]
    pub installed_at_floor: Option<u64>,
    /// Since when the operator has recorded mode Observe without a break. An earlier version may have had it for longer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<TimeSchema>")]
    pub observing_since: Option<Time>,
    /// When the operator last learned of a write that the guard refused, or counted in mode Observe, at any epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<TimeSchema>")]
    pub last_refused_at: Option<Time>,
}

impl WriteBoundaryStatus {
    /// The reason for the verdict. `None` without one, and for a reason that this version does not have.
    pub fn reason(&self) -> Option<Reason> {
        Reason::named(self.reason.as_deref()?)
    }

    /// The epoch of the fence, if there is one.
    pub fn fence_epoch(&self) -> Option<Epoch> {
        self.fence.as_ref().map(|fence| fence.epoch)
    }
}

/// The logins that are neither writers, nor in `sharedWith`, nor exempt administrators.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct UnlistedWriters {
    /// The number of logins, including those that are omitted.
    #[schemars(range(min = 1))]
    pub count: u32,
    /// The first 64 logins, by name.
    #[schemars(length(max = 64), inner(length(max = 128)))]
    pub names: Vec<String>,
}

/// A summary of a boundary's fences per key. It never contains a key.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct KeyFences {
    /// The number of keys that have a fence. Above 1,000 it is the database's estimate.
    #[schemars(range(min = 0, max = 9_007_199_254_740_991_u64))]
    pub estimated_count: u64,
    /// The lock's `spec.epochFloor` has taken effect up to this value. Applying a higher one voids every
    /// claim and every ticket.
    #[schemars(range(min = 0, max = 9_007_199_254_740_991_u64))]
    pub applied_floor: u64,
}

/// The epoch and holder that a boundary currently accepts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Fence {
    /// The accepted epoch.
    pub epoch: Epoch,
    /// The accepted holder. If empty, no holder is accepted.
    #[serde(default)]
    #[schemars(length(max = 512))]
    pub holder: String,
    /// The time at which the operator activated the fence.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<TimeSchema>")]
    pub activated_at: Option<Time>,
    /// The generation of the spec at activation. Each new generation is activated again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub generation: Option<i64>,
}

/// The writes that mode Enforce would have refused.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Observed {
    /// The number of writes that would have been refused. Absent if the guard does not count them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 9_007_199_254_740_991_u64))]
    pub would_refuse: Option<u64>,
    /// A description of the last such write, or of where to find them if they are not counted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 512))]
    pub last: Option<String>,
    /// When the operator read the count. Later writes are not included.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<TimeSchema>")]
    pub counted_at: Option<Time>,
    /// The roles and targets with the most writes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    pub writers: Vec<ObservedWriter>,
}

/// The writes of one role to one target that mode Enforce would have refused.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ObservedWriter {
    /// The database role or Redis user.
    #[schemars(length(max = 128))]
    pub role: String,
    /// The table or key pattern; absent where the guard does not record it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 128))]
    pub target: Option<String>,
    /// A lower bound of the number of writes; absent where they are not counted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 9_007_199_254_740_991_u64))]
    pub count: Option<u64>,
    /// The time of the last recorded write, by the store's clock.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<TimeSchema>")]
    pub last_at: Option<Time>,
}

/// Writes of former owners, or without a claim, that a boundary refused.
///
/// The operator reads the guard's counter at each proof, which in a SQL database follows a refusal. The
/// latest writes are missing until then, and those from shortly before the fence moved are attributed to the
/// next epoch. An operator restart loses no counts; reinstalling the guard, a failover, or a Redis server that
/// loses its log may. PostgreSQL's counter may be up to 32 ahead after a crash.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RefusedWrites {
    /// The epoch that the boundary was at.
    pub epoch: Epoch,
    /// The number of refused writes.
    #[schemars(range(min = 1, max = 9_007_199_254_740_991_u64))]
    pub count: u64,
    /// The time at which the operator learned of the last counted write.
    #[schemars(with = "TimeSchema")]
    pub at: Time,
    /// A description of the last refused write.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 512))]
    pub last: Option<String>,
}

/// A risk that a proof cannot rule out.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Limit {
    /// The limit's name, as used in `riskAcceptance.covers`.
    pub name: LimitName,
    /// An explanation of the limit for this boundary.
    #[schemars(length(max = 512))]
    pub detail: String,
    /// Whether an unexpired acceptance covers it.
    pub accepted: bool,
    /// True if `detail` also says how to remove or accept the limit.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_remedy: bool,
}

/// A complete proof.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Proof {
    /// The time of the proof.
    #[schemars(with = "TimeSchema")]
    pub proven_at: Time,
    /// The identity of the server that was tested.
    #[schemars(length(max = 512))]
    pub server: String,
    /// The hash of the guard that was tested.
    #[schemars(length(max = 128))]
    pub guard: String,
    /// The generation of the spec that was tested.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub generation: Option<i64>,
    /// The contract that was proven.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub contract: Option<Contract>,
    /// The result of each probe.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32))]
    pub probes: Vec<ProbeResult>,
}

/// The result of one probe.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ProbeResult {
    /// The probe's name.
    #[schemars(length(min = 1, max = 64))]
    pub name: String,
    /// The probe's outcome.
    pub outcome: ProbeOutcome,
    /// An explanation, if the probe did not pass.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 512))]
    pub detail: Option<String>,
}

/// The result of one probe.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
pub enum ProbeOutcome {
    /// The boundary responded as required.
    Passed,
    /// The boundary did not respond as required.
    Failed,
    /// The probe could not run, or the response was neither an acceptance nor the declared refusal.
    Inconclusive,
    /// The probe does not apply to this boundary.
    NotApplicable,
}

/// The result of a drill, an on-demand proof of the boundary. A drill writes to a canary that is
/// guarded in the same way, never to the guarded targets.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Drill {
    /// The value of the annotation `fencedlock.dev/drill` that requested the drill.
    #[schemars(length(min = 1, max = 64))]
    pub request: String,
    /// The generation of the spec that was tested.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub generation: Option<i64>,
    /// The drill's start time.
    #[schemars(with = "TimeSchema")]
    pub began_at: Time,
    /// The drill's duration in microseconds.
    #[schemars(range(min = 0, max = 9_007_199_254_740_991_u64))]
    pub took_microseconds: u64,
    /// The identity of the server that responded. Absent if it was not queried.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 512))]
    pub server: Option<String>,
    /// The longest time that it took to activate the canary for another owner, in microseconds; absent when
    /// that was not tried.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 9_007_199_254_740_991_u64))]
    pub activation_microseconds: Option<u64>,
    /// The epoch of the fence, as the drill read it. Absent if there is no fence, or if it could not be read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub epoch: Option<Epoch>,
    /// The reason why the drill could not run or ended early.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 512))]
    pub failure: Option<String>,
    /// The result of each probe. Empty in mode Observe.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32))]
    pub probes: Vec<DrillProbe>,
    /// The number of writes that the guard has refused since it was installed, excluding probes. Absent if
    /// the guard does not count them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 9_007_199_254_740_991_u64))]
    pub refused: Option<u64>,
    /// A description of the last refused write.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 512))]
    pub last_refused: Option<String>,
}

/// The result of one probe of a drill.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct DrillProbe {
    /// The probe's name.
    #[schemars(length(min = 1, max = 64))]
    pub name: String,
    /// The probe's outcome.
    pub outcome: ProbeOutcome,
    /// An explanation, if the probe did not pass.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 512))]
    pub detail: Option<String>,
    /// The number of writes that were refused as required. Absent if zero.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1))]
    pub refused: Option<u32>,
    /// The error message of the first refusal.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 512))]
    pub words: Option<String>,
    /// The duration of the slowest refusal in microseconds. For a race, it includes the activation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 9_007_199_254_740_991_u64))]
    pub took_microseconds: Option<u64>,
}
