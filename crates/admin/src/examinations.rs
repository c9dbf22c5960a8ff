//! Asks the operator for an immediate proof of a lock's boundaries, and waits for the results.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use fencedlock_client::apiserver::error_message;
use fencedlock_core::api::{Coverage, DRILL_ANNOTATION, Drill, FencedLock, Reason, WriteBoundary};
use futures::future::join_all;
use k8s_openapi::jiff::Timestamp;
use kube::{
    ResourceExt,
    api::{Patch, PatchParams},
    runtime::wait::await_condition,
};
use serde_json::json;
use tokio::time::timeout;

use super::{
    boundary_result::{ExaminationResult, ExaminedBoundary, skip_reason},
    error::Result,
    lock::{DRAIN_ALLOWANCE, LockHandle},
};

/// Has all testable boundaries of the lock tested concurrently. The results are sorted by name.
pub async fn examine(handle: &LockHandle, lock: &FencedLock) -> Result<Vec<ExaminedBoundary>> {
    let mut boundaries: BTreeMap<_, _> = lock
        .spec
        .write_boundaries
        .iter()
        .map(|name| (name.clone(), None))
        .collect();

    for boundary in handle.list_boundaries().await? {
        boundaries.insert(boundary.name_any(), Some(boundary));
    }

    Ok(join_all(
        boundaries
            .into_iter()
            .map(|(name, boundary)| examine_one(handle, name, boundary)),
    )
    .await)
}

/// Like [`examine`], but repeats the proofs until the verdicts have settled or the timeout has passed.
pub(super) async fn examine_settled(
    handle: &LockHandle,
    lock: &FencedLock,
) -> Result<Vec<ExaminedBoundary>> {
    examine_while(handle, lock, is_settling).await
}

/// Like `examine`, but waits for proofs that a drain delays. Every other problem is reported immediately.
pub async fn examine_drained(
    handle: &LockHandle,
    lock: &FencedLock,
) -> Result<Vec<ExaminedBoundary>> {
    examine_while(handle, lock, is_draining).await
}

/// Repeats [`examine`] while a boundary `is_pending` and its timeout has not passed.
async fn examine_while(
    handle: &LockHandle,
    lock: &FencedLock,
    is_pending: fn(&WriteBoundary) -> bool,
) -> Result<Vec<ExaminedBoundary>> {
    let started_at = Instant::now();
    loop {
        let examined = examine(handle, lock).await?;
        let pending = examined.iter().find_map(|examined| {
            let boundary = examined
                .found
                .as_ref()
                .filter(|boundary| is_pending(boundary))?;
            // Without a result, the status may be from an operator that has stopped.
            let drains =
                is_draining(boundary) && matches!(examined.answer, ExaminationResult::Made(_));
            let allowance = if drains {
                DRAIN_ALLOWANCE
            } else {
                Duration::ZERO
            };
            let allowed = handle.timeout.get() + allowance;
            Some((&examined.name, allowed.checked_sub(started_at.elapsed())?))
        });
        let Some((name, remaining)) = pending else {
            return Ok(examined);
        };

        let has_settled = |boundary: Option<&WriteBoundary>| !boundary.is_some_and(is_pending);
        // Test again, whether or not the wait succeeds.
        drop(
            timeout(
                remaining,
                await_condition(handle.boundaries(), name, has_settled),
            )
            .await,
        );
    }
}

fn is_draining(boundary: &WriteBoundary) -> bool {
    boundary
        .status
        .as_ref()
        .is_some_and(|status| status.reason() == Some(Reason::Draining))
}

/// Whether the operator is expected to fix the boundary's verdict by itself. After a restore it reinstalls
/// altered guards, and proves the guards of other locks in the same store, in no particular order.
fn is_settling(boundary: &WriteBoundary) -> bool {
    boundary
        .status
        .as_ref()
        .is_some_and(|status| match status.reason() {
            Some(Reason::GuardAltered | Reason::Draining) => true,
            Some(Reason::LimitNotAccepted) => status
                .coverage
                .as_ref()
                .is_some_and(Coverage::only_awaits_proofs),
            _ => false,
        })
}

