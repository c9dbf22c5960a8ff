//! Renders a Helm chart, and attributes each object to its template.

use std::{
    ffi::OsStr,
    path::{Component, Path, PathBuf},
    sync::Arc,
};

use fencedlock_catalog::findings::object::SourceLocation;
use fencedlock_core::util::{text::is_dns_label, yaml};
use serde::Deserialize;
use serde_json::Value;

use super::{
    chart::{Chart, ChartCopy},
    documents::{check_limits, documents},
    error::{RenderError, ToolError},
    rendered::{RenderContext, Rendered, directory_name},
    repository::read_text,
    tool::Tool,
};
use crate::{
    assess::{
        file_summary::{Unread, UnreadKind},
        read::AuditItem,
    },
    baseline::chart_environment,
    inventory::Release,
    manifests,
    manifests::{ParseProblem, Parsed},
    scan::{document::Extracted, unrendered},
};

/// The version that templates see. Helm's default depends on how it was built, and can be too old for a chart.
const KUBERNETES_VERSION: &str = "1.34.0";
/// Helm's limit on the length of a release name.
const MAX_RELEASE_LEN: usize = 53;

/// The maximum number of failing templates that are left out of a chart. Each takes a run of Helm.
const MAX_FAILING_TEMPLATES: usize = 20;

/// One rendering of a chart, as in `charts` of `.fencedlock.yaml`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ChartSettings {
    pub path: PathBuf,
    /// Values files. Later ones take precedence.
    #[serde(default)]
    pub values: Vec<PathBuf>,
    pub namespace: Option<String>,
}

/// Returns `None` for a library chart, which has no objects.
pub(crate) fn render(
    settings: &ChartSettings,
    namespace: &Arc<str>,
    context: &RenderContext<'_>,
) -> Option<Rendered> {
    let namespace = &settings
        .namespace
        .as_deref()
        .map_or_else(|| namespace.clone(), Arc::from);
    let place = location(&settings.path.join("Chart.yaml"), 1);
    let mut extracted = context.extracted();

    let outcome = match Chart::read(&settings.path, &context.repository) {
        Ok(chart) if chart.is_library() => return None,
        Ok(chart) => {
            infer_dependencies(&chart, settings, &place, namespace, context, &mut extracted);
            template(&chart, settings, namespace, context, &mut extracted)
        }
        Err(reason) => Err(reason),
    };
    if let Err(reason) = &outcome {
        extracted.report(place.file, 1, unrendered::chart(&reason.to_string()));
    }

    Some(Rendered {
        name: chart_environment(&directory_name(&settings.path), &settings.values).into(),
        built: outcome.ok().map(|()| UnreadKind::Chart),
        extracted,
        files: Vec::new(),
    })
}

fn location(file: &Path, line: u32) -> SourceLocation {
    SourceLocation {
        file: manifests::display_name(file),
        line,
        context: None,
    }
}

/// Reports the enabled dependencies that are not available, and infers the locks of the known ones.
fn infer_dependencies(
    chart: &Chart,
    settings: &ChartSettings,
    place: &SourceLocation,
    namespace: &str,
    context: &RenderContext<'_>,
    extracted: &mut Extracted,
) {
    let missing = chart.missing_dependencies(&context.repository);
    if missing.is_empty() {
        return;
    }

    let mut values = context
        .repository
        .read_mapping(&chart.directory.join("values.yaml"))
        .unwrap_or_default();
    for file in settings
        .values
        .iter()
        .filter_map(|file| yaml::parse_value(&read_text(file).ok()?))
    {
        merge(&mut values, file);
    }

    for entry in missing {
        let name = entry["name"].as_str().unwrap_or_default();
        let conditions = entry["condition"].as_str().unwrap_or_default().split(',');
        let mut switches = conditions.map(|path| {
            path.trim()
                .split('.')
                .fold(&values, |value, key| &value[key])
        });

        if switches.find_map(Value::as_bool) != Some(false) {
            extracted.report(place.file.clone(), 1, unrendered::dependency(name));
            let own = values[entry["alias"].as_str().unwrap_or(name)].clone();
            let inferred = Release::dependency(name, own, namespace, place);
            extracted.items.extend(
                inferred
                    .into_iter()
                    .map(|fact| AuditItem::Fact(Box::new(fact))),
            );
        }
    }
}

pub(super) fn merge(values: &mut Value, overrides: Value) {
    match (values, overrides) {
        (_, Value::Null) => {}
        (Value::Object(values), Value::Object(overrides)) => {
            for (key, value) in overrides {
                merge(values.entry(key).or_insert(Value::Null), value);
            }
        }
        (values, overrides) => *values = overrides,
    }
}

