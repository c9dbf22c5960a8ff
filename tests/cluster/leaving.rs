//! Deleting a boundary or a lock: the warnings, `deletionPolicy: Open`, and the report of guards that stay closed.

use std::{
    process::Command,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

use fencedlock::client::acquire::Timing;
use fencedlock_core::api::{BoundaryVerdict, FencedLock, Verdict, WriteBoundary};
use fencedlock_lab::{
    Lab, RunningOperator,
    lease::acquired_at,
    service_account::{BOUNDARY, Fixture, LOCK},
};
use fencedlock_operator::{Discovery, Election, Scope, Settings};
use fencedlock_test_servers::{
    mysql::{self as mysql_server, INSERT, NOT_OWNER, OK},
    postgres::{Db, sqlstate, text},
};
use fencedlock_testkit::{
    TIMEOUT, eventually,
    tools::{CHART, helm},
};
use kube::Api;
use serde_json::{Value, json};
use tokio_postgres::Client;

use crate::{
    audit::auditor,
    discovery,
    postgres::{boundary, critical_lock},
    serving,
};

const UPDATE: &str = "update t set v = v where id = 1";

fn kubectl(lab: &Lab, args: &[&str]) -> String {
    lab.plane
        .kubectl(&[args, &["--namespace", &lab.namespace]].concat(), "")
}

fn manifest(kind: &str, name: &str, spec: &Value) -> String {
    json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": kind, "metadata": {"name": name}, "spec": spec})
        .to_string()
}

fn opening(mut spec: Value) -> Value {
    spec["deletionPolicy"] = "Open".into();
    spec
}

async fn until_enforced(lab: &Lab, lock: &str) {
    lab.until(lock, "Enforced", |status| {
        status.verdict == Some(Verdict::Enforced)
    })
    .await;
}

async fn until_result(client: &Client, expected: &str) {
    eventually(&format!("a write to end with {expected}"), async || {
        let actual = sqlstate(client, UPDATE).await;
        if actual == expected {
            Ok(())
        } else {
            Err(actual)
        }
    })
    .await;
}

async fn until_orphans(operator: &RunningOperator, count: usize) {
    let line = format!("\nfencedlock_orphaned_guards {count}\n");
    serving::until(operator, "/metrics", |_, metrics| metrics.contains(&line)).await;
}

/// The contents of the record of the operator that runs in this namespace.
fn record(lab: &Lab, home: &str) -> String {
    let selector = "--selector=fencedlock.dev/guard-record";
    lab.plane.kubectl(
        &[
            "get",
            "configmaps",
            "-n",
            home,
            selector,
            "-o",
            "jsonpath={.items[*].data}",
        ],
        "",
    )
}

async fn until_recorded(lab: &Lab, boundary: &str) {
    eventually("the guard to be recorded", async || {
        record(lab, &lab.namespace).contains(boundary)
    })
    .await;
}

/// The messages of the audit about orphaned guards, for a user with the chart's role.
fn findings(lab: &Lab, scope: &str) -> Vec<String> {
    let mut command = Command::new(env!("CARGO_BIN_EXE_fencedlock"));
    command
        .args(["audit", "--cluster", "-o", "json", scope])
        .env("KUBECONFIG", auditor(lab, true));
    let output = command.output().unwrap();
    let report: Value =
        serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
    let orphans = report["findings"]
        .as_array()
        .unwrap()
        .iter()
        .filter(|found| found["rule"] == "orphaned-guard");
    let messages: Vec<_> = orphans
        .map(|found| found["message"].as_str().unwrap().to_owned())
        .collect();
    assert!(
        messages.is_empty() || output.status.code() == Some(1),
        "{output:?}"
    );
    messages
}

/// Waits until the metric and the audit agree on the number of orphans, and returns the audit's messages.
async fn until_reported(lab: &Lab, operator: &RunningOperator, count: usize) -> String {
    until_orphans(operator, count).await;
    eventually("the audit to agree", async || {
        let messages = findings(lab, &format!("--namespace={}", lab.namespace));
        if messages.len() == count {
            Ok(messages.join("\n"))
        } else {
            Err(messages)
        }
    })
    .await
}

fn remove_guard(lab: &Lab, url: &str, flags: &[&str]) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_fencedlock"));
    command
        .args(["guard", "remove", "db", "-n", &lab.namespace, "--yes"])
        .args(flags);
    let output = command
        .env("FENCEDLOCK_DATABASE_URL", url)
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
}

