//! The chart value `guard.exemptSubjects`: subjects that the bypass audit does not report, for every boundary
//! in the cluster.
//!
//! The list is an annotation of the guard's policy, so only a user who may change the guard can change it.

use fencedlock_core::api::SubjectExemption;
use fencedlock_store::StoreError;
use k8s_openapi::api::admissionregistration::v1::ValidatingAdmissionPolicy;
use kube::{Api, Client, ResourceExt};

use super::api_servers::api_error;

const POLICY: &str = "fencedlock-guard";
const ANNOTATION: &str = "fencedlock.dev/exempt-subjects";

/// Reads the list. It is empty if the policy or its annotation is missing.
///
/// # Errors
/// The policy cannot be read, or the annotation is invalid.
pub(crate) async fn read(client: &Client) -> Result<Vec<SubjectExemption>, StoreError> {
    let policy_name = format!("ValidatingAdmissionPolicy {POLICY:?}");
    let policy = Api::<ValidatingAdmissionPolicy>::all(client.clone())
        .get_metadata_opt(POLICY)
        .await;
    let policy = policy.map_err(|error| api_error(format_args!("get {policy_name}"), &error))?;

    let Some(text) = policy
        .as_ref()
        .and_then(|policy| policy.annotations().get(ANNOTATION))
    else {
        return Ok(Vec::new());
    };

    parse(text).map_err(|reason| {
        StoreError::refused(format!(
            "annotation {ANNOTATION} of {policy_name} is invalid ({reason}): set it with the chart value \
             guard.exemptSubjects"
        ))
    })
}

#[derive(Debug, thiserror::Error)]
enum InvalidList {
    #[error(transparent)]
    Syntax(#[from] serde_json::Error),
    #[error("entry {0} needs a reason, and either user or group")]
    Entry(usize),
}

fn parse(text: &str) -> Result<Vec<SubjectExemption>, InvalidList> {
    let list: Vec<SubjectExemption> = serde_json::from_str(text)?;
    match list.iter().position(|entry| {
        entry.user.is_some() == entry.group.is_some() || entry.reason.trim().is_empty()
    }) {
        Some(index) => Err(InvalidList::Entry(index)),
        None => Ok(list),
    }
}
