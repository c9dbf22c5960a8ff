//! Redis Cluster tests. The guarded keys and their fence migrate between nodes, but users do not.

use std::process::{Command, Stdio};

use fencedlock_core::{
    api::{GuardMode::Enforce, LimitName, RedisBoundary},
    epoch::Epoch,
};
use fencedlock_redis::{Redis, RedisBoundaryRef, Template};
use fencedlock_store::{Activation, Backend, Change, ConnectionSource};
use fencedlock_test_servers::{
    BackendExt, FindingsExt,
    redis::{
        Follower, Server, activate, as_owner, connect_as_owner, examine, fleet_boundary, is_proven,
        password, reply_to, wait_for_reply,
    },
};
use fencedlock_testkit::{TIMEOUT, program, repository, reserve_port};

/// Starts a cluster whose first node has all slots.
async fn cluster<const N: usize>() -> [Server; N] {
    let buses = [(); N].map(|()| reserve_port());
    let start = |bus: u16| {
        let bus = format!("cluster-port {bus}");
        // A primary without slots must not become a replica.
        let all = [
            "aclfile {dir}/users.acl",
            "cluster-enabled yes",
            "cluster-node-timeout 2000",
            "cluster-allow-replica-migration no",
            &bus,
        ];
        Server::start(&[&all[..], &["masteruser adm", "masterauth adm"]].concat())
    };
    let servers = buses.map(start);
    assert_eq!(
        servers[0].query("CLUSTER ADDSLOTSRANGE 0 16383").await,
        "OK"
    );
    for (server, bus) in servers.iter().zip(buses).skip(1) {
        assert_eq!(
            servers[0]
                .query(&format!("CLUSTER MEET 127.0.0.1 {} {bus}", server.port))
                .await,
            "OK"
        );
    }
    for server in &servers {
        wait_for_reply(server, "CLUSTER INFO", "cluster_state:ok").await;
        wait_for_reply(server, "CLUSTER INFO", &format!("cluster_known_nodes:{N}")).await;
    }
    servers
}

/// Moves the slot with everything in it, as redis-cli does.
async fn reshard(from: &Server, to: &Server) {
    let slot = from.query("CLUSTER KEYSLOT {ledger}").await;
    let source = from.query("CLUSTER MYID").await;
    let target = to.query("CLUSTER MYID").await;
    assert_eq!(
        to.query(&format!("CLUSTER SETSLOT {slot} IMPORTING {source}"))
            .await,
        "OK"
    );
    assert_eq!(
        from.query(&format!("CLUSTER SETSLOT {slot} MIGRATING {target}"))
            .await,
        "OK"
    );
    let mut admin = from.admin().await;
    let keys: Vec<String> = redis::cmd("CLUSTER")
        .arg("GETKEYSINSLOT")
        .arg(&slot)
        .arg(100)
        .query_async(&mut admin)
        .await
        .unwrap();
    if !keys.is_empty() {
        let moved = format!(
            "MIGRATE 127.0.0.1 {}  0 5000 AUTH2 adm adm KEYS {}",
            to.port,
            keys.join(" ")
        );
        assert_eq!(from.query(&moved).await, "OK");
    }
    for server in [to, from] {
        assert_eq!(
            server
                .query(&format!("CLUSTER SETSLOT {slot} NODE {target}"))
                .await,
            "OK"
        );
    }
}

fn boundary(seed: &Server, name: &str, keys: &str) -> Redis {
    let spec = serde_json::json!({"connection": {"secretKeyRef": {"name": "s", "key": "url"}}, "keys": [keys],
        "exemptUsers": [{"user": "adm", "reason": "test"}]});
    let spec: RedisBoundary = serde_json::from_value(spec).unwrap();
    let boundary_ref = RedisBoundaryRef {
        namespace: "team".into(),
        boundary: name.into(),
        lock: "ledger".into(),
        known_for: TIMEOUT,
    };
    Redis::new(
        ConnectionSource::Given {
            url: seed.url("fencedlock", "op"),
            authorities: None,
        },
        boundary_ref,
        spec,
        Enforce,
    )
}

/// Logs in as an owner on a new connection, writes, and returns the reply.
async fn write(server: &Server, name: &str, epoch: u64) -> String {
    match connect_as_owner(&server.url("x", "x"), &password(name), epoch).await {
        Ok(mut connection) => reply_to(&mut connection, &format!("SET {{ledger}}:x {epoch}")).await,
        Err(error) => error
            .code()
            .map_or_else(|| error.to_string(), str::to_owned),
    }
}

