//! Mode Observe, interrupted and manual installations, and removal.

use std::cell::Cell;

use fencedlock_core::api::Reason;
use fencedlock_store::{Backend, ExamineRequest};
use fencedlock_test_servers::{BackendExt, FindingsExt, mysql::*};
use fencedlock_testkit::{eventually, proxy::Proxy};
use serde_json::json;

#[tokio::test]
async fn observe_admits_and_records_every_writer() {
    let server = Server::new();
    let backend = server.backend(&boundary("Observe", json!({})));
    activate(&backend, 1).await;
    // Neither an activation nor another writer waits for an open transaction.
    let mut open = server.worker(1).await;
    open.text(&format!(
        "set session transaction isolation level repeatable read; start transaction; {INSERT}"
    ))
    .await;
    activate(&backend, 2).await;
    let mut web = server.session("web").await;
    assert_eq!(
        web.text(
            "insert into app.t values (40, 'x'); insert into app.t (v) values ('y'); select last_insert_id()"
        )
        .await,
        "41"
    );
    assert_eq!(
        [
            open.code(&format!("commit; {INSERT}")).await,
            server.worker(2).await.code(INSERT).await
        ],
        [OK, OK]
    );

    let report = examine(&backend).await;
    let writers: Vec<_> = report
        .observed_writers
        .iter()
        .map(|w| (w.role.as_str(), w.target.as_deref().unwrap()))
        .collect();
    assert!(
        writers.len() == 2
            && writers.contains(&("web", "app.t"))
            && writers.contains(&("worker", "app.t")),
        "{report:#?}"
    );
    assert!(
        report.refused >= Some(2)
            && report
                .last_refused
                .unwrap()
                .starts_with("user worker, claim team/a=1@")
    );

    server.sql("drop schema fencedlock");
    assert_eq!(web.code(INSERT).await, OK);
}

#[tokio::test]
async fn a_counted_upsert_in_an_open_transaction_delays_no_other_writer() {
    let server = Server::new();
    let backend = server.backend(&boundary("Observe", json!({})));
    // The twin's first insert duplicates a row that all sessions share. Only MariaDB locks it exclusively.
    let twin = backend.clone().with_defect(
        "@fencedlock_note = concat_ws",
        "@fencedlock_row = '000', @fencedlock_note = concat_ws",
    );
    for (backend, expected) in [(backend, OK), (twin, if is_mariadb() { 1205 } else { OK })] {
        examine(&backend).await;
        let (mut open, mut other) = (server.session("web").await, server.session("web").await);
        open.text(
            "start transaction; insert into app.t values (1, 'x') on duplicate key update v = 'y'",
        )
        .await;
        let write = "set innodb_lock_wait_timeout = 1; insert into app.t (v) values ('x')";
        assert_eq!(other.code(write).await, expected);
        open.text("rollback").await;
    }
}

#[tokio::test]
async fn old_records_are_pruned_except_the_last_of_each_writer() {
    let server = Server::new();
    let backend = server.backend(&boundary("Observe", json!({})));
    activate(&backend, 1).await;
    let [log, digits] = ["refusals", "log"]
        .map(|name| server.sql(&format!("show tables from fencedlock like '{name}%'")));
    server.sql(&format!(
        "use fencedlock; insert into {log} select concat(a.id, b.id), 'busy', 'app.t', null, 1 from {digits} a join \
         {digits} b limit 10005; insert into {log} values ('x', 'rare', 'app.t', null, 0)"
    ));
    examine(&backend).await;
    let kept = server.sql(&format!(
        "select login, count(*) from fencedlock.{log} group by login order by login"
    ));
    assert_eq!(kept, "busy\t10000\nrare\t1");
}

