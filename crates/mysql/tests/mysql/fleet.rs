//! Boundaries that share a credential share reads, and none of them delays what is critical for another.

use std::{pin::pin, time::Duration};

use fencedlock_mysql::{MySql, with_schedulers};
use fencedlock_store::{
    Activation, Backend, ExamineRequest, MovedBy, QueuedExamination, Urgency, scheduler::Schedulers,
};
use fencedlock_test_servers::{BackendExt, FindingsExt, follower::Follower, mysql::*};
use fencedlock_testkit::{TIMEOUT, eventually, proxy::Proxy};
use futures::{future::join_all, poll};
use serde_json::json;
use tokio::time::timeout;

/// Boundaries `bN` of locks `lN` on tables `app.tN`, which reach the server as those of one operator do.
fn fleet_at(server: &Server, url: &str, count: usize) -> Vec<MySql> {
    server.sql(
        &(0..count)
            .map(|n| format!("create table app.t{n} like app.t;"))
            .collect::<String>(),
    );
    let backend = |n| {
        let tables = json!([{"schema": "app", "name": format!("t{n}")}]);
        let mut declared = boundary("Enforce", json!({"tables": tables}));
        declared["metadata"]["name"] = json!(format!("b{n}"));
        declared["spec"]["lockRef"]["name"] = json!(format!("l{n}"));
        backend_at(url.to_owned(), None, &declared).with_poll_period(POLL_PERIOD)
    };
    let first = backend(0);
    (0..count)
        .map(|n| backend(n).with_server_of(&first))
        .collect()
}

fn fleet(server: &Server, count: usize) -> Vec<MySql> {
    fleet_at(server, &server.url("fencedlock"), count)
}

/// Takes every place of the urgent proofs and one more, until the result is dropped.
async fn congest<'a>(
    backend: &'a MySql,
    request: &'a ExamineRequest,
) -> Vec<QueuedExamination<'a>> {
    let urgencies = [Urgency::Urgent, Urgency::Urgent, Urgency::Routine];
    join_all(urgencies.map(|urgency| backend.examine(request, urgency))).await
}

#[tokio::test]
async fn a_round_lists_a_schema_once_and_reports_only_the_changed_boundary() {
    let server = Server::new();
    let fleet = fleet(&server, 6);
    join_all(fleet.iter().map(|backend| activate(backend, 1))).await;
    let mut followers: Vec<_> = fleet.iter().map(|backend| Follower::new(backend)).collect();
    assert_eq!(
        join_all(followers.iter_mut().map(Follower::has_changed)).await,
        [true; 6],
        "the first check"
    );

    server.sql("set global log_output = 'TABLE', global general_log = on");
    server.drop_trigger("t3", "UPDATE");
    // The first one's future has run the checks so far.
    followers.remove(0);
    let changed = join_all(followers.iter_mut().map(Follower::has_changed)).await;
    assert_eq!(changed, [false, false, true, false, false]);
    let most_per_session = |pattern: &str| {
        server.sql(&format!(
            "select max(n) from (select count(*) n from mysql.general_log where user_host like 'fencedlock%' and \
             argument like '{pattern}' group by thread_id) s"
        ))
    };
    assert_eq!(
        most_per_session("%information_schema.triggers%''app''"),
        "1"
    );
    assert!(
        most_per_session("%fencedlock.guards%")
            .parse::<usize>()
            .unwrap()
            >= followers.len()
    );
}

#[tokio::test]
async fn a_raised_floor_overtakes_the_queued_examinations() {
    let server = Server::new();
    let backend = server
        .enforcing()
        .with_database_epochs(Some(true))
        .with_poll_period(POLL_PERIOD);
    let with_floor = |floor| ExamineRequest {
        moved_by: MovedBy::Owners {
            floor,
            newest: None,
        },
        ..Default::default()
    };
    let (applied, raised) = (with_floor(10), with_floor(1_000));
    let _follower = Follower::new(&backend);
    backend.report(&applied).await.unwrap();
    let mut former = server.session("worker").await;
    let claim = former.take("team/a", "k").await;
    former.claim(&claim).await;

    let _running = congest(&backend, &applied).await;
    assert!(poll!(backend.examine(&applied, Urgency::Urgent)).is_pending());
    assert_eq!(former.code(INSERT).await, OK);
    timeout(TIMEOUT, backend.examine(&raised, Urgency::Urgent))
        .await
        .unwrap()
        .await
        .unwrap();
    assert_eq!(former.code(INSERT).await, NOT_OWNER);
}

