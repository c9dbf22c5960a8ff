//! A claim is valid only in the incarnation that admitted it. No operator runs here, unless a test says so.

use std::{cell::Cell, collections::HashSet, sync::Arc, time::Duration};

use fencedlock_core::{api::GuardMode, epoch::recover::MARGIN};
use fencedlock_postgres::Postgres;
use fencedlock_store::{Activation, Backend, ExamineRequest, PolledFence, StoreError};
use fencedlock_test_servers::{
    BackendExt, FindingsExt,
    postgres::{Server, connect, is_proven, text, until},
};
use fencedlock_testkit::eventually;
use futures::future::join_all;
use tokio::{
    sync::mpsc::{UnboundedReceiver, unbounded_channel},
    task::JoinSet,
};

use crate::{
    locks::{KINDS, Kind, Lock, activate, output, owner, server},
    shared::world::{Defects, limits, run, take_with, ticket},
};

/// Every incarnation has the same number.
const ONE_INCARNATION: Defects = &[
    ("@is_same_incarnation@", "true"),
    ("@is_of_this_incarnation@", "true"),
];
/// A new incarnation accepts the claims of all keys once one key was taken.
const EARLIER_EPOCHS_PASS: Defects = &[("@is_of_this_incarnation@", "@is_same_incarnation@")];
const PLAIN_TICKETS: Defects = &[("@ticket_mask@", "0")];

/// The results of [`after_the_loss`] for each of [`KINDS`].
const REFUSED: [&str; 4] = [
    "40001 40001 ok FL002 FL002",
    "FL002 FL002 ok FL002 FL002",
    "FL002 FL002 ok FL002 FL002",
    "FL002 FL002 ok FL002 FL002",
];

fn epoch_of(claim: &str) -> u64 {
    claim.split(['=', '@']).nth(1).unwrap().parse().unwrap()
}

/// Returns the writes of the restored owner and of the lost one, that of a next owner, and again those of the first two.
async fn after_the_loss(lock: &Lock, claims: &[String; 2]) -> String {
    let earlier = async || [lock.write(&claims[0]).await, lock.write(&claims[1]).await].join(" ");

    let before = earlier().await;
    let next = lock.write(&lock.take(3).await).await;
    format!("{before} {next} {}", earlier().await)
}

async fn take_all(locks: &[Lock], number: u64) -> Vec<String> {
    join_all(locks.iter().map(|lock| lock.take(number))).await
}

async fn results_on(
    port: u16,
    mut locks: Vec<Lock>,
    first: Vec<String>,
    second: Vec<String>,
) -> Vec<String> {
    let mut results = Vec::new();
    for (lock, claims) in locks.iter_mut().zip(first.into_iter().zip(second)) {
        lock.reconnect(port).await;
        results.push(after_the_loss(lock, &claims.into()).await);
    }
    results
}

async fn restore_a_dump(kind: Kind, defects: Defects) -> String {
    let lock = Lock::installed(Server::shared(), kind, defects).await;
    let (former, stalled) = (lock.take(1).await, lock.world.worker().await);
    assert_eq!(lock.write_on(&stalled, &former).await, "ok");

    let dump = tempfile::NamedTempFile::new().unwrap();
    let path = dump.path().to_str().unwrap();
    output(lock.tool("pg_dump", &["--format=custom", "--file", path]));
    let lost = lock.take(2).await;
    output(lock.tool("pg_restore", &["--clean", path]));

    // This connection has outlived the restore.
    assert_eq!(
        lock.write_on(&stalled, &former).await,
        lock.write(&former).await
    );
    after_the_loss(&lock, &[former, lost]).await
}

#[tokio::test]
async fn no_claim_passes_after_a_dump_was_restored() {
    for (kind, expected) in KINDS.into_iter().zip(REFUSED) {
        assert_eq!(restore_a_dump(kind, &[]).await, expected, "{kind:?}");
    }
}

