//! Two namespaces on one server: each gets a login of its own, and the status reports a login that they share.

use std::{sync::Arc, time::Duration};

use fencedlock_core::api::{Reason, Verdict, WriteBoundary};
use fencedlock_lab::{Lab, RunningOperator};
use fencedlock_operator::{Scope, Settings};
use fencedlock_registry::BuiltInBackends;
use fencedlock_rules::problems::reports_shared_login;
use fencedlock_store::{Timers, operator_login::name_for};
use fencedlock_test_servers::{
    mysql,
    postgres::{self, Db, connect, sqlstate, text, texts},
    redis,
};
use futures::{StreamExt, TryStreamExt};
use kube::{ResourceExt, api::WatchEvent};
use serde_json::{Value, json};
use tokio_postgres::Client;

use crate::init::{CRITICAL, Shell};

const TRUST: &str = "export TRUST_OTHER_LOGINS=yes";
const REFUSED: &str = "nothing was changed, because the operator has other logins here";

/// Two namespaces, both served by the operator's account in the first.
async fn namespaces() -> [Lab; 2] {
    let [red, blue] = [Lab::new().await, Lab::new().await];
    red.install_chart(&[&red.namespace, &blue.namespace]);
    [red, blue]
}

async fn operator([red, blue]: &[Lab; 2]) -> RunningOperator {
    let settings = Settings {
        scope: Scope::Namespaces(vec![red.namespace.clone(), blue.namespace.clone()]),
        ..Settings::default()
    };
    let timers = Timers {
        sql_poll: Duration::from_secs(2),
        login_memory: Duration::from_secs(20),
        ..Timers::default()
    };
    let client = red.operator_client().await;
    let backends = BuiltInBackends::new(client.clone()).with_timers(timers);
    red.operator_with_settings(client, settings, Arc::new(backends))
}

/// The administrator of one namespace's store.
struct Team<'a> {
    lab: &'a Lab,
    shell: Shell<'a>,
    operator: &'a str,
    port: u16,
}

impl<'a> Team<'a> {
    fn new(labs: &'a [Lab; 2], index: usize, port: u16, logins: &[(&'static str, String)]) -> Self {
        let mut shell = Shell::new(&labs[index]);
        shell.variables = logins.to_vec();
        Self {
            lab: &labs[index],
            shell,
            operator: &labs[0].namespace,
            port,
        }
    }

    fn on_postgres(
        labs: &'a [Lab; 2],
        index: usize,
        server: &postgres::Server,
        database: &str,
    ) -> Self {
        let url = server.url("master", database);
        Self::new(
            labs,
            index,
            server.port,
            &[("FENCEDLOCK_DATABASE_URL", url)],
        )
    }

    fn on_mysql(labs: &'a [Lab; 2], index: usize, server: &mysql::Server) -> Self {
        let client = format!(
            "mariadb --no-defaults -h 127.0.0.1 -P {} -u admin -padmin",
            server.port
        );
        let logins = [
            ("FENCEDLOCK_DATABASE_URL", server.url("admin")),
            ("MYSQL_CLIENT", client),
            ("MYSQL_SSL_MODE", "PREFERRED".to_owned()),
        ];
        Self::new(labs, index, server.port, &logins)
    }

    fn on_redis(labs: &'a [Lab; 2], index: usize, server: &redis::Server) -> Self {
        let url = server.url("adm", "adm");
        let client = format!("redis-cli --no-auth-warning -u {url}");
        let logins = [
            ("FENCEDLOCK_DATABASE_URL", url),
            ("REDIS_CLIENT", client),
            ("REDIS_SCHEME", "redis".to_owned()),
        ];
        Self::new(labs, index, server.port, &logins)
    }

    fn login(&self) -> String {
        name_for(&self.lab.namespace)
    }

    /// Generates the files of a Job in the directory of its name. Returns the command that runs its database.sh.
    fn init(&self, job: &str, flags: &str) -> String {
        let pod = json!({"restartPolicy": "Never", "containers": [{"name": "job", "image": "app", "command": ["app"]}]});
        let manifest = json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": job},
            "spec": {"template": {"spec": pod}}});
        self.shell.run(&format!(
            "echo '{manifest}' | fencedlock init job/{job} -f - -n {} --operator {}/fencedlock -o {job} {CRITICAL} \
             --image fencedlock:1 {flags}",
            self.lab.namespace, self.operator
        ));
        format!("sh {job}/database.sh 127.0.0.1:{}", self.port)
    }

    async fn enforce(&self, job: &str) {
        self.shell.run(&format!(
            "sed -i 's/mode: Observe/mode: Enforce/' {job}/manifests/lock.yaml; kubectl apply -f {job}/manifests"
        ));
        self.lab
            .until(job, "Enforced", |status| {
                status.verdict == Some(Verdict::Enforced) && status.problems.is_empty()
            })
            .await;
    }

    /// Proves the guard anew, so that the verdict is from after another team's set-up.
    fn assert_enforced(&self, job: &str) {
        let namespace = &self.lab.namespace;
        let verdict = self.shell.run_for_output(&format!(
            "fencedlock drill {job} -n {namespace} >&2; kubectl get wb {job}-db -n {namespace} -o jsonpath={{.status.verdict}}"
        ));
        assert_eq!(verdict, "Proven");
    }

    /// The URL in a Job's Secret.
    fn url(&self, job: &str) -> String {
        self.shell.run_for_output(&format!(
            "kubectl get secret {job}-fencedlock -n {} -o jsonpath={{.data.url}} | base64 -d",
            self.lab.namespace
        ))
    }
}

