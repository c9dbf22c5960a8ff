//! The boundary for Redis and Valkey keys.
//!
//! The guard is one ACL user per grant. Only the worker that published the password hash can log in as that
//! user, and the server refuses the users of earlier grants. Start with [`Redis`].
//!
//! - `names` names the users and keys.
//! - `activate` enables one user and locks out the others.
//! - `canary` is the target of a proof's writes.
//! - `bypass` finds other users that may write the keys.
//! - `cluster` finds the node that serves the keys.
//! - `error` classifies the driver's errors.
//! - `examine` runs the audits and the proof.
//! - `poll` detects changes between examinations.
//! - `shared_poll` reads a `snapshot` for all boundaries of a primary on one connection.
//! - `users` reduces the ACL rules to what polls compare.
//! - `persistence` keeps former owners out of the server's files.
//! - `append_only` detects a server that loses transactions at a restart.

mod acl;
mod activate;
mod append_only;
mod backend;
mod basis;
mod bypass;
mod canary;
mod cluster;
mod connections;
mod error;
mod examine;
mod info;
pub(super) mod manual_guard;
mod names;
mod patterns;
mod persistence;
mod poll;
mod remove;
mod server;
mod settings;
mod shared_poll;
mod shared_state;
mod snapshot;
mod template;
mod users;
pub(super) mod worker;

pub use backend::{Redis, RedisBoundaryRef};
pub(crate) use names::password_hash;
pub use shared_state::SharedState;
pub use template::{OPERATOR, Template};

// Names from earlier releases.
#[doc(hidden)]
pub use self::RedisBoundaryRef as Which;
