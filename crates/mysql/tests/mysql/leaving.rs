//! Opening a guard, closing it again, and purging it.

use fencedlock_mysql::MySql;
use fencedlock_store::{
    Activation, Backend, ExamineError, ExamineRequest, MovedBy, restore::GuardHistory,
};
use fencedlock_test_servers::{BackendExt, FindingsExt, mysql::*};
use serde_json::{Value, json};

const PURGE: [&str; 5] = ["remove", "db", "-n", "team", "--purge"];

/// The boundary `team/db` in mode Enforce, as it is after it was created with this UID.
fn created(server: &Server, uid: &str) -> MySql {
    let mut declared = boundary("Enforce", json!({}));
    declared["metadata"]["uid"] = uid.into();
    server.backend(&declared)
}

/// The boundary `team/other` of another lock, on one table.
fn other(table: &str) -> Value {
    let mut declared = boundary(
        "Enforce",
        json!({"tables": [{"schema": "app", "name": table}]}),
    );
    declared["metadata"]["name"] = "other".into();
    declared["spec"]["lockRef"]["name"] = "b".into();
    declared
}

/// The results of a write without a claim, of the former owner, and of the owner of epoch 2.
async fn writes(server: &Server) -> [u16; 3] {
    [
        server.session("web").await.code(INSERT).await,
        server.worker(1).await.code(INSERT).await,
        server.worker(2).await.code(INSERT).await,
    ]
}

#[tokio::test]
async fn an_opened_guard_refuses_only_former_owners_and_is_neither_proven_nor_an_orphan() {
    let server = Server::new();
    server.sql("create table app.u like app.t");
    let (backend, neighbour) = (created(&server, "first"), server.backend(&other("u")));
    assert_eq!(backend.open().await, Ok(()));
    assert_eq!(server.sql("show databases like 'fencedlock'"), "");
    activate(&backend, 2).await;
    let proven = prove(&backend).await;
    assert_eq!(prove(&neighbour).await.others.len(), 1);
    assert_eq!(created(&server, "unrelated").open().await, Ok(()));
    assert_eq!(writes(&server).await, [NO_CLAIM, NOT_OWNER, OK]);
    assert_eq!(backend.is_closed().await, Ok(true));

    // Neither the owner's open transaction nor a refused one delays the opening. The latter delays only its hint.
    let (mut current, mut refused) = (server.worker(2).await, server.session("web").await);
    let begin = format!("start transaction; {INSERT}");
    assert_eq!(
        [current.code(&begin).await, refused.code(&begin).await],
        [OK, NO_CLAIM]
    );
    assert!(
        backend
            .open()
            .await
            .unwrap_err()
            .to_string()
            .contains("the guard is open")
    );
    assert_eq!(writes(&server).await, [OK, NOT_OWNER, OK]);
    assert_eq!(refused.code("rollback").await, OK);
    assert_eq!(
        [backend.open().await, backend.open().await],
        [Ok(()), Ok(())]
    );
    assert_eq!(current.code("commit").await, OK);
    assert_eq!(writes(&server).await, [OK, NOT_OWNER, OK]);
    assert_eq!(prove(&neighbour).await.others, []);
    assert_eq!(backend.is_closed().await, Ok(false));

    // Its lock is missing.
    let result = backend.report(&known()).await;
    assert!(
        matches!(&result, Err(ExamineError::VoidsProof(e)) if e.to_string().contains("is open")),
        "{result:#?}"
    );
    assert_eq!(writes(&server).await, [OK, NOT_OWNER, OK]);

    let with_lock = ExamineRequest {
        moved_by: MovedBy::Operator,
        ..known()
    };
    let closed = backend.report(&with_lock).await.unwrap();
    assert!(
        is_proven(&closed) && closed.guard_altered().is_none(),
        "{closed:#?}"
    );
    assert!(
        closed.voids_proof && closed.server != proven.server,
        "{closed:#?}"
    );
    assert_eq!(writes(&server).await, [NO_CLAIM, NOT_OWNER, OK]);
}