#[tokio::test]
async fn a_failed_statement_in_an_open_transaction_delays_no_other_writer() {
    const IMPATIENT_INSERT: &str =
        "set innodb_lock_wait_timeout = 1; insert into app.u (v) values ('x')";
    let server = Server::new();
    server.sql("create table app.u like app.t; insert into app.u values (1, 'first')");
    // The claims are stale in mode Observe, valid, and stale in mode Enforce. Each write is recorded or counted.
    for (generation, (mode, epoch, first, second)) in (1..).zip([
        ("Observe", 1, 1062, OK),
        ("Enforce", 2, 1062, OK),
        ("Enforce", 1, NOT_OWNER, NOT_OWNER),
    ]) {
        let mut declared = shared(mode, "*");
        declared["metadata"]["generation"] = generation.into();
        let backend = server.backend(&declared);
        activate(&backend, 2).await;
        examine(&backend).await;
        let (mut open, mut other) = (server.worker(epoch).await, server.worker(epoch).await);
        open.text("set session transaction isolation level repeatable read; start transaction")
            .await;
        assert_eq!(
            open.code("insert into app.u values (1, 'duplicate')").await,
            first
        );
        // Mode Observe ignores a timeout, so count the waits instead.
        let waits = server.sql("show global status like 'Innodb_row_lock_waits'");
        assert_eq!(other.code(IMPATIENT_INSERT).await, second);
        assert_eq!(
            server.sql("show global status like 'Innodb_row_lock_waits'"),
            waits,
            "{mode} {epoch}"
        );
        open.text("rollback").await;
    }

    // The twin: without its separators, a log has one gap, which MySQL locks.
    for log in server
        .sql("show tables from fencedlock like 'log%'")
        .lines()
    {
        server.sql(&format!("truncate fencedlock.{log}"));
    }
    let (mut open, mut other) = (server.worker(2).await, server.worker(2).await);
    assert_eq!(
        open.code("start transaction; insert into app.u values (1, 'duplicate')")
            .await,
        1062
    );
    let code = other.code(IMPATIENT_INSERT).await;
    assert_eq!(code, if is_mariadb() { OK } else { 1205 });
}

#[tokio::test]
async fn interrupted_installation_resumes_and_never_refuses_the_owner() {
    let server = Server::new();
    server.sql("create table app.u like app.t");
    let both = json!({"tables": [{"schema": "app", "name": "t"}, {"schema": "app", "name": "u"}]});
    let backend = server.backend(&boundary("Enforce", both.clone()));
    let request = ExamineRequest {
        owner: Some(owner(7)),
        ..Default::default()
    };
    let (mut current, mut former) = (server.worker(7).await, server.worker(6).await);

    // An open transaction stops the installation after the first table.
    let mut reader = server.session("web").await;
    reader
        .text("start transaction; select count(*) from app.u")
        .await;
    let error = backend.report(&request).await.unwrap_err().to_string();
    assert!(
        error.contains("app.u") && server.triggers() == "3",
        "{error}"
    );
    assert_eq!(
        [current.code(INSERT).await, former.code(INSERT).await],
        [OK, NOT_OWNER]
    );
    reader.text("commit").await;
    assert!(is_proven(&backend.report(&request).await.unwrap()));

    // Replace the triggers, and abandon each attempt one step later than the one before.
    let mut changed = shared("Enforce", "*");
    changed["metadata"]["generation"] = 2.into();
    let changed = server.backend(&changed);
    let is_done = Cell::new(false);
    let install = async {
        let owner = owner(7);
        for wakeups in (1..).step_by(3) {
            if interrupted(changed.activate_now(&owner), wakeups)
                .await
                .is_some()
            {
                break;
            }
        }
        is_done.set(true);
    };
    let write = async {
        while !is_done.get() {
            assert_eq!(
                [current.code(INSERT).await, former.code(INSERT).await],
                [OK, NOT_OWNER]
            );
        }
    };
    tokio::join!(install, write);
    assert!(is_proven(&changed.report(&request).await.unwrap()));
    assert_eq!(server.triggers(), "6");

    // A replica with the earlier spec does not undo the change.
    assert!(
        server
            .backend(&boundary("Observe", both))
            .activate_now(&owner(7))
            .await
            .is_err()
    );
    assert_eq!(former.code(INSERT).await, NOT_OWNER);
}

#[tokio::test]
async fn interrupted_activation_admits_one_owner_and_resumes() {
    let server = Server::new();
    let backend = server.enforcing();
    activate(&backend, 1).await;
    for epoch in 2.. {
        let is_complete = interrupted(backend.activate_now(&owner(epoch)), epoch)
            .await
            .is_some();
        // The new owner writes first: the abandoned statement may still move the fence.
        let codes = [
            server.worker(epoch).await.code(INSERT).await,
            server.worker(epoch - 1).await.code(INSERT).await,
        ];
        assert_ne!(codes, [OK, OK], "epoch {epoch}");
        activate(&backend, epoch).await;
        assert_eq!(server.worker(epoch - 1).await.code(INSERT).await, NOT_OWNER);
        if is_complete {
            break;
        }
    }
}

