//! The restore procedure of docs/recover.md, with the requests that Velero sends and the resource modifiers
//! printed there.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use kube::core::{Selector, SelectorExt};

use super::*;
use crate::recover::recover;

const HINT: &str = "follow \"Restore guarded objects\" in docs/recover.md";

/// Reads an object and keeps what Velero restores of it.
async fn back_up(admin: &Requester, path: &str) -> Value {
    let reply = admin.send("GET", path, JSON, &Value::Null).await;
    assert_eq!(reply.status, 200, "{reply:?}");
    let mut object = reply.body;
    object.as_object_mut().unwrap().remove("status");
    object["metadata"]
        .as_object_mut()
        .unwrap()
        .retain(|key, _| {
            [
                "name",
                "namespace",
                "labels",
                "annotations",
                "managedFields",
            ]
            .contains(&&**key)
        });
    object
}

/// Applies the manual's resource modifiers.
fn modified(original: &Value) -> Value {
    let (_, section) = include_str!("../../../docs/recover.md")
        .split_once("## Restore guarded objects")
        .unwrap();
    let yaml = section
        .split_once("```yaml\n")
        .unwrap()
        .1
        .split_once("```")
        .unwrap()
        .0;
    let modifiers: Value = serde_saphyr::from_str(yaml).unwrap();
    let labels = serde_json::from_value(original["metadata"]["labels"].clone()).unwrap_or_default();
    let mut object = original.to_string();
    for rule in modifiers["resourceModifierRules"].as_array().unwrap() {
        let selector: LabelSelector =
            serde_json::from_value(rule["conditions"]["labelSelector"].clone()).unwrap();
        if Selector::try_from(selector).unwrap().matches(&labels) {
            let patch = rule["mergePatches"][0]["patchData"].as_str().unwrap();
            object = PLANE.kubectl(
                &[
                    "patch",
                    "--local",
                    "-f",
                    "-",
                    "--type=merge",
                    "-p",
                    patch,
                    "-o",
                    "json",
                    "--show-managed-fields",
                ],
                &object,
            );
        }
    }
    serde_json::from_str(&object).unwrap()
}

fn collection(path: &str) -> &str {
    path.rsplit_once('/').unwrap().0
}

fn claimed(claim: &str) -> Value {
    json!({"metadata": {"annotations": {"fencedlock.dev/claim": claim}}, "data": {"owner": claim}})
}

#[tokio::test]
async fn an_object_restored_under_a_running_lock_goes_to_the_current_owner() {
    let objects = ObjectFixture::new().await;
    let lab = &objects.lab;
    let web = objects.web();
    PLANE.kubectl(
        &[
            "label",
            "namespace",
            &lab.namespace,
            "fencedlock.dev/named=true",
        ],
        "",
    );
    let admin = Requester::new(lab.admin.clone());
    let a = objects.worker("worker-a").await;
    let b = objects.worker("worker-b").await;
    let _operator = objects.start_operator();
    objects.declare_every("1h", spec("PodIdentity")).await;
    lab.lease("a")
        .put(Some("worker-a"), Some(0), acquired_at(0))
        .await;
    lab.until_active("a", 1, "worker-a").await;
    let restored = modified(&back_up(&admin, &web).await);
    lab.lease("a")
        .put(Some("worker-b"), Some(1), acquired_at(1))
        .await;
    lab.until_active("a", 2, "worker-b").await;
    assert_eq!(b.send("DELETE", &web, JSON, &Value::Null).await.status, 200);

    let mut observing = restored.clone();
    observing["metadata"]["labels"]["fencedlock.dev/mode"] = json!("Observe");
    for (requester, body) in [(&a, &restored), (&admin, &observing)] {
        let reply = requester.send("POST", collection(&web), JSON, body).await;
        assert!(
            reply.status == 403 && reply.message.contains(HINT),
            "{reply:?}"
        );
    }
    assert_eq!(
        admin
            .send("POST", collection(&web), JSON, &restored)
            .await
            .status,
        201
    );
    assert_eq!(a.merge(&web, data("late")).await.status, 403);
    objects.until_refused(&b, &web, false).await;
    assert_eq!(
        (
            a.merge(&web, data("late")).await.status,
            admin.merge(&web, data("admin")).await.status
        ),
        (403, 403)
    );
    objects
        .until_verdict(BoundaryVerdict::Proven, "AllProbesPassed")
        .await;
}

