//! Builds the statements that give a guarded table an owner of its own. The operator must not join an administrator,
//! and a writer that owns a table can disable its guard.

use fencedlock_core::util::sql::render;
use fencedlock_rules::findings::finding::Finding;
use fencedlock_store::StoreError;
use postgres_protocol::escape::escape_literal;
use tokio_postgres::{Row, types::Oid};

use super::catalogue::ADMINISTRATORS;
use crate::Session;

const CAUTION: &str = "The writer keeps its access to the rows, but can no longer alter these tables. Run their \
                       migrations as the administrator who applies this.";

/// A table whose owner should change.
pub(crate) struct Move {
    pub(crate) table: Oid,
    /// The qualified name, quoted for SQL.
    pub(crate) name: String,
    /// Whether the present owner is an administrator, and not a writer.
    pub(crate) is_from_administrator: bool,
    pub(crate) statements: Vec<String>,
}

pub(crate) async fn read(
    session: &Session,
    tables: &[Oid],
    writers: &[String],
) -> Result<Vec<Move>, StoreError> {
    let sql = render(
        include_str!("../queries/movable_tables.sql"),
        &[("@administrators@", ADMINISTRATORS)],
    );
    Ok(session
        .query(&sql, &[&tables, &writers])
        .await?
        .iter()
        .map(to_move)
        .collect())
}

/// Attaches a fix to the limit `UnclaimedWritesPass`: statements that give the writers' tables another owner.
pub(crate) async fn with_fix(
    session: &Session,
    limit: Option<Finding>,
    tables: &[Oid],
    writers: &[String],
) -> Result<Option<Finding>, StoreError> {
    let Some(limit) = limit else { return Ok(None) };

    let mut statements = Vec::new();
    let moves = read(session, tables, writers)
        .await?
        .into_iter()
        .filter(|one| !one.is_from_administrator);
    for statement in moves.flat_map(|one| one.statements) {
        if !statements.contains(&statement) {
            statements.push(statement);
        }
    }

    if !statements.is_empty() {
        // The audit reports this bypass only once the writer owns no table.
        let rows = session
            .query(
                include_str!("../queries/writer_triggers.sql"),
                &[&tables, &writers],
            )
            .await?;
        statements.extend(rows.iter().map(|row| row.get::<_, String>("statement")));
    }

    Ok(Some(limit.with_removal(statements, CAUTION)))
}

fn to_move(row: &Row) -> Move {
    let [name, schema, owner, heir, operator] =
        ["name", "schema", "owner", "heir", "operator"].map(|column| row.get::<_, &str>(column));
    let is_from_administrator: bool = row.get("is_administrator");

    let mut statements = Vec::new();
    if !row.get::<_, bool>("has_heir") {
        // Another fix may create it first.
        let create = format!(
            "BEGIN CREATE ROLE {heir} NOLOGIN; EXCEPTION WHEN duplicate_object THEN NULL; END"
        );
        statements.push(format!("DO {};", escape_literal(&create)));
    }

    let member = if is_from_administrator && !row.get::<_, bool>("is_superuser") {
        owner
    } else {
        "CURRENT_USER"
    };
    statements.push(format!("GRANT {heir} TO {operator}, {member};"));

    // One line for each table, because a long fix is cut between lines. Unless a superuser changes the owner, the new
    // one needs CREATE at that moment.
    let mut line = vec![
        format!("GRANT USAGE, CREATE ON SCHEMA {schema} TO {heir};"),
        format!("ALTER TABLE {name} OWNER TO {heir};"),
    ];
    line.extend(
        (!row.get::<_, bool>("may_create"))
            .then(|| format!("REVOKE CREATE ON SCHEMA {schema} FROM {heir};")),
    );

    if !is_from_administrator {
        line.push(format!(
            "GRANT SELECT, INSERT, UPDATE, DELETE, TRUNCATE, REFERENCES ON {name} TO {owner};"
        ));
        let sequences = row.get::<_, Vec<&str>>("sequences").into_iter();
        line.extend(
            sequences.map(|sequence| format!("GRANT ALL ON SEQUENCE {sequence} TO {owner};")),
        );
    }
    statements.push(line.join(" "));

    Move {
        table: row.get("oid"),
        name: name.to_owned(),
        is_from_administrator,
        statements,
    }
}
