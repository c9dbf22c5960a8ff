//! What the chart renders, and which values it refuses.

use std::path::Path;

use fencedlock_testkit::tools::{CHART, helm, render};
use serde_json::{Value, json};

#[test]
fn a_value_that_is_wrong_or_misspelt_is_refused_by_its_name() {
    for (values, expected) in [
        (json!({"replica": 2}), "replica"),
        (json!({"replicas": "two"}), "replicas"),
        (json!({"namespaces": ["Not_A_Name"]}), "namespaces"),
        (json!({"namespaces": "a"}), "namespaces"),
        (json!({"concurrency": 0}), "concurrency"),
        (json!({"image": {"digest": "latest"}}), "digest"),
        (json!({"metrics": {"port": 80}}), "port"),
        (json!({"log": {"format": "xml"}}), "format"),
        (json!({"fixedUser": 1000}), "fixedUser"),
        (json!({"rbac": {"readPods": false}}), "guard.enabled"),
        (
            json!({"guard": {"exemptSubjects": [{"user": "a"}]}}),
            "reason",
        ),
        (
            json!({"guard": {"exemptSubjects": [{"user": "a", "group": "b", "reason": "r"}]}}),
            "exemptSubjects",
        ),
        (
            json!({"guard": {"install": false, "exemptSubjects": [{"user": "a", "reason": "r"}]}}),
            "guard.install",
        ),
    ] {
        let refused = render("wrong", "default", &values).expect_err(&values.to_string());
        assert!(refused.contains(expected), "{values}: {refused}");
    }
}

/// `helm upgrade --reuse-values` passes a stored `leaderElection`.
#[test]
fn the_replicas_elect_a_leader_whatever_the_stored_values_say() {
    let default = render("a", "default", &json!({})).unwrap();
    assert!(default.contains("FENCEDLOCK_ELECTION_NAMESPACE") && default.contains("a-election"));

    for enabled in [true, false] {
        let stored = json!({"leaderElection": {"enabled": enabled}});
        assert!(
            render("a", "default", &stored).unwrap() == default,
            "{stored}"
        );
    }
}

/// The chart renders the generated CRDs verbatim, including the formatting of numbers.
#[test]
fn chart_installs_the_generated_crds() {
    for crd in fencedlock_core::api::crd::all().unwrap() {
        let name = fencedlock_core::api::crd::file_name(&crd);
        let generated = fencedlock_core::api::crd::to_yaml(&crd).unwrap();
        let packaged =
            std::fs::read_to_string(Path::new(CHART).join("files/crds").join(&name)).unwrap();
        assert_eq!(packaged, generated, "{name}: make generate");
        let (_, body) = generated.split_once("\nspec:\n").unwrap();
        for keep in [true, false] {
            let rendered = render("crds", "default", &json!({"crds": {"keep": keep}})).unwrap();
            assert!(
                rendered.contains(body.trim_end()),
                "{name} is not rendered verbatim"
            );
            assert_eq!(
                rendered.matches("helm.sh/resource-policy: keep").count(),
                if keep { 2 } else { 0 }
            );
        }
    }
}

/// `helm template` cannot query the cluster, so it needs the Kubernetes version or an explicit value.
#[test]
fn mutating_policy_is_enabled_by_version_or_value() {
    for (version, carry, is_rendered) in [
        ("1.37.0", json!("auto"), true),
        ("1.36.0-gke.1", json!("auto"), true),
        ("1.35.4", json!("auto"), false),
        ("1.35.4", json!(true), true),
        ("1.37.0", json!(false), false),
    ] {
        let set = format!("guard.carry={carry}").replace('"', "");
        let output = helm(&[
            "template",
            "carry",
            CHART,
            "--kube-version",
            version,
            "--set",
            &set,
        ]);
        let rendered = String::from_utf8(output.stdout).unwrap();
        assert!(output.status.success() && rendered.contains("name: fencedlock-guard"));
        assert_eq!(
            rendered.contains("kind: MutatingAdmissionPolicy\n"),
            is_rendered,
            "{version} {carry}"
        );
    }
}

fn objects(release: &str, values: &Value) -> Vec<Value> {
    serde_saphyr::from_multiple(&render(release, "default", values).unwrap()).unwrap()
}