#[tokio::test]
async fn without_incarnations_a_dump_admits_the_former_owner() {
    for kind in KINDS {
        let results = restore_a_dump(kind, ONE_INCARNATION).await;
        assert!(results.starts_with("ok FL002"), "{kind:?}: {results}");
    }
}

#[tokio::test]
async fn no_claim_passes_in_a_database_that_was_made_from_a_template() {
    let server = server();
    let mut lock = Lock::installed(server, Kind::Keys, &[]).await;
    let former = lock.take(1).await;

    let (name, root) = (
        lock.world.db.name.clone(),
        connect(&server.url("postgres", "postgres")).await,
    );
    let disconnect = format!(
        "select count(pg_terminate_backend(pid)) from pg_stat_activity where datname = '{name}'"
    );
    text(&root, &disconnect).await;
    text(
        &root,
        &format!("create database {name}_copy template {name}"),
    )
    .await;
    let lost = lock.take(2).await;

    lock.recreate(server, &format!("{name}_copy")).await;
    assert_eq!(after_the_loss(&lock, &[former, lost]).await, REFUSED[2]);
}

#[tokio::test]
async fn no_claim_passes_on_a_cold_copy() {
    let server = Server::start("cold-copy", &[]);
    let locks = Lock::all(&server, &[]).await;
    let former = take_all(&locks, 1).await;

    server.command("copy");
    let lost = take_all(&locks, 2).await;
    server.command("revert");
    assert_eq!(results_on(server.port, locks, former, lost).await, REFUSED);
}

#[tokio::test]
async fn no_claim_passes_after_a_point_in_time_restore() {
    let server = Server::start("point-in-time", &["wal_keep_size=1GB"]);
    let root = async || connect(&server.url("postgres", "postgres")).await;
    let locks = Lock::all(&server, &[]).await;
    server.command("copy");

    // Only the log has these takes.
    let former = take_all(&locks, 1).await;
    text(&root().await, "select pg_create_restore_point('taken')").await;
    let lost = take_all(&locks, 2).await;

    server.command("restore taken");
    until(&root().await, "select pg_is_in_recovery()", "f").await;
    assert_eq!(results_on(server.port, locks, former, lost).await, REFUSED);
}

#[tokio::test]
async fn no_claim_passes_on_a_standby_that_was_promoted_without_the_last_take() {
    let server = Server::start("lossy-promotion", &[]);
    let locks = Lock::all(&server, &[]).await;
    let former = take_all(&locks, 1).await;
    let ready = server.command(&format!("standby {}", server.dir.join("standby").display()));
    let port: u16 = ready.strip_prefix("ready ").unwrap().parse().unwrap();
    let admin = &locks[0].world.db.admin;
    until(
        admin,
        "select count(*) from pg_stat_replication where replay_lsn is not null",
        "1",
    )
    .await;

    // Only an old token can still do harm there.
    for lock in &locks {
        let examined = lock.prove(&lock.world.boundary(), 0).await.unwrap();
        let may_forget =
            limits(&examined).contains(&fencedlock_core::api::LimitName::FailoverMayForget);
        assert_eq!(may_forget, lock.kind == Kind::Tokens, "{:?}", lock.kind);
    }

    // The standby serves reads under a claim, and the primary's tickets.
    let (checked, db) = (&locks[3], &locks[3].world.db);
    let reader = connect(
        &db.url(&db.writer)
            .replace(&db.port.to_string(), &port.to_string()),
    )
    .await;
    let read = format!("select fencedlock.enter('{}'); select from t", former[3]);
    assert_eq!(run(&reader, &read).await, "ok");
    assert_eq!(
        ticket(&reader).await,
        ticket(&checked.world.worker().await).await
    );

    let standby = connect(
        &db.url("postgres")
            .replace(&db.port.to_string(), &port.to_string()),
    )
    .await;
    text(&standby, "alter system set primary_conninfo = ''").await;
    text(&standby, "select pg_reload_conf()").await;
    until(admin, "select count(*) from pg_stat_replication", "0").await;
    let lost = take_all(&locks, 2).await;

    server.command("promote");
    assert_eq!(results_on(port, locks, former, lost).await, REFUSED);
}

