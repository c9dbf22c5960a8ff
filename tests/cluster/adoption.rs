//! An application with a lock of its own: from the audit's finding to a refused stale write, and from one database
//! role to a role for its workers.

use std::{
    cell::Cell,
    fs,
    process::{Command, Stdio},
};

use fencedlock::postgres::{self, Fence, FenceError, Lock, LockError};
use fencedlock_core::api::{Fenced, Verdict};
use fencedlock_lab::Lab;
use fencedlock_store::operator_login;
use fencedlock_test_servers::{
    postgres::{Server, connect, sqlstate, text},
    redis as redis_server,
};
use fencedlock_testkit::TIMEOUT;
use serde_json::json;
use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader},
    net::{TcpListener, TcpStream},
};
use tokio_postgres::Client;

use crate::{
    clients::{client_file, client_path},
    init::{Guide, Shell},
};

const JOB: &str = "shop/management/commands/bill.py";
pub const JOB_WITH_LOCK: &str =
    "import psycopg\nimport redis\nwith redis.Redis().lock('bill'):\n    pass\n";

/// A server whose only application has the role `shop`, which owns the database `shop`.
pub async fn shop_server(name: &str) -> Server {
    let server = Server::start(name, &[]);
    let root = connect(&server.url("postgres", "postgres")).await;
    root.batch_execute("create role shop login password 'shop'")
        .await
        .unwrap();
    root.batch_execute("create database shop owner shop")
        .await
        .unwrap();
    server
}

fn guide(lab: &Lab, names: &[(&str, &str)]) -> Guide {
    Guide::new(
        include_str!("../../docs/application.md"),
        lab,
        "shop",
        names,
    )
}

/// Runs the guide's `init` on the line that the audit prints.
fn generate_files(shell: &Shell<'_>, lab: &Lab, flags: &str) -> Guide {
    let pod = json!({"containers": [{"name": "shop", "image": "shop"}]});
    let labels = json!({"app": "shop"});
    let deployment = json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "shop"},
        "spec": {"replicas": 3, "selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod}}});
    lab.plane.kubectl(
        &["create", "-n", &lab.namespace, "-f", "-"],
        &deployment.to_string(),
    );
    let report = shell.run("fencedlock audit .");
    let printed = report
        .split_once("fencedlock init deployment/NAME --source ")
        .expect(&report)
        .1;
    let source = printed.split_whitespace().next().unwrap();
    let [shown, own] = ["shop", &lab.namespace].map(operator_login::name_for);
    let guide = guide(lab, &[("shop/billing.py:21", source), (&shown, &own)]);
    shell.run(&format!("{} {flags}", guide.init(lab)));
    guide
}

/// Generates the files, and runs the first two steps that follow. Returns the third.
fn prepare(shell: &Shell<'_>, lab: &Lab, server: &Server, flags: &str) -> String {
    generate_files(shell, lab, flags).assert_shows(&shell.steps::<3>());
    let [database, apply, status] = shell.steps();
    shell.run(&database.replace("HOST:PORT [CA_FILE]", &format!("127.0.0.1:{}", server.port)));
    shell.run(&apply);
    status
}

async fn until_verdict(lab: &Lab, verdict: Verdict, fenced: Fenced) {
    let what = format!("{verdict:?}, fenced: {fenced}");
    lab.until("shop", &what, |status| {
        status.verdict == Some(verdict) && status.fenced == Some(fenced)
    })
    .await;
}

/// Makes the changes in the generated README to the Django example.
fn change_the_code(shell: &Shell<'_>) {
    let readme = fs::read_to_string(shell.path("README.md")).unwrap();
    let lines = readme
        .lines()
        .filter_map(|line| line.strip_prefix("    "))
        .filter(|line| !line.starts_with(' '));
    let [requirement, app, import, hold] = lines.collect::<Vec<_>>().try_into().expect(&readme);
    assert_eq!(requirement, "CLONE/clients/python");
    let hold = hold.replace("KEY", "lock.name").replace("LOCK", "lock");
    for (file, before, after) in [
        (
            "shop/settings.py",
            "INSTALLED_APPS = [",
            format!("INSTALLED_APPS = [{app}"),
        ),
        (JOB, "from redis ", format!("{import}\nfrom redis ")),
        (JOB, "with lock:", hold),
    ] {
        let code = fs::read_to_string(shell.path(file)).unwrap();
        assert!(
            code.contains(before) && !code.contains("fences().hold"),
            "{code}"
        );
        fs::write(shell.path(file), code.replacen(before, &after, 1)).unwrap();
    }
}

