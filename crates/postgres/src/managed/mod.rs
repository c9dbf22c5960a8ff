//! The backend for a guard that the operator installs.

mod activation;
pub(crate) mod audit;
pub(crate) mod backend;
mod diagnosis;
mod examination;
mod examiner;
mod opening;
mod recovery;
