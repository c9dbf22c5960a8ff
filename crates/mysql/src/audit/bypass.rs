//! Finds the ways to change a guarded table without its triggers, or to change the guard.

use std::collections::{BTreeMap, BTreeSet};

use fencedlock_core::api::{Fix, LimitName, MySqlBoundary, REASON_TO_WRITE};
use fencedlock_rules::findings::finding::Finding;
use fencedlock_store::{
    RefusedLogins,
    change_detector::fingerprint,
    operator_login,
    write_access::{self, IndirectWrite, PrivilegeKind, RolePrivilege, WriteAccess},
};
use serde_json::json;

use super::grants;
use crate::{
    connection::{
        error::Result,
        privileges,
        privileges::{DefinerRoutine, PrivilegeTarget, Privileges},
        quote::{QualifiedName, literal},
        session::Session,
    },
    guard::{installed::Installed, template::SCHEMA},
};

pub(crate) const WRITES: [&str; 3] = ["INSERT", "UPDATE", "DELETE"];
/// DROP allows TRUNCATE and RENAME, ALTER allows changes to partitions, and TRIGGER allows dropping the guard.
pub(crate) const TABLE_DDL: [&str; 3] = ["DROP", "ALTER", "TRIGGER"];
/// A temporary table hides the table of the same name, even from triggers.
const GUARD_CHANGES: [&str; 11] = [
    "UPDATE",
    "INSERT",
    "DELETE",
    "DROP",
    "ALTER",
    "TRIGGER",
    "CREATE",
    "INDEX",
    "CREATE TEMPORARY TABLES",
    "CREATE ROUTINE",
    "ALTER ROUTINE",
];
/// Privileges that lead to any other, or apply row events, which fire no triggers.
const ADMINISTRATION: [&str; 12] = [
    "SUPER",
    "CREATE USER",
    "ROLE_ADMIN",
    "SET USER",
    "SET_USER_ID",
    "SET_ANY_DEFINER",
    "SYSTEM_VARIABLES_ADMIN",
    "BINLOG REPLAY",
    "BINLOG_ADMIN",
    "REPLICATION_APPLIER",
    "REPLICATION SLAVE ADMIN",
    "REPLICATION_SLAVE_ADMIN",
];
/// The privileges among those that the operator gets, to create the guard for its role.
const DEFINER_CHOICE: [&str; 2] = ["SET_USER_ID", "SET_ANY_DEFINER"];
/// The privileges that control every guard of a server, each list with its object and that object's name.
pub(crate) const GUARD_CONTROL: [(PrivilegeTarget<'static>, &[&str], &str); 3] = [
    (PrivilegeTarget::Server, &ADMINISTRATION, "the server"),
    (
        PrivilegeTarget::AnythingIn("mysql"),
        &WRITES,
        "the grant tables",
    ),
    (
        PrivilegeTarget::AnythingIn(SCHEMA),
        &GUARD_CHANGES,
        "the guard's schema fencedlock",
    ),
];
/// The caution for revoking [`TABLE_DDL`] from a writer.
const WITHOUT_DDL: &str = "The writer can then no longer run migrations or TRUNCATE, and writes fail on each table \
                           with a trigger that it has created. Move those to another user first.";
/// The login of every scheduled event, whoever defined it.
const EVENT_SCHEDULER: &str = "event_scheduler";
/// The users that a server is created with.
pub(crate) const BUILT_IN_USERS: [&str; 6] = [
    "root",
    "mysql",
    "mariadb.sys",
    "mysql.sys",
    "mysql.session",
    "mysql.infoschema",
];

/// The privileges of a user that are no bypass.
#[derive(Clone, Copy)]
enum Trust {
    None,
    /// Those that every login of the operator has. Its role has TRIGGER on all guarded schemas.
    Operator,
}

impl Trust {
    fn covers(self, object: PrivilegeTarget<'_>, privilege: &str) -> bool {
        match (self, object) {
            (Self::Operator, PrivilegeTarget::AnythingIn(SCHEMA)) => true,
            (Self::Operator, PrivilegeTarget::Server) => DEFINER_CHOICE.contains(&privilege),
            (Self::Operator, PrivilegeTarget::Table(_)) => privilege == "TRIGGER",
            _ => false,
        }
    }
}

/// The results of the audit.
pub(crate) struct AuditResults {
    pub(crate) bypasses: Vec<Finding>,
    /// `UnclaimedWritesPass`, if it applies.
    pub(crate) limit: Option<Finding>,
    /// Names the users whose writes to shared tables the guard refuses.
    pub(crate) note: Option<String>,
    pub(crate) logins: RefusedLogins,
}

impl AuditResults {
    /// Changes whenever the findings that a verdict depends on do.
    pub(crate) fn digest(&self) -> u64 {
        fingerprint(format!("{:?}", (&self.bypasses, &self.limit)))
    }
}

/// The catalogue's facts about one boundary. Proofs and polls both read and evaluate them.
pub(crate) struct CatalogueFacts<'a> {
    spec: &'a MySqlBoundary,
    privileges: &'a Privileges,
    operator: String,
    tables: Vec<&'a QualifiedName>,
    /// The parents whose deletions or updates cascade to each table.
    parents: BTreeMap<QualifiedName, Vec<QualifiedName>>,
    routines: Vec<DefinerRoutine>,
    /// Whether the server skipped a table, whose foreign keys may be a bypass.
    pub(crate) is_partial: bool,
}

