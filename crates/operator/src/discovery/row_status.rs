//! Decides what a row's status says. Pure.
//!
//! The evidence names settings, and never their values. It also leaves out a Lease's holder, which changes.

use fencedlock_audit::inventory::Declarations;
use fencedlock_catalog::systems::catalog;
use fencedlock_core::{
    api::{
        DeletedLock, FencedLock, FencedLockStatus, Problem, Reason, Verdict,
        conditions::{ConditionDraft, lock as on_lock, merge},
    },
    util::text::{printable, shorten, truncate_to_seconds},
};
use fencedlock_rules::problems::{LOCK_BOUNDS, bounded};
use k8s_openapi::{apimachinery::pkg::apis::meta::v1::Time, jiff::Timestamp};
use kube::ResourceExt;

use super::{
    scan::Scan,
    source::{Found, Source},
};

/// The longest kind and name of a workload that a status shows.
const MAX_WORKLOAD_CHARS: usize = 320;

/// What an undeclared Lease shows of its use.
#[derive(Debug, Default)]
pub(super) struct LeaseUse {
    /// The workload that holds it, as `KIND/NAME`.
    pub(super) workload: Option<String>,
    /// Whether a worker still renews it.
    pub(super) is_renewed: bool,
}

/// The next status of a row. `lease` is empty for the row of a workload.
pub(super) fn next_status(
    row: &FencedLock,
    found: &Found,
    lease: &LeaseUse,
    scan: Option<&Scan>,
    now: Timestamp,
) -> FencedLockStatus {
    let source = Source::of_row(row);
    let before = row.status.clone().unwrap_or_default();
    let workload = match source.lease() {
        // A released Lease no longer shows its workload.
        Some(_) => lease
            .workload
            .as_deref()
            .map(|name| shorten(&printable(name), MAX_WORKLOAD_CHARS))
            .or_else(|| before.workload.clone())
            .or_else(|| annotated_workload(row)),
        None => Some(source.object.clone()),
    };

    let is_gone = |workload| scan.is_some_and(|scan| scan.lacks(&workload));
    let is_abandoned = !lease.is_renewed
        && Declarations::workload_keys(&source.namespace, workload.as_deref()).any(is_gone);
    let unclassified = unclassified(row, &source, found, workload.as_deref(), is_abandoned);
    let deletion = found.deleted.as_ref().filter(|deleted| {
        deleted.is_recent_and_critical(now) && is_running(&source, deleted, lease, scan)
    });

    let reason = reason(&source);
    let conditions = vec![
        ConditionDraft::new(
            on_lock::READY,
            true,
            Reason::Evaluated,
            "this generation was evaluated",
        ),
        ConditionDraft::new(on_lock::COMPLIANT, false, reason, "the lock has no class"),
    ];
    let problems = deletion
        .map(critical_lock_deleted)
        .into_iter()
        .chain([unclassified]);

    FencedLockStatus {
        observed_generation: row.metadata.generation,
        verdict: Some(Verdict::Unclassified),
        verdict_since: before
            .verdict_since
            .or_else(|| Some(Time(truncate_to_seconds(now)))),
        reason: Some(reason.into()),
        conditions: merge(&before.conditions, conditions, row.metadata.generation, now),
        problems: bounded(problems.collect(), LOCK_BOUNDS),
        workload,
        deleted_lock: found.deleted.clone(),
        ..FencedLockStatus::default()
    }
}

/// The first workload of the deleted declaration that a Lease's row stands for.
fn annotated_workload(row: &FencedLock) -> Option<String> {
    let first = row
        .annotations()
        .get(Declarations::ANNOTATION)?
        .split(',')
        .next()?;
    Some(shorten(&printable(first), MAX_WORKLOAD_CHARS))
}

fn reason(source: &Source) -> Reason {
    if source.lease().is_some() {
        Reason::UnclassifiedLease
    } else {
        Reason::UnclassifiedWorkload
    }
}

/// Whether the workload of a deleted declaration still runs. An uninstalled application leaves its Lease behind.
fn is_running(
    source: &Source,
    deleted: &DeletedLock,
    lease: &LeaseUse,
    scan: Option<&Scan>,
) -> bool {
    let runs = |workload| {
        scan.and_then(|scan| scan.find(&workload))
            .is_some_and(|found| !found.is_stopped)
    };

    match source.workload() {
        Some(workload) => runs(workload),
        None => {
            lease.is_renewed
                || Declarations::workload_keys(&source.namespace, deleted.workloads.as_deref())
                    .any(runs)
        }
    }
}

fn unclassified(
    row: &FencedLock,
    source: &Source,
    found: &Found,
    workload: Option<&str>,
    is_abandoned: bool,
) -> Problem {
    let evidence = match (source.lease(), &found.deleted) {
        (Some(lease), _) => {
            let user = workload.or_else(|| catalog().application_for_lease(lease));
            let user = user.map_or_default(|user| format!(" of {user}"));
            if is_abandoned {
                format!(
                    "Lease {lease}{user} has outlived that workload: delete the Lease, unless it is still a lock"
                )
            } else {
                format!("Lease {lease}{user} is a lock")
            }
        }
        (None, Some(deleted)) if found.evidence.is_empty() => {
            format!(
                "{} used the deleted FencedLock {}",
                source.object, deleted.name
            )
        }
        (None, _) => {
            let evidence = Vec::from_iter(found.evidence.iter().map(String::as_str)).join("; ");
            format!(
                "{} has a lock: {}",
                source.object,
                shorten(&printable(&evidence), 240)
            )
        }
    };

    let message = format!(
        "{evidence}. Choose its class: kubectl patch fencedlock {} -n {} --type=merge -p \
         '{{\"spec\": {{\"class\": \"CorrectnessCritical or EfficiencyOnly\", \"purpose\": \"what two owners would do\"}}}}'",
        row.name_any(),
        source.namespace
    );
    Problem::new(reason(source), message)
}

fn critical_lock_deleted(deleted: &DeletedLock) -> Problem {
    let message = format!(
        "the critical FencedLock {} was deleted at {}, and its workload still runs: apply its declaration again, because \
         its workers and boundaries refer to it by name",
        deleted.name, deleted.at.0
    );
    Problem::new(Reason::CriticalLockDeleted, message)
}
