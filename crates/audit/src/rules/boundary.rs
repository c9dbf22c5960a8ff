//! Rules for write boundaries, covering problems that the lock's findings do not already report.
//!
//! Start with [`check`].

use fencedlock_catalog::findings::{
    catalogue as rule,
    finding::{AuditFinding, Severity},
};
use fencedlock_core::api::{
    BoundaryType, BoundaryVerdict, PostgresBoundary, WriteBoundarySpec, WritesPerEpoch,
};
use fencedlock_rules::{
    spec::{acceptance, placeholders, schema::FieldError},
    statement::mistakes::{self, Mistake},
    verdict::boundary,
};
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use serde_json::Value;

use super::keywords;

/// An evaluated boundary: the input of the boundary rules.
#[derive(Clone, Copy, Debug)]
pub struct BoundaryRuleInput<'a> {
    /// The declaration.
    pub spec: &'a WriteBoundarySpec,
    /// The result of evaluating the boundary: its verdict, with the reason and message.
    pub judged: &'a boundary::BoundaryEvaluation,
    /// Whether the referenced lock exists.
    pub lock_is_there: bool,
    /// The time of the evaluation.
    pub now: Timestamp,
    /// How long before a risk acceptance expires the audit starts to warn.
    pub soon: SignedDuration,
}

/// Returns the findings for a boundary.
pub fn check(boundary: &BoundaryRuleInput<'_>) -> Vec<AuditFinding> {
    let mut findings = Vec::new();
    if boundary.judged.verdict == BoundaryVerdict::Invalid {
        findings.push(rule::FIELD_INVALID.finds("", &boundary.judged.message));
    }

    if !boundary.lock_is_there {
        let lock = &boundary.spec.lock_ref.name;
        let message = format!(
            "the audited objects include no FencedLock {lock:?} in this namespace: create it, or delete \
             this boundary"
        );
        findings.push(rule::BOUNDARY_WITHOUT_LOCK.finds("", message));
    }

    findings.extend(placeholders::all(boundary.spec).iter().map(|error| {
        rule::FIELD_INVALID
            .finds(&error.path, error.to_string())
            .at_most(Severity::Warning)
    }));
    findings.extend(expires_soon(boundary));
    findings.extend(lock_as_receiver(boundary.spec));
    findings.extend(
        boundary
            .spec
            .declared_types()
            .flat_map(|type_| section_findings(boundary.spec, type_)),
    );

    findings
}

/// Applies the rules that only one type's section has.
fn section_findings(spec: &WriteBoundarySpec, type_: BoundaryType) -> Vec<AuditFinding> {
    match type_ {
        BoundaryType::Postgres => {
            let findings = |postgres| {
                role_patterns(postgres).chain(statement_finding(postgres, spec.writes_per_epoch))
            };
            spec.postgres.iter().flat_map(findings).collect()
        }
        BoundaryType::Kubernetes
        | BoundaryType::Redis
        | BoundaryType::External
        | BoundaryType::ServiceAccount
        | BoundaryType::MySQL => Vec::new(),
    }
}

/// Converts a schema validation error of a WriteBoundary into a finding.
pub fn field_finding(error: &FieldError, object: &Value) -> AuditFinding {
    const TEMPLATE: &str = "spec.external.idempotencyKey.template";
    let template = object
        .pointer("/spec/external/idempotencyKey/template")
        .and_then(Value::as_str)
        .unwrap_or_default();
    let rule = if error.path == TEMPLATE && template.contains("{epoch}") {
        &rule::EPOCH_IN_IDEMPOTENCY_KEY
    } else {
        &rule::FIELD_INVALID
    };
    rule.finds(&error.path, error.to_string())
}

fn expires_soon(boundary: &BoundaryRuleInput<'_>) -> Option<AuditFinding> {
    let accepted = boundary.spec.risk_acceptance.as_ref()?;
    let (term, _) = acceptance::expiry_state(accepted, boundary.now, boundary.soon);

    (term == acceptance::ExpiryState::EndsSoon).then(|| {
        let days = accepted.expires.0.duration_since(boundary.now).as_hours() / 24;
        let message = format!(
            "the risk acceptance by {} expires on {}, in {days} {}: renew spec.riskAcceptance, or use a \
             store that the operator can guard",
            accepted.accepted_by,
            accepted.expires.0,
            if days == 1 { "day" } else { "days" }
        );
        rule::RISK_ACCEPTANCE_EXPIRES_SOON.finds("", message)
    })
}

fn lock_as_receiver(spec: &WriteBoundarySpec) -> Option<AuditFinding> {
    let receiver = spec.receiver()?;
    let word = keywords::lock_service(receiver)?;
    let message = format!(
        "spec.external.receiver {receiver:?} names a lock ({word}). A lock selects the owner but cannot \
         refuse a write. Declare the store that receives the writes, as a WriteBoundary of type Postgres, \
         Redis, Kubernetes or ServiceAccount. The lock itself belongs in spec.coordinator.external of the \
         FencedLock"
    );
    Some(rule::LOCK_AS_BOUNDARY.finds("", message))
}

/// Reports the entries of `exemptRoles` that look like patterns. A quoted name may contain these characters, so
/// the findings are warnings.
fn role_patterns(postgres: &PostgresBoundary) -> impl Iterator<Item = AuditFinding> {
    let roles = postgres
        .exempt_roles
        .iter()
        .map(|exempt| &exempt.role)
        .enumerate();
    roles.filter(|(_, role)| role.contains(['*', '%', '?'])).map(|(index, role)| {
        let field = format!("spec.postgres.exemptRoles[{index}].role");
        let message = format!(
            "{field}: {role:?} exempts only a role of exactly that name: exempt a common parent role, and list \
             it in spec.postgres.exemptMembersOf"
        );
        rule::FIELD_INVALID.finds(&field, message).at_most(Severity::Warning)
    })
}

fn statement_finding(
    postgres: &PostgresBoundary,
    writes: Option<WritesPerEpoch>,
) -> Option<AuditFinding> {
    let declared = postgres.conditional_update.as_ref()?;
    let (mistake, explanation) = mistakes::mistake(declared, &postgres.tables, writes?)?;

    let rule = match mistake {
        Mistake::AdvisoryLock => &rule::LOCK_AS_BOUNDARY,
        Mistake::SeparateSelect => &rule::SELECT_THEN_UPDATE,
        Mistake::Unconditional => &rule::STATEMENT_WITHOUT_COMPARISON,
        Mistake::EqualAccepted => &rule::EQUAL_EPOCH_UNDECLARED,
        Mistake::EqualRefused => &rule::WRITES_PER_EPOCH_CONTRADICTION,
        Mistake::ZeroAccepted => &rule::EPOCH_ZERO_ACCEPTED,
        Mistake::NotProvable => &rule::STATEMENT_NOT_PROVABLE,
    };

    let field = "spec.postgres.conditionalUpdate.statement";
    Some(rule.finds(field, format!("{field}: {explanation}")))
}
