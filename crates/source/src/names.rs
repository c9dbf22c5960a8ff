//! Interprets the words in an identifier.

use fencedlock_core::util::text::normalized;

/// The lower-case words of a name in camel case or snake case.
pub(super) fn words(name: &str) -> Vec<String> {
    let mut words = vec![String::new()];
    let mut characters = name.chars().peekable();
    let mut previous = ' ';

    while let Some(c) = characters.next() {
        let starts_word = c.is_ascii_uppercase()
            && (!previous.is_ascii_uppercase()
                || characters.peek().is_some_and(char::is_ascii_lowercase));
        if starts_word || !c.is_ascii_alphanumeric() {
            words.push(String::new());
        }
        if let Some(word) = words.last_mut().filter(|_| c.is_ascii_alphanumeric()) {
            word.push(c.to_ascii_lowercase());
        }
        previous = c;
    }

    words.retain(|word| !word.is_empty());
    words
}

pub(super) fn has_any(name: &str, wanted: &[&str]) -> bool {
    words(name)
        .iter()
        .any(|word| wanted.contains(&word.as_str()))
}

/// Whether a text contains a word that means a lock. `block` and `clock` do not count.
pub(super) fn mentions_lock(text: &str) -> bool {
    has_any(
        text,
        &["lock", "locks", "locker", "locking", "mutex", "redlock"],
    )
}

/// Whether a text suggests mutual exclusion, which distinguishes a lock from a cache entry.
pub(super) fn suggests_exclusion(text: &str) -> bool {
    mentions_lock(text)
        || has_any(
            text,
            &["locked", "lease", "leader", "exclusive", "exclusively"],
        )
}

/// Whether a key says that work is under way.
pub(super) fn suggests_work(key: &str) -> bool {
    has_any(key, &["running", "progress", "inprogress", "busy", "claim"])
}

/// Whether a key records that something has happened, so that it does not happen again.
pub(super) fn is_marker(key: &str) -> bool {
    const WORDS: &[&str] = &[
        "replay",
        "nonce",
        "jti",
        "seen",
        "used",
        "sent",
        "notified",
        "processed",
        "dedup",
        "dedupe",
        "duplicate",
        "idempotency",
        "idempotent",
        "throttle",
        "cooldown",
        "debounce",
        "ratelimit",
        "rate",
        "otp",
        "consumed",
    ];

    has_any(key, WORDS) && !suggests_exclusion(key)
}

fn starts_with_any(name: &str, wanted: &[&str]) -> bool {
    words(name)
        .first()
        .is_some_and(|word| wanted.contains(&word.as_str()))
}

pub(super) fn ends_with_any(name: &str, wanted: &[&str]) -> bool {
    words(name)
        .iter()
        .rfind(|word| *word != "async")
        .is_some_and(|word| wanted.contains(&word.as_str()))
}

/// Whether a function releases, renews or inspects a lock. `owner` is its type or file.
pub(super) fn is_other_operation(name: &str, owner: &str) -> bool {
    const VERBS: &[&str] = &["release", "unlock", "un", "extend", "renew", "is", "has"];
    const VERBS_OF_ANYTHING: &[&str] = &["refresh", "check", "clear", "delete", "remove"];

    let mut words = words(name);
    words.retain(|word| !["force", "try", "do", "safe", "async"].contains(&word.as_str()));
    let Some((verb, rest)) = words.split_first() else {
        return false;
    };

    // `releasePaymentWithLock` takes a lock.
    let is_about_lock = !rest.iter().any(|word| word == "with")
        && (rest
            .iter()
            .any(|word| mentions_lock(word) || word == "locked")
            || mentions_lock(owner));

    verb == "unlock" && rest.is_empty()
        || VERBS.contains(&verb.as_str()) && is_about_lock
        || VERBS_OF_ANYTHING.contains(&verb.as_str()) && is_about_lock && rest.len() <= 1
}

/// Whether a function's name says that taking a lock is all that it does. `owner` is its type or file.
pub(super) fn is_acquisition(name: &str, owner: &str) -> bool {
    const TAKING: &[&str] = &[
        "acquire", "obtain", "try", "get", "take", "lock", "create", "new", "make", "build",
        "grab", "claim", "with", "wait", "attempt", "hold", "set", "add",
    ];
    const RUNNING: &[&str] = &[
        "run",
        "execute",
        "call",
        "using",
        "synchronize",
        "enter",
        "aenter",
        "begin",
    ];

    let does_more = words(name)
        .iter()
        .skip(1)
        .any(|word| ["with", "and", "under"].contains(&word.as_str()));
    let is_lock = ends_with_any(name, &["lock", "locks", "mutex"]);
    let is_taking = starts_with_any(name, TAKING);

    !does_more
        && (is_lock
            || is_taking && (mentions_lock(name) || has_any(name, &["lease"]))
            || mentions_lock(owner) && (is_taking || starts_with_any(name, RUNNING)))
}

