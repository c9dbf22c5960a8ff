//! Observes the processes of a PostgreSQL server through `/proc`, which costs the server nothing.

use std::{collections::HashMap, fs, time::Duration};

use fencedlock_lab::bench::memory::status_field_mib;
use fencedlock_test_servers::postgres::Server;

/// What the operator's sessions have used for a while.
pub struct Usage {
    /// The most connections of one role.
    pub connections: usize,
    /// The mean and the peak of their private memory, in MiB.
    pub mean_mib: f64,
    pub peak_mib: f64,
}

pub struct ServerProcesses {
    postmaster: String,
}

impl ServerProcesses {
    pub fn of(server: &Server) -> Self {
        let pid_file = fs::read_to_string(server.dir.join("data/postmaster.pid")).unwrap();
        Self {
            postmaster: pid_file.lines().next().unwrap().to_owned(),
        }
    }

    /// The postmaster and its children.
    fn pids(&self) -> Vec<String> {
        let children =
            fs::read_to_string(format!("/proc/{0}/task/{0}/children", self.postmaster)).unwrap();
        [self.postmaster.as_str()]
            .into_iter()
            .chain(children.split_whitespace())
            .map(str::to_owned)
            .collect()
    }

    /// The CPU seconds of all processes, including those that have ended.
    pub fn cpu(&self) -> f64 {
        let ticks = |pid: &String| {
            let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
            let times = stat.rsplit(')').next()?.split_whitespace().skip(11).take(4);
            Some(
                times
                    .map(|ticks| ticks.parse::<f64>().unwrap())
                    .sum::<f64>(),
            )
        };
        self.pids().iter().filter_map(ticks).sum::<f64>() / 100.0
    }

    /// Samples the operator's sessions every 20 ms until `work` ends.
    pub async fn usage(&self, work: impl Future<Output = ()>) -> Usage {
        let (mut work, mut connections, mut memory) = (std::pin::pin!(work), 0, Vec::new());
        while tokio::time::timeout(Duration::from_millis(20), &mut work)
            .await
            .is_err()
        {
            let (mut by_role, mut mib) = (HashMap::<String, usize>::new(), 0.0);
            for pid in self.pids() {
                let Some(role) = operator_role(&pid) else {
                    continue;
                };
                *by_role.entry(role).or_default() += 1;
                mib += status_field_mib(pid.parse().unwrap(), "RssAnon").unwrap_or_default();
            }
            connections = by_role.into_values().fold(connections, usize::max);
            memory.push(mib);
        }
        let mean_mib = memory.iter().sum::<f64>() / memory.len() as f64;
        Usage {
            connections,
            mean_mib,
            peak_mib: memory.into_iter().fold(0.0, f64::max),
        }
    }
}

/// The role of a server process, if it is one of the operator's.
fn operator_role(pid: &str) -> Option<String> {
    let title = fs::read_to_string(format!("/proc/{pid}/cmdline")).ok()?;
    title
        .split(' ')
        .nth(1)
        .filter(|role| role.starts_with("operator"))
        .map(str::to_owned)
}
