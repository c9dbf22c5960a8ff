//! `WriteBoundary`: the last place that a lock's writes pass before they take effect, and that can refuse
//! them.

use std::fmt;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::CustomResource;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    boundary_status::{LimitName, WriteBoundaryStatus},
    connection::ConnectionSpec,
    coverage::HarmlessWrite,
    deletion_policy::DeletionPolicy,
    duration::ShortDuration,
    external::ExternalBoundary,
    guard_mode::GuardMode,
    kubernetes::KubernetesBoundary,
    mysql::MySqlBoundary,
    postgres::PostgresBoundary,
    redis::RedisBoundary,
    service_account::ServiceAccountBoundary,
};
use crate::util::schemas::TimeSchema;

/// The type of store or service that receives the writes.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize, JsonSchema,
)]
pub enum BoundaryType {
    /// Tables of a PostgreSQL database.
    Postgres,
    /// Kubernetes objects.
    Kubernetes,
    /// Keys of a Redis or Valkey server.
    Redis,
    /// A receiver that the operator can neither guard nor test, such as a mail or payment service.
    External,
    /// All Kubernetes API writes of one ServiceAccount.
    ServiceAccount,
    /// Tables of a MySQL or MariaDB server.
    MySQL,
}

impl fmt::Display for BoundaryType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

/// How many writes an owner may make under one epoch: `Once`, `Many`, or `Sequenced` (each has the next
/// number). Required with `conditionalUpdate`. Omit it otherwise: it defaults to what the guard does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
pub enum WritesPerEpoch {
    /// One write per epoch: the comparison is strict.
    Once,
    /// Any number of writes: an equal epoch is accepted.
    Many,
    /// Any number of writes, each with the next sequence number.
    Sequenced,
}

/// The last place that a lock's writes pass before they take effect, and that can refuse them.
#[derive(CustomResource, Clone, Debug, PartialEq, Serialize, Deserialize, JsonSchema)]
#[kube(
    group = "fencedlock.dev",
    version = "v1alpha1",
    kind = "WriteBoundary",
    plural = "writeboundaries",
    singular = "writeboundary",
    shortname = "wb",
    category = "fencing",
    namespaced,
    status = "WriteBoundaryStatus",
    derive = "PartialEq",
    doc = "The last place that a lock's writes pass before they take effect, and that can refuse them.",
    printcolumn(name = "Lock", type_ = "string", json_path = ".spec.lockRef.name"),
    printcolumn(name = "Type", type_ = "string", json_path = ".spec.type"),
    // A column shows the first match, and its path must begin with a dot.
    printcolumn(name = "Mode", type_ = "string", json_path = "..['spec','status'].mode"),
    printcolumn(name = "Verdict", type_ = "string", json_path = ".status.verdict"),
    printcolumn(name = "Fence", type_ = "integer", json_path = ".status.fence.epoch"),
    printcolumn(name = "Reason", type_ = "string", json_path = ".status.problems[0].reason"),
    printcolumn(name = "Proven", type_ = "date", json_path = ".status.proof.provenAt"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    printcolumn(name = "Contract", type_ = "string", json_path = ".status.contract", priority = 1),
    printcolumn(name = "Message", type_ = "string", json_path = ".status.problems[0].message", priority = 1)
)]
#[serde(rename_all = "camelCase")]
pub struct WriteBoundarySpec {
    /// The lock whose writes this boundary guards. Immutable.
    pub lock_ref: LockRef,
    /// The store or service that receives the writes: `Postgres`, `MySQL`, `Redis`, `Kubernetes` (objects),
    /// `ServiceAccount` (all its API writes) or `External` (any other). The field of the same name must
    /// be set. Immutable.
    #[serde(rename = "type")]
    pub type_: BoundaryType,
    /// What the guard does with a write that is not from the current owner: `Observe`, the default, accepts and
    /// reports it, and `Enforce` refuses it. Not allowed with `External` or `conditionalUpdate`, for which the
    /// operator installs no guard.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    // With the enum's own schema, `kubectl explain` would show the enum's description instead of this one.
    #[schemars(with = "Option<String>", extend("enum" = ["Observe", "Enforce"]))]
    pub mode: Option<GuardMode>,
    /// How many writes an owner may make under one epoch. Has a default per type; required with
    /// `conditionalUpdate`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub writes_per_epoch: Option<WritesPerEpoch>,
    /// How often the boundary is proven, and how long a proof stays valid. By default, it is proven every 5
    /// minutes, and a proof is valid for 15.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proof: Option<ProofSchedule>,
    /// A time-limited acceptance of risks at this boundary. None by default, so every limit in `status.limits`
    /// that is not informational blocks the verdict.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub risk_acceptance: Option<RiskAcceptance>,
    /// Targets in this store that the worker may write without a guard, such as a log table. Setting it
    /// requires the permission `acceptrisk`. For the types `Postgres`, `MySQL` and `Kubernetes`. None by
    /// default.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64))]
    pub harmless_writes: Vec<HarmlessWrite>,
    /// The operator's connection to the store or the ledger, from Secrets of any shape. It replaces the
    /// `connection` of `postgres`, `mysql`, `redis` or `external.ledger`, which takes only a URL. Set either
    /// this or that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub connection: Option<ConnectionSpec>,
    /// Tables of a PostgreSQL database. Required with `type: Postgres`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub postgres: Option<PostgresBoundary>,
    /// Tables of a MySQL or MariaDB server. Required with `type: MySQL`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mysql: Option<MySqlBoundary>,
    /// Kubernetes objects in this namespace. Required with `type: Kubernetes`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kubernetes: Option<KubernetesBoundary>,
    /// Keys of a Redis or Valkey server. Required with `type: Redis`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub redis: Option<RedisBoundary>,
    /// A receiver that the operator can neither guard nor test. Required with `type: External`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub external: Option<ExternalBoundary>,
    /// All Kubernetes API writes of one ServiceAccount. Required with `type: ServiceAccount`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub service_account: Option<ServiceAccountBoundary>,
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
}

