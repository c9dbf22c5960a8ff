//! What a proof attempt reports about shared tables and keys: proofs, limits, bypasses and alterations.

use fencedlock_core::api::{GuardMode, LimitName};
use fencedlock_store::proof::{Outcome, Probe};
use fencedlock_test_servers::{
    BackendExt, FindingsExt,
    postgres::{Server, activate, claim, examine, is_proven},
};
use serde_json::json;

use super::{
    keys::{NO_ADVISORY_LOCK, NO_FLOOR, NO_ROW_LOCK, NO_TICKET_CHECK},
    world::{Defects, WRITE, World, attempt, begin, limits, run, take, take_with, ticket, write},
};

/// Each layout is proven twice, so the installed triggers and functions compare equal to the declared ones.
pub async fn every_layout_is_proven_on(server: &Server) {
    for has_keys in [false, true] {
        let mut world = World {
            has_keys,
            ..World::on(server).await
        };
        let odd = format!("{} o'dd \\ %s @lock@ $do$ \"ä", world.web);
        let quoted = postgres_protocol::escape::escape_identifier(&odd);
        let create = format!(
            "create role {quoted}; grant {quoted} to {}",
            world.db.operator
        );
        world.db.admin.batch_execute(&create).await.unwrap();
        let key_column = has_keys.then_some("id");
        for (field, value) in [
            ("sharedWith", json!([world.web, odd])),
            (
                "sharedTables",
                json!([{"schema": "public", "name": "t", "keyColumn": key_column}]),
            ),
            ("sharedWith", json!([world.db.writer])),
            ("sharedTables", json!([{"schema": "public", "name": "*"}])),
            ("sharedWith", json!([])),
        ] {
            let first = world.declare(field, value.clone()).await;
            let installed = world.admin("select xmin from BASE_fence").await;
            for examined in [first, world.examine().await] {
                assert!(is_proven(&examined), "{has_keys} {value}: {examined:#?}");
            }
            assert_eq!(
                world.admin("select xmin from BASE_fence").await,
                installed,
                "{value}: installed again"
            );
        }
    }
}

#[tokio::test]
async fn the_probes_find_each_defect() {
    let cases: [(Defects, Probe); 9] = [
        (
            &[("(@is_other_writer@)", "true")],
            Probe::MissingClaimRefused,
        ),
        (
            &[(
                "  foreach line",
                "  if @is_other_writer@ then return null; end if; foreach line",
            )],
            Probe::StaleRefused,
        ),
        (
            &[(" end and claim = line", " end")],
            Probe::ForeignClaimRefused,
        ),
        (&[NO_ROW_LOCK], Probe::RaceRefused),
        (&[NO_ROW_LOCK, NO_ADVISORY_LOCK], Probe::RaceRefused),
        (&[NO_TICKET_CHECK], Probe::AncientRefused),
        (&[NO_FLOOR], Probe::RecreatedRefused),
        (
            &[("continue when found", "continue")],
            Probe::ForeignClaimRefused,
        ),
        (
            &[
                ("hashtextextended(line, 0)", "1"),
                ("pg_advisory_xact_lock(gate)", "pg_advisory_xact_lock(1)"),
            ],
            Probe::NextAccepted,
        ),
    ];
    for (defects, probe) in cases {
        let mut world = World {
            has_keys: true,
            defects,
            ..World::new().await
        };
        let key_column = defects[0].0.starts_with("continue").then_some("id");
        let tables = json!([{"schema": "public", "name": "t", "keyColumn": key_column}]);
        let examined = world.declare("sharedTables", tables).await;
        let outcome = examined
            .answers
            .as_ref()
            .and_then(|answers| answers.of(probe));
        assert!(
            matches!(outcome, Some(Outcome::Failed(..))),
            "{defects:?}: {examined:#?}"
        );
    }
}

