//! Finds the applications that the guard locks out, in the server's `ACL LOG`.
//!
//! A former owner's refused login is the guard at work, so it does not count. Neither does a denial that has nothing
//! to do with the guard, such as a mistyped password of an enabled user.
//! Start with [`Lockout::find`].

use std::{collections::HashMap, time::Duration};

use fencedlock_core::{
    api::{Fix, Problem, Reason},
    util::text::shorten,
};
use fencedlock_rules::findings::refusals::QUIET_PERIOD;
use redis::Value;
use serde_json::json;

use super::patterns::overlap;
use crate::{
    connection::{
        error::RedisFailure,
        server::{RedisSession, args},
    },
    guard::names::{RedisNames, is_managed},
};

const ADDS_KEY: &str = "Only the lock's owner may then write this key, and any other user that can is a bypass. If the \
                        workers use several such keys, write a pattern instead.";

/// An entry of `ACL LOG`. The server merges equal denials that are less than a minute apart.
#[derive(Clone, Debug, Default)]
pub(crate) struct Denial {
    /// `auth`, `key`, `command` or `channel`.
    pub(crate) reason: String,
    pub(crate) user: String,
    /// The key, command or channel.
    object: String,
    pub(crate) address: String,
    pub(crate) count: u64,
    age: Duration,
}

impl Denial {
    /// Reads the entries that the server keeps by default, latest first.
    pub(crate) async fn read_all(session: &mut RedisSession) -> Result<Vec<Self>, RedisFailure> {
        let log: Vec<HashMap<String, Value>> = session.query(&args(["ACL", "LOG", "128"])).await?;
        Ok(log.iter().map(Self::parse).collect())
    }

    fn parse(entry: &HashMap<String, Value>) -> Self {
        let text = |field| {
            entry
                .get(field)
                .and_then(|value| redis::from_redis_value::<String>(value.clone()).ok())
                .unwrap_or_default()
        };
        let client = text("client-info");
        let address = client
            .split(' ')
            .find_map(|field| field.strip_prefix("addr="));
        let seconds = text("age-seconds").parse().unwrap_or_default();

        Self {
            reason: text("reason"),
            user: text("username"),
            object: text("object"),
            address: address.unwrap_or_default().to_owned(),
            count: text("count").parse().unwrap_or_default(),
            age: Duration::try_from_secs_f64(seconds).unwrap_or_default(),
        }
    }
}

/// The users that are switched off or may only read, as after the fix of a bypass, each with a key pattern.
#[derive(Debug, Default)]
pub(crate) struct RestrictedUsers {
    /// Users that could write the pattern, but are switched off.
    disabled: Vec<(String, String)>,
    /// Users that may only read the pattern.
    readers: Vec<(String, String)>,
}

impl RestrictedUsers {
    /// Takes in the rules of one user of `ACL LIST`.
    pub(crate) fn add(&mut self, user: &str, rules: &[&str]) {
        let patterns = |prefix: &'static str| {
            rules.iter().filter_map(move |rule| {
                Some((user.to_owned(), rule.strip_prefix(prefix)?.to_owned()))
            })
        };
        self.readers.extend(patterns("%R~"));
        if rules.contains(&"off") {
            self.disabled.extend(patterns("~").chain(patterns("%W~")));
        }
    }
}

/// A denial that means that an application cannot work. It has no count and no time, so that a repetition is no change.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Lockout {
    /// The lock's owner used a key that the boundary does not list.
    UnlistedKey(String),
    /// A user that may write the keys is switched off, and a client logs in as it.
    DisabledUser(String),
    /// A user that may only read the keys was refused one.
    RestrictedUser(String),
}

impl Lockout {
    /// The most urgent lock-out among the recent denials.
    pub(crate) fn find(
        denials: &[Denial],
        users: &RestrictedUsers,
        names: &RedisNames,
        keys: &[String],
    ) -> Option<Self> {
        denials
            .iter()
            .filter(|denial| denial.age < QUIET_PERIOD.unsigned_abs())
            .filter_map(|denial| Self::of_denial(denial, users, names, keys))
            .min()
    }

