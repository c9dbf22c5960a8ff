//! Turns a server's global transaction IDs into a position in its log. Pure.

use std::{collections::BTreeMap, ops::RangeInclusive};

use fencedlock_store::log_position::{LogPosition, LogRanges, Origin};

/// Parses MySQL's `gtid_executed`, such as `uuid:1-5:7, uuid:tag:1-3`. `None` if it is empty.
pub(super) fn of_mysql(executed: &str) -> Option<LogPosition> {
    let mut ranges = Vec::new();
    for set in executed.split(',') {
        let mut parts = set.trim().split(':');
        let source = parts.next()?;
        let mut tag = "";

        for part in parts {
            match interval(part) {
                Some(interval) => ranges.push((format!("{source}:{tag}"), interval)),
                None => tag = part,
            }
        }
    }

    let executed = (!ranges.is_empty()).then(|| LogRanges::from_iter(ranges))?;
    Some(LogPosition {
        committed: executed.clone(),
        history: executed,
        origin: Origin::Replication,
    })
}

fn interval(text: &str) -> Option<RangeInclusive<u64>> {
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    Some(first.parse().ok()?..=last.parse().ok()?)
}

/// Combines MariaDB's `gtid_binlog_state` and `gtid_slave_pos`, which list `domain-server-sequence`. `None` if both are empty.
pub(super) fn of_mariadb(logged: &str, replicated: &str) -> Option<LogPosition> {
    let gtids: Vec<_> = logged
        .split(',')
        .chain(replicated.split(','))
        .filter_map(mariadb_gtid)
        .collect();

    // A replica that does not log what it applies knows only the last GTID of each domain.
    let mut latest = BTreeMap::new();
    for &(domain, server, sequence) in &gtids {
        let known = latest.entry(domain).or_insert((sequence, server));
        *known = (sequence, server).max(*known);
    }

    let range =
        |domain: u32, server: u32, sequence: u64| (format!("{domain}-{server}"), 0..=sequence);
    (!gtids.is_empty()).then(|| LogPosition {
        committed: latest
            .into_iter()
            .map(|(domain, (sequence, server))| range(domain, server, sequence))
            .collect(),
        history: gtids
            .iter()
            .map(|&(domain, server, sequence)| range(domain, server, sequence))
            .collect(),
        // Its identity is a setting, which some images change at each start.
        origin: Origin::Restart,
    })
}

fn mariadb_gtid(text: &str) -> Option<(u32, u32, u64)> {
    let (domain, rest) = text.trim().split_once('-')?;
    let (server, sequence) = rest.split_once('-')?;
    Some((
        domain.parse().ok()?,
        server.parse().ok()?,
        sequence.parse().ok()?,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mysql_server_must_have_every_transaction_of_its_predecessor() {
        let former = of_mysql("a:1-5:7,\nb:1-3:batch:1-2").unwrap();
        for (executed, expected) in [
            ("a:1-5:7,b:1-3:batch:1-2", true),
            ("a:1-9,b:1-3:batch:1-4,c:1-100", true),
            ("a:1-5,b:1-3:batch:1-2,c:1-100", false),
            ("a:1-3:5-9,b:1-3:batch:1-2", false),
            ("a:1-9,b:1-9", false),
        ] {
            assert_eq!(
                of_mysql(executed).unwrap().has_reached(&former),
                expected,
                "{executed}"
            );
        }
        assert_eq!(of_mysql(""), None);
    }

    #[test]
    fn a_mariadb_servers_own_commits_do_not_make_up_for_lost_ones() {
        let former = of_mariadb("0-7-20,0-1-50", "0-7-20").unwrap();
        for (logged, replicated, expected) in [
            ("0-7-20,0-1-50,0-93-51", "", true),
            ("", "0-1-50", true),
            ("0-2-90", "0-1-52", true),
            ("0-2-90", "0-1-49", false),
            ("0-1-49,0-2-90", "", false),
        ] {
            let position = of_mariadb(logged, replicated).unwrap();
            assert_eq!(
                position.has_reached(&former),
                expected,
                "{logged} {replicated}"
            );
        }
        assert_eq!(of_mariadb("", ""), None);
    }
}
