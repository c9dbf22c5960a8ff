//! Inspects and maintains the fences per key of a lock with `epochs: Database`. The operator takes no part in
//! a takeover.

use std::time::{Duration, Instant};

use fencedlock_core::api::KeyFences;
use fencedlock_store::{StoreError, write_access::IndirectWrite};

use super::{
    installed::{FenceRecord, InstalledGuard},
    layout::Checks,
    names::SWEEP,
    template::{CHECKED_SWEEP_BATCH, GuardTemplate},
};
use crate::Session;

/// The number of fences that one transaction deletes. A take of one of them waits for its commit.
const SWEEP_BATCH: i32 = 2_000;
/// The time after which one proof leaves the remaining expired fences to the next.
const SWEEP_BUDGET: Duration = Duration::from_secs(5);

/// Deletes the fences that were neither taken nor extended within `retention`.
pub(crate) async fn sweep(
    session: &Session,
    template: &GuardTemplate,
    retention: Duration,
) -> Result<(), StoreError> {
    let sql = format!(
        "select {}(make_interval(secs => $1), $2)",
        template.names.object(SWEEP)
    );
    let batch = sweep_batch(template.layout.checks);

    let started = Instant::now();
    loop {
        let deleted: i64 = session
            .query_one(&sql, &[&retention.as_secs_f64(), &batch])
            .await?
            .get(0);
        if deleted == 0 || started.elapsed() > SWEEP_BUDGET {
            return Ok(());
        }
    }
}

/// With checked claims, `sweep` would read a larger batch in vain.
const fn sweep_batch(checks: Checks) -> i32 {
    match checks {
        Checks::Triggers => SWEEP_BATCH,
        Checks::Both | Checks::Transactions => CHECKED_SWEEP_BATCH,
    }
}

/// Reads the summary for the status. It reads no key.
pub(crate) async fn summary(
    session: &Session,
    template: &GuardTemplate,
    record: &FenceRecord,
) -> Result<KeyFences, StoreError> {
    let count: i64 = session
        .query_one(
            &template.fill(include_str!("../queries/key_count.sql"), &[]),
            &[],
        )
        .await?
        .get(0);
    Ok(KeyFences {
        estimated_count: u64::try_from(count).unwrap_or_default(),
        applied_floor: u64::try_from(record.epoch).unwrap_or_default(),
    })
}

/// Reports an epoch sequence under which a stale ticket can pass.
pub(crate) fn unordered_epochs(
    template: &GuardTemplate,
    installed: &InstalledGuard,
) -> Option<IndirectWrite> {
    installed
        .record
        .as_ref()?
        .keys
        .filter(|keys| !keys.do_epochs_rise)?;

    let text = format!(
        "the epoch sequence does not rise across sessions, so a stale ticket can displace an owner: ALTER \
         SEQUENCE {} CACHE 1 INCREMENT 1 NO CYCLE, then run fencedlock recover",
        template.names.object("epoch")
    );
    Some(IndirectWrite {
        text,
        runs_as: None,
        by_writer: false,
    })
}

/// Fails if a declared `keyColumn` is not checked.
pub(crate) fn require_key_columns(
    template: &GuardTemplate,
    installed: &InstalledGuard,
) -> Result<(), StoreError> {
    let layout = &template.layout;
    let error = |index, problem: String| {
        Err(StoreError::refused(format!(
            "{}.keyColumn: {problem}",
            layout.field(index)
        )))
    };

    if let Some(index) = layout
        .tables
        .iter()
        .position(|table| table.key_column.is_some())
        && !template.has_keys()
    {
        let problem = "the lock has no keys: set its coordinator.external.epochs to Database, or remove this field";
        return error(index, problem.to_owned());
    }

    installed.tables.iter().find(|table| table.has_unusable_key_column).map_or(Ok(()), |table| {
        let problem =
            format!("{} has no integer, uuid or text column of that name: correct the name. If it was renamed or dropped under \
             an enforcing guard, writes with a claim are failing", table.name);
        error(table.spec_index, problem)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sweep_reads_no_more_checked_claims_than_it_can_delete() {
        let batches = [Checks::Triggers, Checks::Both, Checks::Transactions].map(sweep_batch);
        // The limit is part of installed guards, so a change of it replaces them.
        assert_eq!(batches, [SWEEP_BATCH, 128, 128]);
    }
}
