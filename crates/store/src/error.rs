//! Errors from reading or changing a boundary. Callers branch on their kind and their [`Cause`], never on the
//! message.

use std::{error::Error, fmt, io, sync::Arc, time::Duration};

use fencedlock_core::api::{Fix, Problem};
use fencedlock_rules::SetupFault;
use rustls::CertificateError;

/// The failure of an operation on a store. Its message never contains secrets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StoreError {
    /// The request did not reach a server that could process it.
    Unreachable(Cause),
    /// The server, or a check before the request, refused it.
    Refused(Cause),
    /// An operation did not end within its timeout. The server may still answer others.
    TimedOut(Duration),
}

/// What is known about a failure.
#[derive(Clone, Debug)]
pub struct Cause {
    message: String,
    fault: Option<SetupFault>,
    is_busy: bool,
    code: Option<Box<str>>,
    fix: Option<Box<Fix>>,
    source: Option<Arc<dyn Error + Send + Sync>>,
}

impl StoreError {
    pub fn unreachable(message: impl Into<String>) -> Self {
        Self::Unreachable(message.into().into())
    }

    /// The server answers, but other work keeps it from processing this boundary's request for now.
    pub fn busy(message: impl Into<String>) -> Self {
        Self::unreachable(message).map_cause(|cause| Cause {
            is_busy: true,
            ..cause
        })
    }

    /// The server has not completed a login within `timeout`. Unlike [`Self::TimedOut`], that is an outage.
    pub fn no_login(timeout: Duration) -> Self {
        Self::unreachable(format!("no response to a login within {timeout:?}"))
    }

    /// Whether the store cannot be reached or logged in to, so that the operations of its other boundaries fail too.
    pub fn is_outage(&self) -> bool {
        match self.fault() {
            Some(fault) => !fault.follows_login(),
            None => matches!(self, Self::Unreachable(cause) if !cause.is_busy),
        }
    }

    pub fn refused(message: impl Into<String>) -> Self {
        Self::Refused(message.into().into())
    }

    /// A refusal because of a mistake in the set-up.
    pub fn setup(fault: SetupFault, message: impl Into<String>) -> Self {
        Self::refused(message).with_fault(Some(fault))
    }

    #[must_use]
    pub fn with_fault(self, fault: Option<SetupFault>) -> Self {
        self.map_cause(|cause| Cause { fault, ..cause })
    }

    #[must_use]
    pub fn with_code(self, code: impl Into<Box<str>>) -> Self {
        self.map_cause(|cause| Cause {
            code: Some(code.into()),
            ..cause
        })
    }

    #[must_use]
    pub fn with_fix(self, fix: Option<Fix>) -> Self {
        self.map_cause(|cause| Cause {
            fix: fix.map(Box::new),
            ..cause
        })
    }

    /// The entry of `status.problems`, if the error has a fault and a fix of its own.
    pub fn problem(&self) -> Option<Problem> {
        let fix = self.cause()?.fix.as_deref()?;
        Some(Problem::new(self.fault()?.reason(), self.to_string()).with_fix(Some(fix.clone())))
    }

    /// Takes the fault and the code of the error that this one quotes.
    #[must_use]
    pub fn caused_by(self, error: &Self) -> Self {
        self.map_cause(|cause| Cause {
            fault: error.fault(),
            code: error.code().map(Box::from),
            ..cause
        })
    }

    /// Keeps the driver's error. Unlike the message, it may quote a statement, so it must not reach a status.
    #[must_use]
    pub fn with_source(self, source: impl Error + Send + Sync + 'static) -> Self {
        self.map_cause(|cause| Cause {
            source: Some(Arc::new(source)),
            ..cause
        })
    }

    /// The mistake in the set-up that explains the failure, if there is one.
    pub fn fault(&self) -> Option<SetupFault> {
        self.cause()?.fault
    }

    /// The server's own code for the error, such as an SQLSTATE.
    pub fn code(&self) -> Option<&str> {
        self.cause()?.code.as_deref()
    }

    const fn cause(&self) -> Option<&Cause> {
        match self {
            Self::Unreachable(cause) | Self::Refused(cause) => Some(cause),
            Self::TimedOut(_) => None,
        }
    }

    fn map_cause(self, change: impl FnOnce(Cause) -> Cause) -> Self {
        match self {
            Self::Unreachable(cause) => Self::Unreachable(change(cause)),
            Self::Refused(cause) => Self::Refused(change(cause)),
            Self::TimedOut(_) => self,
        }
    }
}

impl fmt::Display for StoreError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unreachable(cause) => write!(f, "not reachable: {cause}"),
            Self::Refused(cause) => cause.fmt(f),
            Self::TimedOut(timeout) => write!(f, "no response within {timeout:?}"),
        }
    }
}

impl Error for StoreError {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        Some(self.cause()?.source.as_deref()?)
    }
}

impl Cause {
    /// A refusal with this cause and another message, usually one that quotes it.
    pub fn refusal(&self, message: String) -> StoreError {
        StoreError::Refused(Self {
            message,
            ..self.clone()
        })
    }
}

impl From<String> for Cause {
    fn from(message: String) -> Self {
        Self {
            message,
            fault: None,
            is_busy: false,
            code: None,
            fix: None,
            source: None,
        }
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

/// Sources cannot be compared.
impl PartialEq for Cause {
    fn eq(&self, other: &Self) -> bool {
        (&self.message, self.fault, &self.code) == (&other.message, other.fault, &other.code)
    }
}

impl Eq for Cause {}

/// The fault, if a driver's error shows that one side has rejected the other's TLS settings. A connection that merely
/// ends during the handshake is an outage.
pub fn tls_fault(error: &(dyn Error + 'static)) -> Option<SetupFault> {
    if let Some(rejection) = error.downcast_ref::<rustls::Error>() {
        return Some(match rejection {
            rustls::Error::InvalidCertificate(CertificateError::UnknownIssuer) => {
                SetupFault::TlsUnknownIssuer
            }
            _ => SetupFault::TlsRejected,
        });
    }

    // The `source` of an I/O error skips the error that it wraps.
    match error.downcast_ref::<io::Error>() {
        Some(io) => tls_fault(io.get_ref()?),
        None => tls_fault(error.source()?),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_rejection_is_a_tls_fault() {
        let rejected = |error| {
            io::Error::new(
                io::ErrorKind::InvalidData,
                rustls::Error::InvalidCertificate(error),
            )
        };
        for (source, expected) in [
            (
                rejected(CertificateError::UnknownIssuer),
                Some(SetupFault::TlsUnknownIssuer),
            ),
            (
                rejected(CertificateError::Expired),
                Some(SetupFault::TlsRejected),
            ),
            (
                io::Error::new(io::ErrorKind::UnexpectedEof, "TLS handshake eof"),
                None,
            ),
            (io::ErrorKind::ConnectionReset.into(), None),
        ] {
            assert_eq!(
                tls_fault(&StoreError::unreachable("TLS").with_source(source)),
                expected
            );
        }
    }

    #[test]
    fn another_message_keeps_the_fault_and_the_code() {
        let StoreError::Refused(cause) =
            StoreError::setup(SetupFault::RoleMissing, "a").with_code("42704")
        else {
            panic!("not a refusal");
        };
        let error = cause.refusal(format!("b: {cause}"));
        assert_eq!(error.to_string(), "b: a");
        assert_eq!(
            (error.fault(), error.code()),
            (Some(SetupFault::RoleMissing), Some("42704"))
        );
    }
}
