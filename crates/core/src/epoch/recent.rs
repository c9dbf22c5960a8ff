//! Tracks the pods of former owners, to detect a process that reacquires the lock (docs/development/design.md,
//! Contracts). A guard that identifies owners by pod cannot distinguish two terms of one process: a delayed
//! request from the earlier term could overwrite the writes of an owner in between.
//!
//! Start with [`detect_reuse`]. This module must make no assumption about how long a request can be in
//! flight.

use std::collections::BTreeSet;

use k8s_openapi::{apimachinery::pkg::apis::meta::v1::Time, jiff::Timestamp};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    holder::Holder,
    number::Epoch,
    pod::{Container, PodView},
    recorded::Grant,
};
use crate::util::schemas::TimeSchema;

/// The maximum number of tracked pods. Once it is reached, an older pod that is not listed is assumed to be a
/// former owner.
pub const MAX_RECENT: usize = 16;

/// A pod that was granted an epoch before.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RecentOwner {
    /// The pod's uid.
    #[schemars(length(min = 1, max = 64))]
    pub pod_uid: String,
    /// The epoch that the pod had.
    pub epoch: Epoch,
    /// When its term ended: at its last renewal or, if the operator missed that, shortly after the takeover.
    #[schemars(with = "TimeSchema")]
    pub until: Time,
    /// The UUID suffix of the holder identity, which client-go generates at each start. A different UUID
    /// means a different process, provided that all containers started after `acquired`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 36))]
    pub process: Option<String>,
    /// The time at which the pod acquired the lock, by its node's clock, which also provides container start
    /// times.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<TimeSchema>")]
    pub acquired: Option<Time>,
}

impl RecentOwner {
    fn from_grant(grant: &Grant, now: &Time) -> Option<Self> {
        let process = grant.holder.process().map(str::to_owned);
        // In whole seconds, like the kubelet's times: a start in the same second counts as one before.
        let acquired = grant
            .term
            .acquire_time
            .map(|at| Time(crate::util::text::truncate_to_seconds(at)));

        Some(Self {
            pod_uid: grant.term.pod_uid.clone()?,
            epoch: grant.epoch,
            until: now.clone(),
            process,
            acquired,
        })
    }

    /// The time after which a container must have started to count as a new process.
    fn threshold(&self, holder: &Holder) -> Timestamp {
        match (&self.process, holder.process()) {
            // The same UUID is the same process, regardless of timestamps.
            (Some(earlier), Some(now)) if earlier == now => Timestamp::MAX,
            (earlier, now) => self.last_possible_start(earlier.is_some() && now.is_some()),
        }
    }

    /// The latest time at which a container that held this term can have started.
    pub fn last_possible_start(&self, identity_names_process: bool) -> Timestamp {
        match self.acquired.as_ref().map(|at| at.0) {
            // The former owner was running when it acquired the lock, so anything started later is another
            // process, with its own identity. Both times come from the node's clock.
            Some(acquired) if identity_names_process => acquired,
            // A process that restarts under the same identity continues the term, so only a start after the
            // term's end is new. The end may come from another clock, so the acquisition time, from the
            // node's, is a lower bound.
            acquired => acquired.map_or(self.until.0, |acquired| acquired.max(self.until.0)),
        }
    }
}

/// Evidence that a grant's owner may be a process that had an epoch before, with another owner in between.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProcessReuse {
    /// The epoch that the process may have had. `None` if the pod predates all tracked entries.
    pub epoch: Option<Epoch>,
    /// A container that may be that process.
    pub container: String,
}

/// The largest assumed difference between the clocks of two nodes.
const CLOCK_MARGIN: std::time::Duration = std::time::Duration::from_secs(5);

/// The time after which a container that starts cannot have continued the term of the ended grant `last`.
///
/// That is the term's last renewal, which comes from the same clock as the container's start. If it was
/// missed, it is the successor's acquisition plus a margin, and without a successor it is `now`.
pub fn term_end(
    last: &Grant,
    lease: Option<&super::term::LeaseView>,
    last_renewal: Option<Timestamp>,
    now: &Time,
) -> Time {
    // After a revocation or a rollback, the same owner may still be renewing.
    let Some(lease) = lease.filter(|lease| !last.is_of(lease)) else {
        return now.clone();
    };

    let end = last_renewal
        .or_else(|| latest_takeover_time(last, lease, now))
        .unwrap_or(now.0);
    Time(crate::util::text::truncate_to_seconds(end))
}

