//! Minting: the next epoch lies above everything that was ever issued for the lock (docs/development/design.md, Epochs).
//!
//! Start with [`next`]. An epoch is never derived from a count, a list length, a generation,
//! `leaseTransitions` or a clock.

use std::fmt;

use thiserror::Error;

use super::number::{Epoch, EpochFloor};

/// How many epochs one write of the reservation covers.
pub const BLOCK: u64 = 1_000;
/// A fence that exceeds all other sources by more than this is assumed to have been written manually.
pub const PLAUSIBLE_FENCE_LEAD: u64 = 1 << 32;
/// The largest step that the CRD accepts in `status.epoch`, except to `epochFloor + 1`.
pub const LARGEST_JUMP: u64 = 1 << 40;

/// The name of the ConfigMap that holds a namespace's reservations. [`super::reserve`] names the overflow
/// ConfigMaps.
pub const RESERVATIONS: &str = "fencedlock-epochs";

/// A block of epochs reserved for one lock, stored in a ConfigMap as
/// `<last epoch of the block> <uid of the lock>`. Unlike the status, it survives deletion of the FencedLock.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Reservation {
    /// The last epoch of the reserved block.
    pub last: u64,
    /// The uid of the FencedLock that reserved it.
    pub uid: String,
}

/// An error in reading or raising a reservation. It blocks minting, since guessing could repeat an epoch.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Error)]
pub enum ReservationError {
    /// The entry cannot be parsed. Holds its location and up to 80 characters of its value.
    #[error("{0}")]
    Malformed(String),
    /// Permission was denied for this verb, resource and namespace.
    #[error("the operator may not {0}")]
    Forbidden(String),
    /// The API server refuses to read or write it, because it is full or immutable for instance.
    #[error("{0}")]
    Refused(String),
    /// The read or write failed temporarily.
    #[error("{0}")]
    Unavailable(String),
}

impl Reservation {
    /// Parses the ConfigMap's value.
    ///
    /// # Errors
    /// When it is anything but a number in the epochs' range, one space and a uid.
    pub fn parse(text: &str) -> Result<Self, ReservationError> {
        let error = || {
            ReservationError::Malformed(format!(
                "{:?} is not `<last epoch> <uid>`",
                text.chars().take(80).collect::<String>()
            ))
        };

        let (last, uid) = text.split_once(' ').ok_or_else(error)?;
        let canonical =
            !last.starts_with(['0', '+']) && !uid.is_empty() && !uid.contains(char::is_whitespace);

        match last.parse::<u64>() {
            Ok(last) if canonical && last <= Epoch::MAX_VALUE => Ok(Self {
                last,
                uid: uid.to_owned(),
            }),
            _ => Err(error()),
        }
    }

    /// The highest epoch that may have been issued under this reservation. Returns 0 if the lock's status
    /// lies inside its own block, because the status is then more precise.
    pub(super) fn floor_for(&self, uid: &str, status: Option<Epoch>) -> EpochFloor {
        let epoch = status.map_or(0, Epoch::get);
        let inside = self.last.saturating_sub(BLOCK) < epoch && epoch <= self.last;
        if self.uid == uid && inside {
            0
        } else {
            self.last
        }
    }
}

impl fmt::Display for Reservation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.last, self.uid)
    }
}

/// A fence behind a guard that the operator installed or proved. Other fences are ignored, since any writer
/// could have set them.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct TrustedFence {
    /// The name of the boundary.
    pub boundary: String,
    /// The epoch that the boundary accepts now.
    pub epoch: u64,
    /// The accepted holder. If empty, no holder is accepted.
    pub holder: String,
}

impl TrustedFence {
    /// Whether a grant with this epoch and holder can never be activated behind this fence.
    pub fn shuts_out(&self, epoch: Epoch, holder: &str) -> bool {
        self.epoch > epoch.get() || (self.epoch == epoch.get() && self.holder != holder)
    }
}

/// Every record of a lock's epochs that the next epoch must exceed.
#[derive(Clone, Copy, Debug)]
pub struct EpochSources<'a> {
    /// The FencedLock's uid.
    pub lock_uid: &'a str,
    /// `status.epoch`: the highest ever minted.
    pub status: Option<Epoch>,
    /// `spec.epochFloor`, set by a user.
    pub floor: EpochFloor,
    /// The reservation, `None` when there is none yet.
    pub reservation: Option<&'a Reservation>,
    /// The highest epoch of the lock that this operator process has in memory.
    pub remembered: Option<Epoch>,
    /// The fences behind trusted guards.
    pub fences: &'a [TrustedFence],
}

