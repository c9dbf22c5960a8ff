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
pub(crate) const MARK: &str = "-- Installed by a migration";

/// A migration replaces only a guard with a lower version. Raise it whenever the script differs from the last release's.
const VERSION: i64 = 1;

/// The tables of the role that runs the migration, as an expression of type `oid[]`.
const OWN_TABLES: &str = "array(select oid from pg_class where relkind in ('r', 'p') and pg_get_userbyid(relowner) = current_user \
    and relnamespace::regnamespace::text !~ '^(pg_|information_schema$|fencedlock$)')";

/// Returns the script for the [`template`]. `precondition` is a statement that fails where nothing may be installed.
pub(crate) fn script(template: &GuardTemplate, precondition: String) -> String {
    let names = &template.names;
    let seen = checked::tables_to_lock(template, "array[]::oid[]");

    let steps = [
        precondition,
        include_str!("../sql/schema.sql").to_owned(),
        template.objects(),
        template.functions(),
        template.grant_readers_of(OWN_TABLES),
        template.after_removal(),
        template.lock_tables(&seen, RETRY_FOR) + ";",
        checked::marker(template),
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
pub(crate) fn template() -> GuardTemplate {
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
