//! Indexes the collected objects, resolves each lock's required boundaries, and evaluates those boundaries.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    sync::Arc,
};

use fencedlock_catalog::findings::Severity;
use fencedlock_core::api::{Coverage, WriteBoundarySpec, WriteBoundaryStatus, kinds::is_built_in};
use fencedlock_rules::{
    findings::{
        evidence::{self, Evidence, LockState},
        finding::Finding,
        recorded_findings,
    },
    spec::schema::FieldError,
    verdict::{
        boundary,
        fenced::{self, BoundaryFencing},
        lock::{BoundaryLookup, PresentBoundary, RequiredBoundary},
        transactions,
    },
};
use k8s_openapi::jiff::{SignedDuration, Timestamp};

use super::{
    accounts::{Boundaries, ByName, FencedAccount, FencedAccounts, Locks},
    read::{BoundaryObject, Declared, LockObject},
    shared_tables,
};
use crate::{baseline::Baseline, labels::DEFAULT_TEAM_LABEL};

/// Options of an audit.
#[derive(Clone, Debug)]
pub struct AuditOptions {
    /// The time of the evaluation.
    pub now: Timestamp,
    /// How long before a risk acceptance expires the audit starts to warn.
    pub soon: SignedDuration,
    /// Whether the objects come from a cluster. Statuses are ignored otherwise.
    pub is_cluster: bool,
    /// The baseline of previously recorded findings and locks.
    pub baseline: Option<Baseline>,
    /// Severity overrides by rule ID. `None` disables a rule.
    pub severities: BTreeMap<String, Option<Severity>>,
    /// The label that names a lock's team. `None` selects [`DEFAULT_TEAM_LABEL`].
    pub team_label: Option<String>,
}

impl AuditOptions {
    /// The label that names a lock's team.
    pub fn team_label(&self) -> &str {
        self.team_label.as_deref().unwrap_or(DEFAULT_TEAM_LABEL)
    }
}

pub(super) type LookupKey = (Arc<str>, Arc<str>);

/// Lookup indexes over the declared locks and boundaries.
pub(super) struct DeclarationIndex<'a> {
    pub(super) locks: &'a Locks,
    pub(super) boundaries: &'a Boundaries,
    /// Empty in a cluster, where each boundary's status has its coverage.
    pub(super) predicted_coverage: &'a ByName<Coverage>,
    pub(super) accounts: &'a FencedAccounts,
    by_lock: HashMap<(&'a str, &'a str), Vec<&'a LookupKey>>,
    /// The oldest lock on each Lease.
    first_on_lease: HashMap<(&'a str, &'a str), (Option<Timestamp>, &'a str)>,
    /// The baseline's correctness-critical locks, as `(namespace, name, None)` and
    /// `(namespace, None, lease)`.
    pub(super) critical: HashSet<(&'a str, Option<&'a str>, Option<&'a str>)>,
    /// The first boundary, in name order, on each table or object.
    first_on_target: BTreeMap<GuardedTarget<'a>, &'a LookupKey>,
}

/// A namespace and a guarded target in it. Only the boundaries of one lock may guard a target.
type GuardedTarget<'a> = (&'a str, fencedlock_core::api::kinds::ExclusiveTarget<'a>);

fn targets<'a>(
    namespace: &'a str,
    spec: &'a WriteBoundarySpec,
) -> impl Iterator<Item = GuardedTarget<'a>> {
    spec.targets()
        .into_iter()
        .map(move |target| (namespace, target))
}

