//! The arguments with which a suggested command reaches an object's file or cluster.

use fencedlock_catalog::findings::object::SourceLocation;
use fencedlock_core::util::{command_target::Program, text::shell_quoted};

/// The options that select the cluster of an object, each after a space. Empty for a manifest.
pub(crate) fn cluster_options(place: &SourceLocation) -> String {
    place
        .context
        .as_ref()
        .map_or_default(|target| target.options(Program::Fencedlock))
}

/// Quotes a file path so that it cannot be mistaken for an option. `-` is standard input.
pub fn path(file: &str) -> String {
    shell_quoted(&if file != "-" && file.starts_with('-') {
        format!("./{file}")
    } else {
        file.to_owned()
    })
}
