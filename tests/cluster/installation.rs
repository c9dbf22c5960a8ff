//! `status`, `ui` and `audit --cluster` notice a stopped operator and an opened guard, and an operator that is
//! uninstalled withdraws its verdicts.

use std::{
    path::{Path, PathBuf},
    process::Command,
};

use fencedlock_core::api::{BoundaryVerdict, Fenced, FencedLock, Verdict, WriteBoundary};
use fencedlock_lab::{
    Lab,
    lease::acquired_at,
    service_account::{Fixture, LOCK},
};
use fencedlock_test_servers::postgres::Db;
use fencedlock_testkit::{TIMEOUT, eventually};
use kube::Api;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};

use crate::{
    audit::auditor,
    guard::{policies, start_guarded_plane},
    objects::{ObjectFixture, spec},
    postgres::enforced,
    rbac_changes::enforce,
    ui::Session,
};

/// The three commands for one lock, as users with the chart's roles.
struct Readers<'a> {
    lab: &'a Lab,
    lock: &'a str,
    viewer: PathBuf,
    auditor: PathBuf,
    ui: Session,
}

impl<'a> Readers<'a> {
    /// Binds the roles of a release with these values cluster-wide.
    async fn new(lab: &'a Lab, lock: &'a str, values: &str) -> Self {
        let namespace = &lab.namespace;
        let auditor = auditor(lab, true);
        lab.apply_templates(
            namespace,
            &["audit-role", "aggregated-roles"],
            &["--set", values],
        );
        let viewer = lab.kubeconfig_of("viewer", || {
            let role = format!("{namespace}-view");
            let user = format!("--serviceaccount={namespace}:viewer");
            lab.plane
                .kubectl(&["create", "serviceaccount", "viewer", "-n", namespace], "");
            lab.plane.kubectl(
                &[
                    "create",
                    "clusterrolebinding",
                    &role,
                    "--clusterrole",
                    &role,
                    &user,
                ],
                "",
            );
        });
        let ui = Session::start(&auditor, namespace).await;
        Self {
            lab,
            lock,
            viewer,
            auditor,
            ui,
        }
    }

    /// The exit code and standard output of a command.
    fn run(&self, kubeconfig: &Path, args: &[&str]) -> (Option<i32>, String) {
        let mut command = Command::new(env!("CARGO_BIN_EXE_fencedlock"));
        command
            .args(args)
            .args(["-n", &self.lab.namespace])
            .env("KUBECONFIG", kubeconfig);
        let output = command.output().unwrap();
        (
            output.status.code(),
            String::from_utf8(output.stdout).unwrap(),
        )
    }

    fn audit(&self) -> (Option<i32>, Value) {
        let (code, report) = self.run(&self.auditor, &["audit", "--cluster", "-o", "json"]);
        (code, serde_json::from_str(&report).unwrap())
    }

    /// Waits until each command prints `expected`, and none of `absent`.
    async fn until(&self, expected: &str, absent: &[&str]) {
        let check = |output: String| {
            let is_right =
                output.contains(expected) && !absent.iter().any(|text| output.contains(text));
            if is_right { Ok(()) } else { Err(output) }
        };
        let content = async || {
            self.ui
                .page()
                .await
                .split_once("</form>")
                .map(|(head, locks)| {
                    // The filter lists every verdict.
                    format!("{}{locks}", head.split_once("<form").unwrap().0)
                })
        };
        eventually(expected, async || check(content().await.unwrap())).await;
        self.lab
            .until_shown(expected, async || {
                check(self.run(&self.viewer, &["status", self.lock]).1)
            })
            .await;
        self.lab
            .until_shown(expected, async || {
                check(self.run(&self.auditor, &["audit", "--cluster"]).1)
            })
            .await;
    }

    /// Waits until all commands report the missing object, and none calls the lock protected.
    async fn until_not_in_force(&self, object: &str) {
        self.until(
            object,
            &[
                "data-p=\"protected",
                "data-p=\"partly",
                "Fenced:       Yes",
                "Fenced:       Partly",
            ],
        )
        .await;
        let page = self.ui.page().await;
        assert!(
            page.contains("<b>GuardNotInForce</b> <small>checked "),
            "{page}"
        );
        let (_, status) = self.run(&self.viewer, &["status", self.lock]);
        assert!(
            status.contains("Verdict:      Unproven (GuardNotInForce)"),
            "{status}"
        );
        let (code, report) = self.audit();
        let lock = &report["locks"][0];
        assert_eq!(
            (code, &lock["verdict"], &lock["reason"], &lock["fenced"]),
            (
                Some(1),
                &json!("Unproven"),
                &json!("GuardNotInForce"),
                &json!("No")
            )
        );
        assert!(report["findings"][0]["checkedAt"].is_string(), "{report:#}");
    }
}

