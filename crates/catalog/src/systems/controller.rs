//! The requirements of known controllers for a boundary of type ServiceAccount.

use fencedlock_core::{
    api::{LimitName, WriteException},
    util::text::is_dns_subdomain,
};
use serde::Deserialize;
use serde_json::json;

use super::name_templates::NameTemplates;

/// A controller and its requirements for a boundary of type ServiceAccount.
#[derive(Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub struct KnownController {
    /// The display name.
    pub name: String,
    /// The trailing path segments of its images.
    pub images: Vec<String>,
    /// The default names of its Leases, which identify it even if the image was renamed.
    pub lease: Option<NameTemplates>,
    /// Its effects outside the API server, as a clause that follows its name.
    pub effects: Option<String>,
    /// The objects that its replicas write without being the leader.
    #[serde(default)]
    pub exceptions: Vec<RequiredException>,
    /// How the names in `exceptions` depend on the name of its installation.
    pub installation: Option<KnownInstallation>,
    /// What it writes before the election. Absent if its start-up code was not read.
    pub start: Option<Start>,
    /// Whether it rejoins the election without restarting, and therefore needs `reacquire: Allow`.
    #[serde(default)]
    pub rejoins: bool,
    /// Whether it may schedule, provision or repair the operator, which calls for `refuse: FormerOwners`.
    #[serde(default)]
    pub hosts_operator: bool,
    /// The limits that follow from its default RBAC rules.
    #[serde(default)]
    pub limits: Vec<LimitName>,
    /// Further advice, in Markdown.
    #[serde(default)]
    pub notes: Vec<String>,
    /// The URL of the source code that was read.
    #[cfg_attr(
        not(test),
        expect(dead_code, reason = "only used in the generated reference")
    )]
    pub(super) read: String,
    /// The version and scenario that were run behind this boundary. Absent if the source was only read.
    #[cfg_attr(
        not(test),
        expect(dead_code, reason = "only used in the generated reference")
    )]
    pub(super) run: Option<String>,
}

/// The value of `{installation}` in the names of exceptions.
#[derive(Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub struct KnownInstallation {
    /// The ServiceAccount's name is the installation's, followed by this.
    account_suffix: String,
    /// The value for an account with another name.
    default: String,
}

/// The result of reading a controller's start-up code.
#[derive(Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Start {
    /// What it writes before the election, as a clause that follows its name. Absent if nothing was found.
    pub writes: Option<String>,
    /// The URL of that code.
    #[cfg_attr(
        not(test),
        expect(dead_code, reason = "only used in the generated reference")
    )]
    pub(super) read: String,
}

/// An entry that a controller needs in `spec.serviceAccount.exceptions`.
#[derive(Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct RequiredException {
    #[serde(default)]
    pub group: String,
    pub resource: String,
    /// Whether the objects are in the controller's namespace. Otherwise they are cluster-scoped.
    #[serde(default)]
    pub namespaced: bool,
    pub names: Vec<String>,
    pub reason: String,
}

impl RequiredException {
    /// Whether the `declared` exceptions include all of these objects.
    fn is_covered_by(
        &self,
        declared: &[WriteException],
        pod_namespace: &str,
        names: &[String],
    ) -> bool {
        let covers = |exception: &WriteException, name| {
            exception.group == self.group
                && exception.resource == self.resource
                && exception.namespace.as_deref() == self.namespaced.then_some(pod_namespace)
                && (exception.names.is_empty() || exception.names.contains(name))
        };
        names
            .iter()
            .all(|name| declared.iter().any(|exception| covers(exception, name)))
    }

    /// Renders the entry as a YAML flow mapping.
    fn to_yaml(&self, pod_namespace: &str, names: &[String]) -> String {
        let mut fields =
            Vec::from_iter((!self.group.is_empty()).then(|| format!("group: {}", self.group)));
        fields.push(format!("resource: {}", self.resource));
        fields.extend(
            self.namespaced
                .then(|| format!("namespace: {}", json!(pod_namespace))),
        );

        format!(
            "{{{}, names: [{}], reason: {}}}",
            fields.join(", "),
            names.join(", "),
            json!(self.reason)
        )
    }
}

impl KnownController {
    /// Whether the controller uses one of `images`, or elects on a Lease of this name by default.
    pub fn matches(&self, images: &[String], lease: Option<&str>) -> bool {
        let is_own = |image: &String| {
            let repository = image_repository(image);
            let mut prefixes = self
                .images
                .iter()
                .filter_map(|suffix| repository.strip_suffix(suffix.as_str()));
            prefixes.any(|prefix| prefix.is_empty() || prefix.ends_with('/'))
        };
        let mut leases = self.lease.iter().flat_map(NameTemplates::all);
        leases.any(|name| Some(name.as_str()) == lease) || images.iter().any(is_own)
    }

    /// The entries of `spec.serviceAccount.exceptions` that it needs besides the `declared` ones, in YAML.
    pub fn missing_exceptions(
        &self,
        pod_namespace: &str,
        account: &str,
        declared: &[WriteException],
    ) -> Vec<String> {
        let installation = self.installation.as_ref().map_or(
            "",
            |KnownInstallation {
                 account_suffix,
                 default,
             }| {
                // An account from a manifest that was not rendered may be any text.
                account
                    .strip_suffix(account_suffix.as_str())
                    .filter(|name| is_dns_subdomain(name))
                    .unwrap_or(default)
            },
        );

        let missing = |required: &RequiredException| {
            let names: Vec<_> = required
                .names
                .iter()
                .map(|name| name.replace("{installation}", installation))
                .collect();
            (!required.is_covered_by(declared, pod_namespace, &names))
                .then(|| required.to_yaml(pod_namespace, &names))
        };

        self.exceptions.iter().filter_map(missing).collect()
    }

    /// A sentence about its writes before the election, unless it is known to make none.
    pub fn describe_start(&self) -> Option<String> {
        let name = &self.name;
        match &self.start {
            Some(start) => start
                .writes
                .as_ref()
                .map(|writes| format!("Before the election, {name} {writes}.")),
            None => Some(format!(
                "Whether {name} writes before the election is unknown: mode Observe will show it."
            )),
        }
    }

    /// Describes the controller's effects outside the API server, if it has any.
    pub fn describe_effects(&self) -> Option<String> {
        self.effects
            .as_ref()
            .map(|effects| format!("{} {effects}", self.name))
    }
}

/// An image without its tag and its digest.
pub fn image_repository(text: &str) -> &str {
    let image = text.split('@').next().unwrap_or_default();
    // A colon before a slash belongs to a port.
    image
        .rsplit_once(':')
        .filter(|(_, tag)| !tag.contains('/'))
        .map_or(image, |(name, _)| name)
}
