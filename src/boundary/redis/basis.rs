//! The state of a server that a proof depends on, shared between a boundary's poller and its examinations.

use parking_lot::Mutex;

use super::snapshot::OtherUsers;

/// The state on which a proof depends. Any change needs a new examination. The default stands for a server
/// that refuses the operator.
#[derive(Default, PartialEq)]
pub(super) struct ProofBasis {
    pub(super) server: String,
    pub(super) other_users: OtherUsers,
    pub(super) has_former_owner: bool,
    pub(super) is_at_risk: bool,
}

/// The basis that the last poll read, unless an examination has seen another one since.
#[derive(Default)]
pub(super) struct PolledBasis(Mutex<Option<ProofBasis>>);

impl PolledBasis {
    /// Stores the result of a poll, and returns whether it calls for an examination.
    pub(super) fn update(&self, basis: ProofBasis) -> bool {
        let mut polled = self.0.lock();
        let has_changed = polled.as_ref() != Some(&basis);
        *polled = Some(basis);
        has_changed
    }

    pub(super) fn is_unknown(&self) -> bool {
        self.0.lock().is_none()
    }

    /// Makes the next poll count as a change.
    pub(super) fn forget(&self) {
        self.0.lock().take();
    }

    /// Makes the next poll count as a change if an examination saw something else than the last one.
    pub(super) fn forget_unless(&self, examined: &ProofBasis) {
        self.0.lock().take_if(|polled| polled != examined);
    }
}
