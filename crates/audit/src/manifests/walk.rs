//! Finds and reads the manifest files under the given paths. Start with [`read`].

use std::{
    collections::{BTreeSet, VecDeque},
    ffi::OsStr,
    fs::{self, File},
    io::{self, Read},
    path::{Path, PathBuf},
    sync::Arc,
};

use fencedlock_core::util::yaml::parse_value;
use globset::{GlobBuilder, GlobSet, GlobSetBuilder};
use serde_json::Value;

use super::{
    chunk::{Chunk, ChunkContent, FileOrigin, HEAD_BYTES},
    error::ManifestError,
    git::IgnoreFiles,
    limits,
    pool::{self, ChunkSender},
    split::split,
};
use crate::encoding;

/// The file names that kustomize accepts for a kustomization.
pub(crate) const KUSTOMIZATION_FILES: [&str; 3] =
    ["kustomization.yaml", "kustomization.yml", "Kustomization"];

/// Directories that hold the state of tools, and never a project's own manifests.
const TOOL_DIRECTORIES: &[&str] = &[
    ".git",
    ".hg",
    ".svn",
    ".jj",
    ".terraform",
    ".venv",
    ".tox",
    ".yarn",
];

/// The files that a traversal reads.
#[derive(Clone, Copy)]
pub struct Selection<'a> {
    pub exclude: &'a Exclude,
    /// Selects files that are not named like manifests, by their path below the given directory. Symbolic
    /// links and files that Git ignores are never selected.
    pub other_files: fn(&Path, FileOrigin) -> bool,
    /// Whether to read the hidden directories that Git does not ignore.
    pub hidden_directories: bool,
}

/// Patterns for files and directories to exclude.
#[derive(Clone, Debug, Default)]
pub struct Exclude {
    paths: GlobSet,
    /// Directories whose entire contents are excluded.
    directories: GlobSet,
}

impl Exclude {
    /// Compiles `.gitignore`-style patterns, such as `**/testdata/**`.
    pub fn new(patterns: &[String]) -> Result<Self, ManifestError> {
        // Strip the trailing slash of a directory pattern, because the matched paths have none.
        let paths = patterns
            .iter()
            .map(|pattern| pattern.strip_suffix('/').unwrap_or(pattern));
        let directories = patterns
            .iter()
            .filter_map(|pattern| pattern.strip_suffix("/**"));
        Ok(Self {
            paths: globs(paths)?,
            directories: globs(directories)?,
        })
    }

    /// Whether a file or one of its directories is excluded.
    pub fn covers(&self, file: &Path) -> bool {
        file.ancestors().any(|path| self.matches(path))
    }

    fn matches(&self, path: &Path) -> bool {
        self.paths.is_match(path.strip_prefix("./").unwrap_or(path))
    }

    fn matches_directory(&self, folder: &Path) -> bool {
        self.directories
            .is_match(folder.strip_prefix("./").unwrap_or(folder))
    }
}

fn globs<'a>(patterns: impl Iterator<Item = &'a str>) -> Result<GlobSet, ManifestError> {
    let mut set = GlobSetBuilder::new();
    for pattern in patterns {
        set.add(GlobBuilder::new(pattern).literal_separator(true).build()?);
    }
    Ok(set.build()?)
}

/// Reads all documents at `paths`. Maps each chunk with `map` in parallel, and passes the results to
/// `consume` in input order.
///
/// # Errors
/// Fails if a path does not exist, if standard input or a named file has no document, or if a directory has
/// no selected file. A file in a directory that cannot be opened yields an `Unreadable` chunk instead.
pub fn read<T: Send>(
    paths: &[String],
    selection: Selection<'_>,
    map: impl Fn(Chunk) -> T + Sync,
    consume: impl FnMut(T),
) -> Result<(), ManifestError> {
    pool::run(|sender| walk_paths(paths, selection, sender), map, consume)
}

