//! The errors of the Redis backend. Only this file inspects the driver's error codes and messages.

use std::time::Duration;

use fencedlock_rules::SetupFault;
use fencedlock_store::{ExamineError, StoreError};
use redis::RedisError;
use thiserror::Error;

/// The timeout for a server's reply.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(5);

/// The classification of a driver error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DriverFault {
    Timeout,
    /// The server closed the connection.
    Disconnected,
    /// Any other network or TLS error.
    Network,
    /// The server is running a long script.
    Busy,
    ClusterDown,
    /// Another cluster node serves the key.
    Moved,
    /// The key's slot is being migrated.
    Migrating,
    /// The server is a replica, or has just become one.
    NotPrimary,
    WrongPassword,
    LoginRequired,
    PermissionDenied,
    /// The server stores nothing: its memory or disk is full, or it has too few replicas.
    WritesRejected,
    TooManyClients,
    /// `ACL SAVE` ran on a server without an `aclfile`.
    NoAclFile,
    /// `ACL SETUSER` ran, and rejected a rule.
    InvalidAclRule,
    /// The command was removed, or the file that it writes is read-only. A retry cannot succeed.
    Unsupported,
    /// Any other reply with the generic code `ERR`.
    CommandFailed,
    /// A reply with any other error code.
    OtherReply,
    /// An error without a code, such as a reply of an unexpected type.
    Protocol,
}

impl DriverFault {
    fn classify(error: &RedisError) -> Self {
        let message = error.to_string();
        let mentions = |phrases: &[&str]| phrases.iter().any(|phrase| message.contains(phrase));
        match error.code() {
            _ if error.is_timeout() => Self::Timeout,
            _ if error.is_connection_dropped() => Self::Disconnected,
            _ if error.is_io_error() => Self::Network,
            Some("BUSY") => Self::Busy,
            Some("CLUSTERDOWN") => Self::ClusterDown,
            Some("MOVED") => Self::Moved,
            Some("ASK" | "TRYAGAIN") => Self::Migrating,
            Some("READONLY" | "UNBLOCKED") => Self::NotPrimary,
            Some("WRONGPASS") => Self::WrongPassword,
            Some("NOAUTH") => Self::LoginRequired,
            Some("NOPERM") => Self::PermissionDenied,
            // An aborted transaction has the causes only in its message.
            _ if mentions(&[
                "OOM",
                "used memory",
                "MISCONF",
                "NOREPLICAS",
                "Not enough good replicas",
            ]) =>
            {
                Self::WritesRejected
            }
            _ if mentions(&["max number of clients"]) => Self::TooManyClients,
            Some("ERR") if mentions(&["not configured to use an ACL file"]) => Self::NoAclFile,
            Some("ERR") if mentions(&["SETUSER modifier"]) => Self::InvalidAclRule,
            Some("ERR") if mentions(&["Permission denied", "Read-only", "unknown command"]) => {
                Self::Unsupported
            }
            Some("ERR") => Self::CommandFailed,
            Some(_) => Self::OtherReply,
            None => Self::Protocol,
        }
    }

    pub(crate) const fn is_access_denied(self) -> bool {
        matches!(
            self,
            Self::WrongPassword | Self::LoginRequired | Self::PermissionDenied
        )
    }

    /// Whether the command is removed or denied, as in managed services.
    pub(crate) const fn is_command_unavailable(self) -> bool {
        matches!(
            self,
            Self::PermissionDenied | Self::Unsupported | Self::CommandFailed
        )
    }

    /// Whether the request did not reach a server that could process it.
    pub const fn is_unreachable(self) -> bool {
        matches!(
            self,
            Self::Timeout
                | Self::Disconnected
                | Self::Network
                | Self::Busy
                | Self::ClusterDown
                | Self::Moved
                | Self::Migrating
        )
    }
}

/// A classified error of the driver.
#[derive(Debug, Error)]
#[error("{source}")]
pub struct DriverError {
    pub cause: DriverFault,
    source: RedisError,
}

impl From<RedisError> for DriverError {
    fn from(source: RedisError) -> Self {
        Self {
            cause: DriverFault::classify(&source),
            source,
        }
    }
}

impl DriverError {
    /// The error of a command, as the operator reports it.
    pub(crate) fn to_backend(&self) -> StoreError {
        let error = match self.cause {
            DriverFault::Timeout => StoreError::TimedOut(TIMEOUT),
            DriverFault::Moved | DriverFault::Migrating => StoreError::busy(format!(
                "the Redis Cluster is migrating the keys to another node: wait for it to finish, or repair \
                 it with redis-cli --cluster fix ({self})"
            )),
            DriverFault::PermissionDenied => StoreError::refused(format!(
                "{self}. Grant the operator's user the permissions that fencedlock guard print lists, on every node"
            )),
            cause if cause.is_unreachable() => StoreError::unreachable(self.to_string()),
            _ => StoreError::refused(self.to_string()),
        };

        let error = error
            .with_fault(self.fault())
            .with_source(self.source.clone());
        match self.source.code() {
            Some(code) => error.with_code(code),
            None => error,
        }
    }

