//! Checks that probe results for the reserved row hold for every row. The probes test only that row, so the
//! comparison must depend only on the fence, the holder and the parameters.
//!
//! The check is pure and deliberately narrow: an unrecognised form is never proven. Additional `AND`
//! conditions are allowed, because they can only refuse more writes.

use fencedlock_core::api::WritesPerEpoch;
use sqlparser::ast::{BinaryOperator, Expr, Value};

use super::{
    expressions::{
        Comparison, conjuncts, disjuncts, is_parameter, preserves_epochs, strip_lossless_casts,
    },
    parse::Analyser,
};

/// Returns the equivalent operator for swapped operands.
fn mirrored(op: &BinaryOperator) -> BinaryOperator {
    match op {
        BinaryOperator::Lt => BinaryOperator::Gt,
        BinaryOperator::LtEq => BinaryOperator::GtEq,
        BinaryOperator::Gt => BinaryOperator::Lt,
        BinaryOperator::GtEq => BinaryOperator::LtEq,
        other => other.clone(),
    }
}

/// The value that the statement assigns to `column`.
fn value_written_to<'a>(written: &[(String, &'a Expr)], column: &str) -> Option<&'a Expr> {
    written
        .iter()
        .find(|(name, _)| name == column)
        .map(|(_, value)| *value)
}

/// The value of a literal that is a non-negative integer.
fn number_literal(expression: &Expr) -> Option<u64> {
    match strip_lossless_casts(expression) {
        Expr::Value(value) => match &value.value {
            Value::Number(number, _) => number.parse::<u64>().ok(),
            _ => None,
        },
        _ => None,
    }
}

/// A recognised form of the fence comparison.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ComparisonForm {
    /// `fence < epoch`
    Less,
    /// `fence <= epoch`
    LessOrEqual,
    /// `fence < epoch OR holder = $n`. Combined with `fence <= epoch`, it accepts an equal epoch only from
    /// its holder.
    LessOrSameHolder,
    /// `fence < epoch OR fence = epoch AND holder = $n`
    LessOrSameOwner,
}

