//! Describes the lock at `--source FILE:LINE`, with what the audit finds there, and reads the build files of its project.

use std::{
    collections::BTreeSet,
    fmt, fs,
    path::{Component, Path, PathBuf},
    str::FromStr,
};

use fencedlock_audit::{
    manifests::Exclude,
    scan::{ScanError, config::AuditConfig, files, files::ReadOptions, render::RenderOptions},
};
use fencedlock_catalog::{findings::object::SourceLocation, systems::Language};
use fencedlock_core::{api::TokenKind, util::text::plural};
use fencedlock_source::{
    Fenceable, GuardedDatabase, LockSite, SiteDeclaration, SourceKind, SourceLocks, StoreClients,
    files::kind_of_text,
};

use super::{choices::DatabaseType, declaration::Declaration, error::InitError};

/// The files that name a project's framework.
const BUILD_FILES: &[&str] = &[
    "manage.py",
    "requirements.txt",
    "pyproject.toml",
    "Pipfile",
    "setup.py",
    "setup.cfg",
    "pom.xml",
    "build.gradle",
    "build.gradle.kts",
    "go.mod",
    "Gemfile",
    "package.json",
    "Cargo.toml",
];

/// A place in source code as the audit prints it: `app/reports.py:12`.
#[derive(Clone, Debug)]
pub struct SourceRef {
    pub file: PathBuf,
    line: u32,
}

impl FromStr for SourceRef {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let parse = |(file, line): (&str, &str)| {
            Some(Self {
                file: file.into(),
                line: line.parse().ok()?,
            })
        };
        text.rsplit_once(':')
            .and_then(parse)
            .ok_or("use FILE:LINE, such as app/reports.py:12")
    }
}

impl fmt::Display for SourceRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.file.display(), self.line)
    }
}

/// A lock that the application's code takes.
#[derive(Debug)]
pub struct SourceLock {
    pub place: SourceRef,
    /// Its name, with the parts that are only known at run time in braces.
    pub name: Option<String>,
    pub(super) library: String,
    pub token: TokenKind,
    /// Whether the lock, or a possible lock at its place, is a row that the application's own statements write.
    pub(super) is_row: bool,
    /// `None` for a language that the audit does not read.
    pub(super) language: Option<Language>,
    clients: StoreClients,
    /// The audit's answer, given the database that the user has named.
    pub(super) fenceable: Fenceable,
    /// The project's function through which the library is called.
    pub(super) wrapper: Option<String>,
    /// The directory of its project, and the paths that the project's audit excludes.
    pub(super) project: (String, Exclude),
    /// All calls of the project that take a lock, among which an annotation's entries are looked up.
    project_sites: Vec<LockSite>,
    /// The entries of the annotation that declares all of its calls.
    pub(super) references: Vec<String>,
    /// The places of its other calls.
    pub(super) other_calls: Vec<String>,
    /// The note for a place at which the audit finds no lock.
    pub(super) not_found: Option<String>,
    /// The name and lower-case text of the source file and of the build files above it, the nearest first.
    pub files: Vec<(String, String)>,
}

impl SourceLock {
    /// Those of its `references` that a FencedLock declares.
    pub(super) fn calls_declared_by(&self, lock: &Declaration) -> Vec<&String> {
        let Some(declaration) =
            SiteDeclaration::read(&lock.id, &SourceLocation::default(), &lock.value)
        else {
            return Vec::new();
        };
        let mut sites = self.project_sites.clone();
        SiteDeclaration::apply(&[declaration], &mut sites);

        let is_declared = |id: &&String| {
            sites
                .iter()
                .any(|site| site.id == **id && site.declared_by.is_some())
        };
        self.references.iter().filter(is_declared).collect()
    }

    /// Whether its line is an annotation in Java or Kotlin.
    pub(super) fn is_java_annotation(&self) -> bool {
        let index = (self.place.line as usize).saturating_sub(1);
        let line = self
            .files
            .first()
            .and_then(|(_, text)| text.lines().nth(index));
        matches!(self.language, Some(Language::Java | Language::Kotlin))
            && line.is_some_and(|line| line.trim_start().starts_with('@'))
    }

    /// The database that the project's files suggest: MySQL if they name only its drivers.
    pub fn database_type(&self) -> DatabaseType {
        let is_mysql = self.clients.guarded_database() == Some(GuardedDatabase::MySql);
        if is_mysql {
            DatabaseType::MySql
        } else {
            DatabaseType::Postgres
        }
    }
}

