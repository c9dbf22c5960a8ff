//! The part of a WriteBoundary that describes tables in PostgreSQL.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::duration::ShortDuration;

/// Tables of a PostgreSQL database.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PostgresBoundary {
    /// The URL of the operator's connection to the database. Set either this or `spec.connection`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub connection: Option<Connection>,
    /// The tables that only the lock's owner may write. Set exactly one of `tables` and `sharedTables`, or
    /// neither with `transactions`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(min = 1, max = 64))]
    pub tables: Vec<PostgresTable>,
    /// The tables that the roles in `sharedWith` write too, and that other locks may also guard. Set exactly
    /// one of `tables` and `sharedTables`, or neither with `transactions`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(min = 1, max = 64))]
    pub shared_tables: Vec<SharedTable>,
    /// The roles that may write `sharedTables` without a claim, including their members: the web tier,
    /// migrations and the workers of other locks. A write that has a claim for this lock is always checked.
    /// None by default.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32), inner(length(min = 1, max = 63)))]
    pub shared_with: Vec<String>,
    /// For a lock with `epochs: Database`, how long a key's fence is kept after it was taken or extended.
    /// Its owner is refused afterwards. Defaults to 24 h.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key_retention: Option<ShortDuration>,
    /// The application's own guarded statement. By default, the operator installs a fence and triggers instead.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub conditional_update: Option<ConditionalUpdate>,
    /// The roles that applications write as. Proofs write as these roles, which must not be able to bypass the
    /// guard. None by default, but a proof needs at least one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32), inner(length(min = 1, max = 63)))]
    pub writer_roles: Vec<String>,
    /// Other roles that could bypass the guard, each accepted with a reason. None by default.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32))]
    pub exempt_roles: Vec<ExemptRole>,
    /// SECURITY DEFINER functions that could bypass the guard, each accepted with a reason. None by default.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64))]
    pub exempt_functions: Vec<ExemptFunction>,
    /// How long an activation waits before it terminates a former owner's open transaction. Defaults to 10 s.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub patience: Option<ShortDuration>,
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

impl PostgresBoundary {
    /// The fields that both kinds of SQL boundary have.
    pub fn declared(&self) -> SqlTables<'_> {
        SqlTables {
            field: "spec.postgres",

            exclusive: &self.tables,
            shared: &self.shared_tables,
            shared_with: &self.shared_with,
            writers: &self.writer_roles,
            key_retention: self.key_retention,
            is_conditional: self.conditional_update.is_some(),
        }
    }
}

/// The settings of checked transactions. There are none yet, so write `{}`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct CheckedTransactions {}

/// The fields that boundaries in PostgreSQL and MySQL have in common.
#[derive(Clone, Copy, Debug)]
pub struct SqlTables<'a> {
    /// The path of the fields in a WriteBoundary.
    pub field: &'static str,

    /// The tables that only the lock's owner writes.
    pub exclusive: &'a [PostgresTable],
    /// The tables that others write too.
    pub shared: &'a [SharedTable],
    /// The logins that need no claim.
    pub shared_with: &'a [String],
    /// The workers' logins.
    pub writers: &'a [String],
    /// How long an unused key keeps its fence.
    pub key_retention: Option<ShortDuration>,
    /// Whether the guard is the application's own statement, and not one that the operator installs.
    pub is_conditional: bool,
}

/// An entry of `tables` or of `sharedTables`.
#[derive(Clone, Copy, Debug)]
pub struct TableEntry<'a> {
    /// The schema name.
    pub schema: &'a str,
    /// The table name, or `*` in a wildcard.
    pub name: &'a str,
    /// Whether the entry stands for all tables of the schema but those in `except`.
    pub is_wildcard: bool,
    /// The tables that a wildcard leaves unguarded.
    pub except: &'a [String],
    /// The column that holds each row's key.
    pub key_column: Option<&'a str>,
}

impl<'a> SqlTables<'a> {
    /// The entries of `tables` and `sharedTables`, in one form.
    pub fn entries(self) -> impl Iterator<Item = TableEntry<'a>> {
        let exclusive = self.exclusive.iter().map(|table| TableEntry {
            schema: &table.schema,
            name: &table.name,
            is_wildcard: false,
            except: &[],
            key_column: None,
        });
        let shared = self.shared.iter().map(|table| TableEntry {
            schema: &table.schema,
            name: &table.name,
            is_wildcard: table.is_wildcard(),
            except: &table.except,
            key_column: table.key_column.as_deref(),
        });