/// Whether the instances of a type are locks, as opposed to a service that hands out locks.
pub(super) fn is_lock_type(name: &str) -> bool {
    ends_with_any(name.trim_end_matches("Impl"), &["lock", "mutex", "redlock"])
}

/// Whether a variable or parameter is named like the whole name of a lock.
pub(super) fn is_key(name: &str) -> bool {
    const WHOLE: &[&str] = &["name", "names", "resource", "resources", "path", "k"];
    WHOLE.contains(&normalized(name).as_str())
        || ends_with_any(name, &["key", "keys"])
        || mentions_lock(name) && ends_with_any(name, &["name", "id", "path", "lock", "type"])
}

/// Whether a parameter is named like a value that can stand for any lock, unlike `order_id`.
pub(super) fn is_any_key(name: &str) -> bool {
    const NAMES: &[&str] = &[
        "id",
        "identifier",
        "scope",
        "what",
        "label",
        "tag",
        "kind",
        "type",
        "code",
        "hash",
    ];
    is_key(name) || NAMES.contains(&normalized(name).as_str())
}

/// Whether a word stands for the enclosing class or its instance.
pub(super) fn is_self(word: &str) -> bool {
    ["self", "Self", "this", "cls", "static", "class"].contains(&word)
}

/// Whether a parameter is named like the function to which Node passes a result.
pub(super) fn is_continuation(name: &str) -> bool {
    ["callback", "cb", "done", "next", "resolve", "reject"].contains(&name.trim_start_matches('_'))
}

/// Whether a variable is named like a duration, which is never a lock's name.
pub(super) fn is_duration(name: &str) -> bool {
    const NAMES: &[&str] = &[
        "ttl",
        "timeout",
        "duration",
        "expiry",
        "expire",
        "expires",
        "expiration",
        "interval",
        "lifetime",
        "time",
        "ms",
        "millis",
        "milliseconds",
        "sec",
        "secs",
        "seconds",
        "minutes",
        "deadline",
        "wait",
        "for",
        "in",
    ];

    ends_with_any(name, NAMES)
}

/// Whether a variable is named like the owner of a lock.
pub(super) fn is_lock_owner(name: &str) -> bool {
    has_any(
        name,
        &[
            "owner", "holder", "hostname", "identity", "worker", "instance",
        ],
    ) && !is_key(name)
}

/// Whether a parameter is named like code to run.
pub(super) fn is_callback(name: &str) -> bool {
    const NAMES: &[&str] = &[
        "f", "fn", "func", "block", "blk", "action", "work", "closure", "runnable", "supplier",
        "callable",
    ];
    NAMES.contains(&name)
}

/// Whether a variable is named like a connection, which is never a lock's name.
pub(super) fn is_connection(name: &str) -> bool {
    const NAMES: &[&str] = &[
        "db",
        "database",
        "tx",
        "trx",
        "txn",
        "transaction",
        "conn",
        "connection",
        "client",
        "redis",
        "rdb",
        "pool",
        "session",
        "cursor",
        "ctx",
        "context",
        "self",
        "this",
        "datasource",
        "engine",
        "jedis",
        "pdo",
        "knex",
        "prisma",
        "cancellation",
    ];

    ends_with_any(name, NAMES)
}

/// Whether unrelated types have methods with this name, such as `run` or `perform`.
pub(super) fn needs_type(method: &str) -> bool {
    words(method.trim_end_matches("Async")).len() == 1 && !mentions_lock(method)
}

/// Whether a name identifies a lock function by itself. In-process mutexes also have `tryLock`.
pub(super) fn is_distinctive(name: &str) -> bool {
    const COMMON: &[&str] = &[
        "lock",
        "mutex",
        "locker",
        "trylock",
        "rlock",
        "getlock",
        "readlock",
        "writelock",
        "newlock",
        "newmutex",
        "lockasync",
        "lockinterruptibly",
    ];

    mentions_lock(name) && !COMMON.contains(&normalized(name).as_str())
}
