//! Installs and upgrades a managed guard. `reading` reads the installed state.

use std::time::Duration;

use fencedlock_core::{
    api::{Fix, GuardMode, Problem, Reason},
    util::sql::render,
};
use fencedlock_rules::SetupFault;
use fencedlock_store::{StoreError, error::Cause, restore::GuardHistory};
use postgres_protocol::escape::escape_identifier;
use tokio_postgres::{GenericClient, Row, Transaction, error::SqlState, types::Oid};

use super::{
    checked,
    installed::{Declaration, InstalledGuard, NOT_YET_CREATED},
    installed_hash,
    layout::{Layout, nullable_text},
    names::{self, SCHEMA, TAKE},
    opening, read,
    restore::{self, LoadState},
    tables::{GuardedTable, KeyCheck},
    template::{GuardTemplate, grant_schema_usage},
    transaction::{LOCK_TIMEOUT, begin},
};
use crate::{
    Session,
    connection::{
        catch,
        session::{Reader, server_error},
    },
    sql_error,
};

/// How long one installation by the operator retries to lock the tables.
const RETRY_FOR: Duration = Duration::from_secs(1);
/// The number of deferred tables that may fail before the others are left to the next proof.
const MAX_FAILURES: usize = 4;

/// Why a guard was not installed.
pub(crate) enum InstallError {
    /// Transactions are open that write to the tables.
    Busy(Cause),
    /// Anything else.
    Failed(StoreError),
}

impl InstallError {
    fn new(is_busy: bool, error: StoreError) -> Self {
        match error {
            StoreError::Refused(reason) if is_busy => Self::Busy(reason),
            error => Self::Failed(error),
        }
    }
}

impl From<StoreError> for InstallError {
    fn from(error: StoreError) -> Self {
        Self::Failed(error)
    }
}

impl From<&tokio_postgres::Error> for InstallError {
    fn from(error: &tokio_postgres::Error) -> Self {
        Self::new(
            error.code() == Some(&SqlState::LOCK_NOT_AVAILABLE),
            sql_error(error),
        )
    }
}

/// Installs or upgrades the guard in one transaction, so the previous guard applies until the commit. No
/// write begun under a weaker guard, or none, is still open afterwards, except on the tables that are left to
/// [`attach_deferred`]. A declaration older than the installed generation is stale and is refused, unless
/// that generation is `lost_generation`. So is an installation while a dump may be loading.
pub(crate) async fn install(
    session: &mut Session,
    template: &GuardTemplate,
    declaration: &Declaration,
    lost_generation: Option<i64>,
    history: GuardHistory,
) -> Result<(), InstallError> {
    let sql = |error: tokio_postgres::Error| InstallError::from(&error);
    let statements = session.statements();
    let transaction = begin(session).await.map_err(sql)?;

    let reader = Reader::within(&transaction).with_statements(&statements);
    let before = read(reader, template).await?;
    let load = LoadState::read(reader, &template.names).await?;
    restore::require_no_load(
        reader,
        (&template.names, declaration),
        history,
        &load,
        &before,
    )
    .await?;
    if let Some(later) = before
        .record
        .as_ref()
        .and_then(|record| record.later_generation(declaration))
        .filter(|later| Some(*later) != lost_generation)
    {
        return Err(declaration.superseded_error(later).into());
    }

    // A load may have completed the guard since the caller looked. Its GRANTs would fail beside a replaced function.
    if !before.differences(template, declaration).is_incomplete {
        return Ok(());
    }

    let local = || before.tables.iter().filter(|table| table.kind != 'f');
    let guarded = || local().filter(|table| !before.is_deferred(table));
    check_privileges(reader, &oids(guarded())).await?;

    ensure_schema(&transaction).await?;

    if let Some(other) = conflicting_guard(&transaction, template, &before.tables).await? {
        return Err(StoreError::refused(other).into());
    }

    create_objects(&transaction, template, &oids(local())).await?;

    // The tables are locked last, because their writers wait from here to the commit.
    let starts_enforcing = template.mode == GuardMode::Enforce && !before.locks_writers(template);
    let locked = oids(guarded().filter(|table| starts_enforcing || table.needs_trigger()));
    let changes = table_changes(template, &before);
    let locked = checked::tables_to_lock(template, &oid_array(&locked));
    change_locked(&transaction, template, &locked, &changes).await?;

    let guarded: Vec<Oid> = oids(guarded())
        .into_iter()
        .chain(before.missing.iter().map(|_| NOT_YET_CREATED))
        .collect();
    record_installation(&transaction, template, declaration, &guarded).await?;
    transaction.commit().await.map_err(sql)
}

