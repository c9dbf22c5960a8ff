//! Proofs of a sound guard, of defective ones, and of one whose table is replaced.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

use fencedlock_store::{
    ExamineRequest,
    proof::{conclude, examination::RefusalDetail},
};
use fencedlock_test_servers::{BackendExt, FindingsExt, mysql::*};
use fencedlock_testkit::eventually;
use k8s_openapi::jiff::Timestamp;

#[tokio::test]
async fn proof_changes_no_data_and_counts_only_real_refusals() {
    let server = Server::new();
    server.sql("create table app.empty (a int not null, b int as (a + 1) stored); create table app.audit (n int) engine = MyISAM; \
        create trigger app.own before insert on app.t for each row insert into app.audit values (1)");
    // With GTIDs, MySQL rejects a statement that writes both engines.
    if !is_mariadb() {
        server.sql("alter table app.audit engine = InnoDB");
    }
    let tables = serde_json::json!({"tables": [{"schema": "app", "name": "t"}, {"schema": "app", "name": "empty"}]});
    let backend = server.backend(&boundary("Enforce", tables));
    activate(&backend, 2).await;
    let checksum = "checksum table app.t, app.empty, app.audit";
    let before = server.sql(checksum);
    let first = prove(&backend).await;
    assert_eq!(
        (limits(&first), first.refused, first.not_durable()),
        (vec![], Some(0), None)
    );

    assert_eq!(server.worker(1).await.code(INSERT).await, NOT_OWNER);
    assert_eq!(server.sql(checksum), before);
    // The owner's open transaction delays no proof.
    let mut owner = server.worker(2).await;
    owner
        .text("start transaction; update app.t set v = 'open'")
        .await;
    let second = prove(&backend).await;
    assert_eq!((second.server, second.refused), (first.server, Some(1)));
    assert_eq!(owner.code("commit").await, OK);

    // Writes without a claim are counted separately, and one in an open transaction delays no other session.
    assert_eq!(second.refusal_detail, RefusalDetail::Unclaimed(0));
    let mut unclaimed = server.session("worker").await;
    assert_eq!(
        unclaimed
            .code(&format!("start transaction; {INSERT}"))
            .await,
        NO_CLAIM
    );
    assert_eq!(server.session("worker").await.code(INSERT).await, NO_CLAIM);
    assert_eq!(server.worker(2).await.code(INSERT).await, OK);
    let third = prove(&backend).await;
    assert_eq!(
        (third.refused, third.refusal_detail),
        (Some(3), RefusalDetail::Unclaimed(2))
    );
}

#[tokio::test]
async fn each_defect_of_the_guard_fails_a_probe() {
    let server = Server::new();
    for (original, defect, probe) in [
        (" lock in share mode", "", "RaceRefused"),
        (
            "f.claim = offered",
            "coalesce(f.claim = offered, true)",
            "NobodyRefused",
        ),
        (
            "f.claim = offered",
            "f.claim like concat(substring_index(offered, '@', 1), '@%')",
            "ForeignClaimRefused",
        ),
        (
            "if(offered is null, false",
            "if(offered is null, true",
            "MissingClaimRefused",
        ),
        (
            "while problem is null",
            "while offered is null",
            "StaleRefused",
        ),
        ("f.claim = offered", "false", "CurrentAccepted"),
        // A refusal is counted first, so the probes must take that path too.
        (
            "is not null;\n    return true",
            "is not null; return false",
            "StaleRefused",
        ),
        // The canary has another lock, so only the probes of the real table find this.
        (
            "'team/a='), rest) > 0 do",
            "'team/a='), rest) > 0 do return false;",
            "StaleRefused",
        ),
    ] {
        let backend = server.enforcing().with_defect(original, defect);
        activate(&backend, 2).await;
        let report = examine(&backend).await;
        let (findings, proof) = conclude(&report, None, Some(1), Timestamp::now());
        let failure = findings
            .stale_accepted()
            .or_else(|| findings.owner_refused())
            .unwrap_or_default();
        assert!(
            proof.is_none() && failure.starts_with(probe),
            "{defect}: {failure}: {report:#?}"
        );
    }
    assert_eq!(server.sql("select v from app.t"), "first");

    // The default of newer versions changes the error of an old snapshot.
    if is_mariadb() {
        server.sql("set global innodb_snapshot_isolation = on");
    }
    for has_keys in [false, true] {
        prove(&server.enforcing().with_database_epochs(Some(has_keys))).await;
    }
}

#[tokio::test]
async fn table_swap_and_dropped_trigger_void_the_proof_until_repaired() {
    let server = Server::new();
    let backend = server.enforcing();
    activate(&backend, 2).await;
    let changes = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&changes);
    let _poll = tokio::spawn(
        backend
            .follow_changes(Arc::new(move |_| {
                _ = counter.fetch_add(1, Ordering::SeqCst)
            }))
            .unwrap(),
    );
    eventually("the first check", async || {
        changes.load(Ordering::SeqCst) == 1
    })
    .await;
    let proven = prove(&backend).await;

    server.sql(
        "create table app._t_gho like app.t; rename table app.t to app._t_del, app._t_gho to app.t",
    );
    let mut former = server.worker(1).await;
    assert_eq!(former.code(INSERT).await, OK);
    eventually("the poll to notice", async || {
        changes.load(Ordering::SeqCst) > 1
    })
    .await;
    let report = examine(&backend).await;
    assert!(
        !is_proven(&report)
            && report
                .guard_altered()
                .unwrap()
                .contains("app.t was replaced")
    );

    let repaired = backend
        .report(&ExamineRequest {
            repair: true,
            ..Default::default()
        })
        .await
        .unwrap();
    assert!(
        is_proven(&repaired) && repaired.server != proven.server,
        "{repaired:#?}"
    );
    assert_eq!(
        (former.code(INSERT).await, server.triggers().as_str()),
        (NOT_OWNER, "3")
    );

    server.drop_trigger("t", "DELETE");
    assert!(
        examine(&backend)
            .await
            .guard_altered()
            .unwrap()
            .contains("DELETE trigger")
    );
    activate(&backend, 3).await;
    assert_eq!(former.code("delete from app.t").await, NOT_OWNER);

    server.sql("drop schema fencedlock");
    let known = ExamineRequest {
        is_known: true,
        ..Default::default()
    };
    assert!(
        backend
            .report(&known)
            .await
            .unwrap()
            .guard_altered()
            .unwrap()
            .contains("is missing")
    );
    let repair = ExamineRequest {
        repair: true,
        owner: Some(owner(3)),
        ..known
    };
    backend.report(&repair).await.unwrap();
    activate(&backend, 3).await;
    assert_eq!(
        [
            former.code(INSERT).await,
            server.worker(3).await.code(INSERT).await
        ],
        [NOT_OWNER, OK]
    );
}