impl Analyser<'_> {
    /// Returns a message to append to the field's name if results for the reserved row may not hold for other
    /// rows.
    pub(super) fn unprovable(
        &self,
        selection: Option<&Expr>,
        written: &[(String, &Expr)],
        table_name: &str,
        writes: WritesPerEpoch,
    ) -> Option<String> {
        let fence = &self.declared.fence_column;
        let epoch = self.declared.parameters.epoch;
        let stored = value_written_to(written, fence);
        if !stored.is_some_and(|value| Self::is_input(value, epoch, Some(fence))) {
            return Some(format!(
                "does not store the epoch unmodified: write SET {fence} = ${epoch}"
            ));
        }

        let form = |conjunct| match self.comparison(conjunct, table_name) {
            Some(Comparison::Less) => Some(ComparisonForm::Less),
            Some(_) => Some(ComparisonForm::LessOrEqual),
            None => self.disjunction(conjunct, table_name),
        };
        let forms: Vec<_> = selection
            .into_iter()
            .flat_map(conjuncts)
            .filter_map(form)
            .collect();
        let has = |form| forms.contains(&form);

        if let Some((column, holder)) = self
            .declared
            .holder_column
            .as_ref()
            .zip(self.declared.parameters.holder)
        {
            let stored = value_written_to(written, column);
            if !has(ComparisonForm::Less)
                && !stored.is_some_and(|value| Self::is_input(value, holder, Some(column)))
            {
                return Some(format!(
                    "does not store the holder unmodified: write SET {column} = ${holder}"
                ));
            }
        }

        let names_holder = self.declared.parameters.holder.is_some();
        let is_enough = has(ComparisonForm::Less)
            || writes == WritesPerEpoch::Many
                && (has(ComparisonForm::LessOrSameOwner)
                    || has(ComparisonForm::LessOrEqual)
                        && (!names_holder || has(ComparisonForm::LessOrSameHolder)));

        let required = match (writes, names_holder) {
            (WritesPerEpoch::Many, false) => format!("{fence} <= ${epoch}"),
            (WritesPerEpoch::Many, true) => {
                format!("({fence} < ${epoch} OR {fence} = ${epoch} AND holder = $n)")
            }
            _ => format!("{fence} < ${epoch}"),
        };
        (!is_enough).then(|| {
            format!(
                "lacks the top-level condition AND {required}, so a probe of one row proves nothing \
                     about the others: add it"
            )
        })
    }

    /// Recognises `fence < epoch` and `fence <= epoch`, in either operand order.
    pub(super) fn comparison(&self, expression: &Expr, table_name: &str) -> Option<Comparison> {
        let Expr::BinaryOp { left, op, right } = strip_lossless_casts(expression) else {
            return None;
        };

        let fence = self.declared.fence_column.as_str();
        let is_fence = |side: &Expr| Self::target_column(side, Some(fence), table_name).is_some();
        let is_epoch =
            |side: &Expr| Self::is_input(side, self.declared.parameters.epoch, Some(fence));
        if !(preserves_epochs(left) && preserves_epochs(right)) {
            return None;
        }

        match op {
            BinaryOperator::Lt if is_fence(left) && is_epoch(right) => Some(Comparison::Less),
            BinaryOperator::LtEq if is_fence(left) && is_epoch(right) => {
                Some(Comparison::LessOrEqual)
            }
            BinaryOperator::Gt if is_epoch(left) && is_fence(right) => Some(Comparison::Less),
            BinaryOperator::GtEq if is_epoch(left) && is_fence(right) => {
                Some(Comparison::LessOrEqual)
            }
            _ => None,
        }
    }

    /// Whether the expression excludes epoch 0, as `epoch > 0` does.
    pub(super) fn is_above_zero(&self, expression: &Expr) -> bool {
        let Expr::BinaryOp { left, op, right } = strip_lossless_casts(expression) else {
            return false;
        };

        let is_epoch = |side: &Expr| is_parameter(side, self.declared.parameters.epoch);
        let (op, number) = match (is_epoch(left), is_epoch(right)) {
            (true, false) => (op.clone(), number_literal(right)),
            (false, true) => (mirrored(op), number_literal(left)),
            _ => return false,
        };

        match op {
            BinaryOperator::Gt => number.is_some(),
            BinaryOperator::GtEq => number.is_some_and(|number| number > 0),
            BinaryOperator::NotEq => number == Some(0),
            _ => false,
        }
    }

    /// Recognises a disjunction that accepts a higher epoch, or else only the stored holder.
    fn disjunction(&self, expression: &Expr, table_name: &str) -> Option<ComparisonForm> {
        let (column, holder) = self
            .declared
            .holder_column
            .as_deref()
            .zip(self.declared.parameters.holder)?;

        let fence = self.declared.fence_column.as_str();
        let epoch = self.declared.parameters.epoch;
        let equals = |expression: &Expr, column: &str, parameter: u8| {
            Self::is_column_equal_to(expression, table_name, column, parameter)
        };

        let mut has_less = false;
        let mut holder_needs_equal_epoch = true;
        let mut has_holder = false;

        for part in disjuncts(expression) {
            if self.comparison(part, table_name) == Some(Comparison::Less) {
                has_less = true;
                continue;
            }

            let conditions = conjuncts(part);
            let is_held = conditions
                .iter()
                .any(|condition| equals(condition, column, holder));
            if !is_held {
                return None;
            }

            has_holder = true;
            holder_needs_equal_epoch &= conditions
                .iter()
                .any(|condition| equals(condition, fence, epoch));
        }

        (has_less && has_holder).then_some(if holder_needs_equal_epoch {
            ComparisonForm::LessOrSameOwner
        } else {
            ComparisonForm::LessOrSameHolder
        })
    }

    /// Whether the expression is `column = $parameter`, in either operand order.
    fn is_column_equal_to(
        expression: &Expr,
        table_name: &str,
        column: &str,
        parameter: u8,
    ) -> bool {
        let Expr::BinaryOp {
            left,
            op: BinaryOperator::Eq,
            right,
        } = strip_lossless_casts(expression)
        else {
            return false;
        };

        [(left, right), (right, left)]
            .into_iter()
            .any(|(side, value)| {
                Self::target_column(side, Some(column), table_name).is_some()
                    && is_parameter(value, parameter)
            })
    }
}

#[cfg(test)]
mod tests {
    use fencedlock_core::api::PostgresTable;
    use serde_json::json;

    use super::*;
    use crate::statement::parse;

