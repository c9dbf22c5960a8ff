//! Computes the verdict and findings of one lock or boundary.

use fencedlock_catalog::findings::{
    AuditFinding, catalogue,
    object::{FindingExemption, LocatedFinding, ObjectId, SourceLocation},
    suppress::{self, Suppression},
};
use fencedlock_core::api::{
    FencedLockStatus, LockClass, OwnerGrant, Reason, Verdict,
    conditions::{self, Truth, find},
};
use fencedlock_rules::verdict::{
    fenced::{self, Fencing},
    lock::OwnerUnique,
    recorded,
};
use k8s_openapi::jiff::Timestamp;

use super::{
    assessment::{Assessment, EvaluatedLock},
    details::{BoundaryWithoutLock, Ownership, summarize_alone, summarize_boundaries},
    lookup::{AuditOptions, DeclarationIndex, LookupKey, first_error},
    read::{BoundaryObject, Declared, LockObject},
    shared_tables::ineffective_fields,
};
use crate::rules;

/// Appends an object's findings and marks the suppressed ones with the reason. An expired suppression adds a
/// finding of its own.
pub(super) fn record_findings(
    recorded: &mut Vec<LocatedFinding>,
    object: &ObjectId,
    place: &SourceLocation,
    suppressions: &[Suppression],
    now: Timestamp,
    findings: impl IntoIterator<Item = AuditFinding>,
) {
    let located = |finding, excused| LocatedFinding {
        object: object.clone(),
        place: place.clone(),
        finding,
        excused,
    };

    for finding in findings {
        let suppression = suppressions
            .iter()
            .find(|suppression| suppress::applies(suppression, &finding));
        let expired = suppression.filter(|suppression| suppression.until <= now);
        let excused = suppression
            .filter(|_| expired.is_none())
            .map(|suppression| FindingExemption::Suppressed {
                reason: suppression.reason.clone(),
                until: suppression.until,
            });

        if let Some(expired) = expired {
            let message = format!(
                "the suppression of {} expired on {} ({:?}): fix the finding, or renew the suppression if its \
                 reason still applies",
                expired.rule.id, expired.until, expired.reason
            );
            recorded.push(located(
                catalogue::SUPPRESSION_EXPIRED.finds(expired.rule.id, message),
                None,
            ));
        }

        recorded.push(located(finding, excused));
    }
}

