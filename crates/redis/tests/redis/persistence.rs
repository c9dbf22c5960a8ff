//! Restarts and reloads: the server starts again, the present owner keeps working, and a former owner stays
//! out or is reported.

use std::fs;

use fencedlock_core::api::GuardMode::{Enforce, Observe};
use fencedlock_redis::{Redis, Template};
use fencedlock_store::{Activation, Backend, Change, ExamineError};
use fencedlock_test_servers::{
    BackendExt, FindingsExt,
    redis::{
        Follower, Server, activate, as_owner, connect, connect_as_owner, examine, is_proven,
        password, reply_to, report, users, wait_for_reply,
    },
};
use fencedlock_testkit::TIMEOUT;

fn config(server: &Server) -> String {
    fs::read_to_string(server.dir.join("redis.conf")).unwrap()
}

fn restart_with_module(server: &mut Server) {
    server.build_module();
    server.restart_with(&["{dir}/redis.conf", "--loadmodule", "{dir}/module.so"]);
}

/// Restarts with an `aclfile` that not even root can save: the name of the temporary file would be too long.
fn restart_with_read_only_aclfile(server: &mut Server, content: &str) {
    let path = server.dir.join("u".repeat(250));
    fs::write(&path, content).unwrap();
    server.restart_with(&["{dir}/redis.conf", "--aclfile", path.to_str().unwrap()]);
}

/// Some versions replay transactions with the permissions of `default`.
#[tokio::test]
async fn a_server_is_not_durable_exactly_if_a_restart_drops_its_transactions() {
    for (appendonly, default, is_safe) in [
        ("yes", "off ~* &* +@all", true),
        ("yes", "on nopass -@all +ping", false),
        ("yes", "off", false),
        ("yes", "off ~other:* +@all", false),
        ("no", "off", true),
    ] {
        let setting = format!("appendonly {appendonly}");
        let mut server =
            Server::start(&["aclfile {dir}/users.acl", &setting, "appendfsync always"]);
        server
            .query(&format!("ACL SETUSER default reset {default}"))
            .await;
        server.query("ACL SAVE").await;
        let boundary = server.boundary(Enforce);
        activate(&boundary, 7, "a").await;
        let examined = examine(&boundary, 7, "a").await;
        let mut admin = server.admin().await;
        for command in [
            "MULTI",
            "SET shop:a 1",
            "SET shop:b kept",
            "EXEC",
            "SET shop:c loaded",
            "SAVE",
        ] {
            reply_to(&mut admin, command).await;
        }
        server.restart();
        wait_for_reply(&server, "GET shop:c", "loaded").await;
        let is_kept = server.query("GET shop:b").await == "kept";
        assert!(is_kept || !is_safe, "{default}");
        assert!(is_proven(&examined), "{default}: {examined:#?}");
        let remedy = examined
            .not_durable()
            .is_some_and(|risk| risk.contains("ACL SETUSER default off ~* &* +@all"));
        assert_eq!(remedy, !is_kept, "{default}");
    }
}

/// The name and rules of the owner "a" of epoch 41.
fn first_owner() -> String {
    format!(
        "fl.team.ledger.41 on >{} ~ledger:* {}",
        password("a").as_str(),
        Template::HONEST.rights.join(" ")
    )
}

/// Leaves the server as an activation does in stored format 2.
async fn activate_as_in_format_2(server: &Server) {
    assert_eq!(
        server
            .query(&format!("ACL SETUSER {}", first_owner()))
            .await,
        "OK"
    );
    let fence = format!("41 {}", password("a").identity("a"));
    let keys = [("", fence.as_str()), (":closed", "1"), (":kept", "saved 1")]
        .map(|(key, value)| (format!("fencedlock:{{team/ledger}}{key}"), value));
    redis::cmd("MSET")
        .arg(&keys)
        .exec_async(&mut server.admin().await)
        .await
        .unwrap();
    assert_eq!(server.query("CONFIG REWRITE").await, "OK");
}

