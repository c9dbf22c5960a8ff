//! Tests on a real control plane: etcd and kube-apiserver, started once for this binary (`support::plane`).
//! Each test has its own namespace, and runs the operator there with the chart's ServiceAccount and Role.
//!
//! Requires the binaries from `make tools`.

#![allow(
    missing_docs,
    unreachable_pub,
    clippy::pedantic,
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "test code"
)]

mod adoption;
mod audit;
mod bad_input;
mod boundaries;
mod chart;
mod clients;
mod cluster_components;
#[path = "../support/mod.rs"]
mod common;
mod compat;
mod conformance;
mod coverage;
mod crash;
mod crd;
mod database_tools;
mod drill;
mod election;
mod epochs;
mod external_locks;
mod failover;
mod faults;
mod guard;
mod init;
mod installation;
mod keys;
mod leaving;
mod ledger;
mod lock_services;
mod mysql;
#[allow(dead_code, reason = "shared with tests/mysql, which uses the rest")]
#[path = "../mysql/support.rs"]
mod mysql_server;
mod object_bypasses;
mod objects;
mod permissions;
#[allow(dead_code, reason = "shared with tests/postgres, which uses the rest")]
#[path = "../postgres/support/mod.rs"]
mod pg;
mod pinned_statuses;
mod postgres;
mod present;
mod problems;
mod rbac_changes;
mod recover;
mod redis;
#[allow(dead_code, reason = "shared with tests/redis, which uses the rest")]
#[path = "../redis/support.rs"]
mod redis_server;
mod renewals;
mod restore;
mod revoke;
mod secrets;
mod service_account;
mod serving;
mod status;
mod support;
mod ui;
mod verdicts;
mod worker;
