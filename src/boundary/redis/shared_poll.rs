//! One connection and one poll for all boundaries of a namespace that reach a primary with the same login.
//!
//! A boundary joins only after it has logged in and read its snapshot on a connection of its own. The shared
//! poll reports no errors: a boundary that gets no snapshot connects again, and meets the error itself.

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};

use super::{
    cluster,
    error::{Cause, RedisFailure},
    names::RedisNames,
    server::{RedisServer, RedisSession, args},
    snapshot::{self, KeyRead, OtherUsers, Snapshot},
};

/// The time between two rounds.
const PERIOD: Duration = Duration::from_secs(4);
/// The number of times per period that a cluster node's slots are checked.
const SLOT_CHECKS: u32 = 4;

/// A boundary's request for its snapshot of the next round.
type Request = (RedisNames, oneshot::Sender<Snapshot>);

/// The poll of one primary. It runs for as long as it has subscriptions and its connection works.
#[derive(Default)]
pub(super) struct SharedPoll(Mutex<Option<mpsc::UnboundedSender<Request>>>);

impl SharedPoll {
    /// Joins the running poll and closes `session`, or starts to poll on it.
    pub(super) fn join(
        self: Arc<Self>,
        server: &RedisServer,
        session: RedisSession,
        names: &RedisNames,
    ) -> Subscription {
        let mut running = self.0.lock();
        running.take_if(|requests| requests.is_closed());
        let start = || {
            let (requests, receiver) = mpsc::unbounded_channel();
            tokio::spawn(Poller::new(server.clone(), session, names).run(receiver));
            requests
        };
        let requests = running.get_or_insert_with(start).clone();
        drop(running);
        Subscription { names: names.clone(), requests, _poll: self }
    }
}

/// A boundary's share in a poll.
pub(super) struct Subscription {
    names: RedisNames,
    /// Stays closed when the poll is restarted, so that each boundary logs in again.
    requests: mpsc::UnboundedSender<Request>,
    _poll: Arc<SharedPoll>,
}

impl Subscription {
    /// Waits for the next round. Returns `None` if the poll has ended or could not read this boundary's fence.
    pub(super) async fn next_snapshot(&self) -> Option<Snapshot> {
        let (sender, snapshot) = oneshot::channel();
        self.requests.send((self.names.clone(), sender)).ok()?;
        snapshot.await.ok()
    }
}

/// The task that owns the connection.
struct Poller {
    server: RedisServer,
    session: RedisSession,
    /// A key on this server that is never written.
    idle_key: String,
    in_cluster: bool,
    /// The cluster node's slots at the last check.
    slots: String,
    /// The users' rules when `MGET` was denied. Each denial is recorded in `ACL LOG`, so the command is
    /// tried again only after they have changed.
    mget_denied_under: Option<OtherUsers>,
}

impl Poller {
    fn new(server: RedisServer, session: RedisSession, names: &RedisNames) -> Self {
        Self {
            server,
            session,
            idle_key: names.key("never"),
            in_cluster: names.in_cluster,
            slots: String::new(),
            mget_denied_under: None,
        }
    }

    /// Polls until the connection fails, the server loses its role, or no boundary is left.
    async fn run(mut self, mut receiver: mpsc::UnboundedReceiver<Request>) {
        loop {
            let mut requests = Vec::new();
            let collect = async { while receiver.recv_many(&mut requests, usize::MAX).await > 0 {} };
            let is_primary = tokio::select! {
                biased;
                () = collect => return,
                is_primary = self.wait_for_round() => is_primary,
            };
            if !is_primary || self.answer(requests).await.is_err() {
                return;
            }
        }
    }

    /// Returns whether the connection is still open and the server still has its role.
    async fn wait_for_round(&mut self) -> bool {
        if !self.in_cluster {
            return self.session.wait_while_primary(&self.idle_key, PERIOD).await;
        }
        // The wait notices only that the idle key's slot has moved. Any other move starts the round early.
        for _ in 0..SLOT_CHECKS {
            if !self.session.wait_while_primary(&self.idle_key, PERIOD / SLOT_CHECKS).await {
                return false;
            }
            let Ok(nodes) = self.session.query::<String>(&args(["CLUSTER", "NODES"])).await else {
                return false;
            };
            let slots = cluster::own_slots(&nodes);
            if self.slots != slots {
                slots.clone_into(&mut self.slots);
                break;
            }
        }
        true
    }

    async fn answer(&mut self, requests: Vec<Request>) -> Result<(), RedisFailure> {
        let (locks, senders): (Vec<_>, Vec<_>) = requests.into_iter().unzip();
        let tries_mget = locks.len() > 1 && !self.in_cluster && self.mget_denied_under.is_none();
        let key_read = if tries_mget { KeyRead::Together } else { KeyRead::Separately };
        let (server, fences) = match snapshot::read(&self.server, &mut self.session, &locks, key_read).await {
            Err(error) if tries_mget && error.driver_cause().is_some_and(Cause::is_command_unavailable) => {
                let (server, fences) =
                    snapshot::read(&self.server, &mut self.session, &locks, KeyRead::Separately).await?;
                self.mget_denied_under = Some(Arc::clone(&server.other_users));
                (server, fences)
            }
            read => read?,
        };
        self.mget_denied_under.take_if(|users| *users != server.other_users);
        for (sender, fence) in senders.into_iter().zip(fences) {
            if let Ok(fence) = fence {
                // The boundary may have left since its request.
                drop(sender.send(Snapshot { server: server.clone(), fence }));
            }
        }
        Ok(())
    }
}
