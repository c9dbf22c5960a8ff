//! Installing a guard beside a running application: before its migration, during its transactions, and under
//! any names.

use std::sync::Arc;

use fencedlock_core::{api::GuardMode, epoch::Epoch};
use fencedlock_postgres::{BoundaryRef, Postgres, script};
use fencedlock_store::{Activation, ConnectionSource, ExamineError, ExamineRequest, Owner};
use fencedlock_test_servers::{
    BackendExt,
    postgres::{Db, Server, activate, claim, examine, is_proven, sqlstate, text, until},
};
use postgres_protocol::escape::escape_identifier;
use proptest::{prelude::*, strategy::ValueTree, test_runner::TestRunner};
use serde_json::{Value, json};

const BOUNDARY: BoundaryRef<'_> = BoundaryRef {
    namespace: "team",
    boundary: "db",
    lock: "writer",
    uid: "uid",
    generation: 1,
};

async fn apply_script(db: &Db, spec: &Value, mode: GuardMode) {
    let printed = script(
        BOUNDARY,
        &serde_json::from_value(spec.clone()).unwrap(),
        mode,
        &db.operator,
    );
    db.session("postgres")
        .await
        .batch_execute(&printed)
        .await
        .unwrap();
}

#[tokio::test]
async fn a_table_may_be_listed_before_its_migration() {
    for (tables, is_manual) in [
        (&["lines"][..], false),
        (&["t", "lines"], false),
        (&["lines"], true),
    ] {
        let db = Db::new().await;
        let spec = db.spec_of(tables);
        let boundary = db.declared(spec.clone(), GuardMode::Enforce, 1);
        if is_manual {
            apply_script(&db, &spec, GuardMode::Enforce).await;
        }
        assert_eq!(
            activate(&boundary, 2, "migration").await,
            Activation::Activated
        );
        let former = db.session_with_claim(&claim(1, "a")).await;
        assert_eq!(
            sqlstate(&former, "delete from t").await == "FL002",
            tables.contains(&"t")
        );
        let report = boundary.report(&ExamineRequest::default()).await;
        assert!(
            matches!(&report, Err(ExamineError::VoidsProof(error)) if error.to_string().contains("no table")),
            "{report:?}"
        );
        db.create_table("lines", "(id int) partition by list (id)")
            .await;
        db.create_table("lines_1", "partition of lines default")
            .await;
        if is_manual {
            apply_script(&db, &spec, GuardMode::Enforce).await;
        }
        let examined = examine(&boundary).await;
        assert!(
            is_proven(&examined),
            "a new table is not an alteration: {examined:?}"
        );
        assert_eq!(sqlstate(&former, "delete from lines_1").await, "FL002");
    }
}

/// The server measures the stall, by the writer's `lock_timeout`. The margin is for a loaded machine.
#[tokio::test]
async fn a_blocked_installation_lets_other_writers_through() {
    for is_manual in [false, true] {
        let db = Db::new().await;
        db.create_table("busy", "(id int)").await;
        let spec = db.spec_of(&["t", "busy"]);
        let boundary = db.declared(spec.clone(), GuardMode::Observe, 1);
        let open = db.session(&db.writer).await;
        let writer = db.session(&db.writer).await;
        open.batch_execute("begin; insert into busy values (1)")
            .await
            .unwrap();
        let install = async {
            if is_manual {
                apply_script(&db, &spec, GuardMode::Observe).await;
            }
            while let Err(error) = boundary.examine_now(&ExamineRequest::default()).await {
                assert!(error.to_string().contains("open transactions"), "{error}");
            }
        };
        let write = async {
            until(
                &db.admin,
                "select count(*) > 0 from pg_locks where relation = 'busy'::regclass and not granted",
                "t",
            )
            .await;
            assert_eq!(
                sqlstate(
                    &writer,
                    "set lock_timeout = '1s'; delete from t; insert into busy values (2)"
                )
                .await,
                "ok"
            );
            open.batch_execute("commit").await.unwrap();
        };
        futures::join!(install, write);
        writer.batch_execute("delete from busy").await.unwrap();
        assert_eq!(
            boundary
                .report(&ExamineRequest::default())
                .await
                .unwrap()
                .observed_writers[0]
                .count,
            Some(1)
        );
    }
}

