//! The texts that every guard with checked transactions shares. The functions `take_checked` and `enter` find a lock's
//! functions by its name. Nothing else stands between a former owner and the tables, so they are compared with their
//! templates too.

use fencedlock_core::util::{digest::sha256, sql::render};
use postgres_protocol::escape::escape_literal;

use super::names::ENTER;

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

pub(super) const SHARED_ENTER: &str = include_str!("../sql/transactions/shared_enter.plpgsql");
pub(super) const SHARED_TAKE_CHECKED: &str =
    include_str!("../sql/transactions/shared_take_checked.plpgsql");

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
        let hashes = [
            ("@enter_hash@", SHARED_ENTER),
            ("@take_checked_hash@", SHARED_TAKE_CHECKED),
        ]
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
