//! Kubernetes objects as a write boundary. The operator writes the fence to them before a new owner starts,
//! with a pod-bound token and the permissions that the chart and the team grant.

mod api_servers;
mod backend;
pub mod evidence;
mod exemptions;
mod named;
mod restore;

use std::{
    net::SocketAddr,
    sync::{
        LazyLock,
        atomic::{AtomicU32, Ordering},
    },
    time::Duration,
};

use fencedlock_core::{
    api::{
        BoundaryVerdict, FencedLockStatus, GuardMode, KubernetesBoundary, LimitName, Verdict,
        WriteBoundary, WriteBoundaryStatus,
        conditions::{boundary as on_boundary, lock as on},
    },
    epoch::{Epoch, Holder},
};
use fencedlock_kubernetes::objects::{ApiServers, Kubernetes};
use fencedlock_lab::{
    Lab, RunningOperator, condition_of,
    lease::acquired_at,
    plane::ControlPlane,
    requests::{JSON, Requester},
};
use fencedlock_operator::{Scope, Settings};
use fencedlock_registry::BuiltInBackends;
use fencedlock_store::{
    Activation, Backend, Examination, ExamineRequest, Fence, Owner,
    proof::{Outcome, Probe, ProbeFailure, ProbeRequirement, conclude, requirement},
};
use fencedlock_test_servers::{BackendExt, FindingsExt};
use fencedlock_testkit::{
    TIMEOUT, eventually,
    proxy::Proxy,
    tools::{CHART, helm},
};
use futures::StreamExt;
use k8s_openapi::{
    api::core::v1::ConfigMap,
    apimachinery::pkg::apis::meta::v1::{MicroTime, Time},
    jiff::{SignedDuration, Timestamp},
};
use kube::{
    Api, Client, Config, ResourceExt,
    api::{Patch, PatchParams, PostParams, WatchEvent, WatchParams},
};
use serde_json::{Value, json};

use crate::guard::{disable_guard, has_mutating_policy, policies, start_guarded_plane};

/// A control plane on which only cluster administrators can bypass the guard.
static PLANE: LazyLock<ControlPlane> = LazyLock::new(|| start_guarded_plane("objects"));

/// A namespace with workers' pods and a ConfigMap, and an operator's client that is bound to a pod.
pub struct ObjectFixture {
    pub lab: Lab,
    pub operator: Client,
    /// The operator's pod, and its uid.
    pod: String,
    pod_uid: String,
}

impl ObjectFixture {
    pub async fn new() -> Self {
        Self::on(&PLANE).await
    }

    pub async fn on(plane: &'static ControlPlane) -> Self {
        let objects = Self::without_permissions(plane).await;
        objects.grant_to_operator("configmaps", &["get", "list", "watch", "patch"]);
        objects
    }

