//! A printed command acts on the cluster and the namespace of the command that printed it, whichever context is
//! current when it is pasted.

use std::fs;

use fencedlock_lab::{Lab, RunningOperator};
use kube::config::Kubeconfig;
use serde_json::json;

use crate::{init::Shell, postgres::critical_lock, ui::Session};

/// The context `it's prod`, for a shell.
const PROD: &str = r"'it'\''s prod'";
const PURPOSE: &str = "Nobody may run kubectl delete pod meanwhile.";

/// A shell whose file `prod config` has the lab as its current context. Its own kubeconfig has a context of the same
/// name, and like the other context of that file, the API server refuses it.
fn shell(lab: &Lab) -> Shell<'_> {
    let mut shell = Shell::new(lab);
    let mut config = json!(Kubeconfig::read_from(&lab.plane.kubeconfig).unwrap());
    let own = config["contexts"][0]["context"].clone();

    let stranger = json!({"name": "stranger", "user": {"token": "unknown"}});
    config["users"].as_array_mut().unwrap().push(stranger);
    let context = |name, user, namespace| json!({"name": name, "context": {"cluster": own["cluster"], "user": user, "namespace": namespace}});
    let admin = own["user"].as_str().unwrap();
    config["current-context"] = "it's prod".into();

    for (file, user) in [("prod config", admin), ("other", "stranger")] {
        config["contexts"] = json!([
            context("it's prod", user, "default"),
            context("staging", "stranger", "staging")
        ]);
        fs::write(shell.path(file), config.to_string()).unwrap();
    }

    shell.variables = vec![
        ("KUBECONFIG", shell.path("other").display().to_string()),
        ("URL_FOR_DB", "not a URL".to_owned()),
    ];
    shell
}

fn switch_to_staging(shell: &Shell<'_>) {
    shell.run("kubectl --kubeconfig 'prod config' config use-context staging");
}

/// Declares a lock that does not list its boundary, whose Secret the operator may not read and does not exist.
async fn declare(lab: &Lab) -> RunningOperator {
    let postgres = json!({"connection": {"secretKeyRef": {"name": "db", "key": "url"}},
        "tables": [{"schema": "public", "name": "t"}], "writerRoles": ["app"]});
    let boundary = json!({"lockRef": {"name": "a"}, "type": "Postgres", "mode": "Enforce", "postgres": postgres});
    lab.declare_boundary("db", boundary).await;

    let mut lock = critical_lock();
    lock["writeBoundaries"] = json!([]);
    lock["purpose"] = PURPOSE.into();
    lab.declare_spec("a", lock).await;

    lab.operator_with_short_timers().await
}

/// The text between `before` and the next `after`.
fn between<'a>(text: &'a str, before: &str, after: &str) -> &'a str {
    let rest = text.split_once(before).expect(text).1;
    rest.split_once(after).expect(text).0
}

#[tokio::test(flavor = "multi_thread")]
async fn the_fixes_of_status_act_on_its_cluster() {
    let lab = Lab::new().await;
    let (shell, _operator) = (shell(&lab), declare(&lab).await);
    let namespace = &lab.namespace;
    switch_to_staging(&shell);
    assert!(shell.try_run("kubectl get fencedlocks").is_err());

    let status =
        format!("fencedlock status a -n {namespace} --kubeconfig 'prod config' --context {PROD}");
    let printed = shell.until_output(&status, "SecretForbidden").await;
    assert!(printed.contains(PURPOSE), "{printed}");
    let fixes = format!("cd /; {}", between(&printed, "YAML, run: ", "\n"));

    shell.run(&shell.run(&fixes));
    let script = shell.until_output(&fixes, "create secret").await;
    shell.run(&script);

    let get = |object, path| {
        lab.plane
            .kubectl(&["get", object, "-n", namespace, "-o", path], "")
    };
    assert_eq!(get("secret/db", "name").trim(), "secret/db");
    assert_eq!(get("fl/a", "jsonpath={.spec.writeBoundaries[0]}"), "db");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_fix_from_the_page_survives_a_switch_of_the_context() {
    let lab = Lab::new().await;
    let (shell, _operator) = (shell(&lab), declare(&lab).await);
    let session = Session::start(&shell.path("prod config"), &lab.namespace).await;
    let page = lab
        .until_shown("the fix", async || {
            let page = session.page().await;
            if page.contains("create rolebinding") {
                Ok(page)
            } else {
                Err(page)
            }
        })
        .await;

    switch_to_staging(&shell);
    let fix = between(&page, "<code>kubectl ", "</code>");
    shell.run(&format!("kubectl {fix}"));

    let binding = "rolebinding/fencedlock-secrets-db";
    lab.plane
        .kubectl(&["get", binding, "-n", &lab.namespace], "");
}

#[tokio::test(flavor = "multi_thread")]
async fn reports_errors_and_generated_steps_name_their_cluster() {
    let lab = Lab::new().await;
    let (shell, _operator) = (shell(&lab), declare(&lab).await);
    let namespace = &lab.namespace;
    let fencedlock = format!("KUBECONFIG='prod config' fencedlock -n {namespace}");
    shell
        .until_output(&format!("{fencedlock} status a"), "SecretForbidden")
        .await;
    let create = [
        "create",
        "cronjob",
        "job",
        "--image=job",
        "--schedule=0 2 * * *",
        "-n",
        namespace,
        "--",
        "work",
    ];
    lab.plane.kubectl(&create, "");

    let error = shell
        .try_run(&format!("{fencedlock} revoke typo --reason r"))
        .unwrap_err();
    let report = shell.run(&format!("{fencedlock} audit --cluster --fail-on never"));
    let listing = shell.run_for_output(&format!("{fencedlock} status -o json"));
    shell.run(&format!(
        "{fencedlock} init cronjob/job --class CorrectnessCritical --purpose p --no-boundary --image fencedlock:1 -o ."
    ));
    switch_to_staging(&shell);

    assert!(
        shell
            .run(between(&error, "List the locks with ", ". If"))
            .contains("CorrectnessCritical")
    );
    for audit in [
        between(&error, "deleted, fencedlock audit", " shows"),
        between(&report, "  fencedlock audit --cluster", " --write-baseline"),
    ] {
        let arguments = audit.trim_start_matches(" --cluster");
        let repeated = shell.run(&format!(
            "fencedlock audit --cluster{arguments} --fail-on never"
        ));
        assert!(
            repeated.contains(&format!("FencedLock {namespace}/a")),
            "{repeated}"
        );
    }

    let listing: serde_json::Value = serde_json::from_str(&listing).unwrap();
    let problems = listing["items"][0]["status"]["problems"]
        .as_array()
        .unwrap();
    let mut commands = problems
        .iter()
        .filter_map(|problem| problem["fix"]["command"].as_str());
    assert!(shell.run(commands.next().unwrap()).contains("created"));

    let readme = fs::read_to_string(shell.path("README.md")).unwrap();
    for step in readme
        .lines()
        .filter_map(|line| line.strip_prefix("       "))
    {
        shell.run(step);
    }
    assert!(
        lab.plane
            .kubectl(&["get", "cronjob/job", "-n", namespace, "-o", "yaml"], "")
            .contains("--lock")
    );
}
