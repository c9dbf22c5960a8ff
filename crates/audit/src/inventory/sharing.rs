//! Detects workloads that elect on the same Lease. They exclude each other, so one of them silently never
//! starts working.
//!
//! Start with [`findings`].

use fencedlock_catalog::findings::{AuditFinding, catalogue as rule};

use super::{
    declarations::Declarations,
    detected_lock::{DetectedLock, LockMechanism, ObjectFinding, elects},
    elections::DetectedElection,
    timing::{self, ElectionDeadlines},
};

/// A container that elects on a Lease whose name is known.
struct LeaseCandidate<'a> {
    namespace: &'a str,
    lease: &'a str,
    container: &'a str,
    detected: &'a DetectedLock,
    times: ElectionDeadlines,
}

impl<'a> LeaseCandidate<'a> {
    fn from_election(
        DetectedElection {
            lock: detected,
            times,
            ..
        }: &'a DetectedElection,
    ) -> Option<Self> {
        let LockMechanism::Election {
            container,
            lease: Some(lease),
            namespace,
            ..
        } = &detected.form
        else {
            return None;
        };

        Some(Self {
            namespace,
            lease,
            container,
            detected,
            times: *times,
        })
    }

    const fn lease(&self) -> (&'a str, &'a str) {
        (self.namespace, self.lease)
    }
}

/// The start of a sentence that is true only if both elections are enabled.
const fn condition_for_both(one: &LeaseCandidate<'_>, other: &LeaseCandidate<'_>) -> &'static str {
    if one.detected.may_be_off || other.detected.may_be_off {
        "an election may be off, but if both are on, "
    } else {
        ""
    }
}

/// Reports every workload on a Lease except the first, in the format of [`super::InventoryResult::findings`].
/// Workloads named by a lock on that Lease share it intentionally.
pub(super) fn findings(
    elections: &[DetectedElection],
    declared: &Declarations,
) -> Vec<ObjectFinding> {
    let mut all: Vec<LeaseCandidate<'_>> = elections
        .iter()
        .filter_map(LeaseCandidate::from_election)
        .collect();
    all.sort_by(|a, b| (a.lease(), &a.detected.object).cmp(&(b.lease(), &b.detected.object)));
    // The containers of one workload count as one application.
    all.dedup_by(|other, first| {
        other.lease() == first.lease() && other.detected.object == first.detected.object
    });

    let mut findings = Vec::new();
    for candidates in all
        .chunk_by(|a, b| a.lease() == b.lease())
        .filter(|candidates| candidates.len() > 1)
    {
        let is_named = |candidate: &&LeaseCandidate<'_>| {
            declared.names_workload(&candidate.detected.object, candidate.lease)
        };
        let Some(first) = candidates
            .iter()
            .find(is_named)
            .or_else(|| candidates.first())
        else {
            continue;
        };

        let longest = candidates.iter().max_by_key(|candidate| candidate.times);
        for candidate in candidates {
            let LeaseCandidate {
                lease,
                container,
                detected,
                times,
                ..
            } = candidate;
            let shares = (detected.object != first.detected.object && !is_named(&candidate))
                .then(|| shared_lease_finding(candidate, first));
            let early_takeover = longest.and_then(|other| {
                timing::check_shared_lease(
                    container,
                    *times,
                    lease,
                    &other.detected.object,
                    other.times,
                )
            });

            findings.extend(
                shares
                    .into_iter()
                    .chain(early_takeover)
                    .map(|finding| detected.locate(finding)),
            );
        }
    }

    findings
}

/// Reports that `candidate` elects a leader on the same Lease as `first`.
fn shared_lease_finding(
    candidate: &LeaseCandidate<'_>,
    first: &LeaseCandidate<'_>,
) -> AuditFinding {
    let LeaseCandidate {
        namespace,
        lease,
        container,
        ..
    } = candidate;
    let elects = elects(candidate.detected.may_be_off);
    let does = if first.detected.may_be_off {
        "may"
    } else {
        "does"
    };
    let condition = condition_for_both(candidate, first);

    let message = format!(
        "container {container:?} {elects} a leader on Lease {namespace}/{lease}, and so {does} {}: {condition}\
                     only one is active at a time, while the other waits silently. Give each its own Lease. \
                     If they share the lock intentionally, list both in the annotation {} of its FencedLock",
        first.detected.object,
        Declarations::ANNOTATION
    );
    rule::WORKLOADS_SHARE_LEASE.finds(*container, message)
}
