//! Reads a guard and its tables from the catalogue, and compares them with the declaration.

use std::collections::{BTreeMap, BTreeSet};

use fencedlock_core::{
    api::{GuardMode, MySqlBoundary},
    epoch::{Epoch, Holder},
    util::digest::hash,
};
use fencedlock_store::{Fence, PolledFence, proof::OtherGuard};
use serde::{Deserialize, Serialize};

use super::holds;
use super::incarnation::{self, SKIPPED_EPOCHS};
use super::template::{
    CHECKED_PROCEDURES, COMMON_TABLES, EVENTS, HOLD_PROCEDURES, IGNORE_ERRORS, PROCEDURES, Routine,
    SCHEMA, SPARE_EPOCHS, Template, UNCLAIMED_SUFFIX, Version, entry, guard_of, used_by,
};
use crate::connection::{
    error::{Error, Result, UNKNOWN_SCHEMA, UNKNOWN_TABLE},
    quote::{QualifiedName, list, literal},
    session::{CatalogueRows, Flavor, Row, Session},
};

/// Precedes a fence's claim until the former owner's prepared transactions have ended. No writer's claim
/// contains it, so such a fence admits no writer.
pub(crate) const CLOSED: char = '\n';

/// Separates the names in `key_writers` of a lock with checked transactions. Otherwise a newline does, so the
/// `take_key` of every release finds none of these names, and need not be replaced to refuse.
pub(crate) const CHECKED_DIVIDER: &str = "\0";

/// The progress of the installation, stored with the guard.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
pub(crate) struct Record {
    pub uid: String,
    pub generation: i64,
    pub(crate) is_shared: bool,
    /// Whether the mode is Observe. The procedure `take_key` reads it.
    pub(crate) is_observing: bool,
    /// Whether no installed trigger refuses a worker's write that has no claim. The workers' procedures read it.
    pub(crate) admits_unclaimed: bool,
    /// The schemas that may contain its triggers.
    pub(crate) schemas: BTreeSet<String>,
    /// The tables that had all their triggers.
    pub tables: BTreeSet<QualifiedName>,
    /// The creation time of each table when it last had its triggers, canaries included. Another time shows another table.
    pub(crate) created_at: BTreeMap<String, u64>,
    /// When each guarded table of a wildcard was found to be gone, in Unix time, by the name of its log.
    pub(crate) dropped_at: BTreeMap<String, i64>,
    /// Whether the guard has had a row in `active_incarnations`, and so all common tables and procedures.
    pub(crate) has_incarnation: bool,
    /// The digest of the template that all of `tables` had; empty during a change.
    pub(crate) digest: String,
    /// The server process on which an operator last installed it: see [`server_process`].
    pub server: String,
    /// Whether `guard open-copy` has opened it, and no operator has installed it since.
    pub(crate) is_opened_copy: bool,
    /// Whether its boundary was deleted in mode Observe, and no operator has installed it since. The takes read it.
    pub(crate) is_abandoned: bool,
}

/// Identifies the running server. It differs on every copy, even one of the data directory, and after a restart.
pub(crate) async fn server_process(session: &mut Session) -> Result<String> {
    // The upper bits of this number are the server's start time.
    Ok(session
        .one("select concat_ws(' ', @@hostname, @@port, uuid_short() >> 24)")
        .await?
        .text(0))
}

/// Whether a guard admits writes without a claim, because it was opened.
pub(crate) async fn is_open(session: &mut Session, template: &Template) -> Result<bool> {
    let sql = format!(
        "select 1 from {SCHEMA}.openings where guard = {}",
        template.key()
    );
    Ok(!unless_missing(session.query(&sql).await)?.is_empty())
}

/// The names of a guard's logs.
pub(crate) async fn logs(session: &mut Session, template: &Template) -> Result<BTreeSet<String>> {
    let sql = format!(
        "select table_name from information_schema.tables where table_schema = '{SCHEMA}' and {}",
        template.is_own_name("table_name")
    );
    Ok(session
        .query(&sql)
        .await?
        .iter()
        .map(|row| row.text(0))
        .collect())
}

/// The incarnation to which a guard's claims are bound.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Binding {
    /// The guard is of an earlier version, or has lost its row.
    Missing,
    Current,
    /// No take or activation has happened in the current one. Contains the first epoch of the stored one.
    Earlier(u64),
}

