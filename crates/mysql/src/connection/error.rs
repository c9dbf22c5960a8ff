//! The errors of this backend, and their effect on a proof.

use fencedlock_rules::SetupFault;
use fencedlock_store::{ExamineError, StoreError, error::tls_fault};

const LOGIN_REJECTED: u16 = 1045;
pub(crate) const UNKNOWN_SCHEMA: u16 = 1049;
pub(crate) const DUPLICATE_ENTRY: u16 = 1062;
pub(crate) const UNKNOWN_SESSION: u16 = 1094;
pub(crate) const KILL_DENIED: u16 = 1095;
pub(crate) const UNKNOWN_TABLE: u16 = 1146;
pub(crate) const LOCK_WAIT_TIMEOUT: u16 = 1205;
pub(crate) const DEADLOCK: u16 = 1213;
pub(crate) const UNKNOWN_ROUTINE: u16 = 1305;
pub(crate) const TRIGGER_EXISTS: u16 = 1359;
pub(crate) const BINARY_LOG_NEEDS_SUPER: u16 = 1419;
pub(crate) const DEFINER_MISSING: u16 = 1449;
pub(crate) const TABLE_SKIPPED: u16 = 1684;
/// The guard's errors, with the SQLSTATEs FL001 to FL004.
pub(crate) const NO_CLAIM: u16 = 30001;
pub(crate) const NOT_OWNER: u16 = 30002;
pub(crate) const INVALID_TAKE: u16 = 30003;
pub(crate) const STALE_TICKET: u16 = 30004;

/// Too many connections, or a shutdown.
const UNAVAILABLE: [u16; 4] = [1040, 1053, 1203, 1226];
/// A busy lock, or a statement or session that was ended. Other boundaries are not affected.
const INTERRUPTED: [u16; 5] = [LOCK_WAIT_TIMEOUT, DEADLOCK, 1317, 1927, 1969];
const PRIVILEGE_MISSING: [u16; 5] = [1044, 1142, 1143, 1227, 1370];

/// A failed operation.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("{message} (error {number})")]
    Server { number: u16, message: String },
    /// The guard cannot work on this server or table. Contains the cause and the remedy.
    #[error("{0}")]
    Unsupported(String),
    #[error(transparent)]
    Other(#[from] StoreError),
}

pub(crate) type Result<T, E = Error> = std::result::Result<T, E>;

impl Error {
    pub fn refused(text: impl Into<String>) -> Self {
        Self::Other(StoreError::refused(text.into()))
    }

    pub fn setup(fault: SetupFault, text: impl Into<String>) -> Self {
        Self::Other(StoreError::setup(fault, text))
    }

    /// The error of a decision that needs a table which the catalogue has skipped.
    pub(crate) fn catalogue_busy() -> Self {
        let cause = "DDL holds an exclusive lock on a table, so the catalogue omits it. The operator will retry";
        Self::Other(StoreError::busy(cause.to_owned()))
    }

    pub(crate) fn is_denied(&self) -> bool {
        self.number()
            .is_some_and(|number| PRIVILEGE_MISSING.contains(&number))
    }

    pub const fn number(&self) -> Option<u16> {
        match self {
            Self::Server { number, .. } => Some(*number),
            Self::Unsupported(_) | Self::Other(_) => None,
        }
    }

    /// Whether another transaction held a lock that the statement needed.
    pub(crate) const fn is_busy(&self) -> bool {
        matches!(self.number(), Some(LOCK_WAIT_TIMEOUT | DEADLOCK))
    }
}

impl From<sqlx::Error> for Error {
    fn from(error: sqlx::Error) -> Self {
        let server = error.as_database_error();
        if let Some(server) =
            server.and_then(|e| e.try_downcast_ref::<sqlx::mysql::MySqlDatabaseError>())
        {
            return Self::Server {
                number: server.number(),
                message: server.message().to_owned(),
            };
        }

        match error {
            sqlx::Error::Configuration(cause) if cause.to_string().contains("RSA") => Self::setup(
                SetupFault::TlsRejected,
                "the user's authentication plug-in needs TLS: enable it on the server and for the connection",
            ),
            sqlx::Error::Configuration(_) => Self::refused(error.to_string()),
            sqlx::Error::Tls(ref cause) => {
                // The driver has no type for this error.
                let is_not_offered = cause.to_string().contains("server does not support TLS");
                let fault = if is_not_offered {
                    SetupFault::TlsNotOffered
                } else {
                    SetupFault::TlsRejected
                };
                Self::setup(tls_fault(&error).unwrap_or(fault), error.to_string())
            }
            // rustls reports a rejected certificate as invalid data.
            sqlx::Error::Io(cause) if cause.kind() == std::io::ErrorKind::InvalidData => {
                Self::setup(
                    tls_fault(&cause).unwrap_or(SetupFault::TlsRejected),
                    format!("TLS failed: {cause}"),
                )
            }
            _ => Self::Other(StoreError::unreachable(error.to_string()).with_source(error)),
        }
    }
}

impl From<Error> for StoreError {
    fn from(error: Error) -> Self {
        match error {
            Error::Other(error) => error,
            Error::Unsupported(cause) => Self::refused(cause),
            Error::Server { number, .. } => {
                let converted = if UNAVAILABLE.contains(&number) {
                    Self::unreachable(error.to_string())
                } else if INTERRUPTED.contains(&number) {
                    Self::busy(error.to_string())
                } else if error.is_denied() {
                    Self::setup(
                        SetupFault::PrivilegeMissing,
                        format!("{error}: apply the output of `fencedlock guard print`"),
                    )
                } else {
                    Self::refused(error.to_string())
                        .with_fault((number == LOGIN_REJECTED).then_some(SetupFault::LoginFailed))
                };
                converted.with_code(number.to_string())
            }
        }
    }
}

impl From<Error> for ExamineError {
    fn from(error: Error) -> Self {
        Self::classify(error.into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wait_for_a_lock_is_no_outage() {
        for (number, is_outage) in [
            (LOCK_WAIT_TIMEOUT, false),
            (DEADLOCK, false),
            (1040, true),
            (LOGIN_REJECTED, true),
        ] {
            let error = StoreError::from(Error::Server {
                number,
                message: String::new(),
            });
            assert_eq!(error.is_outage(), is_outage, "{number}");
        }
    }
}
