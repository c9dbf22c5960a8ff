//! What a lock shows about refused writes. Proofs are five minutes apart here, so only the polls can find them.

use fencedlock_core::api::{Verdict, conditions::lock as on};
use fencedlock_lab::{Lab, condition, lease::acquired_at};
use fencedlock_test_servers::postgres::{Db, sqlstate};
use fencedlock_testkit::eventually;
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;
use serde_json::json;

use crate::{
    postgres::{boundary, critical_lock},
    serving,
};

const UPDATE: &str = "update t set v = v";

async fn until_status_shows(lab: &Lab, is_expected: impl Fn(&str) -> bool) -> String {
    lab.until_shown("the status", async || {
        let status = lab.fencedlock(&["status", "a"]);
        if is_expected(&status) {
            Ok(status)
        } else {
            Err(status)
        }
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_former_owner_is_history_and_a_write_without_a_claim_is_a_problem_that_clears() {
    let (lab, db) = (Lab::new().await, Db::new().await);
    lab.share_secret(&db).await;
    let operator = lab.operator_with_short_timers().await;
    lab.declare_spec("a", critical_lock()).await;
    let lock = lab
        .until("a", "Unenforced", |status| {
            status.verdict == Some(Verdict::Unenforced)
        })
        .await;
    for type_ in [on::BOUNDARY_REGISTERED, on::BOUNDARY_ENFORCED, on::FENCED] {
        let repeated = condition(&lock, type_);
        let shown = [repeated.status, repeated.reason, repeated.message];
        assert_eq!(
            shown,
            ["False", "BoundaryMissing", "see the Compliant condition"],
            "{type_}"
        );
    }
    let mut declared = boundary(&db, "Observe");
    declared.as_object_mut().unwrap().remove("proof");
    lab.declare_boundary("db", declared).await;
    lab.lease("a").put(Some("x"), Some(0), acquired_at(0)).await;
    lab.until_active("a", 1, "x").await;
    until_status_shows(&lab, |status| status.contains("0 writes in total")).await;

    // Each reset discards the mistakes before it, and a later one blocks the switch again.
    let unclaimed = db.session(&db.writer).await;
    for _ in 0..2 {
        assert_eq!(sqlstate(&unclaimed, UPDATE).await, "ok");
        let printed = lab.fencedlock(&["reset-counts", "a"]);
        assert_eq!(
            printed,
            "write boundary \"db\": discarded the count of 1 write\n"
        );
        let status = lab.fencedlock(&["status", "a"]);
        assert!(
            status.contains("0 writes in total") && !status.contains("db would refuse"),
            "{status}"
        );
    }
    let status_after_a_write = async || {
        assert_eq!(sqlstate(&unclaimed, UPDATE).await, "ok");
        lab.fencedlock(&["drill", "a"]);
        lab.fencedlock(&["status", "a"])
    };
    let reset_second = Timestamp::now().as_second();
    let status = status_after_a_write().await;
    assert!(status.contains("db would refuse"), "{status}");

    // The times of writes have whole seconds, so only a write in a later second than the reset names its writer.
    eventually("the second after the reset", async || {
        Timestamp::now().as_second() > reset_second
    })
    .await;
    let status = status_after_a_write().await;
    assert!(
        status.contains(&format!("db would refuse {} on", db.writer)),
        "{status}"
    );

    lab.patch_boundary("db", json!({"mode": "Enforce"})).await;
    lab.until("a", "Enforced", |status| {
        status.verdict == Some(Verdict::Enforced)
    })
    .await;
    lab.lease("a").put(Some("y"), Some(1), acquired_at(1)).await;
    lab.until_active("a", 2, "y").await;
    assert_eq!(
        sqlstate(&db.session_with_claim(&lab.claim(1, "x")).await, UPDATE).await,
        "FL002"
    );
    let former = format!(
        "1 write of a former owner during epoch 2, by {:?}",
        db.writer
    );
    assert_eq!(
        lab.until_event("FormerOwnerRefused", "a").await,
        format!("write boundary \"db\" refused {former}")
    );
    let status = lab.fencedlock(&["status", "a"]);
    assert!(
        status.contains("Refused writes:") && status.contains(&former),
        "{status}"
    );
    assert!(
        !status.contains("To fix") && !status.contains("without a claim"),
        "{status}"
    );

    assert_eq!(sqlstate(&unclaimed, UPDATE).await, "FL001");
    let status = lab.until_problem("WritesWithoutClaim").await;
    assert!(
        status.starts_with("The data is protected, but an application is locked out"),
        "{status}"
    );
    assert!(
        status.contains(&format!("without a claim, by {:?}. If", db.writer)),
        "{status}"
    );
    let fixes = lab.fencedlock(&["status", "a", "--fixes"]);
    assert!(
        fixes.contains("|| kubectl ")
            && fixes.contains(" patch writeboundary")
            && fixes.contains("mode: \"Observe\""),
        "{fixes}"
    );
    assert!(
        lab.until_event("WritesWithoutClaim", "a")
            .await
            .contains(&db.writer)
    );
    let series = r#"fencedlock_lock_problem{problem="WritesWithoutClaim","#;
    let has_series = async || serving::get(&operator, "/metrics").await.1.contains(series);
    eventually("the metric", has_series).await;
    let series = r#"fencedlock_lock_problem{problem="WritesRefused""#;
    serving::until(&operator, "/metrics", |_, page| page.contains(series)).await;

    // Further refusals are counted, and do not rewrite the lock.
    let before = lab.locks().get("a").await.unwrap();
    assert_eq!(
        before.status.as_ref().unwrap().verdict,
        Some(Verdict::Enforced)
    );
    assert_eq!(sqlstate(&unclaimed, UPDATE).await, "FL001");
    lab.fencedlock(&["drill", "a"]);
    until_status_shows(&lab, |status| status.contains("2 writes without a claim")).await;
    lab.until_idle(&operator, "a").await;
    assert_eq!(
        lab.locks().get("a").await.unwrap().resource_version(),
        before.resource_version()
    );

    // The last refusal is almost ten minutes old.
    let last_at = k8s_openapi::jiff::Timestamp::now() - std::time::Duration::from_secs(598);
    let patch = json!([{"op": "replace", "path": "/status/refusals/0/lastAt", "value": format!("{last_at:.0}")}]);
    let command = [
        "patch",
        "wb",
        "db",
        "-n",
        &lab.namespace,
        "--subresource=status",
        "--type=json",
        "-p",
    ];
    lab.plane
        .kubectl(&[&command[..], &[&patch.to_string()]].concat(), "");
    let status = until_status_shows(&lab, |status| !status.contains("To fix")).await;
    assert!(status.contains("2 writes without a claim"), "{status}");
    eventually("the metric to end", async || !has_series().await).await;

    // A new process has seen no refusal itself.
    operator.stop().await;
    let operator = lab.operator_with_short_timers().await;
    serving::until(&operator, "/metrics", |_, page| page.contains(series)).await;
}

mod extended {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn the_switch_becomes_safe_after_a_reset_without_a_drill() {
        let (lab, db) = (Lab::new().await, Db::new().await);
        lab.share_secret(&db).await;
        let _operator = lab.operator_with_short_timers().await;
        lab.declare_spec("a", critical_lock()).await;
        let mut declared = boundary(&db, "Observe");
        declared["proof"] = json!({"interval": "30m", "maxAge": "45m"});
        lab.declare_boundary("db", declared).await;
        lab.lease("a").put(Some("x"), Some(0), acquired_at(0)).await;
        lab.until_active("a", 1, "x").await;
        until_status_shows(&lab, |status| status.contains("0 writes in total")).await;
        assert_eq!(sqlstate(&db.session(&db.writer).await, UPDATE).await, "ok");
        lab.fencedlock(&["reset-counts", "a"]);
        let is_awaited = |status: &str| status.contains("no worker has been seen since the reset");
        until_status_shows(&lab, is_awaited).await;

        let worker = db.session_with_claim(&lab.claim(1, "x")).await;
        eventually("the claim to be published", async || {
            assert_eq!(sqlstate(&worker, UPDATE).await, "ok");
            !is_awaited(&lab.fencedlock(&["status", "a"]))
        })
        .await;
        until_status_shows(&lab, |status| {
            status.contains("safe at db: no write since the reset")
        })
        .await;
    }
}
