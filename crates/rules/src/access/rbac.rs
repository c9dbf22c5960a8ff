//! Matches RBAC rules against permissions, and derives the limits of a fenced ServiceAccount from its rules.
//! The operator and the offline audit share both.

use std::collections::BTreeSet;

use fencedlock_core::{api::LimitName, util::text::examples};
use k8s_openapi::api::rbac::v1::PolicyRule;

pub const ADMISSION_GROUP: &str = "admissionregistration.k8s.io";
/// The API groups of classic and constrained impersonation.
pub const IMPERSONATION: [&str; 2] = ["", "authentication.k8s.io"];
pub const REQUEST_TOKEN: RbacPermission<'_> =
    RbacPermission::new(&["create"], "", "serviceaccounts/token");
/// The resources of the guard's policy and binding. No admission policy sees writes to them.
pub const VALIDATING_POLICIES: [&str; 2] = [
    "validatingadmissionpolicies",
    "validatingadmissionpolicybindings",
];
const MUTATING_POLICIES: [&str; 2] = [
    "mutatingadmissionpolicies",
    "mutatingadmissionpolicybindings",
];
const ANY_WRITE: &[&str] = &["create", "update", "patch", "delete", "deletecollection"];
/// The maximum number of permissions that a limit lists.
const MAX_LISTED: usize = 2;

/// A permission to check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RbacPermission<'a> {
    /// The verbs, any one of which is sufficient.
    pub verbs: &'a [&'a str],
    pub group: &'a str,
    /// The resource and subresource in RBAC syntax, such as `pods/exec`.
    pub resource: &'a str,
    /// The namespace, or `None` for a cluster-scoped resource.
    pub namespace: Option<&'a str>,
    /// The object name, or `None` if access to any object is sufficient.
    pub name: Option<&'a str>,
}

impl<'a> RbacPermission<'a> {
    /// A cluster-wide permission on any object of a resource.
    pub const fn new(verbs: &'a [&'a str], group: &'a str, resource: &'a str) -> Self {
        Self {
            verbs,
            group,
            resource,
            namespace: None,
            name: None,
        }
    }

    #[must_use]
    pub const fn within(self, namespace: &'a str) -> Self {
        Self {
            namespace: Some(namespace),
            ..self
        }
    }

    #[must_use]
    pub const fn named(self, name: &'a str) -> Self {
        Self {
            name: Some(name),
            ..self
        }
    }

    /// Whether this is a permission for classic or constrained impersonation.
    pub fn is_impersonation(&self) -> bool {
        self.verbs
            .iter()
            .all(|verb| verb.starts_with("impersonate"))
    }
}

/// Whether a rule grants a permission, following the API server's evaluation. Every constrained impersonation
/// verb counts.
pub fn allows(rule: &PolicyRule, access: &RbacPermission<'_>) -> bool {
    let any = |list: Option<&Vec<String>>, predicate: &dyn Fn(&str) -> bool| {
        list.into_iter().flatten().any(|item| predicate(item))
    };
    let subresource = access
        .resource
        .split_once('/')
        .map(|(_, sub)| format!("*/{sub}"));
    let is_verb = |verb: &str| {
        verb == "*"
            || access.verbs.iter().any(|wanted| {
                verb == *wanted || (*wanted == "impersonate" && verb.starts_with("impersonate:"))
            })
    };
    let is_resource = |resource: &str| {
        resource == "*" || resource == access.resource || subresource.as_deref() == Some(resource)
    };

    let is_named = match (
        rule.resource_names
            .as_ref()
            .filter(|names| !names.is_empty()),
        access.name,
    ) {
        (None, _) | (Some(_), None) => true,
        (Some(names), Some(name)) => names.iter().any(|given| given == name),
    };

    any(Some(&rule.verbs), &is_verb)
        && any(rule.api_groups.as_ref(), &|group| {
            group == "*" || group == access.group
        })
        && any(rule.resources.as_ref(), &is_resource)
        && is_named
}

/// The limits that follow from an account's rules, each given with the namespace of its binding.
pub fn account_limits(
    (home, account): (&str, &str),
    rules: &[(Option<&str>, &PolicyRule)],
) -> Vec<(LimitName, String)> {
    // A token of the account itself is no other identity: the guard refuses it unless it is bound to an admitted pod.
    let is_own_token = |namespace: Option<&str>, rule: &PolicyRule| {
        namespace == Some(home)
            && rule
                .resources
                .as_ref()
                .is_some_and(|resources| *resources == [REQUEST_TOKEN.resource])
            && rule
                .resource_names
                .as_ref()
                .is_some_and(|names| *names == [account])
    };
    let rules: Vec<_> = rules
        .iter()
        .copied()
        .filter(|(namespace, rule)| !is_own_token(*namespace, rule))
        .collect();

    // Groups and extras can be impersonated only together with one of these.
    let impersonate = |group| {
        ["users", "serviceaccounts", "nodes"]
            .map(|resource| RbacPermission::new(&["impersonate"], group, resource))
    };
    let identities = IMPERSONATION
        .into_iter()
        .flat_map(impersonate)
        .chain([REQUEST_TOKEN]);
    let identities = describe_held(&rules, identities).map(|held| {
        (
            LimitName::OtherIdentitiesNotFenced,
            format!(
                "the ServiceAccount may {held}, and writes under another identity are not fenced: accept the \
             limit, or use an account without that permission"
            ),
        )
    });

    let policies = VALIDATING_POLICIES
        .into_iter()
        .chain(MUTATING_POLICIES)
        .map(|resource| RbacPermission::new(ANY_WRITE, ADMISSION_GROUP, resource));
    let policies = describe_held(&rules, policies).map(|held| (LimitName::WritesNotCovered, format!(
            "the ServiceAccount may {held}, which admission never sees: accept the limit, or use an account \
             without that permission"
        )));

    identities.into_iter().chain(policies).collect()
}

/// Lists those of the permissions that the account has anywhere. `None` if it has none.
fn describe_held<'a>(
    rules: &[(Option<&str>, &PolicyRule)],
    permissions: impl Iterator<Item = RbacPermission<'a>>,
) -> Option<String> {
    let mut held = BTreeSet::new();
    for permission in permissions {
        let RbacPermission {
            verbs, resource, ..
        } = permission;
        let verb = if let [verb] = verbs { verb } else { "write" };
        let rules = rules.iter().filter(|(_, rule)| allows(rule, &permission));
        held.extend(rules.filter_map(|(namespace, _)| {
            match namespace {
                None => Some(format!("{verb} {resource}")),
                // The other resources are cluster-scoped, so a RoleBinding does not grant them.
                Some(namespace) => resource
                    .starts_with("serviceaccounts")
                    .then(|| format!("{verb} {resource} in {namespace}")),
            }
        }));
    }

    let listed: Vec<_> = held.iter().take(MAX_LISTED).map(String::as_str).collect();
    (!held.is_empty()).then(|| examples(&listed, held.len(), usize::MAX))
}
