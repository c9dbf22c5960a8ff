//! What follows from the spec of a boundary with checked transactions (docs/checked-transactions.md).
//!
//! Without tables there is no trigger, so a write that bypasses the worker library is admitted. That is known from
//! the spec alone, so no verdict depends on a store reporting it. Start with [`with_limit`].

use std::borrow::Cow;

use fencedlock_core::api::{Coverage, FencedLockSpec, LimitName, NameList, WriteBoundarySpec};

use crate::{
    findings::{evidence::Evidence, finding::Finding},
    spec::schema::FieldError,
};

/// The detail of the limit `UnclaimedWritesPass`.
const UNCHECKED_WRITES: &str = "only the transactions that a worker library checks are fenced, so any other write is \
    admitted: add triggers with sharedTables and give the workers a role of their own, or accept the limit in \
    spec.riskAcceptance.covers";

/// Whether the boundary has `transactions`, with or without tables.
pub fn are_declared(spec: &WriteBoundarySpec) -> bool {
    spec.only_checks_transactions()
        || spec
            .postgres
            .as_ref()
            .is_some_and(|postgres| postgres.transactions.is_some())
        || spec
            .mysql
            .as_ref()
            .is_some_and(|mysql| mysql.transactions.is_some())
}

/// The error of a boundary with `transactions` whose lock has no keys. The schema cannot express this rule, because
/// it concerns two objects.
pub fn lock_error(lock: &FencedLockSpec, spec: &WriteBoundarySpec) -> Option<FieldError> {
    let sql = spec
        .sql_tables()
        .filter(|_| are_declared(spec) && !lock.is_keyed_at(spec))?;
    Some(FieldError {
        path: format!("{}.transactions", sql.field),
        message: format!(
            "requires epochs: Database in spec.coordinator.external of FencedLock {:?}. With a Lease, as under \
             fencedlock run, only triggers fence a write: remove transactions, and list the tables",
            spec.lock_ref.name
        ),
    })
}

/// The limit that every boundary without tables has.
pub fn limit(spec: &WriteBoundarySpec) -> Option<Finding> {
    spec.only_checks_transactions()
        .then(|| Finding::limit_with_remedy(LimitName::UnclaimedWritesPass, UNCHECKED_WRITES))
}

/// Adds [`limit`] to the evidence.
pub fn with_limit<'a>(spec: &WriteBoundarySpec, evidence: &'a Evidence) -> Cow<'a, Evidence> {
    let (Some(limit), Evidence::Seen(seen)) = (limit(spec), evidence) else {
        return Cow::Borrowed(evidence);
    };
    let mut seen = seen.clone();
    seen.findings.replace(limit);
    Cow::Owned(Evidence::Seen(seen))
}

/// The coverage of a boundary without tables. It does not depend on the workers' privileges, because a checked
/// transaction is fenced whatever it writes.
pub fn coverage(spec: &WriteBoundarySpec) -> Option<Coverage> {
    let sql = spec
        .sql_tables()
        .filter(|_| spec.only_checks_transactions())?;
    Some(Coverage {
        scope: "checked transactions in this database; no table has a trigger".to_owned(),
        writers: sql.writers.to_vec(),
        guarded: NameList::new(["every write in a checked transaction".to_owned()]),
        exempt: NameList::new(
            ["every other write".to_owned()]
                .into_iter()
                .chain(spec.exempt_entries()),
        ),
        ..Coverage::default()
    })
}

#[cfg(test)]
mod tests {
    use fencedlock_core::api::{BoundaryVerdict, Contract, Reason, WriteBoundary};
    use k8s_openapi::jiff::Timestamp;
    use serde_json::{Value, json};

    use super::*;
    use crate::{
        findings::evidence::{BoundaryEvidence, LockState, ProofSummary},
        verdict::boundary::{BoundaryVerdictInput, evaluate, guard_proven_until},
    };

    const STORES: [(&str, &str); 2] = [("Postgres", "postgres"), ("MySQL", "mysql")];

    fn boundary(
        (type_, field): (&str, &str),
        mut section: Value,
        covers: &[&str],
    ) -> WriteBoundary {
        section["writerUsers"] = json!(["app"]);
        let accepted = json!({"covers": covers, "acceptedBy": "x", "reason": "r", "expires": "2100-01-01T00:00:00Z"});
        let spec = json!({"lockRef": {"name": "a"}, "type": type_, "mode": "Enforce", field: section,
            "riskAcceptance": accepted});
        serde_json::from_value(json!({"metadata": {}, "spec": spec})).unwrap()
    }

    fn without_tables() -> Value {
        json!({"transactions": {}})
    }

    fn with_tables() -> Value {
        json!({"transactions": {}, "sharedTables": [{"schema": "s", "name": "t"}]})
    }

    #[test]
    fn a_proof_without_findings_is_never_enough_without_tables() {
        let now = Timestamp::UNIX_EPOCH;
        let proof = Some(ProofSummary {
            at: now,
            contract: Contract::AfterActivation,
            void: None,
        });
        let evidence = &Evidence::Seen(Box::new(BoundaryEvidence {
            proof,
            ..BoundaryEvidence::default()
        }));
        for store in STORES {
            for (section, covers, expected) in [
                (
                    without_tables(),
                    &[][..],
                    (BoundaryVerdict::Unproven, Reason::LimitNotAccepted),
                ),
                (
                    without_tables(),
                    &["UnclaimedWritesPass"],
                    (BoundaryVerdict::RiskAccepted, Reason::RiskAccepted),
                ),
                (
                    with_tables(),
                    &[],
                    (BoundaryVerdict::Proven, Reason::AllProbesPassed),
                ),
            ] {
                let spec = &boundary(store, section, covers).spec;
                let (field_errors, lock) = (&[], &LockState::Taken);
                let facts = BoundaryVerdictInput {
                    spec,
                    field_errors,
                    target_shared: None,
                    lock,
                    evidence,
                    now,
                };
                let evaluation = evaluate(&facts);
                assert_eq!(
                    (evaluation.verdict, evaluation.reason),
                    expected,
                    "{store:?} {covers:?}"
                );
                let may_be_relied_on = expected.0 == BoundaryVerdict::Proven;
                assert_eq!(
                    guard_proven_until(&facts).is_some(),
                    may_be_relied_on,
                    "{store:?} {covers:?}"
                );
            }
        }
    }

    #[test]
    fn transactions_need_a_lock_with_keys() {
        let triggers = json!({"sharedTables": [{"schema": "s", "name": "t"}]});
        for (coordinator, has_keys) in [
            (json!({"lease": {"name": "a"}}), false),
            (
                json!({"external": {"system": "etcd", "token": "Ordered"}}),
                false,
            ),
            (
                json!({"external": {"system": "Redis", "token": "None", "epochs": "Database"}}),
                true,
            ),
        ] {
            let lock = json!({"class": "CorrectnessCritical", "coordinator": coordinator});
            let lock = serde_json::from_value(lock).unwrap();
            for store in STORES {
                let path = |section| {
                    let boundary = boundary(store, section, &[]);
                    lock_error(&lock, &boundary.spec).map(|error| error.path)
                };
                let expected = (!has_keys).then(|| format!("spec.{}.transactions", store.1));
                assert_eq!(
                    [path(without_tables()), path(with_tables())],
                    [expected.clone(), expected]
                );
                assert_eq!(path(triggers.clone()), None);
            }
        }
    }
}
