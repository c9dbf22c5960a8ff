//! Collects facts from individual objects and combines them to detect locks. Start with `Inventory::detect`.

use std::{collections::HashSet, sync::Arc};

use fencedlock_catalog::findings::{
    AuditFinding,
    object::{ObjectId, SourceLocation},
    suppress::Suppression,
};
use serde_json::Value;

use super::{
    config::{self, ConfigMaps},
    declarations::Declarations,
    detected_lock::{DetectedLock, LockMechanism},
    disjoint_locks, elections, lease_labels,
    leases::{self, LeaseSummary},
    permissions, related,
    run_command::RunLock,
    sharing,
    summary::{self, WorkloadSummary},
    traits::WorkloadTraits,
    volumes,
    workers::WorkerAccounts,
    workload,
};
use crate::labels::Labels;

/// The lock-related data of one object.
#[derive(Clone, Debug)]
pub enum InventoryFact {
    /// A workload with its containers and replica count.
    Workload(workload::Workload),
    /// A role that grants write permissions.
    Rights(permissions::Rights),
    /// A binding of a role to ServiceAccounts.
    Binding(permissions::Binding),
    /// The lock-related settings of a ConfigMap.
    Config(config::Config),
    /// A Lease of a cluster.
    Lease(LeaseSummary),
}

impl InventoryFact {
    /// The labels of an object in which a lock can be detected.
    pub(crate) const fn labels_mut(&mut self) -> Option<&mut Labels> {
        match self {
            Self::Workload(workload) => Some(&mut workload.labels),
            Self::Lease(lease) => Some(&mut lease.labels),
            Self::Rights(_) | Self::Binding(_) | Self::Config(_) => None,
        }
    }

    /// The object that findings can name. Roles, bindings and ConfigMaps only describe other objects.
    pub(crate) fn identity(&self) -> Option<(&ObjectId, &SourceLocation)> {
        match self {
            Self::Workload(workload) => Some((workload.reported_id(), &workload.place)),
            Self::Lease(lease) => Some((lease.id(), &lease.place)),
            Self::Rights(_) | Self::Binding(_) | Self::Config(_) => None,
        }
    }
}

/// Extracts the lock-related data of an object, if it has any.
pub(crate) fn extract_fact(
    value: &Value,
    api_version: &str,
    id: &ObjectId,
    place: &SourceLocation,
) -> Option<InventoryFact> {
    match (api_version, &*id.kind) {
        ("rbac.authorization.k8s.io/v1", "Role" | "ClusterRole") => {
            permissions::parse_role(value, id).map(InventoryFact::Rights)
        }
        ("rbac.authorization.k8s.io/v1", "RoleBinding" | "ClusterRoleBinding") => {
            permissions::parse_binding(value, id).map(InventoryFact::Binding)
        }
        ("v1", "ConfigMap") => Some(InventoryFact::Config(config::parse(value, id))),
        ("coordination.k8s.io/v1", "Lease") => {
            leases::lease(value, id, place).map(InventoryFact::Lease)
        }
        _ => workload::parse(value, api_version, id, place).map(InventoryFact::Workload),
    }
}

/// Accumulates the facts from all objects.
#[derive(Clone, Debug, Default)]
pub struct Inventory {
    workloads: Vec<workload::Workload>,
    configs: ConfigMaps,
    rbac: permissions::ManifestRbac,
    leases: Vec<LeaseSummary>,
}

/// The result of lock detection.
#[derive(Debug, Default)]
pub struct InventoryResult {
    /// The detected locks that no FencedLock declares.
    pub unclassified: Vec<DetectedLock>,
    /// The number of detected locks that are declared.
    pub classified: usize,
    /// The number of workloads scanned.
    pub workloads: usize,
    pub(crate) traits: WorkloadTraits,
    /// Findings about elections and suppressions, for declared and undeclared locks. Each comes with its
    /// object, source location and suppressions.
    pub findings: Vec<(ObjectId, SourceLocation, Vec<Suppression>, AuditFinding)>,
}

/// What a workload's command lines show about the way in which it takes its lock.
pub(crate) struct WorkloadCommand<'a> {
    pub id: &'a ObjectId,
    pub place: &'a SourceLocation,
    pub suppressions: &'a [Suppression],
    pub run_locks: Vec<&'a RunLock>,
    /// Whether a container without `fencedlock run` has flags or variables for an election of its own.
    pub(crate) has_election_settings: bool,
}

impl Inventory {
    /// Adds a fact.
    pub fn add(&mut self, fact: InventoryFact) {
        match fact {
            InventoryFact::Workload(workload) => self.workloads.push(workload),
            InventoryFact::Rights(role) => self.rbac.add_role(role),
            InventoryFact::Binding(binding) => self.rbac.add_binding(binding),
            InventoryFact::Config(config) => self.configs.add(config),
            InventoryFact::Lease(lease) => self.leases.push(lease),
        }
    }

    /// Describes one workload. `None` if it is not in the inventory.
    pub fn summary(&self, id: &ObjectId) -> Option<WorkloadSummary> {
        summary::summarize(id, &self.workloads, &self.configs, &self.rbac)
    }

