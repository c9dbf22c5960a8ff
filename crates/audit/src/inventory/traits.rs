//! What the report needs to know about the workloads behind detected locks.

use std::collections::{BTreeSet, HashMap, HashSet};

use fencedlock_catalog::findings::{
    catalogue as rule,
    object::{LocatedFinding, ObjectId},
};
use fencedlock_source::GuardedDatabase;

use super::{
    detected_lock::{DetectedLock, LockMechanism},
    elections::DetectedElection,
};

#[derive(Debug, Default)]
pub(crate) struct WorkloadTraits {
    /// The workloads that run another project's controller, with its name.
    pub(crate) controllers: HashMap<ObjectId, &'static str>,
    /// The singletons whose settings name a database with a guard.
    pub(crate) databases: HashMap<ObjectId, GuardedDatabase>,
    /// The workloads and containers whose election is switched off.
    pub(super) disabled_elections: HashSet<(ObjectId, String)>,
    /// The elections that the input permits, but does not show to be enabled.
    uncertain_elections: BTreeSet<(ObjectId, LockMechanism)>,
}

impl WorkloadTraits {
    pub(crate) fn extend(&mut self, other: Self) {
        self.controllers.extend(other.controllers);
        self.databases.extend(other.databases);
        self.disabled_elections.extend(other.disabled_elections);
        self.uncertain_elections.extend(other.uncertain_elections);
    }

    /// Records which of the `elections` may be off.
    pub(super) fn add_elections(&mut self, elections: &[DetectedElection]) {
        let uncertain = elections.iter().filter(|election| election.may_be_off);
        self.uncertain_elections.extend(
            uncertain.map(|election| (election.lock.object.clone(), election.lock.form.clone())),
        );
    }

    /// Whether a lock is an election that the input permits, but does not show to be enabled.
    pub(crate) fn may_be_off(&self, lock: &DetectedLock) -> bool {
        self.uncertain_elections
            .contains(&(lock.object.clone(), lock.form.clone()))
    }

    /// Whether a finding reports replicas whose election is switched off.
    pub(crate) fn is_disabled_election(&self, found: &LocatedFinding) -> bool {
        *found.finding.rule == rule::RUNS_MORE_THAN_ONCE
            && self
                .disabled_elections
                .contains(&(found.object.clone(), found.finding.about.clone()))
    }
}
