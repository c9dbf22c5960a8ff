//! Tests of the audit's rules, each on a cluster with a single binding.

use fencedlock_core::api::LimitName;
use fencedlock_rules::findings::finding::Finding;
use serde_json::{Value, json};

use super::evaluate::{bypasses, guard_context, limits};
use crate::{
    objects::bypass::{
        permissions::GuardContext,
        rbac::{Rbac, from_manifests},
    },
    service_account::enrolment::Enrolment,
};

const ROLE: &str = "fencedlock-writer.shop.controller";
const ACCOUNT: &str = "system:serviceaccount:shop:controller";
const OPERATOR: &str = "system:serviceaccount:ops:fencedlock";

fn account() -> Enrolment {
    Enrolment {
        operator_namespace: "ops".into(),
        operator_user: OPERATOR.into(),
        namespace: "shop".into(),
        name: "controller".into(),
        ..Enrolment::default()
    }
}

/// Grants `NAMESPACE VERB RESOURCE[.GROUP] [NAME]` to a user or a `group:`. The namespace `*` is all of them.
fn binding(name: &str, subject: &str, permission: &str) -> Rbac {
    let words: Vec<_> = permission.split(' ').collect();
    let namespace = Some(words[0]).filter(|namespace| *namespace != "*");
    let (resource, group) = words[2].split_once('.').unwrap_or((words[2], ""));
    let (kind, subject) = subject
        .strip_prefix("group:")
        .map_or(("User", subject), |group| ("Group", group));
    from_manifests(&[
        json!({"kind": "ClusterRole", "metadata": {"name": "r"}, "rules": [
            {"verbs": [words[1]], "apiGroups": [group], "resources": [resource], "resourceNames": words[3..]},
        ]}),
        json!({
            "kind": if namespace.is_some() { "RoleBinding" } else { "ClusterRoleBinding" },
            "metadata": {"name": name, "namespace": namespace},
            "subjects": [{"kind": kind, "name": subject}],
            "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "r"},
        }),
    ])
}

/// Whether the audit's first finding is available to a late worker. `None` without a finding.
fn finding(rbac: &Rbac, mut spec: Value) -> Option<bool> {
    spec["name"] = "controller".into();
    let spec = serde_json::from_value(spec).unwrap();
    let [audit, verdict] = [false, true].map(|only_workers| {
        let context = GuardContext {
            only_workers,
            ..guard_context(&account(), Vec::new())
        };
        let (bypasses, _) = bypasses(rbac, &context, &account(), &spec);
        bypasses.first().map(Finding::is_writer_bypass)
    });

    assert_eq!(
        verdict,
        audit.filter(|by_writer| *by_writer),
        "the verdict counts only a former owner's bypass"
    );
    audit
}

#[test]
fn the_accounts_own_permission_is_reported_only_if_neither_admission_nor_a_limit_covers_it() {
    for (permission, is_unfenced) in [
        (
            "ops update roles.rbac.authorization.k8s.io fencedlock-writer.shop.controller",
            false,
        ),
        ("ops delete rolebindings.rbac.authorization.k8s.io", false),
        (
            "ops deletecollection roles.rbac.authorization.k8s.io",
            false,
        ),
        ("ops create rolebindings.rbac.authorization.k8s.io", false),
        ("* delete namespaces ops", false),
        ("* create pods", false),
        ("* create secrets", false),
        ("* impersonate serviceaccounts", false),
        ("shop create serviceaccounts/token", false),
        ("shop create pods/exec", false),
        ("* get nodes/proxy", true),
        (
            "* patch *.admissionregistration.k8s.io fencedlock-writers-enforce.ops",
            false,
        ),
    ] {
        let subjects = [
            "alice",
            "group:system:serviceaccounts:shop",
            ACCOUNT,
            OPERATOR,
        ];
        let findings =
            subjects.map(|subject| finding(&binding("b", subject, permission), json!({})));
        assert_eq!(
            findings,
            [Some(false), Some(false), is_unfenced.then_some(false), None],
            "{permission}"
        );
        let exempt = json!({"exemptSubjects": [{"user": "alice", "reason": "r"}]});
        assert_eq!(
            finding(&binding("b", "alice", permission), exempt),
            None,
            "{permission}"
        );
    }
}

