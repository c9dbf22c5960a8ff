//! All API writes of one ServiceAccount. The fence is a Role in the operator's namespace, which the chart's
//! admission policies read through the authorizer (`charts/fencedlock/files/writers.yaml`).
//!
//! Start with `state`, the pure rules of the fence, and `handover`, which closes, confirms, drains and opens
//! it. `drain` decides when no earlier write can be stored any more. `examine` and `prove` test the guard, and `release` opens it once its WriteBoundary is deleted.

pub mod backend;
mod bypass;
mod context;
mod diagnosis;
mod drain;
mod eligibility;
mod enrolment;
mod examine;
mod factory;
mod handover;
mod lock_out;
mod lock_out_monitor;
mod monitor;
mod pods;
mod policy;
mod probe;
mod prove;
mod release;
mod request_list;
mod role;
mod state;
mod workloads;

pub use context::{AccountGuard, SharedAccountState};
pub use factory::AccountStore;
pub use release::release_orphans;
