//! Runs pgbench.

use std::{
    fs,
    io::Write,
    process::{Command, Stdio},
};

use fencedlock_lab::bench::size::sized;

/// The start of a run that is not counted. New sessions compile the guard's functions and fill their caches.
const WARM_UP_SECONDS: f64 = 0.5;

/// Runs `script` with prepared statements and the server settings in `options`. Any failed statement is an
/// error. In each session, the variable `is_first` starts as 1.
pub fn transactions_per_second(
    url: &str,
    script: &str,
    clients: u32,
    seconds: u32,
    options: &str,
) -> f64 {
    let logs = tempfile::tempdir().unwrap();
    let mut pgbench = Command::new("pgbench")
        .args([
            "--no-vacuum",
            "--protocol=prepared",
            "--define=is_first=1",
            "--file=-",
            "--log",
        ])
        .args([format!("--client={clients}"), format!("--jobs={clients}")])
        .arg(sized(
            format!("--time={seconds}"),
            "--transactions=5".to_owned(),
        ))
        .arg(url)
        .current_dir(&logs)
        .env("PGOPTIONS", options)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    pgbench
        .stdin
        .take()
        .unwrap()
        .write_all(script.as_bytes())
        .unwrap();
    let output = pgbench.wait_with_output().unwrap();
    assert!(
        output.status.success(),
        "pgbench: {}",
        String::from_utf8_lossy(&output.stdout)
    );

    let mut ends = Vec::new();
    for log in fs::read_dir(&logs).unwrap() {
        ends.extend(
            fs::read_to_string(log.unwrap().path())
                .unwrap()
                .lines()
                .map(end_of_transaction),
        );
    }
    ends.sort_by(f64::total_cmp);
    let start = ends[0] + sized(WARM_UP_SECONDS, 0.0);
    ends.retain(|end| *end > start);
    ends.len() as f64 / (ends.last().unwrap() - start)
}

/// The time in a line of the log, whose fifth and sixth fields are seconds and microseconds.
fn end_of_transaction(line: &str) -> f64 {
    let field = |index| line.split(' ').nth(index).unwrap().parse::<f64>().unwrap();
    field(4) + field(5) / 1e6
}
