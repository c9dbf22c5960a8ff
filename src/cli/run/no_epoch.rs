//! Decides whether `--allow-no-epoch` applies to a lock.

use fencedlock_client::{
    apiserver,
    lease::{error_message, hold::Lock},
};
use fencedlock_core::api::{FencedLock, GuardMode, LockClass, WriteBoundary};
use kube::{Api, Client, ResourceExt, api::ListParams};

/// Succeeds if the lock is efficiency-only or only observes. Reads the specs, because the status is stale
/// while the operator is down.
pub(super) async fn check(client: &Client, lock: &Lock) -> Result<(), String> {
    let declared = Api::<FencedLock>::namespaced(client.clone(), &lock.namespace)
        .get(&lock.name)
        .await;
    let declared = declared
        .map_err(|error| format!("the FencedLock cannot be read: {}", error_message(&error)))?;
    if declared.spec.class == LockClass::EfficiencyOnly {
        return Ok(());
    }

    let api = Api::namespaced(client.clone(), &lock.namespace);
    let boundaries = apiserver::list_all(&api, ListParams::default())
        .await
        .map_err(|error| {
            format!(
                "WriteBoundaries cannot be listed: {}",
                error_message(&error)
            )
        })?;
    only_observes(&declared, &boundaries)
}

/// Succeeds if a guard of the lock observes, and none may still enforce. `all` has the namespace's boundaries.
fn only_observes(lock: &FencedLock, all: &[WriteBoundary]) -> Result<(), String> {
    let boundaries: Vec<_> = all
        .iter()
        .filter(|boundary| boundary.spec.lock_ref.name == lock.name_any())
        .collect();

    if let Some(boundary) = boundaries
        .iter()
        .find(|boundary| boundary.spec.type_.kind().can_refuse && !boundary.spec.observes())
    {
        return Err(format!(
            "WriteBoundary {:?} enforces the lock",
            boundary.name_any()
        ));
    }

    if let Some(name) = lock.spec.write_boundaries.iter().find(|name| {
        !boundaries
            .iter()
            .any(|boundary| boundary.name_any() == **name)
    }) {
        return Err(format!(
            "WriteBoundary {name:?} is missing, and its guard may still enforce"
        ));
    }

    // A guard keeps enforcing until the operator has applied `mode: Observe`.
    if let Some(entry) = lock
        .status
        .iter()
        .flat_map(|status| &status.boundaries)
        .find(|entry| entry.mode == Some(GuardMode::Enforce))
    {
        return Err(format!(
            "the guard of WriteBoundary {:?} may still enforce",
            entry.name
        ));
    }

    if !boundaries.iter().any(|boundary| boundary.spec.observes()) {
        return Err(
            "the lock is CorrectnessCritical and has no WriteBoundary with mode Observe".into(),
        );
    }
    Ok(())
}
