//! The function, procedures and logs that the triggers use.

use std::sync::Arc;

use fencedlock_store::ExamineRequest;
use fencedlock_test_servers::{BackendExt, FindingsExt, mysql::*};
use fencedlock_testkit::{TIMEOUT, eventually};
use serde_json::json;
use tokio::sync::mpsc::unbounded_channel;

/// The names of the function, the procedure, the counter and the log that the triggers of `app.t` use.
fn called(server: &Server) -> [String; 4] {
    let names = |sql: &str| -> Vec<String> {
        let body = server.sql(sql);
        body.split([' ', '('])
            .filter(|word| word.starts_with("fencedlock."))
            .map(str::to_owned)
            .collect()
    };
    let procedure = names(
        "select action_statement from information_schema.triggers where event_object_table = 't' limit 1",
    )
    .remove(0);
    let [function, counter, log] = names(&format!(
        "select routine_definition from information_schema.routines where concat('fencedlock.', routine_name) = '{procedure}'"
    )).try_into().unwrap();
    [function, procedure, counter, log]
}

fn admit_everything(function: &str) -> String {
    format!(
        "drop function {function}; create definer = web function {function}() returns boolean no sql sql security invoker return false"
    )
}

#[tokio::test]
async fn a_session_can_neither_forge_an_admission_nor_call_the_guard() {
    let server = Server::new();
    activate(&server.enforcing(), 2).await;
    let [function, procedure, ..] = called(&server);
    let body = server.sql(&format!(
        "select routine_definition from information_schema.routines where concat('fencedlock.', routine_name) = '{function}'"
    ));
    let words = body.split(|c: char| !(c.is_alphanumeric() || "@_".contains(c)));
    let variables: Vec<_> = words
        .filter(|word| word.starts_with("@fencedlock_") && *word != "@fencedlock_claim")
        .collect();
    assert!(variables.len() > 4, "{body}");
    let mut former = server.worker(1).await;
    for value in ["0", "1", "'yes'", "unix_timestamp() div 60"] {
        for variable in &variables {
            former.text(&format!("set {variable} = {value}")).await;
        }
        assert_eq!(former.code(INSERT).await, NOT_OWNER, "{value}");
    }
    // The writers have EXECUTE for their keys.
    assert_eq!(
        [
            former.code(&format!("select {function}()")).await,
            former.code(&format!("call {procedure}()")).await
        ],
        [1142; 2]
    );
}

#[tokio::test]
async fn objects_that_no_trigger_uses_are_dropped() {
    let server = Server::new();
    server.sql("create table app.u like app.t");
    let objects = "select count(*) from information_schema.routines where routine_schema = 'fencedlock'; select \
                   count(*) from information_schema.tables where table_schema = 'fencedlock'";
    let backend = server.enforcing();
    activate(&backend, 2).await;
    prove(&backend).await;
    let before = server.sql(objects);
    examine(&server.backend(&shared("Observe", "*"))).await;
    assert_ne!(server.sql(objects), before);
    prove(&backend).await;
    server.assert_guarded(&backend, "Enforce").await;
    assert_eq!(server.sql(objects), before);
}

#[tokio::test]
async fn lock_tables_on_one_table_delays_no_write_to_another() {
    const WRITE: &str = "set lock_wait_timeout = 1, innodb_lock_wait_timeout = 1; insert into app.t (v) values ('x')";
    let server = Server::new();
    server.sql("create table app.u like app.t; grant lock tables on app.* to web");
    for mode in ["Observe", "Enforce"] {
        let backend = server.backend(&shared(mode, "*"));
        activate(&backend, 2).await;
        examine(&backend).await;
        let mut locking = server.session("web").await;
        locking
            .text("set autocommit = 0, lock_wait_timeout = 1")
            .await;
        let mut open = server.worker(2).await;
        open.text(&format!("start transaction; {WRITE}")).await;
        locking
            .text("lock tables app.u write; insert into app.u (v) values ('x')")
            .await;
        let refusal = if mode == "Enforce" { NOT_OWNER } else { OK };
        for (mut session, expected) in [
            (server.session("web").await, OK),
            (server.worker(2).await, OK),
            (server.worker(1).await, refusal),
        ] {
            assert_eq!(session.code(WRITE).await, expected, "{mode}");
        }
        locking.text("commit; unlock tables").await;
        open.text("commit").await;
    }

    // The twin: the triggers of both tables write one log.
    let [_, procedure, ..] = called(&server);
    let one_log = server
        .backend(&shared("Enforce", "*"))
        .with_defect("(); end if", &format!("(); call {procedure}(); end if"));
    examine(&one_log).await;
    let mut locking = server.session("web").await;
    locking.text("lock tables app.u write").await;
    assert_eq!(
        server.session("web").await.code(WRITE).await,
        if is_mariadb() { OK } else { 1205 }
    );
}

