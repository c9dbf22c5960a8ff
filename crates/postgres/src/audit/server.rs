//! Identifies the server, database and tables of a proof, and checks their durability.

use fencedlock_core::{api::LimitName, util::digest::hash};
use fencedlock_rules::findings::finding::Finding;
use fencedlock_store::{StoreError, sql_rules};
use postgres_protocol::escape::escape_literal;
use tokio_postgres::Row;

use super::standbys;
use crate::{
    Session,
    connection::catch,
    guard::{Epochs, GuardTemplate, InstalledGuard},
};

/// What keeps former owners out.
#[derive(Clone, Copy)]
pub(crate) enum Subject<'a> {
    Guard(&'a GuardTemplate),
    ConditionalUpdate,
}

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
    has_unsafe_storage: bool,
    has_asynchronous_commits: bool,
    has_lagging_standby: bool,
}

impl Risks {
    pub(crate) fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    fn new(server: &Row, lagging_standby: Option<&Finding>) -> Self {
        Self {
            has_unsafe_storage: disabled_storage_setting(server).is_some(),
            has_asynchronous_commits: server.get::<_, &str>("synchronous_commit") == "off",
            has_lagging_standby: lagging_standby.is_some(),
        }
    }
}

/// Reads only the risks, which can change without a trace in the catalogue.
pub(crate) async fn risks(session: &Session) -> Result<Risks, StoreError> {
    let row = session
        .prepared_one(include_str!("../queries/server.sql"), &[])
        .await?;
    Ok(Risks::new(&row, standbys::limit(session).await?.as_ref()))
}

/// What follows if the server loses commits in a failover. `None` if nothing does, because the guard then refuses every
/// earlier claim.
async fn effect_of_loss(
    session: &Session,
    subject: Subject<'_>,
) -> Result<Option<&'static str>, StoreError> {
    let Subject::Guard(template) = subject else {
        return Ok(Some("A former owner's update could then succeed"));
    };
    if template.epochs == Epochs::Tokens {
        return Ok(Some(
            "A late worker could then take the fence with its old token",
        ));
    }

    let prefix = escape_literal(&template.names.claim_prefix());
    let ledger = session
        .query_opt(include_str!("../queries/ledger_of_lock.sql"), &[&prefix])
        .await?;
    Ok(ledger.map(|_| "The lock's ledger could then lose the record of a request that was sent"))
}

/// The first setting that is off, and that protects commits on ordinary storage.
fn disabled_storage_setting(server: &Row) -> Option<&'static str> {
    ["fsync", "full_page_writes"]
        .into_iter()
        .find(|name| server.get::<_, &str>(*name) == "off")
}

/// Describes the first setting under which a crash may lose a commit, and which the user can change.
fn unsafe_setting(server: &Row, subject: Subject<'_>) -> Option<String> {
    let storage = disabled_storage_setting(server).filter(|_| !server.get::<_, bool>("is_managed"));
    // Activations, takes and the ledger commit synchronously whatever this setting says.
    let commits = (matches!(subject, Subject::ConditionalUpdate)
        && server.get::<_, &str>("synchronous_commit") == "off")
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

/// The limit `FailoverMayForget`, if commits can be lost and that matters. Its two causes share one entry.
async fn failover_limit(
    session: &Session,
    subject: Subject<'_>,
    causes: [Option<Finding>; 2],
) -> Result<Option<Finding>, StoreError> {
    let limit = causes
        .into_iter()
        .flatten()
        .reduce(|first, second| Finding {
            message: format!("{}; also: {}", first.message, second.message),
            ..first
        });
    let Some(limit) = limit else { return Ok(None) };

    Ok(effect_of_loss(session, subject)
        .await?
        .map(|effect| Finding {
            message: format!("{}. {effect}", limit.message),
            ..limit
        }))
}

pub(crate) async fn inspect(
    session: &Session,
    installed: &InstalledGuard,
    subject: Subject<'_>,
) -> Result<ServerState, StoreError> {
    let row = session
        .prepared_one(include_str!("../queries/server.sql"), &[])
        .await?;
    let identity = proof_identity(&row, &timeline(session).await?, installed);

    let standby = standbys::limit(session).await?;
    let risks = Risks::new(&row, standby.as_ref());
    let limits =
        Vec::from_iter(failover_limit(session, subject, [storage_limit(&row), standby]).await?);
    let not_durable = unsafe_setting(&row, subject).or_else(|| unlogged_fence(installed));

    let prepared: i32 = row.get("max_prepared");
    let note = format!(
        "max_prepared_transactions is {prepared}, and a former owner's prepared transaction must be \
         resolved manually"
    );
    let notes = Vec::from_iter((prepared > 0).then_some(note));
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

/// The timeline, which tells a promoted standby from its former primary. A hosted server may refuse the query.
async fn timeline(session: &Session) -> Result<String, StoreError> {
    let timeline = "substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8)";
    let answer = catch::evaluate(session, timeline).await?;
    Ok(answer.unwrap_or_else(|_| "unknown".to_owned()))
}
