//! Audits both kinds of boundary on the default RBAC of real platforms, from `crates/kubernetes/platforms`.

use fencedlock_core::api::{ClaimKind, LimitName, SubjectExemption, subject::Subject};
use fencedlock_rules::findings::finding::Finding;
use serde::Deserialize;
use serde_json::{Value, json};

use super::evaluate::{bypasses, guard_context, limits};
use crate::{
    objects::bypass::{
        evaluate::find,
        permissions::GuardContext,
        rbac::{Rbac, from_manifests},
    },
    service_account::enrolment::Enrolment,
};

const PLATFORMS: [&str; 8] = [
    "kubeadm",
    "k3s",
    "eks",
    "gke",
    "aks",
    "openshift",
    "argo-cd",
    "flux",
];
/// What Kubernetes itself installs.
const MASTERS: &str =
    r#"[{binding: cluster-admin, groups: ["system:masters"], role: cluster-admin}]"#;

#[derive(Clone, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Binding {
    #[serde(rename = "binding")]
    name: String,
    namespace: Option<String>,
    users: Vec<String>,
    groups: Vec<String>,
    accounts: Vec<String>,
    role: Option<String>,
    rules: Vec<String>,
}

impl Binding {
    /// Grants a rule to a user, a `group:NAME` or an account as `namespace/name`.
    fn extra(subject: &str, rule: &str) -> Self {
        let mut binding = Self {
            name: "extra".into(),
            rules: vec![rule.into()],
            ..Self::default()
        };
        match subject.strip_prefix("group:") {
            Some(group) => binding.groups.push(group.into()),
            None if subject.contains('/') => binding.accounts.push(subject.into()),
            None => binding.users.push(subject.into()),
        }
        binding
    }

    /// The same as a RoleBinding, with a role of its own.
    fn local(namespace: &str, subject: &str, rule: &str) -> Self {
        let name = format!("{namespace}-{subject}-{rule}");
        Self {
            name,
            namespace: Some(namespace.into()),
            ..Self::extra(subject, rule)
        }
    }

    fn admin(subject: &str) -> Self {
        Self {
            role: Some("cluster-admin".into()),
            ..Self::extra(subject, "")
        }
    }

    fn manifests(&self) -> [Value; 2] {
        let users = self
            .users
            .iter()
            .map(|name| json!({"kind": "User", "name": name}));
        let groups = self
            .groups
            .iter()
            .map(|name| json!({"kind": "Group", "name": name}));
        let accounts = self.accounts.iter().map(|account| {
            let (namespace, name) = account.split_once('/').unwrap();
            json!({"kind": "ServiceAccount", "namespace": namespace, "name": name})
        });
        let rule = |text: &str| {
            let lists: Vec<Vec<_>> = text
                .split(' ')
                .map(|list| list.split(',').collect())
                .collect();
            let groups = lists.get(2).map_or(&[""][..], Vec::as_slice);
            json!({"verbs": lists[0], "resources": lists[1], "apiGroups": groups})
        };
        let rules: Vec<_> = match self.role.as_deref() {
            Some("cluster-admin") => vec![rule("* * *")],
            _ => self.rules.iter().map(|text| rule(text)).collect(),
        };
        let role_name = self.role.as_ref().unwrap_or(&self.name);
        let kind = if self.namespace.is_some() {
            "RoleBinding"
        } else {
            "ClusterRoleBinding"
        };
        [
            json!({"kind": "ClusterRole", "metadata": {"name": role_name}, "rules": rules}),
            json!({"kind": kind, "metadata": {"name": self.name, "namespace": self.namespace},
                "subjects": users.chain(groups).chain(accounts).collect::<Vec<_>>(),
                "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": role_name}}),
        ]
    }
}

fn bindings(platform: &str) -> Vec<Binding> {
    let path = format!("{}/platforms/{platform}.yaml", env!("CARGO_MANIFEST_DIR"));
    let parse = |text: &str| serde_saphyr::from_str::<Vec<Binding>>(text).unwrap();
    [
        parse(MASTERS),
        parse(&std::fs::read_to_string(path).unwrap()),
    ]
    .concat()
}

fn cluster(platform: &str, extra: impl IntoIterator<Item = Binding>) -> Rbac {
    let manifests: Vec<_> = bindings(platform)
        .into_iter()
        .chain(extra)
        .flat_map(|binding| binding.manifests())
        .collect();
    from_manifests(&manifests)
}

