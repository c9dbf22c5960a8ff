//! Installs, changes and removes a guard.
//!
//! DDL is not transactional, so each step is derived from the catalogue and can be repeated. The order keeps
//! every intermediate state safe: the fence admits the owner before any trigger reads it, and a new trigger
//! is created before the one that it replaces is dropped.

use std::collections::BTreeSet;

use fencedlock_core::api::GuardMode;
use fencedlock_store::{Activation, Owner, StoreError};

use super::{
    activate, checked,
    context::Context,
    ddl::{self, Definer},
    definer::{DefinerPlan, Definers},
    incarnation,
    installed::{Binding, GuardRow, Installed, Record, Table, Trigger, is_open, server_process},
    keys, opening, restore, routines, side_effects,
    template::{LOCK_WAIT, PROCEDURES, SCHEMA, Template, Version, trigger_definition},
    visibility,
};
use crate::connection::{
    error::{DUPLICATE_ENTRY, Error, Result, TRIGGER_EXISTS},
    quote::{QualifiedName, literal},
    server::Server,
    session::Session,
};

/// The named lock that keeps a purge from dropping the common tables while a guard is added to them.
pub(crate) const SCHEMA_LOCK: &str = "fencedlock schema";

/// The part of a guard to install.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum InstallScope<'a> {
    /// What a grant must wait for. That excludes an upgrade, the canary and tables that a wildcard has newly matched.
    Activation,
    Everything(&'a DefinerPlan),
}

/// The statements that create a guard's rows if they are missing. They wait for no owner's transaction.
pub(crate) fn create_rows(template: &Template) -> String {
    let (key, boundary, lock) = (
        template.key(),
        literal(&template.boundary),
        literal(&template.lock),
    );
    format!(
        "insert ignore into {SCHEMA}.fences (guard) values ({key});\n\
         insert ignore into {SCHEMA}.opening_hints (guard) values ({key});\n\
         insert ignore into {SCHEMA}.guards (id, boundary, lock_name, nonce) values ({key}, {boundary}, {lock}, uuid())"
    )
}

/// The statements that create the rows of a canary if they are missing. Each does so only in a table that has the row of
/// the canary's guard: otherwise a dump, which may have the canary's row too, is about to fill it.
pub(crate) fn create_canary_rows(canary: &Template) -> String {
    let (key, owner, lock) = (canary.key(), canary.owner_key(), literal(&canary.lock));
    format!(
        "insert ignore into {SCHEMA}.fences (guard) select {key} from {SCHEMA}.fences where guard = {owner};\n\
         insert ignore into {SCHEMA}.opening_hints (guard) select {key} from {SCHEMA}.opening_hints where guard = {owner};\n\
         insert ignore into {SCHEMA}.guards (id, boundary, lock_name, nonce) select {key}, '', {lock}, uuid() from \
         {SCHEMA}.guards where id = {owner};\n\
         insert ignore into {SCHEMA}.{table} (guard, process, server_id, seal) select {key}, 0, 0, 0 from \
         {SCHEMA}.{table} where guard = {owner}",
        table = incarnation::TABLE
    )
}

/// Installs the guard. With an `owner`, also moves the fence, and installs no trigger unless that succeeds.
pub(crate) async fn install(
    context: &Context,
    session: &mut Session,
    scope: InstallScope<'_>,
    owner: Option<&Owner>,
) -> Result<Option<Activation>> {
    let lock = context.template.install_lock();
    session.lock(&lock, LOCK_WAIT).await?;
    let result = install_locked(context, session, scope, owner).await;
    session.unlock(&lock).await.and(result)
}

