//! `fencedlock init` on a managed service, whose administrator is no superuser. tests/cluster/init.rs runs its
//! `database.sh`.

use std::{fs, path::Path, process::Command};

use fencedlock_client::postgres::install;
use fencedlock_core::api::GuardMode;
use fencedlock_test_servers::{BackendExt, FindingsExt, postgres::*};
use fencedlock_testkit::{program, repository};
use serde_json::{Value, json};

/// The boundary's `spec.postgres`, roles.sql, and the checklist.
type Generated = (Value, String, String);

fn init(url: Option<&str>, flags: &str) -> Result<Generated, String> {
    init_in(tempfile::tempdir().unwrap().path(), url, flags)
}

fn init_in(directory: &Path, url: Option<&str>, flags: &str) -> Result<Generated, String> {
    let pod = json!({"containers": [{"name": "job", "image": "postgres", "command": ["psql"]}]});
    let job = json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "a"}, "spec": {"template": {"spec": pod}}});
    fs::write(directory.join("job.json"), job.to_string()).unwrap();
    fs::write(directory.join("job.py"), "with redis.lock('bill'): pass\n").unwrap();
    let mut command = Command::new(program());
    command.args("init job/a -f job.json -o . --class CorrectnessCritical --purpose p".split(' '));
    command.args((!flags.contains("--source")).then_some("--image=i"));
    command
        .env_remove("FENCEDLOCK_DATABASE_URL")
        .envs(url.map(|url| ("FENCEDLOCK_DATABASE_URL", url)));
    let output = command
        .args(flags.split(' '))
        .current_dir(directory)
        .output()
        .unwrap();
    if !output.status.success() {
        return Err(String::from_utf8(output.stderr).unwrap());
    }
    let read = |name: &str| fs::read_to_string(directory.join(name)).unwrap();
    let boundary: Value =
        serde_saphyr::from_str(read("manifests/lock.yaml").split_once("\n---\n").unwrap().1)
            .unwrap();
    assert_eq!(boundary["spec"]["deletionPolicy"], "Open");
    Ok((
        boundary["spec"]["postgres"].clone(),
        read("roles.sql"),
        read("README.md"),
    ))
}

#[tokio::test]
async fn the_operator_never_becomes_an_administrator_and_every_grant_is_listed() {
    let server = Server::start("init", &[]);
    let root = connect(&server.url("postgres", "postgres")).await;
    let roles = "create role master login createrole password 'master'; create role rds_superuser; create role staff in role rds_superuser;
        create role oncall login in role staff; grant pg_read_all_stats, pg_signal_backend to master with admin option";
    root.batch_execute(roles).await.unwrap();
    root.batch_execute("create database shop owner master")
        .await
        .unwrap();
    let url = server.url("master", "shop");
    let master = connect(&url).await;
    let schema = "create role job login password 'job'; create role web login password 'web'; create role schema_owner;
        grant schema_owner to master; create schema app; grant usage on schema app to public;
        grant create on schema app to schema_owner; create table app.orders (id serial); create table app.items (id int);
        grant all on app.orders, app.items to job; grant insert on app.orders to web, oncall;
        alter table app.items owner to schema_owner";
    master.batch_execute(schema).await.unwrap();

    for flags in [
        "--writer-role master",
        "--writer-role oncall",
        "--writer-role job --shared-with oncall",
    ] {
        let error = init(Some(&url), flags).unwrap_err();
        assert!(error.contains("is an administrator"), "{flags}: {error}");
    }
    // Without the catalogue, the script finds out.
    let (_, sql, _) = init(
        None,
        "--table app.orders --writer-role job --shared-with oncall",
    )
    .unwrap();
    let error = master.batch_execute(&sql).await.unwrap_err();
    assert!(
        format!("{error:?}").contains("role oncall is an administrator"),
        "{error:?}"
    );

    let (spec, sql, checklist) = init(Some(&url), "--writer-role job --operator-role op").unwrap();
    for role in ["web", "schema_owner"] {
        root.batch_execute(&format!("create role rds_iam role {role}"))
            .await
            .unwrap();
        let error = master.batch_execute(&sql).await.unwrap_err();
        assert!(
            format!("{error:?}").contains("Amazon RDS would refuse its password"),
            "{error:?}"
        );
        root.batch_execute("drop role rds_iam").await.unwrap();
    }
    assert_eq!(spec["sharedWith"], json!(["web"]));
    assert_eq!(
        [
            &spec["exemptRoles"][0]["role"],
            &spec["exemptRoles"][1]["role"]
        ],
        ["master", "oncall"]
    );
    master
        .batch_execute(&format!("{sql}{}", sql_for_leaving()))
        .await
        .unwrap();
    assert!(
        texts(
            &root,
            "select rolname from pg_roles where rolname like 'op%'"
        )
        .await
        .is_empty()
    );
    assert_eq!(
        text(
            &master,
            "select tableowner::text from pg_tables where tablename = 'orders'"
        )
        .await,
        "master"
    );
    master
        .batch_execute(&format!("{sql}{sql} alter role op password 'op'"))
        .await
        .unwrap();
    let granted = texts(
        &root,
        "select roleid::regrole from pg_auth_members where member = 'op'::regrole",
    )
    .await;
    let expected = [
        "job",
        "op_tables",
        "pg_read_all_stats",
        "pg_signal_backend",
        "schema_owner",
        "web",
    ];
    assert_eq!(Vec::from_iter(&granted), expected);
    let grants = checklist
        .split_once("roles.sql grants:")
        .unwrap()
        .1
        .split_once("Then,")
        .unwrap()
        .0;
    assert!(granted.iter().all(|role| grants.contains(role)), "{grants}");
    assert_eq!(
        sqlstate(
            &master,
            "alter table app.orders add note text; insert into app.orders default values"
        )
        .await,
        "ok"
    );

    let db = Db {
        port: server.port,
        name: "shop".to_owned(),
        admin: master,
        operator: "op".to_owned(),
        owner: "schema_owner".to_owned(),
        writer: "job".to_owned(),
    };
    let boundary = db.declared(spec.clone(), GuardMode::Enforce, 1);
    activate(&boundary, 1, "a").await;
    assert!(!examine(&boundary).await.bypasses().is_empty());
    let revoke = checklist.lines().find_map(|line| {
        Some(
            line.split_once("GRANT ALL, and could bypass the guard. Run: ")?
                .1,
        )
    });
    db.admin
        .batch_execute(revoke.expect(&checklist))
        .await
        .unwrap();
    let examined = examine(&boundary).await;
    assert!(
        is_proven(&examined) && examined.bypasses().is_empty(),
        "{examined:#?}"
    );

    // A later migration of the administrator adds a table.
    db.admin
        .batch_execute("create table app.refunds (id int); grant insert on app.refunds to job")
        .await
        .unwrap();
    let mut spec = spec;
    spec["sharedTables"] = json!([{"schema": "app", "name": "*"}]);
    let boundary = db.declared(spec, GuardMode::Enforce, 2);
    let fix = "GRANT USAGE, CREATE ON SCHEMA app TO op_tables; ALTER TABLE app.refunds OWNER TO op_tables; \
        REVOKE CREATE ON SCHEMA app FROM op_tables";
    let report = format!("{:?}", boundary.examine_now(&Default::default()).await);
    assert!(report.contains(fix), "{report}");
    db.admin.batch_execute(fix).await.unwrap();
    let examined = examine(&boundary).await;
    assert!(is_proven(&examined), "{examined:#?}");
}

