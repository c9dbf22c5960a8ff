//! A new user's mistakes take three rounds to `Enforced`, with nothing but the printed fixes. A round is one change and
//! one look. The last two start from correct manifests, so they are also the set-up without mistakes.
//!
//! For the other types of boundary, only the first look is tested.

use std::fs;

use fencedlock_core::api::Verdict;
use fencedlock_lab::{
    Lab,
    lease::acquired_at,
    service_account::{ACCOUNT, Fixture, LOCK},
};
use fencedlock_test_servers::{
    mysql,
    postgres::{self, Db, sqlstate, text},
    redis,
};
use fencedlock_testkit::eventually;
use serde_json::{Value, json};

use crate::{init::Shell, objects::ObjectFixture};

/// The script after a user has read it, and agrees with each fix that needs a check.
pub fn checked(script: &str) -> String {
    script.replace("echo 'Skipped a fix that needs your check' || ", "")
}

/// Like [`checked`], for a user who also accepts each risk, and says why.
pub fn accepted(script: &str) -> String {
    checked(script)
        .replace("echo 'Skipped a fix that accepts a risk' || ", "")
        .replace("TODO: say why this is safe", "we trust it")
}

struct User<'a> {
    lab: &'a Lab,
    shell: Shell<'a>,
}

impl<'a> User<'a> {
    /// Writes a lock, and a boundary with a typo in its lock's name. The Secret has the URL under another key than the
    /// boundary names, and the operator may not read it.
    fn new(lab: &'a Lab, client: String, url: &str, (type_, mut store): (&str, Value)) -> Self {
        let mut shell = Shell::new(lab);
        shell.variables = vec![("CLIENT_FOR_DB", client), ("URL", url.to_owned())];
        shell.run(&format!(
            "mkdir manifests; kubectl create secret generic db -n {} --from-literal=uri=\"$URL\"",
            lab.namespace
        ));
        store["connection"] = json!({"secretKeyRef": {"name": "db", "key": "url"}});
        let lock = json!({"class": "CorrectnessCritical", "purpose": "p", "coordinator": {"lease": {"name": "tally"}}, "writeBoundaries": ["db"]});
        let boundary =
            json!({"lockRef": {"name": "taly"}, "type": type_, type_.to_lowercase(): store});
        for (kind, name, spec) in [
            ("FencedLock", "tally", lock),
            ("WriteBoundary", "db", boundary),
        ] {
            let object = json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": kind, "metadata": {"name": name}, "spec": spec});
            fs::write(
                shell.path(&format!("manifests/{name}.json")),
                object.to_string(),
            )
            .unwrap();
        }
        Self { lab, shell }
    }

    /// Returns the exit code and the output.
    fn check(&self, flags: &str) -> (i32, String) {
        let namespace = &self.lab.namespace;
        let command = format!(
            "fencedlock check -f manifests -n {namespace} --operator {namespace}/fencedlock {flags} 2>&1"
        );
        let output = self.shell.command(&command).output().unwrap();
        (
            output.status.code().unwrap(),
            String::from_utf8(output.stdout).unwrap(),
        )
    }

    /// The first round. Returns the fixes.
    fn look_at_manifests(&self, expected: &[&str]) -> String {
        let (code, report) = self.check("");
        let common = [
            "Did you mean \"tally\"?",
            "Did you mean \"uri\"?",
            "SecretForbidden",
        ];
        assert!(
            code == 1
                && common
                    .iter()
                    .chain(expected)
                    .all(|part| report.contains(part)),
            "{report}"
        );
        let fixes = self.check("--fixes").1;
        assert!(
            !fixes.contains("guard print") && !fixes.contains("no fix to paste"),
            "{report}\n{fixes}"
        );
        assert!(
            !format!("{report}{fixes}").contains("@127.0.0.1"),
            "a URL was printed"
        );
        assert_eq!(
            self.shell.run(&format!(
                "kubectl get fl,wb -n {} -o name",
                self.lab.namespace
            )),
            ""
        );
        fixes
    }

    /// Runs a script, and makes the changes that it prints in the manifests.
    fn follow(&self, script: &str) {
        for change in self
            .shell
            .run_for_output(script)
            .split("# Set these fields of ")
            .skip(1)
        {
            let (heading, fields) = change.split_once('\n').unwrap();
            let path = self.shell.path(
                heading
                    .split_once(" in ")
                    .unwrap()
                    .1
                    .split_once(':')
                    .unwrap()
                    .0,
            );
            let mut object: Value =
                serde_json::from_str(&fs::read_to_string(&path).unwrap()).unwrap();
            fencedlock_testkit::json::merge(
                &mut object,
                serde_saphyr::from_str(fields.split("Skipped").next().unwrap()).unwrap(),
            );
            fs::write(path, object.to_string()).unwrap();
        }
    }

