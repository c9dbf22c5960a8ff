//! Tracks the Leases and pods that locks follow (subscribe to), and their latest state. Events for all other
//! objects are dropped, so that memory and work scale with the number of locks and not with the cluster.
//!
//! Start with [`Followed`]. This module makes no API requests.

use std::{
    collections::{BTreeSet, HashMap},
    time::{Duration, Instant},
};

use fencedlock_core::epoch::{
    pod::PodView,
    term::{LeaseView, precedes},
};
use k8s_openapi::jiff::Timestamp;
use litemap::LiteMap;
use parking_lot::Mutex;

use crate::objects::{fingerprint::fingerprint, key::ObjectKey};

/// The state of an object that locks can follow.
pub(crate) trait Followable: Clone {
    /// A compact record of the state that a reconcile used.
    type Baseline;
    fn to_baseline(&self) -> Self::Baseline;
    /// Whether `self` is an older version of the same object as `known`.
    fn is_older_than(&self, known: &Self) -> bool;
    /// Whether the change from `used` to `self` could alter the result of a reconcile.
    fn changed_since(&self, used: &Self::Baseline) -> bool;
    /// The time after which the state expires unless renewed, or `None` if it never does. It is only
    /// reported: no epoch or grant depends on it.
    fn lifetime(&self) -> Option<Duration> {
        None
    }
    /// Whether `self` starts the lifetime again. Reading the same state twice does not.
    fn renews(&self, _known: &Self) -> bool {
        true
    }
}

/// How long a state may be expired before its followers report it. Candidates take over within this time, so
/// an ordinary failover causes no additional status write.
const LAPSE_MARGIN: Duration = Duration::from_secs(5);

/// Whether an object's followers know that it has lapsed: it expired more than [`LAPSE_MARGIN`] ago.
#[derive(Clone, Copy, PartialEq, Eq)]
enum LapseNotice {
    NotGiven,
    /// They were woken for the lapse.
    Given,
    /// A follower's status reports a lapse, so the next renewal must wake it.
    Published,
}

struct Entry<T: Followable> {
    /// The locks that follow the object, each with the baseline from its last reconcile.
    followers: LiteMap<ObjectKey, Option<Lookup<T::Baseline>>>,
    /// The latest state, or `None` if it is unknown.
    latest: Option<Lookup<T>>,
    /// Whether the current relist has returned this object.
    listed: bool,
    /// The number of watch events, used to detect one that arrives during an uncached read.
    events: u64,
    /// When this process saw the last renewal.
    renewed_at: Instant,
    /// Whether the expiry of the latest state was already counted.
    is_expiry_counted: bool,
    lapse_notice: LapseNotice,
}

impl<T: Followable> Entry<T> {
    /// Creates an entry without followers, whose state is unknown.
    fn new() -> Self {
        Self {
            // Nearly every object has one follower, and the default capacity is four.
            followers: LiteMap::with_capacity(1),
            latest: None,
            listed: true,
            events: 0,
            renewed_at: Instant::now(),
            is_expiry_counted: false,
            lapse_notice: LapseNotice::NotGiven,
        }
    }

    /// Whether the latest state could alter the result of a reconcile that used `used`.
    fn needs_reconcile(&self, used: Option<&Lookup<T::Baseline>>) -> bool {
        match (&self.latest, used) {
            (Some(Lookup::Found(latest)), Some(Lookup::Found(used))) => latest.changed_since(used),
            (Some(Lookup::Missing), Some(Lookup::Missing)) => false,
            _ => true,
        }
    }

    fn expires_at(&self) -> Option<Instant> {
        let Some(Lookup::Found(state)) = &self.latest else {
            return None;
        };
        self.renewed_at.checked_add(state.lifetime()?)
    }

    /// Whether the latest state expired more than `margin` ago.
    fn is_expired(&self, margin: Duration, now: Instant) -> bool {
        self.expires_at()
            .is_some_and(|at| now.duration_since(at) > margin)
    }

    /// Returns `true` the first time that the latest state is found expired.
    fn take_new_expiry(&mut self, now: Instant) -> bool {
        self.is_expired(Duration::ZERO, now)
            && !std::mem::replace(&mut self.is_expiry_counted, true)
    }

