//! Which declaration `plan` extends, and how. tests/cli/init.rs has the locks in source code.

use fencedlock_core::{api::LockClass, util::yaml::parse_value};
use serde_json::{Value, json};

use super::{critical, deployment, file, no_choices, running};
use crate::{
    choices::Choices,
    error::{Flag, InitError},
    output::GeneratedFiles,
    plan::plan,
};

const WORKLOADS: &str = "fencedlock.dev/workloads";
const ELECTING: [&str; 3] = ["app", "--leader-elect", "--leader-election-id=leader"];
const WRAPPED: [&str; 6] = ["fencedlock", "run", "--lock", "old", "--", "app"];

/// A critical lock that names the workload.
fn lock(name: &str, lease: &str) -> Value {
    json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "FencedLock",
        "metadata": {"name": name, "uid": "1", "labels": {"team": "a"}, "annotations": {WORKLOADS: "Deployment/app"}},
        "spec": {"class": "CorrectnessCritical", "purpose": "Declared.", "coordinator": {"lease": {"name": lease}}}})
}

/// Sets the field at a dot-separated path.
fn with(mut object: Value, path: &str, value: Value) -> Value {
    *path
        .split('.')
        .fold(&mut object, |parent, key| &mut parent[key]) = value;
    object
}

fn naming(lock: Value, workloads: Option<&str>) -> Value {
    with(
        lock,
        "metadata.annotations",
        workloads.map_or(json!({}), |names| json!({WORKLOADS: names})),
    )
}

fn external(lock: Value) -> Value {
    with(
        lock,
        "spec.coordinator",
        json!({"external": {"system": "ReadWriteOncePod"}}),
    )
}

/// A lock service that the workload's code calls.
fn in_the_code() -> Value {
    let annotations =
        json!({WORKLOADS: "Deployment/app", "fencedlock.dev/sources": "Redis:report"});
    with(
        external(lock("old", "")),
        "metadata.annotations",
        annotations,
    )
}

fn boundary(name: &str, type_: &str) -> Value {
    let connection = json!({"secretKeyRef": {"name": "s", "key": "url"}});
    let (section, fields) = match type_ {
        "Postgres" => (
            "postgres",
            json!({"connection": connection, "tables": [{"schema": "public", "name": "t"}], "writerRoles": ["job"]}),
        ),
        "ServiceAccount" => ("serviceAccount", json!({"name": "app"})),
        _ => ("external", json!({"receiver": "mail"})),
    };
    json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "WriteBoundary", "metadata": {"name": name},
        "spec": {"lockRef": {"name": "old"}, "type": type_, section: fields}})
}

/// No class, purpose or store.
fn bare() -> Choices {
    Choices {
        image: Some("fencedlock:1".to_owned()),
        ..no_choices()
    }
}

fn postgres() -> Choices {
    Choices {
        tables: vec!["t".to_owned()],
        writer_role: Some("job".to_owned()),
        ..bare()
    }
}

fn named(lock: &str, choices: Choices) -> Choices {
    Choices {
        lock: Some(lock.to_owned()),
        ..choices
    }
}

fn attempt(
    command: &[&str],
    objects: &[Value],
    choices: &Choices,
) -> Result<GeneratedFiles, InitError> {
    plan(&deployment(1, &running(command), objects), None, choices)
}

fn parsed(output: &GeneratedFiles, name: &str) -> Value {
    let text = file(output, name).unwrap_or_else(|| panic!("no {name}: {output:#?}"));
    parse_value(text.split("\n---\n").next().unwrap()).unwrap()
}

fn declares_a_lock(output: &GeneratedFiles) -> bool {
    let is_lock = |(path, text): &(&str, String)| {
        path.starts_with("manifests/") && text.contains("\nkind: FencedLock")
    };
    output.files.iter().any(is_lock)
        || parsed(output, "manifests/lock.yaml")["kind"] == "FencedLock"
}

#[test]
fn a_declaration_is_found_by_its_name_lease_or_workload() {
    let anonymous = |name, lease| naming(lock(name, lease), None);
    for (command, declaration, choices, expected) in [
        (
            &["app"][..],
            lock("app.deployment", "x"),
            postgres(),
            "app.deployment-db",
        ),
        (&["app"], anonymous("old", "app"), postgres(), "old-db"),
        (
            &["app"],
            anonymous("old", "x"),
            named("old", postgres()),
            "old-db",
        ),
        (&WRAPPED, anonymous("old", "x"), postgres(), "old-db"),
        (
            &ELECTING,
            anonymous("leader.lease", "leader"),
            bare(),
            "leader.lease-api",
        ),
        (&ELECTING, lock("old", ""), bare(), "old-api"),
        (&ELECTING[..2], lock("old", "leader"), bare(), "old-api"),
    ] {
        let output = attempt(command, &[declaration], &choices).unwrap();

        assert_eq!(
            parsed(&output, "lock-patch.yaml")["spec"]["writeBoundaries"],
            json!([expected])
        );
        assert_eq!(
            parsed(&output, "manifests/lock.yaml")["metadata"]["name"],
            expected
        );
        assert!(!declares_a_lock(&output), "{expected}");
    }
}

