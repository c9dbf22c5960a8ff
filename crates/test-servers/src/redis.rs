//! Fixtures: a dedicated Redis server and a boundary on it.

use std::{
    path::PathBuf,
    process::{Child, Command, Stdio},
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
    },
};

use fencedlock_client::lease::redis::Password;
use fencedlock_core::{
    api::{GuardMode, RedisBoundary},
    epoch::{Epoch, Holder},
};
use fencedlock_redis::{OPERATOR, Redis, RedisBoundaryRef, SharedState};
use fencedlock_store::{
    Activation, Change, ConnectionSource, Examination, ExamineError, ExamineRequest, Owner,
    proof::conclude,
};
use fencedlock_testkit::{TIMEOUT, eventually, eventually_blocking, reserve_port};
use k8s_openapi::jiff::Timestamp;
use redis::{RedisResult, Value, aio::MultiplexedConnection};
use serde_json::json;

use crate::backend::BackendExt;

static COUNT: AtomicU32 = AtomicU32::new(0);

/// A server with a folder of its own. `{dir}` in a setting is that folder.
pub struct Server {
    pub port: u16,
    pub dir: PathBuf,
    child: Child,
    arguments: Vec<String>,
}

/// The ACL set-up from docs/redis.md, in which only named users can access keys.
pub fn users() -> String {
    format!(
        "user default on nopass resetkeys -@all +ping +psync +replconf +@connection\n\
         user adm on >adm ~* &* +@all\n\
         user fencedlock on >op {OPERATOR}\n"
    )
}

impl Server {
    /// A server with an ACL file.
    pub fn new() -> Self {
        Self::start(&["aclfile {dir}/users.acl"])
    }

    pub fn start(settings: &[&str]) -> Self {
        let port = reserve_port();
        let dir = std::env::temp_dir().join(format!(
            "fencedlock-redis-{}-{}",
            std::process::id(),
            COUNT.fetch_add(1, Ordering::Relaxed)
        ));
        std::fs::create_dir_all(&dir).unwrap();
        std::fs::create_dir_all(dir.join("acl")).unwrap();
        for file in ["users.acl", "acl/users.acl"] {
            std::fs::write(dir.join(file), users()).unwrap();
        }
        let config = format!(
            "bind 127.0.0.1\nport {port}\ndir {{dir}}\nsave \"\"\nrepl-diskless-sync-delay 0\n\
             logfile {{dir}}/log\n{}\n",
            settings.join("\n")
        );
        std::fs::write(
            dir.join("redis.conf"),
            config.replace("{dir}", dir.to_str().unwrap()),
        )
        .unwrap();
        let arguments = vec!["{dir}/redis.conf".to_owned()];
        let child = Self::run(&dir, &arguments);
        let server = Self {
            port,
            dir,
            child,
            arguments,
        };
        server.wait_until_listening();
        server
    }

    /// Spawns a server or Sentinel process.
    fn run(dir: &std::path::Path, arguments: &[String]) -> Child {
        let arguments = arguments
            .iter()
            .map(|argument| argument.replace("{dir}", dir.to_str().unwrap()));
        let program = std::env::var("REDIS_SERVER").unwrap_or_else(|_| "redis-server".into());
        let mut command = Command::new("setpriv");
        command
            .args(["--pdeathsig", "KILL", &program])
            .args(arguments)
            .stdout(Stdio::null())
            .stderr(Stdio::null());
        command.spawn().unwrap()
    }

    fn wait_until_listening(&self) {
        eventually_blocking("Redis to listen", || {
            std::net::TcpStream::connect(("127.0.0.1", self.port)).map_err(|_| self.log())
        });
    }

    pub fn log(&self) -> String {
        std::fs::read_to_string(self.dir.join("log")).unwrap_or_default()
    }

