//! Runs the workers in `examples/redis`, which use common client libraries. Each must exit when another owner
//! takes over.

use std::{
    io::{BufRead, BufReader, Read},
    process::{Command, Stdio},
};

use fencedlock_core::{api::GuardMode::Enforce, epoch::Epoch};
use fencedlock_test_servers::redis::{Server, activate, password};
use fencedlock_testkit::repository;

async fn ends_when_it_is_refused(program: &str, arguments: &[&str]) {
    let server = Server::new();
    let boundary = server.boundary(Enforce);
    activate(&boundary, 41, "a").await;
    let clients = repository().join(".cache/clients/redis");
    assert!(
        clients.exists(),
        "run hack/setup/build-clients.sh (or `make test-redis VARIANT=extended`, which does)"
    );
    let url = password("a")
        .url(
            &server.url("app", "unused"),
            "team",
            "ledger",
            Epoch::new(41).unwrap(),
        )
        .unwrap();
    let expand = |text: &str| {
        text.replace("{clients}", clients.to_str().unwrap())
            .replace(
                "{examples}",
                repository().join("examples/redis").to_str().unwrap(),
            )
    };
    let mut command = Command::new("setpriv");
    command
        .args(["--pdeathsig", "KILL"])
        .arg(expand(program))
        .args(arguments.iter().map(|text| expand(text)));
    let mut child = command
        .env("REDIS_URL", url)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let mut lines = BufReader::new(child.stdout.take().unwrap());
    let mut output = String::new();
    lines.read_line(&mut output).unwrap();
    assert_eq!(output.trim(), "writing");
    activate(&boundary, 42, "b").await;
    server.query("SET ledger:x new").await;
    output.clear();
    lines.read_to_string(&mut output).unwrap();
    assert!(output.starts_with("refused: "), "{output}");
    assert_eq!(
        (
            child.wait().unwrap().code(),
            server.query("GET ledger:x").await
        ),
        (Some(3), "new".to_owned())
    );
}

mod extended {
    use super::*;

    #[tokio::test]
    async fn redis_py_ends_when_it_is_refused() {
        ends_when_it_is_refused("{clients}/python/bin/python", &["{examples}/redis-py.py"]).await;
    }

    #[tokio::test]
    async fn go_redis_ends_when_it_is_refused() {
        ends_when_it_is_refused("{clients}/go-redis-worker", &[]).await;
    }

    #[tokio::test]
    async fn jedis_ends_when_it_is_refused() {
        ends_when_it_is_refused(
            "java",
            &["-cp", "{clients}/lib/*", "{examples}/JedisWorker.java"],
        )
        .await;
    }

    #[tokio::test]
    async fn lettuce_ends_when_it_is_refused() {
        ends_when_it_is_refused(
            "java",
            &["-cp", "{clients}/lib/*", "{examples}/LettuceWorker.java"],
        )
        .await;
    }

    #[tokio::test]
    async fn node_redis_ends_when_it_is_refused() {
        // Node resolves packages relative to the script.
        ends_when_it_is_refused("node", &["{clients}/node-redis.mjs"]).await;
    }
}