/// A guard's rows in `guards`, `fences` and `active_incarnations`.
#[derive(Clone, Debug)]
pub(crate) struct GuardRow {
    pub lock: String,
    pub(crate) nonce: String,
    pub record: Record,
    /// The lock whose keys can be taken.
    pub(crate) key_lock: Option<String>,
    pub(crate) key_writers: String,
    pub(crate) take_timeout: u64,
    pub(crate) is_removed: bool,
    pub epoch: u64,
    claim: Option<String>,
    pub applied_floor: u64,
    pub(crate) binding: Binding,
}

impl GuardRow {
    /// `None` if the row in `guards` or in `fences` is missing.
    pub(crate) async fn read(session: &mut Session, template: &Template) -> Result<Option<Self>> {
        let condition = format!("g.id = {}", template.key());
        let mut rows = Self::read_where(session, &condition).await?;
        Ok(rows.remove(&template.id))
    }

    /// Reads the guards `g` that match a condition, by ID. One statement does it, because the first take of an
    /// incarnation changes two of the tables.
    pub(crate) async fn read_where(
        session: &mut Session,
        condition: &str,
    ) -> Result<BTreeMap<String, Self>> {
        let select = |binding: &str, join: &str| {
            format!(
                "select g.lock_name, g.nonce, g.record, g.key_lock, g.key_writers, g.take_timeout, g.is_removed, \
                 f.epoch, f.claim, f.applied_floor, g.id, {binding} from {SCHEMA}.guards g join {SCHEMA}.fences f on \
                 f.guard = g.id {join} where {condition}"
            )
        };
        let with_binding = select(
            &format!("i.first_epoch, {}", incarnation::is_live("f.epoch")),
            &format!(
                "left join {SCHEMA}.{} i on i.guard = g.id",
                incarnation::TABLE
            ),
        );

        incarnation::identify_in(session).await?;
        let rows = match session.query(&with_binding).await {
            Err(error) if error.number() == Some(UNKNOWN_TABLE) => {
                session.query(&select("null, null", "")).await
            }
            result => result,
        };

        let parse = |row: &Row| (row.text(10), Self::parse(row));
        Ok(unless_missing(rows)?.iter().map(parse).collect())
    }

    fn parse(row: &Row) -> Self {
        Self {
            lock: row.text(0),
            nonce: row.text(1),
            record: serde_json::from_str(&row.text(2)).unwrap_or_default(),
            key_lock: row.optional(3),
            key_writers: row.text(4),
            take_timeout: row.number(5),
            is_removed: row.flag(6),
            epoch: row.number(7),
            claim: row.optional(8),
            applied_floor: row.number(9),
            binding: match row.optional(11) {
                None => Binding::Missing,
                Some(_) if row.flag(12) => Binding::Current,
                Some(_) => Binding::Earlier(row.number(11)),
            },
        }
    }

    pub(crate) const fn has_keys(&self) -> bool {
        self.key_lock.is_some() && !self.is_removed
    }

    /// Whether it is in use for the template's lock, and the operator moves its fence.
    pub(crate) fn is_of_lease(&self, template: &Template) -> bool {
        !self.is_removed && self.key_lock.is_none() && self.lock == template.lock
    }

    /// Whether takes issue checked claims.
    pub(crate) fn is_checked(&self) -> bool {
        self.has_keys() && self.key_writers.starts_with(CHECKED_DIVIDER)
    }

    /// Whether an activation has moved the fence, and has not admitted the new owner yet.
    pub(crate) fn is_closed(&self) -> bool {
        self.claim
            .as_deref()
            .is_some_and(|claim| claim.starts_with(CLOSED))
    }

    /// Whether the operator moves the fence, and has not done so in this incarnation.
    pub(crate) const fn awaits_activation(&self) -> bool {
        matches!(self.binding, Binding::Earlier(_)) && self.key_lock.is_none()
    }

    /// The fence's epoch. With keys, that is the number above which the next take's epoch will be.
    fn effective_epoch(&self) -> u64 {
        match self.binding {
            Binding::Earlier(first) if self.has_keys() => self.epoch.max(first) + SKIPPED_EPOCHS,
            _ => self.epoch,
        }
    }

    /// `None` if the guard was removed.
    pub(crate) fn polled(&self) -> Option<PolledFence> {
        (!self.is_removed).then(|| PolledFence {
            epoch: self.effective_epoch(),
            awaits_activation: self.awaits_activation(),
        })
    }

    /// The fence as it acts in this incarnation.
    pub(crate) fn fence(&self, template: &Template) -> Option<Fence> {
        let holder = self.stored_fence(template).and_then(|fence| fence.holder);
        Some(Fence {
            epoch: Epoch::new(self.effective_epoch()).ok()?,
            holder: holder.filter(|_| !self.awaits_activation()),
        })
    }

