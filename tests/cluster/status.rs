//! `fencedlock status` lists and shows locks, and does not present outdated information as current. `check` and
//! `version` describe the installation.

use std::process::{Command, Stdio};

use fencedlock_lab::{Lab, lease::acquired_at, plane::ControlPlane};
use fencedlock_test_servers::postgres::{Db, sqlstate};
use fencedlock_testkit::TIMEOUT;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, BufReader};

use crate::postgres::{enforced, guarded};

/// The CLI, with `--kubeconfig` and `-n` before the words of `line`.
fn command(lab: &Lab, line: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_fencedlock"));
    command
        .arg("--kubeconfig")
        .arg(&lab.plane.kubeconfig)
        .args(["-n", &lab.namespace])
        .args(line.split(' '));
    command.env("KUBECONFIG", "/nowhere");
    command
}

/// The exit code, and all output with single spaces between words.
fn run(lab: &Lab, line: &str) -> (i32, String) {
    let output = command(lab, line).output().unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    let lines: Vec<_> = text
        .lines()
        .map(|line| line.split_whitespace().collect::<Vec<_>>().join(" "))
        .collect();
    (output.status.code().unwrap(), lines.join("\n"))
}

#[track_caller]
fn assert_prints(lab: &Lab, line: &str, code: i32, expected: &[&str]) -> String {
    let (actual, text) = run(lab, line);
    assert!(
        actual == code && expected.iter().all(|part| text.contains(part)),
        "{line}: {actual}\n{text}"
    );
    text
}

