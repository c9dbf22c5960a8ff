//! The annotation with which `fencedlock reset-counts` has the operator leave earlier writes out of
//! `status.observed`. The guard's own counters never change.

use std::fmt;

use fencedlock_core::api::{ObservedWriter, WriteBoundary, WriteBoundaryStatus};
use k8s_openapi::jiff::Timestamp;
use kube::ResourceExt;

/// The annotation of a WriteBoundary. Its value is a [`CountsReset`], as `TOTAL@TIME`.
pub const COUNTS_RESET_ANNOTATION: &str = "fencedlock.dev/counts-reset";

/// What a guard in mode Observe had counted when its counts were reset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CountsReset {
    /// The value of the guard's counter.
    total: u64,
    /// No write in `total` is later.
    pub at: Timestamp,
}

impl CountsReset {
    /// The boundary's last reset, while it is in mode Observe. A malformed annotation resets nothing.
    pub fn of(boundary: &WriteBoundary) -> Option<Self> {
        let annotation = boundary.annotations().get(COUNTS_RESET_ANNOTATION);
        let (total, at) = annotation
            .filter(|_| boundary.spec.observes())?
            .split_once('@')?;
        Some(Self {
            total: total.parse().ok()?,
            at: at.parse().ok()?,
        })
    }

    /// The reset that leaves out what the boundary's last drill has counted. `None` if it read no counter.
    pub fn after_drill(boundary: &WriteBoundary) -> Option<Self> {
        let status = boundary.status.as_ref()?;
        let drill = status.drill.as_ref()?;

        // The store's clock may be ahead of the operator's.
        let writers = status
            .observed
            .iter()
            .flat_map(|observed| &observed.writers);
        let last_writes = writers.filter_map(|writer| Some(writer.last_at.as_ref()?.0));

        Some(Self {
            total: drill.refused?,
            at: last_writes.fold(drill.began_at.0, Timestamp::max),
        })
    }

    /// Whether a worker has used its claim since the reset. Until then, a count of zero shows nothing.
    pub fn precedes(self, last_claim: Option<Timestamp>) -> bool {
        // A status has whole seconds.
        last_claim.is_some_and(|claimed| claimed.as_second() > self.at.as_second())
    }

    /// Whether `next` is the first status to show a claim since the reset. That is a reason to write it.
    pub fn has_first_claim(
        self,
        recorded: &WriteBoundaryStatus,
        next: &WriteBoundaryStatus,
    ) -> bool {
        let has_claim = |status: &WriteBoundaryStatus| {
            self.precedes(status.last_claim_at.as_ref().map(|time| time.0))
        };
        has_claim(next) && !has_claim(recorded)
    }

    /// The number of writes since the reset. A lower counter has restarted, so all its writes count.
    pub fn total_since(self, counter: u64) -> u64 {
        counter.checked_sub(self.total).unwrap_or(counter)
    }

    /// The writer, unless its last write was before the reset. Its count would include earlier writes.
    pub fn writer_since(self, mut writer: ObservedWriter) -> Option<ObservedWriter> {
        writer.count = None;
        writer
            .last_at
            .as_ref()
            .is_none_or(|last| last.0 > self.at)
            .then_some(writer)
    }
}

impl fmt::Display for CountsReset {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.total, self.at)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_reset_leaves_out_only_the_writes_before_it() {
        let time = |second: u8| format!("2030-01-01T00:00:0{second}Z");
        let writer = |second| json!({"role": "web", "count": 9, "lastAt": time(second)});
        let status = json!({"observed": {"writers": [writer(3)]},
            "drill": {"request": "r", "beganAt": time(1), "tookMicroseconds": 1, "refused": 9}});
        let boundary = |annotation: &str| -> WriteBoundary {
            let metadata = json!({"annotations": {COUNTS_RESET_ANNOTATION: annotation}});
            let spec = json!({"lockRef": {"name": "a"}, "type": "Postgres", "mode": "Observe"});
            serde_json::from_value(json!({"metadata": metadata, "spec": spec, "status": status}))
                .unwrap()
        };
        assert_eq!(CountsReset::of(&boundary("now")), None);
        let written = CountsReset::after_drill(&boundary("")).unwrap().to_string();
        let reset = CountsReset::of(&boundary(&written)).unwrap();
        assert_eq!(
            [9, 11, 4].map(|counter| reset.total_since(counter)),
            [0, 2, 4]
        );
        let is_listed = |second| {
            reset
                .writer_since(serde_json::from_value(writer(second)).unwrap())
                .is_some()
        };
        assert_eq!([3, 4].map(is_listed), [false, true]);
    }

    #[test]
    fn only_the_first_claim_after_a_reset_is_news() {
        let at = |second| Timestamp::from_second(second).unwrap();
        let status = |second: Option<i64>| -> WriteBoundaryStatus {
            serde_json::from_value(json!({"lastClaimAt": second.map(at)})).unwrap()
        };
        let reset = CountsReset {
            total: 0,
            at: at(5),
        };
        for (recorded, next, is_news) in [
            (None, 6, true),
            (Some(5), 6, true),
            (Some(4), 5, false),
            (Some(6), 7, false),
        ] {
            assert_eq!(
                reset.has_first_claim(&status(recorded), &status(Some(next))),
                is_news,
                "{next}"
            );
        }
    }
}
