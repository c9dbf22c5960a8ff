//! Fixtures: a dedicated MySQL or MariaDB server with the table `app.t`, and boundaries on it.

use std::{
    fs,
    io::Write,
    path::Path,
    process::{Child, Command, Stdio},
    time::Duration,
};

use fencedlock_core::{
    api::WriteBoundary,
    epoch::{Epoch, Holder},
};
use fencedlock_mysql::MySql;
use fencedlock_store::{
    Activation, ConnectionSource, Examination, ExamineRequest, Owner, proof::conclude,
};
use fencedlock_testkit::{eventually, eventually_blocking, program, repository, reserve_port};
use k8s_openapi::jiff::Timestamp;
use serde_json::{Value, json};
use sqlx::{AssertSqlSafe, Connection, Executor, MySqlConnection, Row, mysql::MySqlDatabaseError};
use tempfile::TempDir;

use crate::{FindingsExt, backend::BackendExt};

pub const OK: u16 = 0;
/// The error of a Lease's claims until the fence is activated in the present incarnation.
pub const DEFERRED: u16 = 1205;
/// The error of MariaDB's snapshot isolation, for a locking read of a row that is newer than the snapshot.
pub const SNAPSHOT_CONFLICT: u16 = 1020;
pub const DEFINER_MISSING: u16 = 1449;
pub const NO_CLAIM: u16 = 30001;
pub const NOT_OWNER: u16 = 30002;
pub const STALE_TICKET: u16 = 30004;
/// The options of the manual's dump.
pub const COMPLETE: [&str; 5] = [
    "--single-transaction",
    "--routines",
    "--databases",
    "app",
    "fencedlock",
];
pub const POLL_PERIOD: Duration = Duration::from_millis(500);
pub const INSERT: &str = "insert into app.t (v) values ('x')";
pub const ISOLATION_LEVELS: [&str; 4] = [
    "read uncommitted",
    "read committed",
    "repeatable read",
    "serializable",
];

pub fn is_mariadb() -> bool {
    std::env::var_os("MYSQL_SERVER").is_none()
}