/// Runs `helm template` on a copy of the chart, and extracts the objects.
fn template(
    chart: &Chart,
    settings: &ChartSettings,
    namespace: &Arc<str>,
    context: &RenderContext<'_>,
    extracted: &mut Extracted,
) -> Result<(), RenderError> {
    let helm = context.helm.as_ref().map_err(|reason| *reason)?;

    let scratch = tempfile::tempdir().map_err(RenderError::Copy)?;
    let target = scratch.path().join("chart");
    let copy = ChartCopy::new(chart, &target, &context.repository)?;
    extracted.skipped.extend(copy.schema_references.iter().map(|(file, reference)| Unread {
        kind: UnreadKind::Reference,
        place: location(file, 1),
        reason: format!(
            "$ref {reference} was not followed: the chart is rendered without validating its values"
        ),
    }));

    let release =
        Some(chart.name()).filter(|name| is_dns_label(name) && name.len() <= MAX_RELEASE_LEN);
    let namespace_flag = format!("--namespace={namespace}");
    let flags = [
        "--skip-tests",
        "--kube-version",
        KUBERNETES_VERSION,
        &namespace_flag,
    ];

    let mut arguments = vec![
        OsStr::new("template"),
        OsStr::new(release.unwrap_or("release")),
        target.as_os_str(),
    ];
    arguments.extend(
        flags
            .into_iter()
            .chain(copy.has_archives.then_some("--skip-schema-validation"))
            .map(OsStr::new),
    );

    // Helm would read a file name with a scheme as a URL, and one with a comma as a list.
    let values: Vec<_> = (0..settings.values.len())
        .map(|index| scratch.path().join(format!("values-{index}")))
        .collect();
    for (file, copied) in settings.values.iter().zip(&values) {
        let text = read_text(file)
            .and_then(|text| check_limits(Ok(&text)).map(|()| text))
            .map_err(|error| error.in_file(file.display()))?;
        std::fs::write(copied, text).map_err(RenderError::Copy)?;
        arguments.extend([OsStr::new("--values"), copied.as_os_str()]);
    }

    let output = run_without_failing_templates(helm, &arguments, &copy, extracted)?;
    extract_output(&output, chart, &copy, namespace, context, extracted);
    Ok(())
}

/// Extracts the objects from Helm's output, and attributes each to the template that its `# Source:` line names.
fn extract_output(
    output: &str,
    chart: &Chart,
    copy: &ChartCopy<'_>,
    namespace: &Arc<str>,
    context: &RenderContext<'_>,
    extracted: &mut Extracted,
) {
    let mut template = None;
    for (_, document) in documents(output) {
        if let Some(source) = document
            .lines()
            .next()
            .and_then(|line| line.strip_prefix("# Source: "))
        {
            template = source_file(source, &copy.sources);
        }

        if template
            .as_deref()
            .is_some_and(|file| context.exclude.covers(file))
        {
            continue;
        }

        let file = template
            .clone()
            .unwrap_or_else(|| chart.directory.join("Chart.yaml"));
        for parsed in manifests::parse(document.as_bytes(), 1) {
            match parsed {
                Parsed::Object(_, value) => {
                    let line = line_of(&value, &context.repository.read(&file).unwrap_or_default());
                    extracted.add_object(&value, &location(&file, line), namespace);
                }
                Parsed::Problem(_, ParseProblem::Duplicate(_)) => {}
                Parsed::Problem(
                    _,
                    ParseProblem::Unreadable(reason) | ParseProblem::OverLimit(reason),
                ) => {
                    extracted.report(
                        manifests::display_name(&file),
                        1,
                        unrendered::output(&reason),
                    );
                }
            }
        }
    }
}

/// Runs Helm, and again without each template that fails. If that does not help, returns the first failure.
fn run_without_failing_templates(
    helm: &Tool,
    arguments: &[&OsStr],
    copy: &ChartCopy<'_>,
    extracted: &mut Extracted,
) -> Result<String, RenderError> {
    let mut failed: Vec<(PathBuf, ToolError)> = Vec::new();
    loop {
        let reason = match helm.run(arguments) {
            Ok(output) => {
                for (file, reason) in failed {
                    extracted.report(
                        manifests::display_name(&file),
                        1,
                        unrendered::failed_template(&reason.to_string()),
                    );
                }
                return Ok(output);
            }
            Err(reason) => reason,
        };

        let printed = match &reason {
            ToolError::Failed { message, .. } => message.as_str(),
            _ => "",
        };

        // The last template in Helm's message is the one that the others include. Partials start with `_`.
        let is_partial = |path: &str| {
            path.rsplit('/')
                .next()
                .is_some_and(|name| name.starts_with('_'))
        };
        let paths = printed
            .rsplit([' ', '(', ')', ':', '"', '<', '>'])
            .filter(|path| !is_partial(path));
        let mut templates = paths.filter_map(|path| {
            source_file(path, &copy.sources).zip(source_file(path, &copy.targets))
        });
        let template =
            templates.find(|(file, _)| failed.iter().all(|(earlier, _)| earlier != file));

        match template.filter(|_| failed.len() < MAX_FAILING_TEMPLATES) {
            Some((file, copied)) => {
                std::fs::write(copied, "\n").map_err(RenderError::Copy)?;
                failed.push((file, reason));
            }
            None => {
                return Err(failed
                    .into_iter()
                    .next()
                    .map_or(reason, |(_, first)| first)
                    .into());
            }
        }
    }
}

/// Maps `CHART/charts/SUBCHART/templates/FILE` to a file. A packaged or aliased subchart has none.
fn source_file(source: &str, charts: &[(String, PathBuf)]) -> Option<PathBuf> {
    let (chart, file) = source.split_once("/templates/")?;
    // A chart chooses its own error messages, and a path in one must not leave the chart.
    let is_inside = Path::new(file)
        .components()
        .all(|part| matches!(part, Component::Normal(_)));
    let name = chart.rsplit('/').next().filter(|_| is_inside)?;
    let directories = charts.iter().filter(|(own, _)| own == name);
    directories
        .map(|(_, directory)| directory.join("templates").join(file))
        .find(|path| path.is_file())
}

/// The first line of a template that names the object's kind.
fn line_of(value: &Value, template: &str) -> u32 {
    let is_kind = |line: &str| {
        line.strip_prefix("kind:")
            .is_some_and(|kind| value["kind"] == kind.trim().trim_matches('"'))
    };
    (1..)
        .zip(template.lines())
        .find(|(_, line)| is_kind(line))
        .map_or(1, |(number, _)| number)
}
