//! Detects changes between examinations.

pub(crate) mod poll;