fn walk_paths(
    paths: &[String],
    selection: Selection<'_>,
    sender: &mut ChunkSender,
) -> Result<(), ManifestError> {
    let mut walk = Walk {
        selection,
        patches: BTreeSet::new(),
        visited: BTreeSet::new(),
        links: VecDeque::new(),
        hidden: VecDeque::new(),
        empty: BTreeSet::new(),
        skipped: BTreeSet::new(),
        sender,
    };

    for path in paths {
        walk.read_named_path(path)?;
    }
    walk.read_deferred_directories()?;

    match walk.empty.first() {
        Some(path) => Err(ManifestError::EmptyDirectory(path.display().to_string())),
        None => Ok(()),
    }
}

/// Whether a path resolves to a place outside `root`. `None` if either cannot be resolved.
fn points_outside(path: &Path, root: &Path) -> Option<bool> {
    Some(
        !path
            .canonicalize()
            .ok()?
            .starts_with(root.canonicalize().ok()?),
    )
}

const EXPLICIT: FileOrigin = FileOrigin {
    is_explicit: true,
    is_patch: false,
    is_hidden: false,
};

fn failed(path: &Path, source: io::Error) -> ManifestError {
    ManifestError::Io {
        path: path.display().to_string(),
        source,
    }
}

/// The name of a file in findings.
pub(crate) fn display_name(path: &Path) -> Arc<str> {
    let text = path.display().to_string();
    text.strip_prefix("./").unwrap_or(&text).into()
}

fn read_file(
    path: &Path,
    origin: FileOrigin,
    sender: &mut ChunkSender,
) -> Result<(), ManifestError> {
    let name = display_name(path);
    let opened = match fs::metadata(path) {
        // Skip special files unless the user named them: opening a FIFO without a writer would block.
        Ok(metadata) if !metadata.is_file() && !origin.is_explicit => return Ok(()),
        Ok(metadata) => File::open(path).map(|opened| (opened, metadata.len())),
        Err(error) => Err(error),
    };

    let content = match opened {
        Ok((opened, size)) if size <= limits::FILE_BYTES => {
            return split(opened, &name, origin, sender);
        }
        Ok((opened, _)) => {
            let mut head = Vec::new();
            encoding::to_utf8(opened)
                .take(HEAD_BYTES as u64)
                .read_to_end(&mut head)
                .map_err(|error| failed(path, error))?;
            ChunkContent::TooLarge(head, limits::too_large("file", limits::FILE_BYTES))
        }
        Err(error) if origin.is_explicit => return Err(failed(path, error)),
        Err(error) => ChunkContent::Unreadable(error.to_string()),
    };

    sender.send(Chunk {
        file: name,
        line: 1,
        content,
        origin,
    });
    Ok(())
}

fn has_entry(entries: &[fs::DirEntry], name: &str) -> bool {
    entries.iter().any(|entry| entry.file_name() == name)
}

/// A directory to read, with the state that it inherits.
struct Directory<'a> {
    /// The directory that the user named.
    root: &'a Path,
    path: PathBuf,
    ignore_files: IgnoreFiles,
    /// The outermost directory around it that Git ignores or that is a symbolic link.
    foreign: Option<PathBuf>,
    origin: FileOrigin,
}

/// The state of a directory traversal.
struct Walk<'a> {
    selection: Selection<'a>,
    /// Directory symlinks still to follow.
    links: VecDeque<Directory<'a>>,
    /// Hidden directories still to read.
    hidden: VecDeque<Directory<'a>>,
    /// The root directories in which nothing has been found yet.
    empty: BTreeSet<&'a Path>,
    /// The directories whose other files were reported as skipped.
    skipped: BTreeSet<PathBuf>,
    /// The files that the kustomizations seen so far use as patches.
    patches: BTreeSet<PathBuf>,
    /// The canonical paths of visited directories, to detect symlink cycles and duplicate paths.
    visited: BTreeSet<PathBuf>,
    sender: &'a mut ChunkSender,
}

