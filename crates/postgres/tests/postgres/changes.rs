//! Changes of the database after a proof: activations repair them, proof attempts void the proof, and the
//! catalogue check reports them.

use std::sync::Arc;

use fencedlock_core::{
    api::{GuardMode, WritesPerEpoch},
    epoch::Epoch,
};
use fencedlock_store::{Activation, Backend, Change, ExamineError, ExamineRequest, MovedBy, Owner};
use fencedlock_test_servers::{
    BackendExt, FindingsExt,
    postgres::{Db, Server, activate, claim, examine, is_proven, sqlstate, text},
};
use fencedlock_testkit::TIMEOUT;
use futures::future::join_all;
use serde_json::json;
use tokio::{sync::mpsc, task::JoinSet};

use crate::{
    conditional::{App, HELD},
    shared::world::World,
};

const SWAP: &str = "alter table t rename to old; alter table next rename to t";
const DISABLE: &str = "alter table t disable trigger user";

async fn assert_voids(boundary: &dyn Backend, cause: &str) {
    let report = boundary.report(&ExamineRequest::default()).await;
    assert!(
        matches!(&report, Err(ExamineError::VoidsProof(error)) if error.to_string().contains(cause)),
        "{cause}: {report:?}"
    );
}

#[tokio::test]
async fn a_trigger_that_is_disabled_during_an_examination_is_an_altered_guard() {
    let db = Db::new().await;
    let boundary = db.fenced(1, "a").await;
    // The proof reads the trigger as enabled, and its first probe waits for this transaction.
    db.admin
        .batch_execute(&format!("begin; {DISABLE}"))
        .await
        .unwrap();
    let commit = db.admin.batch_execute(
        "set local statement_timeout = '60s'; do $$ begin while not exists (select from pg_locks where relation = \
         't'::regclass and not granted) loop perform pg_sleep(0.005); end loop; end $$; commit",
    );
    let (report, committed) = tokio::join!(examine(&boundary), commit);
    committed.unwrap();
    assert!(
        report.guard_altered().unwrap().contains("is disabled") && report.answers.is_none(),
        "{report:#?}"
    );
}

#[tokio::test]
async fn an_activation_repairs_the_guard_or_fails() {
    let empty_guard = format!(
        "create or replace function fencedlock.{}_guard() returns trigger language plpgsql as 'begin \
         return null; end'",
        fencedlock_postgres::trigger("team", "db", "writer").trim_start_matches("fencedlock_")
    );
    for change in [SWAP, DISABLE, &empty_guard] {
        let db = Db::new().await;
        db.create_table("next", "(like t including all)").await;
        let boundary = db.fenced(1, "a").await;
        let former = db.session_with_claim(&claim(1, "a")).await;
        db.admin
            .batch_execute(&format!(
                "{change}; revoke {} from {}",
                db.owner, db.operator
            ))
            .await
            .unwrap();
        let error = boundary
            .activate_now(&Owner::nobody(Epoch::new(2).unwrap()))
            .await
            .unwrap_err();
        assert!(
            error.to_string().contains("cannot install the guard"),
            "{change}: {error}"
        );
        assert_eq!(
            sqlstate(&former, "update t set v = v").await,
            "ok",
            "{change}: moving the fence is not enough"
        );
        db.admin
            .batch_execute(&format!("grant {} to {}", db.owner, db.operator))
            .await
            .unwrap();
        assert_eq!(activate(&boundary, 3, "c").await, Activation::Activated);
        assert_eq!(
            sqlstate(&former, "update t set v = v").await,
            "FL002",
            "{change}"
        );
    }
}

#[tokio::test]
async fn a_view_in_place_of_a_table_fails_the_activation() {
    let db = Db::new().await;
    let boundary = db.fenced(1, "a").await;
    db.admin
        .batch_execute("create table next (like t); drop table t; create view t as table next")
        .await
        .unwrap();
    let error = boundary
        .activate_now(&Owner::nobody(Epoch::new(2).unwrap()))
        .await
        .unwrap_err();
    assert!(error.to_string().contains("is not a table"), "{error}");
    assert_voids(&boundary, "is not a table").await;
}

