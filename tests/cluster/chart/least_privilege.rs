//! The database-only installation of docs/install.md, and what a team can see of it.

use std::{
    path::{Path, PathBuf},
    process::Command,
};

use fencedlock_core::api::Fenced;
use fencedlock_lab::{Lab, admin, lease::acquired_at, plane::ControlPlane};
use fencedlock_operator::{Scope, check};
use fencedlock_test_servers::postgres::{Db, sqlstate};
use fencedlock_testkit::{
    repository,
    tools::{CHART, helm},
};
use serde_json::json;

use crate::keys::{key_owner, keyed_lock, shared, start, until_status};

const VALUES: &str = "--set guard.enabled=false --set rbac.readPods=false";

fn run(kubeconfig: &Path, command: &str) -> String {
    let mut program = Command::new(env!("CARGO_BIN_EXE_fencedlock"));
    String::from_utf8(
        program
            .args(command.split(' '))
            .env("KUBECONFIG", kubeconfig)
            .output()
            .unwrap()
            .stdout,
    )
    .unwrap()
}

async fn until_printed(lab: &Lab, kubeconfig: &Path, command: &str, expected: &str) -> String {
    lab.until_shown(expected, async || {
        let output = run(kubeconfig, command);
        if output.contains(expected) {
            Ok(output)
        } else {
            Err(output)
        }
    })
    .await
}

/// Installs the chart for the namespace `shop`. Also returns the kubeconfig of a team in that namespace.
async fn install() -> (Lab, PathBuf) {
    assert!(
        std::fs::read_to_string(repository().join("docs/install.md"))
            .unwrap()
            .contains(VALUES)
    );
    let plane = ControlPlane::start("least-privilege").for_this_test();
    let lab = Lab {
        plane,
        namespace: "shop".into(),
        admin: admin(plane).await,
    };
    let install = [
        "install",
        "fencedlock",
        CHART,
        "--namespace=shop",
        "--create-namespace",
        "--set=namespaces={shop}",
    ];
    let kubeconfig = ["--kubeconfig", plane.kubeconfig.to_str().unwrap()];
    let output = helm(
        &[
            &install[..],
            &kubeconfig,
            &VALUES.split(' ').collect::<Vec<_>>(),
        ]
        .concat(),
    );
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    plane.kubectl(&["wait", "--for=condition=Established", "crd", "--all"], "");
    let team = lab.kubeconfig_of("team", || {
        plane.kubectl(&["create", "serviceaccount", "team", "-n", "shop"], "");
        let binding = [
            "create",
            "rolebinding",
            "team",
            "--clusterrole=fencedlock-view",
            "--serviceaccount=shop:team",
        ];
        plane.kubectl(&[&binding[..], &["-n", "shop"]].concat(), "");
    });
    (lab, team)
}

/// The request that creates a reservation cannot overwrite one, and cannot create another ConfigMap.
fn assert_creation_is_limited(lab: &Lab) {
    let apply = |name: &str| {
        let map = json!({"apiVersion": "v1", "kind": "ConfigMap",
            "metadata": {"name": name, "namespace": "shop", "resourceVersion": "1"}, "data": {"b": "1"}});
        let as_operator = format!("--as={}", lab.operator_user());
        lab.plane.try_kubectl(
            &[
                "apply",
                "--server-side",
                "--force-conflicts",
                &as_operator,
                "-f",
                "-",
            ],
            &map.to_string(),
        )
    };
    for (name, expected) in [
        ("fencedlock-epochs", "has been modified"),
        ("another", "forbidden"),
    ] {
        let (accepted, message) = apply(name);
        assert!(!accepted && message.contains(expected), "{name}: {message}");
    }
}

mod extended {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn databases_need_neither_rbac_nor_pods_and_a_team_sees_an_outage() {
        let (lab, team) = install().await;
        let may = |user: &str, request: &str| {
            let command = format!("auth can-i --as={user} {request}");
            lab.plane
                .try_kubectl(&command.split(' ').collect::<Vec<_>>(), "")
                .0
        };
        for request in [
            "list roles",
            "list rolebindings",
            "list clusterroles",
            "get pods",
            "create configmaps",
        ] {
            assert!(
                !may(&lab.operator_user(), &format!("{request} -n shop")),
                "{request}"
            );
        }
        let db = Db::new().await;
        let operator = start(
            &lab,
            &db,
            keyed_lock(),
            shared(&db, json!({"name": "t"}), &[]),
        )
        .await;
        until_status(&lab, "AllBoundariesProven", Fenced::Yes).await;
        let (former, owner) = (
            key_owner(&lab, &db, "k").await,
            key_owner(&lab, &db, "k").await,
        );
        assert_eq!(sqlstate(&former, "update t set v = v").await, "FL002");
        assert_eq!(sqlstate(&owner, "update t set v = v").await, "ok");
        let (client, scope) = (
            lab.operator_client().await,
            Scope::Namespaces(vec!["shop".into()]),
        );
        assert_eq!(check(&client, &scope, None).await.unwrap(), [""; 0]);

        // A lock with a Lease gets its epochs, and the check asks for the pods that would identify its owner.
        lab.declare("b", "CorrectnessCritical").await;
        lab.lease("b").put(Some("x"), Some(0), acquired_at(0)).await;
        lab.until_active("b", 1, "x").await;
        let missing = check(&client, &scope, None).await.unwrap();
        assert!(
            missing.len() == 3 && missing.iter().all(|text| text.contains(" pods ")),
            "{missing:?}"
        );
        assert_creation_is_limited(&lab);

        for request in ["list leases -A", "list fencedlocks -A"] {
            assert!(
                !may("system:serviceaccount:shop:team", request),
                "{request}"
            );
        }
        let status = until_printed(&lab, &team, "status a -n shop", "Enforced").await;
        assert!(!status.contains("operator is running"), "{status}");
        operator.stop().await;
        until_printed(&lab, &team, "status a -n shop", "OperatorStopped").await;

        // A ready pod is no heartbeat.
        let ready = r#"-p={"status": {"replicas": 1, "readyReplicas": 1}}"#;
        let patch = [
            "patch",
            "deployment/fencedlock",
            "-n",
            "shop",
            "--subresource=status",
            "--type=merge",
            ready,
        ];
        lab.plane.kubectl(&patch, "");
        until_printed(
            &lab,
            &lab.plane.kubeconfig,
            "status a -n shop",
            "OperatorStopped",
        )
        .await;
    }
}
