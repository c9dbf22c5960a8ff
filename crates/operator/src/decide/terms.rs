//! The ownership history in `status.terms`. It is informational: no decision depends on it, and it changes
//! only when the status is written for another reason.

use fencedlock_core::{
    api::{FencedLockStatus, OwnerGrant, OwnerTerm},
    epoch::Epoch,
};
use fencedlock_rules::conditions::{ExternalOwnership, holder_column};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

use super::{
    migrations::term_from_grant,
    observed::{BoundaryEntry, BoundaryEntryState},
};

/// The number of terms to keep, which is the schema's limit for the field.
const MAX_TERMS: usize = 10;

/// Computes the terms for the status `after`, which replaces `before`.
pub(super) fn next(
    before: &FencedLockStatus,
    after: &FencedLockStatus,
    taken: Option<&ExternalOwnership>,
    refused: impl FnOnce(Epoch) -> Option<u64>,
    now: &Time,
) -> Vec<OwnerTerm> {
    let mut terms = before.terms.clone();
    if let Some(term) = term_from_grant(before).filter(|term| is_later(term, &terms)) {
        terms.insert(0, term);
    }

    let current_term = current_term(after, taken, now);
    match (terms.as_mut_slice(), &current_term) {
        ([latest, ..], Some(current_term))
            if (latest.epoch, &latest.owner) == (current_term.epoch, &current_term.owner) =>
        {
            latest.active = latest.active.take().or_else(|| current_term.active.clone());
            latest.ended = None;
        }
        ([latest, earlier @ ..], _) => {
            latest.ended.get_or_insert_with(|| now.clone());
            if let (Some(earlier), Some(count)) = (earlier.first_mut(), refused(latest.epoch)) {
                earlier.refused = Some(count);
            }
        }
        ([], _) => {}
    }

    // Add a term only for a new epoch: the start time of an existing one is unknown.
    if let Some(term) =
        current_term.filter(|term| before.epoch < Some(term.epoch) && is_later(term, &terms))
    {
        terms.insert(0, term);
    }

    terms.truncate(MAX_TERMS);
    terms
}

fn is_later(term: &OwnerTerm, terms: &[OwnerTerm]) -> bool {
    terms.first().is_none_or(|latest| latest.epoch < term.epoch)
}

/// The status's current term, with `now` as its start time. Returns `None` if the lock is vacant.
fn current_term(
    status: &FencedLockStatus,
    taken: Option<&ExternalOwnership>,
    now: &Time,
) -> Option<OwnerTerm> {
    let (epoch, owner, is_active) = match (status.recorded(), taken) {
        (Some(recorded), _) => (
            recorded.epoch(),
            recorded
                .admitted()
                .map(|holder| holder_column(holder.as_str())),
            recorded.is_active(),
        ),
        // After a fence rollback, the lock's epoch does not belong to the owner that the fence admits.
        (None, Some(taken)) if taken.went_back.is_none() => {
            let owner = taken.owned.status.as_ref();
            (
                taken.epoch?,
                owner.and_then(|owner| owner.holder.clone()),
                owner.is_none_or(|owner| owner.grant == OwnerGrant::Active),
            )
        }
        _ => return None,
    };

    Some(OwnerTerm {
        epoch,
        owner,
        began: now.clone(),
        active: is_active.then(|| now.clone()),
        ended: None,
        refused: None,
    })
}

/// The total of refused writes that the boundaries report for an epoch, or `None` if none reports any.
pub(super) fn refused(boundaries: &[BoundaryEntry], epoch: Epoch) -> Option<u64> {
    let count = |entry: &BoundaryEntry| match &entry.state {
        BoundaryEntryState::Present { object, .. } => object
            .status
            .as_ref()?
            .refused
            .as_ref()
            .filter(|refused| refused.epoch == epoch)
            .map(|refused| refused.count),
        _ => None,
    };

    boundaries
        .iter()
        .filter_map(count)
        .reduce(|all, more| all.saturating_add(more).min(Epoch::MAX_VALUE))
}

#[cfg(test)]
mod tests {
    use fencedlock_rules::{conditions, conditions::ExternalOwnerFacts};
    use k8s_openapi::jiff::Timestamp;
    use proptest::prelude::*;
    use serde_json::{Value, json};

