//! Decides which subjects with a bypassing permission are findings. No I/O.

use std::collections::{BTreeMap, BTreeSet};

use fencedlock_core::{
    api::{ClaimKind, Fix, REASON_TO_WRITE, SubjectExemption, subject::Subject},
    util::text::examples,
};
use fencedlock_rules::{
    access::rbac::RbacPermission,
    findings::finding::{Finding, FindingSubject},
};
use serde_json::json;

use super::{
    permissions::{BIND, BypassPermissions, GuardContext, Intent},
    platform,
    rbac::{Grant, Rbac},
};

/// The maximum length in bytes of a list in a message: of a subject's bypasses, or of the subjects in a note.
const MAX_LISTED: usize = 280;

/// Returns the bypasses of a guard on Kubernetes objects, and informational notes.
pub(crate) fn find(
    rbac: &Rbac,
    context: &GuardContext,
    claim: ClaimKind,
    exempt: &[SubjectExemption],
) -> (Vec<Finding>, Vec<String>) {
    let mut permissions = BypassPermissions::for_policies(context, claim);
    permissions.add_indirect_writes(context);
    let audit = BypassAudit {
        rbac,
        context,
        claim,
        exempt,
        type_field: "kubernetes",
    };
    audit.evaluate(permissions, |_| true)
}

/// The input of one boundary's audit.
pub(crate) struct BypassAudit<'a> {
    pub(crate) rbac: &'a Rbac,
    pub(crate) context: &'a GuardContext,
    pub(crate) claim: ClaimKind,
    pub(crate) exempt: &'a [SubjectExemption],
    /// The field of the WriteBoundary's spec that contains `exempt`.
    pub(crate) type_field: &'a str,
}

/// The bypasses that are available to one subject.
#[derive(Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
struct SubjectBypasses {
    /// The descriptions of the bypasses to report.
    descriptions: Vec<String>,
    /// Whether one of them is [ordinary](Intent::Ordinary).
    is_ordinary: bool,
    /// Whether a former owner can use an ordinary one.
    by_writer: bool,
    /// Set if it has an expected bypass, so that acting as it is a bypass too, with this intent.
    privilege: Option<Intent>,
    /// Whether it is no worker, and has a bypass that only the audit reports. A worker must not be able to act as it.
    is_neighbour: bool,
    /// Whether its expected bypasses go unreported, because nothing suggests that a worker runs as it.
    is_trusted: bool,
}

impl SubjectBypasses {
    fn add(&mut self, description: String) {
        if !self.descriptions.contains(&description) {
            self.descriptions.push(description);
        }
    }
}

type Holders<'a> = BTreeMap<&'a Subject, SubjectBypasses>;

