//! Rules that derive findings from a lock's verdict and declaration.
//!
//! Start with [`check`].

use fencedlock_catalog::{
    findings::{
        catalogue, catalogue as rule,
        finding::{AuditFinding, Rule, Severity},
    },
    systems::catalog,
};
use fencedlock_core::api::{
    BoundaryVerdict, Contract, FencedLockSpec, LockClass, Reacquire, Reason, TokenKind, Verdict,
    WriteBoundarySpec,
};
use fencedlock_rules::{
    spec::schema::FieldError,
    verdict::lock::{BoundaryLookup, LockEvaluation, RequiredBoundary},
};
use serde_json::Value;

use super::keywords::{self, DATA_KEYWORDS, find_keyword};

/// An evaluated lock: the input of the lock rules.
#[derive(Clone, Copy, Debug)]
pub struct LockRuleInput<'a> {
    /// The lock's name.
    pub name: &'a str,
    /// The declaration.
    pub spec: &'a FencedLockSpec,
    /// The result of evaluating the lock: its verdict, with the reason and message.
    pub judged: &'a LockEvaluation,
    /// The required boundaries.
    pub boundaries: &'a [RequiredBoundary],
    /// The names and specs of the required boundaries that could be parsed.
    pub specs: &'a [(&'a str, &'a WriteBoundarySpec)],
    /// Whether the lock comes from a cluster. Boundaries in manifests are never proven.
    pub is_cluster: bool,
}

/// Returns the findings for a lock, most severe first.
pub fn check(lock: &LockRuleInput<'_>) -> Vec<AuditFinding> {
    let is_critical = lock.spec.class == LockClass::CorrectnessCritical;
    let boundary_findings = lock
        .boundaries
        .iter()
        .filter_map(|required| boundary_finding(lock, required));
    let mut findings: Vec<_> = boundary_findings
        .filter(|finding| is_critical || *finding.rule == rule::BOUNDARY_INVALID)
        .collect();

    // Skip the verdict's finding if the same rule is already reported for an individual boundary.
    let overall = verdict_finding(lock)
        .filter(|overall| findings.iter().all(|finding| finding.rule != overall.rule));
    findings.extend(overall);
    findings.extend(weak_contracts(lock));

    match lock.spec.class {
        LockClass::CorrectnessCritical | LockClass::Unclassified => {
            findings.extend(unordered_token_finding(lock));
            findings.extend(missing_fields(lock));
        }
        LockClass::EfficiencyOnly => findings.extend(mentions_data(lock)),
    }

    for extra in lock.boundaries.iter().filter(|b| !b.listed) {
        let message = format!(
            "WriteBoundary {:?} refers to this lock, but spec.writeBoundaries does not list it: add it, so \
             that its deletion is detected",
            extra.name
        );
        findings.push(rule::BOUNDARY_NOT_LISTED.finds(&extra.name, message));
    }
    findings.extend(per_run_lease_name(lock));

    let external = lock.spec.coordinator.external.as_ref();
    if external.is_some_and(|external| external.system.to_lowercase().contains("advisory")) {
        for finding in findings
            .iter_mut()
            .filter(|finding| *finding.rule == rule::UNORDERED_COORDINATOR)
        {
            finding.message.push_str(
                ". An advisory lock needs no fence if the connection that holds it makes every write",
            );
        }
    }

    findings.sort_by_key(|finding| std::cmp::Reverse(finding.severity));
    findings
}

/// Reports a Lease whose name appears to change with each run or version.
fn per_run_lease_name(lock: &LockRuleInput<'_>) -> Option<AuditFinding> {
    let lease = lock.spec.coordinator.lease.as_ref()?;
    let value = keywords::per_run_value(&lease.name)?;

    let message = format!(
        "spec.coordinator.lease.name contains {value:?}, which appears to be specific to one run or \
             version. Runs with different names never contend, so the lock provides no mutual exclusion. \
             Name the Lease after what it protects"
    );
    Some(rule::PER_RUN_LEASE_NAME.finds("", message))
}