    /// Sets up with the chart's permissions only, before the team grants any.
    async fn without_permissions(plane: &'static ControlPlane) -> Self {
        static COUNT: AtomicU32 = AtomicU32::new(0);
        let lab = Lab::on(plane).await;
        let release = ["template", "fencedlock", CHART, "--namespace", "fencedlock"];
        let namespaces = format!("--set=namespaces={{{}}},guard.named=true", lab.namespace);
        let output = helm(
            &[
                &release[..],
                &[&namespaces, "--show-only=templates/rbac.yaml"],
            ]
            .concat(),
        );
        assert!(
            output.status.success(),
            "{}",
            String::from_utf8_lossy(&output.stderr)
        );
        {
            // Some objects are shared by all tests, and concurrent applies would race to create them.
            static APPLY_LOCK: std::sync::Mutex<()> = std::sync::Mutex::new(());
            let _guard = APPLY_LOCK
                .lock()
                .unwrap_or_else(std::sync::PoisonError::into_inner);
            plane.kubectl(
                &["apply", "-f", "-"],
                &String::from_utf8(output.stdout).unwrap(),
            );
        }
        let pod = |name: &str, account: &str| {
            json!({
                "apiVersion": "v1",
                "kind": "Pod",
                "metadata": {"name": name},
                "spec": {
                    "serviceAccountName": account,
                    "containers": [{"name": "c", "image": "x"}],
                    "volumes": [{
                        "name": "token",
                        "projected": {"sources": [{"serviceAccountToken": {"path": "token"}}]},
                    }],
                },
            })
        };
        let items = json!({
            "apiVersion": "v1",
            "kind": "List",
            "items": [
                {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "worker"}},
                {
                    "apiVersion": "rbac.authorization.k8s.io/v1",
                    "kind": "Role",
                    "metadata": {"name": "worker"},
                    "rules": [{"apiGroups": [""], "resources": ["configmaps"], "verbs": ["*"]}],
                },
                {
                    "apiVersion": "rbac.authorization.k8s.io/v1",
                    "kind": "RoleBinding",
                    "metadata": {"name": "worker"},
                    "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": "worker"},
                    "subjects": [{"kind": "ServiceAccount", "name": "worker", "namespace": lab.namespace}],
                },
                pod("worker-a", "worker"),
                pod("worker-b", "worker"),
                {
                    "apiVersion": "v1",
                    "kind": "ConfigMap",
                    "metadata": {"name": "web", "labels": {"app": "web"}},
                    "data": {"owner": "none"},
                },
            ],
        });
        plane.kubectl(
            &["apply", "-n", &lab.namespace, "-f", "-"],
            &items.to_string(),
        );
        let name = format!("operator-{}", COUNT.fetch_add(1, Ordering::Relaxed));
        plane.kubectl(
            &["apply", "-n", "fencedlock", "-f", "-"],
            &pod(&name, "fencedlock").to_string(),
        );
        let uid = plane.kubectl(
            &[
                "get",
                "pod",
                &name,
                "-n",
                "fencedlock",
                "-o",
                "jsonpath={.metadata.uid}",
            ],
            "",
        );
        let operator = Requester::account(
            plane,
            &lab.admin,
            "fencedlock",
            "fencedlock",
            Some((&name, &uid)),
        )
        .await
        .client;
        Self {
            lab,
            operator,
            pod: name,
            pod_uid: uid,
        }
    }

    /// Grants the operator permission to fence a team's objects.
    pub fn grant_to_operator(&self, resource: &str, verbs: &[&str]) {
        let namespace = &self.lab.namespace;
        self.lab.plane.kubectl(
            &[
                "create",
                "role",
                &format!("fence-{resource}"),
                "-n",
                namespace,
                &format!("--resource={resource}"),
                &format!("--verb={}", verbs.join(",")),
            ],
            "",
        );
        self.lab.plane.kubectl(
            &[
                "create",
                "rolebinding",
                &format!("fence-{resource}"),
                "-n",
                namespace,
                &format!("--role=fence-{resource}"),
                "--serviceaccount=fencedlock:fencedlock",
            ],
            "",
        );
    }

    /// Reports a pod's container as started, as a kubelet does.
    fn mark_started(&self, pod: &str, at: Timestamp) {
        let container = json!({"name": "c", "image": "x", "imageID": "", "ready": true, "restartCount": 0,
            "state": {"running": {"startedAt": Time(at)}}});
        let status = json!({"status": {"containerStatuses": [container]}}).to_string();
        self.lab.plane.kubectl(
            &[
                "patch",
                "pod",
                pod,
                "-n",
                &self.lab.namespace,
                "--subresource=status",
                "--type=merge",
                "-p",
                &status,
            ],
            "",
        );
    }

    pub fn uid(&self, pod: &str) -> String {
        self.lab.plane.kubectl(
            &[
                "get",
                "pod",
                pod,
                "-n",
                &self.lab.namespace,
                "-o",
                "jsonpath={.metadata.uid}",
            ],
            "",
        )
    }

    pub async fn worker(&self, pod: &str) -> Requester {
        Requester::account(
            self.lab.plane,
            &self.lab.admin,
            &self.lab.namespace,
            "worker",
            Some((pod, &self.uid(pod))),
        )
        .await
    }

    pub fn web(&self) -> String {
        format!("/api/v1/namespaces/{}/configmaps/web", self.lab.namespace)
    }

    pub fn backend(&self, spec: Value, mode: GuardMode) -> Kubernetes {
        let spec: KubernetesBoundary = serde_json::from_value(spec).unwrap();
        Kubernetes::new(
            self.operator.clone(),
            self.lab.namespace.clone(),
            "objects".into(),
            spec,
            mode,
        )
    }

    pub fn start_operator(&self) -> RunningOperator {
        let scope = Scope::Namespaces(vec![self.lab.namespace.clone()]);
        let settings = Settings {
            scope,
            ..Settings::default()
        };
        self.lab.operator_with_settings(
            self.operator.clone(),
            settings,
            std::sync::Arc::new(BuiltInBackends::new(self.operator.clone())),
        )
    }

    /// Declares a boundary that is tested every ten seconds, and its lock.
    pub async fn declare(&self, kubernetes: Value) {
        self.declare_every("10s", kubernetes).await;
    }

    pub async fn declare_every(&self, interval: &str, kubernetes: Value) {
        let acceptance = json!({
            "covers": ["CreateNotFenced"],
            "acceptedBy": "a",
            "reason": "r",
            "compensation": "c",
            "expires": "2099-01-01T00:00:00Z",
        });
        let boundary = json!({
            "lockRef": {"name": "a"},
            "type": "Kubernetes",
            "mode": "Enforce",
            "proof": {"interval": interval},
            "harmlessWrites": [
                {"target": "configmaps:*", "reason": "r"},
                {"target": "widgets.*", "reason": "r"},
            ],
            "riskAcceptance": acceptance,
            "kubernetes": kubernetes,
        });
        self.lab.declare_boundary("objects", boundary).await;
        let lock = json!({
            "class": "CorrectnessCritical",
            "purpose": "p",
            "coordinator": {"lease": {"name": "a"}},
            "writeBoundaries": ["objects"],
        });
        self.lab.declare_spec("a", lock).await;
    }

    /// The operator's client configuration for the API server on this port.
    async fn operator_config(&self, port: u16) -> Config {
        let server = format!("https://127.0.0.1:{port}");
        let pod = (self.pod.as_str(), self.pod_uid.as_str());
        Requester::config(
            self.lab.plane,
            Some(&server),
            &self.lab.admin,
            "fencedlock",
            "fencedlock",
            Some(pod),
        )
        .await
    }

    /// The operator's client, with another connection to an API server on this port.
    async fn operator_at(&self, port: u16) -> Client {
        let server = format!("https://127.0.0.1:{port}");
        let client = Client::try_from(self.operator_config(port).await).unwrap();
        eventually(&format!("the API server at {server}"), async || {
            client.apiserver_version().await
        })
        .await;
        client
    }

    /// Waits until a requester's writes are refused or admitted, according to `refused`.
    async fn until_refused(&self, requester: &Requester, path: &str, refused: bool) {
        let status = if refused { 403 } else { 200 };
        eventually(&format!("status {status}"), async || {
            let reply = requester
                .merge(&format!("{path}?dryRun=All"), data("probe"))
                .await;
            if reply.status == status {
                Ok(())
            } else {
                Err(reply)
            }
        })
        .await;
    }

    /// Starts watching the boundary's verdicts.
    async fn verdicts(&self) -> VerdictWatch {
        let now = self.lab.boundaries().get("objects").await.unwrap();
        let params = WatchParams::default().fields("metadata.name=objects");
        let events = self
            .lab
            .boundaries()
            .watch(&params, &now.resource_version().unwrap())
            .await
            .unwrap();
        VerdictWatch(Box::pin(events))
    }

    pub async fn until_verdict(
        &self,
        verdict: BoundaryVerdict,
        reason: &str,
    ) -> WriteBoundaryStatus {
        let predicate = |b: Option<&WriteBoundary>| {
            b.and_then(|b| b.status.as_ref())
                .is_some_and(|s| s.verdict == Some(verdict) && s.reason.as_deref() == Some(reason))
        };
        self.lab
            .until_boundary("objects", &format!("{verdict:?} {reason}"), predicate)
            .await
            .status
            .unwrap()
    }
}

