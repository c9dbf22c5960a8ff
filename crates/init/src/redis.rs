//! Renders a Redis boundary, and the administrator's script that gives the operator a user.

use fencedlock_core::{api::BoundaryType, util::text::yaml_quoted};
use fencedlock_store::catalogue::Catalogue;

use super::{
    boundary::boundary_head,
    choices::Choices,
    database,
    error::{Flag, InitError},
    facts::WorkloadFacts,
    lock::PlannedLock,
    output::GeneratedFiles,
};

/// The length of the operator's name that every generated script accepts.
const MAX_OPERATOR_NAME: usize = 56;

/// Fails for a lock in the code, because only the owner of a Lease gets a user in Redis.
pub(crate) fn require_command(facts: &WorkloadFacts, choices: &Choices) -> Result<(), InitError> {
    if facts.source.is_some() && choices.redis_keys.is_some() {
        return Err(InitError::Invalid(
            "--source: Redis cannot issue the epochs of a lock in the code. If the data is in Redis, omit --source, so \
             that the workload runs under fencedlock run. If only the lock is, name the database that has the data"
                .to_owned(),
        ));
    }
    Ok(())
}

/// Says what to change, unless the workload's manifest shows that it logs in with `REDIS_URL`.
pub(crate) fn login_note(facts: &WorkloadFacts) -> Option<String> {
    let containers = facts.pod_spec()["containers"].as_array()?;
    let has_url = containers
        .iter()
        .filter_map(|container| container["env"].as_array())
        .flatten()
        .any(|variable| variable["name"] == "REDIS_URL");

    (!has_url).then(|| {
        "The workload's manifest sets no REDIS_URL, and fencedlock run changes no other variable, such as \
         REDIS_PASSWORD. Before the switch to Enforce, change the workload to connect with REDIS_URL, or to log in \
         with FENCEDLOCK_REDIS_USERNAME and FENCEDLOCK_REDIS_PASSWORD if they are set."
            .to_owned()
    })
}

/// Adds the script, notes and first step to `output`. Returns the lines that follow the lock's coordinator.
pub(crate) fn plan(
    lock: &PlannedLock<'_>,
    (boundary, secret): (&str, &str),
    keys: &[String],
    catalogue: Option<&Catalogue>,
    choices: &Choices,
    output: &mut GeneratedFiles,
) -> Result<Vec<String>, InitError> {
    let operator = &choices.operator_login(lock.namespace);
    database::check_script_names(secret, operator, MAX_OPERATOR_NAME)?;
    if operator == "default" {
        return Err(InitError::Invalid(
            "--operator-role: the operator needs a user of its own: choose another name".to_owned(),
        ));
    }
    if keys.is_empty() {
        return Err(Flag::Keys.ask(
            "Which keys does the workload use, as patterns such as ledger:* separated by commas?",
        ));
    }

    let keys: Vec<_> = keys.iter().map(|pattern| yaml_quoted(pattern)).collect();
    let mut lines = vec![format!("  writeBoundaries: [{}]", yaml_quoted(boundary))];
    lines.extend(boundary_head(
        boundary,
        lock.namespace,
        lock.name,
        BoundaryType::Redis,
    ));
    lines.extend([
        "  mode: Observe # Enforce, once the workload runs under fencedlock run".to_owned(),
        "  redis:".to_owned(),
        format!(
            "    connection: {{secretKeyRef: {{name: {}, key: url}}}}",
            yaml_quoted(secret)
        ),
        format!("    keys: [{}]", keys.join(", ")),
    ]);

    lines.extend(exempt_administrators(catalogue, choices, output));

    let script = database::script(include_str!("database_redis.sh"), lock, secret, choices);
    output.files.push((
        "database.sh",
        script.replacen("@rules@", fencedlock_redis::OPERATOR, 1),
    ));

    output.notes.extend([
        format!("database.sh creates the user {operator:?}, which may manage users and touches none of your keys."),
        "In mode Enforce, fencedlock run puts the owner's login into REDIS_URL, FENCEDLOCK_REDIS_USERNAME and \
         FENCEDLOCK_REDIS_PASSWORD. That login can use no other keys than the boundary's."
            .to_owned(),
        "Every other user that may write these keys is a bypass, including the workload's present one. fencedlock status \
         --fixes prints the commands that restrict them: apply those with the switch to Enforce."
            .to_owned(),
        "A Redis guard has no deletionPolicy. When you delete the boundary, let the workload's earlier user write the \
         keys again. With Sentinel, add spec.redis.sentinel: see the manual's page on Redis."
            .to_owned(),
        lock.check_note(),
    ]);

    output.step(
        "As the server's administrator, with your redis-cli command and its login options in REDIS_CLIENT: create the \
         operator's user, and store its login in a Secret. Repeat it with REDIS_CLIENT for every other node. For a \
         server without TLS, set REDIS_SCHEME=redis.",
        "sh database.sh HOST:PORT [CA_FILE]".to_owned(),
    );
    Ok(lines)
}

/// Returns the lines that exempt the server's administrators, and adds a note about them to `output`.
fn exempt_administrators(
    catalogue: Option<&Catalogue>,
    choices: &Choices,
    output: &mut GeneratedFiles,
) -> Vec<String> {
    let exempt: Vec<_> = catalogue
        .iter()
        .flat_map(|catalogue| &catalogue.administrators)
        .filter(|user| !choices.is_operator(user))
        .collect();
    if exempt.is_empty() {
        return Vec::new();
    }

    let mut lines = vec!["    exemptUsers: # these could remove the guard".to_owned()];
    lines.extend(exempt.iter().map(|user| {
        format!(
            "    - {{user: {}, reason: server administrator}}",
            yaml_quoted(user)
        )
    }));

    output.notes.push(format!(
            "These users could remove the guard, and are exempted as administrators: {}. Applying that needs the \
             permission acceptrisk. If an application logs in as one, remove it from exemptUsers.",
            exempt.iter().map(|user| user.as_str()).collect::<Vec<_>>().join(", ")
        ));
    lines
}
