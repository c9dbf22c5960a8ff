//! Runs the probes of a proof at every API server.
//!
//! Probes of the real fence name a pod. Two canary accounts test the extraction of the pod from a real token,
//! the operator's own: one admits the operator's pods, and the other has no owner.

use std::time::{Duration, Instant};

use fencedlock_core::api::Refuse;
use fencedlock_store::{
    StoreError,
    proof::{
        Outcome, Probe, ProbeFailure, ProbeResults, Refusal, run::WriteResponse, script::Expect,
    },
};
use kube::Client;

use super::{
    context::AccountGuard,
    enrolment::Enrolment,
    probe::{self, UNBOUND, Unconfirmed},
    role::{FenceRole, RoleError, retry_on_conflict},
    state::{AccountFence, SYNTHETIC_FORMER_OWNER},
};
use crate::objects::api_servers::ApiServerClients;

/// The time that an API server may take to load a policy or Role.
const PROPAGATION_TIMEOUT: Duration = Duration::from_secs(5);
/// The number of operator pods that a canary lists: twice the chart's maximum of replicas.
const MAX_CANARY_PODS: usize = 32;

/// A probe, its account, its pod (`None` for the operator's token) and the required response.
type ProbeCase<'a> = (Probe, &'a Enrolment, Option<&'a str>, Expect);

impl AccountGuard {
    /// Probes an enforcing fence. The inner error means that an API server did not confirm it.
    pub(super) async fn run_probes(
        &self,
        servers: &ApiServerClients,
        account: &Enrolment,
        fence: &AccountFence,
    ) -> Result<Result<ProbeResults, Unconfirmed>, StoreError> {
        let identity = self.shared.identity(&self.client).await?;
        let operator_pod = identity.pod_uid.clone().ok_or_else(|| {
            StoreError::refused("the operator's token is not bound to a pod: run it in the cluster")
        })?;

        let (owned, vacant) = (account.owned_canary(), account.vacant_canary());
        retry_on_conflict(|| prepare_canary(&self.client, &owned, &operator_pod, true)).await?;
        retry_on_conflict(|| prepare_canary(&self.client, &vacant, &operator_pod, false)).await?;

        for (account, revision) in [
            (account, &fence.revision()),
            (&owned, &operator_pod),
            (&vacant, &operator_pod),
        ] {
            if let Some(failure) = probe::confirm(servers, account, revision, PROPAGATION_TIMEOUT)
                .await
                .failure
            {
                return Ok(Err(failure));
            }
        }

        let mut cases = probe_cases(account, fence, &owned, &vacant);

        let mut results = ProbeResults::default();
        let skipped = |reason: &str| Outcome::NotApplicable(reason.to_owned());
        results.add(
            Probe::RaceRefused,
            skipped("admission is not atomic with storage: see inFlight"),
        );
        match self.spec.refuse {
            Refuse::FormerOwners => {
                results.add(
                    Probe::ForeignClaimRefused,
                    skipped("limit FailsOpen: only former owners are refused"),
                );
            }
            Refuse::AllButOwner => {
                cases.push((Probe::ForeignClaimRefused, account, None, Expect::Rejected));
            }
        }

        for (server, client) in &servers.clients {
            for case in &cases {
                run_case(server, client, *case, &mut results).await;
            }
        }
        Ok(Ok(results))
    }
}

/// The probes that apply to every fence. `owned` is the canary that admits the operator's pod, and `vacant` the one
/// without an owner.
fn probe_cases<'a>(
    account: &'a Enrolment,
    fence: &'a AccountFence,
    owned: &'a Enrolment,
    vacant: &'a Enrolment,
) -> Vec<ProbeCase<'a>> {
    let [newest, oldest] = [fence.former.first(), fence.former.last()]
        .map(|former| Some(former.map_or(SYNTHETIC_FORMER_OWNER, |former| former.pod.as_str())));
    let (current, admitted) = fence
        .admitted_pod()
        .map_or((owned, None), |pod| (account, Some(pod)));

    // Every probe creates an object that does not exist, over a connection that has carried accepted
    // writes.
    let mut cases = vec![
        (Probe::CurrentAccepted, current, admitted, Expect::Accepted),
        (
            Probe::RepeatFollowsContract,
            current,
            admitted,
            Expect::Accepted,
        ),
        (Probe::NextAccepted, owned, None, Expect::Accepted),
        (Probe::NobodyRefused, vacant, None, Expect::Rejected),
        (Probe::AncientRefused, account, oldest, Expect::Rejected),
        (
            Probe::MissingClaimRefused,
            account,
            Some(UNBOUND),
            Expect::Rejected,
        ),
    ];

    let stale = [
        Probe::StaleRefused,
        Probe::UntouchedRefused,
        Probe::RecreatedRefused,
        Probe::HeldOpenRefused,
    ];
    cases.extend(stale.map(|probe| (probe, account, newest, Expect::Rejected)));
    cases
}

/// Lists this operator's pod in a canary's Role, as a revision and optionally as an owner. Entries of other
/// replicas stay, so concurrent proofs do not interfere and repeated ones write nothing.
async fn prepare_canary(
    client: &Client,
    canary: &Enrolment,
    pod: &str,
    admits: bool,
) -> Result<(), RoleError> {
    let mut role = FenceRole::read(client, canary).await?;
    let mut pods: Vec<_> = role
        .resource_names()
        .filter_map(|name| name.strip_prefix("revision:"))
        .collect();
    if !pods.contains(&pod) {
        pods.insert(0, pod);
        pods.truncate(MAX_CANARY_PODS);
    }

    let mut names = vec!["mode:Enforce".to_owned()];
    for pod in pods {
        names.push(format!("revision:{pod}"));
        names.extend(admits.then(|| format!("owner:{pod}")));
    }
    role.store_names(names).await
}

async fn run_case(server: &str, client: &Client, case: ProbeCase<'_>, results: &mut ProbeResults) {
    let (probe, account, pod, expected) = case;
    let started = Instant::now();
    let response = probe::send(client, account, pod, None).await;
    let write = format!(
        "a write by pod {} as {}",
        pod.unwrap_or("of the operator"),
        account.name
    );

    let outcome = match (expected, response) {
        (Expect::Accepted, WriteResponse::Accepted) => Outcome::Passed,
        (Expect::Rejected, WriteResponse::Rejected(words)) => {
            results.refused(Refusal {
                probe,
                words,
                count: 1,
                took: started.elapsed(),
            });
            Outcome::Passed
        }
        (Expect::Rejected, WriteResponse::Accepted) => Outcome::Failed(
            ProbeFailure::Accepted,
            format!("API server {server} accepts {write}"),
        ),
        (Expect::Accepted, WriteResponse::Rejected(_)) => Outcome::Failed(
            ProbeFailure::Refused,
            format!("API server {server} refuses {write}"),
        ),
        (_, WriteResponse::Unclear(error)) => {
            Outcome::Inconclusive(format!("API server {server}: {error}"))
        }
    };
    results.add(probe, outcome);
}
