//! A model of the handover at a ServiceAccount boundary: close, confirm, drain and open (crates/kubernetes/README.md).
//!
//! `cluster` has the API servers and the requests in flight, `protocol` the operators' steps, and `checks` the
//! properties. Minting is modelled in `main.rs`. This model restates the protocol and calls no production code.

mod checks;
mod cluster;
mod protocol;