#[tokio::test]
async fn none_of_several_logins_in_a_database_owns_the_guards_schema() {
    let server = Server::start("init-logins", &[]);
    let root = connect(&server.url("postgres", "postgres")).await;
    root.batch_execute("create role job login").await.unwrap();
    let [red, blue] = ["red", "blue"].map(|team| {
        let flags = format!("--source job.py:1 --accepted-by team --writer-role job --operator-role fencedlock_{team}");
        init(None, &flags).unwrap().1
    });
    let schema = "select concat_ws(' ', nspowner::regrole, has_schema_privilege('fencedlock_red', oid, 'create with grant option'),
        has_schema_privilege('job', oid, 'create')) from pg_namespace where nspname = 'fencedlock'";
    let installation = "create schema fencedlock authorization fencedlock_red;";

    for (database, script, expected) in [
        (
            "alone",
            format!("{red}{installation}{red}"),
            "fencedlock_red t f",
        ),
        ("before_a_guard", format!("{red}{blue}"), "postgres t f"),
        (
            "after_a_guard",
            format!("{red}{installation}{blue}{red}"),
            "postgres t f",
        ),
    ] {
        root.batch_execute(&format!("create database {database}"))
            .await
            .unwrap();
        let admin = connect(&server.url("postgres", database)).await;
        admin.batch_execute(&script).await.unwrap();
        assert_eq!(text(&admin, schema).await, expected, "{database}");
    }
}

/// The statements of the manual that drop the roles, with this test's names.
fn sql_for_leaving() -> String {
    let page = fs::read_to_string(repository().join("docs/leave.md")).unwrap();
    let block = page
        .split_once("```sql\n")
        .unwrap()
        .1
        .split_once("```")
        .unwrap()
        .0;
    let names = [
        ("fencedlock", "op"),
        ("dbadmin", "master"),
        ("ledger", "shop"),
        ("public", "app"),
    ];
    names.iter().fold(block.to_owned(), |text, (theirs, ours)| {
        text.replace(theirs, ours)
    })
}

