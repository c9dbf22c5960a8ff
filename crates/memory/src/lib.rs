//! A store in memory, with injected faults, for tests and models. It has no type in the CRD: a test gives
//! [`MemoryBackends`] to the operator instead of the built-in list, or registers it as the store of one type.
//!
//! Start with [`Memory`], the smallest complete backend. No I/O may come in.

mod backend;
pub mod canary;
mod factory;
#[cfg(test)]
mod tests;

pub use backend::{Behaviour, Bypass, Memory, MemoryBackends};
