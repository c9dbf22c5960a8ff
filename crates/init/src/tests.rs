//! The decisions of `plan`. The generated files are applied to real servers in tests/cluster/init.rs
//! and crates/mysql/tests/mysql/init.rs.

use fencedlock_core::api::LockClass;
use fencedlock_core::util::command_target::CommandTarget;
use fencedlock_store::catalogue::{Catalogue, Role, Table};
use serde_json::{Value, json};

use super::{
    choices::{Choices, DatabaseType},
    declaration::Origin,
    error::{Flag, InitError},
    facts::{Objects, WorkloadFacts},
    output::GeneratedFiles,
    plan::plan,
    tables::propose,
};

mod extend;

fn no_choices() -> Choices {
    Choices {
        class: None,
        purpose: None,
        lock: None,
        lease: None,
        wrap: false,
        container: None,
        entrypoint: None,
        image: None,
        run_flag: None,
        no_boundary: false,
        database_type: DatabaseType::Postgres,
        triggers: false,
        tables: Vec::new(),
        redis_keys: None,
        writer_role: None,
        shared_with: Vec::new(),
        accepted_by: None,
        now: "2027-01-01T12:00:00Z".parse().unwrap(),
        secret: None,
        operator_role: None,
        operator: "fencedlock/fencedlock".parse().unwrap(),
        target: CommandTarget::default(),
    }
}

#[test]
fn generated_commands_address_the_chosen_cluster() {
    let choices = Choices {
        target: CommandTarget {
            context: Some("prod".into()),
            kubeconfig: Some("/a b".into()),
            namespace: None,
        },
        ..no_choices()
    };
    assert_eq!(
        choices.kubectl(),
        "kubectl --kubeconfig '/a b' --context prod"
    );
}

fn critical() -> Choices {
    Choices {
        class: Some(LockClass::CorrectnessCritical),
        purpose: Some("p".to_owned()),
        image: Some("fencedlock:1".to_owned()),
        ..no_choices()
    }
}

/// A Deployment named `app`, beside other objects.
fn deployment(replicas: u32, containers: &Value, others: &[Value]) -> WorkloadFacts {
    let workload = json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "app"},
        "spec": {"replicas": replicas, "template": {"spec": {"serviceAccountName": "app", "containers": containers}}}});
    let (declarations, others): (Vec<_>, _) = others
        .iter()
        .cloned()
        .partition(|object| object["apiVersion"] == "fencedlock.dev/v1alpha1");
    let objects = Objects {
        values: [vec![workload], others].concat(),
        declarations: declarations
            .into_iter()
            .map(|object| (object, Origin::Cluster))
            .collect(),
        ..Objects::default()
    };
    WorkloadFacts::new(&"deploy/app".parse().unwrap(), "shop", false, objects).unwrap()
}

fn running(command: &[&str]) -> Value {
    json!([{"name": "app", "image": "app", "command": command}])
}

fn file<'a>(output: &'a GeneratedFiles, name: &str) -> Option<&'a str> {
    output
        .files
        .iter()
        .find(|(path, _)| *path == name)
        .map(|(_, text)| text.as_str())
}