/// Converts a schema validation error of a FencedLock into a finding.
pub fn field_finding(error: &FieldError, object: &Value) -> AuditFinding {
    let class = object.pointer("/spec/class");
    if error.path == "spec.class"
        && class.is_none_or(|class| class.is_null() || class.as_str() == Some(""))
    {
        let message = "spec.class is not set: choose CorrectnessCritical if concurrent owners would corrupt \
                       data, or EfficiencyOnly if they would only waste work. There is no default";
        return rule::UNCLASSIFIED_LOCK.finds("", message);
    }
    rule::FIELD_INVALID.finds(&error.path, error.to_string())
}

/// Returns the finding for a verdict that is not compliant.
fn verdict_finding(lock: &LockRuleInput<'_>) -> Option<AuditFinding> {
    let evaluation = lock.judged;
    let rule = match verdict_rule(evaluation)? {
        rule if *rule == rule::CRITICAL_LOCK_WITHOUT_BOUNDARY => {
            return Some(without_boundary(lock));
        }
        rule if *rule == rule::UNORDERED_COORDINATOR => unordered_token_rule(lock.spec),
        rule => rule,
    };

    Some(soften_pending(
        lock,
        evaluation.reason,
        rule.finds("", &evaluation.message),
    ))
}

/// Whether `rule` is the one that reports a lock's verdict.
pub(crate) fn is_verdict_rule(evaluation: &LockEvaluation, rule: &Rule) -> bool {
    let names_token = *rule == rule::RANDOM_ID_AS_TOKEN || *rule == rule::CLIENT_TIMESTAMP_AS_TOKEN;
    verdict_rule(evaluation)
        == Some(if names_token {
            &rule::UNORDERED_COORDINATOR
        } else {
            rule
        })
}

/// The rule for a verdict that is not compliant. One rule stands for all kinds of unordered token.
fn verdict_rule(evaluation: &LockEvaluation) -> Option<&'static Rule> {
    Some(match (evaluation.verdict, evaluation.reason) {
        (Verdict::NotRequired | Verdict::RiskAccepted | Verdict::Enforced, _) => return None,
        (Verdict::Unproven, reason) => unproven_rule(reason),
        (Verdict::Violated, _) => &rule::BOUNDARY_VIOLATED,
        (_, Reason::NoBoundaryRegistered) => &rule::CRITICAL_LOCK_WITHOUT_BOUNDARY,
        (_, Reason::BoundaryMissing) => &rule::BOUNDARY_MISSING,
        (_, Reason::CannotEnforce) => &rule::RECEIVER_CANNOT_ENFORCE,
        (_, Reason::RiskAcceptanceExpired) => &rule::RISK_ACCEPTANCE_EXPIRED,
        (_, Reason::ContractTooWeak) => &rule::CONTRACT_TOO_WEAK,
        (_, Reason::LeaseShared) => &rule::SHARED_LEASE,
        (_, Reason::CoordinatorGetsNoGrants) => &rule::EXTERNAL_COORDINATOR_WITH_GUARD,
        (_, Reason::TokenNotOrdered) => &rule::UNORDERED_COORDINATOR,
        (_, Reason::BoundaryInvalid) => &rule::BOUNDARY_INVALID,
        _ => &rule::FIELD_INVALID,
    })
}

fn unproven_rule(reason: Reason) -> &'static Rule {
    match reason {
        Reason::ProofExpired | Reason::ProofVoid => &rule::PROOF_EXPIRED,
        Reason::NotEnrolled => &rule::SERVICE_ACCOUNT_NOT_ENROLLED,
        Reason::AccountShared => &rule::SERVICE_ACCOUNT_SHARED,
        _ => &rule::BOUNDARY_NOT_PROVEN,
    }
}

