//! A worker under the CRDs of a later version. The test plays that version's operator.

use fencedlock_core::api::crd;
use fencedlock_lab::{Lab, plane::ControlPlane};
use fencedlock_testkit::eventually;
use serde_json::{Value, json};

use super::{run_to_end, start_worker};

const UNKNOWN: &str = "Future";

/// A value that has every field of the schema and one more, with an unknown value in each enum.
fn with_unknown_values(schema: &Value) -> Value {
    match schema["type"].as_str() {
        _ if schema["enum"].is_array() => json!(UNKNOWN),
        _ if schema["format"] == "date-time" => json!("2026-12-01T00:00:00.000000Z"),
        Some("object") => {
            let properties = schema["properties"].as_object().into_iter().flatten();
            properties
                .map(|(name, field)| (name.as_str(), with_unknown_values(field)))
                .chain([("future", json!(UNKNOWN))])
                .collect()
        }
        Some("array") => json!([with_unknown_values(&schema["items"])]),
        Some("integer") => json!(1),
        Some("boolean") => json!(false),
        _ => json!("a"),
    }
}

/// Installs the CRDs without their schemas. Returns a lock and its boundary, both named `a`, with unknown values.
fn install_later_crds(plane: &ControlPlane) -> (Value, Value) {
    let install = |kind: &str| {
        let mut all = crd::all().unwrap().into_iter();
        let mut crd = json!(all.find(|crd| crd.spec.names.kind == kind));
        let version = &mut crd["spec"]["versions"][0];

        let schema = &mut version["schema"]["openAPIV3Schema"];
        let mut object = with_unknown_values(schema);
        object["apiVersion"] = json!("fencedlock.dev/v1alpha1");
        object["kind"] = json!(kind);
        object["metadata"] = json!({"name": "a"});

        *schema = json!({"type": "object", "x-kubernetes-preserve-unknown-fields": true});
        version["selectableFields"] = Value::Null;
        version["subresources"] = Value::Null;
        plane.kubectl(&["create", "-f", "-"], &crd.to_string());
        object
    };
    (install("FencedLock"), install("WriteBoundary"))
}

/// Creates or changes an object, as soon as its CRD is served.
async fn apply(lab: &Lab, object: &Value) {
    let arguments = ["apply", "--server-side", "-n", &lab.namespace, "-f", "-"];
    eventually("an applied object", async || {
        let (is_applied, output) = lab.plane.try_kubectl(&arguments, &object.to_string());
        is_applied.then_some(()).ok_or(output)
    })
    .await;
}

/// The term in the Lease, as soon as `holder` has acquired it.
async fn term_of(lab: &Lab, holder: &str) -> Value {
    eventually("the acquisition", async || {
        let lease = json!(lab.lease("a").api.get_opt("a").await.unwrap());
        let spec = &lease["spec"];
        (spec["holderIdentity"] == holder).then(|| {
            json!({"leaseUid": lease["metadata"]["uid"], "leaseTransitions": spec["leaseTransitions"],
                "acquireTime": spec["acquireTime"]})
        })
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn unknown_values_neither_stop_a_worker_nor_let_it_work_without_a_grant() {
    let plane = ControlPlane::start("unknown-values").for_this_test();
    let (mut lock, boundary) = install_later_crds(plane);
    let lab = Lab::on(plane).await;
    apply(&lab, &lock).await;
    apply(&lab, &boundary).await;

    // An unknown class is not efficiency-only, and an unknown boundary may enforce.
    let options = ["--allow-no-epoch", "--epoch-wait", "1s"];
    run_to_end(&lab, &options, "exit 7", &[]).assert(122, "WriteBoundary \"a\" enforces the lock");

    // Of two grants for the worker's term, only the second is in a state that it knows.
    let mut worker = start_worker(&lab, "w", &[], "echo $FENCEDLOCK_EPOCH", &[]);
    let term = term_of(&lab, "w").await;
    for (epoch, state) in [(7, UNKNOWN), (8, "Active")] {
        lock["status"]["epoch"] = json!(epoch);
        lock["status"]["grant"] =
            json!({"epoch": epoch, "holder": "w", "state": state, "term": term});
        apply(&lab, &lock).await;
    }

    assert_eq!((worker.line().as_str(), worker.code()), ("8", 0));
}
