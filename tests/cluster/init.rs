//! `fencedlock init`: the commands that it prints take a workload to `Enforced` on real servers.

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    time::Duration,
};

use fencedlock_core::api::Verdict;
use fencedlock_lab::{
    Lab,
    lease::{LONG_LEASE, acquired_at},
    service_account::{ACCOUNT, Fixture, LOCK},
};
use fencedlock_store::operator_login;
use fencedlock_test_servers::{
    mysql::{INSERT, NO_CLAIM, OK, Server},
    postgres::{Db, sqlstate, text},
    redis,
};
use fencedlock_testkit::{
    eventually,
    tools::{CHART, helm, tool},
};
use serde_json::{Value, json};
use tempfile::TempDir;

pub const CRITICAL: &str = "--class CorrectnessCritical --purpose 'Two would corrupt it.'";

/// One of the manual's three guides, with a test's names.
pub struct Guide(String);

impl Guide {
    /// `namespace` is the guide's, and `names` has the other replacements.
    pub fn new(page: &str, lab: &Lab, namespace: &str, names: &[(&str, &str)]) -> Self {
        let ours = format!("--namespace {}", lab.namespace);
        let text = names
            .iter()
            .fold(page.replace("\\\n", ""), |text, (from, to)| {
                text.replace(from, to)
            });
        let text = text.replace(&format!("--namespace {namespace}"), &ours);
        Self(text.replace("--namespace fencedlock ", &format!("{ours} ")))
    }

    /// The guide's `init` command, for the test's operator and directory.
    pub fn init(&self, lab: &Lab) -> String {
        let command = self
            .0
            .lines()
            .find(|line| line.starts_with("fencedlock init "))
            .unwrap();
        format!("{command} --operator {}/fencedlock -o .", lab.namespace)
    }

    /// Asserts that the guide shows the commands that `init` has printed, and that the test runs. It leaves out the
    /// options that select the cluster.
    pub fn assert_shows(&self, steps: &[String]) {
        let cluster = regex::Regex::new(r" --(kubeconfig|context|kube-context) \S+").unwrap();
        for command in steps.iter().flat_map(|step| step.split(" && ")) {
            let command = cluster.replace_all(command, "");
            assert!(
                self.0.lines().any(|line| line == command),
                "the guide lacks: {command}"
            );
        }
    }

    /// The shell blocks of a section.
    pub fn blocks<const N: usize>(&self, heading: &str) -> [String; N] {
        let section = self
            .0
            .split("\n## ")
            .find(|section| section.starts_with(heading))
            .unwrap();
        let blocks = section
            .split("```sh\n")
            .skip(1)
            .map(|block| block.split_once("```").unwrap().0);
        blocks
            .map(str::to_owned)
            .collect::<Vec<_>>()
            .try_into()
            .unwrap()
    }
}

/// An administrator's shell in an empty directory, with this build of fencedlock.
pub struct Shell<'a> {
    lab: &'a Lab,
    directory: TempDir,
    pub variables: Vec<(&'static str, String)>,
}

