//! `fencedlock drill`, which simulates a former owner on request. It runs with the permissions in
//! docs/drill.md.

use std::{
    path::PathBuf,
    process::{Command, Output},
    sync::Arc,
};

use fencedlock_lab::{Lab, RunningOperator, lease::acquired_at};
use fencedlock_memory::{Behaviour, MemoryBackends};
use fencedlock_test_servers::postgres::{Db, sqlstate, text};
use fencedlock_testkit::eventually;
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

/// A worker without fencing logic. It writes with psql in a loop, and exits with 7 when it is refused.
const WRITES: &str = "while psql -XAtq \"$URL\" -c \"update t set v = '$FENCEDLOCK_EPOCH'\"; do sleep 0.02; done; exit 7";

/// Runs a drill with two real workers. Returns its exit code, its report and the workers' output.
fn with_workers(lab: &Lab, db: &Db, script: &str) -> (i32, Value, String) {
    with_flags(
        lab,
        db,
        &["--work", "6s", "--lease-duration", "10s"],
        script,
    )
}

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

/// Simulates an overloaded machine: the second copy suspends the drill, and with it the Lease renewals, for
/// the whole `--lease-duration`. It writes meanwhile, so its first write does not depend on `--work`.
const STALLS_THE_DRILL: &str = r#"if [ "$FENCEDLOCK_EPOCH" = 3 ]; then
    kill -STOP $PPID; psql -XAtq "$URL" -c "update t set v = '3'"; sleep 10; kill -CONT $PPID
fi"#;

