//! Checks what users declare, without any evidence from a store. Start with [`schema`].

pub mod acceptance;
mod field_path;
mod patterns;
pub mod placeholders;
pub mod schema;
pub mod spec_changes;
pub mod typos;
