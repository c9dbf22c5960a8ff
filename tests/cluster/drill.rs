//! `fencedlock drill`, which simulates a former owner on request. It runs with the permissions in
//! docs/drill.md.

use std::{
    path::PathBuf,
    process::{Command, Output},
    sync::Arc,
};

use fencedlock_lab::{Lab, RunningOperator, lease::acquired_at};
use fencedlock_memory::{Behaviour, MemoryBackends};
use fencedlock_test_servers::postgres::{Db, sqlstate};
use fencedlock_testkit::{eventually, tools::tool};
use serde_json::{Value, json};

use crate::{
    objects::{ObjectFixture, spec},
    postgres::{enforced, guarded},
};

/// Kubeconfig of an on-call user with the documented permissions.
pub fn on_call(lab: &Lab) -> PathBuf {
    lab.kubeconfig_of("on-call", || {
        let namespace = &lab.namespace;
        lab.plane.kubectl(&["create", "serviceaccount", "on-call", "-n", namespace], "");
        let rules = r#"[{"apiGroups": ["fencedlock.dev"], "resources": ["fencedlocks"], "verbs": ["get", "list", "watch"]},
            {"apiGroups": ["fencedlock.dev"], "resources": ["writeboundaries"],
             "verbs": ["get", "list", "watch", "patch"]},
            {"apiGroups": ["coordination.k8s.io"], "resources": ["leases"],
             "verbs": ["get", "create", "update"]}]"#;
        let role = format!(
            r#"{{"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "Role", "metadata": {{"name": "drills", "namespace": "{namespace}"}}, "rules": {rules}}}"#
        );
        lab.plane.kubectl(&["apply", "-f", "-"], &role);
        let user = format!("--serviceaccount={namespace}:on-call");
        lab.plane.kubectl(&["create", "rolebinding", "drills", "--role=drills", &user, "-n", namespace], "");
    })
}

/// Exit code, standard output, standard error.
pub fn drill(lab: &Lab, extra_args: &[&str]) -> (i32, String, String) {
    let Output {
        status,
        stdout,
        stderr,
    } = Command::new(env!("CARGO_BIN_EXE_fencedlock"))
        .args(["drill", "a", "--namespace", &lab.namespace])
        .args(extra_args)
        .env("KUBECONFIG", on_call(lab))
        .output()
        .unwrap();
    (
        status.code().unwrap(),
        String::from_utf8(stdout).unwrap(),
        String::from_utf8(stderr).unwrap(),
    )
}

fn report(lab: &Lab, extra_args: &[&str]) -> (i32, Value) {
    let (code, printed, error) = drill(lab, &[&["--output", "json"], extra_args].concat());
    (
        code,
        serde_json::from_str(&printed).unwrap_or_else(|e| panic!("{e}: {printed}{error}")),
    )
}

/// The report lists the refused writes and their errors. The working owner is unaffected.
#[tokio::test(flavor = "multi_thread")]
async fn drill_reports_refusals_without_disturbing_the_owner() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    let _operator = enforced(&lab, &db).await;
    let owner = db.session_with_claim(&lab.claim(1, "x")).await;
    let before = lab.locks().get("a").await.unwrap().status.unwrap();
    let (code, printed, error) = drill(&lab, &[]);
    assert_eq!(code, 0, "{printed}{error}");
    for expected in [
        "Verdict:  Enforced",
        "Owner:    \"x\"",
        "refused all ",
        "StaleRefused",
        "RaceRefused",
        "does not own the lock",
        "system ",
        "Not tested:",
        "Passed: every",
    ] {
        assert!(printed.contains(expected), "{expected}: {printed}");
    }
    assert_eq!(sqlstate(&owner, "update t set v = 'x'").await, "ok");
    let after = lab.locks().get("a").await.unwrap().status.unwrap();
    assert_eq!((after.epoch, &after.grant), (before.epoch, &before.grant));
    // Each drill is a proof of its own, and a status stays small.
    let first = lab.boundaries().get("db").await.unwrap().status.unwrap();
    let (code, report) = report(&lab, &[]);
    assert!(
        code == 0 && report["passed"] == true && report["boundaries"][0]["conduct"] == "Refused",
        "{report:#}"
    );
    let second = lab.boundaries().get("db").await.unwrap().status.unwrap();
    let (first_drill, second_drill) = (first.drill.unwrap(), second.drill.clone().unwrap());
    assert!(
        first_drill.request != second_drill.request
            && second_drill.began_at >= first_drill.began_at
    );
    assert_eq!(report["boundaries"][0]["drill"], json!(second_drill));
    assert!(
        serde_json::to_vec(&second).unwrap().len() < 8_192,
        "{second:?}"
    );
    let stale = second_drill
        .probes
        .iter()
        .find(|probe| probe.name == "StaleRefused")
        .unwrap();
    assert!(
        stale.refused.is_some() && stale.took_microseconds.is_some(),
        "{stale:?}"
    );
    assert!(second_drill.activation_microseconds.is_some());
}