impl<'a> DeclarationIndex<'a> {
    pub(super) fn new(
        locks: &'a Locks,
        boundaries: &'a Boundaries,
        predicted_coverage: &'a ByName<Coverage>,
        accounts: &'a FencedAccounts,
        options: &'a AuditOptions,
    ) -> Self {
        let mut by_lock: HashMap<_, Vec<_>> = HashMap::new();
        for (name, boundary) in boundaries {
            if let Some(lock) = &boundary.lock_ref {
                by_lock
                    .entry((&*name.0, lock.as_str()))
                    .or_default()
                    .push(name);
            }
        }

        let mut first_on_lease: HashMap<(&str, &str), (Option<Timestamp>, &str)> = HashMap::new();
        for ((namespace, name), lock) in locks.iter().filter(|(_, lock)| lock.object.is_some()) {
            let Some(lease) = &lock.lease else { continue };
            let candidate = (lock.created, &**name);
            first_on_lease
                .entry((&**namespace, lease.as_str()))
                .and_modify(|first| *first = candidate.min(*first))
                .or_insert(candidate);
        }

        let mut critical = HashSet::new();
        for (namespace, name, lease) in options.baseline.iter().flat_map(Baseline::critical) {
            critical.insert((namespace, Some(name), None));
            critical.extend(lease.map(|lease| (namespace, None, Some(lease))));
        }

        let mut first_on_target = BTreeMap::new();
        // In a cluster, the operator has already determined which boundary came first.
        for (name, boundary) in boundaries.iter().filter(|_| !options.is_cluster) {
            for target in boundary
                .object
                .iter()
                .flat_map(|object| targets(&name.0, &object.spec))
            {
                first_on_target.entry(target).or_insert(name);
            }
        }

        Self {
            locks,
            boundaries,
            predicted_coverage,
            accounts,
            by_lock,
            first_on_lease,
            critical,
            first_on_target,
        }
    }

    /// Returns a boundary of another lock that guards one of this boundary's targets exclusively. If both
    /// declare the target as exclusive, the first in name order keeps it.
    pub(super) fn target_shared_with(
        &self,
        (namespace, _): &LookupKey,
        boundary: &BoundaryObject,
    ) -> Option<String> {
        let of_other_lock = |first: &LookupKey| {
            let other = self.boundaries.get(first)?.object.as_ref()?;
            (other.spec.lock_ref != boundary.spec.lock_ref)
                .then(|| format!("{}/{}", first.0, first.1))
        };

        let Some(sql) = boundary
            .spec
            .sql_tables()
            .filter(|sql| sql.exclusive.is_empty())
        else {
            return targets(namespace, &boundary.spec)
                .find_map(|target| of_other_lock(self.first_on_target.get(&target)?));
        };

        let database = boundary.spec.store_id();
        self.first_on_target
            .range((&**namespace, (database.clone(), ["", ""]))..)
            .take_while(|((other, (store, _)), _)| *other == &**namespace && *store == database)
            .filter(|((_, (_, [schema, table])), _)| sql.includes(schema, table))
            .find_map(|(_, first)| of_other_lock(first))
    }

    /// The boundaries that refer to a lock, in name order.
    pub(super) fn referring_to(&self, lock: &'a LookupKey) -> impl Iterator<Item = &'a LookupKey> {
        let names = self.by_lock.get(&(&*lock.0, &*lock.1));
        names.into_iter().flatten().copied()
    }

    /// Whether a lock lists this boundary in `spec.writeBoundaries`.
    pub(super) fn is_listed(&self, (namespace, name): &LookupKey) -> bool {
        self.locks
            .range((namespace.clone(), "".into())..)
            .take_while(|((other, _), _)| other == namespace)
            .filter_map(|(_, lock)| lock.object.as_ref())
            .flat_map(|lock| &lock.spec.write_boundaries)
            .any(|listed| **listed == **name)
    }

    /// The declaration of the lock that a boundary refers to.
    pub(super) fn lock_of(
        &self,
        boundary: &Declared<BoundaryObject>,
    ) -> Option<&'a Declared<LockObject>> {
        let name = boundary.lock_ref.as_deref()?;
        let lock = self
            .locks
            .get(&(boundary.id.namespace.clone(), name.into()))?;
        Some(lock)
    }

