//! Proves a managed guard: compares it with the declaration, and changes or probes it for the phases in `examiner`.

use std::time::Duration;

use fencedlock_core::{
    epoch::{Epoch, EpochFloor},
    util::text::examples,
};
use fencedlock_rules::{SetupFault, findings::finding::FindingReason};
use fencedlock_store::{
    Activation, Examination, ExamineError, ExamineRequest, MovedBy, Owner, StoreError,
    proof::{Outcome, Probe, ProbeResults},
    restore::GuardHistory,
    sql_rules::{self, PROFILE},
};
use tokio::time::Instant;

use super::{
    backend::{Postgres, install_error},
    examiner::Examiner,
};
use crate::{
    Session,
    audit::{bypass, event_triggers, sharing::Sharing},
    connection::settings::ConnectionConfig,
    guard,
    guard::{
        Epochs, GuardTemplate, checked, failure,
        failure::Repair,
        hand_over, install, keys, opening,
        restore::{self, LoadState},
    },
    proof::{canary, probes, transaction_probes},
    sql_error,
};

/// How long an installation waits for that of another proof, which may be blocked.
const MAX_INSTALLATION_WAIT: Duration = Duration::from_secs(3);

impl Postgres {
    /// Runs a proof of the boundary. It may use the reads of other proofs that began at or after `since`.
    pub(super) async fn run_examination(
        &self,
        request: &ExamineRequest,
        since: Instant,
    ) -> Result<Examination, ExamineError> {
        let (primary, mut session) = self.database.pool.connect(since).await?;
        session.lock_canary(self.names.advisory_lock_key()).await?;

        let report = self
            .examine_on(&mut session, &primary.config, request, since)
            .await?;

        let is_complete = report.findings.unfinished().is_none()
            && report.answers.iter().all(ProbeResults::are_passed);
        if is_complete && session.unlock_canary().await {
            self.database.pool.release(session);
        }
        Ok(report)
    }

    /// Runs the proof on a session that has locked the canary.
    async fn examine_on(
        &self,
        session: &mut Session,
        target: &ConnectionConfig,
        request: &ExamineRequest,
        since: Instant,
    ) -> Result<Examination, ExamineError> {
        hand_over::require_done(session, &self.template_to_own(session))
            .await
            .map_err(bypass::audit_failed)?;

        // Before any read, because the operator may have lost the privileges to read the guard too.
        let repaired = self.restore_privileges(session).await;

        let load = LoadState::read(session.reader(), &self.names).await?;
        load.require_own_tables(&self.names)
            .map_err(ExamineError::VoidsProof)?;

        // Before every check, so that no other fault keeps a revocation from taking effect.
        let (record, settled) = match self.settle_fence(session, request).await {
            Ok(outcome) => outcome,
            Err(error) => return Err(repaired.err().unwrap_or_else(|| error.into())),
        };

        let mut report = Examination {
            fence: record.as_ref().and_then(|record| record.fence(&self.names)),
            ..Examination::begun(PROFILE, String::new(), String::new())
        };
        let template = self.template(session, self.epochs(request.moved_by, record.as_ref()));
        let has_guard = record.is_some_and(|record| !record.guard.is_empty());
        let mut contradicts_proof = false;

        let result = async {
            let repaired = repaired?;
            let installed = self
                .read_to_examine(session, request, &template, &load)
                .await?;
            contradicts_proof = self.is_opened(installed.record.as_ref())
                || self.contradicts_proof(&template, &installed);

            let before = installed.differences(&template, &self.declaration);
            let altered = self.describe_alteration(request, &installed, &before);
            report
                .findings
                .add(&FindingReason::GuardAltered, altered.or(repaired));
            report.guard = installed.hash.clone().unwrap_or_default();
            report.last_claim_at = installed
                .record
                .as_ref()
                .and_then(|record| record.last_claim_at);

            let examiner = Examiner {
                backend: self,
                session,
                target,
                since,
                template: &template,
                installed,
                examination: &mut report,
            };
            examiner.run(request.moved_by.floor(), settled).await
        }
        .await;

        if !report.answers.iter().all(ProbeResults::are_passed) {
            if self.was_opened_meanwhile(session).await {
                return Err(ExamineError::VoidsProof(opening::still_open()));
            }
            self.explain_failed_probes(session, &template, &mut report)
                .await;
        }

        let Err(error) = result else {
            return Ok(report);
        };
        report.voids_proof |= contradicts_proof;
        let keep = sql_rules::keep_partial(request, &report, has_guard);
        report.interrupted(error, keep)
    }

