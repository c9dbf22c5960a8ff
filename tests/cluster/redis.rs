//! Redis with a real operator: unmodified applications take a lock with `fencedlock run`, and the server
//! refuses the former owner.

use fencedlock_core::api::{
    BoundaryType, BoundaryVerdict, FencedLockStatus, GuardMode, StandbyState, Verdict,
    WriteBoundary,
};
use fencedlock_lab::{Lab, is_active, lease::acquired_at};
use fencedlock_test_servers::redis::{Server, wait_for_reply};
use fencedlock_testkit::eventually;
use k8s_openapi::api::core::v1::Secret;
use kube::{Api, api::PostParams};
use serde_json::{Value, json};

use crate::{drill::on_call, recover::recover, worker::start_worker};

pub fn boundary(mode: &str) -> Value {
    json!({"lockRef": {"name": "a"}, "type": "Redis", "mode": mode, "proof": {"interval": "10s"},
        "redis": {"connection": {"secretKeyRef": {"name": "redis", "key": "url"}}, "keys": ["ledger:*"],
            "exemptUsers": [{"user": "adm", "reason": "break-glass"}]}})
}

/// Declares a lock with a Redis boundary, and waits for the boundary's verdict.
async fn declare_redis_lock(
    lab: &Lab,
    server: &Server,
    mode: &str,
    verdict: BoundaryVerdict,
) -> WriteBoundary {
    declare_redis_lock_with(
        lab,
        json!({"url": server.url("fencedlock", "op")}),
        boundary(mode),
        verdict,
    )
    .await
}

async fn declare_redis_lock_with(
    lab: &Lab,
    secret: Value,
    spec: Value,
    verdict: BoundaryVerdict,
) -> WriteBoundary {
    let secret = json!({"metadata": {"name": "redis"}, "stringData": secret});
    let secrets = Api::<Secret>::namespaced(lab.admin.clone(), &lab.namespace);
    secrets
        .create(
            &PostParams::default(),
            &serde_json::from_value(secret).unwrap(),
        )
        .await
        .unwrap();
    lab.bind_secrets().await;
    lab.declare_boundary("redis", spec).await;
    let lock = json!({
        "class": "CorrectnessCritical",
        "purpose": "p",
        "coordinator": {"lease": {"name": "a"}},
        "writeBoundaries": ["redis"],
    });
    lab.declare_spec("a", lock).await;
    let has_verdict =
        |b: Option<&WriteBoundary>| b.and_then(|b| b.status.as_ref()?.verdict) == Some(verdict);
    lab.until_boundary("redis", &format!("{verdict:?}"), has_verdict)
        .await
}

/// Whether the status lists a Redis boundary in mode Enforce.
pub fn is_enforced_at_redis(status: &FencedLockStatus) -> bool {
    status.boundaries.iter().any(|boundary| {
        (boundary.type_, boundary.mode) == (Some(BoundaryType::Redis), Some(GuardMode::Enforce))
    })
}

/// The operator cannot log in to this replica, so it may admit a former owner if it is promoted.
#[tokio::test(flavor = "multi_thread")]
async fn a_lost_replica_is_remembered_until_it_is_forgotten() {
    let (lab, server) = (Lab::new().await, Server::new());
    let operator = lab.operator_with_short_timers().await;
    declare_redis_lock(&lab, &server, "Enforce", BoundaryVerdict::Proven).await;
    let until_standby = async |state| {
        let has_state = |boundary: Option<&WriteBoundary>| {
            let known =
                boundary.and_then(|boundary| boundary.status.as_ref()?.replication.as_ref());
            known.is_some_and(|known| known.standbys.iter().any(|standby| standby.state == state))
        };
        lab.until_boundary("redis", &format!("a standby that is {state:?}"), has_state)
            .await;
    };

    let mut replica = server.replica(&["aclfile {dir}/users.acl"]);
    replica.query("ACL SETUSER fencedlock off").await;
    replica.query("CLIENT KILL USER fencedlock").await;
    until_standby(StandbyState::AtRisk).await;

    // It disconnects while no operator runs.
    operator.stop().await;
    replica.kill();
    wait_for_reply(&server, "INFO replication", "connected_slaves:0").await;
    let _operator = lab.operator_with_short_timers().await;
    lab.until("a", "LimitNotAccepted", |status| {
        status.reason.as_deref() == Some("LimitNotAccepted")
    })
    .await;

    eventually("the replica to be forgotten", async || {
        let output = lab.fencedlock(&["forget-standby", "a"]);
        output
            .contains("write boundary \"redis\": forgot standby")
            .then_some(())
            .ok_or(output)
    })
    .await;
    assert!(
        lab.fencedlock(&["forget-standby", "a"])
            .contains("no standby is missing")
    );
}