/// Lets "b" take over with epoch 42, and restarts the server.
async fn assert_durable_takeover(server: &mut Server, boundary: &Redis) {
    activate(boundary, 42, "b").await;
    assert_eq!(server.write(&password("b"), 42).await, "OK");
    let examination = examine(boundary, 42, "b").await;
    assert!(
        is_proven(&examination)
            && examination.not_durable().is_none()
            && examination.limits().is_empty(),
        "{examination:?}"
    );
    server.restart();
    assert_eq!(server.write(&password("a"), 41).await, "WRONGPASS");
}

#[tokio::test]
async fn the_operator_is_never_the_first_to_rewrite_a_configuration() {
    let mut with_module = Server::start(&[&users()]);
    restart_with_module(&mut with_module);
    for mut server in [Server::start(&["include {dir}/users.acl"]), with_module] {
        let boundary = server.boundary(Enforce);
        let before = config(&server);
        boundary.examine_now(&Default::default()).await.unwrap();
        activate(&boundary, 41, "a").await;
        assert_eq!(config(&server), before);
        assert_durable_takeover(&mut server, &boundary).await;
        assert_eq!(config(&server), before);
    }
}

#[tokio::test]
async fn an_owner_saved_by_a_released_version_does_not_return() {
    // The restart loses the statistics and the keys, so that only the users show what was saved.
    for restarts_first in [false, true] {
        let mut server = Server::start(&[&users()]);
        activate_as_in_format_2(&server).await;
        if restarts_first {
            server.restart();
        }
        assert_eq!(server.write(&password("a"), 41).await, "OK");
        let boundary = server.boundary(Enforce);
        assert_durable_takeover(&mut server, &boundary).await;
        activate(&boundary, 43, "c").await;
        server.restart();
        assert_eq!(server.write(&password("b"), 42).await, "WRONGPASS");
    }
}

#[tokio::test]
async fn a_saved_owner_that_cannot_be_removed_is_reported_until_the_clean_up() {
    for (change, cause) in [
        (None, "module \"sample\""),
        (Some("CONFIG RESETSTAT"), "cannot determine"),
        (Some("ACL SETUSER fencedlock -config|rewrite"), "failed"),
    ] {
        let mut server = Server::start(&[&users()]);
        activate_as_in_format_2(&server).await;
        match change {
            Some(command) => assert_eq!(server.query(command).await, "OK"),
            None => restart_with_module(&mut server),
        }
        let boundary = server.boundary(Enforce);
        let before = config(&server);
        assert_eq!(activate(&boundary, 42, "b").await, Activation::Activated);
        server.query("FLUSHALL").await;
        let risk = examine(&boundary, 42, "b").await.not_durable().unwrap();
        assert!(
            risk.contains(cause) && risk.contains("\"user fl.\""),
            "{risk}"
        );
        assert_eq!(config(&server), before);
        server.restart();
        assert_eq!(
            server.write(&password("a"), 41).await,
            "OK",
            "the reported risk is real"
        );

        let cleaned: Vec<_> = before
            .lines()
            .filter(|line| !line.starts_with("user fl."))
            .collect();
        fs::write(server.dir.join("redis.conf"), cleaned.join("\n")).unwrap();
        server.restart();
        assert_durable_takeover(&mut server, &boundary).await;
    }
}

#[tokio::test]
async fn a_diagnosis_finds_a_saved_owner_that_cannot_be_removed_and_changes_no_user() {
    for has_module in [false, true] {
        let mut server = Server::start(&[&users()]);
        activate_as_in_format_2(&server).await;
        if has_module {
            restart_with_module(&mut server);
        }
        let before = server.query("ACL LIST").await;
        let problems = server.boundary(Enforce).diagnose().await.unwrap();
        let is_reported = problems
            .iter()
            .any(|problem| problem.reason == "FenceNotDurable");
        assert_eq!(is_reported, has_module, "{problems:?}");
        assert_eq!(server.query("ACL LIST").await, before);
    }
}

