//! Takes the snapshots of one round of polls, and shares the reads that are the same for many boundaries.

use std::collections::HashMap;

use fencedlock_store::{StoreError, poller::step};

use super::{
    snapshot::{PolledBoundary, Snapshot, digest},
    writable,
};
use crate::{
    Session,
    audit::{bypass::DatabaseFacts, server, server::Risks},
    connection::session::is_transient,
    guard,
    guard::InstalledGuard,
};

/// One round of polls. Apart from the server's risks, it reads everything after the markers, and uses no read of a
/// proof: a snapshot that is older than its marker would hide a change for good.
pub(crate) struct Round<'a> {
    session: &'a Session,
    /// The digest of the server's risks.
    pub(crate) server: Option<String>,
    is_server_safe: bool,
    facts: Option<Result<DatabaseFacts, StoreError>>,
    /// By the writer roles.
    writable: HashMap<Vec<String>, Option<String>>,
}

impl<'a> Round<'a> {
    pub(crate) async fn begin(session: &'a Session) -> Result<Self, StoreError> {
        let risks = step(server::risks(session)).await;
        Ok(Self {
            session,
            is_server_safe: risks.as_ref().is_ok_and(Risks::is_empty),
            server: comparable(risks.map(|risks| digest(&risks)))?,
            facts: None,
            writable: HashMap::new(),
        })
    }

    /// Takes a new snapshot of a boundary.
    pub(crate) async fn snapshot(
        &mut self,
        subject: &PolledBoundary,
    ) -> Result<Snapshot, StoreError> {
        let session = self.session;
        if subject.managed.is_some() && subject.template.layout.lists_no_tables() {
            step(guard::hand_over::require_done(session, &subject.template)).await?;
        }

        let installed = step(guard::read_without_canary(
            session.reader(),
            &subject.template,
        ))
        .await?;
        let mut snapshot = step(subject.snapshot(session, &installed)).await?;

        let findings = self.audit(subject, &installed).await;
        snapshot.indicators.confirms_status &=
            self.is_server_safe && findings.as_ref().is_ok_and(Vec::is_empty);
        snapshot.digests.audit = comparable(findings.map(|findings| digest(&findings)))?;

        snapshot.digests.writable = self.writable(&subject.spec.writer_roles).await?;
        if snapshot.digests.audit.is_none() || snapshot.digests.writable.is_none() {
            snapshot.marker_query = None;
        }
        Ok(snapshot)
    }

    async fn audit(
        &mut self,
        subject: &PolledBoundary,
        installed: &InstalledGuard,
    ) -> Result<Vec<String>, StoreError> {
        let facts = match self.facts.take() {
            Some(facts) => facts,
            None => step(DatabaseFacts::read(self.session)).await,
        };

        let facts = self
            .facts
            .insert(facts)
            .as_ref()
            .map_err(StoreError::clone)?;

        step(
            subject
                .auditor
                .findings(self.session, facts, subject, installed),
        )
        .await
    }

    async fn writable(&mut self, roles: &[String]) -> Result<Option<String>, StoreError> {
        if let Some(digest) = self.writable.get(roles) {
            return Ok(digest.clone());
        }
        let digest = comparable(
            step(writable::read(self.session, roles))
                .await
                .map(|(_, digest)| digest),
        )?;
        self.writable.insert(roles.to_vec(), digest.clone());
        Ok(digest)
    }
}

/// Makes a refused read a digest of its own. Returns `None` after a conflict, and fails if the server did not answer.
fn comparable(digest: Result<String, StoreError>) -> Result<Option<String>, StoreError> {
    match digest {
        Ok(digest) => Ok(Some(digest)),
        Err(error @ StoreError::Refused(_)) => {
            Ok((!is_transient(&error)).then(|| error.to_string()))
        }
        Err(error) => Err(error),
    }
}