#[tokio::test]
async fn a_stalled_owner_of_a_key_is_terminated_although_no_check_succeeds() {
    let server = Server::new();
    let keyed = server
        .enforcing()
        .with_database_epochs(Some(true))
        .with_poll_period(POLL_PERIOD);
    prove(&keyed).await;
    let mut stalled = server.session("worker").await;
    let claim = stalled.take("team/a", "k").await;
    stalled.claim(&claim).await;
    stalled.text(&format!("start transaction; {INSERT}")).await;
    // Every check reads the privileges.
    let mut blocker = server.session("admin").await;
    blocker.text("lock tables mysql.db write").await;
    let mut follower = Follower::new(&keyed);
    server.session("worker").await.take("team/a", "k").await;
    assert_ne!(stalled.code("commit").await, OK);
    assert_eq!(
        follower.next_poll().await,
        Ok(()),
        "a slow catalogue is no outage"
    );
}

#[tokio::test]
async fn stalled_owners_do_not_delay_the_takeover_of_another_lock() {
    let server = Server::new();
    let fleet = fleet(&server, 13);
    join_all(fleet.iter().map(|backend| activate(backend, 1))).await;
    let (healthy, blocked) = fleet.split_last().unwrap();
    let mut stalled = Vec::new();
    for n in 0..blocked.len() {
        let mut session = server
            .claiming("worker", &claim(1).replace("team/a", &format!("team/l{n}")))
            .await;
        session
            .text(&format!(
                "start transaction; insert into app.t{n} (v) values ('x')"
            ))
            .await;
        stalled.push(session);
    }
    let mut takeovers = pin!(join_all(blocked.iter().map(|backend| activate(backend, 2))));
    tokio::select! {
        biased;
        _ = &mut takeovers => panic!("the last takeover waited for all others"),
        outcome = activate(healthy, 2) => assert_eq!(outcome, Activation::Activated),
    }
    let mut open = 0;
    for session in &mut stalled {
        open += usize::from(session.code("rollback").await == OK);
    }
    // Behind them in one queue, it would have waited until most of them were terminated.
    assert!(
        open > blocked.len() / 2,
        "only {open} stalled owners remained"
    );
    takeovers.await;
    for backend in blocked {
        assert_eq!(
            backend.observe().await.unwrap().fence.unwrap().epoch.get(),
            2
        );
    }
}

#[tokio::test]
async fn namespaces_share_the_budget_of_a_server_but_no_login() {
    let server = Server::new();
    server.sql("alter user fencedlock with max_user_connections 24");
    let proxy = Proxy::to(([127, 0, 0, 1], server.port).into()).await;
    proxy.slow_down(Duration::from_millis(50));
    let read_fence = async |n: usize, schedulers: Schedulers| {
        let password = if n == 0 { "wrong" } else { "fencedlock" };
        let mut declared = boundary("Enforce", json!({}));
        declared["metadata"]["namespace"] = json!(format!("team-{n}"));
        let backend = backend_at(
            format!("mysql://fencedlock:{password}@{}", proxy.address),
            None,
            &declared,
        );
        with_schedulers(backend, &schedulers)
            .observe()
            .await
            .err()
            .map(|error| error.code().unwrap().to_owned())
    };
    let errors = |reads: Vec<Option<String>>| reads.into_iter().flatten().collect::<Vec<_>>();
    let shared = Schedulers::default();
    assert_eq!(
        errors(join_all((0..40).map(|n| read_fence(n, shared.clone()))).await),
        ["1045"]
    );

    // The defect: a budget for each namespace. Repeated if necessary, because slow logins overlap less.
    eventually("a refused login", async || {
        let refusals =
            errors(join_all((1..40).map(|n| read_fence(n, Schedulers::default()))).await);
        if refusals.iter().any(|code| code == "1226") {
            Ok(())
        } else {
            Err(refusals)
        }
    })
    .await;
}

#[tokio::test]
async fn a_canary_counts_for_identical_guards_that_were_requested_before_it() {
    let server = Server::new();
    let (mut fleet, request) = (fleet(&server, 4), ExamineRequest::default());
    // Only a canary finds this defect.
    fleet[2] = fleet[2].clone().with_defect("lock in share mode", "");
    let canaries =
        || server.sql("select count(*) from fencedlock.guards where length(boundary) = 0");
    join_all(fleet.iter().map(|backend| activate(backend, 1))).await;
    let [first, second, defective] = [
        (0, Urgency::Urgent),
        (1, Urgency::Urgent),
        (2, Urgency::Routine),
    ]
    .map(|(n, urgency)| fleet[n].examine(&request, urgency));
    let (first, second, defective) = tokio::join!(first, second, defective);
    let reports = join_all([first, second]).await;
    assert!(
        reports
            .iter()
            .all(|report| is_proven(report.as_ref().unwrap())),
        "{reports:#?}"
    );
    assert!(!is_proven(&defective.await.unwrap()));
    let before = canaries();
    prove(&fleet[3]).await;
    assert_ne!(canaries(), before, "an earlier canary does not count");

    eventually("one canary for two guards", async || {
        server.sql("delete from fencedlock.guards where length(boundary) = 0");
        let queued = join_all(
            fleet[..2]
                .iter()
                .map(|backend| backend.examine(&request, Urgency::Urgent)),
        )
        .await;
        assert!(
            join_all(queued)
                .await
                .iter()
                .all(|report| is_proven(report.as_ref().unwrap()))
        );
        canaries() == "1"
    })
    .await;
}

