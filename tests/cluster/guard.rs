//! Admission tests of the chart's Kubernetes object guard, with tokens bound to real pods. The tests send the
//! operator's requests themselves.

use std::sync::{
    LazyLock,
    atomic::{AtomicU32, Ordering},
};

use fencedlock_lab::{
    admin, create,
    plane::ControlPlane,
    requests::{APPLY, JSON, JSON_PATCH, Reply, Requester, STRATEGIC},
};
use fencedlock_testkit::{
    eventually,
    tools::{CHART, helm},
};
use serde_json::{Value, json};

/// A control plane with the chart's policies; the operator is ServiceAccount fencedlock in namespace
/// fencedlock.
pub static PLANE: LazyLock<ControlPlane> = LazyLock::new(|| start_guarded_plane("guard"));

/// Starts a dedicated control plane, for a test that removes the policies.
pub fn start_guarded_plane(name: &str) -> ControlPlane {
    let plane = ControlPlane::start(name);
    plane.install_crds();
    plane.kubectl(&["create", "namespace", "fencedlock"], "");
    plane.kubectl(&["apply", "-f", "-"], &policies());
    plane
}

/// The policies as the chart renders them.
pub fn policies() -> String {
    let release = [
        "template",
        "fencedlock",
        CHART,
        "--namespace",
        "fencedlock",
        "--set",
        "guard.named=true",
    ];
    let templates = [
        "--show-only=templates/guard.yaml",
        "--show-only=templates/serviceaccount.yaml",
    ];
    let output = helm(&[&release[..], &templates].concat());
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    String::from_utf8(output.stdout).unwrap()
}

/// Whether the chart installs the mutating policy that preserves the fence (Kubernetes 1.36 and later).
pub fn has_mutating_policy() -> bool {
    static HAS_MUTATING_POLICY: LazyLock<bool> =
        LazyLock::new(|| policies().contains("kind: MutatingAdmissionPolicyBinding"));
    *HAS_MUTATING_POLICY
}

/// Disables the object guard and the mutating policy that preserves the fence.
pub fn disable_guard(plane: &ControlPlane) {
    let carry = has_mutating_policy().then_some("mutatingadmissionpolicybinding/fencedlock-carry");
    let bindings = ["validatingadmissionpolicybinding/fencedlock-guard"]
        .into_iter()
        .chain(carry);
    plane.kubectl(
        &["delete"].into_iter().chain(bindings).collect::<Vec<_>>(),
        "",
    );
}

/// A namespace with two worker pods, and a client for each identity that writes to it.
struct GuardedNamespace {
    namespace: String,
    uids: [String; 2],
    a: Requester,
    b: Requester,
    operator: Requester,
    root: Requester,
    helm: Requester,
}

const BOUNDARY: &str = "fencedlock.dev/boundary";

