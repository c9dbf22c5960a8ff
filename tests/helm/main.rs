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
mod chart;
#[path = "../support/mod.rs"]
mod common;
#[allow(dead_code, reason = "shared with tests/cli.rs, which uses the rest")]
#[path = "../support/project.rs"]
mod project;
