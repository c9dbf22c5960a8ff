//! The requests that the chart's policies admit and refuse. Each test ends by switching its defect on.

use std::time::Duration;

use fencedlock_lab::{
    requests::{JSON, MERGE, Reply, Requester},
    service_account::{ACCOUNT, Fixture, Replica, activate, is_refused},
};
use fencedlock_testkit::{
    eventually,
    tools::{CHART, helm},
};
use serde_json::{Value, json};

const RBAC: &str = "/apis/rbac.authorization.k8s.io/v1";

/// A method, a path and a body.
type ApiRequest = (&'static str, String, Value);

async fn dry_run(sender: &Requester, (method, path, body): &ApiRequest) -> Reply {
    let query = if path.ends_with("/exec") {
        "command=true&stdout=true"
    } else {
        "dryRun=All"
    };
    sender
        .send(
            method,
            &format!("{path}?{query}"),
            if *method == "PATCH" { MERGE } else { JSON },
            body,
        )
        .await
}

/// Whether a request got past admission. An exec then fails, because the pod has no node.
fn is_admitted(reply: &Reply) -> bool {
    reply.status < 300 || reply.message.contains("does not have a host assigned")
}

async fn until_passes(replica: &Replica, request: &ApiRequest) {
    eventually("the request to pass", async || {
        let reply = dry_run(&replica.requester(), request).await;
        if is_admitted(&reply) {
            Ok(())
        } else {
            Err(reply)
        }
    })
    .await;
}

fn named(name: &str) -> Value {
    json!({"metadata": {"name": name}})
}

fn every_kind_of_write(fixture: &Fixture) -> [ApiRequest; 19] {
    let namespace = &fixture.lab.namespace;
    let base = format!("/api/v1/namespaces/{namespace}");
    let pod = format!("{base}/pods/owner");
    let label = json!({"metadata": {"labels": {"changed": "true"}}});
    let eviction =
        json!({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "owner"}});
    let scale = format!("/apis/apps/v1/namespaces/{namespace}/deployments/web/scale");
    let crd = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/fencedlocks.fencedlock.dev";
    [
        ("POST", format!("{pod}/eviction"), eviction),
        ("GET", format!("{pod}/exec"), Value::Null),
        ("POST", format!("{pod}/exec"), Value::Null),
        (
            "POST",
            format!("{pod}/binding"),
            json!({"metadata": {"name": "owner"}, "target": {"name": "node"}}),
        ),
        ("PATCH", format!("{pod}/status"), label.clone()),
        ("DELETE", pod, Value::Null),
        (
            "POST",
            format!("{base}/configmaps"),
            json!({"metadata": {"generateName": "new-"}}),
        ),
        ("PUT", format!("{base}/configmaps/web"), named("web")),
        ("DELETE", format!("{base}/configmaps/web"), Value::Null),
        ("DELETE", format!("{base}/configmaps"), Value::Null),
        ("POST", format!("{base}/secrets"), named("new")),
        (
            "POST",
            format!("{base}/serviceaccounts/{ACCOUNT}/token"),
            json!({"spec": {}}),
        ),
        ("PATCH", scale, json!({"spec": {"replicas": 2}})),
        (
            "PATCH",
            format!("/apis/fencedlock.dev/v1alpha1/namespaces/{namespace}/fencedlocks/leader"),
            label.clone(),
        ),
        (
            "PATCH",
            format!(
                "{RBAC}/namespaces/{namespace}/roles/{}",
                fixture.role_name()
            ),
            label.clone(),
        ),
        ("PATCH", crd.to_owned(), label),
        ("POST", "/api/v1/nodes".to_owned(), named("new")),
        (
            "POST",
            "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations".to_owned(),
            named("new"),
        ),
        ("DELETE", base, Value::Null),
    ]
}

