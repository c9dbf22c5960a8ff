//! Adds what a fence needs to an existing declaration. The declaration stays where it is kept: the cluster gets a
//! patch, and its file a diff. Only one that has no manifest joins the generated manifests.

use fencedlock_audit::inventory::Declarations;
use fencedlock_core::util::{text::shell_quoted, yaml::parse_value};
use fencedlock_source::SiteDeclaration;
use serde_json::{Value, json};

use super::{
    choices::Choices,
    declaration::{Declaration, LAST_APPLIED},
    error::InitError,
    facts::WorkloadFacts,
    output::GeneratedFiles,
    yaml_edit,
};

const PATCH: &str = "lock-patch.yaml";
const DIFF: &str = "lock.diff";
/// The whole result. No tool takes a file with this extension for one of a directory's manifests.
pub(super) const PREVIEW: &str = "extended-lock.txt";

/// The commands that put the generated declarations into effect.
pub(crate) struct Apply {
    commands: Vec<String>,
    /// Further sentences for the step's description, each after a space.
    remarks: String,
    /// The description and command of the step that changes the declaration's file.
    edit: Option<(String, String)>,
}

impl Apply {
    /// Applies the generated manifests, and nothing else.
    pub(super) fn manifests(choices: &Choices) -> Self {
        Self {
            commands: vec![format!("{} apply --filename manifests", choices.kubectl())],
            remarks: String::new(),
            edit: None,
        }
    }

    pub(super) fn and_then(mut self, command: String) -> Self {
        self.commands.push(command);
        self
    }

    pub(super) fn add_steps(self, description: &str, output: &mut GeneratedFiles) {
        output.step(
            format!("{description}{}", self.remarks),
            self.commands.join(" && "),
        );
        output.steps.extend(self.edit);
    }
}

/// A declaration, and what is added to it.
pub(super) struct Extension<'a> {
    declaration: &'a Declaration,
    /// The parts of a new declaration that the existing one may lack.
    additions: Value,
    extended: Value,
}

impl<'a> Extension<'a> {
    /// `wanted` is the declaration that a new lock would get.
    pub(super) fn new(
        declaration: &'a Declaration,
        mut wanted: Value,
        facts: &WorkloadFacts,
    ) -> Result<Self, InitError> {
        require_listed_boundaries(declaration, facts)?;

        if let Some(annotations) = wanted["metadata"]["annotations"].as_object_mut() {
            annotations
                .retain(|key, _| key != Declarations::ANNOTATION || !declaration.names(&facts.id));
        }
        let mut extension = Self {
            declaration,
            extended: extend(&declaration.value, &wanted),
            additions: wanted,
        };

        if extension.changes_coordinator() {
            require_free_coordinator(declaration, facts)?;
            extension.raise_floor();
        }
        Ok(extension)
    }

    pub(super) fn changes_nothing(&self) -> bool {
        self.extended == self.declaration.value
    }

    /// Whether the epochs will come from another source.
    fn changes_coordinator(&self) -> bool {
        let differs = |path| self.declaration.value.pointer(path) != self.extended.pointer(path);
        let had_one = self.declaration.lease().is_some() || self.declaration.is_external();
        had_one
            && (differs("/spec/coordinator/lease/name")
                || differs("/spec/coordinator/external/epochs"))
    }

    /// Whether a database starts to issue the epochs. Unlike the operator, it does not continue after `status.epoch`.
    fn moves_to_database(&self) -> bool {
        self.changes_coordinator() && self.extended["spec"]["coordinator"]["external"].is_object()
    }

    fn floor(&self) -> u64 {
        self.extended["spec"]["epochFloor"]
            .as_u64()
            .unwrap_or_default()
    }

    fn raise_floor(&mut self) {
        let issued = self.declaration.value["status"]["epoch"]
            .as_u64()
            .unwrap_or_default();
        if self.moves_to_database() && issued > self.floor() {
            self.additions["spec"]["epochFloor"] = issued.into();
            self.extended = extend(&self.declaration.value, &self.additions);
        }
    }

    /// The extended declaration, without what only the cluster records.
    pub(super) fn manifest(&self) -> Value {
        let mut manifest = self.extended.clone();
        set(
            &mut manifest,
            &["metadata", "namespace"],
            json!(*self.declaration.id.namespace),
        );

        remove(&mut manifest, "", "status");
        remove(&mut manifest, "/metadata/annotations", LAST_APPLIED);
        for field in [
            "uid",
            "resourceVersion",
            "generation",
            "creationTimestamp",
            "managedFields",
        ] {
            remove(&mut manifest, "/metadata", field);
        }

        if self.declaration.is_in_cluster() {
            // Applying these again would undo a later revocation or recovery.
            remove(&mut manifest, "/spec", "revoke");
            if self.floor() == 0 {
                remove(&mut manifest, "/spec", "epochFloor");
            }
            remove(&mut manifest, "/spec", "discovered");
        }
        manifest
    }

