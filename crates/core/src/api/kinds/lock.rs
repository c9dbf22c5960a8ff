//! How a lock's coordinator works with the capabilities of its boundaries.

use super::postgres::accepts_tokens;
use crate::api::{
    external::ReceiverCheck,
    fenced_lock::{EpochSource, FencedLockSpec, TokenKind},
    write_boundary::WriteBoundarySpec,
};

impl FencedLockSpec {
    /// Whether each guarded database issues the lock's epochs, and keeps a fence per key.
    pub fn has_database_epochs(&self) -> bool {
        self.coordinator
            .external
            .as_ref()
            .is_some_and(|external| external.epochs == Some(EpochSource::Database))
    }

    /// Whether the lock has an external coordinator, and its owners take this boundary's fence themselves,
    /// with the lock service's token or a ticket from the database.
    pub fn is_taken_at(&self, boundary: &WriteBoundarySpec) -> bool {
        let is_ordered = self
            .coordinator
            .external
            .as_ref()
            .is_some_and(|external| external.token == TokenKind::Ordered);
        let is_accepted = accepts_tokens(boundary.type_) && !boundary.is_conditional();
        self.is_keyed_at(boundary) || is_ordered && is_accepted
    }

    /// Whether a grant has to be activated at this boundary.
    pub fn waits_for(&self, boundary: &WriteBoundarySpec) -> bool {
        boundary.needs_activation(self.contract) && !self.is_taken_at(boundary)
    }

    /// Whether this boundary's database issues the lock's epochs.
    pub fn is_keyed_at(&self, boundary: &WriteBoundarySpec) -> bool {
        self.has_database_epochs()
            && boundary.type_.kind().issues_epochs
            && !boundary.is_conditional()
    }

    /// The kind of token that these boundaries compare. It is `None` for a Lease, and if all of them are receivers
    /// that compare nothing. Epochs from the database are ordered, but a conditional update issues no epochs, so it
    /// compares the lock service's token.
    pub fn compared_token<'a>(
        &self,
        boundaries: impl Iterator<Item = &'a WriteBoundarySpec>,
    ) -> Option<TokenKind> {
        let token = self.coordinator.external.as_ref()?.token;
        let boundaries: Vec<_> = boundaries.collect();

        let has_guard = boundaries
            .iter()
            .any(|boundary| boundary.type_.kind().can_refuse);
        let is_compared_by_receiver = boundaries
            .iter()
            .any(|boundary| boundary.refuses_by() == Some(ReceiverCheck::Epoch));
        // A lock without boundaries may still get one that compares its token.
        if !boundaries.is_empty() && !has_guard {
            // No database is declared, so none can issue epochs.
            return is_compared_by_receiver.then_some(token);
        }

        let uses_epochs = self.has_database_epochs()
            && !boundaries.iter().any(|boundary| boundary.is_conditional());
        Some(if uses_epochs {
            TokenKind::Ordered
        } else {
            token
        })
    }
}