/// With sweeping, a slot that returns to a node is not writable by a former owner.
#[tokio::test]
async fn the_keys_move_and_no_former_owner_writes() {
    for sweeps in [true, false] {
        let [first, second] = cluster().await;
        // Any node can report which node serves the keys.
        let boundary = boundary(&second, "redis", "{ledger}:*").with_template(Template {
            sweeps,
            ..Template::HONEST
        });
        assert_eq!(activate(&boundary, 41, "a").await, Activation::Activated);
        assert_eq!(activate(&boundary, 41, "a").await, Activation::Unchanged);
        assert_eq!(write(&first, "a", 41).await, "OK");
        reshard(&first, &second).await;
        // The owner's user exists there, but may not write until the next activation.
        assert_eq!(
            write(&second, "a", 41).await,
            if sweeps { "NOPERM" } else { "WRONGPASS" }
        );
        assert_eq!(
            boundary.observe().await.unwrap().fence.unwrap().holder,
            None
        );
        assert_eq!(activate(&boundary, 41, "a").await, Activation::Activated);
        assert_eq!(write(&second, "a", 41).await, "OK");
        // The owner loses key access on the old node, because the keys could return after its term.
        assert_eq!(
            write(&first, "a", 41).await,
            if sweeps { "NOPERM" } else { "MOVED" }
        );

        assert_eq!(activate(&boundary, 42, "b").await, Activation::Activated);
        assert_eq!(
            (write(&second, "a", 41).await, write(&second, "b", 42).await),
            ("WRONGPASS".into(), "OK".into())
        );
        reshard(&second, &first).await;
        let late = write(&first, "a", 41).await;
        assert_eq!(late == "OK", !sweeps, "{late}");
        assert_eq!(activate(&boundary, 42, "b").await, Activation::Activated);
        assert_eq!(
            (write(&first, "a", 41).await, write(&first, "b", 42).await),
            ("WRONGPASS".into(), "OK".into())
        );
    }
}

/// A proof attempt on a cluster reports the result, unreachable nodes and configurations that cannot be
/// guarded.
#[tokio::test]
async fn a_cluster_is_examined_as_a_whole() {
    let [first, mut second] = cluster().await;
    let guard = boundary(&first, "redis", "{ledger}:*");
    activate(&guard, 7, "a").await;
    let examination = examine(&guard, 7, "a").await;
    assert!(
        is_proven(&examination)
            && examination.limits().is_empty()
            && examination.bypasses().is_empty(),
        "{examination:?}"
    );
    // The keys migrate while idle, then another owner takes over.
    reshard(&first, &second).await;
    activate(&guard, 8, "b").await;
    let examination = examine(&guard, 8, "b").await;
    assert!(
        is_proven(&examination) && examination.guard_altered().is_none(),
        "{examination:?}"
    );
    reshard(&second, &first).await;
    activate(&guard, 8, "b").await;
    // The keys may migrate to any node.
    second
        .query("ACL SETUSER shop on >shop ~* +@all -@admin")
        .await;
    assert!(
        examine(&guard, 8, "b")
            .await
            .bypasses()
            .iter()
            .any(|bypass| bypass.message.contains("\"shop\""))
    );

    let error = boundary(&first, "redis", "ledger:*")
        .activate_now(&as_owner(7, "a"))
        .await
        .unwrap_err()
        .to_string();
    assert!(
        error.contains("spec.redis.keys") && error.contains("{ledger}:*"),
        "{error}"
    );
    let other = boundary(&first, "other", "{queue}:*")
        .activate_now(&as_owner(7, "a"))
        .await
        .unwrap_err()
        .to_string();
    assert!(
        other.contains("write boundary \"redis\" of the same lock"),
        "{other}"
    );

    second.kill();
    let examination = examine(&guard, 8, "b").await;
    assert!(
        examination
            .limits()
            .iter()
            .any(|limit| limit.limit_name().unwrap() == LimitName::FailoverMayForget),
        "{examination:?}"
    );
}

/// Removing a guard cleans up every node.
#[tokio::test]
async fn a_guard_can_be_removed() {
    let [first, second] = cluster().await;
    activate(&boundary(&first, "redis", "{ledger}:*"), 7, "a").await;
    for (server, is_empty) in [(&first, false), (&second, true)] {
        let keys = server.query("KEYS fencedlock:*").await;
        assert_eq!(keys == "array([])", is_empty, "{keys}");
        assert!(server.query("ACL USERS").await.contains("fl.team.ledger.7"));
        let output = Command::new(program())
            .args([
                "guard",
                "remove",
                "redis",
                "--namespace",
                "team",
                "--lock",
                "ledger",
                "--yes",
            ])
            .env("FENCEDLOCK_DATABASE_URL", server.url("adm", "adm"))
            .output()
            .unwrap();
        assert!(
            output.status.success()
                && String::from_utf8_lossy(&output.stdout).contains("fl.team.ledger.7"),
            "{output:?}"
        );
        assert_eq!(server.query("KEYS fencedlock:*").await, "array([])");
        let users = server.query("ACL USERS").await;
        assert!(
            !users.contains("fl.") && !users.contains("fencedlock."),
            "{users}"
        );
    }
}