    /// Replaces the latest state. Returns whether the previous one had expired without being counted.
    fn replace(&mut self, latest: Lookup<T>) -> bool {
        let now = Instant::now();
        let had_expired = self.take_new_expiry(now);

        let is_repeated = match (&latest, &self.latest) {
            (Lookup::Found(new), Some(Lookup::Found(known))) => !new.renews(known),
            _ => false,
        };
        if !is_repeated {
            self.renewed_at = now;
            self.is_expiry_counted = false;

            let notice = std::mem::replace(&mut self.lapse_notice, LapseNotice::NotGiven);
            if notice == LapseNotice::Published {
                self.followers.iter_mut().for_each(|(_, used)| *used = None);
            }
        }

        self.latest = Some(latest);
        had_expired
    }

    /// Records the state that a reconcile of `lock` has used. Later states are compared with it.
    fn set_baseline(&mut self, lock: &ObjectKey, seen: &Lookup<T>, baseline: impl FnOnce(&T) -> T) {
        let used = match seen {
            Lookup::Found(state) => Lookup::Found(baseline(state).to_baseline()),
            Lookup::Missing => Lookup::Missing,
        };
        if let Some(follower) = self.followers.get_mut(lock) {
            *follower = Some(used);
        }
    }

    /// The followers that the latest state requires to be reconciled.
    fn wake(&self) -> Vec<ObjectKey> {
        self.followers
            .iter()
            .filter(|(_, used)| self.needs_reconcile(used.as_ref()))
            .map(|(lock, _)| lock.clone())
            .collect()
    }
}

/// The result of an object lookup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Lookup<T> {
    /// The object does not exist.
    Missing,
    /// The object exists.
    Found(T),
}

/// Objects that locks follow.
pub(crate) struct Followed<T: Followable>(Mutex<Inner<T>>);

struct Inner<T: Followable> {
    entries: HashMap<ObjectKey, Box<Entry<T>>>,
    followed_by_lock: HashMap<ObjectKey, ObjectKey>,
    /// The number of expiries since the last call to `take_expiry_count`.
    expiry_count: u64,
    /// A lower bound for the expiries that have yet to be counted or reported. No search is needed before it.
    earliest_expiry: Option<Instant>,
}

impl<T: Followable> Inner<T> {
    /// Calls `visit` with each entry, unless none can have a new expiry.
    fn search_expiries(&mut self, now: Instant, mut visit: impl FnMut(&mut Entry<T>)) {
        if self.earliest_expiry.take_if(|at| *at < now).is_none() {
            return;
        }

        for entry in self.entries.values_mut() {
            self.expiry_count += u64::from(entry.take_new_expiry(now));
            visit(entry);
            if !entry.is_expiry_counted || entry.lapse_notice == LapseNotice::NotGiven {
                self.earliest_expiry = earlier(self.earliest_expiry, entry.expires_at());
            }
        }
    }
}

fn earlier(first: Option<Instant>, second: Option<Instant>) -> Option<Instant> {
    first.into_iter().chain(second).min()
}

impl<T: Followable> Default for Followed<T> {
    fn default() -> Self {
        Self(Mutex::new(Inner {
            entries: HashMap::new(),
            followed_by_lock: HashMap::new(),
            expiry_count: 0,
            earliest_expiry: None,
        }))
    }
}

impl<T: Followable> Followed<T> {
    /// Makes `lock` follow only this object, or none. No later event for the object is lost. If this is a
    /// change, returns the other followers of the old and the new object.
    pub(crate) fn follow(&self, lock: &ObjectKey, object: Option<&ObjectKey>) -> Vec<ObjectKey> {
        let mut inner = self.0.lock();
        let mut others = Vec::new();
        if inner.followed_by_lock.get(lock) == object {
            return others;
        }

        if let Some(old) = inner.followed_by_lock.remove(lock)
            && let Some(entry) = inner.entries.get_mut(&old)
        {
            entry.followers.remove(lock);
            others.extend(entry.followers.keys().cloned());
            if entry.followers.is_empty() {
                inner.entries.remove(&old);
            }
        }

        if let Some(object) = object {
            inner.followed_by_lock.insert(lock.clone(), object.clone());
            let entry = inner
                .entries
                .entry(object.clone())
                .or_insert_with(|| Box::new(Entry::new()));
            others.extend(entry.followers.keys().cloned());
            entry.followers.insert(lock.clone(), None);
        }

        others
    }

