//! Classifies each writable target as guarded, harmless or uncovered.

use std::{
    borrow::Borrow,
    collections::{BTreeMap, BTreeSet},
};

use fencedlock_core::{
    api::{Coverage, NameList, WriteBoundarySpec},
    util::text::shorten,
};

use super::{
    guard::{Guard, GuardId, declared_ids},
    target::Target,
};
use crate::spec::placeholders::is_placeholder;

/// A target that the worker has permission to write.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Writable {
    pub target: Target,
    /// The tables that it is a partition or child of, or the object that it is the status of. A pattern that
    /// matches one of them matches it too.
    pub parents: Vec<Target>,
    pub guard_ids: Vec<GuardId>,
    /// Set for an unguarded table that the boundary could list.
    pub guard_plan: Option<Box<GuardPlan>>,
}

/// What it takes to add a table to a boundary.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct GuardPlan {
    /// The logins that may write the table, and that the guard would refuse.
    pub other_writers: Vec<String>,
    /// The statements that let the operator guard it.
    pub grants: Vec<String>,
}

/// The worker's write permissions in one store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Permissions<W = Writable> {
    /// The store, for display.
    pub scope: String,
    /// The worker's roles or ServiceAccounts. A declared role that does not exist may be replaced by the nearest one.
    pub writers: Vec<String>,
    /// The targets, or why they cannot be determined.
    pub writable: Result<Vec<W>, String>,
    /// Exemptions that apply in addition to those in the boundary's spec.
    pub exempt: Vec<String>,
}

/// What a user has to correct, in more detail than a [`Coverage`] has room for.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Gaps {
    /// The first uncovered targets for which no lock declares a guard.
    pub unguarded: Vec<String>,
    pub(crate) unguarded_count: usize,
    /// The schema, name and plan of the tables in `unguarded` that the boundary could list.
    pub(crate) plans: BTreeMap<String, (String, String, GuardPlan)>,
    /// The positions of the entries in `spec.harmlessWrites` that match no writable target.
    pub(crate) unmatched: Vec<usize>,
    /// Whether these are the gaps of the role that a mistyped writer resembles. They get no fix.
    pub(crate) is_guess: bool,
}

/// The number of names in [`Gaps::unguarded`]. `spec.harmlessWrites` has room for twice as many.
const MAX_UNGUARDED: usize = 32;

const GUESSED_WRITER: &str =
    "a declared writer does not exist, so only the role with the nearest name was checked";

/// The remedy for a target that these writers may write, and that is not covered.
pub(crate) fn remedy(writers: &[String]) -> &'static str {
    // Several ServiceAccounts may have been inferred from RBAC, and include one that needs its permissions.
    if writers.len() > 1 && writers.iter().all(|writer| writer.contains('/')) {
        "list each account that is no worker in exemptSubjects, then guard each target, or declare it in spec.harmlessWrites"
    } else {
        "guard each target with a boundary, revoke the permission, or declare it harmless with a reason in spec.harmlessWrites"
    }
}

/// Evaluates the coverage of the boundary `namespace/name`. `guards` returns the boundaries that have an ID.
/// Also returns the details for `status.problems`.
pub fn evaluate<G: Borrow<Guard>>(
    namespace: &str,
    name: &str,
    spec: &WriteBoundarySpec,
    permissions: &Permissions<impl Borrow<Writable>>,
    guards: impl Fn(&GuardId) -> Vec<G>,
) -> (Coverage, Gaps) {
    let Classification {
        by_same_lock,
        by_other_locks,
        harmless,
        uncovered,
        awaiting_proof,
        unguarded,
        mut plans,
    } = classify(namespace, name, spec, permissions, guards);

    let unguarded_count = unguarded.len();
    let unguarded: Vec<_> = unguarded.into_iter().take(MAX_UNGUARDED).collect();
    let is_guess = lacks_writer(spec, &permissions.writers);
    plans.retain(|target, _| unguarded.contains(target) && !is_guess);

    let cause = permissions
        .writable
        .as_ref()
        .err()
        .map(|cause| shorten(cause, 300));
    let gaps = Gaps {
        is_guess,
        unguarded,
        unguarded_count,
        plans,
        unmatched: permissions
            .writable
            .as_ref()
            .map_or_else(|_| Vec::new(), |all| unmatched(namespace, spec, all)),
    };

    let coverage = Coverage {
        scope: shorten(&permissions.scope, 256),
        writers: permissions.writers.clone(),
        not_checked: cause.or_else(|| is_guess.then(|| GUESSED_WRITER.to_owned())),
        guarded: NameList::new(spec.guarded_entries().into_iter().chain(by_same_lock)),
        guarded_by_other_locks: NameList::new(by_other_locks),
        harmless: NameList::new(harmless),
        uncovered: NameList::new(uncovered),
        awaiting_proof: NameList::new(awaiting_proof),
        exempt: NameList::new(
            spec.exempt_entries()
                .into_iter()
                .chain(permissions.exempt.iter().cloned()),
        ),
    };

    (coverage, gaps)
}

/// The writable targets that the boundary's own guard does not cover, by display name.
#[derive(Default)]
struct Classification {
    /// Guarded by another boundary of the same lock.
    by_same_lock: BTreeSet<String>,
    /// Guarded by a proven boundary of another lock.
    by_other_locks: BTreeSet<String>,
    /// Declared in `spec.harmlessWrites`.
    harmless: BTreeSet<String>,
    /// All other targets.
    uncovered: BTreeSet<String>,
    /// The uncovered targets whose guard enforces, but is not proven.
    awaiting_proof: BTreeSet<String>,
    /// The uncovered targets for which no lock declares a guard.
    unguarded: BTreeSet<String>,
    /// The schema, name and plan of each uncovered table that the boundary could list.
    plans: BTreeMap<String, (String, String, GuardPlan)>,
}

