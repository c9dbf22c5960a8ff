//! Shared tables and epochs from the database, with a real operator and database.

use fencedlock_core::api::{
    Fenced, FencedLock, LimitName, Verdict, WriteBoundary, conditions::lock as on,
};
use fencedlock_lab::{Lab, RunningOperator, condition, lease::acquired_at};
use fencedlock_test_servers::postgres::{Db, sqlstate, text, until};
use kube::api::{Patch, PatchParams};
use serde_json::{Value, json};
use tokio_postgres::Client;

use crate::{
    external_locks::external_lock,
    postgres::{boundary, critical_lock},
    recover::recover,
    revoke::revoke,
};

const UPDATE: &str = "update t set v = v";

/// Creates a role that writes `t` without holding the lock.
async fn web_role(db: &Db) -> String {
    let Db { name, operator, .. } = db;
    let sql = format!(
        "create role {name}_web login password '{name}_web'; grant select, update on t to {name}_web; \
         grant {name}_web to {operator}"
    );
    db.admin.batch_execute(&sql).await.unwrap();
    format!("{name}_web")
}

pub fn shared(db: &Db, mut table: Value, shared_with: &[&str]) -> Value {
    let mut spec = boundary(db, "Enforce");
    table["schema"] = "public".into();
    spec["postgres"].as_object_mut().unwrap().remove("tables");
    spec["postgres"]["sharedTables"] = json!([table]);
    spec["postgres"]["sharedWith"] = json!(shared_with);
    spec
}

pub fn keyed_lock() -> Value {
    let external = json!({"system": "Redis", "token": "RandomOwnerId", "epochs": "Database", "key": "report:{id}"});
    let mut lock = critical_lock();
    lock["coordinator"] = json!({"external": external});
    lock
}

pub async fn start(lab: &Lab, db: &Db, lock: Value, boundary: Value) -> RunningOperator {
    lab.share_secret(db).await;
    let operator = lab.operator_with_short_timers().await;
    lab.declare_spec("a", lock).await;
    lab.declare_boundary("db", boundary).await;
    operator
}

/// Makes `holder` the owner of the Lease, and connects with its claim.
async fn owner(lab: &Lab, db: &Db, epoch: u8, holder: &str) -> Client {
    lab.lease("a")
        .put(Some(holder), Some(epoch.into()), acquired_at(epoch.into()))
        .await;
    lab.until_active("a", epoch.into(), holder).await;
    db.session_with_claim(&lab.claim(epoch.into(), holder))
        .await
}

/// Takes a key, and connects with its claim.
pub async fn key_owner(lab: &Lab, db: &Db, key: &str) -> Client {
    let app = db.session(&db.writer).await;
    let ticket = text(
        &app,
        &format!("select fencedlock.ticket('{}/a')", lab.namespace),
    )
    .await;
    let take = format!(
        "select fencedlock.take_key('{}/a', {ticket}, '{key}')",
        lab.namespace
    );
    db.session_with_claim(&text(&app, &take).await).await
}

pub async fn until_status(lab: &Lab, reason: &str, fenced: Fenced) -> FencedLock {
    let what = format!("{reason}, fenced: {fenced}");
    lab.until("a", &what, |s| {
        s.reason.as_deref() == Some(reason) && s.fenced == Some(fenced)
    })
    .await
}

async fn until_enforced(lab: &Lab) -> FencedLock {
    until_status(lab, "AllBoundariesProven", Fenced::Yes).await
}

#[tokio::test(flavor = "multi_thread")]
async fn shared_table_is_enforced_after_the_first_claimed_write() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    let web = web_role(&db).await;
    let _operator = start(
        &lab,
        &db,
        critical_lock(),
        shared(&db, json!({"name": "t"}), &[&web]),
    )
    .await;
    let first = owner(&lab, &db, 1, "x").await;
    let web = db.session(&web).await;
    assert_eq!(sqlstate(&web, UPDATE).await, "ok");
    until_status(&lab, "NoClaimSeen", Fenced::No).await;
    assert_eq!(sqlstate(&first, UPDATE).await, "ok");
    until_enforced(&lab).await;

    let second = owner(&lab, &db, 2, "y").await;
    let unclaimed = db.session(&db.writer).await;
    for (client, expected) in [
        (&first, "FL002"),
        (&unclaimed, "FL001"),
        (&second, "ok"),
        (&web, "ok"),
    ] {
        assert_eq!(sqlstate(client, UPDATE).await, expected);
    }
}

