//! Renders and validates the FencedLock and its boundaries, and lists the steps that lead to mode Enforce.

use fencedlock_audit::{
    assess::read::object_id,
    inventory::{
        Declarations,
        scaffold::{LockHead, lease_coordinator},
    },
};
use fencedlock_catalog::findings::{catalogue::BOUNDARY_NOT_PROVEN, suppress};
use fencedlock_core::util::command_target::Program;
use fencedlock_core::{
    api::{BoundaryType, LockClass},
    util::{
        text::{is_dns_label, is_dns_subdomain, shorten, yaml_quoted},
        yaml::parse_value,
    },
};
use fencedlock_rules::spec::schema;
use fencedlock_source::SiteDeclaration;
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use serde_json::Value;

use super::{
    choices::Choices,
    declaration::{Declaration, ExistingBoundary},
    error::{Flag, InitError},
    extend::{Apply, Extension, PREVIEW},
    facts::WorkloadFacts,
    find::Found,
    output::GeneratedFiles,
    source::SourceLock,
    yaml_edit,
};

const FILE: &str = "manifests/lock.yaml";
/// The maximum length of a lock's name. It leaves room for the suffixes of related objects.
const MAX_NAME: usize = 240;
/// How long the audit does not warn that a generated boundary is still in mode Observe.
const TRIAL_PERIOD: SignedDuration = SignedDuration::from_hours(14 * 24);

/// The lines of a boundary's spec that make its deletion harmless.
pub(super) const DELETION_POLICY: [&str; 2] = [
    "  # Deleting this boundary or its lock opens the guard, so that the application keeps working.",
    "  deletionPolicy: Open",
];

/// Explains [`DELETION_POLICY`]. `when_open` and `when_unset` describe the guard after a deletion.
pub(super) fn deletion_policy_note(when_open: &str, when_unset: &str) -> String {
    format!(
        "The boundary has deletionPolicy: Open, so that reverting these files stops no application: once it or its \
         lock is deleted, the guard {when_open}. If an accidental deletion must not end the protection, remove the \
         field: the guard then {when_unset}."
    )
}

/// The lock to declare, or to extend.
pub(crate) struct PlannedLock<'a> {
    pub namespace: &'a str,
    pub name: &'a str,
    pub lease: &'a str,
    /// The lock in the application's code, which is the coordinator instead of the Lease.
    pub source: Option<&'a SourceLock>,
    pub declaration: Option<&'a Declaration>,
    /// The further declarations that may be of the same lock.
    others: Vec<&'a Declaration>,
    class: LockClass,
    purpose: Option<&'a str>,
    now: Timestamp,
}

impl<'a> PlannedLock<'a> {
    /// Asks for the class and purpose, unless they are declared. The Lease defaults to the declared one, or else to
    /// the lock's name.
    pub(crate) fn new(
        choices: &'a Choices,
        found: Found<'a>,
        lease: Option<&'a str>,
    ) -> Result<Self, InitError> {
        let Found {
            namespace,
            name,
            declaration,
            others,
        } = found;
        if !is_dns_subdomain(name) || name.len() > MAX_NAME || !is_dns_label(namespace) {
            return Err(InitError::Invalid(format!(
                "{:?} is not a valid namespace and name for a lock: pass --lock with at most {MAX_NAME} of a-z, \
                 0-9, '-' and '.'",
                format!("{namespace}/{name}")
            )));
        }

        // The name goes into manifests, and may come from an unchecked file.
        let declared_lease = declaration.and_then(Declaration::lease);
        if let Some(lease) = declared_lease.filter(|lease| !is_dns_subdomain(lease)) {
            return Err(InitError::Invalid(format!(
                "FencedLock {namespace}/{name}: {lease:?} is not a valid name of a Lease: render the manifest first"
            )));
        }

        Ok(Self {
            namespace,
            name,
            lease: lease.or(declared_lease).unwrap_or(name),
            source: None,
            declaration,
            others,
            class: choose_class(declaration, choices)?,
            purpose: choices.purpose.as_deref(),
            now: choices.now,
        })
    }

    pub(super) fn taken_in(self, source: &'a SourceLock) -> Self {
        Self {
            source: Some(source),
            ..self
        }
    }

    pub(super) fn is_critical(&self) -> bool {
        self.class == LockClass::CorrectnessCritical
    }