    /// The locks that follow an object, in the order of their names.
    pub(crate) fn followers(&self, object: &ObjectKey) -> Vec<ObjectKey> {
        let inner = self.0.lock();
        inner
            .entries
            .get(object)
            .map_or_else(Vec::new, |entry| entry.followers.keys().cloned().collect())
    }

    /// The object that a lock follows, and its latest state if that is known.
    pub(crate) fn followed_by(&self, lock: &ObjectKey) -> Option<(ObjectKey, Lookup<T>)> {
        let inner = self.0.lock();
        let object = inner.followed_by_lock.get(lock)?;
        Some((object.clone(), inner.entries.get(object)?.latest.clone()?))
    }

    /// Returns an equal key, which shares its allocation with this cache if a lock follows the object.
    pub(crate) fn shared_key(&self, object: ObjectKey) -> ObjectKey {
        self.0
            .lock()
            .entries
            .get_key_value(&object)
            .map_or(object, |(key, _)| key.clone())
    }

    /// Whether a lock follows an object.
    pub(crate) fn is_followed(&self, object: &ObjectKey) -> bool {
        self.0.lock().entries.contains_key(object)
    }

    /// Returns the cached state for a reconcile of `lock`. Later states are compared with the result of
    /// `baseline`.
    pub(crate) fn cached(
        &self,
        lock: &ObjectKey,
        object: &ObjectKey,
        baseline: impl FnOnce(&T) -> T,
    ) -> Option<Lookup<T>> {
        let mut inner = self.0.lock();
        let entry = inner.entries.get_mut(object)?;
        let latest = entry.latest.clone()?;
        entry.set_baseline(lock, &latest, baseline);
        Some(latest)
    }

    /// Begins an uncached read. Returns the event count to pass to [`Followed::read`].
    pub(crate) fn begin_read(&self, object: &ObjectKey) -> u64 {
        self.0
            .lock()
            .entries
            .get(object)
            .map_or(0, |entry| entry.events)
    }

    /// Records the result of an uncached read for a reconcile of `lock`. Returns the locks to requeue if a
    /// relevant event is newer than the read.
    pub(crate) fn read(
        &self,
        lock: &ObjectKey,
        object: &ObjectKey,
        event_count: u64,
        seen: &Lookup<T>,
        baseline: impl FnOnce(&T) -> T,
    ) -> Vec<ObjectKey> {
        let inner = &mut *self.0.lock();
        let Some(entry) = inner.entries.get_mut(object) else {
            return Vec::new();
        };

        let newer_event = match (seen, &entry.latest) {
            (Lookup::Found(read), Some(Lookup::Found(event))) if read.is_older_than(event) => true,
            (Lookup::Found(read), Some(Lookup::Found(event))) if event.is_older_than(read) => false,
            _ => entry.events != event_count,
        };

        if !newer_event {
            inner.expiry_count += u64::from(entry.replace(seen.clone()));
            inner.earliest_expiry = earlier(inner.earliest_expiry, entry.expires_at());
        }

        entry.set_baseline(lock, seen, baseline);
        if newer_event {
            entry.wake()
        } else {
            Vec::new()
        }
    }

    /// Records a watch event. Returns the locks to reconcile: none for a renewal.
    pub(crate) fn apply_event(
        &self,
        object: &ObjectKey,
        state: T,
        from_relist: bool,
    ) -> Vec<ObjectKey> {
        let inner = &mut *self.0.lock();
        let Some(entry) = inner.entries.get_mut(object) else {
            return Vec::new();
        };

        entry.listed = true;
        entry.events += 1;

        let late =
            matches!(&entry.latest, Some(Lookup::Found(known)) if state.is_older_than(known));
        // A list is a consistent snapshot, so accept it even if it is older, as after a cluster restore.
        if late && !from_relist {
            return Vec::new();
        }

        inner.expiry_count += u64::from(entry.replace(Lookup::Found(state)));
        inner.earliest_expiry = earlier(inner.earliest_expiry, entry.expires_at());
        entry.wake()
    }

