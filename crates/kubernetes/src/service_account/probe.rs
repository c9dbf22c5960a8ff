//! Dry runs that the real policy evaluates as if a given pod had sent them, and the confirmation of a fence
//! at every API server.

use std::time::Duration;

use backon::{BackoffBuilder, ExponentialBuilder};
use fencedlock_store::{StoreError, proof::run::WriteResponse};
use futures::future::join_all;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::{
    Api, Client,
    api::{ObjectMeta, PostParams},
};
use tokio::time::{sleep, timeout};

use super::enrolment::Enrolment;
use crate::objects::api_servers::{ApiServerClients, api_error};

/// The policy's name for the pod of a token that is bound to none.
pub(super) const UNBOUND: &str = "unbound";
const CONFIRMED: &str = "fencedlock: revision confirmed";
/// The first delay between confirmation attempts, which then doubles. A Role usually propagates within it.
const FIRST_DELAY: Duration = Duration::from_millis(10);

/// Sends a probe for an account. Without `pod`, the policy takes the pod from the operator's own token.
pub(super) async fn send(
    client: &Client,
    account: &Enrolment,
    pod: Option<&str>,
    revision: Option<&str>,
) -> WriteResponse {
    let user = account.user();
    let fields = [
        ("user", Some(user.as_str())),
        ("pod", pod),
        ("revision", revision),
    ];
    let data = fields
        .into_iter()
        .filter_map(|(key, value)| Some((key.to_owned(), value?.to_owned())))
        .collect();

    let metadata = ObjectMeta {
        name: Some("fencedlock-writer-probe".to_owned()),
        ..ObjectMeta::default()
    };
    let object = ConfigMap {
        metadata,
        data: Some(data),
        ..ConfigMap::default()
    };

    let api = Api::<ConfigMap>::namespaced(client.clone(), &account.operator_namespace);
    let params = PostParams {
        dry_run: true,
        ..PostParams::default()
    };
    match api.create(&params, &object).await {
        Ok(_) => WriteResponse::Accepted,
        Err(error) => refusal(&error).map_or_else(
            || WriteResponse::Unclear(api_error("probe", &error).to_string()),
            WriteResponse::Rejected,
        ),
    }
}

/// The guard's own message, if it refused the request.
fn refusal(error: &kube::Error) -> Option<String> {
    let kube::Error::Api(status) = error else {
        return None;
    };
    let (policy, message) = status.message.split_once("denied request: ")?;
    let is_guard =
        policy.contains("'fencedlock-writers-enforce.") && message.starts_with("fencedlock: ");
    (status.code == 403 && is_guard).then(|| message.to_owned())
}

/// The reason why an API server did not confirm a revision, in increasing order of severity.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub(super) enum Unconfirmed {
    #[error("not every API server confirmed the fence ({0})")]
    Unreachable(String),
    #[error("API server {0} has not loaded the current fence")]
    Lagging(String),
    #[error("API server {0} accepts a write from a token that is bound to no pod")]
    NotEnforcing(String),
}

/// The API servers' responses to a confirmation.
pub(super) struct Confirmation {
    /// The number of servers that enforce the revision.
    pub(super) confirmed: usize,
    /// The most severe failure, unless every server confirmed.
    pub(super) failure: Option<Unconfirmed>,
}

/// Waits for about `limit` until every API server enforces a revision of the account's Role.
pub(super) async fn confirm(
    servers: &ApiServerClients,
    account: &Enrolment,
    revision: &str,
    limit: Duration,
) -> Confirmation {
    let attempts = servers.clients.iter().map(|(name, client)| {
        confirm_at(
            name,
            move || send(client, account, Some(UNBOUND), Some(revision)),
            limit,
        )
    });
    let results = join_all(attempts).await;
    let confirmed = results.iter().flatten().count();

    let undiscovered = servers
        .incomplete_reason
        .clone()
        .map(Unconfirmed::Unreachable);
    Confirmation {
        confirmed,
        failure: results
            .into_iter()
            .filter_map(Result::err)
            .chain(undiscovered)
            .max(),
    }
}

/// Repeats a probe until the server confirms. Only the pauses between attempts count towards `limit`, and each
/// attempt has that timeout. So a stall of either side cannot make an early response the final one.
async fn confirm_at<F: Future<Output = WriteResponse>>(
    server: &str,
    probe: impl Fn() -> F,
    limit: Duration,
) -> Result<(), Unconfirmed> {
    let backoff = ExponentialBuilder::new()
        .with_min_delay(FIRST_DELAY)
        .with_max_delay(limit / 10);
    let mut delays = backoff
        .without_max_times()
        .with_total_delay(Some(limit))
        .build();

    loop {
        let timed_out = |_| WriteResponse::Unclear(StoreError::TimedOut(limit).to_string());
        let failure = match timeout(limit, probe()).await.unwrap_or_else(timed_out) {
            WriteResponse::Rejected(message) if message == CONFIRMED => return Ok(()),
            WriteResponse::Rejected(_) => Unconfirmed::Lagging(server.to_owned()),
            WriteResponse::Accepted => Unconfirmed::NotEnforcing(server.to_owned()),
            WriteResponse::Unclear(cause) => {
                return Err(Unconfirmed::Unreachable(format!("{server}: {cause}")));
            }
        };
        sleep(delays.next().ok_or(failure)?).await;
    }
}

#[cfg(test)]
mod tests {
    use std::{cell::Cell, future::pending};

    use super::*;

    const LIMIT: Duration = Duration::from_millis(100);

    /// Confirms at a server that has not loaded the Role at the first probe, and then responds with `later`.
    async fn confirm_with(
        stall: Duration,
        later: fn() -> Option<WriteResponse>,
    ) -> Result<(), Unconfirmed> {
        let is_first = Cell::new(true);
        let probe = || async {
            if is_first.replace(false) {
                // The fault: the whole process stops.
                std::thread::sleep(stall);
                return WriteResponse::Accepted;
            }
            match later() {
                Some(response) => response,
                None => pending().await,
            }
        };
        confirm_at("s", probe, LIMIT).await
    }

    #[tokio::test]
    async fn a_response_from_before_a_stall_is_not_a_failure() {
        let confirms = || Some(WriteResponse::Rejected(CONFIRMED.to_owned()));
        assert_eq!(confirm_with(LIMIT * 2, confirms).await, Ok(()));
        let result = confirm_with(Duration::ZERO, || None).await;
        assert!(
            matches!(result, Err(Unconfirmed::Unreachable(_))),
            "{result:?}"
        );
    }

    #[tokio::test]
    async fn a_server_that_keeps_accepting_is_not_enforcing() {
        let result = confirm_with(LIMIT * 2, || Some(WriteResponse::Accepted)).await;
        assert_eq!(result, Err(Unconfirmed::NotEnforcing("s".to_owned())));
    }
}
