//! Fences, which record the owner that a boundary admits, and the rule for moving them ([`step`]).

use fencedlock_core::{
    api::FencedLockStatus,
    epoch::{Epoch, Holder, recorded::OwnerRecord},
};

/// The epoch and holder that a boundary currently accepts, stored durably at the boundary.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Fence {
    /// The epoch.
    pub epoch: Epoch,
    /// The holder. With `None`, every claim is refused.
    pub holder: Option<Holder>,
}

impl Fence {
    /// The epoch and the holder's name, which is empty if there is no holder.
    pub fn owner(&self) -> (Epoch, String) {
        (
            self.epoch,
            self.holder
                .as_ref()
                .map_or_else(String::new, |holder| holder.as_str().to_owned()),
        )
    }
}

/// The owner for which a boundary is activated.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Owner {
    /// The epoch.
    pub epoch: Epoch,
    /// The holder identity from the Lease. `None` admits no writer.
    pub holder: Option<Holder>,
    /// The UID of the owner's pod, if the owner is known to be exactly one pod.
    pub pod_uid: Option<String>,
}

impl From<OwnerRecord<'_>> for Owner {
    fn from(recorded: OwnerRecord<'_>) -> Self {
        let pod_uid = match recorded {
            OwnerRecord::Granted(grant) => grant.term.pod_uid.clone(),
            OwnerRecord::Revoked(_) => None,
        };
        Self {
            epoch: recorded.epoch(),
            holder: recorded.admitted().cloned(),
            pod_uid,
        }
    }
}

impl Owner {
    /// An owner without a holder. Activating it refuses all writers from this epoch on.
    pub const fn nobody(epoch: Epoch) -> Self {
        Self {
            epoch,
            holder: None,
            pod_uid: None,
        }
    }

    /// The holder's name as stored in a fence, which is empty if there is no holder.
    pub fn holder(&self) -> &str {
        self.holder.as_ref().map_or("", Holder::as_str)
    }
}

/// The result of an activation.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Activation {
    /// The fence moved up to the grant.
    Activated,
    /// The fence already matched the grant.
    Unchanged,
    /// The fence is at a later epoch, or at this one with another holder. It does not move, and the grant is
    /// obsolete.
    Superseded(Fence),
    /// The fence cannot move yet, for example because of a former owner's open transaction.
    Blocked(String),
}

/// Applies an activation to a fence and returns the result and the new fence. A fence only moves up, and
/// never changes its holder within an epoch (docs/development/design.md, Grants).
pub fn step(fence: Option<&Fence>, epoch: Epoch, holder: Option<&Holder>) -> (Activation, Fence) {
    let desired = Fence {
        epoch,
        holder: holder.cloned(),
    };

    match fence {
        Some(current) if *current == desired => (Activation::Unchanged, desired),
        Some(current) if current.epoch >= epoch => {
            (Activation::Superseded(current.clone()), current.clone())
        }
        _ => (Activation::Activated, desired),
    }
}

/// Whether a managed guard admits a write: its epoch and holder must equal the fence's (docs/development/design.md,
/// Grants). A missing fence, or one without a holder, refuses every write.
pub fn admits(fence: Option<&Fence>, epoch: u64, holder: &str) -> bool {
    fence.is_some_and(|f| {
        f.epoch.get() == epoch && f.holder.as_ref().is_some_and(|h| h.as_str() == holder)
    })
}

/// The owner that a lock's boundaries must admit according to its status: that of the grant, or one without a
/// holder after a revocation.
pub fn owner(status: &FencedLockStatus) -> Option<Owner> {
    status.recorded().map(Owner::from)
}

/// Like `owner`, but without a grant or revocation returns the last epoch with no holder. Used to close
/// boundaries that still admit a former owner.
pub fn owner_to_admit(status: &FencedLockStatus) -> Option<Owner> {
    owner(status).or_else(|| status.epoch.map(Owner::nobody))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn fence(epoch: u64, holder: &str) -> Fence {
        Fence {
            epoch: Epoch::new(epoch).unwrap(),
            holder: Holder::new(holder).ok(),
        }
    }

    proptest! {
        /// Invariant 4: a fence never goes down and never changes its holder under one epoch; the same grant
        /// is a no-op.
        #[test]
        fn a_fence_only_goes_up(moves in prop::collection::vec((1u64..6, "[ab]?"), 1..30)) {
            let mut current: Option<Fence> = None;
            for (epoch, holder) in moves {
                let epoch = Epoch::new(epoch).unwrap();
                let holder = Holder::new(holder).ok();
                let (result, next) = step(current.as_ref(), epoch, holder.as_ref());
                if let Some(before) = &current {
                    prop_assert!(next.epoch > before.epoch || next == *before);
                }
                let is_at_grant = next == Fence { epoch, holder: holder.clone() };
                prop_assert_eq!(is_at_grant, matches!(result, Activation::Activated | Activation::Unchanged));
                prop_assert_eq!(step(Some(&next), epoch, holder.as_ref()).1, next.clone(), "idempotent");
                current = Some(next);
            }
        }
    }

    #[test]
    fn guard_admits_only_the_owner() {
        let at = fence(7, "a");
        assert!(admits(Some(&at), 7, "a"));
        for (epoch, holder) in [
            (6, "a"),
            (8, "a"),
            (7, "b"),
            (0, "a"),
            (7, ""),
            (u64::MAX, "a"),
        ] {
            assert!(!admits(Some(&at), epoch, holder), "{epoch} {holder}");
        }
        let nobody = fence(7, "");
        assert_eq!(nobody.holder, None);
        assert!(
            !admits(Some(&nobody), 7, "")
                && !admits(Some(&nobody), 7, "a")
                && !admits(None, 7, "a")
        );
    }
}
