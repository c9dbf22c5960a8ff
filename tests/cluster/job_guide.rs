//! docs/job.md, as its reader experiences it: two jobs run after every step, and keep working.

use std::process::Output;

use fencedlock_core::api::Verdict;
use fencedlock_lab::{Lab, lease::LONG_LEASE};
use fencedlock_test_servers::{postgres::Db, redis};
use serde_json::{Value, json};

use crate::init::{Guide, Shell};

/// Creates a CronJob whose container runs a shell script.
fn create_cronjob(lab: &Lab, name: &str, script: &str) {
    let container = json!({"name": name, "image": "app", "command": ["sh", "-ec", script]});
    let pod = json!({"restartPolicy": "Never", "containers": [container]});
    let cronjob = json!({"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": name},
        "spec": {"schedule": "0 2 * * *", "jobTemplate": {"spec": {"template": {"spec": pod}}}}});
    lab.plane.kubectl(
        &["create", "-n", &lab.namespace, "-f", "-"],
        &cronjob.to_string(),
    );
}

/// Runs a CronJob's present command as a process, with the permissions of its account.
fn try_cronjob(lab: &Lab, shell: &Shell<'_>, name: &str) -> Output {
    let cronjob = lab.plane.kubectl(
        &["get", "cronjob", name, "-n", &lab.namespace, "-o", "json"],
        "",
    );
    let cronjob: Value = serde_json::from_str(&cronjob).unwrap();
    let pod = &cronjob["spec"]["jobTemplate"]["spec"]["template"]["spec"];
    let words: Vec<String> =
        serde_json::from_value(pod["containers"][0]["command"].clone()).unwrap();

    let mut command = shell.command("exec \"$0\" \"$@\"");
    if words[0].ends_with("/fencedlock") {
        let kubeconfig = lab.kubeconfig_of(pod["serviceAccountName"].as_str().unwrap(), || {});
        command
            .args(["fencedlock", "run", "-n", &lab.namespace])
            .args(LONG_LEASE)
            .args(&words[2..])
            .env("KUBECONFIG", kubeconfig);
    } else {
        command.args(&words);
    }
    command.output().unwrap()
}

/// Returns the standard output and the standard error of a run that must succeed.
fn run_cronjob(lab: &Lab, shell: &Shell<'_>, name: &str) -> [String; 2] {
    let output = try_cronjob(lab, shell, name);
    assert!(output.status.success(), "{name}: {output:?}");
    [output.stdout, output.stderr].map(|text| String::from_utf8(text).unwrap())
}

fn assert_job_fails(lab: &Lab, shell: &Shell<'_>, error: &str) {
    let output = try_cronjob(lab, shell, "job");
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(
        !output.status.success() && errors.contains(error),
        "{output:?}"
    );
}

fn guide(lab: &Lab) -> Guide {
    Guide::new(
        include_str!("../../docs/job.md"),
        lab,
        "books",
        &[("import", "job")],
    )
}

async fn until_enforced(lab: &Lab) {
    lab.until("job", "Enforced", |status| {
        status.verdict == Some(Verdict::Enforced)
    })
    .await;
}

