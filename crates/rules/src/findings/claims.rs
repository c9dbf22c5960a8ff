//! Detects that a boundary's workers have stopped sending claims.
//!
//! A guard on shared tables admits writes without a claim from the roles in `sharedWith`. An application that
//! is rolled back to such a role keeps working unfenced, and only the absence of claims shows it. The same holds
//! for a guard without triggers, where a take of a key counts as a claim.

use std::time::Duration;

use fencedlock_core::api::ShortDuration;
use k8s_openapi::jiff::Timestamp;

/// Guards record at most one claim a minute, so the last claim may be this much later than the recorded one.
const RECORDING_INTERVAL: Duration = Duration::from_mins(1);

/// Whether claims arrive as often as `spec.expectClaimsEvery` requires.
#[derive(Debug, PartialEq, Eq)]
pub enum Claims {
    /// They do, for this much longer even without another claim.
    Recent(Duration),
    /// They do not. Holds the detail of the limit `NoClaimSeen`.
    Overdue(String),
}

/// Compares the time of the last recorded claim with the expected interval.
pub fn assess(expected: ShortDuration, last_claim: Option<Timestamp>, now: Timestamp) -> Claims {
    let Some(last_claim) = last_claim else {
        return Claims::Overdue(
            "spec.expectClaimsEvery is set, and the guard has not recorded the time of any claim yet: let a \
             worker write. If you installed the guard yourself, apply `fencedlock guard print` again"
                .to_owned(),
        );
    };

    let silence = Duration::try_from(now.duration_since(last_claim)).unwrap_or_default();
    match (expected.get() + RECORDING_INTERVAL).checked_sub(silence) {
        Some(remaining) => Claims::Recent(remaining),
        // The message has no time of its own, because that would change the status at every reading.
        None => Claims::Overdue(format!(
            "no worker has used a valid claim for longer than spec.expectClaimsEvery ({expected}). \
             Check that the workers run, and that they were not rolled back to a version that writes \
             without claims. If they only had nothing to write, raise the value"
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn claims_are_overdue_only_after_the_expected_interval_and_the_recording_interval() {
        let at = |second| Timestamp::from_second(second).unwrap();
        let assess =
            |last: Option<i64>, now| assess(ShortDuration::from_secs(600), last.map(at), at(now));
        assert_eq!(
            assess(Some(100), 700),
            Claims::Recent(Duration::from_mins(1))
        );
        assert_eq!(
            assess(Some(100), 90),
            Claims::Recent(Duration::from_mins(11)),
            "the clocks differ"
        );
        assert!(matches!(assess(Some(100), 761), Claims::Overdue(text) if text.contains("(10m)")));
        assert!(
            matches!(assess(None, 0), Claims::Overdue(text) if text.contains("let a worker write"))
        );
    }
}
