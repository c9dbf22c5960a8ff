//! Finds the calls and definitions in one file whose names suggest a lock, and weighs the evidence for each.
//! `possible` turns those that no pattern explains into possible locks.

use std::{collections::HashMap, ops::Range, sync::LazyLock};

use aho_corasick::AhoCorasick;
use fencedlock_catalog::systems::Language;
use fencedlock_core::util::text::normalized;

use super::{
    lexer::{IN_STRING, SourceText, is_word},
    names,
    syntax::{LazyRegex, compile, is_match, lossy},
};

/// The first words of functions that take a lock.
const TAKING: &[&str] = &[
    "acquire",
    "obtain",
    "try",
    "take",
    "with",
    "lock",
    "run",
    "execute",
    "do",
    "using",
    "synchronize",
    "hold",
    "grab",
    "claim",
    "elect",
    "campaign",
    "become",
];
/// The first words of functions that release, inspect or describe a lock, or that any collection has.
const NOT_TAKING: &[&str] = &[
    "release", "unlock", "un", "extend", "renew", "refresh", "is", "has", "can", "should", "check",
    "clear", "delete", "del", "remove", "drop", "destroy", "close", "dispose", "cancel", "stop",
    "on", "log", "record", "assert", "validate", "parse", "reset", "to", "find", "list", "map",
    "filter", "push", "append", "contains", "equals", "includes", "len", "size", "notify",
    "signal", "format", "render", "resign", "revoke", "free", "where", "enable", "for", "pop",
];
/// The last words of things that belong to a lock, but are none.
const PARTS: &[&str] = &[
    "key",
    "keys",
    "name",
    "id",
    "ids",
    "path",
    "timeout",
    "ttl",
    "time",
    "at",
    "by",
    "until",
    "duration",
    "error",
    "exception",
    "err",
    "options",
    "config",
    "status",
    "state",
    "info",
    "count",
    "version",
    "type",
    "mode",
    "owner",
    "holder",
    "token",
    "value",
    "result",
    "event",
    "response",
    "request",
    "dto",
    "seconds",
    "ms",
    "expiry",
    "prefix",
    "list",
    "map",
    "gauge",
    "counter",
    "callbacks",
    "versions",
    "failed",
    "builder",
    "held",
    "settings",
    "configuration",
    "properties",
    "option",
    "opts",
    "params",
];
/// The endings of the names of objects that hand out locks. Their methods take locks, but their constructors do not.
const PROVIDERS: &[&str] = &[
    "provider",
    "factory",
    "manager",
    "service",
    "client",
    "registry",
    "repository",
    "store",
    "backend",
    "executor",
    "template",
];
/// Words with which a lock is usually an application's own concept, or a lock of a file or in one process.
const OTHER_KINDS: &[&str] = &[
    "account", "login", "password", "out", "screen", "scroll", "focus", "icon", "file", "read",
    "write", "table", "row", "thread", "spin", "local", "field", "fields", "pointer", "wake",
    "topic", "post", "comment",
];

/// A call or a definition whose name, or whose receiver's name, suggests a lock.
pub(super) struct Mention {
    /// The name for `wrappers`: the function, with its receiver unless it identifies a lock by itself.
    pub(super) call: String,
    pub(super) function: String,
    pub(super) receiver: Option<String>,
    /// The end of the function's name.
    pub(super) end: usize,
    /// `None` for a definition.
    pub(super) arguments: Option<Range<usize>>,
    /// Whether the call passes code to run.
    pub(super) passes_code: bool,
    /// The evidence for a lock across processes. It is negative for evidence against one.
    pub(super) weight: i32,
}