impl<'a> Shell<'a> {
    pub fn new(lab: &'a Lab) -> Self {
        Self {
            lab,
            directory: tempfile::tempdir().unwrap(),
            variables: Vec::new(),
        }
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    pub fn command(&self, script: &str) -> Command {
        let parent = |binary: &Path| binary.parent().unwrap().display().to_string();
        let own = parent(env!("CARGO_BIN_EXE_fencedlock").as_ref());
        let mut command = Command::new("sh");
        command
            .args(["-ec", script])
            .current_dir(self.directory.path())
            .env(
                "PATH",
                format!(
                    "{own}:{}:{}",
                    parent(&tool("kubectl")),
                    std::env::var("PATH").unwrap()
                ),
            )
            .env("KUBECONFIG", &self.lab.plane.kubeconfig)
            .envs(self.variables.iter().cloned())
            .stdin(Stdio::null());
        command
    }

    /// Returns the output, as an error if the script fails.
    pub fn try_run(&self, script: &str) -> Result<String, String> {
        let output = self.command(script).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        if output.status.success() {
            Ok(text)
        } else {
            Err(text)
        }
    }

    pub fn run(&self, script: &str) -> String {
        self.try_run(script)
            .unwrap_or_else(|output| panic!("{script}\n{output}"))
    }

    /// Like [`Self::run`], without standard error.
    pub fn run_for_output(&self, script: &str) -> String {
        let output = self.command(script).output().unwrap();
        assert!(output.status.success(), "{script}\n{output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    /// Runs `database.sh` with a wrong port, corrects that, and replaces a lost Secret. The caller then uses the login.
    fn assert_repairs_its_secret(&self, database: &str, port: u16) {
        let namespace = &self.lab.namespace;
        let secret = format!("secret job-fencedlock -n {namespace}");
        let url = || {
            self.run(&format!(
                "kubectl get {secret} -o jsonpath={{.data.url}} | base64 -d"
            ))
        };
        let first = url();
        let elsewhere = database.replace(&format!(":{port}"), ":1");
        self.assert_fails(&elsewhere, "CHANGE_ADDRESS=yes");
        assert_eq!(url(), first);

        let database = &format!("export CHANGE_ADDRESS=yes; {database}");
        let mistyped = database.replace(&format!(":{port}"), ":1");
        assert!(
            self.run(&mistyped)
                .contains("now has the address 127.0.0.1:1")
        );
        assert_eq!(url(), first.replace(&format!(":{port}"), ":1"));
        self.run(database);
        assert_eq!(url(), first);

        self.run(&format!("kubectl delete {secret}"));
        self.assert_fails(database, "RESET_PASSWORD=yes");
        self.run(&format!("export RESET_PASSWORD=yes; {database}"));
        assert_ne!(url(), first);
    }

    /// The generated manifests must pass `check` and the audit without a warning.
    fn assert_clean(&self, manifests: &str) {
        let namespace = &self.lab.namespace;
        self.run(&format!(
            "fencedlock check -f {manifests} --operator {namespace}/fencedlock"
        ));
        self.run(&format!("fencedlock audit {manifests} --fail-on warning"));
    }

    /// Sets up another workload in a directory of its own, with the same command lines as the first.
    fn add_second_workload(&self, init: &str, database: &str) {
        self.run(&format!(
            "mkdir second; cd second; {init} --lock second; {database}"
        ));
        let url = |secret| {
            self.run(&format!(
                "kubectl get secret {secret} -n {} -o jsonpath={{.data.url}}",
                self.lab.namespace
            ))
        };
        assert_eq!(url("second-fencedlock"), url("job-fencedlock"));
    }

    pub fn assert_fails(&self, script: &str, expected: &str) {
        let output = self.try_run(script).unwrap_err();
        assert!(output.contains(expected), "{script}\n{output}");
    }

    /// The command line of `init` for this namespace and its operator.
    pub fn init(&self, arguments: &str) -> String {
        let namespace = &self.lab.namespace;
        format!("fencedlock init {arguments} -n {namespace} --operator {namespace}/fencedlock -o .")
    }

    /// The commands in the generated README.
    pub fn steps<const N: usize>(&self) -> [String; N] {
        let readme = fs::read_to_string(self.path("README.md")).unwrap();
        let commands = readme
            .lines()
            .filter_map(|line| line.strip_prefix("       "))
            .map(str::to_owned);
        commands.collect::<Vec<_>>().try_into().expect(&readme)
    }

    pub async fn until_output(&self, script: &str, expected: &str) -> String {
        self.lab
            .until_shown(expected, async || {
                let output = self.run(script);
                if output.contains(expected) {
                    Ok(output)
                } else {
                    Err(output)
                }
            })
            .await
    }
}

/// Applies the generated Helm values beside the fixture's. This control plane has the chart's objects, but no Helm release to upgrade.
pub fn enrol(lab: &Lab, shell: &Shell<'_>) {
    let namespace = &lab.namespace;
    let values = shell.path("helm-values.yaml");
    let release = [
        "template",
        "fencedlock",
        CHART,
        "-n",
        namespace,
        "--show-only",
        "templates/writers.yaml",
    ];
    let settings = [
        "--set",
        &format!(
            "namespaces={{{namespace}}},guard.writers[0].serviceAccount={namespace}/{ACCOUNT},\
             guard.writers[0].lock={namespace}/{LOCK}"
        ),
        "--values",
        values.to_str().unwrap(),
    ];
    let rendered = String::from_utf8(helm(&[&release[..], &settings].concat()).stdout).unwrap();
    assert!(
        rendered.contains(&format!("service-account: {namespace}/{ACCOUNT}")),
        "an enrolment was lost"
    );
    lab.plane.kubectl(
        &["apply", "--server-side", "--validate=false", "-f", "-"],
        &rendered,
    );
}

/// The manifest has no election flags: the Lease is found through the pod that holds it.
#[tokio::test(flavor = "multi_thread")]
async fn a_controller_in_the_cluster_is_fenced_by_the_printed_steps() {
    let fixture = Fixture::new().await;
    let lab = &fixture.lab;
    let namespace = &lab.namespace;
    fixture.create_account("orders");
    let labels = json!({"app": "orders"});
    let pod =
        json!({"serviceAccountName": "orders", "containers": [{"name": "app", "image": "app"}]});
    let deployment = json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "orders"},
        "spec": {"replicas": 2, "selector": {"matchLabels": labels},
            "template": {"metadata": {"labels": labels}, "spec": pod}}});
    lab.plane.kubectl(
        &["create", "-n", namespace, "-f", "-"],
        &deployment.to_string(),
    );
    let leader = fixture.pod_of("orders", "orders-a").await;
    let standby = fixture.pod_of("orders", "orders-b").await;
    fixture.create_account("neighbour");
    let neighbour = fixture.pod_of("neighbour", "neighbour-a").await;
    lab.plane.kubectl(
        &[
            "label",
            "-n",
            namespace,
            "pods",
            "orders-a",
            "orders-b",
            "app=orders",
        ],
        "",
    );
    lab.lease("orders-leader")
        .put(Some("orders-a"), Some(0), acquired_at(0))
        .await;
    lab.lease("unrelated")
        .put(Some("somebody"), Some(0), acquired_at(0))
        .await;

