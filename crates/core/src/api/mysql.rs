//! The part of a WriteBoundary that describes tables in MySQL or MariaDB.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    duration::ShortDuration,
    postgres::{CheckedTransactions, Connection, PostgresTable, SharedTable, SqlTables},
    redis::ExemptUser,
};

/// InnoDB tables of a MySQL or MariaDB server. A user name stands for its accounts at every host.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MySqlBoundary {
    /// The operator's connection to the primary: a `mysql://` URL with a dedicated user. Set either this or
    /// `spec.connection`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub connection: Option<Connection>,
    /// The tables that only the lock's owner may write. Set exactly one of `tables` and `sharedTables`, or
    /// neither with `transactions`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(min = 1, max = 64))]
    pub tables: Vec<PostgresTable>,
    /// The tables that the users in `sharedWith` write too, and that other locks may also guard. `keyColumn` is
    /// not supported. Set exactly one of `tables` and `sharedTables`, or neither with `transactions`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(min = 1, max = 64))]
    pub shared_tables: Vec<SharedTable>,
    /// With `{}`, the worker libraries check each transaction of a hold, so the boundary needs no tables and
    /// the guard no triggers. Requires a lock with `epochs: Database`. Without tables, a write that bypasses
    /// the library is admitted, which is the limit `UnclaimedWritesPass`. Off by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub transactions: Option<CheckedTransactions>,
    /// The users that may write `sharedTables` without a claim: the web tier, migrations and the workers of
    /// other locks. A write that has a claim for this lock is always checked. None by default.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32), inner(length(min = 1, max = 128)))]
    pub shared_with: Vec<String>,
    /// For a lock with `epochs: Database`, how long a key's fence is kept after it was taken or extended.
    /// Its owner is refused afterwards. Defaults to 24 h.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key_retention: Option<ShortDuration>,
    /// The users that the lock's workers log in as. They must not be able to bypass the guard.
    #[schemars(length(min = 1, max = 32), inner(length(min = 1, max = 128)))]
    pub writer_users: Vec<String>,
    /// Other users or roles that could bypass the guard, each accepted with a reason. None by default.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32))]
    pub exempt_users: Vec<ExemptUser>,
    /// How long a takeover waits before the operator terminates a former owner's open transaction. Defaults
    /// to 10 s.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub patience: Option<ShortDuration>,
}

impl MySqlBoundary {
    /// The fields that both kinds of SQL boundary have.
    pub fn declared(&self) -> SqlTables<'_> {
        SqlTables {
            field: "spec.mysql",

            exclusive: &self.tables,
            shared: &self.shared_tables,
            shared_with: &self.shared_with,
            writers: &self.writer_users,
            key_retention: self.key_retention,
            is_conditional: false,
        }
    }
}
