//! Runs `helm`, `kustomize` or `kubectl` with a time limit, and without a cluster or plugins.

use std::{
    env,
    ffi::OsStr,
    io::Read,
    path::PathBuf,
    process::{Child, Command, Stdio},
    sync::mpsc::{Receiver, channel},
    thread,
    time::{Duration, Instant},
};

use fencedlock_core::util::text::shorten;

use super::error::ToolError;

/// The maximum size of a tool's output.
const MAX_OUTPUT_BYTES: usize = 64 << 20;
/// The interval at which a tool that has closed its output is checked for its exit.
const EXIT_POLL_INTERVAL: Duration = Duration::from_millis(2);

/// An installed program.
#[derive(Debug)]
pub(super) struct Tool {
    pub(super) name: &'static str,
    path: PathBuf,
    timeout: Duration,
}

impl Tool {
    /// Finds the first of `names` on the `PATH`. Relative entries are skipped, because they would run a
    /// program from the audited repository.
    pub(super) fn find(names: &[&'static str], timeout: Duration) -> Option<Self> {
        let directories: Vec<_> = env::split_paths(&env::var_os("PATH")?)
            .filter(|path| path.is_absolute())
            .collect();

        names.iter().find_map(|name| {
            let file = format!("{name}{}", env::consts::EXE_SUFFIX);
            let path = directories
                .iter()
                .map(|directory| directory.join(&file))
                .find(|path| path.is_file())?;
            Some(Self {
                name,
                path,
                timeout,
            })
        })
    }

    /// Returns the tool's standard output.
    pub(super) fn run(&self, arguments: &[&OsStr]) -> Result<String, ToolError> {
        let name = self.name;
        let not_started = |source| ToolError::NotStarted { name, source };
        let scratch = tempfile::tempdir().map_err(not_started)?;

        let mut command = Command::new(&self.path);
        command
            .args(arguments)
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());

        for variable in [
            "KUBECONFIG",
            "HELM_PLUGINS",
            "HELM_CACHE_HOME",
            "HELM_CONFIG_HOME",
            "KUSTOMIZE_PLUGIN_HOME",
        ] {
            command.env(variable, scratch.path().join(variable));
        }

        // References are checked beforehand. If one is missed, Git still refuses to fetch it.
        let mut child = command
            .env("GIT_ALLOW_PROTOCOL", "none")
            .spawn()
            .map_err(not_started)?;

        let outcome = self.collect(&mut child);
        // Both fail only if the tool has already been reaped.
        drop((child.kill(), child.wait()));
        outcome
    }

    fn collect(&self, child: &mut Child) -> Result<String, ToolError> {
        let name = self.name;
        let started = Instant::now();
        let remaining = || self.timeout.saturating_sub(started.elapsed());
        let timed_out = || ToolError::TimedOut {
            name,
            limit: self.timeout,
        };

        let (output, errors) = (drain(child.stdout.take()), drain(child.stderr.take()));
        let output = output.recv_timeout(remaining()).map_err(|_| timed_out())?;
        if output.len() > MAX_OUTPUT_BYTES {
            return Err(ToolError::TooMuchOutput {
                name,
                limit: MAX_OUTPUT_BYTES,
            });
        }

        let status = loop {
            match child
                .try_wait()
                .map_err(|source| ToolError::NoExitStatus { name, source })?
            {
                Some(status) => break status,
                None if remaining().is_zero() => return Err(timed_out()),
                None => thread::sleep(EXIT_POLL_INTERVAL),
            }
        };

        if status.success() {
            return Ok(String::from_utf8_lossy(&output).into_owned());
        }

        let errors = errors.recv_timeout(remaining()).unwrap_or_default();
        let errors = String::from_utf8_lossy(&errors);
        // Warnings precede the error.
        let error = errors
            .to_ascii_lowercase()
            .find("error: ")
            .map_or(&*errors, |at| &errors[at + "error: ".len()..]);

        let words: Vec<_> = error
            .split("\n\nUse --debug")
            .next()
            .unwrap_or_default()
            .split_whitespace()
            .collect();
        Err(ToolError::Failed {
            name,
            status,
            message: shorten(&words.join(" "), 400),
        })
    }
}

/// Reads a pipe on a thread of its own. The thread is not joined, because the tool's children can keep the
/// pipe open.
fn drain(pipe: Option<impl Read + Send + 'static>) -> Receiver<Vec<u8>> {
    let (sender, receiver) = channel();
    thread::spawn(move || {
        let mut bytes = Vec::new();
        // After an error, the exit status describes the failure.
        drop(pipe.map(|pipe| {
            pipe.take(MAX_OUTPUT_BYTES as u64 + 1)
                .read_to_end(&mut bytes)
        }));
        drop(sender.send(bytes));
    });
    receiver
}
