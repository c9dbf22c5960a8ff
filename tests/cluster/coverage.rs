//! A lock is `Enforced` only if everything that its worker may write is guarded or declared harmless.

use fencedlock_core::api::{Coverage, LimitName, NameList, Verdict, WriteBoundary};
use fencedlock_lab::{Lab, lease::acquired_at};
use fencedlock_postgres::PostgresStore;
use fencedlock_store::{Store, StoreContext};
use fencedlock_test_servers::postgres::{Db, Server, sqlstate, texts};
use fencedlock_testkit::eventually;
use futures::future::join_all;
use serde_json::{Value, json};

use crate::{
    objects::{ObjectFixture, data},
    postgres::{boundary, critical_lock, enforced, guarded},
};

fn names(list: &Option<NameList>) -> Vec<&str> {
    list.iter()
        .flat_map(|list| &list.names)
        .map(String::as_str)
        .collect()
}

/// Waits until a boundary reports exactly these targets as uncovered.
async fn until_uncovered(lab: &Lab, boundary: &str, targets: &[&str]) -> Coverage {
    let reports = |b: Option<&WriteBoundary>| {
        let coverage = b.and_then(|b| b.status.as_ref()?.coverage.as_ref());
        coverage.is_some_and(|coverage| {
            coverage.not_checked.is_none() && names(&coverage.uncovered) == targets
        })
    };
    lab.until_boundary(boundary, &format!("uncovered: {targets:?}"), reports)
        .await
        .status
        .unwrap()
        .coverage
        .unwrap()
}

async fn until_verdict(lab: &Lab, lock: &str, verdict: Verdict, message: &str) {
    let what = format!("{verdict:?}: {message}");
    lab.until(lock, &what, |s| {
        s.verdict == Some(verdict) && s.conditions.iter().any(|c| c.message.contains(message))
    })
    .await;
}

async fn declare_harmless(lab: &Lab, boundary: &str, pattern: &str) {
    lab.patch_boundary(
        boundary,
        json!({"harmlessWrites": [{"target": pattern, "reason": "only a log"}]}),
    )
    .await;
}

async fn create_writable(db: &Db, table: &str) {
    let Db { owner, writer, .. } = db;
    let sql = format!(
        "create table {table} (n int); alter table {table} owner to {owner}; grant select, \
         insert on {table} to {writer}"
    );
    db.admin.batch_execute(&sql).await.unwrap();
}

