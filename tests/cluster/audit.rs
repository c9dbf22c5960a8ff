//! `fencedlock audit --cluster`, and the operator's reports of undeclared Leases. The CLI runs with the
//! chart's audit role.

use std::{
    process::{Command, Output},
    sync::Arc,
    time::Duration,
};

use fencedlock_core::api::Verdict;
use fencedlock_lab::{Lab, lease::acquired_at, plane::ControlPlane};
use fencedlock_operator::{Scope, Settings};
use fencedlock_testkit::{TIMEOUT, tools::tool};
use k8s_openapi::api::{
    coordination::v1::Lease,
    core::v1::{ObjectReference, Pod},
    events::v1::Event,
};
use kube::{
    Api,
    api::{ListParams, Patch, PatchParams, PostParams},
    runtime::wait::await_condition,
};
use serde_json::{Value, json};

use crate::serving::until;

/// Kubeconfig of an account with the chart's audit role, in one namespace or cluster-wide.
pub fn auditor(lab: &Lab, cluster_wide: bool) -> std::path::PathBuf {
    let account = if cluster_wide {
        "auditor"
    } else {
        "namespace-auditor"
    };
    lab.kubeconfig_of(account, || {
        lab.apply_templates(&lab.namespace, &["audit-role"], &[]);
        let namespace = &lab.namespace;
        lab.plane
            .kubectl(&["create", "serviceaccount", account, "-n", namespace], "");
        let role = format!("--clusterrole={namespace}-audit");
        let user = format!("--serviceaccount={namespace}:{account}");
        let binding = format!("{namespace}-{account}");
        if cluster_wide {
            lab.plane.kubectl(
                &["create", "clusterrolebinding", &binding, &role, &user],
                "",
            );
        } else {
            lab.plane.kubectl(
                &[
                    "create",
                    "rolebinding",
                    &binding,
                    &role,
                    &user,
                    "-n",
                    namespace,
                ],
                "",
            );
        }
    })
}

pub fn audit(kubeconfig: &std::path::Path, args: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_fencedlock"))
        .args(["audit", "--cluster"])
        .args(args)
        .env("KUBECONFIG", kubeconfig)
        .output()
        .unwrap()
}

pub fn json_of(output: &Output) -> Value {
    serde_json::from_slice(&output.stdout)
        .unwrap_or_else(|_| panic!("{}", String::from_utf8_lossy(&output.stderr)))
}

fn rules<'a>(report: &'a Value, object_name: &str) -> Vec<&'a str> {
    let findings = report["findings"].as_array().unwrap().iter();
    findings
        .filter(|finding| finding["object"]["name"] == object_name)
        .map(|finding| finding["rule"].as_str().unwrap())
        .collect()
}

mod extended {
    use super::*;

