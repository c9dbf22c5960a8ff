//! Tests that run Helm or kubectl, but start no control plane. Requires the binaries from `make tools`.

#![allow(
    missing_docs,
    unreachable_pub,
    clippy::pedantic,
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "test code"
)]

mod admission_fields;
mod audit;
mod baseline;
mod chart;
mod policies;
mod suggested_init;
mod unread;
