//! Follows the references of a kustomization, to find its files and whatever would make kustomize use the
//! network, a plugin or a file outside the repository.

use std::{
    fmt::Display,
    path::{Path, PathBuf},
};

use fencedlock_core::util::text::without_password;
use serde_json::Value;

use super::{
    documents::{check_limits, parse_strictly},
    error::FileError,
    repository::{Repository, join},
};
use crate::manifests::KUSTOMIZATION_FILES;

/// The maximum number of references that are followed from one kustomization.
const MAX_REFERENCES: usize = 20_000;

/// A manifest file, with the changes that the kustomizations above it make to its objects' identity.
#[derive(Clone, Debug, Default)]
pub(crate) struct Resource {
    pub path: PathBuf,
    pub namespace: Option<String>,
    pub prefix: String,
    pub(super) suffix: String,
}

/// A kustomization with everything that it includes.
#[derive(Debug, Default)]
pub(crate) struct Kustomization {
    pub(super) is_component: bool,
    pub resources: Vec<Resource>,
    /// The entries of `helmCharts`, each with its kustomization file.
    pub charts: Vec<(Resource, Value)>,
    /// The canonical paths of the included directories.
    pub(super) bases: Vec<PathBuf>,
    /// The canonical paths of all referenced files.
    pub files: Vec<PathBuf>,
    /// The files other than `resources` that kustomize parses, such as patches.
    pub(super) other_documents: Vec<PathBuf>,
    /// The references that must not be followed, each with the reason.
    pub(super) obstacles: Vec<String>,
}

impl Kustomization {
    pub(crate) fn read(directory: &Path, repository: &Repository) -> Self {
        let mut walk = Walk {
            repository,
            found: Self::default(),
            ancestors: Vec::new(),
            references: 0,
        };
        walk.read_directory(directory, &Resource::default());
        walk.found
    }
}

struct Walk<'a> {
    repository: &'a Repository,
    found: Kustomization,
    /// The canonical directories that are being read.
    ancestors: Vec<PathBuf>,
    references: usize,
}

/// The values of a field. Like kustomize's decoder, this ignores case.
fn field<'a>(value: &'a Value, name: &'a str) -> impl Iterator<Item = &'a Value> {
    let fields = value.as_object().into_iter().flatten();
    let matching = fields
        .filter(move |(key, _)| key.to_uppercase().to_lowercase() == name.to_ascii_lowercase());
    matching.flat_map(|(_, value)| {
        value
            .as_array()
            .map_or_else(|| std::slice::from_ref(value), Vec::as_slice)
    })
}

fn texts<'a>(value: &'a Value, name: &'a str) -> impl Iterator<Item = &'a str> {
    field(value, name)
        .filter_map(Value::as_str)
        .filter(|text| !text.is_empty())
}

/// Whether kustomize may interpret a reference as a URL or a Git repository, even if a file has that name.
fn is_remote(reference: &str) -> bool {
    let reference = reference.to_ascii_lowercase();
    let first = reference.split('/').next().unwrap_or_default();
    first.contains([':', '@']) || first.starts_with("github.com")
}