impl GuardedNamespace {
    async fn new() -> Self {
        static COUNT: AtomicU32 = AtomicU32::new(0);
        let namespace = format!("guarded-{}", COUNT.fetch_add(1, Ordering::Relaxed));
        let client = admin(&PLANE).await;
        create(
            &client,
            json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace}}),
        )
        .await;
        let pod = |name: &str| {
            json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name},
                   "spec": {"serviceAccountName": "worker", "containers": [{"name": "c", "image": "x"}]}})
        };
        let subject =
            |name: &str| json!({"kind": "ServiceAccount", "name": name, "namespace": namespace});
        let items = json!([
            {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "worker"}},
            {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "root"}},
            {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "helm"}},
            {"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "Role", "metadata": {"name": "all"},
             "rules": [{"apiGroups": ["*"], "resources": ["*"], "verbs": ["*"]}]},
            {"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "RoleBinding", "metadata": {"name": "all"},
             "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": "all"},
             "subjects": [subject("worker"), subject("root"), subject("helm"),
                {"kind": "ServiceAccount", "name": "fencedlock", "namespace": "fencedlock"}]},
            pod("worker-a"), pod("worker-b"),
            {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "web"}, "data": {"owner": "none"}},
            {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "d"}, "spec": {
                "selector": {"matchLabels": {"app": "d"}}, "template": {"metadata": {"labels": {"app": "d"}},
                "spec": {"containers": [{"name": "c", "image": "x"}]}}}}]);
        let mut uids = Vec::new();
        for mut item in items.as_array().unwrap().clone() {
            item["metadata"]["namespace"] = json!(namespace);
            let is_pod = item["kind"] == "Pod";
            let created = create(&client, item).await;
            uids.extend(created.metadata.uid.filter(|_| is_pod));
        }
        let uids: [String; 2] = uids.try_into().unwrap();
        let binding = json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRoleBinding",
            "metadata": {"name": namespace}, "subjects": [subject("root")],
            "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "cluster-admin"}});
        create(&client, binding).await;

        let requester_for = async |account: &str, pod: Option<(&str, &str)>| {
            Requester::account(&PLANE, &client, &namespace, account, pod).await
        };
        let a = requester_for("worker", Some(("worker-a", &uids[0]))).await;
        let b = requester_for("worker", Some(("worker-b", &uids[1]))).await;
        let operator = Requester::account(&PLANE, &client, "fencedlock", "fencedlock", None).await;
        let root = requester_for("root", None).await;
        let helm = requester_for("helm", None).await;
        let guarded = Self {
            namespace,
            uids,
            a,
            b,
            operator,
            root,
            helm,
        };
        guarded.until_in_force().await;
        guarded
    }

    /// Waits until the guard and then the mutating policy take effect, which happens asynchronously.
    async fn until_in_force(&self) {
        let labelled = json!({
            "apiVersion": "v1",
            "kind": "ConfigMap",
            "metadata": {"name": "x", "labels": {BOUNDARY: "x"}},
        });
        let path = self.path("configmaps", "?dryRun=All");
        eventually("the guard to take effect", async || {
            self.a.send("POST", &path, JSON, &labelled).await.status == 403
        })
        .await;
        let stamped = self.stamped("sentinel", 1, "", "", json!({"boundary": "sentinel"}));
        assert_eq!(
            self.operator
                .send("POST", &self.path("configmaps", ""), JSON, &stamped)
                .await
                .status,
            201
        );
        let whole =
            json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "sentinel"}});
        eventually("the mutating policy to take effect", async || {
            let reply = self
                .root
                .send(
                    "PUT",
                    &self.path("configmaps", "/sentinel?dryRun=All"),
                    JSON,
                    &whole,
                )
                .await;
            // Without the mutating policy, the write is refused for omitting the fence.
            let expected = if has_mutating_policy() {
                "belongs to nobody"
            } else {
                "only the operator"
            };
            if reply.message.contains(expected) {
                Ok(())
            } else {
                Err(reply)
            }
        })
        .await;
    }

    fn path(&self, resource: &str, rest: &str) -> String {
        let group = if resource == "deployments" {
            "/apis/apps/v1"
        } else {
            "/api/v1"
        };
        format!("{group}/namespaces/{}/{resource}{rest}", self.namespace)
    }

    fn web(&self) -> String {
        self.path("configmaps", "/web")
    }

    fn stamp(
        &self,
        epoch: impl std::fmt::Display,
        holder: &str,
        uid: &str,
        overrides: Value,
    ) -> Value {
        let mut stamp = json!({
            "labels": {
                BOUNDARY: "web-config",
                "fencedlock.dev/mode": "Enforce",
                "fencedlock.dev/claim-kind": "PodIdentity",
            },
            "annotations": {
                "fencedlock.dev/epoch": epoch.to_string(),
                "fencedlock.dev/holder": holder,
                "fencedlock.dev/holder-uid": uid,
                "fencedlock.dev/exempt": "",
                "fencedlock.dev/status-writers": "",
            },
        });
        for (key, value) in overrides.as_object().unwrap() {
            let section = if ["mode", "claim-kind", "boundary"].contains(&key.as_str()) {
                "labels"
            } else {
                "annotations"
            };
            stamp[section][format!("fencedlock.dev/{key}")] = value.clone();
        }
        json!({"metadata": stamp})
    }

    fn stamped(&self, name: &str, epoch: u64, holder: &str, uid: &str, overrides: Value) -> Value {
        let mut object = self.stamp(epoch, holder, uid, overrides);
        object["apiVersion"] = "v1".into();
        object["kind"] = "ConfigMap".into();
        object["metadata"]["name"] = name.into();
        object
    }

    /// The operator activates an epoch on the ConfigMap.
    async fn activate(&self, epoch: u64, holder: usize, overrides: Value) -> Reply {
        let name = ["worker-a", "worker-b"][holder];
        self.operator
            .merge(
                &self.web(),
                self.stamp(epoch, name, &self.uids[holder], overrides),
            )
            .await
    }

    async fn stored(&self) -> Value {
        self.root
            .send("GET", &self.web(), JSON, &Value::Null)
            .await
            .body
    }
}