/// A worker's `fencedlock run` stalls, so its Lease expires while its command keeps writing.
#[tokio::test(flavor = "multi_thread")]
async fn an_unmodified_program_is_refused_as_soon_as_another_owner_begins() {
    let lab = Lab::new().await;
    let server = Server::new();
    let _operator = lab.operator_with_defaults().await;
    declare_redis_lock(&lab, &server, "Enforce", BoundaryVerdict::Proven).await;
    lab.until("a", "its boundary", is_enforced_at_redis).await;

    let url = format!("redis://app:unused@127.0.0.1:{}/0", server.port);
    let script = "redis-cli -e -u \"$REDIS_URL\" --no-auth-warning set ledger:x $0 && \
        echo \"$FENCEDLOCK_REDIS_USERNAME\"
        while redis-cli -e -u \"$REDIS_URL\" --no-auth-warning set ledger:x $0 > /dev/null 2>&1; do :; \
        done; echo refused; exec sleep 1000";
    let start = |name: &str| {
        start_worker(
            &lab,
            name,
            &[],
            &script.replace("$0", name),
            &[("REDIS_URL", &url)],
        )
    };
    let mut first = start("worker-a");
    assert_eq!(
        (first.line().as_str(), first.line()),
        ("OK", format!("fl.{}.a.1", lab.namespace))
    );
    let lock = lab
        .until("a", "Enforced", |s| s.verdict == Some(Verdict::Enforced))
        .await;
    let holder = lock.status.unwrap().grant.unwrap().holder;
    assert!(
        holder.as_str().starts_with("worker-a_") && holder.as_str().len() == "worker-a_".len() + 64,
        "{holder:?}"
    );

    first.signal("STOP");
    lab.lease("a").expire().await;
    let mut second = start("worker-b");
    assert_eq!(
        (second.line().as_str(), second.line()),
        ("OK", format!("fl.{}.a.2", lab.namespace))
    );
    assert_eq!(first.line(), "refused");
    assert_eq!(server.query("GET ledger:x").await, "worker-b");
    // On resuming, `fencedlock run` terminates its command.
    first.signal("CONT");
    assert_eq!(first.code(), 123);

    // The on-call user locks out all earlier owners.
    let (code, printed) = recover(&lab, &["--yes"]);
    assert!(
        code == 0 && printed.contains("yes, proven"),
        "{code} {printed}"
    );
    assert_eq!(
        (
            second.code(),
            server.query("ACL USERS").await.contains("fl.")
        ),
        (123, false)
    );
}

#[tokio::test]
async fn a_successor_without_a_password_hash_still_locks_out_the_former_owner() {
    let lab = Lab::new().await;
    let server = Server::new();
    let _operator = lab.operator_with_defaults().await;
    declare_redis_lock(&lab, &server, "Enforce", BoundaryVerdict::Proven).await;
    let former = format!("x_{}", "a".repeat(64));
    lab.lease("a").put(Some(&former), Some(0), None).await;
    lab.until_active("a", 1, &former).await;
    let user = format!("fl.{}.a.1", lab.namespace);
    let has_user = async || server.query("ACL USERS").await.contains(&user);
    assert!(has_user().await);

    lab.lease("a").put(Some("y"), Some(1), None).await;
    eventually("the former owner's user to be removed", async || {
        !has_user().await
    })
    .await;
    let failed = lab
        .until_condition("a", "EpochActive", "False", "ActivationFailed")
        .await;
    assert!(
        failed.message.contains("has no password hash"),
        "{}",
        failed.message
    );
}

