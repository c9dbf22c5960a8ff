//! The backends for tables of a PostgreSQL database.
//!
//! Start with [`Postgres`], the managed guard. [`Conditional`] proves an application's own statement instead.
//!
//! | modules | purpose |
//! |---|---|
//! | `url`, `tls`, `session` | connect to the primary |
//! | `database`, `pool`, `lane` | share connections and reads among boundaries |
//! | `names`, `layout`, `template` | render the guard |
//! | `install`, `script` | install it, or print the SQL that does |
//! | `guard`, `tables` | read the installed guard |
//! | `sharing`, `keys` | roles that need no claim, and fences per key |
//! | `activate`, `termination` | move the fence, and check that a stalled owner cannot block it |
//! | `canary`, `probes`, `takes`, `key_probes`, `catch` | probe the guard, without errors in the server's log |
//! | `bypass`, `coverage`, `writable`, `server`, `standbys` | audit privileges and durability |
//! | `observed`, `roles_in_use` | read the guard's records of writers |
//! | `catalogue` | read tables and roles for `fencedlock init` |
//! | `poll`, `markers`, `round`, `snapshot` | detect changes between examinations |
//!
//! `sql/` holds the templates of installed objects, which are compared with their installed copies.
//! `queries/` holds the operator's own queries.

mod activate;
mod bypass;
mod canary;
pub(crate) mod catalogue;
mod catch;
pub(crate) mod conditional;
pub(super) mod coverage;
mod database;
mod guard;
mod install;
mod key_probes;
mod keys;
mod lane;
mod layout;
mod managed;
pub(super) mod manual_guard;
mod markers;
mod names;
mod observed;
mod other_guards;
mod poll;
mod pool;
mod probes;
mod roles_in_use;
mod round;
mod script;
mod server;
mod session;
mod sharing;
mod snapshot;
mod standbys;
mod tables;
mod takes;
mod template;
mod termination;
mod tls;
pub(crate) mod url;
pub(super) mod worker;
mod writable;

pub use crate::boundary::{access::ConnectionSource, blocked::BlockedActivations};
pub use conditional::backend::Conditional;
pub(crate) use database::{Database, Databases};
pub use managed::backend::{DEFAULT_PATIENCE, Postgres, remove, script, trigger};
pub use names::BoundaryRef;
pub(crate) use session::{Session, sql_error};

// Names from earlier releases.
#[doc(hidden)]
pub use self::{BlockedActivations as Patience, BoundaryRef as Which, ConnectionSource as Access};
