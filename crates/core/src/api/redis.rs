//! The part of a WriteBoundary that describes keys of a Redis or Valkey server.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::postgres::Connection;

/// Keys of a self-managed Redis or Valkey server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RedisBoundary {
    /// The operator's connection to the primary: a `redis://` or `rediss://` URL with a dedicated user. Set
    /// either this or `spec.connection`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub connection: Option<Connection>,
    /// Enables discovery of the primary through Sentinel. The connection URL must then point to a Sentinel. By
    /// default, it points to the primary.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sentinel: Option<RedisSentinel>,
    /// The keys to guard, as Redis ACL patterns such as `ledger:*`. They apply to every logical database.
    #[schemars(length(min = 1, max = 64), inner(length(min = 1, max = 512)))]
    pub keys: Vec<String>,
    /// Other users that could write the keys, accepted with a reason. None by default.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32))]
    pub exempt_users: Vec<ExemptUser>,
}

/// A primary that Sentinel monitors.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RedisSentinel {
    /// The master name in the Sentinel configuration.
    #[schemars(length(min = 1, max = 256))]
    pub master: String,
}

/// A user that could write the keys, accepted with a reason.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ExemptUser {
    /// The user's name on the server.
    #[schemars(length(min = 1, max = 256))]
    pub user: String,
    /// Why the exemption is safe, as free text for reviewers.
    #[schemars(length(min = 1, max = 1024))]
    pub reason: String,
}
