//! Negative probes on the real tables. A row trigger ignores a statement without rows, so each probe writes
//! one row under a claim that must be refused, in a transaction that is rolled back.

use fencedlock_store::{
    StoreError,
    proof::{Outcome, Probe, ProbeFailure, ProbeResults},
};

use crate::{
    connection::{
        error::{DEFINER_MISSING, Error, NO_CLAIM, NOT_OWNER, Result},
        quote::{identifier, literal},
        session::Session,
    },
    guard::{
        installed::{Installed, Table},
        template::{CHECKED_SUFFIX, Template, entry},
    },
};

/// The statement that sets or clears the session's claim. The claim is fresh, so only the locking read can refuse it.
pub(crate) fn set_claim(claim: Option<&str>) -> String {
    set_claims(claim, claim)
}

/// The statement that sets the session's claim, and the claim that is older than its snapshot.
pub(crate) fn set_claims(claim: Option<&str>, fresh: Option<&str>) -> String {
    let [claim, fresh] = [claim, fresh].map(|text| text.map_or_else(|| "null".to_owned(), literal));
    format!("set @fencedlock_claim = {claim}, @fencedlock_fresh_claim = {fresh}")
}

/// Probes that `enter` refuses a claim of the boundary's own lock that was never issued.
pub(crate) async fn on_enter(
    session: &mut Session,
    template: &Template,
    answers: &mut ProbeResults,
) -> Result<()> {
    let description = "a transaction with a fabricated claim";
    let claim = literal(&template.claim(1, &format!("0-probe{CHECKED_SUFFIX}")));

    let outcome = match session
        .run(&format!("call {}({claim})", entry().quoted()))
        .await
    {
        Ok(()) => Outcome::Failed(
            ProbeFailure::Accepted,
            format!("{description} was accepted"),
        ),
        Err(Error::Server {
            number: NOT_OWNER, ..
        }) => Outcome::Passed,
        Err(error @ Error::Server { .. }) => {
            Outcome::Inconclusive(format!("{description}: {error}"))
        }
        Err(error) => return Err(error),
    };

    answers.add(Probe::ForeignClaimRefused, outcome);
    Ok(())
}

/// Probes each table. The catalogue must have shown that they are InnoDB and have the guard.
pub(crate) async fn on_tables(
    session: &mut Session,
    template: &Template,
    installed: &Installed,
    answers: &mut ProbeResults,
) -> Result<()> {
    let fence = installed
        .row
        .as_ref()
        .and_then(|row| row.fence(template))
        .map(|fence| fence.owner());
    let (epoch, holder) = fence.map_or((0, String::new()), |(epoch, holder)| (epoch.get(), holder));
    let stale = template.claim(epoch.saturating_sub(1), &holder);

    for table in &installed.tables {
        let probes = table_probes(session, table, &stale).await?;
        run_probes(session, template, table, probes, answers).await?;
    }

    Ok(())
}

/// One probe of a table: the probe that it counts for, its claim, and its statement.
type TableProbe<'a> = (Probe, Option<&'a str>, String);

/// The writes to a table that its guard must refuse.
async fn table_probes<'a>(
    session: &mut Session,
    table: &Table,
    stale: &'a str,
) -> Result<Vec<TableProbe<'a>>> {
    let name = table.name.quoted();
    let insert = format!("insert into {name} () values ()");
    let mut probes = vec![(Probe::StaleRefused, Some(stale), insert.clone())];

    // A wildcard may match hundreds of tables, which the catalogue shows to have the same triggers.
    if !table.is_by_wildcard {
        probes.push((Probe::MissingClaimRefused, None, insert));
        probes.push((
            Probe::StaleRefused,
            Some(stale),
            format!("delete from {name} limit 1"),
        ));
        if let Some(column) = updatable_column(session, table).await? {
            probes.push((
                Probe::StaleRefused,
                Some(stale),
                format!("update {name} set {column} = {column} limit 1"),
            ));
        }
    }

    Ok(probes)
}

/// Runs each probe in a transaction that is rolled back, and adds its outcome to `answers`.
async fn run_probes(
    session: &mut Session,
    template: &Template,
    table: &Table,
    probes: Vec<TableProbe<'_>>,
    answers: &mut ProbeResults,
) -> Result<()> {
    let mut unclear = None;
    let mut was_refused = false;
    for (probe, claim, statement) in probes {
        let verb = statement
            .split(' ')
            .next()
            .unwrap_or_default()
            .to_uppercase();
        let sql = format!(
            "{}; start transaction; {statement}; select row_count()",
            set_claim(claim)
        );
        let result = session.one(&sql).await;
        session.run("rollback").await?;

        let failed = |failure, effect: &str| {
            Outcome::Failed(failure, format!("{verb} on {} {effect}", table.name))
        };
        match result {
            Ok(row) if row.flag(0) => {
                answers.add(
                    probe,
                    failed(
                        ProbeFailure::Accepted,
                        "was accepted without a valid claim, and rolled back",
                    ),
                );
            }
            // The table is empty.
            Ok(_) => {}
            // On a shared table, another lock's guard may refuse first.
            Err(Error::Server {
                number: number @ (NO_CLAIM | NOT_OWNER),
                message,
            }) => {
                was_refused = true;
                if message == template.message(number) {
                    answers.add(probe, Outcome::Passed);
                }
            }
            Err(
                error @ Error::Server {
                    number: DEFINER_MISSING,
                    ..
                },
            ) => {
                answers.add(
                    Probe::CurrentAccepted,
                    failed(ProbeFailure::Refused, &format!("fails: {error}")),
                );
            }
            Err(error @ Error::Server { .. }) => drop(unclear.get_or_insert(error)),
            Err(error) => return Err(error),
        }
    }

    if !was_refused {
        // The conversion adds the remedy for a missing privilege, as after the table was renamed.
        let cause = unclear.map_or_default(|error| format!(": {}", StoreError::from(error)));
        let reason = format!("no probe reached the guard of {}{cause}", table.name);
        answers.add(Probe::StaleRefused, Outcome::Inconclusive(reason));
    }
    Ok(())
}

async fn updatable_column(session: &mut Session, table: &Table) -> Result<Option<String>> {
    let sql = format!(
        "select column_name from information_schema.columns where table_schema = {} and table_name = {} and \
         coalesce(generation_expression, '') = '' order by ordinal_position limit 1",
        literal(&table.name.schema),
        literal(&table.name.name)
    );

    Ok(session
        .query(&sql)
        .await?
        .first()
        .map(|row| identifier(&row.text(0))))
}
