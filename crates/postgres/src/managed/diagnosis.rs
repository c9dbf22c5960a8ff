//! Lists everything that a database lacks for its guard. A proof stops at the first such error.

use fencedlock_core::api::{Problem, Reason};
use fencedlock_rules::{
    findings::finding::{Finding, FindingReason, Findings},
    spec::{
        spec_changes,
        typos::{self, KnownNames},
    },
};
use fencedlock_store::{MovedBy, StoreError, scheduler::Work, side_effect::SideEffect};
use tokio::time::Instant;

use super::{audit::GuardAudit, backend::Postgres};
use crate::{
    Session,
    audit::{declared_roles, logins, ownership, publications::Publication, server, sharing},
    guard,
    guard::{GuardTemplate, InstalledGuard, hand_over, install, keys, names::SCHEMA},
    guard_plans,
};

impl Postgres {
    /// Reads the mistyped names, and then the problems that remain once they are corrected.
    pub(super) async fn run_diagnosis(&self) -> Result<Vec<Problem>, StoreError> {
        let since = Instant::now();
        let (session, _turn) = self.database.session(Work::Read, since).await?;
        let known = known_names(&session).await?;

        let mut problems = typos::of_tables(self.spec.declared(), &known);
        problems.extend(typos::of_roles(
            "spec.postgres.writerRoles",
            &self.spec.writer_roles,
            &known,
        ));
        problems.extend(typos::of_roles(
            "spec.postgres.sharedWith",
            &self.spec.shared_with,
            &known,
        ));

        let corrections: Vec<_> = problems
            .iter()
            .filter_map(|problem| problem.fix.as_ref())
            .collect();
        let mut corrected = self.clone();
        corrected.spec = spec_changes::applied_to(&self.spec, "spec.postgres", &corrections);

        problems.extend(corrected.diagnose_on(&session, since).await?);
        self.database.pool.release(session);
        Ok(problems)
    }

    /// Reads the missing roles, tables and privileges, and the bypasses and limits that the guard has or would have.
    async fn diagnose_on(
        &self,
        session: &Session,
        since: Instant,
    ) -> Result<Vec<Problem>, StoreError> {
        hand_over::require_done(session, &self.template_to_own(session)).await?;

        let record = guard::read_record(session.reader(), &self.names).await?;
        let template = self.template(session, self.epochs(MovedBy::Unknown, record.as_ref()));
        let installed = guard::read(session.reader(), &template).await?;

        let mut problems = declared_roles::problems(session, &self.spec).await?;
        let missing = installed.missing.iter();
        problems.extend(
            missing.map(|missing| Problem::new(Reason::TableMissing, missing.error.to_string())),
        );
        let key_columns = keys::require_key_columns(&template, &installed).err();
        problems
            .extend(key_columns.map(|error| Problem::new(Reason::Inconclusive, error.to_string())));

        let mut findings = self
            .audit_findings(session, since, &template, &installed)
            .await?;

        if installed
            .differences(&template, &self.declaration)
            .is_incomplete
        {
            let tables: Vec<_> = installed
                .tables
                .iter()
                .filter(|table| table.kind != 'f')
                .map(|table| table.oid)
                .collect();
            problems.extend(guard_plans::privilege_problems(session, &tables).await?);

            let publication = Publication::find(session, &template, &self.accepted_effects).await?;
            findings.extend(
                publication
                    .as_ref()
                    .and_then(Publication::obstacle)
                    .map(SideEffect::finding),
            );
        }

        problems.extend(findings.diagnosis());
        Ok(problems)
    }

    async fn audit_findings(
        &self,
        session: &Session,
        since: Instant,
        template: &GuardTemplate,
        installed: &InstalledGuard,
    ) -> Result<Findings, StoreError> {
        let spec = &self.spec;
        let facts = self.database.facts(session, since).await?;
        let declared = (spec, self.spec.exempt_members_of.as_slice());
        let audit =
            GuardAudit::read_for_any_roles(session, &facts, template, declared, installed).await?;
        let mut findings: Findings = audit.results(spec).collect();

        if audit.logins.is_none() && !installed.has_guard() {
            // The guard would enforce at once, so nothing else would name the logins that it refuses.
            let logins = logins::read(session, spec, installed).await?;
            findings.extend(
                logins
                    .problem("postgres", spec.declared().is_shared(), &audit.bypasses)
                    .map(Finding::from),
            );
        }

        let (limit, tables) = (audit.sharing.limit(spec), sharing::oids(installed));
        findings.extend(ownership::with_fix(session, limit, &tables, &spec.writer_roles).await?);

        let conflict =
            install::conflicting_guard(&session.client, template, &installed.tables).await?;
        findings.add(&FindingReason::TargetShared, conflict);

        // A server that hides its standbys must not hide the other problems.
        match server::inspect(session, installed, server::Subject::Guard(template)).await {
            Ok(server) => {
                findings.add(&FindingReason::NotDurable, server.not_durable);
                findings.extend(server.limits);
            }
            Err(error) => findings.push(Finding::failed_check(error.to_string(), error.fault())),
        }
        Ok(findings)
    }
}

async fn known_names(session: &Session) -> Result<KnownNames, StoreError> {
    let tables = session
        .query(include_str!("../queries/known_tables.sql"), &[&SCHEMA])
        .await?;
    let roles = declared_roles::existing(session).await?;

    Ok(KnownNames {
        tables: tables
            .iter()
            .map(|row| (row.get("schema"), row.get("name")))
            .collect(),
        roles,
    })
}
