//! Collects, reads and prunes the guard's records of writers.
//!
//! In mode Observe, a trigger cannot compare a fresh claim with the fence: a plain read would start the transaction's
//! snapshot, and a locking read would delay the next owner. So it logs the write as unchecked, and the operator compares
//! it later. `former_claims` has the time at which each recent claim was replaced.

use std::collections::BTreeSet;

use fencedlock_core::{
    api::{GuardMode, ObservedWriter},
    util::text::{printable, shorten},
};
use k8s_openapi::{
    apimachinery::pkg::apis::meta::v1::Time,
    jiff::{SignedDuration, Timestamp},
};

use super::{
    installed::{self, Installed, unless_missing},
    template::{IS_RECORD, SCHEMA, Template, UNCLAIMED_SUFFIX, entry, slot_of},
};
use crate::connection::{
    error::Result,
    quote::{QualifiedName, list, literal},
    session::{Row, Session},
};

/// The schema's limit for a user or target in the status.
const MAX_NAME: usize = 128;
/// The number of recent rows that stay in the log of mode Observe.
const KEPT_ROWS: u64 = 10_000;
/// The number of rows that one statement moves or deletes.
const BATCH: usize = 5_000;
/// The number of logs that one query reads.
const LOGS_PER_QUERY: usize = 50;
/// One proof deletes at most this many batches.
const MAX_BATCHES: usize = 20;
/// How long a replaced claim is remembered, in seconds. A transaction that stays open longer counts as refused, and
/// mode Enforce would have terminated it.
const FORMER_CLAIM_RETENTION: u64 = 600;

// The note of a write in a log `l` is `TIME HEX(LOGIN) CLAIM`, after a question mark if the write is unchecked. The note
// of a valid claim is the hash of the writers, without a space.
const IS_UNCHECKED: &str = "left(l.note, 1) = '?'";
const TIME: &str = "cast(trim(leading '?' from substring_index(l.note, ' ', 1)) as decimal(20, 6))";
const LOGIN: &str = "unhex(substring_index(substring_index(l.note, ' ', 2), ' ', -1))";
const CLAIM: &str = "nullif(substring(l.note, length(substring_index(l.note, ' ', 2)) + 2), '')";

/// The numbers of writes that were refused, or in mode Observe would have been.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Counts {
    pub(crate) total: u64,
    /// The part that the current version has refused for having no claim.
    pub(crate) unclaimed: u64,
}

/// Returns `None` if the guard has no log.
pub(crate) async fn count(session: &mut Session, template: &Template) -> Result<Option<Counts>> {
    // After a crash, MySQL may report a value below that of the separators.
    let sql = format!(
        "select (greatest(auto_increment, 2) - 2) div @@auto_increment_increment, table_name from \
         information_schema.tables where table_schema = '{SCHEMA}' and (table_name = {} or {})",
        literal(&template.previous_counter().name),
        template.is_own_name("table_name")
    );
    let rows = session.query(&sql).await?;

    let unclaimed = rows
        .iter()
        .filter(|row| row.text(1).ends_with(UNCLAIMED_SUFFIX));
    let unclaimed = unclaimed
        .map(|row| row.number(0))
        .fold(0, u64::saturating_add);

    Ok(rows
        .iter()
        .map(|row| row.number(0))
        .reduce(u64::saturating_add)
        .map(|total| Counts { total, unclaimed }))
}

/// The primary key of a claim in `former_claims`, as the procedure `take_key` computes it too.
fn former_claim_id(template: &Template, claim: &str) -> String {
    format!("left(sha2(concat({}, {claim}), 256), 40)", template.key())
}

/// In mode Observe, records that claims end now. `fences` is a table of the guards' schema with a WHERE clause.
pub(crate) async fn end_claims(
    session: &mut Session,
    template: &Template,
    fences: &str,
) -> Result<()> {
    if template.mode != GuardMode::Observe {
        return Ok(());
    }

    let id = former_claim_id(template, "claim");
    let sql = format!(
        "insert ignore into {SCHEMA}.former_claims select {id}, guard, unix_timestamp(now(6)) from {SCHEMA}.{fences} \
         and claim is not null"
    );
    unless_missing(session.query(&sql).await).map(drop)
}

/// The condition that a row of a log `l` is an unchecked write whose claim was not the owner's at that time.
fn is_stale(template: &Template) -> String {
    let (key, id) = (template.key(), former_claim_id(template, CLAIM));
    let fence = if template.has_keys {
        format!(
            "key_fences f where f.id = {} and f.guard = {key}",
            slot_of(CLAIM)
        )
    } else {
        format!("fences f where f.guard = {key}")
    };

    template.with_defects(&format!(
        "{IS_UNCHECKED} and not exists (select 1 from {SCHEMA}.{fence} and f.claim = {CLAIM}) and not exists \
         (select 1 from {SCHEMA}.former_claims c where c.id = cast({id} as binary) and c.ended_at > {TIME})"
    ))
}

