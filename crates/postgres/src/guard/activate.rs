//! Raises the fence of a managed guard in its own READ COMMITTED transaction. Reports success only once it is
//! durable.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use fencedlock_core::epoch::{Epoch, Holder};
use fencedlock_store::{Activation, Fence, StoreError, terminations::TerminationLog};
use tokio_postgres::{IsolationLevel, Row, Transaction, error::SqlState, types::Type};

use super::{
    incarnation,
    names::{HOME, ObjectNames, SCHEMA},
};
use crate::{Session, guard, sql_error};

/// How long one attempt waits for open write transactions. New writers queue behind it, and proceed between
/// attempts.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(1);

/// How long a COMMIT may wait for a synchronous standby before it is reported as blocked.
const STANDBY_TIMEOUT: Duration = Duration::from_secs(4);

/// The blocker that is reported when a synchronous standby is unavailable.
const WAITING_FOR_STANDBY: &str = "a COMMIT that waits for a synchronous standby: restore the standby, or \
    remove it from \
     synchronous_standby_names";

/// A write that makes COMMIT wait for a synchronous standby, which a read-only transaction does not do. It
/// needs no privilege, blocks no session, leaves no data, and is invisible to subscribers.
const NO_OP_WRITE: &str = "select lo_unlink(lo_create(0))";

/// Whether a COMMIT waits for standbys here.
const IS_SYNCHRONOUS: &str = "current_setting('synchronous_standby_names') <> ''";

/// The guard whose fence moves, and what happens to the transactions that are in the way.
pub(crate) struct Takeover<'a> {
    pub(crate) names: &'a ObjectNames,
    /// How long they may stay open. Those that the guard has admitted are then terminated and rolled back.
    pub(crate) patience: Duration,
    pub(crate) terminations: &'a TerminationLog,
    /// The only incarnation in which the fence may move. A connection outlasts the load of a dump.
    pub(crate) incarnation: Option<i64>,
}

impl Takeover<'_> {
    fn first_wait(&self) -> Duration {
        ATTEMPT_TIMEOUT.min(self.patience.max(Duration::from_millis(50)))
    }
}

/// Moves the fence. `Blocked` names the blocking transactions, whose time counts from `blocked_since`.
pub(crate) async fn activate(
    session: &mut Session,
    takeover: &Takeover<'_>,
    epoch: Epoch,
    holder: Option<&Holder>,
    blocked_since: Instant,
) -> Result<Activation, StoreError> {
    let Takeover {
        names, patience, ..
    } = *takeover;
    let argument = Some(holder.map_or("", Holder::as_str));
    if let Some(outcome) =
        attempt(session, takeover, epoch, argument, takeover.first_wait()).await?
    {
        return Ok(outcome);
    }

    let mut blocking = blockers(session, names).await?;
    if blocked_since.elapsed() < patience {
        return Ok(Activation::Blocked(describe_blockers(&blocking, patience)));
    }

    // A later owner may have got the fence during the wait. Its transactions must not be terminated.
    match guard::read_record(session.reader(), names).await? {
        // With keys, every owner is a former one until this floor has been applied.
        Some(record) if record.keys.is_some() && !record.has_applied_floor(epoch) => {}
        Some(record) if record.keys.is_some() && holder.is_none() => {
            return Ok(Activation::Unchanged);
        }
        Some(record) => {
            if let Some(ahead) = record.fence_above(names, epoch) {
                return Ok(Activation::Superseded(ahead));
            }
            // Another replica has activated this owner, whose transactions these are.
            if record.fence(names)
                == Some(Fence {
                    epoch,
                    holder: holder.cloned(),
                })
                && holder.is_some()
            {
                blocking.clear();
            }
        }
        None => {}
    }

    force(session, takeover, &blocking, epoch, argument).await
}

/// Voids the claims of all keys, unless an earlier call with this floor has.
pub(crate) async fn void_claims(
    session: &mut Session,
    takeover: &Takeover<'_>,
    floor: Epoch,
    blocked_since: Instant,
) -> Result<Activation, StoreError> {
    let Takeover {
        names, patience, ..
    } = *takeover;
    if let Some(outcome) = attempt(session, takeover, floor, None, takeover.first_wait()).await? {
        return Ok(outcome);
    }

    let blocking = blockers(session, names).await?;
    if blocked_since.elapsed() < patience {
        return Ok(Activation::Blocked(describe_blockers(&blocking, patience)));
    }

    // If another replica has voided the claims meanwhile, these transactions belong to later owners.
    if let Some(outcome) = attempt(session, takeover, floor, None, Duration::ZERO).await? {
        return Ok(outcome);
    }

    force(session, takeover, &blocking, floor, None).await
}