    use super::*;

    fn at(second: i64) -> Time {
        Time(Timestamp::from_second(second).unwrap())
    }

    fn status(epoch: u64, mut more: Value) -> FencedLockStatus {
        more["epoch"] = epoch.into();
        serde_json::from_value(more).unwrap()
    }

    fn held(epoch: u64, holder: &str, state: &str, since: i64) -> FencedLockStatus {
        status(
            epoch,
            json!({"grant": {"epoch": epoch, "holder": holder, "state": state, "since": at(since), "term": {"leaseUid": "u"}}}),
        )
    }

    fn revoked(epoch: u64, state: &str) -> FencedLockStatus {
        status(
            epoch,
            json!({"revoked": {"epoch": epoch, "holder": "x", "state": state, "term": {"leaseUid": "u"}, "reason": "it loops"}}),
        )
    }

    fn free(epoch: u64) -> FencedLockStatus {
        status(epoch, json!({}))
    }

    /// Returns `after` with the terms that it gets when it replaces `before`.
    fn replace_status(
        before: &FencedLockStatus,
        after: FencedLockStatus,
        second: i64,
    ) -> FencedLockStatus {
        let after = FencedLockStatus {
            terms: before.terms.clone(),
            ..after
        };
        let terms = next(
            before,
            &after,
            None,
            |epoch| Some(epoch.get() * 100),
            &at(second),
        );
        FencedLockStatus { terms, ..after }
    }

    /// Applies the statuses in order, ten seconds apart.
    fn after(all: impl IntoIterator<Item = FencedLockStatus>) -> FencedLockStatus {
        let seconds = (0..).step_by(10);
        all.into_iter()
            .zip(seconds)
            .fold(FencedLockStatus::default(), |before, (after, second)| {
                replace_status(&before, after, second)
            })
    }

