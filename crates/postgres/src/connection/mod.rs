//! Connects to the primary and runs SQL. Start with `settings`, which opens a `session`.

pub(crate) mod catch;
pub(crate) mod pool;
pub(crate) mod session;
pub(crate) mod settings;
pub(crate) mod tls;
mod transport;
pub mod url;