    /// Applies the lock's floor, or admits its owner again after a restart. Returns the fence's row, and whether that
    /// step succeeded. Fails if the row cannot be read.
    async fn settle_fence(
        &self,
        session: &mut Session,
        request: &ExamineRequest,
    ) -> Result<(Option<guard::FenceRecord>, Result<(), StoreError>), StoreError> {
        let Some(record) = guard::read_record(session.reader(), &self.names).await? else {
            return Ok((None, Ok(())));
        };

        let has_moved = match (request.moved_by.floor(), &request.owner) {
            (Some(floor), _) if !record.is_moved_by_operator() => {
                self.raise_floor(session, &record, floor).await
            }
            (None, Some(owner)) => Ok(self.readmit(session, &record, owner).await),
            _ => Ok(false),
        };

        match has_moved {
            Ok(true) => Ok((
                guard::read_record(session.reader(), &self.names).await?,
                Ok(()),
            )),
            outcome => Ok((Some(record), outcome.map(drop))),
        }
    }

    /// Admits the owner again if a restart has only ended its incarnation, so that the proof reports no change. If that
    /// fails, the proof reports a fence without a holder, and the lock's reconcile activates it.
    async fn readmit(
        &self,
        session: &mut Session,
        record: &guard::FenceRecord,
        owner: &Owner,
    ) -> bool {
        let is_at_owner = record
            .fence(&self.names)
            .is_some_and(|fence| fence.epoch == owner.epoch);
        if !(record.is_from_other_incarnation && record.is_moved_by_operator() && is_at_owner) {
            return false;
        }

        let Ok(incarnation) = self.confirm_incarnation(session, Some(record), owner).await else {
            return false;
        };
        self.move_fence(session, incarnation, owner.epoch, owner.holder.as_ref())
            .await
            .is_ok()
    }

    /// Reads the installed guard. Fails if this proof may not change or test it.
    async fn read_to_examine(
        &self,
        session: &Session,
        request: &ExamineRequest,
        template: &GuardTemplate,
        load: &LoadState,
    ) -> Result<guard::InstalledGuard, ExamineError> {
        checked::require_keys(template).map_err(ExamineError::VoidsProof)?;

        let installed = guard::read(session.reader(), template).await?;
        if self.is_opened(installed.record.as_ref()) && request.moved_by == MovedBy::Unknown {
            return Err(ExamineError::VoidsProof(opening::still_open()));
        }
        self.lost_generation(installed.record.as_ref()).await?;

        let declared = (&self.names, &self.declaration);
        restore::require_no_load(session.reader(), declared, self.history, load, &installed)
            .await
            .map_err(ExamineError::classify)?;

        if load
            .record_complete(session, &self.names, &installed)
            .await?
        {
            return Ok(guard::read(session.reader(), template).await?);
        }
        Ok(installed)
    }

    /// Grants the guard the privileges that it has lost, and describes that repair. Fails if they cannot be granted.
    async fn restore_privileges(&self, session: &Session) -> Result<Option<String>, ExamineError> {
        match failure::repair(session, &self.names).await? {
            Some(Repair::Impossible(failure)) => Err(ExamineError::VoidsProof(StoreError::setup(
                SetupFault::PrivilegeMissing,
                failure,
            ))),
            Some(Repair::Done(failure)) => Ok(Some(failure)),
            None => Ok(None),
        }
    }

