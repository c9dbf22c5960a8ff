//! Quotes users' text for MySQL. The results mean the same in every `sql_mode`.

use std::fmt::{self, Display};

use fencedlock_core::util::digest::hex;
use serde::{Deserialize, Serialize};

/// The name of the session's user. Inside a trigger, `current_user()` would be its definer.
pub(crate) const LOGIN: &str =
    "cast(left(user(), char_length(user()) - locate('@', reverse(user()))) as binary)";

/// A string literal. Anything but plain ASCII is written in hexadecimal, so the catalogue stores it unchanged.
pub(crate) fn literal(text: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || " _-./:=@,()".contains(c);
    if !text.is_empty() && text.chars().all(is_plain) {
        format!("'{text}'")
    } else {
        format!("x'{}'", hex(text.as_bytes()))
    }
}

pub(crate) fn identifier(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}

/// Splits `user@host`. The host defaults to `%`.
pub(crate) fn split_account(account: &str) -> (&str, &str) {
    account.rsplit_once('@').unwrap_or((account, "%"))
}

/// Quotes an account's user and host.
pub(crate) fn account((user, host): (&str, &str)) -> String {
    format!("{}@{}", identifier(user), identifier(host))
}

/// Joins SQL fragments with commas.
pub(crate) fn list(items: impl IntoIterator<Item = impl Display>) -> String {
    items
        .into_iter()
        .map(|item| item.to_string())
        .collect::<Vec<_>>()
        .join(", ")
}

/// The name of a table or routine.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct QualifiedName {
    pub schema: String,
    pub name: String,
}

impl QualifiedName {
    pub(crate) fn new(schema: impl Into<String>, name: impl Into<String>) -> Self {
        Self {
            schema: schema.into(),
            name: name.into(),
        }
    }

    pub(crate) fn quoted(&self) -> String {
        format!("{}.{}", identifier(&self.schema), identifier(&self.name))
    }
}

impl Display for QualifiedName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.schema, self.name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_cannot_end_its_quotes() {
        assert_eq!(literal("team/a=1@b"), "'team/a=1@b'");
        for (text, expected) in [
            ("", "x''"),
            ("a'", "x'6127'"),
            ("\\", "x'5c'"),
            ("é\n", "x'c3a90a'"),
        ] {
            assert_eq!(literal(text), expected);
        }
        assert_eq!(QualifiedName::new("a`b", "c.d").quoted(), "`a``b`.`c.d`");
    }
}