/// Returns the write under another key's earlier claim, and the take with a ticket of the first start.
async fn start_twice_from_one_copy(name: &str, defects: Defects) -> [String; 2] {
    let server = Server::start(name, &[]);
    let lock = Lock::installed(&server, Kind::Keys, defects).await;
    let earlier = take_with(&lock.world.worker().await, "0", "another key").await;

    server.command("copy");
    let first = lock.take(1).await;
    let late_ticket = ticket(&lock.world.worker().await).await;
    assert!(epoch_of(&first) > MARGIN, "{first}");

    server.command("revert");
    lock.take(2).await;
    let late = take_with(&lock.world.worker().await, &late_ticket, "key").await;
    [lock.write(&earlier).await, late.chars().take(5).collect()]
}

#[tokio::test]
async fn a_new_incarnation_revives_no_claim_and_takes_no_ticket_of_another() {
    assert_eq!(
        start_twice_from_one_copy("twice", &[]).await,
        ["FL002", "FL004"]
    );
}

#[tokio::test]
async fn with_the_defects_it_does() {
    assert_eq!(
        start_twice_from_one_copy("revived", EARLIER_EPOCHS_PASS).await,
        ["ok", "FL004"]
    );
    assert_eq!(
        start_twice_from_one_copy("plain", PLAIN_TICKETS).await,
        ["FL002", "team/"]
    );
}

#[tokio::test]
async fn holds_that_begin_together_after_a_restart_are_not_disturbed() {
    let server = Server::start("first-takes", &[]);
    let lock = Lock::installed(&server, Kind::Keys, &[]).await;
    let boundary = lock.world.boundary();
    let highest = Cell::new(0);

    for _ in 0..3 {
        server.command("crash");
        let workers = join_all((0..8).map(|_| lock.world.worker())).await;
        let hold = async |(key, worker): (usize, _)| {
            let claim = take_with(worker, &ticket(worker).await, &key.to_string()).await;
            assert_eq!(lock.write_on(worker, &claim).await, "ok", "{claim}");
            claim
        };
        // The epoch that the operator reads never falls, or it would void these holds.
        let watch = async {
            for _ in 0..20 {
                let epoch = boundary.observe().await.unwrap().fence.unwrap().epoch.get();
                assert!(epoch >= highest.replace(epoch), "{epoch}");
            }
        };
        let (claims, ()) = tokio::join!(join_all(workers.iter().enumerate().map(hold)), watch);

        for claim in &claims {
            assert_eq!(lock.write(claim).await, "ok", "{claim}");
        }
        let epochs: HashSet<_> = claims.iter().map(|claim| epoch_of(claim)).collect();
        assert_eq!(epochs.len(), 8);
        assert_eq!(
            epochs.iter().max().unwrap() - epochs.iter().min().unwrap(),
            7,
            "one skip"
        );
    }
}

#[tokio::test]
async fn a_restart_ends_a_token_and_only_interrupts_a_lease() {
    let server = Server::start("restart", &[]);
    let (lease, tokens) = (
        Lock::installed(&server, Kind::Lease, &[]).await,
        Lock::installed(&server, Kind::Tokens, &[]).await,
    );
    let (claim, token) = (lease.take(7).await, tokens.take(7).await);
    let boundary = lease.world.boundary();

    // The same take must not bring the claim back.
    server.command("crash");
    assert_eq!(
        [tokens.take(7).await, tokens.write(&token).await],
        ["FL004", "FL002"]
    );
    let examined = tokens.prove(&tokens.world.boundary(), 0).await.unwrap();
    assert!(
        is_proven(&examined) && examined.refused == Some(0),
        "{examined:#?}"
    );

    // Neither a proof without an owner nor an earlier grant admits anybody.
    assert_eq!(lease.write(&claim).await, "40001");
    let examined = lease.prove(&boundary, 0).await.unwrap();
    assert!(
        is_proven(&examined) && examined.refused == Some(0),
        "{examined:#?}"
    );
    assert_eq!(examined.fence.unwrap().holder, None);
    assert!(matches!(
        activate(&boundary, 6).await,
        Ok(Activation::Superseded(_))
    ));
    assert_eq!(lease.write(&claim).await, "40001");

    assert_eq!(activate(&boundary, 7).await, Ok(Activation::Activated));
    assert_eq!(lease.write(&claim).await, "ok");

    // A proof that comes first admits the owner itself.
    server.command("crash");
    let request = ExamineRequest {
        owner: Some(owner(7)),
        ..lease.request(0)
    };
    let examined = boundary.report(&request).await.unwrap();
    assert_eq!(examined.fence.unwrap().holder, owner(7).holder);
    assert_eq!(lease.write(&claim).await, "ok");
}

