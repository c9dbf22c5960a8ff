//! Renders the boundary of type ServiceAccount for a controller's lock.
//!
//! `--scaffold` comments it out, because only a correctness-critical lock needs it. `fencedlock init` does not.

use fencedlock_catalog::systems::{KnownController, catalog};
use fencedlock_core::{
    api::BoundaryType,
    util::text::{printable, yaml_quoted},
};
use serde_json::json;

use super::workload::Workload;

/// Starts each line that the user can uncomment.
const MARKER: &str = "#> ";

/// A controller and its lock.
pub struct Controller<'a> {
    pub pod_namespace: &'a str,
    pub account: &'a str,
    pub images: &'a [String],
    pub lock_namespace: &'a str,
    pub lock: &'a str,
    pub lease: Option<&'a str>,
}

/// The declarations that fence a controller.
pub struct ControllerBoundaries {
    /// The name of the boundary of type ServiceAccount.
    pub name: String,
    /// The lines that follow the lock's `spec.coordinator.lease.name`.
    pub yaml: Vec<String>,
    /// The requirements and limits of known controllers.
    pub advice: Vec<String>,
}

/// The first lines of a WriteBoundary document.
pub fn boundary_head(name: &str, namespace: &str, lock: &str, type_: BoundaryType) -> [String; 7] {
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
    /// The account and the lock of its entry in the chart's `guard.writers`.
    pub fn enrolment(&self) -> [String; 2] {
        [
            format!("{}/{}", self.pod_namespace, self.account),
            format!("{}/{}", self.lock_namespace, self.lock),
        ]
    }

    /// `extra_fields` are further lines of the ServiceAccount boundary's spec.
    pub fn boundaries(&self, extra_fields: &[&str]) -> ControllerBoundaries {
        let Self {
            pod_namespace,
            account,
            images,
            lock_namespace,
            lock,
            lease,
        } = *self;

        let controllers = catalog().controllers(images, lease);
        let has_effects = controllers
            .iter()
            .any(|controller| controller.describe_effects().is_some());
        let rejoins = controllers.iter().any(|controller| controller.rejoins);
        let name = format!("{lock}-api");
        let external = has_effects.then(|| format!("{lock}-external"));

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
        yaml.extend(extra_fields.iter().map(|&line| line.to_owned()));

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

/// Renders the lines that follow `spec.coordinator.lease.name` of the lock `namespace/name`.
pub(super) fn suggestion(
    workload: &Workload,
    namespace: &str,
    name: &str,
    lease: Option<&str>,
) -> String {
    let controller = Controller {
        pod_namespace: &workload.id.namespace,
        account: &workload.service_account,
        images: &workload.images,
        lock_namespace: namespace,
        lock: name,
        lease,
    };

    let [account, lock] = controller.enrolment();
    let mut comments = vec![
        "To fence all API writes of this controller, uncomment the marked lines below.".to_owned(),
        "Also add this entry to the fencedlock chart's guard.writers (see the manual's page on controllers):"
            .to_owned(),
        format!("  {{serviceAccount: {account}, lock: {lock}}}"),
    ];
    if controller.account == "default" {
        comments.push(
            "First give it its own ServiceAccount: other pods also use the default one.".to_owned(),
        );
    }

    let ControllerBoundaries { yaml, advice, .. } = controller.boundaries(&[]);
    comments.extend(advice);

    let lines = comments
        .iter()
        .map(|line| ("# ", line))
        .chain(yaml.iter().map(|line| (MARKER, line)));
    lines
        .map(|(prefix, line)| [prefix, &printable(line), "\n"].concat())
        .collect()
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
