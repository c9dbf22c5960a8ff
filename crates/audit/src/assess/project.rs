//! Evaluates the environments of a project separately, and merges the results.
//!
//! Rendering changes namespaces and produces objects that are not in the files. The manifests as written are
//! therefore evaluated too: a baseline entry for them also matches the rendered object.
//!
//! Start with [`Project::evaluate`].

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    sync::Arc,
};

use fencedlock_catalog::findings::object::{LocatedFinding, ObjectId, SourceLocation};
use fencedlock_core::api::Coverage;
use fencedlock_source::SourceLocks;
use k8s_openapi::jiff::Timestamp;

use super::{
    assessment::{Assessment, EvaluatedLock},
    details::BoundaryWithoutLock,
    file_summary::FileSummary,
    input::{AuditInput, finish, locate_in_baseline},
    lookup::{AuditOptions, LookupKey},
    read::AuditItem,
    since_baseline,
    unused_suppressions::{self, Annotation},
    verdicts::record_findings,
};
use crate::{
    baseline::{Baseline, BaselineEntry, Environments, finding_key, subject},
    init_command::{InitInput, finding_with_command},
    inventory::{DetectedLock, Inventory, scaffold},
    migrations::source_entries,
};

/// Objects that are deployed together.
#[derive(Debug, Default)]
pub(crate) struct Environment {
    /// The overlay, chart or hidden directory. `None` for the manifests that belong to none.
    pub(crate) name: Option<Arc<str>>,
    pub(crate) items: Vec<AuditItem>,
    /// True for an overlay or a chart.
    pub(crate) is_rendered: bool,
}

/// The contents of a project's files.
#[derive(Debug, Default)]
pub struct Project {
    pub(crate) environments: Vec<Environment>,
    /// The manifests outside hidden directories, without any rendering. Empty if there is one environment.
    pub(crate) as_written: Vec<AuditItem>,
    /// The locks in source code.
    pub source: SourceLocks,
    pub(crate) files: FileSummary,
    /// The suppressions in the manifests, as written and as rendered.
    pub(crate) suppressions: Vec<Annotation>,
    /// What the suggested `init` reads.
    pub init_input: InitInput,
}

impl Project {
    /// Computes the verdicts and findings of all environments, and of the lock sites in source code.
    pub fn evaluate(mut self, options: &AuditOptions) -> Assessment {
        let is_rendered = self.environments.len() > 1;
        let environments = self.names_of_environments();
        let origins = Origins::new(&self.as_written);
        let written = input(self.as_written).evaluate_objects(options);

        let mut options = options.clone();
        options.baseline = options
            .baseline
            .as_ref()
            .map(Baseline::without_environments);
        if let Some(baseline) = &mut options.baseline {
            let locks = self
                .environments
                .iter()
                .flat_map(|environment| &environment.items);
            let locks = locks
                .filter(|item| matches!(item, AuditItem::Lock(_)))
                .filter_map(AuditItem::identity);
            baseline.rename_locks(locks.map(|(id, place)| (origins.of(id, place), id)));
        }

        let mut result = if is_rendered {
            evaluate_each(&self.environments, environments, &options)
        } else {
            let items = self.environments.pop().unwrap_or_default().items;
            Assessment {
                environments,
                ..input(items).evaluate_objects(&options)
            }
        };
        result.source = self.source;
        result.files = self.files;
        result.init_input = self.init_input;

        let as_written = |found: &LocatedFinding| {
            BaselineEntry::for_object(origins.of(&found.object, &found.place), found)
        };
        let written: Vec<_> = written
            .findings
            .iter()
            .map(BaselineEntry::from_finding)
            .collect();

        let objects = result
            .findings
            .iter()
            .map(|found| (found, origins.of(&found.object, &found.place)));
        result.environments.record_origins(objects, &written);

        let unused = unused_suppressions::find(&self.suppressions, &result.findings);
        result.findings.extend(unused);

        record_source_findings(
            &mut result.findings,
            &result.source,
            &result.init_input,
            options.now,
        );
        if let Some(baseline) = &mut options.baseline {
            compare_files(baseline, &mut result);
            baseline.rename_findings(
                result
                    .findings
                    .iter()
                    .map(|found| (as_written(found), found)),
                &written,
            );
        }

        finish(&mut result, &options);
        result
    }

    fn names_of_environments(&self) -> Environments {
        let mut names = Environments::default();
        for environment in &self.environments {
            match &environment.name {
                Some(name) => names.add(name),
                None => {
                    names.add_directories(environment.items.iter().filter_map(AuditItem::identity));
                }
            }
        }
        names
    }

    /// Generates a manifest for each undeclared lock. Locks in source code are declared in `namespace`.
    pub fn scaffold(mut self, namespace: &str, options: &AuditOptions) -> String {
        let mut inventory = Inventory::default();
        for item in self
            .environments
            .iter()
            .flat_map(|environment| &environment.items)
        {
            if let AuditItem::Fact(fact) = item {
                inventory.add((**fact).clone());
            }
        }

        let sites = std::mem::take(&mut self.source).sites;
        let result = self.evaluate(options);
        scaffold::manifests(
            &result.unclassified,
            &inventory,
            &sites,
            namespace,
            &result.init_input,
        )
    }
}

