//! Tests of the PostgreSQL boundary on a real server: the guard, its proof, bypasses, activation and
//! recovery.

#![allow(
    missing_docs,
    unreachable_pub,
    clippy::pedantic,
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "test code"
)]

mod activation;
mod bypass;
mod changes;
mod clients;
mod compat;
mod conditional;
mod defects;
mod documented;
mod errors;
mod fleet;
mod guard;
mod incarnations;
mod init;
mod installation;
mod ledger;
mod loads;
mod locks;
mod logins;
mod managed_services;
mod manual;
mod polls;
mod privileges;
mod race;
mod recovery;
mod replication;
mod server_log;
mod servers;
mod shared;
mod takes;
mod tools;
mod writers;
