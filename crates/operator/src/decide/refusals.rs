//! Decides a boundary's `status.refusals`, and the Events about them on its lock. Pure.

use fencedlock_core::{
    api::{RefusalCause, RefusalGroup, WriteBoundary, WriteBoundaryStatus, conditions::reason},
    epoch::Epoch,
    util::text::{shorten, truncate_to_seconds},
};
use fencedlock_rules::refusals::{describe, record};
use fencedlock_store::{Examination, proof::examination::RefusalDetail};
use k8s_openapi::{apimachinery::pkg::apis::meta::v1::Time, jiff::Timestamp};
use kube::ResourceExt;

use super::events::EventDraft;

/// The schema's limit for a login.
const MAX_LOGIN: usize = 128;

/// The refusals that a boundary's next status is the first to count.
pub(crate) struct NewRefusals<'a> {
    pub(crate) boundary: &'a WriteBoundary,
    pub(crate) next: &'a WriteBoundaryStatus,
    pub(crate) count: u64,
    /// The report of the proof that read them.
    pub(crate) examination: Option<&'a Examination>,
    pub(crate) now: Timestamp,
}

/// Adds the refusals to the recorded `status`. Returns the Events for the lock.
pub(crate) fn update(new: &NewRefusals<'_>, status: &mut WriteBoundaryStatus) -> Vec<EventDraft> {
    let detail = new
        .examination
        .map_or(&RefusalDetail::Unknown, |examination| {
            &examination.refusal_detail
        });
    let baseline = status.unclaimed_counter.unwrap_or_default();

    // Both counters in a status must be from one reading.
    if let RefusalDetail::Unclaimed(counter) = *detail
        && new
            .examination
            .is_some_and(|examination| examination.refused == new.next.guard_counter)
    {
        status.unclaimed_counter = (counter > 0).then_some(counter.min(Epoch::MAX_VALUE));
    }

    let spec = &new.boundary.spec;
    // Writes that were counted in mode Observe were accepted, even if the mode has changed since.
    let has_observed = new
        .boundary
        .status
        .as_ref()
        .is_some_and(|before| before.observed.is_some());
    if spec.observes() || has_observed || spec.sql_tables().is_none() {
        return Vec::new();
    }

    let (counts, login) = counts_by_cause(detail, new.count, baseline);

    let epoch = new
        .next
        .fence
        .as_ref()
        .filter(|_| new.next.keys.is_none())
        .map(|fence| fence.epoch);

    let mut events = Vec::new();
    for (cause, count) in counts.into_iter().filter(|(_, count)| *count > 0) {
        let group = RefusalGroup {
            cause,
            count,
            last_at: Some(Time(truncate_to_seconds(new.now))),
            epoch: epoch.filter(|_| cause == RefusalCause::FormerOwner),
            logins: login
                .iter()
                .map(|login| shorten(login, MAX_LOGIN))
                .collect(),
        };
        let event = event(&new.boundary.name_any(), &group);
        events.extend(record(&mut status.refusals, group).then_some(event));
    }

    events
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
        RefusalCause::NoClaim => (reason::WRITES_WITHOUT_CLAIM, true),
        _ => ("WritesRefused", true),
    };
    EventDraft {
        reason,
        warning,
        note: format!("write boundary {boundary:?} refused {}", describe(group)),
        began: None,
    }
}

#[cfg(test)]
mod tests {
    use fencedlock_store::sql_rules::PROFILE;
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
        let boundary = json!({"metadata": {"name": "db"}, "spec": spec, "status": before});
        let begun = Examination::begun(PROFILE, String::new(), String::new());
        let new = NewRefusals {
            boundary: &serde_json::from_value(boundary).unwrap(),
            next: &serde_json::from_value(json!({"fence": {"epoch": 7}, "guardCounter": 10}))
                .unwrap(),
            count: 4,
            examination: Some(&Examination {
                refused: Some(10),
                refusal_detail,
                ..begun
            }),
            now: Timestamp::UNIX_EPOCH,
        };
        let mut status = WriteBoundaryStatus {
            unclaimed_counter: Some(3),
            ..Default::default()
        };
        let events = update(&new, &mut status);
        assert_eq!(events.len(), status.refusals.len());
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
