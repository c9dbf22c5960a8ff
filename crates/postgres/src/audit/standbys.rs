//! Finds standbys that could be promoted without the last commits. The pure function [`risk`]
//! evaluates them.

use fencedlock_core::api::LimitName;
use fencedlock_rules::findings::finding::Finding;
use fencedlock_store::StoreError;

use crate::Session;

/// A replication client of the primary.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct ReplicationClient {
    name: String,
    /// `pg_stat_replication.sync_state`; `None` where this role may not see it.
    sync: Option<String>,
    /// Whether it cannot be promoted: a logical subscriber, a running base backup, or a client that only
    /// stores WAL.
    is_unpromotable: bool,
    /// Whether it replays WAL, or this role may not see that. Until its first reply, a backup
    /// looks like a standby.
    replays: bool,
}

const CLOUDNATIVEPG_REMEDY: &str = "In the CloudNativePG Cluster, set spec.postgresql.synchronous.number to the \
    number of standbys. Or set failoverQuorum: true there, which the operator cannot verify, and accept the limit \
    in spec.riskAcceptance.covers";

/// Returns the limit `FailoverMayForget` if a connected standby could be promoted without the last commits.
pub(crate) async fn limit(session: &Session) -> Result<Option<Finding>, StoreError> {
    let sql = include_str!("../queries/replication_clients.sql");
    let rows = session.prepared(sql, &[]).await?;
    let receivers: Vec<_> = rows
        .iter()
        .map(|row| ReplicationClient {
            name: row.get("name"),
            sync: row.get("sync_state"),
            is_unpromotable: row.get("is_unpromotable"),
            replays: row.get("replays"),
        })
        .collect();

    let settings = session
        .prepared_one(include_str!("../queries/replication_settings.sql"), &[])
        .await?;
    let names: &str = settings.get("names");

    let risk = lagging_standby(names, &receivers);

    let remedy = settings
        .get::<_, bool>("is_cloudnativepg")
        .then_some(CLOUDNATIVEPG_REMEDY);
    Ok(risk.map(|risk| match remedy {
        Some(remedy) => {
            Finding::limit_with_remedy(LimitName::FailoverMayForget, format!("{risk}. {remedy}"))
        }
        None => Finding::limit(LimitName::FailoverMayForget, risk),
    }))
}

/// Describes the first standby that may lack a commit. `names` is `synchronous_standby_names`.
fn lagging_standby(names: &str, receivers: &[ReplicationClient]) -> Option<String> {
    receivers.iter().find_map(|receiver| {
        let reason = risk(receiver, names, receivers)?;
        Some(format!(
            "standby {:?} {reason}, so it may lack the last commits when it is promoted",
            receiver.name
        ))
    })
}

/// Why one of the connected `receivers` may lack a commit. Those that are not connected confirm none, so they do not count.
fn risk(
    receiver: &ReplicationClient,
    names: &str,
    receivers: &[ReplicationClient],
) -> Option<String> {
    if receiver.is_unpromotable || !receiver.replays {
        return None;
    }

    match receiver.sync.as_deref() {
        Some("sync") => None,
        Some("quorum") => {
            let in_quorum = receivers
                .iter()
                .filter(|other| other.sync == receiver.sync)
                .count();
            let needed = quorum_size(names).unwrap_or_default();
            (needed < in_quorum).then(|| {
                format!("is one of {in_quorum}, of which {needed} must confirm a commit (synchronous_standby_names)")
            })
        }
        Some("potential") => Some("is only next in line to be synchronous".to_owned()),
        Some(_) => Some("is asynchronous".to_owned()),
        None => Some(
            "may be asynchronous (grant pg_read_all_stats to the operator's role so that it can check)"
                .to_owned(),
        ),
    }
}

/// The number in `ANY n (name, …)`.
fn quorum_size(names: &str) -> Option<usize> {
    let (method, _) = names.split_once('(')?;
    method.split_whitespace().next_back()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn standby(name: &str, sync: &str) -> ReplicationClient {
        ReplicationClient {
            name: name.into(),
            sync: Some(sync.into()),
            is_unpromotable: false,
            replays: true,
        }
    }

    fn tool(name: &str, sync: &str) -> ReplicationClient {
        ReplicationClient {
            is_unpromotable: true,
            ..standby(name, sync)
        }
    }

    #[test]
    fn standbys_that_may_lack_the_last_activation_are_reported() {
        let hidden = ReplicationClient {
            sync: None,
            ..standby("?", "")
        };
        for (names, receivers, expected) in [
            ("", vec![standby("a", "async")], "\"a\" is asynchronous"),
            (
                "FIRST 1 (a, b)",
                vec![standby("a", "sync"), standby("b", "potential")],
                "\"b\" is only next",
            ),
            (
                "ANY 1 (a, b)",
                vec![standby("a", "quorum"), standby("b", "quorum")],
                "\"a\" is one of 2, of which 1 must",
            ),
            // The client that only stores WAL may be the one that confirmed the commit.
            (
                "ANY 1 (*)",
                vec![standby("a", "quorum"), tool("pg_receivewal", "quorum")],
                "\"a\" is one of 2",
            ),
            (
                "ANY 1 (a)",
                vec![standby("a", "quorum"), standby("a", "quorum")],
                "is one of 2",
            ),
            (
                "ANY 1 (a)",
                vec![standby("a", "quorum"), standby("c", "async")],
                "\"c\" is asynchronous",
            ),
            ("", vec![hidden], "grant pg_read_all_stats"),
        ] {
            let finding = lagging_standby(names, &receivers).unwrap_or_default();
            assert!(finding.contains(expected), "{names}: {finding}");
        }
    }

    #[test]
    fn synchronous_standbys_tools_and_absent_servers_are_no_risk() {
        let starting = ReplicationClient {
            replays: false,
            ..standby("backup", "async")
        };
        for (names, receivers) in [
            ("", vec![]),
            (
                "",
                vec![
                    tool("debezium", "async"),
                    tool("pg_basebackup", "async"),
                    starting,
                ],
            ),
            ("a", vec![standby("a", "sync")]),
            ("2 (a, b)", vec![standby("a", "sync"), standby("b", "sync")]),
            ("a, b", vec![standby("b", "sync")]),
            (
                "any 2 (a, b)",
                vec![standby("a", "quorum"), standby("b", "quorum")],
            ),
            // CloudNativePG lists the primary too.
            (
                "ANY 1 (\"ledger-2\",\"ledger-1\")",
                vec![standby("ledger-2", "quorum")],
            ),
        ] {
            assert_eq!(lagging_standby(names, &receivers), None, "{names}");
        }
    }
}