    /// The CLI prints the operator's verdicts. A status that claims more than the audit can support is reported,
    /// and the worse verdict applies.
    #[tokio::test]
    async fn the_cluster_has_the_verdicts_that_the_operator_wrote() {
        let lab = Lab::new().await;
        let operator = lab.operator().await;
        lab.declare("cache", "EfficiencyOnly").await;
        lab.declare("bare", "CorrectnessCritical").await;
        let mail = json!({
            "lockRef": {"name": "mail"},
            "type": "External",
            "external": {"receiver": "smtp.example"},
            "riskAcceptance": {
                "covers": ["CannotEnforce"],
                "acceptedBy": "mail-oncall",
                "reason": "r",
                "compensation": "c",
                "expires": "2099-01-01T00:00:00Z",
            },
        });
        lab.declare_boundary("smtp", mail).await;
        let spec = |boundary: &str| {
            json!({
                "class": "CorrectnessCritical",
                "purpose": "p",
                "coordinator": {"lease": {"name": boundary}},
                "replay": "Transactional",
                "writeBoundaries": [boundary],
            })
        };
        lab.declare_spec("mail", spec("smtp")).await;
        lab.declare_spec("dangling", spec("nowhere")).await;
        let expected = [
            ("cache", Verdict::NotRequired),
            ("bare", Verdict::Unenforced),
            ("mail", Verdict::RiskAccepted),
            ("dangling", Verdict::Unenforced),
        ];
        for (name, verdict) in expected {
            lab.until(name, "its verdict", |s| s.verdict == Some(verdict))
                .await;
        }
        let kubeconfig = auditor(&lab, false);
        let output = audit(&kubeconfig, &["-n", &lab.namespace, "-o", "json"]);
        assert_eq!(
            output.status.code(),
            Some(1),
            "{}",
            String::from_utf8_lossy(&output.stderr)
        );
        let report = json_of(&output);
        let locks = report["locks"].as_array().unwrap();
        assert_eq!(locks.len(), expected.len());
        for lock in locks {
            let status = lab
                .locks()
                .get(lock["name"].as_str().unwrap())
                .await
                .unwrap()
                .status
                .unwrap();
            assert_eq!(
                (&lock["verdict"], &lock["reason"]),
                (&json!(status.verdict), &json!(status.reason)),
                "{}",
                lock["name"]
            );
        }
        assert!(
            !report["findings"]
                .as_array()
                .unwrap()
                .iter()
                .any(|finding| finding["rule"] == "status-differs"),
            "{report:#}"
        );

        // Write a false status while no operator runs to correct it.
        operator.stop().await;
        let false_status = json!({"status": {"verdict": "Enforced", "reason": "AllProven"}});
        lab.locks()
            .patch_status("bare", &PatchParams::default(), &Patch::Merge(false_status))
            .await
            .unwrap();
        let report = json_of(&audit(&kubeconfig, &["-n", &lab.namespace, "-o", "json"]));
        assert!(
            rules(&report, "bare").contains(&"status-differs")
                && rules(&report, "bare").contains(&"critical-lock-without-boundary")
        );
        let bare = report["locks"]
            .as_array()
            .unwrap()
            .iter()
            .find(|lock| lock["name"] == "bare")
            .unwrap();
        assert_eq!(bare["verdict"], "Unenforced", "the worse verdict applies");
    }

