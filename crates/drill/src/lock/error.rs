//! The reasons why a lock's drill produces no report.

use std::io;

use fencedlock_admin::{AdminError, LockName};
use fencedlock_core::{
    epoch::{Epoch, Holder},
    util::text::quote_holder,
};

/// A drill that could not be carried out. One that fails or is inconclusive has a report instead.
#[derive(Debug, thiserror::Error)]
pub enum DrillError {
    #[error(
        "{lock} is owned by {} with epoch {epoch}, but --real needs a lock without an owner: stop the workers first, \
         or omit --real",
        quote_holder(.holder.as_str())
    )]
    Owned {
        lock: LockName,
        holder: Holder,
        epoch: Epoch,
    },
    #[error(transparent)]
    Admin(#[from] AdminError),
    #[error(transparent)]
    Io(#[from] io::Error),
}