    /// The number of states that expired without renewal since the last call, by this process's clock.
    pub(crate) fn take_expiry_count(&self, now: Instant) -> u64 {
        let mut inner = self.0.lock();
        inner.search_expiries(now, |_| {});
        std::mem::take(&mut inner.expiry_count)
    }

    /// Whether the object that a lock follows was not renewed in time, by this process's clock.
    pub(crate) fn has_lapsed(&self, lock: &ObjectKey, now: Instant) -> bool {
        let inner = self.0.lock();
        let entry = inner
            .followed_by_lock
            .get(lock)
            .and_then(|object| inner.entries.get(object));
        entry.is_some_and(|entry| entry.is_expired(LAPSE_MARGIN, now))
    }

    /// The followers of the objects that have lapsed since the last call.
    pub(crate) fn take_lapsed(&self, now: Instant) -> Vec<ObjectKey> {
        let mut followers = Vec::new();
        self.0.lock().search_expiries(now, |entry| {
            if entry.lapse_notice == LapseNotice::NotGiven && entry.is_expired(LAPSE_MARGIN, now) {
                entry.lapse_notice = LapseNotice::Given;
                followers.extend(entry.followers.keys().cloned());
            }
        });
        followers
    }

    /// Makes the next renewal of an object wake its followers, because one of them reports a lapse.
    pub(crate) fn wake_at_renewal(&self, object: &ObjectKey) {
        let mut inner = self.0.lock();
        if let Some(entry) = inner.entries.get_mut(object) {
            entry.lapse_notice = LapseNotice::Published;
        }
    }

    /// Clears the state of an object that could not be parsed. Returns its followers, which must read it
    /// again.
    pub(crate) fn unreadable(&self, object: &ObjectKey) -> Vec<ObjectKey> {
        let mut inner = self.0.lock();
        let Some(entry) = inner.entries.get_mut(object) else {
            return Vec::new();
        };

        entry.latest = None;
        entry.listed = true;
        entry.events += 1;
        entry.wake()
    }

    /// Records a deletion. Returns the locks to reconcile.
    pub(crate) fn deleted(&self, object: &ObjectKey, last: &T) -> Vec<ObjectKey> {
        let mut inner = self.0.lock();
        let Some(entry) = inner.entries.get_mut(object) else {
            return Vec::new();
        };
        if matches!(&entry.latest, Some(Lookup::Found(known)) if last.is_older_than(known)) {
            return Vec::new();
        }

        entry.latest = Some(Lookup::Missing);
        entry.events += 1;
        entry.wake()
    }

    /// Marks the start of a relist.
    pub(crate) fn start_relist(&self) {
        self.0
            .lock()
            .entries
            .values_mut()
            .for_each(|entry| entry.listed = false);
    }

    /// Completes a relist. Returns the followers of the objects that it did not include, which must read them
    /// again.
    pub(crate) fn finish_relist(&self) -> Vec<ObjectKey> {
        let mut inner = self.0.lock();
        let mut followers = BTreeSet::new();

        for entry in inner.entries.values_mut().filter(|entry| !entry.listed) {
            if matches!(entry.latest, Some(Lookup::Found(_))) {
                entry.latest = None;
                followers.extend(entry.followers.keys().cloned());
                entry
                    .followers
                    .iter_mut()
                    .for_each(|(_, used)| *used = None);
            }
        }

        followers.into_iter().collect()
    }
}

/// The cached state of a pod. Watch events carry only metadata, so `view` is read on demand.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct CachedPod {
    pub(crate) uid: String,
    pub(crate) resource_version: String,
    pub(crate) view: Option<PodView>,
}

impl Followable for CachedPod {
    type Baseline = u64;

    fn to_baseline(&self) -> u64 {
        fingerprint((&self.uid, &self.resource_version))
    }