#[tokio::test]
async fn observe_records_each_table_without_a_warning_or_a_statement_in_the_binary_log() {
    let server = Server::new();
    server.sql("create table app.u like app.t");
    let all = json!({"tables": null, "sharedTables": [{"schema": "app", "name": "*"}]});
    let backend = server
        .backend(&boundary("Observe", all))
        .with_database_epochs(Some(true));
    examine(&backend).await;
    // A replica that ran the statement would run the guard again, without the session's claim.
    server.sql("set global binlog_format = 'MIXED'; flush binary logs");
    let mut stale = server.claiming("worker", "team/a=1@99 é").await;
    for table in ["t", "u"] {
        stale
            .text(&format!(
                "insert into app.{table} (v) values ('x'), ('y'), ('z')"
            ))
            .await;
        assert_eq!(stale.text("show warnings").await, "");
    }
    let logs = server.sql("show binary logs");
    let file = logs.lines().last().unwrap().split('\t').next().unwrap();
    let events = server.sql(&format!("show binlog events in '{file}'"));
    assert!(
        events.contains("Write_rows")
            && !events
                .lines()
                .any(|e| e.contains("\tQuery\t") && e.contains("insert")),
        "{events}"
    );

    for _ in 0..2 {
        let report = examine(&backend).await;
        let mut writers: Vec<_> = report
            .observed_writers
            .iter()
            .map(|w| (w.target.clone().unwrap(), w.count))
            .collect();
        writers.sort();
        assert_eq!(
            writers,
            [("app.t".to_owned(), Some(1)), ("app.u".to_owned(), Some(1))]
        );
        assert_eq!(report.refused, Some(2));
        assert_eq!(
            report.last_refused.unwrap(),
            "user worker, claim team/a=1@99 é"
        );
    }
}

#[tokio::test]
async fn observe_logs_a_session_once_per_table_and_second_although_it_alternates() {
    let server = Server::new();
    server.sql("create table app.u like app.t");
    let all = json!({"tables": null, "sharedTables": [{"schema": "app", "name": "*"}]});
    let backend = server.backend(&boundary("Observe", all));
    activate(&backend, 2).await;
    examine(&backend).await;
    let (unclaimed, mut former) = (server.session("web").await, server.session("worker").await);
    former.claim_fresh(&claim(1)).await;
    let alternate = format!("{INSERT}; insert into app.u (v) values ('x');").repeat(20);
    for mut session in [unclaimed, former] {
        // The session's clock stands still, apart from one step.
        session
            .text(&format!(
                "set timestamp = 1000; {alternate} set timestamp = 1001; {alternate} do 0"
            ))
            .await;
    }
    let report = examine(&backend).await;
    let counts: Vec<_> = report
        .observed_writers
        .iter()
        .map(|writer| writer.count)
        .collect();
    assert_eq!((counts, report.refused), (vec![Some(2); 4], Some(8)));
}

#[tokio::test]
async fn guarded_tables_that_exchange_their_names_are_not_altered_and_delay_no_takeover() {
    let server = Server::new();
    server.sql("create table app.u like app.t");
    let backend = server.backend(&shared("Enforce", "*"));
    activate(&backend, 1).await;
    prove(&backend).await;
    let before = called(&server);
    server.sql("rename table app.t to app.x, app.u to app.t, app.x to app.u");
    let mut reader = server.session("web").await;
    reader.text("start transaction; select v from app.t").await;
    activate(&backend, 2).await;
    reader.text("commit").await;
    server.assert_guarded(&backend, "Enforce").await;
    assert_eq!(called(&server), before);
}

/// Runs a write to `app.t` that has to release that table for `LOCK TABLES`, and then opens its tables again.
async fn write_that_gives_way(server: &Server, mut writer: Session) -> u16 {
    let waiting =
        "select count(*) from information_schema.processlist where state like '%metadata lock'";
    let (mut gate, mut locking) = (server.session("admin").await, server.session("admin").await);
    gate.text("lock tables app.m write").await;
    let write = tokio::spawn(async move {
        writer
            .code("insert into app.t (v) select m.v from app.m, app.n")
            .await
    });
    eventually("the write to wait", async || server.sql(waiting) == "1").await;
    let lock = tokio::spawn(async move {
        locking
            .code("lock tables app.n write, app.t write; unlock tables")
            .await
    });
    eventually("LOCK TABLES to wait", async || server.sql(waiting) == "2").await;
    gate.text("unlock tables").await;
    assert_eq!(lock.await.unwrap(), OK);
    write.await.unwrap()
}