#[tokio::test]
async fn an_opened_guard_admits_the_later_owners_of_a_lease_until_it_is_closed() {
    let server = Server::new();
    let backend = created(&server, "first");
    activate(&backend, 9).await;
    let mut later = server.worker(10).await;
    assert_eq!(later.code(INSERT).await, NOT_OWNER);
    backend.open().await.unwrap();
    assert_eq!(
        [
            later.code(INSERT).await,
            server.worker(9).await.code(INSERT).await
        ],
        [OK, OK]
    );
    assert_eq!(later.text("show warnings").await, "");
    let mut session = server
        .claiming("worker", "team/b=1@p\nteam/a=11@p@q\nteam/c=1@p")
        .await;
    assert_eq!(session.code(INSERT).await, OK);
    for rest in [
        "8@p",
        "9@p",
        "10",
        "10@",
        "@p",
        "010@p",
        "10x@p",
        " 10@p",
        "-1@p",
        "1e3@p",
        "9007199254740992@p",
        "99999999999999999999@p",
    ]
    .into_iter()
    .chain(["10@p\nteam/a=8@p", "8@p\nteam/a=10@p"])
    {
        session.claim(&format!("team/a={rest}")).await;
        assert_eq!(session.code(INSERT).await, NOT_OWNER, "{rest}");
    }

    // No grant overtakes a write that the opened guard has admitted.
    let recreated = created(&server, "second");
    later.text(&format!("start transaction; {INSERT}")).await;
    assert!(matches!(
        recreated.activate_now(&owner(9)).await,
        Ok(Activation::Blocked(_))
    ));
    later.text("commit").await;
    activate(&recreated, 9).await;
    assert_eq!(later.code(INSERT).await, NOT_OWNER);

    // The twin: a guard that does not compare the epochs.
    let defective = recreated.with_defect("f.epoch < ", "0 < ");
    activate(&defective, 9).await;
    defective.open().await.unwrap();
    assert_eq!(server.worker(8).await.code(INSERT).await, OK);
}

#[tokio::test]
async fn an_activation_closes_a_guard_whose_removal_left_its_opening() {
    let server = Server::new();
    let backend = created(&server, "first");
    activate(&backend, 1).await;
    backend.open().await.unwrap();
    Server::guard_command(&server.url("admin"), &PURGE[..4]).unwrap();
    server.sql(
        "insert into fencedlock.openings select id, now() from fencedlock.guards where is_removed",
    );
    activate(&created(&server, "second"), 2).await;
    assert_eq!(writes(&server).await, [NO_CLAIM, NOT_OWNER, OK]);
}

#[tokio::test]
async fn a_removed_guard_admits_no_earlier_claim_or_ticket_when_it_is_installed_again() {
    let server = Server::new();
    let remove = || Server::guard_command(&server.url("admin"), &PURGE[..4]).unwrap();
    let backend = server.enforcing();
    activate(&backend, 2).await;
    remove();
    server.sql(&print(&boundary("Enforce", json!({})), &[]));
    assert_eq!(server.worker(2).await.code(INSERT).await, NOT_OWNER);

    // The twin: an earlier release kept the claim. The operator closes such a fence when it adopts the guard.
    server.sql("update fencedlock.fences set claim = substring(claim, 2) where epoch = 2");
    assert_eq!(server.worker(2).await.code(INSERT).await, OK);
    examine(&backend).await;
    assert_eq!(server.worker(2).await.code(INSERT).await, NOT_OWNER);
    // It continues if it still owns the lock.
    backend
        .report(&ExamineRequest {
            owner: Some(owner(2)),
            ..Default::default()
        })
        .await
        .unwrap();
    assert_eq!(server.worker(2).await.code(INSERT).await, OK);

    let keyed = backend.with_database_epochs(Some(true));
    prove(&keyed).await;
    let mut stalled = server.session("worker").await;
    let claim = stalled.take("team/a", "k").await;
    let ticket = stalled.text("call fencedlock.ticket('team/a')").await;
    remove();
    prove(&keyed).await;
    stalled.claim(&claim).await;
    assert_eq!(stalled.code(INSERT).await, NOT_OWNER);
    assert_eq!(
        stalled
            .code(&format!(
                "call fencedlock.take_key('team/a', {ticket}, 'k')"
            ))
            .await,
        30004
    );
}