/// Waits until the column REASON has this value.
async fn until_reason(shell: &Shell<'_>, lab: &Lab, lock: &str, reason: &str) {
    let get = format!(
        "kubectl get fl {lock} -n {} -o 'jsonpath=<{{.status.problems[0].reason}}>' --allow-missing-template-keys",
        lab.namespace
    );
    shell.until_output(&get, &format!("<{reason}>")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn two_jobs_with_one_role_and_one_table_work_after_every_step() {
    let (lab, db) = (Lab::new().await, Db::new().await);
    let (namespace, name) = (&lab.namespace, &db.name);
    let setup = format!(
        "create role {name}_web login; grant update on t to {name}_web; alter role {} nologin",
        db.operator
    );
    db.admin.batch_execute(&setup).await.unwrap();
    let write = format!(
        "psql -Xqc \"update t set v = 'job'\" -v VERBOSITY=verbose {}",
        db.url(&db.writer)
    );
    for job in ["job", "export"] {
        create_cronjob(&lab, job, &format!("{write}; printf %s \"$PGOPTIONS\""));
    }

    let mut shell = Shell::new(&lab);
    shell.variables = vec![("FENCEDLOCK_DATABASE_URL", db.url("postgres"))];
    let step = |command: &str| {
        shell.run(command);
        ["job", "export"].map(|job| run_cronjob(&lab, &shell, job)[0].clone())
    };
    let guide = guide(&lab);
    let flags = format!(
        "--image fencedlock:1 --operator-role {name}_init --writer-role {}",
        db.writer
    );
    let init = format!("{} {flags}", guide.init(&lab));
    let _operator = lab.operator_with_short_timers().await;

    step(&init);
    let [database, apply, patch, status, enforce] = shell.steps();
    let database = database.replace("HOST:PORT [CA_FILE]", &format!("127.0.0.1:{}", db.port));
    for command in [&database, &apply, &patch] {
        step(command);
    }
    shell.until_output(&status, "job-db would refuse").await;

    // A lock of its own would lock both jobs out.
    let init_second = init.replace("cronjob/job", "cronjob/export");
    shell.assert_fails(&init_second, "Pass --lock job");
    shell.run(&format!(
        "mkdir own; cd own; {init_second} --table public.t; {database}"
    ));
    let check = format!("fencedlock check -f own/manifests --operator {namespace}/fencedlock");
    shell.assert_fails(&check, "TargetShared");
    shell.run("kubectl apply --filename own/manifests");
    until_reason(&shell, &lab, "export", "TargetShared").await;
    shell
        .until_output(
            &status.replace("status job", "status export"),
            "(TargetShared): fix that first",
        )
        .await;
    step(&format!(
        "kubectl delete --filename own/manifests; fencedlock guard remove export-db -n {namespace} --purge --yes"
    ));

    let [join] = guide.blocks("A second job");
    step(&format!(
        "mkdir joined; cd joined; {} --image fencedlock:1 -o .",
        join.trim()
    ));
    step("cd joined; kubectl apply --filename manifests");
    step(&format!(
        "cd joined; {}",
        patch.replace("cronjob job", "cronjob export")
    ));
    let claims = step(&enforce);
    until_enforced(&lab).await;

    run_cronjob(&lab, &shell, "job");
    for claim in claims {
        let stale = shell
            .command(&write)
            .env("PGOPTIONS", claim)
            .output()
            .unwrap();
        assert!(
            String::from_utf8_lossy(&stale.stderr).contains("FL002"),
            "{stale:?}"
        );
    }

    // The guide says to leave between two runs.
    let [delete, remove] = guide.blocks("Leave");
    shell.run(&delete);
    shell
        .until_output(&format!("{write} && echo admitted || true"), "admitted")
        .await;
    let (undo, remove) = remove.split_once('\n').unwrap();
    step(&format!(
        "{undo}; cd joined; {}",
        undo.replace("cronjob job", "cronjob export")
    ));
    for command in remove.lines() {
        step(command);
    }
}

/// A server on which the jobs and the administrator have only the users that a newcomer would have.
fn redis_shell<'a>(lab: &'a Lab, server: &redis::Server) -> Shell<'a> {
    let administrator = server.url("adm", "adm");
    let mut shell = Shell::new(lab);
    shell.variables = vec![
        (
            "REDIS_CLIENT",
            format!("redis-cli --no-auth-warning -u {administrator}"),
        ),
        (
            "CLIENT_FOR_JOB_DB",
            format!("redis-cli --no-auth-warning -u {administrator}"),
        ),
        ("FENCEDLOCK_DATABASE_URL", administrator),
        ("REDIS_SCHEME", "redis".to_owned()),
    ];
    shell
}

/// Runs `init` and `database.sh` for the job. Returns the README that `init` wrote, and the remaining steps.
fn prepare_redis(lab: &Lab, shell: &Shell<'_>, server: &redis::Server) -> (String, [String; 4]) {
    shell.run(&format!(
        "{} --image fencedlock:1 --keys 'rank:*'",
        guide(lab).init(lab)
    ));
    let [database, apply, patch, status, enforce] = shell.steps();
    shell.run(&database.replace("HOST:PORT [CA_FILE]", &format!("127.0.0.1:{}", server.port)));

    let readme = std::fs::read_to_string(shell.path("README.md")).unwrap();
    (readme, [apply, patch, status, enforce])
}

