//! One connection to the primary, with the settings that the operator's statements assume.

use std::{collections::HashMap, sync::Arc, time::Duration};

use fencedlock_rules::SetupFault;
use fencedlock_store::StoreError;
use sqlx::{
    AssertSqlSafe, Connection, Executor, Row as _,
    mysql::{MySqlConnectOptions, MySqlConnection, MySqlRow},
};

use super::{
    error::{DEADLOCK, Error, LOCK_WAIT_TIMEOUT, Result, TABLE_SKIPPED},
    quote::{LOGIN, literal},
};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Triggers keep the mode that they were created in. It is not strict, so a malformed claim is merely wrong.
pub(crate) const SQL_MODE: &str = "set session sql_mode = 'NO_ENGINE_SUBSTITUTION'";
/// Writers queue behind a statement that waits for a lock, so none waits longer than a second. A session whose
/// operator or connection is dead ends after 20 s. Until then, its locks can block a takeover.
const SETTINGS: &str = "set session autocommit = 1, innodb_lock_wait_timeout = 1, lock_wait_timeout = 1, \
    wait_timeout = 20, sql_safe_updates = 0, sql_select_limit = 18446744073709551615, @fencedlock_probe = 1; \
    set session transaction isolation level read committed";

/// The errors of MariaDB and MySQL for a statement that has exceeded its time limit.
const STATEMENT_TIMEOUT: [u16; 2] = [1969, 3024];

/// The two servers differ in their catalogues of accounts and locks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) enum Flavor {
    #[default]
    MySql,
    MariaDb,
}

impl Flavor {
    /// The query for the row locks that transactions wait for.
    pub(crate) const fn lock_waits(self) -> &'static str {
        match self {
            Self::MySql => include_str!("../queries/waits_mysql.sql"),
            Self::MariaDb => include_str!("../queries/waits_mariadb.sql"),
        }
    }
}

/// A row of a result, read by position: the servers spell column names differently.
#[derive(Clone)]
pub(crate) struct Row(Arc<MySqlRow>);

impl Row {
    pub(crate) fn optional(&self, index: usize) -> Option<String> {
        let bytes: Option<&[u8]> = self.0.try_get_unchecked(index).ok()?;
        bytes.map(|bytes| String::from_utf8_lossy(bytes).into_owned())
    }

    pub(crate) fn text(&self, index: usize) -> String {
        self.optional(index).unwrap_or_default()
    }

    pub(crate) fn number(&self, index: usize) -> u64 {
        self.text(index).parse().unwrap_or_default()
    }

    pub(crate) fn flag(&self, index: usize) -> bool {
        self.number(index) != 0
    }
}

/// The result of a query of the catalogue.
#[derive(Clone)]
pub(crate) struct CatalogueRows<T> {
    pub items: Vec<T>,
    /// Whether the server skipped a table.
    pub(crate) is_partial: bool,
}

impl<T> CatalogueRows<T> {
    pub(crate) fn complete(self) -> Result<Vec<T>> {
        if self.is_partial {
            Err(Error::catalogue_busy())
        } else {
            Ok(self.items)
        }
    }
}

/// The results of queries, by their text.
pub(crate) type Results = HashMap<String, Result<CatalogueRows<Row>>>;

pub(crate) struct Session {
    connection: Option<MySqlConnection>,
    options: MySqlConnectOptions,
    pub id: u64,
    /// The operator's user name.
    pub(crate) login: String,
    pub(crate) flavor: Flavor,
    /// Whether a statement was abandoned, or the connection has failed.
    is_broken: bool,
    /// See [`Session::remember_results`].
    results: Option<Results>,
}

