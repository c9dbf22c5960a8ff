//! The interface shared by all types of write boundary, and its backends.
//!
//! Start with [`Backend`]; [`step`] defines how every fence moves. Each backend has one module, and
//! backend-specific names belong only there and in the API's union type. The in-memory backend serves tests
//! and the model, and has no type in the CRD.

mod access;
mod backend;
mod blocked;
mod built_in;
pub(crate) mod catalogue;
mod error;
pub(crate) mod fence;
pub mod kubernetes;
pub(crate) mod manual_guard;
pub(crate) mod manual_guards;
pub mod memory;
pub mod mysql;
mod permissions;
pub mod postgres;
pub mod proof;
mod public_roots;
mod recent;
pub mod redis;
mod report;
mod resolve;
mod service_account;
mod weak_map;
pub(crate) mod worker;
pub(crate) mod worker_command;
mod write_access;

pub use crate::api::kinds::is_built_in;
pub(crate) use access::Connector;
pub use backend::{
    Backend, Backends, Change, ChangeCallback, ExamineRequest, Handover, MovedBy, Observation, PollCallback,
    QueuedReport, Urgency,
};
pub use built_in::BuiltInBackends;
pub use error::BackendError;
pub use fence::{Activation, Fence, Owner, admits, step};
pub use permissions::PermissionReader;
pub use report::{ExamineError, Report};

// Names from earlier releases.
#[doc(hidden)]
pub use self::{BuiltInBackends as BuiltIn, ChangeCallback as Tell, ExamineRequest as Ask};
