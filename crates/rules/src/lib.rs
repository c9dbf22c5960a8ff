//! Verdicts of locks and write boundaries. The functions are pure: they use no client and take `now` as an
//! argument. The operator, `fencedlock audit` and the tests share them, so their verdicts agree.
//!
//! Start with [`lock::evaluate`], and [`boundary::evaluate`] with its [`finding::Findings`];
//! [`conditions`] converts their results into
//! status conditions.
//!
//! No client, clock, file or store may come in.

pub mod acceptance;
pub mod boundary;
pub mod claims;
pub mod conditions;
pub mod counts_reset;
pub mod coverage;
pub mod evidence;
pub mod fenced;
pub mod finding;
pub mod installation;
pub mod ledger;
pub mod lock;
pub mod owner;
mod patterns;
pub mod placeholders;
pub mod problems;
pub mod rbac;
pub mod readiness;
mod readiness_outcome;
pub mod recorded;
pub mod recorded_findings;
pub mod refusals;
pub mod schema;
pub mod service_account;
mod setup_fault;
pub mod shared_writer;
pub mod spec_changes;
pub mod statement;
pub mod transactions;
pub mod trial;
pub mod typos;

pub use setup_fault::SetupFault;