/// Negative controls: each defect fails the drill and is reported.
#[tokio::test(flavor = "multi_thread")]
async fn drill_fails_on_a_bypass_or_without_an_operator() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    let operator = enforced(&lab, &db).await;
    // A bypass: a writer that may create triggers can change what a write does.
    db.admin
        .batch_execute(&format!("grant trigger on t to {}", db.writer))
        .await
        .unwrap();
    let (code, printed) = report(&lab, &[]);
    let entry = &printed["boundaries"][0];
    assert!(
        code == 1 && printed["passed"] == false && entry["verdict"] == "Violated",
        "{printed:#}"
    );
    assert!(
        entry["open"]
            .as_str()
            .is_some_and(|open| open.starts_with("BypassFound: ")),
        "{printed:#}"
    );
    db.admin
        .batch_execute(&format!("revoke trigger on t from {}", db.writer))
        .await
        .unwrap();
    let (code, printed) = report(&lab, &[]);
    assert!(code == 0, "the next drill sees the repair: {printed:#}");
    // No operator responds.
    operator.stop().await;
    let (code, printed) = report(&lab, &["--timeout", "1s"]);
    let reason = printed["boundaries"][0]["why"].as_str().unwrap();
    assert!(
        code == 1 && reason.contains("is the operator running"),
        "{printed:#}"
    );
}

/// An observing guard refuses no writes, and neither does a lock without a boundary.
#[tokio::test(flavor = "multi_thread")]
async fn drill_fails_without_an_enforcing_boundary() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    let _operator = guarded(&lab, &db, "Observe").await;
    lab.lease("a").put(Some("x"), Some(0), acquired_at(0)).await;
    lab.until_active("a", 1, "x").await;
    let (code, printed) = report(&lab, &[]);
    assert!(
        code == 1
            && printed["boundaries"][0]["why"]
                .as_str()
                .unwrap()
                .contains("only observes"),
        "{printed:#}"
    );
    lab.boundaries()
        .delete("db", &kube::api::DeleteParams::default())
        .await
        .unwrap();
    lab.plane.kubectl(
        &[
            "patch",
            "fencedlock",
            "a",
            "-n",
            &lab.namespace,
            "--type=merge",
            "-p",
            r#"{"spec": {"writeBoundaries": []}}"#,
        ],
        "",
    );
    let (code, printed, _) = drill(&lab, &[]);
    assert!(
        code == 1 && printed.contains("nothing can refuse a former owner"),
        "{printed}"
    );
}

/// A worker without fencing logic.
const WRITE: &str = "psql -XAtq \"$URL\" -c \"update t set v = '$FENCEDLOCK_EPOCH'\"";

