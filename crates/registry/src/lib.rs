//! The list of stores: the only crate that depends on all of them.
//!
//! Start with `stores`, where each store is registered. [`BuiltInBackends`] asks them for the operator, [`manual_guards`]
//! for `fencedlock guard`, and [`environment`] for a worker's command. No rule of a single store may come in.

mod built_in;
pub mod environment;
pub mod manual_guards;
mod stores;

pub use built_in::{BuiltInBackends, ledger_trigger};
