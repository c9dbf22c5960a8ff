//! Reads a server's [`Catalogue`], with the rules of the bypass audit.

use fencedlock_store::{
    ConnectionSource, StoreError,
    catalogue::{Catalogue, Role, Table},
};

use super::{
    bypass::{BUILT_IN_USERS, GUARD_CONTROL, TABLE_DDL, WRITES},
    coverage::{SYSTEM_SCHEMAS, base_tables},
};
use crate::connection::{
    error::Error,
    privileges::{PrivilegeTarget, Privileges},
    quote::QualifiedName,
    session::{Row, Session},
    url,
};

/// Connects to a server, and reads its tables and its users.
pub async fn read(access: &ConnectionSource) -> Result<Catalogue, StoreError> {
    let session = &mut Session::connect(url::options(&access.clone().into()).await?).await?;
    let privileges = read_privileges(session).await?;

    let roles: Vec<_> = privileges
        .users
        .iter()
        .map(|name| role(&privileges, name))
        .collect();

    let tables = session
        .list(&base_tables())
        .await?
        .complete()?
        .iter()
        .map(|row| table(&privileges, &roles, row))
        .collect();

    let administrators = roles
        .iter()
        .filter(|role| role.can_login && role.is_administrator && !is_built_in(&role.name));
    let administrators = administrators.map(|role| role.name.clone()).collect();

    let in_url = format!("select database() from dual where database() not in {SYSTEM_SCHEMAS}");
    let named_schema = session.query(&in_url).await?.first().map(|row| row.text(0));

    Ok(Catalogue {
        tables,
        roles,
        administrators,
        readers: Vec::new(),
        named_schema,
        migrated_locks: Vec::new(),
    })
}

/// Reads all privileges. Fails unless the session's user may also see all tables.
async fn read_privileges(session: &mut Session) -> Result<Privileges, Error> {
    let unprivileged =
        || Error::refused("its user needs SELECT on *.* to read all tables and privileges");
    let privileges = Privileges::read(session).await.map_err(|error| {
        if error.is_denied() {
            unprivileged()
        } else {
            error
        }
    })?;

    // The server hides other tables without an error.
    if !privileges.has_any(
        &session.login,
        PrivilegeTarget::Server,
        &["SELECT", "REFERENCES"],
    ) {
        return Err(unprivileged());
    }

    Ok(privileges)
}

fn is_built_in(user: &str) -> bool {
    BUILT_IN_USERS.contains(&user)
}

/// Describes a user. It is an administrator if it is built in, or can change the guards.
fn role(privileges: &Privileges, name: &str) -> Role {
    Role {
        name: name.to_owned(),
        // A boundary cannot name the anonymous user.
        can_login: !name.is_empty(),
        is_administrator: is_built_in(name)
            || GUARD_CONTROL
                .iter()
                .any(|(object, wanted, _)| privileges.has_any(name, *object, wanted)),
        bypasses: Vec::new(),
        inherits: vec![name.to_owned()],
    }
}

/// Describes a table from its row in the catalogue, with the users that may alter or write it, except administrators.
fn table(privileges: &Privileges, roles: &[Role], row: &Row) -> Table {
    let users_with = |table: &QualifiedName, wanted: &[&'static str]| {
        let holds = |role: &&Role| {
            !role.is_administrator
                && privileges.has_any(&role.name, PrivilegeTarget::Table(table), wanted)
        };
        roles
            .iter()
            .filter(holds)
            .map(|role| role.name.clone())
            .collect()
    };

    let table = QualifiedName::new(row.text(0), row.text(1));
    let owners = users_with(&table, &TABLE_DDL);
    let writers = users_with(&table, &[WRITES, TABLE_DDL].concat());
    Table {
        schema: table.schema,
        name: table.name,
        owners,
        writers,
        trigger_grantees: Vec::new(),
    }
}