/// A new epoch, and the reservation to write before issuing it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Minted {
    /// The epoch.
    pub epoch: Epoch,
    /// The reservation that must be recorded before the epoch is, when the present one does not cover it.
    pub reserve: Option<Reservation>,
}

/// An error in minting an epoch.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Error)]
pub enum MintError {
    /// Every epoch up to 2^53 − 1 was issued. There is no wrap.
    #[error(
        "every epoch up to {} has been issued: move the work to a lock with another name",
        Epoch::MAX_VALUE
    )]
    Exhausted,
    /// A fence is further above everything else than ownership changes can explain.
    #[error(
        "the fence of write boundary {boundary:?} is {fence}, more than 2^32 above the highest known epoch \
         ({known}): if it is correct, set spec.epochFloor to {fence}"
    )]
    FenceImplausible {
        /// The boundary.
        boundary: String,
        /// Its fence.
        fence: u64,
        /// The highest epoch in the other sources.
        known: u64,
    },
    /// The step is larger than the CRD accepts unless `spec.epochFloor` confirms it.
    #[error("the next epoch would be {next}, more than 2^40 above status.epoch: set spec.epochFloor to \
             {floor}", floor = next - 1)]
    JumpTooLarge {
        /// The epoch that would be next.
        next: u64,
    },
}

/// Chooses the next epoch: one above the highest of all sources.
///
/// # Errors
/// When the epochs are exhausted, or when a source is implausibly far ahead.
pub fn next(sources: &EpochSources<'_>) -> Result<Minted, MintError> {
    let status = sources.status.map_or(0, Epoch::get);
    let reserved = sources
        .reservation
        .map_or(0, |r| r.floor_for(sources.lock_uid, sources.status));
    let known = [
        status,
        sources.floor,
        reserved,
        sources.remembered.map_or(0, Epoch::get),
    ]
    .into_iter()
    .max()
    .unwrap_or(0);

    let mut highest = known;
    for fence in sources.fences {
        if fence.epoch > known.saturating_add(PLAUSIBLE_FENCE_LEAD) {
            return Err(MintError::FenceImplausible {
                boundary: fence.boundary.clone(),
                fence: fence.epoch,
                known,
            });
        }
        highest = highest.max(fence.epoch);
    }

    let epoch = highest
        .checked_add(1)
        .and_then(|n| Epoch::new(n).ok())
        .ok_or(MintError::Exhausted)?;
    if epoch.get() > status.saturating_add(LARGEST_JUMP) && epoch.get() != sources.floor + 1 {
        return Err(MintError::JumpTooLarge { next: epoch.get() });
    }

    let covered = sources
        .reservation
        .is_some_and(|r| r.uid == sources.lock_uid && epoch.get() <= r.last);
    let reserve = (!covered).then(|| Reservation {
        last: (epoch.get() + BLOCK - 1).min(Epoch::MAX_VALUE),
        uid: sources.lock_uid.to_owned(),
    });
    Ok(Minted { epoch, reserve })
}

/// A placeholder uid that matches no lock, so that no status overrides the reservation.
const NO_LOCK: &str = "retired-boundary";

