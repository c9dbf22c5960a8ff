//! Decides whether the guard locks a controller out: it refuses a running pod, and no pod is elected. Pure.
//!
//! The API server tells nobody whom it has refused, so this follows from the Lease and the pods. Start with
//! [`LockOutDetector`], which `lock_out_monitor` feeds.

use std::{
    collections::HashMap,
    time::{Duration, Instant},
};

use fencedlock_core::{
    api::Refuse,
    epoch::{pod::PodView, term::LeaseView},
};
use k8s_openapi::api::core::v1::Pod;

use super::state::AccountFence;

/// A candidate waits for the Lease's duration from its own first reading. Its retry period can delay both that reading
/// and its last attempt, together by less than one more duration.
const DURATIONS_PER_ELECTION: u32 = 2;
/// An owner usually renews this often within the Lease's duration, so a healthy controller's pods are rarely read.
const RENEWALS_PER_DURATION: u32 = 4;

/// The UIDs of the running pods whose writes an enforcing fence refuses.
pub(super) fn refused_pods(fence: &AccountFence, refuse: Refuse, pods: Vec<Pod>) -> Vec<String> {
    let is_admitted = |pod: &PodView| {
        let is_tolerated = refuse == Refuse::FormerOwners
            && fence.former.iter().all(|former| former.pod != pod.uid);
        pod.has_bound_token && (is_tolerated || fence.admitted_pod() == Some(pod.uid.as_str()))
    };

    pods.into_iter()
        .filter(is_running)
        .map(PodView::from)
        .filter(|pod| !is_admitted(pod))
        .map(|pod| pod.uid)
        .collect()
}

/// Whether the pod has started and is not ending. Refused writes can keep it unready, or restart its containers.
fn is_running(pod: &Pod) -> bool {
    let has_started = pod.status.as_ref().is_some_and(|status| {
        let mut init_containers = status.init_container_statuses.iter().flatten();
        match status.phase.as_deref() {
            Some("Running") => true,
            Some("Pending") => init_containers.any(|container| container.restart_count > 0),
            _ => false,
        }
    });
    has_started && pod.metadata.deletion_timestamp.is_none()
}

/// What a reading of the Lease shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Election {
    /// It has an owner, so refusing the other pods is the guard's purpose.
    Held,
    /// It names an owner, whose next renewal is not due yet.
    Undecided,
    /// It is missing, released or not renewed.
    Vacant,
}

/// Times how long each refused pod has run without an elected owner. It uses only the caller's clock.
pub(super) struct LockOutDetector {
    /// The shortest such time that counts as a lock-out.
    grace: Duration,
    /// The last reading of the Lease, which may be missing, and the time since which it is unchanged.
    lease: Option<(Option<LeaseView>, Instant)>,
    /// When each pod was first found refused since then, by UID.
    refused_since: HashMap<String, Instant>,
}

impl LockOutDetector {
    pub(super) fn new(grace: Duration) -> Self {
        Self {
            grace,
            lease: None,
            refused_since: HashMap::new(),
        }
    }

    /// Records a reading of the Lease. If it is vacant, call [`Self::record_refused`] next.
    pub(super) fn record_lease(&mut self, lease: Option<LeaseView>, now: Instant) -> Election {
        // A change of the metadata is no renewal.
        let lease = lease.map(|lease| LeaseView {
            resource_version: String::new(),
            ..lease
        });
        let has_holder = lease.as_ref().is_some_and(|lease| lease.holder != Ok(None));

        let previous = self.lease.take();
        let has_changed = previous.as_ref().is_some_and(|(known, _)| *known != lease);
        let since = previous
            .filter(|_| !has_changed)
            .map_or(now, |(_, since)| since);
        self.lease = Some((lease, since));
        if has_changed {
            self.refused_since.clear();
        }

        match self.lease_duration() {
            _ if !has_holder => Election::Vacant,
            // A Lease without a duration is held for life.
            None => Election::Held,
            Some(_) if has_changed => Election::Held,
            Some(duration) if now - since < duration / RENEWALS_PER_DURATION => Election::Undecided,
            Some(_) => Election::Vacant,
        }
    }

