//! Acquires and renews a lock's Lease, and tracks the epoch (fencing token) granted to that acquisition.

use fencedlock_core::{
    api::{
        Reason,
        conditions::{find, lock::EPOCH_ACTIVE},
    },
    epoch::{Epoch, term::LeaseView},
};
use futures::StreamExt;
use kube::{
    Api, Client,
    runtime::watcher::{self, Event, watcher},
};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::{
    acquire::Timing,
    elect::{self, Elector},
    grant::{GrantStatus, grant_status, reflects_acquisition},
    view::{LockView, StatusView},
};
use crate::apiserver::WATCH_SECONDS;

/// The message of a hold that ended because of its Lease.
pub const LEASE_LOST: &str = "the Lease was lost or could not be renewed in time";
const NO_OPERATOR_RESPONSE: &str =
    "the operator has not answered. Check that it is running and serves this namespace";

/// The state of a worker's attempt to hold a lock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Hold {
    /// This process has not acquired the Lease yet.
    Contending,
    /// The Lease is held, but its epoch is not active yet. Contains the reason, as reported by the operator
    /// if it has responded.
    Waiting(String),
    /// The epoch is active, and the worker may write with it.
    Granted(Epoch),
    /// The lock is permanently lost, and the work must stop. Contains the reason.
    Lost(String),
}

/// A [`Hold`] with the detail that `fencedlock run` needs for its exit code.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Progress {
    /// The state of the hold.
    pub hold: Hold,
    /// The Lease is held, and the lock's status shows no reaction of the operator.
    pub is_unanswered: bool,
}

impl From<Hold> for Progress {
    fn from(hold: Hold) -> Self {
        Self {
            hold,
            is_unanswered: false,
        }
    }
}

/// The lock to acquire, and the identity and timing to use.
#[derive(Clone, Debug)]
pub struct Lock {
    /// The namespace of the FencedLock and its Lease.
    pub namespace: String,
    /// The name of the FencedLock.
    pub name: String,
    /// The name of the lock's Lease.
    pub lease: String,
    /// The holder identity of this process. It must differ at each start.
    pub identity: String,
    /// The lease duration, renew deadline and retry period.
    pub timing: Timing,
}

impl Lock {
    /// A candidate for the lock's Lease.
    pub fn elector(&self, client: &Client) -> Elector {
        Elector::new(
            Api::namespaced(client.clone(), &self.namespace),
            &self.lease,
            &self.identity,
            self.timing,
        )
    }
}

/// Competes for a lock until `stop` is cancelled, then releases the Lease.
///
/// Once `state` is `Granted`, it can only change to `Lost`, which is final. To acquire the lock again, call
/// this function again with a new identity.
pub async fn hold(client: Client, lock: Lock, state: watch::Sender<Hold>, stop: CancellationToken) {
    let elector = lock.elector(&client);
    let report = move |Progress { hold, .. }| {
        state.send_if_modified(|previous| std::mem::replace(previous, hold.clone()) != hold);
    };
    hold_with(client, lock, elector, report, stop).await;
}

/// Like [`hold`], with the caller's elector and a callback for progress.
pub async fn hold_with(
    client: Client,
    lock: Lock,
    elector: Elector,
    report: impl Fn(Progress),
    stop: CancellationToken,
) {
    let held = watch::Sender::new(None::<LeaseView>);
    let held_sender = held.clone();
    let publish_lease = move |lease: Option<&_>| {
        drop(held_sender.send_replace(lease.cloned().map(LeaseView::from)));
    };

    let compete = elect::compete(elector, publish_lease, stop.clone());
    tokio::pin!(compete);
    tokio::select! {
        () = &mut compete => return,
        () = watch_grant(client, &lock, held.subscribe(), &report) => {}
    }

    // The lock is lost. If the Lease is still held, keep renewing it until the caller has ended its work and
    // cancels `stop`. Do not compete again for a lost Lease.
    if held.borrow().is_some() || stop.is_cancelled() {
        compete.await;
    }
}