#[tokio::test]
async fn a_writer_that_needs_no_claim_is_a_limit() {
    for (sql, cause) in [
        ("grant WEB to APP", "is in sharedWith through role"),
        (
            "create role APP_login login in role APP, WEB",
            "_login\" is in sharedWith",
        ),
        (
            "alter role WEB noinherit; grant APP to WEB",
            "_web\" is in sharedWith",
        ),
        (
            "alter table t owner to APP; alter schema public owner to APP",
            "owns table public.t",
        ),
        (
            "grant OWNER to APP; create function f() returns int language sql security definer as 'select 1'; \
             alter function f() owner to OWNER",
            "owns table public.t",
        ),
    ] {
        let world = World::new().await;
        assert!(!limits(&world.examine().await).contains(&LimitName::UnclaimedWritesPass));
        world.admin(sql).await;
        let examined = world.examine().await;
        let limit = examined
            .limits()
            .into_iter()
            .find(|limit| limit.limit_name().unwrap() == LimitName::UnclaimedWritesPass);
        assert!(
            limit.is_some_and(|limit| limit.message.contains(cause)),
            "{sql}: {examined:#?}"
        );
        assert!(is_proven(&examined), "{sql}: {examined:#?}");
    }
}

#[tokio::test]
async fn one_role_that_owns_and_writes_exclusive_tables_is_a_limit() {
    let world = World::new().await;
    world
        .admin("alter database DATABASE owner to APP; alter table t owner to APP")
        .await;
    let examined = examine(&world.db.fenced(2, "b").await).await;
    assert_eq!(limits(&examined), [LimitName::UnclaimedWritesPass]);
    assert!(is_proven(&examined), "{examined:#?}");
    let app = world.worker().await;
    assert_eq!(
        [write(&app, "").await, write(&app, &claim(1, "a")).await],
        ["FL001", "FL002"]
    );
}

#[tokio::test]
async fn bypasses_of_shared_tables_and_keys_are_reported() {
    for (sql, by_writer, words) in [
        (
            "alter role APP noinherit; grant WEB to APP",
            true,
            "can SET ROLE",
        ),
        (
            "grant update on BASE_keys to APP",
            true,
            "may change the fence",
        ),
        (
            "grant insert on BASE_keys to WEB",
            false,
            "may change the fence",
        ),
        (
            "grant usage on BASE_claim_seen to APP",
            true,
            "may change the fence",
        ),
        (
            "grant execute on function BASE_sweep to APP",
            true,
            "may activate epochs",
        ),
        (
            "do $$ begin execute format('grant execute on function %s to WEB', \
             fencedlock.function_of('team/writer', 'take_key')); end $$",
            false,
            "may take the fence",
        ),
        ("alter sequence BASE_epoch cache 20", false, "CACHE 1"),
        (
            "alter table t owner to WEB; create function f() returns void language sql security definer as ''; \
             alter function f() owner to WEB",
            true,
            "SECURITY DEFINER",
        ),
    ] {
        let world = World::with_keys().await;
        world.admin(sql).await;
        let found = world.examine().await.bypasses();
        assert!(
            found.iter().any(|found| found.is_writer_bypass() == by_writer && found.message.contains(words)),
            "{sql}: {found:?}"
        );
    }
    let world = World::with_keys().await;
    world.admin("alter table BASE_keys set unlogged").await;
    assert!(
        world
            .examine()
            .await
            .not_durable()
            .is_some_and(|cause| cause.contains("keys' fences is UNLOGGED"))
    );
}

/// The twin of the bypass above: with a cache, a session draws epochs below a ticket that it has passed.
#[tokio::test]
async fn a_cached_sequence_lets_a_stale_ticket_pass() {
    for (cache, is_refused) in [(1, true), (20, false)] {
        let world = World::with_keys().await;
        world
            .admin(&format!("alter sequence BASE_epoch cache {cache}"))
            .await;
        let (a, b) = (world.worker().await, world.worker().await);
        take(&b, "2").await;
        take(&a, "3").await;
        let stale = ticket(&a).await;
        take(&b, "1").await;
        assert_eq!(take_with(&a, &stale, "1").await == "FL004", is_refused);
    }
}

#[tokio::test]
async fn a_wrong_declaration_names_its_field_and_refuses_no_healthy_writer() {
    let table = |column| json!([{"schema": "public", "name": "t", "keyColumn": column}]);
    for (has_keys, field, value, words) in [
        (
            false,
            "sharedWith",
            json!(["absent"]),
            "spec.postgres.sharedWith[0]: there is no role",
        ),
        (
            false,
            "sharedTables",
            json!([{"schema": "absent", "name": "*"}]),
            "sharedTables[0]: there is no table",
        ),
        (
            false,
            "sharedTables",
            table("id"),
            "sharedTables[0].keyColumn: the lock has no keys",
        ),
        (
            true,
            "sharedTables",
            table("absent"),
            "sharedTables[0].keyColumn: public.t has no integer",
        ),
    ] {
        let mut world = World {
            has_keys,
            ..World::new().await
        };
        world.spec[field] = value;
        let error = world.report().await.unwrap_err().to_string();
        assert!(error.contains(words), "{error}");
        assert_eq!(run(&world.web().await, WRITE).await, "ok");
        if has_keys {
            let worker = world.worker().await;
            assert_eq!(write(&worker, &take(&worker, "1").await).await, "ok");
        }
    }
}