    /// Records the pods that are refused while the Lease is vacant, and returns whether that is a lock-out. `None` while
    /// one of them may still be elected: a lock-out that was reported earlier then continues.
    pub(super) fn record_refused(&mut self, pods: Vec<String>, now: Instant) -> Option<bool> {
        self.refused_since.retain(|pod, _| pods.contains(pod));
        for pod in pods {
            self.refused_since.entry(pod).or_insert(now);
        }

        let Some(&earliest) = self.refused_since.values().min() else {
            return Some(false);
        };
        let election = self.lease_duration().unwrap_or_default() * DURATIONS_PER_ELECTION;
        (now - earliest >= self.grace.max(election)).then_some(true)
    }

    /// Restarts the timers after a failed reading, because the candidates may not have reached the API server either.
    pub(super) fn record_failure(&mut self) {
        self.refused_since.clear();
    }

    /// The duration of the Lease, unless it is released.
    fn lease_duration(&self) -> Option<Duration> {
        let lease = self.lease.as_ref()?.0.as_ref()?;
        let seconds = lease
            .duration_seconds
            .filter(|_| lease.holder != Ok(None))?;
        u64::try_from(seconds).ok().map(Duration::from_secs)
    }
}

#[cfg(test)]
mod tests {
    use fencedlock_core::epoch::{Epoch, Holder};
    use fencedlock_store::{Owner, Timers};
    use k8s_openapi::jiff::Timestamp;
    use serde_json::{Value, json};

    use super::{super::state::FormerOwner, *};

    fn lease(holder: &str, duration: Option<i32>, renewed: u32) -> LeaseView {
        LeaseView {
            uid: "u".into(),
            resource_version: "1".into(),
            holder: Ok(Holder::new(holder).ok()),
            transitions: None,
            acquire_time: None,
            renew_time: Timestamp::from_second(renewed.into()).ok(),
            duration_seconds: duration,
        }
    }

