//! Copies the tables for one proof, if the real ones have no canary row. A copy has no trigger, rule,
//! policy or partition, so it is representative only if the real table has none either.

use fencedlock_core::api::PostgresBoundary;
use fencedlock_rules::statement::Statement;
use fencedlock_store::StoreError;
use postgres_protocol::escape::{escape_identifier, escape_literal};

use super::{
    canary::TextParameter,
    row::{CanaryRow, field_error, qualified},
    table::FenceColumn,
};
use crate::{
    Session,
    guard::{GuardedTable, InstalledGuard, names::ObjectNames},
    sql_error,
};

/// The copies, in a schema of their own.
#[derive(Debug)]
pub(super) struct TableCopies {
    /// The canary row in the copies.
    pub(super) row: CanaryRow,
    schema: String,
}

/// Creates the copies and inserts the canary row.
///
/// # Errors
/// Fails if a copy would behave differently or cannot be created. The message includes the alternative.
pub(super) async fn create(
    session: &Session,
    names: &ObjectNames,
    spec: &PostgresBoundary,
    installed: &InstalledGuard,
    statement: &Statement,
    column: &FenceColumn,
    writer: &str,
) -> Result<TableCopies, StoreError> {
    if let Some(name) = &statement.qualified {
        return Err(copy_unusable(format_args!(
            "the statement qualifies {name} with its schema, so it would write to the real table"
        )));
    }

    let mut roots: Vec<_> = installed
        .tables
        .iter()
        .filter(|table| table.is_root)
        .collect();
    roots.sort_by_key(|table| table.spec_index);
    if let Some(reason) = uncopyable_feature(session, &roots).await? {
        return Err(copy_unusable(format_args!("{reason}, unlike a copy")));
    }

    let schema = format!("fencedlock_copy_{}", names.plain("tables"));
    let sql = copy_statements(session, spec, &roots, &schema, writer).await?;

    session.run(&sql.join(";\n")).await.map_err(|error| {
        copy_unusable(format_args!("the copy could not be created ({error})")).caused_by(&error)
    })?;

    let tables: Vec<_> = spec
        .tables
        .iter()
        .map(|table| (schema.clone(), table.name.clone()))
        .collect();
    let mut copy = TableCopies {
        row: CanaryRow {
            tables,
            partitions: Vec::new(),
            table: statement.table,
            key: String::new(),
        },
        schema,
    };

    match insert_canary_row(session, &copy.row, statement, column).await {
        Ok(key) => {
            copy.row.key = key;
            Ok(copy)
        }
        Err(error) => {
            copy.drop(session).await?;
            Err(error)
        }
    }
}

/// The statements that create `schema` anew, with a copy of each of the `roots` that `writer` may use.
async fn copy_statements(
    session: &Session,
    spec: &PostgresBoundary,
    roots: &[&GuardedTable],
    schema: &str,
    writer: &str,
) -> Result<Vec<String>, StoreError> {
    let mut sql = vec![format!(
        "drop schema if exists {0} cascade; create schema {0}",
        escape_identifier(schema)
    )];
    sql.push(format!(
        "grant usage on schema {} to {}",
        escape_identifier(schema),
        escape_identifier(writer)
    ));

    for table in roots {
        let copy = qualified(schema, &spec.tables[table.spec_index].name);
        // No publication includes an unlogged table. A subscriber that lacks a published table would stop.
        sql.push(format!(
            "create unlogged table {copy} (like {} including all)",
            table.name
        ));
        sql.extend(sequences(session, table, schema, &copy, writer).await?);
        sql.extend(grants(session, table, &copy, writer).await?);
    }
    Ok(sql)
}

impl TableCopies {
    /// Drops the copies.
    pub(super) async fn drop(&self, session: &Session) -> Result<(), StoreError> {
        session
            .run(&format!(
                "drop schema if exists {} cascade",
                escape_identifier(&self.schema)
            ))
            .await
    }
}

