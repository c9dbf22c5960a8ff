//! The watch cache for one kind. Most objects are not read for hours, so each is stored compressed, with a
//! small summary for queries over all objects.

use std::{
    collections::{BTreeMap, HashMap, hash_map},
    fmt::Debug,
    sync::Arc,
};

use fencedlock_core::epoch::Epoch;
use fencedlock_rules::spec::schema::FieldError;
use kube::{Resource, ResourceExt, api::ObjectMeta};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use tokio::sync::watch;

use super::compressed::{Compressed, Compressor};
use crate::objects::{
    key::{ObjectKey, key_of},
    parsed::{Malformed, ParsedObject},
    summary::Summarise,
};

/// Labels by their names.
pub(crate) type Labels = BTreeMap<String, String>;

/// The cached objects of one kind.
#[derive(Debug)]
pub(crate) struct Cache<K: Summarise> {
    inner: Mutex<Inner<K::Summary>>,
    is_listed: watch::Sender<bool>,
}

#[derive(Debug)]
struct Inner<S> {
    /// Entries are boxed so that the hash table's unused slots stay small.
    objects: HashMap<ObjectKey, Box<Entry<S>>>,
    compressor: Compressor,
}

#[derive(Debug)]
struct Entry<S> {
    summary: S,
    text: Compressed,
    /// The resourceVersion, if it is numeric. Otherwise the last object received is treated as the newest.
    version: Option<u64>,
    derived: DerivedData,
    /// The labels in `text`, once they have been asked for.
    labels: Option<Arc<Labels>>,
    /// Whether the current relist has returned this object.
    listed: bool,
}

/// Data derived from an object, kept until the object is deleted.
#[derive(Debug, Default)]
pub(crate) struct DerivedData {
    /// The fingerprint of a spec and its schema violations.
    pub(crate) schema_errors: Option<(u64, Box<[FieldError]>)>,
    /// The fingerprint of a lock's uid and the highest epoch seen for it.
    pub(crate) highest_epoch: Option<(u64, Epoch)>,
}

impl<S> Entry<S> {
    /// Whether this entry has a higher resourceVersion than `object`.
    fn is_newer_than(&self, object: &impl ResourceExt) -> bool {
        matches!((version(object), self.version), (Some(incoming), Some(cached)) if incoming < cached)
    }

    fn replace<K>(&mut self, object: &ParsedObject<K>, compressor: &mut Compressor)
    where
        K: Summarise<Summary = S> + Resource<DynamicType = ()>,
    {
        let mut summary = K::summary(object.object.as_ref().ok());
        K::inherit(&mut summary, &self.summary);
        self.summary = summary;
        self.text = compressor.compress(&object.text);
        self.labels = None;
        self.version = version(object);
    }
}

impl<K: Summarise> Default for Cache<K> {
    fn default() -> Self {
        let inner = Inner {
            objects: HashMap::new(),
            compressor: Compressor::default(),
        };

        Self {
            inner: Mutex::new(inner),
            is_listed: watch::Sender::new(false),
        }
    }
}

impl<K: Summarise> Cache<K> {
    /// Whether the cache contains this key.
    pub(crate) fn contains(&self, key: &ObjectKey) -> bool {
        self.inner.lock().objects.contains_key(key)
    }

    /// Whether the object is cached and its summary matches the predicate.
    pub(crate) fn matches(
        &self,
        key: &ObjectKey,
        predicate: impl FnOnce(&K::Summary) -> bool,
    ) -> bool {
        self.inner
            .lock()
            .objects
            .get(key)
            .is_some_and(|entry| predicate(&entry.summary))
    }

    /// The keys of the objects that match the predicate.
    pub(crate) fn keys(
        &self,
        predicate: impl Fn(&ObjectKey, &K::Summary) -> bool,
    ) -> Vec<ObjectKey> {
        let inner = self.inner.lock();
        inner
            .objects
            .iter()
            .filter(|(key, entry)| predicate(key, &entry.summary))
            .map(|(key, _)| key.clone())
            .collect()
    }

    /// Calls `visit` with each object's key and summary.
    pub(crate) fn for_each(&self, mut visit: impl FnMut(&ObjectKey, &K::Summary)) {
        for (key, entry) in &self.inner.lock().objects {
            visit(key, &entry.summary);
        }
    }

    /// Calls `visit` with each object's summary.
    pub(crate) fn summaries(&self, visit: impl FnMut(&K::Summary)) {
        self.inner
            .lock()
            .objects
            .values()
            .map(|entry| &entry.summary)
            .for_each(visit);
    }

    /// Calls `visit` with an object's derived data. Returns `None` if the object is not cached.
    pub(crate) fn derived<R>(
        &self,
        key: &ObjectKey,
        visit: impl FnOnce(&mut DerivedData) -> R,
    ) -> Option<R> {
        self.inner
            .lock()
            .objects
            .get_mut(key)
            .map(|entry| visit(&mut entry.derived))
    }

