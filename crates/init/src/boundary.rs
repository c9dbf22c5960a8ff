//! Renders the start of any WriteBoundary, and the boundaries that fence a controller.

use fencedlock_catalog::systems::{KnownController, catalog};
use fencedlock_core::{api::BoundaryType, util::text::yaml_quoted};
use serde_json::json;

use super::lock::DELETION_POLICY;

/// A controller and its lock.
pub(crate) struct Controller<'a> {
    pub(crate) pod_namespace: &'a str,
    pub(crate) account: &'a str,
    pub(crate) images: &'a [String],
    pub(crate) lock_namespace: &'a str,
    pub(crate) lock: &'a str,
    pub(crate) lease: Option<&'a str>,
    /// Whether the lock has a boundary of type External already.
    pub(crate) has_external: bool,
}

/// The declarations that fence a controller.
pub(crate) struct ControllerBoundaries {
    /// The name of the boundary of type ServiceAccount.
    pub(crate) name: String,
    /// The lines that follow the lock's `spec.coordinator.lease.name`.
    pub(crate) yaml: Vec<String>,
    /// The requirements and limits of known controllers.
    pub(crate) advice: Vec<String>,
}

/// The first lines of a WriteBoundary document.
pub(crate) fn boundary_head(
    name: &str,
    namespace: &str,
    lock: &str,
    type_: BoundaryType,
) -> [String; 7] {
    [
        "---".to_owned(),
        "apiVersion: fencedlock.dev/v1alpha1".to_owned(),
        "kind: WriteBoundary".to_owned(),
        format!(
            "metadata: {{name: {}, namespace: {}}}",
            yaml_quoted(name),
            yaml_quoted(namespace)
        ),
        "spec:".to_owned(),
        format!("  lockRef: {{name: {}}}", yaml_quoted(lock)),
        format!("  type: {type_}"),
    ]
}

impl Controller<'_> {
    /// The account and the lock of its entry in the chart's `guard.accounts`.
    pub(crate) fn enrolment(&self) -> [String; 2] {
        [
            format!("{}/{}", self.pod_namespace, self.account),
            format!("{}/{}", self.lock_namespace, self.lock),
        ]
    }

    /// The boundary of type ServiceAccount, and one of type External if the controller has other effects.
    pub(crate) fn boundaries(&self) -> ControllerBoundaries {
        let Self {
            pod_namespace,
            account,
            images,
            lock_namespace,
            lock,
            lease,
            has_external,
        } = *self;

        let controllers = catalog().controllers(images, lease);
        let has_effects = controllers
            .iter()
            .any(|controller| controller.describe_effects().is_some());
        let rejoins = controllers.iter().any(|controller| controller.rejoins);
        let name = format!("{lock}-api");
        let external = (has_effects && !has_external).then(|| format!("{lock}-external"));

        let mut yaml = Vec::new();
        if pod_namespace != lock_namespace {
            yaml.push(format!(
                "      podNamespace: {}",
                yaml_quoted(pod_namespace)
            ));
        }
        yaml.extend(rejoins.then(|| "  contract: AfterAcceptance".to_owned()));
        let listed: Vec<_> = std::iter::once(&name).chain(&external).collect();
        yaml.push(format!("  writeBoundaries: {}", json!(listed)));

        yaml.extend(boundary_head(
            &name,
            lock_namespace,
            lock,
            BoundaryType::ServiceAccount,
        ));
        yaml.push(
            "  mode: Observe # Enforce, once fencedlock status reports it as safe".to_owned(),
        );
        yaml.extend(DELETION_POLICY.map(str::to_owned));

        yaml.extend(account_section(
            &controllers,
            pod_namespace,
            account,
            rejoins,
        ));

        if let Some(boundary) = &external {
            yaml.extend(boundary_head(
                boundary,
                lock_namespace,
                lock,
                BoundaryType::External,
            ));
            yaml.push("  external: {receiver: systems outside the API server}".to_owned());
        }

        ControllerBoundaries {
            name,
            yaml,
            advice: controllers
                .into_iter()
                .flat_map(controller_advice)
                .collect(),
        }
    }
}

/// The lines of `spec.serviceAccount`. `rejoins` is true if a controller rejoins its election without restarting.
fn account_section(
    controllers: &[&KnownController],
    pod_namespace: &str,
    account: &str,
    rejoins: bool,
) -> Vec<String> {
    let mut yaml = vec![
        "  serviceAccount:".to_owned(),
        format!("    name: {}", yaml_quoted(account)),
    ];
    yaml.extend(rejoins.then(|| "    reacquire: Allow".to_owned()));
    if controllers
        .iter()
        .any(|controller| controller.hosts_operator)
    {
        yaml.push(
            "    refuse: FormerOwners # the operator may depend on this controller".to_owned(),
        );
    }

    let mut exceptions = controllers
        .iter()
        .flat_map(|controller| controller.missing_exceptions(pod_namespace, account, &[]))
        .peekable();
    yaml.extend(exceptions.peek().map(|_| "    exceptions:".to_owned()));
    yaml.extend(exceptions.map(|exception| format!("    - {exception}")));

    yaml
}

