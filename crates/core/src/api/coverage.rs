//! The part of a WriteBoundary that compares the worker's write permissions with the guarded targets.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Targets that the worker may write without a guard, because a former owner's write to them does no damage.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct HarmlessWrite {
    /// A target as `status.coverage.uncovered` names it, with `*` for any text. PostgreSQL: `SCHEMA.TABLE`.
    /// Kubernetes: `RESOURCE[.GROUP][/SUBRESOURCE][:[NAMESPACE/]NAME]`. A pattern that matches everything
    /// gives `RiskAccepted` at best.
    #[schemars(length(min = 1, max = 640))]
    pub target: String,
    /// Why a stale write does no damage there.
    #[schemars(length(min = 1, max = 1024))]
    pub reason: String,
}

/// The targets that the worker may write in one store, grouped by what protects them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Coverage {
    /// The store whose permissions were checked. Stores in which the lock has no boundary are not checked.
    #[schemars(length(max = 256))]
    pub scope: String,
    /// The database roles or ServiceAccounts whose permissions were checked.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32), inner(length(max = 320)))]
    pub writers: Vec<String>,
    /// Why the permissions are unknown, which counts as `WritesNotCovered`. For a ServiceAccount boundary, a
    /// note that the controller's effects outside the API server are unknown, which does not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 512))]
    pub not_checked: Option<String>,
    /// The targets of this boundary, and writable targets of the lock's other boundaries.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub guarded: Option<NameList>,
    /// Writable targets behind the proven guard of another lock, each with that lock's name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub guarded_by_other_locks: Option<NameList>,
    /// Writable targets that match `spec.harmlessWrites`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub harmless: Option<NameList>,
    /// Writable targets that nothing protects: the limit `WritesNotCovered`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub uncovered: Option<NameList>,
    /// The uncovered targets that another lock's boundary will cover once it is proven, each with that lock's
    /// name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub awaiting_proof: Option<NameList>,
    /// The roles, users and groups that are allowed to pass or bypass the guard.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exempt: Option<NameList>,
}

impl Coverage {
    /// Whether targets are uncovered only because guards of other locks are not proven at the moment.
    pub fn only_awaits_proofs(&self) -> bool {
        matches!((&self.awaiting_proof, &self.uncovered), (Some(awaiting), Some(all)) if awaiting.count == all.count)
    }

    /// Whether `next` differs only in how many of the other locks are proven, and still has more targets
    /// awaiting a proof than `awaiting_proof` can list.
    pub fn only_progresses_to(&self, next: &Self) -> bool {
        let rest = |coverage: &Self| Self {
            guarded_by_other_locks: None,
            uncovered: None,
            awaiting_proof: None,
            ..coverage.clone()
        };

        let lists = self
            .awaiting_proof
            .as_ref()
            .zip(next.awaiting_proof.as_ref());
        lists.is_some_and(|(before, next)| {
            next.count <= before.count && next.count as usize > next.names.len()
        }) && self.only_awaits_proofs()
            && next.only_awaits_proofs()
            && rest(self) == rest(next)
    }

    /// The fields that are set, as labels and values for display.
    pub fn rows(&self) -> Vec<(&'static str, String)> {
        let list = |list: &Option<NameList>| list.as_ref().map(ToString::to_string);
        let rows = [
            ("Scope", Some(self.scope.clone())),
            (
                "Writers",
                (!self.writers.is_empty()).then(|| self.writers.join(", ")),
            ),
            // Whether its guard is installed and enforces is for the verdict to say.
            ("In a boundary", list(&self.guarded)),
            ("Other locks", list(&self.guarded_by_other_locks)),
            ("Harmless", list(&self.harmless)),
            ("Exempt", list(&self.exempt)),
            ("Not covered", list(&self.uncovered)),
            ("Awaits proof", list(&self.awaiting_proof)),
            ("Not checked", self.not_checked.clone()),
        ];

        rows.into_iter()
            .filter_map(|(label, value)| Some((label, value?)))
            .collect()
    }
}

/// The beginning of a list of names, and its full length.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct NameList {
    /// The number of names, including those that are omitted.
    #[schemars(range(min = 1))]
    pub count: u32,
    /// The first names.
    #[schemars(length(max = 16), inner(length(max = 400)))]
    pub names: Vec<String>,
}

impl NameList {
    /// The size limit of the names in one list, in bytes, which keeps a status small.
    const MAX_BYTES: usize = 400;
    const MAX_NAMES: usize = 16;

    /// Truncates a list for a status. Returns `None` for an empty one.
    pub fn new(names: impl IntoIterator<Item = String>) -> Option<Self> {
        let names: Vec<_> = names.into_iter().collect();
        let count = u32::try_from(names.len()).unwrap_or(u32::MAX);
        (count > 0).then(|| Self { count, names }.truncated(Self::MAX_BYTES))
    }

    /// Keeps the names that fit into `max_bytes`, and at least the beginning of the first.
    #[must_use]
    pub fn truncated(&self, max_bytes: usize) -> Self {
        let mut bytes = 0;
        let names = self
            .names
            .iter()
            .take(Self::MAX_NAMES)
            .map(|name| crate::util::text::shorten(name, max_bytes));
        let names = names.take_while(|name| {
            bytes += name.len();
            bytes <= max_bytes
        });

        Self {
            count: self.count,
            names: names.collect(),
        }
    }
}

impl std::fmt::Display for NameList {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&crate::util::text::examples(
            &self.names,
            self.count as usize,
            usize::MAX,
        ))
    }
}
