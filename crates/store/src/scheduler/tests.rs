//! The scheduler's promises, under paused time. No test opens a connection.

use std::{
    cell::{Cell, RefCell},
    sync::Arc,
    time::Duration,
};

use futures::{
    FutureExt,
    future::{join, join_all},
    poll,
};
use tokio::time::{Instant, sleep, timeout};

use super::{
    Driver, Idle, Schedulers, Tenant, Turn,
    Work::{
        self, BlockedTakeover, Check, Installation, Read, Repair, RoutineExamination, Takeover,
        UrgentExamination,
    },
    policy::{BUDGET, Decision, Request, Running, decide},
};
use crate::{
    ConnectionSource, ExamineRequest, StoreError, Urgency,
    resolve::{ChannelBinding, ServerAddress},
};

const SERVER: &str = "127.0.0.1:1";
const ALL: [Work; 8] = [
    Takeover,
    Repair,
    Check,
    BlockedTakeover,
    Installation,
    Read,
    UrgentExamination,
    RoutineExamination,
];

const DRIVER: Driver = Driver {
    connections: |work| {
        if matches!(work, Repair | UrgentExamination | RoutineExamination) {
            3
        } else {
            1
        }
    },
    address: |access| {
        Box::pin(async {
            match access
                .resolve(ChannelBinding::Supported)
                .await
                .ok()?
                .address
            {
                ServerAddress::Url(url) => Some(url),
                ServerAddress::Host(..) => None,
            }
        })
    },
};

fn tenant(schedulers: &Schedulers, namespace: &str, address: &str) -> Tenant {
    let source = ConnectionSource::Given {
        url: address.to_owned(),
        authorities: None,
    };
    Tenant::new(source.into(), namespace, DRIVER, schedulers)
}

/// Namespaces on one server.
fn tenants(count: usize) -> Vec<Tenant> {
    let schedulers = Schedulers::default();
    (0..count)
        .map(|n| tenant(&schedulers, &format!("team-{n}"), SERVER))
        .collect()
}

/// Runs an operation, and returns how long it waited.
async fn run(tenant: &Tenant, work: Work, milliseconds: u64) -> Duration {
    let requested = Instant::now();
    let _turn = tenant.enter(work).await;
    let waited = requested.elapsed();
    sleep(Duration::from_millis(milliseconds)).await;
    waited
}

/// Keeps a queue full of operations of one duration.
async fn flood(tenant: &Tenant, work: Work, milliseconds: u64) {
    let repeat = async |_| {
        loop {
            run(tenant, work, milliseconds).await;
        }
    };
    join_all((0..10).map(repeat)).await;
}

/// Runs `work` once `load` has been running for 20 s.
async fn beside<T>(load: impl Future, work: impl Future<Output = T>) -> T {
    tokio::select! {
        _ = load => panic!("the load has ended"),
        result = sleep(Duration::from_secs(20)).then(|()| timeout(Duration::from_mins(5), work)) => result.unwrap(),
    }
}

/// Takes the whole budget, with one connection for each of 20 namespaces.
async fn fill(tenants: &[Tenant]) -> Vec<Turn> {
    let work = |n| if n < 16 { Takeover } else { Check };
    join_all(
        tenants[..BUDGET]
            .iter()
            .enumerate()
            .map(|(n, tenant)| tenant.enter(work(n))),
    )
    .await
}

#[tokio::test(start_paused = true)]
async fn all_work_ends_and_never_exceeds_the_budget_with_its_idle_sessions() {
    let tenants = tenants(40);
    // Each idle session holds a reference.
    let (session, reserved, peak, idle) = (
        Arc::new(()),
        Cell::new(0),
        Cell::new(0),
        RefCell::new(Vec::new()),
    );
    let operation = async |n: usize| {
        let (tenant, work) = (&tenants[n % 40], ALL[n / 40 % 8]);
        sleep(Duration::from_millis((n * 7_919 % 3_000) as u64)).await;
        // Some give up in the queue.
        let Ok(_turn) = timeout(
            Duration::from_secs(if n.is_multiple_of(7) { 1 } else { 3_600 }),
            tenant.enter(work),
        )
        .await
        else {
            return n.is_multiple_of(7);
        };
        reserved.set(reserved.get() + (DRIVER.connections)(work));
        let mut open: Vec<_> = (0..(DRIVER.connections)(work))
            .map(|_| tenant.count_connection())
            .collect();
        peak.set(
            peak.get()
                .max(reserved.get() + Arc::strong_count(&session) - 1),
        );
        sleep(Duration::from_millis((n * 104_729 % 900) as u64)).await;
        reserved.set(reserved.get() - (DRIVER.connections)(work));
        idle.borrow_mut()
            .push(tenant.keep((Arc::clone(&session), open.pop())));
        true
    };
    assert!(
        join_all((0..960).map(operation))
            .await
            .into_iter()
            .all(|has_ended| has_ended)
    );
    assert_eq!(peak.get(), BUDGET);
    assert_eq!(
        fill(&tenants).now_or_never().map(|turns| turns.len()),
        Some(BUDGET),
        "no turn has leaked"
    );
}

