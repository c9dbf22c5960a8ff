//! Connects to the primary, runs SQL, and reads the server's settings and privileges. Start with `session`.

pub(crate) mod error;
pub(crate) mod own_grants;
pub(crate) mod privileges;
pub(crate) mod quote;
mod replicas;
pub(crate) mod server;
pub(crate) mod session;
pub(crate) mod shared_server;
pub(crate) mod tracker;
pub(crate) mod url;
