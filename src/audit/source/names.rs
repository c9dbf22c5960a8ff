//! Interprets the words in an identifier.

use crate::util::text::normalized;

/// The lower-case words of a name in camel case or snake case.
fn words(name: &str) -> Vec<String> {
    let mut words = vec![String::new()];
    let mut characters = name.chars().peekable();
    let mut previous = ' ';
    while let Some(c) = characters.next() {
        let starts_word = c.is_ascii_uppercase()
            && (!previous.is_ascii_uppercase() || characters.peek().is_some_and(char::is_ascii_lowercase));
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

fn has_any(name: &str, wanted: &[&str]) -> bool {
    words(name).iter().any(|word| wanted.contains(&word.as_str()))
}

/// Whether a text contains a word that means a lock. `block` and `clock` do not count.
pub(super) fn mentions_lock(text: &str) -> bool {
    has_any(text, &["lock", "locks", "locker", "locking", "mutex", "redlock"])
}

/// Whether a text suggests mutual exclusion, which distinguishes a lock from a cache entry.
pub(super) fn suggests_exclusion(text: &str) -> bool {
    mentions_lock(text) || has_any(text, &["locked", "lease", "leader", "exclusive"])
}

/// Whether a function's name says that it does something other than taking a lock.
pub(super) fn is_other_operation(name: &str) -> bool {
    const VERBS: &[&str] = &[
        "release", "unlock", "un", "extend", "renew", "refresh", "is", "has", "check", "clear", "delete",
        "remove", "key", "name", "id",
    ];
    let words = words(name);
    [words.first(), words.last()].into_iter().flatten().any(|word| VERBS.contains(&word.as_str()))
}

/// Whether a method of a lock class takes the lock, by its name.
pub(super) fn is_acquisition(name: &str) -> bool {
    const VERBS: &[&str] =
        &["acquire", "obtain", "synchronize", "with", "using", "run", "execute", "call", "enter", "aenter"];
    (mentions_lock(name) || has_any(name, VERBS)) && !is_other_operation(name)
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
        "lockinterruptibly",
    ];
    mentions_lock(name) && !COMMON.contains(&normalized(name).as_str())
}
