//! Reads a database's [`Catalogue`]. Any role may read it.

use fencedlock_core::util::sql::render;
use fencedlock_store::{
    ConnectionSource, Connector, StoreError,
    catalogue::{Catalogue, Role, Table},
};
use tokio_postgres::Row;

use crate::{connection::settings::ConnectionConfig, guard::names::SCHEMA};

/// The recursive CTE `administrator(oid)`.
pub const ADMINISTRATORS: &str = include_str!("../queries/administrators.sql");

pub async fn read(access: &ConnectionSource) -> Result<Catalogue, StoreError> {
    let session = ConnectionConfig::read(&Connector::from(access.clone()))
        .await?
        .connect()
        .await?;

    let tables = session
        .query(include_str!("../queries/catalogue_tables.sql"), &[&SCHEMA])
        .await?;
    let sql = render(
        include_str!("../queries/catalogue_roles.sql"),
        &[("@administrators@", ADMINISTRATORS)],
    );
    let roles = session.query(&sql, &[]).await?;
    let readers = session
        .query(include_str!("../queries/catalogue_readers.sql"), &[&SCHEMA])
        .await?;
    let migrated_locks = session
        .query(
            include_str!("../queries/catalogue_migrated_locks.sql"),
            &[&SCHEMA],
        )
        .await?;

    let needs_exemption = |row: &&Row| {
        let has = |column: &str| row.get::<_, bool>(column);
        has("can_login") && has("is_administrator") && !has("is_built_in")
    };

    Ok(Catalogue {
        named_schema: None,
        tables: tables.iter().map(to_table).collect(),
        roles: roles.iter().map(to_role).collect(),
        administrators: roles
            .iter()
            .filter(needs_exemption)
            .map(|row| row.get("name"))
            .collect(),
        readers: readers.iter().map(|row| row.get("name")).collect(),
        migrated_locks: migrated_locks.iter().map(|row| row.get("name")).collect(),
    })
}

fn to_table(row: &Row) -> Table {
    Table {
        schema: row.get("schema"),
        name: row.get("name"),
        owners: row.get("owners"),
        writers: row.get("writers"),
        trigger_grantees: row.get("trigger_grantees"),
    }
}

fn to_role(row: &Row) -> Role {
    Role {
        name: row.get("name"),
        can_login: row.get("can_login"),
        is_administrator: row.get("is_administrator"),
        bypasses: row.get("bypasses"),
        inherits: row.get("inherits"),
    }
}
