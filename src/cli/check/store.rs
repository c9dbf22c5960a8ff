//! Reads a boundary's Secrets and store with the operator's backends, and changes nothing.

use std::{
    collections::{HashMap, hash_map::Entry},
    time::Duration,
};

use fencedlock_core::api::{BoundaryVerdict, FencedLock, Problem, WriteBoundary};
use fencedlock_registry::BuiltInBackends;
use fencedlock_rules::{
    SetupFault,
    access::shared_writer::SharedWriter,
    coverage::{self, Guard, GuardId},
    problems::{
        predicted::{Namespace, StoreReading, has_database_guard},
        secret_names,
    },
};
use fencedlock_store::{Backends, ClusterDiagnosis, DiagnosisRequest, preview::Preview};
use kube::ResourceExt;
use serde_json::json;

use super::secrets::{Address, Secrets};
use crate::cli::read_error::ReadError;

const TIMEOUT: Duration = Duration::from_secs(30);

/// What is needed to read the stores of one namespace.
pub(super) struct Stores<'a> {
    pub(super) secrets: Secrets<'a>,
    pub(super) address: Option<&'a Address>,
    /// The namespace and name of the operator's ServiceAccount.
    pub(super) operator: (&'a str, &'a str),
    /// Why `operator` is only a guess, if the installation could not be read.
    pub(super) operator_error: Option<&'a ReadError>,
    /// The backends of the guards in the API server, with a client that only reads.
    pub(super) cluster: BuiltInBackends,
    /// The stores that were read. The key consists of the boundary and its lock's spec, so a store is read again only
    /// after a fix has changed one of them.
    pub(super) previews: HashMap<String, Preview>,
    /// The guards of the namespace in the current pass.
    pub(super) guards: HashMap<GuardId, Vec<Guard>>,
}

/// What a [`StoreReading`] lacks.
#[derive(Default)]
pub(super) struct Omissions {
    /// Why a part could not be read.
    pub(super) unknown: Vec<String>,
    /// What does not exist yet, and what only the operator can test.
    pub(super) notes: Vec<String>,
}

