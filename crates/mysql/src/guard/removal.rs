//! Removes a guard, and for a purge also its fence and the schema. Each step can be repeated.

use std::collections::BTreeSet;

use super::{
    activate, checked, ddl, holds, incarnation,
    install::SCHEMA_LOCK,
    installed::{self, GuardRow, unless_missing},
    template::{
        COMMON_TABLES, LOCK_WAIT, PROCEDURES, SCHEMA, SPARE_EPOCHS, Template, drop_routine,
    },
    visibility::{all_triggers, require_visible},
};
use crate::connection::{
    error::Result,
    quote::{QualifiedName, list, literal},
    session::Session,
};

/// Runs statements on the guards' schema one by one, and skips those whose table or schema is missing.
async fn run_each(session: &mut Session, statements: Vec<String>) -> Result<()> {
    for statement in statements {
        unless_missing(
            ddl::run(session, SCHEMA, &statement)
                .await
                .map(|()| Vec::new()),
        )?;
    }
    Ok(())
}

/// What a removed guard protected.
pub(crate) struct Removed {
    pub(crate) tables: BTreeSet<QualifiedName>,
    pub(crate) had_transactions: bool,
    /// Whether it had a row that was not removed yet. Such a guard may have no triggers left.
    was_installed: bool,
}

impl Removed {
    pub(crate) fn is_nothing(&self) -> bool {
        self.tables.is_empty() && !self.was_installed
    }
}

/// Removes a guard. The fence keeps its epoch but no claim, and takes of keys always succeed afterwards. The session
/// keeps the lock of the installation.
pub(crate) async fn remove(session: &mut Session, template: &Template) -> Result<Removed> {
    session.lock(&template.install_lock(), LOCK_WAIT).await?;

    let triggers = all_triggers(session).await?;
    let own: Vec<_> = triggers
        .iter()
        .filter(|trigger| trigger.belongs_to(template))
        .collect();

    // A trigger that this user cannot see would fail every write once the guard's function is gone.
    let row = GuardRow::read(session, template).await?;
    let had_transactions = row.as_ref().is_some_and(GuardRow::is_checked);
    let was_installed = row.as_ref().is_some_and(|row| !row.is_removed);
    let recorded = row.map_or_default(|row| row.record.tables);
    require_visible(session, &recorded, &own).await?;

    for trigger in &own {
        ddl::drop_trigger(session, trigger).await?;
    }

    let (key, canary) = (template.key(), template.canary().key());
    let mut tables = template.own_tables();
    tables.extend([template.previous_counter(), template.checked_canary_table()]);
    for log in installed::logs(session, template).await? {
        tables.push(QualifiedName::new(SCHEMA, log));
    }

    let mut statements = vec![
        // First, because `enter` would refuse every claim once the fences of the keys are gone.
        checked::suspend(template),
        checked::delete_mode(&template.canary()),
        activate::close_statement(template),
        format!("update {SCHEMA}.guards set is_removed = true, record = null where id = {key}"),
    ];
    statements.extend(spare_epoch_deletions(session, template).await?);
    statements.extend([
        format!("delete from {SCHEMA}.guards where id = {canary}"),
        format!("delete from {SCHEMA}.fences where guard = {canary}"),
        format!(
            "delete from {SCHEMA}.{} where guard = {canary}",
            incarnation::TABLE
        ),
        format!("delete from {SCHEMA}.key_fences where guard in ({key}, {canary})"),
        format!("delete from {SCHEMA}.openings where guard = {key}"),
        format!("delete from {SCHEMA}.opening_hints where guard in ({key}, {canary})"),
        format!("delete from {SCHEMA}.former_claims where guard = {key}"),
        format!("delete from {SCHEMA}.checked_takes where guard in ({key}, {canary})"),
        format!(
            "drop table if exists {}",
            list(tables.iter().map(QualifiedName::quoted))
        ),
    ]);

    let sql = format!(
        "select routine_type, routine_name from information_schema.routines where routine_schema = '{SCHEMA}' and {}",
        template.is_own_name("routine_name")
    );
    for row in session.query(&sql).await? {
        statements.push(drop_routine(&row.text(0), &row.text(1)));
    }

    run_each(session, statements).await?;
    delete_rows_of_deleted_keys(session).await?;
    Ok(Removed {
        tables: own.iter().map(|trigger| trigger.table.clone()).collect(),
        had_transactions,
        was_installed,
    })
}

