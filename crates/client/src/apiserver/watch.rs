//! Watches that back off while they fail, and that count as healthy again once they have reconnected.
//!
//! Start with [`watch`]. kube's own backoff starts over at each `Init`, which precedes every attempt to list, so it never
//! grows while lists fail. And kube reports no reconnection, so on a quiet cluster two unrelated errors would look like one
//! long failure.

use std::{fmt::Debug, sync::Arc, time::Duration};

use futures::{
    StreamExt,
    stream::{self, BoxStream},
};
use http::Request;
use kube::{
    Api, Client, Resource,
    client::Body,
    runtime::watcher::{self, Event, watcher},
};
use parking_lot::Mutex;
use serde::de::DeserializeOwned;
use tokio::time::Instant;

const MIN_BACKOFF: Duration = Duration::from_millis(800);
const MAX_BACKOFF: Duration = Duration::from_secs(30);
/// A watch that has stayed open for this long has worked, even if nothing changed meanwhile.
const HEALTHY_AFTER: Duration = Duration::from_secs(2);

/// A failed attempt to list or to watch. The stream retries after a backoff.
#[derive(Debug)]
pub struct WatchFailure {
    /// The cause.
    pub error: watcher::Error,
    /// The time since the first of the failures between which the watch has not worked.
    pub duration: Duration,
}

/// Watches the objects of the API that `api` builds from a client. The stream never ends.
pub fn watch<K>(
    client: Client,
    api: impl FnOnce(Client) -> Api<K>,
    config: watcher::Config,
) -> BoxStream<'static, Result<Event<K>, WatchFailure>>
where
    K: Resource + Clone + DeserializeOwned + Debug + Send + 'static,
{
    let accepted_at = Arc::new(Mutex::new(None));
    let record = Arc::clone(&accepted_at);
    let client = with_watch_callback(client, move || {
        record.lock().get_or_insert_with(Instant::now);
    });

    let events = watcher(api(client), config).boxed();
    let state = (events, Failures::default(), accepted_at);
    stream::unfold(
        state,
        |(mut events, mut failures, accepted_at)| async move {
            if let Some(delay) = failures.delay.take() {
                tokio::time::sleep(delay).await;
            }
            let item = match events.next().await? {
                Ok(event) => {
                    if !matches!(event, Event::Init | Event::InitApply(_)) {
                        failures = Failures::default();
                    }
                    Ok(event)
                }
                Err(error) => {
                    let duration = failures.record(accepted_at.lock().take(), Instant::now());
                    Err(WatchFailure { error, duration })
                }
            };
            Some((item, (events, failures, accepted_at)))
        },
    )
    .boxed()
}

/// Wraps a client to call `on_accepted` whenever the API server accepts a watch. While no object changes, that is the only
/// evidence that the watch works.
pub fn with_watch_callback(
    client: Client,
    on_accepted: impl Fn() + Clone + Send + 'static,
) -> Client {
    let namespace = client.default_namespace().to_owned();
    let service = tower::service_fn(move |request: Request<Body>| {
        let (client, on_accepted) = (client.clone(), on_accepted.clone());
        async move {
            let query = request.uri().query().unwrap_or_default();
            let is_watch = query.split('&').any(|part| part == "watch=true");
            let response = client.send(request).await?;
            if is_watch && response.status().is_success() {
                on_accepted();
            }
            Ok::<_, kube::Error>(response)
        }
    });
    Client::new(service, namespace)
}

/// The failures since a watch last worked.
#[derive(Default)]
struct Failures {
    first_at: Option<Instant>,
    /// The wait before the next attempt.
    delay: Option<Duration>,
}

impl Failures {
    /// Adds a failure, and returns the time since the first. `accepted_at` is when a watch began after the previous one.
    fn record(&mut self, accepted_at: Option<Instant>, now: Instant) -> Duration {
        if accepted_at.is_some_and(|at| now - at >= HEALTHY_AFTER) {
            self.first_at = None;
        }
        let duration = now - *self.first_at.get_or_insert(now);
        // Waiting as long as the failures have lasted doubles the delay each time.
        self.delay = Some(duration.clamp(MIN_BACKOFF, MAX_BACKOFF));
        duration
    }
}

#[cfg(test)]
mod tests {
    use std::io;

    use bytes::Bytes;
    use http::Response;
    use http_body::Frame;
    use http_body_util::{BodyExt, StreamBody, combinators::UnsyncBoxBody};
    use k8s_openapi::api::core::v1::ConfigMap;

    use super::*;

    /// How the API server answers.
    #[derive(Clone, Copy)]
    enum Server {
        FailsLists,
        RefusesWatches,
        /// It accepts each watch, and resets the connection after this many seconds.
        ResetsWatches(u64),
    }

    fn respond(server: Server, is_watch: bool) -> Response<UnsyncBoxBody<Bytes, io::Error>> {
        let text = |text: &'static str| {
            StreamBody::new(stream::iter([Ok(Frame::data(Bytes::from(text)))])).boxed_unsync()
        };
        let (status, body) = match (server, is_watch) {
            (Server::FailsLists, _) | (Server::RefusesWatches, true) => (500, text("down")),
            (_, false) => (
                200,
                text(r#"{"metadata": {"resourceVersion": "1"}, "items": []}"#),
            ),
            (Server::ResetsWatches(seconds), true) => {
                let reset = stream::once(async move {
                    tokio::time::sleep(Duration::from_secs(seconds)).await;
                    Err(io::ErrorKind::ConnectionReset.into())
                });
                (200, StreamBody::new(reset).boxed_unsync())
            }
        };
        Response::builder().status(status).body(body).unwrap()
    }

    /// The duration of each failure within five minutes.
    async fn failures(server: Server) -> Vec<u64> {
        let service = tower::service_fn(move |request: Request<Body>| async move {
            let is_watch = request
                .uri()
                .query()
                .is_some_and(|query| query.contains("watch=true"));
            Ok::<_, io::Error>(respond(server, is_watch))
        });
        let events = watch(
            Client::new(service, "n"),
            Api::<ConfigMap>::all,
            watcher::Config::default(),
        );
        let failures = events.filter_map(async |event| Some(event.err()?.duration.as_secs()));
        failures
            .take_until(tokio::time::sleep(Duration::from_mins(5)))
            .collect()
            .await
    }

    #[tokio::test(start_paused = true)]
    async fn lasting_failures_back_off_and_add_up() {
        for server in [
            Server::FailsLists,
            Server::RefusesWatches,
            Server::ResetsWatches(0),
        ] {
            let durations = failures(server).await;
            assert_eq!(durations[..8], [0, 0, 1, 3, 6, 12, 25, 51]);
            assert!(durations.len() < 20, "{durations:?}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn resets_of_a_quiet_watch_are_unrelated_failures() {
        assert_eq!(failures(Server::ResetsWatches(75)).await, [0, 0, 0]);
    }
}
