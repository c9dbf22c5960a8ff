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
use crate::assess::read::AuditItem;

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

/// Describes a finding that is about a file instead of an object.
fn unread(item: &AuditItem) -> Option<String> {
    match item {
        AuditItem::Wrong(found) if found.object.kind.is_empty() => {
            Some(format!("{}: {}", found.place.file, found.finding.message))
        }
        _ => None,
    }
}
