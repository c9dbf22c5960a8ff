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

/// Parses all documents of a file. A duplicate key is an error, because kustomize might use the other value.
pub(super) fn parse_strictly(text: &str) -> Result<Vec<Value>, FileError> {
    let parsed = documents(text)
        .into_iter()
        .flat_map(|(line, document)| manifests::parse(document.as_bytes(), line));
    parsed
        .map(|parsed| match parsed {
            Parsed::Object(_, value) => Ok(value),
            Parsed::Problem(line, problem) => Err(FileError::Invalid { line, problem }),
        })
        .collect()
}

/// Fails if a document exceeds our limits. Helm and kustomize would expand it until they run out of memory.
pub(super) fn check_limits(text: &str) -> Result<(), FileError> {
    let mut parsed = documents(text)
        .into_iter()
        .flat_map(|(line, document)| manifests::parse(document.as_bytes(), line));
    parsed.try_for_each(|parsed| match parsed {
        Parsed::Problem(line, problem @ ParseProblem::OverLimit(_)) => {
            Err(FileError::Invalid { line, problem })
        }
        _ => Ok(()),
    })
}
