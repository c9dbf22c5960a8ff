//! Identifies the server, database and tables of a proof, and checks their durability.

use super::{catch, guard::InstalledGuard, session::Session, standbys};
use crate::{
    boundary::{error::BackendError, proof::NamedLimit},
    digest::hash,
};

/// The server's identity and durability.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ServerState {
    /// Its identity together with the database's, the fence's and the tables'.
    pub(super) identity: String,
    /// Why the fence may be lost.
    pub(super) not_durable: Option<String>,
    /// Limits caused by a possible failover.
    pub(super) limits: Vec<NamedLimit>,
    /// Informational notes for the user.
    pub(super) notes: Vec<String>,
}

pub(super) async fn inspect(
    session: &Session,
    installed: &InstalledGuard,
) -> Result<ServerState, BackendError> {
    let (timeline, timeline_note) = timeline(session).await?;
    let row = session.prepared_one(include_str!("queries/server.sql"), &[]).await?;
    let system: String = row.get("system");
    let database: u32 = row.get("database");
    let fsync: String = row.get("fsync");
    let full_page_writes: String = row.get("full_page_writes");
    let commit: String = row.get("synchronous_commit");
    let record = installed.record.as_ref();
    let (fence, nonce) = record.map_or((0, ""), |record| (record.oid, record.nonce.as_str()));
    let tables: Vec<_> = installed
        .tables
        .iter()
        .map(|table| format!("{}:{}", table.oid, table.trigger.as_ref().map_or(0, |t| t.oid)))
        .collect();
    let tables = hash(tables.iter().map(String::as_str));
    let identity = format!(
        "system {system}, timeline {timeline}, database {database}, fence {fence} {nonce}, tables {}",
        &tables[..16]
    );
    let off = |name: &str, value: &str| {
        (value == "off").then(|| format!("{name} is off, so a crash may roll back the fence: turn it on"))
    };
    let not_durable = off("fsync", &fsync)
        .or_else(|| off("full_page_writes", &full_page_writes))
        .or_else(|| off("synchronous_commit (server, database or the operator's role)", &commit))
        .or_else(|| {
            let record = record?;
            let table = if record.is_unlogged { "fence table" } else { "table of the keys' fences" };
            (record.is_unlogged || record.keys.is_some_and(|keys| keys.is_unlogged)).then(|| {
                format!("the {table} is UNLOGGED, so a crash empties it: run ALTER TABLE … SET LOGGED")
            })
        });
    let prepared: i32 = row.get("max_prepared");
    let note = format!(
        "max_prepared_transactions is {prepared}, and a former owner's prepared transaction must be \
         resolved manually"
    );
    let notes = (prepared > 0).then_some(note).into_iter().chain(timeline_note).collect();
    Ok(ServerState { identity, not_durable, limits: standbys::failover_limits(session).await?, notes })
}

/// Returns the timeline, which changes on failover, and a note if it is uncertain: a hosted server may refuse
/// the query.
async fn timeline(session: &Session) -> Result<(String, Option<String>), BackendError> {
    let refused =
        match catch::evaluate(session, "substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8)").await? {
            Ok(timeline) => return Ok((timeline, None)),
            Err(refused) => refused,
        };
    // The control file knows of a new timeline only after the first checkpoint on it.
    let from_checkpoint =
        catch::evaluate(session, "(select lpad(to_hex(timeline_id), 8, '0') from pg_control_checkpoint())")
            .await?;
    let (timeline, noticed) = match from_checkpoint {
        Ok(timeline) => (timeline, "at its first checkpoint"),
        Err(_) => ("unknown".to_owned(), "only if the fence decreases"),
    };
    Ok((
        timeline,
        Some(format!(
            "the server does not expose its timeline ({refused}), so the operator detects a failover \
             {noticed}"
        )),
    ))
}
