//! The names and SQL that all guards with checked transactions share.
//!
//! The shared functions `take_checked` and `enter` find a lock's own functions by the lock's name. Without triggers,
//! only they keep a former owner from writing, so a proof compares them with their templates too.

use fencedlock_core::util::{digest::sha256, sql::render};
use postgres_protocol::escape::escape_literal;

use super::names::ENTER;

/// The suffix that marks a claim whose worker must call `enter` in each transaction.
pub(crate) const SUFFIX: &str = "-checked";
/// The names of the functions that all boundaries share.
pub(crate) const SHARED_FUNCTIONS: [&str; 2] = [ENTER, "take_checked"];
/// The setting by which `take_key` recognises a call through `take_checked`.
pub(super) const CALLER_CHECKS: &str = "fencedlock.caller_checks";
/// What follows the lock's name in a checked claim that owns no key.
pub(super) const NO_OWNER: &str = "0@00000000-0000-0000-0000-000000000000-checked";
/// The first statements of an `enter` function that admits every transaction, in mode Observe or after a removal.
/// They take a lock, so that a later installation in mode Enforce waits until the admitted transaction has ended.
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
