//! Pure helpers for SQL expressions, shared by the statement parser and the comparison check.

use sqlparser::ast::{BinaryOperator, DataType, ExactNumberInfo, Expr, Value};

pub(super) fn disjuncts(expression: &Expr) -> Vec<&Expr> {
    match expression {
        Expr::Nested(inner) => disjuncts(inner),
        Expr::BinaryOp {
            left,
            op: BinaryOperator::Or,
            right,
        } => [disjuncts(left), disjuncts(right)].concat(),
        other => vec![other],
    }
}

/// Whether the expression's casts preserve every epoch: none can make two epochs equal or overflow on a large
/// one.
pub(super) fn preserves_epochs(expression: &Expr) -> bool {
    match expression {
        Expr::Nested(inner) => preserves_epochs(inner),
        Expr::Cast {
            expr, data_type, ..
        } => {
            matches!(
                data_type,
                DataType::BigInt(None)
                    | DataType::Int8(None)
                    | DataType::Numeric(ExactNumberInfo::None)
            ) && preserves_epochs(expr)
        }
        _ => true,
    }
}

/// The form in which a statement compares the fence column with the epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Comparison {
    /// There is no comparison.
    Absent,
    /// A subquery, which is not re-evaluated after waiting for the row lock.
    InSubquery,
    /// `fence < epoch`.
    Less,
    /// `fence <= epoch`.
    LessOrEqual,
    /// An unrecognised form.
    Unrecognised,
}

/// Strips parentheses and value-preserving casts. Keeps casts with a length, which could truncate one key to
/// another.
pub(super) fn strip_lossless_casts(expression: &Expr) -> &Expr {
    match expression {
        Expr::Nested(inner) => strip_lossless_casts(inner),
        Expr::Cast {
            expr, data_type, ..
        } if is_lossless(data_type) => strip_lossless_casts(expr),
        other => other,
    }
}

/// Strips parentheses and all casts. Used for the payload, whose converted value is not compared.
pub(super) fn strip_casts(expression: &Expr) -> &Expr {
    match expression {
        Expr::Nested(inner) | Expr::Cast { expr: inner, .. } => strip_casts(inner),
        other => other,
    }
}

const fn is_lossless(type_: &DataType) -> bool {
    matches!(
        type_,
        DataType::BigInt(None)
            | DataType::Int8(None)
            | DataType::Integer(None)
            | DataType::Int(None)
            | DataType::Int4(None)
            | DataType::Numeric(ExactNumberInfo::None)
            | DataType::Text
            | DataType::Varchar(None)
            | DataType::CharacterVarying(None)
            | DataType::Uuid
            | DataType::JSON
            | DataType::JSONB
    )
}

pub(super) fn is_parameter(expression: &Expr, number: u8) -> bool {
    let placeholder = Value::Placeholder(format!("${number}"));
    matches!(strip_lossless_casts(expression), Expr::Value(value) if value.value == placeholder)
}

pub(super) fn conjuncts(expression: &Expr) -> Vec<&Expr> {
    match expression {
        Expr::Nested(inner) => conjuncts(inner),
        Expr::BinaryOp {
            left,
            op: BinaryOperator::And,
            right,
        } => [conjuncts(left), conjuncts(right)].concat(),
        other => vec![other],
    }
}