impl<'a> BypassAudit<'a> {
    /// Returns the bypasses, and informational notes. `applies_to_owner` selects
    /// the permissions that are also a bypass for the owners' own account.
    pub(crate) fn evaluate(
        &self,
        permissions: BypassPermissions<'a>,
        applies_to_owner: impl Fn(&RbacPermission<'_>) -> bool,
    ) -> (Vec<Finding>, Vec<String>) {
        let Self {
            rbac,
            context,
            claim,
            exempt,
            ..
        } = *self;

        let mut holders = self.holders(permissions, applies_to_owner);
        if !context.only_workers {
            for (worker, description) in self.access_of_workers(&holders) {
                holders.entry(worker).or_default().add(description);
            }
        }

        let mut bypasses = Vec::new();
        let mut exempted = Vec::new();
        let mut cluster_wide = Vec::new();
        let mut components = Vec::new();
        for (subject, found) in holders {
            let descriptions = &found.descriptions;
            if descriptions.is_empty() && !found.is_trusted {
                continue;
            }
            if context.only_workers
                && !descriptions.is_empty()
                && !self.decides_verdict(subject, &found)
            {
                continue;
            }

            if exempt.iter().any(|exemption| is_named(exemption, subject)) {
                exempted.push(subject.to_string());
                continue;
            }

            let is_admin = rbac.admins.contains(subject);
            if descriptions.is_empty() {
                components.extend((!is_admin && !self.is_built_in(subject)).then_some(subject));
                continue;
            }

            let is_listed = context
                .cluster_exemptions
                .iter()
                .any(|exemption| is_named(exemption, subject));

            // The chart may exempt a worker too, as long as that cannot change a verdict.
            let may_be_worker = found.is_ordinary && may_be_worker(rbac, context, claim, subject);
            let chart_hint = match (may_be_worker, is_listed) {
                (false, true) => {
                    cluster_wide.push(subject.to_string());
                    continue;
                }
                (false, false) => ", or in the chart's guard.exemptSubjects",
                (true, true) => {
                    " (guard.exemptSubjects does not apply to a possible worker of this lock)"
                }
                (true, false) => "",
            };
            bypasses.push(self.finding(subject, &found, may_be_worker, chart_hint));
        }

        // List the bypasses available to owners first.
        bypasses.sort_by_key(|bypass| !bypass.is_writer_bypass());
        (bypasses, notes(rbac, &components, &exempted, &cluster_wide))
    }

    /// Whether a late worker can use a subject's ordinary bypasses. The other members of a fenced account's groups are no workers.
    fn decides_verdict(&self, subject: &Subject, found: &SubjectBypasses) -> bool {
        found.by_writer || (!self.context.has_one_account && self.is_worker(subject))
    }

    /// Reports the bypasses of one subject. `chart_hint` ends the message.
    fn finding(
        &self,
        subject: &Subject,
        found: &SubjectBypasses,
        may_be_worker: bool,
        chart_hint: &str,
    ) -> Finding {
        let Self {
            rbac, type_field, ..
        } = *self;
        let descriptions = &found.descriptions;
        let by_writer = found.by_writer;
        let is_admin = rbac.admins.contains(subject);

        // Without the permissions of its administrators and components, a cluster breaks.
        let advice = match (
            is_admin || platform::is_component(subject, &rbac.admins),
            by_writer,
        ) {
            (true, true) => "give the owners another account, or",
            (true, false) if self.includes_owner(subject) => "if you trust it,",
            (true, false) => "if no worker runs as it,",
            (false, _) => "revoke that if no system needs it, or",
        };
        let text = format!(
            "{subject}{} may {}: {advice} list the subject in spec.{type_field}.exemptSubjects with a \
                 reason{chart_hint}",
            if by_writer {
                ", which the lock's owners run as,"
            } else {
                ""
            },
            examples(descriptions, descriptions.len(), MAX_LISTED)
        );

        // Revoking the permission could stop its subject, and exempting the owners would defeat the guard.
        let fix = exemption(subject, may_be_worker.then_some(type_field))
            .filter(|_| !by_writer && !self.is_owners_account(subject));
        Finding::bypass(by_writer, text)
            .about(FindingSubject::Account(subject.to_string()))
            .with_fix(fix)
    }

    /// Resolves the permissions to the subjects that have them. The permission to act as a privileged subject is
    /// resolved too, so a bypass is found even at the end of a chain of trusted subjects.
    fn holders(
        &self,
        mut pending: BypassPermissions<'a>,
        applies_to_owner: impl Fn(&RbacPermission<'_>) -> bool,
    ) -> Holders<'a> {
        let Self { rbac, context, .. } = *self;
        let mut holders = Holders::new();
        let mut checked_namespaces: BTreeSet<&str> = context.account_namespaces().collect();

        while !pending.0.is_empty() {
            for (description, permission, intent) in std::mem::take(&mut pending.0) {
                for grant in rbac.obtainable_grants_of(permission) {
                    let (first_used, intent) = if grant.needs_binding {
                        (&BIND, Intent::Deliberate)
                    } else {
                        (&permission, intent)
                    };
                    let is_ordinary = intent == Intent::Ordinary;
                    if context.only_workers && !is_ordinary {
                        continue;
                    }

                    let Grant {
                        subject, source, ..
                    } = grant;
                    let holder = holders.entry(subject).or_default();
                    let is_expected = self.is_expected(grant);

                    if let Some(actor) = self.mark_actor(subject, holder, is_expected, intent) {
                        pending.add_trusted(subject, actor, intent);
                        if let Some((Some(namespace), _)) = subject.accounts()
                            && checked_namespaces.insert(namespace)
                        {
                            pending.add_trusted_namespace(namespace);
                        }
                    }

                    // Even a trusted subject is a bypass if an owner can run as it.
                    let by_owner = self.includes_owner(subject) && applies_to_owner(first_used);
                    // A group that includes the owners' account has other members, so it always counts.
                    let is_harmless =
                        (is_expected && holder.is_trusted) || self.is_owners_account(subject);
                    if by_owner || !is_harmless {
                        holder.is_ordinary |= is_ordinary;
                        holder.by_writer |= by_owner && is_ordinary;
                        holder.add(format!("{description} ({source})"));
                    }
                }
            }
        }
        holders
    }

    /// Marks a subject as privileged or as a neighbour, so that acting as it counts as a bypass. Returns the name that
    /// messages use for it, or `None` if nothing was newly marked.
    fn mark_actor(
        &self,
        subject: &Subject,
        holder: &mut SubjectBypasses,
        is_expected: bool,
        intent: Intent,
    ) -> Option<&'static str> {
        if is_expected && holder.privilege < Some(intent) {
            holder.privilege = Some(intent);
            holder.is_trusted = !self.is_suspected(subject);
            let is_admin = self.rbac.admins.contains(subject);
            Some(if is_admin {
                "an administrator"
            } else {
                "a privileged component"
            })
        } else if self.context.only_workers
            && !(holder.privilege.is_some() || holder.is_neighbour || self.is_worker(subject))
        {
            holder.is_neighbour = true;
            Some("an account that can bypass the guard")
        } else {
            None
        }
    }