fn boundary_on(db: &Db, lock: &str, table: &str) -> Value {
    let mut spec = boundary(db, "Enforce");
    spec["lockRef"]["name"] = lock.into();
    spec["postgres"]["tables"][0]["name"] = table.into();
    spec
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unlisted_table_blocks_enforced_until_it_is_guarded_revoked_or_declared() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    for table in ["balances", "job_log", "unused"] {
        create_writable(&db, table).await;
    }
    let _operator = guarded(&lab, &db, "Enforce").await;
    let message = "public.balances, public.job_log, public.unused: guard each target with a boundary, \
        revoke the permission, or declare";
    until_verdict(&lab, "a", Verdict::Unproven, message).await;
    // The limit delays no grant, and a former owner really can write to the uncovered table.
    for (term, holder) in [(0, "x"), (1, "y")] {
        lab.lease("a")
            .put(Some(holder), Some(term), acquired_at(term.into()))
            .await;
        lab.until_active("a", term as u64 + 1, holder).await;
    }
    let former_owner = db.session_with_claim(&lab.claim(1, "x")).await;
    assert_eq!(
        sqlstate(&former_owner, "insert into balances values (1)").await,
        "ok"
    );
    assert!(!lab.fencedlock(&["drill", "a"]).contains("\nPassed"));
    for everything in ["*", "public.*"] {
        declare_harmless(&lab, "db", everything).await;
        until_verdict(
            &lab,
            "a",
            Verdict::RiskAccepted,
            &format!("{everything:?} in spec.harmlessWrites matches everything"),
        )
        .await;
    }

    db.admin
        .batch_execute(&format!("revoke insert on unused from {}", db.writer))
        .await
        .unwrap();
    lab.declare_boundary("balances", boundary_on(&db, "a", "balances"))
        .await;
    lab.patch_boundary(
        "db",
        json!({"postgres": {"exemptRoles": [{"role": "dba", "reason": "r"}]}}),
    )
    .await;
    for boundary in ["db", "balances"] {
        declare_harmless(&lab, boundary, "public.*_log").await;
    }
    until_verdict(&lab, "a", Verdict::Enforced, "").await;
    assert_eq!(
        sqlstate(&former_owner, "insert into balances values (1)").await,
        "FL002"
    );
    for args in [
        &["status", "a"][..],
        &["audit", "--cluster", "-o", "json"],
        &["audit", "--cluster", "-o", "html"],
    ] {
        let output = lab.fencedlock(args);
        for expected in [
            "PostgreSQL database",
            "public.balances (boundary balances)",
            "public.job_log",
            "dba",
        ] {
            assert!(
                output.contains(expected),
                "{expected:?} is missing in\n{output}"
            );
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_boundaries_with_the_same_roles_share_the_plan_for_an_unlisted_table() {
    let (lab, server) = (
        Lab::new().await,
        Server::start("plans", &["log_statement=all"]),
    );
    let db = Db::on(&server).await;
    create_writable(&db, "balances").await;
    db.admin
        .batch_execute("create role web login; grant insert on balances to web")
        .await
        .unwrap();
    lab.share_secret(&db).await;
    let store = PostgresStore::default();
    let context = StoreContext {
        timers: Default::default(),
        client: lab.boundaries().into_client(),
        logins: <_>::default(),
        schedulers: <_>::default(),
    };
    let shares_with_web = [true, false].repeat(5);
    let read = |shares_with_web: &bool| {
        let mut spec = boundary(&db, "Enforce");
        spec["postgres"]["sharedWith"] = json!(Vec::from_iter(shares_with_web.then_some("web")));
        let object = json!({"metadata": {"namespace": lab.namespace, "name": "db"}, "spec": spec});
        let reader =
            store.permission_reader(&context, &serde_json::from_value(object).unwrap(), None);
        (reader.unwrap().read)(Vec::new())
    };
    let queries = || {
        let log = std::fs::read_to_string(server.dir.join("data.log")).unwrap();
        log.matches("The logins that may write one of the tables")
            .count()
    };
    // Repeated if necessary, because a plan that takes too long is left out.
    eventually("one plan for each set of roles", async || {
        let before = queries();
        let admits_web = join_all(shares_with_web.iter().map(read))
            .await
            .into_iter()
            .filter_map(|permissions| {
                let plan = permissions
                    .unwrap()
                    .writable
                    .unwrap()
                    .into_iter()
                    .find_map(|table| table.guard_plan)?;
                Some(plan.other_writers.iter().all(|login| login != "web"))
            });
        let found = (admits_web.collect::<Vec<_>>(), queries() - before);
        if found == (shares_with_web.clone(), 2) {
            Ok(())
        } else {
            Err(format!("{found:?}"))
        }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn indirect_privileges_count_and_read_only_ones_do_not() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    let writer = &db.writer;
    let sql = format!(
        "create table by_column (n int); grant update (n) on by_column to {writer};
         create table by_public (n int); grant truncate on by_public to public;
         create role {writer}_other; create role {writer}_between noinherit in role {writer}_other role \
         {writer};
         create table by_set_role (n int); grant delete on by_set_role to {writer}_other;
         create table by_view (n int); create view v as select * from by_view; grant insert on v to {writer};
         create role {writer}_definer; create function by_function() returns void language sql security \
         definer as '';
         alter function by_function owner to {writer}_definer;
         create table log (n int) partition by list (n); create table part partition of log default; \
         grant insert on log, part to {writer};
         create table read_only (n int); grant select on read_only to {writer};
         create view totals as select sum(n) from read_only; create view guarded as select * from t; \
         grant all on totals, guarded to {writer}"
    );
    db.admin.batch_execute(&sql).await.unwrap();
    let _operator = guarded(&lab, &db, "Observe").await;
    declare_harmless(&lab, "db", "public.log").await;
    let uncovered = [
        "public.by_column",
        "public.by_function()",
        "public.by_public",
        "public.by_set_role",
        "public.by_view",
    ];
    assert_eq!(
        names(&until_uncovered(&lab, "db", &uncovered).await.harmless),
        ["public.log", "public.part"]
    );

    let manual = include_str!("../../docs/coverage.md");
    let query = manual
        .split("```sql\n")
        .nth(1)
        .unwrap()
        .split("```")
        .next()
        .unwrap()
        .replace("shop_app", writer);
    let listed = texts(&db.admin, &query).await;
    assert!(
        [
            "by_column",
            "by_function()",
            "by_public",
            "by_set_role",
            "v"
        ]
        .iter()
        .all(|name| listed.contains(*name)),
        "{listed:?}"
    );
    assert!(!listed.contains("read_only"), "{listed:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_of_another_lock_is_covered_while_that_guard_is_proven() {
    let lab = Lab::new().await;
    let other = Lab::new().await;
    let db = Db::new().await;
    enforced(&lab, &db).await.stop().await;
    create_writable(&db, "theirs").await;
    // One operator serves both namespaces, each of which has its own Secret.
    other.share_secret(&db).await;
    lab.install_chart(&[&lab.namespace, &other.namespace]);
    let account = format!("--serviceaccount={}:fencedlock", lab.namespace);
    lab.plane.kubectl(
        &[
            "create",
            "rolebinding",
            "shared",
            "-n",
            &other.namespace,
            "--role=fencedlock-secrets",
            &account,
        ],
        "",
    );
    let scope = fencedlock_operator::Scope::Namespaces(vec![
        lab.namespace.clone(),
        other.namespace.clone(),
    ]);
    let settings = fencedlock_operator::Settings {
        scope,
        ..Default::default()
    };
    let _operator = lab.operator_with_settings(
        lab.operator_client().await,
        settings,
        lab.built_in_backends().await,
    );
    until_verdict(
        &lab,
        "a",
        Verdict::Unproven,
        "can still write public.theirs",
    )
    .await;

    other
        .declare_boundary("db", boundary_on(&db, "a", "theirs"))
        .await;
    other.declare_spec("a", critical_lock()).await;
    until_verdict(&other, "a", Verdict::Enforced, "").await;
    let coverage = until_uncovered(&lab, "db", &[]).await;
    assert_eq!(
        names(&coverage.guarded_by_other_locks),
        [format!("public.theirs (lock {}/a)", other.namespace)]
    );
    until_verdict(&lab, "a", Verdict::Enforced, "").await;

    other
        .locks()
        .delete("a", &Default::default())
        .await
        .unwrap();
    until_verdict(
        &lab,
        "a",
        Verdict::Unproven,
        "another lock guards each target, but is not proven",
    )
    .await;
    // `revoke` and `recover` wait for that proof, which here follows their first proof attempt.
    let revoke = tokio::process::Command::new(env!("CARGO_BIN_EXE_fencedlock"))
        .args([
            "revoke",
            "a",
            "--reason=test",
            "--timeout=3m",
            "--namespace",
            &lab.namespace,
        ])
        .env("KUBECONFIG", &lab.plane.kubeconfig)
        .output();
    let is_examined =
        |b: Option<&WriteBoundary>| b.and_then(|b| b.status.as_ref()?.drill.as_ref()).is_some();
    lab.until_boundary("db", "the examination that revoke requests", is_examined)
        .await;
    other.declare_spec("a", critical_lock()).await;
    let output = revoke.await.unwrap();
    assert!(output.status.success(), "{output:?}");

    other.patch_boundary("db", json!({"mode": "Observe"})).await;
    until_verdict(
        &lab,
        "a",
        Verdict::Unproven,
        "can still write public.theirs: guard each target",
    )
    .await;
}

/// Replaces the rules of the worker's Role in a namespace.
fn set_worker_rules(lab: &Lab, namespace: &str, rules: Value) {
    let rbac = "rbac.authorization.k8s.io/v1";
    let items = json!({"apiVersion": "v1", "kind": "List", "items": [
        {"apiVersion": rbac, "kind": "Role", "metadata": {"name": "worker"}, "rules": rules},
        {"apiVersion": rbac, "kind": "RoleBinding", "metadata": {"name": "worker"},
         "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": "worker"},
         "subjects": [{"kind": "ServiceAccount", "name": "worker", "namespace": lab.namespace}]}]});
    lab.plane
        .kubectl(&["apply", "-n", namespace, "-f", "-"], &items.to_string());
}

/// Declares a boundary on the ConfigMap `web` that accepts only `CreateNotFenced`.
async fn declare_objects(lab: &Lab, claim: &str) {
    let acceptance = json!({
        "covers": ["CreateNotFenced"],
        "acceptedBy": "a",
        "reason": "r",
        "expires": "2099-01-01T00:00:00Z",
    });
    let spec = json!({
        "lockRef": {"name": "a"},
        "type": "Kubernetes",
        "mode": "Enforce",
        "proof": {"interval": "10s"},
        "riskAcceptance": acceptance,
        "kubernetes": {"claim": claim, "targets": [{"resource": "configmaps", "selector": "app=web"}]},
    });
    lab.declare_boundary("db", spec).await;
    lab.declare_spec("a", critical_lock()).await;
}

fn patch_web() -> Value {
    json!({"apiGroups": [""], "resources": ["configmaps"], "resourceNames": ["web"], "verbs": ["patch"]})
}

#[tokio::test(flavor = "multi_thread")]
async fn rbac_beyond_the_guarded_objects_is_reported_in_every_namespace() {
    let objects = ObjectFixture::new().await;
    let lab = &objects.lab;
    let elsewhere = format!("{}-elsewhere", lab.namespace);
    lab.create_namespace(&elsewhere).await;
    lab.plane
        .kubectl(&["create", "configmap", "web", "-n", &elsewhere], "");
    let binds_pods =
        json!({"apiGroups": [""], "resources": ["pods/binding", "events"], "verbs": ["create"]});
    set_worker_rules(lab, &lab.namespace, json!([patch_web()]));
    set_worker_rules(lab, &elsewhere, json!([patch_web(), binds_pods]));
    let _operator = objects.start_operator();
    declare_objects(lab, "PodIdentity").await;
    lab.lease("a")
        .put(Some("worker-a"), Some(0), acquired_at(0))
        .await;
    lab.until_active("a", 1, "worker-a").await;
    until_uncovered(
        lab,
        "db",
        &[
            &format!("configmaps:{elsewhere}/web"),
            &format!("pods/binding:{elsewhere}/*"),
        ],
    )
    .await;
    until_verdict(lab, "a", Verdict::Unproven, "WritesNotCovered").await;
    let unguarded = format!("/api/v1/namespaces/{elsewhere}/configmaps/web");
    assert_eq!(
        objects
            .worker("worker-b")
            .await
            .merge(&unguarded, data("stale"))
            .await
            .status,
        200
    );

    // The account is still checked after its pod is gone, as between two runs of a CronJob.
    lab.lease("a").put(None, Some(0), acquired_at(0)).await;
    lab.plane
        .kubectl(&["delete", "pod", "worker-a", "-n", &lab.namespace], "");
    set_worker_rules(lab, &elsewhere, json!([]));
    assert_eq!(
        until_uncovered(lab, "db", &[]).await.writers,
        [format!("{}/worker", lab.namespace)]
    );
    until_verdict(lab, "a", Verdict::RiskAccepted, "CreateNotFenced").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_former_owners_account_counts_until_its_pod_is_gone() {
    let objects = ObjectFixture::new().await;
    let lab = &objects.lab;
    let kubectl = |args: &[&str]| {
        lab.plane
            .kubectl(&[args, &["-n", &lab.namespace]].concat(), "")
    };
    kubectl(&["create", "serviceaccount", "narrow"]);
    kubectl(&[
        "run",
        "successor",
        "--image=x",
        r#"--overrides={"spec": {"serviceAccountName": "narrow"}}"#,
    ]);
    set_worker_rules(
        lab,
        &lab.namespace,
        json!([{"apiGroups": [""], "resources": ["configmaps"], "verbs": ["create"]}]),
    );
    let _operator = objects.start_operator();
    declare_objects(lab, "PodIdentity").await;
    lab.lease("a")
        .put(Some("worker-a"), Some(0), acquired_at(0))
        .await;
    until_uncovered(lab, "db", &["configmaps:*"]).await;

    lab.lease("a")
        .put(Some("successor"), Some(1), acquired_at(1))
        .await;
    let checks_both = |b: Option<&WriteBoundary>| {
        b.and_then(|b| b.status.as_ref()?.coverage.as_ref())
            .is_some_and(|c| c.writers.len() == 2 && c.uncovered.is_some())
    };
    lab.until_boundary("db", "both accounts", checks_both).await;
    kubectl(&["delete", "pod", "worker-a"]);
    assert_eq!(
        until_uncovered(lab, "db", &[]).await.writers,
        [format!("{}/narrow", lab.namespace)]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_owner_without_a_pod_is_identified_by_rbac_or_reported_as_unknown() {
    let objects = ObjectFixture::new().await;
    let lab = &objects.lab;
    set_worker_rules(lab, &lab.namespace, json!([patch_web()]));
    let _operator = objects.start_operator();
    declare_objects(lab, "Annotation").await;
    lab.lease("a")
        .put(Some("batch-eu-1"), Some(0), acquired_at(0))
        .await;
    until_verdict(
        lab,
        "a",
        Verdict::Unproven,
        "the worker's permissions are unknown",
    )
    .await;
    let limits = lab
        .boundaries()
        .get("db")
        .await
        .unwrap()
        .status
        .unwrap()
        .limits;
    assert!(
        limits
            .iter()
            .any(|limit| limit.name == LimitName::WritesNotCovered && !limit.accepted),
        "{limits:?}"
    );

    let renews =
        json!({"apiGroups": ["coordination.k8s.io"], "resources": ["leases"], "verbs": ["update"]});
    set_worker_rules(lab, &lab.namespace, json!([patch_web(), renews]));
    assert_eq!(
        until_uncovered(lab, "db", &[]).await.writers,
        [format!("{}/worker", lab.namespace)]
    );
}
