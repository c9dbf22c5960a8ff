//! Infers the workloads of a Helm release whose chart is not available, from the chart's name and the
//! release's inline values.

use fencedlock_catalog::{
    findings::object::{ObjectId, SourceLocation},
    systems::{ChartContainer, catalog, flatten_value},
};
use fencedlock_core::util::yaml;
use serde_json::{Map, Value, json};

use super::{
    collect::InventoryFact,
    concurrency::PodConcurrency,
    container::ParsedContainer,
    settings,
    workload::{self, InferredFrom, Workload},
};

/// The kind that stands for a chart's dependency, which is not a Kubernetes object.
const DEPENDENCY: &str = "ChartDependency";

/// Whether the locks of objects of this kind are inferred instead of read from a pod template.
pub(crate) fn is_release(kind: &str) -> bool {
    [
        "HelmRelease",
        "HelmChart",
        "Application",
        "ApplicationSet",
        DEPENDENCY,
    ]
    .contains(&kind)
}

/// An installation of a chart.
#[derive(Debug)]
pub(crate) struct Release {
    pub chart: String,
    /// The namespace of its workloads, if it differs from the release's own.
    namespace: Option<String>,
    values: Value,
}

/// Parses Helm values that are written as YAML in a string. Null if they are absent or invalid.
fn embedded_values(value: &Value) -> Value {
    value
        .as_str()
        .and_then(yaml::parse_value)
        .unwrap_or_default()
}

impl Release {
    /// Reads the releases in a Flux `HelmRelease`, an Argo CD `Application` or a k3s `HelmChart`.
    pub(crate) fn read(object: &Value) -> Vec<Self> {
        let spec = &object["spec"];
        let group = object["apiVersion"]
            .as_str()
            .and_then(|version| version.split('/').next());

        match (
            group.unwrap_or_default(),
            object["kind"].as_str().unwrap_or_default(),
        ) {
            ("helm.toolkit.fluxcd.io", "HelmRelease") => {
                Self::from_flux(object).into_iter().collect()
            }
            ("helm.cattle.io", "HelmChart") => {
                let values = embedded_values(&spec["valuesContent"]);
                Self::from_fields(&spec["chart"], &spec["targetNamespace"], values)
                    .into_iter()
                    .collect()
            }
            ("argoproj.io", "Application" | "ApplicationSet") => {
                let spec = spec.pointer("/template/spec").unwrap_or(spec);
                Self::argo_sources(object)
                    .filter_map(|source| Self::from_argo_source(spec, source))
                    .collect()
            }
            _ => Vec::new(),
        }
    }

    /// A release of the chart that is named by the last segment of `chart`. `None` if that is not a string.
    fn from_fields(chart: &Value, namespace: &Value, values: Value) -> Option<Self> {
        let chart = chart
            .as_str()?
            .trim_end_matches('/')
            .rsplit('/')
            .next()?
            .to_owned();

        Some(Self {
            chart,
            namespace: namespace.as_str().map(str::to_owned),
            values,
        })
    }

    /// Reads a Flux `HelmRelease`.
    fn from_flux(object: &Value) -> Option<Self> {
        let spec = &object["spec"];

        // With `chartRef`, the source or the release is usually named after the chart.
        let names = [
            &spec["chart"]["spec"]["chart"],
            &spec["chartRef"]["name"],
            &object["metadata"]["name"],
        ];
        let is_known = |name: &&Value| {
            name.as_str()
                .and_then(|name| catalog().chart(name))
                .is_some()
        };
        let known = names
            .into_iter()
            .filter(|_| !names[0].is_string())
            .find(is_known);
        let chart = known.or_else(|| names.into_iter().find(|name| name.is_string()))?;

        Self::from_fields(chart, &spec["targetNamespace"], spec["values"].clone())
    }

    /// Reads one source of the Argo CD `Application` with this `spec`. `None` if it names no chart.
    fn from_argo_source(spec: &Value, source: &Value) -> Option<Self> {
        let helm = &source["helm"];
        let chart = Self::argo_chart(source)?;

        let mut values = helm
            .get("valuesObject")
            .cloned()
            .unwrap_or_else(|| embedded_values(&helm["values"]));
        for parameter in helm["parameters"].as_array().into_iter().flatten() {
            set(
                &mut values,
                parameter["name"].as_str().unwrap_or_default(),
                &parameter["value"],
            );
        }

        Self::from_fields(chart, &spec["destination"]["namespace"], values)
    }