#[test]
fn unrelated_permissions_are_no_bypass() {
    for permission in [
        "ops update roles.rbac.authorization.k8s.io other",
        "shop update roles.rbac.authorization.k8s.io",
        "shop create pods",
        "elsewhere * *.*",
        "* patch *.admissionregistration.k8s.io fencedlock-writers-observe.ops",
    ] {
        assert_eq!(
            finding(&binding("b", "alice", permission), json!({})),
            None,
            "{permission}"
        );
    }
}

#[test]
fn an_exception_can_expose_the_accounts_own_permission() {
    let rbac = "rbac.authorization.k8s.io";
    for (permission, group, resource, namespace, name, expected) in [
        ("* create secrets", "", "secrets", "shop", "cert", None),
        ("* create secrets", "", "configmaps", "ops", "cert", None),
        (
            "* create secrets",
            "",
            "secrets",
            "ops",
            "cert",
            Some(false),
        ),
        (
            "* create rolebindings.*",
            rbac,
            "rolebindings",
            "ops",
            "other",
            Some(true),
        ),
        ("* update roles.*", rbac, "roles", "ops", "other", None),
        ("* update roles.*", rbac, "roles", "ops", ROLE, Some(true)),
        (
            "* bind clusterroles.*",
            rbac,
            "rolebindings",
            "ops",
            "other",
            Some(false),
        ),
    ] {
        let spec = json!({"exceptions": [
            {"group": group, "resource": resource, "namespace": namespace, "names": [name], "reason": "r"},
        ]});
        assert_eq!(
            finding(&binding("b", ACCOUNT, permission), spec.clone()),
            expected,
            "{spec}"
        );
    }
}

#[test]
fn only_the_enrolment_may_add_entries_to_the_fence() {
    let reader = format!("system:serviceaccount:ops:{ROLE}");
    let exempt = json!({"exemptSubjects": [{"user": reader, "reason": "r"}]});
    for (name, subject, expected) in [
        (ROLE, reader.as_str(), None),
        ("extra", &reader, Some(true)),
        ("extra", "group:system:serviceaccounts", Some(true)),
        (
            "extra",
            "system:serviceaccount:ops:fencedlock-writer.shop.other",
            None,
        ),
    ] {
        let rbac = binding(name, subject, "ops fence fences.fencedlock.dev owner:pod");
        assert_eq!(finding(&rbac, exempt.clone()), expected, "{name} {subject}");
    }
}

#[test]
fn writes_that_the_guard_cannot_see_are_limits() {
    let identities = LimitName::OtherIdentitiesNotFenced;
    for (permission, expected) in [
        ("* impersonate users", &[identities][..]),
        ("tenant impersonate serviceaccounts deployer", &[identities]),
        (
            "* impersonate:serviceaccount serviceaccounts.authentication.k8s.io",
            &[identities],
        ),
        ("tenant create serviceaccounts/token", &[identities]),
        ("shop create serviceaccounts/token controller", &[]),
        (
            "shop create serviceaccounts/token controller deployer",
            &[identities],
        ),
        ("shop create serviceaccounts/token", &[identities]),
        (
            "tenant create serviceaccounts/token controller",
            &[identities],
        ),
        ("* create serviceaccounts/token controller", &[identities]),
        (
            "* patch validatingadmissionpolicies.* fencedlock-writers-enforce.ops",
            &[LimitName::WritesNotCovered],
        ),
        (
            "* deletecollection validatingadmissionpolicybindings.*",
            &[LimitName::WritesNotCovered],
        ),
        (
            "* create validatingadmissionpolicies.*",
            &[LimitName::WritesNotCovered],
        ),
        ("* * *.*", &[identities, LimitName::WritesNotCovered]),
        ("tenant * *.*", &[identities]),
        ("tenant impersonate users", &[]),
        ("* create serviceaccounts", &[]),
        ("* update validatingwebhookconfigurations.*", &[]),
    ] {
        let names = |subject| -> Vec<_> {
            limits(&binding("b", subject, permission), &account())
                .iter()
                .map(|limit| limit.limit_name().unwrap())
                .collect()
        };
        assert_eq!(names(ACCOUNT), expected, "{permission}");
        assert_eq!(
            names("group:system:serviceaccounts:shop"),
            expected,
            "{permission}"
        );
        assert_eq!(names("alice"), [], "{permission}");
    }
}