#[tokio::test]
async fn a_saved_owner_on_a_replica_is_reported() {
    let primary = Server::new();
    let mut replica = primary.replica(&[&users(), &format!("user {}", first_owner())]);
    restart_with_module(&mut replica);
    wait_for_reply(&replica, "INFO replication", "master_link_status:up").await;
    let boundary = primary.boundary(Enforce);
    activate(&boundary, 42, "b").await;
    let examination = examine(&boundary, 42, "b").await;
    assert!(
        examination
            .not_durable()
            .as_ref()
            .is_some_and(|risk| risk.starts_with(&format!("127.0.0.1:{}", replica.port))),
        "{examination:?}"
    );
}

#[tokio::test]
async fn owners_start_with_a_read_only_aclfile_or_without_config() {
    let no_config = "rename-command CONFIG \"\"";
    let mut read_only = Server::start(&[]);
    restart_with_read_only_aclfile(&mut read_only, &users());
    assert_eq!(read_only.query("ACL SAVE").await, "ERR");
    for mut server in [
        read_only,
        Server::start(&["aclfile {dir}/users.acl", no_config]),
        Server::start(&[&users(), no_config]),
    ] {
        activate(&server.boundary(Observe), 40, "a").await;
        let boundary = server.boundary(Enforce);
        activate(&boundary, 41, "a").await;
        assert_durable_takeover(&mut server, &boundary).await;
    }
}

#[tokio::test]
async fn a_read_only_aclfile_that_contains_an_owner_is_reported() {
    let mut server = Server::start(&[]);
    restart_with_read_only_aclfile(&mut server, &format!("{}user {}\n", users(), first_owner()));
    assert!(
        examine(&server.boundary(Observe), 41, "a")
            .await
            .notes()
            .concat()
            .contains("needs ACL SAVE")
    );
    let boundary = server.boundary(Enforce);
    assert!(boundary.activate_now(&as_owner(42, "b")).await.is_err());
    assert!(
        examine(&boundary, 42, "b")
            .await
            .not_durable()
            .unwrap()
            .contains("aclfile")
    );
}

#[tokio::test]
async fn observe_reports_what_enforce_would_lack() {
    let mut server = Server::start(&[&users(), &format!("user {}", first_owner())]);
    restart_with_module(&mut server);
    let boundary = server.boundary(Observe);
    assert!(
        examine(&boundary, 41, "a")
            .await
            .notes()
            .concat()
            .contains("FenceNotDurable")
    );
    server.query("ACL SETUSER fencedlock -client|kill").await;
    let error = report(&boundary, 41, "a").await.unwrap_err().to_string();
    assert!(error.contains("client|kill"), "{error}");
}

#[tokio::test]
async fn a_restart_that_removes_the_operator_voids_the_proof() {
    let mut server = Server::start(&[]);
    server.restart_with(&["--include", "{dir}/redis.conf"]);
    let create_users = async |port| {
        let mut connection = connect(&format!("redis://127.0.0.1:{port}")).await.unwrap();
        for line in users().lines().rev() {
            assert_eq!(
                reply_to(&mut connection, &line.replacen("user", "ACL SETUSER", 1)).await,
                "OK"
            );
        }
    };
    create_users(server.port).await;
    let boundary = server.boundary(Enforce);
    let examination = examine(&boundary, 7, "a").await;
    assert!(
        is_proven(&examination)
            && examination
                .notes()
                .concat()
                .contains("a restart undoes ACL SETUSER"),
        "{examination:?}"
    );
    let mut follower = Follower::start(&boundary).await;
    server.kill();
    assert!(matches!(
        report(&boundary, 7, "a").await,
        Err(ExamineError::Inconclusive(_))
    ));
    server.restart();
    follower.wait_for(Change::Guard).await;
    assert!(matches!(
        report(&boundary, 7, "a").await,
        Err(ExamineError::VoidsProof(_))
    ));
    create_users(server.port).await;
    follower.wait_for(Change::Guard).await;
}

