//! The backend for tables of a MySQL or MariaDB server (docs/mysql.md).
//!
//! Start with [`MySql`].
//!
//! | modules | purpose |
//! |---|---|
//! | `backend`, `examine`, `diagnosis` | the backend, its proof, and the list of all that is wrong |
//! | `factory`, `shared_state` | [`MySqlStore`], which the registry lists, and its state |
//! | `connection` | connect to the primary |
//! | `guard` | install, read, open and remove the guard, and move its fence |
//! | `audit` | audit privileges |
//! | `proof` | probe the guard |
//! | `monitor` | detect changes between proofs |
//! | `manual_guard`, `worker` | serve `fencedlock guard` and `fencedlock run` |
//!
//! `sql/` holds the templates of installed objects, which are compared with their installed copies.
//! `sql/migrations/` holds those of earlier stored formats, for `guard::migrations`.
//! `queries/` holds the operator's own queries.
//!
//! No other store and nothing of the operator may come in.

pub mod audit;
pub mod backend;
mod connection;
mod diagnosis;
mod examine;
mod factory;
mod guard;
pub mod manual_guard;
mod monitor;
mod proof;
mod shared_state;
pub mod worker;

pub use backend::{MySql, with_schedulers};
pub use factory::MySqlStore;
pub use shared_state::SharedState;
