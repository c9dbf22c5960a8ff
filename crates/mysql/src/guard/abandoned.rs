//! Ends the logging of a guard in mode Observe whose boundary was deleted, because nothing would empty its logs.
//!
//! The logs themselves stay: LOCK TABLES fails on a table whose triggers name a missing one. The guard keeps its fence
//! and its keys, and the next installation treats its tables as new.

use std::collections::BTreeSet;

use super::{
    checked, context::Context, ddl, install, installed::Record, template::LOCK_WAIT,
    visibility::require_visible,
};
use crate::connection::{error::Result, session::Session};

/// Drops the guard's triggers and suspends its checks, unless any of them enforces or another boundary has adopted it.
pub(crate) async fn stop_logging(context: &Context, session: &mut Session) -> Result<()> {
    let lock = context.template.install_lock();
    session.lock(&lock, LOCK_WAIT).await?;
    let result = stop_logging_locked(context, session).await;
    session.unlock(&lock).await.and(result)
}

async fn stop_logging_locked(context: &Context, session: &mut Session) -> Result<()> {
    let template = &context.template;
    let installed = context.read(session).await?;
    installed.require_complete()?;
    if !installed.is_guard_of(&context.uid) || !installed.only_observes(template) {
        return Ok(());
    }

    let before = installed.record();
    let triggers: Vec<_> = installed.own_triggers(template).collect();
    require_visible(session, &before.tables, &triggers).await?;

    let abandoned = Record {
        is_abandoned: true,
        digest: String::new(),
        ..before.clone()
    };
    install::save(session, template, &before, &abandoned).await?;

    // Like an installation, it continues after a table that is busy.
    let mut outcome = checked::stop_observing(session, template, &installed).await;
    let mut failed = BTreeSet::new();
    for trigger in triggers {
        if !failed.contains(&trigger.table)
            && let Err(error) = ddl::drop_trigger(session, trigger).await
        {
            failed.insert(&trigger.table);
            outcome = outcome.and(Err(error));
        }
    }

    // A recorded table without triggers counts as an alteration. One that still has any must stay known.
    let mut record = abandoned.clone();
    for table in before.tables.iter().filter(|table| !failed.contains(table)) {
        record.remove_table(template, table, false);
    }
    outcome.and(install::save(session, template, &abandoned, &record).await)
}
