//! Keeps `status.replication` of each boundary between a backend's reading and the status write. The status is the
//! lasting memory. This copy also outlasts a boundary that is recreated.

use std::{
    collections::HashMap,
    time::{Duration, Instant},
};

use fencedlock_core::api::{ReplicationStatus, WriteBoundary};
use fencedlock_store::Replication;
use k8s_openapi::jiff::Timestamp;
use parking_lot::Mutex;

use crate::{
    decide::{
        events::EventDraft,
        failover::{self, LockFacts, Progress, Recoverer},
        migrations,
    },
    objects::key::{ObjectKey, key_of},
};

/// How long the evidence of a deleted boundary waits for a successor of the same name.
const RETENTION: Duration = Duration::from_hours(24);
/// The bound of the readings that await a status write.
const MAX_UNWRITTEN: usize = 32;

/// What this process knows about each boundary's standbys and promotions.
#[derive(Default)]
pub(crate) struct Failovers(Mutex<HashMap<ObjectKey, Box<Memory>>>);

struct Memory {
    uid: Option<String>,
    known: ReplicationStatus,
    /// The value in the status.
    recorded: Option<ReplicationStatus>,
    /// The readings that changed `known` since the last status write. They are applied again if another replica
    /// writes first.
    unwritten: Vec<Replication>,
    /// The Events for the changes since the last status write that no reading caused.
    events: Vec<EventDraft>,
    /// The last reading that was applied.
    latest: Option<Replication>,
    /// The time of that reading.
    read_until: Instant,
    lock: LockFacts,
    progress: Progress,
    deleted_at: Option<Instant>,
}

impl Memory {
    fn new(boundary: &WriteBoundary, predecessor: Option<Box<Self>>) -> Self {
        let evidence = predecessor
            .map(|memory| memory.known)
            .filter(failover::has_evidence);
        let known = evidence.map_or_else(
            || migrations::replication_from_verdict(boundary),
            |known| ReplicationStatus {
                forget_request: failover::forget_request(boundary),
                ..known
            },
        );

        Self {
            uid: boundary.metadata.uid.clone(),
            known,
            recorded: None,
            unwritten: Vec::new(),
            events: Vec::new(),
            latest: None,
            read_until: Instant::now(),
            lock: LockFacts::default(),
            progress: Progress::default(),
            deleted_at: None,
        }
    }

    /// Continues from a value that another process wrote.
    fn adopt(&mut self, recorded: Option<&ReplicationStatus>) {
        if let Some(recorded) = recorded {
            // Readings that were not applied yet may precede the promotion too. The next poll repeats a current one.
            if self.known.server.is_some() && self.known.server != recorded.server {
                self.read_until = Instant::now();
            }

            self.known = recorded.clone();
            self.events.clear();

            // A reading of the former primary is older than the promotion that the other process has seen.
            let former = self.recorded.as_ref().map(|before| &before.server);
            let former = former
                .filter(|former| **former != recorded.server)
                .and_then(Option::as_ref);
            self.unwritten
                .retain(|reading| Some(&reading.server) != former);

            for reading in self.unwritten.clone() {
                self.observe(&reading);
            }
        }

        // Without standbys, a status has this field only until another process has finished the recovery.
        if recorded.is_none() && self.recorded.as_ref() == Some(&self.known) {
            self.known.recovery = None;
        }

        self.recorded = recorded.cloned();
    }

    fn observe(&mut self, reading: &Replication) {
        failover::observe(&mut self.known, reading, &self.lock, Timestamp::now());
    }

    fn recoverer(&self) -> Option<Recoverer> {
        failover::recoverer(&self.known, &self.lock, self.progress)
    }
}

impl Failovers {
    /// Follows a boundary's status and its lock. Later readings of its store count.
    pub(crate) fn follow(&self, boundary: &WriteBoundary, lock: LockFacts) {
        let mut all = self.0.lock();
        let key = key_of(boundary);
        let previous = all.remove(&key);
        let kind = boundary.spec.type_.kind();
        if !kind.has_standbys && !kind.guards_tables {
            return;
        }

        let mut memory = match previous {
            Some(memory) if memory.uid == boundary.metadata.uid => memory,
            predecessor => Box::new(Memory::new(boundary, predecessor)),
        };

        memory.lock = lock;
        memory.deleted_at = None;

        let recorded = boundary
            .status
            .as_ref()
            .and_then(|status| status.replication.as_ref());
        if recorded != memory.recorded.as_ref() {
            memory.adopt(recorded);
        }

        if !kind.has_standbys {
            migrations::forget_standbys(&mut memory.known);
        }

        if recorded == Some(&memory.known) {
            memory.unwritten.clear();
        }
        all.insert(key, memory);
    }

