//! Splits the reply to `ACL LIST` into the parts that polls compare. No takeover changes them.

use std::collections::BTreeSet;

use crate::{
    audit::{denials::RestrictedUsers, patterns::overlap},
    guard::names::{RedisNames, is_managed},
};

/// The users of one server.
#[derive(Default)]
pub(crate) struct Users {
    pub(crate) names: Vec<String>,
    /// A digest of the rules of all users except owners and canaries.
    pub(crate) others: String,
    /// The distinct command rules of the owners of all locks and canaries. The operator gives them all the same.
    pub(crate) owner_commands: BTreeSet<String>,
    pub(crate) restricted: RestrictedUsers,
    owners: Vec<OwnerUser>,
}

/// The rules in which the users of owners differ.
struct OwnerUser {
    name: String,
    /// The rules for logging in, such as `on` and `#hash`.
    login: Vec<String>,
    /// The key patterns with write permission.
    keys: BTreeSet<String>,
}

impl Users {
    pub(crate) fn parse(lines: &[String]) -> Self {
        let mut users = Self::default();
        let mut others = Vec::new();
        for line in lines {
            let words = sorted_words(line);
            let [_, name, rules @ ..] = &words[..] else {
                continue;
            };

            let name = *name;
            users.names.push(name.to_owned());
            if is_managed(name) {
                users.add_owner(name, rules);
            } else {
                others.push(words.join(" "));
                users.restricted.add(name, rules);
            }
        }

        Self {
            others: fencedlock_core::util::digest::hash(others.iter().map(String::as_str)),
            ..users
        }
    }

    fn add_owner(&mut self, name: &str, rules: &[&str]) {
        // The server lists the command rules and the selectors last.
        let commands = rules
            .iter()
            .position(|rule| rule.starts_with(['+', '-']))
            .unwrap_or(rules.len());
        let (access, commands) = rules.split_at(commands);
        if commands.iter().any(|rule| rule.starts_with('+')) {
            self.owner_commands.insert(commands.join(" "));
        }

        let login = access
            .iter()
            .filter(|rule| ["on", "nopass"].contains(rule) || rule.starts_with('#'));
        let keys = access
            .iter()
            .filter_map(|rule| rule.strip_prefix('~').or_else(|| rule.strip_prefix("%W~")));

        self.owners.push(OwnerUser {
            name: name.to_owned(),
            login: login.map(|&rule| rule.to_owned()).collect(),
            keys: keys.map(str::to_owned).collect(),
        });
    }

    /// Whether an owner's user has another login than the password with this hash, or other keys than these.
    pub(crate) fn is_altered(&self, user: &str, hash: &str, keys: &[String]) -> bool {
        self.owners
            .iter()
            .find(|owner| owner.name == user)
            .is_some_and(|owner| {
                owner.login != ["on", &format!("#{hash}")]
                    || owner.keys != keys.iter().cloned().collect()
            })
    }

    /// Whether the owner of another lock may write one of the keys.
    pub(crate) fn has_foreign_writer(&self, names: &RedisNames, keys: &[String]) -> bool {
        let foreign = self
            .owners
            .iter()
            .filter(|owner| names.epoch_of(&owner.name).is_none());
        foreign
            .flat_map(|owner| &owner.keys)
            .any(|pattern| keys.iter().any(|keys| overlap(pattern, keys)))
    }
}

/// Splits a line of `ACL LIST`, and sorts adjacent rules that all allow or all deny, whose order has no effect.
/// Redis 7.0 lists subcommands in the order of a hash table, which changes while the server runs.
fn sorted_words(line: &str) -> Vec<&str> {
    let mut words: Vec<_> = line.split(' ').collect();
    let have_same_sign = |a: &&str, b: &&str| {
        ['+', '-']
            .iter()
            .any(|&sign| a.starts_with(sign) && b.starts_with(sign))
    };
    words
        .chunk_by_mut(have_same_sign)
        .for_each(<[_]>::sort_unstable);
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_order_of_rules_counts_only_where_it_can_change_permissions() {
        for (before, after, is_equal) in [
            (
                "-script +script|load +script|exists",
                "-script +script|exists +script|load",
                true,
            ),
            (
                "+@all -script|kill -script|flush",
                "+@all -script|flush -script|kill",
                true,
            ),
            ("-script +script|load", "+script|load -script", false),
            (
                "-script +script|load",
                "-script +script|load +script|flush",
                false,
            ),
            (
                "+get (~a +set +del) (~b +ping)",
                "+get (~a +set +ping) (~b +del)",
                false,
            ),
        ] {
            for name in ["fl.team.a.7", "app"] {
                let [first, second] = [before, after].map(|rules| {
                    let users = Users::parse(&[format!("user {name} on ~* {rules}")]);
                    (users.others, users.owner_commands)
                });
                assert_eq!(first == second, is_equal, "{name}: {before}, {after}");
            }
        }
    }
}