/// Whether a lower-case word means a lock, as `pglock` does and `block` does not.
pub(super) fn is_lock_word(word: &str) -> bool {
    const WORDS: &[&str] = &[
        "lease",
        "leases",
        "leader",
        "leadership",
        "elect",
        "election",
        "elector",
        "leaderelection",
    ];
    const ENDINGS: &[&str] = &[
        "", "s", "er", "ers", "ed", "ing", "able", "manager", "service", "client", "provider",
    ];
    const OTHERS: &[&str] = &[
        "un", "dead", "spin", "rw", "r", "pad", "inter", "grid", "live", "hem", "war",
    ];

    let is_lock = word.rsplit_once("lock").is_some_and(|(before, after)| {
        ENDINGS.contains(&after)
            && (before == "db" || !OTHERS.contains(&before) && !before.ends_with(['b', 'c', 'f']))
    });
    is_lock || word.ends_with("mutex") || WORDS.contains(&word)
}

/// How much a name suggests a lock: 2 for a word that means one, and 0 for a word that sometimes does.
fn strength(name: &str) -> Option<i32> {
    const WEAK: &[&str] = &[
        "semaphore",
        "exclusive",
        "exclusively",
        "singleton",
        "synchronized",
    ];

    let words = names::words(name);
    let is_claim = words
        .iter()
        .find(|word| *word != "try")
        .is_some_and(|word| word == "claim");

    if words.iter().any(|word| is_lock_word(word)) {
        Some(2)
    } else {
        (is_claim || words.iter().any(|word| WEAK.contains(&word.as_str()))).then_some(0)
    }
}

/// The strength of a name in a call that runs no code under a lock. There, `evictLocked` and `evictNoLock` only say
/// that the caller holds a mutex.
fn strength_without_code(name: &str) -> Option<i32> {
    let mut words = names::words(name);
    if words.len() > 1 {
        words.retain(|word| word != "locked");
    }

    strength(&words.join("_")).filter(|_| !normalized(name).ends_with("nolock"))
}

fn is_provider(name: &str) -> bool {
    let name = normalized(name);
    PROVIDERS.iter().any(|ending| name.ends_with(ending))
}

/// Whether a call constructs a provider through its type or package, as `LockManager.new` does.
fn constructs_provider(receiver: &str, function: &str) -> bool {
    let is_constructor = match &*normalized(function) {
        "new" => true,
        "create" | "of" => receiver.starts_with(char::is_uppercase),
        _ => false,
    };

    is_constructor && is_provider(receiver)
}

/// The names in a file that suggest a lock and may belong to a call. Most files have none, and need no lexing.
pub(super) fn candidates(language: Language, raw: &[u8]) -> Vec<Range<usize>> {
    static STEMS: LazyLock<Option<AhoCorasick>> = LazyLock::new(|| {
        let stems = [
            "lock",
            "mutex",
            "lease",
            "leader",
            "elect",
            "semaphore",
            "exclusive",
            "singleton",
            "synchronized",
            "claim",
        ];
        AhoCorasick::builder()
            .ascii_case_insensitive(true)
            .build(stems)
            .ok()
    });
    const MAX_NAME_LEN: usize = 100;

    let mut found: Vec<Range<usize>> = Vec::new();
    for stem in STEMS
        .iter()
        .filter(|_| !language.is_queries())
        .flat_map(|stems| stems.find_iter(raw))
    {
        let length = |bytes: &mut dyn Iterator<Item = &u8>| {
            bytes
                .take(MAX_NAME_LEN)
                .take_while(|byte| is_word(**byte))
                .count()
        };
        let name = stem.start() - length(&mut raw[..stem.start()].iter().rev())
            ..stem.end() + length(&mut raw[stem.end()..].iter());

        let may_be_called = match &raw[name.end..] {
            // Go and Rust lock their own mutexes without arguments.
            [b'(', b')', ..] if matches!(language, Language::Go | Language::Rust) => {
                name.len() > "TryLock".len()
            }
            [b'(' | b'<' | b'{' | b'.' | b'!' | b'?' | b']', ..]
            | [b'-', b'>', ..]
            | [b':', b':', ..] => true,
            _ => {
                matches!(language, Language::Ruby | Language::Kotlin)
                    || raw[..name.start].ends_with(b"@")
            }
        };

        if may_be_called
            && found.last() != Some(&name)
            && strength(&lossy(&raw[name.clone()])).is_some()
        {
            found.push(name);
        }
    }

    found
}

