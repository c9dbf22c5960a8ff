//! What the audit knows about workloads, whether or not their locks are declared.

use std::collections::{HashMap, HashSet};

use fencedlock_catalog::findings::{
    catalogue as rule,
    object::{LocatedFinding, ObjectId},
};

#[derive(Debug, Default)]
pub(crate) struct WorkloadTraits {
    /// The workloads that run another project's controller, with its name.
    pub(crate) controllers: HashMap<ObjectId, &'static str>,
    /// The workloads and containers whose election is switched off.
    disabled_elections: HashSet<(ObjectId, String)>,
}

impl WorkloadTraits {
    /// Records a workload's known controller, and the containers whose election is `disabled`.
    pub(super) fn add(
        &mut self,
        id: &ObjectId,
        controller: Option<&'static str>,
        disabled: Vec<String>,
    ) {
        self.controllers
            .extend(controller.map(|name| (id.clone(), name)));
        self.disabled_elections.extend(
            disabled
                .into_iter()
                .map(|container| (id.clone(), container)),
        );
    }

    pub(crate) fn extend(&mut self, other: Self) {
        self.controllers.extend(other.controllers);
        self.disabled_elections.extend(other.disabled_elections);
    }

    /// Whether a finding reports replicas whose election is switched off.
    pub(crate) fn is_disabled_election(&self, found: &LocatedFinding) -> bool {
        *found.finding.rule == rule::RUNS_MORE_THAN_ONCE
            && self
                .disabled_elections
                .contains(&(found.object.clone(), found.finding.about.clone()))
    }
}
