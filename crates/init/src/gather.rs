//! Reads the objects that describe a workload, from files or a cluster. Nothing is written.

use std::{collections::BTreeSet, fs, path::PathBuf};

use fencedlock_audit::{
    manifests,
    manifests::{Chunk, ChunkContent, ManifestError, Parsed, Selection},
    scan::{
        files::ReadOptions,
        objects::{self, RenderedObjects},
    },
};
use fencedlock_client::apiserver;
use fencedlock_core::util::{text::is_dns_label, yaml::parse_value};
use kube::{
    Api, Client,
    api::{ApiResource, DynamicObject, GroupVersionKind, ListParams},
};
use serde_json::{Value, json};

use super::{
    choices::{KINDS, NamespacedName, WorkloadRef},
    declaration::{BOUNDARY, Document, LOCK, Origin},
    error::InitError,
    facts::{Objects, WorkloadFacts, selector, selects},
    source::SourceLock,
};

const DECLARATIONS: &str = "fencedlock.dev/v1alpha1";
const CHART_LABEL: &str = "app.kubernetes.io/name=fencedlock";

/// Reads manifests, and renders charts and kustomizations, as the audit does. With `environment`, the workloads come
/// only from the rendering of that name.
pub fn from_files(
    paths: &[String],
    options: &ReadOptions<'_>,
    environment: Option<&str>,
    workload: &WorkloadRef,
) -> Result<Objects, InitError> {
    let mut rendered = objects::render(paths, options)?;
    let replaced = rendered.iter().flat_map(|own| &own.files);
    let replaced: BTreeSet<_> = replaced.cloned().collect();

    let selection = Selection {
        exclude: options.exclude,
        other_files: |path, _| fencedlock_source::classify(path).is_some(),
        hidden_directories: false,
    };
    let mut objects = read_files(paths, selection, &replaced)?;

    if let Some(name) = environment {
        rendered.retain(|own| *own.name == *name);
        if rendered.is_empty() {
            return Err(InitError::Invalid(format!(
                "--environment: the input has no chart or kustomization {name:?}: omit the option to see their names"
            )));
        }
        objects.values.retain(|value| {
            value["kind"] != workload.kind || value["metadata"]["name"] != *workload.name
        });
    }

    for own in rendered {
        add_rendered(&mut objects, own);
    }
    Ok(objects)
}

/// Adds the output of a chart or a kustomization. A declaration that a plain file has too is left to that file, which
/// `init` can extend.
fn add_rendered(objects: &mut Objects, rendered: RenderedObjects) {
    for value in rendered.objects {
        let is_written = |(other, origin): &(Value, Origin)| {
            matches!(origin, Origin::File(document) if rendered.files.contains(&document.file))
                && other["kind"] == value["kind"]
                && other["metadata"]["name"] == value["metadata"]["name"]
        };

        if !is_declaration(&value) {
            objects.values.push(value);
        } else if !objects.declarations.iter().any(is_written) {
            objects.declarations.push((value, Origin::Stream));
        }
    }

    objects.unread.extend(rendered.unread);
    objects.environments.push(rendered.name);
}

/// Gives `facts` the lock in the workload's code, and the declarations in the plain manifests of its project.
pub fn add_source(facts: &mut WorkloadFacts, source: SourceLock) -> Result<(), InitError> {
    let (root, exclude) = &source.project;
    let selection = Selection {
        exclude,
        other_files: |_, _| false,
        hidden_directories: true,
    };
    let declarations =
        read_files(std::slice::from_ref(root), selection, &BTreeSet::new())?.declarations;

    facts.set_source(source, declarations);
    Ok(())
}

