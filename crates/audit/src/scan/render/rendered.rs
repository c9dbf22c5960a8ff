//! The result of rendering one environment, and the settings that all renderings share.

use std::{
    collections::HashMap,
    path::{Path, PathBuf},
    sync::Arc,
};

use super::{error::NoTool, repository::Repository, tool::Tool};
use crate::{
    assess::file_summary::UnreadKind, manifests, manifests::Exclude, scan::document::Extracted,
};

/// The objects of a chart with one set of values, or of a kustomization.
pub(in crate::scan) struct Rendered {
    pub(in crate::scan) name: Arc<str>,
    /// The kind of input that a tool has rendered, or `None` if none did.
    pub(in crate::scan) built: Option<UnreadKind>,
    pub(in crate::scan) extracted: Extracted,
    /// The canonical paths of the manifests and patches that it replaces.
    pub(in crate::scan) files: Vec<PathBuf>,
}

pub(crate) struct RenderContext<'a> {
    pub(super) repository: Repository,
    /// The name under which the traversal read each manifest, by its canonical path.
    pub names: HashMap<PathBuf, Arc<str>>,
    pub exclude: &'a Exclude,
    /// Each tool, or the reason why it is not used.
    pub(super) helm: Result<Tool, NoTool>,
    pub(super) kustomize: Result<Tool, NoTool>,
    pub(super) keeps_objects: bool,
}

impl RenderContext<'_> {
    /// An empty result of a rendering.
    pub(super) fn extracted(&self) -> Extracted {
        Extracted {
            objects: self.keeps_objects.then(Vec::new),
            ..Extracted::default()
        }
    }
}

/// The name of a directory in findings.
pub(super) fn directory_name(directory: &Path) -> Arc<str> {
    let name = manifests::display_name(directory);
    Some(name.trim_end_matches('/'))
        .filter(|name| !name.is_empty())
        .unwrap_or(".")
        .into()
}