    /// The fence as the last activation has left it, in whichever incarnation.
    pub(crate) fn stored_fence(&self, template: &Template) -> Option<Fence> {
        let prefix = template.claim(self.epoch, "");
        let claim = self
            .claim
            .as_deref()
            .map(|claim| claim.trim_start_matches(CLOSED));
        let holder = claim.and_then(|claim| Holder::new(claim.strip_prefix(&prefix)?).ok());
        Some(Fence {
            epoch: Epoch::new(self.epoch).ok()?,
            holder,
        })
    }
}

/// Treats a missing table or schema as an empty result.
pub(crate) fn unless_missing(result: Result<Vec<Row>>) -> Result<Vec<Row>> {
    match result {
        Err(error) if matches!(error.number(), Some(UNKNOWN_TABLE | UNKNOWN_SCHEMA)) => {
            Ok(Vec::new())
        }
        result => result,
    }
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Trigger {
    pub(crate) table: QualifiedName,
    pub(crate) order: u64,
    pub(crate) name: String,
    pub(crate) event: String,
    pub(crate) is_before: bool,
    pub(crate) body: String,
    /// `user@host`.
    pub(crate) definer: String,
    created_at: String,
}

impl Trigger {
    /// Reads the triggers that match a condition. The server shows those on which the user has TRIGGER.
    pub(crate) async fn read(
        session: &mut Session,
        condition: &str,
    ) -> Result<CatalogueRows<Self>> {
        let sql = format!(
            "select event_object_schema, event_object_table, action_order, trigger_name, event_manipulation, \
             action_timing = 'BEFORE', action_statement, definer, created from information_schema.triggers \
             where {condition}"
        );

        let trigger = |row: &Row| Self {
            table: QualifiedName::new(row.text(0), row.text(1)),
            order: row.number(2),
            name: row.text(3),
            event: row.text(4),
            is_before: row.flag(5),
            body: row.text(6),
            definer: row.text(7),
            created_at: row.text(8),
        };

        let CatalogueRows { items, is_partial } = session.list(&sql).await?;
        Ok(CatalogueRows {
            items: items.iter().map(trigger).collect(),
            is_partial,
        })
    }

    pub(crate) async fn read_on(session: &mut Session, table: &QualifiedName) -> Result<Vec<Self>> {
        let condition = format!(
            "event_object_schema = {} and event_object_table = {}",
            literal(&table.schema),
            literal(&table.name)
        );
        Self::read(session, &condition).await?.complete()
    }

    pub(crate) fn belongs_to(&self, template: &Template) -> bool {
        guard_of(&self.name) == Some(&template.id)
    }

    /// The names of the procedure in the guards' schema that it calls, and of that procedure's log and function.
    pub(crate) fn used_names(&self) -> Vec<String> {
        let called = self.body.split(' ').filter_map(|word| {
            Some(
                word.strip_prefix(SCHEMA)?
                    .strip_prefix('.')?
                    .split_once('(')?
                    .0,
            )
        });

        let mut names = Vec::new();
        for routine in called {
            names.push(routine.to_owned());
            names.extend(
                used_by(routine)
                    .into_iter()
                    .flat_map(|(log, check)| [log.to_owned(), check]),
            );
        }
        names
    }

    pub(crate) fn drop_statement(&self) -> String {
        format!(
            "drop trigger if exists {}",
            QualifiedName::new(&self.table.schema, &self.name).quoted()
        )
    }
}

/// A function or procedure in the guards' schema.
#[derive(Clone, Debug)]
pub(crate) struct InstalledRoutine {
    /// `None` if the operator may not read it.
    pub(crate) body: Option<String>,
    /// `user@host`.
    pub(crate) definer: String,
    modified_at: String,
}

/// A declared table that exists.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Table {
    pub name: QualifiedName,
    /// `None` for a view, and for a table that the server cannot open.
    engine: Option<String>,
    is_view: bool,
    pub(crate) is_by_wildcard: bool,
    /// In Unix time, or 0 if the server does not tell.
    pub(crate) created_at: u64,
}