/// Reports the files that are no longer read, and brings the baseline's entries for source code to the present locks.
fn compare_files(baseline: &mut Baseline, result: &mut Assessment) {
    let unread = since_baseline::unread_files(baseline, &result.files);
    let values = since_baseline::unread_values(baseline, &result.environments);
    result.findings.extend(unread.into_iter().chain(values));

    let tests = result.files.test_files();
    let ambiguous = source_entries::identify(baseline, &result.source, &tests).into_iter();
    result.findings.extend(
        ambiguous.map(|finding| locate_in_baseline(baseline, ObjectId::default(), finding)),
    );
    baseline.follow_source_locks(&result.source.sites);
}

/// Adds the findings of the sites. A fault is reported once for each lock.
fn record_source_findings(
    recorded: &mut Vec<LocatedFinding>,
    source: &SourceLocks,
    init_input: &InitInput,
    now: Timestamp,
) {
    let mut faulty = HashSet::new();
    let sites = source.sites.iter().map(|site| (site, true));
    for (site, is_site) in sites.chain(source.internals.iter().map(|call| (call, false))) {
        let (suppressions, invalid) = &site.suppressions;

        let undeclared =
            (is_site && site.declared_by.is_none()).then(|| finding_with_command(site, init_input));
        let fault = site
            .fault_finding()
            .filter(|_| is_site && faulty.insert(&site.id));
        let findings = invalid.iter().cloned().chain(undeclared).chain(fault);

        record_findings(
            recorded,
            &ObjectId::default(),
            &site.place,
            suppressions,
            now,
            findings,
        );
    }

    recorded.extend_from_slice(&source.entry_findings);
    recorded.extend(source.unused_suppressions());
}

fn input(items: impl IntoIterator<Item = AuditItem>) -> AuditInput {
    let mut input = AuditInput::default();
    items.into_iter().for_each(|item| input.add(item));
    input
}

/// The objects as written, by their location.
struct Origins(HashMap<SourceLocation, Vec<ObjectId>>);

impl Origins {
    fn new(items: &[AuditItem]) -> Self {
        let mut origins: HashMap<_, Vec<_>> = HashMap::new();
        for (id, place) in items.iter().filter_map(AuditItem::identity) {
            origins.entry(place.clone()).or_default().push(id.clone());
        }
        Self(origins)
    }

    /// The identity of an object before it got a namespace, a prefix or a suffix.
    fn of<'a>(&'a self, id: &'a ObjectId, place: &SourceLocation) -> &'a ObjectId {
        let candidates = self.0.get(place).into_iter().flatten();
        let candidates = candidates
            .filter(|written| written.kind == id.kind && id.name.contains(&*written.name));
        candidates
            .max_by_key(|written| (*written == id, written.name.len()))
            .unwrap_or(id)
    }
}

/// The objects that an environment may rely on, although they are deployed separately: the declarations of the
/// other environments, and the roles and ConfigMaps outside any.
///
/// Environments that define the same object are alternatives, such as staging and production, and share
/// nothing.
fn context<'a>(
    own: usize,
    environments: &'a [Environment],
    ids: &[HashSet<&ObjectId>],
) -> Vec<&'a AuditItem> {
    let mut seen = HashSet::new();
    let mut items = Vec::new();

    for (index, other) in environments.iter().enumerate() {
        if index == own || !ids[own].is_disjoint(&ids[index]) {
            continue;
        }
        items.extend(other.items.iter().filter(|item| match item {
            AuditItem::Lock(_) | AuditItem::Boundary(_) => {
                seen.insert(item.identity().map(|(id, _)| id))
            }
            AuditItem::Fact(fact) => other.name.is_none() && fact.identity().is_none(),
            AuditItem::Wrong(_) => false,
        }));
    }

    items
}

