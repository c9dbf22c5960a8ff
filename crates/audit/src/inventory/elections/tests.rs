use std::collections::BTreeMap;

use fencedlock_catalog::findings::object::SourceLocation;
use fencedlock_source::Fenceable;
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};

use crate::{
    assess::{assessment::Assessment, input::AuditInput, lookup::AuditOptions, read},
    inventory::{DetectedLock, Inventory, LockMechanism, UndeclaredLock, scaffold},
};

fn manifests(detected: &[DetectedLock]) -> String {
    scaffold::manifests(
        detected,
        &Inventory::default(),
        &[],
        "",
        &crate::init_command::InitInput::default(),
    )
}

fn rules(container: &Value, more: &[Value]) -> Vec<&'static str> {
    assess(container, false, more)
        .findings
        .iter()
        .map(|found| found.finding.rule.id)
        .collect()
}

/// Returns the evidence for each election of a Deployment.
fn elections(container: &Value, may_write_leases: bool, more: &[Value]) -> Vec<String> {
    let found = assess(container, may_write_leases, more)
        .unclassified
        .into_iter();
    found
        .filter_map(|lock| match lock.form {
            LockMechanism::Election { shown_by, .. } => Some(shown_by),
            _ => None,
        })
        .collect()
}

fn assess(container: &Value, may_write_leases: bool, more: &[Value]) -> Assessment {
    let meta = json!({"name": "web", "namespace": "shop"});
    let mut objects = vec![
        json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": meta,
            "spec": {"template": {"spec": {"serviceAccountName": "web", "containers": [container]}}}}),
    ];
    if may_write_leases {
        let rule = json!({"apiGroups": ["coordination.k8s.io"], "resources": ["leases"], "verbs": ["update"]});
        objects.push(
            json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "Role", "metadata": meta,
            "rules": [rule]}),
        );
        objects.push(
            json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "RoleBinding",
            "metadata": meta,
                "roleRef": {"kind": "Role", "name": "web"}, "subjects": [{"kind": "ServiceAccount",
                "name": "web"}]}),
        );
    }
    let mut input = AuditInput::default();
    for object in objects.iter().chain(more) {
        if let Some(item) = read::extract(object, &SourceLocation::default(), &"default".into()) {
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
    input.evaluate(&options)
}

/// Durations are resolved through ConfigMaps, and huge values do not overflow.
#[test]
fn election_timing_is_read_from_flags_variables_and_configmaps() {
    let refers = |name: &str, key: &str| {
        json!({"name": name,
        "valueFrom": {"configMapKeyRef": {"name": "web", "key": key}}})
    };
    let config = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "web",
        "namespace": "shop"},
            "data": {"lasts": "10s", "gives-up": "30s"}});
    let variables = json!({"name": "m", "image": "x", "args": ["--leader-elect"],
            "env": [refers("LEADER_ELECTION_LEASE_DURATION", "lasts"), refers("LEADER_ELECTION_RENEW_DEADLINE", "gives-up")]});
    let flags = json!({"name": "m", "image": "x", "env": [refers("A", "lasts"), refers("B", "gives-up")],
            "args": ["--leader-elect", "--leader-elect-lease-duration=$(A)", "--leader-elect-renew-deadline=$(B)"]});
    let endless = "18446744073709549568";
    let enormous = json!({"name": "m", "image": "x",
        "args": ["--leader-elect", format!("--leader-elect-renew-deadline={endless}"),
            format!("--leader-elect-retry-period={endless}")]});
    for container in [variables, flags, enormous] {
        let found = rules(&container, std::slice::from_ref(&config));
        assert!(
            found.contains(&"lease-timing-without-margin"),
            "{container}: {found:?}"
        );
    }
}

/// A lock that names a workload does not declare the workload's other Leases.
#[test]
fn a_lock_that_names_a_workload_declares_its_own_lease() {
    let container =
        json!({"name": "m", "image": "x", "args": ["--leader-elect", "--leader-election-id=web"]});
    let lock = |lease: &str| {
        json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "FencedLock",
                "metadata": {"name": "web",
                "annotations": {"fencedlock.dev/workloads": "shop/Deployment/web"}},
                "spec": {"class": "EfficiencyOnly", "coordinator": {"lease": {"name": lease}}}})
    };
    assert_eq!(elections(&container, false, &[lock("web")]), [""; 0]);
    assert_eq!(
        elections(&container, false, &[lock("other")]),
        ["flag --leader-elect"]
    );
    let unknown = json!({"name": "m", "image": "x", "args": ["--leader-elect"]});
    assert_eq!(elections(&unknown, false, &[lock("other")]), [""; 0]);
}