/// An application that is rolled back keeps writing, as a role that needs no claim.
#[tokio::test(flavor = "multi_thread")]
async fn a_lock_whose_expected_claims_stop_is_unproven_until_the_next_one() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    let web = web_role(&db).await;
    let mut spec = shared(&db, json!({"name": "t"}), &[&web]);
    spec["expectClaimsEvery"] = "1h".into();
    let _operator = start(&lab, &db, critical_lock(), spec).await;
    let worker = owner(&lab, &db, 1, "x").await;
    assert_eq!(sqlstate(&worker, UPDATE).await, "ok");
    until_enforced(&lab).await;

    let two_hours_pass = "select setval(oid, pg_sequence_last_value(oid) - 7200) from pg_class \
                          where relkind = 'S' and relname ~ '_last_claim$' and relname !~ 'canary'";
    db.admin.batch_execute(two_hours_pass).await.unwrap();
    assert_eq!(sqlstate(&db.session(&web).await, UPDATE).await, "ok");
    let lock = until_status(&lab, "NoClaimSeen", Fenced::No).await;
    assert_eq!(lock.status.unwrap().verdict, Some(Verdict::Unproven));
    until_printed(
        &lab,
        &["status", "a"],
        "longer than spec.expectClaimsEvery (1h)",
    )
    .await;
    let boundaries = kube::Api::<WriteBoundary>::namespaced(lab.admin.clone(), &lab.namespace);
    let times = boundaries
        .get("db")
        .await
        .unwrap()
        .status
        .clone()
        .unwrap_or_default();
    let silence = times
        .checked_at
        .unwrap()
        .0
        .duration_since(times.last_claim_at.unwrap().0);
    assert!((119..130).contains(&silence.as_mins()), "{silence:#}");

    assert_eq!(sqlstate(&worker, UPDATE).await, "ok");
    until_enforced(&lab).await;
}

