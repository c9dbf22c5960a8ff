//! The answer to whether mode Enforce is safe.

/// The effect that a switch to mode Enforce would have.
#[derive(Debug, PartialEq, Eq)]
pub enum Readiness {
    /// No known writer would be refused. Holds the evidence.
    Safe(String),
    /// Holds the writers that would be refused, and the remedy.
    WouldRefuse(String),
    /// The evidence is missing. Holds the cause and the next step.
    Unknown(String),
}
