//! Finds bypasses of a managed guard in the catalogue: role privileges, code that runs as another role, and
//! writes that do not fire the guard. `exemptions` evaluates them.

use fencedlock_core::{api::PostgresBoundary, util::sql::render};
use fencedlock_rules::findings::finding::Finding;
use fencedlock_store::{
    ExamineError, StoreError,
    write_access::{IndirectWrite, PrivilegeKind, RolePrivilege, WriteAccess},
};
use postgres_protocol::escape::escape_identifier;
use tokio_postgres::{Row, types::Oid};

use crate::{
    Session,
    connection::session::is_transient,
    guard::{
        GuardTemplate, GuardedTable, InstalledGuard, check_protocol,
        names::{BEGIN_HOLD, CHECK_KEY, CONDITION, ENTER, SCHEMA, SWEEP, TAKE, TAKE_KEY},
    },
};

/// A subquery for the roles that can log in or still have a session: NOLOGIN terminates none. Reading
/// `usesysid` needs no privilege.
const LOGINS: &str = "(select oid from pg_roles where rolcanlogin or oid in (select usesysid from pg_stat_activity))";

/// Lists bypasses and other findings in a fixed order.
pub(crate) fn sorted_texts(
    bypasses: &[Finding],
    others: impl IntoIterator<Item = String>,
) -> Vec<String> {
    let mut texts: Vec<_> = bypasses
        .iter()
        .map(|bypass| format!("{bypass:?}"))
        .chain(others)
        .collect();
    texts.sort_unstable();
    texts
}

/// Renders a query that uses the placeholders `@membership@` and `@logins@`.
pub(crate) fn role_query(template: &str) -> String {
    privilege_query(template, "")
}

/// Like [`role_query`], and also fills in `@privileges@`: a query like `privileges.sql`.
pub(crate) fn privilege_query(template: &str, privileges: &str) -> String {
    let membership = include_str!("../queries/bypass/membership.sql");
    render(
        template,
        &[
            ("@membership@", membership),
            ("@logins@", LOGINS),
            ("@privileges@", privileges),
        ],
    )
}

pub(crate) fn role_privilege(row: &Row) -> RolePrivilege {
    RolePrivilege {
        actor: row.get("actor"),
        via: row.get("via"),
        description: row.get("description"),
        is_writer: row.get("is_writer"),
        kind: match row.get::<_, Option<&str>>("kind") {
            Some("superuser") => PrivilegeKind::Superuser,
            Some("createrole") => PrivilegeKind::CreateRole,
            Some("trigger") => PrivilegeKind::Trigger(row.get("relation")),
            _ => PrivilegeKind::Other,
        },
    }
}

/// The results of the audit's queries that are the same for every boundary, and scan large catalogues.
pub struct DatabaseFacts {
    /// The query for the privileges that bypass a guard on this server's version.
    bypassing_privileges: String,
    /// The SECURITY DEFINER functions, except those of the system and of guards.
    definers: Vec<Oid>,
    session_defaults: Vec<Row>,
    trusted_roles: Vec<String>,
}

impl DatabaseFacts {
    pub async fn read(session: &Session) -> Result<Self, StoreError> {
        let row = session
            .prepared_one(
                include_str!("../queries/bypass/database_facts.sql"),
                &[&SCHEMA],
            )
            .await?;

        let parts = [
            (0, include_str!("../queries/bypass/privileges.sql")),
            (150_000, include_str!("../queries/bypass/privileges_15.sql")),
            (160_000, include_str!("../queries/bypass/privileges_16.sql")),
        ];
        Ok(Self {
            bypassing_privileges: parts
                .into_iter()
                .filter(|(since, _)| session.server_version >= *since)
                .map(|(_, sql)| sql)
                .collect(),
            definers: row.get("definers"),
            session_defaults: session
                .prepared(include_str!("../queries/bypass/session_defaults.sql"), &[])
                .await?,
            trusted_roles: row.get("trusted_roles"),
        })
    }
}