#[tokio::test(start_paused = true)]
async fn takeovers_and_repairs_go_first() {
    let (tenants, order) = (tenants(30), RefCell::new(Vec::new()));
    let mut turns = fill(&tenants).await;
    let wait = async |(tenant, work): (&Tenant, Work)| {
        let turn = tenant.enter(work).await;
        order.borrow_mut().push(work);
        turn
    };
    let requests =
        tenants[BUDGET..]
            .iter()
            .zip([RoutineExamination, Read, BlockedTakeover, Repair, Takeover]);
    let release = async {
        while !turns.is_empty() {
            sleep(Duration::from_secs(1)).await;
            turns.remove(0);
        }
    };
    join(join_all(requests.map(wait)), release).await;
    // The server's only proof need leave no connection free, unlike the read after it.
    assert_eq!(
        *order.borrow(),
        [Takeover, Repair, BlockedTakeover, RoutineExamination, Read]
    );

    let repair = ExamineRequest {
        repair: true,
        ..ExamineRequest::default()
    };
    assert_eq!(Work::examination(&repair, Urgency::Routine), Repair);
}

#[tokio::test(start_paused = true)]
async fn slow_operations_let_others_start_up_to_a_limit() {
    let tenants = tenants(1);
    let waits =
        join_all([10, 2_000, 10, 2_000, 10].map(|time| run(&tenants[0], RoutineExamination, time)))
            .await;
    assert_eq!(waits, [0, 10, 510, 520, 2_010].map(Duration::from_millis));
}

#[tokio::test(start_paused = true)]
async fn a_namespace_in_which_everything_hangs_delays_no_other() {
    let tenants = tenants(2);
    let load = join_all(ALL.map(|work| flood(&tenants[0], work, 5_000 + 100 * work as u64)));
    let each_kind = async {
        for work in ALL.into_iter().cycle().take(80) {
            assert_eq!(
                run(&tenants[1], work, 700).await,
                Duration::ZERO,
                "{work:?}"
            );
        }
    };
    beside(load, each_kind).await;
}

#[tokio::test(start_paused = true)]
async fn many_namespaces_with_stalled_owners_delay_no_takeover_and_take_turns() {
    let tenants = tenants(7);
    let load = join_all(
        tenants[1..]
            .iter()
            .map(|tenant| flood(tenant, BlockedTakeover, 1_000)),
    );
    let work = [Takeover, Repair, Check, RoutineExamination, BlockedTakeover];
    let waits = beside(load, join_all(work.map(|work| run(&tenants[0], work, 10)))).await;
    assert_eq!(waits[..4], [Duration::ZERO; 4]);
    assert!(waits[4] <= Duration::from_secs(2), "{waits:?}");
}

#[tokio::test(start_paused = true)]
async fn forty_namespaces_are_checked_on_time_and_examined_behind_any_backlog() {
    let tenants = tenants(40);
    let floods = |tenant| [Takeover, UrgentExamination].map(|work| flood(tenant, work, 1_000));
    let load = join_all(
        tenants[..2].iter().flat_map(floods).chain(
            tenants
                .iter()
                .map(|tenant| flood(tenant, UrgentExamination, 900)),
        ),
    );
    let check = async |tenant| {
        for _ in 0..3 {
            let (waited, ()) = join(run(tenant, Check, 200), sleep(Duration::from_secs(10))).await;
            assert!(waited < Duration::from_secs(3), "{waited:?}");
        }
    };
    let routine = run(&tenants[39], RoutineExamination, 10);
    let (_, waited) = beside(load, join(join_all(tenants.iter().map(check)), routine)).await;
    assert!(waited < Duration::from_mins(1), "{waited:?}");
}

