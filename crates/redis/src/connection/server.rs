//! Server discovery, connections and command execution.

use std::{collections::HashMap, time::Duration};

use fencedlock_core::util::digest;
use fencedlock_rules::SetupFault;
use fencedlock_store::{Connector, resolve::ChannelBinding};
use redis::{
    AsyncConnectionConfig, Client, Cmd, ConnectionAddr, ConnectionInfo, FromRedisValue, Pipeline,
    RedisResult, Value, aio::MultiplexedConnection,
};

use super::{
    cluster::{Address, locate_slot},
    error::{DriverError, DriverFault, RedisFailure, TIMEOUT},
    info::{Features, Info},
    settings,
};
use crate::template::SENTINEL_OPERATOR;

/// The timeout for nodes that are contacted only to lock out former owners. It is short because the new owner
/// waits.
const OTHERS_TIMEOUT: Duration = Duration::from_secs(1);

/// A command and its arguments.
pub(crate) type CommandArgs = Vec<String>;

/// Builds a command from its name and arguments.
pub(crate) fn args<const N: usize>(args: [&str; N]) -> CommandArgs {
    args.map(str::to_owned).into()
}

/// The result of one command in a pipeline.
pub(crate) type Reply = Result<Value, DriverError>;

/// Converts a reply. A missing one counts as nil.
pub(crate) fn parse_reply<T: FromRedisValue>(reply: Option<Reply>) -> Result<T, RedisFailure> {
    redis::from_redis_value(reply.unwrap_or(Ok(Value::Nil))?).map_err(|_| {
        RedisFailure::setup(
            SetupFault::ConnectionInvalid,
            "the server's reply cannot be parsed".to_owned(),
        )
    })
}

/// A server's address and credentials.
#[derive(Clone)]
pub struct RedisServer {
    info: ConnectionInfo,
    certificates_digest: String,
    /// The other nodes that have or may receive the data, according to Sentinel or the cluster. Includes
    /// unreachable nodes.
    others: Vec<Address>,
    field: &'static str,
}

/// A dedicated connection.
pub(crate) struct RedisSession {
    connection: MultiplexedConnection,
}

/// A server's identity and topology, from `INFO`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Topology {
    /// An ID that is unique to the server and changes at each start.
    pub(crate) identity: String,
    /// The run ID: the part of the identity that changes at each start.
    pub(crate) run_id: String,
    /// The addresses of the connected replicas.
    pub(crate) replicas: Vec<Address>,
    pub(crate) is_in_cluster: bool,
    pub(crate) features: Features,
}

impl RedisServer {
    /// Finds the primary, through Sentinel if configured.
    pub async fn find(access: &Connector, master: Option<&str>) -> Result<Self, RedisFailure> {
        let resolved = access.resolve(ChannelBinding::Unsupported).await?;
        let field = resolved.field;
        let certificates_digest = settings::certificates_digest(&resolved);
        let info = settings::connection_info(resolved)?;
        let server = Self {
            info,
            certificates_digest,
            others: Vec::new(),
            field,
        };

        match master {
            None => Ok(server),
            Some(master) => server.resolve_by_sentinel(master).await,
        }
    }

    async fn resolve_by_sentinel(self, master: &str) -> Result<Self, RedisFailure> {
        let with_hint = |error| self.sentinel_error(error);

        let [address, primary, replicas] = ["get-master-addr-by-name", "master", "replicas"]
            .map(|query| args(["SENTINEL", query, master]));

        // A Sentinel has its own users. One that requires no login would reject the operator's.
        let mut session = self.log_in(None, TIMEOUT).await.map_err(with_hint)?;
        if session
            .try_query::<Value>(&primary)
            .await
            .is_err_and(|error| error.cause.is_access_denied())
        {
            session = self
                .connect(self.info.redis_settings().clone(), TIMEOUT)
                .await
                .map_err(with_hint)?;
        }

        let address: Option<Address> = session.try_query(&address).await.map_err(with_hint)?;
        let address = address.ok_or_else(|| {
            RedisFailure::refused(format!(
                "the Sentinel does not know spec.redis.sentinel.master {master:?}"
            ))
        })?;

        // During a failover, `address` is already the new primary, while these replies describe the old
        // topology.
        let primary: HashMap<String, String> =
            session.try_query(&primary).await.map_err(with_hint)?;
        let replicas: Vec<HashMap<String, String>> =
            session.try_query(&replicas).await.map_err(with_hint)?;

        let all = replicas
            .iter()
            .chain([&primary])
            .filter_map(|node| Some((node.get("ip")?.clone(), node.get("port")?.parse().ok()?)));
        let others = all.filter(|node| *node != address).collect();

        Ok(Self {
            others,
            ..self.with_address(&address)
        })
    }

