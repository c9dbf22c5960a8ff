//! What the operator proves and reports about a guard with checked transactions.

use fencedlock_store::{
    ExamineRequest,
    proof::{Outcome, Probe},
};
use fencedlock_test_servers::{BackendExt, FindingsExt, follower::Follower, mysql::*};
use serde_json::json;

fn repair() -> ExamineRequest {
    ExamineRequest {
        repair: true,
        ..known()
    }
}

#[tokio::test]
async fn the_guard_is_proven_without_a_privilege_on_the_applications_objects() {
    let server = Server::with_options(&["--log-bin-trust-function-creators=0"]);
    server.sql(
        "drop user fencedlock; drop role fencedlock_guard; create user fencedlock identified by 'fencedlock'",
    );
    server.sql(&print(&checked("Enforce"), &["--database-epochs"]));
    let grants = server.sql("show grants for fencedlock; show grants for fencedlock_guard");
    assert!(
        ["`app`", "REFERENCES"]
            .iter()
            .all(|privilege| !grants.contains(privilege)),
        "{grants}"
    );
    assert_eq!(server.sql_as("fencedlock", "show databases like 'app'"), "");

    let backend = server.checking("Enforce").with_poll_period(POLL_PERIOD);
    let mut follower = Follower::new(&backend);
    let report = prove(&backend).await;
    assert_eq!(
        limits(&report),
        [
            "UnclaimedWritesPass",
            "NoClaimSeen",
            "TicketOrderNotChecked"
        ]
    );
    assert_eq!(
        (report.refused, report.last_claim_at, report.notes()),
        (Some(0), None, Vec::new())
    );
    let missing_claim = report
        .answers
        .as_ref()
        .unwrap()
        .of(Probe::MissingClaimRefused);
    assert!(
        matches!(missing_claim, Some(Outcome::NotApplicable(_))),
        "{missing_claim:?}"
    );
    assert_eq!(
        server
            .sql("select count(*) from information_schema.triggers where trigger_schema <> 'sys'"),
        "0"
    );
    follower.has_changed().await;
    assert!(!follower.has_changed().await);

    let mut worker = server.session("worker").await;
    let (former, _) = (
        worker.take_checked("k").await.unwrap(),
        worker.take_checked("k").await.unwrap(),
    );
    assert!(follower.has_changed().await);
    for _ in 0..3 {
        assert_eq!(worker.write_checked(&former).await, NOT_OWNER);
    }
    // A library asks in this way whether fencing may be switched off.
    assert_eq!(
        worker
            .write_checked("team/a=0@0-0000000000000000-checked")
            .await,
        NOT_OWNER
    );
    let report = prove(&backend).await;
    assert_eq!(
        limits(&report),
        ["UnclaimedWritesPass", "TicketOrderNotChecked"]
    );
    assert!(
        report.refused == Some(3) && report.last_claim_at.is_some(),
        "{report:#?}"
    );

    // A former writer's take is no evidence.
    let other_writer = boundary(
        "Enforce",
        json!({"tables": null, "transactions": {}, "writerUsers": ["web"]}),
    );
    let backend = server
        .backend(&other_writer)
        .with_database_epochs(Some(true));
    server.sql("grant execute on procedure fencedlock.take_checked to web");
    assert!(
        backend
            .report(&known())
            .await
            .unwrap_err()
            .to_string()
            .contains("may not take keys")
    );
    server.sql("grant execute on procedure fencedlock.enter to web");
    assert!(limits(&prove(&backend).await).contains(&"NoClaimSeen".to_owned()));
}