fn enrolment(worker: &str) -> Enrolment {
    let (namespace, name) = worker.split_once('/').unwrap();
    Enrolment {
        operator_namespace: "fencedlock".into(),
        operator_user: "system:serviceaccount:fencedlock:fencedlock".into(),
        namespace: namespace.into(),
        name: name.into(),
        ..Enrolment::default()
    }
}

type Audit = (Vec<Finding>, Vec<String>);

fn audit_account(rbac: &Rbac, worker: &str) -> Audit {
    let account = enrolment(worker);
    let spec = serde_json::from_value(json!({"name": account.name})).unwrap();
    bypasses(rbac, &guard_context(&account, Vec::new()), &account, &spec)
}

/// A boundary on a custom resource in the worker's namespace.
fn objects_context(worker: &str, is_owner_known: bool) -> GuardContext {
    let account = enrolment(worker);
    GuardContext {
        namespace: account.namespace.clone(),
        targets: vec![("example.com".into(), "widgets".into())],
        exempt: vec!["system:serviceaccount:kube-system:generic-garbage-collector".into()],
        owner: is_owner_known.then(|| account.name.clone()),
        has_one_account: false,
        ..guard_context(&account, Vec::new())
    }
}

fn audit_objects(rbac: &Rbac, worker: &str, claim: ClaimKind, is_owner_known: bool) -> Audit {
    find(rbac, &objects_context(worker, is_owner_known), claim, &[])
}

/// Exempts an account, given as `namespace/name`.
fn exemption(account: &str) -> SubjectExemption {
    let user = format!("system:serviceaccount:{}", account.replace('/', ":"));
    serde_json::from_value(json!({"user": user, "reason": "r"})).unwrap()
}

/// The audits of a ServiceAccount boundary, and of a Kubernetes boundary with each kind of claim.
fn audits(rbac: &Rbac, worker: &str) -> [Audit; 3] {
    let objects = |claim| audit_objects(rbac, worker, claim, true);
    [
        audit_account(rbac, worker),
        objects(ClaimKind::PodIdentity),
        objects(ClaimKind::Annotation),
    ]
}

/// What the verdicts of those boundaries count: the limits and bypasses of the first, and the bypasses of the others.
fn verdicts(rbac: &Rbac, worker: &str) -> [Vec<Finding>; 3] {
    let account = enrolment(worker);
    let spec = serde_json::from_value(json!({"name": account.name})).unwrap();
    let of_workers = |context| GuardContext {
        only_workers: true,
        ..context
    };
    let (own, _) = bypasses(
        rbac,
        &of_workers(guard_context(&account, Vec::new())),
        &account,
        &spec,
    );
    let objects = |claim| find(rbac, &of_workers(objects_context(worker, true)), claim, &[]).0;
    [
        [limits(rbac, &account), own].concat(),
        objects(ClaimKind::PodIdentity),
        objects(ClaimKind::Annotation),
    ]
}

/// Asserts that a worker which may change the guard has limits if its account is fenced, and else violates the boundary.
fn assert_never_enforced(rbac: &Rbac, worker: &str) {
    let [account, objects @ ..] = verdicts(rbac, worker);
    let mut limits = account.iter().filter_map(Finding::limit_name);
    assert!(
        limits.any(|limit| limit == LimitName::WritesNotCovered),
        "{worker}: {account:?}"
    );
    assert_eq!(about(&account, worker), None);

    for findings in objects {
        assert!(
            findings.first().is_some_and(Finding::is_writer_bypass),
            "{worker}: {findings:?}"
        );
    }
}

fn about<'a>(findings: &'a [Finding], subject: &str) -> Option<&'a Finding> {
    findings.iter().find(|finding| {
        finding
            .message
            .split(" may ")
            .next()
            .unwrap()
            .contains(subject)
    })
}

