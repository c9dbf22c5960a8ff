//! Creates each bypass of the guard and checks that it is reported.

use fencedlock_core::api::GuardMode;
use fencedlock_postgres::Postgres;
use fencedlock_store::{Examination, ExamineRequest, proof::conclude};
use fencedlock_test_servers::{
    BackendExt, FindingsExt,
    postgres::{Db, Server, activate, claim, connect, examine, is_proven, sqlstate, text},
};
use k8s_openapi::jiff::Timestamp;
use serde_json::json;

async fn enforcing(db: &Db) -> Postgres {
    let boundary = db.boundary(GuardMode::Enforce);
    let examined = examine(&boundary).await;
    assert_eq!(
        (&examined.bypasses()[..], examined.guard_altered()),
        (&[][..], None),
        "no initial findings"
    );
    boundary
}

/// Returns the bypass messages, prefixed with `W` if a writer can use the bypass.
fn bypass_messages(examined: &Examination) -> Vec<String> {
    examined
        .bypasses()
        .iter()
        .map(|bypass| {
            format!(
                "{}{}",
                if bypass.is_writer_bypass() { "W " } else { "" },
                bypass.message
            )
        })
        .collect()
}

/// A removed or altered guard is reported by one proof and repaired by the next.
#[tokio::test]
async fn an_altered_guard_is_reported_and_then_repaired() {
    for (sql, expected) in [
        ("alter table t disable trigger TRIGGER", "is disabled"),
        (
            "alter table t enable trigger TRIGGER",
            "is not ALWAYS enabled",
        ),
        (
            "alter table t enable replica trigger TRIGGER",
            "is not ALWAYS enabled",
        ),
        ("drop trigger TRIGGER on t", "is missing"),
        (
            "drop trigger TRIGGER on t; create trigger TRIGGER before insert on t for each statement \
             execute function GUARD(); alter table t enable always trigger TRIGGER",
            "was altered",
        ),
        ("alter trigger TRIGGER on t rename to other", "is missing"),
        (
            "create or replace function GUARD() returns trigger language plpgsql security definer set \
             search_path = pg_catalog, pg_temp as 'begin return null; end'",
            "function of the guard",
        ),
        (
            "alter function GUARD() reset search_path",
            "function of the guard",
        ),
        (
            "alter function GUARD() security invoker",
            "function of the guard",
        ),
        ("drop function GUARD() cascade", "function of the guard"),
        // A migration that writes a new table and swaps the names.
        (
            "create table t_new (like t including all); insert into t_new select * from t; alter table t \
             rename to t_old; alter table t_new rename to t; alter table t owner to OWNER; grant select, \
             insert, update, delete on t to APP",
            "another table",
        ),
    ] {
        let db = Db::new().await;
        let boundary = enforcing(&db).await;
        activate(&boundary, 7, "a").await;
        let trigger = text(
            &db.admin,
            "select tgname from pg_trigger where tgrelid = 't'::regclass",
        )
        .await;
        let guard = format!(
            "fencedlock.\"{}_guard\"",
            trigger.trim_start_matches("fencedlock_")
        );
        let sql = sql
            .replace("TRIGGER", &format!("\"{trigger}\""))
            .replace("GUARD", &guard)
            .replace("OWNER", &db.owner)
            .replace("APP", &db.writer);
        db.admin.batch_execute(&sql).await.unwrap();
        let found = examine(&boundary).await;
        let altered = found
            .guard_altered()
            .clone()
            .unwrap_or_else(|| panic!("{sql}: no alteration was reported"));
        assert!(altered.contains(expected), "{sql}: {altered}");
        assert!(!is_proven(&found) && found.answers.is_none(), "{sql}");
        let (evidence, _) = conclude(&found, None, Some(1), Timestamp::now());
        assert!(evidence.guard_altered().is_some());
        let repaired = boundary
            .examine_now(&ExamineRequest {
                repair: true,
                is_known: true,
                ..ExamineRequest::default()
            })
            .await
            .unwrap();
        assert!(
            repaired.guard_altered().is_none() && is_proven(&repaired),
            "{sql}: {repaired:?}"
        );
        assert_eq!(stale_write(&db).await, "FL002", "{sql}");
        assert_eq!(
            repaired.fence.unwrap().epoch.get(),
            7,
            "{sql}: the fence stays"
        );
    }
}

