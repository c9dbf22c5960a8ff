//! Kubernetes components can write to guarded objects regardless of the lock's owner (see the table in
//! docs/kubernetes.md). Tested first from their built-in permissions, then with the real controllers.

use std::collections::BTreeSet;

use fencedlock_core::api::GuardMode;
use fencedlock_lab::requests::{JSON, JSON_PATCH, Requester};
use fencedlock_store::{Activation, ExamineRequest};
use fencedlock_test_servers::{BackendExt, FindingsExt};
use serde_json::{Value, json};

use crate::{
    guard::{has_mutating_policy, start_guarded_plane},
    objects::{ObjectFixture, owner},
};

/// One object of each kind that Kubernetes serves and that can be a target, as `apiVersion`, kind, plural and
/// spec.
fn kinds() -> Vec<(&'static str, &'static str, &'static str, Value)> {
    let template = json!({"metadata": {"labels": {"app": "x"}}, "spec": {"containers": [{"name": "c", "image": "x"}]}});
    let once = json!({
        "metadata": {"labels": {"app": "x"}},
        "spec": {"restartPolicy": "Never", "containers": [{"name": "c", "image": "x"}]},
    });
    let selector = json!({"matchLabels": {"app": "x"}});
    let zero = 0;
    let storage = json!({
        "accessModes": ["ReadWriteOnce"],
        "resources": {"requests": {"storage": "1Mi"}},
        "storageClassName": "none",
    });
    vec![
        ("v1", "ConfigMap", "configmaps", json!({"data": {"a": "b"}})),
        ("v1", "Secret", "secrets", json!({"stringData": {"a": "b"}})),
        ("v1", "ServiceAccount", "serviceaccounts", json!({})),
        (
            "v1",
            "LimitRange",
            "limitranges",
            json!({"spec": {"limits": []}}),
        ),
        (
            "v1",
            "PodTemplate",
            "podtemplates",
            json!({"template": template}),
        ),
        (
            "v1",
            "ReplicationController",
            "replicationcontrollers",
            json!({"spec": {"replicas": zero, "template": template}}),
        ),
        (
            "v1",
            "ResourceQuota",
            "resourcequotas",
            json!({"spec": {"hard": {"count/secrets": "9"}}}),
        ),
        (
            "v1",
            "PersistentVolumeClaim",
            "persistentvolumeclaims",
            json!({"spec": storage}),
        ),
        (
            "apps/v1",
            "Deployment",
            "deployments",
            json!({"spec": {"replicas": zero, "selector": selector, "template": template}}),
        ),
        (
            "apps/v1",
            "ReplicaSet",
            "replicasets",
            json!({"spec": {"replicas": zero, "selector": selector, "template": template}}),
        ),
        (
            "apps/v1",
            "StatefulSet",
            "statefulsets",
            json!({"spec": {
                "replicas": zero,
                "serviceName": "x",
                "selector": selector,
                "template": template,
            }}),
        ),
        (
            "apps/v1",
            "DaemonSet",
            "daemonsets",
            json!({"spec": {"selector": selector, "template": template}}),
        ),
        (
            "apps/v1",
            "ControllerRevision",
            "controllerrevisions",
            json!({"revision": 1, "data": {}}),
        ),
        (
            "batch/v1",
            "Job",
            "jobs",
            json!({"spec": {"suspend": true, "template": once}}),
        ),
        (
            "batch/v1",
            "CronJob",
            "cronjobs",
            json!({"spec": {
                "schedule": "0 0 1 1 *",
                "suspend": true,
                "jobTemplate": {"spec": {"template": once}},
            }}),
        ),
        (
            "autoscaling/v2",
            "HorizontalPodAutoscaler",
            "horizontalpodautoscalers",
            json!({"spec": {
                "maxReplicas": 3,
                "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "none"},
            }}),
        ),
        (
            "policy/v1",
            "PodDisruptionBudget",
            "poddisruptionbudgets",
            json!({"spec": {"minAvailable": 1, "selector": {"matchLabels": {"app": "y"}}}}),
        ),
        (
            "networking.k8s.io/v1",
            "Ingress",
            "ingresses",
            json!({"spec": {"defaultBackend": {"service": {"name": "x", "port": {"number": 80}}}}}),
        ),
        (
            "networking.k8s.io/v1",
            "NetworkPolicy",
            "networkpolicies",
            json!({"spec": {"podSelector": {}}}),
        ),
        (
            "rbac.authorization.k8s.io/v1",
            "Role",
            "roles",
            json!({"rules": []}),
        ),
        (
            "rbac.authorization.k8s.io/v1",
            "RoleBinding",
            "rolebindings",
            json!({"roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": "written"}}),
        ),
        (
            "resource.k8s.io/v1",
            "ResourceClaim",
            "resourceclaims",
            json!({"spec": {}}),
        ),
        (
            "resource.k8s.io/v1",
            "ResourceClaimTemplate",
            "resourceclaimtemplates",
            json!({"spec": {"spec": {}}}),
        ),
        (
            "storage.k8s.io/v1",
            "CSIStorageCapacity",
            "csistoragecapacities",
            json!({"storageClassName": "none"}),
        ),
    ]
}

