//! The bypass audit: which users count as writers, and what happens when the audit cannot run.

use fencedlock_core::api::{
    GuardMode::{Enforce, Observe},
    LimitName,
};
use fencedlock_store::{Backend, ExamineError};
use fencedlock_test_servers::{
    FindingsExt,
    redis::{
        Server, activate, boundary_with, connect, connect_as_owner, examine, is_proven, password,
        reply_to, report, wait_for_reply,
    },
};
use proptest::{prelude::*, strategy::ValueTree, test_runner::TestRunner};

/// Replaces the user `other`. `selectors` are added in parentheses.
async fn set_other(server: &Server, root: &str, selectors: &[&str]) -> redis::RedisResult<()> {
    let mut command = redis::cmd("ACL");
    command
        .arg(&["SETUSER", "other", "reset", "on", ">p"])
        .arg(root.split(' ').collect::<Vec<_>>());
    command.arg(
        selectors
            .iter()
            .map(|selector| format!("({selector})"))
            .collect::<Vec<_>>(),
    );
    command.exec_async(&mut server.admin().await).await
}

#[tokio::test]
async fn a_disabled_user_counts_while_it_is_connected() {
    let server = Server::new();
    let boundary = server.boundary(Enforce);
    activate(&boundary, 7, "a").await;
    for user in ["default", "app"] {
        server
            .query(&format!("ACL SETUSER {user} on >p ~* +@all"))
            .await;
        let mut connection = connect(&server.url(user, "p")).await.unwrap();
        server.query(&format!("ACL SETUSER {user} off")).await;
        assert_eq!(reply_to(&mut connection, "SET ledger:x stale").await, "OK");
        let examination = examine(&boundary, 7, "a").await;
        assert!(
            !is_proven(&examination)
                && examination.bypasses()[0]
                    .message
                    .contains(&format!("CLIENT KILL USER {user:?}")),
            "{examination:?}"
        );
        server.query(&format!("CLIENT KILL USER {user}")).await;
        assert!(is_proven(&examine(&boundary, 7, "a").await));
    }
}

#[tokio::test]
async fn a_tcp_probe_is_no_bypass_but_a_silent_old_connection_is() {
    let server = Server::new();
    let boundary = server.boundary(Enforce);
    activate(&boundary, 7, "a").await;
    let open_socket = async || {
        let socket = tokio::net::TcpStream::connect(("127.0.0.1", server.port))
            .await
            .unwrap();
        wait_for_reply(
            &server,
            "CLIENT LIST",
            &format!("addr={} ", socket.local_addr().unwrap()),
        )
        .await;
        socket
    };
    let old = open_socket().await;
    server.query("ACL SETUSER default off ~* +@all").await;
    assert_eq!(examine(&boundary, 7, "a").await.bypasses().len(), 1);
    drop(old);

    let probe = open_socket().await;
    let close_once_listed = async {
        wait_for_reply(&server, "CLIENT LIST", "cmd=client|list user=fencedlock").await;
        drop(probe);
    };
    let (examination, ()) = tokio::join!(examine(&boundary, 7, "a"), close_once_listed);
    assert!(is_proven(&examination), "{examination:?}");
}

#[tokio::test]
async fn a_server_that_takes_no_writes_does_not_void_the_proof() {
    let server = Server::new();
    let boundary = server.boundary(Enforce);
    activate(&boundary, 7, "a").await;
    for setting in ["maxmemory", "min-replicas-to-write"] {
        assert_eq!(server.query(&format!("CONFIG SET {setting} 1")).await, "OK");
        let examination = examine(&boundary, 7, "a").await;
        assert!(
            examination.unfinished().is_some() && !is_proven(&examination),
            "{examination:?}"
        );
        server.query(&format!("CONFIG SET {setting} 0")).await;
    }
}

#[tokio::test]
async fn an_exempt_default_user_is_a_limit_while_it_can_write() {
    let server = Server::new();
    let exempt = ["adm", "default"].map(|user| serde_json::json!({"user": user, "reason": "test"}));
    let boundary = boundary_with(
        &server.url("fencedlock", "op"),
        serde_json::json!({"exemptUsers": exempt}),
        ("redis", "ledger"),
        Enforce,
    );
    activate(&boundary, 7, "a").await;
    assert_eq!(examine(&boundary, 7, "a").await.limits(), []);
    server.query("ACL SETUSER default >shared ~* +@all").await;
    let examination = examine(&boundary, 7, "a").await;
    assert!(is_proven(&examination), "{examination:?}");
    assert_eq!(
        examination
            .limits()
            .iter()
            .map(|limit| limit.limit_name().unwrap())
            .collect::<Vec<_>>(),
        [LimitName::DefaultUserExempt]
    );
}

