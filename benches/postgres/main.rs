//! Benchmarks the guard on a real PostgreSQL server. Run by `make bench`; arguments select some of the parts.

#![allow(
    missing_docs,
    unreachable_pub,
    clippy::pedantic,
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "benchmark code"
)]

mod latency;
mod writes;

use fencedlock_lab::bench::{
    holds,
    results::{Goal, Results},
    size::selected_parts,
};
use fencedlock_test_servers::postgres::{Db, Server};

// One thread leaves the other core to the server.
#[tokio::main(flavor = "current_thread")]
async fn main() {
    let _ = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let mut results = Results::default();
    for part in selected_parts(&["writes", "holds", "latency"]) {
        match part {
            "writes" => writes::measure(&mut results).await,
            "holds" => holds::short_hold("postgres", "pg", Goal::AtMost(1.4), &mut results),
            _ => {
                let server = Server::start("bench", &[]);
                latency::measure(&Db::on(&server).await, &mut results).await;
            }
        }
    }
    results.write();
}
