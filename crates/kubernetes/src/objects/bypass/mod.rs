//! The bypass audit for Kubernetes objects. `gather` collects the relevant accounts and objects, and `listing` the RBAC
//! objects of their `scope`. `permissions` lists the permissions that allow a bypass, `rbac` resolves them to subjects, and
//! `evaluate` reports those, except for administrators and the components that `platform` knows. Start with
//! [`evaluate::find`].

pub(crate) mod evaluate;
pub(crate) mod gather;
pub(crate) mod listing;
pub(crate) mod permissions;
pub(crate) mod platform;
pub(crate) mod rbac;
pub(crate) mod scope;
