//! Server settings, replication and TLS.

use std::{
    path::Path,
    process::{Command, Stdio},
};

use fencedlock_core::api::Reason;
use fencedlock_mysql::MySql;
use fencedlock_store::{Activation, Backend, ExamineError, ExamineRequest, StoreError};
use fencedlock_test_servers::{BackendExt, FindingsExt, mysql::*};
use fencedlock_testkit::eventually;
use serde_json::json;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
};

async fn assert_unsupported(backend: &MySql, expected: &str) {
    let report = examine(backend).await;
    assert!(
        report.voids_proof && report.unproven_reason() == Some(Reason::NotSupported),
        "{report:#?}"
    );
    assert!(report.unfinished().unwrap().contains(expected));
    assert!(
        backend
            .activate_now(&owner(1))
            .await
            .unwrap_err()
            .to_string()
            .contains(expected)
    );
}

/// A backend behind a proxy that answers one query as ProxySQL does.
async fn behind_proxysql(port: u16) -> MySql {
    let (text, replacement) = (
        "select @@version_comment limit 1",
        "select '(ProxySQL)'      limit 1",
    );
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!(
        "mysql://fencedlock:fencedlock@{}?ssl-mode=DISABLED",
        listener.local_addr().unwrap()
    );
    tokio::spawn(async move {
        while let Ok((client, _)) = listener.accept().await {
            let (mut from_client, mut to_client) = client.into_split();
            let (mut from_server, mut to_server) = TcpStream::connect(("127.0.0.1", port))
                .await
                .unwrap()
                .into_split();
            tokio::spawn(async move { tokio::io::copy(&mut from_server, &mut to_client).await });
            tokio::spawn(async move {
                let mut buffer = vec![0; 1 << 16];
                while let Ok(count @ 1..) = from_client.read(&mut buffer).await {
                    if let Some(start) = buffer[..count]
                        .windows(text.len())
                        .position(|part| part == text.as_bytes())
                    {
                        buffer[start..][..text.len()].copy_from_slice(replacement.as_bytes());
                    }
                    to_server.write_all(&buffer[..count]).await.ok();
                }
            });
        }
    });
    backend_at(url, None, &boundary("Observe", json!({})))
}

#[tokio::test]
async fn a_connection_through_proxysql_is_refused() {
    let server = Server::new();
    // MySQL accepts a login without TLS only after one with it.
    examine(&server.backend(&boundary("Observe", json!({})))).await;
    let proxysql = behind_proxysql(server.port).await;
    let error = proxysql
        .report(&ExamineRequest::default())
        .await
        .unwrap_err();
    assert!(
        matches!(error, ExamineError::VoidsProof(_))
            && error.to_string().contains("pooler, ProxySQL"),
        "{error}"
    );
}

#[tokio::test]
async fn unsupported_and_volatile_servers_are_named_in_observe() {
    let server = Server::new();
    let backend = server.backend(&boundary("Observe", json!({})));
    server.sql("alter table app.t engine = MyISAM");
    assert_unsupported(&backend, "MyISAM").await;
    server.sql("alter table app.t engine = InnoDB; set global binlog_format = 'STATEMENT'");
    assert_unsupported(&backend, "binlog_format").await;
    server.sql("set global binlog_format = 'ROW'; create view app.v as select * from app.t");
    let view = json!({"tables": [{"schema": "app", "name": "v"}]});
    assert_unsupported(&server.backend(&boundary("Observe", view)), "is a view").await;
    assert_eq!(server.triggers(), "0");

    for setting in ["innodb_flush_log_at_trx_commit", "sync_binlog"] {
        server.sql(&format!("set global {setting} = 2"));
        assert!(
            examine(&backend)
                .await
                .not_durable()
                .unwrap()
                .starts_with(setting)
        );
        server.sql(&format!("set global {setting} = 1"));
    }
    assert_eq!(examine(&backend).await.not_durable(), None);

    for (changes, expected) in [
        (json!({"writerUsers": ["worker@%"]}), "without a host"),
        (json!({"writerUsers": ["fencedlock"]}), "operator's user"),
        (
            json!({"tables": [{"schema": "app", "name": "T"}]}),
            "app.T does not exist",
        ),
    ] {
        let result = server
            .backend(&boundary("Observe", changes))
            .report(&ExamineRequest::default())
            .await;
        assert!(
            matches!(&result, Err(ExamineError::VoidsProof(e)) if e.to_string().contains(expected)),
            "{result:?}"
        );
    }
    // MariaDB's counterpart, Galera, needs a package of its own.
    if !is_mariadb() {
        server.sql(
            "install plugin group_replication soname 'group_replication.so'; set global \
             group_replication_single_primary_mode = off, group_replication_group_name = uuid()",
        );
        assert_unsupported(&backend, "several primaries").await;
    }
    server.sql("set global read_only = 1");
    assert!(
        backend
            .observe()
            .await
            .unwrap_err()
            .to_string()
            .contains("read-only")
    );
}

