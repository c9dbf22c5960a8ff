//! Gathers the input of an audit from files: manifests, charts, kustomizations and source code.
//!
//! Start with [`read`].

use std::{
    collections::{HashMap, HashSet},
    fs,
    path::{Component, Path},
    sync::Arc,
};

use fencedlock_catalog::findings::Severity;
use fencedlock_source::{DependencyFile, FileScan, Patterns, SiteDeclaration};

use super::{
    document::Extracted,
    error::ScanError,
    other_files,
    render::{self, Discovered, RenderOptions, Rendered},
};
use crate::{
    assess::{
        file_summary::{FileSummary, UnreadKind},
        project::{Environment, Project},
        read::AuditItem,
        unused_suppressions::Annotation,
    },
    init_command::InitInput,
    manifests,
    manifests::{Chunk, ChunkContent, Exclude, KUSTOMIZATION_FILES, Selection, chunk::FileOrigin},
};

/// The settings for reading files.
pub struct ReadOptions<'a> {
    pub exclude: &'a Exclude,
    /// The namespace of objects that specify none.
    pub namespace: &'a str,
    /// The patterns for source code, or `None` to skip it.
    pub patterns: Option<&'a Patterns>,
    pub render: RenderOptions<'a>,
}

/// The objects and findings of one file, as written.
struct WrittenFile {
    name: Arc<str>,
    origin: FileOrigin,
    items: Vec<AuditItem>,
}

/// The results of the traversal.
#[derive(Default)]
pub(super) struct Gathered {
    files: Vec<WrittenFile>,
    manifest_files: HashSet<Arc<str>>,
    scans: Vec<FileScan>,
    dependencies: Vec<DependencyFile>,
    site_declarations: Vec<SiteDeclaration>,
    suppressions: Vec<Annotation>,
    pub(super) discovered: Discovered,
    summary: FileSummary,
}

/// Reads everything at the given paths.
pub fn read(paths: &[String], options: &ReadOptions<'_>) -> Result<Project, ScanError> {
    let namespace: Arc<str> = options.namespace.into();
    let gathered = gather(paths, options, &namespace)?;
    let Gathered {
        files,
        manifest_files,
        scans,
        dependencies,
        mut site_declarations,
        mut suppressions,
        discovered,
        mut summary,
    } = gathered;

    let directories: Vec<_> = paths
        .iter()
        .map(Path::new)
        .filter(|path| path.is_dir())
        .collect();
    let mut rendered = render::all(
        &discovered,
        &directories,
        options.exclude,
        &namespace,
        &options.render,
        false,
    )?;

    for environment in &mut rendered {
        summary.read.charts += usize::from(environment.built == Some(UnreadKind::Chart));
        summary.read.kustomizations +=
            usize::from(environment.built == Some(UnreadKind::Kustomization));
        summary.skipped.append(&mut environment.extracted.skipped);
        let annotations = environment.extracted.suppressions.drain(..);
        suppressions.extend(annotations.map(|own| Annotation {
            is_rendered: true,
            ..own
        }));
        // A rendered lock has its final name, so it takes precedence.
        site_declarations.splice(
            ..0,
            std::mem::take(&mut environment.extracted.site_declarations),
        );
    }
    summary
        .skipped
        .extend(discovered.unread_deployments(&directories));
    summary.skipped.extend(render::unused_values(
        &discovered.charts,
        options.exclude,
        &options.render,
    ));

    summary.has_directories = !directories.is_empty();
    summary.read.manifest_files = manifest_files.len();
    summary.read.source_files = scans.len();

    let mut source = options
        .patterns
        .map_or_default(|patterns| fencedlock_source::resolve(&scans, &dependencies, patterns));
    drop(scans);

    let ambiguous = SiteDeclaration::apply(&site_declarations, &mut source.sites);
    source.entry_findings.extend(ambiguous);

    Ok(Project {
        source,
        files: summary,
        suppressions,
        ..assemble(files, rendered)
    })
}

/// The files that an audit reads.
pub(super) fn selection<'a>(options: &ReadOptions<'a>) -> Selection<'a> {
    Selection {
        exclude: options.exclude,
        other_files: if options.patterns.is_some() {
            other_files::is_template_or_source
        } else {
            other_files::is_template
        },
        hidden_directories: true,
    }
}

/// Traverses the paths, and extracts the contents of each file as it is written.
pub(super) fn gather(
    paths: &[String],
    options: &ReadOptions<'_>,
    namespace: &Arc<str>,
) -> Result<Gathered, ScanError> {
    let process = |chunk: Chunk| {
        let extracted = extract(&chunk, options.patterns, namespace);
        (chunk.file, chunk.origin, extracted)
    };

    let mut gathered = Gathered::default();
    manifests::read(
        paths,
        selection(options),
        process,
        |(name, origin, extracted)| {
            gathered.add(name, origin, extracted);
        },
    )?;

    Ok(gathered)
}