    /// Lists the permissions with which a worker might steal a trusted account's token: reading Secrets, which may not
    /// store one, and starting a pod, which a fenced account can do only while it owns the lock.
    ///
    /// Most controllers have such permissions, so the trusted accounts of a new cluster are left out. Exempting an
    /// account states that no Secret stores its token. A pod in its namespace still counts, because it always gets one.
    fn access_of_workers(&self, holders: &Holders<'a>) -> Vec<(&'a Subject, String)> {
        let Self {
            rbac,
            context,
            exempt,
            ..
        } = *self;

        let mut may_store_token: BTreeMap<&'a str, bool> = BTreeMap::new();
        for (&subject, holder) in holders {
            let mut exemptions = exempt.iter().chain(&context.cluster_exemptions);
            let is_exempt = exemptions.any(|exemption| is_named(exemption, subject));
            let is_default = self.is_built_in(subject) || platform::is_preinstalled(subject);
            if holder.is_trusted
                && !is_default
                && let Some((Some(namespace), _)) = subject.accounts()
            {
                *may_store_token.entry(namespace).or_default() |= !is_exempt;
            }
        }

        let mut permissions = BypassPermissions::default();
        for (namespace, may_store_token) in may_store_token {
            permissions.add_trusted_namespace(namespace);
            if may_store_token {
                permissions.add_token_secrets(namespace);
            }
        }

        let is_worker = |subject: &Subject| {
            self.includes_owner(subject)
                || (!context.has_one_account
                    && is_in_pod_namespace(context, subject)
                    && !self.is_built_in(subject))
        };

        let mut access = Vec::new();
        for (description, permission, _) in permissions.0 {
            let grants = rbac
                .obtainable_grants_of(permission)
                .filter(|grant| is_worker(grant.subject));
            access.extend(
                grants.map(|grant| (grant.subject, format!("{description} ({})", grant.source))),
            );
        }
        access
    }

    /// Whether the cluster needs this grant. What a tenant's RoleBinding gives to a component is not expected.
    fn is_expected(&self, grant: Grant<'_>) -> bool {
        let admins = &self.rbac.admins;
        admins.contains(grant.subject)
            || self.is_built_in(grant.subject)
            || (platform::is_component(grant.subject, admins)
                && grant
                    .namespace
                    .is_none_or(|namespace| platform::owns_namespace(namespace, admins)))
    }

    /// Whether a subject is one of Kubernetes' own controllers, or an operator.
    fn is_built_in(&self, subject: &Subject) -> bool {
        self.rbac.built_in_controllers.contains(subject)
            || matches!(subject, Subject::User(name) if self.context.operators.contains(name))
    }

    /// Whether something suggests that a worker runs as a privileged subject.
    fn is_suspected(&self, subject: &Subject) -> bool {
        let Self {
            rbac,
            context,
            claim,
            ..
        } = *self;

        if subject.accounts().is_none() || self.is_built_in(subject) {
            false
        } else if context.has_one_account {
            self.includes_owner(subject)
        } else if rbac.admins.contains(subject) {
            // An administrator may write every target, so that permission says nothing about it.
            is_in_pod_namespace(context, subject)
        } else {
            may_be_worker(rbac, context, claim, subject)
        }
    }

    /// Whether the lock's workers run as a subject. A former or future owner of objects may have another account than the
    /// present one, so any that could do an owner's work counts.
    fn is_worker(&self, subject: &Subject) -> bool {
        let Self {
            rbac,
            context,
            claim,
            ..
        } = *self;
        if self.includes_owner(subject) {
            return true;
        }
        if context.has_one_account {
            return false;
        }

        let renew = RbacPermission::new(&["update", "patch"], "coordination.k8s.io", "leases")
            .within(&context.namespace);
        let is_beside_owners = is_in_pod_namespace(context, subject);
        // Any client can present a claim, but a cluster-wide permission does not suggest that it does.
        let may_renew = rbac.grants_of(renew).any(|grant| {
            overlaps(grant.subject, subject)
                && (is_beside_owners || claim == ClaimKind::Annotation && grant.namespace.is_some())
        });
        may_renew && target_writers(rbac, context).any(|writer| overlaps(writer, subject))
    }

    /// Whether a subject is the owners' account, or a group that includes it.
    fn includes_owner(&self, subject: &Subject) -> bool {
        let GuardContext {
            owner,
            pod_namespace,
            ..
        } = self.context;
        owner
            .as_ref()
            .is_some_and(|name| subject.covers(pod_namespace, name))
    }

    fn is_owners_account(&self, subject: &Subject) -> bool {
        matches!(subject, Subject::User(_)) && self.includes_owner(subject)
    }
}

/// Exempts a subject in a field of the boundary's spec, or else in the chart, which applies to every lock.
fn exemption(subject: &Subject, type_field: Option<&str>) -> Option<Fix> {
    let entry = match subject {
        Subject::User(name) => json!({"user": name, "reason": REASON_TO_WRITE}),
        Subject::Group(name) => json!({"group": name, "reason": REASON_TO_WRITE}),
    };
    let fix = match type_field {
        Some(field) => Fix::spec(&json!({field: {"exemptSubjects": [entry]}})),
        None => Fix::helm_values(&json!({"guard": {"exemptSubjects": [entry]}})),
    };
    fix.map(Fix::accepting_risk)
}

