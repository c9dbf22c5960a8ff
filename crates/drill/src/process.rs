//! Runs the worker and the user's shell commands, and keeps their output.

use std::{
    ffi::OsString,
    fs::File,
    io,
    os::unix::fs::FileExt,
    process::{ExitStatus, Stdio},
    time::Duration,
};

use fencedlock_admin::child_process::{self, ChildProcess, exit_code};
use fencedlock_store::worker_command::WorkerCommand;
use rustix::process::Signal;

use crate::inconclusive::{Inconclusive, Reason};

/// The time between SIGTERM and SIGKILL.
const GRACE_PERIOD: Duration = Duration::from_secs(5);

/// How much of each output stream a report shows.
const TAIL_BYTES: u64 = 4_096;
const TAIL_LINES: usize = 12;

/// A process group. Dropping it before the process has exited kills the group, even a suspended one.
pub(crate) struct Process {
    child: ChildProcess,
    stdout: File,
    stderr: File,
    has_exited: bool,
}

impl Process {
    pub(crate) fn start(command: &WorkerCommand) -> io::Result<Self> {
        // Unlike pipes, files never block the process, and its children may keep them open.
        let stdout = tempfile::tempfile()?;
        let stderr = tempfile::tempfile()?;

        let child_stdout = stdout.try_clone()?;
        let child_stderr = stderr.try_clone()?;
        let child = child_process::start(command, true, |child| {
            child
                .stdin(Stdio::null())
                .stdout(child_stdout)
                .stderr(child_stderr);
        })?;

        Ok(Self {
            child,
            stdout,
            stderr,
            has_exited: false,
        })
    }

    /// The ID of the process group.
    pub(crate) fn group(&self) -> Option<i32> {
        self.child.id()
    }

    pub(crate) fn send(&self, signal: Signal) {
        self.child.send(signal);
    }

    pub(crate) async fn wait(&mut self) -> io::Result<ExitStatus> {
        let status = self.child.wait().await?;
        self.has_exited = true;
        Ok(status)
    }

    /// Returns the exit status if the process exits within `limit`.
    pub(crate) async fn exit_within(&mut self, limit: Duration) -> io::Result<Option<ExitStatus>> {
        tokio::time::timeout(limit, self.wait())
            .await
            .ok()
            .transpose()
    }

    /// Terminates the process group.
    pub(crate) async fn stop(&mut self) -> io::Result<()> {
        self.child.stop(GRACE_PERIOD).await?;
        self.has_exited = true;
        Ok(())
    }

    pub(crate) fn stdout(&self) -> io::Result<Vec<u8>> {
        read_last(&self.stdout, u64::MAX)
    }

    /// The last lines of standard output, followed by those of standard error.
    pub(crate) fn last_output(&self) -> String {
        let mut lines = last_lines(&self.stdout);
        lines.extend(last_lines(&self.stderr));
        lines.join("\n")
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        if !self.has_exited {
            self.send(Signal::KILL);
        }
    }
}

fn read_last(file: &File, bytes: u64) -> io::Result<Vec<u8>> {
    let length = file.metadata()?.len();
    let start = length.saturating_sub(bytes);
    let mut content = vec![0; usize::try_from(length - start).map_err(io::Error::other)?];
    file.read_exact_at(&mut content, start)?;
    Ok(content)
}

fn last_lines(file: &File) -> Vec<String> {
    let content = read_last(file, TAIL_BYTES).unwrap_or_default();
    let text = String::from_utf8_lossy(&content);
    let skipped = text.lines().count().saturating_sub(TAIL_LINES);
    text.lines().skip(skipped).map(str::to_owned).collect()
}

/// Completes the sentence "The process …".
pub(crate) fn describe_exit(status: ExitStatus) -> String {
    exit_code(status).map_or_else(
        || "exited".to_owned(),
        |code| format!("exited with code {code}"),
    )
}

/// The executable and arguments that run shell text.
pub(crate) fn shell_arguments(text: &str) -> Vec<OsString> {
    vec!["/bin/sh".into(), "-c".into(), text.into()]
}

/// The shell text of one of the user's flags, while it runs without the relay.
pub(crate) struct ShellCommand {
    flag: &'static str,
    pub(crate) process: Process,
}

impl ShellCommand {
    pub(crate) fn start(flag: &'static str, text: &str) -> io::Result<Self> {
        let command = WorkerCommand {
            arguments: shell_arguments(text),
            ..WorkerCommand::default()
        };
        Self::start_prepared(flag, &command)
    }

    /// Starts a command that consists of [`shell_arguments`], and may have further variables.
    pub(crate) fn start_prepared(flag: &'static str, command: &WorkerCommand) -> io::Result<Self> {
        let process = Process::start(command)?;
        Ok(Self { flag, process })
    }

    /// Waits for the command, which has to exit with 0 within `timeout`.
    pub(crate) async fn succeed(&mut self, timeout: Duration) -> Result<(), Inconclusive> {
        match self.process.exit_within(timeout).await? {
            Some(status) => self.require_success(status),
            None => Err(self.timed_out()),
        }
    }

    pub(crate) fn require_success(&self, status: ExitStatus) -> Result<(), Inconclusive> {
        if status.success() {
            return Ok(());
        }
        Err(self.failure(&format!(
            "{}: it has to succeed whether or not the lock is held and the work is done",
            describe_exit(status)
        )))
    }

    pub(crate) fn timed_out(&self) -> Inconclusive {
        self.failure("did not end in time: raise --timeout")
    }

    fn failure(&self, what: &str) -> Inconclusive {
        Inconclusive::new(Reason::CommandFailed, format!("{} {what}", self.flag))
            .with_output(self.process.last_output())
    }
}
