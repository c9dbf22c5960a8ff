//! Lists pods.

use futures::future::BoxFuture;
use k8s_openapi::api::core::v1::Pod;
use kube::{Api, api::ListParams};

use super::list_all;

/// Lists all pods that match a field selector.
///
/// The future is boxed so that the large parser of a pod is compiled once, in this crate. An
/// `async fn` would be compiled again in each crate that calls it.
///
/// # Errors
/// Returns the error of the first page that fails.
pub fn list_pods<'a>(api: &'a Api<Pod>, fields: &str) -> BoxFuture<'a, kube::Result<Vec<Pod>>> {
    Box::pin(list_all(api, ListParams::default().fields(fields)))
}
