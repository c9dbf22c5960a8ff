//! Loads and validates the WriteBoundaries in a manifest file.

use fencedlock_core::api::{GROUP, WriteBoundary};
use fencedlock_rules::spec::schema;
use serde_json::Value;

use super::{
    chunk::ChunkContent,
    error::ManifestError,
    parse::{ParseProblem, Parsed, parse},
    walk::{Exclude, Selection, read},
};

/// Returns the WriteBoundaries at `path`, or only those called `name`. Fails if one of them is invalid, or if
/// any document cannot be parsed. A boundary without a namespace gets `default_namespace`.
pub fn load(
    path: &str,
    name: Option<&str>,
    default_namespace: &str,
) -> Result<Vec<WriteBoundary>, ManifestError> {
    let mut documents = Vec::new();
    read(
        &[path.to_owned()],
        Selection {
            exclude: &Exclude::default(),
            other_files: |_, _| false,
            hidden_directories: false,
        },
        |chunk| match chunk.content {
            ChunkContent::Document(text) => (chunk.file, parse(&text, chunk.line)),
            ChunkContent::TooLarge(_, message) => (
                chunk.file,
                vec![Parsed::Problem(
                    chunk.line,
                    ParseProblem::OverLimit(message),
                )],
            ),
            _ => (chunk.file, Vec::new()),
        },
        |(file, all)| documents.extend(all.into_iter().map(|parsed| (file.clone(), parsed))),
    )?;

    let mut boundaries = Vec::new();
    for (file, parsed) in documents {
        let invalid = |line, message| ManifestError::InvalidDocument {
            file: file.to_string(),
            line,
            message,
        };

        match parsed {
            Parsed::Object(line, object) if is_selected(&object, name) => {
                let name = object["metadata"]["name"]
                    .as_str()
                    .unwrap_or_default()
                    .to_owned();
                let boundary = validate(object, &name, default_namespace)
                    .map_err(|error| invalid(line, format!("WriteBoundary {name:?}: {error}")))?;
                boundaries.push(boundary);
            }
            Parsed::Object(..) => {}
            Parsed::Problem(line, ParseProblem::OverLimit(message)) => {
                return Err(invalid(line, message));
            }
            Parsed::Problem(
                line,
                ParseProblem::Unreadable(error) | ParseProblem::Duplicate(error),
            ) => {
                return Err(invalid(line, format!("invalid YAML: {error}")));
            }
        }
    }

    Ok(boundaries)
}

fn is_selected(object: &Value, name: Option<&str>) -> bool {
    object["apiVersion"]
        .as_str()
        .is_some_and(|version| version.split('/').next() == Some(GROUP))
        && object["kind"] == "WriteBoundary"
        && name.is_none_or(|name| object["metadata"]["name"] == name)
}

/// The reason why a document is not a valid WriteBoundary.
#[derive(Debug, thiserror::Error)]
enum InvalidBoundary {
    #[error("{0}")]
    Field(schema::FieldError),
    #[error("metadata: the name and namespace must not contain control characters")]
    ControlCharacter,
    #[error(transparent)]
    Malformed(#[from] serde_json::Error),
}

fn validate(
    object: Value,
    name: &str,
    default_namespace: &str,
) -> Result<WriteBoundary, InvalidBoundary> {
    let namespace = object["metadata"]["namespace"]
        .as_str()
        .unwrap_or(default_namespace)
        .to_owned();

    if let Some(error) = schema::check("WriteBoundary", &object).into_iter().next() {
        return Err(InvalidBoundary::Field(error));
    }

    // A line break in a name could inject a line into the generated SQL.
    if [name, &namespace]
        .into_iter()
        .any(|name| name.contains(char::is_control))
    {
        return Err(InvalidBoundary::ControlCharacter);
    }

    let mut boundary: WriteBoundary = serde_json::from_value(object)?;
    boundary.metadata.namespace = Some(namespace);
    Ok(boundary)
}
