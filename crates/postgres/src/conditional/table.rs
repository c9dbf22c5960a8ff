//! Reads the tables of a conditional update from the catalogue: the fence column, and the definitions that a
//! proof depends on.

use fencedlock_core::{
    api::{ConditionalUpdate, WritesPerEpoch},
    util::digest::hash,
};
use fencedlock_rules::statement::{Comparison, Statement};
use fencedlock_store::{
    ExamineError, StoreError,
    proof::{Outcome, Probe, ProbeFailure, ProbeResults},
};

use crate::{
    Session,
    guard::{GuardedTable, InstalledGuard},
};

/// The fence column.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct FenceColumn {
    pub(super) name: String,
    pub(super) type_: String,
    pub(super) is_nullable: bool,
    has_default: bool,
    /// The SQL for the initial value of the holder column.
    pub(super) initial_holder: &'static str,
}

impl FenceColumn {
    /// The SQL for the initial fence: the default, or 0 if the column requires a value.
    pub(super) const fn initial(&self) -> &'static str {
        if self.has_default || self.is_nullable {
            "default"
        } else {
            "0"
        }
    }
}

/// Reads the fence column.
pub(super) async fn fence_column(
    session: &Session,
    table: &GuardedTable,
    declared: &ConditionalUpdate,
) -> Result<FenceColumn, ExamineError> {
    let sql = include_str!("queries/fence_column.sql");
    let row = session
        .query_opt(
            sql,
            &[&table.oid, &declared.fence_column, &declared.holder_column],
        )
        .await?;

    let row = row.ok_or_else(|| {
        ExamineError::VoidsProof(StoreError::refused(format!(
            "spec.postgres.conditionalUpdate.fenceColumn: FenceInAnotherRow: {} has no column {:?}: \
             PostgreSQL does not reread a fence in another row after waiting for a row lock: keep the fence \
             in the row that is written",
            table.name, declared.fence_column
        )))
    })?;

    Ok(FenceColumn {
        name: declared.fence_column.clone(),
        type_: row.get("type"),
        is_nullable: row.get("is_nullable"),
        has_default: row.get("has_default"),
        initial_holder: if row.get("requires_holder") {
            "''"
        } else {
            "default"
        },
    })
}

/// Returns the failures implied by the types of the fence column and the epoch parameter. Text fails only if
/// the ordering probe failed. Pure.
pub(super) fn type_failures(
    column: &FenceColumn,
    parameter: &str,
    probed: &ProbeResults,
) -> ProbeResults {
    let mut answers = ProbeResults::default();
    let misorders = matches!(
        probed.of(Probe::DigitBoundaryOrdered),
        Some(Outcome::Failed(..))
    );

    for (subject, type_) in [
        ("the fence column", column.type_.as_str()),
        ("the epoch's parameter", parameter),
    ] {
        let (probe, failure, name, reason) = match type_ {
            "bigint" | "numeric" => continue,
            "integer" | "smallint" => (
                Probe::NextAccepted,
                ProbeFailure::Refused,
                "FenceColumn32Bit",
                "the owner is refused once epochs outgrow it",
            ),
            "real" | "double precision" => (
                Probe::StaleRefused,
                ProbeFailure::Accepted,
                "FenceColumnFloat",
                "above 2^53 different epochs compare as equal",
            ),
            _ if !misorders => continue,
            _ => (
                Probe::StaleRefused,
                ProbeFailure::Accepted,
                "FenceColumnText",
                "it does not sort numerically: \"9\" is after \"10\"",
            ),
        };

        answers.add(
            probe,
            Outcome::Failed(
                failure,
                format!("{name}: {subject} is {type_}, and {reason}; make it bigint"),
            ),
        );
    }

    if column.is_nullable {
        let reason = "FenceColumnNullable: the fence column may be NULL, and a comparison with NULL \
                      refuses every writer or, with coalesce, none; make it NOT NULL";
        answers.add(
            Probe::CurrentAccepted,
            Outcome::Failed(ProbeFailure::Refused, reason.to_owned()),
        );
    }
    answers
}

/// The messages of those [`type_failures`] that follow from the column alone.
pub(super) fn column_defects(column: &FenceColumn) -> Vec<String> {
    let failures = type_failures(column, "bigint", &ProbeResults::default());
    let message = |probe: Probe| match failures.of(probe) {
        Some(Outcome::Failed(_, message)) => Some(message.clone()),
        _ => None,
    };
    Probe::ALL.into_iter().filter_map(message).collect()
}

