//! Missing RBAC permissions in one namespace: its lock reports the verb and resource, and other locks are
//! unaffected.

use std::time::Duration;

use fencedlock_core::{
    api::{FencedLock, conditions::lock as on},
    epoch::recorded::GrantState,
};
use fencedlock_lab::{Lab, condition, has_condition, lease::acquired_at};
use fencedlock_operator::{Scope, Settings, check};
use fencedlock_testkit::eventually;
use k8s_openapi::api::coordination::v1::Lease;
use kube::{Api, api::PostParams};
use serde_json::json;

async fn lock_in(lab: &Lab, namespace: &str) {
    let lock = json!({
        "apiVersion": "fencedlock.dev/v1alpha1",
        "kind": "FencedLock",
        "metadata": {"name": "a"},
        "spec": {"class": "CorrectnessCritical", "purpose": "p", "coordinator": {"lease": {"name": "a"}}},
    });
    Api::<FencedLock>::namespaced(lab.admin.clone(), namespace)
        .create(
            &PostParams::default(),
            &serde_json::from_value(lock).unwrap(),
        )
        .await
        .unwrap();
    let lease = json!({
        "metadata": {"name": "a"},
        "spec": {"holderIdentity": "x", "leaseTransitions": 0, "acquireTime": acquired_at(0)},
    });
    Api::<Lease>::namespaced(lab.admin.clone(), namespace)
        .create(
            &PostParams::default(),
            &serde_json::from_value(lease).unwrap(),
        )
        .await
        .unwrap();
}

/// Removes `resource` from the operator's Role, and returns the rules needed to restore it.
fn revoke_access(lab: &Lab, namespace: &str, resource: &str) -> serde_json::Value {
    let role: serde_json::Value = serde_json::from_str(&lab.plane.kubectl(
        &["get", "role", "fencedlock", "-n", namespace, "-o", "json"],
        "",
    ))
    .unwrap();
    let mut rules = role["rules"].as_array().unwrap().clone();
    for rule in &mut rules {
        rule["resources"]
            .as_array_mut()
            .unwrap()
            .retain(|r| r != resource);
    }
    assert_ne!(json!(rules), role["rules"], "{resource} is in no rule");
    rules.retain(|rule| rule["resources"] != json!([]));
    set_rules(lab, namespace, &json!(rules));
    role["rules"].clone()
}

fn set_rules(lab: &Lab, namespace: &str, rules: &serde_json::Value) {
    lab.plane.kubectl(
        &[
            "patch",
            "role",
            "fencedlock",
            "-n",
            namespace,
            "--type=merge",
            "-p",
            &json!({"rules": rules}).to_string(),
        ],
        "",
    );
}

/// Locks report a permission lost at run time, and recover on its return without any change to an object.
#[tokio::test]
async fn locks_recover_when_a_permission_is_restored() {
    let lab = Lab::new().await;
    let settings = Settings {
        scope: Scope::Namespaces(vec![lab.namespace.clone()]),
        // An open watch continues after its permission is revoked.
        watch_timeout: Duration::from_secs(2),
        ..Settings::default()
    };
    let _operator = lab.operator_with_settings(
        lab.operator_client().await,
        settings,
        lab.built_in_backends().await,
    );
    let spec = json!({
        "class": "CorrectnessCritical",
        "purpose": "p",
        "coordinator": {"lease": {"name": "a"}},
        "writeBoundaries": ["mail"],
    });
    lab.declare_spec("a", spec).await;
    lab.declare_boundary(
        "mail",
        json!({"lockRef": {"name": "a"}, "type": "External", "external": {"receiver": "mail"}}),
    )
    .await;
    lab.until("a", "a verdict", |s| {
        s.reason.as_deref() == Some("CannotEnforce")
    })
    .await;
    let rules = revoke_access(&lab, &lab.namespace, "writeboundaries");
    let forbidden = lab
        .until("a", "Forbidden", |s| {
            s.reason.as_deref() == Some("Forbidden")
        })
        .await;
    let message = condition(&forbidden, on::COMPLIANT).message;
    assert!(
        message.contains("writeboundaries.fencedlock.dev")
            && message.contains("grant it that permission"),
        "{message}"
    );
    set_rules(&lab, &lab.namespace, &rules);
    lab.until("a", "its verdict", |s| {
        s.reason.as_deref() == Some("CannotEnforce")
    })
    .await;
}

/// An operator without permissions waits for them, but still stops on request.
#[tokio::test(flavor = "multi_thread")]
async fn operator_without_permissions_still_stops() {
    let lab = Lab::new().await;
    for resource in ["fencedlocks", "leases", "pods"] {
        revoke_access(&lab, &lab.namespace, resource);
    }
    let operator = lab.operator().await;
    lab.declare("a", "CorrectnessCritical").await;
    // Stop the operator only after its first list request was refused.
    eventually("a refused request", async || {
        lab.plane
            .requests_of(&lab.operator_user())
            .iter()
            .any(|e| e["responseStatus"]["code"] == 403)
    })
    .await;
    operator.stop().await;
}