    /// Adds the files and notes for the change. `output` must have its manifests already.
    pub(super) fn add_files(&self, choices: &Choices, output: &mut GeneratedFiles) -> Apply {
        let mut apply = Apply::manifests(choices);
        if !output
            .files
            .iter()
            .any(|(path, _)| path.starts_with("manifests/"))
        {
            apply.commands.clear();
        }
        output.advice.extend(self.coordinator_advice());
        output.notes.extend(self.contract_note());

        let is_adopted = self.declaration.is_only_in_cluster();
        if !is_adopted {
            output.files.push((PREVIEW, self.preview()));
        }
        if self.declaration.is_in_cluster() && self.changes_nothing() {
            return apply;
        }

        if self.changes_coordinator() {
            // The new boundary does not fit the former coordinator.
            apply.commands.insert(0, self.add_change(choices, output));
        } else if !is_adopted {
            // Once a critical lock lists a boundary, it takes acceptrisk to go back.
            apply.commands.push(self.add_change(choices, output));
        }

        if self.moves_to_database() && self.declaration.lease().is_some() {
            apply.commands.insert(0, self.epoch_check(choices));
            apply.remarks += " The first command fails if the Lease has had an owner that init does not know of: then \
                              run init again, without --filename.";
        }
        if !is_adopted && !self.changes_nothing() {
            self.add_edit(&mut apply, output);
        }
        apply
    }

    fn preview(&self) -> String {
        let mut manifest = self.manifest();
        // `kubectl apply` otherwise removes only a field that it has set.
        for kind in ["lease", "external"] {
            let has = |lock: &Value| lock["spec"]["coordinator"][kind].is_object();
            if has(&self.declaration.value) && !has(&manifest) {
                set(&mut manifest, &["spec", "coordinator", kind], Value::Null);
            }
        }

        format!(
            "# The declaration after the steps of README.md. Do not add this copy to your manifests.\n{}",
            yaml_edit::render(&manifest)
        )
    }

    /// Returns the command that changes the lock in the cluster, and adds its patch.
    fn add_change(&self, choices: &Choices, output: &mut GeneratedFiles) -> String {
        let (id, kubectl) = (&self.declaration.id, choices.kubectl());
        if !self.declaration.is_in_cluster() {
            return format!("{kubectl} apply --filename {PREVIEW}");
        }

        let patch = yaml_edit::merge_patch(&self.declaration.value, &self.extended);
        let text = format!("# A merge patch for {id}.\n{}", yaml_edit::render(&patch));
        output.files.push((PATCH, text));
        format!(
            "{kubectl} patch fencedlock {} --namespace {} --type merge --patch-file {PATCH}",
            id.name, id.namespace
        )
    }

    /// The command that fails if the lock has issued an epoch above the floor.
    fn epoch_check(&self, choices: &Choices) -> String {
        let id = &self.declaration.id;
        format!(
            "epoch=$({} get fencedlock {} --namespace {} --ignore-not-found --output 'jsonpath={{.status.epoch}}') \
             && test \"0$epoch\" -le {}",
            choices.kubectl(),
            id.name,
            id.namespace,
            self.floor()
        )
    }

    /// Adds the step that changes the declaration's file, or else asks the user to change it.
    fn add_edit(&self, apply: &mut Apply, output: &mut GeneratedFiles) {
        let documents: Vec<_> = self.declaration.documents().collect();
        if let [document] = documents[..]
            && let Some(old) = &document.text
            && let Some(value) = parse_value(old)
            && let Some(new) = yaml_edit::edit(old, &extend(&value, &self.additions))
        {
            output
                .files
                .push((DIFF, yaml_edit::diff(document.line, old, &new)));
            apply.edit = Some((
                "Make the same change in the lock's manifest.".to_owned(),
                format!(
                    "patch {} {DIFF}",
                    shell_quoted(&document.file.to_string_lossy())
                ),
            ));
            return;
        }

        let places: Vec<_> = documents.iter().map(|document| document.place()).collect();
        let source = if places.is_empty() {
            "its source".to_owned()
        } else {
            places.join(" or ")
        };
        let change = if self.declaration.is_in_cluster() {
            PATCH
        } else {
            PREVIEW
        };
        apply.remarks.extend([
            " That changes the lock as ",
            change,
            " shows. Make the same change in ",
            &source,
            ", or the next deployment may undo it.",
        ]);
    }

    fn coordinator_advice(&self) -> Option<String> {
        let describe = |lock: &Value| {
            let coordinator = &lock["spec"]["coordinator"];
            match coordinator["lease"]["name"].as_str() {
                Some(lease) => format!("Lease {lease}"),
                None => coordinator["external"]["system"]
                    .as_str()
                    .unwrap_or_default()
                    .to_owned(),
            }
        };

        let [old, new] = [&self.declaration.value, &self.extended].map(describe);
        (self.changes_coordinator() && old != new).then(|| {
            format!("Its coordinator changes from {old} to {new}. Its epochs continue to rise.")
        })
    }

    fn contract_note(&self) -> Option<String> {
        let contract = &self.extended["spec"]["contract"];
        (*contract != self.declaration.value["spec"]["contract"]).then(|| {
            format!("The lock's contract becomes {contract}, which the new boundary requires.")
        })
    }
}

