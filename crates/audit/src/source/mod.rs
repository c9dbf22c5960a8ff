//! Finds the places where source code takes a distributed lock. Performs no I/O.
//!
//! [`scan`](scan::scan) matches one file against the patterns in `systems/catalog/`. [`resolve()`] then works
//! on the whole `codebase`: it replaces the matches inside the project's `helpers` by their `callers`, and
//! derives each lock's `name` as a `template`. `aspects` finds the annotations that stand for a helper.
//!
//! `files` selects the files, `lexer` finds comments and strings, `syntax` finds arguments and scopes,
//! `function` finds parameters and bodies, and `declarations` finds the types and values of names. `site`
//! describes the result, `label` identifies it in baselines, and `advice` says how to fence it.

mod advice;
mod aspects;
mod callers;
mod codebase;
mod declarations;
pub mod files;
mod function;
mod helpers;
mod label;
mod lexer;
mod name;
mod names;
mod patterns;
pub mod resolve;
pub mod scan;
mod site;
mod syntax;
mod template;
#[cfg(test)]
mod tests;

pub use advice::StoreClients;
pub(crate) use advice::is_dependency_file;
pub(crate) use files::kind_of;
pub use files::{SourceKind, classify};
pub use patterns::Patterns;
pub(crate) use patterns::Wrapper;
pub use resolve::resolve;
pub use scan::scan;
pub(crate) use scan::{FileScan, decode, is_minified};
pub use site::{CallReference, LockSite, SiteDeclaration};
