//! Kubernetes objects. The fence is on the guarded object itself, in labels and annotations; two policies of
//! the chart compare the requester with it. The guard is implemented in this folder and in
//! `charts/fencedlock/files`.
//!
//! Start with [`Kubernetes`]. `examine` runs a proof, `stamp` defines the labels and annotations,
//! `targets` finds the objects, and `activate` stamps them. `policies` checks the installed policies,
//! `canary` is the target of a proof's writes, and `bypass` audits RBAC for bypasses. `watch`,
//! `rbac_watch` and `poll` detect changes between proofs. `migrations` handles what earlier versions stored.

mod activate;
pub(super) mod api_servers;
pub mod backend;
pub(crate) mod bypass;
mod canary;
pub(super) mod cluster_exemptions;
mod coverage;
mod default_exemptions;
mod examine;
mod factory;
mod migrations;
mod named_targets;
pub(super) mod policies;
mod poll;
pub(super) mod rbac_watch;
mod stamp;
mod targets;
mod watch;

pub use api_servers::ApiServers;
pub use backend::{Kubernetes, KubernetesState};
pub use factory::ObjectStore;