impl<'a> CatalogueFacts<'a> {
    pub(crate) async fn read(
        session: &mut Session,
        spec: &'a MySqlBoundary,
        installed: &'a Installed,
        privileges: &'a Privileges,
    ) -> Result<Self> {
        let mut audit = Self {
            spec,
            privileges,
            operator: session.login.clone(),
            tables: installed.tables.iter().map(|table| &table.name).collect(),
            parents: BTreeMap::new(),
            routines: privileges::definer_routines(session).await?,
            is_partial: false,
        };

        // Only the schemas of the tables and of their ancestors, because MariaDB opens every table that it lists.
        let mut listed = BTreeSet::new();
        while let Some(schema) = audit.next_schema(&listed) {
            audit.read_cascades(session, &schema).await?;
            listed.insert(schema);
        }

        Ok(audit)
    }

    /// A schema that is not listed yet, and has a guarded table or a known ancestor of one.
    fn next_schema(&self, listed: &BTreeSet<String>) -> Option<String> {
        let mut tables = self
            .tables
            .iter()
            .copied()
            .chain(self.unguarded_ancestors().into_keys());
        tables
            .find(|table| !listed.contains(&table.schema))
            .map(|table| table.schema.clone())
    }

    async fn read_cascades(&mut self, session: &mut Session, schema: &str) -> Result<()> {
        let sql = format!(
            "select constraint_schema, table_name, unique_constraint_schema, referenced_table_name from \
             information_schema.referential_constraints where constraint_schema = {} and (delete_rule not in \
             ('RESTRICT', 'NO ACTION') or update_rule not in ('RESTRICT', 'NO ACTION'))",
            literal(schema)
        );
        let foreign_keys = session.list(&sql).await?;

        self.is_partial |= foreign_keys.is_partial;
        for row in foreign_keys.items {
            let child = QualifiedName::new(row.text(0), row.text(1));
            self.parents
                .entry(child)
                .or_default()
                .push(QualifiedName::new(row.text(2), row.text(3)));
        }
        Ok(())
    }

    /// Changes whenever the result of [`Self::evaluate`] for the same spec may, and takes less time.
    pub(crate) fn digest(&self) -> u64 {
        let Self {
            spec: _,
            privileges,
            operator,
            tables,
            parents,
            routines,
            is_partial: _,
        } = self;
        fingerprint((privileges, operator, tables, parents, routines))
    }

    /// Finds the bypasses, the limit and the logins that mode Enforce refuses.
    pub(crate) fn evaluate(&self) -> AuditResults {
        let exempt: BTreeSet<_> = self
            .spec
            .exempt_users
            .iter()
            .map(|exempt| exempt.user.as_str())
            .collect();
        let access = self.write_access(&exempt);

        let remedy = |user: &str| {
            let fix = Fix::spec(
                &json!({"mysql": {"exemptUsers": [{"user": user, "reason": REASON_TO_WRITE}]}}),
            );
            (
                "add the user to spec.mysql.exemptUsers".to_owned(),
                fix.map(Fix::accepting_risk),
            )
        };

        let logins = refused_logins(self.spec, self.privileges, &self.operator, &self.tables);
        let note = logins
            .note("spec.mysql.sharedWith")
            .filter(|_| self.spec.declared().is_shared());

        AuditResults {
            // No privilege is revoked: the user may be another lock's operator, whose triggers need it.
            bypasses: write_access::bypasses(&access, &exempt, |_| None, remedy),
            limit: self.limit(),
            note,
            logins,
        }
    }