/// The time at which the successor of `last` acquired the Lease, plus [`CLOCK_MARGIN`]. `None` if there is no
/// successor, or the Lease does not show when it took over.
fn latest_takeover_time(
    last: &Grant,
    lease: &super::term::LeaseView,
    now: &Time,
) -> Option<Timestamp> {
    let acquired = lease.acquire_time.filter(|_| lease.holder != Ok(None))?;

    // Some clients keep the previous owner's `acquireTime` when they take over.
    let is_own = last
        .term
        .acquire_time
        .is_some_and(|earlier| earlier < acquired);
    acquired
        .min(now.0)
        .checked_add(CLOCK_MARGIN)
        .ok()
        .filter(|_| is_own)
}

/// Returns the recent owners after the grant `last` has ended at the time `now`. `existing_pods` holds the
/// uids of existing pods, if known. Deleted pods never return, so they can be pruned.
pub fn record_ended_grant(
    recent: &[RecentOwner],
    last: &Grant,
    existing_pods: Option<&BTreeSet<String>>,
    now: &Time,
) -> Vec<RecentOwner> {
    // A full list must stay full: that is the only sign that older pods may have been evicted from it.
    let existing_pods = existing_pods.filter(|_| recent.len() < MAX_RECENT);
    let exists = |owner: &&RecentOwner| {
        existing_pods.is_none_or(|existing_pods| existing_pods.contains(&owner.pod_uid))
    };
    let mut recent: Vec<_> = recent.iter().filter(exists).cloned().collect();

    let Some(mut owner) = RecentOwner::from_grant(last, now) else {
        return recent;
    };

    if let Some(index) = recent
        .iter()
        .position(|earlier| earlier.pod_uid == owner.pod_uid)
    {
        let earlier = recent.remove(index);
        if !is_consecutive(&earlier, last) {
            // The process of the earlier epoch may still be running, and others have owned the lock since.
            owner.epoch = earlier.epoch;
        }
    }

    recent.push(owner);
    recent.drain(..recent.len().saturating_sub(MAX_RECENT));
    recent
}

/// Removes the grant's pod from the recent owners once all of its containers that can hold the lock have
/// restarted.
pub fn prune_restarted(
    recent: &[RecentOwner],
    grant: &Grant,
    pod: &PodView,
    containers: &[String],
) -> Vec<RecentOwner> {
    // A full list must stay full, because that is the only evidence that older pods were evicted from it.
    let has_restarted = |owner: &RecentOwner| {
        owner.pod_uid == pod.uid
            && recent.len() < MAX_RECENT
            && container_running_since(pod, containers, owner.threshold(&grant.holder)).is_none()
    };

    let is_owner = grant.term.pod_uid.as_deref() == Some(&pod.uid);
    recent
        .iter()
        .filter(|owner| !(is_owner && has_restarted(owner)))
        .cloned()
        .collect()
}

/// Checks whether a grant's owner may be a process that had an epoch before, with another owner in between.
/// `pod` is the owner's pod, if readable. `containers` names those that can hold the lock; empty means all.
pub fn detect_reuse(
    recent: &[RecentOwner],
    grant: &Grant,
    pod: Option<&PodView>,
    containers: &[String],
) -> Option<ProcessReuse> {
    let uid = grant.term.pod_uid.as_deref()?;
    let pod = pod.filter(|pod| pod.uid == uid);
    let running_since = |moment| match pod {
        None => Some("of a pod that could not be read".to_owned()),
        Some(pod) => {
            container_running_since(pod, containers, moment).map(|container| container.name.clone())
        }
    };

    if let Some(owner) = recent.iter().find(|owner| owner.pod_uid == uid) {
        let epoch = Some(owner.epoch);
        return running_since(owner.threshold(&grant.holder))
            .filter(|_| !is_consecutive(owner, grant))
            .map(|container| ProcessReuse { epoch, container });
    }

    // The pod may have been evicted from a full list.
    let earliest = recent
        .iter()
        .map(|owner| owner.until.0)
        .min()
        .filter(|_| recent.len() >= MAX_RECENT)?;
    let is_younger = pod
        .and_then(|pod| pod.created)
        .is_some_and(|created| created > earliest);

    running_since(earliest)
        .filter(|_| !is_younger)
        .map(|container| ProcessReuse {
            epoch: None,
            container,
        })
}

