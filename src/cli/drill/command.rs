//! The entry point of `fencedlock drill`: requests examinations, runs real workers with `--real`, and prints
//! the report.

use std::io::Write;

use fencedlock_admin::{examinations::examine_drained, real_drill::RealDrill};
use fencedlock_audit::page;
use fencedlock_rules::drill;
use k8s_openapi::{apimachinery::pkg::apis::meta::v1::Time, jiff::Timestamp};

use super::{
    args::{Args, Format},
    text,
};
use crate::cli::failure::{EXIT_PROBLEM_FOUND, Failure};

pub(crate) async fn run(args: &Args) -> Result<u8, Failure> {
    let at = Timestamp::now();
    let handle = args.cluster.lock_handle(&args.lock, args.timeout).await?;
    let lock = handle.get().await?;
    let real = args.real.then(|| RealDrill {
        handle: &handle,
        lock: &lock,
        command: &args.command,
        work: args.work,
        lease_duration: args.lease_duration.get(),
    });
    if let Some(real) = &real {
        real.check_lock()?;
    }
    let mut examined = examine_drained(&handle, &lock).await?;
    let mut report = drill::report(&lock, &examined, None, Time(at));
    if let Some(real) = &real {
        let workers = Box::pin(real.run(&mut examined, &report)).await?;
        report = drill::report(&lock, &examined, Some(workers), Time(at));
    }
    report.last_claims = handle.last_claims().await.unwrap_or_default();
    let mut out = args.output.open()?;
    let written = match args.output.format {
        Format::Text => write!(out, "{}", text::render(&report)),
        Format::Json => writeln!(
            out,
            "{}",
            serde_json::to_string_pretty(&report)
                .map_err(|error| Failure::Other(error.to_string()))?
        ),
        Format::Html => page::drill::write(&mut out, &report),
    };
    args.output.finish(written.and_then(|()| out.flush()))?;
    Ok(if report.passed { 0 } else { EXIT_PROBLEM_FOUND })
}

#[cfg(test)]
mod tests {
    use fencedlock_rules::drill::{
        DrillReport, ExaminationResult, ExaminedBoundary, RealRefusals, Worker, Workers,
    };
    use fencedlock_testkit::published::{published_schema, validation_errors};
    use serde_json::{Value, json};

    use super::*;

    /// A report that has every optional section.
    fn report() -> DrillReport {
        let lock = json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "FencedLock",
            "metadata": {"name": "a", "namespace": "n"},
            "spec": {"class": "CorrectnessCritical", "coordinator": {"lease": {"name": "a"}}},
            "status": {"epoch": 7, "verdict": "Enforced", "grant": {"epoch": 7, "holder": "x",
            "state": "Active",
                "since": "2026-12-04T00:00:00Z", "term": {"leaseUid": "u"}}}});
        let boundary = json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "WriteBoundary",
            "metadata": {"name": "b"},
            "spec": {"lockRef": {"name": "a"}, "type": "Postgres", "mode": "Enforce"},
            "status": {"verdict": "Violated", "reason": "BypassFound",
            "proof": {"provenAt": "2026-12-04T00:00:00Z", "server": "s", "guard": "g"}}});
        let drill = json!({"request": "r", "generation": 1, "beganAt": "2026-12-04T00:00:00Z",
            "tookMicroseconds": 7, "activationMicroseconds": 3,
            "probes": [{"name": "StaleRefused", "outcome": "Passed", "refused": 2, "words": "no\u{1b}[2K",
            "tookMicroseconds": 1_500},
                {"name": "RaceRefused", "outcome": "Failed", "detail": "it was accepted"}], "refused": 3,
                 "lastRefused": "x"});
        let answer = ExaminationResult::Made(serde_json::from_value(drill).unwrap());
        let found = ExaminedBoundary {
            name: "b".into(),
            found: Some(serde_json::from_value(boundary).unwrap()),
            answer,
        };
        let missing = ExaminedBoundary {
            name: "c".into(),
            found: None,
            answer: ExaminationResult::None(String::new()),
        };
        let worker = |holder: &str| Worker {
            holder: holder.into(),
            epoch: None,
            end: "ran until it was terminated".into(),
        };
        let workers = Workers {
            first: worker("first"),
            second: Some(worker("second")),
            takeover_milliseconds: Some(3_000),
            first_ended_after_milliseconds: Some(20),
            failure: Some("it was interrupted".into()),
            refusals: vec![RealRefusals {
                boundary: "b".into(),
                refused: None,
            }],
        };
        let at = Time("2026-12-04T00:00:00Z".parse().unwrap());
        DrillReport {
            last_claims: [("b".into(), Time("2026-12-03T21:00:00Z".parse().unwrap()))].into(),
            ..drill::report(
                &serde_json::from_value(lock).unwrap(),
                &[found, missing],
                Some(workers),
                at,
            )
        }
    }

    /// Run with `GENERATE=1` to regenerate the schema.
    #[test]
    fn published_json_schema_is_current_and_matches_the_output() {
        let generator = schemars::generate::SchemaSettings::default()
            .for_serialize()
            .into_generator();
        let schema = published_schema(
            "drill.schema.json",
            &generator.into_root_schema_for::<DrillReport>(),
        );
        let mut report: Value = serde_json::to_value(report()).unwrap();
        assert_eq!(validation_errors(&schema, &report), Vec::<String>::new());
        report["boundaries"][0]["conduct"] = "Perfect".into();
        assert_eq!(validation_errors(&schema, &report).len(), 1);
    }

    #[test]
    fn text_report_has_every_section_and_no_terminal_escapes() {
        let text = text::render(&report());
        for expected in [
            "Owner:    \"x\"",
            "FAILED",
            "Missing",
            "Last claim at \"b\": 2026-12-03T21:00:00Z, 3h before the drill",
            "1.5 ms",
            "FAILED: \"b\": RaceRefused: it was accepted",
            "Problem at \"b\": BypassFound",
            "3.00 s later the second copy",
            "20.0 ms later",
            "refused meanwhile: not counted",
            "INCOMPLETE: it was interrupted",
            "- write boundary \"c\": spec.writeBoundaries lists it",
            "NOT PASSED",
        ] {
            assert!(text.contains(expected), "{expected}: {text}");
        }
        assert!(!text.contains('\u{1b}'), "{text}");
    }
}
