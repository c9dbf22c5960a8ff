//! The conditions that describe the present without changing the verdict: `Reachable`, `CanTerminateOwner`
//! and `LeaseRenewed`.

use fencedlock_core::{
    api::{
        Lapse, Reason, WriteBoundary,
        conditions::{
            ConditionDraft, Truth, boundary as on_boundary, find, lock as on_lock,
            truncate_to_seconds,
        },
    },
    epoch::term::LeaseView,
    util::text::{and_more, shorten},
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

use crate::findings::evidence::Evidence;

/// What this process knows about a boundary's store. `None` means that it has no result yet.
#[derive(Clone, Debug, Default)]
pub struct StoreHealth {
    /// Whether the store answers, or the error with which it stopped.
    pub answers: Option<Result<(), String>>,
    /// Whether the operator can terminate a stalled owner, or why it cannot.
    pub can_terminate: Option<Result<(), String>>,
}

/// The conditions of a boundary. Those without a result stay as they are recorded.
pub fn of_boundary(
    boundary: &WriteBoundary,
    evidence: &Evidence,
    health: &StoreHealth,
) -> Vec<ConditionDraft> {
    let reachable = match &health.answers {
        Some(Ok(())) => Some(store_answers()),
        Some(Err(error)) => Some(ConditionDraft::new(
            on_boundary::REACHABLE,
            false,
            Reason::StoreUnreachable,
            outage_message(error),
        )),
        None => known_reachability(boundary, evidence),
    };

    let can_terminate = match &health.can_terminate {
        Some(Ok(())) => None,
        Some(Err(cause)) => Some(ConditionDraft::new(
            on_boundary::CAN_TERMINATE_OWNER,
            false,
            Reason::TerminationUnavailable,
            cause,
        )),
        None => recorded(boundary, on_boundary::CAN_TERMINATE_OWNER),
    };

    reachable.into_iter().chain(can_terminate).collect()
}

/// Describes a store that has stopped answering with this error.
pub(crate) fn outage_message(error: &str) -> String {
    format!(
        "the store does not answer the operator ({}): check the server and the network. The last \
         proof counts until spec.proof.maxAge",
        shorten(error, 240)
    )
}

/// The conditions that a lock takes over from the statuses of its boundaries.
pub fn of_lock(boundaries: &[(&str, &WriteBoundary, &Evidence)]) -> Vec<ConditionDraft> {
    let stores: Vec<_> = boundaries
        .iter()
        .filter(|(_, boundary, _)| boundary.spec.type_.kind().is_outside_cluster)
        .map(|(name, boundary, evidence)| (*name, known_reachability(boundary, evidence)))
        .collect();

    let all_answer = !stores.is_empty() && stores.iter().all(|(_, finding)| finding.is_some());
    let reachable = first_fault(stores).or_else(|| {
        let message = "the store of every write boundary answers the operator";
        all_answer
            .then(|| ConditionDraft::new(on_lock::REACHABLE, true, Reason::StoreAnswers, message))
    });

    let can_terminate = boundaries
        .iter()
        .map(|(name, boundary, _)| (*name, recorded(boundary, on_boundary::CAN_TERMINATE_OWNER)));

    reachable
        .into_iter()
        .chain(first_fault(can_terminate))
        .collect()
}

/// The first false condition, with the name of its boundary and the number of others.
fn first_fault<'a>(
    findings: impl IntoIterator<Item = (&'a str, Option<ConditionDraft>)>,
) -> Option<ConditionDraft> {
    let mut faults = findings.into_iter().filter_map(|(name, finding)| {
        Some((
            name,
            finding.filter(|finding| finding.status == Truth::False)?,
        ))
    });

    let (name, first) = faults.next()?;
    let message = format!(
        "write boundary {name:?}: {}{}",
        first.message,
        and_more(faults.count())
    );
    Some(ConditionDraft { message, ..first })
}

/// The recorded `Reachable` condition. Until there is one, a proof shows that the store answers.
fn known_reachability(boundary: &WriteBoundary, evidence: &Evidence) -> Option<ConditionDraft> {
    let was_examined = matches!(evidence, Evidence::Seen(findings) if findings.examined);
    recorded(boundary, on_boundary::REACHABLE).or_else(|| {
        (was_examined && boundary.spec.type_.kind().is_outside_cluster).then(store_answers)
    })
}

fn store_answers() -> ConditionDraft {
    ConditionDraft::new(
        on_boundary::REACHABLE,
        true,
        Reason::StoreAnswers,
        "the store answers the operator",
    )
}

fn recorded(boundary: &WriteBoundary, type_: &'static str) -> Option<ConditionDraft> {
    let condition = find(&boundary.status.as_ref()?.conditions, type_)?;
    Some(ConditionDraft::new(
        type_,
        Truth::of(&condition.status),
        Reason::named(&condition.reason)?,
        &condition.message,
    ))
}

/// The value of `status.lapse` if the Lease's owner has stopped renewing it.
pub fn lapse(lease: &LeaseView) -> Option<Lapse> {
    let holder = lease.holder.as_ref().ok()?.as_ref()?;
    let renewed_at = lease.renew_time.or(lease.acquire_time);

    Some(Lapse {
        holder: holder.as_str().to_owned(),
        renewed_at: renewed_at.map(|at| Time(truncate_to_seconds(at))),
    })
}

/// The `LeaseRenewed` condition, if the Lease has an owner. `has_lapsed` means that this process has seen no
/// renewal for longer than the Lease lasts.
pub fn lease_renewed(
    lease: &LeaseView,
    has_lapsed: bool,
    recorded: Option<&Lapse>,
) -> Option<ConditionDraft> {
    let holder = lease.holder.as_ref().ok()?.as_ref()?;

    let since = lease
        .renew_time
        .or(lease.acquire_time)
        .map_or_default(|at| format!(" since {at}"));
    let stopped = format!(
        "{:?} has not renewed its Lease{since}, so it has probably ended or stalled. It keeps its grant until \
         another candidate takes over: check that one is running",
        shorten(holder.as_str(), 80)
    );

    // A process that has only just started keeps the recorded finding.
    Some(if has_lapsed || recorded == lapse(lease).as_ref() {
        ConditionDraft::new(
            on_lock::LEASE_RENEWED,
            false,
            Reason::RenewalsStopped,
            stopped,
        )
    } else {
        ConditionDraft::new(
            on_lock::LEASE_RENEWED,
            true,
            Reason::Renewing,
            "the owner renews its Lease",
        )
    })
}
