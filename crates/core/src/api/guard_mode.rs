//! `mode`, which a boundary declares and the statuses repeat.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Whether an installed guard refuses, or only counts what it would refuse.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
pub enum GuardMode {
    /// Accept all writes, and count those that `Enforce` would refuse. The boundary is never proven in this
    /// mode.
    Observe,
    /// Refuse writes that do not come from the current owner.
    Enforce,
}
