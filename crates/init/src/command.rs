//! Fences a workload without an election: its command runs under `fencedlock run`, and a guard in its
//! database checks the claim.

use fencedlock_core::api::{BoundaryType, GuardMode, LockClass, SqlTables, WriteBoundarySpec};
use fencedlock_store::catalogue::Catalogue;

use super::{
    choices::{Choices, DatabaseType},
    database::{self, Boundary},
    declaration::{Declaration, ExistingBoundary},
    error::InitError,
    extend::Apply,
    facts::WorkloadFacts,
    find::{Wanted, find},
    lock::{PlannedLock, add_apply_steps},
    migrated,
    output::GeneratedFiles,
    patch, rbac, redis,
    tables::{Proposal, propose},
};

const PATCH: &str = "workload-patch.yaml";
const UNDO_PATCH: &str = "undo-patch.yaml";

pub(crate) fn plan(
    facts: &WorkloadFacts,
    catalogue: Option<&Catalogue>,
    choices: &Choices,
) -> Result<GeneratedFiles, InitError> {
    let running = existing_lock(facts, choices)?;
    let found = find(facts, choices, Wanted::Command(running))?;
    migrated::refuse_without_source(catalogue, found.namespace, found.name)?;
    if running.is_none() {
        refuse_several_pods(facts, choices)?;
    }

    let lock = PlannedLock::new(choices, found, None)?;
    let Some(declaration) = lock.declaration else {
        return fence(facts, &lock, catalogue, choices);
    };
    if facts.elects_on(declaration) && running.is_none() {
        return Err(InitError::Invalid(format!(
            "{} elects a leader on the Lease of {}, so fencedlock run would compete with it: omit --wrap, or pass \
             --lock with a new name",
            facts.id, declaration.id
        )));
    }
    if declaration.lease().is_none() || running.is_some() {
        lock.require_need_of_fence(choices)?;
    }

    let store = named_store(catalogue, choices);
    let fenced_by = fenced_by(&lock.boundaries(facts), store);
    let can_join = running.is_none() && declaration.lease().is_some();
    match fenced_by {
        Some(_) if can_join => join(facts, &lock, choices),
        Some(boundary) => Err(lock.already_fenced(boundary)),
        None if can_join && is_second_job(facts, declaration, store, choices) => {
            join(facts, &lock, choices)
        }
        None => fence(facts, &lock, catalogue, choices),
    }
}

/// The store that the flags or the database's URL name.
fn named_store(catalogue: Option<&Catalogue>, choices: &Choices) -> Option<BoundaryType> {
    let is_named = catalogue.is_some()
        || choices.redis_keys.is_some()
        || choices.database_type != DatabaseType::Postgres
        || choices.writer_role.is_some()
        || !choices.tables.is_empty();
    is_named.then(|| store_type(choices))
}

fn store_type(choices: &Choices) -> BoundaryType {
    if choices.redis_keys.is_some() {
        BoundaryType::Redis
    } else {
        choices.database_type.boundary_type()
    }
}

/// The boundary that leaves no room for a new one: that of a controller or of `store`, which by default is any.
fn fenced_by<'a>(
    boundaries: &[&'a ExistingBoundary],
    store: Option<BoundaryType>,
) -> Option<&'a ExistingBoundary> {
    boundaries.iter().copied().find(|boundary| {
        boundary.has_type(BoundaryType::ServiceAccount)
            || store.map_or_else(|| boundary.is_guarded(), |store| boundary.has_type(store))
    })
}

/// Whether the workload only joins a lock that is set up for others.
fn is_second_job(
    facts: &WorkloadFacts,
    lock: &Declaration,
    store: Option<BoundaryType>,
    choices: &Choices,
) -> bool {
    if lock.names(&facts.id) || lock.class().is_none() {
        return false;
    }

    let is_used = lock.names_other_than(&facts.id) || facts.lease_user(lock).is_some();
    let has_boundary = lock.listed_boundaries().next().is_some();
    let asks_for_fence =
        store.is_some() || (!has_boundary && choices.class == Some(LockClass::CorrectnessCritical));

    facts.existing.guard_of(lock).is_some()
        || lock.class() == Some(LockClass::EfficiencyOnly)
        || ((is_used || has_boundary) && !asks_for_fence)
}