    /// The second and the third round.
    async fn apply_and_enforce(&self, fixes: &str) {
        let Self { lab, shell } = self;
        self.follow(fixes);
        // The API server applies a new RoleBinding only after a delay.
        eventually("the check to pass", async || {
            let (code, report) = self.check("");
            if code == 0 {
                Ok(())
            } else {
                Err(format!("{fixes}\n{report}"))
            }
        })
        .await;
        let _operator = lab.operator_with_short_timers().await;
        shell.run(&format!("kubectl apply -f manifests -n {}", lab.namespace));
        lab.lease("tally")
            .put(
                Some(&format!("x_{}", "a".repeat(64))),
                Some(0),
                acquired_at(0),
            )
            .await;
        let status = format!("fencedlock status tally -n {}", lab.namespace);
        let switch = shell
            .until_output(&format!("{status} --fixes"), "mode: \"Enforce\"")
            .await;
        assert!(
            !switch.contains("# 2."),
            "the operator has found more than the check:\n{}",
            shell.run(&status)
        );

        shell.run(&checked(&switch));
        lab.until("tally", "Enforced", |status| {
            status.verdict == Some(Verdict::Enforced)
        })
        .await;
        assert!(
            shell
                .run(&status)
                .contains("If deleted:    the guard stays closed")
        );
    }
}

/// Checks a boundary with this spec, and its lock. Returns the exit code and the output.
fn check_boundary(lab: &Lab, mut spec: Value, flags: &str) -> (i32, String) {
    spec["lockRef"] = json!({"name": LOCK});
    let lock = json!({"class": "CorrectnessCritical", "purpose": "p", "coordinator": {"lease": {"name": LOCK}}, "writeBoundaries": ["b"]});
    let shell = Shell::new(lab);
    shell.run("mkdir manifests");
    for (kind, name, spec) in [("FencedLock", LOCK, lock), ("WriteBoundary", "b", spec)] {
        let object = json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": kind, "metadata": {"name": name}, "spec": spec});
        fs::write(
            shell.path(&format!("manifests/{name}.json")),
            object.to_string(),
        )
        .unwrap();
    }
    let command = format!(
        "fencedlock check -f manifests -n {} {flags} 2>&1",
        lab.namespace
    );
    let output = shell.command(&command).output().unwrap();
    (
        output.status.code().unwrap(),
        String::from_utf8(output.stdout).unwrap(),
    )
}

#[track_caller]
fn assert_reports((code, report): (i32, String), expected_code: i32, parts: &[&str]) {
    assert!(
        code == expected_code && parts.iter().all(|part| report.contains(part)),
        "{code}\n{report}"
    );
}

/// Grants a permission in the lab's namespace. `rule` and `subject` are flags of kubectl.
fn grant(lab: &Lab, role: &str, rule: &str, subject: &str) {
    let create = format!("kubectl create -n {}", lab.namespace);
    Shell::new(lab).run(&format!(
        "{create} role {role} {rule}; {create} rolebinding {role} --role={role} {subject}"
    ));
}

const REQUEST_TOKENS: &str = "--verb=create --resource=serviceaccounts/token";

mod extended {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn mysql_takes_three_rounds() {
        let (lab, server) = (Lab::new().await, mysql::Server::start(&[]));
        server.sql(
            "create user admin identified by 'admin', fencedlock identified by 'fencedlock', worker identified by 'worker';
         grant all on *.* to admin with grant option; create schema yard; grant all on yard.* to worker;
         create table yard.orders (id int); create table yard.sums (id int)",
        );
        let store = json!({"tables": [{"schema": "yard", "name": "order"}], "writerUsers": ["worker"],
            "exemptUsers": [{"user": "admin", "reason": "break-glass"}]});
        let client = format!(
            "mariadb --no-defaults -h 127.0.0.1 -P {} -u admin -padmin",
            server.port
        );
        let user = User::new(&lab, client, &server.url("fencedlock"), ("MySQL", store));
        // As when the script of the guide ends at the mistyped table.
        let blind = user.check("--fixes").1;
        let grants: Vec<_> = blind
            .lines()
            .filter(|line| line.starts_with("GRANT "))
            .take_while(|line| !line.contains("`order`"))
            .collect();
        server.sql(&grants.join("\n"));

