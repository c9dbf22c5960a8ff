//! The pods of an account, and the evidence that one has terminated or restarted.

use k8s_openapi::{
    api::core::v1::{ContainerState, ContainerStateTerminated, ContainerStatus, Pod},
    jiff::{SignedDuration, Timestamp},
};
use kube::{Api, Client, api::ListParams};

use super::{enrolment::Enrolment, state::FormerOwner};
use crate::{
    apiserver,
    backends::kubernetes::api_servers::api_error,
    boundary::BackendError,
    epoch::{
        pod::{PodView, RunState},
        recent::RecentOwner,
    },
};

/// The minimum time for which a deleted pod stays a former owner. API servers cache its token briefly.
const DELETED_POD_RETENTION: SignedDuration = SignedDuration::from_mins(2);

/// The API and the field selector for the account's pods.
pub(super) fn query(client: &Client, account: &Enrolment) -> (Api<Pod>, String) {
    (Api::namespaced(client.clone(), &account.namespace), format!("spec.serviceAccountName={}", account.name))
}

pub(super) async fn list(client: &Client, account: &Enrolment) -> Result<Vec<Pod>, BackendError> {
    let (api, selector) = query(client, account);
    let pods = apiserver::list_all(&api, ListParams::default().fields(&selector)).await;
    pods.map_err(|error| api_error("listing the ServiceAccount's pods", &error))
}

pub(super) fn find<'a>(pods: &'a [Pod], uid: &str) -> Option<&'a Pod> {
    pods.iter().find(|pod| pod.metadata.uid.as_deref() == Some(uid))
}

/// The distinct container images of the pods.
pub(super) fn images(pods: &[Pod]) -> Vec<String> {
    let containers = pods.iter().flat_map(|pod| &pod.spec).flat_map(|spec| &spec.containers);
    let mut images: Vec<_> = containers.filter_map(|container| container.image.clone()).collect();
    images.sort_unstable();
    images.dedup();
    images
}

/// A container's exit, unless the kubelet has only lost track of the container.
fn exit(state: &ContainerState) -> Option<&ContainerStateTerminated> {
    state.terminated.as_ref().filter(|exit| exit.reason.as_deref() != Some("ContainerStatusUnknown"))
}

/// Whether the kubelet reports an exit after `time`, by its node's clock, of every container that can hold
/// the lock. No process that ran in them at that time is left.
pub(super) fn has_exited_since(pod: &Pod, containers: &[String], time: Timestamp) -> bool {
    let Some(status) = &pod.status else { return false };
    let statuses = || status.container_statuses.iter().chain(&status.init_container_statuses).flatten();
    let has_exited = |name: &str| {
        statuses()
            .filter(|container| container.name == name)
            .flat_map(|container| container.state.iter().chain(&container.last_state))
            .filter_map(|state| exit(state)?.finished_at.as_ref())
            .any(|finished| finished.0 > time)
    };
    // After the node's clock was set back, an earlier exit can be dated after the running container's start.
    PodView::from(pod.clone())
        .holders(containers)
        .all(|container| has_exited(&container.name) && !container.may_have_run_at(time))
}

/// Whether the kubelet reports that all of the pod's processes have ended permanently.
///
/// The phase alone is not evidence, because the control plane sets it for pods of lost nodes. Nor are the
/// containers alone, because one may have restarted since the kubelet's last report.
pub(super) fn has_terminated(pod: &Pod) -> bool {
    let Some(status) = &pod.status else { return false };
    let has_exited = |container: &ContainerStatus| container.state.as_ref().and_then(exit).is_some();
    let mut conditions = status.conditions.iter().flatten();
    let containers = status.container_statuses.as_deref().unwrap_or_default();
    matches!(status.phase.as_deref(), Some("Succeeded" | "Failed"))
        && !conditions.any(|condition| condition.reason.as_deref() == Some("DeletionByPodGC"))
        && !containers.is_empty()
        && containers.iter().chain(status.init_container_statuses.iter().flatten()).all(has_exited)
}

