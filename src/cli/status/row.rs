//! One lock in a list: its cells, and the object with its current status. Pure.

use std::sync::Arc;

use fencedlock_core::{
    api::{FencedLock, FencedLockStatus, Reason, Verdict},
    util::text::age,
};
use fencedlock_rules::{
    problems::{LOCK_BOUNDS, bounded, holder_name},
    verdict::fenced,
};
use k8s_openapi::jiff::Timestamp;
use kube::{ResourceExt, api::DynamicObject};
use serde_json::{Value, json};

use super::{gather::LockDetails, problems, render};
use crate::cli::target;

/// The columns after NAME. The last six appear only with `-o wide`.
pub(super) const COLUMNS: [&str; 15] = [
    "CLASS",
    "VERDICT",
    "FENCED",
    "EPOCH",
    "REASON",
    "HOLDER",
    "GRANT",
    "PROVEN",
    "AGE",
    "BOUNDARIES",
    "SINCE",
    "WAITS FOR",
    "VALID UNTIL",
    "WORKLOAD",
    "MESSAGE",
];
pub(super) const DEFAULT_COLUMNS: usize = 9;

/// A value in the table. A time is stored as a timestamp, so that its growing age does not count as a change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Cell {
    Empty,
    Text(String),
    Age(Timestamp),
}

impl Cell {
    fn text(value: Option<impl ToString>) -> Self {
        value.map_or(Self::Empty, |value| Self::Text(value.to_string()))
    }

    fn age(time: Option<Timestamp>) -> Self {
        time.map_or(Self::Empty, Self::Age)
    }

    pub(super) fn display(&self, now: Timestamp) -> String {
        match self {
            Self::Empty => "-".to_owned(),
            Self::Text(text) => text.clone(),
            Self::Age(time) => age(*time, now),
        }
    }
}

/// A lock as it is at one moment.
#[derive(Clone, Debug)]
pub(super) struct Row {
    pub(super) namespace: String,
    pub(super) name: String,
    /// The values of [`COLUMNS`]. Missing ones are empty.
    pub(super) cells: Vec<Cell>,
    /// The FencedLock, without the statements in its status that are no longer true.
    pub(super) object: RowObject,
}

/// A table needs no JSON, so a lock is converted only when it is printed or compared.
#[derive(Clone, Debug)]
pub(super) enum RowObject {
    Lock(Arc<FencedLock>),
    Json(Value),
}

impl RowObject {
    pub(super) fn to_json(&self) -> Value {
        match self {
            Self::Lock(lock) => json!(**lock),
            Self::Json(object) => object.clone(),
        }
    }
}

impl Row {
    pub(super) fn new(details: &LockDetails, now: Timestamp) -> Self {
        let (mut status, _) = render::current_status(details, now);
        let mut lock = details.lock.clone();
        if status.verdict < Some(Verdict::RiskAccepted) {
            status.valid_until = None;
        }

        let owner = status.owner.as_ref();
        let grant = render::ended_grant(details, &status).map(|(state, _)| state.to_owned());
        let mut problems = bounded(problems::list(details, &status), LOCK_BOUNDS);
        let mut outage = problems::outages(details).next();

        let target = target::current().in_namespace(&lock.namespace().unwrap_or_default());
        for problem in problems.iter_mut().chain(&mut outage) {
            problem.direct_to(&target);
        }

        let (reason, message) = problems
            .first()
            .or(outage.as_ref())
            .map(|first| (&first.reason, &first.message))
            .unzip();

        let cells = vec![
            Cell::text((!lock.spec.is_unclassified()).then(|| format!("{:?}", lock.spec.class))),
            Cell::text(status.verdict.map(|verdict| format!("{verdict:?}"))),
            Cell::text(fenced::column(&status)),
            Cell::text(status.epoch),
            Cell::text(reason),
            Cell::text(holder_name(&lock, &status)),
            Cell::text(grant.or_else(|| owner.map(|owner| format!("{:?}", owner.grant)))),
            Cell::age(status.proven_at.as_ref().map(|time| time.0)),
            Cell::age(lock.creation_timestamp().map(|time| time.0)),
            Cell::text(status.boundary_summary.as_ref()),
            Cell::age(owner.map(|owner| owner.since.0)),
            Cell::text(owner.and_then(|owner| owner.waits_for.as_ref())),
            Cell::text(status.valid_until.as_ref().map(|time| time.0)),
            Cell::text(status.workload.as_ref()),
            Cell::text(message),
        ];

        lock.metadata.managed_fields = None;
        lock.status = Some(FencedLockStatus { problems, ..status });
        Self {
            namespace: lock.namespace().unwrap_or_default(),
            name: lock.name_any(),
            cells,
            object: RowObject::Lock(Arc::new(lock)),
        }
    }

