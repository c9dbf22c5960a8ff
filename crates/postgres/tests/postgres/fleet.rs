//! Boundaries that share a credential share connections and reads, and each keeps its own guarantees.

use std::{
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use fencedlock_core::{
    api::{GuardMode, WritesPerEpoch},
    epoch::Epoch,
};
use fencedlock_postgres::{BoundaryRef, Postgres, with_schedulers};
use fencedlock_store::{
    Activation, Backend, ConnectionSource, ExamineRequest, Owner, Urgency,
    scheduler::{Driver, Schedulers, Tenant, Work},
};
use fencedlock_test_servers::{
    BackendExt, FindingsExt,
    postgres::{Db, Server, activate, claim, connect, examine, is_proven, sqlstate, text, until},
};
use fencedlock_testkit::{TIMEOUT, eventually, proxy::Proxy};
use futures::future::join_all;
use tokio::task::JoinSet;

use crate::conditional::{App, HELD};

use crate::{changes::Follower, defects::TAKE_LOCK};

const WRITE: &str = "update t set v = v";
const ADVISORY_LOCKS: &str = "select count(*) from pg_locks where locktype = 'advisory' and database = (select oid from pg_database where datname = current_database())";

/// Boundaries `bN` of locks `lN` on tables `tN`, which reach the database as those of one operator do.
async fn fleet(db: &Db, count: usize) -> Vec<Postgres> {
    let first = db.boundary(GuardMode::Enforce);
    let mut fleet = Vec::new();
    for n in 0..count {
        let table = format!("t{n}");
        db.create_table(&table, "(id int)").await;
        let boundary = db.named_boundary(
            &format!("b{n}"),
            &format!("l{n}"),
            db.spec_of(&[&table]),
            GuardMode::Enforce,
            // They all have one UID, so this tells their declarations apart.
            n as i64 + 1,
        );
        fleet.push(boundary.with_database_of(&first));
    }
    fleet
}

async fn activate_all(fleet: &[Postgres], epoch: u64) {
    for boundary in fleet {
        assert_eq!(activate(boundary, epoch, "a").await, Activation::Activated);
    }
}

/// The start of the names of a boundary's objects.
fn base(n: usize) -> String {
    fencedlock_postgres::trigger("team", &format!("b{n}"), "").replacen('_', ".", 1)
}

async fn sessions_so_far(db: &Db) -> u32 {
    db.until_disconnected(&db.operator).await;
    let sql = "select sessions from pg_stat_database where datname = current_database()";
    text(&db.admin, sql).await.parse().unwrap()
}

fn local(port: u16) -> SocketAddr {
    ([127, 0, 0, 1], port).into()
}

/// A fenced boundary that reaches its database through a proxy.
async fn behind_proxy(db: Db) -> (Db, Proxy, Postgres) {
    let (port, proxy) = (db.port, Proxy::to(local(db.port)).await);
    let proxied = Db {
        port: proxy.address.port(),
        ..db
    };
    let boundary = proxied.fenced(1, "a").await;
    (Db { port, ..proxied }, proxy, boundary)
}

#[tokio::test]
async fn a_canary_counts_only_for_identical_guards_and_only_if_it_passed() {
    let db = Db::new().await;
    let mut fleet = fleet(&db, 5).await;
    // Only a canary finds this defect.
    fleet[3] = fleet[3]
        .clone()
        .with_defect(TAKE_LOCK, "")
        .with_defect("coalesce(pg_sequence_last_value(@let_in_oid@), 1)", "1");
    activate_all(&fleet, 1).await;
    let damage = format!(
        "revoke insert on {}_canary_thing from {}; alter table t4 disable trigger user",
        base(0),
        db.writer
    );
    db.admin.batch_execute(&damage).await.unwrap();
    let examinations = join_all(fleet.iter().map(examine)).await;
    let proven: Vec<_> = examinations.iter().map(is_proven).collect();
    // The first has a damaged canary, and is proven only if another one ran before it.
    assert_eq!(proven[1..], [true, true, false, false], "{examinations:#?}");
}

#[tokio::test]
async fn blocked_activations_do_not_delay_another_lock() {
    let db = Db::new().await;
    let fleet = fleet(&db, 8).await;
    activate_all(&fleet, 1).await;
    let (healthy, blocked) = fleet.split_last().unwrap();
    let stalled = db.session("postgres").await;
    let locks = (0..blocked.len())
        .map(|n| format!("{}_fence", base(n)))
        .collect::<Vec<_>>()
        .join(", ");
    // Even their fences cannot be read.
    stalled
        .batch_execute(&format!("begin; lock table {locks}"))
        .await
        .unwrap();
    let other_lock = async {
        let waiting = format!(
            "select count(*) from pg_stat_activity where usename = '{}' and wait_event_type = 'Lock'",
            db.operator
        );
        until(&db.admin, &waiting, &blocked.len().to_string()).await;
        assert_eq!(activate(healthy, 2, "b").await, Activation::Activated);
        stalled.batch_execute("rollback").await.unwrap();
    };
    let (outcomes, ()) = tokio::join!(
        join_all(blocked.iter().map(|one| activate(one, 2, "b"))),
        other_lock
    );
    assert!(
        outcomes
            .iter()
            .all(|outcome| *outcome == Activation::Activated),
        "{outcomes:?}"
    );
}

#[tokio::test]
async fn namespaces_share_the_budget_of_a_server_but_no_login() {
    let db = Db::new().await;
    db.admin
        .batch_execute(&format!("alter role {} connection limit 24", db.operator))
        .await
        .unwrap();
    let proxy = Proxy::to(local(db.port)).await;
    proxy.slow_down(Duration::from_millis(100));
    let url = url_at(&db, proxy.address.port(), &db.operator);
    let read_fence = async |n: usize, schedulers: Schedulers| {
        let url = if n == 0 {
            url.replace('@', "wrong@")
        } else {
            url.clone()
        };
        let namespace = format!("team-{n}");
        let id = BoundaryRef {
            namespace: &namespace,
            boundary: "db",
            lock: "writer",
            uid: "uid",
            generation: 1,
        };
        let (access, spec) = (
            ConnectionSource::Given {
                url,
                authorities: None,
            },
            serde_json::from_value(db.spec()),
        );
        let boundary = Postgres::new(
            access,
            id,
            spec.unwrap(),
            GuardMode::Enforce,
            Arc::default(),
        );
        let boundary = with_schedulers(boundary, &schedulers);
        // The boundary keeps its idle session.
        (
            boundary
                .observe()
                .await
                .err()
                .map(|error| error.code().unwrap().to_owned()),
            boundary,
        )
    };
    let errors = |reads: Vec<(Option<String>, Postgres)>| {
        reads
            .into_iter()
            .filter_map(|read| read.0)
            .collect::<Vec<_>>()
    };
    let shared = Schedulers::default();
    assert_eq!(
        errors(join_all((0..40).map(|n| read_fence(n, shared.clone()))).await),
        ["28P01"]
    );

    // The defect: a budget for each namespace.
    let refusals = errors(join_all((1..30).map(|n| read_fence(n, Schedulers::default()))).await);
    assert!(refusals.iter().any(|code| code == "53300"), "{refusals:?}");
}

#[tokio::test]
async fn the_retry_of_an_activation_that_waits_to_install_its_guard_does_not_connect() {
    let (db, schedulers) = (Db::new().await, Schedulers::default());
    let boundary = with_schedulers(db.boundary(GuardMode::Enforce), &schedulers);
    // Two other namespaces occupy all connections for installations.
    let driver = Driver {
        connections: |_| 3,
        address: |_| Box::pin(async { None }),
    };
    let mut others = Vec::new();
    for namespace in ["red", "blue"] {
        let source = ConnectionSource::Given {
            url: String::new(),
            authorities: None,
        };
        let tenant = Tenant::new(source.into(), namespace, driver, &schedulers);
        tenant.locate(&local(db.port).to_string()).await;
        others.push((tenant.enter(Work::Installation).await, tenant));
    }
    let attempt = async |epoch| {
        boundary
            .activate_now(&Owner {
                epoch: Epoch::new(epoch).unwrap(),
                holder: None,
                pod_uid: None,
            })
            .await
    };
    let alter_role = async |option| {
        db.admin
            .batch_execute(&format!("alter role {} {option}", db.operator))
            .await
            .unwrap();
    };
    let deferred = attempt(1).await.unwrap_err();
    alter_role("nologin").await;
    assert_eq!(attempt(1).await.unwrap_err(), deferred);
    assert_eq!(
        attempt(2).await.unwrap_err().code(),
        Some("28000"),
        "a new owner looks for the guard again"
    );

    alter_role("login").await;
    assert_eq!(attempt(2).await.unwrap_err(), deferred);
    examine(&boundary).await;
    assert_eq!(
        attempt(2).await.unwrap(),
        Activation::Activated,
        "the examination has installed the guard"
    );
    drop(others);
}

fn url_at(db: &Db, port: u16, role: &str) -> String {
    db.url(role)
        .replace(&db.port.to_string(), &port.to_string())
}

/// Starts a standby, promotes it and returns its port.
async fn promoted_standby(server: &Server, db: &Db) -> u16 {
    let ready = server.command(&format!("standby {}", server.dir.join("standby").display()));
    let port = ready.strip_prefix("ready ").unwrap().parse().unwrap();
    assert_eq!(
        text(
            &connect(&url_at(db, port, "postgres")).await,
            "select pg_promote()"
        )
        .await,
        "t"
    );
    port
}

#[tokio::test]
async fn a_promotion_during_a_proof_fails_no_probe() {
    let server = Server::start("split-proof", &["wal_level=replica", "max_wal_senders=4"]);
    let (db, proxy, boundary) = behind_proxy(Db::on(&server).await).await;
    let port = promoted_standby(&server, &db).await;
    let blocker = db.session("postgres").await;
    blocker.batch_execute("begin; lock table t").await.unwrap();
    let request = ExamineRequest::default();
    let (split, ()) = tokio::join!(boundary.examine_now(&request), async {
        until(&db.admin, ADVISORY_LOCKS, "1").await;
        proxy.redirect(local(port));
        blocker.batch_execute("rollback").await.unwrap();
    });
    let error = split.unwrap_err().to_string();
    assert!(error.contains("reached another server"), "{error}");
    assert!(is_proven(&examine(&boundary).await));
}

/// The address moves to a promoted standby, while connections to the former primary stay open and can write.
#[tokio::test]
async fn activations_proofs_and_checks_follow_a_promotion_while_the_former_primary_is_writable() {
    let server = Server::start("split", &["wal_level=replica", "max_wal_senders=4"]);
    let (db, proxy, boundary) = behind_proxy(Db::on(&server).await).await;
    let before = examine(&boundary).await;
    let port = promoted_standby(&server, &db).await;
    let on = |port, role| url_at(&db, port, role);
    let former_owner = connect(&on(port, &db.writer)).await;
    former_owner
        .batch_execute(&format!("set fencedlock.claim = '{}'", claim(1, "a")))
        .await
        .unwrap();
    let mut follower = Follower::settled(&boundary).await;

    // The defect: an activation on a connection that was opened before the address moved.
    let kept = connect(&on(proxy.address.port(), &db.operator)).await;
    assert_eq!(activate(&boundary, 2, "b").await, Activation::Activated);
    proxy.redirect(local(port));
    let function = fencedlock_postgres::trigger("team", "db", "").replacen('_', ".", 1);
    assert_eq!(text(&kept, "select pg_is_in_recovery()").await, "f");
    assert_eq!(
        text(&kept, &format!("select {function}_activate(3, 'c')")).await,
        "activated"
    );
    assert_eq!(sqlstate(&former_owner, WRITE).await, "40001");

    assert_eq!(
        boundary.observe().await.unwrap().fence.unwrap().epoch.get(),
        1
    );
    assert_eq!(activate(&boundary, 3, "c").await, Activation::Activated);
    assert_eq!(sqlstate(&former_owner, WRITE).await, "FL002");
    follower.expect_change("the other server").await;
    assert_ne!(examine(&boundary).await.server, before.server);

    proxy.redirect(local(db.port));
    assert_eq!(
        activate(&boundary, 3, "c").await,
        Activation::Unchanged,
        "also without a fence read"
    );
    assert_eq!(examine(&boundary).await.server, before.server);
}

#[tokio::test]
async fn an_open_session_does_not_hide_a_changed_default() {
    let app = App::on(Server::shared(), "last_fence bigint not null default 0").await;
    let (db, boundary) = (&app.db, app.boundary(HELD, WritesPerEpoch::Many));
    let examine =
        async |boundary: &dyn Backend| boundary.report(&ExamineRequest::default()).await.unwrap();
    assert_eq!(examine(&boundary).await.not_durable(), None);
    db.admin
        .batch_execute(&format!(
            "alter database {} set synchronous_commit = off",
            db.name
        ))
        .await
        .unwrap();
    assert!(examine(&boundary).await.not_durable().is_some());
}

#[tokio::test]
async fn another_guard_does_not_discard_the_plans_of_the_application() {
    // Other tests' DDL can overflow the server's queue of invalidations, which discards every plan of an idle session.
    let server = Server::start("plans", &[]);
    let db = Db::on(&server).await;
    let fleet = fleet(&db, 2).await;
    activate_all(&fleet[..1], 1).await;
    // The planner evaluates an immutable function, so its value shows when the plan was made.
    let plan = "create function planned_at() returns text immutable language plpgsql as 'begin return \
                clock_timestamp(); end'; prepare application as select planned_at()";
    db.admin.batch_execute(plan).await.unwrap();
    let planned = text(&db.admin, "execute application").await;
    activate_all(&fleet[1..], 1).await;
    assert!(is_proven(&examine(&fleet[1]).await));
    assert_eq!(text(&db.admin, "execute application").await, planned);

    // The defect: a GRANT that changes nothing.
    db.admin
        .batch_execute(&format!(
            "grant usage on schema fencedlock to {}",
            db.writer
        ))
        .await
        .unwrap();
    assert_ne!(text(&db.admin, "execute application").await, planned);
}

#[tokio::test]
async fn the_checks_leave_a_first_installation_to_the_queued_examinations_but_miss_no_later_change()
{
    let db = Db::new().await;
    let (boundary, request) = (db.boundary(GuardMode::Enforce), ExamineRequest::default());
    let (changes, polls) = (Arc::new(AtomicU64::new(0)), Arc::new(AtomicU64::new(0)));
    let (on_change, on_poll) = (Arc::clone(&changes), Arc::clone(&polls));
    let follow = boundary.follow(
        Arc::new(move |_| _ = on_change.fetch_add(1, Ordering::SeqCst)),
        Arc::new(move |_| _ = on_poll.fetch_add(1, Ordering::SeqCst)),
    );
    let mut task = JoinSet::new();
    task.spawn(follow.unwrap());
    let changes_after_a_check = async || {
        let before = polls.load(Ordering::SeqCst);
        eventually("a whole check", async || {
            polls.load(Ordering::SeqCst) >= before + 2
        })
        .await;
        changes.load(Ordering::SeqCst)
    };
    assert_eq!(changes_after_a_check().await, 1, "the first check");
    let queue = || boundary.examine(&request, Urgency::Urgent);
    let mut running = join_all([queue(), queue()]).await;
    let mut waiting = queue();
    assert!(futures::poll!(&mut waiting).is_pending());

    activate(&boundary, 1, "a").await;
    assert_eq!(changes_after_a_check().await, 1, "an examination is queued");
    assert!(is_proven(&running.pop().unwrap().await.unwrap()));
    assert_eq!(
        changes_after_a_check().await,
        1,
        "the examination has evaluated the installation"
    );
    db.admin
        .batch_execute("alter table t disable trigger user")
        .await
        .unwrap();
    assert!(changes_after_a_check().await > 1, "the disabled trigger");
}

mod extended {
    use super::*;

    #[tokio::test]
    async fn simultaneous_takeovers_and_examinations_share_connections_and_a_canary() {
        const COUNT: usize = 16;
        let db = Db::new().await;
        let fleet = fleet(&db, COUNT).await;
        activate_all(&fleet, 1).await;

        // Repeated if necessary, because an operation that is slow counts as blocked and shares less.
        let epochs = AtomicU64::new(2);
        eventually("fewer connections than takeovers", async || {
            let (before, epoch) = (
                sessions_so_far(&db).await,
                epochs.fetch_add(1, Ordering::Relaxed),
            );
            let take_over = async |boundary: &Postgres| {
                boundary.observe().await.unwrap();
                activate(boundary, epoch, "b").await
            };
            assert_eq!(
                join_all(fleet.iter().map(take_over)).await,
                [const { Activation::Activated }; COUNT]
            );
            sessions_so_far(&db).await - before < COUNT as u32
        })
        .await;
        eventually("fewer canaries than proofs", async || {
            let start = text(&db.admin, "select now()").await;
            let examinations = join_all(fleet.iter().map(examine)).await;
            assert!(examinations.iter().all(is_proven), "{examinations:#?}");
            assert_eq!(examinations[0].others.len(), COUNT - 1);
            let probed = |n| {
                format!(
                    "select from {}_canary_fence where activated_at > '{start}'",
                    base(n)
                )
            };
            let probed = (0..COUNT)
                .map(probed)
                .collect::<Vec<_>>()
                .join(" union all ");
            (1..=COUNT / 2).contains(&db.admin.query(&probed, &[]).await.unwrap().len())
        })
        .await;
    }

    #[tokio::test]
    async fn takeovers_on_a_slow_server_do_not_use_up_its_connections() {
        let db = Db::new().await;
        let proxy = Proxy::to(local(db.port)).await;
        let db = Db {
            port: proxy.address.port(),
            ..db
        };
        let fleet = fleet(&db, 40).await;
        activate_all(&fleet, 1).await;
        db.admin
            .batch_execute(&format!("alter role {} connection limit 20", db.operator))
            .await
            .unwrap();
        proxy.slow_down(Duration::from_millis(100));
        let outcomes = join_all(fleet.iter().map(|boundary| activate(boundary, 2, "b"))).await;
        assert!(
            outcomes
                .iter()
                .all(|outcome| *outcome == Activation::Activated),
            "{outcomes:?}"
        );
    }

    #[tokio::test]
    async fn a_connection_that_died_silently_is_replaced() {
        let (db, proxy, boundary) = behind_proxy(Db::new().await).await;
        proxy.drop_silently();
        let activation = tokio::time::timeout(TIMEOUT, activate(&boundary, 2, "b")).await;
        assert_eq!(activation, Ok(Activation::Activated));
        assert_eq!(
            sqlstate(&db.session_with_claim(&claim(1, "a")).await, WRITE).await,
            "FL002"
        );
    }

    #[tokio::test]
    async fn a_connection_that_died_during_an_examination_does_not_keep_the_canary_locked() {
        let (db, proxy, boundary) = behind_proxy(Db::new().await).await;
        let blocker = db.session("postgres").await;
        blocker.batch_execute("begin; lock table t").await.unwrap();
        tokio::select! {
            examination = examine(&boundary) => panic!("{examination:?}"),
            () = until(&db.admin, ADVISORY_LOCKS, "1") => proxy.drop_silently(),
        }
        blocker.batch_execute("rollback").await.unwrap();
        until(&db.admin, ADVISORY_LOCKS, "0").await;
        assert!(is_proven(&examine(&boundary).await));
    }

    #[tokio::test]
    async fn one_session_checks_many_boundaries_and_reports_only_the_changed_one() {
        let db = Db::new().await;
        let fleet = fleet(&db, 12).await;
        activate_all(&fleet, 5).await;
        db.until_disconnected(&db.operator).await;
        let mut followers: Vec<_> = fleet
            .iter()
            .map(|boundary| Follower::new(boundary))
            .collect();
        // A round has read the markers of all boundaries at once.
        let sessions = format!(
            "select count(*) <= 2 and bool_or(state = 'idle' and query like 'select 0 as position%union all%') \
             from pg_stat_activity where usename = '{}'",
            db.operator
        );
        until(&db.admin, &sessions, "t").await;
        let restore = format!(
            "update {0}_fence set epoch = 4; select setval('{0}_epoch', 4)",
            base(7)
        );
        db.admin.batch_execute(&restore).await.unwrap();
        // The first one's future has run the checks so far.
        followers.remove(0);
        followers[6].expect_change("the lower epoch").await;
        assert!(followers.iter().all(Follower::is_quiet));
    }

    /// The server keeps the functions and plans of every guard that a session has used.
    #[tokio::test]
    async fn a_session_is_replaced_after_it_has_used_many_guards() {
        let db = Db::new().await;
        let fleet = fleet(&db, 34).await;
        activate_all(&fleet, 1).await;
        let record = "create table moves (pid int); grant insert on moves to public; create function record_move() returns \
                      trigger language plpgsql as 'begin insert into public.moves values (pg_backend_pid()); return null; end'";
        let trigger = |n| {
            format!(
                "create trigger moves after update on {}_fence execute function record_move();",
                base(n)
            )
        };
        let triggers: String = (0..fleet.len()).map(trigger).collect();
        db.admin
            .batch_execute(&format!("{record}; {triggers}"))
            .await
            .unwrap();
        // With this many boundaries, a session stays open.
        let _followers: Vec<_> = fleet
            .iter()
            .map(|boundary| Follower::new(boundary))
            .collect();
        activate_all(&fleet, 2).await;
        let most = text(
            &db.admin,
            "select max(n) from (select count(*) n from moves group by pid) s",
        )
        .await;
        assert!(
            (2..=32).contains(&most.parse::<usize>().unwrap()),
            "one session moved {most} fences"
        );
    }
}
