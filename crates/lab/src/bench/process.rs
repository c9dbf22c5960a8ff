//! Runs the benchmarked binary as a child process: the operator as users run it, or the Go peer.

use std::{
    fs,
    io::{Read, Write},
    net::TcpStream,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    time::{Duration, Instant},
};

use fencedlock_testkit::{is_release_build, repository, reserve_port, scratch_dir};

use super::{memory, size::sized};

const PROGRAM_VARIABLE: &str = "FENCEDLOCK_BENCH_PROGRAM";

/// The static binary that `make bench` names, or else the one that cargo built.
pub fn program() -> PathBuf {
    std::env::var_os(PROGRAM_VARIABLE)
        .map_or_else(|| fencedlock_testkit::program().to_owned(), PathBuf::from)
}

/// Whether both the benchmark and its [`program`] are release builds.
pub(super) fn is_optimised() -> bool {
    !cfg!(debug_assertions)
        && std::env::var_os(PROGRAM_VARIABLE).is_none_or(|path| is_release_build(Path::new(&path)))
}

/// The binary to benchmark.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Binary {
    Operator,
    Peer,
}

impl Binary {
    /// The name of the metric that counts reconciles.
    const fn reconciles(self) -> &'static str {
        match self {
            Self::Operator => "fencedlock_reconciles_total",
            Self::Peer => "controller_runtime_reconcile_total",
        }
    }
}

/// A child process that runs until it is stopped or dropped.
pub struct Process {
    binary: Binary,
    child: Child,
    port: u16,
    started: Instant,
    /// The polling interval. Each metrics scrape makes the process iterate over all objects.
    pub poll_interval: Duration,
}

impl Process {
    /// Starts the peer, or the operator with discovery, as the chart does.
    pub fn start(binary: Binary, kubeconfig: &Path) -> Self {
        let options: &[&str] = match binary {
            Binary::Operator => &["--discover=all"],
            Binary::Peer => &[],
        };
        Self::start_with(binary, kubeconfig, options)
    }

    /// Like [`Self::start`], with other command-line options.
    pub fn start_with(binary: Binary, kubeconfig: &Path, options: &[&str]) -> Self {
        let port = reserve_port();
        let listen = format!("127.0.0.1:{port}");
        let (mut command, log) = match binary {
            Binary::Operator => {
                let mut command = Command::new(program());
                command
                    .args(["operator", "--listen", &listen])
                    .env("KUBECONFIG", kubeconfig)
                    .env("RUST_LOG", "warn");
                (command, "bench-operator.log")
            }
            Binary::Peer => {
                let mut command = Command::new(repository().join(".cache/bench/peer"));
                command
                    .args(["--listen", &listen, "--from"])
                    .arg(kubeconfig);
                (command, "bench-peer.log")
            }
        };
        let log = fs::File::create(scratch_dir().join(log)).unwrap();
        let started = Instant::now();
        let child = command
            .args(options)
            .stdout(Stdio::null())
            .stderr(log)
            .spawn()
            .expect("the binary exists: run `make bench`");
        Self {
            binary,
            child,
            port,
            started,
            poll_interval: Duration::from_millis(sized(500, 100)),
        }
    }

    pub fn get(&self, path: &str) -> Option<String> {
        let mut stream = TcpStream::connect(("127.0.0.1", self.port)).ok()?;
        stream
            .write_all(format!("GET {path} HTTP/1.0\r\nHost: x\r\n\r\n").as_bytes())
            .ok()?;
        let mut text = String::new();
        stream.read_to_string(&mut text).ok()?;
        text.lines().next()?.contains(" 200 ").then_some(text)
    }

    /// The sum of a metric's samples whose line contains all of `labels`.
    pub fn metric(&self, name: &str, labels: &[&str]) -> f64 {
        let text = self.get("/metrics").unwrap_or_default();
        let lines = text
            .lines()
            .filter(|l| l.starts_with(name) && labels.iter().all(|label| l.contains(label)));
        lines
            .filter_map(|l| l.rsplit(' ').next()?.parse::<f64>().ok())
            .sum()
    }

    pub fn reconciles(&self) -> f64 {
        self.metric(self.binary.reconciles(), &[])
    }

    /// Polls until `wanted` is true and returns the time since the process started.
    pub async fn until(&self, what: &str, predicate: impl Fn(&Self) -> bool) -> Duration {
        let began = Instant::now();
        while !predicate(self) {
            assert!(
                began.elapsed() < Duration::from_mins(8),
                "waited for {what}; {}",
                self.get("/metrics").unwrap_or_default()
            );
            tokio::time::sleep(self.poll_interval).await;
        }
        self.started.elapsed()
    }

    pub fn uptime(&self) -> Duration {
        self.started.elapsed()
    }

    /// Waits until nothing is reconciled for two seconds.
    pub async fn until_idle(&self) {
        let mut last = -1.0;
        loop {
            let now = self.reconciles();
            if now == last {
                return;
            }
            last = now;
            tokio::time::sleep(Duration::from_millis(sized(2_000, 200))).await;
        }
    }

    /// Reads a field of `/proc/PID/status`, in MiB.
    pub fn memory(&self, field: &str) -> f64 {
        memory::status_field_mib(self.child.id(), field).unwrap()
    }

    /// CPU time used so far, user and system, in seconds.
    pub fn cpu(&self) -> f64 {
        let stat = fs::read_to_string(format!("/proc/{}/stat", self.child.id())).unwrap();
        let fields: Vec<_> = stat
            .rsplit(')')
            .next()
            .unwrap()
            .split_whitespace()
            .collect();
        let ticks = fields[11].parse::<u64>().unwrap() + fields[12].parse::<u64>().unwrap();
        // USER_HZ is 100 on every Linux that Rust runs on.
        ticks as f64 / 100.0
    }

    pub fn stop(mut self) {
        Command::new("kill")
            .args(["-TERM", &self.child.id().to_string()])
            .status()
            .unwrap();
        self.child.wait().unwrap();
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
