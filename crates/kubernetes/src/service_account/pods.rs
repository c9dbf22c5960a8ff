//! The pods of an account, and the evidence that one has restarted.

use fencedlock_client::apiserver;
use fencedlock_core::epoch::{
    pod::{PodView, RunState},
    recent::RecentOwner,
};
use fencedlock_store::StoreError;
use k8s_openapi::{
    api::core::v1::{Container, Pod},
    jiff::{SignedDuration, Timestamp},
};
use kube::{Api, Client};

use super::{enrolment::Enrolment, state::FormerOwner};
use crate::objects::api_servers::api_error;

/// The minimum time for which a deleted pod stays a former owner. API servers cache its token briefly.
const DELETED_POD_RETENTION: SignedDuration = SignedDuration::from_mins(2);
/// How long a restart counts as recent: a full drain, and 5 s by which a node's clock may be behind.
const RECENT_RESTART: SignedDuration = SignedDuration::from_secs(40);

/// The API and the field selector for the account's pods.
pub(super) fn query(client: &Client, account: &Enrolment) -> (Api<Pod>, String) {
    (
        Api::namespaced(client.clone(), &account.namespace),
        format!("spec.serviceAccountName={}", account.name),
    )
}

pub(super) async fn list(client: &Client, account: &Enrolment) -> Result<Vec<Pod>, StoreError> {
    let (api, selector) = query(client, account);
    let pods = apiserver::list_pods(&api, &selector).await;
    pods.map_err(|error| api_error("listing the ServiceAccount's pods", &error))
}

pub(super) fn find<'a>(pods: &'a [Pod], uid: &str) -> Option<&'a Pod> {
    pods.iter()
        .find(|pod| pod.metadata.uid.as_deref() == Some(uid))
}

/// The distinct container images of the pods.
pub(super) fn images(pods: &[Pod]) -> Vec<String> {
    let containers = pods
        .iter()
        .flat_map(|pod| &pod.spec)
        .flat_map(|spec| &spec.containers);
    let mut images: Vec<_> = containers
        .filter_map(|container| container.image.clone())
        .collect();
    images.sort_unstable();
    images.dedup();
    images
}

/// The name of a container that is given a kubeconfig, among the named ones, or among all if none is named.
pub(super) fn container_with_kubeconfig<'a>(
    pods: &'a [Pod],
    containers: &[String],
) -> Option<&'a str> {
    pods.iter()
        .flat_map(|pod| &pod.spec)
        .flat_map(|spec| &spec.containers)
        .filter(|container| containers.is_empty() || containers.contains(&container.name))
        .find(|container| has_kubeconfig(container))
        .map(|container| container.name.as_str())
}

fn has_kubeconfig(container: &Container) -> bool {
    let has_variable = container.env.iter().flatten().any(|variable| {
        let has_value = variable.value.as_ref().is_some_and(|path| !path.is_empty());
        variable.name == "KUBECONFIG" && (has_value || variable.value_from.is_some())
    });

    // An argument may be a shell's whole command line.
    let arguments = container.command.iter().chain(&container.args).flatten();
    let mut words = arguments.flat_map(|argument| argument.split_whitespace());
    has_variable
        || words.any(|word| match word.split_once('=') {
            Some((name, path)) => {
                matches!(name, "--kubeconfig" | "-kubeconfig" | "KUBECONFIG") && !path.is_empty()
            }
            None => matches!(word, "--kubeconfig" | "-kubeconfig"),
        })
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
    let threshold = term.map_or(former.since, |term| {
        term.last_possible_start(term.process.is_some())
            .min(former.since)
    });
    PodView::from(pod.clone())
        .holders(containers)
        .all(|container| matches!(container.life, RunState::Since(started) if started > threshold))
}

/// Whether one of the named containers, or any if none is named, has recently replaced a process.
pub(super) fn has_just_restarted(pod: &Pod, containers: &[String], now: Timestamp) -> bool {
    let statuses = pod
        .status
        .iter()
        .flat_map(|status| &status.container_statuses)
        .flatten();
    let mut restarted = statuses
        .filter(|container| containers.is_empty() || containers.contains(&container.name))
        .filter(|container| container.restart_count > 0);

    restarted.any(|container| {
        let running = container
            .state
            .as_ref()
            .and_then(|state| state.running.as_ref());
        let started = running.and_then(|running| running.started_at.as_ref());
        started.is_none_or(|started| now.duration_since(started.0) < RECENT_RESTART)
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_kubeconfig_of_the_controllers_container_counts() {
        let variable = |name, value| json!({"env": [{"name": name, "value": value}]});
        let from_secret =
            json!({"name": "KUBECONFIG", "valueFrom": {"secretKeyRef": {"key": "path"}}});

        for (mut container, expected) in [
            (json!({"args": ["--kubeconfig=/etc/remote"]}), true),
            (json!({"args": ["-kubeconfig", "/etc/remote"]}), true),
            (
                json!({"command": ["sh", "-c", "KUBECONFIG=/etc/remote run"]}),
                true,
            ),
            (variable("KUBECONFIG", "/etc/remote"), true),
            (json!({"env": [from_secret]}), true),
            (json!({"args": ["--kubeconfig="]}), false),
            (
                json!({"args": ["--insecure-kubeconfig-exec", "--authentication-kubeconfig=/a"]}),
                false,
            ),
            (variable("KUBECONFIG", ""), false),
            (variable("OTHER", "/etc/remote"), false),
        ] {
            container["name"] = json!("manager");
            let pods =
                [serde_json::from_value(json!({"spec": {"containers": [container]}})).unwrap()];

            let found = |names: &[String]| container_with_kubeconfig(&pods, names).is_some();
            assert_eq!(found(&[]), expected, "{container}");
            assert_eq!(found(&["manager".to_owned()]), expected, "{container}");
            assert!(!found(&["other".to_owned()]), "{container}");
        }
    }

    #[test]
    fn only_a_recent_restart_of_the_controllers_container_counts() {
        let at = |second| Timestamp::from_second(second).unwrap();
        let running = |second| json!({"running": {"startedAt": at(second)}});

        for (case, name, restarts, state, expected) in [
            ("a new pod", "manager", 0, running(99), false),
            ("a restart", "manager", 1, running(61), true),
            ("an old restart", "manager", 1, running(60), false),
            (
                "a restart that is under way",
                "manager",
                1,
                json!({"waiting": {}}),
                true,
            ),
            ("a sidecar's restart", "proxy", 1, running(99), false),
        ] {
            let container = json!({"name": name, "restartCount": restarts, "state": state});
            let pod = serde_json::from_value(json!({"status": {"containerStatuses": [container]}}))
                .unwrap();

            assert_eq!(
                has_just_restarted(&pod, &["manager".to_owned()], at(100)),
                expected,
                "{case}"
            );
        }
    }
}
