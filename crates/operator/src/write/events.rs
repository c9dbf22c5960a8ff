//! Publishes Kubernetes Events: one per change, in the background, and rate-limited per object.

use std::{
    collections::HashMap,
    sync::Arc,
    time::{Duration, Instant},
};

use fencedlock_core::{
    epoch::term::TermRule,
    util::text::{printable, shorten},
};
use k8s_openapi::{
    api::{core::v1::ObjectReference, events::v1::Event},
    apimachinery::pkg::apis::meta::v1::MicroTime,
    jiff::Timestamp,
};
use kube::{
    Api, Client, Resource, ResourceExt,
    api::{ObjectMeta, PostParams},
};
use parking_lot::Mutex;
use tokio::sync::Semaphore;

use crate::{
    decide::{
        events::{EventDraft, NewTerm},
        failover::FAILOVER_RECOVERED,
    },
    objects::fingerprint::fingerprint,
    settings::replica_name,
};

/// The log target. Users filter logs by it, so it does not follow the module's name.
const LOG_TARGET: &str = "fencedlock::operator::events";

/// The longest note that the API server accepts, in bytes.
const MAX_NOTE: usize = 1_024;
/// The maximum number of Events per object in [`WINDOW`].
const BURST: usize = 12;
/// The rate-limit window for [`BURST`].
const WINDOW: Duration = Duration::from_mins(1);

/// The number of Events that are written at once. It is low, so that a busy API server writes statuses first.
const CONCURRENT_WRITES: u8 = 2;
/// The number of Events that may wait.
const MAX_BACKLOG: usize = 32_768;
const FLUSH_TIMEOUT: Duration = Duration::from_secs(2);
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);

/// The number of owner changes within [`FLAPPING_WINDOW`] that triggers a warning.
const FLAPPING_THRESHOLD: usize = 6;
/// The window for [`FLAPPING_THRESHOLD`], and the minimum interval between warnings.
const FLAPPING_WINDOW: Duration = Duration::from_mins(5);

/// The retention time of the history used to detect applications that share a Lease.
const OWNER_HISTORY_RETENTION: Duration = Duration::from_hours(24);

/// The recent Events and owner changes of one object.
#[derive(Debug, Default)]
struct EventHistory {
    events: Vec<Instant>,
    changes: Vec<Instant>,
    warned: Option<Instant>,
    /// The last two applications that owned the lock, and when.
    owners: Vec<(NewTerm, Instant)>,
    /// Whether `ProgramsTakeTurns` was already reported.
    sharing_reported: bool,
}

/// Identifies an application by its pods' workload, or else by its lease duration.
fn application(term: &NewTerm) -> String {
    let lease_duration = || {
        term.lasts.map_or_else(
            || "a client without a lease duration".to_owned(),
            |s| format!("a client with a lease of {s} s"),
        )
    };
    term.workload.clone().unwrap_or_else(lease_duration)
}

/// Pushes without reserving spare capacity. These vectors rarely grow, and every lock has its own.
fn push_exact<T>(all: &mut Vec<T>, item: T) {
    all.reserve_exact(1);
    all.push(item);
}

impl EventHistory {
    /// Whether the rate limit allows another Event. If so, counts it.
    fn allow_event(&mut self, now: Instant) -> bool {
        self.events.retain(|t| now.duration_since(*t) < WINDOW);
        let allow_event = self.events.len() < BURST;
        if allow_event {
            push_exact(&mut self.events, now);
        }
        allow_event
    }

    /// Records a change of owner. Returns the number of recent changes if a warning is due.
    fn record_owner_change(&mut self, now: Instant) -> Option<usize> {
        self.changes
            .retain(|t| now.duration_since(*t) < FLAPPING_WINDOW);
        push_exact(&mut self.changes, now);

        let should_warn = self.changes.len() >= FLAPPING_THRESHOLD
            && self
                .warned
                .is_none_or(|at| now.duration_since(at) >= FLAPPING_WINDOW);
        should_warn.then(|| {
            self.warned = Some(now);
            self.changes.len()
        })
    }