async fn stale_write(db: &Db) -> String {
    sqlstate(
        &db.session_with_claim(&claim(6, "z")).await,
        "update t set v = v",
    )
    .await
}

/// Exempting either the login role or the table owner's role clears the finding.
#[tokio::test]
async fn bypasses_of_other_roles_are_reported_unless_exempt() {
    let db = Db::new().await;
    let boundary = enforcing(&db).await;
    let dba = format!("dba_{}", db.name);
    let group = format!("group_{}", db.name);
    // Superusers are seen by every test's audit on this server, so this one only owns things.
    db.admin
        .batch_execute(&format!(
            "create role {group}; create role {dba} login in role {group}; grant {} to {group}",
            db.owner
        ))
        .await
        .unwrap();
    let found = examine(&boundary).await;
    let texts = bypass_messages(&found);
    assert!(
        texts.len() == 1 && texts[0].contains(&format!("role {dba:?} owns table public.t")),
        "{texts:?}"
    );
    assert!(texts[0].contains("exemptRoles"), "{texts:?}");
    let (evidence, proven) = conclude(&found, None, Some(1), Timestamp::now());
    assert!(evidence.bypass().is_some() && evidence.writer_bypass().is_none() && proven.is_none());
    for exempt in [&dba, &db.owner] {
        let mut spec = db.spec();
        spec["exemptRoles"] = json!([{"role": exempt, "reason": "break-glass"}]);
        let examined = examine(&db.declared(spec, GuardMode::Enforce, 1)).await;
        assert!(
            bypass_messages(&examined).is_empty() && is_proven(&examined),
            "{exempt}: {:?}",
            bypass_messages(&examined)
        );
    }
    db.admin
        .batch_execute(&format!("drop role {dba}; drop role {group}"))
        .await
        .unwrap();
}

/// A new partition is a bypass only for roles that may write to it directly, until the next proof
/// guards it.
#[tokio::test]
async fn a_partition_that_came_later_is_guarded() {
    let db = Db::new().await;
    db.admin
        .batch_execute(&format!(
            "create table p (id int) partition by list (id); create table p_1 partition of p for values in \
             (1); grant select, insert, update, delete on p to {}; alter table p owner to {owner}; alter \
             table p_1 owner to {owner}",
            db.writer,
            owner = db.owner
        ))
        .await
        .unwrap();
    let mut spec = db.spec();
    spec["tables"][0]["name"] = "p".into();
    let boundary = db.declared(spec, GuardMode::Enforce, 1);
    activate(&boundary, 7, "a").await;
    db.admin
        .batch_execute(&format!(
            "create table p_2 partition of p for values in (2); alter table p_2 owner to {}",
            db.owner
        ))
        .await
        .unwrap();
    let quiet = examine(&boundary).await;
    assert!(
        quiet.guard_altered().is_none() && bypass_messages(&quiet).is_empty() && is_proven(&quiet),
        "{:?}",
        bypass_messages(&quiet)
    );
    assert_eq!(
        sqlstate(&db.admin, "insert into p_2 values (2)").await,
        "FL001",
        "the partition is guarded"
    );
    db.admin
        .batch_execute(&format!(
            "create table p_3 partition of p for values in (3); alter table p_3 owner to {}; grant select, \
             insert, update, delete on p_3 to {}",
            db.owner, db.writer
        ))
        .await
        .unwrap();
    let open = examine(&boundary).await;
    assert!(
        bypass_messages(&open)[0].starts_with("W public.p_3 was added after the guard"),
        "{:?}",
        bypass_messages(&open)
    );
    assert!(is_proven(&examine(&boundary).await), "guarded from then on");
}

