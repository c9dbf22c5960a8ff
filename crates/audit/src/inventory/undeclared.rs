//! Groups the undeclared calls and workloads into locks, and orders those.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use fencedlock_catalog::{
    findings::object::SourceLocation,
    systems::{Risk, catalog},
};
use fencedlock_source::{Fenceable, LockSite};

use super::{
    detected_lock::{DetectedLock, LockMechanism},
    release::is_release,
    traits::WorkloadTraits,
};

/// One lock, with everything that shows it. At least one of its lists has an entry.
#[derive(Debug, Default)]
pub(crate) struct UndeclaredLock<'a> {
    /// The workloads and Leases.
    pub(crate) detected: Vec<&'a DetectedLock>,
    pub(crate) sites: Vec<&'a LockSite>,
    /// How often the lock's Lease has changed its owner.
    pub(crate) transitions: Option<u64>,
}

/// The store, namespace and name of a detected lock. A singleton has no store.
fn identity(lock: &DetectedLock) -> (Option<&str>, Option<&str>, Option<&str>) {
    match &lock.form {
        LockMechanism::Election {
            lease, namespace, ..
        } => (Some("Lease"), Some(namespace), lease.as_deref()),
        LockMechanism::Elsewhere {
            system,
            namespace,
            name,
            ..
        } => (Some(system), namespace.as_deref(), name.as_deref()),
        LockMechanism::Lease { .. } => (
            Some("Lease"),
            Some(&lock.object.namespace),
            Some(&lock.object.name),
        ),
        LockMechanism::Single(_) => (None, None, None),
    }
}

impl<'a> UndeclaredLock<'a> {
    /// The locks that exclude nobody come first, then those that expire, the shortest expiry first. The others are
    /// only grouped by their risk.
    pub(crate) fn all(detected: &'a [DetectedLock], sites: &'a [LockSite]) -> Vec<Self> {
        let mut in_manifests: BTreeMap<_, Self> = BTreeMap::new();
        for lock in detected {
            let (store, namespace, name) = identity(lock);
            // Outside Kubernetes, equal names can be in different servers.
            let object = (namespace.is_none() || name.is_none()).then_some(&lock.object);
            let group = in_manifests
                .entry((store, namespace, name, object))
                .or_default();
            group.detected.push(lock);
            group.transitions = group.transitions.or(lock.transitions);
        }

        let mut in_source: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for site in sites.iter().filter(|site| site.declared_by.is_none()) {
            in_source
                .entry((&*site.api.store, &site.id))
                .or_default()
                .push(site);
        }

        let mut locks: Vec<_> = in_manifests.into_values().collect();
        let mut unmatched = Vec::new();
        for ((store, _), sites) in &in_source {
            let is_only = || {
                in_source
                    .keys()
                    .filter(|(other, _)| other == store)
                    .nth(1)
                    .is_none()
            };
            let same = same_lock(&locks, sites[0], is_only);
            if same.is_empty() {
                unmatched.push(Self {
                    sites: sites.clone(),
                    ..Self::default()
                });
            }
            for index in same {
                locks[index].sites.extend(sites);
            }
        }
        locks.append(&mut unmatched);

        locks.sort_by_cached_key(|lock| {
            (
                !lock.has_fault(),
                lock.risk(),
                lock.expiry().unwrap_or(Duration::MAX),
                lock.places().next().cloned(),
            )
        });

        locks
    }

    /// The name, with the namespace of a Kubernetes object. `None` if it is unknown or the lock has none.
    pub(crate) fn name(&self) -> Option<String> {
        let (_, namespace, name) = self.detected.first().map_or_default(|lock| identity(lock));
        let name = name.or_else(|| self.sites.first()?.name.as_deref())?;
        Some(namespace.map_or_else(
            || name.to_owned(),
            |namespace| format!("{namespace}/{name}"),
        ))
    }

