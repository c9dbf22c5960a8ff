//! Renders a PostgreSQL or MySQL boundary, and the administrator's files that give the operator access.

use fencedlock_core::{
    api::{GuardMode, WriteBoundary},
    util::{
        sql,
        text::{is_dns_subdomain, plural, yaml_quoted},
        yaml::parse_value,
    },
};
use fencedlock_postgres::audit::catalogue::ADMINISTRATORS;
use fencedlock_registry::manual_guards;
use fencedlock_store::{catalogue::Catalogue, manual_guard::SetupRequest};
use k8s_openapi::jiff::SignedDuration;
use postgres_protocol::escape::escape_literal;
use serde::Deserialize;

use super::{
    boundary::boundary_head,
    bypasses,
    choices::{Choices, DatabaseType},
    dialect::Dialect,
    error::InitError,
    grants,
    lock::{DELETION_POLICY, PlannedLock, deletion_policy_note},
    output::GeneratedFiles,
    tables::{Proposal, WILDCARD},
};

/// The lines of database.sh that are filled in.
const SCRIPT_SETTINGS: &str =
    "namespace=NAMESPACE secret=SECRET role=ROLE default_role=DEFAULT_ROLE\nkube() { kubectl";

/// The query for the OID and the name of each of the operator's logins on a PostgreSQL server. It is also part of a
/// shell string in double quotes.
const OPERATOR_LOGINS: &str = include_str!("operator_logins.sql").trim_ascii_end();

/// The time for which a generated risk acceptance is valid.
const ACCEPTANCE_PERIOD: SignedDuration = SignedDuration::from_hours(365 * 24);

/// The WriteBoundary to declare.
pub(crate) struct Boundary<'a> {
    pub name: &'a str,
    /// The Secret with the operator's URL.
    pub secret: &'a str,
    pub mode: GuardMode,
    /// Whether the workload runs on a schedule, so that claims can be expected at intervals.
    pub(super) is_scheduled: bool,
    pub(super) proposal: &'a Proposal,
}

/// The comment that suggests `expectClaimsEvery`.
const EXPECT_CLAIMS: [&str; 3] = [
    "  # If every run writes, this line detects a rollback to a version that sends no claim. Set it to the",
    "  # schedule's longest gap, plus a margin: the lock is Unproven after that long without a claim.",
    "  # expectClaimsEvery: 30h",
];

/// Adds the files, notes and first step to `output`. Returns the lines that follow the lock's coordinator.
pub(crate) fn plan(
    lock: &PlannedLock<'_>,
    boundary: &Boundary<'_>,
    catalogue: Option<&Catalogue>,
    choices: &Choices,
    output: &mut GeneratedFiles,
) -> Result<Vec<String>, InitError> {
    let Boundary {
        name: boundary,
        secret,
        mode,
        is_scheduled,
        proposal,
    } = *boundary;

    let role = &choices.operator_login(lock.namespace);
    let dialect = choices.database_type.dialect();
    check_names(secret, role, proposal, dialect)?;

    let mut lines = vec![format!("  writeBoundaries: [{}]", yaml_quoted(boundary))];
    lines.extend(boundary_head(
        boundary,
        lock.namespace,
        lock.name,
        choices.database_type.boundary_type(),
    ));
    lines.extend(spec_lines(secret, mode, proposal, dialect));

    let sql = match choices.database_type {
        DatabaseType::Postgres => roles_sql(role, proposal),
        DatabaseType::MySql => setup_script(lock, boundary, &lines[1..].join("\n"), role)?,
    };

    // Other guards refuse every write of the worker without a claim.
    let admits_unclaimed_writes = proposal.admits_unclaimed_writes(catalogue);
    if is_scheduled && admits_unclaimed_writes {
        lines.extend(EXPECT_CLAIMS.map(str::to_owned));
    }
    if let Some(team) = choices
        .accepted_by
        .as_ref()
        .filter(|_| admits_unclaimed_writes)
    {
        lines.extend(acceptance_lines(team, proposal, choices));
    }

    output.grants = match choices.database_type {
        DatabaseType::Postgres => grants::postgres(role, proposal, catalogue),
        DatabaseType::MySql => grants::mysql(&sql),
    };
    output.files.push(("roles.sql", sql));
    output
        .files
        .push(("database.sh", script(dialect.script, lock, secret, choices)));

    add_notes(
        role,
        proposal,
        catalogue,
        choices,
        admits_unclaimed_writes,
        output,
    );
    output.notes.push(lock.check_note());

    output.step(
        format!(
            "As the database's administrator, with {}: apply roles.sql, and store the operator's login in a Secret.",
            dialect.login
        ),
        "sh database.sh HOST:PORT [CA_FILE]".to_owned(),
    );
    Ok(lines)
}

