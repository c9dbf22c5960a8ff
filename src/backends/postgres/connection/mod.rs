//! Connects to the primary and runs SQL. Start with `session`.

pub(crate) mod catch;
pub(crate) mod pool;
pub(crate) mod session;
pub(crate) mod tls;
pub(crate) mod url;