    /// With the chart's permissions, a paginated list finds Leases with their owner and workload. Heartbeat and
    /// identity Leases are ignored.
    #[tokio::test]
    async fn undeclared_leases_are_found() {
        let lab = Lab::new().await;
        lab.declare("declared", "EfficiencyOnly").await;
        lab.lease("declared")
            .put(Some("x"), Some(0), acquired_at(0))
            .await;
        lab.lease("deploy")
            .put(Some("web-5d8-x2x_1b2c"), Some(3), acquired_at(0))
            .await;
        let pods = Api::<Pod>::namespaced(lab.admin.clone(), &lab.namespace);
        let pod = json!({"metadata": {"name": "web-5d8-x2x", "labels": {"pod-template-hash": "5d8"},
            "ownerReferences": [{"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "web-5d8", "uid": "1"}]},
            "spec": {"containers": [{"name": "web", "image": "web"}]}});
        pods.create(
            &PostParams::default(),
            &serde_json::from_value(pod).unwrap(),
        )
        .await
        .unwrap();
        let leases = Api::<Lease>::namespaced(lab.admin.clone(), &lab.namespace);
        let identity = json!({
            "metadata": {"name": "apiserver-x", "labels": {"apiserver.kubernetes.io/identity": "kube-apiserver"}},
            "spec": {},
        });
        leases
            .create(
                &PostParams::default(),
                &serde_json::from_value(identity).unwrap(),
            )
            .await
            .unwrap();
        // Create more Leases than fit in one page.
        let many: String = (0..600)
            .map(|number| {
                format!(
                    "apiVersion: coordination.k8s.io/v1\nkind: Lease\nmetadata: {{name: \
                    worker-{number:03}}}\nspec: {{holderIdentity: w}}\n---\n"
                )
            })
            .collect();
        lab.plane
            .kubectl(&["create", "-n", &lab.namespace, "-f", "-"], &many);

        let kubeconfig = auditor(&lab, false);
        let output = audit(
            &kubeconfig,
            &["-n", &lab.namespace, "-o", "json", "--fail-on", "warning"],
        );
        assert_eq!(output.status.code(), Some(1));
        let report = json_of(&output);
        assert_eq!(
            (
                &report["summary"]["unclassified"],
                &report["summary"]["classified"]
            ),
            (&json!(601), &json!(1))
        );
        let found = report["findings"]
            .as_array()
            .unwrap()
            .iter()
            .find(|finding| finding["object"]["name"] == "deploy")
            .unwrap();
        let message = found["message"].as_str().unwrap();
        for expected in [
            "web-5d8-x2x_1b2c",
            "(Deployment web)",
            "changed owner 3 times",
            "was created on ",
        ] {
            assert!(
                message.contains(expected),
                "{expected:?} is missing in {message}"
            );
        }
        // The scaffolded manifests can be completed and applied.
        let scaffold = audit(&kubeconfig, &["-n", &lab.namespace, "--scaffold"]);
        let completed = String::from_utf8(scaffold.stdout)
            .unwrap()
            .replace("class: \"\"", "class: EfficiencyOnly");
        lab.plane.kubectl(&["apply", "-f", "-"], &completed);
        let report = json_of(&audit(&kubeconfig, &["-n", &lab.namespace, "-o", "json"]));
        assert_eq!(report["summary"]["unclassified"], 0);

        // The account cannot audit other namespaces.
        let refused = audit(&kubeconfig, &["-A"]);
        let printed = String::from_utf8(refused.stderr).unwrap();
        assert_eq!(refused.status.code(), Some(2));
        assert!(
            printed.contains("fencedlocks cannot be listed in all namespaces")
                && printed.contains("The \"list\" permission on fencedlocks is required"),
            "{printed}"
        );
        let cluster_wide = audit(
            &auditor(&lab, true),
            &["-A", "-o", "json", "--fail-on", "never"],
        );
        assert_eq!(
            cluster_wide.status.code(),
            Some(0),
            "{}",
            String::from_utf8_lossy(&cluster_wide.stderr)
        );
        // An unknown namespace is not treated as empty. A user who cannot read namespaces is refused their
        // Leases.
        let nowhere = audit(&auditor(&lab, true), &["-n", "nowhere"]);
        let printed = String::from_utf8(nowhere.stderr).unwrap();
        assert_eq!(
            (nowhere.status.code(), &*printed),
            (
                Some(2),
                "fencedlock: namespace \"nowhere\" does not exist in this cluster\n"
            )
        );
        assert_eq!(
            audit(&kubeconfig, &["-n", "nowhere"]).status.code(),
            Some(2)
        );
        let elsewhere = audit(&kubeconfig, &["--context", "nowhere"]);
        assert_eq!(elsewhere.status.code(), Some(2));
        assert!(
            String::from_utf8(elsewhere.stderr)
                .unwrap()
                .contains("nowhere")
        );
    }

    /// Locks that use no Lease are detected from the workloads.
    #[tokio::test]
    async fn locks_that_are_no_leases_are_found_in_the_cluster() {
        let lab = Lab::new().await;
        let deployment = json!({
            "apiVersion": "apps/v1",
            "kind": "Deployment",
            "metadata": {"name": "import", "namespace": lab.namespace},
            "spec": {
                "selector": {"matchLabels": {"app": "import"}},
                "template": {
                    "metadata": {"labels": {"app": "import"}},
                    "spec": {"containers": [{
                        "name": "import",
                        "image": "import",
                        "command": ["consul", "lock", "locks/import", "/import"],
                    }]},
                },
            },
        });
        lab.plane
            .kubectl(&["create", "-f", "-"], &deployment.to_string());
        let report = json_of(&audit(
            &auditor(&lab, false),
            &["-n", &lab.namespace, "-o", "json"],
        ));
        assert_eq!(
            report["unclassified"][0]["lock"],
            json!({"kind": "Consul", "name": "locks/import"}),
            "{report:#}"
        );
        assert_eq!(report["summary"]["workloads"], 1);
    }

    /// Runs as a kubectl plugin, and finds Leases in a cluster where fencedlock is not installed.
    #[tokio::test]
    async fn audit_works_without_the_crds() {
        let plane = ControlPlane::start("bare").for_this_test();
        plane.kubectl(
            &["create", "-f", "-"],
            "apiVersion: coordination.k8s.io/v1\nkind: Lease\nmetadata: {name: deploy}\nspec: {holderIdentity: \
             web-0}\n",
        );
        let folder = plane.kubeconfig.with_file_name("plugins");
        std::fs::create_dir(&folder).unwrap();
        std::os::unix::fs::symlink(
            env!("CARGO_BIN_EXE_fencedlock"),
            folder.join("kubectl-fencedlock"),
        )
        .unwrap();
        let path = format!("{}:{}", folder.display(), std::env::var("PATH").unwrap());
        let output = Command::new(tool("kubectl"))
            .args(["fencedlock", "audit", "--cluster", "-n", "default"])
            .env("KUBECONFIG", &plane.kubeconfig)
            .env("PATH", path)
            .output()
            .unwrap();
        let printed = String::from_utf8(output.stdout).unwrap();
        let warnings = String::from_utf8(output.stderr).unwrap();
        assert_eq!(output.status.code(), Some(0), "{printed}{warnings}");
        assert!(
            printed.contains("warning[unclassified-lease]: Lease default/deploy"),
            "{printed}"
        );
        assert!(
            warnings.contains("note: this cluster has no fencedlocks"),
            "{warnings}"
        );
    }

    /// An undeclared Lease is counted and reported once, unless its lock is declared in time.
    #[tokio::test]
    async fn undeclared_leases_are_counted_and_reported_once() {
        let lab = Lab::new().await;
        let scope = Scope::Namespaces(vec![lab.namespace.clone()]);
        let settings = Settings {
            scope,
            undeclared_round: Duration::from_millis(200),
            ..Settings::default()
        };
        lab.declare("declared", "EfficiencyOnly").await;
        for name in ["declared", "deploy", "excused"] {
            lab.lease(name)
                .put(Some("web-0"), Some(0), acquired_at(0))
                .await;
        }
        let leases = Api::<Lease>::namespaced(lab.admin.clone(), &lab.namespace);
        let suppression = json!({"metadata": {"annotations": {
            "fencedlock.dev/suppress.unclassified-lease": "until 2099-12-31: goes with the old cluster",
        }}});
        leases
            .patch(
                "excused",
                &PatchParams::default(),
                &Patch::Merge(suppression),
            )
            .await
            .unwrap();
        let backends = lab.built_in_backends().await;
        let first = lab.operator_with_settings(
            lab.operator_client().await,
            settings.clone(),
            Arc::clone(&backends),
        );
        let second = lab.operator_with_settings(lab.operator_client().await, settings, backends);

        let events = Api::<Event>::namespaced(lab.admin.clone(), &lab.namespace);
        let uid = leases.get("deploy").await.unwrap().metadata.uid.unwrap();
        let name = format!("unclassifiedlease.{uid}");
        let exists = |event: Option<&Event>| event.is_some();
        let event = tokio::time::timeout(TIMEOUT, await_condition(events.clone(), &name, exists))
            .await
            .unwrap()
            .unwrap()
            .unwrap();
        let ObjectReference {
            kind,
            name: regarding,
            ..
        } = event.regarding.unwrap();
        assert_eq!(
            (kind.as_deref(), regarding.as_deref()),
            (Some("Lease"), Some("deploy"))
        );
        assert!(event.note.unwrap().starts_with("is held by \"web-0\""));
        for operator in [&first, &second] {
            until(operator, "/metrics", |_, text| {
                text.contains("fencedlock_unclassified_leases 1\n")
            })
            .await;
        }
        // A later scan reports another Lease, with no other report in between.
        lab.lease("later")
            .put(Some("web-1"), Some(0), acquired_at(0))
            .await;
        let uid = leases.get("later").await.unwrap().metadata.uid.unwrap();
        tokio::time::timeout(
            TIMEOUT,
            await_condition(events.clone(), &format!("unclassifiedlease.{uid}"), exists),
        )
        .await
        .unwrap()
        .unwrap();
        until(&first, "/metrics", |_, text| {
            text.contains("fencedlock_unclassified_leases 2\n")
        })
        .await;
        let reported = events.list(&ListParams::default()).await.unwrap();
        let mut reported: Vec<_> = reported
            .iter()
            .filter(|event| event.reason.as_deref() == Some("UnclassifiedLease"))
            .collect();
        reported.sort_by_key(|event| {
            event
                .regarding
                .as_ref()
                .and_then(|regarding| regarding.name.clone())
        });
        let names: Vec<_> = reported
            .iter()
            .map(|event| event.regarding.as_ref().unwrap().name.as_deref().unwrap())
            .collect();
        assert_eq!(names, ["deploy", "later"]);

        lab.declare("deploy", "EfficiencyOnly").await;
        leases
            .delete("later", &kube::api::DeleteParams::default())
            .await
            .unwrap();
        for operator in [&first, &second] {
            until(operator, "/metrics", |_, text| {
                text.contains("fencedlock_unclassified_leases 0\n")
            })
            .await;
        }
    }
}
