//! The CRD fields that are not part of [`FencedLock`] and [`WriteBoundary`].
//!
//! Programs build and match those two types and their parts, so a new field there would break them. Every new
//! field is declared here instead, at the path that it has in the object. These types are non-exhaustive, and
//! [`Extended`](super::Extended) joins them to the object.

use std::fmt::Debug;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize, de::DeserializeOwned};

use super::{
    coverage::NameList,
    duration::ShortDuration,
    fenced_lock::FencedLock,
    postgres::CheckedTransactions,
    problem::Problem,
    refusals::RefusalGroup,
    replication::ReplicationStatus,
    write_boundary::{GuardMode, WriteBoundary},
};
use crate::util::schemas::TimeSchema;

/// A custom resource whose CRD has more fields than its Rust type.
pub trait HasAdditions {
    /// The additional fields. They deserialize from the whole object.
    type Additions: Clone
        + Debug
        + Default
        + PartialEq
        + Serialize
        + DeserializeOwned
        + JsonSchema
        + Send
        + Sync;
}

impl HasAdditions for FencedLock {
    type Additions = LockAdditions;
}

impl HasAdditions for WriteBoundary {
    type Additions = BoundaryAdditions;
}

/// The additional fields of a FencedLock.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct LockAdditions {
    /// The additional fields of `status`.
    #[serde(default, deserialize_with = "null_as_default")]
    pub status: LockStatusAdditions,
}

/// The additional fields of a FencedLock's status.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct LockStatusAdditions {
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
}

/// The additional fields of a WriteBoundary.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct BoundaryAdditions {
    /// The additional fields of `spec`.
    #[serde(default, deserialize_with = "null_as_default")]
    pub spec: BoundarySpecAdditions,
    /// The additional fields of `status`.
    #[serde(default, deserialize_with = "null_as_default")]
    pub status: BoundaryStatusAdditions,
}

/// The additional fields of a WriteBoundary's spec.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct BoundarySpecAdditions {
    /// The longest time that may pass without a write with a valid claim, such as `25h` for a nightly job.
    /// After a longer silence the boundary is `Unproven`, because the workers may have been rolled back to a
    /// version that writes without claims. At least `1m`. Requires `sharedWith`, or `transactions` without
    /// tables, where a take of a key counts as a claim. By default, one claim is enough.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expect_claims_every: Option<ShortDuration>,
    /// What happens to the guard when this boundary or its lock is deleted. With `Open`, the operator opens the
    /// guard, so that the application keeps working. By default, a `ServiceAccount` guard opens when its
    /// boundary is deleted, and every other guard stays closed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>", extend("enum" = ["Open"]))]
    pub deletion_policy: Option<DeletionPolicy>,
    /// The side effects that the guard may have, by the names that the status gives, such as `PublishedTables`.
    /// The operator installs no guard that has any other side effect, and reports the reason
    /// `SideEffectNotAccepted`. It never removes an installed guard for that. None by default.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16), inner(length(min = 1, max = 63)))]
    pub accept_side_effects: Vec<String>,
    /// The additional fields of `spec.postgres`.
    #[serde(
        default,
        deserialize_with = "null_as_default",
        skip_serializing_if = "PostgresAdditions::is_empty"
    )]
    pub postgres: PostgresAdditions,
    /// The additional fields of `spec.external`.
    #[serde(
        default,
        deserialize_with = "null_as_default",
        skip_serializing_if = "ExternalAdditions::is_empty"
    )]
    pub external: ExternalAdditions,
}

/// The additional fields of a WriteBoundary's `spec.external`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct ExternalAdditions {
    /// States that the receiver refuses former owners itself, and what it compares: the `Epoch`, which needs an
    /// ordered token, the `OwnerId`, or the `Version` of the data. The operator does not test that, so it needs
    /// a `riskAcceptance`. By default, the receiver is taken to refuse nothing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>", extend("enum" = ["Epoch", "OwnerId", "Version"]))]
    pub refuses_by: Option<ReceiverCheck>,
}

impl ExternalAdditions {
    const fn is_empty(&self) -> bool {
        self.refuses_by.is_none()
    }
}

/// What an external receiver compares in order to refuse a former owner.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum ReceiverCheck {
    /// It refuses an epoch below the highest that it has seen.
    Epoch,
    /// It accepts only the owner whose ID it has recorded.
    OwnerId,
    /// It accepts a write only if the data still has the version that the writer read.
    Version,
}

/// The additional fields of a WriteBoundary's `spec.postgres`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct PostgresAdditions {
    /// The roles in `exemptRoles` whose exemption extends to their direct and indirect members, such as logins
    /// with generated names. It never extends to a role in `writerRoles`, or to a member of one. None by
    /// default.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32), inner(length(min = 1, max = 63)))]
    pub exempt_members_of: Vec<String>,
    /// With `{}`, the worker libraries check each transaction of a hold, so the boundary needs no tables and
    /// the guard no triggers. Requires a lock with `epochs: Database`. Without tables, a write that bypasses
    /// the library is admitted, which is the limit `UnclaimedWritesPass`. Off by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub transactions: Option<CheckedTransactions>,
}

impl PostgresAdditions {
    const fn is_empty(&self) -> bool {
        self.exempt_members_of.is_empty() && self.transactions.is_none()
    }
}

/// What happens to a guard when its boundary or its lock is deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub enum DeletionPolicy {
    /// The guard admits writes without a claim. A guard in a database still refuses a former owner's claim.
    Open,
}

/// The additional fields of a WriteBoundary's status.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct BoundaryStatusAdditions {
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
    /// What the operator remembers about the standbys and promotions of a PostgreSQL, MySQL or Redis server.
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
}

/// The logins that are neither writers, nor in `sharedWith`, nor exempt administrators.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct UnlistedWriters {
    /// The number of logins, including those that are omitted.
    #[schemars(range(min = 1))]
    pub count: u32,
    /// The first 64 logins, by name.
    #[schemars(length(max = 64), inner(length(max = 128)))]
    pub names: Vec<String>,
}

/// Manifests may say `status: null`.
fn null_as_default<'de, D: Deserializer<'de>, T: Default + Deserialize<'de>>(
    deserializer: D,
) -> Result<T, D::Error> {
    Option::deserialize(deserializer).map(Option::unwrap_or_default)
}