/// Whether a subject includes a ServiceAccount in the namespace of the owners' pods.
fn is_in_pod_namespace(context: &GuardContext, subject: &Subject) -> bool {
    let accounts = subject.accounts();
    accounts.is_some_and(|(namespace, _)| {
        namespace.is_none_or(|namespace| namespace == context.pod_namespace)
    })
}

/// Whether a worker of the lock could run as this subject. Former and future owners count, so the current
/// owner's account is not enough.
fn may_be_worker(rbac: &Rbac, context: &GuardContext, claim: ClaimKind, subject: &Subject) -> bool {
    if is_in_pod_namespace(context, subject) {
        return true;
    }
    match (claim, subject.accounts()) {
        (ClaimKind::PodIdentity, _) => false,
        // Any client can present a claim, so only an account that may not write the targets is ruled out.
        (ClaimKind::Annotation, Some((Some(namespace), Some(name)))) => {
            target_writers(rbac, context).any(|writer| writer.covers(namespace, name))
        }
        // RBAC does not show which users are in which groups.
        (ClaimKind::Annotation, _) => true,
    }
}

/// The subjects that may write the resource of a target, or one of its subresources.
fn target_writers<'a>(
    rbac: &'a Rbac,
    context: &'a GuardContext,
) -> impl Iterator<Item = &'a Subject> {
    context.targets.iter().flat_map(move |(group, resource)| {
        ["", "/scale", "/status"]
            .into_iter()
            .flat_map(move |subresource| {
                let resource = format!("{resource}{subresource}");
                let write =
                    RbacPermission::new(&["create", "update", "patch", "delete"], group, &resource);
                rbac.subjects_in(&context.namespace, write)
            })
    })
}

/// Whether two subjects are the same, or have a ServiceAccount in common.
fn overlaps(one: &Subject, other: &Subject) -> bool {
    let matches = |a: Option<&str>, b: Option<&str>| a.is_none() || b.is_none() || a == b;
    let accounts = one.accounts().zip(other.accounts());
    one == other
        || accounts.is_some_and(|(one, other)| matches(one.0, other.0) && matches(one.1, other.1))
}

fn notes(
    rbac: &Rbac,
    components: &[&Subject],
    exempted: &[String],
    cluster_wide: &[String],
) -> Vec<String> {
    let mut notes = Vec::new();
    if !cluster_wide.is_empty() {
        notes.push(format!(
            "exempt by the chart's guard.exemptSubjects: {}",
            cluster_wide.join(", ")
        ));
    }

    for (title, mut subjects) in [
        ("trusted as administrators", Vec::from_iter(&rbac.admins)),
        ("trusted as components of the cluster", components.to_vec()),
    ] {
        // A cluster can have dozens of such ServiceAccounts, so users and groups come first.
        subjects.sort_by_key(|subject| subject.accounts().is_some());
        let names: Vec<_> = subjects.iter().map(ToString::to_string).collect();
        if !names.is_empty() {
            notes.push(format!(
                "{title}: {}",
                examples(&names, names.len(), MAX_LISTED)
            ));
        }
    }

    if !exempted.is_empty() {
        notes.push(format!(
            "exempt subjects that can bypass the guard: {}",
            exempted.join(", ")
        ));
    }
    notes
}

pub(crate) fn is_named(exemption: &SubjectExemption, subject: &Subject) -> bool {
    match subject {
        Subject::User(name) => exemption.user.as_ref() == Some(name),
        Subject::Group(name) => exemption.group.as_ref() == Some(name),
    }
}

#[cfg(test)]
mod tests {
    use fencedlock_rules::access::rbac::ADMISSION_GROUP;
    use serde_json::{Value, json};

    use super::{
        super::{
            permissions::{OwnerObject, POD_UID, RBAC_GROUP},
            rbac::from_manifests,
        },
        *,
    };

    const OPERATOR: &str = "system:serviceaccount:fencedlock:fencedlock";

    fn context() -> GuardContext {
        GuardContext {
            operators: vec![OPERATOR.into()],
            exempt: vec![
                "system:serviceaccount:kube-system:generic-garbage-collector".into(),
                "deployer".into(),
            ],
            policies: vec![(
                "validatingadmissionpolicybindings".into(),
                "fencedlock-guard".into(),
            )],
            namespace: "shop".into(),
            pod_namespace: "shop".into(),
            targets: vec![(String::new(), "configmaps".into())],
            cluster_exemptions: Vec::new(),
            owner: Some("worker".into()),
            has_one_account: false,
            only_workers: false,
            crd_names: vec!["widgets.example.com".into()],
            owners: vec![OwnerObject {
                group: "apps".into(),
                plural: "deployments".into(),
                name: "web".into(),
                is_namespaced: true,
            }],
            has_fence_record: true,
            has_scale_target: true,
        }
    }

