//! `status.problems` lists everything at once, and the output of `fencedlock status --fixes` can be applied as it is.

use std::process::Command;

use fencedlock_core::api::Verdict;
use fencedlock_lab::{Lab, RunningOperator, lease::acquired_at};
use fencedlock_test_servers::postgres::{Db, Server, sqlstate, text};
use fencedlock_testkit::{eventually, tools::tool};
use serde_json::{Value, json};

use crate::{
    init::Shell,
    postgres::{boundary, critical_lock, enforced},
    rounds::accepted,
};

/// A name that breaks out of any SQL, YAML or shell quoting that is wrong.
const ADMINISTRATOR: &str = "d'b\"a $(false): x";

/// Waits until the fixes contain all of `expected`, then accepts them all and runs them.
async fn apply_fixes(lab: &Lab, server: &Server, db: &Db, expected: &[&str]) {
    let fixes = lab
        .until_shown("the fixes", async || {
            let fixes = lab.fencedlock(&["status", "a", "--fixes"]);
            let is_complete = expected.iter().all(|part| fixes.contains(part));
            if is_complete {
                Ok(fixes)
            } else {
                Err(fixes + &lab.fencedlock(&["status", "a"]))
            }
        })
        .await;

    // An event may abbreviate the problems of a proof that ran between two fixes.
    let status = lab.fencedlock(&["status", "a"]);
    let before_events = status.split("\nEvents:").next().unwrap();
    assert!(
        !before_events.contains(" more)") && !status.contains("Conditions:"),
        "{status}"
    );
    let path = format!(
        "{}:{}",
        tool("kubectl").parent().unwrap().display(),
        std::env::var("PATH").unwrap()
    );
    let output = Command::new("bash")
        .args(["-eo", "pipefail", "-c", &accepted(&fixes)])
        .envs([
            ("PATH", path),
            ("URL_FOR_DB", verified_url(db)),
            ("CLIENT_FOR_DB", format!("psql -X {}", db.url("postgres"))),
        ])
        .envs([
            ("KUBECONFIG", &lab.plane.kubeconfig),
            ("CA_FOR_DB", &server.dir.join("ca.crt")),
        ])
        .output()
        .unwrap();
    assert!(output.status.success(), "{fixes}\n{output:?}");
}

fn replace_secret(lab: &Lab, key: &str, url: &str) {
    let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "db"}, "stringData": {key: url}});
    lab.plane.kubectl(
        &[
            "delete",
            "secret",
            "db",
            "--ignore-not-found",
            "-n",
            &lab.namespace,
        ],
        "",
    );
    lab.plane.kubectl(
        &["create", "-n", &lab.namespace, "-f", "-"],
        &secret.to_string(),
    );
}

fn verified_url(db: &Db) -> String {
    db.url(&db.operator)
        .replace("127.0.0.1", "localhost")
        .replace("disable", "verify-full")
}

/// Declares a lock with a new user's mistakes, apart from those in the Secret.
async fn declare_with_mistakes(lab: &Lab, db: &Db) -> RunningOperator {
    let Db {
        name,
        operator,
        owner,
        writer,
        ..
    } = db;
    let administrator = format!("\"{}\"", ADMINISTRATOR.replace('"', "\"\""));
    let mistakes = format!(
        "revoke {owner}, {writer} from {operator}; revoke create on database {name} from {operator};
         grant all on t to {writer};
         create role {administrator} login createrole in role {owner};
         create role second login superuser; create role third login superuser"
    );
    db.admin.batch_execute(&mistakes).await.unwrap();
    for table in ["run_log", "outbox"] {
        db.create_table(table, "(v text)").await;
    }
    let running = lab.operator_with_short_timers().await;
    let mut spec = boundary(db, "Observe");
    spec["proof"] = Value::Null;
    spec["harmlessWrites"] = json!([{"target": "run_log", "reason": "only appended to"}]);
    lab.declare_boundary("db", spec).await;
    let mut lock = critical_lock();
    lock["writeBoundaries"] = json!([]);
    lab.declare_spec("a", lock).await;
    lab.lease("a").put(Some("x"), Some(0), acquired_at(0)).await;
    running
}

/// The two rounds that remain once the operator can log in.
async fn fix_the_database_and_enforce(lab: &Lab, server: &Server, db: &Db) {
    let grants = [&db.owner, &db.writer].map(|role| format!("GRANT {role} TO {}", db.operator));
    let everything = [
        "GRANT CREATE ON DATABASE",
        &grants[0],
        &grants[1],
        "REVOKE TRIGGER ON public.t",
        "$(false)",
        "role: \"second\"",
        "role: \"third\"",
        "target: \"public.outbox\"",
        "target: \"public.run_log\"",
        "ACCEPTS A RISK",
        "Observing at write boundary db",
    ];
    apply_fixes(lab, server, db, &everything).await;
    assert!(
        !lab.fencedlock(&["status", "a", "--fixes"])
            .contains("mode:"),
        "the switch is not known to be safe yet"
    );
    apply_fixes(lab, server, db, &["mode: \"Enforce\""]).await;
    lab.until("a", "Enforced", |status| {
        status.verdict == Some(Verdict::Enforced)
    })
    .await;
    lab.until_shown("no problem", async || {
        lab.fencedlock(&["status", "a", "--fixes"])
            .contains("nothing to fix")
    })
    .await;
    assert!(
        lab.fencedlock(&["status", "a"])
            .starts_with("The data is protected: ")
    );
    assert_eq!(
        sqlstate(&db.session(&db.writer).await, "update t set v = v").await,
        "FL001"
    );
}

