//! Selects one WriteBoundary from a manifest file, for the commands that print its set-up script.

use fencedlock_audit::manifests::boundaries;
use fencedlock_core::api::{WriteBoundary, WriteBoundarySpec};
use kube::ResourceExt;

use crate::cli::failure::Failure;

/// Options that select a WriteBoundary in a manifest file.
#[derive(Debug, clap::Args)]
pub(crate) struct BoundarySelector {
    /// The file with the WriteBoundary, or - for standard input
    #[arg(default_value = "-", value_name = "PATH")]
    path: String,
    /// The WriteBoundary to use, if the file has several
    #[arg(long, value_name = "NAME")]
    boundary: Option<String>,
    /// The namespace for objects that specify none
    #[arg(long, short, default_value = "default", value_name = "NAME")]
    namespace: String,
}

impl BoundarySelector {
    /// Returns the only boundary that matches `filter`. `description` describes the filter in error messages.
    pub(crate) fn load(
        &self,
        filter: impl Fn(&WriteBoundarySpec) -> bool,
        description: &str,
    ) -> Result<WriteBoundary, Failure> {
        let path = &self.path;
        let mut matches = boundaries::load(path, self.boundary.as_deref(), &self.namespace)?;
        matches.retain(|boundary| filter(&boundary.spec));

        if matches.len() > 1 {
            let names: Vec<_> = matches.iter().map(ResourceExt::name_any).collect();
            return Err(Failure::Other(format!(
                "{path}: several WriteBoundaries match ({}): select one with --boundary",
                names.join(", ")
            )));
        }

        matches.pop().ok_or_else(|| {
            Failure::Other(format!("{path}: there is no WriteBoundary {description}"))
        })
    }
}
