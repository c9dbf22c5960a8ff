//! The server behind `fencedlock ui`: a live, read-only page of a cluster's locks for one local user.
//!
//! `cache` holds the cluster's objects and audits them, `freshness` decides whether they are current,
//! `auth` and `peer` authenticate requests, and `server` serves HTTP. Rendering is in [`crate::page`].

mod auth;
mod cache;
mod freshness;
mod peer;
mod server;

pub use auth::Authenticator;
pub use cache::{ClusterCache, READ_TIMEOUT};
pub use server::UiServer;
