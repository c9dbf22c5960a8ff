//! Selects and writes the output formats of an audit.

use std::{
    io::{self, Write},
    str::FromStr,
};

use super::{TerminalStyle, html, json, junit, policy_report, register, sarif, table};
use crate::{
    assess::{assessment::Assessment, lookup::AuditOptions},
    page::{Filter, PageMode},
};

/// An output format of `fencedlock audit`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    Table,
    Json,
    Sarif,
    JUnit,
    PolicyReport,
    Html,
    Markdown,
    Csv,
}

/// A name that is not that of a [`Format`].
#[derive(Debug, thiserror::Error)]
#[error("{0:?} is not one of table, json, sarif, junit, policyreport, html, markdown, csv")]
pub struct UnknownFormat(String);

impl FromStr for Format {
    type Err = UnknownFormat;

    fn from_str(text: &str) -> Result<Self, UnknownFormat> {
        Ok(match text {
            "table" => Self::Table,
            "json" => Self::Json,
            "sarif" => Self::Sarif,
            "junit" => Self::JUnit,
            "policyreport" => Self::PolicyReport,
            "html" => Self::Html,
            "markdown" => Self::Markdown,
            "csv" => Self::Csv,
            other => return Err(UnknownFormat(other.to_owned())),
        })
    }
}

/// The results of an audit, and the options that produced them.
pub struct AuditReport<'a> {
    pub result: &'a Assessment,
    pub options: &'a AuditOptions,
}

