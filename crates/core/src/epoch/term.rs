//! Detects terms, uninterrupted periods with one owner, from the fields of a Lease
//! (docs/development/design.md, Terms).
//!
//! Start with [`step`]. This module must not compute expiry: Lease times are compared for equality, never
//! against a clock.

use k8s_openapi::{
    api::coordination::v1::Lease, apimachinery::pkg::apis::meta::v1::MicroTime, jiff::Timestamp,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::holder::{Holder, HolderError};
use crate::util::schemas::TimeSchema;

/// After this many consecutive terms that differ only in `leaseTransitions` and `acquireTime`, the client is
/// assumed to rewrite both at each renewal, and they begin no more terms for this owner (docs/development/design.md,
/// Terms).
pub const MAX_SAME_HOLDER_STEPS: u8 = 3;

/// The term of ownership that a grant was minted for, as the Lease showed it.
///
/// A client may use the grant only if `leaseUid`, `acquireTime` and `leaseTransitions` match the Lease that
/// it wrote, and `podUid`, if present, matches its own pod. The first three alone would also match for a
/// replacement pod with the same name.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Term {
    /// The UID of the Lease. Recreating the Lease begins a new term.
    #[schemars(length(min = 1, max = 64))]
    pub lease_uid: String,
    /// `spec.leaseTransitions` of the Lease when the term was seen. None by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lease_transitions: Option<i32>,
    /// `spec.acquireTime` of the Lease when the term was seen, in microseconds. None by default.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "micro_time")]
    #[schemars(with = "Option<TimeSchema>")]
    pub acquire_time: Option<Timestamp>,
    /// The UID of the owner's pod, if exactly one pod matches the identity. Compared only if present. None by
    /// default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 64))]
    pub pod_uid: Option<String>,
    /// The Lease's resourceVersion at which the term was seen. Empty by default.
    #[serde(default)]
    #[schemars(length(max = 64))]
    pub resource_version: String,
}

impl Term {
    /// Whether this term exactly matches the Lease that `holder` wrote. Unlike [`step`], this requires both
    /// `leaseTransitions` and `acquireTime` to be equal.
    pub fn matches_written_lease(&self, holder: &str, lease: &LeaseView) -> bool {
        self.lease_uid == lease.uid
            && matches!(&lease.holder, Ok(Some(now)) if now.as_str() == holder)
            && self.lease_transitions == lease.transitions
            && self.acquire_time == lease.acquire_time
    }
}

/// Whether both pod uids are known and differ.
pub(super) fn are_different_pods(a: Option<&str>, b: Option<&str>) -> bool {
    matches!((a, b), (Some(a), Some(b)) if a != b)
}

/// The fields of a Lease that the protocol uses or displays.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct LeaseView {
    /// `metadata.uid`.
    pub uid: String,
    /// `metadata.resourceVersion`.
    pub resource_version: String,
    /// The holder: `Ok(None)` if absent or `""`, and an error if the identity is invalid.
    pub holder: Result<Option<Holder>, HolderError>,
    /// `spec.leaseTransitions`.
    pub transitions: Option<i32>,
    /// `spec.acquireTime`.
    pub acquire_time: Option<Timestamp>,
    /// `spec.renewTime`; for display only.
    pub renew_time: Option<Timestamp>,
    /// `spec.leaseDurationSeconds`; for display only.
    pub duration_seconds: Option<i32>,
}

impl From<Lease> for LeaseView {
    fn from(lease: Lease) -> Self {
        let spec = lease.spec.unwrap_or_default();
        Self {
            uid: lease.metadata.uid.unwrap_or_default(),
            resource_version: lease.metadata.resource_version.unwrap_or_default(),
            holder: match spec.holder_identity {
                None => Ok(None),
                Some(text) if text.is_empty() => Ok(None),
                Some(text) => Holder::new(text).map(Some),
            },
            transitions: spec.lease_transitions,
            acquire_time: spec.acquire_time.map(|t| t.0),
            renew_time: spec.renew_time.map(|t| t.0),
            duration_seconds: spec.lease_duration_seconds,
        }
    }
}

impl LeaseView {
    /// The term that this Lease shows, for an owner whose pod has the given uid.
    pub fn term(&self, pod_uid: Option<&str>) -> Term {
        Term {
            lease_uid: self.uid.clone(),
            lease_transitions: self.transitions,
            acquire_time: self.acquire_time,
            pod_uid: pod_uid.map(str::to_owned),
            resource_version: self.resource_version.clone(),
        }
    }