/// Runs a command, and returns its output.
pub fn output(command: &mut Command, input: impl AsRef<[u8]>) -> String {
    let mut child = command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    child
        .stdin
        .take()
        .unwrap()
        .write_all(input.as_ref())
        .unwrap();
    let output = child.wait_with_output().unwrap();
    assert!(
        output.status.success(),
        "{command:?}: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    String::from_utf8(output.stdout).unwrap()
}

fn copy_dir(from: &Path, to: &Path) {
    output(Command::new("cp").arg("-a").args([from, to]), "");
}

/// A server with a binary log and the users `admin`, `fencedlock`, `worker` and `web`, whose passwords are
/// their names.
pub struct Server {
    pub port: u16,
    pub dir: TempDir,
    child: Child,
    options: Vec<String>,
}

impl Server {
    /// Starts a server, and gives the operator the privileges that `guard print` lists for all of `app`.
    pub fn new() -> Self {
        Self::with_options(&[])
    }

    pub fn with_options(options: &[&str]) -> Self {
        let server = Self::start(options);
        let users = ["admin", "fencedlock", "worker", "web"]
            .map(|user| format!("{user} identified by '{user}'"));
        server.sql(&format!(
            "create user {}; grant all on *.* to admin with grant option; create schema app; create table app.t \
             (id int auto_increment primary key, v varchar(99) not null); insert into app.t values (1, 'first'); \
             grant select, insert, update, delete on app.* to worker, web",
            users.join(", ")
        ));
        let all = boundary(
            "Observe",
            json!({"tables": null, "sharedTables": [{"schema": "app", "name": "*"}]}),
        );
        server.grant(&all, &["--database-epochs"]);
        server.sql("drop schema fencedlock");
        server
    }

    /// Starts a server without users or tables.
    pub fn start(options: &[&str]) -> Self {
        let (port, dir) = (
            reserve_port(),
            TempDir::with_prefix("fencedlock-mysql-").unwrap(),
        );
        let options: Vec<_> = options.iter().map(|&option| option.to_owned()).collect();
        let mut server = Self {
            child: Self::spawn(dir.path(), port, &options),
            port,
            dir,
            options,
        };
        server.wait_until_ready();
        server
    }

    fn spawn(dir: &Path, port: u16, options: &[String]) -> Child {
        let launcher = repository().join("hack/servers/mysql/start.sh");
        let mut command = Command::new("setpriv");
        command
            .args(["--pdeathsig", "KILL"])
            .arg(launcher)
            .arg(dir)
            .arg(port.to_string());
        // MariaDB's default format locks what a trigger reads, which would hide a missing lock.
        command.args(["--log-bin=binlog", "--binlog-format=ROW", "--sync-binlog=1"]);
        command
            .args(["--log-bin-trust-function-creators=1", "--secure-file-priv="])
            .args(options);
        command.spawn().unwrap()
    }

    fn wait_until_ready(&mut self) {
        eventually_blocking("the server to start", || {
            let log = fs::read_to_string(self.dir.path().join("log.err")).unwrap_or_default();
            assert!(self.child.try_wait().unwrap().is_none(), "{log}");
            self.client()
                .args(["-e", "do 0"])
                .output()
                .unwrap()
                .status
                .success()
        });
    }

    /// Kills the server, and starts it with additional options.
    pub fn restart(&mut self, options: &[&str]) {
        self.restart_after(options, |_| {});
    }

    /// Restarts the server, and returns a copy of its data directory from when it was down.
    pub fn cold_copy(&mut self) -> TempDir {
        let copy = TempDir::with_prefix("fencedlock-mysql-").unwrap();
        self.restart_after(&[], |data| copy_dir(data, &copy.path().join("data")));
        copy
    }

    /// Restarts the server with the data of a [`Self::cold_copy`].
    pub fn restart_from(&mut self, copy: &TempDir) {
        self.restart_after(&[], |data| {
            fs::remove_dir_all(data).unwrap();
            copy_dir(&copy.path().join("data"), data);
        });
    }

    /// Waits until the clock shows another second, which is the resolution of start and creation times.
    pub fn await_next_second(&self) {
        let second = Timestamp::now().as_second();
        eventually_blocking("the next second", || Timestamp::now().as_second() > second);
    }

    /// Dumps with `mariadb-dump`, or with the `mysqldump` that `MYSQL_DUMP` names.
    pub fn dump(&self, arguments: &[&str]) -> Vec<u8> {
        let mysqldump = std::env::var_os("MYSQL_DUMP");
        let mut command = Command::new(mysqldump.clone().unwrap_or_else(|| "mariadb-dump".into()));
        command
            .args(["--no-defaults", "--user=root", "--socket"])
            .arg(self.dir.path().join("socket"));
        command.args(mysqldump.map(|_| "--set-gtid-purged=OFF"));

        let output = command.args(arguments).output().unwrap();
        assert!(
            output.status.success(),
            "{command:?}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
        output.stdout
    }

    fn restart_after(&mut self, options: &[&str], change_data: impl FnOnce(&Path)) {
        self.child.kill().unwrap();
        self.child.wait().unwrap();
        change_data(&self.dir.path().join("data"));

        self.await_next_second();
        self.options
            .extend(options.iter().map(|&option| option.to_owned()));
        self.child = Self::spawn(self.dir.path(), self.port, &self.options);
        self.wait_until_ready();
    }

    /// The command-line client, logged in as root.
    pub fn client(&self) -> Command {
        let mut command = Command::new("mariadb");
        command.args([
            "--no-defaults",
            "--user=root",
            "--skip-column-names",
            "--default-character-set=utf8mb4",
        ]);
        command.arg("--socket").arg(self.dir.path().join("socket"));
        command
    }

    /// Runs a script as root with the command-line client.
    pub fn sql(&self, script: &str) -> String {
        output(&mut self.client(), script).trim().to_owned()
    }

    pub fn has_snapshot_isolation(&self) -> bool {
        self.sql("show global variables like 'innodb_snapshot_isolation'")
            .ends_with("ON")
    }

    /// The error of a write whose snapshot is older than the fence: the guard's, unless the server refuses it first.
    pub fn old_snapshot_error(&self, of_guard: u16) -> u16 {
        if self.has_snapshot_isolation() {
            SNAPSHOT_CONFLICT
        } else {
            of_guard
        }
    }

    /// Runs a script as root, and returns the client's error.
    pub fn sql_error(&self, script: &str) -> String {
        let file = self.dir.path().join("script.sql");
        fs::write(&file, script).unwrap();
        let output = self
            .client()
            .stdin(fs::File::open(file).unwrap())
            .output()
            .unwrap();
        assert!(!output.status.success(), "the script succeeded");
        String::from_utf8(output.stderr).unwrap()
    }

    /// Makes this server a replica of another, from that server's present position.
    pub fn follow(&self, primary: &Self) {
        let (source, change, status) = if is_mariadb() {
            (
                "master",
                "change master to master_use_gtid = no,",
                "show master status",
            )
        } else {
            (
                "source",
                "change replication source to source_ssl = 1,",
                "show binary log status",
            )
        };
        let position = primary.sql(status);
        let position: Vec<_> = position.split('\t').collect();
        self.sql(&format!(
        "{change} {source}_host = '127.0.0.1', {source}_port = {}, {source}_user = 'admin', {source}_password = \
         'admin', {source}_log_file = '{}', {source}_log_pos = {}; start replica",
        primary.port, position[0], position[1]
    ));
    }

    /// Loads a dump, which need not be text.
    pub fn load(&self, dump: &[u8]) {
        output(&mut self.client(), dump);
    }

    /// Runs a script as another user than root.
    pub fn sql_as(&self, user: &str, script: &str) -> String {
        let login = [format!("--user={user}"), format!("--password={user}")];
        output(self.client().args(login), script).trim().to_owned()
    }

    /// Applies only the grants of a boundary's set-up script.
    pub fn grant(&self, boundary: &Value, flags: &[&str]) {
        let script = print(boundary, flags);
        self.sql(
            script
                .split_once("-- The operator does the rest")
                .unwrap()
                .0,
        );
    }

    pub fn url(&self, user: &str) -> String {
        format!("mysql://{user}:{user}@127.0.0.1:{}", self.port)
    }

    pub async fn session(&self, user: &str) -> Session {
        Session(MySqlConnection::connect(&self.url(user)).await.unwrap())
    }

    pub async fn claiming(&self, user: &str, claim: &str) -> Session {
        let mut session = self.session(user).await;
        session.claim(claim).await;
        session
    }

    /// A session of `worker` with the claim of [`owner`].
    pub async fn worker(&self, epoch: u64) -> Session {
        self.claiming("worker", &claim(epoch)).await
    }

    pub fn backend(&self, boundary: &Value) -> MySql {
        backend_at(self.url("fencedlock"), None, boundary)
    }

    /// The backend of `team/db` for `app.t`, in mode Enforce.
    pub fn enforcing(&self) -> MySql {
        self.backend(&boundary("Enforce", json!({})))
    }

    /// The backend of `team/db` with checked transactions and no table.
    pub fn checking(&self, mode: &str) -> MySql {
        self.backend(&checked(mode))
            .with_database_epochs(Some(true))
    }

    /// Runs `fencedlock guard … --yes` against a URL. Returns its output, or else its error.
    pub fn guard_command(url: &str, arguments: &[&str]) -> Result<String, String> {
        let mut command = fencedlock();
        command
            .arg("guard")
            .args(arguments)
            .arg("--yes")
            .env("FENCEDLOCK_DATABASE_URL", url);
        let output = command.output().unwrap();
        let text = |bytes| String::from_utf8(bytes).unwrap();
        if output.status.success() {
            Ok(text(output.stdout))
        } else {
            Err(text(output.stderr))
        }
    }

    /// Asserts that the owner of epoch 2 can write, that only mode Enforce refuses its predecessor, and that an
    /// proof finds nothing wrong.
    pub async fn assert_guarded(&self, backend: &MySql, mode: &str) {
        let refusal = if mode == "Enforce" { NOT_OWNER } else { OK };
        assert_eq!(
            [
                self.worker(2).await.code(INSERT).await,
                self.worker(1).await.code(INSERT).await
            ],
            [OK, refusal]
        );
        let report = backend.report(&known()).await.unwrap();
        let examination = &report;
        assert!(
            examination.guard_altered().is_none() && examination.unfinished().is_none(),
            "{report:#?}"
        );
        assert!(
            examination.bypasses().is_empty() && is_proven(&report) == (mode == "Enforce"),
            "{report:#?}"
        );
        assert!(
            mode == "Enforce"
                || report
                    .observed_writers
                    .iter()
                    .any(|writer| writer.role == "worker")
        );
    }

    /// The number of the guards' triggers in schema `app`.
    pub fn triggers(&self) -> String {
        self.sql("select count(*) from information_schema.triggers where trigger_schema = 'app' and trigger_name like 'fencedlock%'")
    }

    /// Drops the only trigger of a table for an event.
    pub fn drop_trigger(&self, table: &str, event: &str) {
        let name = self.sql(&format!(
            "select trigger_name from information_schema.triggers where event_object_table = '{table}' and \
             event_manipulation = '{event}'"
        ));
        self.sql(&format!("drop trigger app.{name}"));
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.child.kill().ok();
        self.child.wait().ok();
    }
}

pub struct Session(MySqlConnection);

impl Session {
    /// The first value of the result, or the number of the error. A lost connection is 2013.
    pub async fn try_text(&mut self, sql: &str) -> Result<String, u16> {
        match self.0.fetch_all(AssertSqlSafe(sql.to_owned())).await {
            Ok(rows) => Ok(rows
                .first()
                .map(|row| row.get_unchecked(0))
                .unwrap_or_default()),
            Err(error) => Err(error
                .as_database_error()
                .map_or(2013, |e| e.downcast_ref::<MySqlDatabaseError>().number())),
        }
    }

    pub async fn text(&mut self, sql: &str) -> String {
        self.try_text(sql)
            .await
            .unwrap_or_else(|number| panic!("{sql}: error {number}"))
    }

    /// The number of the error, or [`OK`].
    pub async fn code(&mut self, sql: &str) -> u16 {
        self.try_text(sql).await.err().unwrap_or(OK)
    }

    /// The SQLSTATE and message of the error, if there is one.
    pub async fn refusal(&mut self, sql: &str) -> Option<String> {
        let error = self.0.execute(AssertSqlSafe(sql.to_owned())).await.err()?;
        let error = error.as_database_error().unwrap();
        Some(format!("{} {}", error.code().unwrap(), error.message()))
    }

    /// Takes a key of a lock, and returns its claim.
    pub async fn take(&mut self, lock: &str, key: &str) -> String {
        let ticket = self
            .text(&format!("call fencedlock.ticket('{lock}')"))
            .await;
        self.text(&format!(
            "call fencedlock.take_key('{lock}', {ticket}, '{key}')"
        ))
        .await
    }

    /// Takes a key of `team/a` as a library that checks transactions does.
    pub async fn take_checked(&mut self, key: &str) -> Result<String, u16> {
        let ticket = self.try_text("call fencedlock.ticket('team/a')").await?;
        self.try_text(&format!(
            "call fencedlock.take_checked('team/a', {ticket}, '{key}')"
        ))
        .await
    }

    /// The answer to a hold of `team/a` whose lock waits, and which has no ticket.
    pub async fn begin_waiting_hold(&mut self, key: &str) -> String {
        self.text(&format!(
            "call fencedlock.begin_hold('team/a', '{key}', null, true, null)"
        ))
        .await
    }

    /// Begins a hold of a free key of `team/a`, and returns its claim.
    pub async fn hold(&mut self, key: &str) -> String {
        let answer = self.begin_waiting_hold(key).await;
        assert!(answer.starts_with("taken "), "{answer}");
        answer.rsplit(' ').next().unwrap().to_owned()
    }

    /// The answer to the end of a hold of `team/a`.
    pub async fn end_hold(&mut self, claims: &str, has_succeeded: bool) -> String {
        self.text(&format!(
            "call fencedlock.end_hold('team/a', '{claims}', {has_succeeded})"
        ))
        .await
    }

    /// Begins a checked transaction, and returns the number of the error or [`OK`]. A refused one is rolled back.
    pub async fn begin_checked(&mut self, claims: &str) -> u16 {
        let code = self
            .code(&format!("start transaction; {}", enter(claims)))
            .await;
        if code != OK {
            self.text("rollback").await;
        }
        code
    }

    /// Commits [`INSERT`] in a checked transaction.
    pub async fn write_checked(&mut self, claims: &str) -> u16 {
        match self.begin_checked(claims).await {
            OK => self.code(&format!("{INSERT}; commit")).await,
            refusal => refusal,
        }
    }

    pub async fn claim(&mut self, claim: &str) {
        self.text(&format!(
            "set @fencedlock_claim = '{}'",
            claim.replace('\\', "\\\\").replace('\'', "''")
        ))
        .await;
    }

    /// Sets a claim, and states that the session has no older snapshot.
    pub async fn claim_fresh(&mut self, claim: &str) {
        self.claim(claim).await;
        self.text("set @fencedlock_fresh_claim = @fencedlock_claim")
            .await;
    }
}

/// The WriteBoundary `team/db` of lock `team/a`, with changes to `spec.mysql`. `null` removes a field.
pub fn boundary(mode: &str, changes: Value) -> Value {
    let mut mysql = json!({
        "connection": {"secretKeyRef": {"name": "mysql", "key": "url"}},
        "tables": [{"schema": "app", "name": "t"}],
        "writerUsers": ["worker"],
        "exemptUsers": [{"user": "admin", "reason": "break-glass"}],
        "patience": "1s",
    });
    let fields = mysql.as_object_mut().unwrap();
    fields.extend(changes.as_object().unwrap().clone());
    fields.retain(|_, value| !value.is_null());
    json!({
        "apiVersion": "fencedlock.dev/v1alpha1",
        "kind": "WriteBoundary",
        "metadata": {"name": "db", "namespace": "team", "uid": "u", "generation": 1},
        "spec": {"lockRef": {"name": "a"}, "type": "MySQL", "mode": mode, "mysql": mysql},
    })
}

/// A boundary whose table `name` is shared with `web`.
pub fn shared(mode: &str, name: &str) -> Value {
    boundary(
        mode,
        json!({"tables": null, "sharedTables": [{"schema": "app", "name": name}], "sharedWith": ["web"]}),
    )
}

/// A boundary with checked transactions and no table.
pub fn checked(mode: &str) -> Value {
    boundary(mode, json!({"tables": null, "transactions": {}}))
}

/// The statement that checks a transaction.
pub fn enter(claims: &str) -> String {
    format!("call fencedlock.enter('{claims}')")
}

/// The backend of a boundary. It accepts `SnapshotConflicts`, which mode Observe needs by default since MariaDB 11.6.2.
pub fn backend_at(url: String, authorities: Option<Vec<u8>>, boundary: &Value) -> MySql {
    let mut boundary: WriteBoundary = serde_json::from_value(boundary.clone()).unwrap();
    boundary
        .spec
        .accept_side_effects
        .push("SnapshotConflicts".to_owned());
    MySql::new(ConnectionSource::Given { url, authorities }, &boundary).unwrap()
}

pub fn fencedlock() -> Command {
    Command::new(program())
}

/// The output of `fencedlock guard print`.
pub fn print(boundary: &Value, flags: &[&str]) -> String {
    output(
        fencedlock()
            .args(["guard", "print", "-", "--operator-role", "fencedlock"])
            .args(flags),
        boundary.to_string(),
    )
}

/// The owner of an epoch. Its name needs quoting.
pub fn owner(epoch: u64) -> Owner {
    Owner {
        holder: Holder::new(format!("pod-{epoch} 'é\\")).ok(),
        ..Owner::nobody(Epoch::new(epoch).unwrap())
    }
}

pub fn claim(epoch: u64) -> String {
    format!("team/a={epoch}@{}", owner(epoch).holder())
}

/// Repeats an activation while it is blocked, as the operator does.
pub async fn activate(backend: &MySql, epoch: u64) -> Activation {
    eventually("the activation", async || {
        match backend.activate_now(&owner(epoch)).await.unwrap() {
            Activation::Blocked(by) => Err(by),
            outcome => Ok(outcome),
        }
    })
    .await
}

/// The request for a boundary that has been proven before.
pub fn known() -> ExamineRequest {
    ExamineRequest {
        is_known: true,
        is_activated: true,
        ..Default::default()
    }
}

pub async fn examine(backend: &MySql) -> Examination {
    let report = backend.report(&ExamineRequest::default()).await.unwrap();
    assert!(
        !report
            .notes()
            .iter()
            .any(|note| note.contains("not deleted")),
        "{report:#?}"
    );
    report
}

pub fn is_proven(report: &Examination) -> bool {
    conclude(report, None, Some(1), Timestamp::now())
        .1
        .is_some()
}

/// Tests a boundary, and asserts that it is proven.
pub async fn prove(backend: &MySql) -> Examination {
    let report = examine(backend).await;
    assert!(is_proven(&report), "{report:#?}");
    report
}

pub fn limits(report: &Examination) -> Vec<String> {
    report
        .limits()
        .iter()
        .map(|limit| limit.limit_name().unwrap().to_string())
        .collect()
}

/// The statement that makes each group of commits wait, as on a slow disk or with a distant replica.
pub fn slow_commits(microseconds: u32) -> String {
    if is_mariadb() {
        format!(
            "set global binlog_commit_wait_count = 1000, global binlog_commit_wait_usec = {microseconds}"
        )
    } else {
        format!("set global binlog_group_commit_sync_delay = {microseconds}")
    }
}