/// Logical replication fires no statement trigger, and a foreign partition is stored on another server.
#[tokio::test]
async fn writes_that_fire_no_trigger_are_reported() {
    let db = Db::new().await;
    let boundary = enforcing(&db).await;
    let subscription = format!("sub_{}", db.name);
    db.admin
        .batch_execute(&format!(
            "create subscription {subscription} connection 'host=127.0.0.1 dbname=nowhere' publication p \
             with (connect = false)"
        ))
        .await
        .unwrap();
    db.admin
        .batch_execute(
            "insert into pg_subscription_rel values ((select max(oid) from pg_subscription), \
                        't'::regclass, 'i', null)",
        )
        .await
        .unwrap();
    let found = examine(&boundary).await;
    assert!(
        bypass_messages(&found)
            .iter()
            .any(|text| text.contains("subscription") && text.contains("writes to public.t")),
        "{:?}",
        bypass_messages(&found)
    );
    db.admin
        .batch_execute("delete from pg_subscription_rel")
        .await
        .unwrap();
    db.admin
        .batch_execute(&format!(
            "alter subscription {subscription} set (slot_name = none); drop subscription {subscription}"
        ))
        .await
        .unwrap();
    db.admin
        .batch_execute(&format!(
            "create foreign data wrapper w; create server s foreign data wrapper w; create table p (id \
             int) partition by list (id); create foreign table p_far partition of p for values in (1) \
             server s; alter table p owner to {owner}; alter foreign table p_far owner to {owner}; grant \
             select, insert, update, delete on p to {}",
            db.writer,
            owner = db.owner
        ))
        .await
        .unwrap();
    let mut spec = db.spec();
    spec["tables"][0]["name"] = "p".into();
    let foreign = examine(&db.named_boundary("db-2", "writer", spec, GuardMode::Enforce, 1)).await;
    assert!(
        bypass_messages(&foreign)
            .iter()
            .any(|text| text.contains("p_far is a foreign table")),
        "{:?}",
        bypass_messages(&foreign)
    );
}

/// A session-level claim leaks to the next client of a pooled connection, which the guard cannot detect. A
/// transaction-local claim does not leak.
#[tokio::test]
async fn a_claim_in_a_transaction_leaves_the_connection_clean() {
    let db = Db::new().await;
    let _boundary = db.fenced(7, "a").await;
    let pooled = connect(&db.url(&db.writer)).await;
    pooled
        .batch_execute(&format!(
            "begin; set local fencedlock.claim = '{}'; update t set v = v; commit",
            claim(7, "a")
        ))
        .await
        .unwrap();
    assert_eq!(sqlstate(&pooled, "update t set v = v").await, "FL001");
}

/// A statement fires the triggers of the table that it names, so an undeclared parent is a bypass.
#[tokio::test]
async fn an_undeclared_parent_table_is_a_bypass() {
    let db = Db::new().await;
    db.admin
        .batch_execute(&format!(
            "create table top (id int) partition by list (id); create table leaf partition of top for \
             values in (1); grant select, insert, update, delete on top, leaf to {}; alter table top owner \
             to {owner}; alter table leaf owner to {owner}",
            db.writer,
            owner = db.owner
        ))
        .await
        .unwrap();
    let mut spec = db.spec();
    spec["tables"][0]["name"] = "leaf".into();
    let boundary = db.declared(spec.clone(), GuardMode::Enforce, 1);
    activate(&boundary, 7, "a").await;
    assert_eq!(
        sqlstate(
            &db.session_with_claim(&claim(6, "z")).await,
            "insert into top values (1)"
        )
        .await,
        "ok",
        "the bypass works"
    );
    let found = examine(&boundary).await;
    assert!(
        bypass_messages(&found)[0].starts_with("W public.top is the parent of a guarded table"),
        "{:?}",
        bypass_messages(&found)
    );
    assert!(!is_proven(&found));
    spec["tables"][0]["name"] = "top".into();
    let whole = db.declared(spec, GuardMode::Enforce, 2);
    let examined = examine(&whole).await;
    assert!(
        bypass_messages(&examined).is_empty(),
        "{:?}",
        bypass_messages(&examined)
    );
    assert_eq!(
        sqlstate(
            &db.session_with_claim(&claim(6, "z")).await,
            "insert into top values (1)"
        )
        .await,
        "FL002"
    );
}

