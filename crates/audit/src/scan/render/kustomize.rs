//! Builds a kustomization, and attributes each object to the manifest that it came from. If it cannot be
//! built, its manifests are used with only their namespace applied.

use std::{ffi::OsStr, path::Path, sync::Arc};

use fencedlock_catalog::findings::object::SourceLocation;
use serde_json::Value;

use super::{
    documents::{check_limits, objects},
    error::RenderError,
    helm::merge,
    kustomization::{Kustomization, Resource},
    rendered::{RenderContext, Rendered, directory_name},
};
use crate::{
    assess::{file_summary::UnreadKind, read::AuditItem},
    inventory::Release,
    manifests,
    scan::{
        document::{Destination, Extracted},
        unrendered,
    },
};

/// An object in one of the kustomization's manifests.
struct Member {
    place: SourceLocation,
    /// The object, in its final namespace.
    value: Value,
    /// Its name with all prefixes and suffixes.
    name: String,
}

/// `file` is the kustomization file, and `destination` a Flux or Argo CD object that deploys it.
pub(crate) fn render(
    file: &Path,
    kustomization: &Kustomization,
    destination: Option<&Destination>,
    namespace: &Arc<str>,
    context: &RenderContext<'_>,
) -> Rendered {
    let directory = file.parent().unwrap_or(file);
    let own_place = SourceLocation {
        file: manifests::display_name(file),
        line: 1,
        context: None,
    };
    let (members, within_limits) = members(&kustomization.resources, context);
    let mut extracted = context.extracted();

    let output = within_limits.and_then(|()| build(directory, kustomization, context));
    let built = output.is_ok().then_some(UnreadKind::Kustomization);
    let mut objects: Vec<_> = match output {
        Ok(output) => {
            let locate = |value| {
                (
                    origin(&value, &members).unwrap_or(&own_place).clone(),
                    value,
                )
            };
            let built = objects(Ok(output)).found.into_iter();
            built.map(|(_, value)| locate(value)).collect()
        }
        Err(reason) => {
            extracted.report(
                own_place.file.clone(),
                1,
                unrendered::kustomization(&reason.to_string()),
            );
            members
                .into_iter()
                .map(|member| (member.place, member.value))
                .collect()
        }
    };

    if let Some(Destination {
        namespace,
        overrides: true,
        ..
    }) = destination
    {
        override_namespace(&mut objects, namespace);
    }

    let namespace = destination.map_or(namespace, |destination| &destination.namespace);
    for (place, value) in objects
        .iter()
        .filter(|(place, _)| !context.exclude.covers(Path::new(&*place.file)))
    {
        extracted.add_object(value, place, namespace);
    }

    add_chart_workloads(
        kustomization,
        destination,
        namespace,
        context,
        &mut extracted,
    );

    Rendered {
        name: directory_name(directory),
        built,
        extracted,
        files: kustomization.files.clone(),
    }
}

/// Moves all objects into the namespace that their Flux or Argo CD destination forces.
fn override_namespace(objects: &mut [(SourceLocation, Value)], namespace: &str) {
    let accounts = account_names(objects.iter().map(|(_, value)| value));
    for (_, value) in objects {
        set_namespace(value, namespace, &accounts);
    }
}

/// Adds the workloads of each entry of `helmCharts`. `namespace` applies if nothing else sets one.
fn add_chart_workloads(
    kustomization: &Kustomization,
    destination: Option<&Destination>,
    namespace: &str,
    context: &RenderContext<'_>,
    extracted: &mut Extracted,
) {
    for (file, chart) in kustomization
        .charts
        .iter()
        .filter(|(file, _)| !context.exclude.covers(&file.path))
    {
        let forced = destination
            .filter(|destination| destination.overrides)
            .map(|own| &*own.namespace);
        let own = forced
            .or_else(|| chart["namespace"].as_str())
            .or(file.namespace.as_deref());

        extracted.items.extend(inferred(
            &file.path,
            chart,
            own.unwrap_or(namespace),
            context,
        ));
    }
}

