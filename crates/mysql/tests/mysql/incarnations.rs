//! A claim is valid only in the incarnation of the server that admitted it. No operator runs, unless a test calls one.

use std::{cell::Cell, sync::Arc, time::Duration};

use fencedlock_mysql::MySql;
use fencedlock_store::{Activation, Backend, ExamineRequest, MovedBy, PolledFence};
use fencedlock_test_servers::{BackendExt, mysql::*};
use fencedlock_testkit::{TIMEOUT, eventually};
use serde_json::json;
use tokio::sync::mpsc::unbounded_channel;

const TICKET: &str = "call fencedlock.ticket('team/a')";
/// For each part of an incarnation, the defect of a guard that ignores it.
const IGNORES_PROCESS: (&str, &str) = (
    "concat_ws(' ', @@hostname, @@port, (",
    "concat_ws(' ', 0 * (",
);
const IGNORES_SERVER_ID: (&str, &str) = ("i.server_id = @@global.server_id and ", "");
const IGNORES_SEAL: (&str, &str) = ("i.seal = 16777215 and ", "");

/// The ways in which a guard goes back to an earlier state.
#[derive(Clone, Copy, Debug)]
enum Loss {
    DumpInPlace,
    DumpIntoNewServer,
    ColdCopy,
    Promotion,
}

impl Loss {
    /// Saves the state of a server, lets `meanwhile` change it, and returns a server with the saved state.
    async fn around(self, mut server: Server, meanwhile: impl AsyncFnOnce(&Server)) -> Server {
        match self {
            Self::DumpInPlace | Self::DumpIntoNewServer => {
                let dump = server.dump(&COMPLETE);
                meanwhile(&server).await;
                let target = if matches!(self, Self::DumpInPlace) {
                    server
                } else {
                    Server::new()
                };
                target.load(&dump);
                target
            }
            Self::ColdCopy => {
                let copy = server.cold_copy();
                meanwhile(&server).await;
                server.restart_from(&copy);
                server
            }
            Self::Promotion => {
                meanwhile(&server).await;
                server
            }
        }
    }
}

/// A guard with triggers and checked transactions.
fn keyed(server: &Server, mode: &str) -> MySql {
    let declared = boundary(mode, json!({"transactions": {}}));
    server.backend(&declared).with_database_epochs(Some(true))
}

fn epoch(claim: &str) -> u64 {
    claim.split(['=', '@']).nth(1).unwrap().parse().unwrap()
}

fn take(ticket: &str, key: &str) -> String {
    format!("call fencedlock.take_checked('team/a', {ticket}, '{key}')")
}

/// The results of a triggered write, a checked transaction and an extension under a claim, and its state.
async fn uses(server: &Server, claim: &str) -> ([u16; 3], String) {
    let mut worker = server.claiming("worker", claim).await;
    let arguments = format!("('team/a', '{claim}')");
    let codes = [
        worker.code(INSERT).await,
        worker.begin_checked(claim).await,
        worker
            .code(&format!("rollback; call fencedlock.extend_key{arguments}"))
            .await,
    ];
    (
        codes,
        worker
            .text(&format!("call fencedlock.claim_state{arguments}"))
            .await,
    )
}

async fn assert_valid(server: &Server, claim: &str) {
    assert_eq!(
        uses(server, claim).await,
        ([OK; 3], "required".to_owned()),
        "{claim}"
    );
}

async fn assert_lost(server: &Server, claim: &str) {
    assert_eq!(
        uses(server, claim).await,
        ([NOT_OWNER; 3], "lost".to_owned()),
        "{claim}"
    );
}

