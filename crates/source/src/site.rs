//! A call that takes a lock, and its findings.

use std::time::Duration;

use fencedlock_catalog::{
    findings::{
        AuditFinding, Severity, catalogue as rule,
        object::{LocatedFinding, ObjectId, SourceLocation},
        suppress::Suppression,
    },
    systems::Language,
};

use super::{
    api::LockApi,
    clients::{ProjectClients, StoreClients},
    fencing::{CONDITIONAL_UPDATE_ADVICE, Fenceable},
    identity::{Alternative, Subject},
    migrations::CallReference,
    possible::PossibleLock,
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
    /// The lock's name, with the parts that are only known at run time in braces.
    pub name: Option<String>,
    /// The enclosing function.
    pub function: Option<String>,
    /// The time after which the lock expires, if the code shows it.
    pub expiry: Option<Duration>,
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
    /// The FencedLock that declares the site.
    pub declared_by: Option<ObjectId>,
    /// The suppressions in the comments at the call and in its helpers, and findings for the invalid ones.
    pub suppressions: (Vec<Suppression>, Vec<AuditFinding>),
}

impl LockSite {
    /// Whether the lock's name identifies it. Otherwise the function that takes it does.
    pub const fn has_name(&self) -> bool {
        matches!(self.subject, Subject::Name(_))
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
