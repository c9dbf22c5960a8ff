//! Extracts what is known about one workload from the objects around it.

use std::sync::Arc;

use fencedlock_audit::{
    assess::read::{self, AuditItem},
    inventory::{Inventory, WorkloadSummary, pod_spec_pointer},
};
use fencedlock_catalog::findings::object::{ObjectId, SourceLocation};
use fencedlock_core::{
    api::WriteBoundarySpec,
    epoch::Holder,
    util::text::{examples, is_dns_label, is_dns_subdomain},
};
use serde_json::Value;

use super::{
    choices::{KINDS, WorkloadRef},
    declaration::{Declaration, Existing, Origin},
    error::InitError,
    source::SourceLock,
};

/// The objects from files or a cluster.
#[derive(Debug, Default)]
pub struct Objects {
    pub values: Vec<Value>,
    /// The FencedLocks and WriteBoundaries, which are not among `values`.
    pub declarations: Vec<(Value, Origin)>,
    /// Descriptions of the input that could not be read.
    pub unread: Vec<String>,
    /// The names of the rendered charts and kustomizations.
    pub environments: Vec<Arc<str>>,
}

#[derive(Debug)]
pub struct WorkloadFacts {
    pub id: ObjectId,
    pub workload: Value,
    /// The JSON pointer to the workload's pod spec.
    pub(super) pod_pointer: &'static str,
    /// Whether its pods run until they are stopped.
    pub(super) is_long_running: bool,
    /// Whether a HorizontalPodAutoscaler or a KEDA ScaledObject may run several of its pods.
    pub(super) is_autoscaled: bool,
    pub summary: WorkloadSummary,
    /// The namespace and name of each Lease that one of its pods holds.
    pub(super) held_leases: Vec<(String, String)>,
    pub(super) existing: Existing,
    /// Each workload of its namespace that runs under `fencedlock run`, with the name of the lock.
    wrapped: Vec<(ObjectId, String)>,
    pub(super) operator_image: Option<String>,
    /// The account and lock of each enrolment that the chart has rendered.
    pub(super) enrolments: Vec<[String; 2]>,
    pub unread: Vec<String>,
    /// The lock in its code that is to be fenced.
    pub source: Option<SourceLock>,
}

impl WorkloadFacts {
    /// `namespace` applies to objects without one. With `is_explicit`, the workload must be in it.
    pub fn new(
        reference: &WorkloadRef,
        namespace: &str,
        is_explicit: bool,
        objects: Objects,
    ) -> Result<Self, InitError> {
        let namespace: Arc<str> = namespace.into();
        let (id, workload) = find_workload(reference, &namespace, is_explicit, &objects)?;
        let values = &objects.values;

        let mut inventory = Inventory::default();
        for value in values {
            if let Some(AuditItem::Fact(fact)) =
                read::extract(value, &SourceLocation::default(), &namespace)
            {
                inventory.add(*fact);
            }
        }

        let ((pod_pointer, is_long_running), summary) = pod_spec_pointer(workload, reference.kind)
            .zip(inventory.summary(&id))
            .ok_or_else(|| {
                InitError::Invalid(format!("{id} has no pod template with containers"))
            })?;
        if !is_dns_label(&id.namespace) || !is_dns_subdomain(&summary.service_account) {
            return Err(InitError::Invalid(format!(
                "{reference}: metadata.namespace or serviceAccountName is not a valid name: render the manifest \
                 first"
            )));
        }

        let from_chart = |kind| {
            of_kind(values, kind).filter(|value| {
                value["metadata"]["labels"]["app.kubernetes.io/name"] == "fencedlock"
            })
        };

        let mut facts = Self {
            is_autoscaled: values
                .iter()
                .any(|value| scales_out(value, &id, &namespace)),
            wrapped: wrapped_workloads(&id, values, &inventory, &namespace),
            held_leases: held_leases(workload, values),
            operator_image: from_chart("Deployment").find_map(|operator| {
                Some(
                    operator
                        .pointer("/spec/template/spec/containers/0/image")?
                        .as_str()?
                        .to_owned(),
                )
            }),
            enrolments: from_chart("RoleBinding").filter_map(enrolment).collect(),
            workload: workload.clone(),
            id,
            pod_pointer,
            is_long_running,
            summary,
            existing: Existing::default(),
            unread: objects.unread,
            source: None,
        };
        for (value, origin) in objects.declarations {
            facts.existing.add(value, origin, &namespace);
        }
        Ok(facts)
    }

