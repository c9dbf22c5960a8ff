//! Starts, signals and stops a child process that carries the claim of an epoch. The caller decides when.

use std::{io, os::unix::process::ExitStatusExt, process::ExitStatus, time::Duration};

use fencedlock_store::worker_command::WorkerCommand;
use rustix::process::{
    Pid, Signal, WaitOptions, getpid, kill_process, kill_process_group, test_kill_process_group,
    wait, waitpgid,
};
use tokio::{
    process::{Child, Command},
    signal::unix::{SignalKind, signal},
};

/// A running child process.
pub struct ChildProcess {
    process: Child,
    pid: Option<Pid>,
    /// Whether the child has its own process group. On a terminal it shares the parent's, so that it can read
    /// input.
    group: bool,
    reaper: Option<Reaper>,
}

/// Collects every process that exits, as PID 1 must.
struct Reaper {
    exits: tokio::signal::unix::Signal,
    /// The child's status, once it was collected.
    status: Option<ExitStatus>,
}

/// Starts a worker. `group` gives it its own process group, and `configure` customizes it before the start.
pub fn start(
    worker: &WorkerCommand,
    group: bool,
    configure: impl FnOnce(&mut Command),
) -> io::Result<ChildProcess> {
    let (program, arguments) = worker
        .arguments
        .split_first()
        .ok_or(io::ErrorKind::InvalidInput)?;

    let mut command = Command::new(program);
    command
        .args(arguments)
        .envs(worker.variables.iter().cloned());
    configure(&mut command);
    if group {
        command.process_group(0);
    }

    let process = command.kill_on_drop(true).spawn()?;
    let pid = process
        .id()
        .and_then(|id| i32::try_from(id).ok())
        .and_then(Pid::from_raw);
    Ok(ChildProcess {
        process,
        pid,
        group,
        reaper: None,
    })
}

impl ChildProcess {
    /// If this process is PID 1, makes [`Self::wait`] also reap the orphans that it inherits. It must have no
    /// other child that it waits for.
    pub fn reap_orphans_as_init(&mut self) -> io::Result<()> {
        if getpid().is_init() {
            self.reaper = Some(Reaper {
                exits: signal(SignalKind::child())?,
                status: None,
            });
        }
        Ok(())
    }

    /// The child's process ID, which is also that of its own process group.
    pub fn id(&self) -> Option<i32> {
        self.pid.map(|pid| pid.as_raw_nonzero().get())
    }

    /// Waits for the child to exit.
    pub async fn wait(&mut self) -> io::Result<ExitStatus> {
        let Some(reaper) = &mut self.reaper else {
            return self.process.wait().await;
        };

        loop {
            while let Ok(Some((pid, status))) = wait(WaitOptions::NOHANG) {
                if Some(pid) == self.pid {
                    reaper
                        .status
                        .get_or_insert_with(|| ExitStatus::from_raw(status.as_raw()));
                }
            }
            if let Some(status) = reaper.status {
                return Ok(status);
            }
            reaper.exits.recv().await;
        }
    }

    /// Sends a signal to the child, or to its whole process group if it has its own.
    pub fn send(&self, signal: Signal) {
        let Some(pid) = self.pid else { return };
        // Ignore errors: the child may have just exited.
        let sent = if self.group {
            kill_process_group(pid, signal)
        } else {
            kill_process(pid, signal)
        };
        sent.ok();
    }

    /// Sends SIGTERM to the processes left in the child's group, because their claim is stale once the lock
    /// is released.
    pub fn terminate_leftovers(&self) {
        if self.group {
            self.send(Signal::TERM);
        }
    }

    /// Sends SIGTERM, then SIGKILL after `grace`, to the child or its own process group. Suspended processes
    /// are resumed, so that they can handle SIGTERM. Returns whether the child itself had to be killed.
    pub async fn stop(&mut self, grace: Duration) -> io::Result<bool> {
        self.send(Signal::TERM);
        self.send(Signal::CONT);

        let mut has_exited = false;
        let all = async {
            has_exited = self.wait().await.is_ok();
            while let Some(pid) = self
                .pid
                .filter(|pid| self.group && test_kill_process_group(*pid).is_ok())
            {
                // As PID 1 in a container, this process must reap orphans.
                while let Ok(Some(_)) = waitpgid(pid, WaitOptions::NOHANG) {}
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        };

        if tokio::time::timeout(grace, all).await.is_err() {
            self.send(Signal::KILL);
            self.wait().await?;
        }
        Ok(!has_exited)
    }
}

/// The exit code of a process, or 128 + N if signal N terminated it.
pub fn exit_code(status: ExitStatus) -> Option<u8> {
    let code = status
        .code()
        .or_else(|| status.signal().map(|signal| 128 + signal));
    code.and_then(|code| u8::try_from(code).ok())
}

/// Receives the signals sent to this process.
pub struct Signals {
    all: Vec<(Signal, tokio::signal::unix::Signal)>,
}

impl Signals {
    /// Installs the signal handlers.
    pub fn new() -> io::Result<Self> {
        let forwarded = [
            (Signal::TERM, SignalKind::terminate()),
            (Signal::INT, SignalKind::interrupt()),
            (Signal::HUP, SignalKind::hangup()),
            (Signal::QUIT, SignalKind::quit()),
            (Signal::USR1, SignalKind::user_defined1()),
            (Signal::USR2, SignalKind::user_defined2()),
        ];

        let all = forwarded
            .into_iter()
            .map(|(number, kind)| Ok((number, signal(kind)?)))
            .collect::<io::Result<_>>()?;
        Ok(Self { all })
    }

    /// Waits for the next signal.
    pub async fn next(&mut self) -> Signal {
        let waits = self.all.iter_mut().map(|(number, signal)| {
            let number = *number;
            Box::pin(async move {
                signal.recv().await;
                number
            })
        });
        futures::future::select_all(waits).await.0
    }
}
