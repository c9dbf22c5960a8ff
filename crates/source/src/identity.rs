//! The identity of a lock: its store and its name, or else the function that takes it.
//!
//! Users store identities in baselines and annotations, so the form of one must not change.

use std::{
    collections::{BTreeSet, HashMap},
    path::Path,
    sync::Arc,
};

use fencedlock_core::util::{digest, text::shorten};

use super::lookup::Origin;

/// The maximum length of a name in an identity. A longer one ends with a digest.
const MAX_NAME_LEN: usize = 160;

/// What tells a lock from the others in its store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Subject {
    /// The name, without the names of its variables.
    Name(String),
    Function {
        /// The function with its class, or the file for code outside any function.
        name: String,
        file: Arc<str>,
        /// Tells the locks with this name in one file apart.
        key: String,
    },
}

/// The other subject of a lock whose name has unresolved constants. Its function identifies such a lock while the
/// same name also occurs with other constants.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Alternative {
    /// The subject that is not in use.
    pub(super) subject: Subject,
    /// The origin of each constant.
    pub(super) constants: BTreeSet<Origin>,
}

/// The identity of a lock with a name: `Redis:order:{}`.
pub(super) fn named(store: &str, name: &str) -> String {
    let mut name = name.split_whitespace().collect::<Vec<_>>().join(" ");
    if name.len() > MAX_NAME_LEN {
        name = format!(
            "{}{}",
            shorten(&name, MAX_NAME_LEN),
            &digest::hash([&*name])[..8]
        );
    }
    escaped(&format!("{store}:{name}"))
}

/// The identity of a lock without a name: `Redis@Orders.pay`, or `Redis@orders.py:pay`.
pub(super) fn of_function(store: &str, file: Option<&str>, function: &str) -> String {
    escaped(&format!(
        "{store}@{}{function}",
        file.map_or_default(|file| format!("{file}:"))
    ))
}

/// A comma separates the entries of an annotation.
fn escaped(identity: &str) -> String {
    identity.replace(',', "%2C")
}

/// The ends of a path, from its last part to all of it.
pub(super) fn suffixes(file: &str) -> impl Iterator<Item = &str> {
    file.rmatch_indices('/')
        .map(|(slash, _)| &file[slash + 1..])
        .chain([file])
}

/// The identity of each site, given its store and subject. A function gets its file only if another file has one
/// with the same name, and a number only if it takes several locks. The total follows the number, so that a new
/// lock cannot take the place of another.
pub(super) fn assign(sites: &[(&str, &Subject)]) -> Vec<String> {
    let mut files: HashMap<_, BTreeSet<&str>> = HashMap::new();
    let mut keys: HashMap<_, HashMap<&str, usize>> = HashMap::new();
    let mut shared_suffixes: HashMap<_, usize> = HashMap::new();

    for (store, subject) in sites {
        let Subject::Function { name, file, key } = subject else {
            continue;
        };
        if files.entry((store, name)).or_default().insert(file) {
            suffixes(file)
                .for_each(|suffix| *shared_suffixes.entry((store, name, suffix)).or_default() += 1);
        }
        let keys = keys.entry((store, name, file)).or_default();
        let number = keys.len() + 1;
        keys.entry(key).or_insert(number);
    }

    let mut identities = Vec::new();
    for (store, subject) in sites {
        identities.push(match subject {
            Subject::Name(name) => named(store, name),
            Subject::Function { name, file, key } => {
                let is_unique = |suffix: &&str| shared_suffixes[&(store, name, *suffix)] == 1;
                let path = (files[&(store, name)].len() > 1)
                    .then(|| suffixes(file).find(is_unique).unwrap_or(file));
                let keys = &keys[&(store, name, file)];
                let number = if keys.len() > 1 {
                    format!("~{}/{}", keys[key.as_str()], keys.len())
                } else {
                    String::new()
                };
                of_function(store, path, &format!("{name}{number}"))
            }
        });
    }

    identities
}

/// Splits a numbered identity into that of its function, and the number of locks that the function took.
pub(super) fn split_numbered(identity: &str) -> Option<(&str, usize)> {
    let (function, position) = identity.rsplit_once('~')?;
    let (_, total) = position.split_once('/')?;
    Some((function, total.parse().ok()?))
}

/// The last part of a path.
pub(super) fn file_name(file: &str) -> &str {
    Path::new(file)
        .file_name()
        .and_then(|name| name.to_str())
        .unwrap_or(file)
}
