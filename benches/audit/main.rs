//! Benchmarks the run time and memory of `fencedlock audit` on 10,000 and 100,000 manifests. Each application
//! in the input has ten documents: a FencedLock and its WriteBoundary, a leader-electing Deployment with its
//! account, role and binding, a ConfigMap, a Service, a Secret and a CronJob. `source` measures the search of source code. Run by `make bench VARIANT=audit`.

#![allow(
    missing_docs,
    unreachable_pub,
    clippy::pedantic,
    clippy::unwrap_used,
    reason = "benchmark code"
)]

mod source;

use std::{
    fmt::Write as _,
    fs::{self, File},
    io::{BufWriter, Write as _},
    path::{Path, PathBuf},
    process::{Command, Stdio},
    time::{Duration, Instant},
};

use fencedlock_lab::bench::{
    memory,
    process::program,
    results::{Goal, Results, quantile},
    size::sized,
};

const RUNS: usize = 9;

fn main() {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("bench-audit");
    fs::create_dir_all(&folder).unwrap();
    let small = input(&folder, "10k.yaml", sized(1_000, 1));
    let large = input(&folder, "100k.yaml", sized(10_000, 10));
    let mut seconds: Vec<f64> = (0..sized(RUNS, 1))
        .map(|_| audit(&small).0.as_secs_f64())
        .collect();
    let mut memory: Vec<f64> = (0..sized(3, 1)).map(|_| audit(&small).1).collect();
    let mut large_runs: Vec<(Duration, f64)> = (0..sized(3, 1)).map(|_| audit(&large)).collect();
    let mut results = Results::default();
    results.add("audit_10k_s", quantile(&mut seconds, 0.5), "s", Goal::None);
    results.add(
        "audit_10k_rss_mib",
        quantile(&mut memory, 1.0),
        "MiB",
        Goal::None,
    );
    let mut peaks: Vec<f64> = large_runs.iter().map(|(_, peak)| *peak).collect();
    results.add(
        "audit_100k_rss_mib",
        quantile(&mut peaks, 1.0),
        "MiB",
        Goal::AtMost(48.0),
    );
    large_runs.sort_by_key(|run| run.0);
    results.add(
        "audit_100k_over_10k_time",
        large_runs[large_runs.len() / 2].0.as_secs_f64() / quantile(&mut seconds, 0.5),
        "ratio",
        Goal::None,
    );
    source::measure(&program(), &folder, &mut results);
    results.write();
    fs::remove_dir_all(folder).unwrap();
}

/// Runs the program once and returns its duration and peak RSS in MiB.
fn audit(file: &Path) -> (Duration, f64) {
    let started = Instant::now();
    let mut child = Command::new(program())
        .args([
            "audit",
            "--fail-on",
            "never",
            "--as-of",
            "2026-12-02T00:00:00Z",
        ])
        .arg(file)
        .stdout(Stdio::null())
        .spawn()
        .unwrap();
    let mut peak = 0.0_f64;
    while child.try_wait().unwrap().is_none() {
        // `VmHWM` never decreases, so the last reading misses only the final millisecond.
        peak = peak.max(memory::status_field_mib(child.id(), "VmHWM").unwrap_or(0.0));
        std::thread::sleep(Duration::from_millis(1));
    }
    let elapsed = started.elapsed();
    assert!(child.wait().unwrap().success());
    (elapsed, peak)
}

fn input(folder: &Path, name: &str, applications: usize) -> PathBuf {
    let path = folder.join(name);
    let mut file = BufWriter::new(File::create(&path).unwrap());
    let mut text = String::new();
    for number in 0..applications {
        text.clear();
        write!(text, "{}", APPLICATION.replace("@", &number.to_string())).unwrap();
        file.write_all(text.as_bytes()).unwrap();
    }
    file.flush().unwrap();
    path
}

const APPLICATION: &str = include_str!("application.yaml");
