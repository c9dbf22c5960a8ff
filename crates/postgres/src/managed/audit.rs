//! Audits the privileges around a managed guard, for proofs and polls.

use fencedlock_core::api::{GuardMode, PostgresBoundary};
use fencedlock_rules::findings::finding::Finding;
use fencedlock_store::{RefusedLogins, StoreError};
use futures::{FutureExt, future::BoxFuture};

use crate::{
    Session,
    audit::{
        bypass, bypass::DatabaseFacts, declared_roles, exemptions::Exemptions, logins,
        sharing::Sharing,
    },
    guard::{GuardTemplate, InstalledGuard, keys},
    monitor::snapshot::{Auditor, PolledBoundary},
};

/// The ways to write without a valid claim.
pub(super) struct GuardAudit {
    pub(super) bypasses: Vec<Finding>,
    pub(super) sharing: Sharing,
    pub(super) exemptions: Exemptions,
    /// Read only in mode Observe.
    pub(super) logins: Option<RefusedLogins>,
}

impl GuardAudit {
    pub(super) async fn read(
        session: &Session,
        facts: &DatabaseFacts,
        template: &GuardTemplate,
        declared: (&PostgresBoundary, &[String]),
        installed: &InstalledGuard,
    ) -> Result<Self, StoreError> {
        declared_roles::check(session, declared.0).await?;
        Self::read_for_any_roles(session, facts, template, declared, installed).await
    }

    /// Like [`Self::read`], but a declared role may be missing, so the result is no evidence for a proof.
    pub(super) async fn read_for_any_roles(
        session: &Session,
        facts: &DatabaseFacts,
        template: &GuardTemplate,
        (spec, exempt_members_of): (&PostgresBoundary, &[String]),
        installed: &InstalledGuard,
    ) -> Result<Self, StoreError> {
        let sharing = Sharing::read(session, spec, installed).await?;
        let mut access = bypass::read(session, facts, template, spec, installed, None).await?;
        access
            .indirect_writes
            .extend(bypass::unguarded_partitions(session, installed, &spec.writer_roles).await?);
        access
            .indirect_writes
            .extend(keys::unordered_epochs(template, installed));

        sharing.adjust(spec, &mut access);
        let exemptions = Exemptions::read(session, spec, exempt_members_of).await?;

        let logins = match template.mode {
            // Without triggers, no login needs a claim.
            GuardMode::Observe if template.layout.lists_no_tables() => {
                Some(RefusedLogins::default())
            }
            GuardMode::Observe => Some(logins::read(session, spec, installed).await?),
            GuardMode::Enforce => None,
        };

        Ok(Self {
            bypasses: exemptions.bypasses(access),
            sharing,
            exemptions,
            logins,
        })
    }

    /// The bypasses, and the advice on logins and exemptions.
    pub(super) fn results(&self, spec: &PostgresBoundary) -> impl Iterator<Item = Finding> {
        let is_shared = spec.declared().is_shared();
        let unlisted = self
            .logins
            .as_ref()
            .and_then(|logins| logins.problem("postgres", is_shared, &self.bypasses));

        let advice = unlisted.into_iter().chain(self.exemptions.problems());
        self.bypasses
            .iter()
            .cloned()
            .chain(advice.map(Finding::from))
    }

    /// The findings as polls compare them.
    pub(super) fn findings(&self, spec: &PostgresBoundary) -> Vec<String> {
        let limit = self.sharing.limit(spec).map(|limit| limit.message);
        let unlisted = self
            .logins
            .iter()
            .flat_map(|logins| &logins.unlisted)
            .map(|login| format!("unlisted {login}"));

        bypass::sorted_texts(
            &self.bypasses,
            self.exemptions.findings().chain(limit).chain(unlisted),
        )
    }
}

pub(super) struct GuardAuditor {
    pub(super) exempt_members_of: Vec<String>,
}

impl Auditor for GuardAuditor {
    fn findings<'a>(
        &'a self,
        session: &'a Session,
        facts: &'a DatabaseFacts,
        PolledBoundary { template, spec, .. }: &'a PolledBoundary,
        installed: &'a InstalledGuard,
    ) -> BoxFuture<'a, Result<Vec<String>, StoreError>> {
        let declared = (spec, self.exempt_members_of.as_slice());
        async move {
            Ok(
                GuardAudit::read(session, facts, template, declared, installed)
                    .await?
                    .findings(spec),
            )
        }
        .boxed()
    }
}
