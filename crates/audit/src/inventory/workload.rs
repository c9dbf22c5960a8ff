//! Extracts lock-related data from pods and from objects with a pod template.
//!
//! Start with [`parse`].

use std::sync::Arc;

use fencedlock_catalog::{
    findings::{
        AuditFinding,
        object::{ObjectId, SourceLocation, annotations},
        suppress,
        suppress::Suppression,
    },
    systems::{SignSet, catalog},
};
use fencedlock_source::GuardedDatabase;
use serde_json::Value;

use super::{
    concurrency::{self, PodConcurrency},
    container::{ParsedContainer, PodContext, parse_container},
    database,
    detected_lock::ObjectFinding,
    relation::{self, Relation},
    run_command::RunLock,
    singleton::{self, Single},
};
use crate::labels::Labels;

/// The volume claim data of an object.
#[derive(Clone, Debug)]
pub(super) struct VolumeClaims {
    /// The claims that the pods mount writable.
    pub(super) written: Vec<String>,
    /// Whether the object is itself a claim whose only access mode is `ReadWriteOnce`.
    pub(super) is_read_write_once: bool,
}

/// The release from which a workload was inferred.
#[derive(Clone, Debug)]
pub(super) struct InferredFrom {
    pub(super) release: ObjectId,
    pub(super) chart: String,
}

/// An object that creates pods or refers to them, a volume claim, or a custom resource of a known
/// application.
#[derive(Clone, Debug)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "independent properties of a manifest"
)]
pub struct Workload {
    pub(super) id: ObjectId,
    pub(super) place: SourceLocation,
    pub(super) labels: Labels,
    /// The ServiceAccount of its pods.
    pub(super) service_account: Arc<str>,
    /// The ServiceAccount used to detect elections. `None` for Jobs, whose pods run to completion.
    pub(super) election_account: Option<Arc<str>>,
    /// The images of all containers.
    pub(super) images: Box<[String]>,
    pub(super) containers: Vec<ParsedContainer>,
    pub(super) singletons: Vec<Single>,
    /// The database to which a singleton connects.
    pub(super) database: Option<GuardedDatabase>,
    pub(super) suppressions: Vec<Suppression>,
    /// Findings for invalid suppression annotations.
    pub(super) suppression_errors: Vec<AuditFinding>,
    /// Whether the manifest sets a namespace. Manifests often omit it on the workload but set it in role
    /// bindings.
    pub(super) has_namespace: bool,
    /// Whether the object has an owner reference, as a Deployment's ReplicaSet does. Its pods count as the
    /// owner's.
    pub(super) is_owned: bool,
    /// Whether the pods use `hostNetwork`, and therefore their node's hostname.
    pub(super) is_on_host_network: bool,
    pub(super) concurrency: PodConcurrency,
    pub(super) claims: VolumeClaims,
    /// The signs of known systems in the object's kind and annotations.
    pub(super) signs: SignSet,
    /// Whether the manifest sets the replicas to 0.
    pub(super) is_stopped: bool,
    pub(super) relation: Option<Box<Relation>>,
    /// The labels of its pods, if it may run a known application.
    pub(super) pod_labels: relation::Labels,
    pub(super) inferred_from: Option<Box<InferredFrom>>,
}

impl Workload {
    /// The object that findings about this workload name.
    pub(super) fn reported_id(&self) -> &ObjectId {
        self.inferred_from
            .as_ref()
            .map_or(&self.id, |inferred| &inferred.release)
    }

    /// Attributes a finding to the workload.
    pub(super) fn locate(&self, finding: AuditFinding) -> ObjectFinding {
        (
            self.reported_id().clone(),
            self.place.clone(),
            self.suppressions.clone(),
            finding,
        )
    }

    /// The locks that its containers acquire with `fencedlock run`.
    pub(super) fn run_locks(&self) -> impl Iterator<Item = &RunLock> {
        self.containers
            .iter()
            .flat_map(|container| &container.run_locks)
    }