    /// A cluster in which one subject has one rule, in a namespace or everywhere.
    fn rbac_with(namespace: Option<&str>, rule: &Value, subject: &Value) -> Rbac {
        let kind = if namespace.is_some() {
            "Role"
        } else {
            "ClusterRole"
        };
        from_manifests(&[
            json!({"kind": kind, "metadata": {"name": "r", "namespace": namespace}, "rules": [rule]}),
            json!({"kind": format!("{kind}Binding"), "metadata": {"name": "b", "namespace": namespace},
                "subjects": [subject],
                "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": kind, "name": "r"}}),
        ])
    }

    fn policy_rule(verb: &str, group: &str, resource: &str, name: Option<&str>) -> Value {
        json!({"verbs": [verb], "apiGroups": [group], "resources": [resource],
            "resourceNames": name.map(|name| vec![name])})
    }

    const POLICY_BINDINGS: &str = "validatingadmissionpolicybindings";
    const CRD_GROUP: &str = "apiextensions.k8s.io";

    /// Cluster-wide rules, each with a part of its finding.
    fn cluster_bypasses() -> Vec<(Value, &'static str)> {
        vec![
            (
                policy_rule(
                    "patch",
                    ADMISSION_GROUP,
                    POLICY_BINDINGS,
                    Some("fencedlock-guard"),
                ),
                "change validatingadmissionpolicybindings",
            ),
            (
                policy_rule("deletecollection", ADMISSION_GROUP, POLICY_BINDINGS, None),
                "change validatingadmissionpolicybindings",
            ),
            (
                policy_rule("bind", RBAC_GROUP, "clusterroles", None),
                "grant itself any permission",
            ),
            (
                policy_rule("impersonate", "", "groups", None),
                "impersonate system:masters",
            ),
            (
                policy_rule("impersonate", "", "users", Some("deployer")),
                "impersonate an exempt user",
            ),
            (
                policy_rule(
                    "approve",
                    "certificates.k8s.io",
                    "signers",
                    Some("kubernetes.io/kube-apiserver-client"),
                ),
                "sign certificates",
            ),
            (
                policy_rule("impersonate", "", "users", Some(OPERATOR)),
                "impersonate the operator",
            ),
            (
                policy_rule("impersonate", "authentication.k8s.io", POD_UID[0], None),
                "impersonate any pod",
            ),
            (
                policy_rule(
                    "impersonate:user-info",
                    "authentication.k8s.io",
                    POD_UID[1],
                    None,
                ),
                "impersonate any pod",
            ),
            (
                policy_rule(
                    "approve",
                    "certificates.k8s.io",
                    "signers",
                    Some("kubernetes.io/kube-apiserver-client-kubelet"),
                ),
                "act as a node",
            ),
            (
                policy_rule(
                    "create",
                    "certificates.k8s.io",
                    "certificatesigningrequests/nodeclient",
                    None,
                ),
                "act as a node",
            ),
            (
                policy_rule("impersonate", "", "groups", Some("system:nodes")),
                "act as a node",
            ),
            (
                policy_rule(
                    "impersonate:arbitrary-node",
                    "authentication.k8s.io",
                    "nodes",
                    Some("node-1"),
                ),
                "act as a node",
            ),
            (
                policy_rule(
                    "impersonate:associated-node",
                    "authentication.k8s.io",
                    "nodes",
                    None,
                ),
                "act as a node",
            ),
            (
                policy_rule("get", "", "nodes/proxy", None),
                "through its kubelet",
            ),
            (
                policy_rule(
                    "delete",
                    CRD_GROUP,
                    "customresourcedefinitions",
                    Some("widgets.example.com"),
                ),
                "delete the CRD",
            ),
            (
                policy_rule("delete", "", "namespaces", Some("shop")),
                "delete the namespace shop",
            ),
            (
                policy_rule("patch", "", "namespaces", Some("shop")),
                "remove the label fencedlock.dev/named from the namespace shop",
            ),
            (
                policy_rule("delete", "apps", "deployments", None),
                "which owns a target and carries no fence",
            ),
        ]
    }

    /// Rules in a namespace, each with a part of its finding.
    fn namespaced_bypasses() -> Vec<(&'static str, Value, &'static str)> {
        vec![
            (
                "fencedlock",
                policy_rule("impersonate", "", "serviceaccounts", Some("fencedlock")),
                "impersonate the operator",
            ),
            (
                "fencedlock",
                policy_rule("create", "", "serviceaccounts/token", Some("fencedlock")),
                "request tokens for the operator",
            ),
            (
                "fencedlock",
                policy_rule("create", "", "pods", None),
                "run pods as the operator",
            ),
            (
                "fencedlock",
                policy_rule("patch", "apps", "deployments", None),
                "run pods as the operator",
            ),
            (
                "fencedlock",
                policy_rule("create", "", "secrets", None),
                "create a token Secret for the operator",
            ),
            (
                "fencedlock",
                policy_rule("create", "", "pods/exec", None),
                "run commands in the pods of the operator",
            ),
            (
                "kube-system",
                policy_rule("create", "", "pods", None),
                "run pods as an exempt user",
            ),
            (
                "fencedlock",
                policy_rule("bind", RBAC_GROUP, "clusterroles", None),
                "grant itself any permission",
            ),
            (
                "shop",
                policy_rule("escalate", RBAC_GROUP, "roles", None),
                "grant itself any permission",
            ),
            (
                "shop",
                policy_rule("delete", "", "namespaces", None),
                "delete the namespace shop",
            ),
            (
                "shop",
                policy_rule("update", "", "namespaces/finalize", None),
                "remove the label",
            ),
            (
                "shop",
                policy_rule("create", "", "serviceaccounts/token", None),
                "request tokens for owners' pods",
            ),
            (
                "shop",
                policy_rule("get", "", "pods/exec", None),
                "run commands in owners' pods",
            ),
            (
                "shop",
                policy_rule("create", "", "pods/attach", None),
                "run commands in owners' pods",
            ),
            (
                "shop",
                policy_rule("patch", "", "pods/ephemeralcontainers", None),
                "run commands in owners' pods",
            ),
            (
                "shop",
                policy_rule("deletecollection", "apps", "deployments", None),
                "which owns a target",
            ),
            (
                "shop",
                policy_rule("patch", "autoscaling", "horizontalpodautoscalers", None),
                "scale a target through an autoscaler",
            ),
        ]
    }

    /// Each bypass is reported for exactly the permissions that allow it.
    #[test]
    fn every_bypass_is_reported() {
        let cases = cluster_bypasses()
            .into_iter()
            .map(|(rule, expected)| (None, rule, expected));
        let cases = cases.chain(
            namespaced_bypasses()
                .into_iter()
                .map(|(namespace, rule, expected)| (Some(namespace), rule, expected)),
        );
        let developers = json!({"kind": "Group", "name": "devs"});
        for (namespace, rule, expected) in cases {
            let (findings, _) = find(
                &rbac_with(namespace, &rule, &developers),
                &context(),
                ClaimKind::PodIdentity,
                &[],
            );
            let [bypass] = findings.as_slice() else {
                panic!("{rule}: {findings:?}")
            };
            assert!(
                bypass.message.starts_with("Group \"devs\" may ")
                    && bypass.message.contains(expected),
                "{rule}: {}",
                bypass.message
            );
            assert!(!bypass.is_writer_bypass() && bypass.message.contains("exemptSubjects"));
        }
        let harmless = [
            (
                None,
                policy_rule("update", ADMISSION_GROUP, POLICY_BINDINGS, Some("another")),
            ),
            (
                None,
                policy_rule("get", ADMISSION_GROUP, POLICY_BINDINGS, None),
            ),
            (None, policy_rule("delete", "", "namespaces", Some("other"))),
            (
                None,
                policy_rule(
                    "delete",
                    CRD_GROUP,
                    "customresourcedefinitions",
                    Some("others.example.com"),
                ),
            ),
            (None, policy_rule("impersonate", "", "groups", Some("devs"))),
            (None, policy_rule("get", "", "nodes", None)),
            (
                None,
                policy_rule(
                    "create",
                    "certificates.k8s.io",
                    "certificatesigningrequests/selfnodeclient",
                    None,
                ),
            ),
            (
                Some("shop"),
                json!({"verbs": ["*"], "apiGroups": [""], "resources": ["configmaps", "pods"]}),
            ),
            (
                Some("shop"),
                policy_rule("delete", "apps", "deployments", Some("other")),
            ),
            (
                Some("elsewhere"),
                json!({"verbs": ["*"], "apiGroups": ["*"], "resources": ["*"]}),
            ),
        ];
        for (namespace, rule) in harmless {
            assert_eq!(
                find(
                    &rbac_with(namespace, &rule, &developers),
                    &context(),
                    ClaimKind::PodIdentity,
                    &[]
                )
                .0,
                [],
                "{rule}"
            );
        }
    }

    /// A worker's bypass decides the verdict if the permission's usual use is enough. The audit reports the others.
    #[test]
    fn only_an_ordinary_bypass_decides_the_verdict() {
        let worker = json!({"kind": "ServiceAccount", "namespace": "shop", "name": "worker"});
        let verdict = GuardContext {
            only_workers: true,
            ..context()
        };
        let everywhere = cluster_bypasses()
            .into_iter()
            .map(|(rule, text)| (None, rule, text));
        let local = namespaced_bypasses()
            .into_iter()
            .map(|(namespace, rule, text)| (Some(namespace), rule, text));

        for (namespace, rule, text) in everywhere.chain(local) {
            let is_deliberate = rule["apiGroups"][0] == "certificates.k8s.io"
                || [
                    "grant itself",
                    "kubelet",
                    "run pods",
                    "run commands",
                    "token Secret",
                    "owners' pods",
                ]
                .iter()
                .any(|part| text.contains(part));
            let rbac = rbac_with(namespace, &rule, &worker);
            let by_writer = |context| -> Vec<_> {
                let (findings, _) = find(&rbac, context, ClaimKind::PodIdentity, &[]);
                findings.iter().map(Finding::is_writer_bypass).collect()
            };

            assert_eq!(
                by_writer(&verdict),
                (!is_deliberate).then_some(true).as_slice(),
                "{rule}"
            );
            assert_eq!(by_writer(&context()), [!is_deliberate], "{rule}");
        }
    }

    #[test]
    fn a_worker_must_not_start_pods_as_an_exempt_account_of_its_own_namespace() {
        let worker = json!({"kind": "ServiceAccount", "namespace": "shop", "name": "worker"});
        for (home, group, resource, expected) in [
            ("shop", "batch", "jobs", 1),
            ("shop", "", "secrets", 0),
            ("ci", "batch", "jobs", 0),
        ] {
            let context = GuardContext {
                only_workers: true,
                exempt: vec![format!("system:serviceaccount:{home}:migration")],
                ..context()
            };
            let rbac = rbac_with(None, &policy_rule("create", group, resource, None), &worker);

            let (findings, _) = find(&rbac, &context, ClaimKind::PodIdentity, &[]);
            assert_eq!(findings.len(), expected, "{home} {resource}: {findings:?}");
        }
    }

    #[test]
    fn the_chart_exempts_a_worker_only_from_deliberate_bypasses() {
        let worker = json!({"kind": "ServiceAccount", "namespace": "shop", "name": "worker"});
        let exemption = json!([{"user": "system:serviceaccount:shop:worker", "reason": "r"}]);
        let context = GuardContext {
            cluster_exemptions: serde_json::from_value(exemption).unwrap(),
            ..context()
        };
        for (verb, resource, expected) in [("get", "nodes/proxy", 0), ("delete", "namespaces", 1)] {
            let rbac = rbac_with(None, &policy_rule(verb, "", resource, None), &worker);
            let (findings, _) = find(&rbac, &context, ClaimKind::PodIdentity, &[]);
            assert_eq!(findings.len(), expected, "{resource}");
        }
    }

    /// A bypass available to an owner is a violation. The cluster's components and exempt subjects are
    /// informational.
    #[test]
    fn severity_depends_on_the_subject() {
        let everything = json!({"verbs": ["get", "patch"], "apiGroups": ["*"], "resources": ["*"]});
        let account = |namespace, name| json!({"kind": "ServiceAccount", "namespace": namespace, "name": name});
        let user = |name: &str| json!({"kind": "User", "name": name});
        let group = |name: &str| json!({"kind": "Group", "name": name});
        for (subject, expected) in [
            (account("shop", "worker"), Some(true)),
            (group("system:serviceaccounts:shop"), Some(true)),
            (group("system:authenticated"), Some(true)),
            (account("shop", "other"), Some(false)),
            (group("system:serviceaccounts:other"), Some(false)),
            (user("alice"), Some(false)),
            (group("system:masters"), None),
            (user("system:kube-controller-manager"), None),
            (
                group("system:bootstrappers:kubeadm:default-node-token"),
                None,
            ),
            (account("fencedlock", "fencedlock"), None),
        ] {
            let (findings, _) = find(
                &rbac_with(None, &everything, &subject),
                &context(),
                ClaimKind::PodIdentity,
                &[],
            );
            assert_eq!(
                findings.first().map(Finding::is_writer_bypass),
                expected,
                "{subject}: {findings:?}"
            );
        }
        let exempt: Vec<SubjectExemption> = serde_json::from_value(
            json!([{"group": "devs", "reason": "r"}, {"user": "alice", "reason": "r"}]),
        )
        .unwrap();
        for (subject, is_exempt) in [
            (group("devs"), true),
            (user("devs"), false),
            (user("alice"), true),
        ] {
            let (findings, notes) = find(
                &rbac_with(None, &everything, &subject),
                &context(),
                ClaimKind::PodIdentity,
                &exempt,
            );
            assert_eq!(
                (findings.is_empty(), notes.len() == 1),
                (is_exempt, is_exempt),
                "{subject}"
            );
        }
    }

    /// A cluster with these ClusterRoles, each bound in a namespace or everywhere to the subject.
    #[expect(
        clippy::option_option,
        reason = "a role is unbound, or bound in a namespace or everywhere"
    )]
    fn rbac_of(subject: &Value, roles: &[(&str, Option<Option<&str>>, Value)]) -> Rbac {
        let mut objects = Vec::new();
        for (name, bound_in, rule) in roles {
            objects
                .push(json!({"kind": "ClusterRole", "metadata": {"name": name}, "rules": [rule]}));
            objects.extend(bound_in.map(|namespace| {
                let kind = if namespace.is_some() { "RoleBinding" } else { "ClusterRoleBinding" };
                json!({"kind": kind, "metadata": {"name": name, "namespace": namespace}, "subjects": [subject],
                    "roleRef": {"apiGroup": RBAC_GROUP, "kind": "ClusterRole", "name": name}})
            }));
        }
        from_manifests(&objects)
    }

    #[test]
    fn only_a_subject_that_could_be_an_owner_decides_the_verdict() {
        use ClaimKind::{Annotation, PodIdentity};

        let account = |namespace, name| json!({"kind": "ServiceAccount", "namespace": namespace, "name": name});
        let (everywhere, in_shop) = (Some(None), Some(Some("shop")));
        let context = GuardContext {
            only_workers: true,
            ..context()
        };
        for (subject, works_in, claim, is_worker) in [
            (account("shop", "worker"), None, PodIdentity, true),
            (account("shop", "former"), in_shop, PodIdentity, true),
            (account("shop", "neighbour"), None, PodIdentity, false),
            (account("other", "operator"), everywhere, PodIdentity, false),
            (account("other", "operator"), everywhere, Annotation, false),
            (
                json!({"kind": "User", "name": "cron"}),
                in_shop,
                Annotation,
                true,
            ),
            (
                json!({"kind": "User", "name": "cron"}),
                in_shop,
                PodIdentity,
                false,
            ),
        ] {
            let work = json!({"verbs": ["update"], "apiGroups": ["", "coordination.k8s.io"], "resources": ["configmaps", "leases"]});
            let bypass = policy_rule("delete", "", "namespaces", None);
            let rbac = rbac_of(
                &subject,
                &[("work", works_in, work), ("bypass", everywhere, bypass)],
            );

            assert_eq!(
                find(&rbac, &context, claim, &[]).0.len(),
                usize::from(is_worker),
                "{subject} {claim:?}"
            );
            assert_eq!(
                find(&rbac, &self::context(), claim, &[]).0.len(),
                1,
                "the audit reports {subject}"
            );
        }
    }

    #[test]
    fn an_account_that_may_only_write_a_subresource_can_be_a_worker() {
        let context = GuardContext {
            only_workers: true,
            targets: vec![("apps".into(), "deployments".into())],
            ..context()
        };
        let scaler = json!({"kind": "ServiceAccount", "namespace": "other", "name": "scaler"});

        for (verb, resource, expected) in [
            ("patch", "deployments/scale", 1),
            ("patch", "deployments/status", 1),
            ("get", "deployments/scale", 0),
        ] {
            let work = policy_rule(verb, "apps", resource, None);
            let bypass = policy_rule("update", ADMISSION_GROUP, POLICY_BINDINGS, None);
            let renew = policy_rule("update", "coordination.k8s.io", "leases", None);
            let roles = [
                ("renew", Some(Some("shop")), renew),
                ("work", Some(Some("shop")), work),
                ("bypass", Some(None), bypass),
            ];
            let rbac = rbac_of(&scaler, &roles);

            let (findings, _) = find(&rbac, &context, ClaimKind::Annotation, &[]);
            assert_eq!(findings.len(), expected, "{verb} {resource}: {findings:?}");
        }
    }

    #[test]
    fn a_worker_must_not_be_able_to_act_as_a_neighbour_that_has_a_bypass() {
        let context = GuardContext {
            only_workers: true,
            ..context()
        };
        let objects = |name: &str, subject: Value, rule: Value| {
            [
                json!({"kind": "ClusterRole", "metadata": {"name": name}, "rules": [rule]}),
                json!({"kind": "ClusterRoleBinding", "metadata": {"name": name}, "subjects": [subject],
                    "roleRef": {"apiGroup": RBAC_GROUP, "kind": "ClusterRole", "name": name}}),
            ]
        };
        let worker = json!({"kind": "ServiceAccount", "namespace": "shop", "name": "worker"});
        let impersonation = objects(
            "worker",
            worker,
            policy_rule("impersonate", "", "users", Some("pipeline")),
        );

        for (verb, expected) in [("update", 1), ("get", 0)] {
            let rule = policy_rule(verb, "admissionregistration.k8s.io", POLICY_BINDINGS, None);
            let pipeline = objects(
                "pipeline",
                json!({"kind": "User", "name": "pipeline"}),
                rule,
            );
            let rbac = from_manifests(&[impersonation.clone(), pipeline].concat());

            let (findings, _) = find(&rbac, &context, ClaimKind::PodIdentity, &[]);
            assert_eq!(findings.len(), expected, "{verb}: {findings:?}");
        }
    }

    #[test]
    fn binding_a_named_role_is_a_bypass_only_if_that_role_is() {
        let lead = json!({"kind": "User", "name": "team-lead"});
        for (role, expected) in [
            ("view", None),
            ("missing", None),
            ("debug", Some("by binding the role \"debug\"")),
        ] {
            let roles = [
                (
                    "grantor",
                    Some(Some("shop")),
                    policy_rule("bind", RBAC_GROUP, "clusterroles", Some(role)),
                ),
                ("view", None, policy_rule("get", "", "pods", None)),
                ("debug", None, policy_rule("create", "", "pods/exec", None)),
            ];
            let (findings, _) = find(
                &rbac_of(&lead, &roles),
                &context(),
                ClaimKind::PodIdentity,
                &[],
            );
            let matches = findings
                .first()
                .map(|finding| finding.message.contains(expected.unwrap()));
            assert_eq!(matches, expected.map(|_| true), "{role}: {findings:?}");
        }
    }

    /// Annotation claims do not identify owners by pod, so exec into a pod is not a bypass.
    #[test]
    fn pod_access_is_a_bypass_only_with_pod_identity() {
        let exec = rbac_with(
            Some("shop"),
            &policy_rule("create", "", "pods/exec", None),
            &json!({"kind": "User", "name": "alice"}),
        );
        assert_eq!(
            find(&exec, &context(), ClaimKind::PodIdentity, &[]).0.len(),
            1
        );
        assert_eq!(find(&exec, &context(), ClaimKind::Annotation, &[]).0, []);
    }
}