/// Accepts any line of a file. What the audit finds there only adds the lock's name, library and other calls.
/// `database` is the type that the user has named.
pub fn read(
    place: &SourceRef,
    database: Option<DatabaseType>,
    config: &AuditConfig,
) -> Result<SourceLock, InitError> {
    let (canonical, text) = check_place(place)?;
    let directories = project_directories(&place.file);
    let root = directories
        .last()
        .map_or_else(|| ".".into(), |root| root.to_string_lossy());
    let (found, exclude) = find_sites(&root, config)?;

    let language = match kind_of_text(&place.file, &text) {
        Some(SourceKind::Supported(language)) => Some(language),
        _ => None,
    };
    let name = place.file.to_string_lossy();
    let clients = language.map_or_default(|own| {
        found
            .clients
            .of_file(own, name.trim_start_matches("./"), &text)
    });
    let database = database.map(|type_| match type_ {
        DatabaseType::Postgres => GuardedDatabase::Postgres,
        DatabaseType::MySql => GuardedDatabase::MySql,
    });

    let is_in_file =
        |site: &&LockSite| fs::canonicalize(&*site.place.file).is_ok_and(|file| file == canonical);
    let is_here = |site: &&LockSite| site.place.line == place.line && is_in_file(site);
    let unknown = SourceLock {
        place: place.clone(),
        name: None,
        library: "the application's own lock".to_owned(),
        token: TokenKind::None,
        is_row: false,
        language,
        clients,
        fenceable: Fenceable::in_source(language, clients, None, database),
        wrapper: None,
        project: (root.into_owned(), exclude),
        project_sites: found.sites.clone(),
        references: Vec::new(),
        other_calls: Vec::new(),
        not_found: None,
        files: read_files(&place.file, &directories),
    };

    if let Some(site) = found.sites.iter().find(is_here) {
        let others = same_lock(site, &found.sites, &directories);
        return Ok(SourceLock {
            name: site.name.clone().filter(|name| !name.is_empty()),
            wrapper: site.wrapper.clone(),
            other_calls: others
                .iter()
                .map(|other| format!("{}:{}", other.place.file, other.place.line))
                .collect(),
            ..with_calls(
                unknown,
                site,
                others.iter().copied().chain([site]),
                database,
            )?
        });
    }

    // A hold in a helper fences all of its callers.
    let in_helper = found.internals.iter().filter(is_here).find_map(|call| {
        let callers: Vec<_> = found
            .sites
            .iter()
            .filter(|site| site.helpers.contains(&call.own))
            .collect();
        (!callers.is_empty()).then_some((call, callers))
    });

    if let Some((call, callers)) = in_helper {
        return with_calls(unknown, call, callers.into_iter(), database);
    }

    Ok(SourceLock {
        is_row: has_possible_row(&found, &canonical, place.line),
        not_found: Some(not_found(place, found.sites.iter().filter(is_in_file))),
        ..unknown
    })
}

/// Whether a line may take a lock row. The user has confirmed it by naming the line.
fn has_possible_row(found: &SourceLocks, canonical: &Path, line: u32) -> bool {
    let rows = found.possible.iter().filter(|possible| possible.is_row());
    rows.flat_map(|possible| &possible.sites).any(|site| {
        site.place.line == line
            && fs::canonicalize(&*site.place.file).is_ok_and(|file| file == canonical)
    })
}

/// Returns the file's canonical path and its text, if the file has the line.
fn check_place(place: &SourceRef) -> Result<(PathBuf, Vec<u8>), InitError> {
    let file = place.file.display();
    let unreadable = |error| {
        InitError::Invalid(format!(
            "--source: {file}: {error}. Run init in the directory of the project"
        ))
    };
    let text = fs::read(&place.file).map_err(unreadable)?;

    let lines = String::from_utf8_lossy(&text).lines().count();
    if !(1..=lines).contains(&(place.line as usize)) {
        return Err(InitError::Invalid(format!(
            "--source: {file} has {}: name the one that takes the lock",
            plural(lines, "line")
        )));
    }

    Ok((fs::canonicalize(&place.file).map_err(unreadable)?, text))
}

/// Adds the library of `site`, and the declaration of `calls`.
fn with_calls<'a>(
    lock: SourceLock,
    site: &LockSite,
    calls: impl Iterator<Item = &'a LockSite>,
    database: Option<GuardedDatabase>,
) -> Result<SourceLock, InitError> {
    let fenceable =
        Fenceable::in_source(Some(site.language), site.clients, Some(&site.api), database);
    let obstacle = match fenceable {
        Fenceable::ByApiServer | Fenceable::MayElect => {
            Some("it elects a leader on a Lease: pass --lease instead of --source".to_owned())
        }
        Fenceable::NotNeeded | Fenceable::JobOption => Some(fenceable.advice(site.api.token)),
        Fenceable::Yes(_)
        | Fenceable::Unknown
        | Fenceable::NoGuard(_)
        | Fenceable::NoLibrary(_) => None,
    };

    if let Some(obstacle) = obstacle {
        return Err(InitError::Invalid(format!(
            "--source: the lock at {} is not fenced this way: {obstacle}",
            lock.place
        )));
    }

    let references: BTreeSet<_> = calls.map(|call| call.id.clone()).collect();
    Ok(SourceLock {
        fenceable,
        clients: site.clients,
        library: site.api.library.to_string(),
        token: site.api.token,
        is_row: site.api.is_row(),
        references: references.into_iter().collect(),
        ..lock
    })
}