    /// Whether the object creates pods.
    pub(super) fn has_pods(&self) -> bool {
        !self.containers.is_empty()
    }
}

/// JSON pointers to the possible locations of a pod template's spec.
const TEMPLATES: &[&str] = &[
    "/spec/template/spec",
    "/spec/jobTemplate/spec/template/spec",
    "/spec/template/jobTemplate/spec/template/spec",
];

/// Returns the JSON pointer to an object's pod spec, and whether the pods are long-running. Any kind can have
/// a pod template, as those of OpenShift, Knative and `OpenKruise` do.
pub fn pod_spec_pointer(value: &Value, kind: &str) -> Option<(&'static str, bool)> {
    if kind == "Pod" {
        return Some(("/spec", true));
    }
    let template = TEMPLATES.iter().find(|template| {
        value
            .pointer(template)
            .is_some_and(|pods| pods.get("containers").is_some_and(Value::is_array))
    })?;
    Some((template, !kind.ends_with("Job")))
}

/// Parses the suppressions of an object and of its templates for Jobs and pods. The outermost one takes precedence.
pub(crate) fn suppressions_of(value: &Value) -> (Vec<Suppression>, Vec<AuditFinding>) {
    let job = &value["spec"]["jobTemplate"];
    let owners = [
        &job["spec"]["template"],
        &value["spec"]["template"],
        job,
        value,
    ];

    let all = owners.into_iter().filter_map(annotations).flatten();
    let suppressions = all
        .filter(|(name, _)| name.starts_with(suppress::PREFIX))
        .map(|(name, value)| (name.clone(), value.clone()));
    suppress::read(Some(&suppressions.collect()))
}

pub(crate) fn parse(
    value: &Value,
    api_version: &str,
    id: &ObjectId,
    place: &SourceLocation,
) -> Option<Workload> {
    let template = pod_spec_pointer(value, &id.kind);
    let kind = format!(
        "{}/{}",
        api_version.split_once('/').map_or("", |(group, _)| group),
        id.kind
    );

    let is_claim = kind == "/PersistentVolumeClaim";
    let is_known = catalog().signs.has_kind(&kind);
    let relation = relation::parse(value, &kind).map(Box::new);
    if template.is_none()
        && !is_claim
        && !is_known
        && relation.is_none()
        && kind != "argoproj.io/CronWorkflow"
    {
        return None;
    }

    let (template, is_long_running) = template.unwrap_or(("", false));
    let pods = value.pointer(template).filter(|_| !template.is_empty());
    let list = |field: &str| pod_list(pods, field);

    let configs = list("volumes")
        .filter_map(|volume| Some((volume.get("name")?.as_str()?, volume)))
        .flat_map(configs_of)
        .collect::<Vec<_>>();

    let service_account = service_account_of(pods);
    let (suppressions, suppression_errors) = suppressions_of(value);

    let pod = PodContext {
        spec: pods.unwrap_or(&Value::Null),
        volumes: &configs,
        namespace: &id.namespace,
        is_long_running,
    };
    let containers = parse_containers(&pod, is_known);

    let singletons = singleton::detect(value, &id.kind);
    let is_read_write_once = is_claim && singleton::access_modes(value).eq(["ReadWriteOnce"]);
    let may_be_known = containers
        .iter()
        .any(|container| container.backend.is_some());
    let pod_labels = value["spec"]["template"]["metadata"]
        .get("labels")
        .filter(|_| may_be_known);

    let is_relevant = !containers.is_empty()
        || !singletons.is_empty()
        || is_read_write_once
        || relation.is_some();

    is_relevant.then(|| Workload {
        id: id.clone(),
        place: place.clone(),
        labels: Labels::of(value),
        election_account: is_long_running.then(|| service_account.clone()),
        service_account,
        images: images_of(pods).collect(),
        database: pods
            .filter(|_| !singletons.is_empty())
            .and_then(|pod| database::database_of(pod, is_long_running)),
        singletons,
        suppressions,
        suppression_errors,
        has_namespace: value["metadata"].get("namespace").is_some(),
        is_owned: value["metadata"]["ownerReferences"].get(0).is_some(),
        is_on_host_network: pods
            .is_some_and(|pods| pods.get("hostNetwork") == Some(&Value::Bool(true))),
        concurrency: if is_long_running {
            concurrency::from_manifest(value, &id.kind)
        } else {
            job_concurrency(value)
        },
        claims: VolumeClaims {
            written: written_claims(pods).collect(),
            is_read_write_once,
        },
        signs: catalog().signs.scan_object(&kind, value),
        containers,
        is_stopped: value["spec"]["replicas"] == 0,
        relation,
        pod_labels: pod_labels.and_then(relation::labels).unwrap_or_default(),
        inferred_from: None,
    })
}

