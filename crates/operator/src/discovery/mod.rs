//! Lists each undeclared lock as a FencedLock without a class, which this module calls a row (docs/development/design.md, Discovery).
//!
//! Start with [`rounds`]. Each round takes the Leases from their watch and the workloads from the last [`scan`]. [`plan`] decides
//! which rows should exist, [`row_status`] what they say, and [`writes`] applies both.

mod config_maps;
mod plan;
mod quotas;
pub(crate) mod rounds;
mod row_status;
mod scan;
mod source;
#[cfg(test)]
mod tests;
mod usage;
mod writes;