/// Waits until a job asks for the price, which it does between its read and its write.
async fn price_request(prices: &TcpListener) -> TcpStream {
    let (stream, _) = tokio::time::timeout(TIMEOUT, prices.accept())
        .await
        .expect("a job asks")
        .unwrap();
    let mut lines = BufReader::new(stream).lines();
    while !lines.next_line().await.unwrap().unwrap().is_empty() {}
    lines.into_inner().into_inner()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_django_example_refuses_a_stale_write_four_steps_after_its_finding() {
    let lab = Lab::new().await;
    let _operator = lab.operator_with_short_timers().await;
    let (server, redis) = (
        shop_server("django").await,
        redis_server::Server::start(&[]),
    );
    let prices = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut shell = Shell::new(&lab);
    shell
        .variables
        .push(("FENCEDLOCK_DATABASE_URL", server.url("postgres", "shop")));
    shell.run(concat!(
        "cp -r '",
        env!("CARGO_MANIFEST_DIR"),
        "/examples/django/.' .; git apply --reverse fencing.patch; rm README.md fencedlock.yaml"
    ));
    let library = client_file("python-library", "fencedlock-");
    let manage = |arguments: &str, lock_seconds: &str| {
        let mut command = Command::new(client_path("python/bin/python"));
        command
            .arg(shell.path("manage.py"))
            .args(arguments.split(' '))
            .stdout(Stdio::null())
            .stderr(Stdio::piped());
        command
            .envs(["PGUSER", "PGPASSWORD", "PGDATABASE", "SECRET_KEY"].map(|name| (name, "shop")))
            .envs([
                ("PYTHONPATH", library.display().to_string()),
                ("PGHOST", "127.0.0.1".to_owned()),
                ("PGPORT", server.port.to_string()),
                ("REDIS_URL", format!("redis://127.0.0.1:{}", redis.port)),
                (
                    "PRICE_URL",
                    format!("http://{}", prices.local_addr().unwrap()),
                ),
                ("LOCK_SECONDS", lock_seconds.to_owned()),
            ]);
        command.spawn().unwrap()
    };
    let migration = manage("migrate", "1").wait_with_output().unwrap();
    assert!(migration.status.success(), "{migration:?}");
    let web = connect(&server.url("shop", "shop")).await;
    web.batch_execute("insert into shop_customer values (1, 0, 'EUR')")
        .await
        .unwrap();
    // One job stalls until its lock has expired and another has billed the customer.
    let bill_twice = async |month: &str| {
        let stalled = manage(&format!("bill 1 {month}"), "1");
        let stalled_request = price_request(&prices).await;
        let successor = manage(&format!("bill 1 {month}"), "600");
        let mut errors = String::new();
        for (job, mut request) in [
            (successor, price_request(&prices).await),
            (stalled, stalled_request),
        ] {
            request
                .write_all(b"HTTP/1.0 200 OK\r\nContent-Length: 2\r\n\r\n10")
                .await
                .unwrap();
            errors += &String::from_utf8(job.wait_with_output().unwrap().stderr).unwrap();
        }
        (
            text(
                &web,
                &format!("select count(*) from shop_invoice where month = '{month}'"),
            )
            .await,
            errors,
        )
    };

    let status = prepare(&shell, &lab, &server, "");
    // The unchanged application keeps working under the guard, and keeps its fault.
    let (invoices, errors) = bill_twice("2027-01").await;
    assert_eq!(invoices, "2", "{errors}");
    shell.until_output(&status, "NoClaimSeen").await;

    shell.run("tar -cf unchanged.tar shop");
    change_the_code(&shell);
    let (invoices, errors) = bill_twice("2027-02").await;
    assert!(
        invoices == "1" && errors.contains("LostOwnership"),
        "{invoices}: {errors}"
    );
    assert_eq!(
        sqlstate(&web, "update shop_invoice set paid = true").await,
        "ok"
    );
    until_verdict(&lab, Verdict::RiskAccepted, Fenced::Partly).await;
    assert!(
        !shell
            .run("fencedlock audit . --fail-on never")
            .contains("unclassified-source-lock")
    );

    let [delete, remove] = guide(&lab, &[]).blocks("Leave");
    shell.run(&delete);
    let (invoices, errors) = bill_twice("2027-03").await;
    assert!(
        invoices == "1" && errors.contains("LostOwnership"),
        "{invoices}: {errors}"
    );
    shell.run("rm -r shop; tar -xf unchanged.tar");
    shell.run(&remove);
    let (invoices, errors) = bill_twice("2027-04").await;
    assert_eq!(invoices, "2", "{errors}");
    assert_eq!(
        sqlstate(&web, "update shop_invoice set paid = false").await,
        "ok"
    );
}

/// A lock that excludes nobody, so that only the fence does.
pub struct Expired;

impl Lock for Expired {
    async fn acquire(&mut self) -> Result<bool, LockError> {
        Ok(true)
    }

    async fn release(&mut self) {}
}

async fn hold(db: &mut Client, lab: &Lab, key: &str) -> Result<Fence, FenceError> {
    Fence::hold(db, &format!("{}/shop", lab.namespace), key, &mut Expired).await
}

async fn write(db: &mut Client, fence: &Fence) -> Result<(), FenceError> {
    let transaction = fence.transaction(db).await?;
    transaction
        .batch_execute("insert into invoices default values")
        .await?;
    Ok(transaction.commit().await?)
}

/// Runs `change` while a replica runs one job after another, none of which may fail.
async fn with_jobs(lab: &Lab, mut replica: Client, key: &str, change: impl Future<Output = ()>) {
    let is_done = Cell::new(false);
    let jobs = async {
        let mut period = tokio::time::interval(std::time::Duration::from_millis(20));
        while !is_done.get() {
            let fence = hold(&mut replica, lab, key).await.unwrap();
            write(&mut replica, &fence).await.unwrap();
            period.tick().await;
        }
    };
    futures::join!(jobs, async {
        change.await;
        is_done.set(true);
    });
}

/// Runs a script in another thread, so that the jobs continue meanwhile.
async fn run_beside_jobs(shell: &Shell<'_>, script: &str) {
    let mut command = shell.command(script);
    let output = tokio::task::spawn_blocking(move || command.output())
        .await
        .unwrap()
        .unwrap();
    assert!(output.status.success(), "{script}\n{output:?}");
}

mod extended {
    use super::*;

    /// Runs the commands of docs/shared-tables.md, "Give the workers a role of their own", as they are printed.
    #[tokio::test(flavor = "multi_thread")]
    async fn workers_move_to_a_role_of_their_own_without_a_failed_job() {
        let lab = Lab::new().await;
        let _operator = lab.operator_with_short_timers().await;
        let server = shop_server("worker-role").await;
        let login = async |role: &str| connect(&server.url(role, "shop")).await;
        let web = login("shop").await;
        web.batch_execute(
            "create table invoices (id serial); create table databasechangeloglock (id int)",
        )
        .await
        .unwrap();
        let mut shell = Shell::new(&lab);
        let admin_url = server.url("postgres", "shop");
        shell.variables = vec![
            ("FENCEDLOCK_DATABASE_URL", admin_url.clone()),
            ("ADMIN_URL", admin_url.clone()),
        ];
        fs::write(shell.path("job.py"), JOB_WITH_LOCK).unwrap();
        prepare(&shell, &lab, &server, "--triggers");

        let page = include_str!("../../docs/shared-tables.md");
        let section = page
            .split_once("## Give the workers a role of their own")
            .unwrap()
            .1;
        let blocks = section
            .split("```sh\n")
            .skip(1)
            .map(|block| block.split_once("```").unwrap().0);
        let [shown, own] = ["shop", &lab.namespace].map(operator_login::name_for);
        let blocks = blocks.map(|block| {
            block
                .replace("-n shop", &format!("-n {}", lab.namespace))
                .replace(&shown, &own)
        });
        let [create_role, add_role, remove_role] = blocks.collect::<Vec<_>>().try_into().unwrap();
        let run = async |script: &str| run_beside_jobs(&shell, script).await;

        let mut old = login("shop").await;
        with_jobs(&lab, login("shop").await, "old", async {
            until_verdict(&lab, Verdict::RiskAccepted, Fenced::Partly).await;
            run(&create_role).await;
            connect(&admin_url).await.batch_execute("alter role shop_worker password 'shop_worker'").await.unwrap();
            let mut new = login("shop_worker").await;
            assert!(hold(&mut new, &lab, "1").await.is_err(), "a worker must not start before it is listed");
            run(&add_role).await;

            // At start-up, a migration tool can take its lock as either role, and migrate only as the previous one.
            assert_eq!(sqlstate(&new, "insert into databasechangeloglock values (1)").await, "ok");
            let migration = "alter table invoices add note text; update invoices set note = ''; create table later (id serial)";
            assert_eq!([sqlstate(&new, migration).await, sqlstate(&web, migration).await], ["42501", "ok"]);

            // Old and new replicas refuse each other's stale writes.
            let first = hold(&mut old, &lab, "1").await.unwrap();
            let second = hold(&mut new, &lab, "1").await.unwrap();
            assert!(matches!(write(&mut old, &first).await, Err(FenceError::LostOwnership(_))));
            write(&mut new, &second).await.unwrap();
            hold(&mut old, &lab, "1").await.unwrap();
            assert!(matches!(write(&mut new, &second).await, Err(FenceError::LostOwnership(_))));
        })
        .await;

        with_jobs(&lab, login("shop_worker").await, "new", async {
            run(&remove_role).await;
            until_verdict(&lab, Verdict::Enforced, Fenced::Yes).await;
        })
        .await;
        let (unclaimed, mut new) = (
            "insert into later default values",
            login("shop_worker").await,
        );
        assert_eq!(
            [
                sqlstate(&web, unclaimed).await,
                sqlstate(&new, unclaimed).await
            ],
            ["ok", "FL001"]
        );
        assert!(
            hold(&mut old, &lab, "1").await.is_err(),
            "the last step must wait for the old replicas"
        );

        // To go back, list both roles again.
        run(&add_role).await;
        for replica in [&mut old, &mut new] {
            let fence = hold(replica, &lab, "1").await.unwrap();
            write(replica, &fence).await.unwrap();
        }
    }

    /// Follows the guide in its own order: the application has its guard and its holds before there is an operator.
    #[tokio::test(flavor = "multi_thread")]
    async fn the_operator_adopts_the_guard_of_a_migration_without_a_failed_job() {
        let lab = Lab::new().await;
        let server = shop_server("migration").await;
        let login = async || connect(&server.url("shop", "shop")).await;
        let mut worker = login().await;
        worker
            .batch_execute("create table invoices (id serial)")
            .await
            .unwrap();

        let name = format!("{}/shop", lab.namespace);
        postgres::install(&worker, &name, None).await.unwrap();
        let former = hold(&mut worker, &lab, "long").await.unwrap();
        let owner = hold(&mut worker, &lab, "long").await.unwrap();

        let _operator = lab.operator_with_short_timers().await;
        let mut shell = Shell::new(&lab);
        shell.variables = vec![("FENCEDLOCK_DATABASE_URL", server.url("postgres", "shop"))];
        fs::write(shell.path("job.py"), JOB_WITH_LOCK).unwrap();
        let [_, database, hand_over, declare] =
            generate_files(&shell, &lab, "").blocks("4. Let the operator prove it");
        shell.run(&database.replace("HOST:PORT [CA_FILE]", &format!("127.0.0.1:{}", server.port)));
        let (apply, status) = declare.split_once("fencedlock status").unwrap();

        with_jobs(&lab, login().await, "short", async {
            run_beside_jobs(&shell, &hand_over).await;
            run_beside_jobs(&shell, apply).await;
            until_verdict(&lab, Verdict::RiskAccepted, Fenced::Partly).await;
        })
        .await;

        let printed = shell.run(&format!("fencedlock status{status}"));
        assert!(printed.contains("RiskAccepted"), "{printed}");
        postgres::install(&worker, &name, None).await.unwrap();
        write(&mut worker, &owner).await.unwrap();
        let refusal = write(&mut worker, &former).await;
        assert!(
            matches!(refusal, Err(FenceError::LostOwnership { .. })),
            "{refusal:?}"
        );
    }
}
