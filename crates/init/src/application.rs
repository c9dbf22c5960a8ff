//! Fences a lock that the application's code already takes. The database issues the epochs, and a worker library
//! checks each transaction, or sends the claim to triggers.

use fencedlock_core::{
    api::{GuardMode, LockClass},
    util::text::{and_more, shorten, yaml_quoted},
};
use fencedlock_source::{CONDITIONAL_UPDATE_ADVICE, DRILL_FIRST_ADVICE, Fenceable};
use fencedlock_store::catalogue::{Catalogue, Role};

use super::{
    choices::{Choices, DatabaseType},
    database::{self, Boundary},
    declaration::Declaration,
    error::{Flag, InitError},
    exceptions,
    extend::Apply,
    facts::WorkloadFacts,
    find::{Wanted, find},
    framework::Framework,
    lock::PlannedLock,
    migrated,
    output::GeneratedFiles,
    rbac,
    source::SourceLock,
    tables::{Proposal, propose_for_application, propose_for_transactions},
};

/// The number of names that a note lists.
const MAX_LISTED: usize = 8;

pub(crate) fn plan(
    facts: &WorkloadFacts,
    source: &SourceLock,
    catalogue: Option<&Catalogue>,
    choices: &Choices,
) -> Result<GeneratedFiles, InitError> {
    let lock = plan_lock(facts, source, choices)?;
    let name = lock.name;
    let mut output = GeneratedFiles::default();

    // Such a guard is named after the boundary `NAME-db`, and its application has the holds already.
    let is_migrated = migrated::has_guard(catalogue, lock.namespace, name);
    if !is_migrated {
        if choices.lock.is_none() {
            migrated::refuse_other_name(catalogue, lock.namespace, &facts.id.name, name)?;
        }
        output.notes.extend(source.not_found.clone());
        output.notes.extend(migrated::other_locks_note(catalogue));
    }

    if !lock.is_critical() {
        output
            .notes
            .push("An EfficiencyOnly lock needs no fence, so the code stays as it is.".to_owned());
        let apply = lock.declare(facts, &[], choices, &mut output)?;
        apply.add_steps("Apply the manifest.", &mut output);
        return Ok(output);
    }

    let framework = Framework::detect(source);
    let proposal = if choices.triggers && !is_migrated {
        let usual = exceptions::usual(framework, choices.database_type.dialect());
        propose_for_application(catalogue, choices, usual)?
    } else {
        propose_for_transactions(catalogue, choices)?
    };

    require_risk_acceptance(&proposal, catalogue, choices)?;

    let (mode, why_this_mode) = first_mode(&proposal, catalogue, choices);
    // A migration's guard determines its boundary's name.
    let stem = if is_migrated {
        name.to_owned()
    } else {
        lock.stem(facts, choices.database_type.boundary_type())
    };
    let own_name = format!("{stem}-fencedlock");
    let boundary = Boundary {
        name: &format!("{stem}-db"),
        secret: choices.secret.as_deref().unwrap_or(&own_name),
        mode,
        is_scheduled: facts.is_scheduled(),
        proposal: &proposal,
    };

    output.notes.push(format!(
        "The boundary starts in mode {mode:?}, because {why_this_mode}."
    ));

    let mut lines = epoch_lines(source);
    lines.extend(database::plan(
        &lock,
        &boundary,
        catalogue,
        choices,
        &mut output,
    )?);

    let permissions = rbac::secret_reader(
        &lock,
        &format!("{own_name}-db"),
        boundary.secret,
        &choices.operator,
    );
    output.files.insert(0, ("manifests/rbac.yaml", permissions));

    let apply = lock.declare(facts, &lines, choices, &mut output)?;
    if is_migrated {
        migrated::add_hand_over(&lock, boundary.name, choices, &mut output);
    } else {
        output.advice.extend(first_advice(source));
        add_changes(source, framework, &lock, choices, &mut output);
    }

    add_steps(&lock, &boundary, apply, is_migrated, choices, &mut output);
    Ok(output)
}

/// Finds the lock's declaration. Fails if it needs no new boundary, or can get none.
fn plan_lock<'a>(
    facts: &'a WorkloadFacts,
    source: &'a SourceLock,
    choices: &'a Choices,
) -> Result<PlannedLock<'a>, InitError> {
    let found = find(facts, choices, Wanted::Source(source))?;
    refuse_without_guard(
        source,
        found
            .declaration
            .and_then(Declaration::class)
            .or(choices.class),
    )?;

    let lock = PlannedLock::new(choices, found, None)?.taken_in(source);
    lock.require_need_of_fence(choices)?;

    let store = choices.database_type.boundary_type();
    match lock
        .boundaries(facts)
        .into_iter()
        .find(|boundary| boundary.has_type(store))
    {
        Some(boundary) => Err(lock.already_fenced(boundary)),
        None => Ok(lock),
    }
}

