//! Boundaries of `type: ServiceAccount`, which fence all API writes of a controller.

mod api_servers;
mod availability;
mod bypass;
mod commands;
mod drain;
mod handover;
mod in_flight;
mod lock_out;
mod operator;
mod policy;
mod proof;
mod race;
mod restarts;
mod trial;
mod webhook;
mod workloads;
