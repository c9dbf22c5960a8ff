//! Evaluates all collected objects with the logic that the operator applies to each lock and boundary.
//!
//! Boundaries in manifests have had no proof, so none is proven. In a cluster, the statuses that the
//! operator wrote are the evidence.
//!
//! Start with [`AuditInput`].

use std::collections::{BTreeMap, HashSet, btree_map::Entry};

use fencedlock_catalog::findings::{
    AuditFinding, Severity, catalogue as rule,
    object::{LocatedFinding, ObjectId, SourceLocation},
};
use fencedlock_core::api::LockClass;
use fencedlock_rules::installation::{Installation, Note};
use k8s_openapi::jiff::Timestamp;

use super::{
    accounts::{Boundaries, ByName, FencedAccounts, Locks},
    assessment::{Assessment, EvaluatedLock},
    cluster, coverage,
    lookup::{AuditOptions, DeclarationIndex, LookupKey},
    read::{AuditItem, Declared, LockObject, SpecAndStatus},
    run_commands, since_baseline,
    verdicts::{assess_boundary, assess_lock, record_findings},
};
use crate::{
    baseline::Baseline,
    inventory::{Declarations, Inventory, InventoryResult, scaffold},
    migrations,
};

/// The input of an audit: all collected objects.
#[derive(Debug, Default)]
pub struct AuditInput {
    scope: Option<String>,
    locks: Locks,
    boundaries: Boundaries,
    inventory: Inventory,
    findings: Vec<LocatedFinding>,
    /// The notes on a cluster's operators.
    notes: Vec<Note>,
    skipped_checks: Vec<String>,
}

impl AuditInput {
    /// Creates the input for a cluster's objects, whose installation was read at `now`. `scope` is a human-readable
    /// description of the cluster and the part that is audited.
    pub fn from_cluster(
        scope: String,
        mut items: Vec<AuditItem>,
        installation: &Installation,
        now: Timestamp,
    ) -> Self {
        cluster::withdraw_verdicts(&mut items, installation, now);

        let mut input = Self {
            scope: Some(scope),
            notes: cluster::notes(&items, installation),
            ..Self::default()
        };
        for item in items {
            input.add(item);
        }
        input
    }

    /// Records the checks that were skipped while the cluster was read.
    #[must_use]
    pub fn with_skipped_checks(mut self, notes: Vec<String>) -> Self {
        self.skipped_checks = notes;
        self
    }

    /// Adds a parsed object. If two locks have the same name, a correctness-critical one takes precedence.
    /// Otherwise the last declaration wins.
    pub fn add(&mut self, object: AuditItem) {
        let is_critical = |lock: &LockObject| lock.spec.class == LockClass::CorrectnessCritical;
        match object {
            AuditItem::Lock(lock) => {
                insert_declaration(&mut self.locks, lock, is_critical, &mut self.findings);
            }
            AuditItem::Boundary(boundary) => {
                insert_declaration(
                    &mut self.boundaries,
                    boundary,
                    |_| false,
                    &mut self.findings,
                );
            }
            AuditItem::Fact(fact) => self.inventory.add(*fact),
            AuditItem::Wrong(located) => self.findings.push(*located),
        }
    }

    /// Computes the verdicts and findings for all collected objects.
    pub fn evaluate(self, options: &AuditOptions) -> Assessment {
        let mut result = self.evaluate_objects(options);
        finish(&mut result, options);
        result
    }

    /// Generates a manifest for each undeclared lock.
    pub fn scaffold(self, options: &AuditOptions) -> String {
        let inventory = self.inventory.clone();
        let result = self.evaluate(options);
        scaffold::manifests(
            &result.unclassified,
            &inventory,
            &[],
            "",
            &result.init_input,
        )
    }

