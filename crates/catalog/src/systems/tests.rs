//! Validates each system definition, and generates the schema and the reference page. The audit's crate runs the
//! examples.

use std::{collections::BTreeSet, fmt::Write, fs, path::Path};

use fencedlock_core::api::{BoundaryType, LimitName, TokenKind};
use serde::Deserialize;
use serde_json::Value;

use super::{
    controller::KnownController,
    definition::{LockEntry, MatchCondition, System},
    index::{FILES, catalog, external_effects, parse_system},
    name_templates::NameTemplates,
};

/// An example manifest with the expected audit results.
#[derive(Debug, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[expect(dead_code, reason = "only its schema is used")]
struct Example {
    finds: Vec<String>,
    manifest: Option<String>,
    /// The name of a source file, whose text is in `code`.
    file: Option<String>,
    code: Option<String>,
}

/// Parses a definition including its examples, which the binary skips.
fn parse_with_examples(name: &str, text: &str) -> Result<(System, Vec<Example>), String> {
    let (rules, examples) = text
        .split_once("\nexamples:")
        .ok_or_else(|| format!("{name}.yaml: examples are missing, or not the last field"))?;
    Ok((
        parse_system(rules).map_err(|error| format!("{name}.yaml: {error}"))?,
        serde_saphyr::from_str(examples).map_err(|error| format!("{name}.yaml: {error}"))?,
    ))
}

#[test]
fn definitions_are_complete() {
    let mut errors = Vec::new();
    for (name, text) in FILES {
        let (system, examples) = match parse_with_examples(name, text) {
            Ok(read) => read,
            Err(error) => {
                errors.push(error);
                continue;
            }
        };
        if !system.page.starts_with("https://")
            || system.version.is_empty()
            || examples.is_empty()
            || system.locks.len()
                + system.alone.len()
                + system.never.len()
                + system.poolers.len()
                + system.source.len()
                == 0
        {
            errors.push(format!(
                "{name}.yaml: page, examples, and one of locks, alone, never, poolers and source are needed"
            ));
        }
    }
    assert!(errors.is_empty(), "{}", errors.join("\n"));
}

/// Renders the reference page, with one table row per system.
fn reference_page() -> String {
    let mut text = String::from(
        "# What the audit recognises\n\nOne row for each file in \
         [`crates/catalog/src/systems/catalog/`](../../crates/catalog/src/systems/catalog/README.md), which explains how to \
         add one.\n`fencedlock audit` also recognises the common\nflags, variables and settings for \
         Lease-based leader election in any application.\n\n\"Fenced by\" is the type of WriteBoundary for \
         the store that the application usually writes to.\nA lock issues no fencing token unless stated. \
         See also the [requirements of controllers](#controllers).\n\n| application | version | lock | \
         fenced by |\n|---|---|---|---|\n",
    );
    for (name, file) in FILES {
        let (system, _) = parse_with_examples(name, file).unwrap();
        let lock = |lock: &LockEntry| {
            let name = lock
                .name
                .as_ref()
                .map_or_default(|names| format!(" `{}`", names.all().last().unwrap()));
            let when = if lock.default { "" } else { ", if enabled" };
            let order = if lock.token == Some(TokenKind::Ordered) {
                ", with a fencing token"
            } else {
                ""
            };
            format!("{}{name}{when}{order}", lock.lock)
        };
        let boundary = |lock: &LockEntry| {
            let default = match lock.lock.as_str() {
                "Lease" => Some(BoundaryType::ServiceAccount),
                "ConfigMap" | "Endpoints" => Some(BoundaryType::Kubernetes),
                "PostgreSQL" | "SQL" => Some(BoundaryType::Postgres),
                "Redis" => Some(BoundaryType::Redis),
                _ => None,
            };
            // A controller with external effects also writes to the API server.
            default
                .filter(|_| lock.boundary.is_none() || lock.lock == "Lease")
                .into_iter()
                .chain(lock.boundary)
        };
        let alone = system
            .alone
            .iter()
            .map(|alone| format!("must run as a single instance: {}", alone.why));
        let in_source = system
            .source
            .iter()
            .map(|pattern| format!("{} in source code", pattern.lock));
        let pooler = system
            .poolers
            .iter()
            .map(|_| "breaks session locks in transaction mode".to_owned());
        let mut takes: Vec<_> = system
            .locks
            .iter()
            .map(lock)
            .chain(alone)
            .chain(in_source)
            .chain(pooler)
            .collect();
        takes.extend(system.charts.keys().map(|chart| format!("chart `{chart}`")));
        let mut boundaries: Vec<_> = system
            .locks
            .iter()
            .flat_map(boundary)
            .map(|boundary| format!("{boundary:?}"))
            .collect();
        if system
            .controllers
            .iter()
            .any(|controller| controller.effects.is_some())
        {
            boundaries.push("External".to_owned());
        }
        for list in [&mut takes, &mut boundaries] {
            let mut seen = BTreeSet::new();
            list.retain(|item| seen.insert(item.clone()));
        }
        let takes = if takes.is_empty() {
            "no lock".to_owned()
        } else {
            takes.join("; ")
        };
        writeln!(
            text,
            "| [{}]({}) | {} | {} | {} |",
            system.name,
            system.page,
            system.version,
            takes.replace('|', "\\|"),
            boundaries.join(", ")
        )
        .unwrap();
    }
    text + &controllers_section()
}

