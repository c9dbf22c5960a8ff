//! Predicts from manifests what the operator will report about shared tables, checked transactions and fences per key.

use fencedlock_catalog::findings::{AuditFinding, catalogue};
use fencedlock_core::api::{BoundaryVerdict, FencedLockSpec, LimitName, Reason, WriteBoundarySpec};
use fencedlock_rules::verdict::{
    boundary::{BoundaryEvaluation, with_predicted_limits},
    transactions,
};
use k8s_openapi::jiff::Timestamp;

/// Adds the prediction to a boundary's verdict. `earlier` are the lock's boundaries that precede it by name.
pub(super) fn predict<'a>(
    evaluation: BoundaryEvaluation,
    lock: &FencedLockSpec,
    spec: &WriteBoundarySpec,
    mut earlier: impl Iterator<Item = (&'a str, &'a WriteBoundarySpec)>,
    now: Timestamp,
) -> BoundaryEvaluation {
    let Some(sql) = spec.sql_tables() else {
        return evaluation;
    };

    let database = spec.store_id();
    let has_same_database = |other: &WriteBoundarySpec| {
        lock.is_keyed_at(other) && other.sql_tables().is_some() && other.store_id() == database
    };
    if lock.is_keyed_at(spec)
        && let Some((other, _)) = earlier.find(|(_, other)| has_same_database(other))
    {
        let message = format!(
            "write boundary {other:?} uses the same database, and a lock with epochs: Database has one \
             boundary per database: merge them"
        );
        return BoundaryEvaluation::new(BoundaryVerdict::Invalid, Reason::TargetShared, message);
    }

    let unchecked = sql.writers.iter().find(|role| sql.shared_with.contains(role)).map(|role| {
        let detail = format!(
            "writer role {role:?} is in sharedWith, so a former owner's write passes if it carries no claim: \
             give the workers a role of their own, or accept it in spec.riskAcceptance.covers"
        );
        (LimitName::UnclaimedWritesPass, detail)
    });
    let unchecked = unchecked.or_else(|| {
        transactions::limit(spec).map(|limit| (LimitName::UnclaimedWritesPass, limit.message))
    });

    with_predicted_limits(evaluation, spec, unchecked.as_slice(), now)
}

/// Reports the fields that have no effect, because the lock has no fences per key.
pub(super) fn ineffective_fields(
    lock: &FencedLockSpec,
    spec: &WriteBoundarySpec,
) -> Vec<AuditFinding> {
    let Some(sql) = spec.sql_tables().filter(|_| !lock.is_keyed_at(spec)) else {
        return Vec::new();
    };

    let column = sql
        .shared
        .iter()
        .position(|table| table.key_column.is_some());
    let column = column.map(|index| format!("{}.sharedTables[{index}].keyColumn", sql.field));
    let retention = sql
        .key_retention
        .map(|_| format!("{}.keyRetention", sql.field));

    let finding = |field: String| {
        let message = format!(
            "{field}: has no effect without fences per key: remove it, or set epochs: Database in \
             spec.coordinator.external of FencedLock {:?}",
            spec.lock_ref.name
        );
        catalogue::FIELD_INVALID.finds(&field, message)
    };

    column.into_iter().chain(retention).map(finding).collect()
}
