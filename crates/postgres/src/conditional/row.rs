//! The row of the real table that is reserved for probes.

use std::{collections::BTreeSet, fmt};

use fencedlock_store::StoreError;
use postgres_protocol::escape::escape_identifier;

/// The field path that prefixes error messages.
const FIELD: &str = "spec.postgres.conditionalUpdate";

pub(super) fn field_error(text: impl fmt::Display) -> StoreError {
    StoreError::refused(format!("{FIELD}{text}"))
}

/// A name with its schema, as it is written in SQL.
pub(super) fn qualified(schema: &str, name: &str) -> String {
    format!("{}.{}", escape_identifier(schema), escape_identifier(name))
}

/// The canary row, and the tables that the statement may access.
#[derive(Debug)]
pub(super) struct CanaryRow {
    /// Schema and name of each declared table, or of its copy.
    pub(super) tables: Vec<(String, String)>,
    /// Partitions of the declared tables, which a plan names in their place.
    pub(super) partitions: Vec<(String, String)>,
    /// The index in `tables` of the table that is written.
    pub(super) table: usize,
    pub(super) key: String,
}

impl CanaryRow {
    /// The table, as it is written in SQL.
    pub(crate) fn quoted_table(&self) -> String {
        let (schema, name) = &self.tables[self.table];
        qualified(schema, name)
    }

    pub(super) fn schemas(&self) -> Vec<String> {
        let schemas: BTreeSet<&String> = self.tables.iter().map(|(schema, _)| schema).collect();
        schemas.into_iter().cloned().collect()
    }

    /// Returns a statement that restricts `search_path`, so that other schemas cannot shadow these tables.
    pub(super) fn set_search_path(&self) -> String {
        let schemas: Vec<_> = self
            .schemas()
            .iter()
            .map(|schema| escape_identifier(schema))
            .collect();
        format!(
            "set search_path = pg_catalog, {}, pg_temp",
            schemas.join(", ")
        )
    }
}