    /// Converts an error of a Sentinel, and adds the remedy if it has refused the operator.
    fn sentinel_error(&self, error: DriverError) -> RedisFailure {
        match error.cause {
            cause if cause.is_access_denied() => RedisFailure::setup(
                SetupFault::LoginFailed,
                format!(
                    "{}: the Sentinel at {} refuses the operator ({error}). Create the URL's user on every \
                 Sentinel, with the same password and {SENTINEL_OPERATOR}",
                    self.field,
                    self.info.addr()
                ),
            ),
            _ => self.connection_error(error),
        }
    }

    /// Finds the cluster node that serves a key, along with the addresses of the other nodes.
    pub(crate) async fn node_for_key(
        &self,
        session: &mut RedisSession,
        key: &str,
    ) -> Result<Self, RedisFailure> {
        let slot: u16 = session.query(&args(["CLUSTER", "KEYSLOT", key])).await?;
        let (primary, others) = self.locate_slot(session, slot).await?;
        let primary = primary.ok_or_else(|| {
            RedisFailure::refused(format!(
                "the server at {} reports no Redis Cluster node for slot {slot} (key {key:?}): run \
                 redis-cli --cluster check",
                self.info.addr()
            ))
        })?;

        Ok(Self {
            others,
            ..self.with_address(&primary)
        })
    }

    /// The addresses of all nodes of the cluster.
    pub(crate) async fn cluster_nodes(
        &self,
        session: &mut RedisSession,
    ) -> Result<Vec<Address>, RedisFailure> {
        let (primary, others) = self.locate_slot(session, 0).await?;
        Ok(primary.into_iter().chain(others).collect())
    }

    async fn locate_slot(
        &self,
        session: &mut RedisSession,
        slot: u16,
    ) -> Result<(Option<Address>, Vec<Address>), RedisFailure> {
        let nodes: String = session.query(&args(["CLUSTER", "NODES"])).await?;
        Ok(locate_slot(&nodes, slot, &self.address().0, self.has_tls()))
    }

    fn has_tls(&self) -> bool {
        matches!(self.info.addr(), ConnectionAddr::TcpTls { .. })
    }

    /// A digest of the address, the login and the transport, whichever Secret they come from.
    pub(crate) fn connection_digest(&self) -> String {
        let login = self.info.redis_settings();
        let transport = format!("{:?}", (self.address(), self.has_tls(), login.protocol()));
        let [user, password] = [login.username(), login.password()].map(Option::unwrap_or_default);
        digest::hash([&transport, user, password, &self.certificates_digest])
    }

    /// The user that logs in.
    pub(crate) fn user(&self) -> &str {
        self.info.redis_settings().username().unwrap_or("default")
    }

    /// The server's host and port.
    pub fn address(&self) -> Address {
        match self.info.addr() {
            ConnectionAddr::TcpTls { host, port, .. } | ConnectionAddr::Tcp(host, port) => {
                (host.clone(), *port)
            }
            _ => Address::default(),
        }
    }

    /// The other nodes known to Sentinel or the cluster, including unreachable ones.
    pub(crate) fn known_nodes(&self) -> impl Iterator<Item = Address> {
        self.others.iter().cloned()
    }

    /// The same credentials and TLS settings for another address.
    fn with_address(&self, (host, port): &Address) -> Self {
        let addr = match self.info.addr() {
            ConnectionAddr::TcpTls {
                insecure,
                tls_params,
                ..
            } => ConnectionAddr::TcpTls {
                host: host.clone(),
                port: *port,
                insecure: *insecure,
                tls_params: tls_params.clone(),
            },
            _ => ConnectionAddr::Tcp(host.clone(), *port),
        };

        Self {
            info: self.info.clone().set_addr(addr),
            others: Vec::new(),
            ..self.clone()
        }
    }