fn copy_unusable(reason: std::fmt::Arguments<'_>) -> StoreError {
    field_error(format_args!(
        ".canaryKey is not set, so the probes need a copy of the tables, but {reason}: insert a row \
         reserved for probes into the real table, and set canaryKey to its key"
    ))
}

/// Returns the first feature of the real tables that a copy would lack.
async fn uncopyable_feature(
    session: &Session,
    tables: &[&GuardedTable],
) -> Result<Option<String>, StoreError> {
    let sql = include_str!("queries/uncopyable_feature.sql");
    let oids: Vec<u32> = tables.iter().map(|table| table.oid).collect();
    let row = session.query_opt(sql, &[&oids]).await?;
    Ok(row.map(|row| row.get("feature")))
}

/// Returns statements that give the copy separate sequences. Identity columns get theirs automatically.
async fn sequences(
    session: &Session,
    table: &GuardedTable,
    schema: &str,
    copy: &str,
    writer: &str,
) -> Result<Vec<String>, StoreError> {
    let sql = include_str!("queries/serial_columns.sql");
    let rows = session.query(sql, &[&table.oid]).await?;
    let create_sequence = |row: &tokio_postgres::Row| {
        let column: String = row.get("name");
        let sequence = qualified(schema, &format!("{}_{column}", table.oid));
        let column = escape_identifier(&column);
        format!(
            "create sequence {sequence}; grant usage on sequence {sequence} to {}; alter table {copy} \
             alter column {column} set default nextval({})",
            escape_identifier(writer),
            escape_literal(&sequence)
        )
    };
    Ok(rows.iter().map(create_sequence).collect())
}

/// Returns statements that give the writer the same column privileges on the copy as on the real table.
async fn grants(
    session: &Session,
    table: &GuardedTable,
    copy: &str,
    writer: &str,
) -> Result<Vec<String>, StoreError> {
    let sql = include_str!("queries/column_privileges.sql");
    let rows = session.query(sql, &[&table.oid, &writer]).await?;
    let grant = |row: &tokio_postgres::Row| {
        let privilege: String = row.get("privilege");
        let columns: Vec<String> = row.get("columns");
        let columns: Vec<_> = columns
            .iter()
            .map(|column| escape_identifier(column))
            .collect();
        format!(
            "grant {privilege} ({}) on {copy} to {}",
            columns.join(", "),
            escape_identifier(writer)
        )
    };
    Ok(rows.iter().map(grant).collect())
}

/// Inserts the canary row and returns its key.
async fn insert_canary_row(
    session: &Session,
    row: &CanaryRow,
    statement: &Statement,
    column: &FenceColumn,
) -> Result<String, StoreError> {
    let copy = row.quoted_table();
    let sql = include_str!("queries/uuid_columns.sql");
    let columns = [&statement.key, &statement.payload];
    let rows = session.query(sql, &[&copy, &columns.as_slice()]).await?;

    let key = example_value(&rows, &statement.key);
    let payload = example_value(&rows, &statement.payload);

    let quoted = columns.map(|column| escape_identifier(column));
    let insert = format!(
        "insert into {copy} ({}, {}) values ($1, $2, {})",
        quoted.join(", "),
        escape_identifier(&column.name),
        column.initial()
    );

    session
        .client
        .execute(&insert, &[&key, &payload])
        .await
        .map_err(|error| {
            let error = sql_error(&error);
            copy_unusable(format_args!(
                "no row could be inserted into the copy ({error})"
            ))
            .caused_by(&error)
        })?;
    Ok(key.0.unwrap_or_default())
}

/// A value for a column of the canary row. `rows` are those of `uuid_columns.sql`.
fn example_value(rows: &[tokio_postgres::Row], column: &str) -> TextParameter {
    let is_uuid = rows
        .iter()
        .any(|row| row.get::<_, String>("name") == column && row.get("is_uuid"));

    // `1` is valid as text, as a number and as JSON.
    let value = if is_uuid {
        "00000000-0000-0000-0000-000000000001"
    } else {
        "1"
    };
    TextParameter(Some(value.to_owned()))
}