/// The latest time at which the owner's process may have started, if its pod has had an earlier term. A former
/// process of that pod may have sent requests until then.
pub fn last_restart(
    recent: &[RecentOwner],
    grant: &Grant,
    pod: &PodView,
    containers: &[String],
) -> Option<Timestamp> {
    use super::pod::RunState;

    let is_owner = grant.term.pod_uid.as_ref() == Some(&pod.uid);
    let earlier = recent
        .iter()
        .find(|owner| is_owner && owner.pod_uid == pod.uid)?;

    let start = |container: &Container| match container.life {
        RunState::Since(started) => Some(started),
        // The kubelet may not have reported the new process yet.
        RunState::None => Some(grant.since.0),
        RunState::Unknown => None,
    };
    let reported = pod.holders(containers).filter_map(start).max();

    // The kubelet lags, and does not see a restart within a container.
    let processes = earlier.process.as_deref().zip(grant.holder.process());
    let is_unreported = processes.is_some_and(|(earlier, now)| earlier != now)
        && reported.is_none_or(|started| started <= earlier.last_possible_start(true));

    if is_unreported {
        Some(grant.since.0)
    } else {
        reported
    }
}

/// Records an epoch that only closes fences. It has no owner, so it does not separate two terms of the pod that
/// had the epoch before it.
pub fn skip_closing_epoch(recent: &mut [RecentOwner], closing: Epoch) {
    for owner in recent
        .iter_mut()
        .filter(|owner| owner.epoch.get() + 1 == closing.get())
    {
        owner.epoch = closing;
    }
}

/// Whether the two epochs are consecutive.
fn is_consecutive(earlier: &RecentOwner, grant: &Grant) -> bool {
    earlier.epoch.get() + 1 == grant.epoch.get()
}