/// Declares or extends the lock, with a new boundary if it needs one.
fn fence(
    facts: &WorkloadFacts,
    lock: &PlannedLock<'_>,
    catalogue: Option<&Catalogue>,
    choices: &Choices,
) -> Result<GeneratedFiles, InitError> {
    let needs_patch = facts.summary.run_locks.is_empty();
    let mut output = GeneratedFiles::default();

    let mut permissions =
        plan_worker(facts, lock, &worker_name(facts, lock), choices, &mut output)?;
    if needs_patch
        && facts.is_long_running
        && lock.declaration.and_then(Declaration::lease).is_some()
    {
        output.notes.push(format!(
            "fencedlock run will acquire the declared Lease. If the workload itself elects a leader on it, delete \
             these files, and run init again with --lease {}.",
            lock.lease
        ));
    }
    output.notes.extend(facts.summary.other_locks.iter().map(|system| {
        format!("It also takes a lock in {system}. To fence that lock instead of adding a Lease, pass --source FILE:LINE.")
    }));

    let stem = lock.stem(facts, store_type(choices));
    let (boundary, own_name) = (format!("{stem}-db"), format!("{stem}-fencedlock"));
    let has_boundary = lock.is_critical() && !choices.no_boundary;
    let mut boundary_lines = Vec::new();
    if has_boundary {
        if needs_patch && choices.redis_keys.is_none() {
            require_claim_delivery(facts, choices)?;
        }

        let secret = choices.secret.as_deref().unwrap_or(&own_name);
        boundary_lines = plan_boundary(
            facts,
            lock,
            (&boundary, secret),
            catalogue,
            choices,
            &mut output,
        )?;

        permissions.push_str("---\n");
        permissions.push_str(&rbac::secret_reader(
            lock,
            &format!("{own_name}-db"),
            secret,
            &choices.operator,
        ));
    } else if lock.is_critical() && lock.boundaries(facts).is_empty() {
        output.notes.push(
            "The lock is Unenforced until it has a WriteBoundary: see the manual's page on declaring \
             a lock."
                .to_owned(),
        );
    }

    output.files.insert(0, ("manifests/rbac.yaml", permissions));
    let apply = lock.declare(facts, &boundary_lines, choices, &mut output)?;

    add_apply_steps(apply, &mut output);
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

/// The name of the worker's permissions, which must not replace those of the lock's other workloads.
///
/// The suffix avoids a clash with the workload's existing RBAC objects, which often have the lock's name.
fn worker_name(facts: &WorkloadFacts, lock: &PlannedLock<'_>) -> String {
    let is_shared = |lock: &Declaration| {
        lock.names_other_than(&facts.id)
            || facts.lease_user(lock).is_some_and(|user| *user != facts.id)
    };
    if lock.declaration.is_some_and(is_shared) {
        joiner_name(facts, lock)
    } else {
        format!("{}-fencedlock", lock.name)
    }
}

fn joiner_name(facts: &WorkloadFacts, lock: &PlannedLock<'_>) -> String {
    format!("{}-{}-fencedlock", lock.name, facts.id.name)
}

/// Fails for a workload with several pods, unless `--wrap` confirms that only one may work at a time.
fn refuse_several_pods(facts: &WorkloadFacts, choices: &Choices) -> Result<(), InitError> {
    let id = &facts.id;
    if !choices.wrap && has_several_pods(facts) {
        return Err(InitError::Invalid(format!(
            "{id} runs several pods, and no leader election was found. If it has one, pass --lease. If its code \
             takes a lock, pass --source FILE:LINE, which fencedlock audit prints. To let only one pod work at a time, pass --wrap"
        )));
    }
    Ok(())
}

/// Fails if the workload is known to use a driver that would not send its claim.
fn require_claim_delivery(facts: &WorkloadFacts, choices: &Choices) -> Result<(), InitError> {
    if choices.run_flag.is_none() && facts.pod_spec().to_string().contains("jdbc:postgresql:") {
        return Err(InitError::Invalid(format!(
            "{} uses JDBC, which ignores PGOPTIONS: pass --claim-in-urls, or --no-pgoptions if it sets the claim itself",
            facts.id
        )));
    }
    Ok(())
}

/// Puts a further workload under a lock that exists, and so behind its boundaries.
fn join(
    facts: &WorkloadFacts,
    lock: &PlannedLock<'_>,
    choices: &Choices,
) -> Result<GeneratedFiles, InitError> {
    let boundaries: Vec<_> = facts
        .boundaries()
        .filter(|spec| spec.lock_ref.name == lock.name)
        .collect();
    if let Some(obstacle) = obstacle_to_joining(&boundaries, choices) {
        return Err(InitError::Invalid(format!(
            "--lock: {} cannot join the existing lock {}, because {obstacle}. Change that lock, or choose another name",
            facts.id, lock.name
        )));
    }

    let has_type = |type_| boundaries.iter().any(|spec| spec.type_ == type_);
    if has_type(BoundaryType::Postgres) {
        require_claim_delivery(facts, choices)?;
    }

    let mut output = GeneratedFiles::default();
    output
        .notes
        .extend(redis::login_note(facts).filter(|_| has_type(BoundaryType::Redis)));

    if boundaries
        .iter()
        .any(|spec| spec.mode == Some(GuardMode::Enforce))
    {
        output.notes.push("The lock is in mode Enforce, so watch the workload's first run: a write without the claim fails.".to_owned());
    }

    let permissions = plan_worker(facts, lock, &joiner_name(facts, lock), choices, &mut output)?;
    output.files.insert(0, ("manifests/rbac.yaml", permissions));

    output.notes.push(format!(
        "The lock {} exists, so this workload joins it. Only one of the lock's workloads runs at a time, and the \
         others wait. Its boundaries are unchanged, and must list this workload's role, and everything that it writes.",
        lock.name
    ));
    output.notes.push(format!(
        "When you remove the lock, also apply {UNDO_PATCH} to this workload, and delete these manifests."
    ));
    lock.add_declaration_notes(choices, &mut output);

    add_apply_steps(Apply::manifests(choices), &mut output);
    add_patch_step(facts, choices, &mut output);
    output.step(
        "Let the workload run, and read the lock's status.",
        lock.status_command(choices),
    );
    Ok(output)
}

/// Why a lock with these boundaries would not fence the workload as the flags ask.
fn obstacle_to_joining(boundaries: &[&WriteBoundarySpec], choices: &Choices) -> Option<String> {
    if boundaries
        .iter()
        .any(|spec| spec.fenced_account().is_some())
    {
        return Some("it belongs to a controller, which never releases it".to_owned());
    }

    let databases: Vec<_> = boundaries
        .iter()
        .filter_map(|spec| spec.sql_tables())
        .collect();
    let has_role = |role: &&String| databases.iter().any(|sql| sql.writers.contains(role));
    let has_table = |table: &&String| {
        databases.iter().any(|sql| match table.split_once('.') {
            Some((schema, name)) => sql.includes(schema, name),
            None => sql.names().any(|(schema, _)| sql.includes(schema, table)),
        })
    };
    let has_keys = |keys: &&String| {
        boundaries
            .iter()
            .any(|spec| spec.guarded_entries().contains(keys))
    };

    let missing = choices
        .writer_role
        .iter()
        .find(|role| !has_role(role))
        .or_else(|| choices.tables.iter().find(|table| !has_table(table)))
        .or_else(|| {
            choices
                .redis_keys
                .iter()
                .flatten()
                .find(|keys| !has_keys(keys))
        })?;
    Some(format!("its boundaries do not list {missing:?}"))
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
    } else if let Some(other) = rival_lock(facts, choices, &proposal) {
        // The user has named the tables, and they may be in another database.
        output
            .notes
            .insert(0, format!("WARNING: {}.", describe_rival(other, &proposal)));
    }

    let planned = Boundary {
        name,
        secret,
        mode: GuardMode::Observe,
        is_scheduled: facts.is_scheduled(),
        proposal: &proposal,
    };

    let lines = database::plan(lock, &planned, catalogue, choices, output)?;
    output
        .notes
        .push(choices.database_type.dialect().claim_delivery.to_owned());
    Ok(lines)
}

