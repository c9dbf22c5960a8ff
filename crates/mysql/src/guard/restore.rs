//! Recognises a guard or a table that the load of a dump may still be bringing (README.md, Restores).
//!
//! The client stops a load at the first error. A trigger of ours would refuse the dump's rows, and a row, table, routine
//! or trigger of ours would take the name of the dump's.

use fencedlock_store::restore::{GuardHistory, awaiting_restore};
use k8s_openapi::jiff::Timestamp;

use super::{
    context::Context,
    installed::{Installed, Record, Trigger},
    template::{COMMON_TABLES, PROCEDURES, SCHEMA, Template},
};
use crate::connection::{
    error::{Error, Result},
    quote::{QualifiedName, literal},
    session::Session,
};

/// For how long a table of a wildcard counts as replaced, rather than new, after one of its name was dropped, in seconds.
const DROPPED_TABLE_RETENTION: i64 = 24 * 60 * 60;

/// Fails if the guard was installed before, and creating what it lacks could break the load of a dump.
pub(crate) async fn require_no_load(
    context: &Context,
    session: &mut Session,
    installed: &Installed,
) -> Result<()> {
    if context.history != GuardHistory::Installed {
        return Ok(());
    }

    let template = &context.template;
    let awaited = match missing_part(template, installed) {
        Some(part) => Some(part),
        None => replaced_table(template, session, installed).await?,
    };

    let Some(awaited) = awaited else {
        return Ok(());
    };
    // The catalogue may only have skipped it.
    installed.require_complete()?;
    Err(Error::Other(awaiting_restore(&awaited, &template.lock)))
}

/// Names a part of schema `fencedlock` that the guard has had, and lacks now.
fn missing_part(template: &Template, installed: &Installed) -> Option<String> {
    let Some(row) = &installed.row else {
        return Some(format!("the guard of {}", template.boundary));
    };
    if row.is_removed {
        return None;
    }

    let record = &row.record;
    let was_complete = record.digest == template.digest();
    let has_had = |name: &&String| {
        was_complete && installed.needs_table(template, name)
            || record.has_incarnation && COMMON_TABLES.contains(&name.as_str())
    };
    if let Some(table) = installed.missing_own_tables.iter().find(has_had) {
        return Some(format!("table {SCHEMA}.{table}"));
    }

    let lacks_procedure = |name: &&str| {
        row.has_keys()
            && !installed.procedures.contains_key(*name)
            && (installed.had_all_procedures() || was_complete && !template.can_do_without(name))
    };
    let procedure = PROCEDURES.into_iter().find(lacks_procedure);
    if let Some(name) = procedure
        .map(str::to_owned)
        .or_else(|| missing_dependency(template, installed))
    {
        return Some(format!("{SCHEMA}.{name}"));
    }

    let lacks_checks = template.is_checked()
        && (installed.check_mode.is_none() || !installed.has_entry_log(template));
    let canaries = [template.canary_table(), template.shared_canary_table()];
    let mut tables = installed
        .tables
        .iter()
        .map(|table| &table.name)
        .chain(&canaries);
    let lacks_log = tables.any(|table| {
        let log = template.log(table).name;
        let is_called = |trigger: &Trigger| trigger.used_names().contains(&log);
        installed.triggers_on(table).iter().any(is_called)
            && !installed.has_log_tables(template, table)
    });
    (installed.has_lost_incarnation() || was_complete && (lacks_checks || lacks_log))
        .then(|| format!("the rest of schema {SCHEMA}"))
}

/// The name of a routine or log that one of the guard's triggers uses, and that does not exist.
fn missing_dependency(template: &Template, installed: &Installed) -> Option<String> {
    let canary = template.canary();
    let triggers = installed
        .own_triggers(template)
        .chain(installed.own_triggers(&canary));

    let exists = |name: &String| {
        let has_routine = |kind: &str| {
            let key = (kind.to_owned(), name.clone());
            installed.routines.contains_key(&key)
        };
        installed.logs.contains(name) || has_routine("function") || has_routine("procedure")
    };
    triggers
        .flat_map(Trigger::used_names)
        .find(|name| !exists(name))
}

/// Names the triggers of a table that has the name of a guarded one, but is not known to be that table or its successor.
async fn replaced_table(
    template: &Template,
    session: &mut Session,
    installed: &Installed,
) -> Result<Option<String>> {
    let (record, canary) = (installed.record(), template.canary());
    let was_guarded = |table: &&QualifiedName| {
        record.tables.contains(table) || record.dropped_at.contains_key(&template.log(table).name)
    };
    let declared = installed.tables.iter().map(|table| &table.name);
    let declared = declared
        .filter(was_guarded)
        .map(|table| (template, table.clone()));
    let canaries = [template.canary_table(), template.shared_canary_table()]
        .into_iter()
        .filter(|table| template.has_tables && record.created_at.contains_key(&table.to_string()))
        .map(|table| (&canary, table));

    for (guard, table) in declared.chain(canaries).collect::<Vec<_>>() {
        if installed.unguarded_events(guard, &table, None).is_empty()
            || is_swapped(guard, installed, &table)
        {
            continue;
        }

        // It is read after the triggers, because the table may have been replaced between the two listings.
        let created_at = creation_time(session, &table).await?;
        if created_at == 0 || record.created_at.get(&table.to_string()) != Some(&created_at) {
            return Ok(Some(format!("the triggers of the new table {table}")));
        }
    }

    Ok(None)
}

/// Whether the guarded table still exists under another name, with its triggers. A load would have dropped it.
pub(crate) fn is_swapped(
    template: &Template,
    installed: &Installed,
    table: &QualifiedName,
) -> bool {
    let log = template.log(table).name;
    installed
        .own_triggers(template)
        .any(|trigger| trigger.table != *table && trigger.used_names().contains(&log))
}

/// In Unix time, or 0 if the table is missing or the server does not tell.
pub(crate) async fn creation_time(session: &mut Session, table: &QualifiedName) -> Result<u64> {
    let sql = format!(
        "select unix_timestamp(create_time) from information_schema.tables where table_schema = {} and table_name = {}",
        literal(&table.schema),
        literal(&table.name)
    );
    let rows = session.list(&sql).await?.complete()?;
    Ok(rows.first().map_or(0, |row| row.number(0)))
}

impl Record {
    /// Records that a table is the guarded one. Its creation time must have been read before the triggers that show it.
    pub(crate) fn add_table(
        &mut self,
        template: &Template,
        table: &QualifiedName,
        created_at: u64,
    ) {
        self.tables.insert(table.clone());
        self.created_at.insert(table.to_string(), created_at);
        self.dropped_at.remove(&template.log(table).name);
    }

    /// Forgets a table. If it `is_dropped`, its name is remembered for a while, because a load may bring it back.
    pub(crate) fn remove_table(
        &mut self,
        template: &Template,
        table: &QualifiedName,
        is_dropped: bool,
    ) {
        self.tables.remove(table);
        self.created_at.remove(&table.to_string());
        if is_dropped {
            let now = Timestamp::now().as_second();
            self.dropped_at.insert(template.log(table).name, now);
        }
    }

    pub(crate) fn expire_dropped_tables(&mut self) {
        let cutoff = Timestamp::now().as_second() - DROPPED_TABLE_RETENTION;
        self.dropped_at.retain(|_, at| *at > cutoff);
    }
}
