//! Reads the state that polls compare between proofs. Start with `shared_poll`.

pub(crate) mod basis;
pub(crate) mod shared_poll;
pub(crate) mod snapshot;
pub(crate) mod users;
