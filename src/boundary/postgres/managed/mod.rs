//! The backend for a guard that the operator installs.

mod activation;
pub(super) mod backend;
mod examination;