    /// The value of a label of its Lease or of one of its workloads.
    pub(crate) fn label(&self, key: &str) -> Option<&'a str> {
        self.detected.iter().find_map(|lock| lock.labels.get(key))
    }

    /// The store, the library or the singleton patterns.
    pub(crate) fn kind(&self) -> String {
        let Some(first) = self.detected.first() else {
            return self
                .sites
                .first()
                .map_or_default(|site| site.api.library.to_string());
        };

        let patterns = || {
            self.detected
                .iter()
                .map(|lock| lock.form.to_string())
                .collect::<BTreeSet<_>>()
        };
        let kind = identity(first)
            .0
            .map_or_else(|| Vec::from_iter(patterns()).join(", "), str::to_owned);

        if is_release(&first.object.kind) {
            format!("{kind} (inferred)")
        } else {
            kind
        }
    }

    /// The store of the lock. A singleton has none.
    pub(crate) fn store(&self) -> Option<&'a str> {
        self.sites
            .first()
            .map(|site| &*site.api.store)
            .or_else(|| identity(self.detected.first()?).0)
    }

    pub(crate) fn risk(&self) -> Risk {
        let in_source = self.sites.iter().map(|site| site.api.risk).min();
        in_source.unwrap_or_else(|| self.store().map_or(Risk::Singleton, Risk::of_store))
    }

    pub(crate) fn has_fault(&self) -> bool {
        self.sites.iter().any(|site| site.fault.is_some())
    }

    /// The shortest expiry that a site shows.
    pub(crate) fn expiry(&self) -> Option<Duration> {
        self.sites.iter().filter_map(|site| site.expiry).min()
    }

    /// A lock can be fenced only if each of its sites can.
    pub(crate) fn fenceable(&self) -> Fenceable {
        let rank = |answer: &Fenceable| match answer {
            Fenceable::NoGuard(_) | Fenceable::NoLibrary(_) | Fenceable::JobOption => 0,
            Fenceable::Yes(_) | Fenceable::ByApiServer => 1,
            Fenceable::Unknown | Fenceable::MayElect => 2,
            Fenceable::NotNeeded => 3,
        };

        self.sites
            .iter()
            .map(|site| site.fenceable())
            .min_by_key(rank)
            .unwrap_or_else(|| match self.store() {
                Some("Lease") if self.detected.iter().all(|lock| lock.may_be_off) => {
                    Fenceable::MayElect
                }
                Some("Lease") => Fenceable::ByApiServer,
                Some(_) => Fenceable::Unknown,
                None => {
                    let database = self.detected.first().and_then(|lock| lock.database);
                    database.map_or(Fenceable::Unknown, Fenceable::Yes)
                }
            })
    }

    /// The name of the other project whose controller elects a leader with this lock.
    pub(crate) fn controller(&self, traits: &WorkloadTraits) -> Option<&'a str> {
        let lock = self.detected.first().filter(|_| self.sites.is_empty())?;
        let (_, namespace, lease) = identity(lock);
        namespace?;
        let by_lease = || Some(catalog().controllers(&[], lease).first()?.name.as_str());
        traits
            .controllers
            .get(&lock.object)
            .copied()
            .or_else(by_lease)
    }

    /// The sites, and then the manifests.
    pub(crate) fn places(&self) -> impl Iterator<Item = &'a SourceLocation> {
        self.sites
            .iter()
            .map(|site| &site.place)
            .chain(self.detected.iter().map(|lock| &lock.place))
    }
}

/// The locks in manifests that a site takes: those with its name or, if only one side shows the name, the one
/// workload that uses its store. `is_only` says whether the source has no other lock in that store.
fn same_lock(
    locks: &[UndeclaredLock<'_>],
    site: &LockSite,
    is_only: impl Fn() -> bool,
) -> Vec<usize> {
    let own = locks
        .iter()
        .enumerate()
        .filter_map(|(index, lock)| Some((index, *lock.detected.first()?)));
    let own: Vec<_> = own
        .filter(|(_, lock)| {
            identity(lock).0 == Some(&site.api.store) && !is_release(&lock.object.kind)
        })
        .collect();

    let name = site.name.as_deref().filter(|name| !name.starts_with('{'));
    let mut same: Vec<_> = own
        .iter()
        .filter(|(_, lock)| name.is_some() && identity(lock).2 == name)
        .collect();

    let is_one_workload = own
        .windows(2)
        .all(|pair| pair[0].1.place == pair[1].1.place);
    if same.is_empty() && !own.is_empty() && is_one_workload && is_only() {
        same.extend(
            own.iter()
                .filter(|(_, lock)| name.is_none() || identity(lock).2.is_none()),
        );
    }

    same.into_iter().map(|(index, _)| *index).collect()
}