#[tokio::test]
async fn the_proof_finds_each_defect() {
    let server = Server::new();
    for (original, defect) in [
        ("if checked and true", "if false"),
        ("if(checked, '-checked', '')", "''"),
        ("ticket < ", "-1 > "),
        ("needs_free_key = true", "needs_free_key = false"),
        (
            "if is_waiting_lock or pairs",
            "set ticket = greatest(ticket, 2); if is_waiting_lock or pairs",
        ),
        // Only the first claim.
        (
            "rest = substring(rest, locate(concat('-checked', x'0a'), rest) + 9)",
            "rest = ''",
        ),
        // Only the canary's lock.
        (
            "where m.key_lock = ",
            "where m.key_lock like 'canary%' and m.key_lock = ",
        ),
    ] {
        let report = server
            .checking("Enforce")
            .with_defect(original, defect)
            .report(&repair())
            .await;
        assert!(
            !report.as_ref().is_ok_and(is_proven),
            "{original}: {report:#?}"
        );
    }
    assert!(is_proven(
        &server.checking("Enforce").report(&repair()).await.unwrap()
    ));
}

#[tokio::test]
async fn mode_observe_counts_former_owners_and_the_switch_waits_for_its_transactions() {
    let server = Server::with_options(&["--loose-innodb-snapshot-isolation=1"]);
    let (observing, enforcing) = (server.checking("Observe"), server.checking("Enforce"));
    examine(&observing).await;
    let (mut open, mut worker) = (
        server.session("worker").await,
        server.session("worker").await,
    );
    let former = worker.take_checked("k").await.unwrap();
    assert_eq!(open.begin_checked(&former).await, OK);
    let current = worker.take_checked("k").await.unwrap();
    open.text(&format!("{INSERT}; commit")).await;
    assert_eq!(worker.write_checked(&current).await, OK);
    let report = examine(&observing).await;
    assert_eq!(
        (report.refused, report.observed_writers.len()),
        (Some(0), 0),
        "{report:#?}"
    );

    assert_eq!(worker.write_checked(&former).await, OK);
    assert_eq!(
        worker
            .write_checked("team/a=0@0-0000000000000000-checked")
            .await,
        OK
    );
    let report = examine(&observing).await;
    let writer = &report.observed_writers[0];
    assert_eq!(
        (report.refused, &*writer.role, writer.target.as_deref()),
        (Some(1), "worker", Some("fencedlock.enter"))
    );
    assert!(report.last_refused.unwrap().contains(&former));

    assert_eq!(open.begin_checked(&former).await, OK);
    let error = enforcing.report(&known()).await.unwrap_err().to_string();
    assert!(
        error.contains("while a checked transaction is open"),
        "{error}"
    );
    open.text(&format!("{INSERT}; commit")).await;
    prove(&enforcing).await;
    assert_eq!(
        [
            worker.write_checked(&former).await,
            worker.write_checked(&current).await
        ],
        [NOT_OWNER, OK]
    );
    examine(&observing).await;
    assert_eq!(worker.write_checked(&former).await, OK);
}

#[tokio::test]
async fn one_command_gives_a_test_server_a_guard_and_leaves_an_operators_guard_alone() {
    let server = Server::new();
    let install_for = |user: &str, worker: &str| {
        let output = fencedlock()
            .args(["guard", "install-for-tests", "team/a"])
            .args(["--worker-role", worker])
            .env("FENCEDLOCK_DATABASE_URL", server.url(user))
            .output()
            .unwrap();
        (
            output.status.success(),
            String::from_utf8(output.stderr).unwrap(),
        )
    };
    let install = |user| install_for(user, "web");
    let (is_installed, error) = install_for("admin", "nobody");
    assert!(!is_installed && error.contains("no account"), "{error}");
    let (is_installed, error) = install("web");
    assert!(!is_installed && error.contains("administrator"), "{error}");

    // It can be repeated.
    let mut tests = server.session("web").await;
    assert_eq!(install("admin"), (true, String::new()));
    let former = tests.take_checked("k").await.unwrap();
    assert_eq!(install("admin"), (true, String::new()));
    assert_eq!(tests.write_checked(&former).await, OK);

    let current = tests.take_checked("k").await.unwrap();
    assert_eq!(tests.write_checked(&former).await, NOT_OWNER);
    assert_eq!(tests.write_checked(&current).await, OK);
    let state = format!("call fencedlock.claim_state('team/a', '{current}')");
    assert_eq!(tests.text(&state).await, "optional");
    let mode = "call fencedlock.claim_state('team/a', 'team/a=mode')";
    assert_eq!(tests.text(mode).await, "testing");
    assert_eq!(tests.end_hold(&current, true).await, "testing optional");
    let answer = tests.begin_waiting_hold("k").await;
    assert!(answer.starts_with("taken testing optional "), "{answer}");

    let remove = ["remove", "a_for_tests", "-n", "team", "--purge"];
    Server::guard_command(&server.url("admin"), &remove).unwrap();
    prove(&server.checking("Enforce")).await;
    let guards = || server.sql("select * from fencedlock.guards");
    let before = guards();

    let (is_installed, error) = install("admin");
    assert!(!is_installed && error.contains("already guards"), "{error}");
    assert_eq!(guards(), before);
}

