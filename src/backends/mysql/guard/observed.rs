//! Reads and prunes the guard's records of writers.

use k8s_openapi::{
    apimachinery::pkg::apis::meta::v1::Time,
    jiff::{SignedDuration, Timestamp},
};

use super::{
    installed::unless_missing,
    template::{SCHEMA, Template, slot_of},
};
use crate::{
    api::ObservedWriter,
    backends::mysql::connection::{
        error::Result,
        quote::{QualifiedName, list, literal},
        session::{Row, Session},
    },
    util::text::{printable, shorten},
};

/// The schema's limit for a user or target in the status.
const MAX_NAME: usize = 128;
/// The number of recent rows that stay in the log of mode Observe.
const KEPT_ROWS: u64 = 10_000;
/// One examination deletes at most this many batches of 5,000 rows.
const MAX_BATCHES: usize = 20;

/// The number of writes that were refused, or in mode Observe would have been.
pub(crate) async fn count(session: &mut Session, template: &Template) -> Result<Option<u64>> {
    // After a crash, MySQL may report a value below that of the counter's row.
    let sql = format!(
        "select (greatest(auto_increment, 2) - 2) div @@auto_increment_increment from information_schema.tables where \
         table_schema = '{SCHEMA}' and table_name = {}",
        literal(&template.counter().name)
    );
    Ok(session.query(&sql).await?.first().map(|row| row.number(0)))
}

/// The writes that mode Observe recorded, by user and table.
pub(crate) async fn writers(session: &mut Session, template: &Template) -> Result<Vec<ObservedWriter>> {
    let log = template.refusals().quoted();
    let sql = format!(
        "select login, target, count(*), floor(max(refused_at)) from {log} where login is not null group by \
         login, target"
    );
    let writer = |row: &Row| ObservedWriter {
        role: shorten(&row.text(0), MAX_NAME),
        target: Some(shorten(&row.text(1), MAX_NAME)),
        count: Some(row.number(2)),
        last_at: row.text(3).parse().ok().and_then(|second| Timestamp::from_second(second).ok()).map(Time),
    };
    Ok(session.query(&sql).await?.iter().map(writer).collect())
}

/// Describes the last write that mode Observe recorded.
pub(crate) async fn last(session: &mut Session, template: &Template) -> Result<Option<String>> {
    let log = template.refusals().quoted();
    let key = template.key();
    let sql = format!(
        "select login, claim, exists (select 1 from {SCHEMA}.fences f where f.guard = {key} and f.claim = r.claim) \
         or exists (select 1 from {SCHEMA}.key_fences f where f.id = {} and f.claim = r.claim) from (select login, \
         claim from {log} where login is not null order by refused_at desc limit 1) r",
        slot_of("r.claim")
    );
    let current = "a current claim, but its snapshot is older (or its session's binlog_format is not ROW): begin the \
                   transaction after taking the lock, or use READ COMMITTED";
    Ok(session.query(&sql).await?.first().map(|row| {
        let claim = match row.optional(1) {
            None => "no claim".to_owned(),
            Some(_) if row.flag(2) => current.to_owned(),
            Some(claim) => format!("claim {claim}"),
        };
        printable(&shorten(&format!("user {}, {claim}", row.text(0)), 256))
    }))
}

/// Whether one of the present writer users has written with a valid claim.
pub(crate) async fn is_claim_seen(session: &mut Session, template: &Template) -> Result<bool> {
    let (table, writers) = (template.claims_seen().quoted(), template.writers_hash());
    let rows = session.query(&format!("select 1 from {table} where writers = {writers} limit 1")).await;
    Ok(!unless_missing(rows)?.is_empty())
}

/// The newest record of a valid claim of a present writer user. Each session records one per minute.
pub(crate) struct LastClaim {
    ticks: u64,
    /// By the operator's clock.
    pub(crate) at: Timestamp,
}

pub(crate) async fn last_claim(session: &mut Session, template: &Template) -> Result<Option<LastClaim>> {
    let (table, writers) = (template.claims_seen().quoted(), template.writers_hash());
    let now = Timestamp::now();
    let server_now = session.one(&format!("set @now = uuid(); select {}", ticks_of("@now"))).await?.number(0);
    // A record from the future, after the clock was set back, would hide a silence.
    let ticks = ticks_of("id");
    let sql =
        format!("select max({ticks}) from {table} where writers = {writers} and {ticks} <= {server_now}");
    let ticks = session.one(&sql).await?.number(0);
    let age = i64::try_from(server_now.saturating_sub(ticks) / 10).map(SignedDuration::from_micros);
    let at = age.ok().and_then(|age| now.checked_sub(age).ok());
    Ok(at.filter(|_| ticks > 0).map(|at| LastClaim { ticks, at }))
}

/// The time of a record, in units of 100 ns. Its ID ends with a UUID of version 1, which contains the time.
fn ticks_of(id: &str) -> String {
    let digits = list(
        [(-21, 3), (-27, 4), (-36, 8)].map(|(start, count)| format!("substring({id}, {start}, {count})")),
    );
    format!("cast(conv(concat({digits}), 16, 10) as unsigned)")
}

/// Deletes old records, except the last of each user and table, and the last valid claim.
pub(crate) async fn prune(
    session: &mut Session,
    template: &Template,
    last: Option<&LastClaim>,
) -> Result<()> {
    let log = template.refusals();
    let name = log.quoted();
    let is_old = format!(
        "id in (select id from (select id, row_number() over (order by refused_at desc) as overall, \
         row_number() over (partition by login, target order by refused_at desc) as of_writer from {name} \
         where login is not null) ranked where overall > {KEPT_ROWS} and of_writer > 1)"
    );
    delete(session, &log, &is_old).await?;
    let is_surplus = format!(
        "writers <> {} or writers is not null and {} < {}",
        template.writers_hash(),
        ticks_of("id"),
        last.map_or(0, |last| last.ticks)
    );
    delete(session, &template.claims_seen(), &is_surplus).await
}

/// Deletes by primary key, because a scan would wait for the rows of open transactions.
async fn delete(session: &mut Session, table: &QualifiedName, condition: &str) -> Result<()> {
    let table = table.quoted();
    for _ in 0..MAX_BATCHES {
        let rows = session.query(&format!("select id from {table} where {condition} limit 5000")).await?;
        if rows.is_empty() {
            break;
        }
        let ids = list(rows.iter().map(|row| literal(&row.text(0))));
        session
            .run(&format!("use {SCHEMA}; delete t from {table} t force index (primary) where id in ({ids})"))
            .await?;
    }
    Ok(())
}