/// Whether code names a store that processes share, or an expiry, which a lock in one process does not have.
fn names_shared_store(code: &[u8]) -> bool {
    static SHARED: LazyRegex = LazyLock::new(|| {
        compile(concat!(
            r"(?i)distributed|redis|redlock|valkey|advisory|postgres|pg_?lock|mysql|mongo|dynamo|etcd|consul\b|zookeeper",
            r"|cluster|database|memcache|\bttl|ttl\b|expir|\bdb\b|_db\b|db_?lock|insert into",
        ))
    });
    is_match(&SHARED, code)
}

fn names_in_process_lock(code: &[u8]) -> bool {
    static IN_PROCESS: LazyRegex = LazyLock::new(|| {
        compile(concat!(
            r"\b(?:sync|threading|_?thread|asyncio|anyio|trio|gevent|multiprocessing|fcntl|syscall|runtime|Collections)\b",
            r"|Reentrant|ReadWriteLock|ReaderWriterLock|Stamped|Striped|AsyncLock|R[Ww](?:Lock|Mutex)|Monitor|Interlocked",
            r"|(?:\A|[ =])(?:Mutex|R?Lock|(?:Bounded)?Semaphore(?:Slim)?|Condition)(?:\z|[ .:<(])|(?i:file_?lock|lock_?file|\bflock)",
        ))
    });
    is_match(&IN_PROCESS, code)
}

/// The mentions among the `candidates` of a file.
pub(super) fn find(text: &SourceText<'_>, candidates: &[Range<usize>]) -> Vec<Mention> {
    let mut search = Search {
        text,
        declared: HashMap::new(),
        has_shared_store: None,
    };

    let mut mentions: Vec<Mention> = Vec::new();
    for name in candidates
        .iter()
        .filter(|name| is_word(text.bare[name.start]))
    {
        for function in [Some(name.clone()), text.method_after(name.end)]
            .into_iter()
            .flatten()
        {
            if mentions.last().is_none_or(|last| last.end != function.end) {
                mentions.extend(search.mention(function));
            }
        }
    }

    mentions
}

impl SourceText<'_> {
    /// The name after the dot or arrow at `at`.
    fn method_after(&self, at: usize) -> Option<Range<usize>> {
        static MEMBER: LazyRegex = LazyLock::new(|| compile(r"\A(?:\(\))?[!?&]?\s*(?:\.|->|::)\w"));
        let start = at
            + MEMBER
                .as_ref()?
                .find(&self.bare[at..self.bare.len().min(at + 80)])?
                .end()
            - 1;
        Some(start..self.word_end(start))
    }

    /// Whether one of the arguments may name a lock.
    fn has_key(&self, arguments: &Range<usize>) -> bool {
        self.bare[arguments.clone()].contains(&IN_STRING)
            || names::has_any(&self.text(arguments.clone()), &["key", "name"])
    }

    /// Whether `at` is in the first line of one of Python's `with` statements.
    fn is_in_with_statement(&self, at: usize) -> bool {
        static WITH: LazyRegex = LazyLock::new(|| compile(r"\A\s*(?:async )?with\b"));
        if self.language != Language::Python {
            return false;
        }

        let start = memchr::memrchr(b'\n', &self.bare[..at]).map_or(0, |end| end + 1);
        is_match(&WITH, &self.bare[start..at])
    }
}

struct Search<'a> {
    text: &'a SourceText<'a>,
    /// The types and initial values of the receivers.
    declared: HashMap<String, String>,
    has_shared_store: Option<bool>,
}