/// The workloads of an entry of `helmCharts`, whose chart is not downloaded.
fn inferred(
    file: &Path,
    chart: &Value,
    namespace: &str,
    context: &RenderContext<'_>,
) -> Vec<AuditItem> {
    let name = chart["name"].as_str().unwrap_or_default();

    let more_files = chart["additionalValuesFiles"]
        .as_array()
        .into_iter()
        .flatten();
    let read = |name: &Value| {
        context
            .repository
            .read_mapping(&file.with_file_name(name.as_str()?))
            .ok()
    };

    let mut values = read(&chart["valuesFile"]).unwrap_or_default();
    for overrides in [chart["valuesInline"].clone()]
        .into_iter()
        .chain(more_files.filter_map(read))
    {
        merge(&mut values, overrides);
    }

    let place = SourceLocation {
        file: manifests::display_name(file),
        line: 1,
        context: None,
    };
    let release = chart["releaseName"].as_str().unwrap_or(name);
    let workloads = Release::in_kustomization(name, release, values, namespace, &place);
    workloads
        .into_iter()
        .map(|fact| AuditItem::Fact(Box::new(fact)))
        .collect()
}

fn build(
    directory: &Path,
    kustomization: &Kustomization,
    context: &RenderContext<'_>,
) -> Result<String, RenderError> {
    if !kustomization.obstacles.is_empty() {
        return Err(RenderError::Obstacles(kustomization.obstacles.clone()));
    }

    let tool = context.kustomize.as_ref().map_err(|reason| *reason)?;
    let command = if tool.name == "kubectl" {
        "kustomize"
    } else {
        "build"
    };

    for file in &kustomization.other_documents {
        check_limits(context.repository.read(file))
            .map_err(|error| error.in_file(manifests::display_name(file)))?;
    }

    // An absolute path cannot be mistaken for a URL or an option.
    let absolute = context
        .repository
        .resolve(directory)
        .map_err(RenderError::Directory)?;
    Ok(tool.run(&[OsStr::new(command), absolute.as_os_str()])?)
}

/// The objects of the resources, and an error if one of these exceeds our limits.
fn members(
    resources: &[Resource],
    context: &RenderContext<'_>,
) -> (Vec<Member>, Result<(), RenderError>) {
    let mut members = Vec::new();
    let mut over_limit = None;
    for resource in resources {
        // With symbolic links, a reference can name a file differently from the traversal.
        let known = resource
            .path
            .canonicalize()
            .ok()
            .and_then(|path| context.names.get(&path).cloned());
        let file = known.unwrap_or_else(|| manifests::display_name(&resource.path));

        let parsed = objects(context.repository.read(&resource.path));
        over_limit = over_limit.or_else(|| Some(parsed.over_limit?.in_file(&file)));

        for (line, value) in parsed.found {
            let name = format!("{}{}{}", resource.prefix, name(&value), resource.suffix);
            let place = SourceLocation {
                file: file.clone(),
                line,
                context: None,
            };
            members.push((resource.namespace.as_deref(), Member { place, value, name }));
        }
    }

    let accounts = account_names(members.iter().map(|(_, member)| &member.value));
    let in_namespace = |(namespace, mut member): (Option<&str>, Member)| {
        if let Some(namespace) = namespace {
            set_namespace(&mut member.value, namespace, &accounts);
        }
        member
    };
    let members = members.into_iter().map(in_namespace).collect();
    (members, over_limit.map_or(Ok(()), Err))
}

fn name(value: &Value) -> &str {
    value["metadata"]["name"].as_str().unwrap_or_default()
}

/// The location of the manifest that an object was built from. A generated object has none.
fn origin<'a>(value: &Value, members: &'a [Member]) -> Option<&'a SourceLocation> {
    let candidates = members.iter().filter(|member| {
        member.value["kind"] == value["kind"] && name(value).contains(name(&member.value))
    });
    let similarity = |member: &&Member| {
        let has_namespace = member.value["metadata"]["namespace"] == value["metadata"]["namespace"];
        (member.name == name(value), has_namespace, member.name.len())
    };
    candidates
        .max_by_key(similarity)
        .map(|member| &member.place)
}

fn account_names<'a>(objects: impl Iterator<Item = &'a Value>) -> Vec<String> {
    objects
        .filter(|value| value["kind"] == "ServiceAccount")
        .map(|value| name(value).to_owned())
        .collect()
}

/// Moves an object to a namespace, with the subjects of a binding that are among `accounts`.
fn set_namespace(value: &mut Value, namespace: &str, accounts: &[String]) {
    if let Some(metadata) = value.get_mut("metadata").and_then(Value::as_object_mut) {
        metadata.insert("namespace".to_owned(), namespace.into());
    }

    for subject in value
        .get_mut("subjects")
        .and_then(Value::as_array_mut)
        .into_iter()
        .flatten()
    {
        let is_own = subject["name"] == "default"
            || accounts.iter().any(|account| subject["name"] == **account);
        if is_own && subject["kind"] == "ServiceAccount" {
            subject["namespace"] = namespace.into();
        }
    }
}