    /// An object's labels. They are kept until it changes, because each scrape asks for those of the same objects.
    pub(crate) fn labels(&self, key: &ObjectKey) -> Arc<Labels> {
        #[derive(Deserialize)]
        struct Object {
            metadata: ObjectMeta,
        }

        let parse = |text: &Compressed| {
            let object: Object = serde_json::from_slice(&text.decompress().ok()?).ok()?;
            object.metadata.labels
        };

        let mut inner = self.inner.lock();
        let Some(entry) = inner.objects.get_mut(key) else {
            return Arc::default();
        };
        let labels = entry
            .labels
            .get_or_insert_with(|| Arc::new(parse(&entry.text).unwrap_or_default()));
        Arc::clone(labels)
    }

    /// Removes a deleted object.
    pub(crate) fn remove(&self, key: &ObjectKey) {
        self.inner.lock().objects.remove(key);
    }

    /// Marks the start of a relist.
    pub(crate) fn start_relist(&self) {
        for entry in self.inner.lock().objects.values_mut() {
            entry.listed = false;
        }
    }

    /// The keys of the objects that the current relist has not returned.
    pub(crate) fn not_relisted(&self) -> Vec<ObjectKey> {
        let inner = self.inner.lock();
        let missing = inner.objects.iter().filter(|(_, entry)| !entry.listed);
        missing.map(|(key, _)| key.clone()).collect()
    }

    /// Completes a relist. Removes the objects that it did not include, and returns their keys.
    pub(crate) fn finish_relist(&self) -> Vec<ObjectKey> {
        let gone = self
            .inner
            .lock()
            .objects
            .extract_if(|_, entry| !entry.listed)
            .map(|(key, _)| key)
            .collect();

        self.is_listed.send_replace(true);
        gone
    }

    /// Whether the initial list is complete. Until then, an object may exist without being cached.
    pub(crate) fn is_listed(&self) -> bool {
        *self.is_listed.borrow()
    }

    /// Waits until the initial list is complete.
    pub(crate) async fn wait_until_listed(&self) {
        // The sender lives as long as `self`.
        drop(self.is_listed.subscribe().wait_for(|listed| *listed).await);
    }
}

impl<K: Summarise + Resource<DynamicType = ()> + DeserializeOwned> Cache<K> {
    /// Stores an object from the watch. Returns the cache's own key, so that callers share its allocation.
    pub(crate) fn put(&self, object: &ParsedObject<K>, from_relist: bool) -> ObjectKey {
        let mut inner = self.inner.lock();
        let Inner {
            objects,
            compressor,
        } = &mut *inner;

        match objects.entry(key_of(object)) {
            hash_map::Entry::Occupied(mut cached) => {
                let entry = cached.get_mut();
                // A relist always wins, because resourceVersions go back when the cluster is restored.
                if from_relist || !entry.is_newer_than(object) {
                    entry.replace(object, compressor);
                }

                entry.listed |= from_relist;
                cached.key().clone()
            }
            hash_map::Entry::Vacant(new) => {
                let key = new.key().clone();
                let summary = K::summary(object.object.as_ref().ok());
                let text = compressor.compress(&object.text);

                new.insert(Box::new(Entry {
                    summary,
                    text,
                    version: version(object),
                    derived: DerivedData::default(),
                    labels: None,
                    listed: true,
                }));
                key
            }
        }
    }

    /// Stores an object that this process wrote, so that the next reconcile does not use an older version
    /// whose watch event arrives first.
    pub(crate) fn store_own_write(&self, object: K)
    where
        K: Serialize,
    {
        // The object was parsed from JSON, so it can be serialized.
        let Ok(object) = ParsedObject::from_object(object) else {
            return;
        };

        let mut inner = self.inner.lock();
        let Inner {
            objects,
            compressor,
        } = &mut *inner;

        // Do not reinsert an object that was deleted meanwhile.
        if let Some(entry) = objects
            .get_mut(&key_of(&object))
            .filter(|entry| !entry.is_newer_than(&object))
        {
            entry.replace(&object, compressor);
        }
    }

    /// Returns the latest cached version of an object.
    pub(crate) fn get(&self, key: &ObjectKey) -> Option<ParsedObject<K>> {
        let text = self.inner.lock().objects.get(key)?.text.decompress().ok()?;
        // This JSON was already parsed once, before it was compressed.
        ParsedObject::from_json(String::from_utf8(text).ok()?.into()).ok()
    }

    /// Like [`Self::get`], without the JSON.
    pub(crate) fn object(&self, key: &ObjectKey) -> Option<Result<K, Malformed>> {
        Some(self.get(key)?.object)
    }
}