#[test]
fn unresolved_enable_setting_does_not_rule_out_an_election() {
    let with_settings =
        |env: Value, args: Value| json!({"name": "m", "image": "x", "env": env, "args": args});
    let refers = json!([{"name": "LEADER_ELECT", "valueFrom": {"configMapKeyRef": {"name": "web",
        "key": "LEADER_ELECT"}}}]);
    let by_reference = with_settings(refers, json!([]));
    assert_eq!(elections(&by_reference, false, &[]), [""; 0]);
    assert!(elections(&by_reference, true, &[])[0].contains("variable LEADER_ELECT is unknown"));
    let config_map = |value: &str| {
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "web", "namespace": "shop"},
            "data": {"LEADER_ELECT": value}})
    };
    assert_eq!(
        elections(&by_reference, false, &[config_map("true")]),
        ["variable LEADER_ELECT"]
    );
    assert_eq!(
        elections(&by_reference, true, &[config_map("false")]),
        [""; 0]
    );
    let mut without = config_map("true");
    without["data"] = json!({});
    assert_eq!(
        elections(&by_reference, true, &[without]),
        [""; 0],
        "a missing key disables the election"
    );
    // The kubelet expands the container's variables in its arguments.
    let by_variable = |value: &str| {
        with_settings(
            json!([{"name": "HA", "value": value}]),
            json!(["--leader-elect=$(HA)"]),
        )
    };
    assert_eq!(
        elections(&by_variable("true"), false, &[]),
        ["flag --leader-elect"]
    );
    assert_eq!(elections(&by_variable("false"), true, &[]), [""; 0]);
    let options = with_settings(
        json!([{"name": "JAVA_OPTS", "value": "-Xmx1g -Dleader.election.enabled=true"}]),
        json!([]),
    );
    assert_eq!(
        elections(&options, false, &[]),
        ["flag -Dleader.election.enabled"]
    );
}

#[test]
fn an_election_is_certain_only_if_the_input_enables_it() {
    let from_secret = json!({"name": "m", "image": "x", "env": [{"name": "LEADER_ELECT",
        "valueFrom": {"secretKeyRef": {"name": "web", "key": "elect"}}}]});
    let known = json!({"name": "m", "image": "jetstack/cert-manager-controller:v1"});

    for (container, expected) in [
        (container(&["--port=80"]), Fenceable::MayElect),
        (from_secret, Fenceable::MayElect),
        (container(&["--leader-elect"]), Fenceable::ByApiServer),
        (known, Fenceable::ByApiServer),
    ] {
        let result = assess(&container, true, &[]);
        let detected = result.unclassified;
        let locks = UndeclaredLock::all(&detected, &[]);
        assert_eq!(locks[0].fenceable(), expected);

        let finding = detected[0].finding();
        assert_eq!(
            (finding.rule.id, &*finding.about),
            ("unclassified-leader-election", "m")
        );

        let is_certain = expected == Fenceable::ByApiServer;
        let says = ["elects a leader", "may elect a leader", "may be off"]
            .map(|words| finding.message.contains(words));
        assert_eq!(says, [is_certain, !is_certain, !is_certain], "{finding:?}");
        assert_eq!(manifests(&detected).contains("may be off"), !is_certain);
    }
}

#[test]
fn workloads_that_are_only_permitted_to_write_one_lease_may_share_it() {
    let meta = json!({"name": "elects", "namespace": "shop"});
    let role = json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "Role", "metadata": meta,
        "rules": [{"apiGroups": ["coordination.k8s.io"], "resources": ["leases"], "resourceNames": ["web"],
        "verbs": ["update"]}]});
    let binding = json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "RoleBinding", "metadata": meta,
        "roleRef": {"kind": "Role", "name": "elects"}, "subjects": [{"kind": "ServiceAccount", "name": "web"}]});
    let certain = deployment(
        "api",
        &container(&["--leader-elect", "--leader-election-id=web"]),
    );

    let result = assess(&container(&[]), false, &[role, binding, certain]);
    let shared = result
        .findings
        .iter()
        .find(|found| found.finding.rule.id == "workloads-share-lease");
    let message = &shared.unwrap().finding.message;
    assert!(
        message.contains("may elect a leader on Lease shop/web, and so does")
            && message.contains("if both are on, only one is active"),
        "{message}"
    );

    // The other workload's flag shows that the Lease is in use.
    let locks = UndeclaredLock::all(&result.unclassified, &[]);
    assert_eq!(locks[0].fenceable(), Fenceable::ByApiServer);
}