/// Adds the notes about what the guard refuses, and about the privileges that could bypass it.
fn add_notes(
    role: &str,
    proposal: &Proposal,
    catalogue: Option<&Catalogue>,
    choices: &Choices,
    admits_unclaimed_writes: bool,
    output: &mut GeneratedFiles,
) {
    let dialect = choices.database_type.dialect();

    if proposal.has_triggers() {
        output.notes.extend(trigger_notes(proposal));
        output.notes.extend(
            admits_unclaimed_writes.then(|| one_role_note(&proposal.writer, role, choices)),
        );
        output.notes.extend(
            catalogue
                .iter()
                .flat_map(|catalogue| bypasses::notes(catalogue, proposal, dialect)),
        );
        output.notes.push(deletion_policy_note(
            "admits writes without a claim, and still refuses former owners' claims",
            "keeps refusing writes until an administrator removes it",
        ));
        output
            .notes
            .extend(dialect.trigger_notes.iter().map(|&note| note.to_owned()));
    } else {
        output.notes.extend(transaction_notes(proposal));
    }

    output
        .notes
        .extend(catalogue.and_then(|catalogue| bypasses::demotion(catalogue, role, dialect)));
}

/// Fills in a template of database.sh. The names must have passed [`check_script_names`].
pub(crate) fn script(
    template: &str,
    lock: &PlannedLock<'_>,
    secret: &str,
    choices: &Choices,
) -> String {
    let role = choices.operator_login(lock.namespace);
    // The script treats a role that the user has named as that user's decision.
    let default_role = choices
        .operator_role
        .as_ref()
        .map_or(role.as_str(), |_| "''");
    let settings = format!(
        "namespace={} secret={secret} role={role} default_role={default_role}\nkube() {{ {}",
        lock.namespace,
        choices.kubectl()
    );

    template
        .replacen("@known_password@\n", include_str!("known_password.sh"), 1)
        .replacen("@operator_logins@", OPERATOR_LOGINS, 1)
        .replacen(SCRIPT_SETTINGS, &settings, 1)
}

/// Rejects names that are unsafe in the generated shell script or in a connection URL.
pub(crate) fn check_script_names(
    secret: &str,
    role: &str,
    max_length: usize,
) -> Result<(), InitError> {
    let is_plain = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'_';
    let problem = if !is_dns_subdomain(secret) {
        "--secret: use only a-z, 0-9, '-' and '.'".to_owned()
    } else if !(1..=max_length).contains(&role.len()) || !role.bytes().all(is_plain) {
        format!("--operator-role: use 1 to {max_length} of a-z, 0-9 and '_'")
    } else {
        return Ok(());
    };
    Err(InitError::Invalid(problem))
}

fn check_names(
    secret: &str,
    role: &str,
    proposal: &Proposal,
    dialect: &Dialect,
) -> Result<(), InitError> {
    check_script_names(secret, role, dialect.max_operator_name)?;
    if proposal.writer == role || proposal.shared_with.contains(role) {
        let problem = "--operator-role: an application writes as this role: choose another name";
        return Err(InitError::Invalid(problem.to_owned()));
    }
    Ok(())
}

/// The lines that follow the boundary's type.
fn spec_lines(
    secret: &str,
    mode: GuardMode,
    proposal: &Proposal,
    dialect: &Dialect,
) -> Vec<String> {
    let advice = if mode == GuardMode::Observe {
        " # Enforce, once fencedlock status reports it as safe"
    } else {
        ""
    };

    let mut lines = vec![format!("  mode: {mode:?}{advice}")];
    lines.extend(DELETION_POLICY.map(str::to_owned));
    lines.push(format!("  {}:", dialect.section));
    lines.push(format!(
        "    connection: {{secretKeyRef: {{name: {}, key: url}}}}",
        yaml_quoted(secret)
    ));

    lines.push(String::from(
        match (proposal.has_triggers(), proposal.is_shared()) {
            (false, _) => {
                "    transactions: {} # the worker library checks each transaction of a hold"
            }
            (true, true) => "    sharedTables:",
            (true, false) => "    tables:",
        },
    ));
    lines.extend(
        proposal
            .tables
            .iter()
            .map(|(schema, name)| table_line(schema, name, proposal)),
    );

    lines.push(format!(
        "    {}: [{}]",
        dialect.writers_field,
        yaml_quoted(&proposal.writer)
    ));
    if !proposal.shared_with.is_empty() {
        let roles: Vec<_> = proposal
            .shared_with
            .iter()
            .map(|role| yaml_quoted(role))
            .collect();
        lines.push(format!(
            "    sharedWith: [{}] # these may write without a claim",
            roles.join(", ")
        ));
    }

    lines.extend(exempt_lines(proposal, dialect));

    lines.extend((!proposal.unguarded.is_empty()).then(|| "  harmlessWrites:".to_owned()));
    for ((schema, name), reason) in &proposal.unguarded {
        let target = yaml_quoted(&format!("{schema}.{name}"));
        lines.push(format!(
            "  - {{target: {target}, reason: {}}}",
            yaml_quoted(reason)
        ));
    }
    lines
}