/// The images of a pod's init containers, followed by those of its other containers.
fn images_of(pods: Option<&Value>) -> impl Iterator<Item = String> {
    pod_list(pods, "initContainers")
        .chain(pod_list(pods, "containers"))
        .filter_map(|container| Some(container.get("image")?.as_str()?.to_owned()))
}

/// The name of the ServiceAccount that a pod runs as.
fn service_account_of(pods: Option<&Value>) -> Arc<str> {
    let account = ["serviceAccountName", "serviceAccount"]
        .iter()
        .find_map(|field| pods?.get(*field)?.as_str());
    account.unwrap_or("default").into()
}

/// The names of the PersistentVolumeClaims that a pod may write to.
fn written_claims(pods: Option<&Value>) -> impl Iterator<Item = String> {
    let claims = pod_list(pods, "volumes").filter_map(|volume| volume.get("persistentVolumeClaim"));
    let claims = claims.filter(|claim| claim.get("readOnly") != Some(&Value::Bool(true)));
    claims.filter_map(|claim| Some(claim.get("claimName")?.as_str()?.to_owned()))
}

/// The number of pods that a Job or CronJob runs at once.
fn job_concurrency(value: &Value) -> PodConcurrency {
    let parallelism = ["/spec/parallelism", "/spec/jobTemplate/spec/parallelism"]
        .iter()
        .find_map(|at| value.pointer(at)?.as_i64());
    PodConcurrency::replicas(parallelism.unwrap_or(1))
}

/// The items of a list in a pod spec. Empty if there is no spec or no such list.
fn pod_list<'a>(pods: Option<&'a Value>, field: &str) -> impl Iterator<Item = &'a Value> + use<'a> {
    pods.and_then(|pods| pods.get(field))
        .and_then(Value::as_array)
        .into_iter()
        .flatten()
}

/// Parses the init containers of a pod, followed by its other containers. `is_known` is true for a kind that the
/// catalog lists.
fn parse_containers(pod: &PodContext<'_>, is_known: bool) -> Vec<ParsedContainer> {
    let lists = [("initContainers", true), ("containers", false)].into_iter();
    let mut containers: Vec<_> = lists
        .flat_map(|(field, is_init)| {
            pod_list(Some(pod.spec), field).map(move |text| (text, is_init))
        })
        .map(|(text, is_init)| parse_container(text, is_init, pod))
        .collect();
    if containers.is_empty() && is_known {
        // The custom resource's operator creates the pods.
        containers.push(ParsedContainer::default());
    }

    // Saves memory across thousands of workloads: most have one container, but a `Vec` allocates room for four.
    containers.shrink_to_fit();
    containers
}

/// Returns a volume's ConfigMaps, each paired with the volume's name.
fn configs_of<'a>(
    (name, volume): (&'a str, &'a Value),
) -> impl Iterator<Item = (&'a str, &'a str)> {
    let own = volume.pointer("/configMap/name").into_iter();
    let sources = volume
        .pointer("/projected/sources")
        .and_then(Value::as_array)
        .into_iter()
        .flatten();
    own.chain(sources.filter_map(|source| source.pointer("/configMap/name")))
        .filter_map(move |config| Some((name, config.as_str()?)))
}
