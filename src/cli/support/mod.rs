//! Helpers shared by the subcommands that connect to a cluster or a database.

pub(crate) mod boundary_selector;
pub(crate) mod claim_delivery;
pub(crate) mod cluster;
pub(crate) mod database;
pub(crate) mod fencing_table;
pub(crate) mod fix_script;
pub(crate) mod heartbeats;
pub(crate) mod object_name;
pub(crate) mod prompt;
pub(crate) mod spec_patch;
