//! Locates the slot and node of the guarded keys in a Redis Cluster.

/// A host and a port.
pub(crate) type Address = (String, u16);

/// The hash tag that all patterns share, as in `{ledger}:*`. It places their keys in one slot, and so on one
/// node.
pub(crate) fn common_hash_tag(patterns: &[String]) -> Option<&str> {
    let is_literal = |text: &str| !text.is_empty() && !text.contains(['*', '?', '[', '\\']);
    let mut tags = patterns.iter().map(|pattern| {
        let (before, rest) = pattern.split_once('{')?;
        let (tag, _) = rest.split_once('}')?;
        // A wildcard before the tag could match an earlier tag.
        (is_literal(tag) && (before.is_empty() || is_literal(before))).then_some(tag)
    });

    let first = tags.next()??;
    tags.all(|tag| tag == Some(first)).then_some(first)
}

/// Parses `CLUSTER NODES` into the primary that serves a slot and all other nodes.
///
/// `queried` is the responding host, needed because a node that never met a peer does not know its own
/// address. `by_name` prefers announced hostnames, which match the TLS certificates. A node with an unknown
/// address gets port 0.
pub(crate) fn locate_slot(
    nodes: &str,
    slot: u16,
    queried: &str,
    by_name: bool,
) -> (Option<Address>, Vec<Address>) {
    let mut primary = None;
    let mut others = Vec::new();
    for line in nodes.lines() {
        // 07c3… 10.0.0.7:6379@16379,redis-0.redis,shard-id=… myself,master - 0 1426238317239 4 connected
        // 0-5460 [93-<-292f…]
        let fields: Vec<_> = line.split(' ').collect();
        let [_, endpoint, flags, _, _, _, _, _, slots @ ..] = &fields[..] else {
            continue;
        };

        let (address, announced) = endpoint.split_once(',').unwrap_or((endpoint, ""));
        let Some((host, port)) = address
            .split('@')
            .next()
            .and_then(|address| address.rsplit_once(':'))
        else {
            continue;
        };

        let name = announced
            .split(',')
            .next()
            .filter(|name| by_name && !name.is_empty() && !name.contains('='));
        let reported = if host.is_empty() && flags.contains("myself") {
            queried
        } else {
            host
        };
        let host = name.unwrap_or(reported);
        let (host, port) = match port.parse() {
            Ok(port) if port > 0 && !host.is_empty() => (host, port),
            _ => (fields[0], 0),
        };

        let contains_slot = |range: &&str| {
            let (first, last) = range.split_once('-').unwrap_or((range, range));
            first.parse().is_ok_and(|first: u16| first <= slot)
                && last.parse().is_ok_and(|last: u16| slot <= last)
        };
        if port > 0 && slots.iter().any(contains_slot) {
            primary = Some((host.to_owned(), port));
        } else {
            others.push((host.to_owned(), port));
        }
    }

    (primary, others)
}

/// The slots of the node that answered `CLUSTER NODES`, as text.
pub(crate) fn own_slots(nodes: &str) -> &str {
    let is_own = |line: &&str| {
        line.split(' ')
            .nth(2)
            .is_some_and(|flags| flags.contains("myself"))
    };
    nodes
        .lines()
        .find(is_own)
        .and_then(|line| line.splitn(9, ' ').nth(8))
        .unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_keys_with_one_tag_are_in_one_slot() {
        for (patterns, expected) in [
            (&["{ledger}:*"][..], Some("ledger")),
            (&["{ledger}:*", "queue:{ledger}*"], Some("ledger")),
            (&["{ledger}:*", "{queue}:*"], None),
            (&["{ledger}:*", "ledger:*"], None),
            (&["*{ledger}"], None),
            (&["{led*}"], None),
            (&["{}{ledger}"], None),
            (&["{ledger"], None),
            (&[], None),
        ] {
            assert_eq!(
                common_hash_tag(
                    &patterns
                        .iter()
                        .map(|&item| item.to_owned())
                        .collect::<Vec<_>>()
                ),
                expected,
                "{patterns:?}"
            );
        }
    }

    #[test]
    fn finds_the_node_that_serves_a_slot() {
        let nodes = "a :7000@17000,,shard-id=x myself,master - 0 0 1 connected 0-5460 [93-<-b]\n\
                     b 10.0.0.8:7001@17001,redis-1.redis,shard-id=y master - 0 0 2 connected \
                     5461 5463-16383\n\
                     c fd00::9:7002@17002 slave b 0 0 2 connected\n\
                     d 10.0.0.10:7003@17003 master,fail - 0 0 3 disconnected\n\
                     e :0@0 master,noaddr - 0 0 3 disconnected 5462\n";
        assert_eq!(own_slots(nodes), "0-5460 [93-<-b]");
        let at = |host: &str, port| (host.to_owned(), port);
        let first = at("seed", 7000);
        let second = at("10.0.0.8", 7001);
        let unavailable = [at("fd00::9", 7002), at("10.0.0.10", 7003), at("e", 0)];
        let others = |some: &[&Address]| {
            some.iter()
                .map(|&item| item.clone())
                .chain(unavailable.clone())
                .collect::<Vec<_>>()
        };
        assert_eq!(
            locate_slot(nodes, 93, "seed", false),
            (Some(first.clone()), others(&[&second]))
        );
        assert_eq!(
            locate_slot(nodes, 5461, "seed", true),
            (Some(at("redis-1.redis", 7001)), others(&[&first]))
        );
        assert_eq!(
            locate_slot(nodes, 5462, "seed", false),
            (None, others(&[&first, &second])),
            "the node's address is unknown"
        );
    }
}
