//! The problems that the coverage check finds: uncovered targets, and patterns that match nothing.

use fencedlock_core::{
    api::{Fix, LimitName, Problem, REASON_TO_WRITE, Reason, SqlTables, WriteBoundary},
    util::text::examples,
};
use serde_json::json;

use crate::{
    coverage::{Gaps, library_tables, remedy},
    spec::spec_changes,
};

/// The bytes that the names of targets may take in a message.
const MAX_NAMES: usize = 560;
/// The number of tables that a boundary can list.
const MAX_TABLES: usize = 64;

/// Describes `WritesNotCovered`: the tables that the boundary can guard without locking out a writer, and then the
/// other targets. It leaves out those that only wait for another lock's guard, and those that a typo in `known` meant.
pub(super) fn uncovered(
    boundary: &WriteBoundary,
    writers: &[String],
    gaps: &Gaps,
    known: &[Problem],
) -> Vec<Problem> {
    let mistyped: Vec<_> = known
        .iter()
        .filter_map(|problem| meant_table(boundary, problem))
        .collect();

    let room = boundary
        .spec
        .sql_tables()
        .map_or(0, |sql| MAX_TABLES.saturating_sub(sql.names().count()));
    let mut others: Vec<_> = gaps
        .unguarded
        .iter()
        .filter(|target| !mistyped.contains(target))
        .collect();
    let is_guardable = |target: &mut &String| {
        can_guard(boundary, gaps, target) && !is_meant_to_be_harmless(boundary, gaps, target)
    };
    let guardable: Vec<_> = others.extract_if(.., is_guardable).take(room).collect();

    let describe = |targets: &[&String], omitted: usize, next_step: &str| {
        let names = examples(targets, targets.len() + omitted, MAX_NAMES);
        let message = format!(
            "as {}, a former owner can still write {names}: {next_step}",
            writers.join(" or ")
        );
        Problem::new(LimitName::WritesNotCovered.to_string(), message)
    };

    let mut problems = Vec::new();
    if let Some(sql) = boundary.spec.sql_tables().filter(|_| !guardable.is_empty()) {
        let next_step = format!(
            "add each table to {}, which refuses no other login",
            list_field(sql)
        );
        problems.push(describe(&guardable, 0, &next_step).with_fix(guard(sql, gaps, &guardable)));
    }

    if !others.is_empty() {
        let next_step = remedy(writers).to_owned() + &lockout(gaps, &others).unwrap_or_default();
        let omitted = gaps.unguarded_count - gaps.unguarded.len();
        let fix = declare_harmless(boundary, gaps, &others).filter(|_| !gaps.is_guess);
        problems.push(describe(&others, omitted, &next_step).with_fix(fix));
    }

    problems
}

/// Drops the caution of a table's correction if the workers may write that table, and no other login may.
pub(super) fn confirm_correction(boundary: &WriteBoundary, gaps: &Gaps, problem: &mut Problem) {
    let meant = meant_table(boundary, problem).filter(|table| can_guard(boundary, gaps, table));
    if let (Some(table), Some(fix)) = (meant, &mut problem.fix) {
        (fix.sql, fix.caution, fix.accepts_risk) = (grants(gaps, &[&table]), None, false);
    }
}

/// The table that a problem's correction would declare.
fn meant_table(boundary: &WriteBoundary, problem: &Problem) -> Option<String> {
    let fix = problem
        .fix
        .as_ref()
        .filter(|_| problem.reason == Reason::TableMissing)?;
    let declared = boundary.spec.guarded_entries();
    let corrected = spec_changes::applied_to(&boundary.spec, "spec", &[fix]).guarded_entries();
    corrected
        .into_iter()
        .find(|table| !declared.contains(table))
}

/// Whether listing the table locks out neither another login, nor a library that writes before the claim exists.
fn can_guard(boundary: &WriteBoundary, gaps: &Gaps, target: &str) -> bool {
    let sql = boundary
        .spec
        .sql_tables()
        .filter(|sql| sql.has_tables() && !sql.is_conditional);
    sql.zip(gaps.plans.get(target))
        .is_some_and(|(sql, (schema, name, plan))| {
            // A wildcard either includes the table, or leaves it out on purpose.
            let has_wildcard = sql.names().any(|table| table == (schema.as_str(), "*"));
            plan.other_writers.is_empty()
                && library_tables::reason(name).is_none()
                && !has_wildcard
                && name != "*"
        })
}

/// The path of the spec's list of tables, such as `spec.postgres.tables`.
fn list_field(sql: SqlTables<'_>) -> String {
    format!(
        "{}.{}",
        sql.field,
        if sql.shared.is_empty() {
            "tables"
        } else {
            "sharedTables"
        }
    )
}