    /// Evaluates the objects, without the steps of [`finish`].
    pub(super) fn evaluate_objects(self, options: &AuditOptions) -> Assessment {
        let Self {
            scope,
            locks,
            boundaries,
            inventory,
            findings,
            notes,
            skipped_checks,
        } = self;

        let accounts = FencedAccounts::new(&locks, &boundaries, &inventory);
        let predicted = if options.is_cluster {
            ByName::new()
        } else {
            coverage::predict(&locks, &boundaries, &accounts, &inventory)
        };

        let mut result = Assessment {
            scope,
            findings,
            team_label: options.team_label().to_owned(),
            skipped_checks,
            doubts: notes
                .iter()
                .filter(|note| note.is_about_operator)
                .map(|note| note.text.clone())
                .collect(),
            unread: notes.into_iter().map(|note| note.text).collect(),
            ..Assessment::default()
        };

        let index = DeclarationIndex::new(&locks, &boundaries, &predicted, &accounts, options);
        for (name, lock) in &locks {
            assess_lock(name, lock, &index, options, &mut result);
        }
        for (name, boundary) in &boundaries {
            assess_boundary(name, boundary, &index, options, &mut result);
        }
        if options.is_cluster {
            cluster::date_findings(&mut result.findings, &boundaries);
        }

        let mut declared = Declarations::default();
        for ((namespace, _), lock) in &locks {
            declared.add(namespace, lock.lease.as_deref(), lock.workloads.as_deref());
        }
        run_commands::check(
            &inventory,
            &locks,
            &boundaries,
            &mut declared,
            options.now,
            &mut result.findings,
        );

        // These take most of the memory and are no longer needed.
        drop((boundaries, locks));

        let detected = inventory.detect(&declared, options.is_cluster);
        add_detected(&mut result, detected, options);

        result
    }
}

/// Adds the locks that the inventory detected, and their findings, to `result`.
fn add_detected(result: &mut Assessment, detected: InventoryResult, options: &AuditOptions) {
    let undeclared = detected
        .unclassified
        .iter()
        .map(|lock| lock.locate(lock.finding()));
    for (object, place, suppressions, finding) in detected.findings.into_iter().chain(undeclared) {
        record_findings(
            &mut result.findings,
            &object,
            &place,
            &suppressions,
            options.now,
            [finding],
        );
    }

    result.unclassified = detected.unclassified;
    result.classified = detected.classified;
    result.workloads = detected.workloads;
    result.traits = detected.traits;
}

/// Applies the configured severities and the baseline, and sorts the findings.
pub(super) fn finish(result: &mut Assessment, options: &AuditOptions) {
    let removed = options
        .baseline
        .iter()
        .flat_map(|baseline| removed_critical_locks(baseline, &result.locks));
    result.findings.extend(removed);

    let baseline = options
        .baseline
        .as_ref()
        .map(Baseline::without_environments);
    if let Some(baseline) = &baseline {
        since_baseline::raise_new_unread_input(baseline, result);
    }

    let total = result.findings.len();
    result
        .findings
        .retain_mut(|located| apply_severity(located, &options.severities));
    result.off = total - result.findings.len();

    if let Some(mut baseline) = baseline {
        migrations::severities::raise_disabled_elections(
            &mut baseline,
            &result.findings,
            &result.traits,
        );

        let baseline = &baseline;
        let outdated = baseline
            .outdated(&result.findings, options.now)
            .into_iter()
            .map(|finding| locate_in_baseline(baseline, ObjectId::default(), finding));

        result.gone = baseline.gone(&result.findings).len();
        if !baseline.has_ended(options.now) {
            since_baseline::lower_helpers_of_removed_locks(baseline, result);
            baseline.excuse(&mut result.findings);
            since_baseline::reopen_riskier_locks(baseline, result);
        }
        result.findings.extend(outdated.filter_map(|mut located| {
            apply_severity(&mut located, &options.severities).then_some(located)
        }));
    }

    result.findings.sort_by(|a, b| {
        (b.finding.severity, &a.place, &a.object, a.finding.rule.id).cmp(&(
            a.finding.severity,
            &b.place,
            &b.object,
            b.finding.rule.id,
        ))
    });
}

