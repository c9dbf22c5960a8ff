//! In-memory state kept between reconciles. Losing it loses no epoch.

pub(crate) mod background;
pub(crate) mod boundary_watches;
pub(crate) mod cache;
pub(crate) mod cleanups;
pub(crate) mod compressed;
pub(crate) mod coverage;
pub(crate) mod discovery;
pub(crate) mod failovers;
pub(crate) mod failures;
pub(crate) mod followed;
pub(crate) mod groups;
pub(crate) mod guard_index;
pub(crate) mod guard_record;
mod interner;
pub(crate) mod ledgers;
pub(crate) mod logins;
pub(crate) mod outages;
mod periodic;
pub(crate) mod previews;
pub(crate) mod proofs;
mod reachability;
pub(crate) mod renewals;
mod schedule;
pub(crate) mod schema_errors;
pub(crate) mod unclassified;
pub(crate) mod watch_health;
