//! The forms of `--expire` and `--reset` that need no shell command. They reach only the stores of `--via`.

mod etcd;
mod expiries;
mod forms;
mod lease;
mod postgres;
mod redis;
mod snapshots;

pub(crate) use expiries::Expiries;
pub use forms::{Expiry, FormError, Reset};
pub(crate) use snapshots::Snapshots;