/// Creates the schema of all guards, unless it exists.
async fn ensure_schema(transaction: &Transaction<'_>) -> Result<(), InstallError> {
    let sql = |error: tokio_postgres::Error| InstallError::from(&error);
    let schema = transaction
        .query_opt("select from pg_namespace where nspname = $1", &[&SCHEMA])
        .await
        .map_err(sql)?;

    if schema.is_none() {
        transaction
            .batch_execute(&format!("create schema {SCHEMA}"))
            .await
            .map_err(sql)?;
    }
    Ok(())
}

/// Creates or replaces the guard's own objects and its canary, and lets the owners of `tables` read them.
async fn create_objects(
    transaction: &Transaction<'_>,
    template: &GuardTemplate,
    tables: &[Oid],
) -> Result<(), InstallError> {
    let sql = |error: tokio_postgres::Error| InstallError::from(&error);
    transaction
        .batch_execute(&template.objects())
        .await
        .map_err(sql)?;
    transaction
        .batch_execute(&template.functions())
        .await
        .map_err(sql)?;

    if template.mode == GuardMode::Enforce {
        transaction
            .batch_execute(&canary(template))
            .await
            .map_err(sql)?;
    }

    transaction
        .batch_execute(&template.grant_readers(&oid_array(tables)))
        .await
        .map_err(sql)?;
    transaction
        .batch_execute(&opening::set_home(&template.names))
        .await
        .map_err(sql)?;
    transaction
        .batch_execute(&template.after_removal())
        .await
        .map_err(sql)?;
    Ok(())
}

/// The statements that run while the tables are locked: they repair the triggers and switch the kind of fence.
fn table_changes(template: &GuardTemplate, before: &InstalledGuard) -> String {
    let rows: Vec<_> = before
        .tables_to_repair()
        .map(|table| trigger_row(&template.layout, table))
        .collect();
    let changes =
        (!rows.is_empty()).then(|| template.attach(&format!("values {}", rows.join(", "))));

    format!(
        "{}; {} {}",
        changes.unwrap_or_default(),
        checked::marker(template),
        template.switch_fences()
    )
}

/// Stores in the fence's row which declaration was installed, and on which tables.
async fn record_installation(
    transaction: &Transaction<'_>,
    template: &GuardTemplate,
    declaration: &Declaration,
    guarded: &[Oid],
) -> Result<(), InstallError> {
    let sql = |error: tokio_postgres::Error| InstallError::from(&error);
    let names = &template.names;
    let record = format!(
        "update {} set lock = $1, declared = $2, generation = $3, guard = $4, guarded = $5",
        names.object("fence")
    );
    let guard = template.expected_hash();

    transaction
        .execute(
            &record,
            &[
                &names.lock,
                &declaration.uid,
                &declaration.generation,
                &guard,
                &guarded,
            ],
        )
        .await
        .map_err(sql)?;
    Ok(())
}

/// Guards the [deferred](InstalledGuard::is_deferred) tables and releases those that are no longer declared,
/// each in a transaction of its own. A table that fails does not hold up the others.
pub(crate) async fn attach_deferred(
    session: &mut Session,
    template: &GuardTemplate,
    declaration: &Declaration,
    installed: &InstalledGuard,
) -> Result<(), InstallError> {
    let deferred = oids(
        installed
            .tables
            .iter()
            .filter(|table| installed.is_deferred(table)),
    );

    let mut failures = Vec::new();
    for &oid in installed.undeclared.iter().chain(&deferred) {
        failures.extend(attach_one(session, template, declaration, oid).await.err());
        if failures.len() == MAX_FAILURES {
            break;
        }
    }
    failures.into_iter().next().map_or(Ok(()), Err)
}