/// The operator as the chart runs it, with its Deployment.
struct Installed(tokio::process::Child);

impl Installed {
    /// Returns once the operator has seen its Deployment.
    async fn start(lab: &Lab) -> Self {
        let namespaces = format!("--set=namespaces={{{}}}", lab.namespace);
        lab.apply_templates("fencedlock", &["deployment"], &[&namespaces]);
        let reads = || {
            let requests = lab.plane.requests_of(&lab.operator_user());
            let is_list = |request: &&Value| {
                request["objectRef"]["resource"] == "deployments" && request["verb"] == "list"
            };
            requests.iter().filter(is_list).count()
        };
        let before = reads();
        let child = tokio::process::Command::new(env!("CARGO_BIN_EXE_fencedlock"))
            .args(["operator", "--namespace", &lab.namespace])
            .env(
                "FENCEDLOCK_DEPLOYMENT",
                format!("{}/fencedlock", lab.namespace),
            )
            .env("KUBECONFIG", lab.kubeconfig_of("fencedlock", || ()))
            .env("RUST_LOG", "warn,kube=off")
            .kill_on_drop(true)
            .spawn()
            .unwrap();
        eventually("the operator to read its Deployment", async || {
            reads() > before
        })
        .await;
        Self(child)
    }

    async fn terminate(self) {
        kill_process(
            Pid::from_raw(self.0.id().unwrap() as i32).unwrap(),
            Signal::TERM,
        )
        .unwrap();
        self.until_exit().await;
    }

    async fn until_exit(mut self) {
        assert!(
            tokio::time::timeout(TIMEOUT, self.0.wait())
                .await
                .unwrap()
                .unwrap()
                .success()
        );
    }
}

async fn until_enforced(lab: &Lab) -> FencedLock {
    let is_proven = |boundary: Option<&WriteBoundary>| {
        boundary.and_then(|boundary| boundary.status.as_ref()?.verdict)
            == Some(BoundaryVerdict::Proven)
    };
    lab.until_boundary("db", "Proven", is_proven).await;
    lab.until("a", "Enforced", |status| {
        status.verdict == Some(Verdict::Enforced)
    })
    .await
}

async fn assert_withdrawn(lab: &Lab, before: &FencedLock) {
    let locks = Api::<FencedLock>::namespaced(lab.admin.clone(), &lab.namespace);
    let lock = locks.get("a").await.unwrap();
    let (status, before) = (
        lock.status.as_ref().unwrap(),
        before.status.as_ref().unwrap(),
    );
    assert_eq!(
        (
            status.verdict,
            status.reason.as_deref(),
            status.fenced,
            &lock.status.clone().unwrap_or_default().valid_until
        ),
        (
            Some(Verdict::Unproven),
            Some("OperatorUninstalled"),
            Some(Fenced::No),
            &None
        )
    );
    assert_eq!(
        (&status.epoch, &status.grant),
        (&before.epoch, &before.grant)
    );
    let boundary = lab.boundaries().get("db").await.unwrap().status.unwrap();
    assert_eq!(
        (boundary.reason.as_deref(), boundary.contract),
        (Some("OperatorUninstalled"), None)
    );
    assert_eq!(boundary.fence.map(|fence| fence.epoch), before.epoch);
    let report: Value =
        serde_json::from_str(&lab.fencedlock(&["audit", "--cluster", "-o", "json"])).unwrap();
    assert_eq!(report["locks"][0]["reason"], "OperatorUninstalled");
    assert!(!report.to_string().contains("status-differs"), "{report:#}");
}