impl Session {
    pub(crate) async fn connect(options: MySqlConnectOptions) -> Result<Self> {
        let connecting =
            tokio::time::timeout(CONNECT_TIMEOUT, MySqlConnection::connect_with(&options));
        let connection = Some(
            connecting
                .await
                .map_err(|_| StoreError::no_login(CONNECT_TIMEOUT))??,
        );

        let mut session = Self {
            connection,
            options,
            id: 0,
            login: String::new(),
            flavor: Flavor::MySql,
            is_broken: false,
            results: None,
        };

        // ProxySQL answers exactly this query itself.
        if session
            .one("select @@version_comment limit 1")
            .await?
            .text(0)
            == "(ProxySQL)"
        {
            return Err(Error::setup(
                SetupFault::ConnectionInvalid,
                "the address is a connection pooler, ProxySQL, which can send each statement to another session or \
                 server: point the connection at the primary itself",
            ));
        }

        session.flavor = flavor(&session.one("select version()").await?.text(0))?;
        let own_settings = match session.flavor {
            Flavor::MySql => "set session information_schema_stats_expiry = 0;",
            Flavor::MariaDb => "set session max_error_count = 65535, sql_notes = 1;",
        };

        let identify = format!("select connection_id(), {LOGIN}, @@global.read_only");
        let row = session
            .one(&format!(
                "{SQL_MODE}; {SETTINGS}; {own_settings} {identify}"
            ))
            .await?;

        if !is_off(&row.text(2)) {
            return Err(Error::setup(
                SetupFault::ConnectionInvalid,
                "the server is read-only: point the connection at the primary",
            ));
        }

        session.id = row.number(0);
        session.login = row.text(1);
        Ok(session)
    }

    pub(crate) const fn options(&self) -> &MySqlConnectOptions {
        &self.options
    }

    /// Whether the connection still leads to a server that accepts writes. It never answers from memory.
    pub(crate) async fn is_at_primary(&mut self) -> bool {
        let rows = self.fetch("select @@global.read_only").await;
        rows.is_ok_and(|rows| rows.iter().all(|row| is_off(&row.text(0))))
    }

    /// Opens another session with the same options.
    pub(crate) fn another(&self) -> impl Future<Output = Result<Self>> + use<> {
        Self::connect(self.options.clone())
    }

    /// Runs one or more statements, and returns the rows of all. Users' text must be quoted with `quote`.
    pub(crate) async fn query(&mut self, sql: &str) -> Result<Vec<Row>> {
        Ok(self.fetch_once(sql, false).await?.items)
    }

    /// Runs one query of `information_schema`. MariaDB skips a table that DDL has locked exclusively, with only
    /// a warning: after `lock_wait_timeout`, or at once if the session holds a named lock.
    pub(crate) async fn list(&mut self, sql: &str) -> Result<CatalogueRows<Row>> {
        self.fetch_once(sql, self.flavor == Flavor::MariaDb).await
    }

    /// From now on, runs each query once and answers its repetitions from memory. The session must then only read.
    pub(crate) fn remember_results(&mut self, known: Results) {
        self.results = Some(known);
    }

    /// Closes the session, and returns the remembered queries that failed or were abandoned.
    pub(crate) fn into_failures(mut self) -> Results {
        self.results
            .take()
            .into_iter()
            .flatten()
            .filter(|(_, result)| result.is_err())
            .collect()
    }

    pub(crate) const fn is_usable(&self) -> bool {
        !self.is_broken
    }

    async fn fetch_once(&mut self, sql: &str, may_skip_tables: bool) -> Result<CatalogueRows<Row>> {
        if let Some(results) = &mut self.results {
            if let Some(result) = results.get(sql) {
                return result.clone();
            }
            // This error remains as the result if the caller drops the future before the query ends.
            results.insert(
                sql.to_owned(),
                Err(StoreError::unreachable("a query took too long").into()),
            );
        }

        let result = self.fetch_listing(sql, may_skip_tables).await;
        if let Some(results) = &mut self.results {
            results.insert(sql.to_owned(), result.clone());
        }
        result
    }

    async fn fetch_listing(
        &mut self,
        sql: &str,
        may_skip_tables: bool,
    ) -> Result<CatalogueRows<Row>> {
        let items = self.fetch(sql).await?;

        let is_skip = |warning: &Row| {
            matches!(
                u16::try_from(warning.number(1)),
                Ok(LOCK_WAIT_TIMEOUT | DEADLOCK | TABLE_SKIPPED)
            )
        };
        let is_partial = may_skip_tables && self.fetch("show warnings").await?.iter().any(is_skip);
        Ok(CatalogueRows { items, is_partial })
    }