#[tokio::test]
async fn a_write_that_gives_way_to_lock_tables_is_judged_as_usual() {
    let server = Server::new();
    server.sql("create table app.m select v from app.t; create table app.n select v from app.t");
    let backend = server.backend(&shared("Enforce", "t"));
    activate(&backend, 2).await;
    for (writer, expected) in [
        (server.worker(2).await, OK),
        (server.worker(1).await, NOT_OWNER),
        (server.session("worker").await, NO_CLAIM),
        (server.session("web").await, OK),
    ] {
        assert_eq!(write_that_gives_way(&server, writer).await, expected);
    }

    // The twin: a trigger that does not name the fence as the function does.
    activate(
        &backend
            .clone()
            .with_defect(" f, fencedlock.openings", " g, fencedlock.openings"),
        2,
    )
    .await;
    let expected = if is_mariadb() { 1146 } else { OK };
    assert_eq!(
        write_that_gives_way(&server, server.worker(2).await).await,
        expected
    );

    prove(&backend.with_database_epochs(Some(true))).await;
    let claim = server.session("worker").await.take("team/a", "k").await;
    assert_eq!(
        write_that_gives_way(&server, server.claiming("worker", &claim).await).await,
        OK
    );
}

mod extended {
    use super::*;

    #[tokio::test]
    async fn a_changed_routine_or_log_is_noticed_reported_and_repaired() {
        let server = Server::new();
        let backend = server.enforcing().with_poll_period(POLL_PERIOD);
        activate(&backend, 2).await;
        let [function, procedure, counter, log] = called(&server);
        let repair = ExamineRequest {
            repair: true,
            ..known()
        };
        for (change, expected, stale_write) in [
            (admit_everything(&function), function.as_str(), OK),
            (format!("drop function {function}"), &function, 1305),
            (
                format!(
                    "drop procedure {procedure}; create definer = web procedure {procedure}() sql security invoker do 0"
                ),
                &procedure,
                OK,
            ),
            (format!("drop procedure {procedure}"), &procedure, 1305),
            (
                format!("drop table {log}"),
                "a table in schema fencedlock",
                1146,
            ),
            (
                format!("drop table {counter}"),
                "a table in schema fencedlock",
                NOT_OWNER,
            ),
        ] {
            let (changes, mut received) = unbounded_channel();
            let follow = backend
                .follow_changes(Arc::new(move |_| _ = changes.send(())))
                .unwrap();
            prove(&backend).await;
            server.sql(&change);
            let poll = tokio::spawn(follow);
            tokio::time::timeout(TIMEOUT, received.recv())
                .await
                .unwrap();
            poll.abort();
            let code = server.worker(1).await.code(INSERT).await;
            // In MySQL, a trigger that has run before treats a dropped function as false.
            let is_skipped = !is_mariadb() && expected == function && code == OK;
            assert!(code == stale_write || is_skipped, "{change}: {code}");
            let report = backend.report(&known()).await.unwrap();
            assert!(
                !is_proven(&report) && report.guard_altered().unwrap().contains(expected),
                "{change}"
            );
            assert!(
                is_proven(&backend.report(&repair).await.unwrap()),
                "{change}"
            );
            server.assert_guarded(&backend, "Enforce").await;
        }

        // A takeover repairs the function, after the writes that it has admitted.
        server.sql(&admit_everything(&function));
        let mut former = server.worker(2).await;
        former.text(&format!("start transaction; {INSERT}")).await;
        assert!(
            backend
                .activate_now(&owner(3))
                .await
                .unwrap_err()
                .to_string()
                .contains("open transaction")
        );
        former.text("commit").await;
        activate(&backend, 3).await;
        assert_eq!(former.code(INSERT).await, NOT_OWNER);

        // An operator that may not create the function does not drop it, which would fail every write.
        server.sql(&format!(
            "{}; set global log_bin_trust_function_creators = 0",
            admit_everything(&function)
        ));
        assert!(
            backend
                .report(&repair)
                .await
                .unwrap_err()
                .to_string()
                .contains("have an administrator run drop function")
        );
        assert_eq!(server.worker(3).await.code(INSERT).await, OK);

        server.sql(&format!(
            "grant alter routine on function {function} to worker"
        ));
        let bypass = examine(&backend).await.bypasses().pop().unwrap();
        assert!(
            bypass.is_writer_bypass() && bypass.message.contains("ALTER ROUTINE"),
            "{bypass:?}"
        );
    }
}