/// A write that the guard has not admitted waits for advisory lock 1 before the guard chooses its error.
const PAUSE_BEFORE_THE_ERROR: (&str, &str) = (
    "-- The fence may have gone back",
    "perform pg_advisory_xact_lock(1); --",
);

/// Returns the result of a write that is paused by [`PAUSE_BEFORE_THE_ERROR`] while `change` runs.
async fn write_during(lock: &Lock, claim: &str, change: impl Future<Output = ()>) -> String {
    let blocker = lock.world.db.session("postgres").await;
    text(&blocker, "select pg_advisory_lock(1)").await;

    let change_in_the_pause = async {
        let is_waiting =
            "select count(*) > 0 from pg_locks where locktype = 'advisory' and not granted";
        until(&blocker, is_waiting, "t").await;
        change.await;
        text(&blocker, "select pg_advisory_unlock(1)").await;
    };
    tokio::join!(lock.write(claim), change_in_the_pause).0
}

/// Returns the results of the owner's write that overlaps its readmission, of its next one, and of a former owner's.
async fn write_during_a_readmission(name: &str, defects: Defects) -> [String; 3] {
    let server = Server::start(name, &[]);
    let lock = Lock::installed(&server, Kind::Lease, defects).await;
    let (former, claim) = (lock.take(1).await, lock.take(2).await);
    server.command("crash");

    let readmit = async {
        assert_eq!(
            activate(&lock.world.boundary(), 2).await,
            Ok(Activation::Activated)
        );
    };
    [
        write_during(&lock, &claim, readmit).await,
        lock.write(&claim).await,
        lock.write(&former).await,
    ]
}

#[tokio::test]
async fn a_write_that_overlaps_the_readmission_of_its_owner_may_be_repeated() {
    let results = write_during_a_readmission("readmission", &[PAUSE_BEFORE_THE_ERROR]).await;
    assert_eq!(results, ["40001", "ok", "FL002"]);
}

#[tokio::test]
async fn a_second_reading_of_the_incarnation_tells_the_owner_that_it_lost_the_lock() {
    const READS_TWICE: Defects = &[
        PAUSE_BEFORE_THE_ERROR,
        (
            "and is_same_incarnation is not",
            "and (@is_same_incarnation@) is not",
        ),
    ];

    let results = write_during_a_readmission("two-readings", READS_TWICE).await;
    assert_eq!(results, ["FL002", "ok", "FL002"]);
}

/// Returns the results of a write that overlaps the opening of the guard after a restart, of the next one, and of a former
/// owner's. There is a row for the owner at the fence, and one for a later owner.
async fn write_during_an_opening(name: &str, defects: Defects) -> Vec<[String; 3]> {
    let server = Server::start(name, &[]);
    let mut results = Vec::new();

    for epoch in [2, 3] {
        let lock = Lock::installed(&server, Kind::Lease, defects).await;
        let former = lock.take(1).await;
        let claim = lock.take(2).await.replace("=2@", &format!("={epoch}@"));
        server.command("crash");

        let open = async { lock.world.boundary().open().await.unwrap() };
        results.push([
            write_during(&lock, &claim, open).await,
            lock.write(&claim).await,
            lock.write(&former).await,
        ]);
    }
    results
}