/// What to try before the fence.
fn first_advice(source: &SourceLock) -> Vec<String> {
    let alternative = source.is_row.then(|| {
        format!("This lock is a row, so you may not need these files: {CONDITIONAL_UPDATE_ADVICE}.")
    });
    let drill = format!("{DRILL_FIRST_ADVICE}. See fencedlock drill --help.");
    alternative.into_iter().chain([drill]).collect()
}

/// Adds the steps from applying the manifests to mode Enforce.
fn add_steps(
    lock: &PlannedLock<'_>,
    boundary: &Boundary<'_>,
    apply: Apply,
    is_migrated: bool,
    choices: &Choices,
    output: &mut GeneratedFiles,
) {
    let namespace = lock.namespace;
    let description = if is_migrated {
        "Apply the manifests, and wait until the operator has adopted the guard."
    } else {
        "Apply the manifests, and wait for the guard: without it, every hold fails."
    };
    let wait = format!(
        "{} wait writeboundary/{} --namespace {namespace} --for condition=GuardInstalled --timeout 5m",
        choices.kubectl(),
        boundary.name
    );
    apply.and_then(wait).add_steps(description, output);

    if is_migrated {
        output.step(
            "The next work under the lock ends the verdict Unproven.",
            lock.status_command(choices),
        );
    } else if boundary.mode == GuardMode::Enforce {
        output.step(
            "Change the code, and deploy it. The first work under the lock ends the verdict Unproven.",
            lock.status_command(choices),
        );
    } else {
        let trial = "Change the code, deploy it, let every application that writes the tables run";
        lock.add_enforce_steps(boundary.name, trial, choices, output);
    }
}

/// Fails if the code writes to a store that has no guard, unless its lock needs no fence.
fn refuse_without_guard(source: &SourceLock, class: Option<LockClass>) -> Result<(), InitError> {
    if !matches!(source.fenceable, Fenceable::NoGuard(_))
        || class == Some(LockClass::EfficiencyOnly)
    {
        return Ok(());
    }
    Err(InitError::Invalid(format!(
        "--source: init cannot fence the lock at {}. Instead, {}. If the work under the lock writes to PostgreSQL or \
         MySQL, pass --database-type. If it needs no fence, pass --class EfficiencyOnly",
        source.place,
        source.fenceable.advice(source.token)
    )))
}

/// Asks for the team that accepts the risk, if the boundary admits writes without a claim.
fn require_risk_acceptance(
    proposal: &Proposal,
    catalogue: Option<&Catalogue>,
    choices: &Choices,
) -> Result<(), InitError> {
    if proposal.admits_unclaimed_writes(catalogue) && choices.accepted_by.is_none() {
        return Err(Flag::AcceptedBy.ask(format!(
            "A write of role {:?} that bypasses the worker library, or loses its claim, is admitted. Which team \
             accepts that risk?",
            proposal.writer
        )));
    }
    Ok(())
}

/// The fields that make the database issue the epochs of an external coordinator.
fn epoch_lines(source: &SourceLock) -> Vec<String> {
    // ShedLock's tasks have different names.
    let key = source
        .name
        .as_ref()
        .filter(|_| source.library != "ShedLock");
    let key = key.map(|name| format!("      key: {}", yaml_quoted(&shorten(name, 256))));
    ["      epochs: Database".to_owned()]
        .into_iter()
        .chain(key)
        .collect()
}

/// The mode in which the boundary starts, and the reason.
fn first_mode(
    proposal: &Proposal,
    catalogue: Option<&Catalogue>,
    choices: &Choices,
) -> (GuardMode, String) {
    if !proposal.has_triggers() {
        return (
            GuardMode::Enforce,
            "it refuses only the checked transactions of former owners".to_owned(),
        );
    }
    let is_safe = "every login that can write here is within sharedWith, so only former owners are refused. Add each \
                   new login that writes to sharedWith";
    reason_to_observe(proposal, catalogue, choices).map_or_else(
        || (GuardMode::Enforce, is_safe.to_owned()),
        |reason| (GuardMode::Observe, reason),
    )
}

