//! Compiles the catalogue's source patterns and a project's own wrappers, each when it is first needed.

use std::sync::{Arc, OnceLock};

use fencedlock_catalog::systems::{Argument, Language, Risk, SourcePattern, catalog};
use fencedlock_core::util::text::normalized;
use regex::bytes::{Regex, RegexSet, RegexSetBuilder};
use serde::Deserialize;

use super::{api::LockApi, names, syntax::compile};

/// A project's own function or annotation that takes a lock, as named in `.fencedlock.yaml`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Wrapper {
    /// The name as it is written in calls, such as `with_lock` or `Locks.acquire`.
    pub(super) call: String,
    /// The store of the lock, such as `Redis`.
    lock: String,
    /// The argument that holds the lock's name. Defaults to one that is named like a key, or else the first.
    name: Option<NameArgument>,
}

#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(
    untagged,
    expecting = "name: must be a position from 1, a keyword, or false"
)]
enum NameArgument {
    /// `false` says that no argument names the lock, which is then named after the wrapper.
    Exists(bool),
    Is(Argument),
}

impl Wrapper {
    /// Describes the first invalid field.
    pub fn problem(&self) -> Option<String> {
        let is_name = self
            .call
            .ends_with(|c: char| c.is_ascii_alphanumeric() || c == '_')
            && self
                .call
                .chars()
                .all(|c| c.is_ascii_alphanumeric() || "_.:@".contains(c));

        if !is_name {
            Some(format!(
                "call: {:?} is not a function name: write it as in with_lock or Locks.acquire",
                self.call
            ))
        } else if self.lock.trim().is_empty() {
            Some("lock: is empty: name the store of the lock, such as Redis".to_owned())
        } else {
            (self.name == Some(NameArgument::Is(Argument::Position(0))))
                .then(|| "name: positions start at 1".to_owned())
        }
    }

    /// Whether it is this function of the type or module `owner`. `SyncJob.perform` is not that of any other job.
    pub(super) fn is_function(&self, owner: Option<&str>, function: &str) -> bool {
        let mut parts = self
            .call
            .rsplit(['.', ':', '@'])
            .filter(|part| !part.is_empty());
        let is_own = |(receiver, owner): (&str, &str)| {
            !names::needs_type(function)
                || names::mentions_lock(owner)
                || normalized(receiver) == normalized(owner)
        };
        parts.next() == Some(function) && parts.next().zip(owner).is_none_or(is_own)
    }

    fn pattern(&self) -> SourcePattern {
        /// A dot stands for the member access of each language, also after a call or on the next line.
        const MEMBER: &str = r"(?:\([^()]*\))?[!?&]?\s*(?:\.|->|::)";

        let boundary = if self.call.starts_with(['@', '.', ':']) {
            ""
        } else {
            r"\b"
        };
        let (group, name) = match &self.name {
            Some(NameArgument::Exists(false)) => ("?<name>", Vec::new()),
            Some(NameArgument::Is(argument)) => ("?:", vec![argument.clone()]),
            Some(NameArgument::Exists(true)) | None => ("?:", vec![Argument::Position(1)]),
        };

        SourcePattern {
            call: format!(
                r"{boundary}({group}{})\b",
                regex::escape(&self.call).replace(r"\.", MEMBER)
            ),
            lock: self.lock.clone(),
            name,
            likely: self.name.is_none(),
            // A lock in an SQL database can also be a row that expires.
            risk: (Risk::of_store(&self.lock) == Risk::Session).then_some(Risk::Unknown),
            ..SourcePattern::default()
        }
    }
}

/// A pattern with its library.
pub struct Pattern {
    pub api: LockApi,
    pub definition: SourcePattern,
    /// Whether the project's configuration defines it.
    pub(super) is_configured: bool,
    compiled: OnceLock<Expressions>,
}

