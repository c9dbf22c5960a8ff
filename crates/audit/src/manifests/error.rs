//! Errors that prevent manifests from being read.

use std::io;

/// A failure to read the input. [`parse`](super::parse()) reports an invalid document as a value instead.
#[derive(Debug, thiserror::Error)]
pub enum ManifestError {
    #[error("{}: {source}", fencedlock_core::util::text::printable(path))]
    Io { path: String, source: io::Error },
    #[error("exclude: {0}")]
    ExcludePattern(#[from] globset::Error),
    #[error(
        "-: standard input contains no document: check whether the command before the pipe failed"
    )]
    EmptyStdin,
    #[error(
        "{0}: the file contains no document: check whether the command that generated it failed"
    )]
    EmptyFile(String),
    #[error("{0}: the directory contains no .yaml, .yml or .json file, and nothing else to read")]
    EmptyDirectory(String),
    /// An invalid document, for callers that cannot skip it.
    #[error("{file}:{line}: {message}")]
    InvalidDocument {
        file: String,
        line: u32,
        message: String,
    },
    #[error("a thread panicked while reading the manifests, which is a bug in fencedlock")]
    Panicked,
}