/// The first proof reports the bypasses without affecting clients.
#[tokio::test(flavor = "multi_thread")]
async fn unrestricted_server_is_reported() {
    let lab = Lab::new().await;
    let server = Server::new();
    server.query("ACL SETUSER default ~* +@all").await;
    let _operator = lab.operator_with_defaults().await;
    let declared = declare_redis_lock(&lab, &server, "Observe", BoundaryVerdict::Unproven).await;
    let reports_default_user = |b: Option<&WriteBoundary>| {
        let observed = b.and_then(|b| b.status.as_ref()?.observed.as_ref()?.last.as_ref());
        observed.is_some_and(|last| last.contains("user \"default\""))
    };
    lab.until_boundary(
        "redis",
        "the user that Enforce would refuse",
        reports_default_user,
    )
    .await;
    assert_eq!(
        declared.spec.mode,
        Some(fencedlock_core::api::GuardMode::Observe)
    );
    lab.lease("a")
        .put(Some("unprepared"), Some(0), acquired_at(0))
        .await;
    lab.until("a", "its owner", |s| is_active(s, 1, "unprepared"))
        .await;
    lab.boundaries()
        .patch(
            "redis",
            &kube::api::PatchParams::default(),
            &kube::api::Patch::Merge(json!({"spec": {"mode": "Enforce"}})),
        )
        .await
        .unwrap();
    let is_violated = |b: Option<&WriteBoundary>| {
        b.and_then(|b| b.status.as_ref()?.verdict) == Some(BoundaryVerdict::Violated)
    };
    lab.until_boundary("redis", "Violated", is_violated).await;
}

/// The proof interval is the default, so only the poll can notice each change in time.
#[tokio::test(flavor = "multi_thread")]
async fn the_verdict_follows_the_users_of_a_server_with_mutual_tls() {
    let lab = Lab::new().await;
    let mut server = Server::new();
    let url = format!("rediss://fencedlock:op@127.0.0.1:{}", server.enable_tls());
    let [certificate, key] =
        ["cert.pem", "key.pem"].map(|file| std::fs::read_to_string(server.dir.join(file)).unwrap());
    let mut spec = boundary("Enforce");
    spec.as_object_mut().unwrap().remove("proof");
    spec["redis"]["exemptUsers"]
        .as_array_mut()
        .unwrap()
        .push(json!({"user": "default", "reason": "shared"}));
    let _operator = lab.operator_with_defaults().await;
    declare_redis_lock_with(
        &lab,
        json!({"url": url, "ca.crt": certificate, "tls.crt": certificate, "tls.key": key}),
        spec,
        BoundaryVerdict::Proven,
    )
    .await;
    let until_reason = async |reason: &str| {
        let has_reason = |b: Option<&WriteBoundary>| {
            b.and_then(|b| b.status.as_ref()?.reason.as_deref()) == Some(reason)
        };
        lab.until_boundary("redis", reason, has_reason)
            .await
            .status
            .unwrap()
    };

    server.query("ACL SETUSER default >shared ~* +@all").await;
    assert_eq!(
        until_reason("LimitNotAccepted").await.verdict,
        Some(BoundaryVerdict::Unproven)
    );

    server.kill();
    std::fs::write(server.dir.join("users.acl"), "").unwrap();
    server.restart();
    assert_eq!(until_reason("Inconclusive").await.proof, None);
}

mod extended {
    use super::*;

    /// The worker knows nothing of fencing, and would pay twice without the guard.
    #[tokio::test(flavor = "multi_thread")]
    async fn a_real_worker_passes_its_drill() {
        let lab = Lab::new().await;
        let server = Server::new();
        let _operator = lab.operator_with_defaults().await;
        declare_redis_lock(&lab, &server, "Enforce", BoundaryVerdict::Proven).await;
        lab.until("a", "its boundary", is_enforced_at_redis).await;

        let redis = r#"redis-cli -e -u "$REDIS_URL" --no-auth-warning"#;
        let worker = format!(
            r#"paid=$({redis} get ledger:x) && {{ [ -n "$paid" ] || {redis} incr ledger:x; }}"#
        );
        let check = format!(
            r#"test "$(redis-cli --no-auth-warning -u {} get ledger:x)" = 1"#,
            server.url("adm", "adm")
        );
        let output = std::process::Command::new(env!("CARGO_BIN_EXE_fencedlock"))
            .args([
                "drill",
                "a",
                "--namespace",
                &lab.namespace,
                "--real",
                "--via=REDIS_URL",
                "--fixed-input",
            ])
            .args([
                "--reset",
                &format!("{redis} del ledger:x"),
                "--check",
                &check,
                "--",
                "sh",
                "-c",
                &worker,
            ])
            .env("KUBECONFIG", on_call(&lab))
            .env("REDIS_URL", format!("redis://127.0.0.1:{}", server.port))
            .output()
            .unwrap();

        assert!(
            output.status.success(),
            "{}",
            String::from_utf8_lossy(&output.stdout)
        );
    }
}
