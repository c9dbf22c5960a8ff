//! The Kubernetes components that may write guarded objects regardless of the lock's owner. No I/O.
//!
//! An exemption is a bypass, so each covers one kind, and only its status if that is all the component
//! writes. `tests/cluster/cluster_components.rs` checks the table against their default RBAC permissions.

use super::{stamp::ExemptUsers, targets::ResolvedTarget};

/// The kubelets' group, which is the only group among the exemptions (charts/fencedlock/files/guard.yaml,
/// `writesStatus`).
pub(super) const NODES: &str = "system:nodes";

/// The components that write one kind. Names without a colon are controllers, which act as the controller
/// manager unless they have their own credentials.
struct ComponentWriters {
    group: &'static str,
    plural: &'static str,
    object_writers: &'static [&'static str],
    status: &'static [&'static str],
}

const fn writers(
    group: &'static str,
    plural: &'static str,
    object_writers: &'static [&'static str],
    status: &'static [&'static str],
) -> ComponentWriters {
    ComponentWriters {
        group,
        plural,
        object_writers,
        status,
    }
}

const WRITERS: [ComponentWriters; 13] = [
    // Both kinds share one list: a Deployment's annotations, including this list, are copied to its
    // ReplicaSets, and before Kubernetes 1.36 nothing restores the overwritten values.
    writers(
        "apps",
        "deployments",
        &["deployment-controller", "replicaset-controller"],
        &[],
    ),
    writers(
        "apps",
        "replicasets",
        &["deployment-controller", "replicaset-controller"],
        &[],
    ),
    writers("apps", "statefulsets", &["statefulset-controller"], &[]),
    writers("apps", "daemonsets", &["daemon-set-controller"], &[]),
    writers(
        "apps",
        "controllerrevisions",
        &["statefulset-controller", "daemon-set-controller"],
        &[],
    ),
    writers(
        "batch",
        "jobs",
        &[
            "job-controller",
            "cronjob-controller",
            "ttl-after-finished-controller",
        ],
        &[],
    ),
    writers("batch", "cronjobs", &["cronjob-controller"], &[]),
    writers(
        "autoscaling",
        "horizontalpodautoscalers",
        &["horizontal-pod-autoscaler"],
        &[],
    ),
    // The API server updates the budget on each eviction.
    writers(
        "policy",
        "poddisruptionbudgets",
        &["disruption-controller"],
        &["system:apiserver"],
    ),
    // The scheduler records a volume's selected node, and kubelets record file system resizes.
    writers(
        "",
        "persistentvolumeclaims",
        &[
            "persistent-volume-binder",
            "pvc-protection-controller",
            "expand-controller",
            "statefulset-controller",
            "ephemeral-volume-controller",
            "system:kube-scheduler",
        ],
        &[NODES],
    ),
    // The API server updates quota usage before each creation, so refusing that update would fail the
    // creation.
    writers(
        "",
        "resourcequotas",
        &["resourcequota-controller"],
        &["system:apiserver"],
    ),
    writers(
        "",
        "replicationcontrollers",
        &["replication-controller"],
        &[],
    ),
    writers(
        "resource.k8s.io",
        "resourceclaims",
        &["resource-claim-controller", "system:kube-scheduler"],
        &[],
    ),
];

/// The users that are exempt on a kind by default.
pub(super) fn default_exemptions(resolved: &ResolvedTarget) -> ExemptUsers {
    let Some(writers) = WRITERS
        .iter()
        .find(|entry| entry.group == resolved.kind.group && entry.plural == resolved.kind.plural)
    else {
        return ExemptUsers::default();
    };

    ExemptUsers {
        object_writers: writers
            .object_writers
            .iter()
            .copied()
            .map(user_name)
            .chain(["system:kube-controller-manager".to_owned()])
            .collect(),
        status: writers.status.iter().copied().map(user_name).collect(),
    }
}

/// The user name of an entry in [`WRITERS`].
fn user_name(name: &str) -> String {
    if name.contains(':') {
        name.to_owned()
    } else {
        format!("system:serviceaccount:kube-system:{name}")
    }
}

/// The combined default exemptions of all targets.
pub(super) fn all_default_exemptions(resolved: &[ResolvedTarget]) -> ExemptUsers {
    let mut all = ExemptUsers::default();
    for ExemptUsers {
        object_writers,
        status,
    } in resolved.iter().map(default_exemptions)
    {
        all.object_writers.extend(object_writers);
        all.status.extend(status);
    }

    for users in [&mut all.object_writers, &mut all.status] {
        users.sort_unstable();
        users.dedup();
    }
    all
}