    let shell = Shell::new(lab);
    shell.assert_fails(
        &shell.init("deployment/typo"),
        "Deployment/typo cannot be read",
    );
    shell.assert_fails(&shell.init("deployment/orders"), "--class is required");
    let guide = Guide::new(include_str!("../../docs/controllers.md"), lab, "shop", &[]);
    let init = guide.init(lab);
    shell.run(&init);
    assert!(
        lab.locks()
            .list(&Default::default())
            .await
            .unwrap()
            .items
            .is_empty()
    );
    guide.assert_shows(&shell.steps::<4>());
    let [upgrade, apply, status, enforce] = shell.steps();
    shell.assert_clean("manifests");

    let _operator = fixture.operator(Duration::ZERO).await;
    shell.run(&apply);
    assert!(fixture.write(&leader).await);
    shell.assert_fails(&init, "already has WriteBoundary");
    shell.until_output(&status, "NotEnrolled").await;
    assert!(
        upgrade.ends_with("--reuse-values --values helm-values.yaml"),
        "{upgrade}"
    );
    enrol(lab, &shell);

    shell
        .until_output(
            &status,
            "unknown at orders-leader-api: no pod has started and won the election",
        )
        .await;
    assert!(fixture.write(&leader).await);
    let [restart, _status] = guide.blocks("3. ");
    shell.run(&restart);
    assert!(fixture.write(&leader).await && fixture.write(&standby).await);
    shell.run(&enforce);
    lab.until("orders-leader", "Enforced", |status| {
        status.verdict == Some(Verdict::Enforced)
    })
    .await;
    assert!(fixture.write(&leader).await && !fixture.write(&standby).await);
    assert!(fixture.write(&neighbour).await);

