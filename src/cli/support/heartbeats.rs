//! Reads the heartbeats of a cluster's operators, for `check` and `version`.

use fencedlock_client::lease::dated_lease::DatedLease;
use fencedlock_core::api::OPERATOR_ELECTION_LABEL;
use fencedlock_rules::installation::heartbeat::{NAMESPACES_ANNOTATION, VERSION_ANNOTATION};
use k8s_openapi::{api::coordination::v1::Lease, jiff::Timestamp};
use kube::{Api, Client, ResourceExt};

use crate::cli::read_error::ReadError;

/// The last sign of life of an operator.
#[derive(Clone, Debug)]
pub(crate) struct Heartbeat {
    /// The operator's own namespace.
    pub(crate) home: String,
    /// The namespaces that it serves, sorted. Empty for all.
    pub(crate) namespaces: Vec<String>,
    pub(crate) version: Option<String>,
    /// By the API server's clock. `None` while the operator runs.
    pub(crate) expired_at: Option<Timestamp>,
}

pub(crate) async fn read(client: &Client) -> Result<Vec<Heartbeat>, ReadError> {
    let api = Api::<Lease>::all(client.clone());
    let leases = DatedLease::list(&api, OPERATOR_ELECTION_LABEL)
        .await
        .map_err(|error| ReadError::Heartbeats(error.into()))?;

    Ok(leases.iter().filter_map(heartbeat).collect())
}

/// The heartbeat in an operator's Lease. `None` if the Lease does not record the served namespaces.
fn heartbeat(dated: &DatedLease) -> Option<Heartbeat> {
    let annotations = dated.lease.annotations();
    Some(Heartbeat {
        home: dated.lease.namespace()?,
        namespaces: namespace_list(annotations.get(NAMESPACES_ANNOTATION)?),
        version: annotations.get(VERSION_ANNOTATION).cloned(),
        expired_at: dated.expired_at(),
    })
}

/// Parses namespaces that are separated by commas, and sorts them.
pub(crate) fn namespace_list(text: &str) -> Vec<String> {
    let mut names: Vec<_> = text
        .split(',')
        .map(str::trim)
        .filter(|name| !name.is_empty())
        .map(str::to_owned)
        .collect();
    names.sort();
    names.dedup();
    names
}

/// Whether an operator runs in the selected namespace or serves it. Without a selection, every operator counts.
pub(crate) fn concerns(selected: Option<&String>, home: &str, namespaces: &[String]) -> bool {
    selected.is_none_or(|selected| {
        selected == home || namespaces.is_empty() || namespaces.contains(selected)
    })
}
