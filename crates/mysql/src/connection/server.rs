//! Reads the server's identity and settings, and evaluates them: support and durability.

use std::collections::BTreeMap;

use super::{
    error::{Error, Result},
    replicas,
    session::Session,
};

const QUERY: &str = "show global variables where variable_name in ('server_uuid', 'server_uid', 'hostname', \
    'log_bin', 'binlog_format', 'sync_binlog', 'innodb_flush_log_at_trx_commit', 'wsrep_on', 'aurora_version', \
    'group_replication_group_name', 'group_replication_single_primary_mode', 'performance_schema'); show global \
    status where variable_name = 'Com_xa_prepare'; select 'readers', count(*) from information_schema.processlist \
    where command like 'Binlog Dump%'; select 'appliers', count(*) from information_schema.processlist where user = \
    'system user' and (command like 'Slave%' or command in ('Connect', 'Query'))";

/// The server's variables and status, by lower-case name.
pub(crate) struct Server {
    values: BTreeMap<String, String>,
    /// How many replicas are connected.
    replicas: u64,
}

impl Server {
    /// Fails if the guard cannot work on this server.
    pub(crate) async fn read(session: &mut Session) -> Result<Self> {
        let rows = session.query(QUERY).await?;
        let mut server = Self::new(rows.iter().map(|row| (row.text(0), row.text(1))).collect());
        let (readers, has_schema) = (server.count("readers"), server.has_performance_schema());
        server.replicas = replicas::count(session, readers, has_schema).await?;

        server.unsupported().map_or(Ok(server), |cause| {
            Err(Error::Unsupported(cause.to_owned()))
        })
    }

    fn new(values: BTreeMap<String, String>) -> Self {
        let values = values
            .into_iter()
            .map(|(key, value)| (key.to_lowercase(), value))
            .collect();

        Self {
            values,
            replicas: 0,
        }
    }

    fn get(&self, name: &str) -> &str {
        self.values.get(name).map_or("", String::as_str)
    }

    fn count(&self, name: &str) -> u64 {
        self.get(name).parse().unwrap_or_default()
    }

    fn is_on(&self, name: &str) -> bool {
        self.get(name) == "ON"
    }

    pub(crate) fn is_aurora(&self) -> bool {
        !self.get("aurora_version").is_empty()
    }

    fn is_in_group(&self) -> bool {
        !self.get("group_replication_group_name").is_empty()
    }

    fn unsupported(&self) -> Option<&'static str> {
        if self.is_on("wsrep_on") {
            Some(
                "the server is a Galera node (wsrep_on), and other nodes do not see its row locks, so a former \
                 owner's write could land after a takeover: use a single primary",
            )
        } else if self.is_in_group() && !self.is_on("group_replication_single_primary_mode") {
            Some(
                "Group Replication has several primaries, which do not see each other's row locks: turn \
                 group_replication_single_primary_mode on",
            )
        } else if self.is_on("log_bin") && self.get("binlog_format") == "STATEMENT" {
            Some("with binlog_format STATEMENT, replicas would run the guard again: set it to ROW")
        } else {
            None
        }
    }

    /// Whether every read in a trigger locks, so that the guard cannot see a transaction's snapshot.
    pub(crate) fn hides_snapshots(&self) -> bool {
        self.is_on("log_bin") && self.get("binlog_format") != "ROW"
    }

    pub(crate) const fn has_replicas(&self) -> bool {
        self.replicas > 0
    }

    pub(crate) fn has_performance_schema(&self) -> bool {
        self.is_on("performance_schema")
    }

    pub(crate) fn identity(&self) -> &str {
        let ids = ["server_uuid", "server_uid", "hostname"].map(|name| self.get(name));
        ids.into_iter()
            .find(|id| !id.is_empty())
            .unwrap_or_default()
    }

    /// The identity with the host name, which tells a cloned server from its original. `None` if there is only the host
    /// name, which the servers of different namespaces often have in common.
    pub(crate) fn unique_identity(&self) -> Option<String> {
        let (identity, host) = (self.identity(), self.get("hostname"));
        (identity != host).then(|| format!("{identity} {host}"))
    }

    /// The cause, if a crash may roll back the fence.
    pub(crate) fn not_durable(&self) -> Option<String> {
        let settings = ["innodb_flush_log_at_trx_commit"].into_iter();
        let name = settings
            .chain(self.is_on("log_bin").then_some("sync_binlog"))
            .find(|name| {
                !matches!(
                    (*name, self.count(name)),
                    (_, 1) | ("innodb_flush_log_at_trx_commit", 3)
                )
            })?;

        Some(format!(
            "{name} is {}, so a crash may roll back the fence: set it to 1",
            self.get(name)
        ))
    }

    /// Whether the server applies changes of another server. They fire no triggers.
    pub(crate) fn is_replica(&self) -> bool {
        self.count("appliers") > 0 && !self.is_in_group()
    }

    /// Whether any session has prepared an XA transaction since the server started.
    pub(crate) fn has_used_xa(&self) -> bool {
        self.count("com_xa_prepare") > 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn server(settings: &str) -> Server {
        let pairs = settings
            .split_whitespace()
            .filter_map(|pair| pair.split_once('='));
        Server::new(
            pairs
                .map(|(name, value)| (name.to_owned(), value.to_owned()))
                .collect(),
        )
    }

    #[test]
    fn several_primaries_and_statement_logging_are_unsupported() {
        for (settings, expected) in [
            ("wsrep_on=ON", Some("Galera")),
            ("group_replication_group_name=g", Some("several primaries")),
            ("log_bin=ON binlog_format=STATEMENT", Some("binlog_format")),
            (
                "group_replication_group_name=g group_replication_single_primary_mode=ON",
                None,
            ),
            ("wsrep_on=OFF log_bin=OFF binlog_format=STATEMENT", None),
        ] {
            let cause = server(settings).unsupported();
            assert_eq!(
                cause.map(|cause| cause.contains(expected.unwrap())),
                expected.map(|_| true),
                "{settings}"
            );
        }
    }
}
