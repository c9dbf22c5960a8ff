//! Chooses the advice for a lock by the stores that its repository uses.

use std::{path::Path, sync::LazyLock};

use aho_corasick::AhoCorasick;
use fencedlock_catalog::systems::Risk;
use fencedlock_core::api::TokenKind;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Store {
    Postgres,
    MySql,
    /// A database for which there is no guard.
    OtherDatabase,
    Redis,
    /// Mail, a queue or the API of another service.
    External,
}

/// The names of drivers and clients, as they appear in imports and lists of dependencies.
const CLIENTS: &[(Store, &[&str])] = &[
    (
        Store::Postgres,
        &[
            "postgres",
            "psycopg",
            "asyncpg",
            "jackc/pgx",
            "lib/pq",
            "npgsql",
            "pgsql",
            "'pg'",
            "\"pg\"",
            "pg_advisory",
        ],
    ),
    (Store::MySql, &["mysql", "mariadb"]),
    (Store::OtherDatabase, &["mongo", "dynamodb", "cassandra", "sqlserver", "sqlclient", "mssql", "ojdbc"]),
    (
        Store::Redis,
        &["import redis", "redis.", "redis_", "-redis", "redisson", "ioredis", "valkey", "redis::"],
    ),
    (
        Store::External,
        &[
            "smtp",
            "mailer",
            "sendmail",
            "send_mail",
            "sendgrid",
            "mailgun",
            "twilio",
            "stripe.",
            "kafka",
            "rabbitmq",
            "amqp",
            "sqs",
            "pubsub",
            ".publish(",
            "requests.post",
            "httpx",
            "axios",
            "httpclient",
            "resttemplate",
            "faraday",
            "guzzle",
            "reqwest",
            "http.post",
            "http.newrequest",
        ],
    ),
];

/// Whether a file lists the dependencies of a program.
pub(crate) fn is_dependency_file(path: &Path) -> bool {
    const NAMES: &[&str] = &[
        "pom.xml",
        "build.gradle",
        "build.gradle.kts",
        "Gemfile",
        "go.mod",
        "requirements.txt",
        "pyproject.toml",
        "Cargo.toml",
    ];
    NAMES.iter().any(|name| path.ends_with(name))
        || path.extension().is_some_and(|extension| extension == "csproj")
}

/// The stores for which a repository has a client.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StoreClients(u8);

impl StoreClients {
    pub fn named_in(text: &[u8]) -> Self {
        static SEARCH: LazyLock<Option<(AhoCorasick, Vec<Store>)>> = LazyLock::new(|| {
            let all = CLIENTS.iter().flat_map(|(store, names)| names.iter().map(|name| (*name, *store)));
            let (names, stores): (Vec<_>, Vec<_>) = all.unzip();
            Some((AhoCorasick::builder().ascii_case_insensitive(true).build(names).ok()?, stores))
        });
        let found = SEARCH
            .iter()
            .flat_map(|(search, stores)| search.find_iter(text).map(|found| stores[found.pattern()]));
        Self(found.fold(0, |all, store| all | (1 << store as u8)))
    }

    #[must_use]
    pub const fn and(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    pub const fn has_mysql_but_not_postgres(self) -> bool {
        self.has(Store::MySql) && !self.has(Store::Postgres)
    }

    const fn has(self, store: Store) -> bool {
        self.0 & (1 << store as u8) != 0
    }

    /// The steps that fence a critical lock in `store`.
    pub(crate) fn how_to_fence(self, store: &str, token: TokenKind, risk: Risk) -> String {
        let database = match (
            self.has(Store::Postgres) || store == "PostgreSQL",
            self.has(Store::MySql) || store == "MySQL",
        ) {
            (true, true) => Some("Postgres or MySQL"),
            (true, false) => Some("Postgres"),
            (false, true) => Some("MySQL"),
            (false, false) => ["SQL", "row"]
                .contains(&store)
                .then_some("Postgres or MySQL")
                .filter(|_| !self.has(Store::OtherDatabase)),
        };
        match database {
            _ if store == "Lease" => "declare its Lease, and add a WriteBoundary of type ServiceAccount".to_owned(),
            _ if risk == Risk::Transaction => "keep all of its writes in the transaction that holds the lock".to_owned(),
            Some("Postgres") if token == TokenKind::Ordered => {
                "declare coordinator.external.token: Ordered, and pass that token to a Postgres WriteBoundary".to_owned()
            }
            Some(database) => format!(
                "keep the lock, set coordinator.external.epochs: Database, and check its transactions with \
                 transactions: {{}} in a {database} WriteBoundary"
            ),
            None if self.has(Store::OtherDatabase) || ["MongoDB", "DynamoDB", "SQL Server"].contains(&store) => {
                "hold a Lease instead, make each write conditional on its epoch, and declare the database as a \
                 WriteBoundary of type External"
                    .to_owned()
            }
            None if self.has(Store::Redis) || store == "Redis" => {
                "add a WriteBoundary for each store that it writes to: one of type Redis needs a Lease as the lock, \
                 and with Postgres or MySQL the present lock can stay"
                    .to_owned()
            }
            None => "add a WriteBoundary for each store that it writes to".to_owned(),
        }
    }

    /// The advice for the receivers that cannot compare epochs, if the repository uses any.
    pub(crate) fn external_advice(self) -> Option<&'static str> {
        self.has(Store::External).then_some(
            "Mail, queues and other services' APIs cannot refuse a former owner: send an idempotency key with each \
             request, or record it in the operation ledger (fencedlock ledger --help)",
        )
    }
}
