//! A namespace with its own release of the chart, one enrolled account, and pods with bound tokens.

use std::{
    sync::{Arc, LazyLock},
    time::Duration,
};

use fencedlock_core::{
    api::WriteBoundary,
    epoch::{Epoch, Holder},
};
use fencedlock_operator::{Scope, Settings};
use fencedlock_registry::BuiltInBackends;
use fencedlock_store::{Activation, Backend, Backends, Handover, Owner};
use fencedlock_testkit::{
    eventually,
    tools::{CHART, helm},
};
use k8s_openapi::api::{core::v1::Pod, rbac::v1::Role};
use kube::{
    Api, Client, Config,
    api::{DeleteParams, Patch},
    config::{AuthInfo, Kubeconfig},
};
use serde_json::{Value, json};

use crate::{
    lab::{Lab, RunningOperator},
    plane::ControlPlane,
    requests::{JSON, Reply, Requester},
};

/// The enrolled ServiceAccount. It may write ConfigMaps and Leases in its namespace.
pub const ACCOUNT: &str = "controller";
/// The name of the lock and of its Lease.
pub const LOCK: &str = "leader";
pub const BOUNDARY: &str = "api-writes";
/// A drain time that outlasts every test, so that only the API servers' answers can end a drain.
pub const ENDLESS: Duration = Duration::from_hours(1);

/// A pod that no kubelet runs, and a client whose token is bound to it.
pub struct Replica {
    pub name: String,
    pub uid: String,
    pub token: String,
    pub client: Client,
}

impl Replica {
    async fn create(lab: &Lab, account: &str, name: &str) -> Self {
        let admin = Requester::new(lab.admin.clone());
        let base = format!("/api/v1/namespaces/{}", lab.namespace);
        let pod = json!({"metadata": {"name": name}, "spec": {
            "serviceAccountName": account,
            "containers": [{"name": "app", "image": "app"}],
            "volumes": [{"name": "token", "projected": {"sources": [{"serviceAccountToken": {"path": "token"}}]}}],
        }});
        let created = admin
            .send("POST", &format!("{base}/pods"), JSON, &pod)
            .await;
        let uid = created.body["metadata"]["uid"]
            .as_str()
            .expect(&created.message)
            .to_owned();
        let request =
            json!({"spec": {"boundObjectRef": {"apiVersion": "v1", "kind": "Pod", "name": name}}});
        let issued = admin
            .send(
                "POST",
                &format!("{base}/serviceaccounts/{account}/token"),
                JSON,
                &request,
            )
            .await;
        let token = issued.body["status"]["token"]
            .as_str()
            .expect(&issued.message)
            .to_owned();
        let client = connect(lab.plane, lab.plane.port(), &token).await;
        Self {
            name: name.to_owned(),
            uid,
            token,
            client,
        }
    }

    /// The same pod, connected to another API server of the control plane.
    pub async fn at(&self, plane: &ControlPlane, port: u16) -> Self {
        let client = connect(plane, port, &self.token).await;
        Self {
            name: self.name.clone(),
            uid: self.uid.clone(),
            token: self.token.clone(),
            client,
        }
    }

    pub fn owner(&self, epoch: u64) -> Owner {
        let holder = Some(Holder::new(&self.name).unwrap());
        Owner {
            epoch: Epoch::new(epoch).unwrap(),
            holder,
            pod_uid: Some(self.uid.clone()),
        }
    }

    pub fn requester(&self) -> Requester {
        Requester::new(self.client.clone())
    }
}

async fn connect(plane: &ControlPlane, port: u16, token: &str) -> Client {
    let file = Kubeconfig::read_from(&plane.kubeconfig).unwrap();
    let mut config = Config::from_custom_kubeconfig(file, &Default::default())
        .await
        .unwrap();
    config.auth_info = AuthInfo {
        token: Some(token.to_owned().into()),
        ..AuthInfo::default()
    };
    config.cluster_url = format!("https://127.0.0.1:{port}").parse().unwrap();
    Client::try_from(config).unwrap()
}

/// Whether the guard itself refused a request.
pub fn is_refused(reply: &Reply) -> bool {
    reply.status == 403 && reply.message.contains("has no active grant")
}

/// Repeats the activation until the owner is admitted.
pub async fn activate(backend: &dyn Backend, owner: &Owner) {
    eventually("the owner to be activated", async || {
        match backend.activate(owner, true).await {
            Ok(Handover::Finished(Activation::Activated | Activation::Unchanged)) => Ok(()),
            other => Err(other),
        }
    })
    .await;
}

