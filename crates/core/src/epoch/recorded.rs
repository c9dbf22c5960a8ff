//! The owner record in a lock's status: a grant, or the revocation that replaced it, and their shared
//! behaviour.
//!
//! Start with [`OwnerRecord::of`]. Decisions about either belong in `grant::decide`.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    holder::Holder,
    number::Epoch,
    term::{LeaseView, Term, TermRecord},
};
use crate::util::schemas::TimeSchema;

/// A grant, or the revocation that took its place. A status never has both (docs/development/design.md, Recovery).
#[derive(Clone, Copy, Debug)]
pub enum OwnerRecord<'a> {
    /// The owner has an epoch.
    Granted(&'a Grant),
    /// The owner's term was revoked, and the epoch has no holder.
    Revoked(&'a RevocationStatus),
}

impl<'a> OwnerRecord<'a> {
    /// Combines `status.grant` and `status.revoked`. Returns `None` if both are absent.
    pub fn of(grant: Option<&'a Grant>, revoked: Option<&'a RevocationStatus>) -> Option<Self> {
        grant
            .map(Self::Granted)
            .or_else(|| revoked.map(Self::Revoked))
    }

    /// The epoch that every boundary has to be at.
    pub const fn epoch(self) -> Epoch {
        match self {
            Self::Granted(grant) => grant.epoch,
            Self::Revoked(revoked) => revoked.epoch,
        }
    }

    /// The holder that every boundary must admit. `None` for a revocation.
    pub const fn admitted(self) -> Option<&'a Holder> {
        match self {
            Self::Granted(grant) => Some(&grant.holder),
            Self::Revoked(_) => None,
        }
    }

    /// The admitted holder as a fence stores it: empty for a revocation.
    pub fn holder(self) -> &'a str {
        self.admitted().map_or("", Holder::as_str)
    }

    /// Whether every boundary that requires activation has reached this epoch.
    pub fn is_active(self) -> bool {
        let state = match self {
            Self::Granted(grant) => grant.state,
            Self::Revoked(revoked) => revoked.state,
        };
        state == GrantState::Active
    }

    /// The term that later views of the Lease are compared with; `None` when it was seen to end.
    pub(super) fn record(self) -> Option<TermRecord<'a>> {
        match self {
            Self::Granted(grant) => Some(grant.record()),
            Self::Revoked(revoked) => (!revoked.ended).then(|| revoked.record()),
        }
    }

    /// The view to compare later Lease events with ([`LeaseView::differs_from`]), after reconciling
    /// `reconciled` produced this record. Rule 4 compares with the recorded term, not with the last renewal.
    ///
    /// # Warning
    /// Comparing with the last renewal misses ownership changes if the client counts its renewals. For
    /// example: granted at `leaseTransitions` 1, reconciled again at 9, then reacquired at 2 with another
    /// `acquireTime`.
    #[must_use]
    pub fn baseline(self, reconciled: &LeaseView) -> LeaseView {
        self.record()
            .map_or_else(|| reconciled.clone(), |record| record.baseline(reconciled))
    }
}

/// Whether a grant may be used.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
pub enum GrantState {
    /// The epoch is consumed, but some boundary may still admit the previous owner.
    Pending,
    /// Every boundary that must enforce the lock accepts this epoch and no other: the owner may work.
    Active,
}

/// An epoch for one owner in one term.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Grant {
    /// The epoch, which no other grant of this lock ever carries.
    pub epoch: Epoch,
    /// The identity that may use the epoch, exactly as in the Lease.
    pub holder: Holder,
    /// Whether the epoch may be used yet.
    pub state: GrantState,
    /// When this state was entered, by the operator's clock.
    #[schemars(with = "TimeSchema")]
    pub since: Time,
    /// The number of consecutive terms that differed only in `leaseTransitions` and `acquireTime`.
    #[serde(default)]
    #[schemars(range(min = 0, max = 16))]
    pub same_holder_steps: u8,
    /// The grant's term. A client may use the epoch only if this is the term that it wrote into the Lease
    /// itself.
    pub term: Term,
}

impl Grant {
    /// Returns the grant as active since `now`, unless it already is. Call it once every enforcing boundary
    /// is activated.
    #[must_use]
    pub fn activated(&self, now: Time) -> Self {
        match self.state {
            GrantState::Active => self.clone(),
            GrantState::Pending => Self {
                state: GrantState::Active,
                since: now,
                ..self.clone()
            },
        }
    }

    /// Whether the Lease has this grant's Lease uid and holder.
    pub fn is_of(&self, lease: &LeaseView) -> bool {
        self.record().matches_lease(lease)
    }

    pub(super) fn record(&self) -> TermRecord<'_> {
        TermRecord {
            holder: &self.holder,
            term: &self.term,
            same_holder_steps: self.same_holder_steps,
        }
    }
}

/// The status of a revocation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RevocationStatus {
    /// The epoch that fences the revoked term. It admits no holder.
    pub epoch: Epoch,
    /// Whether every boundary has reached this epoch.
    pub state: GrantState,
    /// The identity that was fenced.
    pub holder: Holder,
    /// The term that was fenced. Later views of the Lease are compared with it, so that it gets no other
    /// grant.
    pub term: Term,
    /// The number of consecutive terms that differed only in `leaseTransitions` and `acquireTime`.
    #[serde(default)]
    #[schemars(range(min = 0, max = 16))]
    pub same_holder_steps: u8,
    /// Whether the revoked term was observed to end, so that the next acquisition begins a new term.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ended: bool,
    /// The reason for the revocation.
    #[schemars(length(min = 1, max = 1024))]
    pub reason: String,
}

impl RevocationStatus {
    /// The record that later views of the Lease are compared with.
    pub(super) fn record(&self) -> TermRecord<'_> {
        TermRecord {
            holder: &self.holder,
            term: &self.term,
            same_holder_steps: self.same_holder_steps,
        }
    }

    /// Returns the revocation as active. Call it once no boundary admits the revoked owner.
    #[must_use]
    pub fn activated(&self) -> Self {
        Self {
            state: GrantState::Active,
            ..self.clone()
        }
    }
}
