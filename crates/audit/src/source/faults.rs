//! Finds the locks that exclude nobody, because each process has its own.

use std::{cell::OnceCell, path::Path, sync::LazyLock};

use fencedlock_catalog::systems::Language;
use memchr::memmem;

use super::{
    api::LockApi,
    codebase::{Codebase, FileId},
    names,
    syntax::{LazyRegex, compile, is_match, lossy},
    template::{NameTemplate, Part},
};

/// The setting with which a framework chooses the store of its locks.
struct Setting {
    language: Language,
    /// The library of the locks, or `None` for those in the framework's default cache.
    library: Option<&'static str>,
    /// A word that each file with the setting has.
    word: &'static str,
    /// Matches each place that chooses a store. Its first group is present if that store is local.
    choice: &'static str,
}

const SETTINGS: &[Setting] = &[
    Setting {
        language: Language::Python,
        library: None,
        word: "CACHE",
        choice: concat!(
            r#"\bCACHES\b[^=\n]*=(?:\s*\{(?:[^{}]|\{[^{}]*\})*?["']default["']\s*:\s*\{[^{}]*?BACKEND["']\s*:\s*["'][\w.]+\.(LocMemCache|DummyCache))?"#,
            r#"|\bCACHE_TYPE\b\W*?[=:]\s*(?:["'](SimpleCache|simple|NullCache|null)["'])?"#,
        ),
    },
    Setting {
        language: Language::Ruby,
        library: None,
        word: "cache_store",
        choice: r"\bcache_store\s*=\s*(?::(memory_store|null_store|file_store))?",
    },
    Setting {
        language: Language::Php,
        library: None,
        word: "'stores'",
        choice: r"'default'\s*=>\s*(?:'(array|null|file|apc)')?",
    },
    Setting {
        language: Language::Php,
        library: Some("Symfony Lock"),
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
        word: "LockRegistry",
        choice: r"\b(?:(DefaultLockRegistry|PassThruLockRegistry)|(?:Redis|Jdbc|Zookeeper|Hazelcast|DynamoDb)LockRegistry)\(",
    },
    Setting {
        language: Language::Java,
        library: Some("ShedLock"),
        word: "LockProvider",
        choice: r"\b(?:(InMemoryLockProvider)|[A-Z]\w+LockProvider)\(",
    },
];

/// The search for faults, which reads each setting once.
pub(super) struct Faults<'a> {
    codebase: &'a Codebase<'a>,
    local_stores: [OnceCell<Option<String>>; SETTINGS.len()],
}

impl<'a> Faults<'a> {
    pub(super) fn new(codebase: &'a Codebase<'a>) -> Self {
        Self { codebase, local_stores: Default::default() }
    }

    /// The reason why a lock excludes nobody, with the fix. The name of its library's function ends at `end`.
    pub(super) fn of(&self, file: FileId, end: usize, api: &LockApi, name: &NameTemplate) -> Option<String> {
        static RANDOM: LazyRegex = LazyLock::new(|| {
            compile(
                r"\b(?:uuid[14]|uuidv4|randomUUID|uuid\.New(?:String)?|Guid\.NewGuid|uniqid|Math\.random)\(|SecureRandom\.",
            )
        });
        static LOCAL: LazyRegex = LazyLock::new(|| {
            compile(
                r#"LocMemCache|SimpleCache|MemoryStore|(?i:fake_?(?:strict)?redis|redis_?mock)|DefaultLockRegistry|store\(['"]array"#,
            )
        });
        let is_random =
            |part: &Part| matches!(part, Part::Variable { shown, .. } if is_match(&RANDOM, shown));
        if name.is_specific() && name.0.iter().any(is_random) {
            return Some(
                "its name contains a new random value: name it after the resource that it protects"
                    .to_owned(),
            );
        }
        let text = self.codebase.text(file);
        let receiver =
            text.receiver(text.word_before(end).start).map(|name| text.text(name)).unwrap_or_default();
        let is_in_cache = receiver.eq_ignore_ascii_case("cache");
        let by_receiver = || {
            let declared =
                if receiver.is_empty() { String::new() } else { self.codebase.declared_as(file, &receiver) };
            let code = format!("{declared} {}", text.text(text.line_start(end)..end));
            let mut choices = declared.split(' ').filter(|word| word.contains("Redis"));
            let is_alternative = choices.any(|word| !is_match(&LOCAL, word));
            Some(lossy(LOCAL.as_ref()?.find(code.as_bytes()).filter(|_| !is_alternative)?.as_bytes()))
        };
        let by_setting = || {
            let applies = |setting: &Setting| {
                setting.language == text.language.family()
                    && setting.library.map_or(is_in_cache, |own| own == &*api.library)
            };
            let index = SETTINGS.iter().position(applies)?;
            self.local_stores[index].get_or_init(|| self.local_store(&SETTINGS[index])).clone()
        };
        let store = by_setting().or_else(by_receiver)?;
        Some(format!("its store, {store}, is local to each process or host: use a shared one, such as Redis"))
    }

    /// The store and its place, if all settings outside development choose a local one.
    fn local_store(&self, setting: &Setting) -> Option<String> {
        let choice = compile(setting.choice)?;
        let mut first = None;
        for (file, scan) in self.codebase.files.iter().enumerate() {
            let stem = Path::new(&*scan.name).file_stem().unwrap_or_default().to_string_lossy();
            if scan.language.family() != setting.language
                || names::has_any(&stem, &["dev", "development", "local", "test", "testing", "ci"])
                || memmem::find(&scan.text, setting.word.as_bytes()).is_none()
            {
                continue;
            }
            let text = self.codebase.text(file);
            for found in choice.captures_iter(&text.code) {
                let store = found.iter().skip(1).flatten().next()?;
                first.get_or_insert_with(|| {
                    format!("{} ({}:{})", lossy(store.as_bytes()), scan.name, text.line(store.start()))
                });
            }
        }
        first
    }
}
