//! Polls the inputs of the bypass audit that the operator may not watch: the objects that own a target, and whether a
//! custom kind has `/scale`. A boundary with neither owner references nor custom kinds sends no request.
//!
//! Start with [`follow`].

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use fencedlock_core::api::KubernetesTarget;
use fencedlock_store::{Change, ChangeCallback, StoreError, recent::RecentReads};
use futures::future::BoxFuture;
use kube::Client;
use parking_lot::Mutex;
use tokio::time::{Instant, sleep};

use super::{
    bypass::{gather, permissions::OwnerObject},
    targets::{self, ResolvedTarget, ResolvedTargets},
};

const PERIOD: Duration = Duration::from_secs(10);
/// The poll pauses this many times as long as its last read took, because each owning object costs requests.
const PAUSE_FACTOR: u32 = 10;

/// The objects that own one boundary's targets. Its proofs, its watch and its poll share them.
#[derive(Default)]
pub struct Owners {
    /// Whether a target had an owner reference since the last poll began.
    has_references: AtomicBool,
    /// The result of the last proof or poll.
    known: Mutex<Vec<OwnerObject>>,
}

impl Owners {
    /// Makes the next poll read the owners.
    pub(super) fn saw_reference(&self) {
        self.has_references.store(true, Ordering::Relaxed);
    }

    /// Stores the owners of the targets, and returns whether they differ from the known ones.
    pub fn record(&self, resolved: &[ResolvedTarget], owners: &[OwnerObject]) -> bool {
        let mut objects = resolved.iter().flat_map(|resolved| &resolved.objects);
        if objects.any(|object| object.owner_references.iter().flatten().next().is_some()) {
            self.saw_reference();
        }
        std::mem::replace(&mut *self.known.lock(), owners.to_vec()) != owners
    }
}

/// Whether each custom kind has `/scale`, by group and plural. All boundaries share these reads.
pub(super) struct ScaleReads(RecentReads<(String, String), bool>);

impl Default for ScaleReads {
    fn default() -> Self {
        Self(RecentReads::new(PERIOD))
    }
}

/// What the poll needs of a boundary.
pub(super) struct PolledBoundary {
    pub(super) client: Client,
    pub(super) namespace: String,
    pub(super) targets: Vec<KubernetesTarget>,
    /// Lists the objects of the targets, as a proof does.
    pub(super) resolve:
        Box<dyn Fn() -> BoxFuture<'static, Result<ResolvedTargets, StoreError>> + Send + Sync>,
    pub(super) scale_reads: Arc<ScaleReads>,
}

/// Reports changes until the future is dropped.
pub(super) async fn follow(
    boundary: PolledBoundary,
    owners: Arc<Owners>,
    on_change: ChangeCallback,
) {
    futures::join!(
        follow_owners(&boundary, &owners, &on_change),
        follow_scale(&boundary, &on_change)
    );
}

async fn follow_owners(boundary: &PolledBoundary, owners: &Owners, on_change: &ChangeCallback) {
    let mut pause = PERIOD;
    let mut was_refused = false;

    loop {
        sleep(pause).await;
        if !owners.has_references.swap(false, Ordering::Relaxed) {
            continue;
        }

        let began = Instant::now();
        // Boxed, to keep the future small for the boundaries that never read owners.
        let result = Box::pin(async {
            let resolved = (boundary.resolve)().await?.resolved;
            let found = gather::owners(&boundary.client, &boundary.namespace, &resolved).await?;
            Ok(owners.record(&resolved, &found))
        })
        .await;

        pause = PERIOD
            .max(began.elapsed() * PAUSE_FACTOR)
            .min(PERIOD * PAUSE_FACTOR);

        let is_refused = matches!(result, Err(StoreError::Refused(_)));
        if result.is_err() {
            owners.saw_reference();
        }
        if std::mem::replace(&mut was_refused, is_refused) != is_refused || result == Ok(true) {
            on_change(Change::Guard);
        }
    }
}

async fn follow_scale(boundary: &PolledBoundary, on_change: &ChangeCallback) {
    let custom = boundary
        .targets
        .iter()
        .filter(|target| targets::is_crd_group(&target.group));
    let mut known: Vec<_> = custom.map(|target| (target, None)).collect();
    let started = Instant::now();
    while !known.is_empty() {
        for (target, had_scale) in &mut known {
            let key = (target.group.clone(), target.resource.clone());
            let read = async {
                targets::kind(&boundary.client, target, "")
                    .await
                    .map(|(_, has_scale)| has_scale)
            };

            // The watch reports a kind that is not served.
            if let Ok(has_scale) = Box::pin(boundary.scale_reads.0.get_ok(key, started, read)).await
                && had_scale.replace(has_scale) == Some(!has_scale)
            {
                on_change(Change::Guard);
            }
        }
        sleep(PERIOD).await;
    }
}
