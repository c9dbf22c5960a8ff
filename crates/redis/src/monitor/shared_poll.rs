//! One connection and one poll for all boundaries of a namespace that reach a primary with the same login.
//!
//! A boundary joins only after it has logged in and read its snapshot on a connection of its own. The shared
//! poll reports only errors that void a proof. After any other, a boundary connects again and meets the error itself.

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};

use super::snapshot::{self, Fences, KeyRead, ServerState, Snapshot};
use crate::{
    audit::denials::Denial,
    connection::{
        cluster,
        error::{DriverFault, RedisFailure},
        server::{RedisServer, RedisSession, args},
    },
    guard::names::RedisNames,
};

/// The time between two rounds.
const PERIOD: Duration = Duration::from_secs(4);
/// The number of times per period that a cluster node's slots are checked.
const SLOT_CHECKS: u32 = 4;

/// A boundary's request for its snapshot of the next round.
type Request = (RedisNames, oneshot::Sender<Result<Snapshot, Refused>>);

/// The server refused a read for a reason that voids the proof.
pub(crate) struct Refused;

/// The poll of one primary. It runs for as long as it has subscriptions and its connection works.
#[derive(Default)]
pub(crate) struct SharedPoll(Mutex<Option<mpsc::UnboundedSender<Request>>>);

impl SharedPoll {
    /// Joins the running poll and closes `session`, or starts to poll on it.
    pub(crate) fn join(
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

        Subscription {
            names: names.clone(),
            requests,
            _poll: self,
        }
    }
}

/// A boundary's share in a poll.
pub(crate) struct Subscription {
    names: RedisNames,
    /// Stays closed when the poll is restarted, so that each boundary logs in again.
    requests: mpsc::UnboundedSender<Request>,
    _poll: Arc<SharedPoll>,
}

impl Subscription {
    /// Waits for the next round. Returns `None` if the poll has ended or could not read this boundary's fence.
    pub(crate) async fn next_snapshot(&self) -> Option<Result<Snapshot, Refused>> {
        let (sender, snapshot) = oneshot::channel();
        self.requests.send((self.names.clone(), sender)).ok()?;
        tokio::select! {
            biased;
            snapshot = snapshot => snapshot.ok(),
            // A request that is sent while the poll ends may never be dropped.
            () = self.requests.closed() => None,
        }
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
    /// The digest of the users' rules when `MGET` was denied. Each denial is recorded in `ACL LOG`, so the command is
    /// tried again only after they have changed.
    mget_denied_under: Option<String>,
    /// Whether this round reads the other nodes and the log of denials. Only every second round does, because that
    /// needs a connection to each node.
    reads_nodes: bool,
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
            reads_nodes: true,
        }
    }

    /// Polls until the connection fails, the server loses its role, or no boundary is left.
    async fn run(mut self, mut receiver: mpsc::UnboundedReceiver<Request>) {
        loop {
            let mut requests = Vec::new();
            let collect =
                async { while receiver.recv_many(&mut requests, usize::MAX).await > 0 {} };

            let is_primary = tokio::select! {
                biased;
                () = collect => return,
                is_primary = self.wait_for_round() => is_primary,
            };

            if !is_primary || !self.answer(requests).await {
                return;
            }
        }
    }

    /// Returns whether the connection is still open and the server still has its role.
    async fn wait_for_round(&mut self) -> bool {
        if !self.in_cluster {
            return self
                .session
                .wait_while_primary(&self.idle_key, PERIOD)
                .await;
        }

        // The wait notices only that the idle key's slot has moved. Any other move starts the round early.
        for _ in 0..SLOT_CHECKS {
            if !self
                .session
                .wait_while_primary(&self.idle_key, PERIOD / SLOT_CHECKS)
                .await
            {
                return false;
            }

            let Ok(nodes) = self
                .session
                .query::<String>(&args(["CLUSTER", "NODES"]))
                .await
            else {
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

    /// Returns whether the poll can continue.
    async fn answer(&mut self, requests: Vec<Request>) -> bool {
        let (locks, senders): (Vec<_>, Vec<_>) = requests.into_iter().unzip();
        let (server, fences) = match self.read(&locks).await {
            Ok(read) => read,
            Err(error) => {
                for sender in senders.into_iter().filter(|_| error.voids_proof()) {
                    drop(sender.send(Err(Refused)));
                }
                return false;
            }
        };

        // The boundary that supplied the idle key may have stopped polling, so use the key of one that still does.
        if let Some((names, _)) = locks.iter().zip(&fences).find(|(_, fence)| fence.is_ok()) {
            self.idle_key = names.key("never");
        }

        for (sender, fence) in senders.into_iter().zip(fences) {
            // Sending fails only if the boundary has stopped polling.
            match fence {
                Ok(fence) => drop(sender.send(Ok(Snapshot {
                    server: server.clone(),
                    fence,
                }))),
                Err(error) if error.voids_proof() => drop(sender.send(Err(Refused))),
                Err(_) => {}
            }
        }

        true
    }

    async fn read(&mut self, locks: &[RedisNames]) -> Result<(ServerState, Fences), RedisFailure> {
        let tries_mget = locks.len() > 1 && !self.in_cluster && self.mget_denied_under.is_none();
        let key_read = if tries_mget {
            KeyRead::Together
        } else {
            KeyRead::Separately
        };

        let (mut server, fences) =
            match snapshot::read(&self.server, &mut self.session, locks, key_read).await {
                Err(error)
                    if tries_mget
                        && error
                            .driver_cause()
                            .is_some_and(DriverFault::is_command_unavailable) =>
                {
                    let (server, fences) =
                        snapshot::read(&self.server, &mut self.session, locks, KeyRead::Separately)
                            .await?;
                    self.mget_denied_under = Some(server.users.others.clone());
                    (server, fences)
                }
                read => read?,
            };

        self.mget_denied_under
            .take_if(|users| *users != server.users.others);

        if self.reads_nodes {
            server.other_nodes = Some(snapshot::read_other_nodes(&self.server, &server).await);
            // A failure is no evidence about the guard, and the next proof meets it too.
            server.denials = Denial::read_all(&mut self.session)
                .await
                .ok()
                .map(Arc::from);
        }
        self.reads_nodes = !self.reads_nodes;

        Ok((server, fences))
    }
}
