//! Identifies the server, database and tables of a proof, and checks their durability.

use std::time::Instant;

use fencedlock_core::{api::LimitName, util::digest::hash};
use fencedlock_rules::findings::finding::Finding;
use fencedlock_store::{
    Replication, StoreError,
    log_position::{LogPosition, LogRanges, Origin},
    replication::ReplicationLog,
    sql_rules,
};
use tokio_postgres::Row;

use super::standbys;
use crate::{Session, connection::catch, guard::InstalledGuard};

/// The server's identity and durability.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ServerState {
    /// Its identity together with the database's, the fence's and the tables'.
    pub(crate) identity: String,
    /// Why the fence may be lost.
    pub(crate) not_durable: Option<String>,
    /// Limits caused by a possible failover.
    pub(crate) limits: Vec<Finding>,
    /// Informational notes for the user.
    pub(crate) notes: Vec<String>,
    /// A note on what the operator means for a managed service.
    pub(crate) service_note: Option<String>,
    /// The part that is the same for every boundary.
    pub(crate) risks: Risks,
}

/// The ways in which the server may lose a commit.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Risks {
    in_crash: bool,
    replication: Replication,
    /// See [`ReplicationLog::setbacks`].
    setbacks: u64,
}

impl Risks {
    pub(crate) const fn is_empty(&self) -> bool {
        !self.in_crash && !self.replication.is_at_risk
    }
}

/// Reads only the risks, which can change without a trace in the catalogue.
pub(crate) async fn risks(session: &Session, log: &ReplicationLog) -> Result<Risks, StoreError> {
    let row = session
        .prepared_one(include_str!("../queries/server.sql"), &[])
        .await?;
    let (timeline, _) = timeline(session).await?;
    let (replication, _) = read_replication(session, &row, &timeline, log).await?;
    Ok(Risks {
        in_crash: unsafe_setting(&row).is_some(),
        replication,
        setbacks: log.setbacks(),
    })
}

/// Reads the server's replication and the limits that follow from it, and adds the reading to `log`.
async fn read_replication(
    session: &Session,
    server: &Row,
    timeline: &str,
    log: &ReplicationLog,
) -> Result<(Replication, Vec<Finding>), StoreError> {
    let began = Instant::now();
    let system = server.get("system");
    let position = position(session, system, timeline).await?;
    let (mut replication, mut limits) = standbys::read(session, identity(system, timeline)).await?;

    add_limit(&mut limits, storage_limit(server));
    replication.is_at_risk = !limits.is_empty();
    log.record(began, replication.clone(), position);
    Ok((replication, limits))
}

fn identity(system: &str, timeline: &str) -> String {
    format!("system {system}, timeline {timeline}")
}

/// The end of the server's WAL, and the point at which it left the previous timeline. `None` if it tells neither.
async fn position(
    session: &Session,
    system: &str,
    timeline: &str,
) -> Result<Option<LogPosition>, StoreError> {
    // A promoted server keeps the position at which its recovery ended. One that has replayed nothing reports NULL.
    // Patroni restarts a primary as a standby, which receives nothing, and replays no transaction after a clean shutdown.
    let expression = "concat_ws(' ', case when pg_last_wal_receive_lsn() is not null then 'replication' \
        when pg_last_xact_replay_timestamp() is null then 'restart' else 'archive' end, \
        pg_current_wal_flush_lsn() - '0/0', pg_last_wal_replay_lsn() - '0/0')";
    let answer = catch::evaluate(session, expression)
        .await?
        .unwrap_or_default();

    let mut words = answer.split(' ');
    let origin = match words.next() {
        Some("restart") => Origin::Restart,
        Some("replication") => Origin::Replication,
        _ => Origin::Archive,
    };

    let mut offsets = words.filter_map(|offset| offset.parse::<u64>().ok());
    let (Some(flushed), Ok(number)) = (offsets.next(), u32::from_str_radix(timeline, 16)) else {
        return Ok(None);
    };

    let own = (identity(system, timeline), 0..=flushed);
    let previous = identity(system, &format!("{:08X}", number.saturating_sub(1)));
    let replayed = offsets.next().map(|replayed| (previous, 0..=replayed));
    Ok(Some(LogPosition {
        committed: LogRanges::from_iter([own.clone()]),
        history: replayed.into_iter().chain([own]).collect(),
        origin,
    }))
}

/// The first setting that is off, and that protects commits on ordinary storage.
fn disabled_storage_setting(server: &Row) -> Option<&'static str> {
    ["fsync", "full_page_writes"]
        .into_iter()
        .find(|name| server.get::<_, &str>(*name) == "off")
}

