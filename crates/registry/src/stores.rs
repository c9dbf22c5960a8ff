//! The one place where stores are registered.

use std::{
    collections::BTreeMap,
    sync::{Arc, LazyLock},
};

use fencedlock_core::api::BoundaryType;
use fencedlock_kubernetes::service_account::AccountStore;
use fencedlock_store::Store;

/// The store of a type. `None` if the operator cannot reach boundaries of that type.
fn built_in(type_: BoundaryType, api_server: &AccountStore) -> Option<Arc<dyn Store>> {
    Some(match type_ {
        BoundaryType::Postgres => Arc::new(fencedlock_postgres::PostgresStore::default()),
        BoundaryType::Kubernetes => Arc::new(api_server.objects.clone()),
        BoundaryType::Redis => Arc::new(fencedlock_redis::RedisStore::default()),
        BoundaryType::External => return None,
        BoundaryType::ServiceAccount => Arc::new(api_server.clone()),
        BoundaryType::MySQL => Arc::new(fencedlock_mysql::MySqlStore::default()),
    })
}

/// The built-in stores, for the questions that need no cluster and no state.
pub(crate) static STORES: LazyLock<Stores> = LazyLock::new(Stores::new);

/// The store of each type. Clones share the stores' state.
#[derive(Clone)]
pub(crate) struct Stores {
    /// In the order of [`BoundaryType`]'s variants, in which the stores also add a worker's variables.
    pub(crate) by_type: BTreeMap<BoundaryType, Arc<dyn Store>>,
    api_server: AccountStore,
}

impl Stores {
    /// Creates the built-in stores, with a state of their own.
    pub(crate) fn new() -> Self {
        let mut stores = Self {
            by_type: BTreeMap::new(),
            api_server: AccountStore::default(),
        };
        stores.register_built_in(&BoundaryType::ALL);
        stores
    }

    /// Changes a setting of the two stores in the API server. They keep their state.
    pub(crate) fn configure_api_server(&mut self, change: impl FnOnce(&mut AccountStore)) {
        change(&mut self.api_server);
        self.register_built_in(&[BoundaryType::Kubernetes, BoundaryType::ServiceAccount]);
    }

    fn register_built_in(&mut self, types: &[BoundaryType]) {
        for &type_ in types {
            if let Some(store) = built_in(type_, &self.api_server) {
                self.register(type_, store);
            }
        }
    }

    /// Sets or replaces the store of a type.
    pub(crate) fn register(&mut self, type_: BoundaryType, store: Arc<dyn Store>) {
        self.by_type.insert(type_, store);
    }

    pub(crate) fn get(&self, type_: BoundaryType) -> Option<&Arc<dyn Store>> {
        self.by_type.get(&type_)
    }
}