/// Requests a proof of one boundary through its annotation, and waits for the result.
pub(super) async fn examine_one(
    handle: &LockHandle,
    name: String,
    boundary: Option<WriteBoundary>,
) -> ExaminedBoundary {
    let unexamined = |found, reason| ExaminedBoundary {
        name: name.clone(),
        found,
        answer: ExaminationResult::None(reason),
    };
    if let Some(reason) = skip_reason(boundary.as_ref()) {
        return unexamined(boundary, reason);
    }

    // A timestamp is unique to each drill, and is meaningful to a user who reads the annotation.
    let request = Timestamp::now().to_string();
    let previous = boundary
        .as_ref()
        .and_then(WriteBoundary::asked_drill)
        .map(str::to_owned);
    let patch = Patch::Merge(json!({"metadata": {"annotations": {DRILL_ANNOTATION: request}}}));
    if let Err(error) = handle
        .boundaries()
        .patch(&name, &PatchParams::default(), &patch)
        .await
    {
        return unexamined(
            boundary,
            format!("failed to request a proof: {}", error_message(&error)),
        );
    }

    let result =
        |boundary: &WriteBoundary| drill_result(boundary, &request, previous.as_deref()).cloned();
    let is_finished = |boundary: Option<&WriteBoundary>| {
        boundary.is_none_or(|boundary| result(boundary).is_some())
    };

    match timeout(
        handle.timeout.get(),
        await_condition(handle.boundaries(), &name, is_finished),
    )
    .await
    {
        Ok(Ok(found)) => match found.as_ref().and_then(result) {
            Some(drill) => ExaminedBoundary {
                name: name.clone(),
                found,
                answer: ExaminationResult::Made(Box::new(drill)),
            },
            None => unexamined(None, "it was deleted during the proof".into()),
        },
        Ok(Err(error)) => unexamined(
            boundary,
            format!("failed to watch for the operator's result: {error}"),
        ),
        Err(_) => unexamined(
            boundary,
            format!(
                "no result within {}: is the operator running, and does it watch this namespace?",
                handle.timeout
            ),
        ),
    }
}

/// Returns the drill result for `request` or for a later request. A request is later if it is the
/// annotation's current value and differs from `previous`, its value before `request`.
fn drill_result<'a>(
    boundary: &'a WriteBoundary,
    request: &str,
    previous: Option<&str>,
) -> Option<&'a Drill> {
    let drill = boundary.status.as_ref()?.drill.as_ref()?;
    let answered = Some(drill.request.as_str());
    let is_later = answered == boundary.asked_drill() && answered != previous;
    (drill.request == request || is_later).then_some(drill)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The proof for another client's later request also started after this request, so it counts. An
    /// earlier one does not.
    #[test]
    fn only_examinations_started_after_the_request_count() {
        let boundary = |requested: &str, answered: &str| -> WriteBoundary {
            let drill = json!({"request": answered, "beganAt": "2026-12-04T00:00:00Z", "tookMicroseconds": 1});
            serde_json::from_value(json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "WriteBoundary",
                "metadata": {"name": "b", "annotations": {DRILL_ANNOTATION: requested}},
                "spec": {"lockRef": {"name": "a"}, "type": "Postgres"}, "status": {"drill": drill}}))
            .unwrap()
        };
        let cases = [
            ("ours", "ours", true),
            ("ours", "previous", false),
            ("later", "later", true),
            ("later", "previous", false),
            ("previous", "previous", false),
        ];
        for (requested, answered, counts) in cases {
            assert_eq!(
                drill_result(&boundary(requested, answered), "ours", Some("previous")).is_some(),
                counts,
                "{requested} {answered}"
            );
        }
    }
}
