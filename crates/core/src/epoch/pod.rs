//! The pod data that epochs and verdicts depend on. Pure: the operator reads the pods.

use k8s_openapi::{
    api::core::v1::{ContainerStatus, Pod},
    apimachinery::pkg::apis::meta::v1::ObjectMeta,
    jiff::Timestamp,
};

/// The fields of a pod that epochs and verdicts depend on.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PodView {
    /// Its uid.
    pub uid: String,
    /// When it was created, by the API server's clock.
    pub created: Option<Timestamp>,
    /// The containers, including sidecars. Ephemeral containers (`kubectl debug`) do not hold locks and are
    /// omitted.
    pub containers: Vec<Container>,
    /// Whether the pod mounts a pod-bound token. Without one, the API server cannot attribute requests to the
    /// pod.
    pub has_bound_token: bool,
    /// The owning workload, such as `Deployment web`.
    pub workload: Option<String>,
}

/// Returns the kind and name of a pod's owner. A ReplicaSet is mapped to its Deployment by removing the
/// template hash from its name.
pub fn workload(pod: &ObjectMeta) -> Option<String> {
    let owner = pod.owner_references.as_ref()?.first()?;
    let hash = pod
        .labels
        .as_ref()
        .and_then(|labels| labels.get("pod-template-hash"));
    let deployment = hash.and_then(|hash| owner.name.strip_suffix(hash)?.strip_suffix('-'));

    Some(match deployment {
        Some(name) if owner.kind == "ReplicaSet" => format!("Deployment {name}"),
        _ => format!("{} {}", owner.kind, owner.name),
    })
}

/// One container of a pod.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Container {
    /// Its name.
    pub name: String,
    /// Whether the container is running, and since when.
    pub life: RunState,
}

impl Container {
    /// Whether its present process may have been running at `moment`, by the node's clock.
    pub(crate) fn may_have_run_at(&self, moment: Timestamp) -> bool {
        match self.life {
            RunState::Since(started) => started <= moment,
            RunState::None => false,
            RunState::Unknown => true,
        }
    }
}

/// A container's state as reported by the kubelet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RunState {
    /// Running since this time, by the node's clock, in whole seconds.
    Since(Timestamp),
    /// Waiting or terminated.
    None,
    /// Not reported yet.
    Unknown,
}

impl From<Pod> for PodView {
    fn from(pod: Pod) -> Self {
        let spec = pod.spec.unwrap_or_default();
        let status = pod.status.unwrap_or_default();
        let statuses: Vec<ContainerStatus> =
            [status.container_statuses, status.init_container_statuses]
                .into_iter()
                .flatten()
                .flatten()
                .collect();

        let is_sidecar = |container: &k8s_openapi::api::core::v1::Container| {
            container.restart_policy.as_deref() == Some("Always")
        };
        let sidecars = spec
            .init_containers
            .iter()
            .flatten()
            .filter(|container| is_sidecar(container));
        let containers = spec.containers.iter().chain(sidecars);

        let sources = spec
            .volumes
            .iter()
            .flatten()
            .filter_map(|volume| volume.projected.as_ref()?.sources.as_ref());

        Self {
            workload: workload(&pod.metadata),
            uid: pod.metadata.uid.unwrap_or_default(),
            created: pod.metadata.creation_timestamp.map(|at| at.0),
            // The API server's audience is configurable and not visible in the pod, so a token with any
            // audience counts.
            has_bound_token: sources
                .flatten()
                .any(|source| source.service_account_token.is_some()),
            containers: containers
                .map(|c| Container {
                    life: run_state(&statuses, &c.name),
                    name: c.name.clone(),
                })
                .collect(),
        }
    }
}

/// The state that the kubelet reports for the container `name`.
fn run_state(statuses: &[ContainerStatus], name: &str) -> RunState {
    let state = statuses
        .iter()
        .find(|status| status.name == name)
        .and_then(|status| status.state.as_ref());

    match state.map(|state| state.running.as_ref()) {
        None => RunState::Unknown,
        Some(None) => RunState::None,
        Some(Some(running)) => running
            .started_at
            .as_ref()
            .map_or(RunState::Unknown, |at| RunState::Since(at.0)),
    }
}

impl PodView {
    /// The containers that can hold the lock: those in `named`, or all if `named` matches none.
    pub fn holders<'a>(&'a self, named: &'a [String]) -> impl Iterator<Item = &'a Container> {
        let is_named = |container: &&Container| named.contains(&container.name);
        let counts_all = !self.containers.iter().any(|container| is_named(&container));
        self.containers
            .iter()
            .filter(move |container| counts_all || is_named(container))
    }

    /// Whether the pod is known to have existed at `time`, so that it cannot have replaced a pod since.
    pub fn existed_at(&self, time: Timestamp) -> bool {
        self.created.is_some_and(|created| created <= time)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn pod_view_extracts_container_states_workload_and_token() {
        let pod: Pod = serde_json::from_value(json!({
            "metadata": {"uid": "u", "creationTimestamp": "2026-01-01T00:00:00Z", "labels": {"pod-template-hash": "7f9c"},
                "ownerReferences": [{"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "web-7f9c", "uid": "r"}]},
            "spec": {"containers": [{"name": "app"}, {"name": "new"}, {"name": "crashed"}],
                "initContainers": [{"name": "setup"}, {"name": "proxy", "restartPolicy": "Always"}],
                "volumes": [{"name": "t", "projected": {"sources": [{"serviceAccountToken": {"path": "token"}}]}}]},
            "status": {"containerStatuses": [
                {"name": "app", "image": "", "imageID": "", "ready": true, "restartCount": 1, "state": {"running": {"startedAt": "2026-01-01T00:00:07Z"}}},
                {"name": "crashed", "image": "", "imageID": "", "ready": false, "restartCount": 1, "state": {"waiting": {}}}],
              "initContainerStatuses": [
                {"name": "proxy", "image": "", "imageID": "", "ready": true, "restartCount": 0, "state": {"running": {"startedAt": "2026-01-01T00:00:03Z"}}}]},
        }))
        .unwrap();
        let view = PodView::from(pod);
        let at = |text: &str| RunState::Since(text.parse().unwrap());
        let states: Vec<_> = view
            .containers
            .iter()
            .map(|c| (c.name.as_str(), c.life))
            .collect();
        assert_eq!(
            states,
            [
                ("app", at("2026-01-01T00:00:07Z")),
                ("new", RunState::Unknown),
                ("crashed", RunState::None),
                ("proxy", at("2026-01-01T00:00:03Z"))
            ]
        );
        assert_eq!(view.workload.as_deref(), Some("Deployment web"));
        let mounting = |source: serde_json::Value| {
            let spec = json!({"containers": [], "volumes": [{"name": "t", "projected": {"sources": [source]}}]});
            PodView::from(serde_json::from_value::<Pod>(json!({"spec": spec})).unwrap())
                .has_bound_token
        };
        assert!(
            view.has_bound_token
                && !PodView::from(Pod::default()).has_bound_token
                && !mounting(json!({"secret": {"name": "t"}}))
        );
        assert!(
            mounting(
                json!({"serviceAccountToken": {"path": "t", "audience": "https://kubernetes.default.svc"}})
            ),
            "the API server's own name"
        );
        let named = |names: &[&str]| {
            view.holders(&names.iter().map(ToString::to_string).collect::<Vec<_>>())
                .count()
        };
        assert_eq!(
            (
                named(&[]),
                named(&["app"]),
                named(&["app", "x"]),
                named(&["x"])
            ),
            (4, 1, 2 - 1, 4),
            "an unknown name excludes no container"
        );
    }
}