    /// Evaluates a boundary whose lock may be missing or malformed. `None` if the boundary cannot be parsed.
    pub(super) fn evaluate(
        &self,
        name: &LookupKey,
        options: &AuditOptions,
    ) -> Option<boundary::BoundaryEvaluation> {
        let declared = self.boundaries.get(name)?;
        let boundary = declared.object.as_ref()?;
        let lock = self.lock_of(declared).map(|lock| lock.object.as_ref());
        let state = lock.map_or(LockState::NotFound, |lock| {
            lock_facts(lock, boundary, options)
        });

        Some(evaluate_boundary(
            boundary,
            self.accounts.0.get(name),
            self.target_shared_with(name, boundary).as_deref(),
            (lock.flatten(), &state),
            options,
        ))
    }

    /// The boundaries of a lock that can be parsed, in name order.
    fn boundaries_of(
        &self,
        lock: &'a LookupKey,
    ) -> impl Iterator<Item = (&'a str, &'a WriteBoundarySpec)> {
        self.referring_to(lock)
            .filter_map(|name| Some((&*name.1, &self.boundaries.get(name)?.object.as_ref()?.spec)))
    }

    /// Returns an older lock on the same Lease, ordered by creation time and then name. Manifests have no
    /// creation time.
    pub(super) fn older_lock_on_lease(
        &self,
        (namespace, name): &LookupKey,
        lock: &Declared<LockObject>,
    ) -> Option<&'a str> {
        let first = self
            .first_on_lease
            .get(&(&**namespace, lock.lease.as_deref()?))?;
        (first.1 != &**name).then_some(first.1)
    }

    /// What a boundary contributes to the fencing of its lock.
    pub(super) fn fencing(
        &self,
        namespace: &Arc<str>,
        boundary: &str,
        lock: &LockObject,
        options: &AuditOptions,
    ) -> Option<BoundaryFencing> {
        let name = (namespace.clone(), boundary.into());
        let declared = self.boundaries.get(&name)?;
        let boundary = declared.object.as_ref()?;

        let facts = boundary::BoundaryVerdictInput {
            spec: &boundary.spec,

            field_errors: &lock_errors(Some(lock), boundary),
            target_shared: None,
            lock: &lock_facts(Some(lock), boundary, options),
            evidence: &evidence(boundary, self.accounts.0.get(&name), options),
            now: options.now,
        };

        Some(fenced::boundary(
            &facts,
            &lock.spec,
            current_status(boundary, options),
        ))
    }

    /// Returns the required boundaries: those that the lock lists, then unlisted ones that refer to it.
    pub(super) fn required_boundaries(
        &self,
        name: &LookupKey,
        lock: &LockObject,
        options: &AuditOptions,
    ) -> Vec<RequiredBoundary> {
        let listed = &lock.spec.write_boundaries;

        let referring = self
            .by_lock
            .get(&(&*name.0, &*name.1))
            .into_iter()
            .flatten();
        let unlisted =
            referring.filter(|boundary| !listed.iter().any(|listed| **listed == *boundary.1));
        let names = listed
            .iter()
            .map(|listed| (listed.as_str(), true))
            .chain(unlisted.map(|boundary| (&*boundary.1, false)));

        names
            .map(|(boundary, listed)| {
                let found = self.boundaries.get(&(name.0.clone(), boundary.into()));
                RequiredBoundary {
                    name: boundary.to_owned(),
                    listed,
                    found: found.map_or(BoundaryLookup::Missing, |declared| {
                        resolve_boundary(name, lock, declared, self, options)
                    }),
                }
            })
            .collect()
    }
}

pub(super) fn first_error<K>(declared: &Declared<K>) -> String {
    let first = declared
        .errors
        .first()
        .map(ToString::to_string)
        .or_else(|| {
            declared
                .findings
                .first()
                .map(|finding| finding.message.clone())
        });
    first.unwrap_or_else(|| format!("cannot be parsed as a {}", declared.id.kind))
}

