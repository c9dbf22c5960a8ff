//! Bad input: the affected lock reports the field, object and next step. Other locks are unaffected.

use fencedlock_core::api::{FencedLock, conditions::lock as on};
use fencedlock_lab::{Lab, condition, lease::acquired_at, plane::ControlPlane};
use fencedlock_testkit::{TIMEOUT, eventually};
use kube::{
    Api, ResourceExt,
    api::{DynamicObject, ListParams, Patch, PatchParams, PostParams},
    core::ApiResource,
};
use serde_json::{Value, json};

/// The operator survives any Lease content and reports the problem.
#[tokio::test]
async fn invalid_holders_are_reported_and_isolated() {
    let lab = Lab::new().await;
    let operator = lab.operator().await;
    for (name, holder, expected) in [
        ("long", "x".repeat(200_000), "200000 bytes"),
        ("newline", "a\nb".into(), "U+000A"),
        ("escape", "a\u{1b}[31m".into(), "U+001B"),
    ] {
        lab.declare(name, "CorrectnessCritical").await;
        lab.lease(name)
            .put(Some(&holder), Some(0), acquired_at(0))
            .await;
        let unusable = lab
            .until_condition(name, on::EPOCH_ACTIVE, "False", "HolderUnusable")
            .await;
        assert!(
            unusable.message.contains(expected) && unusable.message.len() < 1_000,
            "{}",
            unusable.message
        );
        let size = serde_json::to_string(&lab.locks().get(name).await.unwrap().status)
            .unwrap()
            .len();
        assert!(
            size < 8 * 1024,
            "a status has at most 8 KiB, this one has {size}"
        );
    }
    // Unusual but valid identities are preserved byte for byte.
    for (n, holder) in [
        "a/b#c_ü💥",
        "'; DROP TABLE x; --",
        "\"quoted\"",
        " leading and trailing ",
        &"ü".repeat(256),
    ]
    .iter()
    .enumerate()
    {
        let name = format!("odd-{n}");
        lab.declare(&name, "CorrectnessCritical").await;
        lab.lease(&name)
            .put(Some(holder), Some(0), acquired_at(0))
            .await;
        let lock = lab.until_active(&name, 1, holder).await;
        assert_eq!(condition(&lock, on::OWNER_UNIQUE).status, "Unknown");
    }
    // An empty or absent spec means no owner.
    for (name, spec) in [("empty", Some(Default::default())), ("none", None)] {
        lab.declare(name, "CorrectnessCritical").await;
        lab.lease(name).put_spec(spec).await;
        lab.until_condition(name, on::EPOCH_ACTIVE, "False", "Released")
            .await;
    }
    // A takeover is detected even without timestamps.
    lab.declare("timeless", "CorrectnessCritical").await;
    lab.lease("timeless").put(Some("a"), None, None).await;
    lab.until_active("timeless", 1, "a").await;
    lab.lease("timeless").put(Some("b"), None, None).await;
    lab.until_active("timeless", 2, "b").await;
    // The lock recovers as soon as it has a valid holder.
    lab.lease("long")
        .put(Some("short"), Some(1), acquired_at(1))
        .await;
    lab.until_active("long", 1, "short").await;
    operator.stop().await;
}

/// Installs a CRD with weakened validation, like an old or edited one. `change` receives the object's schema.
fn install_loose_crd(plane: &ControlPlane, plural: &str, change: impl Fn(&mut Value)) {
    let crd = fencedlock_core::api::crd::all()
        .unwrap()
        .into_iter()
        .find(|crd| crd.spec.names.plural == plural)
        .unwrap();
    let mut crd = serde_json::to_value(crd).unwrap();
    crd["apiVersion"] = json!("apiextensions.k8s.io/v1");
    crd["kind"] = json!("CustomResourceDefinition");
    change(&mut crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]);
    crd["spec"]["versions"][0]
        .as_object_mut()
        .unwrap()
        .remove("selectableFields");
    plane.kubectl(
        &["apply", "--server-side", "--force-conflicts", "-f", "-"],
        &crd.to_string(),
    );
    plane.kubectl(
        &[
            "wait",
            "--for=condition=Established",
            "--timeout=30s",
            &format!("crd/{plural}.fencedlock.dev"),
        ],
        "",
    );
}

