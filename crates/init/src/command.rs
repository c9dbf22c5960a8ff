//! Fences a workload without an election: its command runs under `fencedlock run`, and a guard in its
//! database checks the claim.

use fencedlock_core::api::{GuardMode, kinds::WriteBoundarySpecExt};
use fencedlock_store::catalogue::Catalogue;

use super::{
    choices::Choices,
    database::{self, Boundary},
    error::InitError,
    facts::WorkloadFacts,
    lock::{PlannedLock, add_apply_step},
    output::GeneratedFiles,
    patch, rbac, redis, schedule,
    tables::{Proposal, propose},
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
    if let Some(lock) = PlannedLock::declared(facts, choices).filter(|_| needs_patch) {
        return join(facts, &lock, choices);
    }
    let lock = PlannedLock::new(choices, &id.namespace, existing.unwrap_or(&id.name), None)?;
    // The suffix avoids a clash with the workload's existing RBAC objects and Secrets, which often have the
    // lock's name.
    let own_name = format!("{}-fencedlock", lock.name);
    let mut output = GeneratedFiles::default();

    let mut permissions = plan_worker(facts, &lock, &own_name, choices, &mut output)?;
    output.notes.extend(facts.summary.other_locks.iter().map(|system| {
        format!("It also takes a lock in {system}. To fence that lock instead of adding a Lease, pass --source FILE:LINE.")
    }));

    let boundary = format!("{}-db", lock.name);
    let has_boundary = lock.is_critical() && !choices.no_boundary;
    let mut boundary_lines = Vec::new();
    if has_boundary {
        if needs_patch
            && choices.run_flag.is_none()
            && choices.redis_keys.is_none()
            && facts.pod_spec().to_string().contains("jdbc:postgresql:")
        {
            return Err(InitError::Invalid(format!(
                "{id} uses JDBC, which ignores PGOPTIONS: pass --claim-in-urls, or --no-pgoptions if it sets the \
                 claim itself"
            )));
        }
        let secret = choices.secret.as_deref().unwrap_or(&own_name);
        boundary_lines = plan_boundary(
            facts,
            &lock,
            (&boundary, secret),
            catalogue,
            choices,
            &mut output,
        )?;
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
        let trial = if choices.redis_keys.is_some() {
            "Find out which applications use the users that can write the keys"
        } else {
            "Let every application that writes the tables run"
        };
        lock.add_enforce_steps(&boundary, trial, choices, &mut output);
    }
    Ok(output)
}

/// Puts a further workload under a lock that exists, and so behind its boundaries.
fn join(
    facts: &WorkloadFacts,
    lock: &PlannedLock<'_>,
    choices: &Choices,
) -> Result<GeneratedFiles, InitError> {
    let mut output = GeneratedFiles::default();
    let own_name = format!("{}-{}-fencedlock", lock.name, facts.id.name);
    let permissions = plan_worker(facts, lock, &own_name, choices, &mut output)?;
    output.files.insert(0, ("manifests/rbac.yaml", permissions));

    output.notes.push(format!(
        "The lock {} exists, so this workload joins it. Only one of the lock's workloads runs at a time, and the \
         others wait. Its boundaries must list this workload's role, and everything that it writes.",
        lock.name
    ));
    output.notes.push(format!(
        "When you remove the lock, also apply {UNDO_PATCH} to this workload, and delete these manifests."
    ));

    add_apply_step(choices, &mut output);
    add_patch_step(facts, choices, &mut output);
    output.step(
        "Let the workload run, and read the lock's status.",
        lock.status_command(choices),
    );
    Ok(output)
}

/// Adds the workload's patches to `output`, and returns the manifest of its permissions, which are named `own_name`.
fn plan_worker(
    facts: &WorkloadFacts,
    lock: &PlannedLock<'_>,
    own_name: &str,
    choices: &Choices,
    output: &mut GeneratedFiles,
) -> Result<String, InitError> {
    let id = &facts.id;
    let needs_patch = facts.summary.run_locks.is_empty();
    let needs_account = needs_patch && facts.summary.service_account == "default";
    let new_account = needs_account.then_some(own_name);
    let permissions = rbac::worker(
        lock,
        own_name,
        new_account.unwrap_or(&facts.summary.service_account),
        needs_account,
    );
    if needs_patch {
        let patch = patch::render(facts, choices, lock.name, new_account, &mut output.notes)?;
        output
            .files
            .extend([(PATCH, patch.text), (UNDO_PATCH, patch.undo)]);
        output.notes.push(format!(
            "Keep {UNDO_PATCH}, which reverses {PATCH}. The manual's page on leaving says when to apply it."
        ));
    } else {
        output.notes.push(format!(
            "{id} already runs under fencedlock run, so it needs no patch."
        ));
    }
    Ok(permissions)
}

