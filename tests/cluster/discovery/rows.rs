//! Which rows exist, and what becomes of one.

use std::process::Command;

use fencedlock_core::api::LockClass;
use fencedlock_lab::epoch;
use fencedlock_testkit::tools::minor;

use super::*;
use crate::audit::{audit, auditor, json_of};

const PASSWORD: &str = "not-for-any-row";

/// Creates four undeclared locks, beside workloads and a Lease that have none or a declared one.
async fn create_applications(lab: &Lab) {
    hold(lab, "deploy").await;
    apply(lab, &singleton("report"));
    apply(
        lab,
        &deployment(
            "import",
            json!({"command": ["consul", "lock", format!("locks/{PASSWORD}"), "/import"]}),
        ),
    );

    kubectl(
        lab,
        &[
            "create",
            "configmap",
            "settings",
            "--from-literal=ATLANTIS_LOCKING_DB_TYPE=redis",
        ],
    );
    let configured = json!({"envFrom": [{"configMapRef": {"name": "settings"}}], "env": [{"name": "PASSWORD", "value": PASSWORD}]});
    apply(lab, &deployment("configured", configured));

    // An election is listed as its Lease.
    apply(
        lab,
        &deployment("manager", json!({"args": ["--leader-elect"]})),
    );
    apply(
        lab,
        &deployment(
            "web",
            json!({"envFrom": [{"configMapRef": {"name": "absent", "optional": true}}]}),
        ),
    );
    apply(lab, &singleton("backup"));
    apply(
        lab,
        &declaration("backup", "EfficiencyOnly", "CronJob/backup"),
    );
    hold(lab, "backup").await;
}

const ROWS: [&str; 4] = [
    "Deployment/configured",
    "Lease/deploy",
    "Deployment/import",
    "CronJob/report",
];

#[tokio::test]
async fn the_rows_are_the_audits_undeclared_locks_and_rest_without_writes() {
    let lab = Lab::new().await;
    create_applications(&lab).await;
    let _operator = discover_all(&lab).await;
    let [_, _, import, job] = until_rows(&lab, ROWS).await;

    let report = json_of(&audit(
        &auditor(&lab, false),
        &["-n", &lab.namespace, "-o", "json"],
    ));
    let reference = |lock: &Value| {
        let [kind, name] = ["kind", "name"].map(|field| lock["object"][field].as_str().unwrap());
        format!("{kind}/{name}")
    };
    let audited: BTreeSet<_> = report["unclassified"]
        .as_array()
        .unwrap()
        .iter()
        .map(reference)
        .collect();
    let listed = rows(&lab)
        .await
        .into_iter()
        .map(|row| row.spec.discovered.unwrap())
        .collect();
    assert_eq!(audited, listed);
    assert_eq!(report["locks"].as_array().unwrap().len(), 1, "{report:#}");

    let table = kubectl(&lab, &["get", "fencedlocks", &import, "-o", "wide"]);
    for part in [
        "Unclassified",
        "Deployment/import",
        "uses Consul",
        &format!("kubectl patch fencedlock {import} "),
    ] {
        assert!(table.contains(part), "{part}: {table}");
    }
    let details = lab.fencedlock(&["status", &job]);
    assert!(
        details.contains("1. UnclassifiedWorkload") && details.contains("CronJob/report"),
        "{details}"
    );
    assert!(!kubectl(&lab, &["get", "fencedlocks", "-o", "yaml"]).contains(PASSWORD));

    // Field selectors for custom resources require Kubernetes 1.31.
    if minor() >= 31 {
        let count = |selector| {
            kubectl(
                &lab,
                &[
                    "get",
                    "fencedlocks",
                    "-o",
                    "name",
                    "--field-selector",
                    selector,
                ],
            )
            .lines()
            .count()
        };
        assert_eq!(
            [count("spec.class="), count("spec.class!=")],
            [ROWS.len(), 1]
        );
    }

    let writes = || {
        let mut requests = lab.plane.requests_of(&lab.operator_user());
        requests.retain(|request| {
            request["objectRef"]["resource"] == "fencedlocks"
                && !["get", "list", "watch"].contains(&request["verb"].as_str().unwrap())
        });
        requests.len()
    };
    until_scanned(&lab).await;
    let before = writes();
    lab.lease("deploy")
        .put(Some("web-1"), Some(1), acquired_at(1))
        .await;
    until_scanned(&lab).await;
    assert_eq!(writes(), before);
}