fn container(args: &[&str]) -> Value {
    json!({"name": "m", "image": "x", "args": args})
}

fn deployment(name: &str, container: &Value) -> Value {
    json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name, "namespace": "shop"},
            "spec": {"template": {"spec": {"containers": [container]}}}})
}

/// Two applications on one Lease exclude each other. Declaring the lock for one does not cover the other.
#[test]
fn workloads_that_share_a_lease_are_reported() {
    let on_web = ["--leader-elect", "--leader-election-id=web"];
    let found = |more: &[Value]| {
        let found = assess(&container(&on_web), false, more)
            .findings
            .into_iter();
        let found = found.filter(|found| found.finding.rule.id != "unclassified-leader-election");
        found
            .map(|found| (found.finding.rule.id, found.object.name.to_string()))
            .collect::<Vec<_>>()
    };
    let shares = [("workloads-share-lease", "web".to_owned())];
    let lock = |workloads: &str| {
        json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "FencedLock",
                "metadata": {"name": "web", "namespace": "shop",
                "annotations": {"fencedlock.dev/workloads": workloads}},
                "spec": {"class": "EfficiencyOnly", "coordinator": {"lease": {"name": "web"}}}})
    };
    let other = deployment("api", &container(&on_web));
    assert_eq!(found(std::slice::from_ref(&other)), shares);
    let scaffold =
        manifests(&assess(&container(&on_web), false, std::slice::from_ref(&other)).unclassified);
    assert!(
        scaffold.matches("kind: FencedLock").count() == 1
            && scaffold.contains("# Deployment shop/api elects on this Lease too"),
        "{scaffold}"
    );
    assert_eq!(found(&[other.clone(), lock("Deployment/api")]), shares);
    assert_eq!(
        found(&[other.clone(), lock("Deployment/web")]),
        [("workloads-share-lease", "api".to_owned())]
    );
    assert_eq!(
        found(&[other.clone(), lock("Deployment/web, Deployment/api")]),
        []
    );
    // An object owned by the Deployment is the same application, and a Lease in another namespace is a
    // different lock.
    let mut owned = other.clone();
    owned["metadata"]["ownerReferences"] = json!([{"kind": "Deployment", "name": "web"}]);
    assert_eq!(found(&[owned]), []);
    let mut elsewhere = other;
    elsewhere["metadata"]["namespace"] = "other".into();
    assert_eq!(found(&[elsewhere]), []);
    // The workload with the shorter lease may take over before the other has stepped down.
    let longer = [
        &on_web[..],
        &[
            "--leader-elect-lease-duration=30s",
            "--leader-elect-renew-deadline=20s",
        ],
    ]
    .concat();
    let early = [
        ("lease-timing-without-margin", "web".to_owned()),
        shares[0].clone(),
    ];
    assert_eq!(found(&[deployment("api", &container(&longer))]), early);
}