fn of_kind<'a>(objects: &'a [Value], kind: &str) -> &'a Value {
    objects
        .iter()
        .find(|object| object["kind"] == kind)
        .unwrap()
}

#[test]
fn alerts_link_to_their_runbooks_if_the_manual_has_an_address() {
    for manual in ["", "https://manual.example/docs/"] {
        let values = json!({"metrics": {"prometheusRule": {"enabled": true, "manualUrl": manual}}});
        let objects = objects("runbooks", &values);
        let rules = of_kind(&objects, "PrometheusRule")["spec"]["groups"][0]["rules"]
            .as_array()
            .unwrap();
        assert!(rules.len() > 10, "{rules:?}");
        for rule in rules {
            let anchor = rule["alert"].as_str().unwrap().to_lowercase();
            let expected = (!manual.is_empty()).then(|| format!("{manual}runbooks.md#{anchor}"));
            assert_eq!(rule["annotations"]["runbook_url"], json!(expected));
        }
    }
}

#[test]
fn names_in_metrics_can_be_switched_off() {
    let objects = objects("series", &json!({"metrics": {"maxLockSeries": 0}}));
    let variables =
        &of_kind(&objects, "Deployment")["spec"]["template"]["spec"]["containers"][0]["env"];
    assert!(
        variables
            .as_array()
            .unwrap()
            .contains(&json!({"name": "FENCEDLOCK_MAX_LOCK_SERIES", "value": "0"}))
    );
}

#[test]
fn the_operator_and_the_alerts_get_the_chosen_labels() {
    for (labels, variable, grouping) in [
        (
            json!(["team", "example.com/on-call"]),
            "team,example.com/on-call",
            "class, label_team, label_example_com_on_call)",
        ),
        (json!([]), "", "lock, class)"),
    ] {
        let values =
            json!({"metrics": {"lockLabels": labels, "prometheusRule": {"enabled": true}}});
        let objects = objects("labels", &values);

        let variables =
            &of_kind(&objects, "Deployment")["spec"]["template"]["spec"]["containers"][0]["env"];
        let expected = json!({"name": "FENCEDLOCK_LOCK_LABELS", "value": variable});
        assert!(
            variables.as_array().unwrap().contains(&expected),
            "{variables}"
        );

        let rules = &of_kind(&objects, "PrometheusRule")["spec"]["groups"][0]["rules"];
        let expression = rules[0]["expr"].as_str().unwrap();
        assert!(expression.contains(grouping), "{expression}");
    }
}

#[test]
fn only_named_targets_let_the_operator_create_any_config_map() {
    for (guard, is_allowed) in [
        (json!({}), false),
        (json!({"named": true}), true),
        (json!({"install": false}), true),
        (json!({"enabled": false, "named": true}), false),
    ] {
        let objects = objects("maps", &json!({"guard": guard}));
        let roles = objects
            .iter()
            .filter(|object| object["kind"] == "ClusterRole");
        let mut rules = roles.flat_map(|role| role["rules"].as_array().unwrap());
        let any_name = json!({"apiGroups": [""], "resources": ["configmaps"], "verbs": ["create"]});
        assert_eq!(rules.any(|rule| *rule == any_name), is_allowed, "{guard}");
    }
}

#[test]
fn the_operator_may_create_locks_only_together_with_the_policy_that_confines_it() {
    for (values, mode) in [
        (json!({}), "all"),
        (json!({"namespaces": ["shop"]}), "all"),
        (
            json!({"rbac": {"readPods": false}, "guard": {"enabled": false}}),
            "leases",
        ),
        (json!({"discovery": {"enabled": false}}), "off"),
        (json!({"admission": {"enabled": false}}), "off"),
    ] {
        let objects = objects("rows", &values);
        let own = objects
            .iter()
            .filter(|object| object["metadata"]["name"] == "rows-discovery");
        let text = json!(Vec::from_iter(own)).to_string();

        let has = [
            "\"ValidatingAdmissionPolicyBinding\"",
            "[\"create\",\"delete\"]",
            "cronjobs",
        ]
        .map(|part| text.contains(part));
        assert_eq!(
            has,
            [values["admission"].is_null(), mode != "off", mode == "all"],
            "{values}"
        );

        let variables =
            &of_kind(&objects, "Deployment")["spec"]["template"]["spec"]["containers"][0]["env"];
        let expected = json!({"name": "FENCEDLOCK_DISCOVER", "value": mode});
        assert!(
            variables.as_array().unwrap().contains(&expected),
            "{values}"
        );
    }
}

