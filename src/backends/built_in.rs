//! Selects the built-in backend for a WriteBoundary's spec.

use std::{
    fmt,
    hash::{BuildHasher, BuildHasherDefault, DefaultHasher},
    sync::Arc,
    time::Duration,
};

use futures::{FutureExt, future};
use kube::{Client, ResourceExt};

use super::{
    kubernetes, mysql, postgres, redis,
    service_account::{self, AccountGuard, SharedAccountState},
};
use crate::{
    api::{BoundaryType, Connection, FencedLock, GuardMode, ProofSchedule, WriteBoundary, WritesPerEpoch},
    boundary::{
        access::{ConnectionSource, Connector},
        backend::{Backend, Backends},
        error::BackendError,
        permissions::PermissionReader,
    },
    verdict::coverage::{GuardId, Permissions},
};

/// The built-in backends: PostgreSQL (managed guard or conditional update), MySQL, Kubernetes objects and Redis.
#[derive(Clone)]
pub struct BuiltInBackends {
    client: Client,
    blocked_activations: postgres::BlockedActivations,
    databases: postgres::Databases,
    kubernetes: kubernetes::KubernetesState,
    accounts: SharedAccountState,
    redis: Arc<redis::SharedState>,
    mysql: mysql::SharedState,
}

impl BuiltInBackends {
    /// Creates backends that use this client to read Secrets and write fences to objects.
    pub fn new(client: Client) -> Self {
        Self {
            client,
            blocked_activations: Arc::default(),
            databases: postgres::Databases::default(),
            kubernetes: kubernetes::KubernetesState::default(),
            accounts: SharedAccountState::default(),
            redis: Arc::default(),
            mysql: mysql::SharedState::default(),
        }
    }

    /// Sets the API servers, so that the guard of Kubernetes objects is probed at each of them.
    #[must_use]
    pub fn with_servers(mut self, servers: kubernetes::ApiServers) -> Self {
        self.kubernetes.servers = servers;
        self
    }

    /// Overrides the drain time of ServiceAccount boundaries, for tests. A shorter one breaks their contract.
    #[doc(hidden)]
    #[must_use]
    pub fn with_drain(mut self, drain: Duration) -> Self {
        self.accounts.drain = drain;
        self
    }

    /// The connection settings for a server whose URL is in a Secret in the boundary's namespace.
    fn access(&self, namespace: &str, connection: &Connection, field: &'static str) -> ConnectionSource {
        let key = connection.secret_key_ref.clone();
        ConnectionSource::Secret { client: self.client.clone(), namespace: namespace.to_owned(), key, field }
    }

    fn database(
        &self,
        boundary: &WriteBoundary,
        namespace: &str,
        access: ConnectionSource,
    ) -> Arc<postgres::Database> {
        self.databases.get(namespace, &Connector::from(access).with_spec(boundary.spec.connection.as_ref()))
    }

    fn mysql(&self, boundary: &WriteBoundary) -> Option<mysql::MySql> {
        let connection = &boundary.spec.mysql.as_ref()?.connection;
        let access = self.access(&boundary.namespace()?, connection, "spec.mysql.connection.secretKeyRef");
        Some(mysql::MySql::new(access, boundary)?.with_shared_state(&self.mysql))
    }
}

impl fmt::Debug for BuiltInBackends {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("BuiltIn")
    }
}

impl Backends for BuiltInBackends {
    fn backend(&self, boundary: &WriteBoundary) -> Option<Arc<dyn Backend>> {
        self.backend_for_lock(boundary, None)
    }

    fn backend_for_lock(
        &self,
        boundary: &WriteBoundary,
        lock: Option<&FencedLock>,
    ) -> Option<Arc<dyn Backend>> {
        let namespace = boundary.namespace()?;
        let name = boundary.name_any();
        let mode = boundary.spec.mode.unwrap_or(GuardMode::Observe);
        let connection = boundary.spec.connection.as_ref();
        let spec = match boundary.spec.type_ {
            BoundaryType::Kubernetes => {
                let spec = boundary.spec.kubernetes.clone()?;
                let kubernetes =
                    kubernetes::Kubernetes::new(self.client.clone(), namespace, name, spec, mode);
                return Some(Arc::new(kubernetes.with_shared_state(&self.kubernetes)));
            }
            BoundaryType::ServiceAccount => {
                let guard = AccountGuard::new(&self.client, boundary, &self.kubernetes, &self.accounts)?;
                return Some(Arc::new(guard));
            }
            BoundaryType::Redis => {
                let spec = boundary.spec.redis.clone()?;
                let access = self.access(&namespace, &spec.connection, "spec.redis.connection.secretKeyRef");
                let known_for = ProofSchedule::max_age_of(boundary.spec.proof.as_ref());
                let boundary_ref = redis::RedisBoundaryRef {
                    namespace,
                    boundary: name,
                    lock: boundary.spec.lock_ref.name.clone(),
                    known_for,
                };
                let redis = redis::Redis::new(access, boundary_ref, spec, mode)
                    .with_connection_spec(connection)
                    .with_grant_checks(&self.client);
                return Some(Arc::new(redis.with_shared_state(&self.redis)));
            }
            BoundaryType::MySQL => {
                let has_database_epochs = lock.map(|lock| lock.spec.has_database_epochs());
                return Some(Arc::new(self.mysql(boundary)?.with_database_epochs(has_database_epochs)));
            }
            BoundaryType::Postgres => boundary.spec.postgres.as_ref()?,
            BoundaryType::External => return None,
        };
        let boundary_ref = postgres::BoundaryRef {
            namespace: &namespace,
            boundary: &name,
            lock: &boundary.spec.lock_ref.name,
            uid: boundary.metadata.uid.as_deref().unwrap_or_default(),
            generation: boundary.metadata.generation.unwrap_or_default(),
        };
        let access = self.access(&namespace, &spec.connection, "spec.postgres.connection.secretKeyRef");
        let database = self.database(boundary, &namespace, access.clone());
        if let Some(declared) = spec.conditional_update.clone() {
            let writes = boundary.spec.writes_per_epoch.unwrap_or(WritesPerEpoch::Many);
            return Some(Arc::new(
                postgres::Conditional::new(access, boundary_ref, spec.clone(), declared, writes)
                    .with_database(database),
            ));
        }
        let mut guarded = postgres::Postgres::new(
            access,
            boundary_ref,
            spec.clone(),
            mode,
            Arc::clone(&self.blocked_activations),
        );
        if let Some(lock) = lock {
            guarded = guarded.with_database_epochs(lock.spec.has_database_epochs());
        }
        Some(Arc::new(guarded.with_database(database)))
    }

