//! Relates the paths in a baseline to those of an audit that runs in another directory or reads fewer paths.

use std::{
    collections::{BTreeSet, HashSet},
    env, fs,
    path::{Path, PathBuf, absolute},
};

use fencedlock_core::util::digest;

use super::{
    environments::{Environments, inputs_of},
    format::Baseline,
};
use crate::manifests::repository_root;

impl Baseline {
    /// Finds the directory in which the baseline was written, and whether an audit of `paths` reads only a part of it.
    #[must_use]
    pub fn for_audit_of(mut self, paths: &[String]) -> Self {
        self.written_in = self.find_directory();
        self.is_partial = self.is_read_in_part(paths);
        self
    }

    /// Whether a recorded path and one of the current audit name the same file.
    pub(crate) fn names_file(&self, recorded: &str, current: &str) -> bool {
        if Path::new(recorded).file_name() != Path::new(current).file_name() {
            return false;
        }

        match self.resolve(recorded) {
            Some(path) => fs::canonicalize(current).is_ok_and(|current| current == path),
            None => recorded == current,
        }
    }

    /// The recorded values files that still exist and are no longer used, although their chart is rendered.
    pub(crate) fn dropped_values(&self, current: &Environments) -> BTreeSet<&str> {
        let inputs = current.names.iter().map(|name| inputs_of(name));
        let used: HashSet<_> = inputs
            .flat_map(|(chart, files)| files.into_iter().chain([chart]))
            .flat_map(fs::canonicalize)
            .collect();
        let is_used = |recorded: &str| self.resolve(recorded).map(|path| used.contains(&path));

        let recorded = self.values.keys().map(|name| inputs_of(name));
        recorded
            .filter(|(chart, _)| is_used(chart) == Some(true))
            .flat_map(|(_, files)| files)
            .filter(|file| is_used(file) == Some(false))
            .collect()
    }

    /// The canonical form of a recorded path, if it still exists.
    pub(super) fn resolve(&self, recorded: &str) -> Option<PathBuf> {
        let root = self.written_in.as_deref().unwrap_or_else(|| Path::new(""));
        fs::canonicalize(root.join(recorded)).ok()
    }

    /// Without Git, the directory is recognised only if the baseline is in it or beside it.
    fn find_directory(&self) -> Option<PathBuf> {
        let recorded = self.directory.as_deref()?;
        let file = fs::canonicalize(&*self.file).ok()?;
        let (own, current) = (file.parent()?, env::current_dir().ok()?);

        let repository = repository_root(&current).or_else(|| repository_root(own));
        let candidates = [
            repository.map(|root| root.join(recorded)),
            own.ends_with(recorded).then(|| own.to_owned()),
            (recorded != ".").then(|| own.join(recorded)),
        ];

        let mut existing = candidates.into_iter().flatten().flat_map(fs::canonicalize);
        existing.find(|path| path.is_dir())
    }

    /// Whether each of `paths` is inside a recorded one, and a recorded one that still exists is not read as a whole.
    fn is_read_in_part(&self, paths: &[String]) -> bool {
        let recorded = self.paths.iter().filter_map(|path| self.resolve(path));
        let recorded: Vec<_> = recorded.collect();
        let current: Vec<_> = paths.iter().flat_map(fs::canonicalize).collect();

        let is_inside = current
            .iter()
            .all(|path| recorded.iter().any(|whole| path.starts_with(whole)));
        let covers_all = recorded
            .iter()
            .all(|whole| current.iter().any(|path| whole.starts_with(path)));

        !current.is_empty() && is_inside && !covers_all
    }
}

/// Files and the directories above them, however their paths are written.
pub(crate) struct PathSet {
    paths: HashSet<PathBuf>,
    /// The canonical directory in which the baseline was written.
    root: PathBuf,
}

impl PathSet {
    pub(super) fn with_ancestors<'a>(
        baseline: &Baseline,
        recorded: impl Iterator<Item = &'a String>,
    ) -> Self {
        let root = baseline.written_in.clone();
        let root = root.or_else(|| env::current_dir().ok()).unwrap_or_default();

        let mut paths = HashSet::new();
        for file in recorded {
            // The two differ if a part of the path has become a symbolic link.
            for path in baseline.resolve(file).into_iter().chain([root.join(file)]) {
                paths.extend(path.ancestors().map(Path::to_owned));
            }
        }
        Self { paths, root }
    }

    /// A symbolic link counts only if it has replaced one of the paths, and leads outside. Any other target is read
    /// under its own name.
    pub(crate) fn contains(&self, path: &str) -> bool {
        if self.paths.is_empty() {
            return false;
        }
        let (Ok(location), Ok(target)) = (absolute(path), fs::canonicalize(path)) else {
            return false;
        };

        if location.is_symlink() {
            self.paths.contains(&location) && !target.starts_with(&self.root)
        } else {
            self.paths.contains(&target)
        }
    }
}

/// The current directory as a baseline records it: its path in the Git work tree, or else its name.
pub(super) fn current_directory() -> Option<String> {
    let current = env::current_dir().ok()?;
    let root = repository_root(&current).or_else(|| current.parent())?;

    let path = current.strip_prefix(root).ok()?.to_str()?;
    Some(if path.is_empty() { "." } else { path }.to_owned())
}

/// A digest of the values files of an environment, which survives renaming them. `None` if it has none.
pub(super) fn values_digest(environment: &str) -> Option<String> {
    let (_, files) = inputs_of(environment);
    let texts: Vec<_> = files.iter().map(fs::read).collect::<Result<_, _>>().ok()?;

    let text = String::from_utf8_lossy(&texts.join(&b'\n')).into_owned();
    (!files.is_empty()).then(|| short(digest::hash(text.split_whitespace())))
}

/// The part of a digest that a baseline stores.
pub(super) fn short(mut digest: String) -> String {
    digest.truncate(12);
    digest
}