/// Repeats the activation until every API server has confirmed the closed fence. Fails if it opens.
pub async fn until_draining(backend: &dyn Backend, owner: &Owner) {
    eventually("the fence to close", async || {
        match backend.activate(owner, true).await.unwrap() {
            Handover::Draining(_) => true,
            Handover::Finished(Activation::Blocked(_)) => false,
            other => panic!("expected a drain: {other:?}"),
        }
    })
    .await;
}

fn start_plane(name: &str) -> ControlPlane {
    let plane = ControlPlane::start(name);
    plane.install_crds();
    plane
}

pub struct Fixture {
    pub lab: Lab,
    pub operator_pod: Replica,
}

impl Fixture {
    /// Uses a control plane without cluster-wide permissions, on which boundaries can be proven.
    pub async fn new() -> Self {
        static PLANE: LazyLock<ControlPlane> = LazyLock::new(|| start_plane("accounts"));
        Self::on(&PLANE).await
    }

    /// Uses a control plane for tests whose cluster-wide permissions would be bypasses of other tests'
    /// guards.
    pub async fn privileged() -> Self {
        static PLANE: LazyLock<ControlPlane> = LazyLock::new(|| start_plane("privileged-accounts"));
        Self::on(&PLANE).await
    }

    pub async fn on(plane: &'static ControlPlane) -> Self {
        let lab = Lab::on(plane).await;
        let operator_pod = Replica::create(&lab, "fencedlock", "operator").await;
        let fixture = Self { lab, operator_pod };
        fixture.install(str::to_owned);
        fixture.create_account(ACCOUNT);
        fixture
    }

    /// The argument of Helm's `--set` for this release.
    pub fn chart_values(&self) -> String {
        let namespace = &self.lab.namespace;
        format!(
            "namespaces={{{namespace}}},guard.writers[0].serviceAccount={namespace}/{ACCOUNT},\
             guard.writers[0].lock={namespace}/{LOCK}"
        )
    }

    /// Applies the chart's enrolment and policies after passing them through `edit`.
    pub fn install(&self, edit: impl Fn(&str) -> String) {
        let values = self.chart_values();
        let release = [
            "template",
            "fencedlock",
            CHART,
            "--namespace",
            &self.lab.namespace,
        ];
        let output = helm(
            &[
                &release[..],
                &["--show-only", "templates/writers.yaml", "--set", &values],
            ]
            .concat(),
        );
        assert!(
            output.status.success(),
            "{}",
            String::from_utf8_lossy(&output.stderr)
        );
        let manifests = edit(&String::from_utf8(output.stdout).unwrap());
        self.lab.plane.kubectl(
            &["apply", "--server-side", "--validate=false", "-f", "-"],
            &manifests,
        );
    }

    /// Installs the policies with a defect: each match of the regular expression is replaced.
    pub fn install_defect(&self, pattern: &str, replacement: &str) {
        let pattern = regex::Regex::new(pattern).unwrap();
        self.install(|manifests| {
            assert!(pattern.is_match(manifests), "the policy has no {pattern}");
            pattern.replace_all(manifests, replacement).into_owned()
        });
    }

