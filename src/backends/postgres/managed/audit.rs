//! Audits the privileges around a managed guard, for examinations and polls.

use futures::{FutureExt, future::BoxFuture};

use crate::{
    api::PostgresBoundary,
    backends::postgres::{
        Session,
        audit::{
            bypass::{self, DatabaseFacts},
            sharing::Sharing,
        },
        guard::{GuardTemplate, InstalledGuard, keys},
        monitor::snapshot::{Auditor, PolledBoundary},
    },
    boundary::{BackendError, proof::Bypass},
};

/// The ways to write without a valid claim.
pub(super) struct Audit {
    pub(super) bypasses: Vec<Bypass>,
    pub(super) sharing: Sharing,
}

impl Audit {
    pub(super) async fn read(
        session: &Session,
        facts: &DatabaseFacts,
        template: &GuardTemplate,
        spec: &PostgresBoundary,
        installed: &InstalledGuard,
    ) -> Result<Self, BackendError> {
        let sharing = Sharing::read(session, spec, installed).await?;
        let mut access = bypass::read(session, facts, template, spec, installed, None).await?;
        access
            .indirect_writes
            .extend(bypass::unguarded_partitions(session, installed, &spec.writer_roles).await?);
        access.indirect_writes.extend(keys::unordered_epochs(template, installed));
        sharing.adjust(spec, &mut access);
        Ok(Self { bypasses: bypass::findings(&access, spec), sharing })
    }

    /// The findings as polls compare them.
    pub(super) fn findings(&self, spec: &PostgresBoundary) -> Vec<String> {
        bypass::sorted_texts(&self.bypasses, self.sharing.limit(spec).map(|limit| limit.detail))
    }
}

pub(super) struct GuardAuditor;

impl Auditor for GuardAuditor {
    fn findings<'a>(
        &'a self,
        session: &'a Session,
        facts: &'a DatabaseFacts,
        PolledBoundary { template, spec, .. }: &'a PolledBoundary,
        installed: &'a InstalledGuard,
    ) -> BoxFuture<'a, Result<Vec<String>, BackendError>> {
        async move { Ok(Audit::read(session, facts, template, spec, installed).await?.findings(spec)) }
            .boxed()
    }
}