/// The lock that a boundary belongs to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LockRef {
    /// The FencedLock's name, in the same namespace.
    #[schemars(length(min = 1, max = 253))]
    pub name: String,
}

/// How often a boundary is proven, and how long a proof stays valid.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ProofSchedule {
    /// The time between two proofs, such as `30s` or `1h`. At least `10s`. Defaults to `5m`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub interval: Option<ShortDuration>,
    /// How long a proof stays valid, such as `30m`. At least `interval`. Defaults to three intervals.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_age: Option<ShortDuration>,
}

impl ProofSchedule {
    /// The default interval.
    pub const DEFAULT_INTERVAL: ShortDuration = ShortDuration::from_secs(300);
    /// The shortest interval.
    pub const MIN_INTERVAL: ShortDuration = ShortDuration::from_secs(10);

    /// Returns the effective maximum age of a proof, with defaults applied.
    pub fn max_age_of(schedule: Option<&Self>) -> std::time::Duration {
        let interval = schedule
            .and_then(|s| s.interval)
            .unwrap_or(Self::DEFAULT_INTERVAL)
            .get();
        schedule
            .and_then(|s| s.max_age)
            .map_or(interval * 3, ShortDuration::get)
    }
}

/// A time-limited acceptance of risks by a responsible team or role.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RiskAcceptance {
    /// The limits that are accepted, by their names in `status.limits`.
    #[schemars(length(min = 1, max = 8))]
    pub covers: Vec<LimitName>,
    /// The team or role that accepts the risk and can be contacted about it.
    #[schemars(length(min = 1, max = 256))]
    pub accepted_by: String,
    /// The reason for accepting the risk.
    #[schemars(length(min = 1, max = 1024))]
    pub reason: String,
    /// The procedure that repairs the damage if it occurs. Required with `type: External`, unless it has `refusesBy`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 1024))]
    pub compensation: Option<String>,
    /// The time at which the acceptance expires, such as `2030-06-30T00:00:00Z`.
    #[schemars(with = "TimeSchema")]
    pub expires: Time,
}

impl RiskAcceptance {
    /// The labelled facts that a report shows.
    pub fn rows(&self) -> impl Iterator<Item = (&'static str, String)> {
        let owner = format!(
            "{}, until {}: {}",
            self.accepted_by, self.expires.0, self.reason
        );
        let compensation = self.compensation.clone().map(|text| ("Compensation", text));
        [("Accepted by", owner)].into_iter().chain(compensation)
    }
}

/// Reads `spec.lockRef.name` from raw JSON, because a malformed WriteBoundary still counts for its lock.
pub fn named_lock(object: &serde_json::Value) -> Option<&str> {
    object
        .pointer("/spec/lockRef/name")
        .and_then(serde_json::Value::as_str)
}

/// The WriteBoundary annotation that requests a drill: a proof that starts after the value was
/// written. Set by `fencedlock drill`.
pub const DRILL_ANNOTATION: &str = "fencedlock.dev/drill";

/// The annotation that records why the last owner of a lock outside Kubernetes was fenced. Its value is
/// `spec.epochFloor`, a space and the reason. Set by `fencedlock revoke` and `fencedlock recover`.
pub const SHUT_OUT_ANNOTATION: &str = "fencedlock.dev/shut-out";

impl WriteBoundary {
    /// Returns the ID of the requested drill. Values that are empty or longer than 64 characters are ignored.
    pub fn asked_drill(&self) -> Option<&str> {
        let request_id = self.metadata.annotations.as_ref()?.get(DRILL_ANNOTATION)?;
        (1..=64)
            .contains(&request_id.chars().count())
            .then_some(request_id.as_str())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn with_connection(connection: &Value) -> WriteBoundarySpec {
        let spec = json!({"lockRef": {"name": "a"}, "type": "Postgres", "postgres": {}, "connection": connection});
        serde_json::from_value(spec).unwrap()
    }

    /// A guard in one database must not count as coverage for a table of the same name in another.
    #[test]
    fn one_secret_can_lead_to_different_stores() {
        let id = |connection: &Value| with_connection(connection).store_id();
        let base = json!({"secretName": "db", "host": "a"});
        let with = |field: &str, value: Value| {
            let mut connection = base.clone();
            connection[field] = value;
            id(&connection)
        };
        for field in [
            "secretName",
            "urlKey",
            "host",
            "hostKey",
            "portKey",
            "database",
            "databaseKey",
            "user",
            "userKey",
        ] {
            assert_ne!(with(field, json!("b")), id(&base), "{field}");
        }
        assert_ne!(with("port", json!(1)), id(&base));
        assert_eq!(with("tls", json!({"mode": "Require"})), id(&base));

        let mut with_url = with_connection(&Value::Null);
        with_url.postgres.as_mut().unwrap().connection =
            serde_json::from_value(json!({"secretKeyRef": {"name": "db", "key": "url"}})).unwrap();
        assert_eq!(
            with_url.store_id(),
            id(&json!({"secretName": "db", "urlKey": "url"}))
        );
    }

    #[test]
    fn an_absent_url_reference_stays_absent() {
        let spec = with_connection(&json!({"secretName": "db", "host": "a"}));
        assert_eq!(json!(spec)["postgres"], json!({}));
    }
}