#[tokio::test]
async fn a_changed_user_triggers_an_examination() {
    let server = Server::new();
    let boundary = server.boundary(Enforce);
    activate(&boundary, 42, "b").await;
    let mut follower = Follower::start(&boundary).await;
    for change in [first_owner().as_str(), "fencedlock resetpass >changed"] {
        server.query(&format!("ACL SETUSER {change}")).await;
        follower.wait_for(Change::Guard).await;
        assert!(
            !report(&boundary, 42, "b")
                .await
                .is_ok_and(|report| is_proven(&report))
        );
    }
}

#[tokio::test]
async fn a_bypass_that_was_absent_only_between_two_polls_triggers_an_examination() {
    let server = Server::new();
    let boundary = server.boundary(Enforce);
    activate(&boundary, 42, "b").await;
    let create_bypass = "ACL SETUSER other reset on >p ~* +@all";
    server.query(create_bypass).await;
    let (sender, mut changes) = tokio::sync::mpsc::unbounded_channel();
    let mut poller = boundary
        .follow_changes(std::sync::Arc::new(move |change| {
            sender.send(change).unwrap()
        }))
        .unwrap();
    // The boundary compares snapshots only within this closure.
    let mut next_change = async || {
        tokio::select! {
            () = &mut poller => unreachable!(),
            change = tokio::time::timeout(TIMEOUT, changes.recv()) => change,
        }
    };
    assert_eq!(next_change().await, Ok(Some(Change::Guard)));
    server.query("ACL DELUSER other").await;
    assert!(is_proven(&examine(&boundary, 42, "b").await));
    server.query(create_bypass).await;
    assert_eq!(next_change().await, Ok(Some(Change::Guard)));
}

#[tokio::test]
async fn a_lost_fence_is_restored_without_disconnecting_the_owner() {
    let primary = Server::start(&["aclfile {dir}/users.acl", "maxmemory-policy allkeys-lru"]);
    let _replica = primary.replica(&["aclfile {dir}/users.acl"]);
    wait_for_reply(&primary, "INFO replication", "state=online").await;
    let boundary = primary.boundary(Enforce);
    activate(&boundary, 7, "a").await;
    let mut connection = connect_as_owner(&primary.url("x", "x"), &password("a"), 7)
        .await
        .unwrap();
    for loss in ["DEL fencedlock:{team/ledger}", "FLUSHALL"] {
        primary.query(loss).await;
        Follower::start(&boundary)
            .await
            .wait_for(Change::Unfenced)
            .await;
        assert_eq!(activate(&boundary, 7, "a").await, Activation::Activated);
        assert_eq!(
            reply_to(&mut connection, "SET ledger:x 7").await,
            "OK",
            "{loss}"
        );
    }
    let examination = examine(&boundary, 7, "a").await;
    assert!(
        is_proven(&examination) && examination.notes().concat().contains("allkeys-lru"),
        "{examination:?}"
    );
}

#[tokio::test]
async fn the_owner_is_readmitted_after_each_acl_load() {
    let mut server = Server::start(&[]);
    restart_with_read_only_aclfile(&mut server, &users());
    let boundary = server.boundary(Enforce);
    activate(&boundary, 41, "a").await;
    let mut follower = Follower::start(&boundary).await;
    for _ in 0..2 {
        server.query("ACL LOAD").await;
        assert_eq!(server.write(&password("a"), 41).await, "WRONGPASS");
        follower.wait_for(Change::Unfenced).await;
        activate(&boundary, 41, "a").await;
        assert_eq!(server.write(&password("a"), 41).await, "OK");
    }
    assert_durable_takeover(&mut server, &boundary).await;
}