/// Renders the requirements of each known controller for a boundary of type ServiceAccount.
fn controllers_section() -> String {
    let mut text = String::from(include_str!("controllers_intro.md"));
    for (name, file) in FILES {
        for controller in parse_with_examples(name, file).unwrap().0.controllers {
            let KnownController {
                name,
                effects,
                read,
                run,
                notes,
                ..
            } = &controller;
            let exceptions = controller.exceptions.iter();
            let mut settings: Vec<_> = exceptions
                .map(|exception| {
                    format!(
                        "exception for {} `{}`",
                        exception.resource,
                        exception.names.join("`, `")
                    )
                })
                .collect();
            settings.extend(controller.rejoins.then(|| "`reacquire: Allow`".to_owned()));
            settings.extend(
                controller
                    .hosts_operator
                    .then(|| "`refuse: FormerOwners`".to_owned()),
            );
            let limits = controller
                .hosts_operator
                .then_some(&LimitName::FailsOpen)
                .into_iter();
            let limits: Vec<_> = limits
                .chain(&controller.limits)
                .map(|limit| format!("`{limit}`"))
                .collect();
            let run = run
                .as_ref()
                .map_or_else(|| "not run".to_owned(), |run| format!("**run**: {run}"));
            let evidence = format!("[read]({read}); {run}");
            let effects = effects.as_deref().unwrap_or("none known");
            let start = controller.start.as_ref().map_or_else(
                || "not read".to_owned(),
                |start| {
                    format!(
                        "{} ([read]({}))",
                        start.writes.as_deref().unwrap_or("none found"),
                        start.read
                    )
                },
            );
            let cells = [
                name.as_str(),
                &settings.join("; "),
                &limits.join(", "),
                effects,
                &start,
                &notes.join(" "),
                &evidence,
            ];
            writeln!(text, "| {} |", cells.join(" | ")).unwrap();
        }
    }
    text
}

#[test]
fn exceptions_are_named_after_the_installation() {
    let controllers =
        catalog().controllers(&["registry.k8s.io/kueue/kueue:v0.13.0".to_owned()], None);
    for (account, installation) in [
        ("batch-kueue-controller-manager", "batch-kueue"),
        ("custom", "kueue"),
    ] {
        let exceptions = controllers[0]
            .missing_exceptions("queues", account, &[])
            .join("\n");
        for name in [
            "webhook-server-cert",
            "mutating-webhook-configuration",
            "validating-webhook-configuration",
        ] {
            assert!(
                exceptions.contains(&format!("names: [{installation}-{name}]")),
                "{exceptions}"
            );
        }
    }
}

