//! Failover tests. A new primary admits the owner only after its grant is activated there, and never admits a
//! former owner.

use fencedlock_core::api::{GuardMode::Enforce, LimitName};
use fencedlock_redis::Template;
use fencedlock_store::{Activation, Backend, Change};
use fencedlock_test_servers::{
    BackendExt, FindingsExt,
    redis::{
        Server, activate, boundary_at, connect, connect_as_owner, examine, is_proven, password,
        reply_to, wait_for_reply,
    },
};
use fencedlock_testkit::{TIMEOUT, eventually};

/// A former primary that still knows a former owner is a replica now, and is promoted.
#[tokio::test]
async fn a_server_that_is_promoted_knows_no_former_owner() {
    for sweeps in [true, false] {
        let primary = Server::new();
        let source = format!("replicaof 127.0.0.1 {}", primary.port);
        let acl = "aclfile {dir}/users.acl";
        let mut replica = Server::start(&[acl, &source, "masteruser adm", "masterauth adm"]);
        let boundary = primary.boundary(Enforce).with_template(Template {
            sweeps,
            ..Template::HONEST
        });
        wait_for_reply(&primary, "INFO replication", "state=online").await;
        let old = password("a").identity("");
        replica
            .query(&format!(
                "ACL SETUSER fl.team.ledger.41 on #{} ~ledger:* +@all",
                &old[1..]
            ))
            .await;
        activate(&boundary, 42, "b").await;
        if sweeps {
            assert!(is_proven(&examine(&boundary, 42, "b").await));
        }
        replica.query("REPLICAOF NO ONE").await;
        let late = replica.write(&password("a"), 41).await;
        assert_eq!(late == "OK", !sweeps, "{late}");
        assert_eq!(
            replica.write(&password("b"), 42).await,
            "WRONGPASS",
            "the owner is not activated there yet"
        );
        // An unreachable node may return with any former owner's user.
        replica.kill();
        let limits = examine(&boundary, 42, "b").await.limits();
        assert!(
            limits.is_empty() || limits[0].limit_name().unwrap() == LimitName::FailoverMayForget,
            "{limits:?}"
        );
    }
}

/// Replication is always asynchronous, so the lockout must not depend on it.
#[tokio::test]
async fn a_promoted_replica_that_missed_a_takeover_admits_no_former_owner() {
    let mut primary = Server::new();
    let replica = primary.replica(&["aclfile {dir}/users.acl"]);
    let boundary = primary.boundary(Enforce);
    activate(&boundary, 41, "a").await;
    wait_for_reply(&replica, "GET fencedlock:{team/ledger}", "41 ").await;
    replica.query("REPLICAOF NO ONE").await;
    activate(&boundary, 42, "b").await;
    primary.kill();
    assert!(
        replica
            .query("GET fencedlock:{team/ledger}")
            .await
            .starts_with("41 ")
    );
    assert_eq!(replica.write(&password("a"), 41).await, "WRONGPASS");
}

