//! A ledger's location in a database, and its installation script.

use std::time::Duration;

use fencedlock_core::{epoch::claim, util::sql};
use postgres_protocol::escape::{escape_identifier, escape_literal};
use thiserror::Error;

/// The maximum length of a ledger's table name in bytes. Related objects add suffixes to it, and PostgreSQL
/// truncates names at 63 bytes.
pub const MAX_TABLE: usize = 50;

/// The dollar-quote tag around function bodies.
const BODY_TAG: &str = "$body$";

/// The placeholder and name suffix of each table, view and index.
const RELATIONS: [(&str, &str); 7] = [
    ("table", ""),
    ("settlements", "_settlements"),
    ("operations", "_operations"),
    ("repeated", "_repeated"),
    ("open_index", "_open_idx"),
    ("again_index", "_again_idx"),
    ("settlements_index", "_settled_idx"),
];
/// The name, argument types and permitted callers of each function.
const FUNCTIONS: [(&str, &str, Grantee); 8] = [
    ("owner", "text", Grantee::Writers),
    ("elsewhere", "text, int", Grantee::Writers),
    ("begin", "text, text, interval, jsonb", Grantee::Writers),
    ("sent", "text, int", Grantee::Writers),
    ("resent", "text, int", Grantee::Writers),
    ("ended", "text, int, text, text", Grantee::Writers),
    ("reconciled", "text, int, text, text", Grantee::Writers),
    ("settle", "text, int, text, text, text", Grantee::Settlers),
];

/// A group of roles with the same privileges on a ledger.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Grantee {
    /// The workers, under their claim.
    Writers,
    /// Users who settle operations of unknown outcome.
    Settlers,
    /// Read-only roles.
    Readers,
}

/// The schema, table and lock of a ledger.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LedgerLocation {
    schema: String,
    table: String,
    /// The lock as `namespace/name`, the format used in claims.
    lock: String,
}

/// The error for a name that a ledger cannot use.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum LocationError {
    /// The table name is too long.
    #[error(
        "spec.external.ledger.table: {0:?} has {1} bytes; at most {MAX_TABLE} are accepted, because views \
         and functions are named after it"
    )]
    TooLong(String, usize),
    /// A name is unsafe to embed in SQL.
    #[error(
        "{field}: {name:?} contains a control character or $body$, which is unsafe in generated SQL: use \
         another name"
    )]
    Unusable {
        /// The path of the field that holds the name.
        field: &'static str,
        /// The name.
        name: String,
    },
}

/// The roles that a ledger is installed for.
#[derive(Clone, Debug, Default)]
pub struct Roles<'a> {
    /// The roles that workers connect as.
    pub writers: &'a [String],
    /// The roles of users who settle operations of unknown outcome.
    pub settlers: &'a [String],
    /// Read-only roles, such as the operator's.
    pub readers: &'a [String],
}

impl LedgerLocation {
    /// Validates the names of a lock's ledger.
    ///
    /// # Errors
    /// When the table name leaves no room for suffixes, or a name could terminate the SQL quote or comment
    /// around it.
    pub fn new(
        schema: &str,
        table: &str,
        namespace: &str,
        lock: &str,
    ) -> Result<Self, LocationError> {
        let names = [
            ("spec.external.ledger.schema", schema),
            ("spec.external.ledger.table", table),
            ("metadata.namespace", namespace),
            ("spec.lockRef.name", lock),
        ];

        if let Some((field, name)) = names
            .into_iter()
            .find(|(_, name)| name.contains(char::is_control) || name.contains(BODY_TAG))
        {
            return Err(LocationError::Unusable {
                field,
                name: name.to_owned(),
            });
        }

        if table.len() > MAX_TABLE {
            return Err(LocationError::TooLong(table.to_owned(), table.len()));
        }

        Ok(Self {
            schema: schema.to_owned(),
            table: table.to_owned(),
            lock: format!("{namespace}/{lock}"),
        })
    }

    /// Returns the installation script, to be run by the table's owner. Running it again changes only the
    /// functions. `key_ttl` caps the idempotency key lifetime that workers specify; `None` sets no cap.
    pub fn script(&self, roles: &Roles<'_>, key_ttl: Option<Duration>) -> String {
        let granted = [
            (roles.writers, Grantee::Writers),
            (roles.settlers, Grantee::Settlers),
            (roles.readers, Grantee::Readers),
        ];
        let mut grants = Vec::new();
        for (role, grantee) in granted.iter().flat_map(|(roles, grantee)| {
            roles
                .iter()
                .map(move |role| (escape_identifier(role), *grantee))
        }) {
            grants.extend(self.grants(&role, grantee));
        }

        sql::render(
            "begin;\n\n@objects@\n@grants@\ncommit;\n",
            &[
                ("@objects@", self.objects(key_ttl)),
                ("@grants@", grants.join("\n")),
            ],
        )
    }