    /// Connects as the operator.
    pub(crate) async fn session(&self) -> Result<RedisSession, RedisFailure> {
        let login = self.info.redis_settings().clone();
        self.connect(login, TIMEOUT)
            .await
            .map_err(|error| self.connection_error(error))
    }

    /// Connects with the given credentials, or without any as the user `default`.
    pub(crate) async fn log_in(
        &self,
        credentials: Option<(&str, &str)>,
        timeout: Duration,
    ) -> Result<RedisSession, DriverError> {
        let anonymous = redis::RedisConnectionInfo::default().set_skip_set_lib_name();
        let login = match credentials {
            Some((user, password)) => anonymous.set_username(user).set_password(password),
            None => anonymous,
        };
        self.connect(login, timeout).await
    }

    async fn connect(
        &self,
        login: redis::RedisConnectionInfo,
        timeout: Duration,
    ) -> Result<RedisSession, DriverError> {
        let client = Client::open(self.info.clone().set_redis_settings(login))?;
        let config = AsyncConnectionConfig::new()
            .set_connection_timeout(Some(timeout))
            .set_response_timeout(Some(timeout));
        Ok(RedisSession {
            connection: client
                .get_multiplexed_async_connection_with_config(&config)
                .await?,
        })
    }

    fn connection_error(&self, source: DriverError) -> RedisFailure {
        RedisFailure::Connect {
            field: self.field,
            address: self.info.addr().to_string(),
            source,
        }
    }

    /// Connects to each of the other nodes that have or may receive the data.
    pub(crate) async fn connect_to_others(
        &self,
        addresses: &[Address],
    ) -> Vec<(String, Result<RedisSession, RedisFailure>)> {
        let addresses: std::collections::BTreeSet<_> = addresses.iter().collect();
        let connections = addresses.into_iter().map(async |address| match address {
            (id, 0) => (
                format!("node {id}"),
                Err(RedisFailure::unreachable(
                    "the cluster does not know its address".to_owned(),
                )),
            ),
            (host, port) => (
                format!("{host}:{port}"),
                self.with_address(address).short_timeout_session().await,
            ),
        });
        futures::future::join_all(connections).await
    }

    /// Connects as the operator to a server that has none of the guarded keys.
    pub(crate) async fn short_timeout_session(&self) -> Result<RedisSession, RedisFailure> {
        let login = self.info.redis_settings().clone();
        self.connect(login, OTHERS_TIMEOUT)
            .await
            .map_err(RedisFailure::from)
    }
}

impl RedisSession {
    /// Runs one command.
    pub(crate) async fn query<T: FromRedisValue>(
        &mut self,
        command: &[String],
    ) -> Result<T, RedisFailure> {
        Ok(self.try_query(command).await?)
    }

    /// Runs one command, for a caller that handles some causes of failure itself.
    pub(crate) async fn try_query<T: FromRedisValue>(
        &mut self,
        command: &[String],
    ) -> Result<T, DriverError> {
        Ok(build_command(command)
            .query_async(&mut self.connection)
            .await?)
    }

    /// Pipelines commands and returns a separate result for each.
    pub(crate) async fn pipeline(
        &mut self,
        commands: &[CommandArgs],
    ) -> Result<Vec<Reply>, DriverError> {
        let replies: Vec<RedisResult<Value>> = build_pipeline(commands)
            .ignore_errors()
            .query_async(&mut self.connection)
            .await?;
        Ok(replies
            .into_iter()
            .map(|reply| reply.map_err(DriverError::from))
            .collect())
    }

    /// Runs commands in a transaction. Returns `false` if it aborted because a watched key changed.
    pub(crate) async fn transaction(
        &mut self,
        commands: &[CommandArgs],
    ) -> Result<bool, DriverError> {
        let done: Option<Vec<Value>> = build_pipeline(commands)
            .atomic()
            .query_async(&mut self.connection)
            .await?;
        Ok(done.is_some())
    }

    /// Blocks on `idle_key`, a key that is never written, for less than [`TIMEOUT`]. Returns whether the
    /// connection is still open and the server still has its role.
    pub(crate) async fn wait_while_primary(&mut self, idle_key: &str, duration: Duration) -> bool {
        // The wait ends early if the server becomes a replica or the slot migrates.
        let wait = args(["BLPOP", idle_key, &duration.as_secs_f64().to_string()]);
        match self
            .try_query::<Value>(&wait)
            .await
            .map_err(|error| error.cause)
        {
            Ok(_) => true,
            Err(
                DriverFault::Timeout
                | DriverFault::Disconnected
                | DriverFault::Network
                | DriverFault::Protocol
                | DriverFault::NotPrimary
                | DriverFault::Moved
                | DriverFault::ClusterDown,
            ) => false,
            Err(_) => {
                tokio::time::sleep(duration).await;
                true
            }
        }
    }