    /// Starts a Sentinel that monitors a server as `ledger` and considers it down after 1.5 s.
    pub fn sentinel(primary: &Self) -> Self {
        let watched = format!("sentinel monitor ledger 127.0.0.1 {} 1", primary.port);
        let mut settings = vec![
            watched.as_str(),
            "sentinel down-after-milliseconds ledger 1500",
            "sentinel failover-timeout ledger 3000",
        ];
        settings.extend([
            "sentinel auth-user ledger adm",
            "sentinel auth-pass ledger adm",
        ]);
        let port = reserve_port();
        let dir = std::env::temp_dir().join(format!(
            "fencedlock-redis-{}-{}",
            std::process::id(),
            COUNT.fetch_add(1, Ordering::Relaxed)
        ));
        std::fs::create_dir_all(&dir).unwrap();
        let text = format!(
            "bind 127.0.0.1\nport {port}\ndir {}\nlogfile {}/log\n{}\n",
            dir.display(),
            dir.display(),
            settings.join("\n")
        );
        std::fs::write(dir.join("redis.conf"), text).unwrap();
        let arguments = vec!["{dir}/redis.conf".to_owned(), "--sentinel".to_owned()];
        let child = Self::run(&dir, &arguments);
        let server = Self {
            port,
            dir,
            child,
            arguments,
        };
        server.wait_until_listening();
        server
    }

    /// Compiles a module into `module.so` in the server's folder.
    pub fn build_module(&self) {
        let source = concat!(env!("CARGO_MANIFEST_DIR"), "/src/redis_module.c");
        let mut compiler = Command::new("cc");
        compiler
            .args(["-shared", "-fPIC", source, "-o"])
            .arg(self.dir.join("module.so"));
        assert!(compiler.status().unwrap().success());
    }

    pub fn kill(&mut self) {
        self.child.kill().unwrap();
        self.child.wait().unwrap();
    }

    /// Kills and restarts the server, simulating a crash.
    pub fn restart(&mut self) {
        self.kill();
        self.child = Self::run(&self.dir, &self.arguments);
        self.wait_until_listening();
    }

    /// Restarts with another command line, which later restarts keep.
    pub fn restart_with(&mut self, arguments: &[&str]) {
        self.arguments = arguments
            .iter()
            .map(|&argument| argument.to_owned())
            .collect();
        self.restart();
    }

    /// Starts a replica of this server.
    pub fn replica(&self, settings: &[&str]) -> Self {
        Self::start(
            &[
                settings,
                &[
                    &format!("replicaof 127.0.0.1 {}", self.port),
                    "masteruser adm",
                    "masterauth adm",
                ],
            ]
            .concat(),
        )
    }

    /// Restarts with a TLS port, which it returns. `cert.pem` and `key.pem` in its folder serve as CA, server
    /// and client certificate.
    pub fn enable_tls(&mut self) -> u16 {
        let output = Command::new("openssl")
            .args([
                "req",
                "-x509",
                "-newkey",
                "ec",
                "-pkeyopt",
                "ec_paramgen_curve:prime256v1",
                "-nodes",
                "-days",
                "2",
                "-subj",
                "/CN=test",
            ])
            .args([
                "-addext",
                "subjectAltName=IP:127.0.0.1",
                "-addext",
                "basicConstraints=critical,CA:FALSE",
            ])
            .args(["-keyout", "key.pem", "-out", "cert.pem"])
            .current_dir(&self.dir)
            .output()
            .unwrap();
        assert!(output.status.success(), "{output:?}");
        let port = reserve_port();
        let options = format!(
            "--tls-port {port} --tls-cert-file cert.pem --tls-key-file key.pem --tls-ca-cert-file cert.pem"
        );
        self.arguments.extend(options.split(' ').map(str::to_owned));
        self.restart();
        port
    }

    pub fn url(&self, user: &str, password: &str) -> String {
        format!("redis://{user}:{password}@127.0.0.1:{}", self.port)
    }

    pub async fn admin(&self) -> MultiplexedConnection {
        connect(&self.url("adm", "adm")).await.unwrap()
    }

    /// Runs a command as the administrator and returns the reply as text.
    pub async fn query(&self, command: &str) -> String {
        reply_to(&mut self.admin().await, command).await
    }