impl Table {
    /// Fails if the table cannot be guarded.
    pub(crate) fn require_innodb(&self) -> Result<()> {
        let name = &self.name;
        Err(Error::Unsupported(match self.engine.as_deref() {
            Some("InnoDB") => return Ok(()),
            None if self.is_view => {
                format!("{name} is a view, which cannot have triggers: declare its tables instead")
            }
            None => format!(
                "the server cannot open table {name}: run CHECK TABLE {}",
                name.quoted()
            ),
            Some(engine) => format!(
                "table {name} uses the engine {engine}, not InnoDB with its transactions: ALTER TABLE {} ENGINE = InnoDB",
                name.quoted()
            ),
        }))
    }
}

/// A guard's row in `check_modes`.
#[derive(Clone, Debug)]
pub(crate) struct CheckMode {
    lock: String,
    is_enforced: bool,
}

/// The state of one boundary on the server.
#[derive(Clone, Debug, Default)]
pub(crate) struct Installed {
    flavor: Flavor,
    pub row: Option<GuardRow>,
    pub tables: Vec<Table>,
    /// Declared tables and wildcards that match nothing.
    pub missing: Vec<QualifiedName>,
    /// The triggers of all owners in the guard's schemas, and on its canaries.
    pub(crate) triggers: BTreeMap<QualifiedName, Vec<Trigger>>,
    /// The names of the guard's own tables that are missing or not InnoDB.
    pub(crate) unusable_own_tables: Vec<String>,
    /// Those of them that are missing.
    pub(crate) missing_own_tables: Vec<String>,
    /// The procedures that workers call, by name.
    pub(crate) procedures: BTreeMap<String, InstalledRoutine>,
    /// The routines that the guard's triggers call, by kind and name.
    pub(crate) routines: BTreeMap<(String, String), InstalledRoutine>,
    /// The names of the guard's logs.
    pub(crate) logs: BTreeSet<String>,
    pub(crate) check_mode: Option<CheckMode>,
    /// Whether the guard was opened, and admits writes without a claim.
    pub(crate) is_open: bool,
    /// Whether the server skipped a table, so that whatever is absent here may still exist.
    pub(crate) is_partial: bool,
}

impl Installed {
    pub(crate) async fn read(
        session: &mut Session,
        template: &Template,
        spec: &MySqlBoundary,
    ) -> Result<Self> {
        let mut installed = Self {
            flavor: session.flavor,
            row: GuardRow::read(session, template).await?,
            ..Self::default()
        };

        let declared = spec.declared();
        let mut schemas: BTreeSet<_> = declared
            .names()
            .map(|(schema, _)| schema.to_owned())
            .collect();
        schemas.extend(installed.record().schemas);

        let mut triggers = Vec::new();
        // One schema at a time, because MariaDB opens every table of the server for any other condition.
        for schema in &schemas {
            installed.read_tables(session, spec, schema).await?;
            let condition = format!("event_object_schema = {}", literal(schema));
            triggers.extend(installed.accept(Trigger::read(session, &condition).await?));
        }

        for canary in [template.canary_table(), template.shared_canary_table()] {
            let name = literal(&canary.name);
            let condition =
                format!("event_object_schema = '{SCHEMA}' and event_object_table = {name}");
            triggers.extend(installed.accept(Trigger::read(session, &condition).await?));
        }

        installed.tables.sort();
        installed.tables.dedup();
        triggers.sort();
        triggers.dedup();

        for trigger in triggers {
            installed
                .triggers
                .entry(trigger.table.clone())
                .or_default()
                .push(trigger);
        }

        installed.missing = installed.missing_tables(spec);

        installed.read_own_objects(session, template).await?;
        Ok(installed)
    }

    /// Adds the declared tables that exist in one schema.
    async fn read_tables(
        &mut self,
        session: &mut Session,
        spec: &MySqlBoundary,
        schema: &str,
    ) -> Result<()> {
        let declared = spec.declared();
        let sql = format!(
            "select table_schema, table_name, engine, table_type = 'VIEW', unix_timestamp(create_time) from \
             information_schema.tables where table_schema = {} and table_type <> 'SEQUENCE'",
            literal(schema)
        );

        for row in self.accept(session.list(&sql).await?) {
            let name = QualifiedName::new(row.text(0), row.text(1));
            let (engine, is_view) = (row.optional(2), row.flag(3));
            let is_by_wildcard = !declared
                .names()
                .any(|named| named == (&*name.schema, &*name.name));
            let is_skipped = self.is_partial && engine.is_none();

            if declared.includes(&name.schema, &name.name)
                && !is_skipped
                && !(is_view && is_by_wildcard)
            {
                self.tables.push(Table {
                    name,
                    engine,
                    is_view,
                    is_by_wildcard,
                    created_at: row.number(4),
                });
            }
        }

        Ok(())
    }

