//! The ledger of a receiver that cannot refuse: its condition, Event and metric, and `fencedlock ledger` with
//! the permissions in docs/operation-ledger.md.

use std::process::Command;

use fencedlock_client::ledger::{LedgerLocation, Roles};
use fencedlock_core::api::{Verdict, WriteBoundary, conditions::boundary as on_boundary};
use fencedlock_lab::{Lab, condition_of, lease::acquired_at};
use fencedlock_test_servers::postgres::{Db, sqlstate};
use serde_json::{Value, json};

use crate::postgres::boundary;

fn provider() -> Value {
    json!({
        "lockRef": {"name": "a"},
        "type": "External",
        "proof": {"interval": "10s", "maxAge": "30s"},
        "riskAcceptance": {
            "covers": ["CannotEnforce"],
            "acceptedBy": "payments-oncall",
            "reason": "the provider has no fencing",
            "compensation": "c",
            "expires": "2040-12-31T00:00:00Z",
        },
        "external": {
            "receiver": "payments.example/charges",
            "idempotencyKey": {"template": "{workItem}", "ttl": "24h"},
            "ledger": {
                "connection": {"secretKeyRef": {"name": "db", "key": "url"}},
                "schema": "public",
                "table": "charges",
                "unknownAfter": "1s",
            },
        },
    })
}

async fn until_reconciled(lab: &Lab, status: &str, reason: &str) -> WriteBoundary {
    let has_condition = |b: Option<&WriteBoundary>| {
        let status_of = b.and_then(|b| b.status.as_ref());
        let found = status_of.and_then(|s| {
            s.conditions
                .iter()
                .find(|c| c.type_ == on_boundary::RECONCILED)
        });
        found.is_some_and(|c| c.status == status && c.reason == reason)
    };
    lab.until_boundary(
        "provider",
        &format!("Reconciled={status} {reason}"),
        has_condition,
    )
    .await
}

