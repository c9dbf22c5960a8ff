//! Dumps and restores with the real tool: `mariadb-dump`, or the `mysqldump` that `MYSQL_DUMP` names.

use fencedlock_store::{ExamineRequest, MovedBy};
use fencedlock_test_servers::{BackendExt, mysql::*};
use fencedlock_testkit::reserve_port;
use serde_json::json;

const CONFIRMED: [&str; 2] = ["open-copy", "--confirm-copy"];

fn restore_into(server: &Server, schema: &str, dump: &[u8]) {
    server.load(
        &[
            format!("create schema if not exists {schema}; use {schema};\n").as_bytes(),
            dump,
        ]
        .concat(),
    );
}

/// A developer's server, which has none of the original's users.
fn test_server() -> Server {
    let server = Server::start(&[]);
    server.sql(
        "create user dba identified by 'dba', dev identified by 'dev'; grant all on *.* to dba with grant option; \
         grant select, insert, update, delete on app.* to dev",
    );
    server
}

#[tokio::test]
async fn a_restore_in_place_keeps_the_guard() {
    let server = Server::new();
    for mode in ["Observe", "Enforce"] {
        let backend = server.backend(&shared(mode, "t"));
        activate(&backend, 2).await;
        server.assert_guarded(&backend, mode).await;
        for arguments in [&["app", "t"][..], &COMPLETE] {
            let (saved, rows) = (server.dump(arguments), server.sql("select * from app.t"));
            assert_eq!(server.session("web").await.code(INSERT).await, OK);
            restore_into(&server, "app", &saved);
            assert_eq!(server.sql("select * from app.t"), rows);
            activate(&backend, 2).await;
            server.assert_guarded(&backend, mode).await;
        }
    }
}

#[tokio::test]
async fn checked_transactions_work_after_a_restore_and_in_an_opened_copy() {
    let (original, copy) = (Server::new(), test_server());
    let backend = original.checking("Enforce");
    prove(&backend).await;
    let mut worker = original.session("worker").await;
    let (former, current) = (
        worker.take_checked("k").await.unwrap(),
        worker.take_checked("k").await.unwrap(),
    );
    let saved = original.dump(&COMPLETE);
    original.load(&saved);
    let next = worker.take_checked("other").await.unwrap();
    assert_eq!(
        [
            worker.write_checked(&current).await,
            worker.write_checked(&next).await
        ],
        [NOT_OWNER, OK]
    );
    assert!(is_proven(&backend.report(&known()).await.unwrap()));
    let error = Server::guard_command(&original.url("admin"), &CONFIRMED).unwrap_err();
    assert!(error.contains("not a copy"), "{error}");

    // Without its routines, nothing shows that this server lacks the guard's role.
    copy.load(&original.dump(&["--databases", "app", "fencedlock"]));
    let error = Server::guard_command(&copy.url("dba"), &["open-copy"]).unwrap_err();
    assert!(error.contains("--confirm-copy"), "{error}");
    copy.load(&saved);
    assert!(
        Server::guard_command(&copy.url("dba"), &["open-copy"])
            .unwrap()
            .contains("team/db")
    );
    let mut dev = copy.session("dev").await;
    assert_eq!(
        [
            dev.write_checked(&former).await,
            dev.write_checked(&current).await
        ],
        [NOT_OWNER, OK]
    );
    let taken = dev.take_checked("k").await.unwrap();
    assert_eq!(
        [
            dev.write_checked(&current).await,
            dev.write_checked(&taken).await
        ],
        [NOT_OWNER, OK]
    );
    assert_eq!(dev.end_hold(&taken, true).await, "enforced required");
    dev.hold("k").await;
}

#[tokio::test]
async fn a_boundary_closes_an_opened_copy() {
    let (original, copy) = (Server::new(), Server::new());
    let [on_original, on_copy] =
        [&original, &copy].map(|server| server.enforcing().with_database_epochs(Some(true)));
    prove(&on_original).await;
    copy.load(&original.dump(&COMPLETE));
    let mut web = copy.session("web").await;
    assert!(
        web.refusal(INSERT)
            .await
            .unwrap()
            .ends_with("fencedlock explain FL001")
    );
    Server::guard_command(&copy.url("admin"), &CONFIRMED).unwrap();
    web = copy.session("web").await;
    web.take("team/a", "k").await;
    assert_eq!(web.code(INSERT).await, OK);

    let request = ExamineRequest {
        moved_by: MovedBy::Owners {
            floor: 0,
            newest: None,
        },
        ..Default::default()
    };
    assert!(is_proven(&on_copy.report(&request).await.unwrap()));
    assert_eq!(
        [
            web.code(INSERT).await,
            web.code("call fencedlock.take_key('team/a', 0, 'x')").await
        ],
        [NO_CLAIM, 30003]
    );
}

