//! Harmless negative probes on the real tables: writes that touch no row, under claims that must be refused,
//! in transactions that are rolled back.

use fencedlock_store::{
    StoreError,
    proof::{Outcome, Probe, ProbeFailure, ProbeResults},
};
use postgres_protocol::escape::escape_identifier;

use crate::{
    Session,
    audit::sharing::Sharing,
    connection::{
        catch,
        catch::{CaughtError, LOCK_TIMEOUT},
    },
    guard::{GuardTemplate, GuardedTable, InstalledGuard},
};

/// Tries each statement kind that a writer may use on each table, as each writer.
pub(crate) async fn on_tables(
    session: &Session,
    template: &GuardTemplate,
    installed: &InstalledGuard,
    sharing: &Sharing,
) -> Result<ProbeResults, StoreError> {
    let writers = &template.layout.writers;
    let mut answers = ProbeResults::default();
    let roles: Vec<Option<&str>> = if writers.is_empty() {
        vec![None]
    } else {
        writers.iter().map(|w| Some(w.as_str())).collect()
    };

    let claims = invalid_claims(template, installed);

    // A table that a wildcard has matched since the installation counts as not covered.
    'tables: for table in installed
        .tables
        .iter()
        .filter(|table| table.kind != 'f' && !installed.is_deferred(table))
    {
        for role in &roles {
            let mut statements = statements(session, table, *role).await?;
            let may_omit_claim = role.is_some_and(|role| sharing.admits_unclaimed(role));
            let mut claims: Vec<_> = claims
                .iter()
                .filter(|(_, claim)| claim.is_some() || !may_omit_claim)
                .collect();
            if table.is_by_wildcard {
                // A wildcard may match hundreds of tables with the same trigger, so each gets fewer probes.
                statements.truncate(1);
                claims.truncate(2);
            }
            if statements.is_empty() {
                continue;
            }

            let (probes, attempts): (Vec<Probe>, Vec<_>) = claims
                .iter()
                .flat_map(|(probe, claim)| {
                    statements
                        .iter()
                        .map(move |statement| (*probe, (claim.as_deref(), statement.as_str())))
                })
                .unzip();
            let refusals = catch::run_each(session, *role, &attempts).await?;
            let is_locked = refusals
                .iter()
                .flatten()
                .any(|refused| refused.code == LOCK_TIMEOUT);

            let mut was_probed = false;
            for ((probe, (claim, statement)), refused) in
                probes.into_iter().zip(attempts).zip(refusals)
            {
                if let Some(outcome) = outcome(refused, claim, statement, &table.name) {
                    answers.add(probe, outcome);
                    was_probed = true;
                }
            }

            if is_locked {
                // The probes of the other roles would wait as long, and hold up the proofs of other boundaries.
                continue 'tables;
            }
            if !was_probed {
                answers.add(Probe::StaleRefused, no_probe_could_run(table, *role));
            }
        }
    }
    Ok(answers)
}

/// The claims that the guard must refuse, each with the probe that it counts for.
fn invalid_claims(
    template: &GuardTemplate,
    installed: &InstalledGuard,
) -> [(Probe, Option<String>); 5] {
    let owner = installed.fence(&template.names).map(|fence| fence.owner());
    let (epoch, holder) = owner.map_or((0, String::new()), |(epoch, holder)| (epoch.get(), holder));
    let lock = &template.names.lock;
    let current = format!("{lock}={epoch}@{holder}");
    let stale = format!("{lock}={}@{holder}", epoch.saturating_sub(1));

    [
        (Probe::MissingClaimRefused, None),
        // A claim with two epochs does not identify the one under which the work began.
        (Probe::StaleRefused, Some(format!("{stale}\n{current}"))),
        (Probe::StaleRefused, Some(stale)),
        (
            Probe::ForeignClaimRefused,
            Some(format!("{lock}={epoch}@fencedlock-probe-{holder}")),
        ),
        (
            Probe::EnormousRefused,
            Some(format!(
                "{lock}={}@{holder}",
                fencedlock_core::epoch::Epoch::MAX_VALUE
            )),
        ),
    ]
}

/// The outcome for a role that lacks the privileges for every probe of a table.
fn no_probe_could_run(table: &GuardedTable, role: Option<&str>) -> Outcome {
    let subject = role.map_or_else(
        || "the operator's role".to_owned(),
        |role| format!("role {role:?}"),
    );
    Outcome::Inconclusive(format!("no probe could run on {} as {subject}", table.name))
}

/// Returns statements that fire the triggers of their kind and affect no row. TRUNCATE has no such form, so
/// its trigger is checked in the catalogue.
async fn statements(
    session: &Session,
    table: &GuardedTable,
    role: Option<&str>,
) -> Result<Vec<String>, StoreError> {
    let name = &table.name;
    let row = session
        .prepared_one(
            include_str!("../queries/probe_privileges.sql"),
            &[&table.oid, &role],
        )
        .await?;

    // No statement reads a column, so write-only roles can be probed too.
    let mut statements = Vec::new();
    if row.get::<_, bool>("may_delete") {
        statements.push(format!("delete from only {name} where false"));
    }
    if let Some(column) = row.get::<_, Option<String>>("update_column") {
        statements.push(format!(
            "update only {name} set {} = default where false",
            escape_identifier(&column)
        ));
    }
    if let Some(column) = row.get::<_, Option<String>>("insert_column") {
        statements.push(format!(
            "insert into {name} ({}) select null where false",
            escape_identifier(&column)
        ));
    }
    Ok(statements)
}

/// Evaluates a probe. Returns `None` if the role lacks the privilege for the statement.
fn outcome(
    refused: Option<CaughtError>,
    claim: Option<&str>,
    statement: &str,
    table: &str,
) -> Option<Outcome> {
    let describe = || describe_statement(statement, table);

    match refused {
        None => {
            let claim = claim.map_or_else(
                || "without a claim".to_owned(),
                |claim| format!("with claim {claim:?}"),
            );
            Some(Outcome::Failed(
                ProbeFailure::Accepted,
                format!("{} {claim} was accepted (it changed no row)", describe()),
            ))
        }
        Some(refused) if refused.is_by_guard() => Some(Outcome::Passed),
        Some(refused) if refused.code == "42501" => None,
        Some(refused) => Some(Outcome::Inconclusive(format!("{}: {refused}", describe()))),
    }
}

/// Names a statement by its first word and its table, such as `DELETE on orders`.
fn describe_statement(statement: &str, table: &str) -> String {
    let verb = statement.split(' ').next().unwrap_or_default();
    format!("{} on {table}", verb.to_uppercase())
}
