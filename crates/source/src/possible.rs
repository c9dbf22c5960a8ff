//! Ranks the possible locks: the calls and dependencies whose names suggest a lock, and that no pattern explains.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, HashMap, HashSet},
    ops::Range,
};

use fencedlock_catalog::{findings::object::SourceLocation, systems::catalog};
use fencedlock_core::util::text::normalized;

use super::{
    api::keeps_locks_in_rows,
    codebase::{Codebase, FileId},
    dependencies::DependencyFile,
    lexer::IN_STRING,
    mentions::{self, Mention},
    name::Evaluator,
    names,
    patterns::Wrapper,
    settings::Settings,
};

/// The least evidence with which a call is listed.
const MIN_WEIGHT: i32 = 2;
/// The evidence of a pattern that also matches other uses of a key or a row.
pub(super) const PATTERN_WEIGHT: i32 = 4;
const DEPENDENCY_WEIGHT: i32 = 7;
/// The number of calls whose lock's name is derived. Each may need a search of all files.
const MAX_NAMED_CALLS: usize = 200;

#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum PossibleKind {
    Call,
    Dependency,
}

/// A function or a dependency that may take a lock. It causes no finding.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PossibleLock {
    /// The function as `wrappers` and `notLocks` name it, or the dependency.
    pub name: String,
    pub kind: PossibleKind,
    /// The store, or `unknown`.
    pub(super) store: String,
    /// The value of `name` in its entry of `wrappers`, if it needs one.
    pub(super) name_argument: Option<String>,
    pub(super) weight: i32,
    pub sites: Vec<PossibleSite>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PossibleSite {
    pub place: SourceLocation,
    /// The enclosing function.
    pub function: Option<String>,
    /// The lock's name, if the call shows one.
    pub lock: Option<String>,
}

impl PossibleLock {
    /// The number of possible locks that a report for people shows.
    pub const MAX_SHOWN: usize = 10;

    /// Whether it would be a row that names its owner.
    pub fn is_row(&self) -> bool {
        self.kind == PossibleKind::Call && keeps_locks_in_rows(&self.store)
    }

    /// The entry of `wrappers` that confirms it.
    pub fn confirmation(&self) -> String {
        match self.kind {
            PossibleKind::Dependency => format!("{{call: FUNCTION, lock: {}}}", self.store),
            PossibleKind::Call => {
                let name = self.name_argument.as_ref();
                let name = name.map_or_default(|argument| format!(", name: {argument}"));
                format!("{{call: {}, lock: {}{name}}}", self.dismissal(), self.store)
            }
        }
    }

    /// The entry of `notLocks` that dismisses it.
    pub fn dismissal(&self) -> String {
        let is_plain = self
            .name
            .starts_with(|c: char| c.is_ascii_alphabetic() || c == '_');
        if is_plain {
            self.name.clone()
        } else {
            format!("\"{}\"", self.name)
        }
    }
}

/// The code that the known locks account for.
#[derive(Default)]
pub(super) struct Explained {
    /// The lines with a known call.
    pub(super) lines: HashSet<(FileId, u32)>,
    /// The functions with a known call, by their start, and whether they are helpers.
    pub(super) scopes: HashMap<(FileId, usize), bool>,
    /// The names of the functions that take a known lock for their own work.
    pub(super) functions: HashSet<String>,
    /// The functions that the project has confirmed as wrappers.
    pub(super) wrappers: Vec<Wrapper>,
    /// The variables and fields that hold a known lock.
    pub(super) handles: HashSet<(FileId, String)>,
}

