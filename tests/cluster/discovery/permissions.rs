//! What discovery may do, and what it does where it may not.

use super::*;
use crate::serving;

fn row(name: &str) -> String {
    json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "FencedLock", "metadata": {"name": name},
        "spec": {"discovered": "Lease/x", "coordinator": {"lease": {"name": "x"}}}})
    .to_string()
}

#[tokio::test]
async fn the_policy_confines_the_operator_to_rows_and_others_to_declarations() {
    let lab = Lab::new().await;
    install(&lab, Discovery::All, &[&lab.namespace]);
    kubectl(
        &lab,
        &[
            "create",
            "role",
            "editor",
            "--verb=create,get,patch",
            "--resource=fencedlocks",
        ],
    );
    kubectl(
        &lab,
        &[
            "create",
            "rolebinding",
            "editor",
            "--role=editor",
            "--user=editor",
        ],
    );
    lab.declare("declared", "EfficiencyOnly").await;

    let operator = lab.operator_user();
    let attempt = |user: &str, args: &[&str], input: &str| {
        let common = ["--as", user, "-n", &lab.namespace, "--dry-run=server"];
        lab.plane.try_kubectl(&[args, &common].concat(), input)
    };
    let create = |user: &str, manifest: &str| {
        attempt(user, &["create", "--validate=false", "-f", "-"], manifest)
    };
    let delete = |name: &str| attempt(&operator, &["delete", "fencedlock", name], "");
    let declared = declaration("new", "EfficiencyOnly", "CronJob/new").to_string();

    let confined = "only FencedLocks without a class";
    eventually("the policy to apply", async || {
        create(&operator, &declared).1.contains(confined)
    })
    .await;
    assert!(delete("declared").1.contains(confined));
    let patch = [
        "patch",
        "fencedlock",
        "declared",
        "--type=merge",
        "-p",
        r#"{"spec": {"purpose": "x"}}"#,
    ];
    assert!(
        attempt(&operator, &patch, "")
            .1
            .contains("cannot patch resource")
    );

    assert!(create(&operator, &row("row")).0);
    lab.plane.kubectl(
        &["create", "-n", &lab.namespace, "-f", "-"],
        &row("restored"),
    );
    assert!(delete("restored").0);

    assert!(create("editor", &declared).0);
    assert!(
        create("editor", &row("row"))
            .1
            .contains("spec.class is required")
    );
    let mut without_class = declaration("new", "", "CronJob/new");
    without_class["spec"]
        .as_object_mut()
        .unwrap()
        .remove("class");
    assert!(
        create("editor", &without_class.to_string())
            .1
            .contains("spec.class: Required value")
    );

    // The twin: the policy alone confines the operator.
    let binding = format!(
        "validatingadmissionpolicybinding/{}-discovery",
        lab.namespace
    );
    lab.plane.kubectl(&["delete", &binding], "");
    eventually("the operator to be free", async || delete("declared").0).await;
}

#[tokio::test]
async fn without_the_permission_to_read_pods_only_leases_are_listed() {
    let lab = Lab::new().await;
    apply(&lab, &singleton("report"));
    hold(&lab, "first").await;
    let _operator = start(&lab, Discovery::Leases, &[&lab.namespace]).await;
    until_rows(&lab, ["Lease/first"]).await;

    hold(&lab, "second").await;
    until_rows(&lab, ["Lease/first", "Lease/second"]).await;
    let requests = lab.plane.requests_of(&lab.operator_user());
    let resources: BTreeSet<_> = requests
        .iter()
        .filter_map(|request| request["objectRef"]["resource"].as_str())
        .collect();
    assert!(
        resources.is_disjoint(&BTreeSet::from(["deployments", "cronjobs"])),
        "{resources:?}"
    );
}

async fn until_failures(operator: &RunningOperator, count: usize) {
    let line = format!("\nfencedlock_discovery_failures {count}\n");
    serving::until(operator, "/metrics", |_, metrics| metrics.contains(&line)).await;
}

#[tokio::test]
async fn a_namespace_that_refuses_rows_is_reported_and_the_others_continue() {
    let lab = Lab::new().await;
    let (full, forbidden) = (Lab::new().await, Lab::new().await);
    let namespaces = [&*full.namespace, &forbidden.namespace, &lab.namespace];
    lab.install_chart(&namespaces);
    kubectl(
        &full,
        &[
            "create",
            "quota",
            "locks",
            "--hard=count/fencedlocks.fencedlock.dev=3",
        ],
    );

    let operator = start(&lab, Discovery::All, &namespaces).await;
    kubectl(
        &forbidden,
        &[
            "delete",
            "rolebinding",
            &format!("{}-discovery", lab.namespace),
        ],
    );
    until_failures(&operator, 1).await;

    for each in [&full, &forbidden, &lab] {
        hold(each, "deploy").await;
    }
    until_rows(&lab, ["Lease/deploy"]).await;
    until_rows(&full, ["Lease/deploy"]).await;

    // A second row would take more than half of the quota.
    hold(&full, "later").await;
    until_failures(&operator, 2).await;
    let note = full.until_event("DiscoveryFailed", "later").await;
    assert!(note.contains("is 1 in this namespace"), "{note}");

    kubectl(&full, &["delete", "quota", "locks"]);
    install(&lab, Discovery::All, &namespaces);
    until_rows(&full, ["Lease/deploy", "Lease/later"]).await;
    until_rows(&forbidden, ["Lease/deploy"]).await;
    until_failures(&operator, 0).await;
}

#[tokio::test]
async fn oversized_input_is_reported_and_hides_no_other_lock() {
    let lab = Lab::new().await;
    let entries: serde_json::Map<_, _> = (0..=20_000)
        .map(|number| (format!("k{number}"), json!("")))
        .collect();
    let config_map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "huge"}, "data": entries});
    lab.plane.kubectl(
        &["create", "-n", &lab.namespace, "-f", "-"],
        &config_map.to_string(),
    );
    apply(
        &lab,
        &deployment(
            "huge",
            json!({"envFrom": [{"configMapRef": {"name": "huge"}}]}),
        ),
    );

    let owner = json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": "n".repeat(1_000), "uid": "1", "controller": true});
    apply(
        &lab,
        &json!({"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": {"name": "a", "ownerReferences": [owner]}}),
    );
    apply(&lab, &singleton("report"));

    let operator = discover_all(&lab).await;
    until_rows(&lab, ["Lease/a", "CronJob/report"]).await;
    until_failures(&operator, 1).await;

    kubectl(&lab, &["delete", "configmap", "huge"]);
    until_failures(&operator, 0).await;
}
