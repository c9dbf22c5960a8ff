//! Opens a managed guard for `deletionPolicy: Open`, and closes it when a boundary adopts it.

use fencedlock_core::api::GuardMode;
use fencedlock_store::{StoreError, scheduler::Work};
use tokio::time::Instant;

use super::backend::Postgres;
use crate::{
    Session, guard,
    guard::{Epochs, FenceRecord, hand_over, opening},
};

impl Postgres {
    pub(super) async fn open_guard(&self) -> Result<(), StoreError> {
        let (mut session, _turn) = self
            .database
            .session(Work::Takeover, Instant::now())
            .await?;

        let template = self.template(&session, Epochs::Operator);
        if !self.awaits_hand_over(&session).await? {
            opening::open(&mut session, &template, &self.declaration.uid).await?;
        }
        self.database.pool.release(session);
        Ok(())
    }

    pub(super) async fn has_closed_guard(&self) -> Result<bool, StoreError> {
        let (session, _turn) = self
            .database
            .session(Work::Takeover, Instant::now())
            .await?;
        let is_closed = !self.awaits_hand_over(&session).await?
            && guard::read_record(session.reader(), &self.names)
                .await?
                .is_some_and(|record| record.is_closed_or_closing());
        self.database.pool.release(session);
        Ok(is_closed)
    }

    /// Whether the guard is still the application's. Without tables, it refuses no write that an opening would admit.
    async fn awaits_hand_over(&self, session: &Session) -> Result<bool, StoreError> {
        let template = self.template_to_own(session);
        Ok(template.layout.lists_no_tables()
            && hand_over::awaited_from(session, &template).await?.is_some())
    }

    /// Whether the guard should enforce, and was opened.
    pub(super) fn is_opened(&self, record: Option<&FenceRecord>) -> bool {
        self.mode == GuardMode::Enforce && record.is_some_and(FenceRecord::is_open)
    }

    /// Whether the guard has been opened since it was last read. It then rightly accepted probes without a claim.
    pub(super) async fn was_opened_meanwhile(&self, session: &Session) -> bool {
        let record = guard::read_record(session.reader(), &self.names).await;
        record.is_ok_and(|record| self.is_opened(record.as_ref()))
    }

    /// Closes an opened guard, and records this boundary in a manually installed one. Returns whether anything
    /// changed. A process with an outdated cache must not undo an opening, so the API server is asked first.
    pub(super) async fn adopt(
        &self,
        session: &mut Session,
        record: Option<&FenceRecord>,
    ) -> Result<bool, StoreError> {
        let (names, uid) = (&self.names, self.declaration.uid.as_str());
        if self.mode != GuardMode::Enforce
            || !record.is_some_and(|record| record.needs_adoption(uid))
        {
            return Ok(false);
        }

        let [boundary, lock] =
            [&names.boundary, &names.lock].map(|name| name.rsplit('/').next().unwrap_or_default());
        let is_declared = self.database.access().is_declared(boundary, uid, lock);
        if opening::adopt(session, names, uid, is_declared).await? {
            return opening::close(session, names).await.map(|()| true);
        }

        if self.is_opened(record) {
            Err(opening::still_open())
        } else {
            Ok(false)
        }
    }
}