/// A server like a managed one, whose administrator `master` is no superuser.
async fn postgres_server(name: &str, databases: &[&str]) -> postgres::Server {
    let server = postgres::Server::start(name, &[]);
    let root = connect(&server.url("postgres", "postgres")).await;
    let master = "create role master login createrole password 'master';
        grant pg_read_all_stats, pg_signal_backend to master with admin option";
    root.batch_execute(master).await.unwrap();
    for database in databases {
        let create = format!("create database {database} owner master");
        root.batch_execute(&create).await.unwrap();
    }
    server
}

/// Creates a table that the administrator owns, and a writer of the same name. Returns a session of that writer, without
/// which one of the administrator would cause `WriterNotSeen`.
async fn create_table(server: &postgres::Server, database: &str, name: &str) -> Client {
    let master = connect(&server.url("master", database)).await;
    let create = format!(
        "create role {name} login password '{name}'; create table {name} (v int); grant insert on {name} to {name}"
    );
    master.batch_execute(&create).await.unwrap();
    connect(&server.url(name, database)).await
}

/// Asserts that the login in `url` can neither read nor change a table and the guard of another login.
async fn assert_separated(
    server: &postgres::Server,
    database: &str,
    url: &str,
    table: &str,
    other: &str,
) {
    let root = connect(&server.url("postgres", database)).await;
    let relations = format!(
        "select oid::regclass from pg_class where relowner = '{other}'::regrole and relkind = 'r'"
    );
    let mut relations = texts(&root, &relations).await;
    assert!(
        relations
            .iter()
            .any(|name| name.ends_with("_fence") || name.ends_with("_fence\"")),
        "{relations:?}"
    );
    relations.insert(table.to_owned());
    let functions =
        format!("select oid::regprocedure from pg_proc where proowner = '{other}'::regrole");
    let functions = texts(&root, &functions).await;

    let on_relations = relations.iter().flat_map(|name| {
        ["select * from", "delete from", "drop table"].map(|verb| format!("{verb} {name}"))
    });
    let on_functions = functions
        .iter()
        .map(|name| format!("drop function {name} cascade"));
    let on_others = [
        "drop schema fencedlock cascade".to_owned(),
        format!("set role {other}_tables"),
    ];

    let session = connect(&format!("{}/{database}", url.rsplit_once('/').unwrap().0)).await;
    for statement in on_relations.chain(on_functions).chain(on_others) {
        assert_eq!(sqlstate(&session, &statement).await, "42501", "{statement}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn teams_in_one_postgres_database_need_consent_and_keep_their_rows_and_fences() {
    let labs = namespaces().await;
    let server = postgres_server("teams-together", &["app"]).await;
    let [red, blue] = [0, 1].map(|index| Team::on_postgres(&labs, index, &server, "app"));
    let _operator = operator(&labs).await;
    let _red = create_table(&server, "app", "red").await;
    red.shell.run(&red.init("job", ""));
    red.enforce("job").await;

    let _blue = create_table(&server, "app", "blue").await;
    let database = blue.init("job", "--writer-role blue");
    blue.shell.assert_fails(&database, REFUSED);
    let root = connect(&server.url("postgres", "app")).await;
    let exists = format!("select (to_regrole('{}') is not null)::text", blue.login());
    assert_eq!(text(&root, &exists).await, "false");

    blue.shell.run(&format!("{TRUST}; {database}"));
    blue.enforce("job").await;

    assert_separated(&server, "app", &blue.url("job"), "red", &red.login()).await;
    assert_separated(&server, "app", &red.url("job"), "blue", &blue.login()).await;
    red.assert_enforced("job");
    // The consent is needed once.
    let _next = create_table(&server, "app", "next").await;
    red.shell.run(&red.init("next", "--writer-role next"));
    red.enforce("next").await;
}

async fn until_bypass(team: &Team<'_>, message: &str) {
    team.lab
        .until("job", message, |status| {
            let mut problems = status.problems.iter();
            status.verdict != Some(Verdict::Enforced)
                && problems.any(|problem| {
                    problem.reason == Reason::BypassFound && problem.message.contains(message)
                })
        })
        .await;
}

/// Declares a lock, a boundary and its Secret, all with this name. `spec` is the boundary's, and `section` its store's field.
async fn declare(
    labs: &[Lab; 2],
    index: usize,
    name: &str,
    url: &str,
    section: &str,
    mut spec: Value,
) {
    let (lab, namespace) = (&labs[index], &labs[index].namespace);
    Shell::new(lab).run(&format!(
        "kubectl -n {namespace} create secret generic {name} --from-literal='url={url}'
         kubectl -n {namespace} create role {name} --verb=get --resource=secrets --resource-name={name}
         kubectl -n {namespace} create rolebinding {name} --role={name} --serviceaccount={}:fencedlock",
        labs[0].namespace
    ));
    spec["lockRef"] = json!({"name": name});
    spec[section]["connection"] = json!({"secretKeyRef": {"name": name, "key": "url"}});
    lab.declare_boundary(name, spec).await;
    let lock = json!({"class": "CorrectnessCritical", "purpose": "p", "coordinator": {"lease": {"name": name}},
        "writeBoundaries": [name]});
    lab.declare_spec(name, lock).await;
}

/// Waits until a lock is `Enforced`, and reports a shared login or nothing. Returns its boundary.
async fn until_shared(lab: &Lab, name: &str, is_shared: bool) -> WriteBoundary {
    let expected = Vec::from_iter(is_shared.then_some(Some(Reason::LoginShared)));
    let lock = lab
        .until(name, &format!("Enforced with {expected:?}"), |status| {
            let reasons: Vec<_> = status
                .problems
                .iter()
                .map(|problem| problem.reason())
                .collect();
            status.verdict == Some(Verdict::Enforced) && reasons == expected
        })
        .await;
    let boundary = lab
        .boundaries()
        .get(&lock.spec.write_boundaries[0])
        .await
        .unwrap();
    assert_eq!(reports_shared_login(&boundary), is_shared);
    boundary
}

/// Runs a command in a terminal, and types its argument when the administrator's password is asked for.
const IN_TERMINAL: &str = r#"
import os, pty, sys
pid, terminal = pty.fork()
if pid == 0:
    os.execvp("sh", ["sh", "-ec", sys.argv[1]])
try:
    while text := os.read(terminal, 4096):
        os.write(1, text)
        if b"administrator's password" in text:
            os.write(terminal, sys.argv[2].encode() + b"\n")
except OSError:
    pass
sys.exit(os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]))
"#;