#[tokio::test]
async fn an_existing_lock_starts_enforcing_only_if_no_login_could_be_refused() {
    let server = Server::start("init-source", &[]);
    let root = connect(&server.url("postgres", "postgres")).await;
    root.batch_execute(
        "create role shop login; create role reader login noinherit; create role editors",
    )
    .await
    .unwrap();
    root.batch_execute("create database shop").await.unwrap();
    let url = server.url("postgres", "shop");
    let admin = connect(&url).await;
    let schema = "create table orders (id int); create table shedlock (id int); create table \"SequelizeMeta\" (id int);
        create table solid_queue_jobs (id int); create schema other; create table other.shared (id int);
        create table other.private (id int); create table other.flyway_schema_history (id int);
        grant insert on other.shared, other.flyway_schema_history to shop; grant insert on all tables in schema public to shop;
        grant select on orders to reader; create view recent as select * from orders; grant insert on recent to editors";
    admin.batch_execute(schema).await.unwrap();
    let flags = "--source job.py:1 --triggers --accepted-by team --operator-role op";

    let (spec, sql, checklist) = init(Some(&url), flags).unwrap();
    let except = ["SequelizeMeta", "shedlock", "solid_queue_jobs"];
    let tables = json!([{"schema": "other", "name": "shared"}, {"schema": "public", "name": "*", "except": except}]);
    assert_eq!(
        [&spec["sharedTables"], &spec["sharedWith"]],
        [&tables, &json!(["shop"])]
    );
    assert!(
        checklist.contains("harmlessWrites: flyway_schema_history, SequelizeMeta, "),
        "{checklist}"
    );
    assert!(checklist.contains("starts in mode Enforce"), "{checklist}");
    admin.batch_execute(&sql).await.unwrap();
    let moved = texts(
        &admin,
        "select tablename from pg_tables where tableowner = 'op_tables'",
    )
    .await;
    assert_eq!(Vec::from_iter(&moved), ["orders", "shared"]);

    let function = "create function add() returns void security definer language sql as 'insert into orders values (1)'";
    for (route, undo) in [
        (
            "grant insert on recent to reader",
            "revoke insert on recent from reader",
        ),
        ("grant editors to reader", "revoke editors from reader"),
        (function, "drop function add"),
    ] {
        admin.batch_execute(route).await.unwrap();
        let (_, _, checklist) = init(Some(&url), flags).unwrap();
        assert!(checklist.contains("mode Observe, because Enforce would refuse any write of these logins without a claim: reader."), "{route}: {checklist}");
        admin.batch_execute(undo).await.unwrap();
    }
    let (spec, ..) = init(Some(&url), &format!("{flags} --table orders,shedlock")).unwrap();
    assert_eq!(spec["sharedTables"][1]["name"], "shedlock");
}

#[tokio::test]
async fn the_guard_of_a_migration_is_handed_to_the_operator_with_its_keys() {
    let server = Server::start("init-migrated", &[]);
    let root = connect(&server.url("postgres", "postgres")).await;
    root.batch_execute("create role shop login password 'shop'")
        .await
        .unwrap();
    root.batch_execute("create database shop owner shop")
        .await
        .unwrap();
    let url = server.url("postgres", "shop");
    let admin = connect(&url).await;
    let application = connect(&server.url("shop", "shop")).await;
    application
        .batch_execute("create table orders (id int)")
        .await
        .unwrap();
    install(&application, "default/a", None).await.unwrap();
    let take = "select fencedlock.take_checked('default/a', fencedlock.ticket('default/a'), '1')";
    let claim = text(&application, take).await;
    let flags = "--source job.py:1 --accepted-by team --operator-role op";

    let error = init(Some(&url), "--writer-role shop").unwrap_err();
    assert!(error.contains("pass --source"), "{error}");
    let (.., other) = init(Some(&url), &format!("{flags} --lock b")).unwrap();
    assert!(
        other.contains("a guard for default/a, and none for this lock")
            && !other.contains("hand-over"),
        "{other}"
    );
    let (spec, _, checklist) = init(Some(&url), &format!("{flags} --triggers")).unwrap();
    assert!(
        spec["transactions"] == json!({}) && checklist.contains("--triggers has no effect"),
        "{checklist}"
    );

    let directory = tempfile::tempdir().unwrap();
    let (spec, sql, checklist) = init_in(directory.path(), Some(&url), flags).unwrap();
    assert!(checklist.contains("needs no further change"), "{checklist}");
    for advice in ["Change the code", "FENCEDLOCK_FENCING", "--triggers"] {
        assert!(!checklist.contains(advice), "{checklist}");
    }

    let step = checklist
        .lines()
        .find_map(|line| line.trim().strip_prefix("fencedlock guard print "));
    let (arguments, _) = step.unwrap().split_once(" > hand-over.sql").unwrap();
    let printed = Command::new(program())
        .args(["guard", "print"])
        .args(arguments.split(' '))
        .current_dir(&directory)
        .output()
        .unwrap();
    assert!(printed.status.success(), "{printed:?}");
    admin.batch_execute(&sql).await.unwrap();
    admin
        .batch_execute(&String::from_utf8(printed.stdout).unwrap())
        .await
        .unwrap();

    assert_eq!(spec["writerRoles"], json!(["shop"]));
    let owned = "select count(*) from pg_proc where pronamespace = 'fencedlock'::regnamespace and proowner = 'shop'::regrole";
    assert_eq!(text(&admin, owned).await, "0");
    let enter = format!("select fencedlock.enter('{claim}')");
    assert_eq!(sqlstate(&application, &enter).await, "ok");
    text(&application, take).await;
    assert_eq!(sqlstate(&application, &enter).await, "FL002");
}
