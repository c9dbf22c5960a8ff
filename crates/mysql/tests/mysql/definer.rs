//! The account that a guard runs as, when the operator's user changes or a table is renamed.

use fencedlock_mysql::MySql;
use fencedlock_store::ExamineRequest;
use fencedlock_test_servers::{BackendExt, FindingsExt, mysql::*};
use serde_json::json;

const DENIED: u16 = 1142;

/// A server whose operator has only the grants of a boundary with the one table `app.t`.
fn server() -> Server {
    let server = Server::new();
    server.sql(
        "drop role fencedlock_guard; drop user fencedlock; create user fencedlock identified by 'fencedlock'",
    );
    server.grant(&shared("Enforce", "t"), &["--database-epochs"]);
    server
}

fn backend(server: &Server, login: &str, mode: &str, table: &str) -> MySql {
    backend_at(server.url(login), None, &shared(mode, table)).with_database_epochs(Some(true))
}

/// The results of a write of the web tier, and of a take with a write.
async fn writes(server: &Server, table: &str) -> [u16; 2] {
    let insert = format!("insert into app.{table} (v) values ('x')");
    let mut worker = server.session("worker").await;
    let owner = async {
        let ticket = worker.try_text("call fencedlock.ticket('team/a')").await?;
        let claim = worker
            .try_text(&format!(
                "call fencedlock.take_key('team/a', {ticket}, 'k')"
            ))
            .await?;
        worker.claim(&claim).await;
        worker.try_text(&insert).await
    };
    [
        server.session("web").await.code(&insert).await,
        owner.await.err().unwrap_or(OK),
    ]
}

/// Creates another user for the operator, with the grants that `guard print` lists.
fn add_login(server: &Server, login: &str) {
    server.sql(&format!("create user {login} identified by '{login}'"));
    let script = print(&shared("Enforce", "t"), &["--database-epochs"]);
    let grants = script
        .split_once("-- The operator does the rest")
        .unwrap()
        .0;
    server.sql(&grants.replace("`fencedlock`@`%`", &format!("`{login}`@`%`")));
}

#[tokio::test]
async fn writes_survive_a_renamed_table_and_a_restricted_or_dropped_operator() {
    for mode in ["Observe", "Enforce"] {
        let server = server();
        assert_eq!(
            examine(&backend(&server, "fencedlock", mode, "t"))
                .await
                .notes(),
            [""; 0]
        );
        server.sql("rename table app.t to app.sales");
        assert_eq!(writes(&server, "sales").await, [OK, OK], "{mode}");
        server.sql(
            "rename table app.sales to app.t; revoke all privileges, grant option from fencedlock",
        );
        assert_eq!(writes(&server, "t").await, [OK, OK], "{mode}");
        server.sql("drop user fencedlock");
        assert_eq!(writes(&server, "t").await, [OK, OK], "{mode}");

        add_login(&server, "second");
        let report = backend(&server, "second", mode, "t")
            .report(&known())
            .await
            .unwrap();
        assert!(
            !report.voids_proof && is_proven(&report) == (mode == "Enforce"),
            "{report:#?}"
        );
    }
}

#[tokio::test]
async fn a_renamed_table_delays_no_takeover_once_the_boundary_has_its_new_name() {
    let server = server();
    activate(&server.enforcing(), 1).await;
    server.sql("rename table app.t to app.sales");
    let renamed = server.backend(&boundary(
        "Enforce",
        json!({"tables": [{"schema": "app", "name": "sales"}]}),
    ));
    activate(&renamed, 2).await;
    let insert = "insert into app.sales (v) values ('x')";
    assert_eq!(
        [
            server.worker(2).await.code(insert).await,
            server.worker(1).await.code(insert).await
        ],
        [OK, NOT_OWNER]
    );
}

#[tokio::test]
async fn the_triggers_of_the_script_outlast_the_administrator_who_applied_it() {
    let server = server();
    let script = print(&shared("Enforce", "t"), &["--database-epochs"]);
    let installation = format!(
        "--{}",
        script
            .split_once("-- The operator does the rest")
            .unwrap()
            .1
    );
    // The second time, the script adds its triggers beside those of the role.
    for _ in 0..2 {
        assert_eq!(server.sql_as("admin", &installation), "");
        prove(&backend(&server, "fencedlock", "Enforce", "t")).await;
        assert_eq!(server.triggers(), "3");
    }
    server.sql("drop user admin");
    assert_eq!(writes(&server, "t").await, [OK, OK]);
}

/// The twin of the tests above: once the role is broken, the guard has to run as a login.
#[tokio::test]
async fn a_guard_that_cannot_run_is_reported_and_repaired() {
    let repair = ExamineRequest {
        repair: true,
        ..known()
    };
    for mode in ["Observe", "Enforce"] {
        let server = server();
        add_login(&server, "second");
        examine(&backend(&server, "fencedlock", mode, "t")).await;
        for (change, login, error, cause) in [
            (
                "revoke trigger on app.* from fencedlock_guard",
                "fencedlock",
                DENIED,
                "lacks TRIGGER",
            ),
            (
                "drop role fencedlock_guard; drop user fencedlock",
                "second",
                DEFINER_MISSING,
                "does not exist",
            ),
        ] {
            let backend = backend(&server, login, mode, "t");
            server.sql(change);
            let [web, _] = writes(&server, "t").await;
            assert_eq!(web, error, "{mode}: {change}");
            let finding = backend
                .report(&known())
                .await
                .unwrap()
                .guard_altered()
                .unwrap();
            assert!(
                finding.contains("writes to table app.t are failing") && finding.contains(cause),
                "{finding}"
            );

            server.sql("set global log_bin_trust_function_creators = 0");
            let blocked = format!("{:?}", backend.report(&repair).await);
            assert!(
                blocked.contains("are failing") && blocked.contains("could not repair"),
                "{blocked}"
            );
            server.sql("set global log_bin_trust_function_creators = 1");

            let report = backend.report(&repair).await.unwrap();
            assert_eq!(
                is_proven(&report),
                mode == "Enforce" && login == "second",
                "{report:#?}"
            );
            assert!(
                report
                    .notes()
                    .iter()
                    .any(|note| note.contains("the triggers run as user"))
            );
            assert_eq!(
                (writes(&server, "t").await, server.triggers().as_str()),
                ([OK, OK], "3"),
                "{mode}"
            );
        }
    }
}

#[tokio::test]
async fn a_new_login_takes_over_the_triggers_of_its_predecessor() {
    let server = server();
    add_login(&server, "second");
    server.sql("drop role fencedlock_guard");
    for login in ["fencedlock", "second"] {
        examine(&backend(&server, login, "Enforce", "t")).await;
    }
    server.sql("drop user fencedlock");
    assert_eq!(server.session("web").await.code(INSERT).await, OK);
}
