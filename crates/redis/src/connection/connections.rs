//! The open connections of a server, by user.

use std::time::Duration;

use fencedlock_rules::SetupFault;

use super::{
    error::RedisFailure,
    server::{RedisSession, args},
};

/// The time that a new connection gets to log in. Until it does, the server lists it under `default`.
const LOGIN_TIME: Duration = Duration::from_secs(3);
const POLL_INTERVAL: Duration = Duration::from_millis(250);

#[derive(Debug)]
struct Connection {
    id: u64,
    user: String,
    age: Duration,
}

impl Connection {
    fn parse(line: &str) -> Option<Self> {
        let field = |name| line.split(' ').find_map(|field| field.strip_prefix(name));
        let age = Duration::from_secs(field("age=")?.parse().ok()?);
        Some(Self {
            id: field("id=")?.parse().ok()?,
            user: field("user=")?.to_owned(),
            age,
        })
    }
}

/// The reply to `CLIENT LIST`.
#[derive(Debug)]
pub(crate) struct Connections(Vec<Connection>);

impl Connections {
    pub(crate) async fn list(session: &mut RedisSession) -> Result<Self, RedisFailure> {
        let reply: String = session.query(&args(["CLIENT", "LIST"])).await?;
        let connections = reply.lines().map(Connection::parse).collect::<Option<_>>();
        let unreadable = || {
            RedisFailure::setup(
                SetupFault::ConnectionInvalid,
                "the reply to CLIENT LIST cannot be parsed: connect to the server without a proxy"
                    .to_owned(),
            )
        };
        connections.map(Self).ok_or_else(unreadable)
    }

    /// Lists the connections without TCP probes and clients that are about to log in.
    ///
    /// A connection that stays open counts, even if it has sent nothing: the list does not show whether it
    /// was opened while `default` needed no password.
    pub(crate) async fn established(session: &mut RedisSession) -> Result<Self, RedisFailure> {
        let mut connections = Self::list(session).await?;
        let newest = connections.0.iter().map(|connection| connection.id).max();

        while connections
            .by_user("default")
            .map(|connection| connection.age)
            .max()
            .is_some_and(|oldest| oldest <= LOGIN_TIME)
        {
            tokio::time::sleep(POLL_INTERVAL).await;
            connections = Self::list(session).await?;
            connections
                .0
                .retain(|connection| Some(connection.id) <= newest);
        }

        Ok(connections)
    }

    pub(crate) fn count(&self, user: &str) -> usize {
        self.by_user(user).count()
    }

    fn by_user(&self, user: &str) -> impl Iterator<Item = &Connection> {
        self.0
            .iter()
            .filter(move |connection| connection.user == user)
    }
}
