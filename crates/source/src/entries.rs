//! Finds the locks that an entry of a baseline or of the sources annotation names. An entry counts only if that
//! is exactly one.

use std::{
    collections::{BTreeSet, HashMap, HashSet},
    path::Path,
};

use fencedlock_catalog::findings::{
    AuditFinding, catalogue as rule,
    object::{LocatedFinding, ObjectId, SourceLocation, annotations},
};
use fencedlock_core::util::text::and_more;
use serde_json::Value;

use super::{
    identity::{self, Subject},
    label::tidy,
    migrations::{CallReference, without_repetition},
    site::LockSite,
};

/// The identities of the locks that an entry matches.
pub type Matches<'a> = BTreeSet<&'a str>;

/// The locks of a repository, by each entry that can name them.
pub struct LockIndex<'a> {
    identities: HashSet<&'a str>,
    /// Identities that a lock had before a similar one was added, or will have afterwards.
    aliases: HashMap<String, Matches<'a>>,
    /// The calls by the name of their file and by each of their own names. An empty name stands for any.
    calls: HashMap<(&'a str, &'a str), Vec<(&'a CallReference, &'a LockSite)>>,
}

impl<'a> LockIndex<'a> {
    pub fn new(sites: &'a [LockSite]) -> Self {
        let mut index = Self {
            identities: HashSet::new(),
            aliases: HashMap::new(),
            calls: HashMap::new(),
        };

        for site in sites {
            index.identities.insert(&site.id);

            let alternative = site.alternative.iter().map(|other| &other.subject);
            let subjects = alternative.chain([&site.subject]);
            for alias in subjects.flat_map(|subject| aliases(site, subject)) {
                index.aliases.entry(alias).or_default().insert(&site.id);
            }

            for call in [&site.own].into_iter().chain(&site.origin) {
                let file = identity::file_name(&call.file);
                let names: BTreeSet<_> = [&site.name, &call.label, &call.function]
                    .into_iter()
                    .flatten()
                    .collect();
                let keys = names
                    .into_iter()
                    .flat_map(|name| [(file, name.as_str()), ("", name.as_str())]);
                for key in keys.chain([(file, "")]) {
                    index.calls.entry(key).or_default().push((call, site));
                }
            }
        }

        index
    }

    /// The locks that have or had this identity.
    pub fn by_identity(&self, entry: &str) -> Matches<'a> {
        match self.identities.get(entry) {
            Some(identity) => [*identity].into(),
            None => self
                .aliases
                .get(entry)
                .or_else(|| self.aliases.get(&without_repetition(entry)?))
                .cloned()
                .unwrap_or_default(),
        }
    }

    /// The locks that are left in the function of a numbered identity, if it has fewer now and their numbers changed.
    pub fn after_removal(&self, entry: &str) -> Option<&Matches<'a>> {
        let (function, total) = identity::split_numbered(entry)?;
        self.aliases.get(function).filter(|left| left.len() < total)
    }

    /// The locks of an annotation's entry: an identity, or else `FILE`, `FILE#NAME` or `#NAME`.
    fn by_annotation(&self, entry: &'a str) -> Matches<'a> {
        let found = self.by_identity(entry);
        if !found.is_empty() {
            return found;
        }

        let (file, name) = entry.split_once('#').unwrap_or((entry, ""));
        // A suffix matches, so that the result does not depend on the audit's working directory.
        let file = file.trim_start_matches("./");
        let calls = self
            .calls
            .get(&(identity::file_name(file), name))
            .into_iter()
            .flatten();
        let mut sites: Vec<_> = calls
            .filter(|(call, _)| Path::new(&*call.file).ends_with(file))
            .map(|(_, site)| *site)
            .collect();

        // If the entry matches both a lock's name and a function's name, it means the lock.
        let has_name = |site: &&LockSite| site.has_name() && site.name.as_deref() == Some(name);
        if sites.iter().any(has_name) {
            sites.retain(has_name);
        }

        sites.into_iter().map(|site| site.id.as_str()).collect()
    }
}

