//! Finds the subjects that can open or forge the fence, and the account's writes that the guard cannot see.

use fencedlock_core::api::{
    ClaimKind, GROUP, GuardMode, ServiceAccountBoundary, SubjectExemption, WriteException,
};
use fencedlock_rules::{
    access::rbac::{RbacPermission, VALIDATING_POLICIES, account_limits},
    findings::finding::Finding,
};

use crate::{
    objects::bypass::{
        evaluate::BypassAudit,
        permissions::{BypassPermissions, CHANGE, GuardContext, RBAC_GROUP},
        rbac,
        rbac::Rbac,
    },
    service_account::{enrolment::Enrolment, policy::policy_name},
};

pub(super) fn guard_context(
    account: &Enrolment,
    cluster_exemptions: Vec<SubjectExemption>,
) -> GuardContext {
    let policy = policy_name(account, GuardMode::Enforce);
    GuardContext {
        operators: vec![account.operator_user.clone()],
        policies: VALIDATING_POLICIES
            .map(|plural| (plural.to_owned(), policy.clone()))
            .into(),
        namespace: account.operator_namespace.clone(),
        pod_namespace: account.namespace.clone(),
        owner: Some(account.name.clone()),
        has_one_account: true,
        cluster_exemptions,
        ..GuardContext::default()
    }
}

/// Returns the guard's bypasses, and informational notes.
pub(super) fn bypasses(
    rbac: &Rbac,
    context: &GuardContext,
    account: &Enrolment,
    spec: &ServiceAccountBoundary,
) -> (Vec<Finding>, Vec<String>) {
    let role = account.role_name();
    let namespace = account.operator_namespace.as_str();

    let mut permissions = BypassPermissions::for_policies(context, ClaimKind::PodIdentity);
    for resource in ["roles", "rolebindings"] {
        let change = RbacPermission::new(CHANGE, RBAC_GROUP, resource)
            .within(namespace)
            .named(&role);
        permissions.add_deletion(
            format!("change the fence ({resource} in {namespace})"),
            change,
        );
    }

    permissions.add(
        format!("bind another Role to the fence (rolebindings in {namespace})"),
        RbacPermission::new(&["create"], RBAC_GROUP, "rolebindings").within(namespace),
    );
    permissions.add_namespace_deletion(namespace);

    let audit = BypassAudit {
        rbac,
        context,
        claim: ClaimKind::PodIdentity,
        exempt: &spec.exempt_subjects,
        type_field: "serviceAccount",
    };

    let (bypasses, notes) = audit.evaluate(permissions, |permission| is_unfenced(permission, spec));
    (
        foreign_bindings(rbac, account)
            .into_iter()
            .chain(bypasses)
            .collect(),
        notes,
    )
}

/// Whether a former owner can still use one of the account's permissions. Impersonation and writes to admission policies
/// do not count here, because [`limits`] reports them.
fn is_unfenced(permission: &RbacPermission<'_>, spec: &ServiceAccountBoundary) -> bool {
    if permission.is_impersonation() {
        return false;
    }
    // A kubelet accepts direct connections, which do not pass admission.
    permission.resource == "nodes/proxy"
        || spec
            .exceptions
            .iter()
            .any(|exception| is_excepted(permission, exception))
}

/// Whether an exception admits a request that uses the permission.
fn is_excepted(permission: &RbacPermission<'_>, exception: &WriteException) -> bool {
    // Permissions such as `bind` and `approve` are used by writing another resource of the same group.
    let is_indirect =
        permission.verbs.contains(&"bind") || permission.group == "certificates.k8s.io";

    // `deletecollection` has an empty name, and can match any object.
    let name = permission.name.filter(|name| !name.is_empty());
    let matches_name = name.is_none_or(|name| {
        exception.names.is_empty() || exception.names.iter().any(|excepted| excepted == name)
    });

    exception.group == permission.group
        && (exception.namespace.is_none() || exception.namespace.as_deref() == permission.namespace)
        && (is_indirect || (exception.resource == permission.resource && matches_name))
}

/// Reports other bindings that add entries to the fence. The policy reads the union of all bindings, and the
/// probes would miss an entry for one pod or object. No exemption applies.
fn foreign_bindings(rbac: &Rbac, account: &Enrolment) -> Vec<Finding> {
    let role = account.role_name();
    let namespace = account.operator_namespace.as_str();
    let enrolment = rbac::source("RoleBinding", Some(namespace), &role);
    let fence = RbacPermission::new(&["fence"], GROUP, "fences").within(namespace);

    let bypass = |(subject, binding)| {
        Finding::bypass(
            true,
            format!(
                "{binding} grants the verb fence on fences.{GROUP} to {subject}, so the guard can admit pods \
             that do not own the lock: remove that subject or permission"
            ),
        )
    };
    rbac.subjects_with(&fence)
        .filter(|(subject, binding)| subject.covers(namespace, &role) && *binding != enrolment)
        .map(bypass)
        .collect()
}

/// The limits that follow from the account's permissions in all namespaces.
pub(super) fn limits(rbac: &Rbac, account: &Enrolment) -> Vec<Finding> {
    let accounts = [(account.namespace.as_str(), account.name.as_str())];
    let rules: Vec<_> = rbac.rules_of(&accounts).collect();
    account_limits(accounts[0], &rules)
        .into_iter()
        .map(|(name, detail)| Finding::limit(name, detail))
        .collect()
}
