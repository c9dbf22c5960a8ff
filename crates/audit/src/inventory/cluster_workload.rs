//! Detects the locks of one workload of a cluster at a time, so that the operator need not keep them all in memory.

use std::collections::BTreeSet;

use fencedlock_catalog::findings::object::{ObjectId, SourceLocation};
use serde_json::Value;

use super::{
    collect::{Inventory, InventoryFact},
    config::Config,
    declarations::Declarations,
    detected_lock::DetectedLock,
    workload::{self, Workload},
};

/// A workload that was listed in a cluster.
pub struct ClusterWorkload(Workload);

impl ClusterWorkload {
    /// Parses an object. Returns `None` if nothing in it concerns locks.
    pub fn parse(object: &Value, api_version: &str, id: &ObjectId) -> Option<Self> {
        workload::parse(object, api_version, id, &SourceLocation::default()).map(Self)
    }

    /// The names of the ConfigMaps that can change what [`Self::locks`] finds.
    pub fn config_maps(&self) -> BTreeSet<&str> {
        let containers = self.0.containers.iter();
        let names = containers.flat_map(|container| {
            let variables = container.config_variables.iter().map(|(_, key)| key);
            let settings = container
                .settings
                .iter()
                .filter_map(|setting| setting.reference.as_ref());
            container
                .configs
                .keys()
                .chain(variables.chain(settings).map(|(name, _)| name))
        });

        names
            .map(String::as_str)
            .filter(|name| !name.is_empty())
            .collect()
    }

    /// The namespace and the name of each FencedLock that it acquires with `fencedlock run`.
    pub fn run_locks(&self) -> impl Iterator<Item = (&str, &str)> {
        // The audit attributes the commands of an owned workload to its owner.
        let own = self.0.run_locks().filter(|_| !self.0.is_owned);
        own.filter_map(|lock| {
            let namespace = lock.namespace.as_deref().unwrap_or(&self.0.id.namespace);
            Some((namespace, lock.name.as_deref()?))
        })
    }

    /// The locks that a cluster's audit would report in this workload if none were declared.
    pub fn locks(self, config_maps: impl IntoIterator<Item = Config>) -> Vec<DetectedLock> {
        let mut inventory = Inventory::default();
        inventory.add(InventoryFact::Workload(self.0));
        for config_map in config_maps {
            inventory.add(InventoryFact::Config(config_map));
        }

        inventory
            .detect(&Declarations::default(), true)
            .unclassified
    }
}
