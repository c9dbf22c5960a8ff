//! Polls a boundary's server between proofs, and reports changes that affect the proof or the owner.

use std::{
    collections::BTreeSet,
    time::{Duration, Instant},
};

use backon::{BackoffBuilder, ExponentialBuilder};
use fencedlock_core::{api::GuardMode, epoch::password_hash};
use fencedlock_store::{Change, ChangeCallback, PollCallback, change_detector::fingerprint};

use super::{
    audit::denials::Lockout,
    backend::{Primary, Redis, fence},
    connection::{cluster::Address, error::RedisFailure, server::RedisSession},
    guard::activate::AdmittedOwner,
    monitor::{basis::ProofBasis, shared_poll::Refused, snapshot, snapshot::Snapshot},
};

/// The bounds of the backoff between two attempts to connect.
const MIN_BACKOFF: Duration = Duration::from_millis(250);
const MAX_BACKOFF: Duration = Duration::from_secs(4);

/// The results of the last poll that are not part of the [`ProofBasis`].
#[derive(Default)]
struct LastPoll {
    nodes: BTreeSet<Address>,
    epoch: u64,
    /// The last digest of the other nodes.
    other_nodes: Option<u64>,
}

impl Redis {
    /// Makes the next poll report a change if the server now differs from the last poll. Two equal polls do
    /// not show that nothing changed: a bypass can be removed, proven absent and restored between them.
    pub(super) async fn compare_with_last_poll(
        &self,
        primary: &Primary,
        session: &mut RedisSession,
    ) {
        if self.polled.is_unknown() {
            return;
        }

        let examined = match snapshot::read_one(&primary.server, session, &primary.names).await {
            Ok(snapshot) => self.basis(&snapshot),
            Err(error) if error.voids_proof() => ProofBasis::default(),
            // The proof fails too, and is retried.
            Err(_) => return,
        };

        self.polled.forget_unless(examined);
    }

    fn basis(&self, Snapshot { server, fence }: &Snapshot) -> ProofBasis {
        let (users, keys) = (&server.users, &self.spec.keys);
        let owner = fence
            .users
            .get(&fence.epoch)
            .zip(fence.holder.as_deref().and_then(password_hash));

        ProofBasis {
            server: server.identity.clone(),
            features: server.features.clone(),
            other_users: users.others.clone(),
            owner_commands: users.owner_commands.clone(),
            has_wrong_access: owner.is_some_and(|(user, hash)| users.is_altered(user, hash, keys))
                || users.has_foreign_writer(&self.names, keys),
            has_former_owner: self.mode == GuardMode::Enforce && fence.former_owner().is_some(),
            is_at_risk: fence.is_at_risk,
        }
    }

    /// What a proof would find on the other nodes. `None` if this poll has not read them.
    fn digest_of_other_nodes(&self, Snapshot { server, fence }: &Snapshot) -> Option<u64> {
        let nodes = server.other_nodes.as_ref()?.iter().map(|node| {
            let (features, users) = node.as_ref()?;
            let has_former_owner = self.mode == GuardMode::Enforce
                && self
                    .names
                    .owner_users(&users.names)
                    .range(..fence.epoch)
                    .next()
                    .is_some();
            let has_foreign_writer = users.has_foreign_writer(&self.names, &self.spec.keys);
            Some((
                features,
                &users.others,
                &users.owner_commands,
                has_former_owner,
                has_foreign_writer,
            ))
        });
        Some(fingerprint(nodes.collect::<Vec<_>>()))
    }

    /// Polls until the future is dropped, and reconnects as needed.
    pub(super) async fn poll_forever(self, on_change: ChangeCallback, on_poll: PollCallback) {
        let policy = ExponentialBuilder::new()
            .with_min_delay(MIN_BACKOFF)
            .with_max_delay(MAX_BACKOFF)
            .without_max_times();
        let mut backoff = policy.build();
        let mut last = LastPoll::default();

        // The first poll counts as a change, even if an earlier poller left its result.
        self.polled.forget();

        loop {
            let started = Instant::now();
            let result = self.poll_primary(&mut last, &on_change, &on_poll).await;
            if let Err(error) = &result {
                on_poll(if error.voids_proof() {
                    Ok(None)
                } else {
                    Err(error.to_backend())
                });
            }

            let was_outdated = result.is_ok() && self.polled.is_unknown();
            if result.is_err_and(|error| error.voids_proof())
                && self.polled.update(ProofBasis::default())
            {
                // A new proof meets the same refusal and voids the last one. The next successful poll
                // triggers another one.
                last = LastPoll::default();
                on_change(Change::Guard);
            }

            if was_outdated || started.elapsed() > MAX_BACKOFF {
                backoff = policy.build();
            }
            tokio::time::sleep(backoff.next().unwrap_or(MAX_BACKOFF)).await;
        }
    }

