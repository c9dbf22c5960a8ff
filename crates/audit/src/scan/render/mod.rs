//! Renders local Helm charts and kustomizations with the user's tools, without network access.
//!
//! Start with `all`. `chart` and `kustomization` check what a tool would read, within the `repository`
//! and the `limits`, before `tool` runs it. `helm` and `kustomize` attribute the output to its source files.

mod chart;
mod documents;
mod error;
mod helm;
mod jobs;
mod kustomization;
mod kustomize;
mod limits;
mod rendered;
mod repository;
mod tool;
mod unused_values;

pub(crate) use helm::ChartSettings;
pub(super) use jobs::{Discovered, all};
pub use jobs::{RenderOptions, ValuesFile};
pub(super) use rendered::Rendered;
pub(super) use unused_values::unused_values;