/// Deletes the extensions and the marks of the keys that have no fence. A deletion that joins the fences would lock those
/// of other guards.
async fn delete_rows_of_deleted_keys(session: &mut Session) -> Result<()> {
    for table in ["key_extensions", holds::TABLE] {
        let orphans = format!(
            "select id from {SCHEMA}.{table} where id not in (select id from {SCHEMA}.key_fences)"
        );
        for rows in unless_missing(session.query(&orphans).await)?.chunks(1_000) {
            let ids = list(rows.iter().map(|row| row.number(0)));
            session
                .run(&format!("delete from {SCHEMA}.{table} where id in ({ids})"))
                .await?;
        }
    }

    Ok(())
}

/// The statements that delete the spare epochs of a guard and its canary.
///
/// A take writes its spare epochs in another order than a deletion reads them, so the two could deadlock. The lock on
/// the fence keeps this guard's takes out. Each nonce is a literal, because a subquery would scan the rows of all guards.
async fn spare_epoch_deletions(session: &mut Session, template: &Template) -> Result<Vec<String>> {
    let (key, canary) = (template.key(), template.canary().key());
    let nonces = format!("select nonce from {SCHEMA}.guards where id in ({key}, {canary})");

    let mut statements = vec![
        "start transaction".to_owned(),
        format!("select epoch from {SCHEMA}.fences where guard = {key} for update"),
    ];
    for row in unless_missing(session.query(&nonces).await)? {
        let nonce = literal(&row.text(0));
        statements.push(format!(
            "delete from {SCHEMA}.{SPARE_EPOCHS} where nonce = {nonce}"
        ));
    }
    statements.push("commit".to_owned());
    Ok(statements)
}

/// Deletes the rows of a removed guard, and returns the highest epoch that it had.
pub(crate) async fn delete_fence(
    session: &mut Session,
    template: &Template,
) -> Result<Option<u64>> {
    unless_missing(session.query(&checked::delete_mode(template)).await)?;
    let key = template.key();
    let unbind = format!(
        "delete from {SCHEMA}.{} where guard = {key}",
        incarnation::TABLE
    );
    unless_missing(session.query(&unbind).await)?;

    let delete = format!(
        "start transaction; select epoch from {SCHEMA}.fences where guard = {key} for update; delete from \
         {SCHEMA}.fences where guard = {key}; delete from {SCHEMA}.guards where id = {key}; commit"
    );
    let rows = unless_missing(session.query(&delete).await)?;
    session.run("rollback").await?;

    Ok(rows
        .first()
        .map(|row| row.number(0))
        .filter(|epoch| *epoch > 0))
}

/// Drops the common objects if no guard needs them, and then the schema if it is empty. Returns what keeps it.
pub(crate) async fn drop_schema(session: &mut Session) -> Result<Option<String>> {
    session.lock(SCHEMA_LOCK, LOCK_WAIT).await?;

    let guards = format!(
        "select boundary from {SCHEMA}.guards where length(boundary) > 0 order by boundary limit 1"
    );
    if let Some(row) = unless_missing(session.query(&guards).await)?.first() {
        return Ok(Some(format!("the fence of {}", row.text(0))));
    }

    let mut statements = PROCEDURES
        .map(|name| drop_routine("procedure", name))
        .to_vec();
    statements.push(format!(
        "drop table if exists {}",
        list(COMMON_TABLES.map(|name| format!("{SCHEMA}.{name}")))
    ));
    run_each(session, statements).await?;

    for (kind, view) in [
        ("table", "tables"),
        ("routine", "routines"),
        ("event", "events"),
    ] {
        let sql = format!(
            "select {kind}_name from information_schema.{view} where {kind}_schema = '{SCHEMA}' limit 1"
        );
        if let Some(row) = session.list(&sql).await?.complete()?.first() {
            return Ok(Some(format!("the {kind} {:?}", row.text(0))));
        }
    }

    session
        .run(&format!("drop schema if exists {SCHEMA}"))
        .await
        .map(|()| None)
}