    /// The declared names and wildcards that match none of the tables that were read.
    fn missing_tables(&self, spec: &MySqlBoundary) -> Vec<QualifiedName> {
        let exists = |(schema, name): &(&str, &str)| {
            let mut tables = self.tables.iter().map(|table| &table.name);
            tables.any(|table| table.schema == *schema && (table.name == *name || *name == "*"))
        };

        spec.declared()
            .names()
            .filter(|name| !exists(name))
            .map(|(schema, name)| QualifiedName::new(schema, name))
            .collect()
    }

    /// Returns the rows of a listing, and remembers if the server skipped a table.
    fn accept<T>(&mut self, listing: CatalogueRows<T>) -> Vec<T> {
        self.is_partial |= listing.is_partial;
        listing.items
    }

    pub(crate) fn require_complete(&self) -> Result<()> {
        if self.is_partial {
            Err(Error::catalogue_busy())
        } else {
            Ok(())
        }
    }

    async fn read_own_objects(&mut self, session: &mut Session, template: &Template) -> Result<()> {
        let own = template.own_tables().into_iter().map(|table| table.name);
        let mut names: Vec<_> = own.chain(COMMON_TABLES.map(str::to_owned)).collect();
        let sql = format!(
            "select table_name, engine = 'InnoDB' from information_schema.tables where table_schema = '{SCHEMA}' and \
             table_name in ({})",
            list(names.iter().map(|name| literal(name)))
        );
        let found = self.accept(session.list(&sql).await?);
        let is_usable = |name: &String| {
            let row = found.iter().find(|row| row.text(0) == *name);
            row.map(|row| row.flag(1))
        };
        names.retain(|name| is_usable(name) != Some(true));
        self.unusable_own_tables.clone_from(&names);
        names.retain(|name| is_usable(name).is_none());
        self.missing_own_tables = names;

        self.logs = logs(session, template).await?;
        self.is_open = self.has_guard() && is_open(session, template).await?;

        // All rows, so that one query serves a round of polls.
        let modes = format!(
            "select guard, key_lock, is_enforced from {SCHEMA}.check_modes where is_enforced is not null and exists \
             (select 1 from {SCHEMA}.check_marks where id = 1)"
        );
        let modes = unless_missing(session.query(&modes).await)?;
        let own_mode = modes.iter().find(|row| row.text(0) == template.id);
        self.check_mode = own_mode.map(|row| CheckMode {
            lock: row.text(1),
            is_enforced: row.flag(2),
        });

        self.read_routines(session, template).await
    }

    async fn read_routines(&mut self, session: &mut Session, template: &Template) -> Result<()> {
        let (select, name) = match session.flavor {
            // Its information_schema would parse the function of every guard.
            Flavor::MariaDb => (
                "type, name, body, definer, modified from mysql.proc where db",
                "name",
            ),
            Flavor::MySql => (
                "routine_type, routine_name, routine_definition, definer, last_altered from \
                 information_schema.routines where routine_schema",
                "routine_name",
            ),
        };

        let (shared, own) = (list(PROCEDURES.map(literal)), template.is_own_name(name));
        for row in session
            .query(&format!(
                "select {select} = '{SCHEMA}' and ({name} in ({shared}) or {own})"
            ))
            .await?
        {
            let kind = row.text(0).to_lowercase();
            let name = row.text(1).to_lowercase();
            let routine = InstalledRoutine {
                body: row
                    .optional(2)
                    .map(|body| incarnation::as_template(&body, self.flavor)),
                definer: row.text(3),
                modified_at: row.text(4),
            };

            if !PROCEDURES.contains(&name.as_str()) {
                self.routines.insert((kind, name), routine);
            } else if kind == "procedure" {
                self.procedures.insert(name, routine);
            }
        }
        Ok(())
    }

    /// The installed routine of this name.
    pub(crate) fn routine(&self, wanted: &Routine) -> Option<&InstalledRoutine> {
        self.routines
            .get(&(wanted.kind.to_owned(), wanted.name.clone()))
    }

    pub(crate) fn has(&self, wanted: &Routine) -> bool {
        self.routine(wanted)
            .is_some_and(|routine| routine.body.as_ref() == Some(&wanted.body))
    }

    /// Whether a table's log and its procedure are in place.
    pub(crate) fn has_log(&self, template: &Template, table: &QualifiedName) -> bool {
        self.has_log_tables(template, table) && self.has(&template.procedure(table))
    }

    pub(super) fn has_log_tables(&self, template: &Template, table: &QualifiedName) -> bool {
        template
            .logs(table)
            .all(|log| self.logs.contains(&log.name))
    }

