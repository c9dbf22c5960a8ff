//! Derives a boundary's `Reconciled` condition from the state of its ledger. Pure.

use std::time::Duration;

use fencedlock_core::{
    api::{
        Ledger, Reason, ShortDuration,
        conditions::{ConditionDraft, Truth, boundary as on_boundary},
    },
    util::text::shorten,
};

/// The summary of a ledger that the operator evaluates.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Operations that were sent and whose outcome is unknown for too long.
    pub overdue: u64,
    /// The work item of the oldest overdue operation, for the condition's message.
    pub example: Option<String>,
    /// The time until the next unsettled operation becomes overdue.
    pub next: Option<Duration>,
    /// Work items that may have taken effect more than once.
    pub repeated: u64,
    /// The triggers on the table that are always enabled, and those that mark a guard whose checks the ledger calls.
    pub triggers: Vec<String>,
}

/// The default age at which an operation of unknown outcome is reported.
pub const UNKNOWN_AFTER: Duration = Duration::from_mins(15);

/// The result of the last read of a ledger.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LedgerState {
    /// The ledger has not been read yet.
    NotYet,
    /// The read failed with this error.
    Unreadable(String),
    /// The ledger's summary.
    Counts(Counts),
}

/// The inputs of the `Reconciled` condition.
#[derive(Clone, Copy, Debug)]
pub struct LedgerFacts<'a> {
    /// `spec.external.ledger`.
    pub ledger: &'a Ledger,
    /// The triggers of the enforcing guards that the lock's other boundaries declare on the table and have
    /// installed.
    pub guards: &'a [String],
    /// The result of the last read.
    pub seen: &'a LedgerState,
}

/// The age at which an operation of unknown outcome is reported.
pub fn unknown_after(ledger: &Ledger) -> Duration {
    ledger
        .unknown_after
        .map_or(UNKNOWN_AFTER, ShortDuration::get)
}

/// Whether one of the lock's enforcing guards is installed on the table.
pub fn is_fenced(counts: &Counts, guards: &[String]) -> bool {
    counts
        .triggers
        .iter()
        .any(|trigger| guards.contains(trigger))
}

/// Computes the `Reconciled` condition.
pub fn reconciled(facts: &LedgerFacts<'_>) -> ConditionDraft {
    let LedgerFacts {
        ledger,
        guards,
        seen,
    } = *facts;
    let table = format!("{}.{}", ledger.schema, ledger.table);
    let finding = |truth, reason, text: String| {
        ConditionDraft::new(on_boundary::RECONCILED, truth, reason, text)
    };

    let counts = match seen {
        LedgerState::NotYet => {
            return finding(
                Truth::Unknown,
                Reason::LedgerUnread,
                format!("the operator has not read ledger {table} yet"),
            );
        }
        LedgerState::Unreadable(error) => {
            return finding(
                Truth::Unknown,
                Reason::LedgerUnread,
                format!("the operator cannot read ledger {table}: {error}"),
            );
        }
        LedgerState::Counts(counts) => counts,
    };

    if !is_fenced(counts, guards) {
        let text = format!(
            "ledger {table} has no enforcing guard of this lock, so a former owner can write to it: list \
             it in spec.postgres.tables of a WriteBoundary of the lock, mode Enforce, in the ledger's \
             database. If that boundary has only transactions, apply the output of fencedlock ledger print again"
        );
        return finding(Truth::False, Reason::LedgerNotFenced, text);
    }

    let after = ledger
        .unknown_after
        .map_or_else(|| "15m".to_owned(), |after| after.to_string());
    if counts.overdue > 0 {
        let text = overdue_message(counts, &table, &after);
        return finding(Truth::False, Reason::OutcomesUnknown, text);
    }

    if counts.repeated > 0 {
        let text = repeated_message(counts, &table);
        return finding(Truth::False, Reason::SentMoreThanOnce, text);
    }

    finding(
        Truth::True,
        Reason::Reconciled,
        format!(
            "no operation in ledger {table} has had an unknown outcome for longer than {after}"
        ),
    )
}

/// Describes the operations whose outcome has been unknown for longer than `after`.
fn overdue_message(counts: &Counts, table: &str, after: &str) -> String {
    let example = counts
        .example
        .as_deref()
        .map_or_default(|item| format!(" (oldest: {:?})", shorten(item, 80)));
    let (operations, have) = if counts.overdue == 1 {
        ("operation", "has")
    } else {
        ("operations", "have")
    };

    format!(
        "{} {operations} in ledger {table} {have} had an unknown outcome for longer than \
             {after}{example}: check with the receiver, and settle them (fencedlock ledger)",
        counts.overdue
    )
}

/// Describes the work items that were sent more than once.
fn repeated_message(counts: &Counts, table: &str) -> String {
    let (items, were) = if counts.repeated == 1 {
        ("work item", "was")
    } else {
        ("work items", "were")
    };

    format!(
        "{} {items} in ledger {table} {were} sent more than once and may have taken effect more than \
             once: check each one with the receiver, correct it, and settle it (fencedlock ledger)",
        counts.repeated
    )
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn ledger_state_determines_the_reconciled_condition() {
        let ledger: Ledger = serde_json::from_value(
            json!({"connection": {"secretKeyRef": {"name": "s", "key": "url"}}, "schema": "public",
                "table": "charges"}),
        )
        .unwrap();
        let guards = ["fencedlock_a".to_owned()];
        let healthy = Counts {
            triggers: guards.to_vec(),
            next: Some(Duration::from_secs(1)),
            ..Counts::default()
        };
        let overdue = Counts {
            overdue: 1,
            example: Some("invoice-7".into()),
            ..healthy.clone()
        };
        let repeated = Counts {
            repeated: 2,
            ..healthy.clone()
        };
        let unguarded = Counts {
            triggers: vec!["fencedlock_b".into()],
            ..overdue.clone()
        };
        let both = Counts {
            repeated: 1,
            ..overdue.clone()
        };
        for (seen, expected) in [
            (LedgerState::NotYet, (Truth::Unknown, Reason::LedgerUnread)),
            (
                LedgerState::Unreadable("gone".into()),
                (Truth::Unknown, Reason::LedgerUnread),
            ),
            (
                LedgerState::Counts(healthy.clone()),
                (Truth::True, Reason::Reconciled),
            ),
            (
                LedgerState::Counts(overdue.clone()),
                (Truth::False, Reason::OutcomesUnknown),
            ),
            (
                LedgerState::Counts(repeated),
                (Truth::False, Reason::SentMoreThanOnce),
            ),
            (
                LedgerState::Counts(both),
                (Truth::False, Reason::OutcomesUnknown),
            ),
            (
                LedgerState::Counts(unguarded),
                (Truth::False, Reason::LedgerNotFenced),
            ),
        ] {
            let finding = reconciled(&LedgerFacts {
                ledger: &ledger,
                guards: &guards,
                seen: &seen,
            });
            assert_eq!((finding.status, finding.reason), expected, "{seen:?}");
        }
    }
}
