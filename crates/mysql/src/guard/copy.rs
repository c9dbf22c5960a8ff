//! Opens the guards in a test copy of a server or schema (`fencedlock guard open-copy`).
//!
//! A copy may lack the guard's routines, its schema, or the user that its triggers run as, and may come from an earlier
//! release. So the triggers and routines are created anew, as the user who runs the command.

use std::collections::BTreeSet;

use fencedlock_core::api::GuardMode;

use super::{
    checked,
    ddl::{self, Definer},
    incarnation, install,
    installed::{CHECKED_DIVIDER, Installed, Record, Trigger, server_process, unless_missing},
    opening, routines,
    template::{ENTER, LOCK_WAIT, Routine, SCHEMA, Template, guard_of},
    visibility,
};
use crate::connection::{
    error::{Error, Result},
    privileges::{PrivilegeTarget, Privileges, user_of},
    quote::{QualifiedName, identifier, literal},
    session::Session,
};

/// The procedures of a copy without fences. As after the removal of a guard, every take succeeds.
const UNGUARDED_PROCEDURES: [&str; 10] = [
    "select 0 as ticket",
    UNGUARDED_TAKE,
    "begin end",
    UNGUARDED_TAKE,
    "set @fencedlock_claim = claims",
    "select 'unknown' as state",
    "select concat('taken removed optional ', convert(of_lock using utf8mb4), '=0@unguarded') as answer",
    "select 'removed unknown' as answer",
    include_str!("../sql/begin_checked.sql"),
    include_str!("../sql/commit_checked.sql"),
];
const UNGUARDED_TAKE: &str =
    "select concat(convert(of_lock using utf8mb4), '=0@unguarded') as claim";

/// Opens the guards of one schema or of all. Returns their names.
pub(crate) async fn open(
    session: &mut Session,
    schema: Option<&str>,
    is_confirmed: bool,
) -> Result<Vec<String>> {
    let all_guards = read_guards(session).await?;
    let has_fences = !all_guards.is_empty();
    let triggers = visibility::all_triggers(session).await?;
    let (guards, elsewhere): (Vec<_>, Vec<_>) =
        all_guards.into_iter().partition(|(template, record)| {
            schema.is_none_or(|schema| is_in(schema, template, record, &triggers))
        });

    let process = server_process(session).await?;
    if let Some((template, _)) = guards.iter().find(|(_, record)| record.server == process) {
        return Err(Error::refused(format!(
            "this is not a copy: an operator has tested the guard of {} on this server since it started. Connect to \
             the copy's server, or name the copy's schema at the end of the URL",
            template.boundary
        )));
    }

    // The triggers whose guard is not among those to open.
    let is_stray = |trigger: &&Trigger| {
        guard_of(&trigger.name).is_some_and(is_guard_id)
            && guards
                .iter()
                .all(|(template, _)| !trigger.belongs_to(template))
            && trigger.table.schema != SCHEMA
            && schema.is_none_or(|name| name == trigger.table.schema)
    };
    let strays: Vec<_> = triggers.iter().filter(is_stray).collect();

    if !is_confirmed {
        require_copy(session, &guards, &elsewhere, &triggers, &strays).await?;
    }

    let mut names = BTreeSet::new();
    for (template, record) in &guards {
        open_guard(session, template, record, &triggers).await?;
        names.insert(template.boundary.clone());
    }

    for trigger in &strays {
        ddl::drop_trigger(session, trigger).await?;
        names.extend(guard_of(&trigger.name).map(|id| {
            format!("an unknown boundary, whose triggers were copied here (guard {id})")
        }));
    }

    let mut procedures = Template::named("", "", "").procedures();
    if !strays.is_empty() && !has_fences {
        for (procedure, body) in procedures.iter_mut().zip(UNGUARDED_PROCEDURES) {
            body.clone_into(&mut procedure.body);
        }
    } else if !guards.iter().any(|(template, _)| template.has_keys) {
        return Ok(names.into_iter().collect());
    }

    let targets = guarded_targets(&guards, &triggers);
    allow_takes(session, &procedures, &targets).await?;
    Ok(names.into_iter().collect())
}