/// Reports a critical lock without boundaries, and recommends a type if its Lease is a known controller's.
fn without_boundary(lock: &LockRuleInput<'_>) -> AuditFinding {
    let lease = lock
        .spec
        .coordinator
        .lease
        .as_ref()
        .map(|lease| lease.name.as_str());
    let advice = catalog()
        .controllers(&[], lease)
        .first()
        .map_or_else(String::new, |controller| {
            format!(
                ". One of type ServiceAccount fences all API writes of {}",
                controller.name
            )
        });

    rule::CRITICAL_LOCK_WITHOUT_BOUNDARY.finds("", format!("{}{advice}", lock.judged.message))
}

/// Lowers the severity of expected states: a pending proof, which is unavoidable in manifests, a drain, and
/// Observe mode, which is the documented first step.
fn soften_pending(lock: &LockRuleInput<'_>, reason: Reason, finding: AuditFinding) -> AuditFinding {
    match reason {
        Reason::ProofPending if !lock.is_cluster => finding.at_most(Severity::Info),
        Reason::ProofPending | Reason::Draining | Reason::Observing => {
            finding.at_most(Severity::Warning)
        }
        _ => finding,
    }
}

/// Returns the finding for a required boundary that is neither proven nor covered by a risk acceptance.
fn boundary_finding(lock: &LockRuleInput<'_>, required: &RequiredBoundary) -> Option<AuditFinding> {
    let name = required.name.as_str();
    let evaluation = match &required.found {
        BoundaryLookup::Missing | BoundaryLookup::OtherLock(_) => {
            return fencedlock_rules::verdict::lock::missing_boundary_message(
                std::slice::from_ref(required),
            )
            .map(|message| rule::BOUNDARY_MISSING.finds(name, message));
        }
        BoundaryLookup::Malformed(explanation) => {
            return Some(
                rule::BOUNDARY_INVALID
                    .finds(name, format!("write boundary {name:?}: {explanation}")),
            );
        }
        // Reported once for all boundaries, through the lock's verdict.
        BoundaryLookup::Unreadable(_) => return None,
        BoundaryLookup::Present(present) => &present.judgement,
    };

    let rule: &Rule = match (evaluation.verdict, evaluation.reason) {
        (BoundaryVerdict::Proven | BoundaryVerdict::RiskAccepted, _) => return None,
        (BoundaryVerdict::Invalid, _) => &rule::BOUNDARY_INVALID,
        (BoundaryVerdict::Violated, _) => &rule::BOUNDARY_VIOLATED,
        (BoundaryVerdict::CannotEnforce, Reason::RiskAcceptanceExpired) => {
            &rule::RISK_ACCEPTANCE_EXPIRED
        }
        (BoundaryVerdict::CannotEnforce, _) => &rule::RECEIVER_CANNOT_ENFORCE,
        (BoundaryVerdict::Unproven, reason) => unproven_rule(reason),
    };

    Some(soften_pending(
        lock,
        evaluation.reason,
        rule.finds(
            name,
            format!("write boundary {name:?}: {}", evaluation.message),
        ),
    ))
}

fn unordered_token_rule(spec: &FencedLockSpec) -> &'static Rule {
    match spec.coordinator.external.as_ref().map(|e| e.token) {
        Some(TokenKind::RandomOwnerId) => &rule::RANDOM_ID_AS_TOKEN,
        Some(TokenKind::ClientTimestamp) => &rule::CLIENT_TIMESTAMP_AS_TOKEN,
        _ => &rule::UNORDERED_COORDINATOR,
    }
}

/// Reports an unordered token even if the verdict has a more severe reason, because the user would hit it
/// after fixing that.
fn unordered_token_finding(lock: &LockRuleInput<'_>) -> Option<AuditFinding> {
    let is_malformed =
        |required: &RequiredBoundary| matches!(required.found, BoundaryLookup::Malformed(_));
    // A malformed boundary may be one that compares no token.
    if lock.judged.reason == Reason::TokenNotOrdered
        || lock.specs.is_empty() && lock.boundaries.iter().any(is_malformed)
    {
        return None;
    }

    let token = lock
        .spec
        .compared_token(lock.specs.iter().map(|(_, spec)| *spec));

    let mut message = fencedlock_rules::verdict::lock::unordered_token_message(token)?;
    if lock.specs.is_empty() {
        message.push_str(". A boundary of type External needs no ordered token");
    }
    Some(unordered_token_rule(lock.spec).finds("", message))
}

