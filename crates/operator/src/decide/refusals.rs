//! Counts a boundary's refused writes, and decides the Events about them on its lock. Pure.
//!
//! Start with [`Refusals`].

use fencedlock_core::{
    api::{
        Fence, Reason, RefusalCause, RefusalGroup, RefusedWrites, WriteBoundary,
        WriteBoundaryStatus,
    },
    epoch::Epoch,
    util::text::{shorten, truncate_to_seconds},
};
use fencedlock_rules::findings::refusals::{describe, record, recorded_lockout};
use fencedlock_store::proof::examination::RefusalDetail;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::ResourceExt;

use super::{boundary_snapshot::BoundarySnapshot, events::EventDraft};

/// The schema's limit for a login.
const MAX_LOGIN: usize = 128;
/// Maximum length in bytes of the description of a refused write. Keeps a status under 8 KiB.
const MAX_DESCRIPTION: usize = 240;

/// What a status remembers about refused writes. Each write is counted once, into both the total and a group.
pub(super) struct Refusals {
    /// `status.guardCounter`.
    pub(super) counter: Option<u64>,
    /// `status.unclaimedCounter`.
    pub(super) unclaimed_counter: Option<u64>,
    /// `status.refused`: the writes at the fence's epoch, whatever their cause.
    pub(super) total: Option<RefusedWrites>,
    /// `status.refusals`: the recent writes by cause, which only SQL guards record.
    pub(super) groups: Vec<RefusalGroup>,
    /// `status.lastRefusedAt`, which includes the writes that mode Observe counts.
    pub(super) last_at: Option<Time>,
}

impl Refusals {
    pub(super) fn recorded(boundary: &WriteBoundary) -> Self {
        let status = boundary.status.as_ref();
        Self {
            counter: status.and_then(|status| status.guard_counter),
            unclaimed_counter: status.and_then(|status| status.unclaimed_counter),
            total: status.and_then(|status| status.refused.clone()),
            groups: status.map_or_default(|status| status.refusals.clone()),
            last_at: status.and_then(|status| status.last_refused_at.clone()),
        }
    }

    /// Adds the writes that the recorded status does not include. `fence` is that of the next status. Returns their
    /// number, and the Events for the lock.
    pub(super) fn count(
        &mut self,
        observed: &BoundarySnapshot<'_>,
        fence: Option<&Fence>,
    ) -> (u64, Vec<EventDraft>) {
        let added = newly_refused(observed);
        let last = observed.last.as_deref();
        let detail = last.map_or(&RefusalDetail::Unknown, |last| &last.refusal_detail);
        let (counts, login) =
            counts_by_cause(detail, added, self.unclaimed_counter.unwrap_or_default());

        if added > 0 {
            self.last_at = Some(Time(truncate_to_seconds(observed.now)));
        }

        // Both counters in a status must be from one reading.
        self.counter = observed.counter.or(self.counter);
        if let RefusalDetail::Unclaimed(counter) = *detail
            && last.is_some_and(|last| last.refused == self.counter)
        {
            self.unclaimed_counter = (counter > 0).then_some(counter.min(Epoch::MAX_VALUE));
        }

        // Writes that were counted in mode Observe were accepted, even if the mode has changed since.
        let WriteBoundary { spec, status, .. } = observed.boundary;
        if spec.observes()
            || status
                .as_ref()
                .is_some_and(|before| before.observed.is_some())
        {
            self.total = None;
            return (added, Vec::new());
        }

        let epoch = fence.map(|fence| fence.epoch);
        if let Some(epoch) = epoch {
            self.add_to_total(observed, epoch, added);
        }
        if spec.sql_tables().is_none() {
            return (added, Vec::new());
        }

        (added, self.add_to_groups(observed, epoch, counts, login))
    }

