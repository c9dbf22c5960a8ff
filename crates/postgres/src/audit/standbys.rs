//! Finds standbys that could be promoted without the last activation. The pure function [`lagging_standby`]
//! evaluates them.

use fencedlock_core::api::LimitName;
use fencedlock_rules::finding::Finding;
use fencedlock_store::{Replication, StoreError};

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
    /// Whether it is connected and replays WAL, or this role may not see that. Until its first reply, a backup
    /// looks like a standby.
    replays: bool,
}

/// The `application_name` of a standby that has no `cluster_name`.
const DEFAULT_NAME: &str = "walreceiver";

const CLOUDNATIVEPG_REMEDY: &str = "In the CloudNativePG Cluster, set spec.postgresql.synchronous.number to the \
    number of standbys. Or set failoverQuorum: true there, which the operator cannot verify, and accept the limit \
    in spec.riskAcceptance.covers";

/// Reads the server's replication. Also returns the limit `FailoverMayForget` if a standby could
/// be promoted without the last activation.
pub(crate) async fn read(
    session: &Session,
    system: &str,
    timeline: &str,
) -> Result<(Replication, Vec<Finding>), StoreError> {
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
    let (names, own_name): (&str, &str) = (settings.get("names"), settings.get("own"));
    let risk = lagging_standby(names, own_name, &receivers);
    let standbys = receivers
        .iter()
        .filter(|receiver| receiver.replays && !receiver.is_unpromotable);
    let identity = |timeline: &str| format!("system {system}, timeline {timeline}");
    // A promotion begins the next timeline.
    let previous =
        u32::from_str_radix(timeline, 16).map(|number| format!("{:08X}", number.saturating_sub(1)));
    let replication = Replication {
        server: identity(timeline),
        predecessor: previous.ok().map(|timeline| identity(&timeline)),
        is_renamed_by_restart: false,
        own_name: if own_name.is_empty() {
            DEFAULT_NAME
        } else {
            own_name
        }
        .to_owned(),
        standbys: standbys.map(|standby| standby.name.clone()).collect(),
        is_at_risk: risk.is_some(),
        awaited: awaited_standbys(names, &receivers),
    };
    let remedy = settings
        .get::<_, bool>("is_cloudnativepg")
        .then_some(CLOUDNATIVEPG_REMEDY);
    let limit = risk.map(|risk| match remedy {
        Some(remedy) => {
            Finding::limit_with_remedy(LimitName::FailoverMayForget, format!("{risk}. {remedy}"))
        }
        None => Finding::limit(LimitName::FailoverMayForget, risk),
    });
    Ok((replication, limit.into_iter().collect()))
}

/// The number of standbys that a commit waits for. A client that only stores WAL may confirm it in the place of one.
fn awaited_standbys(names: &str, receivers: &[ReplicationClient]) -> usize {
    let needed = StandbyNames::parse(names)
        .filter(|_| !names.trim().is_empty())
        .map_or(0, |names| names.needed);
    let stands_in = |receiver: &&ReplicationClient| {
        receiver.is_unpromotable
            && receiver
                .sync
                .as_deref()
                .is_some_and(|state| state != "async")
    };
    needed.saturating_sub(receivers.iter().filter(stands_in).count())
}

/// Returns the first standby that may lack a commit, with the reason. `names` is `synchronous_standby_names`;
/// `own_name` is this server's name in it, if all servers share one list.
fn lagging_standby(names: &str, own_name: &str, receivers: &[ReplicationClient]) -> Option<String> {
    let has_state =
        |receiver: &&ReplicationClient, state: &str| receiver.sync.as_deref() == Some(state);
    let connected = receivers
        .iter()
        .filter(|receiver| has_state(receiver, "quorum"))
        .count();
    let StandbyNames {
        is_quorum,
        needed,
        mut listed,
    } = StandbyNames::parse(names).unwrap_or_default();
    listed.retain(|name| !name.eq_ignore_ascii_case(own_name));
    let is_any = listed.iter().any(|name| name == "*");
    let candidates = if is_any {
        connected
    } else {
        connected.max(listed.len())
    };
    let reason = |receiver: &ReplicationClient| {
        match receiver.sync.as_deref() {
        _ if receiver.is_unpromotable => None,
        Some("sync") => None,
        Some("quorum") if needed >= candidates => None,
        Some("quorum") => Some(format!(
            "is one of {candidates}, of which {needed} must confirm a commit (synchronous_standby_names)"
        )),
        Some("potential") => Some("is only next in line to be synchronous".to_owned()),
        Some("disconnected") => Some("is disconnected (its replication slot is inactive)".to_owned()),
        Some(_) => Some("is asynchronous".to_owned()),
        None => Some(
            "may be asynchronous (grant pg_read_all_stats or pg_monitor to the operator's role so that it can \
             check)"
                .to_owned(),
        ),
    }
    };
    // The next in line takes the place of a standby that has disconnected, and commits continue without it.
    let replaced = || {
        let is_connected = |name: &str| {
            receivers
                .iter()
                .any(|receiver| receiver.name.eq_ignore_ascii_case(name))
        };
        let name = listed
            .iter()
            .find(|name| *name != "*" && !is_connected(name))?;
        (!is_quorum && listed.len() > needed).then(|| {
            (
                name,
                "is disconnected, and no commit waits for it (synchronous_standby_names)"
                    .to_owned(),
            )
        })
    };
    let lagging = receivers
        .iter()
        .find_map(|receiver| reason(receiver).map(|reason| (&receiver.name, reason)));
    let (name, reason) = lagging.or_else(replaced)?;
    Some(format!(
        "standby {name:?} {reason}, so it may lack the last activation when it is promoted"
    ))
}

