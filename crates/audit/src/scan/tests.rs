//! Audits the examples on each rule's page.

use fencedlock_catalog::findings::{Severity, catalogue};
use fencedlock_core::api::LockClass;

use super::document::Extracted;
use crate::{
    assess::{assessment::Assessment, input::AuditInput, lookup::AuditOptions},
    baseline,
    baseline::{Baseline, BaselineLock},
    manifests::{Chunk, ChunkContent, chunk::FileOrigin},
};

/// Returns the info string and contents of the first code block under a heading.
fn block<'a>(page: &'a str, heading: &str) -> (&'a str, &'a str) {
    let rest = page
        .split_once(&format!("\n## {heading}\n"))
        .unwrap_or_else(|| panic!("missing section {heading}"))
        .1;
    let (_, rest) = rest.split_once("```").unwrap();
    let (fence, rest) = rest.split_once('\n').unwrap();
    (fence, rest.split_once("```").unwrap().0)
}

fn audit((fence, text): (&str, &str)) -> Assessment {
    let mut input = AuditInput::default();
    for text in text.split("\n---\n") {
        let chunk = Chunk {
            file: "page.yaml".into(),
            line: 1,
            content: ChunkContent::Document(text.as_bytes().to_vec()),
            origin: FileOrigin::default(),
        };
        for item in Extracted::from_chunk(&chunk, &"default".into()).items {
            input.add(item);
        }
    }
    let mut options = AuditOptions {
        now: "2026-12-02T00:00:00Z".parse().unwrap(),
        soon: k8s_openapi::jiff::SignedDuration::from_hours(720),
        is_cluster: fence == "yaml cluster",
        baseline: None,
        severities: std::collections::BTreeMap::new(),
        team_label: None,
    };
    // `yaml baseline NAME` adds a baseline with one correctness-critical lock of that name.
    if let Some(name) = fence.strip_prefix("yaml baseline ") {
        let known = BaselineLock {
            class: LockClass::CorrectnessCritical,
            lease: Some(name.to_owned()),
        };
        let locks = [(format!("default/{name}"), known)].into();
        options.baseline = Some(Baseline {
            version: baseline::VERSION,
            locks,
            ..Baseline::default()
        });
    }
    input.evaluate(&options)
}

#[test]
fn each_rule_flags_its_failing_example_and_accepts_its_passing_example() {
    for rule in catalogue::ALL {
        assert!(
            rule.page.starts_with(&format!("# {}\n", rule.id)),
            "{}",
            rule.id
        );
        let failing = block(rule.page, "Wrong");
        let passing = block(rule.page, "Right");
        assert!(rule.page.contains("\n## If you accept it\n"), "{}", rule.id);
        let finds = |found: &Assessment| {
            found
                .findings
                .iter()
                .any(|found| *found.finding.rule == **rule)
        };
        if failing.0 != "text" {
            let found = audit(failing);
            assert!(
                finds(&found),
                "{}: the failing example is not reported: {:#?}",
                rule.id,
                found.findings
            );
            let own = found
                .findings
                .iter()
                .find(|found| *found.finding.rule == **rule)
                .unwrap();
            assert!(
                own.finding.severity == rule.severity || own.finding.severity < Severity::Error,
                "{}",
                rule.id
            );
        }
        if passing.0 != "text" {
            let found = audit(passing);
            assert!(
                !finds(&found),
                "{}: the passing example is reported: {:#?}",
                rule.id,
                found.findings
            );
            let errors: Vec<_> = found
                .findings
                .iter()
                .filter(|found| found.finding.severity == Severity::Error)
                .collect();
            assert!(
                errors.is_empty(),
                "{}: the passing example has other errors: {errors:#?}",
                rule.id
            );
        }
    }
}
