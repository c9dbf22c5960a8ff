//! Tests of the guard: admission, proof results and mode Observe.

use std::process::Command;

use fencedlock_core::{
    api::{
        GuardMode::{Enforce, Observe},
        LimitName, RedisBoundary,
    },
    epoch::Holder,
};
use fencedlock_redis::{Redis, RedisBoundaryRef};
use fencedlock_store::{Activation, Backend, ConnectionSource, ExamineRequest, Owner};
use fencedlock_test_servers::{
    BackendExt, FindingsExt,
    redis::{
        Server, activate, as_owner, boundary_at, connect, connect_as_owner, examine, is_proven,
        password, reply_to,
    },
};
use fencedlock_testkit::{TIMEOUT, program};

/// Only the owner can write, even if former owners keep their connections. A revocation refuses the owner
/// too.
#[tokio::test]
async fn only_the_owner_writes() {
    let server = Server::new();
    let boundary = server.boundary(Enforce);
    assert_eq!(activate(&boundary, 41, "a").await, Activation::Activated);
    let mut old = connect_as_owner(&server.url("x", "x"), &password("a"), 41)
        .await
        .unwrap();
    assert_eq!(reply_to(&mut old, "SET ledger:x 41").await, "OK");
    assert_eq!(reply_to(&mut old, "SET other:x 41").await, "NOPERM");
    assert_eq!(activate(&boundary, 42, "b").await, Activation::Activated);
    assert_eq!(reply_to(&mut old, "SET ledger:x late").await, "gone");
    for (holder, epoch) in [("a", 41), ("a", 42), ("b", 41)] {
        assert_eq!(
            server.write(&password(holder), epoch).await,
            "WRONGPASS",
            "{holder} {epoch}"
        );
    }
    assert_eq!(server.write(&password("b"), 42).await, "OK");
    assert_eq!(activate(&boundary, 42, "b").await, Activation::Unchanged);
    assert!(
        matches!(activate(&boundary, 41, "a").await, Activation::Superseded(fence) if fence.epoch.get() == 42)
    );
    assert!(matches!(
        activate(&boundary, 42, "c").await,
        Activation::Superseded(_)
    ));
    assert_eq!(
        boundary.observe().await.unwrap().fence.unwrap().epoch.get(),
        42
    );
    assert_eq!(activate(&boundary, 43, "").await, Activation::Activated);
    assert_eq!(
        (
            server.write(&password("b"), 42).await,
            server.query("GET ledger:x").await
        ),
        ("WRONGPASS".into(), "42".into())
    );
}

/// Every probe passes, the canary is cleaned up, and each bypass is reported with its user.
#[tokio::test]
async fn proof_is_complete_and_a_bypass_voids_it() {
    let server = Server::new();
    let boundary = server.boundary(Enforce);
    activate(&boundary, 7, "a").await;
    assert_eq!(server.write(&password("late"), 7).await, "WRONGPASS");
    let examination = examine(&boundary, 7, "a").await;
    assert!(is_proven(&examination), "{examination:#?}");
    assert!(
        examination.refused == Some(1)
            && examination
                .last_refused
                .unwrap()
                .starts_with("user fl.team.ledger.7 from 127.0.0.1:")
    );
    assert_eq!(
        (
            server.query("ACL USERS").await.matches("canary").count(),
            server.query("EXISTS fencedlock:{team/ledger}:canary").await
        ),
        (0, "0".into())
    );

    for (rules, is_bypass, expected) in [
        ("~report:* +@write -@dangerous", false, ""),
        ("%R~ledger:* +@read", false, ""),
        ("off ~* +@all", false, ""),
        (
            "~ledger:2026:* +hset",
            true,
            "write keys that match ledger:2026:*",
        ),
        (
            "~queue:* +get (~led*  +append)",
            true,
            "write keys that match led*",
        ),
        (
            "~report:* +@all",
            true,
            "run FLUSHALL, FLUSHDB, SWAPDB, … (",
        ),
    ] {
        let words: Vec<_> = if let Some((before, selector)) = rules.split_once(" (") {
            before
                .split(' ')
                .map(str::to_owned)
                .chain([format!("({selector}")])
                .collect()
        } else {
            rules.split(' ').map(str::to_owned).collect()
        };
        let mut admin = server.admin().await;
        let on = if rules.starts_with("off") {
            "off"
        } else {
            "on"
        };
        redis::cmd("ACL")
            .arg(&["SETUSER", "other", "reset", on, ">p"])
            .arg(words)
            .exec_async(&mut admin)
            .await
            .unwrap();
        let examination = examine(&boundary, 7, "a").await;
        let message = examination
            .bypasses()
            .first()
            .map(|bypass| bypass.message.clone())
            .unwrap_or_default();
        assert!(
            examination.bypasses().len() == usize::from(is_bypass) && message.contains(expected),
            "{rules}: {:?}",
            examination.bypasses()
        );
        assert_eq!(is_proven(&examination), !is_bypass, "{rules}");
    }
    server.query("ACL DELUSER other").await;
    server.query("ACL SETUSER default nopass ~* +@all").await;
    let examination = examine(&boundary, 7, "a").await;
    assert!(
        examination.bypasses()[0].is_writer_bypass()
            && examination.bypasses()[0]
                .message
                .contains("every former owner"),
        "{:?}",
        examination.bypasses()
    );
}

