//! The limits of a proof.

use fencedlock_core::api::LimitName;
use fencedlock_rules::findings::finding::Finding;

use super::probe::{Probe, ProbeRequirement, Profile, requirement};

/// The default explanation of a limit.
pub const fn limit_detail(limit: LimitName) -> &'static str {
    match limit {
        LimitName::CannotEnforce => "the operator can neither guard nor test the receiver",
        LimitName::FailoverMayForget => "a failover may roll back the fence",
        LimitName::EpochNotBounded => "a writer may choose a huge epoch, which locks the owner out",
        LimitName::EpochNotBoundToHolder => "the guard compares the epoch but not the holder",
        LimitName::NobodyNotRefused => "the last owner is admitted while the lock has no owner",
        LimitName::CreateNotFenced => "creating the object is not fenced",
        LimitName::ScaleNotFenced => "/scale is not fenced",
        LimitName::WholeObjectWritersRefused => {
            "an owner that writes objects built from scratch is refused"
        }
        LimitName::WritesNotCovered => "the worker may write something that no boundary guards",
        LimitName::WriterNotSeen => "no writer role has been seen, and an exempt role is connected",
        LimitName::InFlightNotFenced => {
            "with inFlight: Ignore, a former owner's write may be stored up to 34 s after a takeover"
        }
        LimitName::FailsOpen => {
            "with refuse: FormerOwners, a former owner can write at every failover until the operator has recorded it, and without limit while no operator runs"
        }
        LimitName::OtherIdentitiesNotFenced => {
            "the controller may act as other users, which are not fenced"
        }
        LimitName::ExternalEffectsNotFenced => "the controller also acts outside the API server",
        LimitName::UnclaimedWritesPass => "a writer role can write without a claim",
        LimitName::NoClaimSeen => "no writer role has written with a valid claim yet",
        LimitName::TicketOrderNotChecked => {
            "only the last worker to take the fence can write. If a worker reads its ticket too late, it \
             can displace the lock's owner"
        }
        LimitName::DefaultUserExempt => "a worker that logs in as the default user is not fenced",
    }
}

/// A limit with its default explanation.
pub fn default_limit(name: LimitName) -> Finding {
    Finding::limit(name, limit_detail(name))
}

/// The limits that every proof of such a guard has, whatever its probes show.
pub fn profile_limits(profile: &Profile) -> Vec<Finding> {
    let limit = |probe: Probe| match requirement(probe, profile) {
        ProbeRequirement::Limit(name) => Some(default_limit(name)),
        _ => None,
    };
    Probe::ALL.into_iter().filter_map(limit).collect()
}
