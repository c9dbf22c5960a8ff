//! Many boundaries on one server share a poll, and remain independent of each other.

use std::sync::Arc;

use fencedlock_redis::{OPERATOR, Redis};
use fencedlock_store::{
    Backend,
    Change::{Guard, Unfenced},
};
use fencedlock_test_servers::{
    FindingsExt,
    redis::{
        Follower, Server, activate, connect, examine, fleet_boundary, is_proven, reply_to,
        wait_for_reply,
    },
};
use fencedlock_testkit::{TIMEOUT, eventually, proxy::Proxy};
use futures::future::join_all;
use tokio::{
    net::{TcpListener, TcpStream},
    sync::Notify,
};

/// The boundaries `team/0`, `team/1` and so on of one operator, activated together at epoch 7.
async fn fleet<const N: usize>(url: &str) -> [Redis; N] {
    let shared = Arc::default();
    let boundaries = std::array::from_fn(|i| fleet_boundary(&shared, url, "team", &i.to_string()));
    join_all(boundaries.iter().map(|boundary| activate(boundary, 7, "a"))).await;
    boundaries
}

/// Follows the boundaries in order, so that the first one starts the poll.
async fn follow<const N: usize>(boundaries: &[Redis; N]) -> [Follower; N] {
    let mut followers = Vec::new();
    for boundary in boundaries {
        followers.push(Follower::start(boundary).await);
    }
    followers.try_into().ok().unwrap()
}

/// Sums the calls in `INFO commandstats` of the commands that begin with `prefix`.
fn calls(info: &str, prefix: &str) -> u64 {
    let lines = info
        .lines()
        .filter_map(|line| line.strip_prefix("cmdstat_")?.strip_prefix(prefix));
    lines
        .map(|line| {
            line.split(['=', ','])
                .nth(1)
                .unwrap()
                .parse::<u64>()
                .unwrap()
        })
        .sum()
}

/// Counts the commands of the server's only poll in its next round, except `INFO`.
async fn commands_per_round(server: &Server) -> u64 {
    let mut admin = server.admin().await;
    let mut between_rounds = async |after: u64| {
        eventually("the poll to wait for its next round", async || {
            let info = reply_to(&mut admin, "INFO clients commandstats").await;
            let rounds = calls(&info, "blpop:");
            (info.contains("\nblocked_clients:1") && rounds >= after)
                .then(|| (rounds, calls(&info, "") - calls(&info, "info:")))
        })
        .await
    };
    let (first, before) = between_rounds(0).await;
    let (last, after) = between_rounds(first + 1).await;
    (after - before) / (last - first)
}

#[tokio::test]
async fn many_boundaries_need_one_connection_and_no_more_commands_than_two() {
    async fn measure<const N: usize>(permission: &str) -> u64 {
        let server = Server::new();
        server
            .query(&format!("ACL SETUSER fencedlock {permission}"))
            .await;
        let followers = follow(&fleet::<N>(&server.url("fencedlock", "op")).await).await;
        server.wait_for_connections(1).await;
        let commands = commands_per_round(&server).await;
        drop(followers);
        server.wait_for_connections(0).await;
        commands
    }
    let (two, many, without_mget) = tokio::join!(
        measure::<2>("on"),
        measure::<20>("on"),
        measure::<20>("-mget")
    );
    assert_eq!(many, two);
    assert!(without_mget > two + 20, "{without_mget}");
}

#[tokio::test]
async fn namespaces_and_logins_never_share_a_connection() {
    let server = Server::new();
    server
        .query(&format!("ACL SETUSER fencedlock-2 on >op {OPERATOR}"))
        .await;
    let shared = Arc::default();
    let mut followers = Vec::new();
    for (namespace, name, user, connections) in [
        ("team", "a", "fencedlock", 1),
        ("team", "b", "fencedlock", 1),
        ("other", "a", "fencedlock", 2),
        ("team", "c", "fencedlock-2", 3),
    ] {
        let boundary = fleet_boundary(&shared, &server.url(user, "op"), namespace, name);
        followers.push(Follower::start(&boundary).await);
        wait_for_reply(
            &server,
            "INFO clients",
            &format!("\nblocked_clients:{connections}"),
        )
        .await;
        server.wait_for_connections(connections).await;
    }
    // A running poll does not help a boundary whose own login is rejected.
    let rejected = fleet_boundary(&shared, &server.url("fencedlock", "wrong"), "team", "d");
    let mut rejected = Follower::start(&rejected).await;
    server.query("ACL SETUSER fencedlock >wrong").await;
    assert_eq!(rejected.wait_for(Unfenced).await, [Guard]);
}

#[tokio::test]
async fn a_change_is_reported_only_to_the_boundaries_concerned() {
    let server = Server::new();
    let [leaving, mut unfenced, mut altered, mut untouched] =
        follow(&fleet(&server.url("fencedlock", "op")).await).await;
    let connection = server.wait_for_connections(1).await;
    drop(leaving);

    server.query("ACL DELUSER fl.team.1.7").await;
    server.query("ACL SETUSER fl.team.2.6 on").await;
    assert_eq!(unfenced.wait_for(Unfenced).await, []);
    assert_eq!(altered.wait_for(Guard).await, []);
    assert_eq!(server.wait_for_connections(1).await, connection);

    // This concerns all of them, and so ends each one's list of earlier changes.
    server.query("FLUSHALL").await;
    for follower in [&mut unfenced, &mut altered, &mut untouched] {
        assert_eq!(follower.wait_for(Unfenced).await, []);
    }
}