impl Explained {
    fn covers(&self, codebase: &Codebase<'_>, file: FileId, mention: &Mention) -> bool {
        let text = codebase.text(file);
        let scope = text.scope(mention.end);
        let owner = scope
            .owner
            .as_deref()
            .unwrap_or_else(|| codebase.module(file));

        let is_wrapper = |name: &str| {
            self.wrappers
                .iter()
                .any(|own| own.is_function(Some(owner), name))
        };

        let is_string = |argument: &Range<usize>| {
            text.bare[argument.clone()]
                .iter()
                .take(3)
                .any(|byte| *byte == IN_STRING)
        };
        let has_own_key = || {
            text.split(mention.arguments.clone().unwrap_or_default(), b',')
                .iter()
                .any(is_string)
        };

        self.lines.contains(&(file, text.line(mention.end)))
            || mention.receiver.as_ref().is_some_and(|name| self.handles.contains(&(file, name.clone())))
            || scope.function.as_deref().is_some_and(is_wrapper)
            // A function that receives code may be a helper that was not recognised.
            || self.functions.contains(&mention.function) && !mention.passes_code
            || self.scopes.get(&(file, scope.start)).is_some_and(|is_helper| {
                *is_helper || !mentions::is_specific(&mention.function) && mention.weight <= PATTERN_WEIGHT + 1 && !has_own_key()
            })
    }
}

/// All possible locks, the most likely first. `constructors` are the classes that receive the name of a lock, and
/// `from_patterns` the calls that a pattern suggests.
pub(super) fn rank<'a>(
    codebase: &'a Codebase<'a>,
    explained: &Explained,
    constructors: Vec<PossibleLock>,
    from_patterns: Vec<PossibleLock>,
    dependencies: &[DependencyFile],
    settings: &Settings<'_>,
) -> Vec<PossibleLock> {
    let mut by_name: BTreeMap<String, PossibleLock> = BTreeMap::new();
    let all = constructors
        .into_iter()
        .chain(calls(codebase, explained, settings))
        .chain(from_patterns);
    for found in all.chain(unexplained_dependencies(codebase, explained, dependencies)) {
        if let Some(known) = by_name.get_mut(&found.name) {
            known.weight = known.weight.max(found.weight);
            known.sites.extend(found.sites);
        } else if !settings.dismisses_name(&found.name) {
            by_name.insert(found.name.clone(), found);
        }
    }

    let mut locks: Vec<_> = by_name.into_values().collect();
    for lock in &mut locks {
        let mut seen = HashSet::new();
        lock.sites.retain(|site| seen.insert(site.place.clone()));
    }

    locks.sort_by_key(|lock| Reverse((lock.weight, lock.sites.len())));
    locks
}

fn calls<'a>(
    codebase: &'a Codebase<'a>,
    explained: &Explained,
    settings: &Settings<'_>,
) -> Vec<PossibleLock> {
    let all = || {
        let files = codebase.files.iter().enumerate();
        files.flat_map(|(file, scan)| scan.mentions.iter().map(move |mention| (file, mention)))
    };

    // A function's definition is better evidence than its calls, so its weight is added to theirs.
    let mut definitions: HashMap<&str, i32> = HashMap::new();
    for (_, mention) in all().filter(|(_, own)| own.arguments.is_none() && own.weight != 0) {
        let weight = definitions
            .entry(&mention.function)
            .or_insert(mention.weight);
        *weight = mention.weight.max(*weight);
    }

    let weigh = |mention: &Mention| {
        let defined = definitions
            .get(&*mention.function)
            .copied()
            .unwrap_or_default();
        let is_same_function = mention.call == mention.function;
        mention.weight
            + if is_same_function {
                defined
            } else {
                defined.clamp(0, 1)
            }
    };

    let mut found: Vec<_> = all()
        .filter(|(_, mention)| mention.arguments.is_some() && weigh(mention) >= MIN_WEIGHT)
        .filter(|(file, mention)| !explained.covers(codebase, *file, mention))
        .filter(|(file, mention)| !constructs_library(codebase, *file, mention))
        .filter(|(file, mention)| !settings.dismisses_call(codebase.text(*file), mention.end))
        .collect();
    found.sort_by_key(|(_, mention)| Reverse(weigh(mention)));

    let describe = |(rank, (file, mention)): (usize, (FileId, &Mention))| {
        describe_call(
            codebase,
            file,
            mention,
            weigh(mention),
            rank < MAX_NAMED_CALLS,
        )
    };

    found.into_iter().enumerate().map(describe).collect()
}

