//! Finds the placeholders in a boundary's exemptions and acceptances. An entry that has one accepts nothing.
//!
//! The schema admits them, so that stored objects still load. No guard depends on them, so no writer is locked out.

use fencedlock_core::api::{RiskAcceptance, WriteBoundarySpec};

use crate::spec::schema::FieldError;

const MARKERS: [&str; 3] = ["TODO", "FIXME", "TBD"];
/// The start of the request that `--fixes` appends to a reason. Any other note after a reason leaves it valid.
const APPENDED: &str = "TODO: say why";

/// Whether a text only stands in for one that the user has yet to write.
pub fn is_placeholder(text: &str) -> bool {
    let text = text.trim();

    MARKERS.iter().any(|marker| starts_with_marker(text, marker))
        || text.contains(APPENDED)
        || matches!(text, "…" | "...")
        // An email address or a link may be in angle brackets too.
        || text.starts_with('<') && text.ends_with('>') && !text.contains('@') && !text.contains("://")
}

/// Whether a text begins with the marker as a whole word. In another letter case, it must stand alone or
/// before a colon.
fn starts_with_marker(text: &str, marker: &str) -> bool {
    let Some((start, rest)) = text.split_at_checked(marker.len()) else {
        return false;
    };

    start == marker && !rest.starts_with(|c: char| c.is_alphanumeric() || c == '_')
        || start.eq_ignore_ascii_case(marker) && (rest.is_empty() || rest.starts_with(':'))
}

/// The boundary's risk acceptance, unless it has a placeholder.
pub fn complete_acceptance(spec: &WriteBoundarySpec) -> Option<&RiskAcceptance> {
    spec.risk_acceptance
        .as_ref()
        .filter(|accepted| in_acceptance(accepted).next().is_none())
}

/// Every field that has a placeholder.
pub fn all(spec: &WriteBoundarySpec) -> Vec<FieldError> {
    let mut found = in_exemptions(spec);
    found.extend(in_list("harmlessWrites", &spec.harmless_writes, |entry| {
        &entry.reason
    }));
    found.extend(spec.risk_acceptance.iter().flat_map(in_acceptance));
    found
}

/// The placeholders in entries that keep a store's audit from reporting a bypass, or let a writer pass the guard.
pub(crate) fn in_exemptions(spec: &WriteBoundarySpec) -> Vec<FieldError> {
    let mut found = Vec::new();
    if let Some(postgres) = &spec.postgres {
        found.extend(in_list(
            "postgres.exemptRoles",
            &postgres.exempt_roles,
            |entry| &entry.reason,
        ));
        found.extend(in_list(
            "postgres.exemptFunctions",
            &postgres.exempt_functions,
            |entry| &entry.reason,
        ));
    }

    if let Some(mysql) = &spec.mysql {
        found.extend(in_list("mysql.exemptUsers", &mysql.exempt_users, |entry| {
            &entry.reason
        }));
    }
    if let Some(redis) = &spec.redis {
        found.extend(in_list("redis.exemptUsers", &redis.exempt_users, |entry| {
            &entry.reason
        }));
    }

    if let Some(objects) = &spec.kubernetes {
        found.extend(in_list(
            "kubernetes.exemptions",
            &objects.exemptions,
            |entry| &entry.reason,
        ));
        found.extend(in_list(
            "kubernetes.statusWriters",
            &objects.status_writers,
            |entry| &entry.reason,
        ));
        found.extend(in_list(
            "kubernetes.exemptSubjects",
            &objects.exempt_subjects,
            |entry| &entry.reason,
        ));
    }

    if let Some(account) = &spec.service_account {
        found.extend(in_list(
            "serviceAccount.exceptions",
            &account.exceptions,
            |entry| &entry.reason,
        ));
        found.extend(in_list(
            "serviceAccount.exemptSubjects",
            &account.exempt_subjects,
            |entry| &entry.reason,
        ));
    }

    found
}

