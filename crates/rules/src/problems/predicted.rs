//! The problems that the operator would find once manifests are applied, for `fencedlock check --filename`.
//! The operator uses [`StoreReading`] too, for a boundary that waits for its lock.
//!
//! Start with [`Namespace`]. The steps that every new boundary goes through, such as mode Observe, are left out.

use std::collections::HashMap;

use fencedlock_core::{
    api::{
        BoundaryVerdict, Coverage, FencedLock, LimitName, Problem, Reason, WriteBoundary,
        conditions::Truth,
    },
    util::text::with_sentence,
};
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;

use super::{
    boundary::{Checks, add_if_new, complete_fixes, of_boundary},
    boundary_findings::{BoundaryFindings, EarlierDefects, accepted_limits},
    list::{self, Priority, urgency},
    lock::{mistyped_lock, of_registration},
    setup,
};
use crate::{
    SetupFault,
    coverage::{Gaps, limit_detail},
    findings::finding::{Finding, Findings},
    spec::acceptance::{ExpiryState, WARNING_PERIOD, expiry_state},
    verdict::{
        boundary::{self, BoundaryEvaluation, BoundaryVerdictInput, Evidence, LockState},
        lock::{
            self, BoundaryLookup, LockVerdictInput, OwnerUnique, PresentBoundary, RequiredBoundary,
        },
        transactions,
    },
};

/// The valid locks and boundaries that a namespace would have.
#[derive(Debug)]
pub struct Namespace {
    locks: Vec<FencedLock>,
    boundaries: Vec<WriteBoundary>,
    /// The position of each lock, by its name.
    lock_by_name: HashMap<String, usize>,
    /// The positions of the boundaries that declare each target.
    boundaries_by_target: HashMap<OwnedTarget, Vec<usize>>,
    now: Timestamp,
}

/// The store ID and the name of a target that no two locks may guard.
type OwnedTarget = (String, [String; 2]);

fn owned_targets(boundary: &WriteBoundary) -> impl Iterator<Item = OwnedTarget> {
    let targets = boundary.spec.targets().into_iter();
    targets.map(|(store, name)| (store, name.map(str::to_owned)))
}

/// What was read from a boundary's Secrets and store.
#[derive(Debug, Default)]
pub struct StoreReading {
    /// The result of the backend's diagnosis.
    pub diagnosis: Vec<Problem>,
    /// The mistakes that would stop the operator's checks, each with its message.
    pub faults: Vec<(SetupFault, String)>,
    pub coverage: Option<(Coverage, Gaps)>,
    /// The operator's user name in Kubernetes.
    pub operator: Option<String>,
}

/// Whether the operator installs the boundary's guard in a database. It asks only such a store for a diagnosis.
pub fn has_database_guard(boundary: &WriteBoundary) -> bool {
    boundary.spec.type_.kind().is_outside_cluster && boundary.spec.guard_mode().is_some()
}

impl StoreReading {
    /// Lists the problems of a boundary that the operator has not tried to prove. The reading replaces what
    /// `known` says about the guard and its limits.
    pub fn problems(
        &self,
        boundary: &WriteBoundary,
        known: BoundaryFindings,
        checks: &Checks<'_>,
        now: Timestamp,
    ) -> Vec<Problem> {
        let spec = &boundary.spec;
        let operator = self.operator.as_deref();

        let faults = self
            .faults
            .iter()
            .filter_map(|(fault, cause)| setup::problem(boundary, (*fault, cause), operator));
        let mut findings: Findings = faults
            .chain(self.diagnosis.iter().cloned())
            .map(Finding::from)
            .collect();

        let (coverage, gaps) = self
            .coverage
            .as_ref()
            .map(|(coverage, gaps)| (coverage, gaps))
            .unzip();
        let uncovered = coverage.and_then(limit_detail);
        findings
            .extend(uncovered.map(|detail| Finding::limit(LimitName::WritesNotCovered, detail)));
        findings.extend(transactions::limit(spec));

        let findings = BoundaryFindings {
            accepted: accepted_limits(boundary, &findings, now),
            of_proof: findings,
            writers: coverage.map(|coverage| coverage.writers.clone()),
            earlier_defects: EarlierDefects::default(),
            ..known
        };

        of_boundary(
            boundary,
            &findings,
            &Checks {
                gaps,
                operator,
                ..*checks
            },
        )
    }
}