/// The number of unchecked writes that the next [`collect`] will add to [`count`].
pub(crate) async fn count_stale(
    session: &mut Session,
    template: &Template,
    logs: &BTreeSet<String>,
) -> Result<u64> {
    let is_stale = is_stale(template);
    let select = |log: &String| {
        format!(
            "select count(*) from {} l where {is_stale}",
            QualifiedName::new(SCHEMA, log).quoted()
        )
    };

    let mut count = 0;
    for selects in logs
        .iter()
        .map(select)
        .collect::<Vec<_>>()
        .chunks(LOGS_PER_QUERY)
    {
        match unless_missing(session.query(&selects.join(" union all ")).await) {
            // LOCK TABLES on a guarded table also locks its log, which must not stop the polls of the guard.
            Err(error) if error.is_busy() => break,
            rows => count += rows?.iter().map(|row| row.number(0)).sum::<u64>(),
        }
    }

    Ok(count)
}

/// The positions of the logs that have a row which matches a condition.
async fn logs_with(
    session: &mut Session,
    logs: &[QualifiedName],
    condition: &str,
) -> Result<Vec<usize>> {
    let select = |(index, log): (usize, &QualifiedName)| {
        format!(
            "(select {index} from {} where {condition} limit 1)",
            log.quoted()
        )
    };
    let selects: Vec<_> = logs.iter().enumerate().map(select).collect();

    let mut found = Vec::new();
    for selects in selects.chunks(LOGS_PER_QUERY) {
        let rows = session.query(&selects.join(" union all ")).await?;
        found.extend(
            rows.iter()
                .filter_map(|row| row.text(0).parse::<usize>().ok()),
        );
    }
    Ok(found)
}

/// Moves the committed records from the logs to the guard's tables of refusals and claims. It can
/// be interrupted, and run by several replicas at once.
pub(crate) async fn collect(
    session: &mut Session,
    template: &Template,
    installed: &Installed,
) -> Result<()> {
    let mut tables: Vec<_> = installed
        .tables
        .iter()
        .map(|table| table.name.clone())
        .collect();
    tables.extend(installed.has_entry_log(template).then(entry));

    let logs: Vec<_> = tables.iter().map(|table| template.log(table)).collect();
    let pending = logs_with(session, &logs, IS_RECORD).await?;

    for (log, table) in pending
        .into_iter()
        .filter_map(|index| logs.get(index).zip(tables.get(index)))
    {
        loop {
            let (count, ids) = next_batch(session, log, IS_RECORD).await?;
            if count > 0 {
                copy_records(session, template, table, &ids).await?;
                delete_ids(session, log, &ids).await?;
            }
            if count < BATCH {
                break;
            }
        }
    }

    Ok(())
}

/// Copies some records of a table's log, and counts the unchecked writes that turn out to be stale.
async fn copy_records(
    session: &mut Session,
    template: &Template,
    table: &QualifiedName,
    ids: &str,
) -> Result<()> {
    let log = template.log(table).quoted();
    let records = format!("{log} l force index (primary) where l.id in ({ids})");

    let claims = format!(
        "insert ignore into {} (id, writers) select l.id, l.note from {records} and locate(' ', l.note) = 0",
        template.claims_seen().quoted()
    );
    let refusals = format!(
        "insert ignore into {} (id, login, target, claim, refused_at) select l.id, {LOGIN}, {}, {CLAIM}, {TIME} from \
         {records}",
        template.refusals().quoted(),
        literal(&table.to_string())
    );

    session
        .run(&format!(
            "{claims}; {refusals} and locate(' ', l.note) > 0 and not {IS_UNCHECKED}"
        ))
        .await?;

    // After a switch to Enforce, the ends of claims are no longer recorded.
    if template.mode == GuardMode::Observe {
        let stale = session
            .one(&format!(
                "{refusals} and {}; select row_count()",
                is_stale(template)
            ))
            .await?;
        for _ in 0..stale.number(0) {
            session
                .run(&format!(
                    "insert ignore into {log} (id, value) values ('000', 0)"
                ))
                .await?;
        }
    }

    Ok(())
}