    /// Polls for 20 minutes with the default timers. `world` has the Lease and the refused pod at each second, or `None`
    /// if the reading fails. Returns the seconds at which a lock-out begins and ends, in turn.
    fn reports(world: impl Fn(u32) -> Option<(Option<LeaseView>, &'static str)>) -> Vec<u32> {
        let mut detector = LockOutDetector::new(Timers::default().lock_out);
        let start = Instant::now();

        let mut changes = Vec::new();
        for second in (0..1200).step_by(5) {
            let now = start + Duration::from_secs(second.into());
            let Some((lease, pods)) = world(second) else {
                detector.record_failure();
                continue;
            };
            let pods = pods.split_whitespace().map(str::to_owned).collect();
            let result = match detector.record_lease(lease, now) {
                Election::Held => Some(false),
                Election::Undecided => None,
                Election::Vacant => detector.record_refused(pods, now),
            };
            if result == Some(changes.len() % 2 == 0) {
                changes.push(second);
            }
        }
        changes
    }

    #[test]
    fn a_refused_pod_is_reported_after_the_time_of_an_election_until_one_is_elected() {
        for (case, vacant, begins) in [
            ("deleted", None, 90),
            ("released", Some(lease("", Some(137), 0)), 90),
            ("lapsed", Some(lease("a", Some(15), 0)), 95),
            ("lapsed after 45 s", Some(lease("a", Some(45), 0)), 105),
            ("lapsed after 137 s", Some(lease("a", Some(137), 0)), 310),
        ] {
            let found = reports(|second| match second {
                ..600 => Some((vacant.clone(), "b")),
                _ => Some((Some(lease("b", Some(15), second)), "c")),
            });
            assert_eq!(found, [begins, 600], "{case}");
        }
    }

    #[test]
    fn the_standbys_of_an_owner_are_not_locked_out() {
        for (duration, period) in [
            (Some(15), 2),
            (Some(15), 10),
            (Some(137), 107),
            (None, 9999),
        ] {
            let held = |second| lease("a", duration, second / period);
            let found = reports(|second| Some((Some(held(second)), "b")));
            assert!(found.is_empty(), "{duration:?} {period}: {found:?}");
        }
    }

    /// client-go extends its retry period of 26 s by up to 120 %, at the first reading and at the last.
    #[test]
    fn the_slowest_failover_of_a_long_lease_is_quiet_even_if_the_candidate_starts_late() {
        for started in [0, 130, 600] {
            let elected = started + 57 + 137 + 57;
            let found = reports(|second| {
                let lease = if second < elected {
                    lease("a", Some(137), 0)
                } else {
                    lease("b", Some(137), second / 26)
                };
                Some((Some(lease), if second < started { "" } else { "b" }))
            });
            assert!(found.is_empty(), "{started}: {found:?}");
        }
    }

    #[test]
    fn each_pod_has_its_own_time_and_only_the_last_one_to_go_ends_a_lock_out() {
        let found = reports(|second| {
            let pods = match second {
                0..80 => "b",
                80..160 => "c",
                300..500 => "d",
                500..700 => "e",
                _ => "",
            };
            Some((None, pods))
        });
        assert_eq!(found, [390, 700]);
    }

    #[test]
    fn an_outage_of_the_api_server_neither_begins_nor_ends_a_lock_out() {
        let found = reports(|second| {
            let is_down = matches!(second, 50..300 | 500..600);
            (!is_down).then(|| (Some(lease("a", Some(15), 0)), "b"))
        });
        assert_eq!(found, [390]);
    }

    #[test]
    fn editing_or_deleting_the_lease_does_not_end_a_lock_out() {
        let found = reports(|second| {
            let edited = LeaseView {
                resource_version: second.to_string(),
                ..lease("a", Some(15), 0)
            };
            Some(((second < 300).then_some(edited), "b"))
        });
        assert_eq!(found, [95]);
    }

    #[test]
    fn a_new_process_does_not_take_the_first_reading_for_a_renewal() {
        let mut detector = LockOutDetector::new(Timers::default().lock_out);
        let election = detector.record_lease(Some(lease("a", Some(15), 0)), Instant::now());
        assert_eq!(election, Election::Undecided);
    }

    fn pod(uid: &str, status: &Value) -> Pod {
        let token = json!({"projected": {"sources": [{"serviceAccountToken": {"path": "token"}}]}});
        let spec = json!({"containers": [], "volumes": [token]});
        serde_json::from_value(json!({"metadata": {"uid": uid}, "spec": spec, "status": status}))
            .unwrap()
    }

    #[test]
    fn a_pod_runs_from_its_start_until_its_deletion_even_if_it_fails_in_a_loop() {
        let restarted =
            |count| json!([{"ready": false, "restartCount": count, "state": {"waiting": {}}}]);
        for (phase, field, restarts, expected) in [
            ("Running", "containerStatuses", 0, true),
            ("Running", "containerStatuses", 5, true),
            ("Pending", "initContainerStatuses", 5, true),
            ("Pending", "initContainerStatuses", 0, false),
            ("Succeeded", "containerStatuses", 0, false),
            ("Failed", "initContainerStatuses", 5, false),
        ] {
            let mut pod = pod("a", &json!({"phase": phase, field: restarted(restarts)}));
            assert_eq!(is_running(&pod), expected, "{phase} {field} {restarts}");

            pod.metadata.deletion_timestamp = Some(Timestamp::UNIX_EPOCH.into());
            assert!(!is_running(&pod));
        }
    }

    #[test]
    fn only_the_pods_that_the_policy_refuses_count() {
        let mut fence = AccountFence::new(&Owner {
            epoch: Epoch::new(2).unwrap(),
            holder: None,
            pod_uid: Some("owner".into()),
        });
        fence.former.push(FormerOwner {
            pod: "former".into(),
            since: Timestamp::UNIX_EPOCH,
        });
        let running = json!({"phase": "Running"});
        let mut pods = ["owner", "former", "new", "unbound"].map(|uid| pod(uid, &running));
        pods[3].spec = None;

        for (refuse, expected) in [
            (Refuse::default(), &["former", "new", "unbound"][..]),
            (Refuse::FormerOwners, &["former", "unbound"]),
        ] {
            assert_eq!(refused_pods(&fence, refuse, pods.to_vec()), expected);
        }
    }
}
