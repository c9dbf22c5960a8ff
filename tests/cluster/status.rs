//! `fencedlock status` does not present expired or outdated information as current.

use serde_json::json;

use crate::{
    common::eventually,
    pg::{Db, sqlstate},
    postgres::{enforced, guarded},
    support::Lab,
};

/// Polls `fencedlock status a` until it prints a text, and returns the output.
async fn status_with(lab: &Lab, expected: &str) -> String {
    eventually(expected, async || {
        let output = lab.fencedlock(&["status", "a"]);
        if output.contains(expected) { Ok(output) } else { Err(output) }
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn an_expired_proof_and_lease_are_shown_as_expired() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    let operator = enforced(&lab, &db).await;
    status_with(&lab, "Verdict:      Enforced").await;
    operator.stop().await;
    lab.lease("a").shorten().await;
    status_with(&lab, "Grant:        expired").await;
    let output = status_with(&lab, "Verdict:      Unproven (ProofExpired)").await;
    assert!(
        output.contains("check that the operator runs") && !output.contains("AllProbesPassed"),
        "{output}"
    );
    assert!(output.contains("Fenced:       No"), "{output}");
    assert!(!output.contains("AllBoundariesProven") && !output.contains("Active for"), "{output}");
}

#[tokio::test(flavor = "multi_thread")]
async fn observed_writes_are_dated_and_listed_by_role_and_table() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    let _operator = guarded(&lab, &db, "Observe").await;
    lab.patch_boundary("db", json!({"proof": null})).await;
    status_with(&lab, "0 writes in total, counted ").await;
    let app = db.session(&db.writer).await;
    for _ in 0..5 {
        assert_eq!(sqlstate(&app, "update t set v = v").await, "ok");
    }
    let output = status_with(&lab, "5 writes in total, counted ").await;
    assert!(output.contains(&format!("by {} to public.t, last ", db.writer)), "{output}");
}
