//! The released drill report, which lacks the last claims.

use std::{collections::BTreeMap, io};

use fencedlock_audit::page;
use fencedlock_core::{api::FencedLock, util::schemas::TimeSchema};
use fencedlock_rules::drill::{
    self as internal, ExaminedBoundary, Lock, Rehearsed, Untested, Workers,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use schemars::JsonSchema;
use serde::Serialize;

/// The results of a drill.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Report {
    /// The format version: `fencedlock.dev/drill/v1`.
    pub version: &'static str,
    /// The time at which the drill was requested.
    #[schemars(with = "TimeSchema")]
    pub at: Time,
    /// The lock.
    pub lock: Lock,
    /// Whether every boundary that can refuse stale writes did so, no problem is unresolved, and, with real
    /// workers, the former owner was refused.
    pub passed: bool,
    /// The lock's boundaries.
    pub boundaries: Vec<Rehearsed>,
    /// The result of the run with two real workers. Absent if none ran.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub workers: Option<Workers>,
    /// The items that this drill could not test.
    pub untested: Vec<Untested>,
}

/// Builds the drill report. `workers` is the result of the run with real workers, if there was one.
pub fn report(
    lock: &FencedLock,
    examined: &[ExaminedBoundary],
    workers: Option<Workers>,
    at: Time,
) -> Report {
    let internal::DrillReport {
        version,
        at,
        lock,
        passed,
        boundaries,
        workers,
        untested,
        ..
    } = internal::report(lock, examined, workers, at);

    Report {
        version,
        at,
        lock,
        passed,
        boundaries,
        workers,
        untested,
    }
}

/// Writes the report as one HTML file.
pub fn write_drill(out: &mut impl io::Write, report: &Report) -> io::Result<()> {
    let Report {
        version,
        at,
        lock,
        passed,
        boundaries,
        workers,
        untested,
    } = report.clone();

    let last_claims = BTreeMap::new();
    page::drill::write(
        out,
        &internal::DrillReport {
            version,
            at,
            lock,
            passed,
            boundaries,
            workers,
            untested,
            last_claims,
        },
    )
}