    /// Polls one server for as long as it has the keys.
    async fn poll_primary(
        &self,
        last: &mut LastPoll,
        on_change: &ChangeCallback,
        on_poll: &PollCallback,
    ) -> Result<(), RedisFailure> {
        let (primary, mut session) = self.connect().await?;
        let mut snapshot =
            snapshot::read_one(&primary.server, &mut session, &primary.names).await?;
        if last.other_nodes.is_none() {
            snapshot.server.other_nodes =
                Some(snapshot::read_other_nodes(&primary.server, &snapshot.server).await);
        }

        let poll = self
            .shared
            .polls
            .get_or_default(self.server_key(&primary, primary.topology.run_id.clone()));
        let subscription = poll.join(&primary.server, session, &primary.names);

        let mut reported = None;
        loop {
            self.polled.last_login.confirm();
            on_poll(Ok(None));
            if self.needs_examination(&primary, &snapshot, last).await {
                on_change(Change::Guard);
            }

            let state = snapshot.fence;
            let is_admitted = fence(&state)
                .zip(state.holder)
                .is_some_and(|(fence, holder)| holder.is_empty() || fence.holder.is_some());
            // Report once for each activation: `ACL LOAD` can remove the owner again before the next poll.
            let unfenced = (!is_admitted).then_some(state.lockout_id);
            if unfenced.is_some() && unfenced != reported {
                on_change(Change::Unfenced);
            }
            reported = unfenced;

            snapshot = match subscription.next_snapshot().await {
                // A proof that saw something else may have reached another server, so reconnect.
                // `MGET` reads a key of another type as missing, and the boundary's own read does not.
                Some(Ok(next))
                    if !self.polled.is_unknown()
                        && (next.fence.is_persisted || !state.is_persisted) =>
                {
                    next
                }
                Some(Err(Refused)) => {
                    return Err(RedisFailure::refused(
                        "the server refused the poll".to_owned(),
                    ));
                }
                _ => return Ok(()),
            };
        }
    }

    /// Stores the snapshot's lock-out, and returns whether it has changed. Not every snapshot has the log of denials.
    fn update_lockout(&self, Snapshot { server, .. }: &Snapshot) -> bool {
        match &server.denials {
            Some(denials) if self.mode == GuardMode::Enforce => {
                let users = &server.users.restricted;
                let lockout = Lockout::find(denials, users, &self.names, &self.spec.keys);
                self.polled.update_lockout(lockout.as_ref())
            }
            _ => false,
        }
    }

    /// Compares a snapshot with the last one. After a takeover, retries the nodes that the activation could
    /// not reach.
    async fn needs_examination(
        &self,
        primary: &Primary,
        snapshot: &Snapshot,
        last: &mut LastPoll,
    ) -> bool {
        let epoch = snapshot.fence.epoch;
        let nodes = snapshot.server.nodes.clone();
        let other_nodes = self.digest_of_other_nodes(snapshot).or(last.other_nodes);
        let before = std::mem::replace(
            last,
            LastPoll {
                nodes,
                epoch,
                other_nodes,
            },
        );

        // A new node may know any former owner, and a lost one must be remembered.
        let have_nodes_changed =
            last.nodes != before.nodes || last.other_nodes != before.other_nodes;
        let has_lockout_changed = self.update_lockout(snapshot);
        if self.polled.update(self.basis(snapshot)) || have_nodes_changed || has_lockout_changed {
            return true;
        }

        if before.epoch == epoch {
            return false;
        }

        let holder = snapshot.fence.holder.as_deref().unwrap_or_default();
        let owner = AdmittedOwner {
            epoch,
            holder,
            hash: password_hash(holder),
        };

        let lockouts = self
            .lock_out_on_other_nodes(primary, &self.guard(primary), epoch, Some(&owner), false)
            .await;
        !lockouts.failed_nodes.is_empty() || lockouts.not_durable.is_some()
    }
}