    /// Adds the declarations of a further place. Those without a namespace are in the workload's.
    pub fn add_declarations(&mut self, objects: Objects) {
        for (value, origin) in objects.declarations {
            self.existing.add(value, origin, &self.id.namespace);
        }
        self.unread.extend(objects.unread);
    }

    /// Sets the lock in its code, and adds the declarations of that code's project.
    pub(super) fn set_source(&mut self, source: SourceLock, declarations: Vec<(Value, Origin)>) {
        let namespace = &self.id.namespace;
        // The user's own input takes precedence over the project's other files.
        let given = self
            .existing
            .locks
            .iter()
            .filter(|lock| !lock.is_in_cluster());
        let given: Vec<_> = given.map(|lock| lock.id.clone()).collect();

        for (value, origin) in declarations {
            if !given.contains(&read::object_id(&value, namespace)) {
                self.existing.add(value, origin, namespace);
            }
        }
        self.source = Some(source);
    }

    /// The specs of the existing WriteBoundaries in its namespace.
    pub(super) fn boundaries(&self) -> impl Iterator<Item = &WriteBoundarySpec> {
        let boundaries = self.existing.boundaries.iter();
        boundaries
            .filter(|boundary| boundary.id.namespace == self.id.namespace)
            .filter_map(|boundary| boundary.spec.as_ref())
    }

    /// Whether the workload's own election uses the Lease of a lock.
    pub(super) fn elects_on(&self, lock: &Declaration) -> bool {
        let elections = self.summary.elections.iter();
        let elected = elections.map(|(namespace, name)| (namespace, name.as_deref()));
        // Under `fencedlock run`, the pod holds that command's Lease.
        let held = self
            .held_leases
            .iter()
            .filter(|_| self.summary.run_locks.is_empty());

        elected
            .chain(held.map(|(namespace, name)| (namespace, Some(name.as_str()))))
            .any(|(namespace, name)| {
                **namespace == *lock.id.namespace && name.is_some() && name == lock.lease()
            })
    }

    /// A workload that acquires the Lease of a lock, preferably another than this one.
    pub(super) fn lease_user(&self, lock: &Declaration) -> Option<&ObjectId> {
        let runs_under = |(id, name): &&(ObjectId, String)| {
            lock.lease().is_some() && id.namespace == lock.id.namespace && **name == *lock.id.name
        };
        let wrapped = self.wrapped.iter().filter(runs_under).map(|(id, _)| id);
        let wrapped = wrapped.max_by_key(|id| **id != self.id);
        wrapped.or_else(|| self.elects_on(lock).then_some(&self.id))
    }

    pub(super) fn pod_spec(&self) -> &Value {
        self.workload
            .pointer(self.pod_pointer)
            .unwrap_or(&Value::Null)
    }

    /// Whether the workload is a CronJob that is not suspended.
    pub(super) fn is_scheduled(&self) -> bool {
        let spec = &self.workload["spec"];
        spec["schedule"].is_string() && spec["suspend"] != true
    }
}

/// The workloads beside `own` that run under `fencedlock run`, each with the name of its lock. Includes `own`.
fn wrapped_workloads(
    own: &ObjectId,
    values: &[Value],
    inventory: &Inventory,
    namespace: &Arc<str>,
) -> Vec<(ObjectId, String)> {
    let workloads = KINDS.iter().flat_map(|(kind, ..)| of_kind(values, kind));
    workloads
        // A summary is expensive.
        .filter(|value| value["spec"].to_string().contains("fencedlock"))
        .map(|value| read::object_id(value, namespace))
        .filter(|id| id.namespace == own.namespace)
        .flat_map(|id| {
            let runs = inventory
                .summary(&id)
                .map_or_default(|summary| summary.run_locks);
            runs.into_iter()
                .filter_map(move |run| Some((id.clone(), run.name?)))
        })
        .collect()
}

/// The account and the lock that one of the chart's RoleBindings enrols.
fn enrolment(binding: &Value) -> Option<[String; 2]> {
    let annotation = |name: &str| {
        Some(
            binding["metadata"]["annotations"][name]
                .as_str()?
                .to_owned(),
        )
    };
    Some([
        annotation("fencedlock.dev/service-account")?,
        annotation("fencedlock.dev/lock")?,
    ])
}

