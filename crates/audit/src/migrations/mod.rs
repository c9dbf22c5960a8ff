//! Brings the entries of a stored baseline to the form of the present findings, so that a baseline of any release
//! keeps excusing what it excused. Only the copy in memory changes.
//!
//! The stored names of calls in source code are in the `migrations` of [`fencedlock_source`].

pub(crate) mod severities;
pub(crate) mod source_entries;
