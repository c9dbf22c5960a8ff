//! Finds the ServiceAccounts that hold a declared lock, and their write permissions, in the manifests.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use fencedlock_catalog::findings::object::ObjectId;
use fencedlock_rules::coverage::{Permissions, rbac};

use super::{
    config::ConfigMaps,
    declarations::parse_workload_ref,
    detected_lock::{DetectedLock, LockMechanism},
    elections,
    permissions::{AccountKey, LeasePermissions, ManifestRbac},
    workload::Workload,
};

/// The workloads that run under one ServiceAccount.
#[derive(Debug, Default)]
pub(crate) struct AccountUsage {
    /// Their kinds and names, excluding objects that another workload owns.
    pub(crate) workloads: Vec<String>,
    /// Those that the operator would count at any time. A Job ends, and single pods may be replicas.
    pub(crate) lasting: BTreeSet<String>,
    pub images: Vec<String>,
    /// Descriptions of the elections that are known to be distinct.
    pub elections: BTreeSet<String>,
}

/// The ServiceAccounts of the workloads, indexed in the ways that a FencedLock refers to them.
pub(crate) struct WorkerAccounts<'a> {
    pub rbac: &'a ManifestRbac,
    /// By the namespace and name of a Lease that the workload elects on, or that its account may renew by
    /// name.
    by_lease: BTreeMap<(Arc<str>, String), BTreeSet<AccountKey>>,
    /// By the workload's namespace, lower-case kind and name.
    by_workload: BTreeMap<(&'a str, String, &'a str), &'a Workload>,
    /// The first workload that elects on each Lease.
    candidates: BTreeMap<(Arc<str>, String), &'a Workload>,
    usage: BTreeMap<AccountKey, AccountUsage>,
}

impl<'a> WorkerAccounts<'a> {
    pub(crate) fn new(
        workloads: &'a [Workload],
        configs: &ConfigMaps,
        rbac: &'a ManifestRbac,
    ) -> Self {
        let mut workers = Self {
            rbac,
            by_lease: BTreeMap::new(),
            by_workload: BTreeMap::new(),
            candidates: BTreeMap::new(),
            usage: BTreeMap::new(),
        };

        for (lease, account) in rbac.named_lease_holders() {
            workers.by_lease.entry(lease).or_default().insert(account);
        }

        let lease_permissions = rbac.resolve();
        for workload in workloads
            .iter()
            .filter(|workload| workload.has_pods() && workload.inferred_from.is_none())
        {
            workers.add_workload(workload, configs, &lease_permissions);
        }

        workers
    }

    /// Indexes a workload by its name and its Leases, and records how it uses its ServiceAccount.
    fn add_workload(
        &mut self,
        workload: &'a Workload,
        configs: &ConfigMaps,
        lease_permissions: &LeasePermissions,
    ) {
        let id = &workload.id;
        let account = account_of(workload);
        let usage = self.usage.entry(account.clone()).or_default();

        // A custom resource without a pod template does not show its account.
        let is_listed = !workload.is_owned && !workload.images.is_empty();
        let listed = is_listed.then(|| format!("{} {}", id.kind, id.name));
        if matches!(
            &*id.kind,
            "Deployment" | "StatefulSet" | "DaemonSet" | "CronJob"
        ) {
            usage.lasting.extend(listed.clone());
        }
        usage.workloads.extend(listed);
        usage.images.extend_from_slice(&workload.images);

        let elections = elections::detect(workload, configs, lease_permissions).elections;
        let has_several = elections.len() > 1;
        for election in elections {
            let LockMechanism::Election {
                lease,
                namespace,
                container,
                ..
            } = election.lock.form
            else {
                continue;
            };

            if let Some(lease) = lease {
                usage.elections.insert(format!("Lease {namespace}/{lease}"));
                self.candidates
                    .entry((namespace.clone(), lease.clone()))
                    .or_insert(workload);
                self.by_lease
                    .entry((namespace, lease))
                    .or_default()
                    .insert(account.clone());
            } else if has_several {
                // A Lease of unknown name may be shared with another workload, but two containers of one
                // pod are assumed to use different Leases.
                usage.elections.insert(format!("container {container}"));
            }
        }

        self.by_workload.insert(
            (&id.namespace, id.kind.to_ascii_lowercase(), &id.name),
            workload,
        );
    }