/// The operator reports external changes to the users, and repairs them.
#[tokio::test]
async fn altered_users_are_reported_and_repaired() {
    let server = Server::new();
    let boundary = server.boundary(Enforce);
    activate(&boundary, 7, "a").await;
    for (change, expected) in [
        (
            "ACL SETUSER fl.team.ledger.6 on nopass ~ledger:* +@all",
            "of a former owner exists again",
        ),
        (
            "ACL SETUSER fl.team.ledger.7 nopass",
            "the password or the keys",
        ),
        (
            "ACL SETUSER fl.team.ledger.7 ~other:*",
            "the password or the keys",
        ),
    ] {
        server.query(change).await;
        let examination = examine(&boundary, 7, "a").await;
        let message = examination.guard_altered().unwrap_or_default();
        assert!(
            message.contains(expected) && !is_proven(&examination),
            "{change}: {message}"
        );
        let request = ExamineRequest {
            repair: true,
            is_activated: true,
            owner: Some(as_owner(7, "a")),
            ..ExamineRequest::default()
        };
        let examination = boundary.examine_now(&request).await.unwrap();
        assert!(is_proven(&examination), "{change}: {examination:#?}");
        assert_eq!(server.write(&password("a"), 7).await, "OK");
    }
    // Server versions format permissions differently, so they are reapplied before a difference is reported.
    server.query("ACL SETUSER fl.team.ledger.7 -set").await;
    assert!(is_proven(&examine(&boundary, 7, "a").await));
    assert_eq!(server.write(&password("a"), 7).await, "OK");
}

/// Mode Observe only reports the users that mode Enforce would refuse. Enforcing the same grant then locks
/// out former owners.
#[tokio::test]
async fn observe_mode_refuses_no_writer() {
    let server = Server::new();
    server.query("ACL SETUSER default ~* +@all").await;
    let boundary = server.boundary(Observe);
    activate(&boundary, 7, "a").await;
    activate(&boundary, 8, "b").await;
    assert_eq!(
        (
            server.write(&password("a"), 7).await,
            server.write(&password("b"), 8).await
        ),
        ("OK".into(), "OK".into())
    );
    let examination = examine(&boundary, 8, "b").await;
    assert!(
        examination
            .last_refused
            .as_ref()
            .is_some_and(|last| last.contains("\"default\""))
            && examination.answers.is_none(),
        "{examination:?}"
    );
    // An owner without a password hash continues under its existing login.
    let unprepared = Owner {
        holder: Holder::new("pod").ok(),
        ..as_owner(9, "")
    };
    assert_eq!(
        boundary.activate_now(&unprepared).await.unwrap(),
        Activation::Activated
    );
    let error = server
        .boundary(Enforce)
        .activate_now(&unprepared)
        .await
        .unwrap_err();
    assert!(
        error.to_string().contains("has no password hash"),
        "{error}"
    );

    activate(&boundary, 10, "b").await;
    assert_eq!(
        activate(&server.boundary(Enforce), 10, "b").await,
        Activation::Activated
    );
    assert_eq!(
        (
            server.write(&password("a"), 7).await,
            server.write(&password("b"), 10).await
        ),
        ("WRONGPASS".into(), "OK".into())
    );
}