/// The object's resourceVersion, if it is numeric.
fn version(object: &impl ResourceExt) -> Option<u64> {
    object.meta().resource_version.as_deref()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use fencedlock_core::api::{FencedLock, Verdict};
    use serde_json::json;

    use super::*;

    fn lock(name: &str, rest: &serde_json::Value) -> ParsedObject<FencedLock> {
        let mut object = json!({"metadata": {"name": name, "namespace": "n"}, "spec": {
            "class": "EfficiencyOnly", "coordinator": {"lease": {"name": name}}, "writeBoundaries": ["b"]}});
        object
            .as_object_mut()
            .unwrap()
            .extend(rest.as_object().unwrap().clone());
        serde_json::from_value(object).unwrap()
    }

    #[test]
    fn one_malformed_field_makes_the_object_malformed() {
        let cache = Cache::default();
        for (status, is_valid) in [
            (json!({"holderName": "x", "validUntil": "soon"}), false),
            (json!({"holderName": "x"}), true),
            (json!({"holderName": "x", "epoch": "one"}), false),
        ] {
            let key = cache.put(&lock("a", &json!({"status": status})), false);
            assert_eq!(cache.object(&key).unwrap().is_ok(), is_valid, "{status}");
        }
    }

    #[test]
    fn labels_follow_each_change_of_the_object() {
        let cache = Cache::default();
        for team in ["books", "shop"] {
            let metadata = json!({"name": "a", "namespace": "n", "labels": {"team": team}});
            let key = cache.put(&lock("a", &json!({"metadata": metadata})), false);
            assert_eq!(cache.labels(&key)["team"], team);
        }
        assert!(cache.labels(&ObjectKey::new("n", "missing")).is_empty());
    }

    #[test]
    fn object_is_cached_until_deleted_or_missing_from_a_relist() {
        let cache = Cache::default();
        let key = |name: &str| ObjectKey::new("n", name);
        let status = json!({"status": {"verdict": "NotRequired", "epoch": 7}});
        for object in [
            lock("a", &status),
            lock("b", &json!({})),
            lock("c", &json!({"spec": {"class": "Teapot"}})),
        ] {
            assert_eq!(cache.put(&object, true), key_of(&object));
        }
        assert!(!cache.is_listed());
        assert_eq!(cache.finish_relist(), []);
        assert!(cache.is_listed());
        let value = |object: &ParsedObject<FencedLock>| {
            serde_json::to_value(object.object.as_ref().unwrap()).unwrap()
        };
        assert_eq!(
            value(&cache.get(&key("a")).unwrap()),
            value(&lock("a", &status))
        );
        assert!(
            cache
                .get(&key("c"))
                .unwrap()
                .object
                .unwrap_err()
                .error
                .contains("Teapot")
        );
        cache.derived(&key("a"), |derived| {
            derived.highest_epoch = Some((1, Epoch::FIRST));
        });
        cache.put(&lock("a", &json!({})), false);
        assert_eq!(
            cache.derived(&key("a"), |derived| derived.highest_epoch),
            Some(Some((1, Epoch::FIRST))),
            "another version of it"
        );
        assert_eq!(cache.derived(&key("x"), |_| ()), None);
        cache.put(&lock("a", &status), false);
        let mut verdicts = Vec::new();
        cache.summaries(|lock| verdicts.push((lock.class.is_some(), lock.verdict)));
        verdicts.sort();
        assert_eq!(
            verdicts,
            [
                (false, None),
                (true, None),
                (true, Some(Verdict::NotRequired))
            ]
        );
        cache.remove(&key("a"));
        assert!(!cache.contains(&key("a")) && cache.get(&key("a")).is_none());
        cache.start_relist();
        assert!(cache.contains(&key("b")), "until the listing has ended");
        cache.put(&lock("c", &json!({})), true);
        assert_eq!(cache.finish_relist(), [key("b")]);
        assert_eq!(cache.keys(|_, _| true), [key("c")]);
    }

    #[test]
    fn stale_event_does_not_overwrite_an_own_write() {
        let cache = Cache::<FencedLock>::default();
        let key = ObjectKey::new("n", "a");
        let at = |version: &str| {
            lock(
                "a",
                &json!({"metadata": {"name": "a", "namespace": "n", "resourceVersion": version}}),
            )
        };
        let version = || {
            cache
                .get(&key)
                .and_then(|found| found.object.unwrap().resource_version())
        };
        cache.store_own_write(at("5").object.unwrap());
        assert!(!cache.contains(&key), "it was deleted meanwhile");
        cache.put(&at("8"), false);
        cache.store_own_write(at("10").object.unwrap());
        assert_eq!(version().as_deref(), Some("10"));
        cache.put(&at("9"), false);
        assert_eq!(version().as_deref(), Some("10"));
        cache.put(&at("11"), false);
        assert_eq!(version().as_deref(), Some("11"));
        cache.put(&at("7"), true);
        assert_eq!(version().as_deref(), Some("7"), "the cluster was restored");
        cache.start_relist();
        cache.store_own_write(at("12").object.unwrap());
        assert_eq!(cache.finish_relist().len(), 1, "it was deleted after that");
    }
}
