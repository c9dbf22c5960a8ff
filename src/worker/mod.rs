//! Runs a worker's command under a grant, for `fencedlock run` and `drill --real`. `environment` adds the claim
//! and the credentials, and `child_process` starts and stops the process.

pub(crate) mod child_process;
pub(crate) mod environment;