/// Fails if the files lack a boundary of the lock, which the new one might duplicate or replace.
fn require_listed_boundaries(lock: &Declaration, facts: &WorkloadFacts) -> Result<(), InitError> {
    let is_unknown = |name: &&str| facts.existing.boundary(&lock.id.namespace, name).is_none();
    match lock.listed_boundaries().find(is_unknown) {
        Some(name) if !lock.is_in_cluster() => Err(InitError::Invalid(format!(
            "{} lists WriteBoundary {name:?}, which is not in the input: pass its file with --filename, or remove it \
             from spec.writeBoundaries if it does not exist",
            lock.id
        ))),
        _ => Ok(()),
    }
}

/// Fails if a guard or a worker relies on the lock's present coordinator.
fn require_free_coordinator(lock: &Declaration, facts: &WorkloadFacts) -> Result<(), InitError> {
    let is_own = lock.names(&facts.id)
        || facts
            .source
            .as_ref()
            .is_some_and(|source| !source.calls_declared_by(lock).is_empty());
    // Other workloads can keep their lock in the code, and adopt the database's epochs later.
    let keeps_service = lock.is_external() && facts.source.is_some();

    let obstacle = if let Some(guard) = facts.existing.guard_of(lock) {
        format!("{} relies on the present one", guard.describe())
    } else if let Some(user) = facts.lease_user(lock) {
        format!("{user} uses its Lease")
    } else if lock.lease().is_some() && lock.value["status"]["grant"].is_object() {
        "its Lease has an owner".to_owned()
    } else if lock.is_service_of_source() && !keeps_service {
        format!(
            "its annotation {} names calls of the present one",
            SiteDeclaration::ANNOTATION
        )
    } else if lock.names_other_than(&facts.id) && !keeps_service {
        format!(
            "its annotation {} names other workloads",
            Declarations::ANNOTATION
        )
    } else if lock.lease().is_some() && !is_own {
        format!(
            "its annotation {} does not name this workload",
            Declarations::ANNOTATION
        )
    } else {
        return Ok(());
    };

    Err(InitError::Invalid(format!(
        "{} would need another coordinator, but {obstacle}. If this is another lock, pass --lock with a new name",
        lock.id
    )))
}

/// Adds what `lock` lacks of `additions`.
fn extend(lock: &Value, additions: &Value) -> Value {
    let mut extended = lock.clone();
    let (old, new) = (&lock["spec"], &additions["spec"]);

    for (key, value) in additions["metadata"]["annotations"]
        .as_object()
        .into_iter()
        .flatten()
    {
        let is_list =
            [Declarations::ANNOTATION, SiteDeclaration::ANNOTATION].contains(&key.as_str());
        let value = match (
            lock["metadata"]["annotations"][key].as_str(),
            value.as_str(),
        ) {
            (Some(old), Some(new)) if is_list && !old.is_empty() => format!("{old}, {new}").into(),
            (Some(_), _) if !is_list => continue,
            _ => value.clone(),
        };
        set(&mut extended, &["metadata", "annotations", key], value);
    }

    let is_unset = |field: &&str| old[*field].as_str().is_none_or(str::is_empty);
    for field in ["class", "purpose"]
        .into_iter()
        .filter(is_unset)
        .chain(["contract", "epochFloor"])
    {
        if let Some(value) = new.get(field) {
            set(&mut extended, &["spec", field], value.clone());
        }
    }

    let mut listed = old["writeBoundaries"]
        .as_array()
        .cloned()
        .unwrap_or_default();
    for name in new["writeBoundaries"].as_array().into_iter().flatten() {
        if !listed.contains(name) {
            listed.push(name.clone());
            set(&mut extended, &["spec", "writeBoundaries"], json!(listed));
        }
    }

    extend_coordinator(&mut extended, &new["coordinator"]);
    extended
}

/// Replaces a coordinator of the other kind. A lock service keeps its description.
fn extend_coordinator(lock: &mut Value, wanted: &Value) {
    let Some((kind, fields)) = wanted.as_object().and_then(|kinds| kinds.iter().next()) else {
        return;
    };

    let old = lock["spec"]["coordinator"][kind].clone();
    if !old.is_object() {
        return set(lock, &["spec", "coordinator"], wanted.clone());
    }

    for (field, value) in fields.as_object().into_iter().flatten() {
        if kind == "lease" || old[field].is_null() {
            set(lock, &["spec", "coordinator", kind, field], value.clone());
        }
    }
}

/// Sets a field, and creates its parents. A file may have any type in their place.
fn set(object: &mut Value, path: &[&str], value: Value) {
    let field = path.iter().fold(object, |parent, key| {
        if !parent.is_object() {
            *parent = json!({});
        }
        &mut parent[*key]
    });
    *field = value;
}

fn remove(object: &mut Value, parent: &str, key: &str) {
    if let Some(fields) = object.pointer_mut(parent).and_then(Value::as_object_mut) {
        fields.shift_remove(key);
    }
}
