//! Remembers when the previous owner of each followed Lease last renewed it. Only an unbroken watch shows
//! that a renewal was the last one, so a relist discards everything.

use std::collections::HashMap;

use fencedlock_core::epoch::{Holder, recorded::Grant, term::LeaseView};
use k8s_openapi::jiff::Timestamp;
use parking_lot::Mutex;

use crate::objects::{fingerprint::fingerprint, key::ObjectKey};

/// The fingerprint of a Lease's uid and holder, and the owner's latest `renewTime`.
type Renewal = (u64, Option<Timestamp>);

struct Seen {
    /// The fingerprint of the Lease's latest term.
    term: u64,
    current: Option<Renewal>,
    /// Boxed, because most Leases have had only one owner since the watch began.
    previous: Option<Box<Renewal>>,
}

/// The latest renewals, by Lease.
#[derive(Default)]
pub(crate) struct Renewals(Mutex<HashMap<ObjectKey, Seen>>);

fn holder_id(lease_uid: &str, holder: Option<&Holder>) -> u64 {
    fingerprint((lease_uid, holder))
}

fn term_id(lease: &LeaseView) -> u64 {
    fingerprint((
        &lease.uid,
        &lease.holder,
        lease.transitions,
        lease.acquire_time,
    ))
}

impl Renewals {
    /// Records the next state of a Lease. `None` if it was deleted, is unreadable or is not followed.
    pub(crate) fn record(&self, key: &ObjectKey, lease: Option<&LeaseView>) {
        let mut all = self.0.lock();
        let before = all.remove(key);
        let Some(lease) = lease else { return };

        let holder = lease.holder.as_ref().ok().and_then(Option::as_ref);
        let id = holder_id(&lease.uid, holder);
        let previous = before.and_then(|seen| {
            seen.current
                .filter(|(earlier, _)| *earlier != id)
                .map(Box::new)
                .or(seen.previous)
        });
        let current = (lease.holder != Ok(None)).then_some((id, lease.renew_time));

        all.insert(
            key.clone(),
            Seen {
                term: term_id(lease),
                current,
                previous,
            },
        );
    }

    /// Discards everything, because the watch may have missed events.
    pub(crate) fn forget_all(&self) {
        self.0.lock().clear();
    }

    /// The last renewal by the grant's owner, if the watch saw every change from there up to `lease`.
    pub(crate) fn last_of(
        &self,
        key: &ObjectKey,
        grant: &Grant,
        lease: &LeaseView,
    ) -> Option<Timestamp> {
        let all = self.0.lock();
        let &(id, renewed) = all
            .get(key)
            .filter(|seen| seen.term == term_id(lease))?
            .previous
            .as_deref()?;
        renewed.filter(|_| id == holder_id(&grant.term.lease_uid, Some(&grant.holder)))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn lease(holder: &str, transitions: i32, renewed: i64) -> LeaseView {
        LeaseView {
            uid: "u".into(),
            resource_version: "1".into(),
            holder: Ok(Holder::new(holder).ok()),
            transitions: Some(transitions),
            acquire_time: None,
            renew_time: Timestamp::from_second(renewed).ok(),
            duration_seconds: None,
        }
    }

    #[test]
    fn only_an_unbroken_watch_knows_the_last_renewal() {
        let grant = json!({"epoch": 1, "holder": "a", "state": "Active", "since": "2026-01-01T00:00:00Z",
            "term": {"leaseUid": "u"}});
        let grant: Grant = serde_json::from_value(grant).unwrap();
        let a = |renewed| Some(lease("a", 0, renewed));
        let b = |transitions| Some(lease("b", transitions, 50));
        for (case, events, read, expected) in [
            ("a takeover", vec![a(1), a(3), b(1), b(1)], b(1), Some(3)),
            (
                "a release first",
                vec![a(3), Some(lease("", 0, 4)), b(1)],
                b(1),
                Some(3),
            ),
            (
                "a second term",
                vec![a(3), b(1), Some(lease("a", 2, 9)), b(3)],
                b(3),
                Some(9),
            ),
            ("a gap", vec![a(3), None, b(1)], b(1), None),
            (
                "another holder in between",
                vec![a(3), Some(lease("c", 1, 9)), b(2)],
                b(2),
                None,
            ),
            (
                "the watch lags behind the read",
                vec![a(3), b(1)],
                b(3),
                None,
            ),
        ] {
            let (renewals, key) = (Renewals::default(), ObjectKey::new("n", "l"));
            for event in &events {
                renewals.record(&key, event.as_ref());
            }
            let found = renewals.last_of(&key, &grant, &read.unwrap());
            assert_eq!(found.map(Timestamp::as_second), expected, "{case}");
        }
    }
}
