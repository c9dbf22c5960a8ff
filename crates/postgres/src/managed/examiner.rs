//! The phases of a managed guard's proof, in the order in which [`Examiner::run`] calls them.

use fencedlock_core::{
    api::{GuardMode, Reason},
    epoch::EpochFloor,
};
use fencedlock_rules::findings::finding::{Finding, FindingReason, Obstacle};
use fencedlock_store::{Examination, ExamineError, StoreError, sql_rules};
use tokio::time::Instant;

use super::{audit::GuardAudit, backend::Postgres};
use crate::{
    Session,
    audit::{
        bypass, bypass::DatabaseFacts, event_triggers, hypertables, logins, ownership,
        publications::Publication, server, server::Subject, sharing,
    },
    connection::settings::ConnectionConfig,
    guard,
    guard::{
        Epochs, GuardTemplate, activate, checked, install, keys, observed, opening, roles_in_use,
        termination,
    },
    monitor::snapshot::{Digests, digest},
    proof::takes,
};

/// One run of a proof. On failure, `examination` keeps the findings so far.
pub(super) struct Examiner<'a> {
    pub(super) backend: &'a Postgres,
    pub(super) session: &'a mut Session,
    pub(super) target: &'a ConnectionConfig,
    /// The reads of other proofs that began at or after this time may be used.
    pub(super) since: Instant,
    /// The declared guard.
    pub(super) template: &'a GuardTemplate,
    pub(super) installed: guard::InstalledGuard,
    pub(super) examination: &'a mut Examination,
}

