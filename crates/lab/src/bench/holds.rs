//! Runs `benches/holds.py`, which measures whole holds through the worker libraries, and records its results.

use std::{
    collections::BTreeMap,
    process::{Command, Stdio},
};

use fencedlock_testkit::repository;
use serde_json::Value;

use super::{
    process::program,
    results::{Goal, Results},
    rounds::Side,
};

/// The samples of each figure, and their unit.
fn run(part: &str) -> BTreeMap<String, (Vec<f64>, String)> {
    let output = Command::new(repository().join("hack/bench/holds.sh"))
        .arg(part)
        .env("FENCEDLOCK", program())
        .stderr(Stdio::inherit())
        .output()
        .unwrap();
    assert!(output.status.success(), "hack/bench/holds.sh {part} failed");

    let figure = |line: &str| {
        let figure: Value = serde_json::from_str(line).unwrap();
        let text = |field: &str| figure[field].as_str().unwrap().to_owned();
        (
            text("name"),
            (
                serde_json::from_value(figure["samples"].clone()).unwrap(),
                text("unit"),
            ),
        )
    };
    String::from_utf8(output.stdout)
        .unwrap()
        .lines()
        .map(figure)
        .collect()
}

/// Measures a short hold. `part` is `postgres` or `mysql`, and `server` is the start of the results' names. `goal`
/// is for its time relative to the hand-written fence's.
pub fn short_hold(part: &str, server: &str, goal: Goal, results: &mut Results) {
    let figures = run(part);
    let [plain, hand_written, ours] = ["plain", "hand_written", "fencedlock"].map(|side| {
        let name = format!("{server}_short_hold_{side}_ms");
        let milliseconds = &figures[&name].0;
        results.add_samples(&name, milliseconds, "ms", Goal::None);
        Side {
            rates: milliseconds.iter().map(|time| 1e3 / time).collect(),
            server_cpu: figures[&format!("{server}_short_hold_{side}_server_cpu_ms")]
                .0
                .iter()
                .map(|time| time / 1e3)
                .collect(),
        }
    });
    results.add_comparison(
        &format!("{server}_short_hold_over_plain"),
        &ours,
        &plain,
        Goal::None,
    );
    results.add_comparison(
        &format!("{server}_short_hold_hand_written_over_plain"),
        &hand_written,
        &plain,
        Goal::None,
    );

    let name = format!("{server}_short_hold_over_hand_written");
    results.add(&name, figures[&name].0[0], "ratio", goal);
}

/// Counts the statements of a short hold on MySQL, and the connections that each library opens.
pub fn counts(results: &mut Results) {
    for (name, (samples, unit)) in run("counts") {
        results.add(&name, samples[0], &unit, Goal::AtMost(16.0));
    }
}
