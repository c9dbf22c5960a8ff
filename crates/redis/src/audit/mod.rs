//! Audits ACL rules and durability. Start with `bypass`.

pub(crate) mod acl;
pub(crate) mod append_only;
pub(crate) mod bypass;
pub(crate) mod denials;
pub(crate) mod fixes;
pub(crate) mod patterns;
