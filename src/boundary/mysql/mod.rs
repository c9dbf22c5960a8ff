//! The backend for tables of a MySQL or MariaDB server (docs/mysql.md).
//!
//! Start with [`MySql`].
//!
//! | modules | purpose |
//! |---|---|
//! | `url`, `session`, `error`, `quote` | connect to the primary and run SQL |
//! | `template` | render the guard |
//! | `installed`, `install`, `manual_guard` | read, install and remove it |
//! | `activate`, `blockers`, `keys` | move the fence, and maintain fences per key |
//! | `examine`, `canary`, `probes` | prove the guard |
//! | `privileges`, `own_grants`, `bypass`, `coverage`, `server` | audit privileges and durability |
//! | `catalogue` | list tables and users for `fencedlock init` |
//! | `observed` | read the guard's records of writers |
//! | `poll` | detect changes between examinations |
//! | `worker` | pass the claim to a command |
//!
//! `sql/` holds the templates of installed objects, which are compared with their installed copies.
//! `sql/previous/` holds the previous release's triggers, which must stay exactly as it wrote them.
//! `queries/` holds the operator's own queries.

mod activate;
mod backend;
mod blockers;
mod bypass;
mod canary;
pub(crate) mod catalogue;
mod context;
mod coverage;
mod error;
mod examine;
mod install;
mod installed;
mod keys;
pub(super) mod manual_guard;
mod observed;
mod own_grants;
mod poll;
mod privileges;
mod probes;
mod quote;
mod server;
mod session;
mod template;
mod url;
pub(super) mod worker;

pub use backend::MySql;
pub(crate) use backend::has_outdated_proof;
pub(super) use context::SharedState;
pub(super) use template::trigger_prefix;
