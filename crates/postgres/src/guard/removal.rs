//! Removes a managed guard, and purges what a removal keeps.

use fencedlock_core::{api::GuardMode, util::text::and_more};
use fencedlock_store::StoreError;
use postgres_protocol::escape::escape_identifier;
use tokio_postgres::{Transaction, types::Oid};

use super::{
    borrowed_roles::BorrowedRoles,
    check_protocol::CALLER_CHECKS,
    checked,
    installed::{FenceRecord, MANUAL_GENERATION},
    layout::Layout,
    names::{CHECK_KEY, CONDITION, ObjectNames, SCHEMA, TAKE, TAKE_KEY, TRIGGER_PREFIX},
    objects::{self, SchemaObject},
    read_record,
    template::GuardTemplate,
    transaction::begin,
};
use crate::{Session, connection::session::Reader, sql_error};

/// The result of a removal.
pub(crate) struct Removed {
    /// The tables that had the trigger.
    pub(crate) tables: Vec<String>,
    /// Whether the guard checked transactions.
    pub(crate) had_checks: bool,
}

/// The result of a purge.
pub(crate) struct Purged {
    /// The number of objects that were dropped, apart from the guard's triggers and functions.
    pub(crate) objects: usize,
    pub(crate) highest_epoch: Option<u64>,
    /// Why the schema was not dropped.
    pub(crate) schema_kept: Option<String>,
    /// The statements that drop the operator's role, if that role is known and owns nothing here any more.
    pub(crate) drop_role: Option<String>,
}

/// Removes the guard permanently. The fence stays, so that a reinstalled guard continues above it.
/// That installation voids the last claim, whichever version removed the guard.
pub(crate) async fn remove(
    session: &mut Session,
    names: &ObjectNames,
) -> Result<Removed, StoreError> {
    let sql = |error: tokio_postgres::Error| sql_error(&error);
    let transaction = begin(session).await.map_err(sql)?;
    let roles = BorrowedRoles::owning(
        &transaction,
        &objects::of_boundary(&transaction, names).await?,
    )
    .await?;

    let removed = remove_in(&transaction, names).await?;
    roles.give_back(&transaction).await?;
    transaction.commit().await.map_err(sql)?;
    Ok(removed)
}

/// The names of the first few guard triggers in the database, which contain their boundaries' names.
pub(crate) async fn remaining_triggers(session: &Session) -> Result<Vec<String>, StoreError> {
    let query = "select distinct t.tgname::text from pg_trigger t join pg_class c on c.oid = t.tgrelid \
                 where starts_with(t.tgname::text, $1) and c.relnamespace is distinct from to_regnamespace($2) \
                 order by 1 limit 5";
    let rows = session.query(query, &[&TRIGGER_PREFIX, &SCHEMA]).await?;
    Ok(rows.iter().map(|row| row.get(0)).collect())
}

/// Drops all objects of a boundary in one transaction, and with the last boundary the schema.
pub(crate) async fn purge(
    session: &mut Session,
    names: &ObjectNames,
) -> Result<Purged, StoreError> {
    let sql = |error: tokio_postgres::Error| sql_error(&error);
    let mut transaction = begin(session).await.map_err(sql)?;
    let before = objects::of_boundary(&transaction, names).await?;
    let roles = BorrowedRoles::owning(&transaction, &before).await?;
    remove_in(&transaction, names).await?;

    let fence = names.object("fence");
    let mut record = read_record(Reader::within(&transaction), names).await?;
    let mut names = names.clone();
    let mut operator: Option<Oid> = None;
    if let Some(found) = record {
        // A take that is still running could raise the epoch after it was read.
        transaction
            .batch_execute(&format!("lock table only {fence}"))
            .await
            .map_err(sql)?;
        if found.generation != MANUAL_GENERATION {
            let owner = transaction
                .query_one(
                    "select relowner from pg_class where oid = $1",
                    &[&found.oid],
                )
                .await;
            operator = Some(owner.map_err(sql)?.get(0));
        }
        names.lock = found.lock;
        record = read_record(Reader::within(&transaction), &names).await?;
    }

    let remaining = objects::of_boundary(&transaction, &names).await?;
    objects::drop_all(&transaction, &remaining).await?;

    let schema_kept = try_drop_schema(&mut transaction).await?;
    let drop_role = transaction
        .query_opt(include_str!("../queries/drop_role.sql"), &[&operator])
        .await;
    let drop_role = drop_role.map_err(sql)?.map(|row| row.get("statements"));

    roles.give_back(&transaction).await?;
    transaction.commit().await.map_err(sql)?;

    let highest_epoch = record.map(|record| {
        record
            .epoch
            .max(record.sequence_epoch)
            .max(record.takes.floor)
    });
    Ok(Purged {
        objects: remaining.len(),
        highest_epoch: highest_epoch
            .and_then(|epoch| u64::try_from(epoch).ok())
            .filter(|epoch| *epoch > 0),
        schema_kept,
        drop_role,
    })
}

