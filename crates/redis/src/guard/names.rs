//! The names of a guard's users and keys.

use std::{collections::BTreeMap, fmt};

use fencedlock_core::epoch::claim::redis_user;

/// The names that belong to one lock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RedisNames {
    /// The names of its users without the epoch.
    users: String,
    /// The prefix of the lock's keys, and the name of the fence key.
    keys: String,
    /// Whether the lock's keys are in the cluster slot of the guarded keys.
    pub(crate) in_cluster: bool,
}

impl RedisNames {
    /// Creates the names for a lock.
    pub fn new(namespace: &str, lock: &str) -> Self {
        Self {
            users: redis_user(namespace, lock, ""),
            keys: format!("fencedlock:{{{namespace}/{lock}}}"),
            in_cluster: false,
        }
    }

    /// The names in a Redis Cluster. They share the guarded keys' hash tag, so that the fence migrates with
    /// those keys.
    pub(crate) fn with_hash_tag(&self, tag: &str) -> Self {
        let lock = self
            .keys
            .trim_start_matches("fencedlock:{")
            .trim_end_matches('}');
        Self {
            keys: format!("fencedlock:{{{tag}}}:{lock}"),
            in_cluster: true,
            ..self.clone()
        }
    }

    /// The names for the lock's canary, whose users have a distinct prefix.
    pub fn canary(&self) -> Self {
        Self {
            users: format!("{CANARY}{}", self.users),
            keys: format!("{}:canary", self.keys),
            in_cluster: self.in_cluster,
        }
    }

    /// The user of an epoch.
    pub fn user(&self, epoch: impl fmt::Display) -> String {
        format!("{}{epoch}", self.users)
    }

    /// The key that stores the epoch and holder.
    pub fn fence(&self) -> &str {
        &self.keys
    }

    /// A key under the lock's prefix.
    pub fn key(&self, name: &str) -> String {
        format!("{}:{name}", self.keys)
    }

    /// Whether a key stores state of the lock, under any hash tag.
    pub(crate) fn is_state_key(&self, key: &str) -> bool {
        let tag = key
            .strip_prefix("fencedlock:{")
            .and_then(|rest| rest.split_once('}'))
            .map(|(tag, _)| tag);
        let untagged = self.state_keys();
        let with_hash_tag = tag.map(|tag| self.with_hash_tag(tag).state_keys());
        untagged
            .iter()
            .chain(with_hash_tag.iter().flatten())
            .any(|state_key| state_key == key)
    }

    /// The keys that store the fence, the last lockout and the last persisted lockout.
    pub(crate) fn fence_keys(&self) -> [String; 3] {
        [self.keys.clone(), self.key(CLOSED), self.key(PERSISTED)]
    }

    /// All keys that store the lock's state.
    pub(crate) fn state_keys(&self) -> [String; 4] {
        [
            self.keys.clone(),
            self.key(BOUNDARY),
            self.key(CLOSED),
            self.key(PERSISTED),
        ]
    }

    /// The epoch of a user, if it belongs to this lock.
    pub(crate) fn epoch_of(&self, user: &str) -> Option<u64> {
        let epoch = user.strip_prefix(&self.users)?;
        epoch
            .bytes()
            .all(|byte| byte.is_ascii_digit())
            .then(|| epoch.parse().ok())?
    }

    /// Selects this lock's users, keyed by epoch.
    pub(crate) fn owner_users(&self, users: &[String]) -> BTreeMap<u64, String> {
        users
            .iter()
            .filter_map(|user| Some((self.epoch_of(user)?, user.clone())))
            .collect()
    }
}

/// The key that stores the name of the registered boundary.
pub(crate) const BOUNDARY: &str = "boundary";
/// The keys that store the last lockout and the last persisted lockout.
pub(crate) const CLOSED: &str = "closed";
pub(crate) const PERSISTED: &str = "kept";

/// The prefix of canary users.
const CANARY: &str = "canary-";

/// Whether a user was made by fencedlock: for an owner of any lock, or for a canary.
pub(crate) fn is_managed(user: &str) -> bool {
    is_owner(user.strip_prefix(CANARY).unwrap_or(user))
}

/// Whether a user belongs to an owner of any lock.
pub(crate) fn is_owner(user: &str) -> bool {
    user.starts_with("fl.")
}

#[cfg(test)]
mod tests {
    use fencedlock_core::epoch::password_hash;

    use super::*;

    #[test]
    fn users_belong_to_one_lock() {
        let all: Vec<_> = [
            "fl.n.a.7",
            "fl.n.a.41",
            "fl.n.a.b.7",
            "fl.n.a.5.7",
            "fl.m.a.7",
            "fl.n.a.x",
            "fl.n.a.",
            "canary-fl.n.a.9",
        ]
        .map(str::to_owned)
        .into();
        let epochs = |names: &RedisNames| names.owner_users(&all).into_keys().collect::<Vec<_>>();
        let names = RedisNames::new("n", "a");
        assert_eq!(epochs(&names), [7, 41]);
        assert_eq!(epochs(&RedisNames::new("n", "a.5")), [7]);
        assert_eq!(epochs(&names.canary()), [9]);
        assert_eq!(names.user(7), "fl.n.a.7");
        assert!(is_managed("canary-fl.n.a.9") && is_managed("fl.n.a.7") && !is_managed("default"));
    }

    #[test]
    fn cluster_fence_shares_the_hash_tag_of_the_keys() {
        let names = RedisNames::new("n", "a");
        let with_hash_tag = names.with_hash_tag("ledger");
        assert_eq!(
            (names.fence(), with_hash_tag.fence()),
            ("fencedlock:{n/a}", "fencedlock:{ledger}:n/a")
        );
        assert_eq!(
            (with_hash_tag.user(7), with_hash_tag.canary().key("x")),
            (names.user(7), "fencedlock:{ledger}:n/a:canary:x".to_owned())
        );
        for (key, expected) in [
            ("fencedlock:{ledger}:n/a", true),
            ("fencedlock:{ledger}:n/a:kept", true),
            ("fencedlock:{n/a}:boundary", true),
            ("fencedlock:{ledger}:n/ab", false),
            ("fencedlock:{n/ab}", false),
        ] {
            assert_eq!(names.is_state_key(key), expected, "{key}");
        }
    }

    #[test]
    fn malformed_password_hashes_are_rejected() {
        let hash = "0f".repeat(32);
        assert_eq!(password_hash(&format!("pod_x_{hash}")), Some(hash.as_str()));
        for holder in [
            hash.as_str(),
            "pod_",
            "pod",
            &format!("pod_{}", hash.to_uppercase()),
            &format!("pod_{hash}0"),
        ] {
            assert_eq!(password_hash(holder), None, "{holder}");
        }
    }
}
