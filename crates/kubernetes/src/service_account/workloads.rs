//! The workloads that use an account, from the metadata of its pods. Pure.

use fencedlock_core::epoch::pod::workload;
use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt;

/// Replicas that were created by hand cannot be told apart from other such pods, so all count as one workload.
const NO_CONTROLLER: &str = "pods without a controller";
/// A CronJob names each Job after its scheduled time, in minutes since 1970.
const MIN_SCHEDULE_DIGITS: usize = 8;

/// The kind and name of the pod's workload. `None` if the pod is ending, or has ended and will not run again.
pub(super) fn of(pod: &Pod) -> Option<String> {
    if pod.metadata.deletion_timestamp.is_some() {
        return None;
    }

    let owner = pod.owner_references().first();
    let kind = owner.map(|owner| owner.kind.as_str());
    let (name, suffix) = owner
        .and_then(|owner| owner.name.rsplit_once('-'))
        .unwrap_or_default();
    let is_schedule =
        suffix.len() >= MIN_SCHEDULE_DIGITS && suffix.bytes().all(|byte| byte.is_ascii_digit());
    if kind == Some("Job") && is_schedule {
        return Some(format!("CronJob {name}"));
    }

    let phase = pod
        .status
        .as_ref()
        .and_then(|status| status.phase.as_deref());
    if matches!(phase, Some("Succeeded" | "Failed")) {
        return None;
    }

    let is_suffix = |label: &str| {
        !name.is_empty() && pod.labels().get(label).is_some_and(|hash| hash == suffix)
    };
    if kind == Some("ReplicaSet")
        && is_suffix("rollouts-pod-template-hash")
        && !is_suffix("pod-template-hash")
    {
        return Some(format!("Rollout {name}"));
    }
    Some(workload(&pod.metadata).unwrap_or_else(|| NO_CONTROLLER.to_owned()))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_revisions_and_runs_of_a_workload_count_as_one() {
        for (kind, owner, label, phase, expected) in [
            (
                "ReplicaSet",
                "web-7d9f",
                "pod-template-hash",
                "Running",
                Some("Deployment web"),
            ),
            (
                "ReplicaSet",
                "web-7d9f",
                "pod-template-hash",
                "Failed",
                None,
            ),
            (
                "ReplicaSet",
                "web-7d9f",
                "rollouts-pod-template-hash",
                "Pending",
                Some("Rollout web"),
            ),
            (
                "ReplicaSet",
                "web-7d9f",
                "app",
                "Running",
                Some("ReplicaSet web-7d9f"),
            ),
            (
                "StatefulSet",
                "web",
                "app",
                "Running",
                Some("StatefulSet web"),
            ),
            (
                "Job",
                "clean-up-29978400",
                "app",
                "Succeeded",
                Some("CronJob clean-up"),
            ),
            ("Job", "migrate-2", "app", "Running", Some("Job migrate-2")),
            ("Job", "migrate-2", "app", "Succeeded", None),
        ] {
            let reference = json!({"apiVersion": "v1", "kind": kind, "name": owner, "uid": "u"});
            let pod = json!({"metadata": {"labels": {label: "7d9f"}, "ownerReferences": [reference]},
                "status": {"phase": phase}});
            assert_eq!(
                of(&serde_json::from_value(pod).unwrap()).as_deref(),
                expected,
                "{kind} {owner} {phase}"
            );
        }
        assert_eq!(of(&Pod::default()).as_deref(), Some(NO_CONTROLLER));
    }
}
