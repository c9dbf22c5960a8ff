//! Decides which charts and kustomizations are environments, and renders them in parallel.

use std::{
    collections::HashSet,
    num::NonZero,
    path::{Path, PathBuf},
    str::FromStr,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicUsize, Ordering},
    },
    thread,
    time::Duration,
};

use fencedlock_catalog::findings::object::SourceLocation;

use super::{
    error::NoTool,
    helm::{self, ChartSettings},
    kustomization::Kustomization,
    kustomize,
    rendered::{RenderContext, Rendered},
    repository::Repository,
    tool::Tool,
};
use crate::{
    assess::file_summary::{Unread, UnreadKind},
    manifests::{Exclude, ManifestError},
    scan::{document::Destination, error::ScanError},
};

/// The settings for rendering.
#[derive(Clone, Copy)]
pub struct RenderOptions<'a> {
    /// The time limit for each run of a tool, or `None` to run none.
    pub timeout: Option<Duration>,
    pub charts: &'a [ChartSettings],
    pub values: &'a [ValuesFile],
    /// Receives the number of the rendering that starts, the total, and its path.
    pub progress: &'a (dyn Fn(usize, usize, &Path) + Sync),
}

/// The value of `--values`: a file for one chart, or for all.
#[derive(Clone, Debug)]
pub struct ValuesFile {
    chart: Option<PathBuf>,
    pub(super) file: PathBuf,
}

impl FromStr for ValuesFile {
    type Err = ScanError;

    fn from_str(text: &str) -> Result<Self, ScanError> {
        let (chart, file) = text
            .split_once('=')
            .map_or((None, text), |(chart, file)| (Some(chart.into()), file));

        if Path::new(file).is_file() {
            Ok(Self {
                chart,
                file: file.into(),
            })
        } else {
            Err(ScanError::ValuesNotAFile(file.to_owned()))
        }
    }
}

impl std::fmt::Display for ValuesFile {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.chart
            .iter()
            .try_for_each(|chart| write!(f, "{}=", chart.display()))?;
        self.file.display().fmt(f)
    }
}

/// The charts, kustomizations and deployments of them that the traversal found.
#[derive(Debug, Default)]
pub(in crate::scan) struct Discovered {
    /// The charts' directories.
    pub(in crate::scan) charts: Vec<PathBuf>,
    /// The kustomization files.
    pub(in crate::scan) kustomizations: Vec<PathBuf>,
    pub(in crate::scan) destinations: Vec<Destination>,
    pub(in crate::scan) deployed_paths: Vec<(String, SourceLocation)>,
    /// The names of the manifest files that matter to the audit.
    pub(in crate::scan) manifests: Vec<Arc<str>>,
}

impl Discovered {
    /// The deployed directories that are not below any of the audited `directories`.
    pub(in crate::scan) fn unread_deployments(&self, directories: &[&Path]) -> Vec<Unread> {
        let repository = Repository::around(directories);
        let audited: Vec<_> = directories
            .iter()
            .map(|directory| canonical(directory))
            .collect();
        let is_read = |path: &str| {
            let mut existing = repository
                .candidates(path)
                .filter_map(|path| path.canonicalize().ok());
            existing.any(|found| audited.iter().any(|directory| found.starts_with(directory)))
        };
        let unread = self
            .deployed_paths
            .iter()
            .filter(|(path, _)| !is_read(path));
        let describe = |(path, place): &(String, SourceLocation)| Unread {
            kind: UnreadKind::Reference,
            place: place.clone(),
            reason: format!(
                "it deploys {path:?}, which is not in the input: audit that directory too"
            ),
        };
        unread.map(describe).collect()
    }
}

enum Job<'a> {
    Chart(ChartSettings),
    Kustomization(&'a Path, &'a Kustomization, Option<&'a Destination>),
}

