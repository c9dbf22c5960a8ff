//! The part of a WriteBoundary that describes objects in Kubernetes.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// How an owner of Kubernetes objects is recognised.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
pub enum ClaimKind {
    /// By the pod that its token is bound to: unmodified controllers are fenced.
    PodIdentity,
    /// By the annotation `fencedlock.dev/claim`, which the worker writes.
    Annotation,
}

/// The policy for a process that may be reacquiring the lock after another owner held it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
pub enum Reacquire {
    /// The grant stays pending until the process has restarted.
    #[default]
    NewProcess,
    /// The grant proceeds, and the contract is at most `AfterAcceptance`.
    Allow,
}

/// Kubernetes objects in the boundary's namespace.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct KubernetesBoundary {
    /// How the owner is recognised: `PodIdentity` (by its pod, so the controller needs no change) or
    /// `Annotation` (by the annotation `fencedlock.dev/claim`, which the worker writes).
    pub claim: ClaimKind,
    /// The objects to guard. Each entry has a resource, and `names` or a `selector`.
    #[schemars(length(min = 1, max = 32))]
    pub targets: Vec<KubernetesTarget>,
    /// What happens if a process may be acquiring the lock again after another owner held it. With
    /// `NewProcess`, the default, its grant waits until it has restarted. `Allow` grants at once, and lowers
    /// the contract to `AfterAcceptance`.
    #[serde(default)]
    pub reacquire: Reacquire,
    /// The names of the containers that can hold the lock. Defaults to all containers of the pod.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32), inner(length(min = 1, max = 63)))]
    pub containers: Vec<String>,
    /// Users other than the owner that may write `/status`. None by default.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32))]
    pub status_writers: Vec<RequestExemption>,
    /// Subjects that could bypass the guard, each accepted with a reason. This grants them no write permission.
    /// None by default.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32))]
    pub exempt_subjects: Vec<SubjectExemption>,
    /// Users other than the owner that may write the objects. None by default.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32))]
    pub exemptions: Vec<RequestExemption>,
}

/// Objects of one kind, by name or by label.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct KubernetesTarget {
    /// The API group, such as `apps`. Defaults to the core group.
    #[serde(default)]
    #[schemars(length(max = 253))]
    pub group: String,
    /// The resource in the plural, as in `kubectl api-resources`. Leases are refused.
    #[schemars(length(min = 1, max = 63))]
    pub resource: String,
    /// The objects' names; exactly one of `names` and `selector`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(min = 1, max = 64), inner(length(min = 1, max = 253)))]
    pub names: Vec<String>,
    /// A label selector in kubectl's notation, `app=web,tier!=test`; exactly one of `names` and `selector`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 1024))]
    pub selector: Option<String>,
}

/// A user who may write although it does not own the lock.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RequestExemption {
    /// The user name that the API server authenticates.
    #[schemars(length(min = 1, max = 512))]
    pub user: String,
    /// Why the exemption is safe, as free text for reviewers.
    #[schemars(length(min = 1, max = 1024))]
    pub reason: String,
}

/// A subject that could bypass the guard, accepted with a reason.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SubjectExemption {
    /// A user name; exactly one of `user` and `group`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 512))]
    pub user: Option<String>,
    /// A group name; exactly one of `user` and `group`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 512))]
    pub group: Option<String>,
    /// Why the exemption is safe, as free text for reviewers.
    #[schemars(length(min = 1, max = 1024))]
    pub reason: String,
}
