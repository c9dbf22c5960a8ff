//! The format of the system definitions in `catalog/`, documented in `catalog/README.md`.

use std::collections::BTreeMap;

use fencedlock_core::api::{BoundaryType, ShortDuration, TokenKind};
use serde::Deserialize;

use super::{
    controller::KnownController, name_templates::NameTemplates, source_pattern::SourcePattern,
};

/// The definition of an application or library that the audit recognises.
#[derive(Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub(super) struct System {
    /// The display name.
    pub(super) name: String,
    /// The URL of the page that documents this behaviour.
    #[cfg_attr(
        not(test),
        expect(dead_code, reason = "only used in the generated reference")
    )]
    pub(super) page: String,
    /// The version that this definition describes.
    #[cfg_attr(
        not(test),
        expect(dead_code, reason = "only used in the generated reference")
    )]
    pub(super) version: String,
    #[serde(default)]
    pub(super) locks: Vec<LockEntry>,
    #[serde(default)]
    pub(super) alone: Vec<SingleInstanceEntry>,
    /// Conditions that match applications which acquire no lock, regardless of their RBAC permissions.
    #[serde(default)]
    pub(super) never: Vec<MatchCondition>,
    /// The requirements of its controllers for a boundary of type ServiceAccount.
    #[serde(default)]
    pub(super) controllers: Vec<KnownController>,
    /// Conditions that match a connection pooler in transaction mode.
    #[serde(default)]
    pub(super) poolers: Vec<MatchCondition>,
    /// The containers that its Helm charts install by default, by chart name.
    #[serde(default)]
    pub(super) charts: BTreeMap<String, Vec<ChartContainer>>,
    /// The patterns that find its locks in source code.
    #[serde(default)]
    pub(super) source: Vec<SourcePattern>,
}

/// A container that a Helm chart installs.
#[derive(Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct ChartContainer {
    pub image: String,
    /// The arguments that the chart passes by default.
    #[serde(default)]
    pub args: Vec<String>,
    /// The variable in which the chart passes the release's namespace.
    #[serde(rename = "namespaceVariable")]
    pub namespace_variable: Option<String>,
    /// The key of the values that configure this container, unless they are at the top level.
    pub values: Option<String>,
}

/// A match condition. Every field that is set must match.
#[derive(Clone, Debug, Default, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct MatchCondition {
    pub image: Option<String>,
    pub command: Option<String>,
    pub flag: Option<String>,
    pub variable: Option<String>,
    pub config: Option<String>,
    pub annotation: Option<String>,
    pub kind: Option<String>,
}

/// The definition of a lock that the system acquires.
#[derive(Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "independent options of a file format"
)]
pub(super) struct LockEntry {
    pub(super) when: Vec<MatchCondition>,
    #[serde(default)]
    pub(super) unless: Vec<MatchCondition>,
    pub(super) lock: String,
    pub(super) name: Option<NameTemplates>,
    pub(super) namespace: Option<NameTemplates>,
    pub(super) times: Option<DefaultDurations>,
    #[serde(default = "yes")]
    pub(super) default: bool,
    #[serde(default)]
    pub(super) token: Option<TokenKind>,
    #[serde(default)]
    pub(super) likely: bool,
    pub(super) identity: Option<IdentitySource>,
    #[serde(default)]
    pub(super) cluster: bool,
    /// Whether the lock belongs to a database session, as a session-level advisory lock does.
    #[serde(default)]
    pub(super) session: bool,
    /// The type of store that the owners write to, if it differs from what the lock's kind implies.
    #[cfg_attr(
        not(test),
        expect(dead_code, reason = "only used in the generated reference")
    )]
    pub(super) boundary: Option<BoundaryType>,
}

/// The source of the holder identity, for locks where two owners can have the same one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(super) enum IdentitySource {
    /// The hostname without a unique suffix.
    #[serde(rename = "host name")]
    HostName,
}

const fn yes() -> bool {
    true
}

/// The default durations of a leader election.
#[derive(Clone, Copy, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct DefaultDurations {
    pub(crate) lease: ShortDuration,
    pub(crate) renew: ShortDuration,
    pub(crate) retry: ShortDuration,
}

/// The definition of a component that must run as a single instance and acquires no lock.
#[derive(Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub(super) struct SingleInstanceEntry {
    pub(super) when: Vec<MatchCondition>,
    #[serde(default)]
    pub(super) unless: Vec<MatchCondition>,
    pub(super) why: String,
    /// The remedy, for an application that may have replicas. An overlap during a rollout is then ignored.
    pub(super) fix: Option<String>,
}

/// The resolved name or namespace of a lock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ResolvedName {
    pub text: String,
    /// Whether the value comes from a setting in the manifest instead of a default.
    pub is_set: bool,
}

/// A lock detected through a system definition.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "independent properties from the definition"
)]
pub struct SystemLock {
    /// The name of the application or library.
    pub system: &'static str,
    /// The object kind or service that stores the lock, such as `Lease` or `Consul`.
    pub kind: &'static str,
    /// The lock's name, if known.
    pub name: Option<ResolvedName>,
    /// The namespace of the lock's Kubernetes object. `None` means the workload's namespace.
    pub namespace: Option<ResolvedName>,
    /// A description of the matched signs, excluding those that only identify the application.
    pub signs: Option<String>,
    /// Whether the container's image identifies the application, which is therefore another project's.
    pub has_known_image: bool,
    /// Whether the lock is acquired without a flag that enables it.
    pub by_default: bool,
    pub token: TokenKind,
    /// A qualifier appended to the evidence if the detection is uncertain.
    pub qualifier: Option<&'static str>,
    /// Whether the application acts on the whole cluster regardless of its namespace.
    pub is_cluster_wide: bool,
    /// Whether the lock belongs to a database session.
    pub needs_session: bool,
    /// Whether the holder identity is the hostname without a unique suffix.
    pub uses_hostname_identity: bool,
    /// The default lease duration, renew deadline and retry period, in seconds.
    pub times: Option<[u64; 3]>,
}

impl SystemLock {
    /// Describes the evidence for display.
    pub fn evidence(&self) -> String {
        let signs = self.signs.as_ref().map_or_else(
            || ", enabled by default".to_owned(),
            |signs| format!(", {signs}"),
        );
        format!(
            "{}{signs}{}",
            self.system,
            self.qualifier.unwrap_or_default()
        )
    }

    /// Whether the lock is a Kubernetes object.
    pub fn is_object(&self) -> bool {
        matches!(self.kind, "Lease" | "ConfigMap" | "Endpoints")
    }
}