/// Runs `fencedlock ledger` as an on-call user with the documented permissions.
fn ledger_command(lab: &Lab, url: Option<&str>, args: &[&str]) -> (i32, String) {
    let kubeconfig = lab.kubeconfig_of("on-call", || {
        let namespace = &lab.namespace;
        lab.plane.kubectl(
            &["create", "serviceaccount", "on-call", "-n", namespace],
            "",
        );
        let rule = [
            "--verb=get,list",
            "--resource=fencedlocks.fencedlock.dev,writeboundaries.fencedlock.dev",
        ];
        lab.plane.kubectl(
            &[&["create", "role", "looks", "-n", namespace][..], &rule].concat(),
            "",
        );
        let user = format!("--serviceaccount={namespace}:on-call");
        lab.plane.kubectl(
            &[
                "create",
                "rolebinding",
                "looks",
                "--role=looks",
                &user,
                "-n",
                namespace,
            ],
            "",
        );
    });
    let mut command = Command::new(env!("CARGO_BIN_EXE_fencedlock"));
    command
        .arg("ledger")
        .args(args)
        .env("KUBECONFIG", kubeconfig)
        .env("USER", "on-call");
    if let Some(url) = url {
        command.env("FENCEDLOCK_DATABASE_URL", url);
    }
    let output = command.output().unwrap();
    (
        output.status.code().unwrap(),
        String::from_utf8(output.stdout).unwrap() + &String::from_utf8(output.stderr).unwrap(),
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn a_ledger_is_printed_only_if_its_key_has_a_lifetime() {
    let lab = Lab::new().await;
    let file = tempfile::NamedTempFile::new().unwrap();
    let print = |key: Value| {
        let mut spec = provider();
        spec["external"]["idempotencyKey"] = key;
        let manifest = json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "WriteBoundary",
            "metadata": {"name": "provider", "namespace": "shop"}, "spec": spec});
        std::fs::write(&file, manifest.to_string()).unwrap();
        ledger_command(
            &lab,
            None,
            &[
                "print",
                file.path().to_str().unwrap(),
                "--writer-role",
                "app",
            ],
        )
    };

    let (code, output) = print(json!({"template": "{workItem}"}));
    assert!(
        code == 2 && output.contains("has no ttl") && !output.contains("create table"),
        "{output}"
    );

    for (key, seconds) in [
        (
            json!({"template": "{workItem}", "ttl": "99999h"}),
            359_996_400,
        ),
        (Value::Null, 0),
    ] {
        let (code, output) = print(key);
        assert!(
            code == 0 && output.contains(&format!("least(ttl, interval '{seconds} seconds')")),
            "{output}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_recent_attempt_under_an_external_lock_is_settled_only_on_request() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    let location = LedgerLocation::new("public", "charges", &lab.namespace, "a").unwrap();
    let attempts = "insert into charges (work_item, attempt, state, epoch, holder, sent_at) values
        ('recent', 1, 'sent', 1, 'x', now()), ('old', 1, 'sent', 1, 'x', now() - interval '2 hours'),
        ('ended', 1, 'unknown', 1, 'x', now())";
    for sql in [&location.script(&Roles::default(), None), attempts] {
        db.admin.batch_execute(sql).await.unwrap();
    }

    let mut receiver = provider();
    receiver["external"]["ledger"]["unknownAfter"] = json!("1h");
    lab.declare_boundary("provider", receiver).await;
    lab.declare_spec("a", crate::keys::keyed_lock()).await;
    let settle = |item: &str| {
        let line = format!(
            "settle a {item} -n {} --attempt 1 --effect absent --reason r",
            lab.namespace
        );
        ledger_command(
            &lab,
            Some(&db.url("postgres")),
            &line.split(' ').collect::<Vec<_>>(),
        )
    };

    let (code, output) = settle("recent");
    assert!(
        code == 2 && output.contains("may still be sending it"),
        "{output}"
    );

    for item in ["old", "ended", "recent --under-way"] {
        let (code, output) = settle(item);
        assert_eq!(code, 0, "{item}: {output}");
    }
}

mod extended {
    use super::*;

    /// No table is listed, so the application's other tables do not become a problem of the lock.
    #[tokio::test(flavor = "multi_thread")]
    async fn checked_transactions_fence_the_ledger_and_keep_the_verdict() {
        let lab = Lab::new().await;
        let db = Db::new().await;
        let location = LedgerLocation::new("public", "charges", &lab.namespace, "a").unwrap();
        let roles = Roles {
            writers: std::slice::from_ref(&db.writer),
            readers: std::slice::from_ref(&db.operator),
            ..Roles::default()
        };
        db.admin
            .batch_execute(&location.script(&roles, None))
            .await
            .unwrap();

        let mut lock = crate::keys::keyed_lock();
        lock["writeBoundaries"] = json!(["db", "provider"]);
        let mut guard = boundary(&db, "Observe");
        guard["postgres"].as_object_mut().unwrap().remove("tables");
        guard["postgres"]["transactions"] = json!({});
        guard["riskAcceptance"] = provider()["riskAcceptance"].take();
        guard["riskAcceptance"]["covers"] = json!(["UnclaimedWritesPass"]);
        let _operator = crate::keys::start(&lab, &db, lock, guard).await;
        lab.declare_boundary("provider", provider()).await;
        until_reconciled(&lab, "False", "LedgerNotFenced").await;

        lab.patch_boundary("db", json!({"mode": "Enforce"})).await;
        until_reconciled(&lab, "True", "Reconciled").await;

        let (worker, name) = (db.session(&db.writer).await, format!("{}/a", lab.namespace));
        let take = format!("fencedlock.take_checked('{name}', fencedlock.ticket('{name}'), '1')");
        for step in [
            &format!("select set_config('fencedlock.claim', {take}, false)"),
            "select charges_begin('invoice-17')",
        ] {
            assert_eq!(sqlstate(&worker, step).await, "ok", "{step}");
        }
        lab.until("a", "RiskAccepted", |s| {
            s.verdict == Some(Verdict::RiskAccepted)
        })
        .await;
    }

    /// End to end: the output of `print` is applied, and a charge without a response is reported and settled.
    #[tokio::test(flavor = "multi_thread")]
    async fn unknown_outcome_is_reported_listed_and_settled() {
        let lab = Lab::new().await;
        let db = Db::new().await;
        let manifest = json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "WriteBoundary",
            "metadata": {"name": "provider", "namespace": lab.namespace}, "spec": provider()});
        let file = std::env::temp_dir().join(format!("fencedlock-ledger-{}.yaml", lab.namespace));
        std::fs::write(&file, manifest.to_string()).unwrap();
        let settlers = format!("people_{}", db.name);
        let path = file.to_str().unwrap();
        let roles = [
            "--writer-role",
            &db.writer,
            "--settler-role",
            &settlers,
            "--operator-role",
            &db.operator,
        ];
        let (code, script) = ledger_command(&lab, None, &[&["print", path][..], &roles].concat());
        assert_eq!(code, 0, "{script}");
        let owner = &db.owner;
        let setup = format!(
            "create role {settlers} login password '{settlers}'; grant create on schema public to {owner}; \
             set role {owner}"
        );
        db.admin.batch_execute(&setup).await.unwrap();
        db.admin.batch_execute(&script).await.unwrap();
        db.admin.batch_execute("reset role").await.unwrap();

        // The missing guard on the ledger's table is reported first.
        lab.share_secret(&db).await;
        let operator = lab.operator_with_defaults().await;
        lab.declare_boundary("provider", provider()).await;
        lab.declare_spec(
            "a",
            json!({"class": "CorrectnessCritical", "purpose": "p", "coordinator": {"lease": {"name": "a"}},
            "replay": "Ledger", "writeBoundaries": ["db", "provider"]}),
        )
        .await;
        until_reconciled(&lab, "False", "LedgerNotFenced").await;
        let mut guard = boundary(&db, "Enforce");
        guard["postgres"]["tables"] =
            json!([{"schema": "public", "name": "t"}, {"schema": "public", "name": "charges"}]);
        lab.declare_boundary("db", guard).await;
        lab.lease("a").put(Some("x"), Some(0), acquired_at(0)).await;
        lab.until_active("a", 1, "x").await;
        until_reconciled(&lab, "True", "Reconciled").await;
        let status = lab
            .until("a", "RiskAccepted", |s| {
                s.verdict == Some(Verdict::RiskAccepted)
            })
            .await;
        let message = condition_of(status.status.as_ref().unwrap(), "Compliant").message;
        assert!(message.contains("proven: \"db\""), "{message}");

        // From here on, the ledger is read through `spec.connection`.
        let connection = json!({"secretName": "db", "urlKey": "url", "tls": {"mode": "Require"}});
        lab.patch_boundary(
            "provider",
            json!({"connection": connection, "external": {"ledger": {"connection": null}}}),
        )
        .await;

        // A worker sends a request to the provider and never records the outcome.
        let worker = db.session_with_claim(&lab.claim(1, "x")).await;
        for step in [
            "select charges_begin('invoice-17')",
            "select charges_sent('invoice-17', 1)",
        ] {
            assert_eq!(sqlstate(&worker, step).await, "ok", "{step}");
        }
        let message = until_reconciled(&lab, "False", "OutcomesUnknown").await;
        let message = message
            .status
            .unwrap()
            .conditions
            .into_iter()
            .find(|c| c.type_ == on_boundary::RECONCILED)
            .unwrap()
            .message;
        assert!(
            message.contains(
                "1 operation in ledger public.charges has had an unknown outcome for longer than 1s \
                 (oldest: \"invoice-17\")"
            ),
            "{message}"
        );
        assert!(
            lab.until_event("OutcomesUnknown", "provider")
                .await
                .contains("invoice-17")
        );
        let (_, metrics) = crate::serving::get(&operator, "/metrics").await;
        assert!(
            metrics.contains("fencedlock_operations_unreconciled{reason=\"OutcomesUnknown\"} 1"),
            "{metrics}"
        );

        let url = db.url(&settlers);
        let lab_ns = lab.namespace.clone();
        let at_lock = ["a", "-n"];
        let arguments = |first: &'static str, extra: &[&'static str]| {
            [&[first][..], &at_lock, &[lab_ns.as_str()], extra]
                .concat()
                .iter()
                .map(ToString::to_string)
                .collect::<Vec<_>>()
        };
        let run = |url: Option<&str>, args: Vec<String>| {
            ledger_command(
                &lab,
                url,
                &args.iter().map(String::as_str).collect::<Vec<_>>(),
            )
        };
        let (code, message) = run(None, arguments("list", &[]));
        assert!(
            code == 2 && message.contains("set FENCEDLOCK_DATABASE_URL"),
            "{message}"
        );
        let (code, message) = run(Some(&url), arguments("list", &[]));
        assert!(
            code == 1 && message.contains("invoice-17") && message.contains("outcome unknown"),
            "{message}"
        );
        let settle: [&'static str; 7] = [
            "invoice-17",
            "--attempt",
            "1",
            "--effect",
            "happened",
            "--reason",
            "it is in the provider's list",
        ];
        let (code, message) = run(Some(&url), arguments("settle", &settle));
        assert!(
            code == 2
                && message.contains("belongs to the current owner, which may still be sending it"),
            "{message}"
        );
        let (code, message) = run(
            Some(&url),
            arguments("settle", &[&settle[..], &["--under-way"]].concat()),
        );
        assert!(
            code == 0
                && message.contains(
                    "attempt 1 of invoice-17: happened, settled by on-call: it is in the provider's list"
                ),
            "{message}"
        );
        let (code, message) = run(
            Some(&url),
            arguments(
                "settle",
                &[
                    "invoice-18",
                    "--attempt",
                    "1",
                    "--effect",
                    "absent",
                    "--reason",
                    "x",
                ],
            ),
        );
        assert!(
            code == 2 && message.contains("there is no attempt 1 of invoice-18"),
            "{message}"
        );
        let (code, message) = run(Some(&url), arguments("list", &[]));
        assert_eq!((code, message.as_str()), (0, "no operations to review\n"));
        let (code, message) = run(
            Some(&url),
            arguments("list", &["--all", "--output", "json"]),
        );
        let listing: Value = serde_json::from_str(&message).unwrap();
        assert_eq!(
            (code, &listing["operations"][0]["effect"]),
            (0, &json!("happened"))
        );
        assert!(
            listing["operations"][0]["settledBy"]
                .as_str()
                .unwrap()
                .contains("on-call"),
            "{message}"
        );
        until_reconciled(&lab, "True", "Reconciled").await;
        assert!(
            lab.until_event("Reconciled", "provider")
                .await
                .contains("no operation")
        );

        // An unreadable ledger is reported, with no statement about its content.
        db.admin
            .batch_execute("drop view charges_repeated")
            .await
            .unwrap();
        let unread = until_reconciled(&lab, "Unknown", "LedgerUnread").await;
        assert!(
            format!("{:?}", unread.status).contains("charges_repeated"),
            "{:?}",
            unread.status
        );
        std::fs::remove_file(file).unwrap();
    }
}
