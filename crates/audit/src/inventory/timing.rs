//! Checks that a leader steps down before another candidate may take over.
//!
//! After a renewal, client-go's leader sleeps for the retry period, retries until the renew deadline, and
//! only then steps down. Another candidate may take over one lease duration after the last renewal. So
//! `retryPeriod + renewDeadline` must be less than `leaseDuration`, with a margin for a request that is not
//! cancelled. A larger margin makes an overlap rarer but cannot rule it out, which is why a fence is needed.

use std::{borrow::Cow, time::Duration};

use fencedlock_catalog::findings::{AuditFinding, Severity, catalogue as rule, object::ObjectId};

use super::settings::{ElectionSetting, SettingKind, parse_duration};

/// The default lease duration, renew deadline and retry period in seconds, as in client-go's examples,
/// controller-runtime and the Kubernetes control plane.
pub(super) const CLIENT_GO_DEFAULTS: [u64; 3] = [15, 10, 2];

/// The threshold for reporting a long lease, which blocks all candidates after a crash.
const LONG_LEASE_THRESHOLD: Duration = Duration::from_hours(1);

/// The delays from the last renewal until a candidate may take over and until the leader steps down.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ElectionDeadlines {
    lease_duration: Duration,
    step_down_after: Duration,
}

/// Checks the election durations of one container. Unset durations use the application's defaults.
pub(crate) fn check(
    container: &str,
    settings: &[Cow<'_, ElectionSetting>],
    [default_lease, default_renew, default_retry]: [u64; 3],
) -> (ElectionDeadlines, Vec<AuditFinding>) {
    let set = |kind| configured_duration(settings, kind);
    let lease = set(SettingKind::LeaseDuration);
    let renew = set(SettingKind::RenewDeadline);
    let retry = set(SettingKind::RetryPeriod);
    let is_set = lease.or(renew).or(retry).is_some();

    // Without other election durations, a request timeout may be unrelated to the election.
    let request = set(SettingKind::RequestTimeout)
        .filter(|_| is_set)
        .map_or(Duration::ZERO, |(value, _)| value);

    let value = |set: Option<(Duration, &str)>, default| {
        set.map_or_else(|| Duration::from_secs(default), |(value, _)| value)
    };
    let renew = value(renew, default_renew);
    let retry = value(retry, default_retry);
    let times = ElectionDeadlines {
        // A Lease stores whole seconds.
        lease_duration: Duration::from_secs(value(lease, default_lease).as_secs()),
        step_down_after: renew.saturating_add(request).saturating_add(retry),
    };

    let mut findings = Vec::new();
    if times.step_down_after >= times.lease_duration {
        let timeout = if request.is_zero() {
            String::new()
        } else {
            format!(" + request timeout {}", seconds(request))
        };
        let origin = if is_set {
            ""
        } else {
            " (the application's defaults)"
        };
        let message = format!(
            "container {container:?}: renew deadline {}{timeout} + retry period {} is {}, and the lease \
             lasts {}{origin}: another candidate may take over before this one steps down. Reduce the sum \
             to well below the lease duration. That makes an overlap rare; only a write boundary makes it \
             harmless",
            seconds(renew),
            seconds(retry),
            seconds(times.step_down_after),
            seconds(times.lease_duration),
        );

        // Another project chose the defaults.
        let severity = if is_set {
            Severity::Warning
        } else {
            Severity::Info
        };
        findings.push(
            rule::LEASE_TIMING_WITHOUT_MARGIN
                .finds(container, message)
                .at_most(severity),
        );
    }

    if let Some((lease_duration, source)) =
        lease.filter(|(lease_duration, _)| *lease_duration >= LONG_LEASE_THRESHOLD)
    {
        findings.push(long_lease_finding(container, lease_duration, source));
    }

    (times, findings)
}

/// The duration in the last non-empty setting of a kind, and the source of that setting.
fn configured_duration<'a>(
    settings: &'a [Cow<'_, ElectionSetting>],
    kind: SettingKind,
) -> Option<(Duration, &'a str)> {
    let found = settings.iter().rev().find(|setting| {
        setting.kind == kind
            && setting
                .value
                .as_ref()
                .is_some_and(|value| !value.is_empty())
    })?;

    Some((
        parse_duration(found.value.as_deref()?)?,
        found.source.as_str(),
    ))
}

