//! The steps of a lock's drill: test the boundaries, run real workers if asked, and build the report.

use std::io;

use fencedlock_admin::{LockHandle, examinations::examine_drained};
use fencedlock_core::api::FencedLock;
use k8s_openapi::{apimachinery::pkg::apis::meta::v1::Time, jiff::Timestamp};

use super::{
    admission::{check_no_owner, has_no_guard, reason_not_to_start},
    error::DrillError,
    evaluation::{self, Workers},
    lease::{Lease, LeaseGrants},
    real::{RealDrill, SingleStall},
    report::LockReport,
};
use crate::stall::{self, Plan, Progress, StallReport};

/// The way in which real workers are stalled.
#[derive(Clone, Debug)]
pub enum RealWorkers {
    Once(SingleStall),
    AtEachMessage(Plan),
}

impl RealWorkers {
    const fn checks_data(&self) -> bool {
        match self {
            Self::Once(stall) => stall.data_test.is_some(),
            Self::AtEachMessage(_) => true,
        }
    }
}

/// Drills a lock. Before real workers start, `warn` gets the name of each boundary that has no guard.
pub async fn run(
    handle: &LockHandle,
    real: Option<&RealWorkers>,
    warn: &dyn Fn(&str),
    progress: &dyn Fn(Progress<'_>),
) -> Result<LockReport, DrillError> {
    let at = Time(Timestamp::now());
    let lock = handle.get().await?;
    if real.is_some() {
        check_no_owner(handle, &lock)?;
    }

    let mut examined = examine_drained(handle, &lock).await?;
    let canary = evaluation::report(&lock, &examined, None, at.clone());
    let refusal = real.and_then(|real| reason_not_to_start(&examined, &canary, real.checks_data()));
    if real.is_some() && refusal.is_none() {
        let unguarded = canary
            .boundaries
            .iter()
            .filter(|boundary| has_no_guard(boundary));
        unguarded.for_each(|boundary| warn(&boundary.name));
    }

    let mut report = match (real, refusal) {
        (None, _) => LockReport::without_data(canary),
        (Some(_), Some(reason)) => {
            let workers = Workers {
                failure: Some(format!("the workers were not started, because {reason}")),
                ..Workers::default()
            };
            LockReport::without_data(evaluation::report(&lock, &examined, Some(workers), at))
        }
        (Some(RealWorkers::Once(stall)), None) => {
            let real = RealDrill {
                handle,
                lock: &lock,
                stall,
            };
            let (workers, data) = Box::pin(real.run(&mut examined)).await?;
            let report = evaluation::report(&lock, &examined, Some(workers), at);
            match data {
                Some(data) => LockReport::with_data(report, data),
                None => LockReport::without_data(report),
            }
        }
        (Some(RealWorkers::AtEachMessage(plan)), None) => {
            let stalls = stall_at_each_message(handle, &lock, plan, progress).await;
            LockReport::with_stalls(canary, stalls?)
        }
    };

    report.drill.last_claims = handle.last_claims().await.unwrap_or_default();
    Ok(report)
}

async fn stall_at_each_message(
    handle: &LockHandle,
    lock: &FencedLock,
    plan: &Plan,
    progress: &dyn Fn(Progress<'_>),
) -> io::Result<StallReport> {
    let Some(lease) = Lease::of(handle, lock, plan.setup.lease_duration) else {
        return stall::run(plan, None, progress).await;
    };

    let mut grants = LeaseGrants::new(lease);
    let report = stall::run(plan, Some(&mut grants), progress).await;
    grants.release().await;
    report
}
