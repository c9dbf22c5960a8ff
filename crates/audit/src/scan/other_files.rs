//! Reads the files that are not manifests: source code, and the templates and packaged charts that the audit cannot render.

use std::{
    fs::File,
    io::{self, Read},
    path::Path,
};

use fencedlock_source::{DependencyFile, FileScan, Patterns, SourceKind, files};

use super::{
    document::{Extracted, looks_like_a_manifest},
    unrendered,
};
use crate::{
    assess::file_summary::UnreadKind,
    encoding,
    manifests::{Chunk, chunk::FileOrigin, limits},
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
        path.extension()
            .is_some_and(|extension| known.iter().any(|known| extension == *known))
    };

    // Documentation can quote a manifest, as in `README.md.gotmpl`.
    let is_prose = || {
        has_extension(
            &path.with_extension(""),
            &["md", "rst", "adoc", "html", "txt"],
        )
    };

    !origin.is_explicit && has_extension(path, TEMPLATE_EXTENSIONS) && !is_prose()
        || is_archive(path)
}

/// Whether a file is named like the output of `helm package`.
fn is_archive(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "tgz")
}

/// Whether an archive is rendered with the chart that it is a dependency of.
fn is_subchart(path: &Path) -> bool {
    path.parent().is_some_and(|parent| {
        parent.ends_with("charts") && parent.with_file_name("Chart.yaml").is_file()
    })
}

pub(super) fn is_template_or_source(path: &Path, origin: FileOrigin) -> bool {
    is_template(path, origin)
        || fencedlock_source::classify(path).is_some()
        || !origin.is_explicit && is_own_dependency_file(path)
}

/// Whether a file lists the dependencies of the project itself.
pub(super) fn is_own_dependency_file(path: &Path) -> bool {
    fencedlock_source::is_dependency_file(path) && !files::is_vendored(path)
}

/// Whether Terraform code installs a chart or creates Kubernetes objects.
fn has_terraform_workload(text: &[u8]) -> bool {
    let resources = [
        "resource \"helm_release",
        "resource \"kubernetes_",
        "resource \"kubectl_manifest",
    ];
    resources
        .iter()
        .any(|resource| memchr::memmem::find(text, resource.as_bytes()).is_some())
}

/// Reads a file that one of the functions above selected.
pub(crate) fn read(chunk: &Chunk, path: &Path, patterns: Option<&Patterns>) -> Extracted {
    let mut extracted = Extracted::default();
    if is_archive(path) {
        if !is_subchart(path) {
            let reason =
                "it may be a packaged chart: unpack it, or audit the output of helm template FILE";
            extracted.skip(chunk, UnreadKind::Chart, reason.to_owned());
        }
        return extracted;
    }

    let is_template = is_template(path, chunk.origin);
    let kind = if is_template {
        UnreadKind::Template
    } else {
        UnreadKind::SourceFile
    };
    let (text, is_whole) = match load(path) {
        Ok(loaded) => loaded,
        Err(error) => {
            let is_unsupported = matches!(files::kind_of(path), Some(SourceKind::Unsupported(_)));
            if is_template || is_unsupported {
                extracted.skip(chunk, kind, error.to_string());
            } else {
                extracted.fail(chunk, kind, error.to_string());
            }
            return extracted;
        }
    };

    if is_template {
        if has_terraform_workload(&text) {
            extracted.report(chunk.file.clone(), 1, unrendered::terraform());
        } else if looks_like_a_manifest(&text) {
            extracted.report(chunk.file.clone(), 1, unrendered::template());
        }
    } else if let Some(dependencies) = DependencyFile::read(&chunk.file, &text, 1) {
        extracted.dependencies = Some(dependencies);
    } else if let Some((kind, patterns)) = files::kind_of_text(path, &text).zip(patterns) {
        if !is_whole && matches!(kind, SourceKind::Supported(_)) {
            let reason = limits::too_large("source file", MAX_BYTES);
            extracted.fail(chunk, UnreadKind::SourceFile, reason);
            return extracted;
        }

        match search(chunk, path, kind, text, patterns) {
            Ok(scan) => extracted.scan = Some(scan),
            Err((kind, reason)) => extracted.skip(chunk, kind, reason),
        }
    }

    extracted
}

/// Returns a file's text up to [`MAX_BYTES`], and whether that is all of it.
fn load(path: &Path) -> io::Result<(Vec<u8>, bool)> {
    let file = File::open(path)?;
    let size = file.metadata()?.len();

    let mut bytes =
        Vec::with_capacity(usize::try_from(size.min(MAX_BYTES)).unwrap_or_default() + 1);
    let mut rest = file.take(MAX_BYTES);
    rest.read_to_end(&mut bytes)?;
    let is_whole = rest.into_inner().read(&mut [0])? == 0;

    let text = encoding::decode(&bytes).map_err(io::Error::other)?;
    Ok((text, is_whole))
}

/// Searches a source file, or returns the reason why it is not read.
fn search(
    chunk: &Chunk,
    path: &Path,
    kind: SourceKind,
    text: Vec<u8>,
    patterns: &Patterns,
) -> Result<FileScan, (UnreadKind, String)> {
    let unread = |reason: String| Err((UnreadKind::SourceFile, reason));
    let language = match kind {
        SourceKind::Supported(language) => language,
        SourceKind::Unsupported(name) => {
            return unread(format!("the audit has no patterns for {name}"));
        }
    };

    let text = fencedlock_source::with_newlines(text);
    if fencedlock_source::is_minified(language, &text) {
        unread("it is minified: audit the source code that it was built from".to_owned())
    } else if !chunk.origin.is_explicit && files::is_test(path, language, &text) {
        Err((
            UnreadKind::TestFile,
            "it is a test: to search it, pass its path".to_owned(),
        ))
    } else {
        Ok(fencedlock_source::scan(
            patterns,
            language,
            &chunk.file,
            text,
        ))
    }
}