/// Watches the lock's status and reports the progress of one acquisition.
async fn watch_grant(
    client: Client,
    lock: &Lock,
    mut held: watch::Receiver<Option<LeaseView>>,
    report: impl Fn(Progress),
) {
    let api = Api::<LockView>::namespaced(client, &lock.namespace);
    let config = watcher::Config::default()
        .fields(&format!("metadata.name={}", lock.name))
        .timeout(WATCH_SECONDS);
    let backoff = lock.timing.retry();
    let mut statuses = std::pin::pin!(watcher(api, config).then(|event| async move {
        if event.is_err() {
            tokio::time::sleep(backoff).await;
        }
        event
    }));

    let mut listed = None;
    let mut own_epoch = None::<Epoch>;
    let mut latest = None::<LockView>;
    let mut last_error = String::new();

    loop {
        let lease = held.borrow_and_update().clone();
        let next = decide(lease.as_ref(), latest.as_ref(), &mut own_epoch);
        let is_lost = matches!(next.hold, Hold::Lost(_));
        report(next);
        if is_lost {
            return;
        }

        tokio::select! {
            changed = held.changed() => if changed.is_err() { return },
            event = statuses.next() => match event {
                Some(Ok(Event::Init)) => listed = None,
                Some(Ok(Event::InitApply(object))) => listed = Some(object),
                Some(Ok(Event::InitDone)) => (latest, last_error) = (listed.take(), String::new()),
                Some(Ok(Event::Apply(object))) => (latest, last_error) = (Some(object), String::new()),
                Some(Ok(Event::Delete(_))) => latest = None,
                // The watcher retries automatically. The last known status applies meanwhile.
                Some(Err(error)) => {
                    let description = super::errors::watch_error_message(&error);
                    if description != last_error {
                        tracing::warn!(
                            lock = lock.name,
                            "the lock's status could not be watched: {description}"
                        );
                        last_error = description;
                    }
                }
                None => return,
            },
        }
    }
}

/// Derives the progress from the held Lease and the last observed FencedLock. Stores a granted epoch in
/// `own_epoch`.
fn decide(
    held: Option<&LeaseView>,
    lock: Option<&LockView>,
    own_epoch: &mut Option<Epoch>,
) -> Progress {
    let Some(held) = held else {
        return if own_epoch.is_some() {
            Hold::Lost(LEASE_LOST.into())
        } else {
            Hold::Contending
        }
        .into();
    };

    let status = lock.and_then(LockView::status).cloned().unwrap_or_default();
    match grant_status(&status, held, *own_epoch) {
        GrantStatus::Waiting if lock.is_none() => {
            Hold::Waiting("the FencedLock has not been read, or was deleted".into()).into()
        }
        GrantStatus::Waiting => waiting_progress(&status, held),
        GrantStatus::Granted(epoch) => {
            *own_epoch = Some(epoch);
            Hold::Granted(epoch).into()
        }
        GrantStatus::Passed(newer) => Hold::Lost(format!("epoch {newer} was issued since")).into(),
    }
}

/// Explains a missing epoch. A status from before this acquisition is never given as the cause.
fn waiting_progress(status: &StatusView, held: &LeaseView) -> Progress {
    let message = match find(&status.conditions, EPOCH_ACTIVE) {
        Some(condition) if reflects_acquisition(status, held) => {
            return Hold::Waiting(condition.message.clone()).into();
        }
        // A fault such as a missing permission can keep a running operator from seeing the Lease.
        Some(condition)
            if condition.status != "True"
                && !matches!(
                    Reason::named(&condition.reason),
                    Some(Reason::Released | Reason::LeaseMissing)
                ) =>
        {
            format!(
                "{NO_OPERATOR_RESPONSE}. Its last report: {}",
                condition.message
            )
        }
        _ => NO_OPERATOR_RESPONSE.to_owned(),
    };

    Progress {
        hold: Hold::Waiting(message),
        is_unanswered: true,
    }
}

#[cfg(test)]
mod tests {
    use k8s_openapi::api::coordination::v1::Lease;
    use serde_json::json;

    use super::*;

    #[test]
    fn unknown_descriptive_values_and_fields_do_not_delay_a_grant() {
        let lock: LockView = serde_json::from_value(json!({
            "metadata": {"name": "a"},
            "spec": {"class": "Future", "contract": "Future", "replay": "Future", "rollout": "Future", "future": 1,
                "coordinator": {"lease": {"name": "a", "identity": "Future"}}},
            "status": {"verdict": "Future", "fenced": "Future", "future": {}, "epoch": 7,
                "owner": {"grant": "Future"},
                "boundaries": [{"name": "b", "type": "Future", "mode": "Future", "verdict": "Future"}],
                "grant": {"epoch": 7, "holder": "a", "state": "Active", "term": {"leaseUid": "u", "future": 1}}},
        }))
        .unwrap();
        let lease = json!({"metadata": {"uid": "u"}, "spec": {"holderIdentity": "a"}});
        let held = LeaseView::from(serde_json::from_value::<Lease>(lease).unwrap());

        let progress = decide(Some(&held), Some(&lock), &mut None);

        assert_eq!(progress.hold, Hold::Granted(Epoch::new(7).unwrap()));
    }

    #[test]
    fn losing_the_lease_after_a_grant_loses_the_lock() {
        let mut own_epoch = None;
        assert_eq!(decide(None, None, &mut own_epoch).hold, Hold::Contending);
        own_epoch = Epoch::new(7).ok();
        assert!(
            matches!(decide(None, None, &mut own_epoch).hold, Hold::Lost(_)),
            "the Lease was lost"
        );
    }
}