/// Abandons an operation when it is woken for the given time.
async fn interrupted<T, E>(
    operation: impl Future<Output = Result<T, E>>,
    wakeups: u64,
) -> Option<T> {
    let mut operation = std::pin::pin!(operation);
    let mut polls = 0;
    std::future::poll_fn(|context| {
        polls += 1;
        if polls > wakeups {
            None.into()
        } else {
            operation.as_mut().poll(context).map(Result::ok)
        }
    })
    .await
}

#[tokio::test]
async fn a_declared_table_keeps_its_guard_while_it_has_another_name() {
    let server = Server::new();
    let backend = server.enforcing();
    activate(&backend, 2).await;
    server.sql("rename table app.t to app.migrating");
    let repair = ExamineRequest {
        repair: true,
        ..Default::default()
    };
    let error = backend.examine_now(&repair).await.unwrap_err();
    assert!(error.to_string().contains("does not exist"), "{error}");
    server.sql("rename table app.migrating to app.t");
    assert_eq!(server.worker(1).await.code(INSERT).await, NOT_OWNER);
}

#[tokio::test]
async fn swapped_table_is_guarded_with_privileges_on_that_table_alone() {
    const SWAP: &str =
        "create table shop.new like shop.t; rename table shop.t to shop.old, shop.new to shop.t";
    let server = Server::new();
    server.sql("create schema shop; create table shop.t (n int); grant insert on shop.* to worker");
    let declared = boundary(
        "Enforce",
        json!({"tables": [{"schema": "shop", "name": "t"}]}),
    );
    server.grant(&declared, &[]);
    let backend = server.backend(&declared);
    activate(&backend, 1).await;
    let mut former = server.worker(1).await;

    server.sql(SWAP);
    activate(&backend, 2).await;
    assert_eq!(
        former.code("insert into shop.t values (1)").await,
        NOT_OWNER
    );
    server.sql("drop table shop.old");
    prove(&backend).await;
}

#[tokio::test]
async fn script_guards_a_swapped_table_once_the_old_triggers_are_dropped() {
    let server = Server::new();
    let script = print(&boundary("Enforce", json!({})), &[]);
    server.sql(&script);
    server.sql("create table app.new like app.t; rename table app.t to app.old, app.new to app.t");
    // MySQL stops the script with an error that names the trigger.
    let remedy = if is_mariadb() {
        server.sql(&script)
    } else {
        "drop table app.old".to_owned()
    };
    server.sql(&remedy);
    assert_eq!(server.sql(&script), "");
    assert_eq!(server.session("web").await.code(INSERT).await, NO_CLAIM);
}

#[tokio::test]
async fn removal_admits_every_writer_and_keeps_the_epoch() {
    let server = Server::new();
    let backend = server.enforcing();
    activate(&backend, 5).await;
    prove(&backend).await;
    let remove = |user| {
        let mut command = fencedlock();
        command
            .args(["guard", "remove", "db", "-n", "team", "--yes"])
            .env("FENCEDLOCK_DATABASE_URL", server.url(user));
        command
    };
    server.sql("grant all on fencedlock.* to web; grant select on mysql.* to web");
    let refused = remove("web").output().unwrap();
    assert!(
        !refused.status.success() && String::from_utf8_lossy(&refused.stderr).contains("TRIGGER"),
        "{refused:?}"
    );

    let mut forgetful = fencedlock();
    forgetful
        .args(["guard", "remove", "db", "--yes"])
        .env("FENCEDLOCK_DATABASE_URL", server.url("admin"));
    let warning = String::from_utf8(forgetful.output().unwrap().stderr).unwrap();
    assert!(
        warning.contains("nothing was removed") && warning.contains("--namespace"),
        "{warning}"
    );

    assert!(output(&mut remove("fencedlock"), "").contains("can write to app.t"));
    assert_eq!(
        (
            server.session("web").await.code(INSERT).await,
            server.triggers().as_str()
        ),
        (OK, "0")
    );
    let fence = eventually("the fence", async || backend.observe().await)
        .await
        .fence;
    assert_eq!(fence.unwrap().epoch.get(), 5);
    assert!(output(&mut remove("fencedlock"), "").starts_with("no table"));
}

