//! Renders, installs and reads the guard, and moves its fence. Start with `template`.

pub(crate) mod abandoned;
pub(crate) mod activate;
pub(crate) mod blockers;
pub(crate) mod checked;
pub(crate) mod context;
pub(crate) mod copy;
pub(crate) mod ddl;
pub(crate) mod definer;
pub(crate) mod for_tests;
pub(crate) mod holds;
pub(crate) mod incarnation;
pub(crate) mod install;
pub(crate) mod installed;
pub(crate) mod keys;
pub(crate) mod migrations;
pub(crate) mod observed;
pub(crate) mod opening;
pub(crate) mod removal;
pub(crate) mod restore;
pub(crate) mod routines;
pub(crate) mod side_effects;
pub(crate) mod template;
mod text;
pub(crate) mod visibility;