/// Whether a proof finds a replica, for which the guard's routines are a side effect.
async fn finds_replica(backend: &MySql) -> bool {
    let notes = examine(backend).await.notes();
    notes.iter().any(|note| note.contains("FilteredReplicas"))
}

#[tokio::test]
async fn only_mysql_tells_a_backup_of_the_binary_log_from_a_replica() {
    let server = Server::new();
    let backend = server.enforcing();
    activate(&backend, 1).await;
    let log = server.sql("show binary logs");
    // Each server needs its own tool. MySQL's is beside its `mysqldump`.
    let tool = std::env::var_os("MYSQL_DUMP").map_or_else(
        || "mariadb-binlog".into(),
        |dump| Path::new(&dump).with_file_name("mysqlbinlog"),
    );
    let mut backup = Command::new("setpriv")
        .args(["--pdeathsig", "KILL"])
        .arg(tool)
        .args(["--no-defaults", "--read-from-remote-server", "--raw"])
        .args([
            "--stop-never",
            "--host=127.0.0.1",
            "--user=root",
            &format!("--port={}", server.port),
        ])
        .arg(log.split_whitespace().next().unwrap())
        .current_dir(server.dir.path())
        .stdout(Stdio::null())
        .spawn()
        .unwrap();
    let readers =
        "select count(*) from information_schema.processlist where command like 'Binlog Dump%'";
    eventually("the backup to connect", async || server.sql(readers) == "1").await;
    assert_eq!(limits(&prove(&backend).await), [""; 0]);
    assert_eq!(finds_replica(&backend).await, is_mariadb());

    server.sql("revoke select on performance_schema.* from fencedlock");
    assert!(finds_replica(&backend).await);
    backup.kill().unwrap();
    backup.wait().unwrap();
}

/// Sends one packet of the client protocol.
fn send(stream: &mut std::net::TcpStream, sequence: u8, payload: &[u8]) {
    let mut packet = u32::try_from(payload.len()).unwrap().to_le_bytes().to_vec();
    packet[3] = sequence;
    packet.extend(payload);
    std::io::Write::write_all(stream, &packet).unwrap();
}

/// Reads one packet, which must not be an error.
fn receive(stream: &mut std::net::TcpStream) {
    let mut header = [0; 4];
    std::io::Read::read_exact(stream, &mut header).unwrap();
    let mut payload = vec![0; usize::from(u16::from_le_bytes([header[0], header[1]]))];
    std::io::Read::read_exact(stream, &mut payload).unwrap();
    assert_ne!(payload[0], 0xff, "{}", String::from_utf8_lossy(&payload));
}

/// Follows the binary log as gh-ost does: with a replica's UUID, and with the name of its own client library.
fn follow_binary_log(server: &Server, library: &str) -> std::net::TcpStream {
    // Protocol 4.1, secure connection, authentication plugins and connection attributes.
    const CAPABILITIES: u32 = 0x200 | 0x8000 | 0x8_0000 | 0x10_0000;
    let with_length = |text: &[u8]| [&[u8::try_from(text.len()).unwrap()], text].concat();
    let attributes = [
        with_length(b"_client_name"),
        with_length(library.as_bytes()),
    ]
    .concat();
    let login = [
        &CAPABILITIES.to_le_bytes()[..],
        &[0, 0, 0, 1, 45],
        &[0; 23],
        b"root\0\0caching_sha2_password\0",
        &with_length(&attributes),
    ];

    let mut stream = std::net::TcpStream::connect(("127.0.0.1", server.port)).unwrap();
    receive(&mut stream);
    send(&mut stream, 1, &login.concat());
    receive(&mut stream);
    send(
        &mut stream,
        0,
        b"\x03set @source_binlog_checksum = 'NONE', @replica_uuid = uuid()",
    );
    receive(&mut stream);

    // COM_BINLOG_DUMP from position 4 of the first file, as server 99.
    send(&mut stream, 0, &[0x12, 4, 0, 0, 0, 0, 0, 99, 0, 0, 0]);
    receive(&mut stream);
    stream
}

#[tokio::test]
#[ignore = "needs MySQL: make test-mysql VARIANT=all"]
async fn mysql_only_a_migration_tool_is_no_replica() {
    for (library, expected) in [("go-mysql", false), ("libmysql", true)] {
        let server = Server::new();
        let backend = server.enforcing();
        activate(&backend, 1).await;

        let _reader = follow_binary_log(&server, library);
        assert_eq!(finds_replica(&backend).await, expected, "{library}");
    }
}

