//! Plans recovery after a restore: finds the side that is behind, and computes the new epoch floor
//! (docs/development/design.md, Recovery). Pure.
//!
//! Start with [`plan`]. This module must never lower an epoch, floor or fence.

use std::fmt;

use thiserror::Error;

use super::{
    mint::{self, EpochSources, MintError, Reservation, TrustedFence},
    number::{Epoch, EpochFloor},
    recorded::OwnerRecord,
};

/// The number of epochs to skip, to cover those that were issued after the backup and are recorded nowhere.
/// Enough for one ownership change per second for eleven days.
pub const MARGIN: u64 = 1_000_000;
/// The highest `spec.epochFloor` that the API accepts.
pub const MAX_FLOOR: EpochFloor = 1 << 52;

/// A boundary and its fence, as the operator saw it last.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BoundaryFence {
    /// The boundary.
    pub name: String,
    /// The fence's epoch and holder, if there is a fence.
    pub fence: Option<(Epoch, String)>,
    /// Whether the boundary is expected to have a fence, so that a missing one is evidence of a restore.
    pub has_fence: bool,
}

/// The inputs of a recovery plan: every record of a lock's epochs.
#[derive(Clone, Copy, Debug)]
pub struct RecoveryFacts<'a> {
    /// The FencedLock's uid.
    pub lock_uid: &'a str,
    /// `status.epoch`.
    pub epoch: Option<Epoch>,
    /// `spec.epochFloor`.
    pub floor: EpochFloor,
    /// The reservation.
    pub reservation: Option<&'a Reservation>,
    /// The grant, or the revocation that took its place.
    pub recorded: Option<OwnerRecord<'a>>,
    /// The boundaries.
    pub boundaries: &'a [BoundaryFence],
    /// An epoch that the user knows from another source, such as a log, a row or another cluster.
    pub above: u64,
    /// The number of epochs to skip above the highest known one.
    pub margin: u64,
}

/// Evidence that one record of the lock's epochs is behind another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RestoreEvidence {
    /// A boundary's fence is above the lock's status: Kubernetes was restored.
    KubernetesBehind(String),
    /// The status does not match the reservation: it was rolled back, or the FencedLock was recreated.
    StatusBehind,
    /// The reservation is below the status, or gone: its ConfigMap was restored or deleted.
    ReservationBehind,
    /// A boundary is below the lock's epoch: the receiver was restored.
    BoundaryBehind(String),
}

impl fmt::Display for RestoreEvidence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::KubernetesBehind(name) => {
                write!(
                    f,
                    "the fence of {name:?} is above status.epoch: the cluster was restored, or the \
                           FencedLock was recreated"
                )
            }
            Self::StatusBehind => f.write_str(
                "status.epoch is outside its reserved block: the status was restored, or the \
                             FencedLock was recreated",
            ),
            Self::ReservationBehind => f.write_str(
                "the reservation is missing or below status.epoch: ConfigMap fencedlock-epochs \
                             was restored or deleted",
            ),
            Self::BoundaryBehind(name) => {
                write!(
                    f,
                    "the fence of {name:?} is below status.epoch: that receiver was restored, or not \
                           yet activated"
                )
            }
        }
    }
}

/// A recovery plan for one lock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecoveryPlan {
    /// The evidence of a restore. Empty if nothing was restored, if everything was restored together, or if
    /// the operator has not read a boundary since. The floor does not depend on it: the fences are read again
    /// when an epoch is minted.
    pub signs: Vec<RestoreEvidence>,
    /// The highest epoch in any source.
    pub known: u64,
    /// The next `spec.epochFloor`.
    pub floor: EpochFloor,
}