/// Evaluates each environment in its context. A result that several have in common is reported once.
fn evaluate_each(
    environments: &[Environment],
    mut recorded: Environments,
    options: &AuditOptions,
) -> Assessment {
    let identities = |environment| identities(environment).collect::<HashSet<_>>();
    let ids: Vec<_> = environments.iter().map(identities).collect();

    let mut merged = Assessment {
        team_label: options.team_label().to_owned(),
        ..Assessment::default()
    };
    let mut findings: BTreeMap<_, (LocatedFinding, Vec<Option<&str>>)> = BTreeMap::new();
    let mut context_findings = Vec::new();
    let mut context_locks = Vec::new();
    let mut coverages = HashMap::new();

    for (index, environment) in environments.iter().enumerate() {
        let context = context(index, environments, &ids);
        let is_foreign: HashSet<_> = context
            .iter()
            .filter_map(|item| Some(item.identity()?.0))
            .collect();
        let result = input(context.iter().copied().chain(&environment.items).cloned())
            .evaluate_objects(options);
        coverages.extend(known_coverage(&result.locks));

        for found in result.findings {
            if is_foreign.contains(&found.object) {
                context_findings.push(found);
            } else {
                findings
                    .entry(finding_key(&found))
                    .or_insert_with(|| (found, Vec::new()))
                    .1
                    .push(environment.name.as_deref());
            }
        }

        let (foreign, own): (Vec<_>, Vec<_>) = result
            .locks
            .into_iter()
            .partition(|lock| is_foreign.contains(&lock.id));
        context_locks.extend(foreign);
        merged.locks.extend(own);
        let without_lock = result.without_lock.into_iter();
        merged
            .without_lock
            .extend(without_lock.filter(|boundary| !is_foreign.contains(&boundary.id)));
        merged.unclassified.extend(result.unclassified);
        merged.classified += result.classified;
        merged.workloads += result.workloads;
        merged.traits.extend(result.traits);
    }

    // The workloads of one environment can reveal a problem of a lock that another declares.
    let mut subjects: HashSet<_> = findings
        .keys()
        .map(|(subject, _)| subject.clone())
        .collect();
    for (found, names) in findings.into_values() {
        let found = with_environments(found, &names);
        recorded.record(&found, &names);
        merged.findings.push(found);
    }
    merged.environments = recorded;

    merged.findings.extend(
        context_findings
            .into_iter()
            .filter(|found| subjects.insert(subject(found))),
    );

    merged.locks = merge_locks(merged.locks, context_locks);
    share_coverage(&mut merged.locks, &coverages);
    merge_detected(&mut merged.unclassified);
    merge_boundaries(&mut merged.without_lock);

    merged
}

/// The coverage of each boundary that has one.
fn known_coverage(locks: &[EvaluatedLock]) -> impl Iterator<Item = (LookupKey, Box<Coverage>)> {
    locks.iter().flat_map(|lock| {
        lock.boundaries.iter().filter_map(|boundary| {
            let key = (lock.id.namespace.clone(), Arc::from(&*boundary.name));
            Some((key, boundary.coverage.clone()?))
        })
    })
}

/// Gives each boundary its coverage from any environment: the workers' RBAC may be in another one than the lock.
fn share_coverage(locks: &mut [EvaluatedLock], coverages: &HashMap<LookupKey, Box<Coverage>>) {
    for lock in locks {
        for boundary in lock
            .boundaries
            .iter_mut()
            .filter(|boundary| boundary.judged.is_ok())
        {
            let key = (lock.id.namespace.clone(), Arc::from(&*boundary.name));
            boundary.coverage = coverages.get(&key).cloned();
        }
    }
}

/// Lists each declaration once, although several environments may include it.
fn merge_boundaries(boundaries: &mut Vec<BoundaryWithoutLock>) {
    let key = |boundary: &BoundaryWithoutLock| (boundary.id.clone(), boundary.place.clone());
    boundaries.sort_by_cached_key(key);
    boundaries.dedup_by_key(|boundary| key(boundary));
}

/// Lists each detected lock once, with the database and the labels that any environment names for it.
fn merge_detected(locks: &mut Vec<DetectedLock>) {
    locks.sort_by(|a, b| (&a.place, &a.object, &a.form).cmp(&(&b.place, &b.object, &b.form)));

    locks.dedup_by(|later, kept| {
        let is_same = (
            &later.place,
            &later.object,
            &later.form,
            &later.suppressions,
        ) == (&kept.place, &kept.object, &kept.form, &kept.suppressions);
        if is_same {
            kept.database = later.database.or(kept.database);
            kept.labels.complete_with(&later.labels);
        }
        is_same
    });
}

fn identities(environment: &Environment) -> impl Iterator<Item = &ObjectId> {
    environment
        .items
        .iter()
        .filter_map(|item| Some(item.identity()?.0))
}

fn with_environments(mut found: LocatedFinding, names: &[Option<&str>]) -> LocatedFinding {
    const MAX_LISTED: usize = 3;

    let names: Vec<_> = names.iter().flatten().copied().collect();
    if !names.is_empty() && !found.object.kind.is_empty() {
        let listed = names[..names.len().min(MAX_LISTED)].join(", ");
        let more = fencedlock_core::util::text::and_more(names.len().saturating_sub(MAX_LISTED));
        found.finding.message = format!("{}. Environment: {listed}{more}", found.finding.message);
    }
    found
}

/// Lists each distinct lock once, with the worst verdict that it has in the context of another environment.
fn merge_locks(
    mut locks: Vec<EvaluatedLock>,
    in_context: Vec<EvaluatedLock>,
) -> Vec<EvaluatedLock> {
    let key = |lock: &EvaluatedLock| {
        (
            lock.id.clone(),
            lock.place.clone(),
            lock.lease.clone(),
            lock.judged.verdict,
        )
    };

    locks.sort_by_cached_key(key);
    locks.dedup_by_key(|lock| key(lock));

    for other in in_context {
        let first =
            locks.partition_point(|lock| (&lock.id, &lock.place) < (&other.id, &other.place));
        let is_better = |lock: &&mut EvaluatedLock| {
            lock.id == other.id
                && lock.class == other.class
                && other.judged.verdict < lock.judged.verdict
        };
        if let Some(lock) = locks.get_mut(first).filter(is_better) {
            *lock = other;
        }
    }

    locks
}