fn data(owner: &str) -> Value {
    json!({"data": {"owner": owner}})
}

fn whole(owner: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "web"}, "data": {"owner": owner}})
}

#[track_caller]
fn assert_admitted(reply: &Reply) {
    assert!((200..300).contains(&reply.status), "{reply:?}");
}

#[track_caller]
fn assert_refused(reply: &Reply, text: &str) {
    assert_eq!(reply.status, 403, "{reply:?}");
    assert!(
        reply.message.contains("fencedlock: ") && reply.message.contains(text),
        "{text}: {reply:?}"
    );
}

/// Checks the reply to an authorized write that omits the fence. Nothing restores the fence before Kubernetes
/// 1.36.
#[track_caller]
fn assert_admitted_with_mutating_policy(reply: &Reply) {
    if has_mutating_policy() {
        assert_admitted(reply)
    } else {
        assert_refused(reply, "only the operator")
    }
}

/// Checks the refusal of an unauthorized write that omits or changes the fence. Before Kubernetes 1.36, the
/// error names that change.
#[track_caller]
fn assert_fence_change_refused(reply: &Reply, text: &str) {
    assert_refused(
        reply,
        if has_mutating_policy() {
            text
        } else {
            "only the operator"
        },
    );
}

/// For every kind of write, the owner is admitted and a former owner gets an actionable error.
#[tokio::test]
async fn an_old_owner_is_refused_whatever_it_sends() {
    let g = GuardedNamespace::new().await;
    assert_admitted(&g.a.merge(&g.web(), data("unguarded")).await);
    assert_refused(
        &g.a.merge(&g.web(), g.stamp(7, "worker-a", &g.uids[0], json!({})))
            .await,
        "only the operator",
    );
    assert_admitted(&g.activate(41, 0, json!({})).await);
    for part in ["labels", "annotations"] {
        // The owner cannot add fence metadata either, although its other writes take a fast path.
        assert_refused(
            &g.a.merge(
                &g.web(),
                json!({"metadata": {part: {"fencedlock.dev/new": "1"}}}),
            )
            .await,
            "only the operator",
        );
    }
    let writes = async |requester: &Requester, text: &str| {
        let web = g.web();
        vec![
            requester.merge(&web, data(text)).await,
            requester
                .send(
                    "PATCH",
                    &web,
                    JSON_PATCH,
                    &json!([{"op": "replace", "path": "/data/owner", "value": format!("{text} json")}]),
                )
                .await,
            requester.send("PATCH", &web, STRATEGIC, &data(&format!("{text} strategic"))).await,
            requester
                .send(
                    "PATCH",
                    &format!("{web}?fieldManager={text}&force=true"),
                    APPLY,
                    &whole(&format!("{text} applied")),
                )
                .await,
            requester.send("PUT", &web, JSON, &whole(&format!("{text} put"))).await,
        ]
    };
    let mut replies = writes(&g.a, "a").await;
    assert_admitted_with_mutating_policy(&replies.pop().unwrap());
    replies.iter().for_each(assert_admitted);
    let fence = |object: &Value| {
        (
            object["metadata"]["labels"].clone(),
            object["metadata"]["annotations"].clone(),
        )
    };
    let before = g.stored().await;
    assert_eq!(
        before["metadata"]["annotations"]["fencedlock.dev/epoch"], "41",
        "a full PUT preserves the fence"
    );
    let text = "epoch 41 of write boundary web-config belongs to worker-a, \
        and this request is not by it (pod worker-b)";
    let mut replies = writes(&g.b, "b").await;
    assert_fence_change_refused(&replies.pop().unwrap(), text);
    replies.iter().for_each(|reply| assert_refused(reply, text));
    assert_admitted(
        &g.activate(
            42,
            1,
            json!({"exempt": format!("system:serviceaccount:{}:helm\nsomebody", g.namespace)}),
        )
        .await,
    );
    let mut replies = writes(&g.a, "stale").await;
    assert_fence_change_refused(&replies.pop().unwrap(), "acquire the lock again");
    replies
        .iter()
        .for_each(|reply| assert_refused(reply, "acquire the lock again"));
    let strip = json!({"metadata": {"labels": {BOUNDARY: null}, "annotations": null}, "data": {"owner": "stale"}});
    assert_fence_change_refused(&g.a.merge(&g.web(), strip).await, "belongs to worker-b");
    assert_refused(
        &g.a.send("DELETE", &g.web(), JSON, &Value::Null).await,
        "belongs to worker-b",
    );
    assert_refused(
        &g.a.send(
            "DELETE",
            &g.path(
                "configmaps",
                "?labelSelector=fencedlock.dev/boundary=web-config",
            ),
            JSON,
            &Value::Null,
        )
        .await,
        "belongs to worker-b",
    );
    assert_refused(
        &g.a.send(
            "POST",
            &g.path("configmaps", ""),
            JSON,
            &json!({
                "apiVersion": "v1",
                "kind": "ConfigMap",
                "metadata": {"name": "n", "labels": {BOUNDARY: "web-config"}},
            }),
        )
        .await,
        "only the operator",
    );
    assert_admitted(&g.a.merge(&g.web(), json!({})).await);
    // cluster-admin is refused like any non-owner, while an exempt user is admitted.
    assert_refused(
        &g.root.merge(&g.web(), data("root")).await,
        "belongs to worker-b",
    );
    assert_refused(
        &g.operator.merge(&g.web(), data("operator")).await,
        "belongs to worker-b",
    );
    assert_refused(
        &g.operator
            .merge(&format!("{}?dryRun=All", g.web()), data("operator"))
            .await,
        "belongs to worker-b",
    );
    assert_admitted(&g.helm.merge(&g.web(), data("helm")).await);
    assert_admitted_with_mutating_policy(
        &g.helm.send("PUT", &g.web(), JSON, &whole("helm put")).await,
    );
    let after = g.stored().await;
    assert_eq!(
        after["data"]["owner"],
        if has_mutating_policy() {
            "helm put"
        } else {
            "helm"
        }
    );
    assert_fence_change_refused(
        &g.root
            .merge(
                &g.web(),
                json!({"metadata": {"annotations": {"fencedlock.dev/epoch": "999999"}}}),
            )
            .await,
        "belongs to worker-b",
    );
    assert_admitted_with_mutating_policy(
        &g.b.merge(
            &g.web(),
            json!({"metadata": {"annotations": {"fencedlock.dev/epoch": "999999"}}}),
        )
        .await,
    );
    assert_eq!(
        fence(&g.stored().await),
        fence(&after),
        "the fence is unchanged"
    );
    assert_refused(
        &g.root
            .merge(
                &g.web(),
                json!({"metadata": {"annotations": {"fencedlock.dev/new": "1"}}}),
            )
            .await,
        "only the operator",
    );
    assert_refused(
        &g.root
            .merge(
                &g.web(),
                json!({"metadata": {"labels": {"fencedlock.dev/new": "1"}}}),
            )
            .await,
        "only the operator",
    );
    assert_admitted(&g.b.merge(&g.web(), data("b")).await);
    assert_admitted(&g.b.send("DELETE", &g.web(), JSON, &Value::Null).await);
}