/// The name and the tables of each other lock whose workers have the proposal's role.
fn locks_of_role<'a>(
    facts: &'a WorkloadFacts,
    choices: &Choices,
    role: &String,
) -> Vec<(&'a str, SqlTables<'a>)> {
    facts
        .boundaries()
        .filter(|spec| spec.type_ == choices.database_type.boundary_type())
        .filter_map(|spec| Some((spec.lock_ref.name.as_str(), spec.sql_tables()?)))
        .filter(|(_, tables)| tables.writers.contains(role))
        .collect()
}

/// A lock whose guard would refuse the workers of the proposed one, or the reverse.
fn rival_lock<'a>(
    facts: &'a WorkloadFacts,
    choices: &Choices,
    proposal: &Proposal,
) -> Option<&'a str> {
    let role = &proposal.writer;
    let conflicts = |other: &SqlTables<'_>| {
        let has_common_table = proposal
            .tables
            .iter()
            .any(|(schema, name)| other.includes(schema, name));
        has_common_table
            && !(other.shared_with.contains(role) && proposal.shared_with.contains(role))
    };

    locks_of_role(facts, choices, role)
        .into_iter()
        .find(|(_, other)| conflicts(other))
        .map(|(lock, _)| lock)
}

fn describe_rival(lock: &str, proposal: &Proposal) -> String {
    format!(
        "lock {lock} guards the tables that role {:?} writes, so its guard would refuse the workers of a second lock. \
         Pass --lock {lock} to run this workload under that lock too, or give it a role of its own",
        proposal.writer
    )
}

/// Leaves out the tables that only the owner of another lock with the same writer may write. Fails if the two locks
/// would still refuse each other's workers.
fn leave_to_other_locks(
    facts: &WorkloadFacts,
    choices: &Choices,
    proposal: &mut Proposal,
    output: &mut GeneratedFiles,
) -> Result<(), InitError> {
    let first_rival = rival_lock(facts, choices, proposal);
    let others = locks_of_role(facts, choices, &proposal.writer);
    let mut taken = Vec::new();
    for table in others.iter().flat_map(|(_, other)| other.exclusive) {
        if proposal
            .tables
            .remove(&(table.schema.clone(), table.name.clone()))
        {
            taken.push(format!("{}.{}", table.schema, table.name));
        }
    }

    let rival = if proposal.tables.is_empty() {
        first_rival
    } else {
        rival_lock(facts, choices, proposal)
    };
    if let Some(lock) = rival {
        return Err(InitError::Invalid(format!(
            "{}. If it writes other tables or another database, pass --table",
            describe_rival(lock, proposal)
        )));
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