    /// Whether the installed guard shows that an earlier proof no longer holds, even if this proof is interrupted.
    fn contradicts_proof(
        &self,
        template: &GuardTemplate,
        installed: &guard::InstalledGuard,
    ) -> bool {
        !installed.missing.is_empty()
            || installed.lacks_trigger()
            || installed.mode(template) != Some(self.mode)
            || installed.has_keys() != template.has_keys()
            || keys::require_key_columns(template, installed).is_err()
            || installed
                .record
                .as_ref()
                .is_some_and(|record| record.takes.are_refused())
    }

    /// Adds the likely causes of failed probes to the report.
    async fn explain_failed_probes(
        &self,
        session: &Session,
        template: &GuardTemplate,
        report: &mut Examination,
    ) {
        report
            .findings
            .add_notes(event_triggers::hint(session).await);

        // A probe also fails if the trigger was disabled after it was read. The cause says more than the probe.
        if let Ok(installed) = guard::read(session.reader(), template).await
            && let differences = installed.differences(template, &self.declaration)
            && let Some(altered) =
                self.describe_alteration(&ExamineRequest::default(), &installed, &differences)
        {
            report
                .findings
                .add(&FindingReason::GuardAltered, Some(altered));
            report.answers = None;
        }
    }

    /// Describes how the installed guard was altered, unless a repair was already requested.
    fn describe_alteration(
        &self,
        request: &ExamineRequest,
        installed: &guard::InstalledGuard,
        before: &guard::Differences,
    ) -> Option<String> {
        let gone = sql_rules::missing_guard(
            request,
            installed.record.is_some(),
            &self.names.boundary,
            "database",
        )
        .map(|finding| format!("{finding}, along with its guard"));
        let altered = (!before.altered.is_empty())
            .then(|| examples(&before.altered, before.altered.len(), 240));
        // After a recovery, the user knows that the guard is gone.
        let gone = gone.filter(|_| self.history != GuardHistory::Recovering);
        let changes = gone.or(altered).filter(|_| !request.repair)?;
        Some(format!(
            "{changes}: the installed guard was modified. The operator will reinstall it"
        ))
    }

    /// Probes the real tables and the canary, and adds the results to `examination`.
    pub(super) async fn probe(
        &self,
        (target, since): (&ConnectionConfig, Instant),
        session: &Session,
        template: &GuardTemplate,
        installed: &guard::InstalledGuard,
        sharing: &Sharing,
        examination: &mut Examination,
    ) -> Result<(), StoreError> {
        // Prefer a writer that needs a claim, because more probes apply to it.
        let writers = self.spec.writer_roles.iter().map(String::as_str);
        // Without tables, the operator joins no writer role: that would give it the application's privileges.
        let lists_no_tables = template.layout.lists_no_tables();
        let writer = writers
            .min_by_key(|writer| sharing.admits_unclaimed(writer))
            .filter(|_| !lists_no_tables);

        // Stored after each step, so that a later error loses no failed probe.
        let answers = examination
            .answers
            .insert(probes::on_tables(session, template, installed, sharing).await?);
        answers.extend(transaction_probes::on_guard(session, template).await?);

        // Without a writer role, the operator's role writes, and it is a member of the roles in `sharedWith`.
        let may_omit_claim = writer.map_or_else(
            || template.awaits_claim(),
            |writer| sharing.admits_unclaimed(writer),
        );

        let prove = async {
            let mut results = ProbeResults::default();
            let run = async {
                let (writing, open) = self.database.pool.connect_writers(target, session).await?;
                let mut canary =
                    canary::PostgresCanary::new(template, writer, session, writing, open);
                canary.prove(&PROFILE, may_omit_claim, &mut results).await
            };
            let outcome = run.await;
            (results, outcome)
        };

        // Boundaries with equal canaries share one run of the probes. A guard that differs from its template shares
        // it with no other.
        let guard = if installed.has_canary {
            template.canary_kind()
        } else {
            self.names.boundary.clone()
        };
        let kind = format!("{guard} {writer:?} {may_omit_claim}");
        self.database
            .prove_once((session, since, kind), answers, Box::pin(prove))
            .await?;

        if self.spec.writer_roles.is_empty() {
            let reason = "spec.postgres.writerRoles is empty, so no probe can run: list the roles that \
                          your applications write as";
            answers.add(
                Probe::CurrentAccepted,
                Outcome::Inconclusive(reason.to_owned()),
            );
        }
        Ok(())
    }

