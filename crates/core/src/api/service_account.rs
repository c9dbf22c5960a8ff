//! The part of a WriteBoundary that describes all API writes of one ServiceAccount.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    boundary_status::LimitName,
    kubernetes::{Reacquire, SubjectExemption},
};

/// The handling of a former owner's requests that have passed admission but are not stored yet.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
pub enum InFlight {
    /// The new grant waits until every API server has finished those requests, and 35 s if one cannot tell.
    #[default]
    Drain,
    /// The new grant always waits 35 s. It asks no API server.
    FullDrain,
    /// The new grant does not wait. Results in the limit `InFlightNotFenced`.
    Ignore,
}

/// The pods of a ServiceAccount whose writes are refused.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
pub enum Refuse {
    /// Every pod except the owner's. A new leader cannot write while the operator is down.
    #[default]
    AllButOwner,
    /// Only recorded former owners, until they restart. Results in the limit `FailsOpen`.
    FormerOwners,
}

/// All API writes of one ServiceAccount. The chart's `guard.writers` must list the account and the lock.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ServiceAccountBoundary {
    /// The ServiceAccount's name, in the namespace of the lock's pods. Immutable.
    #[schemars(length(min = 1, max = 253))]
    pub name: String,
    /// Whether a new grant waits for requests of former owners that have already passed admission: `Drain` (until
    /// they have ended, at most 35 s), the default, `FullDrain` (always 35 s) or `Ignore`.
    #[serde(default)]
    pub in_flight: InFlight,
    /// The pods whose writes are refused: `AllButOwner`, the default, or `FormerOwners` for a controller that
    /// the operator itself depends on.
    #[serde(default)]
    pub refuse: Refuse,
    /// Objects that every pod of the account may write. Setting it requires the permission `acceptrisk`.
    /// Leases, Events, token reviews and access reviews need no exception. None by default.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32))]
    pub exceptions: Vec<WriteException>,
    /// What happens if a process may be acquiring the lock again after another owner held it. With
    /// `NewProcess`, the default, its grant waits until it has restarted. `Allow` grants at once, and lowers
    /// the contract to `AfterAcceptance`.
    #[serde(default)]
    pub reacquire: Reacquire,
    /// The names of the containers that can hold the lock. Defaults to all containers of the pod.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32), inner(length(min = 1, max = 63)))]
    pub containers: Vec<String>,
    /// Subjects that could bypass the guard, each accepted with a reason. None by default.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32))]
    pub exempt_subjects: Vec<SubjectExemption>,
}

impl ServiceAccountBoundary {
    /// The limits that follow from the spec alone. A boundary that has any provides no contract.
    pub fn declared_limits(&self) -> Vec<LimitName> {
        let in_flight =
            (self.in_flight == InFlight::Ignore).then_some(LimitName::InFlightNotFenced);
        let fails_open = (self.refuse == Refuse::FormerOwners).then_some(LimitName::FailsOpen);
        in_flight.into_iter().chain(fails_open).collect()
    }
}

/// Objects that every pod of the account may write, whether or not it owns the lock.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct WriteException {
    /// The API group, such as `apps`. Defaults to the core group.
    #[serde(default)]
    #[schemars(length(max = 253))]
    pub group: String,
    /// The resource in the plural, optionally with a subresource, such as `secrets` or `pods/status`.
    #[schemars(length(min = 1, max = 127))]
    pub resource: String,
    /// The objects' namespace. By default, the resource is taken to be cluster-scoped.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 63))]
    pub namespace: Option<String>,
    /// The objects' names. Defaults to all objects of the resource in that namespace.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(min = 1, max = 16), inner(length(min = 1, max = 253)))]
    pub names: Vec<String>,
    /// Why a write by a pod that does not own the lock does no damage there.
    #[schemars(length(min = 1, max = 1024))]
    pub reason: String,
}