    fn is_older_than(&self, known: &Self) -> bool {
        self.uid == known.uid && precedes(&self.resource_version, &known.resource_version)
    }

    fn changed_since(&self, used: &u64) -> bool {
        self.to_baseline() != *used
    }
}

/// A Lease that a reconcile used.
pub(crate) struct LeaseBaseline {
    /// The fingerprint of its uid and its holder.
    identity_hash: u64,
    transitions: Option<i32>,
    acquire_time: Option<Timestamp>,
}

impl Followable for LeaseView {
    type Baseline = LeaseBaseline;

    fn to_baseline(&self) -> LeaseBaseline {
        LeaseBaseline {
            identity_hash: fingerprint((&self.uid, &self.holder)),
            transitions: self.transitions,
            acquire_time: self.acquire_time,
        }
    }

    fn is_older_than(&self, known: &Self) -> bool {
        self.uid == known.uid && precedes(&self.resource_version, &known.resource_version)
    }

    /// Equivalent to [`LeaseView::differs_from`].
    fn changed_since(&self, used: &LeaseBaseline) -> bool {
        self.to_baseline().identity_hash != used.identity_hash
            || self.is_reacquired(used.transitions, used.acquire_time)
    }

    fn lifetime(&self) -> Option<Duration> {
        let is_held = self.holder != Ok(None);
        self.duration_seconds
            .filter(|_| is_held)
            .and_then(|seconds| u64::try_from(seconds).ok())
            .map(Duration::from_secs)
    }

    fn renews(&self, known: &Self) -> bool {
        (&self.uid, &self.holder, self.acquire_time, self.renew_time)
            != (
                &known.uid,
                &known.holder,
                known.acquire_time,
                known.renew_time,
            )
    }
}

