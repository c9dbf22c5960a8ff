//! The command line, with one module per subcommand. It parses arguments, calls the library and prints
//! results; verdicts are computed elsewhere.
//!
//! Start with `run`.

mod audit;
#[cfg(feature = "operator")]
mod check;
#[cfg(feature = "operator")]
mod cluster_commands;
mod command_line;
mod complete;
mod completions;
#[cfg(feature = "operator")]
mod copy_binary;
mod crds;
#[cfg(feature = "operator")]
mod drill;
mod explain;
mod failure;
#[cfg(feature = "operator")]
mod forget_standby;
#[cfg(feature = "operator")]
mod guard;
mod help;
#[cfg(feature = "operator")]
mod init;
mod input_options;
#[cfg(feature = "operator")]
mod ledger;
#[cfg(feature = "operator")]
mod operator;
mod output;
#[cfg(feature = "operator")]
mod read_error;
#[cfg(feature = "operator")]
mod recover;
#[cfg(test)]
#[cfg(feature = "operator")]
mod reference;
#[cfg(feature = "operator")]
mod reset_counts;
#[cfg(feature = "operator")]
mod revoke;
#[cfg(feature = "operator")]
mod run;
mod shared_flags;
#[cfg(feature = "operator")]
mod starting_apiserver;
#[cfg(feature = "operator")]
mod status;
#[cfg(feature = "operator")]
mod support;
mod target;
#[cfg(feature = "operator")]
mod ui;
#[cfg(feature = "operator")]
mod version;

pub use command_line::run;
