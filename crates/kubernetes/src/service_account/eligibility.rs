//! The conditions under which mode Enforce would stop a working controller, or would not fence it.

use std::collections::BTreeSet;

use fencedlock_client::apiserver;
use fencedlock_core::{
    api::{LenientLease, Reason},
    epoch::{Holder, pod::PodView},
    util::text::shorten,
};
use fencedlock_store::StoreError;
use k8s_openapi::api::{coordination::v1::Lease, core::v1::Pod};
use kube::{Api, Client, ResourceExt, api::ListParams};

use super::{enrolment::Enrolment, pods, workloads};
use crate::objects::api_servers::api_error;

/// A condition's reason and message.
pub(super) type Ineligibility = (Reason, String);

/// Checks that the API server can attribute requests of the account to the owner's pod.
pub(super) fn unidentified_owner(
    account: &Enrolment,
    pods: &[Pod],
    uid: Option<&str>,
) -> Option<Ineligibility> {
    let Some(pod) = uid.and_then(|uid| pods::find(pods, uid)) else {
        let message = format!(
            "mode Enforce needs an owner that is a pod of ServiceAccount {}/{}: check the Lease's holder identity, \
             spec.serviceAccount.name and the lock's spec.coordinator.lease.podNamespace",
            account.namespace, account.name
        );
        return Some((Reason::HolderPodUnknown, message));
    };

    let message = format!(
        "pod {:?} mounts no token that is bound to it, so the guard cannot recognise its writes: enable \
         automountServiceAccountToken",
        pod.name_any()
    );
    (!PodView::from(pod.clone()).has_bound_token).then_some((Reason::TokenNotBound, message))
}

/// Checks that the account's pods belong to one workload, and hold at most one Lease. Several Leases can have
/// different owners.
pub(super) async fn shared_account(
    client: &Client,
    account: &Enrolment,
    lock_namespace: &str,
    pods: &[Pod],
) -> Result<Option<Ineligibility>, StoreError> {
    let workloads: BTreeSet<_> = pods.iter().filter_map(workloads::of).collect();
    if workloads.len() > 1 {
        let message = format!(
            "several workloads use the ServiceAccount ({}), and the guard admits only the owner's pod: give the \
             others their own ServiceAccount",
            shorten(&Vec::from_iter(workloads).join(", "), 300)
        );
        return Ok(Some((Reason::AccountShared, message)));
    }

    let names: Vec<_> = pods.iter().map(ResourceExt::name_any).collect();
    let mut held = Vec::new();
    // Pod names are unique only within a namespace, so Leases elsewhere cannot be attributed.
    for namespace in BTreeSet::from([lock_namespace, account.namespace.as_str(), "kube-system"]) {
        let api = Api::<LenientLease>::namespaced(client.clone(), namespace);
        let leases = apiserver::list_all(&api, ListParams::default()).await;
        for lease in leases
            .map_err(|error| api_error("listing Leases", &error))?
            .into_iter()
            .map(Lease::from)
        {
            let holder = lease
                .spec
                .as_ref()
                .and_then(|spec| spec.holder_identity.as_deref())
                .unwrap_or_default();
            if names_own_pod(client, account, holder, &names).await? {
                held.push(format!("{namespace}/{}", lease.name_any()));
            }
        }
    }

    let message = format!(
        "the ServiceAccount's pods hold several Leases ({}), and the guard admits only one owner: give each \
         election its own ServiceAccount, or set spec.mode to Observe",
        shorten(&held.join(", "), 200)
    );
    Ok((held.len() > 1).then_some((Reason::AccountShared, message)))
}

/// Whether a Lease's holder is one of the account's pods, which have these `names`.
async fn names_own_pod(
    client: &Client,
    account: &Enrolment,
    holder: &str,
    names: &[String],
) -> Result<bool, StoreError> {
    let Ok(holder) = Holder::new(holder) else {
        return Ok(false);
    };
    let Some(name) = holder.resolve_pod(names, |name| name) else {
        return Ok(false);
    };

    let api = Api::namespaced(client.clone(), &account.namespace);
    let longer = apiserver::find_longer_named_pod(&api, &holder, name)
        .await
        .map_err(|error| api_error("reading a Lease owner's pod", &error))?;
    Ok(longer.is_none())
}
