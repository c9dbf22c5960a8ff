//! Reads a database's [`Catalogue`]. Any role may read it.

use tokio_postgres::Row;

use crate::{
    backends::postgres::guard::names::SCHEMA,
    boundary::{
        BackendError, ConnectionSource, Connector,
        catalogue::{Catalogue, Role, Table},
    },
};

pub(crate) async fn read(access: &ConnectionSource) -> Result<Catalogue, BackendError> {
    let session = Connector::from(access.clone()).connection_config().await?.connect().await?;
    let tables = session.query(include_str!("../queries/catalogue_tables.sql"), &[&SCHEMA]).await?;
    let roles = session.query(include_str!("../queries/catalogue_roles.sql"), &[]).await?;
    let table = |row: &Row| Table {
        schema: row.get("schema"),
        name: row.get("name"),
        owners: vec![row.get("owner")],
        writers: row.get("writers"),
    };
    let role = |row: &Row| Role {
        name: row.get("name"),
        can_login: row.get("can_login"),
        is_superuser: row.get("is_superuser"),
        inherits: row.get("inherits"),
    };
    Ok(Catalogue {
        tables: tables.iter().map(table).collect(),
        roles: roles.iter().map(role).collect(),
        administrators: Vec::new(),
    })
}
