//! Classify first, fence later: the steps of `fencedlock init` extend a lock's declaration, on real servers.

use std::fs;

use fencedlock::postgres::Fence;
use fencedlock_core::api::{FencedLock, Verdict};
use fencedlock_lab::{
    Lab,
    lease::{LONG_LEASE, acquired_at},
    service_account::Fixture,
};
use fencedlock_test_servers::{
    mysql::{self, INSERT, NO_CLAIM},
    postgres::{Db, connect, sqlstate, text},
    redis,
};
use fencedlock_testkit::eventually;
use serde_json::{Value, json};

use crate::{
    adoption::{Expired, JOB_WITH_LOCK, shop_server},
    init::{Shell, enrol},
};

/// Creates a CronJob that the audit reports as a singleton, and writes it to `NAME.json`.
fn create_cronjob(shell: &Shell<'_>, lab: &Lab, name: &str) {
    let pod = json!({"restartPolicy": "Never", "containers": [{"name": "job", "image": "job", "command": ["job"]}]});
    let cronjob = json!({"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": name, "namespace": lab.namespace},
        "spec": {"schedule": "0 2 * * *", "concurrencyPolicy": "Forbid", "jobTemplate": {"spec": {"template": {"spec": pod}}}}});
    fs::write(shell.path(&format!("{name}.json")), cronjob.to_string()).unwrap();
    shell.run(&format!("kubectl create -f {name}.json"));
}

/// Writes the audit's declarations to locks.yaml, and classifies the first. `edit` changes the text further.
fn classify(shell: &Shell<'_>, edit: impl FnOnce(String) -> String) {
    let scaffold = shell.run_for_output("fencedlock audit . --scaffold");
    let classified = scaffold
        .replacen("class: \"\"", "class: CorrectnessCritical", 1)
        .replacen("# purpose:", "purpose: Declared first.", 1)
        .replacen(
            "  annotations:",
            "  labels: {team: books} # for routing\n  annotations:",
            1,
        );
    fs::write(shell.path("locks.yaml"), edit(classified)).unwrap();
}

fn with_dotted_name(locks: String) -> String {
    locks.replace("name: \"report\"", "name: \"report.cronjob\"")
}

/// Waits for a verdict, and asserts that the namespace has only this lock, as it was classified.
async fn only_lock(lab: &Lab, name: &str, verdict: Verdict) -> FencedLock {
    lab.until(name, &format!("{verdict:?}"), |status| {
        status.verdict == Some(verdict)
    })
    .await;

    let locks = lab.locks().list(&Default::default()).await.unwrap().items;
    let [lock] = locks.try_into().unwrap();
    assert_eq!(lock.spec.purpose.as_deref(), Some("Declared first."));
    assert_eq!(lock.metadata.labels.as_ref().unwrap()["team"], "books");
    lock
}

/// The names of the locks that the audit finds in the directory. None may be there twice.
fn declared_in_files(shell: &Shell<'_>) -> Vec<String> {
    let report = shell.run_for_output("fencedlock audit . --fail-on never -o json");
    assert!(!report.contains("declared-twice"), "{report}");

    let report: Value = serde_json::from_str(&report).unwrap();
    let locks = report["locks"].as_array().unwrap().iter();
    locks
        .map(|lock| lock["name"].as_str().unwrap().to_owned())
        .collect()
}

/// Installs the chart's policies, and returns the kubeconfig of an account that may do anything but accept a risk.
async fn editor(shell: &Shell<'_>, lab: &Lab, lock: &str) -> String {
    let namespace = &lab.namespace;
    let release = format!("r-{namespace}");
    let served = format!("--set=namespaces={{{namespace}}}");
    lab.apply_templates(
        &release,
        &["aggregated-roles", "admission", "protection"],
        &[&served],
    );

    let kubeconfig = lab.kubeconfig_of("editor", || {
        let role = json!({"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "Role", "metadata": {"name": "editor"},
            "rules": [{"apiGroups": ["", "apps", "autoscaling", "batch", "coordination.k8s.io", "rbac.authorization.k8s.io"],
                "resources": ["*"], "verbs": ["*"]}]});
        lab.plane.kubectl(&["create", "-n", namespace, "-f", "-"], &role.to_string());
        let bind = format!("kubectl create rolebinding -n {namespace} --serviceaccount {namespace}:editor");
        shell.run(&format!(
            "kubectl create serviceaccount editor -n {namespace}; {bind} own --role editor
             {bind} view --clusterrole {release}-view; {bind} edit --clusterrole {release}-edit"
        ));
    });

    let kubeconfig = kubeconfig.display().to_string();
    let downgrade = format!(
        "kubectl --kubeconfig {kubeconfig} patch fencedlock {lock} -n {namespace} --dry-run=server --type merge \
         -p '{{\"spec\": {{\"class\": \"EfficiencyOnly\"}}}}'"
    );
    eventually("the roles and policies to take effect", async || {
        shell
            .try_run(&downgrade)
            .is_err_and(|refusal| refusal.contains("acceptrisk"))
    })
    .await;
    kubeconfig
}

