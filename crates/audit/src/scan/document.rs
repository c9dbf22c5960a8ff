//! Converts one document into the objects and findings that an audit needs.

use std::{borrow::Cow, path::PathBuf, sync::Arc};

use fencedlock_catalog::findings::{
    AuditFinding, Severity, catalogue as rule,
    object::{LocatedFinding, ObjectId, SourceLocation},
};
use fencedlock_core::{
    api::GROUP,
    util::{digest, text::is_dns_label},
};
use fencedlock_source::{DependencyFile, FileScan, SiteDeclaration, files};
use serde_json::Value;

use super::unrendered;
use crate::{
    assess::{
        file_summary::{Unread, UnreadKind},
        read,
        read::AuditItem,
        unused_suppressions::Annotation,
    },
    encoding::{self, EncodingError},
    inventory::{Release, suppressions_of},
    manifests,
    manifests::{Chunk, ChunkContent, ParseProblem, Parsed},
};

/// A directory that Flux or Argo CD deploys to a namespace.
#[derive(Debug)]
pub(crate) struct Destination {
    /// The path from the repository's root.
    pub path: String,
    pub namespace: Arc<str>,
    /// Whether the namespace also replaces those in the manifests.
    pub(super) overrides: bool,
}

impl Destination {
    fn read(value: &Value) -> Option<Self> {
        let spec = &value["spec"];
        let (path, namespace, overrides) = match value["kind"].as_str()? {
            "Kustomization" => (&spec["path"], &spec["targetNamespace"], true),
            "Application" => (
                &spec["source"]["path"],
                &spec["destination"]["namespace"],
                false,
            ),
            _ => return None,
        };

        let namespace = namespace
            .as_str()
            .filter(|namespace| is_dns_label(namespace))?;
        Some(Self {
            path: path.as_str()?.to_owned(),
            namespace: namespace.into(),
            overrides,
        })
    }
}

/// A copy of an object, in `namespace` unless it specifies one.
fn with_namespace(value: &Value, namespace: &Arc<str>) -> Value {
    let mut copy = value.clone();
    if let Some(metadata) = copy.get_mut("metadata").and_then(Value::as_object_mut) {
        let id = read::object_id(value, namespace);
        metadata.insert("namespace".to_owned(), (*id.namespace).into());
    }
    copy
}

/// The data that the audit keeps from some documents.
#[derive(Debug, Default)]
pub(crate) struct Extracted {
    pub items: Vec<AuditItem>,
    /// The whole objects, if the reader keeps them.
    pub(super) objects: Option<Vec<Value>>,
    pub(super) site_declarations: Vec<SiteDeclaration>,
    pub(super) destinations: Vec<Destination>,
    /// The directories that objects deploy, which may be in another repository.
    pub(super) deployed_paths: Vec<(String, SourceLocation)>,
    pub(super) skipped: Vec<Unread>,
    pub(super) failed: Vec<Unread>,
    pub(super) ignored: Option<Unread>,
    pub(super) suppressions: Vec<Annotation>,
    /// Whether there was a Kubernetes object, related to locks or not.
    pub(super) has_objects: bool,
    /// The calls in a source file.
    pub scan: Option<FileScan>,
    pub(super) dependencies: Option<DependencyFile>,
    /// Whether the file is source code in a folder of tests.
    pub(super) is_in_test_directory: bool,
    /// The directory of a chart to render.
    pub chart: Option<PathBuf>,
    /// A kustomization file to build.
    pub(super) kustomization: Option<PathBuf>,
}