/// Spring Cloud Kubernetes stores its leader in a ConfigMap, so a FencedLock on a Lease does not declare that
/// election.
#[test]
fn configmap_election_is_detected_and_distinct_from_a_lease() {
    let by_variable = |name: &str, value: &str| json!({"name": "m", "image": "x", "env": [{"name": name, "value": value}]});
    let by_file = json!({"name": "m", "image": "x", "volumeMounts": [{"name": "v"}],
        "envFrom": [{"configMapRef": {"name": "web"}}]});
    let file = |name: &str, text: &str| {
        json!({"apiVersion": "v1", "kind": "ConfigMap",
        "metadata": {"name": "web", "namespace": "shop"}, "data": {name: text}})
    };
    let yaml = "spring:\n  cloud:\n    kubernetes:\n      leader:\n        config-map-name: \
                books\n---\nspring.profiles: test\n";
    for (container, more, system) in [
        (
            by_variable("SPRING_CLOUD_KUBERNETES_LEADER_CONFIG_MAP_NAME", "books"),
            vec![],
            "ConfigMap books",
        ),
        (
            by_variable("SPRING_CLOUD_KUBERNETES_LEADER_ROLE", "books"),
            vec![],
            "ConfigMap leaders",
        ),
        (
            by_variable(
                "JAVA_OPTS",
                "-Dspring.cloud.kubernetes.leader.config-map-name=books",
            ),
            vec![],
            "ConfigMap books",
        ),
        (
            by_file.clone(),
            vec![file("application.yml", yaml)],
            "ConfigMap books",
        ),
        (
            by_file,
            vec![file(
                "application.properties",
                "a=b\nspring.cloud.kubernetes.leader.configMapName=books",
            )],
            "ConfigMap books",
        ),
    ] {
        let found = assess(&container, false, &more).unclassified;
        let LockMechanism::Elsewhere {
            system: kind,
            name: Some(name),
            ..
        } = &found[0].form
        else {
            panic!("{container}: {found:?}")
        };
        assert_eq!(format!("{kind} {name}"), system, "{container}");
        assert!(manifests(&found).contains(&format!("system: \"{system}\"\n      token: None")));
        let lock = |coordinator: Value| {
            json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "FencedLock",
                    "metadata": {"name": "web", "namespace": "shop",
                    "annotations": {"fencedlock.dev/workloads": "Deployment/web"}},
                    "spec": {"class": "EfficiencyOnly", "coordinator": coordinator}})
        };
        let undeclared = |coordinator| {
            assess(
                &container,
                false,
                &[&more[..], &[lock(coordinator)]].concat(),
            )
            .unclassified
            .len()
        };
        assert_eq!(
            undeclared(json!({"external": {"system": system, "token": "None"}})),
            0
        );
        assert_eq!(undeclared(json!({"lease": {"name": "web"}})), 1);
    }
    let off = by_variable("SPRING_CLOUD_KUBERNETES_LEADER_ENABLED", "false");
    assert_eq!(assess(&off, false, &[]).unclassified, []);
}

/// The Lease's namespace can come from an application-specific flag or default.
#[test]
fn lease_namespace_follows_the_application_definition() {
    let namespace = |image: &str, args: &[&str], env: Value| {
        let container = json!({"name": "m", "image": image, "args": args, "env": env});
        match &assess(&container, false, &[]).unclassified[0].form {
            LockMechanism::Election { namespace, .. } => namespace.to_string(),
            other => panic!("{other:?}"),
        }
    };
    let own =
        json!([{"name": "NS", "valueFrom": {"fieldRef": {"fieldPath": "metadata.namespace"}}}]);
    let autoscaler = "registry.example/autoscaling/cluster-autoscaler";
    assert_eq!(namespace(autoscaler, &[], json!([])), "kube-system");
    assert_eq!(
        namespace(
            autoscaler,
            &["--namespace=ops", "--leader-elect-resource-namespace=x"],
            json!([])
        ),
        "ops"
    );
    assert_eq!(
        namespace(autoscaler, &["--namespace=$(NS)"], own.clone()),
        "shop"
    );
    assert_eq!(
        namespace(
            "jetstack/cert-manager-controller",
            &["--leader-election-namespace=$(NS)"],
            own
        ),
        "shop"
    );
    assert_eq!(
        namespace("x", &["--leader-elect", "--namespace=watched"], json!([])),
        "shop"
    );
}

/// As in the API server, a subject can match a ServiceAccount by its user name or by its namespace's group.
#[test]
fn lease_permission_is_detected_for_each_subject_kind() {
    let silent = json!({"name": "m", "image": "x"});
    let role = json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole",
        "metadata": {"name": "elects"},
            "rules": [{"apiGroups": ["coordination.k8s.io"], "resources": ["leases"], "verbs": ["update"]}]});
    for (kind, name, is_detected) in [
        ("ServiceAccount", "web", true),
        ("User", "system:serviceaccount:shop:web", true),
        ("User", "system:serviceaccount:other:web", false),
        ("Group", "system:serviceaccounts:shop", true),
        ("Group", "system:serviceaccounts:other", false),
        // A permission that every account has is no evidence about one application.
        ("Group", "system:serviceaccounts", false),
        ("User", "web", false),
    ] {
        let binding = json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "RoleBinding",
            "metadata": {"name": "b", "namespace": "shop"},
                "roleRef": {"kind": "ClusterRole", "name": "elects"}, "subjects": [{"kind": kind,
                "name": name}]});
        assert_eq!(
            elections(&silent, false, &[role.clone(), binding]).len(),
            usize::from(is_detected),
            "{kind} {name}"
        );
    }
}