/// Adds the boundary's files, notes and first step to `output`, and returns its lines.
fn plan_boundary(
    facts: &WorkloadFacts,
    lock: &PlannedLock<'_>,
    (name, secret): (&str, &str),
    catalogue: Option<&Catalogue>,
    choices: &Choices,
    output: &mut GeneratedFiles,
) -> Result<Vec<String>, InitError> {
    if let Some(keys) = &choices.redis_keys {
        output.notes.extend(redis::login_note(facts));
        return redis::plan(lock, (name, secret), keys, catalogue, choices, output);
    }
    let mut proposal = propose(catalogue, choices)?;
    if choices.tables.is_empty() {
        leave_to_other_locks(facts, choices, &mut proposal, output)?;
    }
    let claim_interval = schedule::expected_claim_interval(&facts.workload);
    let planned = Boundary {
        name,
        secret,
        mode: GuardMode::Observe,
        claim_interval,
        proposal: &proposal,
    };
    let lines = database::plan(lock, &planned, catalogue, choices, output)?;
    output
        .notes
        .push(choices.database_type.dialect().claim_delivery.to_owned());
    Ok(lines)
}

/// Leaves out the tables that only the owner of another lock with the same writer may write. Fails if the two locks
/// would refuse each other's workers.
fn leave_to_other_locks(
    facts: &WorkloadFacts,
    choices: &Choices,
    proposal: &mut Proposal,
    output: &mut GeneratedFiles,
) -> Result<(), InitError> {
    let of_type = facts
        .boundaries
        .iter()
        .filter(|spec| spec.type_ == choices.database_type.boundary_type());
    let mut taken = Vec::new();
    for spec in of_type {
        let Some(other) = spec
            .sql_tables()
            .filter(|sql| sql.writers.contains(&proposal.writer))
        else {
            continue;
        };
        for table in other.exclusive {
            if proposal
                .tables
                .remove(&(table.schema.clone(), table.name.clone()))
            {
                taken.push(format!("{}.{}", table.schema, table.name));
            }
        }

        let has_common_table = proposal
            .tables
            .iter()
            .any(|(schema, name)| other.includes(schema, name));
        let is_shared_by_both = other.shared_with.contains(&proposal.writer)
            && proposal.shared_with.contains(&proposal.writer);
        if proposal.tables.is_empty() || has_common_table && !is_shared_by_both {
            return Err(InitError::Invalid(format!(
                "lock {lock} guards the tables that role {:?} writes, so its guard would refuse the workers of a second \
                 lock. Pass --lock {lock} to run this workload under that lock too, or give it a role of its own. If it \
                 writes other tables or another database, pass --table",
                proposal.writer,
                lock = spec.lock_ref.name
            )));
        }
    }

    output.notes.extend((!taken.is_empty()).then(|| {
        format!(
            "These tables are left out, because only the owner of another lock may write them: {}. If this workload \
             writes them, name that lock with --lock instead.",
            taken.join(", ")
        )
    }));
    Ok(())
}

/// The name of the lock under which the workload already runs.
fn existing_lock<'a>(
    facts: &'a WorkloadFacts,
    choices: &'a Choices,
) -> Result<Option<&'a str>, InitError> {
    let runs = &facts.summary.run_locks;
    if runs.is_empty() {
        return Ok(None);
    }
    let local = runs.iter().filter(|run| {
        run.namespace
            .as_deref()
            .is_none_or(|other| *other == *facts.id.namespace)
    });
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
    let counts = [
        "/spec/replicas",
        "/spec/parallelism",
        "/spec/jobTemplate/spec/parallelism",
    ];
    facts.is_autoscaled
        || &*facts.id.kind == "DaemonSet"
        || counts.iter().any(|pointer| {
            facts
                .workload
                .pointer(pointer)
                .and_then(serde_json::Value::as_i64)
                > Some(1)
        })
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
