//! The record of enforcing guards, by which a guard is still known after its WriteBoundary, its lock or their
//! namespace was deleted (docs/development/design.md, Deleting a boundary or a lock).
//!
//! The operator keeps it in sixteen ConfigMaps of its own namespace. Each entry is one [`RecordedGuard`].

use fencedlock_core::{
    api::{
        BoundaryType, WriteBoundary,
        kinds::{AfterDeletion, GuardNames},
    },
    util::{
        digest::sha256,
        text::{and_more, is_dns_label, is_dns_subdomain, printable, shorten},
    },
};
use kube::ResourceExt;
use serde::{Deserialize, Serialize};

/// The label of the record's ConfigMaps.
pub const LABEL: &str = "fencedlock.dev/guard-record";
/// The chart grants access to the names that consist of this prefix and one hexadecimal digit.
const CONFIG_MAP_PREFIX: &str = "fencedlock-guards-";
/// The longest key that a ConfigMap accepts.
const MAX_KEY: usize = 253;
const MAX_TARGET: usize = 64;

/// The names of the record's ConfigMaps.
pub fn config_maps() -> impl Iterator<Item = String> {
    (0..16).map(|digit| format!("{CONFIG_MAP_PREFIX}{digit:x}"))
}

/// The key of a guard's entry. It includes the type, because a boundary of another type adopts no guard.
pub fn key(type_: BoundaryType, namespace: &str, boundary: &str) -> String {
    let key = format!("{type_}.{namespace}.{boundary}");
    if key.len() <= MAX_KEY {
        key
    } else {
        format!("{type_}.{namespace}.{}", sha256(boundary))
    }
}

/// The name of the ConfigMap that holds a key.
pub fn config_map(key: &str) -> String {
    format!("{CONFIG_MAP_PREFIX}{}", &sha256(key)[..1])
}

/// The object without which a guard admits no new owner.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Missing {
    Boundary,
    Lock,
}

/// A guard that was seen to enforce. It has only names: no address and no credential.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordedGuard {
    #[serde(rename = "type")]
    pub type_: BoundaryType,
    pub namespace: String,
    pub boundary: String,
    pub lock: String,
    /// The first target and the number of the others, which help to find the store.
    targets: String,
}

impl RecordedGuard {
    pub fn of(boundary: &WriteBoundary) -> Self {
        let names = boundary.spec.names();
        let first = names.first().map_or("", |(_, name)| *name);
        Self {
            type_: boundary.spec.type_,
            namespace: boundary.namespace().unwrap_or_default(),
            boundary: boundary.name_any(),
            lock: boundary.spec.lock_ref.name.clone(),
            targets: format!(
                "{}{}",
                shorten(first, MAX_TARGET),
                and_more(names.len().saturating_sub(1))
            ),
        }
    }

    /// Parses an entry. Its names become part of commands, so an entry with an invalid one is ignored.
    pub fn parse(key: &str, value: &str) -> Option<Self> {
        serde_json::from_str(value).ok().filter(|guard: &Self| {
            guard.key() == key
                && is_dns_label(&guard.namespace)
                && is_dns_subdomain(&guard.boundary)
                && is_dns_subdomain(&guard.lock)
        })
    }

    pub fn key(&self) -> String {
        key(self.type_, &self.namespace, &self.boundary)
    }

    pub fn to_json(&self) -> String {
        serde_json::to_string(self).unwrap_or_default()
    }

    /// Says that the guard refuses writes, and how to end that. `home` is the namespace of the record.
    pub fn describe(&self, missing: Missing, home: &str) -> String {
        let Self {
            type_,
            namespace,
            boundary,
            lock,
            ..
        } = self;

        let targets = printable(&shorten(&self.targets, 2 * MAX_TARGET));
        let guard =
            format!("the {type_} guard of WriteBoundary {namespace}/{boundary} on {targets}");
        let effect = "refuses the writes of every owner after the last one";
        let removal = self.removal();

        match missing {
            Missing::Lock if type_.kind().after_deletion == AfterDeletion::Opens => format!(
                "{guard} has lost its FencedLock {lock:?}, and {effect}. Create the lock again, or delete the \
                 WriteBoundary, which opens the guard"
            ),
            Missing::Lock => format!(
                "{guard} has lost its FencedLock {lock:?}, and {effect}. Create the lock again, or delete the \
                 WriteBoundary and {removal}"
            ),
            Missing::Boundary => format!(
                "{guard} has outlived that boundary, and {effect}. Create the boundary and FencedLock {lock:?} \
                 again, or {removal}. If the guard is gone already, clear its record: kubectl patch configmap \
                 {} -n {home} -p '{{\"data\":{{\"{}\":null}}}}'",
                config_map(&self.key()),
                self.key()
            ),
        }
    }

    fn removal(&self) -> String {
        let Self {
            namespace,
            boundary,
            lock,
            ..
        } = self;
        (self.type_.kind().removal)(GuardNames {
            namespace,
            boundary,
            lock,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn guard(boundary: &str) -> RecordedGuard {
        RecordedGuard {
            type_: BoundaryType::Redis,
            namespace: "shop".into(),
            boundary: boundary.into(),
            lock: "stock".into(),
            targets: "stock:*".into(),
        }
    }

    #[test]
    fn every_entry_has_a_valid_key_in_one_of_the_config_maps() {
        for name in [
            "a".to_owned(),
            format!("{0}.{0}.{0}.{1}", "a".repeat(63), "b".repeat(61)),
        ] {
            let guard = guard(&name);
            let key = guard.key();
            assert!(
                key.len() <= MAX_KEY && config_maps().any(|name| name == config_map(&key)),
                "{key}"
            );
            assert_eq!(RecordedGuard::parse(&key, &guard.to_json()), Some(guard));
        }
    }

    #[test]
    fn an_entry_that_would_change_a_command_is_ignored() {
        let altered = guard("a; rm -r");
        assert_eq!(
            RecordedGuard::parse(&altered.key(), &altered.to_json()),
            None
        );
        assert_eq!(
            RecordedGuard::parse("another-key", &guard("a").to_json()),
            None
        );
    }

    #[test]
    fn the_description_has_the_commands_that_remove_the_guard_and_its_entry() {
        let text = guard("cache").describe(Missing::Boundary, "home");
        assert!(
            text.contains("run fencedlock guard remove cache -n shop --lock stock."),
            "{text}"
        );
        assert!(
            text.ends_with(r#" -n home -p '{"data":{"Redis.shop.cache":null}}'"#),
            "{text}"
        );
    }
}