/// A bypass is reported even if an error stops the rest of the proof.
#[tokio::test]
async fn a_finding_is_not_lost_in_an_error() {
    let db = Db::new().await;
    db.admin
        .batch_execute(&format!(
            "create table p (id int) partition by list (id); grant select, insert, update, delete on p to \
             {}; alter table p owner to {}",
            db.writer, db.owner
        ))
        .await
        .unwrap();
    let mut spec = db.spec();
    spec["tables"][0]["name"] = "p".into();
    let boundary = db.declared(spec, GuardMode::Enforce, 1);
    activate(&boundary, 7, "a").await;
    db.admin
        .batch_execute(&format!(
            "create table p_1 partition of p for values in (1); alter table p_1 owner to {}; grant insert \
             on p_1 to {}",
            db.owner, db.writer
        ))
        .await
        .unwrap();
    // An open write transaction prevents the trigger from being installed.
    let busy = connect(&db.url(&db.writer)).await;
    busy.batch_execute("begin; insert into p_1 values (1)")
        .await
        .unwrap();
    let found = examine(&boundary).await;
    assert!(
        bypass_messages(&found)[0].starts_with("W public.p_1 was added after the guard"),
        "{:?}",
        bypass_messages(&found)
    );
    assert!(
        found
            .unfinished()
            .as_ref()
            .is_some_and(|message| message.contains("cannot install the guard")),
        "{:?}",
        found.unfinished()
    );
    busy.batch_execute("rollback").await.unwrap();
    let trigger = text(
        &db.admin,
        "select tgname from pg_trigger where tgrelid = 'p'::regclass limit 1",
    )
    .await;
    db.admin
        .batch_execute(&format!(
            "alter table p disable trigger \"{trigger}\"; revoke {} from {}",
            db.writer, db.operator
        ))
        .await
        .unwrap();
    let found = examine(&boundary).await;
    assert!(
        found
            .guard_altered()
            .is_some_and(|text| text.contains("is disabled"))
    );
}

/// A writer that may only insert, delete or update one column is probed with that operation.
#[tokio::test]
async fn a_writer_is_probed_with_the_privileges_it_has() {
    use fencedlock_store::proof::{Outcome, Probe};
    let db = Db::new().await;
    for privileges in ["insert (id)", "update (v)", "delete", "insert"] {
        db.admin
            .batch_execute(&format!(
                "revoke all on t from {w}; grant {privileges} on t to {w}",
                w = db.writer
            ))
            .await
            .unwrap();
        let boundary = enforcing(&db).await;
        let examined = examine(&boundary).await;
        assert_eq!(
            examined.answers.as_ref().unwrap().of(Probe::StaleRefused),
            Some(&Outcome::Passed),
            "{privileges}"
        );
        assert!(is_proven(&examined), "{privileges}");
    }
    let mut spec = db.spec();
    spec["writerRoles"] = json!([]);
    let unknown = examine(&db.declared(spec, GuardMode::Enforce, 1)).await;
    assert!(!is_proven(&unknown), "no writer role is declared");
}

#[tokio::test]
async fn an_exempt_function_exempts_neither_its_overloads_nor_its_owners_other_functions() {
    let db = Db::new().await;
    db.fenced(7, "a").await;
    let signatures = [
        "public.lookup(text)",
        "public.lookup(text,integer)",
        "public.\"Purge\"()",
    ];
    for signature in signatures {
        let sql = format!(
            "create function {signature} returns void language sql security definer as 'select'"
        );
        db.admin.batch_execute(&sql).await.unwrap();
    }
    for count in 0..=signatures.len() {
        let (exempt, reported) = signatures.split_at(count);
        let mut spec = db.spec();
        spec["exemptFunctions"] = exempt
            .iter()
            .map(|function| json!({"function": function, "reason": "r"}))
            .collect();
        let found = examine(&db.declared(spec, GuardMode::Enforce, 1)).await;
        let messages = bypass_messages(&found);
        assert_eq!(
            (messages.len(), is_proven(&found)),
            (reported.len(), reported.is_empty()),
            "{messages:?}"
        );
        for signature in reported {
            let fix = format!("exemptFunctions: [{{function: {signature:?}");
            assert!(
                messages.iter().any(|message| message.contains(&fix)),
                "{fix}: {messages:?}"
            );
        }
    }
}

