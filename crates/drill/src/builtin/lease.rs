//! Frees a Kubernetes Lease as its owner would. That deletes nothing.

use k8s_openapi::api::coordination::v1::Lease;
use kube::{
    Api, Client,
    api::{Patch, PatchParams},
};
use serde_json::json;

pub(super) async fn release(namespace: &str, name: &str) -> kube::Result<()> {
    let leases = Api::<Lease>::namespaced(Client::try_default().await?, namespace);
    let patch = Patch::Merge(json!({"spec": {"holderIdentity": "", "leaseDurationSeconds": 1}}));

    match leases.patch(name, &PatchParams::default(), &patch).await {
        Err(kube::Error::Api(status)) if status.code == 404 => Ok(()),
        result => result.map(drop),
    }
}
