//! Lists the database objects that fencedlock installed, and drops them.

use fencedlock_store::StoreError;
use tokio_postgres::{Row, Transaction, types::Oid};

use super::names::{ObjectNames, SCHEMA};
use crate::sql_error;

/// An object in the catalogue.
#[derive(Clone, Debug)]
pub(super) struct Object {
    /// Its type, as `DROP` names it.
    pub(super) kind: String,
    /// Its name, quoted for SQL.
    pub(super) name: String,
    pub(super) owner: Oid,
}

/// An object in fencedlock's schema, or the schema itself.
pub(super) struct SchemaObject {
    pub(super) object: Object,
    /// Whether it is a function that belongs to no single boundary.
    pub(super) is_shared: bool,
    pub(super) is_fence: bool,
}

impl Object {
    fn from_row(row: &Row) -> Self {
        Self {
            kind: row.get("kind"),
            name: row.get("name"),
            owner: row.get("owner"),
        }
    }
}

impl std::fmt::Display for Object {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} {}", self.kind, self.name)
    }
}

/// The objects of a boundary and of its canary, in the order in which they can be dropped. They are found by
/// their full names, because a ledger or another boundary may have the same prefix.
pub(super) async fn of_boundary(
    transaction: &Transaction<'_>,
    names: &ObjectNames,
) -> Result<Vec<Object>, StoreError> {
    let canary = names.canary();
    let plain_names = [names.all_plain(), canary.all_plain()].concat();
    let used = vec![
        names.object("keys"),
        canary.object("keys"),
        names.object("seen"),
    ];

    let sql = include_str!("../queries/boundary_objects.sql");
    let rows = transaction
        .query(
            sql,
            &[&SCHEMA, &plain_names, &used, &names.lock_function_prefix()],
        )
        .await;
    Ok(rows
        .map_err(|error| sql_error(&error))?
        .iter()
        .map(Object::from_row)
        .collect())
}

/// Everything in the schema, and last the schema itself. Empty if there is no schema.
pub(super) async fn in_schema(
    transaction: &Transaction<'_>,
) -> Result<Vec<SchemaObject>, StoreError> {
    let rows = transaction
        .query(include_str!("../queries/schema_objects.sql"), &[&SCHEMA])
        .await;

    let object = |row: &Row| SchemaObject {
        object: Object::from_row(row),
        is_shared: row.get("is_shared"),
        is_fence: row.get("is_fence"),
    };
    Ok(rows
        .map_err(|error| sql_error(&error))?
        .iter()
        .map(object)
        .collect())
}

/// Drops objects in one request, because the application's tables may be locked meanwhile.
pub(super) async fn drop_all(
    transaction: &Transaction<'_>,
    objects: &[Object],
) -> Result<(), StoreError> {
    let statements: Vec<_> = objects
        .iter()
        .map(|object| format!("drop {object}"))
        .collect();
    transaction
        .batch_execute(&statements.join("; "))
        .await
        .map_err(|error| sql_error(&error))
}
