//! Shared tables and fences per key, checked transactions, and opening and purging every kind of guard.

mod bystanders;
mod checked;
mod failures;
pub mod keys;
mod leaving;
mod library;
mod library_holds;
mod library_protocol;
mod lifecycle;
mod opening;
mod proof;
mod race;
mod reports;
mod tables;
pub mod world;

use fencedlock_test_servers::postgres::Server;
pub use proof::every_layout_is_proven_on;

/// Runs every scripted case and every kind of proof on one server.
pub async fn run_all(server: &Server) {
    tables::run_all(server).await;
    keys::run_all(server).await;
    checked::run_all(server).await;
    opening::run_all(server).await;
    leaving::run_all(server).await;
    bystanders::run_all(server).await;
    every_layout_is_proven_on(server).await;
}