    /// Applies the changes that do not come from a reading of the store. Returns who has to recover the lock, if that
    /// is still necessary.
    pub(crate) fn settle(&self, boundary: &WriteBoundary, progress: Progress) -> Option<Recoverer> {
        let mut all = self.0.lock();
        let memory = all.get_mut(&key_of(boundary))?;
        memory.progress = progress;

        let events = failover::settle(
            &mut memory.known,
            boundary,
            (&memory.lock, progress),
            memory.latest.as_ref(),
            Timestamp::now(),
        );

        memory.events.extend(events);
        memory.recoverer()
    }

    /// Applies the readings after the last one. Returns what is known, and who has to recover the lock. `None` before
    /// [`Self::follow`].
    pub(crate) fn update(
        &self,
        key: &ObjectKey,
        readings_after: impl FnOnce(Instant) -> Vec<(Instant, Replication)>,
    ) -> Option<(ReplicationStatus, Option<Recoverer>)> {
        let mut all = self.0.lock();
        let memory = all.get_mut(key)?;

        for (at, reading) in readings_after(memory.read_until) {
            let before = memory.known.clone();
            memory.observe(&reading);
            memory.latest = Some(reading.clone());
            memory.read_until = at;

            if memory.known != before {
                if memory.unwritten.len() == MAX_UNWRITTEN {
                    memory.unwritten.remove(0);
                }
                memory.unwritten.push(reading);
            }
        }

        Some((memory.known.clone(), memory.recoverer()))
    }

    /// Removes the Events that a status write has made due.
    pub(crate) fn take_events(&self, key: &ObjectKey) -> Vec<EventDraft> {
        let mut all = self.0.lock();
        all.get_mut(key)
            .map_or_default(|memory| std::mem::take(&mut memory.events))
    }

    /// What is known, without new readings.
    pub(crate) fn get(&self, key: &ObjectKey) -> Option<ReplicationStatus> {
        self.0.lock().get(key).map(|memory| memory.known.clone())
    }

    /// Records that a fence that the workers move has fallen from epoch `from`.
    pub(crate) fn fence_rolled_back(&self, key: &ObjectKey, from: u64) {
        if let Some(memory) = self.0.lock().get_mut(key) {
            failover::fence_rolled_back(&mut memory.known, &memory.lock, from);
        }
    }

    /// Records the value that this process has written.
    pub(crate) fn mark_written(&self, key: &ObjectKey, stored: Option<ReplicationStatus>) {
        if let Some(memory) = self.0.lock().get_mut(key) {
            if stored.as_ref() == Some(&memory.known) {
                memory.unwritten.clear();
            }
            memory.recorded = stored;
        }
    }

    /// Keeps only the evidence of a deleted boundary.
    pub(crate) fn deleted(&self, key: &ObjectKey) {
        let mut all = self.0.lock();
        let Some(mut memory) = all
            .remove(key)
            .filter(|memory| failover::has_evidence(&memory.known))
        else {
            return;
        };

        memory.deleted_at = Some(Instant::now());
        all.retain(|_, other| other.deleted_at.is_none_or(|at| at.elapsed() < RETENTION));
        all.insert(key.clone(), memory);
    }
}

#[cfg(test)]
mod tests {
    use fencedlock_core::api::BoundaryType;
    use serde_json::{Value, json};

    use super::*;
    use crate::decide::{
        changes::boundary_needs_write,
        failover::tests::{LOCK, boundary, reading, summary},
    };

    /// An operator process.
    #[derive(Default)]
    struct Replica(Failovers);

    impl Replica {
        fn read(&self, object: &WriteBoundary, text: &str) -> &Self {
            self.0.follow(object, LOCK);
            self.0
                .update(&key_of(object), |_| vec![(Instant::now(), reading(text))]);
            self
        }

        /// Writes the status if necessary. Returns whether it did, and what is known.
        fn reconcile(&self, object: &mut WriteBoundary) -> (bool, String) {
            let key = key_of(object);
            self.0.follow(object, LOCK);
            let next = self.0.get(&key);
            let mut status = object.status.get_or_insert_default().clone();
            status.replication.clone_from(&next);

            let writes = boundary_needs_write(object, &status);
            if writes {
                object.status = Some(status);
                self.0.mark_written(&key, next.clone());
            }
            (writes, summary(&next.unwrap()))
        }
    }