/// Terminates the blocking transactions, and tries once more.
async fn force(
    session: &mut Session,
    takeover: &Takeover<'_>,
    blocking: &[Blocker],
    epoch: Epoch,
    holder: Option<&str>,
) -> Result<Activation, StoreError> {
    let names = takeover.names;
    let survivor = terminate(session, takeover, blocking).await?;
    match attempt(session, takeover, epoch, holder, ATTEMPT_TIMEOUT).await? {
        Some(outcome) => Ok(outcome),
        None => Ok(Activation::Blocked(match survivor {
            Some(survivor) => survivor,
            None => describe_blockers(&blockers(session, names).await?, Duration::ZERO),
        })),
    }
}

/// Waits until synchronous standbys have everything that is visible on the primary. A commit can be visible
/// but unreplicated if its wait was cancelled or the server restarted.
pub(crate) async fn ensure_replicated(session: &mut Session) -> Result<(), StoreError> {
    let sql = |error: tokio_postgres::Error| sql_error(&error);
    if !session
        .prepared_one(&format!("select {IS_SYNCHRONOUS}"), &[])
        .await?
        .get::<_, bool>(0)
    {
        return Ok(());
    }

    let warned = Arc::clone(&session.warned);
    let transaction = session.client.transaction().await.map_err(sql)?;
    transaction
        .batch_execute(&format!("set local synchronous_commit = on; {NO_OP_WRITE}"))
        .await
        .map_err(sql)?;

    if commit_and_confirm(transaction, &warned).await? {
        return Ok(());
    }
    Err(StoreError::refused(format!(
        "the fence may not be replicated, because of {WAITING_FOR_STANDBY}"
    )))
}

/// Commits, and returns whether the synchronous standbys confirmed the commit.
async fn commit_and_confirm(
    transaction: Transaction<'_>,
    warned: &AtomicBool,
) -> Result<bool, StoreError> {
    warned.store(false, Ordering::Release);
    let Ok(done) = tokio::time::timeout(STANDBY_TIMEOUT, transaction.commit()).await else {
        return Ok(false);
    };
    done.map_err(|error| sql_error(&error))?;
    // A cancelled wait returns success with a warning.
    Ok(!warned.load(Ordering::Acquire))
}

/// Tries once to move the fence. Returns `None` if open transactions blocked it for all of `wait`. An empty
/// holder admits no writer. With `None` as the holder, a guard with keys voids its claims, and records no
/// `spec.epochFloor`.
async fn attempt(
    session: &mut Session,
    &Takeover {
        names, incarnation, ..
    }: &Takeover<'_>,
    epoch: Epoch,
    holder: Option<&str>,
    wait: Duration,
) -> Result<Option<Activation>, StoreError> {
    let sql = |error: tokio_postgres::Error| sql_error(&error);
    let warned = Arc::clone(&session.warned);

    let transaction = session
        .client
        .build_transaction()
        .isolation_level(IsolationLevel::ReadCommitted)
        .start()
        .await
        .map_err(sql)?;

    let settings = format!(
        "set local synchronous_commit = on; set local lock_timeout = '{}ms'",
        wait.as_millis().max(1)
    );
    transaction.batch_execute(&settings).await.map_err(sql)?;

    let call = format!(
        "select {}($1, $2) as outcome, {IS_SYNCHRONOUS} as is_synchronous where $3 is null or $3 = {}",
        names.object("activate"),
        incarnation::here(names)
    );
    let number = i64::try_from(epoch.get()).unwrap_or(i64::MAX);
    let row = match transaction
        .query_typed(
            &call,
            &[
                (&number, Type::INT8),
                (&holder, Type::TEXT),
                (&incarnation, Type::INT8),
            ],
        )
        .await
    {
        Err(error) if error.code() == Some(&SqlState::LOCK_NOT_AVAILABLE) => return Ok(None),
        rows => rows.map_err(sql)?.pop(),
    };
    let row =
        row.ok_or_else(|| StoreError::busy("the database was restored during the activation"))?;
    let (outcome, is_synchronous): (String, bool) = (row.get("outcome"), row.get("is_synchronous"));

    if is_synchronous {
        if outcome == "unchanged" {
            // The client issues this write, so that it also covers guards of earlier versions.
            transaction.batch_execute(NO_OP_WRITE).await.map_err(sql)?;
        }
        if !commit_and_confirm(transaction, &warned).await? {
            return Ok(Some(Activation::Blocked(WAITING_FOR_STANDBY.to_owned())));
        }
    } else {
        transaction.commit().await.map_err(sql)?;
    }

    Ok(Some(match outcome.as_str() {
        "activated" => Activation::Activated,
        "unchanged" => Activation::Unchanged,
        _ => {
            let current = guard::read_record(session.reader(), names)
                .await?
                .and_then(|record| record.fence(names));
            Activation::Superseded(current.ok_or_else(|| {
                StoreError::refused("the activation was superseded, but the fence is empty")
            })?)
        }
    }))
}

/// An open transaction that moved the fence, or may have passed the guard.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Blocker {
    /// The server process to terminate for a rollback; `None` for a prepared or committing transaction, and for
    /// one that the guard may not have admitted.
    pid: Option<i32>,
    /// Its virtual ID in `pg_locks`.
    transaction: String,
    is_superuser: bool,
    text: String,
}

