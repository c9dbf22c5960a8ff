//! The order and the size of a list of problems.

use fencedlock_core::{
    api::{Problem, Reason, conditions},
    util::text::{plural, printable, shorten},
};

/// How soon a problem needs attention.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Priority {
    /// A former owner may be writing now, or the status cannot be trusted.
    Danger,
    /// The lock cannot be fenced as it is declared, so repairing a store would not help.
    Unfenceable,
    /// The operator cannot use the store. Other problems may only follow from that.
    Store,
    /// The declaration is invalid or incomplete, or the owner cannot work.
    Fault,
    /// The guard works, but does not cover everything.
    Gap,
    /// A step that follows once the others are fixed.
    NextStep,
    /// It does not affect the verdict.
    Warning,
}

pub(super) fn urgency(problem: &Problem) -> Priority {
    // Otherwise it is the name of a limit.
    let Some(reason) = problem.reason() else {
        return Priority::Gap;
    };

    match reason {
        Reason::BoundaryViolated
        | Reason::ProbeFailed
        | Reason::GuardAltered
        | Reason::GuardNotInForce
        | Reason::OperatorStopped
        | Reason::OperatorUninstalled
        | Reason::RecoveryRequired
        | Reason::AwaitingRestore
        | Reason::StateRolledBack => Priority::Danger,
        Reason::TokenNotOrdered | Reason::CoordinatorGetsNoGrants => Priority::Unfenceable,
        Reason::SecretForbidden
        | Reason::SecretMissing
        | Reason::SecretKeyMissing
        | Reason::ConnectionInvalid
        | Reason::TlsFailed
        | Reason::LoginFailed
        | Reason::PrivilegeMissing
        | Reason::RoleMissing
        | Reason::TableMissing
        | Reason::StoreUnreachable
        | Reason::Inconclusive => Priority::Store,
        Reason::BypassFound
        | Reason::PlaceholderFound
        | Reason::FenceNotDurable
        | Reason::NoClaimSeen
        | Reason::CannotEnforce
        | Reason::WriterNotListed => Priority::Gap,
        Reason::Observing | Reason::ProofPending | Reason::Draining => Priority::NextStep,
        Reason::RenewalsStopped
        | Reason::TerminationUnavailable
        | Reason::LoginShared
        | Reason::RiskAcceptanceExpiresSoon
        | Reason::NothingMatched
        | Reason::Unused
        | Reason::OutcomesUnknown
        | Reason::SentMoreThanOnce
        | Reason::LedgerNotFenced
        | Reason::MoreProblems => Priority::Warning,

        _ => Priority::Fault,
    }
}

/// Sorts by urgency. `is_violated` says whether a problem's boundary is `Violated`.
pub(super) fn sort(problems: &mut [Problem], is_violated: impl Fn(&Problem) -> bool) {
    let has_bypass = problems
        .iter()
        .any(|problem| problem.reason == Reason::BypassFound);
    problems.sort_by_key(|problem| match problem.reason() {
        Some(Reason::BypassFound) if is_violated(problem) => (Priority::Danger, false),
        // A lock-out follows a bypass. Without one it precedes the gaps, which a good verdict can have too.
        Some(Reason::WritesWithoutClaim) if has_bypass => (Priority::Gap, true),
        _ => (urgency(problem), false),
    });
}

/// The size limits of a list in a status.
#[derive(Clone, Copy, Debug)]
pub struct Bounds {
    count: usize,
    bytes: usize,
}

pub const BOUNDARY_BOUNDS: Bounds = Bounds {
    count: 64,
    bytes: 48 * 1024,
};
/// Smaller, because every worker watches its lock. `fencedlock status` reads the boundaries' lists.
pub const LOCK_BOUNDS: Bounds = Bounds {
    count: 16,
    bytes: 16 * 1024,
};

/// The length limit of a message, in bytes.
const MAX_MESSAGE: usize = 1024;

/// A problem that a condition states too. Its message is shortened in the same way, so that a reader who has only the
/// status gets the same problem.
pub(super) fn brief_problem(reason: impl Into<String>, message: &str) -> Problem {
    Problem::new(
        reason,
        shorten(&printable(message), conditions::MAX_MESSAGE),
    )
}

/// Makes a sorted list fit into a status. The last entry then counts the problems that were left out.
pub fn bounded(mut problems: Vec<Problem>, bounds: Bounds) -> Vec<Problem> {
    for problem in &mut problems {
        problem.message = shorten(&printable(&problem.message), MAX_MESSAGE);
    }

    let mut bytes = 0;
    let fits = |problem: &&Problem| {
        bytes += serde_json::to_string(problem).map_or(0, |text| text.len());
        bytes <= bounds.bytes
    };
    let fitting = problems.iter().take(bounds.count).take_while(fits).count();

    if fitting < problems.len() {
        let omitted = problems.split_off(fitting.clamp(1, bounds.count - 1)).len();
        let message = format!(
            "this list has no room for {}: fix the others first",
            plural(omitted, "problem")
        );
        problems.extend((omitted > 0).then(|| Problem::new(Reason::MoreProblems, message)));
    }

    problems
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lockout_follows_a_bypass_and_precedes_other_gaps() {
        for [first, second] in [
            [Reason::BypassFound, Reason::WritesWithoutClaim],
            [Reason::WritesWithoutClaim, Reason::WriterNotListed],
        ] {
            let mut problems = [Problem::new(second, "m"), Problem::new(first, "m")];
            sort(&mut problems, |_| false);
            assert_eq!(problems[0].reason, first);
        }
    }
}
