//! Detects changes between proofs. Start with `poll`.

mod member;
pub(crate) mod poll;
mod round;
mod takes;
mod vigil;
