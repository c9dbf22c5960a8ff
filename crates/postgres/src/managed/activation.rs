//! Reads and moves the fence of a managed guard. An activation first repairs an incomplete guard.

use fencedlock_core::{
    api::GuardMode,
    epoch::{Epoch, Holder},
};
use fencedlock_store::{
    Activation, ExamineError, Observation, Owner, QueuedFenceRead, StoreError, blocked,
    scheduler::Work, sql_rules,
};
use tokio::time::Instant;

use super::backend::{Postgres, install_error};
use crate::{
    Session,
    audit::{bypass, publications::Publication},
    guard,
    guard::{Epochs, activate, checked, install, install::InstallError, restore::LoadState},
};

impl Postgres {
    /// Waits for a connection in the queue that suits this activation, and moves the fence to `owner`.
    pub(super) async fn run_activation(&self, owner: &Owner) -> Result<Activation, StoreError> {
        let epoch = owner.epoch;

        // Hundreds of new boundaries would otherwise connect at each retry, only to find their guards still missing.
        let is_installing = self.database.is_guard_missing(&self.declaration, epoch);
        let (mut session, mut turn) = if is_installing {
            self.database.for_installation(&self.declaration).await?
        } else if blocked::is_blocked(&self.blocked, self.names.plain("fence"), epoch) {
            let Some(connected) = self
                .database
                .for_slow_activation(Work::BlockedTakeover)
                .await?
            else {
                return Ok(sql_rules::blocked_by_queue());
            };
            connected
        } else {
            self.database.for_activation(&self.declaration).await?
        };

        let mut record = self.read_record(&session).await?;
        if record.is_none() && !is_installing {
            self.database.record_missing_guard(&self.declaration, epoch);
            self.database.pool.release(session);
            drop(turn);
            (session, turn) = self.database.for_installation(&self.declaration).await?;
            record = self.read_record(&session).await?;
        }

        // Boxed, so that the activations in the queue stay small.
        let outcome = Box::pin(self.activate_on(&mut session, record, owner)).await?;

        // A blocked activation may have left a COMMIT waiting.
        if !matches!(outcome, Activation::Blocked(_)) {
            self.database.pool.release(session);
        }
        drop(turn);
        Ok(outcome)
    }

    /// Repairs the guard if necessary, moves its fence, and closes it if it was opened. `record` is the fence's row.
    async fn activate_on(
        &self,
        session: &mut Session,
        record: Option<guard::FenceRecord>,
        owner: &Owner,
    ) -> Result<Activation, StoreError> {
        let (epoch, holder) = (owner.epoch, owner.holder.as_ref());
        let incarnation = self
            .confirm_incarnation(session, record.as_ref(), owner)
            .await?;

        if record
            .as_ref()
            .is_some_and(|record| record.takes.are_enabled)
            && let Some(outcome) = self
                .disable_takes(session, incarnation, epoch, holder)
                .await?
        {
            return Ok(outcome);
        }

        if record.as_ref().is_some_and(|record| record.keys.is_some()) {
            // Takes keep raising the epoch, so it is compared only after the guard was replaced.
            self.confirm_kind_of_fence(false).await?;
        } else if let Some(ahead) = record
            .as_ref()
            .and_then(|record| record.fence_above(&self.names, epoch))
        {
            // Neither wait for nor terminate the later owner's transactions.
            return Ok(Activation::Superseded(ahead));
        }

        let guarded = self.ensure_guard(session).await;
        if record.is_none() {
            guarded.clone()?;
        }

        let outcome = self.move_fence(session, incarnation, epoch, holder).await;
        let outcome = match outcome {
            // The installed guard differs from the declared one. The transaction that blocked the
            // installation may just have been terminated.
            Ok(Activation::Activated | Activation::Unchanged) if guarded.is_err() => {
                self.ensure_guard(session).await?;
                // Wait again: the guard that was just installed must reach a synchronous standby too.
                activate::ensure_replicated(session).await.and(outcome)
            }
            outcome => outcome,
        }?;

        if matches!(outcome, Activation::Activated | Activation::Unchanged)
            && self.is_opened(record.as_ref())
        {
            self.adopt(session, record.as_ref()).await?;
            activate::ensure_replicated(session).await?;
        }
        Ok(outcome)
    }

    /// Returns the incarnation in which the fence may be moved to `owner`. In a new one the fence may have gone back, so
    /// it does not show whether `owner` was replaced, and the API server is asked.
    pub(super) async fn confirm_incarnation(
        &self,
        session: &Session,
        record: Option<&guard::FenceRecord>,
        owner: &Owner,
    ) -> Result<Option<i64>, StoreError> {
        let Some(record) = record else {
            return Ok(None);
        };

        if record.is_from_other_incarnation {
            let load = LoadState::read(session.reader(), &self.names).await?;
            load.require_own_tables(&self.names)?;
            self.database
                .access()
                .confirm_owner(self.lock_name(), owner)
                .await?;
        }
        Ok(record.incarnation)
    }

