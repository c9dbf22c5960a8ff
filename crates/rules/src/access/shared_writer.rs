//! Finds two locks whose workers write one shared table with the same role.
//!
//! Each guard demands its own lock's claim from that role, so it refuses the other lock's workers. No stale write
//! lands, and workers that own both locks are not refused, so this is a problem and affects no verdict.

use fencedlock_core::api::{Fix, Problem, Reason, SqlTables, WriteBoundary};
use kube::ResourceExt;
use serde_json::json;

/// The conflict between two boundaries of one database.
#[derive(Clone, Debug)]
pub struct SharedWriter {
    /// The problem of the first boundary.
    pub problem: Problem,
    /// Whether one of the two is still in mode Observe.
    pub observes: bool,
}

impl SharedWriter {
    /// Compares the specs. The caller must know that both are about the same database.
    pub fn between(boundary: &WriteBoundary, other: &WriteBoundary) -> Option<Self> {
        let own = boundary.spec.sql_tables()?;
        let theirs = other.spec.sql_tables()?;
        let is_same_lock = boundary.metadata.namespace == other.metadata.namespace
            && boundary.spec.lock_ref == other.spec.lock_ref;
        if is_same_lock || boundary.spec.type_ != other.spec.type_ {
            return None;
        }

        let (schema, table) = common_table(own, theirs)?;
        let role = own.writers.iter().find(|role| {
            theirs.writers.contains(role)
                && !(own.shared_with.contains(role) && theirs.shared_with.contains(role))
        })?;

        let message = format!(
            "the workers of lock {:?} (write boundary {:?}) write {schema}.{table} as {role:?} too, and in mode \
             Enforce a guard refuses that role without its own lock's claim. Unless each worker holds both \
             locks, run both jobs under one lock \
             (fencedlock init --lock), give each its own role, or list the role in sharedWith of both boundaries \
             and accept UnclaimedWritesPass",
            other.spec.lock_ref.name,
            other.name_any()
        );

        let store = own.field.strip_prefix("spec.")?;
        let fix = Fix::spec(&json!({store: {"sharedWith": [role]}}))
            .filter(|_| !own.shared_with.contains(role))
            .map(Fix::accepting_risk);

        Some(Self {
            problem: Problem::new(Reason::TargetShared, message).with_fix(fix),
            observes: boundary.spec.observes() || other.spec.observes(),
        })
    }
}

/// A table that both list in `sharedTables`. A conflict over one in `tables` makes a boundary invalid instead.
fn common_table<'a>(first: SqlTables<'a>, second: SqlTables<'a>) -> Option<(&'a str, &'a str)> {
    if first.shared.is_empty() || second.shared.is_empty() {
        return None;
    }
    first
        .names()
        .chain(second.names())
        .find(|(schema, name)| first.includes(schema, name) && second.includes(schema, name))
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;

    fn boundary(lock: &str, table: &Value, writer: &str, shared_with: &[&str]) -> WriteBoundary {
        let postgres =
            json!({"sharedTables": [table], "writerRoles": [writer], "sharedWith": shared_with});
        let spec = json!({"lockRef": {"name": lock}, "type": "Postgres", "postgres": postgres});
        WriteBoundary::new(lock, serde_json::from_value(spec).unwrap())
    }

    #[test]
    fn only_a_common_table_and_writer_of_two_locks_is_a_problem() {
        let invoices = &json!({"schema": "public", "name": "invoices"});
        let credits = &json!({"schema": "public", "name": "credits"});
        let all = &json!({"schema": "public", "name": "*"});
        let others = &json!({"schema": "public", "name": "*", "except": ["invoices"]});
        let first = boundary("invoice", invoices, "job", &["web"]);

        for (lock, table, writer, shared_with, expected) in [
            ("credit", invoices, "job", "web", true),
            ("credit", all, "job", "web", true),
            ("credit", invoices, "job", "job", true),
            ("invoice", invoices, "job", "web", false),
            ("credit", credits, "job", "web", false),
            ("credit", others, "job", "web", false),
            ("credit", invoices, "web", "job", false),
        ] {
            let second = boundary(lock, table, writer, &[shared_with]);
            for [own, other] in [[&first, &second], [&second, &first]] {
                let found = SharedWriter::between(own, other);
                assert_eq!(found.is_some(), expected, "{second:?}");
            }
        }
    }

    #[test]
    fn a_role_that_both_share_is_no_problem() {
        let all = &json!({"schema": "public", "name": "*"});
        let [first, second] = ["a", "b"].map(|lock| boundary(lock, all, "app", &["app"]));
        assert!(SharedWriter::between(&first, &second).is_none());
    }
}
