//! Decides whether a lock can be fenced, from its language, its database client and its store. The audit's table
//! and `fencedlock init` both use this answer.

use fencedlock_catalog::systems::{Language, Risk};
use fencedlock_core::api::TokenKind;

use super::{
    api::LockApi,
    clients::{Client, StoreClients, UNGUARDED},
};

/// The advice that comes before a fence if the lock is a row.
pub const CONDITIONAL_UPDATE_ADVICE: &str = "if the work writes to the database of the lock's row, use a conditional \
    update first (UPDATE ... WHERE lock_column = mine). Unlike a fence, it also stops a worker whose lock was cancelled or \
    reset, and it needs no library, guard or cluster";

/// The warning that comes with each suggestion to fence a lock in source code.
pub const DRILL_FIRST_ADVICE: &str = "Drill the worker before you fence it, and again afterwards: a fence ends a former \
    owner between two transactions, so writes that belong together need one transaction";

/// A database for which there is a guard.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GuardedDatabase {
    Postgres,
    MySql,
    /// The code has clients for both, or does not show which one it uses.
    Either,
}

impl GuardedDatabase {
    const fn name(self) -> &'static str {
        match self {
            Self::Postgres => "Postgres",
            Self::MySql => "MySQL",
            Self::Either => "Postgres or MySQL",
        }
    }
}

/// The answer to "can this lock be fenced here?".
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fenceable {
    /// The database has a guard, and a worker library serves the code.
    Yes(GuardedDatabase),
    /// The lock is a Lease, and the API server can refuse the writes of its former owners.
    ByApiServer,
    /// The workload may elect a leader on a Lease, but its election may be off.
    MayElect,
    /// The lock ends with its transaction.
    NotNeeded,
    /// The input shows no database.
    Unknown,
    /// The code writes to this database, which has no guard.
    NoGuard(&'static str),
    /// No worker library serves this language or driver.
    NoLibrary(Unserved),
    /// A job framework acquires the lock.
    JobOption,
}

/// Code that no worker library serves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Unserved {
    /// The name in the table.
    short: &'static str,
    description: &'static str,
}

impl StoreClients {
    /// The database with a guard among the clients.
    pub const fn guarded_database(self) -> Option<GuardedDatabase> {
        match (self.has(Client::Postgres), self.has(Client::MySql)) {
            (true, true) => Some(GuardedDatabase::Either),
            (true, false) => Some(GuardedDatabase::Postgres),
            (false, true) => Some(GuardedDatabase::MySql),
            (false, false) => None,
        }
    }

    /// The advice for the receivers that cannot compare epochs, if the code uses any.
    pub fn external_advice(self) -> Option<&'static str> {
        self.has(Client::External).then_some(
            "Mail, queues and APIs cannot refuse a former owner: send an idempotency key, or see fencedlock ledger --help",
        )
    }

    fn unguarded_database(self) -> Option<&'static str> {
        UNGUARDED
            .iter()
            .find(|(client, _)| self.has(*client))
            .map(|(_, name)| *name)
    }

    /// The reason why no worker library serves code with these clients.
    fn unserved(
        self,
        language: Option<Language>,
        database: Option<GuardedDatabase>,
    ) -> Option<Unserved> {
        let (short, description) = match language.map(Language::family) {
            None => ("language", "this language"),
            Some(Language::CSharp) => ("C#", "C#"),
            Some(Language::Php) => ("PHP", "PHP"),
            Some(Language::Sql | Language::Xml) => ("SQL file", "a file of queries"),
            Some(Language::Rust) if database == Some(GuardedDatabase::MySql) => {
                ("Rust", "Rust with MySQL")
            }
            Some(Language::JavaScript) if self.has(Client::Prisma) => {
                if self.has(Client::PrismaPgAdapter) && database != Some(GuardedDatabase::MySql) {
                    return None;
                }
                (
                    "Prisma",
                    "Prisma without @prisma/adapter-pg, which needs Prisma 6.19 or later and PostgreSQL",
                )
            }
            // The Java library's `check` is synchronous, so it cannot use R2DBC. The Python and Rust libraries
            // support their other drivers.
            Some(Language::Java)
                if self.has(Client::OtherDriver) && !self.has(Client::SupportedDriver) =>
            {
                ("driver", "this database driver")
            }
            Some(_) => return None,
        };

        Some(Unserved { short, description })
    }
}

