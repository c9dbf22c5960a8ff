//! Finds out what it takes to guard a table: the operator's privileges, and the logins that would be refused.

use std::time::Duration;

use fencedlock_core::api::{Fix, PostgresBoundary, Problem, Reason, WriteBoundarySpec};
use fencedlock_rules::coverage::{GuardPlan, Permissions, Target, Writable, is_harmless};
use fencedlock_store::{StoreError, scheduler::Work};
use tokio::time::{Instant, timeout};
use tokio_postgres::types::Oid;

use crate::{
    Session,
    audit::{logins, ownership},
    database::Database,
    guard::install,
};

/// Each table takes several queries. With more unguarded ones, a wildcard is the better fix, or many guards are about
/// to be installed.
const MAX_TABLES: usize = 16;
/// The coverage check waits for the plans, and a verdict depends on that check.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Adds a plan to each table that nothing covers, as read at or after the time of the request. A failure only leaves
/// plans out.
pub(crate) async fn add(
    database: &Database,
    requested: Instant,
    namespace: &str,
    spec: &WriteBoundarySpec,
    permissions: &mut Permissions,
) {
    let (Some(postgres), Ok(writable)) = (&spec.postgres, &mut permissions.writable) else {
        return;
    };

    let sql = postgres.declared();
    let is_forgotten = |table: &&mut Writable| {
        // A table has one ID for its name. A further one is that of a parent or of a trigger.
        table.guard_ids.len() == 1
            && matches!(&table.target, Target::Sql { schema, name } if !sql.includes(schema, name))
            && !is_harmless(namespace, spec, table)
    };
    let forgotten: Vec<_> = writable.iter_mut().filter(is_forgotten).collect();
    if !sql.has_tables() || sql.is_conditional || !(1..=MAX_TABLES).contains(&forgotten.len()) {
        return;
    }

    let targets: Vec<_> = forgotten.iter().map(|table| table.target.clone()).collect();
    let exempt = postgres
        .exempt_roles
        .iter()
        .map(|exempt| exempt.role.clone())
        .collect();
    let key = (
        targets.clone(),
        [
            postgres.writer_roles.clone(),
            postgres.shared_with.clone(),
            exempt,
        ],
    );

    let plans = database
        .guard_plans
        .get(
            key,
            requested,
            read_plans(database, requested, postgres, &targets),
        )
        .await;

    for (table, plan) in forgotten.into_iter().zip(plans) {
        table.guard_plan = plan.map(Box::new);
    }
}

/// Returns the plans in the order of the targets, up to the first error or the timeout.
async fn read_plans(
    database: &Database,
    requested: Instant,
    spec: &PostgresBoundary,
    targets: &[Target],
) -> Vec<Option<GuardPlan>> {
    let mut plans = Vec::new();
    let read = async {
        let (session, _turn) = database.session(Work::Read, requested).await?;
        for target in targets {
            plans.push(plan(&session, spec, target).await?);
        }
        database.pool.release(session);
        Ok::<_, StoreError>(())
    };
    drop(timeout(TIMEOUT, Box::pin(read)).await);
    plans
}

/// `None` if the target is no table, or if no statement lets the operator guard it.
async fn plan(
    session: &Session,
    spec: &PostgresBoundary,
    target: &Target,
) -> Result<Option<GuardPlan>, StoreError> {
    let Target::Sql { schema, name } = target else {
        return Ok(None);
    };

    let rows = session
        .prepared(include_str!("queries/table_tree.sql"), &[schema, name])
        .await?;
    let tables: Vec<Oid> = rows.iter().map(|row| row.get("oid")).collect();
    if tables.is_empty() {
        return Ok(None);
    }

    let mut grants = Vec::new();
    for problem in privilege_problems(session, &tables).await? {
        let Some(statements) = problem.fix.and_then(|fix| fix.sql) else {
            return Ok(None);
        };
        grants.extend(statements.lines().map(str::to_owned));
    }

    Ok(Some(GuardPlan {
        other_writers: logins::of_tables(session, spec, &tables).await?.unlisted,
        grants,
    }))
}

/// A problem for each privilege that the operator lacks to guard the tables. An administrator's table gets another owner.
pub(crate) async fn privilege_problems(
    session: &Session,
    tables: &[Oid],
) -> Result<Vec<Problem>, StoreError> {
    let moves = ownership::read(session, tables, &[]).await?;
    let others: Vec<_> = tables
        .iter()
        .copied()
        .filter(|oid| moves.iter().all(|one| one.table != *oid))
        .collect();

    let mut problems = install::privilege_problems_of(session, &others).await?;
    problems.extend(moves.into_iter().map(|one| {
        let message = format!(
            "the operator cannot install the guard, because only its owner can put a trigger on {}, and that is an \
             administrator, which the operator must not join: give the table an owner of its own",
            one.name
        );
        Problem::new(Reason::PrivilegeMissing, message).with_fix(Fix::sql(one.statements))
    }));
    Ok(problems)
}