/// An error in planning a recovery.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum RecoverError {
    /// Minting would fail too, for example because a fence is implausibly far ahead.
    #[error(transparent)]
    NotMinted(#[from] MintError),
    /// The new floor would exceed `MAX_FLOOR`.
    #[error(
        "{known} plus the margin of {margin} is above 2^52, the highest value of spec.epochFloor: use a \
         smaller --margin, or move the work to a lock with another name"
    )]
    Exhausted {
        /// The highest epoch known.
        known: u64,
        /// The requested margin.
        margin: u64,
    },
}

/// Plans a lock's recovery after a restore. The floor is never lowered.
///
/// # Errors
/// When the new floor would exceed `MAX_FLOOR`, or when [`mint::next`], which determines the highest known
/// epoch, fails.
pub fn plan(facts: &RecoveryFacts<'_>) -> Result<RecoveryPlan, RecoverError> {
    let signs = restore_evidence(facts);

    let reserved = facts.reservation.map_or(0, |reservation| reservation.last);
    let fences: Vec<_> = facts.boundaries.iter().filter_map(trusted_fence).collect();

    let next = mint::next(&EpochSources {
        lock_uid: facts.lock_uid,
        status: facts.epoch,
        floor: facts.floor.max(facts.above).max(reserved),
        reservation: facts.reservation,
        remembered: None,
        fences: &fences,
    })?;
    let known = next.epoch.get() - 1;

    let floor = floor_above(known, facts.margin)?;

    Ok(RecoveryPlan {
        signs,
        known,
        floor,
    })
}

/// Compares the lock's status with its fences and its reservation, and lists each record that is behind.
fn restore_evidence(facts: &RecoveryFacts<'_>) -> Vec<RestoreEvidence> {
    let status = facts.epoch.map_or(0, Epoch::get);
    let mut signs = Vec::new();

    // During activation, no particular fence is expected. Without an owner, the fences should be at the last
    // epoch.
    let expected = match facts.recorded {
        Some(recorded) => recorded.is_active().then(|| recorded.epoch().get()),
        None => Some(status),
    };
    for boundary in facts
        .boundaries
        .iter()
        .filter(|boundary| boundary.has_fence)
    {
        let fence = boundary.fence.as_ref().map_or(0, |(fence, _)| fence.get());
        if fence > status {
            signs.push(RestoreEvidence::KubernetesBehind(boundary.name.clone()));
        } else if expected.is_some_and(|expected| fence < expected) {
            signs.push(RestoreEvidence::BoundaryBehind(boundary.name.clone()));
        }
    }

    match facts.reservation {
        Some(reservation) if reservation.last < status => {
            signs.push(RestoreEvidence::ReservationBehind);
        }
        // A status inside the lock's own block gives a floor of 0.
        Some(reservation) if reservation.floor_for(facts.lock_uid, facts.epoch) > 0 => {
            signs.push(RestoreEvidence::StatusBehind);
        }
        None if status > 0 => signs.push(RestoreEvidence::ReservationBehind),
        _ => {}
    }

    signs
}

/// The boundary's fence as an input of minting. `None` if it has no fence.
fn trusted_fence(boundary: &BoundaryFence) -> Option<TrustedFence> {
    let (fence, holder) = boundary.fence.as_ref()?;
    Some(TrustedFence {
        boundary: boundary.name.clone(),
        epoch: fence.get(),
        holder: holder.clone(),
    })
}

/// The epoch of the boundary's fence, or 0 if it has none.
fn fence_epoch(boundary: &BoundaryFence) -> u64 {
    boundary.fence.as_ref().map_or(0, |(fence, _)| fence.get())
}

/// The floor that lies `margin` above the highest known epoch, unless it would exceed [`MAX_FLOOR`].
fn floor_above(known: u64, margin: u64) -> Result<EpochFloor, RecoverError> {
    known
        .checked_add(margin)
        .filter(|floor| *floor <= MAX_FLOOR)
        .ok_or(RecoverError::Exhausted { known, margin })
}