#[tokio::test]
async fn subcommands_aliases_and_renamed_commands_are_found() {
    let server = Server::start(&[
        "aclfile {dir}/users.acl",
        "rename-command FLUSHDB wipe",
        "rename-command FLUSHALL \"\"",
    ]);
    let boundary = server.boundary(Enforce);
    activate(&boundary, 7, "a").await;
    server.query("ACL SETUSER fencedlock -acl|dryrun").await;
    for (root, selectors, expected) in [
        ("~* +@all", &[][..], Some("write keys that match *")),
        ("~* +xgroup", &[], Some("write keys")),
        ("~* +xgroup|destroy", &[], Some("write keys")),
        ("~* +set|ledger:x", &[], Some("write keys")),
        ("+slaveof", &[], Some("run SLAVEOF")),
        ("+module|loadex", &[], Some("run MODULE LOADEX")),
        ("+get", &["+flushdb"], Some("run FLUSHDB")),
        ("+flushall", &[], None),
        ("~* +xgroup|help", &[], None),
        ("~* +@read", &["~shop:* +@write -@dangerous"], None),
        ("~shop:* +set", &["~* +get"], None),
    ] {
        set_other(&server, root, selectors).await.unwrap();
        let examination = examine(&boundary, 7, "a").await;
        assert_eq!(
            is_proven(&examination),
            expected.is_none(),
            "{root}: {examination:?}"
        );
        assert!(
            expected.is_none_or(|text| examination.bypasses()[0].message.contains(text)),
            "{root}: {:?}",
            examination.bypasses()
        );
    }
}

#[tokio::test]
async fn a_database_rule_neither_hides_nor_adds_a_bypass() {
    let server = Server::new();
    let boundary = server.boundary(Enforce);
    activate(&boundary, 7, "a").await;
    // Before Valkey 9.1, limiting SELECT is the closest equivalent.
    let database = if server.query("ACL GETUSER adm").await.contains("databases") {
        "db=1"
    } else {
        "+select|1"
    };
    for (rules, is_harmless) in [
        ("~shop:* +get", true),
        ("~* +get", true),
        ("~* +set", false),
        ("+flushdb", false),
    ] {
        set_other(&server, &format!("{rules} {database}"), &[])
            .await
            .unwrap();
        assert_eq!(
            is_proven(&examine(&boundary, 7, "a").await),
            is_harmless,
            "{rules} {database}"
        );
    }
}

#[tokio::test]
async fn a_check_that_cannot_run_voids_the_proof() {
    let server = Server::new();
    let boundary = server.boundary(Enforce);
    activate(&boundary, 7, "a").await;
    // Only the list of connections shows that this user is harmless.
    server.query("ACL SETUSER retired off ~* +@all").await;
    for command in [
        "acl|list",
        "acl|whoami",
        "acl|users",
        "acl|getuser",
        "command",
        "info",
        "client|list",
        "client|kill",
    ] {
        assert_eq!(
            server
                .query(&format!("ACL SETUSER fencedlock -{command}"))
                .await,
            "OK"
        );
        let result = report(&boundary, 7, "a").await;
        assert!(
            matches!(&result, Err(ExamineError::VoidsProof(reason)) if reason.to_string().contains(command)),
            "{command}: {result:?}"
        );
        server
            .query(&format!("ACL SETUSER fencedlock +{command}"))
            .await;
    }
    assert!(is_proven(&examine(&boundary, 7, "a").await));
}

#[tokio::test]
async fn a_replica_that_cannot_be_audited_is_a_limit() {
    let primary = Server::new();
    let replica = primary.replica(&["aclfile {dir}/users.acl"]);
    wait_for_reply(&primary, "INFO replication", "state=online").await;
    replica.query("ACL SETUSER fencedlock -acl|list").await;
    let (boundary, since) = (primary.boundary(Enforce), std::time::Instant::now());
    let examination = examine(&boundary, 7, "a").await;
    assert_eq!(
        examination
            .limits()
            .iter()
            .map(|limit| limit.limit_name().unwrap())
            .collect::<Vec<_>>(),
        [LimitName::FailoverMayForget]
    );
    let (_, reading) = boundary.replication_after(since).pop().unwrap();
    assert!(
        reading.is_at_risk
            && reading
                .standbys
                .iter()
                .map(|standby| &standby.name)
                .eq([&format!("127.0.0.1:{}", replica.port)]),
        "{reading:?}"
    );
}

