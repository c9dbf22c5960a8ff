//! Audits privileges. Start with `bypass`.

pub(crate) mod bypass;
pub mod catalogue;
pub(crate) mod coverage;
pub(crate) mod grants;
pub(crate) mod server;
