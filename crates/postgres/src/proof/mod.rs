//! Probes a managed guard. Start with `canary`.

pub(crate) mod canary;
pub(crate) mod key_probes;
pub(crate) mod probes;
pub(crate) mod takes;
pub(crate) mod transaction_probes;