impl Stores<'_> {
    /// Begins a pass over the boundaries of `namespace`.
    pub(super) fn index_guards(&mut self, namespace: &Namespace) {
        self.guards.clear();
        for boundary in namespace.boundaries() {
            let (ids, guard) = guard_with_ids(&self.cluster, self.secrets.namespace, boundary);
            for id in ids {
                self.guards.entry(id).or_default().push(guard.clone());
            }
        }
    }

    /// Reads the Secrets and the store of a boundary. Also returns what could not be read.
    pub(super) async fn read(
        &mut self,
        namespace: &Namespace,
        boundary: &WriteBoundary,
    ) -> (StoreReading, Omissions) {
        let (home, account) = self.operator;
        let mut reading = StoreReading {
            operator: Some(format!("system:serviceaccount:{home}:{account}")),
            ..StoreReading::default()
        };
        let mut omitted = Omissions::default();

        let names = secret_names(&boundary.spec);
        let names: Vec<_> = names.iter().map(String::as_str).collect();
        self.test_secret_access(&names, &mut reading, &mut omitted)
            .await;

        let lock = namespace.lock(&boundary.spec.lock_ref.name);
        let kind = boundary.spec.type_.kind();
        if !kind.can_refuse {
            omitted
                .notes
                .push("only its spec was checked. The operator tests the rest".to_owned());
            return (reading, omitted);
        }

        if !kind.is_outside_cluster {
            match self.read_cluster(boundary, lock).await {
                Ok(diagnosis) => {
                    reading.diagnosis = diagnosis.findings.diagnosis();
                    omitted.unknown.extend(diagnosis.unknown);
                    omitted.notes = diagnosis.notes;
                }
                Err(cause) => omitted
                    .unknown
                    .push(format!("the cluster was not checked: {cause}")),
            }
            return (reading, omitted);
        }

        self.read_store(namespace, boundary, &names, &mut reading, &mut omitted)
            .await;
        (reading, omitted)
    }

    /// Records the first Secret that the operator may not read, or for which that is unknown.
    async fn test_secret_access(
        &self,
        names: &[&str],
        reading: &mut StoreReading,
        omitted: &mut Omissions,
    ) {
        let (home, account) = self.operator;
        for name in names {
            match self.secrets.are_readable_by(self.operator, name).await {
                Ok(true) => continue,
                Ok(false) => {
                    let message = format!(
                        "the operator, ServiceAccount {home}/{account}, may not get Secret {name:?}: grant it that with a RoleBinding"
                    );
                    reading.faults.push((SetupFault::SecretForbidden, message));
                }
                Err(cause) => omitted.unknown.push(cause.to_string()),
            }
            break;
        }
    }

    /// Logs in to a store outside the cluster with the Secrets `names`, and adds what it finds to `reading`.
    async fn read_store(
        &mut self,
        namespace: &Namespace,
        boundary: &WriteBoundary,
        names: &[&str],
        reading: &mut StoreReading,
        omitted: &mut Omissions,
    ) {
        if boundary.spec.is_conditional() {
            omitted
                .notes
                .push("not checked: what its statement does when it runs".to_owned());
        }

        let backends = match self.secrets.client_for(names, self.address).await {
            Ok(client) => BuiltInBackends::new(client),
            Err(cause) => {
                omitted.unknown.push(cause.to_string());
                return;
            }
        };

        let lock = namespace.lock(&boundary.spec.lock_ref.name);
        let cache_key = json!([boundary, lock.map(|lock| &lock.spec)]).to_string();
        let preview = match self.previews.entry(cache_key) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => {
                new.insert(Preview::read(&backends, boundary, lock, TIMEOUT).await)
            }
        };

        reading
            .diagnosis
            .extend(shared_writer(&self.secrets, namespace, boundary).await);
        let with_id = |id: &GuardId| self.guards.get(id).into_iter().flatten().collect();
        omitted.unknown.extend(preview.add_to(reading, boundary, with_id).map(|error| {
            format!("its store was not checked: {error}. If only pods can reach it, forward its port, and pass --address")
        }));
    }

    /// Diagnoses a guard in the API server.
    async fn read_cluster(
        &self,
        boundary: &WriteBoundary,
        lock: Option<&FencedLock>,
    ) -> Result<ClusterDiagnosis, ReadError> {
        // With a wrong guess, the policies would seem altered, and the real operator would be a bypass.
        if let Some(cause) = self.operator_error {
            return Err(ReadError::OperatorUnknown(Box::new(cause.clone())));
        }

        let (home, account) = self.operator;
        let operator = format!("system:serviceaccount:{home}:{account}");
        let pod_namespace = lock.and_then(|lock| {
            lock.spec
                .coordinator
                .lease
                .as_ref()?
                .pod_namespace
                .as_deref()
        });
        let request = DiagnosisRequest {
            operator: &operator,
            includes_neighbours: false,
            pod_namespace: pod_namespace.unwrap_or(self.secrets.namespace),
            has_new_crds: self.secrets.has_kind("CustomResourceDefinition"),
        };

        let backend = self.cluster.backend(boundary, lock);
        let diagnosis = backend
            .as_ref()
            .and_then(|backend| backend.diagnose_cluster(request));
        let diagnosis = diagnosis.ok_or(ReadError::NoSection)?;

        tokio::time::timeout(TIMEOUT, diagnosis)
            .await
            .map_err(|_| ReadError::TimedOut(TIMEOUT))
    }

    /// Points a `spec.connection` that has a host at `--address`. A URL is changed in its Secret.
    pub(super) fn redirect(&self, boundary: &mut WriteBoundary) {
        let connection = boundary
            .spec
            .connection
            .as_mut()
            .filter(|connection| connection.url_key.is_none());
        if let (Some(connection), Some(address)) = (connection, self.address) {
            connection.host_key = None;
            connection.port_key = None;
            connection.host = Some(address.host.clone());
            connection.port = Some(address.port);
        }
    }
}

/// The problem of another lock whose workers write one of the boundary's tables with the same role.
async fn shared_writer(
    secrets: &Secrets<'_>,
    namespace: &Namespace,
    boundary: &WriteBoundary,
) -> Option<Problem> {
    for other in namespace.boundaries() {
        if let Some(shared) = SharedWriter::between(boundary, other)
            // The workers of two applied guards that enforce must hold both locks, or the status reports a lock-out.
            && (shared.observes || boundary.status.is_none() || other.status.is_none())
            && secrets
                .have_same_database(&boundary.spec, &other.spec)
                .await
        {
            return Some(shared.problem);
        }
    }
    None
}

/// The guard of a boundary in the namespace `name`, and the IDs by which its store refers to it. One that is not
/// applied yet is expected to be proven if it enforces.
fn guard_with_ids(
    backends: &BuiltInBackends,
    name: &str,
    boundary: &WriteBoundary,
) -> (Vec<GuardId>, Guard) {
    let mut ids = coverage::declared_ids(name, &boundary.name_any(), &boundary.spec);
    let reader = has_database_guard(boundary)
        .then(|| backends.permission_reader(boundary, None))
        .flatten();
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
}
