//! Opens a guard for writes without a claim and for owners above its fence, and closes it again.
//!
//! The state is in a sequence, so an old snapshot sees the present one. A write that reads the sequence locks it
//! until its transaction ends, even if a cursor or a savepoint fails. Closing waits for these locks, so neither
//! operation locks a table of the application.

use std::time::{Duration, Instant};

use fencedlock_core::{
    api::GuardMode,
    util::{sql::render, text::and_more},
};
use fencedlock_store::StoreError;
use postgres_protocol::escape::escape_literal;

use super::{
    borrowed_roles::BorrowedRoles,
    installed::{CLOSING, FenceRecord, MANUAL_GENERATION, OPEN, OpenState},
    names::{HOME, OPENED, ObjectNames},
    objects, read_without_canary,
    template::GuardTemplate,
    transaction::begin,
};
use crate::{Session, connection::session::Reader, sql_error};

/// How long one attempt to close a guard waits for admitted writes.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// For a row of `pg_database`, a number that differs in every copy of that database, logical or physical.
const DATABASE_NUMBER: &str =
    "(date_part('epoch', pg_postmaster_start_time()) * 1e6)::bigint + oid::bigint";

/// Opens the guard, unless a boundary with another UID has adopted it.
pub(crate) async fn open(
    session: &mut Session,
    template: &GuardTemplate,
    uid: &str,
) -> Result<(), StoreError> {
    let sql = |error: tokio_postgres::Error| sql_error(&error);
    let transaction = begin(session).await.map_err(sql)?;

    let installed = read_without_canary(Reader::within(&transaction), template).await?;
    let record = installed
        .record
        .as_ref()
        .filter(|record| record.belongs_to(uid) && installed.has_guard());
    let Some(record) = record else { return Ok(()) };

    let observes = installed.mode(template) == Some(GuardMode::Observe);
    if record.open_state == OpenState::Unsupported
        || !observes && !installed.checks_opening(template)
    {
        if observes {
            return Ok(());
        }
        let (namespace, name) = template.names.boundary.split_once('/').unwrap_or_default();
        return Err(StoreError::refused(format!(
            "the guard was altered or is from an earlier version, so it cannot be opened: run `fencedlock \
             guard remove {name} -n {namespace}` as the database's administrator"
        )));
    }

    // Polls notice the change of the row.
    let open = format!(
        "update {} set declared = ''; select setval({}, {OPEN})",
        template.names.object("fence"),
        sequence(&template.names, OPENED)
    );
    transaction.batch_execute(&open).await.map_err(sql)?;
    transaction.commit().await.map_err(sql)
}

/// Makes an opened guard refuse writes without a claim, and records the boundary's UID in a manually installed
/// one. Returns `false` without a change unless `is_declared` confirms that the boundary and its lock exist.
pub(crate) async fn adopt(
    session: &mut Session,
    names: &ObjectNames,
    uid: &str,
    is_declared: impl Future<Output = Result<bool, StoreError>>,
) -> Result<bool, StoreError> {
    let sql = |error: tokio_postgres::Error| sql_error(&error);
    let transaction = begin(session).await.map_err(sql)?;
    // Asked under the lock, so that the opening for a later deletion follows this transaction.
    if !is_declared.await? {
        return Ok(false);
    }

    let opened = sequence(names, OPENED);
    let adopt = format!(
        "update {} set declared = {} where generation = {MANUAL_GENERATION}; \
         select setval({opened}, {CLOSING}) where pg_sequence_last_value({opened}) is not null",
        names.object("fence"),
        escape_literal(uid)
    );
    transaction.batch_execute(&adopt).await.map_err(sql)?;
    transaction.commit().await.map_err(sql)?;
    Ok(true)
}

