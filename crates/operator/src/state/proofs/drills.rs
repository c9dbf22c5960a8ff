//! A boundary's drills: proof attempts on request, whose details are published. Pure.

use fencedlock_core::{
    api::{Drill, WriteBoundary},
    util::text::{shorten, truncate_to_seconds},
};
use fencedlock_store::{proof, proof::ProbeResults};
use k8s_openapi::{apimachinery::pkg::apis::meta::v1::Time, jiff::Timestamp};
use tokio::time::Instant;

use super::examination::Examined;

/// Maximum length in bytes of a drill's failure message. Keeps a status under 8 KiB.
const MAX_FAILURE: usize = 240;

#[derive(Default)]
pub(super) struct Drills {
    /// The drill that the running proof attempt belongs to, and its start.
    pub(super) running: Option<(Drill, Instant)>,
    /// The last drill that ended.
    pub(super) last: Option<Drill>,
}

impl Drills {
    /// The boundary's drill request, unless that drill has already started or finished.
    pub(super) fn pending<'a>(&self, boundary: &'a WriteBoundary) -> Option<&'a str> {
        let mut known = self
            .running
            .iter()
            .map(|(drill, _)| drill)
            .chain(&self.last);
        boundary
            .asked_drill()
            .filter(|request| known.all(|drill| drill.request != *request))
    }

    pub(super) fn start(
        &mut self,
        request: &str,
        generation: Option<i64>,
        now: Instant,
        date: Timestamp,
    ) {
        let drill = Drill {
            request: request.to_owned(),
            generation,
            began_at: Time(truncate_to_seconds(date)),
            took_microseconds: 0,
            server: None,
            activation_microseconds: None,
            epoch: None,
            failure: None,
            probes: Vec::new(),
            refused: None,
            last_refused: None,
        };

        self.running = Some((drill, now));
    }

    /// Ends the running drill, if any, with an error.
    pub(super) fn failed(&mut self, cause: &str, now: Instant) {
        let Some((drill, started)) = self.running.take() else {
            return;
        };
        let failure = Some(shorten(cause, MAX_FAILURE));
        self.last = Some(Drill {
            took_microseconds: proof::micros(now - started),
            failure,
            ..drill
        });
    }

    /// Ends the running drill, if any, with the results of its proof attempt.
    pub(super) fn examined(&mut self, examined: &Examined) {
        let Some((drill, _)) = self.running.take() else {
            return;
        };

        let found = &examined.examination;
        let activation = found.answers.as_ref().map(ProbeResults::activation);

        self.last = Some(Drill {
            took_microseconds: proof::micros(examined.duration),
            server: Some(found.server.clone()).filter(|server| !server.is_empty()),
            activation_microseconds: activation
                .filter(|duration| !duration.is_zero())
                .map(proof::micros),
            epoch: found.fence.as_ref().map(|fence| fence.epoch),
            failure: found
                .findings
                .unfinished()
                .map(|cause| shorten(&cause.message, MAX_FAILURE)),
            probes: proof::drill_probes(found),
            refused: found.refused,
            last_refused: found
                .last_refused
                .as_deref()
                .map(|description| shorten(description, MAX_FAILURE)),
            ..drill
        });
    }
}

/// Chooses between the recorded drill and this process's. A deposed leader and its successor may both run a
/// requested drill. The first recorded result wins, because the user may have read it.
pub(super) fn drill_to_publish(boundary: &WriteBoundary, own: Option<Drill>) -> Option<Drill> {
    let recorded = boundary
        .status
        .as_ref()
        .and_then(|status| status.drill.clone());

    recorded
        .filter(|recorded| {
            own.as_ref()
                .is_none_or(|own| recorded_wins(boundary, recorded, own))
        })
        .or(own)
}

/// Whether the recorded drill stays: it is the requested one, or neither is requested and it is not the older one.
fn recorded_wins(boundary: &WriteBoundary, recorded: &Drill, own: &Drill) -> bool {
    let is_requested = |drill: &Drill| boundary.asked_drill() == Some(&drill.request);
    is_requested(recorded) || !is_requested(own) && recorded.began_at >= own.began_at
}

#[cfg(test)]
mod tests {
    use fencedlock_core::api::DRILL_ANNOTATION;
    use serde_json::json;

    use super::*;

    #[test]
    fn first_recorded_drill_result_wins() {
        let drill = |request: &str, second: u8| json!({"request": request, "beganAt": format!("2026-12-01T00:00:0{second}Z"), "tookMicroseconds": 1});
        for (recorded, own, keeps_recorded) in [
            (drill("now", 1), drill("now", 2), true),
            (drill("now", 1), drill("before", 2), true),
            (drill("before", 2), drill("now", 1), false),
            (drill("before", 1), drill("later", 2), false),
            (drill("later", 2), drill("before", 1), true),
        ] {
            let boundary: WriteBoundary = serde_json::from_value(
                json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "WriteBoundary",
                "metadata": {"name": "db", "namespace": "n", "annotations": {DRILL_ANNOTATION: "now"}},
                "spec": {"lockRef": {"name": "a"}, "type": "Postgres"}, "status": {"drill": recorded}}),
            )
            .unwrap();
            let own: Option<Drill> = serde_json::from_value(own).unwrap();
            assert_eq!(
                drill_to_publish(&boundary, own.clone()) != own,
                keeps_recorded,
                "{boundary:?}"
            );
        }
    }
}
