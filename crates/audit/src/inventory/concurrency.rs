//! Determines from a workload's manifest whether its pods run concurrently.

use serde_json::Value;

/// The number of pods that a workload runs concurrently.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) enum PodConcurrency {
    /// At most one pod. A replacement starts after the previous pod has terminated.
    #[default]
    One,
    /// One pod, except during a rollout.
    Overlapping,
    /// Several pods, with the reason.
    Several(String),
}

impl PodConcurrency {
    /// The concurrency of this number of replicas, apart from rollouts.
    pub(crate) fn replicas(count: i64) -> Self {
        if count > 1 {
            Self::Several(format!("there are {count} replicas"))
        } else {
            Self::One
        }
    }

    /// Returns the reason why two pods can run concurrently, if they can.
    pub(super) fn overlap_reason(&self) -> Option<&str> {
        match self {
            Self::One => None,
            Self::Overlapping => {
                Some("a rollout starts the new pod while the old one is still running")
            }
            Self::Several(reason) => Some(reason),
        }
    }
}

/// Determines the pod concurrency of an object with a pod template.
pub(super) fn from_manifest(value: &Value, kind: &str) -> PodConcurrency {
    let spec = |pointer: &str| value.pointer(&format!("/spec/{pointer}"));
    match (kind, spec("replicas").and_then(Value::as_i64).unwrap_or(1)) {
        ("DaemonSet", _) => {
            return PodConcurrency::Several("a DaemonSet runs it on each node".into());
        }
        // Only Knative's Service has a pod template.
        ("Service", _) => {
            let maximum = spec("template/metadata/annotations/autoscaling.knative.dev~1max-scale");
            return if maximum.is_some_and(|maximum| maximum == "1") {
                PodConcurrency::Overlapping
            } else {
                PodConcurrency::Several("Knative scales it with the load".into())
            };
        }
        (_, 1) => {}
        (_, replicas) => return PodConcurrency::replicas(replicas),
    }

    let surge = ["rollingUpdate", "rollingParams", "canary"]
        .into_iter()
        .find_map(|strategy| spec(&format!("strategy/{strategy}/maxSurge")));
    let surge = surge.or_else(|| spec("updateStrategy/maxSurge"));
    let never_surges = surge.is_some_and(|surge| {
        surge.as_i64() == Some(0) || ["0", "0%"].iter().any(|none| surge.as_str() == Some(*none))
    });

    let is_recreated = spec("strategy/type").is_some_and(|strategy| strategy == "Recreate");
    // OpenKruise's CloneSet starts extra pods during a rollout only if it sets `maxSurge`.
    let surges = ["Deployment", "DeploymentConfig", "Rollout"].contains(&kind)
        || kind == "CloneSet" && surge.is_some();

    if surges && !never_surges && !is_recreated {
        PodConcurrency::Overlapping
    } else {
        PodConcurrency::One
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn rollout_overlaps_pods_by_default() {
        let concurrency = |kind: &str, spec: Value| from_manifest(&json!({"spec": spec}), kind);
        for spec in [
            json!({}),
            json!({"replicas": 1}),
            json!({"strategy": {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": "25%"}}}),
        ] {
            assert_eq!(
                concurrency("Deployment", spec.clone()),
                PodConcurrency::Overlapping,
                "{spec}"
            );
            assert_eq!(
                concurrency("StatefulSet", spec.clone()),
                PodConcurrency::One,
                "{spec}"
            );
        }
        for spec in [
            json!({"strategy": {"type": "Recreate"}}),
            json!({"strategy": {"rollingUpdate": {"maxSurge": 0}}}),
            json!({"replicas": 0}),
        ] {
            assert_eq!(
                concurrency("Deployment", spec.clone()),
                PodConcurrency::One,
                "{spec}"
            );
        }
        assert_eq!(
            concurrency("StatefulSet", json!({"replicas": 2})),
            PodConcurrency::Several("there are 2 replicas".into())
        );
        assert!(matches!(
            concurrency("DaemonSet", json!({})),
            PodConcurrency::Several(_)
        ));
    }
}
