//! The evidence that the API server has dropped a former owner's requests, so that its drain can end early. Pure.
//!
//! The API server drops a request when it sees the connection close. An exit does not show that, because a pod
//! without a network exits unnoticed. `tests/model/handover.rs` finds a stale write without each rule.

use std::time::Duration;

use fencedlock_core::epoch::{Holder, term::LeaseView};
use k8s_openapi::{
    api::core::v1::{ContainerStatus, Pod},
    jiff::{SignedDuration, Timestamp},
};
use kube::ResourceExt;

/// One second more than the API server's deadline for a write to a single object.
pub(super) const DRAIN: Duration = Duration::from_secs(35);
/// The longest time from a pod's last write to the Lease until its end. client-go renews every 2 s.
const MAX_SILENCE: SignedDuration = SignedDuration::from_secs(3);
/// The kubelet reports whole seconds, so an exit may be this much later than its reported time.
const KUBELET_PRECISION: SignedDuration = SignedDuration::from_secs(1);

/// The end of a pod that was stopped by its deletion.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Shutdown {
    /// The exit of its last container, by the node's clock.
    ended: Timestamp,
}

impl Shutdown {
    /// Returns the pod's shutdown, if the kubelet reports one.
    pub(super) fn of(pod: &Pod) -> Option<Self> {
        let runs = final_runs(pod)?;
        let ended = runs.iter().map(|run| run.ended).max()?;
        // A process may exit because it has just lost its network, and a node may reboot. So the deletion must
        // have come first.
        let was_deleted = deletion_request(pod)? <= ended;

        // The connections of a restarted container's predecessor may never have been closed.
        let has_restarted = runs
            .iter()
            .filter_map(|run| run.restarted)
            .any(|restarted| {
                restarted
                    .checked_add(DRAIN)
                    .is_ok_and(|drained| drained > ended)
            });
        (was_deleted && !has_restarted).then_some(Self { ended })
    }

    /// Whether the pod's last write to the Lease shows that its network worked just before it ended. Both times
    /// come from the node's clock.
    pub(super) fn directly_follows(self, last_write: Timestamp) -> bool {
        (-KUBELET_PRECISION..=MAX_SILENCE).contains(&self.ended.duration_since(last_write))
    }
}

/// The last run of a container.
struct FinalRun {
    /// When it started, if the container had run before.
    restarted: Option<Timestamp>,
    ended: Timestamp,
}

impl FinalRun {
    /// `None` unless the kubelet has seen the container exit.
    fn of(container: &ContainerStatus) -> Option<Self> {
        let exit = container.state.as_ref()?.terminated.as_ref()?;
        if exit.reason.as_deref() == Some("ContainerStatusUnknown") {
            return None;
        }
        let restarted = if container.restart_count > 0 {
            Some(exit.started_at.as_ref()?.0)
        } else {
            None
        };
        Some(Self {
            restarted,
            ended: exit.finished_at.as_ref()?.0,
        })
    }
}

/// The runs of all containers, if the kubelet reports that they have ended permanently.
///
/// The phase alone is not evidence, because the control plane sets it for pods of lost nodes. Nor are the
/// containers alone, because one may have restarted since the kubelet's last report.
fn final_runs(pod: &Pod) -> Option<Vec<FinalRun>> {
    let status = pod.status.as_ref()?;
    let mut conditions = status.conditions.iter().flatten();
    let has_ended = matches!(status.phase.as_deref(), Some("Succeeded" | "Failed"))
        && !conditions.any(|condition| condition.reason.as_deref() == Some("DeletionByPodGC"));

    let containers = status
        .container_statuses
        .as_ref()
        .filter(|all| has_ended && !all.is_empty())?;
    containers
        .iter()
        .chain(status.init_container_statuses.iter().flatten())
        .map(FinalRun::of)
        .collect()
}

/// When a graceful deletion was requested. A pod that has already ended gets no grace period.
fn deletion_request(pod: &Pod) -> Option<Timestamp> {
    let grace = pod
        .metadata
        .deletion_grace_period_seconds
        .filter(|seconds| *seconds > 0)?;
    pod.metadata
        .deletion_timestamp
        .as_ref()?
        .0
        .checked_sub(SignedDuration::from_secs(grace))
        .ok()
}

/// The author and the time of the write that turned `previous` into `lease`: a renewal, or a release.
pub(super) fn lease_write(
    previous: Option<&LeaseView>,
    lease: &LeaseView,
) -> Option<(Holder, Timestamp)> {
    let author = match lease.holder.clone().ok()? {
        Some(holder) => holder,
        // If the watch has missed a term, another owner has released the Lease.
        None => previous
            .filter(|previous| {
                previous.uid == lease.uid && previous.transitions == lease.transitions
            })
            .and_then(|previous| previous.holder.clone().ok()?)?,
    };
    Some((author, lease.renew_time?))
}