/// The fix that adds these tables to the boundary. `None` if its SQL cannot hold every grant that they need.
fn guard(sql: SqlTables<'_>, gaps: &Gaps, tables: &[&String]) -> Option<Fix> {
    let plans = tables.iter().filter_map(|table| gaps.plans.get(*table));
    let entries = plans
        .map(|(schema, name, _)| json!({"schema": schema, "name": name}))
        .collect();
    let object = list_field(sql).rsplit('.').fold(
        entries,
        |value: serde_json::Value, name| json!({name: value}),
    );
    let mut fix = Fix::spec(&object["spec"])?;
    fix.sql = grants(gaps, tables);

    // Without a grant, the operator could not install the trigger, and the next owner would wait.
    let mut needed = tables
        .iter()
        .filter_map(|table| gaps.plans.get(*table))
        .flat_map(|(_, _, plan)| &plan.grants);
    needed
        .all(|grant| {
            fix.sql
                .iter()
                .flat_map(|sql| sql.lines())
                .any(|line| line == grant)
        })
        .then_some(fix)
}

/// The statements that let the operator guard these tables, each once.
fn grants(gaps: &Gaps, tables: &[&String]) -> Option<String> {
    let mut statements = Vec::new();
    for grant in tables
        .iter()
        .filter_map(|table| gaps.plans.get(*table))
        .flat_map(|(_, _, plan)| &plan.grants)
    {
        if !statements.contains(grant) {
            statements.push(grant.clone());
        }
    }

    Fix::sql(statements)?.sql
}

/// Names the first table that has other writers.
fn lockout(gaps: &Gaps, targets: &[&String]) -> Option<String> {
    targets.iter().find_map(|target| {
        let logins: Vec<_> =
            gaps.plans.get(*target)?.2.other_writers.iter().map(|name| format!("{name:?}")).collect();
        let names = examples(&logins, logins.len(), 80);
        (!logins.is_empty()).then(|| {
            format!(". A guard on {target} would refuse {names}, unless you use sharedTables and sharedWith")
        })
    })
}

/// The fix that adds the targets to `spec.harmlessWrites`. Unlike a guard or a revoked permission, it refuses no
/// write, so it cannot stop the application.
fn declare_harmless(boundary: &WriteBoundary, gaps: &Gaps, targets: &[&String]) -> Option<Fix> {
    let has_entry = |target: &str| {
        boundary
            .spec
            .harmless_writes
            .iter()
            .any(|entry| entry.target == target)
    };

    let entries: Vec<_> = targets
        .iter()
        .filter(|target| !has_entry(target) && !is_meant_to_be_harmless(boundary, gaps, target))
        .map(|target| json!({"target": target, "reason": REASON_TO_WRITE}))
        .collect();

    Fix::spec(&json!({"harmlessWrites": entries}))
        .filter(|_| !entries.is_empty())
        .map(Fix::accepting_risk)
}

/// Whether an entry of `spec.harmlessWrites` names the target, but lacks its schema.
fn is_meant_to_be_harmless(boundary: &WriteBoundary, gaps: &Gaps, target: &str) -> bool {
    gaps.unmatched
        .iter()
        .any(|index| meant_target(boundary, *index, gaps) == Some(target))
}

/// Describes each entry of `spec.harmlessWrites` that matches nothing.
pub(super) fn unmatched(boundary: &WriteBoundary, gaps: &Gaps) -> Vec<Problem> {
    gaps.unmatched
        .iter()
        .filter_map(|&index| unmatched_entry(boundary, gaps, index))
        .collect()
}

/// The problem of the entry at `index`, with a correction if it only lacks the table's schema.
fn unmatched_entry(boundary: &WriteBoundary, gaps: &Gaps, index: usize) -> Option<Problem> {
    let pattern = &boundary.spec.harmless_writes.get(index)?.target;
    let meant = meant_target(boundary, index, gaps);

    let next_step = meant.map_or_else(
        || "correct it, or remove it".to_owned(),
        |target| format!("name the table with its schema, as {target:?}"),
    );
    let message = format!(
        "spec.harmlessWrites[{index}]: {pattern:?} matches nothing that the worker may write: {next_step}"
    );

    let path = format!("/spec/harmlessWrites/{index}/target");
    let fix = meant
        .and_then(|target| Fix::correction(&[(path, pattern, target)]))
        .map(Fix::accepting_risk);
    Some(Problem::new(Reason::NothingMatched, message).with_fix(fix))
}

/// The only uncovered table that has an entry's text as its name.
fn meant_target<'a>(boundary: &WriteBoundary, index: usize, gaps: &'a Gaps) -> Option<&'a str> {
    boundary.spec.sql_tables()?;
    let name = boundary.spec.harmless_writes.get(index)?.target.as_str();
    let mut candidates = gaps.unguarded.iter().filter(|target| {
        target
            .split_once('.')
            .is_some_and(|(_, table)| table == name)
    });

    candidates
        .next()
        .filter(|_| candidates.next().is_none())
        .map(String::as_str)
}
