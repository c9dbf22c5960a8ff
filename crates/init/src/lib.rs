//! Generates everything that is needed to fence one workload, for `fencedlock init`.
//!
//! `gather` reads objects from files or a cluster, and `facts` extracts what concerns the workload. Start
//! with [`plan()`], which is pure: it turns those facts and the user's `choices` into the `output`, or into the
//! next question. `controller` handles a workload that elects a leader. `application` handles a lock in its
//! code, which `source` finds; `framework` has the lines to add, and `migrated` adopts a guard that a migration has
//! installed. `command` handles any other workload, with
//! `patch`. The last two use `rbac` and `database`; `tables` and `exceptions` propose the tables and roles.
//! `grants` and `bypasses` write parts of the checklist. `dialect`
//! describes each type of SQL database, and `redis` replaces `database` for keys in Redis.
//!
//! `lock` renders a new declaration. If `find` finds an existing `declaration` instead, `extend` adds to that one, with
//! `yaml_edit`.
//!
//! This crate neither prompts nor prints: the command does that.

mod application;
mod boundary;
mod bypasses;
mod choices;
mod command;
mod controller;
mod database;
mod declaration;
mod dialect;
mod error;
mod exceptions;
mod extend;
mod facts;
mod find;
mod framework;
pub mod gather;
mod grants;
mod jvm_syntax;
mod lock;
mod migrated;
mod missing;
mod output;
mod patch;
pub mod plan;
mod rbac;
mod redis;

pub mod source;
mod tables;
#[cfg(test)]
mod tests;
mod yaml_edit;

pub use choices::{ChoiceError, Choices, DatabaseType, NamespacedName, WorkloadRef, parse_class};
pub use error::InitError;
pub use facts::WorkloadFacts;
pub use missing::missing_flags;
pub use plan::plan;