/// Adds a lock and its findings to `result`.
pub(super) fn assess_lock(
    name: &LookupKey,
    declared: &Declared<LockObject>,
    index: &DeclarationIndex<'_>,
    options: &AuditOptions,
    result: &mut Assessment,
) {
    let Some(lock) = &declared.object else {
        return assess_malformed_lock(name, declared, index, options, result);
    };

    let spec = &lock.spec;
    let required = index.required_boundaries(name, lock, options);
    let specs: Vec<_> = required
        .iter()
        .filter_map(|required| {
            let declared = index
                .boundaries
                .get(&(name.0.clone(), required.name.as_str().into()))?;
            let spec = &declared.object.as_ref()?.spec;
            Some((required.name.as_str(), spec))
        })
        .collect();

    let status = lock.status.as_deref().filter(|_| options.is_cluster);
    let owner = owner_uniqueness(status);
    let regression = status.and_then(epoch_regression);
    let blocked = status.and_then(blocked_grant);

    let facts = fencedlock_rules::verdict::lock::LockVerdictInput {
        class: spec.class,
        external_token: spec.compared_token(specs.iter().map(|(_, spec)| *spec)),
        contract: spec.contract,
        field_errors: &declared.errors,
        lease_shared_with: index.older_lock_on_lease(name, declared),
        boundaries: &required,
        behind: &[],
        stuck: blocked
            .as_ref()
            .map(|(reason, message)| (*reason, message.as_str())),
        owner: &owner,
        went_back: regression
            .as_ref()
            .map(|(reason, message)| (*reason, message.as_str())),
    };
    let mut evaluation = fencedlock_rules::verdict::lock::evaluate(&facts);

    let fencing = options.is_cluster.then(|| {
        let computed = fenced::evaluate(&facts, |boundary| {
            index.fencing(&name.0, boundary, lock, options)
        });
        status
            .and_then(|status| worse_fencing(status, &computed))
            .unwrap_or(computed)
    });

    let mut findings = declared.findings.clone();
    if options.is_cluster {
        findings.extend(compare_with_status(lock, &mut evaluation));
    }
    findings.extend(rules::lock::check(&rules::lock::LockRuleInput {
        name: &name.1,
        spec,
        judged: &evaluation,
        boundaries: &required,
        specs: &specs,
        is_cluster: options.is_cluster,
    }));
    findings.extend(downgrade_finding(name, declared, index));

    record_declared_findings(&mut result.findings, declared, options.now, findings);

    let verdict_since = status
        .filter(|status| status.verdict == Some(evaluation.verdict))
        .and_then(|status| Some(status.verdict_since.as_ref()?.0));

    result.locks.push(EvaluatedLock {
        id: declared.id.clone(),
        place: declared.place.clone(),
        class: Some(spec.class),
        lease: declared.lease.clone(),
        judged: evaluation,
        purpose: spec.purpose.clone(),
        team: team(declared, options),
        verdict_since,
        boundaries: summarize_boundaries(name, required, index, options.is_cluster),
        ownership: status.map(|status| Box::new(Ownership::from_status(status))),
        fencing,
        problems: status.map_or_default(|status| status.problems.clone()),
        recorded_reason: status.and_then(|status| status.reason.clone()),
    });
}

/// Like [`assess_lock`], for a lock whose manifest could not be parsed.
fn assess_malformed_lock(
    name: &LookupKey,
    declared: &Declared<LockObject>,
    index: &DeclarationIndex<'_>,
    options: &AuditOptions,
    result: &mut Assessment,
) {
    let findings = declared
        .findings
        .iter()
        .cloned()
        .chain(downgrade_finding(name, declared, index));
    record_declared_findings(&mut result.findings, declared, options.now, findings);

    // Only the operator's status tells a lock that it cannot parse from one with an invalid field.
    let recorded = declared
        .invalidity
        .as_deref()
        .filter(|_| options.is_cluster);
    let reason = recorded
        .and_then(|recorded| Reason::named(&recorded.reason))
        .filter(|reason| *reason == Reason::Malformed)
        .unwrap_or(Reason::FieldInvalid);

    result.locks.push(EvaluatedLock {
        id: declared.id.clone(),
        place: declared.place.clone(),
        class: declared.class,
        lease: declared.lease.clone(),
        judged: invalid_verdict(declared, reason),
        purpose: None,
        team: team(declared, options),
        verdict_since: recorded.and_then(|recorded| Some(recorded.verdict_since.as_ref()?.0)),
        boundaries: index
            .referring_to(name)
            .map(|boundary| summarize_alone(boundary, index, options))
            .collect(),
        ownership: None,
        fencing: options
            .is_cluster
            .then(|| Fencing::no(reason, first_error(declared))),
        problems: recorded.map_or_default(|recorded| recorded.problems.clone()),
        recorded_reason: recorded.map(|recorded| recorded.reason.clone()),
    });
}

fn team(declared: &Declared<LockObject>, options: &AuditOptions) -> Option<Box<str>> {
    declared.labels.get(options.team_label()).map(Box::from)
}

/// Records the findings of a lock or boundary at its place, and applies its suppressions.
fn record_declared_findings<Object>(
    recorded: &mut Vec<LocatedFinding>,
    declared: &Declared<Object>,
    now: Timestamp,
    findings: impl IntoIterator<Item = AuditFinding>,
) {
    let Declared {
        id,
        place,
        suppressions,
        ..
    } = declared;
    record_findings(recorded, id, place, suppressions, now, findings);
}

