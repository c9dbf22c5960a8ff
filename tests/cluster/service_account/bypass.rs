//! The bypass audit on real RBAC. Each finding is paired with the write that it warns of.

use std::time::Duration;

use fencedlock_core::api::LimitName;
use fencedlock_lab::{
    requests::JSON,
    service_account::{ACCOUNT, Fixture, activate, is_refused},
};
use fencedlock_store::{Examination, ExamineRequest, proof::conclude};
use fencedlock_test_servers::{BackendExt, FindingsExt};
use fencedlock_testkit::eventually;
use k8s_openapi::jiff::Timestamp;
use serde_json::{Value, json};

/// Binds a rule to a ServiceAccount in the fixture's namespace, which is also the operator's.
fn grant(fixture: &Fixture, account: &str, rule: Value) {
    let version = "rbac.authorization.k8s.io/v1";
    let metadata = json!({"name": format!("extra-{account}"), "namespace": fixture.lab.namespace});
    let objects = json!({"apiVersion": "v1", "kind": "List", "items": [
        {"apiVersion": version, "kind": "Role", "metadata": metadata, "rules": [rule]},
        {"apiVersion": version, "kind": "RoleBinding", "metadata": metadata,
         "roleRef": {"kind": "Role", "name": metadata["name"]},
         "subjects": [{"kind": "ServiceAccount", "name": account}]},
    ]});
    fixture.lab.plane.kubectl(
        &["create", "--validate=false", "-f", "-"],
        &objects.to_string(),
    );
}

/// Tests with a new backend, which has no cached RBAC. Also returns whether the guard is proven.
async fn examine(fixture: &Fixture) -> (Examination, bool) {
    let backend = fixture.backend(Duration::ZERO).await;
    eventually("a conclusive examination", async || {
        let examination = backend
            .examine_now(&ExamineRequest::default())
            .await
            .map_err(|error| error.to_string())?;
        let (evidence, proof) = conclude(&examination, None, Some(1), Timestamp::now());
        evidence
            .inconclusive()
            .map_or_else(|| Ok((examination, proof.is_some())), Err)
    })
    .await
}

#[tokio::test]
async fn the_permission_to_delete_the_fence_changes_no_verdict() {
    let fixture = Fixture::new().await;
    let (former, _) = fixture.after_takeover(json!({})).await;
    let rule = json!({"apiGroups": ["rbac.authorization.k8s.io"], "resources": ["roles"], "verbs": ["delete"]});
    let role = format!("{}/{}", fixture.roles().resource_url(), fixture.role_name());
    grant(&fixture, ACCOUNT, rule.clone());
    eventually("the guard to refuse the deletion", async || {
        is_refused(
            &former
                .requester()
                .send("DELETE", &role, JSON, &json!({}))
                .await,
        )
    })
    .await;
    let (examination, is_proven) = examine(&fixture).await;
    assert!(
        is_proven && examination.limits().is_empty(),
        "{examination:#?}"
    );

    fixture.create_account("deployer");
    grant(&fixture, "deployer", rule);
    let (examination, is_proven) = examine(&fixture).await;
    assert!(
        is_proven && examination.bypasses().is_empty(),
        "{examination:#?}"
    );

    // The next poll would find the deletion itself.
    let deployer = fixture.pod_of("deployer", "deployer").await.requester();
    eventually("the deletion", async || {
        deployer
            .send("DELETE", &role, JSON, &json!({}))
            .await
            .status
            == 200
    })
    .await;
    fixture.until_admitted(&former).await;
}

#[tokio::test]
async fn a_second_binding_that_extends_the_fence_is_a_violation() {
    let fixture = Fixture::new().await;
    let (former, _) = fixture.after_takeover(json!({})).await;
    assert!(!fixture.write(&former).await);
    // Probes ignore exceptions, so only the audit can find this entry.
    let rule = json!({
        "apiGroups": ["fencedlock.dev"],
        "resources": ["fences"],
        "verbs": ["fence"],
        "resourceNames": [format!("except:/configmaps:{}:", fixture.lab.namespace)],
    });
    grant(&fixture, &fixture.role_name(), rule);
    fixture.until_admitted(&former).await;
    let (examination, is_proven) = examine(&fixture).await;
    let [bypass] = &examination.bypasses()[..] else {
        panic!("{examination:#?}")
    };
    assert!(
        !is_proven && bypass.is_writer_bypass() && bypass.message.contains("RoleBinding \"extra-"),
        "{bypass:?}"
    );
}