#[tokio::test]
async fn a_refused_audit_a_missing_table_or_a_rejected_login_voids_the_proof() {
    let db = Db::new().await;
    let app = App::on(Server::shared(), "last_fence bigint not null default 0").await;
    let managed = db.fenced(1, "a").await;
    let conditional = app.boundary(HELD, WritesPerEpoch::Many);
    app.db
        .admin
        .batch_execute("alter table report rename last_fence to other")
        .await
        .unwrap();
    assert_voids(&conditional, "has no column").await;
    app.db
        .admin
        .batch_execute("alter table report rename other to last_fence")
        .await
        .unwrap();
    for (db, boundary, table) in [
        (&db, &managed as &dyn Backend, "t"),
        (&app.db, &conditional, "report"),
    ] {
        let operator = &db.operator;
        db.admin
            .batch_execute(&format!("alter role {operator} connection limit 0"))
            .await
            .unwrap();
        assert!(
            matches!(
                boundary.report(&ExamineRequest::default()).await,
                Err(ExamineError::Inconclusive(_))
            ),
            "a full server is no evidence"
        );
        for (change, cause) in [
            (
                format!(
                    "alter role {operator} connection limit -1; revoke select on pg_stat_replication from \
                     public"
                ),
                "pg_stat_replication",
            ),
            (
                "revoke select on pg_subscription_rel from public".to_owned(),
                "pg_subscription_rel",
            ),
            (
                format!(
                    "grant select on pg_subscription_rel to public; alter table {table} rename to old"
                ),
                "there is no table",
            ),
            (
                format!("revoke connect on database {} from public", db.name),
                "42501",
            ),
            (format!("alter role {operator} nologin"), "28000"),
            (
                format!("alter role {operator} login password 'other'"),
                "28P01",
            ),
        ] {
            db.admin.batch_execute(&change).await.unwrap();
            assert_voids(boundary, cause).await;
        }
    }
    let elsewhere = Db {
        name: "absent".into(),
        ..Db::new().await
    };
    assert_voids(&elsewhere.boundary(GuardMode::Enforce), "3D000").await;
}

/// A running catalogue check.
pub struct Follower {
    changes: mpsc::UnboundedReceiver<Change>,
    polls: mpsc::UnboundedReceiver<()>,
    _task: JoinSet<()>,
}

impl Follower {
    pub fn new(boundary: &dyn Backend) -> Self {
        let ((on_change, changes), (on_poll, polls)) =
            (mpsc::unbounded_channel(), mpsc::unbounded_channel());
        let follow = boundary.follow(
            Arc::new(move |change| _ = on_change.send(change)),
            Arc::new(move |_| _ = on_poll.send(())),
        );

        let mut task = JoinSet::new();
        task.spawn(follow.expect("the backend follows changes"));
        Self {
            changes,
            polls,
            _task: task,
        }
    }

    /// Returns after the first check.
    pub async fn start(boundary: &dyn Backend) -> Self {
        let mut follower = Self::new(boundary);
        follower.end_of_check().await;
        follower
    }

    /// Returns after the second check, from which on a snapshot is taken only if the marker has changed.
    pub async fn settled(boundary: &dyn Backend) -> Self {
        let mut follower = Self::start(boundary).await;
        follower.end_of_check().await;
        follower
    }

    /// Waits until a check has begun and ended.
    pub async fn pass_check(&mut self) {
        while self.polls.try_recv().is_ok() {}
        self.end_of_check().await;
        self.end_of_check().await;
    }

    async fn end_of_check(&mut self) {
        tokio::time::timeout(TIMEOUT, self.polls.recv())
            .await
            .expect("a check");
    }

