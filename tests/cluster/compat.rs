//! Upgrades clusters of earlier versions to the current chart and operator. No former owner is admitted at
//! any point, each lock keeps its epoch and owner, and the next owner gets a higher epoch.

mod commands;
mod demo;
mod installation;
mod rollback;
mod shared;

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
    process::Command,
    sync::Arc,
    time::Duration,
};

use fencedlock_core::api::{BoundaryVerdict, FencedLock, LimitName, Verdict, WriteBoundary};
use fencedlock_lab::{
    Lab, RunningOperator, admin, is_active,
    lease::acquired_at,
    plane::ControlPlane,
    requests::{JSON, MERGE, Reply, Requester},
};
use fencedlock_operator::{Scope, Settings};
use fencedlock_registry::BuiltInBackends;
use fencedlock_test_servers::{
    postgres::{self as pg, sqlstate},
    stored_database::{self, reapply_manual_guard},
};
use fencedlock_testkit::{
    eventually,
    stored::{StoredVersion, assert_none_removed, last_release, versions},
    tools::{CHART, minor, tool},
};
use kube::{
    Api, ResourceExt,
    api::{ApiResource, DynamicObject, GroupVersionKind, PostParams},
};
use serde_json::{Value, json};

/// A cluster restored from fixtures, with every stored UID replaced by the new one.
struct RestoredCluster {
    lab: Lab,
    uids: Vec<(String, String)>,
    /// The resourceVersions of the Leases, by their new uids.
    leases: BTreeMap<String, String>,
}

impl RestoredCluster {
    fn helm(&self, args: &[&str]) {
        let output = Command::new(tool("helm"))
            .args(args)
            .args(["-n", "fencedlock"])
            .env("KUBECONFIG", &self.lab.plane.kubeconfig)
            .output()
            .unwrap();
        assert!(
            output.status.success(),
            "helm {args:?}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
    }

    /// Installs the stored release as a chart that contains only its manifest and values.
    fn install(&self, stored: &StoredVersion) {
        let chart = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!(
            "chart-{}-{}-{}",
            stored.version,
            self.lab.namespace,
            std::process::id()
        ));
        std::fs::create_dir_all(chart.join("templates")).unwrap();
        // Before Kubernetes 1.36, the release was installed without its mutating policy.
        let is_served =
            |object: &&str| minor() >= 36 || !object.contains("\nkind: MutatingAdmissionPolicy");
        let manifest = stored
            .text("chart.yaml")
            .split_inclusive("\n---\n")
            .filter(is_served)
            .collect();
        for (file, text) in [
            (
                "Chart.yaml",
                "{apiVersion: v2, name: fencedlock, version: 0.0.1}".to_owned(),
            ),
            ("values.yaml", stored.text("values.yaml")),
            ("manifest", manifest),
            (
                "templates/all.yaml",
                "{{ .Files.Get \"manifest\" }}".to_owned(),
            ),
        ] {
            std::fs::write(chart.join(file), text).unwrap();
        }
        self.helm(&[
            "install",
            "fencedlock",
            chart.to_str().unwrap(),
            "--create-namespace",
        ]);
        std::fs::remove_dir_all(chart).unwrap();
    }

    fn with_new_uids(&self, text: &str) -> String {
        self.uids
            .iter()
            .fold(text.to_owned(), |text, (old, new)| text.replace(old, new))
    }

    fn uid(&self, namespace: &str, kind: &str, name: &str) -> String {
        self.lab.plane.kubectl(
            &[
                "get",
                kind,
                name,
                "-n",
                namespace,
                "-o",
                "jsonpath={.metadata.uid}",
            ],
            "",
        )
    }

