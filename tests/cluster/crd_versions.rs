//! The operator waits while a CRD is older than itself, and works under a newer one.

use std::sync::Arc;

use fencedlock_core::api::{Verdict, crd};
use fencedlock_lab::{Lab, RunningOperator, lease::acquired_at, plane::ControlPlane};
use fencedlock_memory::MemoryBackends;
use fencedlock_operator::{Scope, check};
use fencedlock_testkit::eventually;
use serde_json::{Value, json};

use crate::{election, postgres::critical_lock, revoke::memory_boundary, serving};

const OUTDATED: &str = "the CustomResourceDefinition writeboundaries.fencedlock.dev is older than this operator: it lacks \
                        .status.replication. Upgrade the chart that installs it, or run: fencedlock crds | kubectl apply \
                        --server-side -f -";

/// Applies the CRD of boundaries, after `change` has received the schemas of its top-level fields.
fn apply_crd(lab: &Lab, change: impl Fn(&mut Value)) {
    let mut crds = crd::all().unwrap().into_iter();
    let mut crd = json!(crds.find(|crd| crd.spec.names.kind == "WriteBoundary"));
    change(&mut crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]);

    let apply = ["apply", "--server-side", "--force-conflicts", "-f", "-"];
    lab.plane.kubectl(&apply, &crd.to_string());
}

fn older(fields: &mut Value) {
    let status = fields["status"]["properties"].as_object_mut().unwrap();
    status.remove("replication").unwrap();
}

/// Adds a field, and rewords the rules.
fn newer(fields: &mut Value) {
    fields["status"]["properties"]["later"] = json!({"type": "string"});

    let rules = fields["spec"]["x-kubernetes-validations"].as_array_mut();
    for rule in rules.unwrap() {
        rule["rule"] = json!(format!("({})", rule["rule"].as_str().unwrap()));
    }
}

/// Waits until `operator --check` reports exactly these problems, with the permissions for one namespace.
async fn until_checked(lab: &Lab, expected: &[&str]) {
    let client = lab.operator_client().await;
    let scope = Scope::Namespaces(vec![lab.namespace.clone()]);

    eventually("the check's result", async || {
        let found = check(&client, &scope, None).await.unwrap();
        if found == expected {
            Ok(())
        } else {
            Err(found)
        }
    })
    .await;
}

/// Waits until the operator has listed everything, and only the CRD keeps it from leading.
async fn until_waiting(operator: &RunningOperator) {
    let is_outdated = |code, text: &str| code == 503 && text.trim_end() == OUTDATED;
    serving::until(operator, "/readyz", is_outdated).await;
    serving::until(operator, "/metrics", |_, text| {
        text.contains("fencedlock_leader 0")
    })
    .await;

    assert_eq!(serving::get(operator, "/livez").await.0, 200);
}

async fn until_enforced(lab: &Lab, epoch: u64, holder: &str) {
    lab.until_active("a", epoch, holder).await;
    lab.until("a", "Enforced", |status| {
        status.verdict == Some(Verdict::Enforced)
    })
    .await;
}

mod extended {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn an_operator_waits_under_an_older_crd_and_works_under_a_newer_one() {
        let plane = ControlPlane::start("crd-versions").for_this_test();
        plane.install_crds();
        let lab = Lab::on(plane).await;
        apply_crd(&lab, older);
        until_checked(&lab, &[OUTDATED]).await;

        lab.declare_boundary("db", memory_boundary("db")).await;
        lab.declare_spec("a", critical_lock()).await;
        let lease = lab.lease("a");
        lease.put(Some("x"), Some(0), acquired_at(0)).await;
        let backends = Arc::new(MemoryBackends::default());
        let settings = election::settings(&lab, "one");
        let elected =
            lab.operator_with_settings(lab.operator_client().await, settings, backends.clone());

        // It writes no status, and leaves the election to the pods of the former version.
        until_waiting(&elected).await;
        assert_eq!(elected.reconciles_of(&lab, "a"), 0);
        let lock = lab.locks().get("a").await.unwrap().status;
        let boundary = lab.boundaries().get("db").await.unwrap().status;
        assert_eq!(lock.and_then(|status| status.observed_generation), None);
        assert_eq!(boundary.and_then(|status| status.observed_generation), None);
        let leases = lab.lease("fencedlock-operator").api;
        assert_eq!(leases.get_opt("fencedlock-operator").await.unwrap(), None);

        apply_crd(&lab, |_| ());
        until_enforced(&lab, 1, "x").await;
        serving::until(&elected, "/readyz", |code, _| code == 200).await;

        // A rollback of the chart replaces the CRD under the leader, which then releases its Lease.
        apply_crd(&lab, older);
        until_waiting(&elected).await;
        eventually("the release of the election's Lease", async || {
            let spec = leases.get("fencedlock-operator").await.unwrap().spec;
            spec.unwrap().holder_identity.unwrap_or_default().is_empty()
        })
        .await;
        elected.stop().await;

        // An operator without an election waits too.
        lease.put(Some("y"), Some(1), acquired_at(1)).await;
        let alone = lab.operator_with(&[&lab.namespace], backends).await;
        until_waiting(&alone).await;
        assert_eq!(alone.reconciles_of(&lab, "a"), 0);

        apply_crd(&lab, newer);
        until_enforced(&lab, 2, "y").await;
        serving::until(&alone, "/readyz", |code, _| code == 200).await;
        until_checked(&lab, &[]).await;
    }
}