#[tokio::test]
async fn a_former_owner_is_refused_every_kind_of_write_even_as_cluster_admin() {
    let fixture = Fixture::privileged().await;
    let namespace = &fixture.lab.namespace;
    for command in [
        &format!(
            "clusterrolebinding {namespace} --clusterrole=cluster-admin --serviceaccount={namespace}:{ACCOUNT}"
        ),
        "configmap web",
        "deployment web --image=web",
    ] {
        let args: Vec<_> = ["create", "-n", namespace]
            .into_iter()
            .chain(command.split(' '))
            .collect();
        fixture.lab.plane.kubectl(&args, "");
    }
    let (former, owner) = fixture.after_takeover(json!({})).await;
    let unbound = Requester::account(
        fixture.lab.plane,
        &fixture.lab.admin,
        namespace,
        ACCOUNT,
        None,
    )
    .await;
    let requests = every_kind_of_write(&fixture);
    for request in &requests {
        for sender in [&former.requester(), &unbound] {
            let reply = dry_run(sender, request).await;
            assert!(is_refused(&reply), "{request:?}: {reply:?}");
        }
        for sender in [owner.requester(), Requester::new(fixture.lab.admin.clone())] {
            let reply = dry_run(&sender, request).await;
            assert!(is_admitted(&reply), "{request:?}: {reply:?}");
        }
    }
    let event = json!({"metadata": {"name": "new"}, "involvedObject": {"namespace": namespace}});
    let access = json!({"spec": {"user": "someone", "resourceAttributes": {"verb": "get"}}});
    for (path, body) in [
        (
            format!("/apis/coordination.k8s.io/v1/namespaces/{namespace}/leases"),
            named("new"),
        ),
        (format!("/api/v1/namespaces/{namespace}/events"), event),
        (
            "/apis/authentication.k8s.io/v1/tokenreviews".to_owned(),
            json!({"spec": {"token": former.token}}),
        ),
        (
            "/apis/authorization.k8s.io/v1/subjectaccessreviews".to_owned(),
            access,
        ),
    ] {
        assert_eq!(
            former
                .requester()
                .send("POST", &path, JSON, &body)
                .await
                .status,
            201,
            "{path}"
        );
    }

    // Each defect admits a request that the previous one still refuses.
    let [eviction, exec, .., deletion] = &requests;
    for (pattern, defect, request) in [
        (
            r#"operations: \["\*"\]"#,
            "operations: [CREATE, UPDATE, DELETE]",
            exec,
        ),
        (r"\*/\*", "*", eviction),
        (
            r"authorizer\.serviceAccount\('[^']*', 'fencedlock-writer\.'.*?\.group",
            "authorizer.group",
            deletion,
        ),
    ] {
        assert!(
            is_refused(&dry_run(&former.requester(), request).await),
            "{defect}"
        );
        fixture.install_defect(pattern, defect);
        until_passes(&former, request).await;
    }
}

#[tokio::test]
async fn an_exception_covers_only_its_objects() {
    let fixture = Fixture::new().await;
    let exceptions = json!([
        {"resource": "configmaps", "namespace": fixture.lab.namespace, "names": ["cert"], "reason": "a test"},
        {"resource": "configmaps", "namespace": "elsewhere", "reason": "a test"},
        {"resource": "configmaps", "reason": "a test"},
    ]);
    let (former, _) = fixture
        .after_takeover(json!({"exceptions": exceptions}))
        .await;
    for (name, status) in [("cert", 201), ("cert-2", 403), ("other", 403)] {
        let reply = former
            .requester()
            .send("POST", &fixture.config_maps_path(), JSON, &named(name))
            .await;
        assert_eq!(reply.status, status, "{reply:?}");
    }

    // Defect: the exception's name is ignored.
    fixture
        .overwrite_fence(&[
            "mode:Enforce",
            &format!("except:/configmaps:{}:", fixture.lab.namespace),
        ])
        .await;
    fixture.until_admitted(&former).await;
}

#[tokio::test]
async fn mode_observe_warns_only_pods_that_do_not_own_the_lock() {
    let fixture = Fixture::new().await;
    let owner = fixture.pod("owner").await;
    let standby = fixture.pod("standby").await;
    fixture.declare("Observe", json!({})).await;
    activate(&*fixture.backend(Duration::ZERO).await, &owner.owner(1)).await;
    let warning = eventually("a warning", async || {
        fixture.try_write(&standby).await.warnings.pop()
    })
    .await;
    assert!(
        warning.contains(&format!("/configmaps:{}:write-", fixture.lab.namespace)),
        "{warning}"
    );
    assert!(fixture.write(&standby).await);
    assert_eq!(fixture.try_write(&owner).await.warnings, [""; 0]);

    // Enrolment without a fence has no effect.
    fixture
        .roles()
        .delete(&fixture.role_name(), &Default::default())
        .await
        .unwrap();
    eventually("the warnings to end", async || {
        fixture.try_write(&standby).await.warnings.is_empty()
    })
    .await;
    assert!(fixture.write(&standby).await);
}

