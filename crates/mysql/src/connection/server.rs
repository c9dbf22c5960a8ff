//! Reads the server's identity and settings, and evaluates them: support, durability and failover.

use std::collections::BTreeMap;

use super::{
    error::{Error, Result},
    replicas,
    session::Session,
};

const QUERY: &str = "show global variables where variable_name in ('server_uuid', 'server_uid', 'hostname', \
    'log_bin', 'binlog_format', 'sync_binlog', 'innodb_flush_log_at_trx_commit', 'wsrep_on', 'aurora_version', \
    'group_replication_group_name', 'group_replication_single_primary_mode', 'performance_schema') or \
    variable_name like 'rpl_semi_sync_%'; show global status where variable_name like 'Rpl_semi_sync_%' or variable_name = \
    'Com_xa_prepare'; select 'readers', count(*) from information_schema.processlist where command like \
    'Binlog Dump%'; select 'appliers', count(*) from information_schema.processlist where user = 'system user' \
    and (command like 'Slave%' or command in ('Connect', 'Query'))";

/// A semi-synchronous timeout that counts as infinite, in milliseconds: 49 days, the most that every server
/// accepts.
const INFINITE_TIMEOUT: u64 = 4_294_967_295;

/// The server's variables and status, by lower-case name.
pub(crate) struct Server {
    values: BTreeMap<String, String>,
    /// Whether the semi-synchronous settings say master and slave instead of source and replica.
    has_old_names: bool,
    /// How many are connected.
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
        let has_old_names = values.contains_key("rpl_semi_sync_master_enabled");
        let name = |name: String| {
            name.to_lowercase()
                .replace("master", "source")
                .replace("slave", "replica")
        };

        let values = values
            .into_iter()
            .map(|(key, value)| (name(key), value))
            .collect();

        Self {
            values,
            has_old_names,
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

    /// The number of replicas that a commit currently waits for. Another semi-synchronous client may acknowledge it in
    /// the place of one.
    fn awaited_replicas(&self) -> u64 {
        if !self.is_on("rpl_semi_sync_source_status") {
            return 0;
        }

        let others = self
            .count("rpl_semi_sync_source_clients")
            .saturating_sub(self.replicas);
        self.count("rpl_semi_sync_source_wait_for_replica_count")
            .max(1)
            .saturating_sub(others)
    }

    /// The cause, if a promoted replica may lack the fence.
    pub(crate) fn failover_risk(&self) -> Option<String> {
        let is_waiting = self.is_on("rpl_semi_sync_source_status");
        let gives_up = self.count("rpl_semi_sync_source_timeout") < INFINITE_TIMEOUT
            || !self.is_on("rpl_semi_sync_source_wait_no_replica");

        let cause = if self.is_aurora() || self.is_in_group() {
            "the operator cannot verify what this cluster keeps in a failover".to_owned()
        } else if self.is_on("rpl_semi_sync_source_enabled") && !is_waiting {
            "semi-synchronous replication has fallen back to asynchronous".to_owned()
        } else if self.replicas > self.awaited_replicas() {
            "a commit does not wait for every replica".to_owned()
        } else if is_waiting && gives_up {
            "semi-synchronous replication can fall back to asynchronous".to_owned()
        } else {
            return None;
        };

        let (source, replica) = if self.has_old_names {
            ("master", "slave")
        } else {
            ("source", "replica")
        };
        Some(format!(
            "{cause}, so a promoted server may admit a former owner: make every replica semi-synchronous with \
             rpl_semi_sync_{source}_timeout={INFINITE_TIMEOUT} and rpl_semi_sync_{source}_wait_no_{replica}=ON, or \
             accept the limit in spec.riskAcceptance.covers"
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
        let mut server = Server::new(
            pairs
                .map(|(name, value)| (name.to_owned(), value.to_owned()))
                .collect(),
        );
        server.replicas = server.count("replicas");
        server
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

    #[test]
    fn failover_is_safe_only_if_every_replica_acknowledges() {
        let semi = "rpl_semi_sync_source_enabled=ON rpl_semi_sync_source_timeout=4294967295 \
                    rpl_semi_sync_source_wait_no_replica=ON rpl_semi_sync_source_status";
        for (settings, is_risk) in [
            ("replicas=0".to_owned(), false),
            ("replicas=1".to_owned(), true),
            ("aurora_version=3".to_owned(), true),
            (format!("{semi}=ON replicas=1"), false),
            (
                format!("{semi}=ON replicas=1 rpl_semi_sync_source_timeout=3600000"),
                true,
            ),
            (
                format!("{semi}=ON replicas=0 rpl_semi_sync_source_timeout=10000"),
                true,
            ),
            (
                format!("{semi}=ON replicas=1 rpl_semi_sync_source_wait_no_replica=OFF"),
                true,
            ),
            (format!("{semi}=OFF replicas=0"), true),
            (format!("{semi}=ON replicas=2"), true),
            ("readers=1".to_owned(), false),
            (
                format!("{semi}=ON readers=2 replicas=1 rpl_semi_sync_source_clients=1"),
                false,
            ),
            (
                format!("{semi}=ON readers=2 replicas=1 rpl_semi_sync_source_clients=2"),
                true,
            ),
            (
                format!("{semi}=ON replicas=2 rpl_semi_sync_source_wait_for_replica_count=2"),
                false,
            ),
        ] {
            assert_eq!(
                server(&settings).failover_risk().is_some(),
                is_risk,
                "{settings}"
            );
        }
    }
}