/// Closes an [adopted](adopt) guard, once the writes that it admitted while it was open have ended.
pub(crate) async fn close(session: &mut Session, names: &ObjectNames) -> Result<(), StoreError> {
    let started = Instant::now();
    loop {
        let admitted = try_close(session, names).await?;
        let Some(oldest) = admitted.first() else {
            return Ok(());
        };

        if started.elapsed() > CLOSE_TIMEOUT {
            return Err(StoreError::refused(format!(
                "the guard was open, and closing it waits for {oldest}{}, which may have written without \
                 the current claim. The operator will retry. Terminate any transaction that stays open",
                and_more(admitted.len() - 1)
            )));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Returns the transactions that keep the guard from closing.
async fn try_close(session: &mut Session, names: &ObjectNames) -> Result<Vec<String>, StoreError> {
    let sql = |error: tokio_postgres::Error| sql_error(&error);
    let transaction = begin(session).await.map_err(sql)?;

    let opened = sequence(names, OPENED);
    let state = transaction
        .query_one(&format!("select pg_sequence_last_value({opened})"), &[])
        .await;
    match state.map_err(sql)?.get::<_, Option<i64>>(0) {
        None => return Ok(Vec::new()),
        Some(CLOSING) => {}
        Some(_) => return Err(still_open()),
    }

    let admitted = include_str!("../queries/admitted_while_open.sql");
    let admitted = transaction
        .query(admitted, &[&names.object(OPENED), &names.trigger()])
        .await
        .map_err(sql)?;

    if admitted.is_empty() {
        transaction
            .batch_execute(&format!("select setval({opened}, {CLOSING}, false)"))
            .await
            .map_err(sql)?;
    }
    transaction.commit().await.map_err(sql)?;
    Ok(admitted.iter().map(|row| row.get("description")).collect())
}

/// The error for a guard that this boundary may not close.
pub(crate) fn still_open() -> StoreError {
    StoreError::refused(
        "the guard admits writes without a claim, because it was opened for a deleted boundary or lock, or in \
         a test copy. It closes once this WriteBoundary and its FencedLock both exist",
    )
}

/// Records that an operator uses this database, so that [`open_copy`] can tell it from its copies.
pub(crate) async fn record_home(
    session: &Session,
    names: &ObjectNames,
    record: &FenceRecord,
) -> Result<(), StoreError> {
    if record.open_state == OpenState::Unsupported {
        return Ok(());
    }
    // The value means nothing on a standby, so the commit does not wait for one.
    session
        .run(&format!(
            "select set_config('synchronous_commit', 'local', true); {}",
            set_home(names)
        ))
        .await
}

/// Whether [`record_home`] has run for any guard of this database, or of the one that it was copied from.
pub(crate) async fn is_used_by_operator(session: &Session) -> Result<bool, StoreError> {
    let query = "select exists (select from pg_sequences \
                 where schemaname = 'fencedlock' and sequencename ~ $1 and last_value is not null)";
    let row = session.query_one(query, &[&format!("_{HOME}$")]).await?;
    Ok(row.get(0))
}

/// The statement of [`record_home`].
pub(super) fn set_home(names: &ObjectNames) -> String {
    let home = sequence(names, HOME);
    format!(
        "select setval({home}, {DATABASE_NUMBER}) from pg_database \
         where datname = current_database() and pg_sequence_last_value({home}) is distinct from {DATABASE_NUMBER}"
    )
}

/// Opens every guard in a test copy of a database, for every role. Returns their boundaries. A database that may be
/// the original needs `is_confirmed`, and one that an operator is known to use is refused.
pub(crate) async fn open_copy(
    session: &mut Session,
    is_confirmed: bool,
) -> Result<Vec<String>, StoreError> {
    let sql = |error: tokio_postgres::Error| sql_error(&error);
    let transaction = begin(session).await.map_err(sql)?;
    let objects = objects::in_schema(&transaction).await?;
    if !objects.iter().any(|object| object.is_fence) {
        return Ok(Vec::new());
    }

    let roles =
        BorrowedRoles::owning(&transaction, objects.iter().map(|found| &found.object)).await?;

    let values = [
        ("@database_number@", DATABASE_NUMBER.to_owned()),
        ("@is_confirmed@", is_confirmed.to_string()),
    ];
    let body = render(include_str!("../sql/open_copy.plpgsql"), &values);
    transaction
        .batch_execute(&format!("do {}", escape_literal(&body)))
        .await
        .map_err(sql)?;

    let opened = transaction
        .query_one("select current_setting('fencedlock.opened')::text[]", &[])
        .await;
    let boundaries = opened.map_err(sql)?.get(0);

    roles.give_back(&transaction).await?;
    transaction.commit().await.map_err(sql)?;
    Ok(boundaries)
}

/// A sequence as an expression of type `regclass`.
fn sequence(names: &ObjectNames, name: &str) -> String {
    format!("{}::regclass", escape_literal(&names.object(name)))
}