    fn permission_reader(
        &self,
        boundary: &WriteBoundary,
        lock: Option<&FencedLock>,
    ) -> Option<PermissionReader> {
        let namespace = boundary.namespace()?;
        match boundary.spec.type_ {
            BoundaryType::Postgres => {
                let spec = boundary.spec.postgres.clone()?;
                let access =
                    self.access(&namespace, &spec.connection, "spec.postgres.connection.secretKeyRef");
                let database = self.database(boundary, &namespace, access);
                let store_id = boundary.spec.store_id(&spec.connection);
                let trigger =
                    postgres::trigger(&namespace, &boundary.name_any(), &boundary.spec.lock_ref.name);
                let read = |_| {
                    let requested = tokio::time::Instant::now();
                    async move {
                        postgres::coverage::read(
                            &database,
                            requested,
                            (&namespace, &store_id),
                            &spec.writer_roles,
                        )
                        .await
                    }
                    .boxed()
                };
                Some(PermissionReader {
                    guard_ids: vec![GuardId::trigger(&trigger)],
                    input_hash: 0,
                    read: Box::new(read),
                })
            }
            BoundaryType::MySQL => {
                let backend = self.mysql(boundary)?;
                let store_id = boundary.spec.store_id(&boundary.spec.mysql.as_ref()?.connection);
                let guard_ids =
                    vec![GuardId::trigger(&mysql::trigger_prefix(&namespace, &boundary.name_any()))];
                let by_name =
                    move |schema: &str, name: &str| GuardId::table(&namespace, &store_id, schema, name);
                let read = |_| async move { backend.permissions(by_name).await }.boxed();
                Some(PermissionReader { guard_ids, input_hash: 0, read: Box::new(read) })
            }
            BoundaryType::Kubernetes => {
                let spec = boundary.spec.kubernetes.clone()?;
                let owners = lock.map(kubernetes::coverage::LockOwners::from_lock).unwrap_or_default();
                let input_hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(&owners);
                let Self { client, kubernetes, .. } = self.clone();
                let name = boundary.name_any();
                let read = |previous| {
                    async move {
                        let boundary = (namespace.as_str(), name.as_str());
                        kubernetes::coverage::read(&client, &kubernetes, boundary, &spec, &owners, previous)
                            .await
                    }
                    .boxed()
                };
                Some(PermissionReader { guard_ids: Vec::new(), input_hash, read: Box::new(read) })
            }
            BoundaryType::Redis => {
                // The operator creates the owner's user and deletes it at a takeover, so a former owner has
                // no permissions to check.
                let scope = "Redis server (the owner's user)".to_owned();
                let permissions =
                    Permissions { scope, writers: Vec::new(), writable: Ok(Vec::new()), exempt: Vec::new() };
                Some(PermissionReader {
                    guard_ids: Vec::new(),
                    input_hash: 0,
                    read: Box::new(|_| future::ok(permissions).boxed()),
                })
            }
            BoundaryType::ServiceAccount | BoundaryType::External => None,
        }
    }

    fn release_orphans(&self) -> future::BoxFuture<'_, Result<usize, BackendError>> {
        service_account::release_orphans(&self.client, &self.accounts).boxed()
    }

    fn ledger(&self, boundary: &WriteBoundary) -> Option<ConnectionSource> {
        let ledger = boundary.spec.external.as_ref()?.ledger.as_ref()?;
        Some(self.access(
            &boundary.namespace()?,
            &ledger.connection,
            "spec.external.ledger.connection.secretKeyRef",
        ))
    }
}