    /// The name, address or path of the chart in a source of an Argo CD `Application`.
    pub(crate) fn argo_chart(source: &Value) -> Option<&Value> {
        let oci = source
            .get("repoURL")
            .filter(|url| url.as_str().is_some_and(|url| url.starts_with("oci://")));
        source
            .get("chart")
            .or(oci)
            .or_else(|| source.get("helm").and_then(|_| source.get("path")))
    }

    /// The sources of an Argo CD `Application` or `ApplicationSet`.
    pub(crate) fn argo_sources(object: &Value) -> impl Iterator<Item = &Value> {
        let spec = object
            .pointer("/spec/template/spec")
            .unwrap_or_else(|| &object["spec"]);
        spec["sources"]
            .as_array()
            .into_iter()
            .flatten()
            .chain(spec.get("source"))
    }

    /// The workloads of a chart's dependency that has not been downloaded.
    pub(crate) fn dependency(
        chart: &str,
        values: Value,
        namespace: &str,
        place: &SourceLocation,
    ) -> Vec<InventoryFact> {
        let id = ObjectId {
            kind: DEPENDENCY.into(),
            namespace: namespace.into(),
            name: chart.into(),
        };
        Self {
            chart: chart.to_owned(),
            namespace: None,
            values,
        }
        .workloads(&Value::Null, &id, place)
    }

    /// The workloads of an entry in a kustomization's `helmCharts`.
    pub(crate) fn in_kustomization(
        chart: &str,
        release: &str,
        values: Value,
        namespace: &str,
        place: &SourceLocation,
    ) -> Vec<InventoryFact> {
        let id = ObjectId {
            kind: "HelmChart".into(),
            namespace: namespace.into(),
            name: release.into(),
        };
        Self {
            chart: chart.to_owned(),
            namespace: None,
            values,
        }
        .workloads(&Value::Null, &id, place)
    }

    /// One workload for each container of a known chart, or else for each image in the values.
    pub(crate) fn workloads(
        &self,
        metadata: &Value,
        id: &ObjectId,
        place: &SourceLocation,
    ) -> Vec<InventoryFact> {
        let mut containers = Vec::new();
        if let Some(known) = catalog().chart(&self.chart) {
            containers.extend(
                known
                    .iter()
                    .filter_map(|container| self.known_container(container, known)),
            );
        } else {
            find_images(&self.values, &self.chart, true, 1, &mut containers);
        }

        let namespace = self
            .namespace
            .as_deref()
            .map_or_else(|| id.namespace.clone(), Into::into);
        let target = ObjectId {
            namespace,
            ..id.clone()
        };

        let workload = |InferredContainer {
                            manifest,
                            values,
                            replicas,
                        }| {
            let object = json!({"metadata": metadata, "spec": {"template": {"spec": {"containers": [manifest]}}}});
            let mut workload = workload::parse(&object, "", &target, place)?;
            let container = workload.containers.first_mut()?;

            add_values(container, &values);

            Some(InventoryFact::Workload(Workload {
                inferred_from: Some(Box::new(InferredFrom {
                    release: id.clone(),
                    chart: self.chart.clone(),
                })),
                // The chart decides on the ServiceAccount and the rollout strategy.
                election_account: None,
                concurrency: PodConcurrency::replicas(replicas),
                ..workload
            }))
        };

        containers.into_iter().filter_map(workload).collect()
    }

    fn known_container(
        &self,
        container: &ChartContainer,
        all: &[ChartContainer],
    ) -> Option<InferredContainer> {
        let own = container
            .values
            .as_ref()
            .map_or(&self.values, |key| &self.values[key]);
        if own["enabled"] == false {
            return None;
        }

        let mut values = own.as_object().cloned().unwrap_or_default();
        values.retain(|key, _| !all.iter().any(|other| other.values.as_ref() == Some(key)));
        // Later settings take precedence.
        let global = self
            .values
            .get("global")
            .map(|global| ("global".to_owned(), global.clone()));

        let name = container.image.rsplit('/').next().unwrap_or_default();
        let mut manifest = manifest(name, &container.image, &container.args, own);
        if let (Some(name), Some(variables)) = (
            &container.namespace_variable,
            manifest["env"].as_array_mut(),
        ) {
            variables.insert(1, json!({"name": name, "value": "$(POD_NAMESPACE)"}));
        }

        Some(InferredContainer {
            manifest,
            values: Value::Object(global.into_iter().chain(values).collect()),
            replicas: replicas(own).unwrap_or(1),
        })
    }
}

