//! Tests against real Redis servers; each test starts its own. `REDIS_SERVER` selects another binary, such as
//! valkey-server.

#![allow(
    missing_docs,
    unreachable_pub,
    clippy::pedantic,
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "test code"
)]

mod bypass;
mod clients;
mod cluster;
mod defects;
mod failover;
mod guard;
mod persistence;
mod polling;
mod race;