    /// Whether the log of the procedure `enter` is in place.
    pub(crate) fn has_entry_log(&self, template: &Template) -> bool {
        self.logs.contains(&template.log(&entry()).name)
    }

    /// Whether `enter` checks the lock's claims in the template's mode.
    pub(crate) fn has_check_mode(&self, template: &Template) -> bool {
        let wanted = (&template.lock, template.mode == GuardMode::Enforce);
        self.check_mode
            .as_ref()
            .is_some_and(|mode| (&mode.lock, mode.is_enforced) == wanted)
    }

    /// Whether the template has checked transactions, and their rows or their log are not in place.
    pub(crate) fn lacks_checks(&self, template: &Template) -> bool {
        let issues_checked_claims = self.row.as_ref().is_some_and(GuardRow::is_checked);
        template.is_checked()
            && !(issues_checked_claims
                && self.has_check_mode(template)
                && self.has_entry_log(template))
    }

    pub(crate) fn record(&self) -> Record {
        self.row.as_ref().map_or_default(|row| row.record.clone())
    }

    /// Whether a table that is declared by name is missing. It may have another name for a moment, and its triggers.
    pub(crate) fn lacks_named_table(&self) -> bool {
        self.missing.iter().any(|table| table.name != "*")
    }

    pub(crate) fn has_guard(&self) -> bool {
        self.row.as_ref().is_some_and(|row| !row.is_removed)
    }

    /// Whether an installation would begin to affect the application.
    pub(crate) fn is_new(&self) -> bool {
        let row = self.row.as_ref();
        row.is_none_or(|row| row.is_removed || row.record.is_abandoned)
    }

    /// Whether there is a guard, and no boundary with another UID has adopted it.
    pub(crate) fn is_guard_of(&self, uid: &str) -> bool {
        // The record is empty if a script installed the guard, and no boundary has adopted it.
        self.has_guard() && ["", uid].contains(&&*self.record().uid)
    }

    /// Whether none of the guard's triggers and checks enforces. A switch to mode Observe may not have reached all.
    pub(crate) fn only_observes(&self, template: &Template) -> bool {
        let mut triggers = self.own_triggers(template);
        triggers.all(|trigger| trigger.body.starts_with(IGNORE_ERRORS))
            && self.check_mode.iter().all(|mode| !mode.is_enforced)
    }

    /// Whether the guard refuses the claims of an earlier incarnation.
    pub(crate) fn binds_claims(&self, template: &Template) -> bool {
        let binding = self.row.as_ref().map(|row| row.binding);
        binding.is_some_and(|binding| binding != Binding::Missing)
            && template.version == Version::Current
            && !(template.has_keys && self.has_earlier_procedures())
    }

    pub(crate) fn has_keys(&self) -> bool {
        self.row.as_ref().is_some_and(GuardRow::has_keys)
    }

    pub(crate) fn triggers_on(&self, table: &QualifiedName) -> &[Trigger] {
        self.triggers.get(table).map_or(&[], Vec::as_slice)
    }

