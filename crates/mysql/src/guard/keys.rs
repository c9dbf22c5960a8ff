//! Maintains the fences per key of a lock with `epochs: Database`. Workers take them through procedures.

use std::time::{Duration, Instant};

use fencedlock_core::{
    api::KeyFences,
    epoch::{Epoch, EpochFloor, recover::MARGIN},
};
use fencedlock_store::{Activation, StoreError, blocked, sql_rules};

use super::{
    blockers, checked,
    context::Context,
    holds::{self, TAKE_MARGIN},
    installed::{CHECKED_DIVIDER, GuardRow, Installed},
    observed,
    template::{CHECKED_SUFFIX, SCHEMA, Template},
};
use crate::connection::{
    error::{Error, Result},
    quote::{list, literal},
    session::{Row, Session},
};

/// The number of fences that one statement changes.
const BATCH: usize = 1_000;
/// The time after which one proof leaves the remaining work to the next.
const BUDGET: Duration = Duration::from_secs(15);

/// Lets `writers` take keys. If the guard had no keys before, all earlier claims are voided first.
///
/// Claims that are checked stay so, because the triggers that replace the checks may not exist yet: see [`uncheck`].
pub(crate) async fn enable(
    context: &Context,
    session: &mut Session,
    installed: &Installed,
    row: &GuardRow,
) -> Result<()> {
    let template = &context.template;
    if row.key_lock.as_ref() != Some(&template.lock) {
        start_issuing(context, session).await?;
    }

    if !checked::only_relaxes(template, installed) {
        checked::enable(session, template, installed).await?;
    }

    let timeout = take_timeout(context);
    let is_checked = template.is_checked() || row.is_checked();
    let writers = writer_list(&template.writers, is_checked);
    if row.key_lock.as_ref() != Some(&template.lock)
        || (row.take_timeout, &row.key_writers) != (timeout, &writers)
    {
        session
            .run(&allow_takes(
                template,
                &template.writers,
                is_checked,
                timeout,
            ))
            .await?;
    }

    Ok(())
}

/// Makes this guard the one that issues the lock's epochs: voids all earlier claims, and allows no writer to take a key yet.
async fn start_issuing(context: &Context, session: &mut Session) -> Result<()> {
    let template = &context.template;
    let fence = format!("{SCHEMA}.fences");
    let key = template.key();
    let close = format!(
        "update {fence} set epoch = epoch + 1, claim = null where guard = {key} and claim is not null"
    );
    let is_open = format!("select 1 from {fence} where guard = {key} and claim is not null");
    fence_out(context, session, &close, &is_open).await?;

    // The lock's epochs and tickets continue above those of a boundary that this one replaces.
    let replaced = format!(
        "select coalesce(max(f.epoch + 1), 0) from {fence} f join {SCHEMA}.guards g on g.id = f.guard where \
             g.lock_name = {} and g.is_removed",
        literal(&template.lock)
    );
    let issued = session.one(&replaced).await?.number(0);
    let raise =
        format!("set epoch = greatest(epoch, {issued}), ticket_floor = epoch where guard = {key}");
    session.run(&format!("update {fence} {raise}")).await?;

    void_claims(context, session, u64::MAX).await?;
    // This fails if another guard has the lock, whose mode must not be replaced.
    session.run(&allow_takes(template, &[], false, 1)).await
}

/// Lets takes issue claims that only triggers check.
pub(crate) async fn uncheck(context: &Context, session: &mut Session) -> Result<()> {
    let template = &context.template;
    session
        .run(&allow_takes(
            template,
            &template.writers,
            false,
            take_timeout(context),
        ))
        .await
}

fn take_timeout(context: &Context) -> u64 {
    (context.patience() + TAKE_MARGIN).as_secs()
}

fn writer_list(writers: &[String], is_checked: bool) -> String {
    let divider = if is_checked { CHECKED_DIVIDER } else { "\n" };
    format!("{divider}{}{divider}", writers.join(divider))
}

