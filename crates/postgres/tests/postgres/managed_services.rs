//! Managed services and extensions, imitated with their roles, settings and functions (docs/managed-databases.md).

use fencedlock_core::api::{GuardMode, LimitName, Reason, WritesPerEpoch};
use fencedlock_store::{Backend, ExamineRequest};
use fencedlock_test_servers::{
    BackendExt, FindingsExt,
    postgres::{Db, Server, activate, claim, is_proven, sqlstate},
};
use serde_json::json;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpListener,
};

use crate::{
    conditional::{App, HELD},
    shared::world::{World, limits},
};

async fn neon(server: &Server) {
    let world = World::on(server).await;
    assert!(
        world
            .examine()
            .await
            .not_durable()
            .unwrap()
            .starts_with("fsync")
    );
    world.admin("create role neon_superuser").await;
    let examined = world.examine().await;
    assert!(
        is_proven(&examined) && examined.not_durable().is_none(),
        "{examined:#?}"
    );
    assert!(
        examined.notes().concat().contains("Neon cannot pause"),
        "{examined:#?}"
    );
    assert_eq!(limits(&examined), [LimitName::NoClaimSeen]);

    // A lost take matters only if a late worker can repeat an earlier one.
    let examined = crate::takes::examine_external(&world.boundary(), 0).await;
    assert_eq!(
        limits(&examined),
        [LimitName::FailoverMayForget, LimitName::NoClaimSeen]
    );
    assert!(examined.limits()[0].message.starts_with("fsync is off"));
    world.admin("drop role neon_superuser").await;
}

async fn rds_with_iam(server: &Server) {
    let mut world = World::on(server).await;
    world
        .admin(
            "create role rds_iam role APP, OWNER; revoke APP, OWNER from OPERATOR; \
             create function pg_catalog.aurora_version() returns text language sql as 'select 16'",
        )
        .await;
    let problems = world.boundary().diagnose().await.unwrap();
    let of_iam: Vec<_> = problems
        .iter()
        .filter(|problem| problem.message.contains("rds_iam"))
        .collect();
    assert_eq!(of_iam.len(), 2, "the writer and the owner: {problems:#?}");
    assert!(
        of_iam
            .iter()
            .all(|problem| problem.fix.is_none() && !problem.message.contains("GRANT"))
    );

    world
        .admin(
            "create role APP_writer role APP, OPERATOR; grant select, insert, update, delete on t to APP_writer; \
             revoke all on t from APP; create role OWNER_tables role OWNER, OPERATOR; alter table t owner to OWNER_tables",
        )
        .await;
    let examined = world
        .declare(
            "writerRoles",
            json!([format!("{}_writer", world.db.writer)]),
        )
        .await;
    assert!(
        is_proven(&examined)
            && examined
                .notes()
                .concat()
                .contains("Aurora Serverless cannot pause"),
        "{examined:#?}"
    );
    assert_eq!(
        world
            .admin("select pg_has_role('OPERATOR', 'rds_iam', 'MEMBER')")
            .await,
        "f"
    );
    assert_owner_alone_writes(&world).await;
}

async fn assert_owner_alone_writes(world: &World) {
    activate(&world.boundary(), 2, "a").await;
    for (epoch, expected) in [(2, "ok"), (1, "FL002")] {
        let worker = world.db.session_with_claim(&claim(epoch, "a")).await;
        assert_eq!(sqlstate(&worker, "update t set v = v").await, expected);
    }
}

async fn supabase(server: &Server) {
    let mut world = World::on(server).await;
    world
        .admin(
            "create role anon noinherit; create role authenticated noinherit; create role service_role noinherit bypassrls;
             create role authenticator login noinherit password 'authenticator' in role anon, authenticated, service_role;
             alter default privileges in schema public grant all on tables to anon, authenticated, service_role;
             drop table t; create table t (id int primary key, v text); alter table t owner to OWNER;
             grant select, insert, update, delete on t to APP, WEB",
        )
        .await;
    let report = world.report().await.unwrap();
    let [bypass] = &report.bypasses()[..] else {
        panic!("{report:#?}")
    };
    assert!(
        bypass.message.contains("TRIGGER on public.t") && bypass.message.contains("BYPASSRLS"),
        "{bypass:?}"
    );
    assert!(
        format!("{:?}", report.findings.problems()[0].fix).contains("authenticator"),
        "{report:#?}"
    );
    let examined = world
        .declare(
            "exemptRoles",
            json!([{"role": "authenticator", "reason": "the Data API"}]),
        )
        .await;
    assert!(
        is_proven(&examined)
            && examined
                .notes()
                .concat()
                .contains("refuses the writes of \"authenticator\""),
        "{examined:#?}"
    );

    let api = world.db.session("authenticator").await;
    let write = "set role authenticated; update t set v = v";
    assert_eq!(sqlstate(&api, write).await, "FL001");
    world.admin("grant authenticated to OPERATOR").await;
    assert!(is_proven(
        &world
            .declare("sharedWith", json!([world.web, "authenticated"]))
            .await
    ));
    assert_eq!(sqlstate(&api, write).await, "ok");
    assert_owner_alone_writes(&world).await;
}