/// `MGET` reads such a key as missing.
#[tokio::test]
async fn a_key_of_another_type_is_reported() {
    let server = Server::new();
    let [mut damaged, _other] = follow(&fleet(&server.url("fencedlock", "op")).await).await;
    server.wait_for_connections(1).await;
    server.query("RPUSH list item").await;
    server.query("RENAME list fencedlock:{team/0}:kept").await;
    assert_eq!(damaged.wait_for(Guard).await, []);
}

#[tokio::test]
async fn a_fence_that_cannot_be_read_affects_no_other_boundary() {
    let server = Server::new();
    let [mut denied, mut allowed] = follow(&fleet(&server.url("fencedlock", "op")).await).await;
    let connection = server.wait_for_connections(1).await;

    server
        .query("ACL SETUSER fencedlock resetkeys ~fencedlock:{team/1}* ~fencedlock:*:never")
        .await;
    assert_eq!(
        (denied.wait_for(Guard).await, allowed.wait_for(Guard).await),
        (vec![], vec![])
    );
    server.query("ACL DELUSER fl.team.1.7").await;
    assert_eq!(allowed.wait_for(Unfenced).await, []);

    server.query("ACL SETUSER fencedlock ~fencedlock:*").await;
    assert_eq!(denied.wait_for(Guard).await, []);
    assert_eq!(server.wait_for_connections(1).await, connection);
}

/// Starts a proxy to the server. On each notification, its open connections go silent without being closed.
async fn proxy(server: &Server, silence: &Arc<Notify>) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let target = ("127.0.0.1", server.port);
    let silence = Arc::clone(silence);
    tokio::spawn(async move {
        loop {
            let (mut client, _) = listener.accept().await.unwrap();
            let silence = Arc::clone(&silence);
            tokio::spawn(async move {
                let mut upstream = TcpStream::connect(target).await.unwrap();
                tokio::select! {
                    _ = tokio::io::copy_bidirectional(&mut client, &mut upstream) => return,
                    () = silence.notified() => drop(upstream),
                }
                std::future::pending::<()>().await;
            });
        }
    });
    port
}

#[tokio::test]
async fn a_silently_dead_connection_is_replaced() {
    let server = Server::new();
    let silence = Arc::default();
    let url = format!(
        "redis://fencedlock:op@127.0.0.1:{}",
        proxy(&server, &silence).await
    );
    let mut followers = follow(&fleet::<3>(&url).await).await;
    let dead = server.wait_for_connections(1).await;
    silence.notify_waiters();
    server.query("ACL SETUSER other on >p ~* +@all").await;
    for follower in &mut followers {
        assert_eq!(follower.wait_for(Guard).await, []);
    }
    assert_ne!(server.wait_for_connections(1).await, dead);
}

#[tokio::test]
async fn simultaneous_takeovers_and_examinations_do_not_disturb_each_other() {
    let server = Server::new();
    let boundaries = fleet::<8>(&server.url("fencedlock", "op")).await;
    let take_over = async |boundary| {
        assert!(is_proven(&examine(boundary, 7, "a").await));
        activate(boundary, 8, "b").await;
        examine(boundary, 8, "b").await
    };
    for examination in join_all(boundaries.iter().map(take_over)).await {
        assert!(
            is_proven(&examination) && examination.shared().is_none(),
            "{examination:?}"
        );
    }
    let reads = calls(&server.query("INFO commandstats").await, "command:");
    assert!(
        (2..16).contains(&reads),
        "16 examinations read the server's commands {reads} times"
    );
    let saved = std::fs::read_to_string(server.dir.join("users.acl")).unwrap();
    let owners: Vec<_> = saved
        .split(' ')
        .filter(|word| word.starts_with("fl."))
        .collect();
    assert_eq!(
        owners,
        (0..8).map(|i| format!("fl.team.{i}.8")).collect::<Vec<_>>()
    );
}

#[tokio::test]
async fn a_server_that_refuses_connections_or_hangs_is_reported_until_it_answers() {
    let case = async |password: &str, fail: fn(&Proxy, bool)| {
        let server = Server::new();
        let proxy = Proxy::to(([127, 0, 0, 1], server.port).into()).await;
        let url = format!("redis://fencedlock:{password}@{}", proxy.address);
        let (sender, mut results) = tokio::sync::mpsc::unbounded_channel();
        let on_poll = Arc::new(move |result| _ = sender.send(result));
        let boundary = fleet_boundary(&Arc::default(), &url, "team", "a");
        let mut task = tokio::task::JoinSet::new();
        task.spawn(boundary.follow(Arc::new(drop), on_poll).unwrap());
        for is_answered in [true, false, true] {
            fail(&proxy, !is_answered);
            let wait = async { while results.recv().await.unwrap().is_ok() != is_answered {} };
            tokio::time::timeout(TIMEOUT, wait)
                .await
                .expect("a poll with that result");
        }
    };
    // A rejected login is an answer.
    tokio::join!(
        case("op", Proxy::refuse),
        case("op", Proxy::hold),
        case("wrong", Proxy::refuse)
    );
}

