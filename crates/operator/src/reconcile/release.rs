//! Opens the guards of deleted ServiceAccount boundaries (docs/development/design.md, Recovery). There are no finalizers,
//! so the backend compares its fences with the boundaries that exist.

use std::{sync::Arc, time::Duration};

use backon::{BackoffBuilder, ExponentialBuilder};
use fencedlock_store::Backends;
use tokio::{
    sync::{Notify, watch},
    time::timeout,
};

use crate::state::background::with_timeout;

/// The interval between checks while any guard is in use, and the timeout of a check.
const INTERVAL: Duration = Duration::from_secs(30);
const BACKOFF: ExponentialBuilder = ExponentialBuilder::new()
    .with_max_delay(INTERVAL)
    .without_max_times();

/// Checks at start-up, on becoming the leader, and whenever `deletions` is notified.
pub(crate) async fn run(
    backends: Arc<dyn Backends>,
    deletions: Arc<Notify>,
    mut is_leader: watch::Receiver<bool>,
) {
    let mut backoff = BACKOFF.build();
    let mut was_notified = false;

    while is_leader.wait_for(|is_leader| *is_leader).await.is_ok() {
        let delay = match with_timeout(INTERVAL, backends.release_orphans()).await {
            Ok(in_use) => {
                backoff = BACKOFF.build();
                // An activation that was running during the deletion may still create its fence.
                if in_use > 0 || was_notified {
                    INTERVAL
                } else {
                    Duration::MAX
                }
            }
            Err(failure) => {
                tracing::warn!(
                    error = failure.cause,
                    "could not open the guards of deleted boundaries"
                );
                backoff.next().unwrap_or(INTERVAL)
            }
        };

        was_notified = tokio::select! {
            notified = timeout(delay, deletions.notified()) => notified.is_ok(),
            Ok(()) = is_leader.changed() => true,
        };
    }
}
