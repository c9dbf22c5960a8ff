//! Manual installation of a guard when the operator's role lacks the privileges, and permanent removal.

use std::{
    io::Write,
    process::{Command, Stdio},
};

use fencedlock_core::api::GuardMode;
use fencedlock_store::{Activation, proof::conclude};
use fencedlock_test_servers::{
    FindingsExt,
    postgres::{Db, activate, claim, connect, examine, sqlstate, text},
};
use fencedlock_testkit::program;
use k8s_openapi::jiff::Timestamp;
use serde_json::json;

use crate::shared::keys::claim_state;

/// Runs the `fencedlock` binary and returns its exit code and output.
pub fn fencedlock(args: &[&str], input: &str, url: Option<&str>) -> (i32, String) {
    let mut command = Command::new(program());
    command
        .args(args)
        .env_remove("FENCEDLOCK_DATABASE_URL")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    if let Some(url) = url {
        command.env("FENCEDLOCK_DATABASE_URL", url);
    }
    let mut child = command.spawn().unwrap();
    child
        .stdin
        .take()
        .unwrap()
        .write_all(input.as_bytes())
        .unwrap();
    let output = child.wait_with_output().unwrap();
    (
        output.status.code().unwrap(),
        String::from_utf8_lossy(&output.stdout).into_owned()
            + &String::from_utf8_lossy(&output.stderr),
    )
}

/// The table owner applies the script with plain psql, as documented. A single error names the missing
/// privilege; once that is granted, the script succeeds.
#[tokio::test]
async fn the_script_reports_the_table_owners_missing_privilege() {
    for schema_exists in [false, true] {
        let db = Db::new().await;
        let name = &db.name;
        let owner = &db.owner;
        let operator = &db.operator;
        db.admin
            .batch_execute(&format!(
                "alter role {owner} login password '{owner}'; revoke {owner} from {operator}"
            ))
            .await
            .unwrap();
        if schema_exists {
            db.admin
                .batch_execute(&format!(
                    "create schema fencedlock authorization {operator}"
                ))
                .await
                .unwrap();
        }
        let manifest = json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "WriteBoundary",
            "metadata": {"name": "db", "namespace": "team"},
            "spec": {"lockRef": {"name": "writer"}, "type": "Postgres", "mode": "Enforce",
            "postgres": db.spec()}});
        let (code, script) = fencedlock(
            &["guard", "print", "--operator-role", operator],
            &manifest.to_string(),
            None,
        );
        assert_eq!(code, 0, "{script}");
        let apply = || {
            let mut psql = Command::new("psql")
                .args(["-Xq", &db.url(owner)])
                .stdin(Stdio::piped())
                .stderr(Stdio::piped())
                .spawn()
                .unwrap();
            psql.stdin
                .take()
                .unwrap()
                .write_all(script.as_bytes())
                .unwrap();
            String::from_utf8(psql.wait_with_output().unwrap().stderr).unwrap()
        };
        let grant = if schema_exists {
            format!("GRANT USAGE, CREATE ON SCHEMA fencedlock TO {owner} WITH GRANT OPTION")
        } else {
            format!("GRANT CREATE ON DATABASE {name} TO {owner}")
        };
        let stderr = apply();
        assert!(
            stderr.matches("ERROR").count() == 1 && stderr.contains(&format!("HINT:  {grant}\n")),
            "{stderr}"
        );
        db.admin.batch_execute(&grant).await.unwrap();
        let stderr = apply();
        assert!(
            !stderr.contains("ERROR") && !stderr.contains("WARNING"),
            "{stderr}"
        );
        assert_eq!(
            activate(&db.boundary(GuardMode::Enforce), 7, "a").await,
            Activation::Activated
        );
        assert_eq!(write_at_epoch(&db, 6).await, "FL002");
    }
}

async fn write_at_epoch(db: &Db, epoch: u64) -> String {
    sqlstate(
        &db.session_with_claim(&claim(epoch, "a")).await,
        "update t set v = v",
    )
    .await
}

#[tokio::test]
async fn one_command_gives_a_test_database_a_guard_and_leaves_another_guard_alone() {
    let db = Db::new().await;
    let url = db.url("postgres");
    let install = |lock| {
        let args = [
            "guard",
            "install-for-tests",
            lock,
            "--worker-role",
            &db.writer,
        ];
        fencedlock(&args, "", Some(&url))
    };
    let tests = db.session(&db.writer).await;
    let take =
        "select fencedlock.take_checked('team/writer', fencedlock.ticket('team/writer'), 'k')";
    let enter =
        async |claim: &str| sqlstate(&tests, &format!("select fencedlock.enter('{claim}')")).await;

    // It can be repeated.
    assert_eq!(install("team/writer").0, 0);
    let former = text(&tests, take).await;
    assert_eq!(install("team/writer").0, 0);
    assert_eq!(enter(&former).await, "ok");

    let current = text(&tests, take).await;
    assert_eq!(
        [enter(&former).await, enter(&current).await],
        ["FL002", "ok"]
    );

    assert_eq!(claim_state(&tests, "team/writer=mode").await, "testing");

    let remove = [
        "guard",
        "remove",
        "writer_for_tests",
        "-n",
        "team",
        "--purge",
        "--yes",
    ];
    assert_eq!(fencedlock(&remove, "", Some(&url)).0, 0);
    let manifest = json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "WriteBoundary",
        "metadata": {"name": "db", "namespace": "team"},
        "spec": {"lockRef": {"name": "writer"}, "type": "Postgres", "mode": "Enforce", "postgres": {
            "connection": {"secretKeyRef": {"name": "db", "key": "url"}}, "transactions": {}, "writerRoles": [db.writer]}}});
    let print = ["guard", "print", "--operator-role", &db.operator];
    let (_, script) = fencedlock(&print, &manifest.to_string(), None);
    db.admin.batch_execute(&script).await.unwrap();
    let current = text(&tests, take).await;

    for (lock, expected) in [
        ("team/writer", "another write boundary"),
        ("writer", "NAMESPACE/NAME"),
    ] {
        let (code, output) = install(lock);
        assert!(code != 0 && output.contains(expected), "{output}");
    }
    assert_eq!(enter(&current).await, "ok");
    assert_eq!(claim_state(&tests, "team/writer=mode").await, "enforced");
}

