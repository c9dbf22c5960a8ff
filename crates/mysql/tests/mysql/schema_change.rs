//! The manual's recipe for pt-online-schema-change.

use std::{cell::Cell, fs, process::Command};

use fencedlock_store::ExamineRequest;
use fencedlock_test_servers::{BackendExt, FindingsExt, mysql::*};
use fencedlock_testkit::{eventually, repository};
use serde_json::json;

/// Holds the tool before it copies the rows, for as long as a file exists.
const PAUSE: &str = "sub before_copy_rows { open my $file, '>', 'paused'; \
                     select undef, undef, undef, 0.05 while -e 'paused' } 1;";

fn command(server: &Server, column: &str) -> Command {
    let mut command = Command::new("pt-online-schema-change");
    command.args(["--no-version-check", "--recursion-method=none", "--execute"]);
    command.arg(format!("--alter=add {column} int"));
    command.arg(format!(
        "u=root,S={},D=app,t=t",
        server.dir.path().join("socket").display()
    ));
    command.current_dir(&server.dir);
    command
}

/// Repeats a write that MariaDB has failed with error 1146, after it gave way to the tool's lock on both tables.
async fn claimed_write(session: &mut Session, insert: &str) -> u16 {
    eventually("the write", async || match session.code(insert).await {
        1146 if is_mariadb() => Err("error 1146"),
        code => Ok(code),
    })
    .await
}

#[tokio::test]
#[ignore = "needs percona-toolkit: make test-mysql VARIANT=extended"]
async fn the_guard_moves_to_the_new_table_while_the_application_writes() {
    // With MariaDB's default, the tool's copy can deadlock with an insert, also without a guard.
    let server = Server::with_options(&["--innodb-autoinc-lock-mode=2"]);
    let plugin =
        fs::read_to_string(repository().join("examples/pt-online-schema-change.pl")).unwrap();
    fs::write(server.dir.path().join("plugin.pl"), plugin + PAUSE).unwrap();
    let paused = server.dir.path().join("paused");
    for (index, (mode, name)) in [
        ("Observe", "t"),
        ("Observe", "*"),
        ("Enforce", "t"),
        ("Enforce", "*"),
    ]
    .into_iter()
    .enumerate()
    {
        let mut declared = shared(mode, name);
        if name == "*" {
            declared["spec"]["mysql"]["sharedTables"][0]["except"] = json!(["_t_new", "_t_old"]);
        }
        let backend = server.backend(&declared);
        activate(&backend, 2).await;
        server.assert_guarded(&backend, mode).await;
        let unchanged = command(&server, "never").output().unwrap();
        assert!(
            !unchanged.status.success()
                && String::from_utf8_lossy(&unchanged.stderr).contains("--preserve-triggers")
        );

        let mut recipe = command(&server, &format!("c{index}"));
        recipe.args(["--preserve-triggers", "--plugin=./plugin.pl"]);
        let tool = tokio::task::spawn_blocking(move || output(&mut recipe, ""));
        let (is_done, written) = (Cell::new(false), Cell::new(0));
        let change = async {
            eventually("the tool to pause", async || {
                paused.exists() || tool.is_finished()
            })
            .await;
            // A proof while the new table exists.
            let report =
                eventually("an examination", async || backend.report(&known()).await).await;
            assert_eq!(is_proven(&report), mode == "Enforce", "{report:#?}");
            fs::remove_file(&paused).ok();
            tool.await.unwrap();
            is_done.set(true);
        };
        let write = async {
            let (mut web, mut current, mut former) = (
                server.session("web").await,
                server.worker(2).await,
                server.worker(1).await,
            );
            while !is_done.get() {
                let insert = format!("insert into app.t (v) values ('round {index}')");
                web.text(&insert).await;
                assert_eq!(claimed_write(&mut current, &insert).await, OK);
                written.set(written.get() + 2);
                let refusal = if mode == "Enforce" { NOT_OWNER } else { OK };
                assert_eq!(claimed_write(&mut former, INSERT).await, refusal);
            }
        };
        tokio::join!(change, write);
        let rows = server.sql(&format!(
            "select count(*) from app.t where v = 'round {index}' and c{index} is null"
        ));
        assert_eq!(
            (rows, server.triggers().as_str()),
            (written.get().to_string(), "3")
        );
        server.assert_guarded(&backend, mode).await;
    }
}

/// The twin of the test above. In MySQL a role has a host, so the tool needs no plugin there.
#[tokio::test]
#[ignore = "needs percona-toolkit: make test-mysql VARIANT=extended"]
async fn triggers_that_the_tool_breaks_without_the_plugin_are_reported_and_repaired() {
    let server = Server::new();
    for mode in ["Observe", "Enforce"] {
        let backend = server.backend(&shared(mode, "t"));
        activate(&backend, 2).await;
        server.assert_guarded(&backend, mode).await;
        output(
            command(&server, &format!("in_{mode}")).arg("--preserve-triggers"),
            "",
        );
        if is_mariadb() {
            assert_eq!(
                server.session("web").await.code(INSERT).await,
                DEFINER_MISSING
            );
            let finding = backend
                .report(&known())
                .await
                .unwrap()
                .guard_altered()
                .unwrap();
            assert!(
                finding.contains("writes to table app.t are failing"),
                "{finding}"
            );
            backend
                .report(&ExamineRequest {
                    repair: true,
                    ..known()
                })
                .await
                .unwrap();
        }
        assert_eq!(server.session("web").await.code(INSERT).await, OK);
        server.assert_guarded(&backend, mode).await;
    }
}
