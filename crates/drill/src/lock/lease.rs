//! Holds a lock's Lease on behalf of a copy of the worker.

use std::{ffi::OsString, time::Duration};

use fencedlock_admin::{Candidate, LockHandle};
use fencedlock_client::lease::{acquire::Timing, view::BoundaryEntry};
use fencedlock_core::{
    api::FencedLock,
    epoch::{Epoch, Holder},
};
use fencedlock_registry::environment::WorkerEnvironment;
use fencedlock_store::worker_command::{ClaimDelivery, WorkerCommand};
use futures::future::LocalBoxFuture;

use crate::setup::{GrantError, Grants};

/// The Lease of a FencedLock.
#[derive(Clone, Copy)]
pub(super) struct Lease<'a> {
    handle: &'a LockHandle,
    lock: &'a FencedLock,
    name: &'a str,
    /// `--lease-duration`.
    duration: Duration,
}

/// A candidate for the Lease, and the credentials of its copy.
struct Owner {
    candidate: Candidate,
    environment: WorkerEnvironment,
}

impl<'a> Lease<'a> {
    /// Returns `None` if the coordinator is external.
    pub(super) fn of(
        handle: &'a LockHandle,
        lock: &'a FencedLock,
        duration: Duration,
    ) -> Option<Self> {
        let name = &lock.spec.coordinator.lease.as_ref()?.name;
        Some(Self {
            handle,
            lock,
            name,
            duration,
        })
    }

    /// The time to wait for an epoch. The previous owner's Lease may have to expire first.
    fn grant_timeout(&self) -> Duration {
        self.handle.timeout.get() + self.duration
    }

    /// Competes with a long Lease. Otherwise one slow renewal would end the term, and fail the drill of a correctly
    /// fenced lock.
    fn compete(&self) -> Result<Owner, GrantError> {
        let duration = Duration::from_secs(self.grant_timeout().as_secs());
        let statuses = self
            .lock
            .status
            .iter()
            .flat_map(|status| &status.boundaries);
        let boundaries: Vec<_> = statuses.map(BoundaryEntry::from).collect();
        let environment = WorkerEnvironment::new(&boundaries, ClaimDelivery::Standard)?;
        let identity = environment.identity("fencedlock-drill-copy");
        let timing = Timing::new(duration, duration.mul_f64(0.7), self.duration.mul_f64(0.1))?;

        let candidate = Candidate::start(self.handle, self.name, identity, timing);
        Ok(Owner {
            candidate,
            environment,
        })
    }

    async fn wait_for_epoch(&self, owner: &mut Owner) -> Result<Epoch, GrantError> {
        let epoch = owner.candidate.wait_for_epoch(self.grant_timeout()).await;
        epoch.map_err(|reason| GrantError::NoEpoch {
            identity: owner.identity().to_owned(),
            reason,
        })
    }
}

impl Owner {
    fn identity(&self) -> &str {
        &self.candidate.lock.identity
    }

    /// Adds the claim of an epoch to the worker's command.
    fn command(&self, arguments: &[OsString], epoch: Epoch) -> Result<WorkerCommand, GrantError> {
        let holder = Holder::new(self.identity())?;
        Ok(self
            .environment
            .command(arguments, &self.candidate.lock, &holder, epoch))
    }
}

/// Gives each copy of a stall drill a term of its own.
///
/// It releases the Lease of a suspended copy instead of waiting for it to expire. Either ends the term.
pub(super) struct LeaseGrants<'a> {
    lease: Lease<'a>,
    owner: Option<Owner>,
    /// The credentials of the previous copy. They are kept, because the suspended copy may still read their files.
    former_credentials: Option<WorkerEnvironment>,
}

impl<'a> LeaseGrants<'a> {
    pub(super) const fn new(lease: Lease<'a>) -> Self {
        Self {
            lease,
            owner: None,
            former_credentials: None,
        }
    }

    pub(super) async fn release(&mut self) {
        // The owner stays until the Lease is free, so that an interrupted release can be repeated.
        if let Some(owner) = &mut self.owner {
            owner.candidate.release().await;
        }
        self.former_credentials = self.owner.take().map(|owner| owner.environment);
    }
}

impl Grants for LeaseGrants<'_> {
    fn next<'a>(
        &'a mut self,
        command: &'a [OsString],
    ) -> LocalBoxFuture<'a, Result<WorkerCommand, GrantError>> {
        Box::pin(async move {
            self.release().await;
            let owner = self.owner.insert(self.lease.compete()?);
            let epoch = self.lease.wait_for_epoch(owner).await?;
            owner.command(command, epoch)
        })
    }
}