#[tokio::test]
async fn closing_waits_for_the_writes_without_a_claim_at_every_isolation_level() {
    let server = Server::new();
    let mut epoch = 0;
    for (defect, is_sound) in [("no defect", true), (" lock in share mode", false)] {
        for level in ISOLATION_LEVELS {
            epoch += 2;
            let [deleted, recreated] = [epoch - 1, epoch]
                .map(|uid| created(&server, &uid.to_string()).with_defect(defect, ""));
            activate(&deleted, epoch - 1).await;
            deleted.open().await.unwrap();
            let (mut writing, mut reading) =
                (server.session("web").await, server.session("web").await);
            let begin =
                format!("set session transaction isolation level {level}; start transaction");
            writing.text(&format!("{begin}; {INSERT}")).await;
            reading
                .text(&format!("{begin}; select v from app.t where id = 1"))
                .await;

            // At SERIALIZABLE, the twin's plain read locks too.
            let must_wait = is_sound || level == "serializable";
            let outcome = recreated.activate_now(&owner(epoch)).await.unwrap();
            assert_eq!(
                matches!(outcome, Activation::Blocked(_)),
                must_wait,
                "{level}: {outcome:?}"
            );
            if is_sound {
                let request = ExamineRequest {
                    moved_by: MovedBy::Operator,
                    ..Default::default()
                };
                assert!(
                    !recreated
                        .report(&request)
                        .await
                        .is_ok_and(|report| is_proven(&report)),
                    "{level}"
                );
            }
            writing.text("commit").await;
            activate(&recreated, epoch).await;
            // A late opening by the deleted boundary changes nothing.
            deleted.open().await.unwrap();
            let expected = match (level, is_sound) {
                ("repeatable read", false) => OK,
                ("repeatable read" | "serializable", _) => server.old_snapshot_error(NO_CLAIM),
                _ => NO_CLAIM,
            };
            assert_eq!(reading.code(INSERT).await, expected, "{level}");
            reading.text("rollback").await;
        }
    }
}

#[tokio::test]
async fn a_job_with_keys_runs_on_an_opened_guard_and_mode_observe_adopts_it_without_a_refusal() {
    let server = Server::new();
    let backend = created(&server, "first").with_database_epochs(Some(true));
    prove(&backend).await;
    let mut taker = server.session("worker").await;
    let mut former = server
        .claiming("worker", &taker.take("team/a", "k").await)
        .await;
    // The lock is gone, so the backend does not know its kind.
    created(&server, "first").open().await.unwrap();
    let mut next = server
        .claiming("worker", &taker.take("team/a", "k").await)
        .await;
    assert_eq!(
        [
            next.code(INSERT).await,
            former.code(INSERT).await,
            taker.code(INSERT).await
        ],
        [OK, NOT_OWNER, OK]
    );
    assert_eq!(server.worker(99).await.code(INSERT).await, NOT_OWNER);

    let report = examine(&server.backend(&boundary("Observe", json!({})))).await;
    assert!(
        report.guard_altered().is_none() && report.unfinished().is_none(),
        "{report:#?}"
    );
    assert_eq!(
        [next.code(INSERT).await, taker.code(INSERT).await],
        [OK, OK]
    );
}

#[tokio::test]
async fn an_opened_guard_leaves_its_table_to_another_lock_but_not_to_its_own() {
    let server = Server::new();
    let backend = server.enforcing();
    activate(&backend, 2).await;
    backend.open().await.unwrap();
    let mut renamed = other("t");
    renamed["spec"]["lockRef"]["name"] = "a".into();
    assert!(
        examine(&server.backend(&renamed))
            .await
            .shared()
            .unwrap()
            .contains("guard remove")
    );

    let successor = server.backend(&other("t"));
    activate(&successor, 5).await;
    prove(&successor).await;
    assert!(backend.activate_now(&owner(3)).await.is_err());
    assert_eq!(
        server
            .claiming("worker", &claim(5).replace("team/a", "team/b"))
            .await
            .code(INSERT)
            .await,
        OK
    );
}