/// Fails if the server may be the original. `elsewhere` are the guards of other schemas, and `strays` are the triggers
/// that belong to none of `guards`.
async fn require_copy(
    session: &mut Session,
    guards: &[(Template, Record)],
    elsewhere: &[(Template, Record)],
    triggers: &[Trigger],
    strays: &[&Trigger],
) -> Result<()> {
    let closed: Vec<_> = guards
        .iter()
        .filter(|(_, record)| !record.is_opened_copy)
        .collect();
    let is_of_closed = |trigger: &&Trigger| {
        closed.iter().any(|(template, _)| {
            trigger.belongs_to(template) || trigger.belongs_to(&template.canary())
        })
    };
    // An operator has recorded the schemas of its guard, and this is none of them.
    let is_copied = |trigger: &Trigger| {
        elsewhere
            .iter()
            .any(|(template, record)| trigger.belongs_to(template) && !record.schemas.is_empty())
    };

    let mut doubtful: Vec<_> = triggers.iter().filter(is_of_closed).collect();
    doubtful.extend(strays.iter().copied().filter(|trigger| !is_copied(trigger)));
    if closed.is_empty() && doubtful.is_empty() {
        return Ok(());
    }

    let mut definers: Vec<_> = doubtful
        .iter()
        .map(|trigger| trigger.definer.clone())
        .collect();
    if closed.iter().any(|(template, _)| template.is_checked()) {
        definers.extend(definer_of_enter(session).await?);
    }
    require_missing_definers(session, &definers).await
}

/// The objects whose writers may need to take keys.
fn guarded_targets<'a>(
    guards: &[(Template, Record)],
    triggers: &'a [Trigger],
) -> Vec<PrivilegeTarget<'a>> {
    let tables: BTreeSet<_> = triggers.iter().map(|trigger| &trigger.table).collect();
    let mut targets: Vec<_> = tables.into_iter().map(PrivilegeTarget::Table).collect();

    // A checked transaction may write any table.
    targets.extend(
        guards
            .iter()
            .any(|(template, _)| template.is_checked())
            .then_some(PrivilegeTarget::AnySchema),
    );
    targets
}

/// Whether a guard was installed in a schema. One that was restored under another name has the original's triggers,
/// but no guard of its own.
fn is_in(schema: &str, template: &Template, record: &Record, triggers: &[Trigger]) -> bool {
    let (inside, outside): (Vec<_>, Vec<_>) = triggers
        .iter()
        .filter(|trigger| trigger.belongs_to(template))
        .partition(|trigger| trigger.table.schema == schema);

    // The script records no schemas. The name of a log depends on the schema that its table had at first.
    let uses_own_log = |trigger: &&Trigger| {
        trigger
            .used_names()
            .contains(&template.log(&trigger.table).name)
    };

    record.schemas.contains(schema)
        || inside.iter().any(uses_own_log)
        || record.schemas.is_empty() && !inside.is_empty() && outside.is_empty()
}

async fn definer_of_enter(session: &mut Session) -> Result<Option<String>> {
    let sql = format!(
        "select definer from information_schema.routines where routine_schema = '{SCHEMA}' and routine_name = '{ENTER}'"
    );
    Ok(session.query(&sql).await?.first().map(|row| row.text(0)))
}

/// Fails unless the server lacks the accounts that the guards run as. The original has them, also after a restart or
/// a failover, when nothing else tells it from a copy.
async fn require_missing_definers(session: &mut Session, definers: &[String]) -> Result<()> {
    let users: BTreeSet<_> = session
        .query("select user from mysql.user")
        .await?
        .iter()
        .map(|row| row.text(0))
        .collect();

    let reason = match definers
        .iter()
        .map(|definer| user_of(definer))
        .find(|user| users.contains(*user))
    {
        Some(user) => format!("it has the user {user:?}, which the guard runs as"),
        None if definers.is_empty() => {
            "it has a guard, but shows none of its triggers or procedures".to_owned()
        }
        None => return Ok(()),
    };

    Err(Error::refused(format!(
        "this server may be the original: {reason}. Check FENCEDLOCK_DATABASE_URL, and add --confirm-copy if it leads \
         to a test copy"
    )))
}

fn is_guard_id(text: &str) -> bool {
    text.len() == 16 && text.chars().all(|digit| digit.is_ascii_hexdigit())
}

