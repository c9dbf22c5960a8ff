//! Reads the privileges of all users.
//!
//! Accounts are merged by user name. The server applies the schema and table privileges of every account of
//! that name whose host matches the client, and a trigger sees only the name. Partial revokes are ignored.
//! Both can only overstate a user's privileges.

use std::collections::{BTreeMap, BTreeSet};

use fencedlock_core::util::sql::render;
use fencedlock_store::change_detector::fingerprint;

use super::{
    error::Result,
    own_grants::OwnGrants,
    quote::{QualifiedName, identifier, list},
    session::{Flavor, Session},
};

/// The role that every user has.
const PUBLIC: &str = "PUBLIC";
const MANDATORY_ROLES: &str = "show global variables like 'mandatory_roles'";
/// The columns of `mysql.user` and `mysql.db` that matter, and their privileges.
const COLUMNS: [(&str, &str); 15] = [
    ("select", "SELECT"),
    ("insert", "INSERT"),
    ("update", "UPDATE"),
    ("delete", "DELETE"),
    ("create", "CREATE"),
    ("drop", "DROP"),
    ("alter", "ALTER"),
    ("index", "INDEX"),
    ("trigger", "TRIGGER"),
    ("references", "REFERENCES"),
    ("event", "EVENT"),
    ("execute", "EXECUTE"),
    ("create_routine", "CREATE ROUTINE"),
    ("alter_routine", "ALTER ROUTINE"),
    ("create_tmp_table", "CREATE TEMPORARY TABLES"),
];

