//! Redis and Valkey as a [`Store`].

use std::sync::Arc;

use fencedlock_core::api::{FencedLock, ProofSchedule, WriteBoundary};
use fencedlock_rules::coverage::Permissions;
use fencedlock_store::{
    Backend, ConnectionSource, PermissionReader, Store, StoreContext,
    manual_guard::ManualGuard,
    worker_command::{WorkerCommand, WorkerGrant},
};
use futures::{FutureExt, future};
use kube::ResourceExt;

use super::{Redis, RedisBoundaryRef, SharedState, manual_guard::RedisManualGuard, worker};

/// The store of the boundaries of type Redis.
#[derive(Default)]
pub struct RedisStore {
    shared: Arc<SharedState>,
}

impl Store for RedisStore {
    fn backend(
        &self,
        context: &StoreContext,
        boundary: &WriteBoundary,
        _: Option<&FencedLock>,
    ) -> Option<Arc<dyn Backend>> {
        let namespace = boundary.namespace()?;
        let spec = boundary.spec.redis.clone()?;
        let access = ConnectionSource::of_boundary(&context.client, boundary)?;

        let boundary_ref = RedisBoundaryRef {
            namespace,
            boundary: boundary.name_any(),
            lock: boundary.spec.lock_ref.name.clone(),
            known_for: ProofSchedule::max_age_of(boundary.spec.proof.as_ref()),
        };

        let redis = Redis::new(access, boundary_ref, spec, boundary.spec.mode_or_default())
            .with_grant_checks(&context.client);
        Some(Arc::new(redis.with_shared_state(&self.shared)))
    }

    /// The operator creates the owner's user and deletes it at a takeover, so a former owner has no permissions to
    /// check.
    fn permission_reader(
        &self,
        _: &StoreContext,
        boundary: &WriteBoundary,
        _: Option<&FencedLock>,
    ) -> Option<PermissionReader> {
        boundary.metadata.namespace.as_ref()?;

        let scope = "Redis server (the owner's user)".to_owned();
        let permissions = Permissions {
            scope,
            writers: Vec::new(),
            writable: Ok(Vec::new()),
            exempt: Vec::new(),
        };

        let read = |_| future::ok(permissions).boxed();
        Some(PermissionReader {
            guard_ids: Vec::new(),
            input_hash: 0,
            read: Box::new(read),
        })
    }

    fn manual_guard(&self) -> Option<&'static dyn ManualGuard> {
        Some(&RedisManualGuard)
    }

    /// A login fails if its user does not exist, and only a guard that enforces creates it.
    fn prepare_worker(&self, command: &mut WorkerCommand, grant: &WorkerGrant<'_>) {
        if grant.is_enforced {
            worker::add_login(command, grant.password, grant.lock, grant.epoch);
        } else if grant.has_boundary {
            worker::warn_of_switch(command, grant.password, grant.lock, grant.epoch);
        }
    }
}