#[tokio::test]
async fn a_write_that_overlaps_the_opening_of_the_guard_may_be_repeated() {
    let results = write_during_an_opening("opening", &[PAUSE_BEFORE_THE_ERROR]).await;
    assert_eq!(results, [["40001", "ok", "FL002"]; 2]);
}

#[tokio::test]
async fn a_second_reading_of_the_opening_tells_the_owner_that_it_lost_the_lock() {
    const READS_TWICE: Defects = &[PAUSE_BEFORE_THE_ERROR, ("has_found_it_closed or ", "")];

    let results = write_during_an_opening("two-openings", READS_TWICE).await;
    assert_eq!(results, [["FL002", "ok", "FL002"]; 2]);
}

/// A connection outlasts the load of a dump, so an activation that has stalled could admit a former owner.
#[tokio::test]
async fn an_activation_moves_no_fence_in_an_incarnation_that_began_meanwhile() {
    let lock = Lock::installed(Server::shared(), Kind::Lease, &[]).await;
    let (claim, boundary) = (lock.take(1).await, lock.world.boundary());

    // The activation reads the fence, and then waits to read the guarded tables.
    let blocker = lock.world.db.session("postgres").await;
    text(&blocker, "begin; lock table pg_inherits").await;
    let restore = async {
        let is_waiting = "select count(*) > 0 from pg_locks where relation = 'pg_inherits'::regclass and not granted";
        until(&blocker, is_waiting, "t").await;
        let base = fencedlock_postgres::trigger("team", "db", "writer").replacen('_', ".", 1);
        text(
            &blocker,
            &format!("alter sequence {base}_incarnation cache 2; commit"),
        )
        .await;
    };

    let (stalled, ()) = tokio::join!(activate(&boundary, 1), restore);
    assert!(stalled.is_err(), "{stalled:?}");
    assert_eq!(lock.write(&claim).await, "40001");
}

#[tokio::test]
async fn a_hold_outlasts_the_upgrade_to_a_guard_with_incarnations() {
    for kind in KINDS {
        let mut lock = Lock::installed(Server::shared(), kind, ONE_INCARNATION).await;
        let (claim, worker) = (lock.take(1).await, lock.world.worker().await);
        lock.world
            .admin("select setval('BASE_incarnation', 1, false)")
            .await;

        lock.world.defects = &[];
        let is_upgraded = Cell::new(false);
        let upgrade = async {
            let examined = lock.prove(&lock.world.boundary(), 0).await.unwrap();
            assert!(
                is_proven(&examined) && examined.guard_altered().is_none(),
                "{examined:#?}"
            );
            is_upgraded.set(true);
        };
        let work = async {
            while !is_upgraded.get() {
                assert_eq!(lock.write_on(&worker, &claim).await, "ok", "{kind:?}");
            }
        };
        tokio::join!(upgrade, work);
        assert_eq!(lock.write(&claim).await, "ok", "{kind:?}");
    }
}

/// The polls of one boundary.
struct Polls {
    results: UnboundedReceiver<Result<Option<PolledFence>, StoreError>>,
    _task: JoinSet<()>,
}

impl Polls {
    fn start(boundary: Postgres, period: Duration) -> Self {
        let (sender, results) = unbounded_channel();
        let on_poll = Arc::new(move |result| drop(sender.send(result)));
        let follow = boundary
            .with_poll_period(period)
            .follow(Arc::new(drop), on_poll);

        let mut task = JoinSet::new();
        task.spawn(follow.unwrap());
        Self {
            results,
            _task: task,
        }
    }

    /// Waits for a poll that the server answers.
    async fn next_answer(&mut self) -> Option<PolledFence> {
        eventually("a poll", async || {
            self.results
                .try_recv()
                .ok()
                .and_then(Result::ok)
                .ok_or("none")
        })
        .await
    }
}

async fn drop_database(server: &Server, lock: &Lock) -> String {
    let root = connect(&server.url("postgres", "postgres")).await;
    run(&root, &format!("drop database {}", lock.world.db.name)).await
}