/// The message lists everything that the role owns and two fixes, both of which work.
#[tokio::test]
async fn a_table_owner_with_login_is_reported_with_fixes_that_disable_no_login() {
    let db = Db::new().await;
    db.admin
        .batch_execute(&format!(
            "alter role {0} login; create schema s; alter schema s owner to {0}; alter table t set schema \
             s; grant usage on schema s to {1}",
            db.owner, db.writer
        ))
        .await
        .unwrap();
    let mut spec = db.spec();
    spec["tables"][0]["schema"] = "s".into();
    let boundary = db.declared(spec.clone(), GuardMode::Enforce, 1);
    let found = examine(&boundary).await;
    let (evidence, proven) = conclude(&found, None, Some(1), Timestamp::now());
    let message = evidence.bypass().unwrap();
    let fixes = format!(
        "accept it if you trust the role, as you would another lock's operator: spec.postgres.exemptRoles: \
         [{{role: \"{0}\", reason: …}}]",
        db.owner
    );
    assert!(
        message.contains("owns schema s, owns table s.t: ")
            && message.contains(&fixes)
            && !message.contains("NOLOGIN")
            && !message.contains("more"),
        "{message}"
    );
    assert_eq!(proven, None);
    spec["exemptRoles"] = json!([{"role": db.owner, "reason": "runs the migrations"}]);
    assert!(is_proven(
        &examine(&db.declared(spec, GuardMode::Enforce, 1)).await
    ));
    db.admin
        .batch_execute(&format!("alter role {} nologin", db.owner))
        .await
        .unwrap();
    assert!(is_proven(&examine(&boundary).await));
}

#[tokio::test]
async fn the_operator_is_never_advised_to_join_an_administrator() {
    // Before PostgreSQL 16, such roles can bypass every guard on their server.
    let server = Server::start("administrators", &[]);
    let db = Db::on(&server).await;
    let roles = "create role creator createrole; create role rds_superuser; create role master in role \
                 rds_superuser; create role deputy in role master; create role ordinary";
    db.admin.batch_execute(roles).await.unwrap();
    for owner in ["postgres", "creator", "rds_superuser", "deputy", "ordinary"] {
        db.admin
            .batch_execute(&format!("alter table t owner to {owner}"))
            .await
            .unwrap();
        let error = db
            .boundary(GuardMode::Enforce)
            .examine_now(&ExamineRequest::default())
            .await
            .unwrap_err();
        let (message, is_ordinary) = (error.to_string(), owner == "ordinary");
        assert_eq!(
            message.contains(&format!("GRANT {owner} TO")),
            is_ordinary,
            "{message}"
        );
        assert_eq!(
            message.contains("ALTER TABLE public.t OWNER TO"),
            !is_ordinary,
            "{message}"
        );
        assert!(message.contains("fencedlock guard print"), "{message}");
    }
}

/// Until the guard is installed, only the missing privilege is reported, with the `GRANT` that fixes it.
#[tokio::test]
async fn a_missing_privilege_is_reported_before_any_bypass() {
    let db = Db::new().await;
    let owner = &db.owner;
    let operator = &db.operator;
    let writer = &db.writer;
    db.admin
        .batch_execute(&format!(
            "alter role {owner} login; revoke {owner} from {operator}; revoke create on database {} from \
             {operator}",
            db.name
        ))
        .await
        .unwrap();
    let boundary = db.boundary(GuardMode::Enforce);
    for expected in [
        format!("GRANT CREATE ON DATABASE {} TO {operator}", db.name),
        format!("GRANT {owner} TO {operator}"),
        // The schema was created manually.
        format!("GRANT USAGE, CREATE ON SCHEMA fencedlock TO {operator} WITH GRANT OPTION"),
    ] {
        if expected.contains("SCHEMA") {
            db.admin
                .batch_execute("create schema fencedlock")
                .await
                .unwrap();
        }
        let message = boundary
            .examine_now(&ExamineRequest::default())
            .await
            .unwrap_err()
            .to_string();
        assert!(
            message.contains("cannot install the guard")
                && message.contains(&expected)
                && !message.contains(writer),
            "{message}"
        );
        db.admin.batch_execute(&expected).await.unwrap();
    }
    let found = examine(&boundary).await;
    assert!(
        bypass_messages(&found)[0].contains("owns table public.t"),
        "the bypass is reported next: {:?}",
        bypass_messages(&found)
    );
}

