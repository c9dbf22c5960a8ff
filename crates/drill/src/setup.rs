//! The user's worker and commands, which every kind of drill with real workers shares.

use std::{ffi::OsString, time::Duration};

use crate::{inconclusive::Inconclusive, process::ShellCommand};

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

impl Setup {
    pub(crate) async fn reset(&self) -> Result<(), Inconclusive> {
        match &self.reset {
            Some(text) => {
                let mut command = ShellCommand::start("--reset", text)?;
                command.succeed(self.timeout).await
            }
            None => Ok(()),
        }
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