    type Row<'a> = (
        u64,
        Option<&'a str>,
        i64,
        Option<i64>,
        Option<i64>,
        Option<u64>,
    );

    fn rows(status: &FencedLockStatus) -> Vec<Row<'_>> {
        let second = |time: &Time| time.0.as_second();
        let row = |t: &'_ OwnerTerm| {
            (
                second(&t.began),
                t.active.as_ref().map(second),
                t.ended.as_ref().map(second),
                t.refused,
            )
        };
        let all = status.terms.iter().map(|term| (term, row(term)));
        all.map(|(term, (began, active, ended, refused))| {
            (
                term.epoch.get(),
                term.owner.as_deref(),
                began,
                active,
                ended,
                refused,
            )
        })
        .collect()
    }

    #[test]
    fn successive_owners_are_recorded() {
        let taken_over = [
            held(1, "x", "Pending", 0),
            held(1, "x", "Active", 10),
            held(2, "y", "Pending", 20),
            held(2, "y", "Active", 30),
        ];
        let recorded = after(taken_over.clone());
        assert_eq!(
            rows(&recorded),
            [
                (2, Some("y"), 20, Some(30), None, None),
                (1, Some("x"), 0, Some(10), Some(20), None)
            ]
        );
        // The first term's refused count is set when the second term ends, and updated when a third begins.
        let released = replace_status(&recorded, free(2), 40);
        assert_eq!(
            rows(&released),
            [
                (2, Some("y"), 20, Some(30), Some(40), None),
                (1, Some("x"), 0, Some(10), Some(20), Some(200))
            ]
        );
        let back = replace_status(&released, held(3, "x", "Active", 60), 60);
        assert_eq!(
            rows(&back)[..2],
            [
                (3, Some("x"), 60, Some(60), None, None),
                (2, Some("y"), 20, Some(30), Some(40), None)
            ]
        );
        // An owner whose grant never became active.
        let passed = after([held(1, "x", "Pending", 0), held(2, "y", "Active", 10)]);
        assert_eq!(rows(&passed)[1], (1, Some("x"), 0, None, Some(10), None));
    }

    #[test]
    fn a_revocation_is_a_term_without_an_owner() {
        let steps = [
            held(1, "x", "Active", 0),
            revoked(2, "Pending"),
            revoked(2, "Active"),
            held(3, "x", "Active", 30),
        ];
        let expected = [
            (3, Some("x"), 30, Some(30), None, None),
            (2, None, 10, Some(20), Some(30), None),
            (1, Some("x"), 0, Some(0), Some(10), Some(200)),
        ];
        assert_eq!(rows(&after(steps)), expected);
    }

    /// The start of these terms was not recorded, so the grant is the only source.
    #[test]
    fn terms_are_backfilled_from_an_existing_grant() {
        let old = held(7, "x", "Active", 5);
        let expected = (7, Some("x"), 5, Some(5));
        let proven_again = FencedLockStatus {
            proven_at: Some(at(50)),
            ..old.clone()
        };
        let same = replace_status(&old, proven_again, 50);
        assert_eq!(
            rows(&same),
            [(expected.0, expected.1, expected.2, expected.3, None, None)]
        );
        let next = replace_status(&old, held(8, "y", "Pending", 60), 60);
        assert_eq!(
            rows(&next),
            [
                (8, Some("y"), 60, None, None, None),
                (
                    expected.0,
                    expected.1,
                    expected.2,
                    expected.3,
                    Some(60),
                    None
                )
            ]
        );
        assert_eq!(
            rows(&replace_status(
                &revoked(7, "Active"),
                FencedLockStatus {
                    reason: Some("R".into()),
                    ..revoked(7, "Active")
                },
                50
            )),
            []
        );
    }

    #[test]
    fn owners_that_take_the_fence_themselves_have_terms_too() {
        let mut status = FencedLockStatus::default();
        for (second, epoch, holder) in [
            (0, 7, "a"),
            (10, 9, "b"),
            (20, 3, "z"),
            (30, 9, "b"),
            (40, 12, ""),
            (50, 13, "c"),
        ] {
            let fences = [(
                "db".to_owned(),
                Epoch::new(epoch)
                    .ok()
                    .map(|epoch| (epoch, holder.to_owned())),
            )];
            let facts = ExternalOwnerFacts {
                lock: "n/a",
                system: "s",
                fences: &fences,
                floor: 0,
                refusing: None,
                closed_because: None,
            };
            let taken = conditions::external_ownership(&facts, &status, at(second).0);
            let terms = status.terms.clone();
            let after = FencedLockStatus {
                epoch: taken.epoch,
                owner: taken.owned.status.clone(),
                terms,
                ..FencedLockStatus::default()
            };
            status.terms = next(&status, &after, Some(&taken), |_| None, &at(second));
            status = FencedLockStatus {
                terms: status.terms,
                ..after
            };
            if second == 20 {
                assert_eq!(
                    rows(&status)[0],
                    (9, Some("b"), 10, Some(10), Some(20), None),
                    "a restored database admits another holder"
                );
            }
        }
        let expected = [
            (13, Some("c"), 50, Some(50), None, None),
            (12, None, 40, Some(40), Some(50), None),
            (9, Some("b"), 10, Some(10), Some(40), None),
            (7, Some("a"), 0, Some(0), Some(10), None),
        ];
        assert_eq!(rows(&status), expected);
    }

    proptest! {
        /// Holds for any sequence of statuses, even if one of them has no terms.
        #[test]
        fn terms_never_repeat_an_epoch(steps in prop::collection::vec((0..5, any::<bool>()), 11..40)) {
            let mut status = FencedLockStatus::default();
            let mut epoch = 1;
            for (second, (step, drops)) in (0..).zip(steps) {
                epoch += u64::from(step > 2);
                let next = match step {
                    0 => free(epoch),
                    1 | 3 => held(epoch, "x", "Pending", second),
                    2 => held(epoch, "x", "Active", second),
                    _ => revoked(epoch, "Active"),
                };
                status = replace_status(&status, next, second);
                prop_assert!(status.terms.len() <= MAX_TERMS);
                prop_assert!(status.terms.is_sorted_by(|later, earlier| later.epoch > earlier.epoch), "{:?}", rows(&status));
                prop_assert!(status.terms.iter().skip(1).all(|term| term.ended.is_some()), "{:?}", rows(&status));
                if drops && step == 0 {
                    status.terms.clear();
                }
            }
        }
    }
}
