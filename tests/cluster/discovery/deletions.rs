//! A deleted declaration returns as a row while its lock remains.

use super::*;
use crate::serving;

async fn declare(lab: &Lab, declaration: &Value) {
    apply(lab, declaration);
    let name = declaration["metadata"]["name"].as_str().unwrap();
    lab.until(name, "a verdict", |status| status.verdict.is_some())
        .await;
}

/// A lock in the code of a Deployment, which leaves no trace in a cluster.
fn in_redis(name: &str, class: &str, workload: &str) -> Value {
    let mut lock = declaration(name, class, &format!("Deployment/{workload}"));
    lock["spec"]["coordinator"] =
        json!({"external": {"system": "Redis", "token": "RandomOwnerId"}});
    lock
}

/// Waits until a row has recorded a deletion, and both its status and the alert's series say whether that is a problem.
async fn until_alerting(lab: &Lab, operator: &RunningOperator, row: &str, expected: bool) {
    lab.until(
        row,
        &format!("the deletion to be a problem: {expected}"),
        |status| {
            status.deleted_lock.is_some()
                && has_problem(status, Reason::CriticalLockDeleted) == expected
        },
    )
    .await;

    let series = format!(
        r#"problem="CriticalLockDeleted",lock_namespace="{}",lock="{row}",class="Unclassified",label_team="books"}} 1"#,
        lab.namespace
    );
    serving::until(operator, "/metrics", |_, metrics| {
        metrics.contains(&series) == expected
    })
    .await;
}

#[tokio::test]
async fn a_deleted_critical_lock_is_a_problem_only_while_its_workload_runs() {
    let lab = Lab::new().await;
    let operator = discover_all(&lab).await;
    apply(&lab, &deployment("payouts", json!({})));
    for (name, class) in [
        ("payouts", "CorrectnessCritical"),
        ("cache", "EfficiencyOnly"),
    ] {
        declare(
            &lab,
            &declaration(name, class, &format!("Deployment/{name}")),
        )
        .await;
        hold(&lab, name).await;
    }

    kubectl(&lab, &["delete", "fencedlocks", "--all"]);
    let [cache, payouts] = until_rows(&lab, ["Lease/cache", "Lease/payouts"]).await;
    until_alerting(&lab, &operator, &payouts, true).await;
    until_alerting(&lab, &operator, &cache, false).await;
    assert!(kubectl(&lab, &["get", "fencedlock", &payouts]).contains(" CriticalLockDeleted "));

    // The row is the record, so the problem outlasts the operator.
    operator.stop().await;
    let operator = discover_all(&lab).await;
    until_scanned(&lab).await;
    until_alerting(&lab, &operator, &payouts, true).await;

    // Nor does it go when somebody deletes the row.
    kubectl(&lab, &["delete", "fencedlock", &payouts]);
    let [_, payouts] = until_rows(&lab, ["Lease/cache", "Lease/payouts"]).await;
    until_alerting(&lab, &operator, &payouts, true).await;

    // An uninstalled application leaves its Lease behind.
    kubectl(&lab, &["delete", "deployment", "payouts"]);
    lab.lease("payouts").release().await;
    until_alerting(&lab, &operator, &payouts, false).await;
}

#[tokio::test]
async fn a_lock_that_only_its_declaration_showed_returns_unless_its_workload_went_too() {
    let lab = Lab::new().await;
    let operator = discover_all(&lab).await;
    for name in ["stays", "leaves"] {
        apply(&lab, &deployment(name, json!({})));
        declare(&lab, &in_redis(name, "CorrectnessCritical", name)).await;
    }

    kubectl(
        &lab,
        &[
            "delete",
            "deployment/leaves",
            "fencedlock/leaves",
            "fencedlock/stays",
        ],
    );
    until_scanned(&lab).await;
    let [row] = until_rows(&lab, ["Deployment/stays"]).await;
    until_alerting(&lab, &operator, &row, true).await;

    // Another lock does not take its place, even with its name and its workload.
    declare(
        &lab,
        &declaration("stays", "EfficiencyOnly", "Deployment/stays"),
    )
    .await;
    until_scanned(&lab).await;
    until_alerting(&lab, &operator, &row, true).await;

    declare(&lab, &in_redis("renamed", "CorrectnessCritical", "stays")).await;
    until_rows(&lab, []).await;
}

#[tokio::test]
async fn a_singleton_that_took_a_lease_returns_as_one_row() {
    let lab = Lab::new().await;
    apply(&lab, &singleton("invoice"));
    let _operator = discover_all(&lab).await;
    let [name] = until_rows(&lab, ["CronJob/invoice"]).await;
    classify(&lab, &name, "CorrectnessCritical");
    hold(&lab, "invoice.cronjob").await;
    lab.until_active(&name, 1, "web-0").await;

    kubectl(&lab, &["delete", "fencedlock", &name]);
    until_scanned(&lab).await;
    until_scanned(&lab).await;
    let [row] = until_rows(&lab, ["Lease/invoice.cronjob"]).await;
    assert_eq!(
        status(&lab, &row).await.workload.unwrap(),
        "CronJob/invoice"
    );

    classify(&lab, &row, "CorrectnessCritical");
    until_scanned(&lab).await;
    assert_eq!(rows(&lab).await, []);
}

#[tokio::test]
async fn a_former_row_can_be_restored_as_a_declaration() {
    let lab = Lab::new().await;
    hold(&lab, "payouts").await;
    let _operator = discover_all(&lab).await;
    let [name] = until_rows(&lab, ["Lease/payouts"]).await;
    classify(&lab, &name, "CorrectnessCritical");
    let saved = lab.until_active(&name, 1, "web-0").await;

    kubectl(&lab, &["delete", "fencedlock", &name]);
    until_rows(&lab, ["Lease/payouts"]).await;
    lab.declare_spec(&name, json!(saved.spec)).await;
    until_rows(&lab, []).await;
}
