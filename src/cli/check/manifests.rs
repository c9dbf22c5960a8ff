//! Reads the objects of `--filename`.

use std::sync::Arc;

use fencedlock_audit::manifests::{self, Chunk, ChunkContent, Exclude, Parsed, Selection};
use fencedlock_core::api::GROUP;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::cli::failure::Failure;

pub(super) const LOCK: &str = "FencedLock";
pub(super) const BOUNDARY: &str = "WriteBoundary";

/// An object from a file. It has a namespace, even if its kind has none.
#[derive(Clone)]
pub(super) struct Manifest {
    pub(super) object: Value,
    /// The file and the line.
    pub(super) place: String,
}

impl Manifest {
    pub(super) fn kind(&self) -> &str {
        self.object["kind"].as_str().unwrap_or_default()
    }

    pub(super) fn name(&self) -> &str {
        self.object["metadata"]["name"].as_str().unwrap_or_default()
    }

    pub(super) fn namespace(&self) -> &str {
        self.object["metadata"]["namespace"]
            .as_str()
            .unwrap_or_default()
    }

    pub(super) fn is_declaration(&self) -> bool {
        let group = self.object["apiVersion"]
            .as_str()
            .and_then(|version| version.split('/').next());
        group == Some(GROUP) && [LOCK, BOUNDARY].contains(&self.kind())
    }

    pub(super) fn parse<T: DeserializeOwned>(&self) -> Option<T> {
        T::deserialize(&self.object).ok()
    }
}

/// Fails if a part of the input cannot be read, because it may be the one with a problem.
pub(super) fn read(paths: &[String], namespace: &str) -> Result<Vec<Manifest>, Failure> {
    let mut found = read_objects(paths)?;
    found.retain(|manifest| manifest.object["metadata"].is_object() || manifest.is_declaration());
    if let Some(nameless) = found
        .iter()
        .find(|manifest| manifest.is_declaration() && manifest.name().is_empty())
    {
        return Err(Failure::Other(format!(
            "{}: metadata.name is required",
            nameless.place
        )));
    }
    if !found.iter().any(Manifest::is_declaration) {
        return Err(Failure::Other(
            "--filename: the input has no FencedLock and no WriteBoundary: check the path"
                .to_owned(),
        ));
    }

    for manifest in found
        .iter_mut()
        .filter(|manifest| manifest.namespace().is_empty())
    {
        manifest.object["metadata"]["namespace"] = namespace.into();
    }
    Ok(found)
}

/// Reads all objects in the files. Fails with the first part of the input that cannot be parsed.
fn read_objects(paths: &[String]) -> Result<Vec<Manifest>, Failure> {
    let mut found = Vec::new();
    let mut errors = Vec::new();
    let selection = Selection {
        exclude: &Exclude::default(),
        other_files: |_, _| false,
        hidden_directories: false,
    };

    manifests::read(paths, selection, parse_chunk, |parsed| match parsed {
        Err(error) => errors.push(error),
        Ok((file, documents)) => {
            for document in documents {
                match document {
                    Parsed::Object(line, object) => {
                        found.push(Manifest {
                            object,
                            place: format!("{file}:{line}"),
                        });
                    }
                    // The parser's message may quote a Secret.
                    Parsed::Problem(line, _) => {
                        errors.push(Failure::Other(format!(
                            "{file}:{line} is not valid YAML: correct it"
                        )));
                    }
                }
            }
        }
    })?;

    if let Some(error) = errors.into_iter().next() {
        return Err(error);
    }
    Ok(found)
}

/// Returns the file and the YAML documents of a chunk. Fails if the chunk is unreadable or needs rendering.
fn parse_chunk(chunk: Chunk) -> Result<(Arc<str>, Vec<Parsed>), Failure> {
    match &chunk.content {
        ChunkContent::Document(text) if !chunk.origin.is_patch => {
            Ok((chunk.file.clone(), manifests::parse(text, chunk.line)))
        }
        ChunkContent::Chart(_) | ChunkContent::Kustomization(_) => Err(Failure::Other(format!(
            "{} must be rendered: pipe the output of helm template or kustomize build to --filename -",
            chunk.file
        ))),
        ChunkContent::Unreadable(cause) | ChunkContent::TooLarge(_, cause) => {
            Err(Failure::Other(format!("{}: {cause}", chunk.file)))
        }
        _ => Ok((chunk.file, Vec::new())),
    }
}
