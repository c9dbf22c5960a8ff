//! Reads which tables and routines the writer users of a boundary may write through.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use fencedlock_core::api::MySqlBoundary;
use fencedlock_rules::{
    coverage::{GuardId, GuardPlan, Permissions, Target, Writable},
    spec::typos,
};
use fencedlock_store::{change_detector::fingerprint, recent::RecentReads, scheduler::Work};
use tokio::time::Instant;

use super::{
    bypass::{WRITES, refused_logins},
    grants::{self, Grantee},
};
use crate::{
    connection::{
        error::Result,
        own_grants::OwnGrants,
        privileges,
        privileges::{DefinerRoutine, PrivilegeTarget, Privileges},
        quote::{QualifiedName, literal},
        session::{Row, Session},
    },
    guard::{
        context::Context,
        installed::Trigger,
        template::{EVENTS, guard_of, prefix_of},
    },
};

/// The schemas that have no table of an application, as a list in SQL.
pub(super) const SYSTEM_SCHEMAS: &str =
    "('information_schema', 'performance_schema', 'mysql', 'sys', 'fencedlock')";
const VIEWS: &str = "select table_schema, table_name, false from information_schema.views where \
    is_updatable = 'YES' and table_schema not in ('mysql', 'sys')";

/// The query for the applications' tables, and whether each can be guarded.
pub(crate) fn base_tables() -> String {
    format!(
        "select table_schema, table_name, engine = 'InnoDB' from information_schema.tables where table_type not in \
         ('VIEW', 'SYSTEM VIEW', 'SEQUENCE') and table_schema not in {SYSTEM_SCHEMAS}"
    )
}

/// The most tables that get a plan. Each plan evaluates the privileges of every user.
const MAX_PLANS: usize = 64;

/// The objects that a user could write through.
struct Candidates {
    /// The tables and updatable views.
    relations: Vec<QualifiedName>,
    /// The relations that cannot have a guard: views, and tables of another engine than InnoDB.
    unguardable: BTreeSet<QualifiedName>,
    routines: Vec<DefinerRoutine>,
}

/// The objects that some users may write through.
#[derive(Hash)]
struct Targets<'a> {
    relations: BTreeSet<&'a QualifiedName>,
    routines: BTreeSet<&'a QualifiedName>,
}

/// The candidates of a whole server, and all privileges.
struct Inventory {
    privileges: Privileges,
    candidates: Candidates,
    operator: Grantee,
    /// The guards that have all their triggers on each table.
    guards: BTreeMap<QualifiedName, Vec<GuardId>>,
}

/// The latest inventory of a server. One is read at a time, so a slow server gets fewer reads.
pub(crate) struct Inventories(RecentReads<(), Result<Arc<Inventory>>>);

impl Default for Inventories {
    fn default() -> Self {
        Self(RecentReads::serial())
    }
}

/// Reads the privileges of `writerUsers`, as they are at or after the time of the call. `by_name` returns the ID of a
/// table that boundaries declare by name.
pub(crate) async fn read(
    context: &Context,
    inventories: &Inventories,
    by_name: impl Fn(&str, &str) -> GuardId,
) -> Result<Permissions> {
    let requested = Instant::now();
    context.server.tenant.pass_examinations().await;

    // Boxed once it runs, so that the callers that only wait stay small.
    let read = async { Box::pin(Inventory::read(context)).await.map(Arc::new) };
    let inventory = inventories.0.get((), requested, read).await?;

    let writers = &context.spec.writer_users;
    let targets = inventory.candidates.targets(&inventory.privileges, writers);
    if let Some(tracker) = context.server.trackers.get(&context.template.id) {
        tracker.record_targets(fingerprint(&targets));
    }

    let existing = inventory.existing(writers);
    let writable = match &existing {
        Some(users) if users == writers => {
            Ok(inventory.with_guards(&context.spec, &targets, by_name))
        }
        Some(users) => {
            let targets = inventory.candidates.targets(&inventory.privileges, users);
            Ok(inventory.with_guards(&context.spec, &targets, by_name))
        }
        None => {
            Err("spec.mysql.writerUsers names a user that does not exist: correct it".to_owned())
        }
    };

    Ok(Permissions {
        scope: "MySQL server".to_owned(),
        writers: existing.unwrap_or_else(|| writers.clone()),
        writable,
        exempt: Vec::new(),
    })
}

/// The digest of the targets that [`read`] would find. It lists only the schemas in which the writers have a privilege.
pub(crate) async fn digest(
    session: &mut Session,
    privileges: &Privileges,
    writers: &[String],
) -> Result<u64> {
    let schemas = session
        .query("select schema_name from information_schema.schemata")
        .await?;
    let conditions: Vec<_> = schemas
        .iter()
        .map(|row| row.text(0))
        .filter(|schema| may_change(privileges, writers, PrivilegeTarget::AnythingIn(schema)))
        .map(|schema| format!("table_schema = {}", literal(&schema)))
        .collect();

    Ok(fingerprint(
        Candidates::read(session, &conditions)
            .await?
            .targets(privileges, writers),
    ))
}

fn may_change(privileges: &Privileges, writers: &[String], object: PrivilegeTarget<'_>) -> bool {
    let has_any = |wanted: &[_]| {
        writers
            .iter()
            .any(|writer| privileges.has_any(writer, object, wanted))
    };
    has_any(&WRITES) || has_any(&["DROP", "ALTER"])
}