fn controller_advice(controller: &KnownController) -> Vec<String> {
    let mut lines = Vec::new();
    if let Some(effects) = controller.describe_effects() {
        lines.push(format!("{effects}."));
        lines.push(
            "That cannot be fenced: add spec.riskAcceptance to the External boundary.".to_owned(),
        );
    }

    lines.extend(
        controller
            .limits
            .iter()
            .map(|limit| format!("Its default RBAC adds the limit {limit}.")),
    );
    lines.extend(controller.describe_start());
    lines.extend(controller.notes.iter().cloned());

    lines
}

#[cfg(test)]
mod tests {
    use fencedlock_audit::assess::{
        assessment::Assessment, input::AuditInput, lookup::AuditOptions, read,
    };
    use fencedlock_catalog::findings::{Severity, object::SourceLocation};
    use fencedlock_core::api::Verdict;
    use k8s_openapi::jiff::SignedDuration;
    use serde_json::Value;

    use super::*;

    const CNPG: &str = "cloudnative-pg/cloudnative-pg:1";
    const LOCK: &str = "\
apiVersion: fencedlock.dev/v1alpha1
kind: FencedLock
metadata: {name: web}
spec:
  class: CorrectnessCritical
  purpose: p
  coordinator:
    lease:
      name: web
";

    /// The lock and the boundaries of the controller `shop/web`.
    fn manifests(image: &str) -> String {
        let controller = Controller {
            pod_namespace: "shop",
            account: "web",
            images: &[image.to_owned()],
            lock_namespace: "shop",
            lock: "web",
            lease: Some("web"),
            has_external: false,
        };
        LOCK.to_owned() + &controller.boundaries().yaml.join("\n")
    }

    fn parse(yaml: &str) -> Vec<Value> {
        serde_saphyr::from_multiple(yaml).unwrap()
    }

    fn accept(boundary: &mut Value, limit: &str) {
        boundary["spec"]["riskAcceptance"] = json!({"covers": [limit], "acceptedBy": "a", "reason": "r",
            "compensation": "c", "expires": "2027-06-01T00:00:00Z"});
    }

    /// Audits the declarations together with the controller's pod.
    fn audit(declarations: &[Value], image: &str) -> Assessment {
        let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "web"},
            "spec": {"serviceAccountName": "web", "containers": [
                {"name": "c", "image": image, "args": ["--leader-elect", "--leader-election-id=web"]}]}});

        let mut input = AuditInput::default();
        for object in declarations.iter().chain([&pod]) {
            input.add(read::extract(object, &SourceLocation::default(), &"shop".into()).unwrap());
        }

        input.evaluate(&AuditOptions {
            now: "2026-12-01T00:00:00Z".parse().unwrap(),
            soon: SignedDuration::ZERO,
            is_cluster: false,
            baseline: None,
            severities: [].into(),
            team_label: None,
        })
    }

    /// The fields that `controller-may-be-blocked` reports.
    fn blocking_fields(result: &Assessment) -> Vec<&str> {
        let findings = result.findings.iter().map(|found| &found.finding);
        findings
            .filter(|finding| finding.rule.id == "controller-may-be-blocked")
            .map(|finding| finding.about.as_str())
            .collect()
    }

    #[test]
    fn the_boundaries_of_a_known_controller_pass_the_audit() {
        for (image, documents, limit) in [
            ("x", 2, None),
            ("jetstack/cert-manager-controller:v1", 3, None),
            (CNPG, 3, None),
            ("ingress-nginx/controller", 2, None),
            ("kube-scheduler", 2, Some("FailsOpen")),
        ] {
            let yaml = manifests(image).replace("mode: Observe", "mode: Enforce");
            let mut objects = parse(&yaml);
            assert_eq!(objects.len(), documents, "{yaml}");

            if let Some(limit) = limit {
                accept(&mut objects[1], limit);
            }
            if let Some(external) = objects.get_mut(2) {
                accept(external, "CannotEnforce");
            }
            let result = audit(&objects, image);

            let judged = &result.locks[0].judged;
            assert_eq!(
                (judged.verdict, judged.reason.as_str()),
                (Verdict::Unproven, "ProofPending"),
                "{yaml}"
            );
            assert_eq!(blocking_fields(&result), [""; 0], "{yaml}");

            let findings = || result.findings.iter().map(|found| &found.finding);
            assert!(
                findings().all(|finding| finding.severity < Severity::Error),
                "{yaml}"
            );
            assert!(
                findings().any(|finding| finding.message.contains("serviceAccount: shop/web")),
                "{yaml}"
            );
        }
    }

    #[test]
    fn an_exception_for_other_objects_does_not_count() {
        for (from, to) in [
            ("cnpg-ca-secret", "other"),
            ("\"shop\", names", "other, names"),
        ] {
            let objects = parse(&manifests(CNPG).replace(from, to));

            let result = audit(&objects, CNPG);

            assert_eq!(
                blocking_fields(&result),
                ["spec.serviceAccount.exceptions"],
                "{from}"
            );
        }
    }
}