#[test]
fn the_declaration_of_another_lock_is_left_alone() {
    let row = with(
        lock("app.deployment", "app"),
        "spec",
        json!({"discovered": "Deployment/app", "coordinator": {"lease": {"name": "app"}}}),
    );
    let new = Choices {
        class: critical().class,
        purpose: critical().purpose,
        ..postgres()
    };
    for (command, other, choices) in [
        (
            &["app"][..],
            naming(lock("old", "x"), Some("Deployment/web")),
            new.clone(),
        ),
        (
            &["app"],
            with(lock("old", "x"), "metadata.namespace", json!("other")),
            new.clone(),
        ),
        (&["app"], row, new.clone()),
        (&["app"], in_the_code(), new.clone()),
        (
            &["app"],
            external(lock("old", "")),
            named("new", new.clone()),
        ),
        (
            &ELECTING,
            lock("old", "leader"),
            Choices { wrap: true, ..new },
        ),
        (&ELECTING, lock("old", "x"), critical()),
    ] {
        let output = attempt(command, &[other], &choices).unwrap();

        assert!(
            declares_a_lock(&output) && file(&output, "lock-patch.yaml").is_none(),
            "{output:#?}"
        );
    }
}

#[test]
fn several_declarations_are_a_question() {
    let locks = [lock("a", "a"), lock("b", "b")];
    let mut choices = postgres();

    let result = attempt(&["app"], &locks, &choices);
    assert!(
        matches!(
            result,
            Err(InitError::Missing {
                flag: Flag::Lock,
                ..
            })
        ),
        "{result:?}"
    );

    choices.answer(Flag::Lock, "b").unwrap();
    let output = attempt(&["app"], &locks, &choices).unwrap();
    assert_eq!(
        parsed(&output, "extended-lock.txt")["metadata"]["name"],
        "b"
    );
    assert!(
        output
            .instructions()
            .contains("shop/a may declare the same lock")
    );
}

#[test]
fn the_patch_only_adds() {
    let old = with(
        naming(lock("old", "own-lease"), Some("CronJob/other")),
        "spec.writeBoundaries",
        json!(["mail"]),
    );
    let choices = Choices {
        purpose: Some("Other.".to_owned()),
        ..named("old", postgres())
    };

    let output = attempt(&["app"], &[old, boundary("mail", "External")], &choices).unwrap();

    assert_eq!(
        parsed(&output, "lock-patch.yaml"),
        json!({"metadata": {"annotations": {WORKLOADS: "CronJob/other, shop/Deployment/app",
            "fencedlock.dev/suppress.boundary-not-proven": "until 2027-01-15: on trial in mode Observe"}},
            "spec": {"writeBoundaries": ["mail", "old-db"]}})
    );
    let rbac = file(&output, "manifests/rbac.yaml").unwrap();
    assert!(
        rbac.contains("[\"own-lease\"]") && rbac.contains("old-app-fencedlock"),
        "{rbac}"
    );
}

#[test]
fn only_a_lock_that_has_no_manifest_joins_the_generated_ones() {
    let row = with(
        lock("app.deployment", "app.deployment"),
        "spec.discovered",
        json!("Deployment/app"),
    );
    let output = attempt(&["app"], std::slice::from_ref(&row), &postgres()).unwrap();
    let manifest = parsed(&output, "manifests/lock.yaml");
    assert_eq!(manifest["metadata"]["labels"], json!({"team": "a"}));
    assert_eq!(manifest["metadata"]["uid"], Value::Null);
    assert_eq!(manifest["spec"]["purpose"], "Declared.");
    assert_eq!(
        manifest["spec"]["writeBoundaries"],
        json!(["app.deployment-db"])
    );
    assert_eq!(output.steps[1].1, "kubectl apply --filename manifests");

    let manager = json!([{"operation": "Apply", "fieldsV1": {"f:spec": {"f:class": {}}}}]);
    let applied = json!({WORKLOADS: "Deployment/app", "kubectl.kubernetes.io/last-applied-configuration": "{}"});
    for (path, value) in [
        ("metadata.managedFields", manager),
        ("metadata.annotations", applied),
    ] {
        let output = attempt(&["app"], &[with(row.clone(), path, value)], &postgres()).unwrap();
        assert!(!declares_a_lock(&output), "{path}");
    }
}

#[test]
fn a_singleton_gets_a_lease_before_its_boundary() {
    let output = attempt(&["app"], &[external(lock("old", ""))], &postgres()).unwrap();

    assert_eq!(
        parsed(&output, "lock-patch.yaml")["spec"]["coordinator"],
        json!({"lease": {"name": "old"}, "external": null})
    );
    assert!(
        output.steps[1]
            .1
            .starts_with("kubectl patch fencedlock old "),
        "{output:#?}"
    );
}