#[tokio::test]
async fn procedures_that_depend_on_a_former_login_are_reported() {
    let server = Server::new();
    server.sql("drop user fencedlock; drop role fencedlock_guard");
    let declared = checked("Enforce");
    for login in ["fencedlock", "rotated"] {
        server.sql(&format!("create user {login} identified by '{login}'"));
        server.sql(&print(&declared, &[]).replace("`fencedlock`@", &format!("`{login}`@")));
        if !is_mariadb() {
            server.sql(&format!("revoke set_any_definer on *.* from {login}"));
        }
    }
    let notes = async |login| {
        let backend =
            backend_at(server.url(login), None, &declared).with_database_epochs(Some(true));
        examine(&backend).await.notes().join("\n")
    };
    assert_eq!(notes("fencedlock").await, "");

    // In MariaDB, the role needs no privilege that could name another account.
    let rotated = notes("rotated").await;
    assert_eq!(
        rotated.contains("procedures run as user \"fencedlock\""),
        !is_mariadb(),
        "{rotated}"
    );
    server.sql("alter user fencedlock account lock");
    let mut worker = server.session("worker").await;
    let claim = worker.take_checked("k").await.unwrap();
    assert_eq!(worker.write_checked(&claim).await, OK);
}

mod extended {
    use super::*;

    #[tokio::test]
    async fn every_change_of_the_guard_is_noticed_and_repaired() {
        let server = Server::new();
        let backend = server.checking("Enforce").with_poll_period(POLL_PERIOD);
        let mut follower = Follower::new(&backend);
        prove(&backend).await;
        let mut worker = server.session("worker").await;
        let (former, current) = (
            worker.take_checked("k").await.unwrap(),
            worker.take_checked("k").await.unwrap(),
        );
        let id = server.sql("select id from fencedlock.guards where lock_name = 'team/a'");
        for change in [
            "drop procedure fencedlock.enter; create definer = fencedlock_guard procedure fencedlock.enter(claims blob) do 0",
            "drop procedure fencedlock.take_checked",
            "drop procedure fencedlock.begin_hold",
            "drop procedure fencedlock.end_hold; create definer = fencedlock_guard procedure fencedlock.end_hold() do 0",
            "drop procedure fencedlock.begin_checked; create definer = fencedlock_guard procedure fencedlock.begin_checked(claims blob) \
             sql security invoker start transaction",
            "drop table fencedlock.ended_holds",
            "update fencedlock.check_modes set is_enforced = false",
            "drop table fencedlock.check_modes",
            "update fencedlock.guards set key_writers = '\\nworker\\n'",
            &format!("drop table fencedlock.log_{id}_enter"),
        ] {
            follower.has_changed().await;
            server.sql(change);
            assert!(follower.has_changed().await, "{change}");
            let report = backend.report(&known()).await.unwrap();
            assert!(
                report.guard_altered().is_some() && !is_proven(&report),
                "{change}: {report:#?}"
            );
            let report = backend.report(&repair()).await.unwrap();
            assert!(is_proven(&report), "{change}: {report:#?}");
            assert_eq!(
                [
                    worker.write_checked(&former).await,
                    worker.write_checked(&current).await
                ],
                [NOT_OWNER, OK]
            );
        }
    }
}