mod extended {
    use super::*;

    #[tokio::test]
    async fn missing_permission_affects_only_its_namespace() {
        let lab = Lab::new().await;
        let names: Vec<_> = (0..6).map(|n| format!("{}-{n}", lab.namespace)).collect();
        for name in &names {
            lab.create_namespace(name).await;
        }
        let namespaces: Vec<_> = names.iter().map(String::as_str).collect();
        lab.install_chart(&namespaces);
        let leases = revoke_access(&lab, &names[1], "leases");
        let pods = revoke_access(&lab, &names[2], "pods");
        for name in &names {
            lock_in(&lab, name).await;
        }
        // `fencedlock operator --check` requires the chart's permissions and names the missing ones.
        let everywhere = Scope::Namespaces(names.iter().take(3).cloned().collect());
        let missing = check(&lab.operator_client().await, &everywhere, None)
            .await
            .unwrap();
        let expected = |namespace: &str, what: &str| {
            ["get", "list", "watch"].map(|verb| {
                format!("the operator may not {verb} {what} in namespace {namespace:?}: grant it that permission")
            })
        };
        assert_eq!(
            missing,
            [
                expected(&names[1], "leases.coordination.k8s.io"),
                expected(&names[2], "pods")
            ]
            .concat()
        );
        revoke_access(&lab, &names[3], "fencedlocks/status");
        let reservations = revoke_access(&lab, &names[4], "configmaps");
        let boundaries = revoke_access(&lab, &names[5], "writeboundaries");
        let _operator = lab
            .operator_with(&namespaces, lab.built_in_backends().await)
            .await;
        lab.until_in(&names[0], "a", "an epoch", |s| s.grant.is_some())
            .await;

        let forbidden = lab
            .until_in(&names[1], "a", "Forbidden", |s| {
                has_condition(s, on::EPOCH_ACTIVE, "Unknown", "Forbidden")
            })
            .await;
        let message = condition(&forbidden, on::EPOCH_ACTIVE).message;
        assert!(
            message.contains("leases.coordination.k8s.io")
                && message.contains(&names[1])
                && message.contains("list"),
            "{message}"
        );
        assert_eq!(
            forbidden.status.as_ref().unwrap().epoch,
            None,
            "the epoch is frozen, not guessed"
        );

        let no_pods = lab
            .until_in(&names[2], "a", "an epoch", |s| s.grant.is_some())
            .await;
        let owner = condition(&no_pods, on::OWNER_UNIQUE);
        assert_eq!(
            (owner.status.as_str(), owner.reason.as_str()),
            ("Unknown", "Forbidden"),
            "{}",
            owner.message
        );

        let silent = Api::<FencedLock>::namespaced(lab.admin.clone(), &names[3])
            .get("a")
            .await
            .unwrap();
        assert_eq!(
            silent.status.unwrap().verdict,
            None,
            "the operator has no permission to write the status"
        );

        // No epoch is issued without a reservation, and the reason is reported.
        let unreserved = lab
            .until_in(&names[4], "a", "Forbidden", |s| {
                has_condition(s, on::EPOCH_ACTIVE, "False", "Forbidden")
            })
            .await;
        let message = condition(&unreserved, on::EPOCH_ACTIVE).message;
        assert!(
            message.contains("configmaps") && message.contains(&names[4]),
            "{message}"
        );
        assert_eq!(unreserved.status.as_ref().unwrap().epoch, None);

        // The grant waits, because a boundary that the operator cannot list might refer to the lock.
        let unlisted = lab
            .until_in(&names[5], "a", "Forbidden", |s| {
                has_condition(s, on::EPOCH_ACTIVE, "False", "Forbidden")
            })
            .await;
        let message = condition(&unlisted, on::EPOCH_ACTIVE).message;
        assert!(
            message.contains("writeboundaries.fencedlock.dev") && message.contains(&names[5]),
            "{message}"
        );
        assert_eq!(
            unlisted.status.unwrap().grant.unwrap().state,
            GrantState::Pending
        );

        // The locks recover automatically when the permissions are restored.
        set_rules(&lab, &names[5], &boundaries);
        let is_active = |s: &fencedlock_core::api::FencedLockStatus| {
            s.grant
                .as_ref()
                .is_some_and(|g| g.state == GrantState::Active)
        };
        lab.until_in(&names[5], "a", "an active grant", is_active)
            .await;
        set_rules(&lab, &names[4], &reservations);
        lab.until_in(&names[4], "a", "an epoch", |s| s.grant.is_some())
            .await;
        set_rules(&lab, &names[1], &leases);
        lab.until_in(&names[1], "a", "an epoch", |s| s.grant.is_some())
            .await;
        set_rules(&lab, &names[2], &pods);
        lab.until_in(&names[2], "a", "the pod lookup", |s| {
            has_condition(s, on::OWNER_UNIQUE, "Unknown", "NotAPod")
        })
        .await;
    }
}