    /// Removes the `take` function, because the lock has a Lease now. Returns the activation's result if it
    /// cannot continue.
    async fn disable_takes(
        &self,
        session: &mut Session,
        incarnation: Option<i64>,
        epoch: Epoch,
        holder: Option<&Holder>,
    ) -> Result<Option<Activation>, StoreError> {
        let template = self.template(session, Epochs::Operator);
        let mut closed = install::disable_takes(session, &template).await;

        if let Err(InstallError::Busy(_)) = closed {
            // A worker stalls between `take` and COMMIT. Moving the fence terminates it; the caller checks
            // the fence again afterwards.
            if let outcome @ (Activation::Blocked(_) | Activation::Superseded(_)) =
                self.move_fence(session, incarnation, epoch, holder).await?
            {
                return Ok(Some(outcome));
            }
            closed = install::disable_takes(session, &template).await;
        }

        closed
            .map(|()| None)
            .map_err(|error| install_error(error, Epochs::Operator))
    }

    /// Moves the fence, and tracks how long the activation has been blocked.
    pub(super) async fn move_fence(
        &self,
        session: &mut Session,
        incarnation: Option<i64>,
        epoch: Epoch,
        holder: Option<&Holder>,
    ) -> Result<Activation, StoreError> {
        let takeover = activate::Takeover {
            incarnation,
            ..self.takeover()
        };
        blocked::track(&self.blocked, self.names.plain("fence"), epoch, |since| {
            activate::activate(session, &takeover, epoch, holder, since)
        })
        .await
    }

    pub(super) fn takeover(&self) -> activate::Takeover<'_> {
        activate::Takeover {
            names: &self.names,
            patience: self.patience(),
            terminations: &self.database.terminations,
            incarnation: None,
        }
    }

    /// Makes sure that the declared names carry the guard, and installs or repairs it otherwise. A table that
    /// does not exist is skipped: the next owner may be the migration that creates it.
    async fn ensure_guard(&self, session: &mut Session) -> Result<(), StoreError> {
        let template = self.template(session, Epochs::Operator);
        if template.layout.lists_no_tables() {
            // Nothing would check the owner of a Lease.
            checked::require_keys(&template)?;
        }

        let installed = guard::read_without_canary(session.reader(), &template).await?;
        if self.mode == GuardMode::Observe && installed.record.is_some() && !installed.has_keys() {
            return Ok(());
        }
        if let Some(other) = installed
            .missing
            .iter()
            .find(|missing| missing.is_other_relation)
        {
            return Err(other.error.clone());
        }

        let unguarded = installed.unguarded_tables(&template, &self.declaration);
        let is_guarded = installed.mode(&template) == Some(self.mode)
            && !installed.has_keys()
            && !unguarded.iter().any(|table| table.is_root);
        if is_guarded && unguarded.is_empty() {
            return Ok(());
        }

        let publication = Publication::find(session, &template, &self.accepted_effects).await?;
        if let Some(refusal) = publication.as_ref().and_then(Publication::refusal) {
            return Err(StoreError::refused(refusal));
        }

        for change in installed.differences(&template, &self.declaration).altered {
            tracing::warn!(
                boundary = self.names.boundary,
                change,
                "repairing the guard before an activation"
            );
        }

        let lost = self.lost_generation(installed.record.as_ref()).await?;
        let writers = &self.spec.writer_roles;
        match install::install(session, &template, &self.declaration, lost, self.history).await {
            // A partition that writers reach only through its guarded parent delays no owner. The proof
            // reports it.
            Err(InstallError::Failed(_))
                if is_guarded && !bypass::may_write(session, &unguarded, writers).await? =>
            {
                Ok(())
            }
            repaired => repaired.map_err(|error| install_error(error, Epochs::Operator)),
        }
    }

    pub(super) async fn enter_fence_read(&self) -> Result<QueuedFenceRead<'_>, StoreError> {
        let requested = self.database.record_fence_read(&self.declaration);
        let turn = self
            .database
            .pool
            .tenant
            .enter_unless_down(Work::Takeover)
            .await?;
        Ok(turn.during(self.read_fence(requested)))
    }

    async fn read_fence(&self, requested: Instant) -> Result<Observation, StoreError> {
        let (_, session) = self
            .database
            .pool
            .connect(requested)
            .await
            .map_err(ExamineError::into_inner)?;
        let record = self.read_record(&session).await?;
        self.database.pool.release(session);

        Ok(Observation {
            trusted: record.is_some(),
            fence: record.and_then(|record| record.fence(&self.names)),
        })
    }
}
