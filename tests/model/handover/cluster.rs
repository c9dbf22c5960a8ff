//! The Role, two API servers, and the requests that they have admitted and not yet stored.
//!
//! The servers follow the Role's revisions with any delay, but never go back. Every pod always has a write running at
//! each server that admits it. There is no clock, and each write takes the slowest way that these assumptions allow:
//!
//! - It is listed until an operator waits for it. Then it is cancelled, and still on its way to etcd.
//! - A cancelled write is stored before a later barrier through the same server.
//! - No write outlasts a timer that was started after its admission.
//! - A proxy or a lost network keeps requests of a process that has ended, and delivers them at any time. None is kept
//!   beyond a timer that was started after that end.

/// A set of pods, one bit each. It may also hold [`ENDED_PROCESS`].
pub(super) type Pods = u8;
pub(super) const NO_POD: Pods = 0;
pub(super) const A: Pods = 1;
pub(super) const B: Pods = 2;
pub(super) const C: Pods = 4;
/// A replica that never owns the lock.
const STANDBY: Pods = 8;
pub(super) const ALL_PODS: Pods = A | B | C | STANDBY;
/// Not a pod: the process that a [`Restart`] has ended. A server cannot tell it from its pod.
pub(super) const ENDED_PROCESS: Pods = 16;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Drain {
    pub id: usize,
    /// Whether only the timer can end it.
    pub is_full: bool,
}

/// One revision of the Role. The ID of a wait is the revision that began it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Role {
    pub epoch: usize,
    pub pod: Pods,
    /// The pods of all earlier epochs that the Role has recorded.
    pub former: Pods,
    pub enforces: bool,
    pub drain: Option<Drain>,
    /// The ID of the wait for unknown writers, which delays only the proof.
    pub unsettled: Option<usize>,
}

impl Role {
    pub(super) fn admitted(self) -> Pods {
        match (self.enforces, self.drain) {
            (false, _) => ALL_PODS,
            (true, None) => self.pod,
            (true, Some(_)) => NO_POD,
        }
    }
}

/// What a server answers when it is asked for its running requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(super) enum List {
    Complete,
    /// It omits every request, including the reader's own.
    Empty,
    Unreadable,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(super) struct Server {
    /// The revision of the Role that it enforces.
    pub revision: usize,
    pub list: List,
    pub running: Pods,
    /// The writes that have left the list, and that etcd will still store.
    pub cancelled: Pods,
}

impl Server {
    /// Lets the running writes leave the list.
    pub(super) fn cancel_writes(&mut self) {
        self.cancelled |= self.running;
        self.running = NO_POD;
    }
}

/// The replacement of a pod's process. The new one is admitted whenever the pod is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Restart {
    pub pod: Pods,
    /// The pod's last epoch before the restart.
    pub epoch: usize,
    /// Whether requests of the ended process may still arrive.
    pub has_kept_requests: bool,
}

/// The full time of a drain, on one operator's monotonic clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(super) struct Timer {
    /// The writers that a server has admitted since the start. Only their writes can outlast the timer.
    pub admitted_since: Pods,
    pub began_after_restart: bool,
}

impl Timer {
    /// Attributes the writes that `pod` has begun so far to its ended process.
    pub(super) fn note_restart(&mut self, pod: Pods) {
        orphan(&mut self.admitted_since, pod);
    }
}

fn orphan(writers: &mut Pods, pod: Pods) {
    if *writers & pod != NO_POD {
        *writers = *writers & !pod | ENDED_PROCESS;
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Cluster {
    pub revisions: Vec<Role>,
    pub servers: [Server; 2],
    pub restart: Option<Restart>,
}

impl Cluster {
    /// A cluster whose servers admit only `pod`.
    pub(super) fn new(pod: Pods, lists: [List; 2]) -> Self {
        Self {
            revisions: vec![Role {
                epoch: 0,
                pod,
                former: NO_POD,
                enforces: true,
                drain: None,
                unsettled: None,
            }],
            servers: lists.map(|list| Server {
                revision: 0,
                list,
                running: pod,
                cancelled: NO_POD,
            }),
            restart: None,
        }
    }

    pub(super) fn revision(&self) -> usize {
        self.revisions.len() - 1
    }

    pub(super) fn role(&self) -> Role {
        self.revisions[self.revision()]
    }

    /// The writers with a write that etcd can still store.
    pub(super) fn in_flight(&self) -> Pods {
        let [first, second] = self.servers;
        first.running | first.cancelled | second.running | second.cancelled
    }

    /// Starts a write of everything that a server admits, and returns those writers.
    pub(super) fn start_writes(&mut self) -> Pods {
        let mut writers = NO_POD;
        for server in &mut self.servers {
            let mut admitted = self.revisions[server.revision].admitted();
            if let Some(restart) = self.restart
                && restart.has_kept_requests
                && admitted & restart.pod != NO_POD
            {
                admitted |= ENDED_PROCESS;
            }
            server.running |= admitted;
            // A running write covers a cancelled one, because it will be cancelled too.
            server.cancelled &= !server.running;
            writers |= admitted;
        }
        writers
    }

    /// Replaces the process of `pod`. No server notices, so its writes continue.
    pub(super) fn restart(&mut self, pod: Pods, epoch: usize) {
        for server in &mut self.servers {
            orphan(&mut server.running, pod);
            orphan(&mut server.cancelled, pod);
        }
        self.restart = Some(Restart {
            pod,
            epoch,
            has_kept_requests: true,
        });
    }

    pub(super) fn start_timer(&self) -> Timer {
        Timer {
            admitted_since: NO_POD,
            began_after_restart: self.restart.is_some(),
        }
    }

    /// Lets the rest of a timer's time pass.
    pub(super) fn expire(&mut self, timer: Timer) {
        for server in &mut self.servers {
            server.running &= timer.admitted_since;
            server.cancelled &= timer.admitted_since;
        }
        if let Some(restart) = &mut self.restart {
            restart.has_kept_requests &= !timer.began_after_restart;
        }
    }
}