    /// The lock-out that one denial shows, if any.
    fn of_denial(
        denial: &Denial,
        users: &RestrictedUsers,
        names: &RedisNames,
        keys: &[String],
    ) -> Option<Self> {
        let Denial {
            reason,
            user,
            object,
            ..
        } = denial;
        let is_guarded = |pattern: &str| keys.iter().any(|keys| overlap(pattern, keys));
        let had_access = |users: &[(String, String)], name: &str| {
            users
                .iter()
                .any(|(user, pattern)| user == name && is_guarded(pattern))
        };

        let is_owner = names.epoch_of(user).is_some();
        match reason.as_str() {
            // An owner is refused a listed key while that moves to another node.
            "key" if is_owner && !is_guarded(&pattern_of(object)) => {
                Some(Self::UnlistedKey(object.clone()))
            }
            _ if is_managed(user) => None,
            "key" if is_guarded(&pattern_of(object)) && had_access(&users.readers, user) => {
                Some(Self::RestrictedUser(user.clone()))
            }
            "auth" if had_access(&users.disabled, user) => Some(Self::DisabledUser(user.clone())),
            _ => None,
        }
    }

    pub(crate) fn problem(&self) -> Problem {
        let (cause, user) = match self {
            Self::UnlistedKey(key) => return unlisted_key(key),
            Self::DisabledUser(user) => ("a login", user),
            Self::RestrictedUser(user) => ("a guarded key", user),
        };

        let message = format!(
            "an application is locked out: the server refused {cause} of user {:?}. If it is a worker, start it with \
             fencedlock run, and let it log in with REDIS_URL, or with FENCEDLOCK_REDIS_USERNAME and \
             FENCEDLOCK_REDIS_PASSWORD. Otherwise give it a user and keys of its own. This clears {} minutes after the \
             last refusal",
            shorten(user, 64),
            QUIET_PERIOD.as_mins()
        );
        Problem::new(Reason::WritesWithoutClaim, message)
    }
}

fn unlisted_key(key: &str) -> Problem {
    let message = format!(
        "the lock's owner is locked out of key {:?}, because its user has only the keys in spec.redis.keys: add that \
         key, or use another connection for it",
        shorten(key, 128)
    );

    // The schema rejects other keys.
    let is_plain = !key.is_empty()
        && key
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b":_-./{}".contains(&byte));
    let fix = Fix::spec(&json!({"redis": {"keys": [key]}}))
        .filter(|_| is_plain && !key.starts_with("fencedlock:"));

    Problem::new(Reason::WritesWithoutClaim, message)
        .with_fix(fix.map(|fix| fix.with_caution(ADDS_KEY)))
}

/// The pattern that matches only this key.
fn pattern_of(key: &str) -> String {
    let mut pattern = String::new();
    for character in key.chars() {
        if "*?[\\".contains(character) {
            pattern.push('\\');
        }
        pattern.push(character);
    }
    pattern
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_recent_denial_that_the_guard_causes_is_a_lockout() {
        let names = RedisNames::new("n", "a");
        let mut users = RestrictedUsers::default();
        users.add("default", &["off", "~*", "+@all"]);
        users.add("retired", &["off", "~shop:*", "+@all"]);
        users.add("app", &["on", "%R~ledger:*", "+@all"]);
        users.add("enabled", &["on", "~shop:*", "+@all"]);
        let some = |lockout: fn(String) -> Lockout, name: &str| Some(lockout(name.to_owned()));

        for (reason, user, object, seconds, expected) in [
            (
                "key",
                "fl.n.a.7",
                "lastrun",
                1,
                some(Lockout::UnlistedKey, "lastrun"),
            ),
            ("key", "fl.n.a.7", "*", 1, some(Lockout::UnlistedKey, "*")),
            ("key", "fl.n.a.7", "lastrun", 600, None),
            ("key", "fl.n.a.7", "ledger:moving", 1, None),
            ("key", "fl.n.other.7", "lastrun", 1, None),
            ("key", "canary-fl.n.a.2", "ledger:x", 1, None),
            ("command", "fl.n.a.7", "config|get", 1, None),
            ("auth", "fl.n.a.6", "AUTH", 1, None),
            (
                "auth",
                "default",
                "AUTH",
                1,
                some(Lockout::DisabledUser, "default"),
            ),
            ("auth", "retired", "AUTH", 1, None),
            ("auth", "enabled", "AUTH", 1, None),
            (
                "key",
                "app",
                "ledger:x",
                1,
                some(Lockout::RestrictedUser, "app"),
            ),
            ("key", "enabled", "ledger:x", 1, None),
            ("key", "app", "shop:x", 1, None),
        ] {
            let denial = Denial {
                reason: reason.to_owned(),
                user: user.to_owned(),
                object: object.to_owned(),
                age: Duration::from_secs(seconds),
                ..Denial::default()
            };
            let found = Lockout::find(&[denial], &users, &names, &["ledger:*".to_owned()]);
            assert_eq!(found, expected, "{reason} {user} {object}");
        }
    }
}