/// The steps of [`install`], which holds the named lock of the installation meanwhile.
async fn install_locked(
    context: &Context,
    session: &mut Session,
    scope: InstallScope<'_>,
    owner: Option<&Owner>,
) -> Result<Option<Activation>> {
    let mut installed = context.read(session).await?;
    let is_everything = scope != InstallScope::Activation;
    let context = &if is_everything {
        context.clone()
    } else {
        context.as_installed(&installed)
    };
    let template = &context.template;

    require_installable(context, session, &installed, scope).await?;
    restore::require_no_load(context, session, &installed).await?;

    let adds_triggers = installed
        .tables
        .iter()
        .any(|table| !installed.is_current(template, &table.name));
    let definer = choose_definer(session, template, &mut installed, scope, adds_triggers).await?;

    let row = prepare_rows(context, session, &installed).await?;
    let keeps_procedures = keeps_earlier_procedures(context, session, &installed, scope).await?;
    let is_bound = bind_claims(template, session, &installed, &row, keeps_procedures).await?;
    let mut record = begin_record(context, session, &installed, &row).await?;

    if template.has_keys {
        create_procedures(context, session, &installed, definer, keeps_procedures).await?;
        enable_keys(context, session, &installed, &row).await?;
    }
    let before = record.clone();
    record.has_incarnation = is_bound;
    save(session, template, &before, &record).await?;

    // A proof moves the fence only if a new trigger or a removal would otherwise refuse the owner.
    let outcome = match owner
        .filter(|_| scope == InstallScope::Activation || adds_triggers || row.is_closed())
    {
        Some(owner) => Some(activate::move_fence(context, session, owner).await?),
        None => None,
    };
    match (&outcome, scope) {
        (Some(Activation::Blocked(_) | Activation::Superseded(_)), InstallScope::Activation) => {
            return Ok(outcome);
        }
        (Some(Activation::Blocked(by)), _) => {
            return Err(StoreError::busy(format!("the fence is blocked by {by}")).into());
        }
        _ => {}
    }

    let before = record.clone();
    let result = guard_tables(context, session, &installed, (scope, definer), &mut record).await;
    save(session, template, &before, &record).await?;
    result?;

    update_transaction_checks(context, session, &installed, &row, scope).await?;

    if is_everything && template.mode == GuardMode::Enforce {
        guard_canaries(session, template, &installed, definer, &mut record).await?;
    }
    if is_everything && !installed.lacks_named_table() {
        routines::drop_unused(session, template, &installed, &record).await?;
    }

    // Last, so that the triggers of an earlier declaration refuse no write that this one admits.
    if scope == InstallScope::Activation
        && template.mode == GuardMode::Enforce
        // Not `installed.is_open`: an interrupted removal leaves the opening of a guard that is in use again now.
        && is_open(session, template).await?
        && let Some(blocker) = opening::close(context, session).await?
    {
        return Ok(Some(Activation::Blocked(blocker)));
    }

    Ok(outcome)
}

/// Fails if the spec is outdated or invalid, the catalogue is incomplete, or a side effect is not accepted.
async fn require_installable(
    context: &Context,
    session: &mut Session,
    installed: &Installed,
    scope: InstallScope<'_>,
) -> Result<()> {
    let template = &context.template;
    context.require_current(installed).await?;
    if !template.has_tables && !template.is_checked() {
        return Err(Error::refused(
            "a boundary without tables needs spec.mysql.transactions, and a lock with epochs: Database",
        ));
    }

    // DDL on an unrelated table must not delay a takeover.
    if scope != InstallScope::Activation || installed.lacks_named_table() {
        installed.require_complete()?;
    }

    if installed.is_new() {
        let server = Server::read(session).await?;
        if let Some(effect) = side_effects::unaccepted(context, session, &server)
            .await?
            .first()
        {
            return Err(Error::refused(effect.refusal()));
        }
    }

    Ok(())
}

/// Lets the writers take keys. Fails if another guard already issues the lock's epochs.
async fn enable_keys(
    context: &Context,
    session: &mut Session,
    installed: &Installed,
    row: &GuardRow,
) -> Result<()> {
    keys::enable(context, session, installed, row)
        .await
        .map_err(|error| match error.number() {
            Some(DUPLICATE_ENTRY) => {
                Error::refused("another write boundary issues this lock's epochs")
            }
            _ => error,
        })
}

