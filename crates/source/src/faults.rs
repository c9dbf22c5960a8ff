//! Finds the locks that exclude nobody, because each process has its own.

use std::{cell::OnceCell, ops::Range, path::Path, rc::Rc, sync::LazyLock};

use fencedlock_catalog::systems::Language;
use memchr::memmem;

use super::{
    call::Call,
    clients::ProjectClients,
    codebase::{Codebase, FileCache, FileId, remembered},
    label::MAX_OCCURRENCES,
    lexer::SourceText,
    names,
    scan::FileScan,
    syntax::{LazyRegex, compile, is_match, lossy},
    template::{NameTemplate, Part},
};

/// The setting with which a framework chooses the store of its locks.
struct Setting {
    language: Language,
    /// The library of the locks, or `None` for those in the framework's default cache.
    library: Option<&'static str>,
    /// Whether a choice only applies to its own file, because the framework's setting is not in source code.
    is_per_file: bool,
    /// A word that each file with the setting has.
    word: &'static str,
    /// Matches each place that chooses a store. Its first group is present if that store is local.
    choice: &'static str,
}

const SETTINGS: &[Setting] = &[
    Setting {
        language: Language::Python,
        library: None,
        is_per_file: false,
        word: "CACHE",
        choice: concat!(
            r#"\bCACHES\b[^=\n]*=(?:\s*\{(?:[^{}]|\{[^{}]*\})*?["']default["']\s*:\s*\{[^{}]*?BACKEND["']\s*:\s*["'][\w.]+\.(LocMemCache|DummyCache))?"#,
            r#"|\bCACHES\.update\(|\bCACHE_TYPE\b\W*?[=:]\s*(?:["'](SimpleCache|simple|NullCache|null)["'])?"#,
        ),
    },
    Setting {
        language: Language::Ruby,
        library: None,
        is_per_file: false,
        word: "cache_store",
        choice: r"\bcache_store\s*=\s*(?::(memory_store|null_store|file_store))?",
    },
    Setting {
        language: Language::Php,
        library: None,
        is_per_file: false,
        word: "'stores'",
        choice: r"'default'\s*=>\s*(?:'(array|null|file|apc)')?",
    },
    Setting {
        language: Language::Php,
        library: Some("Symfony Lock"),
        is_per_file: true,
        word: "Lock\\Store",
        choice: concat!(
            r"\bnew (?:(InMemoryStore|NullStore|FlockStore|SemaphoreStore)|\w+Store)\b",
            // A container may create any store whose class it is given.
            r"|\b\w+Store::class\b",
        ),
    },
    Setting {
        language: Language::Java,
        library: Some("Spring Integration LockRegistry"),
        is_per_file: false,
        word: "LockRegistry",
        choice: r"\b(?:(DefaultLockRegistry|PassThruLockRegistry)|(?:Redis|Jdbc|Zookeeper|Hazelcast|DynamoDb)LockRegistry)\(",
    },
    Setting {
        language: Language::Java,
        library: Some("ShedLock"),
        is_per_file: false,
        word: "LockProvider",
        choice: r"\b(?:(InMemoryLockProvider)|[A-Z]\w+LockProvider)\(",
    },
];

/// The words in the names of files and folders whose settings are not those of production.
const OTHER_ENVIRONMENTS: &[&str] = &[
    "dev",
    "development",
    "local",
    "test",
    "testing",
    "ci",
    "staging",
];

/// The search for faults, which reads each setting once. It reports a fault only if the code leaves no doubt.
pub(super) struct Faults<'a> {
    codebase: &'a Codebase<'a>,
    local_stores: [OnceCell<Vec<(FileId, String)>>; SETTINGS.len()],
    /// The values that a file assigns to a receiver.
    values: FileCache<Rc<[Range<usize>]>>,
}

impl<'a> Faults<'a> {
    pub(super) fn new(codebase: &'a Codebase<'a>) -> Self {
        Self {
            codebase,
            local_stores: Default::default(),
            values: FileCache::default(),
        }
    }

    /// The reason why the lock `name` excludes nobody, with the fix. `library` is the call of its library.
    pub(super) fn of(
        &self,
        library: &Call,
        name: &NameTemplate,
        projects: &ProjectClients,
    ) -> Option<String> {
        static RANDOM: LazyRegex = LazyLock::new(|| {
            compile(concat!(
                r"\A(?:str\()?[\w.]*\b(?:uuid[14]|uuidv4|randomUUID|uuid\.New(?:String)?|Guid\.NewGuid|uniqid|Math\.random)\(",
                r"|\ASecureRandom\.",
            ))
        });

        let is_random =
            |part: &Part| matches!(part, Part::Variable { shown, .. } if is_match(&RANDOM, shown));
        if name.is_specific() && name.0.iter().any(is_random) {
            return Some(
                "its name contains a new random value: name it after the resource that it protects"
                    .to_owned(),
            );
        }

        let store = self
            .configured_store(library, projects)
            .or_else(|| self.receiver_store(library))?;
        Some(format!(
            "its store, {store}, is local to each process or host: use a shared one, such as Redis"
        ))
    }

