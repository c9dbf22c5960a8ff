//! Describes each type of boundary, so that other code asks for a capability instead of a type's name.
//!
//! Start with [`BoundaryTraits`] for what a type can do, and the methods in `spec.rs` for what one boundary
//! declares. A capability that only one type has is a function in that type's file, such as [`needs_password_hash`].
//! A new type needs a file here and its entries in `registration`. The description is pure, because the offline
//! audit uses it without any store's crate.

mod external;
mod kubernetes;
mod lock;
mod mysql;
mod postgres;
mod redis;
mod registration;
mod section;
mod service_account;
mod spec;
mod sql;
mod traits;

pub use kubernetes::{needs_restart_drain, qualified_resource};
pub use postgres::{DATABASE_EPOCHS_REMEDY, accepts_tokens};
pub use redis::needs_password_hash;
pub use section::ExclusiveTarget;
pub use service_account::fences_account;
pub use spec::{PodIdentity, is_built_in};
pub use traits::{AfterDeletion, BoundaryTraits, GuardNames, ObserveBehaviour, OrphanMessages};
