//! Copies a Helm chart to a temporary directory, with only what Helm may read: no link that leaves the
//! repository, no schema, whose references Helm would fetch, and no dependency that is not available.

use std::{
    fs,
    path::{Path, PathBuf},
};

use fencedlock_core::util::text::without_password;
use ignore::gitignore::Gitignore;
use serde_json::Value;

use super::{
    error::RenderError,
    limits::ChartSize,
    repository::{Repository, join},
};
use crate::manifests;

const SCHEMA_FILE: &str = "values.schema.json";

/// The `Chart.yaml` of a chart.
#[derive(Debug)]
pub(crate) struct Chart {
    pub directory: PathBuf,
    metadata: Value,
    dependencies: Vec<Value>,
}

/// The location of a chart's dependency.
enum Dependency {
    /// It is in the chart's `charts` directory.
    Included,
    /// It is elsewhere in the repository.
    Local(PathBuf),
    Missing,
}

impl Chart {
    pub(crate) fn read(directory: &Path, repository: &Repository) -> Result<Self, RenderError> {
        let metadata = repository
            .read_mapping(&directory.join("Chart.yaml"))
            .map_err(|error| error.in_file("Chart.yaml"))?;
        let requirements = repository
            .read_mapping(&directory.join("requirements.yaml"))
            .unwrap_or_default();

        let dependencies = [&metadata, &requirements]
            .into_iter()
            .filter_map(|file| file["dependencies"].as_array());
        let dependencies = dependencies.flatten().cloned().collect();

        Ok(Self {
            directory: directory.to_owned(),
            metadata,
            dependencies,
        })
    }

    pub(crate) fn name(&self) -> &str {
        self.metadata["name"].as_str().unwrap_or_default()
    }

    pub(super) fn is_library(&self) -> bool {
        self.metadata["type"] == "library"
    }

    /// The entries of the dependencies that would have to be downloaded.
    pub(super) fn missing_dependencies(&self, repository: &Repository) -> Vec<&Value> {
        self.dependencies
            .iter()
            .filter(|entry| matches!(self.locate(entry, repository), Dependency::Missing))
            .collect()
    }

    fn locate(&self, entry: &Value, repository: &Repository) -> Dependency {
        let name = entry["name"].as_str().unwrap_or_default();

        if fs::read_dir(self.directory.join("charts"))
            .into_iter()
            .flatten()
            .flatten()
            .any(|entry| is_chart_named(&entry.path(), name, repository))
        {
            return Dependency::Included;
        }

        let path = entry["repository"]
            .as_str()
            .and_then(|url| url.strip_prefix("file://"));
        let local = path.map(|path| join(&self.directory, path));
        local
            .filter(|path| repository.resolve(path).is_ok())
            .map_or(Dependency::Missing, Dependency::Local)
    }
}

/// Whether an entry of `charts/` is the chart with this name, as an archive or as a directory.
fn is_chart_named(path: &Path, name: &str, repository: &Repository) -> bool {
    let file = path.file_name().unwrap_or_default().to_string_lossy();
    let version = file
        .strip_prefix(name)
        .and_then(|rest| rest.strip_prefix('-')?.strip_suffix(".tgz"));

    version.is_some_and(|version| {
        version
            .trim_start_matches('v')
            .starts_with(|c: char| c.is_ascii_digit())
    }) || repository
        .read_mapping(&path.join("Chart.yaml"))
        .is_ok_and(|chart| chart["name"] == name)
}

/// The copy of a chart.
pub(super) struct ChartCopy<'a> {
    repository: &'a Repository,
    size: ChartSize,
    /// Whether it includes a packaged chart, whose schema cannot be removed.
    pub(super) has_archives: bool,
    /// The directory of each copied chart, by its name.
    pub(super) sources: Vec<(String, PathBuf)>,
    /// The directory of each copy, by the chart's name.
    pub(super) targets: Vec<(String, PathBuf)>,
    /// The schemas that refer to other files, each with the first reference.
    pub(super) schema_references: Vec<(PathBuf, String)>,
}

impl<'a> ChartCopy<'a> {
    pub(super) fn new(
        chart: &Chart,
        target: &Path,
        repository: &'a Repository,
    ) -> Result<Self, RenderError> {
        let mut copy = Self {
            repository,
            size: ChartSize::default(),
            has_archives: false,
            sources: Vec::new(),
            targets: Vec::new(),
            schema_references: Vec::new(),
        };
        copy.copy_chart(chart, target, 0)?;
        Ok(copy)
    }