/// Only the operator can move the fence, and only upwards.
#[tokio::test]
async fn the_fence_moves_up_and_only_by_the_operator() {
    let g = GuardedNamespace::new().await;
    assert_admitted(&g.activate(42, 1, json!({})).await);
    let up = "only up from epoch 42";
    for epoch in [
        "41",
        "043",
        "+43",
        "43.0",
        "0",
        "-1",
        "",
        "9007199254740992",
        "99999999999999999",
    ] {
        assert_refused(
            &g.operator
                .merge(&g.web(), g.stamp(epoch, "worker-a", &g.uids[0], json!({})))
                .await,
            up,
        );
    }
    assert_refused(&g.activate(42, 0, json!({})).await, up);
    for (key, value) in [
        ("mode", json!("Off")),
        ("claim-kind", json!("None")),
        ("holder", Value::Null),
        ("holder-uid", Value::Null),
        ("exempt", Value::Null),
    ] {
        assert_refused(&g.activate(43, 0, json!({key: value})).await, up);
    }
    assert_refused(
        &g.activate(43, 0, json!({"boundary": "other"})).await,
        "fenced by write boundary web-config, and cannot be by other as well",
    );
    // With the same epoch and holder, only the exemptions and the mode may change.
    let helm = format!("system:serviceaccount:{}:helm", g.namespace);
    assert_admitted(&g.activate(42, 1, json!({"exempt": helm})).await);
    assert_admitted(&g.helm.merge(&g.web(), data("helm")).await);
    assert_admitted(&g.activate(42, 1, json!({"exempt": ""})).await);
    assert_refused(
        &g.helm.merge(&g.web(), data("helm again")).await,
        "belongs to worker-b",
    );
    assert_refused(
        &g.activate(42, 1, json!({"claim-kind": "Annotation"})).await,
        up,
    );
    assert_refused(
        &g.operator
            .merge(&g.web(), g.stamp(42, "worker-b", "another", json!({})))
            .await,
        up,
    );
    // A fence without a holder refuses all writers, including tokens without a pod UID.
    assert_admitted(
        &g.operator
            .merge(&g.web(), g.stamp(43, "", "", json!({})))
            .await,
    );
    assert_refused(&g.b.merge(&g.web(), data("b")).await, "belongs to nobody");
    assert_refused(
        &g.helm.merge(&g.web(), data("helm again")).await,
        "belongs to nobody",
    );
    // The fence can be removed only as a whole.
    let part = json!({"metadata": {"labels": {BOUNDARY: null}}});
    assert_refused(
        &g.operator.merge(&g.web(), part).await,
        "only up from epoch 43",
    );
    let all = json!({"metadata": {
        "labels": {BOUNDARY: null, "fencedlock.dev/mode": null, "fencedlock.dev/claim-kind": null},
        "annotations": {
            "fencedlock.dev/epoch": null,
            "fencedlock.dev/holder": null,
            "fencedlock.dev/holder-uid": null,
            "fencedlock.dev/exempt": null,
            "fencedlock.dev/status-writers": null,
        },
    }});
    assert_admitted(&g.operator.merge(&g.web(), all).await);
    assert_admitted(&g.a.merge(&g.web(), data("a")).await);
}

