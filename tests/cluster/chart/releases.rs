//! Releases on a cluster: values that are added later, several releases, and what uninstalling leaves.

use std::process::Command;

use fencedlock_core::api::Verdict;
use fencedlock_lab::{Lab, plane::ControlPlane};
use fencedlock_test_servers::postgres::Db;
use fencedlock_testkit::{
    eventually, repository,
    tools::{CHART, helm, minor, tool},
};
use serde_json::{Value, json};

use crate::postgres::enforced;

/// The values of a release that shares the cluster with others.
const FURTHER_RELEASE: &str = "--set=crds.enabled=false,guard.install=false";

/// Runs Helm for a release in the lab's namespace. The error is what it printed.
fn run_helm(lab: &Lab, args: &[&str]) -> Result<(), String> {
    let kubeconfig = lab.plane.kubeconfig.to_str().unwrap();
    let output = helm(&[args, &["-n", &lab.namespace, "--kubeconfig", kubeconfig]].concat());

    let printed = String::from_utf8(output.stderr).unwrap();
    output.status.success().then_some(()).ok_or(printed)
}

/// Installs a release for the lab's namespace, and returns its name.
fn install(lab: &Lab, values: &[&str]) -> String {
    let release = format!("r-{}", lab.namespace);
    let namespaces = format!("--set=namespaces={{{}}}", lab.namespace);
    let install = ["install", &release, CHART, FURTHER_RELEASE, &namespaces];
    run_helm(lab, &[&install, values].concat()).unwrap();
    release
}

fn kubectl(lab: &Lab, args: &[&str]) -> (bool, String) {
    lab.plane
        .try_kubectl(&[args, &["-n", &lab.namespace]].concat(), "")
}

/// Runs `helm uninstall`, and in place of Kubernetes' controllers the hook's Job. `pod` returns whether it succeeds.
async fn uninstall(
    lab: &Lab,
    release: &str,
    pod: impl FnOnce(&Value) -> bool,
) -> Result<(), String> {
    let helm = tokio::process::Command::new(tool("helm"))
        .args(["uninstall", release, "-n", &lab.namespace])
        .env("KUBECONFIG", &lab.plane.kubeconfig)
        .kill_on_drop(true)
        .output();

    let job = format!("job/{release}-withdraw");
    let run_job = async {
        let read = || kubectl(lab, &["get", &job, "-o", "json"]);
        eventually("the hook's Job", async || read().0).await;
        let spec = serde_json::from_str::<Value>(&read().1).unwrap()["spec"].take();
        assert_eq!(spec["activeDeadlineSeconds"], 120);

        let at = "2027-01-01T00:00:00Z";
        // Since Kubernetes 1.31, an interim condition precedes the final one.
        let conditions = |types: [&str; 2]| {
            let types = types.into_iter().skip(usize::from(minor() < 31));
            Value::from_iter(types.map(|it| json!({"type": it, "status": "True"})))
        };
        let status = if pod(&spec["template"]["spec"]) {
            json!({"startTime": at, "completionTime": at, "conditions": conditions(["SuccessCriteriaMet", "Complete"])})
        } else {
            json!({"startTime": at, "conditions": conditions(["FailureTarget", "Failed"])})
        };
        let patch = format!("--patch={}", json!({"status": status}));
        let patch = [
            "patch",
            &job,
            "--subresource=status",
            "--type=merge",
            &patch,
        ];
        let (is_patched, message) = kubectl(lab, &patch);
        assert!(is_patched, "{message}");
    };
    let output = tokio::join!(helm, run_job).0.unwrap();

    let left = kubectl(lab, &["get", "deploy,job,sa,role,rolebinding,secret"]).1;
    assert!(!left.contains(release), "{left}");
    let printed = String::from_utf8(output.stderr).unwrap();
    output.status.success().then_some(()).ok_or(printed)
}

/// Runs the pod's container with the token of its ServiceAccount.
fn run_pod(lab: &Lab, pod: &Value) -> bool {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let container = &pod["containers"][0];
    let variables = container["env"].as_array().unwrap().iter();
    let account = text(&pod["serviceAccountName"]);

    Command::new(env!("CARGO_BIN_EXE_fencedlock"))
        .args(container["args"].as_array().unwrap().iter().map(text))
        .envs(variables.map(|variable| (text(&variable["name"]), text(&variable["value"]))))
        .env("KUBECONFIG", lab.kubeconfig_of(&account, || ()))
        .status()
        .unwrap()
        .success()
}

#[tokio::test(flavor = "multi_thread")]
async fn helm_uninstall_withdraws_the_verdicts_without_an_operator_and_ends_without_an_image() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    enforced(&lab, &db).await.stop().await;
    let status = async || lab.locks().get("a").await.unwrap().status.unwrap();
    let before = status().await;

    let failure = uninstall(&lab, &install(&lab, &[]), |_| false).await;
    assert!(failure.unwrap_err().contains("-withdraw"));
    assert_eq!(status().await.verdict, Some(Verdict::Enforced));

    uninstall(&lab, &install(&lab, &[]), |pod| run_pod(&lab, pod))
        .await
        .unwrap();
    let after = status().await;
    assert_eq!(
        (after.verdict, after.reason.as_deref(), after.grant),
        (
            Some(Verdict::Unproven),
            Some("OperatorUninstalled"),
            before.grant
        )
    );
}

