//! Audits the privileges around a conditional update, for proofs and polls.

use fencedlock_core::api::{ConditionalUpdate, LimitName, WritesPerEpoch};
use fencedlock_rules::{
    findings::finding::{Finding, FindingReason, Findings},
    statement::{self, Statement},
};
use fencedlock_store::{StoreError, proof::limit_detail};
use futures::{FutureExt, future::BoxFuture};

use super::{other_writers, table};
use crate::{
    Session,
    audit::{bypass, bypass::DatabaseFacts, declared_roles, exemptions::Exemptions},
    guard::InstalledGuard,
    monitor::snapshot::{Auditor, PolledBoundary},
};

/// The ways to write without the statement, or to lose its write.
pub(super) struct StatementAudit {
    pub(super) bypasses: Vec<Finding>,
    /// The writer roles that may set any epoch.
    pub(super) epoch_writers: Vec<String>,
    /// Why a crash could lose a writer's commit.
    pub(super) not_durable: Option<String>,
    pub(super) exemptions: Exemptions,
    /// The digest of the tables' definitions. A trigger or a policy can defeat the statement.
    pub(super) definitions: String,
}

impl StatementAudit {
    pub(super) async fn read(
        session: &Session,
        facts: &DatabaseFacts,
        PolledBoundary { template, spec, .. }: &PolledBoundary,
        installed: &InstalledGuard,
        (statement, declared): (&Statement, &ConditionalUpdate),
        exempt_members_of: &[String],
    ) -> Result<Self, StoreError> {
        declared_roles::check(session, spec).await?;
        let mut access = bypass::read(
            session,
            facts,
            template,
            spec,
            installed,
            Some(other_writers::WRITE_GRANTS),
        )
        .await?;

        let exemptions = Exemptions::read(session, spec, exempt_members_of).await?;
        let exempt = Vec::from_iter(exemptions.roles());
        let fence_column = &declared.fence_column;
        let paths = other_writers::read(
            session,
            &installed.tables,
            statement,
            fence_column,
            spec,
            &exempt,
        )
        .await?;

        access.privileges.extend(paths.others);
        access.indirect_writes.extend(paths.indirect_writes);
        let mut bypasses = paths.excess;
        bypasses.extend(exemptions.bypasses(access));

        let not_durable =
            table::durability_problem(session, &installed.tables, &spec.writer_roles).await?;
        let definitions = table::digest(session, &installed.tables, declared).await?;
        Ok(Self {
            bypasses,
            epoch_writers: paths.epoch_writers,
            not_durable,
            exemptions,
            definitions,
        })
    }

    /// The findings as proofs and diagnoses report them.
    pub(super) fn results(&self, fence_column: &str) -> Findings {
        let mut findings: Findings = self.bypasses.iter().cloned().collect();
        findings.advise(self.exemptions.problems());
        findings.add(&FindingReason::NotDurable, self.not_durable.clone());
        findings.add_notes(self.exemptions.notes());

        if let Some(role) = self.epoch_writers.first() {
            let detail = format!(
                "role {role:?} may update {fence_column:?} to any epoch with any statement: {}. Accept this limit, or \
                 use the managed guard",
                limit_detail(LimitName::EpochNotBounded)
            );
            findings.push(Finding::limit(LimitName::EpochNotBounded, detail));
        }
        findings
    }

    /// The findings as polls compare them.
    pub(super) fn findings(&self) -> Vec<String> {
        let others = self
            .epoch_writers
            .iter()
            .chain(&self.not_durable)
            .chain([&self.definitions])
            .cloned();
        bypass::sorted_texts(&self.bypasses, others.chain(self.exemptions.findings()))
    }
}

pub(super) struct StatementAuditor {
    pub(super) declared: ConditionalUpdate,
    pub(super) writes: WritesPerEpoch,
    pub(super) exempt_members_of: Vec<String>,
}

impl Auditor for StatementAuditor {
    fn findings<'a>(
        &'a self,
        session: &'a Session,
        facts: &'a DatabaseFacts,
        subject: &'a PolledBoundary,
        installed: &'a InstalledGuard,
    ) -> BoxFuture<'a, Result<Vec<String>, StoreError>> {
        async move {
            let statement = statement::parse(&self.declared, &subject.spec.tables, self.writes)
                .map_err(|reason| StoreError::refused(reason.to_string()))?;
            let update = (&statement, &self.declared);
            Ok(StatementAudit::read(
                session,
                facts,
                subject,
                installed,
                update,
                &self.exempt_members_of,
            )
            .await?
            .findings())
        }
        .boxed()
    }
}
