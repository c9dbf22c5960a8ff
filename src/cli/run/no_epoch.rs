//! Decides whether `--allow-no-epoch` applies to a lock, and for how long.

use std::time::Duration;

use fencedlock_client::{
    apiserver,
    lease::{
        error_message,
        hold::Lock,
        view::{BoundaryView, LockView, OpenEnum},
    },
};
use fencedlock_core::api::LockClass;
use kube::{Api, Client, ResourceExt, api::ListParams};

/// The reason why a command may not run without an epoch.
#[derive(Debug, thiserror::Error)]
pub(super) enum EpochRequired {
    #[error("the FencedLock cannot be read: {}", error_message(.0))]
    LockUnreadable(Box<kube::Error>),
    #[error("WriteBoundaries cannot be listed: {}", error_message(.0))]
    BoundariesUnreadable(Box<kube::Error>),
    #[error("WriteBoundary {0:?} enforces the lock")]
    Enforced(String),
    #[error("WriteBoundary {0:?} is missing, and its guard may still enforce")]
    BoundaryMissing(String),
    #[error("the guard of WriteBoundary {0:?} may still enforce")]
    StillEnforced(String),
    #[error("the lock is CorrectnessCritical and has no WriteBoundary with mode Observe")]
    NothingObserves,
}

/// Succeeds if the lock is efficiency-only or only observes. Reads the specs, because the status is stale
/// while the operator is down.
pub(super) async fn check(client: &Client, lock: &Lock) -> Result<(), EpochRequired> {
    let declared = Api::<LockView>::namespaced(client.clone(), &lock.namespace)
        .get(&lock.name)
        .await
        .map_err(|error| EpochRequired::LockUnreadable(error.into()))?;
    if declared.spec.class == Some(OpenEnum::Known(LockClass::EfficiencyOnly)) {
        return Ok(());
    }

    let api = Api::namespaced(client.clone(), &lock.namespace);
    let boundaries = apiserver::list_all(&api, ListParams::default())
        .await
        .map_err(|error| EpochRequired::BoundariesUnreadable(error.into()))?;
    only_observes(&declared, &boundaries)
}

/// Repeats [`check`] until a boundary enforces the lock, and returns that reason. Its guard would refuse a command
/// without a claim, or admit it unfenced. Other failures of the check show no such guard, so the command continues.
pub(super) async fn until_enforced(client: &Client, lock: &Lock, period: Duration) -> String {
    loop {
        tokio::time::sleep(period).await;
        let checked = tokio::time::timeout(lock.timing.deadline(), check(client, lock)).await;
        if let Ok(Err(reason @ EpochRequired::Enforced(_))) = checked {
            return format!("{reason} now, and the command has no epoch");
        }
    }
}

/// Succeeds if a guard of the lock observes, and none may still enforce. `all` has the namespace's boundaries.
fn only_observes(lock: &LockView, all: &[BoundaryView]) -> Result<(), EpochRequired> {
    let boundaries: Vec<_> = all
        .iter()
        .filter(|boundary| boundary.lock_name() == lock.name_any())
        .collect();

    if let Some(boundary) = boundaries.iter().find(|boundary| boundary.may_enforce()) {
        return Err(EpochRequired::Enforced(boundary.name_any()));
    }

    if let Some(name) = lock.spec.write_boundaries.iter().find(|name| {
        !boundaries
            .iter()
            .any(|boundary| boundary.name_any() == **name)
    }) {
        return Err(EpochRequired::BoundaryMissing(name.clone()));
    }

    // A guard keeps enforcing until the operator has applied `mode: Observe`.
    if let Some(entry) = lock.boundaries().iter().find(|entry| entry.may_enforce()) {
        return Err(EpochRequired::StillEnforced(entry.name.clone()));
    }

    if !boundaries.iter().any(|boundary| boundary.observes()) {
        return Err(EpochRequired::NothingObserves);
    }
    Ok(())
}