    /// Indexes the workloads' ServiceAccounts.
    pub(crate) fn workers(&self) -> WorkerAccounts<'_> {
        WorkerAccounts::new(&self.workloads, &self.configs, &self.rbac)
    }

    /// The commands of the workloads whose own pod template is in the input.
    pub(crate) fn commands(&self) -> impl Iterator<Item = WorkloadCommand<'_>> {
        let workloads = self.workloads.iter().filter(|workload| {
            !workload.images.is_empty() && !workload.is_owned && workload.inferred_from.is_none()
        });

        workloads.map(|workload| WorkloadCommand {
            id: &workload.id,
            place: &workload.place,
            suppressions: &workload.suppressions,
            run_locks: workload.run_locks().collect(),
            has_election_settings: workload.containers.iter().any(|container| {
                container.run_locks.is_empty()
                    && container.settings.iter().any(|setting| setting.certain)
            }),
        })
    }

    /// Combines the collected facts to detect locks. In a cluster, elections on a Lease are omitted, because the
    /// Lease itself is listed and is more informative.
    pub(crate) fn detect(mut self, declared: &Declarations, is_cluster: bool) -> InventoryResult {
        let mut result = InventoryResult::default();
        let lease_permissions = self.rbac.resolve();

        let mut elections = Vec::new();
        let mut others = Vec::new();
        let claims = volumes::read_write_once_claims(&self.workloads);
        let mut roles = Vec::new();

        related::apply_scaling(&mut self.workloads);
        for workload in &self.workloads {
            result.workloads += usize::from(workload.has_pods() && !workload.is_owned);
            let locks = elections::detect(workload, &self.configs, &lease_permissions);

            result
                .traits
                .add(workload.reported_id(), locks.controller, locks.disabled);

            for mut election in locks.elections {
                let findings = std::mem::take(&mut election.findings).into_iter();
                result
                    .findings
                    .extend(findings.map(|finding| election.lock.locate(finding)));
                if workload.is_owned {
                    others.push(election.lock);
                } else {
                    elections.push(election);
                }
            }
            others.extend(locks.others);
            roles.extend(locks.roles.into_iter().map(|role| (workload, role)));

            let findings = locks
                .findings
                .into_iter()
                .chain(volumes::concurrent_writer_findings(workload, &claims))
                .chain(self.fencing_findings(workload))
                .chain(workload.suppression_errors.iter().cloned());
            result
                .findings
                .extend(findings.map(|finding| workload.locate(finding)));
        }

        for (workload, finding) in related::findings(&roles, &self.workloads) {
            result.findings.push(workload.locate(finding));
        }
        drop(roles);
        lease_labels::inherit_from_owners(&mut self.leases, &self.workloads);
        lease_labels::share_with_elections(
            &mut self.leases,
            elections.iter_mut().map(|election| &mut election.lock),
        );
        drop(self.workloads);

        result
            .findings
            .extend(sharing::findings(&elections, declared));
        result.findings.extend(disjoint_locks::findings(&elections));

        let found = elections
            .into_iter()
            .map(|election| election.lock)
            .chain(others);
        result.add_detected(found, declared, is_cluster);
        result.add_leases(self.leases, declared);

        result
    }

    /// Reports the containers of a workload that switch fencing off.
    fn fencing_findings(
        &self,
        workload: &workload::Workload,
    ) -> impl Iterator<Item = AuditFinding> {
        // A Pod or an old ReplicaSet would repeat its owner's finding.
        let deployed = workload.containers.iter().filter(|_| !workload.is_owned);
        deployed.filter_map(|container| {
            self.configs
                .fencing_finding(&workload.id.namespace, container)
        })
    }
}

impl InventoryResult {
    /// Adds the locks detected in workloads, and sorts the undeclared ones in manifest order. In a cluster, omits the
    /// elections on a Lease.
    fn add_detected(
        &mut self,
        locks: impl Iterator<Item = DetectedLock>,
        declared: &Declarations,
        is_cluster: bool,
    ) {
        for found in locks {
            if !is_cluster || !matches!(found.form, LockMechanism::Election { .. }) {
                self.classify(found, declared);
            }
        }

        self.unclassified
            .sort_by(|one, other| one.place.cmp(&other.place));
    }

    /// Adds the Leases of the input, except those of the undeclared elections that are already listed.
    fn add_leases(&mut self, leases: Vec<LeaseSummary>, declared: &Declarations) {
        let elections = self
            .unclassified
            .iter()
            .filter_map(|found| match &found.form {
                LockMechanism::Election {
                    lease: Some(name),
                    namespace,
                    ..
                } => Some((namespace.clone(), name.clone())),
                _ => None,
            });
        let elected: HashSet<(Arc<str>, String)> = elections.collect();

        for mut lease in leases {
            let id = lease.id().clone();
            let invalid = std::mem::take(&mut lease.suppression_errors).into_iter();
            self.findings.extend(
                invalid.map(|finding| (id.clone(), lease.place.clone(), Vec::new(), finding)),
            );

            if !elected.contains(&(id.namespace, id.name.to_string())) {
                self.classify(lease.found(), declared);
            }
        }
    }

    fn classify(&mut self, found: DetectedLock, declared: &Declarations) {
        if declared.declares(&found) {
            self.classified += 1;
        } else {
            self.unclassified.push(found);
        }
    }
}