/// The owner's connections stay open when only the key patterns change.
#[tokio::test]
async fn other_keys_do_not_disturb_the_owner() {
    let server = Server::new();
    activate(&server.boundary(Enforce), 7, "a").await;
    let mut open = connect_as_owner(&server.url("x", "x"), &password("a"), 7)
        .await
        .unwrap();
    let spec = serde_json::json!({"connection": {"secretKeyRef": {"name": "s", "key": "url"}},
        "keys": ["ledger:*", "journal:*"]});
    let spec: RedisBoundary = serde_json::from_value(spec).unwrap();
    let access = ConnectionSource::Given {
        url: server.url("fencedlock", "op"),
        authorities: None,
    };
    let boundary_ref = RedisBoundaryRef {
        namespace: "team".into(),
        boundary: "redis".into(),
        lock: "ledger".into(),
        known_for: TIMEOUT,
    };
    assert_eq!(
        activate(&Redis::new(access, boundary_ref, spec, Enforce), 7, "a").await,
        Activation::Activated
    );
    assert_eq!(reply_to(&mut open, "SET journal:x 7").await, "OK");
}

/// Two boundaries of one lock conflict, because a connection has one user. Two locks on the same keys also
/// conflict.
#[tokio::test]
async fn conflicting_boundaries_are_reported() {
    let server = Server::new();
    let boundary = server.boundary(Enforce);
    activate(&boundary, 7, "a").await;
    let second = server.named_boundary("second", "ledger", Enforce);
    let error = second.activate_now(&as_owner(7, "a")).await.unwrap_err();
    assert!(
        error
            .to_string()
            .contains("write boundary \"redis\" of the same lock"),
        "{error}"
    );
    assert!(
        examine(&second, 7, "a")
            .await
            .shared()
            .unwrap()
            .contains("\"redis\"")
    );
    activate(&server.named_boundary("third", "other", Enforce), 3, "b").await;
    assert!(
        examine(&boundary, 7, "a")
            .await
            .shared()
            .unwrap()
            .contains("fl.team.other.3")
    );
}

/// A managed service that forbids creating users is reported, and delays no grant in mode Observe.
#[tokio::test]
async fn server_without_user_management_cannot_enforce() {
    for setting in [
        "requirepass secret\nrename-command ACL \"\"",
        "user default on >secret ~* +@all -@admin",
        "user default on >secret ~* +@all -acl|setuser -config",
    ] {
        let server = Server::start(&[setting]);
        let url = format!("redis://:secret@127.0.0.1:{}", server.port);
        let boundary = |mode| boundary_at(&url, None, ("redis", "ledger"), mode);
        for mode in [Observe, Enforce] {
            let examination = examine(&boundary(mode), 7, "a").await;
            assert_eq!(
                examination
                    .limits()
                    .iter()
                    .map(|limit| limit.limit_name().unwrap())
                    .collect::<Vec<_>>(),
                [LimitName::CannotEnforce],
                "{examination:?}"
            );
            assert!(!is_proven(&examination));
        }
        assert_eq!(
            activate(&boundary(Observe), 7, "a").await,
            Activation::Activated
        );
        assert!(
            boundary(Enforce)
                .activate_now(&as_owner(7, "a"))
                .await
                .is_err()
        );
    }
}

