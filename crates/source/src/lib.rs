//! Finds the places where source code takes a distributed lock. Performs no I/O.
//!
//! [`scan`](scan::scan) matches one file against the patterns of the catalog, and collects its `mentions`
//! of locks. [`resolve()`] then works on the whole `codebase`: it replaces the matches inside the project's `helpers`
//! by their `callers`, and derives each lock's `name` as a `template`. `aspects` finds the annotations that stand
//! for a helper, and `scripts` the calls that run a Lua script. The mentions that remain are `possible` locks.
//! The project's `settings` confirm or dismiss any of these.
//!
//! `sites` describes each result as a `site`, with its `identity`, `expiry`, `faults` and `suppressions`. `fencing` says
//! whether it can be fenced, from its `api` and the `clients` among its imports and `dependencies`. `entries`
//! matches baselines and annotations. `migrations` has their earlier form, which uses a `label`.
//!
//! `files` selects the files, `lexer` finds comments and strings, `syntax` finds arguments and scopes,
//! `function` finds parameters and bodies, and `declarations`, `imports` and `lookup` find the types and values of names.

mod api;
mod aspects;
mod call;
mod callers;
mod clients;
mod codebase;
mod declarations;
mod dependencies;
pub mod entries;
mod expiry;
mod faults;
mod fencing;
pub mod files;
mod function;
mod helpers;
mod identity;
mod imports;
mod label;
mod lexer;
mod lookup;
mod mentions;
mod migrations;
mod name;
mod names;
mod patterns;
mod possible;
pub mod resolve;
pub mod scan;
mod scripts;
mod settings;
mod site;
mod sites;
mod suppressions;
mod syntax;
mod template;
#[cfg(test)]
mod tests;

pub use clients::{ProjectClients, StoreClients};
pub use dependencies::DependencyFile;
pub use dependencies::is_dependency_file;
pub use entries::SiteDeclaration;
pub use fencing::{CONDITIONAL_UPDATE_ADVICE, DRILL_FIRST_ADVICE, Fenceable, GuardedDatabase};
pub use files::{SourceKind, classify};
pub use migrations::CallReference;
pub use patterns::Patterns;
pub use patterns::Wrapper;
pub use possible::{PossibleKind, PossibleLock, PossibleSite};
pub use resolve::resolve;
pub use scan::scan;
pub use scan::{FileScan, is_minified, with_newlines};
pub use site::{LockSite, SourceLocks};
