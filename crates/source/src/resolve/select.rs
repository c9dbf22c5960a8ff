//! Chooses the calls that are reported as lock sites.

use std::collections::{HashMap, HashSet};

use super::resolver::Resolver;
use crate::{
    call::{Call, CallId, Role, chain, reached},
    clients::ProjectClients,
    codebase::FileId,
    helpers::Helper,
    names,
    site::LockSite,
    sites::Sites,
};

/// The calls that are sites. A call in a generic helper without callers has the name of its outermost helper.
type SelectedCalls = HashMap<CallId, Option<String>>;

impl Resolver<'_> {
    /// Selects the sites: the calls outside helpers, and one call for each helper that no site goes through.
    /// Returns them and the other calls.
    pub(super) fn select_sites(&self, clients: &ProjectClients) -> (Vec<LockSite>, Vec<LockSite>) {
        let is_outermost =
            |call: &Call| call.helper.is_none() || !call.is_used && !call.is_generic();
        let mut sites: SelectedCalls = self
            .acquisitions()
            .filter(|id| is_outermost(&self.calls[*id]))
            .map(|id| (id, None))
            .collect();
        self.add_unreached_helpers(&mut sites);

        let describer = Sites::new(self.codebase, &self.calls, clients);
        let mut selected = Vec::new();
        let mut internals = Vec::new();
        for id in 0..self.calls.len() {
            match sites.remove(&id) {
                Some(helper) => {
                    selected.push(LockSite {
                        helper_without_callers: helper,
                        ..describer.describe(id)
                    });
                }
                None => internals.push(describer.describe(id)),
            }
        }

        selected.extend(
            self.acquisitions()
                .flat_map(|id| describer.describe_overrides(id)),
        );
        Sites::identify(&mut selected);
        (selected, internals)
    }

    /// The calls that take a lock, as opposed to renewing or releasing one.
    fn acquisitions(&self) -> impl Iterator<Item = CallId> {
        (0..self.calls.len()).filter(|id| self.calls[*id].role == Role::Takes)
    }

    /// Adds one call for each helper that none of `sites` goes through.
    fn add_unreached_helpers(&self, sites: &mut SelectedCalls) {
        let served: HashSet<_> = sites
            .keys()
            .flat_map(|id| reached(&self.calls, *id))
            .collect();
        let mut served_families: HashSet<_> =
            served.iter().map(|id| family(&self.calls[*id])).collect();

        let mut outermost: HashMap<_, _> = HashMap::new();
        for id in self.acquisitions() {
            outermost.extend(
                chain(&self.calls, id)
                    .last()
                    .zip(self.calls[id].helper.as_ref()),
            );
        }

        for id in self
            .acquisitions()
            .filter(|id| !served.contains(id) && self.calls[*id].reaches.is_empty())
        {
            let call = &self.calls[id];
            let is_followed = |helper: &Helper| {
                self.helpers
                    .get(&helper.place())
                    .is_some_and(|locks| locks.contains(&id))
            };
            if call.helper.as_ref().is_some_and(is_followed)
                && (!call.is_generic() || served_families.insert(family(call)))
            {
                sites.entry(id).or_insert_with(|| {
                    outermost
                        .get(&id)
                        .filter(|_| call.is_generic())
                        .map(|helper| helper.called_as())
                });
            }
        }
    }
}

/// The key that groups generic helpers. Those of one file are variants of one lock, unless each model has its own keys.
fn family(call: &Call) -> (FileId, Option<String>) {
    let owner = call.helper.as_ref().and_then(|helper| helper.owner.clone());
    (
        call.file,
        owner.filter(|owner| call.name.is_specific() && !names::mentions_lock(owner)),
    )
}