fn resolve_boundary(
    name: &LookupKey,
    lock: &LockObject,
    declared: &Declared<BoundaryObject>,
    index: &DeclarationIndex<'_>,
    options: &AuditOptions,
) -> BoundaryLookup {
    if let Some(other) = declared
        .lock_ref
        .as_ref()
        .filter(|other| ***other != *name.1)
    {
        return BoundaryLookup::OtherLock(other.clone());
    }
    let Some(boundary) = &declared.object else {
        return BoundaryLookup::Malformed(first_error(declared));
    };

    let key = (declared.id.namespace.clone(), declared.id.name.clone());
    let account = index.accounts.0.get(&key);
    let mut evaluation = evaluate_boundary(
        boundary,
        account,
        index.target_shared_with(name, boundary).as_deref(),
        (Some(lock), &lock_facts(Some(lock), boundary, options)),
        options,
    );

    if let Some(coverage) = index.predicted_coverage.get(&key) {
        evaluation =
            boundary::with_predicted_coverage(evaluation, &boundary.spec, coverage, options.now);
    }
    if !options.is_cluster {
        let earlier = index
            .boundaries_of(name)
            .take_while(|(other, _)| **other < *declared.id.name);
        evaluation =
            shared_tables::predict(evaluation, &lock.spec, &boundary.spec, earlier, options.now);
    }
    if let Some(account) = account.filter(|_| !options.is_cluster) {
        evaluation = account.predict(evaluation, &boundary.spec, options.now);
    }

    BoundaryLookup::Present(PresentBoundary {
        type_: boundary.spec.type_,
        judgement: boundary::for_epoch_source(
            evaluation,
            &lock.spec,
            &boundary.spec,
            boundary.status.as_deref(),
        ),
        needs_activation: lock.spec.waits_for(&boundary.spec),
        by_pod: boundary.spec.identifies_pods(),
    })
}

/// Describes an existing lock for the evaluation of a boundary. `lock` is `None` if it cannot be parsed.
fn lock_facts(
    lock: Option<&LockObject>,
    boundary: &BoundaryObject,
    options: &AuditOptions,
) -> LockState {
    let Some(lock) = lock else {
        return LockState::by(None);
    };
    LockState::seen_from(
        &boundary.spec,
        &lock.spec,
        lock.status.as_deref().filter(|_| options.is_cluster),
    )
}

/// The fields of a boundary that its lock does not allow.
fn lock_errors(lock: Option<&LockObject>, boundary: &BoundaryObject) -> Vec<FieldError> {
    Vec::from_iter(lock.and_then(|lock| transactions::lock_error(&lock.spec, &boundary.spec)))
}

fn evaluate_boundary(
    boundary: &BoundaryObject,
    account: Option<&FencedAccount>,
    target_shared: Option<&str>,
    (declared, lock): (Option<&LockObject>, &LockState),
    options: &AuditOptions,
) -> boundary::BoundaryEvaluation {
    let facts = boundary::BoundaryVerdictInput {
        spec: &boundary.spec,

        field_errors: &lock_errors(declared, boundary),
        target_shared,
        lock,
        evidence: &evidence(boundary, account, options),
        now: options.now,
    };
    boundary::evaluate(&facts)
}

/// The boundary's status, if it comes from a cluster and is about the current generation.
fn current_status<'a>(
    boundary: &'a BoundaryObject,
    options: &AuditOptions,
) -> Option<&'a WriteBoundaryStatus> {
    let status = boundary.status.as_deref().filter(|_| options.is_cluster);
    status.filter(|status| {
        status.verdict.is_some() && status.observed_generation == boundary.generation
    })
}

fn evidence(
    boundary: &BoundaryObject,
    account: Option<&FencedAccount>,
    options: &AuditOptions,
) -> Evidence {
    match current_status(boundary, options) {
        Some(status) => {
            // A verdict in the status implies that the operator ran a proof of the boundary.
            let mut recorded = evidence::BoundaryEvidence {
                examined: true,
                ..recorded_findings::from_status(status).0
            };
            // The status can predate the deletion of the lock's External boundary.
            for (limit, _) in account.iter().flat_map(|account| &account.limits) {
                if !recorded.findings.has_limit(*limit) {
                    recorded.findings.push(Finding::limit(*limit, ""));
                }
            }
            Evidence::Seen(Box::new(recorded))
        }
        // The audit connects to no store. It only distinguishes the types that this version does not implement.
        None if is_built_in(&boundary.spec) => Evidence::Unseen,
        None => Evidence::NotImplemented,
    }
}