    /// Collects each user's privileges and indirect writes that get past the guard.
    fn write_access(&self, exempt: &BTreeSet<&str>) -> WriteAccess {
        let mut access = WriteAccess::default();
        access
            .trusted_roles
            .extend(BUILT_IN_USERS.map(str::to_owned));
        access.trusted_roles.insert(self.operator.clone());

        let ancestors = self.unguarded_ancestors();
        let mut anonymous_may_write = false;
        for user in &self.privileges.users {
            let is_writer = self.spec.writer_users.contains(user);
            let is_sharing = self.spec.shared_with.contains(user);
            // The operator's login for another namespace is trusted with what `guard print` grants, and no more.
            let trust = if !is_writer && operator_login::is_default_name(user) {
                Trust::Operator
            } else {
                Trust::None
            };
            let mut found = self.guard_changes(user, trust);
            // A writer's DDL is a limit, and a user in `sharedWith` needs no claim anyway.
            if !is_writer && !is_sharing {
                found.extend(self.table_changes(user, trust));
                found.extend(self.admitted_events(user));
            }
            if is_writer || !is_sharing {
                found.extend(self.cascades(user, &ancestors));
            }

            let privilege = |(via, description): (&str, String)| RolePrivilege {
                actor: user.clone(),
                via: via.to_owned(),
                description,
                is_writer,
                kind: PrivilegeKind::Other,
            };
            access.privileges.extend(found.into_iter().map(privilege));

            if is_writer || !(access.trusted_roles.contains(user) || exempt.contains(user.as_str()))
            {
                access
                    .indirect_writes
                    .extend(self.routine_calls(user, is_writer, is_sharing));
                anonymous_may_write |= user.is_empty() && self.may_write(user);
            }
        }

        if anonymous_may_write && !self.spec.shared_with.is_empty() {
            let text = "the anonymous user may write the tables, and can log in under a name in sharedWith: drop it";
            access.indirect_writes.push(IndirectWrite {
                text: text.to_owned(),
                runs_as: None,
                by_writer: false,
            });
        }

        // Views, triggers and routines can change an ancestor for users without a privilege on it.
        access.indirect_writes.extend(ancestors.iter().map(|(ancestor, guarded)| IndirectWrite {
            text: format!(
                "undeclared table {ancestor} cascades to {guarded}, which fires no trigger: declare it"
            ),
            runs_as: None,
            by_writer: false,
        }));
        access.indirect_writes.sort();
        access.indirect_writes.dedup();

        access
    }

    fn may_write(&self, user: &str) -> bool {
        self.tables.iter().any(|table| {
            self.privileges
                .has_any(user, PrivilegeTarget::Table(table), &WRITES)
        })
    }

