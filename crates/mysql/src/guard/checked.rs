//! Maintains what the procedure `enter` needs to check a transaction (docs/development/design.md, MySQL).
//!
//! `enter` may not start a snapshot, so it learns the mode from a locking read. A lock's row in `check_modes` is for
//! that alone: no take touches it, and a change of it waits for the open transactions. Without the row, `enter` ignores
//! the lock's claims. So the row exists before a checked claim does, and stays as long as the lock has keys.

use fencedlock_core::api::GuardMode;

use super::{
    blockers, ddl,
    installed::Installed,
    template::{SCHEMA, Template, entry},
};
use crate::connection::{
    error::{Error, Result},
    quote::literal,
    session::Session,
};

/// The statement that makes `enter` check a lock's claims in the template's mode.
fn set_mode(template: &Template) -> String {
    let (lock, is_enforced) = (literal(&template.lock), template.mode == GuardMode::Enforce);
    format!(
        "replace into {SCHEMA}.check_modes values ({lock}, {}, {is_enforced})",
        template.key()
    )
}

/// Like [`set_mode`], for a canary. It writes nothing into a table that a dump is about to fill.
pub(crate) fn set_canary_mode(canary: &Template) -> String {
    format!(
        "replace into {SCHEMA}.check_modes select {}, {}, true from {SCHEMA}.check_modes where guard = {}",
        literal(&canary.lock),
        canary.key(),
        canary.owner_key()
    )
}

/// The statement that makes `enter` ignore a guard's claims.
pub(crate) fn delete_mode(template: &Template) -> String {
    format!(
        "delete from {SCHEMA}.check_modes where guard = {}",
        template.key()
    )
}

/// The statement that makes `enter` admit every claim of a removed guard. It still locks the row, so a reinstallation
/// waits for those transactions.
pub(crate) fn suspend(template: &Template) -> String {
    format!(
        "update {SCHEMA}.check_modes set is_enforced = null where guard = {}",
        template.key()
    )
}

/// Whether [`enable`] only has to switch to mode Observe. That waits for every checked transaction, so it comes after
/// the triggers have been switched.
pub(crate) fn only_relaxes(template: &Template, installed: &Installed) -> bool {
    template.mode == GuardMode::Observe && installed.check_mode.is_some()
}

/// Gives `enter` the mode and the log of a guard with keys, if it may have issued a checked claim or is about to.
pub(crate) async fn enable(
    session: &mut Session,
    template: &Template,
    installed: &Installed,
) -> Result<()> {
    if !template.is_checked() && installed.check_mode.is_none() {
        return Ok(());
    }

    if !installed.has_entry_log(template) {
        ddl::run(session, SCHEMA, &template.create_log(&entry()).join("; ")).await?;
    }

    if installed.has_check_mode(template) {
        return Ok(());
    }
    change(
        session,
        &format!(
            "insert ignore into {SCHEMA}.check_marks values (1); {}",
            set_mode(template)
        ),
    )
    .await
}

/// Ends the checks of a guard whose lock no longer has keys.
pub(crate) async fn disable(
    session: &mut Session,
    template: &Template,
    installed: &Installed,
) -> Result<()> {
    if installed.check_mode.is_none() {
        return Ok(());
    }
    change(session, &delete_mode(template)).await
}

/// Makes `enter` record nothing more about a guard in mode Observe.
pub(crate) async fn stop_observing(
    session: &mut Session,
    template: &Template,
    installed: &Installed,
) -> Result<()> {
    if installed.check_mode.is_none() {
        return Ok(());
    }
    change(session, &suspend(template)).await
}

async fn change(session: &mut Session, statement: &str) -> Result<()> {
    if blockers::attempt(session, statement).await? {
        return Ok(());
    }
    Err(Error::refused(
        "the operator cannot change the guard while a checked transaction is open. It will retry. Terminate any \
         transaction that stays open",
    ))
}

/// Fails while a transaction is open that entered while the server was read-only. It has no lock on its key, because
/// that would hold up replication, and it can write after a promotion. It has locked the row of `check_marks` instead,
/// for which checked takes in mode Enforce wait too.
pub(crate) async fn require_no_standby_transaction(
    session: &mut Session,
    template: &Template,
) -> Result<()> {
    let lock = format!("update {SCHEMA}.check_marks set id = 1 where id = 1");
    if blockers::attempt(session, &template.with_defects(&lock)).await? {
        return Ok(());
    }
    Err(Error::refused(
        "the proof waits for a checked transaction that began while this server was read-only, and so do the takes of \
         locks with checked transactions in mode Enforce: end it, or restart the workers",
    ))
}
