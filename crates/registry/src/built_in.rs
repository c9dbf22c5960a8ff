//! Passes each of the operator's questions to the store of a WriteBoundary's type.

use std::{fmt, sync::Arc, time::Duration};

use fencedlock_core::api::{FencedLock, Ledger, WriteBoundary};
use fencedlock_kubernetes::objects;
use fencedlock_rules::conditions::ledger::Counts;
use fencedlock_store::{
    Backend, Backends, ConnectionSource, PermissionReader, StoreContext, StoreError, Timers,
    access::LoginCache, scheduler::Schedulers,
};
use futures::{FutureExt, future};
use kube::Client;

use super::stores::{STORES, Stores};

/// The built-in backends: PostgreSQL (managed guard or conditional update), MySQL, Kubernetes objects and Redis.
#[derive(Clone)]
pub struct BuiltInBackends {
    context: StoreContext,
    stores: Stores,
}

impl BuiltInBackends {
    /// Creates backends that use this client to read Secrets and write fences to objects.
    pub fn new(client: Client) -> Self {
        let context = StoreContext {
            client,
            logins: LoginCache::default(),
            schedulers: Schedulers::default(),
            timers: Timers::default(),
        };
        Self {
            context,
            stores: Stores::new(),
        }
    }

    /// Sets the API servers, so that the guard of Kubernetes objects is probed at each of them.
    #[must_use]
    pub fn with_servers(mut self, servers: objects::ApiServers) -> Self {
        self.stores
            .configure_api_server(|store| store.objects.shared.servers = servers);
        self
    }

    /// Overrides the drain time of ServiceAccount boundaries, for tests. A shorter one breaks their contract.
    #[doc(hidden)]
    #[must_use]
    pub fn with_drain(mut self, drain: Duration) -> Self {
        self.stores
            .configure_api_server(|store| store.shared.drain = drain);
        self
    }

    /// Replaces the default timers, for tests.
    #[must_use]
    pub fn with_timers(mut self, timers: Timers) -> Self {
        self.context.timers = timers;
        self
    }

    /// The connection settings of an external receiver's ledger. `None` if it has no ledger.
    pub fn ledger_connection(&self, boundary: &WriteBoundary) -> Option<ConnectionSource> {
        boundary.spec.ledger()?;
        ConnectionSource::of_boundary(&self.context.client, boundary)
    }
}

impl fmt::Debug for BuiltInBackends {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("BuiltIn")
    }
}

impl Backends for BuiltInBackends {
    fn backend(
        &self,
        boundary: &WriteBoundary,
        lock: Option<&FencedLock>,
    ) -> Option<Arc<dyn Backend>> {
        self.stores
            .get(boundary.spec.type_)?
            .backend(&self.context, boundary, lock)
    }

    fn opener(&self, boundary: &WriteBoundary) -> Option<Arc<dyn Backend>> {
        let context = StoreContext {
            logins: self.context.logins.for_opening(),
            ..self.context.clone()
        };
        self.stores
            .get(boundary.spec.type_)?
            .backend(&context, boundary, None)
    }

    fn permission_reader(
        &self,
        boundary: &WriteBoundary,
        lock: Option<&FencedLock>,
    ) -> Option<PermissionReader> {
        self.stores
            .get(boundary.spec.type_)?
            .permission_reader(&self.context, boundary, lock)
    }

    fn timers(&self) -> Timers {
        self.context.timers
    }

    fn release_orphans(&self) -> future::BoxFuture<'_, Result<usize, StoreError>> {
        let releases: Vec<_> = self
            .stores
            .by_type
            .values()
            .map(|store| store.release_orphans(&self.context))
            .collect();
        future::join_all(releases)
            .map(|counts| counts.into_iter().sum::<Result<usize, StoreError>>())
            .boxed()
    }

    fn has_outdated_proof(&self, boundary: &WriteBoundary) -> bool {
        self.stores
            .get(boundary.spec.type_)
            .is_some_and(|store| store.has_outdated_proof(boundary))
    }

    fn count_ledger(
        &self,
        boundary: &WriteBoundary,
    ) -> Option<future::BoxFuture<'static, Result<Counts, StoreError>>> {
        fencedlock_postgres::ledger::read::count(
            self.ledger_connection(boundary)?,
            boundary,
            &self.context.schedulers,
        )
    }

    fn ledger_trigger(&self, boundary: &WriteBoundary, ledger: &Ledger) -> Option<String> {
        self.stores
            .get(boundary.spec.type_)?
            .ledger_trigger(boundary, ledger)
    }
}

/// See [`Backends::ledger_trigger`].
pub fn ledger_trigger(boundary: &WriteBoundary, ledger: &Ledger) -> Option<String> {
    STORES
        .get(boundary.spec.type_)?
        .ledger_trigger(boundary, ledger)
}

#[cfg(test)]
mod tests {
    use fencedlock_core::{
        api::BoundaryType,
        epoch::{Epoch, Holder},
    };
    use fencedlock_memory::{MemoryBackends, canary::Flaw};
    use fencedlock_store::{Activation, ExamineRequest, Handover, Owner, Urgency, proof::conclude};
    use http::{Request, Response};
    use k8s_openapi::jiff::Timestamp;
    use kube::client::Body;
    use serde_json::json;

    use super::*;

    fn client_without_cluster() -> Client {
        let not_found =
            |_: Request<Body>| future::ready(Response::builder().status(404).body(Body::empty()));
        Client::new(tower::service_fn(not_found), "n")
    }

    async fn is_proven(backend: &dyn Backend) -> bool {
        let request = ExamineRequest::default();
        let report = backend
            .examine(&request, Urgency::Routine)
            .await
            .await
            .unwrap();
        conclude(&report, None, Some(1), Timestamp::UNIX_EPOCH)
            .1
            .is_some()
    }

    #[tokio::test]
    async fn a_registered_store_is_reached_activated_and_proven() {
        // The only type that has no store.
        let spec = json!({"lockRef": {"name": "a"}, "type": "External", "external": {"receiver": "memory"}});
        let mut boundary = WriteBoundary::new("b", serde_json::from_value(spec).unwrap());
        boundary.metadata.namespace = Some("n".to_owned());
        let memory = MemoryBackends::default();
        let mut backends = BuiltInBackends::new(client_without_cluster());
        assert!(backends.reader(&boundary).is_none());

        backends
            .stores
            .register(BoundaryType::External, Arc::new(memory.clone()));

        let backend = backends.backend(&boundary, None).unwrap();
        let owner = Owner {
            epoch: Epoch::new(7).unwrap(),
            holder: Some(Holder::new("x").unwrap()),
            pod_uid: None,
        };
        assert_eq!(
            backend.activate(&owner, true).await.unwrap(),
            Handover::Finished(Activation::Activated)
        );
        let target = memory.of("n", "b");
        assert!(target.accepts(7, "x") && !target.accepts(6, "x"));
        assert!(is_proven(&*backend).await);
        target.flaw([Flaw::AcceptsStale]);
        assert!(!is_proven(&*backend).await);
    }
}