/// The setting `synchronous_standby_names`.
#[derive(Default)]
struct StandbyNames {
    /// Whether any of the listed standbys may confirm a commit, instead of the first that are connected.
    is_quorum: bool,
    /// The number of standbys that must confirm a commit.
    needed: usize,
    listed: Vec<String>,
}

impl StandbyNames {
    /// Parses `ANY n (name, …)`, `[FIRST] n (name, …)` or `name, …`.
    fn parse(names: &str) -> Option<Self> {
        let (method, list) = match names
            .split_once('(')
            .filter(|(method, _)| !method.contains('"'))
        {
            Some((method, list)) => (
                method.to_ascii_lowercase(),
                list.trim_end().strip_suffix(')')?,
            ),
            None => ("1".to_owned(), names),
        };
        // A name in quotes may hold commas, and a quote that is written twice.
        let mut listed = vec![String::new()];
        let mut is_quoted = false;
        for c in list.chars() {
            match c {
                '"' => is_quoted = !is_quoted,
                ',' if !is_quoted => listed.push(String::new()),
                c if c.is_whitespace() && !is_quoted => {}
                c => listed.last_mut()?.push(c),
            }
        }
        let needed = method.split_whitespace().next_back()?.parse().ok()?;
        Some(Self {
            is_quorum: method.contains("any"),
            needed,
            listed,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn standbys_that_may_lack_the_last_activation_are_reported() {
        let standby = |name: &str, sync: &str| ReplicationClient {
            name: name.into(),
            sync: Some(sync.into()),
            is_unpromotable: false,
            replays: true,
        };
        let other = |name: &str, sync: &str| ReplicationClient {
            is_unpromotable: true,
            ..standby(name, sync)
        };
        for (names, receivers, expected) in [
            ("", vec![], None),
            (
                "",
                vec![standby("a", "async")],
                Some("\"a\" is asynchronous"),
            ),
            (
                "",
                vec![other("debezium", "async"), other("pg_basebackup", "async")],
                None,
            ),
            (
                "",
                vec![standby("a_slot", "disconnected")],
                Some("is disconnected"),
            ),
            ("a", vec![standby("a", "sync")], None),
            (
                "FIRST 1 (a, b)",
                vec![standby("a", "sync"), standby("b", "potential")],
                Some("\"b\" is only next"),
            ),
            (
                "2 (a, b)",
                vec![standby("a", "sync"), standby("b", "sync")],
                None,
            ),
            (
                "a, b",
                vec![standby("b", "sync")],
                Some("\"a\" is disconnected, and no commit"),
            ),
            (
                "FIRST 1 (a, B)",
                vec![standby("a", "sync")],
                Some("\"B\" is disconnected"),
            ),
            ("first 1 (own, A)", vec![standby("a", "sync")], None),
            ("*", vec![standby("a", "sync")], None),
            ("ANY 1 (a)", vec![standby("a", "quorum")], None),
            (
                "any 2 (a, b)",
                vec![standby("a", "quorum"), standby("b", "quorum")],
                None,
            ),
            (
                "ANY 1 (a, b)",
                vec![standby("a", "quorum"), standby("b", "quorum")],
                Some("\"a\" is one of 2, of which 1 must"),
            ),
            // The other standby is disconnected, and would return without the activation.
            (
                "ANY 1 (a, b)",
                vec![standby("a", "quorum")],
                Some("is one of 2"),
            ),
            // Each server has the same list, and is in it itself.
            ("ANY 1 (\"Own\", a)", vec![standby("a", "quorum")], None),
            (
                "ANY 1 (\"x,\"\"y\", \"b c\")",
                vec![standby("b c", "quorum")],
                Some("is one of 2"),
            ),
            ("ANY 1 (*)", vec![standby("a", "quorum")], None),
            // The client that only stores WAL may be the one that confirmed the commit.
            (
                "ANY 1 (*)",
                vec![standby("a", "quorum"), other("pg_receivewal", "quorum")],
                Some("\"a\" is one of 2"),
            ),
            (
                "ANY 1 (a)",
                vec![standby("a", "quorum"), standby("a", "quorum")],
                Some("is one of 2"),
            ),
            (
                "ANY 2 (a, b)",
                vec![
                    standby("a", "quorum"),
                    standby("b", "quorum"),
                    standby("c", "async"),
                ],
                Some("\"c\" is asynchronous"),
            ),
        ] {
            let finding = lagging_standby(names, "own", &receivers);
            assert_eq!(
                finding.is_some(),
                expected.is_some(),
                "{names} {receivers:?}: {finding:?}"
            );
            assert!(
                finding
                    .as_ref()
                    .is_none_or(|text| text.contains(expected.unwrap_or_default())),
                "{names}: {finding:?}"
            );
        }
        let hidden = ReplicationClient {
            name: "?".into(),
            ..ReplicationClient::default()
        };
        assert!(
            lagging_standby("", "", &[hidden])
                .unwrap()
                .contains("pg_read_all_stats")
        );
        for (names, receivers, expected) in [
            ("", vec![], 0),
            ("a", vec![], 1),
            (
                "ANY 2 (a, b)",
                vec![standby("a", "quorum"), other("debezium", "async")],
                2,
            ),
            ("*", vec![other("pg_receivewal", "sync")], 0),
        ] {
            assert_eq!(awaited_standbys(names, &receivers), expected, "{names}");
        }
    }
}