    pub(crate) fn usage(&self, account: &AccountKey) -> &AccountUsage {
        static UNUSED: AccountUsage = AccountUsage {
            workloads: Vec::new(),
            lasting: BTreeSet::new(),
            images: Vec::new(),
            elections: BTreeSet::new(),
        };
        self.usage.get(account).unwrap_or(&UNUSED)
    }

    /// The workload that elects on a detected Lease, if its pod template is in the input.
    pub(super) fn candidate(
        &self,
        DetectedLock { object, form, .. }: &DetectedLock,
    ) -> Option<&'a Workload> {
        let workload = match form {
            LockMechanism::Election { .. } => {
                self.workload(&object.namespace, &object.kind, &object.name)
            }
            LockMechanism::Lease { .. } => self
                .candidates
                .get(&(object.namespace.clone(), object.name.to_string()))
                .copied(),
            LockMechanism::Elsewhere { .. } | LockMechanism::Single(_) => None,
        };
        workload.filter(|workload| !workload.images.is_empty())
    }

    /// The name of the lock in its own namespace that a workload acquires with `fencedlock run`.
    pub(super) fn run_lock(&self, id: &ObjectId) -> Option<&'a str> {
        let mut locks = self
            .workload(&id.namespace, &id.kind, &id.name)?
            .run_locks();
        locks
            .find(|run| {
                run.namespace
                    .as_deref()
                    .is_none_or(|other| other == &*id.namespace)
            })?
            .name
            .as_deref()
    }

    fn workload(&self, namespace: &str, kind: &str, name: &str) -> Option<&'a Workload> {
        self.by_workload
            .get(&(namespace, kind.to_ascii_lowercase(), name))
            .copied()
    }

    /// The accounts of a lock's workers. `workloads` is the lock's annotation.
    pub(crate) fn accounts(
        &self,
        namespace: &Arc<str>,
        lease: Option<&str>,
        workloads: Option<&str>,
    ) -> BTreeSet<AccountKey> {
        let electing =
            lease.and_then(|lease| self.by_lease.get(&(namespace.clone(), lease.to_owned())));

        let references = workloads
            .into_iter()
            .flat_map(|list| list.split(','))
            .filter_map(parse_workload_ref);
        let annotated = references.filter_map(|(other, kind, name)| {
            self.workload(other.unwrap_or(namespace), kind, name)
        });

        electing
            .into_iter()
            .flatten()
            .cloned()
            .chain(annotated.map(account_of))
            .collect()
    }

    /// The permissions of a lock's workers. `None` if the manifests have no RBAC for them.
    pub(crate) fn permissions(
        &self,
        namespace: &Arc<str>,
        lease: Option<&str>,
        workloads: Option<&str>,
    ) -> Option<Permissions> {
        let accounts = self.accounts(namespace, lease, workloads);
        let rules: Vec<_> = accounts
            .iter()
            .flat_map(|account| self.rbac.write_rules(account))
            .collect();

        (!rules.is_empty()).then(|| Permissions {
            scope: "Kubernetes API (RBAC in the manifests)".to_owned(),
            writers: accounts
                .iter()
                .map(|(namespace, name)| format!("{namespace}/{name}"))
                .collect(),
            writable: Ok(rules
                .iter()
                .flat_map(|(namespace, rule)| rbac::writable(rule, *namespace))
                .collect()),
            exempt: Vec::new(),
        })
    }
}

fn account_of(workload: &Workload) -> AccountKey {
    (
        workload.id.namespace.clone(),
        workload.service_account.clone(),
    )
}