#[test]
fn a_second_store_gets_names_of_its_own() {
    let old = with(
        lock("old", "old"),
        "spec.writeBoundaries",
        json!(["old-db"]),
    );
    let choices = Choices {
        redis_keys: Some(vec!["a:*".to_owned()]),
        ..bare()
    };

    let output = attempt(&WRAPPED, &[old, boundary("old-db", "Postgres")], &choices).unwrap();

    assert_eq!(
        parsed(&output, "lock-patch.yaml")["spec"]["writeBoundaries"],
        json!(["old-db", "old-redis-db"])
    );
    assert!(
        file(&output, "database.sh")
            .unwrap()
            .contains("secret=old-redis-fencedlock ")
    );
}

#[test]
fn a_second_job_joins_and_changes_no_declaration() {
    let first = naming(lock("old", "old"), Some("CronJob/first"));
    let efficient = with(first.clone(), "spec.class", json!("EfficiencyOnly"));
    for objects in [
        vec![
            first.clone(),
            boundary("old-db", "Postgres"),
            lock("own", "own"),
        ],
        vec![first],
        vec![efficient],
    ] {
        let output = attempt(&["app"], &objects, &named("old", bare())).unwrap();

        let paths: Vec<_> = output.files.iter().map(|(path, _)| *path).collect();
        assert_eq!(
            paths,
            [
                "manifests/rbac.yaml",
                "workload-patch.yaml",
                "undo-patch.yaml"
            ]
        );
    }
}

#[test]
fn an_efficient_job_gets_its_lock_and_no_boundary() {
    let efficient = with(lock("old", "old"), "spec.class", json!("EfficiencyOnly"));

    let output = attempt(&["app"], &[efficient], &postgres()).unwrap();

    assert_eq!(file(&output, "manifests/lock.yaml"), None);
    assert!(file(&output, "workload-patch.yaml").is_some());
    assert!(
        output
            .advice
            .concat()
            .contains("is EfficiencyOnly, so it gets no boundary")
    );
}

#[test]
fn what_cannot_be_extended_gets_its_reason() {
    let old = || lock("old", "leader");
    let efficient = || with(old(), "spec.class", json!("EfficiencyOnly"));
    let as_efficient = Choices {
        class: Some(LockClass::EfficiencyOnly),
        ..bare()
    };
    let moved = || named("old", bare());
    let held = with(
        lock("old", "x"),
        "status",
        json!({"epoch": 1, "grant": {"epoch": 1}}),
    );

    for (command, objects, choices, expected) in [
        (
            &ELECTING[..],
            vec![efficient()],
            bare(),
            "is EfficiencyOnly, so it needs no fence",
        ),
        (
            &ELECTING,
            vec![efficient()],
            critical(),
            "--class: FencedLock shop/old is EfficiencyOnly",
        ),
        (
            &["app"],
            vec![in_the_code()],
            named("old", postgres()),
            "names calls of the present one",
        ),
        (
            &["app"],
            vec![old()],
            as_efficient,
            "needs the permission acceptrisk",
        ),
        (
            &["app"],
            vec![old()],
            named("new", critical()),
            "would be a second declaration",
        ),
        (
            &ELECTING,
            vec![old()],
            named("new", critical()),
            "would be a second declaration",
        ),
        (
            &ELECTING,
            vec![old(), boundary("api", "ServiceAccount")],
            bare(),
            "already has WriteBoundary shop/api",
        ),
        (
            &WRAPPED,
            vec![old(), boundary("db", "Postgres")],
            postgres(),
            "already has WriteBoundary shop/db",
        ),
        (
            &ELECTING,
            vec![old()],
            Choices {
                no_boundary: true,
                ..bare()
            },
            "nothing to generate",
        ),
        (
            &ELECTING,
            vec![old()],
            Choices {
                wrap: true,
                ..moved()
            },
            "would compete with it",
        ),
        (&ELECTING, vec![held], moved(), "its Lease has an owner"),
        (
            &ELECTING,
            vec![naming(lock("old", "x"), None)],
            moved(),
            "does not name this workload",
        ),
        (
            &ELECTING,
            vec![naming(external(old()), Some("Job/a"))],
            moved(),
            "names other workloads",
        ),
        (
            &ELECTING,
            vec![external(old()), boundary("db", "Postgres")],
            moved(),
            "shop/db relies on the present one",
        ),
        (
            &["app"],
            vec![lock("old", "$(x)")],
            postgres(),
            "not a valid name of a Lease",
        ),
    ] {
        let error = attempt(command, &objects, &choices)
            .unwrap_err()
            .to_string();

        assert!(error.contains(expected), "{expected}: {error}");
    }
}
