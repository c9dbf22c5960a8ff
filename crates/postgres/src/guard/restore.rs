//! Tells whether a dump may be loading, so that nothing may be installed (crates/postgres/README.md, Restores).
//!
//! Start with [`LoadState::read`]. [`require_no_load`] applies all rules.

use std::collections::BTreeSet;

use fencedlock_core::util::sql::render;
use fencedlock_store::{
    StoreError,
    restore::{GuardHistory, awaiting_restore},
};
use tokio_postgres::{error::SqlState, types::Oid};

use super::{
    Declaration, FenceRecord, GuardedTable, InstalledGuard,
    installed::NOT_YET_CREATED,
    names::{ObjectNames, SCHEMA},
    tables::KeyCheck,
};
use crate::{Session, connection::session::Reader, sql_error};

const HAS_ORIGINAL_INDEX: [(&str, &str); 1] = [(
    "@has_original_index@",
    include_str!("../queries/has_original_index.sql"),
)];

/// The state of the guard's own tables.
pub(crate) struct LoadState {
    /// A table whose rows may not have been loaded yet.
    table_without_key: Option<String>,
    /// Whether that is true of any table, including the canary's.
    lacks_a_key: bool,
    lacks_canary_trigger: bool,
    /// If a dump has created the fence's table, a text that identifies this copy of it.
    copy: Option<String>,
}

impl LoadState {
    /// Reads only the catalogue.
    pub(crate) async fn read(reader: Reader<'_>, names: &ObjectNames) -> Result<Self, StoreError> {
        let canary = names.canary();
        let [own_tables, canary_tables] = [names, &canary].map(|names| {
            ["fence", "keys", "extended", "ended", "thing"].map(|table| names.plain(table))
        });

        let sql = render(
            include_str!("../queries/loaded_guard.sql"),
            &HAS_ORIGINAL_INDEX,
        );
        let rows = reader
            .prepared(
                &sql,
                &[
                    &SCHEMA,
                    &names.plain("fence"),
                    &own_tables.as_slice(),
                    &canary.plain("thing"),
                    &canary_tables.as_slice(),
                ],
            )
            .await?;
        let row = rows
            .first()
            .ok_or_else(|| StoreError::refused("a catalogue query returned no row"))?;

        Ok(Self {
            table_without_key: row.get("table_without_key"),
            lacks_a_key: row.get("lacks_a_key"),
            lacks_canary_trigger: row.get("lacks_canary_trigger"),
            copy: row.get("copy"),
        })
    }

    /// Fails while the guard's own tables are being dropped or loaded. Its fence must not be moved then.
    pub(crate) fn require_own_tables(&self, names: &ObjectNames) -> Result<(), StoreError> {
        self.table_without_key.as_ref().map_or(Ok(()), |table| {
            let awaited = format!(
                "the rows and the primary key of {SCHEMA}.{table}. If it was interrupted, repeat it, or drop that schema"
            );
            Err(awaiting_restore(&awaited, &names.lock))
        })
    }

    /// Whether a dump has brought the guard, and the operator has not yet seen all of it.
    fn is_new_copy(&self, record: &FenceRecord) -> bool {
        self.copy.as_ref().is_some_and(|copy| *copy != record.nonce)
    }

    /// Records in a complete guard that this copy is whole, and which tables have its triggers. A later loss of a trigger
    /// is then no longer taken for a restore. Returns whether it changed the fence's row.
    pub(crate) async fn record_complete(
        &self,
        session: &Session,
        names: &ObjectNames,
        installed: &InstalledGuard,
    ) -> Result<bool, StoreError> {
        let is_complete = installed.has_guard()
            && installed.missing.is_empty()
            && installed.undeclared.is_empty()
            && !installed.lacks_trigger()
            && !self.lacks_canary_trigger;
        let Some(record) = installed.record.as_ref().filter(|_| is_complete) else {
            return Ok(false);
        };

        let local = installed.tables.iter().filter(|table| table.kind != 'f');
        let tables: BTreeSet<Oid> = local.map(|table| table.oid).collect();
        // A dropped table stays in the record, because a load may be about to create it again.
        if !self.is_new_copy(record) && tables.is_subset(&record.guarded.iter().copied().collect())
        {
            return Ok(false);
        }

        let sql = format!(
            "update {} set guarded = $1, nonce = coalesce($2, nonce) where guarded = $3 and nonce = $4",
            names.object("fence")
        );
        let tables = Vec::from_iter(tables);
        match session
            .query(&sql, &[&tables, &self.copy, &record.guarded, &record.nonce])
            .await
        {
            Ok(_) => Ok(true),
            // An operator without this privilege cannot repair the guard either.
            Err(error) if error.code() == Some(SqlState::INSUFFICIENT_PRIVILEGE.code()) => {
                Ok(false)
            }
            Err(error) => Err(error),
        }
    }
}