    /// Records the application that now owns the lock. On the first A → B → A sequence, returns B. A
    /// permanent replacement never produces that sequence.
    fn alternates(&mut self, term: &NewTerm, now: Instant) -> Option<NewTerm> {
        self.owners
            .retain(|(_, at)| now.duration_since(*at) < OWNER_HISTORY_RETENTION);

        let is_same = |owner: &(NewTerm, Instant)| application(&owner.0) == application(term);
        if self.owners.last().is_some_and(is_same) {
            self.owners.pop();
        }

        let other = self
            .owners
            .last()
            .map(|(other, _)| other.clone())
            .filter(|_| self.owners.len() == 2 && is_same(&self.owners[0]));

        if self.owners.len() == 2 {
            self.owners.remove(0);
        }
        push_exact(&mut self.owners, (term.clone(), now));
        other.filter(|_| !std::mem::replace(&mut self.sharing_reported, true))
    }

    fn is_expired(&self, now: Instant) -> bool {
        let last = self.events.iter().chain(&self.changes).max();
        last.is_none_or(|t| now.duration_since(*t) >= FLAPPING_WINDOW)
            && self
                .owners
                .iter()
                .all(|(_, at)| now.duration_since(*at) >= OWNER_HISTORY_RETENTION)
    }
}

/// Writes Events.
#[derive(Clone)]
pub(crate) struct EventPublisher {
    client: Client,
    instance: Arc<str>,
    writes: Arc<Semaphore>,
    backlog: Arc<Semaphore>,
    /// Recent history, by the fingerprint of the object's uid.
    recent: Arc<Mutex<HashMap<u64, EventHistory>>>,
}

impl EventPublisher {
    pub(crate) fn new(client: Client) -> Self {
        Self {
            client,
            instance: replica_name().into(),
            writes: Arc::new(Semaphore::new(CONCURRENT_WRITES.into())),
            backlog: Arc::new(Semaphore::new(MAX_BACKLOG)),
            recent: Arc::default(),
        }
    }

    /// Writes Events about an object in the background. Failures are only logged: Events are best effort, and
    /// the status is authoritative.
    pub(crate) fn publish<K: Resource<DynamicType = ()> + ResourceExt>(
        &self,
        object: &K,
        drafts: Vec<EventDraft>,
    ) {
        let regarding = Arc::new(object.object_ref(&()));
        let namespace = object.namespace().unwrap_or_default();
        let uid = object.uid().unwrap_or_default();

        let all = drafts.into_iter().flat_map(|draft| {
            [
                self.frequent_changes_warning(&uid, &draft),
                self.shared_lease_event(&uid, &draft),
                Some(draft),
            ]
        });
        for draft in all.flatten() {
            log(object, &draft);

            // The Event of a recovery is exempt from the rate limit: it follows a burst of other Events, and the status
            // keeps no trace of the recovery.
            if draft.reason != FAILOVER_RECOVERED && !self.allow_event(&uid) {
                tracing::info!(target: LOG_TARGET, object = %format_args!("{namespace}/{}", object.name_any()),
                    "more than {BURST} Events a minute about this object: this one is only logged");
                continue;
            }

            let Ok(place) = Arc::clone(&self.backlog).try_acquire_owned() else {
                tracing::warn!(target: LOG_TARGET, "{MAX_BACKLOG} Events are waiting: this one is only logged");
                continue;
            };

            let publisher = self.clone();
            let regarding = Arc::clone(&regarding);
            let at = Timestamp::now();
            tokio::spawn(async move {
                let _permits = (place, publisher.writes.acquire().await);
                // Boxed, so that a waiting task stays small.
                Box::pin(publisher.write(&regarding, &draft, at)).await;
            });
        }
    }

    /// Waits briefly for the Events that have not been written yet.
    pub(crate) async fn flush(&self) {
        drop(
            tokio::time::timeout(
                FLUSH_TIMEOUT,
                self.writes.acquire_many(CONCURRENT_WRITES.into()),
            )
            .await,
        );
    }