#[tokio::test]
async fn a_blocked_installation_cancels_no_autovacuum() {
    let server = Server::start("autovacuum", &["autovacuum=on", "autovacuum_naptime=1"]);
    let db = Db::on(&server).await;
    let slow_vacuum = "alter table t set (autovacuum_vacuum_cost_delay = 100, autovacuum_vacuum_cost_limit = 1); \
                       insert into t select i, repeat('x', 1000) from generate_series(3, 20000) i";
    db.admin.batch_execute(slow_vacuum).await.unwrap();
    let vacuum = "select max(pid) from pg_locks where relation = 't'::regclass and mode = 'ShareUpdateExclusiveLock'";
    until(&db.admin, &format!("select ({vacuum}) is not null"), "t").await;
    let worker = text(&db.admin, vacuum).await;

    let open = db.session(&db.writer).await;
    open.batch_execute("begin; update t set v = v where id = 1")
        .await
        .unwrap();
    let boundary = db.boundary(GuardMode::Enforce);
    let error = boundary
        .examine_now(&ExamineRequest::default())
        .await
        .unwrap_err()
        .to_string();
    assert!(error.contains(&db.writer), "{error}");
    assert_eq!(text(&db.admin, vacuum).await, worker);

    // An installation that can succeed does not wait for the vacuum to end.
    open.batch_execute("commit").await.unwrap();
    assert_eq!(activate(&boundary, 1, "a").await, Activation::Activated);
}

#[tokio::test]
async fn upgrading_an_enforcing_guard_waits_for_no_writer() {
    let db = Db::new().await;
    let boundary = db.fenced(1, "a").await;
    let before = examine(&boundary).await.guard;
    let owner = db.session_with_claim(&claim(1, "a")).await;
    owner
        .batch_execute("begin; update t set v = v")
        .await
        .unwrap();
    let upgraded = examine(&boundary.with_defect("begin\n", "begin\n\n")).await;
    assert!(
        is_proven(&upgraded) && upgraded.guard != before,
        "{upgraded:?}"
    );
    assert!(
        matches!(
            activate(&db.with_patience("1h"), 2, "b").await,
            Activation::Blocked(_)
        ),
        "the next owner still waits for it"
    );
}

/// An observing guard whose text is not this version's must not pass for one that enforces.
#[tokio::test]
async fn a_manual_guard_that_observes_admits_no_owner_under_enforce() {
    let db = Db::new().await;
    let printed = script(
        BOUNDARY,
        &serde_json::from_value(db.spec()).unwrap(),
        GuardMode::Observe,
        &db.operator,
    );
    db.admin.batch_execute(&printed).await.unwrap();
    let next_version = db
        .boundary(GuardMode::Enforce)
        .with_defect("begin\n", "begin\n\n");
    let error = next_version
        .activate_now(&Owner::nobody(Epoch::new(1).unwrap()))
        .await
        .unwrap_err();
    assert!(
        error.to_string().contains("fencedlock guard print"),
        "{error}"
    );
}

#[tokio::test]
async fn a_guard_works_after_another_role_upgraded_it() {
    for is_manual in [false, true] {
        let db = Db::new().await;
        let printed = script(
            BOUNDARY,
            &serde_json::from_value(db.spec()).unwrap(),
            GuardMode::Enforce,
            &db.operator,
        );
        let as_owner = format!(
            "grant create on database {} to {1}; set role {1}; {printed} reset role",
            db.name, db.owner
        );
        db.admin.batch_execute(&as_owner).await.unwrap();
        // Earlier versions lack these sequences.
        let added = "select string_agg(oid::regclass::text, ', ') from pg_class where relname ~ \
                     '_(last_login|writer_seen|exempt_seen)$'";
        db.admin
            .batch_execute(&format!("drop sequence {}", text(&db.admin, added).await))
            .await
            .unwrap();
        let mut boundary = db.boundary(GuardMode::Enforce);
        if is_manual {
            apply_script(&db, &db.spec(), GuardMode::Enforce).await;
        } else {
            boundary = boundary.with_defect("begin\n", "begin\n\n");
        }
        let examined = boundary
            .examine_now(&ExamineRequest {
                repair: true,
                ..ExamineRequest::default()
            })
            .await
            .unwrap();
        assert!(is_proven(&examined), "{examined:?}");
        activate(&boundary, 1, "a").await;
        assert_eq!(
            sqlstate(
                &db.session_with_claim(&claim(1, "a")).await,
                "delete from t"
            )
            .await,
            "ok"
        );
    }
}

