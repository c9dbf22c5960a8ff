use serde_json::{Value, json};

use super::*;
use crate::{
    assess::details::{FenceActivity, Unevaluated},
    page::refusals,
};

fn at(time: &str) -> Timestamp {
    format!("2026-12-{time}Z").parse().unwrap()
}

fn ownership(terms: &Value, is_owned: bool) -> Ownership {
    let owner = json!({"holder": "x", "grant": "Active", "since": "2026-12-01T00:00:00Z"});
    Ownership {
        epoch: None,
        owner: is_owned.then(|| serde_json::from_value(owner).unwrap()),
        terms: serde_json::from_value(terms.clone()).unwrap(),
    }
}

fn boundary(fence: &Value, refused: &Value) -> EvaluatedBoundary {
    let observed = FenceActivity {
        fence: serde_json::from_value(fence.clone()).unwrap(),
        refused: serde_json::from_value(refused.clone()).unwrap(),
    };
    EvaluatedBoundary {
        seen: Some(Box::new(observed)),
        ..EvaluatedBoundary::unevaluated("db".into(), Unevaluated::Missing)
    }
}

fn lay_out<'a>(
    ownership: &'a Ownership,
    boundaries: &[EvaluatedBoundary],
    now: Timestamp,
) -> Option<Timeline<'a>> {
    Timeline::new(ownership, boundaries, &refusals::totals(boundaries), now)
}

fn assert_spans_ordered(lane: &Lane<'_>) {
    for span in [lane.waited, lane.worked].into_iter().flatten() {
        assert!(
            0.0 <= span.from && span.from < span.to && span.to <= 100.0001,
            "{span:?}"
        );
    }
}

#[test]
fn one_term_fills_the_axis_until_now() {
    let ownership = ownership(
        &json!([{"epoch": 1, "owner": "a", "began": "2026-12-01T00:00:00Z",
            "active": "2026-12-01T00:00:00Z"}]),
        true,
    );
    let timeline = lay_out(&ownership, &[], at("01T00:00:10")).unwrap();
    let [lane] = &timeline.lanes[..] else {
        panic!("{timeline:?}")
    };
    assert_eq!(
        (lane.waited, lane.worked, lane.is_current),
        (
            None,
            Some(Span {
                from: 0.0,
                to: 100.0
            }),
            true
        )
    );
    assert_eq!(
        (timeline.from, timeline.to),
        (at("01T00:00:00"), at("01T00:00:10"))
    );
    assert!(lay_out(&Ownership::default(), &[], at("01T00:00:00")).is_none());
}

/// Three seconds beside three days, with a takeover, an activation and refused writes.
#[test]
fn short_and_long_terms_are_both_visible() {
    let terms = json!([
        {"epoch": 42, "owner": "b", "began": "2026-12-04T00:00:03Z", "active": "2026-12-04T00:00:04Z"},
        {"epoch": 41, "owner": "a", "began": "2026-12-04T00:00:00Z", "active": "2026-12-04T00:00:00Z",
         "ended": "2026-12-04T00:00:03Z"},
        {"epoch": 40, "owner": "c", "began": "2026-12-01T00:00:00Z", "active": "2026-12-01T00:00:00Z",
         "ended": "2026-12-04T00:00:00Z", "refused": 0},
    ]);
    let fence = json!({"epoch": 42, "holder": "b", "activatedAt": "2026-12-04T00:00:04Z"});
    let refused = json!({"epoch": 42, "count": 3, "at": "2026-12-04T00:01:00Z"});
    let ownership = ownership(&terms, true);
    let timeline = lay_out(
        &ownership,
        &[boundary(&fence, &refused), boundary(&fence, &refused)],
        at("04T00:02:00"),
    )
    .unwrap();
    let [long, short, current] = &timeline.lanes[..] else {
        panic!("{timeline:?}")
    };
    [long, short, current]
        .into_iter()
        .for_each(assert_spans_ordered);
    let width = |lane: &Lane<'_>| lane.worked.map(|span| span.to - span.from).unwrap();
    assert!(
        width(short) > 5.0 && width(long) > 2.0 * width(short),
        "{} {}",
        width(short),
        width(long)
    );
    assert_eq!((long.refused, short.refused), (None, None));
    // The refusals of both boundaries appear in the term in which they happened.
    let refused = current.refused.unwrap();
    assert_eq!(refused.count, 6);
    assert_eq!(timeline.refusals, [refused.last.unwrap(); 2]);
    assert!(refused.last.unwrap() > short.worked.unwrap().to && refused.within.to > 99.9);
    assert_eq!(current.admitted, [current.waited.unwrap().to; 2]);
}

/// No bar is drawn between terms, or for a term whose end is unknown.
#[test]
fn unobserved_periods_remain_gaps() {
    let terms = json!([
        {"epoch": 9, "owner": "c", "began": "2026-12-03T00:00:00Z", "active": "2026-12-03T00:00:00Z"},
        {"epoch": 7, "owner": "b", "began": "2026-12-02T00:00:00Z", "active": "2026-12-02T00:00:00Z"},
        {"epoch": 3, "owner": "a", "began": "2026-12-01T00:00:00Z", "ended": "2026-12-01T01:00:00Z"},
    ]);
    let ownership = ownership(&terms, false);
    let timeline = lay_out(&ownership, &[], at("09T00:00:00")).unwrap();
    let [first, second, last] = &timeline.lanes[..] else {
        panic!("{timeline:?}")
    };
    assert!(first.worked.is_none() && first.waited.unwrap().to < 100.0);
    assert_eq!(
        (second.worked, second.until, last.worked, last.until),
        (None, None, None, None)
    );
    assert!(!last.is_current && timeline.to < at("09T00:00:00"));
    assert!(timeline.lanes.iter().all(|lane| lane.refused.is_none()));
}

#[test]
fn positions_stay_on_the_axis_when_the_clock_goes_backwards() {
    let term = |epoch: u32| {
        json!({"epoch": epoch, "owner": "a", "began": format!("2026-12-01T00:{:02}:00Z", epoch * 3 % 20),
        "active": "2026-12-01T00:10:00Z", "ended": "2026-12-01T00:09:00Z"})
    };
    let terms: Vec<_> = (1..=10).rev().map(term).collect();
    let ownership = ownership(&terms.into(), true);
    let refused = json!({"epoch": 10, "count": 1, "at": "2026-11-01T00:00:00Z"});
    let timeline = lay_out(
        &ownership,
        &[boundary(&Value::Null, &refused)],
        at("01T00:00:00"),
    )
    .unwrap();
    assert_eq!(timeline.lanes.len(), 10);
    timeline.lanes.iter().for_each(assert_spans_ordered);
    let mut positions = timeline.lanes.iter().filter_map(|lane| lane.refused?.last);
    assert!(positions.all(|position| (0.0..=100.0001).contains(&position)));
}