fn in_list<T>(list: &str, entries: &[T], reason: fn(&T) -> &String) -> Vec<FieldError> {
    let marked = entries
        .iter()
        .enumerate()
        .filter(|(_, entry)| is_placeholder(reason(entry)));
    marked
        .map(|(index, _)| error(format!("spec.{list}[{index}].reason")))
        .collect()
}

fn in_acceptance(accepted: &RiskAcceptance) -> impl Iterator<Item = FieldError> {
    let fields = [
        ("acceptedBy", Some(&accepted.accepted_by)),
        ("reason", Some(&accepted.reason)),
        ("compensation", accepted.compensation.as_ref()),
    ];

    let marked = fields
        .into_iter()
        .filter(|(_, text)| text.is_some_and(|text| is_placeholder(text)));
    marked.map(|(field, _)| error(format!("spec.riskAcceptance.{field}")))
}

fn error(path: String) -> FieldError {
    let message = "is a placeholder, so the entry accepts nothing: replace it, or remove the entry"
        .to_owned();
    FieldError { path, message }
}

#[cfg(test)]
mod tests {
    use fencedlock_core::api::{BoundaryVerdict, Contract, LimitName, REASON_TO_WRITE, Reason};
    use k8s_openapi::jiff::Timestamp;
    use serde_json::{Value, json};

    use super::*;
    use crate::{
        findings::finding::Finding,
        verdict::boundary::{
            BoundaryEvidence, BoundaryVerdictInput, Evidence, LockState, ProofSummary, evaluate,
        },
    };

    #[test]
    fn a_word_in_a_real_reason_is_no_placeholder() {
        for text in [
            REASON_TO_WRITE,
            "break-glass (TODO: say why)",
            " todo ",
            "TBD later",
            "…",
            "<reason>",
        ] {
            assert!(is_placeholder(text), "{text}");
        }
        for text in [
            "todo lists are rebuilt",
            "the TODO table is a cache",
            "TODOS is a log",
            "é",
            "dba",
            "break-glass. TODO: remove in May",
            "<ops@example.com>",
        ] {
            assert!(!is_placeholder(text), "{text}");
        }
    }

    /// The verdict of a boundary whose probes have passed, and which has a limit.
    fn verdict(exemption: &str, accepted_by: &str) -> (BoundaryVerdict, Reason) {
        let spec: Value = json!({"lockRef": {"name": "a"}, "type": "Redis", "mode": "Enforce",
            "redis": {"keys": ["k"], "exemptUsers": [{"user": "dba", "reason": exemption}]},
            "riskAcceptance": {"covers": ["FailoverMayForget"], "acceptedBy": accepted_by, "reason": "r",
                "expires": "2030-01-01T00:00:00Z"}});
        let now = Timestamp::UNIX_EPOCH;
        let seen = BoundaryEvidence {
            findings: [Finding::limit(LimitName::FailoverMayForget, "m")]
                .into_iter()
                .collect(),
            proof: Some(ProofSummary {
                at: now,
                contract: Contract::AfterActivation,
                void: None,
            }),
            ..BoundaryEvidence::default()
        };
        let evaluation = evaluate(&BoundaryVerdictInput {
            spec: &serde_json::from_value(spec).unwrap(),
            field_errors: &[],
            target_shared: None,
            lock: &LockState::Taken,
            evidence: &Evidence::Seen(Box::new(seen)),
            now,
        });
        (evaluation.verdict, evaluation.reason)
    }

    #[test]
    fn a_placeholder_accepts_nothing() {
        assert_eq!(
            verdict("break-glass", "team").0,
            BoundaryVerdict::RiskAccepted
        );
        assert_eq!(
            verdict(REASON_TO_WRITE, "team"),
            (BoundaryVerdict::Unproven, Reason::PlaceholderFound)
        );
        assert_eq!(
            verdict("break-glass", "TODO: the team"),
            (BoundaryVerdict::Unproven, Reason::LimitNotAccepted)
        );
    }
}