/// Whether a pod other than `uid` may have written as `holder`, such as its replacement in a StatefulSet.
pub(super) fn is_shared_identity(holder: &Holder, uid: &str, pods: &[Pod]) -> bool {
    let others = pods
        .iter()
        .filter(|pod| pod.metadata.uid.as_deref() != Some(uid))
        .map(ResourceExt::name_any);
    holder.process().is_none() && holder.resolve_pod(others, |name| name).is_some()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn at(second: i64) -> Timestamp {
        Timestamp::from_second(1_800_000_000 + second).unwrap()
    }

    fn exited(started: i64, finished: i64) -> Value {
        let exit = json!({"exitCode": 0, "startedAt": at(started), "finishedAt": at(finished)});
        json!({"name": "app", "restartCount": 0, "state": {"terminated": exit}})
    }

    /// A pod that was deleted at second 99, and whose container exited at second 100.
    fn deleted_pod() -> Value {
        json!({
            "metadata": {"deletionTimestamp": at(129), "deletionGracePeriodSeconds": 30},
            "status": {"phase": "Succeeded", "containerStatuses": [exited(0, 100)], "initContainerStatuses": [],
                "conditions": []},
        })
    }

    #[test]
    fn only_a_deleted_pod_whose_containers_have_all_exited_is_shut_down() {
        let restarted = |started| {
            let mut container = exited(started, 100);
            container["restartCount"] = json!(1);
            container
        };
        let running = json!({"name": "proxy", "state": {"running": {}}});
        let mut lost = exited(0, 100);
        lost["state"]["terminated"]["reason"] = json!("ContainerStatusUnknown");
        let collected =
            json!([{"type": "DisruptionTarget", "status": "True", "reason": "DeletionByPodGC"}]);
        let (app, sidecars) = (
            "/status/containerStatuses/0",
            "/status/initContainerStatuses",
        );
        for (case, path, value, ended) in [
            (
                "it exited with an error",
                "/status/phase",
                json!("Failed"),
                Some(100),
            ),
            ("it was not deleted", "/metadata", json!({}), None),
            (
                "it was deleted after its exit",
                "/metadata/deletionTimestamp",
                json!(at(131)),
                None,
            ),
            (
                "it was deleted in the same second",
                "/metadata/deletionTimestamp",
                json!(at(130)),
                Some(100),
            ),
            (
                "it had no grace period",
                "/metadata",
                json!({"deletionTimestamp": at(99), "deletionGracePeriodSeconds": 0}),
                None,
            ),
            ("it may restart", "/status/phase", json!("Running"), None),
            ("its node was lost", "/status/conditions", collected, None),
            (
                "no container is reported",
                "/status/containerStatuses",
                json!([]),
                None,
            ),
            ("its container runs", app, running.clone(), None),
            ("its container was lost", app, lost, None),
            ("its container restarted recently", app, restarted(66), None),
            (
                "its container restarted a drain ago",
                app,
                restarted(65),
                Some(100),
            ),
            ("its container is new", app, exited(90, 100), Some(100)),
            ("a sidecar runs", sidecars, json!([running]), None),
            (
                "a sidecar exited later",
                sidecars,
                json!([exited(0, 105)]),
                Some(105),
            ),
        ] {
            let mut pod = deleted_pod();
            *pod.pointer_mut(path).unwrap() = value;
            let shutdown = Shutdown::of(&serde_json::from_value(pod).unwrap());
            assert_eq!(
                shutdown.map(|shutdown| shutdown.ended),
                ended.map(at),
                "{case}"
            );
        }
    }

    #[test]
    fn the_last_write_must_be_just_before_the_end() {
        let shutdown = Shutdown { ended: at(100) };
        for (written, expected) in [
            (90, false),
            (96, false),
            (97, true),
            (100, true),
            (102, false),
        ] {
            assert_eq!(
                shutdown.directly_follows(at(written)),
                expected,
                "{written}"
            );
        }
        assert!(shutdown.directly_follows(at(100) + SignedDuration::from_millis(900)));
    }

    #[test]
    fn a_release_is_the_write_of_the_holder_before_it() {
        let lease = |holder: &str, transitions, renewed| LeaseView {
            uid: "u".to_owned(),
            resource_version: String::new(),
            holder: Ok(Holder::new(holder).ok()),
            transitions: Some(transitions),
            acquire_time: None,
            renew_time: Some(at(renewed)),
            duration_seconds: None,
        };
        let held = lease("a", 1, 10);
        for (case, previous, next, expected) in [
            ("a renewal", None, lease("a", 1, 12), Some(("a", 12))),
            (
                "a takeover",
                Some(&held),
                lease("b", 2, 12),
                Some(("b", 12)),
            ),
            ("a release", Some(&held), lease("", 1, 12), Some(("a", 12))),
            (
                "an administrator cleared the holder",
                Some(&held),
                lease("", 1, 10),
                Some(("a", 10)),
            ),
            (
                "a release after a missed term",
                Some(&held),
                lease("", 2, 12),
                None,
            ),
            (
                "another Lease",
                Some(&held),
                LeaseView {
                    uid: "v".to_owned(),
                    ..lease("", 1, 12)
                },
                None,
            ),
            (
                "an unknown holder released it",
                None,
                lease("", 1, 12),
                None,
            ),
        ] {
            let expected =
                expected.map(|(holder, second)| (Holder::new(holder).unwrap(), at(second)));
            assert_eq!(lease_write(previous, &next), expected, "{case}");
        }
    }

    #[test]
    fn a_replacement_with_the_same_name_shares_an_identity_that_names_no_process() {
        let process = "web-0_5f2c0c1e-7d0a-4a53-9a3c-0a5d5f6b7c8d";
        for (holder, name, uid, expected) in [
            ("web-0", "web-0", "former", false),
            ("web-0", "web-1", "other", false),
            ("web-0", "web-0", "other", true),
            (process, "web-0", "other", false),
        ] {
            let pod =
                serde_json::from_value(json!({"metadata": {"name": name, "uid": uid}})).unwrap();
            let is_shared = is_shared_identity(&Holder::new(holder).unwrap(), "former", &[pod]);
            assert_eq!(is_shared, expected, "{holder} {name} {uid}");
        }
    }
}
