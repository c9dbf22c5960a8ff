//! Asks the API servers whether a write that passed the guard before a fence was confirmed can still be stored.
//!
//! Without an answer, a drain lasts until their write deadline has passed.
//! `tests/model/handover` finds a stale write without each rule.

use std::time::Duration;

use fencedlock_core::api::InFlight;
use fencedlock_store::StoreError;
use futures::future::try_join_all;
use k8s_openapi::jiff::Timestamp;
use kube::Client;
use tokio::time::{sleep, timeout};

use super::{
    context::AccountGuard,
    enrolment::Enrolment,
    pods, probe,
    request_list::{self, ListError, Requests},
    role,
    state::AccountFence,
};
use crate::objects::api_servers::ApiServerClients;

/// The time allowed for each step at one server.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);
/// The pauses between the readings of one attempt, in milliseconds. Most writes end within the first.
const PAUSES: [u64; 4] = [10, 30, 90, 270];

/// The reason that a drain continues.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Undrained {
    #[error("an API server is still executing an earlier write of the ServiceAccount")]
    Executing,
    #[error("inFlight is FullDrain")]
    FullDrain,
    #[error(
        "the new owner is in a former owner's pod, whose last request may not have arrived yet"
    )]
    FormerOwnersPod,
    #[error(
        "the owner's pod has just restarted, and its former process's last request may not have arrived yet"
    )]
    RestartedPod,
    #[error("the owner's pod cannot be read: {0}")]
    UnknownPod(String),
    #[error("not every API server can be asked: {0}")]
    MissingServer(String),
    #[error("API server {0} does not list its requests: {1}")]
    NoList(String, ListError),
    #[error("API server {0} may have a cancelled write on its way to etcd: {1}")]
    NoBarrier(String, String),
}

impl AccountGuard {
    /// Succeeds if no write from before the event can still be stored. The event's fence must have been confirmed.
    pub(super) async fn ask_servers(
        &self,
        event_id: &str,
        account: &Enrolment,
        fence: &AccountFence,
    ) -> Result<(), Undrained> {
        if self.spec.in_flight == InFlight::FullDrain {
            return Err(Undrained::FullDrain);
        }
        self.rule_out_restart(account, fence).await?;

        let servers = self.confirmed_servers(account, fence).await?;
        self.await_earlier_writes(event_id, account, &servers)
            .await?;

        let barriers = servers.clients.iter();
        try_join_all(barriers.map(|(name, server)| pass_barrier(name, server, account))).await?;
        Ok(())
    }

    /// Confirms the fence again, over the connections that will ask. Earlier ones may have reached one server twice.
    async fn confirmed_servers(
        &self,
        account: &Enrolment,
        fence: &AccountFence,
    ) -> Result<ApiServerClients, Undrained> {
        let servers = timeout(
            REQUEST_TIMEOUT,
            self.kubernetes.servers.connect_to_all(&self.client),
        )
        .await
        .unwrap_or(Err(StoreError::TimedOut(REQUEST_TIMEOUT)))
        .map_err(|error| Undrained::MissingServer(error.to_string()))?;

        let confirmation =
            probe::confirm(&servers, account, &fence.revision(), REQUEST_TIMEOUT).await;
        confirmation.failure.map_or(Ok(servers), |failure| {
            Err(Undrained::MissingServer(failure.to_string()))
        })
    }

    /// The pod's former process may have led unnoticed, for example while no operator ran.
    async fn rule_out_restart(
        &self,
        account: &Enrolment,
        fence: &AccountFence,
    ) -> Result<(), Undrained> {
        let Some(uid) = &fence.pod else {
            return Ok(());
        };
        let pods = pods::list(&self.client, account).await;
        let pods = pods.map_err(|error| Undrained::UnknownPod(error.to_string()))?;

        let has_restarted = pods::find(&pods, uid).is_some_and(|pod| {
            pods::has_just_restarted(pod, &self.spec.containers, Timestamp::now())
        });
        if has_restarted {
            Err(Undrained::RestartedPod)
        } else {
            Ok(())
        }
    }

    /// Waits briefly until the writes of the event's first reading have left. Later ones meet the confirmed fence.
    async fn await_earlier_writes(
        &self,
        event_id: &str,
        account: &Enrolment,
        servers: &ApiServerClients,
    ) -> Result<(), Undrained> {
        let mut pauses = PAUSES.into_iter().map(Duration::from_millis);
        loop {
            let lists = servers.clients.iter();
            let lists =
                try_join_all(lists.map(|(name, server)| read_list(name, server, account))).await?;

            if !self
                .shared
                .has_earlier_write(event_id, &lists.into_iter().flatten().collect())
            {
                return Ok(());
            }
            sleep(pauses.next().ok_or(Undrained::Executing)?).await;
        }
    }
}

async fn read_list(
    name: &str,
    server: &Client,
    account: &Enrolment,
) -> Result<Requests, Undrained> {
    timeout(
        REQUEST_TIMEOUT,
        request_list::running_writes(server, account),
    )
    .await
    .unwrap_or(Err(ListError::NoAnswer))
    .map_err(|error| Undrained::NoList(name.to_owned(), error))
}

/// A cancelled request leaves the list although its server may have sent it to etcd. This write follows it.
async fn pass_barrier(name: &str, server: &Client, account: &Enrolment) -> Result<(), Undrained> {
    timeout(
        REQUEST_TIMEOUT,
        role::create_unless_present(server, &account.vacant_canary()),
    )
    .await
    .unwrap_or(Err(StoreError::TimedOut(REQUEST_TIMEOUT)))
    .map_err(|error| Undrained::NoBarrier(name.to_owned(), error.to_string()))
}
