//! This process's copy of the record of enforcing guards, and the changes that it has yet to write.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    time::{Duration, Instant},
};

use fencedlock_core::api::{BoundaryType, WriteBoundary};
use fencedlock_rules::installation::{record, record::RecordedGuard};
use parking_lot::Mutex;
use tokio::sync::Notify;

use crate::objects::{
    fingerprint::fingerprint,
    key::{ObjectKey, key_of},
};

/// How long an opened guard is remembered. Other boundaries list it until their next proof.
const OPENED_RETENTION: Duration = Duration::from_hours(24);

/// Identifies an entry.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct EntryId {
    pub(crate) boundary: ObjectKey,
    pub(crate) type_: BoundaryType,
}

impl EntryId {
    pub(crate) fn of(boundary: &WriteBoundary) -> Self {
        Self {
            boundary: key_of(boundary),
            type_: boundary.spec.type_,
        }
    }

    /// The key in the ConfigMap.
    pub(crate) fn key(&self) -> String {
        record::key(self.type_, self.boundary.namespace(), self.boundary.name())
    }

    pub(crate) fn config_map(&self) -> String {
        record::config_map(&self.key())
    }
}

/// The new entries of one ConfigMap. `None` removes an entry.
pub(crate) type EntryChanges = BTreeMap<EntryId, Option<RecordedGuard>>;

/// One ConfigMap.
#[derive(Debug, Default)]
struct Part {
    /// The lock of each entry, and the fingerprint of its value. `None` until the ConfigMap was read.
    stored: Option<BTreeMap<EntryId, (ObjectKey, u64)>>,
    changes: EntryChanges,
}

/// Parses one entry of a ConfigMap into its ID, its lock and the fingerprint of its value.
fn parse_entry((key, value): (&String, &String)) -> Option<(EntryId, (ObjectKey, u64))> {
    let guard = RecordedGuard::parse(key, value)?;
    let id = EntryId {
        boundary: ObjectKey::new(&guard.namespace, &guard.boundary),
        type_: guard.type_,
    };
    let lock = ObjectKey::new(&guard.namespace, &guard.lock);

    Some((id, (lock, fingerprint(value.clone()))))
}

/// The record, shared by all shards.
#[derive(Debug, Default)]
pub(crate) struct GuardRecord {
    parts: Mutex<BTreeMap<String, Part>>,
    /// The boundaries whose guards this process opens or has opened, with the time of the deletion.
    opened: Mutex<HashMap<ObjectKey, Instant>>,
    /// The deleted namespaces among those that no watch covers.
    pub(crate) deleted_namespaces: Mutex<BTreeSet<String>>,
    /// Notified when there is work for the task that writes the record.
    pub(crate) changed: Notify,
}

impl GuardRecord {
    fn with_part<T>(&self, name: String, work: impl FnOnce(&mut Part) -> T) -> T {
        work(self.parts.lock().entry(name).or_default())
    }

    /// Records that a boundary's guard enforces, unless the record already says so.
    pub(crate) fn insert(&self, boundary: &WriteBoundary) {
        let id = EntryId::of(boundary);
        let guard = RecordedGuard::of(boundary);
        self.set_opened(&id.boundary, false);

        self.with_part(id.config_map(), |part| {
            let is_recorded = match (part.changes.get(&id), &part.stored) {
                (Some(change), _) => change.as_ref() == Some(&guard),
                (None, Some(stored)) => stored
                    .get(&id)
                    .is_some_and(|(_, value)| *value == fingerprint(guard.to_json())),
                (None, None) => false,
            };

            if !is_recorded {
                part.changes.insert(id, Some(guard));
                self.changed.notify_one();
            }
        });
    }

    /// Removes an entry, even if this copy lacks it.
    pub(crate) fn remove(&self, id: &EntryId) {
        self.with_part(id.config_map(), |part| {
            part.changes.insert(id.clone(), None)
        });
        self.changed.notify_one();
    }

