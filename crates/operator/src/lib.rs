//! The operator: watches and reconciles locks and boundaries, activates grants and reports status.
//!
//! Start with [`run()`]. Each `shard` serves one scope (the cluster, or one of several namespaces), which
//! isolates failures between namespaces. In a shard, `watch` queues changed objects, and `reconcile` takes
//! each through `facts` → [`decide`] → `write`. The rules for epochs and verdicts are in [`fencedlock_core::epoch`] and
//! [`fencedlock_rules`].
//!
//! No store's crate may come in: the operator knows stores only as [`fencedlock_store::Backends`].

mod collector;
pub mod crd_drift;
pub mod decide;
mod discovery;
mod endpoints;
mod error;
mod facts;
mod heartbeat;
mod leadership;
mod lock_series;
pub mod metrics;
#[cfg(test)]
mod metrics_page;
mod objects;
pub mod preflight;
mod queue;
mod reconcile;
mod record_storage;
mod recorder;
pub mod run;
mod served_crds;
mod settings;
mod shard;
mod shards;
mod state;
mod turns;
pub mod uninstall;
mod watch;
pub mod write;

pub use error::Error;
pub use metrics::Metrics;
pub use objects::parsed::{Malformed, ParsedObject};
pub use preflight::check;
pub use run::{Stopped, run};
pub use settings::{Discovery, Election, Scope, Settings, replica_name};
