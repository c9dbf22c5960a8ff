//! The mistakes in a store's set-up that have a remedy of their own.

use fencedlock_core::api::Reason;

/// What a user has to correct before the operator can use a store. An outage is none of these.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SetupFault {
    SecretForbidden,
    SecretMissing,
    SecretKeyMissing,
    /// The address cannot be parsed, or leads to the wrong kind of server.
    ConnectionInvalid,
    /// The connection requires TLS, and the server has none.
    TlsNotOffered,
    /// No trusted CA has signed the server's certificate.
    TlsUnknownIssuer,
    /// Any other certificate or TLS setting is unusable or was rejected.
    TlsRejected,
    LoginFailed,
    PrivilegeMissing,
    RoleMissing,
    TableMissing,
    /// A dump may be loading, so the guard must not be installed.
    AwaitingRestore,
}

impl SetupFault {
    /// The reason in `status.problems`.
    pub const fn reason(self) -> Reason {
        match self {
            Self::SecretForbidden => Reason::SecretForbidden,
            Self::SecretMissing => Reason::SecretMissing,
            Self::SecretKeyMissing => Reason::SecretKeyMissing,
            Self::ConnectionInvalid => Reason::ConnectionInvalid,
            Self::TlsNotOffered | Self::TlsUnknownIssuer | Self::TlsRejected => Reason::TlsFailed,
            Self::LoginFailed => Reason::LoginFailed,
            Self::PrivilegeMissing => Reason::PrivilegeMissing,
            Self::RoleMissing => Reason::RoleMissing,
            Self::TableMissing => Reason::TableMissing,
            Self::AwaitingRestore => Reason::AwaitingRestore,
        }
    }

    /// Whether the operator could log in despite this fault, so that the store can show further problems.
    pub const fn follows_login(self) -> bool {
        matches!(
            self,
            Self::PrivilegeMissing | Self::RoleMissing | Self::TableMissing | Self::AwaitingRestore
        )
    }
}