#[tokio::test(start_paused = true)]
async fn the_oldest_idle_session_gives_way_only_when_its_connection_is_needed() {
    let tenants = tenants(2);
    drop(tenants[0].enter(Check).await);
    let idle: Vec<_> = (0..BUDGET - 1)
        .map(|n| tenants[0].keep((n, tenants[0].count_connection())))
        .collect();
    assert_eq!(run(&tenants[1], Repair, 10).await, Duration::ZERO);
    // This one opens two of the three connections that it has reserved.
    let _turn = tenants[1].enter(Repair).await;
    let _open = [tenants[1].count_connection(), tenants[1].count_connection()];
    assert!(
        idle.into_iter()
            .filter_map(Idle::take)
            .map(|(n, _)| n)
            .eq(1..BUDGET - 1)
    );
}

#[tokio::test(start_paused = true)]
async fn a_backlog_reuses_its_sessions() {
    for work in [Takeover, UrgentExamination, RoutineExamination] {
        let (tenants, logins) = (tenants(5), Cell::new(0));
        let pools: [RefCell<Vec<_>>; 5] = Default::default();
        let operation = async |n: usize| {
            let (tenant, pool) = (&tenants[n % 5], &pools[n % 5]);
            let _turn = tenant.enter(work).await;
            let reused = std::iter::from_fn(|| pool.borrow_mut().pop()).find_map(Idle::take);
            logins.set(logins.get() + usize::from(reused.is_none()));
            let session = reused.unwrap_or_else(|| tenant.count_connection());
            sleep(Duration::from_millis((10 + n * 7_919 % 90) as u64)).await;
            pool.borrow_mut().push(tenant.keep(session));
        };
        join_all((0..1_000).map(operation)).await;
        assert!(logins.get() <= BUDGET, "{work:?}: {} logins", logins.get());
    }
}

#[tokio::test(start_paused = true)]
async fn only_an_outage_of_its_own_settings_ends_the_wait_of_an_operation() {
    let (tenants, down) = (tenants(BUDGET), StoreError::unreachable("refused"));
    let (tenant, mut turns) = (&tenants[0], fill(&tenants).await);
    let give_up = async || {
        tenant
            .enter_by(Instant::now(), Takeover)
            .await
            .map(|turn| turn.is_some())
    };
    let mut waiting = Box::pin(tenant.enter_unless_down(Takeover));
    assert!(poll!(&mut waiting).is_pending());
    tenants[1].record_check(Some(&down));
    tenant.record_check(Some(&StoreError::busy("locked")));
    assert_eq!(give_up().await, Ok(false));
    assert!(poll!(&mut waiting).is_pending());

    tenant.record_check(Some(&down));
    assert_eq!(waiting.await.err(), Some(down.clone()));
    assert_eq!(give_up().await, Err(down));

    let mut later = Box::pin(tenant.enter_unless_down(Takeover));
    assert!(poll!(&mut later).is_pending(), "the server may be back");
    turns.clear();
    assert!(later.await.is_ok());
}