/// Every spelling of a site's identity that a stored entry may use, if `subject` identifies the site.
///
/// A name is spelled in full, shortened, or without the names of its variables. A function is spelled alone, or with
/// any trailing part of its file's path, because an identity has only as much of the path as tells it from others.
fn aliases(site: &LockSite, subject: &Subject) -> Vec<String> {
    let store = &site.api.store;
    match subject {
        Subject::Name(shape) => site
            .name
            .iter()
            .flat_map(|name| [name.clone(), tidy(name), shape.clone()])
            .map(|name| identity::named(store, &name))
            .collect(),
        Subject::Function { name, file, .. } => {
            let files = identity::suffixes(file).map(Some).chain([None]);
            files
                .map(|file| identity::of_function(store, file, name))
                .collect()
        }
    }
}

/// Reports an entry that matches several locks. `fix` says where their identities go.
pub fn ambiguous(entry: &str, locks: &Matches<'_>, fix: &str) -> AuditFinding {
    const MAX_LISTED: usize = 50;
    let listed: Vec<_> = locks.iter().copied().take(MAX_LISTED).collect();
    let message = format!(
        "the entry {entry:?} matches {} locks, so it counts for none. {fix}: {}{}",
        locks.len(),
        listed.join(", "),
        and_more(locks.len() - listed.len())
    );
    rule::AMBIGUOUS_LOCK_ENTRY.finds(entry, message)
}

/// The locks in source code that a FencedLock declares, with its annotation or its Lease.
#[derive(Clone, Debug)]
pub struct SiteDeclaration {
    lock: ObjectId,
    place: SourceLocation,
    entries: String,
    lease: Option<String>,
}

impl SiteDeclaration {
    /// A comma-separated list of the identities of locks.
    pub const ANNOTATION: &'static str = "fencedlock.dev/sources";

    pub fn read(lock: &ObjectId, place: &SourceLocation, value: &Value) -> Option<Self> {
        let entries = annotations(value).and_then(|all| all.get(Self::ANNOTATION)?.as_str());
        let lease = value
            .pointer("/spec/coordinator/lease/name")
            .and_then(Value::as_str)
            .map(str::to_owned);
        (entries.is_some() || lease.is_some()).then(|| Self {
            lock: lock.clone(),
            place: place.clone(),
            entries: entries.unwrap_or_default().to_owned(),
            lease,
        })
    }

    /// Gives each site the first of `declarations` that declares its lock, and reports the ambiguous entries.
    pub fn apply(declarations: &[Self], sites: &mut [LockSite]) -> Vec<LocatedFinding> {
        if declarations.is_empty() || sites.is_empty() {
            return Vec::new();
        }

        let index = LockIndex::new(sites);
        let (mut declared, mut findings, mut reported) =
            (HashMap::new(), Vec::new(), HashSet::new());
        for Self {
            lock,
            place,
            entries,
            lease,
        } in declarations
        {
            if let Some(lease) = lease {
                declared
                    .entry(identity::named("Lease", lease))
                    .or_insert(lock);
            }

            for entry in entries
                .split(',')
                .map(str::trim)
                .filter(|entry| !entry.is_empty())
            {
                let locks = index.by_annotation(entry);
                if locks.len() < 2 {
                    for identity in locks {
                        declared.entry(identity.to_owned()).or_insert(lock);
                    }
                } else if reported.insert((place, entry)) {
                    let fix = format!(
                        "In the annotation {}, replace it by those that this FencedLock declares",
                        Self::ANNOTATION
                    );
                    let finding = ambiguous(entry, &locks, &fix);
                    findings.push(LocatedFinding {
                        object: lock.clone(),
                        place: place.clone(),
                        finding,
                        excused: None,
                    });
                }
            }
        }

        for site in sites {
            site.declared_by = declared.get(&site.id).copied().cloned();
        }

        findings
    }
}