/// The guards that have a trigger for every event on a table, by table.
fn complete_guards(triggers: &[Trigger]) -> BTreeMap<QualifiedName, Vec<GuardId>> {
    let mut events = BTreeMap::<_, Vec<_>>::new();
    for trigger in triggers {
        if let Some(guard) = guard_of(&trigger.name) {
            events
                .entry((&trigger.table, guard))
                .or_default()
                .push(trigger.event.as_str());
        }
    }

    let mut guards = BTreeMap::<_, Vec<_>>::new();
    for ((table, guard), events) in events {
        if EVENTS.iter().all(|event| events.contains(event)) {
            guards
                .entry(table.clone())
                .or_default()
                .push(GuardId::trigger(&prefix_of(guard)));
        }
    }

    guards
}

impl Candidates {
    /// Reads all routines, and the relations that match one of the conditions.
    async fn read(session: &mut Session, conditions: &[String]) -> Result<Self> {
        let (mut relations, mut unguardable) = (Vec::new(), BTreeSet::new());
        for condition in conditions {
            for query in [base_tables().as_str(), VIEWS] {
                let rows = session
                    .list(&format!("{query} and {condition}"))
                    .await?
                    .complete()?;
                let name = |row: &Row| QualifiedName::new(row.text(0), row.text(1));
                relations.extend(rows.iter().map(name));
                unguardable.extend(rows.iter().filter(|row| !row.flag(2)).map(name));
            }
        }

        Ok(Self {
            relations,
            unguardable,
            routines: privileges::definer_routines(session).await?,
        })
    }

    fn targets(&self, privileges: &Privileges, writers: &[String]) -> Targets<'_> {
        let is_writable = |relation: &&QualifiedName| {
            may_change(privileges, writers, PrivilegeTarget::Table(relation))
        };

        let lends_privileges = |routine: &&DefinerRoutine| {
            let may_call = |writer: &String| {
                privileges.has_any(
                    writer,
                    PrivilegeTarget::Routine(&routine.name),
                    &["EXECUTE"],
                )
            };
            !writers.contains(&routine.definer) && writers.iter().any(may_call)
        };

        Targets {
            relations: self.relations.iter().filter(is_writable).collect(),
            routines: self
                .routines
                .iter()
                .filter(lends_privileges)
                .map(|routine| &routine.name)
                .collect(),
        }
    }
}

impl Inventory {
    async fn read(context: &Context) -> Result<Self> {
        let _turn = context.server.tenant.enter_unless_down(Work::Read).await?;
        let session = &mut context.connect().await?;
        OwnGrants::read(session).await?.require_full_view(true)?;
        let privileges = Privileges::read(session).await?;

        let triggers = Trigger::read(
            session,
            "trigger_name like 'fencedlock%' and action_timing = 'BEFORE'",
        )
        .await?
        .complete()?;

        let guards = complete_guards(&triggers);

        let candidates = Candidates::read(session, &["true".to_owned()]).await?;
        Ok(Self {
            privileges,
            candidates,
            operator: Grantee::read(session).await?,
            guards,
        })
    }

    /// The writers, with the nearest user for each mistyped one. `None` if there is no writer, or no such user.
    fn existing(&self, writers: &[String]) -> Option<Vec<String>> {
        // The operator's user is no correction.
        let is_candidate = |user: &&String| **user != self.operator.login || writers.contains(user);
        let known: Vec<_> = self
            .privileges
            .users
            .iter()
            .filter(is_candidate)
            .cloned()
            .collect();
        typos::corrected_roles(writers, &known).filter(|users| !users.is_empty())
    }

    /// What it takes to add a table to the boundary. `None` if it has a guard, or cannot have one.
    fn plan(&self, spec: &MySqlBoundary, table: &QualifiedName) -> Option<GuardPlan> {
        let sql = spec.declared();
        if !sql.has_tables()
            || sql.includes(&table.schema, &table.name)
            || self.guards.contains_key(table)
            || self.candidates.unguardable.contains(table)
        {
            return None;
        }

        let needed = self.operator.for_table(&self.privileges, table);
        let grants = grants::for_client(needed.clone());
        let other_writers =
            || refused_logins(spec, &self.privileges, &self.operator.login, &[table]).unlisted;
        (grants == needed).then(|| GuardPlan {
            other_writers: other_writers(),
            grants,
        })
    }

    /// Lists the targets, each with the guards that it has or the plan to give it one.
    fn with_guards(
        &self,
        spec: &MySqlBoundary,
        targets: &Targets<'_>,
        by_name: impl Fn(&str, &str) -> GuardId,
    ) -> Vec<Writable> {
        let writable = |QualifiedName { schema, name }: &QualifiedName, guard_ids| Writable {
            target: Target::Sql {
                schema: schema.clone(),
                name: name.clone(),
            },
            parents: Vec::new(),
            guard_ids,
            guard_plan: None,
        };

        let mut plans_left = MAX_PLANS;
        let relations = targets.relations.iter().map(|&table| {
            let guards = self.guards.get(table).into_iter().flatten().cloned();
            let guard_plan = if plans_left > 0 {
                self.plan(spec, table).map(Box::new)
            } else {
                None
            };
            plans_left -= usize::from(guard_plan.is_some());
            Writable {
                guard_plan,
                ..writable(
                    table,
                    guards
                        .chain([by_name(&table.schema, &table.name)])
                        .collect(),
                )
            }
        });

        relations
            .chain(
                targets
                    .routines
                    .iter()
                    .map(|routine| writable(routine, Vec::new())),
            )
            .collect()
    }
}