#[tokio::test(start_paused = true)]
async fn a_timeout_is_an_outage_only_while_the_checks_cannot_log_in() {
    let (tenants, limit) = (tenants(1), Duration::from_secs(10));
    for (check, is_outage) in [(Some(StoreError::TimedOut(limit)), true), (None, false)] {
        tenants[0].record_check(check.as_ref());
        assert_eq!(
            tenants[0].timeout_error(limit).is_outage(),
            is_outage,
            "{check:?}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_read_waits_until_the_last_queued_examination_starts_but_not_for_long() {
    let tenants = tenants(1);
    for (count, expected) in [(1, 0), (3, 59), (100, 2_000)] {
        let examinations = join_all((0..count).map(|_| run(&tenants[0], RoutineExamination, 30)));
        let read = async {
            sleep(Duration::from_millis(1)).await;
            let requested = Instant::now();
            tenants[0].pass_examinations().await;
            requested.elapsed().as_millis()
        };
        assert_eq!(join(examinations, read).await.1, expected, "{count}");
    }
}

/// Starts slow operations of one kind until the policy objects, and returns their number.
fn saturate(running: &mut Vec<Running>, namespace: &str, work: Work, connections: usize) -> usize {
    let (request, before) = (
        Request {
            namespace: namespace.into(),
            work,
            connections,
        },
        running.len(),
    );
    while matches!(
        decide(&request, running),
        Decision::Start | Decision::Overtake
    ) {
        running.push(Running {
            id: 0,
            request: request.clone(),
            is_slow: true,
        });
    }
    running.len() - before
}

#[test]
fn the_other_work_of_a_namespace_leaves_room_for_its_takeovers() {
    // The connections of a proof and of a takeover, on PostgreSQL and on MySQL.
    for (examination, takeover) in [(3, 1), (2, 2)] {
        for (work, least) in [(Takeover, 3), (BlockedTakeover, 2)] {
            let mut running = Vec::new();
            saturate(&mut running, "red", UrgentExamination, examination);
            saturate(&mut running, "red", RoutineExamination, examination);
            saturate(&mut running, "red", Installation, takeover);
            assert!(
                saturate(&mut running, "red", work, takeover) >= least,
                "{work:?} {takeover}"
            );
        }
    }
}

#[test]
fn the_other_work_of_all_namespaces_leaves_room_for_a_takeover() {
    let mut running = Vec::new();
    for work in ALL.into_iter().skip(1).rev() {
        for n in 0..20 {
            saturate(
                &mut running,
                &format!("team-{n}"),
                work,
                (DRIVER.connections)(work),
            );
        }
    }
    assert!(saturate(&mut running, "red", Takeover, 2) > 0);
}

#[test]
fn no_namespace_fills_a_kind_of_work() {
    for work in ALL {
        for connections in [(DRIVER.connections)(work), 2] {
            let mut running = Vec::new();
            for namespace in ["red", "blue"] {
                assert!(
                    saturate(&mut running, namespace, work, connections) > 0,
                    "{work:?} {connections}"
                );
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn constant_takeovers_and_checks_of_forty_namespaces_starve_no_examination() {
    let tenants = tenants(41);
    let floods =
        |tenant| [(Takeover, 1_010), (Check, 730)].map(|(work, time)| flood(tenant, work, time));
    let load = join_all(tenants[1..].iter().flat_map(floods));
    let waited = beside(load, run(&tenants[0], RoutineExamination, 10)).await;
    assert!(waited < Duration::from_secs(5), "{waited:?}");
}

/// With real time, because a host name is resolved on another thread.
#[tokio::test]
async fn a_server_has_one_budget_under_all_its_names() {
    let schedulers = Schedulers::default();
    let local = tokio::net::lookup_host("localhost:1")
        .await
        .unwrap()
        .min()
        .unwrap()
        .to_string();
    let tenants: Vec<_> = (0..BUDGET)
        .map(|n| tenant(&schedulers, &format!("team-{n}"), &local))
        .collect();
    let _turns = fill(&tenants).await;
    let must_wait = |tenant: &Tenant| tenant.enter(Takeover).now_or_never().is_none();

    let by_name = tenant(&schedulers, "other", "localhost:1");
    by_name.locate("localhost:1").await;
    assert!(must_wait(&by_name));

    let proxied = tenant(&schedulers, "other", "127.0.0.1:2");
    let first = proxied.enter(Read).await;
    let mut second = Box::pin(proxied.enter(Read));
    assert!(poll!(&mut second).is_pending());
    tenants[0].identify("first start");
    proxied.identify("first start");
    drop(first);
    assert!(
        poll!(&mut second).is_pending(),
        "it has moved to the full server's queue"
    );
    assert!(by_name.has_backlog(Read));

    proxied.identify("second start");
    assert!(must_wait(&proxied), "a restart gives no new budget");
    proxied.locate("127.0.0.1:3").await;
    assert!(!must_wait(&proxied), "the Secret names another server");
}

/// As behind a proxy that routes by host name, or after an address was given to another server.
#[tokio::test(start_paused = true)]
async fn two_servers_that_were_taken_for_one_separate() {
    let tenants = tenants(BUDGET + 2);
    let _turns = fill(&tenants).await;
    let (red, blue, also_red) = (&tenants[0], &tenants[BUDGET], &tenants[BUDGET + 1]);
    let must_wait = |tenant: &Tenant| tenant.enter(Takeover).now_or_never().is_none();
    for (tenant, identity) in [(red, "red"), (also_red, "red"), (blue, "blue")] {
        tenant.locate(SERVER).await;
        tenant.identify(identity);
    }
    assert_eq!(
        [also_red, blue].map(must_wait),
        [true, true],
        "it may be a restart"
    );
    for _ in 0..2 {
        red.identify("red");
        blue.identify("blue");
        assert_eq!([also_red, blue].map(must_wait), [false, true]);
    }
}