async fn attach_one(
    session: &mut Session,
    template: &GuardTemplate,
    declaration: &Declaration,
    oid: Oid,
) -> Result<(), InstallError> {
    let sql = |error: tokio_postgres::Error| InstallError::from(&error);
    let transaction = begin(session).await.map_err(sql)?;
    check_privileges(Reader::within(&transaction), &[oid]).await?;

    let table = oid_array(&[oid]);
    change_locked(
        &transaction,
        template,
        &table,
        &template.attach_or_release(&table),
    )
    .await?;

    let record = format!(
        "update {} set guarded = array_remove(guarded, $1) || array(select tgrelid from pg_trigger where \
         tgrelid = $1 and tgname = $2 and tgenabled <> 'D') where guard = $3 and generation = $4",
        template.names.object("fence")
    );
    let trigger = template.names.trigger();
    let guard = template.expected_hash();
    let updated = transaction
        .execute(&record, &[&oid, &trigger, &guard, &declaration.generation])
        .await;
    if updated.map_err(sql)? == 0 {
        return Err(StoreError::refused("another declaration was installed meanwhile").into());
    }

    transaction.commit().await.map_err(sql)
}

/// Locks the tables, an expression of type `oid[]`, and runs `changes`. An error is caught in the server, and so
/// stays out of its log.
async fn change_locked(
    transaction: &Transaction<'_>,
    template: &GuardTemplate,
    tables: &str,
    changes: &str,
) -> Result<(), InstallError> {
    let lock = template.lock_tables(tables, RETRY_FOR);
    let response = transaction
        .simple_query(&catch::block(None, &format!("{lock}; {changes}")))
        .await;
    let response = response.map_err(|error| InstallError::from(&error))?;
    let Some(blocked) = catch::caught_error(&response) else {
        return Ok(());
    };

    let is_busy = blocked.code == SqlState::LOCK_NOT_AVAILABLE.code();
    Err(InstallError::new(
        is_busy,
        server_error(&blocked.code, blocked.to_string()),
    ))
}

/// A table as a row for [`GuardTemplate::attach`].
fn trigger_row(layout: &Layout, table: &GuardedTable) -> String {
    let key_column = layout
        .tables
        .get(table.spec_index)
        .and_then(|declared| declared.key_column.as_deref());
    let needs_key_check = matches!(table.key_check, KeyCheck::Intact | KeyCheck::Broken);
    format!(
        "({}::oid, true, {}, {needs_key_check})",
        table.oid,
        nullable_text(key_column)
    )
}

fn oids<'a>(tables: impl Iterator<Item = &'a GuardedTable>) -> Vec<Oid> {
    tables.map(|table| table.oid).collect()
}

/// The tables as an expression of type `oid[]`.
fn oid_array(tables: &[Oid]) -> String {
    format!(
        "array[{}]::oid[]",
        tables
            .iter()
            .map(Oid::to_string)
            .collect::<Vec<_>>()
            .join(", ")
    )
}

/// Drops only the `take` function, without waiting for writes to the tables.
pub(crate) async fn disable_takes(
    session: &mut Session,
    template: &GuardTemplate,
) -> Result<(), InstallError> {
    let sql = |error: tokio_postgres::Error| InstallError::from(&error);
    let transaction = session.client.transaction().await.map_err(sql)?;

    let close = format!(
        "set local lock_timeout = '{LOCK_TIMEOUT}'; drop function {}(bigint, bigint, text)",
        template.names.object(TAKE)
    );
    transaction.batch_execute(&close).await.map_err(sql)?;

    let guard = installed_hash(Reader::within(&transaction), template)
        .await?
        .unwrap_or_default();
    transaction
        .execute(
            &format!(
                "update {} set guard = $1 where guard <> ''",
                template.names.object("fence")
            ),
            &[&guard],
        )
        .await
        .map_err(sql)?;

    transaction.commit().await.map_err(sql)
}

/// Fails with the first privilege that the operator's role lacks to guard these tables, and the remedy.
async fn check_privileges(reader: Reader<'_>, tables: &[Oid]) -> Result<(), StoreError> {
    let first = missing_privileges(reader, tables).await?.into_iter().next();
    first.map_or(Ok(()), |(message, _)| {
        Err(StoreError::setup(SetupFault::PrivilegeMissing, message))
    })
}

/// A problem for each privilege that the operator's role lacks to install the guard.
pub(crate) async fn privilege_problems(
    session: &Session,
    installed: &InstalledGuard,
) -> Result<Vec<Problem>, StoreError> {
    privilege_problems_of(
        session,
        &oids(installed.tables.iter().filter(|table| table.kind != 'f')),
    )
    .await
}