/// Returns a reservation that preserves the fence of a boundary that is being removed, unless the next epoch
/// would exceed that fence anyway. It has no lock's uid, so the lock continues above the whole block.
pub fn retire(
    fence: EpochFloor,
    lock_uid: &str,
    status: Option<Epoch>,
    reservation: Option<&Reservation>,
) -> Option<Reservation> {
    let covered_by_status = fence <= status.map_or(0, Epoch::get);
    let covered_by_reservation =
        reservation.is_some_and(|r| fence <= r.floor_for(lock_uid, status));

    (!covered_by_status && !covered_by_reservation).then(|| Reservation {
        last: fence
            .max(reservation.map_or(0, |r| r.last))
            .min(Epoch::MAX_VALUE),
        uid: NO_LOCK.to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn sources(status: u64, reservation: Option<&Reservation>) -> EpochSources<'_> {
        EpochSources {
            lock_uid: "me",
            status: Epoch::new(status).ok(),
            floor: 0,
            reservation,
            remembered: None,
            fences: &[],
        }
    }

    fn fence(epoch: u64) -> TrustedFence {
        TrustedFence {
            boundary: "db".into(),
            epoch,
            holder: "a".into(),
        }
    }

    fn block(last: u64, uid: &str) -> Reservation {
        Reservation {
            last,
            uid: uid.into(),
        }
    }

    #[test]
    fn the_first_epoch_is_one_and_reserves_a_block() {
        let minted = next(&sources(0, None)).unwrap();
        assert_eq!(
            minted,
            Minted {
                epoch: Epoch::FIRST,
                reserve: Some(block(1_000, "me"))
            }
        );
    }

    #[test]
    fn a_block_is_written_once_in_a_thousand_terms() {
        let mut reservation: Option<Reservation> = None;
        let mut status = 0;
        let mut writes = 0;
        for expected in 1..=3_000 {
            let minted = next(&sources(status, reservation.as_ref())).unwrap();
            assert_eq!(minted.epoch.get(), expected);
            if let Some(block) = minted.reserve {
                reservation = Some(block);
                writes += 1;
            }
            status = expected;
        }
        assert_eq!(writes, 3);
    }

    /// The counter survives recreation of the FencedLock and a rollback of its status.
    #[test]
    fn a_recreated_lock_continues_above_the_block_of_its_predecessor() {
        assert_eq!(
            next(&sources(0, Some(&block(1_000, "other"))))
                .unwrap()
                .epoch
                .get(),
            1_001
        );
        assert_eq!(
            next(&sources(0, Some(&block(1_000, "me"))))
                .unwrap()
                .epoch
                .get(),
            1_001
        );
        assert_eq!(
            next(&sources(40, Some(&block(2_000, "me"))))
                .unwrap()
                .epoch
                .get(),
            2_001,
            "the status was rolled back"
        );
        assert_eq!(
            next(&sources(1_040, Some(&block(2_000, "me"))))
                .unwrap()
                .epoch
                .get(),
            1_041,
            "inside its own block"
        );
        assert_eq!(
            next(&sources(40, Some(&block(1_000, "other"))))
                .unwrap()
                .reserve,
            Some(block(2_000, "me"))
        );
    }

    /// Gaps in the history are no reason to reuse a number; a fence that is ahead is respected.
    #[test]
    fn the_next_epoch_is_one_above_the_maximum_never_a_count() {
        let fences = [fence(57)];
        let reservation = block(1_000, "me");
        let all = EpochSources {
            floor: 12,
            remembered: Epoch::new(44).ok(),
            fences: &fences,
            ..sources(40, Some(&reservation))
        };
        assert_eq!(next(&all).unwrap().epoch.get(), 58);
        assert_eq!(
            next(&EpochSources { fences: &[], ..all })
                .unwrap()
                .epoch
                .get(),
            45
        );
        assert_eq!(
            next(&EpochSources {
                fences: &[],
                floor: 900,
                ..all
            })
            .unwrap()
            .epoch
            .get(),
            901
        );
    }

    #[test]
    fn implausible_fence_does_not_exhaust_a_lock() {
        let fences = [fence(7 + (1 << 32) + 1)];
        let implausible = EpochSources {
            fences: &fences,
            ..sources(7, None)
        };
        assert!(matches!(
            next(&implausible),
            Err(MintError::FenceImplausible { known: 7, .. })
        ));
        let confirmed = EpochSources {
            floor: fences[0].epoch,
            ..implausible
        };
        assert_eq!(next(&confirmed).unwrap().epoch.get(), fences[0].epoch + 1);
        let plausible = [fence(7 + (1 << 32))];
        assert_eq!(
            next(&EpochSources {
                fences: &plausible,
                ..implausible
            })
            .unwrap()
            .epoch
            .get(),
            8 + (1 << 32)
        );
    }

    #[test]
    fn jump_beyond_the_crd_limit_requires_a_raised_floor() {
        let far = block((1 << 41) + 5, "other");
        let step = sources(0, Some(&far));
        assert_eq!(
            next(&step),
            Err(MintError::JumpTooLarge {
                next: (1 << 41) + 6
            })
        );
        let raised = EpochSources {
            floor: far.last,
            ..step
        };
        assert_eq!(next(&raised).unwrap().epoch.get(), far.last + 1);
    }

    /// Exhaustion is an error; the epoch does not wrap around.
    #[test]
    fn the_last_epoch_is_issued_and_then_none() {
        let last = block(Epoch::MAX_VALUE, "me");
        let minted = next(&sources(Epoch::MAX_VALUE - 1, Some(&last))).unwrap();
        assert_eq!(minted.epoch, Epoch::LAST);
        assert_eq!(
            next(&sources(Epoch::MAX_VALUE, Some(&last))),
            Err(MintError::Exhausted)
        );
        assert_eq!(
            next(&sources(0, Some(&block(Epoch::MAX_VALUE, "other")))),
            Err(MintError::Exhausted)
        );
    }

    #[test]
    fn a_reservation_that_cannot_be_read_is_an_error_not_a_zero() {
        assert_eq!(
            Reservation::parse("1000 uid-1").unwrap(),
            block(1_000, "uid-1")
        );
        assert_eq!(block(1_000, "uid-1").to_string(), "1000 uid-1");
        for text in [
            "",
            "1000",
            "1000 ",
            " uid",
            "x uid",
            "01 uid",
            "+1 uid",
            "-1 uid",
            "0 uid",
            "1  uid",
            "9007199254740992 uid",
            "1 u v",
        ] {
            assert!(Reservation::parse(text).is_err(), "{text:?}");
        }
    }

    #[test]
    fn removed_boundary_leaves_its_fence_in_the_reservation() {
        let status = Epoch::new(40).ok();
        for (fence, before) in [
            (57, None),
            (57, Some(block(1_000, "me"))),
            (1_500, Some(block(1_000, "me"))),
            (57, Some(block(50, "other"))),
        ] {
            let after = retire(fence, "me", status, before.as_ref()).unwrap();
            assert!(
                next(&sources(40, Some(&after))).unwrap().epoch.get() > fence,
                "{fence} {before:?}"
            );
            assert!(
                after.last >= before.map_or(0, |r| r.last),
                "a reservation is never lowered"
            );
        }
        assert_eq!(retire(40, "me", status, None), None, "the status keeps it");
        assert_eq!(
            retire(57, "me", status, Some(&block(1_000, "other"))),
            None,
            "the reservation keeps it"
        );
    }

    proptest! {
        /// Invariant 1: the next epoch exceeds every source, or minting fails.
        #[test]
        fn the_next_epoch_is_above_every_source(
            status in 0..Epoch::MAX_VALUE, floor in 0u64..(1 << 52), last in 1..Epoch::MAX_VALUE, own in any::<bool>(),
            remembered in 0..Epoch::MAX_VALUE, fence in 0..Epoch::MAX_VALUE,
        ) {
            let reservation = block(last, if own { "me" } else { "other" });
            let fences = [super::tests::fence(fence)];
            let all = EpochSources {
                floor, remembered: Epoch::new(remembered).ok(), fences: &fences, ..sources(status, Some(&reservation))
            };
            if let Ok(minted) = next(&all) {
                let n = minted.epoch.get();
                prop_assert!(n > status && n > floor && n > remembered && n > fence);
                let status_knows = own && last.saturating_sub(BLOCK) < status && status <= last;
                prop_assert!(n > last || status_knows);
                prop_assert!(minted.reserve.as_ref().map_or(last, |r| r.last) >= n, "reserved before it is issued");
            }
        }

        /// A crash between writing the reservation and the status never causes an epoch to be issued twice,
        /// even if the lock is recreated.
        #[test]
        fn no_interleaving_of_crashes_and_recreations_repeats_an_epoch(steps in prop::collection::vec(0u8..4, 1..200)) {
            let mut reservation: Option<Reservation> = None;
            let mut status = None;
            let mut life = 0;
            let mut issued = std::collections::BTreeSet::new();
            for step in steps {
                let uid = format!("life-{life}");
                let minted = next(&EpochSources { lock_uid: &uid, status, ..sources(0, reservation.as_ref()) }).unwrap();
                if step > 0 && let Some(block) = minted.reserve.clone() {
                    reservation = Some(block);
                }
                let reserved = minted.reserve.is_none() || step > 0;
                if step > 1 && reserved {
                    prop_assert!(issued.insert(minted.epoch.get()), "{} was issued twice", minted.epoch);
                    prop_assert!(issued.last() == Some(&minted.epoch.get()), "{} is not the highest", minted.epoch);
                    status = Some(minted.epoch);
                }
                if step == 3 {
                    status = None;
                    life += 1;
                }
            }
        }
    }
}