/// Enforces lock `a` in the database, for owner `x`.
async fn adopt(lab: &Lab, db: &Db, spec: Value) -> RunningOperator {
    lab.share_secret(db).await;
    let operator = lab.operator_with_short_timers().await;
    lab.declare_boundary("db", spec).await;
    lab.declare_spec("a", critical_lock()).await;
    lab.lease("a").put(Some("x"), Some(0), acquired_at(0)).await;
    lab.until_active("a", 1, "x").await;
    until_enforced(lab, "a").await;
    until_recorded(lab, ".db").await;
    operator
}

fn schema(db: &Db) -> String {
    let output = Command::new("pg_dump")
        .args(["--schema-only", "--dbname", &db.url("postgres")])
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    // `\restrict` has a random key.
    let dump = String::from_utf8(output.stdout).unwrap();
    dump.lines()
        .filter(|line| !line.starts_with('\\'))
        .collect::<Vec<_>>()
        .join("\n")
}

/// Runs the job as its library does: takes a key, and writes with the claim. Returns its session.
async fn run_job(lab: &Lab, db: &Db) -> Client {
    let (session, lock) = (db.session(&db.writer).await, format!("{}/a", lab.namespace));
    let ticket = text(&session, &format!("select fencedlock.ticket('{lock}')")).await;
    let claim = text(
        &session,
        &format!("select fencedlock.take_key('{lock}', {ticket}, 'nightly')"),
    )
    .await;
    let job = db.session_with_claim(&claim).await;
    assert_eq!(sqlstate(&job, UPDATE).await, "ok");
    job
}

/// Writes without a pause until it is stopped, and panics at the first error.
struct WebTraffic {
    writes: Arc<AtomicU64>,
    stop: Arc<AtomicBool>,
    task: tokio::task::JoinHandle<()>,
}

impl WebTraffic {
    fn start(session: Client) -> Self {
        let (writes, stop) = (Arc::<AtomicU64>::default(), Arc::<AtomicBool>::default());
        let (count, is_stopped) = (Arc::clone(&writes), Arc::clone(&stop));
        let task = tokio::spawn(async move {
            let mut ticks = tokio::time::interval(Duration::from_millis(10));
            while !is_stopped.load(Ordering::Relaxed) {
                session
                    .batch_execute("update t set v = v where id = 2")
                    .await
                    .unwrap();
                count.fetch_add(1, Ordering::Relaxed);
                ticks.tick().await;
            }
        });
        Self { writes, stop, task }
    }

    async fn finish(self) {
        let before = self.writes.load(Ordering::Relaxed);
        eventually("a last write", async || {
            self.task.is_finished() || self.writes.load(Ordering::Relaxed) > before
        })
        .await;
        self.stop.store(true, Ordering::Relaxed);
        self.task
            .await
            .expect("every write of the web role succeeds");
    }
}

/// Writes the manifests of an adoption to a directory. The Secret and the permission to read it come first, and
/// are deleted first.
fn write_adoption(directory: &std::path::Path, db: &Db, web: &str, release: &str, mode: &str) {
    let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "db"},
        "stringData": {"url": db.url(&db.operator)}});
    let binding = json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "RoleBinding",
        "metadata": {"name": "operator-reads-secrets"},
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": format!("{release}-secrets")},
        "subjects": [{"kind": "ServiceAccount", "name": release, "namespace": release}]});
    let mut lock = critical_lock();
    lock["coordinator"] =
        json!({"external": {"system": "Redis", "token": "RandomOwnerId", "epochs": "Database"}});
    let mut guard = opening(boundary(db, mode));
    guard["postgres"]["sharedTables"] = guard["postgres"]
        .as_object_mut()
        .unwrap()
        .remove("tables")
        .unwrap();
    guard["postgres"]["sharedWith"] = json!([web]);
    let files = [
        secret.to_string(),
        binding.to_string(),
        manifest("FencedLock", "a", &lock),
        manifest("WriteBoundary", "db", &guard),
    ];
    for (number, text) in files.iter().enumerate() {
        std::fs::write(directory.join(format!("{number}.json")), text).unwrap();
    }
}

