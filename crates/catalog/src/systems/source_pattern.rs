//! The format of the patterns that find locks in source code, documented in `catalog/README.md`.

use fencedlock_core::api::TokenKind;
use serde::{Deserialize, Serialize};

/// A language for which there are patterns.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum Language {
    Java,
    Kotlin,
    Python,
    Go,
    Ruby,
    JavaScript,
    TypeScript,
    Rust,
    CSharp,
    Php,
    /// A file of queries.
    Sql,
    /// The queries of a MyBatis mapper.
    Xml,
}

impl Language {
    pub const COUNT: usize = Self::Xml as usize + 1;

    /// Whether a file holds only queries, which a program in any language can run.
    pub const fn is_queries(self) -> bool {
        matches!(self, Self::Sql | Self::Xml)
    }

    /// The language whose libraries this one uses.
    #[must_use]
    pub const fn family(self) -> Self {
        match self {
            Self::Kotlin => Self::Java,
            Self::TypeScript => Self::JavaScript,
            other => other,
        }
    }
}

/// The way in which an owner can lose its lock.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize, schemars::JsonSchema,
)]
#[serde(rename_all(serialize = "camelCase"))]
pub enum Risk {
    /// The lock expires while its owner may still write.
    Expires,
    /// The owner renews the lock, and loses it during a pause.
    Renewed,
    /// The input does not show how the lock ends.
    Unknown,
    /// The lock ends with a database connection.
    Session,
    /// The lock has no expiry.
    NoExpiry,
    /// There is no lock, and Kubernetes is trusted to run one pod.
    Singleton,
    /// The lock ends with its database transaction.
    Transaction,
}

impl Risk {
    /// The usual risk of the locks in a store.
    pub fn of_store(store: &str) -> Self {
        match store {
            "Redis" | "cache" | "ShedLock" | "LockRegistry" | "DynamoDB" | "MongoDB" => {
                Self::Expires
            }
            "Lease" | "ConfigMap" | "Endpoints" | "etcd" | "Consul" | "ZooKeeper" | "Hazelcast" => {
                Self::Renewed
            }
            "PostgreSQL" | "MySQL" | "SQL Server" => Self::Session,
            _ => Self::Unknown,
        }
    }
}

/// An argument of a call.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(untagged)]
pub enum Argument {
    /// The position, counted from 1. A Go context does not count.
    Position(usize),
    /// The keyword.
    Named(String),
}

/// A pattern for the calls that take a lock.
#[derive(Clone, Debug, Default, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
#[expect(
    clippy::struct_excessive_bools,
    reason = "independent options of a file format"
)]
pub struct SourcePattern {
    /// The languages, or all if empty. Java includes Kotlin, and JavaScript includes TypeScript.
    #[serde(default)]
    pub languages: Vec<Language>,
    /// A regular expression for the call, up to the function's name.
    pub call: String,
    /// A regular expression that must also match somewhere in the file, such as an import.
    pub file: Option<String>,
    /// A regular expression that must match the call's arguments, or the rest of an SQL statement.
    pub arguments: Option<String>,
    /// A regular expression that must match the type or the initial value of the call's receiver.
    pub receiver: Option<String>,
    /// A regular expression that must match in the enclosing function.
    pub function: Option<String>,
    /// Whether a match is only a possible lock, until the project confirms it.
    #[serde(default)]
    pub possible: bool,
    /// Whether the match is an option of a job. It needs no arguments, and the lock is named after the job.
    #[serde(default)]
    pub job: bool,
    /// Whether the call is in a string of SQL instead of in code.
    #[serde(default)]
    pub sql: bool,
    /// Whether the statement, key, function, type or file must have a word such as `lock` in its name. Otherwise
    /// the match is a possible lock.
    #[serde(default)]
    pub needs_lock_word: bool,
    /// The arguments that may hold the lock's name. The first that is present applies.
    #[serde(default)]
    pub name: Vec<Argument>,
    /// The arguments that may hold the lock's expiry, in seconds unless the code names a unit.
    #[serde(default)]
    pub seconds: Vec<Argument>,
    /// Like `seconds`, for milliseconds.
    #[serde(default)]
    pub milliseconds: Vec<Argument>,
    /// The store of the lock.
    pub lock: String,
    pub token: Option<TokenKind>,
    /// The way in which an owner can lose the lock. Defaults to the usual one for the store.
    pub risk: Option<Risk>,
    /// The risk of a call that passes no expiry, if the library has no default one. Only baselines use it.
    pub risk_without_expiry: Option<Risk>,
    /// Whether the pattern relies on naming conventions. Other patterns take precedence.
    #[serde(default)]
    pub likely: bool,
}

impl SourcePattern {
    pub fn applies_to(&self, language: Language) -> bool {
        if language.is_queries() {
            return self.sql;
        }
        self.languages.is_empty()
            || self
                .languages
                .iter()
                .any(|own| *own == language || *own == language.family())
    }
}
