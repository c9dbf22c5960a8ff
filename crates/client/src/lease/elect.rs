//! Drives an [`Election`] against a cluster.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use fencedlock_core::api::OPERATOR_ELECTION_LABEL;
use k8s_openapi::{
    api::coordination::v1::{Lease, LeaseSpec},
    jiff::Timestamp,
};
use kube::{
    Api,
    api::{ObjectMeta, PostParams},
};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::{
    acquire::{Election, LeaseAction, Timing},
    dated_lease::DatedLease,
};
use crate::apiserver;

/// The result of the latest attempt to acquire a Lease.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Attempt {
    /// No attempt has been made yet, or the latest one found the Lease available.
    Available,
    /// Another process holds the Lease. Unless `is_live`, the Lease may turn out to have expired.
    Held {
        /// Its identity.
        holder: String,
        /// Whether it was seen to renew the Lease.
        is_live: bool,
    },
    /// The API server returned an error, or did not answer.
    Failed,
}

/// A candidate for a Lease: the election state and an API client.
#[derive(Debug)]
pub struct Elector {
    api: Api<Lease>,
    name: String,
    timing: Timing,
    election: Election,
    /// The last observed Lease, which the next write replaces.
    last: Option<Lease>,
    /// Labels to set when creating the Lease.
    labels: Option<BTreeMap<String, String>>,
    attempts: watch::Sender<Attempt>,
}

impl Elector {
    /// Creates a candidate for the named Lease.
    pub fn new(
        api: Api<Lease>,
        name: impl Into<String>,
        identity: impl Into<String>,
        timing: Timing,
    ) -> Self {
        Self {
            api,
            name: name.into(),
            timing,
            election: Election::new(identity, timing),
            last: None,
            labels: None,
            attempts: watch::Sender::new(Attempt::Available),
        }
    }

    /// Labels a newly created Lease as the operator's own election, which needs no FencedLock.
    #[must_use]
    pub fn of_the_operator(self) -> Self {
        Self {
            labels: Some(BTreeMap::from([(
                OPERATOR_ELECTION_LABEL.to_owned(),
                "true".to_owned(),
            )])),
            ..self
        }
    }

    async fn read(&mut self) -> kube::Result<()> {
        let read = DatedLease::get(&self.api, &self.name).await?;
        self.election.observe_dated(read.as_ref(), Instant::now());
        self.last = read.map(|read| read.lease);
        Ok(())
    }

    /// Formats the error of a failed attempt. The operator's own election omits the RBAC hint for workers,
    /// because its permissions come from the chart.
    fn error_message(&self, error: &kube::Error) -> String {
        if self.labels.is_some() {
            apiserver::error_message(error)
        } else {
            super::errors::error_message(error)
        }
    }

    /// Reads the Lease, then acquires or renews it if allowed. A write conflict is not an error: another
    /// candidate wrote first.
    async fn attempt(&mut self) -> kube::Result<()> {
        let started_at = Instant::now();
        self.read().await?;
        let next = self.election.next(Timestamp::now(), Instant::now());

        let holder = self
            .election
            .rival()
            .filter(|_| next == LeaseAction::Wait)
            .map(str::to_owned);
        let is_live = self.election.is_holder_live();
        self.attempts
            .send_replace(holder.map_or(Attempt::Available, |holder| Attempt::Held {
                holder,
                is_live,
            }));

        let LeaseAction::Write(spec) = next else {
            return Ok(());
        };
        match self.write(spec).await {
            Ok(lease) => {
                self.election.wrote(&lease, started_at);
                self.last = Some(lease);
                Ok(())
            }
            Err(kube::Error::Api(status)) if status.code == 409 => Ok(()),
            Err(error) => Err(error),
        }
    }

    async fn write(&self, spec: LeaseSpec) -> kube::Result<Lease> {
        let next = Lease {
            spec: Some(spec),
            ..self.last.clone().unwrap_or_else(|| self.new_lease())
        };
        match &self.last {
            // The resourceVersion that was read makes this a compare-and-swap.
            Some(_) => {
                self.api
                    .replace(&self.name, &PostParams::default(), &next)
                    .await
            }
            None => self.api.create(&PostParams::default(), &next).await,
        }
    }

    /// The Lease to create if there is none, without its spec.
    fn new_lease(&self) -> Lease {
        let metadata = ObjectMeta {
            name: Some(self.name.clone()),
            labels: self.labels.clone(),
            ..ObjectMeta::default()
        };
        Lease {
            metadata,
            spec: None,
        }
    }

    /// Caps a wait at the remaining leadership time, so that an unresponsive API server cannot keep a former leader
    /// running.
    fn cap_to_leadership(&self, wait: Duration) -> Duration {
        self.election
            .leads_for(Instant::now())
            .map_or(wait, |remaining| remaining.min(wait))
    }

    /// Like [`Self::release`], but gives up after `timeout`.
    async fn release_within(&self, timeout: Duration) {
        if tokio::time::timeout(timeout, self.release()).await.is_err() {
            tracing::info!(
                lease = self.name,
                "timed out releasing the Lease; it will expire"
            );
        }
    }

    /// Releases the Lease, so that the next candidate need not wait for it to expire.
    async fn release(&self) {
        let Some(spec) = self.election.release(Timestamp::now()) else {
            return;
        };
        if let Err(error) = self.write(spec).await {
            tracing::info!(lease = self.name, %error, "failed to release the Lease; it will expire");
        }
    }

    /// Subscribes to the result of each attempt.
    pub fn attempts(&self) -> watch::Receiver<Attempt> {
        self.attempts.subscribe()
    }
}

