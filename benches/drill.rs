//! Measures the time that `fencedlock drill` adds to the user's commands in each trial, and to a long job. Run by `make bench`.

#![allow(
    missing_docs,
    clippy::pedantic,
    clippy::unwrap_used,
    reason = "benchmark code"
)]

use std::{fs, process::Command, time::Instant};

use fencedlock_lab::bench::{
    process::program,
    results::{Goal, Results, quantile},
    size::sized,
};
use fencedlock_test_servers::redis::Server;
use fencedlock_testkit::scratch_dir;

const REDIS: &str = "redis-cli --no-auth-warning -u \"$URL\"";

fn main() {
    let server = Server::new();
    let url = server.url("adm", "adm");
    let points = sized(40, 2);
    let worker = format!("{REDIS} -r {points} incr total");
    let reset = format!("{REDIS} del total");
    let expire = format!("{REDIS} del lock");
    let check = format!("test 0$({REDIS} get total) -ge {points}");

    let seconds = |command: &mut Command| {
        let started = Instant::now();
        let output = command.env("URL", &url).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        started.elapsed().as_secs_f64()
    };
    let shell = |text: &&String| seconds(Command::new("sh").args(["-c", text]));
    let drill = |selection: &[&str]| {
        seconds(
            Command::new(program())
                .args(["drill", "--via", "URL"])
                .args(selection)
                .args([
                    "--reset",
                    &reset,
                    "--expire",
                    &expire,
                    "--check",
                    &check,
                    "--fixed-input",
                ])
                .args(["--", "sh", "-c", &worker]),
        )
    };

    // Both drills calibrate, so their difference is that of the further points alone. Each has a plain trial and an overlap.
    let commands_of_a_trial = [
        &reset, &expire, &worker, &expire, &check, &worker, &check, &check,
    ];
    let mut overheads: Vec<f64> = (0..sized(5, 1))
        .map(|_| {
            let all = points.to_string();
            let trial =
                (drill(&["--sample", &all]) - drill(&["--point", "2"])) / (2 * (points - 1)) as f64;
            trial - commands_of_a_trial.iter().map(shell).sum::<f64>()
        })
        .collect();

    let mut results = Results::default();
    results.add(
        "drill_trial_overhead_s",
        quantile(&mut overheads, 0.5),
        "s",
        Goal::None,
    );
    long_job(&url, &mut results);
    results.write();
}

/// Drills a job of 10,000 messages that times itself. Its first runs are those of the calibration.
fn long_job(url: &str, results: &mut Results) {
    let messages = sized(10_000, 50);
    let times = scratch_dir().join("drill-times");
    let worker = format!(
        "start=$(date +%s%N); {REDIS} -r {messages} incr rows > /dev/null; {REDIS} set done 1; echo $(($(date +%s%N) - start)) >> '{}'",
        times.display()
    );
    let run = |command: &mut Command| {
        fs::write(&times, "").unwrap();
        let output = command.env("URL", url).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        Vec::from_iter(
            fs::read_to_string(&times)
                .unwrap()
                .lines()
                .map(|line| line.parse::<f64>().unwrap() / 1e9),
        )
    };

    let mut alone: Vec<_> = (0..5)
        .map(|_| run(Command::new("sh").args(["-c", &worker]))[0])
        .collect();
    let (reset, check) = (
        format!("{REDIS} del rows done"),
        format!("test \"$({REDIS} get done)\" = 1"),
    );
    let flags = [
        "--via",
        "URL",
        "--reset",
        &reset,
        "--expire",
        "true",
        "--fixed-input",
        "--check",
        &check,
        "--sample",
        "8",
    ];

    let started = Instant::now();
    let mut drilled = run(Command::new(program())
        .arg("drill")
        .args(flags)
        .args(["--", "sh", "-c", &worker]));
    results.add(
        "drill_10k_messages_s",
        started.elapsed().as_secs_f64(),
        "s",
        Goal::None,
    );

    // The last runs are those of trials, in which the second copy has only the relay.
    let calibrated = quantile(&mut drilled[..3], 0.5);
    results.add(
        "drill_calibration_over_alone",
        calibrated / quantile(&mut alone, 0.5),
        "ratio",
        Goal::AtMost(1.5),
    );
    let relayed = drilled[3..].iter().copied().fold(f64::MAX, f64::min);
    results.add(
        "drill_calibration_over_relayed",
        calibrated / relayed,
        "ratio",
        Goal::AtMost(1.5),
    );
}