#[tokio::test]
async fn no_claim_or_ticket_of_a_key_survives_a_loss() {
    for loss in [Loss::DumpInPlace, Loss::DumpIntoNewServer, Loss::ColdCopy] {
        let server = Server::new();
        prove(&keyed(&server, "Enforce")).await;
        let mut worker = server.session("worker").await;
        let former = worker.take_checked("k").await.unwrap();
        let ticket = worker.text(TICKET).await;
        assert_valid(&server, &former).await;

        let successor = async |server: &Server| {
            server
                .session("worker")
                .await
                .take_checked("k")
                .await
                .unwrap();
        };
        let server = loss.around(server, successor).await;

        assert_lost(&server, &former).await;
        let mut worker = server.session("worker").await;
        assert_eq!(
            worker.code(&take(&ticket, "k")).await,
            STALE_TICKET,
            "{loss:?}"
        );

        let polled = keyed(&server, "Enforce")
            .observe()
            .await
            .unwrap()
            .fence
            .unwrap();
        let next = worker.take_checked("other").await.unwrap();
        assert_eq!(
            [polled.epoch.get(), epoch(&next)],
            [1_000_001, 1_000_002],
            "{loss:?}"
        );
        assert_valid(&server, &next).await;
        assert_lost(&server, &former).await;
        assert_eq!(
            worker.code(&take(&ticket, "k")).await,
            STALE_TICKET,
            "{loss:?}"
        );

        // The key has no owner, although its last hold has not ended.
        assert_eq!(worker.end_hold(&former, true).await, "enforced lost");
        assert_valid(&server, &worker.hold("k").await).await;
    }
}

#[tokio::test]
async fn a_lease_admits_no_claim_after_a_loss_until_it_is_activated() {
    for loss in [Loss::DumpInPlace, Loss::DumpIntoNewServer, Loss::ColdCopy] {
        let server = Server::new();
        activate(&server.enforcing(), 1).await;
        let successor = async |server: &Server| drop(activate(&server.enforcing(), 2).await);
        let server = loss.around(server, successor).await;

        let (mut former, mut current) = (server.worker(1).await, server.worker(2).await);
        assert_eq!(
            [former.code(INSERT).await, current.code(INSERT).await],
            [DEFERRED; 2],
            "{loss:?}"
        );
        assert!(current.refusal(INSERT).await.unwrap().starts_with("40001 "));
        let fence = server.enforcing().observe().await.unwrap().fence.unwrap();
        assert_eq!((fence.epoch.get(), fence.holder), (1, None));

        assert_eq!(
            activate(&server.enforcing(), 2).await,
            Activation::Activated
        );
        assert_eq!(
            examine(&server.enforcing()).await.refused,
            Some(0),
            "{loss:?}"
        );
        assert_eq!(
            [former.code(INSERT).await, current.code(INSERT).await],
            [NOT_OWNER, OK],
            "{loss:?}"
        );
    }
}

#[tokio::test]
async fn a_guard_that_ignores_a_part_of_the_incarnation_admits_the_former_owner() {
    for (loss, (original, defect)) in [
        (Loss::DumpInPlace, IGNORES_SEAL),
        (Loss::ColdCopy, IGNORES_PROCESS),
        (Loss::Promotion, IGNORES_SERVER_ID),
    ] {
        for is_sound in [true, false] {
            let server = Server::new();
            let backend = keyed(&server, "Enforce")
                .with_defect(original, if is_sound { original } else { defect });
            drop(backend.report(&ExamineRequest::default()).await);
            // The operator's own statements have no defect, so a take binds the guard as the defect sees it.
            server.sql("update fencedlock.active_incarnations set process = 0");
            let former = server
                .session("worker")
                .await
                .take_checked("k")
                .await
                .unwrap();

            let promote = async |server: &Server| {
                if matches!(loss, Loss::Promotion) {
                    server.sql("set global server_id = 7");
                }
            };
            let server = loss.around(server, promote).await;

            let expected = if is_sound { NOT_OWNER } else { OK };
            assert_eq!(uses(&server, &former).await.0, [expected; 3], "{loss:?}");
        }
    }
}

#[tokio::test]
async fn a_promoted_replica_refuses_the_claims_that_it_has_replicated() {
    let (primary, replica) = (Server::new(), Server::new());
    replica.follow(&primary);
    replica.sql("set global read_only = 1");
    prove(&keyed(&primary, "Enforce").accepting(&["FilteredReplicas"])).await;
    let former = primary
        .session("worker")
        .await
        .take_checked("k")
        .await
        .unwrap();
    let is_replicated =
        format!("select count(*) from fencedlock.key_fences where claim = '{former}'");
    let mut admin = replica.session("admin").await;
    eventually("the take to be replicated", async || {
        admin
            .try_text(&is_replicated)
            .await
            .is_ok_and(|count| count == "1")
    })
    .await;

    let mut reader = replica.session("worker").await;
    assert_eq!(reader.begin_checked(&former).await, OK);
    reader.text("commit").await;

    replica.sql("stop replica; set global read_only = 0");
    assert_lost(&replica, &former).await;
    assert_valid(&replica, &reader.take_checked("k").await.unwrap()).await;
    assert_valid(&primary, &former).await;
}

