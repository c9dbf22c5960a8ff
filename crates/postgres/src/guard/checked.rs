//! The steps of an installation, a removal and a proof that concern checked transactions.

use fencedlock_core::api::GuardMode;
use fencedlock_store::StoreError;
use postgres_protocol::escape::escape_literal;

use super::{
    check_protocol::{AWAIT_ENFORCE, SUFFIX},
    layout::Checks,
    template::GuardTemplate,
};
use crate::Session;

/// Returns the SQL that replaces the lock's `take_key` and `enter` when a guard that checks transactions is removed.
pub(super) fn removed(template: &GuardTemplate) -> String {
    let body = escape_literal(&template.fill(&format!("begin\n{AWAIT_ENFORCE}end"), &[]));
    template.fill(
        include_str!("../sql/transactions/removed.sql"),
        &[("@enter_body@", body)],
    )
}

/// Extends `tables`, an expression of type `oid[]`, by the guard's table `seen`.
///
/// A transaction that called `enter` in mode Observe, or after a removal, has a lock on that table, so an installation
/// that locks it waits for all of them. Transactions that called `enter` in mode Enforce do not lock it.
pub(super) fn tables_to_lock(template: &GuardTemplate, tables: &str) -> String {
    if template.mode == GuardMode::Observe || template.layout.checks == Checks::Triggers {
        return tables.to_owned();
    }
    template.fill(
        "@seen_oid@::oid || @tables@",
        &[("@tables@", tables.to_owned())],
    )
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

    let sql = format!(
        "select claim from {} order by epoch limit 1",
        template.names.object("keys")
    );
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::guard::{layout::Layout, names::ObjectNames};

    #[test]
    fn no_placeholder_is_left() {
        let layout = Layout {
            checks: Checks::Transactions,
            ..Layout::default()
        };
        let template = GuardTemplate::for_reading(
            ObjectNames::new("team", "db", "lock"),
            GuardMode::Enforce,
            layout,
        );
        let placeholder = regex::Regex::new("@[a-z_]+@").unwrap();
        for text in [
            marker(&template),
            removed(&template),
            tables_to_lock(&template, "null"),
        ] {
            assert!(!text.is_empty() && !placeholder.is_match(&text), "{text}");
        }
    }
}
