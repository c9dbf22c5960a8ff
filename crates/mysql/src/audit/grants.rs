//! Builds the statements that grant what the operator lacks, for the connected server. `guard print` grants the same,
//! in a script that suits every server.

use crate::{
    connection::{
        error::Result,
        own_grants::{GLOBAL, OwnGrants},
        privileges::{PrivilegeTarget, Privileges},
        quote::{QualifiedName, account, identifier, split_account},
        session::{Flavor, Session},
    },
    guard::{
        context::Context,
        template::{ROLE, SCHEMA},
    },
    manual_guard::{ROLE_PRIVILEGES, SCHEMA_PRIVILEGES, whole_schema},
};

const TABLE_PRIVILEGES: [&str; 5] = ["SELECT", "INSERT", "UPDATE", "DELETE", "TRIGGER"];

/// The operator's account.
pub(crate) struct Grantee {
    pub(crate) login: String,
    /// `user@host`, quoted.
    account: String,
    version: String,
    flavor: Flavor,
}

impl Grantee {
    pub(crate) async fn read(session: &mut Session) -> Result<Self> {
        let row = session.one("select current_user(), version()").await?;
        Ok(Self {
            login: session.login.clone(),
            account: account(split_account(&row.text(0))),
            version: row.text(1),
            flavor: session.flavor,
        })
    }

    /// The guard's role does not count, because it is not active in the operator's session.
    fn has(&self, privileges: &Privileges, object: &QualifiedName, privilege: &str) -> bool {
        let mut holders = privileges
            .holders(&self.login)
            .into_iter()
            .filter(|holder| *holder != ROLE);
        holders
            .any(|holder| privileges.has_itself(holder, PrivilegeTarget::Table(object), privilege))
    }

    fn grant(&self, privileges: &str, target: &str) -> String {
        format!(
            "GRANT {} ON {target} TO {};",
            privileges.to_uppercase(),
            self.account
        )
    }

    /// The grants without which the operator cannot read the catalogue. `privileges` is `None` if it may not read those.
    pub(crate) fn for_catalogue(
        &self,
        own: &OwnGrants,
        privileges: Option<&Privileges>,
        has_tables: bool,
    ) -> Vec<String> {
        let mut grants = Vec::new();
        if own.require_full_view(has_tables).is_err() {
            let references = if has_tables { ", references" } else { "" };
            let of_mysql = if self.flavor == Flavor::MySql {
                ", show_routine, xa_recover_admin"
            } else {
                ""
            };
            grants.push(self.grant(&format!("process{references}{of_mysql}"), GLOBAL));
        }

        if privileges.is_none() {
            grants.extend(
                ["mysql.*", "performance_schema.*"].map(|schema| self.grant("select", schema)),
            );
        }

        let own_schema = any_table_of(SCHEMA);
        let is_held = |privilege: &str| {
            privileges.is_some_and(|all| self.has(all, &own_schema, &privilege.to_uppercase()))
        };
        if !SCHEMA_PRIVILEGES.split(", ").all(is_held) {
            grants.push(self.grant(SCHEMA_PRIVILEGES, &format!("{SCHEMA}.*")));
        }

        grants
    }

    /// The grants that the operator and the guard's role lack on a table, or on a schema if the name is `*`.
    pub(crate) fn for_table(&self, privileges: &Privileges, table: &QualifiedName) -> Vec<String> {
        let in_schema = any_table_of(&table.schema);
        let (object, target) = if table.name == "*" {
            (&in_schema, whole_schema(&table.schema))
        } else {
            (table, table.quoted())
        };

        if TABLE_PRIVILEGES
            .iter()
            .all(|privilege| self.has(privileges, object, privilege))
        {
            return Vec::new();
        }

        // A renamed table keeps its triggers, but not its grants.
        let schema = format!("{}.*", identifier(&table.schema));
        let mut grants = Vec::from_iter(
            (!self.has(privileges, &in_schema, "TRIGGER")).then(|| self.grant("trigger", &schema)),
        );
        if privileges.accounts_of(ROLE).next().is_some()
            && !privileges.has_any(ROLE, PrivilegeTarget::Table(&in_schema), &["TRIGGER"])
        {
            grants.push(format!("GRANT TRIGGER ON {schema} TO {ROLE};"));
        }

        grants.push(self.grant(&TABLE_PRIVILEGES.join(", "), &target));
        grants
    }

