//! The rules that the guards of PostgreSQL and MySQL have in common. Each backend applies them in its own order.

use std::time::Duration;

use fencedlock_core::api::{Contract, LimitName, ShortDuration, WritesPerEpoch};
use fencedlock_rules::findings::finding::Finding;

use super::{
    backend::ExamineRequest,
    blocked::DEFAULT_PATIENCE,
    proof::{ClaimForm, GuardScope, Profile, default_limit, examination::KeepPartial},
};
use crate::{Activation, Examination, POLL_PERIOD};

/// The properties that the proof of a managed guard tests.
pub const PROFILE: Profile = Profile {
    contract: Contract::AfterActivation,
    writes: WritesPerEpoch::Many,
    claim: ClaimForm::Text,
    names_holder: true,
    judges: GuardScope::Everything,
    stays_on_connection: true,
};

/// The time after which a poll gives up on a connection, so that the next poll does not inherit one that hangs.
pub const POLL_TIMEOUT: Duration = Duration::from_secs(8);
/// How long an activation waits for its turn. After a longer wait, the operator's timeout could cancel every attempt
/// before it has installed the guard or terminated a stalled owner.
pub const MAX_ACTIVATION_WAIT: Duration = Duration::from_secs(4);

/// The result of an activation whose turn has not come in time.
pub fn blocked_by_queue() -> Activation {
    Activation::Blocked("the takeovers of other boundaries on this server".to_owned())
}

/// How long a former owner's open transaction is waited for, given the boundary's `patience`.
pub fn patience(declared: Option<ShortDuration>) -> Duration {
    declared.map_or(DEFAULT_PATIENCE, ShortDuration::get)
}

/// How long the fence of an unused key is kept, given the boundary's `keyRetention`.
pub fn key_retention(declared: Option<ShortDuration>) -> Duration {
    declared.map_or(Duration::from_hours(24), ShortDuration::get)
}

/// The note for a service that can pause an idle database.
pub fn never_pauses(service: &str) -> String {
    format!(
        "the operator connects every {} s, so {service} cannot pause this database while the WriteBoundary exists",
        POLL_PERIOD.as_secs()
    )
}

/// What to report of an interrupted proof attempt. A fence that differs from the lock's owner is always reported,
/// because it must be raised even if another check failed. So is one that workers move, if a command asks for it.
pub fn keep_partial(
    request: &ExamineRequest,
    examination: &Examination,
    has_guard: bool,
) -> KeepPartial {
    match (&examination.fence, &request.owner) {
        (Some(fence), Some(owner))
            if (fence.epoch, &fence.holder) != (owner.epoch, &owner.holder) =>
        {
            KeepPartial::Always
        }
        (Some(_), _) if request.is_drill && request.moved_by.floor().is_some() => {
            KeepPartial::Always
        }
        _ => KeepPartial::OnlyFindings { has_guard },
    }
}

/// The finding if a guard that was installed before is gone from `store`.
pub fn missing_guard(
    request: &ExamineRequest,
    exists: bool,
    boundary: &str,
    store: &str,
) -> Option<String> {
    (request.is_known && !exists)
        .then(|| format!("the fence of {boundary} is missing from this {store}"))
}

/// The limit of a shared table that no writer has written with a claim. `account` is the store's word for a login,
/// and `field` lists the writers.
pub fn no_claim_seen(account: &str, field: &str) -> Finding {
    let detail = format!(
        "no {account} in {field} has written with a valid claim yet, so the workers may be writing without one as a \
         {account} in sharedWith: run a worker once"
    );
    Finding::limit(LimitName::NoClaimSeen, detail)
}

/// The limit of a guard with a fence per key. Add it last: an interrupted proof attempt that would drop a limit
/// voids the proof.
pub fn ticket_order_not_checked() -> Finding {
    default_limit(LimitName::TicketOrderNotChecked)
}