mod extended {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_restored_namespace_admits_no_former_owner() {
        for mode in ["Enforce", "Observe"] {
            let objects = ObjectFixture::new().await;
            let lab = &objects.lab;
            let web = objects.web();
            PLANE.kubectl(
                &[
                    "label",
                    "namespace",
                    &lab.namespace,
                    "fencedlock.dev/named=true",
                ],
                "",
            );
            let admin = Requester::new(lab.admin.clone());
            let worker = objects.worker("worker-a").await;
            // While no pod owns the lock, the coverage check identifies the worker by this permission.
            let leases = json!({"apiGroups": ["coordination.k8s.io"], "resources": ["leases"], "verbs": ["update"]});
            let patch = json!([{"op": "add", "path": "/rules/-", "value": leases}]);
            PLANE.kubectl(
                &[
                    "patch",
                    "role/worker",
                    "-n",
                    &lab.namespace,
                    "--type=json",
                    "-p",
                    &patch.to_string(),
                ],
                "",
            );
            objects.declare(spec("Annotation")).await;
            lab.boundaries()
                .patch(
                    "objects",
                    &PatchParams::default(),
                    &Patch::Merge(json!({"spec": {"mode": mode}})),
                )
                .await
                .unwrap();
            let operator = objects.start_operator();
            let take_over = async |holder: &'static str, transitions: i32| {
                lab.lease("a")
                    .put(
                        Some(holder),
                        Some(transitions),
                        acquired_at(transitions.into()),
                    )
                    .await;
                let fence = |boundary: &WriteBoundary| {
                    boundary
                        .status
                        .as_ref()?
                        .fence
                        .clone()
                        .filter(|fence| fence.holder == holder)
                };
                let boundary = lab
                    .until_boundary("objects", holder, |b: Option<&WriteBoundary>| {
                        b.and_then(fence).is_some()
                    })
                    .await;
                fence(&boundary).unwrap().epoch.get()
            };
            assert_eq!(take_over("worker-a", 0).await, 1);
            assert_eq!(
                worker.merge(&web, claimed("1.1.worker-a")).await.status,
                200
            );

            let configmap = |name: &str| format!("{}/{name}", collection(&web));
            let declared = |name: &str| {
                format!(
                    "/apis/fencedlock.dev/v1alpha1/namespaces/{}/{name}",
                    lab.namespace
                )
            };
            let record = configmap("fencedlock-fences");
            let mut backup = Vec::new();
            for path in [
                configmap("fencedlock-epochs"),
                record.clone(),
                web.clone(),
                declared("fencedlocks/a"),
                declared("writeboundaries/objects"),
            ] {
                backup.push((back_up(&admin, &path).await, path));
            }
            assert_eq!(take_over("worker-b", 1).await, 2);
            operator.stop().await;
            let controller = Requester::impersonating(
                &PLANE,
                "system:serviceaccount:kube-system:namespace-controller",
                &[],
            )
            .await;
            for (_, path) in &backup {
                assert_eq!(
                    controller
                        .send("DELETE", path, JSON, &Value::Null)
                        .await
                        .status,
                    200,
                    "{path}"
                );
            }
            PLANE.kubectl(&["delete", "lease", "a", "-n", &lab.namespace], "");

            let _operator = objects.start_operator();
            for (object, path) in &backup {
                let restored = modified(object);
                if [&web, &record].contains(&path) {
                    // Both variants would bring the owner of epoch 1 back.
                    let mut incomplete = restored.clone();
                    if *path == record {
                        incomplete["data"] = object["data"].clone();
                    } else {
                        incomplete["metadata"]["annotations"]["fencedlock.dev/holder"] =
                            json!("worker-a");
                    }
                    for (requester, body) in [
                        (&admin, object),
                        (&admin, &incomplete),
                        (&worker, &restored),
                    ] {
                        let reply = requester.send("POST", collection(path), JSON, body).await;
                        assert!(
                            reply.status == 403 && reply.message.contains(HINT),
                            "{mode} {path}: {reply:?}"
                        );
                    }
                }
                let created = admin.send("POST", collection(path), JSON, &restored).await;
                assert_eq!(created.status, 201, "{mode} {path}: {created:?}");
                let patched = admin
                    .merge(
                        path,
                        json!({"metadata": {"managedFields": object["metadata"]["managedFields"]}}),
                    )
                    .await;
                assert_eq!(patched.status, 200, "{mode} {path}: {patched:?}");
            }
            let former_owners_are_refused = async || {
                for claim in ["1.1.worker-a", "1.2.worker-a", "2.1.worker-b", "0.1."] {
                    let reply = worker
                        .merge(&format!("{web}?dryRun=All"), claimed(claim))
                        .await;
                    let expected = if mode == "Enforce" {
                        (403, false)
                    } else {
                        (200, true)
                    };
                    assert_eq!(
                        (reply.status, !reply.warnings.is_empty()),
                        expected,
                        "{mode} {claim}: {reply:?}"
                    );
                }
            };
            former_owners_are_refused().await;
            let (code, output) = recover(lab, &["--yes"]);
            assert!(
                code == 0 && output.contains("yes, proven") == (mode == "Enforce"),
                "{mode}: {code} {output}"
            );
            let epoch = take_over("worker-a", 9).await;
            assert!(epoch > 1_000_000, "{mode}: {epoch}");
            former_owners_are_refused().await;
            assert_eq!(back_up(&admin, &web).await["data"]["owner"], "1.1.worker-a");
            let written = worker
                .merge(&web, claimed(&format!("{epoch}.1.worker-a")))
                .await;
            assert!(
                written.status == 200 && written.warnings.is_empty(),
                "{mode}: {written:?}"
            );
            assert!(
                back_up(&admin, &record).await["data"]["objects"]
                    .as_str()
                    .unwrap()
                    .contains(&epoch.to_string())
            );
        }
    }
}
