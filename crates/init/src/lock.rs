//! Renders and validates the FencedLock and its boundaries, and lists the steps that lead to mode Enforce.

use fencedlock_audit::{
    assess::read::object_id,
    inventory::{
        Declarations,
        scaffold::{LockHead, lease_coordinator},
    },
};
use fencedlock_catalog::findings::{catalogue::BOUNDARY_NOT_PROVEN, suppress};
use fencedlock_core::{
    api::LockClass,
    util::{
        text::{is_dns_label, is_dns_subdomain, shorten, yaml_quoted},
        yaml::parse_value,
    },
};
use fencedlock_rules::spec::schema;
use fencedlock_source::SiteDeclaration;
use k8s_openapi::jiff::{SignedDuration, Timestamp};

use super::{
    choices::Choices,
    error::{Flag, InitError},
    facts::WorkloadFacts,
    output::GeneratedFiles,
    source::SourceLock,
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

/// The lock to declare.
pub(crate) struct PlannedLock<'a> {
    pub namespace: &'a str,
    pub name: &'a str,
    pub lease: &'a str,
    /// The lock in the application's code, which is the coordinator instead of the Lease.
    pub source: Option<&'a SourceLock>,
    class: LockClass,
    purpose: Option<&'a str>,
    now: Timestamp,
}

impl<'a> PlannedLock<'a> {
    /// Asks for the class and purpose. `--lock` replaces `default_name`; the Lease defaults to the lock's name.
    pub(crate) fn new(
        choices: &'a Choices,
        namespace: &'a str,
        default_name: &'a str,
        lease: Option<&'a str>,
    ) -> Result<Self, InitError> {
        let name = choices.lock.as_deref().unwrap_or(default_name);
        if !is_dns_subdomain(name) || name.len() > MAX_NAME || !is_dns_label(namespace) {
            return Err(InitError::Invalid(format!(
                "{:?} is not a valid namespace and name for a lock: pass --lock with at most {MAX_NAME} of a-z, \
                 0-9, '-' and '.'",
                format!("{namespace}/{name}")
            )));
        }

        let class = choices.class.ok_or_else(|| {
            let new_lock = choices.lock.as_ref().map(|name| format!("Lock {name} is new. "));
            Flag::Class.ask(format!(
                "{}Would two instances at once corrupt data (CorrectnessCritical), or only waste work \
                 (EfficiencyOnly)?",
                new_lock.unwrap_or_default()
            ))
        })?;

        let purpose = choices.purpose.as_deref();
        if class == LockClass::CorrectnessCritical && purpose.is_none() {
            return Err(Flag::Purpose.ask(
                "In one sentence for the on-call engineer: what would two instances corrupt?",
            ));
        }

        Ok(Self {
            namespace,
            name,
            lease: lease.unwrap_or(name),
            source: None,
            class,
            purpose,
            now: choices.now,
        })
    }

    /// The lock that `--lock` names, if the workload's namespace has it and its coordinator is a Lease.
    pub(super) fn declared(facts: &'a WorkloadFacts, choices: &'a Choices) -> Option<Self> {
        let name = choices.lock.as_deref()?;
        let namespace = &*facts.id.namespace;
        let lease = facts
            .declared
            .iter()
            .filter(|(id, _)| *id.namespace == *namespace && *id.name == *name)
            .find_map(|(_, lease)| lease.as_deref())?;

        // Both names go into shell commands and manifests, and may come from an unchecked file.
        (is_dns_subdomain(name) && is_dns_subdomain(lease)).then_some(Self {
            namespace,
            name,
            lease,
            source: None,
            class: LockClass::CorrectnessCritical,
            purpose: None,
            now: choices.now,
        })
    }

    pub(super) const fn taken_in(self, source: &'a SourceLock) -> Self {
        Self {
            source: Some(source),
            ..self
        }
    }

    pub(super) fn is_critical(&self) -> bool {
        self.class == LockClass::CorrectnessCritical
    }

    /// Adds the manifest. `boundaries` are the lines that follow the name of the Lease, or the token.
    pub(super) fn declare(
        &self,
        facts: &WorkloadFacts,
        boundaries: &[String],
        output: &mut GeneratedFiles,
    ) -> Result<(), InitError> {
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
            |source| with_external_coordinator(&head, source),
        );
        text.extend(boundaries.iter().flat_map(|line| [line.as_str(), "\n"]));

        let observes = |document: &str| {
            parse_value(document).is_some_and(|value| value["spec"]["mode"] == "Observe")
        };
        if text.split("\n---\n").any(observes) {
            text = self.with_trial_annotation(&text);
        }

        text.split("\n---\n")
            .try_for_each(|document| self.check(document, facts))?;
        output.files.insert(0, (FILE, text));
        Ok(())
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

    /// Fails if the API server would reject a document, or if it would replace an existing declaration.
    fn check(&self, document: &str, facts: &WorkloadFacts) -> Result<(), InitError> {
        let value = parse_value(document).unwrap_or_default();
        let id = object_id(&value, &"".into());

        if let Some(error) = schema::check(&id.kind, &value).first() {
            return Err(InitError::Invalid(format!(
                "{id} would be invalid: {error}"
            )));
        }

        for (other, lease) in &facts.declared {
            let has_same_lease = self.source.is_none() && lease.as_deref() == Some(self.lease);
            if *other.namespace == *self.namespace && has_same_lease {
                return Err(InitError::Invalid(format!(
                    "{other} already declares Lease {:?}: edit that lock, or delete it first",
                    self.lease
                )));
            }
            if *other == id {
                return Err(InitError::Invalid(format!(
                    "{id} already exists: delete it first, or choose another name with --lock"
                )));
            }
        }

        Ok(())
    }

    pub(super) fn status_command(&self, choices: &Choices) -> String {
        let Self {
            namespace, name, ..
        } = self;
        format!(
            "fencedlock status {name} --namespace {namespace}{}",
            choices.context_flag("--context")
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

        output.step(
            format!("Switch to mode Enforce, and remove the annotation that quiets the audit, here and in {FILE}."),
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

/// The annotation that suppresses the audit's warning about mode Observe.
fn trial_annotation() -> String {
    format!("{}{}", suppress::PREFIX, BOUNDARY_NOT_PROVEN.id)
}

/// Renders a lock that also declares the calls in the application's code.
fn with_external_coordinator(head: &LockHead<'_>, source: &SourceLock) -> String {
    let mut head = head.to_string();
    if !source.references.is_empty() {
        let calls = yaml_quoted(&source.references.join(", "));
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

pub(super) fn add_apply_step(choices: &Choices, output: &mut GeneratedFiles) {
    output.step(
        "Apply the manifests. They refuse no write.",
        format!("{} apply --filename manifests", choices.kubectl()),
    );
}