/// The audit's table gives each of the `count` invalid locks the REASON that kubectl shows.
fn assert_audit_has_kubectls_reasons(lab: &Lab, count: usize) {
    let audit = lab.fencedlock(&["audit", "--cluster", "--fail-on", "never"]);
    let cells = "jsonpath={range .items[?(@.status.verdict=='Invalid')]}{.metadata.name} \
                 {.status.problems[0].reason}{'\\n'}{end}";
    let reasons = lab
        .plane
        .kubectl(&["get", "fl", "-n", &lab.namespace, "-o", cells], "");
    assert_eq!(reasons.lines().count(), count, "{reasons}");
    assert!(
        reasons.contains(" Malformed") && reasons.contains(" FieldInvalid"),
        "{reasons}"
    );

    for (name, reason) in reasons.lines().map(|line| line.split_once(' ').unwrap()) {
        let has = |row: &str, cell| row.split_whitespace().any(|word| word == cell);
        assert!(
            audit.lines().any(|row| has(row, name) && has(row, reason)),
            "{name} {reason} is missing in\n{audit}"
        );
    }
}

mod extended {
    use super::*;

    /// Stores malformed locks beside 20 valid ones, using a CRD without validation. A missing `class`, which an
    /// outdated CRD would prune, never means efficiency-only.
    #[tokio::test]
    async fn malformed_locks_are_reported_and_isolated() {
        let plane = ControlPlane::start("loose").for_this_test();
        plane.install_crds();
        for plural in ["fencedlocks", "writeboundaries"] {
            install_loose_crd(plane, plural, |schema| {
                schema
                    .as_object_mut()
                    .unwrap()
                    .remove("x-kubernetes-validations");
                schema["properties"]["spec"] =
                    json!({"type": "object", "x-kubernetes-preserve-unknown-fields": true});
            });
        }
        let lab = Lab::on(plane).await;
        let kind = ApiResource::erase::<FencedLock>(&());
        let raw = Api::<DynamicObject>::namespaced_with(lab.admin.clone(), &lab.namespace, &kind);
        let lease = json!({"lease": {"name": "x"}});
        let bad = [
            ("no-spec-fields", json!({}), "spec.class: is required"),
            (
                "no-class",
                json!({"coordinator": lease}),
                "spec.class: is required",
            ),
            (
                "unknown-class",
                json!({"class": "Important", "coordinator": lease}),
                "spec.class: is \"Important\"",
            ),
            (
                "null-lease",
                json!({"class": "CorrectnessCritical", "coordinator": {"lease": null}}),
                "exactly one of lease and external",
            ),
            (
                "two-coordinators",
                json!({
                    "class": "CorrectnessCritical",
                    "coordinator": {"lease": {"name": "x"}, "external": {"system": "s", "token": "None"}},
                }),
                "exactly one of lease and external",
            ),
            (
                "number",
                json!({"class": 5, "coordinator": lease}),
                "spec.class: must be of type string",
            ),
            (
                "list",
                json!({"class": "CorrectnessCritical", "coordinator": []}),
                "spec.coordinator",
            ),
            (
                "floor",
                json!({
                    "class": "CorrectnessCritical",
                    "coordinator": {"lease": {"name": "y"}},
                    "epochFloor": "many",
                }),
                "spec.epochFloor: must be of type integer",
            ),
        ];
        let operator = lab.operator().await;
        for (name, spec, _) in &bad {
            let object = json!({
                "apiVersion": "fencedlock.dev/v1alpha1",
                "kind": "FencedLock",
                "metadata": {"name": name},
                "spec": spec,
            });
            raw.create(
                &PostParams::default(),
                &serde_json::from_value(object).unwrap(),
            )
            .await
            .unwrap();
        }
        for n in 0..20 {
            let name = format!("good-{n}");
            lab.declare(&name, "CorrectnessCritical").await;
            lab.lease(&name)
                .put(Some("h"), Some(0), acquired_at(0))
                .await;
        }
        for n in 0..20 {
            lab.until_active(&format!("good-{n}"), 1, "h").await;
        }
        for (name, _, expected) in &bad {
            let invalid = |object: Option<&DynamicObject>| {
                object.is_some_and(|o| o.data["status"]["verdict"] == "Invalid")
            };
            let found = tokio::time::timeout(
                TIMEOUT,
                kube::runtime::wait::await_condition(raw.clone(), name, invalid),
            )
            .await;
            let object = found
                .unwrap_or_else(|_| panic!("{name} is not reported as Invalid"))
                .unwrap()
                .unwrap();
            let compliant = object.data["status"]["conditions"]
                .as_array()
                .unwrap()
                .iter()
                .find(|c| c["type"] == "Compliant")
                .cloned()
                .unwrap();
            let message = compliant["message"].as_str().unwrap();
            assert!(message.contains(expected), "{name}: {message}");
            assert_eq!(compliant["status"], "False", "{name}");
        }
        assert_audit_has_kubectls_reasons(&lab, bad.len());
        for n in 0..20 {
            lab.lease(&format!("good-{n}"))
                .put(Some("i"), Some(1), acquired_at(1))
                .await;
            lab.until_active(&format!("good-{n}"), 2, "i").await;
        }
        // A malformed boundary counts for the lock that it references, listed or not, because it might enforce.
        let accepted = json!({
            "lockRef": {"name": "charged"},
            "type": "External",
            "external": {"receiver": "r"},
            "riskAcceptance": {
                "covers": ["CannotEnforce"],
                "acceptedBy": "a",
                "reason": "r",
                "compensation": "c",
                "expires": "2100-01-01T00:00:00Z",
            },
        });
        lab.declare_boundary("accepted", accepted).await;
        let charged = json!({
            "class": "CorrectnessCritical",
            "purpose": "p",
            "coordinator": {"lease": {"name": "charged"}},
            "writeBoundaries": ["accepted"],
        });
        lab.declare_spec("charged", charged).await;
        lab.lease("charged")
            .put(Some("h"), Some(0), acquired_at(0))
            .await;
        lab.until_active("charged", 1, "h").await;
        let teapot = json!({
            "apiVersion": "fencedlock.dev/v1alpha1",
            "kind": "WriteBoundary",
            "metadata": {"name": "teapot", "namespace": lab.namespace},
            "spec": {"lockRef": {"name": "charged"}, "type": "Teapot"},
        });
        lab.plane
            .kubectl(&["create", "-f", "-"], &teapot.to_string());
        let invalid = lab
            .until("charged", "the malformed boundary", |s| {
                s.reason.as_deref() == Some("BoundaryInvalid")
            })
            .await;
        assert!(
            condition(&invalid, on::COMPLIANT)
                .message
                .contains("\"teapot\""),
            "{}",
            condition(&invalid, on::COMPLIANT).message
        );
        assert_eq!(
            condition(&invalid, on::EPOCH_ACTIVE).status,
            "True",
            "an active grant stays active"
        );
        lab.lease("charged")
            .put(Some("i"), Some(1), acquired_at(1))
            .await;
        let blocked = lab
            .until_condition("charged", on::EPOCH_ACTIVE, "False", "FenceUnreadable")
            .await;
        assert!(
            blocked.message.contains("\"teapot\""),
            "{}",
            blocked.message
        );
        lab.plane.kubectl(
            &["delete", "writeboundary", "teapot", "-n", &lab.namespace],
            "",
        );
        lab.until_active("charged", 2, "i").await;

        // An unchanged error status is not rewritten.
        let versions = || async {
            raw.list(&ListParams::default())
                .await
                .unwrap()
                .items
                .into_iter()
                .map(|o| (o.name_any(), o.resource_version()))
                .collect::<Vec<_>>()
        };
        lab.until_idle(&operator, "no-class").await;
        let before = versions().await;
        lab.lease("good-0").renew().await;
        lab.until_idle(&operator, "no-class").await;
        assert_eq!(versions().await, before);

        // Once fixed, the lock is evaluated normally and gets epochs.
        let fixed = json!({
            "apiVersion": "fencedlock.dev/v1alpha1",
            "kind": "FencedLock",
            "metadata": {"name": "no-class", "namespace": lab.namespace},
            "spec": {
                "class": "CorrectnessCritical",
                "purpose": "p",
                "coordinator": {"lease": {"name": "mended"}},
            },
        });
        lab.plane
            .kubectl(&["replace", "-f", "-"], &fixed.to_string());
        lab.lease("mended")
            .put(Some("m"), Some(0), acquired_at(0))
            .await;
        let mended = lab.until_active("no-class", 1, "m").await;

        // The time of its last verdict does not date the verdict `Invalid`.
        assert!(mended.status.unwrap().verdict_since.is_some());
        let patch = Patch::Merge(json!({"spec": {"class": 5}}));
        raw.patch("no-class", &PatchParams::default(), &patch)
            .await
            .unwrap();
        let status = async || raw.get("no-class").await.unwrap().data["status"].take();
        eventually("the reason Malformed", async || {
            status().await["reason"] == "Malformed"
        })
        .await;
        assert_eq!(status().await.get("verdictSince"), None);
        operator.stop().await;
    }
}