/// Converts an optional object to a `Lookup`.
pub(crate) fn to_lookup<T>(object: Option<T>) -> Lookup<T> {
    object.map_or(Lookup::Missing, Lookup::Found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Clone, Debug, PartialEq, Eq)]
    struct TestObject {
        version: u64,
        owner: &'static str,
    }

    /// Long enough to expire only when a test passes a later time.
    const LIFETIME: Duration = Duration::from_hours(1);

    impl Followable for TestObject {
        type Baseline = &'static str;

        fn to_baseline(&self) -> &'static str {
            self.owner
        }

        fn is_older_than(&self, known: &Self) -> bool {
            self.version < known.version
        }

        fn changed_since(&self, used: &&'static str) -> bool {
            self.owner != *used
        }

        fn lifetime(&self) -> Option<Duration> {
            (self.owner != "nobody").then_some(LIFETIME)
        }

        fn renews(&self, known: &Self) -> bool {
            self != known
        }
    }

    fn key(name: &str) -> ObjectKey {
        ObjectKey::new("ns", name)
    }

    fn test_object(version: u64, owner: &'static str) -> TestObject {
        TestObject { version, owner }
    }

    fn followed() -> Followed<TestObject> {
        let followed = Followed::default();
        followed.follow(&key("lock"), Some(&key("lease")));
        followed
    }

    fn read(followed: &Followed<TestObject>, seen: &Lookup<TestObject>) -> Vec<ObjectKey> {
        let event_count = followed.begin_read(&key("lease"));
        followed.read(&key("lock"), &key("lease"), event_count, seen, Clone::clone)
    }

    #[test]
    fn unfollowed_objects_are_dropped() {
        let followed = followed();
        assert_eq!(
            followed.apply_event(&key("other"), test_object(1, "a"), false),
            []
        );
        assert_eq!(
            followed.cached(&key("lock"), &key("other"), Clone::clone),
            None
        );
        followed.follow(&key("lock"), None);
        assert_eq!(
            followed.apply_event(&key("lease"), test_object(1, "a"), false),
            []
        );
        assert_eq!(
            followed.cached(&key("lock"), &key("lease"), Clone::clone),
            None,
            "nothing is kept"
        );
    }

    #[test]
    fn takeover_requeues_the_lock_and_renewal_does_not() {
        let followed = followed();
        assert_eq!(
            followed.apply_event(&key("lease"), test_object(1, "a"), false),
            [key("lock")],
            "never reconciled"
        );
        assert_eq!(
            followed.cached(&key("lock"), &key("lease"), Clone::clone),
            Some(Lookup::Found(test_object(1, "a")))
        );
        for version in 2..900 {
            assert_eq!(
                followed.apply_event(&key("lease"), test_object(version, "a"), false),
                []
            );
        }
        assert_eq!(
            followed.apply_event(&key("lease"), test_object(900, "b"), false),
            [key("lock")]
        );
        assert_eq!(
            followed.cached(&key("lock"), &key("lease"), Clone::clone),
            Some(Lookup::Found(test_object(900, "b")))
        );
    }

    #[test]
    fn an_event_that_overtakes_an_uncached_read_is_not_lost() {
        let followed = followed();
        let event_count = followed.begin_read(&key("lease"));
        assert_eq!(
            followed.apply_event(&key("lease"), test_object(101, "b"), false),
            [key("lock")]
        );
        assert_eq!(
            followed.read(
                &key("lock"),
                &key("lease"),
                event_count,
                &Lookup::Found(test_object(100, "a")),
                Clone::clone
            ),
            [key("lock")],
            "older by version"
        );
        assert_eq!(
            followed.cached(&key("lock"), &key("lease"), Clone::clone),
            Some(Lookup::Found(test_object(101, "b")))
        );
        let event_count = followed.begin_read(&key("lease"));
        followed.deleted(&key("lease"), &test_object(102, "b"));
        followed.apply_event(&key("lease"), test_object(103, "c"), false);
        assert_eq!(
            followed.read(
                &key("lock"),
                &key("lease"),
                event_count,
                &Lookup::Missing,
                Clone::clone
            ),
            [key("lock")],
            "created while it was read as missing"
        );
        assert_eq!(
            followed.cached(&key("lock"), &key("lease"), Clone::clone),
            Some(Lookup::Found(test_object(103, "c")))
        );
    }

    /// A → B → A by a client that keeps no counter, where the second change arrives while the first is being
    /// reconciled.
    #[test]
    fn event_during_a_reconcile_is_compared_with_its_baseline() {
        let followed = followed();
        read(&followed, &Lookup::Found(test_object(1, "a")));
        assert_eq!(
            followed.apply_event(&key("lease"), test_object(2, "b"), false),
            [key("lock")]
        );
        assert_eq!(
            followed.cached(&key("lock"), &key("lease"), Clone::clone),
            Some(Lookup::Found(test_object(2, "b"))),
            "the reconcile begins"
        );
        assert_eq!(
            followed.apply_event(&key("lease"), test_object(3, "a"), false),
            [key("lock")]
        );
    }

    #[test]
    fn a_read_that_is_newer_than_the_events_is_kept() {
        let followed = followed();
        let event_count = followed.begin_read(&key("lease"));
        followed.apply_event(&key("lease"), test_object(4, "a"), false);
        assert_eq!(
            followed.read(
                &key("lock"),
                &key("lease"),
                event_count,
                &Lookup::Found(test_object(5, "b")),
                Clone::clone
            ),
            []
        );
        assert_eq!(
            followed.apply_event(&key("lease"), test_object(5, "b"), false),
            [],
            "its own event changes nothing"
        );
    }

    /// A stale event is ignored. An older list is accepted, because it is a consistent snapshot.
    #[test]
    fn stale_events_are_dropped_but_relists_are_accepted() {
        let followed = followed();
        read(&followed, &Lookup::Found(test_object(500, "b")));
        assert_eq!(
            followed.apply_event(&key("lease"), test_object(420, "a"), false),
            []
        );
        assert_eq!(followed.deleted(&key("lease"), &test_object(420, "a")), []);
        assert_eq!(
            followed.apply_event(&key("lease"), test_object(420, "a"), true),
            [key("lock")]
        );
    }

    #[test]
    fn object_missing_from_a_relist_is_read_again() {
        let followed = followed();
        read(&followed, &Lookup::Found(test_object(5, "a")));
        followed.start_relist();
        assert_eq!(followed.finish_relist(), [key("lock")]);
        assert_eq!(
            followed.cached(&key("lock"), &key("lease"), Clone::clone),
            None
        );
        followed.start_relist();
        assert_eq!(
            followed.apply_event(&key("lease"), test_object(6, "a"), true),
            [key("lock")]
        );
        assert_eq!(followed.finish_relist(), []);
    }

    #[test]
    fn expiry_is_counted_once() {
        let followed = followed();
        let later = || Instant::now() + LIFETIME + LIFETIME;
        assert_eq!(
            followed.take_expiry_count(later()),
            0,
            "nothing was seen yet"
        );
        followed.apply_event(&key("lease"), test_object(1, "a"), false);
        assert_eq!(followed.take_expiry_count(Instant::now()), 0);
        assert_eq!(
            (
                followed.take_expiry_count(later()),
                followed.take_expiry_count(later())
            ),
            (1, 0)
        );
        followed.apply_event(&key("lease"), test_object(2, "a"), false);
        assert_eq!(
            followed.take_expiry_count(later()),
            1,
            "renewed, and expired again"
        );
        followed.apply_event(&key("lease"), test_object(3, "nobody"), false);
        assert_eq!(followed.take_expiry_count(later()), 0);
    }

    #[test]
    fn counting_an_expiry_and_reporting_its_lapse_do_not_hide_each_other() {
        let followed = followed();
        let later = || Instant::now() + LIFETIME + LIFETIME;
        followed.apply_event(&key("lease"), test_object(1, "a"), false);
        assert_eq!(followed.take_expiry_count(later()), 1);
        assert_eq!(followed.take_lapsed(later()), [key("lock")]);
        followed.apply_event(&key("lease"), test_object(2, "a"), false);
        assert_eq!(followed.take_lapsed(later()), [key("lock")]);
        assert_eq!(followed.take_expiry_count(later()), 1);
    }

    #[test]
    fn a_lapse_wakes_the_lock_once_and_so_does_the_renewal_that_ends_it() {
        let followed = followed();
        let later = || Instant::now() + LIFETIME + LIFETIME;
        let renew = |version| followed.apply_event(&key("lease"), test_object(version, "a"), false);
        read(&followed, &Lookup::Found(test_object(1, "a")));
        assert!(
            !followed.has_lapsed(&key("lock"), Instant::now())
                && followed.has_lapsed(&key("lock"), later())
        );
        assert_eq!(followed.take_lapsed(Instant::now()), []);
        assert_eq!(followed.take_lapsed(later()), [key("lock")]);
        followed.wake_at_renewal(&key("lease"));
        read(&followed, &Lookup::Found(test_object(1, "a")));
        assert_eq!(
            followed.take_lapsed(later()),
            [],
            "reading it again is no renewal"
        );
        assert_eq!(renew(2), [key("lock")]);
        followed.cached(&key("lock"), &key("lease"), Clone::clone);
        assert_eq!(renew(3), []);
        assert_eq!(followed.take_lapsed(later()), [key("lock")]);
    }

    /// With two locks on one Lease, reconciling one does not update the other's baseline.
    #[test]
    fn each_follower_has_its_own_baseline() {
        let followed = followed();
        followed.follow(&key("other"), Some(&key("lease")));
        followed.apply_event(&key("lease"), test_object(1, "a"), false);
        followed.cached(&key("lock"), &key("lease"), Clone::clone);
        assert_eq!(
            followed.apply_event(&key("lease"), test_object(2, "a"), false),
            [key("other")],
            "it has not been reconciled yet"
        );
    }

    /// The baseline may be older than the state that was reconciled: a grant's term, not its last renewal.
    #[test]
    fn a_later_state_is_compared_with_the_baseline() {
        let followed = followed();
        followed.apply_event(&key("lease"), test_object(5, "renewed"), false);
        followed.cached(&key("lock"), &key("lease"), |_| test_object(1, "granted"));
        assert_eq!(
            followed.apply_event(&key("lease"), test_object(6, "granted"), false),
            []
        );
        assert_eq!(
            followed.apply_event(&key("lease"), test_object(7, "renewed"), false),
            [key("lock")]
        );
    }
}