/// If a Secret keeps the operator from reaching the store, adds a note that `fencedlock check --filename` can list
/// the store's problems.
pub fn note_unchecked_store(boundary: &WriteBoundary, problems: &mut [Problem]) {
    const NOTE: &str =
        "The store was not checked: fencedlock check -f on the manifests lists its problems too";
    let can_look_past = |problem: &&mut Problem| {
        let has_correction = problem
            .fix
            .as_ref()
            .is_some_and(|fix| fix.json_patch.is_some());
        problem.reason == Reason::SecretForbidden
            || problem.reason == Reason::SecretKeyMissing && has_correction
    };

    if let Some(problem) = problems
        .iter_mut()
        .find(can_look_past)
        .filter(|_| has_database_guard(boundary))
    {
        problem.message = with_sentence(&problem.message, NOTE);
    }
}

impl Namespace {
    pub fn new(now: Timestamp) -> Self {
        Self {
            locks: Vec::new(),
            boundaries: Vec::new(),
            lock_by_name: HashMap::new(),
            boundaries_by_target: HashMap::new(),
            now,
        }
    }

    pub fn add_lock(&mut self, lock: FencedLock) {
        self.lock_by_name.insert(lock.name_any(), self.locks.len());
        self.locks.push(lock);
    }

    pub fn add_boundary(&mut self, boundary: WriteBoundary) {
        for target in owned_targets(&boundary) {
            self.boundaries_by_target
                .entry(target)
                .or_default()
                .push(self.boundaries.len());
        }
        self.boundaries.push(boundary);
    }

    pub fn locks(&self) -> &[FencedLock] {
        &self.locks
    }

    pub fn boundaries(&self) -> &[WriteBoundary] {
        &self.boundaries
    }

    pub fn lock(&self, name: &str) -> Option<&FencedLock> {
        self.locks.get(*self.lock_by_name.get(name)?)
    }

    /// The problems of one of its boundaries.
    pub fn of_boundary(&self, boundary: &WriteBoundary, reading: &StoreReading) -> Vec<Problem> {
        let other_locks = match self.lock(&boundary.spec.lock_ref.name) {
            Some(_) => Vec::new(),
            None => self.locks.iter().map(ResourceExt::name_any).collect(),
        };

        let checks = Checks {
            other_locks: &other_locks,
            ..Checks::default()
        };
        let mut problems =
            reading.problems(boundary, BoundaryFindings::default(), &checks, self.now);

        let evaluation = self.evaluate(boundary);
        let is_fault = evaluation.verdict < BoundaryVerdict::RiskAccepted;
        let of_verdict = is_fault.then_some((evaluation.reason, evaluation.message));
        for (reason, message) in of_verdict.into_iter().chain(self.expiry(boundary)) {
            add_if_new(&mut problems, Problem::new(reason, message));
        }

        complete_fixes(boundary, &mut problems);
        problems.retain(|problem| urgency(problem) != Priority::NextStep);
        list::sort(&mut problems, |_| false);
        problems
            .into_iter()
            .map(|problem| attributed_to(boundary, problem))
            .collect()
    }

    fn expiry(&self, boundary: &WriteBoundary) -> Option<(Reason, String)> {
        let accepted = boundary.spec.risk_acceptance.as_ref()?;
        let reason = match expiry_state(accepted, self.now, WARNING_PERIOD).0 {
            ExpiryState::Lasts => return None,
            ExpiryState::EndsSoon => Reason::RiskAcceptanceExpiresSoon,
            ExpiryState::Ended => Reason::RiskAcceptanceExpired,
        };

        Some((
            reason,
            format!(
                "spec.riskAcceptance.expires is {}: renew it, or remove the cause",
                accepted.expires.0
            ),
        ))
    }

    /// The verdict that follows from the specs alone.
    fn evaluate(&self, boundary: &WriteBoundary) -> BoundaryEvaluation {
        let spec = &boundary.spec;
        let lock = self.lock(&spec.lock_ref.name);
        let error = lock.and_then(|lock| transactions::lock_error(&lock.spec, spec));

        let rival = owned_targets(boundary)
            .filter_map(|target| self.boundaries_by_target.get(&target))
            .flatten()
            .filter(|position| self.boundaries[**position].spec.lock_ref != spec.lock_ref)
            .min()
            .map(|position| &self.boundaries[*position]);

        boundary::evaluate(&BoundaryVerdictInput {
            spec,
            field_errors: error.as_slice(),
            target_shared: rival.and_then(|rival| rival.metadata.name.as_deref()),
            lock: &lock.map_or(LockState::NotFound, |lock| {
                LockState::seen_from(spec, &lock.spec, None)
            }),
            evidence: &Evidence::Unseen,
            now: self.now,
        })
    }

