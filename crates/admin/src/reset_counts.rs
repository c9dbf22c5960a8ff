//! Has the operator leave the writes that were counted so far out of `status.observed`, and waits for the result.

use fencedlock_client::apiserver::RequestError;
use fencedlock_core::api::WriteBoundary;
use fencedlock_rules::observe::counts_reset::{COUNTS_RESET_ANNOTATION, CountsReset};
use kube::{
    ResourceExt,
    api::{Patch, PatchParams},
};
use serde_json::json;

use super::{
    boundary_result::ExaminationResult,
    error::{Result, StepError},
    examinations::examine_one,
    lock::LockHandle,
};

/// Lists the lock's boundaries that count writes in mode Observe.
pub async fn find(handle: &LockHandle) -> Result<Vec<WriteBoundary>> {
    handle.get().await?;
    let counts =
        |boundary: &WriteBoundary| boundary.spec.observes() && boundary.spec.sql_tables().is_some();
    Ok(handle
        .list_boundaries()
        .await?
        .into_iter()
        .filter(counts)
        .collect())
}

/// Resets the counts of one boundary. Returns the number of writes that were discarded.
pub async fn reset(handle: &LockHandle, boundary: WriteBoundary) -> Result<u64> {
    let name = boundary.name_any();
    // The status may lack the writes of the last minute.
    let counted = examined(handle, boundary).await?;

    let reset = CountsReset::after_drill(&counted)
        .ok_or_else(|| handle.boundary_error(&name, StepError::CountsUnreadable))?;

    let patch = Patch::Merge(
        json!({"metadata": {"annotations": {COUNTS_RESET_ANNOTATION: reset.to_string()}}}),
    );
    let patched = handle
        .boundaries()
        .patch(&name, &PatchParams::default(), &patch)
        .await;
    let patched =
        patched.map_err(|error| handle.boundary_error(&name, RequestError::from(error)))?;

    examined(handle, patched).await?;
    Ok(counted
        .status
        .and_then(|status| status.observed?.would_refuse)
        .unwrap_or_default())
}

/// Returns the boundary after a new proof.
async fn examined(handle: &LockHandle, boundary: WriteBoundary) -> Result<WriteBoundary> {
    let result = Box::pin(examine_one(handle, boundary.name_any(), Some(boundary))).await;
    let cause = match (result.answer, result.found) {
        (ExaminationResult::None(cause), _) => StepError::NoProof(cause),
        (_, Some(boundary)) => return Ok(boundary),
        (_, None) => StepError::BoundaryDeleted,
    };
    Err(handle.boundary_error(&result.name, cause))
}