/// Relaxes or ends the checks of transactions. It must run after the tables have their new triggers, which take over.
async fn update_transaction_checks(
    context: &Context,
    session: &mut Session,
    installed: &Installed,
    row: &GuardRow,
    scope: InstallScope<'_>,
) -> Result<()> {
    let template = &context.template;
    if template.has_keys && checked::only_relaxes(template, installed) {
        checked::enable(session, template, installed).await?;
    }

    if !template.has_keys {
        checked::disable(session, template, installed).await?;
    } else if row.is_checked()
        && !template.is_checked()
        && scope != InstallScope::Activation
        && installed.missing.is_empty()
    {
        keys::uncheck(context, session).await?;
    }

    Ok(())
}

/// The account that new triggers and routines run as. With a plan, also marks the objects to replace as outdated.
async fn choose_definer(
    session: &mut Session,
    template: &Template,
    installed: &mut Installed,
    scope: InstallScope<'_>,
    adds_triggers: bool,
) -> Result<Definer> {
    let adds_routines =
        adds_triggers || template.has_keys && installed.procedures.len() < PROCEDURES.len();

    Ok(match scope {
        InstallScope::Everything(plan) => {
            plan.mark_outdated(installed);
            plan.definer
        }
        InstallScope::Activation if adds_routines => Definers::choose(session, installed).await?,
        InstallScope::Activation => Definer::Login,
    })
}

/// Binds the present claims to this incarnation, before any routine reads it. Returns whether the guard has that row.
///
/// A guard with keys gets none while no take would update it. Once the procedures do, every such guard needs one.
async fn bind_claims(
    template: &Template,
    session: &mut Session,
    installed: &Installed,
    row: &GuardRow,
    keeps_procedures: bool,
) -> Result<bool> {
    let is_due = if template.has_keys {
        !keeps_procedures
    } else {
        template.version == Version::Current
    };
    let has_row = row.binding != Binding::Missing;
    let replaces_procedures = template.has_keys && installed.has_earlier_procedures();
    if !is_due || has_row && !replaces_procedures {
        return Ok(has_row);
    }

    if installed.has_lost_incarnation() {
        session.run(&incarnation::void(&template.key())).await?;
    }
    let guards = format!(
        "g.id = {} or {replaces_procedures} and g.key_lock is not null",
        template.key()
    );
    session.run(&incarnation::bind(&guards)).await?;
    Ok(true)
}

/// Records who installs the guard and where, before any trigger changes.
async fn begin_record(
    context: &Context,
    session: &mut Session,
    installed: &Installed,
    row: &GuardRow,
) -> Result<Record> {
    let template = &context.template;
    let mut record = Record {
        uid: context.uid.clone(),
        generation: context.generation,
        is_shared: template.is_shared,
        is_observing: template.mode == GuardMode::Observe,
        // It is set only once the triggers of an earlier declaration are gone.
        admits_unclaimed: row.record.admits_unclaimed && template.admits_unclaimed(),
        server: server_process(session).await?,
        is_opened_copy: false,
        is_abandoned: false,
        ..row.record.clone()
    };
    record.schemas.extend(
        installed
            .tables
            .iter()
            .map(|table| table.name.schema.clone()),
    );

    // The repair of the old table removes the evidence of a swap, and that of the new one may have to wait.
    for table in &installed.tables {
        if record.tables.contains(&table.name)
            && restore::is_swapped(template, installed, &table.name)
        {
            record.add_table(template, &table.name, table.created_at);
        }
    }

    if record.digest != template.digest() {
        record.digest.clear();
        // An earlier version has fewer rows.
        session.run(&create_rows(template)).await?;
    }

    save(session, template, &row.record, &record).await?;
    Ok(record)
}

