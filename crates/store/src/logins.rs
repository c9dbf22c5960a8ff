//! The logins of a SQL database whose writes mode Enforce refuses unless they carry a claim.

use fencedlock_core::{
    api::{Fix, Problem, Reason},
    util::text::{and_more, examples},
};
use fencedlock_rules::{
    conditions::observing::LIST_OR_REVOKE,
    findings::finding::{Finding, FindingSubject},
};
use serde_json::json;

/// The number of logins that one fix adds to `sharedWith`, which has room for twice as many.
const MAX_SUGGESTED: usize = 16;

/// The logins that may write a guarded table and are not in `sharedWith`, each list sorted by name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RefusedLogins {
    /// The logins of the boundary's writers, which are expected to send a claim.
    pub workers: Vec<String>,
    /// The administrators that are built in or exempt. They may write every table, which does not show that an
    /// application does.
    pub administrators: Vec<String>,
    /// All others. Mode Enforce would stop an application that uses one of them.
    pub unlisted: Vec<String>,
}

impl RefusedLogins {
    /// The problem of a boundary in mode Observe. `store` is the field of its type, such as `postgres`. The fix
    /// leaves out the logins that can bypass the guard, which are rarely applications.
    pub fn problem(
        &self,
        store: &str,
        has_shared_tables: bool,
        bypasses: &[Finding],
    ) -> Option<Problem> {
        self.unlisted.first()?;

        let quoted: Vec<_> = self
            .unlisted
            .iter()
            .map(|name| format!("{name:?}"))
            .collect();
        let names = examples(&quoted, quoted.len(), 700);
        let message =
            format!("{names} may write, and mode Enforce would refuse that. {LIST_OR_REVOKE}");

        let sharing: Vec<_> = self
            .unlisted
            .iter()
            .filter(|name| !can_bypass(name, bypasses))
            .take(MAX_SUGGESTED)
            .collect();
        let fix = Fix::spec(&json!({store: {"sharedWith": sharing}}))
            .filter(|_| has_shared_tables && !sharing.is_empty());

        Some(Problem::new(Reason::WriterNotListed, message).with_fix(fix.map(Fix::accepting_risk)))
    }

    /// The note of a boundary that enforces on shared tables. `field` is the path of `sharedWith`.
    pub fn note(&self, field: &str) -> Option<String> {
        (!self.unlisted.is_empty()).then(|| {
            format!(
                "mode Enforce refuses the writes of {}: add each login that needs no claim to {field}",
                quoted_names(&self.unlisted, 3)
            )
        })
    }
}

/// Whether one of the bypasses is about this login.
fn can_bypass(login: &str, bypasses: &[Finding]) -> bool {
    bypasses
        .iter()
        .any(|found| matches!(&found.subject, FindingSubject::Account(role) if role == login))
}

/// Quotes and joins the first `max` names, and counts the others.
pub fn quoted_names(names: &[String], max: usize) -> String {
    let quoted: Vec<_> = names
        .iter()
        .take(max)
        .map(|name| format!("{name:?}"))
        .collect();
    format!(
        "{}{}",
        quoted.join(", "),
        and_more(names.len() - quoted.len())
    )
}
