//! `status`, the HTML page, `drill`, `revoke` and `recover` for a ServiceAccount boundary. The last three run
//! with their documented permissions, which give no access to the fence's Role.

use std::time::Duration;

use fencedlock_core::api::{OwnerGrant, Verdict};
use fencedlock_lab::{
    RunningOperator,
    lease::acquired_at,
    service_account::{ACCOUNT, ENDLESS, Fixture, LOCK, Replica},
};
use fencedlock_testkit::eventually;
use serde_json::json;
use tokio::{process::Command, task::JoinHandle};

use crate::recover::on_call;

use super::webhook::HeldWrite;

const SHORT_DRAIN: Duration = Duration::from_secs(3);

/// Starts a subcommand for the lock. The task yields its exit code and output.
fn start(fixture: &Fixture, subcommand: &str, args: &[&str]) -> JoinHandle<(Option<i32>, String)> {
    let mut command = Command::new(env!("CARGO_BIN_EXE_fencedlock"));
    command
        .args([
            subcommand,
            LOCK,
            "--namespace",
            &fixture.lab.namespace,
            "--timeout",
            "3m",
        ])
        .args(args)
        .env("KUBECONFIG", on_call(&fixture.lab))
        .kill_on_drop(true);
    tokio::spawn(async move {
        let output = command.output().await.unwrap();
        (
            output.status.code(),
            String::from_utf8([output.stdout, output.stderr].concat()).unwrap(),
        )
    })
}

async fn assert_exit(
    command: JoinHandle<(Option<i32>, String)>,
    expected_code: i32,
    expected: &[&str],
) {
    let (code, output) = command.await.unwrap();
    assert_eq!(code, Some(expected_code), "{output}");
    assert_contains(&output, expected);
}

fn assert_contains(output: &str, expected: &[&str]) {
    for text in expected {
        assert!(output.contains(text), "{text:?} is missing in\n{output}");
    }
}

/// An enforcing boundary whose first owner has just been admitted.
async fn with_leader() -> (Fixture, RunningOperator, Replica) {
    let fixture = Fixture::new().await;
    let lab = &fixture.lab;
    let leader = fixture.pod("first").await;
    let exception = json!({"resource": "configmaps", "namespace": lab.namespace, "names": ["ca"],
        "reason": "every replica renews it"});
    fixture
        .declare("Enforce", json!({"exceptions": [exception]}))
        .await;
    lab.lease(LOCK)
        .put(Some("first"), Some(0), acquired_at(0))
        .await;
    let operator = fixture.operator(SHORT_DRAIN).await;
    lab.until_active(LOCK, 1, "first").await;
    (fixture, operator, leader)
}

/// Like `with_leader`, but proven, and with drains that end only when the API server has finished the earlier writes.
async fn with_endless_drain() -> (Fixture, RunningOperator, Replica) {
    let (fixture, operator, leader) = with_leader().await;
    fixture
        .lab
        .until(LOCK, "Enforced", |status| {
            status.verdict == Some(Verdict::Enforced)
        })
        .await;
    operator.stop().await;
    let operator = fixture.operator(ENDLESS).await;
    (fixture, operator, leader)
}

#[tokio::test(flavor = "multi_thread")]
async fn revoke_refuses_the_leader_at_once_and_succeeds_only_after_the_drain() {
    let (fixture, _operator, leader) = with_endless_drain().await;
    assert!(fixture.write(&leader).await);
    let in_flight = HeldWrite::start(&fixture, &leader).await;
    let revoke = start(&fixture, "revoke", &["--reason", "a bad release"]);
    eventually("the leader to be refused", async || {
        !fixture.write(&leader).await
    })
    .await;
    fixture
        .lab
        .until_shown("the status to show the drain", async || {
            let status = fixture.lab.fencedlock(&["status", LOCK]);
            let is_draining = status
                .lines()
                .any(|line| line.contains("Revoked for") && line.contains("in flight"));
            if is_draining { Ok(()) } else { Err(status) }
        })
        .await;
    assert!(!revoke.is_finished(), "{:?}", revoke.await);
    in_flight.finish().await;
    assert_exit(
        revoke,
        0,
        &[
            "waits up to 35 s",
            "epoch 2 admits no writer",
            "yes, proven",
        ],
    )
    .await;
}