mod extended {
    use super::*;

    #[tokio::test]
    async fn a_dropped_trigger_its_repair_and_a_new_bypass_overtake_the_queued_examinations() {
        let server = Server::new();
        let (fleet, request) = (fleet(&server, 3), ExamineRequest::default());
        for backend in &fleet {
            activate(backend, 1).await;
            prove(backend).await;
        }
        let mut followers: Vec<_> = fleet.iter().map(|backend| Follower::new(backend)).collect();
        followers[0].has_changed().await;
        let running = congest(&fleet[0], &request).await;
        let [mut intact, mut damaged, mut bypassed] =
            [0, 1, 2].map(|n| fleet[n].examine(&request, Urgency::Urgent));
        assert!(
            poll!(&mut intact).is_pending()
                && poll!(&mut damaged).is_pending()
                && poll!(&mut bypassed).is_pending()
        );

        server.drop_trigger("t1", "INSERT");
        let report = timeout(TIMEOUT, damaged).await.unwrap().await.unwrap();
        assert!(report.guard_altered().unwrap().contains("INSERT trigger"));
        let repair = ExamineRequest {
            repair: true,
            ..ExamineRequest::default()
        };
        let report = timeout(TIMEOUT, fleet[1].examine(&repair, Urgency::Urgent))
            .await
            .expect("a repair's turn")
            .await;
        assert!(is_proven(&report.unwrap()));
        server.sql("grant drop on app.t2 to web");
        let report = timeout(TIMEOUT, bypassed).await.unwrap().await.unwrap();
        assert!(report.bypasses()[0].message.contains("DROP"), "{report:#?}");

        server.sql(
            "create schema other; create table other.parent (id int primary key); alter table app.t2 add foreign key (id) \
             references other.parent (id) on delete cascade",
        );
        let report = timeout(TIMEOUT, fleet[2].examine(&request, Urgency::Urgent))
            .await
            .unwrap()
            .await
            .unwrap();
        assert!(
            report
                .bypasses()
                .iter()
                .any(|bypass| bypass.message.contains("cascades")),
            "{report:#?}"
        );

        assert!(
            followers[0].has_changed().await,
            "any change of the privileges calls for an examination"
        );
        assert!(
            poll!(&mut intact).is_pending(),
            "an intact guard waits for its turn"
        );
        server.sql("grant insert on other.parent to worker");
        let report = timeout(TIMEOUT, intact)
            .await
            .expect("a target that no guard covers")
            .await
            .unwrap();
        assert!(is_proven(&report));
        drop(running);
    }

    #[tokio::test]
    async fn an_activation_tells_a_long_queue_from_an_outage() {
        let server = Server::new();
        let proxy = Proxy::to(([127, 0, 0, 1], server.port).into()).await;
        let url = server
            .url("fencedlock")
            .replace(&server.port.to_string(), &proxy.address.port().to_string());
        let fleet = fleet_at(&server, &url, 2);
        join_all(fleet.iter().map(|backend| activate(backend, 1))).await;
        let mut followers: Vec<_> = fleet.iter().map(|backend| Follower::new(backend)).collect();
        let next = owner(2);
        let attempts = async || join_all((0..30).map(|_| fleet[0].activate_now(&next))).await;

        // Each attempt waits a second for this lock.
        let mut blocker = server.session("admin").await;
        blocker.text("lock tables fencedlock.fences write").await;
        let outcomes = attempts().await;
        assert!(
            matches!(outcomes.last(), Some(Ok(Activation::Blocked(by))) if by.contains("other boundaries")),
            "{outcomes:?}"
        );
        for follower in &mut followers {
            assert_eq!(follower.next_poll().await, Ok(()));
            assert!(std::iter::from_fn(|| follower.polls.try_recv().ok()).all(|poll| poll.is_ok()));
        }
        blocker.text("unlock tables").await;

        proxy.hold(true);
        for follower in &mut followers {
            eventually("the outage", async || follower.next_poll().await.is_err()).await;
        }
        let outcomes = attempts().await;
        assert!(outcomes.iter().all(Result::is_err), "{outcomes:?}");
        proxy.hold(false);
        for follower in &mut followers {
            eventually("the end of the outage", async || {
                follower.next_poll().await.is_ok()
            })
            .await;
        }
        assert_eq!(activate(&fleet[0], 2).await, Activation::Activated);
    }
}