#[test]
fn default_rbac_has_no_bypass_and_its_administrators_are_listed() {
    for platform in PLATFORMS {
        let [account, pods, (mut annotations, _)] = audits(&cluster(platform, None), "shop/worker");
        // Any client can present an annotation, and this component may write every target.
        if platform == "argo-cd" {
            let server = annotations.remove(0).message;
            assert!(
                server.contains("argocd-server may") && !server.contains("revoke"),
                "{server}"
            );
        }
        assert_eq!(annotations, [], "{platform}");
        for (findings, notes) in [account, pods] {
            assert_eq!(findings, [], "{platform}");
            assert!(
                notes[0].starts_with("trusted as administrators: "),
                "{platform}: {notes:?}"
            );
            for binding in bindings(platform)
                .iter()
                .filter(|binding| binding.role.is_some())
            {
                for admin in binding
                    .users
                    .iter()
                    .chain(&binding.groups)
                    .chain(&binding.accounts)
                {
                    assert!(notes[0].contains(admin), "{platform}: {admin}: {notes:?}");
                }
            }
        }
    }
    let (_, notes) = audit_account(&cluster("argo-cd", None), "shop/worker");
    assert!(
        notes[0].ends_with("ServiceAccount argocd/argocd-application-controller"),
        "{notes:?}"
    );
    let components = "ServiceAccount argocd/argocd-redis, ServiceAccount argocd/argocd-server";
    assert_eq!(
        notes[1],
        format!("trusted as components of the cluster: {components}")
    );
}

#[test]
fn with_annotation_claims_only_the_boundary_can_exempt_argo_cds_server() {
    let (rbac, exempt) = (
        cluster("argo-cd", None),
        [exemption("argocd/argocd-server")],
    );
    let context = GuardContext {
        cluster_exemptions: exempt.to_vec(),
        ..objects_context("shop/worker", false)
    };
    let (findings, _) = find(&rbac, &context, ClaimKind::Annotation, &[]);
    let [server] = findings.as_slice() else {
        panic!("{findings:?}")
    };
    let advice = "if no worker runs as it, list the subject in spec.kubernetes.exemptSubjects";
    assert!(
        server.message.contains(advice) && !server.is_writer_bypass(),
        "{server:?}"
    );
    assert_eq!(find(&rbac, &context, ClaimKind::Annotation, &exempt).0, []);
}

#[test]
fn the_workers_account_among_the_administrators_is_a_bypass() {
    for platform in PLATFORMS {
        for subject in [
            "shop/worker",
            "system:serviceaccount:shop:worker",
            "group:system:serviceaccounts:shop",
            "group:system:serviceaccounts",
            "group:system:authenticated",
        ] {
            let rbac = cluster(platform, Some(Binding::admin(subject)));
            assert_never_enforced(&rbac, "shop/worker");
            // Between two owners, and for a former owner under another account.
            for (worker, is_owner_known) in [("shop/worker", false), ("shop/successor", true)] {
                let (findings, _) =
                    audit_objects(&rbac, worker, ClaimKind::PodIdentity, is_owner_known);
                assert_eq!(findings.len(), 1, "{platform}: {subject}, {worker}");
            }
        }
    }
}

#[test]
fn a_platforms_own_account_is_a_bypass_if_it_is_the_worker_and_is_never_to_be_revoked() {
    for (platform, worker) in [
        ("flux", "flux-system/kustomize-controller"),
        ("argo-cd", "argocd/argocd-application-controller"),
        ("argo-cd", "argocd/argocd-server"),
        ("k3s", "kube-system/helm-traefik"),
        (
            "openshift",
            "openshift-kube-apiserver-operator/kube-apiserver-operator",
        ),
    ] {
        let rbac = cluster(platform, None);
        assert_never_enforced(&rbac, worker);
        for (findings, _) in audits(&rbac, worker) {
            assert!(about(&findings, worker).is_some(), "{worker}");
            assert!(
                findings
                    .iter()
                    .all(|finding| !finding.message.contains("revoke")),
                "{findings:?}"
            );
        }
    }
}

/// A ServiceAccount boundary fences one account. The owners of objects may have any account of their namespace.
#[test]
fn a_privileged_account_beside_the_workers_is_trusted_only_if_their_account_is_fixed() {
    let [(account, _), (objects, _), _] = audits(&cluster("k3s", None), "kube-system/autoscaler");
    assert_eq!(account, []);
    for neighbour in [
        "kube-system/helm-traefik",
        "kube-system/local-path-provisioner-service-account",
    ] {
        assert!(
            about(&objects, neighbour).is_some_and(|finding| !finding.is_writer_bypass()),
            "{objects:?}"
        );
    }
}