impl<'a> Walk<'a> {
    fn send(&mut self, path: &Path, content: ChunkContent, origin: FileOrigin) {
        self.sender.send(Chunk {
            file: display_name(path),
            line: 1,
            content,
            origin,
        });
    }

    /// Reads a path that the user named: standard input, a directory or a file.
    fn read_named_path(&mut self, path: &'a str) -> Result<(), ManifestError> {
        let before = self.sender.sent();
        if path == "-" {
            split(io::stdin().lock(), &"-".into(), EXPLICIT, self.sender)?;
            self.sender
                .require_chunks_since(before, ManifestError::EmptyStdin)?;
            return Ok(());
        }

        let path = Path::new(path);
        let is_directory = fs::metadata(path)
            .map_err(|error| failed(path, error))?
            .is_dir();
        if is_directory {
            self.empty.insert(path);
            let ignore_files =
                IgnoreFiles::above(&path.canonicalize().map_err(|error| failed(path, error))?);
            let root = Directory {
                root: path,
                path: path.to_owned(),
                ignore_files,
                foreign: None,
                origin: FileOrigin::default(),
            };
            if !self.read_directory(root)? {
                self.empty.remove(path);
            }
        } else if path.file_name().is_some_and(|name| {
            (self.selection.other_files)(&selected_as(path, Path::new(name)), EXPLICIT)
        }) {
            self.send(path, ChunkContent::OtherFile(path.to_owned()), EXPLICIT);
        } else {
            read_file(path, EXPLICIT, self.sender)?;
            self.sender.require_chunks_since(
                before,
                ManifestError::EmptyFile(path.display().to_string()),
            )?;
        }

        Ok(())
    }

    /// Reads the linked directories, and then the hidden ones.
    fn read_deferred_directories(&mut self) -> Result<(), ManifestError> {
        // Follow symlinks late, so that an exclusion under a link's path does not hide files in its target
        // directory. Hidden directories come last, so that one that is also named or linked is not hidden.
        while let Some(directory) = self.links.pop_front().or_else(|| self.hidden.pop_front()) {
            let root = directory.root;
            let path = directory.path.clone();
            let origin = directory.origin;

            match self.read_directory(directory) {
                // A root is not empty if it links to an outside directory that was already read through another
                // path.
                Ok(false) if points_outside(&path, root) == Some(true) => {
                    self.empty.remove(root);
                }
                Ok(_) => {}
                Err(error) if origin.is_hidden => {
                    self.send(
                        &path,
                        ChunkContent::UnreadableDirectory(error.to_string()),
                        origin,
                    );
                }
                Err(error) => return Err(error),
            }
        }

        Ok(())
    }