/// Creates the guard's tables and rows, and ends the taking of keys if the lock has none.
async fn prepare_rows(
    context: &Context,
    session: &mut Session,
    installed: &Installed,
) -> Result<GuardRow> {
    let template = &context.template;
    if !installed.unusable_own_tables.is_empty() {
        session.run(&template.create_tables()).await?;
    }

    let is_reusable = |row: &&GuardRow| {
        !row.is_removed
            && row.lock == template.lock
            && (template.has_keys || row.key_lock.is_none())
    };
    if let Some(row) = installed.row.as_ref().filter(is_reusable) {
        return Ok(row.clone());
    }

    if installed.row.is_none() {
        session.lock(SCHEMA_LOCK, LOCK_WAIT).await?;
        let created = session.run(&create_rows(template)).await;
        session.unlock(SCHEMA_LOCK).await.and(created)?;
    }

    let (lock, key) = (literal(&template.lock), template.key());
    if let Some(removed) = installed.row.as_ref().filter(|row| row.is_removed) {
        // An earlier release left the last claim in a removed guard.
        session.run(&activate::close_statement(template)).await?;
        // Other workers may have held the lock since the removal, so no ticket from before it may take a key.
        if removed.key_lock.is_some() {
            session
                .run(&format!(
                    "update {SCHEMA}.fences set epoch = epoch + 1 where guard = {key}"
                ))
                .await?;
        }
    }

    let reset =
        format!("set is_removed = false, key_lock = null, lock_name = {lock}, nonce = uuid()");
    session
        .run(&format!("update {SCHEMA}.guards {reset} where id = {key}"))
        .await?;

    GuardRow::read(session, template)
        .await?
        .ok_or_else(|| Error::refused("the fence could not be created"))
}

/// Stores the record of the installation, if it differs from `before`.
pub(crate) async fn save(
    session: &mut Session,
    template: &Template,
    before: &Record,
    record: &Record,
) -> Result<()> {
    if before == record {
        return Ok(());
    }
    let json =
        literal(&serde_json::to_string(record).map_err(|error| Error::refused(error.to_string()))?);
    session
        .run(&format!(
            "update {SCHEMA}.guards set record = {json} where id = {}",
            template.key()
        ))
        .await
}

/// Creates the procedures that workers call, and replaces those that are outdated or were changed. They have all or
/// none of the current texts, because only the current take stores what the others compare.
async fn create_procedures(
    context: &Context,
    session: &mut Session,
    installed: &Installed,
    definer: Definer,
    keeps_earlier: bool,
) -> Result<()> {
    let template = &context.template;
    for current in template.procedures() {
        let earlier = keeps_earlier.then(|| template.without_incarnations(&current));
        let wanted = earlier.as_ref().unwrap_or(&current);

        match installed
            .procedures
            .get(&wanted.name)
            .map(|routine| &routine.body)
        {
            Some(Some(body))
                if *body == wanted.body || keeps_earlier && template.accepts(&current, body) => {}
            Some(None) => return Err(routines::unreadable(wanted)),
            Some(Some(_)) => routines::replace(session, wanted, definer).await?,
            None if keeps_earlier && template.can_do_without(&wanted.name) => {}
            None => routines::create(session, wanted, definer).await?,
        }
    }

    Ok(())
}

/// Whether the upgrade of the workers' procedures is postponed: the triggers are of an earlier version, or they do not
/// need it, and it could stop a replica or drop a user's privilege.
async fn keeps_earlier_procedures(
    context: &Context,
    session: &mut Session,
    installed: &Installed,
    scope: InstallScope<'_>,
) -> Result<bool> {
    let template = &context.template;
    if !template.has_keys
        || !installed.has_earlier_procedures()
        || template.triggers_read_incarnation()
    {
        return Ok(false);
    }

    let InstallScope::Everything(plan) = scope else {
        return Ok(true);
    };
    let server = Server::read(session).await?;
    Ok(template.version != Version::Current
        || plan.has_grants_on_procedures
        || side_effects::unaccepted_on_replicas(context, &server).is_some())
}