/// Mode `Observe` warns writers instead of refusing them, but still protects the fence.
#[tokio::test]
async fn observing_warns_and_refuses_nothing() {
    let g = GuardedNamespace::new().await;
    assert_admitted(&g.activate(5, 0, json!({"mode": "Observe"})).await);
    let owner = g.a.merge(&g.web(), data("a")).await;
    assert!(
        owner.status == 200 && owner.warnings.is_empty(),
        "{owner:?}"
    );
    let other = g.b.merge(&g.web(), data("b")).await;
    assert_eq!(other.status, 200);
    assert!(
        other
            .warnings
            .iter()
            .any(|warning| warning.contains("belongs to worker-a")),
        "{other:?}"
    );
    assert_admitted(&g.activate(5, 0, json!({"mode": "Enforce"})).await);
    assert_refused(
        &g.b.merge(&g.web(), data("b again")).await,
        "belongs to worker-a",
    );
    let forged = json!({"metadata": {"labels": {"fencedlock.dev/mode": "Observe"}}, "data": {"owner": "forged"}});
    assert_fence_change_refused(&g.b.merge(&g.web(), forged).await, "belongs to worker-a");
}

/// Writers that are not pods put their claim in an annotation. Each claim is valid once.
#[tokio::test]
async fn annotation_claim_is_single_use() {
    let g = GuardedNamespace::new().await;
    assert_admitted(
        &g.activate(
            41,
            0,
            json!({"claim-kind": "Annotation", "holder": "batch.eu-1", "holder-uid": ""}),
        )
        .await,
    );
    let write = async |claim: &str, text: &str| {
        let body = json!({"metadata": {"annotations": {"fencedlock.dev/claim": claim}}, "data": {"owner": text}});
        g.b.merge(&g.web(), body).await
    };
    assert_refused(
        &g.b.merge(&g.web(), data("without")).await,
        "the next one is \\\"41.1.batch.eu-1\\\""
            .replace("\\\"", "\"")
            .as_str(),
    );
    assert_admitted(&write("41.1.batch.eu-1", "one").await);
    for wrong in [
        "41.1.batch.eu-1",
        "41.3.batch.eu-1",
        "41.02.batch.eu-1",
        "+41.2.batch.eu-1",
        "41.2.batch.eu-2",
        "41.2.",
        "40.2.batch.eu-1",
        "42.2.batch.eu-1",
        "41.2.batch.eu-1 ",
        "",
    ] {
        assert_refused(&write(wrong, "wrong").await, "41.2.batch.eu-1");
    }
    assert_admitted(&write("41.2.batch.eu-1", "two").await);
    let put = json!({
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {"name": "web", "annotations": {"fencedlock.dev/claim": "41.3.batch.eu-1"}},
        "data": {"owner": "three"},
    });
    assert_admitted_with_mutating_policy(&g.b.send("PUT", &g.web(), JSON, &put).await);
    if !has_mutating_policy() {
        assert_admitted(&write("41.3.batch.eu-1", "three").await);
    }
    assert_refused(
        &g.b.send("PUT", &g.web(), JSON, &whole("none")).await,
        if has_mutating_policy() {
            "41.4.batch.eu-1"
        } else {
            "only the operator"
        },
    );
    assert_refused(
        &g.b.send("DELETE", &g.web(), JSON, &Value::Null).await,
        "belongs to batch.eu-1",
    );
    assert_eq!(g.stored().await["data"]["owner"], "three");
    // The next epoch restarts the sequence and invalidates the old claim.
    assert_admitted(
        &g.activate(
            42,
            0,
            json!({"claim-kind": "Annotation", "holder": "batch.eu-1", "holder-uid": ""}),
        )
        .await,
    );
    assert_refused(&write("41.4.batch.eu-1", "old").await, "42.1.batch.eu-1");
    assert_admitted(&write("42.1.batch.eu-1", "again").await);
    // An exempt user needs no claim, and cannot forge one.
    let helm = format!("system:serviceaccount:{}:helm", g.namespace);
    assert_admitted(
        &g.activate(
            42,
            0,
            json!({
                "claim-kind": "Annotation",
                "holder": "batch.eu-1",
                "holder-uid": "",
                "exempt": helm,
                "claim": "42.1.batch.eu-1",
            }),
        )
        .await,
    );
    assert_admitted_with_mutating_policy(&g.helm.send("PUT", &g.web(), JSON, &whole("helm")).await);
    let forged = json!({"metadata": {"annotations": {"fencedlock.dev/claim": "42.9.batch.eu-1"}}});
    assert_refused(&g.helm.merge(&g.web(), forged).await, "42.2.batch.eu-1");
    // Without an owner, no claim is valid.
    assert_admitted(
        &g.activate(
            43,
            0,
            json!({"claim-kind": "Annotation", "holder": "", "holder-uid": ""}),
        )
        .await,
    );
    assert_refused(&write("43.1.", "nobody").await, "belongs to nobody");
}

