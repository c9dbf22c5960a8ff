//! Detects dead watches. An idle watch delivers no events either, but the API server closes every watch after
//! its timeout, and a healthy one reconnects. So the result of each list or watch request, successful or not,
//! is recorded.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use http::Request;
use k8s_openapi::jiff::Timestamp;
use kube::{Client, client::Body};
use parking_lot::Mutex;
use tokio::sync::watch;

/// The resources that a shard watches.
pub(crate) const WATCHED: [&str; 4] = ["fencedlocks", "writeboundaries", "leases", "pods"];

/// The last activity of one watch.
#[derive(Clone, Copy, Debug)]
struct WatchActivity {
    /// The time of the last response or error.
    at: Instant,
    /// The time of the last successful response in Unix seconds, or 0 if there was none.
    last_success: i64,
}

/// The last activity of each watch of a shard.
#[derive(Debug)]
pub(crate) struct WatchHealth(Mutex<[WatchActivity; WATCHED.len()]>);

impl WatchHealth {
    pub(crate) fn new(now: Instant) -> Self {
        Self(Mutex::new(
            [WatchActivity {
                at: now,
                last_success: 0,
            }; WATCHED.len()],
        ))
    }

    fn record(&self, index: usize, now: Instant, last_success: Option<i64>) {
        let mut activities = self.0.lock();
        if let Some(activity) = activities.get_mut(index) {
            *activity = WatchActivity {
                at: now,
                last_success: last_success.unwrap_or(activity.last_success),
            };
        }
    }

    /// The watches that have been inactive for longer than `limit`, with the duration.
    pub(crate) fn stalled(&self, now: Instant, limit: Duration) -> Vec<(&'static str, Duration)> {
        let activities = self.0.lock();
        let silent = WATCHED
            .iter()
            .zip(*activities)
            .map(|(kind, activity)| (*kind, now.duration_since(activity.at)));
        silent.filter(|(_, silence)| *silence > limit).collect()
    }

    /// The time of each watch's last successful response in Unix seconds, or 0 if there was none.
    pub(crate) fn last_success(&self) -> [(&'static str, i64); WATCHED.len()] {
        let activities = self.0.lock();
        std::array::from_fn(|n| (WATCHED[n], activities[n].last_success))
    }
}

/// The index in `WATCHED` of the resource that a request lists or watches. The path of a single-object
/// request ends with the object's name instead.
fn watched_resource(path: &str) -> Option<usize> {
    let last = path.rsplit('/').next()?;
    WATCHED.iter().position(|kind| *kind == last)
}

/// Wraps a client to record its list and watch responses in `watch_health`.
pub(crate) fn instrument(client: Client, watch_health: Arc<WatchHealth>) -> Client {
    let namespace = client.default_namespace().to_owned();
    let service = tower::service_fn(move |request: Request<Body>| {
        let client = client.clone();
        let watch_health = Arc::clone(&watch_health);

        async move {
            let watched = watched_resource(request.uri().path());
            let response = client.send(request).await;

            if let Some(index) = watched {
                let succeeded = response
                    .as_ref()
                    .is_ok_and(|response| response.status().is_success());
                watch_health.record(
                    index,
                    Instant::now(),
                    succeeded.then(|| Timestamp::now().as_second()),
                );
            }

            response
        }
    });

    Client::new(service, namespace)
}

/// The state of a watch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum WatchState {
    /// The initial list is in progress.
    Starting,
    /// The watch is delivering events.
    Running,
    /// The watch is unavailable.
    Unavailable(WatchError),
}

/// The reason why a watch is unavailable.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum WatchError {
    /// A permission or the CRD is missing. Holds a description of the refused request.
    Refused(String),
    /// The watch keeps failing. Holds the last error.
    Failing(String),
}

impl WatchError {
    /// The error message for a status condition.
    pub(crate) fn message(&self) -> String {
        match self {
            Self::Refused(permission) => {
                format!("the operator may not {permission}: grant it that permission")
            }
            Self::Failing(cause) => format!("the watch is failing: {cause}"),
        }
    }
}

/// The states of a shard's watches.
#[derive(Debug)]
pub(crate) struct Watches {
    pub(crate) locks: watch::Sender<WatchState>,
    pub(crate) boundaries: watch::Sender<WatchState>,
    pub(crate) leases: watch::Sender<WatchState>,
    pub(crate) pods: watch::Sender<WatchState>,
}

impl Default for Watches {
    fn default() -> Self {
        let new = || watch::Sender::new(WatchState::Starting);
        Self {
            locks: new(),
            boundaries: new(),
            leases: new(),
            pods: new(),
        }
    }
}

/// Waits until a watch has left `Starting`. Returns an error if it is unavailable.
pub(crate) async fn wait_until_started(
    state: &watch::Sender<WatchState>,
) -> Result<(), WatchError> {
    let mut receiver = state.subscribe();
    match receiver
        .wait_for(|s| *s != WatchState::Starting)
        .await
        .map(|s| s.clone())
    {
        Ok(WatchState::Unavailable(cause)) => Err(cause),
        Ok(_) | Err(_) => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn watch_without_a_response_is_dead_after_the_timeout() {
        let start = Instant::now();
        let limit = Duration::from_secs(10);
        let activities = WatchHealth::new(start);
        let later = start + Duration::from_secs(11);
        assert_eq!(activities.stalled(start + limit, limit), []);
        let leases = watched_resource("/apis/coordination.k8s.io/v1/namespaces/x/leases").unwrap();
        activities.record(leases, later, Some(7));
        activities.record(leases, later, None);
        assert_eq!(
            activities.last_success(),
            [
                ("fencedlocks", 0),
                ("writeboundaries", 0),
                ("leases", 7),
                ("pods", 0)
            ]
        );
        let stalled: Vec<_> = activities
            .stalled(later, limit)
            .into_iter()
            .map(|(kind, _)| kind)
            .collect();
        assert_eq!(stalled, ["fencedlocks", "writeboundaries", "pods"]);
    }

    #[test]
    fn only_list_and_watch_requests_count_as_activity() {
        assert_eq!(
            watched_resource("/apis/fencedlock.dev/v1alpha1/fencedlocks"),
            Some(0)
        );
        assert_eq!(watched_resource("/api/v1/namespaces/x/pods"), Some(3));
        for other in [
            "/apis/fencedlock.dev/v1alpha1/namespaces/x/fencedlocks/a",
            "/api/v1/namespaces/x/configmaps",
            "/version",
        ] {
            assert_eq!(watched_resource(other), None, "{other}");
        }
    }
}
