//! Audits the examples in the catalogue of known systems.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::Path,
    sync::LazyLock,
};

use fencedlock_catalog::findings::{
    Severity,
    object::{LocatedFinding, SourceLocation},
};
use fencedlock_source::{LockSite, Patterns, SourceKind, classify, resolve, scan};
use fencedlock_testkit::repository;
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use serde::Deserialize;
use serde_json::Value;

use crate::{
    assess::{input::AuditInput, lookup::AuditOptions, read},
    inventory::LockMechanism,
};

/// A manifest or a source file, with the expected results. `?` stands for an unknown name.
#[derive(Deserialize)]
struct Example {
    finds: BTreeSet<String>,
    manifest: Option<String>,
    file: Option<String>,
    code: Option<String>,
}

/// Scans a source file and returns the results in the format of an example's `finds` field.
fn source_results(file: &str, code: &str) -> BTreeSet<String> {
    static PATTERNS: LazyLock<Patterns> = LazyLock::new(|| Patterns::new(&[]));
    let Some(SourceKind::Supported(language)) = classify(Path::new(file)) else {
        panic!("{file}")
    };
    let sites = resolve(
        &[scan(&PATTERNS, language, &file.into(), code.into())],
        &[],
        &PATTERNS,
    )
    .sites;
    let describe = |site: &LockSite| {
        format!(
            "{}: {} {}",
            site.place.line,
            site.api.store,
            site.name.as_deref().unwrap_or("?")
        )
    };
    sites.iter().map(describe).collect()
}

/// Audits a manifest and returns the results in the format of an example's `finds` field.
fn audit_results(manifest: &str) -> BTreeSet<String> {
    let mut input = AuditInput::default();
    for document in manifest.split("\n---") {
        let value: Value = serde_saphyr::from_str(document).unwrap_or_default();
        if let Some(item) = read::extract(&value, &SourceLocation::default(), &"default".into()) {
            input.add(item);
        }
    }
    let options = AuditOptions {
        now: Timestamp::UNIX_EPOCH,
        soon: SignedDuration::ZERO,
        is_cluster: false,
        baseline: None,
        severities: BTreeMap::new(),
        team_label: None,
    };
    let result = input.evaluate(&options);
    let name = |name: &Option<String>| name.clone().unwrap_or_else(|| "?".into());
    let locks = result.unclassified.iter().filter_map(|found| {
        let lock = match &found.form {
            LockMechanism::Election {
                lease, namespace, ..
            } => format!("Lease {namespace}/{}", name(lease)),
            LockMechanism::Elsewhere {
                system,
                namespace: Some(namespace),
                name: lock,
                ..
            } => {
                format!("{system} {namespace}/{}", name(lock))
            }
            LockMechanism::Elsewhere {
                system, name: lock, ..
            } => format!("{system} {}", name(lock)),
            _ => return None,
        };
        Some(format!(
            "{} {}: {lock}",
            found.object.kind, found.object.name
        ))
    });
    // Ignore the informational finding about a brief overlap during a rollout.
    let is_alone = |found: &&LocatedFinding| {
        found.finding.rule.id == "runs-more-than-once"
            && found.finding.severity == Severity::Warning
    };
    let alone = result
        .findings
        .iter()
        .filter(is_alone)
        .filter(|found| !found.finding.about.starts_with("volume "));
    locks
        .chain(alone.map(|found| format!("{} {}: alone", found.object.kind, found.object.name)))
        .collect()
}

#[test]
fn definition_examples_produce_the_expected_results() {
    let (mut errors, mut count) = (Vec::new(), 0);
    let folder = fs::read_dir(repository().join("crates/catalog/src/systems/catalog")).unwrap();
    for path in folder
        .map(|entry| entry.unwrap().path())
        .filter(|path| path.extension() == Some("yaml".as_ref()))
    {
        let text = fs::read_to_string(&path).unwrap();
        let examples: Vec<Example> =
            serde_saphyr::from_str(text.split_once("\nexamples:").unwrap().1).unwrap();
        for (
            number,
            Example {
                finds: expected,
                manifest,
                file,
                code,
            },
        ) in (1..).zip(examples)
        {
            let found = manifest.map_or_else(
                || source_results(&file.unwrap(), &code.unwrap()),
                |text| audit_results(&text),
            );
            count += 1;
            if found != expected {
                errors.push(format!(
                    "{}, example {number}: found {found:?}, expected {expected:?}",
                    path.display()
                ));
            }
        }
    }
    assert!(errors.is_empty() && count > 0, "{}", errors.join("\n"));
}

/// A repository URL can contain a password, which must not appear in the lock's name.
#[test]
fn lock_names_omit_url_credentials() {
    let with = |login: &str| {
        format!(
            "apiVersion: v1\nkind: Pod\nmetadata: {{name: backup}}\nspec: {{containers: [{{name: backup, \
             image: restic/restic, args: [forget, --prune], env: [{{name: RESTIC_REPOSITORY, value: \
             \"rest:https://{login}backup.example/shop\"}}]}}]}}"
        )
    };
    let found = audit_results(&with(""));
    assert!(
        found
            .iter()
            .any(|line| line.ends_with("rest:https://backup.example/shop")),
        "{found:?}"
    );
    assert_eq!(audit_results(&with("shop:hunter2@")), found);
    assert_eq!(audit_results(&with("shop:hun/ter@2@")), found);
}
