//! The state of a server that a proof depends on, shared between a boundary's poller and its examinations.

use std::collections::BTreeSet;

use parking_lot::Mutex;

/// The state on which a proof depends. Any change needs a new examination. The default stands for a server
/// that refuses the operator.
#[derive(Default, PartialEq)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts, which are only compared")]
pub(super) struct ProofBasis {
    pub(super) server: String,
    pub(super) has_append_only_file: bool,
    pub(super) other_users: String,
    pub(super) owner_commands: BTreeSet<String>,
    pub(super) has_former_owner: bool,
    /// Whether the owner's user was altered, or another lock's owner may write the keys.
    pub(super) has_wrong_access: bool,
    pub(super) is_at_risk: bool,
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

/// The basis that the last poll read, unless an examination has seen another one since.
#[derive(Default)]
pub(super) struct PolledBasis(Mutex<Option<ProofBasis>>);

impl PolledBasis {
    /// Stores the result of a poll, and returns whether it calls for an examination.
    pub(super) fn update(&self, basis: ProofBasis) -> bool {
        let mut polled = self.0.lock();
        let basis = match &*polled {
            Some(earlier) => basis.following(earlier),
            None => basis,
        };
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
    pub(super) fn forget_unless(&self, examined: ProofBasis) {
        self.0.lock().take_if(|polled| *polled != examined.following(polled));
    }
}
