//! The tables and roles of a declaration, as the guard's SQL needs them. Pure.

use fencedlock_core::{api::PostgresBoundary, util::digest::hash};
use postgres_protocol::escape::{escape_identifier, escape_literal};
use sha2::Digest;

use super::names::{ObjectNames, SCHEMA};

/// An entry of `tables` or `sharedTables`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct DeclaredTable {
    pub(crate) schema: String,
    pub(crate) name: String,
    /// Whether it stands for all tables of the schema but those in `except`.
    pub(crate) is_wildcard: bool,
    except: Vec<String>,
    pub(crate) key_column: Option<String>,
}

/// What checks a worker's claim.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Checks {
    /// The triggers of the declared tables.
    #[default]
    Triggers,
    /// The triggers, and the worker's call of `enter`.
    Both,
    /// Only the worker's call of `enter`: the boundary lists no table.
    Transactions,
}

/// The tables that a guard protects, and the roles that write them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Layout {
    pub(crate) tables: Vec<DeclaredTable>,
    pub(crate) checks: Checks,
    /// Whether the tables are `sharedTables`. Without any, every table is shared with every role, so the triggers of an
    /// earlier declaration refuse no other writer until they are released.
    pub(crate) is_shared: bool,
    pub(crate) writers: Vec<String>,
    pub(crate) shared_with: Vec<String>,
}

/// The role of the session, which neither a cascade nor a SECURITY DEFINER function changes.
const SESSION_ROLE: &str = "coalesce(nullif(current_setting('role'), 'none')::name, session_user)";

/// The trigger condition that a write has any claim, spelled as PostgreSQL prints it.
pub(crate) const HAS_CLAIM: &str = "(current_setting('fencedlock.claim'::text, true) <> ''::text)";

impl Layout {
    pub(crate) fn new(spec: &PostgresBoundary) -> Self {
        let declared = spec.declared();
        let tables = declared.entries().map(|entry| DeclaredTable {
            schema: entry.schema.to_owned(),
            name: entry.name.to_owned(),
            is_wildcard: entry.is_wildcard,
            except: entry.except.to_vec(),
            key_column: entry.key_column.map(str::to_owned),
        });

        let (is_shared, has_tables) = (declared.is_shared(), declared.has_tables());
        Self {
            tables: tables.collect(),
            checks: match (has_tables, &spec.transactions) {
                (true, None) => Checks::Triggers,
                (true, Some(_)) => Checks::Both,
                (false, _) => Checks::Transactions,
            },
            is_shared: is_shared || !has_tables,
            writers: spec.writer_roles.clone(),
            shared_with: if is_shared {
                spec.shared_with.clone()
            } else {
                Vec::new()
            },
        }
    }

    /// Whether no trigger checks the workers.
    pub(crate) fn lists_no_tables(&self) -> bool {
        self.checks == Checks::Transactions
    }

    /// Whether a trigger may refuse a worker's write that has no claim.
    fn demands_claim(&self) -> bool {
        let is_shared_with = |writer| self.shared_with.contains(writer);
        let admits_workers = !self.writers.is_empty() && self.writers.iter().all(is_shared_with);
        !self.lists_no_tables() && !admits_workers
    }

    /// The layout of the canary, which has one table with the same kind of guard.
    pub(crate) fn canary(&self, names: &ObjectNames) -> Self {
        let table = DeclaredTable {
            schema: SCHEMA.to_owned(),
            name: names.plain("thing"),
            key_column: self.has_key_column().then(|| "id".to_owned()),
            ..DeclaredTable::default()
        };
        Self {
            tables: vec![table],
            ..self.clone()
        }
    }

    pub(crate) fn has_key_column(&self) -> bool {
        self.tables.iter().any(|table| table.key_column.is_some())
    }

    /// The path of the field that declares a table, for messages.
    pub(crate) fn field(&self, index: usize) -> String {
        format!(
            "spec.postgres.{}[{index}]",
            if self.is_shared {
                "sharedTables"
            } else {
                "tables"
            }
        )
    }