    /// The boundaries that the lock has already.
    pub(super) fn boundaries<'f>(&self, facts: &'f WorkloadFacts) -> Vec<&'f ExistingBoundary> {
        self.declaration
            .map_or_default(|lock| facts.existing.boundaries_of(lock))
    }

    /// The start of the names of a new database boundary and its Secret. A second store needs other names than the first.
    pub(super) fn stem(&self, facts: &WorkloadFacts, store: BoundaryType) -> String {
        let boundaries = self.boundaries(facts);
        let usual = format!("{}-db", self.name);
        if boundaries
            .iter()
            .any(|boundary| boundary.is_guarded() || *boundary.id.name == usual)
        {
            format!("{}-{store}", self.name).to_ascii_lowercase()
        } else {
            self.name.to_owned()
        }
    }

    /// The answer for a lock that has its boundary in the chosen store.
    pub(super) fn already_fenced(&self, boundary: &ExistingBoundary) -> InitError {
        let Self {
            namespace, name, ..
        } = self;
        InitError::Invalid(format!(
            "FencedLock {namespace}/{name} already has {}, so there is nothing to generate: edit that boundary, and see what it \
             lacks with fencedlock status {name} --namespace {namespace}. If this is another lock, pass --lock with \
             a new name",
            boundary.describe()
        ))
    }

    /// Fails if the lock is declared as EfficiencyOnly.
    pub(super) fn require_need_of_fence(&self, choices: &Choices) -> Result<(), InitError> {
        match self.declared_as_efficient() {
            Some(lock) => Err(InitError::Invalid(format!(
                "{} is EfficiencyOnly, so it needs no fence, and there is nothing to generate. If two owners would \
                 corrupt data, {}",
                lock.id,
                how_to_reclassify(lock, LockClass::CorrectnessCritical, choices)
            ))),
            None => Ok(()),
        }
    }

    fn declared_as_efficient(&self) -> Option<&'a Declaration> {
        self.declaration
            .filter(|lock| lock.class() == Some(LockClass::EfficiencyOnly))
    }

    /// Says what became of the existing declarations.
    pub(super) fn add_declaration_notes(&self, choices: &Choices, output: &mut GeneratedFiles) {
        output.advice.extend(self.declared_as_efficient().map(|lock| {
            format!(
                "{} is EfficiencyOnly, so it gets no boundary. If two owners would corrupt data, {}.",
                lock.id,
                how_to_reclassify(lock, LockClass::CorrectnessCritical, choices)
            )
        }));

        let declared = self
            .declaration
            .and_then(|lock| lock.value["spec"]["purpose"].as_str());
        if declared
            .zip(self.purpose)
            .is_some_and(|(declared, given)| declared != given)
        {
            output.notes.push(
                "The lock keeps its declared purpose, so --purpose has no effect.".to_owned(),
            );
        }

        output.notes.extend(self.others.iter().map(|other| {
            format!(
                "{} may declare the same lock, and stays as it is. If it does, delete it after these steps.",
                other.id
            )
        }));
    }

    /// Adds the manifests, or the changes to an existing declaration. `boundaries` are the lines that follow the name
    /// of the Lease, or the token.
    pub(super) fn declare(
        &self,
        facts: &WorkloadFacts,
        boundaries: &[String],
        choices: &Choices,
        output: &mut GeneratedFiles,
    ) -> Result<Apply, InitError> {
        let text = self.render(facts, boundaries);
        let (lock, boundaries) = text.split_once("\n---\n").unwrap_or((&text, ""));
        let mut wanted = parse_value(lock).unwrap_or_default();
        self.require_free_lease(facts)?;

        for boundary in boundaries.split_terminator("\n---\n") {
            check_new(&parse_value(boundary).unwrap_or_default(), facts)?;
        }
        self.add_declaration_notes(choices, output);

        let Some(declaration) = self.declaration else {
            check_new(&wanted, facts)?;
            output.files.insert(0, (FILE, text));
            return Ok(Apply::manifests(choices));
        };

        // Without a fence, any coordinator will do for a lock in the code.
        if self.source.is_some() && !self.is_critical() {
            wanted["spec"]["coordinator"] = Value::Null;
        }
        let extension = Extension::new(declaration, wanted, facts)?;
        add_extension(declaration, &extension, boundaries, output)?;
        Ok(extension.add_files(choices, output))
    }

    /// Renders a new declaration, followed by its boundaries.
    fn render(&self, facts: &WorkloadFacts, boundaries: &[String]) -> String {
        let workload = format!("{}/{}/{}", facts.id.namespace, facts.id.kind, facts.id.name);
        let head = LockHead {
            name: self.name,
            namespace: self.namespace,
            annotation: Some((Declarations::ANNOTATION, &workload)),
            class: Some(self.class),
            purpose: self.purpose,
        };

        let mut text = self.source.map_or_else(
            || format!("{head}{}", lease_coordinator(self.lease)),
            |source| with_external_coordinator(&head, source, &self.undeclared_calls(source)),
        );
        text.extend(boundaries.iter().flat_map(|line| [line.as_str(), "\n"]));

        let observes = |document: &str| {
            parse_value(document).is_some_and(|value| value["spec"]["mode"] == "Observe")
        };
        if text.split("\n---\n").any(observes) {
            self.with_trial_annotation(&text)
        } else {
            text
        }
    }

    /// The entries that the annotation of sources still needs.
    fn undeclared_calls(&self, source: &'a SourceLock) -> Vec<&'a str> {
        let others = self
            .others
            .iter()
            .copied()
            .filter(|other| *other.id.namespace == *self.namespace);
        let declared: Vec<_> = others
            .chain(self.declaration)
            .flat_map(|lock| source.calls_declared_by(lock))
            .collect();
        let calls = source
            .references
            .iter()
            .filter(|call| !declared.contains(call));
        calls.map(String::as_str).collect()
    }

    /// Adds the annotation that suppresses the audit's warning about mode Observe for the trial period.
    fn with_trial_annotation(&self, text: &str) -> String {
        let until = self
            .now
            .checked_add(TRIAL_PERIOD)
            .unwrap_or(self.now)
            .strftime("%Y-%m-%d");
        let annotation = format!(
            "{}: \"until {until}: {}\"",
            trial_annotation(),
            suppress::TRIAL_REASON
        );

        text.replacen(
            "\nspec:\n",
            &format!("\n    {annotation} # remove this with the switch\nspec:\n"),
            1,
        )
    }

    /// Fails if the lock would take the Lease of another.
    fn require_free_lease(&self, facts: &WorkloadFacts) -> Result<(), InitError> {
        let has_lease = |lock: &&Declaration| {
            *lock.id.namespace == *self.namespace && lock.lease() == Some(self.lease)
        };
        if self.source.is_some() || self.declaration.as_ref().is_some_and(has_lease) {
            return Ok(());
        }

        match facts.existing.declarations().find(has_lease) {
            Some(other) => Err(InitError::Invalid(format!(
                "{} already declares Lease {:?}: to use that lock, pass --lock {}. For another lock, pass a new name",
                other.id, self.lease, other.id.name
            ))),
            None => Ok(()),
        }
    }

    /// Whether the declaration is kept outside the generated manifests.
    fn is_kept_elsewhere(&self) -> bool {
        self.declaration
            .is_some_and(|lock| !lock.is_only_in_cluster())
    }

    pub(super) fn check_note(&self) -> String {
        format!(
            "Just before you apply the manifests, fencedlock check --filename manifests{} lists what is still wrong, and changes nothing.",
            self.is_kept_elsewhere()
                .then_some(PREVIEW)
                .map_or_default(|file| format!(" --filename {file}"))
        )
    }

    pub(super) fn status_command(&self, choices: &Choices) -> String {
        let Self {
            namespace, name, ..
        } = self;
        format!(
            "fencedlock status {name} --namespace {namespace}{}",
            choices.target.options(Program::Fencedlock)
        )
    }

    /// Adds the last steps. `trial` says what has to happen in mode Observe.
    pub(super) fn add_enforce_steps(
        &self,
        boundary: &str,
        trial: &str,
        choices: &Choices,
        output: &mut GeneratedFiles,
    ) {
        let namespace = self.namespace;
        output.step(
            format!("{trial}, and read the line \"Enforce:\"."),
            self.status_command(choices),
        );

        let files = if self.is_kept_elsewhere() {
            "your manifests"
        } else {
            FILE
        };
        output.step(
            format!("Switch to mode Enforce, and remove the annotation that quiets the audit, here and in {files}."),
            format!(
                "{kubectl} patch writeboundary {boundary} --namespace {namespace} --type merge --patch \
                 '{{\"spec\": {{\"mode\": \"Enforce\"}}}}' && {kubectl} annotate fencedlock {} --namespace {namespace} {}-",
                self.name,
                trial_annotation(),
                kubectl = choices.kubectl()
            ),
        );
    }
}

