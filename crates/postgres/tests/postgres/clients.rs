//! Fences unmodified clients (psql, pgbench, psycopg) through `PGOPTIONS`, and tests claims behind a
//! connection pooler.

use std::{
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    sync::Arc,
};

use fencedlock_core::{api::GuardMode, epoch::claim::pgoptions};
use fencedlock_postgres::{BoundaryRef, Postgres};
use fencedlock_store::{Activation, Backend, ConnectionSource};
use fencedlock_test_servers::postgres::{Db, activate, claim, connect, sqlstate, text};
use fencedlock_testkit::{eventually, repository, reserve_port};

fn run(command: &mut Command) -> (bool, String) {
    let output = command.output().unwrap();
    (
        output.status.success(),
        String::from_utf8_lossy(&output.stdout).into_owned()
            + &String::from_utf8_lossy(&output.stderr),
    )
}

/// Python with psycopg.
pub fn python() -> PathBuf {
    let python = repository().join(".cache/clients/python/bin/python");
    assert!(
        python.exists(),
        "{} is missing: run hack/setup/build-clients.sh (or `make test`, which does)",
        python.display()
    );
    python
}

#[tokio::test]
async fn unmodified_clients_are_fenced_by_pgoptions() {
    let db = Db::new().await;
    let boundary = db.fenced(7, "pod a\\b_1").await;
    let script = std::env::temp_dir().join(format!("{}-{}.sql", db.name, std::process::id()));
    std::fs::write(&script, "update t set v = v where id = 1;\n").unwrap();
    let python = python();
    let program = "import os, psycopg\nwith psycopg.connect(os.environ['URL']) as c: c.execute(\"update t \
        set v = 'psycopg' where id = 2\")";
    let url = db.url(&db.writer);
    let run_clients = |claim: Option<String>| {
        let mut psql = Command::new("psql");
        psql.args(["-XAtq", &url, "-c", "update t set v = v where id = 1"]);
        let mut pgbench = Command::new("pgbench");
        pgbench
            .args([
                "--no-vacuum",
                "--transactions=3",
                "--protocol=prepared",
                "--file",
            ])
            .arg(&script)
            .arg(&url);
        let mut psycopg = Command::new(&python);
        psycopg.args(["-c", program]).env("URL", &url);
        [psql, pgbench, psycopg].map(|mut command| {
            if let Some(claim) = &claim {
                command.env("PGOPTIONS", pgoptions("", claim));
            }
            run(&mut command)
        })
    };
    for (ok, output) in run_clients(Some(claim(7, "pod a\\b_1"))) {
        assert!(ok, "{output}");
    }
    assert_eq!(
        text(&db.admin, "select v from t where id = 2").await,
        "psycopg"
    );
    for (ok, output) in run_clients(None) {
        assert!(!ok && output.contains("carries no claim"), "{output}");
    }
    assert_eq!(activate(&boundary, 8, "b").await, Activation::Activated);
    for (ok, output) in run_clients(Some(claim(7, "pod a\\b_1"))) {
        assert!(!ok && output.contains("does not own the lock"), "{output}");
    }
    std::fs::remove_file(&script).unwrap();
}

pub struct Pooler {
    child: Child,
    dir: PathBuf,
    port: u16,
}

impl Pooler {
    /// PgBouncer in transaction mode, with one server connection for each role.
    fn start(db: &Db, ignored: &str) -> Self {
        Self::for_roles(db, &[&db.writer, &db.operator], 1, ignored)
    }

    /// PgBouncer in transaction mode, with `size` server connections for each role.
    pub fn for_roles(db: &Db, roles: &[&str], size: usize, ignored: &str) -> Self {
        let dir = std::env::temp_dir().join(format!(
            "fencedlock-pgbouncer-{}{ignored}-{}",
            db.name,
            std::process::id()
        ));
        std::fs::create_dir_all(&dir).unwrap();
        let port = reserve_port();
        let users = dir.join("users.txt");
        let logins: String = roles
            .iter()
            .map(|role| format!("\"{role}\" \"{role}\"\n"))
            .collect();
        std::fs::write(&users, logins).unwrap();
        let settings = format!(
            "[databases]\n{name} = host=127.0.0.1 port={server} dbname={name}\n[pgbouncer]\n\
             listen_addr = 127.0.0.1\nlisten_port = {port}\n\
             auth_type = plain\nauth_file = {users}\npool_mode = transaction\ndefault_pool_size = {size}\n\
             unix_socket_dir =\nlogfile = {log}\n\
             ignore_startup_parameters = {ignored}\n",
            name = db.name,
            server = db.port,
            users = users.display(),
            log = dir.join("log").display(),
        );
        std::fs::write(dir.join("pgbouncer.ini"), settings).unwrap();
        // Debian installs it outside an ordinary user's PATH.
        let pgbouncer = if Path::new("/usr/sbin/pgbouncer").exists() {
            "/usr/sbin/pgbouncer"
        } else {
            "pgbouncer"
        };
        let is_root = run(Command::new("id").arg("-u")).1.trim() == "0";
        let mut command = if is_root {
            assert!(
                Command::new("chown")
                    .args(["-R", "postgres"])
                    .arg(&dir)
                    .status()
                    .unwrap()
                    .success()
            );
            let mut command = Command::new("setpriv");
            command.args([
                "--pdeathsig",
                "KILL",
                "--reuid",
                "postgres",
                "--regid",
                "postgres",
                "--clear-groups",
                pgbouncer,
            ]);
            command
        } else {
            Command::new(pgbouncer)
        };
        let child = command
            .arg(dir.join("pgbouncer.ini"))
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        Self { child, dir, port }
    }

