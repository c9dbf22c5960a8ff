//! `deletionPolicy`, which a boundary declares and its lock's status repeats.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// What happens to a guard when its boundary or its lock is deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub enum DeletionPolicy {
    /// The guard admits writes without a claim. A guard in a database still refuses a former owner's claim.
    Open,
}