#[tokio::test]
async fn two_lives_of_one_copy_share_no_claim_and_no_ticket() {
    let mut server = Server::new();
    prove(&keyed(&server, "Enforce")).await;
    let (dump, copy) = (server.dump(&COMPLETE), server.cold_copy());

    for is_dump in [false, true] {
        let mut lives = Vec::new();
        for _ in 0..2 {
            if is_dump {
                server.await_next_second();
                server.load(&dump);
            } else {
                server.restart_from(&copy);
            }
            let mut worker = server.session("worker").await;
            lives.push((
                worker.take_checked("k").await.unwrap(),
                worker.text(TICKET).await,
            ));
        }

        let [(former, ticket), (current, _)] = &lives[..] else {
            unreachable!()
        };
        assert_eq!(epoch(former), epoch(current));
        let mut late = server.session("worker").await;
        assert_eq!(late.code(&take(ticket, "k")).await, STALE_TICKET);
        assert_lost(&server, former).await;
        assert_valid(&server, current).await;
    }

    // The twin: with the same mask in both lives, the late take replaces the owner.
    let unmasked = keyed(&server, "Enforce").with_defect("1 << 52 | ", "1 << 52 | 0 & ");
    drop(
        unmasked
            .report(&ExamineRequest {
                repair: true,
                ..known()
            })
            .await,
    );
    let copy = server.cold_copy();
    let mut worker = server.session("worker").await;
    worker.take_checked("k").await.unwrap();
    let ticket = worker.text(TICKET).await;
    server.restart_from(&copy);
    let mut worker = server.session("worker").await;
    worker.take_checked("k").await.unwrap();
    assert_eq!(worker.code(&take(&ticket, "k")).await, OK);
}

#[tokio::test]
async fn simultaneous_first_takes_skip_once_and_wait_for_no_refused_transaction() {
    let mut server = Server::new();
    let backend = keyed(&server, "Enforce");
    prove(&backend).await;
    let former = server
        .session("worker")
        .await
        .take_checked("stalled")
        .await
        .unwrap();
    server.restart(&[]);

    let mut stalled = server.claiming("worker", &former).await;
    stalled.text("start transaction").await;
    assert_eq!(
        [
            stalled.code(INSERT).await,
            stalled.code(&enter(&former)).await
        ],
        [NOT_OWNER; 2]
    );

    // Each hold begins after the restart, and outlasts the other first takes and a proof.
    let is_done = Cell::new(false);
    let hold = async |key: u32| {
        let mut worker = server.session("worker").await;
        let claim = worker.take_checked(&key.to_string()).await.unwrap();
        while !is_done.get() {
            assert_eq!(worker.write_checked(&claim).await, OK);
        }
        epoch(&claim)
    };
    let proof = async {
        prove(&backend).await;
        is_done.set(true);
    };
    let (epochs, ()) = tokio::join!(futures::future::join_all((0..4).map(hold)), proof);
    assert!(
        epochs
            .iter()
            .all(|epoch| (1_000_002..1_001_000).contains(epoch)),
        "{epochs:?}"
    );
}

#[tokio::test]
async fn a_session_with_its_own_clock_or_a_wrong_process_starts_no_incarnation() {
    let server = Server::new();
    prove(&keyed(&server, "Enforce")).await;
    let owner = server
        .session("worker")
        .await
        .take_checked("k")
        .await
        .unwrap();

    for setting in [
        "timestamp = 1000",
        "timestamp = 2000000000, time_zone = '+05:00'",
        "@fencedlock_process = 1",
    ] {
        let mut worker = server.session("worker").await;
        worker.text(&format!("set {setting}")).await;
        assert!(
            epoch(&worker.take_checked("other").await.unwrap()) < 100,
            "{setting}"
        );
        assert_eq!(worker.write_checked(&owner).await, OK, "{setting}");
    }
}