#[tokio::test]
async fn a_purge_leaves_nothing_once_the_last_boundary_is_gone() {
    let server = Server::new();
    server.sql("create table app.u like app.t");
    let (keyed, neighbour) = (
        server.enforcing().with_database_epochs(Some(true)),
        server.backend(&other("u")),
    );
    prove(&keyed).await;
    activate(&neighbour, 7).await;
    prove(&neighbour).await;
    let mut worker = server.session("worker").await;
    for key in ["a", "b", "c"] {
        let claim = worker.take("team/a", key).await;
        worker
            .text(&format!("call fencedlock.extend_key('team/a', '{claim}')"))
            .await;
    }
    keyed.open().await.unwrap();
    let admin = server.url("admin");
    let id = server.sql("select id from fencedlock.guards where boundary = 'team/db'");

    let text = Server::guard_command(&admin, &PURGE).unwrap();
    assert!(
        text.contains("epochFloor: 3") && text.contains("the fence of team/other"),
        "{text}"
    );
    let left = format!(
        "select table_name from information_schema.tables where locate('{id}', table_name); select routine_name from \
         information_schema.routines where locate('{id}', routine_name); use fencedlock; select * from key_fences; \
         select * from key_extensions; select * from ended_holds; select * from openings; select * from fences where guard = '{id}'"
    );
    assert_eq!(
        (server.sql(&left).as_str(), worker.code(INSERT).await),
        ("", OK)
    );
    assert!(is_proven(&neighbour.report(&known()).await.unwrap()));

    // After a plain removal, and with a table that is not the guard's.
    server.sql("create table fencedlock.ledger (n int)");
    let remove_other = ["remove", "other", "-n", "team", "--purge"];
    Server::guard_command(&admin, &remove_other[..4]).unwrap();
    assert_eq!(neighbour.is_closed().await, Ok(false));
    let text = Server::guard_command(&server.url("fencedlock"), &remove_other).unwrap();
    assert!(
        text.contains("epochFloor: 7") && text.contains("the table \"ledger\""),
        "{text}"
    );
    assert_eq!(
        server.sql("show tables from fencedlock; drop table fencedlock.ledger"),
        "ledger"
    );

    for _ in 0..2 {
        let text = Server::guard_command(&admin, &remove_other).unwrap();
        assert!(
            text.contains("DROP USER") && text.contains("no epochFloor to keep"),
            "{text}"
        );
    }
    assert_eq!(
        server.sql("drop user fencedlock; show databases like 'fencedlock'"),
        ""
    );
    assert_eq!(
        [
            worker.code(INSERT).await,
            worker.code("insert into app.u (v) values ('x')").await
        ],
        [OK, OK]
    );
}

#[tokio::test]
async fn a_removal_names_what_its_user_lacks_and_works_through_a_role() {
    let server = Server::new();
    server.sql("create table app.u like app.t");
    prove(&server.backend(&shared("Enforce", "*"))).await;
    let error = Server::guard_command(&server.url("web"), &PURGE).unwrap_err();
    assert!(
        error.contains("as an administrator") && error.contains("ALTER ROUTINE"),
        "{error}"
    );
    assert_eq!(server.triggers(), "6");

    let default_role = if is_mariadb() {
        "set default role dba for web"
    } else {
        "set default role dba to web"
    };
    server.sql(&format!(
        "drop table app.u; create role dba; grant all on *.* to dba; grant dba to web; {default_role}"
    ));
    assert!(
        Server::guard_command(&server.url("web"), &PURGE)
            .unwrap()
            .contains("DROP USER")
    );
}

/// The number of rows in the guards' logs.
fn logged_rows(server: &Server) -> u64 {
    let logs = server.sql(
        "select table_name from information_schema.tables where table_schema = 'fencedlock' and (table_name like 'log%' or table_name = 'former_claims')",
    );
    let count = |log: &str| server.sql(&format!("select count(*) from fencedlock.{log}"));
    logs.lines()
        .map(|log| count(log).parse::<u64>().unwrap())
        .sum()
}