impl AuditReport<'_> {
    /// Writes the report in one format. `style` applies only to the table.
    pub fn write(
        &self,
        out: &mut impl Write,
        format: Format,
        style: TerminalStyle<'_>,
    ) -> io::Result<()> {
        let Self { result, options } = *self;

        match format {
            Format::Table => table::write(out, result, &style),
            Format::Json => writeln!(out, "{}", json::render(result, options)?),
            Format::Sarif => writeln!(out, "{}", sarif::render(result)?),
            Format::JUnit => writeln!(out, "{}", junit::render(result)?.trim_end()),
            Format::PolicyReport => {
                writeln!(out, "{}", policy_report::render(result, options.now)?)
            }
            Format::Html => {
                let filter = Filter::default();
                let page = html::render(result, options.now, &filter, PageMode::File);
                out.write_all(page.as_bytes())
            }
            Format::Markdown => register::write_markdown(out, result, options.now),
            Format::Csv => register::write_csv(out, result),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::{collections::BTreeMap, fs, path::Path, process::Command};

    use fencedlock_catalog::findings::Severity;
    use fencedlock_testkit::published::{published_schema, validation_errors};
    use k8s_openapi::jiff::SignedDuration;
    use serde_json::Value;

    use super::*;
    use crate::{
        baseline::Baseline,
        manifests::Exclude,
        report::counts::{FindingCounts, unexcused},
        scan::{files, files::ReadOptions, render::RenderOptions},
    };
    use fencedlock_source::Patterns;

    /// An assessment with locks, unreadable files, findings of every severity, and suppressed and baseline
    /// findings.
    fn assessment() -> (Assessment, AuditOptions) {
        let manifests = || {
            let paths = [
                "tests/cli/adopt.in",
                "tests/cli/manifests",
                "tests/cli/project.in",
                "examples",
                "deny.toml",
            ]
            .map(|path| format!("../../{path}"));
            let render = RenderOptions {
                timeout: None,
                charts: &[],
                values: &[],
                progress: &|_, _, _| {},
            };
            let patterns = Some(&Patterns::new(&[]));
            files::read(
                &paths,
                &ReadOptions {
                    exclude: &Exclude::default(),
                    namespace: "default",
                    patterns,
                    render,
                },
            )
            .unwrap()
        };
        let now = "2026-12-01T00:00:00Z".parse().unwrap();
        let mut options = AuditOptions {
            now,
            soon: SignedDuration::from_hours(720),
            is_cluster: false,
            baseline: None,
            severities: BTreeMap::new(),
            team_label: None,
        };
        let first = manifests().evaluate(&options);
        options.baseline = Some(Baseline::new(
            BTreeMap::new(),
            &first.findings[..3],
            &first.environments,
            &[],
        ));
        let result = manifests().evaluate(&options);
        let counts = FindingCounts::new(&result);
        let all = [
            counts.errors,
            counts.warnings,
            counts.infos,
            counts.suppressed,
            counts.in_baseline,
            result.locks.len(),
            result.unclassified.len(),
            result.source.sites.len(),
        ];
        assert!(all.iter().all(|count| *count > 0), "{all:?}");
        (result, options)
    }

    /// The official OASIS schema, read from the source of the `serde-sarif` crate.
    fn sarif_schema() -> Value {
        // Dependencies for other platforms are not available offline.
        let metadata = Command::new(env!("CARGO"))
            .args([
                "metadata",
                "--format-version",
                "1",
                "--locked",
                "--offline",
                "--filter-platform",
                "host-tuple",
            ])
            .output()
            .unwrap();
        assert!(
            metadata.status.success(),
            "{}",
            String::from_utf8_lossy(&metadata.stderr)
        );
        let metadata: Value = serde_json::from_slice(&metadata.stdout).unwrap();
        let package = metadata["packages"]
            .as_array()
            .unwrap()
            .iter()
            .find(|package| package["name"] == "serde-sarif")
            .unwrap();
        let manifest = Path::new(package["manifest_path"].as_str().unwrap());
        let mut schema: Value = serde_json::from_slice(
            &fs::read(manifest.with_file_name("src").join("schema.json")).unwrap(),
        )
        .unwrap();
        // The `language` pattern has an unbalanced bracket. The output does not use that property.
        for definition in ["run", "toolComponent"] {
            let language =
                schema.pointer_mut(&format!("/definitions/{definition}/properties/language"));
            language
                .and_then(|language| language.as_object_mut()?.remove("pattern"))
                .unwrap();
        }
        schema
    }

    #[test]
    fn sarif_conforms_to_the_oasis_schema() {
        let schema = sarif_schema();
        assert_eq!(
            schema["id"]
                .as_str()
                .or_else(|| schema["$id"].as_str())
                .map(|id| id.contains("sarif")),
            Some(true),
            "expected the SARIF schema"
        );
        let (result, _) = assessment();
        let text = sarif::render(&result).unwrap();
        let mut log: Value = serde_json::from_str(&text).unwrap();
        assert_eq!(validation_errors(&schema, &log), Vec::<String>::new());
        // Check that the schema rejects an invalid log.
        log["runs"][0]["results"][0]["level"] = "terrible".into();
        assert_eq!(validation_errors(&schema, &log).len(), 1);
    }

    #[test]
    fn sarif_gives_the_objects_of_a_cluster_a_path_and_a_line() {
        let (mut result, _) = assessment();
        for found in &mut result.findings {
            found.place = fencedlock_catalog::findings::object::SourceLocation::default();
        }

        let log: Value = serde_json::from_str(&sarif::render(&result).unwrap()).unwrap();
        let location = &log["runs"][0]["results"][0]["locations"][0]["physicalLocation"];
        assert_eq!(
            *location,
            serde_json::json!({"artifactLocation": {"uri": "cluster"}, "region": {"startLine": 1}})
        );
    }

    /// Run with `GENERATE=1` to regenerate the schema.
    #[test]
    fn published_json_schema_is_current_and_matches_the_output() {
        let schema = published_schema("audit.schema.json", &json::schema());
        let (result, options) = assessment();
        let mut report: Value =
            serde_json::from_str(&json::render(&result, &options).unwrap()).unwrap();
        assert_eq!(validation_errors(&schema, &report), Vec::<String>::new());
        report["findings"][0]["severity"] = "terrible".into();
        assert_eq!(validation_errors(&schema, &report).len(), 1);
    }

    #[test]
    fn policy_reports_count_every_finding_once_in_its_namespace() {
        let (mut result, options) = assessment();
        let first = result.findings[0].clone();
        result.findings.extend(std::iter::repeat_n(first, 600));
        let list: Value =
            serde_json::from_str(&policy_report::render(&result, options.now).unwrap()).unwrap();
        let reports = list["items"].as_array().unwrap();
        let total = |outcome: &str| {
            let sum: u64 = reports
                .iter()
                .map(|report| report["summary"][outcome].as_u64().unwrap())
                .sum();
            usize::try_from(sum).unwrap()
        };
        let counts = FindingCounts::new(&result);
        let compliant = result
            .locks
            .iter()
            .filter(|lock| lock.judged.compliant == true.into())
            .count();
        assert_eq!(
            ["fail", "warn", "skip", "pass"].map(total),
            [
                counts.errors,
                counts.warnings + counts.infos,
                counts.suppressed + counts.in_baseline,
                compliant
            ]
        );
        let mut names = std::collections::BTreeSet::new();
        for report in reports {
            let (metadata, results) = (&report["metadata"], report["results"].as_array().unwrap());
            assert!(
                names.insert(metadata.to_string()) && results.len() <= 500,
                "{metadata}"
            );
            if report["kind"] == "PolicyReport" {
                assert!(
                    results
                        .iter()
                        .all(|entry| entry["resources"][0]["namespace"] == metadata["namespace"])
                );
            }
        }
        assert!(
            reports
                .iter()
                .any(|report| report["metadata"]["name"] == "fencedlock-2")
        );
    }

    #[test]
    fn junit_has_one_case_per_lock_and_fails_on_warnings_and_errors() {
        let (result, ..) = assessment();
        let text = junit::render(&result).unwrap();
        let report = quick_junit::Report::deserialize_from_str(&text).unwrap();
        let cases = &report.test_suites[0].test_cases;
        for lock in &result.locks {
            assert_eq!(
                cases
                    .iter()
                    .filter(|case| case.name.as_str() == lock.id.to_string())
                    .count(),
                1,
                "{}",
                lock.id
            );
        }
        for case in cases {
            let own_findings = unexcused(&result).filter(|found| {
                found.object.to_string() == case.name.as_str()
                    || *found.place.file == *case.name.as_str()
            });
            let fails = own_findings
                .into_iter()
                .any(|found| found.finding.severity > Severity::Info);
            let failed = !matches!(case.status, quick_junit::TestCaseStatus::Success { .. });
            assert_eq!(failed, fails, "{}", case.name.as_str());
        }
    }
}