    /// Whether the record has an entry. `None` until its ConfigMap was read.
    pub(crate) fn contains(&self, id: &EntryId) -> Option<bool> {
        self.with_part(id.config_map(), |part| {
            part.changes
                .get(id)
                .map(Option::is_some)
                .or_else(|| Some(part.stored.as_ref()?.contains_key(id)))
        })
    }

    /// Every entry with its lock, including those that are not written yet.
    pub(crate) fn entries(&self) -> Vec<(EntryId, ObjectKey)> {
        let mut entries = Vec::new();
        for part in self.parts.lock().values() {
            let unchanged = part
                .stored
                .iter()
                .flatten()
                .filter(|(id, _)| !part.changes.contains_key(id));
            entries.extend(unchanged.map(|(id, (lock, _))| (id.clone(), lock.clone())));

            for (id, guard) in &part.changes {
                entries.extend(
                    guard
                        .as_ref()
                        .map(|guard| (id.clone(), id.boundary.sibling(&guard.lock))),
                );
            }
        }

        entries
    }

    pub(crate) fn changes(&self, config_map: &str) -> EntryChanges {
        self.with_part(config_map.to_owned(), |part| part.changes.clone())
    }

    pub(crate) fn was_read(&self, config_map: &str) -> bool {
        self.with_part(config_map.to_owned(), |part| part.stored.is_some())
    }

    /// Stores the data of a ConfigMap, and drops those of the attempted changes that it shows.
    pub(crate) fn store(
        &self,
        config_map: &str,
        data: &BTreeMap<String, String>,
        attempted: &EntryChanges,
    ) {
        let stored = data.iter().filter_map(parse_entry).collect();

        self.with_part(config_map.to_owned(), |part| {
            part.stored = Some(stored);
            part.changes.retain(|id, change| {
                attempted.get(id) != Some(&*change)
                    || data.get(&id.key()) != change.as_ref().map(RecordedGuard::to_json).as_ref()
            });
        });
    }

    /// Drops the copy, because another replica leads and changes the record.
    pub(crate) fn forget_stored(&self) {
        self.parts
            .lock()
            .values_mut()
            .for_each(|part| part.stored = None);
    }

    pub(crate) fn set_opened(&self, boundary: &ObjectKey, is_opened: bool) {
        let mut opened = self.opened.lock();
        if is_opened {
            opened.insert(boundary.clone(), Instant::now());
        } else {
            opened.remove(boundary);
        }
    }

    /// Whether this process opens the boundary's guard, or has opened it.
    pub(crate) fn is_opened(&self, boundary: &ObjectKey) -> bool {
        self.opened.lock().contains_key(boundary)
    }

    pub(crate) fn expire_opened(&self) {
        self.opened
            .lock()
            .retain(|_, since| since.elapsed() < OPENED_RETENTION);
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_change_is_kept_until_it_is_stored_and_is_not_repeated() {
        let boundary: WriteBoundary = serde_json::from_value(json!({
            "metadata": {"name": "db", "namespace": "shop"},
            "spec": {"lockRef": {"name": "a"}, "type": "Postgres"},
        }))
        .unwrap();
        let (record, id) = (GuardRecord::default(), EntryId::of(&boundary));
        let (name, data) = (
            id.config_map(),
            [(id.key(), RecordedGuard::of(&boundary).to_json())].into(),
        );
        assert_eq!(record.contains(&id), None);

        record.insert(&boundary);
        let attempted = record.changes(&name);
        record.store(&name, &BTreeMap::new(), &attempted);
        assert_eq!(record.changes(&name), attempted, "the ConfigMap was full");
        assert_eq!(
            record.entries(),
            [(id.clone(), ObjectKey::new("shop", "a"))]
        );

        record.store(&name, &data, &attempted);
        record.insert(&boundary);
        assert!(record.changes(&name).is_empty() && record.contains(&id) == Some(true));

        record.remove(&id);
        record.store(&name, &data, &attempted);
        assert_eq!(
            (record.contains(&id), record.entries()),
            (Some(false), Vec::new())
        );
    }
}
