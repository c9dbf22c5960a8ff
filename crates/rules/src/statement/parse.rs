//! Parses a declared statement without a database. A statement is refused, and never run, unless it can be
//! shown to touch only one row of the declared tables.

use std::{collections::BTreeSet, fmt, ops::ControlFlow};

use fencedlock_core::api::{ConditionalUpdate, PostgresTable, WritesPerEpoch};
use sqlparser::{
    ast::{
        Assignment, AssignmentTarget, BinaryOperator, ConflictTarget, Expr, Ident, InTarget,
        Insert, ObjectName, OnConflictAction, OnInsert, SetExpr, Statement as Sql, TableFactor,
        TableObject, Update, Value,
    },
    dialect::PostgreSqlDialect,
    keywords::Keyword,
    parser::Parser,
    tokenizer::{Token, TokenWithSpan, Tokenizer},
};

use super::{
    error::{MAX_DEPTH, StatementError},
    expressions::{
        Comparison, conjuncts, is_parameter, preserves_epochs, strip_casts, strip_lossless_casts,
    },
    walk::{any_expression, visit_expressions, visit_relations},
};

/// The analysis of a statement that is allowed to run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Statement {
    /// The index of the written table among the declared tables.
    pub table: usize,
    /// The column that the key is compared with.
    pub key: String,
    /// The column that the payload goes to.
    pub payload: String,
    /// Every column that it writes.
    pub columns: BTreeSet<String>,
    /// Whether it inserts when there is no row.
    pub inserts: bool,
    pub comparison: Comparison,
    /// Whether it stores the epoch in the fence column, in whatever form.
    pub stores_epoch: bool,
    /// Whether it refuses an epoch of 0 by itself.
    pub(crate) refuses_zero: bool,
    /// The first schema-qualified table name in the statement, if any.
    pub qualified: Option<String>,
    /// The names of the called functions, case-folded as by the server.
    pub functions: BTreeSet<String>,
    /// All names used as columns. One that is not a column would be a function call in attribute notation.
    pub column_names: BTreeSet<String>,
    /// The cause, if probe results for one row may not hold for the others.
    pub unprovable: Option<String>,
}

/// Parses and analyses a declared conditional update.
///
/// # Errors
/// Returns the problem and its remedy if the statement must not be run.
pub fn parse(
    declared: &ConditionalUpdate,
    tables: &[PostgresTable],
    writes: WritesPerEpoch,
) -> Result<Statement, StatementError> {
    analyse(parse_sql(&declared.statement)?, declared, tables, writes)
}

/// Analyses a declared conditional update whose SQL is already parsed.
pub(crate) fn analyse(
    mut statements: Vec<Sql>,
    declared: &ConditionalUpdate,
    tables: &[PostgresTable],
    writes: WritesPerEpoch,
) -> Result<Statement, StatementError> {
    if statements.len() > 1 {
        return Err(if matches!(statements[0], Sql::Query(_)) {
            StatementError::SelectThenUpdate
        } else {
            StatementError::SeveralStatements
        });
    }

    let sql = statements.pop().ok_or(StatementError::Empty)?;

    check_form(&sql)?;
    let (functions, names) = check_expressions(&sql, declared)?;
    check_relations(&sql, tables)?;

    let analyser = Analyser {
        declared,
        tables,
        writes,
    };
    let mut statement = match &sql {
        Sql::Update(update) => analyser.update(update),
        Sql::Insert(insert) => analyser.insert(insert),
        _ => Err(StatementError::NotAWrite),
    }?;

    statement.functions = functions;
    statement.column_names = names;
    let qualified = visit_relations(&sql, |name| {
        if name.0.len() > 1 {
            ControlFlow::Break(name.to_string())
        } else {
            ControlFlow::Continue(())
        }
    });
    statement.qualified = qualified.break_value();

    Ok(statement)
}

