//! Disables each part of the guard to show the failure that it prevents.

use std::sync::Arc;

use fencedlock_core::api::GuardMode::Enforce;
use fencedlock_redis::Template;
use fencedlock_store::{
    Activation, StoreError,
    proof::{Outcome, Probe, ProbeFailure, outcomes},
};
use fencedlock_test_servers::{
    BackendExt, FindingsExt,
    redis::{
        Server, activate, as_owner, boundary_at, connect, examine, is_proven, password, reply_to,
        users,
    },
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
    sync::Notify,
};

const HONEST: Template = Template::HONEST;

/// The proof detects defects that let a former owner write. The audit detects those that let the current
/// owner erase all data.
#[tokio::test]
async fn a_proof_finds_each_defect() {
    for (label, template, probe) in [
        (
            "an open connection keeps writing",
            Template {
                closing: &[&["ACL", "SETUSER", "{user}", "resetpass"]],
                ..HONEST
            },
            Some(Probe::HeldOpenRefused),
        ),
        (
            "a blocked command completes",
            Template {
                closing: &[&["ACL", "DELUSER", "{user}"]],
                ..HONEST
            },
            Some(Probe::RaceRefused),
        ),
        (
            "an owner may erase all data",
            Template {
                rights: &["+@all"],
                ..HONEST
            },
            None,
        ),
    ] {
        let server = Server::new();
        // Valkey treats an unblocked client whose user was deleted as the default user.
        server.query("ACL SETUSER default ~* +@all").await;
        let boundary = server.boundary(Enforce).with_template(template);
        activate(&boundary, 7, "a").await;
        let examination = examine(&boundary, 7, "a").await;
        let failed = |(name, outcome, _): &(Probe, Outcome, _)| {
            matches!(outcome, Outcome::Failed(ProbeFailure::Accepted, _)) && Some(*name) == probe
        };
        let is_detected = probe.map_or_else(
            || {
                examination
                    .bypasses()
                    .iter()
                    .any(|bypass| bypass.message.contains("fl.team.ledger.7"))
            },
            |_| outcomes(&examination).iter().any(failed),
        );
        assert!(
            !is_proven(&examination) && is_detected,
            "{label}: {:#?}",
            outcomes(&examination)
        );
    }
}

/// The users may be saved at any time, for example by another lock's activation.
#[tokio::test]
async fn restart_restores_no_former_owner() {
    for keeps in [true, false] {
        for settings in [&["aclfile {dir}/users.acl"][..], &[]] {
            let mut server = Server::start(settings);
            if settings.is_empty() {
                // Without a file of their own, the users are in the configuration.
                let mut open = connect(&format!("redis://127.0.0.1:{}", server.port))
                    .await
                    .unwrap();
                for line in users().lines().rev() {
                    let line = line.replacen("user ", "ACL SETUSER ", 1);
                    assert_eq!(reply_to(&mut open, &line).await, "OK");
                }
            }
            let boundary = server
                .boundary(Enforce)
                .with_template(Template { keeps, ..HONEST });
            activate(&boundary, 41, "a").await;
            assert_eq!(
                server
                    .query(if settings.is_empty() {
                        "CONFIG REWRITE"
                    } else {
                        "ACL SAVE"
                    })
                    .await,
                "OK"
            );
            activate(&boundary, 42, "b").await;
            server.restart();
            let old = server.write(&password("a"), 41).await;
            assert_eq!(old == "OK", !keeps, "{settings:?} {keeps}: {old}");
            // A server without replicas also keeps its owner.
            assert_eq!(server.write(&password("b"), 42).await == "OK", keeps);
            assert!(keeps || activate(&boundary, 42, "b").await == Activation::Activated);
        }
    }
}

/// Starts a proxy for the operator that holds back the given transaction until `wake` is notified.
async fn stalling_proxy(
    to: u16,
    transaction: usize,
    is_stalled: Arc<Notify>,
    wake: Arc<Notify>,
) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    tokio::spawn(async move {
        let mut begun = 0;
        while let Ok((client, _)) = listener.accept().await {
            let (mut from, mut back) = client.into_split();
            let (mut replies, mut server) = TcpStream::connect(("127.0.0.1", to))
                .await
                .unwrap()
                .into_split();
            tokio::spawn(async move { drop(tokio::io::copy(&mut replies, &mut back).await) });
            let mut buffer = vec![0; 1 << 16];
            while let Ok(read @ 1..) = from.read(&mut buffer).await {
                if buffer[..read].windows(5).any(|word| word == b"MULTI") {
                    begun += 1;
                    if begun == transaction {
                        is_stalled.notify_one();
                        wake.notified().await;
                    }
                }
                server.write_all(&buffer[..read]).await.unwrap();
            }
        }
    });
    port
}