    /// Parses an UPDATE with this assignment and condition, and returns why its probe results may not hold
    /// for other rows.
    fn unprovable(set: &str, condition: &str, writes: WritesPerEpoch) -> Option<String> {
        let holder = condition.contains("$4") || set.contains("$4");
        let mut declared = json!({"parameters": {"key": 1, "payload": 2, "epoch": 3},
            "fenceColumn": "last_fence",
            "statement": format!("update report r set payload = $2, {set} where id = $1 and {condition}")});
        if holder {
            declared["parameters"]["holder"] = 4.into();
            declared["holderColumn"] = "holder".into();
        }
        let table = PostgresTable {
            schema: "public".into(),
            name: "report".into(),
        };
        parse(&serde_json::from_value(declared).unwrap(), &[table], writes)
            .unwrap()
            .unprovable
    }

    const SET: &str = "last_fence = $3";
    const HELD: &str = "last_fence = $3, holder = $4";

    #[test]
    fn standard_comparisons_hold_for_every_row() {
        use WritesPerEpoch::{Many, Once};
        for (set, condition, writes) in [
            (SET, "last_fence < $3", Once),
            (SET, "$3::bigint > (r.last_fence)", Once),
            (SET, "last_fence < $3 and not is_archived", Once),
            (SET, "$3 < last_fence + 1000 and last_fence < $3", Once),
            (SET, "last_fence <= $3 and $3 > 0", Many),
            (SET, "last_fence < $3", Many),
            (
                HELD,
                "(last_fence < $3 or last_fence = $3 and holder = $4)",
                Many,
            ),
            (
                HELD,
                "(holder = $4 and $3 = last_fence or (last_fence < $3))",
                Many,
            ),
            (
                HELD,
                "last_fence <= $3 and (last_fence < $3 or holder = $4)",
                Many,
            ),
            (
                "last_fence = $3::bigint, holder = $4",
                "last_fence < $3 and $4 <> ''",
                Once,
            ),
        ] {
            assert_eq!(
                unprovable(set, condition, writes),
                None,
                "{set} … {condition}"
            );
        }
    }

    /// Each of these admits a former owner on a row that differs from the reserved one.
    #[test]
    fn comparison_that_depends_on_other_inputs_is_never_proven() {
        use WritesPerEpoch::{Many, Once};
        for (set, condition, writes) in [
            (SET, "(last_fence < $3 or is_forced)", Once),
            (
                SET,
                "(last_fence < $3 or (select x.is_forced from report x where x.id = $1))",
                Once,
            ),
            (
                SET,
                "(last_fence < $3 or exists (select 1 from report x where x.payload = 'force'))",
                Once,
            ),
            (
                SET,
                "$3 < last_fence + 1000 and (last_fence < $3 or is_forced)",
                Once,
            ),
            (
                SET,
                "last_fence <= $3 and (last_fence < $3 or is_draft)",
                Once,
            ),
            (SET, "(last_fence < $3 or $2 = 'force')", Once),
            (SET, "(last_fence < $3 or $1 like 'draft-%')", Once),
            (
                SET,
                "(last_fence < $3 or current_setting('app.force', true) = 'on')",
                Once,
            ),
            (SET, "(last_fence < $3 or current_user = 'batch')", Once),
            (
                SET,
                "(last_fence < $3 or to_jsonb(r.*)->>'is_forced' = 'true')",
                Once,
            ),
            (SET, "last_fence % 1000 < $3 % 1000", Once),
            (SET, "coalesce(last_fence, 0) < $3", Once),
            (SET, "last_fence::int < $3", Once),
            (SET, "last_fence <> $3", Once),
            (SET, "(last_fence < $3 or last_fence = $3)", Once),
            (
                "last_fence = case when $2 = 'draft' then last_fence else $3 end",
                "last_fence < $3",
                Once,
            ),
            (
                "last_fence = case when is_draft then last_fence else $3 end",
                "last_fence < $3",
                Once,
            ),
            (
                "last_fence = least($3, last_fence)",
                "last_fence < $3",
                Once,
            ),
            ("note = $3", "last_fence < $3", Once),
            (HELD, "last_fence <= $3 and $4 <> ''", Many),
            (
                HELD,
                "(last_fence < $3 or last_fence = $3 and holder = $4 or is_forced)",
                Many,
            ),
            (HELD, "(last_fence < $3 or holder = $4)", Many),
            (
                HELD,
                "(last_fence < $3 or holder = $4 or last_fence = $3 and holder = $4)",
                Many,
            ),
            (
                "last_fence = $3, holder = case when is_draft then holder else $4 end",
                "(last_fence < $3 or last_fence = $3 and holder = $4)",
                Many,
            ),
        ] {
            assert!(
                unprovable(set, condition, writes).is_some(),
                "{set} … {condition}"
            );
        }
    }
}