impl Walk<'_> {
    fn obstacle(&mut self, what: &str, reason: impl Display) {
        self.found.obstacles.push(format!("{what} {reason}"));
    }

    /// Checks a reference, and returns its path and its canonical path.
    fn resolve(&mut self, directory: &Path, reference: &str) -> Option<(PathBuf, PathBuf)> {
        self.references += 1;
        let path = join(directory, reference);
        let resolved = if self.references > MAX_REFERENCES {
            Err(FileError::TooManyReferences(MAX_REFERENCES))
        } else if is_remote(reference) {
            Err(FileError::Remote)
        } else {
            self.repository.resolve(&path)
        };

        let shown = without_password(reference);
        let canonical = resolved
            .map_err(|reason| self.obstacle(&shown, reason))
            .ok()?;

        self.found
            .files
            .extend(canonical.is_file().then(|| canonical.clone()));
        Some((path, canonical))
    }

    /// Reads the kustomization in a directory and everything that it refers to. `outer` has the namespace and name
    /// affixes that it inherits.
    fn read_directory(&mut self, directory: &Path, outer: &Resource) {
        let name = directory.display().to_string();
        let Some(file) = KUSTOMIZATION_FILES
            .into_iter()
            .find(|file| directory.join(file).exists())
        else {
            return self.obstacle(&name, "has no kustomization file");
        };

        let Some((path, canonical)) = self.resolve(directory, file) else {
            return;
        };
        if self.ancestors.contains(&canonical) {
            return self.obstacle(&name, "includes itself");
        }

        let value = match self
            .repository
            .read(&path)
            .and_then(|text| parse_strictly(&text))
        {
            Ok(documents) if documents.len() <= 1 => {
                documents.into_iter().next().unwrap_or_default()
            }
            Ok(_) => return self.obstacle(&path.display().to_string(), "has several documents"),
            Err(reason) => return self.obstacle(&path.display().to_string(), reason),
        };

        self.found.is_component |= self.ancestors.is_empty() && value["kind"] == "Component";
        self.ancestors.push(canonical);

        let own = |name| texts(&value, name).last().unwrap_or_default();
        let inherited = Resource {
            path: PathBuf::new(),
            namespace: outer
                .namespace
                .clone()
                .or_else(|| texts(&value, "namespace").last().map(str::to_owned)),
            prefix: format!("{}{}", outer.prefix, own("namePrefix")),
            suffix: format!("{}{}", own("nameSuffix"), outer.suffix),
        };

        self.read_resources(directory, &value, &inherited);

        for reference in ["generators", "transformers", "validators"]
            .into_iter()
            .flat_map(|name| texts(&value, name))
        {
            self.check_plugin(directory, reference);
        }

        if ["helmCharts", "helmChartInflationGenerator"]
            .into_iter()
            .any(|name| field(&value, name).next().is_some())
        {
            self.obstacle(
                &path.display().to_string(),
                "uses helmCharts, which can download charts",
            );
        }

        let file = Resource { path, ..inherited };
        self.found
            .charts
            .extend(field(&value, "helmCharts").map(|chart| (file.clone(), chart.clone())));

        self.check_files(directory, &value);
        self.ancestors.pop();
    }

    /// Records the manifests that a kustomization lists, and reads the directories that it lists.
    fn read_resources(&mut self, directory: &Path, value: &Value, inherited: &Resource) {
        for reference in ["resources", "bases", "components"]
            .into_iter()
            .flat_map(|name| texts(value, name))
        {
            match self.resolve(directory, reference) {
                Some((path, canonical)) if canonical.is_dir() => {
                    self.found.bases.push(canonical);
                    self.read_directory(&path, inherited);
                }
                Some((path, _)) => self.found.resources.push(Resource {
                    path,
                    ..inherited.clone()
                }),
                None => {}
            }
        }
    }

    /// Checks the fields of a kustomization or of a built-in plugin that name a file.
    fn check_files(&mut self, directory: &Path, value: &Value) {
        const NESTED: &[&str] = &[
            "patches",
            "patchesJson6902",
            "replacements",
            "configMapGenerator",
            "secretGenerator",
            "openapi",
        ];

        const DOCUMENTS: &[&str] = &[
            "path",
            "paths",
            "targetFilePath",
            "crds",
            "configurations",
            "patchesStrategicMerge",
            "patches",
        ];

        for object in NESTED
            .iter()
            .flat_map(|name| field(value, name))
            .chain([value])
        {
            // A generator's file can have a key: `KEY=PATH`.
            let keyed = texts(object, "files")
                .map(|entry| entry.split_once('=').map_or(entry, |(_, path)| path));
            let data = keyed
                .chain(texts(object, "env"))
                .chain(texts(object, "envs"));
            for reference in data.filter(|reference| !is_inline(reference)) {
                self.resolve(directory, reference);
            }

            let (inline, files): (Vec<_>, Vec<_>) = DOCUMENTS
                .iter()
                .flat_map(|name| texts(object, name))
                .partition(|reference| is_inline(reference));
            for reference in files {
                let file = self.resolve(directory, reference);
                self.found
                    .other_documents
                    .extend(file.map(|(path, _)| path));
            }
            for text in inline.into_iter().chain(texts(object, "patch")) {
                if let Err(reason) = check_limits(Ok(text)) {
                    self.obstacle("an inline patch", reason);
                }
            }
        }
    }

    /// Accepts only the configuration of built-in plugins, in a file or inline.
    fn check_plugin(&mut self, directory: &Path, reference: &str) {
        let (name, text) = if is_inline(reference) {
            ("an inline plugin", Ok(reference.to_owned()))
        } else {
            let Some((path, _)) = self.resolve(directory, reference) else {
                return;
            };
            (reference, self.repository.read(&path))
        };

        let is_built_in = |plugin: &Value| {
            plugin["apiVersion"] == "builtin" && plugin["kind"] != "HelmChartInflationGenerator"
        };
        match text.and_then(|text| parse_strictly(&text)) {
            Ok(plugins) if plugins.iter().all(is_built_in) => {
                for plugin in &plugins {
                    self.check_files(directory, plugin);
                }
            }
            _ => self.obstacle(name, "is a plugin, which can run programs"),
        }
    }
}

/// Whether an entry holds YAML instead of a path. A URL can also contain a space.
fn is_inline(entry: &str) -> bool {
    let first = entry.split_whitespace().next().unwrap_or_default();
    (entry.trim().contains('\n') || entry.starts_with('{')) && !first.contains("://")
}
