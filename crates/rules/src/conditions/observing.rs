//! The conditions that a boundary has only in mode Observe: `WritersListed` and `WarningsActive`. They are the
//! operator's evidence for whether mode Enforce is safe.

use fencedlock_core::api::{
    Reason, WriteBoundary,
    conditions::{self, ConditionDraft, boundary as on_boundary},
};
use k8s_openapi::{apimachinery::pkg::apis::meta::v1::Condition, jiff::Timestamp};

/// The remedy for logins that the boundary does not list.
pub const LIST_OR_REVOKE: &str =
    "Add each to sharedWith, or to the writers if it sends a claim, or revoke its write privileges";

/// What the operator found at a boundary in mode Observe.
#[derive(Debug, Default)]
pub struct ObserveFindings {
    /// A description of the unlisted logins, or else of the others that need a claim. `None` if the logins
    /// were not checked.
    pub logins: Option<LoginComparison>,
    /// Whether the API server warns the pods that mode Enforce would refuse.
    pub warns: bool,
}

/// The result of comparing the logins that may write with the spec. The texts are lists of names.
#[derive(Debug)]
pub enum LoginComparison {
    Unlisted(String),
    Listed {
        workers: String,
        administrators: String,
    },
}

/// Returns the conditions. Without `findings`, the recorded ones stay. None outlives its generation, so the
/// time of `WarningsActive` says since when the present exceptions apply.
pub fn of_boundary(
    boundary: &WriteBoundary,
    findings: Option<ObserveFindings>,
    now: Timestamp,
) -> Vec<Condition> {
    if !boundary.spec.observes() {
        return Vec::new();
    }

    let generation = boundary.metadata.generation;
    let is_own = |condition: &&Condition| {
        condition.observed_generation == generation
            && [on_boundary::WRITERS_LISTED, on_boundary::WARNINGS_ACTIVE]
                .contains(&condition.type_.as_str())
    };
    let recorded: Vec<_> = boundary
        .status
        .iter()
        .flat_map(|status| &status.conditions)
        .filter(is_own)
        .cloned()
        .collect();

    let Some(ObserveFindings { logins, warns }) = findings else {
        return recorded;
    };

    let warnings = warns.then(|| {
        let message = "the API server warns each pod whose write mode Enforce would refuse";
        ConditionDraft::new(
            on_boundary::WARNINGS_ACTIVE,
            true,
            Reason::Observing,
            message,
        )
    });

    let drafts = logins.map(writers_listed).into_iter().chain(warnings);
    conditions::merge(&recorded, drafts.collect(), generation, now)
}

/// Describes the logins that may write although the spec does not list them.
pub(crate) fn unlisted_message(names: &str) -> String {
    format!("{names} may write, and mode Enforce would refuse that. {LIST_OR_REVOKE}")
}

fn writers_listed(logins: LoginComparison) -> ConditionDraft {
    match logins {
        LoginComparison::Unlisted(names) => ConditionDraft::new(
            on_boundary::WRITERS_LISTED,
            false,
            Reason::WriterNotListed,
            unlisted_message(&names),
        ),
        LoginComparison::Listed {
            workers,
            administrators,
        } => {
            let groups = [("workers", workers), ("administrators", administrators)];
            let named: Vec<_> = groups
                .iter()
                .filter(|(_, names)| !names.is_empty())
                .map(|(group, names)| format!("the {group} {names}"))
                .collect();
            let message = if named.is_empty() {
                "No login that may write needs a claim".to_owned()
            } else {
                format!(
                    "Of the logins that may write, only {} need a claim",
                    named.join(" and ")
                )
            };

            ConditionDraft::new(
                on_boundary::WRITERS_LISTED,
                true,
                Reason::WritersListed,
                message,
            )
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn warnings_are_dated_from_the_present_generation() {
        let now: Timestamp = "2026-12-01T12:00:00Z".parse().unwrap();
        let earlier: Timestamp = "2026-12-01T11:00:00Z".parse().unwrap();
        for (mode, generation, warns, expected) in [
            ("Observe", 1, Some(true), Some(earlier)),
            ("Observe", 1, None, Some(earlier)),
            ("Observe", 1, Some(false), None),
            ("Observe", 2, Some(true), Some(now)),
            ("Observe", 2, None, None),
            ("Enforce", 1, Some(true), None),
        ] {
            let boundary = json!({"metadata": {"generation": generation},
                "spec": {"lockRef": {"name": "a"}, "type": "ServiceAccount", "mode": mode},
                "status": {"conditions": [{"type": "WarningsActive", "status": "True", "reason": "Observing",
                    "message": "", "observedGeneration": 1, "lastTransitionTime": "2026-12-01T11:00:00Z"}]}});
            let findings = warns.map(|warns| ObserveFindings {
                logins: None,
                warns,
            });
            let conditions = of_boundary(&serde_json::from_value(boundary).unwrap(), findings, now);
            let since = conditions
                .first()
                .map(|condition| condition.last_transition_time.0);
            assert_eq!(since, expected, "{mode} {generation} {warns:?}");
        }
    }
}
