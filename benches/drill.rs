//! Measures the time that `fencedlock drill` adds to the user's commands at each point. Run by `make bench`.

#![allow(
    missing_docs,
    clippy::pedantic,
    clippy::unwrap_used,
    reason = "benchmark code"
)]

use std::{process::Command, time::Instant};

use fencedlock_lab::bench::{
    process::program,
    results::{Goal, Results, quantile},
    size::sized,
};
use fencedlock_test_servers::redis::Server;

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
                .args(["--reset", &reset, "--expire", &expire, "--check", &check])
                .args(["--", "sh", "-c", &worker]),
        )
    };

    // Both drills calibrate and try the worker's login, so their difference is that of the other points alone.
    let commands_of_a_point = [
        &reset, &expire, &worker, &expire, &check, &worker, &check, &check,
    ];
    let mut overheads: Vec<f64> = (0..sized(5, 1))
        .map(|_| {
            let point = (drill(&[]) - drill(&["--point", "1"])) / points as f64;
            point - commands_of_a_point.iter().map(shell).sum::<f64>()
        })
        .collect();

    let mut results = Results::default();
    results.add(
        "drill_point_overhead_s",
        quantile(&mut overheads, 0.5),
        "s",
        Goal::AtMost(0.3),
    );
    results.write();
}
