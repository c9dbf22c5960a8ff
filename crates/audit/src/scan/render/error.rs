//! The reasons why a chart or kustomization is not rendered. Each becomes part of a finding.

use std::{io, process::ExitStatus, time::Duration};

use fencedlock_core::util::text::and_more;

use crate::manifests::{ParseProblem, limits};

/// The maximum number of obstacles in a message.
const MAX_LISTED: usize = 3;

/// A file that cannot be used. The message completes a sentence that starts with the file's name.
#[derive(Debug, thiserror::Error)]
pub(crate) enum FileError {
    #[error("cannot be read: {0}")]
    Unreadable(#[from] io::Error),
    #[error("is outside the repository")]
    OutsideRepository,
    #[error("is remote")]
    Remote,
    #[error("is not a regular file")]
    NotRegular,
    #[error("is too large: {}", limits::too_large("file", limits::DOCUMENT_BYTES as u64))]
    TooLarge,
    #[error("exceeds the limit of {0} references")]
    TooManyReferences(usize),
    #[error("is invalid at line {line}: {}", problem.message())]
    Invalid { line: u32, problem: ParseProblem },
    #[error("is not a YAML mapping")]
    NotAMapping,
}

/// The reason why a tool is not run at all.
#[derive(Clone, Copy, Debug, thiserror::Error)]
pub(crate) enum NoTool {
    #[error("--no-render is set")]
    Disabled,
    #[error("helm is not on the PATH: install it")]
    HelmMissing,
    #[error("neither kustomize nor kubectl is on the PATH: install one")]
    KustomizeMissing,
}

/// A failed run of the tool `name`.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ToolError {
    #[error("{name} cannot be started: {source}")]
    NotStarted {
        name: &'static str,
        source: io::Error,
    },
    #[error("{name}: {source}")]
    NoExitStatus {
        name: &'static str,
        source: io::Error,
    },
    #[error("{name} did not finish within {} s: raise the limit with --render-timeout", limit.as_secs())]
    TimedOut { name: &'static str, limit: Duration },
    #[error("the output of {name} exceeds the limit of {} MiB", limit >> 20)]
    TooMuchOutput { name: &'static str, limit: usize },
    /// `message` is what the tool printed.
    #[error("{name} failed ({status}): {message}")]
    Failed {
        name: &'static str,
        status: ExitStatus,
        message: String,
    },
}

/// A chart or kustomization that is not rendered.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RenderError {
    #[error("{name} {source}")]
    File { name: String, source: FileError },
    /// The kustomization's own directory cannot be used.
    #[error(transparent)]
    Directory(FileError),
    /// The references of a kustomization that must not be followed.
    #[error("{}", summary(.0))]
    Obstacles(Vec<String>),
    #[error("it cannot be copied to a temporary directory: {0}")]
    Copy(io::Error),
    #[error(
        "it exceeds the limit of {files} files, {} MiB or {depth} levels of directories: list unrelated files in \
         .helmignore",
        bytes >> 20
    )]
    ChartTooLarge {
        files: usize,
        bytes: u64,
        depth: usize,
    },
    #[error(transparent)]
    NoTool(#[from] NoTool),
    #[error(transparent)]
    Tool(#[from] ToolError),
}

impl FileError {
    /// Attributes the error to the file `name`.
    pub(super) fn in_file(self, name: impl std::fmt::Display) -> RenderError {
        RenderError::File {
            name: name.to_string(),
            source: self,
        }
    }
}

/// Lists the first obstacles, and counts the others.
fn summary(obstacles: &[String]) -> String {
    let listed = &obstacles[..obstacles.len().min(MAX_LISTED)];
    listed.join("; ") + &and_more(obstacles.len() - listed.len())
}
