//! Finds the Git repository around a directory, and applies its ignore files.

use std::{path::Path, rc::Rc};

use ignore::gitignore::{Gitignore, GitignoreBuilder};

/// The root of the Git work tree that contains a canonical path.
pub(crate) fn repository_root(path: &Path) -> Option<&Path> {
    path.ancestors()
        .find(|ancestor| ancestor.join(".git").exists())
}

/// The ignore files that apply in one directory, outermost first.
#[derive(Clone, Default)]
pub(super) struct IgnoreFiles(Vec<Rc<Gitignore>>);

impl IgnoreFiles {
    /// The files of the repository above a canonical directory.
    pub(super) fn above(directory: &Path) -> Self {
        let mut files = Self::default();
        let Some(root) = repository_root(directory) else {
            return files;
        };

        files.push(root, ".git/info/exclude");
        let parents: Vec<_> = directory
            .ancestors()
            .skip(1)
            .take_while(|path| path.starts_with(root))
            .collect();
        for parent in parents.into_iter().rev() {
            files.push(parent, ".gitignore");
        }

        files
    }

    /// Adds an ignore file of a canonical directory. Like Git, skips invalid patterns.
    pub(super) fn push(&mut self, directory: &Path, name: &str) {
        let file = directory.join(name);
        if file.is_file() {
            let mut builder = GitignoreBuilder::new(directory);
            builder.add(file);
            self.0.extend(builder.build().ok().map(Rc::new));
        }
    }

    pub(super) fn ignores(&self, path: &Path, is_directory: bool) -> bool {
        let mut decisions = self
            .0
            .iter()
            .rev()
            .map(|file| file.matched(path, is_directory));
        decisions
            .find(|decision| !decision.is_none())
            .is_some_and(|decision| decision.is_ignore())
    }
}
