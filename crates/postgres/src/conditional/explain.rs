//! Checks with the server which objects the statement would access, before it first runs.

use fencedlock_core::api::ConditionalUpdate;
use fencedlock_rules::statement::Statement;
use fencedlock_store::{StoreError, proof::script::Claim};
use postgres_protocol::escape::escape_identifier;
use tokio_postgres::types::ToSql;

use super::{
    canary::{PreparedSession, TextValue, parameter_values},
    row::{CanaryRow, field_error, qualified},
};
use crate::{Session, sql_error};

/// Checks in the query plan that the statement modifies one table and accesses only declared ones.
pub(super) async fn check_plan(
    prepared: &PreparedSession,
    declared: &ConditionalUpdate,
    row: &CanaryRow,
    writer: &str,
) -> Result<(), StoreError> {
    let sql = format!(
        "explain (verbose, costs off, format json) {}",
        declared.statement
    );
    let claim = Claim::Made {
        foreign: false,
        epoch: "1".into(),
        holder: "probe-a".into(),
        sequence: 1,
    };
    let count = prepared.statement.params().len();
    // NULL fits any payload type, and nothing is written.
    let values = parameter_values(&declared.parameters, &row.key, &claim, None, count);
    let values: Vec<&(dyn ToSql + Sync)> = values
        .iter()
        .map(|value| value as &(dyn ToSql + Sync))
        .collect();

    prepared
        .session
        .run(&format!(
            "begin; set local role {}",
            escape_identifier(writer)
        ))
        .await?;
    let result = prepared.session.client.query_one(&sql, &values).await;
    prepared.session.run("rollback").await?;

    let result = result.map_err(|error| sql_error(&error));
    let result = result
        .map_err(|error| field_error(format_args!(".statement: {error}")).caused_by(&error))?;
    let text: TextValue = result.try_get(0).map_err(|error| sql_error(&error))?;
    let plan: serde_json::Value = serde_json::from_str(&text.0).map_err(|error| {
        field_error(format_args!(
            ".statement: its query plan cannot be parsed: {error}"
        ))
    })?;

    let is_declared = |schema: &str, name: &str| {
        row.tables
            .iter()
            .chain(&row.partitions)
            .any(|table| table.0 == schema && table.1 == name)
    };
    let mut changes = 0;
    match undeclared_access(&plan, &is_declared, &mut changes) {
        Some(object) => Err(field_error(format_args!(
            ".statement: it would access {object}, which spec.postgres.tables does not list; the statement \
             was not run"
        ))),
        None if changes != 1 => Err(field_error(format_args!(
            ".statement: it changes {changes} tables; the statement was not run"
        ))),
        None => Ok(()),
    }
}

/// Returns the first undeclared table or function scan in a plan.
fn undeclared_access(
    plan: &serde_json::Value,
    declared: &impl Fn(&str, &str) -> bool,
    changes: &mut usize,
) -> Option<String> {
    match plan {
        serde_json::Value::Array(nodes) => nodes
            .iter()
            .find_map(|node| undeclared_access(node, declared, changes)),
        serde_json::Value::Object(node) => {
            let text = |key: &str| node.get(key).and_then(serde_json::Value::as_str);
            *changes += usize::from(text("Node Type") == Some("ModifyTable"));

            if let Some(name) = text("Relation Name") {
                let schema = text("Schema").unwrap_or_default();
                if !declared(schema, name) {
                    return Some(format!("{schema}.{name}"));
                }
            }
            if let Some(function) = text("Function Name") {
                return Some(format!("function {function}"));
            }

            node.values()
                .find_map(|value| undeclared_access(value, declared, changes))
        }
        _ => None,
    }
}

/// Volatile built-in functions without side effects, and SQL constructs that resemble functions.
const SIDE_EFFECT_FREE: [&str; 10] = [
    "clock_timestamp",
    "gen_random_uuid",
    "random",
    "coalesce",
    "greatest",
    "least",
    "nullif",
    "current_timestamp",
    "current_date",
    "localtimestamp",
];

/// Checks that the statement calls only built-in functions without side effects, and that none is shadowed.
pub(super) async fn check_functions(
    session: &Session,
    statement: &Statement,
    schemas: &[String],
) -> Result<(), StoreError> {
    for function in &statement.functions {
        let sql = include_str!("queries/function.sql");
        let row = session.query_one(sql, &[&function, &schemas]).await?;
        let is_built_in: bool = row.get("is_built_in");
        let is_replaced: bool = row.get("is_replaced");

        if is_replaced || !(is_built_in || SIDE_EFFECT_FREE.contains(&function.as_str())) {
            return Err(field_error(format_args!(
                ".statement: calls {function}, which is not a side-effect-free built-in function; the \
                 statement was not run"
            )));
        }
    }
    Ok(())
}

/// Checks that the key identifies one row: its column must have a single-column unique index.
pub(super) async fn check_unique_key(
    session: &Session,
    row: &CanaryRow,
    statement: &Statement,
) -> Result<(), StoreError> {
    let sql = include_str!("queries/unique_key.sql");
    let result = session
        .query_one(sql, &[&row.quoted_table(), &statement.key])
        .await?;
    if result.get("is_unique") {
        return Ok(());
    }
    Err(field_error(format_args!(
        ".statement: its key {:?} has no single-column unique index on {}, so it may affect more than one \
         row; the statement was not run",
        statement.key,
        row.quoted_table()
    )))
}

/// Checks that every name used as a column is one. Any other name could call a function, as `row.function`
/// does.
pub(super) async fn check_column_names(
    session: &Session,
    row: &CanaryRow,
    statement: &Statement,
) -> Result<(), StoreError> {
    let names: Vec<&str> = statement.column_names.iter().map(String::as_str).collect();
    let tables: Vec<String> = row
        .tables
        .iter()
        .map(|(schema, name)| qualified(schema, name))
        .collect();

    let sql = include_str!("queries/unknown_column.sql");
    match session.query_opt(sql, &[&names, &tables]).await? {
        Some(row) => Err(field_error(format_args!(
            ".statement: {:?} is not a column of its tables, so it could call a function; the statement \
             was not run",
            row.get::<_, String>("name")
        ))),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn undeclared_tables_and_functions_are_found_in_a_plan() {
        let declared = |schema: &str, name: &str| (schema, name) == ("public", "t");
        let plan = |schema: &str| {
            serde_json::json!([{"Plan": {"Node Type": "ModifyTable", "Operation": "Update",
                "Relation Name": "t", "Schema": "public",
                "Plans": [{"Node Type": "Index Scan", "Relation Name": "t", "Schema": schema}]}}])
        };
        let inspect = |plan: &serde_json::Value| {
            let mut changes = 0;
            (undeclared_access(plan, &declared, &mut changes), changes)
        };
        assert_eq!(inspect(&plan("public")), (None, 1));
        assert_eq!(inspect(&plan("other")), (Some("other.t".to_owned()), 1));
        assert_eq!(
            inspect(&serde_json::json!([{"Function Name": "f"}]))
                .0
                .unwrap(),
            "function f"
        );
    }
}