    /// Recreates a stored object, including its status.
    async fn create(&mut self, item: &Value) {
        let text = self.with_new_uids(&item.to_string());
        let mut object: DynamicObject = serde_json::from_str(&text).unwrap();
        // Record each Lease's new resourceVersion, as if it had not been renewed since the operator last saw
        // it.
        for recorded_state in [
            "/spec/revoke/term",
            "/status/grant/term",
            "/status/revoked/term",
        ] {
            if let Some(term) = object.data.pointer_mut(recorded_state) {
                term["resourceVersion"] = self.leases[term["leaseUid"].as_str().unwrap()]
                    .clone()
                    .into();
            }
        }
        let types = object.types.clone().unwrap();
        let kind = GroupVersionKind::try_from(&types).unwrap();
        let api = Api::<DynamicObject>::namespaced_with(
            self.lab.admin.clone(),
            &self.lab.namespace,
            &ApiResource::from_gvk(&kind),
        );
        (object.metadata.uid, object.metadata.resource_version) = (None, None);
        // Guards and statuses record the generation, which only rises with an edit of the spec.
        let spec = object.data["spec"].clone();
        let generation = object
            .metadata
            .generation
            .filter(|_| kind.group == "fencedlock.dev")
            .unwrap_or(1);
        if generation > 1 {
            object.data["spec"] = earlier_spec(&types.kind, &spec, 1);
        }
        let mut created = api
            .create(&PostParams::default(), &object)
            .await
            .unwrap_or_else(|error| panic!("{} {}: {error}", types.kind, object.name_any()));
        for next in 2..=generation {
            created.data["spec"] = if next == generation {
                spec.clone()
            } else {
                earlier_spec(&types.kind, &spec, next)
            };
            created = api
                .replace(&created.name_any(), &PostParams::default(), &created)
                .await
                .unwrap();
        }
        if types.kind == "Lease" {
            self.leases
                .insert(created.uid().unwrap(), created.resource_version().unwrap());
        }
        self.uids.push((
            item["metadata"]["uid"].as_str().unwrap().to_owned(),
            created.uid().unwrap(),
        ));
        if let Some(status) = object
            .data
            .get("status")
            .filter(|_| types.api_version.starts_with("fencedlock.dev/"))
        {
            created.data["status"] = status.clone();
            api.replace_status(&created.name_any(), &PostParams::default(), &created)
                .await
                .unwrap();
        }
    }

    /// Installs the stored release, with its locks and boundaries (`declared`) and the objects around them.
    async fn restore(&mut self, stored: &StoredVersion, objects: Vec<Value>, declared: &[Value]) {
        // Create fenced objects before the guard is installed, and reservations after their locks have UIDs.
        let (epochs, objects): (Vec<_>, Vec<_>) = objects
            .into_iter()
            .partition(|item| item["metadata"]["name"] == "fencedlock-epochs");
        for item in &objects {
            self.create(item).await;
        }
        self.install(stored);
        for item in declared.iter().chain(&epochs) {
            self.create(item).await;
        }
    }

    fn create_pod(&self, namespace: &str, account: &str, name: &str) {
        let token = json!({"name": "token", "projected": {"sources": [{"serviceAccountToken": {"path": "token"}}]}});
        let pod = json!({
            "apiVersion": "v1",
            "kind": "Pod",
            "metadata": {"name": name},
            "spec": {
                "serviceAccountName": account,
                "containers": [{"name": "c", "image": "x"}],
                "volumes": [token],
            },
        });
        self.lab
            .plane
            .kubectl(&["create", "-n", namespace, "-f", "-"], &pod.to_string());
    }

    /// A client whose token is bound to the pod.
    async fn as_pod(&self, namespace: &str, account: &str, name: &str) -> Requester {
        let uid = self.uid(namespace, "pod", name);
        Requester::account(
            self.lab.plane,
            &self.lab.admin,
            namespace,
            account,
            Some((name, &uid)),
        )
        .await
    }

    async fn start_operator(&self) -> RunningOperator {
        self.create_pod("fencedlock", "fencedlock", "operator");
        let client = self
            .as_pod("fencedlock", "fencedlock", "operator")
            .await
            .client;
        self.lab.operator_with_settings(
            client.clone(),
            Settings {
                scope: Scope::Cluster,
                ..Settings::default()
            },
            Arc::new(BuiltInBackends::new(client).with_drain(Duration::from_secs(1))),
        )
    }

