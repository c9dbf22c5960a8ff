//! Voids the claims of a lock whose owners move the fence, after the database may have lost commits
//! (docs/development/design.md, Recovery).

use std::time::Duration;

use fencedlock_core::epoch::{Epoch, EpochFloor, recover::MARGIN};
use fencedlock_store::{Activation, MovedBy, Recovery, StoreError, blocked, scheduler::Work};
use tokio::time::Instant;

use super::backend::Postgres;
use crate::{
    Session, guard,
    guard::{Epochs, FenceRecord, activate, restore::LoadState},
};

impl Postgres {
    pub(super) async fn run_recovery(&self, floor: EpochFloor) -> Result<Recovery, StoreError> {
        let (mut session, _turn) = self.database.session(Work::Repair, Instant::now()).await?;
        let recovery = self.recover_on(&mut session, floor).await?;
        self.database.pool.release(session);
        Ok(recovery)
    }

    async fn recover_on(
        &self,
        session: &mut Session,
        floor: EpochFloor,
    ) -> Result<Recovery, StoreError> {
        LoadState::read(session.reader(), &self.names)
            .await?
            .require_own_tables(&self.names)?;
        let Some(record) = self.read_record(session).await? else {
            return Err(guard_is_lost());
        };
        let epochs = match (record.keys, self.epochs(MovedBy::Unknown, Some(&record))) {
            (Some(_), _) => Epochs::Database,
            (None, Epochs::Tokens) => Epochs::Tokens,
            (None, _) => return Err(guard_is_lost()),
        };

        let template = self.template(session, epochs);
        let installed = guard::read_without_canary(session.reader(), &template).await?;
        let is_intact = installed.is_intact(&template);

        match epochs {
            Epochs::Database if installed.can_void_claims() => {
                self.void_keys(session, floor).await?;
            }
            Epochs::Database if is_intact => return Ok(Recovery::Unsupported),
            Epochs::Database => {}
            Epochs::Tokens | Epochs::Operator => {
                self.raise_floor(session, &record, floor_for_tokens(&record, floor))
                    .await?;
            }
        }

        // An altered guard has had its chance to void the claims, but only a repaired one is believed.
        is_intact
            .then_some(Recovery::Done)
            .ok_or_else(guard_is_lost)
    }

    async fn void_keys(&self, session: &mut Session, floor: EpochFloor) -> Result<(), StoreError> {
        let floor = Epoch::new(floor).map_err(|error| StoreError::refused(error.to_string()))?;
        let deadline = Instant::now() + self.patience() + Duration::from_secs(2);
        let takeover = self.takeover();

        loop {
            let attempt = blocked::track(&self.blocked, self.names.plain("keys"), floor, |since| {
                activate::void_claims(session, &takeover, floor, since)
            });
            match attempt.await? {
                Activation::Blocked(_) if Instant::now() < deadline => {}
                Activation::Blocked(by) => {
                    return Err(StoreError::refused(format!("blocked by {by}")));
                }
                _ => return Ok(()),
            }
        }
    }
}

/// The next proof installs the guard, and the recovery after it then skips the epochs that were lost with it.
fn guard_is_lost() -> StoreError {
    StoreError::refused("the guard must be installed again first")
}

/// The floor that closes the fence. A token may have jumped far beyond the last epoch that the operator saw, so the
/// first call goes above the fence too. Later calls keep that floor, and so spare the owners that took the fence since.
fn floor_for_tokens(record: &FenceRecord, wanted: EpochFloor) -> EpochFloor {
    let present = u64::try_from(record.takes.floor).unwrap_or_default();
    if present >= wanted {
        return present;
    }

    let fence = u64::try_from(record.epoch.max(record.sequence_epoch)).unwrap_or_default();
    wanted.max(fence + MARGIN)
}