/// Reads plain manifests. Of the `replaced` files, which are canonical, it keeps only the declarations.
fn read_files(
    paths: &[String],
    selection: Selection<'_>,
    replaced: &BTreeSet<PathBuf>,
) -> Result<Objects, InitError> {
    let mut objects = Objects::default();
    let parse = |chunk: Chunk| match chunk.content {
        ChunkContent::Document(text) if !chunk.origin.is_patch => (
            chunk.file,
            chunk.line,
            manifests::parse(&text, chunk.line),
            text,
        ),
        _ => (chunk.file, chunk.line, Vec::new(), Vec::new()),
    };

    let read = manifests::read(paths, selection, parse, |(file, start, documents, text)| {
        let is_replaced = !replaced.is_empty()
            && fs::canonicalize(&*file).is_ok_and(|path| replaced.contains(&path));
        let only_text = (documents.len() == 1).then_some(&text[..]);
        for document in documents {
            match document {
                Parsed::Object(line, value) if is_declaration(&value) => {
                    let text = only_text.map(|text| (start, text));
                    objects
                        .declarations
                        .push((value, origin(&file, line, text)));
                }
                Parsed::Object(..) if is_replaced => {}
                Parsed::Object(_, value) => objects.values.push(value),
                Parsed::Problem(line, _) => objects
                    .unread
                    .push(format!("{file}:{line} is not valid YAML")),
            }
        }
    });

    match read {
        // The directory may have only source code, or a chart in a hidden directory.
        Ok(()) | Err(ManifestError::EmptyDirectory(_)) => Ok(objects),
        Err(error) => Err(error.into()),
    }
}

fn is_declaration(value: &Value) -> bool {
    value["apiVersion"] == DECLARATIONS && (value["kind"] == LOCK || value["kind"] == BOUNDARY)
}

/// The origin of the object at `line`. `document` has the first line and the text of a document with no other object.
fn origin(file: &str, line: u32, document: Option<(u32, &[u8])>) -> Origin {
    let path = fs::canonicalize(file).ok();
    let Some(file) = path.filter(|path| file != "-" && path.is_file()) else {
        return Origin::Stream;
    };

    let literal = document.and_then(|(start, text)| {
        let text = std::str::from_utf8(text).ok()?;
        let content = fs::read_to_string(&file).ok()?;
        let lines = content
            .split_inclusive('\n')
            .skip((start as usize).saturating_sub(1));
        let found: String = lines.take(text.lines().count()).collect();

        let is_plain =
            !text.contains('\r') && parse_value(text).is_some_and(|value| is_declaration(&value));
        (is_plain && found == text).then_some((start, found))
    });

    let (line, text) = literal.map_or((line, None), |(start, text)| (start, Some(text)));
    Origin::File(Document { file, line, text })
}

/// Reads the workload. The objects around it are optional, and noted if they cannot be read.
pub async fn from_cluster(
    client: &Client,
    namespace: &str,
    workload: &WorkloadRef,
    operator: &NamespacedName,
) -> Result<Objects, InitError> {
    let found = api(client, namespace, workload.api_version, workload.kind)
        .get(&workload.name)
        .await;
    let found = found.map_err(|error| {
        InitError::Invalid(format!(
            "{workload} cannot be read in namespace {namespace}: {}. Check --namespace, or read it from files \
             with --filename",
            apiserver::error_message(&error)
        ))
    })?;

    let found = with_type(found, workload.api_version, workload.kind);
    let has_selector = selector(&found).next().is_some();
    let lists = related_lists(namespace, has_selector, operator);

    let mut objects = list(client, lists).await;
    // The workload appears again in the list of its kind.
    objects
        .values
        .retain(|value| value["metadata"]["uid"] != found["metadata"]["uid"]);
    // Only the names of other pods matter. Otherwise a finished one would count as a user of its ServiceAccount.
    for value in &mut objects.values {
        if value["kind"] == "Pod" && !selects(&found, value) {
            *value = json!({"kind": "Pod", "metadata": {"name": value["metadata"]["name"]}});
        }
    }
    objects.values.insert(0, found);
    Ok(objects)
}

