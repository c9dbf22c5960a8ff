//! Risk acceptances: the limits that they cover, and their expiry.

use fencedlock_core::api::{Fix, LimitName, REASON_TO_WRITE, RiskAcceptance, WriteBoundarySpec};
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};

use crate::spec::placeholders;

/// The expiry in a fix. A date would change the status every day, so only `--fixes` proposes one.
pub const EXPIRY_TO_WRITE: &str = "TODO: a time, as YYYY-MM-DDT00:00:00Z";

/// Adds placeholders for the fields that a boundary's first acceptance requires, to a fix that accepts a limit.
pub fn with_required_fields(mut fix: Fix, spec: &WriteBoundarySpec) -> Fix {
    let fields = fix
        .spec
        .as_deref()
        .filter(|_| spec.risk_acceptance.is_none());
    let Some(mut fields) = fields.and_then(|fields| serde_json::from_str::<Value>(fields).ok())
    else {
        return fix;
    };
    let Some(acceptance) = fields
        .get_mut("riskAcceptance")
        .and_then(Value::as_object_mut)
    else {
        return fix;
    };

    let mut placeholders = vec![
        ("acceptedBy", "TODO: the team that accepts this risk"),
        ("reason", REASON_TO_WRITE),
        ("expires", EXPIRY_TO_WRITE),
    ];
    if spec.declares(|kind| !kind.can_refuse) && spec.refuses_by().is_none() {
        placeholders.push(("compensation", "TODO: say how the damage is repaired"));
    }

    for (name, placeholder) in placeholders {
        acceptance.insert(name.to_owned(), json!(placeholder));
    }

    fix.spec = Some(fields.to_string());
    fix
}

/// Whether an unexpired risk acceptance covers the limit.
pub fn is_accepted(spec: &WriteBoundarySpec, limit: LimitName, now: Timestamp) -> bool {
    matches!(acceptance(spec, limit, now), Acceptance::Valid(_))
}

/// The warning period before a risk acceptance expires.
pub const WARNING_PERIOD: SignedDuration = SignedDuration::from_hours(30 * 24);

/// The expiry state of a risk acceptance.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ExpiryState {
    /// The warning period has not started.
    Lasts,
    /// The acceptance expires within the warning period. Renew it or remove the risk.
    EndsSoon,
    /// The acceptance has expired and covers no limit.
    Ended,
}

/// Returns the expiry state of an acceptance and the time of its next transition.
pub fn expiry_state(
    accepted: &RiskAcceptance,
    now: Timestamp,
    warning_period: SignedDuration,
) -> (ExpiryState, Option<Timestamp>) {
    expiry_state_until(accepted.expires.0, now, warning_period)
}

/// Returns the expiry state for the deadline `expires` and the time of its next transition.
pub fn expiry_state_until(
    expires: Timestamp,
    now: Timestamp,
    warning_period: SignedDuration,
) -> (ExpiryState, Option<Timestamp>) {
    let warning_starts = expires
        .checked_sub(warning_period)
        .unwrap_or(Timestamp::MIN);

    match now {
        now if expires <= now => (ExpiryState::Ended, None),
        now if warning_starts <= now => (ExpiryState::EndsSoon, Some(expires)),
        _ => (ExpiryState::Lasts, Some(warning_starts)),
    }
}

/// The state of an acceptance for one limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Acceptance<'a> {
    None,
    Expired(&'a RiskAcceptance),
    Valid(&'a RiskAcceptance),
}

pub fn acceptance(spec: &WriteBoundarySpec, limit: LimitName, now: Timestamp) -> Acceptance<'_> {
    let is_acceptable = limit != LimitName::NoClaimSeen;
    match placeholders::complete_acceptance(spec)
        .filter(|a| is_acceptable && a.covers.contains(&limit))
    {
        None => Acceptance::None,
        Some(a) if a.expires.0 <= now => Acceptance::Expired(a),
        Some(a) => Acceptance::Valid(a),
    }
}