/// The statements that let `writers` take this guard's keys, in place of a removed guard of the same lock.
pub(crate) fn allow_takes(
    template: &Template,
    writers: &[String],
    is_checked: bool,
    timeout: u64,
) -> String {
    let lock = literal(&template.lock);
    format!(
        "update {SCHEMA}.guards set key_lock = null where key_lock = {lock} and is_removed; update {SCHEMA}.guards \
         set key_lock = {lock}, key_writers = {}, take_timeout = {timeout} where id = {}",
        literal(&writer_list(writers, is_checked)),
        template.key()
    )
}

/// Voids every claim and ticket, once for each value of `spec.epochFloor`. It resumes after an interruption.
pub(crate) async fn apply_floor(
    context: &Context,
    session: &mut Session,
    floor: u64,
) -> Result<()> {
    let key = context.template.key();
    // Assignments see the columns to their left as already changed.
    let raise = format!(
        "update {SCHEMA}.fences set epoch = greatest(epoch + 1, {floor}), ticket_floor = epoch, pending_floor = \
         {floor} where guard = {key} and pending_floor < {floor}; select ticket_floor from {SCHEMA}.fences where \
         guard = {key}"
    );

    let ticket_floor = session.one(&raise).await?.number(0);
    void_claims(context, session, ticket_floor).await?;

    let done = format!("set applied_floor = greatest(applied_floor, {floor}) where guard = {key}");
    session.run(&format!("update {SCHEMA}.fences {done}")).await
}

/// Voids every claim and ticket, unless an earlier call with this floor has. It resumes after an interruption, and leaves
/// the record of `spec.epochFloor` as it is, so that each higher value of that field still takes effect.
pub(crate) async fn recover(
    context: &Context,
    session: &mut Session,
    floor: EpochFloor,
) -> Result<()> {
    let key = context.template.key();
    let raise = format!(
        "update {SCHEMA}.fences set epoch = greatest(epoch + {MARGIN}, {floor}), ticket_floor = epoch where guard = \
         {key} and ticket_floor < {floor}; select ticket_floor from {SCHEMA}.fences where guard = {key}"
    );
    let ticket_floor = session.one(&raise).await?.number(0);
    void_claims(context, session, ticket_floor).await
}

/// Voids the claims up to an epoch, and waits for the transactions that they were admitted in.
async fn void_claims(context: &Context, session: &mut Session, epoch: u64) -> Result<()> {
    let is_open = format!(
        "guard = {} and epoch <= {epoch} and claim is not null",
        context.template.key()
    );

    let mut position = String::new();
    loop {
        let remaining = format!("{is_open} and key_hash >= x'{position}'");
        let ids = next_batch(session, &context.template.with_defects(&remaining)).await?;
        let Some(first) = ids.first() else {
            return Ok(());
        };
        // The next search includes this batch, of which another replica may have voided only a part.
        position = first.text(1);

        // By primary key, so that no later owner's fence is locked.
        let rows = format!(
            "id in ({}) and {is_open}",
            list(ids.iter().map(|row| row.number(0)))
        );
        let void = format!(
            "update {SCHEMA}.key_fences force index (primary) set claim = null where {rows}"
        );
        // Another replica may have voided some, and their next owners must not be terminated.
        let is_needed = format!(
            "select count(*) from {SCHEMA}.key_fences where {rows} having count(*) = {}",
            ids.len()
        );

        observed::end_claims(
            session,
            &context.template,
            &format!("key_fences where {rows}"),
        )
        .await?;
        fence_out(context, session, &void, &is_needed).await?;
    }
}

/// The IDs and hexadecimal hashes of the first fences `k` of one guard that match a condition. They are ordered by their
/// hashes, so that a search can continue where the last one has ended.
async fn next_batch(session: &mut Session, condition: &str) -> Result<Vec<Row>> {
    let sql = format!(
        "select id, hex(key_hash) from {SCHEMA}.key_fences k force index (guard) where {condition} order by key_hash \
         limit {BATCH}"
    );
    session.query(&sql).await
}

