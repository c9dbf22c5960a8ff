//! Opens a guard for `deletionPolicy: Open`, and closes it when a boundary adopts it.
//!
//! A guard is open while it has a row in `openings`. Each write that it admits without a claim, or with that of a later
//! owner of a Lease, keeps a shared lock on that row, so deleting the row waits for them.
//! Neither step locks a table of the application.
//!
//! A locking read of a missing row would keep it from being inserted, and a plain read starts a snapshot. So a write
//! first reads the guard's row in `opening_hints` with a lock, and needs the plain read only while that says closed.

use fencedlock_store::StoreError;

use super::{
    blockers,
    context::Context,
    installed::{self, GuardRow},
    template::{LOCK_WAIT, SCHEMA, Template},
};
use crate::connection::{
    error::{Error, Result},
    session::Session,
};

/// Opens the guard, unless there is none or another boundary has adopted it.
pub(crate) async fn open(context: &Context, session: &mut Session) -> Result<()> {
    let lock = context.template.install_lock();
    session.lock(&lock, LOCK_WAIT).await?;
    let result = open_locked(context, session).await;
    session.unlock(&lock).await.and(result)
}

async fn open_locked(context: &Context, session: &mut Session) -> Result<()> {
    let template = &context.template;
    let installed = context.read(session).await?;
    if !installed.is_guard_of(&context.uid) {
        return Ok(());
    }

    if let Some(trigger) = installed
        .own_triggers(template)
        .find(|trigger| trigger.body.contains("signal sqlstate"))
    {
        return Err(Error::refused(format!(
            "table {} has the guard of an earlier release, which cannot be opened: remove it with `fencedlock guard \
             remove`",
            trigger.table
        )));
    }

    if !installed.unusable_own_tables.is_empty() {
        session.run(&template.create_tables()).await?;
    }
    mark_open(session, template).await
}

/// Adds the guard's row to `openings`. The new nonce keeps every earlier proof from counting again.
pub(crate) async fn mark_open(session: &mut Session, template: &Template) -> Result<()> {
    let key = template.key();
    let sql = format!(
        "update {SCHEMA}.guards set nonce = uuid() where id = {key}; insert ignore into {SCHEMA}.openings values \
         ({key}, utc_timestamp())"
    );
    session.run(&sql).await?;

    let hint = format!(
        "insert into {SCHEMA}.opening_hints values ({key}, true) on duplicate key update is_open = true"
    );
    if blockers::attempt(session, &hint).await? {
        return Ok(());
    }

    let cause = "the guard is open, but its writes start their snapshot early until the transactions that were \
                 running have ended";
    Err(StoreError::busy(cause.to_owned()).into())
}

/// Whether a guard is installed, and neither removed nor open.
pub(crate) async fn is_closed(session: &mut Session, template: &Template) -> Result<bool> {
    let is_installed = GuardRow::read(session, template)
        .await?
        .is_some_and(|row| !row.is_removed);
    Ok(is_installed && !installed::is_open(session, template).await?)
}

/// The error of a guard that should enforce, but has to stay open.
pub(crate) fn still_open() -> Error {
    Error::refused(
        "the guard is open and admits writes without a claim, because this boundary or its lock was deleted with \
         deletionPolicy Open: it closes once both exist again",
    )
}

/// Closes the guard, under the lock of its installation. Returns what it has to wait for, if anything.
pub(crate) async fn close(context: &Context, session: &mut Session) -> Result<Option<String>> {
    // A process whose cache still has the deleted object must not undo the opening.
    if !context.is_declared().await? {
        return Err(still_open());
    }

    let key = context.template.key();
    let delete = format!(
        "update {SCHEMA}.opening_hints set is_open = false where guard = {key} and is_open; delete from \
         {SCHEMA}.openings where guard = {key}"
    );

    let blocker = "a transaction that wrote without a claim while the guard was open: wait for it or terminate it";
    Ok((!blockers::attempt(session, &delete).await?).then(|| blocker.to_owned()))
}

/// Closes the guard in a proof, which fails if that has to wait.
pub(crate) async fn close_for_proof(context: &Context, session: &mut Session) -> Result<()> {
    let lock = context.template.install_lock();
    session.lock(&lock, LOCK_WAIT).await?;
    let result = close(context, session).await;
    match session.unlock(&lock).await.and(result)? {
        Some(blocker) => {
            Err(StoreError::busy(format!("closing the guard waits for {blocker}")).into())
        }
        None => Ok(()),
    }
}
