//! Reads a boundary's Secrets and store with the operator's backends, and changes nothing.

use std::{
    collections::{HashMap, hash_map::Entry},
    time::Duration,
};

use fencedlock_core::api::{BoundaryVerdict, Extended, WriteBoundary};
use fencedlock_registry::BuiltInBackends;
use fencedlock_rules::{
    SetupFault,
    coverage::{self, Guard, GuardId},
    problems::{
        predicted::{Namespace, StoreReading, is_diagnosed},
        secret_names,
    },
};
use fencedlock_store::{Backends, preview::Preview};
use kube::ResourceExt;
use serde_json::json;

use super::secrets::{Address, Secrets};

const TIMEOUT: Duration = Duration::from_secs(30);

/// What is needed to read the stores of one namespace.
pub(super) struct Stores<'a> {
    pub(super) secrets: Secrets<'a>,
    pub(super) address: Option<&'a Address>,
    /// The namespace and name of the operator's ServiceAccount.
    pub(super) operator: (&'a str, &'a str),
    /// By the boundary and its lock's spec, so that a store is read again only after a fix has changed one of them.
    pub(super) previews: HashMap<String, Preview>,
}

impl Stores<'_> {
    /// Also returns why a part could not be read.
    pub(super) async fn read(
        &mut self,
        namespace: &Namespace,
        boundary: &Extended<WriteBoundary>,
    ) -> (StoreReading, Vec<String>) {
        let (home, account) = self.operator;
        let mut reading = StoreReading {
            operator: Some(format!("system:serviceaccount:{home}:{account}")),
            ..StoreReading::default()
        };
        let mut unknown = Vec::new();
        let names = secret_names(&boundary.spec);
        for name in &names {
            match self.secrets.are_readable_by(self.operator, name).await {
                Ok(true) => continue,
                Ok(false) => {
                    let message = format!(
                        "the operator, ServiceAccount {home}/{account}, may not get Secret {name:?}: grant it that with a RoleBinding"
                    );
                    reading.faults.push((SetupFault::SecretForbidden, message));
                }
                Err(cause) => unknown.push(cause),
            }
            break;
        }
        if !is_diagnosed(boundary) {
            return (reading, unknown);
        }
        let backends = match self.secrets.client_for(&names, self.address).await {
            Ok(client) => BuiltInBackends::new(client),
            Err(cause) => {
                unknown.push(cause);
                return (reading, unknown);
            }
        };
        let lock = namespace.lock(&boundary.spec.lock_ref.name);
        let preview = match self.previews.entry(json!([boundary, lock.map(|lock| &lock.spec)]).to_string()) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => new.insert(Preview::read(&backends, boundary, lock, TIMEOUT).await),
        };
        let guards = guards(&backends, namespace, self.secrets.namespace);
        let with_id = |id: &GuardId| {
            guards.iter().filter(|(ids, _)| ids.contains(id)).map(|(_, guard)| guard.clone()).collect()
        };
        unknown.extend(preview.add_to(&mut reading, boundary, with_id).map(|error| {
            format!("its store was not checked: {error}. If only pods can reach it, forward its port, and pass --address")
        }));
        (reading, unknown)
    }

    /// Points a `spec.connection` that has a host at `--address`. A URL is changed in its Secret.
    pub(super) fn redirect(&self, boundary: &mut WriteBoundary) {
        let connection = boundary.spec.connection.as_mut().filter(|connection| connection.url_key.is_none());
        if let (Some(connection), Some(address)) = (connection, self.address) {
            (connection.host_key, connection.port_key) = (None, None);
            (connection.host, connection.port) = (Some(address.host.clone()), Some(address.port));
        }
    }
}

/// The namespace's guards with their IDs. One that is not applied yet is expected to be proven if it enforces.
fn guards(backends: &BuiltInBackends, namespace: &Namespace, name: &str) -> Vec<(Vec<GuardId>, Guard)> {
    let guard = |boundary: &Extended<WriteBoundary>| {
        let mut ids = coverage::declared_ids(name, &boundary.name_any(), &boundary.spec);
        let reader = is_diagnosed(boundary).then(|| backends.permission_reader(boundary, None)).flatten();
        ids.extend(reader.into_iter().flat_map(|reader| reader.guard_ids));
        let is_proven = match &boundary.status {
            Some(status) => status.verdict == Some(BoundaryVerdict::Proven),
            None => !boundary.spec.observes(),
        };
        (
            ids,
            Guard::new(
                name,
                &boundary.name_any(),
                &boundary.spec,
                is_proven && !boundary.spec.is_conditional(),
            ),
        )
    };
    namespace.boundaries.iter().map(guard).collect()
}