#[tokio::test]
async fn roles_that_would_be_refused_are_named() {
    let world = World::new().await;
    assert!(
        world
            .examine()
            .await
            .notes()
            .iter()
            .all(|note| !note.contains("sharedWith"))
    );
    world
        .admin("create role WEB_cron login; grant update (v) on t to WEB_cron")
        .await;
    let notes = world.examine().await.notes();
    assert!(
        notes
            .iter()
            .any(|note| note.contains(&format!("of \"{}_cron\"", world.web))),
        "{notes:?}"
    );
}

#[tokio::test]
async fn an_exclusive_guard_and_a_second_source_of_epochs_conflict() {
    let conflict = async |world: &World, boundary, lock| {
        let examined = world
            .boundary_of(boundary, lock)
            .examine_now(&world.request(0))
            .await
            .unwrap();
        examined.shared().unwrap_or_default()
    };
    let world = World::new().await;
    world.db.fenced(1, "a").await;
    assert!(
        conflict(&world, "other", "other")
            .await
            .contains("declare it in sharedTables of both")
    );

    let mut world = World::with_keys().await;
    assert!(
        conflict(&world, "second", "writer")
            .await
            .contains("already issues the epochs")
    );
    assert!(is_proven(&world.examine().await));
    world.spec = world.db.spec();
    assert!(
        conflict(&world, "other", "other")
            .await
            .contains("is already guarded")
    );
}

#[tokio::test]
async fn mode_observe_counts_and_neither_refuses_nor_terminates() {
    let mut world = World {
        has_keys: true,
        mode: GuardMode::Observe,
        ..World::new().await
    };
    world.spec["patience"] = json!("100ms");
    world
        .declare(
            "sharedTables",
            json!([{"schema": "public", "name": "t", "keyColumn": "id"}]),
        )
        .await;
    let (a, b) = (world.worker().await, world.worker().await);
    let old = take(&a, "1").await;
    begin(&a, &old, WRITE).await;
    let new = take(&b, "1").await;
    assert_eq!(run(&a, "commit").await, "ok");
    assert_eq!(
        [write(&b, &new).await, run(&world.web().await, WRITE).await],
        ["ok", "ok"]
    );
    assert_eq!(world.examine().await.refused, Some(0));

    run(&a, "begin").await;
    take(&a, "2").await;
    let not_taken = take(&b, "2").await;
    assert_eq!(run(&a, "commit").await, "ok");
    for (claim, sql) in [
        ("", WRITE),
        (&old, "delete from t where false"),
        (&not_taken, "delete from t where false"),
        (&new, "delete from t where id = 2"),
        (&new, "truncate t"),
    ] {
        assert_eq!(attempt(&b, claim, sql).await, "ok", "{claim} {sql}");
    }
    let report = world.report().await.unwrap();
    assert_eq!(report.refused, Some(5));
    assert_eq!(
        report
            .observed_writers
            .iter()
            .map(|writer| &writer.role)
            .collect::<Vec<_>>(),
        [&world.db.writer]
    );

    run(&a, "begin isolation level repeatable read; select 1").await;
    take(&b, "1").await;
    assert_eq!(
        run(
            &a,
            &format!("select fencedlock.extend_key('team/writer', '{new}'); commit")
        )
        .await,
        "ok"
    );
    world.admin("select setval('BASE_epoch', 0)").await;
    assert_eq!(take(&a, "1").await, not_taken, "the sequence is behind");
}

#[tokio::test]
async fn no_key_appears_in_a_report_or_an_error() {
    let world = World::with_keys().await;
    let a = world.worker().await;
    let old = take(&a, "secret-key").await;
    take(&a, "secret-key").await;
    let refused = a
        .batch_execute(&format!("set fencedlock.claim = '{old}'; {WRITE}"))
        .await
        .unwrap_err();
    let stale = a
        .batch_execute("select fencedlock.take_key('team/writer', 0, 'secret' || '-key')")
        .await
        .unwrap_err();
    let report = world.report().await.unwrap();
    assert_eq!(report.keys.map(|keys| keys.estimated_count), Some(1));
    assert_eq!(
        report
            .fence
            .as_ref()
            .map(|fence| (fence.epoch.get(), &fence.holder)),
        Some((2, &None))
    );
    assert_eq!(
        limits(&report),
        [LimitName::NoClaimSeen, LimitName::TicketOrderNotChecked]
    );
    let everything = format!("{report:?} {refused:?} {stale:?}");
    assert!(!everything.contains("secret-key"), "{everything}");
}