#[tokio::test]
async fn switching_to_observe_admits_every_writer_despite_another_fault() {
    let server = Server::new();
    activate(&server.enforcing(), 1).await;
    let mut web = server.session("web").await;
    assert_eq!(web.code(INSERT).await, NO_CLAIM);
    let mut observing = boundary("Observe", json!({"writerUsers": ["dropped"]}));
    observing["metadata"]["generation"] = 100.into();
    let report = server
        .backend(&observing)
        .report(&ExamineRequest::default())
        .await;
    assert!(
        format!("{report:?}").contains("does not exist"),
        "{report:?}"
    );
    assert_eq!(web.code(INSERT).await, OK);
}

#[tokio::test]
async fn script_lists_the_triggers_of_an_earlier_spec() {
    let server = Server::new();
    assert_eq!(server.sql(&print(&boundary("Enforce", json!({})), &[])), "");
    let mut web = server.session("web").await;
    let drops = server.sql(&print(&shared("Enforce", "t"), &[]));
    assert_eq!(web.code(INSERT).await, NO_CLAIM);
    server.sql(&drops);
    assert_eq!(web.code(INSERT).await, OK);
}

#[tokio::test]
async fn no_proof_precedes_a_write_that_was_prepared_in_mode_observe() {
    let server = Server::new();
    activate(&server.backend(&boundary("Observe", json!({}))), 2).await;
    server.sql(&format!(
        "xa start 'late'; {INSERT}; xa end 'late'; xa prepare 'late'"
    ));
    let mut enforcing = boundary("Enforce", json!({}));
    enforcing["metadata"]["generation"] = 100.into();
    let backend = server.backend(&enforcing);
    assert!(
        !backend
            .report(&ExamineRequest::default())
            .await
            .is_ok_and(|report| is_proven(&report))
    );
    server.sql("xa commit 'late'");
    prove(&backend).await;
}

mod extended {
    use super::*;

    #[tokio::test]
    async fn script_installs_the_guard_where_the_operator_may_not() {
        let server = Server::new();
        server.sql(
            "set global log_bin_trust_function_creators = 0; create schema `my_shop`; \
             create table my_shop.`o'dd `` $$ é` (n int); grant insert on my_shop.* to worker",
        );
        let declared = |mode| {
            boundary(
                mode,
                json!({"tables": [{"schema": "my_shop", "name": "o'dd ` $$ é"}]}),
            )
        };
        server.grant(&declared("Observe"), &[]);
        let report = examine(&server.backend(&declared("Observe"))).await;
        assert_eq!(report.unproven_reason(), Some(Reason::NotSupported));
        assert!(
            report
                .unfinished()
                .unwrap()
                .contains("log_bin_trust_function_creators")
        );

        for mode in ["Observe", "Enforce", "Enforce"] {
            server.sql(&print(&declared(mode), &[]));
            let backend = server.backend(&declared(mode));
            activate(&backend, 2).await;
            let report = examine(&backend).await;
            assert!(
                report.unfinished().is_none() && is_proven(&report) == (mode == "Enforce"),
                "{report:#?}"
            );
        }
        let insert = "insert into my_shop.`o'dd `` $$ é` values (1)";
        assert_eq!(
            [
                server.worker(1).await.code(insert).await,
                server.worker(2).await.code(insert).await
            ],
            [NOT_OWNER, OK]
        );
    }

    #[tokio::test]
    async fn a_connection_that_died_during_an_installation_does_not_keep_the_guard_locked() {
        let server = Server::new();
        let proxy = Proxy::to(([127, 0, 0, 1], server.port).into()).await;
        let url = server
            .url("fencedlock")
            .replace(&server.port.to_string(), &proxy.address.port().to_string());
        let dying = backend_at(url, None, &boundary("Enforce", json!({})));
        let mut open = server.session("worker").await;
        open.text(&format!("start transaction; {INSERT}")).await;
        let waiting =
            "select count(*) from information_schema.processlist where state like '%metadata lock'";
        // Each attempt waits for only a second, which a busy machine can miss.
        let installation = eventually("an installation", async || {
            dying.activate_now(&owner(1)).await
        });
        tokio::select! {
            outcome = installation => panic!("{outcome:?}"),
            _ = eventually("the installation to wait", async || server.sql(waiting).trim() == "1") => proxy.drop_silently(),
        }
        open.text("rollback").await;
        let backend = server.enforcing();
        let error = backend.activate_now(&owner(2)).await.unwrap_err();
        assert!(
            error.to_string().contains("another operator replica"),
            "{error}"
        );
        eventually("the takeover", async || {
            backend.activate_now(&owner(2)).await.is_ok()
        })
        .await;
        assert_ne!(server.worker(1).await.code(INSERT).await, OK);
    }
}
