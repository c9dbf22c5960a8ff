//! Tables that the catalogue omits, as MariaDB does while DDL holds an exclusive lock on them.

use fencedlock_store::{Activation, ExamineError, ExamineRequest};
use fencedlock_test_servers::{BackendExt, mysql::*};
use fencedlock_testkit::eventually;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
    sync::{mpsc, oneshot},
    task::JoinHandle,
};

/// A RENAME that has locked a table, and waits for a reader of another one.
struct Rename {
    reader: Session,
    statement: JoinHandle<u16>,
}

impl Rename {
    async fn begin(server: &Server, table: &str) -> Self {
        server.sql("create schema if not exists zz; create table if not exists zz.z (n int)");
        let (mut reader, mut admin) =
            (server.session("admin").await, server.session("admin").await);
        reader
            .text("start transaction; select count(*) from zz.z")
            .await;
        let sql =
            format!("rename table {table} to app.x, app.x to {table}, zz.z to zz.x, zz.x to zz.z");
        let statement = tokio::spawn(async move { admin.code(&sql).await });
        let waiting =
            "select count(*) from information_schema.processlist where state like '%metadata lock'";
        eventually("the RENAME to wait", async || server.sql(waiting) == "1").await;
        Self { reader, statement }
    }

    async fn finish(mut self) {
        self.reader.text("commit").await;
        assert_eq!(self.statement.await.unwrap(), OK);
    }
}

/// Forwards connections to a server. Each packet of a client is sent to the channel, and waits for the reply.
async fn intercept(port: u16) -> (u16, mpsc::UnboundedReceiver<(String, oneshot::Sender<()>)>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let own_port = listener.local_addr().unwrap().port();
    let (packets, received) = mpsc::unbounded_channel();
    tokio::spawn(async move {
        while let Ok((client, _)) = listener.accept().await {
            let (mut from_client, mut to_client) = client.into_split();
            let (mut from_server, mut to_server) = TcpStream::connect(("127.0.0.1", port))
                .await
                .unwrap()
                .into_split();
            tokio::spawn(async move { tokio::io::copy(&mut from_server, &mut to_client).await });
            let packets = packets.clone();
            tokio::spawn(async move {
                let mut buffer = vec![0; 1 << 16];
                while let Ok(count @ 1..) = from_client.read(&mut buffer).await {
                    let (resume, resumed) = oneshot::channel();
                    packets
                        .send((
                            String::from_utf8_lossy(&buffer[..count]).into_owned(),
                            resume,
                        ))
                        .ok();
                    resumed.await.ok();
                    to_server.write_all(&buffer[..count]).await.ok();
                }
            });
        }
    });
    (own_port, received)
}

#[tokio::test]
async fn a_table_that_is_locked_while_the_tables_are_listed_keeps_its_triggers() {
    let server = Server::new();
    let declared = shared("Enforce", "*");
    activate(&server.backend(&declared), 2).await;
    prove(&server.backend(&declared)).await;
    let (port, mut packets) = intercept(server.port).await;
    let backend = backend_at(
        format!("mysql://fencedlock:fencedlock@127.0.0.1:{port}?ssl-mode=DISABLED"),
        None,
        &declared,
    );

    // The lock lasts from the start of the installation until it lists the triggers.
    let (mut rename, mut has_renamed) = (None, false);
    let interfere = async {
        while let Some((packet, resume)) = packets.recv().await {
            if packet.contains("get_lock('fencedlock install") {
                rename = Some(Rename::begin(&server, "app.t").await);
            } else if packet.contains("information_schema.triggers")
                && let Some(rename) = rename.take()
            {
                rename.finish().await;
                has_renamed = true;
            }
            resume.send(()).ok();
        }
    };
    let request = ExamineRequest::default();
    let result = tokio::select! {
        result = backend.report(&request) => result,
        () = interfere => unreachable!(),
    };
    assert_eq!(
        (has_renamed, server.triggers().as_str()),
        (true, "3"),
        "{result:#?}"
    );
    assert_eq!(server.worker(1).await.code(INSERT).await, NOT_OWNER);
}

#[tokio::test]
async fn an_exclusive_lock_neither_voids_a_proof_nor_lets_a_removal_miss_a_trigger() {
    let server = Server::new();
    server.sql("create table app.other like app.t");
    let backend = server.enforcing();
    activate(&backend, 1).await;
    prove(&backend).await;

    let rename = Rename::begin(&server, "app.other").await;
    assert_eq!(
        backend.activate_now(&owner(2)).await,
        Ok(Activation::Activated)
    );
    rename.finish().await;

    let rename = Rename::begin(&server, "app.t").await;
    match backend.report(&ExamineRequest::default()).await {
        Ok(report) => assert!(!is_mariadb() && !report.voids_proof, "{report:#?}"),
        Err(error) => assert!(matches!(error, ExamineError::Inconclusive(_)), "{error}"),
    }
    let mut remove = fencedlock();
    remove
        .args(["guard", "remove", "db", "-n", "team", "--yes"])
        .env("FENCEDLOCK_DATABASE_URL", server.url("fencedlock"));
    assert!(!remove.output().unwrap().status.success());
    rename.finish().await;
    assert_eq!(
        [
            server.worker(2).await.code(INSERT).await,
            server.worker(1).await.code(INSERT).await
        ],
        [OK, NOT_OWNER]
    );
}
