//! The in-memory boundaries as a [`Store`].

use std::sync::Arc;

use fencedlock_core::api::{FencedLock, WriteBoundary};
use fencedlock_store::{Backend, PermissionReader, Store, StoreContext};
use kube::ResourceExt;

use super::backend::MemoryBackends;

impl Store for MemoryBackends {
    fn backend(
        &self,
        _: &StoreContext,
        boundary: &WriteBoundary,
        _: Option<&FencedLock>,
    ) -> Option<Arc<dyn Backend>> {
        Some(Arc::new(
            self.of(&boundary.namespace()?, &boundary.name_any()),
        ))
    }

    fn permission_reader(
        &self,
        _: &StoreContext,
        _: &WriteBoundary,
        _: Option<&FencedLock>,
    ) -> Option<PermissionReader> {
        None
    }
}