    /// The statements that give a role, quoted for SQL, the privileges of its group.
    fn grants(&self, role: &str, grantee: Grantee) -> Vec<String> {
        let schema = escape_identifier(&self.schema);
        let views = format!(
            "{}, {}",
            self.object("_operations"),
            self.object("_repeated")
        );
        let mut grants = vec![format!(
            "grant usage on schema {schema} to {role};\ngrant select on {views} to {role};"
        )];

        match grantee {
            Grantee::Writers => {
                grants.push(format!(
                    "grant select, insert, update on {} to {role};",
                    self.object("")
                ));
                grants.push(format!(
                    "grant select on {} to {role};",
                    self.object("_settlements")
                ));
            }
            // Only these columns: the server fills in the role and the time.
            Grantee::Settlers => {
                grants.push(format!(
                    "grant insert (work_item, attempt, effect, settled_by, why) on {} to {role};",
                    self.object("_settlements")
                ));
            }
            Grantee::Readers => {}
        }

        for (name, arguments, _) in FUNCTIONS.iter().filter(|(.., callers)| *callers == grantee) {
            grants.push(format!(
                "grant execute on function {}({arguments}) to {role};",
                self.function(name)
            ));
        }
        grants
    }

    /// The statements that create the tables, views and functions.
    fn objects(&self, key_ttl: Option<Duration>) -> String {
        let key_ttl = key_ttl.map_or_else(
            || "null".to_owned(),
            |ttl| format!("interval '{} seconds'", ttl.as_secs_f64()),
        );
        let mut values = vec![
            (
                "@table_oid@".to_owned(),
                format!("{}::regclass", escape_literal(&self.object(""))),
            ),
            ("@lock@".to_owned(), escape_literal(&self.lock)),
            (
                "@prefix@".to_owned(),
                escape_literal(&claim::prefix(&self.lock)),
            ),
            ("@key_ttl@".to_owned(), key_ttl),
        ];

        for (name, suffix) in RELATIONS {
            let object = if name.ends_with("index") {
                escape_identifier(&format!("{}{suffix}", self.table))
            } else {
                self.object(suffix)
            };
            values.push((format!("@{name}@"), object));
        }
        values.extend(FUNCTIONS.map(|(name, ..)| (format!("@{name}@"), self.function(name))));

        sql::render(include_str!("ledger.sql"), &values)
    }

    /// The lock, as `namespace/name`.
    pub fn lock(&self) -> &str {
        &self.lock
    }

    /// The quoted, schema-qualified table name with a suffix.
    pub fn object(&self, suffix: &str) -> String {
        format!(
            "{}.{}",
            escape_identifier(&self.schema),
            escape_identifier(&format!("{}{suffix}", self.table))
        )
    }

    /// The quoted, schema-qualified name of one of the ledger's functions.
    pub fn function(&self, name: &str) -> String {
        self.object(&format!("_{name}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn script_fills_every_placeholder_and_grants_by_role() {
        let location = LedgerLocation::new("public", "charges", "team", "writer").unwrap();
        let writers = ["ap\"p".to_owned()];
        let settlers = ["people".to_owned()];
        let script = location.script(
            &Roles {
                writers: &writers,
                settlers: &settlers,
                readers: &[],
            },
            Some(Duration::from_hours(24)),
        );
        let placeholder = |line: &&str| {
            line.split('@').nth(1).is_some_and(|word| {
                !word.is_empty() && word.chars().all(|c| c.is_ascii_lowercase() || c == '_')
            })
        };
        assert_eq!(script.lines().find(placeholder), None);
        for expected in [
            "create or replace function \"public\".\"charges_begin\"(item text",
            "grant execute on function \"public\".\"charges_sent\"(text, int) to \"ap\"\"p\";",
            "grant execute on function \"public\".\"charges_settle\"(text, int, text, text, text) to \
             \"people\";",
            "starts_with(c, 'team/writer=')",
            "least(ttl, interval '86400 seconds')",
        ] {
            assert!(script.contains(expected), "{expected}\n{script}");
        }
        assert!(
            !script.contains("\"charges_settle\"(text, int, text, text, text) to \"ap"),
            "workers settle under their claim only"
        );
    }

    /// The script is often piped into psql: no name may become a statement of its own.
    #[test]
    fn name_that_could_inject_sql_is_refused() {
        for (schema, table, namespace, lock, field) in [
            (
                "x$body$;drop table t;--",
                "charges",
                "team",
                "writer",
                "spec.external.ledger.schema",
            ),
            (
                "public",
                "a\nb",
                "team",
                "writer",
                "spec.external.ledger.table",
            ),
            (
                "public",
                "charges",
                "x\n;--",
                "writer",
                "metadata.namespace",
            ),
            ("public", "charges", "team", "$body$", "spec.lockRef.name"),
        ] {
            let error = LedgerLocation::new(schema, table, namespace, lock)
                .unwrap_err()
                .to_string();
            assert!(error.starts_with(field), "{error}");
        }
        assert!(LedgerLocation::new("Ünusual \"$1\"", "it's $", "team", "writer").is_ok());
    }

    #[test]
    fn overlong_table_name_is_refused() {
        assert!(LedgerLocation::new("public", &"t".repeat(MAX_TABLE), "team", "writer").is_ok());
        let error = LedgerLocation::new("public", &"t".repeat(MAX_TABLE + 1), "team", "writer")
            .unwrap_err()
            .to_string();
        assert!(
            error.contains("spec.external.ledger.table") && error.contains("51 bytes"),
            "{error}"
        );
        assert!(
            RELATIONS
                .iter()
                .all(|(_, suffix)| MAX_TABLE + suffix.len() <= 63)
        );
    }
}