    async fn write(&self, regarding: &ObjectReference, draft: &EventDraft, at: Timestamp) {
        let namespace = regarding.namespace.as_deref().unwrap_or_default();
        let event = Event {
            event_time: Some(MicroTime(at)),
            ..self.event(namespace, regarding, draft)
        };
        let api = Api::<Event>::namespaced(self.client.clone(), namespace);
        let parameters = PostParams::default();

        let error = match tokio::time::timeout(WRITE_TIMEOUT, api.create(&parameters, &event)).await
        {
            Ok(Ok(_)) => return,
            Ok(Err(error)) => error.to_string(),
            Err(elapsed) => elapsed.to_string(),
        };
        tracing::warn!(target: LOG_TARGET, %error, reason = draft.reason, "could not write an Event");
    }

    /// Writes an Event about an object, unless any replica has already written one with this reason.
    pub(crate) async fn publish_once<K: Resource<DynamicType = ()> + ResourceExt>(
        &self,
        object: &K,
        draft: &EventDraft,
    ) -> kube::Result<()> {
        let namespace = object.namespace().unwrap_or_default();
        // An object that could not be created has no uid.
        let id = object.uid().unwrap_or_else(|| object.name_any());
        let mut event = self.event(&namespace, &object.object_ref(&()), draft);
        event.metadata.name = Some(format!("{}.{id}", draft.reason.to_ascii_lowercase()));
        event.metadata.generate_name = None;

        match Api::<Event>::namespaced(self.client.clone(), &namespace)
            .create(&PostParams::default(), &event)
            .await
        {
            Ok(_) => {
                log(object, draft);
                Ok(())
            }
            Err(kube::Error::Api(status)) if status.code == 409 => Ok(()),
            Err(error) => Err(error),
        }
    }

    /// Runs `work` on an object's history, with the current time.
    fn recent<R>(&self, uid: &str, work: impl FnOnce(&mut EventHistory, Instant) -> R) -> R {
        let mut all = self.recent.lock();
        let now = Instant::now();
        if all.len() == all.capacity() {
            // Prune only when the map is about to grow: it has an entry for every lock that changed owner in
            // the last day.
            all.retain(|_, recent| !recent.is_expired(now));
        }

        work(all.entry(fingerprint(uid)).or_default(), now)
    }

    /// Whether the rate limit allows another Event about the object.
    fn allow_event(&self, uid: &str) -> bool {
        self.recent(uid, EventHistory::allow_event)
    }

    /// Returns a warning if the lock changes owner too often. Acquiring a vacant lock does not count, so
    /// short jobs that release it cause no warning.
    fn frequent_changes_warning(&self, uid: &str, draft: &EventDraft) -> Option<EventDraft> {
        draft
            .began
            .as_ref()
            .filter(|term| term.rule != TermRule::Acquired)?;
        let changes = self.recent(uid, EventHistory::record_owner_change)?;

        let minutes = FLAPPING_WINDOW.as_secs() / 60;
        Some(EventDraft {
            reason: "FrequentTransitions",
            warning: true,
            note: format!(
                "the lock changed owner {changes} times in {minutes} minutes. Each time a former owner may \
                 still be writing. Check whether its workers crash, stall, or compete for the Lease"
            ),
            began: None,
        })
    }

    /// Returns an Event if two applications alternate on one Lease. They exclude each other, which may be
    /// unintended.
    fn shared_lease_event(&self, uid: &str, draft: &EventDraft) -> Option<EventDraft> {
        let term = draft.began.as_ref()?;
        let other = self.recent(uid, |recent, now| recent.alternates(term, now))?;

        let current = application(term);
        let previous = application(&other);
        let duration_warning = match (term.lasts, other.lasts) {
            (Some(mine), Some(theirs)) if mine != theirs => Some(format!(
                ". Their lease durations are {mine} s and {theirs} s, so one takes over from the other too \
                 early or too late. Give both the same duration"
            )),
            _ => None,
        };

        Some(EventDraft {
            reason: "ProgramsTakeTurns",
            warning: duration_warning.is_some(),
            note: format!(
                "{current} owns the lock again after {previous}. They use one Lease, so only one of them \
                 works at a time. If you did not intend that, give each a Lease and a FencedLock of its \
                 own{}",
                duration_warning.unwrap_or_default()
            ),
            began: None,
        })
    }