/// A watch of every status update of a boundary.
struct VerdictWatch(
    std::pin::Pin<
        Box<dyn futures::Stream<Item = Result<WatchEvent<WriteBoundary>, kube::Error>> + Send>,
    >,
);

impl VerdictWatch {
    /// Waits until the status has had these reasons, in this order.
    async fn until_reasons(&mut self, reasons: &[&str]) {
        for expected in reasons {
            let reached = async {
                while let Some(event) = self.0.next().await {
                    if let WatchEvent::Modified(boundary) = event.unwrap()
                        && boundary
                            .status
                            .as_ref()
                            .and_then(|status| status.reason.as_deref())
                            == Some(expected)
                    {
                        return;
                    }
                }
            };
            tokio::time::timeout(TIMEOUT, reached)
                .await
                .unwrap_or_else(|_| panic!("never {expected}"));
        }
    }
}

pub fn spec(claim: &str) -> Value {
    json!({"claim": claim, "targets": [{"resource": "configmaps", "names": ["web"]}]})
}

pub fn owner(epoch: u64, holder: &str, uid: Option<String>) -> Owner {
    Owner {
        epoch: Epoch::new(epoch).unwrap(),
        holder: Some(Holder::new(holder).unwrap()),
        pod_uid: uid,
    }
}