impl Search<'_> {
    /// Describes the call or definition of the function at `name`, unless it cannot take a lock across processes.
    fn mention(&mut self, name: Range<usize>) -> Option<Mention> {
        static CODE: LazyRegex = LazyLock::new(|| {
            compile(r"=>|\s->|\b(?:func|function|lambda|fn)\b|\w::[a-z]|\A\)? (?:do\b|\{)")
        });

        let text = self.text;
        let function = text.text(name.clone());
        let receiver = text
            .receiver(name.start)
            .map(|receiver| text.text(receiver));

        let is_annotation =
            text.is_in_annotation(name.start) && b"@[".contains(text.bare[..name.start].last()?);
        let is_bare = is_annotation
            || text.language == Language::Ruby
                && starts_with(&function, TAKING)
                && text.bare[name.end..text.line_end(name.end)]
                    .trim_ascii()
                    .is_empty()
                && !text.bare[..name.start].ends_with(b":");
        let arguments = text
            .argument_list(name.end)
            .or_else(|| is_bare.then_some(name.end..name.end))?;

        let is_definition = text.is_declaration(&name);
        let mut mention = Mention {
            call: function.clone(),
            function,
            receiver,
            end: name.end,
            passes_code: is_match(&CODE, &text.bare[arguments.clone()])
                || matches!(text.language, Language::Ruby | Language::Kotlin)
                    && is_match(
                        &CODE,
                        &text.bare[arguments.end..text.line_end(arguments.end)],
                    ),
            arguments: (!is_definition).then(|| arguments.clone()),
            weight: 0,
        };

        if is_definition {
            let body = &text.code[text.function(&name).body];
            mention.weight = if names_shared_store(body) {
                3
            } else {
                -4 * i32::from(names_in_process_lock(body))
            };
            return Some(mention);
        }

        let is_own_name = strength(&mention.function).is_some() && is_specific(&mention.function);
        if is_annotation && text.bare[..name.start].ends_with(b"@") {
            mention.call.insert(0, '@');
        } else if let Some(receiver) = mention
            .receiver
            .as_ref()
            .filter(|name| !is_own_name && !name.is_empty())
        {
            mention.call = format!("{receiver}.{}", mention.function);
        }

        mention.weight = self.weigh(&mention, &arguments, is_annotation)?;
        Some(mention)
    }

    /// How much the names in a call suggest a lock. `None` if they show that it takes none.
    fn call_strength(
        &self,
        mention: &Mention,
        arguments: &Range<usize>,
        is_annotation: bool,
    ) -> Option<i32> {
        let (text, function) = (self.text, &*mention.function);
        let receiver = mention.receiver.as_deref().unwrap_or_default();

        let is_taking = starts_with(function, TAKING);
        let has_arguments = !text.bare[arguments.clone()].trim_ascii().is_empty();
        let runs_code =
            mention.passes_code || is_annotation || text.is_in_with_statement(mention.end);

        let is_getter = starts_with(function, &["get"]) && !has_arguments;
        if !runs_code
            && (is_getter || !text.has_key(arguments) && constructs_provider(receiver, function))
        {
            return None;
        }

        // `acquireLockByKey` takes a lock, unlike `lockKey`, `withLeaseDuration` and the constant `LOCKED`.
        let is_action = starts_with(function, &["acquire", "obtain", "try", "run", "execute"])
            || is_taking && (mention.passes_code || names::has_any(function, &["by"]));
        let is_part = !is_action
            && (names::ends_with_any(function, PARTS) || is_provider(function))
            || !function.contains(char::is_lowercase);
        let is_type = receiver.is_empty() && function.starts_with("Claim");

        let strength = if runs_code {
            strength
        } else {
            strength_without_code
        };
        let by_function = strength(function).filter(|_| !is_part && !is_type);
        let by_receiver = strength(receiver).filter(|strength| {
            !names::ends_with_any(receiver, PARTS) && (*strength > 0 || is_taking)
        });
        let strength = by_function.max(by_receiver)?;

        // A project's own lock function reads and writes its records.
        let is_in_lock_function = || {
            text.scope(mention.end)
                .function
                .is_some_and(|name| self::strength(&name).is_some())
        };

        let is_leader_check =
            starts_with(function, &["is"]) && names::has_any(function, &["leader"]);
        // In dependency injection, "singleton" is a lifetime and not a lock.
        let is_injection = strength == 0
            && names::has_any(function, &["singleton"])
            && !(is_annotation && (has_arguments || text.language == Language::CSharp))
            && !names::has_any(function, &["cluster", "job", "task", "run"]);

        if starts_with(function, NOT_TAKING) && !is_leader_check
            || names::has_any(function, &["without", "unlock", "release"]) && strength > 0
            || by_function.is_none()
                && !is_taking
                && (!has_arguments || names::ends_with_any(function, PARTS))
            || by_function.is_none() && !is_taking && is_in_lock_function()
            || is_injection
        {
            return None;
        }

        Some(strength)
    }

    fn weigh(
        &mut self,
        mention: &Mention,
        arguments: &Range<usize>,
        is_annotation: bool,
    ) -> Option<i32> {
        static EXPIRY: LazyRegex = LazyLock::new(|| {
            compile(
                r"(?i)ttl|expir|lease|time\.(?:Second|Minute|Hour)|Duration|TimeSpan|timedelta|minutes",
            )
        });

        let (text, function) = (self.text, &*mention.function);
        let receiver = mention.receiver.as_deref().unwrap_or_default();
        let strength = self.call_strength(mention, arguments, is_annotation)?;
        let has_arguments = !text.bare[arguments.clone()].trim_ascii().is_empty();
        let has_key = text.has_key(arguments);

        let declared = self.declared(receiver);
        let names = format!("{function} {receiver} {declared}");
        let is_shared = names_shared_store(names.as_bytes());

        let is_local = |code: &str| names_in_process_lock(code.as_bytes());
        let is_plain_lock =
            function.starts_with(char::is_uppercase) && receiver.is_empty() && is_local(function);
        if !is_shared && (is_local(receiver) || !has_key && (is_local(&declared) || is_plain_lock))
        {
            return None;
        }

        let has_shared_store = *self
            .has_shared_store
            .get_or_insert_with(|| names_shared_store(&text.code));

        let is_anonymous = !has_arguments && !is_annotation && !is_specific(function);
        let signs = [
            (starts_with(function, TAKING), 1),
            (is_shared, 3),
            (is_annotation, 2),
            (is_match(&EXPIRY, &text.code[arguments.clone()]), 2),
            (has_key, 1),
            (mention.passes_code, 1),
            (has_shared_store, 1),
            (is_anonymous, if is_specific(receiver) { -2 } else { -3 }),
            (
                names::has_any(&format!("{function} {receiver}"), OTHER_KINDS),
                -2,
            ),
        ];

        Some(
            strength
                + signs
                    .iter()
                    .filter(|(applies, _)| *applies)
                    .map(|(_, weight)| weight)
                    .sum::<i32>(),
        )
    }

    fn declared(&mut self, receiver: &str) -> String {
        const MAX_OCCURRENCES: usize = 64;
        let text = self.text;

        let search = || {
            let occurrences = text.occurrences(receiver.as_bytes()).take(MAX_OCCURRENCES);
            occurrences
                .flat_map(|at| text.declarations_at(at, receiver.len()))
                .collect::<Vec<_>>()
                .join(" ")
        };

        self.declared
            .entry(receiver.to_owned())
            .or_insert_with(search)
            .clone()
    }
}