/// The fencing result in the status, if it is worse than the computed one. The operator has more evidence than
/// the audit.
fn worse_fencing(status: &FencedLockStatus, computed: &Fencing) -> Option<Fencing> {
    let fenced = status.fenced.filter(|fenced| *fenced < computed.fenced)?;
    let condition = find(&status.conditions, conditions::lock::FENCED)?;
    let reason = Reason::named(&condition.reason).unwrap_or(Reason::Inconclusive);
    Some(Fencing {
        fenced,
        reason,
        message: recorded::explanation(status, condition).to_owned(),
        until: None,
        may_still_refuse: status.may_still_refuse,
    })
}

/// Reports a lock that is correctness-critical in the baseline and efficiency-only now, even if it is
/// otherwise invalid.
fn downgrade_finding(
    name: &LookupKey,
    declared: &Declared<LockObject>,
    index: &DeclarationIndex<'_>,
) -> Option<AuditFinding> {
    let was_critical = || {
        let on_lease = declared
            .lease
            .as_deref()
            .is_some_and(|lease| index.critical.contains(&(&*name.0, None, Some(lease))));
        on_lease || index.critical.contains(&(&*name.0, Some(&*name.1), None))
    };

    (declared.class == Some(LockClass::EfficiencyOnly) && was_critical()).then(|| {
        let message = "this lock is CorrectnessCritical in the baseline, but is now declared \
                       EfficiencyOnly. Two owners would still corrupt the same data. If the old class was \
                       wrong, regenerate the baseline in the same change, so that a reviewer sees both";
        catalogue::CLASS_DOWNGRADED.finds("", message)
    })
}

fn invalid_verdict(
    declared: &Declared<LockObject>,
    reason: Reason,
) -> fencedlock_rules::verdict::lock::LockEvaluation {
    fencedlock_rules::verdict::lock::LockEvaluation {
        verdict: Verdict::Invalid,
        reason,
        message: first_error(declared),
        compliant: Truth::False,
        summary: (0, 0),
        proven_at: None,
        until: None,
    }
}

/// Reads the `OwnerUnique` condition: whether the holder identity denotes a single process lifetime.
fn owner_uniqueness(status: Option<&FencedLockStatus>) -> OwnerUnique {
    let condition =
        status.and_then(|status| find(&status.conditions, conditions::lock::OWNER_UNIQUE));
    let recorded =
        condition.and_then(|condition| Some((condition, Reason::named(&condition.reason)?)));

    recorded.map_or_else(
        || OwnerUnique {
            status: Truth::Unknown,
            reason: Reason::Nobody,
            message: "cannot be determined from a manifest".into(),
        },
        |(condition, reason)| OwnerUnique {
            status: Truth::of(&condition.status),
            reason,
            message: status
                .map_or("", |status| recorded::explanation(status, condition))
                .to_owned(),
        },
    )
}

/// Returns the reason and message if the operator recorded an epoch regression.
fn epoch_regression(status: &FencedLockStatus) -> Option<(Reason, String)> {
    let condition = find(&status.conditions, conditions::lock::EPOCH_MONOTONIC)?;
    (Truth::of(&condition.status) == Truth::False).then(|| {
        Some((
            Reason::named(&condition.reason)?,
            recorded::explanation(status, condition).to_owned(),
        ))
    })?
}

/// Returns the reason and message if the operator recorded that the current owner's grant is blocked or
/// revoked, or that a database that issues epochs is stuck.
fn blocked_grant(status: &FencedLockStatus) -> Option<(Reason, String)> {
    let condition = find(&status.conditions, conditions::lock::COMPLIANT)
        .filter(|_| status.verdict == Some(Verdict::Unproven))?;

    let is_stuck = status
        .owner
        .as_ref()
        .is_some_and(|owner| matches!(owner.grant, OwnerGrant::Blocked | OwnerGrant::Revoked))
        || matches!(
            Reason::named(&condition.reason),
            Some(Reason::FloorNotApplied | Reason::TakesRefused)
        );

    is_stuck.then(|| {
        Some((
            Reason::named(&condition.reason)?,
            recorded::explanation(status, condition).to_owned(),
        ))
    })?
}