/// Refuses statement types that can never be proven. Runs before the more detailed checks.
fn check_form(sql: &Sql) -> Result<(), StatementError> {
    match sql {
        Sql::Update(_) | Sql::Insert(_) => Ok(()),
        Sql::Delete(_) => Err(StatementError::Delete),
        Sql::Query(_) => Err(StatementError::Query),
        _ => Err(StatementError::NotAWrite),
    }
}

/// Parses SQL text into statements.
///
/// # Errors
/// Fails if the text is not valid PostgreSQL or exceeds `MAX_DEPTH`.
pub(crate) fn parse_sql(statement: &str) -> Result<Vec<Sql>, StatementError> {
    let failed = |error: &dyn fmt::Display| StatementError::Syntax(error.to_string());
    let dialect = PostgreSqlDialect {};
    let tokens = Tokenizer::new(&dialect, statement)
        .tokenize_with_location()
        .map_err(|error| failed(&error))?;

    let count = tokens.iter().filter(|token| may_add_depth(token)).count();
    if count > MAX_DEPTH {
        return Err(StatementError::TooDeep { count });
    }

    Parser::new(&dialect)
        .with_tokens_with_locations(tokens)
        .parse_statements()
        .map_err(|error| failed(&error))
}

/// Whether a token is a keyword or an operator, which can add a level to the syntax tree.
fn may_add_depth(token: &TokenWithSpan) -> bool {
    match &token.token {
        Token::Word(word) => word.keyword != Keyword::NoKeyword,
        Token::Whitespace(_)
        | Token::Comma
        | Token::Period
        | Token::LParen
        | Token::RParen
        | Token::Number(..)
        | Token::SingleQuotedString(_)
        | Token::Placeholder(_) => false,
        _ => true,
    }
}

/// Whether any statement calls an advisory lock function.
pub(crate) fn takes_advisory_lock(statements: &[Sql]) -> bool {
    statements
        .iter()
        .any(|sql| any_expression(sql, is_advisory_lock_call))
}

fn is_advisory_lock_call(expression: &Expr) -> bool {
    match expression {
        Expr::Function(function) => parts(&function.name)
            .and_then(|mut parts| parts.pop())
            .is_some_and(|name| {
                name.starts_with("pg_advisory_") || name.starts_with("pg_try_advisory_")
            }),
        _ => false,
    }
}

/// Lowercases an unquoted identifier, as the server does.
fn case_folded(ident: &Ident) -> String {
    if ident.quote_style.is_some() {
        ident.value.clone()
    } else {
        ident.value.to_lowercase()
    }
}

/// The case-folded parts of a qualified name. `None` if one is not an identifier.
fn parts(name: &ObjectName) -> Option<Vec<String>> {
    name.0
        .iter()
        .map(|part| part.as_ident().map(case_folded))
        .collect()
}

/// The index of the declared table that matches a name, if exactly one does.
fn table_index(name: &ObjectName, tables: &[PostgresTable]) -> Option<usize> {
    let parts = parts(name)?;
    let is_match = |table: &PostgresTable| match parts.as_slice() {
        [name] => table.name == *name,
        [schema, name] => table.schema == *schema && table.name == *name,
        _ => false,
    };

    let mut indexes = tables
        .iter()
        .enumerate()
        .filter(|(_, table)| is_match(table))
        .map(|(index, _)| index);
    indexes.next().filter(|_| indexes.next().is_none())
}

/// Refuses a statement that uses a table other than the declared ones.
fn check_relations(sql: &Sql, tables: &[PostgresTable]) -> Result<(), StatementError> {
    let unknown = visit_relations(sql, |name| match table_index(name, tables) {
        Some(_) => ControlFlow::Continue(()),
        None => ControlFlow::Break(name.to_string()),
    });

    match unknown {
        ControlFlow::Break(name) => Err(StatementError::UnknownTable { name }),
        ControlFlow::Continue(()) => Ok(()),
    }
}