/// Runs [`drop_schema`] in a savepoint, so that the boundary is purged even if this login may not drop what another
/// role created. Returns why the schema stays.
async fn try_drop_schema(transaction: &mut Transaction<'_>) -> Result<Option<String>, StoreError> {
    let sql = |error: tokio_postgres::Error| sql_error(&error);
    let savepoint = transaction.transaction().await.map_err(sql)?;
    let schema_kept = match drop_schema(&savepoint).await {
        Ok(reason) => savepoint.commit().await.map(|()| reason),
        Err(StoreError::Refused(reason)) => savepoint
            .rollback()
            .await
            .map(|()| Some(reason.to_string())),
        Err(error) => return Err(error),
    };
    schema_kept.map_err(sql)
}

/// Drops the functions that all boundaries share, and the schema if nothing else is in it. Returns why the schema
/// stays.
async fn drop_schema(transaction: &Transaction<'_>) -> Result<Option<String>, StoreError> {
    let mut contents = objects::in_schema(transaction).await?;
    let Some(schema) = contents.pop() else {
        return Ok(None);
    };
    if contents.iter().any(|found| found.is_fence) {
        return Ok(Some("other boundaries use it".to_owned()));
    }

    let (mut unused, foreign): (Vec<SchemaObject>, Vec<_>) =
        contents.into_iter().partition(|found| found.is_shared);
    unused.extend(foreign.is_empty().then_some(schema));
    let unused: Vec<_> = unused.into_iter().map(|found| found.object).collect();

    let roles = BorrowedRoles::owning(transaction, &unused).await?;
    objects::drop_all(transaction, &unused).await?;
    roles.give_back(transaction).await?;

    Ok(foreign.first().map(|first| {
        format!(
            "it contains {}{}",
            first.object,
            and_more(foreign.len() - 1)
        )
    }))
}

/// Waits for the open checked transactions, and holds up new ones. Returns whether the guard checks transactions.
async fn lock_out_checks(
    transaction: &Transaction<'_>,
    names: &ObjectNames,
) -> Result<bool, StoreError> {
    let sql = |error: tokio_postgres::Error| sql_error(&error);
    let record = read_record(Reader::within(transaction), names).await?;
    let Some(record) = record.filter(|record| record.keys.is_some()) else {
        return Ok(false);
    };

    let mut names = names.clone();
    names.lock = record.lock;
    let checks = "select from pg_proc where oid = to_regproc($1) and strpos(prosrc, $2) > 0";
    if transaction
        .query_opt(checks, &[&names.object(TAKE_KEY), &CALLER_CHECKS])
        .await
        .map_err(sql)?
        .is_none()
    {
        return Ok(false);
    }

    // Mode Observe locks `seen` first.
    let lock = format!(
        "lock table only {}, only {}",
        names.object("seen"),
        names.object("keys")
    );
    transaction.batch_execute(&lock).await.map_err(sql)?;
    Ok(true)
}