/// The declared class, or else the chosen one, which needs a purpose if it is critical.
fn choose_class(
    declaration: Option<&Declaration>,
    choices: &Choices,
) -> Result<LockClass, InitError> {
    if let Some(lock) = declaration
        && let Some(declared) = lock.class()
    {
        return match choices.class.filter(|chosen| *chosen != declared) {
            None => Ok(declared),
            Some(chosen) => Err(InitError::Invalid(format!(
                "--class: {} is {declared:?}, and init changes no class: omit the flag, or {}. If this is another \
                 lock, pass --lock with a new name",
                lock.id,
                how_to_reclassify(lock, chosen, choices)
            ))),
        };
    }

    let class = choices.class.ok_or_else(|| {
        let state = match declaration {
            Some(lock) => format!("{} has no class. ", lock.id),
            None => choices.lock.as_ref().map_or_default(|name| format!("Lock {name} is new. ")),
        };
        Flag::Class.ask(format!(
            "{state}Would two instances at once corrupt data (CorrectnessCritical), or only waste work \
             (EfficiencyOnly)?"
        ))
    })?;

    let has_purpose = choices.purpose.is_some()
        || declaration.is_some_and(|lock| lock.value["spec"]["purpose"].is_string());
    if class == LockClass::CorrectnessCritical && !has_purpose {
        return Err(Flag::Purpose
            .ask("In one sentence for the on-call engineer: what would two instances corrupt?"));
    }
    Ok(class)
}

