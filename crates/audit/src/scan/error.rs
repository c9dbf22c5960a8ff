//! Errors that prevent an audit from running.

use std::{io, path::PathBuf};

use crate::baseline::VERSION;

/// A failure to access the audit's configuration, baseline, files or cluster.
#[derive(Debug, thiserror::Error)]
pub enum ScanError {
    #[error("{path}: {cause}")]
    Config { path: PathBuf, cause: ConfigError },
    #[error("the baseline {path}: {cause}")]
    Baseline { path: PathBuf, cause: BaselineError },
    #[error(transparent)]
    Manifests(#[from] crate::manifests::ManifestError),
    #[error(
        "--values {0}: there is no such chart among the audited paths: pass the chart's directory as a path too"
    )]
    UnusedValues(PathBuf),
    #[error("{0:?} is not a file: pass FILE, or CHART=FILE with the chart's directory")]
    ValuesNotAFile(String),
    #[error("namespace {0:?} does not exist in this cluster")]
    NamespaceNotFound(String),
    #[error(
        "the server does not serve Leases, so it is not a Kubernetes API server: check its address in the \
         kubeconfig"
    )]
    NotKubernetes,
    #[cfg(feature = "cluster")]
    #[error(transparent)]
    List(#[from] ListError),
}

/// The reason why the audit's settings cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    #[error(transparent)]
    Unreadable(io::Error),
    /// The file has a name that is similar to the default one.
    #[error("is not loaded: rename it to {expected}, or pass it with --config")]
    Misnamed { expected: &'static str },
    #[error("{}", .0.without_snippet())]
    Malformed(Box<serde_saphyr::Error>),
    /// The path of the first invalid field, with its problem.
    #[error("{0}")]
    InvalidField(String),
}

/// The reason why a baseline cannot be read or written.
#[derive(Debug, thiserror::Error)]
pub enum BaselineError {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error(transparent)]
    Malformed(#[from] serde_json::Error),
    #[error(
        "has version {0}, but this binary supports version {VERSION}: regenerate it with --write-baseline"
    )]
    UnsupportedVersion(u32),
}

/// A failed request for the objects of the kind `plural`. `scope` is "in all namespaces", or names one.
#[cfg(feature = "cluster")]
#[derive(Debug, thiserror::Error)]
pub enum ListError {
    #[error(
        "this cluster has no {plural}. Install the CRDs with the chart, or with fencedlock crds | kubectl apply -f -"
    )]
    NotServed { plural: String },
    /// `message` is that of the API server.
    #[error(
        "{plural} cannot be listed {scope}: {message}. The \"list\" permission on {plural} is required"
    )]
    Forbidden {
        plural: String,
        scope: String,
        message: String,
    },
    #[error(
        "{plural} cannot be listed {scope}: {}",
        fencedlock_client::apiserver::error_message(cause)
    )]
    Request {
        plural: String,
        scope: String,
        cause: Box<kube::Error>,
    },
}
