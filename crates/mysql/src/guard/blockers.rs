//! Runs statements that wait for the open transactions of former owners, and terminates those after `patience`.

use std::{
    collections::BTreeSet,
    time::{Duration, Instant},
};

use fencedlock_core::{
    api::GuardMode,
    util::{
        sql::render,
        text::{first_of, printable},
    },
};

use super::{
    context::Context,
    holds::{CLEAN_END, TABLE},
    installed::unless_missing,
    template::{ROLE, SCHEMA},
};
use crate::connection::{
    error::{KILL_DENIED, Result, UNKNOWN_ROUTINE, UNKNOWN_SESSION},
    own_grants::{GLOBAL, OwnGrants},
    privileges::{PrivilegeTarget, Privileges},
    quote::QualifiedName,
    server::Server,
    session::{Flavor, Row, Session},
};

/// InnoDB refreshes its lists of transactions only after 100 ms without a reader.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// How long one attempt waits for prepared transactions.
const PREPARED_WAIT: Duration = Duration::from_secs(1);

/// An open transaction that holds a fence.
struct Blocker {
    /// Zero for a prepared transaction without a session.
    session: u64,
    transaction: u64,
    user: String,
    /// Whether its lock is a shared one, as the guard takes for a write. A take or an activation has an exclusive one.
    is_shared: bool,
    /// The ID of the fence, if it is that of a key.
    slot: u64,
    description: String,
}

/// Runs a statement that changes fences. Returns what blocked it, if anything did.
///
/// `is_needed` is a query that has a row while the statement has work to do. Otherwise another replica has
/// done it, and the blockers belong to the next owner.
pub(crate) async fn run(
    context: &Context,
    session: &mut Session,
    statement: &str,
    is_needed: &str,
    since: Instant,
) -> Result<Option<String>> {
    if attempt(session, statement).await? {
        return Ok(None);
    }

    let mut watcher = session.another().await?;
    let condition = format!("r.trx_mysql_thread_id = {}", session.id);
    let watch = watch_for_blockers(&mut watcher, &condition);

    let mut waiting = std::pin::pin!(async { (attempt(session, statement).await, session) });
    let (blockers, (is_done, session)) = tokio::select! {
        found = watch => (found?, waiting.await),
        finished = &mut waiting => (Vec::new(), finished),
    };

    if is_done? || session.query(is_needed).await?.is_empty() {
        return Ok(None);
    }

    if context.template.mode == GuardMode::Enforce && since.elapsed() >= context.patience() {
        terminate(context, session, &blockers).await?;
        if attempt(session, statement).await? {
            return Ok(None);
        }
    }

    Ok(Some(match blockers.split_first() {
        Some((first, others)) => format!("{}{}", first.description, first_of(others.len() + 1)),
        None => {
            "a session that the operator cannot identify, such as one that holds LOCK TABLES or waits for a \
                 replica: see SHOW PROCESSLIST"
                .to_owned()
        }
    }))
}

/// Polls until a waiting statement that matches `condition` has blockers. Returns none if the operator may not list them.
async fn watch_for_blockers(watcher: &mut Session, condition: &str) -> Result<Vec<Blocker>> {
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        match find(watcher, condition).await {
            Ok(found) if found.is_empty() => {}
            Err(error) if error.is_denied() => return Ok(Vec::new()),
            found => return found,
        }
    }
}

/// Returns whether the statement got its locks.
pub(crate) async fn attempt(session: &mut Session, statement: &str) -> Result<bool> {
    match session.run(statement).await {
        Err(error) if error.is_busy() => Ok(false),
        result => result.map(|()| true),
    }
}

/// Terminates the transactions for which a take of a key has waited longer than `patience`, unless the key's hold has
/// ended cleanly. The take cannot do that itself: MariaDB lists the session that holds a lock only while another session
/// waits for it.
pub(crate) async fn unblock_takes(context: &Context, session: &mut Session) -> Result<()> {
    let condition = format!(
        "w.is_take and r.trx_wait_started <= now() - interval {} second and exists (select 1 from \
         {SCHEMA}.key_fences k where k.id = cast(w.lock_data as unsigned) and k.guard = {})",
        context.patience().as_secs() + 1,
        context.template.key()
    );

    for blocker in find(session, &condition).await? {
        let result = terminate_unless_ended(context, session, &blocker).await;
        session.run("rollback").await?;

        match result {
            // The hold is ending now. The next round decides.
            Err(error) if error.is_busy() => {}
            result => result?,
        }
    }

    Ok(())
}