    /// The boundary `team/redis` of lock `team/ledger`, which guards `ledger:*`.
    pub fn boundary(&self, mode: GuardMode) -> Redis {
        self.named_boundary("redis", "ledger", mode)
    }

    pub fn named_boundary(&self, boundary: &str, lock: &str, mode: GuardMode) -> Redis {
        boundary_at(&self.url("fencedlock", "op"), None, (boundary, lock), mode)
    }

    /// The IDs of the connections of the operator's users, whose names begin with `fencedlock`.
    pub async fn operator_connections(&self) -> Vec<String> {
        let clients = self.query("CLIENT LIST").await;
        let own = clients
            .lines()
            .filter(|client| client.contains(" user=fencedlock"));
        own.map(|client| client.split(' ').next().unwrap().to_owned())
            .collect()
    }

    /// Waits until the operator has exactly `count` connections, and returns their IDs.
    pub async fn wait_for_connections(&self, count: usize) -> Vec<String> {
        eventually(
            &format!("{count} connections of the operator"),
            async || {
                let connections = self.operator_connections().await;
                if connections.len() == count {
                    Ok(connections)
                } else {
                    Err(connections)
                }
            },
        )
        .await
    }

    /// Logs in as an owner on a new connection, writes, and returns the reply.
    pub async fn write(&self, password: &Password, epoch: u64) -> String {
        match connect_as_owner(&self.url("x", "x"), password, epoch).await {
            Ok(mut connection) => reply_to(&mut connection, &format!("SET ledger:x {epoch}")).await,
            Err(error) => error
                .code()
                .map_or_else(|| error.to_string(), str::to_owned),
        }
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
        let _ = std::fs::remove_dir_all(&self.dir);
    }
}

pub fn boundary_at(url: &str, master: Option<&str>, names: (&str, &str), mode: GuardMode) -> Redis {
    boundary_with(
        url,
        json!({"sentinel": master.map(|master| json!({"master": master}))}),
        names,
        mode,
    )
}

/// A boundary in which `fields` replace those of the usual `spec.redis`.
pub fn boundary_with(
    url: &str,
    fields: serde_json::Value,
    names: (&str, &str),
    mode: GuardMode,
) -> Redis {
    boundary_in("team", url, fields, names, mode)
}

/// One of an operator's enforcing boundaries. It has a lock of the same name, and guards `{name}:*`.
pub fn fleet_boundary(shared: &Arc<SharedState>, url: &str, namespace: &str, name: &str) -> Redis {
    let fields = json!({"keys": [format!("{{{name}}}:*")]});
    boundary_in(namespace, url, fields, (name, name), GuardMode::Enforce).with_shared_state(shared)
}

fn boundary_in(
    namespace: &str,
    url: &str,
    fields: serde_json::Value,
    (boundary, lock): (&str, &str),
    mode: GuardMode,
) -> Redis {
    let mut spec = json!({"connection": {"secretKeyRef": {"name": "s", "key": "url"}}, "keys": ["ledger:*"],
        "exemptUsers": [{"user": "adm", "reason": "test"}]});
    spec.as_object_mut()
        .unwrap()
        .extend(fields.as_object().unwrap().clone());
    let spec: RedisBoundary = serde_json::from_value(spec).unwrap();
    let boundary_ref = RedisBoundaryRef {
        namespace: namespace.into(),
        boundary: boundary.into(),
        lock: lock.into(),
        known_for: TIMEOUT,
    };
    Redis::new(
        ConnectionSource::Given {
            url: url.into(),
            authorities: None,
        },
        boundary_ref,
        spec,
        mode,
    )
}

pub async fn connect(url: &str) -> RedisResult<MultiplexedConnection> {
    let config = redis::AsyncConnectionConfig::new()
        .set_connection_timeout(Some(TIMEOUT))
        .set_response_timeout(Some(TIMEOUT));
    redis::Client::open(url)?
        .get_multiplexed_async_connection_with_config(&config)
        .await
}