/// What a privilege is needed on.
#[derive(Clone, Copy, Debug)]
pub(crate) enum PrivilegeTarget<'a> {
    Server,
    /// At least one schema.
    AnySchema,
    /// The schema, or any object in it.
    AnythingIn(&'a str),
    Table(&'a QualifiedName),
    Routine(&'a QualifiedName),
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Level {
    Global,
    /// A LIKE pattern.
    Schema(String),
    /// The table, or one of its columns.
    Table(QualifiedName),
    Routine(QualifiedName),
}

impl Level {
    fn applies_to(&self, object: PrivilegeTarget<'_>) -> bool {
        let is_same = |a: &str, b: &str| a.eq_ignore_ascii_case(b);
        match (self, object) {
            (Self::Global, _) | (Self::Schema(_), PrivilegeTarget::AnySchema) => true,
            (Self::Schema(pattern), PrivilegeTarget::AnythingIn(schema)) => like(pattern, schema),
            (
                Self::Schema(pattern),
                PrivilegeTarget::Table(name) | PrivilegeTarget::Routine(name),
            ) => like(pattern, &name.schema),
            (Self::Table(own) | Self::Routine(own), PrivilegeTarget::AnythingIn(schema)) => {
                is_same(&own.schema, schema)
            }
            (Self::Table(own), PrivilegeTarget::Table(name))
            | (Self::Routine(own), PrivilegeTarget::Routine(name)) => {
                is_same(&own.schema, &name.schema) && is_same(&own.name, &name.name)
            }
            _ => false,
        }
    }
}

/// A routine that runs with its definer's privileges.
#[derive(Hash)]
pub(crate) struct DefinerRoutine {
    pub(crate) name: QualifiedName,
    pub(crate) definer: String,
    /// Only a procedure can run DDL.
    pub(crate) is_procedure: bool,
}

#[derive(Debug, Default, Hash)]
pub(crate) struct Privileges {
    /// The users that are not roles. Locked ones count: their sessions, events and routines still run.
    pub(crate) users: BTreeSet<String>,
    /// Each account as `user@host`. A role of MariaDB has an empty host.
    pub(crate) accounts: BTreeSet<String>,
    grants: BTreeMap<String, BTreeSet<(Level, BTreeSet<String>)>>,
    /// The roles and proxied users that each user or role can assume.
    roles: BTreeMap<String, BTreeSet<String>>,
}

impl Privileges {
    pub(crate) async fn read(session: &mut Session) -> Result<Self> {
        let [users, grants, roles] = queries(session.flavor);
        let mut all = Self::default();

        for row in session.query(&users).await? {
            if !row.flag(1) {
                all.users.insert(row.text(0));
            }
            all.grant(row.text(0), Level::Global, &row.text(2));
        }

        let accounts = session
            .query("select concat(user, '@', lower(host)) from mysql.user")
            .await?;
        all.accounts = accounts.iter().map(|row| row.text(0)).collect();

        for row in session.query(&grants).await? {
            let (user, name) = (row.text(0), QualifiedName::new(row.text(2), row.text(3)));
            let (user, level) = match row.text(1).as_str() {
                // A schema privilege of the anonymous user applies to every user.
                "schema" if user.is_empty() => (PUBLIC.to_owned(), Level::Schema(name.schema)),
                "schema" => (user, Level::Schema(name.schema)),
                "table" => (user, Level::Table(name)),
                _ => (user, Level::Routine(name)),
            };
            all.grant(user, level, &row.text(4));
        }

        for row in session.query(&roles).await? {
            all.roles
                .entry(row.text(0))
                .or_default()
                .insert(row.text(1));
        }

        for row in session.query(MANDATORY_ROLES).await? {
            let roles = row.text(1);
            let names = roles
                .split(',')
                .map(|role| user_of(role).trim_matches([' ', '`', '\'', '"']).to_owned());
            all.roles
                .entry(PUBLIC.to_owned())
                .or_default()
                .extend(names.filter(|name| !name.is_empty()));
        }

        Ok(all)
    }

    /// Changes whenever these privileges or the session's own do.
    pub(crate) fn digest(&self, own: &OwnGrants) -> String {
        fingerprint((self, own)).to_string()
    }

    fn grant(&mut self, user: String, level: Level, privileges: &str) {
        let privileges = privileges.split(',').map(str::to_ascii_uppercase).collect();
        self.grants
            .entry(user)
            .or_default()
            .insert((level, privileges));
    }

    /// Whether a user has a privilege without a role.
    pub(crate) fn has_itself(
        &self,
        user: &str,
        object: PrivilegeTarget<'_>,
        privilege: &str,
    ) -> bool {
        let mut grants = self.grants.get(user).into_iter().flatten();
        grants.any(|(level, privileges)| privileges.contains(privilege) && level.applies_to(object))
    }

    /// The first of `wanted` that a user has on an object, for itself and each role that gives one.
    pub(crate) fn find<'a>(
        &'a self,
        user: &'a str,
        object: PrivilegeTarget<'_>,
        wanted: &[&'static str],
    ) -> Vec<(&'a str, &'static str)> {
        let held = |holder| {
            wanted
                .iter()
                .find(|privilege| self.has_itself(holder, object, privilege))
        };

        self.holders(user)
            .into_iter()
            .filter_map(|holder| Some((holder, *held(holder)?)))
            .collect()
    }

    /// The user, and the roles whose privileges it can use.
    pub(crate) fn holders<'a>(&'a self, user: &'a str) -> Vec<&'a str> {
        let mut holders = vec![user, PUBLIC];
        let mut next = 0;
        while let Some(&holder) = holders.get(next) {
            for role in self.roles.get(holder).into_iter().flatten() {
                if !holders.contains(&role.as_str()) {
                    holders.push(role);
                }
            }
            next += 1;
        }

        holders
    }

    /// The host of each account with this user name.
    pub(crate) fn accounts_of<'a>(&'a self, user: &'a str) -> impl Iterator<Item = &'a str> {
        let accounts = self
            .accounts
            .iter()
            .filter_map(|account| account.rsplit_once('@'));
        accounts
            .filter(move |(name, _)| *name == user)
            .map(|(_, host)| host)
    }

    /// The user's grants that give one of `wanted` on one of the tables: the quoted target, and those privileges.
    /// `None` if a role or a global grant gives one too.
    pub(crate) fn own_grants_on(
        &self,
        user: &str,
        tables: &[&QualifiedName],
        wanted: &[&'static str],
    ) -> Option<Vec<(String, Vec<&'static str>)>> {
        let mut found = Vec::new();
        for holder in self.holders(user) {
            for (level, privileges) in self.grants.get(holder).into_iter().flatten() {
                let held: Vec<_> = wanted
                    .iter()
                    .copied()
                    .filter(|name| privileges.contains(*name))
                    .collect();
                if held.is_empty()
                    || !tables
                        .iter()
                        .any(|table| level.applies_to(PrivilegeTarget::Table(table)))
                {
                    continue;
                }

                found.push(match level {
                    Level::Schema(pattern) if holder == user => {
                        (format!("{}.*", identifier(pattern)), held)
                    }
                    Level::Table(table) if holder == user => (table.quoted(), held),
                    _ => return None,
                });
            }
        }

        Some(found)
    }

    pub(crate) fn has_any(
        &self,
        user: &str,
        object: PrivilegeTarget<'_>,
        wanted: &[&'static str],
    ) -> bool {
        !self.find(user, object, wanted).is_empty()
    }
}

/// The queries of users, grants and roles.
fn queries(flavor: Flavor) -> [String; 3] {
    let columns =
        list(COLUMNS.map(|(column, name)| format!("if({column}_priv = 'Y', '{name}', null)")));
    let (users, roles) = match flavor {
        Flavor::MySql => (
            include_str!("../queries/users_mysql.sql"),
            "select cast(to_user as binary), cast(from_user as binary) from mysql.role_edges",
        ),
        Flavor::MariaDb => (
            include_str!("../queries/users_mariadb.sql"),
            "select user, role from mysql.roles_mapping",
        ),
    };
    let proxies = "select user, proxied_user from mysql.proxies_priv where proxied_user <> ''";

    let fill = |query| render(query, &[("@privileges@", &columns)]);
    [
        fill(users),
        fill(include_str!("../queries/grants.sql")),
        format!("{roles} union all {proxies}"),
    ]
}

/// The routines of applications that run as their definer.
pub(crate) async fn definer_routines(session: &mut Session) -> Result<Vec<DefinerRoutine>> {
    let routines = match session.flavor {
        // Its information_schema would parse every function.
        Flavor::MariaDb => {
            "(select db routine_schema, name routine_name, definer, type routine_type, security_type from \
             mysql.proc) p"
        }
        Flavor::MySql => "information_schema.routines",
    };

    let sql = format!(
        "select routine_schema, routine_name, definer, routine_type = 'PROCEDURE' from {routines} where \
         security_type = 'DEFINER' and routine_schema not in ('sys', 'mysql') and not (routine_schema = \
         'fencedlock' and routine_name in ('ticket', 'take_key', 'extend_key', 'take_checked', 'enter', 'claim_state', \
         'begin_hold', 'end_hold'))"
    );

    let rows = session.query(&sql).await?;
    Ok(rows
        .iter()
        .map(|row| DefinerRoutine {
            name: QualifiedName::new(row.text(0), row.text(1)),
            definer: user_of(&row.text(2)).to_owned(),
            is_procedure: row.flag(3),
        })
        .collect())
}

/// The user name of `user@host`.
pub(crate) fn user_of(account: &str) -> &str {
    account.rsplit_once('@').map_or(account, |(user, _)| user)
}

/// Matches the schema pattern of a grant, ignoring case.
fn like(pattern: &str, name: &str) -> bool {
    let name: Vec<char> = name.chars().collect();
    // Whether the pattern so far matches each prefix of the name.
    let mut matches: Vec<bool> = (0..=name.len()).map(|length| length == 0).collect();

    let mut symbols = pattern.chars();
    while let Some(symbol) = symbols.next() {
        if symbol == '%' {
            for length in 1..matches.len() {
                matches[length] |= matches[length - 1];
            }
            continue;
        }

        let exact = if symbol == '\\' {
            symbols.next().unwrap_or(symbol)
        } else {
            symbol
        };
        for length in (0..matches.len()).rev() {
            matches[length] = length > 0
                && matches[length - 1]
                && (symbol == '_' || exact.eq_ignore_ascii_case(&name[length - 1]));
        }
    }

    matches[name.len()]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn schema_grants_are_patterns() {
        for (pattern, is_match) in [
            ("my_app", true),
            ("my\\_app", true),
            ("m%", true),
            ("%", true),
            ("%y%P", true),
            ("my_ap", false),
            ("m\\_\\_app", false),
            ("my\\%", false),
            ("", false),
        ] {
            assert_eq!(like(pattern, "my_app"), is_match, "{pattern}");
        }
    }
}