    fn event(&self, namespace: &str, regarding: &ObjectReference, draft: &EventDraft) -> Event {
        let name = shorten(regarding.name.as_deref().unwrap_or("fencedlock"), 200);
        Event {
            metadata: ObjectMeta {
                generate_name: Some(format!(
                    "{}-",
                    name.trim_end_matches('…').trim_end_matches(['-', '.'])
                )),
                namespace: Some(namespace.to_owned()),
                ..Default::default()
            },
            event_time: Some(MicroTime(Timestamp::now())),
            reporting_controller: Some("fencedlock.dev/operator".into()),
            reporting_instance: Some(shorten(&self.instance, 120)),
            action: Some("Reconcile".into()),
            reason: Some(draft.reason.into()),
            type_: Some(if draft.warning { "Warning" } else { "Normal" }.into()),
            note: Some(shorten(&printable(&draft.note), MAX_NOTE)),
            regarding: Some(regarding.clone()),
            ..Default::default()
        }
    }
}

fn log<K: ResourceExt>(object: &K, draft: &EventDraft) {
    let namespace = object.namespace().unwrap_or_default();
    tracing::info!(target: LOG_TARGET, object = %format_args!("{namespace}/{}", object.name_any()),
        reason = draft.reason, "{}", printable(&draft.note));
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The warning is repeated only after `FLAPPING_WINDOW` has elapsed.
    #[test]
    fn frequent_owner_changes_warn_once_per_window() {
        let mut recent = EventHistory::default();
        let start = Instant::now();
        let warnings: Vec<_> = (0..20)
            .filter_map(|n| recent.record_owner_change(start + Duration::from_secs(2 * n)))
            .collect();
        assert_eq!(warnings, [FLAPPING_THRESHOLD]);
        assert!(
            recent
                .record_owner_change(start + FLAPPING_WINDOW + Duration::from_secs(12))
                .is_some(),
            "the flapping continues"
        );
        let mut calm = EventHistory::default();
        assert!(
            (0..50).all(|n| calm
                .record_owner_change(start + FLAPPING_WINDOW * n / 5)
                .is_none()),
            "five changes per window cause no warning"
        );
    }

    /// Reported once, when the first application returns. A rename, rollout or move does not trigger it.
    #[test]
    fn two_applications_on_one_lease_are_reported() {
        let term = |workload: Option<&str>, lease_duration: i32| NewTerm {
            rule: TermRule::HolderChanged,
            workload: workload.map(str::to_owned),
            lasts: Some(lease_duration),
        };
        let reported = |owners: &[NewTerm]| {
            let mut recent = EventHistory::default();
            owners
                .iter()
                .map(|owner| recent.alternates(owner, Instant::now()).is_some())
                .collect::<Vec<_>>()
        };
        let a = term(Some("Deployment a"), 30);
        let b = term(Some("Deployment b"), 10);
        assert_eq!(
            reported(&[
                a.clone(),
                a.clone(),
                b.clone(),
                b.clone(),
                a.clone(),
                b.clone(),
                a.clone()
            ]),
            [false, false, false, false, true, false, false]
        );
        let rollout = term(Some("Deployment a"), 60);
        assert!(
            !reported(&[
                a.clone(),
                rollout.clone(),
                a.clone(),
                rollout,
                b,
                term(Some("Deployment c"), 30)
            ])
            .contains(&true)
        );
        let slow = term(None, 30);
        let quick = term(None, 10);
        assert_eq!(
            reported(&[slow.clone(), slow.clone(), quick, slow]),
            [false, false, false, true]
        );
    }

    #[test]
    fn events_about_one_object_are_bounded() {
        let mut recent = EventHistory::default();
        let start = Instant::now();
        assert_eq!(
            (0..100).filter(|_| recent.allow_event(start)).count(),
            BURST
        );
        assert!(
            recent.allow_event(start + WINDOW)
                && !recent.is_expired(start + WINDOW)
                && recent.is_expired(start + WINDOW + FLAPPING_WINDOW)
        );
    }
}
