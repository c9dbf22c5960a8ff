//! Which namespaces use each login, across all shards (docs/development/design.md, Shared logins). It needs no clock and
//! no clean-up after a deletion, because every poll renews its entry.

use std::{
    collections::HashMap,
    time::{Duration, Instant},
};

use fencedlock_store::operator_login::Login;
use parking_lot::Mutex;

/// The time during which a namespace has used a login without a pause.
struct Use {
    since: Instant,
    until: Instant,
}

/// The uses by login and namespace.
pub(crate) struct Logins {
    /// How long a use counts.
    memory: Duration,
    uses: Mutex<HashMap<u64, HashMap<String, Use>>>,
}

impl Logins {
    pub(crate) fn new(memory: Duration) -> Self {
        Self {
            memory,
            uses: Mutex::default(),
        }
    }

    /// Records a use, and returns whether another namespace has the same login. `None` if this namespace's use is too
    /// new to tell, as after a restart of the operator or the server: the other's poll may not have come yet.
    pub(crate) fn record(&self, namespace: &str, Login { id, used_at }: Login) -> Option<bool> {
        let counts = |other: &Use| used_at.saturating_duration_since(other.until) < self.memory;
        let mut all = self.uses.lock();
        if !all.contains_key(&id) {
            all.retain(|_, uses| uses.values().any(counts));
        }

        let uses = all.entry(id).or_default();
        let own = uses.entry(namespace.to_owned()).or_insert(Use {
            since: used_at,
            until: used_at,
        });
        // The others may take longer to come back from the same outage.
        if used_at.saturating_duration_since(own.until) > self.memory / 2 {
            own.since = used_at;
        }
        own.until = own.until.max(used_at);
        let is_settled = own.until - own.since >= self.memory;

        uses.retain(|_, other| counts(other));
        let is_shared = uses.len() > 1;
        (is_shared || is_settled).then_some(is_shared)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Plays polls such as `red:1@30`, with a namespace, a login and a second. Returns the answer to the last one.
    fn play(polls: &str) -> Option<bool> {
        let (logins, start) = (Logins::new(Duration::from_mins(1)), Instant::now());
        let mut answer = None;
        for poll in polls.split(' ') {
            let (namespace, rest) = poll.split_once(':').unwrap();
            let (id, second) = rest.split_once('@').unwrap();
            let login = Login {
                id: id.parse().unwrap(),
                used_at: start + Duration::from_secs(second.parse().unwrap()),
            };
            answer = logins.record(namespace, login);
        }
        answer
    }

    #[test]
    fn a_login_is_shared_while_two_namespaces_use_it() {
        for (case, polls, expected) in [
            ("two namespaces", "red:1@0 blue:1@1", Some(true)),
            ("a late report", "red:1@5 blue:1@1", Some(true)),
            (
                "the other may not have polled yet",
                "red:1@0 red:1@30 red:1@59",
                None,
            ),
            (
                "one namespace",
                "red:1@0 red:1@0 red:1@30 red:1@60",
                Some(false),
            ),
            (
                "another login",
                "red:1@0 red:1@30 blue:2@59 red:1@60",
                Some(false),
            ),
            (
                "the other has paused",
                "blue:1@0 red:1@0 red:1@30 red:1@59",
                Some(true),
            ),
            (
                "the other has gone",
                "blue:1@0 red:1@0 red:1@30 red:1@60",
                Some(false),
            ),
            ("an outage", "blue:1@0 red:1@0 red:1@20 red:1@70", None),
            (
                "a restarted server",
                "blue:1@0 red:1@0 red:1@30 red:2@60",
                None,
            ),
        ] {
            assert_eq!(play(polls), expected, "{case}");
        }
    }

    #[test]
    fn logins_that_nobody_uses_are_forgotten() {
        let (logins, start) = (Logins::new(Duration::from_mins(1)), Instant::now());
        for id in 0..10 {
            let used_at = start + Duration::from_secs(40 * id);
            logins.record("red", Login { id, used_at });
        }
        assert_eq!(logins.uses.lock().len(), 2);
    }
}