/// The server's guards, each as it is declared in an opened copy.
async fn read_guards(session: &mut Session) -> Result<Vec<(Template, Record)>> {
    let sql = format!(
        "select boundary, lock_name, record, key_lock, key_writers from {SCHEMA}.guards where not is_removed"
    );

    let mut guards = Vec::new();
    for row in unless_missing(session.query(&sql).await)? {
        // A canary has no boundary.
        if let Some((namespace, name)) = row.text(0).split_once('/') {
            let mut template = Template::named(namespace, name, "");
            template.lock = row.text(1);
            template.mode = GuardMode::Enforce;
            template.has_keys = row.optional(3).is_some();
            template.has_transactions = row.text(4).starts_with(CHECKED_DIVIDER);
            guards.push((
                template,
                serde_json::from_str(&row.text(2)).unwrap_or_default(),
            ));
        }
    }

    Ok(guards)
}

/// Replaces the triggers that enforce. Those of mode Observe and of the canaries have no use in a copy.
async fn open_guard(
    session: &mut Session,
    template: &Template,
    record: &Record,
    triggers: &[Trigger],
) -> Result<()> {
    session.lock(&template.install_lock(), LOCK_WAIT).await?;

    let own: Vec<_> = triggers
        .iter()
        .filter(|trigger| trigger.belongs_to(template))
        .collect();
    visibility::require_visible(session, &record.tables, &own).await?;

    let mut opened = Record {
        schemas: record.schemas.clone(),
        is_opened_copy: true,
        ..Record::default()
    };
    for trigger in own
        .iter()
        .filter(|trigger| !trigger.body.contains("declare exit handler"))
    {
        opened.tables.insert(trigger.table.clone());
    }

    session.run(&template.create_tables()).await?;
    incarnation::identify_in(session).await?;
    // The procedures are replaced for all guards of the server.
    let guards = format!("g.id = {} or g.key_lock is not null", template.key());
    session.run(&incarnation::bind(&guards)).await?;
    opening::mark_open(session, template).await?;
    install::save(session, template, record, &opened).await?;

    let_anyone_take_keys(session, template).await?;

    if !(template.is_checked() && opened.tables.is_empty()) {
        routines::create(session, &template.check(), Definer::Login).await?;
    }
    for table in &opened.tables {
        install::guard_table(
            session,
            template,
            &Installed::default(),
            table,
            Definer::Login,
        )
        .await?;
    }

    let canary = template.canary();
    for trigger in triggers {
        if trigger.belongs_to(template) || trigger.belongs_to(&canary) {
            ddl::drop_trigger(session, trigger).await?;
        }
    }

    session.unlock(&template.install_lock()).await
}

/// Removes the guard's list of writers, and its checks of transactions unless they enforce.
async fn let_anyone_take_keys(session: &mut Session, template: &Template) -> Result<()> {
    // Without a list of writers, any user may take keys.
    let anyone = if template.is_checked() {
        literal(CHECKED_DIVIDER)
    } else {
        "null".to_owned()
    };
    session
        .run(&format!(
            "update {SCHEMA}.guards set key_writers = {anyone} where id = {}",
            template.key()
        ))
        .await?;

    session
        .run(&format!(
            "{} and not is_enforced",
            checked::delete_mode(template)
        ))
        .await
}

/// Replaces the workers' procedures, and lets every user who may write one of these targets call them.
async fn allow_takes(
    session: &mut Session,
    procedures: &[Routine],
    targets: &[PrivilegeTarget<'_>],
) -> Result<()> {
    session
        .run(&format!("create schema if not exists {SCHEMA}"))
        .await?;

    for procedure in procedures {
        routines::replace(session, procedure, Definer::Login).await?;
    }

    let privileges = Privileges::read(session).await?;
    let take = QualifiedName::new(SCHEMA, "take_key");

    // MariaDB's roles have no host.
    for row in session
        .query("select user, host from mysql.user where length(host) > 0")
        .await?
    {
        let (user, host) = (row.text(0), row.text(1));
        let may_write = targets
            .iter()
            .any(|target| privileges.has_any(&user, *target, &["INSERT", "UPDATE", "DELETE"]));
        if may_write && !privileges.has_any(&user, PrivilegeTarget::Routine(&take), &["EXECUTE"]) {
            session
                .run(&format!(
                    "grant execute on {SCHEMA}.* to {}@{}",
                    identifier(&user),
                    identifier(&host)
                ))
                .await?;
        }
    }

    Ok(())
}