    /// The problems of one of its locks, apart from those of the lock's boundaries.
    pub fn of_lock(&self, lock: &FencedLock) -> Vec<Problem> {
        let name = lock.name_any();
        let listed = &lock.spec.write_boundaries;
        let own: Vec<_> = self
            .boundaries
            .iter()
            .filter(|boundary| boundary.spec.lock_ref.name == name)
            .collect();
        let names: Vec<_> = own
            .iter()
            .filter_map(|boundary| boundary.metadata.name.as_deref())
            .collect();

        let mut problems = Vec::new();
        let mut missing = Vec::new();
        for wanted in listed
            .iter()
            .map(String::as_str)
            .filter(|wanted| !names.contains(wanted))
        {
            let found = self
                .boundaries
                .iter()
                .find(|boundary| boundary.name_any() == wanted);
            match found
                .map(|boundary| &boundary.spec.lock_ref.name)
                .filter(|typed| self.lock(typed).is_none())
            {
                Some(typed) => problems.push(mistyped_lock(&name, wanted, typed)),
                None => missing.push(wanted),
            }
        }

        let unlisted: Vec<_> = names
            .iter()
            .copied()
            .filter(|name| listed.iter().all(|listed| listed != name))
            .collect();

        problems.extend(of_registration(lock, &missing, &unlisted));
        problems.extend(self.of_coordinator(lock, &own, problems.is_empty()));
        problems
    }

    /// The verdict of a lock, if the lock itself causes it.
    fn of_coordinator(
        &self,
        lock: &FencedLock,
        own: &[&WriteBoundary],
        is_registered: bool,
    ) -> Option<Problem> {
        let required = own.iter().map(|boundary| RequiredBoundary {
            name: boundary.name_any(),
            listed: true,
            found: BoundaryLookup::Present(PresentBoundary {
                type_: boundary.spec.type_,
                judgement: self.evaluate(boundary),
                needs_activation: lock.spec.waits_for(&boundary.spec),
                by_pod: false,
            }),
        });

        let older = self.older_lock_on_same_lease(lock);

        let evaluation = lock::evaluate(&LockVerdictInput {
            class: lock.spec.class,
            external_token: lock
                .spec
                .compared_token(own.iter().map(|boundary| &boundary.spec)),
            contract: lock.spec.contract,
            field_errors: &[],
            lease_shared_with: older.and_then(|older| older.metadata.name.as_deref()),
            boundaries: &required.collect::<Vec<_>>(),
            behind: &[],
            stuck: None,
            owner: &OwnerUnique {
                status: Truth::Unknown,
                reason: Reason::Nobody,
                message: String::new(),
            },
            went_back: None,
        });

        let is_own = match evaluation.reason {
            Reason::NoBoundaryRegistered => is_registered,
            Reason::CoordinatorGetsNoGrants | Reason::LeaseShared | Reason::TokenNotOrdered => true,
            _ => false,
        };
        is_own.then(|| Problem::new(evaluation.reason, evaluation.message))
    }

    /// An older lock that uses the same Lease, and therefore gets the epochs instead of `lock`.
    fn older_lock_on_same_lease(&self, lock: &FencedLock) -> Option<&FencedLock> {
        let lease = lease_name(lock)?;

        self.locks.iter().find(|other| {
            lease_name(other) == Some(lease) && creation_order(other) < creation_order(lock)
        })
    }
}

fn lease_name(lock: &FencedLock) -> Option<&str> {
    Some(&lock.spec.coordinator.lease.as_ref()?.name)
}

/// Orders locks from oldest to newest. A lock that is not applied yet has no creation time, and is the newest.
fn creation_order(lock: &FencedLock) -> (Timestamp, String) {
    let created = lock
        .creation_timestamp()
        .map_or(Timestamp::MAX, |time| time.0);
    (created, lock.name_any())
}

/// Names the boundary in its problem.
fn attributed_to(boundary: &WriteBoundary, mut problem: Problem) -> Problem {
    problem.boundary.clone_from(&boundary.metadata.name);
    problem
}