/// Finds a container that has been running since `moment` or earlier, or whose state is unknown.
fn container_running_since<'a>(
    pod: &'a PodView,
    named: &'a [String],
    moment: Timestamp,
) -> Option<&'a Container> {
    let mut candidates = pod.holders(named).peekable();
    debug_assert!(
        candidates.peek().is_some() || pod.containers.is_empty(),
        "a pod's holders are among its containers"
    );
    candidates.find(|container| container.may_have_run_at(moment))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::epoch::{pod::RunState, recorded::GrantState, term::Term};

    const UUIDS: [&str; 2] = [
        "5f2c0c1e-7d0a-4a53-9a3c-0a5d5f6b7c8d",
        "6f2c0c1e-7d0a-4a53-9a3c-0a5d5f6b7c8d",
    ];

    fn at(second: i64) -> Timestamp {
        Timestamp::from_second(second).unwrap()
    }

    fn grant(epoch: u64, pod: &str, process: &str, acquired: i64) -> Grant {
        let holder = if process.is_empty() {
            pod.to_owned()
        } else {
            format!("{pod}_{process}")
        };
        Grant {
            epoch: Epoch::new(epoch).unwrap(),
            holder: Holder::new(holder).unwrap(),
            state: GrantState::Active,
            since: Time(at(acquired)),
            same_holder_steps: 0,
            term: Term {
                lease_uid: "u".into(),
                lease_transitions: None,
                acquire_time: Some(at(acquired)),
                pod_uid: Some(pod.into()),
                resource_version: "1".into(),
            },
        }
    }

    /// Builds a pod with two containers. A start time of -1 means unknown, and 0 not running.
    fn pod(uid: &str, started: [i64; 2]) -> PodView {
        let life = |second| match second {
            -1 => RunState::Unknown,
            0 => RunState::None,
            second => RunState::Since(at(second)),
        };
        let container = |name: &str, second| Container {
            name: name.into(),
            life: life(second),
        };
        PodView {
            uid: uid.into(),
            containers: vec![container("app", started[0]), container("proxy", started[1])],
            ..PodView::default()
        }
    }

    /// The recent owners after a sequence of terms, each ending at second `epoch * 10`.
    fn after(terms: &[(u64, &str, &str)]) -> Vec<RecentOwner> {
        terms
            .iter()
            .fold(Vec::new(), |recent, (epoch, pod, process)| {
                let second = i64::try_from(*epoch).unwrap() * 10;
                record_ended_grant(
                    &recent,
                    &grant(*epoch, pod, process, second - 9),
                    None,
                    &Time(at(second)),
                )
            })
    }

    #[test]
    fn process_reuse_is_detected_by_container_start_times() {
        let all: &[String] = &[];
        let app = &["app".to_owned()][..];
        let [one, two] = UUIDS;
        let between = after(&[(1, "a", ""), (2, "b", "")]);
        let of_processes = after(&[(1, "a", one), (2, "b", one)]);
        for (case, recent, grant, started, containers, expected) in [
            (
                "both are as old as its first term",
                &between,
                grant(3, "a", "", 25),
                [1, 1],
                all,
                Some("app"),
            ),
            (
                "one container restarted",
                &between,
                grant(3, "a", "", 25),
                [11, 1],
                all,
                Some("proxy"),
            ),
            (
                "only the sidecar restarted",
                &between,
                grant(3, "a", "", 25),
                [1, 11],
                app,
                Some("app"),
            ),
            (
                "the only listed container restarted",
                &between,
                grant(3, "a", "", 25),
                [11, 1],
                app,
                None,
            ),
            (
                "both restarted",
                &between,
                grant(3, "a", "", 25),
                [11, 12],
                all,
                None,
            ),
            (
                "restarted in the term's last second",
                &between,
                grant(3, "a", "", 25),
                [10, 12],
                all,
                Some("app"),
            ),
            (
                "one is dead",
                &between,
                grant(3, "a", "", 25),
                [11, 0],
                all,
                None,
            ),
            (
                "one state is unknown",
                &between,
                grant(3, "a", "", 25),
                [11, -1],
                all,
                Some("proxy"),
            ),
            (
                "restarted during the term, and may have continued it",
                &between,
                grant(3, "a", "", 25),
                [5, 5],
                all,
                Some("app"),
            ),
            (
                "restarted during the term of another process",
                &of_processes,
                grant(3, "a", two, 25),
                [5, 5],
                all,
                None,
            ),
            (
                "as old as that process",
                &of_processes,
                grant(3, "a", two, 25),
                [1, 5],
                all,
                Some("app"),
            ),
            (
                "the same process, whatever its containers",
                &of_processes,
                grant(3, "a", one, 25),
                [15, 15],
                all,
                Some("app"),
            ),
            (
                "another identity that shows no process",
                &of_processes,
                grant(3, "a", "", 25),
                [5, 5],
                all,
                Some("app"),
            ),
            (
                "no intervening owner",
                &after(&[(1, "a", "")]),
                grant(2, "a", "", 25),
                [1, 1],
                all,
                None,
            ),
            (
                "another pod",
                &between,
                grant(3, "c", "", 25),
                [1, 1],
                all,
                None,
            ),
        ] {
            let found = detect_reuse(
                recent,
                &grant,
                Some(&pod(grant.term.pod_uid.as_deref().unwrap(), started)),
                containers,
            );
            assert_eq!(
                found.as_ref().map(|found| found.container.as_str()),
                expected,
                "{case}"
            );
        }
        let unread = detect_reuse(&between, &grant(3, "a", "", 25), None, all).unwrap();
        assert_eq!(
            unread.epoch,
            Epoch::new(1).ok(),
            "a pod that could not be read is not known to be new"
        );
        assert!(
            detect_reuse(
                &between,
                &grant(3, "a", "", 25),
                Some(&pod("other", [25, 25])),
                all
            )
            .is_some(),
            "another pod's state is ignored"
        );
    }

    #[test]
    fn a_term_ends_at_its_last_renewal_or_shortly_after_the_takeover() {
        let lease = |holder: &str, acquired| crate::epoch::term::LeaseView {
            uid: "u".into(),
            resource_version: "2".into(),
            holder: Ok(Holder::new(holder).ok()),
            transitions: None,
            acquire_time: Some(at(acquired)),
            renew_time: None,
            duration_seconds: None,
        };
        for (case, lease, last_renewal, expected) in [
            ("the renewal was seen", Some(lease("b", 40)), Some(25), 25),
            ("it was missed", Some(lease("b", 40)), None, 45),
            (
                "the successor's clock is ahead",
                Some(lease("b", 900)),
                None,
                105,
            ),
            (
                "the successor kept the old time",
                Some(lease("b", 10)),
                None,
                100,
            ),
            ("a release was seen", Some(lease("", 40)), Some(25), 25),
            ("a release was missed", Some(lease("", 40)), None, 100),
            ("the same holder", Some(lease("a", 40)), Some(25), 100),
            ("no Lease", None, None, 100),
        ] {
            let end = term_end(
                &grant(1, "a", "", 10),
                lease.as_ref(),
                last_renewal.map(at),
                &Time(at(100)),
            );
            assert_eq!(end.0, at(expected), "{case}");
        }
    }

    /// A grant that was blocked and dropped must not hide the intervening owner from the next grant of the
    /// same process.
    #[test]
    fn abandoned_grant_does_not_hide_process_reuse() {
        let old = [1, 1];
        let recent = after(&[(1, "a", ""), (2, "b", ""), (3, "a", "")]);
        assert!(detect_reuse(&recent, &grant(4, "a", "", 35), Some(&pod("a", old)), &[]).is_some());
        assert!(
            detect_reuse(
                &recent,
                &grant(4, "a", "", 35),
                Some(&pod("a", [31, 31])),
                &[]
            )
            .is_none(),
            "a restart unblocks it"
        );
        let fresh = prune_restarted(&recent, &grant(3, "a", "", 25), &pod("a", [31, 31]), &[]);
        assert_eq!(
            fresh
                .iter()
                .map(|owner| owner.pod_uid.as_str())
                .collect::<Vec<_>>(),
            ["b"],
            "it is another process now"
        );
        assert_eq!(
            prune_restarted(&recent, &grant(3, "a", "", 25), &pod("a", [31, 1]), &[]),
            recent
        );
        assert_eq!(
            prune_restarted(&recent, &grant(3, "b", "", 25), &pod("a", [31, 31]), &[]),
            recent,
            "it is not the owner's pod"
        );
    }

    #[test]
    fn pod_evicted_from_the_list_counts_as_a_former_owner() {
        let terms: Vec<_> = (1..=17).map(|epoch| (epoch, format!("p{epoch}"))).collect();
        let recent = after(
            &terms
                .iter()
                .map(|(epoch, pod)| (*epoch, pod.as_str(), ""))
                .collect::<Vec<_>>(),
        );
        assert_eq!(
            (recent.len(), recent[0].pod_uid.as_str()),
            (MAX_RECENT, "p2")
        );
        let again = grant(18, "p1", "", 175);
        let created = |second: i64| PodView {
            created: Some(at(second)),
            ..pod("p1", [1, 1])
        };
        assert_eq!(
            detect_reuse(&recent, &again, Some(&created(5)), &[])
                .unwrap()
                .epoch,
            None
        );
        assert!(
            detect_reuse(&recent, &again, Some(&pod("p1", [1, 1])), &[]).is_some(),
            "its age is unknown"
        );
        assert!(
            detect_reuse(&recent, &again, Some(&created(21)), &[]).is_none(),
            "it is newer than every evicted entry"
        );
        assert!(
            detect_reuse(
                &recent,
                &again,
                Some(&PodView {
                    created: Some(at(5)),
                    ..pod("p1", [21, 21])
                }),
                &[]
            )
            .is_none(),
            "its containers are newer than every evicted entry"
        );
        let existing_pods = ["p16".to_owned(), "p17".to_owned()].into();
        let full = record_ended_grant(&recent, &again, Some(&existing_pods), &Time(at(180)));
        assert_eq!(full.len(), MAX_RECENT, "a full list stays full");
        let few = after(&[(1, "p15", ""), (2, "p16", ""), (3, "p17", "")]);
        let pruned = record_ended_grant(&few, &again, Some(&existing_pods), &Time(at(180)));
        assert_eq!(
            pruned
                .iter()
                .map(|owner| owner.pod_uid.as_str())
                .collect::<Vec<_>>(),
            ["p16", "p17", "p1"]
        );
    }

    proptest! {
        /// A process that gets another epoch after a different pod's grant is always detected. A process that
        /// started after all grants of its pod ended is never blocked.
        #[test]
        fn process_reuse_is_always_detected(turns in prop::collection::vec((0usize..3, any::<bool>(), any::<bool>()), 1..40)) {
            let (mut recent, mut second, mut started) = (Vec::new(), 100, [1_i64; 3]);
            // For each pod: the epochs of its running process.
            let mut had: [Vec<u64>; 3] = Default::default();
            let mut last_owner: Vec<usize> = Vec::new();
            for (turn, (who, restarts, looks)) in turns.into_iter().enumerate() {
                let epoch = turn as u64 + 1;
                let (name, view) = (format!("p{who}"), |started: [i64; 3]| pod(&format!("p{who}"), [started[who], started[who]]));
                if restarts {
                    second += 2;
                    started[who] = second;
                    had[who].clear();
                }
                second += 2;
                let grant = grant(epoch, &name, "", second);
                let found = detect_reuse(&recent, &grant, Some(&view(started)), &[]);
                let in_between = had[who].first().is_some_and(|first| last_owner.iter().skip(usize::try_from(*first).unwrap()).any(|o| *o != who));
                prop_assert!(found.is_some() || !in_between, "epoch {epoch} of p{who}: {recent:?}");
                prop_assert!(found.is_none() || !restarts, "epoch {epoch}: a new process is held back: {recent:?}");
                if looks {
                    recent = prune_restarted(&recent, &grant, &view(started), &[]);
                }
                had[who].push(epoch);
                last_owner.push(who);
                second += 2;
                recent = record_ended_grant(&recent, &grant, None, &Time(at(second)));
            }
        }
    }
}