/// The other calls that take the lock of `site`.
fn same_lock<'a>(
    site: &LockSite,
    sites: &'a [LockSite],
    directories: &[&Path],
) -> Vec<&'a LockSite> {
    let module = directories
        .iter()
        .find(|directory| has_build_file(directory));
    let module = module.and_then(|directory| fs::canonicalize(directory).ok());

    let is_in_module = |other: &LockSite| {
        let file = fs::canonicalize(&*other.place.file);
        module
            .as_ref()
            .is_none_or(|module| file.is_ok_and(|file| file.starts_with(module)))
    };

    let is_same_lock = |other: &&LockSite| {
        // One LockProvider serves all tasks of an application.
        let has_same_provider = &*site.api.store == "ShedLock" && is_in_module(other);
        other.place != site.place
            && other.api.store == site.api.store
            && (other.id == site.id || has_same_provider)
    };
    sites.iter().filter(is_same_lock).collect()
}

/// The directories from a file's own up to its project's. That is the repository's root, or else the current
/// directory, or for a file outside it the nearest one with a build file.
fn project_directories(file: &Path) -> Vec<&Path> {
    let mut directories: Vec<_> = file
        .ancestors()
        .skip(1)
        .map(|directory| {
            if directory.as_os_str().is_empty() {
                Path::new(".")
            } else {
                directory
            }
        })
        .collect();

    let is_inside = file
        .components()
        .all(|part| matches!(part, Component::Normal(_) | Component::CurDir));
    if file.is_relative() && !is_inside {
        directories
            .retain(|directory| directory.file_name().is_some() || directory.ends_with(".."));
    }

    let position =
        |is_root: fn(&Path) -> bool| directories.iter().position(|directory| is_root(directory));
    let root = position(|directory| directory.join(".git").exists())
        .or_else(|| is_inside.then_some(directories.len()))
        .or_else(|| position(has_build_file));
    directories.truncate(root.unwrap_or_default() + 1);
    directories
}

fn has_build_file(directory: &Path) -> bool {
    BUILD_FILES
        .iter()
        .any(|name| directory.join(name).is_file())
}

/// Searches a whole project, because a call may take its lock through a function in another file. Also returns
/// the paths that the project excludes.
fn find_sites(root: &str, config: &AuditConfig) -> Result<(SourceLocks, Exclude), ScanError> {
    let patterns = config.patterns();
    let exclude = Exclude::new(&config.exclude)?;
    let options = ReadOptions {
        exclude: &exclude,
        namespace: config.default_namespace(),
        patterns: Some(&patterns),
        render: RenderOptions {
            timeout: None,
            charts: &[],
            values: &[],
            progress: &|_, _, _| {},
        },
    };

    let found = files::read(&[root.to_owned()], &options)?.source;
    Ok((found, exclude))
}

fn not_found<'a>(place: &SourceRef, in_file: impl Iterator<Item = &'a LockSite>) -> String {
    let lines: Vec<_> = in_file.map(|site| site.place.line.to_string()).collect();
    let others = if lines.is_empty() {
        String::new()
    } else {
        format!(
            " If you meant one that it finds, delete the generated files, and run init again with one of these lines: {}.",
            lines.join(", ")
        )
    };
    format!(
        "The audit finds no lock at {place}, so find the lock's other calls yourself: each needs the same change.{others}"
    )
}

fn read_files(source: &Path, directories: &[&Path]) -> Vec<(String, String)> {
    let build_files = directories
        .iter()
        .flat_map(|directory| BUILD_FILES.iter().map(|name| directory.join(name)));

    [source.to_owned()]
        .into_iter()
        .chain(build_files)
        .filter(|path| path.is_file())
        .filter_map(|path| read_file(&path))
        .collect()
}

/// The name and the lower-case text of a file, if it can be read.
fn read_file(path: &Path) -> Option<(String, String)> {
    let text = String::from_utf8_lossy(&fs::read(path).ok()?).to_ascii_lowercase();
    // go.mod also lists the drivers of other modules.
    let text = text
        .split_inclusive('\n')
        .filter(|line| !line.contains("// indirect"))
        .collect::<String>();
    Some((path.file_name()?.to_string_lossy().into_owned(), text))
}