/// Drops the triggers, the canary's table and the functions that refuse writes.
async fn remove_in(
    transaction: &Transaction<'_>,
    names: &ObjectNames,
) -> Result<Removed, StoreError> {
    // Before the application's tables, in the order in which a checked transaction locks them.
    let had_checks = lock_out_checks(transaction, names).await?;

    let tables = drop_triggers(transaction, names).await?;
    drop_canary_and_functions(transaction, names).await?;

    if let Some(record) = read_record(Reader::within(transaction), names).await? {
        keep_owners_working(transaction, names, record, had_checks).await?;
    }
    Ok(Removed { tables, had_checks })
}

/// Drops the guard's triggers. Returns the tables that had the statement trigger.
async fn drop_triggers(
    transaction: &Transaction<'_>,
    names: &ObjectNames,
) -> Result<Vec<String>, StoreError> {
    let sql = |error: tokio_postgres::Error| sql_error(&error);
    let trigger = names.trigger();
    let triggers = "select tgrelid::regclass::text as relation, tgname::text as name from pg_trigger \
                    where tgname in ($1, $2) and not tgisinternal order by 1";

    let mut unguarded = Vec::new();
    let mut drops = Vec::new();
    for row in transaction
        .query(triggers, &[&trigger, &names.key_trigger()])
        .await
        .map_err(sql)?
    {
        let (table, name): (String, &str) = (row.get("relation"), row.get("name"));
        drops.push(format!(
            "drop trigger {} on {table}",
            escape_identifier(name)
        ));
        unguarded.extend((name == trigger).then_some(table));
    }

    transaction
        .batch_execute(&drops.join("; "))
        .await
        .map_err(sql)?;
    Ok(unguarded)
}

/// Drops the canary's table, and the functions of the guard and of the canary that refuse writes.
async fn drop_canary_and_functions(
    transaction: &Transaction<'_>,
    names: &ObjectNames,
) -> Result<(), StoreError> {
    let sql = |error: tokio_postgres::Error| sql_error(&error);
    let canary = names.canary();
    let drop_canary = format!(
        "drop table if exists {}; drop function if exists {}(bigint, bigint, text)",
        canary.object("thing"),
        canary.object(TAKE)
    );
    transaction.batch_execute(&drop_canary).await.map_err(sql)?;

    for names in [names, &canary] {
        let functions = format!(
            "drop function if exists {}(), {}(text, text), {}(bigint, text), {}(), {}(), {}()",
            names.object("guard"),
            names.object("judge"),
            names.object("activate"),
            names.object("reset"),
            names.object(CHECK_KEY),
            names.object(CONDITION)
        );
        transaction.batch_execute(&functions).await.map_err(sql)?;
    }
    Ok(())
}

/// Records the removal in the fence's row, and replaces the functions that owners call by ones that admit them.
async fn keep_owners_working(
    transaction: &Transaction<'_>,
    names: &ObjectNames,
    record: FenceRecord,
    had_checks: bool,
) -> Result<(), StoreError> {
    let sql = |error: tokio_postgres::Error| sql_error(&error);
    let clear_record = format!(
        "update {} set guard = '', guarded = '{{}}'",
        names.object("fence")
    );
    transaction
        .batch_execute(&clear_record)
        .await
        .map_err(sql)?;

    let mut names = names.clone();
    names.lock = record.lock;
    let template = GuardTemplate::for_reading(names, GuardMode::Enforce, Layout::default());
    if record.takes.are_enabled {
        transaction
            .batch_execute(&template.unguarded_take())
            .await
            .map_err(sql)?;
    }

    if record.keys.is_some() {
        let mut unguarded = template.fill(include_str!("../sql/keys/unguarded.sql"), &[]);
        if had_checks {
            unguarded += &checked::removed(&template);
        }
        let drop_keys = [
            template.switch_fences(),
            template.for_canary().switch_fences(),
        ]
        .join("; ");
        transaction
            .batch_execute(&format!("{unguarded}{drop_keys}"))
            .await
            .map_err(sql)?;
    }
    Ok(())
}
