//! A child process that a test follows line by line.

use std::{
    fs,
    io::{BufRead, BufReader},
    process::{Child, Command, Stdio},
    sync::mpsc::{self, Receiver},
    thread,
};

use tempfile::NamedTempFile;

use crate::wait::{TIMEOUT, eventually};

/// A running command. It is killed when dropped, and a failing test shows its error output.
pub struct Process {
    child: Child,
    command: String,
    lines: Receiver<String>,
    errors: NamedTempFile,
}

impl Process {
    pub fn start(command: &mut Command) -> Self {
        let errors = tempfile::Builder::new().append(true).tempfile().unwrap();
        let mut child = command
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(errors.as_file().try_clone().unwrap())
            .spawn()
            .unwrap();

        let output = BufReader::new(child.stdout.take().unwrap());
        let (sender, lines) = mpsc::channel();
        thread::spawn(move || {
            output
                .lines()
                .map_while(Result::ok)
                .try_for_each(|line| sender.send(line))
        });

        Self {
            child,
            command: format!("{command:?}"),
            lines,
            errors,
        }
    }

    /// Waits for the next line of the standard output.
    #[track_caller]
    pub fn line(&mut self) -> String {
        match self.lines.recv_timeout(TIMEOUT) {
            Ok(line) => line,
            Err(_) => panic!("the command printed no further line: {}", self.describe()),
        }
    }

    /// Sends a signal, such as `STOP`, to this process but not to its children.
    pub fn signal(&self, signal: &str) {
        kill(signal, &self.child.id().to_string());
    }

    /// Waits for the process, and returns its exit code.
    pub fn code(&mut self) -> i32 {
        self.child.wait().unwrap().code().unwrap()
    }

    /// Waits for the process without blocking the thread. Returns its exit code, unless a signal killed it.
    pub async fn exit_code(&mut self) -> Option<i32> {
        eventually("the command to exit", async || {
            self.child.try_wait().unwrap()
        })
        .await
        .code()
    }

    fn describe(&mut self) -> String {
        let state = match self.child.try_wait() {
            Ok(Some(status)) => status.to_string(),
            _ => "no exit status yet".to_owned(),
        };
        let errors = fs::read(self.errors.path()).unwrap_or_default();

        format!(
            "{}\n{state}; its error output:\n{}",
            self.command,
            String::from_utf8_lossy(&errors)
        )
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        if thread::panicking() {
            eprintln!("{}", self.describe());
        }

        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Sends a signal to a process, or to a process group if `pid` begins with a minus sign.
pub fn kill(signal: &str, pid: &str) {
    let status = Command::new("kill")
        .args([&format!("-{signal}"), "--", pid])
        .status();
    assert!(status.unwrap().success(), "kill -{signal} {pid}");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[should_panic(expected = "its error output:\nthe cause")]
    fn a_missing_line_is_reported_with_the_error_output() {
        Process::start(Command::new("sh").args(["-c", "echo the cause >&2"])).line();
    }
}