pub fn data(owner: &str) -> Value {
    json!({"data": {"owner": owner}})
}

/// The additional limits when no mutating policy preserves the fence.
fn limits_without_mutating_policy() -> Vec<LimitName> {
    if has_mutating_policy() {
        vec![]
    } else {
        vec![LimitName::WholeObjectWritersRefused]
    }
}

fn limit_names(found: &impl FindingsExt) -> Vec<LimitName> {
    found.findings().limits().map(|(name, _)| name).collect()
}

/// End to end: the API server refuses an unmodified writer that lost the lock, and admits its successor.
#[tokio::test]
async fn an_unmodified_writer_is_fenced_by_the_api_server() {
    let objects = ObjectFixture::new().await;
    let a = objects.worker("worker-a").await;
    let b = objects.worker("worker-b").await;
    let web = objects.web();
    let _operator = objects.start_operator();
    objects.declare(spec("PodIdentity")).await;
    objects
        .lab
        .lease("a")
        .put(Some("worker-a"), Some(0), acquired_at(0))
        .await;
    objects.lab.until_active("a", 1, "worker-a").await;
    assert_eq!(a.merge(&web, data("a")).await.status, 200);
    let refused = b.merge(&web, data("b")).await;
    assert!(
        refused.status == 403
            && refused
                .message
                .contains("epoch 1 of write boundary objects belongs to worker-a"),
        "{refused:?}"
    );
    objects
        .lab
        .lease("a")
        .put(Some("worker-b"), Some(1), acquired_at(1))
        .await;
    objects.lab.until_active("a", 2, "worker-b").await;
    let refused = a.merge(&web, data("late")).await;
    assert!(
        refused.status == 403
            && refused
                .message
                .contains("epoch 2 of write boundary objects belongs to worker-b"),
        "{refused:?}"
    );
    assert_eq!(b.merge(&web, data("b")).await.status, 200);
    let status = objects
        .until_verdict(BoundaryVerdict::RiskAccepted, "RiskAccepted")
        .await;
    assert!(
        status
            .fence
            .as_ref()
            .is_some_and(|fence| fence.epoch.get() == 2 && fence.holder == "worker-b"),
        "{status:?}"
    );
    let condition = |kind: &str| {
        status
            .conditions
            .iter()
            .find(|c| c.type_ == kind)
            .unwrap_or_else(|| panic!("{kind}: {status:#?}"))
    };
    assert_eq!(condition(on_boundary::ACTIVATED).status, "True");
    assert_eq!(condition(on_boundary::BYPASS_FREE).status, "True");
    objects
        .lab
        .until("a", "RiskAccepted", |status| {
            status.verdict == Some(Verdict::RiskAccepted)
        })
        .await;
    let stored = a.send("GET", &web, JSON, &Value::Null).await.body;
    assert_eq!(
        (
            stored["data"]["owner"].as_str(),
            stored["metadata"]["labels"]["app"].as_str()
        ),
        (Some("b"), Some("web"))
    );
}