    /// Reads the server's identity and topology.
    ///
    /// # Errors
    /// The server is not a primary, or this version cannot guard it.
    pub(crate) async fn topology(&mut self) -> Result<Topology, RedisFailure> {
        topology(
            &self
                .info(&["server", "replication", "cluster", "persistence", "modules"])
                .await?,
        )
    }

    /// Reads sections of `INFO`.
    pub(crate) async fn info(&mut self, sections: &[&str]) -> Result<Info, RedisFailure> {
        let command: CommandArgs = ["INFO"]
            .iter()
            .chain(sections)
            .map(|&word| word.to_owned())
            .collect();
        self.query(&command).await.map(Info)
    }

    /// The server's error if `ACL SETUSER` is removed or denied, as in managed services.
    pub(crate) async fn user_management_error(&mut self) -> Result<Option<String>, RedisFailure> {
        // A server that runs the command rejects the rule, and changes nothing.
        let Err(error) = self
            .try_query::<Value>(&args([
                "ACL",
                "SETUSER",
                "fencedlock.probe",
                "invalid-rule",
            ]))
            .await
        else {
            return Ok(None);
        };

        match error.cause {
            DriverFault::InvalidAclRule => Ok(None),
            cause if cause.is_command_unavailable() => Ok(Some(error.to_string())),
            _ => Err(error.into()),
        }
    }
}

fn topology(info: &Info) -> Result<Topology, RedisFailure> {
    let field = |name| info.field(name);
    let refused = |reason: &str| Err(RedisFailure::refused(reason.to_owned()));

    let is_in_cluster = field("cluster_enabled") == "1";
    // Any cluster node can report which node serves the keys.
    if field("role") != "master" && !is_in_cluster {
        return refused(
            "the URL points to a replica, but writes go to the primary: use the primary's URL, or set \
             spec.redis.sentinel",
        );
    }

    let redis = field("redis_version");
    if redis
        .split('.')
        .next()
        .and_then(|major| major.parse::<u32>().ok())
        .is_none_or(|major| major < 7)
    {
        return refused(&format!(
            "the server is Redis {redis}, but auditing users' permissions needs version 7.0 or later: \
             upgrade it"
        ));
    }

    let (product, version) = match field("valkey_version") {
        "" => ("Redis", redis),
        valkey => ("Valkey", valkey),
    };
    let run_id = info.run_id();
    Ok(Topology {
        identity: format!("{product} {version}, run {run_id}"),
        run_id,
        replicas: info.replicas().collect(),
        is_in_cluster,
        features: info.features(),
    })
}

fn build_command(command: &[String]) -> Cmd {
    let mut built = Cmd::new();
    built.arg(command);
    built
}

fn build_pipeline(commands: &[CommandArgs]) -> Pipeline {
    let mut pipeline = Pipeline::with_capacity(commands.len());
    for command in commands {
        pipeline.add_command(build_command(command));
    }
    pipeline
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_server_identity_and_topology() {
        let primary = "# Server\r\nredis_version:7.2.4\r\nvalkey_version:9.1.2\r\n\
                       run_id:0123456789abcdef\r\nrole:master\r\n\
                       slave0:ip=fd00::7,port=6380,state=online\r\n\
                       slave1:ip=10.0.0.9,port=0,state=wait_bgsave\r\n\
                       master_replid:fedcba9876543210\r\ncluster_enabled:0\r\n";
        let parsed = topology(&Info(primary.to_owned())).unwrap();
        assert_eq!(parsed.identity, "Valkey 9.1.2, run 0123456789ab");
        assert_eq!(parsed.replicas, [("fd00::7".to_owned(), 6380)]);
        for (from, to, reason) in [
            ("role:master", "role:slave", "replica"),
            ("redis_version:7", "redis_version:6", "7.0"),
        ] {
            assert!(
                topology(&Info(primary.replace(from, to)))
                    .unwrap_err()
                    .to_string()
                    .contains(reason)
            );
        }
    }
}