impl Extracted {
    pub(super) fn from_chunk(chunk: &Chunk, namespace: &Arc<str>) -> Self {
        let mut extracted = Self::default();
        let document = |text| Document {
            chunk,
            text,
            mentions_fencedlock: mentions_fencedlock(text),
        };

        match &chunk.content {
            ChunkContent::Document(text) => extracted.add_document(&document(text), namespace),
            ChunkContent::TooLarge(head, message) if document(head).may_be_a_manifest() => {
                let finding =
                    document(head).parse_finding(&ParseProblem::OverLimit(message.clone()));
                extracted.report(chunk.file.clone(), chunk.line, finding);
            }
            ChunkContent::TooLarge(_, message) => {
                extracted.fail(chunk, UnreadKind::Document, message.clone());
            }
            ChunkContent::SkippedDirectory(reason) => {
                extracted.skip(chunk, UnreadKind::Directory, reason.clone());
            }
            ChunkContent::UnreadableDirectory(error) => {
                extracted.fail(chunk, UnreadKind::Directory, error.clone());
            }
            ChunkContent::Unreadable(error) => {
                extracted.report(
                    chunk.file.clone(),
                    chunk.line,
                    rule::UNREADABLE_DOCUMENT.finds("", error),
                );
            }
            ChunkContent::Chart(directory) => extracted.chart = Some(directory.clone()),
            ChunkContent::Kustomization(file) => extracted.kustomization = Some(file.clone()),
            ChunkContent::SkippedFile(path) => {
                extracted.is_in_test_directory =
                    files::is_in_test_directory(path) && !files::is_vendored(path);
            }
            ChunkContent::IgnoredFile => {
                let reason = "Git ignores it, so it was not searched".to_owned();
                extracted.ignored = Some(unread(chunk, UnreadKind::SourceFile, reason));
            }
            ChunkContent::OtherFile(_) => {}
        }

        extracted
    }

    /// Adds a finding that is not about an object.
    pub(crate) fn report(&mut self, file: Arc<str>, line: u32, finding: AuditFinding) {
        self.items.push(problem(
            ObjectId::default(),
            SourceLocation {
                file,
                line,
                context: None,
            },
            finding,
        ));
    }

    /// Records input that is left out on purpose.
    pub(crate) fn skip(&mut self, chunk: &Chunk, kind: UnreadKind, reason: String) {
        self.skipped.push(unread(chunk, kind, reason));
    }

    /// Records input that cannot be read, and is not known to hold a manifest.
    pub(crate) fn fail(&mut self, chunk: &Chunk, kind: UnreadKind, reason: String) {
        self.failed.push(unread(chunk, kind, reason));
    }

    /// Adds a parsed or rendered object.
    pub(super) fn add_object(
        &mut self,
        value: &Value,
        place: &SourceLocation,
        namespace: &Arc<str>,
    ) {
        self.has_objects |= value.get("apiVersion").is_some() && value.get("kind").is_some();
        self.add_deployment(value, place);
        if let Some(objects) = &mut self.objects {
            objects.push(with_namespace(value, namespace));
        }

        // An object inherits annotations from its owner, which has the findings.
        if value["metadata"]["ownerReferences"].get(0).is_none() {
            let (suppressions, _) = suppressions_of(value);
            self.suppressions
                .extend(suppressions.into_iter().map(|suppression| Annotation {
                    object: read::object_id(value, namespace),
                    place: place.clone(),
                    suppression,
                    is_rendered: false,
                }));
        }

        let item = read::extract(value, place, namespace);
        if let Some(AuditItem::Lock(lock)) = &item {
            self.site_declarations
                .extend(SiteDeclaration::read(&lock.id, place, value));
        }

        if let Some(item) = item {
            self.items.push(item);
        } else if let Some(finding) = unrendered::rendered_later(value) {
            let id = read::object_id(value, namespace);
            for release in Release::read(value) {
                let inferred = release.workloads(&value["metadata"], &id, place);
                self.items.extend(
                    inferred
                        .into_iter()
                        .map(|fact| AuditItem::Fact(Box::new(fact))),
                );
            }
            self.items.push(problem(id, place.clone(), finding));
        }
    }

    fn add_deployment(&mut self, value: &Value, place: &SourceLocation) {
        self.destinations.extend(Destination::read(value));
        let paths = unrendered::deployed_paths(value).into_iter();
        self.deployed_paths
            .extend(paths.map(|path| (path.to_owned(), place.clone())));
    }

    fn add_document(&mut self, document: &Document<'_>, namespace: &Arc<str>) {
        let Document {
            chunk,
            text,
            mentions_fencedlock,
        } = *document;

        if let Some(cause) = document.unreported_encoding_error() {
            self.fail(chunk, UnreadKind::Document, cause.to_string());
        }

        let is_patch = chunk.origin.is_patch;
        if is_patch && !mentions_fencedlock || !document.is_worth_parsing() {
            return;
        }

        for parsed in manifests::parse(text, chunk.line) {
            let (line, finding) = match parsed {
                Parsed::Object(line, value) => {
                    (line, document.extract(&value, line, namespace, self))
                }
                Parsed::Problem(line, error) => (
                    line,
                    document
                        .may_be_a_manifest()
                        .then(|| document.parse_finding(&error)),
                ),
            };
            if let Some(finding) = finding {
                self.report(chunk.file.clone(), line, finding);
            }
        }

        if is_patch {
            self.items.retain(is_complete);
            self.suppressions.clear();
            self.report(
                chunk.file.clone(),
                chunk.line,
                unrendered::unapplied_patch(),
            );
        }
    }
}

