//! A call that takes a lock: its identity, its finding and its declaration.

use std::{path::Path, sync::Arc};

use fencedlock_catalog::{
    findings::{
        AuditFinding, catalogue as rule,
        object::{ObjectId, SourceLocation, annotations},
        suppress::Suppression,
    },
    systems::{Risk, SourcePattern},
};
use fencedlock_core::api::TokenKind;
use serde_json::Value;

use super::advice::StoreClients;

/// The library and store behind a call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LockApi {
    pub library: Arc<str>,
    /// The store of the lock, such as `Redis`.
    pub store: Arc<str>,
    pub token: TokenKind,
    pub risk: Risk,
}

impl LockApi {
    pub fn new(library: &str, pattern: &SourcePattern) -> Self {
        Self {
            library: library.into(),
            store: pattern.lock.as_str().into(),
            token: pattern.token.unwrap_or(TokenKind::None),
            risk: pattern.risk.unwrap_or_else(|| Risk::of_store(&pattern.lock)),
        }
    }

    /// The steps that fence a critical lock of this kind.
    pub(crate) fn how_to_fence(&self, stores: StoreClients) -> String {
        stores.how_to_fence(&self.store, self.token, self.risk)
    }
}

/// The locks in a repository's source code.
#[derive(Debug, Default)]
pub struct SourceLocks {
    /// The calls that take a lock, declared or not.
    pub sites: Vec<LockSite>,
    /// The calls inside helpers, and releases. Baselines of earlier releases list them.
    pub internals: Vec<LockSite>,
    pub(crate) stores: StoreClients,
}

/// Identifies a call in annotations and baselines. Line numbers change too often.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CallReference {
    pub file: Arc<str>,
    pub label: Option<String>,
    pub function: Option<String>,
}

impl std::fmt::Display for CallReference {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.label.as_ref().filter(|label| !label.contains(',')).or(self.function.as_ref()) {
            Some(label) => write!(f, "{}#{label}", self.file),
            None => f.write_str(&self.file),
        }
    }
}

/// A place in source code that takes a lock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LockSite {
    pub place: SourceLocation,
    pub api: LockApi,
    /// The project's function through which the library is called.
    pub wrapper: Option<String>,
    /// The lock's name, with the parts that are only known at run time in braces.
    pub name: Option<String>,
    /// The enclosing function.
    pub function: Option<String>,
    /// Equal for the sites that take the same lock in one store.
    pub key: String,
    pub own: CallReference,
    /// The calls inside the helpers that it goes through.
    pub helpers: Vec<CallReference>,
    /// The call inside the helper that names the lock, if the site does not.
    pub origin: Option<CallReference>,
    /// The helper around the call, if its callers choose the lock and none was found.
    pub(crate) helper_without_callers: Option<String>,
    /// The FencedLock that declares the site.
    pub declared_by: Option<ObjectId>,
    /// The suppressions in the comments at the call and in its helpers, and findings for the invalid ones.
    pub suppressions: (Vec<Suppression>, Vec<AuditFinding>),
}

impl LockSite {
    /// Identifies the site in an annotation and a baseline: `FILE#NAME`.
    pub fn reference(&self) -> String {
        self.own.to_string()
    }

    /// The library, and the wrapper through which it is called.
    pub fn library(&self) -> String {
        let library = &self.api.library;
        self.wrapper
            .as_ref()
            .map_or_else(|| library.to_string(), |wrapper| format!("{library} through {wrapper}"))
    }

    /// The finding that reports the site as undeclared.
    pub fn finding(&self, stores: StoreClients) -> AuditFinding {
        let lock =
            self.name.as_ref().map_or_else(|| "a lock".to_owned(), |name| format!("the lock {name:?}"));
        let message = format!(
            "{} takes {lock} ({}), and no FencedLock declares it. Declare it (--scaffold generates the \
             manifest) and choose its class. If it is critical, {}",
            self.function.as_deref().unwrap_or("this call"),
            self.library(),
            self.api.how_to_fence(stores)
        );
        rule::UNCLASSIFIED_SOURCE_LOCK.finds(self.reference(), message)
    }
}

/// The sites that a FencedLock declares, with its annotation or its Lease.
#[derive(Clone, Debug)]
pub struct SiteDeclaration {
    pub lock: ObjectId,
    references: String,
    lease: Option<String>,
}

impl SiteDeclaration {
    /// A comma-separated list of `FILE`, `FILE#NAME` or `#NAME`. `NAME` is the lock's or the function's.
    pub const ANNOTATION: &'static str = "fencedlock.dev/sources";

    pub fn read(lock: &ObjectId, value: &Value) -> Option<Self> {
        let references = annotations(value).and_then(|all| all.get(Self::ANNOTATION)?.as_str());
        let lease = value.pointer("/spec/coordinator/lease/name").and_then(Value::as_str).map(str::to_owned);
        (references.is_some() || lease.is_some()).then(|| Self {
            lock: lock.clone(),
            references: references.unwrap_or_default().to_owned(),
            lease,
        })
    }

    pub(crate) fn declares(&self, site: &LockSite) -> bool {
        let is_listed = |reference: &str| {
            let (file, name) =
                reference.split_once('#').map_or((reference, None), |(file, name)| (file, Some(name)));
            [&site.own].into_iter().chain(&site.origin).any(|call| {
                let names = [&site.name, &call.label, &call.function];
                // A suffix matches, so that the result does not depend on the audit's working directory.
                Path::new(&*call.file).ends_with(file.trim_start_matches("./"))
                    && name.is_none_or(|name| names.into_iter().flatten().any(|own| own == name))
            })
        };
        &*site.api.store == "Lease" && site.name.is_some() && site.name == self.lease
            || self.references.split(',').map(str::trim).filter(|entry| !entry.is_empty()).any(is_listed)
    }
}
