//! Confirms a deletion without the cache.

use std::fmt::Debug;

use fencedlock_client::apiserver;
use fencedlock_core::api::{FencedLock, WriteBoundary};
use fencedlock_store::StoreError;
use k8s_openapi::api::core::v1::Namespace;
use kube::{Api, Client, ResourceExt};
use serde::de::DeserializeOwned;

use crate::decide::deletion::LiveObjects;

/// Reads the objects that now have the names of this boundary and of its lock.
pub(crate) async fn live_objects(
    client: &Client,
    seen: &WriteBoundary,
) -> Result<LiveObjects, StoreError> {
    let namespace = seen.namespace().unwrap_or_default();
    let read = async {
        let boundary: Option<WriteBoundary> = get(
            Api::namespaced(client.clone(), &namespace),
            &seen.name_any(),
        )
        .await?;
        let lock_name = &boundary.as_ref().unwrap_or(seen).spec.lock_ref.name;
        let lock: Option<FencedLock> =
            get(Api::namespaced(client.clone(), &namespace), lock_name).await?;
        let lock = lock.filter(|lock| !lock.spec.is_unclassified());
        Ok::<_, kube::Error>(LiveObjects { boundary, lock })
    };

    let error = match read.await {
        Ok(live) => return Ok(live),
        Err(error) => error,
    };

    // The Role of an operator that serves single namespaces is deleted with each of them.
    let is_forbidden = matches!(&error, kube::Error::Api(status) if status.code == 403);
    if is_forbidden && is_namespace_deleted(client, &namespace).await == Some(true) {
        return Ok(LiveObjects::default());
    }

    let cause = apiserver::error_message(&error);
    Err(StoreError::unreachable(format!(
        "the deletion could not be confirmed: {cause}"
    )))
}

/// Unlike `get_opt`, this also accepts the response for a CRD that was deleted.
async fn get<K: Clone + Debug + DeserializeOwned>(
    api: Api<K>,
    name: &str,
) -> kube::Result<Option<K>> {
    match api.get(name).await {
        Err(kube::Error::Api(status)) if status.code == 404 => Ok(None),
        result => result.map(Some),
    }
}

/// Whether the namespace is gone or being deleted. `None` if it cannot be read.
pub(crate) async fn is_namespace_deleted(client: &Client, name: &str) -> Option<bool> {
    let namespace = Api::<Namespace>::all(client.clone())
        .get_metadata_opt(name)
        .await
        .ok()?;
    Some(namespace.is_none_or(|namespace| namespace.metadata.deletion_timestamp.is_some()))
}
