//! The entries of a WriteBoundary's `status.refusals`.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{epoch::Epoch, util::schemas::TimeSchema};

/// Writes that a guard refused for one cause, with no pause of ten minutes between them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RefusalGroup {
    /// Why the writes were refused: `FormerOwner`, `NoClaim`, or `Unknown` if the guard does not record it.
    #[schemars(with = "String", extend("enum" = ["FormerOwner", "NoClaim", "Unknown"]))]
    pub cause: RefusalCause,
    /// The number of writes. PostgreSQL records only the cause of the last one, which the operator assumes for
    /// all since its previous reading.
    #[schemars(range(min = 1, max = 9_007_199_254_740_991_u64))]
    pub count: u64,
    /// When the operator learned of the last one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<TimeSchema>")]
    pub last_at: Option<Time>,
    /// For a former owner, the epoch that the fence was at. Absent if the lock has a fence per key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub epoch: Option<Epoch>,
    /// The first logins that were seen. MySQL does not record them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 4), inner(length(max = 128)))]
    pub logins: Vec<String>,
}

/// Why a guard refused a write.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum RefusalCause {
    /// The write had a claim that is not current. The guard has done its job.
    FormerOwner,
    /// The write had no claim, so an application is locked out.
    NoClaim,
    /// The guard is from an earlier release, which only counts, or a crash of the server may have raised the count.
    #[default]
    Unknown,
}
