//! Turns RBAC rules into the targets that they allow a subject to write.

use fencedlock_core::api::kinds::qualified_resource;
use k8s_openapi::api::rbac::v1::PolicyRule;

use super::{
    evaluate::Writable,
    guard::GuardId,
    target::{ANY, Target},
};

const WRITE_VERBS: [&str; 6] = [
    ANY,
    "create",
    "update",
    "patch",
    "delete",
    "deletecollection",
];
/// API groups that contain only Leases, Events and reviews.
const IGNORED_GROUPS: [&str; 4] = [
    "coordination.k8s.io",
    "events.k8s.io",
    "authentication.k8s.io",
    "authorization.k8s.io",
];
/// Subresources that belong to the guard of their object. An unfenced `/scale` has a limit of its own,
/// `ScaleNotFenced`.
const GUARDED_SUBRESOURCES: [&str; 3] = ["status", "scale", "finalizers"];

/// Whether a rule grants a verb that changes objects.
pub fn grants_writes(rule: &PolicyRule) -> bool {
    rule.verbs
        .iter()
        .any(|verb| WRITE_VERBS.contains(&verb.as_str()))
}

/// The targets of a rule that is bound in `namespace`, or in the whole cluster.
pub fn writable(rule: &PolicyRule, namespace: Option<&str>) -> Vec<Writable> {
    if !grants_writes(rule) {
        return Vec::new();
    }

    let namespace = namespace.unwrap_or(ANY);
    let any_name = [ANY.to_owned()];
    let names = rule
        .resource_names
        .as_deref()
        .filter(|names| !names.is_empty())
        .unwrap_or(&any_name);

    let mut targets = Vec::new();
    for group in rule.api_groups.iter().flatten() {
        for resource in rule.resources.iter().flatten() {
            targets.extend(
                names
                    .iter()
                    .filter_map(|name| target(group, resource, namespace, name)),
            );
        }
    }

    targets
}

fn target(group: &str, resource: &str, namespace: &str, name: &str) -> Option<Writable> {
    let (plural, subresource) = resource
        .split_once('/')
        .map_or((resource, None), |(plural, subresource)| {
            (plural, Some(subresource))
        });
    if is_ignored(group, plural) {
        return None;
    }

    let resource = qualified_resource(group, plural);
    let objects = |resource: String| Target::Objects {
        resource,
        namespace: namespace.to_owned(),
        name: name.to_owned(),
    };

    let is_part_of_object =
        subresource.is_none_or(|subresource| GUARDED_SUBRESOURCES.contains(&subresource));
    // A boundary may list the name `*`, which guards nothing.
    let guard_id =
        (is_part_of_object && name != ANY).then(|| GuardId::object(namespace, &resource, name));

    Some(Writable {
        target: objects(subresource.map_or_else(
            || resource.clone(),
            |subresource| format!("{resource}/{subresource}"),
        )),
        parents: Vec::from_iter(
            (is_part_of_object && subresource.is_some()).then(|| objects(resource)),
        ),
        guard_ids: Vec::from_iter(guard_id),
        guard_plan: None,
    })
}

/// The namespace and resource of a target that a boundary could guard: a single object, or a part of one.
pub fn guardable(writable: &Writable) -> Option<(&str, &str)> {
    match writable.parents.first().unwrap_or(&writable.target) {
        Target::Objects {
            resource,
            namespace,
            ..
        } if namespace != ANY && !writable.guard_ids.is_empty() => Some((namespace, resource)),
        Target::Objects { .. } | Target::Sql { .. } => None,
    }
}

/// Whether a resource is a Lease, Event or review, and thus not application data. A rule pairs each of its
/// groups with each of its resources, so these names also appear in other built-in groups. The group of a
/// custom resource always contains a dot.
fn is_ignored(group: &str, plural: &str) -> bool {
    let is_ignored_name = matches!(plural, "leases" | "events") || plural.ends_with("reviews");
    IGNORED_GROUPS.contains(&group) || (is_ignored_name && !group.contains('.'))
}
