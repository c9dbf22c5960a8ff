//! Reads the declared tables, their partitions and their triggers from the catalogue.

use std::sync::LazyLock;

use fencedlock_core::util::sql::render;
use fencedlock_rules::SetupFault;
use fencedlock_store::StoreError;
use tokio_postgres::{
    Row,
    types::{Oid, ToSql},
};

use super::{
    layout::{HAS_CLAIM, Layout},
    names::{CHECK_KEY, CONDITION},
    template::GuardTemplate,
};
use crate::connection::session::Reader;

/// The catalogue entry of a table that needs the guard: a declared table, or a partition or child of one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct GuardedTable {
    pub(crate) oid: Oid,
    /// The qualified name, quoted for SQL.
    pub name: String,
    /// The index in the declaration of this table or its declared ancestor.
    pub(crate) spec_index: usize,
    /// Whether it is declared itself.
    pub(crate) is_root: bool,
    /// Whether it is declared only through `name: "*"`.
    pub(crate) is_by_wildcard: bool,
    /// `pg_class.relkind`.
    pub kind: char,
    /// The trigger of this guard, if one with its name exists.
    pub trigger: Option<Trigger>,
    pub(crate) key_check: KeyCheck,
    /// Whether it lacks the declared `keyColumn`, or that column has an unsupported type.
    pub(crate) has_unusable_key_column: bool,
    /// Guards of other boundaries that conflict with this one, by the names of their triggers.
    pub other_guards: Vec<String>,
}

/// The state of a table's row trigger for `keyColumn`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum KeyCheck {
    NotNeeded,
    /// It is enabled, but no longer needed.
    Leftover,
    Intact,
    /// It is needed, and missing or altered.
    Broken,
}

impl GuardedTable {
    /// Whether it can carry the guard's triggers, and they are not intact and as declared.
    pub(crate) fn needs_trigger(&self) -> bool {
        self.is_unguarded() || self.is_outdated()
    }

    /// Whether it can carry the guard's trigger and has no intact one.
    pub(crate) fn is_unguarded(&self) -> bool {
        self.kind != 'f'
            && self
                .trigger
                .as_ref()
                .is_none_or(|trigger| trigger.defect().is_some())
    }

    /// Whether its triggers have another condition, mode or key column than the declaration.
    pub(crate) fn is_outdated(&self) -> bool {
        self.trigger
            .as_ref()
            .is_some_and(|trigger| !trigger.is_as_declared)
            || matches!(self.key_check, KeyCheck::Leftover | KeyCheck::Broken)
    }

    fn from_row(row: &Row) -> Self {
        let letter = |column| {
            row.get::<_, Option<&str>>(column)
                .and_then(|text| text.chars().next())
        };
        let is_true = |column| row.get::<_, Option<bool>>(column).unwrap_or_default();

        let trigger = row.get::<_, Option<Oid>>("trigger_oid").map(|oid| Trigger {
            oid,
            enabled: letter("trigger_enabled").unwrap_or_default(),
            kind: row.get("trigger_type"),
            calls_guard: is_true("calls_guard"),
            is_shared: is_true("is_shared"),
            is_as_declared: is_true("is_as_declared"),
        });

        let key_check = match is_true("needs_key_check") {
            true if is_true("is_key_check_intact") => KeyCheck::Intact,
            true => KeyCheck::Broken,
            false if is_true("has_key_check") => KeyCheck::Leftover,
            false => KeyCheck::NotNeeded,
        };

        Self {
            oid: row.get("oid"),
            name: row.get("name"),
            spec_index: usize::try_from(row.get::<_, i64>("ordinal") - 1).unwrap_or_default(),
            is_root: row.get("is_root"),
            is_by_wildcard: row.get("is_by_wildcard"),
            kind: letter("kind").unwrap_or_default(),
            trigger,
            key_check,
            has_unusable_key_column: row.get::<_, Option<&str>>("key_column").is_some()
                && !is_true("has_usable_key_column"),
            other_guards: row.get("other_guards"),
        }
    }
}

/// A declared name that does not resolve to a table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct MissingTable {
    /// Whether something else has the name, such as a view, which may pass writes on.
    pub(crate) is_other_relation: bool,
    pub error: StoreError,
}

/// The guard's statement trigger on a table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Trigger {
    pub(crate) oid: Oid,
    /// `pg_trigger.tgenabled`.
    pub(crate) enabled: char,
    /// `pg_trigger.tgtype`.
    pub kind: i16,
    /// Whether it calls the guard, for every column.
    pub(crate) calls_guard: bool,
    /// Whether it was created for `sharedTables`.
    pub is_shared: bool,
    /// Whether it has the declaration's condition and arguments.
    pub(crate) is_as_declared: bool,
}

/// BEFORE, and INSERT, DELETE, UPDATE and TRUNCATE, for each statement: the bits of `pg_trigger.tgtype`.
pub(crate) const BEFORE_EVERY_STATEMENT: i16 = 2 | 4 | 8 | 16 | 32;

