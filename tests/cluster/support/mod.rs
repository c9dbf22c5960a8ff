//! Shared fixtures: the control plane, a namespace with an operator, Lease clients and wait helpers.

pub mod browser;
pub mod lab;
pub mod lease;
pub mod plane;
pub mod requests;

pub use crate::common::proxy;
pub use lab::Lab;
