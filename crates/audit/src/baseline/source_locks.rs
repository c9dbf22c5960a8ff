//! Records what was reviewed of the locks in source code, and recognises a lock whose identity has changed.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use fencedlock_core::util::digest;
use fencedlock_source::{CallReference, LockSite, entries::LockIndex};

use super::{
    entries::is_about_source_lock,
    files::{PathSet, short},
    format::{Baseline, BaselineEntry, SourceLock},
};

impl Baseline {
    /// Records the locks of all sites in `paths`, whether or not they have a finding.
    pub(crate) fn record_source_locks(&mut self, sites: &[LockSite], paths: &[String]) {
        if !sites.is_empty() {
            self.paths = paths.to_vec();
        }

        for site in sites {
            let risk = site.reviewed_risk;
            let lock = self
                .source_locks
                .entry(site.id.clone())
                .or_insert_with(|| SourceLock {
                    risk,
                    code: code_digests(site).collect(),
                    files: BTreeSet::new(),
                    calls: BTreeSet::new(),
                });

            lock.risk = lock.risk.min(risk);
            lock.files.insert(site.place.file.to_string());
            lock.calls
                .extend(site.needs_other_files.then(|| call_digest(&site.own)));

            for call in &site.helpers {
                let calls = self.helpers.entry(call.file.to_string()).or_default();
                calls.insert(helper_digest(site, call));
            }
        }
    }

    /// Moves the records to the present identities of their locks. The entries of a lock move too if its function was
    /// renamed, or if the audit does not read the file with its name.
    pub(crate) fn follow_source_locks(&mut self, sites: &[LockSite]) {
        let index = LockIndex::new(sites);
        let recorded = std::mem::take(&mut self.source_locks);

        // The former locks that a site may be, by the digests of their code and of their calls.
        let mut candidates: HashMap<_, Vec<_>> = HashMap::new();
        for (id, lock) in &recorded {
            let present = index.after_removal(id).cloned();
            let present = present.unwrap_or_else(|| index.by_identity(id));

            let code = lock.code.iter().filter(|_| present.is_empty());
            for digest in code.chain(lock.calls.iter().filter(|_| self.is_partial)) {
                candidates.entry(digest).or_default().push((&**id, lock));
            }
            for id in present {
                self.keep_record(id, lock);
            }
        }
        let with_digest = |digest: String| candidates.get(&digest).into_iter().flatten();

        let mut successors: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        for site in sites {
            if self.source_locks.contains_key(&site.id) {
                continue;
            }

            // In a part of the repository, a lock of another file only seems to be gone.
            let renamed = code_digests(site).flat_map(with_digest).find(|(id, lock)| {
                !successors.contains_key(id) && (!self.is_partial || self.is_in_file(lock, site))
            });
            let incomplete = || {
                with_digest(call_digest(&site.own))
                    .find(|(id, lock)| site.may_be(id) && self.is_in_file(lock, site))
            };

            if let Some((id, lock)) = renamed.or_else(incomplete) {
                self.keep_record(&site.id, lock);
                successors.entry(id).or_default().push(&site.id);
            }
        }

        self.move_entries(&successors, &index);
    }

    /// Whether a site is a call in a helper that a recorded lock went through. It is a site only for lack of callers.
    pub(crate) fn has_helper(&self, site: &LockSite) -> bool {
        let own = helper_digest(site, &site.own);
        // The generic helpers of a file are reported as one of them.
        let is_variant = |calls: &BTreeSet<String>| {
            let store = format!("{}:", site.api.store);
            site.helper_without_callers.is_some()
                && calls.iter().any(|call| call.starts_with(&store))
        };

        site.is_in_helper
            && self.helpers.iter().any(|(file, calls)| {
                (calls.contains(&own) || is_variant(calls)) && self.names_file(file, &site.own.file)
            })
    }

    /// The files that had a lock or a helper, and the directories above them.
    pub(crate) fn places_with_locks(&self) -> PathSet {
        let of_sites = self.source_locks.values().flat_map(|lock| &lock.files);
        let files: BTreeSet<_> = of_sites.chain(self.helpers.keys()).collect();
        PathSet::with_ancestors(self, files.into_iter())
    }

    fn is_in_file(&self, lock: &SourceLock, site: &LockSite) -> bool {
        let mut files = lock.files.iter();
        files.any(|file| self.names_file(file, &site.place.file))
    }

    fn keep_record(&mut self, id: &str, lock: &SourceLock) {
        let kept = self.source_locks.entry(id.to_owned());
        let kept = kept.or_insert_with(|| lock.clone());
        kept.risk = kept.risk.min(lock.risk);
    }

    /// Gives each successor the entries of its former identity, which keeps them only if a lock still has it.
    fn move_entries(&mut self, successors: &BTreeMap<&str, Vec<&str>>, index: &LockIndex<'_>) {
        let mut moved = Vec::new();
        self.findings.retain(|entry| {
            let present = successors.get(&*entry.about);
            let Some(present) = present.filter(|_| is_about_source_lock(&entry.rule)) else {
                return true;
            };

            moved.extend(present.iter().map(|id| BaselineEntry {
                about: (*id).to_owned(),
                ..entry.clone()
            }));
            !index.by_identity(&entry.about).is_empty()
        });

        self.findings.extend(moved);
    }
}

fn code_digests(site: &LockSite) -> impl Iterator<Item = String> {
    let digests = site.code_digests.iter().filter(|_| !site.has_name());
    digests.cloned().map(short)
}

/// A digest of a call's function and key, as its own file shows them.
fn call_digest(call: &CallReference) -> String {
    let parts = [&call.function, &call.label].map(|part| part.as_deref().unwrap_or_default());
    short(digest::hash(parts))
}

fn helper_digest(site: &LockSite, call: &CallReference) -> String {
    format!("{}:{}", site.api.store, call_digest(call))
}
