//! Lists pods.

use fencedlock_core::epoch::Holder;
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

/// Finds a pod that `holder` names more exactly than it names `pod`, such as `web-1` instead of `web`. That one is
/// the owner, whatever its ServiceAccount.
///
/// # Errors
/// Returns the error of the first read that fails.
pub async fn find_longer_named_pod<'a>(
    api: &Api<Pod>,
    holder: &'a Holder,
    pod: &str,
) -> kube::Result<Option<&'a str>> {
    for name in Vec::from_iter(holder.longer_pod_names(pod)) {
        if api.get_metadata_opt(name).await?.is_some() {
            return Ok(Some(name));
        }
    }
    Ok(None)
}
