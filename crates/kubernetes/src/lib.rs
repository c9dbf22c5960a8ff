//! The API server as a store. [`objects`] fences single objects, and [`service_account`] all writes of one
//! ServiceAccount. The guards are the admission policies of the chart, whose files [`definitions`] expands.
//!
//! Start with [`objects::Kubernetes`]. No other store and nothing of the operator may come in.

pub mod definitions;
pub mod objects;
pub mod service_account;