    fn url(&self, db: &Db, role: &str) -> String {
        db.url(role)
            .replace(&format!(":{}/", db.port), &format!(":{}/", self.port))
    }

    pub async fn client(&self, db: &Db, role: &str) -> tokio_postgres::Client {
        eventually("pgbouncer to listen", async || {
            std::net::TcpStream::connect(("127.0.0.1", self.port))
        })
        .await;
        connect(&self.url(db, role)).await
    }
}

impl Drop for Pooler {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
        let _ = std::fs::remove_dir_all(&self.dir);
    }
}

/// Behind a pooler in transaction mode, a transaction-local claim is safe. A session-level claim leaks to the
/// next client, so the documentation forbids it.
#[tokio::test]
async fn claims_must_be_transaction_local_behind_a_pooler() {
    let db = Db::new().await;
    let _boundary = db.fenced(7, "a").await;
    let pooler = Pooler::start(&db, "options");
    let first = pooler.client(&db, &db.writer).await;
    let second = pooler.client(&db, &db.writer).await;
    let in_transaction = |epoch| {
        format!(
            "begin; set local fencedlock.claim = '{}'; update t set v = v; commit",
            claim(epoch, "a")
        )
    };
    for _ in 0..3 {
        assert_eq!(sqlstate(&first, &in_transaction(7)).await, "ok");
        assert_eq!(
            sqlstate(&second, "update t set v = v").await,
            "FL001",
            "nothing is left on the connection"
        );
        assert_eq!(sqlstate(&second, &in_transaction(6)).await, "FL002");
        second.batch_execute("rollback").await.unwrap();
    }
    // The forbidden usage: a session-level claim.
    assert_eq!(
        sqlstate(
            &first,
            &format!("set fencedlock.claim = '{}'", claim(7, "a"))
        )
        .await,
        "ok"
    );
    assert_eq!(
        sqlstate(&second, "update t set v = v").await,
        "ok",
        "the next client inherits the claim"
    );
}

/// Given a pooler's URL, the operator reports the pooler, whether it rejects or ignores the operator's
/// settings, and leaves no state on the pooled connection.
#[tokio::test]
async fn a_pooler_is_reported_and_its_connections_stay_clean() {
    let db = Db::new().await;
    db.fenced(7, "a").await;
    for ignored in ["extra_float_digits", "options"] {
        let pooler = Pooler::start(&db, ignored);
        let application = pooler.client(&db, &db.operator).await;
        // PgBouncer itself forwards `application_name`.
        let session = "select concat(string_agg(name || '=' || setting, ' '), ' rows: ', (select count(*) \
                       from t)) from pg_settings where source = 'session' and name <> 'application_name'";
        let before = text(&application, session).await;
        let access = ConnectionSource::Given {
            url: pooler.url(&db, &db.operator),
            authorities: None,
        };
        let id = BoundaryRef {
            namespace: "team",
            boundary: "db",
            lock: "writer",
            uid: "uid",
            generation: 1,
        };
        let boundary = Postgres::new(
            access,
            id,
            serde_json::from_value(db.spec()).unwrap(),
            GuardMode::Enforce,
            Arc::default(),
        );
        let message = boundary.observe().await.unwrap_err().to_string();
        assert!(
            message.contains("PgBouncer") && message.contains("URL of the primary itself"),
            "{ignored}: {message}"
        );
        assert_eq!(text(&application, session).await, before, "{ignored}");
        assert_eq!(
            text(&application, "select count(*) from pg_prepared_statements").await,
            "0",
            "{ignored}"
        );
    }
}
