//! The directories that a chart or kustomization may read from.

use std::{
    env,
    fs::File,
    io::Read,
    path::{Component, Path, PathBuf},
};

use fencedlock_core::util::yaml;
use serde_json::Value;

use super::documents::parse_strictly;
use crate::{manifests, manifests::limits};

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

    /// Resolves a path with its symbolic links. The error completes a sentence about the path.
    pub(crate) fn resolve(&self, path: &Path) -> Result<PathBuf, String> {
        let canonical = path
            .canonicalize()
            .map_err(|error| format!("cannot be read: {error}"))?;
        if !self.0.iter().any(|root| canonical.starts_with(root)) {
            Err("is outside the repository".to_owned())
        } else if canonical.is_file() || canonical.is_dir() {
            Ok(canonical)
        } else {
            Err("is not a regular file".to_owned())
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

    /// Reads a file of the repository. The error completes a sentence about the path.
    pub(crate) fn read(&self, path: &Path) -> Result<String, String> {
        read_text(&self.resolve(path)?)
    }

    /// Reads a file of the repository that holds one YAML mapping.
    pub(super) fn read_mapping(&self, path: &Path) -> Result<Value, String> {
        parse_mapping(&self.read(path)?)
    }
}

fn parse_mapping(text: &str) -> Result<Value, String> {
    match yaml::parse_value(text) {
        Some(value) if value.is_object() => Ok(value),
        // Only the strict parser says what is wrong.
        _ => Err(parse_strictly(text)
            .err()
            .unwrap_or_else(|| "is not a YAML mapping".to_owned())),
    }
}

/// Reads a file within the limit for a document.
pub(super) fn read_text(path: &Path) -> Result<String, String> {
    let limit = limits::DOCUMENT_BYTES as u64;
    let mut text = String::new();
    match File::open(path).and_then(|file| file.take(limit + 1).read_to_string(&mut text)) {
        Ok(size) if size <= limits::DOCUMENT_BYTES => Ok(text),
        Ok(_) => Err(format!(
            "is too large: {}",
            limits::too_large("file", limit)
        )),
        Err(error) => Err(format!("cannot be read: {error}")),
    }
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
        let duplicate = parse_strictly("name: a\nname: b\n").unwrap_err();
        assert!(
            duplicate.starts_with("is invalid at line 2: ") && duplicate.contains("name"),
            "{duplicate}"
        );
        let unclosed = parse_mapping("name: a\nversion: [1\n").unwrap_err();
        assert!(unclosed.starts_with("is invalid at line "), "{unclosed}");
        assert_eq!(
            parse_mapping("text"),
            Err("is not a YAML mapping".to_owned())
        );
    }
}