/// The garbage collector, the namespace controller and finalizers keep working.
#[tokio::test]
async fn housekeeping_is_admitted_but_cannot_change_data() {
    let g = GuardedNamespace::new().await;
    let finalizer = json!({"metadata": {"finalizers": ["example.com/one", "example.com/two"]}});
    assert_admitted(&g.a.merge(&g.web(), finalizer).await);
    assert_admitted(&g.activate(7, 0, json!({})).await);
    let remove = |left: Value| json!({"metadata": {"finalizers": left}});
    assert_refused(
        &g.b.merge(&g.web(), remove(json!(["example.com/one"])))
            .await,
        "belongs to worker-a",
    );
    assert_admitted(&g.a.send("DELETE", &g.web(), JSON, &Value::Null).await);
    let with_data =
        json!({"metadata": {"finalizers": ["example.com/one"]}, "data": {"owner": "smuggled"}});
    assert_refused(&g.b.merge(&g.web(), with_data).await, "belongs to worker-a");
    let with_label =
        json!({"metadata": {"finalizers": ["example.com/one"], "labels": {"more": "x"}}});
    assert_refused(
        &g.b.merge(&g.web(), with_label).await,
        "belongs to worker-a",
    );
    assert_admitted(
        &g.b.merge(&g.web(), remove(json!(["example.com/one"])))
            .await,
    );
    assert_admitted(&g.b.merge(&g.web(), remove(json!(null))).await);
    assert_eq!(
        g.root
            .send("GET", &g.web(), JSON, &Value::Null)
            .await
            .status,
        404
    );
    // The garbage collector may orphan a dependent, but cannot change anything else.
    let gc = "system:serviceaccount:kube-system:generic-garbage-collector";
    let mut owned = g.stamped("owned", 7, "worker-a", &g.uids[0], json!({}));
    let reference = |n: u32| {
        json!({
            "apiVersion": "v1",
            "kind": "ConfigMap",
            "name": format!("o{n}"),
            "uid": format!("00000000-0000-0000-0000-00000000000{n}"),
        })
    };
    owned["metadata"]["ownerReferences"] = json!([reference(1), reference(2)]);
    assert_admitted(
        &g.operator
            .send("POST", &g.path("configmaps", ""), JSON, &owned)
            .await,
    );
    let patch = |body: Value, user: &str| {
        let args = [
            "patch",
            "cm",
            "owned",
            "-n",
            &g.namespace,
            "--type=merge",
            "-p",
            &body.to_string(),
            "--as",
            user,
            "--as-group",
            "system:masters",
        ];
        PLANE.try_kubectl(&args, "")
    };
    let one = json!({"metadata": {"ownerReferences": [reference(1)]}});
    for (body, user) in [
        (
            json!({"metadata": {"ownerReferences": [reference(1)]}, "data": {"x": "y"}}),
            gc,
        ),
        (
            json!({"metadata": {"ownerReferences": [reference(1), reference(3)]}}),
            gc,
        ),
        (one.clone(), "somebody"),
    ] {
        let (ok, output) = patch(body, user);
        assert!(!ok && output.contains("belongs to worker-a"), "{output}");
    }
    let (ok, output) = patch(one, gc);
    assert!(ok, "{output}");
    for user in [
        "system:serviceaccount:kube-system:namespace-controller",
        "system:serviceaccount:kube-system:generic-garbage-collector",
        "system:kube-controller-manager",
    ] {
        let name = user.rsplit(':').next().unwrap();
        let stamped = g.stamped(name, 7, "worker-a", &g.uids[0], json!({}));
        assert_admitted(
            &g.operator
                .send("POST", &g.path("configmaps", ""), JSON, &stamped)
                .await,
        );
        let (ok, output) = PLANE.try_kubectl(
            &[
                "patch",
                "cm",
                name,
                "-n",
                &g.namespace,
                "--type=merge",
                "-p",
                "{\"data\":{\"x\":\"y\"}}",
                "--as",
                user,
                "--as-group",
                "system:masters",
            ],
            "",
        );
        assert!(!ok && output.contains("belongs to worker-a"), "{output}");
        PLANE.kubectl(
            &[
                "delete",
                "cm",
                name,
                "-n",
                &g.namespace,
                "--as",
                user,
                "--as-group",
                "system:masters",
            ],
            "",
        );
    }
}