/// Terminates the blocker of a take, unless its key's hold has ended cleanly. The caller must roll back.
async fn terminate_unless_ended(
    context: &Context,
    session: &mut Session,
    blocker: &Blocker,
) -> Result<()> {
    if lock_end(session, blocker.slot).await? {
        return Ok(());
    }
    terminate(context, session, std::slice::from_ref(blocker)).await
}

/// The transactions that block the waiting statements which match `condition`.
async fn find(session: &mut Session, condition: &str) -> Result<Vec<Blocker>> {
    let waits = match session.flavor {
        Flavor::MySql => include_str!("../queries/waits_mysql.sql"),
        Flavor::MariaDb => include_str!("../queries/waits_mariadb.sql"),
    };

    let sql = render(
        include_str!("../queries/blockers.sql"),
        &[("@waits@", waits), ("@condition@", condition)],
    );

    let rows = session.query(&sql).await?;
    Ok(rows.iter().map(parse_blocker).collect())
}

/// Converts a row of `queries/blockers.sql`.
fn parse_blocker(row: &Row) -> Blocker {
    let description = match row.number(0) {
        0 => "a prepared XA transaction: see XA RECOVER, and commit it or roll it back".to_owned(),
        id => format!(
            "session {id} of user {:?} from {}, in a transaction for {} s",
            row.text(1),
            row.text(2),
            row.number(3)
        ),
    };

    Blocker {
        session: row.number(0),
        transaction: row.number(4),
        user: row.text(1),
        is_shared: row.flag(5),
        slot: row.number(6),
        description,
    }
}

/// Whether a session has locked the fence by writing with a claim. A user who may read the fence, as for a backup or a
/// checksum, can also lock it directly. Such a user counts only if the boundary declares it as a writer.
async fn has_written(context: &Context, session: &mut Session, blocker: &Blocker) -> Result<bool> {
    let Blocker { user, .. } = blocker;
    if blocker.session == 0 || !blocker.is_shared {
        return Ok(false);
    }

    // The server shows the definer while a session runs a trigger.
    if user == ROLE
        || context.spec.writer_users.contains(user)
        || context.spec.shared_with.contains(user)
    {
        return Ok(true);
    }

    let fences = QualifiedName::new(
        SCHEMA,
        if context.template.has_keys {
            "key_fences"
        } else {
            "fences"
        },
    );
    Ok(!Privileges::read(session).await?.has_any(
        user,
        PrivilegeTarget::Table(&fences),
        &["SELECT"],
    ))
}

/// Ends the sessions of the blockers that have written with a claim and are still in that transaction.
async fn terminate(context: &Context, session: &mut Session, blockers: &[Blocker]) -> Result<()> {
    for blocker in blockers {
        if !has_written(context, session, blocker).await? {
            continue;
        }

        // Its session may have committed since, and returned to a pool.
        let is_open = format!(
            "select 1 from information_schema.innodb_trx where trx_id = {}",
            blocker.transaction
        );
        if session.query(&is_open).await?.is_empty() {
            continue;
        }

        tracing::warn!(
            boundary = context.template.boundary,
            blocker = blocker.description,
            "terminating a former owner's transaction"
        );

        let result = kill(session, blocker).await;

        match result {
            Err(error) if error.number() == Some(UNKNOWN_SESSION) => {}
            // The caller then waits for the transaction, and `cannot_terminate` names the remedy.
            Err(error)
                if error.is_denied()
                    || matches!(error.number(), Some(UNKNOWN_ROUTINE | KILL_DENIED)) =>
            {
                tracing::warn!(
                    blocker = blocker.description,
                    "the operator may not terminate this session"
                );
            }
            Err(error) => return Err(error),
            Ok(()) => context.server.terminations.record(
                &context.template.boundary,
                1,
                &blocker.description,
            ),
        }
    }

    Ok(())
}

/// Ends a blocker's session with KILL or, if that is denied, with the procedure of Amazon RDS.
async fn kill(session: &mut Session, blocker: &Blocker) -> Result<()> {
    let mut result = session
        .run(&format!("kill connection {}", blocker.session))
        .await;
    if result
        .as_ref()
        .is_err_and(|error| error.number() == Some(KILL_DENIED))
    {
        result = session
            .run(&format!("call mysql.rds_kill({})", blocker.session))
            .await;
    }

    result
}