#[test]
fn other_subjects_remain_bypasses_on_every_platform() {
    for platform in PLATFORMS {
        for (subject, rule) in [
            ("system:anonymous", "* * *"),
            ("group:system:unauthenticated", "* * *"),
            ("group:system:authenticated:oauth", "get nodes/proxy"),
            (
                "group:system:serviceaccounts:kube-system",
                "get nodes/proxy",
            ),
            ("alice", "* * rbac.authorization.k8s.io"),
            ("alice", "get,patch * *"),
            ("kubelets", "get nodes/proxy"),
            ("group:kubelet", "get nodes/proxy"),
            ("group:eks:developers", "get nodes/proxy"),
            ("argocd/other", "get nodes/proxy"),
            ("other/argocd-server", "get nodes/proxy"),
        ] {
            let name = subject.trim_start_matches("group:");
            for (findings, _) in audits(
                &cluster(platform, Some(Binding::extra(subject, rule))),
                "shop/worker",
            ) {
                assert!(
                    about(&findings, name).is_some(),
                    "{platform}: {subject} {rule}"
                );
            }
        }
    }
}

#[test]
fn acting_as_an_administrator_or_a_privileged_component_is_a_bypass() {
    // The last column says whether the subject's own bypass is an ordinary one.
    for (platform, rule, name, is_ordinary) in [
        (
            "kubeadm",
            "impersonate groups",
            "kubeadm:cluster-admins",
            true,
        ),
        ("aks", "impersonate users", "clusterAdmin", true),
        (
            "flux",
            "impersonate serviceaccounts",
            "helm-controller",
            true,
        ),
        (
            "flux",
            "create serviceaccounts/token",
            "helm-controller",
            true,
        ),
        (
            "gke",
            "impersonate users",
            "system:cloud-controller-manager",
            true,
        ),
        (
            "openshift",
            "impersonate groups",
            "system:node-admins",
            false,
        ),
        (
            "k3s",
            "create serviceaccounts/token",
            "local-path-provisioner-service-account",
            false,
        ),
    ] {
        for (name, is_bypass) in [(name, true), ("another", false)] {
            let mut extra = Binding::extra("shop/worker", rule).manifests();
            extra[0]["rules"][0]["resourceNames"] = json!([name]);
            let manifests: Vec<_> = bindings(platform)
                .iter()
                .flat_map(Binding::manifests)
                .chain(extra)
                .collect();
            let rbac = from_manifests(&manifests);
            let (findings, _) = audit_objects(&rbac, "shop/worker", ClaimKind::Annotation, true);
            assert_eq!(
                about(&findings, "shop/worker").map(Finding::is_writer_bypass),
                is_bypass.then_some(is_ordinary),
                "{rule} {name}"
            );
            let [_, _, verdict] = verdicts(&rbac, "shop/worker");
            assert_eq!(
                !verdict.is_empty(),
                is_bypass && is_ordinary,
                "{rule} {name}"
            );
        }
    }
}

/// Platforms, each with a namespace in which a trusted account can bypass the guard.
const TRUSTED_NAMESPACES: [(&str, &str); 6] = [
    ("argo-cd", "argocd"),
    ("flux", "flux-system"),
    ("k3s", "kube-system"),
    ("kubeadm", "local-path-storage"),
    ("openshift", "openshift-monitoring"),
    // The tests add an administrator there.
    ("eks", "ci"),
];

#[test]
fn a_token_that_a_worker_could_steal_is_reported_and_changes_no_verdict() {
    for (platform, namespace) in TRUSTED_NAMESPACES {
        // For their preinstalled accounts, only a way that is sure to work counts.
        let counts_all = !matches!(platform, "k3s" | "kubeadm");
        for (rule, is_certain) in [
            ("create pods", true),
            ("patch deployments apps", true),
            ("create cronjobs batch", true),
            ("create pods/exec", true),
            ("create secrets", true),
            ("bind clusterroles rbac.authorization.k8s.io", true),
            ("get secrets", false),
            ("watch secrets", false),
        ] {
            let granted_in = |namespace: &str| {
                let extra = [
                    Binding::admin("ci/deployer"),
                    Binding::local(namespace, "shop/worker", rule),
                ];
                cluster(platform, extra)
            };
            let rbac = granted_in(namespace);
            assert_eq!(
                verdicts(&rbac, "shop/worker").concat(),
                [],
                "{namespace}: {rule}"
            );

            let reported = audits(&rbac, "shop/worker").map(|(findings, _)| {
                about(&findings, "shop/worker").map(Finding::is_writer_bypass)
            });
            let for_objects = (is_certain || counts_all).then_some(false);
            assert_eq!(
                reported,
                [counts_all.then_some(false), for_objects, for_objects],
                "{namespace}: {rule}"
            );

            for (findings, _) in audits(&granted_in("elsewhere"), "shop/worker") {
                assert!(
                    findings
                        .iter()
                        .all(|finding| finding.message.contains("argocd-server may")),
                    "{findings:?}"
                );
            }
        }
    }
}