/// Explains why a text fence is not proven even if the probes passed. The message follows the field's name.
pub(super) fn text_fence_problem(column: &FenceColumn) -> Option<String> {
    let is_number = [
        "bigint",
        "numeric",
        "integer",
        "smallint",
        "real",
        "double precision",
    ]
    .contains(&column.type_.as_str());
    (!is_number).then(|| {
        format!(
            " compares epochs as {}: they sort numerically only while all are padded to one width, which \
             fencedlock cannot check: make {} bigint, and store and compare the epoch unmodified",
            column.type_, column.name
        )
    })
}

/// Names the defect, given the statement and the failed probe. Pure.
pub(super) fn defect_name(
    statement: &Statement,
    writes: WritesPerEpoch,
    probe: Probe,
    failure: ProbeFailure,
) -> Option<&'static str> {
    Some(match (statement.comparison, writes, probe, failure) {
        (_, _, Probe::RecreatedRefused, ProbeFailure::Accepted) if statement.inserts => {
            "InsertAfterDelete"
        }
        (Comparison::Absent, _, _, ProbeFailure::Accepted) => "UnconditionalUpdate",
        (Comparison::InSubquery, _, _, ProbeFailure::Accepted) => "FenceInAnotherRow",
        (_, _, Probe::MissingClaimRefused, ProbeFailure::Accepted) => "EpochZeroAccepted",
        (_, _, Probe::EnormousRefused, ProbeFailure::Accepted) => return None,
        (_, _, _, ProbeFailure::Accepted) if !statement.stores_epoch => "FenceNotStored",
        (Comparison::LessOrEqual, WritesPerEpoch::Once, _, ProbeFailure::Accepted) => {
            "EqualEpochsAccepted"
        }
        (Comparison::Less, WritesPerEpoch::Many, _, ProbeFailure::Refused) => "EqualEpochsRefused",
        (_, _, _, ProbeFailure::Refused) => "OwnerRefused",
        (_, _, _, ProbeFailure::Accepted) => return None,
    })
}

/// A hash of everything in the tables that a proof rests on: columns, defaults, constraints, triggers, rules,
/// policies.
pub(super) async fn digest(
    session: &Session,
    tables: &[GuardedTable],
    declared: &ConditionalUpdate,
) -> Result<String, StoreError> {
    let sql = include_str!("queries/definitions.sql");
    let oids: Vec<u32> = tables.iter().map(|table| table.oid).collect();
    let rows = session.query(sql, &[&oids]).await?;

    let mut texts: Vec<String> = rows
        .iter()
        .map(|row| {
            row.get::<_, Option<String>>("definition")
                .unwrap_or_default()
        })
        .collect();
    texts.push(serde_json::to_string(declared).unwrap_or_default());
    Ok(format!("sha256:{}", hash(texts.iter().map(String::as_str))))
}

/// Returns the reason why an accepted write may be lost: an UNLOGGED table, or a writer with
/// `synchronous_commit` off.
pub(super) async fn durability_problem(
    session: &Session,
    tables: &[GuardedTable],
    writers: &[String],
) -> Result<Option<String>, StoreError> {
    let sql = include_str!("queries/durability.sql");
    let oids: Vec<u32> = tables.iter().map(|table| table.oid).collect();
    let row = session.query_opt(sql, &[&oids, &writers]).await?;
    Ok(row.map(|row| row.get("message")))
}

/// The partitions of the declared tables, as schema and name.
pub(super) async fn partitions(
    session: &Session,
    installed: &InstalledGuard,
) -> Result<Vec<(String, String)>, StoreError> {
    let oids: Vec<u32> = installed
        .tables
        .iter()
        .filter(|table| !table.is_root)
        .map(|table| table.oid)
        .collect();
    let sql = include_str!("queries/table_names.sql");
    let rows = session.query(sql, &[&oids]).await?;
    Ok(rows
        .iter()
        .map(|row| (row.get("schema"), row.get("name")))
        .collect())
}

/// A trigger that may change the fence of some rows, so that the canary row is not representative.
pub(super) async fn interfering_trigger(
    session: &Session,
    tables: &[GuardedTable],
    declared: &ConditionalUpdate,
) -> Result<Option<String>, StoreError> {
    let sql = include_str!("queries/interfering_trigger.sql");
    let oids: Vec<u32> = tables.iter().map(|table| table.oid).collect();
    let row = session
        .query_opt(sql, &[&oids, &declared.fence_column])
        .await?;

    Ok(row.map(|row| {
        format!(
            "trigger {} of {} may change {:?} of some rows, so a probe of one row proves nothing about the \
             others: make the trigger leave that column unchanged",
            row.get::<_, String>("name"),
            row.get::<_, String>("relation"),
            declared.fence_column
        )
    }))
}