/// One entry of the list of tables. A wildcard names the unguarded tables of its schema as exceptions.
fn table_line(schema: &str, name: &str, proposal: &Proposal) -> String {
    let excepted = proposal
        .unguarded
        .keys()
        .filter(|table| name == WILDCARD && table.0 == schema);
    let excepted: Vec<_> = excepted.map(|(_, name)| yaml_quoted(name)).collect();
    let except = if excepted.is_empty() {
        String::new()
    } else {
        format!(", except: [{}]", excepted.join(", "))
    };

    format!(
        "    - {{schema: {}, name: {}{except}}}",
        yaml_quoted(schema),
        yaml_quoted(name)
    )
}

/// The lines that exempt the database's administrators, if there are any.
fn exempt_lines(proposal: &Proposal, dialect: &Dialect) -> Vec<String> {
    if proposal.exempt.is_empty() {
        return Vec::new();
    }

    let [list, key] = dialect.exempt_fields;
    let mut lines = vec![format!("    {list}: # these could remove the guard")];
    let entry = |user: &String| {
        format!(
            "    - {{{key}: {}, reason: database administrator}}",
            yaml_quoted(user)
        )
    };
    lines.extend(proposal.exempt.iter().map(entry));
    lines
}

fn acceptance_lines(team: &str, proposal: &Proposal, choices: &Choices) -> [String; 5] {
    let reason = if proposal.has_triggers() {
        format!(
            "The application logs in as {} both under the lock and outside it.",
            proposal.writer
        )
    } else {
        "Every write under the lock goes through the worker library, which checks its transaction."
            .to_owned()
    };

    let expires = choices
        .now
        .checked_add(ACCEPTANCE_PERIOD)
        .unwrap_or(choices.now);
    [
        "  riskAcceptance:".to_owned(),
        "    covers: [UnclaimedWritesPass]".to_owned(),
        format!("    reason: {}", yaml_quoted(&reason)),
        format!("    acceptedBy: {}", yaml_quoted(team)),
        format!(
            "    expires: \"{}\"",
            expires.strftime("%Y-%m-%dT00:00:00Z")
        ),
    ]
}

/// Explains the limit `UnclaimedWritesPass`.
fn one_role_note(writer: &str, operator: &str, choices: &Choices) -> String {
    let verdict = if choices.accepted_by.is_some() {
        "spec.riskAcceptance accepts that for a year. RiskAccepted with FENCED Partly is the normal result for a \
         process that both serves requests and takes locks"
    } else {
        "The lock is Unproven until you accept that, which --accepted-by prepares"
    };
    format!(
        "A former owner's claim is refused, but a write of {writer:?} that loses its claim is admitted (limit \
         UnclaimedWritesPass). {verdict}. A separate worker process can get a role of its own: fencedlock guard print \
         manifests/lock.yaml --operator-role {operator} --worker-role NAME"
    )
}

/// The output of `fencedlock guard print` for the generated boundary.
fn setup_script(
    lock: &PlannedLock<'_>,
    boundary: &str,
    document: &str,
    operator: &str,
) -> Result<String, InitError> {
    let invalid =
        |problem: String| InitError::Invalid(format!("WriteBoundary {boundary}: {problem}"));
    let WriteBoundary { spec, .. } =
        WriteBoundary::deserialize(&parse_value(document).unwrap_or_default())
            .map_err(|error| invalid(error.to_string()))?;

    let mut object = WriteBoundary::new(boundary, spec);
    object.metadata.namespace = Some(lock.namespace.to_owned());

    let request = SetupRequest {
        boundary: &object,
        operator,
        is_external_lock: lock.source.is_some(),
        has_database_epochs: lock.source.is_some(),
        worker_role: None,
    };

    let guard = manual_guards::for_spec(&request.boundary.spec)
        .ok_or_else(|| invalid("it has no set-up script".to_owned()))?;
    guard
        .setup_script(&request)
        .map_err(|error| invalid(error.to_string()))
}

