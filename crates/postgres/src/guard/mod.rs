//! Renders, installs and reads a managed guard, and moves its fence. Start with `template`.

pub(crate) mod activate;
mod bodies;
mod borrowed_roles;
pub(crate) mod check_protocol;
pub(crate) mod checked;
pub(crate) mod failure;
pub(crate) mod hand_over;
pub(crate) mod incarnation;
pub(crate) mod install;
pub(crate) mod installed;
pub(crate) mod keys;
pub(crate) mod layout;
pub(crate) mod migration;
pub(crate) mod names;
mod objects;
pub(crate) mod observed;
pub(crate) mod opening;
pub(crate) mod other_guards;
mod reading;
pub(crate) mod removal;
pub(crate) mod restore;
pub(crate) mod roles_in_use;
pub(crate) mod script;
pub(crate) mod tables;
pub(crate) mod template;
pub(crate) mod termination;
mod transaction;

pub(crate) use installed::{Declaration, Differences, FenceRecord, InstalledGuard, RefusedWriter};
pub(crate) use reading::{installed_hash, read, read_record, read_without_canary};
pub(crate) use tables::GuardedTable;
pub(crate) use template::{Epochs, GuardTemplate};