/// A document's text and origin, which determine the severity of its problems.
struct Document<'a> {
    chunk: &'a Chunk,
    text: &'a [u8],
    mentions_fencedlock: bool,
}

impl Document<'_> {
    /// Whether the user named the file or it may declare a lock. Directories can contain unrelated files.
    const fn is_relevant(&self) -> bool {
        self.chunk.origin.is_explicit || self.mentions_fencedlock
    }

    fn may_be_a_manifest(&self) -> bool {
        self.is_relevant() || looks_like_a_manifest(self.text)
    }

    /// Most large files in a repository are data, and have none of the words that the audit looks for.
    fn is_worth_parsing(&self) -> bool {
        self.is_relevant()
            || ["kind", "patches", "helmCharts", "releases:"]
                .iter()
                .any(|word| self.has(word))
    }

    /// The reason why the text, or a part of it, cannot be read, unless parsing it leads to a finding.
    fn unreported_encoding_error(&self) -> Option<EncodingError> {
        if memchr::memchr(0, self.text).is_some() {
            (!self.may_be_a_manifest()).then_some(EncodingError::ZeroBytes)
        } else {
            (encoding::has_replacement(self.text) && self.may_be_a_manifest())
                .then_some(EncodingError::Replaced)
        }
    }

    fn has(&self, word: &str) -> bool {
        memchr::memmem::find(self.text, word.as_bytes()).is_some()
    }

    /// Adds an object to `extracted`, and returns a finding if the value is not one that can be evaluated.
    fn extract(
        &self,
        value: &Value,
        line: u32,
        namespace: &Arc<str>,
        extracted: &mut Extracted,
    ) -> Option<AuditFinding> {
        let is_declaration = ["FencedLock", "WriteBoundary"]
            .iter()
            .any(|kind| value["kind"] == *kind);
        let finding = self.non_manifest_finding(value).or_else(|| {
            let nested = (!is_declaration).then(|| self.nested_finding(value))??;
            read::extract(value, &SourceLocation::default(), namespace)
                .is_none()
                .then_some(nested)
        });

        if finding.is_none() {
            extracted.add_object(value, &location(self.chunk, line), namespace);
        } else {
            extracted.add_deployment(value, &location(self.chunk, line));
        }
        finding
    }

    /// Reports a value that parses but is not a manifest that the audit can evaluate.
    fn non_manifest_finding(&self, value: &Value) -> Option<AuditFinding> {
        let unreadable =
            |message: &str| rule::UNREADABLE_DOCUMENT.finds(fingerprint(self.text), message);
        // A document parses as a string if it starts with "// comment" or is a command's error message.
        if self.is_relevant() && !value.is_object() && !value.is_null() {
            return Some(unreadable(
                "the document is not an object: write one manifest per document",
            ));
        }

        // "Error: …" from the previous command in a pipeline parses as a mapping.
        if self.chunk.origin.is_explicit && value.is_object() && value.get("kind").is_none() {
            let finding = unreadable(
                "the document has no kind, so it is not a manifest: check whether the command that \
                 generated it failed",
            );
            let is_error = self.mentions_fencedlock || &*self.chunk.file == "-";
            return Some(cap_unless(is_error, Severity::Warning, finding));
        }

        // An Ansible playbook is a list of tasks, and its module `k8s` takes a manifest.
        if value.is_array() && self.has("k8s:") && looks_like_a_manifest(self.text) {
            return Some(unrendered::template());
        }

        // A kustomization that does not name its patch targets may still patch a lock.
        unrendered::is_patching_kustomization(value, &self.chunk.file).then(|| {
            cap_unless(
                self.mentions_fencedlock,
                Severity::Info,
                unrendered::unapplied_patch(),
            )
        })
    }

    fn nested_finding(&self, value: &Value) -> Option<AuditFinding> {
        let path = self
            .mentions_fencedlock
            .then(|| read::nested_declaration_path(value))??;
        let path = path.trim_start_matches('.');
        let message = format!(
            "{path} is a FencedLock or WriteBoundary nested in another object, and was skipped: audit the \
             output of helm template, kustomize build or oc process"
        );
        Some(rule::UNREADABLE_DOCUMENT.finds(path, message))
    }

    fn parse_finding(&self, problem: &ParseProblem) -> AuditFinding {
        let subject = fingerprint(self.text);
        match problem {
            ParseProblem::Unreadable(_)
                if !self.is_relevant() && (self.has("{{") || self.has("{%")) =>
            {
                unrendered::template()
            }
            ParseProblem::Unreadable(error) => {
                let finding =
                    rule::UNREADABLE_DOCUMENT.finds(subject, format!("invalid YAML: {error}"));
                cap_unless(self.is_relevant(), Severity::Warning, finding)
            }
            ParseProblem::OverLimit(message) => cap_unless(
                self.is_relevant(),
                Severity::Warning,
                rule::UNREADABLE_DOCUMENT.finds(subject, message),
            ),
            // With a duplicate key such as `class`, a reviewer may not see the effective value.
            ParseProblem::Duplicate(error) => {
                let message = format!(
                    "{error}: the audit uses the last value, but other tools may use the first or reject \
                     the document"
                );
                cap_unless(
                    self.mentions_fencedlock,
                    Severity::Warning,
                    rule::DUPLICATE_KEY.finds(subject, message),
                )
            }
        }
    }
}