    /// Reads a directory recursively in name order. Returns `false` if it was already visited.
    fn read_directory(&mut self, directory: Directory<'a>) -> Result<bool, ManifestError> {
        let Directory {
            root,
            path,
            mut ignore_files,
            foreign,
            origin,
        } = directory;

        let exclude = self.selection.exclude;
        let failed = |error: io::Error| failed(&path, error);
        let canonical = path.canonicalize().map_err(failed)?;
        if !self.visited.insert(canonical.clone()) {
            return Ok(false);
        }

        let mut entries: Vec<_> = fs::read_dir(&path)
            .map_err(failed)?
            .collect::<Result<_, _>>()
            .map_err(failed)?;
        entries.sort_by_cached_key(fs::DirEntry::file_name);
        ignore_files.push(&canonical, ".gitignore");

        let is_chart = has_entry(&entries, "Chart.yaml");
        if is_chart && !exclude.matches(&path.join("Chart.yaml")) {
            self.send(
                &path.join("Chart.yaml"),
                ChunkContent::Chart(path.clone()),
                origin,
            );
        }
        self.find_kustomization(&path, &entries, origin);

        for entry in entries {
            let child = entry.path();
            if exclude.matches(&child) {
                continue;
            }

            let file_name = entry.file_name();
            let kind = entry.file_type().map_err(failed)?;
            // A dangling symlink is treated as a file, and reported as unreadable if it is named like a
            // manifest.
            let is_directory = kind.is_dir() || kind.is_symlink() && child.is_dir();
            let is_own = || {
                foreign.is_none()
                    && !kind.is_symlink()
                    && !ignore_files.ignores(&canonical.join(&file_name), is_directory)
            };

            if is_directory {
                // A chart's templates are not manifests. Its subcharts are detected by their own Chart.yaml.
                if !(exclude.matches_directory(&child) || is_chart && file_name == "templates") {
                    let ignore_files = ignore_files.clone();
                    let foreign = (!is_own()).then(|| foreign.as_ref().unwrap_or(&child).clone());
                    let child = Directory {
                        root,
                        path: child,
                        ignore_files,
                        foreign,
                        origin,
                    };
                    self.enter(child, &file_name.to_string_lossy(), kind.is_symlink())?;
                }
            } else if is_named_like_a_manifest(&child) {
                self.empty.remove(root);
                let is_patch = !self.patches.is_empty()
                    && child
                        .canonicalize()
                        .is_ok_and(|child| self.patches.contains(&child));
                read_file(&child, FileOrigin { is_patch, ..origin }, self.sender)?;
            } else if kind.is_file() {
                self.select_other_file(&child, root, foreign.as_deref(), origin, is_own);
            }
        }

        Ok(true)
    }

    /// Reports a directory's kustomization file, if it has one, and records the patches that it names.
    fn find_kustomization(&mut self, path: &Path, entries: &[fs::DirEntry], origin: FileOrigin) {
        if let Some(file) = KUSTOMIZATION_FILES
            .into_iter()
            .find(|name| has_entry(entries, name))
            .map(|name| path.join(name))
            && file.is_file()
        {
            self.patches.extend(patches_of(path, &file));
            if !self.selection.exclude.matches(&file) {
                self.send(&file, ChunkContent::Kustomization(file.clone()), origin);
            }
        }
    }

    /// Sends a file that is not a manifest if the selection includes it. Reports it as skipped if only its place
    /// excludes it. `is_own` tells whether neither it nor a directory above it is a symbolic link or ignored by Git.
    fn select_other_file(
        &mut self,
        file: &Path,
        root: &Path,
        foreign: Option<&Path>,
        origin: FileOrigin,
        is_own: impl Fn() -> bool,
    ) {
        let below = file.strip_prefix(root).unwrap_or(file);
        let file_name = file.file_name().unwrap_or_default();
        let may_be_script =
            foreign.is_none() && !(self.selection.other_files)(Path::new(file_name), origin);
        let name = if may_be_script && is_script(file) {
            below.with_extension("sh")
        } else {
            below.to_owned()
        };

        let is_selected = (self.selection.other_files)(&name, origin);
        if is_selected && is_own() {
            self.empty.remove(root);
            self.send(file, ChunkContent::OtherFile(file.to_owned()), origin);
        } else if is_selected && foreign.is_none() {
            self.send(file, ChunkContent::IgnoredFile, origin);
        } else if name
            .file_name()
            .is_some_and(|name| (self.selection.other_files)(Path::new(name), origin))
        {
            if foreign.is_none() {
                self.send(file, ChunkContent::SkippedFile(name.clone()), origin);
            }
            self.report_skipped(root, &root.join(name), foreign, origin);
        }
    }