/// Checks that every parameter is declared and used, and refuses unsupported calls and operators. Returns the
/// function names and the column names.
fn check_expressions(
    sql: &Sql,
    declared: &ConditionalUpdate,
) -> Result<(BTreeSet<String>, BTreeSet<String>), StatementError> {
    let parameters = &declared.parameters;
    let known: BTreeSet<u8> = [
        Some(parameters.key),
        Some(parameters.payload),
        Some(parameters.epoch),
        parameters.holder,
    ]
    .into_iter()
    .flatten()
    .collect();

    let mut names = UsedNames::default();
    let problem = visit_expressions(sql, |expression| names.record(expression, &known));
    if let ControlFlow::Break(problem) = problem {
        return Err(problem);
    }

    match known
        .iter()
        .find(|number| !names.parameters.contains(*number))
    {
        Some(number) => Err(StatementError::UnusedParameter { number: *number }),
        None => Ok((names.functions, names.columns)),
    }
}

/// The parameters, functions and columns that a statement uses.
#[derive(Default)]
struct UsedNames {
    parameters: BTreeSet<u8>,
    functions: BTreeSet<String>,
    columns: BTreeSet<String>,
}

impl UsedNames {
    /// Records the name in one expression, or breaks with the reason why the statement must not be run. `known` are
    /// the numbers of the declared parameters.
    fn record(&mut self, expression: &Expr, known: &BTreeSet<u8>) -> ControlFlow<StatementError> {
        match expression {
            Expr::Value(value) => {
                if let Value::Placeholder(text) = &value.value {
                    match text
                        .strip_prefix('$')
                        .and_then(|number| number.parse::<u8>().ok())
                        .filter(|number| known.contains(number))
                    {
                        Some(number) => drop(self.parameters.insert(number)),
                        None => {
                            return ControlFlow::Break(StatementError::UndeclaredParameter {
                                text: text.clone(),
                            });
                        }
                    }
                }
            }
            Expr::Function(function) => match parts(&function.name).as_deref() {
                Some([name]) => drop(self.functions.insert(name.clone())),
                Some([schema, name]) if schema == "pg_catalog" => {
                    self.functions.insert(name.clone());
                }
                _ => {
                    return ControlFlow::Break(StatementError::CustomFunction {
                        name: function.name.to_string(),
                    });
                }
            },
            Expr::Identifier(name) => drop(self.columns.insert(case_folded(name))),
            Expr::CompoundIdentifier(path) => self.columns.extend(path.last().map(case_folded)),
            Expr::CompoundFieldAccess { .. } => {
                return ControlFlow::Break(StatementError::FieldAccess {
                    expression: expression.to_string(),
                });
            }
            Expr::BinaryOp {
                op: op @ (BinaryOperator::PGCustomBinaryOperator(_) | BinaryOperator::Custom(_)),
                ..
            } => {
                return ControlFlow::Break(StatementError::CustomOperator { op: op.to_string() });
            }
            _ => {}
        }

        ControlFlow::Continue(())
    }
}

/// The values of the only row that an `INSERT` inserts.
fn inserted_row(insert: &Insert) -> Result<&[Expr], StatementError> {
    let rows = match insert.source.as_ref().map(|query| query.body.as_ref()) {
        Some(SetExpr::Values(values)) => &values.rows,
        _ => {
            return Err(StatementError::InsertsNoValues);
        }
    };
    let [row] = rows.as_slice() else {
        return Err(StatementError::InsertsSeveralRows);
    };

    Ok(&row.content)
}

/// Each assigned column with its value.
fn written_columns(assignments: &[Assignment]) -> Result<Vec<(String, &Expr)>, StatementError> {
    let mut written = Vec::new();
    for assignment in assignments {
        let AssignmentTarget::ColumnName(name) = &assignment.target else {
            return Err(StatementError::AssignsSeveralColumns);
        };
        let column = parts(name)
            .and_then(|mut parts| parts.pop())
            .ok_or(StatementError::AssignsNoColumn)?;
        written.push((column, &assignment.value));
    }

    Ok(written)
}

