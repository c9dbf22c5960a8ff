//! Tests against real servers; each test starts its own. The default is MariaDB, and `MYSQL_SERVER` selects
//! the `mysqld` of MySQL.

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
mod catalogue;
mod checked_edits;
mod checked_proof;
mod checked_transactions;
mod definer;
mod dumps;
mod events;
mod filtered_replicas;
mod fleet;
mod holds;
mod incarnations;
mod init;
mod installation;
mod keys;
mod leaving;
mod limits;
mod polls;
mod privileges;
mod proof;
mod restores;
mod revocation;
mod routines;
mod schema_change;
mod servers;
mod shared;
mod snapshot;
mod spare_epochs;
mod upgrade;