mod extended {
    use super::*;

    #[tokio::test]
    async fn a_release_cannot_begin_to_serve_the_namespace_of_another() {
        let lab = Lab::on(ControlPlane::start("overlap").for_this_test()).await;
        let served = &lab.namespace;
        let first = install(&lab, &[]);
        let second = |namespaces: &str| {
            let value = format!("--set-json=namespaces=[{namespaces}]");
            let upgrade = ["upgrade", "--install", "second", CHART, FURTHER_RELEASE];
            run_helm(&lab, &[&upgrade[..], &[&value]].concat())
        };
        let scale_first = |replicas: &str| {
            let (is_scaled, message) = kubectl(&lab, &["scale", "deployment", &first, replicas]);
            assert!(is_scaled, "{message}");
        };
        let both = format!(r#""default", "{served}""#);

        second(r#""default""#).unwrap();
        for namespaces in [&*both, ""] {
            let refused = second(namespaces).unwrap_err();
            assert!(
                refused.contains(&format!("{first} already serves {served}")),
                "{refused}"
            );
        }

        scale_first("--replicas=0");
        second(&both).unwrap();

        // An overlap that exists does not prevent an upgrade.
        scale_first("--replicas=2");
        second(&both).unwrap();
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn the_hook_of_a_release_for_all_namespaces_succeeds_without_the_crds() {
        let lab = Lab::on(ControlPlane::start("all-namespaces").for_this_test()).await;
        run_helm(&lab, &["install", "everywhere", CHART, FURTHER_RELEASE]).unwrap();

        uninstall(&lab, "everywhere", |pod| run_pod(&lab, pod))
            .await
            .unwrap();

        let left = kubectl(&lab, &["get", "clusterroles,clusterrolebindings"]).1;
        assert!(!left.contains("everywhere"), "{left}");
    }

    #[tokio::test]
    async fn an_account_is_enrolled_and_removed_without_touching_the_others() {
        let lab = Lab::on(ControlPlane::start("enrolments").for_this_test()).await;
        let namespace = &lab.namespace;
        let listed = json!([{"serviceAccount": format!("{namespace}/listed"), "lock": format!("{namespace}/lock")}]);
        let release = install(&lab, &[&format!("--set-json=guard.writers={listed}")]);
        let set = |account: &str, lock: &str| {
            let value = format!("--set=guard.accounts.{namespace}/{account}={lock}");
            let upgrade = ["upgrade", &release, CHART, "--reuse-values", &value];
            run_helm(&lab, &upgrade)
        };
        let enrolled = || {
            let list = "get rolebindings -l fencedlock.dev/enrolment -o name";
            let names = kubectl(&lab, &Vec::from_iter(list.split(' '))).1;
            Vec::from_iter(names.lines().filter_map(|name| name.rsplit('.').next())).join(" ")
        };

        for account in ["a", "b", "listed"] {
            set(account, &format!("{namespace}/lock")).unwrap();
        }
        assert_eq!(enrolled(), "a b listed");

        set("a", "").unwrap();
        assert_eq!(enrolled(), "b listed");

        let refused = set("listed", &format!("{namespace}/other")).unwrap_err();
        assert!(refused.contains("is listed twice"), "{refused}");
    }

    #[tokio::test]
    async fn deleting_the_release_manifest_keeps_the_locks_until_it_is_repeated() {
        let plane = ControlPlane::start("manifest").for_this_test();
        let lab = Lab::on(plane).await;
        let rendered = Command::new(repository().join("hack/release/manifest.sh"))
            .arg(CHART)
            .env("HELM", tool("helm"))
            .output()
            .unwrap();
        let manifest = String::from_utf8(rendered.stdout).unwrap();
        assert!(!manifest.contains("helm.sh/hook"));
        let exists = |object: &str| {
            let format = "-o=jsonpath={.metadata.deletionTimestamp}";
            plane.try_kubectl(&["get", object, "-n", "fencedlock", format], "")
                == (true, String::new())
        };

        plane.kubectl(&["apply", "--server-side", "-f", "-"], &manifest);
        plane.kubectl(&["wait", "--for=condition=Established", "crd", "--all"], "");
        lab.declare("a", "CorrectnessCritical").await;
        let dry_run = |object| plane.try_kubectl(&["delete", "--dry-run=server", object], "");
        eventually("the policy to take effect", async || {
            dry_run("namespace/fencedlock").1.contains("kept")
        })
        .await;
        assert!(dry_run(&format!("namespace/{}", lab.namespace)).0);

        let delete = ["delete", "--ignore-not-found", "--wait=false", "-f", "-"];
        let (is_deleted, message) = plane.try_kubectl(&delete, &manifest);
        assert!(!is_deleted && message.contains("kept"), "{message}");
        assert!(!exists("deployment/fencedlock"));
        lab.locks().get("a").await.unwrap();
        let kept = [
            "crd/fencedlocks.fencedlock.dev",
            "crd/writeboundaries.fencedlock.dev",
            "namespace/fencedlock",
            "serviceaccount/fencedlock",
            "clusterrole/fencedlock",
            "clusterrolebinding/fencedlock",
        ];
        assert_eq!(kept.map(exists), [true; 6]);

        eventually("a second run to delete the rest", async || {
            plane.try_kubectl(&delete, &manifest).0
        })
        .await;
        assert_eq!(kept.map(exists), [false; 6]);
    }
}
