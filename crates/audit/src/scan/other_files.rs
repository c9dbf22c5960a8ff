//! Reads the files that are not manifests: source code, and the templates and packaged charts that the audit cannot render.

use std::{fs::File, io::Read, path::Path};

use super::{
    document::{Extracted, looks_like_a_manifest},
    unrendered,
};
use crate::{
    assess::survey::UnreadKind,
    manifests::{Chunk, chunk::FileOrigin, limits},
    source,
    source::{Patterns, SourceKind, StoreClients},
};

/// The maximum size of a source file. Only that much of a template is inspected.
const MAX_BYTES: u64 = 4 << 20;

/// The extensions of template languages that generate manifests.
const TEMPLATE_EXTENSIONS: &[&str] = &[
    "erb",
    "j2",
    "jinja",
    "jinja2",
    "tpl",
    "tmpl",
    "gotmpl",
    "template",
    "tf",
    "tftpl",
    "mustache",
    "hbs",
    "ejs",
    "envsubst",
    "in",
    "jsonnet",
    "libsonnet",
    "cue",
];

/// A file that the user names is read as a manifest, whatever its extension.
pub(super) fn is_template(path: &Path, origin: FileOrigin) -> bool {
    let has_extension = |path: &Path, known: &[&str]| {
        path.extension().is_some_and(|extension| known.iter().any(|known| extension == *known))
    };
    // Documentation can quote a manifest, as in `README.md.gotmpl`.
    let is_prose = || has_extension(&path.with_extension(""), &["md", "rst", "adoc", "html", "txt"]);
    !origin.is_explicit && has_extension(path, TEMPLATE_EXTENSIONS) && !is_prose() || is_archive(path)
}

/// Whether a file is named like the output of `helm package`.
fn is_archive(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "tgz")
}

/// Whether an archive is rendered with the chart that it is a dependency of.
fn is_subchart(path: &Path) -> bool {
    path.parent()
        .is_some_and(|parent| parent.ends_with("charts") && parent.with_file_name("Chart.yaml").is_file())
}

pub(super) fn is_template_or_source(path: &Path, origin: FileOrigin) -> bool {
    is_template(path, origin)
        || source::classify(path).is_some()
        || !origin.is_explicit && source::is_dependency_file(path)
}

/// Whether Terraform code installs a chart or creates Kubernetes objects.
fn has_terraform_workload(text: &[u8]) -> bool {
    let resources = ["resource \"helm_release", "resource \"kubernetes_", "resource \"kubectl_manifest"];
    resources.iter().any(|resource| memchr::memmem::find(text, resource.as_bytes()).is_some())
}

/// Reads a file that one of the functions above selected.
pub(crate) fn read(chunk: &Chunk, path: &Path, patterns: Option<&Patterns>) -> Extracted {
    let kind = source::kind_of(path);
    let mut extracted = Extracted::default();
    if is_archive(path) {
        if !is_subchart(path) {
            let reason = "it may be a packaged chart: unpack it, or audit the output of helm template FILE";
            extracted.skip(chunk, UnreadKind::Chart, reason.to_owned());
        }
        return extracted;
    }
    let mut text = Vec::new();
    let mut load = || {
        let file = File::open(path)?;
        text.reserve(usize::try_from(file.metadata()?.len().min(MAX_BYTES)).unwrap_or_default() + 1);
        file.take(MAX_BYTES + 1).read_to_end(&mut text).map(|size| size as u64)
    };
    match kind.zip(patterns) {
        Some((SourceKind::Supported(language), patterns)) => match load() {
            Ok(..=MAX_BYTES) => {
                let text = source::decode(text);
                if source::is_minified(language, &text) {
                    let reason = "it is minified: audit the source code that it was built from";
                    extracted.skip(chunk, UnreadKind::SourceFile, reason.to_owned());
                } else {
                    extracted.scan = Some(source::scan(patterns, language, &chunk.file, text));
                }
            }
            Ok(_) => {
                extracted.skip(chunk, UnreadKind::SourceFile, limits::too_large("source file", MAX_BYTES));
            }
            Err(error) => extracted.skip(chunk, UnreadKind::SourceFile, error.to_string()),
        },
        Some((SourceKind::Unsupported(language), _)) => {
            extracted.skip(
                chunk,
                UnreadKind::SourceFile,
                format!("the audit has no patterns for {language}"),
            );
        }
        None => match load() {
            Ok(_) if source::is_dependency_file(path) => extracted.stores = StoreClients::named_in(&text),
            Ok(_) if has_terraform_workload(&text) => {
                extracted.report(chunk.file.clone(), 1, unrendered::terraform());
            }
            Ok(_) if looks_like_a_manifest(&text) => {
                extracted.report(chunk.file.clone(), 1, unrendered::template());
            }
            Ok(_) => {}
            Err(error) => extracted.skip(chunk, UnreadKind::Template, error.to_string()),
        },
    }
    extracted
}