#[tokio::test]
async fn a_restart_is_reported_before_any_poll_has_seen_the_guard() {
    let server = Server::start("just-installed", &[]);
    let lock = Lock::declared(&server, Kind::Lease, &[]).await;
    let mut polls = Polls::start(lock.world.boundary(), Duration::from_hours(1));
    assert!(polls.next_answer().await.is_none());
    lock.take(7).await;

    server.command("crash");
    let fence = polls.next_answer().await.unwrap();
    assert_eq!((fence.epoch, fence.awaits_activation), (7, true));
}

mod extended {
    use super::*;

    #[tokio::test]
    async fn a_restart_refuses_nothing_in_mode_observe_or_in_an_opened_guard() {
        let server = Server::start("not-enforcing", &[]);
        let mut locks = Lock::all(&server, &[]).await;
        for kind in KINDS {
            let mut lock = Lock::declared(&server, kind, &[]).await;
            lock.world.mode = GuardMode::Observe;
            lock.prove(&lock.world.boundary(), 0).await.unwrap();
            locks.push(lock);
        }
        for opened in &locks[..KINDS.len()] {
            opened.world.boundary().open().await.unwrap();
        }
        // An activation would close an opened guard, and none is needed there.
        let mut claims = vec![fencedlock_test_servers::postgres::claim(1, "worker")];
        claims.extend(take_all(&locks[1..], 1).await);
        let mut tickets = Vec::new();
        for lock in locks.iter().filter(|lock| lock.kind == Kind::Keys) {
            tickets.push((lock, ticket(&lock.world.worker().await).await));
        }

        server.command("crash");
        for (lock, ticket) in tickets {
            let claim = take_with(&lock.world.worker().await, &ticket, "another key").await;
            assert!(epoch_of(&claim) > MARGIN, "{claim}");
        }
        for (lock, claim) in locks.iter().zip(&claims) {
            let context = (lock.kind, lock.world.mode);
            assert_eq!(lock.write(claim).await, "ok", "{context:?}");
        }
        for lock in &locks[KINDS.len()..] {
            let examined = lock.prove(&lock.world.boundary(), 0).await.unwrap();
            assert_eq!(examined.refused, Some(0), "{:?}", lock.kind);
        }
    }

    #[tokio::test]
    async fn a_database_can_be_dropped_while_it_is_polled() {
        let server = Server::start("dropped", &[]);

        // The polls of ten boundaries keep their session from round to round.
        for count in [1, 10] {
            let lock = Lock::installed(&server, Kind::Lease, &[]).await;
            lock.take(7).await;
            // This ends the test's own sessions.
            server.command("crash");

            let first = lock.world.boundary();
            let others = (1..count).map(|n| {
                let name = format!("other-{n}");
                lock.world
                    .boundary_of(&name, &name)
                    .with_database_of(&first)
            });
            let mut polls: Vec<_> = others
                .chain([first.clone()])
                .map(|boundary| Polls::start(boundary, Duration::from_secs(1)))
                .collect();
            for polls in &mut polls {
                polls.next_answer().await;
            }

            // A poll begins while the statement waits for the session of the one before.
            assert_eq!(drop_database(&server, &lock).await, "ok", "{count}");
        }
    }

    /// The period of the polls is far longer than the test.
    #[tokio::test]
    async fn a_restart_is_reported_without_waiting_for_the_next_poll() {
        let server = Server::start("noticed", &[]);
        let lock = Lock::installed(&server, Kind::Lease, &[]).await;
        lock.take(7).await;
        let mut polls = Polls::start(lock.world.boundary(), Duration::from_hours(1));
        assert!(!polls.next_answer().await.unwrap().awaits_activation);

        server.command("crash");
        let fence = polls.next_answer().await.unwrap();
        assert_eq!((fence.epoch, fence.awaits_activation), (7, true));

        // The session that notices it does not keep a restore from dropping the database.
        assert_eq!(drop_database(&server, &lock).await, "ok");
    }
}
