//! Keyword heuristics for names and descriptions. They produce findings but never affect a verdict.

/// Keywords that suggest data which concurrent writers could corrupt.
pub(super) const DATA_KEYWORDS: &[&str] = &[
    "account",
    "accounting",
    "accounts",
    "backup",
    "backups",
    "balance",
    "balances",
    "billing",
    "booking",
    "bookings",
    "charge",
    "charges",
    "checkpoint",
    "customer",
    "customers",
    "database",
    "failover",
    "inventory",
    "invoice",
    "invoices",
    "ledger",
    "ledgers",
    "migrate",
    "migrates",
    "migration",
    "migrations",
    "money",
    "order",
    "orders",
    "payment",
    "payments",
    "payout",
    "payouts",
    "persistentvolume",
    "persistentvolumeclaim",
    "persistentvolumeclaims",
    "persistentvolumes",
    "pvc",
    "quota",
    "refund",
    "refunds",
    "replication",
    "restore",
    "schema",
    "settlement",
    "stock",
    "transaction",
    "transactions",
    "transfer",
    "transfers",
];

/// The first word of a text that is in a list.
pub(super) fn find_keyword(text: &str, list: &[&'static str]) -> Option<&'static str> {
    let words = text.split(|c: char| !c.is_ascii_alphanumeric());
    words
        .map(str::to_ascii_lowercase)
        .find_map(|word| list.iter().copied().find(|keyword| *keyword == word))
}

/// Returns the keyword that identifies a receiver as a lock service, if any.
pub(super) fn lock_service(receiver: &str) -> Option<&'static str> {
    const WORDS: &[&str] = &[
        "advisory",
        "lock",
        "locks",
        "mutex",
        "redlock",
        "redisson",
        "semaphore",
        "shedlock",
        "zookeeper",
    ];
    const PARTS: &[&str] = &[
        "advisory_lock",
        "redlock",
        "redisson",
        "shedlock",
        "zookeeper",
    ];

    let lower = receiver.to_ascii_lowercase();
    find_keyword(receiver, WORDS)
        .or_else(|| PARTS.iter().copied().find(|part| lower.contains(part)))
}

/// Returns the part of a Lease name that appears specific to one run or version, if any.
pub(super) fn per_run_value(name: &str) -> Option<&str> {
    let is_run = |part: &&str| {
        let has_digit = part.bytes().any(|c| c.is_ascii_digit());
        let is_number = part.bytes().all(|c| c.is_ascii_digit());
        let is_hex = part.bytes().all(|c| c.is_ascii_hexdigit());
        // A commit hash or UUID segment mixes letters and digits. A date has 8 digits, and a Unix timestamp
        // 10 or 13.
        (is_hex && !is_number && has_digit && part.len() >= 7)
            || (is_number && matches!(part.len(), 8 | 10 | 13))
    };

    // Scaffolding tools generate names like "80807133.example.com" once per project, so the number is stable.
    if name.contains('.') {
        return None;
    }

    name.split(['-', '_']).skip(1).find(is_run)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn detects_per_run_values_in_lease_names() {
        for name in [
            "deploy-3f2a9bc",
            "apply-20261202",
            "job-1764720000",
            "tf-0b9f6a3e-5f7c-4a53-9d0e-4c1b2a3d4e5f",
        ] {
            assert!(per_run_value(name).is_some(), "{name}");
        }
        for name in [
            "report-writer",
            "80807133.tutorial.example.io",
            "zone-1",
            "v2-migrator",
            "decade-facade",
            "shard-0007",
            "deadbeef",
        ] {
            assert_eq!(per_run_value(name), None, "{name}");
        }
    }

    #[test]
    fn distinguishes_lock_services_from_receivers() {
        for receiver in [
            "Redlock on redis-a, redis-b",
            "pg_advisory_lock(42)",
            "ZooKeeper /locks/x",
            "redis distributed lock",
            "redisson://cache",
        ] {
            assert!(lock_service(receiver).is_some(), "{receiver}");
        }
        for receiver in [
            "payments.example/charges",
            "smtp.example",
            "block storage",
            "clock.example",
            "redis://cache",
        ] {
            assert_eq!(lock_service(receiver), None, "{receiver}");
        }
    }
}