fn roles_sql(operator: &str, proposal: &Proposal) -> String {
    let triggers = if proposal.has_triggers() {
        trigger_privileges(operator, proposal)
    } else {
        String::new()
    };
    sql::render(
        include_str!("roles.sql"),
        &[
            ("@operator@", escape_literal(operator)),
            ("@triggers@", triggers),
            ("@operator_logins@", OPERATOR_LOGINS.to_owned()),
        ],
    )
}

/// The part of roles.sql that gives the operator privileges on the application's tables.
fn trigger_privileges(
    operator: &str,
    Proposal {
        tables,
        writer,
        shared_with,
        unguarded,
        ..
    }: &Proposal,
) -> String {
    let values = [
        (
            "@table_owner@",
            escape_literal(&format!("{operator}_tables")),
        ),
        ("@administrators@", ADMINISTRATORS.trim_end().to_owned()),
        ("@roles@", text_array(shared_with.iter().chain([writer]))),
        (
            "@schemas@",
            text_array(tables.iter().map(|(schema, _)| schema)),
        ),
        ("@names@", text_array(tables.iter().map(|(_, name)| name))),
        (
            "@except_schemas@",
            text_array(unguarded.keys().map(|(schema, _)| schema)),
        ),
        (
            "@except_names@",
            text_array(unguarded.keys().map(|(_, name)| name)),
        ),
    ];
    sql::render(include_str!("roles_triggers.sql"), &values)
}

fn text_array<'a>(items: impl Iterator<Item = &'a String>) -> String {
    format!(
        "array[{}]::text[]",
        items
            .map(|item| escape_literal(item))
            .collect::<Vec<_>>()
            .join(", ")
    )
}

fn transaction_notes(Proposal { writer, exempt, .. }: &Proposal) -> Vec<String> {
    let mut notes = vec![
        format!(
            "The workload must log in as role {writer:?}. The worker library checks each transaction of a hold, so \
             no table gets a trigger, and other writers are not affected."
        ),
        "A former owner's checked transactions are refused, but a write that bypasses the library is admitted (limit \
         UnclaimedWritesPass). spec.riskAcceptance accepts that for a year, and applying it needs the permission \
         acceptrisk. RiskAccepted with FENCED Partly is the normal result. Only workers with a role of their own can \
         reach Enforced, with triggers."
            .to_owned(),
    ];

    if !exempt.is_empty() {
        notes.push(format!(
            "These logins could remove the guard, and are exempted as administrators: {}.",
            exempt.join(", ")
        ));
    }
    notes
}

fn trigger_notes(proposal: &Proposal) -> Vec<String> {
    let Proposal {
        tables,
        writer,
        shared_with,
        exempt,
        unguarded,
    } = proposal;
    let listed = if tables.iter().any(|(_, name)| name == WILDCARD) {
        "whole schemas".to_owned()
    } else {
        plural(tables.len(), "table")
    };

    let mut notes = vec![format!(
        "The workload must log in as role {writer:?}. The boundary lists {listed}; any other table that this role \
         may write keeps the lock Unproven."
    )];

    if !shared_with.is_empty() {
        notes.push(format!(
            "These roles keep writing without a claim: {}. Applying that needs the permission acceptrisk.",
            shared_with.iter().map(String::as_str).collect::<Vec<_>>().join(", ")
        ));
    }

    if !unguarded.is_empty() {
        let names: Vec<_> = unguarded.keys().map(|(_, name)| name.as_str()).collect();
        notes.push(format!(
            "These lock, queue and migration tables stay unguarded, and are listed in harmlessWrites: {}. Add any \
             that you have renamed. A former owner can still write them, for example to enqueue a job. Remove a \
             table from both lists if it holds a job's completion record.",
            names.join(", ")
        ));
    }

    if !exempt.is_empty() {
        notes.push(format!(
            "These logins could remove the guard, and are exempted as administrators: {}. Applying that needs the \
             permission acceptrisk, and also trusts the routines that run as them. Mode Enforce refuses their writes \
             without a claim: if one is an application's, revoke its privileges and run init again.",
            exempt.join(", ")
        ));
    }
    notes
}