/// Fails if an installation could collide with the load of a dump.
pub(crate) async fn require_no_load(
    reader: Reader<'_>,
    (names, declaration): (&ObjectNames, &Declaration),
    history: GuardHistory,
    state: &LoadState,
    installed: &InstalledGuard,
) -> Result<(), StoreError> {
    state.require_own_tables(names)?;
    let wait_for = |awaited: &str| Err(awaiting_restore(awaited, &names.lock));

    let record = match (history, &installed.record) {
        (GuardHistory::Recovering, _) | (GuardHistory::New, None) => return Ok(()),
        (GuardHistory::New, Some(_)) if !installed.has_guard() => return Ok(()),
        (GuardHistory::Installed, None) => {
            return wait_for("the guard, which is missing from this database");
        }
        (_, Some(record)) => record,
    };

    let is_new_copy = state.is_new_copy(record);
    if state.lacks_a_key || is_new_copy && state.lacks_canary_trigger {
        return wait_for("the guard's keys and triggers");
    }

    let mut incomplete = installed
        .tables
        .iter()
        .filter(|table| table.is_unguarded() || table.key_check == KeyCheck::Broken);
    let awaited = if is_new_copy {
        incomplete.next()
    } else if record.serves(declaration) {
        let replacements = incomplete.filter(|table| is_replacement(installed, record, table));
        first_created_bare(reader, replacements.collect()).await?
    } else {
        None
    };

    awaited.map_or(Ok(()), |table| {
        wait_for(&format!("the trigger on {}", table.name))
    })
}

/// Whether a table or a partition may have taken the place of a guarded one.
fn is_replacement(installed: &InstalledGuard, record: &FenceRecord, table: &GuardedTable) -> bool {
    let is_gone = |oid: &Oid| {
        *oid != NOT_YET_CREATED && installed.tables.iter().all(|table| table.oid != *oid)
    };
    !record.guarded.contains(&table.oid) && record.guarded.iter().any(is_gone)
}

/// `pg_dump` creates a table, attaches it, and adds its rows and its indexes in separate transactions. So a table that was
/// created with any of these is from a migration, or from a load that ran in one transaction and has ended.
async fn first_created_bare<'a>(
    reader: Reader<'_>,
    tables: Vec<&'a GuardedTable>,
) -> Result<Option<&'a GuardedTable>, StoreError> {
    let sql = render(
        include_str!("../queries/bare_table.sql"),
        &HAS_ORIGINAL_INDEX,
    );

    for table in tables {
        let Some(row) = reader.prepared(&sql, &[&table.oid]).await?.pop() else {
            continue;
        };
        if !(row.get("may_read") && has_original_rows(reader, table).await?) {
            return Ok(Some(table));
        }
    }
    Ok(None)
}

/// Whether the table's first row is from the transaction that created it.
async fn has_original_rows(reader: Reader<'_>, table: &GuardedTable) -> Result<bool, StoreError> {
    let sql = format!(
        "select from (select xmin from {} limit 1) first join pg_attribute a on a.xmin = first.xmin \
         where a.attrelid = $1 and a.attnum = -1",
        table.name
    );
    let rows = reader.client.query(&sql, &[&table.oid]).await;
    Ok(!rows.map_err(|error| sql_error(&error))?.is_empty())
}