    fn object() -> WriteBoundary {
        boundary(None, &Value::Null)
    }

    #[test]
    fn evidence_outlasts_the_process_and_is_written_once() {
        let (mut object, first, second) = (object(), Replica::default(), Replica::default());
        assert_eq!(
            first.read(&object, "p sync").reconcile(&mut object),
            (false, String::new())
        );
        assert_eq!(
            first.read(&object, "p async a").reconcile(&mut object),
            (true, "a:AtRisk".into())
        );
        assert_eq!(
            second.read(&object, "p sync").reconcile(&mut object),
            (true, "a:Missing".into())
        );
        for replica in [first, second] {
            assert_eq!(
                replica.read(&object, "p sync").reconcile(&mut object),
                (false, "a:Missing".into())
            );
        }
    }

    #[test]
    fn a_replica_that_writes_second_adds_its_readings_but_undoes_no_promotion() {
        let (mut object, first, second) = (object(), Replica::default(), Replica::default());
        second.read(&object, "p async b");
        first.read(&object, "p async a").reconcile(&mut object);
        assert_eq!(
            second.reconcile(&mut object),
            (true, "a:Missing b:AtRisk".into())
        );

        second.read(&object, "p async a b");
        first.read(&object, "a async b").reconcile(&mut object);
        assert_eq!(
            second.reconcile(&mut object),
            (false, "b:AtRisk recover".into())
        );
    }

    #[test]
    fn a_reading_from_before_a_promotion_that_another_replica_recorded_is_dropped() {
        let (mut object, first, second) = (object(), Replica::default(), Replica::default());
        first.read(&object, "p sync a").reconcile(&mut object);
        second.read(&object, "p sync a");
        let early = Instant::now();
        assert_eq!(
            first.read(&object, "a sync").reconcile(&mut object),
            (true, String::new())
        );

        second.0.follow(&object, LOCK);
        let late_reading =
            |after| Vec::from_iter((early > after).then(|| (early, reading("p sync a"))));
        second.0.update(&key_of(&object), late_reading);
        assert_eq!(second.reconcile(&mut object), (false, String::new()));
    }

    #[test]
    fn two_replicas_that_see_one_loss_void_the_claims_once() {
        let (mut object, first, second) = (object(), Replica::default(), Replica::default());
        object.spec.type_ = BoundaryType::Postgres;
        let key = key_of(&object);
        let floor = |replica: &Replica| {
            replica
                .0
                .get(&key)
                .unwrap()
                .recovery
                .unwrap()
                .continues_above
                .unwrap()
        };

        first.reconcile(&mut object);
        first.0.fence_rolled_back(&key, 9);
        first.reconcile(&mut object);
        second.reconcile(&mut object);
        second.0.fence_rolled_back(&key, 9);
        assert_eq!(floor(&second), floor(&first));

        // A further loss may have taken the epochs above that floor with it.
        first.0.fence_rolled_back(&key, floor(&first));
        assert!(floor(&first) > floor(&second));

        // The other replica has finished the recovery.
        object.status.as_mut().unwrap().replication = None;
        assert_eq!(second.reconcile(&mut object), (false, String::new()));
    }

    #[test]
    fn the_stored_standbys_of_a_sql_database_are_dropped() {
        let stored = json!({"replication": {"standbys": [{"name": "a", "state": "Missing"}], "recovery": {"cause": "c"}}});
        let mut object = boundary(None, &stored);
        object.spec.type_ = BoundaryType::Postgres;

        assert_eq!(
            Replica::default().reconcile(&mut object),
            (true, "recover".into())
        );
    }

    #[test]
    fn evidence_outlasts_a_recreated_boundary() {
        let (mut object, replica) = (object(), Replica::default());
        replica.read(&object, "p async a").read(&object, "p sync");
        assert_eq!(replica.reconcile(&mut object), (true, "a:Missing".into()));
        assert_eq!(
            replica.read(&object, "p sync").reconcile(&mut object),
            (false, "a:Missing".into())
        );

        replica.0.deleted(&key_of(&object));
        object.metadata.uid = Some("another".into());
        object.status = None;
        assert_eq!(replica.reconcile(&mut object), (true, "a:Missing".into()));
    }
}