#[tokio::test]
async fn a_token_for_the_account_itself_is_refused_and_is_no_limit() {
    let fixture = Fixture::new().await;
    let (_, mut owner) = fixture.after_takeover(json!({})).await;
    let rule = json!({"apiGroups": [""], "resources": ["serviceaccounts/token"], "verbs": ["create"], "resourceNames": [ACCOUNT]});
    grant(&fixture, ACCOUNT, rule);
    let (examination, is_proven) = examine(&fixture).await;
    assert!(
        is_proven && examination.limits().is_empty(),
        "{examination:#?}"
    );

    let path = format!(
        "/api/v1/namespaces/{}/serviceaccounts/{ACCOUNT}/token",
        fixture.lab.namespace
    );
    let requester = owner.requester();
    owner.token = eventually("a token", async || {
        let reply = requester
            .send("POST", &path, JSON, &json!({"spec": {}}))
            .await;
        reply.body["status"]["token"].as_str().map(str::to_owned)
    })
    .await;
    let unbound = owner.at(fixture.lab.plane, fixture.lab.plane.port()).await;
    assert!(!fixture.write(&unbound).await);
}

#[tokio::test]
async fn a_kubeconfig_in_a_pod_of_the_account_is_a_limit() {
    let fixture = Fixture::new().await;
    fixture.after_takeover(json!({})).await;
    fixture.create_account("tenant");

    for (account, expected) in [
        ("tenant", &[][..]),
        (ACCOUNT, &[LimitName::OtherIdentitiesNotFenced]),
    ] {
        let pod = json!({
            "apiVersion": "v1", "kind": "Pod",
            "metadata": {"name": format!("remote-{account}"), "namespace": fixture.lab.namespace},
            "spec": {"serviceAccountName": account,
                     "containers": [{"name": "app", "image": "app", "args": ["--kubeconfig=/etc/remote"]}]},
        });
        fixture
            .lab
            .plane
            .kubectl(&["create", "--validate=false", "-f", "-"], &pod.to_string());

        let (examination, is_proven) = examine(&fixture).await;
        let limits: Vec<_> = examination
            .findings
            .limits()
            .map(|(name, _)| name)
            .collect();
        assert!(is_proven && limits == expected, "{examination:#?}");
    }
}

#[tokio::test]
async fn a_token_for_another_account_outlives_the_grant_and_is_a_limit() {
    let fixture = Fixture::new().await;
    let (_, mut owner) = fixture.after_takeover(json!({})).await;
    fixture.create_account("tenant");
    grant(
        &fixture,
        ACCOUNT,
        json!({"apiGroups": [""], "resources": ["serviceaccounts/token"], "verbs": ["create"]}),
    );
    let (examination, is_proven) = examine(&fixture).await;
    let limits: Vec<_> = examination
        .findings
        .limits()
        .map(|(name, _)| name)
        .collect();
    assert!(
        is_proven && limits == [LimitName::OtherIdentitiesNotFenced],
        "{examination:#?}"
    );

    let path = format!(
        "/api/v1/namespaces/{}/serviceaccounts/tenant/token",
        fixture.lab.namespace
    );
    let requester = owner.requester();
    let request_token = async || {
        requester
            .send("POST", &path, JSON, &json!({"spec": {}}))
            .await
    };
    owner.token = eventually("a token", async || {
        request_token().await.body["status"]["token"]
            .as_str()
            .map(str::to_owned)
    })
    .await;
    activate(
        &*fixture.backend(Duration::ZERO).await,
        &fixture.pod("next").await.owner(3),
    )
    .await;
    assert!(is_refused(&request_token().await));
    let as_tenant = owner.at(fixture.lab.plane, fixture.lab.plane.port()).await;
    fixture.until_admitted(&as_tenant).await;
}
