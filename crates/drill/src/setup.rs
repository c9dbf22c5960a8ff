//! The user's worker and commands, which every kind of drill with real workers shares.

use std::{ffi::OsString, time::Duration};

use fencedlock_admin::NoEpoch;
use fencedlock_client::{lease::acquire::TimingError, random::RandomError};
use fencedlock_core::epoch::HolderError;
use fencedlock_store::worker_command::WorkerCommand;
use futures::future::LocalBoxFuture;

use crate::{
    inconclusive::{Inconclusive, Reason},
    process::{ShellCommand, shell_arguments},
};

/// How to run the worker, prepare its data, and end its ownership.
#[derive(Clone, Debug)]
pub struct Setup {
    /// The worker's executable and arguments.
    pub command: Vec<OsString>,
    /// Shell text that restores the data from which the worker starts.
    pub reset: Option<String>,
    /// Shell text that makes the lock expire at once.
    pub expire: Option<String>,
    /// The time after which the lock has expired by itself.
    pub lease_duration: Duration,
    /// The time that one run of the worker or of a shell command may take.
    pub timeout: Duration,
}

/// The reason why the drill could not acquire the lock for a copy of the worker.
#[derive(Debug, thiserror::Error)]
pub enum GrantError {
    #[error("{identity:?} got no epoch: {reason}")]
    NoEpoch { identity: String, reason: NoEpoch },
    #[error("--lease-duration: {0}")]
    Timing(#[from] TimingError),
    #[error(transparent)]
    Identity(#[from] HolderError),
    #[error(transparent)]
    Random(#[from] RandomError),
}

/// Acquires the lock on behalf of a worker that does not do so itself.
pub trait Grants {
    /// Ends the current ownership, begins the next, and adds its claim to the command.
    fn next<'a>(
        &'a mut self,
        command: &'a [OsString],
    ) -> LocalBoxFuture<'a, Result<WorkerCommand, GrantError>>;
}

/// The command with the claim of a new term, or the unchanged command if it takes its lock itself.
pub(crate) async fn with_claim(
    arguments: &[OsString],
    grants: Option<&mut (dyn Grants + '_)>,
) -> Result<WorkerCommand, Inconclusive> {
    match grants {
        Some(grants) => grants
            .next(arguments)
            .await
            .map_err(|error| Inconclusive::new(Reason::NoTakeover, error.to_string())),
        None => Ok(WorkerCommand {
            arguments: arguments.to_vec(),
            ..WorkerCommand::default()
        }),
    }
}

impl Setup {
    /// Runs `--reset`, if there is one. With `grants` it runs as the owner, because a guard refuses it otherwise.
    pub(crate) async fn reset(
        &self,
        grants: Option<&mut (dyn Grants + '_)>,
    ) -> Result<(), Inconclusive> {
        let Some(text) = &self.reset else {
            return Ok(());
        };

        let command = with_claim(&shell_arguments(text), grants).await?;
        ShellCommand::start_prepared("--reset", &command)?
            .succeed(self.timeout)
            .await
    }

    pub(crate) fn start_expire(&self) -> Result<Option<ShellCommand>, Inconclusive> {
        let start = |text| ShellCommand::start("--expire", text);
        Ok(self.expire.as_deref().map(start).transpose()?)
    }

    /// Runs `--expire`, if there is one.
    pub(crate) async fn expire(&self) -> Result<(), Inconclusive> {
        match self.start_expire()? {
            Some(mut command) => command.succeed(self.timeout).await,
            None => Ok(()),
        }
    }
}
