//! Publishes Events about Leases that have no FencedLock.

use std::{sync::Arc, time::Instant};

use fencedlock_catalog::findings::{Severity, leases};
use fencedlock_core::api::LenientLease;
use k8s_openapi::{api::coordination::v1::Lease, jiff::Timestamp};
use kube::Api;

use crate::{
    decide::events::EventDraft, objects::key::ObjectKey, shard::Shard,
    state::watch_health::WatchState,
};

/// Periodically reports Leases that have no FencedLock. Never returns.
pub(crate) async fn report_periodically(shard: Arc<Shard>) {
    let mut rounds = tokio::time::interval(shard.settings.undeclared_round);
    rounds.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);

    loop {
        rounds.tick().await;

        // Until the locks are listed, every Lease appears to be undeclared.
        let watches_run = *shard.caches.watches.locks.borrow() == WatchState::Running
            && *shard.caches.watches.leases.borrow() == WatchState::Running;
        let Some(before) = Instant::now()
            .checked_sub(shard.settings.undeclared_round)
            .filter(|_| watches_run && shard.is_leading())
        else {
            continue;
        };

        let is_followed = |key: &ObjectKey| shard.caches.leases.is_followed(key);
        for key in shard
            .caches
            .unclassified
            .due(Timestamp::now(), before, is_followed)
        {
            match report_lease(&shard, &key).await {
                Ok(()) => shard.caches.unclassified.mark_reported(&key),
                Err(error) => {
                    tracing::warn!(lease = %key, %error, "could not write an Event about a Lease without \
                                                                                          a FencedLock");
                    // Do not retry after a 4xx response, which is expected to recur.
                    if matches!(&error, kube::Error::Api(status) if (400..500).contains(&status.code))
                    {
                        shard.caches.unclassified.mark_reported(&key);
                    }
                }
            }
        }
    }
}

/// Reads one Lease from the API server and publishes its Event.
async fn report_lease(shard: &Shard, key: &ObjectKey) -> kube::Result<()> {
    let (namespace, name) = key.parts();
    let leases: Api<LenientLease> = Api::namespaced(shard.client.clone(), namespace);
    let Some(lease) = leases.get_opt(name).await?.map(Lease::from) else {
        return Ok(());
    };

    let value = serde_json::to_value(&lease).map_err(kube::Error::SerdeError)?;
    let Some(found) = leases::LeaseUse::read(&value, namespace) else {
        return Ok(());
    };

    let finding = leases::unclassified(&found.describe(name));
    let event = EventDraft {
        reason: "UnclassifiedLease",
        warning: finding.severity > Severity::Info,
        note: finding.message,
        began: None,
    };
    shard.writers.events.publish_once(&lease, &event).await
}
