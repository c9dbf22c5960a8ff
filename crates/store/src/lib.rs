//! The interface that every store implements, and the machinery that the stores share.
//!
//! Start with [`Store`], which gives each boundary its [`Backend`]. [`step`] defines how every fence moves, and
//! [`StoreError`] how a call fails. No store's driver may come in.

pub mod access;
pub mod backend;
pub mod blocked;
pub mod catalogue;
pub mod change_detector;
mod cluster_diagnosis;
pub mod error;

pub mod fence;

mod identity;
pub mod logins;
pub mod manual_guard;
pub mod operator_login;
pub(crate) mod permissions;
pub mod poller;
pub mod preview;
pub mod proof;
mod public_roots;
pub mod recent;
pub mod replication;
pub mod resolve;
pub mod restore;
pub mod scheduler;
pub mod side_effect;
pub mod sql_rules;
mod store;
pub mod terminations;
mod timers;
pub mod weak_map;
pub mod worker_command;
pub mod write_access;

pub use access::{ConnectionSource, Connector};
pub use backend::{
    Backend, Backends, Change, ChangeCallback, ExamineRequest, Handover, MovedBy, Observation,
    PollCallback, PolledFence, QueuedExamination, QueuedFenceRead, Recovery, Urgency, unqueued,
};
pub use cluster_diagnosis::{ClusterDiagnosis, DiagnosisRequest};
pub use error::StoreError;
pub use fence::{Activation, Fence, Owner, admits, step};
pub use identity::OperatorIdentity;
pub use logins::RefusedLogins;
pub use permissions::PermissionReader;
pub use proof::examination::{Examination, ExamineError};
pub use replication::Replication;
pub use store::{Store, StoreContext};
pub use timers::{POLL_PERIOD, Timers};
