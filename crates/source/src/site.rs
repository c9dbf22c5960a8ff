//! A call that takes a lock, and its findings.

use std::{collections::HashSet, time::Duration};

use fencedlock_catalog::{
    findings::{
        AuditFinding, Severity, catalogue as rule,
        object::{LocatedFinding, ObjectId, SourceLocation},
        suppress::{self, Suppression},
    },
    systems::{Language, Risk},
};

use super::{
    api::LockApi,
    clients::{ProjectClients, StoreClients},
    fencing::{CONDITIONAL_UPDATE_ADVICE, Fenceable},
    identity::{Alternative, Subject},
    migrations::CallReference,
    possible::PossibleLock,
    suppressions::SuppressionComment,
};

/// The locks in a repository's source code.
#[derive(Debug, Default)]
pub struct SourceLocks {
    /// The calls that take a lock, declared or not.
    pub sites: Vec<LockSite>,
    /// The calls inside helpers, and releases. Baselines of earlier releases list them.
    pub internals: Vec<LockSite>,
    /// The possible locks, the most likely first.
    pub possible: Vec<PossibleLock>,
    pub clients: ProjectClients,
    /// The findings for the entries of `wrappers` and `notLocks` that match nothing, and for the entries of
    /// annotations that match several locks.
    pub entry_findings: Vec<LocatedFinding>,
    /// All suppressions, whether or not they belong to a call.
    pub(super) comments: Vec<SuppressionComment>,
}

impl SourceLocks {
    /// Reports the comments that suppress no finding. An invalid comment at a call has its own finding.
    pub fn unused_suppressions(&self) -> Vec<LocatedFinding> {
        let mut used = HashSet::new();
        for site in &self.sites {
            used.extend(site.comments.iter().filter(|comment| {
                comment.rule() == rule::UNCLASSIFIED_SOURCE_LOCK.id && site.declared_by.is_none()
                    || comment.rule() == rule::LOCK_EXCLUDES_NOBODY.id && site.fault.is_some()
            }));
        }

        let calls = self.sites.iter().chain(&self.internals);
        let at_calls = calls.flat_map(|call| &call.comments);
        used.extend(at_calls.filter(|comment| comment.is_invalid()));

        let unused = self.comments.iter().filter(|own| !used.contains(own));
        unused
            .map(|comment| LocatedFinding {
                object: ObjectId::default(),
                place: comment.place.clone(),
                finding: suppress::unused(comment.rule(), "the statement that takes the lock"),
                excused: None,
            })
            .collect()
    }
}

/// A place in source code that takes a lock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LockSite {
    pub place: SourceLocation,
    pub language: Language,
    pub api: LockApi,
    /// The identity of its lock, such as `Redis:order:{}`. All sites of a lock have the same one.
    pub id: String,
    pub(super) subject: Subject,
    pub(super) alternative: Option<Alternative>,
    /// The project's function through which the library is called.
    pub wrapper: Option<String>,
    /// Whether `wrappers` names the called function.
    pub(super) is_confirmed: bool,
    /// The lock's name, with the parts that are only known at run time in braces.
    pub name: Option<String>,
    /// The enclosing function.
    pub function: Option<String>,
    /// The time after which the lock expires, if the code shows it.
    pub expiry: Option<Duration>,
    /// The risk that a baseline accepts. It is lower than the library's if the call leaves out an optional expiry.
    pub reviewed_risk: Risk,
    /// The reason why the lock excludes nobody, with the fix.
    pub fault: Option<String>,
    pub clients: StoreClients,
    pub own: CallReference,
    /// The calls inside the helpers that it goes through.
    pub helpers: Vec<CallReference>,
    /// The call inside the helper that names the lock, if the site does not.
    pub origin: Option<CallReference>,
    /// The helper around the call, if its callers choose the lock and none was found.
    pub helper_without_callers: Option<String>,
    /// Whether the call is in a helper, which takes the lock for its callers.
    pub is_in_helper: bool,
    /// The FencedLock that declares the site.
    pub declared_by: Option<ObjectId>,
    /// The suppressions in the comments at the call and in its helpers, and findings for the invalid ones.
    pub suppressions: (Vec<Suppression>, Vec<AuditFinding>),
    /// The comments behind `suppressions`.
    pub(super) comments: Vec<SuppressionComment>,
    /// Digests of the code that identifies the lock. One survives renaming its function, and one renaming its class.
    pub code_digests: Vec<String>,
    /// Whether a part of the name, or a helper, is in another file.
    pub needs_other_files: bool,
}

