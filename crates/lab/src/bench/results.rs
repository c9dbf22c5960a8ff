//! Collects benchmark results in measurement order and writes them to a file.

use std::fs;

use fencedlock_testkit::repository;
use serde_json::{Value, json};

use super::{process::is_optimised, rounds::Side, size::is_tiny};

const COMMAND: &str = "make bench";

/// The target bound for a benchmark result.
#[derive(Clone, Copy)]
pub enum Goal {
    AtMost(f64),
    AtLeast(f64),
    None,
}

#[derive(Default)]
pub struct Results(Vec<Value>);

impl Results {
    pub fn add(&mut self, name: &str, value: f64, unit: &str, goal: Goal) {
        let value = rounded(value);
        let (goal, met) = match goal {
            Goal::AtMost(bound) => (format!("<= {bound}"), Some(value <= bound)),
            Goal::AtLeast(bound) => (format!(">= {bound}"), Some(value >= bound)),
            Goal::None => ("none".to_owned(), None),
        };
        println!(
            "{name:<28} {value:>12} {unit:<12} goal {goal}{}",
            if met == Some(false) && !is_tiny() {
                "  MISSED"
            } else {
                ""
            }
        );
        self.0.push(
            json!({"name": name, "value": value, "unit": unit, "goal": goal, "met": met, "command": COMMAND,
                "version": env!("CARGO_PKG_VERSION"), "machine": machine()}),
        );
    }

    /// Adds the median of one sample for each round, with their quartiles.
    pub fn add_samples(&mut self, name: &str, samples: &[f64], unit: &str, goal: Goal) {
        let [lower, median, upper] = quartiles(samples);
        self.add(name, median, unit, goal);
        self.annotate("quartiles", json!([lower, upper]));
    }

    /// Adds a side's throughput relative to a baseline's in the same rounds. `serverCpu` has the ratio that the server's
    /// CPU time alone would give.
    pub fn add_comparison(&mut self, name: &str, side: &Side, baseline: &Side, goal: Goal) {
        self.add_samples(name, &ratios(&side.rates, &baseline.rates), "ratio", goal);
        let [lower, median, upper] = quartiles(&ratios(&baseline.server_cpu, &side.server_cpu));
        self.annotate(
            "serverCpu",
            json!({"value": median, "quartiles": [lower, upper]}),
        );
    }

    fn annotate(&mut self, field: &str, value: Value) {
        println!("  {field}: {value}");
        self.0.last_mut().unwrap()[field] = value;
    }

    /// Writes benches/results/latest.json, keeping the results of other benchmarks. A tiny or unoptimised run writes
    /// nothing.
    pub fn write(&self) {
        if is_tiny() {
            return;
        }
        if !is_optimised() {
            println!(
                "not saved: the benchmark and its program must be release builds, in Cargo's folder `release`"
            );
            return;
        }
        let path = repository().join("benches/results/latest.json");
        let before: Value = fs::read_to_string(&path)
            .map_or(Value::Null, |text| serde_json::from_str(&text).unwrap());
        let is_from_other_benchmark =
            |other: &&Value| self.0.iter().all(|own| own["name"] != other["name"]);
        let others = before["results"]
            .as_array()
            .into_iter()
            .flatten()
            .filter(is_from_other_benchmark)
            .cloned();
        let results: Vec<Value> = self.0.iter().cloned().chain(others).collect();
        let text = serde_json::to_string_pretty(&json!({"results": results})).unwrap();
        fs::write(path, text + "\n").unwrap();
    }
}

fn machine() -> String {
    let cpuinfo = fs::read_to_string("/proc/cpuinfo").unwrap();
    let model = cpuinfo
        .lines()
        .find(|l| l.starts_with("model name"))
        .and_then(|l| l.split(": ").nth(1))
        .unwrap_or("unknown");
    let cores = cpuinfo
        .lines()
        .filter(|l| l.starts_with("processor"))
        .count();
    format!("{cores} cores of {model}, shared with etcd and kube-apiserver")
}

fn rounded(value: f64) -> f64 {
    (value * 1000.0).round() / 1000.0
}

fn ratios(numerators: &[f64], denominators: &[f64]) -> Vec<f64> {
    numerators
        .iter()
        .zip(denominators)
        .map(|(above, below)| above / below)
        .collect()
}

fn quartiles(samples: &[f64]) -> [f64; 3] {
    [0.25, 0.5, 0.75].map(|share| rounded(quantile(&mut samples.to_vec(), share)))
}

pub fn quantile(values: &mut [f64], q: f64) -> f64 {
    values.sort_by(f64::total_cmp);
    values[((values.len() - 1) as f64 * q).round() as usize]
}