    /// The privileges with which a user can change the fence or gain any privilege, each with the user or role that has it.
    fn guard_changes<'b>(&'b self, user: &'b str, trust: Trust) -> Vec<(&'b str, String)> {
        let found = GUARD_CONTROL
            .into_iter()
            .flat_map(|(object, wanted, name)| {
                let held = self.privileges.find(user, object, wanted).into_iter();
                held.filter(move |(_, privilege)| !trust.covers(object, privilege))
                    .map(move |(via, privilege)| (via, format!("has {privilege} on {name}")))
            });
        found.collect()
    }

    /// The privileges with which a user can truncate or alter a guarded table, or drop its triggers.
    fn table_changes<'b>(&'b self, user: &'b str, trust: Trust) -> Vec<(&'b str, String)> {
        let found = self.tables.iter().flat_map(|table| {
            let held = self
                .privileges
                .find(user, PrivilegeTarget::Table(table), &TABLE_DDL)
                .into_iter();
            held.filter(move |(_, privilege)| {
                !trust.covers(PrivilegeTarget::Table(table), privilege)
            })
            .map(move |(via, privilege)| (via, format!("has {privilege} on table {table}")))
        });
        found.collect()
    }

    /// The privileges with which a user can write without a claim through a scheduled event.
    fn admitted_events<'b>(&'b self, user: &'b str) -> Vec<(&'b str, String)> {
        if !self
            .spec
            .shared_with
            .iter()
            .any(|shared| shared == EVENT_SCHEDULER)
            || !self.may_write(user)
        {
            return Vec::new();
        }

        let description = format!("has EVENT while {EVENT_SCHEDULER} is in sharedWith");
        let held = self
            .privileges
            .find(user, PrivilegeTarget::AnySchema, &["EVENT"])
            .into_iter();
        held.map(|(via, _)| (via, description.clone())).collect()
    }

    /// Each unguarded table from which a chain of cascades leads to a guarded one. A cascade fires no triggers.
    fn unguarded_ancestors(&self) -> BTreeMap<&QualifiedName, &QualifiedName> {
        let mut ancestors = BTreeMap::new();
        let mut pending: Vec<_> = self.tables.iter().map(|table| (*table, *table)).collect();

        while let Some((child, guarded)) = pending.pop() {
            for parent in self.parents.get(child).into_iter().flatten() {
                if !self.tables.contains(&parent) && !ancestors.contains_key(parent) {
                    ancestors.insert(parent, guarded);
                    pending.push((parent, guarded));
                }
            }
        }

        ancestors
    }

    /// The privileges with which a user can change a guarded table through a cascade from one of `ancestors`.
    fn cascades<'b>(
        &'b self,
        user: &'b str,
        ancestors: &BTreeMap<&QualifiedName, &QualifiedName>,
    ) -> Vec<(&'b str, String)> {
        let found = ancestors.iter().flat_map(|(ancestor, guarded)| {
            let held = self
                .privileges
                .find(user, PrivilegeTarget::Table(ancestor), &["DELETE", "UPDATE"])
                .into_iter();
            held.map(move |(via, privilege)| {
                (via, format!("has {privilege} on undeclared table {ancestor}, which cascades to {guarded}"))
            })
        });
        found.collect()
    }

    /// The routines through which a user gains a bypass of their definer.
    fn routine_calls(&self, user: &str, is_writer: bool, is_sharing: bool) -> Vec<IndirectWrite> {
        let gains_ddl =
            (is_writer || !is_sharing) && self.table_changes(user, Trust::None).is_empty();
        let is_bypass = |routine: &&DefinerRoutine| {
            routine.definer != user
                && self.privileges.has_any(
                    user,
                    PrivilegeTarget::Routine(&routine.name),
                    &["EXECUTE"],
                )
                && (!self.guard_changes(&routine.definer, Trust::None).is_empty()
                    || routine.is_procedure
                        && gains_ddl
                        && !self.table_changes(&routine.definer, Trust::None).is_empty())
        };

        let bypass = |DefinerRoutine { name, definer, .. }: &DefinerRoutine| IndirectWrite {
            text: format!(
                "user {user:?} may call routine {name}, which runs as {definer:?}, who can bypass the guard: make \
                 it SQL SECURITY INVOKER, revoke EXECUTE, or add the definer to spec.mysql.exemptUsers"
            ),
            runs_as: Some(definer.clone()),
            by_writer: is_writer,
        };

        self.routines.iter().filter(is_bypass).map(bypass).collect()
    }

    /// The limit `UnclaimedWritesPass`, if a writer can change the tables without a claim.
    fn limit(&self) -> Option<Finding> {
        if !self.spec.declared().has_tables() {
            let detail = "the boundary lists no table, so a write outside a checked transaction is admitted: add \
                          spec.mysql.sharedTables, or accept the limit in spec.riskAcceptance.covers";
            return Some(Finding::limit_with_remedy(
                LimitName::UnclaimedWritesPass,
                detail,
            ));
        }

        let cause = self.spec.writer_users.iter().find_map(|writer| {
            if self.spec.shared_with.contains(writer) {
                return Some(format!(
                    "writer {writer:?} is in sharedWith, so a write that loses its claim is admitted"
                ));
            }
            if let Some((_, privilege)) = self.admitted_events(writer).first() {
                return Some(format!("writer {writer:?} {privilege}, so its events write without a claim"));
            }
            let (_, privilege) = self.table_changes(writer, Trust::None).into_iter().next()?;
            Some(format!(
                "writer {writer:?} {privilege}, so it can truncate or alter the table, or drop the guard"
            ))
        })?;

        let detail = format!(
            "{cause}: give the workers a user of their own (fencedlock guard print --worker-role NAME), or accept \
             the limit in spec.riskAcceptance.covers"
        );

        let writers = self.spec.writer_users.iter();
        let revocations = writers.flat_map(|writer| {
            grants::revocations(self.privileges, writer, &self.tables, &TABLE_DDL)
        });
        let limit = Finding::limit_with_remedy(LimitName::UnclaimedWritesPass, detail);
        Some(limit.with_removal(revocations.collect(), WITHOUT_DDL))
    }
}

/// The users that may write a guarded table, and that mode Enforce refuses without a claim.
pub(crate) fn refused_logins(
    spec: &MySqlBoundary,
    privileges: &Privileges,
    operator: &str,
    tables: &[&QualifiedName],
) -> RefusedLogins {
    let may_write = |user: &str| {
        tables
            .iter()
            .any(|table| privileges.has_any(user, PrivilegeTarget::Table(table), &WRITES))
    };
    let is_administrator = |user: &str| {
        BUILT_IN_USERS.contains(&user)
            || spec.exempt_users.iter().any(|exempt| exempt.user == user)
                && GUARD_CONTROL
                    .iter()
                    .any(|(object, wanted, _)| privileges.has_any(user, *object, wanted))
    };

    let mut logins = RefusedLogins::default();
    for user in &privileges.users {
        if user == operator || spec.shared_with.contains(user) || !may_write(user) {
            continue;
        }

        let list = if spec.writer_users.contains(user) {
            &mut logins.workers
        } else if is_administrator(user) {
            &mut logins.administrators
        } else {
            &mut logins.unlisted
        };
        list.push(user.clone());
    }

    logins
}