impl Classification {
    /// Records an uncovered target, with the `guards` that apply to it but are not proven.
    fn add_uncovered(&mut self, target: String, writable: &Writable, guards: &BTreeSet<&Guard>) {
        if let Some(guard) = guards.iter().find(|guard| guard.enforces) {
            self.awaiting_proof.insert(with_lock(&target, guard));
        }
        if guards.is_empty() {
            self.unguarded.insert(target.clone());
        }

        if let (Target::Sql { schema, name }, Some(plan)) = (&writable.target, &writable.guard_plan)
        {
            self.plans.insert(
                target.clone(),
                (schema.clone(), name.clone(), GuardPlan::clone(plan)),
            );
        }

        self.uncovered.insert(target);
    }
}

/// Names a target together with the lock that guards it.
fn with_lock(target: &str, guard: &Guard) -> String {
    format!("{target} (lock {}/{})", guard.namespace, guard.lock)
}

/// Classifies each target that the workers of the boundary `namespace/name` may write.
fn classify<G: Borrow<Guard>>(
    namespace: &str,
    name: &str,
    spec: &WriteBoundarySpec,
    permissions: &Permissions<impl Borrow<Writable>>,
    guards: impl Fn(&GuardId) -> Vec<G>,
) -> Classification {
    let own_ids = declared_ids(namespace, name, spec);
    let own_guard = Guard::new(namespace, name, spec, false);

    // A ServiceAccount boundary covers its own lock only: another lock's owner may be this one's former
    // owner.
    let is_same_lock = |guard: &Guard| guard.has_lock_of(&own_guard);
    let of_account = match permissions.writers.as_slice() {
        [writer] if spec.object_settings().is_some() => guards(&GuardId::account(writer)),
        _ => Vec::new(),
    };
    let account_guard = of_account
        .iter()
        .map(G::borrow)
        .find(|guard| is_same_lock(guard));

    let mut classes = Classification::default();
    for writable in permissions
        .writable
        .iter()
        .flatten()
        .map(Borrow::<Writable>::borrow)
    {
        let applies =
            |guard: &Guard| guard.applies_to(&own_guard, &permissions.writers, &writable.target);
        if applies(&own_guard) && writable.guard_ids.iter().any(|id| own_ids.contains(id)) {
            continue;
        }

        let target = writable.target.display(namespace);
        let found: Vec<_> = writable.guard_ids.iter().flat_map(&guards).collect();
        let guards: BTreeSet<_> = found
            .iter()
            .map(G::borrow)
            .filter(|guard| applies(guard))
            .collect();

        // The boundary's own trigger, on a table of a wildcard.
        if guards
            .iter()
            .any(|guard| is_same_lock(guard) && guard.boundary == name)
        {
            continue;
        }

        // A boundary of the same lock needs no proof here: the lock's verdict already depends on it.
        if let Some(guard) = guards
            .iter()
            .find(|guard| is_same_lock(guard))
            .or(account_guard.as_ref())
        {
            classes
                .by_same_lock
                .insert(format!("{target} (boundary {})", guard.boundary));
        } else if let Some(guard) = guards.iter().find(|guard| guard.is_proven) {
            classes.by_other_locks.insert(with_lock(&target, guard));
        } else if is_harmless(namespace, spec, writable) {
            classes.harmless.insert(target);
        } else {
            classes.add_uncovered(target, writable, &guards);
        }
    }

    classes
}

/// Whether a declared writer is not among those whose permissions were read, so that they prove nothing.
fn lacks_writer(spec: &WriteBoundarySpec, read: &[String]) -> bool {
    spec.sql_tables()
        .is_some_and(|sql| sql.writers.iter().any(|writer| !read.contains(writer)))
}

/// Whether an entry of `spec.harmlessWrites` matches the target or a parent, and gives a reason.
pub fn is_harmless(namespace: &str, spec: &WriteBoundarySpec, writable: &Writable) -> bool {
    spec.harmless_writes.iter().any(|harmless| {
        let mut targets = writable.parents.iter().chain([&writable.target]);
        targets.any(|target| target.matches(&harmless.target, namespace))
            && !is_placeholder(&harmless.reason)
    })
}

/// The positions of the entries in `spec.harmlessWrites` that match no writable target.
fn unmatched(
    namespace: &str,
    spec: &WriteBoundarySpec,
    writable: &[impl Borrow<Writable>],
) -> Vec<usize> {
    let targets = || {
        let all = writable.iter().map(Borrow::<Writable>::borrow);
        all.flat_map(|writable| writable.parents.iter().chain([&writable.target]))
    };

    let patterns = spec
        .harmless_writes
        .iter()
        .map(|harmless| &harmless.target)
        .enumerate();
    let unmatched =
        patterns.filter(|(_, pattern)| !targets().any(|target| target.matches(pattern, namespace)));
    unmatched.map(|(index, _)| index).collect()
}

/// The detail of the limit `WritesNotCovered`, or `None` if the limit does not apply. The remedies always fit
/// into a condition's message.
pub fn limit_detail(coverage: &Coverage) -> Option<String> {
    if let Some(cause) = &coverage.not_checked {
        return Some(format!("the worker's permissions are unknown: {cause}"));
    }

    let targets = coverage.uncovered.as_ref()?.truncated(140);
    let writers = shorten(&coverage.writers.join(" or "), 60);
    let remedy = if coverage.only_awaits_proofs() {
        "another lock guards each target, but is not proven: fencedlock status lists those locks under Awaits proof"
    } else {
        remedy(&coverage.writers)
    };

    Some(format!(
        "as {writers}, a former owner can still write {targets}: {remedy}"
    ))
}
