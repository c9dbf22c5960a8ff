//! The steps of a lock's drill: test the boundaries, run real workers if asked, and build the report.

use std::io;

use fencedlock_admin::{LockHandle, examinations::examine_drained};
use fencedlock_core::api::FencedLock;
use k8s_openapi::{apimachinery::pkg::apis::meta::v1::Time, jiff::Timestamp};

use super::{
    admission::{check_no_owner, has_no_guard, reason_not_to_start},
    error::DrillError,
    evaluation,
    lease::{Lease, LeaseGrants},
    report::LockReport,
};
use crate::{
    inconclusive::{Inconclusive, Reason},
    stall::{self, Console, Plan, StallReport},
};

/// Drills a lock, and then the real workers of `plan`. Before those start, `warn` gets the name of each boundary that has no guard.
pub async fn run(
    handle: &LockHandle,
    plan: Option<&Plan>,
    warn: &dyn Fn(&str),
    console: Console<'_>,
) -> Result<LockReport, DrillError> {
    let at = Time(Timestamp::now());
    let lock = handle.get().await?;
    if plan.is_some() {
        check_no_owner(handle, &lock)?;
    }

    let examined = examine_drained(handle, &lock).await?;
    let canary = evaluation::report(&lock, &examined, at.clone());

    let mut report = match (plan, reason_not_to_start(&examined, &canary)) {
        (None, _) => LockReport::without_stalls(canary),
        (Some(plan), Some(reason)) => {
            let message = format!("the workers were not started, because {reason}");
            let stalls = StallReport {
                inconclusive: Some(Inconclusive::new(Reason::NotStarted, message)),
                ..StallReport::new(plan, at)
            };
            LockReport::with_stalls(canary, stalls)
        }
        (Some(plan), None) => {
            let unguarded = canary
                .boundaries
                .iter()
                .filter(|boundary| has_no_guard(boundary));
            unguarded.for_each(|boundary| warn(&boundary.name));

            let stalls = Box::pin(stall_at_each_message(handle, &lock, plan, console)).await?;
            LockReport::with_stalls(canary, stalls)
        }
    };

    report.drill.last_claims = handle.last_claims().await.unwrap_or_default();
    Ok(report)
}

async fn stall_at_each_message(
    handle: &LockHandle,
    lock: &FencedLock,
    plan: &Plan,
    console: Console<'_>,
) -> io::Result<StallReport> {
    let Some(lease) = Lease::of(handle, lock, plan.setup.lease_duration) else {
        return stall::run(plan, None, console).await;
    };

    let mut grants = LeaseGrants::new(lease);
    let report = stall::run(plan, Some(&mut grants), console).await;
    grants.release().await;
    report
}
