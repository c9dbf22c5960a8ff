//! All writes that record a decision: status, reservations and Events.

pub mod events;
pub mod reservation;
pub(crate) mod status;
