//! An index of all boundaries by the targets that they guard, shared by the shards. A boundary whose worker
//! may write another boundary's target subscribes to that target, and is requeued when its guard changes.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    sync::Arc,
    time::Duration,
};

use fencedlock_rules::coverage::{Guard, GuardId};
use parking_lot::Mutex;

use super::interner::Interner;
use crate::{
    objects::{fingerprint::fingerprint, key::ObjectKey},
    queue::Queue,
};

/// Good news (a new or newly proven guard) is delayed by this time for each boundary that depends on the guard.
/// Otherwise n boundaries with one writer role would write n² statuses while they are proven one after another.
const DELAY_PER_SUBSCRIBER: Duration = Duration::from_millis(250);
const MAX_DELAY: Duration = Duration::from_mins(1);

#[derive(Debug, Default)]
pub(crate) struct GuardIndex(Mutex<Inner>);

#[derive(Debug, Default)]
struct Inner {
    published: HashMap<ObjectKey, (Guard, Vec<GuardId>)>,
    by_id: HashMap<GuardId, BTreeMap<ObjectKey, Arc<Guard>>>,
    /// The hashes of the IDs that each boundary depends on. A collision only causes a needless reconcile.
    subscribers: HashMap<ObjectKey, (Queue, Arc<BTreeSet<u64>>)>,
    subscriptions: Interner<BTreeSet<u64>>,
}

impl Inner {
    /// Replaces or removes the entry of a boundary. Returns the hashes of its old and new IDs.
    fn replace(&mut self, key: &ObjectKey, entry: Option<(Guard, Vec<GuardId>)>) -> BTreeSet<u64> {
        let mut changed = BTreeSet::new();

        let previous = self.published.remove(key);
        for id in previous.into_iter().flat_map(|(_, ids)| ids) {
            changed.insert(fingerprint(&id));
            let mut guards = self.by_id.remove(&id).unwrap_or_default();
            guards.remove(key);
            if !guards.is_empty() {
                self.by_id.insert(id, guards);
            }
        }

        if let Some((guard, ids)) = entry {
            let shared = Arc::new(guard.clone());
            for id in &ids {
                changed.insert(fingerprint(id));
                self.by_id
                    .entry(id.clone())
                    .or_default()
                    .insert(key.clone(), Arc::clone(&shared));
            }
            self.published.insert(key.clone(), (guard, ids));
        }

        changed
    }

    fn is_proven(&self, key: &ObjectKey) -> bool {
        self.published
            .get(key)
            .is_some_and(|(guard, _)| guard.is_proven)
    }
}

impl GuardIndex {
    /// The boundaries that have an ID.
    pub(crate) fn get(&self, id: &GuardId) -> Vec<Arc<Guard>> {
        self.0
            .lock()
            .by_id
            .get(id)
            .map_or_else(Vec::new, |guards| guards.values().cloned().collect())
    }

    /// Replaces or removes the entry of a boundary, and requeues the other boundaries that depend on it.
    pub(crate) fn publish(&self, key: &ObjectKey, entry: Option<(Guard, Vec<GuardId>)>) {
        let mut inner = self.0.lock();
        if inner.published.get(key) == entry.as_ref() {
            return;
        }

        let is_good_news = match (inner.published.get(key), &entry) {
            (None, _) => true,
            (Some((before, ids_before)), Some((guard, ids))) => {
                ids_before == ids && before.proven() == *guard
            }
            (Some(_), None) => false,
        };
        let was_known = inner.published.contains_key(key);
        let changed = inner.replace(key, entry);

        let affected: Vec<_> = inner
            .subscribers
            .iter()
            .filter(|(subscriber, (_, ids))| {
                *subscriber != key && changed.iter().any(|id| ids.contains(id))
            })
            .collect();

        // Once all of these boundaries are proven, no further good news is expected, so there is nothing to wait for.
        let is_last_proof = was_known
            && inner.is_proven(key)
            && affected.iter().all(|(key, _)| inner.is_proven(key));
        let steps = if is_last_proof {
            1
        } else {
            u32::try_from(affected.len()).unwrap_or(u32::MAX)
        };
        let delay = if is_good_news {
            DELAY_PER_SUBSCRIBER
        } else {
            Duration::ZERO
        };
        let delay = delay.saturating_mul(steps).min(MAX_DELAY);

        for (subscriber, (queue, _)) in affected {
            queue.push_after(subscriber, delay);
        }
    }