    fn copy_chart(
        &mut self,
        chart: &Chart,
        target: &Path,
        depth: usize,
    ) -> Result<(), RenderError> {
        self.sources
            .push((chart.name().to_owned(), chart.directory.clone()));
        self.targets
            .push((chart.name().to_owned(), target.to_owned()));

        let ignore_file = chart.directory.join(".helmignore");
        let ignored = self
            .repository
            .resolve(&ignore_file)
            .map_or_else(|_| Gitignore::empty(), |_| Gitignore::new(ignore_file).0);
        self.copy_directory(chart, &chart.directory, target, &ignored, depth)?;

        let mut available = Vec::new();
        for (index, entry) in chart.dependencies.iter().enumerate() {
            match chart.locate(entry, self.repository) {
                Dependency::Missing => continue,
                Dependency::Included => {}
                // Aliases of one chart share its copy.
                Dependency::Local(_)
                    if chart.dependencies[..index]
                        .iter()
                        .any(|earlier| earlier["name"] == entry["name"]) => {}
                Dependency::Local(path) => {
                    let target = target.join("charts").join(format!("dependency-{index}"));
                    self.copy_chart(&Chart::read(&path, self.repository)?, &target, depth + 1)?;
                }
            }
            available.push(entry.clone());
        }

        if available.len() < chart.dependencies.len() {
            let mut metadata = chart.metadata.clone();
            metadata["dependencies"] = available.into();
            // Absent unless the chart has the old format.
            drop(fs::remove_file(target.join("requirements.yaml")));
            fs::write(target.join("Chart.yaml"), metadata.to_string())
                .map_err(RenderError::Copy)?;
        }

        Ok(())
    }

    fn copy_directory(
        &mut self,
        chart: &Chart,
        source: &Path,
        target: &Path,
        ignored: &Gitignore,
        depth: usize,
    ) -> Result<(), RenderError> {
        fs::create_dir_all(target).map_err(RenderError::Copy)?;

        for entry in fs::read_dir(source).map_err(RenderError::Copy)? {
            let entry = entry.map_err(RenderError::Copy)?;
            let (path, name) = (entry.path(), entry.file_name());
            if name == ".git" || ignored.matched(&path, path.is_dir()).is_ignore() {
                continue;
            }

            let canonical = self
                .repository
                .resolve(&path)
                .map_err(|error| error.in_file(manifests::display_name(&path)))?;

            let bytes = canonical.metadata().map_or(0, |metadata| metadata.len());
            self.size.add(bytes, depth)?;

            if source.ends_with("charts") && path.join("Chart.yaml").exists() {
                self.copy_chart(
                    &Chart::read(&path, self.repository)?,
                    &target.join(name),
                    depth + 1,
                )?;
            } else if canonical.is_dir() {
                self.copy_directory(chart, &path, &target.join(name), ignored, depth + 1)?;
            } else if name.eq_ignore_ascii_case(SCHEMA_FILE) {
                let schema = self
                    .repository
                    .read(&path)
                    .ok()
                    .and_then(|text| serde_json::from_str(&text).ok());
                let reference = schema
                    .as_ref()
                    .and_then(external_reference)
                    .map(without_password);
                self.schema_references
                    .extend(reference.map(|reference| (path, reference)));
            } else {
                let contents = fs::read(canonical).map_err(RenderError::Copy)?;
                let inner = path.strip_prefix(&chart.directory).unwrap_or(&path);
                let parts: Vec<_> = inner
                    .iter()
                    .map(|part| part.to_str().unwrap_or("?"))
                    .collect();
                self.size
                    .check(&manifests::display_name(&path), &parts, &contents, depth)?;

                self.has_archives |= path.extension().is_some_and(|extension| extension == "tgz");
                // `fs::copy` would keep a read-only mode, and Chart.yaml may be rewritten.
                fs::write(target.join(name), contents).map_err(RenderError::Copy)?;
            }
        }

        Ok(())
    }
}

/// The first `$ref` that leaves a JSON schema.
fn external_reference(schema: &Value) -> Option<&str> {
    match schema {
        Value::Object(fields) => {
            let own = fields
                .get("$ref")
                .and_then(Value::as_str)
                .filter(|reference| !reference.starts_with('#'));
            own.or_else(|| fields.values().find_map(external_reference))
        }
        Value::Array(items) => items.iter().find_map(external_reference),
        _ => None,
    }
}
