//! Determines the epoch (fencing token) granted to an acquisition of the Lease, and whether it is still valid
//! (docs/development/design.md, Grants). Does no I/O.

use fencedlock_core::{
    api::{OwnerGrant, Verdict},
    epoch::{Epoch, recorded::GrantState, term::LeaseView},
    util::text::{printable, shorten},
};

use super::view::{OpenEnum::Known, StatusView};

/// The state of an owner's grant, according to the lock's status.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum GrantStatus {
    /// There is no epoch for this acquisition yet.
    Waiting,
    /// The epoch of this acquisition: the work may begin.
    Granted(Epoch),
    /// This later epoch supersedes the acquisition. The work must stop, as if the Lease were lost.
    Passed(Epoch),
}

/// Evaluates a lock's status for the owner of its Lease.
///
/// `held` is the Lease as the owner wrote it, and `own_epoch` is the epoch that it already uses, if any. The
/// epoch is read once per acquisition: a worker that read it again could adopt its successor's.
pub(super) fn grant_status(
    status: &StatusView,
    held: &LeaseView,
    own_epoch: Option<Epoch>,
) -> GrantStatus {
    if let Some(own_epoch) = own_epoch {
        return match status.epoch {
            Some(latest) if latest > own_epoch => GrantStatus::Passed(latest),
            _ => GrantStatus::Granted(own_epoch),
        };
    }

    match (&status.grant, &status.revoked) {
        (Some(grant), _) if grant.state == Known(GrantState::Active) && grant.is_for(held) => {
            GrantStatus::Granted(grant.epoch)
        }
        // A term that was revoked before it was used never gets an epoch.
        (None, Some(revoked)) if revoked.is_for(held) => GrantStatus::Passed(revoked.epoch),
        _ => GrantStatus::Waiting,
    }
}

/// Whether the status is the operator's answer to this acquisition, and not left over from an earlier one.
pub(super) fn reflects_acquisition(status: &StatusView, held: &LeaseView) -> bool {
    let has_grant = status
        .grant
        .as_ref()
        .is_some_and(|grant| grant.is_for(held));

    // Before an epoch is minted, only `status.owner` names the holder, in shortened form.
    let waiting = status
        .owner
        .as_ref()
        .filter(|owner| status.grant.is_none() && owner.grant != Known(OwnerGrant::Revoked));
    let is_named = match (
        waiting.and_then(|owner| owner.holder.as_ref()),
        &held.holder,
    ) {
        (Some(displayed), Ok(Some(holder))) => {
            *displayed == shorten(&printable(holder.as_str()), displayed.len())
        }
        _ => false,
    };

    has_grant || is_named || status.verdict == Some(Known(Verdict::Invalid))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn status(epoch: u64, state: &str, holder: &str, transitions: i32) -> StatusView {
        serde_json::from_value(
            json!({"epoch": epoch, "grant": {"epoch": epoch, "holder": holder, "state": state,
                "since": "2027-01-15T08:00:00Z",
            "term": {"leaseUid": "u", "leaseTransitions": transitions,
            "acquireTime": "2027-01-15T08:00:00.000000Z", "podUid": "",
                     "resourceVersion": "1"}}}),
        )
        .unwrap()
    }

    fn held(holder: &str, transitions: i32) -> LeaseView {
        let lease = json!({"metadata": {"uid": "u", "resourceVersion": "9"},
            "spec": {"holderIdentity": holder, "leaseTransitions": transitions,
            "acquireTime": "2027-01-15T08:00:00.000000Z"}});
        LeaseView::from(
            serde_json::from_value::<k8s_openapi::api::coordination::v1::Lease>(lease).unwrap(),
        )
    }

    #[test]
    fn grant_must_be_active_and_match_the_holders_term() {
        let granted = GrantStatus::Granted(Epoch::new(7).unwrap());
        assert_eq!(
            grant_status(&status(7, "Active", "a", 3), &held("a", 3), None),
            granted
        );
        for (status, held) in [
            (status(7, "Pending", "a", 3), held("a", 3)),
            (status(7, "Future", "a", 3), held("a", 3)),
            (status(7, "active", "a", 3), held("a", 3)),
            (status(7, "Active", "b", 3), held("a", 3)),
            (status(7, "Active", "a", 2), held("a", 3)),
            (StatusView::default(), held("a", 3)),
        ] {
            assert_eq!(grant_status(&status, &held, None), GrantStatus::Waiting);
        }
        let mut other = held("a", 3);
        other.acquire_time = None;
        assert_eq!(
            grant_status(&status(7, "Active", "a", 3), &other, None),
            GrantStatus::Waiting
        );
        other = held("a", 3);
        other.uid = "another".into();
        assert_eq!(
            grant_status(&status(7, "Active", "a", 3), &other, None),
            GrantStatus::Waiting
        );
    }

    #[test]
    fn a_revocation_ends_its_term_in_any_state() {
        for state in ["Pending", "Active", "Future"] {
            let mut status = status(8, state, "a", 3);
            status.revoked = status.grant.take();

            assert_eq!(
                grant_status(&status, &held("a", 3), None),
                GrantStatus::Passed(Epoch::new(8).unwrap()),
                "{state}"
            );
        }
    }

    /// A grant that is delivered late, after its successor's, is known to be stale before it is used.
    #[test]
    fn later_epoch_ends_the_grant_and_is_never_adopted() {
        let own_epoch = Epoch::new(7).ok();
        assert_eq!(
            grant_status(&status(7, "Active", "a", 3), &held("a", 3), own_epoch),
            GrantStatus::Granted(Epoch::new(7).unwrap())
        );
        assert_eq!(
            grant_status(&status(8, "Active", "a", 3), &held("a", 3), own_epoch),
            GrantStatus::Passed(Epoch::new(8).unwrap())
        );
        assert_eq!(
            grant_status(&StatusView::default(), &held("a", 3), own_epoch),
            GrantStatus::Granted(Epoch::new(7).unwrap()),
            "an empty status does not end the grant"
        );
    }
}
