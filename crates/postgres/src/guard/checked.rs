//! The parts of a guard with keys that serve checked transactions. The shared functions `take_checked` and `enter` find
//! a lock's functions by its name. Nothing else stands between a former owner and the tables, so they are compared
//! with their templates too.

use fencedlock_core::{
    api::GuardMode,
    util::{digest::sha256, sql::render},
};
use fencedlock_store::StoreError;
use postgres_protocol::escape::escape_literal;

use super::{layout::Checks, names::ENTER, template::GuardTemplate};
use crate::Session;

/// The end of a claim whose transactions the worker has to check.
pub(crate) const SUFFIX: &str = "-checked";
/// The names of the functions that all boundaries share.
pub(crate) const SHARED_FUNCTIONS: [&str; 2] = [ENTER, "take_checked"];
/// The setting by which `take_key` recognises a call through `take_checked`.
pub(super) const CALLER_CHECKS: &str = "fencedlock.caller_checks";
/// What follows the lock's name in a checked claim that owns no key.
pub(super) const NO_OWNER: &str = "0@00000000-0000-0000-0000-000000000000-checked";
/// The beginning of an `enter` that refuses nothing. An installation in mode Enforce waits for its transaction.
pub(super) const AWAIT_ENFORCE: &str = include_str!("../sql/fragments/await_enforce.plpgsql");

const SHARED_ENTER: &str = include_str!("../sql/transactions/shared_enter.plpgsql");
const SHARED_TAKE_CHECKED: &str = include_str!("../sql/transactions/shared_take_checked.plpgsql");

/// The state of the [`SHARED_FUNCTIONS`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SharedChecks {
    Missing,
    Altered,
    Intact,
}

impl SharedChecks {
    /// The query whose result [`Self::new`] takes.
    pub(super) fn query() -> String {
        let hashes = [("@enter_hash@", SHARED_ENTER), ("@take_checked_hash@", SHARED_TAKE_CHECKED)]
            .map(|(placeholder, body)| (placeholder, escape_literal(&sha256(body))));
        render(include_str!("../queries/shared_checks.sql"), &hashes)
    }

    pub(super) const fn new(are_intact: Option<bool>) -> Self {
        match are_intact {
            None => Self::Missing,
            Some(false) => Self::Altered,
            Some(true) => Self::Intact,
        }
    }
}

/// Returns the SQL that defines the lock's `enter` and the shared functions.
pub(super) fn functions(template: &GuardTemplate) -> String {
    let values = [
        ("@enter_body@", escape_literal(&template.body(ENTER))),
        ("@shared_enter_body@", escape_literal(SHARED_ENTER)),
        ("@shared_take_checked_body@", escape_literal(SHARED_TAKE_CHECKED)),
        ("@are_shared_checks_intact@", SharedChecks::query()),
    ];
    let body = template.fill(include_str!("../sql/transactions/functions.plpgsql"), &values);
    format!("\ndo {};", escape_literal(&body))
}

/// Returns the SQL that replaces the lock's `take_key` and `enter` when a guard that checks transactions is removed.
pub(super) fn removed(template: &GuardTemplate) -> String {
    let body = escape_literal(&template.fill(&format!("begin\n{AWAIT_ENFORCE}end"), &[]));
    template.fill(include_str!("../sql/transactions/removed.sql"), &[("@enter_body@", body)])
}

/// Adds to `tables`, an expression of type `oid[]`, what an installation has to lock so that no transaction that
/// entered in mode Observe, or after a removal, is still open afterwards. Transactions that entered in mode Enforce do not lock it.
pub(super) fn tables_to_lock(template: &GuardTemplate, tables: &str) -> String {
    if template.mode == GuardMode::Observe || template.layout.checks == Checks::Triggers {
        return tables.to_owned();
    }
    template.fill("@seen_oid@::oid || @tables@", &[("@tables@", tables.to_owned())])
}

/// Returns the SQL that shows worker libraries an enforcing guard without tables. It needs [`tables_to_lock`].
pub(super) fn marker(template: &GuardTemplate) -> String {
    if template.mode == GuardMode::Observe || template.layout.checks != Checks::Transactions {
        return String::new();
    }
    template.fill(include_str!("../sql/transactions/marker.sql"), &[]) + ";"
}

/// A note if a key's current claim is from before the boundary had `transactions`. Nothing fences that hold any more,
/// if it is still running. Such claims have the lowest epochs.
pub(crate) async fn unchecked_claims(
    session: &Session,
    template: &GuardTemplate,
) -> Result<Option<String>, StoreError> {
    if !template.layout.lists_no_tables() {
        return Ok(None);
    }
    let sql = format!("select claim from {} order by epoch limit 1", template.names.object("keys"));
    let oldest = session.query_opt(&sql, &[]).await?;
    Ok(oldest.filter(|row| !row.get::<_, &str>("claim").ends_with(SUFFIX)).map(|_| {
        "a key was last taken before the boundary had transactions, and that hold is not fenced if it is still running: \
         restart the workers if you have not"
            .to_owned()
    }))
}

/// Fails if transactions are declared for a guard that cannot check them.
pub(crate) fn require_keys(template: &GuardTemplate) -> Result<(), StoreError> {
    if template.layout.checks == Checks::Triggers || template.has_keys() {
        return Ok(());
    }
    Err(StoreError::refused(
        "spec.postgres.transactions: the lock has no keys: set its coordinator.external.epochs to Database, or list \
         tables instead",
    ))
}