/// A server that answers a login as Amazon RDS answers the password of a member of `rds_iam`.
#[tokio::test]
async fn a_password_that_rds_takes_for_a_token_is_explained() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let db = Db {
        port: listener.local_addr().unwrap().port(),
        ..Db::new().await
    };
    tokio::spawn(async move {
        let (mut client, _) = listener.accept().await.unwrap();
        let length = client.read_u32().await.unwrap() as usize;
        client.read_exact(&mut vec![0; length - 4]).await.unwrap();
        let fields = b"SFATAL\0C28000\0MPAM authentication failed for user \"op\"\0\0";
        let message = [&b"E"[..], &(fields.len() as u32 + 4).to_be_bytes(), fields].concat();
        client.write_all(&message).await.unwrap();
    });
    let error = db
        .boundary(GuardMode::Enforce)
        .report(&ExamineRequest::default())
        .await
        .unwrap_err();
    assert!(
        error
            .to_string()
            .contains("a member of rds_iam cannot log in with a password"),
        "{error}"
    );
}

/// Creates the event trigger `policy`, which runs `action` for each `command` on a table that matches `condition`.
fn event_trigger(condition: &str, action: &str) -> String {
    format!(
        "create or replace function policy() returns event_trigger language plpgsql as $$ declare command record; begin
           for command in select * from pg_event_trigger_ddl_commands() where object_type = 'table' and {condition} loop
             {action};
           end loop;
         end $$;
         drop event trigger if exists policy; create event trigger policy on ddl_command_end execute function policy()"
    )
}

#[tokio::test]
async fn a_hypertable_is_not_supported_and_can_be_left_out() {
    let mut world = World::new().await;
    world.examine().await;
    let refusal =
        "raise feature_not_supported using message = 'operation not supported on chunk tables'";
    world
        .admin(&format!(
            "create table metrics (at timestamptz); create schema _timescaledb_internal;
             grant usage on schema _timescaledb_internal to public;
             create table _timescaledb_internal._hyper_1_1_chunk () inherits (metrics);
             alter table metrics owner to OWNER; alter table _timescaledb_internal._hyper_1_1_chunk owner to OWNER; {}",
            event_trigger("schema_name = '_timescaledb_internal'", refusal)
        ))
        .await;
    for name in ["metrics", "*"] {
        world.spec["sharedTables"] = json!([{"schema": "public", "name": name}]);
        world.generation += 1;
        let examination = world.report().await.unwrap();
        assert_eq!(
            (examination.unproven_reason(), examination.voids_proof),
            (Some(Reason::NotSupported), true),
            "{examination:#?}"
        );
        assert!(
            examination
                .unfinished()
                .unwrap()
                .contains("sharedTables[0] includes a TimescaleDB hypertable")
        );
    }
    let all_others = json!([{"schema": "public", "name": "*", "except": ["metrics"]}]);
    assert!(is_proven(&world.declare("sharedTables", all_others).await));
    assert_owner_alone_writes(&world).await;
}

#[tokio::test]
async fn an_event_trigger_that_breaks_the_installation_or_the_probes_is_named() {
    const HINT: &str = "event triggers run for the operator's DDL (policy)";
    let forbid = "raise 'tables are frozen'";
    let world = World::new().await;
    world.admin(&event_trigger("true", forbid)).await;
    let error = world.report().await.unwrap_err().to_string();
    assert!(
        error.contains("tables are frozen") && error.contains(HINT),
        "{error}"
    );
    world
        .admin(&event_trigger("session_user <> 'OPERATOR'", forbid))
        .await;
    let examined = world.examine().await;
    assert!(
        is_proven(&examined) && !examined.notes().concat().contains(HINT),
        "{examined:#?}"
    );

    let world = World::new().await;
    let secure =
        "execute format('alter table %s enable row level security', command.object_identity)";
    world
        .admin(&event_trigger("command_tag = 'CREATE TABLE'", secure))
        .await;
    let examined = world.examine().await;
    assert!(
        !is_proven(&examined) && examined.notes().concat().contains(HINT),
        "{examined:#?}"
    );
    assert_owner_alone_writes(&world).await;

    let app = App::on(Server::shared(), "last_fence bigint not null default 0").await;
    app.db
        .admin
        .batch_execute(&event_trigger("true", forbid))
        .await
        .unwrap();
    let mut spec = app.spec(HELD);
    spec["conditionalUpdate"]
        .as_object_mut()
        .unwrap()
        .remove("canaryKey");
    let examined = app
        .declared(spec, WritesPerEpoch::Many)
        .examine_now(&ExamineRequest::default())
        .await
        .unwrap();
    assert!(
        examined
            .unfinished()
            .as_ref()
            .is_some_and(|cause| cause.contains(HINT)),
        "{examined:#?}"
    );
}

mod extended {
    use super::*;

    /// Roles belong to the whole server, so the services take turns on one.
    #[tokio::test]
    async fn each_service_works_or_is_named_with_a_remedy() {
        let server = Server::start("services", &["fsync=off"]);
        Box::pin(neon(&server)).await;
        Box::pin(rds_with_iam(&server)).await;
        Box::pin(supabase(&server)).await;
    }
}
