//! The state of a server that a proof depends on, shared between a boundary's poller and its proofs.

use std::{collections::BTreeSet, time::Instant};

use fencedlock_store::change_detector::{ChangeDetector, Indicators};
use parking_lot::Mutex;

use crate::connection::info::Features;

/// The state on which a proof depends. Any change invalidates it. The default stands for a server
/// that refuses the operator.
#[derive(Default, PartialEq)]
pub(crate) struct ProofBasis {
    pub(crate) server: String,
    pub(crate) features: Features,
    pub(crate) other_users: String,
    pub(crate) owner_commands: BTreeSet<String>,
    pub(crate) has_former_owner: bool,
    /// Whether the owner's user was altered, or another lock's owner may write the keys.
    pub(crate) has_wrong_access: bool,
    pub(crate) is_at_risk: bool,
}

impl ProofBasis {
    /// Keeps the earlier command rules while the server has no owner, as in the middle of a takeover.
    fn following(mut self, earlier: &Self) -> Self {
        if self.owner_commands.is_empty() {
            self.owner_commands.clone_from(&earlier.owner_commands);
        }
        self
    }
}

/// The basis that the last poll read, unless a proof has seen another one since.
#[derive(Default)]
pub(crate) struct PolledBasis(Mutex<ChangeDetector<ProofBasis>>);

impl PolledBasis {
    /// Stores the result of a poll, and returns whether it calls for a proof.
    pub(crate) fn update(&self, basis: ProofBasis) -> bool {
        let mut polled = self.0.lock();
        let basis = match &polled.known {
            Some(earlier) => basis.following(earlier),
            None => basis,
        };
        polled.update(basis, Indicators::default(), Instant::now())
    }

    pub(crate) fn is_unknown(&self) -> bool {
        self.0.lock().known.is_none()
    }

    /// Makes the next poll count as a change.
    pub(crate) fn forget(&self) {
        self.0.lock().known = None;
    }

    /// Makes the next poll count as a change if a proof saw something else than the last one.
    pub(crate) fn forget_unless(&self, examined: ProofBasis) {
        self.0
            .lock()
            .known
            .take_if(|polled| *polled != examined.following(polled));
    }
}
