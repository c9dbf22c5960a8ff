//! Renders charts and kustomizations as the audit does, for a command that needs their whole objects.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

use serde_json::Value;

use super::{
    error::ScanError,
    files::{self, ReadOptions},
    render,
};
use crate::{
    assess::read::AuditItem,
    manifests::{self, Chunk, ChunkContent},
};

/// The output of a chart with one set of values, or of a kustomization.
#[derive(Debug)]
pub struct RenderedObjects {
    /// The environment's name in the audit's report.
    pub name: Arc<str>,
    pub objects: Vec<Value>,
    /// The canonical paths of the manifests and patches that it replaces.
    pub files: Vec<PathBuf>,
    /// A description of each part that was not rendered.
    pub unread: Vec<String>,
}

/// Renders everything below the directories among `paths`. Standard input and pipes are left unread.
pub fn render(
    paths: &[String],
    options: &ReadOptions<'_>,
) -> Result<Vec<RenderedObjects>, ScanError> {
    let namespace = options.namespace.into();
    let is_stored =
        |path: &&String| *path != "-" && (Path::new(path).is_dir() || Path::new(path).is_file());
    let paths: Vec<_> = paths.iter().filter(is_stored).cloned().collect();
    let names_no_chart = options.render.charts.is_empty() && options.render.values.is_empty();
    if names_no_chart && !has_chart_or_kustomization(&paths, options)? {
        return Ok(Vec::new());
    }

    let discovered = files::gather(&paths, options, &namespace)?.discovered;

    let directories = paths.iter().map(Path::new).filter(|path| path.is_dir());
    let rendered = render::all(
        &discovered,
        &directories.collect::<Vec<_>>(),
        options.exclude,
        &namespace,
        &options.render,
        true,
    )?;

    let convert = |rendered: render::Rendered| RenderedObjects {
        name: rendered.name,
        unread: rendered.extracted.items.iter().filter_map(unread).collect(),
        objects: rendered.extracted.objects.unwrap_or_default(),
        files: rendered.files,
    };
    Ok(rendered.into_iter().map(convert).collect())
}

/// Searches without parsing a document, which would take most of the time.
fn has_chart_or_kustomization(
    paths: &[String],
    options: &ReadOptions<'_>,
) -> Result<bool, ScanError> {
    let selection = files::selection(options);
    let needs_rendering = |chunk: Chunk| {
        matches!(
            chunk.content,
            ChunkContent::Chart(_) | ChunkContent::Kustomization(_)
        )
    };

    let mut is_found = false;
    manifests::read(paths, selection, needs_rendering, |found| is_found |= found)?;
    Ok(is_found)
}

/// Describes a finding that is about a file instead of an object.
fn unread(item: &AuditItem) -> Option<String> {
    match item {
        AuditItem::Wrong(found) if found.object.kind.is_empty() => {
            Some(format!("{}: {}", found.place.file, found.finding.message))
        }
        _ => None,
    }
}
