//! Parses and evaluates a server's ACL rules.
//!
//! `ACL DRYRUN` cannot replace this: it answers for one key, merges a user's selectors, and does not find a
//! renamed command. `tests/redis/bypass.rs` compares the two on random rules.

use fencedlock_core::util::text::shorten;
use fencedlock_rules::SetupFault;
use fencedlock_store::StoreError;
use redis::Value;

/// A command or subcommand that the server has.
#[derive(Debug)]
pub(crate) struct ServerCommand {
    /// The name in ACL rules, in lower case: `set`, `xgroup|create`. `rename-command` does not change it.
    pub name: String,
    /// Whether it modifies a key that it takes as an argument.
    pub(crate) writes_key: bool,
    /// The names and categories that select it in a rule, including those of its parent command.
    selected_by: Vec<String>,
}

impl ServerCommand {
    /// Parses the reply to `COMMAND`.
    pub(crate) fn parse_all(reply: &[Value]) -> Result<Vec<Self>, StoreError> {
        let commands = Self::flatten(reply, &["@all".to_owned()])
            .filter(|commands| commands.iter().any(|command| command.writes_key));
        commands.ok_or_else(|| {
            StoreError::setup(
                SetupFault::ConnectionInvalid,
                "the reply to COMMAND cannot be parsed: connect to the server without a proxy",
            )
        })
    }

    fn flatten(entries: &[Value], inherited: &[String]) -> Option<Vec<Self>> {
        let strings = |value| redis::from_redis_value_ref::<Vec<String>>(value).ok();
        let mut commands = Vec::new();
        for entry in entries {
            let [
                name,
                _,
                flags,
                Value::Int(first_key),
                _,
                _,
                categories,
                _,
                key_specs,
                subcommands,
                ..,
            ] = entry.as_sequence()?
            else {
                return None;
            };

            let name = redis::from_redis_value_ref::<String>(name)
                .ok()?
                .to_lowercase();
            let flags = strings(flags)?;
            let has_flag = |wanted| flags.iter().any(|flag| flag == wanted);
            let takes_key =
                *first_key > 0 || !key_specs.as_sequence()?.is_empty() || has_flag("movablekeys");

            let mut selected_by = inherited.to_vec();
            selected_by.push(name.clone());
            selected_by.extend(
                strings(categories)?
                    .iter()
                    .map(|category| category.to_lowercase()),
            );

            match subcommands.as_sequence()? {
                [] => commands.push(Self {
                    name,
                    writes_key: takes_key && has_flag("write"),
                    selected_by,
                }),
                subcommands => commands.extend(Self::flatten(subcommands, &selected_by)?),
            }
        }

        Some(commands)
    }
}

/// One set of permissions. The server runs a command if a single selector allows both the command and its
/// keys.
#[derive(Debug, Default)]
pub(crate) struct Selector {
    /// The key patterns with write permission.
    pub(crate) writable: Vec<String>,
    /// Whether it may read and write every key.
    pub(crate) has_all_keys: bool,
    /// The command rules in order: whether the rule allows, and what it selects.
    rules: Vec<(bool, String)>,
}

impl Selector {
    /// Whether it allows the command with at least some arguments. The last matching rule decides.
    pub(crate) fn allows(&self, command: &ServerCommand) -> bool {
        let matches = |(allows, target): &&(bool, String)| {
            // `+debug|reload` allows one first argument of a command without subcommands.
            let is_first_argument = || {
                target
                    .strip_prefix(&command.name)
                    .is_some_and(|rest| rest.starts_with('|'))
            };
            command.selected_by.contains(target) || *allows && is_first_argument()
        };

        self.rules
            .iter()
            .rfind(matches)
            .is_some_and(|(allows, _)| *allows)
    }
}

/// A user, as `ACL LIST` describes it.
#[derive(Debug, Default)]
pub(crate) struct AclUser {
    pub(crate) name: String,
    /// A disabled user cannot log in, but its open connections keep working.
    pub(crate) is_disabled: bool,
    pub(crate) is_passwordless: bool,
    /// The root permissions, then each selector in parentheses.
    pub(crate) selectors: Vec<Selector>,
}

/// Rules that grant no write. Database rules are among them because the keys are guarded in every database.
const IGNORED_RULES: [&str; 6] = [
    "on",
    "sanitize-payload",
    "skip-sanitize-payload",
    "resetchannels",
    "alldbs",
    "resetdbs",
];
const IGNORED_PREFIXES: [&str; 4] = ["#", "&", "%R~", "db="];

impl AclUser {
    /// Parses a line of `ACL LIST`. An unknown rule is an error, because it might grant a permission.
    pub(crate) fn parse(line: &str) -> Result<Self, StoreError> {
        let mut rules = line.split(' ').filter(|rule| !rule.is_empty()).skip(1);
        let mut user = Self {
            name: rules.next().unwrap_or_default().to_owned(),
            ..Self::default()
        };

        let mut selector = Selector::default();
        for mut rule in rules {
            if let Some(first) = rule.strip_prefix('(') {
                user.selectors.push(std::mem::take(&mut selector));
                rule = first;
            }
            if let Some(target) = rule.strip_prefix(['+', '-']) {
                // The server lists command rules last, so only they can close a selector.
                selector.rules.push((
                    rule.starts_with('+'),
                    target.trim_end_matches(')').to_lowercase(),
                ));
            } else if let Some(pattern) = ["~", "%W~", "%RW~"]
                .iter()
                .find_map(|prefix| rule.strip_prefix(prefix))
            {
                selector.has_all_keys |= rule == "~*";
                selector.writable.push(pattern.to_owned());
            } else if rule == "off" {
                user.is_disabled = true;
            } else if rule == "nopass" {
                user.is_passwordless = true;
            } else if !IGNORED_RULES.contains(&rule)
                && !IGNORED_PREFIXES
                    .iter()
                    .any(|prefix| rule.starts_with(prefix))
            {
                return Err(unknown_rule(&user.name, rule));
            }
        }

        user.selectors.push(selector);
        Ok(user)
    }
}

/// The error for a rule that might grant a permission.
fn unknown_rule(user: &str, rule: &str) -> StoreError {
    // Only the keyword is shown: the rest could be a credential.
    let keyword: String = rule
        .chars()
        .take_while(char::is_ascii_alphabetic)
        .take(20)
        .collect();
    StoreError::refused(format!(
        "user {:?} has an ACL rule that this version cannot evaluate ({keyword}…): remove the \
                     rule, or upgrade fencedlock",
        shorten(user, 40)
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn selectors_keep_their_own_patterns() {
        let user = AclUser::parse(
            "user a off #00 %R~r ~a) db=1 -@all +get (%W~b) resetchannels -@all +set)",
        )
        .unwrap();
        assert!(user.is_disabled && !user.is_passwordless);
        assert_eq!(
            user.selectors
                .iter()
                .map(|selector| selector.writable.join(" "))
                .collect::<Vec<_>>(),
            ["a)", "b)"]
        );
        assert_eq!(
            user.selectors[1].rules,
            [(false, "@all".to_owned()), (true, "set".to_owned())]
        );
    }

    #[test]
    fn unknown_input_is_an_error() {
        let error = AclUser::parse("user a on role=hunter2 -@all")
            .unwrap_err()
            .to_string();
        assert!(
            error.contains("role") && !error.contains("hunter2"),
            "{error}"
        );
        assert!(
            ServerCommand::parse_all(&[]).is_err()
                && ServerCommand::parse_all(&[Value::Nil]).is_err()
        );
    }
}
