//! Fences a workload that elects a leader with a boundary of type ServiceAccount. The workload is not changed.

use fencedlock_catalog::systems::unknown_effects;
use fencedlock_core::util::command_target::Program;
use fencedlock_core::{api::BoundaryType, util::text::yaml_quoted};

use super::{
    boundary::Controller,
    choices::Choices,
    error::InitError,
    extend::Apply,
    facts::WorkloadFacts,
    find::{Wanted, find},
    lock::{PlannedLock, add_apply_steps, deletion_policy_note},
    output::GeneratedFiles,
};

const VALUES: &str = "helm-values.yaml";

pub(crate) fn plan(
    facts: &WorkloadFacts,
    choices: &Choices,
    namespace: &str,
    lease: &str,
) -> Result<GeneratedFiles, InitError> {
    let id = &facts.id;
    if !choices.tables.is_empty() || choices.writer_role.is_some() || choices.redis_keys.is_some() {
        return Err(InitError::Invalid(format!(
            "{id} elects a leader, so its API writes are fenced, and it sends no claim to a database: remove \
             --table, --keys and --writer-role, or pass --wrap"
        )));
    }

    let found = find(facts, choices, Wanted::Election { namespace, lease })?;
    let lock = PlannedLock::new(choices, found, Some(lease))?;
    lock.require_need_of_fence(choices)?;

    let mut output = GeneratedFiles::default();
    output.notes.push(format!(
        "{id} elects a leader on Lease {namespace}/{lease}, so it needs no change."
    ));

    if !lock.is_critical() || choices.no_boundary {
        let apply = lock.declare(facts, &[], choices, &mut output)?;
        add_apply_steps(apply, &mut output);
        return Ok(output);
    }

    let account = &facts.summary.service_account;
    if account == "default" {
        return Err(InitError::Invalid(format!(
            "{id} uses the ServiceAccount default, and fencing that would stop other pods: give it its own first"
        )));
    }

    let existing = lock.boundaries(facts);
    if let Some(boundary) = existing
        .iter()
        .find(|boundary| boundary.has_type(BoundaryType::ServiceAccount))
    {
        return Err(lock.already_fenced(boundary));
    }

    let controller = Controller {
        pod_namespace: &id.namespace,
        account,
        images: &facts.summary.images,
        lock_namespace: namespace,
        lock: lock.name,
        lease: Some(lease),
        has_external: existing.iter().any(|boundary| !boundary.is_guarded()),
    };
    let boundaries = controller.boundaries();
    let apply = lock.declare(facts, &boundaries.yaml, choices, &mut output)?;

    output.files.push((
        VALUES,
        helm_values(&facts.enrolments, &controller.enrolment())?,
    ));

    output.notes.push(
        "In mode Enforce, a new leader cannot write until the fencedlock operator admits it."
            .to_owned(),
    );
    output.notes.push(deletion_policy_note(
        "admits every pod",
        "stays closed if only the lock is deleted",
    ));

    output.notes.extend(shared_account_note(facts));
    output.notes.extend(boundaries.advice);
    output.notes.extend(
        unknown_effects(controller.images, controller.lease).map(|note| format!("{note}.")),
    );

    add_steps(&lock, &boundaries.name, apply, choices, &mut output);
    Ok(output)
}

/// Warns if other workloads use the controller's ServiceAccount.
fn shared_account_note(facts: &WorkloadFacts) -> Option<String> {
    let account = &facts.summary.service_account;
    (facts.summary.account_users.len() > 1).then(|| {
        format!(
            "Mode Enforce does not begin while several workloads use ServiceAccount {account} ({}), because only \
             the leader's pod could write: give the others their own.",
            facts.summary.account_users.join(", ")
        )
    })
}

/// Adds the steps from the account's enrolment to mode Enforce.
fn add_steps(
    lock: &PlannedLock<'_>,
    boundary: &str,
    apply: Apply,
    choices: &Choices,
    output: &mut GeneratedFiles,
) {
    output.step(
        format!("As the operator's administrator, enrol the ServiceAccount. Keep the entry of {VALUES} in your values."),
        format!(
            "helm upgrade RELEASE CHART --namespace {}{} --reuse-values --values {VALUES}",
            choices.operator.operator_namespace(),
            choices.target.options(Program::Helm)
        ),
    );
    add_apply_steps(apply, output);

    let trial = "Once the boundary has the condition WarningsActive, restart the workload, wait until a new pod leads";
    lock.add_enforce_steps(boundary, trial, choices, output);
}

/// Renders the entry of the chart's `guard.accounts`. Helm adds it to that map, whereas it would replace a list.
fn helm_values(existing: &[[String; 2]], own: &[String; 2]) -> Result<String, InitError> {
    let [account, lock] = own;
    if let Some([_, other]) = existing
        .iter()
        .find(|entry| entry[0] == *account && entry[1] != *lock)
    {
        return Err(InitError::Invalid(format!(
            "ServiceAccount {account} is enrolled for lock {other}, and can have only one: remove that entry \
             from the chart's values, or give the workload its own account"
        )));
    }

    Ok(format!(
        "# Values for the fencedlock chart: the ServiceAccount, and the lock that may fence it.\n\
         guard:\n  accounts:\n    {}: {}\n",
        yaml_quoted(account),
        yaml_quoted(lock)
    ))
}
