//! Decides whether an operation may start beside those that are running. Pure.

use std::{sync::Arc, time::Duration};

use crate::backend::{ExamineRequest, Urgency};

/// The connections that the operations and idle sessions of one server may have. Users are promised 24, because the
/// server still counts a connection for a moment after the operator has closed it.
pub(super) const BUDGET: usize = 20;
/// The connections that only takeovers may use. One takeover fits on every kind of server.
const TAKEOVER_ROOM: usize = 2;
/// The connections up to which a namespace may start an operation beside another of the same kind.
const SHARE: usize = 8;
/// The connections up to which a namespace may start the only operation of its kind. Work that is
/// [guaranteed](Work::guaranteed) is not limited by this.
const EXTENDED_SHARE: usize = 11;

/// The kinds of operations, in the order of their priority. The two last take turns.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Work {
    /// A fence read, an activation that is not known to be slow, the opening of a guard, or a search for blocked takes.
    Takeover,
    /// A proof that repairs a guard, or without which a verdict stays too good or a revocation has no effect.
    Repair,
    /// A round of the polls between proofs.
    Check,
    /// An activation that waits for a former owner's transaction.
    BlockedTakeover,
    /// An activation that installs a guard.
    Installation,
    /// A read of permissions or of a ledger, or a diagnosis.
    Read,
    UrgentExamination,
    RoutineExamination,
}

/// The limits of one kind of work.
struct Limits {
    /// The most operations that a namespace runs at once and that are not slow yet.
    prompt: usize,
    /// The most operations that a namespace runs at once, including the slow ones.
    operations: usize,
    /// The connections of all namespaces.
    connections: usize,
    /// The connections that it leaves free for more important work.
    headroom: usize,
}

impl Work {
    /// The kind of a proof.
    pub const fn examination(request: &ExamineRequest, urgency: Urgency) -> Self {
        match urgency {
            _ if request.repair => Self::Repair,
            Urgency::Urgent => Self::UrgentExamination,
            Urgency::Routine => Self::RoutineExamination,
        }
    }

    /// Lower ranks go first. Proof attempts have the same one, so that constant changes let no proof expire.
    pub(super) fn rank(self) -> Self {
        self.min(Self::UrgentExamination)
    }

    fn is_examination(self) -> bool {
        self >= Self::UrgentExamination
    }

    /// The time after which an operation counts as slow.
    pub(super) const fn slow_after(self) -> Duration {
        Duration::from_millis(match self {
            Self::Takeover => 150,
            Self::Installation | Self::Read => 3_000,
            _ => 500,
        })
    }

    /// The operations that a namespace may run whatever its other work occupies.
    const fn guaranteed(self) -> usize {
        match self {
            Self::Takeover => 4,
            Self::BlockedTakeover => 2,
            Self::Repair | Self::Check => 1,
            _ => 0,
        }
    }

    const fn limits(self) -> Limits {
        let (prompt, operations, connections, headroom) = match self {
            Self::Takeover => (4, 8, 16, 0),
            Self::Repair => (1, 2, 9, 0),
            Self::Check => (4, 4, 8, 0),
            Self::BlockedTakeover => (6, 6, 8, 2),
            Self::Installation => (1, 2, 6, 3),
            Self::Read => (1, 2, 4, 3),
            Self::UrgentExamination => (2, 2, 12, 4),
            Self::RoutineExamination => (1, 2, 12, 4),
        };

        Limits {
            prompt,
            operations,
            connections,
            headroom,
        }
    }
}

/// What an operation asks for. Equal requests wait in one queue.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Request {
    pub(super) namespace: Arc<str>,
    pub(super) work: Work,
    /// The most connections that the operation has open at once.
    pub(super) connections: usize,
}

pub(super) struct Running {
    pub(super) id: u64,
    pub(super) request: Request,
    pub(super) is_slow: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Decision {
    Start,
    /// It starts even if a more important operation waits for connections.
    Overtake,
    /// Its namespace or its kind of work has reached a limit. Other operations may pass it.
    Skip,
    /// The server has too few free connections. Smaller operations must not keep taking those that become free.
    Reserve,
}

/// The connections of the running operations that match a filter.
fn connections(running: &[Running], filter: impl Fn(&Request) -> bool) -> usize {
    running
        .iter()
        .map(|other| &other.request)
        .filter(|other| filter(other))
        .map(|other| other.connections)
        .sum()
}

/// Whether this is a proof, and none is running.
pub(super) fn is_only_examination(request: &Request, running: &[Running]) -> bool {
    request.work.is_examination()
        && !running
            .iter()
            .any(|other| other.request.work.is_examination())
}

/// Whether the request's namespace, or its kind of work, already has as much as it may. `free` is the number of the
/// server's unused connections.
fn has_reached_limit(request: &Request, running: &[Running], free: usize) -> bool {
    let limits = request.work.limits();
    let equal = || running.iter().filter(|other| other.request == *request);
    let of_kind = connections(running, |other| other == request) + request.connections;
    let of_namespace =
        connections(running, |other| other.namespace == request.namespace) + request.connections;

    // The fuller the server, the smaller the share. So several stalled namespaces still leave room for another.
    let is_within_share = match equal().count() {
        // A namespace's own slow work must not stop its takeovers, repairs and checks.
        count if count < request.work.guaranteed() => count == 0 || of_kind <= free,
        0 => of_namespace <= EXTENDED_SHARE,
        _ => of_namespace <= SHARE.min(free),
    };

    // Another namespace must find room for an operation of this kind.
    let fills_its_kind = of_kind + request.connections > limits.connections;

    equal().count() >= limits.operations
        || equal().filter(|other| !other.is_slow).count() >= limits.prompt
        || connections(running, |other| other.work == request.work) + request.connections
            > limits.connections
        || fills_its_kind
        || !is_within_share
}

/// Decides whether a waiting operation may start now.
pub(super) fn decide(request: &Request, running: &[Running]) -> Decision {
    let free = BUDGET.saturating_sub(connections(running, |_| true));
    if has_reached_limit(request, running, free) {
        return Decision::Skip;
    }

    let is_in_takeover_room = request.work != Work::Takeover
        && connections(running, |other| other.work != Work::Takeover) + request.connections
            > BUDGET - TAKEOVER_ROOM;

    // One proof attempt can always run, so that constant takeovers let no proof expire.
    let is_only_examination = is_only_examination(request, running);
    let headroom = if is_only_examination {
        0
    } else {
        request.work.limits().headroom
    };

    if request.connections + headroom > free || is_in_takeover_room {
        Decision::Reserve
    } else if is_only_examination || request.work == Work::Check {
        // Polls are short, and must stay on time while a repair waits for several connections.
        Decision::Overtake
    } else {
        Decision::Start
    }
}
