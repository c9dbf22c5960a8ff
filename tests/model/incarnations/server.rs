//! The server that the three models share, and the ways to check them.

use std::{fmt::Debug, hash::Hash};

use stateright::{Checker, HasDiscoveries, Model};

/// The guard is installed in incarnation 0. Two more allow two starts from one copy.
const LAST_INCARNATION: u8 = 2;

/// A server with the guard `G`, and a copy of it: a backup, or a standby that lags.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Server<G> {
    pub guard: G,
    copy: G,
    /// The present incarnation. No copy contains it.
    pub here: u8,
    /// Changes whenever the clients lose their connections.
    pub process: u8,
    pub has_lost_commits: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Event {
    Copy,
    /// A restart or a switchover, which loses nothing.
    Restart,
    /// A physical restore, or the promotion of a standby that lags.
    StartFromCopy,
    /// Replaces the guard while the connections stay open. So does any restore behind a connection pooler.
    LoadDump,
}

pub(super) const EVENTS: [Event; 4] = [
    Event::Copy,
    Event::Restart,
    Event::StartFromCopy,
    Event::LoadDump,
];

impl<G: Copy + PartialEq> Server<G> {
    pub(super) fn apply(&mut self, event: Event) -> Option<()> {
        (self.here < LAST_INCARNATION).then_some(())?;
        if event == Event::Copy {
            self.copy = self.guard;
            return Some(());
        }

        self.here += 1;
        if event != Event::LoadDump {
            self.process = self.here;
        }
        if event != Event::Restart {
            self.has_lost_commits |= self.guard != self.copy;
            self.guard = self.copy;
        }
        Some(())
    }
}

pub(super) fn assert_properties<M>(model: M)
where
    M: Model + Send + Sync + 'static,
    M::State: Clone + Debug + Hash + PartialEq + Send + Sync,
    M::Action: Clone + Debug + PartialEq,
{
    let checker = model.checker().threads(2).spawn_bfs().join();
    println!("{} states", checker.unique_state_count());
    checker.assert_properties();
}

pub(super) fn assert_violates<M>(model: M, property: &'static str)
where
    M: Model + Debug + Send + Sync + 'static,
    M::State: Clone + Debug + Hash + PartialEq + Send + Sync,
    M::Action: Clone + Debug + PartialEq,
{
    print!("{model:?}: ");
    let finish = HasDiscoveries::AllOf([property].into());
    let checker = model.checker().finish_when(finish).spawn_bfs().join();
    println!(
        "{:?}",
        checker.assert_any_discovery(property).into_actions()
    );
}