#[tokio::test(flavor = "multi_thread")]
async fn only_an_uninstalled_operator_withdraws_its_verdicts_and_the_next_one_restores_them() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    let kubectl = |args: &[&str]| {
        lab.plane
            .kubectl(&[args, &["-n", &lab.namespace]].concat(), "")
    };
    let first = enforced(&lab, &db).await;
    lab.patch_boundary("db", json!({"proof": null})).await;
    first.stop().await;

    let operator = Installed::start(&lab).await;
    lab.until_boundary(
        "db",
        "the new generation",
        |boundary: Option<&WriteBoundary>| {
            boundary.is_some_and(|b| {
                b.status.as_ref().unwrap().observed_generation == b.metadata.generation
            })
        },
    )
    .await;
    let before = until_enforced(&lab).await;
    kubectl(&["rollout", "restart", "deployment/fencedlock"]);
    kubectl(&["scale", "deployment/fencedlock", "--replicas=0"]);
    operator.terminate().await;
    let reason = lab.locks().get("a").await.unwrap().status.unwrap().reason;
    assert_ne!(reason.as_deref(), Some("OperatorUninstalled"));

    let operator = Installed::start(&lab).await;
    until_enforced(&lab).await;
    kubectl(&["delete", "deployment/fencedlock"]);
    operator.until_exit().await;
    assert_withdrawn(&lab, &before).await;

    let operator = Installed::start(&lab).await;
    assert_eq!(
        until_enforced(&lab).await.status.unwrap().grant,
        before.status.as_ref().unwrap().grant
    );
    kubectl(&["delete", "namespace", &lab.namespace, "--wait=false"]);
    operator.terminate().await;
    assert_withdrawn(&lab, &before).await;
}

mod extended {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn commands_report_an_opened_account_guard_and_a_stopped_operator() {
        let fixture = Fixture::new().await;
        let lab = &fixture.lab;
        let operator = enforce(&fixture).await;
        let namespace_auditor = auditor(lab, false);
        let readers = Readers::new(lab, LOCK, &fixture.chart_values()).await;
        readers
            .until("Enforced", &["operator is running", "cannot tell"])
            .await;
        assert_eq!(
            readers.audit().1["unclassified"],
            json!([]),
            "the heartbeat is no lock"
        );
        let (code, report) = readers.run(&namespace_auditor, &["audit", "--cluster"]);
        assert_eq!(code, Some(0), "{report}");
        for doubt in [
            "an operator is running",
            "the admission policies are still in force",
        ] {
            assert!(
                report.contains(&format!(
                    "cannot tell whether {doubt}: you lack the permission"
                )),
                "{report}"
            );
        }

        operator.stop().await;
        lab.plane.kubectl(
            &[
                "delete",
                "rolebinding",
                &fixture.role_name(),
                "-n",
                &lab.namespace,
            ],
            "",
        );
        readers.until_not_in_force("RoleBinding").await;
        fixture.install(str::to_owned);
        let binding = format!("fencedlock-writers-enforce.{}", lab.namespace);
        lab.plane.kubectl(
            &["delete", "validatingadmissionpolicybinding", &binding],
            "",
        );
        readers
            .until_not_in_force("ValidatingAdmissionPolicyBinding")
            .await;
        fixture.install(str::to_owned);

        let outage = format!(
            "no operator is running for namespace {}: its heartbeat expired",
            lab.namespace
        );
        readers.until(&outage, &["GuardNotInForce"]).await;
        let (code, report) = readers.audit();
        assert_eq!(
            (code, &report["locks"][0]["verdict"]),
            (Some(0), &json!("Enforced")),
            "the proof still lasts"
        );
        assert!(
            report["notes"][0].as_str().unwrap().starts_with(&outage),
            "{report:#}"
        );

        // An operator of an earlier version writes statuses, but sends no heartbeat.
        let status = [
            "--subresource=status",
            "--type=merge",
            "-p",
            r#"{"status": {"boundarySummary": null}}"#,
        ];
        lab.plane.kubectl(
            &[
                &["patch", "fencedlock", LOCK, "-n", &lab.namespace],
                &status[..],
            ]
            .concat(),
            "",
        );
        readers.until("or it sends no heartbeat", &[&outage]).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn commands_report_the_emergency_command_for_objects() {
        let plane = start_guarded_plane("opened-guard").for_this_test();
        let objects = ObjectFixture::on(plane).await;
        let lab = &objects.lab;
        let operator = objects.start_operator();
        objects.declare_every("1h", spec("PodIdentity")).await;
        lab.lease("a")
            .put(Some("worker-a"), Some(0), acquired_at(0))
            .await;
        lab.until("a", "RiskAccepted", |status| {
            status.verdict == Some(Verdict::RiskAccepted)
        })
        .await;
        objects
            .until_verdict(BoundaryVerdict::RiskAccepted, "RiskAccepted")
            .await;
        operator.stop().await;

        let bindings = [
            "delete",
            "validatingadmissionpolicybinding",
            "fencedlock-guard",
            "fencedlock-named",
        ];
        plane.kubectl(&bindings, "");
        let readers = Readers::new(lab, "a", "guard.named=true").await;
        readers
            .until_not_in_force("ValidatingAdmissionPolicyBinding")
            .await;
        plane.kubectl(&["apply", "-f", "-"], &policies());
        readers
            .until("RiskAccepted", &["GuardNotInForce", "cannot tell"])
            .await;
    }
}