/// `WritesNotCovered` relies on this: a Redis boundary needs no comparison of permissions.
#[tokio::test]
async fn an_owner_can_write_only_the_keys_of_its_boundary() {
    let server = Server::new();
    activate(&server.boundary(Enforce), 7, "a").await;
    server.query("SET other:x kept").await;
    let mut connection = connect_as_owner(&server.url("x", "x"), &password("a"), 7)
        .await
        .unwrap();
    assert_eq!(reply_to(&mut connection, "RPUSH ledger:x 1").await, "1");
    for command in [
        "SET other:x 1",
        "MSET ledger:y 1 other:x 1",
        "RENAME ledger:x other:x",
        "COPY ledger:x other:x REPLACE",
        "SORT ledger:x STORE other:x",
        "MOVE other:x 1",
        "EXPIRE other:x 0",
        "DEL fencedlock:{team/ledger}",
        "FLUSHALL",
        "FLUSHDB",
        "SWAPDB 0 1",
        "FUNCTION FLUSH",
        "ACL SETUSER x",
    ] {
        assert_eq!(
            reply_to(&mut connection, command).await,
            "NOPERM",
            "{command}"
        );
    }
    assert_eq!(
        reply_to(
            &mut connection,
            "EVAL return(redis.call('SET','ledger:y',1)) 0"
        )
        .await,
        "OK"
    );
    assert_ne!(
        reply_to(
            &mut connection,
            "EVAL return(redis.call('SET','other:x',1)) 0"
        )
        .await,
        "OK"
    );
    assert_eq!(server.query("GET other:x").await, "kept");
}

/// The server is the oracle for the operator's evaluation of ACL rules.
#[tokio::test]
async fn random_rules_are_evaluated_as_the_server_does() {
    let server = Server::new();
    let boundary = server.boundary(Observe);
    let mut admin = server.admin().await;
    let targets = [
        "@all",
        "@write",
        "@read",
        "@slow",
        "@fast",
        "@stream",
        "@string",
        "set",
        "xgroup",
        "xgroup|create",
        "xgroup|help",
    ];
    let rule = (any::<bool>(), prop::sample::select(targets.to_vec()))
        .prop_map(|(allows, target)| format!("{}{target}", if allows { '+' } else { '-' }));
    let selector = (
        prop::sample::select(vec!["~*", "~*", "%R~*", "~shop:*"]),
        prop::collection::vec(rule, 1..6),
    );
    let selector = selector.prop_map(|(keys, rules)| format!("{keys} {}", rules.join(" ")));
    // One write command for each combination of the targets above.
    let writes = [
        "SET K 1",
        "SETEX K 1 1",
        "INCR K",
        "DEL K",
        "SADD K 1",
        "XADD K * a 1",
        "XTRIM K MAXLEN 0",
        "XGROUP CREATE K g 0",
        "XGROUP DESTROY K g",
    ];
    let mut runner = TestRunner::deterministic();
    let mut expected = Vec::new();
    for number in 0..200 {
        let [root, second] = [(); 2].map(|()| selector.new_tree(&mut runner).unwrap().current());
        let user = format!("user{number}");
        let mut command = redis::cmd("ACL");
        command
            .arg(&["SETUSER", &user, "on"])
            .arg(root.split(' ').collect::<Vec<_>>())
            .arg(format!("({second})"));
        command.exec_async(&mut admin).await.unwrap();
        let mut can_write = false;
        for write in writes.iter().chain(&["VREM K a"]) {
            can_write |= reply_to(
                &mut admin,
                &format!("ACL DRYRUN {user} {}", write.replace('K', "ledger:x")),
            )
            .await
                == "OK";
        }
        expected.push((user, can_write, format!("{root} ({second})")));
    }
    let writers = report(&boundary, 7, "a").await.unwrap().observed_writers;
    assert!(
        (20..180).contains(&writers.len()) && writers.iter().all(|writer| writer.target.is_some()),
        "{writers:?}"
    );
    for (user, can_write, rules) in expected {
        assert_eq!(
            writers.iter().any(|writer| writer.role == user),
            can_write,
            "{rules}"
        );
    }
}