/// Why the operator could not terminate a stalled owner, and the remedy.
pub(crate) async fn cannot_terminate(
    context: &Context,
    session: &mut Session,
    server: &Server,
    own: &OwnGrants,
    privileges: &Privileges,
) -> Result<Option<String>> {
    let is_mysql = session.flavor == Flavor::MySql;
    let admin = if is_mysql {
        "CONNECTION_ADMIN"
    } else {
        "CONNECTION ADMIN"
    };

    let may_call = [GLOBAL, "mysql.*", "PROCEDURE mysql.rds_kill"]
        .iter()
        .any(|scope| own.has("EXECUTE", scope));
    let exists = "select 1 from information_schema.routines where routine_schema = 'mysql' and routine_name = \
                  'rds_kill'";
    let may_kill = own.has(admin, GLOBAL)
        || own.has("SUPER", GLOBAL)
        || may_call && !session.query(exists).await?.is_empty();

    let mut writers = context.spec.writer_users.iter();
    let protected = writers
        .find(|writer| privileges.has_any(writer, PrivilegeTarget::Server, &["SYSTEM_USER"]));

    Ok(Some(if is_mysql && !server.has_performance_schema() {
        "performance_schema is off, so the operator cannot find a stalled owner: turn it on, and restart the server"
            .to_owned()
    } else if is_mysql
        && ![GLOBAL, "performance_schema.*"]
            .iter()
            .any(|scope| own.has("SELECT", scope))
    {
        "the operator's user cannot find a stalled owner: grant it SELECT on performance_schema.*"
            .to_owned()
    } else if !may_kill {
        format!(
            "the operator's user may not terminate a stalled owner: grant it {admin} on *.*, or on Amazon RDS \
             EXECUTE on procedure mysql.rds_kill"
        )
    } else if let Some(writer) = protected.filter(|_| !own.has("SYSTEM_USER", GLOBAL)) {
        format!(
            "writer {writer:?} has SYSTEM_USER, so the operator may not terminate its sessions: revoke it"
        )
    } else {
        return Ok(None);
    }))
}

/// Waits for the XA transactions that are prepared now. They may have passed the guard and lost its lock:
/// MariaDB releases it at PREPARE, and MySQL in a restart. Returns one that remains.
pub(crate) async fn await_prepared(session: &mut Session) -> Result<Option<String>> {
    // MariaDB releases the lock before XA RECOVER lists the transaction, so running statements come first.
    let preparing = "select concat('the XA PREPARE of session ', id) from information_schema.processlist where \
                     lower(info) regexp '(^|[[:space:]/;])xa[[:space:]]+prepare[[:space:]]' and id <> \
                     connection_id() and info not like '%information_schema%'";

    if let Some(statement) = await_gone(session, preparing, 0).await? {
        return Ok(Some(statement));
    }

    Ok(await_gone(session, "xa recover", 3).await?.map(|xid| {
        format!(
            "prepared XA transaction \"{}\": see XA RECOVER, and commit it or roll it back",
            printable(&xid)
        )
    }))
}

/// Waits until a query returns none of the values that it returned at first.
async fn await_gone(session: &mut Session, query: &str, column: usize) -> Result<Option<String>> {
    let started = Instant::now();
    let mut remaining: Option<BTreeSet<String>> = None;
    loop {
        let mut listed: BTreeSet<_> = session
            .query(query)
            .await?
            .iter()
            .map(|row| row.text(column))
            .collect();
        listed.retain(|value| {
            remaining
                .as_ref()
                .is_none_or(|remaining| remaining.contains(value))
        });

        if listed.is_empty() || started.elapsed() >= PREPARED_WAIT {
            return Ok(listed.pop_first());
        }

        remaining = Some(listed);
        tokio::time::sleep(POLL_INTERVAL / 10).await;
    }
}

/// Whether the hold of a key has ended cleanly. It begins a transaction that keeps the hold from ending until the caller
/// has rolled it back. The guard of an earlier release has no marks.
async fn lock_end(session: &mut Session, slot: u64) -> Result<bool> {
    let sql = format!(
        "start transaction; insert into {SCHEMA}.{TABLE} (id) values ({slot}) on duplicate key update id = id; select \
         1 from {CLEAN_END} and k.id = {slot}"
    );
    Ok(!unless_missing(session.query(&sql).await)?.is_empty())
}
