//! Finds write paths other than the declared statement, and the roles that can use them. A conditional update
//! guards only itself.

use std::collections::BTreeSet;

use fencedlock_core::api::PostgresBoundary;
use fencedlock_rules::{findings::finding::Finding, statement::Statement};
use fencedlock_store::{
    StoreError,
    write_access::{IndirectWrite, RolePrivilege},
};
use tokio_postgres::Row;

use crate::{
    Session,
    audit::bypass::{privilege_query, role_privilege, role_query},
    guard::GuardedTable,
};

/// The query for write privileges on the tables.
pub(super) const WRITE_GRANTS: &str = include_str!("queries/write_grants.sql");

/// The write paths other than the declared statement.
#[derive(Debug, Default)]
pub(crate) struct WritePaths {
    /// Privileges of writers that the statement does not need.
    pub(super) excess: Vec<Finding>,
    /// Roles besides the writers that may write.
    pub others: Vec<RolePrivilege>,
    /// Views and cascading foreign keys that forward writes to the tables.
    pub(super) indirect_writes: Vec<IndirectWrite>,
    /// Writer roles that may set any epoch with another statement.
    pub(super) epoch_writers: Vec<String>,
}

/// Reads all other write paths from the catalogue.
pub(crate) async fn read(
    session: &Session,
    tables: &[GuardedTable],
    statement: &Statement,
    fence: &str,
    spec: &PostgresBoundary,
    exempt: &[&str],
) -> Result<WritePaths, StoreError> {
    let mut paths = WritePaths::default();
    for writer in &spec.writer_roles {
        for table in tables {
            check_writer(session, table, statement, fence, writer, &mut paths).await?;
        }
    }

    let oids: Vec<u32> = tables.iter().map(|table| table.oid).collect();
    paths.others = other_roles(session, &oids, &spec.writer_roles).await?;

    let sql = role_query(include_str!("queries/views.sql"));
    paths.indirect_writes = views(
        &session
            .prepared(&sql, &[&oids, &spec.writer_roles, &exempt])
            .await?,
    );

    let sql = role_query(include_str!("queries/cascades.sql"));
    let rows = session
        .prepared(&sql, &[&oids, &spec.writer_roles, &exempt])
        .await?;
    paths.indirect_writes.extend(cascades(&rows));
    Ok(paths)
}

/// Checks a writer's privileges on one table, including those of roles that it can become.
async fn check_writer(
    session: &Session,
    table: &GuardedTable,
    statement: &Statement,
    fence: &str,
    writer: &str,
    paths: &mut WritePaths,
) -> Result<(), StoreError> {
    let sql = include_str!("queries/writer_privileges.sql");
    let row = session.prepared_one(sql, &[&writer, &table.oid]).await?;
    let insert: bool = row.get("may_insert");
    let delete: bool = row.get("may_delete");
    let truncate: bool = row.get("may_truncate");
    let columns: Vec<String> = row.get("updatable_columns");

    let is_target = table.is_root && table.spec_index == statement.table;
    if is_target && columns.iter().any(|column| column == fence) {
        paths.epoch_writers.push(writer.to_owned());
    }

    let needed = |column: &String| is_target && statement.columns.contains(column);
    let others: Vec<_> = columns
        .iter()
        .filter(|column| !needed(column))
        .map(String::as_str)
        .collect();
    let updates = if others.is_empty() {
        String::new()
    } else {
        format!("UPDATE ({})", others.join(", "))
    };

    let inserts_itself = is_target && statement.inserts;
    let held = [
        ("INSERT", insert && !inserts_itself),
        ("DELETE", delete),
        ("TRUNCATE", truncate),
        (&*updates, !others.is_empty()),
    ];
    let held: Vec<_> = held
        .into_iter()
        .filter(|(_, held)| *held)
        .map(|(privilege, _)| privilege)
        .collect();

    if !held.is_empty() {
        let text = format!(
            "writer role {writer:?} has {} on {}, which the declared statement does not need and which \
             bypasses the fence: REVOKE it",
            held.join(", "),
            table.name
        );
        paths.excess.push(Finding::bypass(true, text));
    }
    Ok(())
}

/// Roles that can log in and write to the tables with undeclared statements. Owners and superusers are found
/// by the general audit.
async fn other_roles(
    session: &Session,
    tables: &[u32],
    writers: &[String],
) -> Result<Vec<RolePrivilege>, StoreError> {
    let sql = privilege_query(include_str!("queries/other_roles.sql"), WRITE_GRANTS);
    let rows = session.prepared(&sql, &[&tables, &writers]).await?;
    Ok(rows.iter().map(role_privilege).collect())
}

/// Views and rules that write to the tables with their owner's privileges.
fn views(rows: &[Row]) -> Vec<IndirectWrite> {
    first_per_object(rows.iter().map(|row| {
        let view: String = row.get("view");
        let role: String = row.get("role");
        let by_writer: bool = row.get("by_writer");
        let text = format!(
            "{view} writes to the tables with its owner's privileges, and role {role:?} may write to it: \
             REVOKE that privilege, or drop the view"
        );
        (view, IndirectWrite { text, runs_as: None, by_writer })
    }))
}

/// Foreign keys that delete or change rows of the tables when a referenced row changes: they run as the
/// owner, without the statement.
fn cascades(rows: &[Row]) -> Vec<IndirectWrite> {
    first_per_object(rows.iter().map(|row| {
        let key: String = row.get("key");
        let parent: String = row.get("parent");
        let role: String = row.get("role");
        let by_writer: bool = row.get("by_writer");
        let text = format!(
            "changes to {parent} cascade to {key}, and role {role:?} may make them: make the foreign key \
             NO ACTION, or REVOKE the privilege"
        );
        (key, IndirectWrite { text, runs_as: None, by_writer })
    }))
}

/// Keeps only the first finding for each object.
fn first_per_object(writes: impl Iterator<Item = (String, IndirectWrite)>) -> Vec<IndirectWrite> {
    let mut seen = BTreeSet::new();
    writes
        .filter(|(object, _)| seen.insert(object.clone()))
        .map(|(_, write)| write)
        .collect()
}
