//! Observes the processes of a PostgreSQL server through `/proc`, which costs the server nothing.

use std::{collections::HashMap, fs, process::Command, time::Duration};

use crate::{memory::status_field_mib, support::Server};

pub struct ServerProcesses {
    postmaster: String,
}

impl ServerProcesses {
    pub fn of(server: &Server) -> Self {
        let pid_file = fs::read_to_string(server.dir.join("data/postmaster.pid")).unwrap();
        Self { postmaster: pid_file.lines().next().unwrap().to_owned() }
    }

    /// The postmaster and its children.
    fn pids(&self) -> Vec<String> {
        let children = fs::read_to_string(format!("/proc/{0}/task/{0}/children", self.postmaster)).unwrap();
        [self.postmaster.as_str()].into_iter().chain(children.split_whitespace()).map(str::to_owned).collect()
    }

    /// The CPU seconds of all processes, including those that have ended.
    pub fn cpu(&self) -> f64 {
        let ticks = |pid: &String| {
            let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
            let times = stat.rsplit(')').next()?.split_whitespace().skip(11).take(4);
            Some(times.map(|ticks| ticks.parse::<f64>().unwrap()).sum::<f64>())
        };
        self.pids().iter().filter_map(ticks).sum::<f64>() / 100.0
    }

    /// The most connections that one role of the operator has until `work` ends, sampled every 20 ms.
    pub async fn peak_connections(&self, work: impl Future<Output = ()>) -> usize {
        let (mut work, mut peak) = (std::pin::pin!(work), 0);
        while tokio::time::timeout(Duration::from_millis(20), &mut work).await.is_err() {
            let mut by_role = HashMap::<String, usize>::new();
            for role in self.pids().iter().filter_map(|pid| operator_role(pid)) {
                *by_role.entry(role).or_default() += 1;
            }
            peak = by_role.into_values().fold(peak, usize::max);
        }
        peak
    }

    /// The private memory of the operator's sessions, in MiB.
    pub fn session_memory(&self) -> f64 {
        let sessions = self.pids().into_iter().filter(|pid| operator_role(pid).is_some());
        sessions.filter_map(|pid| status_field_mib(pid.parse().unwrap(), "RssAnon")).sum()
    }

    pub fn signal(&self, signal: &str) {
        // A process may end before it gets the signal.
        Command::new("kill").arg(signal).args(self.pids()).output().unwrap();
    }
}

/// The role of a server process, if it is one of the operator's.
fn operator_role(pid: &str) -> Option<String> {
    let title = fs::read_to_string(format!("/proc/{pid}/cmdline")).ok()?;
    title.split(' ').nth(1).filter(|role| role.starts_with("operator")).map(str::to_owned)
}