impl Examiner<'_> {
    /// Audits the privileges, installs what the guard lacks, inspects the server, and probes the guard.
    /// `settled` is the result of applying `floor` before the proof.
    pub(super) async fn run(
        mut self,
        floor: Option<EpochFloor>,
        settled: Result<(), StoreError>,
    ) -> Result<(), ExamineError> {
        let backend = self.backend;
        // Before any step that may keep failing while activations enforce the guard.
        self.record_home().await?;

        // Audit first, because the installation would hide that a new partition was unguarded until now.
        let facts = backend
            .database
            .facts(self.session, self.since)
            .await
            .map_err(bypass::audit_failed)?;
        let mut audit = self.audit(&facts).await?;

        // An opened or removed guard promises nothing, and the installation revokes what `open-copy` granted. So
        // such a guard is audited again after the installation, and only that audit is reported.
        let was_lifted = self.is_enforcement_lifted();
        if !was_lifted {
            self.examination
                .findings
                .extend(audit.results(&backend.spec));
        }
        self.examination.exempt_logins = Some(audit.exemptions.logins());
        self.examination.refused_logins.clone_from(&audit.logins);

        self.find_other_guards().await?;
        let is_sound = self.examination.is_sound();

        self.install(is_sound).await?;
        if self.installed.record.is_some() {
            backend.database.forget_missing_guard(&backend.declaration);
        }

        let outdated = self
            .installed
            .outdated_record(self.template, &backend.declaration);
        if self.examination.findings.unfinished().is_some() && outdated.is_none() {
            return Ok(());
        }
        self.examination
            .findings
            .add_notes(audit.exemptions.notes());

        if is_sound
            && backend
                .adopt(self.session, self.installed.record.as_ref())
                .await?
        {
            self.reread().await?;
        }

        if was_lifted && is_sound {
            audit = self.audit(&facts).await?;
            self.examination
                .findings
                .extend(audit.results(&backend.spec));
        }

        // The installation may have created the fence, or changed its kind.
        settled?;
        self.apply_floor(floor).await?;

        self.installed.require_tables()?;
        keys::require_key_columns(self.template, &self.installed)
            .map_err(ExamineError::VoidsProof)?;

        self.inspect_server(&audit)
            .await
            .map_err(bypass::audit_failed)?;
        self.report_sharing_limit(&audit).await;

        if is_sound {
            takes::check_execute_privilege(self.session, self.template).await?;
        }
        self.read_guard_state().await?;
        self.maintain_keys(is_sound).await?;

        self.probe_or_count_writers(&audit, is_sound).await?;
        self.examination.findings.extend(
            self.template
                .has_keys()
                .then(sql_rules::ticket_order_not_checked),
        );
        Ok(())
    }

    /// Adds the limit `UnclaimedWritesPass`, with its fix if that can be read.
    async fn report_sharing_limit(&mut self, audit: &GuardAudit) {
        let spec = &self.backend.spec;
        let limit = audit.sharing.limit(spec);
        let tables = sharing::oids(&self.installed);

        let with_fix =
            ownership::with_fix(self.session, limit.clone(), &tables, &spec.writer_roles).await;
        self.examination.findings.extend(with_fix.unwrap_or(limit));
    }

    /// Probes a sound, current guard in mode Enforce. In mode Observe, reads the writers that the guard has counted instead.
    async fn probe_or_count_writers(
        &mut self,
        audit: &GuardAudit,
        is_sound: bool,
    ) -> Result<(), ExamineError> {
        let backend = self.backend;
        let (session, template, installed) = (&*self.session, self.template, &self.installed);

        if backend.mode == GuardMode::Observe {
            self.examination.observed_writers =
                observed::writers(session, template, &installed.tables).await?;
        } else if is_sound && self.examination.findings.unproven().is_none() {
            activate::ensure_replicated(self.session).await?;
            let target = (self.target, self.since);
            backend
                .probe(
                    target,
                    self.session,
                    template,
                    installed,
                    &audit.sharing,
                    self.examination,
                )
                .await?;
        }
        Ok(())
    }

    /// Records in an installed guard that an operator uses this database.
    async fn record_home(&self) -> Result<(), ExamineError> {
        if let Some(record) = &self.installed.record {
            opening::record_home(self.session, &self.backend.names, record)
                .await
                .map_err(bypass::audit_failed)?;
        }
        Ok(())
    }

    /// Whether the guard should enforce, but was opened or removed.
    fn is_enforcement_lifted(&self) -> bool {
        self.backend.mode == GuardMode::Enforce
            && self
                .installed
                .record
                .as_ref()
                .is_some_and(|record| !record.is_closed())
    }

    /// Reads the installed guard again, after a step has changed it.
    async fn reread(&mut self) -> Result<(), StoreError> {
        self.installed = guard::read(self.session.reader(), self.template).await?;
        Ok(())
    }

    /// Finds the ways to write without a valid claim.
    async fn audit(&self, facts: &DatabaseFacts) -> Result<GuardAudit, ExamineError> {
        let declared = (
            &self.backend.spec,
            self.backend.spec.exempt_members_of.as_slice(),
        );
        let audit = GuardAudit::read(
            self.session,
            facts,
            self.template,
            declared,
            &self.installed,
        )
        .await;
        audit.map_err(bypass::audit_failed)
    }

    /// Adds the other guards in this database, and reports one that conflicts with this guard.
    async fn find_other_guards(&mut self) -> Result<(), StoreError> {
        let Postgres {
            database, names, ..
        } = self.backend;
        let shared =
            install::conflicting_guard(&self.session.client, self.template, &self.installed.tables)
                .await?;

        self.examination
            .findings
            .add(&FindingReason::TargetShared, shared);
        self.examination.others = database
            .other_guards(self.session, self.since, &names.boundary)
            .await?;
        Ok(())
    }

    /// Installs what a sound guard lacks. Ends the proof early if the guard cannot be installed there.
    async fn install(&mut self, is_sound: bool) -> Result<(), ExamineError> {
        let backend = self.backend;
        let publication =
            Publication::find(self.session, self.template, &backend.accepted_effects).await?;
        if is_sound
            && self
                .installed
                .differences(self.template, &backend.declaration)
                .is_incomplete
        {
            let withheld = publication.as_ref().and_then(Publication::obstacle);
            let outcome = match withheld {
                Some(effect) => Err(StoreError::refused(effect.refusal())),
                None => backend.install(self.session, self.template).await,
            };

            match (outcome, withheld) {
                (Ok(()), _) => self.reread().await?,
                (Err(refusal @ StoreError::Refused(_)), _) if self.keep_outdated(&refusal) => {}
                (Err(_), Some(effect)) => {
                    self.examination
                        .withhold(effect, self.installed.has_guard());
                    return Ok(());
                }
                (Err(error), None) => return self.explain_failed_installation(error).await,
            }
        }

        self.examination
            .findings
            .add_notes(publication.map(|publication| publication.effect.note()));
        Ok(())
    }

    /// If the guard only lacks the upgrade that was refused, reports that it cannot be proven, and returns true. The
    /// attempt then continues without probes, because the guard's floor, keys and counts still need their upkeep.
    fn keep_outdated(&mut self, refusal: &StoreError) -> bool {
        let declaration = &self.backend.declaration;
        let Some(record) = self.installed.outdated_record(self.template, declaration) else {
            return false;
        };

        let message = if record.is_manual() {
            format!(
                "the manually installed guard is from an earlier version or spec, so it cannot be proven: apply the \
                 output of `fencedlock guard print{}` again",
                self.template.epochs.print_flag()
            )
        } else {
            format!("the guard is outdated, and {refusal}")
        };

        // The operator's own upgrade may succeed at the next attempt, so the last proof counts until it expires. That
        // does not hold for a guard without the snapshot check.
        self.examination.voids_proof |= record.is_manual() || !record.records_claim_time;
        let findings = &mut self.examination.findings;
        if record.is_manual() {
            findings.push(Finding::failed_check(message, None));
        } else {
            // An unfinished attempt is repeated soon.
            findings.end_early(Obstacle::failure(refusal.fault()), message);
        }
        true
    }

    /// Names an extension or event trigger that may be the cause.
    async fn explain_failed_installation(&mut self, error: StoreError) -> Result<(), ExamineError> {
        if let Some(cause) = hypertables::obstacle(self.template, &self.installed.tables) {
            self.examination
                .findings
                .end_early(Obstacle::named(Reason::NotSupported), cause);
            self.examination.voids_proof = true;
            return Ok(());
        }

        match (error, self.installed.failure()) {
            (StoreError::Refused(cause), Some(failure)) => Err(ExamineError::VoidsProof(
                cause.refusal(format!("{failure}, and {cause}")),
            )),
            (error @ StoreError::Refused(_), None)
                if install::privilege_problems(self.session, &self.installed)
                    .await
                    .is_ok_and(|missing| missing.is_empty()) =>
            {
                Err(event_triggers::explain(self.session, error).await.into())
            }
            (error, _) => Err(error.into()),
        }
    }

    /// Applies `spec.epochFloor` to a guard whose owners move the fence themselves.
    async fn apply_floor(&mut self, floor: Option<EpochFloor>) -> Result<(), StoreError> {
        if let Some(floor) = floor
            && let Some(record) = &self.installed.record
            && !record.is_moved_by_operator()
            && self
                .backend
                .raise_floor(self.session, record, floor)
                .await?
        {
            self.reread().await?;
        }
        Ok(())
    }

    /// Adds the server's identity, durability and limits, and tells the poller what this proof saw.
    async fn inspect_server(&mut self, audit: &GuardAudit) -> Result<(), StoreError> {
        let Postgres {
            database,
            names,
            spec,
            mode,
            ..
        } = self.backend;
        let (session, template, installed) = (&*self.session, self.template, &self.installed);

        let guard = self
            .backend
            .polled()
            .snapshot(session, installed)
            .await?
            .digests;
        let server = server::inspect(session, installed, Subject::Guard(template)).await?;
        let audit = Some(digest(&audit.findings(spec)));
        let examined = Digests {
            audit,
            server: Some(digest(&server.risks)),
            ..guard
        };
        database.poller.record_examined(&names.boundary, examined);

        self.examination.server = server.identity;
        let findings = &mut self.examination.findings;
        findings.add(&FindingReason::NotDurable, server.not_durable);
        findings.extend(server.limits);
        findings.add_notes(server.notes.into_iter().chain(server.service_note));

        if let Some(record) = &installed.record {
            findings.extend(
                roles_in_use::record_and_evaluate(session, template, spec, record)
                    .await?
                    .limit,
            );
            findings.extend(sharing::no_claim_seen(template, record));
        }
        findings.add_notes(logins::note(session, *mode, spec, installed).await?);
        Ok(())
    }

    /// Adds the guard's hash, fence and refusal counts, and whether a stalled owner can be terminated.
    async fn read_guard_state(&mut self) -> Result<(), StoreError> {
        let (session, template, installed) = (&*self.session, self.template, &self.installed);
        let (examination, record) = (&mut *self.examination, installed.record.as_ref());
        examination.guard = installed.hash.clone().unwrap_or_default();
        examination.fence = installed.fence(&template.names);
        examination.refused_takes = record
            .and_then(|record| u64::try_from(record.takes.refused).ok())
            .unwrap_or_default();
        examination.refused = record.and_then(|record| u64::try_from(record.refused).ok());

        (examination.last_refused, examination.refusal_detail) = observed::last_refused(
            session,
            template,
            record.and_then(|record| record.last_refused),
        )
        .await?;

        if let Some(record) = record {
            if template.epochs != Epochs::Operator {
                termination::collect(
                    session,
                    &template.names,
                    &self.backend.database.terminations,
                )
                .await?;
            }

            let obstacle =
                termination::obstacle(session, &self.backend.names, &self.backend.spec, record)
                    .await?;
            examination
                .findings
                .add(&FindingReason::CannotTerminate, obstacle);
        }
        Ok(())
    }

    /// Deletes the expired fences of keys, and counts the others.
    async fn maintain_keys(&mut self, is_sound: bool) -> Result<(), StoreError> {
        let Some(record) = self
            .installed
            .record
            .as_ref()
            .filter(|record| record.keys.is_some())
        else {
            return Ok(());
        };

        if is_sound {
            let retention = sql_rules::key_retention(self.backend.spec.key_retention);
            let failure = keys::sweep(self.session, self.template, retention)
                .await
                .err();
            let note = failure.map(|error| format!("expired keys were not deleted: {error}"));
            self.examination.findings.add_notes(note);
        }

        self.examination
            .findings
            .add_notes(checked::unchecked_claims(self.session, self.template).await?);
        self.examination.keys = Some(keys::summary(self.session, self.template, record).await?);
        Ok(())
    }
}