/// Reads privileges and indirect write paths. `write_grants` is a query like `privileges.sql` that adds roles
/// whose SECURITY DEFINER functions are bypasses.
pub(crate) async fn read(
    session: &Session,
    facts: &DatabaseFacts,
    template: &GuardTemplate,
    spec: &PostgresBoundary,
    installed: &InstalledGuard,
    write_grants: Option<&str>,
) -> Result<WriteAccess, StoreError> {
    let bypassing = &facts.bypassing_privileges;
    let tables: Vec<Oid> = installed.tables.iter().map(|table| table.oid).collect();
    let names = &template.names;
    let fence = fence_relations(template);
    let mut functions: Vec<_> = ["activate", "guard", "judge", SWEEP, CHECK_KEY, CONDITION]
        .map(|object| names.plain(object))
        .to_vec();
    if template.layout.lists_no_tables() {
        functions.push(names.plain(ENTER));
        functions.extend(check_protocol::SHARED_FUNCTIONS.map(str::to_owned));
    }

    let writers = &spec.writer_roles;
    let takes = [TAKE, TAKE_KEY, BEGIN_HOLD]
        .map(|object| names.plain(object))
        .to_vec();

    let sql = privilege_query(
        include_str!("../queries/bypass/privileged_roles.sql"),
        bypassing,
    );
    let rows = session
        .prepared(
            &sql,
            &[&tables, &SCHEMA, &fence, &functions, writers, &takes],
        )
        .await?;
    let privileges = rows.iter().map(role_privilege).collect();

    let of_definers = match write_grants {
        Some(write_grants) => format!("{bypassing} union all {write_grants}"),
        None => bypassing.clone(),
    };

    let mut indirect_writes = security_definers(
        session,
        &facts.definers,
        &of_definers,
        (&tables, &fence, &functions),
        spec,
    )
    .await?;
    indirect_writes.extend(unchecked_writes(session, &tables).await?);
    indirect_writes.extend(session_defaults(facts, &names.claim_prefix(), writers));
    indirect_writes.extend(unguarded_parents(session, installed, writers).await?);
    indirect_writes.extend(foreign_partitions(installed));

    let trusted_roles = facts.trusted_roles.iter().cloned().collect();
    Ok(WriteAccess {
        privileges,
        indirect_writes,
        trusted_roles,
    })
}

/// The plain names of the tables and sequences that store the guard's fence and state.
fn fence_relations(template: &GuardTemplate) -> Vec<String> {
    [
        "fence",
        "epoch",
        "claim",
        "floor",
        "keys",
        "extended",
        "ended",
        "claim_seen",
        "last_claim",
        "opened",
    ]
    .map(|object| template.names.plain(object))
    .to_vec()
}

/// Classifies the failure of a bypass or durability audit. One that the server refuses must not leave the
/// last result in force.
pub(crate) fn audit_failed(error: StoreError) -> ExamineError {
    if is_transient(&error) {
        error.into()
    } else {
        ExamineError::VoidsProof(error)
    }
}

/// The statement that removes the privilege TRIGGER, which `GRANT ALL` includes. No write needs it, and an operator
/// installs its triggers as the table's owner.
pub(crate) fn revoke_trigger(privilege: &RolePrivilege) -> Option<String> {
    let PrivilegeKind::Trigger(table) = &privilege.kind else {
        return None;
    };
    let grantee = if privilege.via == "public" {
        "PUBLIC".to_owned()
    } else {
        escape_identifier(&privilege.via)
    };
    Some(format!("REVOKE TRIGGER ON {table} FROM {grantee};"))
}

/// Finds functions that run as a role which can bypass the guard, except those in `exemptFunctions`.
async fn security_definers(
    session: &Session,
    definers: &[Oid],
    privileges: &str,
    (tables, fence, functions): (&[Oid], &[String], &[String]),
    spec: &PostgresBoundary,
) -> Result<Vec<IndirectWrite>, StoreError> {
    if definers.is_empty() {
        return Ok(Vec::new());
    }

    let sql = privilege_query(
        include_str!("../queries/bypass/security_definers.sql"),
        privileges,
    );
    let rows = session
        .prepared(
            &sql,
            &[
                &tables,
                &SCHEMA,
                &fence,
                &functions,
                &spec.writer_roles,
                &definers,
            ],
        )
        .await?;

    let is_exempt = |signature: &str| {
        spec.exempt_functions
            .iter()
            .any(|exempt| exempt.function == signature)
    };
    let unexempt = rows.iter().filter(|row| !is_exempt(row.get("signature")));
    Ok(unexempt.map(definer_bypass).collect())
}

/// Describes a row of `security_definers.sql`.
fn definer_bypass(row: &Row) -> IndirectWrite {
    let signature: String = row.get("signature");
    let function: String = row.get("function");
    let owner: String = row.get("owner");
    let writer: Option<String> = row.get("writer");
    let other: Option<String> = row.get("other");

    let by_writer = writer.is_some();
    let subject = writer
        .or(other)
        .map_or_else(|| "other functions".to_owned(), |role| format!("{role:?}"));
    let text = format!(
        "SECURITY DEFINER function {function} runs as {owner:?}, which can bypass the guard, and \
                 {subject} may use it: give it another owner, revoke EXECUTE, or accept it: \
                 spec.postgres.exemptFunctions: [{{function: {signature:?}, reason: …}}]"
    );
    IndirectWrite {
        text,
        runs_as: Some(owner),
        by_writer,
    }
}

/// Writes that fire no statement trigger, or that a rule redirects.
async fn unchecked_writes(
    session: &Session,
    tables: &[Oid],
) -> Result<Vec<IndirectWrite>, StoreError> {
    let sql = include_str!("../queries/bypass/unchecked_writes.sql");
    let rows = session.prepared(sql, &[&tables]).await?;
    Ok(rows
        .iter()
        .map(|row| IndirectWrite {
            text: row.get("message"),
            runs_as: None,
            by_writer: true,
        })
        .collect())
}

