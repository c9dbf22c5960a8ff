//! `status.replication` of a WriteBoundary: what the operator remembers about a store's standbys and promotions.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::util::schemas::TimeSchema;

/// The WriteBoundary annotation that declares every missing standby gone. Each value takes effect once. Set by
/// `fencedlock forget-standby`.
pub const FORGET_STANDBY_ANNOTATION: &str = "fencedlock.dev/forget-standby";

/// The store's standbys and promotions. A failover loses what the store itself records, so they are kept here.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ReplicationStatus {
    /// The identity of the primary that was seen last.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 128))]
    pub server: Option<String>,
    /// The standbys that are connected, and the asynchronous ones that have disconnected within the last day.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 16))]
    pub standbys: Vec<Standby>,
    /// Set from the moment when the store may have lost commits until the operator or `fencedlock recover` has
    /// recovered the lock.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recovery: Option<RequiredRecovery>,
    /// The last value of the annotation `fencedlock.dev/forget-standby` that has taken effect.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub forget_request: Option<String>,
}

impl ReplicationStatus {
    /// The names of the standbys that are missing.
    pub fn missing_standbys(&self) -> impl Iterator<Item = &str> {
        let missing = self
            .standbys
            .iter()
            .filter(|standby| standby.state == StandbyState::Missing);
        missing.map(|standby| standby.name.as_str())
    }
}

/// A server that could be promoted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Standby {
    /// The name or address by which the primary knows it.
    #[schemars(length(max = 128))]
    pub name: String,
    /// `Safe` if a failover would admit no former owner, `AtRisk` if it could. `Missing` if the standby was
    /// `AtRisk`, and is no longer connected.
    #[schemars(with = "String", extend("enum" = ["Safe", "AtRisk", "Missing"]))]
    pub state: StandbyState,
    /// When the operator forgets the standby, unless it is connected then.
    #[serde(default, rename = "forgetAt", skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<TimeSchema>")]
    pub forget_at: Option<Time>,
}

/// Whether a standby can be promoted safely.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum StandbyState {
    /// A failover would admit no former owner.
    Safe,
    /// It is connected, but a failover could admit a former owner.
    AtRisk,
    /// It was at risk, and is no longer connected.
    Missing,
}

/// A recovery that is not complete yet.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RequiredRecovery {
    /// What happened to the store.
    #[schemars(length(max = 512))]
    pub cause: String,
    /// The lock's `spec.epochFloor` at that time. A higher one counts as the recovery.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 9_007_199_254_740_991_u64))]
    pub epoch_floor: Option<u64>,
    /// If workers move the fence themselves, the operator voids their claims, and epochs continue above this value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 0, max = 9_007_199_254_740_991_u64))]
    pub continues_above: Option<u64>,
}

impl Standby {
    /// A standby in the given state.
    pub const fn new(name: String, state: StandbyState) -> Self {
        Self {
            name,
            state,
            forget_at: None,
        }
    }
}
