//! Reads what a store shows before its guard is installed, for `fencedlock check --filename` and for a boundary that
//! waits for its lock. It calls only a backend's diagnosis and coverage check, which change nothing.

use std::borrow::Borrow;
use std::{sync::Arc, time::Duration};

use fencedlock_core::api::{FencedLock, Problem, Reason, WriteBoundary};
use fencedlock_rules::{
    coverage::{self, Guard, GuardId, Permissions, Target},
    problems::predicted::StoreReading,
};
use futures::future::BoxFuture;
use kube::ResourceExt;

use super::{
    backend::{Backend, Backends},
    error::StoreError,
    permissions::PermissionReader,
};

/// What was read from one boundary's store.
#[derive(Clone, Debug, Default)]
pub struct Preview {
    diagnosis: Vec<Problem>,
    permissions: Option<Permissions>,
    /// What ended the read early.
    error: Option<StoreError>,
}

impl Preview {
    /// Prepares the read. `lock` is `None` if it is missing.
    pub fn read(
        backends: &dyn Backends,
        boundary: &WriteBoundary,
        lock: Option<&FencedLock>,
        timeout: Duration,
    ) -> BoxFuture<'static, Self> {
        let backend = backends.backend(boundary, lock);
        let reader = backends
            .permission_reader(boundary, lock)
            .filter(|_| !boundary.spec.only_checks_transactions());
        let boundary = boundary.clone();

        Box::pin(async move {
            let mut preview = Self::default();
            let result =
                tokio::time::timeout(timeout, preview.fill(backend, reader, &boundary)).await;
            preview.error = result.unwrap_or(Err(StoreError::TimedOut(timeout))).err();
            preview
        })
    }

    /// Reads the diagnosis and then the permissions. After an error, what was read so far remains.
    async fn fill(
        &mut self,
        backend: Option<Arc<dyn Backend>>,
        reader: Option<PermissionReader>,
        boundary: &WriteBoundary,
    ) -> Result<(), StoreError> {
        let backend = backend.ok_or_else(|| StoreError::refused("its type has no backend"))?;
        self.diagnosis = backend.diagnose().await?;

        let Some(PermissionReader {
            guard_ids, read, ..
        }) = reader
        else {
            return Ok(());
        };

        let mut permissions = match read(Vec::new()).await {
            // The diagnosis has named the missing privilege.
            Err(error) if error.fault().is_some() && !self.diagnosis.is_empty() => return Ok(()),
            permissions => permissions?,
        };

        mark_declared(&mut permissions, boundary, &guard_ids);
        self.permissions = Some(permissions);
        Ok(())
    }

    /// Adds the results to `reading`. `guards` returns the boundaries that have an ID. Returns the error of a store that
    /// could not be reached.
    pub fn add_to<G: Borrow<Guard>>(
        &self,
        reading: &mut StoreReading,
        boundary: &WriteBoundary,
        guards: impl Fn(&GuardId) -> Vec<G>,
    ) -> Option<&StoreError> {
        let namespace = boundary.namespace().unwrap_or_default();
        let name = boundary.name_any();

        reading.diagnosis.extend_from_slice(&self.diagnosis);
        reading.coverage = self.permissions.as_ref().map(|permissions| {
            coverage::evaluate(&namespace, &name, &boundary.spec, permissions, guards)
        });

        let error = self.error.as_ref()?;
        match (error.problem(), error.fault(), error) {
            (Some(problem), ..) => reading.diagnosis.push(problem),
            (None, Some(fault), _) => reading.faults.push((fault, error.to_string())),
            (None, None, StoreError::Refused(_)) => {
                reading
                    .diagnosis
                    .push(Problem::new(Reason::Inconclusive, error.to_string()));
            }
            (None, None, _) => return Some(error),
        }
        None
    }
}

/// Gives the tables that the boundary declares its `triggers`, as an installation would. A wildcard covers only those.
fn mark_declared(permissions: &mut Permissions, boundary: &WriteBoundary, triggers: &[GuardId]) {
    let (Ok(writable), Some(sql)) = (&mut permissions.writable, boundary.spec.sql_tables()) else {
        return;
    };

    // A routine gets no trigger. In PostgreSQL its name ends in parentheses, and in MySQL it has no guard ID.
    let is_declared = |target: &Target| match target {
        Target::Sql { schema, name } => sql.includes(schema, name) && !name.ends_with("()"),
        Target::Objects { .. } => false,
    };
    for table in writable
        .iter_mut()
        .filter(|table| !table.guard_ids.is_empty())
    {
        if table.parents.iter().chain([&table.target]).any(is_declared) {
            table.guard_ids.extend_from_slice(triggers);
        }
    }
}
