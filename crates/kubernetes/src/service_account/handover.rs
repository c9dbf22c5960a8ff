//! Activates an owner: close, confirm, drain, open. Each call advances as far as it can without waiting for
//! the drain, so any operator replica can continue from the Role.

use std::time::Duration;

use fencedlock_core::api::{GuardMode, Reason};
use fencedlock_store::{Activation, Handover, Owner, StoreError};
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use tokio::time::timeout;

use super::{
    context::{AccountGuard, InstalledParts, Milestone, event_id},
    drain::Undrained,
    eligibility::{Ineligibility, unidentified_owner},
    pods,
    probe::{self, Confirmation, Unconfirmed},
    role::RoleError,
    state::{AccountFence, Drain},
};
use crate::objects::api_servers::count_renewed_within;

/// The time allowed for connecting to the API servers, and again for their confirmation.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(2);
/// How long an unreachable API server delays a takeover: four renewal periods of its identity Lease.
const UNREACHABLE_TIMEOUT: SignedDuration = SignedDuration::from_secs(40);

/// The progress of confirming a closed fence.
enum Closure {
    /// The drain has run for `elapsed`. `skipped` describes the servers that did not confirm, if any.
    Draining {
        elapsed: Duration,
        skipped: Option<String>,
    },
    Blocked(Unconfirmed),
}

fn blocked(failure: &Unconfirmed) -> Handover {
    Handover::Finished(Activation::Blocked(format!(
        "a missing confirmation: {failure}"
    )))
}

impl AccountGuard {
    pub async fn advance(
        &self,
        owner: &Owner,
        is_contract_withdrawn: bool,
    ) -> Result<Handover, RoleError> {
        let Some(mut guard) = self.read().await? else {
            let (reason, message) = self.not_enrolled("<namespace>");
            return Ok(Handover::HeldBack(reason, message));
        };

        let version = guard.role.version();
        let before = guard
            .role
            .fence()
            .unwrap_or_else(|| AccountFence::new(owner));
        if let Some(message) = self.conflict(&before) {
            return Ok(Handover::HeldBack(Reason::TargetShared, message));
        }

        let mut fence = before.clone();
        if let Err(current) = fence.advance(owner, &event_id()?, Timestamp::now()) {
            return Ok(Handover::Finished(Activation::Superseded(current)));
        }

        let obstacle = self.obstacle(&guard, &before, owner).await;
        if before.enforces() && !matches!(obstacle, Ok(None)) {
            self.close_without_successor(&mut guard, before.clone(), owner)
                .await?;
        }
        if let Some((reason, message)) = obstacle? {
            return Ok(Handover::HeldBack(reason, message));
        }

        self.apply(&mut guard, &mut fence).await?;
        let may_be_proven = self.has_contract || before.boundary == self.boundary;
        if fence.unsettled.is_some() && may_be_proven && !is_contract_withdrawn {
            let message = "the guard was changed, so requests of other pods may still be in flight";
            return Ok(Handover::WithdrawContract(message.to_owned()));
        }

        if let Some(pending) = self
            .drain_and_open(&mut guard, &mut fence, is_contract_withdrawn)
            .await?
        {
            return Ok(pending);
        }

        // A server that misses the opening only refuses the new owner, so an unreachable one does not block.
        if fence.enforces()
            && guard.installation.is_ok()
            && let Some(failure) = self.confirm(&guard, &fence).await?.failure
            && !matches!(failure, Unconfirmed::Unreachable(_))
        {
            return Ok(blocked(&failure));
        }

        let is_unchanged = guard.role.version() == version;
        Ok(Handover::Finished(if is_unchanged {
            Activation::Unchanged
        } else {
            Activation::Activated
        }))
    }

    /// Confirms a closed fence, and opens it once its drain has ended. Returns `None` if the fence is open now, or else
    /// the handover's state.
    async fn drain_and_open(
        &self,
        guard: &mut InstalledParts,
        fence: &mut AccountFence,
        is_contract_withdrawn: bool,
    ) -> Result<Option<Handover>, RoleError> {
        let Some(drain) = fence.drain.clone() else {
            return Ok(None);
        };

        let (elapsed, skipped) = match self.confirm_closure(guard, fence, &drain).await? {
            Closure::Draining { elapsed, skipped } => (elapsed, skipped),
            Closure::Blocked(failure) => return Ok(Some(blocked(&failure))),
        };
        if elapsed < self.drain_time() {
            let answer = match &skipped {
                Some(cause) => Err(Undrained::MissingServer(cause.clone())),
                None if fence.drains_next_pod() => Err(Undrained::FormerOwnersPod),
                None => self.ask_servers(&drain.id, &guard.account, fence).await,
            };
            if let Err(cause) = answer {
                return Ok(Some(Handover::Draining(format!(
                    "waiting up to {} s for a former owner's requests in flight, because {cause}",
                    self.drain_time().as_secs()
                ))));
            }
        }

        match skipped {
            // Stored first, so that no replica proves the boundary between the withdrawal and the opening.
            Some(message) if fence.unsettled.is_none() => {
                fence.unsettle(&event_id()?);
                guard.role.store(fence).await?;
                return Ok(Some(Handover::WithdrawContract(message)));
            }
            Some(message) if !is_contract_withdrawn => {
                return Ok(Some(Handover::WithdrawContract(message)));
            }
            Some(_) => fence.unsettle(&event_id()?),
            None => {}
        }

        fence.drain = None;
        guard.role.store(fence).await?;
        Ok(None)
    }