/// Competes for the Lease until `stop` is cancelled, then releases it. Publishes to `leads` whether this
/// process is the leader.
pub async fn run(elector: Elector, leads: watch::Sender<bool>, stop: CancellationToken) {
    let name = elector.name.clone();
    let publish = |held: Option<&Lease>| {
        leads.send_if_modified(|previous| {
            let now = held.is_some();
            let changed = std::mem::replace(previous, now) != now;
            if changed {
                tracing::info!(lease = name, leads = now, "leadership changed");
            }
            changed
        });
    };
    compete(elector, publish, stop).await;
}

/// Competes for the Lease until `stop` is cancelled, then releases it.
///
/// While this process is the leader, `held` is called after each attempt with the latest Lease. It is called
/// with `None` as soon as leadership ends. If renewals fail, that happens within the renew deadline, before
/// another candidate may take over.
pub async fn compete(
    mut elector: Elector,
    mut held: impl FnMut(Option<&Lease>),
    stop: CancellationToken,
) {
    let deadline = elector.timing.deadline();

    let mut last_error = String::new();
    loop {
        if !elector.election.leads(Instant::now()) {
            // The process may have been suspended past its deadline. Report the loss before reacquiring the
            // Lease, so that the caller does not resume its old work.
            held(None);
        }

        let timeout = elector.cap_to_leadership(deadline / 2);
        let result = tokio::time::timeout(timeout, elector.attempt()).await;
        if !matches!(result, Ok(Ok(()))) {
            elector.attempts.send_replace(Attempt::Failed);
        }

        // A timeout has used up half of the deadline, and a new connection may work at once.
        let backoff = if result.is_err() {
            Duration::ZERO
        } else {
            elector.timing.retry()
        };

        match result {
            Ok(Ok(())) => last_error.clear(),
            Ok(Err(error)) => {
                let description = elector.error_message(&error);
                // Log a repeated error only once.
                if description != last_error {
                    tracing::warn!(
                        lease = elector.name,
                        "the Lease could not be read or renewed: {description}"
                    );
                    last_error = description;
                }
            }
            Err(_) => {
                tracing::warn!(lease = elector.name, "the request for the Lease timed out");
            }
        }

        held(
            elector
                .last
                .as_ref()
                .filter(|_| elector.election.leads(Instant::now())),
        );

        tokio::select! {
            biased;
            () = stop.cancelled() => break,
            () = tokio::time::sleep(elector.cap_to_leadership(backoff)) => {}
        }
    }

    held(None);
    elector.release_within(deadline / 2).await;
}

/// Releases a Lease that is no longer being renewed, if this candidate is still its holder.
pub async fn release_lease(mut elector: Elector) {
    let name = elector.name.clone();
    let timeout = elector.timing.deadline();
    let release = async {
        elector.read().await?;
        elector.release().await;
        Ok::<(), kube::Error>(())
    };

    if !matches!(tokio::time::timeout(timeout, release).await, Ok(Ok(()))) {
        tracing::warn!(
            lease = name,
            "failed to release the Lease; it names this process until another candidate acquires it"
        );
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex};

    use http::{Method, Request, Response};
    use kube::{Client, client::Body};
    use serde_json::{Value, json};

    use super::*;

    /// A mock API server that stores one Lease.
    fn server() -> Client {
        let stored = Arc::<Mutex<Option<Value>>>::default();
        let service = tower::service_fn(move |request: Request<Body>| {
            let stored = Arc::clone(&stored);
            async move {
                let is_read = request.method() == Method::GET;
                let written = request.into_body().collect_bytes().await?;
                let mut stored = stored.lock().unwrap();
                if !is_read {
                    let mut lease: Value = serde_json::from_slice(&written)?;
                    let version = stored
                        .as_ref()
                        .and_then(|lease| {
                            lease["metadata"]["resourceVersion"]
                                .as_str()?
                                .parse::<u32>()
                                .ok()
                        })
                        .unwrap_or(0)
                        + 1;
                    lease["metadata"]["resourceVersion"] = version.to_string().into();
                    *stored = Some(lease);
                }
                let (code, body) = match &*stored {
                    Some(lease) => (200, lease.clone()),
                    None => (
                        404,
                        json!({"kind": "Status", "apiVersion": "v1", "status": "Failure", "code": 404,
                            "reason": "NotFound", "message": "none"}),
                    ),
                };
                Ok::<_, tower::BoxError>(
                    Response::builder()
                        .status(code)
                        .body(Body::from(serde_json::to_vec(&body)?))?,
                )
            }
        });
        Client::new(service, "n")
    }

    /// A process that was suspended past its deadline reacquires the Lease at its first attempt. The callback
    /// must still report the loss in between.
    #[tokio::test]
    async fn suspended_leader_reports_the_loss_before_reacquiring() {
        let timing = Timing::new(
            Duration::from_secs(1),
            Duration::from_millis(200),
            Duration::from_millis(10),
        )
        .unwrap();
        let elector = Elector::new(Api::namespaced(server(), "n"), "a", "x", timing);
        let stop = CancellationToken::new();
        let mut reports = Vec::new();
        let held = |lease: Option<&Lease>| {
            reports.push(lease.is_some());
            match reports.iter().filter(|held| **held).count() {
                // Block the runtime to simulate a suspended process.
                1 if lease.is_some() => std::thread::sleep(Duration::from_millis(400)),
                2 => stop.cancel(),
                _ => {}
            }
        };
        compete(elector, held, stop.clone()).await;
        let first = reports.iter().position(|held| *held).unwrap();
        assert_eq!(
            reports[first..first + 3],
            [true, false, true],
            "{reports:?}"
        );
    }
}
