//! Static checks of a declared statement for the manifest audit. They use the same parser that decides
//! whether a statement is run. They do not query a database, so they cannot check types, privileges or
//! triggers.

use fencedlock_core::api::{ConditionalUpdate, PostgresTable, WritesPerEpoch};

use super::{
    error::{SELECT_THEN_UPDATE, StatementError},
    expressions::Comparison,
    parse::{analyse, parse_sql, takes_advisory_lock},
};

/// A mistake that is detectable from a statement's text.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mistake {
    /// The statement takes an advisory lock, which refuses no write.
    AdvisoryLock,
    /// The fence is checked by a separate SELECT or a subquery.
    SeparateSelect,
    /// The epoch is not compared or not stored.
    Unconditional,
    /// An equal epoch is accepted, although one write per epoch is declared.
    EqualAccepted,
    /// An equal epoch is refused, although many writes per epoch are declared.
    EqualRefused,
    /// An unset epoch (0) is accepted on a row that no owner has written.
    ZeroAccepted,
    /// The statement has a form that cannot be proven.
    NotProvable,
}

/// Returns the first mistake in a statement, with a message to append to the field's name.
pub fn mistake(
    declared: &ConditionalUpdate,
    tables: &[PostgresTable],
    writes: WritesPerEpoch,
) -> Option<(Mistake, String)> {
    let report = |mistake, reason: String| Some((mistake, reason));
    let statements = match parse_sql(&declared.statement) {
        Ok(statements) => statements,
        Err(reason) => return report(Mistake::NotProvable, reason.to_string()),
    };

    if takes_advisory_lock(&statements) {
        let reason = "takes an advisory lock, which coordinates writers but refuses no write: declare the \
                      write statement itself, including the epoch comparison";
        return report(Mistake::AdvisoryLock, reason.into());
    }

    let statement = match analyse(statements, declared, tables, writes) {
        Ok(statement) => statement,
        Err(StatementError::SelectThenUpdate) => {
            return report(Mistake::SeparateSelect, SELECT_THEN_UPDATE.into());
        }
        Err(reason) => return report(Mistake::NotProvable, reason.to_string()),
    };

    let fence = &declared.fence_column;
    let epoch = declared.parameters.epoch;
    match (statement.comparison, writes) {
        (Comparison::Absent, _) => {
            report(Mistake::Unconditional, format!("does not compare the epoch: add AND {fence} < ${epoch}"))
        }
        (Comparison::InSubquery, _) => report(
            Mistake::SeparateSelect,
            "reads the fence in a subquery, which PostgreSQL does not re-evaluate after waiting for the \
             row lock: keep the fence in the row that is written"
                .into(),
        ),
        _ if !statement.stores_epoch => report(
            Mistake::Unconditional,
            format!("compares with {fence} but never stores the epoch there: add SET {fence} = ${epoch}"),
        ),
        (Comparison::LessOrEqual, WritesPerEpoch::Once) => report(
            Mistake::EqualAccepted,
            format!(
                "compares with <=, so an equal epoch is accepted, but spec.writesPerEpoch is Once: write \
                 {fence} < ${epoch}, or declare Many"
            ),
        ),
        (Comparison::Less, WritesPerEpoch::Many) => report(
            Mistake::EqualRefused,
            format!(
                "compares with <, so the owner's second write is refused, but spec.writesPerEpoch is Many: \
                 write {fence} <= ${epoch} AND ${epoch} > 0, or declare Once"
            ),
        ),
        // A holder comparison already refuses epoch 0, because an unwritten row has no holder.
        (Comparison::LessOrEqual, _) if !statement.refuses_zero && declared.parameters.holder.is_none() => {
            report(
                Mistake::ZeroAccepted,
                format!(
                    "compares with <=, so an unset epoch (0) is accepted on a row that no owner has written: \
                 write {fence} <= ${epoch} AND ${epoch} > 0"
                ),
            )
        }
        _ => statement.unprovable.map(|reason| (Mistake::NotProvable, reason)),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn mistake_in(statement: &str, writes: WritesPerEpoch) -> Option<Mistake> {
        let declared = json!({"statement": statement, "parameters": {"key": 1, "payload": 2, "epoch": 3},
            "fenceColumn": "last_fence"});
        let tables = [PostgresTable {
            schema: "public".into(),
            name: "report".into(),
        }];
        mistake(&serde_json::from_value(declared).unwrap(), &tables, writes)
            .map(|(mistake, _)| mistake)
    }

    #[test]
    fn each_mistake_is_detected_from_the_statement_text() {
        use WritesPerEpoch::{Many, Once};
        let upsert = |fence: &str, stored: &str, compares: &str| {
            format!(
                "INSERT INTO report (id, payload, last_fence) VALUES ($1, $2, {fence}) ON CONFLICT (id) DO \
                 UPDATE SET payload = excluded.payload, last_fence = {stored} WHERE {compares}"
            )
        };
        let set = "UPDATE report SET payload = $2, last_fence = $3 WHERE id = $1";
        for (statement, writes, expected) in [
            (format!("{set} AND last_fence < $3 RETURNING id"), Once, None),
            (format!("{set} AND last_fence <= $3 AND $3 > 0 RETURNING id"), Many, None),
            (format!("{set} AND last_fence <= $3 AND 0 < $3"), Many, None),
            (format!("{set} AND last_fence <= $3 AND 1 <= $3"), Many, None),
            (format!("{set} AND last_fence <= $3 AND 1000 > $3"), Many, Some(Mistake::ZeroAccepted)),
            (format!("{set} AND last_fence <= $3 AND 1000 >= $3"), Many, Some(Mistake::ZeroAccepted)),
            (format!("{set} AND last_fence <= $3 RETURNING id"), Once, Some(Mistake::EqualAccepted)),
            (format!("{set} AND last_fence < $3 RETURNING id"), Many, Some(Mistake::EqualRefused)),
            (format!("{set} RETURNING id"), Once, Some(Mistake::Unconditional)),
            (
                "UPDATE report SET payload = $2 WHERE id = $1 AND last_fence < $3".into(),
                Once,
                Some(Mistake::Unconditional),
            ),
            (
                "UPDATE report SET payload = $2, last_fence = last_fence + 1 WHERE id = $1 AND last_fence \
                 < $3"
                    .into(),
                Once,
                Some(Mistake::Unconditional),
            ),
            (
                "SELECT last_fence FROM report WHERE id = $1; UPDATE report SET payload = $2, last_fence = \
                 $3 WHERE id = $1"
                    .into(),
                Once,
                Some(Mistake::SeparateSelect),
            ),
            (
                format!("{set} AND (SELECT last_fence FROM report WHERE id = $1) < $3"),
                Once,
                Some(Mistake::SeparateSelect),
            ),
            (format!("{set} AND last_fence = $3"), Once, Some(Mistake::NotProvable)),
            (format!("{set} AND last_fence::text < $3::text"), Once, Some(Mistake::NotProvable)),
            ("SELECT pg_advisory_xact_lock($1)".into(), Once, Some(Mistake::AdvisoryLock)),
            (
                format!("{set} AND last_fence < $3 AND pg_catalog.PG_TRY_advisory_lock(7)"),
                Once,
                Some(Mistake::AdvisoryLock),
            ),
            (format!("{set} AND last_fence < $3 AND payload <> 'pg_advisory_lock'"), Once, None),
            (format!("{set} AND last_fence < $3 OR true"), Once, Some(Mistake::NotProvable)),
            (format!("{set} AND last_fence BETWEEN 0 AND $3"), Once, Some(Mistake::NotProvable)),
            (format!("{set} AND last_fence < $3 + 1"), Once, Some(Mistake::NotProvable)),
            (format!("{set} AND last_fence > $3"), Once, Some(Mistake::NotProvable)),
            (
                format!("{set} AND last_fence < $3; UPDATE report SET payload = $2"),
                Once,
                Some(Mistake::NotProvable),
            ),
            ("DELETE FROM report WHERE id = $1".into(), Once, Some(Mistake::NotProvable)),
            (format!("{set} AND last_fence < $3{}", " AND true".repeat(480)), Once, None),
            (upsert("$3", "$3", "report.last_fence < excluded.last_fence"), Once, None),
            (upsert("$3::bigint", "excluded.last_fence", "report.last_fence < $3"), Once, None),
            (
                upsert("9223372036854775807", "$3", "report.last_fence < excluded.last_fence"),
                Once,
                Some(Mistake::NotProvable),
            ),
            (upsert("0", "excluded.last_fence", "report.last_fence < $3"), Once, Some(Mistake::NotProvable)),
            (upsert("0", "$3", "report.last_fence < $3"), Once, Some(Mistake::NotProvable)),
            (
                upsert(
                    "CASE WHEN $2 = 'x' THEN 9 ELSE $3 END",
                    "$3",
                    "report.last_fence < excluded.last_fence",
                ),
                Once,
                Some(Mistake::NotProvable),
            ),
            (
                "INSERT INTO report (id, payload) VALUES ($1, $2) ON CONFLICT (id) DO UPDATE SET payload = \
                 $2, last_fence = $3 WHERE report.last_fence < $3"
                    .into(),
                Once,
                Some(Mistake::NotProvable),
            ),
            (
                format!("{set} AND last_fence < $3{}", " AND true".repeat(600)),
                Once,
                Some(Mistake::NotProvable),
            ),
            ("UPDAT report".into(), Once, Some(Mistake::NotProvable)),
        ] {
            assert_eq!(mistake_in(&statement, writes), expected, "{statement}");
        }
    }
}
