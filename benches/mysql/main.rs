//! Benchmarks the MySQL guard on MariaDB, or on the server that `MYSQL_SERVER` selects. Run by `make bench`; arguments
//! select some of the parts.

#![allow(
    missing_docs,
    unreachable_pub,
    clippy::pedantic,
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "benchmark code"
)]

mod memory;
mod takes;
mod writes;

use std::fs;

use fencedlock_lab::bench::{
    holds,
    results::{Goal, Results},
    size::selected_parts,
};
use fencedlock_test_servers::mysql::{Server, is_mariadb};

// One thread leaves the other core to the server.
#[tokio::main(flavor = "current_thread")]
async fn main() {
    let mut results = Results::default();
    for part in selected_parts(&["writes", "takes", "holds", "counts", "memory"]) {
        match part {
            "writes" => writes::measure(&mut results).await,
            "takes" => takes::measure(&mut results).await,
            "holds" => holds::short_hold("mysql", flavor(), Goal::None, &mut results),
            "counts" => holds::counts(&mut results),
            _ => memory::measure(&mut results).await,
        }
    }
    results.write();
}

/// The start of the results' names.
fn flavor() -> &'static str {
    if is_mariadb() { "mariadb" } else { "mysql" }
}

fn pid(server: &Server) -> u32 {
    fs::read_to_string(server.dir.path().join("pid"))
        .unwrap()
        .trim()
        .parse()
        .unwrap()
}
