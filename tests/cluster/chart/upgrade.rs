//! `helm upgrade --reuse-values` from each released chart. Helm then ignores this chart's `values.yaml`, so
//! newer values are absent.

use std::{collections::BTreeSet, path::PathBuf, process::Command};

use fencedlock_core::api::GuardMode;
use fencedlock_kubernetes::objects::Kubernetes;
use fencedlock_lab::{admin, plane::ControlPlane};
use fencedlock_store::ExamineRequest;
use fencedlock_test_servers::{BackendExt, FindingsExt};
use fencedlock_testkit::tools::{CHART, helm, minor};

use crate::objects::spec;

fn installed_policies(plane: &ControlPlane) -> BTreeSet<String> {
    let mutating = if minor() >= 36 {
        ",mutatingadmissionpolicies,mutatingadmissionpolicybindings"
    } else {
        ""
    };
    let kinds = format!("validatingadmissionpolicies,validatingadmissionpolicybindings{mutating}");
    let format = r#"jsonpath={range .items[*]}{.kind}/{.metadata.name} {.metadata.uid}{"\n"}{end}"#;
    plane
        .kubectl(&["get", &kinds, "-o", format], "")
        .lines()
        .map(str::to_owned)
        .collect()
}

/// The folder of each release, oldest first, with its `chart` from Git.
fn released_files() -> Vec<PathBuf> {
    let output = Command::new(concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/hack/setup/released-files.sh"
    ))
    .output()
    .unwrap();
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    String::from_utf8(output.stdout)
        .unwrap()
        .lines()
        .map(PathBuf::from)
        .collect()
}

#[tokio::test]
async fn reusing_values_keeps_every_policy_and_applies_new_defaults() {
    let releases = released_files();

    upgrade_each("reuse-values", &releases[releases.len() - 1..]).await;
}

/// Installs, upgrades and uninstalls the chart of each release, on a control plane of this name.
async fn upgrade_each(name: &str, releases: &[PathBuf]) {
    assert!(!releases.is_empty());
    let plane = ControlPlane::start(name);
    let run = |args: &[&str]| {
        let output = helm(
            &[
                args,
                &[
                    "--namespace",
                    "fencedlock",
                    "--kubeconfig",
                    plane.kubeconfig.to_str().unwrap(),
                ],
            ]
            .concat(),
        );
        assert!(
            output.status.success(),
            "helm {args:?}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
        String::from_utf8(output.stdout).unwrap()
    };
    let release =
        || run(&["get", "manifest", "fencedlock"]) + &run(&["get", "hooks", "fencedlock"]);
    let values = "--set=guard.named=true,guard.operators={admin},crds.enabled=false";
    let spec = serde_json::from_value(spec("PodIdentity")).unwrap();
    let backend = Kubernetes::new(
        admin(&plane).await,
        "default".into(),
        "objects".into(),
        spec,
        GuardMode::Observe,
    );
    let altered = async || {
        backend
            .examine_now(&ExamineRequest {
                is_known: true,
                ..ExamineRequest::default()
            })
            .await
            .unwrap()
            .guard_altered()
    };

    for version in releases {
        run(&[
            "install",
            "fencedlock",
            version.join("chart").to_str().unwrap(),
            "--create-namespace",
            values,
        ]);
        let before = installed_policies(&plane);
        assert_eq!(
            before
                .iter()
                .any(|policy| policy.contains("/fencedlock-carry ")),
            minor() >= 36,
            "{before:?}"
        );
        assert_eq!(
            altered().await,
            None,
            "{version:?}: the released policies are recognised"
        );

        run(&["upgrade", "fencedlock", CHART, "--reuse-values"]);
        let after = installed_policies(&plane);
        assert!(
            before.is_subset(&after),
            "{version:?} lost {:?}",
            before.difference(&after).collect::<Vec<_>>()
        );
        assert_eq!(altered().await, None, "{version:?}");

        let reused = release();
        run(&["upgrade", "fencedlock", CHART, "--reset-values", values]);
        assert_eq!(
            reused,
            release(),
            "{version:?}: an absent value must render like its default"
        );
        run(&["uninstall", "fencedlock", "--no-hooks"]);
    }
}

mod extended {
    use super::*;

    #[tokio::test]
    async fn so_does_an_upgrade_from_each_older_chart() {
        let releases = released_files();

        upgrade_each("reuse-older-values", &releases[..releases.len() - 1]).await;
    }
}
