//! Renders audit results as HTML for on-call engineers: problems first, then each lock with a timeline of its
//! owners. Start with [`render`].
//!
//! All values from objects are escaped; see `html`. Evaluating locks, reading clusters or files, and serving
//! HTTP belong elsewhere.

mod document;
pub mod drill;
mod filter;
mod findings;
mod form;
mod html;
pub mod lock;
mod locks;
mod overview;
mod owners;
mod possible;
mod problems;
mod timeline;

pub(crate) use document::login_required;
pub use document::{PageMode, SCRIPT, STYLE, content_security_policy};
pub use filter::Filter;
pub use locks::render;

#[cfg(test)]
mod tests;