/// The labels with which a workload selects its pods.
pub(super) fn selector(workload: &Value) -> impl Iterator<Item = (&str, &str)> {
    let labels = workload
        .pointer("/spec/selector/matchLabels")
        .and_then(Value::as_object);
    labels
        .into_iter()
        .flatten()
        .filter_map(|(key, value)| Some((key.as_str(), value.as_str()?)))
}

fn find_workload<'a>(
    reference: &WorkloadRef,
    namespace: &Arc<str>,
    is_explicit: bool,
    objects: &'a Objects,
) -> Result<(ObjectId, &'a Value), InitError> {
    let mut matches: Vec<_> = of_kind(&objects.values, reference.kind)
        .map(|value| (read::object_id(value, namespace), value))
        .filter(|(id, _)| {
            *id.name == reference.name && (!is_explicit || id.namespace == *namespace)
        })
        .collect();
    // Overlays often leave a workload as it is, and a file may be named twice.
    matches.dedup();

    match (matches.pop(), matches.len()) {
        (Some(only), 0) => Ok(only),
        (Some(_), others) => Err(InitError::Invalid(format!(
            "{reference} is in the input {} times: pass --namespace, or only the files of one environment{}",
            others + 1,
            environment_hint(&objects.environments)
        ))),
        (None, _) => Err(InitError::Invalid(format!(
            "{reference} is not in the input{}: check the name, --namespace and --values. Pipe the output of \
             any other generator to --filename -",
            objects
                .unread
                .first()
                .map_or_default(|unread| format!(" ({unread})"))
        ))),
    }
}

/// The end of a message that offers the environments. Empty if there are none.
fn environment_hint(names: &[Arc<str>]) -> String {
    if names.is_empty() {
        String::new()
    } else {
        format!(
            ", or --environment with one of: {}",
            examples(names, names.len(), 400)
        )
    }
}

fn of_kind<'a>(values: &'a [Value], kind: &'a str) -> impl Iterator<Item = &'a Value> {
    values.iter().filter(move |value| value["kind"] == kind)
}

/// Whether `scaler` is an autoscaler that may run several pods of the workload.
fn scales_out(scaler: &Value, workload: &ObjectId, namespace: &Arc<str>) -> bool {
    let spec = &scaler["spec"];
    let target = &spec["scaleTargetRef"];

    target["name"] == *workload.name
        && target["kind"].as_str().unwrap_or("Deployment") == &*workload.kind
        && read::object_id(scaler, namespace).namespace == workload.namespace
        && spec["maxReplicas"] != 1
        && spec["maxReplicaCount"] != 1
}

/// Whether a pod is one of the workload's.
pub(super) fn selects(workload: &Value, pod: &Value) -> bool {
    selector(workload).next().is_some()
        && selector(workload).all(|(key, value)| pod["metadata"]["labels"][key] == value)
}

/// The namespace and name of each Lease whose owner is one of the workload's pods.
fn held_leases(workload: &Value, values: &[Value]) -> Vec<(String, String)> {
    // The name of another workload's pod may begin with that of one of these.
    let pods: Vec<_> = of_kind(values, "Pod")
        .filter_map(|pod| Some((pod["metadata"]["name"].as_str()?, pod)))
        .collect();

    let held = |lease: &Value| {
        Holder::new(lease["spec"]["holderIdentity"].as_str()?)
            .ok()?
            .resolve_pod(&pods, |(name, _)| name)
            .filter(|(_, pod)| selects(workload, pod))?;
        let field = |name: &str| Some(lease["metadata"][name].as_str()?.to_owned());
        field("namespace").zip(field("name"))
    };
    of_kind(values, "Lease").filter_map(held).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_lease_belongs_to_the_pod_with_the_longest_matching_name() {
        let workload = json!({"spec": {"selector": {"matchLabels": {"app": "db"}}}});
        let pod = |name: &str, app: &str| json!({"kind": "Pod", "metadata": {"name": name, "labels": {"app": app}}});
        let lease = |name: &str, holder: &str| json!({"kind": "Lease", "metadata": {"name": name, "namespace": "n"}, "spec": {"holderIdentity": holder}});
        let values = [
            pod("db-0", "db"),
            pod("db-0-backup", "backup"),
            lease("own", "db-0-external-controller"),
            lease("other", "db-0-backup_1"),
        ];

        assert_eq!(
            held_leases(&workload, &values),
            [("n".to_owned(), "own".to_owned())]
        );
    }
}