mod extended {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn the_printed_fixes_lead_to_enforced_in_four_rounds() {
        // An administrator can bypass every guard on its server.
        let (lab, server) = (Lab::new().await, Server::start("four-rounds", &[]));
        let db = Db::on(&server).await;
        replace_secret(
            &lab,
            "address",
            &verified_url(&db).replacen("@", "p@ss/word@", 1),
        );
        let _operator = declare_with_mistakes(&lab, &db).await;
        apply_fixes(
            &lab,
            &server,
            &db,
            &["writeBoundaries:", "create rolebinding"],
        )
        .await;
        apply_fixes(&lab, &server, &db, &["SecretKeyMissing", "create secret"]).await;
        fix_the_database_and_enforce(&lab, &server, &db).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn with_correct_credentials_two_rounds_are_enough() {
        let (lab, server) = (Lab::new().await, Server::start("two-rounds", &[]));
        let db = Db::on(&server).await;
        lab.share_secret(&db).await;
        let _operator = declare_with_mistakes(&lab, &db).await;
        fix_the_database_and_enforce(&lab, &server, &db).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn unedited_fixes_guard_a_forgotten_table_and_accept_nothing() {
        let (lab, db) = (Lab::new().await, Db::new().await);
        for table in ["payslips", "sums", "carts"] {
            db.create_table(table, "(v text)").await;
        }
        let [accounts, web] = ["accounts", "web"].map(|role| format!("{}_{role}", db.name));
        let roles = format!(
            "create role {accounts}; alter table sums owner to {accounts}; create role {web} login; grant insert on carts to {web}"
        );
        db.admin.batch_execute(&roles).await.unwrap();
        lab.share_secret(&db).await;
        let _operator = lab.operator_with_short_timers().await;
        let mut spec = boundary(&db, "Enforce");
        spec["lockRef"]["name"] = "pey".into();
        spec["postgres"]["tables"]
            .as_array_mut()
            .unwrap()
            .push(json!({"schema": "public", "name": "payslip"}));
        lab.declare_boundary("db", spec).await;
        lab.declare_spec("pay", critical_lock()).await;
        let mut shell = Shell::new(&lab);
        shell.variables = vec![("CLIENT_FOR_DB", format!("psql -X {}", db.url("postgres")))];
        let status = format!("fencedlock status pay -n {}", lab.namespace);
        let fixes = format!("{status} --fixes");

        assert!(
            !shell
                .until_output(&status, "Did you mean \"pay\"?")
                .await
                .contains(". BoundaryMissing")
        );
        // The mistyped lock hides nothing, although the guard waits for it.
        shell
            .until_output(&status, "Did you mean \"public.payslips\"?")
            .await;
        shell
            .until_output(&status, &format!("public.carts would refuse \"{web}\""))
            .await;
        assert_eq!(
            text(
                &db.admin,
                "select count(*)::text from pg_namespace where nspname = 'fencedlock'"
            )
            .await,
            "0"
        );
        let script = shell.run_for_output(&fixes);
        shell.run(&script);
        let lock_ref = format!(
            "kubectl get wb db -n {} -o jsonpath={{.spec.lockRef.name}}",
            lab.namespace
        );
        assert_eq!(shell.run_for_output(&lock_ref), "pey");
        let (before, _) = script.split_once(" replace --force").expect(&script);
        shell.run(&script[before.rfind("kubectl ").unwrap()..]);
        let worker = db.session(&db.writer).await;
        for table in ["payslips", "sums"] {
            eventually("a guard", async || {
                sqlstate(&worker, &format!("delete from {table}")).await == "FL001"
            })
            .await;
        }
        assert_eq!(sqlstate(&worker, "delete from carts").await, "ok");

        // The user removes the echo, but leaves the placeholder.
        let script = shell.until_output(&fixes, "target: \"public.carts\"").await;
        shell.run(&script.replace("echo 'Skipped a fix that accepts a risk' || ", ""));
        shell.until_output(&status, "PlaceholderFound").await;
        assert!(
            shell
                .until_output(&status, "Unproven (LimitNotAccepted)")
                .await
                .contains("WritesNotCovered")
        );
        lab.patch_boundary(
            "db",
            json!({"harmlessWrites": [{"target": "public.carts", "reason": "rebuilt"}]}),
        )
        .await;
        lab.until("pay", "Enforced", |status| {
            status.verdict == Some(Verdict::Enforced)
        })
        .await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_mistyped_writer_hides_no_forgotten_table_and_its_fixes_wait_for_a_check() {
        let (lab, db) = (Lab::new().await, Db::new().await);
        db.create_table("sums", "(v text)").await;
        db.admin
            .batch_execute(&format!("revoke {} from {}", db.writer, db.operator))
            .await
            .unwrap();
        lab.share_secret(&db).await;
        let _operator = lab.operator_with_short_timers().await;
        let mut spec = boundary(&db, "Observe");
        spec["postgres"]["writerRoles"] = json!([format!("{}x", db.writer)]);
        lab.declare_spec("a", critical_lock()).await;
        lab.declare_boundary("db", spec).await;
        let (shell, status) = (
            Shell::new(&lab),
            format!("fencedlock status a -n {}", lab.namespace),
        );

        shell
            .until_output(&status, &format!("Did you mean \"{}\"?", db.writer))
            .await;
        shell
            .until_output(
                &status,
                &format!(
                    "as {}, a former owner can still write public.sums",
                    db.writer
                ),
            )
            .await;
        let script = shell
            .until_output(
                &format!("{status} --fixes"),
                &format!("GRANT {}", db.writer),
            )
            .await;
        assert!(!script.contains("harmlessWrites"), "{script}");
        // No client is set, so a statement that ran would fail.
        assert!(
            shell
                .run(&script)
                .contains("Skipped a fix that needs your check")
        );
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn each_setup_error_has_a_reason_of_its_own() {
        let (lab, db) = (Lab::new().await, Db::new().await);
        let _operator = lab.operator_with_short_timers().await;
        lab.declare_boundary("db", boundary(&db, "Enforce")).await;
        lab.declare_spec("a", critical_lock()).await;
        let mut generation = 0;
        // A new generation ends the backoff.
        let mut expect = async |reason: &str, postgres: Value| {
            generation += 1;
            let proof = json!({"maxAge": format!("{generation}h")});
            lab.patch_boundary("db", json!({"proof": proof, "postgres": postgres}))
                .await;
            lab.until_problem(reason).await;
        };
        expect("SecretForbidden", json!({})).await;
        lab.bind_secrets().await;
        expect("SecretMissing", json!({})).await;
        let good = db.url(&db.operator);
        for (key, url, reason) in [
            ("uri", good.clone(), "SecretKeyMissing"),
            (
                "url",
                good.replacen("@", "p@ss/w#rd@", 1),
                "ConnectionInvalid",
            ),
            ("url", verified_url(&db), "TlsFailed"),
            ("url", good.replacen("@", "wrong@", 1), "LoginFailed"),
        ] {
            replace_secret(&lab, key, &url);
            expect(reason, json!({})).await;
            if key == "uri" {
                let note = "Did you mean \"uri\"? The store was not checked";
                lab.until_shown(note, async || {
                    lab.fencedlock(&["status", "a"]).contains(note)
                })
                .await;
            }
        }
        replace_secret(&lab, "url", &good);
        expect("RoleMissing", json!({"writerRoles": ["no_such_role"]})).await;
        expect("PrivilegeMissing", json!({"writerRoles": ["pg_monitor"]})).await;
        let tables = json!([{"schema": "public", "name": "no_such_table"}]);
        expect(
            "TableMissing",
            json!({"writerRoles": [db.writer], "tables": tables}),
        )
        .await;
        let status = lab.locks().get("a").await.unwrap().status.unwrap();
        assert_eq!(
            status.reason.as_deref(),
            Some("Inconclusive"),
            "the released field keeps its value"
        );
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_failure_leads_to_its_cause_with_one_command() {
        let (lab, db) = (Lab::new().await, Db::new().await);
        let _operator = enforced(&lab, &db).await;
        let trigger = fencedlock_postgres::trigger(&lab.namespace, "db", "a");
        db.admin
            .batch_execute(&format!("drop trigger \"{trigger}\" on t"))
            .await
            .unwrap();
        assert!(
            lab.until_problem("GuardAltered")
                .await
                .starts_with("The data is NOT protected")
        );
        lab.until("a", "a repair", |status| {
            status.verdict == Some(Verdict::Enforced)
        })
        .await;
        assert!(
            lab.fencedlock(&["status", "a"]).contains("is missing"),
            "an Event keeps the cause"
        );

        db.admin
            .batch_execute(&format!("alter role {} password 'rotated'", db.operator))
            .await
            .unwrap();
        let status = lab.until_problem("LoginFailed").await;
        for expected in [
            "cannot log in",
            "Correct the login in Secret \"db\"",
            "owners may still be refused",
        ] {
            assert!(
                status.contains(expected),
                "{expected:?} is missing in\n{status}"
            );
        }
        assert!(
            lab.fencedlock(&["status", "a", "--conditions"])
                .contains("\nConditions:\n  Ready ")
        );
        assert!(
            lab.fencedlock(&["audit", "--cluster", "-o", "html"])
                .contains("<li><b>LoginFailed</b>")
        );
    }
}
