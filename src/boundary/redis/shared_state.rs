//! The state that an operator's Redis backends share.

use std::{
    collections::HashMap,
    hash::Hash,
    sync::{Arc, Weak},
};

use parking_lot::Mutex;

use super::{basis::PolledBasis, command_table::CommandTable, shared_poll::SharedPoll};

/// Boundaries share connections and replies only if they have equal keys.
#[derive(PartialEq, Eq, Hash)]
pub(super) struct ServerKey {
    pub(super) namespace: String,
    /// A digest of the primary's address, the login and the certificates.
    pub(super) connection: String,
    /// After a failover, the same address can lead to another server.
    pub(super) run_id: String,
}

/// The state that an operator's Redis backends share.
#[derive(Default)]
#[non_exhaustive]
pub struct SharedState {
    /// Connects each boundary's examinations with its poller, by namespace and name.
    pub(super) bases: WeakMap<(String, String), PolledBasis>,
    pub(super) polls: WeakMap<ServerKey, SharedPoll>,
    pub(super) command_tables: WeakMap<ServerKey, CommandTable>,
}

/// Values that exist for as long as they are in use.
pub(super) struct WeakMap<K, V>(Mutex<HashMap<K, Weak<V>>>);

impl<K, V> Default for WeakMap<K, V> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<K: Eq + Hash, V: Default> WeakMap<K, V> {
    pub(super) fn get_or_default(&self, key: K) -> Arc<V> {
        let mut all = self.0.lock();
        all.get(&key).and_then(Weak::upgrade).unwrap_or_else(|| {
            let value = Arc::default();
            all.retain(|_, value| value.strong_count() > 0);
            all.insert(key, Arc::downgrade(&value));
            value
        })
    }
}
