//! Kubernetes objects as a [`Store`].

use std::{
    hash::{BuildHasher, BuildHasherDefault, DefaultHasher},
    sync::Arc,
};

use fencedlock_core::api::{FencedLock, WriteBoundary};
use fencedlock_store::{Backend, PermissionReader, Store, StoreContext};
use futures::FutureExt;
use kube::ResourceExt;

use super::{Kubernetes, KubernetesState, coverage};

/// The store of the boundaries of type Kubernetes. Clones share one state.
#[derive(Clone, Default)]
pub struct ObjectStore {
    pub shared: KubernetesState,
}

impl Store for ObjectStore {
    fn backend(
        &self,
        context: &StoreContext,
        boundary: &WriteBoundary,
        _: Option<&FencedLock>,
    ) -> Option<Arc<dyn Backend>> {
        let spec = boundary.spec.kubernetes.clone()?;
        let mode = boundary.spec.mode_or_default();

        let kubernetes = Kubernetes::new(
            context.client.clone(),
            boundary.namespace()?,
            boundary.name_any(),
            spec,
            mode,
        );
        Some(Arc::new(kubernetes.with_shared_state(&self.shared)))
    }

    fn permission_reader(
        &self,
        context: &StoreContext,
        boundary: &WriteBoundary,
        lock: Option<&FencedLock>,
    ) -> Option<PermissionReader> {
        let namespace = boundary.namespace()?;
        let name = boundary.name_any();
        let spec = boundary.spec.kubernetes.clone()?;

        let owners = lock.map_or_default(coverage::LockOwners::from_lock);
        let input_hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(&owners);

        let client = context.client.clone();
        let shared = self.shared.clone();
        let read = |previous| {
            async move {
                coverage::read(
                    &client,
                    &shared,
                    (&namespace, &name),
                    &spec,
                    &owners,
                    previous,
                )
                .await
            }
            .boxed()
        };

        Some(PermissionReader {
            guard_ids: Vec::new(),
            input_hash,
            read: Box::new(read),
        })
    }
}