/// Knative's framework has its own default durations, and reads overrides from the ConfigMap that a variable
/// names.
#[test]
fn unset_durations_use_the_application_defaults() {
    let image = |image: &str, env: Value, args: &[&str]| {
        json!({"name": "m", "image": image, "args": args,
        "env": env})
    };
    let config = |data: Value| {
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "times",
        "namespace": "shop"}, "data": data})
    };
    let knative = json!([{"name": "CONFIG_LEADERELECTION_NAME", "value": "times"}]);
    for (container, more, is_found) in [
        (
            image("csi/csi-provisioner", json!([]), &["--leader-election"]),
            json!({}),
            true,
        ),
        (
            image(
                "csi/csi-provisioner",
                json!([]),
                &["--leader-election", "--leader-election-retry-period=2s"],
            ),
            json!({}),
            false,
        ),
        (image("x", knative.clone(), &[]), json!({}), false),
        (
            image("x", knative.clone(), &[]),
            json!({"lease-duration": "45s"}),
            true,
        ),
        (
            image("x", knative, &[]),
            json!({"_example": "leader-elect: 1\nlease-duration: 45s"}),
            false,
        ),
    ] {
        let found =
            rules(&container, &[config(more.clone())]).contains(&"lease-timing-without-margin");
        assert_eq!(found, is_found, "{container} {more}");
    }
}

/// Different locks provide no mutual exclusion.
#[test]
fn same_work_under_different_locks_is_reported() {
    let with_args = |args: &[&str], name: &str| deployment(name, &container(args));
    let are_disjoint = |first: &Value, more: &[Value]| {
        rules(&first["spec"]["template"]["spec"]["containers"][0], more)
            .contains(&"locks-do-not-exclude")
    };
    let lease = with_args(&["--leader-elect", "--leader-elect-resource-name=web"], "a");
    let old = |kind: &str| {
        with_args(
            &[
                "--leader-elect",
                "--leader-elect-resource-name=web",
                &format!("--leader-elect-resource-lock={kind}"),
            ],
            "b",
        )
    };
    assert!(
        are_disjoint(&lease, &[old("configmaps")]) && are_disjoint(&lease, &[old("endpoints")])
    );
    assert!(
        !are_disjoint(&lease, &[old("leases")])
            && !are_disjoint(&lease, &[old("configmapsleases")])
    );
    let issuer = |args: &[&str]| {
        let mut issuer = deployment(
            "issuer",
            &json!({"name": "c", "image": "jetstack/cert-manager-controller:v1", "args": args}),
        );
        issuer["metadata"]["namespace"] = json!("edge");
        issuer
    };
    let own = |namespace: &str| issuer(&[&format!("--leader-election-namespace={namespace}")]);
    let central = own("cert-manager");
    assert!(
        are_disjoint(&central, &[own("edge")])
            && !are_disjoint(&central, std::slice::from_ref(&central))
    );
    assert!(!are_disjoint(
        &central,
        &[issuer(&[
            "--namespace=edge",
            "--leader-election-namespace=edge"
        ])]
    ));
}

/// A rollout runs two pods for a while, and on one node both write to a ReadWriteOnce volume.
#[test]
fn volume_with_two_concurrent_writers_is_reported() {
    let claim = |mode: &str| {
        json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data",
            "namespace": "shop"},
            "spec": {"accessModes": [mode]}})
    };
    let is_reported = |kind: &str, strategy: &str, mode: &str| {
        let mut database = deployment("database", &container(&[]));
        database["kind"] = json!(kind);
        database["spec"]["strategy"] = json!({"type": strategy});
        database["spec"]["template"]["spec"]["volumes"] =
            json!([{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]);
        rules(&container(&[]), &[database, claim(mode)]).contains(&"runs-more-than-once")
    };
    assert!(is_reported("Deployment", "RollingUpdate", "ReadWriteOnce"));
    assert!(
        !is_reported("Deployment", "Recreate", "ReadWriteOnce")
            && !is_reported("StatefulSet", "", "ReadWriteOnce")
    );
    assert!(!is_reported("Deployment", "RollingUpdate", "ReadWriteMany"));
}