    /// Replaces the IDs that a boundary depends on.
    pub(crate) fn subscribe<'a>(
        &self,
        key: &ObjectKey,
        queue: &Queue,
        ids: impl Iterator<Item = &'a GuardId>,
    ) {
        let mut inner = self.0.lock();
        let ids = inner.subscriptions.intern(ids.map(fingerprint).collect());
        inner.subscribers.insert(key.clone(), (queue.clone(), ids));
    }

    /// Removes the entry and the subscription of a boundary.
    pub(crate) fn remove(&self, key: &ObjectKey) {
        self.publish(key, None);
        self.0.lock().subscribers.remove(key);
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use tokio::time::Instant;
    use tokio_util::sync::CancellationToken;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_new_proof_requeues_subscribers_later_and_a_lost_one_at_once() {
        let spec = serde_json::json!({"lockRef": {"name": "a"}, "type": "External"});
        let spec = serde_json::from_value(spec).unwrap();
        let (index, queue, id) = (
            GuardIndex::default(),
            Queue::default(),
            GuardId::trigger("t"),
        );
        let publish = |is_proven| {
            index.publish(
                &ObjectKey::new("n", "a"),
                Some((Guard::new("n", "a", &spec, is_proven), vec![id.clone()])),
            );
        };
        publish(false);
        index.subscribe(&ObjectKey::new("n", "b"), &queue, [&id].into_iter());
        for (is_proven, delay) in [(true, DELAY_PER_SUBSCRIBER), (false, Duration::ZERO)] {
            let (started, stop, waited) =
                (Instant::now(), CancellationToken::new(), Cell::new(None));
            publish(is_proven);
            let reconcile = async |_| {
                waited.set(Some(started.elapsed()));
                stop.cancel();
                None
            };
            tokio::time::timeout(MAX_DELAY, queue.run(1, &stop, reconcile))
                .await
                .unwrap();
            assert_eq!(waited.get(), Some(delay));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_last_proof_of_a_group_is_not_delayed_by_its_size() {
        let spec = serde_json::json!({"lockRef": {"name": "a"}, "type": "External"});
        let spec = serde_json::from_value(spec).unwrap();
        let names = ["a", "b", "c", "d", "e"];
        for (proofs, delay) in [(4, DELAY_PER_SUBSCRIBER * 4), (5, DELAY_PER_SUBSCRIBER)] {
            let (index, queue, ids) = (
                GuardIndex::default(),
                Queue::default(),
                names.map(GuardId::trigger),
            );
            let publish = |name, is_proven| {
                let entry = (
                    Guard::new("n", name, &spec, is_proven),
                    vec![GuardId::trigger(name)],
                );
                index.publish(&ObjectKey::new("n", name), Some(entry));
            };
            for name in names {
                publish(name, false);
            }
            for name in names {
                index.subscribe(&ObjectKey::new("n", name), &queue, ids.iter());
            }
            for name in &names[..proofs] {
                publish(name, true);
            }
            let (started, stop, waited) =
                (Instant::now(), CancellationToken::new(), Cell::new(None));
            let reconcile = async |_| {
                waited.set(waited.get().or_else(|| Some(started.elapsed())));
                stop.cancel();
                None
            };
            tokio::time::timeout(MAX_DELAY, queue.run(1, &stop, reconcile))
                .await
                .unwrap();
            assert_eq!(waited.get(), Some(delay), "{proofs} proofs");
        }
    }
}