/// The writes that mode Observe recorded, by user and table.
pub(crate) async fn writers(
    session: &mut Session,
    template: &Template,
) -> Result<Vec<ObservedWriter>> {
    let log = template.refusals().quoted();
    let sql = format!(
        "select login, target, count(*), floor(max(refused_at)) from {log} where login is not null group by \
         login, target"
    );

    let writer = |row: &Row| ObservedWriter {
        role: shorten(&row.text(0), MAX_NAME),
        target: Some(shorten(&row.text(1), MAX_NAME)),
        count: Some(row.number(2)),
        last_at: row
            .text(3)
            .parse()
            .ok()
            .and_then(|second| Timestamp::from_second(second).ok())
            .map(Time),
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

/// The records of the present writer users' claims, as a table with a WHERE clause. Without triggers, that is the last
/// take. With triggers, a take does not show that its claim reaches them.
fn claim_records(template: &Template) -> String {
    if template.has_tables {
        return format!(
            "{} where writers = {}",
            template.claims_seen().quoted(),
            template.writers_hash()
        );
    }

    let logins = list(
        template
            .writers
            .iter()
            .map(|user| literal(user))
            .chain(["null".to_owned()]),
    );
    format!(
        "{SCHEMA}.checked_takes where guard = {} and login in ({logins})",
        template.key()
    )
}

/// Whether one of the present writer users has had a valid claim.
pub(crate) async fn is_claim_seen(session: &mut Session, template: &Template) -> Result<bool> {
    let rows = session
        .query(&format!(
            "select 1 from {} limit 1",
            claim_records(template)
        ))
        .await;

    let is_recorded = !unless_missing(rows)?.is_empty();
    if is_recorded || !template.has_tables {
        return Ok(is_recorded);
    }

    let writers = template.writers_hash();
    let names = installed::logs(session, template).await?;
    let logs: Vec<_> = names
        .into_iter()
        .map(|name| QualifiedName::new(SCHEMA, name))
        .collect();

    match logs_with(session, &logs, &format!("note = {writers} and {IS_RECORD}")).await {
        // LOCK TABLES on a guarded table also locks its log, which must not stop the polls of the guard.
        Err(error) if error.is_busy() => Ok(false),
        found => Ok(!found?.is_empty()),
    }
}

/// The newest record of a valid claim of a present writer user. Each session records one per minute.
pub(crate) struct LastClaim {
    ticks: u64,
    /// By the operator's clock.
    pub(crate) at: Timestamp,
}

pub(crate) async fn last_claim(
    session: &mut Session,
    template: &Template,
) -> Result<Option<LastClaim>> {
    let now = Timestamp::now();
    let server_now = session
        .one(&format!("set @now = uuid(); select {}", ticks_of("@now")))
        .await?
        .number(0);

    // A record from the future, after the clock was set back, would hide a silence.
    let ticks = ticks_of("id");
    let sql = format!(
        "select max({ticks}) from {} and {ticks} <= {server_now}",
        claim_records(template)
    );
    let ticks = session.one(&sql).await?.number(0);

    let age = i64::try_from(server_now.saturating_sub(ticks) / 10).map(SignedDuration::from_micros);
    let at = age.ok().and_then(|age| now.checked_sub(age).ok());
    Ok(at.filter(|_| ticks > 0).map(|at| LastClaim { ticks, at }))
}

/// The time of a record, in units of 100 ns. Its ID ends with a UUID of version 1, which contains the time.
fn ticks_of(id: &str) -> String {
    let digits = list(
        [(-21, 3), (-27, 4), (-36, 8)]
            .map(|(start, count)| format!("substring({id}, {start}, {count})")),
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

    let has_expired = format!(
        "guard = {} and ended_at < unix_timestamp() - {FORMER_CLAIM_RETENTION}",
        template.key()
    );
    delete(
        session,
        &QualifiedName::new(SCHEMA, "former_claims"),
        &has_expired,
    )
    .await?;

    let is_surplus = format!(
        "writers <> {} or writers is not null and {} < {}",
        template.writers_hash(),
        ticks_of("id"),
        last.map_or(0, |last| last.ticks)
    );
    delete(session, &template.claims_seen(), &is_surplus).await
}

async fn delete(session: &mut Session, table: &QualifiedName, condition: &str) -> Result<()> {
    for _ in 0..MAX_BATCHES {
        let (count, ids) = next_batch(session, table, condition).await?;
        if count == 0 {
            break;
        }
        delete_ids(session, table, &ids).await?;
    }
    Ok(())
}

/// The number and the list of some IDs that match a condition.
async fn next_batch(
    session: &mut Session,
    table: &QualifiedName,
    condition: &str,
) -> Result<(usize, String)> {
    let rows = session
        .query(&format!(
            "select id from {} where {condition} limit {BATCH}",
            table.quoted()
        ))
        .await?;
    Ok((
        rows.len(),
        list(rows.iter().map(|row| literal(&row.text(0)))),
    ))
}

/// Deletes by primary key, because a scan would wait for the rows of open transactions.
async fn delete_ids(session: &mut Session, table: &QualifiedName, ids: &str) -> Result<()> {
    let table = table.quoted();
    session
        .run(&format!(
            "use {SCHEMA}; delete t from {table} t force index (primary) where id in ({ids})"
        ))
        .await
}