fn cap_unless(keep_severity: bool, cap: Severity, finding: AuditFinding) -> AuditFinding {
    if keep_severity {
        finding
    } else {
        finding.at_most(cap)
    }
}

fn location(chunk: &Chunk, line: u32) -> SourceLocation {
    SourceLocation {
        file: chunk.file.clone(),
        line,
        context: None,
    }
}

fn unread(chunk: &Chunk, kind: UnreadKind, reason: String) -> Unread {
    Unread {
        kind,
        place: location(chunk, chunk.line),
        reason,
    }
}

fn problem(object: ObjectId, place: SourceLocation, finding: AuditFinding) -> AuditItem {
    AuditItem::Wrong(Box::new(LocatedFinding {
        object,
        place,
        finding,
        excused: None,
    }))
}

/// Whether a text has the two keys of every Kubernetes object. Azure's templates have them too, with a date as
/// the version.
pub(super) fn looks_like_a_manifest(text: &[u8]) -> bool {
    const KEY: &[u8] = b"apiVersion";
    let is_date = |at: usize| {
        text[at + KEY.len()..]
            .iter()
            .find(|byte| !b"\"': ".contains(byte))
            .is_some_and(u8::is_ascii_digit)
    };
    memchr::memmem::find(text, b"kind").is_some()
        && !memchr::memmem::find_iter(text, KEY).all(is_date)
}

/// Fingerprints an unreadable document by its content, so that moving it within the file does not change the
/// finding's identity.
fn fingerprint(text: &[u8]) -> String {
    let mut fingerprint = digest::hash([&*String::from_utf8_lossy(text)]);
    fingerprint.truncate(12);
    fingerprint
}

/// Whether the text mentions fencedlock's API group or kinds. Zero bytes are ignored, so that a declaration counts
/// even in an encoding that the audit cannot read.
fn mentions_fencedlock(text: &[u8]) -> bool {
    let text: Cow<'_, [u8]> = match memchr::memchr(0, text) {
        Some(_) => text.iter().copied().filter(|byte| *byte != 0).collect(),
        None => text.into(),
    };

    [GROUP.as_bytes(), b"FencedLock", b"WriteBoundary"]
        .into_iter()
        .any(|name| memchr::memmem::find(&text, name).is_some())
}

/// Whether a patch is also a complete FencedLock or WriteBoundary, which could be applied directly.
fn is_complete(item: &AuditItem) -> bool {
    match item {
        AuditItem::Lock(lock) => lock.object.is_some(),
        AuditItem::Boundary(boundary) => boundary.object.is_some(),
        AuditItem::Fact(_) | AuditItem::Wrong(_) => false,
    }
}
