//! Recognises applications and libraries that elect a leader, acquire a lock or must run as a single
//! instance, using the definitions in `catalog/`. Performs no I/O.
//!
//! `definition`, `controller` and `source_pattern` define the format, `signs` scans manifests,
//! `settings_file` parses configuration files, and `index` derives the locks. Start with [`catalog()`].

mod controller;
mod definition;
mod index;
mod name_templates;
mod settings_file;
mod signs;
mod source_pattern;
#[cfg(test)]
mod tests;

pub use controller::{KnownController, image_repository};
pub use definition::{ChartContainer, ResolvedName, SystemLock};
pub use index::{
    ContainerMatch, SingleInstance, WorkloadName, catalog, external_effects, unknown_effects,
};
pub use settings_file::{flatten_value, for_each_entry};
pub use signs::{SignSet, SignSources};
pub use source_pattern::{Argument, Language, Risk, SourcePattern};