/// Applies the configured severity to a finding. Returns `false` if its rule is disabled.
fn apply_severity(
    located: &mut LocatedFinding,
    severities: &BTreeMap<String, Option<Severity>>,
) -> bool {
    match severities.get(located.finding.rule.id) {
        None => true,
        Some(None) => false,
        Some(Some(severity)) => {
            located.finding.severity = *severity;
            true
        }
    }
}

fn insert_declaration<Spec: PartialEq, Status>(
    declarations: &mut BTreeMap<LookupKey, Box<Declared<SpecAndStatus<Spec, Status>>>>,
    declared: Box<Declared<SpecAndStatus<Spec, Status>>>,
    takes_precedence: impl Fn(&SpecAndStatus<Spec, Status>) -> bool,
    findings: &mut Vec<LocatedFinding>,
) {
    let id = declared.id.clone();
    let place = declared.place.clone();
    match declarations.entry((id.namespace.clone(), id.name.clone())) {
        Entry::Vacant(vacant) => drop(vacant.insert(declared)),
        Entry::Occupied(mut first) => {
            let earlier = first.get().object.as_ref();
            let later = declared.object.as_ref();
            let is_same = earlier
                .zip(later)
                .is_some_and(|(earlier, later)| earlier.spec == later.spec);
            let first_wins = earlier.is_some_and(&takes_precedence)
                && later.is_some_and(|later| !takes_precedence(later));

            let resolution = match (is_same, first_wins) {
                (true, _) => "the declarations are identical",
                (false, true) => "the audit evaluates the correctness-critical one",
                (false, false) => "the audit evaluates the last one",
            };

            let first_location = &first.get().place;
            let message = format!(
                "{id} is declared twice, first at {}:{}: {resolution}",
                first_location.file, first_location.line
            );
            let finding = rule::DECLARED_TWICE.finds(&*place.file, message);
            let finding = if is_same {
                finding.at_most(Severity::Warning)
            } else {
                finding
            };

            findings.push(LocatedFinding {
                object: id,
                place,
                finding,
                excused: None,
            });

            if !first_wins {
                first.insert(declared);
            }
        }
    }
}

/// Locates a finding in the baseline file instead of a manifest.
pub(super) fn locate_in_baseline(
    baseline: &Baseline,
    object: ObjectId,
    finding: AuditFinding,
) -> LocatedFinding {
    let place = SourceLocation {
        file: baseline.file.clone(),
        line: u32::from(!baseline.file.is_empty()),
        context: None,
    };
    LocatedFinding {
        object,
        place,
        finding,
        excused: None,
    }
}

/// Reports the baseline's critical locks that match no declared lock by name or by Lease.
fn removed_critical_locks(baseline: &Baseline, locks: &[EvaluatedLock]) -> Vec<LocatedFinding> {
    let names: HashSet<_> = locks
        .iter()
        .map(|lock| (&*lock.id.namespace, &*lock.id.name))
        .collect();
    let leases: HashSet<_> = locks
        .iter()
        .filter_map(|lock| Some((&*lock.id.namespace, lock.lease.as_deref()?)))
        .collect();

    let is_removed = |(namespace, name, lease): &(&str, &str, Option<&str>)| {
        !names.contains(&(*namespace, *name))
            && lease.is_none_or(|lease| !leases.contains(&(*namespace, lease)))
    };

    let removed = baseline.critical().filter(is_removed);
    removed.map(|(namespace, name, _)| {
        let message = "this lock is CorrectnessCritical in the baseline, but is no longer declared. If its \
                       workload was removed, regenerate the baseline in the same change. If it was renamed \
                       or moved, check that the new declaration has the same class and boundaries";
        let id = ObjectId { kind: "FencedLock".into(), namespace: namespace.into(), name: name.into() };
        locate_in_baseline(baseline, id, rule::CRITICAL_LOCK_GONE.finds("", message))
    })
    .collect()
}

#[cfg(test)]
mod tests;
