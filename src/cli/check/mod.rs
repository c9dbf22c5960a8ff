//! `fencedlock check`: tests an installation. `gather` reads the cluster, and `findings` decides.
//!
//! With `--filename` it tries manifests instead: `manifests` reads them, `trial` finds their problems with what `store`
//! and `secrets` read, and `report` prints those.

mod command;
mod findings;
pub(super) mod gather;
mod manifests;
pub(super) mod read_only;
mod report;
mod secrets;
mod store;
mod trial;

pub(super) use command::{Args, run};