    /// Creates a ServiceAccount that may write ConfigMaps and Leases.
    pub fn create_account(&self, name: &str) {
        let rbac = "rbac.authorization.k8s.io/v1";
        let metadata = json!({"name": name, "namespace": self.lab.namespace});
        let rule = json!({"apiGroups": ["", "coordination.k8s.io"], "resources": ["configmaps", "leases"], "verbs": ["*"]});
        let objects = json!({"apiVersion": "v1", "kind": "List", "items": [
            {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": metadata},
            {"apiVersion": rbac, "kind": "Role", "metadata": metadata, "rules": [rule]},
            {"apiVersion": rbac, "kind": "RoleBinding", "metadata": metadata,
             "roleRef": {"kind": "Role", "name": name}, "subjects": [{"kind": "ServiceAccount", "name": name}]},
        ]});
        self.lab.plane.kubectl(
            &["create", "--validate=false", "-f", "-"],
            &objects.to_string(),
        );
    }

    pub async fn pod(&self, name: &str) -> Replica {
        self.pod_of(ACCOUNT, name).await
    }

    pub async fn pod_of(&self, account: &str, name: &str) -> Replica {
        Replica::create(&self.lab, account, name).await
    }

    /// The backends of a newly started operator process.
    pub fn backends(&self, drain: Duration) -> BuiltInBackends {
        BuiltInBackends::new(self.operator_pod.client.clone()).with_drain(drain)
    }

    /// The backend of the declared boundary in a newly started operator process.
    pub async fn backend(&self, drain: Duration) -> Arc<dyn Backend> {
        self.backends(drain)
            .reader(&self.lab.boundaries().get(BOUNDARY).await.unwrap())
            .unwrap()
    }

    pub async fn operator(&self, drain: Duration) -> RunningOperator {
        let scope = Scope::Namespaces([self.lab.namespace.clone()].into());
        let settings = Settings {
            scope,
            ..Settings::default()
        };
        self.lab.operator_with_settings(
            self.operator_pod.client.clone(),
            settings,
            Arc::new(self.backends(drain)),
        )
    }

    /// Declares the boundary and its lock. `account` holds further fields of `spec.serviceAccount`.
    pub async fn declare(&self, mode: &str, mut account: Value) -> WriteBoundary {
        account["name"] = json!(ACCOUNT);
        let spec = json!({"lockRef": {"name": LOCK}, "type": "ServiceAccount", "mode": mode, "serviceAccount": account});
        let boundary = self.lab.declare_boundary(BOUNDARY, spec).await;
        let lock = json!({
            "class": "CorrectnessCritical",
            "purpose": "a test",
            "coordinator": {"lease": {"name": LOCK}},
            "writeBoundaries": [BOUNDARY],
        });
        self.lab.declare_spec(LOCK, lock).await;
        boundary
    }

    pub fn config_maps_path(&self) -> String {
        format!("/api/v1/namespaces/{}/configmaps", self.lab.namespace)
    }

    /// Creates a ConfigMap as the pod.
    pub async fn try_write(&self, replica: &Replica) -> Reply {
        let object = json!({"metadata": {"generateName": "write-"}});
        replica
            .requester()
            .send("POST", &self.config_maps_path(), JSON, &object)
            .await
    }

    /// Whether the pod's write is stored. Panics on any failure other than the guard's refusal.
    pub async fn write(&self, replica: &Replica) -> bool {
        let reply = self.try_write(replica).await;
        assert!(reply.status == 201 || is_refused(&reply), "{reply:?}");
        reply.status == 201
    }

    pub async fn until_admitted(&self, replica: &Replica) {
        eventually("the pod's write to be stored", async || {
            self.try_write(replica).await.status == 201
        })
        .await;
    }

    /// Reports the pod's phase and its container's state, as a kubelet does.
    pub async fn report_status(&self, replica: &Replica, phase: &str, state: Value) {
        let container =
            json!({"name": "app", "image": "app", "imageID": "", "ready": false, "state": state});
        let patch =
            Patch::Merge(json!({"status": {"phase": phase, "containerStatuses": [container]}}));
        self.pods()
            .patch_status(&replica.name, &Default::default(), &patch)
            .await
            .unwrap();
    }

    pub async fn force_delete(&self, replica: &Replica) {
        self.pods()
            .delete(&replica.name, &DeleteParams::default().grace_period(0))
            .await
            .unwrap();
    }

    pub fn pods(&self) -> Api<Pod> {
        Api::namespaced(self.lab.admin.clone(), &self.lab.namespace)
    }

    pub fn roles(&self) -> Api<Role> {
        Api::namespaced(self.lab.admin.clone(), &self.lab.namespace)
    }

    /// The name of the fence's Role and of its RoleBinding.
    pub fn role_name(&self) -> String {
        format!("fencedlock-writer.{}.{ACCOUNT}", self.lab.namespace)
    }

    /// Overwrites the fence's entries without following the protocol.
    pub async fn overwrite_fence(&self, names: &[&str]) {
        let mut role = self.roles().get(&self.role_name()).await.unwrap();
        role.rules.as_mut().unwrap()[0].resource_names =
            Some(names.iter().map(|name| name.to_string()).collect());
        self.roles()
            .replace(&self.role_name(), &Default::default(), &role)
            .await
            .unwrap();
    }

    /// Declares an enforcing boundary and activates two pods in turn. Returns the former and the current
    /// owner.
    pub async fn after_takeover(&self, account: Value) -> (Replica, Replica) {
        self.declare("Enforce", account).await;
        let backend = self.backend(Duration::ZERO).await;
        let former = self.pod("former").await;
        let owner = self.pod("owner").await;
        activate(&*backend, &former.owner(1)).await;
        activate(&*backend, &owner.owner(2)).await;
        (former, owner)
    }
}