#[tokio::test]
async fn activation_waits_for_a_semi_synchronous_replica() {
    let primary = Server::new();
    let replica = Server::start(&[]);
    let (source, copy) = if is_mariadb() {
        ("master", "slave")
    } else {
        ("source", "replica")
    };
    let change = if is_mariadb() {
        "change master to master_use_gtid = no,"
    } else {
        primary.sql("install plugin rpl_semi_sync_source soname 'semisync_source.so'");
        replica.sql("install plugin rpl_semi_sync_replica soname 'semisync_replica.so'");
        "change replication source to source_ssl = 1,"
    };
    replica.sql(&format!(
        "{change} {source}_host = '127.0.0.1', {source}_port = {}, {source}_user = 'admin', {source}_password = \
         'admin'; set global rpl_semi_sync_{copy}_enabled = 1; start replica",
        primary.port
    ));
    let backend = primary.enforcing().accepting(&["FilteredReplicas"]);
    activate(&backend, 1).await;
    let on_replica = replica.backend(&boundary("Observe", json!({})));
    eventually("the guard to be replicated", async || {
        on_replica
            .observe()
            .await
            .is_ok_and(|seen| seen.fence.is_some())
    })
    .await;

    assert_eq!(limits(&prove(&backend).await), [""; 0]);

    let (timeout, waits) = (
        format!("rpl_semi_sync_{source}_timeout"),
        format!("rpl_semi_sync_{source}_wait_no_{copy}"),
    );
    let safe = format!("set global {timeout} = 4294967295, {waits} = 1");
    primary.sql(&format!("{safe}, rpl_semi_sync_{source}_enabled = 1"));
    replica.sql("stop replica; start replica");
    let acknowledging = format!("show global status like 'Rpl_semi_sync_{source}_clients'");
    eventually("the replica to acknowledge", async || {
        primary.sql(&acknowledging).ends_with('1')
    })
    .await;
    prove(&backend).await;

    // Even an activation that changes nothing waits, because an earlier one may have been interrupted.
    replica.sql("stop replica");
    let owner = owner(1);
    let without_write = primary
        .enforcing()
        .with_defect("activations + 1", "activations");
    assert_eq!(
        without_write.activate_now(&owner).await,
        Ok(Activation::Unchanged)
    );
    let mut repeating = backend.activate_now(&owner);
    let waiting =
        "select count(*) from information_schema.processlist where state like '%semi-sync ACK%'";
    tokio::select! {
        outcome = &mut repeating => panic!("{outcome:?} without the replica"),
        () = eventually("the commit to wait", async || primary.sql(waiting) != "0") => {}
    }
    replica.sql("start replica");
    assert_eq!(repeating.await, Ok(Activation::Unchanged));
}

/// After a TRUNCATE that failed on a full disk, MariaDB 10.11 cannot recover from a crash.
#[tokio::test]
async fn proofs_truncate_no_table() {
    let server = Server::new();
    let backend = server.enforcing();
    activate(&backend, 1).await;
    let truncations = || server.sql("show global status like 'Com_truncate'");
    let before = truncations();
    prove(&backend).await;
    prove(&backend).await;
    assert_eq!(truncations(), before);
}

#[tokio::test]
async fn tls_verifies_the_certificate_and_the_host() {
    let mut server = Server::new();
    let dir = server.dir.path().to_owned();
    let certificate = |name: &str| {
        let mut command = Command::new("openssl");
        command
            .current_dir(&dir)
            .args("req -x509 -newkey rsa:2048 -nodes -days 2 -subj /CN=test".split(' '));
        command.args([
            "-addext",
            "subjectAltName=DNS:localhost",
            "-addext",
            "basicConstraints=CA:FALSE",
        ]);
        output(
            command.args([
                "-out",
                &format!("{name}.crt"),
                "-keyout",
                &format!("{name}.key"),
            ]),
            "",
        );
        std::fs::read(dir.join(format!("{name}.crt"))).ok()
    };
    let (own, other) = (certificate("own"), certificate("other"));
    server.sql("alter user fencedlock require ssl");
    server.restart(&[
        &format!("--ssl-cert={}/own.crt", dir.display()),
        &format!("--ssl-key={}/own.key", dir.display()),
    ]);
    for (host, query, authorities, is_accepted) in [
        ("localhost", "", own.clone(), true),
        ("127.0.0.1", "?ssl-mode=REQUIRED", None, true),
        ("127.0.0.1", "", own, false),
        ("localhost", "", other, false),
        ("localhost", "?ssl-mode=VERIFY_IDENTITY", None, false),
        ("localhost", "?ssl-mode=DISABLED", None, false),
    ] {
        let url = server.url("fencedlock").replace("127.0.0.1", host) + query;
        let result = backend_at(url, authorities, &boundary("Observe", json!({})))
            .observe()
            .await;
        assert_eq!(
            result
                .as_ref()
                .err()
                .map(|error| matches!(error, StoreError::Refused(_))),
            (!is_accepted).then_some(true),
            "{host}{query}: {result:?}"
        );
    }
}