/// A worker stalls, another takes over, and the database refuses the first when it resumes. Late renewals of
/// the second worker's Lease do not fail the drill.
#[tokio::test(flavor = "multi_thread")]
async fn two_real_workers_race_and_the_former_owner_is_refused() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    let _operator = enforced(&lab, &db).await;
    let (code, printed, error) = with_workers(&lab, &db, WRITES);
    assert!(
        code == 2 && printed.is_null() && error.contains("is owned by \"x\" with epoch 1"),
        "{error}{printed:#}"
    );
    lab.lease("a").put(None, Some(0), acquired_at(0)).await;
    lab.until("a", "released", |s| s.grant.is_none()).await;
    let (code, printed, error) = with_workers(&lab, &db, &format!("{STALLS_THE_DRILL}; {WRITES}"));
    let workers = &printed["workers"];
    assert!(
        code == 0 && printed["passed"] == true && workers["failure"].is_null(),
        "{printed:#}{error}"
    );
    assert_eq!(
        (&workers["first"]["epoch"], &workers["second"]["epoch"]),
        (&json!(2), &json!(3)),
        "{workers:#}"
    );
    assert!(
        workers["first"]["end"] == "exited with code 7"
            && workers["firstEndedAfterMilliseconds"].is_u64(),
        "{workers:#}"
    );
    assert_eq!(
        workers["second"]["end"], "ran until it was terminated",
        "{workers:#}"
    );
    assert!(
        workers["refusals"][0]["refused"].as_u64().unwrap() > 0
            && workers["takeoverMilliseconds"].as_u64().unwrap() > 1_000,
        "{workers:#}"
    );
    assert!(
        error.contains("does not own the lock"),
        "the workers' output: {error}"
    );
    assert!(
        printed["untested"]
            .to_string()
            .contains("the data was not checked"),
        "{printed:#}"
    );
    let stored = text(&db.admin, "select v from t limit 1").await;
    assert_eq!(stored, "3", "the new owner's write is kept");
    lab.until("a", "released", |s| s.grant.is_none()).await;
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
    let write = "psql -XAtq \"$URL\" -c \"update t set v = '$FENCEDLOCK_EPOCH'\"";
    let flags = ["--via", "URL", "--state", STATE, "--reset", RESET];

    let (code, printed, error) = with_flags(&lab, &db, &flags, write);
    let stalls = &printed["stalls"];
    assert!(code == 0 && printed["passed"] == true, "{printed:#}{error}");
    assert_eq!(
        json!(stalls["points"].as_array().unwrap().len()),
        stalls["messages"]
    );
    lab.until("a", "released", |s| s.grant.is_none()).await;

    let flags = [&flags[..], &["--point", "1"]].concat();
    let (code, printed, error) =
        with_flags(&lab, &db, &flags, &format!("{write} || {RECORDS_FAILURE}"));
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

    /// With a single stall, the data decides, also beside a receiver that has no guard.
    #[tokio::test(flavor = "multi_thread")]
    async fn a_single_stall_checks_the_data() {
        let lab = Lab::new().await;
        let db = Db::new().await;
        let _operator = unowned_with_runs(&lab, &db).await;
        let mail = json!({"lockRef": {"name": "a"}, "type": "External", "external": {"receiver": "the mail relay"}});
        lab.declare_boundary("mail", mail).await;
        let flags = ["--work", "3s", "--lease-duration", "6s", "--reset", RESET];
        let defective = WRITES.replace("exit 7", RECORDS_FAILURE);
        let check = format!("! {STATE} | grep failed");

        for (test, script, held) in [
            (["--state", STATE], WRITES, json!(true)),
            (["--state", STATE], &defective, json!(false)),
            (["--check", &check], WRITES, json!(true)),
            (["--check", &check], &defective, json!(false)),
            (["--check", "false"], WRITES, Value::Null),
            (["--state", "true"], WRITES, Value::Null),
        ] {
            let (code, printed, error) =
                with_flags(&lab, &db, &[&flags[..], &test].concat(), script);
            assert_eq!(
                (code == 0, &printed["data"]["held"]),
                (held == true, &held),
                "{test:?}: {printed:#}{error}"
            );
            assert!(error.contains("\"mail\" has no guard"), "{error}");
            lab.until("a", "released", |s| s.grant.is_none()).await;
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

    /// Negative controls: a worker that never writes to the boundary shows no fencing, and one that exits
    /// immediately cannot become a former owner. Real workers are not run against a boundary with no observed
    /// refusal.
    #[tokio::test(flavor = "multi_thread")]
    async fn inconclusive_real_workers_do_not_pass() {
        let lab = Lab::new().await;
        let db = Db::new().await;
        let _operator = enforced(&lab, &db).await;
        lab.lease("a").put(None, Some(0), acquired_at(0)).await;
        lab.until("a", "released", |s| s.grant.is_none()).await;
        let (code, printed, _) = with_workers(&lab, &db, "while :; do sleep 0.1; done");
        assert!(
            code == 1 && printed["workers"]["failure"].is_null(),
            "{printed:#}"
        );
        assert_eq!(
            printed["workers"]["refusals"],
            json!([{"boundary": "db", "refused": 0}]),
            "{printed:#}"
        );
        assert!(
            printed["untested"][0]["why"]
                .as_str()
                .unwrap()
                .contains("refused nothing"),
            "{printed:#}"
        );
        lab.until("a", "released", |s| s.grant.is_none()).await;
        // A worker without a claim is always refused, so a refusal after the takeover proves nothing.
        let (code, printed, error) = with_workers(
            &lab,
            &db,
            "while :; do PGOPTIONS= psql -XAtqc \"update t set v = 'x'\" \"$URL\"; sleep 0.02; done",
        );
        let failure = printed["workers"]["failure"]
            .as_str()
            .unwrap_or_else(|| panic!("{code}: {printed:#}{error}"));
        assert!(
            code == 1 && failure.contains("while the copies owned the lock"),
            "{printed:#}"
        );
        lab.until("a", "released", |s| s.grant.is_none()).await;
        let (code, printed, error) = with_workers(&lab, &db, "exit 0");
        let failure = printed["workers"]["failure"]
            .as_str()
            .unwrap_or_else(|| panic!("{code}: {printed:#}{error}"));
        assert!(
            code == 1 && failure.contains("exited with code 0 before the second copy took over"),
            "{printed:#}"
        );
        lab.until("a", "released", |s| s.grant.is_none()).await;
        // The first copy would also write to this receiver, which cannot refuse it.
        lab.declare_boundary(
            "mail",
            json!({"lockRef": {"name": "a"}, "type": "External", "external": {"receiver": "the mail relay"}}),
        )
        .await;
        let (code, printed, _) = with_workers(&lab, &db, WRITES);
        let failure = printed["workers"]["failure"]
            .as_str()
            .unwrap_or_else(|| panic!("{code}: {printed:#}{error}"));
        assert!(
            code == 1
                && failure.contains("the test on the canary did not pass: \"mail\"")
                && printed["workers"]["first"]["epoch"].is_null(),
            "{printed:#}"
        );
        lab.boundaries()
            .delete("mail", &kube::api::DeleteParams::default())
            .await
            .unwrap();
        let observes = kube::api::Patch::Merge(json!({"spec": {"mode": "Observe"}}));
        lab.boundaries()
            .patch("db", &kube::api::PatchParams::default(), &observes)
            .await
            .unwrap();
        let (code, printed, _) = with_workers(&lab, &db, WRITES);
        let failure = printed["workers"]["failure"]
            .as_str()
            .unwrap_or_else(|| panic!("{code}: {printed:#}{error}"));
        assert!(
            code == 1
                && failure.contains("no write boundary refused anything")
                && printed["workers"]["first"]["epoch"].is_null(),
            "{printed:#}"
        );
    }

    /// Interrupts the drill while the first worker is stopped and its Lease is expiring, and again while it
    /// terminates an unresponsive worker. No process or held Lease may remain.
    #[tokio::test(flavor = "multi_thread")]
    async fn interrupted_drill_leaves_no_processes() {
        let lab = Lab::new().await;
        let db = Db::new().await;
        let _operator = enforced(&lab, &db).await;
        lab.lease("a").release().await;
        lab.until("a", "released", |s| s.grant.is_none()).await;
        let file = std::env::temp_dir().join(format!(
            "fencedlock-drill-{}-{}.pid",
            std::process::id(),
            lab.namespace
        ));
        // The worker must not fork: a shell that is suspended inside vfork has state D, and never shows T.
        let script = format!("trap '' TERM; echo $$ > {}; exec sleep 600", file.display());
        let drill = Command::new(env!("CARGO_BIN_EXE_fencedlock"))
            .args([
                "drill",
                "a",
                "--namespace",
                &lab.namespace,
                "--output",
                "json",
                "--real",
                "--work",
                "10s",
                "--lease-duration",
                "15s",
            ])
            .args(["--", "sh", "-c", &script])
            .env("KUBECONFIG", on_call(&lab))
            .stdout(std::process::Stdio::piped())
            .spawn()
            .unwrap();
        let read = || {
            std::fs::read_to_string(&file)
                .ok()
                .map(|text| text.trim().to_owned())
                .filter(|text| !text.is_empty())
        };
        let copy = eventually("the first copy", async || read()).await;
        eventually("the copy to be suspended", async || {
            state_of(&copy).filter(|state| *state == 'T')
        })
        .await;
        let pid = rustix::process::Pid::from_raw(i32::try_from(drill.id()).unwrap()).unwrap();
        rustix::process::kill_process(pid, rustix::process::Signal::INT).unwrap();
        eventually("the cleanup to begin", async || {
            state_of(&copy) != Some('T')
        })
        .await;
        rustix::process::kill_process(pid, rustix::process::Signal::INT).unwrap();
        let output = tokio::task::spawn_blocking(|| drill.wait_with_output().unwrap())
            .await
            .unwrap();
        let printed: Value = serde_json::from_slice(&output.stdout).unwrap();
        assert!(
            output.status.code() == Some(1)
                && printed["workers"]["failure"]
                    .as_str()
                    .unwrap()
                    .contains("interrupted"),
            "{printed:#}"
        );
        assert_eq!(
            printed["workers"]["first"]["end"], "ran until it was killed",
            "{printed:#}"
        );
        assert_eq!(state_of(&copy), None);
        std::fs::remove_file(&file).unwrap();
        let lock = lab.until("a", "released", |s| s.grant.is_none()).await;
        assert_eq!(
            lock.status
                .unwrap()
                .epoch
                .map(fencedlock_core::epoch::Epoch::get),
            Some(2),
            "the second copy must not acquire the lock"
        );
    }
}