mod extended {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn status_and_page_show_the_account_and_its_drain() {
        let (fixture, _operator, leader) = with_endless_drain().await;
        let lab = &fixture.lab;
        let _in_flight = HeldWrite::start(&fixture, &leader).await;
        fixture.pod("second").await;
        lab.lease(LOCK)
            .put(Some("second"), Some(1), acquired_at(1))
            .await;
        lab.until(LOCK, "Draining", |status| {
            status
                .owner
                .as_ref()
                .is_some_and(|owner| owner.grant == OwnerGrant::Draining)
        })
        .await;
        let account = format!("{}/{ACCOUNT}", lab.namespace);
        let exception = format!("configmaps:{}/ca", lab.namespace);
        let status = lab.fencedlock(&["status", LOCK]);
        assert_contains(
            &status,
            &[
                "Grant:        Draining for ",
                "every pod except the owner's",
                &account,
            ],
        );
        assert_contains(&status, &[&format!("{exception}: every replica renews it")]);
        let page = lab.fencedlock(&["audit", "--cluster", "--output", "html"]);
        assert_contains(
            &page,
            &[
                "<small>Draining for ",
                "(ServiceAccount): proven",
                &account,
                &exception,
            ],
        );
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn drill_waits_for_the_first_proof_and_fails_without_the_guard() {
        let (fixture, _operator, leader) = with_leader().await;
        let lab = &fixture.lab;
        assert_exit(
            start(&fixture, "drill", &[]),
            0,
            &["ServiceAccount", "refused all ", "StaleRefused"],
        )
        .await;
        assert!(
            fixture.write(&leader).await,
            "the drill must not disturb the owner"
        );

        lab.lease(LOCK).release().await;
        lab.until(LOCK, "the release", |status| status.grant.is_none())
            .await;
        let real = start(
            &fixture,
            "drill",
            &["--real", "--via=KUBECONFIG", "--check=true", "--", "true"],
        );
        assert_exit(
            real,
            3,
            &["were not started", "identifies owners by their pods"],
        )
        .await;

        let binding = format!("fencedlock-writers-enforce.{}", lab.namespace);
        lab.plane.kubectl(
            &["delete", "validatingadmissionpolicybinding", &binding],
            "",
        );
        assert_exit(
            start(&fixture, "drill", &[]),
            1,
            &["GuardAltered", "NOT PASSED"],
        )
        .await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn revoke_fails_while_the_guard_only_observes() {
        let fixture = Fixture::new().await;
        let leader = fixture.pod("first").await;
        fixture.declare("Observe", json!({})).await;
        fixture
            .lab
            .lease(LOCK)
            .put(Some("first"), Some(0), acquired_at(0))
            .await;
        let _operator = fixture.operator(ENDLESS).await;
        fixture.lab.until_active(LOCK, 1, "first").await;
        assert_exit(
            start(&fixture, "revoke", &["--reason", "a bad release"]),
            1,
            &["may take effect"],
        )
        .await;
        assert!(fixture.write(&leader).await);
    }

    /// Releasing the Lease does not move the fence, and the command's own term has no pod to admit.
    #[tokio::test(flavor = "multi_thread")]
    async fn recover_fences_the_last_leader_with_or_without_an_owner() {
        let (fixture, _operator, first) = with_leader().await;
        let lab = &fixture.lab;
        lab.lease(LOCK).release().await;
        lab.until(LOCK, "the release", |status| status.grant.is_none())
            .await;
        assert!(fixture.write(&first).await);
        let recover = || start(&fixture, "recover", &["--yes", "--margin", "1000"]);
        assert_exit(
            recover(),
            0,
            &[
                "revokes its own term",
                "epoch 2002 is the newest",
                "yes, proven",
            ],
        )
        .await;
        assert!(!fixture.write(&first).await);

        let second = fixture.pod("second").await;
        lab.lease(LOCK)
            .put(Some("second"), Some(2), acquired_at(2))
            .await;
        lab.until_active(LOCK, 2003, "second").await;
        assert!(fixture.write(&second).await);
        assert_exit(
            recover(),
            0,
            &[
                "the term of \"second\" (epoch 2003) is revoked",
                "yes, proven",
            ],
        )
        .await;
        assert!(!fixture.write(&second).await);
    }
}