#[tokio::test]
async fn enrolment_refuses_nothing_in_a_cluster_without_the_bootstrap_signers_role() {
    let fixture = Fixture::new().await;
    let pod = fixture.pod("standby").await;
    let install = || fixture.install_defect("'bootstrap-signer'", "'has-no-role'");

    // Defect: the chart's Role is missing too. The refusal also shows that the policy is in force.
    install();
    fixture
        .roles()
        .delete("fencedlock-writers-loaded", &Default::default())
        .await
        .unwrap();
    eventually("a refusal", async || {
        is_refused(&fixture.try_write(&pod).await)
    })
    .await;
    install();
    fixture.until_admitted(&pod).await;

    // The additional check stays within the cost limits on the longest path through the policy.
    fixture
        .declare("Enforce", json!({"refuse": "FormerOwners"}))
        .await;
    let backend = fixture.backend(Duration::ZERO).await;
    activate(&*backend, &pod.owner(1)).await;
    activate(&*backend, &fixture.pod("owner").await.owner(2)).await;
    eventually("the former owner's refusal", async || {
        !fixture.write(&pod).await
    })
    .await;
    assert!(fixture.write(&fixture.pod("new").await).await);
}

#[tokio::test]
async fn the_operator_cannot_stop_an_account_that_is_not_enrolled() {
    let fixture = Fixture::privileged().await;
    let namespace = &fixture.lab.namespace;
    fixture.create_account("bystander");
    let bystander = fixture.pod_of("bystander", "bystander").await;
    let name = format!("fencedlock-writer.{namespace}.bystander");
    let operator = fixture.operator_pod.requester();
    let roles = format!("{RBAC}/namespaces/{namespace}/roles");
    let role = |group: &str, resource: &str, verb: &str| {
        let rule = json!({"apiGroups": [group], "resources": [resource], "verbs": [verb], "resourceNames": ["mode:Enforce"]});
        json!({"metadata": {"name": name}, "rules": [rule]})
    };
    assert_eq!(
        operator
            .send("POST", &roles, JSON, &role("", "secrets", "get"))
            .await
            .status,
        403
    );
    assert_eq!(
        operator
            .send(
                "POST",
                &roles,
                JSON,
                &role("fencedlock.dev", "fences", "fence")
            )
            .await
            .status,
        201
    );
    let bindings = format!("{RBAC}/namespaces/{namespace}/rolebindings");
    let binding = json!({
        "metadata": {"name": name},
        "roleRef": {"kind": "Role", "name": name},
        "subjects": [{"kind": "ServiceAccount", "name": name}],
    });
    assert_eq!(
        operator
            .send("POST", &bindings, JSON, &binding)
            .await
            .status,
        403
    );
    // Even a bound fence does not affect the account. The takeover shows that the policy is in force.
    assert_eq!(
        Requester::new(fixture.lab.admin.clone())
            .send("POST", &bindings, JSON, &binding)
            .await
            .status,
        201
    );
    fixture.after_takeover(json!({})).await;
    assert!(fixture.write(&bystander).await);

    // Defect: the policy matches all accounts of the namespace.
    fixture.install_defect(
        r"\)\s+in \[[^\]]*\]",
        &format!(").startsWith('system:serviceaccount:{namespace}:')"),
    );
    eventually("the defect to stop the account", async || {
        !fixture.write(&bystander).await
    })
    .await;
}

#[test]
fn the_chart_rejects_unsafe_and_malformed_enrolments() {
    let entry = |account: &str| json!({"serviceAccount": account, "lock": "shop/leader"});
    for (entries, setting, expected) in [
        (
            json!([entry("ops/fencedlock")]),
            "replicas=1",
            "operator's own",
        ),
        (
            json!([entry("ops/renamed")]),
            "serviceAccount.name=renamed",
            "operator's own",
        ),
        (
            json!([entry("ops/second")]),
            "guard.operators={system:serviceaccount:ops:second}",
            "operator's own",
        ),
        (
            json!([entry("shop/app"), entry("shop/app")]),
            "replicas=1",
            "listed twice",
        ),
        (
            json!([entry("other/app")]),
            "namespaces={shop}",
            "does not serve",
        ),
        (
            json!([entry("shop/app")]),
            "guard.enabled=false",
            "requires guard.enabled",
        ),
        (json!([entry("shop/app'")]), "replicas=1", "pattern"),
        (json!([entry("app")]), "replicas=1", "pattern"),
    ] {
        let writers = format!("guard.writers={entries}");
        let output = helm(&[
            "template",
            "fencedlock",
            CHART,
            "-n",
            "ops",
            "--set-json",
            &writers,
            "--set",
            setting,
        ]);
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(
            !output.status.success() && error.contains(expected),
            "{writers}: {error}"
        );
    }
}