    /// Waits for new proofs, checks that fences, epochs, owners and verdicts are as stored, and returns the
    /// stored locks. The locks in `uncovered` must turn `Unproven` instead, because their workers can write
    /// more than their boundaries guard.
    async fn assert_reopened(
        &self,
        stored: &StoredVersion,
        declared: &[Value],
        uncovered: &[&str],
    ) -> Vec<FencedLock> {
        let lab = &self.lab;
        // Each boundary that was proven or accepted must regain that state with a new proof. Other verdicts
        // may change.
        for item in declared
            .iter()
            .filter(|item| item["kind"] == "WriteBoundary")
        {
            let before: WriteBoundary = serde_json::from_value(item.clone()).unwrap();
            let old = before.status.clone().unwrap();
            let types = |status: &fencedlock_core::api::WriteBoundaryStatus| {
                status
                    .conditions
                    .iter()
                    .map(|c| c.type_.clone())
                    .collect::<BTreeSet<_>>()
            };
            let is_renewed = |now: Option<&WriteBoundary>| {
                let status = now.and_then(|now| now.status.as_ref());
                let has_newer_proof = |new: &fencedlock_core::api::WriteBoundaryStatus| {
                    old.proof.as_ref().is_none_or(|old| {
                        new.proof
                            .as_ref()
                            .is_some_and(|new| new.proven_at > old.proven_at)
                    })
                };
                let is_good = matches!(
                    old.verdict,
                    Some(BoundaryVerdict::Proven | BoundaryVerdict::RiskAccepted)
                );
                let has_expected_verdict = |new: &fencedlock_core::api::WriteBoundaryStatus| {
                    if old.proof.is_some()
                        && uncovered.contains(&before.spec.lock_ref.name.as_str())
                    {
                        new.reason.as_deref() == Some("LimitNotAccepted")
                            && new
                                .limits
                                .iter()
                                .any(|limit| limit.name == LimitName::WritesNotCovered)
                    } else {
                        !is_good || new.verdict == old.verdict
                    }
                };
                status.is_some_and(|new| has_expected_verdict(new) && has_newer_proof(new))
            };
            let now = lab
                .until_boundary(
                    &before.name_any(),
                    &format!("{:?} {:?} with a new proof", old.verdict, old.reason),
                    is_renewed,
                )
                .await
                .status
                .unwrap();
            assert_none_removed(
                stored,
                &format!("conditions of WriteBoundary {}", before.name_any()),
                types(&old),
                &types(&now),
            );
            assert_eq!(
                now.fence.map(|fence| (fence.epoch, fence.holder)),
                old.fence.map(|fence| (fence.epoch, fence.holder)),
                "{}",
                before.name_any()
            );
        }
        let locks: Vec<FencedLock> = declared
            .iter()
            .filter(|item| item["kind"] == "FencedLock")
            .map(|item| serde_json::from_value(item.clone()).unwrap())
            .collect();
        for before in &locks {
            let old = before.status.as_ref().unwrap();
            let is_good = matches!(old.verdict, Some(Verdict::Enforced | Verdict::RiskAccepted));
            let expected = if uncovered.contains(&before.name_any().as_str()) {
                Some(Verdict::Unproven)
            } else {
                old.verdict
            };
            let now = lab
                .until(&before.name_any(), &format!("{expected:?}"), |new| {
                    !is_good || new.verdict == expected
                })
                .await;
            assert_eq!(
                recorded_state(&now),
                recorded_state(before),
                "{}: epoch and owner",
                before.name_any()
            );
            let types = |lock: &FencedLock| {
                lock.status
                    .as_ref()
                    .unwrap()
                    .conditions
                    .iter()
                    .map(|c| c.type_.clone())
                    .collect::<BTreeSet<_>>()
            };
            assert_none_removed(
                stored,
                &format!("conditions of FencedLock {}", before.name_any()),
                types(before),
                &types(&now),
            );
        }
        locks
    }
}