/// Whether a name says more than the methods that every mutex has.
pub(super) fn is_specific(name: &str) -> bool {
    const COMMON: &[&str] = &[
        "lock",
        "mutex",
        "try",
        "with",
        "new",
        "get",
        "async",
        "context",
        "r",
        "interruptibly",
        "acquire",
    ];

    let words = names::words(name);
    words.len() > 1 && words.iter().any(|word| word == "acquire")
        || !words.iter().all(|word| COMMON.contains(&word.as_str()))
}

fn starts_with(function: &str, verbs: &[&str]) -> bool {
    let words = names::words(function);
    let first = words
        .iter()
        .find(|word| !["force", "safe"].contains(&word.as_str()));
    // The verb after `try` decides: `tryRelease` releases a lock.
    let second = words
        .get(1)
        .filter(|_| first.is_some_and(|word| word == "try" || word == "do"));
    first
        .into_iter()
        .chain(second)
        .any(|word| verbs.contains(&word.as_str()))
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use crate::{Patterns, SourceKind, classify, resolve, scan, with_newlines};

    fn possible(patterns: &Patterns, file: &str, code: &str) -> Vec<String> {
        let Some(SourceKind::Supported(language)) = classify(Path::new(file)) else {
            panic!("{file} is not supported");
        };

        let files = [scan(
            patterns,
            language,
            &file.into(),
            with_newlines(code.into()),
        )];
        let found = resolve(&files, &[], patterns).possible;
        found.into_iter().map(|lock| lock.name).collect()
    }

    /// Each case is a file, a call that takes no lock, the nearest call that may take one, and that call's name.
    fn check(cases: &[(&str, &str, &str, &str)]) {
        let patterns = Patterns::new(&[]);

        for (file, harmless, suspect, name) in cases {
            assert_eq!(possible(&patterns, file, harmless), [""; 0], "{harmless}");
            assert_eq!(possible(&patterns, file, suspect), [*name], "{suspect}");
        }
    }

    #[test]
    fn a_name_that_says_that_a_mutex_is_held_counts_only_if_the_call_runs_code() {
        check(&[
            (
                "a.go",
                "err := q.runBatchLocked(ctx, key)",
                "err := q.runBatchLocked(ctx, key, func() {})",
                "runBatchLocked",
            ),
            (
                "a.go",
                "err := q.acquireSlotLocked(ctx, key)",
                "err := q.acquireLeaseLocked(ctx, key)",
                "acquireLeaseLocked",
            ),
            (
                "a.go",
                "q.lockedInsert(key)\nq.insertNoLock(key)\nq.insertWithLockHeld(key)",
                "q.tryLockNoWait(key)",
                "tryLockNoWait",
            ),
            (
                "a.py",
                "self._flush_locked(key)",
                "with tenant_locked(key):\n    flush()",
                "tenant_locked",
            ),
            (
                "A.java",
                "class A {\n  void f() {\n    drainLocked(key);\n  }\n}",
                "class A {\n  @TenantLocked(key = \"a\")\n  void f() {}\n}",
                "@TenantLocked",
            ),
        ]);
    }

    #[test]
    fn getters_and_constructors_of_providers_and_settings_are_not_possible_locks() {
        check(&[
            (
                "a.ts",
                "const a = new MongoLockProvider(db, 'jobs');",
                "const a = lockProvider.obtain('jobs');",
                "lockProvider.obtain",
            ),
            (
                "a.ts",
                "const a = new ClusterLockSettings('jobs', ttl);",
                "const a = new ClusterLock('jobs', ttl);",
                "ClusterLock",
            ),
            (
                "a.ts",
                "const a = job.getClusterLease();",
                "const a = job.getClusterLease('jobs');",
                "getClusterLease",
            ),
            (
                "a.go",
                "a := lockmanager.New(pool)\nb := NewLeaseStore(pool)",
                "a := lockmanager.Acquire(ctx, key)",
                "lockmanager.Acquire",
            ),
            (
                "a.ts",
                "const a = ClusterLockFactory.create(pool);",
                "const a = clusterLockFactory.create(order);",
                "clusterLockFactory.create",
            ),
        ]);
    }
}
