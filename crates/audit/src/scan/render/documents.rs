//! Splits YAML text into its documents.

use serde_json::Value;

use super::error::FileError;
use crate::{
    manifests,
    manifests::{ParseProblem, Parsed},
};

/// Splits a tool's output or a manifest file into documents, each with its first line.
pub(super) fn documents(text: &str) -> Vec<(u32, &str)> {
    let mut documents = Vec::new();
    let (mut start, mut first_line, mut at) = (0, 1, 0);
    for (number, line) in (1..).zip(text.split_inclusive('\n')) {
        if line
            .strip_prefix("---")
            .is_some_and(|rest| rest.trim().is_empty() || rest.trim().starts_with('#'))
        {
            documents.push((first_line, &text[start..at]));
            (start, first_line) = (at + line.len(), number + 1);
        }
        at += line.len();
    }

    documents.push((first_line, &text[start..]));
    documents
}

fn parse(text: &str) -> impl Iterator<Item = Parsed> {
    documents(text)
        .into_iter()
        .flat_map(|(line, document)| manifests::parse(document.as_bytes(), line))
}

/// Parses all documents of a file. A duplicate key is an error, because kustomize might use the other value.
pub(super) fn parse_strictly(text: &str) -> Result<Vec<Value>, FileError> {
    parse(text)
        .map(|parsed| match parsed {
            Parsed::Object(_, value) => Ok(value),
            Parsed::Problem(line, problem) => Err(FileError::Invalid { line, problem }),
        })
        .collect()
}

/// The objects in a text, each with its line.
#[derive(Default)]
pub(super) struct Objects {
    pub(super) found: Vec<(u32, Value)>,
    /// The first limit that the text exceeds. Helm and kustomize would expand it until they run out of memory.
    pub(super) over_limit: Option<FileError>,
}

/// Parses a text. Its problems other than our limits are left to the traversal and to the tool that reads it.
pub(super) fn objects(text: Result<impl AsRef<str>, FileError>) -> Objects {
    let mut objects = Objects::default();
    let text = match text {
        Ok(text) => text,
        Err(error) => {
            objects.over_limit = matches!(error, FileError::TooLarge).then_some(error);
            return objects;
        }
    };

    for parsed in parse(text.as_ref()) {
        match parsed {
            Parsed::Object(line, value) if value.is_object() => objects.found.push((line, value)),
            Parsed::Problem(line, problem @ ParseProblem::OverLimit(_)) => {
                let error = FileError::Invalid { line, problem };
                objects.over_limit.get_or_insert(error);
            }
            _ => {}
        }
    }

    objects
}

/// Fails if a text exceeds our limits.
pub(super) fn check_limits(text: Result<impl AsRef<str>, FileError>) -> Result<(), FileError> {
    objects(text).over_limit.map_or(Ok(()), Err)
}
