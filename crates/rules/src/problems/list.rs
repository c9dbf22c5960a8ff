//! The order and the size of a list of problems.

use fencedlock_core::{
    api::{
        Problem,
        conditions::{self, reason},
    },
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

pub(super) fn urgency(reason: &str) -> Priority {
    match reason {
        reason::BOUNDARY_VIOLATED
        | reason::PROBE_FAILED
        | reason::GUARD_ALTERED
        | reason::GUARD_NOT_IN_FORCE
        | reason::OPERATOR_STOPPED
        | reason::OPERATOR_UNINSTALLED
        | reason::RECOVERY_REQUIRED
        | reason::STATE_ROLLED_BACK => Priority::Danger,
        reason::TOKEN_NOT_ORDERED | reason::COORDINATOR_GETS_NO_GRANTS => Priority::Unfenceable,
        reason::SECRET_FORBIDDEN
        | reason::SECRET_MISSING
        | reason::SECRET_KEY_MISSING
        | reason::CONNECTION_INVALID
        | reason::TLS_FAILED
        | reason::LOGIN_FAILED
        | reason::PRIVILEGE_MISSING
        | reason::ROLE_MISSING
        | reason::TABLE_MISSING
        | reason::STORE_UNREACHABLE
        | reason::INCONCLUSIVE => Priority::Store,
        reason::BYPASS_FOUND
        | reason::PLACEHOLDER_FOUND
        | reason::FENCE_NOT_DURABLE
        | reason::NO_CLAIM_SEEN
        | reason::CANNOT_ENFORCE
        | reason::WRITER_NOT_LISTED => Priority::Gap,
        reason::OBSERVING | reason::PROOF_PENDING | reason::DRAINING => Priority::NextStep,
        reason::RENEWALS_STOPPED
        | reason::TERMINATION_UNAVAILABLE
        | reason::RISK_ACCEPTANCE_EXPIRES_SOON
        | reason::NOTHING_MATCHED
        | reason::OUTCOMES_UNKNOWN
        | reason::SENT_MORE_THAN_ONCE
        | reason::LEDGER_NOT_FENCED
        | reason::MORE_PROBLEMS => Priority::Warning,
        // The name of a limit.
        _ if reason::known(reason).is_none() => Priority::Gap,
        _ => Priority::Fault,
    }
}

/// Sorts by urgency. `is_violated` says whether a problem's boundary is `Violated`.
pub(super) fn sort(problems: &mut [Problem], is_violated: impl Fn(&Problem) -> bool) {
    let has_bypass = problems
        .iter()
        .any(|problem| problem.reason == reason::BYPASS_FOUND);
    problems.sort_by_key(|problem| match problem.reason.as_str() {
        reason::BYPASS_FOUND if is_violated(problem) => (Priority::Danger, false),
        // A lock-out follows a bypass. Without one it precedes the gaps, which a good verdict can have too.
        reason::WRITES_WITHOUT_CLAIM if has_bypass => (Priority::Gap, true),
        reason => (urgency(reason), false),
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
pub(super) fn brief_problem(reason: &str, message: &str) -> Problem {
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
        problems.extend((omitted > 0).then(|| Problem::new(reason::MORE_PROBLEMS, message)));
    }

    problems
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lockout_follows_a_bypass_and_precedes_other_gaps() {
        for [first, second] in [
            [reason::BYPASS_FOUND, reason::WRITES_WITHOUT_CLAIM],
            [reason::WRITES_WITHOUT_CLAIM, reason::WRITER_NOT_LISTED],
        ] {
            let mut problems = [Problem::new(second, "m"), Problem::new(first, "m")];
            sort(&mut problems, |_| false);
            assert_eq!(problems[0].reason, first);
        }
    }
}