fn at_port(database_step: &str, port: u16) -> String {
    database_step.replace("HOST:PORT [CA_FILE]", &format!("127.0.0.1:{port}"))
}

fn under_lock(lab: &Lab, command: &str) -> String {
    format!(
        "fencedlock run --lock report.cronjob -n {} {} -- {command}",
        lab.namespace,
        LONG_LEASE.join(" ")
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn an_editor_fences_a_job_that_was_classified_in_the_cluster() {
    let (lab, db) = (Lab::new().await, Db::new().await);
    // The generated SQL creates the operator's role. A second one would be a bypass.
    db.admin
        .batch_execute(&format!("alter role {} nologin", db.operator))
        .await
        .unwrap();
    let mut shell = Shell::new(&lab);
    create_cronjob(&shell, &lab, "report");
    classify(&shell, with_dotted_name);
    shell.run("kubectl apply -f locks.yaml");
    let _operator = lab.operator_with_short_timers().await;
    let before = only_lock(&lab, "report.cronjob", Verdict::Unenforced).await;

    let kubeconfig = editor(&shell, &lab, "report.cronjob").await;
    shell.variables = vec![
        ("KUBECONFIG", kubeconfig),
        ("FENCEDLOCK_DATABASE_URL", db.url("postgres")),
    ];
    let flags = format!(
        "--image fencedlock:1 --operator-role {}_init --writer-role {}",
        db.name, db.writer
    );
    let init = shell.init(&format!("cronjob/report {flags}"));
    shell.run(&init);

    let [database, apply, patch, status, enforce] = shell.steps();
    shell.run(&at_port(&database, db.port));
    shell.run(&format!(
        "KUBECONFIG={} fencedlock check -f manifests -f extended-lock.txt --operator {}/fencedlock",
        lab.plane.kubeconfig.display(),
        lab.namespace
    ));
    shell.run(&format!("{apply}; {patch}"));
    shell.until_output(&status, "no worker has been seen").await;

    let job = under_lock(
        &lab,
        &format!("psql {} -Xc \"update t set v = 'job'\"", db.url(&db.writer)),
    );
    shell.run(&format!("{job}; {enforce}; {job}"));
    let after = only_lock(&lab, "report.cronjob", Verdict::Enforced).await;
    assert_eq!(after.metadata.uid, before.metadata.uid);
    assert_eq!(
        sqlstate(&db.session(&db.writer).await, "update t set v = 'no claim'").await,
        "FL001"
    );
    assert_eq!(declared_in_files(&shell), ["report.cronjob"]);

    // The manifest that lacks the boundary does not unlist it.
    shell.run("kubectl apply -f locks.yaml");
    let listed = lab
        .locks()
        .get("report.cronjob")
        .await
        .unwrap()
        .spec
        .write_boundaries;
    assert_eq!(listed, ["report.cronjob-db"]);
    shell.assert_fails(&init, "already has WriteBoundary");

    create_cronjob(&shell, &lab, "export");
    let join = shell.init(&format!("cronjob/export --lock report.cronjob {flags}"));
    shell.run(&format!(
        "mkdir export; cd export; {join}; kubectl apply --filename manifests"
    ));
    only_lock(&lab, "report.cronjob", Verdict::Enforced).await;
}

/// The file also has a lock without a class, which cannot be applied.
#[tokio::test(flavor = "multi_thread")]
async fn a_declaration_that_was_never_applied_is_extended_in_its_file() {
    let (lab, server) = (Lab::new().await, mysql::Server::new());
    server.sql("drop user fencedlock");
    let login = |user: &str| {
        format!(
            "mariadb --no-defaults -h 127.0.0.1 -P {} -u {user} -p{user}",
            server.port
        )
    };
    let mut shell = Shell::new(&lab);
    shell.variables = vec![
        ("FENCEDLOCK_DATABASE_URL", server.url("admin")),
        ("MYSQL_CLIENT", login("admin")),
        ("MYSQL_SSL_MODE", "PREFERRED".to_owned()),
    ];
    create_cronjob(&shell, &lab, "report");
    create_cronjob(&shell, &lab, "sweep");
    classify(&shell, with_dotted_name);
    let before = fs::read_to_string(shell.path("locks.yaml")).unwrap();

    shell.run(&shell.init("cronjob/report -f . --image fencedlock:1 --writer-role worker"));
    let [database, apply, edit, _patch, status, enforce] = shell.steps();
    let _operator = lab.operator_with_short_timers().await;
    shell.run(&format!(
        "{}; {apply}; {edit}",
        at_port(&database, server.port)
    ));

    let after = fs::read_to_string(shell.path("locks.yaml")).unwrap();
    let is_added = |line: &&str| line.contains("writeBoundaries") || line.contains("suppress.");
    assert_eq!(
        Vec::from_iter(after.lines().filter(|line| !is_added(line))),
        Vec::from_iter(before.lines())
    );
    assert!(
        after.contains("\n  writeBoundaries: [\"report.cronjob-db\"]\n"),
        "{after}"
    );
    assert_eq!(declared_in_files(&shell), ["report.cronjob", "sweep"]);

    shell.until_output(&status, "no worker has been seen").await;
    let job = under_lock(
        &lab,
        &format!(
            "{} -e \"{INSERT}\"",
            login("worker").replace(" --no-defaults", "")
        ),
    );
    shell.run(&format!("{job}; {enforce}; {job}"));
    only_lock(&lab, "report.cronjob", Verdict::Enforced).await;
    assert_eq!(server.session("worker").await.code(INSERT).await, NO_CLAIM);
}

/// `kubectl apply` has not set the former coordinator, and must still remove it.
#[tokio::test(flavor = "multi_thread")]
async fn a_singleton_with_an_external_coordinator_moves_to_a_lease() {
    let (lab, server) = (Lab::new().await, redis::Server::new());
    server.query("ACL DELUSER fencedlock").await;
    let administrator = server.url("adm", "adm");
    let mut shell = Shell::new(&lab);
    shell.variables = vec![
        (
            "REDIS_CLIENT",
            format!("redis-cli --no-auth-warning -u {administrator}"),
        ),
        ("FENCEDLOCK_DATABASE_URL", administrator),
        ("REDIS_SCHEME", "redis".to_owned()),
        ("REDIS_URL", format!("redis://127.0.0.1:{}", server.port)),
    ];
    create_cronjob(&shell, &lab, "report");
    classify(&shell, |locks| {
        let lease = "    lease:\n      name: \"report\"\n";
        assert!(locks.contains(lease), "{locks}");
        with_dotted_name(locks.replace(lease, "    external: {system: ReadWriteOncePod}"))
    });
    shell.run("kubectl create -f locks.yaml");
    let _operator = lab.operator_with_short_timers().await;
    let before = only_lock(&lab, "report.cronjob", Verdict::Unenforced).await;

    shell.run(&shell.init("cronjob/report -f . --image fencedlock:1 --keys 'ledger:*'"));
    let [database, apply, edit, _patch, _status, enforce] = shell.steps();
    shell.run(&format!(
        "{}; {apply}; {edit}; {enforce}",
        at_port(&database, server.port)
    ));

    let after = only_lock(&lab, "report.cronjob", Verdict::Enforced).await;
    assert_eq!(after.metadata.uid, before.metadata.uid);
    shell.run(&under_lock(
        &lab,
        "sh -c 'redis-cli -e -u \"$REDIS_URL\" --no-auth-warning set ledger:x written'",
    ));
    assert_eq!(server.query("GET ledger:x").await, "written");
    shell.run("kubectl apply -f locks.yaml");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lock_that_moves_to_the_database_repeats_no_epoch_of_its_lease() {
    let (lab, server) = (Lab::new().await, shop_server("extend").await);
    let mut shell = Shell::new(&lab);
    shell.variables = vec![("FENCEDLOCK_DATABASE_URL", server.url("postgres", "shop"))];
    create_cronjob(&shell, &lab, "report");
    classify(&shell, with_dotted_name);
    shell.run("kubectl apply -f locks.yaml");
    fs::write(shell.path("job.py"), JOB_WITH_LOCK).unwrap();

    // The floor is lowered again, so that only the status has the Lease's epoch.
    let set_floor = |floor: u64| {
        let patch = json!({"spec": {"epochFloor": floor}});
        shell.run(&format!(
            "kubectl patch -f locks.yaml --type merge -p '{patch}'"
        ));
    };
    set_floor(5_000_000);
    let _operator = lab.operator_with_short_timers().await;
    let lease = lab.lease("report.cronjob");
    lease.put(Some("former"), Some(0), acquired_at(0)).await;
    let before = lab
        .until_active("report.cronjob", 5_000_001, "former")
        .await;
    set_floor(0);

    let init =
        shell.init("cronjob/report --source job.py:3 --writer-role shop --accepted-by books");
    shell.assert_fails(&init, "its Lease has an owner");
    lease.release().await;
    lab.until("report.cronjob", "no grant", |status| {
        status.grant.is_none()
    })
    .await;

    // The files do not show the epoch.
    shell.run(&format!("{init} -f ."));
    let [_, apply, _, _] = shell.steps();
    assert!(shell.try_run(&apply).is_err());
    assert!(
        lab.locks()
            .get("report.cronjob")
            .await
            .unwrap()
            .spec
            .coordinator
            .lease
            .is_some()
    );
    shell.run("rm -r manifests README.md lock.diff extended-lock.txt roles.sql database.sh");

    shell.run(&init);
    let [database, apply, edit, _status] = shell.steps();
    shell.run(&format!(
        "{}; {apply}; {edit}",
        at_port(&database, server.port)
    ));

    let mut worker = connect(&server.url("shop", "shop")).await;
    let name = format!("{}/report.cronjob", lab.namespace);
    let fence = Fence::hold(&mut worker, &name, "bill", &mut Expired)
        .await
        .unwrap();
    let transaction = fence.transaction(&mut worker).await.unwrap();
    let claim = text(
        transaction.client(),
        "select current_setting('fencedlock.claim')",
    )
    .await;
    transaction.commit().await.unwrap();
    let epoch = claim.split_once('=').unwrap().1.split_once('@').unwrap().0;
    assert!(epoch.parse::<u64>().unwrap() > 5_000_001, "{claim}");

    let after = only_lock(&lab, "report.cronjob", Verdict::RiskAccepted).await;
    assert_eq!(after.metadata.uid, before.metadata.uid);
    assert_eq!(declared_in_files(&shell), ["report.cronjob"]);
    assert!(
        !shell
            .run("fencedlock audit . --fail-on never")
            .contains("unclassified-source-lock")
    );
    shell.run("kubectl apply -f locks.yaml");
}

/// The lock is as the operator discovers it, after the patch that classifies it.
#[tokio::test(flavor = "multi_thread")]
async fn a_controller_is_fenced_under_the_declaration_of_its_lease() {
    let fixture = Fixture::new().await;
    let lab = &fixture.lab;
    fixture.create_account("orders");
    let labels = json!({"app": "orders"});
    let container = json!({"name": "app", "image": "app", "args": ["--leader-elect", "--leader-election-id=orders"]});
    let deployment = json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "orders"},
        "spec": {"replicas": 2, "selector": {"matchLabels": labels},
            "template": {"metadata": {"labels": labels}, "spec": {"serviceAccountName": "orders", "containers": [container]}}}});
    let lock = json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "FencedLock",
        "metadata": {"name": "orders.lease", "labels": {"team": "books"}},
        "spec": {"class": "CorrectnessCritical", "purpose": "Declared first.", "discovered": "Lease/orders",
            "coordinator": {"lease": {"name": "orders"}}}});
    for object in [deployment, lock] {
        lab.plane.kubectl(
            &["create", "-n", &lab.namespace, "-f", "-"],
            &object.to_string(),
        );
    }
    let leader = fixture.pod_of("orders", "orders-a").await;
    let standby = fixture.pod_of("orders", "orders-b").await;
    lab.lease("orders")
        .put(Some("orders-a"), Some(0), acquired_at(0))
        .await;

    let shell = Shell::new(lab);
    shell.run(&shell.init("deployment/orders"));
    let [_helm, apply, _status, enforce] = shell.steps();
    enrol(lab, &shell);
    let _operator = fixture.operator(std::time::Duration::ZERO).await;
    shell.run(&format!("{apply}; {enforce}"));

    only_lock(lab, "orders.lease", Verdict::Enforced).await;
    assert!(fixture.write(&leader).await && !fixture.write(&standby).await);
}