    async fn fetch(&mut self, sql: &str) -> Result<Vec<Row>> {
        let connection = self.connection.as_mut().ok_or(sqlx::Error::PoolClosed)?;
        self.is_broken = true;
        let result = connection
            .fetch_all(AssertSqlSafe(sql.to_owned()))
            .await
            .map_err(Error::from);
        self.is_broken = result.as_ref().is_err_and(|error| error.number().is_none());
        Ok(result?.into_iter().map(|row| Row(Arc::new(row))).collect())
    }

    /// Returns whether a locking read gets its locks within 100 ms.
    pub(crate) async fn locks_promptly(&mut self, source: &str) -> Result<bool> {
        let sql = match self.flavor {
            Flavor::MySql => {
                format!("select /*+ MAX_EXECUTION_TIME(100) */ 1 from {source} for update")
            }
            Flavor::MariaDb => {
                format!(
                    "set statement max_statement_time = 0.1 for select 1 from {source} for update"
                )
            }
        };

        match self.run(&sql).await {
            Err(error)
                if error.is_busy()
                    || error
                        .number()
                        .is_some_and(|number| STATEMENT_TIMEOUT.contains(&number)) =>
            {
                Ok(false)
            }
            result => result.map(|()| true),
        }
    }

    pub(crate) async fn one(&mut self, sql: &str) -> Result<Row> {
        Ok(self
            .query(sql)
            .await?
            .into_iter()
            .next()
            .ok_or(sqlx::Error::RowNotFound)?)
    }

    pub(crate) async fn run(&mut self, sql: &str) -> Result<()> {
        self.query(sql).await.map(drop)
    }

    /// Takes a named lock, which excludes other operator replicas until it is released or the session ends.
    pub(crate) async fn lock(&mut self, name: &str, seconds: u64) -> Result<()> {
        if self
            .one(&format!("select get_lock({}, {seconds})", literal(name)))
            .await?
            .flag(0)
        {
            return Ok(());
        }
        Err(StoreError::busy("another operator replica is working on the guard").into())
    }

    pub(crate) async fn unlock(&mut self, name: &str) -> Result<()> {
        self.run(&format!("do release_lock({})", literal(name)))
            .await
    }
}

impl Drop for Session {
    /// Closes the connection by the protocol, because the server logs each aborted one.
    fn drop(&mut self) {
        if let (Some(connection), Ok(runtime)) = (
            self.connection.take(),
            tokio::runtime::Handle::try_current(),
        ) {
            runtime.spawn(tokio::time::timeout(CONNECT_TIMEOUT, connection.close()));
        }
    }
}

fn is_off(setting: &str) -> bool {
    matches!(setting, "0" | "OFF")
}

/// Identifies the server by its version, or explains why the guard cannot work on it.
fn flavor(version: &str) -> Result<Flavor> {
    let lower = version.to_ascii_lowercase();
    if ["vitess", "planetscale", "tidb"]
        .iter()
        .any(|name| lower.contains(name))
    {
        return Err(Error::Unsupported(format!(
            "the server ({version}) has no triggers, so it cannot be guarded: declare it as type External"
        )));
    }

    let numbers: Vec<u32> = lower
        .split(['.', '-'])
        .map_while(|part| part.parse().ok())
        .collect();
    let (flavor, oldest) = if lower.contains("mariadb") {
        (Flavor::MariaDb, [10, 6, 0])
    } else {
        (Flavor::MySql, [8, 0, 29])
    };
    if numbers.as_slice() < oldest.as_slice() {
        return Err(Error::Unsupported(format!(
            "the server ({version}) is too old: upgrade to MySQL 8.0.29 or MariaDB 10.6"
        )));
    }
    Ok(flavor)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn version_selects_the_flavor() {
        assert_eq!(
            flavor("10.11.19-MariaDB-0+deb12u1-log"),
            Ok(Flavor::MariaDb)
        );
        assert_eq!(flavor("8.0.36-28"), Ok(Flavor::MySql));
        for version in [
            "8.0.40-Vitess",
            "8.0.11-TiDB-v8.5.0",
            "5.7.44-log",
            "10.5.9-MariaDB",
            "",
        ] {
            assert!(flavor(version).unwrap_err().to_string().contains(version));
        }
    }
}