    /// The grant with which the operator terminates a stalled owner, unless it has that.
    pub(crate) fn for_termination(&self, own: &OwnGrants) -> Option<String> {
        let name = if self.flavor == Flavor::MariaDb {
            "CONNECTION ADMIN"
        } else {
            "CONNECTION_ADMIN"
        };
        (!own.has(name, GLOBAL)).then(|| self.grant(name, GLOBAL))
    }

    /// The grants without which the guard still works. A managed service may withhold them, so they come last.
    pub(crate) fn optional(&self, own: &OwnGrants, context: &Context) -> Vec<String> {
        let is_mariadb = self.flavor == Flavor::MariaDb;
        let is_before_8_2 = ["8.0.", "8.1."]
            .iter()
            .any(|version| self.version.starts_with(version));
        let as_definer = if is_before_8_2 {
            "SET_USER_ID"
        } else {
            "SET_ANY_DEFINER"
        };

        let mut grants = Vec::new();
        let has_role = if is_mariadb {
            own.has_role(ROLE)
        } else {
            own.has(as_definer, GLOBAL)
        };
        if !has_role {
            grants.push(format!("CREATE ROLE IF NOT EXISTS {ROLE};"));
            grants.push(format!(
                "GRANT {} ON {SCHEMA}.* TO {ROLE};",
                ROLE_PRIVILEGES.to_uppercase()
            ));
            let schemas = context
                .spec
                .declared()
                .names()
                .map(|(schema, _)| identifier(schema));
            grants.extend(schemas.map(|schema| format!("GRANT TRIGGER ON {schema}.* TO {ROLE};")));
            grants.push(if is_mariadb {
                format!("GRANT {ROLE} TO {};", self.account)
            } else {
                self.grant(as_definer, GLOBAL)
            });
        }

        grants.extend(self.for_termination(own));
        grants
    }
}

/// Lets each account of a writer take keys.
pub(crate) fn for_takes(privileges: &Privileges, writer: &str) -> Vec<String> {
    let grant = |host| {
        format!(
            "GRANT EXECUTE ON {SCHEMA}.* TO {};",
            account((writer, host))
        )
    };
    privileges.accounts_of(writer).map(grant).collect()
}

/// Revokes the privileges with which a writer can change these tables. Empty unless that is possible for all of them.
pub(crate) fn revocations(
    privileges: &Privileges,
    writer: &str,
    tables: &[&QualifiedName],
    wanted: &[&'static str],
) -> Vec<String> {
    // Privileges are merged by user name, so it is unknown which of several accounts holds one.
    let [host] = privileges.accounts_of(writer).collect::<Vec<_>>()[..] else {
        return Vec::new();
    };

    let revoke = |(target, held): (String, Vec<&str>)| {
        format!(
            "REVOKE {} ON {target} FROM {};",
            held.join(", "),
            account((writer, host))
        )
    };

    let statements: Vec<_> = privileges
        .own_grants_on(writer, tables, wanted)
        .into_iter()
        .flatten()
        .map(revoke)
        .collect();
    for_client(statements)
}

/// Drops all statements if one has a backslash outside the pattern of a schema, because the command-line client
/// interprets it.
pub(crate) fn for_client(statements: Vec<String>) -> Vec<String> {
    let is_plain = |statement: &String| {
        !statement
            .replace("\\_", "")
            .replace("\\%", "")
            .contains('\\')
    };
    if statements.iter().all(is_plain) {
        statements
    } else {
        Vec::new()
    }
}

/// No table has an empty name, so only a grant on the schema covers it.
fn any_table_of(schema: &str) -> QualifiedName {
    QualifiedName::new(schema, "")
}