/// Reports a lease that lasts at least [`LONG_LEASE_THRESHOLD`]. `source` is the setting that configures it.
fn long_lease_finding(container: &str, lease_duration: Duration, source: &str) -> AuditFinding {
    let message = format!(
        "container {container:?}: the lease lasts {} ({source}): after a crash, no replica can take \
             over for that long. Keep the lease short, and let a write boundary refuse the former owner",
        seconds(lease_duration)
    );
    rule::LONG_LEASE.finds(container, message)
}

/// Reports a possible early takeover from another workload that uses the same Lease with a longer duration.
/// Current client-go waits for the duration that the owner wrote, but other clients use their own.
pub(super) fn check_shared_lease(
    container: &str,
    times: ElectionDeadlines,
    lease: &str,
    other: &ObjectId,
    other_times: ElectionDeadlines,
) -> Option<AuditFinding> {
    (other_times.lease_duration > times.lease_duration && other_times.step_down_after >= times.lease_duration)
        .then(|| {
            let message = format!(
                "container {container:?}: the lease lasts {} here and {} in {other}, which elects on Lease \
             {lease:?} too and steps down after {}. A client that uses its own duration, such as the Java \
             and Python clients, takes over before the other steps down. Give both the same durations",
                seconds(times.lease_duration),
                seconds(other_times.lease_duration),
                seconds(other_times.step_down_after),
            );
            rule::LEASE_TIMING_WITHOUT_MARGIN.finds(format!("{container} on {lease}"), message)
        })
}

fn seconds(duration: Duration) -> String {
    format!("{}s", duration.as_secs_f64())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rules_for(values: &[(SettingKind, &str)]) -> Vec<&'static str> {
        rules_with_defaults(CLIENT_GO_DEFAULTS, values)
    }

    fn rules_with_defaults(default: [u64; 3], values: &[(SettingKind, &str)]) -> Vec<&'static str> {
        let settings: Vec<_> = values
            .iter()
            .map(|(what, value)| ElectionSetting {
                kind: *what,
                value: Some((*value).into()),
                source: "flag".into(),
                reference: None,
                certain: true,
            })
            .collect();
        check(
            "c",
            &settings.iter().map(Cow::Borrowed).collect::<Vec<_>>(),
            default,
        )
        .1
        .into_iter()
        .map(|finding| finding.rule.id)
        .collect()
    }

    #[test]
    fn leader_must_step_down_before_the_lease_expires() {
        use SettingKind::{LeaseDuration, RenewDeadline, RequestTimeout, RetryPeriod};
        let bad = ["lease-timing-without-margin"];
        assert_eq!(
            rules_for(&[
                (RenewDeadline, "14"),
                (RequestTimeout, "5"),
                (RetryPeriod, "1"),
                (LeaseDuration, "20")
            ]),
            bad
        );
        assert_eq!(
            rules_for(&[
                (RenewDeadline, "13"),
                (RequestTimeout, "5"),
                (RetryPeriod, "1"),
                (LeaseDuration, "20")
            ]),
            [""; 0]
        );
        assert_eq!(
            rules_for(&[
                (LeaseDuration, "15s"),
                (RenewDeadline, "10s"),
                (RetryPeriod, "5s")
            ]),
            bad
        );
        assert_eq!(
            rules_for(&[
                (LeaseDuration, "137s"),
                (RenewDeadline, "107s"),
                (RetryPeriod, "26s")
            ]),
            [""; 0]
        );
        // Unset durations use the application's defaults.
        assert_eq!(
            rules_with_defaults([60, 40, 10], &[(LeaseDuration, "45s")]),
            bad
        );
        assert_eq!(
            rules_with_defaults([60, 40, 10], &[(RenewDeadline, "14s")]),
            [""; 0]
        );
        assert_eq!(rules_with_defaults([15, 10, 5], &[]), bad);
        assert_eq!(rules_for(&[(RequestTimeout, "30s")]), [""; 0]);
        assert_eq!(rules_for(&[(LeaseDuration, "12s")]), bad);
        assert_eq!(rules_for(&[(LeaseDuration, "30s")]), [""; 0]);
        assert_eq!(rules_for(&[]), [""; 0]);
        assert_eq!(rules_for(&[(LeaseDuration, "soon")]), [""; 0]);
        assert_eq!(rules_for(&[(LeaseDuration, "24h")]), ["long-lease"]);
    }
}
