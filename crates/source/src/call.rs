//! The calls of lock libraries and of helpers, linked to the calls that they reach.

use std::collections::HashSet;

use fencedlock_catalog::systems::Risk;

use super::{
    api::LockApi,
    codebase::FileId,
    expiry::Expiry,
    helpers::{CallKind, Helper},
    template::NameTemplate,
};

/// The maximum number of helpers between a site and its library.
pub(super) const MAX_DEPTH: usize = 12;

/// An index into a list of calls.
pub(super) type CallId = usize;

/// How much a call is known to take a lock.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Certainty {
    Likely,
    Library,
    Configured,
}

/// What a call does with its lock.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    Takes,
    /// It acquires, renews or releases a lock that another call names.
    Secondary,
    /// Only the name of its function says that it is secondary.
    NamedSecondary,
}

/// A call of a library or of a helper.
pub(super) struct Call {
    pub(super) file: FileId,
    /// The end of the called name.
    pub(super) end: usize,
    pub(super) api: LockApi,
    pub(super) kind: CallKind,
    pub(super) certainty: Certainty,
    pub(super) name: NameTemplate,
    /// The other names that it has in subclasses. Each is a lock of its own.
    pub(super) overrides: Vec<NameTemplate>,
    /// Whether the fixed text of `name` is only what a helper adds to each of its keys, or a table of locks.
    pub(super) has_open_name: bool,
    pub(super) expiry: Option<Expiry>,
    /// The risk of a library's call that leaves out an optional expiry.
    pub(super) risk_without_expiry: Option<Risk>,
    pub(super) label: Option<String>,
    /// The calls inside the helpers that it may reach. The first one determines `api` and `name`.
    pub(super) reaches: Vec<CallId>,
    /// The helper that contains it.
    pub(super) helper: Option<Helper>,
    /// Whether that helper has a known caller.
    pub(super) is_used: bool,
    pub(super) role: Role,
}

impl Call {
    /// Whether it is in a helper for one family of keys.
    pub(super) fn builds_key(&self) -> bool {
        self.helper
            .as_ref()
            .is_some_and(|helper| helper.builds_key(&self.name))
    }

    /// Whether it is in a helper whose callers choose the lock.
    pub(super) fn is_generic(&self) -> bool {
        self.helper
            .as_ref()
            .is_some_and(|helper| helper.is_generic(&self.name))
    }
}

/// A call, followed by the calls inside the helpers that it goes through.
pub(super) fn chain(calls: &[Call], id: CallId) -> impl Iterator<Item = CallId> {
    std::iter::successors(Some(id), |id| calls[*id].reaches.first().copied()).take(MAX_DEPTH)
}

/// All calls inside the helpers that a call may reach.
pub(super) fn reached(calls: &[Call], id: CallId) -> Vec<CallId> {
    let (mut found, mut seen, mut next) = (vec![id], HashSet::from([id]), 0);
    while let Some(call) = found.get(next).map(|id| &calls[*id]) {
        found.extend(call.reaches.iter().copied().filter(|id| seen.insert(*id)));
        next += 1;
    }
    found.split_off(1)
}