/// Finds settings that bypass the guard: a default claim for every session of a role, or a replication role.
fn session_defaults(
    facts: &DatabaseFacts,
    claim_prefix: &str,
    writers: &[String],
) -> Vec<IndirectWrite> {
    let defaults = facts.session_defaults.iter();
    defaults
        .filter(|row| {
            row.get("concerns_every_lock") || row.get::<_, &str>("text").contains(claim_prefix)
        })
        .map(|row| session_default_bypass(row, writers))
        .collect()
}

/// Describes a row of `session_defaults.sql`.
fn session_default_bypass(row: &Row, writers: &[String]) -> IndirectWrite {
    let scope: String = row.get("scope");
    let role: Option<String> = row.get("role");
    let text: String = row.get("text");

    let name = text.split('=').next().unwrap_or_default();
    let by_writer = role.is_none_or(|role| writers.contains(&role));
    IndirectWrite {
        text: format!(
            "{scope} sets {name} for every session, regardless of the lock's owner: reset it"
        ),
        runs_as: None,
        by_writer,
    }
}

/// Partitions on other servers.
fn foreign_partitions(installed: &InstalledGuard) -> impl Iterator<Item = IndirectWrite> {
    installed.tables.iter().filter(|table| table.kind == 'f').map(|table| {
        let text = format!(
            "{} is a foreign table, and its server accepts writes from other clients: detach it \
                     from the table",
            table.name
        );
        IndirectWrite { text, runs_as: None, by_writer: false }
    })
}

/// Partitions that were added after the managed guard and that a role can write to directly.
pub(crate) async fn unguarded_partitions(
    session: &Session,
    installed: &InstalledGuard,
    writers: &[String],
) -> Result<Vec<IndirectWrite>, StoreError> {
    // Partitions of a table that is new itself get their trigger together with it. Under a wildcard, a new
    // partition counts as not covered, like a new table.
    let guarded: Vec<_> = installed
        .tables
        .iter()
        .filter(|t| t.is_root && t.trigger.is_some())
        .map(|t| t.spec_index)
        .collect();

    let unguarded: Vec<Oid> = installed
        .tables
        .iter()
        .filter(|t| {
            t.kind != 'f'
                && !t.is_by_wildcard
                && t.trigger.is_none()
                && guarded.contains(&t.spec_index)
        })
        .map(|t| t.oid)
        .collect();

    if unguarded.is_empty() {
        return Ok(Vec::new());
    }

    let sql = role_query(include_str!("../queries/bypass/direct_writers.sql"));
    let rows = session
        .prepared(&sql, &[&unguarded, &writers, &session.user])
        .await?;
    Ok(rows.iter().map(partition_bypass).collect())
}

/// Describes a row of `direct_writers.sql`.
fn partition_bypass(row: &Row) -> IndirectWrite {
    let table: String = row.get("name");
    let by_writer: bool = row.get("by_writer");
    let role: String = row.get("role");

    let text = format!(
        "{table} was added after the guard and has no trigger yet, and role {role:?} may write to \
                 it directly: the operator adds the trigger"
    );
    IndirectWrite {
        text,
        runs_as: None,
        by_writer,
    }
}

/// Whether a writer may write directly to one of the tables.
pub(crate) async fn may_write(
    session: &Session,
    tables: &[&GuardedTable],
    writers: &[String],
) -> Result<bool, StoreError> {
    let tables: Vec<Oid> = tables.iter().map(|table| table.oid).collect();
    let sql = include_str!("../queries/bypass/may_write.sql");
    Ok(session
        .query_one(sql, &[&tables, &writers])
        .await?
        .get("may_write"))
}

/// Parents of guarded tables that are not guarded themselves: a statement fires the triggers of the table
/// that it names.
async fn unguarded_parents(
    session: &Session,
    installed: &InstalledGuard,
    writers: &[String],
) -> Result<Vec<IndirectWrite>, StoreError> {
    let guarded: Vec<Oid> = installed.tables.iter().map(|table| table.oid).collect();
    let sql = include_str!("../queries/bypass/unguarded_parents.sql");
    let rows = session.prepared(sql, &[&guarded, &writers]).await?;

    Ok(rows.iter().map(parent_bypass).collect())
}

/// Describes a row of `unguarded_parents.sql`.
fn parent_bypass(row: &Row) -> IndirectWrite {
    let parent: String = row.get("parent");
    let by_writer: bool = row.get("by_writer");

    let text = format!(
        "{parent} is the parent of a guarded table, and writes to it fire no trigger: list \
                 {parent} in spec.postgres.tables or sharedTables"
    );
    IndirectWrite {
        text,
        runs_as: None,
        by_writer,
    }
}