/// Components that have write permission but are still refused, because they write only to their own objects.
const OWN_OBJECTS: [(&str, &str); 5] = [
    // kube-root-ca.crt, in each namespace.
    (
        "system:serviceaccount:kube-system:root-ca-cert-publisher",
        "configmaps",
    ),
    // Tokens of ServiceAccounts, and their lists of them.
    (
        "system:serviceaccount:kube-system:legacy-service-account-token-cleaner",
        "secrets",
    ),
    ("system:kube-controller-manager", "secrets"),
    ("system:kube-controller-manager", "serviceaccounts"),
    ("system:kube-controller-manager", "configmaps"),
];

/// Each section covers a write to guarded objects by a Kubernetes controller or the API server.
#[tokio::test]
#[ignore = "needs kube-controller-manager: make test-cluster VARIANT=controllers"]
async fn kubernetes_own_controllers_keep_working() {
    let plane = start_guarded_plane("controllers").for_this_test();
    let _controllers = plane.start_controllers();
    let objects = ObjectFixture::on(plane).await;
    let namespace = objects.lab.namespace.clone();
    let kubectl = |args: &[&str]| plane.kubectl(&[&["-n", &namespace][..], args].concat(), "");
    let apply =
        |object: Value| plane.kubectl(&["apply", "-n", &namespace, "-f", "-"], &object.to_string());
    let until = |object: &str, what: &str| {
        kubectl(&["wait", object, &format!("--for={what}"), "--timeout=120s"])
    };
    plane.kubectl(
        &[
            "label",
            "namespace",
            &namespace,
            "fencedlock.dev/named=true",
        ],
        "",
    );
    kubectl(&[
        "create",
        "role",
        "owner",
        "--verb=*",
        "--resource=deployments.apps,deployments.apps/scale,statefulsets.apps,jobs.batch",
    ]);
    kubectl(&[
        "create",
        "rolebinding",
        "owner",
        "--role=owner",
        &format!("--serviceaccount={namespace}:worker"),
    ]);
    let kinds = [
        ("", "configmaps"),
        ("", "persistentvolumeclaims"),
        ("", "resourcequotas"),
        ("apps", "deployments"),
        ("apps", "replicasets"),
        ("apps", "statefulsets"),
        ("apps", "controllerrevisions"),
        ("batch", "jobs"),
        ("policy", "poddisruptionbudgets"),
    ];
    for (group, plural) in &kinds[1..] {
        objects.grant_to_operator(
            &if group.is_empty() {
                (*plural).to_owned()
            } else {
                format!("{plural}.{group}")
            },
            &["get", "list", "patch"],
        );
    }
    let object = |version: &str, kind: &str, name: &str, spec: Value| {
        apply(json!({
            "apiVersion": version,
            "kind": kind,
            "metadata": {"name": name, "labels": {"guarded": "yes"}},
            "spec": spec,
        }));
    };
    let selector = |app: &str| json!({"matchLabels": {"app": app}});
    // Objects inherit their template's labels, which decide whether they are guarded.
    let template = |app: &str, guarded: &str, policy: &str| {
        json!({
            "metadata": {"labels": {"app": app, "guarded": guarded}},
            "spec": {"restartPolicy": policy, "containers": [{"name": "c", "image": "x"}]},
        })
    };
    for (name, guarded) in [("rolled", "no"), ("held", "yes")] {
        object(
            "apps/v1",
            "Deployment",
            name,
            json!({"selector": selector(name), "template": template(name, guarded, "Always")}),
        );
    }
    let claim = json!({
        "metadata": {"name": "data", "labels": {"guarded": "yes"}},
        "spec": {
            "accessModes": ["ReadWriteOnce"],
            "storageClassName": "manual",
            "resources": {"requests": {"storage": "1Mi"}},
        },
    });
    let kept = json!({
        "serviceName": "kept",
        "podManagementPolicy": "Parallel",
        "selector": selector("kept"),
        "template": template("kept", "yes", "Always"),
        "volumeClaimTemplates": [claim],
    });
    object("apps/v1", "StatefulSet", "kept", kept);
    object(
        "batch/v1",
        "Job",
        "once",
        json!({"suspend": true, "template": template("once", "no", "Never")}),
    );
    object(
        "policy/v1",
        "PodDisruptionBudget",
        "budget",
        json!({"minAvailable": 1, "selector": selector("evicted")}),
    );
    object(
        "v1",
        "ResourceQuota",
        "quota",
        json!({"hard": {"count/configmaps": "99"}}),
    );
    for name in ["rolled", "held"] {
        until(
            &format!("deployment/{name}"),
            "jsonpath={.status.replicas}=1",
        );
    }
    until("persistentvolumeclaim/data-kept-0", "create");
    kubectl(&["create", "configmap", "parent"]);
    let parent = kubectl(&[
        "get",
        "configmap",
        "parent",
        "-o",
        "jsonpath={.metadata.uid}",
    ]);
    let owned = json!({"metadata": {
        "labels": {"guarded": "yes"},
        "ownerReferences": [{"apiVersion": "v1", "kind": "ConfigMap", "name": "parent", "uid": parent}],
    }});
    kubectl(&[
        "patch",
        "configmap",
        "web",
        "--type=merge",
        "-p",
        &owned.to_string(),
    ]);

    let guarded = kinds.iter().map(
        |(group, plural)| json!({"group": group, "resource": plural, "selector": "guarded=yes"}),
    );
    let targets: Vec<_> = guarded
        .chain([json!({"group": "apps", "resource": "deployments", "names": ["rolled"]})])
        .collect();
    let spec = json!({
        "claim": "PodIdentity",
        "targets": targets,
        "exemptions": [{"user": "deployer", "reason": "rolls out"}],
    });
    let backend = objects.backend(spec, GuardMode::Enforce);
    let activate = async |epoch: u64, pod: &str| {
        backend
            .activate_now(&owner(epoch, pod, Some(objects.uid(pod))))
            .await
    };
    assert_eq!(activate(7, "worker-a").await, Ok(Activation::Activated));
    let a = objects.worker("worker-a").await;
    let b = objects.worker("worker-b").await;
    let path = |group: &str, rest: &str| format!("/apis/{group}/v1/namespaces/{namespace}/{rest}");
    let roll = async |requester: &Requester, name: &str, image: &str| {
        let change = json!([{"op": "replace", "path": "/spec/template/spec/containers/0/image", "value": image}]);
        requester
            .send(
                "PATCH",
                &path("apps", &format!("deployments/{name}")),
                JSON_PATCH,
                &change,
            )
            .await
            .status
    };
    let revision = |n: u8| {
        format!("jsonpath={{.metadata.annotations.deployment\\.kubernetes\\.io/revision}}={n}")
    };

    // The Deployment controller writes the revision and the ReplicaSets, to which it copies the fence.
    for name in ["rolled", "held"] {
        assert_eq!(roll(&a, name, "y").await, 200);
        until(&format!("deployment/{name}"), &revision(2));
    }
    assert_eq!(activate(8, "worker-b").await, Ok(Activation::Activated));
    for name in ["rolled", "held"] {
        assert_eq!(
            (roll(&a, name, "late").await, roll(&b, name, "z").await),
            (403, 200)
        );
        until(&format!("deployment/{name}"), &revision(3));
    }
    // A rollback sends the former fence. Only the mutating policy can replace it with the current one.
    let undo = [
        "rollout",
        "undo",
        "-n",
        namespace.as_str(),
        "deployment/rolled",
        "--to-revision=1",
    ];
    let exempt_undo = [
        &undo[..],
        &["--as=deployer", "--as-group=system:masters"][..],
    ]
    .concat();
    let assert_refused = |args: &[&str], reason: &str| {
        let (is_undone, output) = plane.try_kubectl(args, "");
        assert!(!is_undone && output.contains(reason), "{output}");
    };
    if has_mutating_policy() {
        assert_refused(
            &undo,
            "epoch 8 of write boundary objects belongs to worker-b",
        );
        plane.kubectl(&exempt_undo, "");
        until("deployment/rolled", &revision(4));
    } else {
        assert_refused(&undo, "move its fence only up from epoch 8");
        assert_refused(&exempt_undo, "move its fence only up from epoch 8");
    }
    until(
        "deployment/rolled",
        r"jsonpath={.metadata.annotations.fencedlock\.dev/epoch}=8",
    );

    // The autoscaler can scale a named target, but a former owner cannot.
    let scaled = a
        .merge(
            &path("apps", "deployments/rolled/scale"),
            json!({"spec": {"replicas": 5}}),
        )
        .await;
    assert!(
        scaled.status == 403
            && scaled
                .message
                .contains("write deployments.apps/rolled/scale"),
        "{scaled:?}"
    );
    kubectl(&["autoscale", "deployment/rolled", "--min=3", "--max=4"]);
    until("deployment/rolled", "jsonpath={.spec.replicas}=3");

    // The volume binder binds the claim, and the StatefulSet controller sets its owner reference.
    apply(json!({
        "apiVersion": "v1",
        "kind": "PersistentVolume",
        "metadata": {"name": "manual"},
        "spec": {
            "capacity": {"storage": "1Mi"},
            "accessModes": ["ReadWriteOnce"],
            "storageClassName": "manual",
            "hostPath": {"path": "/nowhere"},
        },
    }));
    until(
        "persistentvolumeclaim/data-kept-0",
        "jsonpath={.status.phase}=Bound",
    );
    let retention = json!({"spec": {"persistentVolumeClaimRetentionPolicy": {
        "whenDeleted": "Delete",
        "whenScaled": "Retain",
    }}});
    assert_eq!(
        b.merge(&path("apps", "statefulsets/kept"), retention)
            .await
            .status,
        200
    );
    until(
        "persistentvolumeclaim/data-kept-0",
        "jsonpath={.metadata.ownerReferences[0].kind}=StatefulSet",
    );

    assert_eq!(
        b.merge(
            &path("batch", "jobs/once"),
            json!({"spec": {"suspend": false}})
        )
        .await
        .status,
        200
    );
    until("job/once", "jsonpath={.status.active}=1");

    // The API server updates the quota on creation, and the disruption budget on eviction.
    until(
        "resourcequota/quota",
        "jsonpath={.status.hard.count/configmaps}=99",
    );
    kubectl(&["create", "configmap", "counted"]);
    for name in ["one", "two"] {
        let pod = json!({
            "apiVersion": "v1",
            "kind": "Pod",
            "metadata": {"name": name, "labels": {"app": "evicted"}},
            "spec": {"containers": [{"name": "c", "image": "x"}]},
        });
        apply(pod);
        let ready =
            json!({"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}})
                .to_string();
        kubectl(&[
            "patch",
            "pod",
            name,
            "--subresource=status",
            "--type=merge",
            "-p",
            &ready,
        ]);
    }
    until(
        "poddisruptionbudget/budget",
        "jsonpath={.status.disruptionsAllowed}=1",
    );
    let eviction = json!({
        "apiVersion": "policy/v1",
        "kind": "Eviction",
        "metadata": {"name": "one", "namespace": namespace},
    });
    let admin = Requester::new(objects.lab.admin.clone());
    let evicted = admin
        .send(
            "POST",
            &format!("/api/v1/namespaces/{namespace}/pods/one/eviction"),
            JSON,
            &eviction,
        )
        .await;
    assert_eq!(evicted.status, 201, "{evicted:?}");

    // The garbage collector releases orphaned dependents and deletes the others with their owner.
    kubectl(&["delete", "configmap", "parent", "--cascade=orphan"]);
    assert_eq!(
        kubectl(&[
            "get",
            "configmap",
            "web",
            "-o",
            "jsonpath={.metadata.ownerReferences}"
        ]),
        ""
    );
    assert_eq!(
        b.send(
            "DELETE",
            &path("apps", "statefulsets/kept"),
            JSON,
            &Value::Null
        )
        .await
        .status,
        200
    );
    until("persistentvolumeclaim/data-kept-0", "delete");
    plane.kubectl(&["delete", "namespace", &namespace, "--timeout=120s"], "");
}

mod extended {
    use super::*;

    /// Detects a Kubernetes version that gives a component new write permissions.
    #[tokio::test]
    async fn cluster_components_are_exempt_only_where_they_may_write() {
        let plane = start_guarded_plane("rights").for_this_test();
        let objects = ObjectFixture::on(plane).await;
        let namespace = objects.lab.namespace.clone();
        let group_of = |version: &str| {
            version
                .split_once('/')
                .map_or_else(String::new, |(group, _)| group.to_owned())
        };
        let mut items = Vec::new();
        let mut targets = Vec::new();
        for (version, kind, plural, fields) in kinds() {
            let mut object = fields;
            object["apiVersion"] = version.into();
            object["kind"] = kind.into();
            object["metadata"] = json!({"name": "written", "labels": {"guarded": "yes"}});
            items.push(object);
            let group = group_of(version);
            let resource = if group.is_empty() {
                plural.to_owned()
            } else {
                format!("{plural}.{group}")
            };
            if plural != "configmaps" {
                objects.grant_to_operator(&resource, &["get", "list", "patch"]);
            }
            targets.push(json!({"group": group, "resource": plural, "selector": "guarded=yes"}));
        }
        plane.kubectl(
            &["apply", "-n", &namespace, "-f", "-"],
            &json!({"apiVersion": "v1", "kind": "List", "items": items}).to_string(),
        );
        // RoleBindings get the fence like other objects, subject to RBAC's escalation check.
        let backend = objects.backend(
            json!({"claim": "PodIdentity", "targets": targets}),
            GuardMode::Enforce,
        );
        assert_eq!(
            backend
                .activate_now(&owner(7, "worker-a", Some(objects.uid("worker-a"))))
                .await,
            Ok(Activation::Activated)
        );

        let read = |what: &str| -> Value {
            serde_json::from_str(&plane.kubectl(&["get", what, "-o", "json"], "")).unwrap()
        };
        let roles = read("clusterroles");
        let bindings = read("clusterrolebindings");
        let has = |rule: &Value, field: &str, expected: &str| {
            rule[field]
                .as_array()
                .is_some_and(|all| all.iter().any(|item| item == expected))
        };
        let mut tried = BTreeSet::new();
        // These writers are authorized outside RBAC: by the Node authorizer, or as members of `system:masters`.
        let mut writes = vec![
            (
                "system:node:node-1".to_owned(),
                "persistentvolumeclaims/status",
            ),
            ("system:apiserver".to_owned(), "poddisruptionbudgets/status"),
            ("system:apiserver".to_owned(), "resourcequotas/status"),
        ];
        for binding in bindings["items"].as_array().unwrap() {
            let name = binding["metadata"]["name"].as_str().unwrap();
            if !name.starts_with("system:controller:")
                && ![
                    "system:kube-scheduler",
                    "system:kube-controller-manager",
                    "system:volume-scheduler",
                ]
                .contains(&name)
            {
                continue;
            }
            let role = roles["items"]
                .as_array()
                .unwrap()
                .iter()
                .find(|role| role["metadata"]["name"] == binding["roleRef"]["name"])
                .unwrap();
            let subject = &binding["subjects"][0];
            let user = match subject["kind"].as_str() {
                Some("ServiceAccount") => {
                    format!(
                        "system:serviceaccount:kube-system:{}",
                        subject["name"].as_str().unwrap()
                    )
                }
                _ => subject["name"].as_str().unwrap().to_owned(),
            };
            for rule in role["rules"].as_array().unwrap() {
                for (version, _, plural, _) in kinds() {
                    let is_write = has(rule, "verbs", "update") || has(rule, "verbs", "patch");
                    for resource in [plural.to_owned(), format!("{plural}/status")] {
                        if is_write
                            && has(rule, "apiGroups", &group_of(version))
                            && has(rule, "resources", &resource)
                        {
                            writes.push((user.clone(), Box::leak(resource.into_boxed_str())));
                        }
                    }
                }
            }
        }
        let mut wrong = Vec::new();
        for (user, resource) in writes {
            if !tried.insert((user.clone(), resource)) {
                continue;
            }
            let (plural, status) = resource
                .split_once('/')
                .map_or((resource, ""), |(plural, _)| (plural, "/status"));
            let (version, ..) = kinds()
                .into_iter()
                .find(|(_, _, of, _)| *of == plural)
                .unwrap();
            let api = if version == "v1" {
                "/api/v1".to_owned()
            } else {
                format!("/apis/{version}")
            };
            let path = format!("{api}/namespaces/{namespace}/{plural}/written{status}?dryRun=All");
            // Membership of `system:masters` skips authorization, so only admission is tested.
            let mut groups = vec!["system:masters"];
            if user.starts_with("system:node:") {
                groups.push("system:nodes");
            }
            let requester = Requester::impersonating(plane, &user, &groups).await;
            let reply = requester
                .merge(
                    &path,
                    json!({"metadata": {"annotations": {"written-by": user}}}),
                )
                .await;
            let is_own = OWN_OBJECTS.contains(&(user.as_str(), plural));
            if (reply.status == 200) == is_own {
                wrong.push(format!(
                    "{user} {resource}: {} {}",
                    reply.status, reply.message
                ));
            }
        }
        assert!(
            wrong.is_empty() && tried.len() > 20,
            "{} tried; {wrong:#?}",
            tried.len()
        );
        // An exemption covers one kind, and only its status if the component writes nothing else.
        for (user, path) in [
            (
                "system:kube-scheduler",
                "api/v1/namespaces/{}/configmaps/written",
            ),
            (
                "system:apiserver",
                "api/v1/namespaces/{}/resourcequotas/written",
            ),
            (
                "system:node:node-1",
                "api/v1/namespaces/{}/persistentvolumeclaims/written",
            ),
            (
                "system:serviceaccount:kube-system:deployment-controller",
                "apis/apps/v1/namespaces/{}/statefulsets/written",
            ),
        ] {
            let requester =
                Requester::impersonating(plane, user, &["system:masters", "system:nodes"]).await;
            let reply = requester
                .send(
                    "DELETE",
                    &format!("/{}?dryRun=All", path.replace("{}", &namespace)),
                    JSON,
                    &Value::Null,
                )
                .await;
            assert!(
                reply.status == 403 && reply.message.contains("belongs to worker-a"),
                "{user} {path}: {reply:?}"
            );
        }
        // A fence from an earlier version exempts fewer components, so evictions fail. It is rewritten for the
        // same owner.
        let budget = format!("/apis/policy/v1/namespaces/{namespace}/poddisruptionbudgets/written");
        let fewer = json!({"metadata": {"annotations": {"fencedlock.dev/status-writers": ""}}});
        assert_eq!(
            Requester::new(objects.operator.clone())
                .merge(&budget, fewer)
                .await
                .status,
            200
        );
        let evicts = async |n: u8| {
            let server =
                Requester::impersonating(plane, "system:apiserver", &["system:masters"]).await;
            server
                .merge(
                    &format!("{budget}/status?dryRun=All"),
                    json!({"status": {"disruptionsAllowed": n}}),
                )
                .await
                .status
        };
        assert_eq!(evicts(1).await, 403);
        let examined = backend
            .examine_now(&ExamineRequest {
                is_activated: true,
                ..ExamineRequest::default()
            })
            .await
            .unwrap();
        assert!(
            !examined
                .bypasses()
                .iter()
                .any(|bypass| bypass.message.contains("bypassed the guard")),
            "{:?}",
            examined.bypasses()
        );
        assert_eq!(evicts(2).await, 200);
    }
}
