//! The format of the patterns that find locks in source code, documented in `catalog/README.md`.

use serde::Deserialize;

use crate::api::TokenKind;

/// A language for which there are patterns.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub(crate) enum Language {
    Java,
    Kotlin,
    Python,
    Go,
    Ruby,
    JavaScript,
    TypeScript,
    Rust,
}

impl Language {
    pub(crate) const COUNT: usize = Self::Rust as usize + 1;

    /// The language whose libraries this one uses.
    pub(crate) const fn family(self) -> Self {
        match self {
            Self::Kotlin => Self::Java,
            Self::TypeScript => Self::JavaScript,
            other => other,
        }
    }
}

/// An argument of a call.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(untagged)]
pub(crate) enum Argument {
    /// The position, counted from 1. A Go context does not count.
    Position(usize),
    /// The keyword.
    Named(String),
}

/// A pattern for the calls that take a lock.
#[derive(Clone, Debug, Default, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
#[expect(clippy::struct_excessive_bools, reason = "independent options of a file format")]
pub(crate) struct SourcePattern {
    /// The languages, or all if empty. Java includes Kotlin, and JavaScript includes TypeScript.
    #[serde(default)]
    pub(crate) languages: Vec<Language>,
    /// A regular expression for the call, up to the function's name.
    pub(crate) call: String,
    /// A regular expression that must also match somewhere in the file, such as an import.
    pub(crate) file: Option<String>,
    /// A regular expression that must match the call's arguments.
    pub(crate) arguments: Option<String>,
    /// Whether the call is in a string of SQL instead of in code.
    #[serde(default)]
    pub(crate) sql: bool,
    /// Whether the statement, key, function, type or file must have a word such as `lock` in its name.
    #[serde(default)]
    pub(crate) needs_lock_word: bool,
    /// The arguments that may hold the lock's name. The first that is present applies.
    #[serde(default)]
    pub(crate) name: Vec<Argument>,
    /// The store of the lock.
    pub(crate) lock: String,
    pub(crate) token: Option<TokenKind>,
    /// Whether the lock ends with its database transaction.
    #[serde(default)]
    pub(crate) transaction: bool,
    /// Whether the pattern relies on naming conventions. Other patterns take precedence.
    #[serde(default)]
    pub(crate) likely: bool,
}

impl SourcePattern {
    pub(crate) fn applies_to(&self, language: Language) -> bool {
        self.languages.is_empty()
            || self.languages.iter().any(|own| *own == language || *own == language.family())
    }
}
