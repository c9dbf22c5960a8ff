//! Declares the missing standbys of a lock's stores gone, and waits until the operator has forgotten them.

use fencedlock_client::apiserver::RequestError;
use fencedlock_core::api::{FORGET_STANDBY_ANNOTATION, WriteBoundary};
use k8s_openapi::jiff::Timestamp;
use kube::{
    Api, ResourceExt,
    api::{Patch, PatchParams},
    runtime::wait::await_condition,
};
use serde_json::json;

use super::{
    error::{Result, StepError},
    lock::LockHandle,
};

/// A boundary whose store misses standbys.
pub struct MissingStandbys {
    pub boundary: String,

    pub names: Vec<String>,
}

/// Lists the lock's boundaries that have something to forget.
pub async fn find(handle: &LockHandle) -> Result<Vec<MissingStandbys>> {
    handle.get().await?;

    let boundaries = handle.list_boundaries().await?;
    Ok(boundaries.iter().filter_map(missing_standbys).collect())
}

/// The standbys that a boundary's store misses. `None` if there is nothing to forget.
fn missing_standbys(boundary: &WriteBoundary) -> Option<MissingStandbys> {
    let record = boundary
        .status
        .as_ref()
        .and_then(|status| status.replication.as_ref());
    let names: Vec<_> = record
        .iter()
        .flat_map(|record| record.missing_standbys())
        .map(str::to_owned)
        .collect();

    (!names.is_empty()).then(|| MissingStandbys {
        boundary: boundary.name_any(),
        names,
    })
}

/// Has the operator forget the missing standbys of one boundary.
pub async fn forget(handle: &LockHandle, boundary: &str) -> Result<()> {
    let api = Api::<WriteBoundary>::namespaced(handle.client.clone(), &handle.namespace);

    let request = Timestamp::now().to_string();
    let patch =
        Patch::Merge(json!({"metadata": {"annotations": {FORGET_STANDBY_ANNOTATION: request}}}));
    api.patch(boundary, &PatchParams::default(), &patch)
        .await
        .map_err(|error| handle.boundary_error(boundary, RequestError::from(error)))?;

    let is_done = |boundary: Option<&WriteBoundary>| {
        boundary.is_none_or(|boundary| has_forgotten(boundary, &request))
    };

    match tokio::time::timeout(
        handle.timeout.get(),
        await_condition(api, boundary, is_done),
    )
    .await
    {
        Ok(Ok(_)) => Ok(()),
        Ok(Err(error)) => Err(handle.boundary_error(boundary, error)),
        Err(_) => Err(handle.boundary_error(boundary, StepError::NotConfirmed(handle.timeout))),
    }
}

/// Whether the operator has carried out the request.
fn has_forgotten(boundary: &WriteBoundary, request: &String) -> bool {
    let record = boundary
        .status
        .as_ref()
        .and_then(|status| status.replication.as_ref());
    record.is_some_and(|record| record.forget_request.as_ref() == Some(request))
}
