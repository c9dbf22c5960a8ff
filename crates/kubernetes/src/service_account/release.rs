//! Opens the fences of deleted boundaries. A fence that no longer moves would stop the controller at its next
//! rollout.

use fencedlock_store::StoreError;
use kube::Client;

use super::{
    context::{AccountGuard, SharedAccountState, live_metadata},
    enrolment::{self, Enrolment},
    role::{FenceRole, RoleError, retry_on_conflict},
};

/// Releases every fence whose WriteBoundary is gone or no longer enrolled, and counts the remaining ones.
pub async fn release_orphans(
    client: &Client,
    shared: &SharedAccountState,
) -> Result<usize, StoreError> {
    let operator = shared.identity(client).await?;
    let mut results = Vec::new();
    // A failure for one account must not leave the others closed.
    for account in enrolment::list(client, &operator.user).await? {
        results.push(retry_on_conflict(|| release_if_orphaned(client, &account)).await);
    }

    results
        .into_iter()
        .map(|is_in_use| is_in_use.map(usize::from))
        .sum()
}

/// Returns whether the fence is still in use.
async fn release_if_orphaned(client: &Client, account: &Enrolment) -> Result<bool, RoleError> {
    let mut role = FenceRole::read(client, account).await?;
    let Some(mut fence) = role.fence().filter(|fence| fence.settings.mode.is_some()) else {
        return Ok(false);
    };

    if fence.boundary.qualified_lock() == account.lock
        && live_metadata(client, &fence.boundary).await?.is_some()
    {
        return Ok(true);
    }

    fence.release();
    role.store(&fence).await?;
    tracing::info!(
        account = account.user(),
        "opened the guard of a ServiceAccount without a WriteBoundary"
    );
    Ok(false)
}

/// Releases the fence of one boundary, unless another boundary controls it by now.
pub(super) async fn release(guard: &AccountGuard) -> Result<(), RoleError> {
    let Some(account) = guard.enrolment().await? else {
        return Ok(());
    };

    let mut role = FenceRole::read(&guard.client, &account).await?;
    let Some(mut fence) = role
        .fence()
        .filter(|fence| fence.boundary.uid == guard.boundary.uid)
    else {
        return Ok(());
    };

    fence.release();
    role.store(&fence).await
}
