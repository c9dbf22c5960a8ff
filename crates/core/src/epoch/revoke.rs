//! Revocations: a term that is fenced although its owner still renews its Lease (docs/development/design.md, Recovery).
//!
//! Start with [`RevocationStatus`]. The decision logic is in `grant::decide`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    holder::Holder,
    recorded::Grant,
    term::{self, LeaseView, Term, TermChange, TermRecord, are_different_pods},
};

pub use super::recorded::RevocationStatus;

/// A request to fence the current owner.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Revocation {
    /// The term to fence, copied from `status.grant.term`. It never gets another grant.
    pub term: Term,
    /// The identity of the term's owner, copied from `status.grant.holder`.
    #[schemars(length(min = 1, max = 512))]
    pub holder: String,
    /// Why the term is revoked, as free text for the status and the Event.
    #[schemars(length(min = 1, max = 1024))]
    pub reason: String,
}

impl Revocation {
    /// The request to revoke a grant.
    pub fn of(grant: &Grant, reason: impl Into<String>) -> Self {
        Self {
            term: grant.term.clone(),
            holder: grant.holder.as_str().to_owned(),
            reason: reason.into(),
        }
    }

    /// Whether this request refers to the grant. A pod uid that was recorded later does not prevent a match.
    pub fn names(&self, grant: &Grant) -> bool {
        let without_pod = |term: &Term| Term {
            pod_uid: None,
            ..term.clone()
        };
        let same_pod =
            !are_different_pods(self.term.pod_uid.as_deref(), grant.term.pod_uid.as_deref());
        self.holder == grant.holder.as_str()
            && without_pod(&self.term) == without_pod(&grant.term)
            && same_pod
    }

    /// Whether the Lease still shows the term to revoke. Used for a lock that was recreated with this request
    /// and has no recorded term.
    pub(super) fn matches_lease(
        &self,
        holder: &Holder,
        lease: &LeaseView,
        pod_uid: Option<&str>,
    ) -> bool {
        let Ok(revoked) = Holder::new(&self.holder) else {
            return false;
        };

        let record = TermRecord {
            holder: &revoked,
            term: &self.term,
            same_holder_steps: 0,
        };
        term::step(Some(record), holder, lease, pod_uid) == TermChange::Continues
    }
}