    fn add_to_total(&mut self, observed: &BoundarySnapshot<'_>, epoch: Epoch, added: u64) {
        // An owner that takes the fence itself moves it before the lock's status shows the new epoch. Keep the
        // previous term's count until the lock has recorded it.
        let is_ahead = observed.lock.and_then(|lock| lock.status.as_ref()?.epoch) < Some(epoch);
        // With keys, the fence shows the highest epoch of any key. Its rise does not mean that the counted term
        // has ended, so the count stays until further writes are refused.
        let is_keyed = observed.keys.is_some();
        self.total
            .take_if(|total| total.epoch < epoch && !is_ahead && !is_keyed);

        // Before the first epoch the guard refused all writers, so those refusals belong to no term.
        let before = observed.boundary.status.as_ref();
        if added == 0 || before.is_none_or(|before| before.fence.is_none()) {
            return;
        }

        let earlier = self
            .total
            .take()
            .filter(|total| total.epoch == epoch)
            .map_or(0, |total| total.count);
        let description = observed
            .last
            .as_ref()
            .and_then(|last| last.last_refused.as_deref());
        self.total = Some(RefusedWrites {
            epoch,
            count: earlier.saturating_add(added).min(Epoch::MAX_VALUE),
            at: Time(truncate_to_seconds(observed.now)),
            last: description.map(|description| shorten(description, MAX_DESCRIPTION)),
        });
    }

    /// Returns an Event for each group that is new, or has a new login.
    fn add_to_groups(
        &mut self,
        observed: &BoundarySnapshot<'_>,
        epoch: Option<Epoch>,
        counts: Vec<(RefusalCause, u64)>,
        login: Option<&str>,
    ) -> Vec<EventDraft> {
        let mut events = Vec::new();
        for (cause, count) in counts.into_iter().filter(|(_, count)| *count > 0) {
            let group = RefusalGroup {
                cause,
                count,
                last_at: Some(Time(truncate_to_seconds(observed.now))),
                epoch: epoch
                    .filter(|_| cause == RefusalCause::FormerOwner && observed.keys.is_none()),
                logins: login
                    .iter()
                    .map(|login| shorten(login, MAX_LOGIN))
                    .collect(),
            };
            let event = event(&observed.boundary.name_any(), &group);
            events.extend(record(&mut self.groups, group).then_some(event));
        }

        events
    }
}

/// The number of refused writes that the recorded status does not include. It is measured from the counter in
/// the status, so that only the process whose write succeeds counts them.
fn newly_refused(observed: &BoundarySnapshot<'_>) -> u64 {
    let Some(before) = &observed.boundary.status else {
        return 0;
    };

    // The counter jumps ahead on a promoted standby, so a new server sets a new baseline.
    let proven_on = before.proof.as_ref().map(|proof| proof.server.as_str());
    let is_same_server = observed
        .last
        .as_ref()
        .zip(proven_on)
        .is_none_or(|(last, server)| last.server == server);

    match (before.guard_counter, observed.counter) {
        _ if !is_same_server => 0,
        (Some(previous), Some(now)) if previous <= now => now - previous,
        // Wait for the next proof to read the counter.
        (Some(_), None) => 0,
        _ => observed.unreported.refused,
    }
}

/// Divides `count` new refusals among their causes. Also returns the refused login, if the store reports it. `baseline`
/// is the recorded counter of writes without a claim.
fn counts_by_cause(
    detail: &RefusalDetail,
    count: u64,
    baseline: u64,
) -> (Vec<(RefusalCause, u64)>, Option<&str>) {
    match detail {
        RefusalDetail::Unknown => (vec![(RefusalCause::Unknown, count)], None),
        RefusalDetail::Last { has_claim, login } => {
            let cause = if *has_claim {
                RefusalCause::FormerOwner
            } else {
                RefusalCause::NoClaim
            };
            (vec![(cause, count)], login.as_deref())
        }
        RefusalDetail::Unclaimed(counter) => {
            // A counter below the baseline has restarted with its server.
            let unclaimed = counter.checked_sub(baseline).unwrap_or(*counter).min(count);
            (
                vec![
                    (RefusalCause::FormerOwner, count - unclaimed),
                    (RefusalCause::NoClaim, unclaimed),
                ],
                None,
            )
        }
    }
}

fn event(boundary: &str, group: &RefusalGroup) -> EventDraft {
    let (reason, warning) = match group.cause {
        RefusalCause::FormerOwner => ("FormerOwnerRefused", false),
        RefusalCause::NoClaim => (Reason::WritesWithoutClaim.as_str(), true),
        RefusalCause::Unknown => ("WritesRefused", true),
    };
    EventDraft {
        reason,
        warning,
        note: format!("write boundary {boundary:?} refused {}", describe(group)),
        began: None,
    }
}

