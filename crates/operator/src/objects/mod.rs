//! Types for watched objects: Leases, and FencedLocks and WriteBoundaries that may be malformed.

pub(crate) mod fingerprint;
pub(crate) mod key;
pub(crate) mod lease;
pub(crate) mod parsed;
pub(super) mod protection;
pub(crate) mod summary;
pub(crate) mod trim;