mod extended {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_second_workload_keeps_the_login_of_an_earlier_release() {
        let labs = namespaces().await;
        let postgres = postgres_server("teams-earlier", &["app"]).await;
        let _first = create_table(&postgres, "app", "first").await;
        let _second = create_table(&postgres, "app", "second").await;
        let (mysql, redis) = (mysql::Server::new(), redis::Server::new());
        mysql.sql(
            "drop user fencedlock, worker, web; create user first, second; create table app.next like app.t;
             grant insert on app.t to first; grant insert on app.next to second",
        );
        redis.query("ACL DELUSER fencedlock").await;
        let _operator = operator(&labs).await;

        for (store, team, flag) in [
            (
                "postgres",
                Team::on_postgres(&labs, 0, &postgres, "app"),
                "--writer-role",
            ),
            ("mysql", Team::on_mysql(&labs, 0, &mysql), "--writer-role"),
            ("redis", Team::on_redis(&labs, 0, &redis), "--keys"),
        ] {
            let [first, second] = ["first", "second"].map(|job| format!("{store}-{job}"));
            team.shell
                .run(&team.init(&first, &format!("{flag} first --operator-role fencedlock")));
            team.enforce(&first).await;

            let database = team.init(&second, &format!("{flag} second"));
            for _ in 0..2 {
                let output = team.shell.run(&database);
                assert!(
                    output.contains("already has the login fencedlock "),
                    "{output}"
                );
            }

            assert_eq!(team.url(&second), team.url(&first));
            team.enforce(&second).await;
            team.assert_enforced(&first);
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_login_that_two_namespaces_share_is_reported_until_one_stops_using_it() {
        let labs = namespaces().await;
        let [red, blue] = &labs;
        let (mysql, redis) = (mysql::Server::new(), redis::Server::new());
        let (db, own) = (Db::new().await, Db::new().await);
        let sql = |db: &Db, table: &str| json!({"type": "Postgres", "mode": "Enforce", "postgres": db.spec_of(&[table])});
        own.create_table("next", "(id int)").await;
        db.create_table("next", "(id int)").await;
        mysql.sql("create table app.next like app.t; drop user web");
        for (index, table, host) in [(0, "t", "127.0.0.1"), (1, "next", "localhost")] {
            let at_host = |url: String| url.replace("127.0.0.1", host);
            declare(
                &labs,
                index,
                "postgres",
                &at_host(db.url(&db.operator)),
                "postgres",
                sql(&db, table),
            )
            .await;
            let spec = mysql::boundary(
                "Enforce",
                json!({"tables": [{"schema": "app", "name": table}]}),
            )["spec"]
                .take();
            declare(
                &labs,
                index,
                "mysql",
                &at_host(mysql.url("fencedlock")),
                "mysql",
                spec,
            )
            .await;
            let spec = json!({"type": "Redis", "mode": "Enforce",
                "redis": {"keys": [format!("{table}:*")], "exemptUsers": [{"user": "adm", "reason": "r"}]}});
            declare(
                &labs,
                index,
                "redis",
                &at_host(redis.url("fencedlock", "op")),
                "redis",
                spec,
            )
            .await;
            // One namespace has another login on the same server twice.
            declare(
                &labs,
                0,
                &format!("own-{table}"),
                &own.url(&own.operator),
                "postgres",
                sql(&own, table),
            )
            .await;
        }
        let first = operator(&labs).await;

        for (lab, other) in [(red, blue), (blue, red)] {
            for name in ["postgres", "mysql", "redis"] {
                let status = until_shared(lab, name, true).await.status.unwrap();
                assert!(
                    !json!(status.problems)
                        .to_string()
                        .contains(&other.namespace)
                );
            }
        }
        for name in ["own-t", "own-next"] {
            until_shared(red, name, false).await;
        }

        // The end of one problem shows that the next operator has had the time to end the others.
        first.stop().await;
        let before = red.boundaries().list(&Default::default()).await.unwrap();
        blue.boundaries()
            .delete("redis", &Default::default())
            .await
            .unwrap();
        let _second = operator(&labs).await;
        let last = until_shared(red, "redis", false).await;
        let since = before.metadata.resource_version.unwrap();
        let mut changes = red
            .boundaries()
            .watch(&Default::default(), &since)
            .await
            .unwrap()
            .boxed();
        loop {
            let WatchEvent::Modified(boundary) = changes.try_next().await.unwrap().unwrap() else {
                continue;
            };
            match boundary.name_any().as_str() {
                "redis" if boundary.resource_version() == last.resource_version() => break,
                "redis" => {}
                name => assert_eq!(
                    reports_shared_login(&boundary),
                    !name.starts_with("own-"),
                    "{name}"
                ),
            }
        }

        // Another user, in the same Secret.
        let login = name_for(&blue.namespace);
        mysql.sql(&format!("create user {login} identified by '{login}'"));
        let mut boundary =
            serde_json::to_value(blue.boundaries().get("mysql").await.unwrap()).unwrap();
        boundary["status"].take();
        let shell = Shell::new(blue);
        let script = shell.run_for_output(&format!(
            "echo '{boundary}' | fencedlock guard print --operator-role {login}"
        ));
        mysql.sql(&script);
        let secret = json!({"stringData": {"url": mysql.url(&login)}});
        shell.run(&format!(
            "kubectl patch secret mysql -n {} -p '{secret}'",
            blue.namespace
        ));

        // The former login can still change the guard, so the namespace has to accept that while the other one uses it.
        blue.until("mysql", "a bypass", |status| {
            json!(status.problems).to_string().contains("BypassFound")
        })
        .await;
        let exempt = ["admin", "fencedlock"].map(|user| json!({"user": user, "reason": "trusted"}));
        blue.patch_boundary("mysql", json!({"mysql": {"exemptUsers": exempt}}))
            .await;
        for lab in [red, blue] {
            until_shared(lab, "mysql", false).await;
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn teams_on_one_mysql_server_need_consent_and_get_no_privilege_on_each_others_rows() {
        let (labs, server) = (namespaces().await, mysql::Server::new());
        server.sql(
            "drop user fencedlock, worker, web; create user red, blue, next; create schema other;
             create table other.t like app.t; create table app.next like app.t;
             grant insert on app.t to red; grant insert on other.t to blue; grant insert on app.next to next",
        );
        let [red, blue] = [0, 1].map(|index| Team::on_mysql(&labs, index, &server));
        let _operator = operator(&labs).await;
        red.shell.run(&red.init("job", "--writer-role red"));
        red.enforce("job").await;

        let database = blue.init("job", "--writer-role blue");
        blue.shell.assert_fails(&database, REFUSED);
        blue.shell.run(&format!("{TRUST}; {database}"));
        blue.enforce("job").await;
        // In the first team's schema.
        blue.shell.run(&blue.init("next", "--writer-role next"));
        blue.enforce("next").await;

        red.assert_enforced("job");
        let url = blue.url("job");
        let password = url.split_once('@').unwrap().0.rsplit(':').next().unwrap();
        for statement in [
            "select * from app.t",
            "delete from app.t",
            "drop table app.t",
        ] {
            let client = format!(
                "mariadb --no-defaults -h 127.0.0.1 -P {} -u {} -p{password}",
                server.port,
                blue.login()
            );
            blue.shell
                .assert_fails(&format!("{client} -e '{statement}'"), "ERROR 1142");
        }
        assert!(!blue.shell.run("cat */manifests/*").contains(&red.login()));

        // The name excuses only what every login of the operator has.
        server.sql(&format!("grant drop on app.t to {}", blue.login()));
        until_bypass(&red, "has DROP on table").await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn teams_with_their_own_postgres_databases_get_nothing_of_each_other() {
        let labs = namespaces().await;
        let server = postgres_server("teams-apart", &["red", "blue"]).await;
        let teams = [(0, "red"), (1, "blue")]
            .map(|(index, name)| (Team::on_postgres(&labs, index, &server, name), name));
        let _operator = operator(&labs).await;

        let mut writers = Vec::new();
        for (team, name) in &teams {
            writers.push(create_table(&server, name, name).await);
            team.shell.run(&team.init("job", ""));
            team.enforce("job").await;
        }

        for ((team, _), (other, name)) in teams.iter().zip(teams.iter().rev()) {
            assert_separated(&server, name, &team.url("job"), name, &other.login()).await;
            team.assert_enforced("job");
        }

        // The second team's next table belongs to a role that has the first team's rows.
        let [(red, _), (blue, _)] = &teams;
        let root = connect(&server.url("postgres", "blue")).await;
        create_table(&server, "blue", "common").await;
        let owner = format!("alter table common owner to {}_tables", red.login());
        root.batch_execute(&owner).await.unwrap();
        blue.shell
            .assert_fails(&blue.init("next", "--writer-role common"), REFUSED);
        assert_separated(&server, "red", &blue.url("job"), "red", &red.login()).await;
    }

    /// The steps are those of docs/postgres.md, Replace or restrict the role.
    #[tokio::test(flavor = "multi_thread")]
    async fn a_namespace_leaves_a_shared_postgres_login() {
        let labs = namespaces().await;
        let server = postgres_server("teams-leaving", &["red", "blue"]).await;
        let [red, blue] = [(0, "red"), (1, "blue")]
            .map(|(index, name)| Team::on_postgres(&labs, index, &server, name));
        let store_url = |url: String| {
            blue.shell.run(&format!(
                "kubectl create secret generic job-fencedlock -n {} --from-literal='url={url}' --dry-run=client -o yaml | kubectl apply -f -",
                blue.lab.namespace
            ))
        };
        let _operator = operator(&labs).await;
        let _red = create_table(&server, "red", "red").await;
        let _blue = create_table(&server, "blue", "blue").await;
        red.shell
            .run(&red.init("job", "--operator-role fencedlock"));
        red.enforce("job").await;
        let database = blue.init("job", "--operator-role fencedlock");
        blue.shell.assert_fails(
            &format!("export FROM_NAMESPACE={}; {database}", red.lab.namespace),
            "no Secret of namespace",
        );
        store_url(red.url("job").replace("/red?", "/blue?"));
        blue.shell.run("sed 's/mode: Observe/mode: Enforce/' job/manifests/lock.yaml | kubectl apply -f job/manifests/rbac.yaml -f -");
        for lab in &labs {
            until_shared(lab, "job", true).await;
        }

        let root = connect(&server.url("postgres", "blue")).await;
        let replace = "create role own login password 'own'; create role own_tables role own, master;
            grant create on database blue to own; grant blue, pg_read_all_stats, pg_signal_backend to own;
            reassign owned by fencedlock to own;
            reassign owned by fencedlock_tables to own_tables; drop owned by fencedlock_tables";
        root.batch_execute(replace).await.unwrap();
        let master = connect(&server.url("master", "blue")).await;
        master
            .batch_execute("revoke blue from fencedlock")
            .await
            .unwrap();
        store_url(server.url("own", "blue"));

        for lab in &labs {
            until_shared(lab, "job", false).await;
        }
        assert_separated(&server, "blue", &red.url("job"), "blue", "own").await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn teams_on_one_redis_server_need_consent_and_get_no_permission_on_each_others_keys() {
        let (labs, server) = (namespaces().await, redis::Server::new());
        server.query("ACL DELUSER fencedlock").await;
        let [red, blue] = [0, 1].map(|index| Team::on_redis(&labs, index, &server));
        let _operator = operator(&labs).await;
        red.shell.run(&red.init("job", "--keys 'red:*'"));
        red.enforce("job").await;

        let database = blue.init("job", "--keys 'blue:*'");
        blue.shell.assert_fails(&database, REFUSED);
        blue.shell.run(&format!("{TRUST}; {database}"));
        blue.enforce("job").await;

        red.assert_enforced("job");
        let mut session = redis::connect(&blue.url("job")).await.unwrap();
        for command in ["GET red:x", "DEL red:x"] {
            let reply = redis::reply_to(&mut session, command).await;
            assert!(reply.contains("NOPERM"), "{reply}");
        }

        // The name excuses only what every login of the operator has.
        server
            .query(&format!("ACL SETUSER {} +flushall", blue.login()))
            .await;
        until_bypass(&red, "run FLUSHALL").await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn no_password_is_in_the_arguments_of_psql_or_in_the_servers_log() {
        let labs = namespaces().await;
        let server = postgres_server("passwords", &["shop"]).await;
        let admin = connect(&server.url("postgres", "shop")).await;
        let mut team = Team::on_postgres(&labs, 0, &server, "shop");
        let _writer = create_table(&server, "shop", "shop").await;
        let database = team.init("job", "");
        for sql in [
            r"create role chief superuser login password 'se cret@/%41\n&é'",
            "alter role chief set log_statement = 'all'",
        ] {
            admin.batch_execute(sql).await.unwrap();
        }

        // This psql records its arguments.
        team.shell.run(
            r#"mkdir bin; printf '#!/bin/sh\necho "$*" >> arguments\nexec %s "$@"\n' "$(command -v psql)" > bin/psql; chmod +x bin/psql"#,
        );
        team.shell
            .variables
            .push(("IN_TERMINAL", IN_TERMINAL.to_owned()));
        let (encoded, place) = (
            "se%20cret%40%2f%2541%5Cn%26%C3%A9",
            format!("127.0.0.1:{}/shop", server.port),
        );
        let in_terminal =
            format!(r#"timeout 60 python3 -c "$IN_TERMINAL" '{database}' 'se cret@/%41\n&é'"#);
        let plain = format!("PLAIN_PASSWORD=yes {database}");
        let on_neon = format!(
            "psql -Xc 'create role neon_superuser' '{}'; {database}",
            server.url("postgres", "shop")
        );
        let log = || std::fs::read_to_string(server.dir.join("data.log")).unwrap();

        for (url, command) in [
            (format!("chief:{encoded}@{place}"), &database),
            (
                format!("chief@{place}?connect_timeout=30&password={encoded}&sslmode=prefer"),
                &in_terminal,
            ),
            (format!("chief@{place}"), &in_terminal),
            (format!("chief:{encoded}@{place}"), &plain),
            (format!("chief:{encoded}@{place}"), &on_neon),
        ] {
            let output = team.shell.run(&format!(
                "export PATH=\"$PWD/bin:$PATH\" RESET_PASSWORD=yes FENCEDLOCK_DATABASE_URL='postgres://{url}'
                 {command}; echo 'select 1' > one.sql
                 FENCEDLOCK_DATABASE_URL='postgres://chief:{encoded}@{place}' sh job/database.sh --apply one.sql"
            ));
            assert!(
                !output.contains("Enter") && !output.contains("se cret"),
                "{output}"
            );

            let stored = team.url("job");
            connect(stored.split_once('?').unwrap().0).await;
            let password = stored
                .split_once('@')
                .unwrap()
                .0
                .rsplit(':')
                .next()
                .unwrap();
            assert!(
                log().contains("create role") && !log().contains(password),
                "{url}: {command}"
            );

            let arguments = team.shell.run("cat arguments");
            assert!(
                arguments.contains("chief@")
                    && !arguments.contains("cret")
                    && !arguments.contains(password),
                "{arguments}"
            );
            team.shell.run(&format!(
                "kubectl delete secret job-fencedlock -n {}",
                team.lab.namespace
            ));
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn no_password_is_in_the_logs_of_mysql() {
        let labs = namespaces().await;
        let server = mysql::Server::with_options(&["--general-log", "--log-output=TABLE"]);
        let team = Team::on_mysql(&labs, 0, &server);
        let database = team.init("job", "--writer-role worker");

        // It creates the user, and then resets its password twice.
        for (plain, is_logged) in [("no", false), ("no", false), ("yes", mysql::is_mariadb())] {
            team.shell.run(&format!(
                "{TRUST}; RESET_PASSWORD=yes PLAIN_PASSWORD={plain} {database}"
            ));

            let stored = team.url("job");
            let (login, _) = stored.split_once('@').unwrap();
            let (_, password) = login.rsplit_once(':').unwrap();
            team.shell.run(&format!(
                "mariadb --no-defaults -h 127.0.0.1 -P {} -u {} -p{password} -e 'do 0'",
                server.port,
                team.login()
            ));

            let logs = server.sql("select argument from mysql.general_log; show binlog events");
            assert_eq!(logs.contains(password), is_logged, "PLAIN_PASSWORD={plain}");
            team.shell.run(&format!(
                "kubectl delete secret job-fencedlock -n {}",
                team.lab.namespace
            ));
        }
    }
}
