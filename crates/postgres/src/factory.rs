//! PostgreSQL as a [`Store`].

use std::{ffi::OsString, sync::Arc};

use fencedlock_core::api::{FencedLock, Ledger, WriteBoundary, WritesPerEpoch};
use fencedlock_rules::coverage::GuardId;
use fencedlock_store::{
    Backend, ConnectionSource, Connector, PermissionReader, Store, StoreContext,
    blocked::BlockedActivations,
    manual_guard::ManualGuard,
    restore::GuardHistory,
    worker_command::{ClaimDelivery, WorkerCommand, WorkerGrant},
};
use futures::FutureExt;
use kube::ResourceExt;

use super::{
    BoundaryRef, Conditional, Database, Databases, Postgres, coverage, guard::names::ObjectNames,
    guard_plans, manual_guard::PostgresManualGuard, trigger, worker,
};

/// The store of the boundaries of type Postgres.
#[derive(Default)]
pub struct PostgresStore {
    databases: Databases,
    blocked: BlockedActivations,
}

impl PostgresStore {
    fn database(
        &self,
        context: &StoreContext,
        boundary: &WriteBoundary,
    ) -> Option<(ConnectionSource, Arc<Database>)> {
        let namespace = boundary.namespace()?;
        let access = ConnectionSource::of_boundary(&context.client, boundary)?;
        let connector = Connector::from(access.clone()).with_logins(&context.logins);

        Some((
            access,
            self.databases.get(&connector, || {
                Database::new(connector.clone(), &namespace, &context.schedulers)
            }),
        ))
    }
}

impl Store for PostgresStore {
    fn backend(
        &self,
        context: &StoreContext,
        boundary: &WriteBoundary,
        lock: Option<&FencedLock>,
    ) -> Option<Arc<dyn Backend>> {
        let spec = boundary.spec.postgres.clone()?;
        let boundary_ref = BoundaryRef {
            namespace: &boundary.namespace()?,
            boundary: &boundary.name_any(),
            lock: &boundary.spec.lock_ref.name,
            uid: boundary.metadata.uid.as_deref().unwrap_or_default(),
            generation: boundary.metadata.generation.unwrap_or_default(),
        };
        let (access, database) = self.database(context, boundary)?;

        if let Some(declared) = spec.conditional_update.clone() {
            let writes = boundary
                .spec
                .writes_per_epoch
                .unwrap_or(WritesPerEpoch::Many);
            return Some(Arc::new(
                Conditional::new(access, boundary_ref, spec, declared, writes)
                    .with_database(database)
                    .with_timers(context.timers),
            ));
        }

        let mode = boundary.spec.mode_or_default();
        let mut guarded =
            Postgres::new(access, boundary_ref, spec, mode, Arc::clone(&self.blocked));
        if let Some(lock) = lock {
            guarded = guarded.with_database_epochs(lock.spec.has_database_epochs());
        }

        Some(Arc::new(
            guarded
                .with_history(GuardHistory::of(boundary, lock))
                .accepting(boundary.spec.accept_side_effects.clone())
                .with_database(database)
                .with_timers(context.timers),
        ))
    }

    fn permission_reader(
        &self,
        context: &StoreContext,
        boundary: &WriteBoundary,
        _: Option<&FencedLock>,
    ) -> Option<PermissionReader> {
        let namespace = boundary.namespace()?;
        let spec = boundary.spec.postgres.clone()?;
        let (_, database) = self.database(context, boundary)?;
        let store_id = boundary.spec.store_id();
        let trigger = trigger(
            &namespace,
            &boundary.name_any(),
            &boundary.spec.lock_ref.name,
        );

        let whole_spec = boundary.spec.clone();
        let read = |_| {
            let requested = tokio::time::Instant::now();
            async move {
                let mut permissions = coverage::read(
                    &database,
                    requested,
                    (&namespace, &store_id),
                    &spec.writer_roles,
                )
                .await?;
                guard_plans::add(
                    &database,
                    requested,
                    &namespace,
                    &whole_spec,
                    &mut permissions,
                )
                .await;
                Ok(permissions)
            }
            .boxed()
        };

        Some(PermissionReader {
            guard_ids: vec![GuardId::trigger(&trigger)],
            input_hash: 0,
            read: Box::new(read),
        })
    }

    fn ledger_trigger(&self, boundary: &WriteBoundary, ledger: &Ledger) -> Option<String> {
        let spec = &boundary.spec;
        let namespace = boundary.namespace()?;
        let names = ObjectNames::new(&namespace, &boundary.name_any(), &spec.lock_ref.name);
        if spec.only_checks_transactions() {
            // This trigger only marks the guard's database.
            return Some(names.key_trigger());
        }
        spec.guards_ledger(ledger).then(|| names.trigger())
    }

    fn manual_guard(&self) -> Option<&'static dyn ManualGuard> {
        Some(&PostgresManualGuard)
    }

    /// A claim is harmless without a guard, so every worker gets it.
    fn prepare_worker(&self, command: &mut WorkerCommand, grant: &WorkerGrant<'_>) {
        worker::add_claim(command, grant.claim, grant.delivery);
    }

    fn worker_warnings(&self, arguments: &[OsString], delivery: ClaimDelivery) -> Vec<String> {
        worker::warnings(arguments, delivery)
    }
}