type StalledActivation = tokio::task::JoinHandle<Result<Activation, StoreError>>;

/// Starts an activation that stalls before a transaction, and returns it with the handle that resumes it.
async fn stalled_activation(
    server: &Server,
    transaction: usize,
    watches: bool,
    (epoch, name): (u64, &'static str),
) -> (StalledActivation, Arc<Notify>) {
    let is_stalled = Arc::new(Notify::new());
    let wake = Arc::new(Notify::new());
    let port = stalling_proxy(
        server.port,
        transaction,
        Arc::clone(&is_stalled),
        Arc::clone(&wake),
    )
    .await;
    let slow = boundary_at(
        &format!("redis://fencedlock:op@127.0.0.1:{port}"),
        None,
        ("redis", "ledger"),
        Enforce,
    );
    let slow = slow.with_template(Template { watches, ..HONEST });
    let late = tokio::spawn(async move { slow.activate_now(&as_owner(epoch, name)).await });
    is_stalled.notified().await;
    (late, wake)
}

/// One activation is about to enable its owner, while the next has already read the users and found none to
/// lock out.
#[tokio::test]
async fn owner_enabled_late_is_locked_out() {
    for watches in [true, false] {
        let server = Server::new();
        let (first, wake_first) = stalled_activation(&server, 2, watches, (42, "b")).await;
        let (second, wake_second) = stalled_activation(&server, 1, watches, (43, "c")).await;
        wake_first.notify_one();
        assert_eq!(first.await.unwrap().unwrap(), Activation::Activated);
        wake_second.notify_one();
        assert_eq!(second.await.unwrap().unwrap(), Activation::Activated);
        assert_eq!(
            (
                server.write(&password("b"), 42).await == "OK",
                server.write(&password("c"), 43).await == "OK"
            ),
            (!watches, true)
        );
    }
}

/// If a lockout could not be persisted, the next attempt persists it.
#[tokio::test]
async fn failed_save_is_retried() {
    let mut server = Server::start(&["aclfile {dir}/acl/users.acl"]);
    let boundary = server.boundary(Enforce);
    activate(&boundary, 41, "a").await;
    let [folder, moved] = ["acl", "away"].map(|name| server.dir.join(name));
    std::fs::rename(&folder, &moved).unwrap();
    let error = boundary
        .activate_now(&as_owner(42, ""))
        .await
        .unwrap_err()
        .to_string();
    assert!(
        error.contains("a restart could bring a former owner back"),
        "{error}"
    );
    std::fs::rename(&moved, &folder).unwrap();
    assert_eq!(activate(&boundary, 42, "").await, Activation::Activated);
    server.restart();
    assert_eq!(server.write(&password("a"), 41).await, "WRONGPASS");
}

/// A runaway owner fills the memory. It is locked out, and the next owner is admitted once memory is free.
#[tokio::test]
async fn out_of_memory_server_still_locks_out_the_former_owner() {
    let server = Server::new();
    let boundary = server.boundary(Enforce);
    activate(&boundary, 41, "a").await;
    assert_eq!(server.query("CONFIG SET maxmemory 1").await, "OK");
    let error = boundary
        .activate_now(&as_owner(42, "b"))
        .await
        .unwrap_err()
        .to_string();
    assert!(error.contains("memory"), "{error}");
    assert_eq!(server.write(&password("a"), 41).await, "WRONGPASS");
    server.query("CONFIG SET maxmemory 0").await;
    assert_eq!(activate(&boundary, 42, "b").await, Activation::Activated);
    assert_eq!(server.write(&password("b"), 42).await, "OK");
}

/// One replica of the operator is about to activate 42, and stalls; another one activates 43.
#[tokio::test]
async fn stalled_operator_enables_no_stale_owner() {
    for watches in [true, false] {
        let server = Server::new();
        let (late, wake) = stalled_activation(&server, 1, watches, (42, "b")).await;
        activate(&server.boundary(Enforce), 43, "c").await;
        wake.notify_one();
        let late = late.await.unwrap();
        assert_eq!(
            matches!(late, Ok(Activation::Superseded(_))),
            watches,
            "{late:?}"
        );
        assert_eq!(
            (
                server.write(&password("b"), 42).await == "OK",
                server.write(&password("c"), 43).await == "OK"
            ),
            (!watches, true)
        );
    }
}