    /// A lock that this version cannot parse. Its recorded status cannot be checked, so it is replaced.
    pub(super) fn malformed(mut object: DynamicObject, error: &str) -> Self {
        let cell = |column| match column {
            "VERDICT" => Cell::Text(format!("{:?}", Verdict::Invalid)),
            "REASON" => Cell::Text(Reason::Malformed.into()),
            "MESSAGE" => Cell::Text(error.to_owned()),
            "AGE" => Cell::age(object.creation_timestamp().map(|time| time.0)),
            _ => Cell::Empty,
        };
        let cells = COLUMNS.map(cell).to_vec();

        object.metadata.managed_fields = None;
        object.data["status"] = json!({"verdict": Verdict::Invalid, "reason": Reason::Malformed});
        Self {
            namespace: object.namespace().unwrap_or_default(),
            name: object.name_any(),
            cells,
            object: RowObject::Json(json!(object)),
        }
    }
}

#[cfg(test)]
mod tests {
    use fencedlock_rules::installation::Note;

    use super::*;

    const NOW: &str = "2026-12-01T12:00:00Z";

    /// The row of an `Enforced` lock whose status has these fields instead.
    fn row(changes: &Value) -> Row {
        let mut lock = json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "FencedLock",
            "metadata": {"name": "a", "namespace": "n", "generation": 1},
            "spec": {"class": "CorrectnessCritical", "coordinator": {"lease": {"name": "a"}}, "writeBoundaries": ["db"]},
            "status": {"observedGeneration": 1, "verdict": "Enforced", "reason": "AllBoundariesProven",
                "fenced": "Yes", "provenAt": "2026-12-01T11:59:00Z", "validUntil": "2026-12-01T12:14:00Z",
                "boundaries": [{"name": "db", "type": "Postgres", "verdict": "Proven"}]}});
        lock["status"]
            .as_object_mut()
            .unwrap()
            .extend(changes.as_object().unwrap().clone());
        let details = LockDetails::new(serde_json::from_value(lock).unwrap(), Vec::new(), Ok(None));
        Row::new(&details, NOW.parse().unwrap())
    }

    fn cell(row: &Row, column: &str) -> String {
        row.cells[COLUMNS.iter().position(|name| *name == column).unwrap()]
            .display(NOW.parse().unwrap())
    }

    #[test]
    fn reason_is_the_most_urgent_problem() {
        let failed = |type_, reason| json!({"type": type_, "status": "False", "reason": reason, "message": "m", "lastTransitionTime": NOW});
        let conditions = json!([
            failed("EpochActive", "FenceUnreadable"),
            failed("Reachable", "StoreUnreachable")
        ]);
        let blocked = json!({"grant": "Blocked", "since": NOW});
        for (changes, verdict, reason) in [
            (json!({}), "Enforced", "-"),
            (
                json!({"conditions": conditions}),
                "Enforced",
                "StoreUnreachable",
            ),
            (
                json!({"conditions": conditions, "owner": blocked}),
                "Enforced",
                "StoreUnreachable",
            ),
            (
                json!({"conditions": [conditions[0]], "owner": blocked}),
                "Enforced",
                "FenceUnreadable",
            ),
            (
                json!({"conditions": conditions, "verdict": "Violated", "reason": "BoundaryViolated"}),
                "Violated",
                "BoundaryViolated",
            ),
            (json!({"observedGeneration": 0}), "Enforced", "Pending"),
            (json!({"verdict": null}), "-", "Pending"),
            (
                json!({"provenAt": "2026-12-01T11:00:00Z"}),
                "Unproven",
                "ProofExpired",
            ),
        ] {
            let row = row(&changes);
            assert_eq!(
                [cell(&row, "VERDICT"), cell(&row, "REASON")],
                [verdict, reason],
                "{changes}"
            );
        }
    }

    #[test]
    fn a_green_lock_names_a_stopped_operator() {
        let lock = serde_json::from_value(row(&json!({})).object.to_json()).unwrap();
        let mut details = LockDetails::new(lock, Vec::new(), Ok(None));
        details.notes.push(Note {
            is_outage: true,
            is_about_operator: true,
            text: "no operator is running".to_owned(),
        });
        assert_eq!(
            cell(&Row::new(&details, NOW.parse().unwrap()), "REASON"),
            "OperatorStopped"
        );
    }

    #[test]
    fn the_object_loses_an_expired_verdict_too() {
        assert!(row(&json!({})).object.to_json()["status"]["validUntil"].is_string());
        let status = &row(&json!({"provenAt": "2026-12-01T11:00:00Z"}))
            .object
            .to_json()["status"];
        assert_eq!(
            [&status["verdict"], &status["fenced"], &status["validUntil"]],
            [&json!("Unproven"), &json!("No"), &Value::Null]
        );
    }

    #[test]
    fn holder_loses_only_a_random_suffix() {
        for (holder, shown) in [
            ("web-7d9f_0b1f6c1e-58f2-4c0e-9a55-1f0e4c1d2b3a", "web-7d9f"),
            ("web_0b…", "web"),
            ("worker_1", "worker_1"),
            ("Some Host_0b1f6c1e", "Some Host_0b1f6c1e"),
        ] {
            let row = row(&json!({"owner": {"holder": holder, "grant": "Active", "since": NOW}}));
            assert_eq!(cell(&row, "HOLDER"), shown);
        }
    }
}
