//! Finds the stores and drivers that code uses, from its imports and its project's dependencies.

use std::{
    collections::HashMap,
    path::{Path, PathBuf},
    sync::LazyLock,
};

use fencedlock_catalog::systems::Language;
use regex::bytes::{RegexSet, RegexSetBuilder};

use super::{
    dependencies::DependencyFile,
    syntax::{LazyRegex, compile},
};

/// A store, or a group of drivers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Client {
    Postgres,
    MySql,
    MongoDb,
    DynamoDb,
    Cassandra,
    SqlServer,
    Oracle,
    Firestore,
    Sqlite,
    Redis,
    /// Mail, a queue or the API of another service.
    External,
    Prisma,
    PrismaPgAdapter,
    /// A driver that a worker library fences automatically.
    SupportedDriver,
    /// Any other driver for PostgreSQL or MySQL.
    OtherDriver,
}

/// Each client, and the expression for its names in an import, a dependency or a URL.
const NAMES: &[(Client, &str)] = &[
    (
        Client::Postgres,
        r#"postg(?:res(?:[^t]|$)|is)|psycopg|asyncpg|pg8000|jackc/pgx|lib/pq|pgsql|(?:^|["'/-])pg(?:$|["'/-])"#,
    ),
    (Client::MySql, "mysql|mariadb|asyncmy|trilogy"),
    (Client::MongoDb, r"(?:\b|py)mongo"),
    (Client::DynamoDb, "dynamodb|dynamoose|pynamo"),
    (Client::Cassandra, "cassandra|gocql"),
    (Client::SqlServer, "sqlserver|sqlclient\\b|mssql|tedious"),
    (Client::Oracle, "ojdbc|oracledb|cx_oracle"),
    (Client::Firestore, "firestore"),
    (Client::Sqlite, "sqlite"),
    (Client::Redis, "redis|valkey"),
    (
        Client::External,
        r"smtp|mailer|send_?mail|sendgrid|mailgun|twilio|stripe\b|kafka|rabbitmq|amqp|sqs|pubsub|httpx|axios|httpclient|resttemplate|faraday|guzzle|reqwest|\.(?:post|publish|newrequest)\(",
    ),
    (Client::Prisma, "prisma"),
    (Client::PrismaPgAdapter, "prisma/adapter-pg"),
    (
        Client::SupportedDriver,
        r#"psycopg|asyncpg|pymysql|mysqlclient|mysqldb|django|jdbc|jpa|hikari|mybatis|java\.sql|tokio.postgres|knex|sequelize|typeorm|mysql2|(?:^|["'])(?:pg|postgres)(?:$|["'])"#,
    ),
    (
        Client::OtherDriver,
        r"pg8000|aiomysql|asyncmy|mysql.connector(?:$|.python|\s)|r2dbc|vertx.(?:pg|mysql)|(?:^|use )(?:sqlx|diesel|sea.orm)",
    ),
];

/// The databases for which there is no guard, with their names as stores of a lock.
pub(super) const UNGUARDED: &[(Client, &str)] = &[
    (Client::DynamoDb, "DynamoDB"),
    (Client::MongoDb, "MongoDB"),
    (Client::Cassandra, "Cassandra"),
    (Client::SqlServer, "SQL Server"),
    (Client::Oracle, "Oracle"),
    (Client::Firestore, "Firestore"),
    (Client::Sqlite, "SQLite"),
];

/// A set of clients.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StoreClients(u16);

impl StoreClients {
    /// All databases.
    const DATABASES: Self = Self((1 << Client::Redis as u16) - 1);