    /// The reason not to begin enforcing, or not to admit a new pod.
    async fn obstacle(
        &self,
        guard: &InstalledParts,
        before: &AccountFence,
        owner: &Owner,
    ) -> Result<Option<Ineligibility>, StoreError> {
        let is_known_pod = owner.pod_uid.is_some() && owner.pod_uid == before.pod;
        if self.mode == GuardMode::Observe
            || (before.enforces() && (is_known_pod || owner.holder.is_none()))
        {
            return Ok(None);
        }

        // A missing or open fence may have missed epochs, so it cannot stop a stalled replica by itself.
        if !before.enforces() && self.lock_status().await?.epoch > Some(owner.epoch) {
            return Err(StoreError::refused(format!(
                "epoch {} is no longer the lock's newest",
                owner.epoch
            )));
        }

        let pods = pods::list(&self.client, &guard.account).await?;
        match unidentified_owner(&guard.account, &pods, owner.pod_uid.as_deref()) {
            None if !before.enforces() => self.shared_account(&guard.account, &pods).await,
            obstacle => Ok(obstacle),
        }
    }

    /// Closes the fence on the former owner and starts its drain, although `owner` cannot be admitted. The
    /// drain stays in the Role until an owner can be, so no status shows this epoch as activated.
    async fn close_without_successor(
        &self,
        guard: &mut InstalledParts,
        mut fence: AccountFence,
        owner: &Owner,
    ) -> Result<(), RoleError> {
        let without_pod = Owner {
            pod_uid: None,
            ..owner.clone()
        };
        if fence.pod.is_some()
            && owner.epoch > fence.epoch
            && fence
                .advance(&without_pod, &event_id()?, Timestamp::now())
                .is_ok()
        {
            self.apply(guard, &mut fence).await?;
        }

        if let Some(drain) = &fence.drain {
            self.confirm_closure(guard, &fence, drain).await?;
        }
        Ok(())
    }

    /// Asks every API server whether it enforces this revision of the fence.
    async fn confirm(
        &self,
        guard: &InstalledParts,
        fence: &AccountFence,
    ) -> Result<Confirmation, RoleError> {
        let servers = timeout(
            CONFIRM_TIMEOUT,
            self.kubernetes.servers.connect(&self.client),
        )
        .await;
        let confirmation = match servers.unwrap_or(Err(StoreError::TimedOut(CONFIRM_TIMEOUT))) {
            Ok(servers) => {
                probe::confirm(&servers, &guard.account, &fence.revision(), CONFIRM_TIMEOUT).await
            }
            Err(error) => Confirmation {
                confirmed: 0,
                failure: Some(Unconfirmed::Unreachable(error.to_string())),
            },
        };

        if confirmation.failure.is_some() {
            guard.role.ensure_current().await?;
        }
        Ok(confirmation)
    }

    /// Starts the drain timer once the API servers refuse the former owners.
    async fn confirm_closure(
        &self,
        guard: &InstalledParts,
        fence: &AccountFence,
        drain: &Drain,
    ) -> Result<Closure, RoleError> {
        if let Some(elapsed) = self.shared.elapsed(&drain.id, Milestone::Confirmed) {
            return Ok(Closure::Draining {
                elapsed,
                skipped: None,
            });
        }

        if let Err(defect) = &guard.installation {
            // Deleting the binding is the emergency procedure, so it must not block grants.
            let elapsed = self.shared.reach(&drain.id, Milestone::PartlyConfirmed);
            return Ok(Closure::Draining {
                elapsed,
                skipped: Some(defect.clone()),
            });
        }

        let Confirmation { confirmed, failure } = self.confirm(guard, fence).await?;
        Ok(match failure {
            None => Closure::Draining {
                elapsed: self.shared.reach(&drain.id, Milestone::Confirmed),
                skipped: None,
            },
            Some(failure @ Unconfirmed::Unreachable(_)) => {
                let elapsed = self.shared.reach(&drain.id, Milestone::PartlyConfirmed);
                let running = count_renewed_within(&self.client, UNREACHABLE_TIMEOUT).await;
                let others_are_down =
                    running.is_ok_and(|running| (1..=confirmed).contains(&running));
                if others_are_down || elapsed >= UNREACHABLE_TIMEOUT.unsigned_abs() {
                    Closure::Draining {
                        elapsed,
                        skipped: Some(failure.to_string()),
                    }
                } else {
                    Closure::Blocked(failure)
                }
            }
            Some(failure) => Closure::Blocked(failure),
        })
    }
}