    /// The source of the epochs. If the lock is missing or unreadable, the installed functions decide.
    pub(super) fn epochs(&self, moved_by: MovedBy, record: Option<&guard::FenceRecord>) -> Epochs {
        let has_keys = self
            .has_database_epochs
            .unwrap_or_else(|| record.is_some_and(|record| record.keys.is_some()));
        match moved_by {
            MovedBy::Operator => Epochs::Operator,
            _ if has_keys => Epochs::Database,
            MovedBy::Unknown if !record.is_some_and(|record| record.takes.are_enabled) => {
                Epochs::Operator
            }
            MovedBy::Unknown | MovedBy::Owners { .. } => Epochs::Tokens,
        }
    }

    /// Installs, upgrades or repairs the guard.
    pub(super) async fn install(
        &self,
        session: &mut Session,
        template: &GuardTemplate,
    ) -> Result<(), StoreError> {
        let _installing =
            tokio::time::timeout(MAX_INSTALLATION_WAIT, self.database.installing.lock()).await;

        let record = guard::read_record(session.reader(), &self.names).await?;
        let lost = self.lost_generation(record.as_ref()).await?;
        if record.is_some_and(|record| record.keys.is_some() != template.has_keys()) {
            self.confirm_kind_of_fence(template.has_keys()).await?;
        }

        let installed = async {
            install::install(session, template, &self.declaration, lost, self.history).await?;
            let installed = guard::read(session.reader(), template).await?;

            let load = LoadState::read(session.reader(), &self.names).await?;
            let declared = (&self.names, &self.declaration);
            restore::require_no_load(session.reader(), declared, self.history, &load, &installed)
                .await?;
            install::attach_deferred(session, template, &self.declaration, &installed).await
        };
        installed
            .await
            .map_err(|error| install_error(error, template.epochs))
    }

    /// Applies `spec.epochFloor` of an external lock. Tokens acquired under an earlier floor become invalid,
    /// and an owner below the floor loses the fence. With keys, every owner does. Returns whether anything changed.
    pub(super) async fn raise_floor(
        &self,
        session: &mut Session,
        record: &guard::FenceRecord,
        floor: EpochFloor,
    ) -> Result<bool, StoreError> {
        let Ok(floor_epoch) = Epoch::new(floor) else {
            return Ok(false);
        };
        let number = i64::try_from(floor).unwrap_or(i64::MAX);

        let (is_raised, is_closed) = if record.keys.is_some() {
            (true, record.has_applied_floor(floor_epoch))
        } else {
            let is_closed = record
                .fence(&self.names)
                .is_some_and(|fence| fence.epoch >= floor_epoch);
            (record.takes.floor >= number, is_closed)
        };

        if !is_raised {
            // Raise the floor first, or an old token could take the closed fence. Workers refused so far can
            // now succeed, so reset their count.
            let floor = self.names.object("floor");
            let refused = self.names.object("refused_takes");
            let raise = format!("select setval('{floor}', $1), setval('{refused}', 1, false)");
            session
                .client
                .execute(&raise, &[&number])
                .await
                .map_err(|error| sql_error(&error))?;
        }

        if is_closed {
            return Ok(!is_raised);
        }

        let deadline = Instant::now() + self.patience() + Duration::from_secs(2);
        loop {
            match self.move_fence(session, None, floor_epoch, None).await? {
                Activation::Blocked(_) if Instant::now() < deadline => {}
                Activation::Blocked(by) => {
                    return Err(StoreError::refused(format!(
                        "owners below epoch {floor} could not be fenced out: blocked by {by}"
                    )));
                }
                // Any current owner took the fence under the new floor.
                Activation::Activated | Activation::Unchanged | Activation::Superseded(_) => {
                    return Ok(true);
                }
            }
        }
    }
}