/// Why mode Enforce might refuse a write that succeeds today.
fn reason_to_observe(
    proposal: &Proposal,
    catalogue: Option<&Catalogue>,
    choices: &Choices,
) -> Option<String> {
    let Some(catalogue) = catalogue else {
        return Some(
            "without FENCEDLOCK_DATABASE_URL, the other logins that write are unknown".to_owned(),
        );
    };

    if let Some(gap) = choices.database_type.dialect().catalogue_gap {
        return Some(gap.to_owned());
    }

    let may_be_refused = |role: &&Role| {
        role.can_login
            && !choices.is_operator(&role.name)
            && !catalogue.readers.contains(&role.name)
            && !role
                .inherits
                .iter()
                .any(|inherited| proposal.shared_with.contains(inherited))
    };
    let logins: Vec<_> = catalogue
        .roles
        .iter()
        .filter(may_be_refused)
        .map(|role| role.name.clone())
        .collect();

    (!logins.is_empty()).then(|| {
        format!(
            "Enforce would refuse any write of these logins without a claim: {}",
            listed(&logins)
        )
    })
}

/// Adds the lines for the application's code, and the notes about them.
fn add_changes(
    source: &SourceLock,
    framework: Option<Framework>,
    lock: &PlannedLock<'_>,
    choices: &Choices,
    output: &mut GeneratedFiles,
) {
    let database = choices.database_type;
    let full_name = format!("{}/{}", lock.namespace, lock.name);

    output.notes.extend(
        (!choices.triggers)
            .then(|| "To generate the files with triggers, pass --triggers.".to_owned()),
    );
    if source.fenceable == Fenceable::Unknown {
        output.notes.push(format!(
            "The project shows no database client, so {} is assumed. If it writes to another store, these files fence nothing.",
            database.boundary_type()
        ));
    }

    let Some(framework) = framework else {
        output.notes.push(format!(
            "To fence this lock, {}. The code has to read a ticket, acquire its lock, take the key, and check each transaction.",
            source.fenceable.advice(source.token)
        ));
        return;
    };

    output.changes = framework.changes(source, database, &full_name);

    if source.library != "ShedLock" {
        output.notes.extend(source.wrapper.iter().map(|wrapper| {
            format!("The call takes its lock through {wrapper}. Change that function instead to fence all its callers.")
        }));
        if !source.other_calls.is_empty() {
            output.notes.push(format!(
                "These calls take the same lock, and need the same change: {}.",
                listed(&source.other_calls)
            ));
        }
    }

    output
        .notes
        .extend(lock_note(source, framework, &full_name));
    output.notes.extend([
        "Write a job's completion record, such as its status or its last run, inside the hold, and also when the job \
         fails. Otherwise a former owner can overwrite its successor's record, and the job runs again. Put writes that \
         belong together into one transaction, because ownership can be lost between two."
            .to_owned(),
        tests_note(framework, database, &full_name),
        "A replica without the library takes no fence and sends no claim, so the lock is protected once the last one \
         has stopped. spec.expectClaimsEvery detects a rollback to such a version."
            .to_owned(),
    ]);
}

/// The note for the kind of the lock, if it needs one.
fn lock_note(source: &SourceLock, framework: Framework, lock: &str) -> Option<String> {
    if source.is_row {
        return Some(format!(
            "A fence stops a former owner only once its key is taken again. Wherever the application cancels a job or \
             resets its lock, also call {}. If a worker has picked its rows before the hold, give the hold a lock that \
             only checks that the row is still this acquisition's.",
            framework.revoke_call().replace("@lock@", lock)
        ));
    }

    // ShedLock lets one worker run a job, so it never waits.
    (source.library != "ShedLock").then(|| {
        format!(
            "If every worker waits for this lock and takes its turn, {}, which keeps the lock fair. Never do that for a \
             lock that lets only one worker run a job.",
            framework.waiting_declaration()
        )
    })
}

/// The note about the databases that the operator does not manage.
fn tests_note(framework: Framework, database: DatabaseType, lock: &str) -> String {
    let off = framework.off_setting();
    match database {
        DatabaseType::Postgres => format!(
            "Tests and laptops have no operator. To give them a guard, {}. Without PostgreSQL, and only there, set {off}, \
             which keeps the lock and skips the fence.",
            framework.installation().replace("@lock@", lock)
        ),
        DatabaseType::MySql => format!(
            "Tests and laptops have no guard. There, and only there, set {off}, which keeps the lock and skips the fence."
        ),
    }
}

fn listed(names: &[String]) -> String {
    let shown = names.len().min(MAX_LISTED);
    format!(
        "{}{}",
        names[..shown].join(", "),
        and_more(names.len() - shown)
    )
}