/// Whether a call constructs the client of a known library, as `new Redlock(…)` and `Redlock::Client.new(…)` do. It
/// receives servers, and no name.
fn constructs_library(codebase: &Codebase<'_>, file: FileId, mention: &Mention) -> bool {
    let class = match &mention.receiver {
        Some(class) if ["new", "create"].contains(&&*normalized(&mention.function)) => class,
        _ if mention.function.starts_with(char::is_uppercase) => &mention.function,
        _ => return false,
    };

    let name = normalized(class);
    let name = name.trim_start_matches("aio");
    let mut libraries = catalog().source_patterns().map(|(library, _)| library);
    let is_own = || {
        let declaration = format!("class {class}");
        let files = codebase.files_with(file, class);
        files
            .iter()
            .any(|own| codebase.mentions(*own, &declaration))
    };

    libraries.any(|library| !library.contains(' ') && normalized(library) == name) && !is_own()
}

/// Describes a call as a possible lock. `derives_name` also evaluates the lock's name, which is expensive.
fn describe_call<'a>(
    codebase: &'a Codebase<'a>,
    file: FileId,
    mention: &Mention,
    weight: i32,
    derives_name: bool,
) -> PossibleLock {
    let text = codebase.text(file);
    let arguments = mention.arguments.clone().unwrap_or_default();
    let lock = derives_name
        .then(|| Evaluator::new(codebase).likely_name(file, &arguments))
        .flatten();
    let place = SourceLocation {
        file: codebase.files[file].name.clone(),
        line: text.line(mention.end),
        context: None,
    };

    PossibleLock {
        name: mention.call.clone(),
        kind: PossibleKind::Call,
        store: store_in(&mention.call).to_owned(),
        name_argument: text
            .split(arguments, b',')
            .is_empty()
            .then(|| "false".to_owned()),
        weight,
        sites: vec![PossibleSite {
            place,
            function: text.function_name(mention.end),
            lock: lock.and_then(|name| name.show()),
        }],
    }
}

/// The lock libraries that no file with a known lock imports.
fn unexplained_dependencies(
    codebase: &Codebase<'_>,
    explained: &Explained,
    files: &[DependencyFile],
) -> Vec<PossibleLock> {
    const IN_PROCESS: &[&str] = &[
        "async", "await", "file", "filelock", "scroll", "focus", "wake", "api", "gradle", "plugin",
        "maven",
    ];

    let with_locks: HashSet<_> = explained.lines.iter().map(|(file, _)| *file).collect();
    let known = std::cell::LazyCell::new(|| {
        with_locks
            .iter()
            .map(|file| normalized(&String::from_utf8_lossy(&codebase.files[*file].text)))
            .collect::<Vec<_>>()
    });

    let mut found = Vec::new();
    for file in files {
        for (name, line) in file.dependencies.iter().chain(&file.development) {
            let has_lock_word = |part: &&str| {
                names::words(part)
                    .iter()
                    .any(|word| mentions::is_lock_word(word))
            };
            let Some(part) = name.rsplit(['/', ':']).find(has_lock_word) else {
                continue;
            };

            // The modules of ShedLock share its name, which `lock` alone would not show.
            let own_word = names::words(part)
                .into_iter()
                .find(|word| word.contains("lock") && !word.starts_with("lock"));
            let imported = own_word.unwrap_or_else(|| normalized(part));
            if names::has_any(part, IN_PROCESS) || known.iter().any(|text| text.contains(&imported))
            {
                continue;
            }

            let place = SourceLocation {
                file: file.name.clone(),
                line: *line,
                context: None,
            };
            found.push(PossibleLock {
                name: name.clone(),
                kind: PossibleKind::Dependency,
                store: store_in(name).to_owned(),
                name_argument: None,
                weight: DEPENDENCY_WEIGHT,
                sites: vec![PossibleSite {
                    place,
                    function: None,
                    lock: None,
                }],
            });
        }
    }

    found
}

/// The store that a name mentions.
fn store_in(name: &str) -> &'static str {
    const STORES: &[(&str, &str)] = &[
        ("redis", "Redis"),
        ("redlock", "Redis"),
        ("pglock", "PostgreSQL"),
        ("postgres", "PostgreSQL"),
        ("mysql", "MySQL"),
        ("mongo", "MongoDB"),
        ("dynamo", "DynamoDB"),
        ("etcd", "etcd"),
    ];

    let name = normalized(name);
    STORES
        .iter()
        .find(|(word, _)| name.contains(word))
        .map_or("unknown", |(_, store)| store)
}