/// An owner that the guard cannot identify gets no grant. The reason is reported, and existing access is
/// kept.
#[tokio::test]
async fn holder_without_a_pod_is_reported_and_recoverable() {
    let objects = ObjectFixture::new().await;
    let _operator = objects.start_operator();
    objects.declare(spec("PodIdentity")).await;
    objects
        .lab
        .lease("a")
        .put(Some("somebody"), Some(0), acquired_at(0))
        .await;
    let reported = |status: &FencedLockStatus| {
        status.conditions.iter().any(|c| {
            c.type_ == on::EPOCH_ACTIVE && c.status == "False" && c.reason == "HolderPodUnknown"
        })
    };
    let lock = objects.lab.until("a", "HolderPodUnknown", reported).await;
    assert!(
        condition_of(lock.status.as_ref().unwrap(), on::EPOCH_ACTIVE)
            .message
            .contains("claim: Annotation")
    );
    assert_eq!(
        objects
            .worker("worker-a")
            .await
            .merge(&objects.web(), data("a"))
            .await
            .status,
        200,
        "nothing is fenced yet"
    );
    let annotation = Patch::Merge(json!({"spec": {"kubernetes": {"claim": "Annotation"}}}));
    objects
        .lab
        .boundaries()
        .patch("objects", &PatchParams::default(), &annotation)
        .await
        .unwrap();
    objects.lab.until_active("a", 1, "somebody").await;
    let claim = json!({
        "metadata": {"annotations": {"fencedlock.dev/claim": "1.1.somebody"}},
        "data": {"owner": "somebody"},
    });
    assert_eq!(
        objects
            .worker("worker-a")
            .await
            .merge(&objects.web(), claim)
            .await
            .status,
        200
    );
}

/// If a process reacquires the lock after another owner, a request from its first term could take effect in
/// its second. Its grant waits for a restart, and the reason is reported.
#[tokio::test]
async fn reacquiring_process_waits_until_it_restarts() {
    let objects = ObjectFixture::new().await;
    let web = objects.web();
    let long_ago = Timestamp::now() - SignedDuration::from_hours(1);
    for pod in ["worker-a", "worker-b"] {
        objects.mark_started(pod, long_ago);
    }
    let a = objects.worker("worker-a").await;
    let b = objects.worker("worker-b").await;
    let _operator = objects.start_operator();
    objects.declare(spec("PodIdentity")).await;
    let lease = objects.lab.lease("a");
    let [first, second] = [
        "5f2c0c1e-7d0a-4a53-9a3c-0a5d5f6b7c8d",
        "6f2c0c1e-7d0a-4a53-9a3c-0a5d5f6b7c8d",
    ]
    .map(|uuid| format!("worker-a_{uuid}"));
    let after = |minutes: i64| Some(MicroTime(long_ago + SignedDuration::from_mins(minutes)));
    lease.put(Some(&first), Some(0), after(1)).await;
    objects.lab.until_active("a", 1, &first).await;
    // The owner crashes, and the restarted process has a new identity.
    objects.mark_started("worker-a", long_ago + SignedDuration::from_mins(2));
    let spec = json!({"holderIdentity": "worker-b", "leaseTransitions": 1, "leaseDurationSeconds": 3600,
        "acquireTime": after(3), "renewTime": after(3)});
    lease.put_spec(serde_json::from_value(spec).unwrap()).await;
    objects.lab.until_active("a", 2, "worker-b").await;
    lease.put(Some(&second), Some(2), after(4)).await;
    objects.lab.until_active("a", 3, &second).await;
    assert_eq!(a.merge(&web, data("a again")).await.status, 200);

    lease.put(Some("worker-b"), Some(3), after(5)).await;
    let predicate = |status: &FencedLockStatus| {
        condition_of(status, on::EPOCH_ACTIVE).reason == "ProcessReused"
    };
    let status = objects
        .lab
        .until("a", "ProcessReused", predicate)
        .await
        .status
        .unwrap();
    let reported = condition_of(&status, on::EPOCH_ACTIVE).message;
    for expected in ["under epoch 2", "Container \"c\"", "kubectl delete pod"] {
        assert!(reported.contains(expected), "{expected}: {reported}");
    }
    // The guard admits a write that changes nothing, so each one differs.
    let write = async || {
        a.merge(&web, data(&Timestamp::now().to_string()))
            .await
            .status
    };
    eventually("the former owner to be refused", async || {
        write().await == 403
    })
    .await;
    let status = objects.lab.locks().get("a").await.unwrap().status.unwrap();
    assert_eq!(
        status
            .recent_owners
            .iter()
            .map(|owner| owner.epoch.get())
            .collect::<Vec<_>>(),
        [2, 4],
        "the process of epoch 1 has exited, and epoch 4 only closed the fence on that of epoch 3"
    );
    let refused = b.merge(&web, data("late")).await;
    assert!(
        refused.status == 403 && refused.message.contains("epoch 4 "),
        "{refused:?}"
    );
    // A request of the former process may outlive it, so the new one waits until its start is 40 s ago.
    objects.mark_started("worker-b", Timestamp::now() + SignedDuration::from_hours(1));
    objects
        .lab
        .until_condition("a", on::EPOCH_ACTIVE, "False", "Draining")
        .await;
    assert_eq!(b.merge(&web, data("late")).await.status, 403);
    objects.mark_started("worker-b", Timestamp::now() - SignedDuration::from_secs(38));
    objects.lab.until_active("a", 5, "worker-b").await;
    assert_eq!(b.merge(&web, data("b again")).await.status, 200);
    assert_eq!(a.merge(&web, data("late")).await.status, 403);
}