/// Each error names what is wrong, and no password.
#[tokio::test]
async fn connection_errors_name_the_cause_but_not_the_password() {
    let server = Server::new();
    server
        .query("ACL SETUSER weak on >hunter2 ~fencedlock:* +@connection +info")
        .await;
    for (url, expected) in [
        ("hunter2".to_owned(), "is not a Redis URL"),
        (
            server.url("fencedlock", "hunter2"),
            "refuses the connection",
        ),
        (server.url("weak", "hunter2"), "fencedlock guard print"),
        ("redis://u:hunter2@127.0.0.1:1".to_owned(), "127.0.0.1:1"),
    ] {
        let error = boundary_at(&url, None, ("redis", "ledger"), Enforce)
            .activate_now(&as_owner(7, "a"))
            .await
            .unwrap_err()
            .to_string();
        assert!(
            error.contains(expected) && !error.contains("hunter2"),
            "{error}"
        );
    }
}

#[tokio::test]
async fn tls_verifies_the_server_and_sends_a_client_certificate() {
    let mut server = Server::new();
    let port = server.enable_tls();
    assert_eq!(server.query("PING").await, "PONG");
    let activate_with = async |query: &str| {
        let url = format!(
            "rediss://fencedlock:op@127.0.0.1:{port}?{}",
            query.replace('=', &format!("={}/", server.dir.display()))
        );
        boundary_at(&url, None, ("redis", "ledger"), Enforce)
            .activate_now(&as_owner(7, "a"))
            .await
    };
    assert!(
        activate_with("sslrootcert=cert.pem").await.is_err(),
        "the server requires a client certificate"
    );
    assert!(
        activate_with("sslcert=cert.pem&sslkey=key.pem")
            .await
            .is_err(),
        "the server's certificate is not trusted"
    );
    let error = activate_with("sslrootcert=cert.pem&sslcert=cert.pem&sslkey=cert.pem")
        .await
        .unwrap_err();
    assert!(error.to_string().contains("not valid PEM"), "{error}");
    assert_eq!(
        activate_with("sslrootcert=cert.pem&sslcert=cert.pem&sslkey=key.pem").await,
        Ok(Activation::Activated)
    );
    server.query("CONFIG SET tls-auth-clients no").await;
    assert_eq!(
        activate_with("sslrootcert=cert.pem").await,
        Ok(Activation::Unchanged)
    );
}

#[tokio::test]
async fn the_printed_commands_set_up_a_sentinel_that_requires_a_login() {
    let primary = Server::new();
    let mut sentinel = Server::sentinel(&primary);
    let mut admin = connect(&format!("redis://127.0.0.1:{}", sentinel.port))
        .await
        .unwrap();
    assert_eq!(
        reply_to(&mut admin, "ACL SETUSER default >secret").await,
        "OK"
    );
    let boundary = boundary_at(
        &sentinel.url("fencedlock", "op"),
        Some("ledger"),
        ("redis", "ledger"),
        Enforce,
    );
    let error = boundary
        .activate_now(&as_owner(7, "a"))
        .await
        .unwrap_err()
        .to_string();
    assert!(error.contains("+sentinel|replicas"), "{error}");

    let manifest = serde_json::json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "WriteBoundary",
        "metadata": {"name": "redis"},
        "spec": {"lockRef": {"name": "ledger"}, "type": "Redis", "mode": "Enforce",
            "redis": {"connection": {"secretKeyRef": {"name": "s", "key": "url"}},
                "sentinel": {"master": "ledger"}, "keys": ["ledger:*"]}}});
    let path = primary.dir.join("boundary.yaml");
    std::fs::write(&path, manifest.to_string()).unwrap();
    let output = Command::new(program())
        .args(["guard", "print", "--operator-role", "fencedlock"])
        .arg(path)
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    for command in String::from_utf8_lossy(&output.stdout)
        .lines()
        .filter_map(|line| line.strip_prefix("#   "))
    {
        assert_eq!(
            reply_to(&mut admin, &command.replace("PASSWORD", "op")).await,
            "OK"
        );
    }
    sentinel.restart();
    assert_eq!(activate(&boundary, 7, "a").await, Activation::Activated);
    assert!(is_proven(&examine(&boundary, 7, "a").await));
}
