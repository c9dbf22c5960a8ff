//! The error type of the administrative procedures.

/// A procedure that could not finish. The message names the object and the next step.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct AdminError(pub String);

pub(crate) type Result<T> = std::result::Result<T, AdminError>;