mod extended {
    use super::*;

    /// With proofs an hour apart, a new target is still fenced immediately, and reported as unfenced until then.
    /// Deleting and restoring a binding are also reported immediately.
    #[tokio::test]
    async fn target_and_binding_changes_are_detected_immediately() {
        let plane = start_guarded_plane("watched").for_this_test();
        let objects = ObjectFixture::on(plane).await;
        let namespace = objects.lab.namespace.clone();
        let web = objects.web();
        let _operator = objects.start_operator();
        let many = json!({"claim": "PodIdentity", "targets": [{"resource": "configmaps", "selector": "app=web"}]});
        objects.declare_every("1h", many).await;
        objects
            .lab
            .lease("a")
            .put(Some("worker-a"), Some(0), acquired_at(0))
            .await;
        objects
            .until_verdict(BoundaryVerdict::RiskAccepted, "RiskAccepted")
            .await;
        let a = objects.worker("worker-a").await;
        let b = objects.worker("worker-b").await;
        let late = json!({
            "apiVersion": "v1",
            "kind": "ConfigMap",
            "metadata": {"name": "late", "labels": {"app": "web"}},
        });
        let mut verdicts = objects.verdicts().await;
        assert_eq!(
            b.send("POST", web.trim_end_matches("/web"), JSON, &late)
                .await
                .status,
            201
        );
        objects
            .until_refused(&b, &web.replace("/web", "/late"), true)
            .await;
        verdicts
            .until_reasons(&["NotActivated", "RiskAccepted"])
            .await;
        assert_eq!(
            a.merge(&web.replace("/web", "/late"), data("a"))
                .await
                .status,
            200
        );

        plane.kubectl(
            &[
                "delete",
                "validatingadmissionpolicybinding",
                "fencedlock-guard",
            ],
            "",
        );
        objects
            .until_verdict(BoundaryVerdict::Violated, "GuardAltered")
            .await;
        plane.kubectl(&["apply", "-f", "-"], &policies());
        // The verdict recovers only once the policy is in force again.
        objects
            .until_verdict(BoundaryVerdict::RiskAccepted, "RiskAccepted")
            .await;
        assert_eq!(b.merge(&web, data("late")).await.status, 403);
        // A missing permission to watch the targets is reported.
        plane.kubectl(
            &[
                "patch",
                "role",
                "fence-configmaps",
                "-n",
                &namespace,
                "--type=json",
                "-p",
                r#"[{"op": "replace", "path": "/rules/0/verbs", "value": ["get", "list", "patch"]}]"#,
            ],
            "",
        );
        let again = Patch::Merge(json!({"spec": {"proof": {"interval": "10s"}}}));
        objects
            .lab
            .boundaries()
            .patch("objects", &PatchParams::default(), &again)
            .await
            .unwrap();
        let reports_permission = |b: Option<&WriteBoundary>| {
            b.and_then(|b| b.status.as_ref()).is_some_and(|status| {
                status.conditions.iter().any(|c| {
                    c.type_ == on_boundary::GUARD_INSTALLED
                        && c.message.contains("may not watch configmaps")
                })
            })
        };
        objects
            .lab
            .until_boundary("objects", "may not watch", reports_permission)
            .await;
    }
}