/// Drills a worker against the lock. Returns the exit code, the report and the progress.
fn with_flags(lab: &Lab, db: &Db, flags: &[&str], script: &str) -> (i32, Value, String) {
    let Output {
        status,
        stdout,
        stderr,
    } = Command::new(env!("CARGO_BIN_EXE_fencedlock"))
        .args([
            "drill",
            "a",
            "--namespace",
            &lab.namespace,
            "--output",
            "json",
            "--real",
            "--fixed-input",
        ])
        .args(flags)
        .args(["--", "sh", "-c", script])
        .env("KUBECONFIG", on_call(lab))
        .env("URL", db.url(&db.writer))
        .output()
        .unwrap();
    let (printed, error) = (
        String::from_utf8(stdout).unwrap(),
        String::from_utf8(stderr).unwrap(),
    );
    (
        status.code().unwrap(),
        serde_json::from_str(&printed).unwrap_or_default(),
        error,
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn real_workers_need_a_relay_and_a_lock_without_an_owner() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    let _operator = enforced(&lab, &db).await;

    for (flags, expected) in [
        (&["--state", STATE][..], "pass --via"),
        (
            &["--via", "URL", "--state", STATE],
            "is owned by \"x\" with epoch 1",
        ),
    ] {
        let (code, _, error) = with_flags(&lab, &db, flags, WRITE);
        assert!(code == 2 && error.contains(expected), "{error}");
    }
}

/// Prints the guarded table and the table `runs`, which has no guard.
const STATE: &str = "psql -XAtq \"$URL\" -c 'table t' -c 'table runs'";

/// Fails without the owner's claim, because its last statement writes the guarded table.
const RESET: &str = "psql -X \"$URL\" -c 'delete from runs' -c \"update t set v = '0'\"";

/// What a worker's exception handler does after a refusal.
const RECORDS_FAILURE: &str = "psql -XAtq \"$URL\" -c \"insert into runs values ('failed')\"";

/// An enforced lock without an owner, and the table `runs`.
async fn unowned_with_runs(lab: &Lab, db: &Db) -> RunningOperator {
    let operator = enforced(lab, db).await;
    let table = format!(
        "create table runs (state text); grant all on runs to {}",
        db.writer
    );
    db.admin.batch_execute(&table).await.unwrap();
    let harmless =
        json!({"harmlessWrites": [{"target": "public.runs", "reason": "said to be only a log"}]});
    lab.patch_boundary("db", harmless).await;
    lab.lease("a").release().await;
    lab.until("a", "released", |s| s.grant.is_none()).await;
    operator
}

/// The guard refuses both workers, but one then records its failure over the successor's result.
#[tokio::test(flavor = "multi_thread")]
async fn a_stall_at_each_message_checks_the_data_under_a_lease() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    let _operator = unowned_with_runs(&lab, &db).await;
    let flags = ["--via", "URL", "--state", STATE, "--reset", RESET];

    let (code, printed, error) = with_flags(&lab, &db, &flags, WRITE);
    let stalls = &printed["stalls"];
    assert!(code == 0 && printed["passed"] == true, "{printed:#}{error}");
    assert!(
        stalls["points"].as_array().unwrap().len() as u64 >= stalls["messages"].as_u64().unwrap()
    );
    lab.until("a", "released", |s| s.grant.is_none()).await;

    let flags = [&flags[..], &["--point", "1"]].concat();
    let (code, printed, error) =
        with_flags(&lab, &db, &flags, &format!("{WRITE} || {RECORDS_FAILURE}"));
    assert!(
        code == 1 && printed["passed"] == false,
        "{printed:#}{error}"
    );
    assert_eq!(
        printed["stalls"]["failure"]["data"]["output"], "+ failed",
        "{printed:#}"
    );
    lab.until("a", "released", |s| s.grant.is_none()).await;
}

/// A process's state in /proc; `None` if the process does not exist.
fn state_of(pid: &str) -> Option<char> {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    stat.rsplit(") ").next()?.chars().next()
}

mod extended {
    use super::*;

