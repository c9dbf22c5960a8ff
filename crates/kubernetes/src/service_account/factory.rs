//! ServiceAccounts as a [`Store`].

use std::sync::Arc;

use fencedlock_core::api::{FencedLock, WriteBoundary};
use fencedlock_store::{Backend, PermissionReader, Store, StoreContext, StoreError};
use futures::future::BoxFuture;

use super::{
    context::{AccountGuard, SharedAccountState},
    release::release_orphans,
};
use crate::objects::ObjectStore;

/// The store of the boundaries of type ServiceAccount. Clones share one state.
#[derive(Clone, Default)]
pub struct AccountStore {
    /// Both stores use the same API servers, and the same watches of RBAC and of the policies.
    pub objects: ObjectStore,
    pub shared: SharedAccountState,
}

impl Store for AccountStore {
    fn backend(
        &self,
        context: &StoreContext,
        boundary: &WriteBoundary,
        _: Option<&FencedLock>,
    ) -> Option<Arc<dyn Backend>> {
        Some(Arc::new(AccountGuard::new(
            context,
            boundary,
            &self.objects.shared,
            &self.shared,
        )?))
    }

    /// The guard covers the account's writes, whatever it is permitted to write.
    fn permission_reader(
        &self,
        _: &StoreContext,
        _: &WriteBoundary,
        _: Option<&FencedLock>,
    ) -> Option<PermissionReader> {
        None
    }

    fn release_orphans<'a>(
        &'a self,
        context: &'a StoreContext,
    ) -> BoxFuture<'a, Result<usize, StoreError>> {
        Box::pin(release_orphans(&context.client, &self.shared))
    }
}