#[tokio::test]
async fn a_restart_refuses_nothing_in_mode_observe_or_in_an_opened_guard() {
    for mode in ["Observe", "Enforce"] {
        let mut server = Server::new();
        let backend = keyed(&server, mode);
        examine(&backend).await;
        if mode == "Enforce" {
            backend.open().await.unwrap();
        }
        let mut worker = server.session("worker").await;
        let (claim, ticket) = (
            worker.take_checked("k").await.unwrap(),
            worker.text(TICKET).await,
        );
        server.restart(&[]);

        assert_valid(&server, &claim).await;
        server
            .session("worker")
            .await
            .text(&take(&ticket, "other"))
            .await;
        assert_valid(&server, &claim).await;
        if mode == "Observe" {
            assert_eq!(examine(&backend).await.refused, Some(0));
        }
    }

    let mut server = Server::new();
    activate(&server.enforcing(), 2).await;
    server.enforcing().open().await.unwrap();
    server.restart(&[]);
    assert_eq!(
        [
            server.worker(2).await.code(INSERT).await,
            server.worker(1).await.code(INSERT).await
        ],
        [OK, NOT_OWNER]
    );
}

#[tokio::test]
async fn only_the_requested_owner_is_readmitted() {
    let mut server = Server::new();
    let backend = server.enforcing();
    activate(&backend, 2).await;
    server.restart(&[]);
    let mut worker = server.worker(2).await;

    assert!(matches!(
        activate(&backend, 1).await,
        Activation::Superseded(_)
    ));
    prove(&backend).await;
    assert_eq!(worker.code(INSERT).await, DEFERRED);

    let request = ExamineRequest {
        owner: Some(owner(2)),
        moved_by: MovedBy::Operator,
        ..known()
    };
    let report = backend.report(&request).await.unwrap();
    assert!(is_proven(&report) && !report.voids_proof, "{report:#?}");
    assert_eq!(report.fence.unwrap().holder, owner(2).holder);
    assert_eq!(worker.code(INSERT).await, OK);
}

#[tokio::test]
async fn a_readmission_terminates_a_deferred_transaction_that_stays_open() {
    let mut server = Server::new();
    activate(&server.enforcing(), 2).await;
    server.restart(&[]);

    let mut stalled = server.worker(2).await;
    assert_eq!(
        stalled.code(&format!("start transaction; {INSERT}")).await,
        DEFERRED
    );
    assert_eq!(
        activate(&server.enforcing(), 2).await,
        Activation::Activated
    );
    assert_eq!(server.worker(2).await.code(INSERT).await, OK);
}

/// The load of a dump replaces the incarnation first. An activation or a take can come before it has lowered the fence.
#[tokio::test]
async fn a_fence_that_falls_after_the_readmission_admits_no_claim() {
    for (defect, expected) in [("f.epoch >= i.first_epoch", DEFERRED), ("true", OK)] {
        let server = Server::new();
        let backend = server
            .enforcing()
            .with_defect("f.epoch >= i.first_epoch", defect);
        activate(&backend, 1).await;
        let [incarnations, fences] =
            ["active_incarnations", "fences"].map(|table| server.dump(&["fencedlock", table]));
        activate(&backend, 2).await;

        server.load(&[b"use fencedlock;\n", &incarnations[..]].concat());
        activate(&backend, 2).await;
        server.load(&[b"use fencedlock;\n", &fences[..]].concat());
        assert_eq!(server.worker(1).await.code(INSERT).await, expected);
    }
}

#[tokio::test]
async fn a_poll_follows_a_restart_at_once_and_reports_the_fence() {
    let mut server = Server::new();
    let backend = server.enforcing().with_poll_period(Duration::from_hours(1));
    activate(&backend, 2).await;

    let (results, mut polls) = unbounded_channel();
    let on_poll = Arc::new(move |result| _ = results.send(result));
    let task = tokio::spawn(backend.follow(Arc::new(drop), on_poll).unwrap());
    let mut until_poll = async |awaits_activation| {
        let expected = Some(PolledFence {
            epoch: 2,
            awaits_activation,
        });
        let wait = async { while polls.recv().await.unwrap().ok() != Some(expected) {} };
        tokio::time::timeout(TIMEOUT, wait).await.unwrap();
    };

    until_poll(false).await;
    until_poll(false).await;
    server.restart(&[]);
    until_poll(true).await;
    task.abort();
}