#[tokio::test]
async fn a_deleted_boundary_in_mode_observe_logs_nothing_and_fails_no_write_until_it_is_back() {
    let server = Server::new();
    let observing = |uid: &str| {
        let mut declared = boundary("Observe", json!({}));
        declared["metadata"]["uid"] = uid.into();
        server.backend(&declared)
    };
    let is_logged = async || {
        let before = logged_rows(&server);
        assert_eq!(writes(&server).await, [OK; 3]);
        logged_rows(&server) > before
    };
    let first = observing("first");
    activate(&first, 2).await;

    assert_eq!(observing("unrelated").stop_logging().await, Ok(()));
    assert!(is_logged().await);

    let mut open = server.session("web").await;
    open.text(&format!("start transaction; {INSERT}")).await;
    assert!(first.stop_logging().await.is_err());
    let recorded = "select count(*) from fencedlock.guards where locate('\"name\":\"t\"', record)";
    assert_eq!(server.sql(recorded), "1");
    assert_eq!(open.code(&format!("{INSERT}; commit")).await, OK);

    let is_done = std::cell::Cell::new(false);
    let traffic = async {
        while !is_done.get() {
            assert_eq!(open.code(INSERT).await, OK);
        }
    };
    let stop = async {
        let result = first.stop_logging().await;
        is_done.set(true);
        result
    };
    assert_eq!(tokio::join!(traffic, stop).1, Ok(()));
    assert!(!is_logged().await);

    server.sql("grant lock tables on app.* to web");
    let mut web = server.session("web").await;
    assert_eq!(web.text(&format!("{INSERT}; show warnings")).await, "");
    let locked = format!("lock tables app.t write; {INSERT}; unlock tables");
    assert_eq!(web.code(&locked).await, OK);

    // A missing part of a guard that was installed before would look like the load of a dump.
    let second = observing("second").with_history(GuardHistory::Installed);
    assert!(examine(&second).await.is_sound());
    assert!(is_logged().await);

    assert_eq!(second.stop_logging().await, Ok(()));
    let enforcing = created(&server, "third").with_history(GuardHistory::Installed);
    activate(&enforcing, 2).await;
    assert_eq!(writes(&server).await, [NO_CLAIM, NOT_OWNER, OK]);
    prove(&enforcing).await;
}

#[tokio::test]
async fn only_a_guard_that_has_reached_mode_observe_loses_its_triggers() {
    let server = Server::new();
    let enforcing = server.enforcing();
    activate(&enforcing, 2).await;
    let before = server.triggers();

    let observing = server.backend(&boundary("Observe", json!({})));
    assert_eq!(observing.stop_logging().await, Ok(()));

    assert_eq!(server.triggers(), before);
    assert_eq!(writes(&server).await, [NO_CLAIM, NOT_OWNER, OK]);
}

#[tokio::test]
async fn checked_transactions_continue_without_a_log_after_their_boundary_in_mode_observe_is_deleted()
 {
    let server = Server::new();
    let observing = server.checking("Observe");
    examine(&observing).await;
    let is_logged = async || {
        let (mut worker, before) = (server.session("worker").await, logged_rows(&server));
        let claim = worker.take_checked("k").await.unwrap();
        assert_eq!(worker.write_checked(&claim).await, OK);
        logged_rows(&server) > before
    };
    assert!(is_logged().await);

    assert_eq!(observing.stop_logging().await, Ok(()));
    assert!(!is_logged().await);

    prove(
        &server
            .checking("Enforce")
            .with_history(GuardHistory::Installed),
    )
    .await;
    assert_eq!(observing.stop_logging().await, Ok(()));
    let mut worker = server.session("worker").await;
    let former = worker.take_checked("k").await.unwrap();
    let current = worker.take_checked("k").await.unwrap();
    assert_eq!(worker.write_checked(&former).await, NOT_OWNER);
    assert_eq!(worker.write_checked(&current).await, OK);
}

#[tokio::test]
async fn a_guard_that_has_lost_its_triggers_with_its_boundary_is_still_found_by_a_removal() {
    let server = Server::new();
    server.sql("create table app.u like app.t");
    prove(&server.backend(&other("u"))).await;
    let observing = server.backend(&boundary("Observe", json!({})));
    examine(&observing).await;
    assert_eq!(observing.stop_logging().await, Ok(()));

    let printed = Server::guard_command(&server.url("admin"), &["remove", "db", "-n", "team"]);

    let printed = printed.unwrap();
    assert!(
        printed.contains("had no triggers left") && !printed.contains("team/other"),
        "{printed}"
    );
}