/// A connection of the owner of an epoch of `team/ledger`.
pub async fn connect_as_owner(
    url: &str,
    password: &Password,
    epoch: u64,
) -> RedisResult<MultiplexedConnection> {
    connect(
        &password
            .url(url, "team", "ledger", Epoch::new(epoch).unwrap())
            .unwrap(),
    )
    .await
}

/// The reply to a command, or the code of the error; `gone` when the connection ended.
pub async fn reply_to(connection: &mut MultiplexedConnection, command: &str) -> String {
    let mut words = command.split(' ');
    let mut request = redis::cmd(words.next().unwrap());
    for word in words {
        request.arg(word);
    }
    match request.query_async::<Value>(connection).await {
        Ok(Value::Okay) => "OK".into(),
        Ok(Value::Nil) => "nothing".into(),
        Ok(Value::BulkString(text)) => String::from_utf8(text).unwrap(),
        Ok(Value::SimpleString(text)) => text,
        Ok(Value::Int(number)) => number.to_string(),
        Ok(other) => format!("{other:?}"),
        Err(error) => error
            .code()
            .map_or_else(|| "gone".to_owned(), str::to_owned),
    }
}

/// Waits until the reply to `command` contains `expected`.
pub async fn wait_for_reply(server: &Server, command: &str, expected: &str) {
    eventually(
        &format!("{expected:?} in the reply to {command}"),
        async || {
            let reply = server.query(command).await;
            reply.contains(expected).then_some(()).ok_or(reply)
        },
    )
    .await;
}

/// A process's password; the same for the same name.
pub fn password(name: &str) -> Password {
    let mut bytes = [0; 32];
    bytes[..name.len()].copy_from_slice(name.as_bytes());
    Password::new(bytes)
}

pub fn as_owner(epoch: u64, name: &str) -> Owner {
    let holder = (!name.is_empty()).then(|| Holder::new(password(name).identity(name)).unwrap());
    Owner {
        epoch: Epoch::new(epoch).unwrap(),
        holder,
        pod_uid: None,
    }
}

/// Activates an epoch. An empty name means no holder.
pub async fn activate(boundary: &Redis, epoch: u64, name: &str) -> Activation {
    boundary.activate_now(&as_owner(epoch, name)).await.unwrap()
}

/// Tests a boundary whose lock has the given owner.
pub async fn examine(boundary: &Redis, epoch: u64, name: &str) -> Examination {
    report(boundary, epoch, name).await.unwrap()
}

/// The same proof as the operator receives it.
pub async fn report(boundary: &Redis, epoch: u64, name: &str) -> Result<Examination, ExamineError> {
    let request = ExamineRequest {
        is_known: true,
        is_activated: true,
        owner: Some(as_owner(epoch, name)),
        ..ExamineRequest::default()
    };
    boundary.report(&request).await
}

pub fn is_proven(examination: &Examination) -> bool {
    conclude(examination, None, Some(1), Timestamp::now())
        .1
        .is_some()
}

/// Follows a boundary until it is dropped.
pub struct Follower {
    changes: tokio::sync::mpsc::UnboundedReceiver<Change>,
    task: tokio::task::JoinHandle<()>,
}

impl Follower {
    /// Returns after the first poll.
    pub async fn start(boundary: &Redis) -> Self {
        let (sender, changes) = tokio::sync::mpsc::unbounded_channel();
        let task = tokio::spawn(
            boundary
                .follow_changes(Arc::new(move |change| {
                    sender.send(change).unwrap_or_default()
                }))
                .unwrap(),
        );
        let mut follower = Self { changes, task };
        follower.wait_for(Change::Guard).await;
        follower
    }

    /// Waits for a change, and returns those that were reported before it.
    pub async fn wait_for(&mut self, expected: Change) -> Vec<Change> {
        let mut earlier = Vec::new();
        loop {
            match tokio::time::timeout(TIMEOUT, self.changes.recv()).await {
                Ok(Some(change)) if change == expected => return earlier,
                Ok(Some(change)) => earlier.push(change),
                _ => panic!("{expected:?} was not reported, only {earlier:?}"),
            }
        }
    }
}

impl Drop for Follower {
    fn drop(&mut self) {
        self.task.abort();
    }
}