    /// The value with which the guard records a claim by one of these writer roles. A take is no evidence for
    /// triggers, nor a trigger for checked transactions, so their values differ.
    pub(crate) fn writers_hash(&self) -> i64 {
        let mut writers: Vec<_> = self.writers.iter().map(String::as_str).collect();
        writers.sort_unstable();

        let digest = sha2::Sha256::digest(hash(writers));
        let number = digest[..7]
            .iter()
            .fold(0, |number, byte| number << 8 | i64::from(*byte));
        number + i64::from(self.lists_no_tables())
    }

    /// The schema and name of each table that a wildcard excepts.
    pub(crate) fn exceptions(&self) -> impl Iterator<Item = (&String, &String)> {
        self.tables
            .iter()
            .flat_map(|table| table.except.iter().map(|name| (&table.schema, name)))
    }

    /// The values of the placeholders that depend on the layout.
    pub(crate) fn placeholders(&self) -> Vec<(&'static str, String)> {
        let tables = || self.tables.iter();
        let wildcards: Vec<_> = tables()
            .map(|table| table.is_wildcard.to_string())
            .collect();
        let shared_with: Vec<_> = self
            .shared_with
            .iter()
            .map(|role| escape_literal(role))
            .collect();

        vec![
            (
                "@schemas@",
                text_array(tables().map(|table| Some(&table.schema))),
            ),
            (
                "@names@",
                text_array(tables().map(|table| Some(&table.name))),
            ),
            (
                "@wildcards@",
                format!("array[{}]::bool[]", wildcards.join(", ")),
            ),
            (
                "@key_columns@",
                text_array(tables().map(|table| table.key_column.as_ref())),
            ),
            (
                "@except_schemas@",
                text_array(self.exceptions().map(|(schema, _)| Some(schema))),
            ),
            (
                "@except_names@",
                text_array(self.exceptions().map(|(_, name)| Some(name))),
            ),
            ("@tables_hash@", self.tables_hash()),
            ("@writers_hash@", self.writers_hash().to_string()),
            ("@session_role@", SESSION_ROLE.to_owned()),
            ("@is_writer@", inherits_any(&self.writers)),
            (
                "@is_other_writer@",
                if self.lists_no_tables() {
                    "true".to_owned()
                } else {
                    inherits_any(&self.shared_with)
                },
            ),
            ("@writers@", text_array(self.writers.iter().map(Some))),
            (
                "@claim_need@",
                escape_literal(if self.demands_claim() {
                    "required"
                } else {
                    "optional"
                }),
            ),
            ("@lists_no_tables@", self.lists_no_tables().to_string()),
            (
                "@checks_transactions@",
                (self.checks != Checks::Triggers).to_string(),
            ),
            ("@has_claim@", escape_literal(HAS_CLAIM)),
            (
                "@shared_with@",
                format!("array[{}]", shared_with.join(", ")),
            ),
        ]
    }

    pub(crate) fn shared_with_hash(&self) -> String {
        hash(self.shared_with.iter().map(String::as_str))[..8].to_owned()
    }

    /// Part of the guard's body, so that a manually installed guard shows which triggers it was made for.
    fn tables_hash(&self) -> String {
        let parts = self.tables.iter().flat_map(|table| {
            [
                table.schema.as_str(),
                table.name.as_str(),
                table.key_column.as_deref().unwrap_or_default(),
            ]
        });
        hash(parts)[..8].to_owned()
    }
}

/// An SQL condition: the session's role has the privileges of one of `roles`. A missing role never matches.
fn inherits_any(roles: &[String]) -> String {
    let inherits = |role: &String| {
        format!(
            "pg_has_role({SESSION_ROLE}, to_regrole({}), 'USAGE')",
            escape_literal(&escape_identifier(role))
        )
    };
    if roles.is_empty() {
        "false".to_owned()
    } else {
        roles.iter().map(inherits).collect::<Vec<_>>().join(" or ")
    }
}

/// An expression of type `text`.
pub(crate) fn nullable_text(text: Option<&str>) -> String {
    format!(
        "{}::text",
        text.map_or_else(|| "null".to_owned(), escape_literal)
    )
}

/// An expression of type `text[]`.
pub(super) fn text_array<'a>(items: impl Iterator<Item = Option<&'a String>>) -> String {
    let items: Vec<_> = items
        .map(|item| nullable_text(item.map(String::as_str)))
        .collect();
    format!("array[{}]::text[]", items.join(", "))
}