        exclusive.chain(shared)
    }

    /// The schema and name of each entry. A wildcard has the name `*`.
    pub fn names(self) -> impl Iterator<Item = (&'a str, &'a str)> {
        self.entries().map(|entry| (entry.schema, entry.name))
    }

    /// Whether others may write the tables too.
    pub const fn is_shared(self) -> bool {
        !self.shared.is_empty()
    }

    /// Whether the boundary lists a table. Only a boundary with `transactions` may list none.
    pub const fn has_tables(self) -> bool {
        !self.exclusive.is_empty() || !self.shared.is_empty()
    }

    /// Whether the boundary declares this table, by name or by a wildcard.
    pub fn includes(self, schema: &str, name: &str) -> bool {
        self.entries().any(|entry| {
            let by_wildcard =
                entry.is_wildcard && !entry.except.iter().any(|except| except == name);
            entry.schema == schema && (entry.name == name || by_wildcard)
        })
    }
}

/// A reference to a connection URL.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Connection {
    /// The key of a Secret in this namespace that holds a connection URL. It is read on demand, and never
    /// watched or displayed.
    pub secret_key_ref: SecretKeyRef,
}

/// A key of a Secret in the same namespace.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
pub struct SecretKeyRef {
    /// The Secret's name.
    #[schemars(length(min = 1, max = 253))]
    pub name: String,
    /// The key in the Secret's data.
    #[schemars(length(min = 1, max = 253))]
    pub key: String,
}

/// A schema-qualified table name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PostgresTable {
    /// The schema name.
    #[schemars(length(min = 1, max = 63))]
    pub schema: String,
    /// The table name.
    #[schemars(length(min = 1, max = 63))]
    pub name: String,
}

/// A table that other writers share with the lock's owner, or all tables of a schema.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct SharedTable {
    /// The schema name.
    #[schemars(length(min = 1, max = 63))]
    pub schema: String,
    /// The table name, or `*` for every table of the schema, including those that are created later.
    #[schemars(length(min = 1, max = 63))]
    pub name: String,
    /// With `*`, the tables to leave unguarded, such as lock and queue tables, which workers write before they
    /// have a claim. None by default.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 64), inner(length(min = 1, max = 63)))]
    pub except: Vec<String>,
    /// For a lock with `epochs: Database`, the integer, uuid or text column that holds each row's key. The
    /// owner of a key may then write only that key's rows. By default, it may write every row.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 63))]
    pub key_column: Option<String>,
}

impl SharedTable {
    /// Whether the entry stands for every table of its schema.
    pub fn is_wildcard(&self) -> bool {
        self.name == "*"
    }
}

/// The application's own guarded statement, proven as written.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ConditionalUpdate {
    /// The SQL statement, with `$1`-style parameters. A write counts as refused if it returns no row.
    #[schemars(length(min = 1, max = 8192))]
    pub statement: String,
    /// The positions of the statement's parameters: 1 stands for `$1`.
    pub parameters: Parameters,
    /// The column that holds the fence.
    #[schemars(length(min = 1, max = 63))]
    pub fence_column: String,
    /// The column that holds the holder. Required with `parameters.holder`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 63))]
    pub holder_column: Option<String>,
    /// The key of a row that probes may use in the real table. By default, they use a temporary copy of the
    /// table.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 256))]
    pub canary_key: Option<String>,
}

/// The 1-based positions of a statement's parameters.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Parameters {
    /// The position of the row's key.
    #[schemars(range(min = 1, max = 64))]
    pub key: u8,
    /// The position of the value to write.
    #[schemars(range(min = 1, max = 64))]
    pub payload: u8,
    /// The position of the epoch.
    #[schemars(range(min = 1, max = 64))]
    pub epoch: u8,
    /// The position of the holder. Required with `holderColumn`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 64))]
    pub holder: Option<u8>,
}

/// A role that could bypass the guard, accepted with a reason.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ExemptRole {
    /// The role name.
    #[schemars(length(min = 1, max = 63))]
    pub role: String,
    /// Why the exemption is safe, as free text for reviewers.
    #[schemars(length(min = 1, max = 1024))]
    pub reason: String,
}

/// A SECURITY DEFINER function that could bypass the guard, accepted with a reason.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ExemptFunction {
    /// The function with its schema and argument types, as the finding names it: `public.user_search(text)`.
    #[schemars(length(min = 1, max = 1024))]
    pub function: String,
    /// Why the exemption is safe, as free text for reviewers.
    #[schemars(length(min = 1, max = 1024))]
    pub reason: String,
}