#[tokio::test]
async fn opening_a_copy_in_another_schema_leaves_the_original_closed() {
    const WRITE: &str = "insert into staging.t (v) values ('x')";
    let server = Server::new();
    let backend = server.enforcing();
    activate(&backend, 2).await;
    restore_into(&server, "staging", &server.dump(&["app"]));
    let mut admin = server.session("admin").await;
    assert_ne!(admin.code(WRITE).await, OK);
    Server::guard_command(&format!("{}/staging", server.url("admin")), &["open-copy"]).unwrap();
    assert_eq!(
        [admin.code(WRITE).await, admin.code(INSERT).await],
        [OK, NO_CLAIM]
    );
    server.assert_guarded(&backend, "Enforce").await;
}

/// Asserts that `open-copy` asks for a confirmation, with and without a schema in the URL, and changes nothing.
async fn assert_stays_closed(server: &Server, case: &str) {
    for schema in ["", "/app"] {
        let error =
            Server::guard_command(&(server.url("admin") + schema), &["open-copy"]).unwrap_err();
        assert!(
            error.contains("may be the original") && error.contains("--confirm-copy"),
            "{case}: {error}"
        );
        assert_eq!(
            server.session("web").await.code(INSERT).await,
            NO_CLAIM,
            "{case}"
        );
    }
}

#[tokio::test]
async fn an_original_that_no_operator_has_examined_since_its_start_is_not_opened() {
    let mut server = Server::new();
    server.sql(include_str!("format_3/enforce.sql"));
    assert_stays_closed(&server, "the previous release").await;
    server.sql(&print(&boundary("Enforce", json!({})), &[]));
    assert_stays_closed(&server, "the script").await;

    // A copy beside the script's guard.
    restore_into(&server, "staging", &server.dump(&["app"]));
    assert_stays_closed(&server, "the script and a copy").await;
    Server::guard_command(&format!("{}/staging", server.url("admin")), &CONFIRMED).unwrap();
    let mut admin = server.session("admin").await;
    assert_eq!(
        [
            admin.code("insert into staging.t (v) values ('x')").await,
            admin.code(INSERT).await
        ],
        [OK, NO_CLAIM]
    );

    prove(&server.enforcing()).await;
    // The new port stands for a failover.
    server.port = reserve_port();
    server.restart(&[]);
    assert_stays_closed(&server, "another server process").await;
    Server::guard_command(&format!("{}/app", server.url("admin")), &CONFIRMED).unwrap();
    assert_eq!(
        (
            server.session("web").await.code(INSERT).await,
            server.triggers().as_str()
        ),
        (OK, "3")
    );
}

mod extended {
    use super::*;

    #[tokio::test]
    async fn a_copy_on_another_server_stays_closed_until_one_command_opens_it() {
        let (original, copy) = (Server::new(), test_server());
        let without_routines = ["--databases", "app", "fencedlock"];
        for mode in ["Observe", "Enforce"] {
            let backend = original
                .backend(&boundary(mode, json!({})))
                .with_database_epochs(Some(true));
            examine(&backend).await;
            let mut worker = original.session("worker").await;
            let (former, current) = (
                worker.take("team/a", "k").await,
                worker.take("team/a", "k").await,
            );
            for arguments in [&COMPLETE[..], &without_routines, &["app"]] {
                let case = format!("{mode} {arguments:?}");
                let has_fences = arguments.contains(&"fencedlock");
                copy.sql("drop schema if exists app; drop schema if exists fencedlock");
                restore_into(&copy, "app", &original.dump(arguments));
                assert_eq!(
                    copy.session("dev").await.code(INSERT).await,
                    1449,
                    "{case}: the triggers' user is missing"
                );

                // The command can be repeated.
                let text = Server::guard_command(&copy.url("dba"), &["open-copy"]).unwrap();
                assert!(
                    text.contains(if has_fences {
                        "team/db"
                    } else {
                        "an unknown boundary"
                    }),
                    "{case}: {text}"
                );
                Server::guard_command(&format!("{}/app", copy.url("dba")), &["open-copy"]).unwrap();
                let mut dev = copy.session("dev").await;
                assert_eq!(dev.code(INSERT).await, OK, "{case}");
                let refusal = if mode == "Enforce" && has_fences {
                    NOT_OWNER
                } else {
                    OK
                };
                for (claim, expected) in [(&former, refusal), (&current, OK)] {
                    assert_eq!(
                        copy.claiming("dev", claim).await.code(INSERT).await,
                        expected,
                        "{case}"
                    );
                }
                let taken = dev.take("team/a", "k").await;
                dev.claim(&taken).await;
                dev.text(&format!(
                    "call fencedlock.extend_key('team/a', @fencedlock_claim); {INSERT}"
                ))
                .await;
                let taken = dev.take_checked("k").await.unwrap();
                assert_eq!(dev.write_checked(&taken).await, OK, "{case}");

                let held = dev.hold("new").await;
                assert_eq!(dev.write_checked(&held).await, OK, "{case}");
                let ended = dev.end_hold(&held, true).await;
                assert_eq!(ended == "removed unknown", !has_fences, "{case}: {ended}");
            }
            let error = Server::guard_command(&original.url("admin"), &CONFIRMED).unwrap_err();
            assert!(error.contains("not a copy"), "{error}");
        }
        assert_eq!(original.session("web").await.code(INSERT).await, NO_CLAIM);
    }
}