    pub(crate) fn own_triggers<'a>(
        &'a self,
        template: &'a Template,
    ) -> impl Iterator<Item = &'a Trigger> {
        self.triggers
            .values()
            .flatten()
            .filter(|trigger| trigger.belongs_to(template))
    }

    /// The events for which a table lacks a trigger of this guard, with this body if one is given.
    pub(crate) fn unguarded_events(
        &self,
        template: &Template,
        table: &QualifiedName,
        body: Option<&str>,
    ) -> Vec<&'static str> {
        let guards = |trigger: &Trigger| {
            trigger.belongs_to(template)
                && trigger.is_before
                && body.is_none_or(|body| trigger.body == body)
        };

        let is_guarded = |event: &str| {
            self.triggers_on(table)
                .iter()
                .any(|t| t.event == event && guards(t))
        };
        EVENTS
            .into_iter()
            .filter(|event| !is_guarded(event))
            .collect()
    }

    pub(super) fn has_triggers(&self, template: &Template, table: &QualifiedName) -> bool {
        self.unguarded_events(
            template,
            table,
            Some(&template.trigger_body(table, self.flavor)),
        )
        .is_empty()
    }

    /// Whether a table has exactly the triggers of this template, and everything that they call.
    pub(crate) fn is_current(&self, template: &Template, table: &QualifiedName) -> bool {
        self.has_triggers(template, table)
            && self.has(&template.check())
            && self.has_log(template, table)
    }

    /// Whether a table is guarded as declared, even if its triggers still use the log of its former name.
    pub(crate) fn is_in_force(&self, template: &Template, table: &QualifiedName) -> bool {
        let is_intact = |trigger: &Trigger| {
            let mut names = self.row.iter().flat_map(|row| &row.record.tables);
            let used = trigger.used_names();
            names
                .find(|name| used.contains(&template.log(name).name))
                .is_some_and(|name| {
                    trigger.body == template.trigger_body(name, self.flavor)
                        && self.has_log(template, name)
                })
        };

        let own = || {
            self.triggers_on(table)
                .iter()
                .filter(|t| t.belongs_to(template) && t.is_before)
        };

        EVENTS
            .iter()
            .all(|event| own().any(|t| t.event == *event && is_intact(t)))
            && self.has(&template.check())
    }

    /// Whether the installed text of one of the workers' procedures names a table.
    pub(super) fn procedures_use(&self, table: &str) -> bool {
        let mut bodies = self.procedures.values().flat_map(|routine| &routine.body);
        bodies.any(|body| body.contains(table))
    }

    /// Whether writes or takes depend on one of the guard's tables. The procedures of earlier versions use fewer.
    pub(super) fn needs_table(&self, template: &Template, name: &str) -> bool {
        template.needs_table(name)
            || [SPARE_EPOCHS, holds::TABLE, incarnation::TABLE].contains(&name)
                && template.has_keys
                && self.procedures_use(name)
    }

    /// Whether the guard has had all [`PROCEDURES`] of the current version.
    pub(super) fn had_all_procedures(&self) -> bool {
        let row = self.row.as_ref();
        row.is_some_and(|row| row.record.has_incarnation) && !self.has_earlier_procedures()
    }

    /// Whether the guard's row in `active_incarnations` is gone.
    pub(crate) fn has_lost_incarnation(&self) -> bool {
        let row = self.row.as_ref();
        row.is_some_and(|row| row.record.has_incarnation && row.binding == Binding::Missing)
    }

    /// Describes each change to a guard that was once complete.
    pub(crate) fn alterations(&self, template: &Template) -> Vec<String> {
        let record = self.record();
        let is_same_template = record.digest == template.digest();
        let mut found = Vec::new();
        let mut routines = Vec::new();
        let mut lacks_table = self
            .unusable_own_tables
            .iter()
            .any(|name| self.needs_table(template, name));

        for table in self
            .tables
            .iter()
            .map(|table| &table.name)
            .filter(|name| record.tables.contains(name))
        {
            let body = is_same_template.then(|| template.trigger_body(table, self.flavor));
            if let Some(event) = self
                .unguarded_events(template, table, body.as_deref())
                .first()
                && !self.is_in_force(template, table)
            {
                found.push(format!(
                    "table {table} was replaced, or its {event} trigger was dropped or changed"
                ));
            } else if is_same_template {
                routines.extend(routines.is_empty().then(|| template.check()));
                routines.push(template.procedure(table));
                lacks_table |= !self.has_log_tables(template, table);
            }
        }

        // The triggers of mode Observe ignore every error.
        let effect = if template.mode == GuardMode::Enforce {
            ", so writes may be failing"
        } else {
            ""
        };
        let describe = |Routine { kind, name, .. }: &Routine| {
            format!("{kind} {SCHEMA}.{name} was dropped or changed{effect}")
        };
        found.extend(
            routines
                .iter()
                .filter(|wanted| self.is_dropped_or_changed(wanted))
                .map(describe),
        );

        if is_same_template && lacks_table {
            found.push(format!(
                "a table in schema {SCHEMA} is missing or not InnoDB{effect}"
            ));
        }

        if self.has_lost_incarnation() {
            found.push(format!(
                "the guard's row in {SCHEMA}.{} was deleted",
                incarnation::TABLE
            ));
        }

        if is_same_template && self.lacks_checks(template) {
            found.push(format!(
                "the rows or the log that procedure {} needs were deleted or changed",
                entry()
            ));
        }

        if is_same_template && template.has_keys {
            found.extend(self.altered_procedures(template));
        }

        found
    }

    /// Whether a routine is missing or has another body. One that the operator may not read counts as unchanged.
    fn is_dropped_or_changed(&self, wanted: &Routine) -> bool {
        self.routine(wanted).is_none_or(|routine| {
            routine
                .body
                .as_ref()
                .is_some_and(|body| *body != wanted.body)
        })
    }

    /// Describes each procedure for workers that was changed, or is missing although the guard needs it.
    fn altered_procedures(&self, template: &Template) -> Vec<String> {
        let procedures = template.procedures().into_iter();
        let changed = procedures.filter(|wanted| match self.procedures.get(&wanted.name) {
            Some(routine) => routine
                .body
                .as_ref()
                .is_some_and(|body| !template.accepts(wanted, body)),
            None if HOLD_PROCEDURES.contains(&wanted.name.as_str()) => self.had_all_procedures(),
            None => !template.can_do_without(&wanted.name),
        });

        changed
            .map(|wanted| format!("procedure {SCHEMA}.{} was changed", wanted.name))
            .collect()
    }

    /// A digest of the guard's triggers, of what they use, and of what checks transactions. It changes when one is
    /// recreated, even with the same text.
    pub(crate) fn trigger_digest(&self, template: &Template) -> String {
        let mut texts = vec![self.is_open.to_string()];
        for trigger in self.own_triggers(template) {
            let Trigger {
                table,
                name,
                definer,
                created_at,
                body,
                ..
            } = trigger;
            texts.push(format!("{table} {name} {definer} {created_at} {body}"));

            for name in trigger.used_names() {
                let routines = ["function", "procedure"]
                    .map(|kind| self.routines.get(&(kind.to_owned(), name.clone())));
                let routines = routines.map(|routine| routine.map(|r| (&r.body, &r.modified_at)));
                texts.push(format!("{routines:?} {}", self.logs.contains(&name)));
                texts.extend(self.logs.get(&(name + UNCLAIMED_SUFFIX)).cloned());
            }
        }

        for name in CHECKED_PROCEDURES
            .into_iter()
            .filter(|_| template.is_checked())
        {
            let routine = self
                .procedures
                .get(name)
                .map(|routine| (&routine.body, &routine.modified_at));
            texts.push(format!("{routine:?} {}", self.lacks_checks(template)));
        }

        let of_holds = HOLD_PROCEDURES.iter().filter(|_| template.has_keys);
        for routine in of_holds.filter_map(|name| self.procedures.get(*name)) {
            texts.push(format!("{:?} {}", routine.body, routine.modified_at));
        }

        hash(texts.iter().map(String::as_str))
    }

    /// Reads the server's other guards that are not open. Also returns a message if one of them excludes this guard.
    pub(crate) async fn other_guards(
        &self,
        session: &mut Session,
        template: &Template,
    ) -> Result<(Vec<OtherGuard>, Option<String>)> {
        let sql = format!(
            "select id, boundary, lock_name, record, key_lock from {SCHEMA}.guards where not is_removed and \
             length(boundary) > 0 and id <> {} order by boundary",
            template.key()
        );

        let opened = unless_missing(
            session
                .query(&format!("select guard from {SCHEMA}.openings"))
                .await,
        )?;

        let mut others = Vec::new();
        let mut conflict = None;
        for row in unless_missing(session.query(&sql).await)? {
            let (id, boundary, lock) = (row.text(0), row.text(1), row.text(2));
            let record: Record = serde_json::from_str(&row.text(3)).unwrap_or_default();
            let is_open = opened.iter().any(|opening| opening.text(0) == id);
            let is_of_other_guard = |trigger: &Trigger| guard_of(&trigger.name) == Some(&id);

            let common = self
                .tables
                .iter()
                .find(|table| self.triggers_on(&table.name).iter().any(is_of_other_guard));

            if template.has_keys && row.text(4) == template.lock {
                conflict = Some(format!(
                    "write boundary {boundary} already issues the epochs of lock {lock} on this server: list all \
                     tables in one boundary, or run fencedlock guard remove for a deleted one"
                ));
            } else if let Some(Table { name, .. }) = common
                && is_open
                && lock == template.lock
            {
                conflict = Some(format!(
                    "table {name} has the opened guard of write boundary {boundary}, which can refuse the owners \
                     of lock {lock}: run fencedlock guard remove for that boundary, or reuse its name"
                ));
            } else if let Some(Table { name, .. }) = common
                && !is_open
                && lock != template.lock
                && !(template.is_shared && record.is_shared)
            {
                conflict = Some(format!(
                    "table {name} has the guard of write boundary {boundary}, for lock {lock}: declare it in \
                     sharedTables of both, or remove it from one"
                ));
            }

            let tables = record.tables.iter().map(ToString::to_string).collect();
            others.extend((!is_open).then_some(OtherGuard { boundary, tables }));
        }

        Ok((others, conflict))
    }
}