/// The command that runs all printed fixes, including those that need a decision.
fn apply_fixes(status: &str) -> String {
    format!("{status} --fixes | sed \"s/^echo 'Skipped[^|]*|| //\" > fixes.sh; sh fixes.sh")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_redis_job_is_told_what_to_change_and_works_after_leaving() {
    let (lab, server) = (Lab::new().await, redis::Server::new());
    server.query("ACL DELUSER fencedlock").await;
    server
        .query("ACL SETUSER default reset on >secret ~* +@all")
        .await;
    server.query("ACL SETUSER shop on >shop ~shop:* +set").await;
    let client = "redis-cli -e --no-auth-warning";
    let login = format!(
        "-u \"${{REDIS_URL:-redis://default:$REDIS_PASSWORD@127.0.0.1:{}}}\"",
        server.port
    );
    create_cronjob(
        &lab,
        "job",
        &format!("{client} {login} set rank:top 1; {client} {login} set lastrun 1"),
    );
    create_cronjob(
        &lab,
        "shop",
        &format!("{client} -u {} set shop:cart 1", server.url("shop", "shop")),
    );

    let mut shell = redis_shell(&lab, &server);
    shell
        .variables
        .push(("REDIS_PASSWORD", "secret".to_owned()));
    let step = |shell: &Shell<'_>, command: &str| {
        shell.run(command);
        run_cronjob(&lab, shell, "shop");
        let [_, warnings] = run_cronjob(&lab, shell, "job");
        warnings
    };
    let _operator = lab.operator_with_short_timers().await;

    let (notes, [apply, patch, status, enforce]) = prepare_redis(&lab, &shell, &server);
    assert!(notes.contains("sets no REDIS_URL"), "{notes}");
    step(&shell, &apply);
    shell
        .until_output(&status, "FENCEDLOCK_REDIS_PASSWORD")
        .await;
    let warnings = step(&shell, &patch);
    assert!(
        warnings.contains("Before the switch") && warnings.contains(" REDIS_PASSWORD"),
        "{warnings}"
    );

    // The job's owner ignores all that.
    shell
        .until_output(&format!("{status} --fixes"), "ACL SETUSER default off")
        .await;
    shell.run(&format!("{}; {enforce}", apply_fixes(&status)));
    until_enforced(&lab).await;
    until_reason(&shell, &lab, "job", "").await;
    assert_job_fails(&lab, &shell, "WRONGPASS");
    until_reason(&shell, &lab, "job", "WritesWithoutClaim").await;

    // With the owner's login, it still lacks a key.
    shell
        .variables
        .retain(|(name, _)| *name != "REDIS_PASSWORD");
    shell
        .variables
        .push(("REDIS_URL", server.url("default", "secret")));
    server.query("ACL LOG RESET").await;
    until_reason(&shell, &lab, "job", "").await;
    assert_job_fails(&lab, &shell, "NOPERM");
    shell
        .until_output(&status, "locked out of key \"lastrun\"")
        .await;

    // A former owner's login and a mistyped password lock nobody out.
    for user in [&format!("fl.{}.job.1", lab.namespace), "shop"] {
        assert!(redis::connect(&server.url(user, "wrong")).await.is_err());
    }
    shell.run(&apply_fixes(&status));
    until_reason(&shell, &lab, "job", "").await;
    until_enforced(&lab).await;
    step(&shell, "true");

    let [delete, remove] = guide(&lab).blocks("Leave");
    let page = include_str!("../../docs/redis.md");
    let restore = page
        .lines()
        .find(|line| line.contains("default on") && line.contains("$REDIS_CLIENT"));
    let undo = remove.lines().next().unwrap();
    step(&shell, &format!("{delete}\n{}\n{undo}", restore.unwrap()));
    step(
        &shell,
        &format!(
            "fencedlock guard remove job-db -n {} --lock job --yes",
            lab.namespace
        ),
    );
    step(
        &shell,
        "kubectl delete --filename manifests --ignore-not-found",
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn redis_users_that_a_restart_would_lose_are_a_problem_before_it() {
    let settings = ["requirepass secret", "user adm on >adm ~* &* +@all"];
    let (lab, mut server) = (Lab::new().await, redis::Server::start(&settings));
    create_cronjob(&lab, "job", "true");
    let shell = redis_shell(&lab, &server);
    let _operator = lab.operator_with_short_timers().await;

    let (_, [apply, _, status, _]) = prepare_redis(&lab, &shell, &server);
    shell.run(&apply);
    shell.until_output(&status, "a restart would undo").await;
    shell.assert_fails(&apply_fixes(&status), "not configured to use an ACL file");

    // Users that the configuration declares need no aclfile.
    let users =
        shell.run_for_output("$REDIS_CLIENT ACL LIST | grep '^user fencedlock_\\|^user default '");
    let config = server.dir.join("redis.conf");
    let text = std::fs::read_to_string(&config).unwrap();
    std::fs::write(&config, text + &users).unwrap();
    server.restart();
    until_reason(&shell, &lab, "job", "Observing").await;
}