        let fixes = user.look_at_manifests(&[
            "Did you mean \"yard.orders\"?",
            "PrivilegeMissing",
            "yard.sums",
            "UnclaimedWritesPass",
        ]);
        assert_eq!(server.sql("show schemas like 'fencedlock'"), "");
        user.apply_and_enforce(&checked(&fixes)).await;
        assert_eq!(
            server
                .session("worker")
                .await
                .code("insert into yard.sums values (1)")
                .await,
            mysql::NO_CLAIM
        );
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn redis_takes_three_rounds() {
        let (lab, server) = (Lab::new().await, redis::Server::new());
        for user in [
            "default ~* +@all",
            "shop on >shop ~shop:* ~ledger:1* +@all -@admin",
            "fencedlock -client|kill -blpop",
        ] {
            server.query(&format!("ACL SETUSER {user}")).await;
        }
        let client = format!(
            "redis-cli --no-auth-warning -u {}",
            server.url("adm", "adm")
        );
        let user = User::new(
            &lab,
            client,
            &server.url("fencedlock", "op"),
            ("Redis", json!({"keys": ["ledger:*"]})),
        );

        let before = server.query("ACL LIST").await;
        let fixes = user.look_at_manifests(&[
            "+client|kill +blpop",
            "user \"default\"",
            "user \"shop\"",
            "user \"adm\"",
        ]);
        assert_eq!(server.query("ACL LIST").await, before);
        user.apply_and_enforce(&accepted(&fixes)).await;
        let mut shop = redis::connect(&server.url("shop", "shop")).await.unwrap();
        assert_eq!(redis::reply_to(&mut shop, "SET shop:1 x").await, "OK");
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn the_check_audits_a_conditional_update() {
        let (lab, db) = (Lab::new().await, Db::new().await);
        db.admin
            .batch_execute("alter table t add column last_fence int not null default 0")
            .await
            .unwrap();
        let url = format!("--from-literal=url={}", db.url(&db.operator));
        lab.plane.kubectl(
            &[
                "create",
                "secret",
                "generic",
                "db",
                "-n",
                &lab.namespace,
                &url,
            ],
            "",
        );
        let update = json!({"statement": "UPDATE t SET v = $2, last_fence = $3 WHERE id = $1 AND last_fence < $3 RETURNING id",
            "parameters": {"key": 1, "payload": 2, "epoch": 3}, "fenceColumn": "last_fence"});
        let spec = json!({"type": "Postgres", "writesPerEpoch": "Once", "postgres": {
            "connection": {"secretKeyRef": {"name": "db", "key": "url"}}, "conditionalUpdate": update,
            "tables": [{"schema": "public", "name": "t"}], "writerRoles": [db.writer]}});
        let defects = ["FenceColumn32Bit", "has INSERT, DELETE, TRUNCATE"];
        assert_reports(check_boundary(&lab, spec.clone(), ""), 1, &defects);

        let repair = format!(
            "alter table t alter last_fence type bigint; revoke all on t from {0}; grant select, update (v, last_fence) on t to {0}",
            db.writer
        );
        db.admin.batch_execute(&repair).await.unwrap();
        let (_, report) = check_boundary(&lab, spec, "");
        assert!(
            report.contains("EpochNotBounded") && !defects.iter().any(|part| report.contains(part)),
            "{report}"
        );
        assert_eq!(
            text(
                &db.admin,
                "select string_agg(v || last_fence, '' order by id) from t"
            )
            .await,
            "a0b0"
        );
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn the_check_reads_kubernetes_targets_policies_and_rbac() {
        let objects = ObjectFixture::new().await;
        let lab = &objects.lab;
        let web = || {
            lab.plane.kubectl(
                &[
                    "get",
                    "configmap",
                    "web",
                    "-n",
                    &lab.namespace,
                    "-o",
                    "json",
                ],
                "",
            )
        };
        let before = web();
        let targets = json!([{"resource": "configmaps", "names": ["web", "later"]}]);
        let mut spec = json!({"type": "Kubernetes", "kubernetes": {"claim": "PodIdentity", "targets": targets}});
        assert_reports(
            check_boundary(lab, spec.clone(), ""),
            0,
            &["created: configmaps \"later\""],
        );
        assert_reports(
            check_boundary(lab, spec.clone(), "--operator other/operator"),
            1,
            &["the policies name"],
        );

        // Another subject's permission is a finding of the audit, and no problem of the lock.
        grant(lab, "tokens", REQUEST_TOKENS, "--user=intern");
        spec["mode"] = json!("Enforce");
        assert_reports(
            check_boundary(lab, spec, ""),
            1,
            &["Found 1 problem", "CreateNotFenced"],
        );
        assert_eq!(web(), before);
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn the_check_reads_an_accounts_enrolment_and_rbac_or_names_the_missing_permission() {
        let fixture = Fixture::new().await;
        let lab = &fixture.lab;
        let operator = format!("--operator {}/fencedlock", lab.namespace);
        let spec = |name: &str, mode: &str| json!({"type": "ServiceAccount", "mode": mode, "serviceAccount": {"name": name}});
        let check = |name: &str, mode: &str| check_boundary(lab, spec(name, mode), &operator);
        assert_reports(check(ACCOUNT, "Enforce"), 0, &[]);
        assert_reports(
            check("later", "Observe"),
            0,
            &["later does not exist yet", "is not enrolled"],
        );
        assert_reports(check("later", "Enforce"), 1, &["NotEnrolled"]);
        grant(lab, "tokens", REQUEST_TOKENS, "--user=intern");
        assert_reports(check(ACCOUNT, "Enforce"), 0, &[]);

        let account = format!("--serviceaccount={}:{ACCOUNT}", lab.namespace);
        grant(lab, "own-tokens", REQUEST_TOKENS, &account);
        assert_reports(check(ACCOUNT, "Enforce"), 1, &["serviceaccounts/token"]);

        grant(
            lab,
            "reader",
            "--verb=list --resource=fencedlocks.fencedlock.dev,writeboundaries.fencedlock.dev",
            &account,
        );
        let flags = format!(
            "{operator} --kubeconfig {}",
            lab.kubeconfig_of(ACCOUNT, || {}).display()
        );
        // The API server applies a new RoleBinding only after a delay.
        let unread = eventually("the account to list locks", async || {
            let (code, report) = check_boundary(lab, spec(ACCOUNT, "Enforce"), &flags);
            if report.contains("cannot be listed") {
                Err(report)
            } else {
                Ok((code, report))
            }
        })
        .await;
        assert_reports(
            unread,
            2,
            &[
                "cannot list resource \"rolebindings\"",
                "bypass its guard could not be read",
            ],
        );
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn postgres_takes_three_rounds() {
        let (lab, server) = (Lab::new().await, postgres::Server::start("rounds", &[]));
        let db = Db::on(&server).await;
        let Db {
            name,
            operator,
            writer,
            ..
        } = &db;
        let forgotten = "\"sum's $(false)\"";
        let tables = format!(
            "revoke {writer} from {operator}; revoke create on database {name} from {operator}; create role accounts;
             create table payslips (id serial); alter table payslips owner to {writer};
             create table runs (id int); create table {forgotten} (id int); alter table {forgotten} owner to accounts;
             grant all on runs to {writer}; grant insert on {forgotten} to {writer}"
        );
        db.admin.batch_execute(&tables).await.unwrap();
        let tables = ["t", "payslip", "runs"].map(|name| json!({"schema": "public", "name": name}));
        let store = json!({"tables": tables, "writerRoles": [format!("{writer}x")]});
        let user = User::new(
            &lab,
            format!("psql -X {}", db.url("postgres")),
            &db.url(operator),
            ("Postgres", store),
        );

        let catalogue =
            "select (select count(*) from pg_class) + (select count(*) from pg_namespace) || ''";
        let before = text(&db.admin, catalogue).await;
        let role = format!("Did you mean \"{writer}\"?");
        let fixes = user.look_at_manifests(&[
            "Did you mean \"public.payslips\"?",
            &role,
            "sum's",
            "owns table",
        ]);
        assert_eq!(text(&db.admin, catalogue).await, before);
        user.apply_and_enforce(&checked(&fixes)).await;

        let former = db.session(writer).await;
        assert_eq!(
            sqlstate(&former, &format!("insert into {forgotten} values (1)")).await,
            "FL001"
        );
        let owner = db
            .session_with_claim(&format!("{}/tally=1@x_{}", lab.namespace, "a".repeat(64)))
            .await;
        assert_eq!(
            sqlstate(&owner, "insert into payslips default values").await,
            "ok"
        );
    }
}