#[test]
fn external_effects_are_found_by_image_or_default_lease_name() {
    for (image, lease, expected) in [
        (
            "mirror.example:5000/jetstack/cert-manager-controller:v1@sha256:00",
            None,
            Some("ACME"),
        ),
        ("renamed", Some("cert-manager-controller"), Some("ACME")),
        ("karpenter/controller", Some("other"), Some("instances")),
        ("sig-storage/csi-attacher:v4", None, Some("CSI driver")),
        ("autoscaling/cluster-autoscaler", None, Some("node groups")),
        (
            "cluster-api/cluster-api-controller:v1.10.0",
            None,
            Some("workload clusters"),
        ),
        (
            "cluster-api/kubeadm-bootstrap-controller",
            None,
            Some("bootstrap tokens"),
        ),
        ("gardener/resource-manager", None, Some("another cluster")),
        ("renamed", Some("plndr-svcs-lock"), Some("ARP")),
        ("my-cert-manager-controller", None, None),
        ("jetstack/cert-manager-cainjector", None, None),
        ("kube-scheduler", Some("kube-scheduler"), None),
    ] {
        let effects = external_effects(&[image.to_owned()], lease);
        assert_eq!(
            effects.len(),
            usize::from(expected.is_some()),
            "{image}: {effects:?}"
        );
        assert!(
            expected.is_none_or(|word| effects[0].contains(word)),
            "{image}: {effects:?}"
        );
    }
}

/// An expression that does not compile would silently find nothing.
#[test]
fn source_patterns_compile() {
    for (library, pattern) in catalog().source_patterns() {
        let conditions = [
            &pattern.file,
            &pattern.arguments,
            &pattern.receiver,
            &pattern.function,
        ];
        for text in conditions.into_iter().flatten().chain([&pattern.call]) {
            let compiled = regex::bytes::RegexBuilder::new(text).unicode(false).build();
            assert!(compiled.is_ok(), "{library}: {compiled:?}");
        }
    }
}

#[test]
fn charts_are_unique_and_use_the_images_of_their_system() {
    let mut names = BTreeSet::new();
    for (name, file) in FILES {
        let System {
            locks,
            alone,
            charts,
            ..
        } = parse_with_examples(name, file).unwrap().0;
        let conditions = locks
            .iter()
            .flat_map(|lock| &lock.when)
            .chain(alone.iter().flat_map(|alone| &alone.when));
        let images: Vec<_> = conditions.flat_map(|when| &when.image).collect();
        for (chart, containers) in charts {
            assert!(
                containers
                    .iter()
                    .all(|container| images.contains(&&container.image)),
                "{name}.yaml: {chart}"
            );
            assert!(
                names.insert(chart),
                "{name}.yaml: another file has the same chart"
            );
        }
    }
}

/// A misspelled image or Lease name would hide a controller's external effects.
#[test]
fn controller_entries_use_the_images_and_leases_of_their_locks() {
    for (name, file) in FILES {
        let System {
            locks, controllers, ..
        } = parse_with_examples(name, file).unwrap().0;
        let images: Vec<_> = locks
            .iter()
            .flat_map(|lock| &lock.when)
            .flat_map(|when| &when.image)
            .collect();
        let leases: Vec<_> = locks
            .iter()
            .flat_map(|lock| &lock.name)
            .flat_map(NameTemplates::all)
            .collect();
        for controller in &controllers {
            assert!(
                controller
                    .images
                    .iter()
                    .all(|image| images.contains(&image)),
                "{name}.yaml: images"
            );
            let mut own_leases = controller.lease.iter().flat_map(NameTemplates::all);
            assert!(
                own_leases.all(|lease| leases.contains(&lease)),
                "{name}.yaml: lease"
            );
            assert!(controller.read.starts_with("https://"), "{name}.yaml: read");
        }
    }
}