/// The operator is notified of a failover immediately, and readmits the owner.
#[tokio::test]
async fn owner_continues_after_a_cluster_failover() {
    let [first, second] = cluster().await;
    let id = first.query("CLUSTER MYID").await;
    assert_eq!(second.query(&format!("CLUSTER REPLICATE {id}")).await, "OK");
    wait_for_reply(&second, "INFO replication", "master_link_status:up").await;
    wait_for_reply(&first, "CLUSTER NODES", " slave ").await;
    let boundary = boundary(&second, "redis", "{ledger}:*");
    activate(&boundary, 41, "a").await;
    activate(&boundary, 42, "b").await;
    assert_eq!(
        (write(&first, "b", 42).await, write(&second, "b", 42).await),
        ("OK".into(), "NOPERM".into())
    );
    let (sender, mut changes) = tokio::sync::mpsc::unbounded_channel();
    let following = tokio::spawn(
        boundary
            .follow_changes(std::sync::Arc::new(move |change| {
                sender.send(change).unwrap_or_default()
            }))
            .unwrap(),
    );
    let wait_for = async |changes: &mut tokio::sync::mpsc::UnboundedReceiver<_>, expected| {
        let received = async { while changes.recv().await.unwrap() != expected {} };
        assert!(
            tokio::time::timeout(TIMEOUT, received).await.is_ok(),
            "{}",
            second.query("CLUSTER NODES").await
        );
    };
    wait_for(&mut changes, Change::Guard).await;
    assert_eq!(second.query("CLUSTER FAILOVER").await, "OK");
    wait_for(&mut changes, Change::Unfenced).await;
    wait_for_reply(&second, "INFO replication", "role:master").await;
    assert_eq!(activate(&boundary, 42, "b").await, Activation::Activated);
    assert_eq!(
        (write(&second, "b", 42).await, write(&second, "a", 41).await),
        ("OK".into(), "WRONGPASS".into())
    );
    following.abort();
}

#[tokio::test]
async fn each_primary_has_one_poll_and_a_boundary_follows_its_keys() {
    let [first, second] = cluster().await;
    let shared = std::sync::Arc::default();
    // The URLs lead to different nodes, and all keys are on the first.
    let [staying, moving] = [(&first, "queue"), (&second, "ledger")]
        .map(|(seed, name)| fleet_boundary(&shared, &seed.url("fencedlock", "op"), "team", name));
    activate(&staying, 7, "a").await;
    activate(&moving, 7, "a").await;
    let mut staying = Follower::start(&staying).await;
    let mut moving = Follower::start(&moving).await;
    let connection = first.wait_for_connections(1).await;
    second.wait_for_connections(0).await;

    reshard(&first, &second).await;
    assert_eq!(moving.wait_for(Change::Unfenced).await, [Change::Guard]);
    second.wait_for_connections(1).await;
    first.query("ACL SETUSER fl.team.queue.7 resetkeys").await;
    assert_eq!(staying.wait_for(Change::Unfenced).await, []);
    assert_eq!(first.wait_for_connections(1).await, connection);
}

mod extended {
    use super::*;

    /// A cluster client logs in to all nodes, and writes to the one that has the keys.
    #[tokio::test]
    async fn redis_py_cluster_client_writes_as_the_owner() {
        let [first, second] = cluster().await;
        reshard(&first, &second).await;
        activate(&boundary(&first, "redis", "{ledger}:*"), 7, "a").await;
        let url = password("a")
            .url(
                &first.url("x", "x"),
                "team",
                "ledger",
                Epoch::new(7).unwrap(),
            )
            .unwrap();
        let script = "import os, redis; \
                      print(redis.RedisCluster.from_url(os.environ['REDIS_URL']).set('{ledger}:x', 'written'))";
        let python = repository().join(".cache/clients/redis/python/bin/python");
        let output = Command::new(python)
            .args(["-c", script])
            .env("REDIS_URL", url)
            .stderr(Stdio::piped())
            .output()
            .unwrap();
        assert_eq!(
            String::from_utf8_lossy(&output.stdout).trim(),
            "True",
            "{}",
            String::from_utf8_lossy(&output.stderr)
        );
        assert_eq!(second.query("GET {ledger}:x").await, "written");
    }
}
