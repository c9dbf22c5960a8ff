//! Builds the commands for redis-cli that remove a bypass or give the operator a permission.

use std::fmt::Write as _;

use fencedlock_core::api::{Fix, REASON_TO_WRITE};
use serde_json::json;

use super::patterns::overlap;
use crate::template::OPERATOR;

const SAVE: &str = "ACL SAVE";

/// The keyless commands that an application may have been given, and rarely needs.
const ERASING: [&str; 4] = ["FLUSHALL", "FLUSHDB", "SWAPDB", "SFLUSH"];

const WITHOUT_DEFAULT: &str = "Every client of the user default needs another user first, including replicas and the \
    one that applies this. Workers get theirs in mode Enforce, so apply it with that switch. Run it on every node.";
const WITHOUT_WRITES: &str = "The user can then only read what its overlapping patterns match, so give it patterns for \
    its own keys. If the workers log in as it, apply this with the switch to Enforce. Run it on every node.";

/// The fix for a user's bypass. `line` is its entry in `ACL LIST`, and `keyless` are its commands that need no key.
pub(super) fn of_bypass(
    name: &str,
    line: &str,
    is_passwordless: bool,
    guarded: &[String],
    keyless: &[String],
) -> Option<Fix> {
    if name == "default" {
        // It keeps its permissions, because many versions replay the append-only file with them.
        let commands = ["ACL SETUSER default off", SAVE, "CLIENT KILL USER default"];
        return Fix::sql(commands.map(str::to_owned)).map(|fix| fix.with_caution(WITHOUT_DEFAULT));
    }

    if !keyless
        .iter()
        .all(|command| ERASING.contains(&command.as_str()))
    {
        // An administrator or a Sentinel needs these commands.
        let exemption =
            json!({"redis": {"exemptUsers": [{"user": name, "reason": REASON_TO_WRITE}]}});
        return Fix::spec(&exemption)
            .filter(|_| !is_passwordless)
            .map(Fix::accepting_risk);
    }

    let mut rules = vec!["resetkeys".to_owned()];
    for rule in line.split(' ').skip(2) {
        if rule.starts_with('(') {
            // A selector can only be replaced together with all others.
            return None;
        }
        let Some((access, pattern)) = rule
            .split_once('~')
            .filter(|(access, _)| ["", "%R", "%W", "%RW"].contains(access))
        else {
            continue;
        };

        if !guarded.iter().any(|keys| overlap(pattern, keys)) {
            rules.push(rule.to_owned());
        } else if access != "%W" {
            rules.push(format!("%R~{pattern}"));
        }
    }

    rules.extend(
        keyless
            .iter()
            .map(|command| format!("-{}", command.to_lowercase())),
    );

    Fix::sql([set_user(name, &rules), SAVE.to_owned()]).map(|fix| fix.with_caution(WITHOUT_WRITES))
}

/// The rules that the operator's user needs. None of them takes a permission away.
pub(crate) fn operator_rules() -> impl Iterator<Item = &'static str> {
    OPERATOR
        .split(' ')
        .filter(|rule| rule.starts_with(['~', '+']))
}

/// Adds some of [`operator_rules`] to a user. The key pattern has a command of its own, because a server rejects it
/// for a user that has all keys.
pub(crate) fn grant(name: &str, rules: &[&str]) -> Vec<String> {
    let groups = rules.chunk_by(|a, b| a.starts_with('~') == b.starts_with('~'));
    groups
        .map(|rules| set_user(name, rules))
        .chain([SAVE.to_owned()])
        .collect()
}

fn set_user(name: &str, rules: &[impl AsRef<str>]) -> String {
    let rules: Vec<_> = rules.iter().map(|rule| quoted(rule.as_ref())).collect();
    format!("ACL SETUSER {} {}", quoted(name), rules.join(" "))
}

/// One argument for redis-cli.
fn quoted(argument: &str) -> String {
    let is_plain = |byte: u8| byte.is_ascii_graphic() && !b"\"'\\".contains(&byte);
    if !argument.is_empty() && argument.bytes().all(is_plain) {
        return argument.to_owned();
    }

    let mut text = String::from('"');
    for byte in argument.bytes() {
        // Writing to a String cannot fail.
        let _ = if is_plain(byte) {
            text.write_char(byte.into())
        } else {
            write!(text, "\\x{byte:02x}")
        };
    }
    text + "\""
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fix(name: &str, rules: &str, keyless: &[&str]) -> Option<Fix> {
        let keyless: Vec<_> = keyless.iter().map(|&command| command.to_owned()).collect();
        of_bypass(
            name,
            &format!("user {name} on #00 {rules}"),
            false,
            &["ledger:*".to_owned()],
            &keyless,
        )
    }

    #[test]
    fn a_user_loses_only_its_writes_to_patterns_that_overlap() {
        let revocation = fix(
            "o'x",
            "~shop:* ~led* %W~ledger:a %R~x &a~b +@all",
            &["FLUSHALL"],
        )
        .unwrap();
        assert_eq!(
            revocation.sql.unwrap(),
            "ACL SETUSER \"o\\x27x\" resetkeys ~shop:* %R~led* %R~x -flushall\nACL SAVE"
        );
        assert!(revocation.caution.is_some());
        assert_eq!(fix("app", "-@all (~* +set)", &[]), None);
    }

    #[test]
    fn a_sentinel_keeps_its_commands() {
        let exemption = fix("sentinel", "-@all +slaveof", &["SLAVEOF"]).unwrap();
        assert!(exemption.sql.is_none() && exemption.accepts_risk);
    }
}