    /// The local store that a setting of the call's own program chooses.
    fn configured_store(&self, call: &Call, projects: &ProjectClients) -> Option<String> {
        let files = self.codebase.files;
        let FileScan { name, language, .. } = &files[call.file];

        let applies = |setting: &Setting| {
            setting.language == language.family()
                && setting.library.map_or_else(
                    || self.uses_default_cache(call),
                    |own| own == &*call.api.library,
                )
        };
        let index = SETTINGS.iter().position(applies)?;

        let is_own = |other: FileId| {
            if SETTINGS[index].is_per_file {
                return other == call.file;
            }
            let program = projects.programs(*language, &files[other].name).next();
            program.is_none_or(|(directory, _)| Path::new(&**name).starts_with(directory))
        };

        let stores = self.local_stores[index].get_or_init(|| self.local_choices(&SETTINGS[index]));
        stores
            .iter()
            .find(|(other, _)| is_own(*other))
            .map(|(_, store)| store.clone())
    }

    fn uses_default_cache(&self, call: &Call) -> bool {
        let text = self.codebase.text(call.file);
        let start = text.word_before(call.end).start;
        let before = text.bare[..start].trim_ascii_end();

        match text.language {
            Language::Ruby => before.ends_with(b"Rails.cache."),
            Language::Php => before.ends_with(b"Cache::") || before.ends_with(b"cache()->"),
            _ => {
                let is_flask =
                    |value: &Range<usize>| text.bare[value.clone()].starts_with(b"Cache(");
                &*call.api.store == "cache"
                    && !before.ends_with(b".cache.")
                    && self
                        .assigned_values(call.file, "cache")
                        .iter()
                        .all(is_flask)
            }
        }
    }

    /// The local store that the call's own line names, or each value of its receiver.
    fn receiver_store(&self, call: &Call) -> Option<String> {
        static LOCAL: LazyRegex = LazyLock::new(|| {
            compile(
                r#"LocMemCache|SimpleCache|MemoryStore|(?i:fake_?(?:strict)?redis|redis_?mock)|DefaultLockRegistry|store\(['"]array"#,
            )
        });

        let text = self.codebase.text(call.file);
        let local = |code: &[u8]| Some(lossy(LOCAL.as_ref()?.find(code)?.as_bytes()));
        local(&text.code[text.line_start(call.end)..call.end]).or_else(|| {
            let receiver = text.text(text.receiver(text.word_before(call.end).start)?);
            let values = self.assigned_values(call.file, &receiver);
            let store = |value: &Range<usize>| {
                // The arguments of a constructor say nothing about its type.
                let constructor = text.bare[value.clone()]
                    .split(|byte| *byte == b'(')
                    .next()?;
                local(constructor).filter(|_| !text.is_conditional(value.start))
            };
            values.iter().map(store).collect::<Option<Vec<_>>>()?.pop()
        })
    }

    fn assigned_values(&self, file: FileId, name: &str) -> Rc<[Range<usize>]> {
        remembered(&self.values, file, name, || {
            let text = self.codebase.text(file);
            let occurrences = text.occurrences(name.as_bytes()).take(MAX_OCCURRENCES);
            occurrences
                .filter_map(|at| text.assigned_value(at + name.len()))
                .collect()
        })
    }

    /// The files that always choose a local store, with the store and its place. Empty if any file chooses another.
    fn local_choices(&self, setting: &Setting) -> Vec<(FileId, String)> {
        static PROFILE: LazyRegex = LazyLock::new(|| compile(r"@(?:Profile|Conditional)"));

        let (choice, mut stores) = (compile(setting.choice), Vec::new());
        for (file, scan) in self.codebase.files.iter().enumerate() {
            if scan.language.family() != setting.language
                || memmem::find(&scan.text, setting.word.as_bytes()).is_none()
            {
                continue;
            }

            let text = self.codebase.text(file);
            let mut parts = scan.name.rsplit('/').take(2);
            let is_production = !parts.any(|name| names::has_any(name, OTHER_ENVIRONMENTS))
                && !is_match(&PROFILE, &text.code);

            let mut first = None;
            for found in choice
                .iter()
                .flat_map(|choice| choice.captures_iter(&text.code))
            {
                let Some(store) = found.iter().skip(1).flatten().next() else {
                    return Vec::new();
                };
                if first.is_none() && is_production && !text.is_conditional(store.start()) {
                    let place = format!("{}:{}", scan.name, text.line(store.start()));
                    first = Some((file, format!("{} ({place})", lossy(store.as_bytes()))));
                }
            }

            stores.extend(first);
        }

        stores
    }
}

impl SourceText<'_> {
    /// Whether the line at `at`, or one that encloses it, has a condition.
    fn is_conditional(&self, at: usize) -> bool {
        static CONDITION: LazyRegex = LazyLock::new(|| {
            compile(r"\b(?:if|unless|else|elif|elsif|elseif|case|when|except|rescue|catch)\b| \? ")
        });
        self.enclosing_lines(at)
            .any(|line| is_match(&CONDITION, &self.bare[line]))
    }
}
