//! A per-test namespace with an operator that has only the chart's permissions.

use std::{
    net::{SocketAddr, TcpListener},
    path::PathBuf,
    process::Command,
    sync::{
        Arc, LazyLock,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use fencedlock_core::api::{FencedLock, FencedLockStatus, WriteBoundary};
use fencedlock_operator::{self as operator, Metrics, Scope, Settings};
use fencedlock_registry::BuiltInBackends;
use fencedlock_store::{Backends, Timers};
use fencedlock_testkit::{
    TIMEOUT, eventually, program,
    proxy::Proxy,
    tools::{CHART, helm},
};
use k8s_openapi::{
    api::{authentication::v1::TokenRequest, core::v1::ServiceAccount, events::v1::Event},
    apimachinery::pkg::apis::meta::v1::Condition,
};
use kube::{
    Api, Client, Config,
    api::{ApiResource, DynamicObject, PostParams},
    config::{AuthInfo, KubeConfigOptions, Kubeconfig},
    runtime::wait::{Condition as WaitCondition, await_condition},
};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use crate::{lease::LeaseClient, plane::ControlPlane};

/// Reading the server's schemas would take most of kubectl's time. The chart's own tests validate it.
const APPLY_FIXTURE: [&str; 5] = [
    "apply",
    "--validate=false",
    "--openapi-patch=false",
    "-f",
    "-",
];

/// A test's namespace, with an admin client.
pub struct Lab {
    pub plane: &'static ControlPlane,
    pub namespace: String,
    pub admin: Client,
}

/// An operator that runs until it is stopped or dropped.
pub struct RunningOperator {
    metrics: Arc<Metrics>,
    /// Address of `/livez`, `/readyz` and `/metrics`.
    pub admin: SocketAddr,
    stop: CancellationToken,
    task: JoinHandle<Result<(), operator::Stopped>>,
}

impl RunningOperator {
    /// Stops the operator gracefully and waits for it to exit.
    pub async fn stop(mut self) {
        self.stop.cancel();
        tokio::time::timeout(TIMEOUT, &mut self.task)
            .await
            .expect("the operator stops")
            .unwrap()
            .unwrap();
    }

    /// Aborts the operator at an arbitrary await point, to simulate a crash.
    pub async fn crash(mut self) {
        self.task.abort();
        let _ = (&mut self.task).await;
    }
}

impl Drop for RunningOperator {
    fn drop(&mut self) {
        self.stop.cancel();
        self.task.abort();
    }
}

/// Renders some of the chart's templates.
fn render(release: &str, namespace: &str, templates: &[&str], extra_args: &[&str]) -> String {
    let files: Vec<_> = templates
        .iter()
        .map(|template| format!("templates/{template}.yaml"))
        .collect();
    let show_only = files.iter().flat_map(|file| ["--show-only", file.as_str()]);
    let args = ["template", release, CHART, "--namespace", namespace]
        .into_iter()
        .chain(show_only)
        .chain(extra_args.iter().copied());
    let output = helm(&args.collect::<Vec<_>>());
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    String::from_utf8(output.stdout).unwrap()
}

/// Renders the ServiceAccount and the roles of an operator that runs in `namespace`.
fn render_account(namespace: &str, watched: &[&str]) -> String {
    let values = format!("namespaces={{{}}}", watched.join(","));
    render(
        "fencedlock",
        namespace,
        &["serviceaccount", "rbac"],
        &["--set", &values],
    )
}

/// Creates an admin client for a control plane.
pub async fn admin(plane: &ControlPlane) -> Client {
    // With RUST_LOG set, a failing test shows what the operator did.
    let _ = tracing_subscriber::fmt()
        .with_env_filter(tracing_subscriber::EnvFilter::from_default_env())
        .with_test_writer()
        .try_init();
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let file = Kubeconfig::read_from(&plane.kubeconfig).unwrap();
    let config = Config::from_custom_kubeconfig(file, &KubeConfigOptions::default())
        .await
        .unwrap();
    Client::try_from(config).unwrap()
}

/// Creates an object of any kind, and returns it. Starting kubectl for that takes many times as long.
pub async fn create(client: &Client, object: Value) -> DynamicObject {
    let object: DynamicObject = serde_json::from_value(object).unwrap();
    let resource = ApiResource::from_gvk(&object.types.as_ref().unwrap().try_into().unwrap());
    let api: Api<DynamicObject> = match &object.metadata.namespace {
        Some(namespace) => Api::namespaced_with(client.clone(), namespace, &resource),
        None => Api::all_with(client.clone(), &resource),
    };
    api.create(&PostParams::default(), &object).await.unwrap()
}

impl Lab {
    /// A fresh namespace on the shared control plane, with the chart's ServiceAccount and Role in it.
    pub async fn new() -> Self {
        Self::on(ControlPlane::shared()).await
    }

    /// Creates a fresh namespace on the given control plane.
    pub async fn on(plane: &'static ControlPlane) -> Self {
        static COUNT: AtomicU64 = AtomicU64::new(0);
        let namespace = format!("lab-{}", COUNT.fetch_add(1, Ordering::Relaxed));
        let lab = Self {
            plane,
            namespace,
            admin: admin(plane).await,
        };
        lab.create_namespace(&lab.namespace).await;
        lab.create_operator_account().await;
        lab
    }

    /// Has the effect of `install_chart` for this namespace. Starting Helm and kubectl for every test would
    /// take minutes in total, so the chart is rendered once, for a placeholder.
    async fn create_operator_account(&self) {
        const PLACEHOLDER: &str = "placeholder-namespace";
        static MANIFESTS: LazyLock<String> =
            LazyLock::new(|| render_account(PLACEHOLDER, &[PLACEHOLDER]));
        // The name of the heartbeat Lease contains a hash of the namespaces.
        let hash = |namespace: &str| -> String {
            Sha256::digest(namespace)[..5]
                .iter()
                .map(|byte| format!("{byte:02x}"))
                .collect()
        };
        let manifests = MANIFESTS
            .replace(PLACEHOLDER, &self.namespace)
            .replace(&hash(PLACEHOLDER), &hash(&self.namespace));
        for object in serde_saphyr::from_multiple::<Value>(&manifests).unwrap() {
            create(&self.admin, object).await;
        }
    }

    pub async fn create_namespace(&self, name: &str) {
        let namespace = serde_json::from_value(json!({"metadata": {"name": name}})).unwrap();
        Api::<k8s_openapi::api::core::v1::Namespace>::all(self.admin.clone())
            .create(&PostParams::default(), &namespace)
            .await
            .unwrap();
    }

    /// Applies some of the chart's templates, as a release of this name.
    pub fn apply_templates(&self, release: &str, templates: &[&str], extra_args: &[&str]) {
        self.plane.kubectl(
            &APPLY_FIXTURE,
            &render(release, &self.namespace, templates, extra_args),
        );
    }

    /// Installs the chart's ServiceAccount and roles, for the given namespaces.
    pub fn install_chart(&self, namespaces: &[&str]) {
        self.plane
            .kubectl(&APPLY_FIXTURE, &render_account(&self.namespace, namespaces));
    }

    /// The user name of the operator of this lab.
    pub fn operator_user(&self) -> String {
        format!("system:serviceaccount:{}:fencedlock", self.namespace)
    }

    /// A kubeconfig with the token of a ServiceAccount of this namespace, as in a pod. `create` sets up the
    /// account and its permissions, once.
    pub fn kubeconfig_of(&self, account: &str, create: impl FnOnce()) -> PathBuf {
        let path = self
            .plane
            .kubeconfig
            .with_file_name(format!("{}-{account}.kubeconfig", self.namespace));
        if !path.exists() {
            create();
            let token = self.plane.kubectl(
                &["create", "token", account, "--namespace", &self.namespace],
                "",
            );
            let mut config = Kubeconfig::read_from(&self.plane.kubeconfig).unwrap();
            for user in &mut config.auth_infos {
                user.auth_info = Some(AuthInfo {
                    token: Some(token.trim().to_owned().into()),
                    ..AuthInfo::default()
                });
            }
            std::fs::write(&path, serde_json::to_string(&config).unwrap()).unwrap();
        }
        path
    }

    /// A client with the ServiceAccount's token.
    pub async fn operator_client(&self) -> Client {
        Client::try_from(self.operator_config().await).unwrap()
    }

    /// Client configuration with the operator's ServiceAccount token.
    pub async fn operator_config(&self) -> Config {
        let accounts = Api::<ServiceAccount>::namespaced(self.admin.clone(), &self.namespace);
        let request: TokenRequest =
            serde_json::from_value(json!({"spec": {"audiences": [], "expirationSeconds": 3600}}))
                .unwrap();
        let token = accounts
            .create_token_request("fencedlock", &PostParams::default(), &request)
            .await
            .unwrap()
            .status
            .unwrap()
            .token;
        let mut file = Kubeconfig::read_from(&self.plane.kubeconfig).unwrap();
        for user in &mut file.auth_infos {
            let auth: AuthInfo = serde_json::from_value(json!({"token": token})).unwrap();
            user.auth_info = Some(auth);
        }
        Config::from_custom_kubeconfig(file, &KubeConfigOptions::default())
            .await
            .unwrap()
    }

    /// An operator client behind a proxy. It closes a connection that receives nothing for `read_timeout`.
    pub async fn operator_client_behind_proxy(
        &self,
        read_timeout: Option<Duration>,
    ) -> (Proxy, Client) {
        let mut config = self.operator_config().await;
        let target = format!("127.0.0.1:{}", config.cluster_url.port_u16().unwrap())
            .parse()
            .unwrap();
        let proxy = Proxy::to(target).await;
        config.cluster_url = format!("https://{}/", proxy.address).parse().unwrap();
        config.read_timeout = read_timeout;
        (proxy, Client::try_from(config).unwrap())
    }

    /// Starts the operator in this lab's namespace.
    pub async fn operator(&self) -> RunningOperator {
        let backends = self.built_in_backends().await;
        self.operator_with(&[&self.namespace], backends).await
    }

    /// Starts an operator with a timeout long enough for real databases.
    pub async fn operator_with_defaults(&self) -> RunningOperator {
        self.operator_with_timers(Timers::default()).await
    }

    /// Like [`Self::operator_with_defaults`], for a test that waits for polls of a SQL database. A
    /// test that an alarm stays away needs the defaults.
    pub async fn operator_with_short_timers(&self) -> RunningOperator {
        self.operator_with_timers(Timers {
            sql_poll: Duration::from_secs(2),
            refresh: Duration::from_secs(4),
            claims_poll: Duration::from_secs(5),
            outage_tolerance: Duration::from_secs(5),
            ..Timers::default()
        })
        .await
    }

    /// Like [`Self::operator_with_defaults`], with other timers.
    pub async fn operator_with_timers(&self, timers: Timers) -> RunningOperator {
        let settings = Settings {
            scope: Scope::Namespaces(vec![self.namespace.clone()]),
            ..Settings::default()
        };
        let client = self.operator_client().await;
        let backends = BuiltInBackends::new(client.clone()).with_timers(timers);

        self.operator_with_settings(client, settings, Arc::new(backends))
    }

    /// The built-in backends, with the operator's permissions.
    pub async fn built_in_backends(&self) -> Arc<dyn Backends> {
        Arc::new(BuiltInBackends::new(self.operator_client().await))
    }

    /// Starts the operator in some namespaces, with the given backends.
    pub async fn operator_with(
        &self,
        namespaces: &[&str],
        backends: Arc<dyn Backends>,
    ) -> RunningOperator {
        let client = self.operator_client().await;
        self.operator_with_client(client, namespaces, backends)
    }

    pub fn operator_with_client(
        &self,
        client: Client,
        namespaces: &[&str],
        backends: Arc<dyn Backends>,
    ) -> RunningOperator {
        let scope = Scope::Namespaces(namespaces.iter().map(|n| (*n).to_owned()).collect());
        let settings = Settings {
            scope,
            backend_timeout: Duration::from_millis(500),
            ..Settings::default()
        };
        self.operator_with_settings(client, settings, backends)
    }

    /// Starts an operator with custom settings.
    pub fn operator_with_settings(
        &self,
        client: Client,
        settings: Settings,
        backends: Arc<dyn Backends>,
    ) -> RunningOperator {
        self.operator_with_metrics(client, settings, backends, Metrics::per_lock())
    }

    /// Like [`Self::operator_with_settings`], with other options for the metrics.
    pub fn operator_with_metrics(
        &self,
        client: Client,
        settings: Settings,
        backends: Arc<dyn Backends>,
        metrics: Metrics,
    ) -> RunningOperator {
        let stop = CancellationToken::new();
        let metrics = Arc::new(metrics);
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let admin = listener.local_addr().unwrap();
        let task = tokio::spawn(operator::run(
            client,
            settings,
            backends,
            Arc::clone(&metrics),
            Some(listener),
            stop.clone(),
        ));
        RunningOperator {
            metrics,
            admin,
            stop,
            task,
        }
    }

    /// Runs the CLI as an administrator in this namespace, and returns its standard output.
    pub fn fencedlock(&self, args: &[&str]) -> String {
        let mut command = Command::new(program());
        let (flags, worker) = args.split_at(
            args.iter()
                .position(|arg| *arg == "--")
                .unwrap_or(args.len()),
        );
        let output = command
            .args(flags)
            .args(["--namespace", &self.namespace])
            .args(worker)
            .env("KUBECONFIG", &self.plane.kubeconfig)
            .output()
            .unwrap();
        assert!(
            !output.stdout.is_empty(),
            "{args:?}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
        String::from_utf8(output.stdout).unwrap()
    }

    /// Merges fields into the spec of a boundary.
    pub async fn patch_boundary(&self, name: &str, spec: Value) {
        self.boundaries()
            .patch(
                name,
                &Default::default(),
                &kube::api::Patch::Merge(json!({"spec": spec})),
            )
            .await
            .unwrap();
    }

    pub fn locks(&self) -> Api<FencedLock> {
        Api::namespaced(self.admin.clone(), &self.namespace)
    }

    pub fn boundaries(&self) -> Api<WriteBoundary> {
        Api::namespaced(self.admin.clone(), &self.namespace)
    }

    pub fn lease(&self, name: &str) -> LeaseClient {
        LeaseClient {
            api: Api::namespaced(self.admin.clone(), &self.namespace),
            name: name.into(),
        }
    }

    /// Declares a lock on the Lease of the same name.
    pub async fn declare(&self, name: &str, class: &str) -> FencedLock {
        self.declare_spec(
            name,
            json!({"class": class, "purpose": "a test", "coordinator": {"lease": {"name": name}}}),
        )
        .await
    }

    pub async fn declare_spec(&self, name: &str, spec: Value) -> FencedLock {
        let lock = json!({
            "apiVersion": "fencedlock.dev/v1alpha1",
            "kind": "FencedLock",
            "metadata": {"name": name},
            "spec": spec,
        });
        self.locks()
            .create(
                &PostParams::default(),
                &serde_json::from_value(lock).unwrap(),
            )
            .await
            .unwrap()
    }

    pub async fn declare_boundary(&self, name: &str, spec: Value) -> WriteBoundary {
        let boundary = json!({
            "apiVersion": "fencedlock.dev/v1alpha1",
            "kind": "WriteBoundary",
            "metadata": {"name": name},
            "spec": spec,
        });
        Api::<WriteBoundary>::namespaced(self.admin.clone(), &self.namespace)
            .create(
                &PostParams::default(),
                &serde_json::from_value(boundary).unwrap(),
            )
            .await
            .unwrap()
    }

    /// Waits until a lock's status satisfies `predicate`. Reports the observed state on failure.
    pub async fn until(
        &self,
        name: &str,
        what: &str,
        predicate: impl Fn(&FencedLockStatus) -> bool + Send,
    ) -> FencedLock {
        self.until_in(&self.namespace, name, what, predicate).await
    }

    pub async fn until_in(
        &self,
        namespace: &str,
        name: &str,
        what: &str,
        predicate: impl Fn(&FencedLockStatus) -> bool + Send,
    ) -> FencedLock {
        let api = Api::<FencedLock>::namespaced(self.admin.clone(), namespace);
        let condition = |lock: Option<&FencedLock>| {
            lock.and_then(|l| l.status.as_ref()).is_some_and(&predicate)
        };
        match tokio::time::timeout(TIMEOUT, await_condition(api.clone(), name, condition)).await {
            Ok(found) => found.unwrap().unwrap(),
            Err(_) => panic!(
                "{namespace}/{name}: waited for {what}; it is {:#?}",
                api.get(name).await.map(|l| l.status)
            ),
        }
    }

    /// Waits until a boundary satisfies `predicate`.
    pub async fn until_boundary(
        &self,
        name: &str,
        what: &str,
        predicate: impl WaitCondition<WriteBoundary>,
    ) -> WriteBoundary {
        match tokio::time::timeout(TIMEOUT, await_condition(self.boundaries(), name, predicate))
            .await
        {
            Ok(found) => found.unwrap().unwrap(),
            Err(_) => panic!(
                "{name}: waited for {what}; it is {:#?}",
                self.boundaries().get(name).await.map(|b| b.status)
            ),
        }
    }

    /// Waits until the lock has an active grant of this epoch for this owner.
    pub async fn until_active(&self, name: &str, epoch: u64, holder: &str) -> FencedLock {
        self.until(name, &format!("epoch {epoch} active for {holder}"), |s| {
            is_active(s, epoch, holder)
        })
        .await
    }

    /// Waits for an Event about an object, and returns its note.
    pub async fn until_event(&self, reason: &str, object: &str) -> String {
        let api = Api::<Event>::namespaced(self.admin.clone(), &self.namespace);
        let matches = |event: &&Event| {
            event.reason.as_deref() == Some(reason)
                && event.regarding.as_ref().and_then(|o| o.name.as_deref()) == Some(object)
        };
        eventually(&format!("Event {reason} about {object}"), async || {
            let events = api.list(&kube::api::ListParams::default()).await.unwrap();
            let note = events
                .iter()
                .find(matches)
                .map(|event| event.note.clone().unwrap_or_default());
            note.ok_or_else(|| {
                events
                    .into_iter()
                    .map(|e| (e.reason, e.note))
                    .collect::<Vec<_>>()
            })
        })
        .await
    }

    /// Waits until `kubectl get` shows a reason for lock `a`. Returns the output of `fencedlock status`, which must
    /// begin its list with the same one.
    pub async fn until_problem(&self, reason: &str) -> String {
        self.until_shown(reason, async || {
            let table = self
                .plane
                .kubectl(&["get", "fl", "a", "-n", &self.namespace], "");
            if !table.contains(&format!(" {reason} ")) {
                return Err(table);
            }

            let status = self.fencedlock(&["status", "a"]);
            if status.contains(&format!("  1. {reason}")) {
                Ok(status)
            } else {
                Err(status)
            }
        })
        .await
    }

    /// Waits until the condition has this status and reason.
    pub async fn until_condition(
        &self,
        name: &str,
        type_: &str,
        status: &str,
        reason: &str,
    ) -> Condition {
        let lock = self
            .until(name, &format!("{type_}={status} {reason}"), |s| {
                has_condition(s, type_, status, reason)
            })
            .await;
        condition(&lock, type_)
    }
}

pub fn is_active(status: &FencedLockStatus, epoch: u64, holder: &str) -> bool {
    let active = |g: &fencedlock_core::epoch::recorded::Grant| {
        g.epoch.get() == epoch
            && g.holder.as_str() == holder
            && g.state == fencedlock_core::epoch::recorded::GrantState::Active
    };
    status.grant.as_ref().is_some_and(active)
}

pub fn has_condition(
    status: &FencedLockStatus,
    type_: &str,
    expected_status: &str,
    reason: &str,
) -> bool {
    status
        .conditions
        .iter()
        .any(|c| c.type_ == type_ && c.status == expected_status && c.reason == reason)
}

/// The condition of a lock; panics when it has none of this type.
pub fn condition(lock: &FencedLock, type_: &str) -> Condition {
    condition_of(&lock.status.clone().unwrap_or_default(), type_)
}

/// The condition of this type in a status; panics if it is absent.
pub fn condition_of(status: &FencedLockStatus, type_: &str) -> Condition {
    let found = status.conditions.iter().find(|c| c.type_ == type_).cloned();
    found.unwrap_or_else(|| panic!("there is no condition {type_}: {status:#?}"))
}

pub fn epoch(lock: &FencedLock) -> Option<u64> {
    lock.status.as_ref().and_then(|s| s.epoch).map(|e| e.get())
}

impl RunningOperator {
    pub fn reconciles_of(&self, lab: &Lab, name: &str) -> u64 {
        self.metrics.reconciles_of(&lab.namespace, name)
    }
}

impl Lab {
    /// Waits until a lock's reconcile count is unchanged for twenty round trips to the API server, which is
    /// much longer than a watch event takes.
    pub async fn until_idle(&self, operator: &RunningOperator, name: &str) {
        let accounts = Api::<ServiceAccount>::namespaced(self.admin.clone(), &self.namespace);
        eventually(&format!("the reconciles of {name} to stop"), async || {
            let before = operator.reconciles_of(self, name);
            for _ in 0..20 {
                accounts.get("fencedlock").await.unwrap();
            }
            operator.reconciles_of(self, name) == before
        })
        .await;
    }
}