/// Runs a script with a dump in it, as the superuser.
fn psql(server: &pg::Server, script: &str) {
    // Older versions of psql do not have these commands.
    let lines: Vec<_> = script
        .lines()
        .filter(|line| !line.starts_with("\\restrict") && !line.starts_with("\\unrestrict"))
        .collect();
    let file = server.dir.join("restore.sql");
    std::fs::write(&file, lines.join("\n")).unwrap();
    let url = server.url("postgres", "postgres");
    let output = Command::new("psql")
        .args(["-Xq", "--set=ON_ERROR_STOP=1", &url, "--file"])
        .arg(file)
        .output()
        .unwrap();
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
}

/// The spec of a lock or boundary, with a harmless difference for each generation.
fn earlier_spec(kind: &str, spec: &Value, generation: i64) -> Value {
    let mut spec = spec.clone();
    match kind {
        "FencedLock" => spec["purpose"] = format!("generation {generation}").into(),
        _ => spec["proof"]["interval"] = format!("{}s", 100 + generation).into(),
    }
    spec
}

/// A write that is attempted continuously.
struct RepeatedWrite {
    stop: tokio::sync::watch::Sender<bool>,
    task: tokio::task::JoinHandle<(u32, Vec<String>)>,
}

impl RepeatedWrite {
    /// Repeats `write` until stopped, and records each unexpected response that it returns.
    fn start<F: Future<Output = Option<String>> + Send>(
        write: impl Fn() -> F + Send + 'static,
    ) -> Self {
        let (stop, stopped) = tokio::sync::watch::channel(false);
        let task = tokio::spawn(async move {
            let mut count = 0;
            let mut unexpected = Vec::new();
            while !*stopped.borrow() {
                count += 1;
                unexpected.extend(write().await);
                // Leave CPU time for the upgrade.
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
            (count, unexpected)
        });
        Self { stop, task }
    }

    async fn assert_always_as_expected(self, what: &str) {
        self.stop.send_replace(true);
        let (count, unexpected) = self.task.await.unwrap();
        assert!(
            count > 0 && unexpected.is_empty(),
            "{what}: {} of {count} writes had an unexpected result: {:?}",
            unexpected.len(),
            unexpected.first()
        );
    }
}

/// Dry-run writes that a former owner attempts on the guarded objects.
fn stale_writes(namespace: &str) -> [(&'static str, String, Value); 3] {
    let path = |name: &str| format!("/api/v1/namespaces/{namespace}/configmaps{name}?dryRun=All");
    let claim = json!({
        "metadata": {"annotations": {"fencedlock.dev/claim": "1.2.web-a"}},
        "data": {"owner": "web-a"},
    });
    let later = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "later"}});
    [
        ("PATCH", path("/web"), json!({"data": {"owner": "web-a"}})),
        ("PATCH", path("/prices"), claim),
        ("POST", path(""), later),
    ]
}