/// KEDA may read everything, which includes `nodes/proxy`.
#[test]
fn reading_everything_changes_no_verdict_but_impersonation_does() {
    for platform in PLATFORMS {
        let reader = cluster(
            platform,
            [Binding::extra("shop/worker", "get,list,watch * *")],
        );
        assert_eq!(verdicts(&reader, "shop/worker").concat(), [], "{platform}");
        for (findings, _) in audits(&reader, "shop/worker") {
            assert!(about(&findings, "shop/worker").is_some(), "{platform}");
        }

        let impersonator = cluster(
            platform,
            [Binding::extra("shop/worker", "impersonate serviceaccounts")],
        );
        let [account, objects @ ..] = verdicts(&impersonator, "shop/worker");
        let limits: Vec<_> = account.iter().map(Finding::limit_name).collect();
        assert_eq!(
            limits,
            [Some(LimitName::OtherIdentitiesNotFenced)],
            "{platform}"
        );
        for findings in objects {
            assert!(findings[0].is_writer_bypass(), "{platform}");
        }
    }
}

#[test]
fn a_controller_may_read_all_secrets_of_a_new_cluster_until_it_gets_another_administrator() {
    for platform in ["kubeadm", "k3s"] {
        for admin in [None, Some(Binding::admin("kube-system/admin-user"))] {
            let expected = usize::from(admin.is_some());
            let reader = Binding::extra("shop/worker", "get,list,watch secrets");
            for (findings, _) in audits(
                &cluster(platform, admin.into_iter().chain([reader])),
                "shop/worker",
            ) {
                assert_eq!(findings.len(), expected, "{platform}: {findings:?}");
            }
        }
    }
}

/// A cluster that was created before Kubernetes 1.24 may still store the add-on's token in a Secret.
#[test]
fn reading_all_secrets_of_a_managed_cluster_counts_until_its_privileged_add_on_is_exempt() {
    for (platform, add_on) in [
        ("eks", "kube-system/eks-vpc-resource-controller"),
        ("gke", "kube-system/metrics-server"),
    ] {
        let rbac = cluster(
            platform,
            Some(Binding::extra("shop/worker", "get,list,watch secrets")),
        );
        for (findings, _) in audits(&rbac, "shop/worker") {
            assert_eq!(findings.len(), 1, "{platform}: {findings:?}");
        }
        let context = GuardContext {
            cluster_exemptions: vec![exemption(add_on)],
            ..objects_context("shop/worker", true)
        };
        assert_eq!(
            find(&rbac, &context, ClaimKind::PodIdentity, &[]).0,
            [],
            "{platform}"
        );
    }
}

#[test]
fn exempting_an_add_on_does_not_hide_that_the_worker_may_create_pods_beside_it() {
    let account = enrolment("shop/worker");
    let context = guard_context(
        &account,
        vec![exemption("kube-system/eks-vpc-resource-controller")],
    );
    let spec = serde_json::from_value(json!({"name": account.name})).unwrap();
    for (rule, expected) in [("create pods", 1), ("get secrets", 0)] {
        let rbac = cluster("eks", [Binding::local("kube-system", "shop/worker", rule)]);
        let (findings, _) = bypasses(&rbac, &context, &account, &spec);
        assert_eq!(findings.len(), expected, "{rule}");
    }
}

#[test]
fn a_role_binding_beside_a_trusted_account_is_a_bypass_for_any_other_subject() {
    for (platform, namespace) in TRUSTED_NAMESPACES {
        for (rule, is_bypass) in [
            ("create pods", true),
            ("create serviceaccounts/token", true),
            ("impersonate serviceaccounts", true),
            ("get secrets", false),
            ("create configmaps", false),
        ] {
            let extra = [
                Binding::admin("ci/deployer"),
                Binding::local(namespace, "tools/runner", rule),
            ];
            for (findings, _) in audits(&cluster(platform, extra), "shop/worker") {
                assert_eq!(
                    about(&findings, "tools/runner").is_some(),
                    is_bypass,
                    "{namespace}: {rule}"
                );
            }
        }
    }
}