/// A writer cannot create an object with a fence in any mode, or fill the annotations so that the next fence
/// does not fit.
#[tokio::test]
async fn fence_cannot_be_forged_or_frozen() {
    let g = GuardedNamespace::new().await;
    for mode in ["Observe", "Enforce", "Off"] {
        let forged = g.stamped(
            "forged",
            9_007_199_254_740_991,
            "worker-a",
            &g.uids[0],
            json!({"mode": mode}),
        );
        assert_refused(
            &g.a.send("POST", &g.path("configmaps", ""), JSON, &forged)
                .await,
            "only the operator",
        );
        assert_refused(
            &g.root
                .send("POST", &g.path("configmaps", ""), JSON, &forged)
                .await,
            "only the operator",
        );
    }
    assert_admitted(&g.activate(7, 0, json!({})).await);
    let filled = |size: usize| json!({"metadata": {"annotations": {"filling": "x".repeat(size)}}});
    assert_refused(&g.a.merge(&g.web(), filled(250_000)).await, "245760 bytes");
    assert_admitted(&g.a.merge(&g.web(), filled(240_000)).await);
    assert_admitted(&g.activate(8, 1, json!({})).await);
}

/// Subresources that carry the target object are guarded. Those of another kind, such as `scale`, are not,
/// and the operator reports that as a limit.
#[tokio::test]
async fn subresources_are_guarded_where_the_object_is_seen() {
    let g = GuardedNamespace::new().await;
    let d = g.path("deployments", "/d");
    assert_admitted(
        &g.operator
            .merge(&d, g.stamp(7, "worker-b", &g.uids[1], json!({})))
            .await,
    );
    assert_refused(
        &g.a.merge(&d, json!({"spec": {"replicas": 3}})).await,
        "belongs to worker-b",
    );
    assert_refused(
        &g.a.merge(&format!("{d}/status"), json!({"status": {"replicas": 4}}))
            .await,
        "belongs to worker-b",
    );
    assert_admitted(
        &g.b.merge(&format!("{d}/status"), json!({"status": {"replicas": 4}}))
            .await,
    );
    let writer = format!("system:serviceaccount:{}:helm", g.namespace);
    assert_admitted(
        &g.operator
            .merge(
                &d,
                g.stamp(7, "worker-b", &g.uids[1], json!({"status-writers": writer})),
            )
            .await,
    );
    assert_admitted(
        &g.helm
            .merge(&format!("{d}/status"), json!({"status": {"replicas": 5}}))
            .await,
    );
    assert_refused(
        &g.helm.merge(&d, json!({"spec": {"replicas": 3}})).await,
        "belongs to worker-b",
    );
    let gone = json!({
        "metadata": {"ownerReferences": [{
            "apiVersion": "v1",
            "kind": "ConfigMap",
            "name": "gone",
            "uid": "0",
        }]},
        "status": {"replicas": 6},
    });
    assert_refused(
        &g.helm.merge(&format!("{d}/status"), gone).await,
        "belongs to worker-b",
    );
    // Known limits: ScaleNotFenced and CreateNotFenced.
    assert_admitted(
        &g.a.merge(&format!("{d}/scale"), json!({"spec": {"replicas": 4}}))
            .await,
    );
    assert_admitted(&g.b.send("DELETE", &d, JSON, &Value::Null).await);
}

