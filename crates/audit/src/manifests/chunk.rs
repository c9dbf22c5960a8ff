//! The unit of parsing: a part of a file with one document, or several that are parsed together.

use std::{path::PathBuf, sync::Arc};

/// The text of one document, and its source location.
#[derive(Clone, Debug)]
pub struct Chunk {
    /// The file, `-` for standard input.
    pub file: Arc<str>,
    /// The line in the file at which the text starts, counted from 1.
    pub line: u32,
    /// The contents of the chunk.
    pub content: ChunkContent,
    /// The origin of the chunk's file.
    pub origin: FileOrigin,
}

/// The origin of a file, which affects how its problems are reported.
#[derive(Clone, Copy, Debug, Default)]
pub struct FileOrigin {
    /// The user passed the file explicitly, rather than a directory that contains it.
    pub is_explicit: bool,
    /// A kustomization uses the file as a patch, so it contains partial objects.
    pub is_patch: bool,
    /// The file is in a hidden directory, such as `.k8s`.
    pub(crate) is_hidden: bool,
}

/// The contents of a chunk.
#[derive(Clone, Debug)]
pub enum ChunkContent {
    /// A document, or a part of a List that is too large to hold in memory at once.
    Document(Vec<u8>),
    /// The directory of a Helm chart. Its templates are not parsed as manifests.
    Chart(PathBuf),
    /// The path of a kustomization file, which is also sent as a document.
    Kustomization(PathBuf),
    /// The path of a file that is not named like a manifest, and that the caller selected.
    OtherFile(PathBuf),
    /// A file that the caller would select, but not in its directory. The path is below the given directory.
    SkippedFile(PathBuf),
    /// A file that would be selected if Git did not ignore it.
    IgnoredFile,
    /// A file or document beyond a size limit: its first bytes, and a message that names the limit.
    TooLarge(Vec<u8>, String),
    /// The reason why a directory was not read.
    SkippedDirectory(String),
    /// The error message for a hidden directory that cannot be opened.
    UnreadableDirectory(String),
    /// The error message for a file that cannot be opened.
    Unreadable(String),
}

/// The number of bytes that are kept of an oversized input, to tell whether it is a manifest.
pub(super) const HEAD_BYTES: usize = 64 << 10;
