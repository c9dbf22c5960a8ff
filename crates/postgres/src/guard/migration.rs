//! Renders the guard that the worker libraries install as a migration (crates/postgres/README.md, Migrations).
//!
//! The libraries know only a lock's name, and run no Rust. So the script is rendered for model names, and replaces
//! those with the lock's own when it runs.

use fencedlock_core::{api::GuardMode, util::sql::render};
use fencedlock_store::sql_rules;
use postgres_protocol::escape::escape_literal;

use super::{
    checked,
    layout::{Checks, Layout},
    names::{KEY_FUNCTIONS, ObjectNames},
    template::{Epochs, GuardTemplate, RETRY_FOR},
};

/// The text by which the catalogue shows that a migration has installed a guard. It is in `begin_hold`.
pub(super) const MARK: &str = "-- Installed by a migration";

/// A migration replaces only a guard with a lower version. Raise it whenever the script differs from the last release's.
const VERSION: i64 = 1;

/// The tables of the role that runs the migration, as an expression of type `oid[]`.
const OWN_TABLES: &str = "array(select oid from pg_class where relkind in ('r', 'p') and pg_get_userbyid(relowner) = current_user \
    and relnamespace::regnamespace::text !~ '^(pg_|information_schema$|fencedlock$)')";

/// Returns the script, with the two placeholders that a library fills in.
pub fn migration_script() -> String {
    let template = template();
    let names = &template.names;
    let seen = checked::tables_to_lock(&template, "array[]::oid[]");

    let steps = [
        include_str!("../sql/schema.sql").to_owned(),
        template.objects(),
        template.functions(),
        template.grant_readers_of(OWN_TABLES),
        template.after_removal(),
        template.lock_tables(&seen, RETRY_FOR) + ";",
        checked::marker(&template),
        template.switch_fences() + ";",
    ];
    let functions = KEY_FUNCTIONS.map(escape_literal).join(", ");

    let values = [
        ("@version@", VERSION.to_string()),
        ("@script@", steps.join("\n")),
        ("@model_base@", escape_literal(names.base())),
        (
            "@model_prefix@",
            escape_literal(&names.lock_function_prefix()),
        ),
        ("@model_boundary@", escape_literal(&names.boundary)),
        ("@model_lock@", escape_literal(&names.lock)),
        ("@worker_functions@", format!("array[{functions}]")),
    ];
    render(include_str!("../sql/migration.sql"), &values)
}

/// The guard of `transactions: {}` with the default settings. No valid name contains its model lock or boundary.
fn template() -> GuardTemplate {
    let names = ObjectNames::new("NAMESPACE", "model-boundary", "LOCK");
    let layout = Layout {
        checks: Checks::Transactions,
        is_shared: true,
        ..Layout::default()
    };

    GuardTemplate {
        epochs: Epochs::Database,
        patience: sql_rules::patience(None),
        is_migration: true,
        ..GuardTemplate::for_reading(names, GuardMode::Enforce, layout)
    }
}

#[cfg(test)]
mod tests {
    use std::{env, fs, path::Path};

    use super::*;

    const COPIES: [&str; 6] = [
        "clients/go/guard.sql",
        "clients/java/src/main/resources/dev/fencedlock/guard.sql",
        "clients/node/guard.sql",
        "clients/python/src/fencedlock/guard.sql",
        "clients/ruby/lib/fencedlock/guard.sql",
        "crates/client/src/postgres/guard.sql",
    ];

    /// Run with `GENERATE=1` to regenerate the copies.
    #[test]
    fn the_guard_in_each_library_is_current() {
        let script = migration_script();

        for copy in COPIES {
            let path = Path::new(env!("CARGO_MANIFEST_DIR"))
                .join("../..")
                .join(copy);
            let is_current = || fs::read_to_string(&path).is_ok_and(|text| text == script);
            if env::var_os("GENERATE").is_some() && !is_current() {
                fs::write(&path, &script).unwrap();
            }
            assert!(
                is_current(),
                "{copy} is outdated: run `make generate`, and raise VERSION unless that was done since the last release"
            );
        }
    }

    #[test]
    fn only_the_two_placeholders_of_the_libraries_are_left() {
        let script = migration_script();
        let placeholder = regex::Regex::new("@[a-z_]+@").unwrap();

        let left: Vec<_> = placeholder
            .find_iter(&script)
            .map(|found| found.as_str())
            .collect();
        assert_eq!(left, ["@lock@", "@worker_role@"]);
        assert!(script.contains(MARK));
    }
}