/// Repeats a command until its output contains a text, and returns that output.
pub async fn until_printed(lab: &Lab, args: &[&str], expected: &str) -> String {
    lab.until_shown(expected, async || {
        let output = lab.fencedlock(args);
        if output.contains(expected) {
            Ok(output)
        } else {
            Err(output)
        }
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn revoke_and_recover_void_the_claims_of_all_keys() {
    const KEYS: [&str; 2] = ["customer-ann", "customer-bob"];
    let lab = Lab::new().await;
    let db = Db::new().await;
    let _operator = start(&lab, &db, keyed_lock(), boundary(&db, "Enforce")).await;
    until_enforced(&lab).await;
    for command in ["revoke", "recover"] {
        let owners = [
            key_owner(&lab, &db, KEYS[0]).await,
            key_owner(&lab, &db, KEYS[1]).await,
        ];
        for owner in &owners {
            assert_eq!(sqlstate(owner, UPDATE).await, "ok");
        }
        until_printed(&lab, &["drill", "a"], "\nPassed").await;
        until_printed(&lab, &["status", "a"], "Keys:          about 2").await;
        until_printed(&lab, &["audit", "--cluster", "-o", "html"], "Keys: about 2").await;
        let (code, printed) = if command == "revoke" {
            let (code, printed, errors) = revoke(&lab, &[]);
            (code, printed + &errors)
        } else {
            recover(&lab, &["--yes"])
        };
        assert!(
            code == 0 && printed.contains("all keys") && printed.contains("yes, proven"),
            "{printed}"
        );
        for owner in &owners {
            assert_eq!(sqlstate(owner, UPDATE).await, "FL002", "after {command}");
        }
    }
    assert_eq!(
        sqlstate(&key_owner(&lab, &db, KEYS[0]).await, UPDATE).await,
        "ok"
    );
    let lock = lab
        .until("a", "an epoch above the floor", |s| {
            s.verdict == Some(Verdict::Enforced)
                && s.epoch.is_some_and(|epoch| epoch.get() > 1_000_000)
        })
        .await;
    assert!(
        lock.status
            .is_some_and(|status| status.owner.is_none() && status.terms.is_empty())
    );
    let recorded = lab.plane.kubectl(
        &["get", "fencing,events", "-o", "yaml", "-n", &lab.namespace],
        "",
    );
    for unwanted in ["customer-", "RolledBack", "TakenInPart"] {
        assert!(!recorded.contains(unwanted), "{unwanted} in {recorded}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn moving_to_database_epochs_replaces_the_guard_at_once() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    let mut rarely_proven = boundary(&db, "Enforce");
    rarely_proven["proof"] = json!({"interval": "1h"});
    let _operator = start(&lab, &db, external_lock("Ordered", &["db"]), rarely_proven).await;
    until_enforced(&lab).await;
    let take = format!("select fencedlock.take('{}/a', 0, 7, 'x')", lab.namespace);
    let former = db
        .session_with_claim(&text(&db.session(&db.writer).await, &take).await)
        .await;
    assert_eq!(sqlstate(&former, UPDATE).await, "ok");

    let patch =
        Patch::Merge(json!({"spec": {"coordinator": {"external": {"epochs": "Database"}}}}));
    let generation = lab
        .locks()
        .patch("a", &PatchParams::default(), &patch)
        .await
        .unwrap()
        .metadata
        .generation;
    lab.until("a", "Enforced again", |s| {
        s.observed_generation == generation && s.verdict == Some(Verdict::Enforced)
    })
    .await;
    assert_eq!(sqlstate(&former, UPDATE).await, "FL002");
    assert_eq!(
        sqlstate(&key_owner(&lab, &db, "").await, UPDATE).await,
        "ok"
    );
}

/// One role runs the migrations and the workers. The table `lines` is declared before or after it exists.
async fn assert_migration_passes_while_enforcing(is_declared_first: bool) {
    let lab = Lab::new().await;
    let db = Db::new().await;
    let Db { writer, .. } = &db;
    let privileges =
        format!("alter table t owner to {writer}; grant create on schema public to {writer}");
    db.admin.batch_execute(&privileges).await.unwrap();
    let _operator = start(
        &lab,
        &db,
        keyed_lock(),
        shared(&db, json!({"name": "t"}), &[writer]),
    )
    .await;
    until_status(&lab, "NoClaimSeen", Fenced::No).await;
    let declare = async || {
        let tables = ["t", "lines"].map(|name| json!({"schema": "public", "name": name}));
        let patch = Patch::Merge(json!({"spec": {"postgres": {"sharedTables": tables}}}));
        lab.boundaries()
            .patch("db", &PatchParams::default(), &patch)
            .await
            .unwrap();
    };
    if is_declared_first {
        declare().await;
        lab.until("a", "the missing table", |s| {
            json!(s).to_string().contains("lines")
        })
        .await;
    }

    let former = key_owner(&lab, &db, "1").await;
    let current = key_owner(&lab, &db, "1").await;
    assert_eq!(sqlstate(&former, UPDATE).await, "FL002");
    let migration = "create table lines (id int); insert into lines select 1 from t; \
                     alter table t add note text; update t set note = ''; alter table t alter note set not null";
    assert_eq!(sqlstate(&db.session(writer).await, migration).await, "ok");
    if !is_declared_first {
        declare().await;
    }

    until(
        &db.admin,
        "select count(*) > 0 from pg_trigger where tgrelid = 'lines'::regclass",
        "t",
    )
    .await;
    for (client, expected) in [
        (&former, "FL002"),
        (&current, "ok"),
        (&db.session(writer).await, "ok"),
    ] {
        assert_eq!(sqlstate(client, "update lines set id = 2").await, expected);
    }
    until_status(&lab, "LimitNotAccepted", Fenced::Partly).await;
}

mod extended {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn one_role_that_owns_and_writes_is_partly_fenced() {
        let lab = Lab::new().await;
        let db = Db::new().await;
        db.admin
            .batch_execute(&format!("alter table t owner to {}", db.writer))
            .await
            .unwrap();
        let _operator = start(
            &lab,
            &db,
            critical_lock(),
            shared(&db, json!({"name": "t"}), &[&db.writer]),
        )
        .await;
        assert_eq!(
            sqlstate(&owner(&lab, &db, 1, "x").await, UPDATE).await,
            "ok"
        );
        until_status(&lab, "LimitNotAccepted", Fenced::Partly).await;
        let acceptance = json!({"covers": ["UnclaimedWritesPass"], "acceptedBy": "team", "reason": "one role",
            "expires": "2100-01-01T00:00:00Z"});
        lab.patch_boundary("db", json!({"riskAcceptance": acceptance}))
            .await;
        let fenced = condition(
            &until_status(&lab, "RiskAccepted", Fenced::Partly).await,
            on::FENCED,
        );
        assert!(
            fenced.status == "False" && fenced.message.contains("UnclaimedWritesPass"),
            "{fenced:?}"
        );
        for (args, expected) in [
            (&["status", "a"][..], "Fenced:       Partly"),
            (&["audit", "--cluster"], " Partly\n"),
            (
                &["audit", "--cluster", "-o", "json"],
                "\"fenced\": \"Partly\"",
            ),
            (&["audit", "--cluster", "-o", "html"], "Partly fenced: "),
        ] {
            until_printed(&lab, args, expected).await;
        }
        let events = lab
            .plane
            .kubectl(&["get", "events", "-n", &lab.namespace], "");
        assert!(!events.contains("Violated"), "{events}");
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn drill_with_real_workers_passes_only_if_they_compete_for_one_key() {
        let lab = Lab::new().await;
        let db = Db::new().await;
        let _operator = start(&lab, &db, keyed_lock(), boundary(&db, "Enforce")).await;
        until_enforced(&lab).await;
        let drill = |key: &str| {
            let lock = format!("'{}/a'", lab.namespace);
            let take = format!("fencedlock.take_key({lock}, fencedlock.ticket({lock}), {key})");
            let as_owner = |script: &str| {
                format!(
                    "psql -Xq -v ON_ERROR_STOP=1 \"$URL\" <<'SQL'\nselect set_config('fencedlock.claim', {take}, false);\n{script}\nSQL"
                )
            };
            let worker = as_owner(
                "select v = '' as is_due from t where id = 1 \\gset\n\\if :is_due\nupdate t set v = v || 'x';\n\\endif",
            );
            let check = r#"test "$(psql -XAt "$URL" -c 'select v from t where id = 1')" = x"#;

            let output = std::process::Command::new(env!("CARGO_BIN_EXE_fencedlock"))
                .args([
                    "drill",
                    "a",
                    "--namespace",
                    &lab.namespace,
                    "--real",
                    "--via=URL",
                    "--expire=true",
                    "--fixed-input",
                ])
                .args([
                    "--reset",
                    &as_owner("update t set v = '';"),
                    "--check",
                    check,
                    "--",
                    "sh",
                    "-c",
                    &worker,
                ])
                .env("KUBECONFIG", &lab.plane.kubeconfig)
                .env("URL", db.url(&db.writer))
                .output()
                .unwrap();
            (
                output.status.code(),
                String::from_utf8(output.stdout).unwrap(),
            )
        };

        for (key, expected) in [("'42'", 0), ("pg_backend_pid()::text", 1)] {
            let (code, report) = drill(key);
            assert_eq!(code, Some(expected), "{report}");
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn wildcard_covers_a_schema_and_guards_a_new_table() {
        let lab = Lab::new().await;
        let db = Db::new().await;
        for table in ["invoices", "shedlock"] {
            db.create_table(table, "(n int)").await;
        }
        let wildcard = shared(&db, json!({"name": "*", "except": ["shedlock"]}), &[]);
        let _operator = start(&lab, &db, critical_lock(), wildcard).await;
        let former = owner(&lab, &db, 1, "x").await;
        let lacks_only_the_exception = |boundary: Option<&WriteBoundary>| {
            let status = boundary.and_then(|boundary| boundary.status.as_ref());
            let uncovered = status.and_then(|status| status.coverage.as_ref()?.uncovered.as_ref());
            uncovered.is_some_and(|uncovered| uncovered.names == ["public.shedlock"])
                && status.is_some_and(|s| {
                    s.limits
                        .iter()
                        .any(|limit| limit.name == LimitName::WritesNotCovered)
                })
        };
        lab.until_boundary(
            "db",
            "only the exception uncovered",
            lacks_only_the_exception,
        )
        .await;
        let harmless = json!([{"target": "public.shedlock", "reason": "the lock's own table"}]);
        lab.patch_boundary("db", json!({"harmlessWrites": harmless}))
            .await;
        until_enforced(&lab).await;

        let current = owner(&lab, &db, 2, "y").await;
        db.create_table("later", "(n int)").await;
        until(
            &db.admin,
            "select count(*) > 0 from pg_trigger where tgrelid = 'later'::regclass",
            "t",
        )
        .await;
        for (table, expected) in [
            ("invoices", "FL002"),
            ("later", "FL002"),
            ("shedlock", "ok"),
        ] {
            let insert = format!("insert into {table} values (1)");
            assert_eq!(
                [
                    sqlstate(&former, &insert).await,
                    sqlstate(&current, &insert).await
                ],
                [expected, "ok"]
            );
        }
        until_enforced(&lab).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_table_can_be_declared_before_its_migration() {
        assert_migration_passes_while_enforcing(true).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_table_can_be_declared_after_its_migration() {
        assert_migration_passes_while_enforcing(false).await;
    }
}
