//! Decides the verdicts. Start with [`boundary::evaluate`] and [`lock::evaluate`].

pub mod boundary;
pub mod fenced;
pub mod lock;
pub mod owner;
pub mod recorded;
pub mod transactions;