/// Plans the recovery of a lock outside Kubernetes. Its tokens come from its lock service, and its status
/// only mirrors the boundaries.
///
/// # Errors
/// When the new floor would exceed `MAX_FLOOR`.
pub fn plan_external(facts: &RecoveryFacts<'_>) -> Result<RecoveryPlan, RecoverError> {
    let status = facts.epoch.map_or(0, Epoch::get);
    let newest = facts
        .boundaries
        .iter()
        .map(fence_epoch)
        .fold(status, u64::max);

    let behind = facts
        .boundaries
        .iter()
        .filter(|boundary| boundary.has_fence && fence_epoch(boundary) < newest);
    let signs = behind
        .map(|boundary| RestoreEvidence::BoundaryBehind(boundary.name.clone()))
        .collect();

    let known = newest.max(facts.floor).max(facts.above);
    let floor = floor_above(known, facts.margin)?;

    Ok(RecoveryPlan {
        signs,
        known,
        floor,
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::json;

    use super::*;
    use crate::epoch::recorded::Grant;

    fn n(epoch: u64) -> Epoch {
        Epoch::new(epoch).unwrap()
    }

    fn grant(epoch: u64) -> Grant {
        let term = json!({"leaseUid": "u"});
        serde_json::from_value(json!({"epoch": epoch, "holder": "a", "state": "Active", "since": "2027-01-15T08:00:00Z", "term": term}))
            .unwrap()
    }

    fn at(fence: u64) -> Vec<BoundaryFence> {
        vec![BoundaryFence {
            name: "db".into(),
            fence: Some((n(fence), "a".into())),
            has_fence: true,
        }]
    }

    /// Covers each source that can be behind: status, reservation and boundary.
    #[test]
    fn plan_reports_stale_sources_and_sets_the_floor_above_all() {
        let own = Reservation {
            last: 1_000,
            uid: "me".into(),
        };
        let other = Reservation {
            last: 1_000,
            uid: "before".into(),
        };
        let granted = grant(57);
        let base = RecoveryFacts {
            lock_uid: "me",
            epoch: Some(n(57)),
            floor: 0,
            reservation: Some(&own),
            recorded: Some(OwnerRecord::Granted(&granted)),
            boundaries: &at(57),
            above: 0,
            margin: MARGIN,
        };
        let plan_for = |facts: &RecoveryFacts<'_>| plan(facts).unwrap();
        let consistent = plan_for(&base);
        assert_eq!(
            (
                consistent.signs.as_slice(),
                consistent.known,
                consistent.floor
            ),
            (&[][..], 1_000, 1_001_000)
        );
        assert_eq!(
            plan_for(&RecoveryFacts {
                boundaries: &at(2_057),
                ..base
            })
            .signs,
            [RestoreEvidence::KubernetesBehind("db".into())]
        );
        assert_eq!(
            plan_for(&RecoveryFacts {
                boundaries: &at(2_057),
                ..base
            })
            .known,
            2_057
        );
        assert_eq!(
            plan_for(&RecoveryFacts {
                boundaries: &at(40),
                ..base
            })
            .signs,
            [RestoreEvidence::BoundaryBehind("db".into())]
        );
        let empty = [BoundaryFence {
            name: "db".into(),
            fence: None,
            has_fence: true,
        }];
        assert_eq!(
            plan_for(&RecoveryFacts {
                boundaries: &empty,
                ..base
            })
            .signs,
            [RestoreEvidence::BoundaryBehind("db".into())]
        );
        let mail = [BoundaryFence {
            name: "mail".into(),
            fence: None,
            has_fence: false,
        }];
        assert_eq!(
            plan_for(&RecoveryFacts {
                boundaries: &mail,
                ..base
            })
            .signs,
            []
        );
        assert_eq!(
            plan_for(&RecoveryFacts {
                reservation: None,
                ..base
            })
            .signs,
            [RestoreEvidence::ReservationBehind]
        );
        assert_eq!(
            plan_for(&RecoveryFacts {
                reservation: Some(&Reservation {
                    last: 40,
                    uid: "me".into()
                }),
                ..base
            })
            .signs,
            [RestoreEvidence::ReservationBehind]
        );
        assert_eq!(
            plan_for(&RecoveryFacts {
                reservation: Some(&other),
                ..base
            })
            .signs,
            [RestoreEvidence::StatusBehind]
        );
        let recreated = RecoveryFacts {
            epoch: None,
            recorded: None,
            reservation: Some(&other),
            ..base
        };
        assert_eq!(
            plan_for(&recreated).signs,
            [
                RestoreEvidence::KubernetesBehind("db".into()),
                RestoreEvidence::StatusBehind
            ]
        );
        // With the writers stopped, the lock has no owner. A restored database must still be detected.
        let stopped = RecoveryFacts {
            recorded: None,
            ..base
        };
        assert_eq!(plan_for(&stopped).signs, []);
        assert_eq!(
            plan_for(&RecoveryFacts {
                boundaries: &at(40),
                ..stopped
            })
            .signs,
            [RestoreEvidence::BoundaryBehind("db".into())]
        );
        assert_eq!(
            plan_for(&RecoveryFacts {
                boundaries: &empty,
                ..stopped
            })
            .signs,
            [RestoreEvidence::BoundaryBehind("db".into())]
        );
        assert_eq!(
            plan_for(&RecoveryFacts {
                above: 9_000_000,
                ..base
            })
            .floor,
            10_000_000
        );
        assert!(matches!(
            plan(&RecoveryFacts {
                above: MAX_FLOOR,
                ..base
            }),
            Err(RecoverError::Exhausted { .. })
        ));
        // A fence can hold an arbitrary value, so an implausible one raises the floor only if the user
        // confirms it.
        let implausible = RecoveryFacts {
            boundaries: &at(1 << 51),
            ..base
        };
        assert!(matches!(
            plan(&implausible),
            Err(RecoverError::NotMinted(MintError::FenceImplausible { .. }))
        ));
        assert_eq!(
            plan_for(&RecoveryFacts {
                above: 1 << 51,
                ..implausible
            })
            .known,
            1 << 51
        );
    }

    /// A lock service's tokens may start far above the operator's epochs, so no fence is treated as
    /// implausible.
    #[test]
    fn outside_kubernetes_the_floor_lies_above_every_fence() {
        let far = 1 << 44;
        let facts = RecoveryFacts {
            lock_uid: "me",
            epoch: Some(n(57)),
            floor: 0,
            reservation: None,
            recorded: None,
            boundaries: &at(far),
            above: 0,
            margin: MARGIN,
        };
        assert_eq!(
            plan_external(&facts),
            Ok(RecoveryPlan {
                signs: Vec::new(),
                known: far,
                floor: far + MARGIN
            })
        );
        let restored = plan_external(&RecoveryFacts {
            epoch: Some(n(far + 5)),
            ..facts
        })
        .unwrap();
        assert_eq!(
            (restored.signs, restored.known),
            (vec![RestoreEvidence::BoundaryBehind("db".into())], far + 5)
        );
        assert!(
            plan_external(&RecoveryFacts {
                above: MAX_FLOOR,
                ..facts
            })
            .is_err()
        );
    }

    proptest! {
        #[test]
        fn floor_is_at_least_every_source_plus_the_margin(
            status in 0u64..5_000, floor in 0u64..5_000, last in 1u64..5_000, fence in 1u64..5_000, above in 0u64..5_000, margin in 0u64..5_000,
        ) {
            let reservation = Reservation { last, uid: "me".into() };
            let facts = RecoveryFacts { lock_uid: "me", epoch: Epoch::new(status).ok(), floor, reservation: Some(&reservation), recorded: None,
                boundaries: &at(fence), above, margin };
            let plan = plan(&facts).unwrap();
            prop_assert!(plan.floor >= status.max(floor).max(last).max(fence).max(above) + margin);
        }
    }
}