/// Whether the value is a column of an upsert's `excluded` row.
fn is_excluded_column(value: &Expr) -> bool {
    match strip_lossless_casts(value) {
        Expr::CompoundIdentifier(path) => case_folded(&path[0]) == "excluded",
        _ => false,
    }
}

fn has_subquery(expression: &Expr) -> bool {
    any_expression(expression, |part| {
        matches!(
            part,
            Expr::Subquery(_)
                | Expr::Exists { .. }
                | Expr::In {
                    target: InTarget::Subquery(_),
                    ..
                }
        )
    })
}

/// The context for analysing a declared statement.
pub(crate) struct Analyser<'a> {
    pub(crate) declared: &'a ConditionalUpdate,
    tables: &'a [PostgresTable],
    writes: WritesPerEpoch,
}

impl Analyser<'_> {
    /// Analyses an `UPDATE`, which must select one row by its key.
    fn update(&self, update: &Update) -> Result<Statement, StatementError> {
        let TableFactor::Table { name, alias, .. } = &update.table.relation else {
            return Err(StatementError::UpdatesUnnamedTable);
        };
        if !update.table.joins.is_empty() || update.from.is_some() {
            return Err(StatementError::Joins);
        }

        let table = table_index(name, self.tables).ok_or(StatementError::UpdatesUndeclaredTable)?;
        // An alias hides the table's name.
        let table_name = alias.as_ref().map_or_else(
            || self.tables[table].name.clone(),
            |alias| case_folded(&alias.name),
        );

        let selection = update.selection.as_ref();
        let key_column = selection
            .into_iter()
            .flat_map(conjuncts)
            .find_map(|conjunct| self.key_column(conjunct, &table_name));
        let key = key_column.ok_or(StatementError::MayAffectSeveralRows {
            key_parameter: self.declared.parameters.key,
        })?;

        self.analyse_assignments(
            table,
            key,
            false,
            &update.assignments,
            selection,
            &table_name,
        )
    }

    /// Analyses an upsert, which must insert one row and update only the row with the same key.
    fn insert(&self, insert: &Insert) -> Result<Statement, StatementError> {
        let TableObject::TableName(name) = &insert.table else {
            return Err(StatementError::InsertsIntoUnnamedTable);
        };
        let table =
            table_index(name, self.tables).ok_or(StatementError::InsertsIntoUndeclaredTable)?;

        let Some(OnInsert::OnConflict(conflict)) = &insert.on else {
            return Err(StatementError::NoConflictClause);
        };
        let OnConflictAction::DoUpdate(update) = &conflict.action else {
            return Err(StatementError::IgnoresConflict);
        };

        let row = inserted_row(insert)?;

        let columns: Vec<String> = insert
            .columns
            .iter()
            .filter_map(|name| parts(name)?.pop())
            .collect();
        let key = columns
            .iter()
            .zip(row)
            .find(|(_, value)| is_parameter(value, self.declared.parameters.key))
            .map(|(column, _)| column.clone());
        let key = key.ok_or(StatementError::KeyNotInserted)?;

        match &conflict.conflict_target {
            Some(ConflictTarget::Columns { columns, .. })
                if columns.len() == 1 && case_folded(&columns[0]) == key => {}
            _ => {
                return Err(StatementError::OtherConflictTarget { key });
            }
        }

        let alias = insert
            .table_alias
            .as_ref()
            .map(|alias| case_folded(&alias.alias));
        let table_name = alias.unwrap_or_else(|| self.tables[table].name.clone());
        let mut statement = self.analyse_assignments(
            table,
            key,
            true,
            &update.assignments,
            update.selection.as_ref(),
            &table_name,
        )?;

        let inserted: Vec<(&str, &Expr)> = columns.iter().map(String::as_str).zip(row).collect();
        statement.unprovable = statement
            .unprovable
            .or_else(|| self.check_inserted_row(&inserted, &statement.payload));
        statement.columns.extend(columns);
        Ok(statement)
    }

    /// Checks the row that an upsert inserts (`excluded`) and returns a message to append to the field's
    /// name. If a new row's fence is not the epoch, the row cannot distinguish its owner from a former owner.
    fn check_inserted_row(&self, row: &[(&str, &Expr)], payload: &str) -> Option<String> {
        let parameters = &self.declared.parameters;
        let value_of = |column: &str| {
            row.iter()
                .find(|(name, _)| *name == column)
                .map(|(_, value)| *value)
        };

        let fence = self.declared.fence_column.as_str();
        if !value_of(fence)
            .is_some_and(|value| is_parameter(value, parameters.epoch) && preserves_epochs(value))
        {
            return Some(format!(
                "does not insert the epoch unmodified: write ${} in VALUES for {fence}",
                parameters.epoch
            ));
        }

        if let Some((column, holder)) = self
            .declared
            .holder_column
            .as_deref()
            .zip(parameters.holder)
            && !value_of(column).is_some_and(|value| is_parameter(value, holder))
        {
            return Some(format!(
                "does not insert the holder unmodified: write ${holder} in VALUES for {column}"
            ));
        }

        let is_payload = |value: &Expr| is_parameter(strip_casts(value), parameters.payload);
        (!value_of(payload).is_none_or(is_payload)).then(|| {
            format!(
                "does not insert the payload unmodified: write ${} in VALUES for {payload}",
                parameters.payload
            )
        })
    }

    /// Analyses the `SET` list and the `WHERE` clause of an `UPDATE`, or of an upsert's `DO UPDATE`.
    fn analyse_assignments(
        &self,
        table: usize,
        key: String,
        inserts: bool,
        assignments: &[Assignment],
        selection: Option<&Expr>,
        table_name: &str,
    ) -> Result<Statement, StatementError> {
        let written = written_columns(assignments)?;
        if written.iter().any(|(column, _)| *column == key) {
            return Err(StatementError::ChangesKey { key });
        }

        let fence = &self.declared.fence_column;
        let payload = written
            .iter()
            .find(|(_, value)| is_parameter(strip_casts(value), self.declared.parameters.payload))
            .or_else(|| {
                written
                    .iter()
                    .find(|(column, value)| inserts && column != fence && is_excluded_column(value))
            });
        let payload = payload
            .map(|(column, _)| column.clone())
            .ok_or(StatementError::PayloadNotStored)?;

        let unprovable = self.unprovable(selection, &written, table_name, self.writes);
        let is_epoch =
            |part: &Expr| Self::is_input(part, self.declared.parameters.epoch, Some(fence));
        let stores = written
            .iter()
            .any(|(column, value)| column == fence && any_expression(*value, is_epoch));
        let columns = written.into_iter().map(|(column, _)| column).collect();

        Ok(Statement {
            table,
            key,
            payload,
            columns,
            inserts,
            comparison: self.classify_comparison(selection, table_name),
            stores_epoch: stores,
            refuses_zero: selection
                .into_iter()
                .flat_map(conjuncts)
                .any(|conjunct| self.is_above_zero(conjunct)),
            functions: BTreeSet::new(),
            column_names: BTreeSet::new(),
            unprovable,
            qualified: None,
        })
    }

    /// Whether `value` is the given parameter, or the given column of an upsert's `excluded` row.
    pub(crate) fn is_input(value: &Expr, parameter: u8, excluded: Option<&str>) -> bool {
        let is_excluded = |path: &[Ident]| {
            let [table, column] = path else { return false };
            case_folded(table) == "excluded"
                && excluded.is_some_and(|expected| case_folded(column) == expected)
        };

        is_parameter(value, parameter)
            || matches!(strip_lossless_casts(value), Expr::CompoundIdentifier(path) if is_excluded(path))
    }

    /// The name of the written table's column that the expression refers to. If `column` is given, it must be
    /// that one.
    pub(crate) fn target_column(
        expression: &Expr,
        column: Option<&str>,
        table_name: &str,
    ) -> Option<String> {
        let column_name = match strip_lossless_casts(expression) {
            Expr::Identifier(name) => case_folded(name),
            Expr::CompoundIdentifier(path)
                if path.len() >= 2 && case_folded(&path[path.len() - 2]) == table_name =>
            {
                case_folded(path.last()?)
            }
            _ => return None,
        };

        column
            .is_none_or(|expected| expected == column_name)
            .then_some(column_name)
    }

    /// The column that a conjunct compares for equality with the key parameter.
    fn key_column(&self, conjunct: &Expr, table_name: &str) -> Option<String> {
        let Expr::BinaryOp {
            left,
            op: BinaryOperator::Eq,
            right,
        } = conjunct
        else {
            return None;
        };

        let key = self.declared.parameters.key;
        let (column, _) = [(left, right), (right, left)]
            .into_iter()
            .find(|(_, value)| is_parameter(value, key))?;

        // A cast of the column could make several rows match.
        matches!(
            column.as_ref(),
            Expr::Identifier(_) | Expr::CompoundIdentifier(_)
        )
        .then(|| Self::target_column(column, None, table_name))?
    }

    fn classify_comparison(&self, selection: Option<&Expr>, table_name: &str) -> Comparison {
        let Some(selection) = selection else {
            return Comparison::Absent;
        };

        let epoch = self.declared.parameters.epoch;
        let fence = self.declared.fence_column.as_str();
        if let Some(compares) = conjuncts(selection)
            .into_iter()
            .find_map(|conjunct| self.comparison(conjunct, table_name))
        {
            return compares;
        }

        let mentions_epoch = any_expression(selection, |expression| {
            Self::is_input(expression, epoch, Some(fence))
        });
        match (mentions_epoch, has_subquery(selection)) {
            (false, _) => Comparison::Absent,
            (true, true) => Comparison::InSubquery,
            (true, false) => Comparison::Unrecognised,
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn read(text: &str) -> Result<Statement, String> {
        let parameters = json!({"key": 1, "payload": 2, "epoch": 3});
        let declared =
            json!({"statement": text, "parameters": parameters, "fenceColumn": "last_fence"});
        let table = |name: &str| PostgresTable {
            schema: "public".into(),
            name: name.into(),
        };
        parse(
            &serde_json::from_value(declared).unwrap(),
            &[table("report"), table("fences")],
            WritesPerEpoch::Once,
        )
        .map_err(|reason| reason.to_string())
    }

    #[test]
    fn comparison_forms_are_classified() {
        for (text, compares, stores) in [
            (
                "UPDATE report SET payload = $2::jsonb, last_fence = $3::bigint WHERE id = $1 AND \
                 last_fence < $3::bigint RETURNING id",
                Comparison::Less,
                true,
            ),
            (
                "update public.report r set payload = $2, last_fence = $3 where $3 >= r.last_fence and \
                 (r.id = $1)",
                Comparison::LessOrEqual,
                true,
            ),
            (
                "update report set payload = $2 where id = $1 and last_fence < $3",
                Comparison::Less,
                false,
            ),
            (
                "update report set payload = $2, last_fence = lpad($3::text, 20, '0') where id = $1 and \
                 last_fence < lpad($3::text, 20, '0')",
                Comparison::Unrecognised,
                true,
            ),
            (
                "update report set payload = $2, last_fence = $3 where id = $1",
                Comparison::Absent,
                true,
            ),
            (
                "update report set payload = $2, last_fence = $3 where id = $1 and (select max(f.n) from \
                 fences f) < $3",
                Comparison::InSubquery,
                true,
            ),
            (
                "update report set payload = $2, last_fence = $3 where id = $1 and coalesce(last_fence, 0) \
                 < $3",
                Comparison::Unrecognised,
                true,
            ),
        ] {
            let read = read(text).unwrap();
            assert_eq!(
                (
                    read.comparison,
                    read.stores_epoch,
                    read.inserts,
                    read.key.as_str(),
                    read.payload.as_str()
                ),
                (compares, stores, false, "id", "payload"),
                "{text}"
            );
        }
        let upsert = read(
            "insert into report (id, payload, last_fence) values ($1, $2, $3) on conflict (id) do update \
             set payload = excluded.payload, last_fence = excluded.last_fence where report.last_fence < \
             excluded.last_fence",
        )
        .unwrap();
        assert_eq!(
            (
                upsert.comparison,
                upsert.stores_epoch,
                upsert.inserts,
                upsert.payload.as_str()
            ),
            (Comparison::Less, true, true, "payload")
        );
        assert_eq!(
            upsert.columns,
            ["id", "last_fence", "payload"].map(str::to_owned).into()
        );
    }

    /// A statement that could touch anything but the key's row is never run.
    #[test]
    fn unsafe_statement_is_refused_with_a_reason() {
        for (text, expected) in [
            (
                "select 1; update report set payload = $2, last_fence = $3 where id = $1",
                "SelectThenUpdate",
            ),
            ("update report set", "does not parse"),
            (
                "update report set payload = $2, last_fence = $3 where last_fence < $3 and $1 = $1",
                "more than one row",
            ),
            (
                "update report set payload = $2, last_fence = $3 where id = $1 and last_fence < $3 or true",
                "more than one row",
            ),
            (
                "update report set payload = $2, last_fence = $3 where id::text = $1 and last_fence < $3",
                "more than one row",
            ),
            (
                "update report set payload = $2, last_fence = $3 where f.id = $1 and last_fence < $3",
                "more than one row",
            ),
            (
                "update report set payload = $2, last_fence = $3, id = 'x' where id = $1",
                "changes its own key",
            ),
            (
                "update other.report set payload = $2, last_fence = $3 where id = $1",
                "other.report",
            ),
            (
                "update report set payload = $2, last_fence = $3 where id = $1 and exists (select from \
                 secrets)",
                "secrets",
            ),
            (
                "update report set payload = $2, last_fence = $3 where id = $1 and public.f()",
                "public.f",
            ),
            (
                "update report set payload = $2, last_fence = $3 where id = $1 and $4",
                "$4",
            ),
            (
                "update report set payload = $2 where id = $1",
                "does not use parameter $3",
            ),
            (
                "with x as (delete from report) update report set payload = $2, last_fence = $3 where id = \
                 $1",
                "not run",
            ),
            (
                "insert into report (id, payload, last_fence) values ($1, $2, $3)",
                "without ON CONFLICT",
            ),
            (
                "insert into report (id, payload, last_fence) values ($1, $2, $3) on conflict (payload) do \
                 update set payload = $2",
                "another key",
            ),
            (
                "update report r set payload = $2, last_fence = $3 from report where report.id = $1 and \
                 r.id = report.parent",
                "(FROM)",
            ),
            (
                "update report r set payload = $2, last_fence = $3 where report.id = $1 and last_fence < $3",
                "more than one row",
            ),
            (
                "update report set payload = $2, last_fence = $3 where id = $1::varchar(4) and last_fence \
                 < $3",
                "more than one row",
            ),
            (
                "update report r set payload = $2, last_fence = $3 where id = $1 and (r).noted",
                "may call a function",
            ),
            (
                "delete from report where id = $1 and last_fence < $3",
                "is a DELETE, which cannot be proven",
            ),
            (
                "delete from other.report where id = $1 and last_fence < $3",
                "is a DELETE, which cannot be proven",
            ),
        ] {
            let message = read(text).unwrap_err();
            assert!(message.contains(expected), "{text}: {message}");
        }
    }
}