/// Polls `fencedlock status a` until it prints a text, and returns the output.
async fn status_with(lab: &Lab, expected: &str) -> String {
    lab.until_shown(expected, async || {
        let output = lab.fencedlock(&["status", "a"]);
        if output.contains(expected) {
            Ok(output)
        } else {
            Err(output)
        }
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn an_expired_proof_and_lease_are_shown_as_expired() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    let operator = enforced(&lab, &db).await;
    status_with(&lab, "Verdict:      Enforced").await;
    operator.stop().await;
    lab.lease("a").shorten().await;
    status_with(&lab, "Grant:        expired").await;
    let output = status_with(&lab, "Verdict:      Unproven (ProofExpired)").await;
    assert!(
        output.contains("check that the operator runs") && !output.contains("AllProbesPassed"),
        "{output}"
    );
    assert!(output.contains("Fenced:       No"), "{output}");
    assert!(
        !output.contains("AllBoundariesProven") && !output.contains("Active for"),
        "{output}"
    );

    assert_prints(
        &lab,
        "status",
        0,
        &["a CorrectnessCritical Unproven No 1 ProofExpired x Expired"],
    );
    let boundary = assert_prints(
        &lab,
        "status wb/db",
        0,
        &["Conditions of write boundary db:"],
    );
    assert!(!boundary.contains("AllProbesPassed"), "{boundary}");
    let list: Value =
        serde_json::from_slice(&command(&lab, "status -o json").output().unwrap().stdout).unwrap();
    assert_eq!(list["items"][0]["status"]["verdict"], "Unproven");
    assert_eq!(
        json!(lab.locks().get("a").await.unwrap())["status"]["verdict"],
        "Enforced",
        "as recorded"
    );
}

mod extended {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn observed_writes_are_dated_and_listed_by_role_and_table() {
        let lab = Lab::new().await;
        let db = Db::new().await;
        let _operator = guarded(&lab, &db, "Observe").await;
        lab.patch_boundary("db", json!({"proof": null})).await;
        status_with(&lab, "0 writes in total, counted ").await;
        let app = db.session(&db.writer).await;
        for _ in 0..5 {
            assert_eq!(sqlstate(&app, "update t set v = v").await, "ok");
        }
        let output = status_with(&lab, "5 writes in total, counted ").await;
        assert!(
            output.contains(&format!("by {} to public.t, last ", db.writer)),
            "{output}"
        );
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn locks_are_listed_selected_completed_and_watched() {
        let lab = Lab::new().await;
        assert_prints(&lab, "status", 0, &["No locks found in namespace"]);
        let _operator = lab.operator().await;
        lab.declare("report", "CorrectnessCritical").await;
        lab.declare("cache", "EfficiencyOnly").await;
        let external = |lock| json!({"lockRef": {"name": lock}, "type": "External", "external": {"receiver": "mail"}});
        lab.declare_boundary("mail", external("cache")).await;
        lab.declare_boundary("stray", external("deleted")).await;
        let selector = format!("team={}", lab.namespace);
        lab.plane
            .kubectl(&["label", "-n", &lab.namespace, "fl/report", &selector], "");
        let holder = "web-1_0b1f6c1e58f24c0e";
        lab.lease("report")
            .put(Some(holder), Some(0), acquired_at(0))
            .await;
        lab.until_active("report", 1, holder).await;
        lab.until("cache", "a verdict", |status| status.verdict.is_some())
            .await;

        let header = "NAME CLASS VERDICT FENCED EPOCH REASON HOLDER GRANT PROVEN AGE";
        let report = "report CorrectnessCritical Unenforced No 1 NoBoundaryRegistered web-1 Active";
        assert_prints(
            &lab,
            "status",
            0,
            &[
                &format!("{header}\ncache EfficiencyOnly NotRequired"),
                report,
            ],
        );
        let expected = format!("NAMESPACE {header}\n{} {report}", lab.namespace);
        let selected = assert_prints(&lab, &format!("status -A -l {selector}"), 0, &[&expected]);
        assert!(!selected.contains("cache"), "{selected}");
        assert_prints(
            &lab,
            "status fl/report -o wide",
            0,
            &[
                "VALID UNTIL WORKLOAD MESSAGE",
                "no write boundary is registered",
            ],
        );
        let yaml = command(&lab, "status wb/mail -o yaml")
            .output()
            .unwrap()
            .stdout;
        let lock: Value = serde_saphyr::from_str(std::str::from_utf8(&yaml).unwrap()).unwrap();
        assert_eq!(
            [&lock["kind"], &lock["metadata"]["name"]],
            ["FencedLock", "cache"]
        );
        assert_prints(
            &lab,
            "status wb/stray",
            2,
            &["fencedlock explain LockNotFound"],
        );
        assert_prints(&lab, "status wb/nothing", 2, &["was not found"]);
        assert_prints(&lab, "status -l a==(", 2, &["the locks cannot be listed"]);

        for (line, expected) in [
            ("status ", "cache\nreport\n"),
            ("revoke r", "report\n"),
            ("status wb/m", "wb/mail\n"),
        ] {
            let typed = command(&lab, line);
            let mut complete = Command::new(typed.get_program());
            let output = complete
                .arg("__complete")
                .args(typed.get_args())
                .env("KUBECONFIG", "/nowhere")
                .output();
            assert_eq!(
                String::from_utf8(output.unwrap().stdout).unwrap(),
                expected,
                "{line}"
            );
        }

        let mut watch = tokio::process::Command::from(command(&lab, "status --watch"));
        let mut watch = watch
            .stdout(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .unwrap();
        let mut lines = BufReader::new(watch.stdout.take().unwrap()).lines();
        let mut until_line = async |expected: &str| {
            let read =
                async { while !lines.next_line().await.unwrap().unwrap().contains(expected) {} };
            tokio::time::timeout(TIMEOUT, read).await.expect(expected);
        };
        until_line("web-1").await;
        lab.lease("report")
            .put(Some("web-2"), Some(1), acquired_at(1))
            .await;
        until_line("web-2").await;
        lab.locks()
            .delete("cache", &Default::default())
            .await
            .unwrap();
        until_line("(gone)").await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn check_finds_each_fault_of_an_installation() {
        let plane = ControlPlane::start("check").for_this_test();
        let lab = Lab::on(plane).await;
        let missing = [
            "FAULT CRD fencedlocks.fencedlock.dev is not installed",
            "FAULT Operator none",
        ];
        assert_prints(&lab, "check", 1, &missing);
        assert_prints(&lab, "status", 2, &["fencedlock is not installed"]);
        assert_prints(&lab, "version", 0, &["Operator: unknown"]);

        plane.install_crds();
        let namespaces = format!("--set=namespaces={{{}}}", lab.namespace);
        let templates = [
            "deployment",
            "rbac",
            "admission",
            "deletion-warnings",
            "discovery",
            "downgrade-warning",
            "guard",
            "protection",
        ];
        let install = || lab.apply_templates("fencedlock", &templates, &[&namespaces]);
        install();
        assert_prints(
            &lab,
            "check",
            1,
            &[
                "has no ready pod",
                "ok Policies",
                "ok Permissions",
                "Found 1 fault.",
            ],
        );
        let operator = lab.operator().await;
        lab.until_shown("a heartbeat", async || match run(&lab, "check") {
            (0, _) => Ok(()),
            failed => Err(failed),
        })
        .await;
        let version = format!(
            "Operator: {} (in namespace {})",
            env!("CARGO_PKG_VERSION"),
            lab.namespace
        );
        assert_prints(&lab, "version", 0, &[&version]);
        let as_operator = format!(
            "check --kubeconfig {}",
            lab.kubeconfig_of("fencedlock", || ()).display()
        );
        assert_prints(
            &lab,
            &as_operator,
            2,
            &["unknown Deployment", "could not run"],
        );

        let binding = "validatingadmissionpolicybinding";
        let audit_only = r#"-p={"spec":{"validationActions":["Audit"]}}"#;
        plane.kubectl(
            &[
                "patch",
                binding,
                "fencedlock-guard",
                "--type=merge",
                audit_only,
            ],
            "",
        );
        assert_prints(
            &lab,
            "check",
            1,
            &["FAULT Policies", "no longer denies writes"],
        );
        plane.kubectl(&["delete", binding, "fencedlock-authorize"], "");
        assert_prints(
            &lab,
            "check",
            1,
            &[r#"Binding "fencedlock-authorize" is missing"#],
        );
        install();

        operator.stop().await;
        plane.kubectl(
            &["delete", "rolebinding", "fencedlock", "-n", &lab.namespace],
            "",
        );
        let faults = [
            "its heartbeat expired",
            "FAULT Permissions",
            "may not watch fencedlocks",
            "Found 2 faults.",
        ];
        lab.until_shown("both faults", async || match run(&lab, "check") {
            (1, text) if faults.iter().all(|fault| text.contains(fault)) => Ok(()),
            other => Err(other),
        })
        .await;
        // The administrator has every permission, and is told that the result is not about the operator's account.
        assert_prints(
            &lab,
            "operator --check",
            0,
            &["the user that runs this command", "fencedlock check"],
        );
    }
}