#[test]
fn each_missing_decision_is_asked_for() {
    let facts = deployment(
        1,
        &json!([{"name": "proxy", "image": "p"}, {"name": "app", "image": "a"}]),
        &[],
    );
    let mut choices = no_choices();
    for (expected, answer) in [
        (Flag::Class, "correctnesscritical"),
        (Flag::Purpose, "Two would: \"book\" twice."),
        (Flag::Container, "typo"),
        (Flag::Container, "app"),
        (Flag::Entrypoint, r#"["sh", "-c", "exec app $$"]"#),
        (Flag::Image, "fencedlock:1"),
        (Flag::Table, "a, other.b"),
        (Flag::WriterRole, "worker"),
    ] {
        let result = plan(&facts, None, &choices);
        assert!(
            matches!(result, Err(InitError::Missing { flag, .. }) if flag == expected),
            "{result:?}"
        );
        let says_why = result
            .unwrap_err()
            .to_string()
            .contains("no Deployment of the operator was found");
        assert_eq!(says_why, expected == Flag::Image);
        assert!(choices.answer(expected, "").is_err());
        choices.answer(expected, answer).unwrap();
    }
    let output = plan(&facts, None, &choices).unwrap();
    let patch = file(&output, "workload-patch.yaml").unwrap();
    assert!(
        patch.contains("/containers/1/command")
            && patch.contains(r#""--","sh","-c","exec app $$$$"]"#),
        "{patch}"
    );
    assert!(
        file(&output, "manifests/lock.yaml")
            .unwrap()
            .contains(r#"{schema: "other", name: "b"}"#)
    );
    assert!(
        file(&output, "database.sh")
            .unwrap()
            .contains("\nnamespace=shop secret=app-fencedlock role=fencedlock_shop_8d9001d32c6a ")
    );
}

#[test]
fn a_mysql_boundary_is_generated_from_flags_alone() {
    let facts = deployment(1, &running(&["app"]), &[]);
    let with = |table: &str, operator: &str| {
        let choices = Choices {
            database_type: DatabaseType::MySql,
            tables: vec![table.to_owned()],
            writer_role: Some("worker".to_owned()),
            operator_role: Some(operator.to_owned()),
            ..critical()
        };
        plan(&facts, None, &choices)
    };
    let output = with("shop.a`b", "op").unwrap();
    for (name, expected) in [
        ("manifests/lock.yaml", "  type: MySQL\n  mode: Observe"),
        ("manifests/lock.yaml", "\n  deletionPolicy: Open\n"),
        ("manifests/lock.yaml", r#"writerUsers: ["worker"]"#),
        ("manifests/rbac.yaml", "app-fencedlock-db"),
        ("workload-patch.yaml", "/containers/0/command"),
        ("roles.sql", "trigger on `shop`.`a``b` to `op`@`%`;"),
        (
            "database.sh",
            "\nnamespace=shop secret=app-fencedlock role=op default_role=''\n",
        ),
        ("database.sh", "mysql://"),
    ] {
        let text = file(&output, name).unwrap();
        assert!(text.contains(expected), "{text}");
    }
    let checklist = output.instructions();
    assert!(
        checklist.contains("trigger on `shop`.`a``b` to `op`@`%`\n"),
        "{checklist}"
    );
    assert!(
        checklist.contains("select on *.* to `op`@`%` (only if the server withholds SHOW_ROUTINE)"),
        "{checklist}"
    );
    for (table, operator, expected) in [
        ("orders", "op", "\"orders\" lacks its schema"),
        ("mysql.*", "op", "would make the operator an administrator"),
        ("shop.a\nb", "op", "cannot be in a script"),
        ("shop.a", &"o".repeat(33), "use 1 to 32 of"),
        ("shop.a", "worker", "an application writes as this role"),
    ] {
        let error = with(table, operator).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn each_kind_of_workload_is_patched() {
    for (kind, version, step) in [
        ("Job", "batch/v1", "patch --local --filename MANIFEST"),
        ("StatefulSet", "apps/v1", "patch statefulset app"),
        ("DaemonSet", "apps/v1", "patch daemonset app"),
    ] {
        let workload = json!({"apiVersion": version, "kind": kind, "metadata": {"name": "app"},
            "spec": {"template": {"spec": {"containers": running(&["app"])}}}});
        let objects = Objects {
            values: vec![workload],
            ..Objects::default()
        };
        let facts = WorkloadFacts::new(
            &format!("{kind}/app").parse().unwrap(),
            "shop",
            false,
            objects,
        )
        .unwrap();
        let choices = Choices {
            no_boundary: true,
            ..critical()
        };
        assert_eq!(plan(&facts, None, &choices).is_err(), kind == "DaemonSet");
        let output = plan(
            &facts,
            None,
            &Choices {
                wrap: true,
                ..choices
            },
        )
        .unwrap();
        let patch = file(&output, "workload-patch.yaml").unwrap();
        assert!(
            patch.contains("/spec/template/spec/containers/0/command"),
            "{patch}"
        );
        assert_eq!(patch.contains("--allow-no-epoch"), kind == "Job", "{patch}");
        assert_eq!(
            output.instructions().contains("activeDeadlineSeconds"),
            kind == "Job",
            "{output:?}"
        );
        assert!(format!("{output:?}").contains(step), "{output:?}");
    }
}

#[test]
fn expecting_claims_is_only_offered_and_only_to_a_cronjob_that_could_omit_them() {
    for database_type in [DatabaseType::Postgres, DatabaseType::MySql] {
        for (is_suspended, shared_with, expected) in [
            (false, Some("worker"), true),
            (true, Some("worker"), false),
            (false, Some("web"), false),
            (false, None, false),
        ] {
            let workload = json!({"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": "app"},
                "spec": {"schedule": "0 3 * * *", "suspend": is_suspended,
                    "jobTemplate": {"spec": {"template": {"spec": {"containers": running(&["app"])}}}}}});
            let objects = Objects {
                values: vec![workload],
                ..Objects::default()
            };
            let facts = WorkloadFacts::new(&"cronjob/app".parse().unwrap(), "shop", false, objects)
                .unwrap();
            let choices = Choices {
                database_type,
                tables: vec!["shop.orders".to_owned()],
                writer_role: Some("worker".to_owned()),
                shared_with: Vec::from_iter(shared_with.map(str::to_owned)),
                ..critical()
            };
            let output = plan(&facts, None, &choices).unwrap();
            let (_, boundary) = file(&output, "manifests/lock.yaml")
                .unwrap()
                .split_once("\n---\n")
                .unwrap();
            let parsed: Value = serde_saphyr::from_str(boundary).unwrap();
            assert_eq!(
                parsed["spec"]["expectClaimsEvery"],
                Value::Null,
                "{boundary}"
            );
            assert_eq!(
                boundary.contains("# expectClaimsEvery: 30h"),
                expected,
                "{boundary}"
            );
        }
    }
}

#[test]
fn a_command_with_one_role_gets_an_acceptance_on_request() {
    for (team, expected) in [
        (None, Value::Null),
        (Some("shop-team"), json!("2028-01-01T00:00:00Z")),
    ] {
        let choices = Choices {
            tables: vec!["orders".to_owned()],
            writer_role: Some("shop".to_owned()),
            shared_with: vec!["shop".to_owned()],
            accepted_by: team.map(str::to_owned),
            ..critical()
        };
        let output = plan(&deployment(1, &running(&["app"]), &[]), None, &choices).unwrap();
        let (_, boundary) = file(&output, "manifests/lock.yaml")
            .unwrap()
            .split_once("\n---\n")
            .unwrap();
        let parsed: Value = serde_saphyr::from_str(boundary).unwrap();
        assert_eq!(
            parsed["spec"]["riskAcceptance"]["expires"], expected,
            "{boundary}"
        );
    }
}

#[test]
fn a_wrapped_workload_keeps_its_lock_and_command() {
    let facts = deployment(
        2,
        &running(&["fencedlock", "run", "--lock", "nightly", "--", "app"]),
        &[],
    );
    let output = plan(
        &facts,
        None,
        &Choices {
            no_boundary: true,
            ..critical()
        },
    )
    .unwrap();
    assert_eq!(file(&output, "workload-patch.yaml"), None);
    assert!(
        file(&output, "manifests/lock.yaml")
            .unwrap()
            .contains("name: \"nightly\"")
    );
}

#[test]
fn plans_that_would_stop_or_unfence_something_are_refused() {
    let electing = running(&["app", "--leader-elect", "--leader-election-id=leader"]);
    let lock = |name: &str, lease: &str| {
        json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "FencedLock", "metadata": {"name": name},
            "spec": {"class": "EfficiencyOnly", "coordinator": {"lease": {"name": lease}}}})
    };
    let enrolled = json!({"kind": "RoleBinding", "metadata": {"labels": {"app.kubernetes.io/name": "fencedlock"},
        "annotations": {"fencedlock.dev/service-account": "shop/app", "fencedlock.dev/lock": "shop/other"}}});
    let autoscaler = json!({"kind": "HorizontalPodAutoscaler", "metadata": {"name": "a"},
        "spec": {"scaleTargetRef": {"kind": "Deployment", "name": "app"}, "maxReplicas": 5}});
    assert!(
        plan(
            &deployment(2, &electing, &[lock("a", "b")]),
            None,
            &critical()
        )
        .is_ok()
    );
    for (facts, expected) in [
        (deployment(2, &running(&["app"]), &[]), "pass --wrap"),
        (
            deployment(1, &running(&["app"]), &[autoscaler]),
            "pass --wrap",
        ),
        (
            deployment(
                1,
                &running(&["app", "--url=jdbc:postgresql://db/shop"]),
                &[],
            ),
            "pass --claim-in-urls",
        ),
        (
            deployment(2, &running(&["app", "--leader-elect"]), &[]),
            "--lease is required",
        ),
        (
            deployment(2, &electing, &[lock("leader", "b")]),
            "already exists",
        ),
        (
            deployment(2, &electing, &[lock("a", "leader")]),
            "is EfficiencyOnly",
        ),
        (
            deployment(2, &electing, &[enrolled]),
            "is enrolled for lock shop/other",
        ),
    ] {
        let error = plan(&facts, None, &critical()).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn a_controller_gets_its_known_effects_once_or_a_note_that_they_are_unknown() {
    let choices = Choices {
        lease: Some("leader".parse().unwrap()),
        ..critical()
    };
    for (image, expected, is_known) in [
        (
            "ghcr.io/kube-vip/kube-vip:v1.2.3",
            "announces them with ARP",
            true,
        ),
        (
            "registry.k8s.io/cluster-api/cluster-api-controller:v1.10.0",
            "in workload clusters",
            true,
        ),
        ("shop/orders", "add a WriteBoundary of type External", false),
    ] {
        let facts = deployment(2, &json!([{"name": "app", "image": image}]), &[]);
        let output = plan(&facts, None, &choices).unwrap();
        let count = |text: &str| {
            output
                .notes
                .iter()
                .filter(|note| note.contains(text))
                .count()
        };
        assert_eq!(count(expected), 1, "{:#?}", output.notes);
        assert_eq!(
            count("That cannot be fenced"),
            usize::from(is_known),
            "{:#?}",
            output.notes
        );
        assert_eq!(
            count("does not know this controller"),
            usize::from(!is_known),
            "{:#?}",
            output.notes
        );
        let manifests = file(&output, "manifests/lock.yaml").unwrap();
        assert_eq!(manifests.contains("type: External"), is_known);
        assert_eq!(
            (
                manifests.matches("deletionPolicy: Open").count(),
                count("deletionPolicy: Open")
            ),
            (1, 1)
        );
        assert!(
            output.notes.iter().all(|note| count(note) == 1),
            "{:#?}",
            output.notes
        );
    }
}

#[test]
fn the_only_role_of_an_application_keeps_writing_its_many_tables() {
    let table = |number| Table {
        schema: "public".to_owned(),
        name: format!("t{number}"),
        owners: vec!["shop".to_owned()],
        writers: vec!["shop".to_owned(), "fencedlock".to_owned()],
        trigger_grantees: Vec::new(),
    };
    let role = |name: &str| Role {
        name: name.to_owned(),
        can_login: true,
        is_administrator: false,
        bypasses: Vec::new(),
        inherits: vec![name.to_owned()],
    };
    for (count, listed) in [(64, 64), (65, 1)] {
        let catalogue = Catalogue {
            tables: (0..count).map(table).collect(),
            roles: ["fencedlock", "reader", "shop"].map(role).into(),
            ..Catalogue::default()
        };
        let proposal = propose(Some(&catalogue), &no_choices()).unwrap();
        assert_eq!(
            (proposal.writer.as_str(), proposal.tables.len()),
            ("shop", listed)
        );
        assert_eq!(Vec::from_iter(proposal.shared_with), ["shop"]);
    }
}

/// The lock `first`, whose workers write `public.t` as `job`.
fn first_lock(boundary: &Value) -> [Value; 2] {
    let object = |kind: &str, spec: Value| json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": kind, "metadata": {"name": "first"}, "spec": spec});
    let mut boundary = boundary.clone();
    boundary["lockRef"] = json!({"name": "first"});
    [
        object(
            "FencedLock",
            json!({"class": "CorrectnessCritical", "coordinator": {"lease": {"name": "first"}}}),
        ),
        object("WriteBoundary", boundary),
    ]
}

#[test]
fn a_workload_joins_only_a_lock_that_would_fence_it() {
    let postgres = json!({"type": "Postgres", "postgres": {"connection": {"secretKeyRef": {"name": "s", "key": "url"}},
        "sharedTables": [{"schema": "public", "name": "t"}], "writerRoles": ["job"], "sharedWith": ["web"]}});
    let controller = json!({"type": "ServiceAccount", "serviceAccount": {"name": "controller"}});
    let attempt = |boundary: &Value, command: &str, lock: &str, table: &str| {
        let choices = Choices {
            lock: Some(lock.to_owned()),
            tables: vec![table.to_owned()],
            writer_role: Some("job".to_owned()),
            ..critical()
        };
        plan(
            &deployment(1, &running(&[command]), &first_lock(boundary)),
            None,
            &choices,
        )
    };

    let joined = attempt(&postgres, "app", "first", "t").unwrap();
    assert!(
        file(&joined, "manifests/rbac.yaml").is_some()
            && file(&joined, "manifests/lock.yaml").is_none()
    );

    for (boundary, command, table, expected) in [
        (
            &postgres,
            "app",
            "public.other",
            "do not list \"public.other\"",
        ),
        (&postgres, "jdbc:postgresql://db", "t", "uses JDBC"),
        (&controller, "app", "t", "belongs to a controller"),
    ] {
        let error = attempt(boundary, command, "first", table)
            .unwrap_err()
            .to_string();
        assert!(error.contains(expected), "{error}");
    }

    for (table, is_rival) in [("public.t", true), ("public.other", false)] {
        let notes = attempt(&postgres, "app", "second", table).unwrap().notes;
        assert_eq!(notes[0].contains("--lock first"), is_rival, "{notes:?}");
    }
}