#[tokio::test]
async fn every_input_of_the_audit_is_followed() {
    // Each change has servers of its own, because they all wait for a poll at the same time.
    let case = async |(is_on_replica, change): (bool, &str)| {
        let settings = ["aclfile {dir}/users.acl", "enable-module-command local"];
        let server = Server::start(&settings);
        let replica = is_on_replica.then(|| server.replica(&settings));
        if is_on_replica {
            wait_for_reply(&server, "INFO replication", "state=online").await;
        }
        let [boundary, _other] = fleet(&server.url("fencedlock", "op")).await;
        let mut follower = Follower::start(&boundary).await;
        let node = replica.as_ref().unwrap_or(&server);
        if change.starts_with("MODULE") {
            node.build_module();
        }
        assert_eq!(
            node.query(&change.replace("{dir}", node.dir.to_str().unwrap()))
                .await,
            "OK"
        );
        assert_eq!(follower.wait_for(Guard).await, [], "{change}");
    };
    let of_every_node = [
        "ACL SETUSER other on >p ~* +@all",
        "ACL SETUSER fl.team.0.6 on >p",
        "ACL SETUSER fl.team.0.7 +flushall",
        "ACL SETUSER fl.team.1.7 ~{0}:*",
        "CONFIG SET appendonly yes",
        "MODULE LOAD {dir}/module.so",
    ];
    let of_primary = [
        "ACL SETUSER fl.team.0.7 nopass",
        "ACL SETUSER fl.team.0.7 ~other:*",
        "ACL SETUSER canary-fl.team.0.1 on >p +flushall",
    ];
    let on_primary = of_every_node
        .into_iter()
        .chain(of_primary)
        .map(|change| (false, change));
    join_all(
        on_primary
            .chain(of_every_node.map(|change| (true, change)))
            .map(case),
    )
    .await;
}

#[tokio::test]
async fn takeovers_and_proofs_cause_no_examination() {
    let server = Server::new();
    let boundaries = fleet::<2>(&server.url("fencedlock", "op")).await;
    let [mut follower, _other] = follow(&boundaries).await;
    server.wait_for_connections(1).await;
    activate(&boundaries[1], 8, "b").await;
    assert!(is_proven(&examine(&boundaries[1], 8, "b").await));
    assert!(is_proven(&examine(&boundaries[0], 7, "a").await));
    commands_per_round(&server).await;
    server.query("ACL DELUSER fl.team.0.7").await;
    assert_eq!(follower.wait_for(Unfenced).await, []);
}

/// Creates a user that could write the keys of `team/0`, but is switched off.
async fn disable_application(server: &Server) {
    server.query("ACL SETUSER app off >app ~{0}:* +set").await;
}

async fn refuse_application(server: &Server) {
    assert!(connect(&server.url("app", "app")).await.is_err());
}

async fn proof_finds_lockout(boundary: &Redis) -> bool {
    let examination = examine(boundary, 7, "a").await;
    let mut findings = examination.findings.iter();
    findings.any(|finding| finding.message.contains("locked out"))
}

/// In both cases, the log is the same at two polls, and only a proof between them sees it differ.
#[tokio::test]
async fn a_lockout_that_differs_from_the_last_proofs_is_reported() {
    let case = async |is_locked_out_at_polls: bool| {
        let server = Server::new();
        let set_lockout = async |is_locked_out: bool| {
            if is_locked_out {
                refuse_application(&server).await;
            } else {
                server.query("ACL LOG RESET").await;
            }
        };
        disable_application(&server).await;
        let [boundary] = fleet(&server.url("fencedlock", "op")).await;
        let mut follower = Follower::start(&boundary).await;
        if is_locked_out_at_polls {
            set_lockout(true).await;
            follower.wait_for(Guard).await;
        }

        set_lockout(!is_locked_out_at_polls).await;
        assert_ne!(proof_finds_lockout(&boundary).await, is_locked_out_at_polls);
        set_lockout(is_locked_out_at_polls).await;

        assert_eq!(follower.wait_for(Guard).await, []);
    };
    tokio::join!(case(false), case(true));
}

#[tokio::test]
async fn a_lockout_that_a_proof_has_found_causes_no_further_proof() {
    let server = Server::new();
    disable_application(&server).await;
    let [boundary] = fleet(&server.url("fencedlock", "op")).await;
    refuse_application(&server).await;
    assert!(proof_finds_lockout(&boundary).await);

    let mut follower = Follower::start(&boundary).await;
    // Every second round reads the log.
    for _ in 0..2 {
        refuse_application(&server).await;
        commands_per_round(&server).await;
    }

    server.query("ACL DELUSER fl.team.0.7").await;
    assert_eq!(follower.wait_for(Unfenced).await, []);
}