    let [leave] = guide.blocks("Leave");
    shell.run(&leave);
    fixture.until_admitted(&standby).await;
    assert!(fixture.write(&leader).await && fixture.write(&neighbour).await);
}

/// The pod's command runs as a process here. hack/e2e/init.sh runs it in a real pod.
#[tokio::test(flavor = "multi_thread")]
async fn a_cronjob_from_a_file_is_fenced_on_tables_that_it_shares() {
    let lab = Lab::new().await;
    let namespace = &lab.namespace;
    let db = Db::new().await;
    let Db {
        name, writer, port, ..
    } = &db;
    let web = format!("{name}_web");
    let hostile = "\"it's $do$ \"\"x\"\"\n\\q\"";
    let setup = format!(
        "create role {web} login password '{web}'; grant update on t to {web}; grant select on t to {web};
         create table {hostile} (id int) partition by list (id); create table part partition of {hostile} default;
         grant insert on {hostile} to {writer}; create table unrelated (id int); grant insert on unrelated to {web}"
    );
    db.admin.batch_execute(&setup).await.unwrap();
    // The generated SQL creates the operator's role. A second one would be a bypass.
    db.admin
        .batch_execute(&format!("alter role {} nologin", db.operator))
        .await
        .unwrap();
    let container = json!({"name": "job", "image": "postgres", "command": ["psql", db.url(writer)],
        "args": ["-Xc", "update t set v = 'job'"], "volumeMounts": [{"name": "tmp", "mountPath": "/tmp"}]});
    let pod = json!({"restartPolicy": "Never", "containers": [container], "volumes": [{"name": "tmp", "emptyDir": {}}]});
    let cronjob = json!({"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": "job"},
        "spec": {"schedule": "0 2 * * *", "concurrencyPolicy": "Forbid", "jobTemplate": {"spec": {"template": {"spec": pod}}}}});
    lab.plane.kubectl(
        &["create", "-n", namespace, "-f", "-"],
        &cronjob.to_string(),
    );

    let mut shell = Shell::new(&lab);
    shell.variables = vec![
        ("FENCEDLOCK_DATABASE_URL", db.url("postgres")),
        ("JOB", cronjob.to_string()),
    ];
    let guide = Guide::new(
        include_str!("../../docs/job.md"),
        &lab,
        "books",
        &[("import", "job")],
    );
    let flags = format!("-f - --image fencedlock:1 --operator-role {name}_init");
    let init = format!("printf %s \"$JOB\" | {} {flags}", guide.init(&lab));
    shell.assert_fails(&init, &format!("These may write: {writer}, {web}"));
    let init = format!("{init} --writer-role {writer}");
    shell.run(&init);
    shell.assert_fails(&init, "exists, so nothing was written");
    guide.assert_shows(&shell.steps::<5>());
    let [database, apply, patch, status, enforce] = shell.steps();

    let database = database.replace("HOST:PORT [CA_FILE]", &format!("127.0.0.1:{port}"));
    shell.run(&database);
    assert!(shell.run(&database).contains("is unchanged"));
    shell.assert_repairs_its_secret(&database, *port);
    let is_superuser = format!("select pg_has_role('{name}_init', 'postgres', 'MEMBER')::text");
    assert_eq!(text(&db.admin, &is_superuser).await, "false");
    let secret = format!(
        "kubectl get secret job-fencedlock -n {namespace} -o jsonpath={{.data.url}} | base64 -d"
    );
    let operator_url = shell.run(&secret);
    let files = shell.run("find . -type f -exec cat {} +");
    for url in [operator_url, db.url("postgres"), db.url(writer)] {
        let password = url.split_once('@').unwrap().0.rsplit(':').next().unwrap();
        assert!(!files.contains(&format!(":{password}@")), "{files}");
    }

    shell.assert_clean("manifests");
    shell.add_second_workload(&init, &database);

    let _operator = lab.operator_with_short_timers().await;
    shell.run(&apply);
    shell
        .until_output(&status, "unknown at job-db: no worker has been seen")
        .await;
    let web = db.session(&web).await;
    assert_eq!(sqlstate(&web, "update t set v = 'web'").await, "ok");
    let spec = format!("kubectl get cronjob job -n {namespace} -o jsonpath={{.spec}}");
    let (original, undo) = (
        shell.run(&spec),
        patch.replace("workload-patch.yaml", "undo-patch.yaml"),
    );
    shell.assert_fails(&undo, "");
    shell.run(&patch);
    shell.run(&undo);
    assert_eq!(shell.run(&spec), original);
    shell.run(&patch);
    shell.assert_fails(&patch, "");
    let audit = format!("fencedlock audit --cluster -n {namespace} --fail-on never");
    assert!(!shell.run(&audit).contains("unfenced-singleton"));

    let patched: Value = serde_json::from_str(
        &shell.run(&format!("kubectl get cronjob job -n {namespace} -o json")),
    )
    .unwrap();
    let pod = &patched["spec"]["jobTemplate"]["spec"]["template"]["spec"];
    shell.run("mkdir volume; fencedlock copy-binary volume; fencedlock copy-binary volume");
    let words = ["command", "args"]
        .into_iter()
        .flat_map(|field| pod["containers"][0][field].as_array().unwrap());
    let words: Vec<_> = words.map(|word| word.as_str().unwrap()).collect();
    let kubeconfig = lab.kubeconfig_of(pod["serviceAccountName"].as_str().unwrap(), || {});
    let run_job = || {
        let mut command = Command::new(shell.path(&words[0].replace("/opt/fencedlock", "volume")));
        command
            .args([words[1], "-n", namespace])
            .args(LONG_LEASE)
            .args(&words[2..])
            .env("KUBECONFIG", &kubeconfig);
        let output = command.stdin(Stdio::null()).output().unwrap();
        assert!(output.status.success(), "{output:?}");
    };
    run_job();
    let report = shell.until_output(&status, "safe at job-db").await;
    assert!(
        report.contains("  1. Observing") && !report.contains("  2. "),
        "{report}"
    );

    assert_status_names_unlisted_logins(&shell, &db, &status).await;

    assert_eq!(
        sqlstate(&db.session(writer).await, "update t set v = 'no claim'").await,
        "ok"
    );
    shell
        .until_output(
            &status,
            &format!("job-db would refuse {writer} on public.t"),
        )
        .await;
    shell.run(&enforce);
    run_job();
    lab.until("job", "Enforced", |status| {
        status.verdict == Some(Verdict::Enforced)
    })
    .await;
    assert_eq!(sqlstate(&web, "update t set v = 'web'").await, "ok");
    assert_eq!(
        sqlstate(
            &db.session(writer).await,
            &format!("insert into {hostile} values (1)")
        )
        .await,
        "FL001"
    );

    assert!(!shell.run(&audit).contains("workload-without-run"));
    lab.plane.kubectl(
        &["replace", "-n", namespace, "-f", "-"],
        &cronjob.to_string(),
    );
    assert!(shell.run(&audit).contains("workload-without-run"));

    shell.run(&patch);
    assert_job_leaves(
        &shell,
        &guide,
        &db,
        &format!("insert into {hostile} values (1)"),
    )
    .await;
}