/// Sentinel promotes a replica. The operator is notified immediately, and readmits the owner.
#[tokio::test]
async fn owner_continues_after_a_sentinel_failover() {
    let mut primary = Server::start(&[
        "aclfile {dir}/users.acl",
        "masteruser adm",
        "masterauth adm",
    ]);
    let source = format!("replicaof 127.0.0.1 {}", primary.port);
    let replica = Server::start(&[
        "aclfile {dir}/users.acl",
        &source,
        "masteruser adm",
        "masterauth adm",
    ]);
    let sentinel = Server::sentinel(&primary);
    let boundary = boundary_at(
        &format!("redis://fencedlock:op@127.0.0.1:{}", sentinel.port),
        Some("ledger"),
        ("redis", "ledger"),
        Enforce,
    );
    let mut open = connect(&format!("redis://127.0.0.1:{}", sentinel.port))
        .await
        .unwrap();
    eventually("the Sentinel to discover the replica", async || {
        reply_to(&mut open, "SENTINEL replicas ledger")
            .await
            .contains(&replica.port.to_string())
    })
    .await;
    wait_for_reply(&replica, "INFO replication", "master_link_status:up").await;
    activate(&boundary, 41, "a").await;
    activate(&boundary, 42, "b").await;
    assert_eq!(
        (
            primary.write(&password("b"), 42).await,
            replica.write(&password("b"), 42).await
        ),
        ("OK".into(), "WRONGPASS".into())
    );

    wait_for_reply(&replica, "GET fencedlock:{team/ledger}", "42 ").await;
    let (sender, mut changes) = tokio::sync::mpsc::unbounded_channel();
    let following = tokio::spawn(
        boundary
            .follow_changes(std::sync::Arc::new(move |change| {
                sender.send(change).unwrap_or_default()
            }))
            .unwrap(),
    );
    primary.kill();
    let unfenced = async { while changes.recv().await.unwrap() != Change::Unfenced {} };
    assert!(
        tokio::time::timeout(TIMEOUT, unfenced).await.is_ok(),
        "{}",
        sentinel.log()
    );
    assert_eq!(
        boundary.observe().await.unwrap().fence.unwrap().holder,
        None
    );
    assert_eq!(activate(&boundary, 42, "b").await, Activation::Activated);
    assert_eq!(
        (
            replica.write(&password("b"), 42).await,
            replica.write(&password("a"), 41).await
        ),
        ("OK".into(), "WRONGPASS".into())
    );
    let examination = examine(&boundary, 42, "b").await;
    assert!(
        examination
            .limits()
            .iter()
            .any(|limit| limit.limit_name().unwrap() == LimitName::FailoverMayForget),
        "the old primary is down: {examination:?}"
    );
    following.abort();
}

/// A replica fails to persist a lockout, and is promoted before the failure is noticed.
#[tokio::test]
async fn promoted_server_persists_the_lockout() {
    let primary = Server::new();
    let source = format!("replicaof 127.0.0.1 {}", primary.port);
    let mut replica = Server::start(&[
        "aclfile {dir}/acl/users.acl",
        &source,
        "masteruser adm",
        "masterauth adm",
    ]);
    wait_for_reply(&primary, "INFO replication", "state=online").await;
    let old = password("a").identity("");
    replica
        .query(&format!(
            "ACL SETUSER fl.team.ledger.41 on #{} ~ledger:* +@all",
            &old[1..]
        ))
        .await;
    assert_eq!(replica.query("ACL SAVE").await, "OK");
    let [folder, moved] = ["acl", "away"].map(|name| replica.dir.join(name));
    std::fs::rename(&folder, &moved).unwrap();
    activate(&primary.boundary(Enforce), 42, "").await;
    std::fs::rename(&moved, &folder).unwrap();
    wait_for_reply(&replica, "GET fencedlock:{team/ledger}:kept", "saved").await;
    let has_former_owner = || {
        std::fs::read_to_string(folder.join("users.acl"))
            .unwrap()
            .contains("fl.team.ledger.41")
    };
    assert!(has_former_owner(), "its file still has the former owner");

    replica.query("REPLICAOF NO ONE").await;
    examine(&replica.boundary(Enforce), 42, "").await;
    assert!(!has_former_owner());
    replica.restart();
    assert_eq!(replica.write(&password("a"), 41).await, "WRONGPASS");
}

/// An owner whose user was saved continues after a restart, and the operator does not disconnect it.
#[tokio::test]
async fn an_owner_that_works_is_not_interrupted() {
    let mut primary = Server::new();
    let source = format!("replicaof 127.0.0.1 {}", primary.port);
    let _replica = Server::start(&[
        "aclfile {dir}/users.acl",
        &source,
        "masteruser adm",
        "masterauth adm",
    ]);
    let boundary = primary.boundary(Enforce);
    wait_for_reply(&primary, "INFO replication", "state=online").await;
    activate(&boundary, 41, "a").await;
    // As the activation of another lock does.
    assert_eq!(primary.query("ACL SAVE").await, "OK");
    // SAVE fails while the child process of the first synchronization runs.
    wait_for_reply(&primary, "SAVE", "OK").await;
    primary.restart();
    wait_for_reply(&primary, "INFO replication", "state=online").await;
    let mut open = connect_as_owner(&primary.url("x", "x"), &password("a"), 41)
        .await
        .unwrap();
    assert_eq!(reply_to(&mut open, "SET ledger:x 1").await, "OK");
    assert!(is_proven(&examine(&boundary, 41, "a").await));
    assert_eq!(reply_to(&mut open, "SET ledger:x 2").await, "OK");
}