#[tokio::test]
async fn the_script_skips_intact_tables_and_blocks_no_activation_while_it_waits() {
    let db = Db::new().await;
    db.create_table("added", "(id int)").await;
    let boundary = db.fenced(1, "a").await;
    let maintenance = db.session("postgres").await;
    maintenance
        .batch_execute("begin; analyze t; analyze added")
        .await
        .unwrap();
    apply_script(&db, &db.spec(), GuardMode::Enforce).await;
    let takeover = async {
        until(
            &db.admin,
            "select count(*) > 0 from pg_locks where relation = 'added'::regclass and not granted",
            "t",
        )
        .await;
        assert_eq!(activate(&boundary, 2, "b").await, Activation::Activated);
        maintenance.batch_execute("commit").await.unwrap();
    };
    let wider = db.spec_of(&["t", "added"]);
    futures::join!(apply_script(&db, &wider, GuardMode::Enforce), takeover);
    assert_eq!(
        sqlstate(
            &db.session_with_claim(&claim(1, "a")).await,
            "delete from added"
        )
        .await,
        "FL002"
    );
}

mod extended {
    use super::*;

    #[tokio::test]
    async fn the_operator_installs_a_working_guard_under_any_names() {
        let pieces = [
            "'",
            "\"",
            "\\",
            "\n",
            "--",
            ";",
            "%s",
            "$do$",
            "$$",
            "é",
            "only ",
            "@attempts@",
            "@patience@",
            "@judge_body@",
            "@retry_for@",
            "@lock@",
        ];
        let names = prop::collection::vec(prop::sample::select(pieces.to_vec()), 4)
            .prop_map(|pieces| pieces.concat());
        let mut runner = TestRunner::deterministic();
        for _ in 0..6 {
            let db = Db::new().await;
            let [schema, table, writer, operator] = ["s", "t", "w", "o"].map(|kind| {
                format!(
                    "{}{kind}{}",
                    names.new_tree(&mut runner).unwrap().current(),
                    db.name
                )
            });
            let [s, t, w, o] =
                [&schema, &table, &writer, &operator].map(|name| escape_identifier(name));
            let session = db.session(&db.writer).await;
            let rename = format!(
                "create schema {s}; grant usage on schema {s} to public; alter table t set schema {s};
                 alter table {s}.t rename to {t};
                 alter role {} rename to {w}; alter role {} rename to {o}; alter role {o} password 'p'",
                db.writer, db.operator
            );
            db.admin.batch_execute(&rename).await.unwrap();
            let mut spec = db.spec();
            (spec["tables"], spec["writerRoles"]) =
                (json!([{"schema": schema, "name": table}]), json!([writer]));
            let user = percent_encoding::utf8_percent_encode(
                &operator,
                percent_encoding::NON_ALPHANUMERIC,
            );
            let access = ConnectionSource::Given {
                url: format!("postgresql://{user}:p@127.0.0.1:{}/{}", db.port, db.name),
                authorities: None,
            };
            let boundary = |mode| {
                Postgres::new(
                    access.clone(),
                    BOUNDARY,
                    serde_json::from_value(spec.clone()).unwrap(),
                    mode,
                    Arc::default(),
                )
            };
            let write = format!("delete from {s}.{t}");
            activate(&boundary(GuardMode::Observe), 1, "a").await;
            assert_eq!(sqlstate(&session, &write).await, "ok", "{spec}");
            assert_eq!(
                boundary(GuardMode::Observe)
                    .report(&ExamineRequest::default())
                    .await
                    .unwrap()
                    .observed_writers[0]
                    .role,
                writer
            );
            let examined = examine(&boundary(GuardMode::Enforce)).await;
            assert!(is_proven(&examined), "{spec}: {examined:?}");
            assert_eq!(sqlstate(&session, &write).await, "FL001", "{spec}");
        }
    }
}
