//! Reads a boundary's store with the operator's backends. It calls only their diagnosis and their coverage check,
//! which change nothing.

use std::time::Duration;

use fencedlock_core::api::{
    BoundaryVerdict, Extended, Problem, ProblemExt, WriteBoundary,
    conditions::reason,
    kinds::{BoundaryTypeExt, WriteBoundarySpecExt},
};
use fencedlock_registry::BuiltInBackends;
use fencedlock_rules::{
    SetupFault,
    coverage::{self, Guard, GuardId, Permissions, Target},
    problems::{
        predicted::{Namespace, StoreReading},
        secret_names,
    },
};
use fencedlock_store::{Backends, StoreError};
use kube::ResourceExt;

use super::secrets::{Address, Secrets};

const TIMEOUT: Duration = Duration::from_secs(30);

/// Whether the boundary's backend has a diagnosis.
pub(super) fn is_diagnosed(boundary: &WriteBoundary) -> bool {
    boundary.spec.type_.kind().is_outside_cluster && boundary.spec.guard_mode().is_some()
}

/// What is needed to read the stores of one namespace.
pub(super) struct Stores<'a> {
    pub(super) secrets: Secrets<'a>,
    pub(super) address: Option<&'a Address>,
    /// The namespace and name of the operator's ServiceAccount.
    pub(super) operator: (&'a str, &'a str),
}

impl Stores<'_> {
    /// Also returns why a part could not be read.
    pub(super) async fn read(
        &self,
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
        match self.secrets.client_for(&names, self.address).await {
            Err(cause) => unknown.push(cause),
            Ok(client) => {
                let backends = BuiltInBackends::new(client);
                let read = tokio::time::timeout(
                    TIMEOUT,
                    self.diagnose(&backends, namespace, boundary, &mut reading),
                )
                .await;
                if let Err(error) = read.unwrap_or(Err(StoreError::TimedOut(TIMEOUT))) {
                    unknown.extend(record(&error, &mut reading));
                }
            }
        }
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

    async fn diagnose(
        &self,
        backends: &BuiltInBackends,
        namespace: &Namespace,
        boundary: &Extended<WriteBoundary>,
        reading: &mut StoreReading,
    ) -> Result<(), StoreError> {
        let lock = namespace.lock(&boundary.spec.lock_ref.name);
        let backend = backends.backend(boundary, &boundary.additions.spec, lock);
        reading.diagnosis =
            backend.ok_or_else(|| StoreError::refused("its type has no backend"))?.diagnose().await?;
        let reader =
            backends.permission_reader(boundary, lock).filter(|_| !boundary.spec.only_checks_transactions());
        let Some(reader) = reader else { return Ok(()) };
        let mut permissions = match (reader.read)(Vec::new()).await {
            // The diagnosis has named the missing privilege.
            Err(error) if error.fault().is_some() && !reading.diagnosis.is_empty() => return Ok(()),
            permissions => permissions?,
        };
        mark_declared(&mut permissions, boundary, &reader.guard_ids);
        let guards = guards(backends, namespace, self.secrets.namespace);
        let with_id = |id: &GuardId| {
            guards.iter().filter(|(ids, _)| ids.contains(id)).map(|(_, guard)| guard.clone()).collect()
        };
        reading.coverage = Some(coverage::evaluate(
            self.secrets.namespace,
            &boundary.name_any(),
            &boundary.spec,
            &permissions,
            with_id,
        ));
        Ok(())
    }
}

/// Records an error as a problem, or returns it if the store may only be out of reach from here.
fn record(error: &StoreError, reading: &mut StoreReading) -> Option<String> {
    match (error.problem(), error.fault(), error) {
        (Some(problem), ..) => reading.diagnosis.push(problem),
        (None, Some(fault), _) => reading.faults.push((fault, error.to_string())),
        (None, None, StoreError::Refused(_)) => {
            reading.diagnosis.push(Problem::new(reason::INCONCLUSIVE, error.to_string()));
        }
        (None, None, _) => {
            return Some(format!(
                "its store was not checked: {error}. If only pods can reach it, forward its port, and pass --address"
            ));
        }
    }
    None
}

/// Gives the tables that the boundary declares its `triggers`, as an installation would. A wildcard covers only those.
fn mark_declared(permissions: &mut Permissions, boundary: &WriteBoundary, triggers: &[GuardId]) {
    let (Ok(writable), Some(sql)) = (&mut permissions.writable, boundary.spec.sql_tables()) else { return };
    // A routine gets no trigger. PostgreSQL's end in parentheses, and MySQL's have no ID.
    let is_declared = |target: &Target| matches!(target, Target::Sql { schema, name } if sql.includes(schema, name) && !name.ends_with("()"));
    for table in writable.iter_mut().filter(|table| !table.guard_ids.is_empty()) {
        if table.parents.iter().chain([&table.target]).any(is_declared) {
            table.guard_ids.extend_from_slice(triggers);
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