/// The regular expressions of a pattern.
pub(super) struct Expressions {
    pub(super) call: Option<Regex>,
    pub(super) file: Option<Regex>,
    pub(super) arguments: Option<Regex>,
    pub(super) receiver: Option<Regex>,
    pub(super) function: Option<Regex>,
}

impl Pattern {
    fn new(library: &str, definition: SourcePattern, is_configured: bool) -> Arc<Self> {
        let api = LockApi::new(library, &definition);
        Arc::new(Self {
            api,
            definition,
            is_configured,
            compiled: OnceLock::new(),
        })
    }

    /// The pattern of the calls that run a script with this pattern. Their arguments start with the key.
    pub(super) fn for_script_runs(&self) -> Arc<Self> {
        let definition = SourcePattern {
            lock: self.definition.lock.clone(),
            name: vec![Argument::Position(1)],
            needs_lock_word: true,
            likely: true,
            ..SourcePattern::default()
        };
        Self::new(&self.api.library, definition, false)
    }

    /// Whether it matches a command in a Lua script for Redis.
    pub(super) fn is_script(&self) -> bool {
        self.definition.sql && self.definition.lock == "Redis"
    }

    /// A test checks that the catalogue's expressions compile.
    pub(super) fn expressions(&self) -> &Expressions {
        let SourcePattern {
            call,
            file,
            arguments,
            receiver,
            function,
            ..
        } = &self.definition;

        self.compiled.get_or_init(|| Expressions {
            call: compile(call),
            file: file.as_deref().and_then(compile),
            arguments: arguments.as_deref().and_then(compile),
            receiver: receiver.as_deref().and_then(compile),
            function: function.as_deref().and_then(compile),
        })
    }
}

/// The patterns of one language, and the set that tests all of them in one pass.
type LanguagePatterns = (Vec<Arc<Pattern>>, Option<RegexSet>);

/// The patterns of an audit.
pub struct Patterns {
    pub(super) wrappers: Vec<Wrapper>,
    /// The calls, functions and dependencies that the project has dismissed.
    pub(super) not_locks: Vec<String>,
    /// The file that has the wrappers and dismissals.
    pub settings_file: Arc<str>,
    by_language: [OnceLock<LanguagePatterns>; Language::COUNT],
}

impl Patterns {
    pub fn new(wrappers: &[Wrapper]) -> Self {
        Self {
            wrappers: wrappers.to_vec(),
            not_locks: Vec::new(),
            settings_file: Arc::default(),
            by_language: Default::default(),
        }
    }

    /// Omits the locks and possible locks with these names.
    #[must_use]
    pub fn dismissing(self, not_locks: &[String]) -> Self {
        Self {
            not_locks: not_locks.to_vec(),
            ..self
        }
    }

    /// The patterns whose `call` occurs in a file, the most specific first.
    pub(super) fn occurring(&self, language: Language, text: &[u8]) -> Vec<&Arc<Pattern>> {
        let (patterns, set) = self.by_language[language as usize].get_or_init(|| {
            let own = self
                .wrappers
                .iter()
                .map(|wrapper| Pattern::new(&wrapper.call, wrapper.pattern(), true));
            let known = catalog()
                .source_patterns()
                .filter(|(_, pattern)| pattern.applies_to(language));
            let mut patterns: Vec<_> = own
                .chain(
                    known.map(|(library, pattern)| Pattern::new(library, pattern.clone(), false)),
                )
                .collect();

            patterns.sort_by_key(|pattern| {
                (
                    !pattern.is_configured,
                    pattern.definition.possible,
                    pattern.definition.likely,
                )
            });

            let calls = patterns.iter().map(|pattern| &pattern.definition.call);
            let set = RegexSetBuilder::new(calls)
                .unicode(false)
                .multi_line(true)
                .build()
                .ok();
            (patterns, set)
        });

        set.iter()
            .flat_map(|set| set.matches(text))
            .map(|index| &patterns[index])
            .collect()
    }
}