    fn fault(&self) -> Option<SetupFault> {
        // The driver keeps only the text of some TLS errors.
        let mentions = |phrase| self.source.to_string().contains(phrase);
        match self.cause {
            DriverFault::WrongPassword | DriverFault::LoginRequired => {
                Some(SetupFault::LoginFailed)
            }
            DriverFault::PermissionDenied => Some(SetupFault::PrivilegeMissing),
            _ if mentions("UnknownIssuer") => Some(SetupFault::TlsUnknownIssuer),
            _ if mentions("peer certificate") || mentions("CertificateRequired") => {
                Some(SetupFault::TlsRejected)
            }
            _ => None,
        }
    }

    fn connection_hint(&self) -> &'static str {
        if self.cause == DriverFault::WrongPassword {
            " Check the password. If a restart removed the operator's user, declare the users in the \
             server's files"
        } else if self.source.to_string().contains("CertificateRequired") {
            ". Add a client certificate to the Secret, as tls.crt and tls.key"
        } else {
            ""
        }
    }
}

/// Any failure inside the backend. It becomes a [`StoreError`] at the trait.
#[derive(Debug, Error)]
#[error("{}", self.to_backend())]
pub enum RedisFailure {
    Command(#[from] DriverError),
    /// Connecting to `address` failed. `field` is the spec field that references the URL.
    Connect {
        field: &'static str,
        address: String,
        source: DriverError,
    },
    /// A failure that the driver did not report, such as an invalid spec or a missing Secret.
    Other(#[from] StoreError),
}

impl RedisFailure {
    pub fn refused(message: String) -> Self {
        Self::Other(StoreError::refused(message))
    }

    pub fn setup(fault: SetupFault, message: String) -> Self {
        Self::Other(StoreError::setup(fault, message))
    }

    pub(crate) fn unreachable(message: String) -> Self {
        Self::Other(StoreError::unreachable(message))
    }

    pub(crate) fn busy(message: String) -> Self {
        Self::Other(StoreError::busy(message))
    }

    pub(crate) const fn driver_cause(&self) -> Option<DriverFault> {
        match self {
            Self::Command(source) | Self::Connect { source, .. } => Some(source.cause),
            Self::Other(_) => None,
        }
    }

    pub(crate) fn is_refusal(&self) -> bool {
        matches!(self.to_backend(), StoreError::Refused(_))
    }

    /// Whether this is evidence against the last proof. The proven server accepted the operator's login and
    /// every step, so a refusal is such evidence, unless it only shows a lack of capacity.
    pub fn voids_proof(&self) -> bool {
        self.is_refusal()
            && !matches!(
                self.driver_cause(),
                Some(DriverFault::WritesRejected | DriverFault::TooManyClients)
            )
    }

    pub(crate) fn to_backend(&self) -> StoreError {
        match self {
            Self::Command(source) => source.to_backend(),
            Self::Connect {
                field,
                address,
                source,
            } => {
                let hint = source.connection_hint();
                match source.to_backend() {
                    StoreError::Refused(reason) => reason.refusal(format!(
                        "{field}: the server at {address} refuses the connection: {reason}{hint}"
                    )),
                    _ => StoreError::unreachable(format!("{field}: {address}: {source}{hint}"))
                        .with_fault(source.fault()),
                }
            }
            Self::Other(error) => error.clone(),
        }
    }

    pub(crate) fn into_examine_error(self) -> ExamineError {
        if self.voids_proof() {
            ExamineError::VoidsProof(self.to_backend())
        } else {
            ExamineError::Inconclusive(self.to_backend())
        }
    }
}

impl From<RedisFailure> for StoreError {
    fn from(failure: RedisFailure) -> Self {
        failure.to_backend()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_refusal_that_is_unrelated_to_capacity_voids_the_proof() {
        for (reply, cause, voids_proof) in [
            (
                "OOM command not allowed",
                DriverFault::WritesRejected,
                false,
            ),
            (
                "ERR max number of clients reached",
                DriverFault::TooManyClients,
                false,
            ),
            ("MOVED 7 node:6379", DriverFault::Moved, false),
            ("ERR unknown command 'ACL'", DriverFault::Unsupported, true),
            // The user's name must not be mistaken for an error code.
            (
                "NOPERM User BLOOM has no permissions",
                DriverFault::PermissionDenied,
                true,
            ),
        ] {
            let value = redis::parse_redis_value(format!("-{reply}\r\n").as_bytes()).unwrap();
            let failure = RedisFailure::Command(value.extract_error().unwrap_err().into());
            assert_eq!(
                (failure.driver_cause(), failure.voids_proof()),
                (Some(cause), voids_proof),
                "{reply}"
            );
        }
    }
}
