//! The waiting and running operations of one server, and its idle sessions.

use std::{
    any::Any,
    collections::BTreeMap,
    marker::PhantomData,
    sync::{
        Arc, Weak,
        atomic::{AtomicU64, Ordering},
    },
};

use futures::{FutureExt, future::BoxFuture};
use parking_lot::Mutex;
use tokio::{
    sync::{Notify, oneshot},
    task::JoinSet,
};

use super::policy::{BUDGET, Decision, Request, Running, Work, decide, is_only_examination};

#[derive(Default)]
pub(super) struct Scheduler {
    state: Mutex<State>,
    /// IDs rise, so they also order the waiting operations and the idle sessions by age.
    next_id: AtomicU64,
    /// Notified when a queue has become empty.
    emptied: Notify,
    /// Each [`CountedConnection`] holds a weak reference. Dropping one needs no lock, so a session can close under `state`.
    connections: Arc<()>,
    /// The identity of the server that has last taken this scheduler.
    pub(super) identity: Mutex<String>,
}

#[derive(Default)]
struct State {
    /// The waiting operations, by request. No queue is empty. A queue moves to the end when it is served, so
    /// namespaces take turns.
    queues: Vec<(Request, BTreeMap<u64, oneshot::Sender<()>>)>,
    running: Vec<Running>,
    idle: BTreeMap<u64, Box<dyn Any + Send>>,
}

impl State {
    /// Starts the operations that may start.
    fn dispatch(&mut self) {
        self.queues.retain(|(_, waiting)| !waiting.is_empty());

        while let Some(index) = self.next_queue() {
            let (request, mut waiting) = self.queues.remove(index);
            if let Some((id, start)) = waiting.pop_first() {
                self.running.push(Running {
                    id,
                    request: request.clone(),
                    is_slow: false,
                });
                // An operation that was cancelled meanwhile is removed when its turn is dropped.
                start.send(()).unwrap_or_default();
            }

            if !waiting.is_empty() {
                self.queues.push((request, waiting));
            }
        }
    }

    /// The index of the queue whose first operation may start now.
    fn next_queue(&mut self) -> Option<usize> {
        self.queues.sort_by_key(|(request, _)| request.work.rank());
        // Many namespaces' polls would otherwise take each free connection before a proof has enough.
        let must_checks_wait = self
            .running
            .iter()
            .any(|other| other.request.work == Work::Check)
            && self.queues.iter().any(|(request, _)| {
                is_only_examination(request, &self.running)
                    && decide(request, &self.running) != Decision::Skip
            });

        let mut is_reserved = false;
        self.queues.iter().position(|(request, _)| {
            if must_checks_wait && request.work == Work::Check {
                return false;
            }
            let decision = decide(request, &self.running);
            is_reserved |= decision == Decision::Reserve;
            decision == Decision::Overtake || decision == Decision::Start && !is_reserved
        })
    }
}

impl Scheduler {
    /// Changes the state, and then starts the operations that may start.
    fn update(&self, change: impl FnOnce(&mut State)) {
        let mut state = self.state.lock();
        change(&mut state);

        let queues = state.queues.len();
        state.dispatch();
        if state.queues.len() < queues {
            self.emptied.notify_waiters();
        }
    }

    /// Waits until the operation may start.
    pub(super) async fn enter(self: &Arc<Self>, request: Request) -> Turn {
        let id = self.next_id.fetch_add(1, Ordering::Relaxed);
        let slow_after = request.work.slow_after();

        // Created first, so that a cancelled operation leaves its queue.
        let mut turn = Turn {
            scheduler: Arc::clone(self),
            id,
            timer: JoinSet::new(),
        };

        let (start, started) = oneshot::channel();
        self.update(
            |state| match state.queues.iter_mut().find(|(other, _)| *other == request) {
                Some((_, waiting)) => waiting.extend([(id, start)]),
                None => state.queues.push((request, BTreeMap::from([(id, start)]))),
            },
        );

        // It cannot fail, because only dropping the turn removes the sender unused.
        started.await.unwrap_or_default();

        let scheduler = Arc::clone(self);
        let slow = tokio::time::sleep(slow_after);
        turn.timer.spawn(async move {
            slow.await;
            scheduler.update(|state| {
                state
                    .running
                    .iter_mut()
                    .for_each(|other| other.is_slow |= other.id == id);
            });
        });

        turn
    }

    pub(super) fn is_waiting(&self, request: &Request) -> bool {
        self.state
            .lock()
            .queues
            .iter()
            .any(|(other, _)| other == request)
    }

    /// Returns once no operation with one of these requests waits.
    pub(super) async fn until_none_waits(&self, requests: &[Request]) {
        loop {
            // Created first, so that it misses no notification.
            let emptied = self.emptied.notified();
            if !requests.iter().any(|request| self.is_waiting(request)) {
                return;
            }
            emptied.await;
        }
    }

    /// The turns stay within the budget, so closing idle sessions always makes enough room.
    pub(super) fn count_connection(&self) -> CountedConnection {
        let mut state = self.state.lock();
        while Arc::weak_count(&self.connections) >= BUDGET && state.idle.pop_first().is_some() {}
        CountedConnection {
            _count: Arc::downgrade(&self.connections),
        }
    }

    pub(super) fn keep<T: Send + 'static>(self: Arc<Self>, session: T) -> Idle<T> {
        let id = self.next_id.fetch_add(1, Ordering::Relaxed);
        self.state.lock().idle.insert(id, Box::new(session));
        Idle {
            scheduler: self,
            id,
            session: PhantomData,
        }
    }
}

/// The connections that an operation may open, until this is dropped. Never wait for a turn while holding another.
pub struct Turn {
    scheduler: Arc<Scheduler>,
    id: u64,
    /// Marks the operation as slow.
    timer: JoinSet<()>,
}

impl Turn {
    /// Returns `operation` unstarted, and keeps the turn until it has ended or is dropped.
    pub fn during<'a, T>(self, operation: impl Future<Output = T> + Send + 'a) -> BoxFuture<'a, T> {
        async move {
            let _turn = self;
            operation.await
        }
        .boxed()
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        self.scheduler.update(|state| {
            state.running.retain(|other| other.id != self.id);
            for (_, waiting) in &mut state.queues {
                waiting.remove(&self.id);
            }
        });
    }
}

/// Counts as one open connection of its server, until it is dropped. The default counts nowhere.
#[derive(Default)]
pub struct CountedConnection {
    _count: Weak<()>,
}

/// An open session without work, which only this handle can take back. It closes when the handle is dropped, or when
/// a new connection needs its room.
pub struct Idle<T> {
    scheduler: Arc<Scheduler>,
    id: u64,
    session: PhantomData<fn() -> T>,
}

impl<T: 'static> Idle<T> {
    /// Returns the session, unless it was closed to make room. From now on it counts as a connection of the caller's
    /// turn.
    pub fn take(self) -> Option<T> {
        let session = self.scheduler.state.lock().idle.remove(&self.id)?;
        session.downcast().ok().map(|session| *session)
    }
}

impl<T> Drop for Idle<T> {
    fn drop(&mut self) {
        self.scheduler.state.lock().idle.remove(&self.id);
    }
}