/// Custom resources are guarded too, including their status.
#[tokio::test]
async fn custom_resources_are_targets_too() {
    let g = GuardedNamespace::new().await;
    let path = format!(
        "/apis/fencedlock.dev/v1alpha1/namespaces/{}/fencedlocks",
        g.namespace
    );
    let lock = json!({
        "apiVersion": "fencedlock.dev/v1alpha1",
        "kind": "FencedLock",
        "metadata": {"name": "l"},
        "spec": {"class": "EfficiencyOnly", "purpose": "p", "coordinator": {"lease": {"name": "l"}}},
    });
    assert_admitted(&g.a.send("POST", &path, JSON, &lock).await);
    let path = format!("{path}/l");
    assert_admitted(
        &g.operator
            .merge(&path, g.stamp(3, "worker-b", &g.uids[1], json!({})))
            .await,
    );
    assert_refused(
        &g.a.merge(&path, json!({"spec": {"purpose": "stale"}}))
            .await,
        "belongs to worker-b",
    );
    assert_refused(
        &g.a.merge(
            &format!("{path}/status"),
            json!({"status": {"reason": "Stale"}}),
        )
        .await,
        "belongs to worker-b",
    );
    assert_admitted(
        &g.b.merge(&path, json!({"spec": {"purpose": "owner"}}))
            .await,
    );
    assert_admitted(
        &g.b.merge(
            &format!("{path}/status"),
            json!({"status": {"reason": "Owner"}}),
        )
        .await,
    );
}
