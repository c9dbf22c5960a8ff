//! Detects undeclared locks in existing objects: workloads that elect a leader or rely on running as a single
//! instance. Performs no I/O.
//!
//! Start with `Inventory::detect`. Declared locks are evaluated in [`super::assess`].
//!
//! - `settings` recognises the names of flags and variables.
//! - `workload`, `container`, `database`, `config` and `permissions` parse objects.
//! - `elections` combines those objects with the definitions in `systems`.
//! - `singleton` detects singleton patterns, and `concurrency` and `volumes` detect concurrent pods.
//! - `entrypoint` decides whether a container runs the application of its image.
//! - `relation` parses the objects that refer to a workload, and `related` evaluates workloads together.
//! - `release` infers workloads from a Helm release.
//! - `fencing_off` recognises the setting that makes a worker library skip its fence.
//! - `lease_labels` gives a Lease the labels of its workload.
//! - `timing` checks election durations.
//! - `sharing` finds workloads that exclude each other, and `disjoint_locks` those that should but do not.
//! - `undeclared` groups workloads and the sites in source code into locks, which `traits` helps to describe.
//! - `scaffold` generates a FencedLock for each undeclared lock.
//! - `run_command` recognises `fencedlock run`, and `summary` describes a workload to `fencedlock init`.
//! - `cluster_workload` applies the same rules to one workload at a time, for the operator.
//! - `workers` relates locks to ServiceAccounts.

mod cluster_workload;
mod collect;
mod concurrency;
pub mod config;
mod container;
mod database;
mod declarations;
mod detected_lock;
mod disjoint_locks;
mod elections;
mod entrypoint;
mod fencing_off;
mod lease_labels;
pub mod leases;
mod permissions;
mod related;
mod relation;
mod release;
mod run_command;
pub mod scaffold;
pub mod settings;
mod sharing;
mod singleton;
mod summary;
mod timing;
mod traits;
mod undeclared;
mod volumes;
mod workers;
mod workload;

pub use cluster_workload::ClusterWorkload;
pub use collect::{Inventory, InventoryFact, InventoryResult};
pub(super) use collect::{WorkloadCommand, extract_fact};
pub use declarations::{Declarations, WorkloadKey};
pub use detected_lock::{DetectedLock, LockMechanism, is_undeclared};
pub(super) use permissions::AccountKey;
pub(crate) use release::{Release, is_release};
pub use summary::WorkloadSummary;
pub(crate) use traits::WorkloadTraits;
pub(crate) use undeclared::UndeclaredLock;
pub(super) use workers::WorkerAccounts;
pub use workload::pod_spec_pointer;
pub(crate) use workload::suppressions_of;