/// The Event for a controller's lock-out, if it begins with the status `next`.
pub(super) fn controller_lockout_event(
    boundary: &WriteBoundary,
    next: &WriteBoundaryStatus,
) -> Option<EventDraft> {
    boundary.spec.fenced_account()?;
    let recorded = boundary.status.as_ref().and_then(recorded_lockout);
    let problem = recorded_lockout(next).filter(|_| recorded.is_none())?;

    Some(EventDraft {
        reason: Reason::WritesWithoutClaim.as_str(),
        warning: true,
        note: problem.message.clone(),
        began: None,
    })
}

#[cfg(test)]
mod tests {
    use fencedlock_store::{Examination, sql_rules::PROFILE};
    use serde_json::{Value, json};

    use super::*;

    /// Applies a reading of 10 refusals, of which 4 are new, to a status with 3 that had no claim. Returns the
    /// notes of the Events, and the next baseline.
    fn read(
        mode: &str,
        before: &Value,
        refusal_detail: RefusalDetail,
    ) -> (Vec<String>, Option<u64>) {
        let spec =
            json!({"lockRef": {"name": "a"}, "type": "Postgres", "mode": mode, "postgres": {}});
        let mut status = before.clone();
        (status["guardCounter"], status["unclaimedCounter"]) = (json!(6), json!(3));
        let boundary = json!({"metadata": {"name": "db"}, "spec": spec, "status": status});
        let boundary = serde_json::from_value(boundary).unwrap();
        let examination = Examination {
            refused: Some(10),
            refusal_detail,
            ..Examination::begun(PROFILE, String::new(), String::new())
        };
        let observed = BoundarySnapshot {
            counter: Some(10),
            last: Some(examination.into()),
            ..BoundarySnapshot::without_results(&boundary, None)
        };

        let mut status = Refusals::recorded(&boundary);
        let fence = serde_json::from_value(json!({"epoch": 7})).unwrap();
        let (added, events) = status.count(&observed, Some(&fence));
        assert_eq!((added, events.len()), (4, status.groups.len()));

        let note = |event: EventDraft| {
            event
                .note
                .replace("write boundary \"db\" refused", event.reason)
        };
        (
            events.into_iter().map(note).collect(),
            status.unclaimed_counter,
        )
    }

    #[test]
    fn new_refusals_get_the_cause_that_their_guard_records() {
        let last = |has_claim| RefusalDetail::Last {
            has_claim,
            login: Some("app".into()),
        };
        let mixed = [
            "FormerOwnerRefused 3 writes of a former owner during epoch 7",
            "WritesWithoutClaim 1 write without a claim",
        ];
        for (detail, expected, baseline) in [
            (
                last(true),
                &["FormerOwnerRefused 4 writes of a former owner during epoch 7, by \"app\""][..],
                3,
            ),
            (
                last(false),
                &["WritesWithoutClaim 4 writes without a claim, by \"app\""],
                3,
            ),
            (
                RefusalDetail::Unknown,
                &["WritesRefused 4 writes of a former owner or without a claim"],
                3,
            ),
            (
                RefusalDetail::Unclaimed(3),
                &["FormerOwnerRefused 4 writes of a former owner during epoch 7"],
                3,
            ),
            (RefusalDetail::Unclaimed(4), &mixed, 4),
            (RefusalDetail::Unclaimed(1), &mixed, 1),
        ] {
            let (notes, next) = read("Enforce", &json!({}), detail);
            assert_eq!(notes, expected);
            assert_eq!(next, Some(baseline));
        }
    }

    #[test]
    fn the_counts_of_mode_observe_are_no_refusals() {
        for (mode, before) in [("Observe", json!({})), ("Enforce", json!({"observed": {}}))] {
            assert_eq!(
                read(mode, &before, RefusalDetail::Unclaimed(5)),
                (Vec::new(), Some(5)),
                "{mode}"
            );
        }
    }
}