/// Reports the boundaries whose contract is at most `AfterAcceptance`, if the lock needs a stronger one.
fn weak_contracts(lock: &LockRuleInput<'_>) -> Vec<AuditFinding> {
    let is_needed = lock.spec.class == LockClass::CorrectnessCritical
        && lock.spec.contract == Contract::AfterActivation;
    // Once there is a proof, the verdict reports this.
    if !is_needed || lock.judged.reason == Reason::ContractTooWeak {
        return Vec::new();
    }

    let weak = lock.specs.iter().filter_map(|(name, spec)| {
        let explanation = if spec.is_conditional() {
            "only the new owner's first write raises the fence of a conditional update"
        } else if fencedlock_rules::access::service_account::gives_contract(spec)
            && spec.pod_identity().is_some_and(|identity| identity.reacquire == Reacquire::Allow)
        {
            "reacquire: Allow admits a process that owned the lock before, including its in-flight requests"
        } else {
            return None;
        };
        let message = format!(
            "write boundary {name:?} provides at most AfterAcceptance, but the lock requires \
             AfterActivation: {explanation}. Use a guard that can be activated, or set spec.contract to \
             AfterAcceptance if a former owner's write is harmless until the new owner's first one"
        );
        Some(rule::CONTRACT_TOO_WEAK.finds(*name, message))
    });

    weak.collect()
}

/// Reports a critical lock's missing `spec.purpose` or `spec.replay`.
fn missing_fields(lock: &LockRuleInput<'_>) -> Vec<AuditFinding> {
    let mut findings = Vec::new();
    if lock
        .spec
        .purpose
        .as_ref()
        .is_none_or(|purpose| purpose.trim().is_empty())
    {
        let message = "spec.purpose is not set: describe in one sentence, for the on-call engineer, what \
                       two owners would corrupt";
        findings.push(rule::CRITICAL_LOCK_WITHOUT_PURPOSE.finds("", message));
    }

    let is_taken = |name: &str| {
        lock.specs
            .iter()
            .any(|(boundary, spec)| *boundary == name && lock.spec.is_taken_at(spec))
    };
    let is_fenced = |required: &RequiredBoundary| match &required.found {
        BoundaryLookup::Present(present) => {
            present.judgement.verdict != BoundaryVerdict::CannotEnforce
                && (present.needs_activation || is_taken(&required.name))
        }
        _ => false,
    };

    if lock.spec.replay.is_none() && lock.boundaries.iter().any(is_fenced) {
        let message = "spec.replay is not set: an owner can repeat a write under its own epoch; declare \
                       what makes that harmless (Transactional, IdempotencyKey or Ledger)";
        findings.push(rule::REPLAY_UNDECLARED.finds("", message));
    }

    findings
}

/// Reports an efficiency-only lock whose names or purpose suggest that it protects data.
pub(super) fn mentions_data(lock: &LockRuleInput<'_>) -> Option<AuditFinding> {
    let lease = lock
        .spec
        .coordinator
        .lease
        .as_ref()
        .map_or("", |lease| lease.name.as_str());
    let mut fields = vec![
        ("its name", lock.name),
        ("spec.coordinator.lease.name", lease),
        ("spec.purpose", lock.spec.purpose.as_deref().unwrap_or("")),
    ];
    fields.extend(lock.specs.iter().flat_map(|(_, spec)| spec.names()));

    let (field, word) = fields
        .into_iter()
        .find_map(|(field, text)| Some((field, find_keyword(text, DATA_KEYWORDS)?)))?;

    let message = format!(
        "the lock is EfficiencyOnly, and {field} mentions {word:?}: if two owners could corrupt that, \
         declare it CorrectnessCritical. If they only duplicate work, no change is needed"
    );
    Some(catalogue::EFFICIENCY_LOCK_TOUCHES_DATA.finds("", message))
}
