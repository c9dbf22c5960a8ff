//! Lets the worker use copies of a PostgreSQL database. The original only gets another name meanwhile, so no failure can lose it.

use postgres_protocol::escape::escape_identifier;
use tokio_postgres::{Client, Config, NoTls};

use crate::relay::Route;

const SAVED_SUFFIX: &str = "_before_drill";
/// PostgreSQL shortens a longer name.
const MAX_NAME_BYTES: usize = 63;

#[derive(Debug, thiserror::Error)]
pub(super) enum PostgresError {
    #[error("{}", .0.as_db_error().map_or_else(|| .0.to_string(), ToString::to_string))]
    Server(#[from] tokio_postgres::Error),
    #[error("the URL must name a database other than postgres and template1, with at most {} characters", MAX_NAME_BYTES - SAVED_SUFFIX.len())]
    Name,
    #[error(
        "an earlier drill was killed. To get the database back, run: DROP DATABASE IF EXISTS {name}; ALTER DATABASE {saved} RENAME TO {name}"
    )]
    Leftover { name: String, saved: String },
}

/// A database that is set aside. The names are quoted.
pub(super) struct SavedDatabase {
    client: Client,
    name: String,
    saved: String,
    owner: String,
}

impl SavedDatabase {
    pub(super) async fn set_aside(route: &Route) -> Result<Self, PostgresError> {
        // The scheme may name a driver, as in `jdbc:postgresql` or `postgresql+psycopg`.
        let value = route.value();
        let mut config: Config = format!(
            "postgresql://{}",
            value.split_once("://").unwrap_or_default().1
        )
        .parse()?;

        let is_usable = |name: &&str| {
            !["postgres", "template1"].contains(name)
                && name.len() + SAVED_SUFFIX.len() <= MAX_NAME_BYTES
        };
        let name = config
            .get_dbname()
            .filter(is_usable)
            .ok_or(PostgresError::Name)?
            .to_owned();
        let saved = format!("{name}{SAVED_SUFFIX}");

        let (client, connection) = config.dbname("postgres").connect(NoTls).await?;
        tokio::spawn(connection);

        let owner_of = "select pg_get_userbyid(datdba)::text from pg_database where datname = $1";
        let [quoted, quoted_saved] = [&name, &saved].map(|name| escape_identifier(name));
        if client.query_opt(owner_of, &[&saved]).await?.is_some() {
            return Err(PostgresError::Leftover {
                name: quoted,
                saved: quoted_saved,
            });
        }

        let owner: String = client
            .query_opt(owner_of, &[&name])
            .await?
            .ok_or(PostgresError::Name)?
            .get(0);
        client
            .batch_execute(&format!("alter database {quoted} rename to {quoted_saved}"))
            .await?;
        Ok(Self {
            owner: escape_identifier(&owner),
            client,
            name: quoted,
            saved: quoted_saved,
        })
    }

    pub(super) async fn copy_anew(&self) -> Result<(), PostgresError> {
        let Self {
            name, saved, owner, ..
        } = self;
        self.replace_copy(&format!(
            "create database {name} template {saved} owner {owner}"
        ))
        .await
    }

    pub(super) async fn put_back(&self) -> Result<(), PostgresError> {
        self.replace_copy(&format!(
            "alter database {} rename to {}",
            self.saved, self.name
        ))
        .await
    }

    async fn replace_copy(&self, statement: &str) -> Result<(), PostgresError> {
        let drop_copy = format!("drop database if exists {} with (force)", self.name);
        self.client.batch_execute(&drop_copy).await?;
        Ok(self.client.batch_execute(statement).await?)
    }
}
