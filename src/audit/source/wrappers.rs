//! Follows a project's own lock functions to their callers.
//!
//! A function wraps a lock if it is named like a lock function, and takes a lock whose name is not fixed. Its
//! callers are matched by name, because there is no type information.

use std::{collections::HashMap, path::Path};

use super::{
    key, names,
    scan::{Call, FileScan, PossibleCall},
    site::{LockApi, LockSite},
};
use crate::{systems::Language, util::text::normalized};

/// A function that takes a lock for its callers.
struct WrapperFunction {
    /// The normalised name of its type or, without one, of its file.
    owner: String,
    api: LockApi,
}

/// The wrappers, by language family and the normalised name under which they are called.
#[derive(Default)]
struct Wrappers(HashMap<(Language, String), Vec<WrapperFunction>>);

impl Wrappers {
    /// Records the function around a call, if it is a wrapper.
    fn add(&mut self, api: &LockApi, call: &Call) {
        let Some(function) = call.scope.function.as_deref() else { return };
        let stem = Path::new(&*call.place.file).file_stem().unwrap_or_default().to_string_lossy();
        let owner = call.scope.owner.as_deref().unwrap_or(&stem);
        let is_wrapper = names::is_acquisition(function)
            && (names::mentions_lock(function) || names::mentions_lock(owner))
            && !call.name.as_deref().is_some_and(key::is_fixed);
        if is_wrapper {
            // A Python context manager is called by the name of its class.
            let name = if function.ends_with("enter__") { owner } else { function };
            let wrapper =
                WrapperFunction { owner: normalized(owner.trim_end_matches("Impl")), api: api.clone() };
            self.0.entry((call.language.family(), normalized(name))).or_default().push(wrapper);
        }
    }

    fn find(&self, PossibleCall { receiver, method, call }: &PossibleCall) -> Option<&LockApi> {
        let wrappers = self.0.get(&(call.language.family(), normalized(method)))?;
        let is_named = names::is_distinctive(receiver);
        let receiver = normalized(receiver);
        let is_owner = |wrapper: &&WrapperFunction| {
            receiver == wrapper.owner || is_named && wrapper.owner.ends_with(&receiver)
        };
        let by_name = || wrappers.first().filter(|_| names::is_distinctive(method));
        wrappers.iter().find(is_owner).or_else(by_name).map(|wrapper| &wrapper.api)
    }
}

/// Returns the lock sites of all files in file order: the matches of patterns, and the calls of wrappers.
pub(crate) fn resolve(files: Vec<FileScan>) -> Vec<LockSite> {
    let mut wrappers = Wrappers::default();
    let mut sites = Vec::new();
    let mut possible = Vec::new();
    for file in files {
        for (api, call) in file.matches {
            wrappers.add(&api, &call);
            sites.push(site(api, None, call));
        }
        possible.extend(file.possible);
    }
    // The caller of a wrapper can be another wrapper.
    loop {
        let before = sites.len();
        for candidate in std::mem::take(&mut possible) {
            if let Some(api) = wrappers.find(&candidate).cloned() {
                wrappers.add(&api, &candidate.call);
                sites.push(site(api, Some(candidate.method), candidate.call));
            } else {
                possible.push(candidate);
            }
        }
        if sites.len() == before {
            sites.sort_by(|one, other| one.place.cmp(&other.place));
            return sites;
        }
    }
}

fn site(api: LockApi, wrapper: Option<String>, call: Call) -> LockSite {
    let Call { place, name, scope, suppressions, .. } = call;
    LockSite { place, api, wrapper, name, function: scope.function, declared_by: None, suppressions }
}