/// The reference lists such a lock as fenced by `External`, so the operator must know its effects too.
#[test]
fn each_election_with_an_external_boundary_has_a_controller_with_effects() {
    for (name, file) in FILES {
        let System { locks, .. } = parse_with_examples(name, file).unwrap().0;
        let elections = locks
            .iter()
            .filter(|lock| lock.lock == "Lease" && lock.boundary == Some(BoundaryType::External));
        for image in elections
            .flat_map(|lock| &lock.when)
            .flat_map(|when| &when.image)
        {
            assert!(
                !external_effects(std::slice::from_ref(image), None).is_empty(),
                "{name}.yaml: {image}"
            );
        }
    }
}

/// The JSON schema lets editors and contributors validate definitions without a Rust toolchain.
#[test]
fn schema_is_current_and_accepts_all_definitions() {
    let mut schema = serde_json::to_value(schemars::schema_for!(System)).unwrap();
    let examples =
        serde_json::to_value(schemars::SchemaGenerator::default().root_schema_for::<Example>())
            .unwrap();
    schema["properties"]["examples"] =
        serde_json::json!({"type": "array", "minItems": 1, "items": {"$ref": "#/$defs/Example"}});
    schema["$defs"]["Example"] = examples;
    let text = serde_json::to_string_pretty(&schema).unwrap() + "\n";
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("src/systems/catalog/schema.json");
    if std::env::var_os("GENERATE").is_some() {
        fs::write(&path, &text).unwrap();
    }
    assert_eq!(
        fs::read_to_string(&path).unwrap_or_default(),
        text,
        "run make generate to update crates/catalog/src/systems/catalog/schema.json"
    );
    for (name, file) in FILES {
        let value: Value = serde_saphyr::from_str(file).unwrap();
        let errors = fencedlock_testkit::published::validation_errors(&schema, &value);
        assert!(errors.is_empty(), "{name}.yaml: {errors:?}");
    }
}

#[test]
fn systems_reference_page_is_current() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/reference/systems.md");
    if std::env::var_os("GENERATE").is_some() {
        fs::write(&path, reference_page()).unwrap();
    }
    assert_eq!(
        fs::read_to_string(&path).unwrap_or_default(),
        reference_page(),
        "run make generate to update docs/reference/systems.md"
    );
}

/// The operator and the cluster audit use this to attribute a Lease to an application.
#[test]
fn default_lease_name_identifies_the_application() {
    assert_eq!(
        catalog().application_for_lease("cert-manager-controller"),
        Some("cert-manager")
    );
    assert_eq!(catalog().application_for_lease("web"), None);
}

/// Conditions and placeholders must refer to values that can occur in a manifest.
#[test]
fn conditions_and_placeholders_are_valid() {
    for (name, text) in FILES {
        let Ok((system, _)) = parse_with_examples(name, text) else {
            continue;
        };
        let lines = system
            .locks
            .iter()
            .flat_map(|lock| lock.when.iter().chain(&lock.unless));
        let lines = lines
            .chain(
                system
                    .alone
                    .iter()
                    .flat_map(|alone| alone.when.iter().chain(&alone.unless)),
            )
            .chain(&system.never);
        let names = system
            .locks
            .iter()
            .flat_map(|lock| lock.name.iter().chain(&lock.namespace))
            .flat_map(NameTemplates::all);
        for inner in names
            .flat_map(|name| name.split('{').skip(1))
            .map(|rest| rest.split('}').next().unwrap_or_default())
        {
            let is_known = ["flag ", "variable ", "config ", "command "]
                .iter()
                .any(|kind| inner.starts_with(kind))
                || ["name", "namespace"].contains(&inner);
            assert!(
                is_known,
                "{name}.yaml: {{{inner}}} is not a known placeholder"
            );
        }
        for MatchCondition {
            image,
            command,
            flag,
            variable,
            config,
            annotation,
            kind,
        } in lines
        {
            let parts: Vec<_> = [image, command, flag, variable, config, annotation, kind]
                .into_iter()
                .flatten()
                .collect();
            assert!(
                !parts.is_empty() && parts.iter().all(|part| !part.trim().is_empty()),
                "{name}.yaml: a condition is empty"
            );
            assert!(
                image
                    .as_ref()
                    .is_none_or(|image| !image.contains([':', '@'])),
                "{name}.yaml: an image must not have a tag or digest"
            );
        }
    }
}
