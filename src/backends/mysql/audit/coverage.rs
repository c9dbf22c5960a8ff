//! Reads which tables and routines the writer users of a boundary may write through.

use std::collections::BTreeMap;

use super::bypass::WRITES;
use crate::{
    backends::mysql::{
        connection::{
            error::Result,
            own_grants::OwnGrants,
            privileges::{self, Object, Privileges},
            quote::QualifiedName,
        },
        guard::{
            context::Context,
            installed::Trigger,
            template::{EVENTS, guard_of, prefix_of},
        },
    },
    verdict::coverage::{GuardId, Permissions, Target, Writable},
};

pub(crate) const BASE_TABLES: &str = "select table_schema, table_name from information_schema.tables where \
    table_type not in ('VIEW', 'SYSTEM VIEW', 'SEQUENCE') and table_schema not in ('information_schema', \
    'performance_schema', 'mysql', 'sys', 'fencedlock')";
const VIEWS: &str = "select table_schema, table_name from information_schema.views where \
    is_updatable = 'YES' and table_schema not in ('mysql', 'sys')";

/// Reads the privileges of `writerUsers`. `by_name` returns the ID of a table that boundaries declare by name.
pub(crate) async fn read(context: &Context, by_name: impl Fn(&str, &str) -> GuardId) -> Result<Permissions> {
    let _turn = context.server.permission_reads.enter(async {}).await;
    let session = &mut context.connect().await?;
    OwnGrants::read(session).await?.require_full_view()?;
    let privileges = Privileges::read(session).await?;
    let writers = &context.spec.writer_users;
    let mut permissions = Permissions {
        scope: "MySQL server".to_owned(),
        writers: writers.clone(),
        writable: Err("spec.mysql.writerUsers names a user that does not exist: correct it".to_owned()),
        exempt: Vec::new(),
    };
    if writers.is_empty() || !writers.iter().all(|writer| privileges.users.contains(writer)) {
        return Ok(permissions);
    }
    let triggers = Trigger::read(session, "trigger_name like 'fencedlock%' and action_timing = 'BEFORE'")
        .await?
        .complete()?;
    let mut events = BTreeMap::<_, BTreeMap<_, Vec<_>>>::new();
    for trigger in &triggers {
        if let Some(guard) = guard_of(&trigger.name) {
            events.entry(&trigger.table).or_default().entry(guard).or_default().push(trigger.event.as_str());
        }
    }
    let writable = |QualifiedName { schema, name }, guard_ids| Writable {
        target: Target::Sql { schema, name },
        parents: Vec::new(),
        guard_ids,
    };
    let mut all = Vec::new();
    let changes = [WRITES.as_slice(), &["DROP", "ALTER"]].concat();
    let mut tables = session.list(BASE_TABLES).await?.complete()?;
    tables.extend(session.list(VIEWS).await?.complete()?);
    for row in tables {
        let table = QualifiedName::new(row.text(0), row.text(1));
        if writers.iter().any(|writer| privileges.has_any(writer, Object::Table(&table), &changes)) {
            let guards = events.get(&table).into_iter().flatten();
            let complete = guards.filter(|(_, events)| EVENTS.iter().all(|event| events.contains(event)));
            let mut ids: Vec<_> = complete.map(|(guard, _)| GuardId::trigger(&prefix_of(guard))).collect();
            ids.push(by_name(&table.schema, &table.name));
            all.push(writable(table, ids));
        }
    }
    for routine in privileges::definer_routines(session).await? {
        let may_call =
            |writer: &String| privileges.has_any(writer, Object::Routine(&routine.name), &["EXECUTE"]);
        if !writers.contains(&routine.definer) && writers.iter().any(may_call) {
            all.push(writable(routine.name, Vec::new()));
        }
    }
    permissions.writable = Ok(all);
    Ok(permissions)
}
