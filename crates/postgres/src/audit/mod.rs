//! Audits privileges and durability. Start with `bypass`.

pub(crate) mod bypass;
pub mod catalogue;
pub(crate) mod declared_roles;
pub(crate) mod event_triggers;
pub(crate) mod exemptions;
pub(crate) mod hypertables;
pub(crate) mod logins;
mod members;
pub(crate) mod ownership;
pub(crate) mod publications;
pub(crate) mod server;
pub(crate) mod sharing;
pub(crate) mod standbys;
