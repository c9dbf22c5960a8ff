//! The reasons why a drill can neither pass nor fail a worker.

use std::io;

use schemars::JsonSchema;
use serde::Serialize;

/// A drill that says nothing about the worker, and how to change that.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Inconclusive {
    /// The cause, for programs.
    pub reason: Reason,
    /// The cause and the next step.
    pub message: String,
    /// The last output of the command that is concerned.
    #[serde(skip_serializing_if = "String::is_empty")]
    #[schemars(default)]
    pub output: String,
}

/// The cause of an inconclusive drill.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub enum Reason {
    /// The worker failed or did not end, although it was not stalled.
    WorkerFailed,
    /// `--reset`, `--expire` or `--state` failed, or one of the user's commands did not end.
    CommandFailed,
    /// `--check` failed without a stall.
    CheckFailsWithoutStall,
    /// The worker reached the data on a connection that the drill does not relay.
    RelayBypassed,
    /// The output of `--state` does not show what the worker writes, or changes by itself.
    StateNotUsable,
    /// The worker has less to do after `--reset` than in its first run.
    WorkNotReset,
    /// The second copy did not take over the work.
    NoTakeover,
    /// The work stayed undone after a stall. It may be lost, or only pending.
    WorkUndone,
    /// `--check` passes before the work is done, so it may be unable to fail.
    CheckCannotFail,
    /// The input was the same for both copies, so a stale overwrite would not show.
    InputUnchanged,
    /// The copies never overlapped, or `--state` cannot judge their overlap.
    NoOverlap,
    /// Not every distinct message was tried.
    MessagesUntried,
    /// The worker was not started, because that needed consent or was unsafe.
    NotStarted,
    /// A signal ended the drill.
    Interrupted,
    /// The drill itself failed.
    DrillFailed,
}

impl Inconclusive {
    pub(crate) fn new(reason: Reason, message: impl Into<String>) -> Self {
        Self {
            reason,
            message: message.into(),
            output: String::new(),
        }
    }

    pub(crate) fn with_output(self, output: String) -> Self {
        Self { output, ..self }
    }

    pub(crate) fn with_further_output(self, output: &str) -> Self {
        let output = format!("{}\n{output}", self.output).trim().to_owned();
        self.with_output(output)
    }
}

impl From<io::Error> for Inconclusive {
    fn from(error: io::Error) -> Self {
        Self::new(Reason::DrillFailed, error.to_string())
    }
}
