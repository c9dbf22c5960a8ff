//! The user's worker and commands.

use std::{ffi::OsString, time::Duration};

use fencedlock_admin::NoEpoch;
use fencedlock_client::{lease::acquire::TimingError, random::RandomError};
use fencedlock_core::epoch::HolderError;
use fencedlock_store::worker_command::WorkerCommand;
use futures::future::LocalBoxFuture;

use crate::{
    builtin::{Expiry, Reset},
    inconclusive::{Inconclusive, Reason},
};

/// How to run the worker, prepare its data, and end its ownership. It can contain passwords, so it has no `Debug`.
#[derive(Clone)]
pub struct Setup {
    /// The worker's executable and arguments.
    pub command: Vec<OsString>,
    /// Shell text of another job that takes the same lock. It replaces the second copy.
    pub successor: Option<String>,
    /// What restores the data from which the worker starts.
    pub reset: Vec<Reset>,
    /// What makes the lock expire at once.
    pub expire: Vec<Expiry>,
    pub input: Input,
    /// The time after which the lock has expired by itself.
    pub lease_duration: Duration,
    /// The time that one run of the worker or of a shell command may take.
    pub timeout: Duration,
}

/// What happens to the worker's input between the copies.
#[derive(Clone, PartialEq, Eq)]
pub enum Input {
    /// This shell text changes it.
    Changed(String),
    /// The user has stated that it cannot change.
    Fixed,
    /// Neither. A stale overwrite would not show, so the drill cannot pass.
    Unstated,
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
    /// The texts of `--reset` that are no built-in form.
    pub(crate) fn reset_commands(&self) -> impl Iterator<Item = &str> {
        self.reset.iter().filter_map(|reset| match reset {
            Reset::Shell(text) => Some(text.as_str()),
            Reset::Snapshot => None,
        })
    }

    /// The texts of `--expire` that are no built-in form.
    pub(crate) fn expire_commands(&self) -> impl Iterator<Item = &str> {
        self.expire.iter().filter_map(|expiry| match expiry {
            Expiry::Shell(text) => Some(text.as_str()),
            _ => None,
        })
    }

    pub(crate) fn change_command(&self) -> Option<&str> {
        match &self.input {
            Input::Changed(text) => Some(text),
            Input::Fixed | Input::Unstated => None,
        }
    }
}