/// Extracts the contents of a chunk. A file that lists dependencies is also read as a manifest.
fn extract(chunk: &Chunk, patterns: Option<&Patterns>, namespace: &Arc<str>) -> Extracted {
    match &chunk.content {
        ChunkContent::OtherFile(path) => other_files::read(chunk, path, patterns),
        ChunkContent::Document(text)
            if other_files::is_own_dependency_file(Path::new(&*chunk.file)) =>
        {
            Extracted {
                dependencies: DependencyFile::read(&chunk.file, text, chunk.line),
                ..Extracted::from_chunk(chunk, namespace)
            }
        }
        _ => Extracted::from_chunk(chunk, namespace),
    }
}

impl Gathered {
    fn add(&mut self, name: Arc<str>, origin: FileOrigin, extracted: Extracted) {
        self.scans.extend(extracted.scan);
        self.dependencies.extend(extracted.dependencies);

        let is_test = extracted
            .skipped
            .iter()
            .any(|unread| unread.kind == UnreadKind::TestFile);
        self.summary.read.skipped_tests += usize::from(is_test || extracted.is_in_test_directory);

        self.site_declarations.extend(extracted.site_declarations);
        self.discovered.charts.extend(extracted.chart);
        self.discovered
            .kustomizations
            .extend(extracted.kustomization);
        self.discovered.destinations.extend(extracted.destinations);
        self.discovered
            .deployed_paths
            .extend(extracted.deployed_paths);
        self.summary.skipped.extend(extracted.skipped);
        self.summary.failed.extend(extracted.failed);
        self.summary.ignored.extend(extracted.ignored);
        self.suppressions.extend(extracted.suppressions);
        self.manifest_files
            .extend(extracted.has_objects.then(|| name.clone()));

        match self.files.last_mut() {
            Some(file) if file.name == name => file.items.extend(extracted.items),
            _ if extracted.items.is_empty() => {}
            _ => {
                self.discovered.manifests.push(name.clone());
                self.files.push(WrittenFile {
                    name,
                    origin,
                    items: extracted.items,
                });
            }
        }
    }
}

/// Groups the objects into environments. The objects of a kustomization's files are replaced by its output.
fn assemble(files: Vec<WrittenFile>, rendered: Vec<Rendered>) -> Project {
    let mut project = Project {
        environments: vec![Environment::default()],
        ..Project::default()
    };
    let has_environments = !rendered.is_empty() || files.iter().any(|file| file.origin.is_hidden);

    // For each file of a kustomization, whether all of those that use it were built.
    let mut is_built: HashMap<&Path, bool> = HashMap::new();
    for environment in &rendered {
        for file in &environment.files {
            *is_built.entry(file).or_insert(true) &= environment.built.is_some();
        }
    }

    for WrittenFile {
        name,
        origin,
        mut items,
    } in files
    {
        if has_environments && !origin.is_hidden {
            project.as_written.extend_from_slice(&items);
        }

        let canonical = (!is_built.is_empty())
            .then(|| fs::canonicalize(&*name).ok())
            .flatten();
        if let Some(is_built) = canonical.and_then(|file| is_built.get(&*file).copied()) {
            let is_applied = origin.is_patch
                || KUSTOMIZATION_FILES
                    .iter()
                    .any(|file| Path::new(&*name).ends_with(file));
            items.retain(|item| remains_after_rendering(item, is_applied, is_built));
        }

        let name = origin.is_hidden.then(|| hidden_directory(&name));
        match project
            .environments
            .iter_mut()
            .find(|environment| environment.name == name)
        {
            Some(environment) => environment.items.extend(items),
            None => project.environments.push(Environment {
                name,
                items,
                is_rendered: false,
            }),
        }
    }

    let environment = |Rendered {
                           name, extracted, ..
                       }| Environment {
        name: Some(name),
        items: extracted.items,
        is_rendered: true,
    };
    project
        .environments
        .extend(rendered.into_iter().map(environment));
    project.init_input = init_input(&project.environments);

    project
}

/// Whether an item from one of a kustomization's files is reported in addition to the rendered output. That
/// applies to a problem in the file's text, and to a patch that was not applied. `is_applied` is false for a
/// resource file: any patches in it belong to a Flux Kustomization, and are not applied by rendering.
fn remains_after_rendering(item: &AuditItem, is_applied: bool, is_built: bool) -> bool {
    let AuditItem::Wrong(found) = item else {
        return false;
    };
    match UnreadKind::of(found) {
        Some(UnreadKind::Kustomization) if is_applied => {
            !is_built && found.finding.severity > Severity::Info
        }
        _ => found.object.kind.is_empty(),
    }
}

/// The innermost hidden directory of a file.
fn hidden_directory(file: &str) -> Arc<str> {
    let is_hidden = |path: &&Path| matches!(path.components().next_back(), Some(Component::Normal(name)) if name.as_encoded_bytes().starts_with(b"."));
    manifests::display_name(
        Path::new(file)
            .ancestors()
            .skip(1)
            .find(is_hidden)
            .unwrap_or_else(|| Path::new(file)),
    )
}

/// Records where each workload is defined, for the `init` that the report suggests.
fn init_input(environments: &[Environment]) -> InitInput {
    let mut input = InitInput::default();
    for environment in environments {
        let facts = environment
            .items
            .iter()
            .filter(|item| matches!(item, AuditItem::Fact(_)));

        for (id, place) in facts.filter_map(AuditItem::identity) {
            input.add(id, place, environment.name.clone(), environment.is_rendered);
        }
    }
    input
}