impl LockSite {
    /// Whether the lock's name identifies it. Otherwise the function that takes it does.
    pub const fn has_name(&self) -> bool {
        matches!(self.subject, Subject::Name(_))
    }

    /// Whether only `wrappers` shows that the called function takes a lock.
    pub const fn lacks_helper(&self) -> bool {
        self.wrapper.is_none() && self.is_confirmed
    }

    /// Whether this may be the lock with another identity, if the audit lacks the files with its constants or its helper.
    pub fn may_be(&self, identity: &str) -> bool {
        let (store, mut rest) = identity.split_once([':', '@']).unwrap_or_default();
        let has_store = &*self.api.store != "unknown";
        if has_store && store != &*self.api.store {
            return false;
        }
        let Subject::Name(name) = &self.subject else {
            return true;
        };

        let is_incomplete = name.contains('{') || !has_store || self.lacks_helper();
        let mut texts = name.split(['{', '}']).step_by(2);
        is_incomplete
            && texts.all(|text| {
                let after = rest.split_once(text).map(|(_, after)| after);
                rest = after.unwrap_or_default();
                after.is_some()
            })
    }

    /// The identity as the table shows it: the name with its variables, or `@` and the function.
    pub fn title(&self) -> &str {
        let function = || self.id.find('@').map_or(&*self.id, |at| &self.id[at..]);
        self.name
            .as_deref()
            .filter(|_| self.has_name())
            .unwrap_or_else(function)
    }

    pub fn fenceable(&self) -> Fenceable {
        Fenceable::in_source(Some(self.language), self.clients, Some(&self.api), None)
    }

    /// The steps that fence the lock, if it is critical.
    pub fn how_to_fence(&self) -> String {
        self.with_alternative(self.fenceable().advice(self.api.token))
    }

    /// Puts the conditional update before `advice` if the lock is a row.
    pub fn with_alternative(&self, advice: String) -> String {
        if self.api.is_row() {
            format!("{CONDITIONAL_UPDATE_ADVICE}. Otherwise, {advice}")
        } else {
            advice
        }
    }

    /// The library, and the wrapper through which it is called.
    pub fn library(&self) -> String {
        let library = &self.api.library;
        self.wrapper.as_ref().map_or_else(
            || library.to_string(),
            |wrapper| format!("{library} through {wrapper}"),
        )
    }

    /// The finding that reports the site as undeclared. It is informational if the lock needs no fence.
    pub fn finding(&self) -> AuditFinding {
        let message = format!(
            "{} ({}), and no FencedLock declares it. Declare it (--scaffold generates the manifest) and choose its \
             class. If it is critical, {}",
            self.action(),
            self.library(),
            self.how_to_fence()
        );
        let finding = rule::UNCLASSIFIED_SOURCE_LOCK.finds(&self.id, message);

        if self.fenceable() == Fenceable::NotNeeded {
            finding.at_most(Severity::Info)
        } else {
            finding
        }
    }

    /// The finding for a lock that excludes nobody, declared or not.
    pub fn fault_finding(&self) -> Option<AuditFinding> {
        let message = format!(
            "{}, which excludes nobody, because {}",
            self.action(),
            self.fault.as_ref()?
        );
        Some(rule::LOCK_EXCLUDES_NOBODY.finds(&self.id, message))
    }

    fn action(&self) -> String {
        let lock = self
            .name
            .as_ref()
            .map_or_else(|| "a lock".to_owned(), |name| format!("the lock {name:?}"));
        format!(
            "{} takes {lock}",
            self.function.as_deref().unwrap_or("this call")
        )
    }
}
