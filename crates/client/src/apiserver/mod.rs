//! Access to the API server: `connect` builds clients, `watch` follows objects, and `calls` has helpers for using them.

mod calls;
#[cfg(feature = "connect")]
pub mod connect;
#[cfg(feature = "connect")]
pub mod kubeconfig;
#[cfg(feature = "connect")]
mod oidc;
#[cfg(feature = "connect")]
mod pods;
#[cfg(feature = "connect")]
mod proxy;
#[cfg(feature = "connect")]
pub mod transport;
#[cfg(feature = "connect")]
mod watch;

pub use calls::{
    RequestError, WATCH_SECONDS, error_message, is_missing_permission, list_all,
    oldest_supported_version, watch_error_message, watch_error_status,
};
#[cfg(feature = "connect")]
pub use pods::{find_longer_named_pod, list_pods};
#[cfg(feature = "connect")]
pub use watch::{WatchFailure, watch, with_watch_callback};
