//! Tests on a real control plane: etcd and kube-apiserver, started once for this binary (`fencedlock_lab::plane`).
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
mod browser;
mod chart;
mod checked_transactions;
mod clients;
mod cluster_components;
mod compat;
mod conformance;
mod coverage;
mod crash;
mod crd;
mod crd_versions;
mod database_tools;
mod declarations;
mod discovery;
mod drill;
mod election;
mod epochs;
mod external_locks;
mod failover;
mod faults;
mod guard;
mod init;
mod init_extend;
mod installation;
mod job_guide;
mod keys;
mod leaving;
mod ledger;
mod lock_services;
mod mysql;
mod object_bypasses;
mod objects;
mod permissions;
mod pinned_statuses;
mod postgres;
mod present;
mod printed_commands;
mod problems;
mod rbac_changes;
mod recover;
mod redis;
mod refusals;
mod renewals;
mod restore;
mod revoke;
mod rounds;
mod secrets;
mod service_account;
mod serving;
mod status;
mod teams;
mod tenants;
mod ui;
mod verdicts;
mod worker;
