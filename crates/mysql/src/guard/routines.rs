//! Creates, repairs and drops the routines that a guard's triggers call.

use std::collections::BTreeSet;

use super::{
    ddl::{self, Definer},
    installed::{Installed, Record, Trigger},
    template::{ROLE, Routine, SCHEMA, Template, UNCLAIMED_SUFFIX, drop_routine, used_by},
};
use crate::connection::{
    error::{Error, Result},
    privileges::user_of,
    quote::QualifiedName,
    session::{Flavor, Session},
};

pub(crate) fn unreadable(Routine { kind, name, .. }: &Routine) -> Error {
    Error::refused(format!(
        "the operator's user may not read {kind} {SCHEMA}.{name}: apply the output of `fencedlock guard print`"
    ))
}

/// Creates a routine, or replaces one that was changed.
pub(crate) async fn provide(
    session: &mut Session,
    installed: &Installed,
    wanted: &Routine,
    definer: Definer,
) -> Result<()> {
    match installed.routine(wanted).map(|routine| &routine.body) {
        None => create(session, wanted, definer).await,
        Some(None) => Err(unreadable(wanted)),
        Some(Some(body)) if *body == wanted.body => Ok(()),
        Some(Some(_)) => replace_changed(session, wanted, definer).await,
    }
}

/// Replaces a routine that triggers call, and that was changed.
async fn replace_changed(session: &mut Session, wanted: &Routine, definer: Definer) -> Result<()> {
    let wanted = &wanted.for_flavor(session.flavor);
    // Mode Enforce fails every write while the routine is missing, so a trial first shows that it can be
    // created. DROP waits for the transactions that the changed routine has admitted.
    let trial = wanted.renamed(format!("{}_trial", wanted.name));
    let statements = [
        definer.create(&trial.definition()),
        trial.drop_statement(),
        wanted.drop_statement(),
        definer.create(&wanted.definition()),
    ];

    ddl::run_as(session, definer, SCHEMA, &statements.join("; ")).await.map_err(|error| {
        if !matches!(error, Error::Unsupported(_)) && !error.is_denied() {
            return error;
        }
        Error::refused(format!(
            "a routine of the guard was changed, and the operator may not replace it: have an administrator \
                     run {}, and then the output of `fencedlock guard print`",
            wanted.drop_statement()
        ))
    })
}

/// Creates a routine, unless it exists.
pub(crate) async fn create(
    session: &mut Session,
    wanted: &Routine,
    definer: Definer,
) -> Result<()> {
    let wanted = wanted.for_flavor(session.flavor);
    ddl::run_as(
        session,
        definer,
        SCHEMA,
        &definer.create(&wanted.definition()),
    )
    .await
}

/// Creates or replaces a procedure that workers call. MySQL cannot do that atomically, so a call in between fails.
pub(crate) async fn replace(
    session: &mut Session,
    wanted: &Routine,
    definer: Definer,
) -> Result<()> {
    let wanted = wanted.for_flavor(session.flavor);
    let statement = match session.flavor {
        Flavor::MariaDb => format!(
            "create or replace {}{}",
            definer.clause(),
            wanted.replacement()
        ),
        Flavor::MySql => format!(
            "{}; {}",
            wanted.drop_statement(),
            definer.create(&wanted.definition())
        ),
    };
    ddl::run_as(session, definer, SCHEMA, &statement).await
}

/// Drops the routines and logs that no trigger used before this installation, and that it does not use either.
///
/// It keeps those that an administrator created, whose script may be about to add their triggers.
pub(crate) async fn drop_unused(
    session: &mut Session,
    template: &Template,
    installed: &Installed,
    record: &Record,
) -> Result<()> {
    let declared = installed
        .tables
        .iter()
        .map(|table| (template.clone(), table.name.clone()));

    let mut used = BTreeSet::new();
    for (template, table) in declared.chain(template.canaries(&session.login)) {
        used.extend([
            template.check().name,
            template.procedure(&table).name,
            template.log(&table).name,
        ]);
    }

    used.extend(
        installed
            .triggers
            .values()
            .flatten()
            .flat_map(Trigger::used_names),
    );

    // A dump may bring a dropped table back, with triggers that call these.
    for (_, name) in installed.routines.keys() {
        if let Some((log, check)) =
            used_by(name).filter(|(log, _)| record.dropped_at.contains_key(*log))
        {
            used.extend([name.clone(), log.to_owned(), check]);
        }
    }

    for ((kind, name), routine) in &installed.routines {
        let is_own = [ROLE, &session.login].contains(&user_of(&routine.definer));
        if used.contains(name) || !is_own {
            continue;
        }

        let log = used_by(name)
            .map(|(log, _)| log)
            .filter(|log| !used.contains(*log));
        let drop_log = log.map(drop_log_statement);

        match ddl::run(
            session,
            SCHEMA,
            &(drop_log.unwrap_or_default() + &drop_routine(kind, name)),
        )
        .await
        {
            // The next proof tries again.
            Err(error) if error.is_busy() => break,
            result => result?,
        }
    }

    Ok(())
}

/// The statement that drops both tables of a log, with a separator after it.
fn drop_log_statement(log: &str) -> String {
    let names = [log.to_owned(), format!("{log}{UNCLAIMED_SUFFIX}")];
    format!(
        "drop table if exists {}; ",
        names
            .map(|name| QualifiedName::new(SCHEMA, name).quoted())
            .join(", ")
    )
}