mod extended {
    use super::*;

    #[tokio::test]
    async fn an_altered_trigger_is_reported_and_repaired() {
        let trigger = fencedlock_postgres::trigger("team", "db", "writer");
        let replace = |condition: &str, arguments: &str| {
            format!(
                "create or replace trigger {trigger} before insert or update or delete or truncate on t for each \
                 statement {condition} execute function BASE_guard({arguments}); alter table t enable always trigger \
                 {trigger}"
            )
        };
        for sql in [
            replace("when (false)", "'Enforce', 'id'"),
            replace("", "'Enforce'"),
            "create or replace function BASE_condition() returns boolean language plpgsql stable as 'begin return false; end'"
                .to_owned(),
            "alter function BASE_condition() set fencedlock.claim = ''".to_owned(),
            "alter function BASE_condition() volatile; create function BASE_condition(int) returns boolean language \
             plpgsql stable as 'begin return true; end'"
                .to_owned(),
            "revoke execute on function BASE_condition() from public".to_owned(),
            format!("alter table t disable trigger {trigger}"),
            format!("alter table t disable trigger {trigger}_key"),
            format!(
                "create or replace trigger {trigger}_key after insert or update or delete on t for each row when \
                 (false) execute function BASE_check_key('id'); alter table t enable always trigger {trigger}_key"
            ),
            format!(
                "create or replace trigger {trigger}_key before update on t for each row when (new.id = 1) execute \
                 function BASE_check_key('id')"
            ),
            // A restored dump has other table OIDs than the fence records.
            format!("update BASE_fence set guarded = '{{1}}'; alter table t disable trigger {trigger}"),
            "drop table BASE_keys".to_owned(),
        ] {
            let mut world = World { has_keys: true, ..World::new().await };
            world.declare("sharedTables", json!([{"schema": "public", "name": "t", "keyColumn": "id"}])).await;
            world.admin(&sql).await;
            assert!(world.examine().await.guard_altered().is_some(), "{sql}");
            let mut request = world.request(0);
            request.repair = true;
            let repaired = world.boundary().examine_now(&request).await.unwrap();
            assert!(is_proven(&repaired), "{sql}: {repaired:#?}");
        }
    }

    #[tokio::test]
    async fn every_layout_is_proven() {
        every_layout_is_proven_on(Server::shared()).await;
    }

    #[tokio::test]
    async fn a_claim_counts_as_seen_only_if_it_is_valid_and_from_a_writer_role() {
        for (has_keys, mode) in [
            (false, GuardMode::Enforce),
            (false, GuardMode::Observe),
            (true, GuardMode::Enforce),
            (true, GuardMode::Observe),
        ] {
            let mut world = World {
                has_keys,
                mode,
                ..World::new().await
            };
            let is_seen = async |world: &World| {
                !limits(&world.examine().await).contains(&LimitName::NoClaimSeen)
            };
            assert!(!is_seen(&world).await);
            let worker = world.worker().await;
            let current = if has_keys {
                take(&worker, "1").await
            } else {
                activate(&world.boundary(), 2, "b").await;
                claim(2, "b")
            };
            write(&worker, &claim(1, "a")).await;
            for other in [&world.web().await, &world.db.admin] {
                assert_eq!(write(other, &current).await, "ok");
            }
            assert!(
                !is_seen(&world).await,
                "neither by probes, stale claims nor other roles"
            );
            assert_eq!(
                write(&worker, &format!("team/other=1@x\n{current}")).await,
                "ok"
            );
            assert!(is_seen(&world).await);
            world.declare("patience", json!("50s")).await;
            assert!(is_seen(&world).await, "it outlasts an upgrade");
            world
                .admin("create role APP_unused; grant APP_unused to OPERATOR")
                .await;
            world
                .declare(
                    "writerRoles",
                    json!([format!("{}_unused", world.db.writer)]),
                )
                .await;
            assert!(
                !is_seen(&world).await,
                "but not a change of the writer roles"
            );
        }
    }
}
