//! The directories that a chart or kustomization may read from.

use std::{
    env,
    fs::File,
    io::Read,
    path::{Component, Path, PathBuf},
};

use fencedlock_core::util::yaml;
use serde_json::Value;

use super::{documents::parse_strictly, error::FileError};
use crate::{encoding, manifests, manifests::limits};

/// The canonical roots of the audited directories: each one's Git work tree or, without one, the current
/// directory if it contains it, or else the directory itself.
pub(crate) struct Repository(Vec<PathBuf>);

impl Repository {
    pub(super) fn around(directories: &[&Path]) -> Self {
        let current = env::current_dir()
            .and_then(|path| path.canonicalize())
            .ok()
            .filter(|path| path.parent().is_some());

        let root = |directory: PathBuf| {
            let current = current
                .as_deref()
                .filter(|current| directory.starts_with(current));
            manifests::repository_root(&directory)
                .or(current)
                .unwrap_or(&directory)
                .to_owned()
        };

        Self(
            directories
                .iter()
                .filter_map(|directory| directory.canonicalize().ok())
                .map(root)
                .collect(),
        )
    }

    /// Resolves a path with its symbolic links.
    pub(crate) fn resolve(&self, path: &Path) -> Result<PathBuf, FileError> {
        let canonical = path.canonicalize()?;
        if !self.0.iter().any(|root| canonical.starts_with(root)) {
            Err(FileError::OutsideRepository)
        } else if canonical.is_file() || canonical.is_dir() {
            Ok(canonical)
        } else {
            Err(FileError::NotRegular)
        }
    }

    /// Whether a path relative to a root, as in a Flux or Argo CD object, is this canonical directory.
    pub(crate) fn is_at(&self, relative: &str, directory: &Path) -> bool {
        self.candidates(relative).any(|path| path == directory)
    }

    /// The path below each root that a Flux or Argo CD object may mean.
    pub(crate) fn candidates(&self, relative: &str) -> impl Iterator<Item = PathBuf> {
        self.0
            .iter()
            .map(|root| root.join(relative.trim_start_matches('/')))
    }

    /// Reads a file of the repository.
    pub(crate) fn read(&self, path: &Path) -> Result<String, FileError> {
        read_text(&self.resolve(path)?)
    }

    /// Reads a file of the repository that holds one YAML mapping.
    pub(super) fn read_mapping(&self, path: &Path) -> Result<Value, FileError> {
        parse_mapping(&self.read(path)?)
    }
}

fn parse_mapping(text: &str) -> Result<Value, FileError> {
    match yaml::parse_value(text) {
        Some(value) if value.is_object() => Ok(value),
        // Only the strict parser says what is wrong.
        _ => Err(parse_strictly(text).err().unwrap_or(FileError::NotAMapping)),
    }
}

/// Reads a file within the limit for a document.
pub(super) fn read_text(path: &Path) -> Result<String, FileError> {
    let limit = limits::DOCUMENT_BYTES as u64;
    let mut bytes = Vec::new();
    File::open(path)?.take(limit + 1).read_to_end(&mut bytes)?;
    decode(&bytes)
}

/// Decodes a file within the limit for a document.
pub(super) fn decode(bytes: &[u8]) -> Result<String, FileError> {
    if bytes.len() > limits::DOCUMENT_BYTES {
        return Err(FileError::TooLarge);
    }
    Ok(encoding::decode_string(bytes)?)
}

/// Joins a reference to a directory, and resolves `..` where that does not change the meaning.
pub(super) fn join(directory: &Path, reference: &str) -> PathBuf {
    let joined = directory.join(reference);
    let mut short = PathBuf::new();
    for component in joined.components() {
        match component {
            Component::CurDir => {}
            Component::ParentDir if short.file_name().is_some() => drop(short.pop()),
            other => short.push(other),
        }
    }

    if short.as_os_str().is_empty() {
        short.push(".");
    }

    if short.canonicalize().ok() == joined.canonicalize().ok() {
        short
    } else {
        joined
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_invalid_file_is_reported_with_its_line_and_cause() {
        let duplicate = parse_strictly("name: a\nname: b\n")
            .unwrap_err()
            .to_string();
        assert!(
            duplicate.starts_with("is invalid at line 2: ") && duplicate.contains("name"),
            "{duplicate}"
        );
        let unclosed = parse_mapping("name: a\nversion: [1\n")
            .unwrap_err()
            .to_string();
        assert!(unclosed.starts_with("is invalid at line "), "{unclosed}");
        assert_eq!(
            parse_mapping("text").unwrap_err().to_string(),
            "is not a YAML mapping"
        );
    }
}