impl Blocker {
    /// Describes a row of `blockers.sql`.
    fn from_row(row: &Row) -> Self {
        let pid: Option<i32> = row.get("pid");
        let role: String = row.get("role");
        let application: String = row.get("application");
        let started_at: String = row.get("started_at");
        let gid: Option<String> = row.get("gid");
        let is_superuser: bool = row.get("is_superuser");
        let is_committing: bool = row.get("is_committing");
        let is_admitted: bool = row.get("is_admitted");

        let application = if application.is_empty() {
            String::new()
        } else {
            format!(", {application:?}")
        };
        let text = match (pid, gid) {
            (_, Some(gid)) => format!(
                "prepared transaction {gid:?}, which only ROLLBACK PREPARED or COMMIT PREPARED ends"
            ),
            (Some(pid), None) if is_committing => {
                format!("{WAITING_FOR_STANDBY} (role {role:?}, pid {pid}{application})")
            }
            (Some(pid), None) if !is_admitted => format!(
                "the open transaction of role {role:?} (pid {pid}{application}, begun at {started_at}). It has \
                     written, and read the guard's sequences as pg_sequences does. The guard may not have admitted \
                     it, so the operator does not terminate it. Let it end, or run: select \
                     pg_terminate_backend({pid})"
            ),
            (Some(pid), None) => format!(
                "the open transaction of role {role:?} (pid {pid}{application}, begun at {started_at})"
            ),
            (None, None) => "a prepared transaction: see pg_prepared_xacts".to_owned(),
        };

        let pid = pid.filter(|_| is_admitted && !is_committing);
        Self {
            pid,
            transaction: row.get("virtualtransaction"),
            is_superuser,
            text,
        }
    }

    /// Explains why the server refused to terminate this transaction, and names the fix.
    fn describe_refusal(&self, pid: i32, reason: &impl std::fmt::Display) -> String {
        let description = &self.text;
        if self.is_superuser {
            format!(
                "{description}, whose role is a superuser, so only a superuser can \
                                 terminate it: select pg_terminate_backend({pid})"
            )
        } else {
            format!(
                "{description}, which cannot be terminated: {reason}: grant \
                                 pg_signal_backend to the operator's role"
            )
        }
    }
}

/// Lists the open transactions that block an activation.
async fn blockers(session: &Session, names: &ObjectNames) -> Result<Vec<Blocker>, StoreError> {
    let rows = session
        .query(
            include_str!("../queries/blockers.sql"),
            &[
                &SCHEMA,
                &["fence", "keys"].map(|table| names.plain(table)).as_slice(),
                &names.plain("let_in"),
                &names.object(HOME),
            ],
        )
        .await?;

    let mut blockers: Vec<_> = rows.iter().map(Blocker::from_row).collect();
    // A prepared transaction is listed once for each of its transaction IDs.
    blockers.dedup();
    Ok(blockers)
}

fn describe_blockers(blockers: &[Blocker], patience: Duration) -> String {
    let Some(first) = blockers.first() else {
        return "transactions that have since ended".to_owned();
    };

    let more = fencedlock_core::util::text::first_of(blockers.len());
    let will_terminate =
        blockers.iter().any(|blocker| blocker.pid.is_some()) && !patience.is_zero();
    let next = if will_terminate {
        format!("; the operator terminates it after spec.postgres.patience ({patience:?})")
    } else {
        String::new()
    };
    format!("{}{more}{next}", first.text)
}

/// Terminates the transactions of former owners. Returns the first that could not be terminated, with the
/// fix.
async fn terminate(
    session: &Session,
    takeover: &Takeover<'_>,
    blockers: &[Blocker],
) -> Result<Option<String>, StoreError> {
    let mut survivor = None;
    for blocker in blockers {
        let (Some(pid), description) = (blocker.pid, &blocker.text) else {
            continue;
        };

        // The transaction may have ended since it was listed, and a pool may have given its session to another client.
        let terminate = "select pg_terminate_backend(pid) from pg_locks where pid = $1 and virtualxid = $2 and granted";
        match session
            .client
            .query_opt(terminate, &[&pid, &blocker.transaction])
            .await
        {
            Ok(None) => {}
            Ok(Some(ended)) => {
                let ended: bool = ended.get(0);
                let boundary = &takeover.names.boundary;
                if ended {
                    takeover.terminations.record(boundary, 1, description);
                }
                tracing::warn!(
                    boundary,
                    blocker = description,
                    ended,
                    "terminated a former owner's open transaction to activate the next owner"
                );
            }
            Err(error) => {
                let StoreError::Refused(reason) = sql_error(&error) else {
                    return Err(sql_error(&error));
                };
                survivor.get_or_insert_with(|| blocker.describe_refusal(pid, &reason));
            }
        }
    }
    Ok(survivor)
}