    fn named(name: &[u8]) -> Self {
        static SET: LazyLock<Option<RegexSet>> = LazyLock::new(|| {
            let names = NAMES.iter().map(|(_, names)| names);
            RegexSetBuilder::new(names)
                .unicode(false)
                .case_insensitive(true)
                .build()
                .ok()
        });

        let found = SET
            .iter()
            .flat_map(|set| set.matches(name))
            .map(|index| Self::of(NAMES[index].0));
        let found = found.fold(Self::default(), Self::and);

        // The name of Python's `mysqlclient` contains that of .NET's client for SQL Server.
        if found.has(Client::MySql) {
            found.without(Self::of(Client::SqlServer))
        } else {
            found
        }
    }

    /// The clients in the imports, URLs and calls of a source file. Comments and other text do not count.
    pub(super) fn in_source(text: &[u8]) -> Self {
        static USE: LazyRegex = LazyLock::new(|| {
            compile(concat!(
                r#"\b(?:from|require|import)[ (](?:[\w.]+ )?["'][^"'\n]+["']|^\t(?:[\w.]+ )?"[\w./-]+"\r?$"#,
                r"|^[ \t]*(?:import (?:static )?[\w.]+(?:, [\w.]+)*|from [\w.]+ import [\w, ]*|(?:use|using) [\w.:\\]+[;{])",
                r"|\b(?:postgres(?:ql)?|mysql|mongodb)(?:\+\w+)?://|jdbc:\w+:|django\.db\.backends\.\w+",
                r#"|boto3\.\w+\(["']\w+|\b(?:requests|http)\.(?:[pP]ost|NewRequest)\(|\.publish\("#,
            ))
        });

        let uses = USE
            .iter()
            .flat_map(|pattern| pattern.find_iter(text))
            .filter(|found| is_outside_comment(text, found.start()));
        uses.fold(Self::default(), |all, found| {
            all.and(Self::named(found.as_bytes()))
        })
    }

    /// The database that holds a lock.
    fn of_store(store: &str) -> Self {
        let guarded = [(Client::Postgres, "PostgreSQL"), (Client::MySql, "MySQL")];
        let found = guarded
            .iter()
            .chain(UNGUARDED)
            .find(|(_, name)| *name == store);
        found.map_or_default(|(client, _)| Self::of(*client))
    }

    const fn of(client: Client) -> Self {
        Self(1 << client as u16)
    }

    #[must_use]
    pub const fn and(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    const fn without(self, other: Self) -> Self {
        Self(self.0 & !other.0)
    }

    pub(super) const fn has(self, client: Client) -> bool {
        self.0 & Self::of(client).0 != 0
    }

    pub(super) const fn has_database(self) -> bool {
        self.0 & Self::DATABASES.0 != 0
    }

    /// Adds the clients of the code around it, whose databases only count if it names none itself.
    const fn within(self, outer: Self) -> Self {
        self.and(if self.has_database() {
            outer.without(Self::DATABASES)
        } else {
            outer
        })
    }

    /// The clients of a lock in `store`, from those of its file and of its project.
    pub(super) fn of_lock(own: Self, store: &str, project: Self) -> Self {
        let store = Self::of_store(store);
        // The database that stores the lock need not be the one that the protected work writes to.
        let is_guarded = store.has(Client::Postgres) || store.has(Client::MySql);
        let own = if is_guarded {
            own.and(store)
        } else {
            own.without(store)
        };

        // A file that imports a supported driver does not go through the project's other ones.
        let drivers = Self::of(Client::Prisma).and(Self::of(Client::OtherDriver));
        let project = if own.has(Client::SupportedDriver) {
            project.without(drivers)
        } else {
            project
        };

        own.within(project).within(store)
    }

    /// Omits SQLite, which any script of a project may use for itself.
    pub(super) const fn without_sqlite(self) -> Self {
        self.without(Self::of(Client::Sqlite))
    }
}

/// Whether no comment marker precedes a position on its line.
fn is_outside_comment(text: &[u8], at: usize) -> bool {
    let before = &text[at.saturating_sub(200)..at];
    let before = before
        .rsplit(|byte| *byte == b'\n')
        .next()
        .unwrap_or_default()
        .trim_ascii_start();

    !before.starts_with(b"*")
        && ![&b"# "[..], b"// ", b"/* "]
            .iter()
            .any(|mark| memchr::memmem::find(before, mark).is_some())
}

/// The clients among the dependencies of each program in a repository.
#[derive(Clone, Debug, Default)]
pub struct ProjectClients(HashMap<(Language, PathBuf), StoreClients>);

impl ProjectClients {
    pub(super) fn new(files: &[DependencyFile]) -> Self {
        let mut by_directory: HashMap<_, StoreClients> = HashMap::new();
        for file in files {
            let clients = by_directory
                .entry((file.language, file.directory().to_owned()))
                .or_default();
            let named = file
                .dependencies
                .iter()
                .map(|(name, _)| StoreClients::named(name.as_bytes()));
            *clients = named.fold(*clients, StoreClients::and);
        }
        Self(by_directory)
    }

