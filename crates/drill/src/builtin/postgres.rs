//! Lets the worker use copies of a PostgreSQL database. The original only gets another name meanwhile, and is never dropped.

use postgres_protocol::escape::{escape_identifier, escape_literal};
use tokio_postgres::{Client, Config, NoTls, types::Oid};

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
    #[error("another drill is using this database: wait for it")]
    InUse,
    #[error("an earlier drill was killed. {0}")]
    Leftover(String),
    #[error("somebody has renamed the original database, so the drill dropped nothing")]
    Moved,
    #[error(
        "the copy cannot get the database's setting {0}: {1}. Remove that setting, or reset the data with a command"
    )]
    Setting(String, Box<Self>),
}

/// A database that is set aside.
pub(super) struct SavedDatabase {
    config: Config,
    /// The session whose advisory lock keeps other drills away.
    _claim: Client,
    name: String,
    saved: String,
    id: Oid,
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

        let client = connect(config.dbname("postgres")).await?;
        if !client
            .query_one(
                "select pg_try_advisory_lock(hashtextextended($1, 0))",
                &[&saved],
            )
            .await?
            .get::<_, bool>(0)
        {
            return Err(PostgresError::InUse);
        }
        if find(&client, &saved).await?.is_some() {
            return Err(PostgresError::Leftover(how_to_put_back(&name, &saved)));
        }

        let (id, owner) = find(&client, &name).await?.ok_or(PostgresError::Name)?;
        client.batch_execute(&rename(&name, &saved)).await?;
        Ok(Self {
            config,
            _claim: client,
            name,
            saved,
            id,
            owner,
        })
    }

    pub(super) async fn copy_anew(&self) -> Result<(), PostgresError> {
        let [name, saved, owner] =
            [&self.name, &self.saved, &self.owner].map(|name| escape_identifier(name));
        let client = self.drop_copy().await?;
        client
            .batch_execute(&format!(
                "create database {name} template {saved} owner {owner}"
            ))
            .await?;
        self.copy_settings(&client).await
    }

    /// A copy inherits no setting, such as an isolation level, that belongs to the database or to the worker's role in it.
    async fn copy_settings(&self, client: &Client) -> Result<(), PostgresError> {
        let query = "select setrole = 0, option_name, option_value \
                     from pg_db_role_setting, pg_options_to_table(setconfig) \
                     where setdatabase = $1 and (setrole = 0 or pg_get_userbyid(setrole) = session_user)";

        for row in client.query(query, &[&self.id]).await? {
            let (is_for_all, option, value): (bool, &str, &str) =
                (row.get(0), row.get(1), row.get(2));
            let role = if is_for_all { "all" } else { "session_user" };
            // Unlike a literal, `from current` keeps the quoting of a list such as search_path.
            let statements = format!(
                "select set_config({}, {}, true); alter role {role} in database {} set {} from current",
                escape_literal(option),
                escape_literal(value),
                escape_identifier(&self.name),
                escape_identifier(option)
            );
            client.batch_execute(&statements).await.map_err(|error| {
                PostgresError::Setting(option.to_owned(), Box::new(error.into()))
            })?;
        }
        Ok(())
    }

    pub(super) async fn put_back(&self) -> Result<(), PostgresError> {
        let client = self.drop_copy().await?;
        Ok(client
            .batch_execute(&rename(&self.saved, &self.name))
            .await?)
    }

    pub(super) fn how_to_put_back(&self) -> String {
        how_to_put_back(&self.name, &self.saved)
    }

    /// It connects each time, because a server may close an idle session.
    async fn drop_copy(&self) -> Result<Client, PostgresError> {
        let client = connect(&self.config).await?;
        if find(&client, &self.saved)
            .await?
            .is_none_or(|(id, _)| id != self.id)
        {
            return Err(PostgresError::Moved);
        }

        client
            .batch_execute(&format!(
                "drop database if exists {} with (force)",
                escape_identifier(&self.name)
            ))
            .await?;
        Ok(client)
    }
}

async fn connect(config: &Config) -> Result<Client, PostgresError> {
    let (client, connection) = config.connect(NoTls).await?;
    tokio::spawn(connection);
    Ok(client)
}

/// A database's ID and owner.
async fn find(client: &Client, name: &str) -> Result<Option<(Oid, String)>, PostgresError> {
    let query = "select oid, pg_get_userbyid(datdba)::text from pg_database where datname = $1";
    Ok(client
        .query_opt(query, &[&name])
        .await?
        .map(|row| (row.get(0), row.get(1))))
}

fn rename(from: &str, to: &str) -> String {
    format!(
        "alter database {} rename to {}",
        escape_identifier(from),
        escape_identifier(to)
    )
}

fn how_to_put_back(name: &str, saved: &str) -> String {
    format!(
        "If the database {saved} exists, it is the original. Then run: drop database if exists {}; {}",
        escape_identifier(name),
        rename(saved, name)
    )
}