impl Fenceable {
    /// The answer for a lock in source code. `api` is `None` if the audit does not know the lock, and `chosen` is
    /// the database that the user names, which takes precedence.
    pub fn in_source(
        language: Option<Language>,
        clients: StoreClients,
        api: Option<&LockApi>,
        chosen: Option<GuardedDatabase>,
    ) -> Self {
        match api {
            Some(api) if &*api.store == "Lease" => return Self::ByApiServer,
            Some(api) if api.risk == Risk::Transaction => return Self::NotNeeded,
            Some(api) if api.is_job_option => return Self::JobOption,
            _ => {}
        }

        let database = chosen.or_else(|| clients.guarded_database());
        if let Some(name) = clients.unguarded_database().filter(|_| database.is_none()) {
            return Self::NoGuard(name);
        }

        clients.unserved(language, database).map_or_else(
            || database.map_or(Self::Unknown, Self::Yes),
            Self::NoLibrary,
        )
    }

    /// `yes`, `no`, `unknown` or `not needed`.
    pub const fn answer(self) -> &'static str {
        match self {
            Self::Yes(_) | Self::ByApiServer => "yes",
            Self::NoGuard(_) | Self::NoLibrary(_) | Self::JobOption => "no",
            Self::Unknown | Self::MayElect => "unknown",
            Self::NotNeeded => "not needed",
        }
    }

    /// The store that would refuse a former owner, or the obstacle.
    pub const fn detail(self) -> Option<&'static str> {
        Some(match self {
            Self::Yes(GuardedDatabase::Either) => "SQL",
            Self::Yes(database) => database.name(),
            Self::ByApiServer => "Lease",
            Self::MayElect => "may elect",
            Self::NoGuard(name) | Self::NoLibrary(Unserved { short: name, .. }) => name,
            Self::JobOption => "job option",
            Self::Unknown | Self::NotNeeded => return None,
        })
    }

    /// The steps that fence a critical lock, with the reason if `init` cannot generate them.
    pub fn advice(self, token: TokenKind) -> String {
        match self {
            Self::Yes(GuardedDatabase::Postgres) if token == TokenKind::Ordered => {
                "declare coordinator.external.token: Ordered, and pass that token to a Postgres WriteBoundary"
                    .to_owned()
            }
            Self::Yes(database) => format!(
                "keep the lock, set epochs: Database, and check its transactions in a {} WriteBoundary",
                database.name()
            ),
            Self::ByApiServer => {
                "declare its Lease, and add a WriteBoundary of type ServiceAccount".to_owned()
            }
            Self::MayElect => {
                "first check that a pod holds a Lease: the workload may elect a leader, but its election may be off"
                    .to_owned()
            }
            Self::NotNeeded => {
                "keep all of its writes in the transaction that holds the lock, and it needs no fence"
                    .to_owned()
            }
            Self::Unknown => {
                "add a WriteBoundary for each store that it writes to: the input shows no database".to_owned()
            }
            Self::NoGuard(name) => format!(
                "hold a Lease, make each write conditional on its epoch, and declare an External WriteBoundary: {name} has no guard"
            ),
            Self::NoLibrary(Unserved { description, .. }) => {
                format!("use the guard's SQL calls yourself: no worker library serves {description}")
            }
            Self::JobOption => {
                "take a lock inside the job: the framework acquires its own before your code runs".to_owned()
            }
        }
    }
}