/// Records the election settings and catalog signs in a chart's values as those of a container.
fn add_values(container: &mut ParsedContainer, values: &Value) {
    flatten_value("", values, &mut |key: &str, value: &str| {
        container
            .settings
            .extend(settings::from_entry(key, Some(value), || {
                format!("value {key}")
            }));

        // Charts nest an application's own settings under a key of their choice.
        for start in key.match_indices('.').map(|(dot, _)| dot + 1).chain([0]) {
            catalog()
                .signs
                .scan_setting(&key[start..], value, &mut container.signs);
        }
    });
}

/// A container that a chart is assumed to create.
struct InferredContainer {
    manifest: Value,
    /// The values that configure it.
    values: Value,
    replicas: i64,
}

/// Sets a value by its dotted path, like `helm --set`.
fn set(values: &mut Value, path: &str, value: &Value) {
    let mut target = values;
    for key in path.splitn(16, '.') {
        if !target.is_object() {
            *target = Value::Object(Map::new());
        }
        target = &mut target[key];
    }
    let typed = value
        .as_str()
        .and_then(|text| serde_json::from_str(text).ok());
    *target = typed.unwrap_or_else(|| value.clone());
}

fn replicas(values: &Value) -> Option<i64> {
    let autoscaled = values
        .pointer("/autoscaling/maxReplicas")
        .filter(|_| values["autoscaling"]["enabled"] == true);
    autoscaled
        .or_else(|| values.get("replicaCount"))
        .or_else(|| values.get("replicas"))?
        .as_i64()
}

/// Finds the containers of a general-purpose chart: the values that have an `image`. Values that only name an image
/// may belong to a component that is off, unless they `are_deployed`: at the top, or in a list of containers.
fn find_images(
    values: &Value,
    name: &str,
    are_deployed: bool,
    inherited_replicas: i64,
    found: &mut Vec<InferredContainer>,
) {
    const SIGNS_OF_USE: [&str; 7] = [
        "enabled",
        "replicas",
        "replicaCount",
        "command",
        "args",
        "extraArgs",
        "env",
    ];

    let Some(fields) = values.as_object().filter(|_| values["enabled"] != false) else {
        return;
    };

    let replicas = replicas(values).unwrap_or(inherited_replicas);
    let image = values["image"]["repository"]
        .as_str()
        .or_else(|| values["image"].as_str());
    if let Some(image) =
        image.filter(|_| are_deployed || SIGNS_OF_USE.iter().any(|key| fields.contains_key(*key)))
    {
        let mut own = fields.clone();
        own.retain(|_, value| value.get("image").is_none());
        found.push(InferredContainer {
            manifest: manifest(name, image, &[], values),
            values: own.into(),
            replicas,
        });
    }

    for (key, value) in fields {
        find_images(
            value,
            key,
            name.to_ascii_lowercase().ends_with("containers") || name == "sidecars",
            replicas,
            found,
        );
    }
}

/// Builds a container from the conventional values for arguments and variables, as lists or maps.
fn manifest(name: &str, image: &str, default_arguments: &[String], values: &Value) -> Value {
    let scalar = |value: &Value| {
        value
            .as_str()
            .map_or_else(|| value.to_string(), str::to_owned)
    };

    let flag = |name: &str, value: &Value| {
        format!("--{}={}", name.trim_start_matches('-'), scalar(value)).into()
    };
    let variable = |name: &str, value: &Value| match value.get("valueFrom") {
        Some(source) => json!({"name": name, "valueFrom": source}),
        None => json!({"name": name, "value": scalar(value)}),
    };

    let mut arguments: Vec<Value> = default_arguments
        .iter()
        .map(|argument| argument.as_str().into())
        .collect();
    arguments.extend(list_entries(
        values,
        &["args", "extraArgs", "additionalArgs"],
        &flag,
    ));

    let mut variables = vec![
        json!({"name": "POD_NAMESPACE", "valueFrom": {"fieldRef": {"fieldPath": "metadata.namespace"}}}),
    ];
    variables.extend(list_entries(
        values,
        &["env", "extraEnv", "extraEnvs", "extraEnvVars"],
        &variable,
    ));

    json!({"name": name, "image": image, "command": values["command"], "args": arguments, "env": variables})
}

/// The items of the lists under `keys`. A chart can also use a map, whose pairs `from_pair` converts to items.
fn list_entries(
    values: &Value,
    keys: &[&str],
    from_pair: &dyn Fn(&str, &Value) -> Value,
) -> Vec<Value> {
    let of_key = |key: &&str| match &values[*key] {
        Value::Array(items) => items.clone(),
        Value::Object(pairs) => pairs
            .iter()
            .map(|(name, value)| from_pair(name, value))
            .collect(),
        _ => Vec::new(),
    };
    keys.iter().flat_map(of_key).collect()
}