/// Returns the first response that is not a refusal by the guard.
async fn first_unrefused(
    requester: &Requester,
    writes: &[(&'static str, String, Value)],
) -> Option<Reply> {
    for (method, path, body) in writes {
        let content = if *method == "POST" { JSON } else { MERGE };
        let reply = requester.send(method, path, content, body).await;
        if reply.status != 403 || !reply.message.contains("fencedlock: ") {
            return Some(reply);
        }
    }
    None
}

/// The metric names on a page, alone and with each of their label names. A metric may gain labels.
fn series(page: &str) -> BTreeSet<String> {
    let samples = page
        .lines()
        .filter(|line| !line.starts_with('#') && !line.is_empty());
    let names = |line: &str| {
        let (name, labels) = line.split_once('{').map_or_else(
            || (line.split(' ').next().unwrap(), ""),
            |(name, rest)| (name, rest.split('}').next().unwrap()),
        );
        labels
            .split("\",")
            .filter_map(|label| label.split_once('='))
            .map(|(label, _)| format!("{name}{{{label}}}"))
            .chain([name.to_owned()])
            .collect::<Vec<_>>()
    };
    samples.flat_map(names).collect()
}

fn recorded_state(lock: &FencedLock) -> Value {
    let status = lock.status.as_ref().unwrap();
    let grant = status
        .grant
        .as_ref()
        .map(|grant| json!([grant.epoch, grant.holder, grant.state]));
    json!([
        status.epoch,
        grant,
        status
            .revoked
            .as_ref()
            .map(|revoked| json!([revoked.epoch, revoked.state]))
    ])
}

/// Waits until the lock `stock`, whose guard the operator may not upgrade, has lost its proof but not its owner.
async fn assert_manual_guard_is_unproven(lab: &Lab) {
    lab.until_boundary(
        "stock-db",
        "Unproven, with the remedy",
        |boundary: Option<&WriteBoundary>| {
            let status = boundary.and_then(|boundary| boundary.status.as_ref());
            status.is_some_and(|status| {
                let has_remedy = json!(status).to_string().contains("fencedlock guard print");
                status.verdict == Some(BoundaryVerdict::Unproven) && has_remedy
            })
        },
    )
    .await;

    lab.until("stock", "Unproven, with its owner", |status| {
        status.verdict == Some(Verdict::Unproven) && is_active(status, 2, "web-b")
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upgrade_keeps_every_owner_and_lets_no_former_one_in() {
    upgrade(vec![last_release()]).await;
}

async fn upgrade(releases: Vec<StoredVersion>) {
    for stored in releases {
        let namespace = stored.namespace();
        // `Lab` needs a static reference, so the control plane is stopped explicitly below.
        let plane = ControlPlane::start(&format!("compat-{}", stored.version)).for_this_test();
        let lab = Lab {
            plane,
            namespace: namespace.clone(),
            admin: admin(plane).await,
        };
        lab.create_namespace(&namespace).await;
        plane.kubectl(
            &[
                "label",
                "namespace",
                &namespace,
                "fencedlock.dev/named=true",
            ],
            "",
        );
        let mut cluster = RestoredCluster {
            lab,
            uids: Vec::new(),
            leases: BTreeMap::new(),
        };

        cluster
            .restore(
                &stored,
                stored.items("objects.yaml"),
                &stored.items("locks.yaml"),
            )
            .await;
        let db = stored_database::load(&stored, &cluster.uids).await;
        let lab = &cluster.lab;
        for (secret, role) in [("db", "operator"), ("stock", "looker")] {
            let url = format!(
                "--from-literal=url={}",
                db.url(&format!("{role}_{}", stored.version))
            );
            plane.kubectl(
                &[
                    "create", "secret", "generic", secret, "-n", &namespace, &url,
                ],
                "",
            );
        }

        // The earlier version's guard is enforcing. From here on, a former owner keeps attempting writes.
        let former = cluster.as_pod(&namespace, "worker", "web-a").await;
        let owner = cluster.as_pod(&namespace, "worker", "web-b").await;
        let writes = stale_writes(&namespace);
        eventually("the guard to take effect", async || {
            first_unrefused(&former, &writes).await.map_or(Ok(()), Err)
        })
        .await;
        let on_objects = RepeatedWrite::start({
            let former = former.clone();
            let writes = writes.clone();
            move || {
                let former = former.clone();
                let writes = writes.clone();
                // An API server that cannot evaluate the guard yet refuses with its own message.
                async move {
                    first_unrefused(&former, &writes)
                        .await
                        .filter(|reply| reply.status < 300)
                        .map(|reply| format!("{reply:?}"))
                }
            }
        });
        let claim =
            |lock: &str, epoch: u64, holder: &str| format!("{namespace}/{lock}={epoch}@{holder}");
        let on_tables = RepeatedWrite::start({
            let session = Arc::new(
                db.session_with_claim(&format!(
                    "{}\n{}",
                    claim("import", 1, "web-a"),
                    claim("stock", 1, "web-a")
                ))
                .await,
            );
            move || {
                let session = Arc::clone(&session);
                async move {
                    for write in [
                        "update bookings set booked_by = 'web-a'",
                        "update stock set pieces = 0",
                    ] {
                        let result = sqlstate(&session, write).await;
                        if result != "FL002" {
                            return Some(format!("{write}: {result}"));
                        }
                    }
                    None
                }
            }
        });

        cluster.helm(&["upgrade", "fencedlock", CHART, "--reuse-values"]);
        let operator = cluster.start_operator().await;
        assert_manual_guard_is_unproven(lab).await;
        reapply_manual_guard(&stored, &db).await;

        // The database role can write to `reports`, whose guard only observes, and the ServiceAccount to
        // every ConfigMap. Versions with a coverage check declare that.
        let uncovered: &[&str] = match stored.version.as_str() {
            "3840fec" | "76ee653" => &["import", "stock", "web", "batch"],
            _ => &[],
        };
        let locks = cluster
            .assert_reopened(&stored, &stored.items("locks.yaml"), uncovered)
            .await;
        let write = |lock: &str| {
            format!(
                "update {} set {}",
                if lock == "import" { "bookings" } else { lock },
                if lock == "import" {
                    "booked_by = 'web-b'"
                } else {
                    "pieces = 1"
                }
            )
        };
        for lock in ["import", "stock"] {
            assert_eq!(
                sqlstate(
                    &db.session_with_claim(&claim(lock, 2, "web-b")).await,
                    &write(lock)
                )
                .await,
                "ok",
                "the stored owner can still write"
            );
        }
        assert_eq!(
            owner
                .merge(
                    &format!("/api/v1/namespaces/{namespace}/configmaps/web"),
                    json!({"data": {"owner": "web-b"}})
                )
                .await
                .status,
            200
        );
        if stored.version == last_release().version {
            assert_none_removed(
                &stored,
                "metrics",
                series(&stored.text("metrics.txt")),
                &series(&crate::serving::get(&operator, "/metrics").await.1),
            );
        }

        // Each lock's next owner gets an epoch above all earlier ones, even if the lock was deleted.
        lab.declare("gone", "EfficiencyOnly").await;
        cluster.create_pod(&namespace, "worker", "web-c");
        for (name, epoch) in locks
            .iter()
            .map(|lock| {
                (
                    lock.name_any(),
                    lock.status.as_ref().unwrap().epoch.unwrap().get() + 1,
                )
            })
            .chain([("gone".to_owned(), 1001)])
        {
            lab.lease(&name)
                .put(Some("web-c"), Some(7), acquired_at(7))
                .await;
            lab.until_active(&name, epoch, "web-c").await;
        }
        assert!(
            first_unrefused(&owner, &writes[..1]).await.is_none(),
            "the stored owner is now refused"
        );
        for lock in ["import", "stock"] {
            assert_eq!(
                sqlstate(
                    &db.session_with_claim(&claim(lock, 2, "web-b")).await,
                    &write(lock)
                )
                .await,
                "FL002"
            );
            assert_eq!(
                sqlstate(
                    &db.session_with_claim(&claim(lock, 3, "web-c")).await,
                    &write(lock)
                )
                .await,
                "ok"
            );
        }
        on_objects
            .assert_always_as_expected("a former owner in Kubernetes")
            .await;
        on_tables
            .assert_always_as_expected("a former owner in PostgreSQL")
            .await;
        // Negative control: the same writes succeed once the policy bindings are deleted.
        plane.kubectl(
            &[
                "delete",
                "validatingadmissionpolicybinding",
                "fencedlock-guard",
                "fencedlock-named",
            ],
            "",
        );
        eventually("an unguarded write to succeed", async || {
            first_unrefused(&former, &writes)
                .await
                .is_some_and(|reply| reply.status < 300)
        })
        .await;
        operator.stop().await;
        plane.command("stop");
    }
}

mod extended {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn so_does_an_upgrade_from_each_older_release() {
        upgrade(
            versions()
                .into_iter()
                .filter(|stored| stored.version != last_release().version)
                .collect(),
        )
        .await;
    }
}