#[test]
fn gke_gets_no_binding_to_all_authenticated_users() {
    // Helm 3.19 can remove the suffix before the chart sees it (helm#31423).
    let keeps_suffix = !helm(&["version", "--short"]).stdout.starts_with(b"v3.19.");
    if !keeps_suffix {
        // Unlike eprintln, this is shown for a test that passes.
        let notice = b"Helm 3.19: recognising GKE by its version is not tested\n";
        std::io::Write::write_all(&mut std::io::stderr(), notice).unwrap();
    }
    let by_version = keeps_suffix.then_some("--kube-version=v1.33.5-gke.1080000");
    for gke in by_version
        .into_iter()
        .chain(["--api-versions=networking.gke.io/v1"])
    {
        for (groups, bindings) in [
            ("{system:authenticated}", 0),
            ("{system:authenticated,teams}", 1),
        ] {
            let set = format!("rbac.heartbeatGroups={groups}");
            let output = helm(&["template", "gke", CHART, gke, "--set", &set]);
            let rendered = String::from_utf8(output.stdout).unwrap();
            assert!(
                output.status.success() && !rendered.contains("system:authenticated"),
                "{gke} {groups}"
            );
            assert_eq!(
                rendered.matches(r#"name: "teams""#).count(),
                bindings,
                "{gke} {groups}"
            );
        }
    }
}

/// Some clusters forbid a binding to all users, and some installers may create nothing cluster-wide.
#[test]
fn the_heartbeats_readers_can_be_chosen() {
    for (rbac, expected) in [
        (json!({}), json!("system:authenticated")),
        (json!({"heartbeatGroups": ["teams"]}), json!("teams")),
        (json!({"heartbeatGroups": []}), Value::Null),
        (json!({"aggregate": false}), Value::Null),
    ] {
        let objects = objects("readers", &json!({"rbac": rbac}));
        let binding = objects
            .iter()
            .find(|object| object["roleRef"]["name"] == "readers-heartbeat");
        assert_eq!(
            binding.unwrap_or(&Value::Null)["subjects"][0]["name"],
            expected,
            "{rbac}"
        );
    }
}

/// `fencedlock check` looks for exactly these.
#[test]
fn the_deployment_lists_every_validating_policy_and_binding() {
    let writers = json!([{"serviceAccount": "a/b", "lock": "a/c"}]);
    for values in [
        json!({"guard": {"named": true, "writers": writers}}),
        json!({"guard": {"enabled": false}, "admission": {"enabled": false}}),
    ] {
        let objects = objects("policies", &values);
        let name = |object: &Value| {
            let kind = object["kind"]
                .as_str()
                .filter(|kind| kind.starts_with("ValidatingAdmissionPolicy"))?;
            Some(format!("{kind}/{}", object["metadata"]["name"].as_str()?))
        };
        let mut rendered: Vec<_> = objects.iter().filter_map(name).collect();
        let annotation = &of_kind(&objects, "Deployment")["metadata"]["annotations"]["fencedlock.dev/admission-policies"];
        let mut listed: Vec<_> = annotation.as_str().unwrap().split_terminator(',').collect();
        rendered.sort();
        listed.sort();
        assert_eq!(
            listed, rendered,
            "add the template to the list in deployment.yaml"
        );
    }
}

/// The metrics name the locks of every namespace.
#[test]
fn other_namespaces_read_the_metrics_only_if_the_values_ask_for_it() {
    let peers = json!([{"namespaceSelector": {"matchLabels": {"a": "b"}}}]);
    let monitor = json!({"podMonitor": {"enabled": true}});
    for (values, expected) in [
        (json!({}), json!([{"podSelector": {}}])),
        (json!({"metrics": monitor}), Value::Null),
        (
            json!({"metrics": monitor, "networkPolicy": {"from": peers}}),
            peers,
        ),
    ] {
        let objects = objects("metrics", &values);

        let rule = &of_kind(&objects, "NetworkPolicy")["spec"]["ingress"][0];
        assert_eq!(rule["from"], expected, "{values}");
    }
}
