//! MySQL and MariaDB as a [`Store`].

use std::sync::Arc;

use fencedlock_core::api::{FencedLock, WriteBoundary};
use fencedlock_rules::coverage::GuardId;
use fencedlock_store::{
    Backend, ConnectionSource, PermissionReader, Store, StoreContext,
    manual_guard::ManualGuard,
    restore::GuardHistory,
    worker_command::{WorkerCommand, WorkerGrant},
};
use futures::FutureExt;
use kube::ResourceExt;

use super::{
    MySql, SharedState,
    guard::{migrations, template::trigger_prefix},
    manual_guard::MySqlManualGuard,
    worker,
};

/// The store of the boundaries of type MySQL.
#[derive(Default)]
pub struct MySqlStore {
    shared: SharedState,
}

impl MySqlStore {
    fn plain_backend(&self, context: &StoreContext, boundary: &WriteBoundary) -> Option<MySql> {
        let access = ConnectionSource::of_boundary(&context.client, boundary)?;

        Some(
            MySql::new(access, boundary)?
                .with_logins(&context.logins)
                .with_timers(context.timers)
                .with_shared_state(&self.shared, &context.schedulers),
        )
    }
}

impl Store for MySqlStore {
    fn backend(
        &self,
        context: &StoreContext,
        boundary: &WriteBoundary,
        lock: Option<&FencedLock>,
    ) -> Option<Arc<dyn Backend>> {
        let backend = self.plain_backend(context, boundary)?;
        let backend = backend.with_history(GuardHistory::of(boundary, lock));
        Some(Arc::new(backend.with_database_epochs(
            lock.map(|lock| lock.spec.has_database_epochs()),
        )))
    }

    fn permission_reader(
        &self,
        context: &StoreContext,
        boundary: &WriteBoundary,
        _: Option<&FencedLock>,
    ) -> Option<PermissionReader> {
        let namespace = boundary.namespace()?;
        let backend = self.plain_backend(context, boundary)?;

        let store_id = boundary.spec.store_id();
        let guard_ids = vec![GuardId::trigger(&trigger_prefix(
            &namespace,
            &boundary.name_any(),
        ))];

        let by_name =
            move |schema: &str, name: &str| GuardId::table(&namespace, &store_id, schema, name);
        let read = |_| async move { backend.permissions(by_name).await }.boxed();
        Some(PermissionReader {
            guard_ids,
            input_hash: 0,
            read: Box::new(read),
        })
    }

    fn has_outdated_proof(&self, boundary: &WriteBoundary) -> bool {
        migrations::has_outdated_proof(boundary)
    }

    fn manual_guard(&self) -> Option<&'static dyn ManualGuard> {
        Some(&MySqlManualGuard)
    }

    fn prepare_worker(&self, command: &mut WorkerCommand, grant: &WorkerGrant<'_>) {
        if grant.has_boundary {
            let folder = worker::add_claim(command, grant.claim);
            command.folders.extend(folder);
        }
    }
}
