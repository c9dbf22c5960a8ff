//! Fences a workload without an election: its command runs under `fencedlock run`, and a guard in its
//! database checks the claim.

use fencedlock_core::api::GuardMode;
use fencedlock_store::catalogue::Catalogue;

use super::{
    choices::Choices,
    database::{self, Boundary},
    error::InitError,
    facts::WorkloadFacts,
    lock::{PlannedLock, add_apply_step},
    output::GeneratedFiles,
    patch, rbac, schedule,
    tables::propose,
};

const PATCH: &str = "workload-patch.yaml";
const UNDO_PATCH: &str = "undo-patch.yaml";

pub(crate) fn plan(
    facts: &WorkloadFacts,
    catalogue: Option<&Catalogue>,
    choices: &Choices,
) -> Result<GeneratedFiles, InitError> {
    let id = &facts.id;
    let existing = existing_lock(facts, choices)?;
    let needs_patch = existing.is_none();
    if needs_patch && !choices.wrap && has_several_pods(facts) {
        return Err(InitError::Invalid(format!(
            "{id} runs several pods, and no leader election was found. If it has one, pass --lease. If its code \
             takes a lock, pass --source FILE:LINE, which fencedlock audit prints. To let only one pod work at a time, pass --wrap"
        )));
    }
    let lock = PlannedLock::new(choices, &id.namespace, existing.unwrap_or(&id.name), None)?;
    // The suffix avoids a clash with the workload's existing RBAC objects and Secrets, which often have the
    // lock's name.
    let own_name = format!("{}-fencedlock", lock.name);
    let mut output = GeneratedFiles::default();

    let needs_account = needs_patch && facts.summary.service_account == "default";
    let new_account = needs_account.then_some(own_name.as_str());
    let mut permissions =
        rbac::worker(&lock, &own_name, new_account.unwrap_or(&facts.summary.service_account), needs_account);
    if needs_patch {
        let patch = patch::render(facts, choices, lock.name, new_account, &mut output.notes)?;
        output.files.extend([(PATCH, patch.text), (UNDO_PATCH, patch.undo)]);
        output.notes.push(format!(
            "Keep {UNDO_PATCH}, which reverses {PATCH}. The manual's page on leaving says when to apply it."
        ));
    } else {
        output.notes.push(format!("{id} already runs under fencedlock run, so it needs no patch."));
    }
    output.notes.extend(facts.summary.other_locks.iter().map(|system| {
        format!("It also takes a lock in {system}. To fence that lock instead of adding a Lease, pass --source FILE:LINE.")
    }));

    let boundary = format!("{}-db", lock.name);
    let has_boundary = lock.is_critical() && !choices.no_boundary;
    let mut boundary_lines = Vec::new();
    if has_boundary {
        if needs_patch
            && choices.run_flag.is_none()
            && facts.pod_spec().to_string().contains("jdbc:postgresql:")
        {
            return Err(InitError::Invalid(format!(
                "{id} uses JDBC, which ignores PGOPTIONS: pass --claim-in-urls, or --no-pgoptions if it sets the \
                 claim itself"
            )));
        }
        let secret = choices.secret.as_deref().unwrap_or(&own_name);
        let planned = Boundary {
            name: &boundary,
            secret,
            mode: GuardMode::Observe,
            claim_interval: schedule::expected_claim_interval(&facts.workload),
            proposal: &propose(catalogue, choices)?,
        };
        boundary_lines = database::plan(&lock, &planned, catalogue, choices, &mut output)?;
        output.notes.push(choices.database_type.dialect().claim_delivery.to_owned());
        permissions.push_str("---\n");
        permissions.push_str(&rbac::secret_reader(
            &lock,
            &format!("{own_name}-db"),
            secret,
            &choices.operator,
        ));
    } else if lock.is_critical() {
        output.notes.push(
            "The lock is Unenforced until it has a WriteBoundary: see the manual's page on declaring \
             a lock."
                .to_owned(),
        );
    }
    output.files.insert(0, ("manifests/rbac.yaml", permissions));
    lock.declare(facts, &boundary_lines, &mut output)?;

    add_apply_step(choices, &mut output);
    if needs_patch {
        add_patch_step(facts, choices, &mut output);
    }
    if has_boundary {
        lock.add_enforce_steps(
            &boundary,
            "Let every application that writes the tables run",
            choices,
            &mut output,
        );
    }
    Ok(output)
}

/// The name of the lock under which the workload already runs.
fn existing_lock<'a>(facts: &'a WorkloadFacts, choices: &'a Choices) -> Result<Option<&'a str>, InitError> {
    let runs = &facts.summary.run_locks;
    if runs.is_empty() {
        return Ok(None);
    }
    let local =
        runs.iter().filter(|run| run.namespace.as_deref().is_none_or(|other| *other == *facts.id.namespace));
    let chosen = choices.lock.as_deref();
    let mut names = local.filter_map(|run| run.name.as_deref().or(chosen));
    names.find(|name| chosen.is_none_or(|chosen| chosen == *name)).map(Some).ok_or_else(|| {
        InitError::Invalid(format!(
            "{} already uses fencedlock run: --lock must name its lock, which must be in the workload's namespace",
            facts.id
        ))
    })
}

fn has_several_pods(facts: &WorkloadFacts) -> bool {
    let counts = ["/spec/replicas", "/spec/parallelism", "/spec/jobTemplate/spec/parallelism"];
    facts.is_autoscaled
        || &*facts.id.kind == "DaemonSet"
        || counts
            .iter()
            .any(|pointer| facts.workload.pointer(pointer).and_then(serde_json::Value::as_i64) > Some(1))
}

fn add_patch_step(facts: &WorkloadFacts, choices: &Choices, output: &mut GeneratedFiles) {
    let id = &facts.id;
    let kubectl = choices.kubectl();
    let patch = format!("--type json --patch-file {PATCH}");
    if &*id.kind == "Job" {
        output.step(
            "A Job's pod template is immutable: patch its manifest, and create it again from the result.",
            format!("{kubectl} patch --local --filename MANIFEST {patch} --output yaml"),
        );
    } else {
        output.step(
            "Patch the workload. Make the same change in its source, or the next deployment undoes it.",
            format!(
                "{kubectl} patch {} {} --namespace {} {patch}",
                id.kind.to_ascii_lowercase(),
                id.name,
                id.namespace
            ),
        );
    }
}
