//! The backends for tables of a PostgreSQL database.
//!
//! Start with [`Postgres`], the managed guard. [`Conditional`] proves an application's own statement instead.
//!
//! | modules | purpose |
//! |---|---|
//! | `managed`, `conditional` | the two backends |
//! | `database` | share connections and reads among boundaries |
//! | `coverage` | read the tables that the writer roles may write |
//! | `factory` | [`PostgresStore`], which the registry lists |
//! | `connection` | connect to the primary |
//! | `guard` | install and read the guard, and move its fence |
//! | `audit` | audit privileges and durability |
//! | `proof` | probe the guard |
//! | `monitor` | detect changes between proofs |
//! | `manual_guard`, `worker` | serve `fencedlock guard` and `fencedlock run` |
//! | `migration` | render the guard that the worker libraries install |
//!
//! `sql/` holds the templates of installed objects, which are compared with their installed copies.
//! `queries/` holds the operator's own queries.
//!
//! No other store and nothing of the operator may come in.

pub mod audit;
pub(crate) mod conditional;
pub mod connection;
mod coverage;
mod database;
mod factory;
mod guard;
mod guard_plans;
pub mod ledger;
mod managed;
pub mod manual_guard;
mod migration;
mod monitor;
mod proof;
pub mod worker;

pub use conditional::backend::Conditional;
pub(crate) use connection::session::{Session, sql_error};
pub(crate) use database::Database;
pub use database::Databases;
pub use factory::PostgresStore;
pub use guard::names::BoundaryRef;
pub use managed::backend::{Postgres, remove, script, trigger, with_schedulers};
pub use migration::migration_script;