#[tokio::test]
async fn a_database_that_an_operator_uses_gets_no_guard_for_tests() {
    let db = Db::new().await;
    examine(&db.fenced(1, "a").await).await;

    let args = ["guard", "install-for-tests", "team/other"];
    let (code, output) = fencedlock(&args, "", Some(&db.url("postgres")));
    assert!(
        code != 0 && output.contains("an operator has guarded"),
        "{output}"
    );
}

#[test]
fn guard_print_and_remove_report_invalid_input() {
    let secret = "hunter2";
    let url = format!("postgresql://a:{secret}@127.0.0.1:1/x");
    for (args, input, url, expected) in [
        (
            &["guard", "print", "--operator-role", "o"][..],
            "{}",
            None,
            "there is no WriteBoundary of type Postgres",
        ),
        (&["guard", "print"], "", None, "--operator-role"),
        (
            &["guard", "remove", "db", "--yes"],
            "",
            None,
            "FENCEDLOCK_DATABASE_URL",
        ),
        (
            &["guard", "remove", "db", "--yes"],
            "",
            Some(url.as_str()),
            "127.0.0.1:1",
        ),
    ] {
        let (code, text) = fencedlock(args, input, url);
        assert!(
            code == 2 && text.contains(expected) && !text.contains(secret),
            "{code} {text}"
        );
    }
}

mod extended {
    use super::*;

    #[tokio::test]
    async fn a_guard_is_installed_and_removed_manually() {
        let db = Db::new().await;
        // The operator's role may neither create anything nor own the tables.
        db.admin
            .batch_execute(&format!(
                "revoke {owner} from {operator}; revoke create on database {name} from {operator}; create \
                 table p (id int) partition by list (id); create table p_1 partition of p for values in (1); \
                 alter table p owner to {owner}; alter table p_1 owner to {owner}; grant select, insert, \
                 update, delete on p, p_1 to {writer}",
                owner = db.owner,
                operator = db.operator,
                name = db.name,
                writer = db.writer
            ))
            .await
            .unwrap();
        for mode in [GuardMode::Enforce, GuardMode::Observe, GuardMode::Enforce] {
            let mut postgres = db.spec();
            postgres["tables"] =
                json!([{"schema": "public", "name": "t"}, {"schema": "public", "name": "p"}]);
            let manifest = json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "WriteBoundary",
                "metadata": {"name": "db", "namespace": "team"},
                "spec": {"lockRef": {"name": "writer"}, "type": "Postgres", "mode": format!("{mode:?}"),
                "postgres": postgres}});
            let (code, script) = fencedlock(
                &["guard", "print", "--operator-role", &db.operator],
                &manifest.to_string(),
                None,
            );
            assert_eq!(code, 0, "{script}");
            for _ in 0..2 {
                db.admin
                    .batch_execute(&script)
                    .await
                    .unwrap_or_else(|error| panic!("{error:?}\n{script}"));
            }
            let boundary = db.declared(postgres, mode, 4);
            let examined = examine(&boundary).await;
            assert_eq!(
                (examined.guard_altered().as_ref(), &examined.bypasses()[..]),
                (None, &[][..])
            );
            assert_eq!(
                conclude(&examined, None, Some(4), Timestamp::now())
                    .1
                    .is_some(),
                mode == GuardMode::Enforce,
                "{examined:?}"
            );
        }
        let mut postgres = db.spec();
        postgres["tables"] =
            json!([{"schema": "public", "name": "t"}, {"schema": "public", "name": "p"}]);
        let boundary = db.declared(postgres, GuardMode::Enforce, 4);
        assert_eq!(activate(&boundary, 7, "a").await, Activation::Activated);
        let stale = db.session_with_claim(&claim(6, "z")).await;
        assert_eq!(
            sqlstate(&stale, "insert into p_1 values (1)").await,
            "FL002"
        );

        let root = db.url("postgres");
        let (code, text) = fencedlock(&["guard", "remove", "db", "-n", "team"], "", Some(&root));
        assert!(
            code == 1 && text.contains("--yes") && text.contains("delete the WriteBoundary"),
            "{text}"
        );
        assert_eq!(
            sqlstate(&stale, "update t set v = v").await,
            "FL002",
            "nothing was done"
        );
        for flags in [&["--yes"][..], &["--yes", "--purge"]] {
            let (_, text) = fencedlock(
                &[&["guard", "remove", "db"], flags].concat(),
                "",
                Some(&root),
            );
            assert!(
                text.contains("nothing was removed") && text.contains("--namespace"),
                "{text}"
            );
        }
        let (code, text) = fencedlock(
            &["guard", "remove", "db", "-n", "team", "--yes"],
            "",
            Some(&root),
        );
        assert!(code == 0 && text.contains("public.t"), "{text}");
        assert_eq!(
            sqlstate(
                &connect(&db.url(&db.writer)).await,
                "update t set v = v; insert into p_1 values (1)"
            )
            .await,
            "ok"
        );
        let (_, again) = fencedlock(
            &["guard", "remove", "db", "-n", "team", "--yes"],
            "",
            Some(&root),
        );
        assert!(
            again.contains("no table of this database") && !again.contains("warning"),
            "{again}"
        );
    }
}