    /// Boundaries that cannot refuse or are unreachable are reported as untested. The others are still tested.
    #[tokio::test(flavor = "multi_thread")]
    async fn untestable_boundaries_are_reported() {
        let lab = Lab::new().await;
        let backends = MemoryBackends::default();
        backends.of(&lab.namespace, "good");
        let bad = backends.of(&lab.namespace, "bad");
        let _operator = lab
            .operator_with(&[&lab.namespace], Arc::new(backends))
            .await;
        let memory = |name: &str, mode: &str| {
            json!({"lockRef": {"name": "a"}, "type": "Postgres", "mode": mode, "postgres": {
                "connection": {"secretKeyRef": {"name": name, "key": "url"}}, "tables": [{"schema": "public",
                "name": name}]}})
        };
        lab.declare_boundary("good", memory("good", "Enforce"))
            .await;
        lab.declare_boundary("bad", memory("bad", "Enforce")).await;
        lab.declare_boundary(
            "mail",
            json!({"lockRef": {"name": "a"}, "type": "External", "external": {"receiver": "the mail relay"}}),
        )
        .await;
        let spec = json!({"class": "CorrectnessCritical", "purpose": "p", "coordinator": {"lease": {"name": "a"}},
            "writeBoundaries": ["good", "bad", "mail", "gone"]});
        lab.declare_spec("a", spec).await;
        lab.until("a", "a verdict", |s| s.verdict.is_some()).await;
        bad.behave(Behaviour::Gone);
        let (code, printed) = report(&lab, &[]);
        let conduct = |name: &str| {
            let entry = printed["boundaries"]
                .as_array()
                .unwrap()
                .iter()
                .find(|b| b["name"] == name)
                .unwrap();
            (
                entry["conduct"].as_str().unwrap().to_owned(),
                entry["why"].as_str().unwrap_or_default().to_owned(),
            )
        };
        assert!(code == 1 && conduct("good").0 == "Refused", "{printed:#}");
        for (name, reason) in [
            ("bad", "not reachable"),
            ("mail", "no guard at the mail relay"),
            ("gone", "does not exist"),
        ] {
            assert!(
                conduct(name).0 == "NotTested" && conduct(name).1.contains(reason),
                "{name}: {printed:#}"
            );
            assert!(
                printed["untested"]
                    .as_array()
                    .unwrap()
                    .iter()
                    .any(|u| u["what"].as_str().unwrap().contains(name)),
                "{name}: {printed:#}"
            );
        }
        // Once the boundary recovers, a drill does not wait for the operator's next retry.
        bad.behave(Behaviour::Honest);
        let (_, printed) = report(&lab, &[]);
        let entry = printed["boundaries"]
            .as_array()
            .unwrap()
            .iter()
            .find(|b| b["name"] == "bad")
            .unwrap();
        assert_eq!(entry["conduct"], "Refused", "{printed:#}");
    }

    /// A controller that is a shell script. It takes a Lease, and counts in a ConfigMap unless that is done.
    #[tokio::test(flavor = "multi_thread")]
    async fn a_controller_is_drilled_through_its_kubeconfig() {
        let lab = Lab::new().await;
        lab.lease("leader")
            .put(Some(""), Some(0), acquired_at(0))
            .await;
        let namespace = &lab.namespace;
        let kubectl = format!("{} --namespace {namespace}", tool("kubectl").display());
        let collection = format!("/api/v1/namespaces/{namespace}/configmaps");
        let count = format!(
            "$({kubectl} get --raw '{collection}?labelSelector=paid' | grep -o '\"uid\"' | wc -l)"
        );

        let worker = |name: &str| {
            format!(
                r#"{kubectl} patch lease leader --type=json -p '[{{"op": "test", "path": "/spec/holderIdentity", "value": ""}},
                    {{"op": "replace", "path": "/spec/holderIdentity", "value": "me"}}]' || exit 0
                [ {count} != 0 ] || echo '{{"metadata": {{"{name}": "paid", "labels": {{"paid": ""}}}}}}' | {kubectl} create --raw {collection} -f - || true"#
            )
        };

        let drill = |name: &str, sample: &str| -> (Option<i32>, Value) {
            let output = Command::new(env!("CARGO_BIN_EXE_fencedlock"))
                .args([
                    "drill",
                    "--output=json",
                    "--via=KUBECONFIG",
                    "--fixed-input",
                    sample,
                    &format!("--expire=@lease:{namespace}/leader"),
                ])
                .args([
                    "--reset",
                    &format!("{kubectl} delete configmaps --selector=paid"),
                    "--check",
                    &format!("[ {count} = 1 ]"),
                ])
                .args(["--", "sh", "-c", &worker(name)])
                .env("KUBECONFIG", &lab.plane.kubeconfig)
                .output()
                .unwrap();
            let report =
                serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
            (output.status.code(), report)
        };

