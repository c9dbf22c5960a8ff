//! Puts a TCP relay between a worker and its stores, so that the drill can hold a message back.
//!
//! A [`Route`] leads one variable's address through a `Relay`, which records `Traffic`. No protocol is parsed.

mod address;
mod forward;
mod kubeconfig;
mod landmark;
mod likeness;
mod route;
pub(crate) mod sockets;
mod tls;
mod traffic;
mod words;

pub(crate) use forward::{HeldMessage, Relay};
pub(crate) use landmark::{Aim, Landmarks};
pub(crate) use likeness::Patterns;
pub use route::{Route, RouteError};
#[cfg(test)]
pub(crate) use traffic::messages;
pub(crate) use traffic::{JoinedRecords, Message, Sent, Traffic, carriers, marks};
pub(crate) use words::Vocabulary;
