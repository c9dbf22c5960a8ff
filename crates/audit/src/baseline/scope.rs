//! Relates the environments that a baseline names to those of the current audit, which may read other paths or
//! run in another directory.
//!
//! Start with [`Scope`].

use std::{
    collections::{BTreeSet, HashMap, HashSet},
    fs,
    path::{Path, PathBuf},
};

use super::{environments::inputs_of, format::Baseline};

/// The canonical directory and values files of an environment.
#[derive(PartialEq, Eq, Hash)]
struct Inputs {
    directory: PathBuf,
    values: Vec<PathBuf>,
}

impl Inputs {
    /// `None` unless all inputs exist, relative to `root`.
    fn find(root: &Path, name: &str) -> Option<Self> {
        let resolve = |path: &str| fs::canonicalize(root.join(path)).ok();
        let (directory, values) = match resolve(name) {
            Some(_) => (name, Vec::new()),
            None => inputs_of(name),
        };

        Some(Self {
            directory: resolve(directory)?,
            values: values.into_iter().map(resolve).collect::<Option<_>>()?,
        })
    }
}

/// What the current audit can tell about the directories and environments of a baseline.
pub(super) struct Scope<'a> {
    /// The audited directories, and those of the audited files.
    audited: Vec<PathBuf>,
    /// The recorded names whose inputs still exist.
    existing: HashMap<&'a str, Inputs>,
    /// The recorded name of each current name that has one.
    recorded_names: HashMap<&'a str, &'a str>,
}

impl<'a> Scope<'a> {
    /// Relates the `recorded` names of a baseline to the `current` ones of an audit of `paths`.
    pub(super) fn new(
        baseline: &Baseline,
        paths: &[String],
        recorded: &BTreeSet<&'a str>,
        current: &BTreeSet<&'a str>,
    ) -> Self {
        let audited: Vec<_> = paths.iter().filter_map(directory_at).collect();

        // Unless the baseline says where it was written, that is usually beside it, or where the audit runs now.
        let usual = [Path::new(&*baseline.file), Path::new(".")]
            .into_iter()
            .filter_map(directory_at)
            .filter(|root| audited.iter().any(|path| path.starts_with(root)));
        let roots: Vec<_> = baseline.written_in.iter().cloned().chain(usual).collect();
        let existing = recorded.iter().filter_map(|name| {
            let inputs = roots.iter().find_map(|root| Inputs::find(root, name))?;
            Some((*name, inputs))
        });

        let mut scope = Self {
            audited,
            existing: existing.collect(),
            recorded_names: HashMap::new(),
        };
        scope.recorded_names = scope.match_names(recorded, current, baseline.written_in.as_deref());
        scope
    }

    /// Pairs the names that are equal, have the same inputs, or differ only at their start. Equal names are no pair if
    /// they mean other inputs in the directory `written_in` than they do here.
    fn match_names(
        &self,
        recorded: &BTreeSet<&'a str>,
        current: &BTreeSet<&'a str>,
        written_in: Option<&Path>,
    ) -> HashMap<&'a str, &'a str> {
        let by_inputs: HashMap<_, _> = recorded
            .iter()
            .filter_map(|name| Some((self.existing.get(name)?, *name)))
            .collect();
        let absent: Vec<_> = recorded
            .difference(current)
            .filter(|name| !self.existing.contains_key(*name))
            .collect();

        let mut names = HashMap::new();
        let mut moved = HashSet::new();
        for name in current {
            let here = Inputs::find(Path::new("."), name);
            let there = written_in.and_then(|root| Inputs::find(root, name));
            let same = recorded
                .get(name)
                .filter(|_| there.is_none() || there == here)
                .or_else(|| by_inputs.get(here.as_ref()?))
                .copied();

            // If one folder became several, only one of them takes its place.
            let found = same.or_else(|| {
                let similar = absent
                    .iter()
                    .filter(|old| Path::new(name).ends_with(old) || Path::new(old).ends_with(name));
                let longest = **similar.max_by_key(|old| old.len())?;
                moved.insert(longest).then_some(longest)
            });
            names.extend(found.map(|old| (*name, old)));
        }

        names
    }

    /// The name under which a current environment or directory is recorded.
    pub(super) fn recorded_name(&self, current: &str) -> Option<&'a str> {
        self.recorded_names.get(current).copied()
    }

    /// Whether a recorded environment still exists outside the audited paths.
    pub(super) fn is_unread(&self, recorded: &str) -> bool {
        self.existing.get(recorded).is_some_and(|inputs| {
            !self
                .audited
                .iter()
                .any(|path| inputs.directory.starts_with(path))
        })
    }

    /// The recorded environments that `current` has too, even if it renders their chart with other values.
    pub(super) fn remaining(&self, current: &BTreeSet<String>) -> HashSet<&'a str> {
        let directories: HashSet<_> = current
            .iter()
            .filter_map(|name| Some(Inputs::find(Path::new("."), name)?.directory))
            .collect();
        let in_same_directory = self
            .existing
            .iter()
            .filter(|(_, inputs)| directories.contains(&inputs.directory))
            .map(|(name, _)| *name);

        current
            .iter()
            .filter_map(|name| self.recorded_name(name))
            .chain(in_same_directory)
            .collect()
    }
}

/// The canonical path of a directory, or of a file's directory.
fn directory_at(path: impl AsRef<Path>) -> Option<PathBuf> {
    let mut path = fs::canonicalize(path).ok()?;
    if !path.is_dir() {
        path.pop();
    }
    Some(path)
}