/// Runs the operator as the release's Deployment would.
fn start_installed(lab: &Lab, release: &str) -> tokio::process::Child {
    let home = Lab {
        plane: lab.plane,
        namespace: release.to_owned(),
        admin: lab.admin.clone(),
    };
    tokio::process::Command::new(env!("CARGO_BIN_EXE_fencedlock"))
        .args([
            "operator",
            "--namespace",
            &lab.namespace,
            "--election-namespace",
            release,
        ])
        .env("FENCEDLOCK_ELECTION_LEASE", format!("{release}-operator"))
        .env("FENCEDLOCK_DEPLOYMENT", format!("{release}/{release}"))
        .env("KUBECONFIG", home.kubeconfig_of(release, || ()))
        .env("RUST_LOG", "warn,kube=off")
        .kill_on_drop(true)
        .spawn()
        .unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn adopting_and_leaving_disturbs_no_application_and_leaves_nothing_behind() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    let Db {
        name,
        operator: login,
        ..
    } = &db;
    let web = format!("{name}_web");
    let sql = format!(
        "create role {web} login password '{web}'; grant select, update on t to {web}; grant {web} to {login}"
    );
    db.admin.batch_execute(&sql).await.unwrap();
    let original = schema(&db);
    let traffic = WebTraffic::start(db.session(&web).await);

    let release = format!("{}-operator", lab.namespace);
    let run_helm = |args: &[&str]| {
        let output = helm(
            &[
                args,
                &[
                    "-n",
                    &release,
                    "--kubeconfig",
                    lab.plane.kubeconfig.to_str().unwrap(),
                ],
            ]
            .concat(),
        );
        assert!(
            output.status.success(),
            "{}",
            String::from_utf8_lossy(&output.stderr)
        );
    };
    // The control plane is shared, and has the CRDs.
    let values = format!(
        "namespaces={{{}}},crds.enabled=false,guard.enabled=false,guard.install=false",
        lab.namespace
    );
    run_helm(&[
        "install",
        &release,
        CHART,
        "--create-namespace",
        "--set",
        &values,
    ]);
    let mut operator = start_installed(&lab, &release);

    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().to_str().unwrap();
    write_adoption(directory.path(), &db, &web, &release, "Observe");
    kubectl(&lab, &["apply", "-f", path]);
    lab.until("a", "Observing", |status| {
        status.reason.as_deref() == Some("Observing")
    })
    .await;
    write_adoption(directory.path(), &db, &web, &release, "Enforce");
    kubectl(&lab, &["apply", "-f", path]);
    lab.until("a", "NoClaimSeen", |status| {
        status.reason.as_deref() == Some("NoClaimSeen")
    })
    .await;
    let former = run_job(&lab, &db).await;
    run_job(&lab, &db).await;
    until_enforced(&lab, "a").await;
    let without_library = db.session(&db.writer).await;
    assert_eq!(sqlstate(&without_library, UPDATE).await, "FL001");

    let printed = kubectl(&lab, &["delete", "-f", path]);
    run_helm(&["uninstall", &release, "--no-hooks"]);
    assert!(
        printed.contains("opens the guards of this lock")
            && printed.contains("opens this boundary's guard"),
        "{printed}"
    );
    assert!(
        tokio::time::timeout(TIMEOUT, operator.wait())
            .await
            .unwrap()
            .unwrap()
            .success()
    );
    assert_eq!(sqlstate(&without_library, UPDATE).await, "ok");
    assert_eq!(sqlstate(&former, UPDATE).await, "FL002");
    run_job(&lab, &db).await;

    remove_guard(&lab, &db.url("postgres"), &["--purge"]);
    assert_eq!(sqlstate(&without_library, UPDATE).await, "ok");
    assert_eq!(schema(&db), original);
    db.admin
        .batch_execute(&format!(
            "revoke all on database {name} from {login}; drop role {login}"
        ))
        .await
        .unwrap();
    traffic.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_guard_opens_without_its_lock_and_closes_with_the_next_one() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    let mut spec = opening(boundary(&db, "Enforce"));
    spec["proof"].take();
    let operator = adopt(&lab, &db, spec.clone()).await;
    let unclaimed = db.session(&db.writer).await;
    let locks = Api::<FencedLock>::namespaced(lab.admin.clone(), &lab.namespace);
    let status = locks.get("a").await.unwrap().status.unwrap();
    assert!(status.deletion_policy.is_some());
    assert_eq!(status.boundaries[0].deletion_policy, status.deletion_policy);

    kubectl(&lab, &["delete", "fencedlock", "a"]);
    until_result(&unclaimed, "ok").await;
    let status = lab.boundaries().get("db").await.unwrap().status.unwrap();
    assert_eq!(
        (status.verdict, &status.proof, status.contract),
        (Some(BoundaryVerdict::Unproven), &None, None)
    );
    assert!(
        status
            .conditions
            .iter()
            .all(|c| c.type_ != "GuardInstalled" || c.status == "Unknown"),
        "{status:#?}"
    );
    lab.until_event("GuardOpened", "db").await;
    until_reported(&lab, &operator, 0).await;

    operator.stop().await;
    let operator = lab.operator_with_short_timers().await;
    serving::until(&operator, "/readyz", |code, _| code == 200).await;
    lab.declare_spec("a", critical_lock()).await;
    until_enforced(&lab, "a").await;
    assert_eq!(sqlstate(&unclaimed, UPDATE).await, "FL001");
    until_recorded(&lab, ".db").await;

    // The replacement adopts the guard, and the deletion after it opens the guard again.
    let replace = ["replace", "--force", "-f", "-", "-n", &lab.namespace];
    lab.plane
        .kubectl(&replace, &manifest("WriteBoundary", "db", &spec));
    let is_proven = |b: Option<&WriteBoundary>| {
        b.and_then(|b| b.status.as_ref()?.verdict) == Some(BoundaryVerdict::Proven)
    };
    lab.until_boundary("db", "Proven", is_proven).await;
    // This ends the handling of the deletion.
    operator.stop().await;
    assert_eq!(sqlstate(&unclaimed, UPDATE).await, "FL001");

    let operator = lab.operator_with_short_timers().await;
    serving::until(&operator, "/readyz", |code, _| code == 200).await;
    until_enforced(&lab, "a").await;
    kubectl(&lab, &["delete", "writeboundary", "db"]);
    until_result(&unclaimed, "ok").await;
    assert_ne!(
        lab.locks().get("a").await.unwrap().status.unwrap().verdict,
        Some(Verdict::Enforced)
    );
    until_reported(&lab, &operator, 0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_row_of_a_deleted_lock_does_not_keep_its_guard_closed() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    lab.share_secret(&db).await;
    lab.lease("a").put(Some("x"), Some(0), acquired_at(0)).await;
    let operator = discovery::start(&lab, Discovery::All, &[&lab.namespace]).await;
    let [lock] = discovery::until_rows(&lab, ["Lease/a"]).await;

    let mut spec = opening(boundary(&db, "Enforce"));
    spec["lockRef"]["name"] = json!(lock);
    lab.declare_boundary("db", spec).await;
    let patch = json!({"spec": critical_lock()}).to_string();
    kubectl(
        &lab,
        &["patch", "fencedlock", &lock, "--type=merge", "-p", &patch],
    );
    until_enforced(&lab, &lock).await;
    let unclaimed = db.session(&db.writer).await;
    assert_eq!(sqlstate(&unclaimed, UPDATE).await, "FL001");

    kubectl(&lab, &["delete", "fencedlock", &lock]);
    discovery::until_rows(&lab, ["Lease/a"]).await;
    until_result(&unclaimed, "ok").await;
    until_reported(&lab, &operator, 0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deletion_that_no_operator_saw_opens_nothing_and_is_reported() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    adopt(&lab, &db, opening(boundary(&db, "Enforce")))
        .await
        .stop()
        .await;
    let stored = record(&lab, &lab.namespace);
    assert!(
        !stored.contains(&db.operator) && !stored.contains(&db.port.to_string()),
        "{stored}"
    );

    kubectl(&lab, &["delete", "fencedlock", "a"]);
    let operator = lab.operator_with_short_timers().await;
    assert!(
        until_reported(&lab, &operator, 1)
            .await
            .contains("has lost its FencedLock \"a\", and refuses")
    );
    operator.stop().await;
    kubectl(&lab, &["delete", "writeboundary", "db"]);
    let operator = lab.operator_with_short_timers().await;
    let finding = until_reported(&lab, &operator, 1).await;
    assert!(
        finding.contains(&format!("fencedlock guard remove db -n {}", lab.namespace)),
        "{finding}"
    );
    // A stopping operator finishes every opening.
    operator.stop().await;
    assert_eq!(
        sqlstate(&db.session(&db.writer).await, UPDATE).await,
        "FL001"
    );

    let operator = lab.operator_with_short_timers().await;
    until_orphans(&operator, 1).await;
    remove_guard(&lab, &db.url("postgres"), &[]);
    // An administrator runs the command, without the auditor's kubeconfig.
    let command = finding.split_once("--context envtest ").unwrap().1;
    lab.plane.kubectl(
        &command
            .split(' ')
            .map(|word| word.trim_matches('\''))
            .collect::<Vec<_>>(),
        "",
    );
    until_reported(&lab, &operator, 0).await;
}

#[tokio::test]
async fn a_deletion_warns_and_is_never_blocked() {
    let lab = Lab::new().await;
    let served = format!("namespaces={{{}}}", lab.namespace);
    lab.apply_templates(&lab.namespace, &["deletion-warnings"], &["--set", &served]);
    let warnings = |object: &str| -> Vec<String> {
        let printed = kubectl(&lab, &["delete", object, "--dry-run=server"]);
        printed
            .lines()
            .filter(|line| line.starts_with("Warning"))
            .map(str::to_owned)
            .collect()
    };
    let expect = async |object: &str, expected: &str| {
        eventually(expected, async || match warnings(object) {
            found if found.len() == 1 && found[0].contains(expected) => Ok(()),
            found => Err(found),
        })
        .await;
    };
    let spec = |type_: &str, field: &str, value: Value| json!({"lockRef": {"name": "a"}, "type": type_, "mode": "Enforce", field: value});
    let connection = json!({"secretKeyRef": {"name": "db", "key": "url"}});
    let tables = json!([{"schema": "app", "name": "t"}]);
    let role = "o'job\" + 1";
    let postgres = spec(
        "Postgres",
        "postgres",
        json!({"connection": connection, "sharedTables": tables, "writerRoles": [role, "b"], "sharedWith": ["web"]}),
    );
    let mysql = spec(
        "MySQL",
        "mysql",
        json!({"connection": connection, "tables": tables, "writerUsers": ["job"]}),
    );
    let redis = spec(
        "Redis",
        "redis",
        json!({"connection": connection, "keys": ["stock:*"]}),
    );
    let objects = spec(
        "Kubernetes",
        "kubernetes",
        json!({"claim": "PodIdentity", "targets": [{"resource": "configmaps", "names": ["web"]}]}),
    );
    for (name, spec, expected) in [
        (
            "postgres",
            postgres.clone(),
            format!(
                "writes of {role}, b and of every other role that is not exempt or in sharedWith"
            ),
        ),
        (
            "mysql",
            mysql,
            format!(
                "deletionPolicy: Open before you delete the boundary, or run fencedlock guard remove mysql -n {}",
                lab.namespace
            ),
        ),
        (
            "redis",
            redis,
            format!(
                "fencedlock guard remove redis -n {} --lock a",
                lab.namespace
            ),
        ),
        (
            "objects",
            objects,
            "refuses every writer except the last owner".to_owned(),
        ),
        (
            "account",
            spec("ServiceAccount", "serviceAccount", json!({"name": "app"})),
            "opens this boundary's guard".to_owned(),
        ),
        (
            "open",
            opening(postgres),
            "opens this boundary's guard".to_owned(),
        ),
    ] {
        lab.declare_boundary(name, spec).await;
        expect(&format!("writeboundary/{name}"), &expected).await;
    }
    lab.patch_boundary("mysql", json!({"mode": "Observe"}))
        .await;
    assert_eq!(warnings("writeboundary/mysql"), [""; 0]);

    lab.declare("a", "CorrectnessCritical").await;
    let set_status = |status: Value| {
        let patch = json!({"status": status}).to_string();
        kubectl(
            &lab,
            &[
                "patch",
                "fencedlock/a",
                "--subresource=status",
                "--type=merge",
                "-p",
                &patch,
            ],
        );
    };
    set_status(
        json!({"boundaries": [{"name": "db", "mode": "Enforce"}, {"name": "log", "mode": "Observe"}, {"name": "mail"}]}),
    );
    expect(
        "fencedlock/a",
        "its enforcing WriteBoundaries (db) refuses the workers after the last owner",
    )
    .await;
    set_status(json!({"deletionPolicy": "Open"}));
    expect("fencedlock/a", "opens the guards of this lock").await;
    set_status(json!({"boundaries": null}));
    assert_eq!(warnings("fencedlock/a"), [""; 0]);

    // Defect: the policy fails for every object.
    let policy = format!(
        "validatingadmissionpolicy/{}-advise-boundary-deletion",
        lab.namespace
    );
    let broken = json!([{"op": "replace", "path": "/spec/validations/0/expression", "value": "oldObject.spec.missing == 1"}]);
    kubectl(
        &lab,
        &["patch", &policy, "--type=json", "-p", &broken.to_string()],
    );
    eventually("the policy to fail", async || {
        warnings("writeboundary/open").is_empty()
    })
    .await;
    // The namespace controller deletes collections.
    lab.boundaries()
        .delete_collection(&Default::default(), &Default::default())
        .await
        .unwrap();
    assert_eq!(
        lab.boundaries()
            .list(&Default::default())
            .await
            .unwrap()
            .items
            .len(),
        0
    );
}

mod extended {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn the_last_guard_of_a_database_is_reported_until_it_is_removed() {
        let lab = Lab::new().await;
        let db = Db::new().await;
        let operator = adopt(&lab, &db, boundary(&db, "Enforce")).await;
        until_reported(&lab, &operator, 0).await;
        kubectl(&lab, &["delete", "fencedlock/a", "writeboundary/db"]);
        until_reported(&lab, &operator, 1).await;
        assert_eq!(
            sqlstate(&db.session(&db.writer).await, UPDATE).await,
            "FL001"
        );
        remove_guard(&lab, &db.url("postgres"), &[]);
        until_reported(&lab, &operator, 0).await;
    }

    /// The defect of this test is an operator that has never read the Secret.
    #[tokio::test(flavor = "multi_thread")]
    async fn a_failed_opening_is_reported_and_retried() {
        let lab = Lab::new().await;
        let db = Db::new().await;
        adopt(&lab, &db, opening(boundary(&db, "Enforce")))
            .await
            .stop()
            .await;
        kubectl(&lab, &["delete", "role,rolebinding", "fencedlock-secrets"]);
        let operator = lab.operator_with_short_timers().await;
        lab.until("a", "Unproven", |status| {
            status.verdict == Some(Verdict::Unproven)
        })
        .await;

        kubectl(&lab, &["delete", "writeboundary/db", "fencedlock/a"]);
        assert!(
            lab.until_event("GuardLeftClosed", "db")
                .await
                .contains("may not get secrets")
        );
        until_reported(&lab, &operator, 1).await;
        let unclaimed = db.session(&db.writer).await;
        assert_eq!(sqlstate(&unclaimed, UPDATE).await, "FL001");

        lab.bind_secrets().await;
        until_result(&unclaimed, "ok").await;
        until_reported(&lab, &operator, 0).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_standby_opens_the_guard_once_it_leads() {
        let lab = Lab::new().await;
        let db = Db::new().await;
        adopt(&lab, &db, opening(boundary(&db, "Enforce")))
            .await
            .stop()
            .await;
        let election = lab.lease("fencedlock-operator");
        let held = json!({"holderIdentity": "failed", "leaseDurationSeconds": 3600,
            "renewTime": k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime(k8s_openapi::jiff::Timestamp::now())});
        election
            .put_spec(Some(serde_json::from_value(held).unwrap()))
            .await;
        let settings = Settings {
            scope: Scope::Namespaces(vec![lab.namespace.clone()]),
            election: Some(Election {
                namespace: lab.namespace.clone(),
                name: election.name.clone(),
                identity: "standby".into(),
                timing: Timing::default(),
            }),
            ..Settings::default()
        };
        let standby = lab.operator_with_settings(
            lab.operator_client().await,
            settings,
            lab.built_in_backends().await,
        );
        serving::until(&standby, "/readyz", |code, _| code == 200).await;

        kubectl(&lab, &["delete", "fencedlock/a", "writeboundary/db"]);
        let unclaimed = db.session(&db.writer).await;
        assert_eq!(sqlstate(&unclaimed, UPDATE).await, "FL001");
        election.release().await;
        until_result(&unclaimed, "ok").await;
        until_reported(&lab, &standby, 0).await;
    }

    /// An operator that serves single namespaces loses its Role with the namespace, before or after the boundaries.
    #[tokio::test(flavor = "multi_thread")]
    async fn deleting_a_namespace_opens_one_guard_and_reports_the_other() {
        let home = Lab::new().await;
        let team = Lab {
            plane: home.plane,
            namespace: format!("{}-team", home.namespace),
            admin: home.admin.clone(),
        };
        home.create_namespace(&team.namespace).await;
        home.install_chart(&[&team.namespace]);
        let account = format!("--serviceaccount={}:fencedlock", home.namespace);
        kubectl(
            &team,
            &[
                "create",
                "role",
                "secrets",
                "--verb=get",
                "--resource=secrets",
            ],
        );
        kubectl(
            &team,
            &[
                "create",
                "rolebinding",
                "secrets",
                "--role=secrets",
                &account,
            ],
        );
        let (opens, stays) = (Db::new().await, Db::new().await);
        for (name, db) in [("opens", &opens), ("stays", &stays)] {
            kubectl(
                &team,
                &[
                    "create",
                    "secret",
                    "generic",
                    name,
                    &format!("--from-literal=url={}", db.url(&db.operator)),
                ],
            );
            let mut spec = boundary(db, "Enforce");
            spec["postgres"]["connection"]["secretKeyRef"]["name"] = name.into();
            team.declare_boundary(name, if name == "opens" { opening(spec) } else { spec })
                .await;
        }
        let mut lock = critical_lock();
        lock["writeBoundaries"] = json!(["opens", "stays"]);
        team.declare_spec("a", lock).await;
        team.lease("a")
            .put(Some("x"), Some(0), acquired_at(0))
            .await;
        let start = async || {
            let scope = Scope::Namespaces(vec![team.namespace.clone()]);
            let settings = Settings {
                scope,
                watch_timeout: TIMEOUT,
                ..Settings::default()
            };
            home.operator_with_settings(
                home.operator_client().await,
                settings,
                home.built_in_backends().await,
            )
        };
        let operator = start().await;
        until_enforced(&team, "a").await;
        until_recorded(&home, ".stays").await;

        // The steps of the namespace controller, which does not run here.
        kubectl(
            &team,
            &["delete", "namespace", &team.namespace, "--wait=false"],
        );
        kubectl(
            &team,
            &[
                "delete",
                "rolebindings,secrets,writeboundaries,fencedlocks",
                "--all",
            ],
        );
        until_result(&opens.session(&opens.writer).await, "ok").await;
        operator.stop().await;

        let operator = start().await;
        until_orphans(&operator, 1).await;
        let mut reported = findings(&home, "--all-namespaces");
        reported.retain(|message| message.contains(&format!("{}/", team.namespace)));
        assert!(
            matches!(&reported[..], [message] if message.contains("/stays")),
            "{reported:?}"
        );
        assert_eq!(
            sqlstate(&stays.session(&stays.writer).await, UPDATE).await,
            "FL001"
        );
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_mysql_guard_is_reported_until_removed_or_opens_without_its_secret() {
        let lab = Lab::new().await;
        let server = mysql_server::Server::new();
        kubectl(
            &lab,
            &[
                "create",
                "secret",
                "generic",
                "mysql",
                &format!("--from-literal=url={}", server.url("fencedlock")),
            ],
        );
        lab.bind_secrets().await;
        let operator = lab.operator_with_short_timers().await;
        let spec = mysql_server::boundary("Enforce", json!({}))["spec"].clone();
        lab.declare_spec("a", critical_lock()).await;
        lab.declare_boundary("db", spec.clone()).await;
        lab.lease("a").put(Some("x"), Some(0), acquired_at(0)).await;
        until_enforced(&lab, "a").await;
        kubectl(&lab, &["delete", "writeboundary", "db"]);
        until_reported(&lab, &operator, 1).await;
        remove_guard(&lab, &server.url("admin"), &[]);
        until_reported(&lab, &operator, 0).await;

        lab.declare_boundary("db", opening(spec)).await;
        lab.lease("a").put(Some("y"), Some(1), acquired_at(1)).await;
        let is_taken_over = |status: &fencedlock_core::api::FencedLockStatus| {
            status.verdict == Some(Verdict::Enforced)
                && status
                    .grant
                    .as_ref()
                    .is_some_and(|grant| grant.holder.as_str() == "y")
        };
        lab.until("a", "Enforced for y", is_taken_over).await;
        let mut unclaimed = server.session("worker").await;
        assert_eq!(unclaimed.code(INSERT).await, mysql_server::NO_CLAIM);
        kubectl(
            &lab,
            &[
                "delete",
                "secret/mysql",
                "rolebinding/fencedlock-secrets",
                "writeboundary/db",
                "fencedlock/a",
            ],
        );
        eventually("a write without a claim", async || {
            unclaimed.code(INSERT).await == OK
        })
        .await;
        assert_eq!(
            server
                .claiming("worker", &lab.claim(1, "x"))
                .await
                .code(INSERT)
                .await,
            NOT_OWNER
        );
        until_reported(&lab, &operator, 0).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn deleting_a_mysql_boundary_in_mode_observe_ends_its_log() {
        let lab = Lab::new().await;
        let server = mysql_server::Server::new();
        let url = format!("--from-literal=url={}", server.url("fencedlock"));
        kubectl(&lab, &["create", "secret", "generic", "mysql", &url]);
        lab.bind_secrets().await;
        let _operator = lab.operator_with_short_timers().await;
        let spec = mysql_server::boundary("Observe", json!({}))["spec"].clone();
        lab.declare_spec("a", critical_lock()).await;
        lab.declare_boundary("db", spec.clone()).await;
        lab.lease("a").put(Some("x"), Some(0), acquired_at(0)).await;
        lab.until_active("a", 1, "x").await;
        let count = "select count(*) from information_schema.triggers where trigger_schema = 'app'";
        let until_triggers = async |expected: &str| {
            eventually("the triggers", async || server.sql(count) == expected).await;
        };
        until_triggers("3").await;

        kubectl(&lab, &["delete", "writeboundary", "db"]);
        until_triggers("0").await;

        lab.declare_boundary("db", spec).await;
        until_triggers("3").await;
        assert_eq!(server.session("web").await.code(INSERT).await, OK);
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn an_account_without_its_lock_is_reported_or_opens() {
        // The auditor's cluster-wide permissions are no bypass.
        let fixture = Fixture::new().await;
        let lab = &fixture.lab;
        let operator = fixture.operator(Duration::ZERO).await;
        let (_owner, standby) = (fixture.pod("a").await, fixture.pod("b").await);
        lab.lease(LOCK)
            .put(Some("a"), Some(0), acquired_at(0))
            .await;
        fixture.declare("Enforce", json!({})).await;
        until_enforced(lab, LOCK).await;
        let lock = json!(lab.locks().get(LOCK).await.unwrap().spec);

        kubectl(lab, &["delete", "fencedlock", LOCK]);
        assert!(
            until_reported(lab, &operator, 1)
                .await
                .contains("delete the WriteBoundary, which opens the guard")
        );
        assert!(!fixture.write(&standby).await);

        lab.declare_spec(LOCK, lock.clone()).await;
        until_enforced(lab, LOCK).await;
        until_reported(lab, &operator, 0).await;
        lab.patch_boundary(BOUNDARY, json!({"deletionPolicy": "Open"}))
            .await;
        kubectl(lab, &["delete", "fencedlock", LOCK]);
        fixture.until_admitted(&standby).await;
        until_reported(lab, &operator, 0).await;

        lab.patch_boundary(BOUNDARY, json!({"deletionPolicy": null}))
            .await;
        lab.declare_spec(LOCK, lock).await;
        until_enforced(lab, LOCK).await;
        assert!(!fixture.write(&standby).await);
        until_recorded(lab, BOUNDARY).await;
        kubectl(lab, &["delete", "writeboundary", BOUNDARY]);
        fixture.until_admitted(&standby).await;
        until_reported(lab, &operator, 0).await;
    }
}