/// Describes the first setting under which a crash may lose a commit, and which the user can change.
fn unsafe_setting(server: &Row) -> Option<String> {
    let storage = disabled_storage_setting(server).filter(|_| !server.get::<_, bool>("is_managed"));
    let commits = (server.get::<_, &str>("synchronous_commit") == "off")
        .then_some("synchronous_commit (server, database or the operator's role)");
    Some(format!(
        "{} is off, so a crash may roll back the fence: turn it on",
        storage.or(commits)?
    ))
}

/// The limit of a managed service whose own storage replaces a setting, as Neon's does `fsync`.
fn storage_limit(server: &Row) -> Option<Finding> {
    let name = disabled_storage_setting(server).filter(|_| server.get("is_managed"))?;
    let detail = format!(
        "{name} is off on this managed server, so only the provider's storage keeps the fence in a crash, and the \
         operator cannot verify that: turn it on if you can, or accept the limit in spec.riskAcceptance.covers"
    );
    Some(Finding::limit_with_remedy(
        LimitName::FailoverMayForget,
        detail,
    ))
}

/// A status lists each limit once, so two causes share one entry.
fn add_limit(limits: &mut Vec<Finding>, limit: Option<Finding>) {
    let Some(limit) = limit else { return };
    match limits.iter_mut().find(|other| other.reason == limit.reason) {
        Some(other) => {
            *other = Finding {
                message: format!("{}; also: {}", limit.message, other.message),
                ..limit
            }
        }
        None => limits.push(limit),
    }
}

pub(crate) async fn inspect(
    session: &Session,
    installed: &InstalledGuard,
    log: &ReplicationLog,
) -> Result<ServerState, StoreError> {
    let (timeline, timeline_note) = timeline(session).await?;
    let row = session
        .prepared_one(include_str!("../queries/server.sql"), &[])
        .await?;

    let identity = proof_identity(&row, &timeline, installed);

    let (replication, limits) = read_replication(session, &row, &timeline, log).await?;
    let setting = unsafe_setting(&row);
    let risks = Risks {
        in_crash: setting.is_some(),
        replication,
        setbacks: log.setbacks(),
    };
    let not_durable = setting.or_else(|| unlogged_fence(installed));

    let prepared: i32 = row.get("max_prepared");
    let note = format!(
        "max_prepared_transactions is {prepared}, and a former owner's prepared transaction must be \
         resolved manually"
    );
    let notes = (prepared > 0)
        .then_some(note)
        .into_iter()
        .chain(timeline_note)
        .collect();
    let service_note = row
        .get::<_, Option<&str>>("pausing_service")
        .map(sql_rules::never_pauses);

    Ok(ServerState {
        identity,
        not_durable,
        limits,
        notes,
        service_note,
        risks,
    })
}

/// Identifies what a proof applies to: the server, its timeline, the database, the fence and the guarded tables.
fn proof_identity(row: &Row, timeline: &str, installed: &InstalledGuard) -> String {
    let system: String = row.get("system");
    let database: u32 = row.get("database");
    let record = installed.record.as_ref();
    let (fence, nonce) = record.map_or((0, ""), |record| (record.oid, record.nonce.as_str()));

    let tables: Vec<_> = installed
        .tables
        .iter()
        .map(|table| {
            format!(
                "{}:{}",
                table.oid,
                table.trigger.as_ref().map_or(0, |t| t.oid)
            )
        })
        .collect();
    let tables = hash(tables.iter().map(String::as_str));

    format!(
        "system {system}, timeline {timeline}, database {database}, fence {fence} {nonce}, tables {}",
        &tables[..16]
    )
}

/// Describes a table of fences that is UNLOGGED, if there is one.
fn unlogged_fence(installed: &InstalledGuard) -> Option<String> {
    let record = installed.record.as_ref()?;
    let table = if record.is_unlogged {
        "fence table"
    } else {
        "table of the keys' fences"
    };
    (record.is_unlogged || record.keys.is_some_and(|keys| keys.is_unlogged)).then(|| {
        format!("the {table} is UNLOGGED, so a crash empties it: run ALTER TABLE … SET LOGGED")
    })
}

/// Returns the timeline, which changes on failover, and a note if it is uncertain: a hosted server may refuse
/// the query.
async fn timeline(session: &Session) -> Result<(String, Option<String>), StoreError> {
    let refused = match catch::evaluate(
        session,
        "substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8)",
    )
    .await?
    {
        Ok(timeline) => return Ok((timeline, None)),
        Err(refused) => refused,
    };

    // The control file knows of a new timeline only after the first checkpoint on it.
    let from_checkpoint = catch::evaluate(
        session,
        "(select upper(lpad(to_hex(timeline_id), 8, '0')) from pg_control_checkpoint())",
    )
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