        for (name, sample, expected) in [
            ("generateName", "--sample=99", 1),
            ("name", "--sample=1", 0),
        ] {
            let (code, report) = drill(name, sample);
            assert_eq!(code, Some(expected), "{report:#}");
        }
    }

    /// The worker takes its own lock, and writes to a receiver that only the data can speak for.
    #[tokio::test(flavor = "multi_thread")]
    async fn a_lock_with_only_an_external_boundary_is_drilled() {
        let lab = Lab::new().await;
        let db = Db::new().await;
        let setup = format!(
            "create sequence epochs; create table runs as select 0::bigint as epoch; grant all on epochs, runs to {}",
            db.writer
        );
        db.admin.batch_execute(&setup).await.unwrap();
        let _operator = lab.operator_with_defaults().await;
        let receiver = json!({"lockRef": {"name": "a"}, "type": "External", "external": {"receiver": "the index"}});
        lab.declare_boundary("index", receiver).await;
        let lock = json!({"class": "CorrectnessCritical", "purpose": "p", "writeBoundaries": ["index"],
            "coordinator": {"external": {"system": "Redis", "token": "RandomOwnerId"}}});
        lab.declare_spec("a", lock).await;
        lab.until("a", "a verdict", |s| s.verdict.is_some()).await;
        let check = "psql -XAt \"$URL\" -c 'select epoch = last_value from runs, epochs' | grep t";
        let flags = [
            "--via",
            "URL",
            "--reset",
            "psql -X \"$URL\" -c 'update runs set epoch = 0'",
            "--expire",
            "true",
            "--check",
            check,
        ];

        for (condition, outcome) in [("epoch < :n", "Passed"), ("true", "Failed")] {
            let script = format!(
                "psql -X \"$URL\" <<'SQL'\nselect nextval('epochs') as n \\gset\nupdate runs set epoch = :n where {condition};\nSQL"
            );
            let (code, printed, error) = with_flags(&lab, &db, &flags, &script);
            assert_eq!(printed["stalls"]["outcome"], outcome, "{printed:#}{error}");
            assert_eq!(code == 0, outcome == "Passed");
        }
    }

    /// For Kubernetes objects, the report quotes the API server's errors.
    #[tokio::test(flavor = "multi_thread")]
    async fn drill_probes_kubernetes_objects() {
        let objects = ObjectFixture::new().await;
        let lab = &objects.lab;
        let _operator = objects.start_operator();
        objects.declare(spec("Annotation")).await;
        lab.lease("a")
            .put(Some("worker-a"), Some(0), acquired_at(0))
            .await;
        lab.until_active("a", 1, "worker-a").await;
        let (code, printed) = report(lab, &[]);
        let entry = &printed["boundaries"][0];
        assert!(
            code == 0 && entry["conduct"] == "Refused" && entry["verdict"] == "RiskAccepted",
            "{printed:#}"
        );
        assert!(
            printed["untested"][0]["what"]
                .as_str()
                .unwrap()
                .contains("CreateNotFenced"),
            "{printed:#}"
        );
        let stale = entry["drill"]["probes"]
            .as_array()
            .unwrap()
            .iter()
            .find(|p| p["name"] == "StaleRefused")
            .unwrap()
            .clone();
        assert!(
            stale["words"].as_str().unwrap().contains("fencedlock"),
            "{stale}"
        );
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn an_interrupted_drill_leaves_no_process_and_no_owner() {
        let lab = Lab::new().await;
        let db = Db::new().await;
        let _operator = unowned_with_runs(&lab, &db).await;
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("pid");

        let script = format!("trap '' TERM; echo $$ > {}; exec sleep 600", file.display());
        let drill = Command::new(env!("CARGO_BIN_EXE_fencedlock"))
            .args([
                "drill",
                "a",
                "--namespace",
                &lab.namespace,
                "--real",
                "--via",
                "URL",
                "--state",
                STATE,
                "--timeout",
                "5m",
            ])
            .args(["--output", "json", "--", "sh", "-c", &script])
            .env("KUBECONFIG", on_call(&lab))
            .env("URL", db.url(&db.writer))
            .stdout(std::process::Stdio::piped())
            .spawn()
            .unwrap();
        let read = || {
            std::fs::read_to_string(&file)
                .ok()
                .filter(|text| text.ends_with('\n'))
        };
        let copy = eventually("the first copy", async || read()).await;

        let pid = rustix::process::Pid::from_raw(i32::try_from(drill.id()).unwrap()).unwrap();
        rustix::process::kill_process(pid, rustix::process::Signal::INT).unwrap();
        let output = tokio::task::spawn_blocking(|| drill.wait_with_output().unwrap())
            .await
            .unwrap();

        let printed: Value = serde_json::from_slice(&output.stdout).unwrap();
        assert_eq!(
            (
                output.status.code(),
                &printed["stalls"]["inconclusive"]["reason"]
            ),
            (Some(3), &json!("Interrupted"))
        );
        eventually("the copy to be gone", async || {
            state_of(copy.trim()).is_none_or(|state| state == 'Z')
        })
        .await;
        lab.until("a", "released", |s| s.grant.is_none()).await;
    }
}
