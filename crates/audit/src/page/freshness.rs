//! Limits how long a served page may show green. The script keeps the page grey outside that time.

use std::time::Duration;

use k8s_openapi::jiff::Timestamp;

/// The age at which a confirmation of the cluster's state stops counting.
const MAX_AGE: Duration = Duration::from_secs(30);

/// The time for which a confirmation still counts. One from the future ages too, because the clock has jumped.
pub(crate) fn remaining_validity(confirmed_at: Timestamp, now: Timestamp) -> Duration {
    MAX_AGE.saturating_sub(now.duration_since(confirmed_at).unsigned_abs())
}