    pub fn is_quiet(&self) -> bool {
        self.changes.is_empty()
    }

    pub async fn expect_change(&mut self, what: &str) {
        assert_eq!(
            tokio::time::timeout(TIMEOUT, self.changes.recv()).await,
            Ok(Some(Change::Guard)),
            "{what}"
        );
    }
}

#[tokio::test]
async fn the_catalogue_check_reports_changes_also_from_before_its_start() {
    let case = async |(mode, change): (GuardMode, &str)| {
        let db = Db::new().await;
        db.create_table("next", "(like t including all)").await;
        let boundary = db.boundary(mode);
        activate(&boundary, 1, "a").await;
        let mut follower = Follower::settled(&boundary).await;
        assert!(
            follower.changes.is_empty(),
            "{change}: an intact guard needs no examination"
        );
        db.admin.batch_execute(change).await.unwrap();
        follower.expect_change(change).await;
        drop(follower);
        assert!(
            !Follower::start(&boundary).await.changes.is_empty(),
            "{change}: after a restart"
        );
    };
    let ddl = [
        SWAP,
        DISABLE,
        "alter table t rename to old",
        "drop table t",
        "create table child () inherits (t)",
    ];
    join_all(
        ddl.map(|change| (GuardMode::Enforce, change))
            .into_iter()
            .chain([(GuardMode::Observe, "delete from t")])
            .map(case),
    )
    .await;
}

/// Both polls find the table missing, and only the proof between them sees it.
#[tokio::test]
async fn the_catalogue_check_compares_with_what_was_proven_since_the_last_check() {
    let db = Db::new().await;
    db.admin
        .batch_execute("alter table t rename to old")
        .await
        .unwrap();
    let boundary = db.with_default_period("db", "writer", db.spec(), GuardMode::Enforce, 1);
    assert_eq!(activate(&boundary, 1, "a").await, Activation::Activated);
    let (sender, mut changes) = mpsc::unbounded_channel();
    let mut checks = boundary
        .follow_changes(Arc::new(move |change| _ = sender.send(change)))
        .unwrap();
    // The checks run only while this waits.
    let mut next_change = async || {
        tokio::select! {
            () = &mut checks => unreachable!(),
            change = tokio::time::timeout(TIMEOUT, changes.recv()) => change,
        }
    };
    assert_eq!(
        next_change().await,
        Ok(Some(Change::Guard)),
        "the table is missing"
    );
    db.create_table("t", "(id int)").await;
    assert!(is_proven(&examine(&boundary).await));
    db.admin.batch_execute("drop table t").await.unwrap();
    assert_eq!(
        next_change().await,
        Ok(Some(Change::Guard)),
        "the proven table is gone"
    );
}

#[tokio::test]
async fn a_nologin_role_is_a_bypass_while_it_has_a_session() {
    let db = Db::new().await;
    let app = App::on(Server::shared(), "last_fence bigint not null default 0").await;
    let managed = db.fenced(1, "a").await;
    let conditional = app.boundary(HELD, WritesPerEpoch::Many);
    for (db, boundary) in [(&db, &managed as &dyn Backend), (&app.db, &conditional)] {
        let owner = &db.owner;
        let operator = &db.operator;
        let sql = format!(
            "create role {owner}_ci login password '{owner}_ci' in role {owner}; revoke pg_read_all_stats \
             from {operator}"
        );
        db.admin.batch_execute(&sql).await.unwrap();
        let session = db.session(&format!("{owner}_ci")).await;
        db.admin
            .batch_execute(&format!("alter role {owner}_ci nologin"))
            .await
            .unwrap();
        let bypasses = boundary
            .examine_now(&ExamineRequest::default())
            .await
            .unwrap()
            .bypasses();
        assert!(
            bypasses.iter().any(
                |bypass| bypass.message.contains(owner) && bypass.message.contains("terminate")
            ),
            "{bypasses:?}"
        );
        drop(session);
        db.until_disconnected(&format!("{owner}_ci")).await;
        assert_eq!(
            boundary
                .examine_now(&ExamineRequest::default())
                .await
                .unwrap()
                .bypasses(),
            []
        );
    }
}