/// Like [`privilege_problems`], for these tables.
pub(crate) async fn privilege_problems_of(
    session: &Session,
    tables: &[Oid],
) -> Result<Vec<Problem>, StoreError> {
    let missing = missing_privileges(session.reader(), tables).await?;
    Ok(missing.into_iter().map(privilege_problem).collect())
}

/// Turns an entry of [`missing_privileges`] into a problem with its fix.
fn privilege_problem((message, statement): (String, Option<String>)) -> Problem {
    Problem::new(
            Reason::PrivilegeMissing,
            format!(
                "the operator cannot install the guard, because {message}. Until it can, a new owner may be \
                 unable to start"
            ),
        )
        .with_fix(Fix::sql(statement.map(|statement| statement + ";")))
}

/// Describes each missing privilege, and returns the statement that grants it if the operator should have it.
async fn missing_privileges(
    reader: Reader<'_>,
    tables: &[Oid],
) -> Result<Vec<(String, Option<String>)>, StoreError> {
    let administrators = [(
        "@administrators@",
        include_str!("../queries/administrators.sql"),
    )];
    let sql = render(
        include_str!("../queries/missing_privilege.sql"),
        &administrators,
    );

    let rows = reader.prepared(&sql, &[&tables, &SCHEMA]).await?;
    Ok(rows.iter().map(describe_missing_privilege).collect())
}

/// The message and the GRANT statement for a row of `missing_privilege.sql`.
fn describe_missing_privilege(row: &Row) -> (String, Option<String>) {
    let cause: &str = row.get("cause");
    let statement: Option<String> = row.get("statement");
    let message = statement.as_ref().map_or_else(
        || cause.to_owned(),
        |statement| format!("{cause}: {statement}"),
    );
    (message, statement)
}

/// The statements that make the canary, which the writer roles and those in `sharedWith` may write to.
pub(crate) fn canary(template: &GuardTemplate) -> String {
    let canary = template.for_canary();
    let table = canary.names.object("thing");
    let mut parts = vec![
        canary.objects(),
        canary.functions(),
        canary.canary_objects(),
        canary.switch_fences() + ";",
    ];

    for role in template
        .layout
        .writers
        .iter()
        .chain(&template.layout.shared_with)
    {
        parts.push(grant_schema_usage(role));
        parts.push(format!(
            "grant select, insert, update, delete on {table} to {};",
            escape_identifier(role)
        ));
    }
    parts.join("\n")
}

/// Describes another lock's guard on one of the tables, unless both declare it as shared. A write would then
/// need the claims of both owners. Also describes another boundary that issues this lock's epochs.
pub(crate) async fn conflicting_guard(
    client: &impl GenericClient,
    template: &GuardTemplate,
    tables: &[GuardedTable],
) -> Result<Option<String>, StoreError> {
    if template.has_keys() {
        let query = template.fill(include_str!("../queries/other_key_functions.sql"), &[]);
        if client
            .query_opt(&query, &[])
            .await
            .map_err(|error| sql_error(&error))?
            .is_some()
        {
            return Ok(Some(format!(
                "another write boundary already issues the epochs of lock {:?} in this database: list all \
                 tables in one boundary. If a migration installed the guard, name the boundary after its lock, as \
                 LOCK-db. If the other one was deleted, run `fencedlock guard remove` for it",
                template.names.lock
            )));
        }
    }

    for table in tables {
        for trigger in &table.other_guards {
            let fence = names::fence_of(trigger);
            let query = format!(
                "select boundary, lock from {SCHEMA}.{}",
                escape_identifier(&fence)
            );
            let other = match client.query_opt(&query, &[]).await {
                // A fence that this role cannot read counts as another lock's.
                Err(error)
                    if matches!(
                        error.code(),
                        Some(&SqlState::INSUFFICIENT_PRIVILEGE | &SqlState::UNDEFINED_TABLE)
                    ) =>
                {
                    None
                }
                other => other.map_err(|error| sql_error(&error))?,
            };

            let (boundary, lock): (String, String) = other.map_or_else(Default::default, |row| {
                (row.get("boundary"), row.get("lock"))
            });
            if lock != template.names.lock {
                let field = template.layout.field(table.spec_index);
                let name = &table.name;
                return Ok(Some(format!(
                    "{field}: {name} is already guarded by write boundary {boundary:?} of lock {lock:?}, and \
                     a table in spec.postgres.tables belongs to one lock: remove it from one of the two \
                     boundaries, or declare it in sharedTables of both"
                )));
            }
        }
    }
    Ok(None)
}