/// Repeats a statement until the former owners' transactions have ended or were terminated.
async fn fence_out(
    context: &Context,
    session: &mut Session,
    statement: &str,
    is_needed: &str,
) -> Result<()> {
    let started = Instant::now();
    let any_epoch = Epoch::new(1).map_err(|error| Error::refused(error.to_string()))?;

    loop {
        let fence = format!("{} keys", context.template.id);
        let attempt = blocked::track(&context.shared.blocked, fence, any_epoch, |since| {
            let running = blockers::run(context, &mut *session, statement, is_needed, since);
            async {
                Ok::<_, StoreError>(
                    running
                        .await?
                        .map_or(Activation::Activated, Activation::Blocked),
                )
            }
        });

        match attempt.await? {
            Activation::Blocked(_) if started.elapsed() < BUDGET => {}
            Activation::Blocked(by) => {
                return Err(Error::refused(format!(
                    "former owners could not be fenced out: blocked by {by}"
                )));
            }
            _ => return Ok(()),
        }
    }
}

/// Deletes the fences that were neither taken nor extended within `keyRetention`.
pub(crate) async fn sweep(context: &Context, session: &mut Session) -> Result<()> {
    let key = context.template.key();
    let retention = sql_rules::key_retention(context.spec.key_retention);
    let cutoff = format!("utc_timestamp() - interval {} second", retention.as_secs());
    let is_expired = format!(
        "k.guard = {key} and not (k.key_hash <=> unhex(sha2('', 256))) and k.taken_at < {cutoff} and not exists \
         (select 1 from {SCHEMA}.key_extensions e where e.id = k.id and e.extended_at >= {cutoff})"
    );

    let started = Instant::now();
    let mut remaining = is_expired.clone();
    while started.elapsed() < BUDGET / 3 {
        let ids = next_batch(session, &remaining).await?;
        let Some(last) = ids.last() else {
            break;
        };
        remaining = format!("{is_expired} and k.key_hash > x'{}'", last.text(1));

        // A write under a deleted fence locks the gap that it left. The new row keeps new keys out of that gap.
        let lock = format!(
            "insert into {SCHEMA}.key_fences (guard, taken_at) values ({key}, utc_timestamp()); start transaction; \
             select id, epoch from {SCHEMA}.key_fences k force index (primary) where id in ({}) and {is_expired} \
             for update skip locked",
            list(ids.iter().map(|row| row.number(0)))
        );

        let deleted = async {
            let locked = session.query(&lock).await?;
            let Some(highest) = locked.iter().map(|row| row.number(1)).max() else { return Ok(()) };
            let ids = list(locked.iter().map(|row| row.number(0)));
            let delete = format!(
                "use {SCHEMA}; delete k from key_fences k force index (primary) where id in ({ids}); delete from \
                 {SCHEMA}.key_extensions where id in ({ids}); delete e from {} e force index (primary) where id in \
                 ({ids}); update {SCHEMA}.fences set swept_epoch = greatest(swept_epoch, {highest}) where guard = \
                 {key}; commit",
                holds::TABLE
            );
            session.run(&delete).await
        }
        .await;

        session.run("rollback").await?;
        deleted?;
        if ids.len() < BATCH {
            break;
        }
    }

    Ok(())
}

/// A warning if a guard without triggers has a claim from before `transactions` was declared.
pub(crate) async fn unchecked_claims(
    session: &mut Session,
    template: &Template,
) -> Result<Option<String>> {
    if template.has_tables {
        return Ok(None);
    }

    let sql = format!(
        "select 1 from {SCHEMA}.key_fences where guard = {} and claim not like '%{CHECKED_SUFFIX}' limit 1",
        template.key()
    );
    let note = "a key still has a claim from before spec.mysql.transactions, which nothing checks without triggers: \
                restart the workers that have run since then";
    Ok((!session.query(&sql).await?.is_empty()).then(|| note.to_owned()))
}

pub(crate) async fn summary(
    session: &mut Session,
    template: &Template,
    row: &GuardRow,
) -> Result<KeyFences> {
    let sql = format!(
        "select count(*) from {SCHEMA}.key_fences where guard = {} and claim is not null",
        template.key()
    );
    Ok(KeyFences {
        estimated_count: session.one(&sql).await?.number(0),
        applied_floor: row.applied_floor,
    })
}