/// Grants writes to more logins than a condition's message can name, none of which has written.
async fn assert_status_names_unlisted_logins(shell: &Shell<'_>, db: &Db, status: &str) {
    let name = &db.name;
    let logins: Vec<_> = (10..50)
        .map(|number| format!("{name}_reporting_{number}"))
        .collect();
    let create: String = logins
        .iter()
        .map(|login| format!("create role {login} login;"))
        .collect();
    db.admin
        .batch_execute(&format!(
            "{create} grant update (v) on t to {}",
            logins.join(", ")
        ))
        .await
        .unwrap();
    let report = shell
        .until_output(status, "job-db would refuse these logins")
        .await;
    assert!(
        logins.iter().all(|login| report.contains(login)) && !report.contains("safe at"),
        "{report}"
    );
    db.admin
        .batch_execute(&format!(
            "revoke update (v) on t from {}",
            logins.join(", ")
        ))
        .await
        .unwrap();
    shell.until_output(status, "safe at job-db").await;
}

/// Runs the guide's last section. `write` has no claim, and the guard refuses it at first.
async fn assert_job_leaves(shell: &Shell<'_>, guide: &Guide, db: &Db, write: &str) {
    let [delete, remove] = guide.blocks("Leave");
    let worker = db.session(&db.writer).await;
    shell.run(&delete);
    eventually("the guard to open", async || {
        sqlstate(&worker, write).await == "ok"
    })
    .await;
    shell.run(&remove);
    assert_eq!(sqlstate(&worker, write).await, "ok");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mysql_client_is_fenced_by_the_printed_steps() {
    let lab = Lab::new().await;
    let namespace = &lab.namespace;
    let server = Server::new();
    server.sql("drop user fencedlock");
    let pod = json!({"restartPolicy": "Never", "containers": [{"name": "job", "image": "mariadb", "command": ["mariadb"]}]});
    let job = json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "job"}, "spec": {"template": {"spec": pod}}});
    let login = |user: &str| format!("-h 127.0.0.1 -P {} -u {user} -p{user}", server.port);
    let mut shell = Shell::new(&lab);
    shell.variables = vec![
        ("FENCEDLOCK_DATABASE_URL", server.url("admin")),
        (
            "MYSQL_CLIENT",
            format!("mariadb --no-defaults {}", login("admin")),
        ),
        ("MYSQL_SSL_MODE", "PREFERRED".to_owned()),
        ("JOB", job.to_string()),
    ];
    let init = shell.init(&format!(
        "job/job -f - {CRITICAL} --image fencedlock:1 --writer-role worker"
    ));
    let init = format!("printf %s \"$JOB\" | {init}");
    shell.run(&init);
    let [database, apply, _patch, status, enforce] = shell.steps();

    let database = database.replace("HOST:PORT [CA_FILE]", &format!("127.0.0.1:{}", server.port));
    shell.assert_fails(
        &format!("unset MYSQL_SSL_MODE; {database}"),
        "to an unverified server",
    );
    shell.run(&database);
    shell.run(&format!(
        "kubectl delete secret job-fencedlock -n {namespace}"
    ));
    shell.assert_fails(&database, "its password is unchanged");
    server.sql(&format!(
        "drop user {}",
        operator_login::name_for(namespace)
    ));
    // The second run must leave the login working.
    shell.run(&database);
    shell.run(&database);
    shell.assert_repairs_its_secret(&database, server.port);
    shell.assert_clean("manifests");

    let _operator = lab.operator_with_short_timers().await;
    shell.run(&apply);
    shell
        .until_output(&status, "unknown at job-db: no worker has been seen")
        .await;
    let run_job = format!(
        "fencedlock run --lock job -n {namespace} {} -- mariadb {} -e \"{INSERT}\"",
        LONG_LEASE.join(" "),
        login("worker")
    );
    shell.run(&run_job);
    let (mut web, mut unclaimed) = (server.session("web").await, server.session("worker").await);
    assert_eq!(web.code(INSERT).await, OK);
    let report = shell.until_output(&status, "safe at job-db").await;
    assert!(
        report.contains("  1. Observing") && !report.contains("  2. "),
        "{report}"
    );

    server.sql("create user reporting; grant update on app.* to reporting");
    shell
        .until_output(
            &status,
            "job-db would refuse these logins, which may write: \"reporting\".",
        )
        .await;
    server.sql("drop user reporting");

    assert_eq!(unclaimed.code(INSERT).await, OK);
    shell
        .until_output(
            &status,
            "job-db would refuse worker on app.t. Give workers the claim",
        )
        .await;
    shell.run(&enforce);
    shell.run(&run_job);
    lab.until("job", "Enforced", |status| {
        status.verdict == Some(Verdict::Enforced)
    })
    .await;
    assert_eq!(
        [web.code(INSERT).await, unclaimed.code(INSERT).await],
        [OK, NO_CLAIM]
    );

    let audit = "printf %s \"$JOB\" > job.json; sed 's/mode: Observe/mode: Enforce/' manifests/lock.yaml > enforce.yaml";
    let findings = shell.run(&format!(
        "{audit}; fencedlock audit job.json enforce.yaml -n {namespace} --fail-on never"
    ));
    assert!(findings.contains("workload-without-run"), "{findings}");

    server.sql("create schema other; create table other.t (id int); grant insert on other.t to web; revoke all on app.* from web");
    shell.add_second_workload(
        &init.replace("--writer-role worker", "--writer-role web"),
        &database,
    );
    shell.assert_clean("second/manifests");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_redis_client_is_fenced_in_two_rounds() {
    let (lab, server) = (Lab::new().await, redis::Server::new());
    server.query("ACL DELUSER fencedlock").await;
    let pod = json!({"restartPolicy": "Never", "containers": [{"name": "job", "image": "redis", "command": ["redis-cli"]}]});
    let job = json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "job"}, "spec": {"template": {"spec": pod}}});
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
        ("JOB", job.to_string()),
    ];
    let init = format!(
        "printf %s \"$JOB\" | {}",
        shell.init(&format!("job/job -f - {CRITICAL} --image fencedlock:1"))
    );
    shell.assert_fails(&init, "--keys is required");
    shell.run(&format!("{init} --keys 'ledger:*'"));
    let [database, apply, _patch, status, enforce] = shell.steps();
    let database = database.replace("HOST:PORT [CA_FILE]", &format!("127.0.0.1:{}", server.port));
    shell.assert_fails(&format!("unset REDIS_SCHEME; {database}"), "in clear text");
    shell.run(&database);
    // A node without the user gets the password in the Secret.
    let login = operator_login::name_for(&lab.namespace);
    assert_eq!(server.query(&format!("ACL DELUSER {login}")).await, "1");
    shell.run(&database);
    shell.assert_repairs_its_secret(&database, server.port);
    shell.assert_clean("manifests");
    shell.add_second_workload(&format!("{init} --keys 'other:*'"), &database);
    shell.assert_clean("second/manifests");

    let _operator = lab.operator_with_short_timers().await;
    shell.run(&apply);
    server.query("ACL SETUSER old on >old ~ledger:* +set").await;
    shell
        .until_output(
            &format!("{status} --fixes"),
            "ACL SETUSER old resetkeys %R~ledger:*",
        )
        .await;
    server.query("ACL DELUSER old").await;
    shell.run(&enforce);
    lab.until("job", "Enforced", |status| {
        status.verdict == Some(Verdict::Enforced)
    })
    .await;
    let write = "sh -c 'redis-cli -e -u \"$REDIS_URL\" --no-auth-warning set ledger:x written'";
    shell.run(&format!(
        "fencedlock run --lock job -n {} -- {write}",
        lab.namespace
    ));
    assert_eq!(server.query("GET ledger:x").await, "written");
}