#[tokio::test]
async fn a_row_goes_with_its_lock_or_with_a_declaration() {
    let lab = Lab::new().await;
    let _operator = discover_all(&lab).await;
    create_applications(&lab).await;
    let [_, lease, _, job] = until_rows(&lab, ROWS).await;

    // A team cannot remove the finding.
    kubectl(&lab, &["delete", "fencedlock", &job]);
    assert_ne!(until_rows(&lab, ROWS).await[3], job);

    // The declaration has the Lease's name, and the row has left it both the name and the first epoch.
    assert_eq!(epoch(&lab.locks().get(&lease).await.unwrap()), None);
    lab.declare("deploy", "EfficiencyOnly").await;
    let declared = lab.until_active("deploy", 1, "web-0").await;
    assert_eq!(declared.status.unwrap().verdict, Some(Verdict::NotRequired));

    apply(
        &lab,
        &declaration("report", "EfficiencyOnly", "CronJob/report"),
    );
    kubectl(&lab, &["delete", "deployment", "import"]);
    kubectl(
        &lab,
        &[
            "patch",
            "configmap",
            "settings",
            "-p",
            r#"{"data": {"ATLANTIS_LOCKING_DB_TYPE": null}}"#,
        ],
    );
    hold(&lab, "later").await;
    until_rows(&lab, ["Lease/later"]).await;

    lab.lease("later").delete().await;
    until_rows(&lab, []).await;
}

#[tokio::test]
async fn one_patch_makes_a_row_the_teams_own() {
    let lab = Lab::new().await;
    hold(&lab, "deploy").await;
    apply(&lab, &singleton("report"));
    let _operator = discover_all(&lab).await;
    let [lease, job] = until_rows(&lab, ["Lease/deploy", "CronJob/report"]).await;

    for command in [
        &["run", "--lock", &lease, "--", "true"][..],
        &["revoke", &lease, "--reason=test"],
    ] {
        let output = Command::new(env!("CARGO_BIN_EXE_fencedlock"))
            .args([command[0], "--namespace", &lab.namespace])
            .args(&command[1..])
            .env("KUBECONFIG", &lab.plane.kubeconfig)
            .output()
            .unwrap();
        let error = String::from_utf8(output.stderr).unwrap();
        assert!(
            !output.status.success() && error.contains("has no class"),
            "{error}"
        );
    }

    for name in [&lease, &job] {
        classify(&lab, name, "EfficiencyOnly");
        let lock = lab
            .until(name, "NotRequired", |status| {
                status.verdict == Some(Verdict::NotRequired)
            })
            .await;
        assert_eq!(lock.status.unwrap().problems, []);
    }
    lab.until_active(&lease, 1, "web-0").await;
    until_scanned(&lab).await;
    assert_eq!(rows(&lab).await, []);
    let report = json_of(&audit(
        &auditor(&lab, false),
        &["-n", &lab.namespace, "-o", "json"],
    ));
    assert_eq!(report["unclassified"], json!([]));

    // Without its Lease or workload, a declaration stays, and records since when.
    assert_eq!(status(&lab, &job).await.unused_since, None);
    lab.lease("deploy").delete().await;
    kubectl(&lab, &["delete", "cronjob", "report"]);
    for name in [&lease, &job] {
        let lock = lab
            .until(name, "unusedSince", |status| status.unused_since.is_some())
            .await;
        assert_eq!(
            (lock.spec.class, lock.metadata.generation),
            (LockClass::EfficiencyOnly, Some(2))
        );
    }
}

#[tokio::test]
async fn a_lock_without_lease_and_workload_says_so_after_a_day() {
    let lab = Lab::new().await;
    apply(
        &lab,
        &declaration("report", "EfficiencyOnly", "CronJob/report"),
    );
    let operator = discover_all(&lab).await;
    let lock = lab
        .until("report", "unusedSince", |status| {
            status.unused_since.is_some()
        })
        .await;
    assert_eq!(lock.status.unwrap().problems, []);

    operator.stop().await;
    let long_ago = r#"{"status": {"unusedSince": "2026-01-01T00:00:00Z"}}"#;
    kubectl(
        &lab,
        &[
            "patch",
            "fencedlock",
            "report",
            "--subresource=status",
            "--type=merge",
            "-p",
            long_ago,
        ],
    );
    let _operator = discover_all(&lab).await;
    let lock = lab
        .until("report", "Unused", |status| {
            has_problem(status, Reason::Unused)
        })
        .await;
    assert_eq!(lock.status.unwrap().verdict, Some(Verdict::NotRequired));
    assert!(kubectl(&lab, &["get", "fencedlock", "report"]).contains(" Unused "));
    assert!(lab.fencedlock(&["status", "report"]).contains("1. Unused"));

    apply(&lab, &singleton("report"));
    lab.until("report", "no problem", |status| {
        status.problems.is_empty() && status.unused_since.is_none()
    })
    .await;
}