/// Renders every environment below `directories`.
pub(in crate::scan) fn all(
    discovered: &Discovered,
    directories: &[&Path],
    exclude: &Exclude,
    namespace: &Arc<str>,
    options: &RenderOptions<'_>,
    keeps_objects: bool,
) -> Result<Vec<Rendered>, ScanError> {
    let tool =
        |names, missing| Tool::find(names, options.timeout.ok_or(NoTool::Disabled)?).ok_or(missing);
    let manifests = discovered
        .manifests
        .iter()
        .filter(|_| !discovered.kustomizations.is_empty());
    let context = RenderContext {
        names: manifests
            .map(|name| (canonical(Path::new(&**name)), name.clone()))
            .collect(),
        repository: Repository::around(directories),
        exclude,
        helm: tool(&["helm"][..], NoTool::HelmMissing),
        kustomize: tool(&["kustomize", "kubectl"], NoTool::KustomizeMissing),
        keeps_objects,
    };
    let destinations = |directory: &Path| {
        let at = |destination: &&Destination| {
            context
                .repository
                .is_at(&destination.path, &canonical(directory))
        };
        let mut found: Vec<_> = discovered.destinations.iter().filter(at).collect();
        found.sort_by_key(|destination| &destination.namespace);
        found.dedup_by_key(|destination| &destination.namespace);
        found
    };
    let mut jobs: Vec<_> = chart_settings(&discovered.charts, destinations, options)?
        .into_iter()
        .map(Job::Chart)
        .collect();
    let kustomizations: Vec<_> = discovered
        .kustomizations
        .iter()
        .filter_map(|file| {
            Some((
                file,
                file.parent()?,
                Kustomization::read(file.parent()?, &context.repository),
            ))
        })
        .collect();
    let bases: HashSet<_> = kustomizations
        .iter()
        .flat_map(|(_, _, kustomization)| &kustomization.bases)
        .collect();
    for (file, directory, kustomization) in &kustomizations {
        let destinations = destinations(directory);
        if destinations.is_empty()
            && !kustomization.is_component
            && !bases.contains(&canonical(directory))
        {
            jobs.push(Job::Kustomization(file, kustomization, None));
        }
        jobs.extend(
            destinations
                .into_iter()
                .map(|destination| Job::Kustomization(file, kustomization, Some(destination))),
        );
    }
    let started = |index: usize, path: &Path| (options.progress)(index + 1, jobs.len(), path);
    let rendered = in_parallel(&jobs, |index, job| match job {
        Job::Chart(settings) => {
            started(index, &settings.path);
            helm::render(settings, namespace, &context)
        }
        Job::Kustomization(file, kustomization, destination) => {
            started(index, file);
            Some(kustomize::render(
                file,
                kustomization,
                *destination,
                namespace,
                &context,
            ))
        }
    });
    Ok(rendered
        .ok_or(ManifestError::Panicked)?
        .into_iter()
        .flatten()
        .collect())
}

pub(super) fn canonical(path: &Path) -> PathBuf {
    path.canonicalize().unwrap_or_else(|_| path.to_owned())
}

pub(super) fn without_subcharts(charts: &[PathBuf]) -> impl Iterator<Item = &PathBuf> {
    charts.iter().filter(|chart| {
        let parent = chart
            .parent()
            .filter(|parent| parent.ends_with("charts"))
            .and_then(Path::parent);
        !parent.is_some_and(|parent| charts.iter().any(|other| other == parent))
    })
}

/// The renderings of all charts except subcharts: as configured, or else one for each destination, or else one
/// with the defaults.
fn chart_settings<'a>(
    charts: &[PathBuf],
    destinations: impl Fn(&Path) -> Vec<&'a Destination>,
    options: &RenderOptions<'_>,
) -> Result<Vec<ChartSettings>, ScanError> {
    let charts: Vec<_> = without_subcharts(charts).collect();

    let is_for = |values: &ValuesFile, chart: &Path| {
        values
            .chart
            .as_deref()
            .is_none_or(|own| canonical(own) == canonical(chart))
    };
    if let Some(unused) = options
        .values
        .iter()
        .find(|values| !charts.iter().any(|chart| is_for(values, chart)))
    {
        return Err(ScanError::UnusedValues(unused.file.clone()));
    }

    let mut all = Vec::new();
    for chart in charts {
        let configured = options
            .charts
            .iter()
            .filter(|settings| canonical(&settings.path) == canonical(chart));
        let mut renderings: Vec<_> = configured.cloned().collect();

        if renderings.is_empty() {
            let deployed = |destination: &Destination| ChartSettings {
                namespace: Some(destination.namespace.to_string()),
                ..ChartSettings::default()
            };
            renderings.extend(destinations(chart).into_iter().map(deployed));
            renderings.resize_with(renderings.len().max(1), ChartSettings::default);
        }

        for mut settings in renderings {
            settings.path.clone_from(chart);
            settings.values.extend(
                options
                    .values
                    .iter()
                    .filter(|values| is_for(values, chart))
                    .map(|values| values.file.clone()),
            );
            all.push(settings);
        }
    }

    Ok(all)
}

/// Maps the jobs on all cores, keeping their order. Returns `None` if one panics.
fn in_parallel<J: Sync, T: Send + Sync>(
    jobs: &[J],
    run: impl Fn(usize, &J) -> T + Sync,
) -> Option<Vec<T>> {
    let results: Vec<_> = jobs.iter().map(|_| OnceLock::new()).collect();
    let next = AtomicUsize::new(0);

    let work = || {
        while let index = next.fetch_add(1, Ordering::Relaxed)
            && let Some(job) = jobs.get(index)
        {
            results[index].get_or_init(|| run(index, job));
        }
    };

    let threads = thread::available_parallelism()
        .map_or(1, NonZero::get)
        .min(jobs.len());
    thread::scope(|scope| {
        let workers: Vec<_> = (0..threads).map(|_| scope.spawn(work)).collect();
        // A panic leaves a result empty.
        for worker in workers {
            drop(worker.join());
        }
    });

    results.into_iter().map(OnceLock::into_inner).collect()
}