    /// The directories above a file that list dependencies for its language, the nearest first.
    pub(super) fn programs<'a>(
        &'a self,
        language: Language,
        file: &'a str,
    ) -> impl Iterator<Item = (&'a Path, StoreClients)> {
        let directories = Path::new(file).ancestors().skip(1);
        directories.filter_map(move |path| {
            Some((path, *self.0.get(&(language.family(), path.to_owned()))?))
        })
    }

    /// The clients of the program that a file belongs to.
    pub(super) fn around(&self, language: Language, file: &str) -> StoreClients {
        let own = self
            .programs(language, file)
            .fold(StoreClients::default(), |inner, (_, outer)| {
                inner.within(outer)
            });
        if own.has_database() {
            return own;
        }

        // A module of an application often gets its driver from another module.
        self.0
            .iter()
            .filter(|((other, _), _)| *other == language.family() || language.is_queries())
            .fold(own, |all, (_, clients)| all.and(*clients))
    }

    /// The clients for a line at which the audit finds no lock.
    pub fn of_file(&self, language: Language, file: &str, text: &[u8]) -> StoreClients {
        StoreClients::of_lock(
            StoreClients::in_source(text),
            "",
            self.around(language, file),
        )
    }

    pub fn all(&self) -> StoreClients {
        self.0
            .values()
            .copied()
            .fold(StoreClients::default(), StoreClients::and)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::GuardedDatabase;

    fn database(language: Language, files: &[(&str, &str)]) -> Option<GuardedDatabase> {
        let files: Vec<_> = files
            .iter()
            .map(|(name, text)| DependencyFile::read(&(*name).into(), text.as_bytes(), 1).unwrap())
            .collect();

        ProjectClients::new(&files)
            .around(language, "jobs/main")
            .guarded_database()
    }

    #[test]
    fn a_module_without_a_driver_uses_that_of_another_module() {
        for (language, file, jobs, storage) in [
            (
                Language::JavaScript,
                "package.json",
                r#"{"ioredis": "^5"}"#,
                r#"{"pg": "^8"}"#,
            ),
            (Language::Python, "requirements.txt", "redis", "asyncpg"),
            (
                Language::Go,
                "go.mod",
                "require example.com/storage v1.0.0",
                "require github.com/lib/pq v1.10.9",
            ),
        ] {
            let (own, other) = (format!("jobs/{file}"), format!("storage/{file}"));
            assert_eq!(
                database(language, &[(&own, jobs), (&other, storage)]),
                Some(GuardedDatabase::Postgres),
                "{file}"
            );
        }
    }

    #[test]
    fn another_module_neither_overrides_a_driver_nor_serves_another_language() {
        let storage = ("storage/requirements.txt", "asyncpg");
        let jobs = ("jobs/requirements.txt", "pymysql");

        assert_eq!(
            database(Language::Python, &[jobs, storage]),
            Some(GuardedDatabase::MySql)
        );
        assert_eq!(database(Language::Go, &[storage]), None);
    }
}