mod extended {
    use super::*;

    /// A proof of 1,000 login roles and 100 `SECURITY DEFINER` functions finishes within its timeout, even if the
    /// planner expects too many memberships to hash them.
    #[tokio::test]
    async fn many_roles_and_functions_are_examined_in_time() {
        let server = Server::start("many", &[]);
        let db = Db::on(&server).await;
        db.admin
            .batch_execute(&format!(
                "do $do$ begin
               for i in 1..1000 loop
                 execute format('create role many_%s login in role pg_read_all_stats, pg_signal_backend', i);
               end loop;
               for i in 1..100 loop
                 execute format('create function definer_%s() returns void language sql security definer \
                     as ''select''', i);
                 execute format('alter function definer_%s() owner to {owner}', i);
                 execute format('revoke execute on function definer_%s() from public;
                 grant execute on function definer_%s() to many_%s', i, i, i);
               end loop;
             end $do$; grant many_7 to {writer};
             analyze pg_authid, pg_auth_members; alter role {operator} set work_mem = '1MB'",
                operator = db.operator,
                owner = db.owner,
                writer = db.writer
            ))
            .await
            .unwrap();
        let found = examine(&db.boundary(GuardMode::Enforce)).await;
        let functions = |by_writer| {
            found
                .bypasses()
                .iter()
                .filter(|found| {
                    found.is_writer_bypass() == by_writer && found.message.contains("definer_")
                })
                .count()
        };
        assert_eq!(
            (functions(true), functions(false)),
            (1, 99),
            "{:?}",
            bypass_messages(&found)
        );
        assert!(
            bypass_messages(&found)
                .iter()
                .any(|text| text.starts_with("W ")
                    && text.contains("definer_7 ")
                    && text.contains(&format!("{:?} may use it", db.writer)))
        );
    }

    /// A bypass available to a writer violates the boundary, even if that role is exempt.
    #[tokio::test]
    async fn writer_bypasses_are_reported() {
        // Roles are server-wide, so these changes would affect other tests on the shared server.
        let server = Server::start("bypass", &[]);
        for (sql, undo, word) in [
            (
                "create role APP_group role APP; grant trigger on t to APP_group",
                "revoke APP_group from APP",
                "through role",
            ),
            (
                "alter role APP superuser",
                "alter role APP nosuperuser",
                "superuser",
            ),
            (
                "alter role APP bypassrls",
                "alter role APP nobypassrls",
                "BYPASSRLS",
            ),
            (
                "alter role APP createrole",
                "alter role APP nocreaterole",
                "CREATEROLE",
            ),
            (
                "grant pg_write_all_data to APP",
                "revoke pg_write_all_data from APP",
                "pg_write_all_data",
            ),
            (
                "grant pg_execute_server_program to APP",
                "revoke pg_execute_server_program from APP",
                "act as the server",
            ),
            (
                "grant set on parameter session_replication_role to APP",
                "revoke set on parameter session_replication_role from APP",
                "session_replication_role",
            ),
            (
                "grant update on FENCE to APP",
                "revoke update on FENCE from APP",
                "may change the fence",
            ),
            (
                "grant update (claim) on FENCE to APP",
                "revoke update (claim) on FENCE from APP",
                "may change the fence",
            ),
            (
                "grant update on EPOCH to APP",
                "revoke update on EPOCH from APP",
                "may change the fence",
            ),
            (
                "grant execute on function ACTIVATE(bigint, text) to APP",
                "revoke execute on function ACTIVATE(bigint, text) from APP",
                "may activate epochs",
            ),
            (
                "grant execute on function ACTIVATE(bigint, text) to public",
                "revoke execute on function ACTIVATE(bigint, text) from public",
                "may activate epochs",
            ),
            (
                "create schema s; alter schema s owner to APP; alter table t set schema s; alter table s.t set \
                 schema public; drop schema s; alter schema public owner to APP",
                "alter schema public owner to pg_database_owner",
                "owns schema public",
            ),
            (
                "create function public.f() returns void language sql security definer as 'select'; alter \
                 function public.f() owner to OWNER",
                "drop function public.f()",
                "SECURITY DEFINER function public.f",
            ),
            (
                "grant pg_write_server_files to APP",
                "revoke pg_write_server_files from APP",
                "act as the server",
            ),
            (
                "alter schema fencedlock owner to APP",
                "alter schema fencedlock owner to OPERATOR; grant usage on schema fencedlock to APP",
                "owns schema fencedlock",
            ),
            (
                "alter role APP set session_replication_role = replica",
                "alter role APP reset session_replication_role",
                "sets session_replication_role for every session",
            ),
            (
                "grant trigger on t to APP",
                "revoke trigger on t from APP",
                "has TRIGGER on public.t",
            ),
            (
                "create table inbox (id int); grant insert on inbox to APP; create function public.load() \
                 returns trigger language plpgsql security definer as 'begin return new; end'; alter function \
                 public.load() owner to OWNER; revoke execute on function public.load() from public; create \
                 trigger load before insert on inbox for each row execute function public.load()",
                "drop table inbox; drop function public.load()",
                "SECURITY DEFINER function public.load",
            ),
            (
                "create rule r as on insert to t do instead nothing",
                "drop rule r on t",
                "rule r",
            ),
            (
                "alter role APP set fencedlock.claim = 'team/writer=1@x'",
                "alter role APP reset fencedlock.claim",
                "sets fencedlock.claim for every session",
            ),
            (
                "alter database DATABASE set fencedlock.claim = 'team/writer=1@x'",
                "alter database DATABASE reset fencedlock.claim",
                "sets fencedlock.claim for every session",
            ),
            (
                "create table part (id int) partition by list (id)",
                "drop table part",
                "",
            ),
        ] {
            let db = Db::on(&server).await;
            let boundary = enforcing(&db).await;
            activate(&boundary, 7, "a").await;
            let base = text(
                &db.admin,
                "select replace(tgname, 'fencedlock_', '') from pg_trigger where tgrelid = 't'::regclass",
            )
            .await;
            let fill = |sql: &str| {
                let object = |name: &str| format!("fencedlock.\"{base}_{name}\"");
                sql.replace("OPERATOR", &db.operator)
                    .replace("APP", &db.writer)
                    .replace("OWNER", &db.owner)
                    .replace("DATABASE", &db.name)
                    .replace("FENCE", &object("fence"))
                    .replace("EPOCH", &object("epoch"))
                    .replace("ACTIVATE", &object("activate"))
            };
            db.admin
                .batch_execute(&fill(sql))
                .await
                .unwrap_or_else(|error| panic!("{sql}: {error:?}"));
            let found = examine(&boundary).await;
            if word.is_empty() {
                assert!(
                    bypass_messages(&found).is_empty(),
                    "an undeclared table is ignored: {:?}",
                    bypass_messages(&found)
                );
                continue;
            }
            let named: Vec<_> = bypass_messages(&found)
                .into_iter()
                .filter(|text| text.starts_with("W "))
                .collect();
            assert!(
                named.iter().any(|text| text.contains(word)),
                "{sql}: {:?}",
                bypass_messages(&found)
            );
            let (evidence, proven) = conclude(&found, None, Some(1), Timestamp::now());
            assert!(
                evidence.writer_bypass().is_some() && proven.is_none(),
                "{sql}"
            );
            // Exempting a writer does not suppress its bypass.
            let mut exempting = db.spec();
            exempting["exemptRoles"] = json!([{"role": db.writer, "reason": "r"}]);
            let exempting = db.declared(exempting, GuardMode::Enforce, 1);
            assert!(
                examine(&exempting)
                    .await
                    .bypasses()
                    .iter()
                    .any(|bypass| bypass.is_writer_bypass()),
                "{sql}"
            );
            db.admin
                .batch_execute(&fill(undo))
                .await
                .unwrap_or_else(|error| panic!("{undo}: {error:?}"));
            let clean = examine(&boundary).await;
            assert!(
                bypass_messages(&clean).is_empty() && is_proven(&clean),
                "{undo}: {:?} {:?}",
                bypass_messages(&clean),
                clean.guard_altered()
            );
        }
    }
}
