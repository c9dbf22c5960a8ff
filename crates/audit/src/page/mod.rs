//! Renders audit results as a dashboard for on-call engineers: the counts, the problems, then each lock with a
//! timeline of its owners. Start with `render`.
//!
//! All values from objects are escaped; see `html`. Evaluating locks, reading clusters or files, and serving
//! HTTP belong elsewhere.

mod boundaries;
mod counts;
mod document;
mod filter;
mod findings;
mod form;
mod freshness;
mod header;
mod html;
pub mod lock;
mod locks;
mod overview;
mod owners;
mod possible;
mod problems;
mod protection;
mod refusals;
mod timeline;
mod unclassified;
mod view;

pub(crate) use document::login_required;
pub use document::{PageMode, SCRIPT, STYLE, content_security_policy, render as document};
pub use filter::Filter;
pub(crate) use freshness::remaining_validity;
pub(crate) use header::Summary;
pub use html::{isolated, text, utc};
pub(crate) use locks::render;
pub(crate) use unclassified::UnclassifiedLock;

#[cfg(test)]
mod tests;