/// Compares the computed verdict with the one in the status. The worse one wins: the operator has more
/// evidence, but its status may be stale.
fn compare_with_status(
    lock: &LockObject,
    evaluation: &mut fencedlock_rules::verdict::lock::LockEvaluation,
) -> Option<AuditFinding> {
    let differs = |message: String| Some(catalogue::STATUS_DIFFERS.finds("", message));
    let Some((status, recorded)) = lock
        .status
        .as_deref()
        .and_then(|status| Some((status, status.verdict?)))
    else {
        return differs(format!(
            "the operator has not recorded a verdict (the audit computes {:?}): check that it is running \
             and watches this namespace",
            evaluation.verdict
        ));
    };

    if status.observed_generation != lock.generation {
        return differs(format!(
            "the operator's verdict {recorded:?} refers to an earlier generation of the lock (the audit \
             computes {:?}): check that the operator is running",
            evaluation.verdict
        ));
    }

    let recorded_reason = status.reason.as_deref().unwrap_or_default();
    if (recorded, recorded_reason) == (evaluation.verdict, evaluation.reason.as_str()) {
        return None;
    }

    let cause = if evaluation.reason == Reason::GuardNotInForce {
        "the operator has not noticed that the guard is gone"
    } else {
        "a proof may have expired since, or the operator and the CLI have different versions"
    };
    let message = format!(
        "the operator recorded {recorded:?} ({recorded_reason}), but the audit computes {:?} ({}) from the \
         same objects: {cause}",
        evaluation.verdict, evaluation.reason
    );

    if let Some(reason) = Reason::named(recorded_reason)
        .filter(|_| recorded < evaluation.verdict && recorded != Verdict::NotRequired)
    {
        let condition = find(&status.conditions, conditions::lock::COMPLIANT);
        (evaluation.verdict, evaluation.reason, evaluation.compliant) =
            (recorded, reason, Truth::False);
        evaluation.message = condition.map_or_default(|condition| condition.message.clone());
    }

    differs(message)
}

/// Adds a boundary's findings to `result`, and the boundary itself if no lock shows it.
pub(super) fn assess_boundary(
    name: &LookupKey,
    declared: &Declared<BoundaryObject>,
    index: &DeclarationIndex<'_>,
    options: &AuditOptions,
    result: &mut Assessment,
) {
    let lock = index.lock_of(declared);

    let mut findings = declared.findings.clone();
    if let Some((boundary, evaluation)) =
        declared.object.as_ref().zip(index.evaluate(name, options))
    {
        if let Some(lock) = lock.and_then(|lock| lock.object.as_ref()) {
            findings.extend(ineffective_fields(&lock.spec, &boundary.spec));
        }
        if let Some(account) = index.accounts.0.get(name) {
            findings.extend(account.findings.iter().cloned());
        }

        findings.extend(rules::boundary::check(
            &rules::boundary::BoundaryRuleInput {
                spec: &boundary.spec,
                judged: &evaluation,
                lock_is_there: lock.is_some(),
                now: options.now,
                soon: options.soon,
            },
        ));
    }
    record_declared_findings(&mut result.findings, declared, options.now, findings);

    // A boundary that names no lock belongs to each one that lists it.
    let is_listed = || declared.lock_ref.is_none() && index.is_listed(name);
    if lock.is_none() && !is_listed() {
        result.without_lock.push(BoundaryWithoutLock {
            id: declared.id.clone(),
            place: declared.place.clone(),
            lock: declared.lock_ref.clone(),
            boundary: summarize_alone(name, index, options),
        });
    }
}
