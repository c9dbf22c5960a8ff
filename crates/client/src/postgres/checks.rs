//! Chooses the statement that fences a transaction, and notices a hold that fenced none.

use std::{
    collections::BTreeSet,
    io::{self, Write},
    sync::{
        Mutex, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
    thread,
};

use super::guard::removed_message;

/// Where a fence has its claims from. The less is known of them, the more its statement checks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Origin {
    /// The guard has issued the claim to this process.
    Hold,
    /// The application has passed claims of any locks, which need not have a guard in this database.
    Given,
    /// Another process has sent a checked claim, which its lock's guard must answer.
    Forwarded,
    /// Another process has sent a claim of any kind, whose lock must have a guard in this database.
    ForwardedToTriggers,
}

/// The statement that fences a transaction. Its parameter is `claims`.
pub(super) fn statement(origin: Origin, claims: &str) -> &'static str {
    let lines = || claims.split('\n');

    match origin {
        Origin::Hold | Origin::Given if lines().all(is_checked) => "select fencedlock.enter($1)",
        Origin::Hold => "select set_config('fencedlock.claim', $1, true)",
        Origin::Given if lines().any(is_checked) => concat!(
            "select fencedlock.enter($1),\n",
            include_str!("enter_unchecked.sql")
        ),
        Origin::Given => concat!(
            "select set_config('fencedlock.claim', $1, true),\n",
            include_str!("enter_unchecked.sql")
        ),
        // `enter` skips a lock that has no function here, and `function_of` fails for it.
        Origin::Forwarded => {
            "select fencedlock.function_of(split_part($1, '=', 1), 'enter')::text, fencedlock.enter($1)"
        }
        Origin::ForwardedToTriggers => concat!(
            "select set_config('fencedlock.claim', $1, true),\n",
            include_str!("enter_unchecked.sql"),
            ",\n",
            include_str!("require_guard.sql")
        ),
    }
}

/// Whether a claim is `LOCK=EPOCH@UUID-checked`. The suffix alone could belong to the name of a Lease's holder.
pub(super) fn is_checked(claim: &str) -> bool {
    let parts = claim
        .strip_suffix("-checked")
        .and_then(|claim| claim.split_once('=')?.1.split_once('@'));
    parts.is_some_and(|(epoch, holder)| {
        (1..=16).contains(&epoch.len())
            && epoch.bytes().all(|byte| byte.is_ascii_digit())
            && holder.len() == 36
            && holder
                .bytes()
                .all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f' | b'-'))
    })
}

/// Whether a hold has used its claim. The clones of a fence share it, and the last one warns if it has not.
#[derive(Debug)]
pub(super) struct Usage {
    lock: String,
    /// Whether the guard was removed, so that a check fences nothing.
    is_removed: bool,
    is_used: AtomicBool,
    /// Whether the caller has the claim's text, or was told of a failure. A warning could then be wrong or redundant.
    is_silenced: AtomicBool,
}

impl Usage {
    pub(super) fn new(lock: &str, is_removed: bool) -> Self {
        Self {
            lock: lock.to_owned(),
            is_removed,
            is_used: AtomicBool::new(false),
            // The take has warned of a removed guard.
            is_silenced: AtomicBool::new(is_removed),
        }
    }

    pub(super) fn record(&self) {
        self.is_used.store(true, Ordering::Relaxed);
    }

    pub(super) fn silence(&self) {
        self.is_silenced.store(true, Ordering::Relaxed);
    }

    /// The message for a hold that has fenced nothing.
    pub(super) fn nothing_checked(&self) -> Option<String> {
        if self.is_removed {
            return Some(removed_message(&self.lock));
        }

        (!self.is_used.load(Ordering::Relaxed)).then(|| {
            format!(
                "fencedlock: no statement was checked in the hold of {}. Its writes are not fenced if they use \
                 another pool or driver, run in another thread or without the hold's context, or are committed \
                 after the hold.",
                self.lock
            )
        })
    }
}

impl Drop for Usage {
    fn drop(&mut self) {
        static WARNED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
        if let Some(warning) = self.nothing_checked()
            && !*self.is_silenced.get_mut()
            && !thread::panicking()
            && WARNED
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
                .insert(self.lock.clone())
        {
            // A closed standard error must not fail the worker.
            drop(writeln!(io::stderr(), "{warning}"));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_checked_claim_of_a_key_needs_enter() {
        let uuid = "0b8f6c1e-5d0a-4c57-9f3e-2a1b3c4d5e6f";
        for (claims, needs_enter) in [
            (format!("a/b=7@{uuid}-checked"), true),
            (format!("a/lease=1@pod\na/b=7@{uuid}-checked"), true),
            (format!("a/b=7@{uuid}"), false),
            (format!("a/b=x@{uuid}-checked"), false),
            ("a/lease=7@pod-checked".to_owned(), false),
            ("a/b=0@unguarded".to_owned(), false),
        ] {
            assert_eq!(
                statement(Origin::Given, &claims).contains("fencedlock.enter("),
                needs_enter,
                "{claims}"
            );
        }
    }
}