#[test]
fn a_chain_of_trusted_accounts_hides_no_worker() {
    let is_reported = |platform: &str, link: Binding, namespace: &str| {
        let rbac = cluster(
            platform,
            [
                link,
                Binding::local(namespace, "shop/worker", "create pods"),
            ],
        );
        let (findings, _) = audit_objects(&rbac, "shop/worker", ClaimKind::PodIdentity, true);
        about(&findings, "shop/worker").is_some()
    };
    for (rule, expected) in [("create pods", true), ("get pods", false)] {
        let link = Binding::local("openshift-monitoring", "openshift-logging/collector", rule);
        assert_eq!(
            is_reported("openshift", link, "openshift-logging"),
            expected,
            "{rule}"
        );
    }
    for (admins, expected) in [
        ("group:system:serviceaccounts:ci", true),
        ("group:ci", false),
    ] {
        assert_eq!(
            is_reported("eks", Binding::admin(admins), "ci"),
            expected,
            "{admins}"
        );
    }
}

/// A former owner may run as any account of the namespace.
#[test]
fn reading_secrets_counts_for_every_possible_owner_until_the_trusted_account_is_exempt() {
    let rbac = cluster(
        "eks",
        [
            Binding::admin("ci/deployer"),
            Binding::local("ci", "shop/former", "get secrets"),
        ],
    );
    let context = GuardContext {
        has_one_account: false,
        ..guard_context(&enrolment("shop/worker"), Vec::new())
    };
    let (findings, _) = find(&rbac, &context, ClaimKind::PodIdentity, &[]);
    assert!(about(&findings, "shop/former").is_some(), "{findings:?}");
    assert_eq!(
        find(
            &rbac,
            &context,
            ClaimKind::PodIdentity,
            &[exemption("ci/deployer")]
        )
        .0,
        []
    );
    assert_eq!(audit_account(&rbac, "shop/worker").0, []);
}

#[test]
fn a_namespace_is_trusted_only_where_its_platform_is_installed() {
    for (home, account) in [
        ("openshift", "openshift-mine/app"),
        ("argo-cd", "argocd/argocd-server"),
        ("flux", "flux-system/source-controller"),
        (
            "kubeadm",
            "local-path-storage/local-path-provisioner-service-account",
        ),
    ] {
        for platform in PLATFORMS {
            let rbac = cluster(platform, Some(Binding::extra(account, "get nodes/proxy")));
            let (findings, _) = audit_account(&rbac, "shop/worker");
            assert_eq!(
                about(&findings, account).is_some(),
                platform != home,
                "{platform}: {account}"
            );
        }
    }
    // On OpenShift itself, the tenant who controls such a namespace is reported.
    let tenant = Binding::local("openshift-mine", "mallory", "* * *");
    for (rule, is_bypass) in [("get nodes/proxy", true), ("get nodes", false)] {
        let rbac = cluster(
            "openshift",
            [tenant.clone(), Binding::extra("openshift-mine/app", rule)],
        );
        assert_eq!(
            about(&audit_account(&rbac, "shop/worker").0, "mallory").is_some(),
            is_bypass,
            "{rule}"
        );
    }
}

#[test]
fn a_tenants_binding_gains_no_trust_from_the_name_of_its_subject() {
    for subject in [
        "openshift-mine/app",
        "kube-system/app",
        "eks:mine",
        "kubelet",
        "group:system:mine",
    ] {
        let name = subject.trim_start_matches("group:");
        let rbac = cluster(
            "openshift",
            Some(Binding::local("shop", subject, "create pods/exec")),
        );
        let (findings, _) = audit_account(&rbac, "shop/worker");
        assert!(
            about(&findings, name).is_some_and(|finding| !finding.message.contains("revoke")),
            "{subject}"
        );
        let rbac = cluster(
            "openshift",
            Some(Binding::extra(subject, "create pods/exec")),
        );
        assert_eq!(audit_account(&rbac, "shop/worker").0, [], "{subject}");
    }
}

#[test]
fn a_wildcard_for_one_name_or_one_namespace_makes_no_administrator() {
    let alice = Subject::User("alice".into());
    let [role, binding] = Binding::extra("alice", "* * *").manifests();
    assert!(
        from_manifests(&[role.clone(), binding.clone()])
            .admins
            .contains(&alice)
    );
    let (mut named, mut namespaced) = (role.clone(), binding.clone());
    named["rules"][0]["resourceNames"] = json!(["fencedlock-guard"]);
    namespaced["kind"] = "RoleBinding".into();
    namespaced["metadata"]["namespace"] = "shop".into();
    for manifests in [[named, binding], [role, namespaced]] {
        assert!(
            from_manifests(&manifests).admins.is_empty(),
            "{manifests:?}"
        );
    }
}
