//! The state of a server that a proof depends on, shared between a boundary's poller and its proofs.

use std::{
    collections::BTreeSet,
    mem::{Discriminant, discriminant},
    sync::Arc,
    time::Instant,
};

use fencedlock_store::{
    change_detector::{ChangeDetector, Indicators},
    operator_login::LastLogin,
};
use parking_lot::Mutex;

use crate::{audit::denials::Lockout, connection::info::Features};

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

/// What the next poll is compared with.
#[derive(Default)]
pub(crate) struct PolledBasis {
    /// The basis that the last poll read, unless a proof has seen another one since.
    basis: Mutex<ChangeDetector<ProofBasis>>,
    /// The kind of lock-out in the log of denials, when a poll or a proof last read it.
    lockout: Mutex<Option<Discriminant<Lockout>>>,
    /// Proofs record it too, because the poll keeps its connection after a change of the Secret.
    pub(crate) last_login: Arc<LastLogin>,
}

impl PolledBasis {
    /// Stores the result of a poll, and returns whether it calls for a proof.
    pub(crate) fn update(&self, basis: ProofBasis) -> bool {
        let mut polled = self.basis.lock();
        let basis = match &polled.known {
            Some(earlier) => basis.following(earlier),
            None => basis,
        };
        polled.update(basis, Indicators::default(), Instant::now())
    }

    /// Stores the lock-out that a poll or a proof has found, and returns whether it differs from the last one.
    /// Only the kind counts: a job that is refused a new key each time must not cause a proof at every poll.
    pub(crate) fn update_lockout(&self, lockout: Option<&Lockout>) -> bool {
        let kind = lockout.map(discriminant);
        std::mem::replace(&mut *self.lockout.lock(), kind) != kind
    }

    pub(crate) fn is_unknown(&self) -> bool {
        self.basis.lock().known.is_none()
    }

    /// Makes the next poll count as a change.
    pub(crate) fn forget(&self) {
        self.basis.lock().known = None;
    }

    /// Makes the next poll count as a change if a proof saw something else than the last one.
    pub(crate) fn forget_unless(&self, examined: ProofBasis) {
        self.basis
            .lock()
            .known
            .take_if(|polled| *polled != examined.following(polled));
    }
}