/// Reads the declarations in the namespaces of the workload's elections, other than its own.
pub async fn beside_leases(
    client: &Client,
    facts: &WorkloadFacts,
    lease: Option<&NamespacedName>,
) -> Objects {
    let elections = facts
        .summary
        .elections
        .iter()
        .map(|(namespace, _)| namespace);
    let named = lease.and_then(|lease| lease.namespace.as_ref());
    let held = facts.held_leases.iter().map(|(namespace, _)| namespace);

    let namespaces: BTreeSet<_> = elections
        .chain(named)
        .chain(held)
        .map(String::as_str)
        .collect();
    let lists = namespaces
        .into_iter()
        .filter(|namespace| **namespace != *facts.id.namespace && is_dns_label(namespace))
        .flat_map(declaration_lists);
    list(client, lists.collect()).await
}

/// A request for objects: the namespace, API version, kind and label selector.
type List<'a> = (&'a str, &'a str, &'a str, &'a str);

fn declaration_lists(namespace: &str) -> [List<'_>; 2] {
    [LOCK, BOUNDARY].map(|kind| (namespace, DECLARATIONS, kind, ""))
}

async fn list(client: &Client, lists: Vec<List<'_>>) -> Objects {
    let mut objects = Objects::default();
    for (namespace, version, kind, labels) in lists {
        let params = if labels.is_empty() {
            ListParams::default()
        } else {
            ListParams::default().labels(labels)
        };
        match apiserver::list_all(&api(client, namespace, version, kind), params).await {
            Ok(items) => {
                let items = items.into_iter().map(|item| with_type(item, version, kind));
                if version == DECLARATIONS {
                    objects
                        .declarations
                        .extend(items.map(|item| (item, Origin::Cluster)));
                } else {
                    objects.values.extend(items);
                }
            }
            // The CRDs may be installed later.
            Err(kube::Error::Api(status)) if status.code == 404 => {}
            Err(error) => objects.unread.push(format!(
                "kind {kind} could not be listed in namespace {namespace}: {}",
                apiserver::error_message(&error)
            )),
        }
    }
    objects
}

/// The lists that describe a workload's surroundings.
fn related_lists<'a>(
    namespace: &'a str,
    has_selector: bool,
    operator: &'a NamespacedName,
) -> Vec<List<'a>> {
    let mut lists: Vec<_> = KINDS
        .iter()
        .map(|(kind, version, _)| (namespace, *version, *kind, ""))
        .collect();
    lists.push((namespace, "v1", "ConfigMap", ""));
    lists.push((namespace, "autoscaling/v2", "HorizontalPodAutoscaler", ""));
    lists.push((
        operator.operator_namespace(),
        "apps/v1",
        "Deployment",
        CHART_LABEL,
    ));

    // Controllers usually elect in one of these namespaces.
    let mut lease_namespaces = vec![namespace];
    if has_selector {
        lease_namespaces.extend((namespace != "kube-system").then_some("kube-system"));
        lists.push((namespace, "v1", "Pod", ""));
        lists.push((
            operator.operator_namespace(),
            "rbac.authorization.k8s.io/v1",
            "RoleBinding",
            CHART_LABEL,
        ));
    }

    for namespace in lease_namespaces {
        lists.push((namespace, "coordination.k8s.io/v1", "Lease", ""));
    }
    lists.extend(declaration_lists(namespace));
    lists
}

fn api(client: &Client, namespace: &str, api_version: &str, kind: &str) -> Api<DynamicObject> {
    let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
    let resource = ApiResource::from_gvk(&GroupVersionKind::gvk(group, version, kind));
    Api::namespaced_with(client.clone(), namespace, &resource)
}

/// Converts an object to JSON with `apiVersion` and `kind`, which the items of a list lack.
fn with_type(mut object: DynamicObject, api_version: &str, kind: &str) -> Value {
    // Those of a lock show whether it has a manifest.
    if kind != LOCK {
        object.metadata.managed_fields = None;
    }
    let mut value = serde_json::to_value(object).unwrap_or_default();
    value["apiVersion"] = api_version.into();
    value["kind"] = kind.into();
    value
}
