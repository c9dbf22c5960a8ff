//! Parses the fields that connect workloads: scale targets, Service selectors and the backends of containers.

use std::hash::{DefaultHasher, Hash, Hasher};

use serde_json::Value;

use super::concurrency::PodConcurrency;

/// Labels as sorted pairs.
pub(crate) type Labels = Box<[(Box<str>, Box<str>)]>;

/// An object's reference to a workload.
#[derive(Clone, Debug)]
pub(crate) enum Relation {
    /// The object runs several pods of the workload with this kind and name.
    Scales {
        kind: String,
        name: String,
        concurrency: PodConcurrency,
    },
    /// The object is a Service for the pods with these labels.
    Selects(Labels),
}

/// Parses an autoscaler, a Rollout with `workloadRef` or a Service. `kind` has the format `group/Kind`.
pub(crate) fn parse(value: &Value, kind: &str) -> Option<Relation> {
    let (target, replicas, default) = match kind {
        "/Service" => return labels(value.pointer("/spec/selector")?).map(Relation::Selects),
        "autoscaling/HorizontalPodAutoscaler" => ("scaleTargetRef", "maxReplicas", 1),
        "keda.sh/ScaledObject" => ("scaleTargetRef", "maxReplicaCount", 100),
        "argoproj.io/Rollout" => ("workloadRef", "replicas", 1),
        _ => return None,
    };

    let spec = &value["spec"];
    let concurrency = match spec[replicas].as_i64().unwrap_or(default) {
        1 if target == "workloadRef" => PodConcurrency::Overlapping,
        ..=1 => return None,
        count => PodConcurrency::Several(format!(
            "{} {} scales it to {count} replicas",
            value["kind"].as_str()?,
            value["metadata"]["name"].as_str()?
        )),
    };

    Some(Relation::Scales {
        kind: spec[target]["kind"]
            .as_str()
            .unwrap_or("Deployment")
            .to_owned(),
        name: spec[target]["name"].as_str()?.to_owned(),
        concurrency,
    })
}

pub(super) fn labels(map: &Value) -> Option<Labels> {
    let pairs = map
        .as_object()?
        .iter()
        .filter_map(|(key, value)| Some((key.as_str().into(), value.as_str()?.into())));
    Some(pairs.collect::<Labels>()).filter(|labels| !labels.is_empty())
}

/// The host in a setting that holds a PostgreSQL address.
pub(super) fn database_host<'a>(name: &str, value: &'a str) -> Option<&'a str> {
    let address = match value.split_once("://") {
        Some((scheme, rest)) if scheme.contains("postg") => rest.rsplit('@').next()?,
        None if name.contains("HOST")
            && ["DB", "DATABASE", "PG", "POSTGRES"]
                .iter()
                .any(|word| name.contains(word)) =>
        {
            value
        }
        _ => return None,
    };
    address.split([':', '/', '?']).next()
}

/// Hashes the settings that decide which data a container works on. Two containers with the same result are
/// copies of each other, apart from their queues and tuning.
pub(super) fn backend_hash(container: &Value, image: &str, pods: &Value) -> u64 {
    const TUNING: &[&str] = &[
        "-c",
        "-q",
        "-Q",
        "-l",
        "-n",
        "--concurrency",
        "--queue",
        "--queues",
        "--loglevel",
        "--hostname",
    ];
    const CONNECTION: &[&str] = &[
        "HOST", "URL", "URI", "DSN", "ADDR", "REDIS", "BROKER", "DATABASE", "DB_NAME", "SETTINGS",
    ];

    let list = |field: &str| container[field].as_array().into_iter().flatten();
    let mut hasher = DefaultHasher::new();
    (image, &container["envFrom"], &pods["volumes"]).hash(&mut hasher);

    let mut words = list("command")
        .chain(list("args"))
        .filter_map(Value::as_str)
        .flat_map(str::split_whitespace);
    while let Some(word) = words.next() {
        match word.split_once('=') {
            None if TUNING.contains(&word) => drop(words.next()),
            Some((flag, _)) if TUNING.contains(&flag) => {}
            _ => word.hash(&mut hasher),
        }
    }

    let is_connection = |variable: &&Value| {
        variable["name"]
            .as_str()
            .is_some_and(|name| CONNECTION.iter().any(|word| name.contains(word)))
    };
    let mut variables: Vec<_> = list("env").filter(is_connection).collect();
    variables.sort_by_key(|variable| variable["name"].as_str());
    variables.hash(&mut hasher);

    hasher.finish()
}