fn how_to_reclassify(lock: &Declaration, class: LockClass, choices: &Choices) -> String {
    let permission = if class == LockClass::EfficiencyOnly {
        ", which needs the permission acceptrisk,"
    } else {
        ""
    };
    let place = match lock.documents().next() {
        Some(document) => format!("at {}", document.place()),
        None if lock.is_only_in_cluster() => format!(
            "with {} edit fencedlock {} --namespace {}",
            choices.kubectl(),
            lock.id.name,
            lock.id.namespace
        ),
        None => "in its source".to_owned(),
    };
    format!("first set its spec.class to {class:?}{permission} {place}")
}

/// Adds the manifest with the new `boundaries` of an existing lock. It also gets a declaration that has no other.
fn add_extension(
    lock: &Declaration,
    extension: &Extension<'_>,
    boundaries: &str,
    output: &mut GeneratedFiles,
) -> Result<(), InitError> {
    let manifest = extension.manifest();
    check_schema(&manifest)?;
    if extension.changes_nothing() && boundaries.is_empty() && output.files.is_empty() {
        return Err(InitError::Invalid(format!(
            "{} already declares this lock, so there is nothing to generate without a boundary",
            lock.id
        )));
    }

    if lock.is_only_in_cluster() {
        let separator = if boundaries.is_empty() { "" } else { "---\n" };
        output.files.insert(
            0,
            (
                FILE,
                format!("{}{separator}{boundaries}", yaml_edit::render(&manifest)),
            ),
        );
        output.notes.push(format!(
            "The lock had no manifest, so {FILE} now declares it."
        ));
    } else if !boundaries.is_empty() {
        output.files.insert(
            0,
            (
                FILE,
                format!("# {} is declared elsewhere.\n{boundaries}", lock.id),
            ),
        );
        output.notes.push(format!(
            "{FILE} has only the new boundary, and the declaration stays where it is. If you delete these manifests, \
             also delete the lock, or remove the boundary from its spec.writeBoundaries, which needs the permission \
             acceptrisk."
        ));
    }

    output.advice.insert(
        0,
        format!(
            "{} already declares this lock, so these files extend it.",
            lock.id
        ),
    );
    Ok(())
}

/// Fails if the API server would reject an object.
fn check_schema(object: &Value) -> Result<(), InitError> {
    let id = object_id(object, &"".into());
    match schema::check(&id.kind, object).first() {
        Some(error) => Err(InitError::Invalid(format!(
            "{id} would be invalid: {error}"
        ))),
        None => Ok(()),
    }
}

/// Fails if the API server would reject a new object, or if it would replace an existing one.
fn check_new(object: &Value, facts: &WorkloadFacts) -> Result<(), InitError> {
    check_schema(object)?;

    let id = object_id(object, &"".into());
    let next_step = if facts.existing.locks.iter().any(|lock| lock.id == id) {
        format!(
            "if it is this workload's lock, pass --lock {}. Otherwise pass a new name",
            id.name
        )
    } else if facts
        .existing
        .boundaries
        .iter()
        .any(|boundary| boundary.id == id)
    {
        "delete it first, or choose another name with --lock".to_owned()
    } else {
        return Ok(());
    };
    Err(InitError::Invalid(format!(
        "{id} already exists: {next_step}"
    )))
}

/// The annotation that suppresses the audit's warning about mode Observe.
fn trial_annotation() -> String {
    format!("{}{}", suppress::PREFIX, BOUNDARY_NOT_PROVEN.id)
}

/// Renders a lock that also declares the calls in the application's code.
fn with_external_coordinator(head: &LockHead<'_>, source: &SourceLock, calls: &[&str]) -> String {
    let mut head = head.to_string();
    if !calls.is_empty() {
        let calls = yaml_quoted(&calls.join(", "));
        head = head.replacen(
            "\nspec:\n",
            &format!("\n    {}: {calls}\nspec:\n", SiteDeclaration::ANNOTATION),
            1,
        );
    }
    format!(
        "{head}  coordinator:\n    external:\n      system: {}\n      token: {:?}\n",
        yaml_quoted(&shorten(&source.library, 128)),
        source.token
    )
}

pub(super) fn add_apply_steps(apply: Apply, output: &mut GeneratedFiles) {
    apply.add_steps("Apply the manifests. They refuse no write.", output);
}
