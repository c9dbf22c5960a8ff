//! A worker's command line and environment, to which each store adds its claim or credentials.

use std::ffi::OsString;

use fencedlock_client::lease::{hold::Lock, redis::Password};
use fencedlock_core::epoch::Epoch;
use tempfile::TempDir;

/// The places through which PostgreSQL drivers get the claim.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClaimDelivery {
    /// PGOPTIONS, and URLs that already have `options`.
    Standard,
    /// Also other URLs. This is not the default, because poolers reject `options`, and some applications append
    /// to a URL or reject `%` in it.
    AllUrls,
    /// None: the application sets the claim in each transaction.
    Omitted,
}

/// A worker's grant, as one store sees it.
pub struct WorkerGrant<'a> {
    pub lock: &'a Lock,
    pub epoch: Epoch,
    pub claim: &'a str,
    pub delivery: ClaimDelivery,
    /// The password whose hash is part of the owner's identity.
    pub password: &'a Password,
    /// Whether the lock has a boundary in this store.
    pub has_boundary: bool,
    /// Whether one of those boundaries is in mode Enforce.
    pub is_enforced: bool,
}

/// The command that runs under one grant. It can contain a password, so it has no `Debug`.
#[derive(Default)]
pub struct WorkerCommand {
    /// The executable and its arguments.
    pub arguments: Vec<OsString>,
    /// Variables that are added to the inherited environment. A later entry overrides an earlier one.
    pub variables: Vec<(OsString, OsString)>,
    /// Messages about connections that will not be fenced.
    pub warnings: Vec<String>,
    /// The temporary folders that the variables name. The worker's environment takes them, to keep them until it ends.
    pub folders: Vec<TempDir>,
}

impl WorkerCommand {
    pub fn set(&mut self, name: impl Into<OsString>, value: impl Into<OsString>) {
        self.variables.push((name.into(), value.into()));
    }
}