    /// Whether a reconcile could decide differently for `self` than for `earlier`, the last reconciled view
    /// of this Lease. A renewal must cause no reconcile, even if the client rewrites `acquireTime` or
    /// increments `leaseTransitions` each time.
    pub fn differs_from(&self, earlier: &Self) -> bool {
        self.uid != earlier.uid
            || self.holder != earlier.holder
            || self.is_reacquired(earlier.transitions, earlier.acquire_time)
    }

    /// The reacquisition check (rule 4) of `differs_from`.
    pub fn is_reacquired(&self, transitions: Option<i32>, acquire_time: Option<Timestamp>) -> bool {
        matches!(self.holder, Ok(Some(_))) && reacquired(transitions, acquire_time, self)
    }
}

/// The last recorded owner and term of a lock.
#[derive(Clone, Copy, Debug)]
pub struct TermRecord<'a> {
    /// The recorded holder.
    pub holder: &'a Holder,
    /// The recorded term.
    pub term: &'a Term,
    /// The number of consecutive terms that began by rule 4 (reacquisition) alone.
    pub same_holder_steps: u8,
}

impl TermRecord<'_> {
    /// Whether the Lease has this record's uid and holder.
    pub(super) fn matches_lease(&self, lease: &LeaseView) -> bool {
        self.term.lease_uid == lease.uid
            && matches!(&lease.holder, Ok(Some(holder)) if holder == self.holder)
    }

    /// The view to compare later Lease events with, after reconciling `reconciled` produced this record. See
    /// [`super::recorded::OwnerRecord::baseline`].
    pub fn baseline(&self, reconciled: &LeaseView) -> LeaseView {
        if !self.matches_lease(reconciled) {
            return reconciled.clone();
        }

        let rule_4_is_off = self.same_holder_steps >= MAX_SAME_HOLDER_STEPS;
        LeaseView {
            // No counter exceeds `i32::MAX`, so this client's renewals trigger no reconcile.
            transitions: if rule_4_is_off {
                Some(i32::MAX)
            } else {
                self.term.lease_transitions
            },
            acquire_time: self.term.acquire_time,
            ..reconciled.clone()
        }
    }
}

/// The rule (docs/development/design.md, Terms) by which a new term began.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum TermRule {
    /// No owner was recorded: the first acquisition, or one after a release (rule 3).
    Acquired,
    /// The Lease was deleted and recreated (rule 1).
    LeaseRecreated,
    /// Another identity holds it (rule 2).
    HolderChanged,
    /// The same identity acquired the Lease again after losing or releasing it (rule 4).
    Reacquired,
    /// The same identity, but another pod is behind it (rule 5).
    PodReplaced,
    /// The record or a fence is ahead of the current state: the cluster or a store was restored.
    RolledBack,
}

/// How the present view of a Lease relates to the last record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TermChange {
    /// The recorded term continues.
    Continues,
    /// A new term began.
    Begins(TermRule),
}

/// Compares the current owner and Lease with the last record (docs/development/design.md, Terms). `record` is `None` if
/// the lock had no owner. Identities are compared byte for byte, without prefix rules or case folding.
pub fn step(
    record: Option<TermRecord<'_>>,
    holder: &Holder,
    lease: &LeaseView,
    pod_uid: Option<&str>,
) -> TermChange {
    let Some(TermRecord {
        holder: last_holder,
        term,
        same_holder_steps,
    }) = record
    else {
        return TermChange::Begins(TermRule::Acquired);
    };

    if term.lease_uid != lease.uid {
        return TermChange::Begins(TermRule::LeaseRecreated);
    }
    if last_holder != holder {
        return TermChange::Begins(TermRule::HolderChanged);
    }
    if are_different_pods(term.pod_uid.as_deref(), pod_uid) {
        return TermChange::Begins(TermRule::PodReplaced);
    }
    if same_holder_steps < MAX_SAME_HOLDER_STEPS
        && reacquired(term.lease_transitions, term.acquire_time, lease)
    {
        return TermChange::Begins(TermRule::Reacquired);
    }

    TermChange::Continues
}

/// Rule 4: the counter grew **and** the acquisition time changed. Either alone can be a renewal: some clients
/// count renewals, some rewrite the time, and some reset the counter.
fn reacquired(transitions: Option<i32>, acquire_time: Option<Timestamp>, now: &LeaseView) -> bool {
    now.transitions.unwrap_or(0) > transitions.unwrap_or(0) && now.acquire_time != acquire_time
}