#[tokio::test]
async fn a_later_error_hides_no_finding() {
    let db = Db::new().await;
    let boundary = db.fenced(1, "a").await;
    assert!(is_proven(&examine(&boundary).await));
    db.until_disconnected(&db.operator).await;
    // The probes need two more connections.
    let fence = fencedlock_postgres::trigger("team", "db", "writer").replacen('_', ".", 1);
    db.admin
        .batch_execute(&format!(
            "alter table {fence}_fence set unlogged; alter role {} connection limit 1",
            db.operator
        ))
        .await
        .unwrap();
    assert_voids(&boundary, "53300").await;

    let app = App::on(Server::shared(), "last_fence bigint not null default 0").await;
    let sql = format!(
        "grant delete on report to {}; revoke select on pg_stat_replication from public",
        app.db.writer
    );
    app.db.admin.batch_execute(&sql).await.unwrap();
    let found = app
        .boundary(HELD, WritesPerEpoch::Many)
        .examine_now(&ExamineRequest::default())
        .await
        .unwrap();
    assert!(
        found.unfinished().is_some() && found.bypasses()[0].message.contains("DELETE"),
        "{found:?}"
    );
}

#[tokio::test]
async fn an_unreadable_counter_is_not_zero() {
    let db = Db::new().await;
    let boundary = db.fenced(1, "a").await;
    let counter = "select oid::regclass from pg_class where relname ~ 'refused_takes$' and relname !~ 'canary'";
    let counter = text(&db.admin, counter).await;
    db.admin
        .batch_execute(&format!(
            "revoke all on {counter} from {}, {}",
            db.operator, db.owner
        ))
        .await
        .unwrap();
    let error = boundary
        .examine_now(&ExamineRequest::default())
        .await
        .unwrap_err();
    assert!(
        error.to_string().contains("may not read sequence"),
        "{error}"
    );
}

#[tokio::test]
async fn the_catalogue_check_reports_a_restarted_server() {
    let server = Server::start("restarted", &[]);
    let db = Db::on(&server).await;
    let mut follower = Follower::settled(&db.fenced(1, "a").await).await;
    assert!(follower.changes.is_empty());
    server.command("crash");
    follower.expect_change("the restart").await;
}

#[tokio::test]
async fn an_audit_that_times_out_voids_nothing() {
    // After another test's change of a shared catalogue, PostgreSQL rebuilds its catalogue cache at the next login.
    // That would wait for the lock below, and no timeout of the session applies yet.
    let server = Server::start("locked-catalogue", &["autovacuum=off"]);
    let db = Db::on(&server).await;
    let boundary = db.fenced(1, "a").await;
    db.admin
        .batch_execute("begin; lock table pg_subscription_rel")
        .await
        .unwrap();
    let report = boundary.report(&ExamineRequest::default()).await;
    assert!(
        matches!(&report, Err(ExamineError::Inconclusive(error)) if error.to_string().contains("55P03")),
        "{report:?}"
    );
}

#[tokio::test]
async fn no_owner_starts_while_a_former_one_can_write_an_unguarded_child() {
    let db = Db::new().await;
    let boundary = db.fenced(1, "a").await;
    let former = db.session_with_claim(&claim(1, "a")).await;
    let next = Owner::nobody(Epoch::new(2).unwrap());
    db.create_table("child", "() inherits (t)").await;
    former
        .batch_execute("begin; insert into child values (3)")
        .await
        .unwrap();
    assert!(
        boundary
            .activate_now(&next)
            .await
            .unwrap_err()
            .to_string()
            .contains("open transactions")
    );
    former.batch_execute("commit").await.unwrap();
    db.admin
        .batch_execute(&format!("revoke {} from {}", db.owner, db.operator))
        .await
        .unwrap();
    assert!(
        boundary
            .activate_now(&next)
            .await
            .unwrap_err()
            .to_string()
            .contains("only its owner")
    );
    db.admin
        .batch_execute(&format!("revoke all on child from {}", db.writer))
        .await
        .unwrap();
    assert_eq!(activate(&boundary, 3, "c").await, Activation::Activated);
}