/// Whether the process that lost the lock can no longer write: its containers restarted, or its pod is gone.
pub(super) fn is_obsolete(
    former: &FormerOwner,
    recent: &[RecentOwner],
    pods: &[Pod],
    containers: &[String],
    now: Timestamp,
) -> bool {
    let Some(pod) = find(pods, &former.pod) else {
        return now.duration_since(former.since) > DELETED_POD_RETENTION;
    };
    // A crashed leader usually restarts before its Lease expires, and so before the fence moves.
    let term = recent.iter().find(|owner| owner.pod_uid == former.pod);
    let threshold =
        term.map_or(former.since, |term| term.last_possible_start(term.process.is_some()).min(former.since));
    PodView::from(pod.clone())
        .holders(containers)
        .all(|container| matches!(container.life, RunState::Since(started) if started > threshold))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn containers(state: &Value) -> Value {
        json!([{"name": "app", "state": state}])
    }

    #[test]
    fn every_container_that_can_hold_the_lock_must_have_exited_after_the_time() {
        let time = "2026-01-01T00:00:10.5Z".parse().unwrap();
        let exit = |second: u8, reason: &str| {
            let finished = format!("2026-01-01T00:00:{second}Z");
            json!({"terminated": {"exitCode": 1, "reason": reason, "finishedAt": finished}})
        };
        let running = json!({"running": {"startedAt": "2026-01-01T00:00:20Z"}});
        let app = &["app".to_owned()][..];
        for (state, last_state, named, expected) in [
            (exit(11, "Error"), json!({}), app, true),
            (running.clone(), exit(11, "Error"), app, true),
            (json!({"waiting": {}}), exit(11, "OOMKilled"), app, true),
            (exit(11, "Error"), json!({}), &[], false),
            (exit(10, "Error"), json!({}), app, false),
            (running.clone(), json!({}), app, false),
            (json!({"running": {"startedAt": "2026-01-01T00:00:05Z"}}), exit(11, "Error"), app, false),
            (running.clone(), exit(11, "ContainerStatusUnknown"), app, false),
        ] {
            let pod = json!({"spec": {"containers": [{"name": "app"}, {"name": "proxy"}]},
                "status": {"containerStatuses": [{"name": "app", "state": state, "lastState": last_state},
                    {"name": "proxy", "state": running}]}});
            let found = has_exited_since(&serde_json::from_value(pod.clone()).unwrap(), named, time);
            assert_eq!(found, expected, "{named:?} {pod}");
        }
    }

    #[test]
    fn only_a_final_report_by_the_kubelet_counts_as_termination() {
        let exited = containers(&json!({"terminated": {"exitCode": 0}}));
        let running = containers(&json!({"running": {}}));
        let lost = containers(&json!({"terminated": {"exitCode": 137, "reason": "ContainerStatusUnknown"}}));
        let collected = json!([{"type": "DisruptionTarget", "status": "True", "reason": "DeletionByPodGC"}]);
        for (status, expected) in [
            (json!({"phase": "Succeeded", "containerStatuses": exited}), true),
            (json!({"phase": "Failed", "containerStatuses": exited}), true),
            (json!({"phase": "Running", "containerStatuses": exited}), false),
            (json!({"phase": "Failed", "containerStatuses": running}), false),
            (json!({"phase": "Failed", "containerStatuses": lost}), false),
            (json!({"phase": "Failed"}), false),
            (json!({"phase": "Failed", "containerStatuses": exited, "conditions": collected}), false),
            (
                json!({"phase": "Failed", "containerStatuses": exited, "initContainerStatuses": running}),
                false,
            ),
        ] {
            let pod = serde_json::from_value(json!({"status": status})).unwrap();
            assert_eq!(has_terminated(&pod), expected, "{status}");
        }
    }
}