/// Whether an uncached read of a Lease is older than the recorded term. Only a restore can cause that.
///
/// Resource versions are compared as numbers (Kubernetes has defined their order since 1.35). Returns false
/// if either is not numeric.
pub fn is_older(read: &LeaseView, record: &Term) -> bool {
    read.uid == record.lease_uid && precedes(&read.resource_version, &record.resource_version)
}

/// Whether resourceVersion `a` comes before `b`. False if either is not numeric.
pub fn precedes(a: &str, b: &str) -> bool {
    matches!((a.parse::<u64>(), b.parse::<u64>()), (Ok(a), Ok(b)) if a < b)
}

/// `Option<Timestamp>` as Kubernetes' MicroTime: always six digits.
mod micro_time {
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    use super::{MicroTime, Timestamp};

    #[expect(clippy::ref_option, reason = "the signature that serde's `with` calls")]
    pub(super) fn serialize<S: Serializer>(
        time: &Option<Timestamp>,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        time.map(MicroTime).serialize(serializer)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Option<Timestamp>, D::Error> {
        Ok(Option::<MicroTime>::deserialize(deserializer)?.map(|t| t.0))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Builds a Lease view. `None` is an absent field.
    fn lease(
        holder: Option<&str>,
        transitions: Option<i32>,
        acquired: Option<i64>,
        uid: &str,
    ) -> LeaseView {
        LeaseView {
            uid: uid.into(),
            resource_version: "100".into(),
            holder: match holder {
                None | Some("") => Ok(None),
                Some(text) => Holder::new(text).map(Some),
            },
            transitions,
            acquire_time: acquired.map(|s| Timestamp::from_second(s).unwrap()),
            renew_time: None,
            duration_seconds: Some(15),
        }
    }

    struct Tenure(Holder, Term, u8);

    impl Tenure {
        fn new(lease: &LeaseView, pod: Option<&str>, steps: u8) -> Self {
            Self(
                lease.holder.clone().unwrap().unwrap(),
                lease.term(pod),
                steps,
            )
        }

        fn then(&self, lease: &LeaseView, pod: Option<&str>) -> TermChange {
            let holder = lease.holder.clone().unwrap().unwrap();
            step(
                Some(TermRecord {
                    holder: &self.0,
                    term: &self.1,
                    same_holder_steps: self.2,
                }),
                &holder,
                lease,
                pod,
            )
        }
    }

    #[test]
    fn renewals_do_not_begin_a_term() {
        let first = lease(Some("a"), Some(3), Some(10), "u1");
        let tenure = Tenure::new(&first, Some("pod-1"), 0);
        for (case, later) in [
            ("a plain renewal", lease(Some("a"), Some(3), Some(10), "u1")),
            (
                "acquireTime rewritten at each renewal",
                lease(Some("a"), Some(3), Some(11), "u1"),
            ),
            (
                "transitions counted at each renewal",
                lease(Some("a"), Some(9), Some(10), "u1"),
            ),
            (
                "transitions reset by the first renewal",
                lease(Some("a"), Some(0), Some(10), "u1"),
            ),
            (
                "reset, and the time rewritten",
                lease(Some("a"), Some(0), Some(99), "u1"),
            ),
            ("the time is lost", lease(Some("a"), Some(3), None, "u1")),
            (
                "the counter is lost",
                lease(Some("a"), None, Some(10), "u1"),
            ),
        ] {
            assert_eq!(
                tenure.then(&later, Some("pod-1")),
                TermChange::Continues,
                "{case}"
            );
            assert!(
                !later.differs_from(&first),
                "{case} must cause no reconcile"
            );
        }
        assert_eq!(
            tenure.then(&first, None),
            TermChange::Continues,
            "an unresolved pod is never compared"
        );
    }

    #[test]
    fn each_rule_begins_a_term() {
        let tenure = Tenure::new(&lease(Some("a"), Some(4), Some(10), "u1"), Some("pod-1"), 0);
        for (case, later, pod, rule) in [
            (
                "deleted and recreated",
                lease(Some("a"), Some(0), Some(10), "u2"),
                Some("pod-1"),
                TermRule::LeaseRecreated,
            ),
            (
                "another holder",
                lease(Some("b"), Some(0), Some(20), "u2"),
                None,
                TermRule::LeaseRecreated,
            ),
            (
                "rule 2",
                lease(Some("b"), Some(5), Some(20), "u1"),
                None,
                TermRule::HolderChanged,
            ),
            (
                "takeover resets the counter",
                lease(Some("b"), Some(0), Some(20), "u1"),
                None,
                TermRule::HolderChanged,
            ),
            (
                "takeover without times",
                lease(Some("b"), Some(4), None, "u1"),
                None,
                TermRule::HolderChanged,
            ),
            (
                "A, B, A in a watch gap",
                lease(Some("a"), Some(6), Some(30), "u1"),
                Some("pod-1"),
                TermRule::Reacquired,
            ),
            (
                "a StatefulSet name came back",
                lease(Some("a"), Some(4), Some(10), "u1"),
                Some("pod-2"),
                TermRule::PodReplaced,
            ),
        ] {
            assert_eq!(tenure.then(&later, pod), TermChange::Begins(rule), "{case}");
        }
        let b = lease(Some("b"), Some(5), Some(20), "u1");
        let holder = b.holder.clone().unwrap().unwrap();
        assert_eq!(
            step(None, &holder, &b, None),
            TermChange::Begins(TermRule::Acquired),
            "after a release"
        );
    }

    /// Identities are free text and compared byte for byte.
    #[test]
    fn holders_are_compared_byte_for_byte() {
        for (a, b) in [
            ("host-1_x", "host-10_y"),
            ("a", "A"),
            ("a", "a "),
            (" a", "a"),
            ("é", "e\u{301}"),
        ] {
            let tenure = Tenure::new(&lease(Some(a), Some(1), Some(1), "u"), None, 0);
            assert_eq!(
                tenure.then(&lease(Some(b), Some(1), Some(1), "u"), None),
                TermChange::Begins(TermRule::HolderChanged),
                "{a:?} {b:?}"
            );
        }
    }

    #[test]
    fn reacquisition_rule_is_disabled_at_the_step_limit() {
        let again = lease(Some("a"), Some(8), Some(80), "u1");
        for steps in 0..MAX_SAME_HOLDER_STEPS {
            let tenure = Tenure::new(&lease(Some("a"), Some(7), Some(70), "u1"), None, steps);
            assert_eq!(
                tenure.then(&again, None),
                TermChange::Begins(TermRule::Reacquired),
                "{steps}"
            );
        }
        let at_limit = Tenure::new(
            &lease(Some("a"), Some(7), Some(70), "u1"),
            None,
            MAX_SAME_HOLDER_STEPS,
        );
        assert_eq!(at_limit.then(&again, None), TermChange::Continues);
    }

    #[test]
    fn only_numeric_resource_versions_are_ordered() {
        assert!(precedes("9", "10"), "numeric, not text");
        assert!(
            !precedes("10", "9")
                && !precedes("10", "10")
                && !precedes("x", "10")
                && !precedes("", "1")
        );
    }

    /// Every number of fractional digits is read, six are written, absent stays absent.
    #[test]
    fn times_are_read_with_any_fraction_and_written_with_six_digits() {
        for text in [
            "2026-12-01T10:00:00Z",
            "2026-12-01T10:00:00.5Z",
            "2026-12-01T10:00:00.500000Z",
            "2026-12-01T10:00:00.500000000Z",
        ] {
            let term: Term =
                serde_json::from_value(json!({"leaseUid": "u", "acquireTime": text})).unwrap();
            let written = serde_json::to_value(&term).unwrap();
            let written = written["acquireTime"].as_str().unwrap().to_owned();
            assert!(
                written == "2026-12-01T10:00:00.000000Z"
                    || written == "2026-12-01T10:00:00.500000Z",
                "{written}"
            );
        }
        let term: Term = serde_json::from_value(json!({"leaseUid": "u"})).unwrap();
        assert_eq!(term.acquire_time, None);
        assert!(
            serde_json::from_value::<Term>(json!({"leaseUid": "u", "acquireTime": "yesterday"}))
                .is_err()
        );
    }

    /// Covers a missing spec, an empty spec and an empty `holderIdentity`.
    #[test]
    fn an_empty_lease_has_no_owner() {
        for object in [
            json!({"metadata": {"uid": "u"}}),
            json!({"metadata": {"uid": "u"}, "spec": {}}),
            json!({"spec": {"holderIdentity": ""}}),
        ] {
            let lease: Lease = serde_json::from_value(object).unwrap();
            assert_eq!(LeaseView::from(lease).holder, Ok(None));
        }
    }
}