mod extended {
    use super::*;

    #[tokio::test]
    async fn the_catalogue_check_reports_changes_that_leave_the_triggers_intact() {
        let swap = async {
            let app = App::on(Server::shared(), "last_fence bigint not null default 0").await;
            let mut follower = Follower::settled(&app.boundary(HELD, WritesPerEpoch::Many)).await;
            follower.expect_change("the start").await;
            app.db
                .admin
                .batch_execute("alter table report rename to old; create table report (like old)")
                .await
                .unwrap();
            follower.expect_change("the swap").await;
        };
        let login = async {
            let db = Db::new().await;
            let mut follower = Follower::settled(&db.fenced(1, "a").await).await;
            db.admin
                .batch_execute(&format!("alter role {} password 'other'", db.operator))
                .await
                .unwrap();
            follower.expect_change("the rejected login").await;
        };
        let takes = async {
            let db = Db::new().await;
            let boundary = db.boundary(GuardMode::Enforce);
            let worker = db.session(&db.writer).await;
            boundary
                .examine_now(&ExamineRequest {
                    moved_by: MovedBy::Owners {
                        floor: 0,
                        newest: None,
                    },
                    ..ExamineRequest::default()
                })
                .await
                .unwrap();
            let take = async |token: u64| {
                sqlstate(
                    &worker,
                    &format!("select fencedlock.take('team/writer', 0, {token}, 'a')"),
                )
                .await
            };
            let mut follower = Follower::settled(&boundary).await;
            follower.expect_change("the start").await;
            assert_eq!(
                [
                    take(50).await,
                    take(1).await,
                    take(1 << 41).await,
                    take(1 << 60).await
                ],
                ["ok", "FL002", "FL003", "FL003"]
            );
            follower.expect_change("three refusals").await;
            assert_eq!(take(51).await, "ok");
            follower.expect_change("the reset").await;
        };
        let restore = async {
            let db = Db::new().await;
            let mut follower = Follower::settled(&db.fenced(5, "a").await).await;
            let base = text(
                &db.admin,
                "select 'fencedlock.' || substr(tgname, 12) from pg_trigger where tgrelid = 't'::regclass",
            )
            .await;
            db.admin
                .batch_execute(&format!(
                    "update {base}_fence set epoch = 4; select setval('{base}_epoch', 4)"
                ))
                .await
                .unwrap();
            follower.expect_change("the lower epoch").await;
        };
        let changed = async |(prepare, change): (&str, &str)| {
            let mut world = World::with_keys().await;
            world
                .declare(
                    "sharedTables",
                    json!([{"schema": "public", "name": "t", "keyColumn": "id"}]),
                )
                .await;
            world.admin(prepare).await;
            let mut follower = Follower::settled(&world.boundary()).await;
            follower.expect_change("the start").await;
            assert!(follower.is_quiet(), "{change}");
            world.admin(change).await;
            follower.expect_change(change).await;
        };
        let others = [
            ("", "delete from BASE_fence"),
            ("", "update BASE_fence set nonce = 'other'"),
            ("", "alter function BASE_guard() security invoker"),
            ("", "alter sequence BASE_epoch cache 20"),
            ("", "alter table BASE_keys set unlogged"),
            ("", "alter table t rename id to other"),
            ("", "grant WEB to APP"),
            (
                "create role APP_member in role APP, WEB",
                "alter role APP_member login",
            ),
        ];
        futures::join!(swap, login, takes, restore, join_all(others.map(changed)));
    }
}