/// Gives each table its triggers, and releases the tables that are no longer declared. A busy table does not
/// keep the others from being guarded.
async fn guard_tables(
    context: &Context,
    session: &mut Session,
    installed: &Installed,
    (scope, definer): (InstallScope<'_>, Definer),
    record: &mut Record,
) -> Result<()> {
    let template = &context.template;
    if let (_, Some(conflict)) = installed.other_guards(session, template).await? {
        return Err(Error::refused(conflict));
    }

    let was_guarded = record.tables.clone();
    let is_due = |table: &&Table| {
        scope != InstallScope::Activation
            || is_needed_for_grant(template, installed, &was_guarded, table)
    };

    installed
        .tables
        .iter()
        .filter(is_due)
        .try_for_each(Table::require_innodb)?;

    let mut busy = None;
    let mut is_upgraded = true;
    let mut has_check = false;
    for Table {
        name, created_at, ..
    } in installed.tables.iter().filter(is_due)
    {
        // A takeover does not wait for the upgrade, which may need an administrator.
        if scope == InstallScope::Activation && installed.needs_upgrade(template, name) {
            is_upgraded = false;
            continue;
        }

        // Nor does it wait for the new triggers of a renamed table.
        if scope == InstallScope::Activation
            && !installed.is_current(template, name)
            && installed.is_in_force(template, name)
        {
            continue;
        }

        // The table may only seem to have no triggers, because a partial catalogue omits them.
        if installed.triggers_on(name).is_empty() {
            installed.require_complete()?;
        }

        let guarded = async {
            if !has_check {
                routines::provide(session, installed, &template.check(), definer).await?;
                has_check = true;
            }
            guard_table(session, template, installed, name, definer).await
        };
        match guarded.await {
            Ok(()) => record.add_table(template, name, *created_at),
            Err(error) if error.is_busy() => drop(busy.get_or_insert(name)),
            Err(Error::Unsupported(_)) if installed.lacks_snapshot_check(template, name) => {
                return Err(upgrade_needs_administrator(name));
            }
            Err(error) => return Err(error),
        }
    }

    if let Some(table) = busy {
        return Err(Error::refused(format!(
            "the operator cannot install the guard while an open transaction uses table {table}. It will \
             retry. Terminate any transaction that stays open"
        )));
    }

    // A skipped table may still have other triggers.
    if is_upgraded && !installed.is_partial {
        record.digest = template.digest();
    }

    if scope != InstallScope::Activation {
        release_tables(context, session, installed, record).await?;
        record.admits_unclaimed = template.admits_unclaimed() && record.digest == template.digest();
    }

    Ok(())
}

/// The error for a table whose unsafe triggers the operator may not replace.
fn upgrade_needs_administrator(name: &QualifiedName) -> Error {
    Error::refused(format!(
        "table {name} has the guard of an earlier release, which can lose updates, and the binary log \
                     keeps the operator from replacing it: have an administrator apply the output of this release's \
                     `fencedlock guard print`"
    ))
}

/// Whether a grant must wait for a table's triggers. It need not for a table that a wildcard has newly matched.
fn is_needed_for_grant(
    template: &Template,
    installed: &Installed,
    was_guarded: &BTreeSet<QualifiedName>,
    table: &Table,
) -> bool {
    !table.is_by_wildcard
        || was_guarded.contains(&table.name)
        || installed
            .triggers_on(&table.name)
            .iter()
            .any(|trigger| trigger.belongs_to(template))
}

/// Drops the triggers of the tables that the declaration excludes. It goes by their names, because the
/// catalogue may omit a declared table, as while it is renamed.
async fn release_tables(
    context: &Context,
    session: &mut Session,
    installed: &Installed,
    record: &mut Record,
) -> Result<()> {
    if installed.lacks_named_table() {
        return Ok(());
    }

    let (template, declared) = (&context.template, context.spec.declared());
    if !template.has_tables {
        // The operator's user may have lost its privileges too early. A hidden trigger would outlive its routines.
        let seen: Vec<_> = installed.own_triggers(template).collect();
        visibility::require_visible(session, &record.tables, &seen).await?;
        for trigger in installed.own_triggers(&template.canary()) {
            ddl::drop_trigger(session, trigger).await?;
        }
        record.created_at.clear();
    }

    let is_declared = |table: &QualifiedName| declared.includes(&table.schema, &table.name);
    for trigger in installed
        .own_triggers(template)
        .filter(|trigger| !is_declared(&trigger.table))
    {
        ddl::drop_trigger(session, trigger).await?;
    }

    // A table of a wildcard is forgotten once it is gone, so that no grant waits for a later one of that name.
    let is_expected = |name: &QualifiedName| {
        installed.tables.iter().any(|table| table.name == *name)
            || installed.missing.contains(name)
            || !installed.triggers_on(name).is_empty()
    };
    for name in record.tables.clone() {
        if !is_declared(&name) || !is_expected(&name) {
            record.remove_table(template, &name, is_declared(&name));
        }
    }
    record.expire_dropped_tables();

    record.schemas = declared
        .names()
        .map(|(schema, _)| schema.to_owned())
        .collect();

    Ok(())
}

async fn guard_canaries(
    session: &mut Session,
    template: &Template,
    installed: &Installed,
    definer: Definer,
    record: &mut Record,
) -> Result<()> {
    let before = record.clone();
    for (canary, table) in template.canaries(&session.login) {
        let created_at = restore::creation_time(session, &table).await?;
        routines::provide(session, installed, &canary.check(), definer).await?;
        guard_table(session, &canary, installed, &table, definer).await?;

        // The triggers were listed earlier, so this may be the time of a table that has replaced theirs.
        let has_triggers = Trigger::read_on(session, &table)
            .await?
            .iter()
            .any(|t| t.belongs_to(&canary));
        if has_triggers {
            record.created_at.insert(table.to_string(), created_at);
        }
    }
    save(session, template, &before, record).await
}

/// Gives a table its log and its triggers. The function that they call must exist.
pub(crate) async fn guard_table(
    session: &mut Session,
    template: &Template,
    installed: &Installed,
    table: &QualifiedName,
    definer: Definer,
) -> Result<()> {
    if !installed.has_log(template, table) {
        ddl::run(session, SCHEMA, &template.create_log(table).join("; ")).await?;
        routines::provide(session, installed, &template.procedure(table), definer).await?;
    }

    let body = template.trigger_body(table, session.flavor);
    let existing = installed.triggers_on(table);
    for event in installed.unguarded_events(template, table, Some(&body)) {
        // First, so that a refused write does not reach the application's triggers.
        let first = existing
            .iter()
            .find(|trigger| trigger.is_before && trigger.event == event);
        let first = first.map(|first| first.name.as_str());

        // The catalogue cannot tell which names are free: it hides the triggers of other tables.
        for name in template.trigger_names(table, event) {
            let create =
                definer.create(&trigger_definition(&name, event, &table.name, first, &body));
            match ddl::run_as(session, definer, &table.schema, &create).await {
                Err(error) if error.number() == Some(TRIGGER_EXISTS) => {}
                result => {
                    result?;
                    break;
                }
            }
        }
    }

    let is_obsolete = |trigger: &&Trigger| {
        trigger.belongs_to(template) && (trigger.body != body || !trigger.is_before)
    };
    for trigger in existing.iter().filter(is_obsolete) {
        ddl::drop_trigger(session, trigger).await?;
    }

    Ok(())
}