    /// Reports, once, the directory because of which a file was not selected.
    fn report_skipped(
        &mut self,
        root: &Path,
        file: &Path,
        foreign: Option<&Path>,
        origin: FileOrigin,
    ) {
        let (Some(name), Ok(below)) = (file.file_name(), file.strip_prefix(root)) else {
            return;
        };

        if file
            .ancestors()
            .any(|directory| self.skipped.contains(directory))
        {
            return;
        }

        let hides =
            |directory: &&Path| !(self.selection.other_files)(&directory.join(name), origin);
        let by_name = below
            .ancestors()
            .skip(1)
            .take_while(hides)
            .last()
            .map(|directory| root.join(directory));

        let (directory, cause) = match (foreign, by_name) {
            (Some(foreign), _) => (foreign.to_owned(), "a symbolic link or ignored by Git"),
            (None, Some(directory)) => (directory, "named like tests or other projects' code"),
            (None, None) => return,
        };

        let reason = format!(
            "{cause}, so its source code was not searched: audit it separately, or exclude it"
        );
        self.send(&directory, ChunkContent::SkippedDirectory(reason), origin);
        self.skipped.insert(directory);
    }

    /// Reads, defers or skips a subdirectory.
    fn enter(
        &mut self,
        mut child: Directory<'a>,
        name: &str,
        is_link: bool,
    ) -> Result<(), ManifestError> {
        if !name.starts_with('.') {
            if is_link {
                self.links.push_back(child);
            } else {
                self.read_directory(child)?;
            }
        // A mounted ConfigMap repeats its files in `..data`.
        } else if self.selection.hidden_directories
            && !TOOL_DIRECTORIES.contains(&name)
            && !name.starts_with("..")
        {
            child.origin.is_hidden = true;
            if child.foreign.is_none() {
                self.hidden.push_back(child);
            } else {
                let reason = "it is hidden, and is a symbolic link or ignored by Git: to read it, pass its path";
                self.send(
                    &child.path,
                    ChunkContent::SkippedDirectory(reason.to_owned()),
                    child.origin,
                );
            }
        }

        Ok(())
    }
}

/// The `name` by which a file that the user names is selected. A script without an extension counts as a shell script.
fn selected_as(file: &Path, name: &Path) -> PathBuf {
    let may_be_script = name
        .extension()
        .is_none_or(|extension| ["cgi", "fcgi", "cron"].iter().any(|own| extension == *own));
    if may_be_script && is_script(file) {
        name.with_extension("sh")
    } else {
        name.to_owned()
    }
}

fn is_script(file: &Path) -> bool {
    let mut start = [0; 2];
    // Opening a FIFO would block, and reading it would consume its input.
    file.is_file()
        && File::open(file)
            .and_then(|file| encoding::to_utf8(file).read_exact(&mut start))
            .is_ok()
        && start == *b"#!"
}

fn is_named_like_a_manifest(path: &Path) -> bool {
    let is_known = |extension: &OsStr| {
        ["yaml", "yml", "json"]
            .iter()
            .any(|known| extension.eq_ignore_ascii_case(known))
    };
    path.ends_with("Kustomization") || path.extension().is_some_and(is_known)
}

/// The patch files of a kustomization. They contain partial objects rather than manifests.
fn patches_of(folder: &Path, file: &Path) -> Vec<PathBuf> {
    let mut text = String::new();
    // Errors are reported later, when the file is read as a manifest.
    let read = File::open(file).and_then(|file| {
        encoding::to_utf8(file)
            .take(1 << 20)
            .read_to_string(&mut text)
    });
    let Some(value) = read.ok().and_then(|_| parse_value(&text)) else {
        return Vec::new();
    };

    let list = |field: &str| {
        value
            .get(field)
            .and_then(Value::as_array)
            .into_iter()
            .flatten()
    };

    let plain = list("patchesStrategicMerge").filter_map(Value::as_str);
    let by_path = list("patches")
        .chain(list("patchesJson6902"))
        .filter_map(|patch| patch.get("path")?.as_str());

    plain
        .chain(by_path)
        .filter_map(|path| folder.join(path).canonicalize().ok())
        .collect()
}
