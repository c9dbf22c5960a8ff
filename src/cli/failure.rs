//! The exit codes and error type shared by the subcommands.

use std::io::{self};

/// The exit code of a command that ran and found a problem.
pub(super) const EXIT_PROBLEM_FOUND: u8 = 1;
/// The exit code of a usage or tool error.
pub(super) const EXIT_ERROR: u8 = 2;

/// An error that ends a subcommand.
#[derive(Debug, thiserror::Error)]
pub(super) enum Failure {
    /// An I/O error.
    #[error("{0}")]
    Io(#[from] io::Error),
    /// Manifests cannot be read.
    #[error(transparent)]
    Manifests(#[from] fencedlock_audit::manifests::ManifestError),
    /// The input of an audit cannot be gathered.
    #[error(transparent)]
    Scan(#[from] fencedlock_audit::scan::ScanError),
    /// A failed administrative procedure.
    #[cfg(feature = "operator")]
    #[error(transparent)]
    Admin(#[from] fencedlock_admin::AdminError),
    /// A drill of a lock that cannot be carried out.
    #[cfg(feature = "operator")]
    #[error(transparent)]
    Drill(#[from] fencedlock_drill::lock::DrillError),
    /// A part of the installation cannot be read.
    #[cfg(feature = "operator")]
    #[error(transparent)]
    Read(#[from] super::read_error::ReadError),
    /// No identity or password can be generated.
    #[cfg(feature = "operator")]
    #[error(transparent)]
    Random(#[from] fencedlock_client::random::RandomError),
    /// `fencedlock init` cannot write its files.
    #[cfg(feature = "operator")]
    #[error("{}", fencedlock_core::util::text::printable(&.0.to_string()))]
    Init(#[from] fencedlock_init::InitError),
    /// A failed operation of `fencedlock guard`.
    #[cfg(feature = "operator")]
    #[error(transparent)]
    Guard(#[from] fencedlock_store::manual_guard::ManualGuardError),
    /// Any other error, as a message with a suggested next step.
    #[error("{0}")]
    Other(String),
}

/// Builds the runtime for commands that connect to a cluster. It is single-threaded because they are
/// I/O-bound: waking another thread for each response costs more than handling it.
#[cfg(feature = "operator")]
pub(super) fn runtime() -> Result<tokio::runtime::Runtime, Failure> {
    // Install the process-wide TLS provider.
    drop(rustls::crypto::aws_lc_rs::default_provider().install_default());
    Ok(tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?)
}

/// An invalid `--reason` value.
#[cfg(feature = "operator")]
#[derive(Debug, thiserror::Error)]
pub(super) enum ReasonError {
    #[error("must not be blank")]
    Blank,
    #[error("has {0} characters, at most 1024 are accepted")]
    TooLong(usize),
}

/// Parses a `--reason` value: 1 to 1024 characters after trimming.
#[cfg(feature = "operator")]
pub(super) fn parse_reason(text: &str) -> Result<String, ReasonError> {
    let text = text.trim();
    match text.chars().count() {
        0 => Err(ReasonError::Blank),
        1..=1024 => Ok(text.to_owned()),
        count => Err(ReasonError::TooLong(count)),
    }
}
