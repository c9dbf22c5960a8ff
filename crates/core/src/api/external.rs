//! The part of a WriteBoundary that describes an external receiver, at which the operator has no guard.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{duration::ShortDuration, postgres::Connection};

/// A receiver that the operator can neither guard nor test. It is never enforced, and remains a finding unless
/// the risk is accepted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ExternalBoundary {
    /// A free-text description of the receiving service.
    #[schemars(length(min = 1, max = 256))]
    pub receiver: String,
    /// The key by which the receiver deduplicates requests. By default, the receiver is taken to have none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub idempotency_key: Option<IdempotencyKey>,
    /// The PostgreSQL table in which workers record each operation, so that unknown outcomes are reported. None
    /// by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ledger: Option<Ledger>,
    /// States that the receiver refuses former owners itself, and what it compares: the `Epoch`, which needs an
    /// ordered token, the `OwnerId`, or the `Version` of the data. The operator does not test that, so it needs
    /// a `riskAcceptance`. By default, the receiver is taken to refuse nothing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<String>", extend("enum" = ["Epoch", "OwnerId", "Version"]))]
    pub refuses_by: Option<ReceiverCheck>,
}

/// What an external receiver compares in order to refuse a former owner.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReceiverCheck {
    /// It refuses an epoch below the highest that it has seen.
    Epoch,
    /// It accepts only the owner whose ID it has recorded.
    OwnerId,
    /// It accepts a write only if the data still has the version that the writer read.
    Version,
}

/// A key by which a receiver deduplicates requests.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct IdempotencyKey {
    /// The key template, with the placeholders `{workItem}`, `{lock}` and `{namespace}`. There is none for
    /// the epoch, because a new owner that repeats the work would get a new key.
    #[schemars(length(min = 1, max = 256))]
    pub template: String,
    /// How long the receiver retains a key, such as `24h`. Required with a ledger, by `fencedlock ledger print`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ttl: Option<ShortDuration>,
}

/// A durable ledger of operations.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Ledger {
    /// The URL of the operator's connection to the ledger's database. Set either this or `spec.connection`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub connection: Option<Connection>,
    /// The table's schema.
    #[schemars(length(min = 1, max = 63))]
    pub schema: String,
    /// The table name.
    #[schemars(length(min = 1, max = 63))]
    pub table: String,
    /// The age at which an operation of unknown outcome is reported. Defaults to `15m`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unknown_after: Option<ShortDuration>,
}