impl Trigger {
    /// Returns the trigger's defect, if any.
    pub(crate) fn defect(&self) -> Option<&'static str> {
        match (self.enabled, self.kind) {
            ('D', _) => Some("is disabled"),
            ('A', BEFORE_EVERY_STATEMENT) if self.calls_guard => None,
            ('A', _) => Some("was altered"),
            _ => Some("is not ALWAYS enabled, so session_replication_role bypasses it"),
        }
    }
}

/// The declared tables with their partitions and children, and the declared names that are not tables.
pub(crate) async fn read(
    reader: Reader<'_>,
    template: &GuardTemplate,
) -> Result<(Vec<GuardedTable>, Vec<MissingTable>), StoreError> {
    let rows = query(reader, template).await?;
    let schemas: Vec<&str> = rows.iter().map(|row| row.get("schema")).collect();
    let mut tables: Vec<_> = rows.iter().map(GuardedTable::from_row).collect();
    let missing = missing(&template.layout, &tables, &schemas);
    tables.retain(|table| !table.is_root || is_table(table));
    Ok((tables, missing))
}

/// Runs [`GuardTemplate::guarded_tables`] with parameters, so that one plan serves every boundary.
async fn query(reader: Reader<'_>, template: &GuardTemplate) -> Result<Vec<Row>, StoreError> {
    static SQL: LazyLock<String> = LazyLock::new(|| {
        let parameters = [
            ("@schemas@", "$1::text[]"),
            ("@names@", "$2::text[]"),
            ("@wildcards@", "$3::bool[]"),
            ("@key_columns@", "$4::text[]"),
            ("@except_schemas@", "$5::text[]"),
            ("@except_names@", "$6::text[]"),
            ("@trigger_name@", "$7::name"),
            ("@key_trigger_name@", "$8::name"),
            ("@guard_function@", "$9::name"),
            ("@condition_function@", "$10::name"),
            ("@check_key_function@", "$11::name"),
            ("@declared_condition@", "$12::text"),
            ("@mode_argument@", "$13::text"),
            ("@has_claim@", "$14::text"),
        ];
        render(include_str!("../queries/guarded_tables.sql"), &parameters)
    });

    let (names, tables) = (&template.names, &template.layout.tables);
    let (except_schemas, except_names): (Vec<_>, Vec<_>) = template.layout.exceptions().unzip();
    let parameters: [&(dyn ToSql + Sync); 14] = [
        &tables.iter().map(|table| &table.schema).collect::<Vec<_>>(),
        &tables.iter().map(|table| &table.name).collect::<Vec<_>>(),
        &tables
            .iter()
            .map(|table| table.is_wildcard)
            .collect::<Vec<_>>(),
        &tables
            .iter()
            .map(|table| &table.key_column)
            .collect::<Vec<_>>(),
        &except_schemas,
        &except_names,
        &names.trigger(),
        &names.key_trigger(),
        &names.plain("guard"),
        &names.plain(CONDITION),
        &names.plain(CHECK_KEY),
        &template.condition(),
        &template.mode_argument(),
        &HAS_CLAIM,
    ];

    reader.prepared(&SQL, &parameters).await
}

fn is_table(table: &GuardedTable) -> bool {
    matches!(table.kind, 'r' | 'p')
}

/// The declared names that match no table. `schemas` are those of `tables`.
fn missing(layout: &Layout, tables: &[GuardedTable], schemas: &[&str]) -> Vec<MissingTable> {
    let mut missing = Vec::new();
    for (index, table) in layout.tables.iter().enumerate() {
        let field = layout.field(index);
        let name = format!("\"{}\".\"{}\"", table.schema, table.name);
        let resolved = tables
            .iter()
            .find(|resolved| resolved.is_root && resolved.spec_index == index);
        let is_declared_otherwise = || {
            layout.tables[..index].contains(table)
                || table.is_wildcard && schemas.contains(&table.schema.as_str())
        };

        let message = match resolved {
            None if !is_declared_otherwise() => {
                format!("{field}: there is no table {name}: create it, or correct the name")
            }
            Some(found) if !is_table(found) => {
                format!("{field}: {name} is not a table: name the table that stores the writes")
            }
            _ => continue,
        };

        missing.push(MissingTable {
            is_other_relation: resolved.is_some(),
            error: StoreError::setup(SetupFault::TableMissing, message),
        });
    }
    missing
}

/// The shared tables that still have the guard, although they are no longer declared.
pub(crate) async fn undeclared(
    reader: Reader<'_>,
    template: &GuardTemplate,
    declared: &[GuardedTable],
) -> Result<Vec<Oid>, StoreError> {
    let oids: Vec<Oid> = declared.iter().map(|table| table.oid).collect();
    let parameters = [
        ("@tables@", "$1::oid[]"),
        ("@trigger_name@", "$2::name"),
        ("@mode_argument@", "$3::text"),
    ];
    let sql = render(
        include_str!("../queries/undeclared_tables.sql"),
        &parameters,
    );

    let rows = reader
        .prepared(
            &sql,
            &[&oids, &template.names.trigger(), &template.mode_argument()],
        )
        .await?;
    Ok(rows.iter().map(|row| row.get("oid")).collect())
}
